//! The record of a run, as data. Reports, expectations and explanations use only this data.
//!
//! A record is saved with the names of its fields and variants (`saved/lib.rs`). A new field
//! needs `#[serde(default)]`; a renamed field or variant needs `#[serde(alias = "...")]`.

#[doc(hidden)]
pub mod advice;
#[doc(hidden)]
pub mod attribution;
#[doc(hidden)]
pub mod audit;
#[doc(hidden)]
pub mod clients;
#[doc(hidden)]
pub mod digest;
#[doc(hidden)]
pub mod ending;
#[doc(hidden)]
pub mod event_objects;
pub(crate) mod inventory;
pub(crate) mod job_runs;
#[doc(hidden)]
pub mod recorder;
pub(crate) mod service_level;
#[doc(hidden)]
pub mod statuses;
#[doc(hidden)]
pub mod steps;

use std::sync::{Arc, OnceLock};

pub use clustersim_base::{Digest, Duration, FactId, Index, Name, Revision, Term, Time};
pub use clustersim_containers::docker::results::HostResults;
pub use clustersim_objects::{Key, Kind, Object, Phase};
use clustersim_protocol::wire::blockage::Blockage;
pub use clustersim_protocol::wire::fact::{Fact, Subject, What};
pub use clustersim_protocol::wire::history::HistoryEvent;
use clustersim_protocol::wire::load::{ApiSample, RequestClass, RequestTally};
use clustersim_protocol::wire::scaling::{Blocker, Removal};
pub use clustersim_protocol::wire::{Address, InvolvedObject, Member, NodeId, Replica, Server};
use clustersim_scheduler::policies::{GPU_RESOURCE, WHOLE_GPU};
pub use clustersim_scheduler::study::{Column, Curve, Placement, Results, Unplaced};
use serde::{Deserialize, Serialize};

pub use super::cloud::bill::{Bill, Disruption, Rental};
pub use super::plan::FaultKind;
pub use super::record::event_objects::{EventObject, EventVersion};
#[doc(hidden)]
pub use super::record::inventory::Inventory;
pub use crate::models::registry::log::{ImageBuild, ImageLog, ImageRemoval, ImageTransfer};

/// Everything that happened in a run. This is what [`host::sim::run`](crate::host::sim::run)
/// returns and what reports are made from.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Record {
    pub scenario: ScenarioInfo,
    /// Sorted by time and by `Entry::id`.
    pub facts: Vec<Entry>,
    /// The operations of etcd clients, in the order in which they happened. Changes that watches
    /// deliver are checked during the run and not kept. Bookmarks show the progress of each watch.
    pub history: Vec<(Time, HistoryEvent)>,
    /// The Event objects, in the order of their first events. They are no part of the digest.
    #[serde(default)]
    pub events: Vec<EventObject>,
    /// Taken once per second of virtual time, or less often in long runs.
    pub samples: Vec<Sample>,
    pub expectations: Vec<Verdict>,
    pub checkpoints: Vec<Checkpoint>,
    pub digest: Digest,
    pub trace_digest: Digest,
    pub counts: Counts,
    /// Violated invariants, each with the time and event at which the run stopped.
    pub violations: Vec<Name>,
    /// The check that found each of them ([`Breach::check`](super::checks::Breach::check)).
    #[doc(hidden)]
    #[serde(default)]
    pub failed_checks: Vec<Name>,
    /// The results of a run of the scheduler alone. Such a run has no facts.
    pub study: Option<Results>,
    /// The results of a run of a Docker host. Such a run has no facts of a cluster.
    #[serde(default)]
    pub docker: Option<HostResults>,
    /// Steps that had begun but not ended when the run ended.
    #[serde(default)]
    pub unfinished: Vec<UnfinishedStep>,
    /// Steps that failed.
    #[serde(default)]
    pub failed_steps: Vec<UnfinishedStep>,
    /// Sentences about what the run assumed, because the scenario does not say it.
    #[serde(default)]
    pub assumptions: Vec<Name>,
    #[serde(default)]
    pub ending: Ending,
    /// The objects that select, size or limit pods, as they were at the end (see
    /// [`Observer::settings`](super::run::observer::Observer::settings)). Explanations read labels,
    /// ports and limits from them. Empty in records of earlier versions and of real runs.
    #[serde(default)]
    pub objects: Vec<FinalObject>,
    #[doc(hidden)]
    #[serde(default)]
    pub inventory: Inventory,
    /// Pulls, pushes and builds. Empty in records of earlier versions and of real runs.
    #[serde(default)]
    pub images: ImageLog,
    /// The worker machines with their prices. Empty in a run without a cloud.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rentals: Vec<Rental>,
    /// What `sim run --advise` has found. It is no part of the digest.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advice: Option<advice::Advice>,
    /// The causes that `sim run` has measured by repeating the run. They are no part of the digest.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attributions: Vec<attribution::Attribution>,
    /// The decisions of an external policy, as the text of `decisions.jsonl`. Empty without one.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub decisions: String,
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub policy_failure: Option<super::external_policy::PolicyFailure>,
    /// False if facts, faults and steps were saved with their texts only, as before 0.4.0. Reading
    /// such a record adds the data beside the texts.
    #[doc(hidden)]
    #[serde(default)]
    pub has_reasons: bool,
    #[doc(hidden)]
    #[serde(skip)]
    pub links: Links,
}

