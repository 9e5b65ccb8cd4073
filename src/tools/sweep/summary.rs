//! The statistics of a sweep, and `summary.json`. Its `format` is 1; fields are only added, never
//! removed.

use clustersim_analysis::chance::{Judgement, Samples, Stated, shifts};
use clustersim_analysis::metrics::{Figure, Source, Unit};
use clustersim_base::digest::Digester;
use clustersim_base::{Order, SortedMap, SortedSet, Time};
use clustersim_scenario::units::format_duration;
use clustersim_simulator::engine::plan::Plan;
use serde::Serialize;

use super::statistics::{Share, ValueDistribution};
use super::study::{self, Means};
use super::{Outcome, Sweep, SweepResults, settings, table};
use crate::differences::text::distinct;
use crate::differences::{Differences, ShiftJson, samples};
use crate::options::{OptionTable, Options};

/// All statistics of a sweep.
#[derive(Serialize)]
pub struct SweepSummary {
    format: u32,
    pub name: String,
    pub first_seed: u64,
    pub last_seed: u64,
    /// The faults of the first seed, in order of time. Faults drawn at random are one entry, as in
    /// the scenario.
    pub faults: Vec<String>,
    /// The steps that made requests fail in any run, by the names in figures.
    #[serde(skip_serializing_if = "SortedMap::is_empty")]
    pub steps: SortedMap<String, String>,
    /// The varied fields with their values.
    pub vary: Vec<Varied>,
    /// Runs in which all expectations and invariants held.
    pub held: Share,
    pub variations: Vec<VariationSummary>,
    pub failing: Vec<Failing>,
    /// The doubts about the input.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub doubts: Vec<String>,
    /// The digest of `sweep.csv`, which contains the digest of every run.
    pub digest: String,
    /// The outcomes of each variation, and which is better.
    pub table: OptionTable,
    /// Each further variation against the first.
    #[serde(skip)]
    pub differences: Vec<Differences>,
}

#[derive(Serialize)]
pub struct Varied {
    pub path: String,
    pub values: Vec<String>,
}

/// The results of one variation.
#[derive(Serialize)]
pub struct VariationSummary {
    pub values: SortedMap<String, String>,
    pub held: Share,
    pub expectations: Vec<ExpectationSummary>,
    pub figures: Vec<Statistics>,
    /// The seed in which users have lost most, and the command that repeats its run.
    pub worst_seed: u64,
    pub worst_command: String,
    /// Only for the scheduler alone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub study: Option<Means>,
    /// How the figures differ from those of the first variation.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub differences: Vec<ShiftJson>,
}

#[derive(Serialize)]
pub struct ExpectationSummary {
    pub description: String,
    #[serde(flatten)]
    pub held: Share,
}

/// A figure over the runs that have it, in seconds, pod-seconds or requests, rounded down to
/// millionths.
#[derive(Serialize)]
pub struct Statistics {
    pub figure: String,
    pub fault: String,
    pub workload: Option<String>,
    pub unit: &'static str,
    pub count: usize,
    /// Runs in which it did not happen.
    pub missing: usize,
    pub min: Option<f64>,
    pub mean: Option<f64>,
    pub median: Option<f64>,
    /// The 95 % confidence interval of the median; `null` for fewer than six values.
    pub median_low: Option<f64>,
    pub median_high: Option<f64>,
    pub p95: Option<f64>,
    pub p99: Option<f64>,
    pub max: Option<f64>,
    /// The number of runs that lack the figure although the fault has hit its workload.
    #[serde(skip)]
    pub never: usize,
    #[serde(skip)]
    pub of: Figure,
    #[serde(skip)]
    pub distribution: Option<ValueDistribution>,
}

/// A seed that failed, and the command that repeats it.
#[derive(Serialize)]
pub struct Failing {
    pub values: SortedMap<String, String>,
    pub seed: u64,
    pub digest: String,
    pub expectations: Vec<super::outcome::ExpectationResult>,
    pub violations: Vec<String>,
    /// Steps that failed or had not ended.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<String>,
    pub command: String,
}

