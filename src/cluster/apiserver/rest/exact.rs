//! Bridges the differences between a client's document and the simulator's object.
//!
//! - The types of the simulator cannot hold every legal value: a time before the start of the run,
//!   `controller: false`, an IPv6 address. [`simplify`] replaces such values. [`corrections`] lists
//!   what got lost; the list is stored in the metadata, and [`correct`] restores the values in a
//!   view.
//! - A view has defaults that the stored object lacks. When a client sends them back, [`unfill`]
//!   removes them again, so that a new label does not look like a new pod template.

use std::net::Ipv4Addr;

use clustersim_base::time::unix_nanos;
use clustersim_objects::Kind;
use clustersim_objects::print::look::Look;
use serde_json::Value;

use super::paths::{each_mut, fill, part, put, take};
use super::values;

/// The fields that identify an element of a list in a correction, if it has one of them.
const IDENTITIES: [&str; 3] = ["uid", "type", "name"];

/// Replaces the legal values that an object of this kind cannot hold.
pub(super) fn simplify(kind: Kind, document: &mut Value) {
    if kind.number().is_none() {
        return drop_nulls(part(document, "metadata"));
    }
    let data = (kind == Kind::ControllerRevision).then(|| take(document, "data"));
    drop_nulls(document);
    put(document, "data", data.unwrap_or_default());
    each_mut(document, "status.conditions[]", &mut |condition| {
        if !matches!(condition.text("status"), "True" | "False") {
            put(condition, "status", "Unknown".into());
        }
    });
    let is_ipv4 = |address: &Value| address.as_str().is_some_and(|text| text.parse::<Ipv4Addr>().is_ok());
    if kind == Kind::Pod {
        let status = part(document, "status");
        if !is_ipv4(&status["podIP"]) {
            take(status, "podIP");
        }
        if !matches!(status.text("phase"), "Running" | "Succeeded" | "Failed") {
            take(status, "phase");
        }
        for list in ["containerStatuses[]", "initContainerStatuses[]"] {
            each_mut(status, list, &mut |container| {
                for state in ["state.running", "lastState.running"] {
                    each_mut(container, state, &mut |running| {
                        fill(running, "startedAt", "2020-01-01T00:00:00Z".into())
                    });
                }
            });
        }
    } else if kind == Kind::Node {
        each_mut(document, "status.images[]", &mut |image| fill(image, "names", Value::Array(Vec::new())));
    } else if kind == Kind::EndpointSlice {
        if document["addressType"] != "IPv4" {
            take(document, "endpoints");
        }
        each_mut(document, "endpoints[]", &mut |endpoint| {
            fill(endpoint, "addresses", Value::Array(Vec::new()));
            if !["kind", "namespace", "name", "uid"].iter().all(|field| endpoint["targetRef"].has(field)) {
                take(endpoint, "targetRef");
            }
            let conditions = part(endpoint, "conditions");
            fill(conditions, "ready", true.into());
            fill(conditions, "serving", conditions["ready"].clone());
            fill(conditions, "terminating", false.into());
        });
    }
}

pub(super) fn drop_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => fields.retain(|_, value| {
            drop_nulls(value);
            !value.is_null()
        }),
        Value::Array(items) => items.iter_mut().for_each(drop_nulls),
        _ => {}
    }
}

/// What turns `held`, the JSON of an object, into the document that it was made from. Each element
/// is a path, the value of the object and that of the document. Null stands for an absent field.
pub(super) fn corrections(kind: Kind, document: &Value, held: &Value) -> Vec<Value> {
    let mut found = Vec::new();
    compare(document, held, kind, &mut Vec::new(), &mut found);
    // A real server only adds `rollingUpdate` to a StatefulSet that names no strategy.
    let strategy = &document["spec"]["updateStrategy"];
    if kind == Kind::StatefulSet && strategy["type"] == "RollingUpdate" && strategy["rollingUpdate"].is_null() {
        let path = ["spec", "updateStrategy", "rollingUpdate"];
        found.push(vec![path.to_vec().into(), held.at(&path.join(".")).clone(), Value::Null].into());
    }
    found
}

