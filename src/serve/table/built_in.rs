//! The columns of built-in kinds. The printers of the kinds give names and texts. This file adds
//! the types, and covers the differences between the printers and an API server 1.34.

use clustersim_objects::print::look::Look;
use clustersim_objects::print::{Printer, World, age};
use clustersim_objects::{Kind, Object};
use serde_json::{Value, json};

use super::{Cells, column};

/// The type that a column declares, and the one that its cells have. They often differ.
#[derive(Clone, Copy, PartialEq)]
enum Type {
    Text,
    Date,
    Integer,
    Boolean,
    IntegerAsText,
    BooleanAsText,
    TextAsBoolean,
}

fn type_of(kind: Kind, column: &str) -> Type {
    match (kind.name(), column) {
        ("ReplicationController" | "ReplicaSet" | "DaemonSet", "Desired" | "Current" | "Ready")
        | ("DaemonSet", "Up-to-date" | "Available")
        | (_, "Active" | "Allowed Disruptions" | "Drivers" | "Webhooks" | "Validations" | "Mutations" | "Value") => {
            Type::Integer
        }
        ("Deployment", "Up-to-date" | "Available")
        | ("PriorityLevelConfiguration", "NominalConcurrencyShares" | "Queues" | "HandSize" | "QueueLengthLimit")
        | (_, "Data" | "Secrets" | "Count" | "Revision" | "MaxPods" | "Replicas" | "MatchingPrecedence") => {
            Type::IntegerAsText
        }
        ("CSIDriver", "AttachRequired" | "PodInfoOnMount" | "StorageCapacity" | "RequiresRepublish")
        | (_, "Attached" | "Global-Default") => Type::Boolean,
        (_, "AllowVolumeExpansion") => Type::BooleanAsText,
        (_, "Suspend") => Type::TextAsBoolean,
        (_, "Created At") => Type::Date,
        _ => Type::Text,
    }
}

impl Type {
    fn declared(self) -> &'static str {
        match self {
            Type::Text | Type::IntegerAsText | Type::BooleanAsText => "string",
            Type::Date => "date",
            Type::Integer => "integer",
            Type::Boolean | Type::TextAsBoolean => "boolean",
        }
    }

    /// A placeholder such as `<none>` stays a text.
    fn cell(self, text: String) -> Value {
        match self {
            Type::Integer | Type::IntegerAsText if let Ok(number) = text.parse::<i64>() => number.into(),
            Type::Boolean | Type::BooleanAsText if let Ok(flag) = text.parse::<bool>() => flag.into(),
            _ => text.into(),
        }
    }
}

/// Later versions, which the printers follow, have dropped the number of secrets.
const SERVICE_ACCOUNT: Printer = Printer {
    columns: &["Name", "Secrets", "Age"],
    cells: |it, world| vec![it.plain("metadata.name"), it.list("secrets").len().to_string(), age(it, world)],
    ..Printer::PLAIN
};

/// The column definitions and the cells for objects in the form of `api_version`.
pub fn layout(kind: Kind, api_version: &str) -> (Vec<Value>, Cells) {
    let printer = match kind.name() {
        "ServiceAccount" => SERVICE_ACCOUNT,
        "CSIStorageCapacity" => Printer::CREATED,
        _ => *kind.printer(),
    };
    let (mut columns, mut types) = (Vec::new(), Vec::new());
    for header in printer.columns {
        let name = header.trim_start_matches('+');
        let format = if matches!(name, "Name" | "Attacher") { "name" } else { "" };
        types.push(type_of(kind, name));
        columns.push(column(name, type_of(kind, name).declared(), format, i64::from(header.starts_with('+'))));
    }
    let kernel = printer.columns.iter().position(|header| *header == "+Kernel-Version");
    let convert: Option<fn(&Value) -> Value> = match api_version {
        "events.k8s.io/v1" => Some(core_event),
        "autoscaling/v1" => Some(stored_autoscaler),
        _ => None,
    };
    let cells = move |object: &Value, world: &World| {
        let mut texts = (printer.cells)(convert.map(|convert| convert(object)).as_ref().unwrap_or(object), world);
        // Only later versions append the architecture.
        let version = object.text("status.nodeInfo.kernelVersion");
        if let Some(at) = kernel.filter(|_| !version.is_empty()) {
            texts[at] = version.to_owned();
        }
        types.iter().zip(texts).map(|(kind, text)| kind.cell(text)).collect()
    };
    (columns, Box::new(cells))
}

/// The fields of an Event of `events.k8s.io`, under the names that the printer reads.
fn core_event(event: &Value) -> Value {
    let mut core = event.clone();
    for (to, from) in clustersim_objects::kinds::data::event::FIELDS {
        core[to] = event.at(from).clone();
    }
    core
}

/// An autoscaler of `autoscaling/v1` in the form of `autoscaling/v2`.
fn stored_autoscaler(old: &Value) -> Value {
    let stored = Object::from_json_as(Kind::HorizontalPodAutoscaler, old.clone());
    let mut new = stored.map_or_else(
        |_| old.clone(),
        |mut object| {
            object.set_defaults();
            object.to_json()
        },
    );
    if let Some(percent) = old.at("status.currentCPUUtilizationPercentage").as_i64() {
        let resource = json!({"name": "cpu", "current": {"averageUtilization": percent}});
        new["status"]["currentMetrics"] = json!([{"type": "Resource", "resource": resource}]);
    }
    new
}
