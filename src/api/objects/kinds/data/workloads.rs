//! PodTemplate.

use serde_json::Value;

use crate::print::look::{Look, containers, label_set, or_none};
use crate::print::{Printer, World, generic, name};

pub const POD_TEMPLATE: Printer =
    Printer { columns: &["Name", "Containers", "Images", "Pod Labels"], cells: pod_template, describe: generic::any };

fn pod_template(object: &Value, _: &World) -> Vec<String> {
    let (names, images) = containers(object.at("template.spec"));
    vec![name(object), names, images, or_none(&label_set(object.at("template.metadata.labels"))).to_owned()]
}
