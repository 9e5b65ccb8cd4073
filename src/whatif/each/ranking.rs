//! Folds the findings of all questions into weak points. [`Ranking`] is also the format of
//! `--each --json`.

use std::cmp::Reverse;

use clustersim_analysis::model::path_name;
use clustersim_base::{Duration, Order, SortedMap, SortedSet};
use clustersim_objects::{Key, Kind};
use serde::Serialize;

use super::{By, Each, Survey};
use crate::Assumption;
use crate::answer::{Answer, Verdict};
use crate::judge::{Class, FOR_GOOD, FailedEntry, Finding, Risk, SharedGraph};
use crate::run::fleet::FleetChange;

/// Findings with the same remedy, or of the same class with the same cause or objects. They take
/// down the same entries.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct WeakPoint {
    pub verdict: Verdict,
    /// The gravest of the findings.
    #[serde(flatten)]
    pub finding: Finding,
    /// The nodes, zones or workloads whose questions have one. The first has the gravest.
    pub found_in: Vec<String>,
    /// What only the other findings are about.
    pub likewise: Vec<String>,
    /// The entries that any of the findings takes down, or may take down.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub takes_down: Vec<FailedEntry>,
    /// The number of the question with the gravest finding.
    #[serde(skip)]
    pub(crate) question: usize,
    /// The index of that finding in its answer.
    #[serde(skip)]
    pub(crate) position: usize,
}

/// The usual restart of a pod takes less.
const SHORT: Duration = Duration::from_secs(60);

impl WeakPoint {
    fn new(finding: &Finding, question: usize, position: usize) -> WeakPoint {
        let (verdict, finding) = (finding.class.verdict(), finding.clone());
        let (found_in, likewise, takes_down) = (Vec::new(), Vec::new(), Vec::new());
        WeakPoint { verdict, finding, found_in, likewise, takes_down, question, position }
    }

    /// A sort key. Lasting harm comes first, and then the harm that fails the most entries.
    pub(crate) fn rank(&self) -> impl Ord + use<> {
        let certain = self.takes_down.iter().filter(|it| it.certain).count();
        // Harm that may last outweighs a short one that no entry notices.
        let is_minor = self.verdict >= Verdict::Harm
            && self.finding.class != Class::ControlPlane
            && !self.finding.may_last()
            && (self.verdict > Verdict::Harm || (certain == 0 && self.finding.outage < SHORT));
        let tier = (is_minor, self.finding.urgency(), self.finding.class != Class::SystemComponent);
        (tier, Reverse((certain, self.takes_down.len())), self.finding.gravity(), Reverse(self.found_in.len()))
    }

    /// `shop/web may fail for 48 s: web → cart → db`, for each entry.
    pub(crate) fn entry_lines(&self) -> Vec<String> {
        let line = |it: &FailedEntry| {
            let names: Vec<&str> = it.chain.iter().filter_map(|name| name.rsplit('/').next()).collect();
            if names.len() > 1 { format!("{}: {}", it.words(), names.join(" → ")) } else { it.words() }
        };
        self.takes_down.iter().map(line).collect()
    }
}

/// The answer to one question.
#[derive(Debug, Serialize)]
pub struct Case {
    /// The node, zone or workload.
    pub name: String,
    pub verdict: Verdict,
    pub findings: Vec<Finding>,
    pub harmed: Vec<String>,
    /// What happens to the nodes, if the cluster has a node autoscaler.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nodes: Option<FleetChange>,
    /// The node whose answer this is, if that is another one that is alike.
    #[serde(rename = "judgedBy", skip_serializing_if = "Option::is_none")]
    pub judged_by: Option<String>,
    /// The other nodes of the run that has shown the drain to be safe.
    #[serde(rename = "drainedWith", skip_serializing_if = "Vec::is_empty")]
    pub drained_with: Vec<String>,
    /// The questions about other workloads that were asked in the same run.
    #[serde(rename = "askedWith", skip_serializing_if = "Vec::is_empty")]
    pub asked_with: Vec<String>,
}

impl Case {
    pub(super) fn new(name: &str, answer: &Answer) -> Case {
        Case {
            name: name.to_owned(),
            verdict: answer.verdict,
            findings: answer.findings.clone(),
            harmed: answer.harmed.clone(),
            nodes: answer.nodes.clone(),
            judged_by: None,
            drained_with: Vec::new(),
            asked_with: Vec::new(),
        }
    }
}