/// Keeps what `analysis/causes` has derived from the facts: the position of each one's true cause,
/// and that of the first fact in its chain. The second list has the positions of
/// [`Record::notable_facts`]. A copy is empty, since its facts may be changed.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct Links(pub OnceLock<Vec<(Option<u32>, u32)>>, OnceLock<Vec<u32>>);

impl Clone for Links {
    fn clone(&self) -> Links {
        Links::default()
    }
}

impl PartialEq for Links {
    fn eq(&self, _: &Links) -> bool {
        true
    }
}

/// The state of the workloads when the run ended, as far as facts don't show it. Empty in records
/// of real runs and of earlier versions.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Ending {
    /// Roll-outs of a new template that were not complete.
    pub rollouts: Vec<UnfinishedRollout>,
    /// Pods that were not available, grouped by workload and reason.
    pub waiting: Vec<WaitingPods>,
    pub missed_runs: Vec<MissedRuns>,
    /// In the order of the Services.
    pub overloads: Vec<Overload>,
    /// In the order of their keys.
    pub held: Vec<HeldObject>,
    /// The processes whose requests have waited long for their own rate limits.
    #[doc(hidden)]
    pub throttles: Vec<(Address, clustersim_protocol::client::Throttled)>,
    /// What has become of the requests to API servers with a capacity.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub api_requests: Vec<(RequestClass, RequestTally)>,
    /// The positions of the expectations with `eventually` that held only during the boot.
    #[doc(hidden)]
    pub held_at_boot: Vec<usize>,
    /// The Services with open requests that were overdue, and the number of these.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<(Key, usize)>,
    /// How long all answers to each client took, in the order of [`ScenarioInfo::traffic`].
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub response_times: Vec<clustersim_base::Histogram>,
    /// One for each time at which a node began to starve of memory.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub largest_pods: Vec<LargestPod>,
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub denied_calls: Vec<DeniedCall>,
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unreached: Vec<UnreachedHost>,
    /// In the order of the nodes.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub held_removals: Vec<HeldRemoval>,
    /// The workloads that lack pods, because each new one is rejected by its kubelet, or names a
    /// node that does not exist.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rejected: Vec<Key>,
}

/// A node that an autoscaler is draining, and the pod that it can't evict.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HeldRemoval {
    pub node: Name,
    pub why: Removal,
    pub pod: Key,
    /// The top-level workload of the pod.
    pub workload: Option<Key>,
    pub blocker: Blocker,
    pub since: Time,
    /// When the drain would go on in any case. `None` if it would wait for ever.
    pub until: Option<Time>,
}

/// The last request of a workload's commands, if it has failed.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnreachedHost {
    pub namespace: Name,
    pub workload: Name,
    pub host: Name,
    pub why: Name,
}

impl UnreachedHost {
    pub fn of<'a>(all: &'a [UnreachedHost], workload: &Key) -> Option<&'a UnreachedHost> {
        all.iter().find(|it| it.namespace == *workload.namespace() && it.workload == *workload.name())
    }
}

/// A call whose next connection a NetworkPolicy would drop. Open connections may still carry it.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeniedCall {
    /// The calling workload, or pod without one. `None` for a client of `traffic`.
    pub caller: Option<Key>,
    /// The name that the caller dials.
    pub host: Name,
    pub is_optional: bool,
    pub blockage: Blockage,
    pub cause: Option<FactId>,
}

