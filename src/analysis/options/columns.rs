//! The outcomes of all options side by side: one figure for each metric that says something.

use clustersim_base::{Order, SortedMap};

use crate::chance::{FigureName, Judgement, Samples, Series, Shift, mean, of_mean};
use crate::metrics::{Better, Metric, Observation, OutcomeKind, Unit};

/// The probability that the true mean lies beyond one end of a cell's interval.
const TAIL: f64 = 0.025;

/// One figure of all options.
#[derive(Clone, Debug)]
pub struct Column {
    pub figure: String,
    pub words: FigureName,
    pub metric: Metric,
    pub outcome: OutcomeKind,
    /// Whether the metric has figures of other Services or workloads, too.
    pub has_siblings: bool,
    /// The gravest judgement of the figure in any comparison.
    pub judgement: Judgement,
    /// In the order of the options.
    pub cells: Vec<Cell>,
}

/// A figure over the seeds of one option, in its unit.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Cell {
    /// For the size of an incident, only the seeds with one count. `None` if no seed has a value.
    pub mean: Option<f64>,
    /// The 95 % confidence interval of the mean. `None` for a single value.
    pub interval: Option<(f64, f64)>,
    pub seeds: usize,
    /// The number of seeds with a loss.
    pub hit: usize,
    /// The number of seeds in which it was due, and did not happen.
    pub never: usize,
    /// The position of the seed with the worst value.
    pub worst: Option<usize>,
}

impl Cell {
    fn new(metric: Metric, values: &[Observation]) -> Cell {
        let unit = metric.unit();
        let all = Vec::from_iter(values.iter().filter_map(|observation| observation.value()));
        let hit = all.iter().filter(|value| unit.magnitude(**value) > 0).count();
        let counts = |value: &&u64| !metric.is_size_of_incident() || hit == 0 || **value > 0;
        let numbers = Vec::from_iter(all.iter().filter(counts).map(|value| *value as f64 / 1e6));
        let most = if matches!(unit, Unit::Uptime | Unit::Share | Unit::PerCent) { 100.0 } else { f64::MAX };
        let interval = (numbers.len() > 1).then(|| of_mean(&numbers, TAIL));
        let badness = |(position, observation): &(usize, &Observation)| {
            let size = match observation {
                Observation::Value(value) if metric.row().better == Better::More => -i128::from(*value),
                Observation::Value(value) => i128::from(*value),
                Observation::Never => i128::MAX,
                Observation::Absent => i128::MIN,
            };
            (size, std::cmp::Reverse(*position))
        };
        Cell {
            mean: (!numbers.is_empty()).then(|| mean(&numbers)),
            interval: interval.map(|(low, high)| (low.max(0.0), high.min(most))),
            seeds: values.len(),
            hit,
            never: values.iter().filter(|observation| **observation == Observation::Never).count(),
            worst: values.iter().enumerate().max_by_key(badness).map(|(position, _)| position),
        }
    }

    /// The amount that users lose or pay, on average over all seeds.
    fn loss(&self, metric: Metric) -> f64 {
        let mean = self.mean.unwrap_or_default();
        if metric.unit() == Unit::Uptime { 100.0 - self.mean.unwrap_or(100.0) } else { mean }
    }
}

impl Column {
    fn is_same_for_all(&self) -> bool {
        self.cells.iter().all(|cell| *cell == self.cells[0])
    }

    /// Whether any option loses or pays anything here.
    fn has_loss(&self) -> bool {
        self.cells.iter().any(|cell| cell.hit + cell.never > 0)
    }

    /// Among the figures of a metric, one that differs comes first, and then the worst.
    fn rank(&self) -> (Judgement, std::cmp::Reverse<(usize, u64)>) {
        let never = self.cells.iter().map(|cell| cell.never).sum();
        let loss = self.cells.iter().map(|cell| cell.loss(self.metric)).fold(0.0, f64::max);
        (self.judgement.min(Judgement::SideEffect), std::cmp::Reverse((never, (loss * 1e6) as u64)))
    }
}

/// Whether a table has a metric even if it does not differ. The others say nearly the same.
fn is_usual(metric: Metric, all: &[Column]) -> bool {
    use Metric::*;
    let has = |other: Metric| all.iter().any(|column| column.metric == other);
    if metric == WorkloadAvailability {
        !has(Availability)
    } else if metric == LongestIncident {
        !has(WorstMinute) && !has(WorkloadLongestIncident)
    } else {
        !matches!(metric, LatencyP50 | LatencyP95 | WaitP95 | WaitLongest | ReadyAgain | Allocation)
    }
}

fn is_telling(column: &Column, all: &[Column]) -> bool {
    let differs = column.judgement <= Judgement::Suspect;
    let shows_it = |other: &Column| {
        other.outcome == column.outcome && other.judgement <= column.judgement && is_usual(other.metric, all)
    };
    if column.metric.unit() == Unit::Cores {
        // An estimate says something only against another one.
        differs
    } else if is_usual(column.metric, all) {
        column.has_loss() || column.metric.unit() == Unit::Uptime || column.metric == Metric::FailedShare
    } else {
        differs && !all.iter().any(shows_it)
    }
}

