//! The start of an imported cluster: its objects are stored as they are, and its pods run where
//! they ran.
//!
//! Objects that follow from others are created here: node Leases, EndpointSlices and attachments of
//! volumes. Invariant: no healthy pod is created, moved or deleted (`tests/suite/import.rs`).

use std::cell::LazyCell;
use std::sync::Arc;

use clustersim_apiserver::Creator;
use clustersim_base::random::Seed;
use clustersim_base::{Cause, Map, Name, Order, Revision, Set};
use clustersim_controllers::{endpoint_slice, volumes};
use clustersim_objects::imported::UNHEALTHY;
use clustersim_objects::{Kind, Node, Object, Phase, Pod, PodsByLabel, Stored};
use clustersim_protocol::client::Cache;

use super::SimHost;
use super::initial::{store, stored};
use super::nodes::holds::Hold;
use crate::engine::plan::imported::Imported;
use crate::engine::plan::{NodePlan, Plan};
use crate::models::container_engine::{Past, block_of};

/// Stands for the number of a fault that began before the dump and never ends.
const DOWN_IN_THE_DUMP: u32 = u32::MAX - 1;

/// Fills the store, the machines and the container runtimes. Returns the stored objects, pods last.
pub fn preload(plan: &Plan, imported: &Imported, host: &mut SimHost) -> Vec<Stored> {
    let mut pods: Vec<Pod> = imported.objects.iter().filter_map(|object| object.as_pod()).cloned().collect();
    let mut objects: Vec<Arc<Object>> =
        imported.objects.iter().filter(|object| object.kind() != Kind::Pod).cloned().collect();
    let nodes = imported.objects.iter().filter_map(|object| object.as_node());
    let nodes: Map<&Name, &Node> = nodes.map(|node| (&node.meta.name, node)).collect();
    avoid_addresses(plan, &pods, host);
    let mut derived: Vec<Object> = Vec::new();
    let mut running: Map<&Name, &NodePlan> = Map::default();
    for planned in &plan.nodes {
        let Some(node) = nodes.get(&planned.shape.name) else { continue };
        derived.push(clustersim_kubelet::node_lease(&node.meta, &plan.timings.kubelet, plan.start).into());
        if node.is_ready() {
            running.insert(&node.meta.name, planned);
            for image in &node.status.images {
                image.names.iter().for_each(|name| host.place(planned.machine).0.add_image(name, image.size_bytes));
            }
        } else {
            let machine = &mut host.machines[planned.machine.0 as usize];
            machine.powered = false;
            machine.holds.begin(DOWN_IN_THE_DUMP, Hold::Down, Cause::NONE);
        }
    }
    for pod in &mut pods {
        let runs = pod.status.phase == Phase::Running && pod.meta.annotation(UNHEALTHY).is_none();
        let Some(node) = pod.node.as_ref().and_then(|node| running.get(node).copied()) else { continue };
        if runs {
            resume(plan, pod, node, host);
        } else if pod.is_active() && !plan.pod_network.agents.is_empty() {
            let identity = clustersim_kubelet::run(stored(pod.clone().into()), plan.start).identity();
            host.note_missing_pod(node.machine, &identity);
        }
    }
    derived.extend(slices(&objects, &pods, &nodes));
    derived.extend(attachments(&objects, &pods));
    let names = Seed(plan.seed).stream("names of the start");
    let mut creator = Creator::new(plan.timings.apiserver.clone(), plan.start, names);
    let given: Set<_> = objects.iter().map(|object| object.key()).collect();
    for object in Creator::initial_namespaces().chain(derived).filter(|object| !given.contains(&object.key())) {
        // If the API server refuses an object, its controller reports that during the run.
        let Ok(mut created) = creator.create(&object) else { continue };
        if let Object::VolumeAttachment(attachment) = &mut created {
            attachment.status.attached = true;
        }
        objects.push(Arc::new(created));
    }
    // Owners come before their dependents.
    objects.order_by_key(|object| (object.meta().controller().is_some(), object.kind()));
    let count = objects.len() + pods.len();
    store(plan, objects.into_iter().chain(pods.into_iter().map(|pod| Arc::new(pod.into()))), count, host)
}

/// Gives the machines blocks of addresses that no imported pod uses.
fn avoid_addresses(plan: &Plan, pods: &[Pod], host: &mut SimHost) {
    host.imported_blocks = pods.iter().filter_map(|pod| block_of(pod.status.pod_ip?)).collect();
    host.blocks.clear();
    for node in &plan.nodes {
        let block = host.take_block(node);
        host.place(node.machine).0.use_block(block);
    }
}

/// Puts the containers of a running pod on its machine.
fn resume(plan: &Plan, pod: &mut Pod, node: &NodePlan, host: &mut SimHost) {
    let at = plan.start;
    let own = if pod.is_mirror() { clustersim_kubelet::static_pod(pod, &node.shape.name, at) } else { pod.clone() };
    let uid = own.meta.uid.clone();
    let seen = clustersim_kubelet::run(stored(own.into()), at);
    // Pods in the network of their host share its address, but the simulation needs one for each.
    let ip = pod.status.pod_ip.filter(|ip| !host.imported_addresses.contains_key(ip));
    host.imported_addresses.extend(ip.map(|ip| (ip, node.machine)));
    let stops_after = pod.meta.deletion_timestamp.map(|end| end.since(at));
    let past = Past { ip, containers: seen.listed(at), stops_after };
    let (engine, workloads) = host.place(node.machine);
    let containers = seen.containers(&node.shape);
    containers.iter().for_each(|container| engine.add_image(&container.image, plan.images.size(&container.image)));
    if let Some(ip) = engine.place(at, &uid, &seen.identity(), &containers, Some(&past), workloads) {
        pod.status = seen.status(ip, at);
    }
}

fn slices(objects: &[Arc<Object>], pods: &[Pod], nodes: &Map<&Name, &Node>) -> Vec<Object> {
    let pods = LazyCell::new(|| PodsByLabel::new(pods.iter()));
    let mut slices = Vec::new();
    for service in objects.iter().filter_map(|object| object.as_service()) {
        if !service.spec.selector.is_empty() {
            slices.extend(endpoint_slice::first_slices(service, &pods, |node| nodes.get(node).copied()));
        }
    }
    slices.into_iter().map(Arc::unwrap_or_clone).collect()
}

fn attachments(objects: &[Arc<Object>], pods: &[Pod]) -> Vec<Object> {
    let mut cache = Cache::default();
    for object in objects.iter().filter(|object| object.kind().is_of_volumes()) {
        cache.put(Stored::new(Revision::ZERO, Cause::NONE, object.clone()));
    }
    let running = pods.iter().filter(|pod| pod.status.phase == Phase::Running);
    volumes::attachments(running, &cache).map(Object::from).collect()
}
