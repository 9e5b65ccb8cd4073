//! The cluster of a question without a dump. The old manifests work somewhere, so whatever they
//! need and lack is assumed to exist: nodes with labels and room, and the objects below.

use std::sync::Arc;

use clustersim_apiserver::webhooks::Webhook;
use clustersim_base::words::some_of;
use clustersim_base::{SortedMap, SortedSet};
use clustersim_manifest::{Errors, Node};
use clustersim_objects::print::look::Look;
use clustersim_objects::selector::Operator;
use clustersim_objects::volume::annotations::DEFAULT_CLASS;
use clustersim_objects::{Key, Kind, Labels, Object, PersistentVolumeClaim};
use clustersim_scenario::fitting::{self, NodeDemands};
use clustersim_scenario::manifest_files::ManifestFile;
use clustersim_scenario::plain::missing_classes;
use serde_json::{Value, json};

use super::arrival::set_in_metadata;
use super::input::{Document, Faults, Input};

/// What a question demands of the cluster.
#[derive(Clone, Copy)]
pub struct Demands<'a> {
    /// The manifests that it applies.
    pub applied: &'a [&'a Input],
    pub namespace: Option<&'a str>,
    /// The number of nodes and their `capacity`, as far as the user has stated them.
    pub nodes: Option<u64>,
    pub node_size: Option<&'a Value>,
    /// Whether the nodes grow with the manifests even if the user has stated their number or size.
    /// A question about such nodes is one about their room.
    pub grows: bool,
}

#[derive(Default)]
pub struct Assumed {
    /// The old manifests, and the objects that they need.
    pub files: Vec<ManifestFile>,
    /// The field `cluster.nodes` of a scenario.
    pub nodes: Value,
    pub assumptions: Vec<String>,
    pub faults: Faults,
    /// The objects in `files` that are assumed.
    pub stand_ins: Vec<Key>,
}

fn files(documents: &[Document]) -> Vec<ManifestFile> {
    documents.iter().enumerate().map(|(number, it)| it.to_file(format!("\0assumed {number}"))).collect()
}

/// The valid objects of documents, in this namespace unless they name one.
fn objects(documents: &mut [Document], namespace: Option<&str>) -> Vec<Arc<Object>> {
    let read = |document: &mut Document| {
        if let Some(namespace) = namespace.filter(|_| document.text("metadata.namespace").is_empty()) {
            set_in_metadata(&mut document.node, "namespace", namespace);
        }
        clustersim_scenario::manifests::objects("", &document.node, &Default::default(), &mut Errors::default()).objects
    };
    documents.iter_mut().flat_map(read).collect()
}

pub fn around(mut old: Input, demands: Demands) -> Assumed {
    let (mut faults, mut assumptions) = (Faults::default(), Vec::new());
    if !demands.applied.is_empty() {
        old.tolerate(&mut faults);
    }
    let mut new: Vec<Document> = demands.applied.iter().flat_map(|input| input.documents.clone()).collect();
    let (all, new_objects) = (objects(&mut old.documents, demands.namespace), objects(&mut new, demands.namespace));
    let classes = classes(&old.documents, &new, &mut assumptions);
    let is_default = |class: &Value| class["metadata"]["annotations"][DEFAULT_CLASS] == "true";
    let own_classes = all.iter().filter(|it| it.kind() == Kind::StorageClass).map(|it| it.to_json());
    let default = own_classes.chain(classes.iter().cloned()).find(is_default).unwrap_or_default();
    let mut needed = needs(&all, default.text("metadata.name"), !demands.applied.is_empty());
    let known: SortedSet<Key> = all.iter().map(|object| object.key()).collect();
    needed.retain(|key, _| !known.contains(key));
    let names = needed.keys().filter(|key| key.kind() != Kind::PersistentVolume).map(Key::to_string);
    let names = Some(some_of(names)).filter(|names| !names.is_empty());
    assumptions.extend(names.map(|names| format!("the cluster has what the manifests use and lack: {names}")));
    for class in classes {
        needed.insert(Key::new(Kind::StorageClass, "", class.text("metadata.name")), class);
    }
    if let Some(namespace) = demands.namespace.filter(|_| old.documents.is_empty()) {
        needed.insert(Key::new(Kind::Namespace, "", namespace), json!({}));
    }
    let stand_in = |(key, mut manifest): (Key, Value)| {
        // A guess could differ in an immutable field from a manifest that the change brings.
        if let Some(adopted) = new_objects.iter().find(|object| object.key() == key) {
            manifest = adopted.to_json();
        }
        (manifest["apiVersion"], manifest["kind"]) = (key.kind().api_version().into(), key.kind().name().into());
        manifest["metadata"]["name"] = key.name().into();
        manifest["metadata"]["namespace"] = key.kind().namespaced().then_some(key.namespace()).into();
        Document::new("the assumed cluster", Node::from_json(&manifest))
    };
    let stand_ins = needed.keys().cloned().collect();
    let documents: Vec<Document> = needed.into_iter().map(stand_in).chain(old.documents).collect();
    let mut files = files(&documents);
    files.iter_mut().take(1).for_each(|first| first.warnings.clone_from(&old.warnings));
    let Demands { nodes, node_size, grows, .. } = demands;
    let nodes = fitting::groups(&all, NodeDemands { nodes, node_size, grows }, &mut assumptions);
    Assumed { files, nodes, assumptions, faults, stand_ins }
}

