//! MutatingAdmissionPolicies (k8s.io/apiserver `pkg/admission/plugin/policy/mutating`).
//!
//! The policies run in the order of their names, and each sees the result of those before it. If
//! the object has changed, those with `reinvocationPolicy: IfNeeded` run a second time.

use clustersim_fields::{Schema, apply, patch};
use clustersim_objects::cel::admission::{PatchType, Program};
use clustersim_objects::cel::{Fault, Machine, Val};
use clustersim_objects::intake::{Intake, complete};
use clustersim_objects::print::look::Look;
use clustersim_protocol::wire::api::Reason;
use serde_json::Value;

use super::{Attempt, Binding, Cluster, Denial, Policy, Verdict, attempt};
use crate::webhooks::Match;

/// One run of a policy: for one binding and one value of `params`.
struct Invocation<'p> {
    policy: &'p Policy,
    binding: &'p Binding,
    params: Val,
    /// Whether the input lacks the labels that decide if the policy applies.
    is_doubtful: bool,
}

/// Changes the document of a write, which has this schema.
pub(super) fn mutate(
    policies: &[Policy],
    attempt: &Attempt,
    cluster: &dyn Cluster,
    schema: &Schema,
    document: &mut Value,
) -> Verdict {
    let mut verdict = Verdict::default();
    let mut invocations = Vec::new();
    for policy in policies {
        invocations.extend(policy.invocations(attempt, cluster, &mut verdict));
    }
    let mut may_repeat = Vec::new();
    for invocation in &invocations {
        if invocation.run(attempt, schema, document, &mut verdict) && invocation.policy.is_reinvoked() {
            may_repeat.push(invocation);
        }
    }
    if !verdict.mutators.is_empty() && verdict.denials.is_empty() {
        for invocation in may_repeat {
            invocation.run(attempt, schema, document, &mut verdict);
        }
    }
    verdict
}

impl Policy {
    fn is_reinvoked(&self) -> bool {
        self.spec["reinvocationPolicy"] == "IfNeeded"
    }

    fn invocations(&self, attempt: &Attempt, cluster: &dyn Cluster, verdict: &mut Verdict) -> Vec<Invocation<'_>> {
        let request = attempt.request();
        let mut all = Vec::new();
        for binding in &self.bindings {
            let is_doubtful = match self.matcher.matches(&request).min(binding.matcher.matches(&request)) {
                Match::No => continue,
                Match::Maybe => true,
                Match::Yes => false,
            };
            match self.params(binding, attempt, cluster) {
                Ok(found) => {
                    all.extend(found.into_iter().map(|params| Invocation {
                        policy: self,
                        binding,
                        params,
                        is_doubtful,
                    }));
                }
                Err((is_of_binding, why)) => {
                    let part = if is_of_binding { "binding" } else { "policy" };
                    self.fail(binding, Fault::Error(format!("failed to configure {part}: {why}")), verdict);
                }
            }
        }
        all
    }

    fn fail(&self, binding: &Binding, fault: Fault, verdict: &mut Verdict) {
        if let Fault::Unknown(why) = fault {
            verdict.unknown.push((self.key.clone(), why));
        } else if self.spec["failurePolicy"] != "Ignore" {
            let (policy, binding) = (self.key.clone(), Some(binding.key.clone()));
            verdict.denials.push(Denial { policy, binding, reason: Reason::Forbidden, message: fault.to_string() });
        }
    }
}

impl Invocation<'_> {
    /// Returns whether the match conditions hold.
    fn run(&self, attempt: &Attempt, schema: &Schema, document: &mut Value, verdict: &mut Verdict) -> bool {
        let Invocation { policy, binding, .. } = *self;
        match attempt::all_hold(&policy.programs.conditions, &mut self.machine(attempt, document)) {
            Ok(true) => {}
            Ok(false) => return false,
            Err(fault) => {
                policy.fail(binding, fault, verdict);
                return false;
            }
        }
        if self.is_doubtful {
            policy.fail(binding, Fault::Unknown(attempt::NO_NAMESPACE.to_owned()), verdict);
            return false;
        }
        for (patch_type, program) in &policy.programs.mutations {
            match self.patched(attempt, schema, document, *patch_type, program) {
                Ok(new) if new == *document => {}
                Ok(new) => {
                    *document = new;
                    verdict.mutators.push(policy.key.clone());
                }
                Err(fault) => policy.fail(binding, fault, verdict),
            }
        }
        true
    }

    fn machine<'m>(&'m self, attempt: &'m Attempt, document: &Value) -> Machine<'m> {
        let mut machine = Machine::with_variables(&self.policy.programs.variables);
        machine.authorizer = attempt.authorizer.as_deref();
        attempt.inputs().bind(&mut machine);
        machine.set("object", Val::from_json(document));
        machine.set("params", self.params.clone());
        machine
    }

    fn patched(
        &self,
        attempt: &Attempt,
        schema: &Schema,
        document: &Value,
        patch_type: PatchType,
        program: &Program,
    ) -> Result<Value, Fault> {
        let mut machine = self.machine(attempt, document);
        machine.set("namespaceObject", attempt.namespace_value());
        let patch = program.value(&mut machine)?.to_json()?.unwrap_or_default();
        let mut new = document.clone();
        match patch_type {
            PatchType::ApplyConfiguration => {
                let merged = apply::mutate(schema, &mut new, &patch);
                merged.map_err(|why| Fault::Error(format!("error applying patch: {why}")))?;
            }
            PatchType::JsonPatch => {
                for operation in patch.list("") {
                    match patch::json(&mut new, &Value::from(vec![operation.clone()])) {
                        Ok(()) => {}
                        Err(_) if operation["op"] == "test" => return Ok(document.clone()),
                        Err(why) => return Err(Fault::Error(format!("JSON Patch: {why}"))),
                    }
                }
            }
        }
        finish(attempt, &mut new)?;
        Ok(new)
    }
}

/// A patched document must have the types of its kind, and gets the defaults for what is new.
fn finish(attempt: &Attempt, document: &mut Value) -> Result<(), Fault> {
    let kind = attempt.key.kind();
    if kind.is_custom() || document["apiVersion"] != kind.api_version() {
        return Ok(());
    }
    let unknown = Intake::new(kind, None, attempt.release).decode(document).map_err(|it| Fault::Error(it.message))?;
    if let Some(field) = unknown.first() {
        return Err(Fault::Error(format!("strict decoding error: unknown field \"{field}\"")));
    }
    complete(kind, attempt.release, document);
    Ok(())
}
