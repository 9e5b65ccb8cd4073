//! Lowers `autoscaling.karpenter`, and names what has no effect in NodePools.

use std::rc::Rc;
use std::sync::Arc;

use clustersim_autoscalers::catalog::sizes::{Overheads, System};
use clustersim_autoscalers::catalog::{CAPACITY_TYPE, Catalog, NODE_POOL, Provider, offering_of};
use clustersim_autoscalers::karpenter::{
    Config, Consolidation, Gap, NodeClass, NodeOverlay, NodePool, Offers, Sample, Setup, VERSION, budget,
    inherited_labels, is_of_provider, unoffered,
};
use clustersim_base::words::listed;
use clustersim_base::{Duration, Name, SortedMap, SortedSet};
use clustersim_manifest::{Concern, Node, Path, Warning, Written, suggestion};
use clustersim_objects::kinds::data::node_pool::OLD_VERSION;
use clustersim_objects::node::labels::ZONE;
use clustersim_objects::{Kind, Labels, Object, PodSpec, Shared};
use clustersim_protocol::wire::scaling::{Owner, Removal};
use clustersim_simulator::engine::plan::Assumed;
use serde_json::Value;

use super::Types;
use crate::file::{Karpenter, MinValuesPolicy, PreferencePolicy};
use crate::lower::{Lowering, at, short};

const FIELD: &str = "autoscaling.karpenter";

/// A version of a NodePool, and the manifest or patch that gives it.
pub struct PoolVersion {
    object: Arc<Object>,
    file: String,
    written: Node,
    path: Path,
}

impl PoolVersion {
    fn warning(&self, concern: Concern, field: &str, message: &str) -> Warning {
        let (place, path) = (self.written.place_of(field), self.path.join(field).as_str().to_owned());
        let message = format!("NodePool {}: {message}", self.object.meta().name);
        Warning { concern, file: self.file.clone(), place, path, message }
    }
}

/// Corrects the reader's warnings about Karpenter's kinds, which it takes for any custom kinds.
pub fn correct_warnings(warnings: &mut Vec<Warning>) {
    let read = || Kind::of_karpenter().iter().copied().chain([Kind::node_pool()]);
    warnings.retain(|warning| {
        let (Concern::CustomKind(kind) | Concern::Workload(kind)) = &warning.concern else { return true };
        read().all(|it| *kind != it.qualified_name())
    });
}

