//! The time that a pod waits for images after its first container has started.
//!
//! The kubelet pulls each image just before it starts its container. So with an init container or
//! a sidecar, the pull of the main image falls into the time that looks like the pod's own start.

use std::ops::Range;

use clustersim_base::{Duration, Map, Time};
use clustersim_objects::Key;

use crate::model::{Model, Pod};

/// For each name of a pod, the times in which it has waited for a pull.
pub(crate) type Pulls = Map<Key, Vec<Range<Time>>>;

impl Model<'_> {
    /// How long a pod has waited for pulls between its first start and its first readiness.
    pub fn late_pulls(&self, pod: &Pod) -> Duration {
        let Some(started) = pod.started else { return Duration::ZERO };
        let ready = pod.ready.or(pod.removed).unwrap_or(self.end);
        let pulls = self.pulls.get_or_init(|| self.index_pulls()).get(pod.key);
        time_within(pulls.map_or(&[], Vec::as_slice), started..ready)
    }

    fn index_pulls(&self) -> Pulls {
        let mut pulls = Pulls::default();
        for pull in &self.record.images.transfers {
            for pod in &pull.pods {
                pulls.entry(pod.clone()).or_default().push(pull.begun - pull.waited..pull.ended.unwrap_or(self.end));
            }
        }
        pulls
    }
}

fn time_within(pulls: &[Range<Time>], window: Range<Time>) -> Duration {
    let mut sum = Duration::ZERO;
    for pull in pulls {
        sum += pull.end.min(window.end).since(pull.start.max(window.start));
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_part_of_a_pull_after_the_first_start_counts() {
        let time = |from, until| Time::from_secs(from)..Time::from_secs(until);
        let pulls = [time(0, 8), time(9, 12), time(20, 25), time(38, 50), time(60, 70)];
        assert_eq!(time_within(&pulls, time(10, 40)), Duration::from_secs(2 + 5 + 2));
    }
}
