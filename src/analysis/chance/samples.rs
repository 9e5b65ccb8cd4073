//! The values of all figures of one scenario in several seeds, and which ones correspond.

use clustersim_base::{Map, Order, Set, SortedMap};

use crate::metrics::{HarmKind, Metric, ONE, Observation, OutcomeKind, Readings, Source, figures};

/// The figure of an expectation is 1 in the seeds in which it fails.
pub const EXPECTATION: Metric = Metric::Harm(HarmKind::FailedExpectation);

#[derive(Clone, PartialEq, Debug, Default)]
pub struct Samples {
    pub seeds: usize,
    /// The descriptions of `fault1`, `step2` and `expectation3`, with which names begin. Faults
    /// that are drawn at random have no number, so their description is their name.
    pub sources: SortedMap<String, String>,
    pub series: Vec<Series>,
}

/// One figure, with an observation for each seed.
#[derive(Clone, PartialEq, Debug)]
pub struct Series {
    pub name: String,
    pub metric: Metric,
    pub values: Vec<Observation>,
}

/// The same figure of two scenarios.
pub(super) struct Pair {
    pub was: Series,
    pub is: Series,
    pub words: FigureName,
    pub outcome: Option<OutcomeKind>,
}

/// The parts of a figure's name, for people.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct FigureName {
    /// The description of its fault, step or expectation. `None` for the whole run.
    pub source: Option<String>,
    pub subject: Option<String>,
}

impl Series {
    /// The same figure of a scenario that lacks it.
    pub(crate) fn absent(&self) -> Series {
        let value = if self.metric == EXPECTATION { Observation::Absent } else { self.metric.if_absent() };
        Series { values: vec![value; self.values.len()], ..self.clone() }
    }
}

impl Samples {
    /// The runs are in the order of their seeds.
    pub fn new(runs: &[impl AsRef<Readings>]) -> Samples {
        let mut samples = Samples { seeds: runs.len(), ..Samples::default() };
        for figure in figures(runs) {
            if let Source::Fault(_) | Source::Step(_) | Source::Drawn(_) = figure.source {
                samples.sources.entry(figure.source.name()).or_insert_with(|| figure.source_words(runs).to_owned());
            }
            let values = runs.iter().map(|run| figure.observed_in(run.as_ref())).collect();
            samples.series.push(Series { name: figure.name(), metric: figure.metric, values });
        }
        samples
    }

    /// The name of the figure of the expectation at this position of its scenario.
    fn name_of_expectation(position: usize) -> String {
        format!("expectation{}.{}", position + 1, EXPECTATION.name())
    }

    /// `held` has the result of each seed, if it has one.
    pub fn add_expectation(&mut self, position: usize, description: &str, held: &[Option<bool>]) {
        let observed =
            |held: &Option<bool>| held.map_or(Observation::Absent, |it| Observation::Value(u64::from(!it) * ONE));
        let values = held.iter().map(observed).collect();
        let series = Series { name: Samples::name_of_expectation(position), metric: EXPECTATION, values };
        self.sources.insert(format!("expectation{}", position + 1), description.to_owned());
        self.series.push(series);
    }