/// The StorageClasses that the old manifests use, and a default one if only the new ones need it.
fn classes(old: &[Document], new: &[Document], assumptions: &mut Vec<String>) -> Vec<Value> {
    let (mut classes, mut notes) = (missing_classes(&files(old), assumptions), Vec::new());
    let is_default = |entry: &Value| entry["manifest"]["metadata"]["annotations"][DEFAULT_CLASS] == "true";
    if !classes.iter().any(is_default)
        && let Some(default) = missing_classes(&files(&[old, new].concat()), &mut notes).into_iter().find(is_default)
    {
        assumptions.push("the cluster has a default StorageClass, with zonal volumes".to_owned());
        classes.push(default);
    }
    let expandable = |mut entry: Value| {
        entry["manifest"]["allowVolumeExpansion"] = true.into();
        entry["manifest"].take()
    };
    classes.into_iter().map(expandable).collect()
}

/// The objects that these need, each with the fields of its manifest. With `is_change`, they are
/// old manifests, which are known to run.
fn needs(all: &[Arc<Object>], default_class: &str, is_change: bool) -> SortedMap<Key, Value> {
    let (mut needed, mut mounted) = (SortedMap::new(), SortedSet::new());
    // The claims whose pods can't follow a volume to any zone, and those that no scheduler sees.
    let mut confined = SortedSet::new();
    let mut unscheduled = SortedSet::new();
    for object in all {
        for (service, port) in Webhook::all_of(object).into_iter().filter_map(|webhook| webhook.service) {
            needed.insert(service, json!({ "spec": { "ports": [{ "port": port }] } }));
        }
        let (Some(spec), namespace) = (object.pod_spec(), &object.meta().namespace) else { continue };
        if !spec.priority_class_name.is_empty() && !spec.priority_class_name.starts_with("system-") {
            needed.insert(Key::new(Kind::PriorityClass, "", &spec.priority_class_name), json!({ "value": 0 }));
        }
        // A claim template replaces the volume of its name.
        let templates = object.as_stateful_set().map_or(&[][..], |set| &set.spec.volume_claim_templates);
        let volumes = spec.volumes.iter().filter(|volume| templates.iter().all(|it| it.meta.name != volume.name));
        let claims = Vec::from_iter(volumes.filter_map(|volume| volume.persistent_volume_claim.as_ref()));
        for used in &claims {
            let key = Key::new(Kind::PersistentVolumeClaim, namespace, &used.claim_name);
            if claims.len() + templates.len() > 1 || !spec.node_selector.is_empty() || spec.affinity.is_some() {
                confined.insert(key.clone());
            }
            if object.workload().is_some_and(|workload| workload.template.node().is_some()) {
                unscheduled.insert(key.clone());
            }
            if object.pods() > 0 && object.kind() != Kind::CronJob {
                mounted.insert(key.clone());
            }
            if all.iter().all(|other| other.key() != key) {
                let size = json!({ "requests": { "storage": "1Gi" } });
                let spec = json!({ "accessModes": ["ReadWriteMany"], "resources": size, "storageClassName": "" });
                needed.insert(key, json!({ "spec": spec }));
            }
        }
        for term in spec.affinity.iter().flat_map(|it| &it.pod_affinity).flat_map(|it| &it.required) {
            let Some(selector) = &term.label_selector else { continue };
            let wanted = selector.match_expressions.iter().filter(|it| matches!(it.operator, Operator::In));
            let mut labels: Labels = selector.match_labels.clone();
            labels.extend(wanted.filter_map(|it| Some((it.key.clone(), it.values.first()?.clone()))));
            if !labels.is_empty() && !all.iter().filter_map(|it| it.pod_labels()).any(|it| selector.matches(it)) {
                let pod = json!({ "containers": [{ "name": "neighbour", "image": "neighbour" }] });
                let template = json!({ "metadata": { "labels": labels }, "spec": pod });
                let spec = json!({ "selector": { "matchLabels": labels }, "template": template });
                let name = format!("neighbour-{}-of-{}", needed.len() + 1, object.meta().name);
                let key = Key::new(Kind::DaemonSet, term.namespaces.first().unwrap_or(namespace), &name);
                needed.insert(key, json!({ "spec": spec }));
            }
        }
    }
    let claims = all.iter().filter_map(|object| Some((object.key(), object.as_persistent_volume_claim()?.clone())));
    let assumed = needed.iter().filter(|(key, _)| key.kind() == Kind::PersistentVolumeClaim);
    let assumed = assumed.filter_map(|(key, it)| Some((key.clone(), serde_json::from_value(it.clone()).ok()?)));
    let has_volumes = |claim: &PersistentVolumeClaim| {
        all.iter().filter_map(|object| object.as_persistent_volume()).any(|volume| *volume.class() == claim.class())
    };
    let volume = |(key, claim): (Key, PersistentVolumeClaim)| {
        let has_class = claim.spec.storage_class_name.is_some() || !claim.class().is_empty();
        let class = if has_class { claim.class().to_string() } else { default_class.to_owned() };
        let is_own = all.iter().any(|object| object.key() == key);
        let stated = all.iter().find(|object| object.key() == Key::new(Kind::StorageClass, "", &class));
        let binds_at_once = stated.is_some_and(|class| class.to_json()["volumeBindingMode"] != "WaitForFirstConsumer");
        let may_fail = is_change && (unscheduled.contains(&key) || (binds_at_once && confined.contains(&key)));
        // A claim gets a new volume only from a class, and only once a pod uses it.
        let is_served = is_own && (has_volumes(&claim) || (mounted.contains(&key) && !class.is_empty() && !may_fail));
        let name = match claim.spec.volume_name.as_str() {
            "" if is_served => return None,
            "" => format!("{}.{}", key.namespace(), key.name()),
            name => name.to_owned(),
        };
        let is_provisioned = is_own && claim.spec.volume_name.is_empty() && (!has_class || !class.is_empty());
        let is_retained = !is_provisioned || stated.is_some_and(|class| class.to_json()["reclaimPolicy"] == "Retain");
        let spec = json!({
            "persistentVolumeReclaimPolicy": if is_retained { "Retain" } else { "Delete" },
            "accessModes": claim.spec.access_modes,
            "capacity": { "storage": claim.request() },
            "claimRef": { "namespace": key.namespace(), "name": key.name() },
            "csi": { "driver": "disks.example.com", "volumeHandle": name },
            "storageClassName": class,
            "volumeMode": claim.spec.volume_mode,
        });
        Some((Key::new(Kind::PersistentVolume, "", &name), json!({ "spec": spec })))
    };
    let volumes: Vec<(Key, Value)> = claims.chain(assumed).filter_map(volume).collect();
    needed.extend(volumes);
    needed
}
