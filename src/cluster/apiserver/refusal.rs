//! Why admission refuses a write. Only the text of a refusal reaches clients, events and
//! conditions, so [`Refusal::parse`] reads it back. No other code needs to know these texts.

use std::fmt;

use clustersim_base::Name;
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::Reason;

/// A refusal by an admission plugin or webhook. `Display` gives the words of kube-apiserver.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Refusal {
    /// A webhook with `failurePolicy: Fail` could not be called.
    WebhookFailed {
        webhook: Name,
        /// For example `https://policy.tools.svc:443/validate?timeout=10s`.
        url: String,
        failure: CallFailure,
    },
    WebhookDenied {
        webhook: Name,
        message: String,
    },
    /// A ValidatingAdmissionPolicy has denied the write. It has no binding if it is misconfigured.
    PolicyDenied {
        policy: Name,
        binding: Option<Name>,
        message: String,
        /// A mutating policy denies a write for which its expressions fail.
        is_mutating: bool,
    },
    /// The write took longer than any write may. Its outcome is unknown.
    Timeout,
    PodSecurity {
        /// Level and version, such as `baseline:latest`.
        policy: String,
        /// The failed checks, each with its details in parentheses.
        violations: String,
    },
    NoServiceAccount {
        namespace: Name,
        name: Name,
    },
    NoRuntimeClass {
        name: Name,
    },
    /// The pod has another overhead than its RuntimeClass.
    OverheadMismatch,
    /// The pod and its RuntimeClass want different values of a node label.
    NodeSelectorConflict {
        label: Name,
        of_class: Name,
        of_pod: Name,
    },
}

/// Why the call of a webhook failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum CallFailure {
    NoService,
    /// The Service lacks the port that the webhook's configuration names.
    NoPort(u16),
    NoEndpoints,
    /// Nothing listens at this address and port, although the endpoint counts as ready.
    Refused(String),
    NoAnswer,
    BadCertificate,
    ExpiredCertificate,
    ServerError,
}

const FAILED: &str = "Internal error occurred: failed calling webhook \"";
const TIMEOUT: &str = "Timeout: request did not complete within requested timeout - context deadline exceeded";
const MISMATCH: &str = "pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead";
const WITH_BINDING: &str = "' with binding '";

fn policy_prefix(is_mutating: bool) -> &'static str {
    if is_mutating { "policy '" } else { "ValidatingAdmissionPolicy '" }
}
const SERVER_ERROR: &str = "an error on the server has prevented the request from succeeding";
const NO_ANSWER: &str = "context deadline exceeded";
const BAD_CERTIFICATE: &str = "tls: failed to verify certificate: x509: certificate signed by unknown authority";
const EXPIRED_CERTIFICATE: &str =
    "tls: failed to verify certificate: x509: certificate has expired or is not yet valid";

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Refusal::WebhookFailed { webhook, url, failure } => {
                write!(f, "{FAILED}{webhook}\": failed to call webhook: Post \"{url}\": ")?;
                let service = service_in(url).map_or("", |(_, name)| name);
                match failure {
                    CallFailure::NoService => write!(f, "service \"{service}\" not found"),
                    CallFailure::NoPort(port) => write!(f, "no service port {port} found for service \"{service}\""),
                    CallFailure::NoEndpoints => write!(f, "no endpoints available for service \"{service}\""),
                    CallFailure::Refused(address) => write!(f, "dial tcp {address}: connect: connection refused"),
                    CallFailure::NoAnswer => f.write_str(NO_ANSWER),
                    CallFailure::ServerError => f.write_str(SERVER_ERROR),
                    CallFailure::BadCertificate => f.write_str(BAD_CERTIFICATE),
                    CallFailure::ExpiredCertificate => f.write_str(EXPIRED_CERTIFICATE),
                }
            }
            Refusal::WebhookDenied { webhook, message } => {
                write!(f, "admission webhook \"{webhook}\" denied the request: {message}")
            }
            Refusal::PolicyDenied { policy, binding, message, is_mutating } => {
                let binding = binding.as_ref().map(|name| format!("{WITH_BINDING}{name}")).unwrap_or_default();
                write!(f, "{}{policy}{binding}' denied request: {message}", policy_prefix(*is_mutating))
            }
            Refusal::Timeout => f.write_str(TIMEOUT),
            Refusal::PodSecurity { policy, violations } => write!(f, "violates PodSecurity \"{policy}\": {violations}"),
            Refusal::NoServiceAccount { namespace, name } => {
                write!(f, "error looking up service account {namespace}/{name}: serviceaccount \"{name}\" not found")
            }
            Refusal::NoRuntimeClass { name } => write!(f, "pod rejected: RuntimeClass \"{name}\" not found"),
            Refusal::OverheadMismatch => f.write_str(MISMATCH),
            Refusal::NodeSelectorConflict { label, of_class, of_pod } => write!(
                f,
                "conflict: runtimeClass.scheduling.nodeSelector[{label}] = {of_class}; \
                 pod.spec.nodeSelector[{label}] = {of_pod}"
            ),
        }
    }
}