/// The columns in the order of reports. `shifts` are those of the comparisons among the options.
pub fn columns(options: &[&Samples], shifts: &[&Shift], most: usize) -> Vec<Column> {
    let found = candidates(options, shifts);
    let mut all = Vec::from_iter(found.iter().filter(|column| is_telling(column, &found)).cloned());
    // Each outcome that differs gets a column before any gets a second one.
    let mut seen: SortedMap<OutcomeKind, usize> = SortedMap::new();
    all.order_by_key(|column| column.judgement.min(Judgement::SideEffect));
    let mut ranked = Vec::new();
    for column in all {
        let earlier = seen.entry(column.outcome).or_default();
        ranked.push(((column.judgement > Judgement::Suspect, *earlier, column.is_same_for_all()), column));
        *earlier += 1;
    }
    ranked.order_by_key(|(rank, _)| *rank);
    let mut shown = Vec::from_iter(ranked.into_iter().take(most).map(|(_, column)| column));
    shown.order_by_key(|column| (column.outcome, column.metric != Metric::WorstMinute, column.metric));
    shown
}

/// Identifies a figure among options that number their steps and expectations differently.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Identity {
    NameInFirstOption(String),
    Words(FigureName),
}

/// The series of each outcome in each option.
fn matched<'s>(options: &[&'s Samples], has_shares: bool) -> SortedMap<(Metric, Identity), Vec<Option<&'s Series>>> {
    let mut figures = SortedMap::new();
    for (position, samples) in options.iter().enumerate() {
        for (series, name) in samples.series.iter().zip(samples.names_in(options[0])) {
            if samples.outcome(series, has_shares).is_some() {
                let identity = name.map_or_else(|| Identity::Words(samples.words(series)), Identity::NameInFirstOption);
                let of_options = figures.entry((series.metric, identity)).or_insert(vec![None; options.len()]);
                of_options[position] = Some(series);
            }
        }
    }
    figures
}

/// The most telling figure of each metric that is an outcome.
fn candidates(options: &[&Samples], shifts: &[&Shift]) -> Vec<Column> {
    let has_shares = options.iter().any(|samples| samples.has_shares());
    let mut judgements: SortedMap<(&str, FigureName), Judgement> = SortedMap::new();
    for shift in shifts {
        let gravest = judgements.entry((&shift.name, shift.words.clone())).or_insert(shift.judgement);
        *gravest = shift.judgement.min(*gravest);
    }
    let mut all: Vec<Column> = Vec::new();
    for ((metric, _), of_options) in matched(options, has_shares) {
        let present = Vec::from_iter(options.iter().zip(&of_options).filter_map(|(owner, it)| Some((*owner, (*it)?))));
        let (owner, first) = present[0];
        let Some(outcome) = owner.outcome(first, has_shares) else { continue };
        let judged = present.iter().filter_map(|(owner, it)| judgements.get(&(it.name.as_str(), owner.words(it))));
        let absent = first.absent();
        let column = Column {
            figure: first.name.clone(),
            words: owner.words(first),
            metric,
            outcome,
            has_siblings: false,
            judgement: judged.min().copied().unwrap_or(Judgement::Same),
            cells: of_options.iter().map(|series| Cell::new(metric, &series.unwrap_or(&absent).values)).collect(),
        };
        match all.last_mut().filter(|last| last.metric == metric) {
            Some(last) if column.rank() < last.rank() => *last = Column { has_siblings: true, ..column },
            Some(last) => last.has_siblings = true,
            None => all.push(column),
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::ONE;

    #[test]
    fn a_column_follows_an_expectation_to_its_new_number() {
        let option = |expectations: &[(&str, bool)]| {
            let mut samples = Samples { seeds: 5, ..Samples::default() };
            for (position, (description, holds)) in expectations.iter().enumerate() {
                samples.add_expectation(position, description, &[Some(*holds); 5]);
            }
            samples
        };
        let old = option(&[("ready", false), ("drained", true)]);
        let new = option(&[("drained", true), ("ready", false)]);
        let column = &columns(&[&old, &new], &[], 1)[0];
        assert_eq!((column.words.source.as_deref(), column.cells[0].hit, column.cells[1].hit), (Some("ready"), 5, 5));
    }

    #[test]
    fn the_size_of_an_incident_is_that_of_the_seeds_with_one() {
        let values = [0, 30, 0, 50].map(|value| Observation::Value(value * ONE));
        let [size, share] = [Metric::WorstMinute, Metric::FailedShare].map(|metric| Cell::new(metric, &values));
        assert_eq!((size.mean, size.hit, size.worst), (Some(40.0), 2, Some(3)));
        assert_eq!(share.mean, Some(20.0));
    }
}
