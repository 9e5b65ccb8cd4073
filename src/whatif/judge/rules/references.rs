//! Finds the objects and keys that pods, Ingresses or bindings name, and that the changes leave
//! missing. Simulated pods mostly start without them.

use clustersim_analysis::model::path_name;
use clustersim_base::SortedSet;
use clustersim_objects::pod::pull_secrets;
use clustersim_objects::print::look::{Look, plain};
use clustersim_objects::{Key, Kind, Object};
use clustersim_scenario::custom_kinds::STANDS_FOR;
use serde_json::Value;

use super::removals::may_be_pruned;
use super::{Class, Edit, Explanation, Finding, Risk, custom};
use crate::state;

/// An object that another one needs, or one of its keys or ports.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Need {
    pub object: Key,
    pub entry: Option<String>,
    /// Whether the user works without it, in some way. Such a need counts only if it was met.
    pub is_optional: bool,
    /// Whether the entry is the `subPath` of a mount. The kubelet makes a missing one a folder.
    pub is_sub_path: bool,
}

/// Whether an object names another one.
pub fn names(user: &Object, key: &Key) -> bool {
    needs(user).iter().any(|need| need.object == *key)
}

/// What the pods of an object need, apart from what each namespace has.
pub fn needs(object: &Object) -> Vec<Need> {
    let namespace = object.meta().namespace.as_str();
    let need = |kind: &str, name: &str, entry: Option<&str>| {
        let kind = Kind::from_name(kind).expect("the kind is built in");
        let object = Key::new(kind, if kind.namespaced() { namespace } else { "" }, name);
        Need { object, entry: entry.map(str::to_owned), is_optional: false, is_sub_path: false }
    };
    let optional = |need: Need| Need { is_optional: true, ..need };
    if object.kind().name() == "RoleBinding" {
        let json = object.to_json();
        // The API server creates roles of its own in kube-system.
        let is_own = json.text("roleRef.kind") == "Role" && namespace != "kube-system";
        return Vec::from_iter(is_own.then(|| need("Role", json.text("roleRef.name"), None)));
    }
    if object.kind().name() == "Ingress" {
        let json = object.to_json();
        let paths = json.list("spec.rules").iter().flat_map(|rule| rule.list("http.paths"));
        let backends = paths.map(|path| &path["backend"]).chain([json.at("spec.defaultBackend")]);
        let port = |service: &Value| service["port"].get("number").map_or_else(|| service.plain("port.name"), plain);
        let services = backends.filter_map(|it| Some((it["service"]["name"].as_str()?, port(&it["service"]))));
        let services = services.flat_map(|(name, port)| [None, Some(&*port)].map(|port| need("Service", name, port)));
        // cert-manager creates the Secrets of an Ingress that names an issuer.
        let is_issued = object
            .meta()
            .annotations
            .keys()
            .any(|key| key.starts_with("cert-manager.io/") || key.ends_with("/tls-acme"));
        let secrets = json.list("spec.tls").iter().filter(|_| !is_issued).filter_map(|tls| tls["secretName"].as_str());
        let secrets =
            secrets.flat_map(|name| [None, Some("tls.crt"), Some("tls.key")].map(|key| need("Secret", name, key)));
        let class = json["spec"]["ingressClassName"].as_str().map(|name| need("IngressClass", name, None));
        return services.chain(secrets.chain(class).map(optional)).collect();
    }
    let Some(spec) = object.pod_spec() else { return Vec::new() };
    let mut all = Vec::new();
    for reference in spec.all_references() {
        for key in [None].into_iter().chain(reference.keys.iter().map(|key| Some(key.as_str()))) {
            all.push(Need { is_optional: reference.is_optional, ..need(reference.kind.name(), &reference.name, key) });
        }
    }
    all.extend(pull_secrets(&spec.rest).iter().map(|name| need("Secret", name, None)));
    let named = |field: &str| spec.rest.get(field).and_then(Value::as_str).filter(|name| !name.is_empty());
    let account = named("serviceAccountName").or(named("serviceAccount")).filter(|name| *name != "default");
    all.extend(account.map(|name| need("ServiceAccount", name, None)));
    all.extend(named("runtimeClassName").map(|name| need("RuntimeClass", name, None)));
    for (kind, volume) in [("ConfigMap", "configMap"), ("Secret", "secret")] {
        let mounts = state::containers(object).filter_map(|it| it.rest.get("volumeMounts"));
        for mount in mounts.flat_map(|it| it.list("")).filter(|it| !it.text("subPath").is_empty()) {
            let source =
                spec.volumes.iter().find(|it| it.name == *mount.text("name")).and_then(|it| it.rest.get(volume));
            let source = source.filter(|it| !it.flag("optional") && it.list("items").is_empty());
            let name = source.and_then(|it| it["name"].as_str().or(it["secretName"].as_str()));
            all.extend(name.map(|name| Need { is_sub_path: true, ..need(kind, name, Some(mount.text("subPath"))) }));
        }
    }
    all.retain(|need| need.object.name() != "kube-root-ca.crt");
    all
}

