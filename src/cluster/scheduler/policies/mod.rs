//! Placement policies that a scenario can use instead of the default scores. They choose a node for
//! a pod, and the node's GPUs.
//!
//! Most are from a study of fragmentation in GPU clusters (Weng et al., "Beware of Fragmentation",
//! USENIX ATC 2023): random, dot product, GPU clustering, GPU packing, best fit and fragmentation
//! gradient descent. Bin packing and worst fit are additions.
//!
//! A policy is a pure function of the pod's requests ([`Demand`]) and the node's free resources
//! ([`FreeResources`]). The study ([`study`](super::study)) places whole traces with it, and the
//! simulated scheduler scores nodes with it ([`plugins`](super::plugins)). To add one, write a file
//! in this module, add it to [`POLICIES`], and add its name to the scenario format: a variant of
//! `file::Policy` and its arm in `lower/cluster/policy.rs`.
//!
//! Floating-point numbers are only used where the study's formulas have them, in the same order of
//! operations. Scores are truncated to integers, so a difference in the last bit could change the
//! chosen node.
//!
//! Not modelled: scores that depend on more than one node.

mod best_fit;
mod bin_packing;
mod dot_product;
mod fragmentation;
mod fragmentation_descent;
mod gpu_clustering;
mod gpu_packing;
mod random;
mod weighted;
mod worst_fit;

#[cfg(test)]
mod tests;

use clustersim_base::Stream;
pub use fragmentation::Typical;

/// The highest score. The lowest is 0.
pub const BEST: i64 = 100;

/// Capacity of one GPU, in thousandths.
pub const WHOLE_GPU: i64 = 1000;

/// The extended resource for GPUs, in thousandths. The name has the domain of the original trace.
pub const GPU_RESOURCE: &str = "alibabacloud.com/gpu-milli";
/// The node label with the GPU model.
pub const GPU_MODEL_LABEL: &str = "alibabacloud.com/gpu-card-model";

/// Maximum number of GPUs per node.
pub const MOST_GPUS: usize = 16;

/// Capacity of the node that scores are relative to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Largest {
    pub cpu: i64,
    /// Thousandths of GPUs. In a cluster without GPUs it is 0, and scores use memory instead.
    pub gpu: i64,
    pub memory: i64,
}

impl Largest {
    /// The study's largest node: 128 cores and 8 GPUs.
    pub const STUDY: Largest = Largest { cpu: 128_000, gpu: 8 * WHOLE_GPU, memory: 1 };

    /// Increases the capacities to those of this node if they are larger.
    pub fn or(self, node: &FreeResources) -> Largest {
        let (cpu, memory) = node.capacity;
        Largest {
            cpu: self.cpu.max(cpu),
            gpu: self.gpu.max(node.free().len() as i64 * WHOLE_GPU),
            memory: self.memory.max(memory),
        }
    }

    /// Free CPU and free GPU (or memory) of a node, each with the capacity that it is a share of.
    fn left(&self, node: &FreeResources) -> [(i64, f64); 2] {
        self.both(node.cpu, node.free_gpu(), node.memory)
    }

    /// CPU and GPU (or memory) that a pod requests, each with the capacity that it is a share of.
    fn asked(&self, pod: &Demand) -> [(i64, f64); 2] {
        self.both(pod.cpu, pod.gpu(), pod.memory)
    }

    fn both(&self, cpu: i64, gpu: i64, memory: i64) -> [(i64, f64); 2] {
        let second = if self.gpu > 0 { (gpu, self.gpu as f64) } else { (memory, self.memory.max(1) as f64) };
        [(cpu, self.cpu.max(1) as f64), second]
    }
}

/// The information that a policy has before the first pod is placed.
#[derive(Clone, PartialEq, Debug)]
pub struct Prospect {
    /// The expected pods.
    pub pods: Vec<Demand>,
    pub largest: Largest,
}

/// The resources that a pod requests.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Demand {
    /// CPU in milli-CPU.
    pub cpu: i64,
    /// Memory in any unit, as long as it is the same for pods and nodes.
    pub memory: i64,
    /// Number of GPUs.
    pub gpus: usize,
    /// Capacity of each GPU, in thousandths. Less than 1000 only if `gpus` is 1.
    pub gpu_milli: i64,
    pub models: Models,
}

/// The GPU models that a pod accepts. The order is that of the specifications in the trace.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Models {
    /// Rank of the specification among those of all pods. 0 if there is none.
    pub rank: u16,
    /// Bit n stands for model n.
    pub accepted: u64,
}

/// Maximum number of GPU models in a trace.
pub const MOST_MODELS: usize = 64;

impl Models {
    pub const ANY: Models = Models { rank: 0, accepted: u64::MAX };

