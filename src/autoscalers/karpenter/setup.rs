//! Adapts the instance types of the catalogue to one NodePool: to its node class, to the settings
//! of the controller, and to what the pool's present nodes show.
//!
//! New nodes get the real size of an existing node of the same type, until a field of the node
//! class that decides the size changes. Without a node class, they get the smallest disk among the
//! pool's nodes, and an unusual limit of pods that all those nodes have.

use std::cmp::Reverse;
use std::rc::Rc;

use clustersim_base::{Name, Order};
use clustersim_objects::node::labels::PLATFORM;
use clustersim_objects::pod::ResourceList;
use clustersim_objects::{Labels, Object, Quantity, Shared};

use super::class::{NodeClass, read_kubelet};
use super::overlay::NodeOverlay;
use super::{Config, NodePool};
use crate::catalog::labels::{HYPER_V, OF_AUTO_MODE, OF_EC2, has_first_hyper_v};
use crate::catalog::sizes::{self, Overheads, Sizing, System};
use crate::catalog::{DISK, InstanceType, Provider};

/// The real size of a node with which a NodePool begins.
#[derive(Clone, Debug)]
pub struct Sample {
    pub node_class: Name,
    /// The settings with which the node was started, if they are known.
    pub sizing: Option<Sizing>,
    pub instance_type: Name,
    pub capacity: Shared<ResourceList>,
    pub allocatable: Shared<ResourceList>,
}

/// What Karpenter reads besides NodePools.
pub struct Setup<'a> {
    pub config: &'a Config,
    pub classes: Vec<Rc<NodeClass>>,
    /// The highest weight first.
    pub overlays: Rc<[NodeOverlay]>,
}

impl<'a> Setup<'a> {
    /// Objects of other kinds have no effect. The first version of each class counts.
    pub fn new(config: &'a Config, objects: &mut dyn Iterator<Item = &Object>) -> Setup<'a> {
        let (mut classes, mut overlays) = (Vec::new(), Vec::new());
        for object in objects {
            classes.extend(NodeClass::of(object).map(Rc::new));
            overlays.extend(NodeOverlay::of(object).filter(|_| config.applies_overlays));
        }
        overlays.order_by_key(|it| Reverse((it.weight, it.name.clone())));
        Setup { config, classes, overlays: overlays.into() }
    }

    pub fn class_of(&self, pool: &NodePool) -> Option<&Rc<NodeClass>> {
        self.classes.iter().find(|class| pool.refers_to(&class.key))
    }

    /// `None` if the pool's class is missing, and the pool has no settings of the kubelet itself.
    pub fn sizing_of(&self, pool: &NodePool) -> Option<Sizing> {
        let mut sizing = self.class_of(pool).map(|class| class.sizing.clone());
        if !pool.template.kubelet.is_null() {
            read_kubelet(&pool.template.kubelet, sizing.get_or_insert_default());
        }
        sizing
    }

    pub fn adapter(&self, pool: &NodePool, provider: Provider) -> TypeAdapter<'a> {
        let known = self.sizing_of(pool);
        let samples = self.config.samples.iter();
        let samples: Vec<&Sample> =
            samples.filter(|it| it.node_class == pool.template.node_class && it.sizing == known).collect();
        let usable_disk = |sample: &&&Sample| sample.allocatable.get(DISK).map(|it| it.value());
        let smallest = samples.iter().filter(|it| known.is_none() && usable_disk(it).is_some()).min_by_key(usable_disk);
        let disk = smallest.and_then(|it| Some([*it.capacity.get(DISK)?, *it.allocatable.get(DISK)?]));
        let mut sizing = known.clone().unwrap_or_default();
        if self.class_of(pool).is_none() && pool.class_kind == "NodeClass" {
            sizing.system = System::AutoMode;
        } else if self.class_of(pool).is_none() && pool.needs("kubernetes.io/os", "windows", "linux") {
            sizing.system = System::Windows(None);
        }
        // If the nodes agree on a number of pods that is not the usual one, a setting gives it.
        let (overheads, pods) = (self.config.overheads, |it: &Sample| it.capacity.get("pods").map(|it| it.value()));
        let shown =
            samples.first().and_then(|it| pods(it)).filter(|first| samples.iter().all(|it| pods(it) == Some(*first)));
        let is_unusual = |sample: &&Sample| {
            let kind = crate::catalog::tables::shipped(provider).find(&sample.instance_type);
            let usual =
                kind.and_then(|it| Some(sizes::of(provider, it.hardware.as_ref()?, Some((&sizing, overheads)))));
            usual.is_some_and(|[capacity, _]| Some(capacity["pods"].value()) != shown)
        };
        if (known.is_none() || provider == Provider::Aks) && samples.iter().any(is_unusual) {
            sizing.max_pods = sizing.max_pods.or(shown);
        }
        TypeAdapter { provider, overheads, sizing, samples, disk, wants_first_hyper_v: pool.needs(HYPER_V, "1", "2") }
    }
}

