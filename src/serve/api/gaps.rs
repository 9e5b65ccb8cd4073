//! Warnings about the parts of a written object that the simulator would pass over in silence.

use std::sync::Arc;

use clustersim_apiserver::policies::POLICY;
use clustersim_apiserver::webhooks::Webhook;
use clustersim_base::SortedSet;
use clustersim_base::text::quoted;
use clustersim_objects::image_reference::{canonical, check};
use clustersim_objects::pod::environment::Instance;
use clustersim_objects::pod::surroundings::Sources;
use clustersim_objects::pod::{PullPolicy, ResourceList};
use clustersim_objects::print::look::Look;
use clustersim_objects::{Container, Key, Kind, Object, Pod};
use clustersim_simulator::host::sim::Run;
use clustersim_simulator::models::script::Script;
use serde_json::Value;

use crate::session::Session;

pub(super) const NO_SYSTEM_PODS: &str =
    "the control plane, DNS and kube-proxy of this cluster are simulated without pods";

/// The requests that don't pass admission: operation, resource and subresource.
const UNADMITTED: [[&str; 3]; 6] = [
    ["CONNECT", "pods", "exec"],
    ["CONNECT", "pods", "attach"],
    ["CONNECT", "pods", "portforward"],
    ["CONNECT", "pods", "proxy"],
    ["CONNECT", "services", "proxy"],
    ["CREATE", "serviceaccounts", "token"],
];

/// A warning if the rules of a policy or of webhooks cover requests that don't pass admission.
pub(super) fn of_rules(object: &Object) -> Option<String> {
    let rules: Vec<&Value> = if object.kind() == POLICY {
        object.field("spec").list("matchConstraints.resourceRules").iter().collect()
    } else if Webhook::is_configured_by(object.kind()) {
        object.field("webhooks").list("").iter().flat_map(|webhook| webhook.list("rules")).collect()
    } else {
        return None;
    };
    let covered = UNADMITTED.into_iter().filter(|request| rules.iter().any(|rule| covers(rule, *request)));
    let paths: Vec<String> = covered.map(|[_, resource, part]| format!("{resource}/{part}")).collect();
    (!paths.is_empty())
        .then(|| format!("the simulator admits {} without asking policies or webhooks", paths.join(", ")))
}

fn covers(rule: &Value, [operation, resource, part]: [&str; 3]) -> bool {
    let fits = |pattern: &str, word: &str| pattern == "*" || pattern == word;
    let has = |field: &str, word: &str| rule.list(field).iter().any(|it| fits(it.text(""), word));
    let mut paths = rule.list("resources").iter().filter_map(|it| it.text("").split_once('/'));
    has("operations", operation)
        && has("apiGroups", "")
        && paths.any(|(first, second)| fits(first, resource) && fits(second, part))
}

/// A warning for each image that is only assumed to exist, unless an earlier write has named it.
pub(super) fn of_images(session: &mut Session, object: &Object, is_dry_run: bool) -> Vec<String> {
    let mut warnings = Vec::new();
    for container in object.pod_spec().map(|spec| spec.all_containers()).unwrap_or_default() {
        let image = &container.image;
        let is_pulled = check(image).is_ok() && container.image_pull_policy != Some(PullPolicy::Never);
        if !is_pulled || session.named_images.contains(&canonical(image)) {
            continue;
        }
        if !is_dry_run {
            session.named_images.insert(canonical(image));
        }
        if session.run.assumes_image(image) {
            let image = quoted(image);
            warnings.push(format!(
                "the simulator assumes that the image {image} exists, and that its program works. If it is missing, \
                 run `sim ctl remove-image {image}`, and create its pods again. If it exits or is slow, describe that \
                 with `sim ctl behave`"
            ));
        }
    }
    warnings
}

/// A warning if a client creates a Node for which no simulated machine exists.
pub(super) fn of_node(run: &Run, object: &Object) -> Option<String> {
    let name = &object.as_node()?.meta.name;
    let has_machine = run.nodes().any(|node| node.shape.name == *name);
    let warning =
        "no simulated kubelet runs this Node, so its pods never start. `sim ctl add-nodes` adds nodes that work";
    (!has_machine).then(|| warning.to_owned())
}

/// A warning if a PersistentVolumeClaim names a StorageClass that this cluster lacks. The user's
/// own cluster may have it.
pub(super) fn of_claim(run: &Run, object: &Object) -> Option<String> {
    let class = object.as_persistent_volume_claim()?.class();
    let observer = run.engine.actors.observer();
    if class.is_empty() || observer.get(&Key::new(Kind::StorageClass, "", &class)).is_some() {
        return None;
    }
    Some(format!(
        "the simulated cluster has no StorageClass {}, so the claim is bound only to a PersistentVolume that you \
         create. `kubectl get storageclasses` lists the classes",
        quoted(&class)
    ))
}

/// A warning for each container of a Job, or of a single pod, whose command is given and not
/// understood.
pub(super) fn of_commands(run: &Run, object: &Object) -> Vec<String> {
    let is_left_running = object.as_pod().is_some_and(|pod| {
        pod.meta.controller().is_none()
            && [Pod::BEHAVIOUR, "helm.sh/hook"].iter().all(|name| pod.meta.annotation(name).is_none())
    });
    let outcome =
        if is_left_running { format!("runs on; {}", crate::logs::how_to_end()) } else { "succeeds".to_owned() };
    let Some(spec) = object.pod_spec().filter(|_| object.kind().is_finite() || is_left_running) else {
        return Vec::new();
    };
    let pod = Pod { meta: object.meta().clone(), spec: spec.clone(), ..Pod::default() };
    let has_words = |container: &Container| ["command", "args"].iter().any(|it| container.rest.get(it).is_some());
    let all = spec.init_containers.iter().filter(|it| !it.is_sidecar() && !is_left_running).chain(&spec.containers);
    let warning = |container: &Container| {
        let name = &container.name;
        format!("the simulator cannot run the command of the container {name}: without a behaviour, it {outcome}")
    };
    all.filter(|it| has_words(it) && !is_understood(run, &pod, it)).map(warning).collect()
}

/// ConfigMaps and Secrets that don't exist yet may have any content.
fn is_understood(run: &Run, pod: &Pod, container: &Container) -> bool {
    let Some(mut commands) = pod.spec.commands(container, Instance::Pod(pod)) else { return false };
    let (observer, keys) = (run.engine.actors.observer(), pod.spec.sources_of(container, &pod.meta.namespace));
    let objects: Vec<&Object> = keys.iter().filter_map(|key| Some(&*observer.get(key)?.object)).collect();
    let assumed: SortedSet<Key> = keys.iter().filter(|key| observer.get(key).is_none()).cloned().collect();
    let allocatable = ResourceList::new();
    let sources =
        Sources { objects: &objects, assumed: &assumed, address: None, allocatable: &allocatable, conceals: true };
    commands.surroundings = pod.surroundings(container, sources).ok().map(Arc::new);
    let script = Script::read(&commands);
    script.is_known()
}
