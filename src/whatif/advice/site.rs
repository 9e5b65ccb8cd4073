//! The manifests and settings of an input as JSON, and changes of them.
//!
//! A change is made in every manifest of its object, including those that steps apply.

use clustersim_base::Duration;
use clustersim_base::SortedMap;
use clustersim_manifest::{Node, Path, indexed, parse_path};
use clustersim_objects::{Key, Kind, Quantity};
use clustersim_scenario::units::{format_duration, parse_duration, parse_quantity};
use serde_json::Value;

/// The kind of the site that has the settings of the scenario itself.
pub(super) const SCENARIO: &str = "scenario";

/// A manifest, a step's patch, or the scenario. An object has a site for each of its versions.
#[derive(Default)]
pub struct Site {
    /// Its path for `--set`.
    address: Path,
    pub(super) json: Value,
    pub(super) kind: String,
    pub(super) namespace: String,
    /// May have `{copy}`.
    pub(super) name: String,
    pub(super) is_patch: bool,
    pub(super) is_imported: bool,
}

/// A new value for a field of a site, or a new manifest without a site.
#[derive(Clone, PartialEq, Debug)]
pub struct Edit {
    pub site: Option<usize>,
    pub path: Path,
    pub value: Value,
}

/// A change that may help.
#[derive(Clone, Debug)]
pub struct Change {
    /// `replicas of deployment/web: 1 -> 2`
    pub what: String,
    pub edits: Vec<Edit>,
    /// It makes the control plane slower to notice trouble, so more ready pods prove nothing.
    pub may_hide: bool,
    /// It buys more machines or treats a symptom, so an equally good change comes first.
    pub is_last_resort: bool,
    pub place: Place,
}

/// Where a change is made. The user is most likely to control the first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Place {
    Manifest,
    /// A program, a client, the nodes or their autoscaler.
    Setting,
    /// Managed clusters rarely offer these settings.
    ControlPlane,
}

/// The fields of a scenario that describe the control plane.
const CONTROL_PLANE: [&str; 8] = [
    "cluster.controlPlane",
    "cluster.disk",
    "cluster.scheduler",
    "cluster.timings.apiServer",
    "cluster.timings.controllerManager",
    "cluster.timings.etcd",
    "cluster.timings.scheduler",
    "policy",
];

impl Site {
    /// The sites of a resolved scenario, in the order in which they take effect.
    pub fn of_scenario(resolved: &str) -> Vec<Site> {
        let mut root: Value = serde_json::from_str(resolved).expect("a resolved scenario is JSON");
        let items = |list: &Value| list.as_array().cloned().unwrap_or_default();
        let imported = root.pointer_mut("/imported/objects").map(Value::take).unwrap_or_default();
        let objects =
            imported.as_array().into_iter().flatten().filter_map(|it| serde_json::from_str(it.as_str()?).ok());
        let objects = objects.map(|json| Site { is_imported: true, ..Site::new("imported.objects", json) });
        let mut sites = Vec::from_iter(objects.filter(Site::is_written_by_users));
        let manifests = |list: &str, entries: &Value| {
            let documents = items(entries).into_iter().map(|mut entry| entry["manifest"].take());
            let objects = documents.flat_map(|it| if it["items"].is_array() { items(&it["items"]) } else { vec![it] });
            Vec::from_iter(objects.map(|json| Site::new(list, json)))
        };
        for (index, group) in items(&root["cluster"]["nodes"]).iter().enumerate() {
            sites.extend(manifests(&format!("cluster.nodes[{index}].staticPods"), &group["staticPods"]));
        }
        sites.extend(manifests("workload", &root["workload"]));
        for (index, step) in items(&root["steps"]).iter().enumerate() {
            sites.extend(manifests(&format!("steps[{index}].apply"), &step["apply"]));
            if let Some(patch) = step.get("patch").filter(|it| it.is_object()) {
                let kind =
                    patch["kind"].as_str().and_then(Kind::named).map_or(patch["kind"].clone(), |it| it.name().into());
                let named = Site::new("", serde_json::json!({ "kind": kind, "metadata": patch }));
                let address = Path::new(&format!("steps[{index}].patch.fields"));
                sites.push(Site { address, json: patch["fields"].clone(), is_patch: true, ..named });
            }
        }
        sites.push(Site { json: root, kind: SCENARIO.to_owned(), ..Site::default() });
        sites
    }