impl Lowering<'_> {
    /// Notes a version of an object if it is a NodePool or a node class.
    pub fn note_node_pool(&mut self, object: &Arc<Object>, Written { file, node, path }: Written) {
        self.class_versions.extend(NodeClass::of(object));
        if object.kind() == Kind::node_pool() {
            let (object, file, written, path) = (object.clone(), file.to_owned(), node.clone(), path.clone());
            self.pool_versions.push(PoolVersion { object, file, written, path });
        }
    }

    /// Notes the NodePools among the objects with which the run begins. Imported ones are not
    /// checked, because a real API server has accepted them.
    pub fn first_node_pools(&mut self, objects: &[Arc<Object>]) {
        self.first_classes = objects.iter().filter_map(|object| NodeClass::of(object)).collect();
        self.class_versions.extend(self.first_classes.clone());
        for object in objects.iter().filter(|object| object.kind() == Kind::node_pool()) {
            self.first_pools.insert(object.meta().name.clone(), object.clone());
            let (file, written) = (self.source.file.clone(), Node::from_json(&Value::Null));
            self.pool_versions.push(PoolVersion { object: object.clone(), file, written, path: Path::new("") });
        }
    }

    /// Warns of manifests of NodePools in a cluster without Karpenter.
    pub fn idle_node_pools(&mut self) {
        let message = format!("it has no effect, because the cluster does not run Karpenter (set {FIELD})");
        let written = self.pool_versions.iter().find(|it| it.object.meta().uid.is_empty());
        let concern = Concern::CustomKind(Kind::node_pool().qualified_name());
        self.warnings.extend(written.map(|it| it.warning(concern, "kind", &message)));
    }

    /// The provider that the NodePools' classes belong to.
    pub fn provider_of_pools(&self) -> Option<Provider> {
        self.pool_versions.iter().find_map(|version| NodePool::of(&version.object)?.provider())
    }

    pub fn node_pools(
        &mut self,
        written: &Karpenter,
        (catalog, types): (&Catalog, &Types),
        owners: &mut SortedMap<Name, Owner>,
        assumptions: &mut Vec<(Assumed, Name)>,
    ) -> Config {
        let default = Config::default();
        let repair_minutes = if catalog.provider == Provider::Aks { 10 } else { 30 };
        let mut config = Config {
            deployment: self.autoscaler_deployment(&written.deployment, &at(FIELD, "deployment")),
            batch_idle: written.batch_idle_duration.map_or(default.batch_idle, |span| span.0),
            batch_max: written.batch_max_duration.map_or(default.batch_max, |span| span.0),
            spot_to_spot: written.spot_to_spot_consolidation,
            interruption_queue: written.interruption_queue.unwrap_or(catalog.provider == Provider::Eks),
            ignores_preferences: written.preference_policy == PreferencePolicy::Ignore,
            relaxes_min_values: written.min_values_policy == MinValuesPolicy::BestEffort,
            applies_overlays: written.node_overlay != Some(false),
            repairs_after: written.node_repair.then(|| Duration::from_secs(repair_minutes * 60)),
            overheads: Overheads {
                reserved_interfaces: written.reserved_enis.min(1000) as i64,
                memory_share: written.vm_memory_overhead_percent,
                default_max_pods: written.default_max_pods.map(|pods| pods.min(100_000) as i64),
            },
            version: self.karpenter_version(written),
            first_pools: std::mem::take(&mut self.first_pools),
            first_classes: std::mem::take(&mut self.first_classes),
            ..default
        };
        for (node, lifetime) in &written.expire_after {
            self.node(node, &at(&at(FIELD, "expireAfter"), node));
            config.expire_after.insert(Name::new(node), lifetime.0);
        }
        for (index, node) in written.drifted.iter().enumerate() {
            self.node(node, &format!("{FIELD}.drifted[{index}]"));
            config.drifted.insert(Name::new(node));
        }
        for node in &self.topology.nodes {
            let Some(pool) = node.shape.labels.get(NODE_POOL) else { continue };
            owners.entry(node.shape.name.clone()).or_insert_with(|| Owner::Pool(pool.clone()));
        }
        config.samples = self.size_first_nodes(&config, types, owners);
        config.inherited_labels = self.inherited_labels(owners);
        let setup = Setup::new(&config, &mut self.objects.values().map(|it| &**it));
        assumptions.extend(self.assumed_of_pools(&setup).into_iter().map(|text| (Assumed::Anything, text.into())));
        let daemons = self.objects.values().filter(|it| it.kind() == Kind::DaemonSet);
        let daemons: Vec<&PodSpec> = daemons.filter_map(|it| Some(&**it.pod_spec()?)).collect();
        let (mut seen, mut names) = (SortedSet::new(), SortedSet::new());
        for version in &self.pool_versions {
            names.insert(version.object.meta().name.clone());
            self.warnings.extend(
                doubts(version, &setup, catalog, &daemons).into_iter().filter(|it| seen.insert(it.message.clone())),
            );
        }
        let mut missing = SortedSet::new();
        for node in &self.topology.nodes {
            let Some(pool) = node.shape.labels.get(NODE_POOL) else { continue };
            missing.extend((!names.contains(pool)).then(|| pool.clone()));
        }
        if names.is_empty() && !self.is_served {
            self.warn(
                Concern::Mistake,
                FIELD,
                "there is no NodePool, so Karpenter orders and removes no node".to_owned(),
            );
        }
        for pool in missing.iter().filter(|_| !names.is_empty()) {
            let near = suggestion(pool, names.iter().map(Name::as_str));
            self.warn(
                Concern::Mistake,
                "cluster",
                format!("there is no NodePool {pool}, so its nodes are left alone{near}"),
            );
        }
        config
    }

    fn karpenter_version(&mut self, written: &Karpenter) -> (u32, u32) {
        let Some(text) = &written.version else { return VERSION };
        let mut numbers = text.trim_start_matches('v').split('.').map(|number| number.parse().ok());
        numbers.next().flatten().zip(numbers.next().flatten()).unwrap_or_else(|| {
            self.error(&at(FIELD, "version"), format!("\"{}\" is not a release", short(text)), |error| {
                error.expecting("for example \"1.8\"")
            });
            VERSION
        })
    }

    fn inherited_labels(&self, owners: &SortedMap<Name, Owner>) -> SortedMap<Name, Labels> {
        let shapes = || self.topology.nodes.iter().map(|node| &node.shape);
        let all: Vec<&Labels> = shapes().map(|shape| &shape.labels).collect();
        let of_pool = |name: Name| {
            let owner = Owner::Pool(name.clone());
            let own = shapes().filter(|shape| owners.get(&shape.name) == Some(&owner)).map(|shape| &shape.labels);
            (name, inherited_labels(&own.collect::<Vec<_>>(), &all))
        };
        self.pool_versions.iter().map(|version| of_pool(version.object.meta().name.clone())).collect()
    }

    /// Gives the nodes that have only an `instanceType` the size that they have in their NodePool.
    /// Returns the sizes of the pools' other nodes, which are real.
    fn size_first_nodes(&mut self, config: &Config, types: &Types, owners: &SortedMap<Name, Owner>) -> Vec<Sample> {
        let classes = if config.first_pools.is_empty() { &self.class_versions } else { &config.first_classes };
        let setup = Setup { config, classes: classes.iter().cloned().map(Rc::new).collect(), overlays: Rc::default() };
        let versions = self.pool_versions.iter().rev().filter_map(|version| NodePool::of(&version.object));
        let pools: SortedMap<Name, NodePool> = versions.map(|pool| (pool.name.clone(), pool)).collect();
        let (mut samples, mut sizes) = (SortedMap::new(), SortedMap::new());
        for shape in self.topology.nodes.iter_mut().map(|node| &mut node.shape) {
            let Some(Owner::Pool(name)) = owners.get(&shape.name) else { continue };
            let Some(pool) = pools.get(name) else { continue };
            let instance_type = offering_of(&shape.labels).instance_type;
            let key = (name.clone(), instance_type.clone());
            let kind = types.sized(&instance_type, None);
            if let Some(kind) =
                kind.filter(|it| (&it.capacity, &it.allocatable) == (&shape.capacity, &shape.allocatable))
            {
                let size = || setup.adapter(pool, types.provider).size(&kind).map(Shared::new);
                [shape.capacity, shape.allocatable] = sizes.entry(key).or_insert_with(size).clone();
            } else if !types.own.get(instance_type.as_str()).is_some_and(|own| own.is_sized()) {
                samples.entry(key).or_insert_with(|| Sample {
                    node_class: pool.template.node_class.clone(),
                    sizing: setup.sizing_of(pool),
                    instance_type,
                    capacity: shape.capacity.clone(),
                    allocatable: shape.allocatable.clone(),
                });
            }
        }
        samples.into_values().collect()
    }

    fn assumed_of_pools(&self, setup: &Setup) -> Vec<String> {
        let (mut all, (major, minor)) = (Vec::new(), setup.config.version);
        if setup.config.version != VERSION {
            all.push(format!("Karpenter {major}.{minor} decides like {}.{}", VERSION.0, VERSION.1));
        }
        let priced: Vec<&str> = setup.overlays.iter().filter(|it| it.has_price()).map(|it| it.name.as_str()).collect();
        if !priced.is_empty() {
            all.push(format!(
                "Karpenter compares the prices of NodeOverlay {}, but costs are without it",
                listed(&priced)
            ));
        }
        if !setup.config.applies_overlays && self.objects.values().any(|it| NodeOverlay::of(it).is_some()) {
            all.push(format!(
                "NodeOverlays have no effect, because their feature gate is off (set {FIELD}.nodeOverlay)"
            ));
        }
        if setup.classes.iter().any(|class| matches!(class.sizing.system, System::Windows(_))) {
            all.push(super::WINDOWS_PRICES.to_owned());
        }
        all
    }
}

