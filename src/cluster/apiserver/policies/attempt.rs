//! A write as expressions see it: `object`, `oldObject`, `request` and `authorizer`.

use std::cell::OnceCell;

use clustersim_base::{KubernetesVersion, Name, Revision};
use clustersim_objects::cel::admission::{Program, conditions};
use clustersim_objects::cel::{Authorizer, Fault, Machine, Question, Val};
use clustersim_objects::intake::paths::put;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, Object, Stored};
use clustersim_protocol::wire::api::{Propagation, Verb};
use clustersim_protocol::wire::user::UserInfo;
use serde_json::{Value, json};

use crate::Resource;
use crate::rest;
use crate::webhooks::{Access, Operation, Request, Subresource};

pub(super) const NO_NAMESPACE: &str = "the input lacks the labels of the namespace";
const NO_USER: &str = "the user who sends the request is not known";

/// A write that admission has yet to decide.
pub struct Attempt<'a> {
    pub(super) release: KubernetesVersion,
    access: Access,
    pub(super) key: &'a Key,
    /// The version after the write. `None` for a deletion or an eviction.
    new: Option<&'a Object>,
    old: Option<&'a Stored>,
    /// `None` if it is not known, or if the object has none.
    pub(super) namespace: Option<&'a Object>,
    /// Only a served cluster knows its users. Those of a real cluster have other names.
    pub(super) user: Option<UserInfo>,
    pub(super) authorizer: Option<Box<Authorizer<'a>>>,
    pub(super) verb: Option<&'a Verb>,
    /// The resource that a REST client writes.
    pub(super) resource: Option<&'a Resource>,
    pub(super) is_dry_run: bool,
    /// The policies that a mutation satisfies which is not simulated.
    pub(super) excused: &'a [Name],
    inputs: OnceCell<Inputs>,
}

/// The variables of match conditions.
pub(super) struct Inputs([(&'static str, Val); 4]);

/// The parts of an `AdmissionRequest`.
pub struct Attributes<'a> {
    pub object: &'a Value,
    pub old_object: &'a Value,
    pub request: &'a Value,
}

impl Inputs {
    fn of(Attributes { object, old_object, request }: &Attributes) -> Inputs {
        let name = |path: &str| Name::new(request.text(path));
        let own = Question {
            group: name("resource.group"),
            resource: name("resource.resource"),
            subresource: name("subResource"),
            namespace: name("namespace"),
            name: name("name"),
            ..Question::default()
        };
        let (request, authorizer) = match (request.has("userInfo"), Val::from_json(request)) {
            (true, request) => (request, Val::Authorizer(own.into())),
            (false, request) => (request.with("userInfo", Val::Unknown(NO_USER)), Val::Unknown(NO_USER)),
        };
        let [object, old] = [object, old_object].map(|value| Val::from_json(value));
        Inputs([("object", object), ("oldObject", old), ("request", request), ("authorizer", authorizer)])
    }

    pub fn bind(&self, machine: &mut Machine) {
        self.0.iter().for_each(|(name, value)| machine.set(name, value.clone()));
        // Upstream gives match conditions no namespace.
        machine.set("namespaceObject", Val::Null);
    }
}

impl<'a> Attempt<'a> {
    /// There must be a new or an old version.
    pub fn new(
        release: KubernetesVersion,
        access: Access,
        key: &'a Key,
        new: Option<&'a Object>,
        old: Option<&'a Stored>,
    ) -> Attempt<'a> {
        let (namespace, user, verb, resource, inputs) = (None, None, None, None, OnceCell::new());
        let (authorizer, is_dry_run, excused) = (None, false, &[][..]);
        Attempt {
            release,
            access,
            key,
            new,
            old,
            namespace,
            user,
            authorizer,
            verb,
            resource,
            is_dry_run,
            excused,
            inputs,
        }
    }

    pub(super) fn request(&self) -> Request<'_> {
        let old = self.old.map(|stored| &*stored.object);
        let labels = [self.new.or(old), old.or(self.new)].map(|it| &*it.expect("a write has a version").meta().labels);
        let namespace_labels = self.namespace.map(|namespace| &*namespace.meta().labels);
        Request {
            access: self.access,
            namespace: self.key.namespace(),
            name: self.key.name(),
            labels,
            namespace_labels,
        }
    }

    pub(super) fn namespace_value(&self) -> Val {
        match self.namespace {
            Some(namespace) => Val::from_json(&rest::shown(self.release, namespace, Revision::ZERO)),
            None if self.access.kind.namespaced() => Val::Unknown(NO_NAMESPACE),
            None => Val::Null,
        }
    }

    pub(super) fn inputs(&self) -> &Inputs {
        self.inputs.get_or_init(|| {
            let [object, old_object] = &self.documents();
            Inputs::of(&Attributes { object, old_object, request: &self.description(object, old_object) })
        })
    }

    /// `object` and `oldObject`.
    fn documents(&self) -> [Value; 2] {
        let revision = self.old.map_or(Revision::ZERO, |stored| stored.revision);
        let metadata = || json!({ "name": self.key.name(), "namespace": self.key.namespace() });
        let show = |object: &Object| {
            let mut document = rest::shown(self.release, object, revision);
            self.resource.and_then(|resource| resource.custom.as_ref()).inspect(|custom| custom.view(&mut document));
            document
        };
        let versions = [self.new, self.old.map(|stored| &*stored.object)];
        match (self.access.subresource, self.old) {
            (Subresource::Eviction, _) => {
                [json!({ "apiVersion": "policy/v1", "kind": "Eviction", "metadata": metadata() }), Value::Null]
            }
            (Subresource::Binding, _) => {
                let target = json!({ "kind": "Node", "name": self.new.and_then(|pod| pod.as_pod()?.node.as_ref()) });
                [
                    json!({ "apiVersion": "v1", "kind": "Binding", "metadata": metadata(), "target": target }),
                    Value::Null,
                ]
            }
            (Subresource::Scale, Some(old)) => versions.map(|version| {
                let scale =
                    |it: &Object| rest::scale_of(self.resource, &Stored { object: it.clone().into(), ..old.clone() });
                version.map(scale).unwrap_or_default()
            }),
            _ => versions.map(|version| version.map(show).unwrap_or_default()),
        }
    }

    /// `request`.
    fn description(&self, object: &Value, old_object: &Value) -> Value {
        let Access { operation, kind, subresource } = self.access;
        let document = if object.is_null() { old_object } else { object };
        let (group, version) =
            document.text("apiVersion").rsplit_once('/').unwrap_or(("", document.text("apiVersion")));
        let of_object = json!({ "group": group, "version": version, "kind": document["kind"] });
        let resource = json!({ "group": kind.group(), "version": version, "resource": kind.resource() });
        let (operation, options) = match operation {
            Operation::Create => ("CREATE", "CreateOptions"),
            Operation::Update => ("UPDATE", "UpdateOptions"),
            Operation::Delete => ("DELETE", "DeleteOptions"),
        };
        let mut options = json!({ "apiVersion": "meta.k8s.io/v1", "kind": options });
        if let Some(Verb::Delete { options: sent, .. }) = self.verb {
            put(&mut options, "gracePeriodSeconds", sent.grace_period_seconds.into());
            let policy = Some(sent.propagation).filter(|policy| *policy != Propagation::Background);
            put(&mut options, "propagationPolicy", json!(policy));
        }
        let mut request = json!({
            "kind": of_object, "requestKind": of_object, "resource": resource, "requestResource": resource,
            "operation": operation, "options": options, "dryRun": self.is_dry_run,
        });
        let namespace = if kind == Kind::Namespace { self.key.name() } else { self.key.namespace() };
        let (name, part) = (self.key.name(), subresource.name());
        for (field, text) in
            [("name", name), ("namespace", namespace), ("subResource", part), ("requestSubResource", part)]
        {
            put(&mut request, field, Some(text).filter(|text| !text.is_empty()).into());
        }
        put(&mut request, "userInfo", self.user.as_ref().map(UserInfo::to_json).unwrap_or_default());
        request
    }
}

