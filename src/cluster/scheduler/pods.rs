//! The properties of pods that the scheduler needs. Most are computed once per pod template
//! (upstream `framework/types.go`, PodInfo).

use std::sync::Arc;

use clustersim_base::{Map, Name};
use clustersim_objects::pod::{HostPort, ResourceList, UsedClaim};
use clustersim_objects::scheduling::NodeAffinity;
use clustersim_objects::{Key, Labels, Object, PersistentVolumeClaim, Pod, PodSpec, Quantity, Shared, Toleration};

/// Amounts of resources as integers: CPU in milli-CPU, everything else in its unit. Sums are
/// rounded up once, at the end.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Amounts {
    pub cpu: i64,
    pub memory: i64,
    pub ephemeral: i64,
    /// Extended resources, huge pages and attachable volumes, sorted by name. Entries with amount 0
    /// are kept, because they count as requested.
    pub scalars: Vec<(Name, i64)>,
}

impl Amounts {
    pub fn from_list(list: &ResourceList) -> Amounts {
        let mut amounts = Amounts::default();
        for (name, quantity) in list {
            match name.as_str() {
                "cpu" => amounts.cpu = quantity.milli_value(),
                "memory" => amounts.memory = quantity.value(),
                "ephemeral-storage" => amounts.ephemeral = quantity.value(),
                other if is_scalar(other) => amounts.scalars.push((name.clone(), quantity.value())),
                _ => {}
            }
        }
        amounts
    }

    pub fn scalar(&self, name: &str) -> i64 {
        self.scalars.binary_search_by(|(have, _)| have.as_str().cmp(name)).map_or(0, |at| self.scalars[at].1)
    }

    /// The amount of any resource, by its name.
    pub fn get(&self, name: &str) -> i64 {
        match name {
            "cpu" => self.cpu,
            "memory" => self.memory,
            "ephemeral-storage" => self.ephemeral,
            other => self.scalar(other),
        }
    }

    /// Whether nothing is requested, not even a zero amount of an extended resource.
    pub fn is_nothing(&self) -> bool {
        self.cpu == 0 && self.memory == 0 && self.ephemeral == 0 && self.scalars.is_empty()
    }

    /// Adds `other`, multiplied by `times`. Use -1 to subtract.
    pub fn add(&mut self, other: &Amounts, times: i64) {
        self.cpu += times * other.cpu;
        self.memory += times * other.memory;
        self.ephemeral += times * other.ephemeral;
        for (name, amount) in &other.scalars {
            match self.scalars.binary_search_by(|(have, _)| have.cmp(name)) {
                Ok(at) => self.scalars[at].1 += times * amount,
                Err(at) => self.scalars.insert(at, (name.clone(), times * amount)),
            }
        }
    }
}

/// Whether the name belongs to `scalars`: extended resources, huge pages, attachable volumes, and
/// names in a `kubernetes.io/` domain (`schedutil.IsScalarResourceName`).
fn is_scalar(name: &str) -> bool {
    name.starts_with("hugepages-")
        || name.starts_with("attachable-volumes-")
        || name.contains("kubernetes.io/")
        || (name.contains('/') && !name.starts_with("requests."))
}

/// CPU request that scores assume for a container without one (`schedutil.DefaultMilliCPURequest`).
const DEFAULT_CPU: Quantity = Quantity::from_milli(100);
/// Memory request that scores assume for a container without one
/// (`schedutil.DefaultMemoryRequest`).
const DEFAULT_MEMORY: Quantity = Quantity::from_bytes(200 << 20);

/// The properties that follow from the pod's spec alone.
#[derive(Debug)]
pub struct PodShape {
    pub requests: Amounts,
    /// CPU (milli-CPU) and memory (bytes) with default values for containers without requests.
    /// Nodes sum up these values.
    pub nonzero: (i64, i64),
    /// CPU and memory as the LeastAllocated score uses them for the pod itself. Like `nonzero`, but
    /// without pod-level resources, which is a peculiarity of upstream.
    pub nonzero_for_score: (i64, i64),
    pub ports: Vec<HostPort>,
    /// The image of each init and app container, then that of each image volume. `:latest` is
    /// appended if there is no tag.
    pub images: Vec<Name>,
    /// How many of `images` belong to volumes.
    pub image_volumes: usize,
    pub priority: i64,
    /// The pod has `podAffinity` or `podAntiAffinity`.
    pub has_pod_affinity: bool,
    /// At least one volume uses a claim.
    pub uses_claims: bool,
    /// Identifies the pod's [`NodeRequirements`].
    pub requirements_id: u32,
}

/// The requirements of a pod that don't depend on other pods. Pods with equal requirements share
/// the results of plugins for which [`Plugin::is_of_node`](super::plugins::Plugin::is_of_node)
/// holds.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct NodeRequirements {
    requests: Amounts,
    nonzero_for_score: (i64, i64),
    ports: Vec<HostPort>,
    images: Vec<Name>,
    image_volumes: usize,
    node_selector: Labels,
    node_affinity: Option<NodeAffinity>,
    tolerations: Vec<Toleration>,
}

impl NodeRequirements {
    fn new(spec: &PodSpec, shape: &PodShape) -> NodeRequirements {
        NodeRequirements {
            requests: shape.requests.clone(),
            nonzero_for_score: shape.nonzero_for_score,
            ports: shape.ports.clone(),
            images: shape.images.clone(),
            image_volumes: shape.image_volumes,
            node_selector: spec.node_selector.clone(),
            node_affinity: spec.affinity.as_ref().and_then(|affinity| affinity.node_affinity.clone()),
            tolerations: spec.tolerations.clone(),
        }
    }
}

