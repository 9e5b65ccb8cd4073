//! Node-pressure eviction: which pods a kubelet ends when its node is short of a resource (k/k
//! `pkg/kubelet/eviction`). [`Pressures::observe`] is one pass of upstream's `synchronize`.

mod manager;
mod rank;
mod thresholds;
#[cfg(test)]
mod upstream_cases;

use clustersim_base::{Duration, Time};
pub(super) use manager::{EvictionManager, Pods};
pub(super) use rank::{Candidate, message, rank};
pub use thresholds::{Amount, Observation, Observations, Pressure, Resource, Signal, Threshold};

/// When pods are evicted because the node lacks memory, storage, inodes or process numbers. Amounts
/// are in bytes. The defaults are upstream's (`apis/config/v1beta1/defaults_linux.go`,
/// DefaultEvictionHard).
#[derive(Clone, Debug, PartialEq)]
pub struct Settings {
    /// Evict while less than this is available. 0 switches it off. Default 100 MiB.
    pub hard_memory: u64,
    /// Evict while a smaller share than this of the node's local storage is available, in
    /// thousandths. 0 switches it off. Default 100.
    pub hard_storage_per_mille: u64,
    /// Evict while images leave a smaller share than this of their disk. Default 150.
    pub hard_images_per_mille: u64,
    /// The same for the inodes of the local storage. Default 50.
    pub hard_inodes_per_mille: u64,
    /// Evict while fewer process numbers than this are available. Default 0: off.
    pub hard_pids: u64,
    /// Evict when less than this has been available for the grace period. Default 0: off.
    pub soft_memory: u64,
    pub soft_grace_period: Duration,
    /// How much more than a threshold must be available before evictions end. Default 0.
    pub minimum_reclaim: u64,
    /// How long a node stays under pressure after the last sign of it. Default 5 min.
    pub transition_period: Duration,
    /// The longest grace period of a pod that the soft threshold evicts. Default 0 s.
    pub max_pod_grace_period: Duration,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            hard_memory: 100 << 20,
            hard_storage_per_mille: 100,
            hard_images_per_mille: 150,
            hard_inodes_per_mille: 50,
            hard_pids: 0,
            soft_memory: 0,
            soft_grace_period: Duration::ZERO,
            minimum_reclaim: 0,
            transition_period: Duration::from_secs(300),
            max_pod_grace_period: Duration::ZERO,
        }
    }
}

impl Settings {
    /// The thresholds. The hard one also limits all pods together (`helpers.go`,
    /// addAllocatableThresholds).
    pub fn thresholds(&self) -> Vec<Threshold> {
        let amount = |bytes: u64| Amount::Quantity(i64::try_from(bytes).unwrap_or(i64::MAX));
        let hard = |signal| Threshold::hard(signal, amount(self.hard_memory));
        let soft = Threshold {
            grace_period: Some(self.soft_grace_period),
            ..Threshold::hard(Signal::MemoryAvailable, amount(self.soft_memory))
        };
        let of_memory = [hard(Signal::MemoryAvailable), hard(Signal::AllocatableMemoryAvailable), soft]
            .map(|threshold| Threshold { min_reclaim: amount(self.minimum_reclaim), ..threshold });
        // In billionths.
        let share = |per_mille: u64| Amount::Share(i64::try_from(per_mille).unwrap_or(1000) * 1_000_000);
        let others = [
            Threshold::hard(Signal::NodeFsAvailable, share(self.hard_storage_per_mille)),
            Threshold::hard(Signal::ImageFsAvailable, share(self.hard_images_per_mille)),
            Threshold::hard(Signal::NodeFsInodesFree, share(self.hard_inodes_per_mille)),
            Threshold::hard(Signal::PidAvailable, amount(self.hard_pids)),
        ];
        let is_given = |threshold: &Threshold| !matches!(threshold.below, Amount::Quantity(0) | Amount::Share(0));
        of_memory.into_iter().chain(others).filter(is_given).collect()
    }
}

/// What a kubelet remembers from one pass to the next.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Pressures {
    /// The thresholds that are met, and since when.
    met: Vec<(Threshold, Time)>,
    /// The thresholds in `met` whose grace period is over.
    acting: Vec<Threshold>,
    /// When each kind of pressure was last seen.
    seen: Vec<(Pressure, Time)>,
    /// What the kubelet reports, and by which it admits pods.
    pub reported: Pressure,
}

