//! Kueue v0.17.8: decides when a job may start, in which flavors, and which jobs must stop for it.
//!
//! [`Kueue`] is a state machine without I/O. Its host reports what happens to jobs and nodes, then
//! calls [`Kueue::run`], and starts or stops the jobs that the [`Notice`]s name. It calls `run`
//! again at [`Kueue::deadline`]. The hosts are a controller in a whole cluster, and the scheduler
//! alone.
//!
//! | module | job |
//! | --- | --- |
//! | [`setup`] | reads the queues, cohorts, flavors and the Configuration |
//! | [`jobs`] | what Kueue reads in Jobs, JobSets and pods, and what it writes to them |
//! | `quota`, `shares` | the arithmetic of borrowing and lending, and of fair shares |
//! | `demand`, `flavors`, `topology` | the requests of a job, and the flavors and nodes for them |
//! | `preemption` | the choice of victims |
//! | `pending`, `cycle` | the order of waiting jobs, and the scheduling cycle |
//! | `workloads`, `evictions` | the life of a job |
//!
//! Invariant: the usage in the quotas and the topologies is the sum over the admitted workloads.

mod cycle;
mod demand;
mod evictions;
mod flavors;
pub mod jobs;
mod pending;
mod preemption;
mod quota;
pub mod setup;
mod shares;
#[cfg(test)]
mod tests;
mod topology;
mod workloads;

use std::cmp::Reverse;

use clustersim_base::{Map, SortedSet, Time};
use clustersim_protocol::wire::queueing::Queueing;
pub use demand::{Admission, Demand, Placement, PodSet, SetAdmission, TopologyRequest};
use demand::{Class, ClassId};
use pending::Pending;
use preemption::UsageByPriority;
use quota::{Member, Quotas};
use setup::Setup;
pub use topology::NodeRoom;
use topology::Topologies;
use workloads::Workload;

/// The release of Kueue that this crate follows.
pub const RELEASE: &str = "v0.17.8";

/// Names a job from its submission on. A later submission has a higher number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct WorkloadId(u32);

impl WorkloadId {
    /// The number of earlier submissions.
    pub fn index(self) -> usize {
        self.0 as usize
    }
}

/// A decision that the host must record, and carry out.
#[derive(Clone, Debug)]
pub struct Notice {
    pub workload: WorkloadId,
    pub queueing: Queueing,
}

/// The state of Kueue.
#[derive(Clone)]
pub struct Kueue {
    setup: Setup,
    quotas: Quotas,
    topologies: Topologies,
    classes: Vec<Class>,
    class_ids: Map<Demand, ClassId>,
    /// By [`WorkloadId`]. `None` once the job has finished.
    workloads: Vec<Option<Box<Workload>>>,
    /// By [`Member`], for the ClusterQueues.
    queues: Vec<QueueState>,
    /// By [`Member`], for the ClusterQueues and the roots of their trees.
    by_priority: Vec<UsageByPriority>,
    /// The roots of the trees in which a cycle may do something.
    stirred: SortedSet<Member>,
    agenda: SortedSet<(Time, Due)>,
    /// The admitted workloads whose pods are not all ready. Empty without `waitForPodsReady`.
    not_ready: SortedSet<WorkloadId>,
    /// The workload that `blockAdmission` holds. No cycle runs meanwhile.
    blocked: Option<WorkloadId>,
    /// The workloads that began to wait since the last run.
    unexplained: Vec<WorkloadId>,
    /// The workloads that have lost a node of their topology.
    damaged: SortedSet<WorkloadId>,
    /// The workloads that stay out of their queues until a job arrives or ends.
    looping: Vec<WorkloadId>,
    /// The number of submissions and ends so far.
    outside_changes: u64,
    admissions: u64,
    notices: Vec<Notice>,
}

/// The workloads of one ClusterQueue.
#[derive(Clone, Default)]
struct QueueState {
    pending: Pending,
    /// In the order of preemption: the lowest priority, then the latest admission.
    admitted: SortedSet<(i64, Reverse<u64>, WorkloadId)>,
    /// Counts the releases of quota (`AllocatableResourceGeneration`).
    generation: u64,
}

/// Something that happens at a set time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Due {
    /// The workloads that were set aside in this tree are tried again.
    Retry(Member),
    PodsReadyTimeout(WorkloadId),
    EndOfBackOff(WorkloadId),
}

impl Kueue {
    pub fn new(setup: Setup) -> Kueue {
        let quotas = Quotas::new(&setup);
        Kueue {
            topologies: Topologies::new(&setup),
            classes: Vec::new(),
            class_ids: Map::default(),
            workloads: Vec::new(),
            queues: vec![QueueState::default(); setup.queues.len()],
            by_priority: vec![UsageByPriority::default(); quotas.members()],
            stirred: SortedSet::new(),
            agenda: SortedSet::new(),
            not_ready: SortedSet::new(),
            blocked: None,
            unexplained: Vec::new(),
            damaged: SortedSet::new(),
            looping: Vec::new(),
            outside_changes: 0,
            admissions: 0,
            notices: Vec::new(),
            quotas,
            setup,
        }
    }

    pub fn setup(&self) -> &Setup {
        &self.setup
    }

    /// Takes all decisions that are due, and returns them in their order.
    pub fn run(&mut self, now: Time) -> Vec<Notice> {
        while let Some((_, due)) = self.agenda.first().copied().filter(|(at, _)| *at <= now) {
            self.agenda.pop_first();
            match due {
                Due::Retry(root) => self.retry(root),
                Due::PodsReadyTimeout(workload) => self.time_out(workload),
                Due::EndOfBackOff(workload) => self.enqueue(workload),
            }
        }
        self.replace_failed_nodes();
        self.schedule(now);
        self.explain_newcomers();
        std::mem::take(&mut self.notices)
    }

    /// When [`Kueue::run`] has something to do, unless the host reports a change before.
    pub fn deadline(&self) -> Time {
        self.agenda.first().map_or(Time::NEVER, |(at, _)| *at)
    }
}
