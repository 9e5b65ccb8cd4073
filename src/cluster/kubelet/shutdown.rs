//! Graceful node shutdown (k/k `pkg/kubelet/nodeshutdown`). A machine that is about to shut down
//! waits for its kubelet. The kubelet reports the node as not ready, accepts no more pods, and ends
//! its pods in groups: pods with a lower priority first. Then it exits, and the machine goes on.

use std::collections::VecDeque;

use clustersim_base::{Cause, Duration, Order, Time};
use clustersim_objects::{PriorityClass, Uid};
use clustersim_protocol::wire::reasons::Decision;

use super::Env;
use super::admission::PodFailure;
use super::pod_manager::PodManager;

/// How long a shutdown waits for pods.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Settings {
    /// The time for all pods. Default 0 s: the machine does not wait for its pods.
    pub grace_period: Duration,
    /// The part of it that is reserved for pods that the node or the cluster needs. Default 0 s.
    pub critical_pods: Duration,
    /// The time for each group, with the lowest priority in it. If there are any, they replace the
    /// two other settings.
    pub by_priority: Vec<(i64, Duration)>,
}

impl Settings {
    /// The groups in the order in which they end: the lowest priority of each, and its time. Empty
    /// if shutdowns don't wait.
    fn groups(&self) -> Vec<(i64, Duration)> {
        let mut groups = self.by_priority.clone();
        if groups.is_empty() && self.grace_period > Duration::ZERO && self.critical_pods <= self.grace_period {
            let critical = PriorityClass::SYSTEM.iter().map(|(_, value)| *value).min().unwrap_or(i64::MAX);
            groups = vec![(0, self.grace_period.saturating_sub(self.critical_pods)), (critical, self.critical_pods)];
        }
        groups.order();
        groups
    }

    /// The longest time for which a shutdown waits.
    pub fn total(&self) -> Duration {
        self.groups().iter().fold(Duration::ZERO, |total, (_, period)| total + *period)
    }
}

/// The group of a pod: the last one whose priority it reaches, or the first.
fn group_of(groups: &[(i64, Duration)], priority: i64) -> usize {
    groups.iter().rposition(|(least, _)| *least <= priority).unwrap_or(0)
}

/// A shutdown in progress.
#[derive(Clone)]
pub(super) struct Shutdown {
    /// The groups that have not been asked to end yet.
    rest: VecDeque<(Duration, Vec<Uid>)>,
    /// The group that is ending, and until when the kubelet waits for it. `NEVER` after the last
    /// one.
    ending: (Vec<Uid>, Time),
    cause: Cause,
}

impl Shutdown {
    /// Assigns the running pods to their groups.
    pub fn new(pods: &PodManager, env: &Env) -> Shutdown {
        let groups = env.config.shutdown.groups();
        let mut rest: VecDeque<(Duration, Vec<Uid>)> = groups.iter().map(|(_, period)| (*period, Vec::new())).collect();
        for pod in pods.admitted() {
            if let Some((_, group)) = rest.get_mut(group_of(&groups, pod.spec.priority.unwrap_or(0))) {
                group.push(pod.meta.uid.clone());
            }
        }
        Shutdown { rest, ending: (Vec::new(), env.now), cause: env.out.cause() }
    }

    pub fn deadline(&self) -> Time {
        self.ending.1
    }

    /// Ends the next group when the last one is gone or its time is over. After the last group, the
    /// process exits.
    pub fn wake(&mut self, pods: &mut PodManager, env: &mut Env) {
        let now = env.now;
        let message = "Pod was terminated in response to imminent node shutdown.";
        let is_over = |(group, until): &(Vec<Uid>, Time), pods: &PodManager| {
            *until != Time::NEVER && (now >= *until || group.iter().all(|pod| pods.has_reported_end(pod)))
        };
        while is_over(&self.ending, &*pods) {
            env.out.because(self.cause);
            let Some((period, group)) = self.rest.pop_front() else {
                self.ending.1 = Time::NEVER;
                return env.out.exit();
            };
            for pod in &group {
                pods.with_worker(pod, env, |worker, shared, env| {
                    worker.end(PodFailure::new("Terminated", message), Decision::Ended, period, shared, env);
                });
            }
            self.ending = (group, env.now + period);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pods_end_in_groups_by_priority() {
        let seconds = Duration::from_secs;
        let settings = Settings { grace_period: seconds(30), critical_pods: seconds(10), by_priority: Vec::new() };
        let groups = settings.groups();
        assert_eq!(groups, [(0, seconds(20)), (2_000_000_000, seconds(10))]);
        assert_eq!(
            [-5, 0, 1_999_999_999, 2_000_000_000, 2_000_001_000].map(|it| group_of(&groups, it)),
            [0, 0, 0, 1, 1]
        );
        assert_eq!(settings.total(), seconds(30));
        assert_eq!(Settings::default().groups(), []);
        let by_priority = vec![(100_000, seconds(10)), (0, seconds(60)), (10_000, seconds(180))];
        let groups = Settings { by_priority, ..settings }.groups();
        assert_eq!(groups, [(0, seconds(60)), (10_000, seconds(180)), (100_000, seconds(10))]);
        assert_eq!([-1, 9_999, 10_000, 99_999, 100_001].map(|it| group_of(&groups, it)), [0, 0, 1, 1, 2]);
    }
}