/// The pod that held the most memory on a starving node. Another pod may have tipped the node over.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LargestPod {
    pub at: Time,
    /// The pod that the fact `Starved` names.
    pub beside: Key,
    pub pod: Key,
    pub bytes: u64,
}

/// An object that was deleted, and still existed because of its finalizers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HeldObject {
    pub object: Key,
    pub finalizers: Vec<Name>,
}

/// The attempts of clients that failed because the pods of a Service had too many requests. A
/// request that is repeated counts once for each such attempt.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Overload {
    pub service: Key,
    /// When the first and the last of them failed.
    pub first: Time,
    pub last: Time,
    /// Refused by a pod whose queue was full.
    pub refused: u64,
    /// Timed out at a pod that would have answered in time without other requests.
    pub timed_out: u64,
    /// Set if clients kept their connections, and some pods were idle when the last of them failed.
    #[serde(default)]
    pub imbalance: Option<Imbalance>,
    /// The CPU limit that throttled the pod when the first of them failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cpu_limit_milli: Option<u64>,
}

/// How the requests of a few seconds were spread over the pods of a Service.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Imbalance {
    pub busy: u64,
    /// The pods with at most a tenth of the requests of the busiest one.
    pub idle: u64,
    pub requests_of_idle: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UnfinishedRollout {
    pub workload: Key,
    /// `1 of 3 pods updated`
    pub progress: Name,
}

/// Pods of one workload that were not available for the same reason.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WaitingPods {
    /// The top-level workload. `None` for pods without a controller.
    pub workload: Option<Key>,
    pub pods: u64,
    /// The first pod. `None` if they were never created.
    pub first: Option<Key>,
    /// As in `kubectl get pods`, for example `Pending` or `CrashLoopBackOff`; `not Ready` for pods
    /// that run, and `not created`.
    pub state: Name,
    /// `Insufficient cpu on 3 nodes`. Empty if it is unknown.
    pub reason: Name,
    /// When the first of them was no longer Ready, or was created.
    pub since: Option<Time>,
    /// Their node, if the reason is that it is not Ready.
    #[serde(default)]
    pub lost_node: Option<Name>,
    /// Whether their StatefulSet would replace them if they were ready.
    #[serde(default)]
    pub is_outdated: bool,
    /// The zones or nodes of their volumes, if none of those is usable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub volume_in: Option<Name>,
}

/// The runs of a CronJob without a Job within a minute after their scheduled time.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MissedRuns {
    pub cron_job: Key,
    pub runs: u64,
    /// The scheduled times of the first three.
    pub first: Vec<Time>,
}

/// An object at the end of the run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FinalObject(#[serde(with = "clustersim_protocol::wire::codec::object")] pub Arc<Object>);

/// A step that failed, or had not ended when the run ended.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct UnfinishedStep {
    /// The number of the step in facts. `None` if it has no facts, as the push of an image.
    #[serde(default)]
    pub number: Option<u32>,
    pub at: Time,
    /// `drain worker-1`
    pub description: Name,
    /// The error, or what the step was waiting for: `web-1 waits for the budget shop/web
    /// (minAvailable 2 of 2)`.
    pub reason: Name,
    /// Whether the run succeeds all the same. Records without this field are of a version in which
    /// no unfinished step made a run fail.
    #[serde(default = "yes")]
    pub may_fail: bool,
    /// The objects that a step which had not ended acts on, and those that it was waiting for.
    #[serde(default)]
    pub objects: Vec<Key>,
}

fn yes() -> bool {
    true
}

/// The parts of the plan that reports need.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ScenarioInfo {
    pub name: Name,
    pub description: Name,
    pub seed: u64,
    pub start: Time,
    pub end: Time,
    pub nodes: Vec<NodeInfo>,
    pub etcd_members: u16,
    pub faults: Vec<FaultInfo>,
    /// The service of each traffic source.
    pub traffic: Vec<Key>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NodeInfo {
    pub name: Name,
    pub zone: Name,
    pub cpu_milli: i64,
    pub memory_bytes: i64,
    /// The allocatable GPUs of all vendors. 0 in records of versions up to 0.5.0.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub gpus: i64,
}

fn is_zero(number: &i64) -> bool {
    *number == 0
}

