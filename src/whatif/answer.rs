//! Findings, and the verdict over all seeds. [`Answer`] is also the format of `--json`.

use std::cmp::Reverse;
use std::fmt::Display;

use clustersim_base::{Duration, Map, Order, SortedSet};
use clustersim_objects::Key;
use clustersim_report::model::path_name;
use clustersim_simulator::engine::remedy::Remedy;
use serde::Serialize;

use crate::change::experiment::Experiment;
use crate::judge::assumptions::{self, Assumption};
use crate::judge::autoscaled::FleetChange;
use crate::judge::causes::Explanation;
use crate::run::simulation::Measured;

/// The gravest comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Verdict {
    Blocked,
    Harm,
    Unsure,
    NoHarmFound,
}

/// The kinds of findings. The gravest comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Class {
    ControlPlane,
    Blocked,
    SystemComponent,
    LostPod,
    MissingReplicas,
    NoEndpoint,
    NoReadyPod,
    BelowBudget,
    BelowStrategy,
    FailedRequests,
    /// Nothing fails now, but the next drain or the next pod does.
    Latent,
    Unknown,
    /// Listed, but not judged.
    Dip,
}

impl Class {
    pub fn verdict(self) -> Verdict {
        match self {
            Class::Blocked => Verdict::Blocked,
            Class::ControlPlane
            | Class::SystemComponent
            | Class::NoReadyPod
            | Class::Latent
            | Class::LostPod
            | Class::MissingReplicas
            | Class::NoEndpoint
            | Class::BelowBudget
            | Class::BelowStrategy
            | Class::FailedRequests => Verdict::Harm,
            Class::Unknown => Verdict::Unsure,
            Class::Dip => Verdict::NoHarmFound,
        }
    }
}

/// One thing that the changes do, or may do. Its figures are those of its first seed.
#[derive(Clone, Debug, Serialize)]
pub struct Finding {
    pub class: Class,
    /// The object or change that it is about.
    pub subject: String,
    pub summary: String,
    /// Empty if it is not known.
    pub cause: String,
    pub instead: Option<String>,
    /// The workloads that suffer, as `NAMESPACE/NAME`.
    pub workloads: Vec<String>,
    pub seeds: Vec<u64>,
    /// The name that `--accept` takes, if the finding is an unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accept: Option<String>,
    /// The verdict of a run that follows the advice, if the advice was simulated by itself.
    #[serde(rename = "verdictWithAdvice", skip_serializing_if = "Option::is_none")]
    pub verdict_with_advice: Option<Verdict>,
    #[serde(skip)]
    pub(crate) remedy: Option<Remedy>,
    /// The class if the real cluster has the simulated cause.
    #[serde(skip)]
    pub(crate) would_be: Class,
    /// The objects whose gauges show it.
    #[serde(skip)]
    pub(crate) gauges: Vec<Key>,
    /// How long nothing is ready. [`FOR_GOOD`] if that lasts until the end.
    #[serde(skip)]
    pub(crate) outage: Duration,
}

/// Longer than any run.
pub(crate) const FOR_GOOD: Duration = Duration::from_secs(365 * 86_400);

impl Finding {
    pub(crate) fn new(class: Class, subject: impl Display, summary: String, why: Explanation) -> Finding {
        let (would_be, subject) = (class, subject.to_string());
        let class = if why.is_unsure { class.max(Class::Unknown) } else { class };
        Finding {
            class,
            accept: subject.rsplit(' ').next().filter(|_| class == Class::Unknown).map(str::to_owned),
            subject,
            summary,
            cause: why.cause,
            instead: why.instead.as_ref().map(ToString::to_string),
            verdict_with_advice: None,
            remedy: why.instead,
            would_be,
            workloads: Vec::new(),
            seeds: Vec::new(),
            gauges: Vec::new(),
            outage: Duration::ZERO,
        }
    }

    /// Adds the measured object and its workloads. An object without any stands for itself.
    pub(crate) fn of(self, key: &Key, workloads: &[&Key]) -> Finding {
        let workloads = workloads.iter().copied().chain(workloads.is_empty().then_some(key));
        Finding { gauges: vec![key.clone()], workloads: workloads.map(path_name).collect(), ..self }
    }

    /// Sets the name by which an unknown is accepted.
    pub(crate) fn named(self, name: impl Display) -> Finding {
        Finding { accept: self.accept.as_ref().map(|_| name.to_string()), ..self }
    }

    /// Whether the finding is that this workload lacks pods at the end.
    pub(crate) fn lacks_pods_of(&self, workload: &Key) -> bool {
        [Class::Blocked, Class::MissingReplicas].contains(&self.would_be) && self.subject == workload.to_string()
    }

    /// Whether `--accept NAME` means this finding. The namespace of an object may be left out.
    fn answers_to(&self, name: &str) -> bool {
        self.accept
            .as_ref()
            .is_some_and(|own| own == name || own.strip_suffix(name).is_some_and(|it| it.ends_with('/')))
    }

