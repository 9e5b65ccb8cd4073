//! The verdict over all seeds. [`Answer`] is also the format of `--json`.

use std::sync::Arc;

use clustersim_analysis::difference::Course;
use clustersim_base::{Duration, Map, Order, SortedSet, Time};
use clustersim_objects::Key;
use clustersim_simulator::engine::plan::Action;
use clustersim_simulator::engine::record::Record;
use serde::Serialize;

use crate::Assumption;
use crate::accept::{Acceptance, Accepted};
use crate::change::experiment::Experiment;
use crate::judge::{About, Class, Finding, SharedGraph, Upgrade};
use crate::run::fleet::FleetChange;

pub use clustersim_analysis::harms::Verdict;

/// What the two runs of a seed have shown.
pub(crate) struct SeedResult {
    pub seed: u64,
    pub findings: Vec<Finding>,
    pub effects: Vec<String>,
    pub nodes: Option<FleetChange>,
    pub left_alone: Option<FleetChange>,
    pub upgrade: Option<Upgrade>,
    pub unhealthy: Vec<String>,
    pub assumptions: Vec<Assumption>,
    pub took: Duration,
    pub is_steady: bool,
    /// Without the changes, and with them.
    pub runs: [Course; 2],
    pub marks: Vec<Time>,
    pub unsettled: Vec<Key>,
    pub record: Option<Arc<Record>>,
}

impl SeedResult {
    fn verdict(&self) -> Verdict {
        verdict(self.findings.iter())
    }
}

/// The result of one seed.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SeedVerdict {
    pub seed: u64,
    pub verdict: Verdict,
    /// From the first change to its last effect.
    pub took_seconds: u64,
    /// From the first change to the end of the runs.
    pub simulated_seconds: u64,
    /// Whether nothing changed any more at the end.
    pub steady: bool,
    /// What happens to the nodes, if the cluster has a node autoscaler.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nodes: Option<FleetChange>,
}

/// The answer to a question.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Answer {
    pub(crate) format: u32,
    pub cluster: String,
    pub changes: Vec<String>,
    /// The input that was not read, each with the reason.
    pub skipped: Vec<String>,
    /// The files without objects, such as logs and notes, each with the reason.
    pub unused_files: Vec<String>,
    /// The warnings about the manifests of the changes.
    pub warnings: Vec<String>,
    /// The warnings about the cluster and the base.
    pub earlier_warnings: Vec<String>,
    /// The gravest verdict of any seed.
    pub verdict: Verdict,
    /// The gravest comes first.
    pub findings: Vec<Finding>,
    /// In the order of their gravest harm.
    pub harmed: Vec<String>,
    pub unhealthy_before: Vec<String>,
    pub effects: Vec<String>,
    /// The calls and entries before the changes.
    #[serde(skip_serializing_if = "SharedGraph::has_no_services")]
    pub graph: SharedGraph,
    /// What happens to the nodes, if the cluster has a node autoscaler.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nodes: Option<FleetChange>,
    /// What the autoscaler does without a change, if a node comes or goes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub left_alone: Option<FleetChange>,
    /// The releases and the changed rules of `--upgrade`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<Upgrade>,
    pub assumptions: Vec<String>,
    /// The findings that don't count for the verdict.
    pub accepted: Vec<Accepted>,
    /// The entries of `--accept-file` that match no finding.
    pub unmatched: Vec<String>,
    pub test_traffic: bool,
    pub limit_seconds: u64,
    pub seeds: Vec<SeedVerdict>,
    /// The seed of the effects and the picture: the first one with the gravest finding.
    pub shown_seed: u64,
    /// The parts of `assumptions`, to join those of several answers.
    #[serde(skip)]
    pub(crate) assumed: Vec<Assumption>,
    /// When each change began.
    #[serde(skip)]
    pub(crate) marks: Vec<Time>,
    /// The workloads that lack pods or are still rolling out before the first change.
    #[serde(skip)]
    pub(crate) unsettled: Vec<Key>,
    #[serde(skip)]
    pub(crate) runs: [Course; 2],
    /// The run with the changes in the shown seed, if the experiment has asked for it.
    #[serde(skip)]
    pub(crate) record: Option<Arc<Record>>,
}

