//! Validation of Jobs (k/k `pkg/apis/batch/validation/validation.go`).

use clustersim_base::{KubernetesVersion, ReleaseRule};
use serde_json::json;

use super::{
    CompletionMode, ExitCodeOperator, FailureAction, Job, JobSpec, PodFailurePolicyRule, PodReplacementPolicy,
};
use crate::Conditions;
use crate::imported::REDACTED;
use crate::intake::Check;
use crate::pod::{PodTemplate, RestartPolicy};
use crate::print::look::Look;
use crate::validation::label_value;
use crate::validation::{Flaw, IMMUTABLE, Violation, Violations, dns_label};

/// Maximum parallelism of an Indexed Job (`maxParallelismForIndexedJob`).
const INDEXED_PARALLELISM_MAX: u64 = 100_000;
const INDEXED_ONLY: &str = "requires indexed completion mode";

impl JobSpec {
    /// Adds the violations of the spec, which is at the path `at`.
    pub(in crate::kinds) fn validate(&self, at: &str, found: &mut Vec<Violation>) {
        if self.selector.as_ref().is_some_and(|selector| !selector.matches(&self.template.meta.labels)) {
            let why = "`selector` does not match template `labels`";
            found.invalid(format!("{at}.template.metadata.labels"), json!(&*self.template.meta.labels), why);
        }
        if self.max_failed_indexes.is_some() && self.backoff_limit_per_index.is_none() {
            let message = "when maxFailedIndexes is specified";
            found.required(format!("{at}.backoffLimitPerIndex"), message);
        }
        match self.completion_mode.unwrap_or_default() {
            CompletionMode::Indexed => self.validate_indexed(at, found),
            CompletionMode::NonIndexed => {
                let numbers = [
                    ("backoffLimitPerIndex", self.backoff_limit_per_index),
                    ("maxFailedIndexes", self.max_failed_indexes),
                ];
                for (field, value) in numbers {
                    found.extend(value.map(|value| Violation::invalid(format!("{at}.{field}"), value, INDEXED_ONLY)));
                }
                if let Some(policy) = &self.success_policy {
                    found.invalid(format!("{at}.successPolicy"), json!(policy), INDEXED_ONLY);
                }
            }
        }
        for (number, rule) in self.pod_failure_policy.iter().flat_map(|policy| &policy.rules).enumerate() {
            self.validate_rule(rule, &format!("{at}.podFailurePolicy.rules[{number}]"), found);
        }
        if self.pod_failure_policy.is_some()
            && self.pod_replacement_policy == Some(PodReplacementPolicy::TerminatingOrFailed)
        {
            let path = format!("{at}.podReplacementPolicy");
            found.unsupported(path, "TerminatingOrFailed", &["Failed"]);
        }
        let path = format!("{at}.template.spec.restartPolicy");
        match self.template.spec.restart_policy() {
            RestartPolicy::Always => {
                found.required(path, "valid values: \"OnFailure\", \"Never\"");
            }
            RestartPolicy::OnFailure if self.pod_failure_policy.is_some() => {
                let why = "only \"Never\" is supported when podFailurePolicy is specified";
                found.invalid(path, "OnFailure", why);
            }
            RestartPolicy::OnFailure | RestartPolicy::Never => {}
        }
    }

    fn validate_indexed(&self, at: &str, found: &mut Vec<Violation>) {
        let Some(completions) = self.completions else {
            let message = "when completion mode is Indexed";
            return found.required(format!("{at}.completions"), message);
        };
        if let Some(parallelism) = self.parallelism.filter(|parallelism| *parallelism > INDEXED_PARALLELISM_MAX) {
            let why =
                format!("must be less than or equal to {INDEXED_PARALLELISM_MAX} when completion mode is Indexed");
            found.invalid(format!("{at}.parallelism"), parallelism, &why);
        }
        if let Some(most) = self.max_failed_indexes.filter(|most| *most > completions) {
            let why = "must be less than or equal to completions";
            found.invalid(format!("{at}.maxFailedIndexes"), most, why);
        }
        let Some(policy) = &self.success_policy else { return };
        let at = format!("{at}.successPolicy.rules");
        if policy.rules.is_empty() {
            let message = "at least one rules must be specified when the successPolicy is specified";
            found.required(&at, message);
        }
        for (number, rule) in policy.rules.iter().enumerate() {
            if rule.succeeded_count.is_none() && rule.succeeded_indexes.is_none() {
                let message = "at least one of succeededCount or succeededIndexes must be specified";
                found.required(format!("{at}[{number}]"), message);
            }
            if let Some(count) = rule.succeeded_count.filter(|count| *count > completions) {
                let why = format!("must be less than or equal to {completions} (the number of specified completions)");
                found.invalid(format!("{at}[{number}].succeededCount"), count, &why);
            }
        }
    }