impl Refusal {
    /// The answer to a write whose time is over.
    pub(crate) fn write_timeout() -> ApiError {
        ApiError::new(Reason::Timeout, TIMEOUT)
    }

    /// The refusal with which a message ends, such as that of a `FailedCreate` event. `None` if the
    /// message is about something else.
    pub fn parse(message: &str) -> Option<Refusal> {
        // A denial comes first, because its message is free text.
        if let Some([webhook, message]) = fields(message, ["admission webhook \"", "\" denied the request: "]) {
            return Some(Refusal::WebhookDenied { webhook: webhook.into(), message: message.into() });
        }
        for is_mutating in [false, true] {
            let Some([names, why]) = fields(message, [policy_prefix(is_mutating), "' denied request: "]) else {
                continue;
            };
            let (policy, binding) =
                names.split_once(WITH_BINDING).map_or((names, None), |(one, two)| (one, Some(two.into())));
            return Some(Refusal::PolicyDenied { policy: policy.into(), binding, message: why.into(), is_mutating });
        }
        if let Some([webhook, url, why]) = fields(message, [FAILED, "\": failed to call webhook: Post \"", "\": "]) {
            let failure = CallFailure::parse(why)?;
            return Some(Refusal::WebhookFailed { webhook: webhook.into(), url: url.into(), failure });
        }
        if let Some([policy, violations]) = fields(message, ["violates PodSecurity \"", "\": "]) {
            return Some(Refusal::PodSecurity { policy: policy.into(), violations: violations.into() });
        }
        if let Some([namespace, name, _]) = fields(message, ["error looking up service account ", "/", ": "]) {
            return Some(Refusal::NoServiceAccount { namespace: namespace.into(), name: name.into() });
        }
        if let Some([name, _]) = fields(message, ["pod rejected: RuntimeClass \"", "\" not found"]) {
            return Some(Refusal::NoRuntimeClass { name: name.into() });
        }
        let conflict = ["conflict: runtimeClass.scheduling.nodeSelector[", "] = ", "; pod.spec.nodeSelector[", "] = "];
        if let Some([label, of_class, _, of_pod]) = fields(message, conflict) {
            let [label, of_class, of_pod] = [label, of_class, of_pod].map(Name::new);
            return Some(Refusal::NodeSelectorConflict { label, of_class, of_pod });
        }
        let plain = [(TIMEOUT, Refusal::Timeout), (MISMATCH, Refusal::OverheadMismatch)];
        plain.into_iter().find(|(text, _)| message.contains(text)).map(|(_, refusal)| refusal)
    }

    /// The Service of a webhook that could not be called, if it has one.
    pub fn service(&self) -> Option<Key> {
        let Refusal::WebhookFailed { url, .. } = self else { return None };
        service_in(url).map(|(namespace, name)| Key::new(Kind::Service, namespace, name))
    }

    /// The refusal in plain words, as a clause.
    pub fn cause(&self) -> String {
        match self {
            Refusal::WebhookFailed { webhook, url, failure } => {
                let service = service_in(url).map(|(namespace, name)| format!("its Service {namespace}/{name}"));
                let service = service.unwrap_or_else(|| "its server".to_owned());
                let why = match failure {
                    CallFailure::NoService => format!("{service} does not exist"),
                    CallFailure::NoPort(port) => format!("{service} has no port {port}"),
                    CallFailure::NoEndpoints => format!("{service} has no ready endpoint"),
                    CallFailure::Refused(_) => format!("a pod of {service} refuses connections"),
                    CallFailure::NoAnswer => format!("{service} does not answer in time"),
                    CallFailure::ServerError => format!("a pod of {service} answers with errors"),
                    CallFailure::BadCertificate => "its certificate is not trusted".to_owned(),
                    CallFailure::ExpiredCertificate => "its certificate has expired".to_owned(),
                };
                format!("the webhook {webhook} can't be called: {why}")
            }
            Refusal::WebhookDenied { webhook, message } => format!("the webhook {webhook} denies it: {message}"),
            Refusal::PolicyDenied { policy, message, .. } => {
                format!("the admission policy {policy} denies it: {message}")
            }
            Refusal::Timeout => "the write exceeds its time limit while it waits for webhooks or etcd".to_owned(),
            Refusal::PodSecurity { policy, violations } => format!("Pod Security \"{policy}\" forbids {violations}"),
            Refusal::NoServiceAccount { namespace, name } => {
                format!("the ServiceAccount {namespace}/{name} does not exist")
            }
            Refusal::NoRuntimeClass { name } => format!("the RuntimeClass {name} does not exist"),
            Refusal::OverheadMismatch => "the pod has another overhead than its RuntimeClass".to_owned(),
            Refusal::NodeSelectorConflict { label, of_class, of_pod } => {
                format!("the pod selects nodes with {label}={of_pod}, but its RuntimeClass {label}={of_class}")
            }
        }
    }