    /// The smaller, the graver. Among the harms to workloads, the longest time without any ready
    /// pod comes first.
    pub fn gravity(&self) -> impl Ord + use<> {
        let is_outage = self.outage > Duration::ZERO && self.class.verdict() == Verdict::Harm;
        let (tier, outage) =
            if is_outage { (Class::MissingReplicas, self.outage) } else { (self.class, Duration::ZERO) };
        (tier, Reverse(outage), self.class, Reverse(self.seeds.len()))
    }
}

/// What the two runs of a seed have shown.
pub(crate) struct SeedResult {
    pub seed: u64,
    pub findings: Vec<Finding>,
    pub effects: Vec<String>,
    pub nodes: Option<FleetChange>,
    pub left_alone: Option<FleetChange>,
    pub unhealthy: Vec<String>,
    pub assumptions: Vec<Assumption>,
    pub took: Duration,
    pub is_steady: bool,
    /// Without the changes, and with them.
    pub runs: [Measured; 2],
}

impl SeedResult {
    fn verdict(&self) -> Verdict {
        self.findings.iter().map(|finding| finding.class.verdict()).min().unwrap_or(Verdict::NoHarmFound)
    }
}

/// The result of one seed.
#[derive(Debug, Serialize)]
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
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Answer {
    format: u32,
    pub cluster: String,
    pub changes: Vec<String>,
    /// The input that was not read, each with the reason.
    pub skipped: Vec<String>,
    /// The files without objects, such as logs and notes, each with the reason.
    pub unused_files: Vec<String>,
    /// The gravest verdict of any seed.
    pub verdict: Verdict,
    /// The gravest comes first.
    pub findings: Vec<Finding>,
    /// In the order of their gravest harm.
    pub harmed: Vec<String>,
    pub unhealthy_before: Vec<String>,
    pub effects: Vec<String>,
    /// What happens to the nodes, if the cluster has a node autoscaler.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nodes: Option<FleetChange>,
    /// What the autoscaler does without a change, if a node comes or goes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub left_alone: Option<FleetChange>,
    pub assumptions: Vec<String>,
    pub test_traffic: bool,
    pub limit_seconds: u64,
    pub seeds: Vec<SeedVerdict>,
    /// The seed of the effects and the picture: the first one with the gravest finding.
    pub shown_seed: u64,
    /// The parts of `assumptions`, to join those of several answers.
    #[serde(skip)]
    pub(crate) assumed: Vec<Assumption>,
    #[serde(skip)]
    pub(crate) runs: [Measured; 2],
}

impl Answer {
    pub(crate) fn new(experiment: &Experiment, mut results: Vec<SeedResult>) -> Answer {
        for result in &mut results {
            let is_accepted =
                |finding: &Finding| experiment.question.accepted.iter().any(|name| finding.answers_to(name));
            let accepted = result.findings.extract_if(.., |finding| is_accepted(finding));
            let names = accepted.filter_map(|finding| finding.accept).collect::<SortedSet<_>>();
            result
                .assumptions
                .extend((!names.is_empty()).then(|| ("no harm comes from {} (--accept)".to_owned(), names)));
        }
        let findings = joined(&results);
        let mut seen = SortedSet::new();
        let harm = findings.iter().filter(|finding| finding.class.verdict() == Verdict::Harm);
        let harmed = harm.flat_map(|finding| &finding.workloads).filter(|name| seen.insert(*name)).cloned().collect();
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
        let assumptions = assumptions::sentences(assumed.iter());
        let shown = findings.first().and_then(|first| results.iter().position(|it| it.seed == first.seeds[0]));
        let shown = results.swap_remove(shown.unwrap_or(0));
        let unused = experiment.question.unused_files.iter().chain(experiment.unused_in_changes());
        Answer {
            format: 1,
            cluster: experiment.plan.name.to_string(),
            changes: experiment.changes.iter().map(|change| change.description.clone()).collect(),
            verdict: seeds.iter().map(|seed| seed.verdict).min().unwrap_or(Verdict::NoHarmFound),
            skipped: experiment.skipped().map(|(file, why)| format!("{file} ({why})")).collect(),
            unused_files: unused.map(|(file, why)| format!("{file} ({why})")).collect(),
            findings,
            harmed,
            unhealthy_before: shown.unhealthy,
            effects: shown.effects,
            nodes: shown.nodes,
            left_alone: shown.left_alone,
            assumptions,
            assumed,
            test_traffic: experiment.has_test_traffic,
            limit_seconds: experiment.question.limit.as_secs(),
            seeds,
            shown_seed: shown.seed,
            runs: shown.runs,
        }
    }

    /// The findings that count for the verdict, and the smaller dips.
    pub fn judged_and_dips(&self) -> (&[Finding], &[Finding]) {
        self.findings.split_at(self.findings.partition_point(|finding| finding.class != Class::Dip))
    }
}

/// The findings of all seeds, each once. The gravest comes first.
fn joined(results: &[SeedResult]) -> Vec<Finding> {
    let mut all: Vec<Finding> = Vec::new();
    // The positions in `all`, by subject.
    let mut places: Map<&str, Vec<usize>> = Map::default();
    for result in results {
        for finding in &result.findings {
            let places = places.entry(&finding.subject).or_default();
            let is_same = |known: &Finding| known.class == finding.class && !known.seeds.contains(&result.seed);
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