    fn validate_rule(&self, rule: &PodFailurePolicyRule, at: &str, found: &mut Vec<Violation>) {
        if rule.action == FailureAction::FailIndex && self.backoff_limit_per_index.is_none() {
            let why = "requires the backoffLimitPerIndex to be set";
            found.invalid(format!("{at}.action"), "FailIndex", why);
        }
        let why = match (rule.on_exit_codes.is_some(), !rule.on_pod_conditions.is_empty()) {
            (true, true) => Some("specifying both OnExitCodes and OnPodConditions is not supported"),
            (false, false) => Some("specifying one of OnExitCodes and OnPodConditions is required"),
            _ => None,
        };
        found.extend(why.map(|why| Violation::new(Flaw::Invalid, at, why)));
        let Some(codes) = &rule.on_exit_codes else { return };
        let spec = &self.template.spec;
        let mut containers = spec.containers.iter().chain(&spec.init_containers);
        if let Some(name) = &codes.container_name
            && !containers.any(|container| container.name == *name)
        {
            let why = "must be one of the container or initContainer names in the pod template";
            found.invalid(format!("{at}.onExitCodes.containerName"), &**name, why);
        }
        if codes.values.is_empty() {
            let path = format!("{at}.onExitCodes.values");
            found.invalid(path, json!([]), "at least one value is required");
        }
        if codes.operator == ExitCodeOperator::In
            && let Some(number) = codes.values.iter().position(|code| *code == 0)
        {
            let path = format!("{at}.onExitCodes.values[{number}]");
            found.invalid(path, 0, "must not be 0 for the In operator");
        }
    }
}

/// The host names of an Indexed Job's pods, `JOB-INDEX`, must be valid.
pub(super) fn host_names(job: &Job, found: &mut Vec<Violation>) {
    let last = job.spec.completions.and_then(|completions| completions.checked_sub(1)).filter(|_| job.is_indexed());
    let Some(last) = last else { return };
    let name = format!("{}-{last}", job.meta.name);
    if !job.meta.name.is_empty() && dns_label(&name).is_some() {
        let why = format!("will not able to create pod with invalid DNS label: {name}");
        found.invalid("metadata.name", &*job.meta.name, &why);
    }
}

/// The API server generates the selector of a new Job, and labels with its name, unless it has
/// `manualSelector`.
pub(super) fn check_selector(job: &mut Check) {
    let has_selector = job.has("spec.selector");
    if job.flag("spec.manualSelector") {
        job.require_if(!has_selector, "spec.selector", "");
    } else if job.old.is_none() {
        let is_own = !job.pairs("spec.selector").is_empty();
        job.refuse_if(is_own, "spec.selector", "`selector` not auto-generated");
        job.format("metadata.name", label_value);
    }
}

