//! `"initial": "running"`: a cluster whose workload is placed and ready before the run begins.
//!
//! Each component's own code creates its objects, with the start of the run as their time: the API
//! server admits them, the controllers create and count pods, the scheduler places them, and the
//! kubelets report them. A pod that fits on no node stays pending. The cluster has no history: no
//! older ReplicaSets, no gaps between revisions, and no leaders, so they are elected at the start.
//!
//! An object that admission refuses is left out. Its controller or the operator tries to create it
//! when the run begins, so the run reports the refusal as it does after an empty start.
//!
//! Invariant: otherwise, only heartbeats change objects afterwards (`tests/suite/running.rs`).

use std::cell::LazyCell;
use std::sync::Arc;

use clustersim_apiserver::Creator;
use clustersim_apiserver::TopologyLabels;
use clustersim_apiserver::policies::{Forecast, MUTATING_POLICY};
use clustersim_base::random::Seed;
use clustersim_base::{Cause, Map, Name, Order, Revision, Set, SortedMap, Term, Time};
use clustersim_controllers::{Dependents, SteadyState, disruption, endpoint_slice, steady_states, volumes};
use clustersim_etcd::EtcdMember;
use clustersim_kubelet::InitialAdmission;
use clustersim_objects::volume::KINDS as VOLUME_KINDS;
use clustersim_objects::{Condition, Conditions, Key, Kind, List, Node, Object, Pod, PodsByLabel, Stored};
use clustersim_protocol::client::Cache;
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::etcd::{KeyValue, LeaseId, StoreSnapshot, Value};
use clustersim_protocol::wire::raft::Configuration;
use clustersim_scheduler::{PodVolumes, place_all};

use crate::engine::plan::{NodePlan, Plan};
use crate::host::sim::SimHost;

/// Fills the store, the machines and the container runtimes. Returns the stored objects, owners
/// before their dependents, and the keys of the objects that admission has refused.
pub fn preload(plan: &Plan, host: &mut SimHost) -> (Vec<Stored>, Set<Key>) {
    let has_policies = plan.workload.iter().any(|object| object.kind() == MUTATING_POLICY);
    let objects = if has_policies { Forecast::store(plan.workload.iter()) } else { SortedMap::new() };
    let mut start = Start::new(plan, Forecast::new(&plan.timings.apiserver.admission, &objects));
    start.namespaces_and_classes();
    start.nodes();
    start.services();
    start.workloads();
    start.volumes();
    start.place(host);
    start.finish_workloads();
    start.finish_budgets();
    start.endpoints();
    let refused = std::mem::take(&mut start.refused);
    (start.into_store(host), refused)
}

/// Whether objects of the kind are created by a step of [`preload`]. All others are stored as the
/// manifests have them. If they have a controller, it acts when the run begins.
fn has_own_step(kind: Kind) -> bool {
    const KINDS: [Kind; 8] = [
        Kind::Namespace,
        Kind::PriorityClass,
        Kind::Node,
        Kind::Lease,
        Kind::Service,
        Kind::EndpointSlice,
        Kind::Pod,
        Kind::PodDisruptionBudget,
    ];
    KINDS.contains(&kind) || VOLUME_KINDS.contains(&kind) || kind.template_path().is_some()
}

/// The objects of the cluster, created step by step.
struct Start<'a> {
    plan: &'a Plan,
    at: Time,
    creator: Creator,
    policies: Forecast<'a>,
    refused: Set<Key>,
    controllers: Vec<SteadyState>,
    /// And all objects of kinds without a step of their own.
    namespaces: Vec<Object>,
    nodes: Vec<Node>,
    leases: Vec<Object>,
    /// And PodDisruptionBudgets.
    services: Vec<Object>,
    slices: Vec<Object>,
    /// Each with the index of its owner in this list. Owners come first.
    workloads: Vec<(Stored, Option<usize>)>,
    /// Each with the index of its owner in `workloads`.
    /// A pod is large, so it is changed in the allocation that the store will keep.
    pods: Vec<(Stored, Option<usize>)>,
    /// The claims of workloads. They are created together with the other objects of volumes.
    claims: Vec<Object>,
    /// Other objects that controllers create for workloads, such as ControllerRevisions.
    dependents: Vec<Object>,
    /// Nodes and objects of volumes, as the volume controllers cache them.
    volumes: Cache,
    /// The revision of the newest object in `volumes`.
    version: Revision,
}