pub fn has_entry(object: &Object, entry: &str) -> bool {
    let mut ports = object.as_service().into_iter().flat_map(|service| &service.spec.ports);
    object.has_key(entry) || ports.any(|port| port.port.to_string() == entry || *port.name == *entry)
}

/// The [`needs`] of an object, and those that the row of its kind lists.
fn all_needs(edit: &Edit, object: &Object) -> Vec<Need> {
    let mut all = needs(object);
    for named in custom::row(edit, object.kind()).and_then(|row| row.needs(&object.to_json()).ok()).unwrap_or_default()
    {
        let whole = Need { object: custom::key_of(&named), entry: None, is_optional: false, is_sub_path: false };
        all.push(whole.clone());
        all.extend(named.entry.map(|entry| Need { entry: Some(entry), ..whole }));
    }
    all
}

pub fn is_needed_by(edit: &Edit, user: &Object, key: &Key) -> bool {
    all_needs(edit, user).iter().any(|need| need.object == *key)
}

pub fn missing_references(edit: &Edit) -> Vec<Finding> {
    if !edit.changes_manifests() {
        return Vec::new();
    }
    let removed = edit.experiment.arrival.removals.iter().map(|it| &it.key);
    let namespaces: SortedSet<&str> = edit.written.iter().chain(removed).map(Key::namespace).collect();
    let is_near = |key: &Key| namespaces.contains("") || namespaces.contains(key.namespace()) || key.kind().is_custom();
    // What was in use before exists, even if the cluster's description lacks it.
    let used: SortedSet<Need> = edit.before.values().flat_map(|stored| all_needs(edit, &stored.object)).collect();
    let is_user = |key: &Key, object: &Object| match key.kind() {
        Kind::Job | Kind::Pod => edit.written.contains(key),
        kind => !kind.is_workload() || kind == Kind::CronJob || state::keeps_pods_running(object),
    };
    let abandoned = custom::no_longer_created(edit);
    let users = edit.after.iter().map(|(key, stored)| (key, &*stored.object));
    let mut found = Vec::new();
    for (key, object) in users.filter(|(key, it)| is_near(key) && is_user(key, it) && !may_be_pruned(edit, key)) {
        let mut seen = SortedSet::new();
        let needed = all_needs(edit, object);
        let mut dropped =
            edit.old(key).filter(|_| edit.written.contains(key)).map(|old| all_needs(edit, old)).unwrap_or_default();
        dropped.retain(|old| !needed.iter().any(|new| (&new.object, &new.entry) == (&old.object, &old.entry)));
        let missing = needed.iter().filter_map(|need| {
            let kind = need.object.kind();
            // A cluster has few classes, so one that nothing knows is probably misspelt.
            let has_rivals = || edit.all(kind).next().is_some() || used.iter().any(|it| it.object.kind() == kind);
            let replaces =
                dropped.iter().any(|old| old.object.kind() == kind) || (kind.name() == "IngressClass" && has_rivals());
            let finding = missing_reference(edit, key, need, &used, replaces, &abandoned)?;
            let finding = finding.about(&need.object);
            seen.insert(finding.name.to_string()).then_some(finding)
        });
        found.extend(missing);
    }
    found
}

