//! What the search for a mechanism reads.

use clustersim_base::{Duration, Time};
use clustersim_objects::{Change, Key, Object, PodSpec};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::StepRole;
use clustersim_simulator::engine::record::Entry;

use super::finder::Notes;
use super::{Mechanism, OF_LOSSES};
use crate::causes::chain;
use crate::levels::Level;
use crate::model::{Model, Pod, path_name};
use crate::origin::Origin;

/// The worst moment of a workload, or the end of a pod without one.
pub struct Loss<'c, 'r> {
    pub(super) notes: &'c Notes<'r>,
    pub(super) has_budget: bool,
    pub model: &'c Model<'r>,
    pub workload: &'c Key,
    /// As it is at the end of the run.
    pub object: Option<&'r Object>,
    /// `None` for a Job, and for a pod without a workload.
    pub level: Option<Level>,
    /// The pods that were wanted when the first of `ended` still ran.
    pub wanted_before: u64,
    /// The pods that were deleted or stopped by then, and not yet replaced. The last comes last.
    pub ended: Vec<&'c Pod<'r>>,
    /// The position of the fact that shows the loss.
    pub fact: usize,
    pub origin: Origin,
}

impl<'r> Loss<'_, 'r> {
    pub fn mechanism(&self) -> Option<Mechanism> {
        OF_LOSSES.iter().find_map(|(kind, find)| Some(find(self)?.of(*kind, vec![self.workload.clone()])))
    }

    pub fn name(&self) -> String {
        path_name(self.workload)
    }

    /// The fact that shows the loss, and its causes.
    pub fn chain(&self) -> impl Iterator<Item = &'r Entry> + use<'r> {
        let entry = &self.model.record.facts[self.fact];
        std::iter::once(entry).chain(chain(self.model.record, entry))
    }

    /// Whether a new template has ended the last pod.
    pub fn is_rollout(&self) -> bool {
        let record = self.model.record;
        let Some(deleted) = self.ended.last().and_then(|pod| pod.deleted) else { return false };
        let is_update = |entry: &Entry| {
            *entry.fact.change() == Change::Template
                && matches!(&entry.fact.subject, Subject::Object(key) if key == self.workload)
        };
        !matches!(self.origin, Origin::Fault(_)) && chain(record, &record.facts[deleted.fact]).any(is_update)
    }

    /// Whether pods were evicted, by a step or by an autoscaler.
    pub fn is_drain(&self) -> bool {
        let is_of_step = self.model.root(self.fact).step_role() == StepRole::Drain;
        !self.ended.is_empty() && (is_of_step || self.origin == Origin::Autoscaler)
    }

    /// Whether several pods are wanted, and all have ended.
    pub fn takes_all(&self) -> bool {
        let is_all = |level: Level| level.ready == 0 && level.wanted > 1 && self.ended.len() > 1;
        self.level.is_some_and(is_all) && !self.workload.kind().has_pod_per_node()
    }

    /// The name of the node or zone that all ended pods share. `of` gets the number of a node.
    pub fn shared(&self, of: impl Fn(usize) -> &'r str) -> Option<&'r str> {
        let mut places = self.ended.iter().filter_map(|pod| Some(of(pod.bound?.1)));
        let first = places.next()?;
        places.all(|place| place == first).then_some(first)
    }
}

/// Requests that have failed at one pod, in one second.
pub struct Failure<'c, 'r> {
    pub model: &'c Model<'r>,
    pub pod: &'c Pod<'r>,
    pub workload: &'r Key,
    pub spec: Option<&'r PodSpec>,
    /// The end of that second.
    pub at: Time,
    /// Whether nothing listened at the pod's port. Otherwise the requests have timed out.
    pub is_refused: bool,
    /// When the pod's Node was deleted.
    pub node_removed: Option<Time>,
    /// The nearest cause of the failure.
    pub cause: Option<&'r Entry>,
}

impl Failure<'_, '_> {
    /// A proxy follows an endpoint in less time. A later failure has another reason.
    const FOLLOWING: Duration = Duration::from_secs(5);

    pub fn name(&self) -> String {
        path_name(self.workload)
    }

    /// Whether the pod has ended on its deletion, before the clients could know. If no other pod
    /// was ready, they had no choice.
    pub fn is_early_exit(&self) -> bool {
        let (Some(deleted), Some(cause)) = (self.pod.deleted, self.cause) else { return false };
        let level = self.model.levels().all.get(self.workload).and_then(|it| it.gauge.level_at(cause.at));
        matches!(cause.fact.what, What::ContainerExited { .. })
            && level.is_none_or(|level| level.ready > 0)
            && deleted.at <= cause.at
            && self.at < deleted.at + Failure::FOLLOWING + Duration::from_secs(self.sleep().unwrap_or(0))
    }

    /// The seconds of the pod's preStop sleep.
    pub fn sleep(&self) -> Option<u64> {
        let containers = self.spec?.containers.iter();
        containers.filter_map(|container| container.lifecycle.as_ref()?.pre_stop.as_ref()?.sleep_seconds()).max()
    }
}
