//! Lowers `autoscaling.karpenter`, and names what has no effect in NodePools.

use std::rc::Rc;
use std::sync::Arc;

use clustersim_autoscalers::catalog::{CAPACITY_TYPE, Catalog, NODE_POOL, Provider};
use clustersim_autoscalers::karpenter::{Config, NodePool, Offers, is_of_provider, unoffered};
use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_manifest::{Concern, Node, Path, Warning, Written, suggestion};
use clustersim_objects::kinds::data::node_pool::OLD_VERSION;
use clustersim_objects::node::labels::ZONE;
use clustersim_objects::{Kind, Object, PodSpec};
use clustersim_protocol::wire::scaling::Owner;
use serde_json::Value;

use super::{Lowering, at};
use crate::file::{Karpenter, PreferencePolicy};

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
    warnings.retain_mut(|warning| {
        let (Concern::CustomKind(kind) | Concern::Workload(kind)) = &warning.concern else { return true };
        if ["NodeClass.karpenter.", "NodeClass.eks."].iter().any(|part| kind.contains(part)) {
            warning.message =
                format!("{kind} has no effect: images, disks and kubelet settings of nodes are not modelled");
        }
        *kind != Kind::node_pool().qualified_name()
    });
}

impl Lowering<'_> {
    /// Notes a version of an object if it is a NodePool.
    pub fn note_node_pool(&mut self, object: &Arc<Object>, Written { file, node, path }: Written) {
        if object.kind() == Kind::node_pool() {
            let (object, file, written, path) = (object.clone(), file.to_owned(), node.clone(), path.clone());
            self.pool_versions.push(PoolVersion { object, file, written, path });
        }
    }

    /// Notes the NodePools among the objects with which the run begins. Imported ones are not
    /// checked, because a real API server has accepted them.
    pub fn first_node_pools(&mut self, objects: &[Arc<Object>]) {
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

    pub fn node_pools(
        &mut self,
        written: &Karpenter,
        catalog: &Catalog,
        owners: &mut SortedMap<Name, Owner>,
    ) -> Config {
        let default = Config::default();
        let mut config = Config {
            deployment: self.autoscaler_deployment(&written.deployment, &at(FIELD, "deployment")),
            batch_idle: written.batch_idle_duration.map_or(default.batch_idle, |span| span.0),
            batch_max: written.batch_max_duration.map_or(default.batch_max, |span| span.0),
            spot_to_spot: written.spot_to_spot_consolidation,
            interruption_queue: written.interruption_queue.unwrap_or(catalog.provider == Provider::Eks),
            ignores_preferences: written.preference_policy == PreferencePolicy::Ignore,
            first_pools: std::mem::take(&mut self.first_pools),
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
        let daemons = self.objects.values().filter(|it| it.kind() == Kind::DaemonSet);
        let daemons: Vec<&PodSpec> = daemons.filter_map(|it| Some(&**it.pod_spec()?)).collect();
        let (mut seen, mut names) = (SortedSet::new(), SortedSet::new());
        for version in &self.pool_versions {
            names.insert(version.object.meta().name.clone());
            self.warnings
                .extend(doubts(version, catalog, &daemons).into_iter().filter(|it| seen.insert(it.message.clone())));
        }
        let mut missing = SortedSet::new();
        for node in &self.topology.nodes {
            let Some(pool) = node.shape.labels.get(NODE_POOL) else { continue };
            owners.entry(node.shape.name.clone()).or_insert_with(|| Owner::Pool(pool.clone()));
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
}

/// The parts of a valid NodePool that have no effect, or probably not the intended one.
fn doubts(version: &PoolVersion, catalog: &Catalog, daemons: &[&PodSpec]) -> Vec<Warning> {
    let Some(pool) = NodePool::of(&version.object).map(Rc::new) else { return Vec::new() };
    let (offers, mut found) = (Offers::new(pool.clone(), catalog, &SortedSet::new()), Vec::new());
    let mut warn = |concern, field: &str, message: &str| found.push(version.warning(concern, field, message));
    let field_of = |key: &str| match pool.requirements.iter().position(|it| it.key == *key) {
        Some(index) => format!("spec.template.spec.requirements[{index}]"),
        None => "spec.template".to_owned(),
    };
    let json = version.object.to_json();
    if !json["spec"]["template"]["spec"]["kubelet"].is_null() {
        warn(Concern::Other, "spec.template.spec.kubelet", "its kubelet settings, such as maxPods, have no effect");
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
    for key in offers.own_labels.iter().filter(|key| is_of_provider(key)) {
        let message = format!("the instance types of this cloud have no label {key}: all are assumed to match");
        warn(Concern::Other, &field_of(key), &message);
    }
    for taint in &pool.template.startup_taints {
        if !daemons.iter().any(|spec| spec.tolerates(taint)) {
            let message = format!("no DaemonSet tolerates {}: another program is assumed to remove it", taint.key);
            warn(Concern::Other, "spec.template.spec.startupTaints", &message);
        }
    }
    for it in pool.requirements.iter().filter(|_| offers.conflict.is_none()) {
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
        if resource != "nodes" && !catalog.types.iter().any(|kind| kind.capacity.contains_key(resource)) {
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