impl SweepSummary {
    pub fn new(results: &SweepResults) -> SweepSummary {
        let sweep = results.sweep;
        let figures = results.figures();
        let values = |variation: usize| {
            let paths = sweep.vary.iter().map(|vary| vary.path.clone());
            paths.zip(sweep.variations[variation].values.iter().cloned()).collect::<SortedMap<_, _>>()
        };
        let all_samples = Vec::from_iter((0..sweep.variations.len()).map(|it| samples(results.outcomes_of(it))));
        let differences = against_first(sweep, &all_samples);
        let options = Options {
            settings: settings::names(sweep),
            labels: settings::labels(sweep),
            samples: all_samples.iter().collect(),
            are_comparable: &|one, other| settings::have_same_duration(sweep, one, other),
        };
        let option_table = OptionTable::ranked(options, &Vec::from_iter(differences.iter().flat_map(|it| &it.shifts)));
        let part = |variation: usize| {
            let outcomes = results.outcomes_of(variation);
            let worst_seed = sweep.seeds.first + option_table.worst_seed(variation).unwrap_or_default() as u64;
            VariationSummary {
                values: values(variation),
                held: held(outcomes),
                expectations: expectations(outcomes),
                figures: figures.iter().map(|figure| statistics(figure, outcomes, &results.outcomes)).collect(),
                worst_seed,
                worst_command: sweep.command(variation, worst_seed),
                study: study::means(outcomes),
                differences: variation.checked_sub(1).map_or_else(Vec::new, |other| differences[other].json()),
            }
        };
        let failing = |(number, outcome): (usize, &Outcome)| {
            let (variation, seed) = sweep.run(number);
            Failing {
                values: values(variation),
                seed,
                digest: outcome.digest.clone(),
                expectations: outcome.expectations.iter().filter(|verdict| !verdict.held).cloned().collect(),
                violations: outcome.violations.clone(),
                steps: outcome.steps.clone(),
                command: sweep.command(variation, seed),
            }
        };
        let mut digest = Digester::default();
        digest.bytes(&table::csv(results));
        SweepSummary {
            format: 1,
            name: sweep.name.clone(),
            first_seed: sweep.seeds.first,
            last_seed: sweep.seeds.last(),
            faults: sweep.faults.clone(),
            steps: harmful_steps(&figures, &results.outcomes),
            vary: sweep
                .vary
                .iter()
                .map(|vary| Varied { path: vary.path.clone(), values: vary.values.clone() })
                .collect(),
            held: held(&results.outcomes),
            variations: (0..sweep.variations.len()).map(part).collect(),
            failing: results.outcomes.iter().enumerate().filter(|(_, outcome)| !outcome.held()).map(failing).collect(),
            doubts: distinct(results.outcomes.iter().flat_map(|outcome| &outcome.doubts).cloned()),
            digest: digest.digest().to_string(),
            table: option_table,
            differences,
        }
    }

    /// The positions of the figures that the terminal and the picture show. A detail is shown only
    /// if it differs between variations, or if it is an availability that random faults have
    /// lowered.
    pub fn telling_figures(&self) -> Vec<usize> {
        let shifts = self.differences.iter().flat_map(|differences| &differences.shifts);
        let moved = SortedSet::from_iter(shifts.filter(|it| it.judgement <= Judgement::SideEffect).map(|it| &it.name));
        let has_drawn_faults = self.variations[0].figures.iter().any(|it| matches!(it.of.source, Source::Drawn(_)));
        let mut telling = Vec::new();
        for (position, figure) in self.variations[0].figures.iter().enumerate() {
            let is_lowered = has_drawn_faults && figure.of.metric.unit() == Unit::Uptime && figure.min < Some(100.0);
            if moved.contains(&figure.figure) || is_lowered || !figure.of.metric.is_detail() {
                telling.push(position);
            }
        }
        telling
    }

    /// The text of `summary.json`, which `--json` prints.
    pub fn json(&self) -> String {
        let mut text = serde_json::to_string_pretty(self).expect("numbers and text can be serialized");
        text.push('\n');
        text
    }
}

