//! The part of a baseline that knows chance: the value of each figure in several seeds.

use clustersim_analysis::chance::{EXPECTATION, FEWEST_SEEDS, Samples, Series};
use clustersim_analysis::metrics::{Better, Metric, Millionths, ONE, Observation};
use clustersim_base::{Duration, SortedMap};
use serde::{Deserialize, Serialize};
use serde_json::Number;

use super::baseline::{content, number};
use super::figures::shown;
use crate::differences;
use crate::sweep::Outcome;
use crate::sweep::plan::MAX_SEEDS_OF_QUESTION;
use crate::sweep::statistics::ValueDistribution;

const VERSION: &str = env!("CARGO_PKG_VERSION");
const NEVER: &str = "never";
const ABSENT: &str = "-";

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordedSamples {
    /// The number of seeds, from that of the baseline on.
    pub seeds: usize,
    /// The version of `sim`, which decides which metrics exist.
    version: String,
    /// A digest of the first run and of the figures below.
    fingerprint: String,
    /// See [`super::length`]. The versions up to 0.6.0 did not record it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    duration_millis: Option<u64>,
    /// See [`super::start_order`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub start_order: Vec<String>,
    sources: SortedMap<String, String>,
    pub figures: SortedMap<String, RecordedSeries>,
}

/// The first three fields are for the reader of a diff, and are left out if all seeds agree.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordedSeries {
    #[serde(skip_serializing_if = "Option::is_none")]
    mean: Option<Number>,
    #[serde(skip_serializing_if = "Option::is_none")]
    min: Option<Number>,
    #[serde(skip_serializing_if = "Option::is_none")]
    max: Option<Number>,
    /// In the order of the seeds: `10.5 0*3 never -`, where `0*3` is three zeros.
    values: String,
}

/// Keeps four significant digits, and all whole units.
fn shortened(metric: Metric, value: Millionths) -> Millionths {
    let step = 10u64.pow(metric.unit().magnitude(value).checked_ilog10().unwrap_or(0).saturating_sub(3));
    metric.unit().cut(value, step.min(ONE))
}

/// The samples of runs as a baseline keeps them, so that equal runs stay equal.
pub fn samples(outcomes: &[Outcome]) -> Samples {
    let mut samples = differences::samples(outcomes);
    samples.series.retain(|series| series.metric.row().better != Better::Neither);
    for series in &mut samples.series {
        for observation in &mut series.values {
            if let Observation::Value(value) = observation {
                *value = shortened(series.metric, *value);
            }
        }
    }
    samples
}

impl RecordedSamples {
    pub fn new(outcomes: &[Outcome], start_order: Vec<String>, length: Duration) -> RecordedSamples {
        let Samples { seeds, sources, series } = samples(outcomes);
        let figures = series.iter().map(|series| (series.name.clone(), RecordedSeries::new(series))).collect();
        let mut recorded = RecordedSamples {
            seeds,
            version: VERSION.to_owned(),
            fingerprint: String::new(),
            duration_millis: Some(length.as_millis()),
            start_order,
            sources,
            figures,
        };
        recorded.fingerprint = recorded.fingerprint_with(&outcomes[0]);
        recorded
    }

    pub fn length(&self) -> Option<Duration> {
        self.duration_millis.map(Duration::from_millis)
    }

    /// Whether it is from a version that lacked [`Metric::NEWER`].
    pub fn is_old(&self) -> bool {
        self.duration_millis.is_none()
    }

    fn fingerprint_with(&self, first: &Outcome) -> String {
        content(&serde_json::to_string(&(first, &self.figures)).expect("numbers and text can be serialized"))
    }

    /// Whether this version has recorded these very figures, with the same first run.
    pub fn began_with(&self, first: &Outcome) -> bool {
        self.version == VERSION && self.fingerprint == self.fingerprint_with(first)
    }

    /// The error names the field that is wrong.
    pub fn read(&self) -> Result<Samples, String> {
        if !(FEWEST_SEEDS..=MAX_SEEDS_OF_QUESTION as usize).contains(&self.seeds) {
            return Err(format!(
                "samples.seeds: {} is out of range (expected {FEWEST_SEEDS} to {MAX_SEEDS_OF_QUESTION})",
                self.seeds
            ));
        }
        let mut samples = Samples { seeds: self.seeds, sources: self.sources.clone(), series: Vec::new() };
        for (name, recorded) in &self.figures {
            let metric = if name.ends_with(EXPECTATION.name()) { Some(EXPECTATION) } else { Metric::of_figure(name) };
            let metric = metric.ok_or_else(|| format!("samples.figures: {name}: this version has no such metric"))?;
            let values = parse(&recorded.values, self.seeds).ok_or_else(|| {
                format!("samples.figures: {name}: expected {} values, one per seed (--bless --seeds A..B records other seeds)", self.seeds)
            })?;
            samples.series.push(Series { name: name.clone(), metric, values });
        }
        Ok(samples)
    }
}

impl RecordedSeries {
    fn new(series: &Series) -> RecordedSeries {
        let mut words = Vec::new();
        for equal in series.values.chunk_by(|one, next| one == next) {
            let word = match equal[0] {
                Observation::Value(value) => shown(Some(value as i64)),
                Observation::Never => NEVER.to_owned(),
                Observation::Absent => ABSENT.to_owned(),
            };
            words.push(if equal.len() == 1 { word } else { format!("{word}*{}", equal.len()) });
        }
        let mut recorded = RecordedSeries { values: words.join(" "), ..RecordedSeries::default() };
        if words.len() > 1
            && let Some(all) = ValueDistribution::new(series.values.iter().filter_map(|it| it.value()))
        {
            recorded.mean = Some(number(shortened(series.metric, all.mean()) as i64));
            recorded.min = Some(number(all.min() as i64));
            recorded.max = Some(number(all.max() as i64));
        }
        recorded
    }
}

/// `None` unless the text has one value for each seed.
fn parse(text: &str, seeds: usize) -> Option<Vec<Observation>> {
    let mut all = Vec::new();
    for word in text.split_whitespace() {
        let (value, times) = word.split_once('*').unwrap_or((word, "1"));
        let times = times.parse().ok().filter(|times| *times <= seeds - all.len())?;
        let observation = match value {
            NEVER => Observation::Never,
            ABSENT => Observation::Absent,
            digits => {
                let value: f64 = digits.parse().ok().filter(|value| (0.0..1e12).contains(value))?;
                Observation::Value((value * 1e6).round() as Millionths)
            }
        };
        all.extend(std::iter::repeat_n(observation, times));
    }
    (all.len() == seeds).then_some(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_go_through_the_file_unchanged() {
        let text = "10.5 0*3 never -*2 0.000012 86400";
        let series = Series { name: String::new(), metric: Metric::Down, values: parse(text, 9).unwrap() };
        assert_eq!(RecordedSeries::new(&series).values, text);
        for wrong in ["1", "1 2 3", "1 x", "1 -2", "1 NaN", "1*99999999999", "1* 2"] {
            assert_eq!(parse(wrong, 2), None, "{wrong}");
        }
    }

    #[test]
    fn a_value_keeps_four_digits_and_its_whole_units() {
        for (value, expected) in [(0, 0), (12, 12), (41_267_890, 41_260_000), (123_456_700_000, 123_456_000_000)] {
            assert_eq!(shortened(Metric::Down, value), expected);
        }
        assert_eq!(shortened(Metric::Availability, 99_995_189), 99_995_189);
    }
}
