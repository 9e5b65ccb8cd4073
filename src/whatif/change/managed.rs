//! Objects that Helm, Argo CD or Flux manage. These tools remove the fields that the old manifest
//! had and the new one lacks. A dump lacks the old manifest, so it is derived from the object.

use clustersim_base::Name;
use clustersim_objects::imported::LAST_APPLIED;
use clustersim_objects::{Kind, Object};
use serde_json::Value;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Manager {
    Helm,
    ArgoCd,
    Flux,
}

impl Manager {
    pub fn of(object: &Object) -> Option<Manager> {
        let meta = object.meta();
        let has = |name: &str| meta.label(name).or(meta.annotation(name)).is_some();
        let is_by = |name: &str, tool: &str| meta.label(name).is_some_and(|it| it.eq_ignore_ascii_case(tool));
        if has("argocd.argoproj.io/tracking-id") || has("argocd.argoproj.io/instance") {
            Some(Manager::ArgoCd)
        } else if has("kustomize.toolkit.fluxcd.io/name") {
            Some(Manager::Flux)
        } else if has("meta.helm.sh/release-name")
            || has("helm.toolkit.fluxcd.io/name")
            || is_by("app.kubernetes.io/managed-by", "Helm")
            || is_by("heritage", "Helm")
            || is_by("heritage", "Tiller")
        {
            Some(Manager::Helm)
        } else {
            None
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Manager::Helm => "Helm",
            Manager::ArgoCd => "Argo CD",
            Manager::Flux => "Flux",
        }
    }
}

/// Names the tool that deploys an object, and would undo a patch: `the Helm release shop`.
pub fn deployer(object: &Object) -> Option<String> {
    let meta = object.meta();
    let manager = Manager::of(object)?;
    let release =
        release(object).map(|[_, name]| name).or(meta.label("app.kubernetes.io/instance")).or(meta.label("release"));
    Some(match release.filter(|_| manager == Manager::Helm) {
        Some(name) => format!("the Helm release {name}"),
        None => manager.name().to_owned(),
    })
}

/// Whether the provider of the cluster installs an object, and restores it.
pub fn is_of_provider(object: &Object) -> bool {
    const MARKS: [&str; 7] = [
        "addonmanager.kubernetes.io/mode",
        "components.gke.io/component-name",
        "components.gke.io/layer",
        "doks.digitalocean.com/managed",
        "eks.amazonaws.com/component",
        "kubernetes.azure.com/managedby",
        "resources.gardener.cloud/managed-by",
    ];
    let meta = object.meta();
    MARKS.iter().any(|mark| meta.label(mark).or(meta.annotation(mark)).is_some())
        || meta.label("app.kubernetes.io/managed-by").is_some_and(|by| by.eq_ignore_ascii_case("EKS"))
        || ["gke-managed-", "openshift-"].iter().any(|start| meta.namespace.starts_with(start))
}

/// Whether kubectl's annotation has the old manifest. `helm upgrade` and Flux don't update it.
pub fn has_last_applied(object: &Object) -> bool {
    let meta = object.meta();
    let is_stale = meta.annotation("meta.helm.sh/release-name").is_some() || Manager::of(object) == Some(Manager::Flux);
    meta.annotation(LAST_APPLIED).is_some() && !is_stale
}

/// The namespace and name of the Helm release that has installed an object.
pub fn release(live: &Object) -> Option<[&Name; 2]> {
    let meta = Some(live.meta()).filter(|meta| meta.controller().is_none())?;
    Some([meta.annotation("meta.helm.sh/release-namespace")?, meta.annotation("meta.helm.sh/release-name")?])
}