impl Start<'_> {
    fn new<'a>(plan: &'a Plan, policies: Forecast<'a>) -> Start<'a> {
        let names = Seed(plan.seed).stream("names of the start");
        Start {
            policies,
            plan,
            at: plan.start,
            creator: Creator::new(plan.timings.apiserver.clone(), plan.start, names),
            refused: Set::default(),
            controllers: steady_states(&plan.timings.controllers),
            namespaces: Vec::new(),
            nodes: Vec::new(),
            leases: Vec::new(),
            services: Vec::new(),
            slices: Vec::new(),
            workloads: Vec::new(),
            pods: Vec::new(),
            claims: Vec::new(),
            dependents: Vec::new(),
            volumes: Cache::default(),
            version: Revision::ZERO,
        }
    }

    /// Creates the object of a manifest or a template, unless admission refuses it.
    fn admit(&mut self, object: &Object) -> Option<Object> {
        let mut object = object.clone();
        // The pods of the start run already, so Kueue takes them as admitted.
        if let Some(kueue) = self.plan.timings.apiserver.kueue.as_ref().filter(|_| object.kind() != Kind::Pod) {
            kueue.mutate(&mut object);
        }
        let created = self.policies.mutated(&object).and_then(|mutated| self.creator.create(&mutated).ok());
        if created.is_none() {
            self.refused.insert(object.key());
        }
        created
    }

    /// Creates an object that a component derives from admitted ones.
    fn create(&mut self, object: &Object) -> Object {
        self.creator
            .create(object)
            .unwrap_or_else(|error| panic!("{} cannot be there at the start: {error}", object.key()))
    }

    fn planned(&self, kind: Kind) -> Vec<Arc<Object>> {
        self.plan.workload.iter().filter(|object| object.kind() == kind).cloned().collect()
    }

    fn namespaces_and_classes(&mut self) {
        let planned = self.planned(Kind::Namespace);
        let named = |name: &Name| planned.iter().any(|object| object.meta().name == *name);
        let initial: Vec<Object> = Creator::initial_namespaces().filter(|object| !named(&object.meta().name)).collect();
        for object in initial.iter().chain(planned.iter().map(|object| &**object)) {
            let Some(created) = self.admit(object) else { continue };
            self.namespaces.push(created);
        }
        let others = self.plan.workload.iter().filter(|object| !has_own_step(object.kind())).cloned();
        for object in self.planned(Kind::PriorityClass).into_iter().chain(others.collect::<Vec<_>>()) {
            let Some(created) = self.admit(&object) else { continue };
            self.namespaces.push(created);
        }
    }

    fn nodes(&mut self) {
        for planned in self.plan.first_nodes() {
            let shape = &planned.shape;
            let node = clustersim_kubelet::ready_node(shape, self.plan.release(), self.at);
            let status = node.status.clone();
            let Object::Node(mut node) = self.create(&node.into()) else { unreachable!("a Node was created") };
            // The node lifecycle controller has removed the taint of a new node.
            node.spec.taints.clone_from(&shape.taints);
            node.status = status;
            let lease = clustersim_kubelet::node_lease(&node.meta, &self.plan.timings.kubelet, self.at);
            let lease = self.create(&lease.into());
            self.leases.push(lease);
            self.nodes.push(node);
        }
    }

    fn services(&mut self) {
        let planned = self.planned(Kind::Service);
        for service in planned.iter().filter_map(|object| object.as_service()) {
            self.creator.reserve_address(&service.spec.cluster_ip);
        }
        for object in planned.into_iter().chain(self.planned(Kind::PodDisruptionBudget)) {
            let Some(created) = self.admit(&object) else { continue };
            self.services.push(created);
        }
    }

    fn workloads(&mut self) {
        for kind in Kind::MODELLED.into_iter().filter(|kind| kind.template_path().is_some()) {
            for object in self.planned(kind) {
                self.workload(&object, None);
            }
        }
        for object in self.planned(Kind::Pod) {
            self.pod(&object, None);
        }
    }

    /// Creates a workload and everything that controllers create for it.
    fn workload(&mut self, object: &Object, owner: Option<usize>) {
        let Some(created) = self.admit(object).map(stored) else { return };
        let controller = self.controller(created.key.kind());
        let dependents = controller.map(|controller| (controller.dependents)(&created, &self.nodes));
        self.workloads.push((created, owner));
        let place = self.workloads.len() - 1;
        for dependent in dependents.into_iter().flatten() {
            match dependent.kind() {
                Kind::Pod => self.pod(&dependent, Some(place)),
                kind if kind.is_workload() => self.workload(&dependent, Some(place)),
                kind if kind.is_of_volumes() => self.claims.push(dependent),
                _ => {
                    let Some(created) = self.admit(&dependent) else { continue };
                    self.dependents.push(created);
                }
            }
        }
    }

    fn controller(&self, kind: Kind) -> Option<SteadyState> {
        self.controllers.iter().find(|controller| controller.kind == kind).copied()
    }

    fn pod(&mut self, object: &Object, owner: Option<usize>) {
        let Some(pod) = self.admit(object).map(stored) else { return };
        self.pods.push((pod, owner));
    }

    /// Creates claims and volumes in the state before any pod is placed: claims with delayed
    /// binding are still pending.
    fn volumes(&mut self) {
        if !self.plan.timings.apiserver.kinds.contains(&Kind::PersistentVolume) {
            return;
        }
        for node in self.nodes.clone() {
            self.put(node.into());
        }
        for kind in VOLUME_KINDS {
            for object in self.planned(kind) {
                let Some(created) = self.admit(&object) else { continue };
                self.put(created);
            }
        }
        for claim in std::mem::take(&mut self.claims) {
            let Some(created) = self.admit(&claim) else { continue };
            self.put(created);
        }
        let of_pods: Vec<Object> =
            self.pods.iter().flat_map(|(pod, _)| volumes::ephemeral_claims(pod_of(pod))).map(Object::from).collect();
        for claim in of_pods {
            let Some(created) = self.admit(&claim) else { continue };
            self.put(created);
        }
        self.finish_volumes();
    }

    fn put(&mut self, object: Object) {
        self.version = self.version.next();
        self.volumes.put(Stored::new(self.version, Cause::NONE, Arc::new(object)));
    }

    fn finish_volumes(&mut self) {
        // A change may lead to the next: a volume is created, then bound.
        let mut backlog = volumes::Backlog::from_cache(&self.volumes);
        while let Some(changes) = backlog.next_changes(&self.volumes) {
            for object in changes {
                let known = self.volumes.get(&object.key()).is_some();
                let object = if known { object } else { self.create(&object) };
                self.put(object);
            }
        }
    }

    /// Binds the claims of placed pods and attaches their volumes.
    fn bind_volumes(&mut self, reserved: PodVolumes) {
        for object in reserved.bindings.into_iter().map(|(volume, _)| volume).chain(reserved.provisions) {
            self.put(Arc::unwrap_or_clone(object));
        }
        self.finish_volumes();
        let attached: Vec<Object> = volumes::attachments(self.pods.iter().map(|(pod, _)| pod_of(pod)), &self.volumes)
            .map(Object::from)
            .collect();
        for attachment in attached {
            let mut created = self.create(&attachment);
            if let Object::VolumeAttachment(attachment) = &mut created {
                attachment.status.attached = true;
            }
            self.put(created);
        }
    }

    /// Binds the pods and puts them on their machines.
    fn place(&mut self, host: &mut SimHost) {
        let nodes: Vec<Arc<Object>> = self.nodes.iter().map(|node| Arc::new(node.clone().into())).collect();
        let pods: Vec<Arc<Object>> = self.pods.iter().map(|(pod, _)| pod.object.clone()).collect();
        let others = self.namespaces.iter().chain(&self.services).map(|object| Arc::new(object.clone()));
        let workloads = self.workloads.iter().map(|(workload, _)| workload.object.clone());
        let stored = VOLUME_KINDS.iter().flat_map(|kind| self.volumes.list(*kind));
        let others: Vec<Arc<Object>> =
            others.chain(workloads).chain(stored.map(|(_, stored)| stored.object.clone())).collect();
        let mut reserved = PodVolumes::default();
        let mut ties = Seed(self.plan.seed).stream("ties of the start");
        let placements = place_all(&nodes, &pods, &others, &self.plan.timings.scheduler, &mut ties, &mut reserved);
        drop((nodes, pods, others));
        let nodes: Map<&Name, &NodePlan> = self.plan.nodes.iter().map(|node| (&node.shape.name, node)).collect();
        // Pods with equal conditions share one list.
        let mut last = List::default();
        let mut topology = TopologyLabels::default();
        // A pod that its kubelet would refuse stays pending, and is refused when the run begins.
        let mut admissions: Map<Name, InitialAdmission> = Map::default();
        for ((pod, _), node) in self.pods.iter_mut().zip(placements) {
            if let Some(node) = node
                && let Some(planned) = nodes.get(&node)
                && (pod_of(pod).node.is_none()
                    || admissions.entry(node).or_default().admits(pod_of(pod), &planned.shape))
            {
                topology.give(self.plan.release(), pod_mut(pod), &planned.shape.labels);
                run(pod, planned, self.at, host);
                let conditions = &mut pod_mut(pod).status.conditions;
                conditions.share_with(&last);
                last.clone_from(conditions);
            }
        }
        self.bind_volumes(reserved);
        for (node, planned) in self.nodes.iter_mut().zip(self.plan.first_nodes()) {
            let (engine, _) = host.place(planned.machine);
            node.status.images = clustersim_kubelet::listed_images(engine.images());
        }
    }

    /// Sets what controllers report about their workloads.
    fn finish_workloads(&mut self) {
        let mut pods_of: Vec<Vec<(&Key, &Pod)>> = vec![Vec::new(); self.workloads.len()];
        for (pod, owner) in &self.pods {
            if let Some(owner) = owner {
                pods_of[*owner].push((&pod.key, pod_of(pod)));
            }
        }
        let mut workloads_of: Vec<Vec<Stored>> = vec![Vec::new(); self.workloads.len()];
        // Owners come before their dependents, whose state they need.
        for (place, pods) in pods_of.into_iter().enumerate().rev() {
            let (workload, owner) = &self.workloads[place];
            let owner = *owner;
            if let Some(controller) = self.controller(workload.key.kind()) {
                let dependents = Dependents { pods: &pods, workloads: &workloads_of[place] };
                self.workloads[place].0 = stored((controller.finished)(workload, &dependents, self.at));
            }
            if let Some(owner) = owner {
                workloads_of[owner].push(self.workloads[place].0.clone());
            }
        }
    }

    fn finish_budgets(&mut self) {
        let mut workloads = Cache::default();
        let pods = LazyCell::new(|| PodsByLabel::new(self.pods.iter().map(|(pod, _)| pod_of(pod))));
        for object in &mut self.services {
            let Object::PodDisruptionBudget(budget) = object else { continue };
            if workloads.is_empty() {
                self.workloads.iter().for_each(|(workload, _)| _ = workloads.put(workload.clone()));
            }
            *budget = disruption::finished(budget, &pods, &workloads, self.at);
        }
    }

    fn endpoints(&mut self) {
        let nodes: SortedMap<&Name, &Node> = self.nodes.iter().map(|node| (&node.meta.name, node)).collect();
        let pods = LazyCell::new(|| PodsByLabel::new(self.pods.iter().map(|(pod, _)| pod_of(pod))));
        let mut slices = Vec::new();
        for service in
            self.services.iter().filter_map(Object::as_service).filter(|service| !service.spec.selector.is_empty())
        {
            slices.extend(endpoint_slice::first_slices(service, &pods, |node| nodes.get(node).copied()));
        }
        drop(pods);
        for slice in slices {
            let Some(created) = self.admit(&slice) else { continue };
            self.slices.push(created);
        }
    }

    fn into_store(self, host: &mut SimHost) -> Vec<Stored> {
        let Start {
            plan, namespaces, nodes, leases, services, slices, mut workloads, pods, dependents, volumes, ..
        } = self;
        workloads.order_by_key(|(workload, _)| workload.key.kind());
        let of_volumes = VOLUME_KINDS.iter().flat_map(|kind| volumes.list(*kind));
        let of_volumes: Vec<Object> = of_volumes.map(|(_, stored)| (*stored.object).clone()).collect();
        let count =
            [&namespaces, &leases, &services, &slices, &dependents].iter().map(|objects| objects.len()).sum::<usize>()
                + nodes.len()
                + workloads.len()
                + pods.len()
                + of_volumes.len();
        let objects = namespaces
            .into_iter()
            .chain(nodes.into_iter().map(Object::from))
            .chain(leases)
            .chain(services)
            .chain(slices)
            .chain(workloads.into_iter().map(|(workload, _)| Arc::unwrap_or_clone(workload.object)))
            .chain(dependents)
            .chain(of_volumes);
        store_with_keys(plan, objects.map(stored).chain(pods.into_iter().map(|(pod, _)| pod)), count, host)
    }
}

