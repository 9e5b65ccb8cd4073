//! Writes the scenario of an imported cluster.

use clustersim_base::text::printable;
use clustersim_base::{KubernetesVersion, Name};
use clustersim_manifest::Syntax;
use clustersim_manifest::kubectl_yaml;
use clustersim_objects::imported::SAME_SPEC;
use clustersim_objects::{Object, Pod, PodSpec, Shared};
use clustersim_scenario::graph::Graph;
use rayon::prelude::*;
use serde_json::{Map, Value, json};

use super::state::ImportState;

/// The parts of the scenario besides the objects.
pub struct ScenarioSettings<'a> {
    pub name: &'a str,
    pub description: &'a str,
    pub images: Map<String, Value>,
    pub behaviours: Map<String, Value>,
    pub graph: Graph,
    pub cloud: Map<String, Value>,
    pub autoscaling: Map<String, Value>,
    pub kinds_without_pods: Vec<String>,
}

pub fn scenario(state: &ImportState, settings: ScenarioSettings, syntax: Syntax) -> String {
    // A dump doesn't show where the control plane runs, so no lost zone may hit it.
    let cluster = json!({
        "kubernetesVersion": release(state),
        "controlPlane": { "zones": [clustersim_scenario::plain::CONTROL_PLANE_ZONE] },
        "images": { "list": settings.images },
    });
    let head = [
        ("version", json!(1)),
        ("name", json!(settings.name)),
        ("description", json!(settings.description)),
        ("startTime", json!(state.now)),
        ("duration", json!("10m")),
        ("cluster", cluster),
    ];
    let scaling = [("cloud", settings.cloud), ("autoscaling", settings.autoscaling)].into_iter();
    let scaling = scaling.filter(|(_, fields)| !fields.is_empty()).map(|(name, fields)| (name, fields.into()));
    let mut imported = json!({ "knowledge": state.knowledge });
    if !settings.kinds_without_pods.is_empty() {
        imported["kindsWithoutPods"] = settings.kinds_without_pods.into();
    }
    let tail = [("behaviours", settings.behaviours.into()), ("imported", imported)];
    let fields = head.into_iter().chain(scaling).chain(tail);
    if syntax == Syntax::Json {
        let mut root: Value = fields.collect();
        root["imported"]["objects"] = objects(state).into();
        if !settings.graph.is_empty() {
            root["graph"] = settings.graph.to_json();
        }
        return format!("{root:#}\n");
    }
    let mut text =
        "# Written by sim import. Add steps, faults, traffic and expectations as in any scenario.\n".to_owned();
    for (name, value) in fields {
        text.extend((name == "imported" && !settings.graph.is_empty()).then(|| settings.graph.to_yaml()));
        text += &kubectl_yaml::document(&json!({ name: value }));
    }
    text.push_str("  objects:\n");
    for object in objects(state) {
        text.extend(["  - '", &object.replace('\'', "''"), "'\n"]);
    }
    text
}

/// The simulated release that is nearest to that of the newest kubelet.
fn release(state: &ImportState) -> &'static str {
    let newest = state.nodes().filter_map(|node| node.status.kubelet_minor()).max();
    newest.map_or(KubernetesVersion::default(), KubernetesVersion::nearest).name()
}

/// Each object as JSON. A pod with the spec of an earlier one only names that pod.
fn objects(state: &ImportState) -> Vec<String> {
    let mut first: clustersim_base::Map<(&Name, &Shared<PodSpec>), &Name> = clustersim_base::Map::default();
    let with_earlier = |object| {
        let earlier =
            Object::as_pod(object).map(|pod| *first.entry((&pod.meta.namespace, &pod.spec)).or_insert(&pod.meta.name));
        (object, earlier.filter(|earlier| **earlier != object.meta().name))
    };
    let all: Vec<(&Object, Option<&Name>)> = state.objects.values().map(with_earlier).collect();
    let text = |(object, earlier): (&Object, Option<&Name>)| {
        let value = match object.as_pod().zip(earlier) {
            Some((pod, earlier)) => {
                let mut value = Object::from(Pod { spec: Shared::default(), ..pod.clone() }).to_json();
                value["spec"] = json!({ "nodeName": pod.node, SAME_SPEC: earlier });
                value
            }
            None => object.to_json(),
        };
        // JSON may have control characters that YAML forbids.
        printable(&clustersim_objects::json_text::write(&value)).into_owned()
    };
    all.into_par_iter().map(text).collect()
}