fn against_first(sweep: &Sweep, all: &[Samples]) -> Vec<Differences> {
    let labels = super::slide::labels(sweep);
    let mut found = Vec::new();
    for other in 1..all.len() {
        let stated = if settings::have_same_duration(sweep, 0, other) { Stated::Nothing } else { Stated::Excluded };
        found.push(Differences {
            labels: [labels[0].clone(), labels[other].clone()],
            seeds: all[0].seeds,
            shifts: shifts(&all[0], &all[other], all.len() - 1, &|_| stated),
        });
    }
    found
}

fn harmful_steps(figures: &[Figure], outcomes: &[Outcome]) -> SortedMap<String, String> {
    let steps = figures.iter().filter(|figure| matches!(figure.source, Source::Step(_)));
    steps.map(|figure| (figure.source.name(), figure.source_words(outcomes).to_owned())).collect()
}

/// The beginning of the line about faults that were drawn. Saved shards have only these lines.
pub(super) const AT_RANDOM: &str = "at random: ";

/// One line per fault. Faults drawn from one entry share a line.
pub(super) fn timeline(plan: &Plan) -> Vec<String> {
    let mut lines: Vec<(Option<Time>, String)> = Vec::new();
    for fault in &plan.faults {
        let line = match &fault.drawn {
            Some(drawn) => (None, format!("{AT_RANDOM}{drawn}")),
            None => {
                let seconds = |at: Time| format_duration(at.since(plan.start));
                let until = fault.ends().map_or_else(String::new, |until| format!(" to {}", seconds(until)));
                (Some(fault.at), format!("{}{until}: {}", seconds(fault.at), fault.description))
            }
        };
        if !lines.contains(&line) {
            lines.push(line);
        }
    }
    lines.order_by_key(|(at, _)| at.unwrap_or(Time::NEVER));
    lines.into_iter().map(|(_, line)| line).collect()
}

fn held(outcomes: &[Outcome]) -> Share {
    Share::new(outcomes.iter().filter(|outcome| outcome.held()).count(), outcomes.len())
}

/// In the order of the scenario. A run in which the simulator panicked judged none.
fn expectations(outcomes: &[Outcome]) -> Vec<ExpectationSummary> {
    let Some(first) = outcomes.iter().find(|outcome| !outcome.expectations.is_empty()) else { return Vec::new() };
    let expectation = |(place, verdict): (usize, &super::outcome::ExpectationResult)| {
        let judged = || outcomes.iter().filter_map(|outcome| outcome.expectations.get(place));
        let held = Share::new(judged().filter(|verdict| verdict.held).count(), judged().count());
        ExpectationSummary { description: verdict.description.clone(), held }
    };
    first.expectations.iter().enumerate().map(expectation).collect()
}

fn statistics(figure: &Figure, outcomes: &[Outcome], all: &[Outcome]) -> Statistics {
    let distribution = ValueDistribution::new(outcomes.iter().filter_map(|outcome| figure.value_in(&outcome.readings)));
    let of =
        |value: fn(&ValueDistribution) -> u64| distribution.as_ref().map(|distribution| seconds(value(distribution)));
    let interval = distribution.as_ref().and_then(ValueDistribution::median_interval);
    let count = distribution.as_ref().map_or(0, |distribution| distribution.values.len());
    Statistics {
        figure: figure.name(),
        fault: figure.source_words(all).to_owned(),
        workload: figure.subject.clone(),
        unit: figure.metric.unit().name(),
        count,
        missing: outcomes.len() - count,
        never: outcomes.iter().filter(|outcome| figure.is_overdue_in(&outcome.readings)).count(),
        min: of(ValueDistribution::min),
        mean: of(ValueDistribution::mean),
        median: of(ValueDistribution::median),
        median_low: interval.map(|(low, _)| seconds(low)),
        median_high: interval.map(|(_, high)| seconds(high)),
        p95: of(|distribution| distribution.percentile(95)),
        p99: of(|distribution| distribution.percentile(99)),
        max: of(ValueDistribution::max),
        of: figure.clone(),
        distribution,
    }
}

/// One division, which IEEE 754 rounds the same way on every machine.
pub fn seconds(micros: u64) -> f64 {
    micros as f64 / 1e6
}
