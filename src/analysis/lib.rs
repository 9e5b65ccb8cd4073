//! The one analysis of a run. Every subcommand reads it, and none interprets a record by itself.
//!
//! ```text
//! Record -> metrics -> harms -> causes
//! two of these -> a difference
//! ```
//!
//! | module | finds |
//! | --- | --- |
//! | [`model`] | the timelines of pods, nodes, workloads and requests |
//! | [`jobs`], [`fleet`], [`clients`], [`containers`] | those of Jobs, machines, etcd's clients and Docker containers |
//! | [`availability`], [`recovery`], [`failures`], [`waiting`] | what was missing or failed, and for how long |
//! | [`batch`] | the waits and the goodput of the jobs of traces, and of Jobs |
//! | [`queued`] | the jobs in the queues of Kueue |
//! | [`levels`] | the pods that each workload, Service and PodDisruptionBudget really had |
//! | [`buckets`] | the requests to a Service, by the second or by quiet stretches |
//! | [`incidents`] | the availability of each Service and workload |
//! | [`metrics`] | the figures of a run, from one table |
//! | [`harms`] | the verdict, and the harms in their order |
//! | [`causes`], [`origin`], [`chains`] | the chain of causes of a fact, and its beginning |
//! | [`members`] | whether the pods that a workload has left are enough |
//! | [`mechanisms`] | why a fault or a step has hurt |
//! | [`deciding`] | the settings that decided about a harm |
//! | [`difference`] | the harms of one run that another run lacks |
//! | [`chance`] | the metrics that differ between two sets of runs, beyond chance |
//! | [`options`] | which of several scenarios is better, in the outcomes for users |
//!
//! The crate has no files or pictures, and `report` words its results. Only a mechanism has its
//! sentence beside its rule.

pub mod availability;
pub mod batch;
pub mod buckets;
pub mod call_graph;
pub mod call_states;
pub mod causes;
pub mod chains;
pub mod chance;
pub mod clients;
pub mod containers;
pub mod deciding;
pub mod difference;
pub mod failures;
pub mod fleet;
pub mod gpus;
pub mod harms;
pub mod incidents;
pub mod jobs;
mod kills;
mod late_pulls;
pub mod levels;
pub mod mechanisms;
pub mod members;
pub mod metrics;
pub mod model;
pub mod options;
pub mod origin;
pub mod overloads;
pub mod queued;
pub mod recovery;
pub mod signs;
pub mod symptoms;
pub mod waiting;
pub mod waits;
mod window;

use clients::Clients;
use clustersim_base::{Duration, Order};
use clustersim_simulator::engine::record::{HostResults, Record, RecordKind, Results, Sample};
pub use model::Model;
use recovery::Recovery;
pub use window::Window;

/// The timelines of a run, and what its faults and steps did.
pub struct Analysis<'r> {
    pub model: Model<'r>,
    /// The time that is looked at: the whole run, unless it is narrowed.
    pub window: Window,
    /// What each fault did, in the order of faults and workloads.
    pub recovery: Vec<Recovery>,
    /// What steps did, and the failed requests that are in no row of `recovery`.
    pub other_losses: Vec<Recovery>,
    /// In order of creation.
    pub jobs: Vec<jobs::Job<'r>>,
    pub clients: Clients<'r>,
    /// `None` if the run had no cloud.
    pub fleet: Option<fleet::Fleet<'r>>,
}

impl<'r> Analysis<'r> {
    /// Whether the run had a Kubernetes cluster, and not etcd alone.
    pub fn has_nodes(&self) -> bool {
        !self.model.nodes.is_empty() || self.fleet.is_some()
    }

    /// Whether the run had processes of a cluster: Kubernetes, or etcd alone. False if only the
    /// scheduler or a Docker host was simulated.
    pub fn has_cluster(&self) -> bool {
        matches!(self.model.record.kind(), RecordKind::Cluster)
    }

    /// The results of a run of a Docker host without Kubernetes.
    pub fn docker(&self) -> Option<&'r HostResults> {
        self.model.record.docker.as_ref()
    }

    /// The results of a run that simulated only the scheduler.
    pub fn study(&self) -> Option<&'r Results> {
        self.model.record.study.as_ref()
    }

    /// Whether the pods of a trace arrived during the run.
    #[doc(hidden)]
    pub fn has_trace(&self) -> bool {
        batch::BatchPods::of(&self.model).is_some_and(|pods| !pods.firsts_of_trace.is_empty())
    }

    /// Whether the scenario had clients that used etcd directly.
    pub fn has_clients(&self) -> bool {
        !self.clients.buckets.is_empty() || !self.clients.operations.is_empty()
    }

    /// The duration of the run.
    pub fn duration(&self) -> Duration {
        self.model.end.since(self.model.start)
    }

    /// Whether the window is only a part of the run.
    pub fn is_part(&self) -> bool {
        self.window != Window { start: self.model.start, end: self.model.end }
    }

    /// The samples in the window.
    pub fn samples(&self) -> &'r [Sample] {
        self.window.slice(&self.model.record.samples, |sample| sample.at)
    }

    /// The requests of the seconds that end in the window. The whole run has all, also those of its
    /// last, incomplete second.
    #[doc(hidden)]
    pub fn requests_in_window(&self, all: &[buckets::Bucket]) -> Vec<buckets::Bucket> {
        if !self.is_part() {
            return all.to_vec();
        }
        buckets::within(all, self.window.start - Duration::from_nanos(1), self.window.end)
    }

    /// All losses, in the order of their faults and steps.
    pub fn losses(&self) -> Vec<&Recovery> {
        let mut losses: Vec<&Recovery> = self.recovery.iter().chain(&self.other_losses).collect();
        losses.order_by_key(|row| row.origin);
        losses
    }

    pub fn new(record: &'r Record) -> Analysis<'r> {
        let model = Model::new(record);
        let recovery::Recoveries { faults: recovery, others: other_losses } = recovery::recoveries(&model);
        let jobs = jobs::all(&model);
        Analysis {
            window: Window { start: model.start, end: model.end },
            model,
            recovery,
            other_losses,
            jobs,
            clients: Clients::new(record),
            fleet: fleet::Fleet::new(record),
        }
    }
}
