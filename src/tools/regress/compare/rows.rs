//! The figures of two runs, side by side.

use clustersim_base::Order;
use clustersim_simulator::engine::record::Record;

use crate::regress::figures::{self, Figure};
use crate::sweep::Outcome;
use crate::sweep::figure::{self, Source, What};

/// A figure of both runs. The outer `None`: that run has no such figure.
pub struct ComparedFigure {
    /// The name in `compare.csv`: `fault1.default/web.ready_again_after`.
    pub name: String,
    /// The same in words: `power loss of worker-3: default/web ready again`.
    pub words: String,
    pub unit: &'static str,
    pub values: [Option<Option<i64>>; 2],
}

/// The figures of both runs, in the order of A.
pub fn side_by_side(a: &Record, b: &Record) -> Vec<ComparedFigure> {
    let outcomes = [Outcome::from_record(a), Outcome::from_record(b)];
    let (a, b) = (figures_of(a, &outcomes[0], &outcomes[0]), figures_of(b, &outcomes[1], &outcomes[0]));
    let of =
        |figures: &[Figure], name: &str| figures.iter().find(|figure| figure.name == name).map(|figure| figure.value);
    let only_b = b.iter().filter(|figure| of(&a, &figure.name).is_none());
    let row = |figure: &Figure| ComparedFigure {
        name: figure.name.clone(),
        words: figure.words.clone(),
        unit: figure.unit,
        values: [of(&a, &figure.name), of(&b, &figure.name)],
    };
    let mut rows: Vec<ComparedFigure> = a.iter().chain(only_b).map(row).collect();
    // Totals stay at the end. The sort is stable.
    rows.order_by_key(|row| row.name.starts_with("counts."));
    rows
}

/// The figures of a run. Its faults and steps get the numbers that they have in `first`, so that
/// the same fault has the same name in both runs, whatever happened before it.
fn figures_of(record: &Record, outcome: &Outcome, first: &Outcome) -> Vec<Figure> {
    let numbers = Numbers::new(outcome, first);
    let renumbered = |figure: figure::Figure| {
        let measured = figures::measured(&figure, outcome);
        Figure { name: figure::Figure { source: numbers.renumber(&figure.source), ..figure }.name(), ..measured }
    };
    figure::figures(std::slice::from_ref(outcome)).into_iter().map(renumbered).chain(figures::others(record)).collect()
}

/// The faults and steps of a run with their descriptions, and those of the run that it is compared
/// with.
struct Numbers {
    ours: Vec<(Source, String)>,
    first: Vec<(Source, String)>,
}

impl Numbers {
    fn new(outcome: &Outcome, first: &Outcome) -> Numbers {
        Numbers { ours: sources(outcome), first: sources(first) }
    }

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

fn sources(outcome: &Outcome) -> Vec<(Source, String)> {
    let outcomes = std::slice::from_ref(outcome);
    let mut sources: Vec<(Source, String)> = Vec::new();
    for figure in figure::figures(outcomes) {
        if figure.source != Source::All && sources.iter().all(|(known, _)| *known != figure.source) {
            let words = figure.source_words(outcomes).to_owned();
            sources.push((figure.source, words));
        }
    }
    sources.order();
    sources
}

impl ComparedFigure {
    /// Both values and their difference for people. Values have one decimal place, or two below 10.
    /// They get more if they differ and would look the same.
    pub fn cells(&self) -> [String; 3] {
        let [a, b] = self.values.map(Option::flatten);
        // The summary of a run truncates its times.
        let half = |step: i64| if self.unit == What::Detected.unit() { 0 } else { step / 2 };
        let rounded = |step: i64| [a, b].map(|value| Some(value?.saturating_add(half(step)) / step * step));
        let is_small = a.max(b).is_none_or(|largest| largest < 10_000_000) || self.unit == What::Cost.unit();
        let steps = [100_000, 10_000, 1_000, 100, 10].into_iter().skip(usize::from(is_small));
        let [a, b] = steps.map(rounded).find(|[one, other]| (one == other) == (a == b)).unwrap_or([a, b]);
        [figures::shown(a), figures::shown(b), if a == b { String::new() } else { figures::change(a, b) }]
    }
}

/// Whether a figure is zero or missing in both runs, so that its row says nothing.
pub fn is_empty(row: &ComparedFigure) -> bool {
    row.name.ends_with(What::FailedRequests.name()) && row.values.iter().all(|value| value.flatten().unwrap_or(0) == 0)
}
