//! Baselines: recorded results that later runs are compared with. `NAME.json` is for people and may
//! be edited. `NAME.facts.zst` beside it holds the run's facts ([`super::facts`]), so that a report
//! of a difference can show both sides.
//!
//! A new baseline ignores the digest, which changes with any detail of a run. It has the figures
//! of several seeds instead ([`super::recorded`]). The baselines of versions up to 0.5.0, and those
//! with a digest, have one seed.

use std::io;
use std::path::{Path, PathBuf};

use clustersim_analysis::chance::{Series, Stated};
use clustersim_analysis::metrics::{Metric, Tolerance};
use clustersim_base::digest::Digester;
use clustersim_base::text::fits;
use clustersim_base::{Duration, SortedMap};
use clustersim_manifest::InputError;
use clustersim_report::ReportError;
use clustersim_report::files::{make_folder, write_whole};
use clustersim_report::folder::Clash;
use clustersim_simulator::engine::record::Record;
use serde::{Deserialize, Serialize};
use serde_json::{Number, Value};

use super::facts::Facts;
use super::figures::{self, Coverage, Figure};
use super::recorded::RecordedSamples;

/// Replaces the digest in `NAME.json`. Only figures, expectations and invariants are compared then.
pub const IGNORE: &str = "ignore";
/// Internal counts decide nothing among several seeds, but programs may read these tolerances.
const OF_COUNTS: [(&str, &str); 2] = [("counts.facts", "10%"), ("counts.revisions", "10%")];
/// The tolerances with which versions up to 0.5.0 allowed for chance, as JSON. They would hide
/// regressions that several seeds can show.
const FOR_ONE_SEED: [(&str, &str); 3] = [("*_after", "1"), ("*_seconds", "5"), ("traffic.*", "\"5%\"")];
/// The maximum number of checkpoints. For a longer run, only every second, fourth, ... one is kept.
const MOST_CHECKPOINTS: u64 = 1_024;
/// Checkpoints per line of the file.
const IN_A_LINE: usize = 10;

/// The content of `NAME.json`. Fields are only added, never removed.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Baseline {
    pub format: u32,
    /// The scenario's name, and that of the file.
    pub name: String,
    /// The seed of the first run. It replaces the scenario's own. May be edited.
    pub seed: u64,
    /// A digest of the scenario with all settings applied. It tells a changed scenario from a
    /// changed program.
    pub scenario: String,
    /// The digest of the outcome, or `ignore`. May be edited.
    pub digest: String,
    pub expectations: Vec<RecordedExpectation>,
    pub violations: Vec<String>,
    /// The figures of the first seed. They are compared only if there are no `samples`.
    pub figures: SortedMap<String, Option<Number>>,
    /// Whether `figures` includes the recovery from steps.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub with_steps: bool,
    /// The tolerance of figures, by name: `2.5` in the figure's unit, or `"5%"`. `*` in a name
    /// matches any text, and the longest matching name applies. May be edited, and is kept when the
    /// baseline is recorded again.
    #[serde(default)]
    pub tolerance: SortedMap<String, Value>,
    #[serde(default)]
    pub checkpoints: Checkpoints,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub samples: Option<RecordedSamples>,
}

/// An expectation and whether it held; `null` if the run ended too early to judge it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordedExpectation {
    pub description: String,
    pub held: Option<bool>,
}

/// The outcome digest at regular intervals: its first eight digits, ten per line.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Checkpoints {
    pub every_seconds: u64,
    pub digests: Vec<String>,
}

impl Baseline {
    /// The baseline that one run gives, without tolerances.
    pub fn from_record(record: &Record, scenario: String, with_digest: bool) -> Baseline {
        let held = |verdict: &clustersim_simulator::engine::record::Verdict| RecordedExpectation {
            description: verdict.description.to_string(),
            held: verdict.reached.then_some(verdict.held),
        };
        let figures = figures::figures(record, if with_digest { Coverage::Faults } else { Coverage::All });
        Baseline {
            format: 1,
            name: record.scenario.name.to_string(),
            seed: record.scenario.seed,
            scenario,
            digest: if with_digest { record.digest.to_string() } else { IGNORE.to_owned() },
            expectations: record.expectations.iter().map(held).collect(),
            violations: record.violations.iter().map(|violation| violation.to_string()).collect(),
            tolerance: SortedMap::new(),
            figures: figures.into_iter().map(|figure| (figure.name, figure.value.map(number))).collect(),
            with_steps: !with_digest,
            checkpoints: if with_digest { Checkpoints::from_record(record, None) } else { Checkpoints::default() },
            samples: None,
        }
    }

