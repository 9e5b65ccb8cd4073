//! Event objects. `kubectl get events` shows only their last occurrence. `describe` for the object
//! that an event is about also shows the number of occurrences and the time since the first one.

use serde_json::Value;

use crate::intake::paths::{put, take};
use crate::intake::{Check, Conversion, Strategy};
use crate::print::age::since;
use crate::print::look::Look;
use crate::print::{Printer, World, generic, name};
use crate::validation::{Violations, qualified_name};

pub const EVENT: Printer = Printer { columns: COLUMNS, cells, describe: generic::any };

const COLUMNS: &[&str] =
    &["Last Seen", "Type", "Reason", "Object", "+Subobject", "+Source", "Message", "+First Seen", "+Count", "+Name"];

fn cells(event: &Value, world: &World) -> Vec<String> {
    let age = |stamp: &Value| since(stamp, world.now, "<unknown>").into_owned();
    let first = age(if event.has("firstTimestamp") { event.at("firstTimestamp") } else { event.at("eventTime") });
    let mut last = if event.has("lastTimestamp") { age(event.at("lastTimestamp")) } else { first.clone() };
    let mut count = event.int("count");
    if event.has("series") {
        last = age(event.at("series.lastObservedTime"));
        count = event.int("series.count");
    }
    vec![
        last,
        event.plain("type"),
        event.plain("reason"),
        target(event),
        event.plain("involvedObject.fieldPath"),
        source(event),
        event.text("message").trim().to_owned(),
        first,
        count.max(1).to_string(),
        name(event),
    ]
}

fn target(event: &Value) -> String {
    let object = event.at("involvedObject");
    let kind = object.text("kind").to_lowercase();
    if object.text("name").is_empty() { kind } else { format!("{kind}/{}", object.text("name")) }
}

/// The component and the host. Uses the newer fields if the older ones are empty.
fn source(event: &Value) -> String {
    let or =
        |field: &str, newer: &str| if event.text(field).is_empty() { event.plain(newer) } else { event.plain(field) };
    let (component, host) = (or("source.component", "reportingComponent"), or("source.host", "reportingInstance"));
    if host.is_empty() { component } else { format!("{component}, {host}") }
}

const OTHER_VERSION: Conversion = Conversion {
    api_version: "events.k8s.io/v1",
    to_stored: |event, _| FIELDS.iter().for_each(|(stored, served)| rename(event, served, stored)),
    from_stored: |event| FIELDS.iter().for_each(|(stored, served)| rename(event, stored, served)),
};
pub const EVENTS: Strategy = Strategy { strict, check, other_version: Some(OTHER_VERSION), ..Strategy::PLAIN };

/// The fields of an Event in `v1` and in `events.k8s.io/v1`.
pub const FIELDS: [(&str, &str); 7] = [
    ("involvedObject", "regarding"),
    ("message", "note"),
    ("source", "deprecatedSource"),
    ("firstTimestamp", "deprecatedFirstTimestamp"),
    ("lastTimestamp", "deprecatedLastTimestamp"),
    ("count", "deprecatedCount"),
    ("reportingComponent", "reportingController"),
];

fn rename(event: &mut Value, from: &str, to: &str) {
    let value = take(event, from);
    put(event, to, value);
}

/// The group `events.k8s.io` has stricter rules.
fn check(event: &mut Check) {
    let (subject, namespace) = (event.value.text("involvedObject.namespace"), event.text("metadata.namespace"));
    let (has_time, is_strict) = (event.has("eventTime"), event.write.api_version == OTHER_VERSION.api_version);
    let matches = match subject {
        "" => namespace == "default" || (has_time && namespace == "kube-system"),
        _ => has_time || subject == namespace,
    };
    if !matches {
        event.found.invalid("involvedObject.namespace", subject, "does not match event.namespace");
    }
    if has_time {
        event.require("reportingComponent|reportingInstance|action|reason");
    }
    if is_strict && event.old.is_none() {
        event.require("eventTime");
        let kind = event.value.text("type");
        event.refuse_if(!matches!(kind, "Normal" | "Warning"), "type", &format!("has invalid value: {kind}"));
        for field in ["firstTimestamp", "lastTimestamp", "count", "source"] {
            let is_set = event.has(field) && event[field].as_object().is_none_or(|fields| !fields.is_empty());
            event.refuse_if(is_set, field, "needs to be unset");
        }
    } else if is_strict {
        ["involvedObject", "reason", "message", "type", "action", "eventTime"].iter().for_each(|it| event.fixed(it));
    }
}

fn strict(event: &mut Check) {
    if event.has("eventTime") {
        event.format("reportingComponent", |name| if name.is_empty() { None } else { qualified_name(name) });
        event.longest("reportingInstance|action|reason", 128);
        event.longest("message", 1024);
    }
    if event.write.api_version == OTHER_VERSION.api_version {
        event.fixed("reportingComponent");
        event.fixed("reportingInstance");
        event.require("series.lastObservedTime");
        event.refuse_if(event.has("series") && event.int("series.count") < 2, "series.count", "should be at least 2");
    }
}
