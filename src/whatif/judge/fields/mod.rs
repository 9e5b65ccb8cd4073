//! Finds the changed fields and objects whose effect is not simulated. "No harm found" needs all
//! others to be simulated, or unable to affect placement, admission, start and readiness.

mod classes;
mod difference;
mod limits;

use clustersim_base::words::some_of;
use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::intake::Intake;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, Object};
use clustersim_report::model::path_name;
use clustersim_simulator::engine::plan::imported::ADMISSION_GROUP;
use difference::Changed;
use limits::{doubtful_default, doubtful_limit, has_untested_limit};

use super::{Class, Explanation, Finding, system};
use crate::Assumption;
use crate::run::ObservedRun;
use crate::run::state::{self, containers};

/// Kinds without behaviour that matter only through the objects that name them.
const ONLY_NAMED: [&str; 4] = ["ConfigMap", "Secret", "ServiceAccount", "RuntimeClass"];
/// Kinds without behaviour that no pod depends on.
const INERT: [&str; 4] = ["Event", "PodTemplate", "CertificateSigningRequest", "Ingress"];

/// The objects that the changes have created or altered, with their versions before.
fn altered_objects<'r>(run: &'r ObservedRun) -> impl Iterator<Item = (&'r Key, Option<&'r Object>, &'r Object)> {
    run.written.iter().filter_map(|key| Some((key, run.old(key), run.get(key)?)))
}

pub fn judge(run: &ObservedRun) -> Vec<Finding> {
    let mut found: Vec<Finding> = run.written.iter().filter_map(unknown_kind).collect();
    let mut by_name: SortedMap<String, Vec<(&Key, String)>> = SortedMap::new();
    for (key, old, new) in altered_objects(run) {
        let is_unknown = |it: &Changed| !it.is_assumed || (!it.is_annotation && system::is_essential(new));
        for Changed { path, name, .. } in changed(old, new).filter(is_unknown) {
            by_name.entry(name).or_default().push((key, path));
        }
        found.extend(unlisted_probe_port(key, old, new));
        found.extend(doubtful_limit(run, key, old, new));
        found.extend(unknown_scaling(run, key, old, new));
        found.extend(stopped_autoscaler(run, key, old, new));
        found.extend(doubtful_default(run, key, old, new));
        found.extend(shared_port(key, old, new));
        found.extend(changed_immutable(key, old, new));
    }
    for (name, mut places) in by_name {
        let (first, path) = places[0].clone();
        places.dedup_by_key(|(key, _)| *key);
        let objects = some_of(places.iter().map(|(key, _)| key.to_string()));
        let effect = match run.object(first).and_then(Object::pod_spec) {
            Some(_) => "it can keep pods from starting or from getting ready",
            None => "it can affect pods or their clients",
        };
        let why = match run.object(first).is_some_and(|object| super::commands::is_plain(object, &path)) {
            true => format!("{path} is simulated, but it starts no server, and clients may need one"),
            false => format!("{path} is not simulated, and {effect}"),
        };
        found.push(Finding::unknown(name.as_str(), format!("the effect of {name} in {objects} is not known"), why));
    }
    found
}

pub fn assumptions(run: &ObservedRun) -> Vec<Assumption> {
    let (mut settings, mut annotations, mut limits) = (SortedSet::new(), SortedSet::new(), SortedSet::new());
    for (key, old, new) in altered_objects(run) {
        for field in changed(old, new).filter(|it| it.is_assumed) {
            match field.is_annotation {
                true => annotations.insert(field.name),
                false => settings.insert(path_name(key)),
            };
        }
        limits.extend(has_untested_limit(run, key, old, new).then(|| path_name(key)));
    }
    let all = [
        ("the programs of {} work with their changed settings", settings),
        ("no program acts on the annotations {}", annotations),
        ("the containers of {} need no more than their new limits", limits),
    ];
    all.into_iter().filter_map(|(template, names)| Assumption::naming(template, names)).collect()
}

/// A workload that loses the requests from which its autoscaler computes the utilization.
fn stopped_autoscaler(run: &ObservedRun, key: &Key, old: Option<&Object>, new: &Object) -> Option<Finding> {
    let autoscaler = state::autoscaler(run.observer(), key)?;
    let json = run.get(autoscaler)?.to_json();
    let metrics = json.list("spec.metrics").iter().filter(|it| it.has("resource.target.averageUtilization"));
    let lacks = |object: &Object, resource: &str| {
        let mut all = object.pod_spec().into_iter().flat_map(|spec| &spec.containers).map(|it| &it.resources);
        all.any(|it| !it.requests.contains_key(resource) && !it.limits.contains_key(resource))
    };
    let old = old?;
    let resource = metrics.map(|it| it.text("resource.name")).find(|it| lacks(new, it) && !lacks(old, it))?;
    let why = Explanation::new(format!("a container has no {resource} request, so the utilization can't be computed"))
        .instead(format!("give each container a {resource} request"));
    Some(Finding::new(Class::Latent, autoscaler, format!("{autoscaler} stops scaling"), why).affecting(key, &[key]))
}

/// An autoscaler whose decisions change. A dump has no load to simulate them with.
fn unknown_scaling(run: &ObservedRun, key: &Key, old: Option<&Object>, new: &Object) -> Option<Finding> {
    let target = &new.as_horizontal_pod_autoscaler()?.spec.scale_target_ref;
    let [old, new] = [old, Some(new)].map(|it| it.map(Object::to_json).unwrap_or_default());
    let differs = |field: &&str| old["spec"][*field] != new["spec"][*field];
    let scaled = Kind::from_name(&target.kind).map(|kind| Key::new(kind, key.namespace(), &target.name));
    let cause = if differs(&"scaleTargetRef") && scaled.is_none_or(|it| run.get(&it).is_none()) {
        format!("its target, the {} {}, is not in the cluster", target.kind, target.name)
    } else {
        let field = ["metrics", "behavior"].into_iter().find(differs);
        let field = field.filter(|_| run.experiment.plan.imported.is_some() && old.has("spec"))?;
        format!("spec.{field} is changed, and a dump has no load")
    };
    Some(Finding::unknown(key, format!("what {key} does is not known"), cause))
}

