//! The result of `sim shake`: as text, JSON and JUnit, and the files of each finding.

use std::fmt::Write;
use std::fs;
use std::path::Path;
use std::time::Duration;

use clustersim_base::SortedSet;
use clustersim_base::text::printable;
use clustersim_base::words::{count, some_of};
use clustersim_report::ReportError;
use clustersim_report::{files, folder};
use quick_junit::{NonSuccessKind, TestCase, TestCaseStatus, TestSuite};
use serde::Serialize;
use serde_json::{Value, json};

use super::confirm::REPEATS;
use super::controller::LOG;
use super::pool::Finished;
use super::script::{Fault, Script};
use super::worker::Order;

/// The files of a run that are kept for a finding.
const EVIDENCE: [&str; 3] = [LOG, "scenario.json", clustersim_scenario::journal::FILE];
const JSON_FILE: &str = "shake.json";
/// The most differences that the text shows for one finding, and the most lines of a log.
const SHOWN: usize = 4;

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Verdict {
    Bugs,
    Unsure,
    NoBugFound,
}

pub struct Report {
    name: String,
    patience: Duration,
    /// The silence that ended the stages of the first run.
    pub(super) quiet: Duration,
    pub(super) runs: u64,
    pub(super) sharing: Sharing,
    pub(super) varying: SortedSet<String>,
    pub(super) tried: Vec<Tried>,
    /// Each value of `--skip`, with the number of faults that it has left out.
    pub(super) skipped: Vec<(String, usize)>,
    pub(super) findings: Vec<Finding>,
}

/// How the runs keep out of each other's way.
#[derive(Clone, Copy, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Sharing {
    OneNetwork,
    OwnNetworks,
    OneAtATime,
}

/// The first run with a set of faults.
pub(super) struct Tried {
    pub faults: Vec<Fault>,
    /// Whether each fault has met its request.
    pub has_fired: bool,
    pub has_passed: bool,
}

pub(super) struct Finding {
    standing: Standing,
    /// The reduced test.
    pub script: Script,
    pub run: Finished,
    /// Other sets of faults with the same main difference.
    pub alike: Vec<Vec<Fault>>,
}

#[derive(Clone, Copy, Serialize)]
#[serde(tag = "kind", rename_all = "camelCase")]
pub(super) enum Standing {
    /// `times` repeats had the difference again.
    Bug {
        times: usize,
    },
    Unconfirmed,
    NeedsNoFault,
    FailsUndisturbed,
    Restless,
    Ended {
        status: u8,
    },
    SentNothing,
    WroteNothing,
}

fn words(faults: &[Fault]) -> String {
    if faults.is_empty() {
        return "without a fault".to_owned();
    }
    Vec::from_iter(faults.iter().map(|fault| fault.client.to_string())).join("; ")
}

fn written(faults: &[Fault]) -> Value {
    faults.iter().map(Fault::written).collect()
}

impl Tried {
    pub fn of(faults: &[Fault], run: &Finished) -> Tried {
        let has_fired = run.outcome.fired.len() == faults.len();
        Tried { faults: faults.to_vec(), has_fired, has_passed: run.outcome.differences.is_empty() }
    }
}

impl Finding {
    pub fn new(standing: Standing, script: Script, run: Finished) -> Finding {
        Finding { standing, script, run, alike: Vec::new() }
    }

    pub fn is_bug(&self) -> bool {
        matches!(self.standing, Standing::Bug { .. } | Standing::FailsUndisturbed)
    }

    /// The number of repeats that have confirmed it.
    pub fn times(&self) -> usize {
        if let Standing::Bug { times } = self.standing { times } else { 0 }
    }

    fn sentence(&self) -> String {
        let faults = words(&self.script.faults);
        let difference = self.run.outcome.differences.first().map(ToString::to_string).unwrap_or_default();
        match self.standing {
            Standing::Bug { times } => format!("{faults}: {difference} ({times} of {REPEATS} times)"),
            Standing::FailsUndisturbed => format!("{faults}: {difference}"),
            Standing::Unconfirmed => format!("unsure: {faults}: {difference} (once, and in none of {REPEATS} repeats)"),
            Standing::NeedsNoFault => {
                format!("unsure: even without a fault, {difference}. Raise --patience, or --ignore it")
            }
            Standing::Restless => format!("unsure: {faults}, {difference}. Raise --patience, or --ignore the field"),
            Standing::Ended { status } => format!("unsure: {faults}, the controller ended with status {status}"),
            Standing::SentNothing => "unsure: the controller asked for no object. It must read KUBECONFIG".to_owned(),
            Standing::WroteNothing => {
                "unsure: the controller changed no object in the test, so no fault was tried".to_owned()
            }
        }
    }

