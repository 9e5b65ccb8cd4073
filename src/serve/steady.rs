//! Decides whether a served cluster is steady. Silence alone does not show that: a lost node looks
//! healthy for a minute, and its pods stay for five more.

use clustersim_base::{Duration, Time};
use clustersim_objects::{Key, Kind, Stored};
use clustersim_protocol::wire::What;
use clustersim_simulator::engine::run::observer::Observer;
use clustersim_simulator::host::sim::Run;

/// How long a healthy cluster must be unchanged.
const CALM: Duration = Duration::from_secs(5);
/// How long any other cluster must be unchanged. The usual tolerations, back-offs and windows of
/// autoscalers last five minutes.
const PATIENCE: Duration = Duration::from_secs(360);
/// The time beyond the grace period of nodes in which a fault may still show its first effect.
const NOTICING: Duration = Duration::from_secs(15);

/// Follows the facts of one run.
#[derive(Default)]
pub(crate) struct Steadiness {
    /// The number of facts that have been read.
    read: usize,
    last_change: Time,
    last_fault: Time,
    /// How long the cluster must stay as it is now. `None` if that is not known yet.
    needed: Option<Duration>,
}

impl Steadiness {
    pub fn is_steady(&mut self, run: &Run) -> bool {
        let facts = run.engine.recorder.facts();
        for entry in &facts[std::mem::replace(&mut self.read, facts.len())..] {
            match entry.fact.what {
                What::Traffic { .. }
                | What::ResponseTimes { .. }
                | What::EtcdOperations { .. }
                | What::Committed { .. }
                | What::Compacted { .. }
                | What::Autoscaled { .. } => continue,
                What::FaultInjected { .. } | What::FaultEnded { .. } => self.last_fault = entry.at,
                _ => {}
            }
            (self.last_change, self.needed) = (entry.at, None);
        }
        let (now, observer) = (run.engine.now(), run.engine.actors.observer());
        let noticed = self.last_fault + run.plan.timings.controllers.node_monitor_grace_period + NOTICING;
        if now < self.last_change + CALM || (self.last_fault > Time::ZERO && now < noticed) {
            return false;
        }
        let needed = *self.needed.get_or_insert_with(|| {
            let waiting = observer.truth().select(|stored| may_change(stored, observer));
            // The Jobs of a dump never end.
            let is_working = |stored: &&Stored| is_running_job(stored, observer) && run.plan.imported.is_none();
            match waiting.as_slice() {
                [] => CALM,
                waiting if waiting.iter().any(is_working) => Duration::MAX,
                _ => PATIENCE,
            }
        });
        now.since(self.last_change) >= needed
    }
}

/// Whether time alone may change an object.
fn may_change(stored: &Stored, observer: &Observer) -> bool {
    let Stored { key, object, .. } = stored;
    let is_ready =
        |node: &str| observer.get(&Key::node(node)).and_then(|it| it.object.as_node()).map(|it| it.is_ready());
    if let Some(pod) = object.as_pod().filter(|pod| !pod.status.phase.is_terminal()) {
        let is_well = pod.is_ready() && pod.node.as_deref().and_then(is_ready) == Some(true);
        return !is_well || pod.meta.is_deleting() || is_running_job(stored, observer);
    }
    let lacks_pods = || {
        let tally = observer.tally(key);
        tally.available < tally.wanted && object.meta().controller().is_none()
    };
    object.meta().is_deleting()
        || key.kind() == Kind::HorizontalPodAutoscaler
        || object.as_node().is_some_and(|node| node.spec.taints.iter().any(|taint| taint.time_added.is_some()))
        || (key.kind().is_workload() && !key.kind().is_finite() && lacks_pods())
        || object.as_job().is_some_and(|job| job.status.completion_time.is_none())
}

fn is_running_job(stored: &Stored, observer: &Observer) -> bool {
    stored.object.as_pod().is_some_and(|pod| pod.is_ready() && !pod.status.phase.is_terminal())
        && observer.workload_of_pod(&stored.key).is_some_and(|workload| workload.kind().is_finite())
}
