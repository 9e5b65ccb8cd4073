//! Measures the fragmentation of a node: how much of its free GPU capacity the expected pods can't
//! use. This is the measure of the study.

use clustersim_base::Order;

use super::{Demand, FreeResources, Models};

/// The most frequent kinds of pods of a workload, each with its frequency.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Typical {
    kinds: Vec<Kind>,
    /// The distinct amounts that these kinds request from a single GPU.
    amounts: Vec<i64>,
}

#[derive(Clone, PartialEq, Debug)]
struct Kind {
    cpu: i64,
    gpus: usize,
    models: Models,
    frequency: f64,
    /// Index in [`Typical::amounts`].
    amount: usize,
}

/// The most frequent kinds are used until they cover this share of all pods, in percent.
const COVERED_PERCENT: usize = 95;

/// Free GPU capacity that a kind of pod can't use, by reason.
#[derive(Default)]
struct Unusable {
    /// Neither CPU nor GPUs are sufficient.
    both: f64,
    /// The GPUs are not sufficient, or some of them have too little free capacity.
    gpu: f64,
    /// The CPU is not sufficient.
    cpu: f64,
    /// The pod requests no GPU. The CPU is sufficient, or not.
    no_gpu: f64,
    no_gpu_no_cpu: f64,
    /// The pod does not accept the GPU model.
    model: f64,
}

impl Typical {
    /// The typical kinds of a workload. Memory is ignored.
    pub fn from_demands(pods: &[Demand]) -> Typical {
        let mut counts = clustersim_base::SortedMap::new();
        for pod in pods {
            *counts.entry((pod.cpu, pod.gpu_milli, pod.gpus, pod.models)).or_insert(0usize) += 1;
        }
        let mut kinds: Vec<_> = counts.into_iter().map(|(kind, count)| (count, kind)).collect();
        // The most frequent kind first. Between equal frequencies, the larger kind first.
        kinds.order_by(|a, b| b.cmp(a));
        let mut taken = 0;
        let enough = kinds.iter().position(|(count, _)| {
            taken += count;
            taken * 100 >= COVERED_PERCENT * pods.len()
        });
        kinds.truncate(enough.map_or(0, |last| last + 1));
        let mut typical = Typical::default();
        for (count, (cpu, gpu_milli, gpus, models)) in kinds {
            let known = typical.amounts.iter().position(|amount| *amount == gpu_milli);
            let amount = known.unwrap_or_else(|| {
                typical.amounts.push(gpu_milli);
                typical.amounts.len() - 1
            });
            typical.kinds.push(Kind { cpu, gpus, models, frequency: count as f64 / taken as f64, amount });
        }
        typical
    }

    /// The number of kinds.
    pub fn len(&self) -> usize {
        self.kinds.len()
    }

    pub fn is_empty(&self) -> bool {
        self.kinds.is_empty()
    }

    /// Free GPU capacity of the node that typical pods can't use, in thousandths of GPUs.
    ///
    /// The sums are computed in the study's order. Scores are truncated to integers, so even the
    /// last bit can decide between nodes.
    pub fn fragment(&self, node: &FreeResources) -> f64 {
        let free = node.free_gpu() as f64;
        // For each amount: the number of GPUs with enough free capacity, and the free capacity of
        // the others.
        let mut room = [(0usize, 0i64); MAX_AMOUNTS];
        let shared = self.amounts.len() <= MAX_AMOUNTS;
        if shared {
            for (amount, room) in self.amounts.iter().zip(&mut room) {
                *room = room_for(node, *amount);
            }
        }
        let mut unusable = Unusable::default();
        for kind in &self.kinds {
            let has_cpu = node.cpu >= kind.cpu;
            if kind.gpus == 0 {
                *(if has_cpu { &mut unusable.no_gpu } else { &mut unusable.no_gpu_no_cpu }) += kind.frequency * free;
                continue;
            }
            if !kind.models.accepts(node.model) {
                unusable.model += kind.frequency * free;
                continue;
            }
            let (fitting, too_small) =
                if shared { room[kind.amount] } else { room_for(node, self.amounts[kind.amount]) };
            match (fitting >= kind.gpus, has_cpu) {
                (true, true) => unusable.gpu += kind.frequency * too_small as f64,
                (true, false) => unusable.cpu += kind.frequency * free,
                (false, true) => unusable.gpu += kind.frequency * free,
                (false, false) => unusable.both += kind.frequency * free,
            }
        }
        unusable.both + unusable.gpu + unusable.cpu + unusable.no_gpu + unusable.no_gpu_no_cpu + unusable.model
    }
}

/// Up to this number of amounts, the free capacity is computed once per node.
const MAX_AMOUNTS: usize = 64;

fn room_for(node: &FreeResources, amount: i64) -> (usize, i64) {
    node.free().iter().fold((0, 0), |(fitting, too_small), free| {
        if i64::from(*free) >= amount { (fitting + 1, too_small) } else { (fitting, too_small + i64::from(*free)) }
    })
}
