//! Labels that something selects or acts on. Services have judges of their own.

use clustersim_analysis::model::path_name;
use clustersim_base::SortedSet;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, LabelSelector, Labels, Object};
use serde_json::Value;

use super::doubt;
use super::fields::{changed_keys, is_chart_label};
use crate::judge::Edit;
use crate::judge::Ruling;
use crate::judge::{Finding, Risk};
use crate::state::{self, Objects};

/// Parts of the labels that injectors, load balancers and the aggregation of roles act on.
const ACTING: [&str; 7] =
    ["istio-injection", "istio.io/", "linkerd.io/", "azure.workload.identity/", "k8s.aws/", "aggregate-to-", "/inject"];

/// What an object does to those that it selects.
#[derive(Clone, Copy, PartialEq)]
enum Role {
    Protects,
    Isolates,
    Admits,
    Spreads,
    /// A custom resource that selects pods.
    Applies,
    /// A ServiceMonitor, which selects Services.
    Scrapes,
}

struct Selector {
    role: Role,
    labels: LabelSelector,
    /// `None` for the namespace of the selecting object.
    namespaces: Option<LabelSelector>,
}

fn selectors(object: &Object) -> Vec<Selector> {
    let kind = object.kind();
    let selects =
        kind.is_custom() || kind.is_workload() || ["NetworkPolicy", "PodDisruptionBudget"].contains(&kind.name());
    let json = if selects { object.to_json() } else { return Vec::new() };
    let parse = |value: &Value| serde_json::from_value::<LabelSelector>(value.clone()).ok();
    let own = |role, labels: &Value| Some(Selector { role, labels: parse(labels)?, namespaces: None });
    if let Some(pod) = kind.template_path().map(|path| json.at(path).at("spec")) {
        let apart = pod.at("affinity.podAntiAffinity");
        let preferred = apart.list("preferredDuringSchedulingIgnoredDuringExecution").iter();
        let terms = apart.list("requiredDuringSchedulingIgnoredDuringExecution").iter();
        let terms =
            terms.chain(preferred.map(|it| &it["podAffinityTerm"])).chain(pod.list("topologySpreadConstraints"));
        return terms.filter_map(|term| own(Role::Spreads, &term["labelSelector"])).collect();
    }
    let selector = json.at("spec.selector");
    match kind.name() {
        "NetworkPolicy" => {
            let rules = json.list("spec.ingress").iter().chain(json.list("spec.egress"));
            let peers = rules.flat_map(|rule| rule.list("from").iter().chain(rule.list("to")));
            let peers = peers.filter(|peer| !peer.has("ipBlock")).map(|peer| Selector {
                role: Role::Admits,
                labels: parse(&peer["podSelector"]).unwrap_or_default(),
                namespaces: parse(&peer["namespaceSelector"]),
            });
            let labels = parse(json.at("spec.podSelector")).unwrap_or_default();
            peers.chain([Selector { role: Role::Isolates, labels, namespaces: None }]).collect()
        }
        "PodDisruptionBudget" => Vec::from_iter(own(Role::Protects, selector)),
        "ServiceMonitor" => Vec::from_iter(own(Role::Scrapes, selector)),
        _ => Vec::from_iter(own(Role::Applies, selector).filter(|it| !it.labels.is_empty())),
    }
}

impl Selector {
    fn selects(&self, own: &Key, object: &Object, objects: &Objects) -> bool {
        let namespace = &object.meta().namespace;
        let labels = match self.role {
            Role::Scrapes => object.as_service().map(|service| &*service.meta.labels),
            Role::Spreads => object.pod_labels().filter(|_| object.key() == *own),
            Role::Protects | Role::Isolates | Role::Admits | Role::Applies => object.pod_labels(),
        };
        let has_namespace = self.namespaces.as_ref().map_or(*namespace == *own.namespace(), |selector| {
            let found = objects.get(&Key::new(Kind::Namespace, "", namespace));
            found.is_some_and(|it| selector.matches(&it.object.meta().labels))
        });
        has_namespace && labels.is_some_and(|labels| self.labels.matches(labels))
    }
}

/// Whether a NetworkPolicy isolates the pods of a workload that existed before, in a direction in
/// which no policy did. Otherwise it only allows more.
pub fn isolates_old_pods(edit: &Edit, key: &Key, policy: &Object) -> bool {
    let isolates = |key: &Key, policy: &Object, workload: &Object, direction: &str| {
        let spec = &policy.to_json()["spec"];
        let has_direction = match spec.list("policyTypes") {
            [] => direction == "Ingress" || !spec.list("egress").is_empty(),
            stated => stated.iter().any(|own| own == direction),
        };
        has_direction
            && selectors(policy).iter().any(|own| own.role == Role::Isolates && own.selects(key, workload, edit.before))
    };
    let mut neighbours = edit.before.values().filter(|stored| stored.key.namespace() == key.namespace());
    neighbours.any(|stored| {
        ["Ingress", "Egress"].into_iter().any(|direction| {
            let mut earlier = state::of_kind(edit.before, key.kind());
            isolates(key, policy, &stored.object, direction)
                && !earlier.any(|(key, old)| isolates(key, old, &stored.object, direction))
        })
    })
}

