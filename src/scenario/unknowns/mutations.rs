//! Finds the MutatingAdmissionPolicies whose effect is not known, so that the real objects may
//! differ from the simulated ones.

use clustersim_apiserver::policies::{Forecast, MUTATING_BINDING, MUTATING_POLICY, Policy};
use clustersim_apiserver::webhooks::{Access, Matcher, Operation, Subresource};
use clustersim_base::SortedMap;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind};
use clustersim_simulator::engine::plan::Plan;

/// One sentence for each such policy that covers pods, or the objects that decide about them.
pub fn doubts(plan: &Plan) -> Vec<String> {
    if plan.manifests().all(|object| object.kind() != MUTATING_POLICY) {
        return Vec::new();
    }
    let objects = Vec::from_iter(plan.manifests().map(|object| object.clone().into()));
    let stored = Forecast::store(objects.iter());
    let forecast = Forecast::new(&plan.timings.apiserver.admission, &stored);
    let mut reasons: SortedMap<Key, String> = SortedMap::new();
    for object in &objects {
        reasons.extend(forecast.of_write(object, None).unknown);
        reasons.extend(forecast.of_next_pod(object).unknown);
    }
    for policy in &forecast.mutating {
        reasons.extend(gap(plan, policy).map(|why| (policy.key.clone(), why)));
    }
    if plan.imported.is_some() && objects.iter().all(|object| object.kind() != MUTATING_BINDING) {
        let policies = objects.iter().filter(|object| object.kind() == MUTATING_POLICY);
        reasons.extend(policies.map(|policy| (policy.key(), "the dump lacks its bindings".to_owned())));
    }
    let mut all = Vec::new();
    for (key, why) in reasons.iter().filter(|(key, _)| key.kind() == MUTATING_POLICY) {
        let matcher = Matcher::of_policy(stored[key].object.field("spec").at("matchConstraints"));
        if let Some(kind) = Kind::MODELLED.into_iter().find(|kind| covers(&matcher, *kind)) {
            all.push(format!("the MutatingAdmissionPolicy {} may change each {kind}, but {why}", key.name()));
        }
    }
    all
}

/// Why the simulated server may not evaluate a policy, whatever the object is.
fn gap(plan: &Plan, policy: &Policy) -> Option<String> {
    if policy.needs_user() && plan.served.is_none() {
        Some("the user who sends a request is not known".to_owned())
    } else if policy.matcher.covers(Access::BINDING) || Kind::MODELLED.iter().any(|kind| scales(&policy.matcher, *kind))
    {
        Some("its changes of bindings and of the subresource scale are not simulated".to_owned())
    } else {
        policy.defect()
    }
}

fn scales(matcher: &Matcher, kind: Kind) -> bool {
    kind.is_scalable() && matcher.covers(Access { operation: Operation::Update, kind, subresource: Subresource::Scale })
}

fn covers(matcher: &Matcher, kind: Kind) -> bool {
    let access = |operation| Access { operation, kind, subresource: Subresource::None };
    [Operation::Create, Operation::Update].into_iter().any(|operation| matcher.covers(access(operation)))
        || scales(matcher, kind)
        || (kind == Kind::Pod && matcher.covers(Access::BINDING))
}
