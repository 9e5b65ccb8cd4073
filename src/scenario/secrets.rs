//! Replaces the values of Secrets in a scenario that is saved, so that it can be shared.
//!
//! A run depends on the size of a value, on whether a step changes it, and on the registries of a
//! pull secret. A stand-in keeps these three, so the saved scenario gives the same run. It is made
//! of a counter and padding, and has nothing else from the value that could confirm a guess.

mod credentials;
#[doc(hidden)]
pub mod docker;
mod journal;

use std::borrow::Cow;

use clustersim_base::SortedMap;
use clustersim_base::digest::Digester;
pub use clustersim_manifest::redact::is_read_annotation;
use clustersim_manifest::{Entry, Node, Syntax, Value};
use clustersim_objects::imported::{LAST_APPLIED, REDACTED};
use clustersim_objects::print::look::from_base64;
pub use credentials::plain_credentials;
#[doc(hidden)]
pub use journal::Masks;

use crate::{InputError, Loaded, Source};

/// Becomes a number in the copies of a manifest, which changes the size of a value.
const COPY: &str = "{copy}";
/// The digits of a stand-in, which are valid in Base64. Its zero is `x`.
const DIGITS: &[u8] = b"x123456789abcdefghijklmnopqrstuvwyzABCDEFGHIJKLMNOPQRSTUVWXYZ0";

/// A resolved scenario ([`Loaded::resolved`](super::Loaded::resolved)) with stand-ins for the
/// values of its Secrets. It is borrowed if it has no such values.
pub fn without_values(resolved: &str) -> Cow<'_, str> {
    with_stand_ins(resolved, &mut StandIns::default())
}

/// The same scenario with stand-ins, also in its plan. A real run writes its objects to disk, and
/// the folder of a sweep has a digest of its scenario, which could confirm a guess.
pub fn reloaded_without_values(source: &Source, loaded: Loaded) -> Result<Loaded, Vec<InputError>> {
    let Cow::Owned(text) = without_values(&loaded.resolved) else { return Ok(loaded) };
    crate::load(&Source { file: source.file.clone(), text: text.into_bytes(), folder: source.folder.clone() }, &[])
}

fn with_stand_ins<'r>(resolved: &'r str, stand_ins: &mut StandIns) -> Cow<'r, str> {
    if !resolved.contains("\"Secret") {
        return resolved.into();
    }
    // With the contents of its files, a scenario can exceed the limits of the first parser.
    let ordered = clustersim_manifest::parse("", resolved.as_bytes(), Syntax::Json).ok().and_then(|mut all| all.pop());
    let mut root = ordered.or_else(|| parsed(resolved)).expect("a resolved scenario is JSON");
    stand_ins.is_served = root.get("served").is_some_and(|served| served.value != Value::Null);
    stand_ins.search(&mut root);
    for object in field(&mut root, "imported").and_then(|it| field(it, "objects")).into_iter().flat_map(children) {
        stand_ins.imported(object);
    }
    if stand_ins.replaced == 0 { resolved.into() } else { root.to_json_text().into() }
}

fn parsed(json: &str) -> Option<Node> {
    serde_json::from_str(json).ok().map(|value| Node::from_json(&value))
}

fn entries(node: &mut Node) -> &mut [Entry] {
    if let Value::Map(entries) = &mut node.value { entries } else { &mut [] }
}

fn field<'n>(node: &'n mut Node, key: &str) -> Option<&'n mut Node> {
    entries(node).iter_mut().find(|entry| entry.key == key).map(|entry| &mut entry.node)
}

fn children(node: &mut Node) -> Vec<&mut Node> {
    match &mut node.value {
        Value::List(items) => items.iter_mut().collect(),
        Value::Map(entries) => entries.iter_mut().map(|entry| &mut entry.node).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Vec::new(),
    }
}

#[derive(Default)]
struct StandIns {
    /// For each key and size, the digests of the values, numbered as they first occurred.
    numbers: SortedMap<(String, usize), SortedMap<u128, usize>>,
    /// How many values differ from their stand-ins.
    replaced: usize,
    /// Clients read back as `data` what they have written as `stringData`. So in a served run, the
    /// stand-in of an encoded value is the encoded stand-in of its bytes.
    is_served: bool,
}

impl StandIns {
    /// Finds Secrets at any depth: in steps, lists and custom resources.
    fn search(&mut self, node: &mut Node) {
        match node.get("kind").and_then(Node::as_str) {
            Some("Secret") if node.get("metadata").is_some() => self.secret(node),
            // A step that patches a Secret, or only a reference to one.
            Some("Secret") => {
                for entry in entries(node) {
                    match entry.key.as_str() {
                        "fields" => self.secret(&mut entry.node),
                        "data" | "stringData" => self.values("", entry.key == "data", &mut entry.node),
                        _ => {}
                    }
                }
            }
            Some("SecretList") => {
                field(node, "items").into_iter().flat_map(children).for_each(|item| self.secret(item));
            }
            _ => children(node).into_iter().for_each(|child| self.search(child)),
        }
    }

