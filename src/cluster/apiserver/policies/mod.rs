//! Admission policies and the match conditions of webhooks (k8s.io/apiserver
//! `pkg/admission/plugin/policy`).
//!
//! An [`Attempt`] is a write as expressions see it, and [`judge`] gives the answer of all policies.
//! The server asks it for each write (`enforce`), and a [`Forecast`] without a run. Mutating
//! policies come first (`mutation`).
//!
//! Invariant: a write is denied only if the answer is certain. If it rests on something that the
//! simulation lacks, the write is admitted, and [`Verdict::unknown`] says why.
//!
//! A webhook is skipped if one of its match conditions is false. If a condition has an error, and
//! the webhook has `failurePolicy: Fail`, the write is refused.

mod attempt;
mod enforce;
mod forecast;
mod mutation;

use std::sync::Arc;

pub use attempt::{Attempt, Attributes, Conditions};
use clustersim_base::{Name, Revision};
use clustersim_objects::cel::admission::{Program, Programs, message};
use clustersim_objects::cel::{Fault, Machine, Val};
use clustersim_objects::print::look::Look;
use clustersim_objects::resource::group_of;
use clustersim_objects::{Key, Kind, LabelSelector, Object, Stored};
use clustersim_protocol::wire::api::Reason;
pub(crate) use enforce::Policies;
pub use forecast::{Forecast, next_pod};
use serde_json::Value;

use crate::Refusal;
use crate::webhooks::{Match, Matcher};

pub const POLICY: Kind = Kind::of_data("ValidatingAdmissionPolicy");
pub const BINDING: Kind = Kind::of_data("ValidatingAdmissionPolicyBinding");
pub const MUTATING_POLICY: Kind = Kind::of_data("MutatingAdmissionPolicy");
pub const MUTATING_BINDING: Kind = Kind::of_data("MutatingAdmissionPolicyBinding");

/// A policy, with its bindings that mutate, deny or warn.
#[derive(Clone)]
pub struct Policy {
    pub key: Key,
    pub matcher: Matcher,
    pub bindings: Vec<Binding>,
    revision: Revision,
    spec: Arc<Value>,
    programs: Arc<Programs>,
}

#[derive(Clone)]
pub struct Binding {
    pub key: Key,
    /// Otherwise it warns.
    pub denies: bool,
    matcher: Matcher,
    param_ref: Value,
}

/// What the policies say about a write.
#[derive(Default)]
pub struct Verdict {
    /// A client sees the first one.
    pub denials: Vec<Denial>,
    /// The texts of `Warning` headers.
    pub warnings: Vec<String>,
    /// The policies that may mutate, deny or warn, each with the reason why that is not known.
    pub unknown: Vec<(Key, String)>,
    /// The policies that have changed the object.
    pub mutators: Vec<Key>,
}

pub struct Denial {
    pub policy: Key,
    /// `None` if the policy itself is misconfigured.
    pub binding: Option<Key>,
    pub reason: Reason,
    pub message: String,
}

/// The objects that policies read.
trait Cluster {
    /// Whether an object that is not stored does not exist. Dumps and manifests are only parts.
    fn is_whole(&self) -> bool;

    fn find_kind(&self, group: &str, name: &str) -> Option<Kind>;

    /// The object with this key, or all in its namespace if it has no name.
    fn find_all(&self, key: &Key) -> Vec<Stored>;
}

/// The `spec` of a policy or a binding.
pub(crate) fn spec_of(object: &Object) -> &Value {
    let Object::Data(data) = object else { return &Value::Null };
    data.fields.get("spec").unwrap_or(&Value::Null)
}

impl Policy {
    /// The policies that have a binding. Those in `known` are not compiled again.
    fn all(policies: &[&Stored], bindings: &[&Stored], known: &[Policy]) -> Vec<Policy> {
        let read = |stored: &&Stored| {
            let (key, spec) = (&stored.key, spec_of(&stored.object));
            let own = bindings.iter().filter(|it| spec_of(&it.object)["policyName"] == key.name());
            let bindings: Vec<Binding> = own.filter_map(|it| Binding::read(it)).collect();
            if bindings.is_empty() {
                return None;
            }
            Some(match known.iter().find(|it| it.key == *key && it.revision == stored.revision) {
                Some(same) => Policy { bindings, ..same.clone() },
                None => Policy {
                    key: key.clone(),
                    matcher: Matcher::of_policy(&spec["matchConstraints"]),
                    bindings,
                    revision: stored.revision,
                    spec: spec.clone().into(),
                    programs: Programs::of(spec).into(),
                },
            })
        };
        policies.iter().filter_map(read).collect()
    }