    /// Takes over the user's tolerances from the baseline that this one replaces.
    pub fn keep_tolerances(&mut self, before: Option<&Baseline>) {
        let mut kept = match before {
            Some(before) => before.tolerance.clone(),
            None if self.ignores_digest() => {
                OF_COUNTS.into_iter().map(|(name, share)| (name.to_owned(), share.into())).collect()
            }
            None => SortedMap::new(),
        };
        if self.samples.is_some() && before.is_some_and(|before| before.samples.is_none()) {
            kept.retain(|pattern, value| !FOR_ONE_SEED.contains(&(pattern, &value.to_string())));
        }
        // Figures may have gone with a part of the scenario.
        kept.retain(|pattern, _| self.may_have(pattern));
        self.tolerance = kept;
    }

    /// Whether a figure with such a name can be compared. A later run may have a new harm.
    fn may_have(&self, pattern: &str) -> bool {
        let of_seeds = self.samples.iter().flat_map(|samples| samples.figures.keys());
        self.figures.keys().chain(of_seeds).any(|name| fits(pattern, name))
            || (self.samples.is_some() && Metric::of_figure(pattern).is_some_and(|it| it.if_absent().value().is_some()))
    }

    /// The figures in which a baseline of one seed is compared.
    pub fn coverage(&self) -> Coverage {
        if self.with_steps { Coverage::Steps } else { Coverage::Faults }
    }

    pub fn ignores_digest(&self) -> bool {
        self.digest == IGNORE
    }

    /// The value of a figure, in millionths of its unit. The outer `None` means that there is no
    /// such figure.
    pub fn figure(&self, name: &str) -> Option<Option<i64>> {
        self.figures.get(name).map(|value| value.as_ref().map(millionths))
    }

    /// The tolerance that the file states for a figure with one of these names.
    fn tolerance(&self, names: &[&str]) -> Option<Tolerance> {
        let fitting = self.tolerance.iter().filter(|(pattern, _)| names.iter().any(|name| fits(pattern, name)));
        fitting.max_by_key(|(pattern, _)| pattern.len()).and_then(|(_, value)| read_tolerance(value))
    }

    /// What the tolerances say about a figure over several seeds. One for a Service's traffic also
    /// covers its failed requests. These then decide instead of the shares that follow from them.
    pub fn stated(&self, series: &Series) -> Stated {
        let metric = series.metric;
        let owner = series.name.strip_suffix(metric.name()).unwrap_or_default();
        let of_requests = || {
            let own = format!("{owner}{}", Metric::FailedRequests.name());
            self.tolerance(&[&own, &format!("traffic.{}", own.split_once('.')?.1)])
        };
        let own = if metric == Metric::FailedRequests { of_requests() } else { self.tolerance(&[&series.name]) };
        match own {
            Some(tolerance) => Stated::Tolerance(tolerance),
            None if metric.follows_failed_requests() && of_requests().is_some() => Stated::Excluded,
            None => Stated::Nothing,
        }
    }

    pub fn file(folder: &Path, name: &str) -> PathBuf {
        folder.join(format!("{name}.json"))
    }

    /// Reads the baseline of a scenario. `None` if there is none.
    pub fn read(folder: &Path, name: &str) -> Result<Option<Baseline>, InputError> {
        let path = Baseline::file(folder, name);
        let wrong = |why: String| InputError::new(&path.to_string_lossy(), None, "", why);
        clustersim_manifest::inputs::note(&path);
        clustersim_manifest::inputs::note(&folder.join(facts_file(name)));
        let bytes = match std::fs::read(&path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(wrong(format!("cannot be read: {error}"))),
        };
        let text = clustersim_manifest::text(&path.to_string_lossy(), &bytes)?;
        let baseline: Baseline =
            serde_json::from_str(&text).map_err(|error| wrong(format!("not a baseline: {error}")))?;
        if baseline.format != 1 {
            return Err(wrong(format!("baseline format {} is unknown (expected 1)", baseline.format)));
        }
        if baseline.name != name {
            return Err(wrong(format!("it is the baseline of \"{}\" (expected \"{name}\")", baseline.name)));
        }
        for (pattern, value) in &baseline.tolerance {
            if read_tolerance(value).is_none() {
                return Err(wrong(format!(
                    "tolerance: {pattern}: {value} is not a tolerance (expected a number such as 2.5, or a share such as \"5%\")"
                )));
            }
            if !baseline.may_have(pattern) {
                return Err(wrong(format!("tolerance: {pattern}: no figure has this name")));
            }
        }
        if let Some(samples) = &baseline.samples {
            samples.read().map_err(wrong)?;
        }
        Ok(Some(baseline))
    }

