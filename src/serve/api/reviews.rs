//! Reviews of access and identity, and tokens of ServiceAccounts. Authorization is not simulated:
//! the token of the kubeconfig is the only identity, and everybody may do everything.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use clustersim_base::Duration;
use clustersim_fields::{Schema, check};
use clustersim_objects::validation::Violations;
use serde_json::{Value, json};

use super::Call;
use super::options::{Write, WriteOptions};
use super::write::warn_or_refuse;
use crate::http::{Failure, Response, texts, warn};

const REASON: &str = "the simulated cluster has no authorization, so it allows everything";
const ISSUER: &str = "https://kubernetes.default.svc.cluster.local";
/// The default and the limits of a token's life, in seconds (upstream `apis/authentication`).
const TOKEN_SECONDS: i64 = 3600;
const MIN_TOKEN_SECONDS: i64 = 600;
const MAX_TOKEN_SECONDS: i64 = 1 << 32;

impl Call<'_> {
    pub fn review(&self) -> Result<Response, Failure> {
        let (mut review, warnings) = self.checked_body()?;
        let spec = &review["spec"];
        review["status"] = match self.kind_name() {
            "SelfSubjectReview" => {
                let groups = ["system:masters", "system:authenticated"];
                json!({ "userInfo": { "username": "clustersim", "groups": groups } })
            }
            "SelfSubjectRulesReview" if is_unset(&spec["namespace"]) => {
                return Err(Failure::bad_request("no namespace on request"));
            }
            "SelfSubjectRulesReview" => json!({
                "resourceRules": [{ "verbs": ["*"], "apiGroups": ["*"], "resources": ["*"] }],
                "nonResourceRules": [{ "verbs": ["*"], "nonResourceURLs": ["*"] }],
                "incomplete": false,
            }),
            "TokenReview" if is_unset(&spec["token"]) => {
                return Err(Failure::bad_request("token is required for TokenReview in authentication"));
            }
            "TokenReview" => json!({ "user": {}, "error": "the simulated cluster authenticates no other tokens" }),
            kind => {
                check_access_review(spec, kind == "SelfSubjectAccessReview")?;
                json!({ "allowed": true, "reason": REASON })
            }
        };
        let mut response = self.form.respond(201, &review);
        warn(&mut response, &warnings);
        Ok(response)
    }

    /// The token has the form of a JWT, for programs that read its claims. It has no signature.
    pub async fn token(&self) -> Result<Response, Failure> {
        let (mut request, mut warnings) = self.checked_body()?;
        let seconds = request["spec"]["expirationSeconds"].as_i64().unwrap_or(TOKEN_SECONDS);
        let mut causes = Vec::new();
        let mut invalid = |why| causes.invalid("spec.expirationSeconds", seconds, why);
        if seconds < MIN_TOKEN_SECONDS {
            invalid("may not specify a duration less than 10 minutes");
        } else if seconds > MAX_TOKEN_SECONDS {
            invalid("may not specify a duration larger than 2^32 seconds");
        }
        Failure::unless_valid("authentication.k8s.io", "TokenRequest", causes)?;

        let account = self.stored(true).await?;
        let (meta, now) = (account.object.meta(), self.api.link.now().truncate_to_second());
        request["spec"]["expirationSeconds"] = seconds.into();
        if is_unset(&request["spec"]["audiences"]) {
            request["spec"]["audiences"] = vec![ISSUER].into();
        }
        let issued = clustersim_base::time::EPOCH_UNIX_SECONDS + now.as_secs_f64() as i64;
        let subject = format!("system:serviceaccount:{}:{}", meta.namespace, meta.name);
        let mut claims = texts(&[("iss", ISSUER), ("sub", &subject)]);
        claims["aud"] = request["spec"]["audiences"].clone();
        claims["iat"] = issued.into();
        claims["exp"] = (issued + seconds).into();
        let [header, claims] =
            [texts(&[("alg", "none")]), claims].map(|it| BASE64_URL_SAFE_NO_PAD.encode(it.to_string()));
        let expires = (now + Duration::from_secs(seconds.unsigned_abs())).to_rfc3339();
        request["status"] = texts(&[("token", &format!("{header}.{claims}.")), ("expirationTimestamp", &expires)]);
        request["metadata"] = texts(&[
            ("name", &meta.name),
            ("namespace", &meta.namespace),
            ("uid", &meta.uid),
            ("creationTimestamp", &now.to_rfc3339()),
        ]);
        warnings.push("the simulated cluster does not accept this token, only that of its kubeconfig".to_owned());
        let mut response = self.form.respond(201, &request);
        warn(&mut response, &warnings);
        Ok(response)
    }

    /// The document of a request that doesn't reach the simulated API server, without unknown
    /// fields, and the warnings about it.
    fn checked_body(&self) -> Result<(Value, Vec<String>), Failure> {
        let options = WriteOptions::of(self.request, Write::Create)?;
        let (api_version, kind) = (self.api_version(), self.kind_name());
        let (mut document, mut warnings) = self.body(&options)?;
        if !is_unset(&document["kind"]) && document["kind"] != kind {
            return Err(self.undecodable(&format!("its kind is {}", document["kind"])));
        }
        let schema = Schema::of_kind(api_version, kind).ok_or_else(Failure::no_route)?;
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

fn check_access_review(spec: &Value, is_about_self: bool) -> Result<(), Failure> {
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
    Failure::unless_valid("authorization.k8s.io", "", causes)
}

fn is_unset(field: &Value) -> bool {
    field.is_null() || field == "" || field.as_array().is_some_and(Vec::is_empty)
}
