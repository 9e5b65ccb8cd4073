//! Finds the objects and keys that pods or Ingresses name, and that the changes leave missing.
//! Simulated pods start without them.

use clustersim_base::SortedSet;
use clustersim_objects::pod::pull_secrets;
use clustersim_objects::print::look::{Look, plain};
use clustersim_objects::{Key, Kind, Object};
use clustersim_report::model::path_name;
use serde_json::Value;

use super::{Class, Explanation, Finding};
use crate::change::arrival::changes_manifests;
use crate::run::{ObservedRun, state};

/// An object that another one needs, or one of its keys or ports.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Need {
    object: Key,
    entry: Option<String>,
}

/// What the pods of an object need, apart from what each namespace has.
fn needs(object: &Object) -> Vec<Need> {
    let namespace = object.meta().namespace.as_str();
    let need = |kind: &str, name: &str, entry: Option<&str>| {
        let kind = Kind::from_name(kind).expect("the kind is built in");
        let object = Key::new(kind, if kind.namespaced() { namespace } else { "" }, name);
        Need { object, entry: entry.map(str::to_owned) }
    };
    if object.kind().name() == "Ingress" {
        let json = object.to_json();
        let paths = json.list("spec.rules").iter().flat_map(|rule| rule.list("http.paths"));
        let backends = paths.map(|path| &path["backend"]).chain([json.at("spec.defaultBackend")]);
        let port = |service: &Value| service["port"].get("number").map_or_else(|| service.plain("port.name"), plain);
        let services = backends.filter_map(|it| Some((it["service"]["name"].as_str()?, port(&it["service"]))));
        return services
            .flat_map(|(name, port)| [None, Some(&*port)].map(|port| need("Service", name, port)))
            .collect();
    }
    let Some(spec) = object.pod_spec() else { return Vec::new() };
    let mut all: Vec<Need> = spec.references().iter().map(|it| need(it.kind.name(), &it.name, None)).collect();
    all.extend(pull_secrets(&spec.rest).iter().map(|name| need("Secret", name, None)));
    let named = |field: &str| spec.rest.get(field).and_then(Value::as_str).filter(|name| !name.is_empty());
    let account = named("serviceAccountName").or(named("serviceAccount")).filter(|name| *name != "default");
    all.extend(account.map(|name| need("ServiceAccount", name, None)));
    all.extend(named("runtimeClassName").map(|name| need("RuntimeClass", name, None)));
    let lists = state::containers(object).filter_map(|it| it.rest.get("env")?.as_array());
    let variables: Vec<&Value> = lists.flatten().map(|variable| &variable["valueFrom"]).collect();
    for (kind, variable, volume) in
        [("ConfigMap", "configMapKeyRef", "configMap"), ("Secret", "secretKeyRef", "secret")]
    {
        let mounts = state::containers(object).filter_map(|it| it.rest.get("volumeMounts"));
        for mount in mounts.flat_map(|it| it.list("")).filter(|it| !it.text("subPath").is_empty()) {
            let source =
                spec.volumes.iter().find(|it| it.name == *mount.text("name")).and_then(|it| it.rest.get(volume));
            let source = source.filter(|it| !it.flag("optional") && it.list("items").is_empty());
            let name = source.and_then(|it| it["name"].as_str().or(it["secretName"].as_str()));
            all.extend(name.map(|name| need(kind, name, Some(mount.text("subPath")))));
        }
        let projected = spec.volumes.iter().filter_map(|it| it.rest.get("projected")).flat_map(|it| it.list("sources"));
        let volumes = spec.volumes.iter().filter_map(|it| it.rest.get(volume)).chain(projected.map(|it| &it[volume]));
        for source in variables.iter().map(|it| &it[variable]).chain(volumes).filter(|it| !it.flag("optional")) {
            let Some(name) = source["name"].as_str().or(source["secretName"].as_str()) else { continue };
            let entries = source.list("items").iter().chain([source]).filter_map(|it| it["key"].as_str());
            all.extend(entries.map(|entry| need(kind, name, Some(entry))));
        }
    }
    all.retain(|need| need.object.name() != "kube-root-ca.crt");
    all
}

fn has_entry(object: &Object, entry: &str) -> bool {
    let json = object.to_json();
    ["data", "binaryData", "stringData"].iter().any(|field| json[field].get(entry).is_some())
        || json.list("spec.ports").iter().any(|port| port.plain("port") == entry || port.text("name") == entry)
}

pub fn judge(run: &ObservedRun) -> Vec<Finding> {
    let namespaces: SortedSet<&str> = run.written.iter().map(Key::namespace).collect();
    let is_near = |key: &Key| namespaces.contains("") || namespaces.contains(key.namespace());
    if !run.actions().any(changes_manifests) {
        return Vec::new();
    }
    // What was in use before exists, even if the cluster's description lacks it.
    let used: SortedSet<Need> = run.before.values().flat_map(|stored| needs(&stored.object)).collect();
    let others = run.written.iter().filter(|key| !key.kind().is_workload() || key.kind() == Kind::Job);
    let others = others.filter_map(|key| Some((key, run.get(key)?)));
    let users = run.workloads().chain(run.all(Kind::CronJob)).chain(others);
    let mut found = Vec::new();
    for (key, object) in users.filter(|(key, _)| is_near(key)) {
        let mut seen = SortedSet::new();
        let missing = needs(object).into_iter().filter_map(|need| {
            let finding = missing_reference(run, key, &need, used.contains(&need))?;
            seen.insert(need.object).then_some(finding)
        });
        found.extend(missing);
    }
    found
}

fn missing_reference(run: &ObservedRun, user: &Key, need: &Need, was_used: bool) -> Option<Finding> {
    let (Need { object: needed, entry }, name) = (need, path_name(user));
    let is_written = run.written.contains(needed);
    let part = if needed.kind() == Kind::Service { "port" } else { "key" };
    let what = entry.as_ref().map_or_else(|| needed.to_string(), |entry| format!("the {part} {entry} of {needed}"));
    let effect = if needed.kind() == Kind::Service { "its requests fail" } else { "real pods can't start" };
    let why = Explanation::new(format!("{effect} without it"));
    if let Some(object) = run.get(needed) {
        let entry = entry.as_ref().filter(|_| is_written || !was_used)?;
        // Someone else may have added the key, if only the manifests show this object.
        let is_hidden = was_used && run.old(needed).is_none_or(|old| !has_entry(old, entry));
        let starts = run.touched.get(user).is_some_and(|touched| touched.created > 0);
        let class = if is_hidden {
            Class::Unknown
        } else if starts {
            Class::Blocked
        } else {
            Class::Latent
        };
        let summary = format!("{name} needs {what}, which does not have it");
        let finding = Finding::new(class, user, summary, why.instead(format!("add the {part} to {needed} first")));
        return (!has_entry(object, entry)).then(|| finding.affecting(user, &[user]).named(path_name(needed)));
    }
    let (fate, instead) = match (is_written, run.experiment.plan.imported.is_some()) {
        (true, _) => ("is deleted", "remove the reference first"),
        (false, _) if was_used => return None,
        (false, true) => ("is not in the dump", "add it to the manifests, or to the dump"),
        (false, false) => ("no manifest creates", "add it to the manifests"),
    };
    let summary = format!("{name} needs {what}, which {fate}");
    Some(Finding::unknown(user, summary, why.instead(instead)).named(path_name(needed)))
}
