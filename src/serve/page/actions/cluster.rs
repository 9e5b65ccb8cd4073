//! The buttons for a cluster.

use clustersim_objects::{Key, Kind, Object, Reference};
use clustersim_protocol::wire::fact::What;
use clustersim_report::page::{Action, ENGINE, ETCD, Item, Look, Page, fault_id};
use clustersim_scenario::pools::is_control_plane;
use clustersim_simulator::engine::plan::{FaultKind, Leader};
use clustersim_simulator::host::sim::Run;
use clustersim_simulator::host::sim::world::FaultOf;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use super::{Faults, MANAGER, action, fault, kill};

const GONE: &str = "It does not exist any more";

/// The buttons that need no selection. Their targets follow from the plan, so they never change.
pub(super) fn general(run: &Run, page: &Page) -> Vec<Action> {
    let mut actions = Vec::new();
    if run.plan.workload.iter().all(|object| object.pods() == 0) && run.plan.imported.is_none() {
        let sample = Key::new(Kind::Deployment, "default", "web");
        actions.push(deploy().unless(run.engine.actors.observer().get(&sample).is_some(), "The Deployment web exists"));
    }
    let worker = run.plan.first_nodes().max_by_key(|node| !is_control_plane(node));
    if let Some(node) = worker.and_then(|node| page.find(&Reference::to(&Key::node(&node.shape.name)))) {
        let node = &page.items[node.0];
        actions.push(power_off(run, &format!("Power off {}", node.name), &[node], json!({ "nodes": [node.name] })));
    }
    if let [first, _, ..] = Vec::from_iter(page.zones.iter().filter_map(|zone| zone.item))[..] {
        let zone = &page.items[first.0];
        actions.push(cut(run, &format!("Cut off zone {}", zone.name), zone, page));
    }
    let has_leader = page.items.iter().any(|item| item.kind == ETCD && item.last_look() == Look::Leader);
    actions.push(kill("Kill etcd's leader", Leader::Etcd.name()).unless(!has_leader, "etcd has no leader"));
    actions
}

/// The buttons of the selected item, followed by one for each kind of fault that has hit it.
pub(super) fn of_item(run: &Run, faults: &Faults, selected: &str, page: &Page) -> Vec<Action> {
    let Some(id) = page.find(selected) else { return Vec::new() };
    let item = &page.items[id.0];
    let mut hit = vec![item];
    let mut actions = Vec::new();
    if page.zones.iter().any(|zone| zone.item == Some(id)) {
        hit = nodes_of(item, page);
        actions.push(cut(run, "Cut off", item, page));
        actions.push(power_off(run, "Power off", &hit, json!({ "zones": [item.name] })));
    } else if item.kind != ENGINE && page.components.iter().any(|component| component.members.contains(&id)) {
        actions.push(kill("Kill for 30 s", &item.name).unless(item.last_look() == Look::Down, "It is down"));
    } else if let Some(Reference { kind: Some(kind), namespace, name }) = Reference::parse(selected) {
        let namespace = if kind.namespaced() { namespace.unwrap_or("default") } else { "" };
        actions = of_object(run, &Key::new(kind, namespace, name), item);
    }
    actions.extend(endings(run, faults, &hit));
    actions
}

pub(super) fn is_registry_down(run: &Run) -> bool {
    let now = run.engine.now();
    let mut outages = run.engine.faults().filter(|plan| plan.fault.kind() == FaultKind::RegistryDown);
    outages.any(|plan| plan.at <= now && plan.until.is_none_or(|until| until > now))
}

fn nodes_of<'p>(zone: &Item, page: &'p Page) -> Vec<&'p Item> {
    let groups = page.zones.iter().filter(|group| group.item.is_some_and(|id| page.items[id.0].id == zone.id));
    groups.flat_map(|group| &group.members).map(|id| &page.items[id.0]).collect()
}