impl Answer {
    pub(crate) fn new(experiment: &Experiment, mut results: Vec<SeedResult>) -> Answer {
        let (given, mut accepted) = (&experiment.question.accepted, Vec::<Accepted>::new());
        let graph = SharedGraph(experiment.known_graph.get().cloned().unwrap_or_default());
        let all = || results.iter().flat_map(|it| &it.findings).chain(&graph.0.cycles);
        let is_matched = |entry: &Acceptance| all().any(|it| entry.covers(it));
        let unmatched = given.iter().filter(|entry| !is_matched(entry)).filter_map(Acceptance::as_entry).collect();
        let is_gate = experiment.actions().any(|action| matches!(action, Action::Apply(_)));
        for result in &mut results {
            result.findings.retain_mut(|finding| {
                let verdict = finding.class.verdict();
                let is_offered = verdict == Verdict::Unsure || (verdict == Verdict::Harm && is_gate);
                finding.accept = is_offered.then(|| finding.name.to_string());
                let Some(by) = given.iter().find(|it| it.covers(finding)) else { return true };
                let (record, assumption) = by.record(finding);
                result.assumptions.extend(assumption);
                let is_known = |it: &Accepted| it.name == record.name;
                if !accepted.iter().any(is_known) {
                    accepted.push(record);
                }
                false
            });
        }
        let findings = joined(&results);
        let harmed = harmed(&findings);
        let seeds = results.iter().map(|result| SeedVerdict {
            seed: result.seed,
            verdict: result.verdict(),
            took_seconds: result.took.as_millis().div_ceil(1000),
            simulated_seconds: result.runs[1].end.since(result.runs[1].begin).as_secs(),
            steady: result.is_steady,
            nodes: result.nodes.clone(),
        });
        let seeds: Vec<SeedVerdict> = seeds.collect();
        let assumed: Vec<Assumption> = results.iter().flat_map(|result| result.assumptions.clone()).collect();
        let assumptions = Assumption::sentences(assumed.iter());
        let shown = findings.first().and_then(|first| results.iter().position(|it| it.seed == first.seeds[0]));
        let shown = results.swap_remove(shown.unwrap_or(0));
        let unused = experiment.question.unused_files.iter().chain(experiment.unused_in_changes());
        let earlier = experiment.earlier_warnings.iter().map(ToString::to_string);
        Answer {
            format: 1,
            cluster: experiment.plan.name.to_string(),
            changes: experiment.changes.iter().map(|change| change.description.clone()).collect(),
            verdict: seeds.iter().map(|seed| seed.verdict).min().unwrap_or(Verdict::NoHarmFound),
            skipped: experiment.skipped().map(|(file, why)| format!("{file} ({why})")).collect(),
            unused_files: unused.map(|(file, why)| format!("{file} ({why})")).collect(),
            warnings: experiment.warnings.iter().map(ToString::to_string).collect(),
            earlier_warnings: experiment.question.warnings.iter().cloned().chain(earlier).collect(),
            findings,
            harmed,
            unhealthy_before: shown.unhealthy,
            effects: shown.effects,
            graph,
            nodes: shown.nodes,
            left_alone: shown.left_alone,
            upgrade: shown.upgrade,
            assumptions,
            accepted,
            unmatched,
            assumed,
            test_traffic: experiment.has_test_traffic,
            limit_seconds: experiment.question.limit.as_secs(),
            seeds,
            shown_seed: shown.seed,
            marks: shown.marks,
            unsettled: shown.unsettled,
            runs: shown.runs,
            record: shown.record,
        }
    }

    /// The answer for one of several changes of a run, which has these of its findings.
    pub(crate) fn share(&self, change: &str, findings: Vec<Finding>) -> Answer {
        let mut seeds = self.seeds.clone();
        for seed in &mut seeds {
            seed.verdict = verdict(findings.iter().filter(|finding| finding.seeds.contains(&seed.seed)));
            seed.nodes = None;
        }
        Answer {
            changes: vec![change.to_owned()],
            verdict: verdict(findings.iter()),
            harmed: harmed(&findings),
            shown_seed: findings.first().map_or(self.shown_seed, |first| first.seeds[0]),
            findings,
            seeds,
            nodes: None,
            effects: Vec::new(),
            ..self.clone()
        }
    }

    /// The findings that count for the verdict, and the smaller dips.
    pub fn judged_and_dips(&self) -> (&[Finding], &[Finding]) {
        self.findings.split_at(self.findings.partition_point(|finding| finding.class != Class::Dip))
    }
}

fn verdict<'f>(findings: impl Iterator<Item = &'f Finding>) -> Verdict {
    findings.map(|finding| finding.class.verdict()).min().unwrap_or(Verdict::NoHarmFound)
}

fn harmed(findings: &[Finding]) -> Vec<String> {
    let mut seen = SortedSet::new();
    let harm = findings.iter().filter(|finding| finding.class.verdict() == Verdict::Harm);
    harm.flat_map(|finding| &finding.workloads).filter(|name| seen.insert(*name)).cloned().collect()
}

/// The findings of all seeds, each once. The gravest comes first.
fn joined(results: &[SeedResult]) -> Vec<Finding> {
    let mut all: Vec<Finding> = Vec::new();
    // The positions in `all`, by subject.
    let mut places: Map<&About, Vec<usize>> = Map::default();
    for result in results {
        for finding in &result.findings {
            let places = places.entry(&finding.subject).or_default();
            let is_same = |known: &Finding| {
                (known.class, &known.name) == (finding.class, &finding.name) && !known.seeds.contains(&result.seed)
            };
            if let Some(place) = places.iter().find(|place| is_same(&all[**place])) {
                all[*place].seeds.push(result.seed);
            } else {
                places.push(all.len());
                all.push(Finding { seeds: vec![result.seed], ..finding.clone() });
            }
        }
    }
    all.order_by_key(Finding::gravity);
    all
}
