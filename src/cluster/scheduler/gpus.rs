//! The GPUs of a node and the pods that use them. This is the state of a device plugin that can
//! share GPUs, as the scheduler sees it.
//!
//! A pod requests thousandths of GPUs as an extended resource ([`GPU_RESOURCE`]). Less than 1000 is
//! a share of one GPU, otherwise the pod gets whole GPUs. The API only counts the sum. Which GPU a
//! pod gets follows from the order in which the pods were added to the node. A share goes to the
//! GPU with the least free capacity that is sufficient. Whole GPUs are the first free ones.
//!
//! A scheduler that restarts adds the pods in the order of their names, so it may assign them to
//! other GPUs. This only affects which other pods fit.
//!
//! Invariant: removing a pod frees the GPUs that it was given (`NodeInfo::remove_pod`).

use clustersim_objects::Key;

use super::pods::Amounts;
use super::policies::{Demand, Devices, FreeResources, GPU_RESOURCE, MOST_GPUS, Models, WHOLE_GPU};

/// The GPUs of one node and their users.
#[derive(Clone, Debug)]
pub struct Gpus {
    cards: FreeResources,
    taken: Vec<(Key, Demand, Devices)>,
}

impl Default for Gpus {
    fn default() -> Gpus {
        Gpus { cards: FreeResources::new(0, 0, 0, 0, 0), taken: Vec::new() }
    }
}

impl Gpus {
    /// Updates the number of GPUs. If it has changed, all pods are assigned again in their original
    /// order.
    pub fn set_node(&mut self, allocatable: &Amounts) {
        let count = (allocatable.scalar(GPU_RESOURCE) / WHOLE_GPU).clamp(0, MOST_GPUS as i64) as usize;
        if count == self.cards.free().len() {
            return;
        }
        self.cards = FreeResources::new(0, 0, 0, count, 0);
        for (_, demand, devices) in &mut self.taken {
            *devices = take(&mut self.cards, demand);
        }
    }

    pub fn add(&mut self, pod: &Key, requests: &Amounts) {
        let demand = demand_of(requests);
        if demand.gpus > 0 {
            let devices = take(&mut self.cards, &demand);
            self.taken.push((pod.clone(), demand, devices));
        }
    }

    pub fn remove(&mut self, pod: &Key) {
        if let Some(at) = self.taken.iter().position(|(key, ..)| key == pod) {
            let (_, demand, devices) = self.taken.remove(at);
            self.cards.release(&only_gpus(&demand), devices);
        }
    }

    /// The machine's GPUs together with the other free resources of the node.
    pub fn with(&self, cpu: (i64, i64), memory: (i64, i64), pods: i64, model: u8) -> FreeResources {
        self.cards.with_rest(cpu, memory, pods, model)
    }

    pub fn fit(&self, demand: &Demand) -> bool {
        self.cards.gpus_fit(&Demand { models: Models::ANY, ..*demand })
    }
}

/// Assigns GPUs to a pod. The pod gets none if it does not fit. That can happen when a pod was
/// bound without a check.
fn take(cards: &mut FreeResources, demand: &Demand) -> Devices {
    let demand = only_gpus(demand);
    let devices =
        if cards.gpus_fit(&demand) { cards.devices(&demand, || cards.tightest(&demand)) } else { Devices::default() };
    cards.place(&demand, devices);
    devices
}

fn only_gpus(demand: &Demand) -> Demand {
    Demand { cpu: 0, memory: 0, models: Models::ANY, ..*demand }
}

/// The GPU demand of a pod with these requests. Required GPU models are not included, because they
/// are part of the node affinity.
pub fn demand_of(requests: &Amounts) -> Demand {
    let milli = requests.scalar(GPU_RESOURCE);
    let gpus = if milli > 0 { (milli - 1) / WHOLE_GPU + 1 } else { 0 };
    let gpu_milli = if gpus > 1 { WHOLE_GPU } else { milli.max(0) };
    Demand {
        cpu: requests.cpu,
        memory: requests.memory,
        gpus: gpus.min(i64::from(u16::MAX)) as usize,
        gpu_milli,
        models: Models::ANY,
    }
}

#[cfg(test)]
mod tests {
    use clustersim_base::Name;

    use super::*;

    fn asks(milli: i64) -> Amounts {
        Amounts { scalars: vec![(Name::new(GPU_RESOURCE), milli)], ..Amounts::default() }
    }

    fn free(gpus: &Gpus) -> Vec<i16> {
        gpus.cards.free().to_vec()
    }

    #[test]
    fn shares_fill_a_gpu_and_a_removed_pod_frees_its_own() {
        let mut gpus = Gpus::default();
        gpus.set_node(&asks(3_000));
        let pod = |name: &str| Key::pod("default", name);
        for (name, milli) in [("a", 400), ("b", 500), ("c", 1000), ("d", 300)] {
            gpus.add(&pod(name), &asks(milli));
        }
        assert_eq!(free(&gpus), [100, 0, 700]);
        assert!(
            gpus.fit(&demand_of(&asks(700))) && !gpus.fit(&demand_of(&asks(800))),
            "800 are free in total but not on one GPU"
        );
        gpus.remove(&pod("a"));
        assert_eq!(free(&gpus), [500, 0, 700]);
        gpus.remove(&pod("c"));
        gpus.remove(&pod("nobody"));
        assert_eq!(free(&gpus), [500, 1000, 700]);
    }

    #[test]
    fn a_pod_that_requests_more_gpus_than_its_node_has_gets_none() {
        let mut gpus = Gpus::default();
        gpus.set_node(&asks(16_000));
        for (name, milli) in [("a", 17_000), ("b", i64::MAX)] {
            let pod = Key::pod("default", name);
            assert!(!gpus.fit(&demand_of(&asks(milli))));
            gpus.add(&pod, &asks(milli));
            assert_eq!(free(&gpus), [1000; 16]);
            gpus.remove(&pod);
            assert_eq!(free(&gpus), [1000; 16]);
        }
    }

    #[test]
    fn pods_get_their_gpus_when_their_node_is_added_later() {
        let mut gpus = Gpus::default();
        gpus.add(&Key::pod("default", "a"), &asks(600));
        gpus.add(&Key::pod("default", "b"), &asks(2_000));
        gpus.set_node(&asks(4_000));
        assert_eq!(free(&gpus), [400, 0, 0, 1000]);
        gpus.remove(&Key::pod("default", "b"));
        assert_eq!(free(&gpus), [400, 1000, 1000, 1000]);
    }
}