impl PodShape {
    fn from_spec(spec: &PodSpec) -> PodShape {
        let requests = spec.requests();
        let with_defaults = |spec: &PodSpec| {
            spec.requests_with(|container| {
                let mut list = container.resources.requests.clone();
                list.entry(Name::new("cpu")).or_insert(DEFAULT_CPU);
                list.entry(Name::new("memory")).or_insert(DEFAULT_MEMORY);
                list
            })
        };
        let defaulted = match &spec.resources {
            None => with_defaults(spec),
            Some(_) => with_defaults(&PodSpec { resources: None, ..spec.clone() }),
        };
        let cpu_and_memory = |list: &ResourceList| {
            let amounts = Amounts::from_list(list);
            (amounts.cpu, amounts.memory)
        };
        let nonzero_for_score = cpu_and_memory(&defaulted);
        let nonzero = if spec.resources.as_ref().is_some_and(|pod_level| !pod_level.requests.is_empty()) {
            let mut list = requests.clone();
            for name in ["cpu", "memory"] {
                if let (false, Some(amount)) = (list.contains_key(name), defaulted.get(name)) {
                    list.insert(Name::new(name), *amount);
                }
            }
            cpu_and_memory(&list)
        } else {
            nonzero_for_score
        };
        let affinity = spec.affinity.as_ref();
        let containers = spec.init_containers.iter().chain(&spec.containers);
        let mut images: Vec<Name> = containers.map(|container| normalized_image(&container.image)).collect();
        let of_containers = images.len();
        for source in spec.volumes.iter().filter_map(|volume| volume.rest.get("image")) {
            images.push(normalized_image(&Name::new(source["reference"].as_str().unwrap_or(""))));
        }
        PodShape {
            requests: Amounts::from_list(&requests),
            nonzero,
            nonzero_for_score,
            ports: spec.host_ports(),
            image_volumes: images.len() - of_containers,
            images,
            priority: spec.priority.unwrap_or(0),
            has_pod_affinity: affinity
                .is_some_and(|affinity| affinity.pod_affinity.is_some() || affinity.pod_anti_affinity.is_some()),
            uses_claims: spec.uses_claims(),
            requirements_id: 0,
        }
    }
}

/// Appends `:latest` to an image name without a tag.
pub fn normalized_image(image: &Name) -> Name {
    let tagged = match (image.rfind(':'), image.rfind('/')) {
        (Some(colon), Some(slash)) => colon > slash,
        (colon, _) => colon.is_some(),
    };
    if tagged { image.clone() } else { Name::from(format!("{image}:latest")) }
}

/// The shapes of all known specs. Pods of the same template share one.
#[derive(Clone, Default)]
pub struct Shapes {
    known: Map<Shared<PodSpec>, Arc<PodShape>>,
    requirements: Map<NodeRequirements, u32>,
    next_requirements: u32,
}

impl Shapes {
    /// When this many specs are stored, all are dropped. This limits memory and does not affect
    /// decisions.
    const MAX_SPECS: usize = 65_536;

    pub fn shape_for(&mut self, spec: &Shared<PodSpec>) -> Arc<PodShape> {
        if let Some(shape) = self.known.get(spec) {
            return shape.clone();
        }
        if self.known.len() >= Self::MAX_SPECS {
            self.known.clear();
            self.requirements.clear();
        }
        let mut shape = PodShape::from_spec(spec);
        let next = &mut self.next_requirements;
        shape.requirements_id = *self.requirements.entry(NodeRequirements::new(spec, &shape)).or_insert_with(|| {
            *next += 1;
            *next
        });
        let shape = Arc::new(shape);
        self.known.insert(spec.clone(), shape.clone());
        shape
    }
}

/// A pod in the scheduler.
#[derive(Clone, Debug)]
pub struct PodInfo {
    pub key: Key,
    /// The hash of `key`. Searches compare it first, because the text of a key is rarely in the
    /// CPU's cache.
    pub hash: u64,
    pub object: Arc<Object>,
    pub shape: Arc<PodShape>,
}

impl PodInfo {
    pub fn pod(&self) -> &Pod {
        self.object.as_pod().expect("a PodInfo contains a Pod")
    }

    pub fn spec(&self) -> &PodSpec {
        &self.pod().spec
    }

    pub fn labels(&self) -> &Labels {
        &self.pod().meta.labels
    }

    pub fn namespace(&self) -> &Name {
        &self.pod().meta.namespace
    }

    /// Whether the pod asks more of a node than resources.
    pub(crate) fn has_constraints(&self) -> bool {
        let spec = self.spec();
        !spec.node_selector.is_empty()
            || spec.affinity.is_some()
            || !spec.topology_spread_constraints.is_empty()
            || !self.shape.ports.is_empty()
            || self.shape.uses_claims
    }

    /// The claims that the pod's volumes use.
    pub fn claims(&self) -> impl Iterator<Item = UsedClaim<'_>> {
        self.shape.uses_claims.then(|| self.pod().claims()).into_iter().flatten()
    }

    /// Whether one of the pod's volumes uses this claim.
    pub fn uses_claim(&self, claim: &PersistentVolumeClaim) -> bool {
        *self.namespace() == claim.meta.namespace && self.claims().any(|used| used.name == claim.meta.name)
    }
}
