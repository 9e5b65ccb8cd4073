//! Compiles and checks the expressions of admission policies and the match conditions of
//! webhooks (k/k `pkg/apis/admissionregistration/validation`).

use std::sync::{Arc, LazyLock};

use clustersim_base::Name;
use serde_json::Value;

use super::syntax::Expr;
use super::types::{BOOL, STRING, Type};
use super::{Evaluated, Fault, Machine, Val, compile};
use crate::imported::REDACTED;
use crate::intake::Check;
use crate::print::look::Look;
use crate::validation::{Violations, qualified_name};

const CONDITIONS_MAX: usize = 64;
/// The longest result of a `messageExpression` (`MaxEvaluatedMessageExpressionSizeBytes`).
const MESSAGE_MAX: usize = 5 * 1024;

/// An expression. If it does not compile, its result is unknown: a real server has stored it.
#[derive(Clone, Debug)]
pub struct Program {
    pub source: Name,
    compiled: Result<Arc<Expr>, String>,
}

impl PartialEq for Program {
    fn eq(&self, other: &Program) -> bool {
        self.source == other.source
    }
}

impl Program {
    /// `wanted` is the type that the result must have.
    fn new(source: &str, variables: &[(&str, Type)], wanted: Option<Type>) -> (Program, Type) {
        let (compiled, of) = match (compile(source.trim(), variables), wanted) {
            (Ok((_, of)), Some(wanted)) if !of.is(&wanted) => {
                (Err(format!("must evaluate to {wanted} but got {of}")), of)
            }
            (Ok((expr, of)), _) => (Ok(Arc::new(expr)), of),
            (Err(why), _) => (Err(why), Type::Free),
        };
        (Program { source: source.into(), compiled }, of)
    }

    /// Why the expression can never be evaluated.
    pub fn defect(&self) -> Option<String> {
        let why = self.compiled.as_ref().err()?.lines().next().unwrap_or_default();
        Some(match self.source == REDACTED {
            true => "the import has removed its expressions".to_owned(),
            false => format!("an expression is not valid ({why})"),
        })
    }

    pub fn run(&self, machine: &mut Machine) -> Evaluated {
        match &self.compiled {
            Ok(expr) => machine.run(expr),
            Err(_) => Err(Fault::Unknown(self.defect().unwrap_or_default())),
        }
    }

    /// The result of a condition. An error names the expression.
    pub fn test(&self, machine: &mut Machine) -> Evaluated<bool> {
        self.value(machine).map(|result| matches!(result, Val::Bool(true)))
    }

    /// Like [`Program::run`], but an error names the expression.
    pub fn value(&self, machine: &mut Machine) -> Evaluated {
        self.run(machine).map_err(|fault| match fault {
            Fault::Error(_) | Fault::TooCostly => {
                Fault::Error(format!("expression '{}' resulted in error: {fault}", self.source))
            }
            Fault::OverBudget => Fault::Error(fault.to_string()),
            Fault::Unknown(_) => fault,
        })
    }

    fn check(&self, owner: &mut Check, field: &str) {
        match &self.compiled {
            _ if self.source.trim().is_empty() => owner.require_if(true, field, "expression is not specified"),
            Err(why) => owner.found.invalid(owner.path_of(field), self.source.trim(), why),
            Ok(_) => {}
        }
    }
}

/// The result of a `messageExpression`, if it can be used.
pub fn message(result: &Val) -> Option<String> {
    let Val::Str(text) = result else { return None };
    Some(text.trim().to_owned()).filter(|text| (1..=MESSAGE_MAX).contains(&text.len()) && !text.contains('\n'))
}

/// The variables of all expressions (apiserver `admission/plugin/cel/compile.go`). The last one is
/// not for messages.
static VARIABLES: LazyLock<[(&str, Type); 5]> = LazyLock::new(|| {
    let object = |texts: &str, others: Vec<(&str, Type)>| {
        Type::object(texts.split_whitespace().map(|name| (name, STRING)).chain(others))
    };
    let (kind, resource) = (object("group version kind", vec![]), object("group version resource", vec![]));
    let (list, map) = (Type::parse("list<string>"), Type::parse("map<string>"));
    let user = object("username uid", vec![("groups", list.clone()), ("extra", Type::parse("map<list<string>>"))]);
    let mut parts = vec![("kind", kind.clone()), ("requestKind", kind), ("resource", resource.clone())];
    parts.extend([("requestResource", resource), ("userInfo", user), ("dryRun", BOOL), ("options", Type::Dyn)]);
    let request = object("subResource requestSubResource name namespace operation", parts);
    let mut parts = vec![("labels", map.clone()), ("annotations", map), ("finalizers", list)];
    let others = ["creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds", "generation"];
    parts.extend(others.map(|name| (name, Type::Free)));
    let metadata = object("name generateName namespace UID resourceVersion", parts);
    let namespace = object("", vec![("metadata", metadata), ("spec", Type::Free), ("status", Type::Free)]);
    let authorizer = ("authorizer", Type::Named("Authorizer"));
    [("object", Type::Dyn), ("oldObject", Type::Dyn), ("request", request), ("namespaceObject", namespace), authorizer]
});