fn of_object(run: &Run, key: &Key, item: &Item) -> Vec<Action> {
    let observer = run.engine.actors.observer();
    let object = observer.get(key).map(|stored| &*stored.object);
    let patch = |label: &str, body: Value| action(label, "PATCH", path(key, ""), body);
    let kind = key.kind();
    let mut actions = Vec::new();
    if kind == Kind::Node {
        let is_cordoned = object.and_then(Object::as_node).is_some_and(|node| node.spec.unschedulable);
        let drain = format!("{}/drain?node={}", crate::http::PAGE_PATH, encoded(key.name()));
        actions.push(power_off(run, "Power off", &[item], json!({ "nodes": [item.name] })));
        actions.push(action("Drain", "POST", drain, json!({})));
        let uncordon = patch("Uncordon", json!({ "spec": { "unschedulable": null } }));
        actions.push(uncordon.unless(!is_cordoned, "It is not cordoned"));
    } else if kind == Kind::Pod {
        actions.push(delete(key).unless(object.is_some_and(|pod| pod.meta().is_deleting()), "It is Terminating"));
    } else if kind.is_workload() {
        if kind.is_scalable() {
            let body = format!(r#"{{"spec":{{"replicas":{}}}}}"#, Action::AMOUNT);
            let amount = Some(observer.tally(key).wanted);
            actions.push(Action { body, amount, ..action("Scale", "PATCH", path(key, "/scale"), json!({})) });
        }
        if kind.has_rollouts() {
            let annotations = json!({ "kubectl.kubernetes.io/restartedAt": run.engine.now().to_rfc3339() });
            actions.push(patch(
                "Restart",
                json!({ "spec": { "template": { "metadata": { "annotations": annotations } } } }),
            ));
        }
        if kind == Kind::CronJob {
            let is_suspended = object.is_some_and(|cron_job| cron_job.to_json()["spec"]["suspend"] == true);
            actions
                .push(patch("Suspend", json!({ "spec": { "suspend": true } })).unless(is_suspended, "It is suspended"));
            let resume = patch("Resume", json!({ "spec": { "suspend": false } }));
            actions.push(resume.unless(!is_suspended, "It is not suspended"));
        }
        actions.push(Action { question: Some(format!("Delete {key} with all its pods?")), ..delete(key) });
        let has_owner = object.is_some_and(|workload| workload.meta().controller().is_some());
        actions = actions.into_iter().map(|it| it.unless(has_owner, "Its owner would undo the change")).collect();
    }
    actions.into_iter().map(|it| it.unless(object.is_none(), GONE)).collect()
}

/// A fault that has begun.
struct Begun {
    /// The id of its item.
    id: String,
    /// Its position among the faults of the cluster, and that of its first fact.
    number: usize,
    fact: usize,
    kind: FaultKind,
}

fn begun_faults(run: &Run) -> Vec<Begun> {
    let kinds = Vec::from_iter(run.engine.faults().map(|plan| plan.fault.kind()));
    let mut all = Vec::new();
    for (fact, entry) in run.engine.recorder.facts().iter().enumerate() {
        if let What::FaultInjected { fault, .. } = entry.fact.what {
            let number = fault as usize;
            all.push(Begun { id: fault_id(all.len()), number, fact, kind: kinds[number] });
        }
    }
    all
}

/// One button for each kind of fault that has ever hit these items. It ends the latest open one.
fn endings(run: &Run, faults: &Faults, items: &[&Item]) -> Vec<Action> {
    let mut latest: Vec<(FaultKind, usize)> = Vec::new();
    for begun in begun_faults(run) {
        let is_hit = |item: &&Item| begun.id == item.id || item.truths.iter().any(|truth| truth.fact.0 == begun.fact);
        let Some(number) = faults.number_of(FaultOf::Cluster(begun.number)) else { continue };
        if !items.iter().any(is_hit) {
            continue;
        }
        match latest.iter_mut().find(|(kind, _)| *kind == begun.kind) {
            Some((_, known)) if faults.can_end(number) || !faults.can_end(*known) => *known = number,
            Some(_) => {}
            None => latest.push((begun.kind, number)),
        }
    }
    latest.into_iter().map(|(kind, number)| faults.end(&format!("End the {}", kind.name()), number)).collect()
}

/// Whether each of these nodes is gone, or is under a fault of this kind.
fn are_all_hit(run: &Run, nodes: &[&Item], kind: FaultKind) -> bool {
    let facts = Vec::from_iter(begun_faults(run).iter().filter(|it| it.kind == kind).map(|it| it.fact));
    let is_hit = |node: &Item| node.truths.iter().any(|truth| truth.until.is_none() && facts.contains(&truth.fact.0));
    nodes.iter().all(|node| node.last_look() == Look::Absent || is_hit(node))
}

fn power_off(run: &Run, label: &str, nodes: &[&Item], places: Value) -> Action {
    fault(label, json!({ "powerLoss": places })).unless(are_all_hit(run, nodes, FaultKind::PowerLoss), "It is off")
}

fn cut(run: &Run, label: &str, zone: &Item, page: &Page) -> Action {
    let nodes = nodes_of(zone, page);
    fault(label, json!({ "partition": { "from": { "zones": [zone.name] } } }))
        .unless(are_all_hit(run, &nodes, FaultKind::Partition), "It is cut off")
        .unless(are_all_hit(run, &nodes, FaultKind::PowerLoss), "It is off")
}

/// As kubectl does it, so that the pods of a Job go too.
fn delete(key: &Key) -> Action {
    action("Delete", "DELETE", path(key, ""), json!({ "propagationPolicy": "Background" }))
}

/// Gives an empty cluster something to lose.
fn deploy() -> Action {
    let (labels, requests) = (json!({ "app": "web" }), json!({ "cpu": "250m", "memory": "256Mi" }));
    let container = json!({ "name": "nginx", "image": "nginx:1.27", "resources": { "requests": requests } });
    let template = json!({ "metadata": { "labels": labels }, "spec": { "containers": [container] } });
    let spec = json!({ "replicas": 6, "selector": { "matchLabels": labels }, "template": template });
    let manifest =
        json!({ "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": "web" }, "spec": spec });
    let path = format!("/apis/apps/v1/namespaces/default/deployments?fieldManager={MANAGER}");
    action("Deploy a sample app", "POST", path, manifest)
}

/// The path of an object in the API. `part` is empty, or a subresource with its slash.
fn path(key: &Key, part: &str) -> String {
    let (kind, name) = (key.kind(), encoded(key.name()));
    let root = if kind.group().is_empty() { "api" } else { "apis" };
    let namespace = if kind.namespaced() { format!("/namespaces/{}", encoded(key.namespace())) } else { String::new() };
    format!("/{root}/{}{namespace}/{}/{name}{part}?fieldManager={MANAGER}", kind.api_version(), kind.resource())
}

fn encoded(name: &str) -> String {
    utf8_percent_encode(name, NON_ALPHANUMERIC).to_string()
}
