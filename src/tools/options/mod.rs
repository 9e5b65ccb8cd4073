//! The table with which `sim sweep`, `sim compare` and `sim regress` begin: one row for each
//! option, its outcomes, and which option is better. The rules are in
//! [`clustersim_analysis::options`].

mod numbers;
pub mod picture;
mod sentences;
pub mod text;

use clustersim_analysis::chance::{FEWEST_SEEDS, Samples, Shift, Stated, shifts};
use clustersim_analysis::metrics::OutcomeKind;
use clustersim_analysis::options::{Balance, Column, columns};
use serde::{Serialize, Serializer};
use serde_json::{Value, json};

/// More columns don't fit on a screen.
const MOST_COLUMNS: usize = 6;
/// Ranking compares each option with each other one.
const MOST_RANKED: usize = 200;

pub struct OptionTable {
    /// The settings in which the options differ, such as `replicas`.
    settings: Vec<String>,
    pub labels: Vec<String>,
    pub seeds: usize,
    pub columns: Vec<Column>,
    /// For each option, the position of one that beats it. Empty if they are not ranked.
    beaten_by: Vec<Option<usize>>,
    /// The first two options between which the ranking has found a difference.
    differing: Option<(usize, usize)>,
    /// At most two.
    pub sentences: Vec<String>,
}

/// One option against another.
struct Pairing {
    was: usize,
    is: usize,
    shifts: Vec<Shift>,
}

/// The options of a table, and which of them can be compared.
pub struct Options<'o> {
    pub settings: Vec<String>,
    pub labels: Vec<String>,
    pub samples: Vec<&'o Samples>,
    /// Whether the runs of two options are equally long. Only then can one be better.
    pub are_comparable: &'o dyn Fn(usize, usize) -> bool,
}

/// The figures of a scenario that are outcomes.
fn only_outcomes(samples: &Samples) -> Samples {
    let has_shares = samples.has_shares();
    let series = samples.series.iter().filter(|series| samples.outcome(series, has_shares).is_some());
    Samples { seeds: samples.seeds, sources: samples.sources.clone(), series: series.cloned().collect() }
}

impl OptionTable {
    /// Ranks the options. `known` are the shifts of the other options against the first.
    pub fn ranked(options: Options, known: &[&Shift]) -> OptionTable {
        let count = options.samples.len();
        let seeds = options.samples[0].seeds;
        let outcomes = Vec::from_iter(options.samples.iter().copied().map(only_outcomes));
        let pairing = |was: usize, is: usize| Pairing {
            was,
            is,
            shifts: shifts(&outcomes[was], &outcomes[is], count - 1, &|_| Stated::Nothing),
        };
        let mut differing = None;
        // Each pair is compared in one direction only, so that the marks agree with the sentences.
        let mut beats = |one: usize, other: usize| {
            let (was, is) = (one.min(other), one.max(other));
            let balance = Balance::of(&pairing(was, is).shifts);
            if balance != Balance::Alike {
                differing.get_or_insert((was, is));
            }
            balance == if one == is { Balance::Better } else { Balance::Worse }
        };
        let mut beaten_by = Vec::new();
        if seeds >= FEWEST_SEEDS && (2..=MOST_RANKED).contains(&count) {
            for own in 0..count {
                let mut others = (0..count).filter(|other| *other != own && (options.are_comparable)(own, *other));
                beaten_by.push(others.find(|other| beats(*other, own)));
            }
        }
        let mut table = OptionTable {
            settings: options.settings,
            labels: options.labels,
            seeds,
            columns: Vec::new(),
            beaten_by,
            differing,
            sentences: Vec::new(),
        };
        let mut pairs = table.telling_pairs();
        pairs.retain(|(was, is)| (options.are_comparable)(*was, *is));
        let mut told = Vec::from_iter(pairs.into_iter().map(|(was, is)| pairing(was, is)));
        if let Some((was, is)) = differing
            && told.iter().all(|pairing| Balance::of(&pairing.shifts) == Balance::Alike)
        {
            told = vec![pairing(was, is)];
        }
        let all = Vec::from_iter(known.iter().copied().chain(told.iter().flat_map(|pairing| &pairing.shifts)));
        table.columns = columns(&Vec::from_iter(&outcomes), &all, MOST_COLUMNS);
        let has_equal_lengths = (1..count).all(|other| (options.are_comparable)(0, other));
        table.sentences = sentences::about(&table, &told, has_equal_lengths);
        table
    }