/// Compiles `matchConditions`.
pub fn conditions(written: &[Value], has_params: bool) -> Vec<Program> {
    let variables: Vec<_> = VARIABLES.iter().cloned().chain(has_params.then_some(("params", Type::Dyn))).collect();
    written.iter().map(|it| Program::new(it.text("expression"), &variables, Some(BOOL)).0).collect()
}

/// What the expression of a mutation returns.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PatchType {
    /// An `Object{...}` that is merged into the object.
    ApplyConfiguration,
    /// A list of `JSONPatch{...}`.
    JsonPatch,
}

impl PatchType {
    fn field(self) -> &'static str {
        match self {
            PatchType::ApplyConfiguration => "applyConfiguration.expression",
            PatchType::JsonPatch => "jsonPatch.expression",
        }
    }
}

/// The structs that a mutating policy can build. The fields of an `Object` are checked when it is
/// merged.
const STRUCTS: [(&str, Type); 2] = [("Object{}", Type::Free), ("JSONPatch{}", Type::Named("JSONPatch"))];

fn mutation(written: &Value, declared: &[(&str, Type)]) -> (PatchType, Program) {
    let (patch_type, result) = if written["patchType"] == "JSONPatch" {
        (PatchType::JsonPatch, Type::parse("list<JSONPatch>"))
    } else {
        (PatchType::ApplyConfiguration, Type::Named("Object"))
    };
    (patch_type, Program::new(written.text(patch_type.field()), declared, Some(result)).0)
}

/// The expressions of a policy.
#[derive(Clone, Debug)]
pub struct Programs {
    pub conditions: Vec<Program>,
    pub variables: Vec<(Name, Program)>,
    /// Each with its `messageExpression`.
    pub validations: Vec<(Program, Option<Program>)>,
    pub annotations: Vec<Program>,
    pub mutations: Vec<(PatchType, Program)>,
}

impl Programs {
    /// A limit of the simulator. The type of each variable lists all earlier ones.
    const VARIABLES_MAX: usize = 1000;

    pub fn of(spec: &Value) -> Programs {
        let mut declared = VARIABLES.to_vec();
        declared.extend(spec.has("paramKind").then_some(("params", Type::Dyn)));
        if spec.has("mutations") {
            declared.extend(STRUCTS);
        }
        let (mut variables, mut types, plain) = (Vec::new(), Vec::new(), declared.len());
        for variable in spec.list("variables").iter().take(Programs::VARIABLES_MAX) {
            declared.truncate(plain);
            declared.push(("variables", Type::object(types.clone())));
            let (program, of) = Program::new(variable.text("expression"), &declared, None);
            variables.push((variable.text("name").into(), program));
            // Upstream forgets the fields of an object.
            types.push((variable.text("name"), if matches!(of, Type::Object(_)) { Type::Free } else { of }));
        }
        declared.truncate(plain);
        declared.extend((!types.is_empty()).then(|| ("variables", Type::object(types))));
        let of_messages: Vec<_> = declared.iter().filter(|(name, _)| *name != "authorizer").cloned().collect();
        let validation = |it: &Value| {
            let message = Some(it.text("messageExpression")).filter(|source| !source.trim().is_empty());
            let message = message.map(|source| Program::new(source, &of_messages, Some(STRING)).0);
            (Program::new(it.text("expression"), &declared, Some(BOOL)).0, message)
        };
        let annotation = |it: &Value| Program::new(it.text("valueExpression"), &declared, None).0;
        Programs {
            conditions: conditions(spec.list("matchConditions"), spec.has("paramKind")),
            variables,
            validations: spec.list("validations").iter().map(validation).collect(),
            annotations: spec.list("auditAnnotations").iter().map(annotation).collect(),
            mutations: spec.list("mutations").iter().map(|it| mutation(it, &declared)).collect(),
        }
    }
}