/// The answers to all questions.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Ranking {
    format: u32,
    pub cluster: String,
    pub each: Each,
    pub by: By,
    /// The changes that come first in each question.
    pub changes: Vec<String>,
    /// The input that was not read, each with the reason.
    pub skipped: Vec<String>,
    /// The files without objects, such as logs and notes, each with the reason.
    pub unused_files: Vec<String>,
    /// The warnings about the manifests of the changes, and those about the cluster and the base.
    pub warnings: Vec<String>,
    pub earlier_warnings: Vec<String>,
    /// The gravest verdict of any question.
    pub verdict: Verdict,
    /// The gravest comes first.
    pub weak_points: Vec<WeakPoint>,
    /// The nodes, zones or workloads with the verdict "no harm found".
    pub safe: Vec<String>,
    pub questions: Vec<Case>,
    #[serde(skip_serializing_if = "SharedGraph::has_no_services")]
    pub graph: SharedGraph,
    pub unhealthy_before: Vec<String>,
    /// What the autoscaler does without a change, if a node comes or goes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub left_alone: Option<FleetChange>,
    pub assumptions: Vec<String>,
    /// The entries of `--accept-file` that match no finding of any question.
    pub unmatched: Vec<String>,
    pub seeds: Vec<u64>,
    /// The answer with the gravest weak point, for the picture.
    #[serde(skip)]
    pub gravest: Answer,
}

/// What the findings of a weak point have in common, besides their verdict.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Likeness<'f> {
    Remedy(&'f str),
    Cause(Class, &'f str),
    Objects(Class, Vec<&'f Key>),
    /// Harm that ends by itself, and has no remedy.
    Passing(Class),
}

impl Likeness<'_> {
    fn of_finding(finding: &Finding) -> Likeness<'_> {
        let objects: Vec<&Key> = objects(finding).collect();
        let is_passing = (Class::NoEndpoint..=Class::FailedRequests).contains(&finding.class);
        match &finding.instead {
            Some(remedy) => Likeness::Remedy(remedy),
            None if is_passing && finding.outage != FOR_GOOD => Likeness::Passing(finding.class),
            None if objects.is_empty() => Likeness::Cause(finding.class, &finding.cause),
            None => Likeness::Objects(finding.class, objects),
        }
    }
}

/// The measured objects of a finding, apart from the node of its question.
fn objects(finding: &Finding) -> impl Iterator<Item = &Key> {
    finding.gauges.iter().filter(|key| key.kind() != Kind::Node)
}

/// The names of what a finding is about: workloads, the budgets that block a drain, or an unknown.
pub(crate) fn about(finding: &Finding) -> Vec<String> {
    match &finding.label {
        _ if !finding.workloads.is_empty() => finding.workloads.clone(),
        Some(name) if finding.gauges.is_empty() => vec![name.clone()],
        _ => objects(finding).map(path_name).collect(),
    }
}

/// The findings of an answer with their indexes, apart from further harm to the same workloads.
pub(crate) fn main_findings(answer: &Answer) -> impl Iterator<Item = (usize, &Finding)> {
    let mut harmed = SortedSet::new();
    let judged = answer.judged_and_dips().0;
    judged.iter().enumerate().filter(move |(_, finding)| {
        // An entry is no weak point by itself, unless the user has accepted what takes it down.
        if finding.name.risk == Risk::ENTRY {
            let mut others = judged.iter().filter(|it| it.name.risk != Risk::ENTRY).flat_map(|it| &it.entries);
            return !others.any(|it| it.chain == finding.entries[0].chain);
        }
        let is_harm = finding.class.verdict() == Verdict::Harm && !finding.workloads.is_empty();
        !is_harm || finding.workloads.iter().filter(|name| harmed.insert(*name)).count() > 0
    })
}

impl Ranking {
    pub(crate) fn new(
        survey: &Survey,
        weak_points: Vec<WeakPoint>,
        mut answers: Vec<Answer>,
        mut questions: Vec<Case>,
    ) -> Ranking {
        // The advice has been tried since.
        for (case, answer) in questions.iter_mut().zip(&answers) {
            case.findings = answer.findings.clone();
        }
        let skipped = answers.first().map(|answer| answer.skipped.clone()).unwrap_or_default();
        let assumptions = Assumption::sentences(answers.iter().flat_map(|answer| &answer.assumed));
        let mut unmatched = answers.first().map(|answer| answer.unmatched.clone()).unwrap_or_default();
        unmatched.retain(|entry| answers.iter().all(|answer| answer.unmatched.contains(entry)));
        let gravest = answers.swap_remove(weak_points.first().map_or(0, |first| first.question));
        Ranking {
            format: 1,
            cluster: gravest.cluster.clone(),
            each: survey.each,
            by: survey.by,
            changes: survey.common.changes.iter().map(|change| change.description.clone()).collect(),
            verdict: questions
                .iter()
                .map(|case| case.verdict)
                .chain(weak_points.iter().map(|it| it.verdict))
                .min()
                .unwrap_or(Verdict::NoHarmFound),
            weak_points,
            safe: questions.iter().filter(|it| it.verdict == Verdict::NoHarmFound).map(|it| it.name.clone()).collect(),
            questions,
            graph: gravest.graph.clone(),
            unhealthy_before: gravest.unhealthy_before.clone(),
            left_alone: gravest.left_alone.clone(),
            assumptions,
            unmatched,
            skipped,
            unused_files: gravest.unused_files.clone(),
            warnings: gravest.warnings.clone(),
            earlier_warnings: gravest.earlier_warnings.clone(),
            seeds: gravest.seeds.iter().map(|seed| seed.seed).collect(),
            gravest,
        }
    }
}