    pub fn accepts(self, model: u8) -> bool {
        self.accepted & (1 << model) != 0
    }
}

impl Demand {
    /// Total GPU capacity, in thousandths.
    pub fn gpu(&self) -> i64 {
        self.gpus as i64 * self.gpu_milli
    }

    /// Whether the pod uses only a part of one GPU.
    pub fn shares(&self) -> bool {
        self.gpus == 1 && self.gpu_milli < WHOLE_GPU
    }

    /// The pod's class for GPU clustering: 0 for pods that share a GPU, otherwise the number of
    /// GPUs.
    fn class(&self) -> usize {
        if self.shares() { 0 } else { self.gpus }
    }
}

/// The free resources of a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FreeResources {
    pub cpu: i64,
    pub memory: i64,
    /// Number of further pods that the node accepts.
    pub pods: i64,
    /// CPU and memory of the empty node.
    capacity: (i64, i64),
    /// Number of the GPU model.
    pub model: u8,
    gpus: u8,
    free: [i16; MOST_GPUS],
    /// Number of pods with GPUs, by class.
    classes: [u16; MOST_GPUS + 1],
}

impl FreeResources {
    pub fn new(cpu: i64, memory: i64, pods: i64, gpus: usize, model: u8) -> FreeResources {
        assert!(gpus <= MOST_GPUS, "a node can't have {gpus} GPUs; the maximum is {MOST_GPUS}");
        let mut free = [0; MOST_GPUS];
        free[..gpus].fill(WHOLE_GPU as i16);
        FreeResources {
            cpu,
            memory,
            pods,
            capacity: (cpu, memory),
            model,
            gpus: gpus as u8,
            free,
            classes: [0; MOST_GPUS + 1],
        }
    }

    /// Copies the GPUs to a node with other resources. `cpu` and `memory` are (total, free).
    pub fn with_rest(&self, cpu: (i64, i64), memory: (i64, i64), pods: i64, model: u8) -> FreeResources {
        FreeResources { cpu: cpu.1, memory: memory.1, pods, model, capacity: (cpu.0, memory.0), ..*self }
    }

    /// Free capacity of each GPU, in thousandths.
    pub fn free(&self) -> &[i16] {
        &self.free[..usize::from(self.gpus)]
    }

    /// Free capacity of all GPUs together, in thousandths.
    pub fn free_gpu(&self) -> i64 {
        self.free().iter().map(|free| i64::from(*free)).sum()
    }

    fn whole_free(&self) -> usize {
        self.free().iter().filter(|free| i64::from(**free) == WHOLE_GPU).count()
    }

    /// The GPUs with enough free capacity for the pod.
    fn fitting(&self, pod: &Demand) -> impl Iterator<Item = usize> + '_ {
        let wanted = pod.gpu_milli;
        self.free().iter().enumerate().filter(move |(_, free)| i64::from(**free) >= wanted).map(|(device, _)| device)
    }

    pub fn fits(&self, pod: &Demand) -> bool {
        self.cpu >= pod.cpu && self.memory >= pod.memory && self.pods > 0 && self.gpus_fit(pod)
    }

    /// Whether the GPUs are sufficient, regardless of other resources.
    pub fn gpus_fit(&self, pod: &Demand) -> bool {
        pod.gpus == 0 || (pod.models.accepts(self.model) && self.fitting(pod).take(pod.gpus).count() == pod.gpus)
    }

    /// The GPUs that the pod would get. `shared` chooses the GPU for a pod that shares one. Other
    /// pods get the first GPUs that are completely free.
    pub fn devices(&self, pod: &Demand, shared: impl FnOnce() -> usize) -> Devices {
        match pod.gpus {
            0 => Devices::default(),
            _ if pod.shares() => Devices(1 << shared()),
            _ => Devices(self.fitting(pod).take(pod.gpus).fold(0, |devices, device| devices | 1 << device)),
        }
    }

    /// Places a pod on the node.
    pub fn place(&mut self, pod: &Demand, devices: Devices) {
        self.change(pod, devices, 1);
    }

    /// Removes a pod from the node.
    pub fn release(&mut self, pod: &Demand, devices: Devices) {
        self.change(pod, devices, -1);
    }

    fn change(&mut self, pod: &Demand, devices: Devices, sign: i64) {
        self.cpu -= sign * pod.cpu;
        self.memory -= sign * pod.memory;
        self.pods -= sign;
        for device in devices.iter() {
            self.free[device] -= (sign * pod.gpu_milli) as i16;
        }
        if pod.gpus > 0 {
            // A pod that names its node is placed there even if it does not fit. If it requests
            // more GPUs than any node has, it belongs to no class.
            if let Some(class) = self.classes.get_mut(pod.class()) {
                *class = class.wrapping_add_signed(sign as i16);
            }
        }
    }

    /// The node after placing the pod on these GPUs.
    fn with(&self, pod: &Demand, devices: Devices) -> FreeResources {
        let mut after = *self;
        after.place(pod, devices);
        after
    }

    /// The GPU with the least free capacity that is sufficient. The first one if there are several.
    pub fn tightest(&self, pod: &Demand) -> usize {
        self.fitting(pod).min_by_key(|device| self.free[*device]).expect("the pod fits")
    }
}

