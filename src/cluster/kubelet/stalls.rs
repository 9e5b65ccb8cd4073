//! Finds pods that wait although nothing will wake their worker, for invariant checks.
//!
//! A worker goes on after a timer, an answer of the API server or of the container runtime, or the
//! exit of a container. If it has something to do, one of these must be on its way.

use std::fmt;

use clustersim_base::Time;
use clustersim_objects::{Key, Kind};

use super::pod_manager::PodManager;
use super::pod_worker::{Observed, Operation, PodWorker, Sandbox, Stage, State, Stop, pod_of};
use super::{Config, Kubelet};

/// What a kubelet should do for a pod, and never will.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PodStall {
    Admit,
    Pull,
    Start,
    Stop,
    Report,
    Wake,
}

impl fmt::Display for PodStall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            PodStall::Admit => "admit",
            PodStall::Pull => "pull the image of",
            PodStall::Start => "start",
            PodStall::Stop => "stop",
            PodStall::Report => "report the status of",
            PodStall::Wake => "handle a timer of",
        })
    }
}

impl Kubelet {
    /// The first pod that has stalled. `now` is the clock of the node.
    pub fn stalled_pod(&self, now: Time) -> Option<(&Key, PodStall)> {
        let active = self.active.as_ref()?;
        let (pods, runtime) = (&active.pods, &active.runtime);
        // Every worker catches up when the runtime responds again.
        let is_held = runtime.is_unresponsive() || runtime.sync_loop_blocked(now) || !pods.shared.deferred.is_empty();
        if !pods.started || is_held {
            return None;
        }
        let is_unknown = |key: &Key, uid| {
            !pods.workers.contains_key(uid) && pods.preemptions.iter().all(|waiting| waiting.stored.key != *key)
        };
        let mut bound = self.session.cache().list(Kind::Pod).map(|(key, stored)| (key, pod_of(&stored.object)));
        let unknown = bound.find(|(key, pod)| !pod.is_mirror() && is_unknown(key, &pod.meta.uid));
        unknown.map(|(key, _)| (key, PodStall::Admit)).or_else(|| {
            pods.workers.values().find_map(|worker| Some((&worker.stored.key, worker.stall(now, pods, &self.config)?)))
        })
    }
}

impl PodWorker {
    fn stall(&self, now: Time, pods: &PodManager, config: &Config) -> Option<PodStall> {
        if self.deadline(now, false) < self.wake_at {
            return Some(PodStall::Wake);
        }
        // An overdue timer is on its way, too.
        let has_timer = self.wake_at != Time::NEVER;
        let is_reported = self.removed || self.reporting || has_timer;
        let is_left_over = self.stage == Stage::Terminated && self.pod().meta.is_deleting();
        if !is_reported && (is_left_over || self.changed_status(now).is_some()) {
            return Some(PodStall::Report);
        }
        if let Operation::Pull(_) = self.operation {
            return (!pods.shared.images.is_pulling(self.uid(), config)).then_some(PodStall::Pull);
        }
        if self.operation != Operation::None || self.sandbox == Sandbox::Stopping {
            return None;
        }
        match self.stage {
            Stage::Sync if self.pod().meta.is_deleting() => Some(PodStall::Stop),
            Stage::Sync => (!has_timer && !self.is_left_unhealthy() && self.could_start()).then_some(PodStall::Start),
            Stage::Terminating => {
                let is_stopping = self.containers.iter().any(|it| !matches!(it.stop, Stop::No | Stop::Queued));
                (!is_stopping).then_some(PodStall::Stop)
            }
            Stage::Terminated => None,
        }
    }

    /// Whether a container is missing that waits neither for a volume nor for an init container.
    fn could_start(&self) -> bool {
        let record = |index: u16| &self.containers[usize::from(index)];
        let holds_others = |index: u16| self.spec(index).1 && self.is_running(index) && !record(index).started;
        let is_missing = |index: u16| match record(index).state {
            State::Absent | State::Starting => !self.is_regular_init(index),
            State::Exited => record(index).observed != Observed::Exited || self.is_restarted(index),
            State::Running => false,
        };
        let waits_for_volume = self.pending_volumes.as_ref().is_some_and(|volumes| volumes.is_asking());
        !waits_for_volume && !self.indexes().any(holds_others) && self.indexes().any(is_missing)
    }
}