/// `replaces`: the reference takes the place of one that resolved. `abandoned` has the objects that
/// controllers no longer create.
fn missing_reference(
    edit: &Edit,
    user: &Key,
    need: &Need,
    used: &SortedSet<Need>,
    replaces: bool,
    abandoned: &[Key],
) -> Option<Finding> {
    let (Need { object: needed, entry, is_optional, is_sub_path }, name) = (need, path_name(user));
    let was_used = used.contains(need);
    let was_met = || edit.old(needed).is_some_and(|old| entry.as_ref().is_none_or(|entry| has_entry(old, entry)));
    if *is_optional && !replaces && !was_met() {
        return None;
    }
    // The base has lacked this entry, too.
    if was_used && edit.old(needed).is_some() && !was_met() {
        return None;
    }
    let is_written = edit.written.contains(needed) || abandoned.contains(needed);
    let part = if needed.kind() == Kind::Service { "port" } else { "key" };
    let what = entry.as_ref().map_or_else(|| needed.to_string(), |entry| format!("the {part} {entry} of {needed}"));
    let effect = match (user.kind().name(), needed.kind().name()) {
        ("Ingress", "Secret") => "its clients get no valid certificate",
        ("Ingress", _) | (_, "Service") => "its requests fail",
        ("RoleBinding", _) => "it grants nothing",
        _ if user.kind().is_custom() => "its controller can't work",
        _ if *is_optional => "it is optional, so real pods start",
        _ if *is_sub_path => "real pods get a folder in its place, and may not start",
        _ => "real pods can't start",
    };
    let why = Explanation::new(format!("{effect} without it"));
    if let Some(object) = edit.get(needed).filter(|_| !may_be_pruned(edit, needed)) {
        let entry = entry.as_ref().filter(|entry| (is_written || !was_used) && !has_entry(object, entry))?;
        // Someone else may have added the key, if only the manifests show this object.
        let lacked = |entry: &String| edit.old(needed).is_some_and(|old| !has_entry(old, entry));
        let mut required = used.iter().filter(|it| it.object == *needed && !it.is_optional).flat_map(|it| &it.entry);
        let class = if *is_optional || *is_sub_path || (!was_met() && (was_used || required.any(lacked))) {
            Class::Unknown
        } else if edit.has_new_pod(user) {
            Class::Blocked
        } else {
            Class::Latent
        };
        let summary = format!("{name} needs {what}, which does not have it");
        let finding = Finding::new(class, user, summary, why.instead(format!("add the {part} to {needed} first")));
        let finding = finding.called(Risk::MissingEntry).detailed(entry).affecting(user, &[user]);
        return Some(finding.named(path_name(needed)));
    }
    if is_written || edit.get(needed).is_some() {
        // Whether a controller deletes what it has made may depend on its settings.
        let is_of_controller = edit.old(needed).is_some_and(|old| old.meta().annotation(STANDS_FOR).is_some());
        let summary = match (is_of_controller, is_written) {
            (true, _) => format!("{name} needs {what}, which its controller deletes or no longer updates"),
            (false, true) => format!("{name} needs {what}, which is deleted"),
            (false, false) => format!("{name} needs {what}, which may be deleted"),
        };
        let why = why.instead("remove the reference first");
        return (!custom::is_created(edit, needed))
            .then(|| Finding::contradiction(Class::Unknown, Risk::StillNeeded, user, summary, why));
    }
    if was_used || custom::is_created(edit, needed) {
        return None;
    }
    let (fate, instead) = match edit.experiment.plan.imported.is_some() {
        true => ("is not in the dump", "add it to the manifests, or to the dump"),
        false => ("no manifest creates", "add it to the manifests"),
    };
    let risk = if replaces { Risk::BrokenReference } else { Risk::UnseenObject };
    let summary = format!("{name} needs {what}, which {fate}");
    Some(Finding::unknown(risk, user, summary, why.instead(instead)).named(path_name(needed)))
}

#[cfg(test)]
pub(super) mod examples {
    use crate::judge::rules::example::{Example, READS_SETTINGS, SETTINGS, web_with};

    pub fn missing_references() -> Example {
        Example::new(&[&web_with(READS_SETTINGS), SETTINGS])
            .replacing("configMapRef: { name: settings }", "configMapRef: { name: setings }")
            .finds("broken-reference:ConfigMap/default/setings")
    }
}