/// Whether an annotation keeps an object that the manifests no longer have. Each tool reads only
/// its own.
pub fn is_kept(object: &Object, manager: Option<Manager>) -> bool {
    let all = [
        (Manager::Helm, "helm.sh/resource-policy", "keep"),
        (Manager::ArgoCd, "argocd.argoproj.io/sync-options", "Prune=false"),
        (Manager::Flux, "kustomize.toolkit.fluxcd.io/prune", "disabled"),
    ];
    // Argo CD and Flux also deploy charts, whose objects have Helm's labels.
    let may_read = |tool: Manager| manager.is_none_or(|manager| manager == tool || manager == Manager::Helm);
    all.into_iter().any(|(tool, key, word)| {
        let value = object.meta().annotation(key).or(object.meta().label(key));
        may_read(tool) && value.is_some_and(|value| value.split(',').any(|it| it.trim() == word))
    })
}

/// Fields that the cluster or kubectl set, whatever the manifest has.
const SET_BY_OTHERS: [&str; 13] = [
    "/spec/clusterIP",
    "/spec/clusterIPs",
    "/spec/ipFamilies",
    "/spec/ipFamilyPolicy",
    "/spec/healthCheckNodePort",
    "/spec/volumeName",
    "/spec/claimRef",
    "/spec/storageClassName",
    "/spec/finalizers",
    "/spec/template/metadata/creationTimestamp",
    "/spec/template/metadata/annotations/kubectl.kubernetes.io~1restartedAt",
    "/spec/jobTemplate/metadata",
    "/spec/jobTemplate/spec/template/metadata/creationTimestamp",
];

/// The manifest that `live` is assumed to come from. `is_autoscaled`: an autoscaler sets the
/// replicas. `None` for kinds whose specs can't change.
pub fn old_manifest(live: &Object, new: &Object, is_autoscaled: bool) -> Option<Value> {
    if [Kind::Pod, Kind::Job, Kind::Node].contains(&live.kind()) {
        return None;
    }
    let mut json = live.to_json();
    // Controllers add annotations of their own, but none that configures a load balancer.
    let annotations = live.meta().annotations.iter().filter(|(key, _)| key.contains("load-balancer"));
    let annotations: serde_json::Map<String, Value> =
        annotations.map(|(key, value)| (key.to_string(), value.as_str().into())).collect();
    json["metadata"] = serde_json::json!({ "annotations": annotations });
    for pointer in SET_BY_OTHERS.into_iter().chain(is_autoscaled.then_some("/spec/replicas")) {
        let (outer, field) = pointer.rsplit_once('/')?;
        if let Some(Value::Object(fields)) = json.pointer_mut(outer) {
            fields.remove(&field.replace("~1", "/"));
        }
    }
    if let Some(Value::Object(meta)) = json.pointer_mut("/spec/template/metadata") {
        // An empty map would take the annotations of others with it.
        meta.retain(|_, value| value.as_object().is_none_or(|fields| !fields.is_empty()));
    }
    keep_defaults(&mut json, &new.to_json());
    Some(json)
}

/// Removes the values that the manifest lacks and a real API server would set again, but the
/// simulated one would not.
fn keep_defaults(old: &mut Value, new: &Value) {
    match old {
        Value::Array(items) => {
            for (index, item) in items.iter_mut().enumerate() {
                let named = |other: &&Value| item.get("name").is_some() && other["name"] == item["name"];
                let other = new.as_array().and_then(|all| all.iter().find(named)).unwrap_or(&new[index]);
                keep_defaults(item, other);
            }
        }
        Value::Object(fields) => {
            let is_field_ref = fields.contains_key("fieldPath");
            fields.retain(|name, value| {
                let is_default = match name.as_str() {
                    "serviceAccount" => new.get("serviceAccountName") == Some(value),
                    "serviceAccountName" => new.get("serviceAccount") == Some(value),
                    "defaultMode" => *value == 0o644,
                    "apiVersion" => is_field_ref,
                    "divisor" => *value == "0",
                    "expirationSeconds" => *value == 3600,
                    "type" => *value == "",
                    "scheme" => *value == "HTTP",
                    "nodePort" | "caBundle" => true,
                    _ => false,
                };
                !is_default || new.get(name).is_some()
            });
            fields.iter_mut().for_each(|(name, value)| keep_defaults(value, &new[name]));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