/// Writes `count` objects to the disks of the etcd members, and returns them with their revisions.
pub(super) fn store(
    plan: &Plan,
    objects: impl Iterator<Item = Arc<Object>>,
    count: usize,
    host: &mut SimHost,
) -> Vec<Stored> {
    store_with_keys(plan, objects.map(|object| Stored::new(Revision::ZERO, Cause::NONE, object)), count, host)
}

/// Like [`store`], for objects that have their keys. Their revisions are ignored.
fn store_with_keys(
    plan: &Plan,
    objects: impl Iterator<Item = Stored>,
    count: usize,
    host: &mut SimHost,
) -> Vec<Stored> {
    let mut kvs = Vec::with_capacity(count);
    let mut all = Vec::with_capacity(count);
    // A store begins at revision 1.
    let mut revision = Revision(1);
    let pair = |key: Arc<str>, value: Value, revision: Revision| KeyValue {
        key,
        value,
        create_revision: revision,
        mod_revision: revision,
        version: 1,
        lease: LeaseId::default(),
        cause: Cause::NONE,
    };
    for Stored { key, object, .. } in objects {
        revision.0 += 1;
        if let Some(address) = Creator::address_key(&object) {
            kvs.push(pair(address.as_str().into(), Value::bytes(key.path().as_bytes()), revision));
        }
        kvs.push(pair(key.path().clone(), Value::object(object.clone()), revision));
        all.push(Stored { key, revision, cause: Cause::NONE, object });
    }
    kvs.order_by(|one, other| one.key.cmp(&other.key));
    let snapshot = StoreSnapshot { revision, compacted: revision, kvs, ..StoreSnapshot::default() };
    let records = EtcdMember::boot_records(snapshot, Term(1), Configuration::of(plan.first_members()));
    for member in plan.first_members() {
        host.preload_disk(Address::Etcd(member), records.clone());
    }
    all
}

