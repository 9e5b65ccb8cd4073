//! The order in which pods arrive, and the ranks of nodes, which decide between equal scores. Both
//! are read from a file or drawn as in the study.

use clustersim_base::Name;

use super::go_random::GoRandom;
use super::{MOST_ARRIVALS, Pod};

/// The order of pods, which may contain copies, and of nodes.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct ArrivalOrder {
    pub pods: Vec<PodArrival>,
    /// Indexes of the study's nodes, in order of preference.
    pub nodes: Vec<u32>,
}

/// A pod that arrives.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PodArrival {
    /// Index of the pod in the study.
    pub pod: u32,
    /// Number of the copy, if it is one.
    pub copy: Option<u32>,
}

impl PodArrival {
    /// Finds a pod or a copy by its name. `find` returns the index of an original pod.
    pub fn find(name: &str, find: impl Fn(&str) -> Option<usize>) -> Option<PodArrival> {
        if let Some(pod) = find(name) {
            return Some(PodArrival { pod: pod as u32, copy: None });
        }
        let (original, number) = name.rsplit_once(COPY)?;
        Some(PodArrival { pod: find(original)? as u32, copy: Some(number.parse().ok()?) })
    }

    /// The name of the arriving pod. `pod` is the original's name.
    pub fn name(&self, pod: &Name) -> Name {
        match self.copy {
            None => pod.clone(),
            Some(number) => Name::from(format!("{pod}{COPY}{number}")),
        }
    }
}

/// Separates a pod's name from the number of its copy.
const COPY: &str = "-tuned-";

/// Draws an order with Go's random numbers. It repeats every draw of the study's program, so a seed
/// gives the same order as there.
///
/// The pods are shuffled. Then random pods are removed or copied until they request
/// `load_per_mille` of the capacity. Finally the nodes are permuted. `pods` and nodes must be
/// sorted by name.
pub fn draw(pods: &[Pod], nodes: usize, capacity: i64, load_per_mille: u64, seed: u64) -> ArrivalOrder {
    let mut random = GoRandom::new(seed);
    // The study's program draws one number before it starts.
    random.int63();
    let mut order: Vec<PodArrival> = (0..pods.len() as u32).map(|pod| PodArrival { pod, copy: None }).collect();
    random.shuffle(&mut order);
    let target = (i128::from(capacity) * i128::from(load_per_mille) / 1000) as i64;
    let mut sum: i64 = pods.iter().map(|pod| pod.demand.gpu()).sum();
    if sum > target {
        while sum > target {
            sum -= pods[order.remove(random.index(order.len())).pod as usize].demand.gpu();
        }
    } else if sum < target {
        for copy in 0.. {
            let pod = random.index(pods.len());
            let demand = &pods[pod].demand;
            // The study's program adds the capacity of one GPU here, even if the pod requests
            // several.
            if sum + demand.gpu_milli > target || order.len() >= MOST_ARRIVALS {
                break;
            }
            sum += demand.gpu();
            order.push(PodArrival { pod: pod as u32, copy: Some(copy) });
        }
    }
    // In the study's program, ten client-go reflectors draw their timeouts before the nodes are
    // permuted.
    (0..10).for_each(|_| {
        random.int63();
    });
    let ranks = random.permutation(nodes);
    let mut by_rank = vec![0; nodes];
    for (node, rank) in ranks.into_iter().enumerate() {
        by_rank[rank] = node as u32;
    }
    ArrivalOrder { pods: order, nodes: by_rank }
}