/// Names the hours in which the budgets of a pool don't limit a reason.
fn budget_gaps(pool: &NodePool) -> Vec<String> {
    let mut reasons_by_words: SortedMap<String, Vec<&str>> = SortedMap::new();
    for why in [Removal::Empty, Removal::Underutilized, Removal::Drifted] {
        let spans = budget::unlimited(&pool.budgets, why);
        let Some((from, until)) = spans.first() else { continue };
        let clock = |at: &i64| format!("{:02}:{:02}", at / 3600 % 24, at / 60 % 60);
        let words = match (spans.iter().map(|(from, until)| until - from).sum::<i64>() + 1799) / 3600 {
            168 if spans.len() == 1 => "at any time".to_owned(),
            hours => format!("for {hours} h a week, such as from {} to {} UTC", clock(from), clock(until)),
        };
        if why != Removal::Underutilized || pool.policy != Consolidation::WhenEmpty {
            reasons_by_words.entry(words).or_default().push(budget::reason(why));
        }
    }
    let line = |(words, reasons): (String, Vec<&str>)| {
        format!("no budget limits {} {words}: any number of nodes can then go at once", listed(&reasons))
    };
    reasons_by_words.into_iter().map(line).collect()
}

/// The parts of a valid NodePool that have no effect, or probably not the intended one.
fn doubts(version: &PoolVersion, setup: &Setup, catalog: &Catalog, daemons: &[&PodSpec]) -> Vec<Warning> {
    let Some(pool) = NodePool::of(&version.object).map(Rc::new) else { return Vec::new() };
    let (offers, mut found) = (Offers::within(setup, pool.clone(), catalog, &SortedSet::new()), Vec::new());
    let mut warn = |concern, field: &str, message: &str| found.push(version.warning(concern, field, message));
    let field_of = |key: &str| match pool.requirements.iter().position(|it| it.key == *key) {
        Some(index) => format!("spec.template.spec.requirements[{index}]"),
        None => "spec.template".to_owned(),
    };
    let json = version.object.to_json();
    let (class, of_class) = (&pool.template.node_class, "spec.template.spec.nodeClassRef");
    if !pool.class_kind.is_empty() && pool.provider() != Some(catalog.provider) {
        let message =
            format!("the instance types and prices are not those of {} (set cloud.provider)", pool.class_kind);
        warn(Concern::Other, of_class, &message);
    } else if offers.class.is_none() && !setup.classes.is_empty() {
        let near = suggestion(class, setup.classes.iter().map(|it| it.key.name()));
        warn(Concern::Mistake, of_class, &format!("there is no node class {class}, so its defaults are assumed{near}"));
    }
    if json["apiVersion"] == OLD_VERSION {
        warn(Concern::Other, "apiVersion", "Karpenter 1.1 removed v1beta1; it is read as v1");
    }
    if pool.is_static {
        warn(Concern::Other, "spec.replicas", "static pools are not modelled: it orders and consolidates no node");
    }
    if let Some(key) = &offers.conflict {
        let remedy = match key == ZONE {
            true => format!("the zones are {}; set cloud.zones", catalog.zones.join(", ")),
            false => "cloud.instanceTypes adds types".to_owned(),
        };
        let message = format!("it can order no node: no instance type meets its requirements for {key} ({remedy})");
        warn(Concern::Mistake, &field_of(key), &message);
    }
    for gap in offers.gaps(catalog) {
        let field = match &gap {
            Gap::Label(key) | Gap::Types(key, _) => field_of(key),
            Gap::ClassField(..) | Gap::Overlay(_) => of_class.to_owned(),
        };
        warn(Concern::Other, &field, &gap.to_string());
    }
    budget_gaps(&pool).iter().for_each(|message| warn(Concern::Other, "spec.disruption.budgets", message));
    for taint in &pool.template.startup_taints {
        if !daemons.iter().any(|spec| spec.tolerates(taint)) {
            let message = format!("no DaemonSet tolerates {}: another program is assumed to remove it", taint.key);
            warn(Concern::Other, "spec.template.spec.startupTaints", &message);
        }
    }
    for it in pool.requirements.iter().filter(|it| offers.conflict.is_none() && !is_of_provider(&it.key)) {
        let unknown = unoffered(it, catalog);
        if !unknown.is_empty() && !offers.own_labels.contains(&it.key) {
            warn(
                Concern::Other,
                &field_of(&it.key),
                &format!("the simulated cloud does not offer {}", unknown.join(", ")),
            );
        }
    }
    if !pool.requirements.iter().any(|it| it.key == CAPACITY_TYPE) && !pool.template.labels.contains_key(CAPACITY_TYPE)
    {
        let message = format!("without a requirement for {CAPACITY_TYPE}, it orders spot machines");
        warn(Concern::Other, "spec.template.spec.requirements", &message);
    }
    for (resource, _) in &pool.limits {
        if resource != "nodes"
            && !catalog.types.iter().any(|kind| kind.capacity.contains_key(resource))
            && !setup.overlays.iter().any(|it| it.capacity.contains_key(resource))
        {
            warn(
                Concern::Other,
                &at("spec.limits", resource),
                &format!("no instance type has {resource}, so this limit has no effect"),
            );
        }
    }
    for (index, budget) in pool.budgets.iter().enumerate() {
        if let Err(why) = budget.is_active(0) {
            let message = format!("Karpenter can't read this schedule, and disrupts no node of the pool: {why}");
            warn(Concern::Mistake, &format!("spec.disruption.budgets[{index}].schedule"), &message);
        }
    }
    found
}