    /// An imported object is a text of JSON.
    fn imported(&mut self, object: &mut Node) {
        let before = self.replaced;
        let Some(mut inner) = object.as_str().filter(|text| text.contains("\"Secret")).and_then(parsed) else { return };
        self.search(&mut inner);
        if self.replaced > before {
            object.value = Value::String(inner.to_json().to_string());
        }
    }

    /// Also replaces unknown fields, which may be a misspelt `stringData`.
    fn secret(&mut self, secret: &mut Node) {
        for Entry { key, node, .. } in entries(secret) {
            match key.as_str() {
                "apiVersion" | "kind" | "type" | "immutable" | "$patch" | "$retainKeys" => {}
                "metadata" => {
                    field(node, "annotations").into_iter().flat_map(entries).for_each(|it| self.annotation(it));
                }
                _ => self.values(key, key == "data", node),
            }
        }
    }

    fn annotation(&mut self, Entry { key, node, .. }: &mut Entry) {
        // `apply` removes the fields that only the last manifest has, so its keys must stay.
        if let Some(text) = node.as_str().filter(|_| key == LAST_APPLIED)
            && let Some(mut manifest @ Node { value: Value::Map(_), .. }) = parsed(text)
        {
            self.secret(&mut manifest);
            let manifest = manifest.to_json().to_string();
            if let Some(room) = text.len().checked_sub(manifest.len()) {
                // The API server writes this annotation, too, and ends it with a line break.
                let end = if self.is_served && room > 0 && text.ends_with('\n') { "\n" } else { "" };
                return self.set(node, Value::String(manifest + &" ".repeat(room - end.len()) + end));
            }
        }
        if !is_read_annotation(key) {
            self.values(key, false, node);
        }
    }

    /// Replaces all values below the field `key`. `is_encoded`: they are in Base64.
    fn values(&mut self, key: &str, is_encoded: bool, node: &mut Node) {
        let stand_in = match &mut node.value {
            Value::Null => return,
            Value::String(text) if key == "$patch" && ["delete", "replace", "merge"].contains(&text.as_str()) => return,
            Value::List(items) => return items.iter_mut().for_each(|item| self.values(key, is_encoded, item)),
            Value::Map(all) => return all.iter_mut().for_each(|it| self.values(&it.key, is_encoded, &mut it.node)),
            Value::String(text) if text == REDACTED => return,
            Value::String(text) if self.is_served && is_encoded && !text.contains(COPY) => {
                Value::String(self.of_encoded(key, text))
            }
            Value::String(text) => {
                let number = self.number(key, text.as_bytes());
                Value::String(logins(key, text, is_encoded, number).unwrap_or_else(|| plain(text, is_encoded, number)))
            }
            Value::Bool(value) => Value::Bool(self.number(key, format!("{value:5}").as_bytes()) % 2 == 1),
            Value::Number(value) => {
                let text = value.to_string();
                let number = self.number(key, text.as_bytes());
                match 10u64.checked_pow(text.len() as u32 - 1) {
                    Some(least) => Value::Number((least + number as u64).into()),
                    // A text counts with its quotes.
                    None => Value::String(plain(&text[2..], false, number)),
                }
            }
        };
        self.set(node, stand_in);
    }

    fn set(&mut self, node: &mut Node, value: Value) {
        self.replaced += usize::from(node.value != value);
        node.value = value;
    }

    fn number(&mut self, key: &str, value: &[u8]) -> usize {
        let known = self.numbers.entry((key.to_owned(), value.len())).or_default();
        let next = known.len();
        let mut digester = Digester::default();
        digester.bytes(value);
        *known.entry(digester.digest().0).or_insert(next)
    }
}

/// The last `length` digits of a number, the lowest first.
fn digits(mut number: usize, digits: &[u8], length: usize) -> String {
    let next = |_| {
        let digit = digits[number % digits.len()];
        number /= digits.len();
        char::from(digit)
    };
    (0..length).map(next).collect()
}

/// `xxxxxxxx` for the first value of this size, `1xxxxxxx` for the second.
fn plain(text: &str, is_encoded: bool, number: usize) -> String {
    let mut end = COPY.repeat(text.matches(COPY).count());
    // `sim describe` shows the size after decoding.
    if is_encoded && text.len() > 2 {
        end.extend(["==", "="].into_iter().find(|signs| text.ends_with(signs)));
    }
    digits(number, DIGITS, text.len() - end.len()) + &end
}