/// The labels by which others find an object, or its pods.
fn labels(object: &Object) -> &Labels {
    object.pod_labels().unwrap_or(&object.meta().labels)
}

/// Contradicted by a selector that matched before and no longer does, and by labels that act.
pub fn relabelled(edit: &Edit) -> Ruling {
    let mut cases: Vec<(String, Vec<Finding>)> = Vec::new();
    let mut moved: SortedSet<&Key> = SortedSet::new();
    for (key, old, new) in edit.altered().filter(|(key, ..)| ![Kind::Node, Kind::Job].contains(&key.kind())) {
        let Some(old) = old.map(labels).filter(|old| *old != labels(new)) else { continue };
        moved.insert(key);
        let changed = changed_keys(old, labels(new));
        let is_selectable = new.pod_labels().is_some() || [Kind::Service, Kind::Namespace].contains(&key.kind());
        if is_selectable && changed.iter().any(|label| old.contains_key(*label) && !is_chart_label(label)) {
            cases.push((path_name(key), Vec::new()));
        }
        let is_granted = |label: &str| label.contains("aggregate-to-") && !old.contains_key(label);
        for label in changed.iter().filter(|label| ACTING.iter().any(|part| label.contains(part)) && !is_granted(label))
        {
            let summary = format!("the effect of the label {label} in {key} is not known");
            let finding = doubt(Risk::Label, key, summary, "a program acts on it, and that is not simulated");
            cases.push((path_name(key), vec![finding.detailed(label)]));
        }
    }
    let after = edit.after;
    let is_target =
        |object: &Object| state::keeps_pods_running(object) || [Kind::Service, Kind::CronJob].contains(&object.kind());
    let selecting = edit.before.iter().filter(|(key, _)| !moved.is_empty() || edit.written.contains(*key));
    let targets: Vec<(&Key, &Object, &Object)> = (edit.before.iter())
        .filter(|(_, it)| !edit.written.is_empty() && is_target(&it.object))
        .filter_map(|(key, it)| Some((key, &*it.object, edit.get(key)?)))
        .collect();
    let has_moved = |key: &Key| moved.contains(key) || moved.contains(&Key::new(Kind::Namespace, "", key.namespace()));
    let moved_targets: Vec<_> = targets.iter().copied().filter(|it| has_moved(it.0)).collect();
    for (key, stored) in selecting.filter(|(key, _)| !key.kind().is_workload() || edit.written.contains(*key)) {
        let (old, new) = (selectors(&stored.object), edit.get(key).map(selectors).unwrap_or_default());
        let targets = if edit.written.contains(key) { &targets } else { &moved_targets };
        for (target, was, is) in targets.iter().filter(|_| !old.is_empty()) {
            let did = |role: Role| old.iter().any(|it| it.role == role && it.selects(key, was, edit.before));
            let does = |role: Role| new.iter().any(|it| it.role == role && it.selects(key, is, after));
            let is_lost = |role: &Role| did(*role) && !does(*role) && !(*role == Role::Protects && edit.has_budget(is));
            let what = match new.iter().map(|it| it.role).find(is_lost) {
                Some(Role::Protects) => "no longer protects",
                Some(Role::Admits) => "no longer admits the traffic of",
                Some(Role::Spreads) => "no longer spreads the pods of",
                Some(Role::Scrapes) => "no longer scrapes the Service",
                Some(Role::Isolates | Role::Applies) => "no longer applies to",
                None if has_moved(target) && does(Role::Isolates) && !did(Role::Isolates) => "now also isolates",
                None => continue,
            };
            let (summary, changed) =
                (format!("{key} {what} {}", path_name(target)), changed_keys(labels(was), labels(is)));
            let cause = match changed.iter().map(|it| it.as_str()).collect::<Vec<_>>().join(", ") {
                labels if !labels.is_empty() => format!("the change alters the labels {labels}"),
                _ if has_moved(target) => "the change alters the labels of its namespace".to_owned(),
                _ => "the change alters the selector".to_owned(),
            };
            cases.push((path_name(target), vec![doubt(Risk::Selection, key, summary, cause)]));
        }
    }
    Ruling::checked("only objects in the inputs select the former labels of {}", cases)
}