    fn evidence(&self, name: &str) -> std::io::Result<String> {
        Ok(String::from_utf8_lossy(&fs::read(self.run.folder.path().join(name))?).into_owned())
    }

    /// The lines below the sentence. `stem` is the path of its folder.
    fn details(&self, stem: &str, repeat: &dyn Fn(&str) -> String) -> Vec<String> {
        let differences = &self.run.outcome.differences;
        let mut lines = Vec::from_iter(differences.iter().take(SHOWN).skip(1).map(|it| format!("and {it}")));
        if differences.len() > SHOWN {
            lines.push(format!("and {} in shake.json", count(differences.len() - SHOWN, "more difference")));
        }
        if let Some(other) = self.alike.first() {
            lines.push(format!("the same in {}, such as: {}", count(self.alike.len(), "other run"), words(other)));
        }
        lines.push(format!("log: {stem}/{LOG}"));
        if self.script.faults.is_empty() {
            let log = self.evidence(LOG).unwrap_or_default();
            lines.extend(
                log.lines().skip(log.lines().count().saturating_sub(SHOWN)).map(|line| format!("| {line:.200}")),
            );
        } else {
            lines.push(format!("repeat it: {}", repeat(&format!("{stem}.yaml"))));
        }
        lines.iter().map(|line| printable(line).to_string()).collect()
    }
}

impl Report {
    pub(super) fn new(first: &Order) -> Report {
        Report {
            name: first.script.name().to_owned(),
            patience: first.patience,
            quiet: first.quiet,
            runs: 0,
            sharing: Sharing::OneNetwork,
            varying: SortedSet::new(),
            tried: Vec::new(),
            skipped: Vec::new(),
            findings: Vec::new(),
        }
    }

    fn unfired(&self) -> usize {
        self.tried.iter().filter(|it| !it.has_fired).count()
    }

    pub fn verdict(&self) -> Verdict {
        if self.findings.iter().any(Finding::is_bug) {
            Verdict::Bugs
        } else if !self.findings.is_empty() || 2 * self.unfired() >= self.tried.len() {
            Verdict::Unsure
        } else {
            Verdict::NoBugFound
        }
    }

    fn headline(&self) -> String {
        let runs = count(self.runs as usize, "run");
        match self.verdict() {
            Verdict::Bugs => {
                format!("{} in {runs}", count(self.findings.iter().filter(|it| it.is_bug()).count(), "bug"))
            }
            Verdict::Unsure if self.findings.is_empty() => {
                format!("unsure after {runs}: too few faults met their request")
            }
            Verdict::Unsure => format!("unsure after {runs}"),
            Verdict::NoBugFound => format!("no bug found in {runs}"),
        }
    }

    fn assumptions(&self) -> Vec<String> {
        // Runs that wait longer go along with the faults.
        let quiet = if self.tried.is_empty() { self.quiet } else { self.patience / 2 };
        let mut all = vec![format!(
            "the controller is done after {} s of silence, and recovers within {} s or never (--patience)",
            quiet.as_secs(),
            self.patience.as_secs()
        )];
        if !self.varying.is_empty() {
            all.push(format!(
                "what differs between undisturbed runs does not matter: {}",
                some_of(self.varying.iter().cloned())
            ));
        }
        for (written, faults) in &self.skipped {
            all.push(format!("what --skip {written} leaves out does not matter: {}", count(*faults, "fault")));
        }
        match self.sharing {
            Sharing::OneNetwork => all.push("its runs share no files or services (--jobs 1)".to_owned()),
            Sharing::OwnNetworks => {
                all.push("it needs no other server: each run had a network of its own (--jobs 1)".to_owned())
            }
            Sharing::OneAtATime => {}
        }
        all
    }