/// Whether a real server would not add this field to a document that lacks it. All other additions
/// of the simulator's types are defaults.
fn is_invented(kind: Kind, path: &[Step]) -> bool {
    match (path.first(), path.last()) {
        (Some(Step::Field("metadata")), _) => false,
        (_, Some(Step::Field("hostPort"))) => kind.is_workload(),
        (_, Some(Step::Field("hostIPs"))) => true,
        _ => matches!(kind, Kind::Lease | Kind::EndpointSlice | Kind::ControllerRevision),
    }
}

enum Step<'a> {
    Field(&'a str),
    Element(usize, &'a Value),
}

fn compare<'a>(wanted: &'a Value, held: &'a Value, kind: Kind, path: &mut Vec<Step<'a>>, found: &mut Vec<Value>) {
    match (wanted, held) {
        _ if wanted == held => {}
        (Value::Object(fields), Value::Object(others)) => {
            for name in fields.keys().chain(others.keys().filter(|name| !fields.contains_key(*name))) {
                path.push(Step::Field(name));
                compare(&wanted[name], &held[name], kind, path, found);
                path.pop();
            }
        }
        (Value::Array(items), Value::Array(others)) => {
            for (number, (item, other)) in items.iter().zip(others).enumerate() {
                path.push(Step::Element(number, other));
                compare(item, other, kind, path, found);
                path.pop();
            }
        }
        _ => {
            let is_status = !wanted.is_null() && matches!(path.first(), Some(Step::Field("status")));
            let is_time = wanted.as_str().and_then(unix_nanos).is_some();
            if held.is_null()
                || is_invented(kind, path)
                || is_status
                || is_time
                || (!wanted.is_null() && values::is_limit(held))
            {
                let steps = path.iter().map(|step| match step {
                    Step::Field(name) => Value::from(*name),
                    Step::Element(number, item) => vec![Value::from(*number), identity(item).clone()].into(),
                });
                found.push(vec![steps.collect(), held.clone(), wanted.clone()].into());
            }
        }
    }
}

fn identity(item: &Value) -> &Value {
    IDENTITIES.iter().find_map(|field| item.get(field)).unwrap_or(&Value::Null)
}

/// Applies the corrections whose fields no simulated component has changed since.
pub(super) fn correct(document: &mut Value, corrections: &[Value]) {
    for correction in corrections {
        let Some((Value::String(name), steps)) = correction[0].as_array().and_then(|path| path.split_last()) else {
            continue;
        };
        if let Some(object) = steps.iter().try_fold(&mut *document, follow)
            && object[name] == correction[1]
        {
            put(object, name, correction[2].clone());
        }
    }
}

fn follow<'a>(value: &'a mut Value, step: &Value) -> Option<&'a mut Value> {
    if let Some(name) = step.as_str() {
        return value.get_mut(name);
    }
    let (items, number) = (value.as_array_mut()?, step[0].as_u64()? as usize);
    let is_meant = |item: &Value| *identity(item) == step[1];
    let place = if items.get(number).is_some_and(is_meant) { number } else { items.iter().position(is_meant)? };
    items.get_mut(place)
}

/// The document `new`, but with the `stored` form of all parts that equal those of the view
/// `shown`.
pub(super) fn unfill(new: &Value, shown: &Value, stored: &Value) -> Value {
    match (new, shown, stored) {
        _ if new == shown => stored.clone(),
        (Value::Object(fields), Value::Object(_), Value::Object(others)) => {
            let names = fields.keys().chain(others.keys().filter(|name| !fields.contains_key(*name)));
            let fields = names.map(|name| (name.clone(), unfill(&new[name], &shown[name], &stored[name])));
            Value::Object(fields.filter(|(_, value)| !value.is_null()).collect())
        }
        (Value::Array(items), Value::Array(before), Value::Array(held)) if before.len() == held.len() => {
            let item = |(number, item)| unfill(item, &shown[number], &stored[number]);
            items.iter().enumerate().map(item).collect()
        }
        _ => new.clone(),
    }
}