    /// What ends the refusal, as a request to the reader.
    pub fn remedy(&self) -> String {
        match self {
            Refusal::WebhookFailed { failure, .. } => match failure {
                CallFailure::NoService => "create the Service, or delete the webhook's configuration".to_owned(),
                CallFailure::NoPort(_) => "name a port of the Service in the webhook's clientConfig".to_owned(),
                CallFailure::NoEndpoints | CallFailure::Refused(_) | CallFailure::NoAnswer => {
                    "keep a pod of the webhook ready, and leave its own namespace out of its namespaceSelector"
                        .to_owned()
                }
                CallFailure::ServerError => "go back to a release of the webhook that works".to_owned(),
                CallFailure::BadCertificate => "renew the certificate, or the webhook's caBundle".to_owned(),
                CallFailure::ExpiredCertificate => "renew the certificate".to_owned(),
            },
            Refusal::WebhookDenied { webhook, .. } => format!("meet the rule of {webhook}, or exempt the object"),
            Refusal::PolicyDenied { policy, .. } => {
                format!("meet the policy {policy}, or exempt the object in its binding")
            }
            Refusal::Timeout => "let the timeouts of all mutating webhooks sum to less than 30 s".to_owned(),
            Refusal::PodSecurity { .. } => {
                "correct the pod template, or the namespace's label pod-security.kubernetes.io/enforce".to_owned()
            }
            Refusal::NoServiceAccount { name, .. } => format!("create the ServiceAccount {name} first"),
            Refusal::NoRuntimeClass { name } => format!("create the RuntimeClass {name} first"),
            Refusal::OverheadMismatch => "remove the overhead from the pod template".to_owned(),
            Refusal::NodeSelectorConflict { label, .. } => format!("remove {label} from the pod's nodeSelector"),
        }
    }
}

impl CallFailure {
    fn parse(text: &str) -> Option<CallFailure> {
        if let Some([port, _]) = fields(text, ["no service port ", " found"]) {
            return port.parse().ok().map(CallFailure::NoPort);
        }
        if let Some([address, _]) = fields(text, ["dial tcp ", ": connect: "]) {
            return Some(CallFailure::Refused(address.into()));
        }
        let beginnings = [
            ("service \"", CallFailure::NoService),
            ("no endpoints available", CallFailure::NoEndpoints),
            (NO_ANSWER, CallFailure::NoAnswer),
            (SERVER_ERROR, CallFailure::ServerError),
            (BAD_CERTIFICATE, CallFailure::BadCertificate),
            (EXPIRED_CERTIFICATE, CallFailure::ExpiredCertificate),
        ];
        beginnings.into_iter().find(|(beginning, _)| text.starts_with(beginning)).map(|(_, failure)| failure)
    }
}

/// The text after each of these marks, up to the next one.
fn fields<'t, const N: usize>(text: &'t str, marks: [&str; N]) -> Option<[&'t str; N]> {
    let (mut found, mut rest) = ([""; N], text.split_once(marks[0])?.1);
    for (field, mark) in found.iter_mut().zip(&marks[1..]) {
        (*field, rest) = rest.split_once(mark)?;
    }
    found[N - 1] = rest;
    Some(found)
}

/// The namespace and the name in `https://NAME.NAMESPACE.svc:PORT/..`.
fn service_in(url: &str) -> Option<(&str, &str)> {
    let [name, namespace, _] = fields(url, ["https://", ".", ".svc:"])?;
    Some((namespace, name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_refusal_is_read_back_from_an_event() {
        let failures = [
            CallFailure::NoService,
            CallFailure::NoPort(443),
            CallFailure::NoEndpoints,
            CallFailure::Refused("10.244.1.2:8443".into()),
            CallFailure::ServerError,
            CallFailure::NoAnswer,
            CallFailure::BadCertificate,
            CallFailure::ExpiredCertificate,
        ];
        let url = "https://guard.tools.svc:443/check?timeout=10s";
        let failed =
            failures.map(|failure| Refusal::WebhookFailed { webhook: "a.b.c".into(), url: url.into(), failure });
        assert_eq!(failed[0].service(), Some(Key::new(Kind::Service, "tools", "guard")));
        let others = [
            Refusal::WebhookDenied { webhook: "a.b.c".into(), message: "violates PodSecurity \"x\": y".into() },
            Refusal::PolicyDenied {
                policy: "a".into(),
                binding: Some("b".into()),
                message: "it's wrong".into(),
                is_mutating: true,
            },
            Refusal::PolicyDenied { policy: "a".into(), binding: None, message: "wrong".into(), is_mutating: false },
            Refusal::Timeout,
            Refusal::PodSecurity { policy: "baseline:v1.30".into(), violations: "hostPort (container \"a\")".into() },
            Refusal::NoServiceAccount { namespace: "shop".into(), name: "web".into() },
            Refusal::NoRuntimeClass { name: "kata".into() },
            Refusal::OverheadMismatch,
            Refusal::NodeSelectorConflict { label: "a/b".into(), of_class: "c".into(), of_pod: "d".into() },
        ];
        for refusal in failed.into_iter().chain(others) {
            assert_eq!(Refusal::parse(&format!("Error creating: {refusal}")), Some(refusal));
        }
        assert_eq!(Refusal::parse("pods \"a\" is forbidden: exceeded quota: small"), None);
    }
}
