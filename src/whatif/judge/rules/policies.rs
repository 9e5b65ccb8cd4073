//! Finds what admission refuses after the changes. The run itself applies the admission policies to
//! its own writes.

use clustersim_analysis::model::path_name;
use clustersim_apiserver::policies::{Attempt, Denial, Forecast, Policy, Verdict, next_pod};
use clustersim_apiserver::webhooks::{Access, Operation, Webhook};
use clustersim_apiserver::{Premises, Standard};
use clustersim_base::SortedSet;
use clustersim_objects::{Key, Kind, Object, Stored};

use super::{Class, Edit, Explanation, Finding, Risk};

fn premises<'r>(edit: &'r Edit) -> &'r Premises {
    &edit.experiment.plan.timings.apiserver.admission
}

/// The policies that can deny, and whose expressions can be evaluated.
pub fn forecast<'r>(edit: &'r Edit) -> Forecast<'r> {
    let mut forecast = Forecast::new(premises(edit), edit.after);
    forecast.policies.retain(|policy| policy.bindings.iter().any(|it| it.denies) && policy.defect().is_none());
    forecast
}

/// Whether the match conditions of a webhook exclude this write to an object, or its next pod.
pub fn is_exempt(edit: &Edit, webhook: &Webhook, access: Access, key: &Key) -> bool {
    if webhook.conditions.is_empty() {
        return false;
    }
    let is_excluded = |attempt: Attempt| webhook.conditions.hold_for(&attempt) == Ok(false);
    if access.kind == key.kind() {
        let old = edit.before.get(key).filter(|_| access.operation != Operation::Create);
        let new = edit.get(key).filter(|_| access.has_new_version());
        return (old.is_some() || new.is_some())
            && is_excluded(Attempt::new(edit.experiment.plan.release(), access, key, new, old));
    }
    let Some(mut pod) = edit.object(key).and_then(next_pod).filter(|_| access == Access::NEW_POD) else { return false };
    pod.set_all_defaults();
    is_excluded(Attempt::new(edit.experiment.plan.release(), access, &pod.key(), Some(&pod), None))
}

/// A write that may follow the changes.
#[derive(Clone, Copy, PartialEq)]
enum Probe {
    NextPod,
    Update,
    Creation,
}

impl Probe {
    fn ask(self, forecast: &Forecast, stored: &Stored) -> Verdict {
        match self {
            Probe::NextPod => forecast.of_next_pod(&stored.object),
            Probe::Update => forecast.of_write(&stored.object, Some(stored)),
            Probe::Creation => forecast.of_write(&stored.object, None),
        }
    }
}

/// What a changed policy refuses from now on, and the changed templates that no pod has tested.
pub fn later_refusals(edit: &Edit) -> Vec<Finding> {
    let after = forecast(edit);
    if after.policies.is_empty() && after.mutating.is_empty() {
        return Vec::new();
    }
    let is_new = |key: &&Key| edit.get(key).is_some() && edit.get(key) != edit.old(key);
    let is_changed = |policy: &&Policy| {
        let mut parts = policy.bindings.iter().map(|binding| &binding.key).chain([&policy.key]).filter(is_new);
        parts.next().is_some() || edit.written.iter().any(|key| policy.may_have_params(key))
    };
    let changed: Vec<&Policy> = after.policies.iter().chain(&after.mutating).filter(is_changed).collect();
    let before = Forecast::new(premises(edit), edit.before);
    let (mut found, mut doubts, mut mutated) = (Vec::new(), Vec::new(), Vec::new());
    for (key, stored) in edit.after.iter() {
        let (is_owned, is_written) = (stored.object.meta().controller().is_some(), edit.written.contains(key));
        let is_untested = is_written && !edit.has_new_pod(key);
        let is_over = key.kind() == Kind::Job || (is_owned && (key.kind() == Kind::Pod || stored.object.pods() == 0));
        let probes: &[Probe] = match (changed.is_empty(), is_untested) {
            _ if is_over => &[],
            (false, _) => &[Probe::NextPod, Probe::Update, Probe::Creation],
            (true, true) => &[Probe::NextPod],
            (true, false) => &[],
        };
        for &probe in probes {
            let (verdict, name) = (probe.ask(&after, stored), path_name(key));
            let is_meant = |policy: &Key| is_written || changed.iter().any(|it| it.key == *policy);
            doubts.extend(verdict.unknown.into_iter().filter(|(policy, _)| is_meant(policy)));
            if probe == Probe::NextPod && !is_owned {
                let mutators = verdict.mutators.into_iter().filter(|policy| changed.iter().any(|it| it.key == *policy));
                mutated.extend(mutators.map(|policy| (policy, key)));
            }
            let was_denied = |denial: &Denial| {
                let old = edit.before.get(key).map(|old| probe.ask(&before, old)).unwrap_or_default();
                old.denials.iter().any(|old| old.policy == denial.policy)
            };
            let Some(denial) = verdict.denials.into_iter().find(|denial| !was_denied(denial)) else { continue };
            let is_idle = key.kind() == Kind::CronJob || (key.kind().is_scalable() && stored.object.pods() == 0);
            let summary = match probe {
                // The run, or a trial of the next pod, shows this denial.
                Probe::NextPod if changed.is_empty() && !is_idle => continue,
                Probe::NextPod if !is_owned => format!("{name} can't create a pod from now on"),
                Probe::Update if !is_owned => format!("{key} can't be updated from now on"),
                Probe::NextPod | Probe::Update | Probe::Creation => {
                    doubts.push((denial.policy, format!("it would refuse {key}, which exists ({})", denial.message)));
                    continue;
                }
            };
            let why = Explanation::new(denial.refusal().cause()).instead(denial.refusal().remedy());
            found.push(Finding::new(Class::Latent, key, summary, why));
            break;
        }
    }
    let is_partly_tested = |it: &&&Policy| it.compares_versions() || !it.matcher.sees_only_versions_of_workloads();
    let untested = changed.iter().filter(is_partly_tested);
    doubts.extend(untested.map(|it| (it.key.clone(), "it also decides about writes that were not tried".to_owned())));
    let mut named = SortedSet::new();
    doubts.retain(|(policy, _)| found.is_empty() && named.insert(policy.clone()));
    for (policy, why) in doubts {
        let summary = format!("the admission policy {} may refuse later requests", policy.name());
        let why = Explanation::new("its answers are not all known").unsure(&why);
        found.push(Finding::new(Class::Latent, &policy, summary, why));
    }
    for (policy, workload) in mutated {
        if !edit.has_new_pod(workload) && named.insert(policy.clone()) {
            found.push(untried_mutation(&policy, workload));
        }
    }
    found
}