/// Gives instance types the labels and the sizes that they have in one NodePool.
pub struct TypeAdapter<'a> {
    provider: Provider,
    overheads: Overheads,
    pub sizing: Sizing,
    samples: Vec<&'a Sample>,
    /// The capacity and the allocatable amount of the smallest disk, if only nodes show it.
    disk: Option<[Quantity; 2]>,
    wants_first_hyper_v: bool,
}

impl TypeAdapter<'_> {
    /// `None` if the pool's system does not run on the type.
    pub fn labels(&self, kind: &InstanceType) -> Option<Shared<Labels>> {
        let mut labels = kind.labels.clone();
        match &self.sizing.system {
            System::Linux | System::Bottlerocket => {}
            System::Windows(_) if labels.get("kubernetes.io/arch").is_some_and(|it| it != "amd64") => return None,
            System::Windows(_) => {
                let of_system = PLATFORM.into_iter().filter(|(key, _)| key.ends_with("/os"));
                labels.update(|labels| labels.extend(of_system.map(|(key, _)| (key.into(), "windows".into()))));
            }
            System::AutoMode => {
                let has_one_core = kind.capacity.get("cpu").is_some_and(|it| it.value() < 2);
                if has_one_core || [".nano", ".micro", ".small"].iter().any(|size| kind.name.ends_with(size)) {
                    return None;
                }
                let renamed = kind.labels.iter().filter_map(|(key, value)| Some((auto_mode_name(key)?, value.clone())));
                labels.update(|labels| labels.extend(renamed));
            }
        }
        if self.wants_first_hyper_v && has_first_hyper_v(&kind.name) {
            labels.update(|labels| _ = labels.insert(HYPER_V.into(), "1".into()));
        }
        Some(labels)
    }

    /// The capacity and the allocatable resources.
    pub fn size(&self, kind: &InstanceType) -> [ResourceList; 2] {
        let Some(hardware) = &kind.hardware else {
            return [&kind.capacity, &kind.allocatable].map(|it| (**it).clone());
        };
        let mut sizes = sizes::of(self.provider, hardware, Some((&self.sizing, self.overheads)));
        if let Some(sample) = self.samples.iter().find(|it| it.instance_type == kind.name) {
            for (size, real) in sizes.iter_mut().zip([&sample.capacity, &sample.allocatable]) {
                size.extend(real.iter().filter(|(_, it)| !it.is_zero()).map(|(name, it)| (name.clone(), *it)));
            }
        } else if let Some(disk) = self.disk {
            sizes.iter_mut().zip(disk).for_each(|(size, disk)| _ = size.insert(DISK.into(), disk));
        }
        hardware.apply_given(&mut sizes);
        sizes
    }
}

/// The name that a label of instance types has in EKS Auto Mode.
pub(super) fn auto_mode_name(key: &str) -> Option<Name> {
    key.strip_prefix(OF_EC2).map(|end| [OF_AUTO_MODE, end].concat().into())
}