impl Pressures {
    /// One pass. Returns the threshold for which a pod is to be evicted.
    pub fn observe(&mut self, settings: &Settings, observed: &Observations, now: Time) -> Option<Threshold> {
        let mut met = thresholds::met(&settings.thresholds(), observed, false);
        let unresolved = thresholds::met(&self.acting, observed, true);
        met.extend(unresolved.into_iter().filter(|threshold| !met.contains(threshold)).collect::<Vec<_>>());
        let since = |threshold: Threshold| {
            let known = self.met.iter().find(|(known, _)| *known == threshold);
            (threshold, known.map_or(now, |(_, since)| *since))
        };
        let met: Vec<(Threshold, Time)> = met.into_iter().map(since).collect();
        self.report(Pressure::of(&met.iter().map(|(threshold, _)| *threshold).collect::<Vec<_>>()), settings, now);
        let acting = met.iter().filter(|(threshold, since)| thresholds::acts(threshold, *since, now));
        self.acting = acting.map(|(threshold, _)| *threshold).collect();
        self.met = met;
        let mut acting = self.acting.clone();
        thresholds::sort(&mut acting);
        acting.first().copied()
    }

    /// Whether no threshold is met and no pressure is reported.
    pub fn is_over(&self) -> bool {
        self.met.is_empty() && self.reported == Pressure::default()
    }

    /// Updates the reported pressure. Each kind lasts for the transition period after it was last
    /// seen.
    fn report(&mut self, seen: Pressure, settings: &Settings, now: Time) {
        self.seen.push((seen, now));
        self.seen.retain(|(seen, at)| *seen != Pressure::default() && now.since(*at) < settings.transition_period);
        let any = |holds: fn(&Pressure) -> bool| self.seen.iter().any(|(seen, _)| holds(seen));
        self.reported =
            Pressure { memory: any(|seen| seen.memory), disk: any(|seen| seen.disk), pid: any(|seen| seen.pid) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn memory(available: i64) -> Observations {
        Observations::from([(Signal::MemoryAvailable, Observation { available: available << 20, capacity: 1 << 30 })])
    }

    #[test]
    fn a_soft_threshold_acts_after_its_grace_period_and_pressure_lasts_for_the_transition_period() {
        let settings = Settings {
            hard_memory: 0,
            soft_memory: 300 << 20,
            soft_grace_period: Duration::from_secs(60),
            minimum_reclaim: 50 << 20,
            ..Settings::default()
        };
        let mut pressures = Pressures::default();
        let mut passes = Vec::new();
        for (second, available) in
            [(0, 400), (10, 299), (60, 200), (70, 200), (80, 320), (90, 351), (379, 400), (380, 400)]
        {
            let evicts = pressures.observe(&settings, &memory(available), Time::from_secs(second)).is_some();
            passes.push((second, evicts, pressures.reported.memory));
        }
        let wanted = [
            (0, false, false),
            (10, false, true),
            (60, false, true),
            (70, true, true),
            (80, true, true),
            (90, false, true),
            (379, false, true),
            (380, false, false),
        ];
        assert_eq!(passes, wanted);
    }

    #[test]
    fn the_message_names_the_containers_that_use_more_than_they_request() {
        let pod = serde_json::from_value(serde_json::json!({"spec": {"containers": [
            {"name": "greedy", "image": "x", "resources": {"requests": {"memory": "256Mi"}}},
            {"name": "modest", "image": "x", "resources": {"requests": {"memory": "1Gi"}}}]}}));
        let pod: clustersim_objects::Pod = pod.expect("a pod");
        let threshold = Threshold::hard(Signal::MemoryAvailable, Amount::Quantity(100 << 20));
        assert_eq!(
            message(&threshold, &memory(91), &pod, &[("greedy", 900 << 20), ("modest", 1 << 30)]),
            "The node was low on resource: memory. Threshold quantity: 100Mi, available: 91Mi. \
             Container greedy was using 900Mi, request is 256Mi, has larger consumption of memory. "
        );
    }
}