/// A set of GPUs of a node. Bit n stands for GPU n.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Devices(pub u16);

impl Devices {
    pub fn iter(self) -> impl Iterator<Item = usize> {
        (0..MOST_GPUS).filter(move |device| self.0 & (1 << device) != 0)
    }
}

/// A placement policy. It scores nodes, and a higher score is better. The score depends only on the
/// pod and on the node's free resources.
pub trait Policy: Sync + Send {
    /// The score of a node on which the pod fits, from 0 to [`BEST`].
    fn score(&self, pod: &Demand, node: &FreeResources) -> i64;

    /// Maps the scores of all feasible nodes to 0 to [`BEST`]. Must not change their order.
    fn normalize(&self, _scores: &mut [i64]) {}

    /// Whether to choose randomly between the best nodes. Otherwise the first one is chosen.
    fn draws(&self) -> bool {
        false
    }

    /// The GPU for a pod that shares one.
    fn device(&self, pod: &Demand, node: &FreeResources, _chance: &mut Stream) -> usize {
        node.tightest(pod)
    }
}

/// A policy with its names and its constructor.
#[derive(Clone, Copy, Debug)]
pub struct Registered {
    /// Name in scenarios.
    pub name: &'static str,
    /// Name in the study's result files. `None` if the study does not have this policy.
    pub label: Option<&'static str>,
    make: fn(&Prospect) -> Box<dyn Policy>,
}

impl Registered {
    pub fn make(&self, prospect: &Prospect) -> Box<dyn Policy> {
        (self.make)(prospect)
    }
}

impl PartialEq for Registered {
    fn eq(&self, other: &Registered) -> bool {
        self.name == other.name
    }
}

/// One policy, or several with weights.
#[derive(Clone)]
pub struct PolicyMix(pub Vec<(&'static Registered, i64)>);

impl PolicyMix {
    pub fn make(&self, prospect: &Prospect) -> Box<dyn Policy> {
        match &self.0[..] {
            [(only, _)] => only.make(prospect),
            several => Box::new(weighted::Weighted(
                several.iter().map(|(part, weight)| (part.make(prospect), *weight)).collect(),
            )),
        }
    }

    /// For example `fgd` or `2*fgd+best-fit`.
    pub fn name(&self) -> String {
        let name = |(part, weight): &(&Registered, i64)| match weight {
            1 => part.name.to_owned(),
            _ => format!("{weight}*{}", part.name),
        };
        match &self.0[..] {
            [(only, _)] => only.name.to_owned(),
            several => several.iter().map(name).collect::<Vec<_>>().join("+"),
        }
    }

    /// Name in the study's result files, or else the name in scenarios.
    pub fn label(&self) -> String {
        match &self.0[..] {
            [(Registered { label: Some(label), .. }, _)] => (*label).to_owned(),
            _ => self.name(),
        }
    }
}

/// All policies: first those of the study in its order, then the additions.
pub const POLICIES: [Registered; 8] = [
    Registered { name: "random", label: Some("01-Random"), make: |_| Box::new(random::Random) },
    Registered {
        name: "dot-product",
        label: Some("02-DotProd"),
        make: |prospect| Box::new(dot_product::DotProduct(prospect.largest)),
    },
    Registered {
        name: "gpu-clustering",
        label: Some("03-GpuClustering"),
        make: |prospect| Box::new(gpu_clustering::GpuClustering(prospect.largest)),
    },
    Registered { name: "gpu-packing", label: Some("04-GpuPacking"), make: |_| Box::new(gpu_packing::GpuPacking) },
    Registered {
        name: "best-fit",
        label: Some("05-BestFit"),
        make: |prospect| Box::new(best_fit::BestFit(prospect.largest)),
    },
    Registered {
        name: "fgd",
        label: Some("06-FGD"),
        make: |prospect| {
            Box::new(fragmentation_descent::FragmentationDescent::new(Typical::from_demands(&prospect.pods)))
        },
    },
    Registered { name: "bin-packing", label: None, make: |_| Box::new(bin_packing::BinPacking) },
    Registered { name: "worst-fit", label: None, make: |prospect| Box::new(worst_fit::WorstFit(prospect.largest)) },
];

/// The policy with this name in scenarios.
pub fn named(name: &str) -> Option<&'static Registered> {
    POLICIES.iter().find(|policy| policy.name == name)
}
