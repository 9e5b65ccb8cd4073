//! Validation of pod specs and of updates of pods (k/k `pkg/apis/core/validation`).

mod containers;

use super::{Kind, Pod, PodSpec, RestartPolicy};
use crate::node::TaintEffect;
use crate::persistent_volume_claim::validate_spec as validate_claim;
use crate::scheduling::{Affinity, PodAffinityTerm, Toleration, TolerationOperator};
use crate::validation::{Violation, Violations, dns_label, labels, qualified_name};

impl PodSpec {
    /// All violations of a spec that already has its defaults. `at` is the path of the spec in the
    /// object. `kind` is the kind of the object: a pod, or a workload with its own rules.
    pub fn validate(&self, at: &str, kind: Kind) -> Vec<Violation> {
        let mut found = Vec::new();
        found.require_if(self.containers.is_empty(), format!("{at}.containers"), "");
        containers::check(self, at, !kind.adds_volumes(), &mut found);
        if kind.always_restarts() && self.restart_policy() != RestartPolicy::Always {
            let policy = if self.restart_policy() == RestartPolicy::Never { "Never" } else { "OnFailure" };
            found.unsupported(format!("{at}.restartPolicy"), policy, &["Always"]);
        }
        if kind.always_restarts() && self.active_deadline_seconds.is_some() {
            // Deployments are checked like ReplicaSets.
            let kind = if kind == Kind::Deployment { Kind::ReplicaSet } else { kind };
            let why = format!("activeDeadlineSeconds in {kind} is not Supported");
            found.forbidden(format!("{at}.activeDeadlineSeconds"), why);
        }
        if self.active_deadline_seconds == Some(0) {
            found.invalid(format!("{at}.activeDeadlineSeconds"), 0, "must be between 1 and 2147483647, inclusive");
        }
        labels(&self.node_selector, &format!("{at}.nodeSelector"), &mut found);
        if let Some(resources) = &self.resources {
            containers::check_resources(resources, &format!("{at}.resources"), &mut found);
        }
        for (number, toleration) in self.tolerations.iter().enumerate() {
            check_toleration(toleration, &format!("{at}.tolerations[{number}]"), &mut found);
        }
        for (number, constraint) in self.topology_spread_constraints.iter().enumerate() {
            let at = format!("{at}.topologySpreadConstraints[{number}]");
            if constraint.max_skew <= 0 {
                found.invalid(format!("{at}.maxSkew"), constraint.max_skew, "must be greater than zero");
            }
            found.require_if(constraint.topology_key.is_empty(), format!("{at}.topologyKey"), "can not be empty");
        }
        if let Some(affinity) = &self.affinity {
            check_affinity(affinity, &format!("{at}.affinity"), &mut found);
        }
        check_volumes(self, at, kind, &mut found);
        found
    }
}

/// `validateAffinity`
fn check_affinity(affinity: &Affinity, at: &str, found: &mut Vec<Violation>) {
    const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
    const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";
    let check_weight = |weight: i64, at: &str, found: &mut Vec<Violation>| {
        if !(1..=100).contains(&weight) {
            found.invalid(format!("{at}.weight"), weight, "must be in the range 1-100");
        }
    };
    let check_term = |term: &PodAffinityTerm, at: &str, found: &mut Vec<Violation>| {
        found.require_if(term.topology_key.is_empty(), format!("{at}.topologyKey"), "can not be empty");
    };
    if let Some(nodes) = &affinity.node_affinity {
        for (number, term) in nodes.preferred.iter().enumerate() {
            check_weight(term.weight, &format!("{at}.nodeAffinity.{PREFERRED}[{number}]"), found);
        }
        if nodes.required.as_ref().is_some_and(|selector| selector.node_selector_terms.is_empty()) {
            let why = "must have at least one node selector term";
            found.required(format!("{at}.nodeAffinity.{REQUIRED}.nodeSelectorTerms"), why);
        }
    }
    for (name, pods) in [("podAffinity", &affinity.pod_affinity), ("podAntiAffinity", &affinity.pod_anti_affinity)] {
        let Some(pods) = pods else { continue };
        for (number, term) in pods.required.iter().enumerate() {
            check_term(term, &format!("{at}.{name}.{REQUIRED}[{number}]"), found);
        }
        for (number, term) in pods.preferred.iter().enumerate() {
            let at = format!("{at}.{name}.{PREFERRED}[{number}]");
            check_weight(term.weight, &at, found);
            check_term(&term.pod_affinity_term, &format!("{at}.podAffinityTerm"), found);
        }
    }
}

fn check_toleration(toleration: &Toleration, at: &str, found: &mut Vec<Violation>) {
    if !toleration.key.is_empty() {
        found.check_text(format!("{at}.key"), &toleration.key, qualified_name);
    } else if toleration.operator != Some(TolerationOperator::Exists) {
        let why = "operator must be Exists when `key` is empty, which means \"match all values and all keys\"";
        found.invalid(format!("{at}.operator"), "Equal", why);
    }
    if toleration.operator == Some(TolerationOperator::Exists) && !toleration.value.is_empty() {
        found.invalid(format!("{at}.operator"), &*toleration.value, "value must be empty when `operator` is 'Exists'");
    }
    if toleration.toleration_seconds.is_some() && toleration.effect != Some(TaintEffect::NoExecute) {
        let why = "effect must be 'NoExecute' when `tolerationSeconds` is set";
        let effect = toleration.effect.map_or(String::new(), |effect| format!("{effect:?}"));
        found.invalid(format!("{at}.effect"), effect, why);
    }
}