fn untried_mutation(policy: &Key, workload: &Key) -> Finding {
    let name = path_name(workload);
    let summary = format!("the admission policy {} changes the next pods of {name}", policy.name());
    let why = Explanation::new("no pod was started with these changes").instead(format!("add --restart {name}"));
    Finding::unknown(Risk::Admission, policy, summary, why)
}

/// The templates that ask for more privileges than before, in namespaces with unknown labels.
pub fn unknown_standards(edit: &Edit) -> Vec<Finding> {
    edit.written.iter().filter_map(|key| unknown_standard(edit, key)).collect()
}

fn unknown_standard(edit: &Edit, key: &Key) -> Option<Finding> {
    if premises(edit).knows_labels_of(key.namespace()) || !edit.experiment.lacks("Namespace") {
        return None;
    }
    let violations = |object: &Object| {
        let annotations = object.workload().map_or(&object.meta().annotations, |it| &it.template.meta.annotations);
        Some(Standard::RESTRICTED.violations(premises(edit).release, annotations, object.pod_spec()?))
    };
    let old = edit.old(key).and_then(violations).unwrap_or_default();
    let added = violations(edit.get(key)?)?.into_iter().find(|it| !old.contains(it))?;
    let why = Explanation::new(format!("the dump lacks the labels of its Namespace, which may forbid {added}"));
    let summary = format!("Pod Security may refuse new pods of {}", path_name(key));
    Some(Finding::unknown(Risk::Admission, key, summary, why.instead("add the Namespaces to the dump")))
}

#[cfg(test)]
pub(super) mod examples {
    use crate::judge::Class;
    use crate::judge::rules::example::{Example, WEB};

    const POLICY: &str = "
        apiVersion: admissionregistration.k8s.io/v1
        kind: ValidatingAdmissionPolicy
        metadata: { name: teams }
        spec:
          matchConstraints:
            resourceRules: [{ apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods] }]
          validations: [{ expression: has(object.metadata.labels.team) }]";

    const BINDING: &str = "
        apiVersion: admissionregistration.k8s.io/v1
        kind: ValidatingAdmissionPolicyBinding
        metadata: { name: teams }
        spec: { policyName: teams, validationActions: [Deny] }";

    pub fn later_refusals() -> Example {
        Example::new(&[WEB]).adding(POLICY).adding(BINDING).finds_as(Class::Latent, "next-pod:Deployment/default/web")
    }

    pub fn unknown_standards() -> Example {
        Example::new(&[WEB])
            .in_dump_without("Namespace")
            .replacing("image: web:1", "image: web:1, securityContext: { privileged: true }")
            .finds("admission:Deployment/default/web")
    }
}
