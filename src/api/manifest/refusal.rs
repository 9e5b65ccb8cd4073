//! The objects that `kubectl apply` refuses while it applies the others: those of a removed API
//! version, and those without simulated behaviour that have a wrong field.

use clustersim_objects::Kind;

use super::error::InputError;
use super::path::Path;
use super::prune::Pruned;
use super::tree::Node;
use super::upstream::Type;
use super::{check, short};

/// Each removed API version, the kinds that it concerns (all if none is named), and the minor
/// release that removed it (kubernetes.io/docs/reference/using-api/deprecation-guide).
const REMOVED: [(&str, &[&str], u8); 24] = [
    ("extensions/v1beta1", &["Ingress"], 22),
    ("extensions/v1beta1", &[], 16),
    ("apps/v1beta1", &[], 16),
    ("apps/v1beta2", &[], 16),
    ("admissionregistration.k8s.io/v1beta1", &["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"], 22),
    ("apiextensions.k8s.io/v1beta1", &[], 22),
    ("apiregistration.k8s.io/v1beta1", &[], 22),
    ("certificates.k8s.io/v1beta1", &["CertificateSigningRequest"], 22),
    ("coordination.k8s.io/v1beta1", &["Lease"], 22),
    ("networking.k8s.io/v1beta1", &["Ingress", "IngressClass"], 22),
    ("rbac.authorization.k8s.io/v1beta1", &[], 22),
    ("scheduling.k8s.io/v1beta1", &[], 22),
    ("storage.k8s.io/v1beta1", &["CSIDriver", "CSINode", "StorageClass", "VolumeAttachment"], 22),
    ("autoscaling/v2beta1", &[], 25),
    ("batch/v1beta1", &[], 25),
    ("discovery.k8s.io/v1beta1", &[], 25),
    ("events.k8s.io/v1beta1", &[], 25),
    ("node.k8s.io/v1beta1", &[], 25),
    ("policy/v1beta1", &[], 25),
    ("autoscaling/v2beta2", &[], 26),
    ("flowcontrol.apiserver.k8s.io/v1beta1", &[], 26),
    ("storage.k8s.io/v1beta1", &["CSIStorageCapacity"], 27),
    ("flowcontrol.apiserver.k8s.io/v1beta2", &[], 29),
    ("flowcontrol.apiserver.k8s.io/v1beta3", &[], 32),
];

/// Why kubectl refuses this manifest, which is at `path` of its file. `None` if it doesn't, or if
/// [`super::objects()`] reports the error.
pub fn refusal(file: &str, manifest: &Node, path: &Path) -> Option<InputError> {
    let (version, name) = (manifest.get("apiVersion")?, manifest.get("kind")?.as_str()?);
    let (place, version) = (version.place, version.as_str()?);
    let of_version = |message: String| InputError::new(file, place, path.key("apiVersion").as_str(), message);
    if let Some(release) = removed_in(version, name) {
        let replacement = match name {
            "PodSecurityPolicy" => "the labels of Pod Security Admission on the namespace".to_owned(),
            "Event" => "\"events.k8s.io/v1\"".to_owned(),
            _ => format!("\"{}\"", Kind::from_name(name)?.api_version()),
        };
        return Some(of_version(format!("Kubernetes 1.{release} removed {name} of {version}")).expecting(replacement));
    }
    match Kind::find(version, name) {
        Some(kind) if !matches!(kind, Kind::Data(_)) => None,
        Some(kind) if !kind.has_version(version) && !may_be_served(version) => {
            let error = of_version(format!("{kind} does not have the API version \"{}\"", short(version)));
            Some(error.expecting(format!("\"{}\"", kind.api_version())))
        }
        _ => match Type::find(version, name) {
            Some(upstream) => wrong_field(file, upstream, manifest, path),
            None => wrong_field(
                file,
                Type::named("meta/v1", "ObjectMeta"),
                manifest.get("metadata")?,
                &path.key("metadata"),
            ),
        },
    }
}

/// Whether a cluster may have a further version of a kind: one that is not stable.
pub fn may_be_served(api_version: &str) -> bool {
    api_version.contains("alpha") || api_version.contains("beta")
}

fn removed_in(api_version: &str, kind: &str) -> Option<u8> {
    let concerns = |kinds: &[&str]| kinds.is_empty() || kinds.contains(&kind);
    REMOVED.iter().find(|(version, kinds, _)| *version == api_version && concerns(kinds)).map(|removal| removal.2)
}

fn wrong_field(file: &str, upstream: Type, value: &Node, path: &Path) -> Option<InputError> {
    let mut tree = Pruned::new(upstream.as_applied(value));
    let (errors, unknown) = check::read(&|value| upstream.check(value), file, &mut tree, None, path);
    // The value may be a secret.
    let without_value = |error: InputError| InputError { message: "the value is not valid".to_owned(), ..error };
    errors.into_iter().next().map(without_value).or_else(|| Some(unknown.into_iter().next()?.error(file)))
}