    /// A manifest in the list with this path.
    pub(super) fn new(list: &str, json: Value) -> Site {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let (kind, name) = (text(&json["kind"]), text(&json["metadata"]["name"]));
        let namespace = match text(&json["metadata"]["namespace"]) {
            _ if Kind::from_name(&kind).is_none_or(|kind| !kind.namespaced()) => String::new(),
            none if none.is_empty() => "default".to_owned(),
            namespace => namespace,
        };
        let site = Site { json, kind, namespace, name, ..Site::default() };
        Site { address: Path::new(&format!("{list}[{}]", site.reference())), ..site }
    }

    pub fn json(&self) -> &Value {
        &self.json
    }

    /// False for Nodes, and for the objects that a controller makes from a template.
    pub(super) fn is_written_by_users(&self) -> bool {
        let is_made = ["Pod", "ReplicaSet", "Job"].contains(&self.kind.as_str());
        self.kind != "Node" && !(is_made && self.json["metadata"]["ownerReferences"][0].is_object())
    }

    /// `deployment/web`, `deployment/shop/web`
    pub(super) fn reference(&self) -> String {
        match self.namespace.as_str() {
            "" | "default" => format!("{}/{}", self.kind.to_lowercase(), self.name),
            namespace => format!("{}/{namespace}/{}", self.kind.to_lowercase(), self.name),
        }
    }

    pub fn is(&self, key: &Key) -> bool {
        let is_like = |pattern: &str, name: &str| match pattern.split_once("{copy}") {
            Some((before, after)) => name.starts_with(before) && name.ends_with(after),
            None if self.address.as_str().starts_with("cluster") => name.starts_with(pattern),
            None => pattern == name,
        };
        key.kind().name() == self.kind && is_like(&self.namespace, key.namespace()) && is_like(&self.name, key.name())
    }

    /// The path of the pod template. It is empty for a pod.
    pub(super) fn template(&self) -> Option<Path> {
        let kind = Kind::from_name(&self.kind)?;
        kind.template_path().or((kind == Kind::Pod).then_some("")).map(Path::new)
    }

    /// An edit that replaces the pods of a workload, and changes nothing else. `number` is that of
    /// this site.
    pub fn restart(&self, number: usize) -> Option<Edit> {
        let path = self.template()?.join("metadata.annotations").key("kubectl.kubernetes.io/restartedAt");
        Some(Edit { site: Some(number), path, value: format!("rollout-{number}").into() })
    }
}

impl Edit {
    pub(super) fn place(&self, sites: &[Site]) -> Place {
        if self.site.is_none_or(|site| sites[site].kind != SCENARIO) {
            Place::Manifest
        } else if CONTROL_PLANE.iter().any(|start| self.path.as_str().starts_with(start)) {
            Place::ControlPlane
        } else {
            Place::Setting
        }
    }

    /// Whether it changes the pod template of a workload.
    pub(super) fn replaces_pods(&self, sites: &[Site]) -> bool {
        let template = self.site.and_then(|site| sites[site].template());
        template.is_some_and(|it| !it.as_str().is_empty() && self.path.as_str().starts_with(it.as_str()))
    }

    /// The value for `--set`.
    pub fn setting(&self, sites: &[Site]) -> String {
        let path = self.site.map_or(Path::new("workload[+].manifest"), |it| sites[it].address.join(self.path.as_str()));
        match self.value.as_str().filter(|text| serde_json::from_str::<Value>(text).is_err()) {
            Some(text) => format!("{}={text}", path.as_str()),
            None => format!("{}={}", path.as_str(), self.value),
        }
    }
}

impl Change {
    /// Its edits of the last version of each manifest, and its new manifests, as YAML.
    pub fn patch(&self, sites: &[Site]) -> String {
        let is_real = |edit: &&Edit| {
            // A new object of these kinds only stands for one with the real values.
            edit.place(sites) == Place::Manifest
                && !(edit.site.is_none()
                    && ["ConfigMap", "Secret", "StorageClass"].iter().any(|kind| edit.value["kind"] == *kind))
                && edit.site.and_then(|site| sites[site].restart(site)).as_ref() != Some(edit)
        };
        let edits = Vec::from_iter(self.edits.iter().filter(is_real).cloned());
        let last: SortedMap<String, usize> =
            edits.iter().filter_map(|edit| Some((sites[edit.site?].reference(), edit.site?))).collect();
        let mut versions = Vec::new();
        for number in last.into_values() {
            let site = &sites[number];
            let Some(mut new) = edited(&site.json, number, &edits) else { continue };
            if site.is_patch
                && let Some(whole) = sites.iter().find(|other| other.reference() == site.reference())
            {
                for field in ["apiVersion", "kind", "metadata"] {
                    new[field] = whole.json[field].clone();
                }
            }
            versions.push((site.json.clone(), new));
        }
        versions.extend(edits.into_iter().filter(|edit| edit.site.is_none()).map(|edit| (Value::Null, edit.value)));
        super::patch::yaml(&versions)
    }

