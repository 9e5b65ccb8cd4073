//! The figures of two runs, side by side.

use clustersim_analysis::metrics::{self, Better, Metric, Readings, Source, Unit, decimals_for};
use clustersim_base::Order;

use crate::regress::figures::{self, Figure};

/// A figure of both runs. The outer `None`: that run has no such figure.
pub struct ComparedFigure {
    /// The name in `compare.csv`: `fault1.default/web.ready_again_after`.
    pub name: String,
    /// The same in words: `power loss of worker-3: default/web ready again`.
    pub words: String,
    pub metric: Metric,
    pub values: [Option<Option<i64>>; 2],
}

/// The figures of both runs, in the order of A.
pub fn side_by_side(a: &Readings, b: &Readings) -> Vec<ComparedFigure> {
    let (a, b) = (figures_of(a, a), figures_of(b, a));
    let of =
        |figures: &[Figure], name: &str| figures.iter().find(|figure| figure.name == name).map(|figure| figure.value);
    let only_b = b.iter().filter(|figure| of(&a, &figure.name).is_none());
    let row = |figure: &Figure| ComparedFigure {
        name: figure.name.clone(),
        words: figure.words.clone(),
        metric: figure.metric,
        values: [&a, &b].map(|run| of(run, &figure.name).or_else(|| figures::if_absent(&figure.name))),
    };
    let mut rows: Vec<ComparedFigure> = a.iter().chain(only_b).map(row).collect();
    // Totals stay at the end. The sort is stable.
    rows.order_by_key(|row| (row.metric.is_total(), row.name.starts_with("counts.")));
    rows
}

/// The figures of a run. Its faults and steps get the numbers that they have in `first`, so that
/// the same fault has the same name in both runs, whatever happened before it.
fn figures_of(run: &Readings, first: &Readings) -> Vec<Figure> {
    let numbers = Numbers { ours: sources(run), first: sources(first) };
    let renumbered = |figure: metrics::Figure| {
        let measured = figures::measured(&figure, run);
        Figure { name: metrics::Figure { source: numbers.renumber(&figure.source), ..figure }.name(), ..measured }
    };
    metrics::figures(&[run]).into_iter().map(renumbered).collect()
}

/// The faults and steps of a run with their descriptions, and those of the run that it is compared
/// with.
struct Numbers {
    ours: Vec<(Source, String)>,
    first: Vec<(Source, String)>,
}

impl Numbers {
    /// The fault or step of the other run with the same description. Of several, the one at the
    /// same place among them. A fault that the other run lacks gets a number after those that it
    /// has.
    fn renumber(&self, source: &Source) -> Source {
        let Some(place) = self.ours.iter().position(|(ours, _)| ours == source) else { return source.clone() };
        let words = &self.ours[place].1;
        let before = self.ours[..place].iter().filter(|(_, other)| other == words).count();
        if let Some((same, _)) = self.first.iter().filter(|(_, other)| other == words).nth(before) {
            return same.clone();
        }
        let is_taken = |source: &Source| self.first.iter().any(|(first, _)| first == source);
        match source {
            Source::Fault(fault) if is_taken(source) => Source::Fault(fault + self.first.len()),
            Source::Step(step) if is_taken(source) => Source::Step(step.saturating_add(self.first.len() as u32)),
            _ => source.clone(),
        }
    }
}

fn sources(run: &Readings) -> Vec<(Source, String)> {
    let runs = std::slice::from_ref(run);
    let mut sources: Vec<(Source, String)> = Vec::new();
    for figure in metrics::figures(runs) {
        if figure.source != Source::All && sources.iter().all(|(known, _)| *known != figure.source) {
            let words = figure.source_words(runs).to_owned();
            sources.push((figure.source, words));
        }
    }
    sources.order();
    sources
}

impl ComparedFigure {
    /// Whether the values differ by more than the tolerance of a metric that judges a run.
    pub fn differs(&self) -> bool {
        let [a, b] = self.values.map(Option::flatten);
        self.metric.row().better != Better::Neither && !self.metric.tolerance().allows(a, b)
    }

    /// Both values and their difference for people. Values have one decimal place, or two below 10.
    /// An availability has as many as its distance from 100 needs.
    /// They get more if they differ and would look the same.
    pub fn cells(&self) -> [String; 3] {
        let [a, b] = self.values.map(Option::flatten);
        let unit = self.metric.unit();
        let rounded = |step: u64| [a, b].map(|value| Some(unit.cut(value?.unsigned_abs(), step) as i64));
        let is_small = a.max(b).is_none_or(|largest| largest < 10_000_000) || unit == Unit::Dollars;
        let decimals = match unit == Unit::Uptime {
            true => decimals_for(unit.magnitude(a.min(b).unwrap_or(0).unsigned_abs())),
            false => 1 + usize::from(is_small),
        };
        let steps = [100_000, 10_000, 1_000, 100, 10].into_iter().skip(decimals - 1);
        let [a, b] = steps.map(rounded).find(|[one, other]| (one == other) == (a == b)).unwrap_or([a, b]);
        [figures::shown(a), figures::shown(b), if a == b { String::new() } else { figures::change(a, b) }]
    }
}

/// Whether a row says nothing: no requests have failed, or a detail is the same in both runs.
pub fn is_empty(row: &ComparedFigure) -> bool {
    let [a, b] = row.values.map(Option::flatten);
    let is_zero = a.unwrap_or(0) == 0 && b.unwrap_or(0) == 0;
    (row.metric == Metric::FailedRequests && is_zero) || (row.metric.is_detail() && a == b)
}
