//! Keeps the values of a client's document that the simulator's object cannot hold.
//!
//! The types of the simulator are part of the released library, and lack some legal values: a time
//! before the start of the run, `controller: false`, an IPv6 address. The intake replaces such
//! values. [`corrections`] lists what got lost; the list is stored in the metadata, and [`correct`]
//! restores the values in a view.

use clustersim_base::time::unix_nanos;
use clustersim_objects::Kind;
use clustersim_objects::intake::is_limit;
use clustersim_objects::intake::paths::put;
use clustersim_objects::print::look::Look;
use serde_json::Value;

/// The fields that identify an element of a list in a correction, if it has one of them.
const IDENTITIES: [&str; 3] = ["uid", "type", "name"];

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
fn is_invented(kind: Kind, path: &[Segment]) -> bool {
    match (path.first(), path.last()) {
        (Some(Segment::Field("metadata")), _) => false,
        (_, Some(Segment::Field("hostPort"))) => kind.is_workload(),
        (_, Some(Segment::Field("hostIPs"))) => true,
        _ => matches!(kind, Kind::Lease | Kind::EndpointSlice | Kind::ControllerRevision),
    }
}

enum Segment<'a> {
    Field(&'a str),
    Element(usize, &'a Value),
}

fn compare<'a>(wanted: &'a Value, held: &'a Value, kind: Kind, path: &mut Vec<Segment<'a>>, found: &mut Vec<Value>) {
    match (wanted, held) {
        _ if wanted == held => {}
        (Value::Object(fields), Value::Object(others)) => {
            for name in fields.keys().chain(others.keys().filter(|name| !fields.contains_key(*name))) {
                path.push(Segment::Field(name));
                compare(&wanted[name], &held[name], kind, path, found);
                path.pop();
            }
        }
        (Value::Array(items), Value::Array(others)) => {
            for (number, (item, other)) in items.iter().zip(others).enumerate() {
                path.push(Segment::Element(number, other));
                compare(item, other, kind, path, found);
                path.pop();
            }
        }
        _ => {
            let is_status = !wanted.is_null() && matches!(path.first(), Some(Segment::Field("status")));
            let is_time = wanted.as_str().and_then(unix_nanos).is_some();
            if held.is_null()
                || is_invented(kind, path)
                || is_status
                || is_time
                || (!wanted.is_null() && is_limit(held))
            {
                let steps = path.iter().map(|step| match step {
                    Segment::Field(name) => Value::from(*name),
                    Segment::Element(number, item) => vec![Value::from(*number), identity(item).clone()].into(),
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
