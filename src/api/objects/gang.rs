//! Pods that do one piece of work together, and the checkpoints of such work.

use clustersim_base::{Duration, Name};
use serde::{Deserialize, Serialize};

use crate::{Pod, job_set, leader_worker_set};

pub const GANG_ANNOTATION: &str = "clustersim.io/gang";
pub const GANG_SIZE_ANNOTATION: &str = "clustersim.io/gang-size";

/// The gang of a pod, whatever has made it: a trace, a JobSet, a LeaderWorkerSet or a PodGroup.
#[derive(Clone, Debug, PartialEq)]
pub struct Gang {
    /// It is unique within a namespace.
    pub name: Name,
    /// The number of its pods. 0 if the pod does not tell.
    pub size: u32,
}

impl Gang {
    pub fn of(pod: &Pod) -> Option<Gang> {
        let name = pod.meta.annotation(GANG_ANNOTATION).or(pod.meta.label(job_set::NAME_LABEL));
        let name = name.or(leader_worker_set::leader_of(pod)).cloned();
        let size = pod.meta.annotation(GANG_SIZE_ANNOTATION).and_then(|size| size.parse().ok());
        Some(Gang { name: name.or_else(|| pod.spec.pod_group().map(Name::new))?, size: size.unwrap_or(0) })
    }
}

impl crate::PodSpec {
    /// The entries of `resourceClaims`.
    pub fn resource_claims(&self) -> &[serde_json::Value] {
        self.rest.get("resourceClaims").and_then(|claims| claims.as_array()).map_or(&[], Vec::as_slice)
    }

    /// The name of the PodGroup with which the pod is scheduled.
    pub fn pod_group(&self) -> Option<&str> {
        self.rest.get("schedulingGroup")?["podGroupName"].as_str()
    }
}

/// How a job saves its work, and what it pays to go on after an interruption.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoints {
    /// The work between two checkpoints. `None`: the job saves nothing.
    pub every: Option<Duration>,
    /// The pause of the work for one checkpoint.
    pub takes: Duration,
    /// The time from the start of a later attempt until its work goes on.
    pub restart: Duration,
}

/// The work that one attempt has done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The part that an interruption does not lose.
    pub saved: Duration,
    pub done: Duration,
}

impl Checkpoints {
    /// How long an attempt runs for this much work. No checkpoint follows the last piece.
    pub fn time_for(&self, work: Duration, is_restart: bool) -> Duration {
        let saves = self.every.map_or(0, |every| work.nanos().saturating_sub(1) / every.nanos().max(1));
        self.start_up(is_restart) + work + self.takes * saves
    }

    pub fn progress(&self, ran_for: Duration, is_restart: bool) -> Progress {
        let working = ran_for.saturating_sub(self.start_up(is_restart));
        let Some(every) = self.every else { return Progress { saved: Duration::ZERO, done: working } };
        let period = (every + self.takes).nanos().max(1);
        let saved = every * (working.nanos() / period);
        Progress { saved, done: saved + Duration::from_nanos(working.nanos() % period).min(every) }
    }

    fn start_up(&self, is_restart: bool) -> Duration {
        if is_restart { self.restart } else { Duration::ZERO }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_attempt_saves_only_the_checkpoints_that_it_has_finished() {
        let seconds = Duration::from_secs;
        let checkpoints = Checkpoints { every: Some(seconds(100)), takes: seconds(10), restart: seconds(5) };
        assert_eq!([100, 101, 300].map(|work| checkpoints.time_for(seconds(work), true).as_secs()), [105, 116, 325]);
        for (ran_for, saved, done) in [(3, 0, 0), (104, 0, 99), (114, 0, 100), (115, 100, 100), (325, 200, 300)] {
            let expected = Progress { saved: seconds(saved), done: seconds(done) };
            assert_eq!(checkpoints.progress(seconds(ran_for), true), expected, "{ran_for}");
        }
        assert_eq!(Checkpoints::default().progress(seconds(7), true), Progress { saved: seconds(0), done: seconds(7) });
    }
}
