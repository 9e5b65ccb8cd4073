//! Finds the changed fields and objects whose effect is not simulated. "No harm found" needs all
//! others to be simulated, or unable to affect placement, admission, start and readiness.

mod classes;
mod difference;
mod limits;

use clustersim_analysis::model::path_name;
use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_objects::intake::Intake;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, Labels, Object};
use clustersim_simulator::engine::plan::imported::ADMISSION_GROUP;

use self::difference::Changed;
use self::limits::{doubtful_default, doubtful_limits, has_untested_limit};
use super::{Class, Edit, Explanation, Finding, Risk, access, system};
use crate::Assumption;
use crate::change::sync::{ARGO_HOOK, HELM_HOOK, SYNC_OPTIONS};
use crate::state::{self, containers};

/// Kinds without behaviour that matter only through the objects that name them.
const ONLY_NAMED: [&str; 4] = ["ConfigMap", "Secret", "ServiceAccount", "RuntimeClass"];
/// Kinds without behaviour that no pod depends on.
const INERT: [&str; 4] = ["Event", "PodTemplate", "CertificateSigningRequest", "Ingress"];

/// The fields that decide the way of a call.
const OF_CALLS: [&str; 3] = ["dnsConfig", "dnsPolicy", "internalTrafficPolicy"];

/// Kinds without behaviour of which a new object affects nothing until another one names it.
const ONLY_OFFERED: [&str; 2] = ["CustomResourceDefinition", "IngressClass"];
/// The labels that charts and kustomizations give to all their objects, and change with a release.
const CHART_LABELS: [&str; 7] = [
    "helm.sh/chart",
    "chart",
    "heritage",
    "version",
    "app.kubernetes.io/version",
    "app.kubernetes.io/managed-by",
    "app.kubernetes.io/part-of",
];

pub fn unknown_fields(edit: &Edit) -> Vec<Finding> {
    let mut found: Vec<Finding> = edit.written.iter().filter_map(|key| unknown_kind(edit, key)).collect();
    let mut fields = Vec::new();
    for (key, old, new) in edit.altered() {
        let is_unknown = |it: &Changed| !it.is_assumed || (!it.is_annotation && system::is_essential(new));
        let mut seen = SortedSet::new();
        let all = Vec::from_iter(
            changed(old, new)
                .filter(|it| is_unknown(it) && !is_followed(edit, key, &it.name) && !has_same_targets(edit, key, it)),
        );
        // The fields of a new container are part of one edit.
        let wholes = Vec::from_iter(all.iter().map(|it| format!("{}.", it.path)));
        let is_part = |it: &Changed| wholes.iter().any(|whole| it.path.starts_with(whole));
        let unknown = all.into_iter().filter(|it| !is_part(it) && seen.insert(it.name.clone()));
        fields.extend(unknown.filter(|_| !is_unused(edit, old, new)).map(|field| unknown_field(key, new, field)));
        found.extend(unlisted_probe_port(key, old, new));
        found.extend(doubtful_limits(edit, key, old, new));
        found.extend(doubtful_default(edit, key, old, new));
        found.extend(shared_port(key, old, new));
        found.extend(changed_immutable(edit, key, old, new));
    }
    found.extend(fields);
    found
}

/// Whether an annotation is a setting of the deploying tool that `--since` has followed, or names
/// the first issuer of an Ingress, which `custom_rules` looks for.
fn is_followed(edit: &Edit, key: &Key, annotation: &str) -> bool {
    if ["cert-manager.io/issuer", "cert-manager.io/cluster-issuer"].contains(&annotation) {
        return key.kind().name() == "Ingress"
            && edit.old(key).is_none_or(|old| old.meta().annotation(annotation).is_none());
    }
    ([SYNC_OPTIONS, ARGO_HOOK, HELM_HOOK].contains(&annotation)
        || annotation.starts_with("kustomize.toolkit.fluxcd.io/"))
        && edit.experiment.arrival.has_application(key)
}

fn unknown_field(key: &Key, object: &Object, Changed { path, name, is_annotation, .. }: Changed) -> Finding {
    let why = if super::commands::is_plain(object, &path) {
        format!("{path} is simulated, but it starts no server, and clients may need one")
    } else if OF_CALLS.iter().any(|field| name.starts_with(field)) {
        format!("{path} is checked only for the known calls, and there may be others")
    } else if name == "hostNetwork" {
        format!("{path} is simulated only in part, and it can keep pods from starting or from getting ready")
    } else if object.pod_spec().is_some() {
        format!("{path} is not simulated, and it can keep pods from starting or from getting ready")
    } else {
        format!("{path} is not simulated, and it can affect pods or their clients")
    };
    let risk = if is_annotation { Risk::Annotation } else { Risk::Field };
    Finding::unknown(risk, key, format!("the effect of {name} in {key} is not known"), why).detailed(&name).named(name)
}