pub(super) fn needs_user(program: &Program) -> bool {
    program.source.contains("userInfo") || program.source.contains("authorizer")
}

/// The `matchConditions` of a webhook.
#[derive(Clone, PartialEq, Debug)]
pub struct Conditions(Vec<Program>);

impl Conditions {
    pub fn read(written: &[Value]) -> Conditions {
        Conditions(if written.is_empty() { Vec::new() } else { conditions(written, false) })
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether their result may be unknown in a cluster that is not served.
    pub fn may_be_unknown(&self) -> bool {
        self.0.iter().any(|program| program.defect().is_some() || needs_user(program))
    }

    /// The warning for a webhook whose conditions have an unknown result.
    pub(crate) fn assumed(webhook: &str, why: &str) -> String {
        format!("the matchConditions of the webhook {webhook} are assumed to be met: {why}")
    }

    /// The fault is [`Fault::Error`] or [`Fault::Unknown`].
    pub fn hold(&self, attributes: &Attributes, authorizer: &Authorizer) -> Result<bool, Fault> {
        if self.is_empty() { Ok(true) } else { self.test(&Inputs::of(attributes), Some(authorizer)) }
    }

    pub fn hold_for(&self, attempt: &Attempt) -> Result<bool, Fault> {
        if self.is_empty() { Ok(true) } else { self.test(attempt.inputs(), attempt.authorizer.as_deref()) }
    }

    fn test<'a>(&self, inputs: &Inputs, authorizer: Option<&'a Authorizer<'a>>) -> Result<bool, Fault> {
        let mut machine = Machine::default();
        machine.authorizer = authorizer;
        inputs.bind(&mut machine);
        all_hold(&self.0, &mut machine)
    }
}

/// One false condition decides, even if others fail. So an unknown one outweighs an error.
pub(super) fn all_hold(conditions: &[Program], machine: &mut Machine) -> Result<bool, Fault> {
    let mut result = Ok(true);
    for condition in conditions {
        match condition.test(machine) {
            Ok(false) => return Ok(false),
            Err(fault) if result.is_ok() || matches!(fault, Fault::Unknown(_)) => result = Err(fault),
            Ok(true) | Err(_) => {}
        }
    }
    result
}