/// The thousandths of GPUs in a list of resources: `nvidia.com/gpu` and the like, and those of
/// traces.
pub(crate) fn gpu_milli<'a>(resources: impl IntoIterator<Item = (&'a Name, &'a clustersim_objects::Quantity)>) -> i64 {
    let mut sum = 0_i64;
    for (name, amount) in resources {
        if name.ends_with("/gpu") {
            sum = sum.saturating_add(amount.milli_value());
        } else if *name == *GPU_RESOURCE {
            sum = sum.saturating_add(amount.value());
        }
    }
    sum
}

/// Rounds thousandths of GPUs to the nearest whole number.
pub(crate) fn whole_gpus(milli: i64) -> i64 {
    milli.saturating_add(WHOLE_GPU / 2) / WHOLE_GPU
}

/// A fault as it was injected.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FaultInfo {
    pub description: Name,
    /// The name of `variant`: `power loss`, `kill`, `partition`, ...
    pub kind: Name,
    #[serde(default)]
    pub variant: FaultKind,
    /// The names of nodes or the addresses of components.
    pub targets: Vec<Name>,
    pub at: Time,
    pub until: Option<Time>,
    /// The description of the scenario entry, if the fault was drawn at random.
    pub drawn: Option<Name>,
    /// Its position in the `faults` of the scenario. Records up to 0.6.0 lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entry: Option<u32>,
    /// `None` if the fault delays no request, or if the amount is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delay: Option<Delay>,
}

/// The mean time of the part of a request that a fault hits, without and with that fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delay {
    pub usual: Duration,
    pub delayed: Duration,
}

impl Delay {
    pub fn added(self) -> Duration {
        self.delayed.saturating_sub(self.usual)
    }
}

impl FaultInfo {
    /// `1`, or `1 (faults[2])` if the scenario has it at another position. `position` is that in
    /// order of time, by which `sim explain` and the names of figures know it.
    pub fn number(&self, position: usize) -> String {
        match self.entry.filter(|entry| self.drawn.is_none() && *entry as usize != position) {
            Some(entry) => format!("{} (faults[{entry}])", position + 1),
            None => (position + 1).to_string(),
        }
    }

    /// When the fault ends in a run that ends at `end`.
    pub fn end(&self, end: Time) -> Time {
        self.until.unwrap_or(if self.variant.is_instant() { self.at } else { end })
    }
}

/// A fact with its id, its time, and the id of the fact that caused it. The cause is `None` if
/// nothing in the run caused the fact.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Entry {
    pub id: FactId,
    pub at: Time,
    pub cause: Option<FactId>,
    pub fact: Fact,
}

/// Measurements at one instant.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Sample {
    pub at: Time,
    /// The requests of the pods that are bound to each node, in the plan's order: (pods, milli-CPU,
    /// bytes of memory). Successive samples share this data while it does not change. Without that,
    /// 5,000 nodes would need 70 MB in ten minutes. Nodes that the cloud adds later are missing.
    pub nodes: Arc<[(u32, i64, i64)]>,
    pub etcd: Vec<EtcdSample>,
    /// The GPUs that the pods on all nodes request.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub gpus: i64,
    /// Each API server, or `None` while it is down. Empty if they have no capacity.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub api: Vec<Option<ApiSample>>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EtcdSample {
    pub role: Role,
    pub term: u64,
    pub commit: u64,
    pub applied: u64,
    pub revision: u64,
    pub db_bytes: u64,
    /// The 99th percentile for proposals committed since the last sample, measured at the leader.
    pub commit_latency_p99: Option<Duration>,
    /// Whether the member refuses writes because the database has reached its quota (the alarm
    /// NOSPACE).
    #[serde(default)]
    pub no_space: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Role {
    Down,
    Follower,
    Candidate,
    Leader,
}

/// The result of an expectation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Verdict {
    pub description: Name,
    pub held: bool,
    /// Whether the run lasted long enough to evaluate the expectation.
    pub reached: bool,
    /// The observed value, for example `8 ready at 400.0 s`.
    pub seen: Name,
    /// The description that earlier versions generated, if it was another one.
    #[serde(default)]
    pub formerly: Name,
}

impl Verdict {
    /// Whether an expectation with this description in a baseline is this one.
    pub fn is_named(&self, description: &str) -> bool {
        self.description == *description || (!self.formerly.is_empty() && self.formerly == *description)
    }

    pub fn failed(&self) -> bool {
        self.reached && !self.held
    }
}

