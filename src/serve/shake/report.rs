//! The result of `sim shake`: as text, JSON and JUnit, and the files of each finding.

use std::fmt::Write;
use std::fs;
use std::path::Path;
use std::time::Duration;

use clustersim_base::text::printable;
use clustersim_base::words::{count, some_of};
use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::print::look::Look;
use clustersim_report::ReportError;
use clustersim_report::{files, folder};
use quick_junit::{NonSuccessKind, TestCase, TestCaseStatus, TestSuite};
use serde::Serialize;
use serde_json::{Value, json};

use super::confirm::REPEATS;
use super::controller::LOG;
use super::log;
use super::pattern::FaultPattern;
use super::pool::{Finished, Stop};
use super::script::{Fault, Script};
use super::undisturbed::Undisturbed;

/// The files of a run that are kept for a finding.
const EVIDENCE: [&str; 3] = [LOG, "scenario.json", clustersim_scenario::journal::FILE];
const JSON_FILE: &str = "shake.json";
/// The folder with the files of the first undisturbed run.
const UNDISTURBED: &str = "undisturbed";
/// The most differences that the text shows for one finding.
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
    /// The sets of faults that have had a run, by their positions in the search.
    tried: SortedMap<usize, Tried>,
    /// The other sets that are planned.
    pub(super) unreached: SortedMap<usize, Vec<Fault>>,
    /// Each `--only` and `--skip`, with the number of faults that it has left out.
    pub(super) left_out: Vec<(String, usize)>,
    /// The values of `--only` that match no fault.
    pub(super) unmatched: Vec<FaultPattern>,
    /// False while the search runs, and if it has ended early.
    pub(super) is_complete: bool,
    pub(super) stopped_by: Option<Stop>,
    pub(super) findings: Vec<Finding>,
    /// The first undisturbed run, once it is known to be a reference.
    undisturbed: Option<Undisturbed>,
    /// The texts of its [`EVIDENCE`], until they are saved.
    undisturbed_files: Vec<String>,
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
    /// The controller has missed a state, so the run has ended early.
    pub has_gap: bool,
    /// The edited field that the controller does not manage.
    pub unmanaged: Option<String>,
}

pub(super) struct Finding {
    standing: Standing,
    /// The reduced test.
    pub script: Script,
    pub run: Finished,
    /// Other sets of faults with the same main difference.
    alike: Vec<Vec<Fault>>,
    is_saved: bool,
}

#[derive(Clone, Copy, Serialize)]
#[serde(tag = "kind", rename_all = "camelCase")]
pub(super) enum Standing {
    /// `times` repeats had the difference again.
    Bug {
        times: usize,
    },
    Unconfirmed,
    /// The search was stopped during the runs that would confirm it.
    NotRepeated,
    NeedsNoFault,
    FailsUndisturbed,
    /// A step of an undisturbed run can't make its write.
    Refused,
    Restless,
    Ended {
        status: u8,
    },
    SentNothing,
    WroteNothing,
}

fn evidence(run: &Finished, name: &str) -> std::io::Result<String> {
    Ok(String::from_utf8_lossy(&fs::read(run.folder.path().join(name))?).into_owned())
}

fn words(faults: &[Fault]) -> String {
    if faults.is_empty() {
        return "without a fault".to_owned();
    }
    Vec::from_iter(faults.iter().map(Fault::to_string)).join("; ")
}

fn written(faults: &[Fault]) -> Value {
    faults.iter().map(Fault::written).collect()
}

impl Tried {
    pub fn of(faults: &[Fault], run: &Finished) -> Tried {
        let has_fired = run.outcome.fired.len() == faults.len();
        let has_gap = run.outcome.gap_from.is_some();
        Tried {
            faults: faults.to_vec(),
            has_fired,
            has_gap,
            has_passed: run.outcome.differences.is_empty(),
            unmanaged: run.outcome.unmanaged.clone(),
        }
    }
}

impl Finding {
    pub fn new(standing: Standing, script: Script, run: Finished) -> Finding {
        Finding { standing, script, run, alike: Vec::new(), is_saved: false }
    }

    pub fn add_alike(&mut self, faults: Vec<Fault>) {
        if faults != self.script.faults && !self.alike.contains(&faults) {
            self.alike.push(faults);
        }
    }

    pub fn reduce_to(&mut self, script: Script) {
        self.is_saved &= script.step_times() == self.script.step_times();
        self.script = script;
    }