    /// The source with which the name of a figure begins.
    fn source_of<'s>(&self, series: &'s Series) -> Option<&'s str> {
        let mut beginnings = series.name.match_indices('.').map(|(end, _)| &series.name[..end]);
        beginnings.find(|beginning| self.sources.contains_key(*beginning))
    }

    /// Takes the name of a figure apart. Baselines have only names.
    pub fn words(&self, series: &Series) -> FigureName {
        let name = series.name.as_str();
        if series.metric.is_total() {
            let parts = series.metric.name().split_once("{}");
            let subject = parts.and_then(|(before, after)| name.strip_prefix(before)?.strip_suffix(after));
            return FigureName { source: None, subject: subject.map(str::to_owned) };
        }
        let source = self.source_of(series).or(name.split('.').next()).unwrap_or_default();
        let rest = name[source.len()..].strip_suffix(series.metric.name()).unwrap_or_default().trim_matches('.');
        let description = self.sources.get(source).map_or(source, String::as_str);
        FigureName {
            source: (source != Source::All.name()).then(|| description.to_owned()),
            subject: (!rest.is_empty()).then(|| rest.to_owned()),
        }
    }

    /// Whether the runs have the shares and rates of [`Metric::NEWER`].
    pub fn has_shares(&self) -> bool {
        self.series.iter().any(|series| Metric::NEWER.contains(&series.metric))
    }

    /// The outcome that a figure measures. The parts of a sum, by their causes, only explain it.
    pub fn outcome(&self, series: &Series, has_shares: bool) -> Option<OutcomeKind> {
        // A step is not over until the pods that it has taken away are back.
        if series.metric == Metric::ReadyAgain && series.name.starts_with("step") {
            return Some(OutcomeKind::ChangeTime);
        }
        let outcome = if has_shares { series.metric.outcome() } else { series.metric.outcome_without_shares() };
        outcome.filter(|_| series.metric == EXPECTATION || self.words(series).source.is_none())
    }

    /// All figures of either side. Those that only `old` has come last.
    pub(super) fn paired_with(&self, old: &Samples) -> Vec<Pair> {
        let mut unpaired: Map<&str, &Series> = old.series.iter().map(|series| (series.name.as_str(), series)).collect();
        let has_shares = self.has_shares() || old.has_shares();
        let mut pairs = Vec::new();
        for (is, former_name) in self.series.iter().zip(self.names_in(old)) {
            let was = former_name.and_then(|name| unpaired.remove(name.as_str()));
            pairs.push(Pair {
                was: was.cloned().unwrap_or_else(|| is.absent()),
                is: is.clone(),
                words: self.words(is),
                outcome: self.outcome(is, has_shares),
            });
        }
        for was in old.series.iter().filter(|series| unpaired.contains_key(series.name.as_str())) {
            pairs.push(Pair {
                was: was.clone(),
                is: was.absent(),
                words: old.words(was),
                outcome: old.outcome(was, has_shares),
            });
        }
        pairs
    }

    /// The name that each figure has in `old`. `None` if `old` lacks its source.
    pub(crate) fn names_in(&self, old: &Samples) -> Vec<Option<String>> {
        let former_sources = self.sources_in(old);
        let former_name = |series: &Series| match self.source_of(series) {
            Some(own) => former_sources.get(own).map(|former| series.name.replacen(own, former, 1)),
            None => Some(series.name.clone()),
        };
        self.series.iter().map(former_name).collect()
    }

    /// The name that each source has in `old`. A further step changes the numbers of the later
    /// ones, so equal descriptions decide first. An edited source keeps its number.
    fn sources_in<'s>(&'s self, old: &'s Samples) -> Map<&'s str, &'s str> {
        let [own, others] = [self, old].map(|samples| {
            let mut sources = Vec::from_iter(&samples.sources);
            sources.order_by_key(|(name, _)| name.len());
            sources
        });
        let mut found = Map::default();
        let mut taken = Set::default();
        let times = |samples: &Samples, words: &str| samples.sources.values().filter(|it| *it == words).count();
        for (needs_name, needs_words) in [(true, true), (false, true), (true, false)] {
            for (name, words) in &own {
                // Sources that repeat equally often correspond in their order.
                if needs_name && needs_words && times(self, words) == times(old, words) {
                    continue;
                }
                for (other, other_words) in &others {
                    let are_drawn = name == words && other == other_words;
                    let fits = (!needs_name || other == name || are_drawn) && (!needs_words || other_words == words);
                    if fits && !found.contains_key(name.as_str()) && taken.insert(*other) {
                        found.insert(name.as_str(), other.as_str());
                    }
                }
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_steps(steps: &[(&str, &str)]) -> Samples {
        let sources = steps.iter().map(|(name, words)| ((*name).to_owned(), (*words).to_owned())).collect();
        Samples { sources, ..Samples::default() }
    }

    #[test]
    fn a_moved_step_is_found_by_its_description_and_an_edited_one_by_its_number() {
        let old = of_steps(&[("step1", "set image 2"), ("step2", "drain a")]);
        let new = of_steps(&[("step1", "set image 3"), ("step2", "apply"), ("step3", "drain a")]);
        let found = new.sources_in(&old);
        assert_eq!(["step1", "step2", "step3"].map(|it| found.get(it).copied()), [Some("step1"), None, Some("step2")]);
    }

    #[test]
    fn equal_steps_keep_their_order() {
        let old = of_steps(&[("step1", "restart"), ("step2", "restart")]);
        let new = of_steps(&[("step1", "apply"), ("step2", "restart"), ("step3", "restart")]);
        let found = new.sources_in(&old);
        assert_eq!([found["step2"], found["step3"]], ["step1", "step2"]);
    }

    #[test]
    fn random_faults_of_other_nodes_are_the_same_source() {
        let [old, new] = ["reboot of a.example", "reboot of b"].map(|words| {
            let values = vec![Observation::Value(ONE)];
            let series = Series { name: format!("{words}.default/web.down_seconds"), metric: Metric::Down, values };
            Samples { series: vec![series], ..of_steps(&[(words, words)]) }
        });
        assert!(matches!(&new.paired_with(&old)[..], [pair] if pair.was == old.series[0]));
    }
}
