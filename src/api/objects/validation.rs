//! The validation rules of the API server: names, labels, required fields, ranges, immutable fields
//! (k/k `pkg/apis/*/validation`, apimachinery `util/validation`). The messages are those of a real
//! server, as recorded.
//!
//! This module has the rules that several kinds share. Rules of a single kind are in that kind's
//! file. [`intake`](crate::intake) checks the values that the types exclude, such as negative
//! counts, and the fields that they don't have.
//!
//! Two refusals have another status than on a real server. A repeated `nodePort` gets 422 instead
//! of 500, and the eviction of an unready pod with a wrong UID gets 409 instead of 429.

use clustersim_base::KubernetesVersion;
pub use clustersim_fields::{Flaw, Violation, Violations};
use serde_json::json;

use super::intake::lenient_address;
use super::kinds::{Kind, Object};
use super::meta::{Labels, Meta};
use super::resource::Workload;

/// All violations of a new object that already has its defaults. Empty if it is valid.
pub fn validate(object: &Object) -> Vec<Violation> {
    let mut found = validate_but_pod_spec(object);
    if let Some((spec, at)) = object.pod_spec_to_validate() {
        found.extend(spec.validate(&at, object.kind()));
    }
    found
}

/// Like [`validate`], but without the pod spec. Many objects share their pod spec, so admission
/// validates it only once.
pub fn validate_but_pod_spec(object: &Object) -> Vec<Violation> {
    let mut found = Vec::new();
    metadata(object.kind(), object.meta(), &mut found);
    selector(object, &mut found);
    object.validate(&mut found);
    found
}

/// All violations of an update from `old` to `new`: those of `new` itself, and forbidden changes.
pub fn validate_update(old: &Object, new: &Object, release: KubernetesVersion) -> Vec<Violation> {
    // An unchanged spec was validated when it was stored.
    let mut found = if old.pod_spec() == new.pod_spec() { validate_but_pod_spec(new) } else { validate(new) };
    if old.meta().is_deleting() {
        let is_new = |finalizer: &&clustersim_base::Name| !old.meta().finalizers.contains(finalizer);
        let added: Vec<&str> =
            new.meta().finalizers.iter().filter(is_new).map(|finalizer| finalizer.as_str()).collect();
        if !added.is_empty() {
            let why = "no new finalizers can be added if the object is being deleted, found new finalizers []string";
            found.forbidden("metadata.finalizers", format!("{why}{{\"{}\"}}", added.join("\", \"")));
        }
    }
    immutable_selector(old, new, &mut found);
    new.validate_update(old, release, &mut found);
    found
}

fn metadata(kind: Kind, meta: &Meta, found: &mut Vec<Violation>) {
    let check = kind.strategy().name_rule;
    if meta.name.is_empty() && meta.generate_name.is_empty() {
        found.required("metadata.name", "name or generateName is required");
    }
    for (field, name) in
        [("metadata.generateName", meta.generate_name.trim_end_matches('-')), ("metadata.name", meta.name.as_str())]
    {
        if !name.is_empty() {
            found.check_text(field, name, check);
        }
    }
    found.require_if(kind.namespaced() && meta.namespace.is_empty(), "metadata.namespace", "");
    labels(&meta.labels, "metadata.labels", found);
    let size: usize = meta.annotations.iter().map(|(key, value)| key.len() + value.len()).sum();
    for key in meta.annotations.keys() {
        found.check_text("metadata.annotations", key, annotation_key);
    }
    if size > ANNOTATIONS_MAX {
        found.add(Flaw::TooLong, "metadata.annotations", format!("may not be more than {ANNOTATIONS_MAX} bytes"));
    }
}

/// Maximum total size of all keys and values: 256 KiB (apimachinery `TotalAnnotationSizeLimitB`).
const ANNOTATIONS_MAX: usize = 262_144;
pub const IMMUTABLE: &str = "field is immutable";
pub const NOT_NEGATIVE: &str = "must be greater than or equal to 0";
pub const PORT_RANGE: &str = "must be between 1 and 65535, inclusive";

pub fn labels(labels: &Labels, at: &str, found: &mut Vec<Violation>) {
    for (key, value) in labels {
        found.check_text(at, key, qualified_name);
        found.check_text(at, value, label_value);
    }
}

/// The selector of a workload must select the pods of its template.
fn selector(object: &Object, found: &mut Vec<Violation>) {
    let Some(Workload { selector: Some(selector), template, .. }) = object.workload() else { return };
    let path = object.kind().template_path().expect("a workload has a pod template");
    found.require_if(selector.is_empty(), "spec.selector", "");
    if selector.is_empty() || !selector.matches(&template.meta.labels) {
        let why = "`selector` does not match template `labels`";
        found.invalid(format!("{path}.metadata.labels"), json!(&*template.meta.labels), why);
    }
    labels(&template.meta.labels, &format!("{path}.labels"), found);
}

fn immutable_selector(old: &Object, new: &Object, found: &mut Vec<Violation>) {
    if let (Some(old), Some(new)) = (old.workload(), new.workload())
        && let (Some(old), Some(new)) = (old.selector, new.selector)
        && old != new
    {
        found.invalid("spec.selector", json!(new), "field is immutable");
    }
}

/// Returns the reason if a name is invalid.
pub type NameRule = fn(&str) -> Option<String>;