/// A Docker configuration with the same registries and no logins. White space holds the number.
/// `None` if the value is no such configuration.
fn logins(key: &str, text: &str, is_encoded: bool, number: usize) -> Option<String> {
    let at = [(".dockerconfigjson", "/auths"), (".dockercfg", "")].into_iter().find(|(name, _)| *name == key)?.1;
    let bytes = if is_encoded { from_base64(text) } else { text.as_bytes().to_vec() };
    let config: serde_json::Value = serde_json::from_slice(&bytes).ok()?;
    // An address with a user fits no registry.
    let hosts = config.pointer(at)?.as_object()?.keys().map(|address| host(address)).filter(|it| !it.contains('@'));
    let hosts: Vec<&str> = hosts.collect();
    let copies = text.matches(COPY).count().saturating_sub(hosts.concat().matches(COPY).count());
    let with_login = |login: serde_json::Value| {
        let mut auths: serde_json::Value = hosts.iter().map(|host| (*host, login.clone())).collect();
        if copies > 0 {
            auths[hosts.first().copied().unwrap_or_default()] = COPY.repeat(copies).into();
        }
        let config = if at.is_empty() { auths } else { serde_json::json!({ "auths": auths }) }.to_string();
        Some(digits(number, b" \t\n\r", bytes.len().checked_sub(config.len())?)).map(|space| config + &space)
    };
    let config = with_login(serde_json::json!({})).or_else(|| with_login(0.into()))?;
    if !is_encoded {
        return Some(config);
    }
    // The original may lack the signs at the end, or have line breaks.
    let encoded = to_base64(config.as_bytes());
    Some(encoded.chars().chain(std::iter::repeat('\n')).take(text.len()).collect())
}

/// The host in an address of a Docker configuration, such as `https://index.docker.io/v1/`.
pub(crate) fn host(address: &str) -> &str {
    let address = address.split_once("://").map_or(address, |(_, rest)| rest);
    address.split('/').next().unwrap_or_default()
}

fn to_base64(bytes: &[u8]) -> String {
    const SIGNS: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let group = |three: &[u8]| {
        let bits = three.iter().zip([16, 8, 0]).fold(0, |bits, (byte, shift)| bits | usize::from(*byte) << shift);
        [0, 1, 2, 3].map(|at| if at <= three.len() { char::from(SIGNS[bits >> (18 - 6 * at) & 63]) } else { '=' })
    };
    bytes.chunks(3).flat_map(group).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// The fields of Secrets after the replacement.
    fn replaced(secrets: &[Value]) -> Vec<Value> {
        let items = json!({ "kind": "SecretList", "items": secrets }).to_string();
        let once = without_values(&items);
        assert_eq!(without_values(&once), once, "a saved scenario is saved unchanged");
        serde_json::from_str::<Value>(&once).unwrap()["items"].as_array().unwrap().clone()
    }

    #[test]
    fn a_stand_in_shows_only_the_size_and_whether_the_value_changes() {
        let versions = |all: [&str; 3]| replaced(&all.map(|value| json!({ "stringData": { "a": value } })));
        assert_eq!(versions(["red", "tan", "red"]), versions(["one", "two", "one"]));
        let values = versions(["red", "tan", "red"]).into_iter().map(|secret| secret["stringData"]["a"].clone());
        assert_eq!(values.collect::<Vec<_>>(), ["xxx", "1xx", "xxx"]);
        assert_eq!(
            replaced(&[json!({ "data": { "a": "YQ==", "b": 4711, "c": "ü-{copy}", "d": "" }, "type": "Opaque" })]),
            [json!({ "data": { "a": "xx==", "b": 1000, "c": "xxx{copy}", "d": "" }, "type": "Opaque" })]
        );
    }

    #[test]
    fn a_pull_secret_keeps_only_its_registries() {
        let config = |password: &str| json!({ "auths": { "https://a.example/v1/": { "password": password } } });
        let texts = ["one", "two"].map(|password| to_base64(config(password).to_string().as_bytes()));
        let secrets = replaced(&texts.clone().map(|text| json!({ "data": { ".dockerconfigjson": text } })));
        assert_ne!(secrets[0], secrets[1]);
        for (secret, text) in secrets.iter().zip(texts) {
            let stand_in = secret["data"][".dockerconfigjson"].as_str().unwrap();
            let config: Value = serde_json::from_slice(&from_base64(stand_in)).unwrap();
            assert_eq!((config, stand_in.len()), (json!({ "auths": { "a.example": {} } }), text.len()));
        }
    }
}