/// Most fields can't change after the Job has been created.
pub(super) fn update(old: &Job, new: &Job, release: KubernetesVersion, found: &mut Vec<Violation>) {
    let (before, after) = (&old.spec, &new.spec);
    if before.completions != after.completions {
        if !new.is_indexed() {
            found.invalid("spec.completions", json!(after.completions), IMMUTABLE);
        } else if after.completions != after.parallelism {
            let why = "can only be modified in tandem with spec.parallelism";
            found.invalid("spec.completions", json!(after.completions), why);
        }
    }
    let mut fixed = |field: &str, is_same: bool, value: serde_json::Value| {
        if !is_same {
            // A template may have passwords in its variables.
            let value = if field == "template" { REDACTED.to_owned() } else { value.to_string() };
            found.add(Flaw::Invalid, format!("spec.{field}"), format!("{value}: {IMMUTABLE}"));
        }
    };
    fixed("selector", before.selector == after.selector, json!(after.selector));
    let has_same_template =
        before.template == after.template || before.template == without_allowed_changes(old, &after.template, release);
    fixed("template", has_same_template, json!(after.template));
    fixed("completionMode", before.completion_mode == after.completion_mode, json!(after.completion_mode));
    fixed("podFailurePolicy", before.pod_failure_policy == after.pod_failure_policy, json!(after.pod_failure_policy));
    fixed(
        "backoffLimitPerIndex",
        before.backoff_limit_per_index == after.backoff_limit_per_index,
        json!(after.backoff_limit_per_index),
    );
    fixed("managedBy", before.managed_by == after.managed_by, json!(after.managed_by));
    fixed("successPolicy", before.success_policy == after.success_policy, json!(after.success_policy));
}

/// The new template of a Job, with the old values in all parts that may change. While a Job waits,
/// a queue may move it to other nodes, and in later releases give it other resources.
fn without_allowed_changes(old: &Job, new: &PodTemplate, release: KubernetesVersion) -> PodTemplate {
    let is_lenient = release.has(ReleaseRule::MutableSuspendedJobs);
    let was_stopped = Conditions::is_true(&old.status.conditions, "Suspended");
    let has_no_pods = old.status.start_time.is_none() || (is_lenient && was_stopped && old.status.active == 0);
    let mut kept = new.clone();
    if !old.is_suspended() || !has_no_pods {
        return kept;
    }
    let old = &old.spec.template;
    kept.meta = old.meta.clone();
    kept.spec.update(|spec| {
        spec.affinity.clone_from(&old.spec.affinity);
        spec.node_selector.clone_from(&old.spec.node_selector);
        spec.tolerations.clone_from(&old.spec.tolerations);
        spec.scheduling_gates.clone_from(&old.spec.scheduling_gates);
        if is_lenient {
            let before = old.spec.containers.iter().chain(&old.spec.init_containers);
            for (container, before) in spec.containers.iter_mut().chain(&mut spec.init_containers).zip(before) {
                container.resources.clone_from(&before.resources);
            }
        }
    });
    kept
}

#[cfg(test)]
mod tests {
    use clustersim_base::Time;

    use super::*;
    use crate::validation::validate;
    use crate::{Object, Resource};

    fn job(spec: serde_json::Value) -> Job {
        let manifest = json!({"metadata": {"name": "work", "namespace": "default", "uid": "1-2"}, "spec": spec});
        let mut job: Job = serde_json::from_value(manifest).expect("a Job");
        job.set_defaults();
        job.prepare_create(Time::ZERO);
        job
    }

    fn template(restart_policy: &str) -> serde_json::Value {
        json!({"spec": {"restartPolicy": restart_policy, "containers": [{"name": "main", "image": "x:1"}]}})
    }

    #[test]
    fn pods_that_always_restart_are_refused_in_the_servers_words() {
        let violations = validate(&Object::from(job(json!({"template": template("Always")}))));
        assert_eq!(
            violations[0].to_string(),
            "spec.template.spec.restartPolicy: Required value: valid values: \"OnFailure\", \"Never\""
        );
        assert_eq!(validate(&Object::from(job(json!({"template": template("Never")})))), []);
    }

    #[test]
    fn the_selector_is_generated() {
        let live = job(json!({"template": template("Never")}));
        assert_eq!(live.spec.template.meta.labels.get("job-name").map(|name| &**name), Some("work"));
        assert!(live.spec.selector.as_ref().is_some_and(|selector| selector.matches(&live.spec.template.meta.labels)));
    }

    #[test]
    fn the_template_can_only_change_before_a_suspended_job_starts() {
        let old = |suspend: bool| job(json!({"suspend": suspend, "template": template("Never")}));
        let changes = |suspend: bool| {
            let mut new = old(suspend);
            new.spec.template.spec.update(|spec| drop(spec.node_selector.insert("disk".into(), "ssd".into())));
            let mut found = Vec::new();
            update(&old(suspend), &new, KubernetesVersion::V1_34, &mut found);
            found.len()
        };
        assert_eq!((changes(true), changes(false)), (0, 1));
    }
}