/// Whether the text only has characters that `end` or `inner` accepts, and begins and ends with a
/// character that `end` accepts.
fn is_word(text: &str, end: impl Fn(char) -> bool, inner: impl Fn(char) -> bool) -> bool {
    text.starts_with(&end) && text.ends_with(&end) && text.chars().all(|c| end(c) || inner(c))
}

fn lower_alphanumeric(c: char) -> bool {
    c.is_ascii_lowercase() || c.is_ascii_digit()
}

fn too_long(text: &str, max: usize) -> Option<String> {
    (text.len() > max).then(|| format!("must be no more than {max} bytes"))
}

/// An RFC 1123 subdomain: labels joined by dots, at most 253 bytes.
pub fn dns_subdomain(name: &str) -> Option<String> {
    let why = "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with \
               an alphanumeric character (e.g. 'example.com', regex used for validation is \
               '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')";
    let valid = name.split('.').all(|label| is_word(label, lower_alphanumeric, |c| c == '-'));
    too_long(name, 253).or_else(|| (!valid).then(|| why.to_owned()))
}

/// A name that can be a part of a URL's path (apimachinery `IsValidPathSegmentName`).
pub fn path_segment(name: &str) -> Option<String> {
    if matches!(name, "." | "..") {
        return Some(format!("may not be '{name}'"));
    }
    ['/', '%'].into_iter().find(|sign| name.contains(*sign)).map(|sign| format!("may not contain '{sign}'"))
}

/// An RFC 1123 label: at most 63 bytes.
pub fn dns_label(name: &str) -> Option<String> {
    let why = "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an \
               alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')";
    too_long(name, 63).or_else(|| (!is_word(name, lower_alphanumeric, |c| c == '-')).then(|| why.to_owned()))
}

/// An RFC 1035 label: like an RFC 1123 label, but it begins with a letter.
pub fn dns_1035_label(name: &str) -> Option<String> {
    let why = "a DNS-1035 label must consist of lower case alphanumeric characters or '-', start with an alphabetic character, and end with \
               an alphanumeric character (e.g. 'my-name',  or 'abc-123', regex used for validation is '[a-z]([-a-z0-9]*[a-z0-9])?')";
    let valid = name.starts_with(|c: char| c.is_ascii_lowercase()) && is_word(name, lower_alphanumeric, |c| c == '-');
    too_long(name, 63).or_else(|| (!valid).then(|| why.to_owned()))
}

/// The name of a port (apimachinery `IsValidPortName`): at most 15 bytes.
pub fn port_name(name: &str) -> Option<String> {
    let is_valid = |c: char| lower_alphanumeric(c) || c == '-';
    let why = match () {
        () if name.len() > 15 => return too_long(name, 15),
        () if name.is_empty() || !name.chars().all(is_valid) => {
            "must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)"
        }
        () if !name.contains(|c: char| c.is_ascii_lowercase()) => "must contain at least one letter (a-z)",
        () if name.contains("--") => "must not contain consecutive hyphens",
        () if name.starts_with('-') || name.ends_with('-') => "must not begin or end with a hyphen",
        () => return None,
    };
    Some(why.to_owned())
}

/// A key in the data of a ConfigMap or Secret.
pub fn data_key(key: &str) -> Option<String> {
    let why = "a valid config key must consist of alphanumeric characters, '-', '_' or '.' (e.g. 'key.name',  or 'KEY_NAME',  \
               or 'key-name', regex used for validation is '[-._a-zA-Z0-9]+')";
    let is_valid = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_' | '.');
    match key {
        _ if key.len() > 253 => Some("must be no more than 253 characters".to_owned()),
        _ if key.is_empty() || !key.chars().all(is_valid) => Some(why.to_owned()),
        "." | ".." => Some(format!("must not be '{key}'")),
        _ => key.starts_with("..").then(|| "must not start with '..'".to_owned()),
    }
}

/// An address that is not that of the machine itself (`ValidateEndpointIP`).
pub fn not_local(text: &str) -> Option<String> {
    let address = lenient_address(text)?.to_canonical();
    (address.is_loopback() || address.is_unspecified())
        .then(|| "may not be unspecified or in the loopback range".to_owned())
}

/// The key of a label: `prefix/name`. The prefix is optional and must be a subdomain.
pub fn qualified_name(key: &str) -> Option<String> {
    let why = "name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character \
               (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')";
    let name = match key.split_once('/') {
        None => key,
        Some((prefix, name)) => {
            if prefix.is_empty() {
                return Some("prefix part must be non-empty".to_owned());
            }
            if let Some(why) = dns_subdomain(prefix) {
                return Some(format!("prefix part {why}"));
            }
            name
        }
    };
    if name.is_empty() {
        return Some("name part must be non-empty".to_owned());
    }
    too_long(name, 63).map(|why| format!("name part {why}")).or_else(|| (!is_label_word(name)).then(|| why.to_owned()))
}

/// The key of an annotation may have capitals in its prefix.
pub fn annotation_key(key: &str) -> Option<String> {
    qualified_name(&key.to_lowercase())
}

/// The value of a label, which may be empty.
pub fn label_value(value: &str) -> Option<String> {
    let why = "a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an \
               alphanumeric character (e.g. 'MyValue',  or 'my_value',  or '12345', regex used for validation is \
               '(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?')";
    too_long(value, 63).or_else(|| (!value.is_empty() && !is_label_word(value)).then(|| why.to_owned()))
}

fn is_label_word(text: &str) -> bool {
    is_word(text, |c| c.is_ascii_alphanumeric(), |c| matches!(c, '-' | '_' | '.'))
}
