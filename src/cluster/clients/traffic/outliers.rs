//! Outlier detection as in Envoy (`config.cluster.v3.OutlierDetection`): a client avoids a pod for
//! a while after several errors in a row.

use clustersim_base::{Duration, SortedMap, Time};
use clustersim_objects::pod::PodIp;

/// When a client ejects a pod.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct OutlierDetection {
    /// The number of failed attempts in a row.
    pub errors: u32,
    /// The length of the first ejection. Each further one lasts this much longer.
    pub eject_for: Duration,
    /// The largest share of ejected pods, in thousandths.
    pub max_ejected_milli: u64,
}

/// Pods return only at a sweep (`interval`).
const SWEEP: Duration = Duration::from_secs(10);
/// The longest ejection, unless the first one is longer (`max_ejection_time`).
const LONGEST: Duration = Duration::from_secs(300);

#[derive(Clone, Default)]
struct Suspect {
    errors: u32,
    ejections: u64,
    ejected_until: Time,
}

/// What one client knows about the pods of its server.
#[derive(Clone)]
pub struct Outliers {
    config: OutlierDetection,
    suspects: SortedMap<PodIp, Suspect>,
}

impl Outliers {
    pub fn new(config: OutlierDetection) -> Outliers {
        Outliers { config, suspects: SortedMap::new() }
    }

    pub fn succeeded(&mut self, pod: PodIp) {
        self.suspects.get_mut(&pod).into_iter().for_each(|suspect| suspect.errors = 0);
    }

    /// Counts a failed attempt at `pod`, one of `all` pods.
    pub fn failed(&mut self, now: Time, pod: PodIp, all: &[PodIp]) {
        let ejected = all.iter().filter(|pod| self.is_ejected(now, **pod)).count() as u64;
        let suspect = self.suspects.entry(pod).or_default();
        if suspect.ejected_until > now {
            return;
        }
        suspect.errors += 1;
        if suspect.errors < self.config.errors {
            return;
        }
        suspect.errors = 0;
        if (ejected + 1) * 1000 <= self.config.max_ejected_milli * all.len() as u64 {
            // Each sweep since its return has forgiven one ejection.
            let forgiven = now.since(suspect.ejected_until).nanos() / SWEEP.nanos();
            suspect.ejections = suspect.ejections.saturating_sub(forgiven) + 1;
            let lasts = (self.config.eject_for * suspect.ejections).min(LONGEST.max(self.config.eject_for));
            suspect.ejected_until = (now + lasts).next_tick(Time::ZERO, SWEEP);
        }
    }

    pub fn is_ejected(&self, now: Time, pod: PodIp) -> bool {
        self.suspects.get(&pod).is_some_and(|suspect| suspect.ejected_until > now)
    }

    pub fn ejects_any(&self, now: Time) -> bool {
        self.suspects.values().any(|suspect| suspect.ejected_until > now)
    }

    /// Removes the ejected pods. If fewer than half would be left, the client uses all of them
    /// (Envoy's panic threshold).
    pub fn avoid(&self, now: Time, pods: &mut Vec<PodIp>) {
        if pods.iter().filter(|pod| self.is_ejected(now, **pod)).count() * 2 <= pods.len() {
            pods.retain(|pod| !self.is_ejected(now, *pod));
        }
    }
}
