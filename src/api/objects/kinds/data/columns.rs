//! The columns of kinds whose `describe` page only lists their fields.

use serde_json::Value;

use crate::print::age::human;
use crate::print::look::{Look, or_none, or_unset, selector, strings};
use crate::print::{Printer, World, age, generic, name};

const fn printer(columns: &'static [&'static str], cells: fn(&Value, &World) -> Vec<String>) -> Printer {
    Printer { columns, cells, describe: generic::any }
}

/// The name, these cells, and the age.
fn row(object: &Value, world: &World, cells: &[&str]) -> Vec<String> {
    let mut row = vec![name(object)];
    row.extend(cells.iter().map(|cell| (*cell).to_owned()));
    row.push(age(object, world));
    row
}

fn condition<'v>(object: &'v Value, name: &str) -> Option<&'v Value> {
    object.list("status.conditions").iter().find(|condition| condition.text("type") == name)
}

pub const WEBHOOKS: Printer =
    printer(&["Name", "Webhooks", "Age"], |it, world| row(it, world, &[&it.list("webhooks").len().to_string()]));

pub const VALIDATING_POLICY: Printer =
    printer(&["Name", "Validations", "ParamKind", "Age"], |it, world| policy(it, world, "spec.validations"));

pub const MUTATING_POLICY: Printer =
    printer(&["Name", "Mutations", "ParamKind", "Age"], |it, world| policy(it, world, "spec.mutations"));

fn policy(policy: &Value, world: &World, rules: &str) -> Vec<String> {
    let kind = policy.at("spec.paramKind");
    let kind = if kind.is_null() { String::new() } else { [kind.text("apiVersion"), kind.text("kind")].join("/") };
    row(policy, world, &[&policy.list(rules).len().to_string(), or_unset(&kind)])
}

pub const POLICY_BINDING: Printer = printer(&["Name", "PolicyName", "ParamRef", "Age"], |it, world| {
    let to = it.at("spec.paramRef");
    let parameters = match (to.text("namespace"), to.text("name")) {
        (_, "") if to.has("selector") => selector(to.at("selector")),
        (_, "") => String::new(),
        ("", name) => format!("*/{name}"),
        (namespace, name) => format!("{namespace}/{name}"),
    };
    row(it, world, &[it.text("spec.policyName"), or_unset(&parameters)])
});

pub const API_SERVICE: Printer = printer(&["Name", "Service", "Available", "Age"], |it, world| {
    let service = match it.at("spec.service") {
        Value::Null => "Local".to_owned(),
        service => [service.text("namespace"), service.text("name")].join("/"),
    };
    let available = match condition(it, "Available").map(|found| (found.text("status"), found.text("reason"))) {
        None => "Unknown".to_owned(),
        Some((status @ "True", _) | (status, "")) => status.to_owned(),
        Some((status, reason)) => format!("{status} ({reason})"),
    };
    row(it, world, &[&service, &available])
});

pub const SIGNING_REQUEST: Printer =
    printer(&["Name", "Age", "SignerName", "Requestor", "RequestedDuration", "Condition"], |it, world| {
        let has = |name: &&str| condition(it, name).is_some();
        let mut state = vec![["Denied", "Approved"].into_iter().find(has).unwrap_or("Pending")];
        state.extend(Some("Failed").filter(has));
        state.extend(it.has("status.certificate").then_some("Issued"));
        let duration = it.at("spec.expirationSeconds").as_i64().map(human).unwrap_or_default();
        let (signer, user) = (or_none(it.text("spec.signerName")).to_owned(), it.plain("spec.username"));
        vec![name(it), age(it, world), signer, user, or_none(&duration).to_owned(), state.join(",")]
    });

pub const FLOW_SCHEMA: Printer = printer(
    &["Name", "PriorityLevel", "MatchingPrecedence", "DistinguisherMethod", "Age", "MissingPL"],
    |it, world| {
        let (level, method) =
            (it.text("spec.priorityLevelConfiguration.name"), it.text("spec.distinguisherMethod.type"));
        let mut row = row(it, world, &[level, &it.int("spec.matchingPrecedence").to_string(), or_none(method)]);
        row.push(condition(it, "Dangling").map_or("?", |found| found.text("status")).to_owned());
        row
    },
);

pub const PRIORITY_LEVEL: Printer = printer(
    &["Name", "Type", "NominalConcurrencyShares", "Queues", "HandSize", "QueueLengthLimit", "Age"],
    |it, world| {
        let shares = it.plain("spec.limited.nominalConcurrencyShares");
        let queuing = it.at("spec.limited.limitResponse.queuing");
        let [queues, hand, length] = ["queues", "handSize", "queueLengthLimit"].map(|field| queuing.plain(field));
        row(it, world, &[it.text("spec.type"), or_none(&shares), or_none(&queues), or_none(&hand), or_none(&length)])
    },
);

pub const IP_ADDRESS: Printer = printer(&["Name", "ParentRef"], |it, _| {
    let parent = it.at("spec.parentRef");
    let join = |parts: &[&str], by| parts.iter().copied().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(by);
    let resource = join(&[parent.text("resource"), parent.text("group")], ".").to_lowercase();
    vec![name(it), or_none(&join(&[&resource, parent.text("namespace"), parent.text("name")], "/")).to_owned()]
});

pub const SERVICE_CIDR: Printer =
    printer(&["Name", "CIDRs", "Age"], |it, world| row(it, world, &[&strings(it.list("spec.cidrs")).join(",")]));

pub const RUNTIME_CLASS: Printer =
    printer(&["Name", "Handler", "Age"], |it, world| row(it, world, &[it.text("handler")]));

pub const ATTRIBUTES_CLASS: Printer =
    printer(&["Name", "DriverName", "Age"], |it, world| row(it, world, &[it.text("driverName")]));

pub const RESOURCE_CLAIM: Printer = printer(&["Name", "State", "Age"], |it, world| {
    let is_allocated = it.has("status.allocation");
    let is_deleted = it.has("metadata.deletionTimestamp");
    let states = [
        ("deleted", is_deleted),
        ("pending", !is_allocated && !is_deleted),
        ("allocated", is_allocated),
        ("reserved", is_allocated && !it.list("status.reservedFor").is_empty()),
    ];
    let states: Vec<&str> = states.into_iter().filter(|(_, holds)| *holds).map(|(state, _)| state).collect();
    row(it, world, &[&states.join(",")])
});

pub const RESOURCE_SLICE: Printer = printer(&["Name", "Node", "Driver", "Pool", "Age"], |it, world| {
    row(it, world, &[it.text("spec.nodeName"), it.text("spec.driver"), it.text("spec.pool.name")])
});
