//! The two links of an Argo Rollout to other manifests, which its row can't follow.

use clustersim_manifest::{Node, parse_path};
use clustersim_objects::print::look::Look;
use serde_json::{Value, json};

use super::{identity, qualified_kind};

pub(crate) const ROLLOUT: &str = "Rollout.argoproj.io";

fn set(node: &mut Node, path: &str, value: &Value) {
    // The check of the manifest reports a parent that is no map.
    _ = clustersim_manifest::set(node, &parse_path(path).expect("the path is valid"), Node::from_json(value));
}

/// Gives each Rollout the template of its `workloadRef`, as its controller does in memory, and
/// points its autoscalers to the Deployment that stands for it.
pub(super) fn link_rollouts(mut manifests: Vec<&mut Node>) {
    for position in 0..manifests.len() {
        if qualified_kind(manifests[position]) != ROLLOUT {
            continue;
        }
        let rollout = manifests[position].to_json();
        let [_, namespace, name] = identity(manifests[position]);
        let mut stand_in = name.clone();
        if let Some(reference) = rollout["spec"].get("workloadRef") {
            let wanted = [format!("{}.apps", reference.text("kind")), namespace.clone(), reference.plain("name")];
            let Some(workload) = manifests.iter().find(|it| identity(it) == wanted).map(|it| it.to_json()) else {
                continue;
            };
            for field in ["spec.template", "spec.selector"].into_iter().filter(|field| rollout.pairs(field).is_empty())
            {
                set(manifests[position], field, workload.at(field));
            }
            stand_in += "-rollout";
        }
        for scaler in manifests.iter_mut() {
            let target = scaler.at("spec.scaleTargetRef").map(Node::to_json).unwrap_or_default();
            if target["kind"] == "Rollout"
                && target["name"] == name
                && target.text("apiVersion").starts_with("argoproj.io/")
                && identity(scaler)[1] == namespace
            {
                set(
                    scaler,
                    "spec.scaleTargetRef",
                    &json!({ "apiVersion": "apps/v1", "kind": "Deployment", "name": stand_in }),
                );
            }
        }
    }
}