    /// Fails if another file has the name of a baseline's facts. Users edit and commit baselines,
    /// so their folder has no ledger. [`Baseline::read`] refuses a foreign `NAME.json`.
    pub fn check_facts_file(folder: &Path, name: &str) -> Result<(), ReportError> {
        let path = folder.join(facts_file(name));
        let is_ours = || path.is_file() && std::fs::read(&path).is_ok_and(|file| Facts::unpack(&file).is_ok());
        if path.symlink_metadata().is_err() || is_ours() { Ok(()) } else { Err(Clash::Foreign.error(&path)) }
    }

    /// Writes both files, each completely or not at all. `facts` is from [`Facts::pack`].
    pub fn write(&self, folder: &Path, facts: &[u8]) -> Result<(), ReportError> {
        make_folder(folder)?;
        write_whole(folder, &facts_file(&self.name), |path| std::fs::write(path, facts))?;
        let mut text = serde_json::to_string_pretty(self).expect("numbers and text can be serialized");
        text.push('\n');
        write_whole(folder, &format!("{}.json", self.name), |path| std::fs::write(path, text))
    }

    /// Reads the baseline's facts. The error says why there are none.
    pub fn facts(&self, folder: &Path) -> Result<Facts<'static>, String> {
        let path = folder.join(facts_file(&self.name));
        let file = std::fs::read(&path).map_err(|error| format!("{}: cannot be read: {error}", path.display()))?;
        Facts::unpack(&file).map_err(|why| format!("{}: not the facts of a baseline: {why}", path.display()))
    }
}

impl Checkpoints {
    /// Takes checkpoints every `every` seconds or, without it, as often as the limit allows.
    pub fn from_record(record: &Record, every: Option<u64>) -> Checkpoints {
        let start = record.scenario.start;
        let length = record.checkpoints.last().map_or(0, |last| last.at.since(start).as_secs());
        let mut spacing = every.unwrap_or(1).max(1);
        while every.is_none() && length / spacing >= MOST_CHECKPOINTS {
            spacing *= 2;
        }
        let digest = |at: u64| {
            let at = start + Duration::from_secs(at);
            let reached = record.checkpoints.partition_point(|checkpoint| checkpoint.at <= at);
            let so_far = reached.checked_sub(1).map_or(0, |last| record.checkpoints[last].outcome.0);
            format!("{:08x}", (so_far >> 96) as u32)
        };
        let digests: Vec<String> = (0..=length / spacing).map(|number| digest(number * spacing)).collect();
        Checkpoints { every_seconds: spacing, digests: digests.chunks(IN_A_LINE).map(|line| line.join(" ")).collect() }
    }

    /// The interval in which the runs first differ: from, to, in seconds.
    pub fn first_difference(&self, other: &Checkpoints) -> Option<(u64, u64)> {
        let all = |checkpoints: &Checkpoints| -> Vec<String> {
            checkpoints.digests.iter().flat_map(|line| line.split(' ')).map(str::to_owned).collect()
        };
        let (was, is) = (all(self), all(other));
        let parted = was
            .iter()
            .zip(&is)
            .position(|(was, is)| was != is)
            .or((was.len() != is.len()).then_some(was.len().min(is.len())))?;
        let end = parted as u64 * self.every_seconds;
        Some((end.saturating_sub(self.every_seconds), end))
    }
}

fn read_tolerance(value: &Value) -> Option<Tolerance> {
    let of = |number: f64| (0.0..=1e9).contains(&number).then(|| (number * 1e6).round() as u64);
    match value {
        Value::Number(number) => Some(Tolerance { share: 0, amount: of(number.as_f64()?)? }),
        Value::String(text) => {
            Some(Tolerance { share: of(text.strip_suffix('%')?.trim().parse::<f64>().ok()? / 100.0)?, amount: 0 })
        }
        _ => None,
    }
}

/// A tolerance as the file states it.
pub fn tolerance_words(tolerance: Tolerance) -> String {
    match tolerance.share {
        0 => figures::shown(Some(tolerance.amount as i64)),
        share => format!("{}%", figures::shown(Some(share as i64 * 100))),
    }
}

fn facts_file(name: &str) -> String {
    format!("{name}.facts.zst")
}