/// Whether a changed field only gives the target ports of a Service by name or by number.
fn has_same_targets(edit: &Edit, key: &Key, field: &Changed) -> bool {
    let numbers = |service: Option<&Object>, workload: Option<&Object>| -> Vec<String> {
        let number = |target: String| {
            let named =
                workload.into_iter().flat_map(containers).flat_map(|it| &it.ports).find(|it| it.name == *target);
            named.map_or(target, |port| port.container_port.to_string())
        };
        let json = service.map(Object::to_json).unwrap_or_default();
        json.list("spec.ports").iter().map(|port| number(port.plain("targetPort"))).collect()
    };
    let is_same = |it: &&Key| numbers(edit.old(key), edit.old(it)) == numbers(edit.get(key), edit.get(it));
    field.name == "targetPort" && Some(edit.behind(key)).is_some_and(|all| !all.is_empty() && all.iter().all(is_same))
}

/// Whether an object is a new workload, class or list of endpoints that nothing depends on yet.
fn is_unused(edit: &Edit, old: Option<&Object>, new: &Object) -> bool {
    let is_awaited = || edit.all(Kind::Service).any(|(key, it)| edit.old(key).is_some() && it.covers(new));
    // Without a base, the hook of each release looks new.
    let is_hook = || edit.experiment.base.is_none() && new.meta().annotations.keys().any(|key| key.ends_with("/hook"));
    old.is_none()
        && (new.pod_spec().is_some() || new.kind() == Kind::StorageClass || is_slice_of_new_service(edit, new))
        && !system::is_essential(new)
        && !is_hook()
        && !is_awaited()
}

fn is_slice_of_new_service(edit: &Edit, object: &Object) -> bool {
    let Some(name) = object.meta().labels.get("kubernetes.io/service-name") else { return false };
    let service = Key::new(Kind::Service, &object.meta().namespace, name);
    object.kind() == Kind::EndpointSlice && edit.get(&service).is_some() && is_surely_new(edit, &service)
}

pub fn assumptions(edit: &Edit) -> Vec<Assumption> {
    let [mut settings, mut annotations, mut limits, mut unused] = std::array::from_fn(|_| SortedSet::new());
    for (key, old, new) in edit.altered() {
        for field in changed(old, new) {
            // `settings::of_workloads` names the variables and arguments.
            let is_named = field.path.contains("].env") || ["args", "command"].contains(&field.name.as_str());
            match (field.is_assumed, field.is_annotation) {
                (true, true) => annotations.insert(field.name),
                (true, false) => !is_named && settings.insert(path_name(key)),
                (false, _) => is_unused(edit, old, new) && unused.insert(path_name(key)),
            };
        }
        limits.extend(has_untested_limit(edit, key, old, new).then(|| path_name(key)));
    }
    let all = [
        ("the programs of {} work with their changed settings", settings),
        ("the new {} fits its own manifest, and nothing depends on it yet", unused),
        ("no program acts on the annotations {}", annotations),
        ("the containers of {} need no more than their new limits", limits),
    ];
    all.into_iter().filter_map(|(template, names)| Assumption::naming(template, names)).collect()
}

pub fn is_chart_label(key: &str) -> bool {
    CHART_LABELS.contains(&key)
}

/// The keys that are added, removed or changed.
pub fn changed_keys<'l>(old: &'l Labels, new: &'l Labels) -> SortedSet<&'l Name> {
    old.keys().chain(new.keys()).filter(|key| old.get(*key) != new.get(*key)).collect()
}

/// Whether the changes alter only these keys in the metadata of an object.
fn alters_only(
    edit: &Edit,
    key: &Key,
    label: &dyn Fn(&Name, &Labels) -> bool,
    annotation: &dyn Fn(&Name) -> bool,
) -> bool {
    let Some((old, new)) = edit.old(key).zip(edit.get(key)) else { return false };

    let before = old.meta();
    let after = new.meta();
    changed_keys(&before.labels, &after.labels).iter().all(|key| label(key, &before.labels))
        && changed_keys(&before.annotations, &after.annotations).iter().all(|key| annotation(key))
        && (&before.finalizers, before.is_deleting()) == (&after.finalizers, after.is_deleting())
}

