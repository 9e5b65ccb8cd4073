//! Finds the end of a run's boot. Until then no node is Ready and no pod runs, although nothing has
//! gone wrong.

use clustersim_base::{Duration, Time};
use clustersim_objects::{Key, Object};

use super::observer::Observer;
use crate::engine::plan::{Action, Initial, Plan, When};
use crate::engine::record::recorder::Recorder;

/// A workload that needs longer than this is no longer just starting (our choice).
const PATIENCE: Duration = Duration::from_secs(60);

/// The boot lasts until etcd, the nodes and the workloads have each been up once, or else until the
/// first fault or step.
#[derive(Clone)]
pub(super) struct Boot {
    /// The nodes and workloads that have not been seen up.
    left: Vec<Key>,
    /// When it ends at the latest. `None` once it is over.
    limit: Option<Time>,
}

impl Boot {
    pub fn new(plan: &Plan) -> Boot {
        let is_needed = plan.expectations.iter().any(|it| matches!(it.when, When::Eventually));
        if !is_needed || plan.initial == Initial::Running || plan.imported.is_some() {
            return Boot { left: Vec::new(), limit: None };
        }
        let (first, own): (Vec<_>, Vec<_>) = plan.steps.iter().partition(|step| step.is_workload);
        let applied =
            first.iter().flat_map(|it| if let Action::Apply(objects) = &it.action { &objects[..] } else { &[] });
        let workloads = plan.workload.iter().chain(applied).map(|it| it.key()).filter(|it| it.kind().is_workload());
        let latest = first.iter().map(|step| step.at).fold(plan.start, Time::max) + PATIENCE;
        let changes = own.iter().map(|it| it.at).chain(plan.faults.iter().map(|it| it.at));
        Boot {
            left: workloads.chain(plan.first_nodes().map(|node| Key::node(&node.shape.name))).collect(),
            limit: Some(changes.chain(plan.etcd_steps.iter().map(|it| it.at)).fold(latest, Time::min)),
        }
    }

    pub fn is_over(&self) -> bool {
        self.limit.is_none()
    }

    pub fn follow(&mut self, now: Time, observer: &Observer, recorder: &Recorder) {
        let Some(limit) = self.limit else { return };
        let is_up = |key: &mut Key| match observer.get(key).map(|stored| &*stored.object) {
            Some(Object::Node(node)) => node.is_ready(),
            Some(_) => key.kind().is_finite() || observer.tally(key).available >= observer.tally(key).wanted,
            None => false,
        };
        while self.left.pop_if(is_up).is_some() {}
        if now >= limit || (self.left.is_empty() && recorder.etcd_leader.is_some()) {
            self.limit = None;
        }
    }
}