/// The entries that a finding takes down. One about a workload stands for those about its Services.
fn failed_entries<'a>(answer: &'a Answer, finding: &'a Finding) -> Vec<&'a FailedEntry> {
    let is_about_it = |it: &&Finding| it.workloads.iter().any(|name| finding.workloads.contains(name));
    let is_outage = finding.outage > Duration::ZERO && finding.would_be != Class::CutCall;
    let of_services =
        answer.findings.iter().filter(|it| is_outage && it.class == Class::NoEndpoint).filter(is_about_it);
    std::iter::once(finding).chain(of_services).flat_map(|it| &it.entries).collect()
}

/// [`WeakPoint::rank`] gives their order.
pub(crate) fn weak_points(survey: &Survey, answers: &[Answer]) -> Vec<WeakPoint> {
    let all = answers.iter().enumerate().flat_map(|(number, it)| main_findings(it).map(move |it| (number, it)));
    let mut all: Vec<(usize, (usize, &Finding))> = all.collect();
    all.order_by_key(|(_, (_, finding))| finding.gravity());
    let (mut points, mut places) = (Vec::<WeakPoint>::new(), SortedMap::new());
    for (question, (position, finding)) in all {
        let failures = failed_entries(&answers[question], finding);
        let entries = SortedSet::from_iter(failures.iter().map(|it| (&it.entry, it.certain)));
        let reach = (finding.outage == FOR_GOOD, Vec::from_iter(entries));
        let key = (finding.class.verdict(), reach, Likeness::of_finding(finding));
        let has_cause = finding.instead.is_none() && !finding.cause.is_empty();
        let by_cause = has_cause.then(|| (key.0, key.1.clone(), Likeness::Cause(finding.class, &finding.cause)));
        let known = places.get(&key).or_else(|| places.get(by_cause.as_ref()?));
        let place = known.copied().unwrap_or(points.len());
        for key in std::iter::once(key).chain(by_cause) {
            places.entry(key).or_insert(place);
        }
        if place == points.len() {
            points.push(WeakPoint::new(finding, question, position));
        }
        let (point, name) = (&mut points[place], survey.questions[question].0.clone());
        if !point.found_in.contains(&name) {
            point.found_in.push(name);
        }
        for failure in failures {
            match point.takes_down.iter_mut().find(|known| known.entry == failure.entry) {
                Some(known) if failure.certain && !known.certain => *known = failure.clone(),
                Some(_) => {}
                None => point.takes_down.push(failure.clone()),
            }
        }
        let shown = about(&point.finding);
        for name in about(finding) {
            if !shown.contains(&name) && !point.likewise.contains(&name) {
                point.likewise.push(name);
            }
        }
    }
    points
}

/// The cycles that never start cold, unless a question has shown them or the user accepts them.
pub(crate) fn cycles(survey: &Survey, answers: &[Answer]) -> Vec<WeakPoint> {
    let is_shown = |cycle: &Finding| answers.iter().flat_map(|it| &it.findings).any(|it| it.name == cycle.name);
    let is_open = |it: &&Finding| !is_shown(it) && !survey.common.question.accepted.iter().any(|by| by.covers(it));
    let point = |answer: &Answer, cycle: &Finding| {
        let (seeds, accept) = (answer.seeds.iter().map(|it| it.seed).collect(), Some(cycle.name.to_string()));
        WeakPoint::new(&Finding { seeds, accept, ..cycle.clone() }, 0, 0)
    };
    answers
        .iter()
        .take(1)
        .flat_map(|answer| answer.graph.0.cycles.iter().filter(is_open).map(move |it| point(answer, it)))
        .collect()
}