    pub fn settings(&self, sites: &[Site]) -> Vec<String> {
        self.edits.iter().map(|edit| edit.setting(sites)).collect()
    }

    /// The imported workloads whose pods the change replaces. That alone may move them away from a
    /// fault, in every seed. So the change must do better than a *control*: a mere restart.
    pub fn restarts<'c>(&'c self, sites: &'c [Site]) -> impl Iterator<Item = usize> + 'c {
        let replacing = self.edits.iter().filter(|edit| edit.replaces_pods(sites));
        replacing.filter_map(|edit| edit.site).filter(|site| sites[*site].is_imported)
    }

    /// Both changes at once. `None` if they concern the same field.
    pub(super) fn and(&self, other: &Change) -> Option<Change> {
        let covers = |one: &Edit, other: &Edit| {
            one.site.is_some() && one.site == other.site && other.path.as_str().starts_with(one.path.as_str())
        };
        let overlaps = |one: &Edit| other.edits.iter().any(|other| covers(one, other) || covers(other, one));
        (!self.edits.iter().any(overlaps)).then(|| Change {
            what: format!("{}; and {}", self.what, other.what),
            edits: [&self.edits[..], &other.edits[..]].concat(),
            may_hide: self.may_hide || other.may_hide,
            is_last_resort: self.is_last_resort || other.is_last_resort,
            place: self.place.max(other.place),
        })
    }
}

/// The manifest of a site with its edits, and without the fields that they remove.
pub(super) fn edited(json: &Value, site: usize, edits: &[Edit]) -> Option<Value> {
    let mut manifest = Node::from_json(json);
    for edit in edits.iter().filter(|edit| edit.site == Some(site)) {
        let path = indexed(&manifest, &parse_path(edit.path.as_str()).ok()?).ok()?;
        clustersim_manifest::set(&mut manifest, &path, Node::from_json(&edit.value)).ok()?;
    }
    Some(clustersim_scenario::without_nulls(manifest.to_json()))
}

/// The new value of the field at `path`: `to` itself, or `old` after `x2` or `+1`. `None` if `old`
/// has no number.
pub(super) fn varied(path: &str, old: &Value, to: &Value) -> Option<Value> {
    let relative = |sign: char| to.as_str()?.strip_prefix(sign)?.parse::<f64>().ok();
    let (factor, addend) = match (relative('x'), relative('+')) {
        (None, None) => return Some(to.clone()),
        (factor, addend) => (factor.unwrap_or(1.0), addend.unwrap_or(0.0)),
    };
    let vary = |number: f64| number * factor + addend;
    let text = old.as_str().map_or_else(|| old.to_string(), str::to_owned);
    let field = path.rsplit(['.', '[']).next().unwrap_or(path);
    Some(if field.starts_with("cpu") || field.ends_with("alue") {
        let milli = vary(parse_quantity(&text)?.milli_value() as f64).round() as i64;
        Quantity::from_milli(milli.max(1)).to_string().into()
    } else if let Some(whole) = old.as_i64() {
        // A workload without replicas is meant to have none.
        (whole != 0 || !field.ends_with("replicas"))
            .then_some((vary(whole as f64).round() as i64).max(whole.min(1)))?
            .into()
    } else if let Some(fraction) = old.as_f64() {
        vary(fraction).into()
    } else if let Some(span) = parse_duration(&text).filter(|_| !field.contains("emory") && text != "0") {
        format_duration(Duration::from_millis(vary(span.as_millis() as f64).round() as u64)).into()
    } else {
        let (number, unit) =
            text.split_at(text.find(|it: char| !it.is_ascii_digit() && it != '.').unwrap_or(text.len()));
        let number = vary(number.parse().ok()?);
        match unit {
            "%" => format!("{}%", number.round().min(100.0)),
            "Gi" if number.fract() > 0.0 => format!("{}Mi", (number * 1024.0).round()),
            "/s" | "G" => format!("{}{unit}", (number * 1000.0).round() / 1000.0),
            _ => format!("{}{unit}", number.ceil()),
        }
        .into()
    })
}
