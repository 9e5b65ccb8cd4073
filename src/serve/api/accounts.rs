//! Issues the tokens of ServiceAccounts, and describes their issuer.

use clustersim_apiserver::service_account_of;
use clustersim_base::Duration;
use clustersim_objects::print::look::Look;
use clustersim_objects::validation::Violations;
use clustersim_objects::{Key, Kind, Object, Stored};
use clustersim_protocol::wire::api::{Body, Verb};
use clustersim_protocol::wire::submission::Details;
use hyper::Method;
use serde_json::{Value, json};

use super::path::check_segment;
use super::read::unexpected;
use super::reviews::is_unset;
use super::{Api, Call, decode};
use crate::http::{self, ALGORITHM, Failure, Request, Response, texts, warn};
use crate::tokens::{self, ISSUER, MAX_TOKEN_SECONDS, SECRET};

/// The default and the minimum of a token's life, in seconds (upstream `apis/authentication`).
const TOKEN_SECONDS: i64 = 3600;
const MIN_TOKEN_SECONDS: i64 = 600;

impl Call<'_> {
    pub async fn token(&self) -> Result<Response, Failure> {
        let (mut request, warnings) = self.checked_body()?;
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
        let bound = self.bound_objects(&account.key, request.at("spec.boundObjectRef")).await?;
        let (meta, now) = (account.object.meta(), self.api.link.now().truncate_to_second());
        request["spec"]["expirationSeconds"] = seconds.into();
        if is_unset(&request["spec"]["audiences"]) {
            request["spec"]["audiences"] = vec![ISSUER].into();
        }
        let objects: Vec<&Object> = [&account].into_iter().chain(&bound).map(|stored| &*stored.object).collect();
        let token =
            self.api.credentials.signer.sign(&tokens::claims(&objects, &request["spec"]["audiences"], now, seconds));
        let expires = (now + Duration::from_secs(seconds.unsigned_abs())).to_rfc3339();
        request["status"] = texts(&[("token", &token), ("expirationTimestamp", &expires)]);
        request["metadata"] = texts(&[
            ("name", &meta.name),
            ("namespace", &meta.namespace),
            ("uid", &meta.uid),
            ("creationTimestamp", &now.to_rfc3339()),
        ]);
        let mut response = self.form.respond(201, &request);
        warn(&mut response, &warnings);
        Ok(response)
    }

    /// The object that a token request names, and the node of a pod.
    async fn bound_objects(&self, account: &Key, reference: &Value) -> Result<Vec<Stored>, Failure> {
        if reference.is_null() {
            return Ok(Vec::new());
        }
        let [version, kind, name, uid] = ["apiVersion", "kind", "name", "uid"].map(|field| reference.text(field));
        let Some(kind) =
            [Kind::Pod, SECRET, Kind::Node].into_iter().find(|it| it.name() == kind && !version.contains('/'))
        else {
            let slash = if version.contains('/') { "" } else { "/" };
            return Err(Failure::bad_request(format!(
                "cannot bind token to object of type {slash}{version}, Kind={kind}"
            )));
        };
        let stored = self.api.fetch(kind, account.namespace(), name).await?;
        let mut node = None;
        if let Some(pod) = stored.object.as_pod() {
            let own = service_account_of(account.namespace(), &pod.spec);
            if own.as_ref().map_or("default", Key::name) != account.name() {
                return Err(Failure::bad_request(format!(
                    "cannot bind token for serviceaccount {:?} to pod running with different serviceaccount name.",
                    account.name()
                )));
            }
            node =
                self.api.link.inspect(|run| run.engine.actors.observer().get(&Key::node(pod.node.as_ref()?)).cloned());
        }
        if !uid.is_empty() && stored.object.meta().uid != uid {
            let message = format!(
                "Operation cannot be fulfilled on {kind} {name:?}: the UID in the bound object reference ({uid}) does \
                 not match the UID in record. The object might have been deleted and then recreated"
            );
            return Err(Failure::new(409, "Conflict", message).with(about(kind.name(), name)));
        }
        Ok([stored].into_iter().chain(node).collect())
    }
}

impl Api {
    /// Answers `POST /sim/v1/kubeconfig`.
    pub(super) async fn kubeconfig(&self, request: &Request) -> Result<Response, Failure> {
        if request.method != Method::POST {
            return Err(Failure::wrong_method());
        }
        let body = decode::yaml(&request.body).map_err(Failure::bad_request)?.document;
        let missing = || Failure::bad_request("the field \"account\" is missing (expected NAME or NAMESPACE/NAME)");
        let account = body["account"].as_str().ok_or_else(missing)?;
        let (namespace, name) = account.split_once('/').unwrap_or(("default", account));
        let stored =
            self.fetch(Kind::SERVICE_ACCOUNT, namespace, name).await.map_err(|failure| match failure.code {
                404 => Failure { message: self.no_account(namespace, name), ..failure },
                _ => failure,
            })?;
        let claims = tokens::lasting_claims(&stored.object, self.link.now());
        let kubeconfig = self.credentials.kubeconfig_with(&self.url, &self.credentials.signer.sign(&claims), namespace);
        Ok(http::json(200, &texts(&[("kubeconfig", &kubeconfig)])))
    }

    fn no_account(&self, namespace: &str, name: &str) -> String {
        let all: Vec<String> = self.link.inspect(|run| {
            let all = run.engine.actors.observer().truth().select(|it| it.key.kind() == Kind::SERVICE_ACCOUNT);
            all.iter().map(|it| format!("{}/{}", it.key.namespace(), it.key.name())).collect()
        });
        let wanted = format!("{namespace}/{name}");
        let elsewhere = all.iter().find(|other| other.split_once('/').is_some_and(|(_, other)| other == name));
        let near = clustersim_manifest::suggestion(elsewhere.unwrap_or(&wanted), all.iter().map(String::as_str));
        format!("there is no ServiceAccount {wanted}{near}")
    }

    /// The documents of OpenID Connect discovery.
    pub(super) fn issuer_document(&self, path: &[&str]) -> Option<Value> {
        match path {
            ["openid", "v1", "jwks"] => Some(self.credentials.signer.keys()),
            [".well-known", "openid-configuration"] => Some(json!({
                "issuer": ISSUER,
                "jwks_uri": format!("{}/openid/v1/jwks", self.url),
                "response_types_supported": ["id_token"],
                "subject_types_supported": ["public"],
                "id_token_signing_alg_values_supported": [ALGORITHM],
            })),
            _ => None,
        }
    }

    async fn fetch(&self, kind: Kind, namespace: &str, name: &str) -> Result<Stored, Failure> {
        check_segment("Namespace", Some(namespace))?;
        check_segment("Name", Some(name))?;
        match self
            .link
            .ask(Verb::Get { key: Key::new(kind, namespace, name), fresh: true })
            .await
            .map_err(Failure::from)
        {
            Ok(Body::Object(stored)) => Ok(stored),
            Ok(_) => Err(unexpected()),
            Err(failure) if failure.code == 404 => Err(failure.with(about(kind.resource(), name))),
            Err(failure) => Err(failure),
        }
    }
}

fn about(kind: &str, name: &str) -> Details {
    Details { name: name.to_owned(), kind: kind.to_owned(), ..Details::default() }
}
