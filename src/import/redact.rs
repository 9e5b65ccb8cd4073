//! Replaces the values that may be confidential, so that a scenario can be shared.

use clustersim_objects::Kind;
use clustersim_objects::imported::{LAST_APPLIED, REDACTED};
use clustersim_objects::merge_key::merge_key;
use serde_json::Value;

use super::clean::items;

/// Longer annotations are replaced. Many tools keep a whole encoded manifest in one.
const LONGEST_ANNOTATION: usize = 128;

/// Parts of the names of flags, variables and keys whose values are credentials.
const CREDENTIALS: [&str; 12] =
    ["pass", "pwd", "secret", "token", "key", "credential", "auth", "bearer", "dsn", "license", "cookie", "hook"];

/// Flags that common clients and servers take a password with.
const PASSWORD_FLAGS: [&str; 6] = ["-p", "-P", "-a", "-w", "-u", "--user"];

/// Replaces the values of a ConfigMap or Secret.
pub fn data(object: &mut Value) {
    for data in ["/data", "/binaryData", "/stringData"] {
        object.pointer_mut(data).into_iter().for_each(|data| field_paths("", data));
    }
}

/// Replaces all other values.
pub fn object(kind: Kind, object: &mut Value) {
    for webhook in items(object, "/webhooks") {
        ["/clientConfig/caBundle", "/clientConfig/url"].iter().for_each(|at| replace(webhook.pointer_mut(at)));
    }
    within(object, kind.name() == "Secret");
}

fn replace(value: Option<&mut Value>) {
    if let Some(value) = value {
        *value = REDACTED.into();
    }
}

fn within(value: &mut Value, is_secret: bool) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| within(item, is_secret)),
        Value::Object(fields) => {
            for (key, value) in fields {
                match (key.as_str(), value) {
                    ("env" | "httpHeaders", Value::Array(items)) => {
                        items.iter_mut().for_each(|item| replace(item.get_mut("value")))
                    }
                    ("annotations", Value::Object(all)) => {
                        all.iter_mut().for_each(|(key, value)| annotation(key, value, is_secret))
                    }
                    ("command" | "args" | "mountOptions", Value::Array(words)) => command_line(words),
                    ("parameters" | "options" | "volumeAttributes", Value::Object(all)) => {
                        for (key, value) in all {
                            if names_credential(key) || value.as_str().is_some_and(has_credential) {
                                replace(Some(value));
                            }
                        }
                    }
                    // The message can be the end of the container's log.
                    ("terminated", Value::Object(state)) => drop(state.remove("message")),
                    ("message" | "expression", value) if value.as_str().is_some_and(has_credential) => {
                        replace(Some(value))
                    }
                    ("image" | "names", _) => {}
                    (_, value) => within(value, is_secret),
                }
            }
        }
        Value::String(text) if is_private_url(text) => replace(Some(value)),
        _ => {}
    }
}

fn names_credential(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    CREDENTIALS.iter().any(|word| text.contains(word))
}

/// Whether a text has a URL with a user, or with a credential in its query.
fn is_private_url(text: &str) -> bool {
    text.split_once('@').is_some_and(|(user, host)| user.contains(':') && !host.starts_with("sha256:"))
        || text.split_once('?').is_some_and(|(_, query)| names_credential(query))
}

/// Whether an assignment, a script or a URL may contain a credential.
fn has_credential(text: &str) -> bool {
    let has_flag = |word: &str| word.starts_with("-p") || PASSWORD_FLAGS.contains(&word);
    is_private_url(text)
        || (text.contains(['=', ':', ' ']) && names_credential(text))
        || text.split_whitespace().skip(1).any(has_flag)
}

/// Other arguments stay, so that a manifest which changes them starts a roll-out.
fn command_line(words: &mut [Value]) {
    let mut follows_flag = false;
    for word in words {
        let text = word.as_str().unwrap_or_default();
        let is_flag = text.starts_with('-') && !text.contains('=');
        // MySQL's clients take `-pPASSWORD`.
        let is_confidential = follows_flag || has_credential(text) || (text.starts_with("-p") && text.len() > 2);
        follows_flag = is_flag && (names_credential(text) || PASSWORD_FLAGS.contains(&text));
        replace(Some(word).filter(|_| is_confidential));
    }
}

fn annotation(key: &str, value: &mut Value, is_secret: bool) {
    let text = value.as_str().unwrap_or_default();
    // Charts start a roll-out by changing an annotation such as `checksum/secret`.
    let is_credential = is_secret || (names_credential(key) && !key.contains("checksum")) || has_credential(text);
    if key == LAST_APPLIED
        && let Ok(mut manifest) = serde_json::from_str(text)
    {
        field_paths("", &mut manifest);
        *value = manifest.to_string().into();
    } else if is_credential || key == LAST_APPLIED || text.len() > LONGEST_ANNOTATION || text.contains(['{', '\n']) {
        replace(Some(value));
    }
}

/// Replaces all values below the field `name`, except those that identify the elements of lists. A
/// toleration has no key, so all its values identify it.
fn field_paths(name: &str, value: &mut Value) {
    match value {
        Value::Null => {}
        Value::Array(_) if name == "tolerations" => {}
        Value::Array(items) => {
            for item in items {
                let id = merge_key(name, item).and_then(|key| Some((key, item.get(key)?.clone())));
                field_paths("", item);
                if let Some((key, id)) = id {
                    item[key] = id;
                }
            }
        }
        Value::Object(fields) => fields.iter_mut().for_each(|(name, value)| field_paths(name, value)),
        _ => replace(Some(value)),
    }
}