fn has_same_content(edit: &Edit, key: &Key) -> bool {
    let content = |object: &Object| {
        let mut json = object.to_json();
        (json["metadata"], json["status"]) = Default::default();
        json
    };
    edit.old(key).map(content) == edit.get(key).map(content)
}

/// Whether the changes alter only what each release of a chart alters.
pub fn has_only_chart_labels(edit: &Edit, key: &Key) -> bool {
    let is_inert = |key: &Name| classes::of_annotation(key) == classes::FieldClass::Inert;
    alters_only(edit, key, &|key, _| is_chart_label(key), &is_inert) && has_same_content(edit, key)
}

/// Whether the changes only describe an object in another way. The controller of a custom resource
/// may read any key with a domain, and may select the labels that it had.
pub fn is_only_described(edit: &Edit, key: &Key) -> bool {
    has_only_described_metadata(edit, key) && has_same_content(edit, key)
}

/// The same, whatever happens outside of the metadata.
pub fn has_only_described_metadata(edit: &Edit, key: &Key) -> bool {
    let is_free =
        |name: &Name| !key.kind().is_custom() || !name.contains('/') || name.starts_with("app.kubernetes.io/");
    let label = |name: &Name, old: &Labels| {
        is_chart_label(name) || (is_free(name) && !(key.kind().is_custom() && old.contains_key(name)))
    };
    let annotation = |name: &Name| match classes::of_annotation(name) {
        classes::FieldClass::Inert => true,
        _ if is_followed(edit, key, name) => true,
        class => is_free(name) && class == classes::FieldClass::Assumed,
    };
    alters_only(edit, key, &label, &annotation)
}

/// Whether the inputs would show an older version of an object. Dumps lack many stored kinds.
pub fn is_surely_new(edit: &Edit, key: &Key) -> bool {
    let experiment = edit.experiment;
    let has_kind = state::of_kind(edit.before, key.kind()).next().is_some();
    edit.old(key).is_none() && (experiment.base.is_some() || experiment.plan.imported.is_none() || has_kind)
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
    Some(Finding::unknown(Risk::Port, key, summary, "only one can listen on it").named("ports"))
}

/// A change that a real API server refuses, in a field that no simulated component reads.
fn changed_immutable(edit: &Edit, key: &Key, old: Option<&Object>, new: &Object) -> Option<Finding> {
    let old = old.filter(|old| old.meta().uid == new.meta().uid && !new.meta().is_deleting())?;
    // The tool deletes a hook before it creates the next one.
    let is_hook = ["helm.sh/hook", "argocd.argoproj.io/hook"].iter().any(|it| new.meta().annotation(it).is_some());
    let change = Intake::new(key.kind(), None, edit.experiment.plan.release())
        .forbidden_changes(old, new)
        .into_iter()
        .next()
        .filter(|_| !is_hook)?;
    let why = Explanation::new(change.to_string()).instead("create it under a new name");
    Some(Finding::new(Class::Blocked, key, format!("the change of {key} is refused"), why))
}

/// An object of a built-in kind that is only stored, although pods can depend on it.
fn unknown_kind(edit: &Edit, key: &Key) -> Option<Finding> {
    let kind = key.kind();
    let is_known = ONLY_NAMED.contains(&kind.name()) || INERT.contains(&kind.name()) || kind.group() == ADMISSION_GROUP;
    if is_known || Kind::MODELLED.contains(&kind) || !Kind::built_in().any(|other| other == kind) {
        return None;
    }
    let is_offered = ONLY_OFFERED.contains(&kind.name()) && is_surely_new(edit, key);
    let (summary, cause) = (format!("what {key} does to pods is not known"), format!("the kind {kind} is only stored"));
    (!access::has_rule(kind) && !is_offered && !is_only_described(edit, key))
        .then(|| Finding::unknown(Risk::StoredKind, key, summary, cause))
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
    Some(Finding::unknown(Risk::Port, key, summary, why).detailed(probe).named(format!("{probe}.port")))
}

#[cfg(test)]
pub(super) mod examples {
    use crate::judge::rules::example::{Example, WEB, annotated, web_with};

    pub fn assumptions() -> Example {
        Example::new(&[&annotated(WEB, "team: red")])
            .replacing("team: red", "team: blue")
            .assumes("no program acts on the annotations team")
    }

    pub fn unknown_fields() -> Example {
        Example::new(&[&web_with("args: [--log-level=info]")])
            .replacing("--log-level", "--log-levle")
            .finds("field.args:Deployment/default/web")
    }
}