/// Both digests at the end of a second of virtual time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoint {
    pub at: Time,
    pub outcome: Digest,
    pub trace: Digest,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    pub events: u64,
    pub messages: u64,
    pub revisions: u64,
    /// The heartbeats of nodes and leaders that were not simulated. `revisions` includes them.
    #[serde(default)]
    pub counted_renewals: u64,
}

/// What a run simulated: a view of the optional results of its record.
#[doc(hidden)]
pub enum RecordKind<'r> {
    Cluster,
    Study(&'r Results),
    Docker(&'r HostResults),
}

impl Sample {
    /// The sums over all nodes.
    #[doc(hidden)]
    pub fn total(&self) -> (u32, i64, i64) {
        self.nodes.iter().fold((0, 0, 0), |sum, node| (sum.0 + node.0, sum.1 + node.1, sum.2 + node.2))
    }
}

impl Record {
    #[doc(hidden)]
    pub fn kind(&self) -> RecordKind<'_> {
        if let Some(study) = &self.study {
            RecordKind::Study(study)
        } else if let Some(hosts) = &self.docker
            && self.scenario.etcd_members == 0
        {
            RecordKind::Docker(hosts)
        } else {
            RecordKind::Cluster
        }
    }

    /// The facts with their positions, apart from those that every pod has: its binding, first
    /// start, phases and readiness, and its creation if it has no owner. A search for anything else
    /// skips most of a large record this way.
    #[doc(hidden)]
    pub fn notable_facts(&self) -> impl DoubleEndedIterator<Item = (usize, &Entry)> + Clone {
        self.notable_positions().iter().map(|position| (*position as usize, &self.facts[*position as usize]))
    }

    /// The same without the positions.
    #[doc(hidden)]
    pub fn notable_entries(&self) -> impl DoubleEndedIterator<Item = &Entry> + Clone {
        self.notable_facts().map(|(_, entry)| entry)
    }

    fn notable_positions(&self) -> &[u32] {
        let is_routine = |Fact { subject, what, .. }: &Fact| match what {
            What::PodBound { .. } | What::PodPhase { .. } | What::PodReady { .. } => true,
            What::ContainerStarted { attempt, .. } => *attempt == 0,
            What::Created { owner: None, .. } => matches!(subject, Subject::Object(key) if key.kind() == Kind::Pod),
            _ => false,
        };
        let notable = (0..).zip(&self.facts).filter(|(_, entry)| !is_routine(&entry.fact));
        self.links.1.get_or_init(|| notable.map(|(position, _)| position).collect())
    }

    /// Returns the fact with this id.
    pub fn fact(&self, id: FactId) -> Option<&Entry> {
        self.facts.binary_search_by_key(&id, |entry| entry.id).ok().map(|at| &self.facts[at])
    }

    /// Whether everything went as expected: no invariant broke, no expectation failed, and all
    /// steps ended without an error.
    pub fn held(&self) -> bool {
        self.violations.is_empty()
            && !self.expectations.iter().any(Verdict::failed)
            && self.broken_steps().next().is_none()
    }

    /// The steps that failed or had not ended, and may not, each with the word for it.
    pub fn broken_steps(&self) -> impl Iterator<Item = (&UnfinishedStep, &'static str)> {
        let failed = self.failed_steps.iter().map(|step| (step, "failed"));
        let unfinished = self.unfinished.iter().map(|step| (step, "had not finished"));
        failed.chain(unfinished).filter(|(step, _)| !step.may_fail)
    }

    /// The number of each step that ended, successfully or not, and the time of its end.
    pub fn step_ends(&self) -> impl Iterator<Item = (u32, Time)> {
        self.notable_entries().filter_map(|entry| match entry.fact.what {
            What::StepDone { step, .. } | What::StepFailed { step, .. } => Some((step, entry.at)),
            _ => None,
        })
    }

    /// An object as it was at the end, if the record has it.
    pub fn object(&self, key: &Key) -> Option<&Object> {
        self.objects.iter().map(|object| &*object.0).find(|object| object.key() == *key)
    }

    /// Returns a fact and the chain of its causes, back to one without a cause.
    pub fn chain(&self, id: FactId) -> Vec<&Entry> {
        let mut chain = Vec::new();
        let mut next = Some(id);
        while let Some(entry) = next.and_then(|id| self.fact(id)) {
            chain.push(entry);
            next = entry.cause;
        }
        chain
    }
}
