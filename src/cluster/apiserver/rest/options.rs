//! The bodies of deletions, evictions and bindings (apimachinery `meta/v1/validation`, k/k
//! `registry/core/pod/storage`).

use clustersim_base::{Name, Revision};
use clustersim_objects::intake::SECONDS_MAX;
use clustersim_objects::print::look::Look;
use clustersim_objects::validation::{Violation, Violations};
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{DeleteOptions, Propagation, Reason, Verb};
use serde_json::Value;

use super::errors::{self, bad_request};
use super::{SubmittedWrite, decode};

/// Checks the `DeleteOptions` of a request.
pub fn check_delete_options(options: &Value) -> Result<(), ApiError> {
    delete_options(options).map(drop)
}

/// The options, and the policy if the client has named one.
fn delete_options(options: &Value) -> Result<(DeleteOptions, Option<Propagation>), ApiError> {
    let wrong_type = |field: &str| bad_request(format!("DeleteOptions: the field {field} has a wrong type"));
    let is_right = |field: &str, test: fn(&Value) -> bool| options.at(field).is_null() || test(options.at(field));
    type Test = fn(&Value) -> bool;
    let types: [(&str, Test); 6] = [
        ("gracePeriodSeconds", Value::is_i64),
        ("orphanDependents", Value::is_boolean),
        ("propagationPolicy", Value::is_string),
        ("preconditions", Value::is_object),
        ("preconditions.uid", Value::is_string),
        ("preconditions.resourceVersion", Value::is_string),
    ];
    if let Some((field, _)) = types.iter().find(|(field, test)| !is_right(field, *test)) {
        return Err(wrong_type(field));
    }
    let mut found = Vec::new();
    let (named, orphans) = (options["propagationPolicy"].as_str(), options["orphanDependents"].as_bool());
    if let (Some(named), Some(_)) = (named, orphans) {
        let why = "orphanDependents and deletionPropagation cannot be both set";
        found.invalid("propagationPolicy", named, why);
    }
    let policy = match (named, orphans) {
        (Some("Background"), _) | (None, Some(false)) => Some(Propagation::Background),
        (Some("Foreground"), _) => Some(Propagation::Foreground),
        (Some("Orphan"), _) | (None, Some(true)) => Some(Propagation::Orphan),
        (Some(other), _) => {
            found.unsupported("propagationPolicy", other, &["Foreground", "Background", "Orphan", "nil"]);
            None
        }
        (None, None) => None,
    };
    if !found.is_empty() {
        return Err(errors::invalid("meta.k8s.io", "DeleteOptions", "", found));
    }
    let preconditions = &options["preconditions"];
    let options = DeleteOptions {
        // A negative period counts as one second.
        grace_period_seconds: options["gracePeriodSeconds"]
            .as_i64()
            .map(|it| u64::try_from(it).unwrap_or(1).min(SECONDS_MAX as u64)),
        uid: preconditions["uid"].as_str().map(Name::new),
        // No object has revision 0, so a version that is no number never matches.
        revision: preconditions["resourceVersion"].as_str().map(|text| Revision(text.parse().unwrap_or(0))),
        propagation: policy.unwrap_or_default(),
    };
    Ok((options, policy))
}

impl SubmittedWrite {
    pub(super) fn deletion(&mut self, key: Key, options: &Value) -> Result<Verb, ApiError> {
        let (mut options, policy) = delete_options(options)?;
        self.policy = policy;
        if key.kind() == Kind::Job && policy.is_none() {
            let warning = "child pods are preserved by default when jobs are deleted; set propagationPolicy=Background to \
                           remove them or set propagationPolicy=Orphan to suppress this warning";
            self.warnings.push(warning.to_owned());
        }
        if self.resource.storage.ignores_policy {
            options.propagation = Propagation::Background;
        }
        Ok(Verb::Delete { key, options })
    }

    pub(super) fn eviction(&mut self, pod: Key, mut eviction: Value) -> Result<Verb, ApiError> {
        // Clients still send Evictions of this version.
        if eviction["apiVersion"] == "policy/v1beta1" {
            eviction["apiVersion"] = "policy/v1".into();
        }
        self.read_action(&pod, "policy/v1", "Eviction", &mut eviction)?;
        let (options, _) = delete_options(&eviction["deleteOptions"])?;
        self.is_dry_run |= !eviction.list("deleteOptions.dryRun").is_empty();
        Ok(Verb::Evict { pod, options })
    }

    /// For the resource `bindings`, the pod's name is only in the document.
    pub(super) fn binding(&mut self, mut pod: Key, mut binding: Value) -> Result<Verb, ApiError> {
        if pod.name().is_empty() {
            pod = Key::pod(pod.namespace(), binding.text("metadata.name"));
        }
        self.read_action(&pod, "v1", "Binding", &mut binding)?;
        let (kind, node) = (binding.text("target.kind"), binding.text("target.name"));
        let mut found = Vec::new();
        if !matches!(kind, "" | "Node") {
            found.unsupported("target.kind", kind, &["Node", "<empty>"]);
        }
        if node.is_empty() {
            found.required("target.name", "");
        }
        if !found.is_empty() {
            // Upstream returns the list as it is, which makes it an error 500.
            return Err(ApiError::new(
                Reason::InternalError,
                found.iter().map(Violation::to_string).collect::<Vec<_>>().join(", "),
            ));
        }
        let annotations = binding.pairs("metadata.annotations").into_iter();
        self.annotations = annotations.map(|(key, value)| (key.into(), value.text("").into())).collect();
        Ok(Verb::Bind { pod, uid: binding.text("metadata.uid").into(), node: node.into() })
    }

    fn read_action(&mut self, pod: &Key, api_version: &str, kind: &str, body: &mut Value) -> Result<(), ApiError> {
        if pod.kind() != Kind::Pod {
            return Err(ApiError::new(Reason::NotFound, "the server could not find the requested resource"));
        }
        self.warnings = self.read(api_version, kind, body)?;
        decode::check_namespace(pod, body)?;
        if body.text("metadata.name") != pod.name() {
            return Err(bad_request(format!("name in URL does not match name in {kind} object")));
        }
        Ok(())
    }
}