/// The rules of a policy, a binding or a webhook configuration that concern expressions.
pub(crate) fn review(object: &mut Check) {
    match object.write.kind.name() {
        "ValidatingAdmissionPolicy" => object.each("spec", review_validating_policy),
        "ValidatingAdmissionPolicyBinding" => object.each("spec", review_validating_binding),
        "MutatingAdmissionPolicy" => object.each("spec", review_mutating_policy),
        "MutatingAdmissionPolicyBinding" => object.each("spec", review_binding),
        _ => object.each("webhooks[]", |webhook| {
            let programs = conditions(webhook.value.list("matchConditions"), false);
            review_conditions(webhook, &programs);
        }),
    }
}

fn review_conditions(owner: &mut Check, programs: &[Program]) {
    if programs.len() > CONDITIONS_MAX {
        owner.found.too_many(owner.path_of("matchConditions"), programs.len(), CONDITIONS_MAX as u64);
    }
    programs.iter().enumerate().for_each(|(nth, it)| it.check(owner, &format!("matchConditions[{nth}].expression")));
    owner.require("matchConditions[].name");
    owner.format("matchConditions[].name", |name| qualified_name(name).filter(|_| !name.is_empty()));
    owner.unique("matchConditions", &["name"]);
}

fn review_policy(spec: &mut Check) -> Programs {
    let programs = Programs::of(spec.value);
    spec.require("paramKind.apiVersion|kind");
    spec.require("matchConstraints.resourceRules");
    spec.require("matchConstraints.resourceRules[]|excludeResourceRules[].operations|apiGroups|apiVersions|resources");
    review_conditions(spec, &programs.conditions);
    let count = spec.list("variables").len();
    if count > Programs::VARIABLES_MAX {
        spec.found.too_many(spec.path_of("variables"), count, Programs::VARIABLES_MAX as u64);
    }
    spec.format("variables[].name", |name| {
        let is_valid = super::syntax::parse(name).is_ok_and(|expr| expr.is_variable(name));
        (!is_valid).then(|| "must be a valid CEL identifier".to_owned())
    });
    for (nth, (_, program)) in programs.variables.iter().enumerate() {
        program.check(spec, &format!("variables[{nth}].expression"));
    }
    programs
}

fn review_mutating_policy(spec: &mut Check) {
    for (nth, (patch_type, program)) in review_policy(spec).mutations.iter().enumerate() {
        program.check(spec, &format!("mutations[{nth}].{}", patch_type.field()));
    }
}

fn review_validating_policy(spec: &mut Check) {
    let programs = review_policy(spec);
    for field in ["validations", "auditAnnotations"] {
        let is_idle = programs.validations.is_empty() && programs.annotations.is_empty();
        spec.require_if(is_idle, field, "validations or auditAnnotations must contain at least one item");
    }
    for (nth, (program, message)) in programs.validations.iter().enumerate() {
        program.check(spec, &format!("validations[{nth}].expression"));
        message.iter().for_each(|it| it.check(spec, &format!("validations[{nth}].messageExpression")));
    }
    spec.format("validations[].message", |it| {
        it.trim().contains('\n').then(|| "must not contain line breaks".to_owned())
    });
    spec.one_of("validations[].reason", &["Forbidden", "Invalid", "RequestEntityTooLarge"]);
    for (nth, program) in programs.annotations.iter().enumerate() {
        program.check(spec, &format!("auditAnnotations[{nth}].valueExpression"));
    }
}

fn review_binding(spec: &mut Check) {
    spec.each("paramRef", |reference| {
        let count = reference.count(&["name", "selector"]);
        reference.require_if(count == 0, "", "one of name or selector must be specified");
        for field in ["name", "selector"] {
            reference.forbid_if(count == 2, field, "name and selector are mutually exclusive");
        }
        reference.require("parameterNotFoundAction");
    });
}

fn review_validating_binding(spec: &mut Check) {
    review_binding(spec);
    let (field, actions) = ("validationActions", spec.value.list("validationActions"));
    spec.require_if(actions.is_empty(), field, "at least one validation action is required");
    spec.unique(field, &[""]);
    let why = "must not contain both Deny and Warn (repeating the same validation failure information in the API \
               response and headers serves no purpose)";
    spec.refuse_if(["Deny", "Warn"].iter().all(|action| actions.iter().any(|it| it == action)), field, why);
}