/// Checks the volumes, and that containers only mount volumes of the pod.
fn check_volumes(spec: &PodSpec, at: &str, kind: Kind, found: &mut Vec<Violation>) {
    for (number, volume) in spec.volumes.iter().enumerate() {
        let at = format!("{at}.volumes[{number}]");
        if volume.name.is_empty() {
            found.required(format!("{at}.name"), "");
        } else if let Some(why) = dns_label(&volume.name) {
            found.invalid(format!("{at}.name"), &*volume.name, &why);
        } else if spec.volumes[..number].iter().any(|other| other.name == volume.name) {
            found.duplicate(format!("{at}.name"), &*volume.name);
        }
        let kinds = usize::from(volume.persistent_volume_claim.is_some())
            + usize::from(volume.ephemeral.is_some())
            + volume.rest.keys().count();
        match kinds {
            0 => found.required(at.clone(), "must specify a volume type"),
            1 => {}
            _ => found.forbidden(at.clone(), "may not specify more than 1 volume type"),
        }
        // A claim template may replace the volume, so the workload checks the name itself.
        let lacks_name = volume.persistent_volume_claim.as_ref().is_some_and(|claim| claim.claim_name.is_empty());
        if lacks_name && !kind.adds_volumes() {
            found.required(format!("{at}.persistentVolumeClaim.claimName"), "");
        }
        if let Some(ephemeral) = &volume.ephemeral {
            let at = format!("{at}.ephemeral.volumeClaimTemplate.spec");
            validate_claim(&ephemeral.volume_claim_template.spec, &at, found);
        }
    }
}

/// Checks an update of a pod. It may change images, add tolerations, remove scheduling gates, and
/// set or shorten the active deadline.
pub(super) fn update(old: &Pod, new: &Pod, found: &mut Vec<Violation>) {
    if old.spec == new.spec && old.node == new.node {
        return;
    }
    let mut allowed = (*old.spec).clone();
    for (before, after) in
        [(&mut allowed.containers, &new.spec.containers), (&mut allowed.init_containers, &new.spec.init_containers)]
    {
        if before.len() != after.len() {
            found.forbidden("spec.containers", "pod updates may not add or remove containers");
            return;
        }
        for (before, after) in before.iter_mut().zip(after) {
            before.image.clone_from(&after.image);
        }
    }
    let path = "spec.activeDeadlineSeconds";
    match (old.spec.active_deadline_seconds, new.spec.active_deadline_seconds) {
        (Some(before), Some(after)) if after > before => {
            return found.invalid(path, after, "must be less than or equal to previous value");
        }
        (Some(_), None) => {
            let why = "must not update from a positive integer to nil value";
            found.invalid(path, serde_json::Value::Null, why);
        }
        _ => {}
    }
    allowed.active_deadline_seconds = new.spec.active_deadline_seconds;
    let timeless = |toleration: &Toleration| Toleration { toleration_seconds: None, ..toleration.clone() };
    if !old.spec.tolerations.iter().all(|old| new.spec.tolerations.iter().any(|new| timeless(new) == timeless(old))) {
        let why = "existing toleration can not be modified except its tolerationSeconds";
        found.forbidden("spec.tolerations", why);
    }
    allowed.tolerations.clone_from(&new.spec.tolerations);
    for (number, gate) in new.spec.scheduling_gates.iter().enumerate() {
        if !old.spec.scheduling_gates.contains(gate) {
            let why = format!("only deletion is allowed, but found new scheduling gate '{}'", gate.name);
            found.forbidden(format!("spec.schedulingGates[{number}].name"), why);
        }
    }
    allowed.scheduling_gates.clone_from(&new.spec.scheduling_gates);
    // The nodes of a pod with gates may still be narrowed.
    if !old.spec.scheduling_gates.is_empty() {
        if old.spec.node_selector.iter().all(|(key, value)| new.spec.node_selector.get(key) == Some(value)) {
            allowed.node_selector.clone_from(&new.spec.node_selector);
        }
        let of_nodes = |spec: &PodSpec| spec.affinity.as_ref().and_then(|affinity| affinity.node_affinity.clone());
        if of_nodes(&old.spec).is_none() && of_nodes(&new.spec).is_some() {
            allowed.affinity.get_or_insert_default().node_affinity = of_nodes(&new.spec);
        }
    }
    if allowed != *new.spec || old.node != new.node {
        found.forbidden("spec", POD_UPDATE);
    }
}

const POD_UPDATE: &str = "pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,\
`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),`spec.terminationGracePeriodSeconds` (allow it to \
be set to 1 if it was previously negative)";