    fn programs(&self) -> impl Iterator<Item = &Program> {
        let Programs { conditions, variables, validations, mutations, .. } = &*self.programs;
        let own = validations.iter().map(|(it, _)| it).chain(mutations.iter().map(|(_, it)| it));
        conditions.iter().chain(variables.iter().map(|(_, it)| it)).chain(own)
    }

    /// Why the policy cannot be evaluated for any write.
    pub fn defect(&self) -> Option<String> {
        let Programs { validations, annotations, mutations, .. } = &*self.programs;
        let is_empty = validations.is_empty() && annotations.is_empty() && mutations.is_empty();
        self.programs().find_map(Program::defect).or_else(|| is_empty.then(|| "it has no expressions".to_owned()))
    }

    /// Whether it reads the user of a request, whom only a served cluster knows.
    pub fn needs_user(&self) -> bool {
        self.programs().any(attempt::needs_user)
    }

    /// Whether its answer to an update may depend on what the update changes.
    pub fn compares_versions(&self) -> bool {
        self.programs().any(|program| program.source.contains("oldObject"))
    }

    /// Whether a binding names this object as its parameters, or selects among its kind.
    pub fn may_have_params(&self, key: &Key) -> bool {
        let (kind, wanted) = (key.kind(), &self.spec["paramKind"]);
        (kind.group(), kind.name()) == (group_of(wanted.text("apiVersion")), wanted.text("kind"))
            && self.bindings.iter().any(|it| it.param_ref["name"] == key.name() || it.param_ref.has("selector"))
    }

    fn judge(&self, attempt: &Attempt, cluster: &dyn Cluster, verdict: &mut Verdict) {
        let request = attempt.request();
        let matched = self.matcher.matches(&request);
        for binding in self.bindings.iter().filter(|_| matched != Match::No) {
            let doubt = match matched.min(binding.matcher.matches(&request)) {
                Match::No => continue,
                Match::Maybe => Some(attempt::NO_NAMESPACE),
                Match::Yes if attempt.excused.iter().any(|name| *name == *self.key.name()) => {
                    Some("the pods in the dump meet it only because admission has changed them")
                }
                Match::Yes => None,
            };
            let (mut failures, mut unknown, mut binding_key) = (Vec::new(), None, Some(binding.key.clone()));
            let params = self.params(binding, attempt, cluster);
            match &params {
                Ok(all) => all.iter().for_each(|params| self.validate(attempt, params, &mut failures, &mut unknown)),
                Err(_) if self.spec["failurePolicy"] == "Ignore" => {}
                Err((is_of_binding, why)) => {
                    binding_key = binding_key.filter(|_| *is_of_binding);
                    let part = if *is_of_binding { "binding" } else { "policy" };
                    failures.push((Reason::Invalid, format!("failed to configure {part}: {why}")));
                }
            }
            if let Some(doubt) = doubt.filter(|_| !failures.is_empty()) {
                (failures, unknown) = (Vec::new(), Some(doubt.to_owned()));
            }
            verdict.unknown.extend(unknown.map(|why| (self.key.clone(), why)));
            for (reason, message) in failures {
                if binding.denies || params.is_err() {
                    verdict.denials.push(Denial {
                        policy: self.key.clone(),
                        binding: binding_key.clone(),
                        reason,
                        message,
                    });
                } else {
                    let names = format!("'{}' with binding '{}'", self.key.name(), binding.key.name());
                    verdict
                        .warnings
                        .push(format!("Validation failed for ValidatingAdmissionPolicy {names}: {message}"));
                }
            }
        }
    }