/// Millionths as a JSON number, without a fraction if possible.
pub(super) fn number(value: i64) -> Number {
    if value % 1_000_000 == 0 {
        Number::from(value / 1_000_000)
    } else {
        Number::from_f64(value as f64 / 1e6).expect("a quotient of whole numbers is finite")
    }
}

fn millionths(number: &Number) -> i64 {
    match number.as_i64() {
        Some(whole) => whole.saturating_mul(1_000_000),
        None => (number.as_f64().unwrap_or(0.0) * 1e6).round() as i64,
    }
}

/// A figure that differs from the baseline.
#[derive(Clone, PartialEq, Debug)]
pub struct ChangedFigure {
    pub name: String,
    pub was: Option<i64>,
    pub is: Option<i64>,
    pub unit: &'static str,
    pub tolerance: Tolerance,
    /// It is within the tolerance: reported, but not a failure.
    pub tolerated: bool,
}

/// All figures that differ. Those that only the baseline has come last.
pub fn changed(baseline: &Baseline, figures: &[Figure]) -> Vec<ChangedFigure> {
    let row = |name: &str, was: Option<i64>, is: Option<i64>, unit: &'static str, known: bool| {
        let tolerance = baseline.tolerance(&[name]).unwrap_or_default();
        let tolerated = known && tolerance.allows(was, is);
        ChangedFigure { name: name.to_owned(), was, is, unit, tolerance, tolerated }
    };
    let mut rows: Vec<ChangedFigure> = figures
        .iter()
        .map(|figure| (figure, baseline.figure(&figure.name)))
        .filter(|(figure, was)| *was != Some(figure.value))
        .map(|(figure, was)| row(&figure.name, was.flatten(), figure.value, figure.metric.unit().name(), was.is_some()))
        .collect();
    let gone = baseline.figures.keys().filter(|name| figures.iter().all(|figure| figure.name != **name));
    rows.extend(gone.map(|name| row(name, baseline.figure(name).flatten(), None, "", false)));
    rows
}

/// The digest of a scenario with all settings applied.
pub fn content(resolved: &str) -> String {
    let mut digester = Digester::default();
    digester.bytes(resolved.as_bytes());
    digester.digest().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_matches_any_text() {
        for (pattern, name, wanted) in [
            ("fault1.*", "fault1.default/web.down_seconds", true),
            ("*.down_seconds", "fault1.default/web.down_seconds", true),
            ("fault*.default/web.*", "fault12.default/web.down_seconds", true),
            ("counts.pods", "counts.pods", true),
            ("counts.pod", "counts.pods", false),
            ("*", "", true),
            ("a*a", "a", false),
        ] {
            assert_eq!(fits(pattern, name), wanted, "{pattern} {name}");
        }
    }

    #[test]
    fn a_tolerance_is_absolute_or_a_share_of_the_old_value() {
        let read = |text: &str| read_tolerance(&serde_json::from_str(text).unwrap());
        let share = read("\"5%\"").unwrap();
        assert!(share.allows(Some(100_000_000), Some(105_000_000)));
        assert!(!share.allows(Some(100_000_000), Some(105_000_001)));
        let absolute = read("2.5").unwrap();
        assert!(absolute.allows(Some(1_000_000), Some(3_500_000)));
        assert!(!absolute.allows(Some(3_500_001), Some(1_000_000)));
        assert!(!absolute.allows(None, Some(0)), "no tolerance covers a missing value");
        assert_eq!([share, absolute].map(tolerance_words), ["5%", "2.5"]);
        assert_eq!([read("\"5\""), read("-1"), read("null"), read("\"-3%\"")], [None; 4]);
    }

    #[test]
    fn figures_go_through_the_file_unchanged() {
        for value in [0, 1, 999_999, 1_000_000, 51_234_567, 86_400_000_001, -5_000_000] {
            assert_eq!(millionths(&number(value)), value);
            let text = number(value).to_string();
            assert_eq!(millionths(&serde_json::from_str::<Number>(&text).unwrap()), value);
        }
    }

    #[test]
    fn the_first_difference_lies_between_two_checkpoints() {
        let of = |lines: &[&str]| Checkpoints {
            every_seconds: 2,
            digests: lines.iter().map(|line| (*line).to_owned()).collect(),
        };
        assert_eq!(of(&["a b c", "d"]).first_difference(&of(&["a b x", "y"])), Some((2, 4)));
        assert_eq!(of(&["a b"]).first_difference(&of(&["a b"])), None);
        assert_eq!(of(&["a b"]).first_difference(&of(&["a b", "c"])), Some((2, 4)));
    }
}