/// Whether a program that can affect pods acts on this annotation.
pub fn is_unknown_annotation(key: &str) -> bool {
    classes::of_annotation(key) == classes::FieldClass::Unknown
}

fn changed(old: Option<&Object>, new: &Object) -> impl Iterator<Item = Changed> + use<> {
    // `runAsNonRoot` depends on the image only if the manifest names no user.
    let has_user = |context: Option<&serde_json::Value>| context.is_some_and(|it| it.int("runAsUser") > 0);
    let names_users = new.pod_spec().is_some_and(|spec| has_user(spec.rest.get("securityContext")))
        || containers(new).all(|it| has_user(it.rest.get("securityContext")));
    let mut all = difference::between(old, new).unwrap_or_default();
    all.retain(|field| !super::commands::is_understood(new, &field.path));
    all.into_iter().filter(move |it| !(names_users && it.name == "securityContext.runAsNonRoot"))
}

/// Two containers of a pod that begin to list the same port. They share one address.
fn shared_port(key: &Key, old: Option<&Object>, new: &Object) -> Option<Finding> {
    let shared = |object: &Object| {
        let (mut owners, mut twice) = (SortedMap::new(), SortedSet::new());
        let sidecars =
            object.pod_spec().into_iter().flat_map(|spec| &spec.init_containers).filter(|it| it.is_sidecar());
        for container in sidecars.chain(object.pod_spec().into_iter().flat_map(|spec| &spec.containers)) {
            for port in &container.ports {
                let owner = owners.insert((port.container_port, port.protocol.clone()), container.name.clone());
                twice.extend(owner.filter(|it| *it != container.name).map(|_| port.container_port));
            }
        }
        twice
    };
    let before = old.map(shared).unwrap_or_default();
    let port = shared(new).into_iter().find(|port| !before.contains(port))?;
    let summary = format!("two containers of {} list the port {port}", path_name(key));
    Some(Finding::unknown(key, summary, "only one can listen on it").named("ports"))
}

/// A change that a real API server refuses, in a field that no simulated component reads.
fn changed_immutable(key: &Key, old: Option<&Object>, new: &Object) -> Option<Finding> {
    let old = old.filter(|old| old.meta().uid == new.meta().uid && !new.meta().is_deleting())?;
    let change = Intake::new(key.kind(), None).forbidden_changes(old, new).into_iter().next()?;
    let why = Explanation::new(change.to_string()).instead("create it under a new name");
    Some(Finding::new(Class::Blocked, key, format!("the change of {key} is refused"), why))
}

/// An object of a built-in kind that is only stored, although pods can depend on it.
fn unknown_kind(key: &Key) -> Option<Finding> {
    let kind = key.kind();
    let is_known = ONLY_NAMED.contains(&kind.name()) || INERT.contains(&kind.name()) || kind.group() == ADMISSION_GROUP;
    if is_known || Kind::MODELLED.contains(&kind) || !Kind::built_in().any(|other| other == kind) {
        return None;
    }
    let (summary, cause) = match (kind.name(), kind.group()) {
        ("NetworkPolicy", _) => ("requests", "network policies are not modelled".to_owned()),
        (_, "rbac.authorization.k8s.io") => ("programs", "permissions are not modelled".to_owned()),
        (name, _) => ("pods", format!("the kind {name} is only stored")),
    };
    Some(Finding::unknown(key, format!("what {key} does to {summary} is not known"), cause))
}

/// The probes that ask a port which no container lists, as container, probe and port.
fn unlisted_ports(object: &Object) -> SortedSet<(String, &'static str, String)> {
    let ports = || containers(object).flat_map(|container| &container.ports);
    let mut found = SortedSet::new();
    for container in containers(object) {
        let probes = [
            ("readinessProbe", &container.readiness_probe),
            ("livenessProbe", &container.liveness_probe),
            ("startupProbe", &container.startup_probe),
        ];
        for (name, probe) in probes.into_iter().filter_map(|(name, probe)| Some((name, probe.as_ref()?))) {
            let handlers = [&probe.http_get, &probe.tcp_socket, &probe.grpc].into_iter().flatten();
            // A container may listen on a number that it doesn't list, above all if it lists none.
            let is_unlisted = |port: &&serde_json::Value| match port.as_str() {
                Some(name) => !container.ports.iter().any(|it| it.name == *name),
                None => ports().next().is_some() && !ports().any(|it| **port == it.container_port),
            };
            let unlisted = handlers.filter_map(|handler| handler.get("port")).filter(is_unlisted);
            found.extend(unlisted.map(|port| (container.name.to_string(), name, port.plain(""))));
        }
    }
    found
}

fn unlisted_probe_port(key: &Key, old: Option<&Object>, new: &Object) -> Option<Finding> {
    let before = old.map(unlisted_ports).unwrap_or_default();
    let (container, probe, port) = unlisted_ports(new).into_iter().find(|it| !before.contains(it))?;
    let summary = format!("the {probe} of {} asks the port {port}, which no container lists", path_name(key));
    let why = Explanation::new(format!("unless {container} listens there, the probe never succeeds"));
    Some(Finding::unknown(key, summary, why).named(format!("{probe}.port")))
}
