//! The conclusion about a Service: whether pods stand behind it, and why not.

use clustersim_base::SortedMap;
use clustersim_base::words::plain_count;
use clustersim_manifest::selection::{missing_port, pod_labels, wanted};
use clustersim_objects::service::selects;
use clustersim_objects::{Key, Object, Service};
use clustersim_protocol::wire::fact::{Subject, What};

use super::world::{Pod, World};
use super::{capital, disruption, shortage, workload};
use crate::model::{Model, is_slice};
use crate::overload::{Attempts, overload};
use crate::recovery::recoveries;

pub fn conclusion(world: &World, key: &Key) -> Vec<String> {
    let service = world.record.object(key).and_then(Object::as_service);
    if let Some(service) = service.filter(|service| service.spec.selector.is_empty()) {
        let name = &service.meta.name;
        return vec![format!("Has no selector: only EndpointSlices that someone else writes lead from {name} to pods")];
    }
    let objects = || world.record.objects.iter().map(|object| &*object.0);
    if let Some(service) = service {
        let (selector, pods) = (&service.spec.selector, pod_labels(objects()));
        let here = pods.get(key.namespace()).map_or(&[][..], Vec::as_slice);
        if !here.iter().any(|labels| selects(selector, labels)) {
            return vec![format!("Has no endpoints: no pod matches {}", wanted(selector, key.namespace(), &pods))];
        }
    }
    let pods: Vec<&Pod> = world.pods.values().filter(|pod| is_behind(world, service, pod)).collect();
    let (ready, total) = endpoints(world, key).unwrap_or_else(|| {
        let ready = pods.iter().filter(|pod| pod.is_ready).count() as u32;
        (ready, ready)
    });
    let troubles = workload::troubles(world, &pods).join("; ");
    let why = if troubles.is_empty() || ready == total && total > 0 { String::new() } else { format!(": {troubles}") };
    let mut lines = vec![match total {
        0 => format!("Has no endpoints{why}"),
        total => format!("{ready} of {} ready{why}", plain_count(total as usize, "endpoint")),
    }];
    lines.extend(service.and_then(|service| missing_port(service, objects())).map(|port| capital(&port.to_string())));
    if ready == total && total > 0 {
        let all = shortage::all(world, |subject| is_slice(subject, key));
        lines.extend(shortage::worst(world, &all).map(|worst| {
            let endpoints = plain_count(worst.most as usize, "endpoint");
            format!("Up to {endpoints} not ready {}{}", worst.when(world), worst.reason(world))
        }));
    }
    if world.is_end() && world.record.scenario.traffic.contains(key) {
        let model = Model::new(world.record);
        let losses = recoveries(&model);
        lines.extend(disruption::failed_requests(world, &model, &losses, true, |_, service| service == key));
        lines.extend(overload(world.record, &Attempts::new(world.record), key).map(|text| capital(&text)));
    }
    lines
}

/// (ready, all) endpoints in the Service's slices. `None` if no fact has the numbers, because a
/// slice exists since the start of the run and has not changed.
fn endpoints(world: &World, service: &Key) -> Option<(u32, u32)> {
    let mut slices: SortedMap<&Key, Option<(u32, u32)>> = SortedMap::new();
    for entry in world.record.facts.iter().take_while(|entry| entry.at <= world.at) {
        let Subject::Object(slice) = &entry.fact.subject else { continue };
        match &entry.fact.what {
            What::Endpoints { ready, total, .. } if is_slice(slice, service) => {
                slices.insert(slice, Some((*ready, *total)));
            }
            What::Created { .. } if entry.at == world.record.scenario.start && is_slice(slice, service) => {
                slices.insert(slice, None);
            }
            What::Removed { .. } if is_slice(slice, service) => {
                slices.remove(slice);
            }
            _ => {}
        }
    }
    slices.into_values().try_fold((0u32, 0u32), |(ready, total), slice| slice.map(|it| (ready + it.0, total + it.1)))
}

/// Whether the Service selects this pod.
fn is_behind(world: &World, service: Option<&Service>, pod: &Pod) -> bool {
    let Some(service) = service.filter(|_| pod.removed.is_none()) else { return false };
    let labels = world.record.object(pod.owner.unwrap_or(pod.key)).and_then(Object::pod_labels);
    service.meta.namespace == *pod.key.namespace()
        && labels.is_some_and(|labels| selects(&service.spec.selector, labels))
}
