//! The buttons of the live page. Each sends a request that any other client could send.

use clustersim_objects::{Key, Kind, Reference};
use clustersim_protocol::wire::fact::What;
use clustersim_report::page::{Action, Group, Item, ItemId, Look, Page, fault_id};
use clustersim_simulator::engine::plan::{Ends, Leader};
use clustersim_simulator::host::sim::Run;
use clustersim_simulator::host::sim::world::FaultOf;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

/// The name of the page in `managedFields` and in facts.
pub const MANAGER: &str = "sim-page";

/// Adds the buttons of the page, and those of the selected item.
pub fn add(run: &Run, selected: &str, page: &mut Page) {
    let open = open_faults(run);
    page.actions = general(run, page, !open.is_empty());
    let Some(id) = page.find(selected) else { return };
    let item = &page.items[id.0];
    let hits = |fault: &&OpenFault| fault.id == item.id || item.truths.iter().any(|truth| truth.fact.0 == fault.fact);
    let end = |fault: &OpenFault| {
        action(&format!("End the {}", fault.kind), "DELETE", format!("/sim/v1/faults/{}", fault.number + 1), json!({}))
    };
    let mut actions: Vec<Action> = open.iter().filter(hits).map(end).collect();
    if page.zones.iter().any(|zone| zone.item == Some(id)) {
        actions.extend([cut("Cut off", item), fault("Power off", json!({ "powerLoss": { "zones": [item.name] } }))]);
    } else if page.components.iter().any(|component| component.members.contains(&id)) {
        actions.push(kill("Kill for 30 s", &item.name));
    } else if let Some(Reference { kind: Some(kind), namespace, name }) = Reference::parse(selected) {
        let namespace = if kind.namespaced() { namespace.unwrap_or("default") } else { "" };
        actions.extend(of_object(run, &Key::new(kind, namespace, name), item));
    }
    page.items[id.0].detail.get_or_insert_default().actions = actions;
}

fn general(run: &Run, page: &Page, has_faults: bool) -> Vec<Action> {
    let item = |id: &ItemId| &page.items[id.0];
    let is_well = |node: &&Item| node.last_look() == Look::Ready && !is_hit(node);
    let nodes = page.zones.iter().flat_map(|zone| &zone.members).map(item).filter(is_well);
    let pods = |node: &&Item| run.engine.actors.observer().requested(&node.name.as_str().into()).0;
    let is_whole = |zone: &&Group| page.zones.len() > 1 && !zone.members.iter().map(item).any(is_hit);
    let zone = page.zones.iter().filter(is_whole).find_map(|zone| zone.item.as_ref()).map(item);
    let is_empty = page.has_all_pods
        && run.plan.workload.iter().all(|it| it.pods() == 0)
        && page.items.iter().all(|it| it.places.is_empty());
    let actions = [
        is_empty.then(deploy),
        nodes.max_by_key(pods).map(|node| power_off(&format!("Power off {}", node.name), node)),
        zone.map(|zone| cut(&format!("Cut off zone {}", zone.name), zone)),
        Some(kill("Kill etcd's leader", Leader::Etcd.name())),
        has_faults.then(end_all),
    ];
    actions.into_iter().flatten().collect()
}

fn of_object(run: &Run, key: &Key, item: &Item) -> Vec<Action> {
    let observer = run.engine.actors.observer();
    let Some(stored) = observer.get(key) else { return Vec::new() };
    let mut actions = Vec::new();
    if let Some(node) = stored.object.as_node() {
        actions.extend((!is_hit(item)).then(|| power_off("Power off", item)));
        actions.push(action("Drain", "POST", format!("{}/drain?node={}", super::PATH, encoded(key.name())), json!({})));
        let uncordon = || action("Uncordon", "PATCH", path(key, ""), json!({ "spec": { "unschedulable": null } }));
        actions.extend(node.spec.unschedulable.then(uncordon));
    } else if key.kind() == Kind::Pod {
        actions.push(action("Delete", "DELETE", path(key, ""), json!({})));
    } else if key.kind().is_scalable() && stored.object.meta().controller().is_none() {
        let (body, amount) = (format!(r#"{{"spec":{{"replicas":{}}}}}"#, Action::AMOUNT), observer.tally(key).wanted);
        actions.push(Action { body, amount: Some(amount), ..action("Scale", "PATCH", path(key, "/scale"), json!({})) });
    }
    actions
}

fn is_hit(item: &Item) -> bool {
    item.truths.iter().any(|truth| truth.until.is_none())
}

/// A fault that has begun and can be ended.
struct OpenFault {
    id: String,
    /// Its number for `sim ctl`, from 0, and the position of its first fact.
    number: u32,
    fact: usize,
    kind: &'static str,
}

fn open_faults(run: &Run) -> Vec<OpenFault> {
    let plans: Vec<_> = run.engine.faults().collect();
    let begun = run.engine.recorder.facts().iter().enumerate().filter_map(|(fact, entry)| match entry.fact.what {
        What::FaultInjected { fault, .. } => Some((fact, fault)),
        _ => None,
    });
    let open = begun.enumerate().filter_map(|(order, (fact, number))| {
        let plan = plans.get(number as usize)?;
        let is_open = plan.fault.ends() == Ends::WhenUndone && plan.until.is_none_or(|until| until > run.engine.now());
        let number = run.fault_numbers().iter().position(|owner| *owner == FaultOf::Cluster(number as usize))? as u32;
        is_open.then(|| OpenFault { id: fault_id(order), number, fact, kind: plan.fault.kind().name() })
    });
    open.collect()
}

fn action(label: &str, method: &'static str, path: String, body: Value) -> Action {
    Action { label: label.to_owned(), method, path, body: body.to_string(), amount: None }
}

pub fn fault(label: &str, fault: Value) -> Action {
    action(label, "POST", "/sim/v1/faults".to_owned(), fault)
}

pub fn end_all() -> Action {
    action("End all faults", "DELETE", "/sim/v1/faults/all".to_owned(), json!({}))
}

fn power_off(label: &str, node: &Item) -> Action {
    fault(label, json!({ "powerLoss": { "nodes": [node.name] } }))
}

fn cut(label: &str, zone: &Item) -> Action {
    fault(label, json!({ "partition": { "from": { "zones": [zone.name] } } }))
}

pub fn kill(label: &str, process: &str) -> Action {
    fault(label, json!({ "kill": [process], "for": "30s" }))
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
