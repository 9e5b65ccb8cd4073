//! The variables of Flux's `postBuild`.

use clustersim_base::{SortedMap, SortedSet, key_hash};
use clustersim_manifest::{Node, Value};
use clustersim_whatif::change::input::Input;

use crate::files::parse;

const SWITCH: &str = "kustomize.toolkit.fluxcd.io/substitute";

/// A value of a ConfigMap or a Secret.
#[derive(Clone, PartialEq, Debug)]
pub enum Setting {
    Plain(String),
    /// A text that changes with the value.
    Encrypted(String),
}

#[derive(Clone, PartialEq, Debug, Default)]
pub struct Variables {
    pub values: SortedMap<String, Setting>,
    /// Whether the cluster has further ones.
    pub are_incomplete: bool,
}

/// The unknown and undefined variables found during a substitution.
#[derive(Default)]
struct Met {
    has_unknown: bool,
    undefined: SortedSet<String>,
    /// The expressions whose operator is not implemented, each with a hash of its variable's value.
    unevaluated: SortedSet<(String, u64)>,
}

impl Variables {
    /// A variable whose value is not known stays as it is written.
    pub fn substitute(&self, input: &mut Input) {
        for document in &mut input.documents {
            if ["labels", "annotations"]
                .iter()
                .any(|it| document.text(&format!("metadata.{it}[\"{SWITCH}\"]")) == "disabled")
            {
                continue;
            }
            let mut met = Met::default();
            self.in_node(&mut document.node, &mut met);
            document.has_unknown_values = met.has_unknown;
            for name in met.undefined {
                input.skipped.push((
                    format!("${{{name}}}"),
                    format!("nothing defines it, so Flux leaves it empty in {}", document.title()),
                ));
            }
            // An entry that both versions have is dropped later, so only a changed value is named.
            for (expression, hash) in met.unevaluated {
                let why = format!("its operator is not simulated (the value has the hash {hash:x})");
                input.skipped.push((format!("${{{expression}}}"), why));
            }
        }
    }

    fn in_node(&self, node: &mut Node, met: &mut Met) {
        match &mut node.value {
            Value::Map(entries) => {
                for entry in entries {
                    entry.key = self.in_text(&entry.key, met);
                    self.in_node(&mut entry.node, met);
                }
            }
            Value::List(items) => items.iter_mut().for_each(|item| self.in_node(item, met)),
            Value::String(text) if text.contains('$') => {
                // Flux writes the object as YAML, without needless quotes, and reads the result.
                let is_bare = text.starts_with("${") && !["\n", ": ", " #"].iter().any(|it| text.contains(it));
                let replaced = self.in_text(text, met);
                let read = is_bare.then(|| parse(&format!("value: {replaced}"))?.pop()).flatten();
                node.value = read.map_or(Value::String(replaced), |it| Node::from_json(&it["value"]).value);
            }
            _ => {}
        }
    }

    fn in_text(&self, mut text: &str, met: &mut Met) -> String {
        let mut result = String::new();
        while let Some((before, rest)) = text.split_once('$') {
            result.push_str(before);
            let Some(end) = closing_brace(rest) else {
                result.push('$');
                text = rest.strip_prefix('$').unwrap_or(rest);
                continue;
            };
            let value = self.value(&rest[1..end], met);
            met.has_unknown |= value.is_none();
            result.push_str(&value.unwrap_or_else(|| format!("${}", &rest[..=end])));
            text = &rest[end + 1..];
        }
        result + text
    }

    /// The value of the text between the braces, if it is known.
    fn value(&self, expression: &str, met: &mut Met) -> Option<String> {
        let end = expression.find(|letter: char| !letter.is_alphanumeric() && letter != '_');
        let (name, operation) = expression.split_at(end.unwrap_or(expression.len()));
        let default = [":=", ":-", "="].iter().find_map(|sign| operation.strip_prefix(sign));
        let value = match self.values.get(name) {
            Some(Setting::Plain(value)) => value.replace('\n', ""),
            Some(Setting::Encrypted(_)) => return None,
            None if default.is_some() => String::new(),
            None if self.are_incomplete || name.is_empty() => return None,
            None => {
                met.undefined.insert(name.to_owned());
                String::new()
            }
        };
        match default {
            Some(default) if value.is_empty() => Some(self.in_text(default, met)),
            Some(_) => Some(value),
            None => {
                let result = operate(&value, operation);
                if result.is_none() {
                    met.unevaluated.insert((expression.to_owned(), key_hash(&value)));
                }
                result
            }
        }
    }
}

fn operate(value: &str, operation: &str) -> Option<String> {
    if let Some(range) = operation.strip_prefix(':') {
        let (start, length) = range.split_once(':').map_or((range, Ok(usize::MAX)), |it| (it.0, it.1.parse()));
        return Some(value.chars().skip(start.parse().ok()?).take(length.ok()?).collect());
    }
    match Vec::from_iter(operation.split('/'))[..] {
        [""] => Some(value.to_owned()),
        ["^^"] => Some(value.to_uppercase()),
        [",,"] => Some(value.to_lowercase()),
        _ if operation.contains(['#', '%', '$', '\\']) => None,
        ["", "", old, new] => Some(value.replace(old, new)),
        ["", old, new] => Some(value.replacen(old, new, 1)),
        _ => None,
    }
}

/// The place of the brace that closes the one with which the text begins.
fn closing_brace(text: &str) -> Option<usize> {
    const DEEPEST: usize = 16;
    let mut depth = 0;
    for (at, letter) in text.char_indices() {
        match letter {
            '{' if depth < DEEPEST => depth += 1,
            '}' if depth == 1 => return Some(at),
            _ if depth == 0 || depth == DEEPEST => return None,
            '}' => depth -= 1,
            _ => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn variables_are_replaced_as_flux_does() {
        let plain =
            [("n", "3"), ("host", "a.b.c"), ("q", "\"")].map(|(name, it)| (name.into(), Setting::Plain(it.into())));
        let mut variables = Variables { values: plain.into_iter().collect(), are_incomplete: false };
        variables.values.insert("key".into(), Setting::Encrypted("x".into()));
        for (written, expected) in [
            ("${n}", json!(3)),
            ("${q}${n}${q}", json!("3")),
            ("v${n} $n $${n} ${", json!("v3 $n ${n} ${")),
            ("${none:=${n}Gi}", json!("3Gi")),
            ("${none}", json!(null)),
            ("${host/./-} ${host//./-} ${host:2:1}", json!("a-b.c a-b-c b")),
            ("www.${key}", json!("www.${key}")),
        ] {
            let mut node = Node::from_json(&json!(written));
            let mut met = Met::default();
            variables.in_node(&mut node, &mut met);
            assert_eq!(node.to_json(), expected);
            assert_eq!(
                (met.has_unknown, met.undefined.len()),
                (written.contains("key"), usize::from(written == "${none}"))
            );
        }
    }
}