    /// Two options whose shifts the caller has judged by rules of its own.
    pub fn of_pair(labels: [&str; 2], samples: [&Samples; 2], shifts: &[Shift]) -> OptionTable {
        let mut table = OptionTable {
            settings: Vec::new(),
            differing: None,
            labels: labels.map(str::to_owned).into(),
            seeds: samples[0].seeds,
            columns: columns(&samples, &Vec::from_iter(shifts), MOST_COLUMNS),
            beaten_by: Vec::new(),
            sentences: Vec::new(),
        };
        table.sentences = sentences::about(&table, &[Pairing { was: 0, is: 1, shifts: shifts.to_vec() }], true);
        table
    }

    pub fn heading(&self) -> String {
        self.settings.join(", ")
    }

    fn unbeaten(&self) -> Vec<usize> {
        (0..self.beaten_by.len()).filter(|option| self.beaten_by[*option].is_none()).collect()
    }

    /// Whether the option gets a mark. None does if no comparison has found a difference.
    pub fn is_marked(&self, option: usize) -> bool {
        self.beaten_by.get(option) == Some(&None) && self.differing.is_some()
    }

    /// At most this many options, in their order. The marked ones are left out last.
    fn leading_options(&self, most: usize) -> Vec<usize> {
        let mut options = Vec::from_iter(0..self.labels.len());
        options.sort_by_cached_key(|option| !self.is_marked(*option));
        options.truncate(most);
        options.sort_unstable();
        options
    }

    /// The old and the new option of each comparison that deserves a sentence.
    fn telling_pairs(&self) -> Vec<(usize, usize)> {
        let count = self.labels.len();
        match self.unbeaten()[..] {
            _ if count <= 2 => Vec::from_iter((1..count).map(|second| (0, second))),
            [0] => vec![(0, 1)],
            [only] => vec![(0, only)],
            _ if count == 3 => vec![(0, 1), (1, 2)],
            [first, .., last] => vec![(first, last)],
            [] => vec![(0, count - 1)],
        }
    }

    /// The position of the seed in which users of an option lose most, by the first column in which
    /// they lose anything.
    pub fn worst_seed(&self, option: usize) -> Option<usize> {
        let has_loss = |column: &&Column| column.cells[option].hit + column.cells[option].never > 0;
        let is_loss = |column: &&Column| column.outcome != OutcomeKind::Cost;
        let column = self.columns.iter().filter(has_loss).find(is_loss).or(self.columns.last())?;
        column.cells[option].worst
    }

    fn json(&self) -> Value {
        let mut options = Vec::new();
        for (option, label) in self.labels.iter().enumerate() {
            let mut outcomes = Vec::new();
            for column in &self.columns {
                let cell = &column.cells[option];
                let rounded = |value: f64| (value * 1e6).round() / 1e6;
                outcomes.push(json!({
                    "outcome": column.outcome,
                    "figure": column.figure,
                    "unit": column.metric.unit().name(),
                    "mean": cell.mean.map(rounded),
                    "low": cell.interval.map(|(low, _)| rounded(low)),
                    "high": cell.interval.map(|(_, high)| rounded(high)),
                    "seeds_with_loss": cell.hit,
                    "seeds_without_end": cell.never,
                }));
            }
            let beaten_by = self.beaten_by.get(option).copied().flatten().map(|other| &self.labels[other]);
            let unbeaten = self.beaten_by.get(option).map(Option::is_none);
            options.push(json!({ "label": label, "unbeaten": unbeaten, "beaten_by": beaten_by, "outcomes": outcomes }));
        }
        json!({ "conclusion": self.sentences, "options": options })
    }
}

impl Serialize for OptionTable {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.json().serialize(serializer)
    }
}

#[cfg(test)]
mod tests {
    use clustersim_analysis::chance::Series;
    use clustersim_analysis::metrics::{Metric, ONE, Observation};

    use super::*;

    /// The conclusion about options whose drains take these times.
    fn conclusion(seconds: &[u64]) -> String {
        let all = Vec::from_iter(seconds.iter().map(|time| {
            let values = vec![Observation::Value(time * ONE); 5];
            let series = Series { name: "all.a.drain_seconds".into(), metric: Metric::DrainSeconds, values };
            Samples { seeds: 5, series: vec![series], ..Samples::default() }
        }));
        let labels = (0..seconds.len()).map(|option| option.to_string()).collect();
        let options =
            Options { settings: Vec::new(), labels, samples: all.iter().collect(), are_comparable: &|_, _| true };
        OptionTable::ranked(options, &[]).sentences.join(" ")
    }

    #[test]
    fn options_are_called_alike_only_if_each_pair_is() {
        assert!(conclusion(&[1000, 1010, 1000, 1010]).starts_with("No outcome differs"));
        assert!(conclusion(&[1000, 1015, 1030]).contains("Against 0, 2 is worse"));
        let mut many = vec![1000; MOST_RANKED + 1];
        many[7] = 5000;
        assert!(conclusion(&many).starts_with("More than 200 options are not ranked."));
    }
}
