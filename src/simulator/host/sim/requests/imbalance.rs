//! Notices when some pods of a Service are overloaded and others are idle, because clients keep
//! their connections.

use clustersim_base::{Duration, Map, Time};
use clustersim_objects::Key;
use clustersim_objects::pod::PodIp;

use crate::engine::record::Imbalance;

/// The shortest time over which the requests of pods are compared.
const WINDOW: Duration = Duration::from_secs(5);

/// A pod is idle if the busiest one gets at least this many times its requests. Our choice.
const FACTOR: u64 = 10;

/// The requests of each pod since they were last compared.
#[derive(Clone, Default)]
pub(in crate::host::sim) struct Loads {
    requests: Map<PodIp, u64>,
    /// When the pods of each Service were last compared, and which ones it had.
    compared: Map<Key, (Time, Vec<PodIp>)>,
}

impl Loads {
    pub fn count(&mut self, pod: PodIp) {
        *self.requests.entry(pod).or_default() += 1;
    }

    pub fn is_due(&self, now: Time, service: &Key) -> bool {
        self.compared.get(service).is_none_or(|(at, _)| now >= *at + WINDOW)
    }

    /// Compares the pods that the Service has had since the last comparison.
    pub fn compare(&mut self, now: Time, service: &Key, pods: Vec<PodIp>) -> Option<Imbalance> {
        let earlier = self.compared.get(service).map_or(&[][..], |(_, pods)| pods);
        let taken = pods.iter().map(|pod| (pod, self.requests.remove(pod).unwrap_or(0)));
        let loads: Vec<u64> = taken.filter(|(pod, _)| earlier.contains(pod)).map(|(_, requests)| requests).collect();
        self.compared.insert(service.clone(), (now, pods));
        let most = *loads.iter().max().filter(|most| **most >= FACTOR)?;
        let idle = || loads.iter().filter(|requests| **requests * FACTOR <= most);
        let (requests_of_idle, idle) = (idle().sum(), idle().count() as u64);
        (idle > 0).then_some(Imbalance { busy: loads.len() as u64 - idle, idle, requests_of_idle })
    }
}