/// Binds a pod to a node and starts it there.
fn run(pod: &mut Stored, node: &NodePlan, at: Time, host: &mut SimHost) {
    let bound = pod_mut(pod);
    bound.node = Some(node.shape.name.clone());
    bound.status.conditions.set(Condition::new("PodScheduled", true, "", at));
    // The pod stays bound, and its kubelet will report why it can't start.
    if !bound.spec.host_network && host.is_out_of_addresses(node.machine) {
        return;
    }
    let seen = clustersim_kubelet::run(pod.clone(), at);
    let (engine, workloads) = host.place(node.machine);
    let mut containers = seen.containers(&node.shape);
    for (index, from) in containers.iter_mut().enumerate() {
        super::shells::use_own_image(engine, pod_of(pod), index, from);
    }
    if let Some(ip) = engine.place(at, &pod.object.meta().uid, &seen.identity(), &containers, None, workloads) {
        // This drops the kubelet's reference first, so that the pod is not copied.
        let status = seen.status(ip, at);
        pod_mut(pod).status = status;
    }
}

fn pod_of(stored: &Stored) -> &Pod {
    stored.object.as_pod().expect("the list of pods contains only Pods")
}

fn pod_mut(stored: &mut Stored) -> &mut Pod {
    let Object::Pod(pod) = Arc::make_mut(&mut stored.object) else {
        unreachable!("the list of pods contains only Pods")
    };
    pod
}

/// Adds a key for functions that need one. The revision is not known yet.
pub(super) fn stored(object: Object) -> Stored {
    Stored::new(Revision::ZERO, Cause::NONE, Arc::new(object))
}