    /// The values of `params`, for each of which the policy is evaluated. The error says whether
    /// the mistake is in the binding, and which it is.
    fn params(&self, binding: &Binding, attempt: &Attempt, cluster: &dyn Cluster) -> Result<Vec<Val>, (bool, String)> {
        let (reference, absent) = (&binding.param_ref, Val::Unknown("the input lacks its parameters"));
        let (api_version, name) = (self.spec.text("paramKind.apiVersion"), self.spec.text("paramKind.kind"));
        if name.is_empty() || reference.is_null() {
            return Ok(vec![Val::Null]);
        }
        let Some(kind) = cluster.find_kind(group_of(api_version), name) else {
            let why = format!("failed to find resource referenced by paramKind: '{api_version}, Kind={name}'");
            return if cluster.is_whole() { Err((false, why)) } else { Ok(vec![absent]) };
        };
        let wrong = |why: &str| Err((true, why.to_owned()));
        let namespace = match (reference.text("namespace"), attempt.key.namespace()) {
            ("", "") if kind.namespaced() => {
                return wrong("cannot use namespaced paramRef in policy binding that matches cluster-scoped resources");
            }
            ("", own) => own,
            _ if !kind.namespaced() => {
                return wrong("paramRef.namespace must not be provided for a cluster-scoped `paramKind`");
            }
            (named, _) => named,
        };
        // No valid name is as long, and a key has a limit.
        let short = |name: &str| format!("{name:.300}");
        let selector: LabelSelector = serde_json::from_value(reference["selector"].clone()).unwrap_or_default();
        let mut found = cluster.find_all(&Key::new(kind, &short(namespace), &short(reference.text("name"))));
        found.retain(|stored| selector.matches(&stored.object.meta().labels));
        match found.is_empty() {
            true if !cluster.is_whole() => Ok(vec![absent]),
            true if reference["parameterNotFoundAction"] != "Allow" => {
                wrong("no params found for policy binding with `Deny` parameterNotFoundAction")
            }
            _ => Ok(found
                .iter()
                .map(|it| Val::from_json(&crate::rest::shown(attempt.release, &it.object, it.revision)))
                .collect()),
        }
    }

    /// Adds the failed validations, and notes why others may fail.
    fn validate(
        &self,
        attempt: &Attempt,
        params: &Val,
        failures: &mut Vec<(Reason, String)>,
        unknown: &mut Option<String>,
    ) {
        let mut machine = Machine::with_variables(&self.programs.variables);
        machine.authorizer = attempt.authorizer.as_deref();
        attempt.inputs().bind(&mut machine);
        machine.set("params", params.clone());
        let (mut failed, mut faults, mut doubt) = (Vec::new(), Vec::new(), None);
        match attempt::all_hold(&self.programs.conditions, &mut machine) {
            Ok(false) => return,
            Ok(true) => {}
            Err(Fault::Unknown(why)) => doubt = Some(why),
            Err(fault) => faults.push(fault),
        }
        let is_met = faults.is_empty();
        machine.set("namespaceObject", attempt.namespace_value());
        let validations = self.programs.validations.iter().zip(self.spec.list("validations"));
        for ((program, words), written) in validations.filter(|_| is_met) {
            match program.test(&mut machine) {
                Ok(true) => {}
                Ok(false) => {
                    let reason = match written.text("reason") {
                        "Forbidden" => Reason::Forbidden,
                        "RequestEntityTooLarge" => Reason::RequestEntityTooLarge,
                        _ => Reason::Invalid,
                    };
                    let own = words.as_ref().and_then(|words| message(&words.run(&mut machine).ok()?));
                    let fixed = Some(written.text("message").trim().to_owned()).filter(|text| !text.is_empty());
                    failed.push((
                        reason,
                        own.or(fixed).unwrap_or_else(|| format!("failed expression: {}", program.source.trim())),
                    ));
                }
                Err(fault) => faults.push(fault),
            }
        }
        for fault in faults {
            match fault {
                Fault::Unknown(why) => *unknown = Some(why),
                _ if self.spec["failurePolicy"] == "Ignore" => {}
                error => failed.push((Reason::Invalid, error.to_string())),
            }
        }
        match doubt.filter(|_| !failed.is_empty()) {
            Some(why) => *unknown = Some(why),
            None => failures.append(&mut failed),
        }
    }
}

impl Binding {
    /// `None` if it only audits.
    fn read(stored: &Stored) -> Option<Binding> {
        let spec = spec_of(&stored.object);
        let has = |action: &str| spec.list("validationActions").iter().any(|own| own == action);
        let denies = has("Deny") || stored.key.kind() == MUTATING_BINDING;
        (denies || has("Warn")).then(|| Binding {
            key: stored.key.clone(),
            denies,
            matcher: Matcher::of_binding(&spec["matchResources"]),
            param_ref: spec["paramRef"].clone(),
        })
    }
}

impl Denial {
    pub fn refusal(&self) -> Refusal {
        let binding = self.binding.as_ref().map(|key| Name::new(key.name()));
        Refusal::PolicyDenied {
            policy: self.policy.name().into(),
            binding,
            message: self.message.clone(),
            is_mutating: self.policy.kind() == MUTATING_POLICY,
        }
    }
}

fn judge(policies: &[Policy], attempt: &Attempt, cluster: &dyn Cluster) -> Verdict {
    let mut verdict = Verdict::default();
    policies.iter().for_each(|policy| policy.judge(attempt, cluster, &mut verdict));
    verdict
}