    /// Keeps the finding that more repeats have confirmed, and the faults of the other.
    pub fn merge(&mut self, mut other: Finding) {
        if other.times() > self.times() {
            std::mem::swap(self, &mut other);
        }
        for faults in [other.script.faults].into_iter().chain(other.alike) {
            self.add_alike(faults);
        }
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
            Standing::NotRepeated => format!("unsure: {faults}: {difference} (the search ended before confirming it)"),
            Standing::NeedsNoFault => {
                format!("unsure: even without a fault, {difference}. Raise --patience, or --ignore it")
            }
            Standing::Refused => format!("unsure: {faults}, {difference}"),
            Standing::Restless => format!("unsure: {faults}, {difference}. Raise --patience, or --ignore the field"),
            Standing::Ended { status } => format!("unsure: {faults}, the controller ended with status {status}"),
            Standing::SentNothing => "unsure: the controller asked for no object. It must read KUBECONFIG".to_owned(),
            Standing::WroteNothing => {
                "unsure: the controller changed no object in the test, so no fault was tried".to_owned()
            }
        }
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
            let log = evidence(&self.run, LOG).unwrap_or_default();
            lines.extend(log::excerpt(&log).iter().map(|line| format!("| {line}")));
        } else {
            lines.push(format!("repeat it: {}", repeat(&format!("{stem}.yaml"))));
        }
        lines.iter().map(|line| printable(line).to_string()).collect()
    }
}

impl Report {
    pub(super) fn new(name: &str, patience: Duration, quiet: Duration) -> Report {
        Report {
            name: name.to_owned(),
            patience,
            quiet,
            runs: 0,
            sharing: Sharing::OneNetwork,
            varying: SortedSet::new(),
            tried: SortedMap::new(),
            unreached: SortedMap::new(),
            left_out: Vec::new(),
            unmatched: Vec::new(),
            is_complete: false,
            stopped_by: None,
            findings: Vec::new(),
            undisturbed: None,
            undisturbed_files: Vec::new(),
        }
    }

    pub(super) fn add_undisturbed(&mut self, run: &Finished, account: Option<&str>) -> std::io::Result<()> {
        self.undisturbed_files = EVIDENCE.iter().map(|name| evidence(run, name)).collect::<Result<_, _>>()?;
        let undisturbed = self.undisturbed.insert(Undisturbed::of(&run.outcome));
        undisturbed.assumptions.extend(
            account.map(|name| format!("the controller acts as the ServiceAccount {name} (--service-account)")),
        );
        Ok(())
    }

    /// Why the search can't pass the controller, even if it finds no bug.
    fn doubts(&self) -> &[String] {
        self.undisturbed.as_ref().map_or(&[], |run| &run.doubts)
    }

    pub(super) fn add_tried(&mut self, position: usize, tried: Tried) {
        self.unreached.remove(&position);
        self.tried.insert(position, tried);
    }

    /// Takes back the results of all faults, because their reference was wrong.
    pub(super) fn forget_faults(&mut self) {
        self.findings.clear();
        for (position, tried) in std::mem::take(&mut self.tried) {
            self.unreached.insert(position, tried.faults);
        }
    }

    fn unfired(&self) -> usize {
        self.tried.values().filter(|it| !it.has_fired).count()
    }

    pub fn verdict(&self) -> Verdict {
        if self.findings.iter().any(Finding::is_bug) {
            Verdict::Bugs
        } else if !self.is_complete
            || !self.findings.is_empty()
            || !self.unmatched.is_empty()
            || !self.doubts().is_empty()
            || 2 * self.unfired() >= self.tried.len()
        {
            Verdict::Unsure
        } else {
            Verdict::NoBugFound
        }
    }

    fn headline(&self) -> String {
        let runs = count(self.runs as usize, "run");
        let result = match self.verdict() {
            Verdict::Bugs => {
                format!("{} in {runs}", count(self.findings.iter().filter(|it| it.is_bug()).count(), "bug"))
            }
            Verdict::Unsure if !self.is_complete || !self.findings.is_empty() || !self.doubts().is_empty() => {
                format!("unsure after {runs}")
            }
            Verdict::Unsure if self.tried.is_empty() && !self.left_out.is_empty() => {
                let flags = some_of(self.left_out.iter().map(|(flag, _)| printable(flag).to_string()));
                format!("unsure after {runs}: no fault is left with {flags}")
            }
            Verdict::Unsure if !self.unmatched.is_empty() => {
                let written = Vec::from_iter(self.unmatched.iter().map(|only| only.written.as_str()));
                format!("unsure after {runs}: no fault matches --only {}", printable(&written.join(",")))
            }
            Verdict::Unsure => format!("unsure after {runs}: too few faults met their request"),
            Verdict::NoBugFound => format!("no bug found in {runs}"),
        };
        match self.stopped_by {
            Some(Stop::TimeLimit) => format!("{result}; the time limit ended the search"),
            Some(Stop::Signal) => format!("{result}; a signal ended the search"),
            None => result,
        }
    }

