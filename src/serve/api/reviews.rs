//! Reviews of access and identity. They are answered from the committed state, and not stored.

use clustersim_apiserver::rbac::{Action, Decision, Rights};
use clustersim_fields::{Schema, check};
use clustersim_objects::intake::paths::put;
use clustersim_objects::print::look::Look;
use clustersim_objects::validation::Violations;
use clustersim_protocol::wire::user::UserInfo;
use serde_json::{Value, json};

use super::Call;
use super::accept::Shape;
use super::options::{Write, WriteOptions};
use super::write::warn_or_refuse;
use crate::http::{Bearer, Failure, Response, texts, warn};
use crate::tokens::{self, ISSUER};

impl Call<'_> {
    pub fn review(&self) -> Result<Response, Failure> {
        if self.form.shape == Shape::Table {
            let message = format!("the resource {} does not support being converted to a Table", self.resource.plural);
            return Err(Failure::new(406, "NotAcceptable", message));
        }
        let (mut review, warnings) = self.checked_body()?;
        let spec = &review["spec"];
        review["status"] = match self.kind_name() {
            "SelfSubjectReview" => json!({ "userInfo": self.user.to_json() }),
            "SelfSubjectRulesReview" if is_unset(&spec["namespace"]) => {
                return Err(Failure::bad_request("no namespace on request"));
            }
            "SelfSubjectRulesReview" => self.rules_in(spec.text("namespace")),
            "TokenReview" if is_unset(&spec["token"]) => {
                return Err(Failure::bad_request("token is required for TokenReview in authentication"));
            }
            "TokenReview" => self.token_status(spec),
            kind => {
                let is_about_self = kind == "SelfSubjectAccessReview";
                check_access_review(spec, is_about_self, self.target.namespace)?;
                let other = UserInfo::named(spec.text("user"), &words(&spec["groups"]));
                self.access_status(spec, if is_about_self { &self.user } else { &other })
            }
        };
        let mut response = self.form.respond(201, &review);
        warn(&mut response, &warnings);
        Ok(response)
    }

    fn access_status(&self, spec: &Value, user: &UserInfo) -> Value {
        let action = match spec.get("nonResourceAttributes").filter(|it| !it.is_null()) {
            Some(it) => Action { verb: it.text("verb"), path: Some(it.text("path")), ..Action::default() },
            None => {
                let fields = ["verb", "group", "resource", "subresource", "namespace", "name"];
                let [verb, group, resource, subresource, namespace, name] =
                    fields.map(|field| spec["resourceAttributes"].text(field));
                Action { verb, path: None, group, resource, subresource, namespace, name }
            }
        };
        let Decision { is_allowed, reason } =
            self.api.link.inspect(|run| action.decide(run.engine.actors.observer().objects(), user));
        let mut status = texts(&[("reason", &reason)]);
        status["allowed"] = is_allowed.into();
        status
    }

    fn rules_in(&self, namespace: &str) -> Value {
        self.api.link.inspect(|run| {
            let rights = Rights::of(run.engine.actors.observer().objects(), &self.user, namespace);
            let with = |field: &str| rights.rules().filter(|rule| rule.has(field)).cloned().collect::<Value>();
            let mut status =
                json!({"resourceRules": with("resources"), "nonResourceRules": with("nonResourceURLs"), "incomplete": false});
            put(&mut status, "evaluationError", rights.error().into());
            status
        })
    }

    fn token_status(&self, spec: &Value) -> Value {
        let wanted = Some(words(&spec["audiences"])).filter(|all| !all.is_empty()).unwrap_or_else(|| vec![ISSUER]);
        let result = match self.api.credentials.bearer(spec.text("token")) {
            Some(Bearer::Administrator) if wanted.contains(&ISSUER) => Ok((UserInfo::administrator(), vec![ISSUER])),
            Some(Bearer::Account(token)) => {
                let result = self.api.link.inspect(|run| tokens::authenticate(&token, run, &wanted));
                result.map_err(|why| format!("[invalid bearer token, {why}]"))
            }
            Some(Bearer::Administrator) | None => Err("invalid bearer token".to_owned()),
        };
        match result {
            Ok((user, audiences)) => json!({"authenticated": true, "user": user.to_json(), "audiences": audiences}),
            Err(why) => json!({"user": {}, "error": why}),
        }
    }

    /// The document of a request that doesn't reach the simulated API server, without unknown
    /// fields, and the warnings about it.
    pub(super) fn checked_body(&self) -> Result<(Value, Vec<String>), Failure> {
        let options = WriteOptions::of(self.request, Write::Create)?;
        let (api_version, kind) = (self.api_version(), self.kind_name());
        let (mut document, mut warnings) = self.body(&options)?;
        if !is_unset(&document["kind"]) && document["kind"] != kind {
            return Err(self.undecodable(&format!("its kind is {}", document["kind"])));
        }
        let schema = Schema::of_kind_in(self.resource.release, api_version, kind).ok_or_else(Failure::no_route)?;
        let unknown = check::prune(schema, &mut document).map_err(|error| self.undecodable(&error.to_string()))?;
        let unknown = unknown.iter().map(|path| format!("unknown field {path:?}")).collect();
        warnings.extend(warn_or_refuse(unknown, &options).map_err(|why| self.undecodable(&why))?);
        document["apiVersion"] = api_version.into();
        document["kind"] = kind.into();
        if document["metadata"].is_null() {
            document["metadata"] = texts(&[]);
        }
        Ok((document, warnings))
    }
}

/// `namespace` is that of a LocalSubjectAccessReview.
fn check_access_review(spec: &Value, is_about_self: bool, namespace: Option<&str>) -> Result<(), Failure> {
    let mut causes = Vec::new();
    let (resource, other) = (&spec["resourceAttributes"], &spec["nonResourceAttributes"]);
    if resource.is_null() && other.is_null() {
        let why = "exactly one of nonResourceAttributes or resourceAttributes must be specified";
        causes.invalid("spec.resourceAttributes", resource.clone(), why);
    } else if !resource.is_null() && !other.is_null() {
        let why = "cannot be specified in combination with resourceAttributes";
        causes.invalid("spec.nonResourceAttributes", other.clone(), why);
    }
    if !is_about_self && is_unset(&spec["user"]) && is_unset(&spec["groups"]) {
        causes.invalid("spec.user", "", "at least one of user or group must be specified");
    }
    if namespace.is_some() && !other.is_null() {
        causes.invalid("spec.nonResourceAttributes", other.clone(), "disallowed on this kind of request");
    } else if !resource.is_null() && namespace.is_some_and(|namespace| resource.text("namespace") != namespace) {
        causes.invalid(
            "spec.resourceAttributes.namespace",
            resource.text("namespace"),
            "must match metadata.namespace",
        );
    }
    Failure::unless_valid("authorization.k8s.io", "", causes)
}

pub(super) fn is_unset(field: &Value) -> bool {
    field.is_null() || field == "" || field.as_array().is_some_and(Vec::is_empty)
}

fn words(list: &Value) -> Vec<&str> {
    list.list("").iter().filter_map(Value::as_str).collect()
}