    /// `repeat` returns the command line for a scenario file.
    pub fn text(&self, folder: &Path, repeat: &dyn Fn(&str) -> String) -> String {
        let mut text = self.headline() + "\n";
        for (number, finding) in (1..).zip(&self.findings) {
            _ = writeln!(text, "  {}", printable(&finding.sentence()));
            for line in finding.details(&stem(folder, number), repeat) {
                _ = writeln!(text, "    {line}");
            }
        }
        if !self.tried.is_empty() {
            let singles = self.tried.iter().filter(|it| it.faults.len() == 1).count();
            let combinations = count(self.tried.len() - singles, "combination");
            _ = writeln!(
                text,
                "Tried: {} and {combinations}; {} never fired",
                count(singles, "single fault"),
                self.unfired()
            );
        }
        if !self.tried.is_empty() || self.verdict() == Verdict::Bugs {
            let assumptions = Vec::from_iter(self.assumptions().iter().map(|line| printable(line).to_string()));
            _ = writeln!(text, "Assumed: {}", assumptions.join("\n         "));
        }
        text
    }

    /// Paths are relative to the folder.
    pub fn json(&self) -> Value {
        let finding = |(number, finding): (usize, &Finding)| {
            let mut json = json!(finding.standing);
            json["summary"] = finding.sentence().into();
            json["faults"] = written(&finding.script.faults);
            json["differences"] = json!(finding.run.outcome.differences);
            json["alike"] = finding.alike.iter().map(|faults| written(faults)).collect();
            json["log"] = format!("{number}/{LOG}").into();
            json["repeat"] = format!("{number}.yaml").into();
            json
        };
        let tried = |it: &Tried| json!({ "faults": written(&it.faults), "fired": it.has_fired });
        json!({
            "format": 1,
            "scenario": self.name,
            "verdict": self.verdict(),
            "runs": self.runs,
            "sharing": self.sharing,
            "findings": Vec::from_iter((1..).zip(&self.findings).map(finding)),
            "tried": Vec::from_iter(self.tried.iter().map(tried)),
            "neverFired": self.unfired(),
            "varying": self.varying,
            "assumptions": self.assumptions(),
        })
    }

    /// One test case for each finding, and for each other set of faults.
    pub fn junit(&self, folder: &Path, repeat: &dyn Fn(&str) -> String) -> String {
        let mut suite = TestSuite::new(self.name.as_str());
        let mut add = |name: String, status| {
            let mut case = TestCase::new(name, status);
            case.set_classname("sim.shake");
            suite.add_test_case(case);
        };
        let title = |faults: &[Fault]| match faults.first() {
            Some(first) => format!("at {}: {}", clustersim_scenario::units::format_duration(first.at), words(faults)),
            None => words(faults),
        };
        for (number, finding) in (1..).zip(&self.findings) {
            let mut status = TestCaseStatus::non_success(if finding.is_bug() {
                NonSuccessKind::Failure
            } else {
                NonSuccessKind::Error
            });
            status
                .set_message(finding.sentence())
                .set_description(finding.details(&stem(folder, number), repeat).join("\n"));
            add(title(&finding.script.faults), status);
        }
        if self.findings.is_empty() && self.verdict() == Verdict::Unsure {
            add(self.headline(), TestCaseStatus::non_success(NonSuccessKind::Error));
        }
        for tried in self.tried.iter().filter(|tried| tried.has_passed) {
            add(
                title(&tried.faults),
                if tried.has_fired { TestCaseStatus::success() } else { TestCaseStatus::skipped() },
            );
        }
        let mut report = quick_junit::Report::new("sim shake");
        report.add_test_suite(suite);
        report.to_string().expect("the library removes control characters")
    }

    /// Replaces the files of an earlier result.
    pub fn save(&self, dir: &Path) -> Result<(), ReportError> {
        for earlier in output_files(dir) {
            folder::remove(dir, &earlier)?;
        }
        for (number, finding) in (1..).zip(&self.findings) {
            for name in EVIDENCE {
                let copy = |path: &Path| files::create_private(path, &finding.evidence(name)?);
                folder::write(dir, &format!("{number}/{name}"), copy)?;
            }
            let scenario = finding.script.to_yaml(&format!("{:.50}-{number}", self.name));
            folder::write_private(dir, &format!("{number}.yaml"), &scenario)?;
        }
        folder::write_private(dir, JSON_FILE, &format!("{:#}\n", self.json()))
    }
}

/// The names of the files that a result could replace in this folder.
pub fn output_files(dir: &Path) -> Vec<String> {
    let mut names = vec![JSON_FILE.to_owned()];
    for entry in folder::entries(dir) {
        if let Ok(number @ 1..) = entry.trim_end_matches(".yaml").parse::<u16>() {
            names.push(format!("{number}.yaml"));
            names.extend(EVIDENCE.map(|name| format!("{number}/{name}")));
        }
    }
    names
}

fn stem(folder: &Path, number: usize) -> String {
    folder.join(number.to_string()).display().to_string()
}
