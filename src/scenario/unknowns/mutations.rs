//! A MutatingAdmissionPolicy is only stored, so the real pods may differ from the simulated ones.

use clustersim_apiserver::webhooks::{ADMISSION_GROUP, Access, Matcher, Operation};
use clustersim_objects::print::look::Look;
use clustersim_objects::{Kind, Object};
use clustersim_simulator::engine::plan::Plan;

/// One sentence for each bound policy that may change pods, or the objects that decide about them.
pub fn doubts(plan: &Plan) -> Vec<String> {
    let of_kind = |name: &'static str| {
        plan.manifests().filter(move |object| object.kind().name() == name && object.kind().group() == ADMISSION_GROUP)
    };
    let mut all = Vec::new();
    for policy in of_kind("MutatingAdmissionPolicy") {
        let name = &policy.meta().name;
        let binds = |binding: &Object| binding.to_json().text("spec.policyName") == name.as_str();
        // Dumps often lack the bindings.
        if plan.imported.is_none() && !of_kind("MutatingAdmissionPolicyBinding").any(binds) {
            continue;
        }
        let matcher = Matcher::of_policy(policy.to_json().at("spec.matchConstraints"));
        let is_matched = |kind: &Kind| {
            let accesses = [Operation::Create, Operation::Update];
            accesses.into_iter().any(|operation| matcher.covers(Access { operation, kind: *kind, ..Access::NEW_POD }))
        };
        if let Some(kind) = Kind::built_in().filter(|kind| !matches!(kind, Kind::Data(_))).find(is_matched) {
            all.push(format!("the MutatingAdmissionPolicy {name} may change each {kind}, and is not evaluated"));
        }
    }
    all
}
