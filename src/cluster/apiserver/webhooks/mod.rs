//! Admission webhooks (k8s.io/apiserver `pkg/admission/plugin/webhook`): their configurations, the
//! requests that they are asked about (`rules`), and the calls (`calls`).
//!
//! Only the webhooks in [`outside`] run any code. If another one is reached, it admits the request
//! unchanged, unless the scenario gives it a [`WebhookBehaviour`]. The server picks a ready
//! endpoint of the webhook's Service itself, as with `--enable-aggregator-routing`.

pub(super) mod calls;
pub mod outside;
mod rules;

use clustersim_base::{Duration, Name, Time};
use clustersim_objects::kinds::endpoint_slice::TargetRef;
use clustersim_objects::pod::PodIp;
use clustersim_objects::print::look::Look;
use clustersim_objects::service::SERVICE_NAME_LABEL;
use clustersim_objects::{Endpoint, Key, Kind, Labels, Object};
use clustersim_protocol::wire::api::Reason;
pub use rules::{Access, Match, Matcher, Operation, Request, Subresource};
use serde_json::Value;

use crate::policies::Conditions;
use crate::{CallFailure, Lookup};

/// The API group of webhook configurations and admission policies.
pub const ADMISSION_GROUP: &str = "admissionregistration.k8s.io";
const MUTATING: &str = "MutatingWebhookConfiguration";
const VALIDATING: &str = "ValidatingWebhookConfiguration";

/// An element of a configuration's `webhooks`, with its defaults.
#[derive(Clone, PartialEq, Debug)]
pub struct Webhook {
    pub configuration: Key,
    pub name: Name,
    pub is_mutating: bool,
    pub matcher: Matcher,
    pub conditions: Conditions,
    /// Whether a failed call refuses the request (`failurePolicy: Fail`).
    pub fails_closed: bool,
    pub timeout: Duration,
    /// Its Service and port. `None` if it has a URL.
    pub service: Option<(Key, u16)>,
    /// The address of its calls, as in errors.
    pub url: String,
}

/// What a scenario says about the answers of webhooks.
#[derive(Clone, PartialEq, Debug)]
pub struct WebhookBehaviour {
    /// The name of a webhook, or of a configuration.
    pub name: Name,
    /// It holds for the calls that begin in this time.
    pub during: std::ops::Range<Time>,
    /// It holds for the objects with these labels.
    pub labels: Labels,
    pub answers_after: Duration,
    /// The status and the message of a denial.
    pub denial: Option<(Reason, String)>,
    pub has_bad_certificate: bool,
}

/// Where the call of a webhook goes.
#[derive(Clone, PartialEq, Debug)]
pub enum Route {
    /// To a server outside of the simulation, which is assumed to answer.
    Outside,
    /// To one of these ready pods and ports. There is at least one.
    Pods(Vec<(PodIp, i64)>),
}

impl Webhook {
    /// Whether objects of this kind configure webhooks.
    pub fn is_configured_by(kind: Kind) -> bool {
        matches!(kind, Kind::Data(_))
            && kind.group() == ADMISSION_GROUP
            && [MUTATING, VALIDATING].contains(&kind.name())
    }

    /// The webhooks of a configuration, in their order. Other objects have none.
    pub fn all_of(object: &Object) -> Vec<Webhook> {
        written(object).iter().map(|webhook| Webhook::read(object.key(), webhook)).collect()
    }

    /// The defaults are those of `admissionregistration/v1/defaults.go`.
    fn read(configuration: Key, webhook: &Value) -> Webhook {
        let seconds = webhook["timeoutSeconds"].as_u64().unwrap_or(10).clamp(1, 30);
        let written = webhook.at("clientConfig.service");
        let (namespace, name) = (written.text("namespace"), written.text("name"));
        let port = written["port"].as_u64().and_then(|port| u16::try_from(port).ok()).unwrap_or(443);
        let service = (!name.is_empty()).then(|| (Key::new(Kind::Service, namespace, name), port));
        let address = match service {
            Some(_) => format!("https://{name}.{namespace}.svc:{port}{}", written["path"].as_str().unwrap_or("/")),
            None => webhook.text("clientConfig.url").to_owned(),
        };
        Webhook {
            is_mutating: configuration.kind().name() == MUTATING,
            configuration,
            name: webhook.text("name").into(),
            matcher: Matcher::of_webhook(webhook),
            conditions: Conditions::read(webhook.list("matchConditions")),
            fails_closed: webhook["failurePolicy"] != "Ignore",
            timeout: Duration::from_secs(seconds),
            service,
            url: format!("{address}?timeout={seconds}s"),
        }
    }

    /// Resolves the webhook's Service (apiserver `util/proxy`, `ResolveEndpoint`). `slices` must
    /// include the EndpointSlices of the Service. No controller fills those of a Service without a
    /// selector, so that one leads outside.
    ///
    /// A pod stops answering as soon as it is deleted. In a real cluster, the request for its
    /// successor may arrive before the EndpointSlice changes, but nothing guarantees that.
    pub fn route(&self, find: Lookup, slices: &mut dyn Iterator<Item = &Object>) -> Result<Route, CallFailure> {
        let Some((key, number)) = &self.service else { return Ok(Route::Outside) };
        let spec = &find(key).and_then(Object::as_service).ok_or(CallFailure::NoService)?.spec;
        if spec.kind == "ExternalName" {
            return Ok(Route::Outside);
        }
        let port = spec.ports.iter().find(|port| port.port == *number).ok_or(CallFailure::NoPort(*number))?;
        if spec.selector.is_empty() {
            return Ok(Route::Outside);
        }
        let is_deleted =
            |pod: &TargetRef| find(&Key::pod(&pod.namespace, &pod.name)).is_none_or(|it| it.meta().is_deleting());
        let answers = |endpoint: &&Endpoint| {
            endpoint.conditions.ready
                && (spec.publish_not_ready_addresses || !endpoint.target_ref.as_ref().is_some_and(is_deleted))
        };
        let mut pods = Vec::new();
        for slice in slices.filter_map(Object::as_endpoint_slice) {
            let is_own = slice.meta.namespace == *key.namespace()
                && slice.meta.label(SERVICE_NAME_LABEL).is_some_and(|name| *name == *key.name());
            let targets = slice.rest.get("ports").map_or(&[][..], |ports| ports.list(""));
            if is_own && let Some(target) = targets.iter().find(|target| port.name == *target.text("name")) {
                let ready = slice.endpoints.iter().filter(answers);
                pods.extend(ready.filter_map(|endpoint| Some((*endpoint.addresses.first()?, target.int("port")))));
            }
        }
        if pods.is_empty() { Err(CallFailure::NoEndpoints) } else { Ok(Route::Pods(pods)) }
    }
}

impl WebhookBehaviour {
    pub fn is_about(&self, webhook: &Webhook) -> bool {
        self.name == webhook.name || self.name == *webhook.configuration.name()
    }
}

fn written(object: &Object) -> &[Value] {
    match object {
        Object::Data(data) if Webhook::is_configured_by(object.kind()) => {
            data.fields.get("webhooks").map_or(&[], |webhooks| webhooks.list(""))
        }
        _ => &[],
    }
}