    /// The work that the search has left undone, if there is any.
    fn unreached_words(&self) -> Option<String> {
        let mut kinds: SortedMap<String, usize> = SortedMap::new();
        let mut combinations = 0;
        for faults in self.unreached.values() {
            if let [single] = &faults[..] {
                *kinds.entry(json!(single.client.meets).plain("")).or_default() += 1;
            } else {
                combinations += 1;
            }
        }
        let mut parts = Vec::from_iter(kinds.iter().map(|(kind, number)| format!("{number} {kind}")));
        if combinations > 0 {
            parts.push(count(combinations, "combination"));
        }
        if !parts.is_empty() {
            Some(parts.join(", "))
        } else if self.is_complete {
            None
        } else if self.tried.is_empty() {
            Some("all faults, since the undisturbed runs had not ended".to_owned())
        } else {
            Some("the end of the runs that confirm the result".to_owned())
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
                "what differs between undisturbed runs does not matter, if equal values stay equal: {}",
                some_of(self.varying.iter().cloned())
            ));
        }
        if self.tried.values().any(|tried| tried.has_gap) {
            all.push("after the controller has missed steps, later steps and expectations need no check".to_owned());
        }
        all.extend(self.undisturbed.iter().flat_map(|run| run.assumptions.clone()));
        let unmanaged = SortedSet::from_iter(self.tried.values().filter_map(|tried| tried.unmanaged.clone()));
        if !unmanaged.is_empty() {
            let fields = some_of(unmanaged.into_iter());
            all.push(format!("others may change these fields, which even a restart does not restore: {fields}"));
        }
        for (flag, faults) in &self.left_out {
            all.push(format!("what {flag} leaves out does not matter: {}", count(*faults, "fault")));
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

    /// The lines of one finding. `repeat` returns the command line for a scenario file.
    pub fn finding_text(&self, position: usize, folder: &Path, repeat: &dyn Fn(&str) -> String) -> String {
        let finding = &self.findings[position];
        let mut text = format!("{}\n", printable(&finding.sentence()));
        for line in finding.details(&stem(folder, position + 1), repeat) {
            _ = writeln!(text, "    {line}");
        }
        text
    }

    /// What the controller does without a fault.
    pub fn undisturbed_text(&self, folder: &Path) -> String {
        let Some(run) = &self.undisturbed else { return String::new() };
        let mut text = format!("Undisturbed run: {}\n", folder.join(UNDISTURBED).join(LOG).display());
        for line in run.lines() {
            _ = writeln!(text, "  {}", printable(&line));
        }
        text
    }

    pub fn doubts_text(&self) -> String {
        self.doubts().iter().map(|doubt| format!("  unsure: {}\n", printable(doubt))).collect()
    }

    pub fn text(&self, folder: &Path, repeat: &dyn Fn(&str) -> String) -> String {
        let mut text = self.headline() + "\n";
        for position in 0..self.findings.len() {
            _ = write!(text, "  {}", self.finding_text(position, folder, repeat));
        }
        text += &self.doubts_text();
        for condition in self.unmatched.iter().filter_map(FaultPattern::condition) {
            _ = writeln!(text, "  {condition}");
        }
        text += &self.undisturbed_text(folder);
        if !self.tried.is_empty() {
            let singles = self.tried.values().filter(|it| it.faults.len() == 1).count();
            let combinations = count(self.tried.len() - singles, "combination");
            _ = writeln!(
                text,
                "Tried: {} and {combinations}; {} never fired",
                count(singles, "single fault"),
                self.unfired()
            );
        }
        if let Some(unreached) = self.unreached_words() {
            _ = writeln!(text, "Not reached: {unreached}");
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
            "complete": self.is_complete,
            "stoppedBy": self.stopped_by,
            "runs": self.runs,
            "sharing": self.sharing,
            "findings": Vec::from_iter((1..).zip(&self.findings).map(finding)),
            "tried": Vec::from_iter(self.tried.values().map(tried)),
            "notReached": Vec::from_iter(self.unreached.values().map(|faults| json!({ "faults": written(faults) }))),
            "neverFired": self.unfired(),
            "varying": self.varying,
            "undisturbed": self.undisturbed,
            "doubts": self.doubts(),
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
        for doubt in self.doubts() {
            add(format!("unsure: {doubt}"), TestCaseStatus::non_success(NonSuccessKind::Error));
        }
        let is_unexplained = self.findings.is_empty() && self.doubts().is_empty();
        if !self.is_complete || (is_unexplained && self.verdict() == Verdict::Unsure) {
            add(self.headline(), TestCaseStatus::non_success(NonSuccessKind::Error));
        }
        for tried in self.tried.values().filter(|tried| tried.has_passed) {
            add(
                title(&tried.faults),
                if tried.has_fired { TestCaseStatus::success() } else { TestCaseStatus::skipped() },
            );
        }
        for faults in self.unreached.values() {
            let mut status = TestCaseStatus::skipped();
            status.set_message("not reached");
            add(title(faults), status);
        }
        let mut report = quick_junit::Report::new("sim shake");
        report.add_test_suite(suite);
        report.to_string().expect("the library removes control characters")
    }

    /// Replaces the files of an earlier result. A finding that has been saved is left alone: the
    /// user may be working with it.
    pub fn save(&mut self, dir: &Path) -> Result<(), ReportError> {
        for earlier in numbers_in(dir).into_iter().filter(|number| *number > self.findings.len()) {
            for name in files_of(earlier) {
                folder::remove(dir, &name)?;
            }
        }
        if self.undisturbed.is_none() {
            for name in files_in(UNDISTURBED) {
                folder::remove(dir, &name)?;
            }
        }
        for (name, text) in files_in(UNDISTURBED).iter().zip(&self.undisturbed_files) {
            folder::write(dir, name, |path: &Path| files::create_private(path, text))?;
        }
        self.undisturbed_files.clear();
        for (number, finding) in (1..).zip(&mut self.findings).filter(|(_, finding)| !finding.is_saved) {
            for name in EVIDENCE {
                let copy = |path: &Path| files::create_private(path, &evidence(&finding.run, name)?);
                folder::write(dir, &format!("{number}/{name}"), copy)?;
            }
            let scenario = finding.script.to_yaml(&format!("{:.50}-{number}", self.name));
            folder::write_private(dir, &format!("{number}.yaml"), &scenario)?;
            finding.is_saved = true;
        }
        folder::write_private(dir, JSON_FILE, &format!("{:#}\n", self.json()))
    }
}

/// The names of the files that a result could replace in this folder.
pub fn output_files(dir: &Path) -> Vec<String> {
    [JSON_FILE.to_owned()]
        .into_iter()
        .chain(files_in(UNDISTURBED))
        .chain(numbers_in(dir).into_iter().flat_map(files_of))
        .collect()
}

/// The numbers of the findings that have files in a folder.
fn numbers_in(dir: &Path) -> SortedSet<usize> {
    let mut numbers = SortedSet::new();
    for entry in folder::entries(dir) {
        if let Ok(number @ 1..) = entry.trim_end_matches(".yaml").parse::<u16>() {
            numbers.insert(number.into());
        }
    }
    numbers
}

fn files_of(number: usize) -> Vec<String> {
    [format!("{number}.yaml")].into_iter().chain(files_in(&number.to_string())).collect()
}

fn files_in(subfolder: &str) -> [String; 3] {
    EVIDENCE.map(|name| format!("{subfolder}/{name}"))
}

fn stem(folder: &Path, number: usize) -> String {
    folder.join(number.to_string()).display().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_incomplete_search_is_no_pass_and_names_what_is_left() {
        let fault = Fault::new(Default::default(), serde_json::from_value(json!({ "meets": "downtime" })).unwrap());
        let mut report = Report::new("test", Duration::ZERO, Duration::ZERO);
        report.unreached = [1, 1, 2].map(|size| vec![fault.clone(); size]).into_iter().enumerate().collect();
        report.add_tried(
            0,
            Tried { faults: vec![fault], has_fired: true, has_passed: true, has_gap: false, unmanaged: None },
        );
        report.stopped_by = Some(Stop::TimeLimit);
        let text = report.text(Path::new("out"), &str::to_owned);
        assert!(text.starts_with("unsure after 0 runs; the time limit ended the search\n"), "{text}");
        assert!(text.contains("Not reached: 1 downtime, 1 combination\n"), "{text}");
        assert!(report.json()["verdict"] == "unsure" && report.json().list("notReached").len() == 2);
        assert!(report.junit(Path::new("out"), &str::to_owned).contains("<error"));
    }
}
