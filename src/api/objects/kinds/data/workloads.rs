//! PodTemplate.

use serde_json::Value;

use crate::intake::paths::each_mut;
use crate::intake::{Check, Strategy, drop_nulls};
use crate::pod::strategy::{check_template, complete_spec};
use crate::print::look::{Look, containers, label_set, or_none};
use crate::print::{Printer, World, generic, name};
use crate::{Kind, PodSpec};

pub const POD_TEMPLATE: Printer =
    Printer { columns: &["Name", "Containers", "Images", "Pod Labels"], cells: pod_template, describe: generic::any };

fn pod_template(object: &Value, _: &World) -> Vec<String> {
    let (names, images) = containers(object.at("template.spec"));
    vec![name(object), names, images, or_none(&label_set(object.at("template.metadata.labels"))).to_owned()]
}

pub const POD_TEMPLATES: Strategy = Strategy { complete, check, ..Strategy::PLAIN };

fn typed(spec: &Value) -> Option<PodSpec> {
    let mut plain = spec.clone();
    drop_nulls(&mut plain);
    serde_json::from_value(plain).ok()
}

fn complete(object: &mut Value) {
    each_mut(object, "template.spec", &mut |json| {
        complete_spec(json);
        if let Some(mut spec) = typed(json) {
            spec.set_defaults(false);
            *json = serde_json::to_value(spec).expect("a pod spec is valid JSON");
        }
    });
}

fn check(object: &mut Check) {
    let spec = typed(object.at("template.spec"));
    object.found.extend(spec.iter().flat_map(|spec| spec.validate("template.spec", Kind::Pod)));
    object.each("template", check_template);
}
