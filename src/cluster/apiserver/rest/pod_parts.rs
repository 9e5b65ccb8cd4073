//! The subresources of a pod that change a part of its spec: `resize` and `ephemeralcontainers`
//! (k/k `pkg/registry/core/pod/strategy.go`, `pkg/apis/core/validation`).

use clustersim_base::Order;
use clustersim_base::{KubernetesVersion, ReleaseRule};
use clustersim_objects::intake::paths::{put, take};
use clustersim_objects::print::look::Look;
use clustersim_objects::validation::{Flaw, Violation, Violations, dns_label};
use clustersim_objects::{Object, PodSpec};
use clustersim_protocol::wire::api::Part;
use serde_json::Value;

/// Undoes all changes of a document that this subresource does not take.
pub(super) fn narrow(part: Part, document: &mut Value, live: &Value) {
    if !matches!(part, Part::Resize | Part::EphemeralContainers) {
        return;
    }
    let mut sent = take(&mut std::mem::replace(document, live.clone()), "spec");
    let spec = &mut document["spec"];
    if part == Part::EphemeralContainers {
        // Kubelets number the containers, so new ones come last.
        let mut all = take(&mut sent, "ephemeralContainers");
        let known = live.list("spec.ephemeralContainers");
        let place = |it: &Value| known.iter().position(|known| known["name"] == it["name"]).unwrap_or(known.len());
        all.as_array_mut().into_iter().for_each(|all| all.order_by_key(place));
        return put(spec, "ephemeralContainers", all);
    }
    for list in ["containers", "initContainers"] {
        for container in spec.get_mut(list).and_then(Value::as_array_mut).into_iter().flatten() {
            let Some(new) = sent.list(list).iter().find(|new| new["name"] == container["name"]) else { continue };
            ["resources", "resizePolicy"].into_iter().for_each(|field| put(container, field, new[field].clone()));
        }
    }
}

pub(crate) fn check(release: KubernetesVersion, part: Part, new: &Object, old: &Object, found: &mut Vec<Violation>) {
    match (part, new.pod_spec(), old.pod_spec()) {
        (Part::Resize, Some(new), Some(old)) => check_resize(release, new, old, found),
        (Part::EphemeralContainers, Some(new), Some(old)) => check_ephemeral(new, old, found),
        _ => {}
    }
}

fn check_resize(release: KubernetesVersion, new: &PodSpec, old: &PodSpec, found: &mut Vec<Violation>) {
    if new.qos_class() != old.qos_class() {
        found.invalid("spec", old.qos_class(), "Pod QOS Class may not change as a result of resizing");
    }
    let lists = [
        ("containers", &new.containers, &old.containers),
        ("initContainers", &new.init_containers, &old.init_containers),
    ];
    for (list, all_new, all_old) in lists {
        for (number, (new, old)) in all_new.iter().zip(all_old).enumerate() {
            let (after, before) = (&new.resources, &old.resources);
            if list == "initContainers" && !old.is_sidecar() && after != before {
                let policies = old.rest.get("resizePolicy").map_or(&[][..], |all| all.list(""));
                if !release.has(ReleaseRule::InitContainerResize) {
                    found.forbidden("spec", "resources for non-sidecar init containers are immutable");
                } else if policies.iter().any(|policy| policy["restartPolicy"] == "RestartContainer") {
                    let why = "non-sidecar init containers with a resize policy of RestartContainer cannot be resized";
                    found.forbidden(format!("spec.initContainers[{number}]"), why);
                }
            }
            let amounts = [("requests", &after.requests, &before.requests), ("limits", &after.limits, &before.limits)];
            for (field, after, before) in amounts {
                let mut others =
                    after.keys().chain(before.keys()).filter(|it| !matches!(it.as_str(), "cpu" | "memory"));
                if others.any(|name| after.get(name) != before.get(name)) {
                    found.forbidden("spec", "only cpu and memory resources are mutable");
                } else if before.keys().any(|name| !after.contains_key(name)) {
                    let path = format!("spec.{list}[{number}].resources.{field}");
                    found.forbidden(path, format!("resource {field} cannot be removed"));
                }
            }
        }
    }
}

fn check_ephemeral(new: &PodSpec, old: &PodSpec, found: &mut Vec<Violation>) {
    const PATH: &str = "spec.ephemeralContainers";
    let (after, before) = (new.ephemeral_containers(), old.ephemeral_containers());
    for kept in before.iter().filter(|kept| !after.contains(kept)) {
        let how = if after.iter().any(|it| it.name == kept.name) { "changed" } else { "removed" };
        found.forbidden(PATH, format!("existing ephemeral containers \"{}\" may not be {how}\n", kept.name));
    }
    let all = new.all_containers();
    for (number, added) in after.iter().enumerate().filter(|(_, it)| !before.contains(it)) {
        let at = |field: &str| format!("{PATH}[{number}].{field}");
        found.check_text(at("name"), &added.name, dns_label);
        found.require_if(added.image.is_empty(), at("image"), "");
        if all.iter().filter(|other| other.name == added.name).count() > 1 {
            found.duplicate(at("name"), added.name.as_str());
        }
        let target = added.rest.get("targetContainerName").map_or("", |name| name.text(""));
        if !target.is_empty() && old.init_containers.iter().chain(&old.containers).all(|it| *it.name != *target) {
            found.add(Flaw::NotFound, at("targetContainerName"), format!("\"{target}\""));
        }
        let has_probes = added.probes().map(Option::is_some);
        let given =
            [("livenessProbe", has_probes[0]), ("readinessProbe", has_probes[1]), ("startupProbe", has_probes[2])];
        let others = [("ports", !added.ports.is_empty()), ("lifecycle", added.lifecycle.is_some())];
        let resources = ("resources", added.resources != Default::default());
        for (field, _) in given.into_iter().chain(others).chain([resources]).filter(|(_, is_given)| *is_given) {
            found.forbidden(at(field), "cannot be set for an Ephemeral Container");
        }
    }
}
