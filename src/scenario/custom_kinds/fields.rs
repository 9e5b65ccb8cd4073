//! The fields in the `spec` of well-known custom kinds, for inputs without their CRD.
//!
//! A line of `fields.txt` has the name of a type and its fields, as `NAME[!][:SHAPE][=TYPE]`. `!`
//! marks a required field. A shape is the first letter of a JSON Schema type, `m` for a map of
//! strings, or the allowed values with `|` before each. A kind's type is `GROUP/VERSION/kind`, and
//! a list has the type of its items. The line `groups` has the API groups of all public projects.

use std::sync::LazyLock;

use clustersim_base::SortedMap;
use clustersim_objects::print::look::Look;
use serde_json::{Value, json};

static TYPES: LazyLock<SortedMap<&str, &str>> =
    LazyLock::new(|| include_str!("fields.txt").lines().filter_map(|line| line.split_once(' ')).collect());

/// How a field differs from the published CRD.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Mismatch {
    /// It has the nearest valid name.
    Unknown(Option<String>),
    Missing,
    Expected(String),
}

/// The keys are paths without positions in lists.
pub type Mismatches = SortedMap<String, Mismatch>;

struct Field {
    name: &'static str,
    is_required: bool,
    shape: &'static str,
    type_name: &'static str,
}

fn fields_of(type_name: &str) -> Option<Vec<Field>> {
    let parse = |written: &'static str| {
        let (rest, type_name) = written.split_once('=').unwrap_or((written, ""));
        let (name, shape) = rest.split_once(':').unwrap_or((rest, ""));
        Field { name: name.trim_end_matches('!'), is_required: name.ends_with('!'), shape, type_name }
    };
    Some(TYPES.get(type_name)?.split(' ').map(parse).collect())
}

impl Field {
    /// What the value should be, if it is something else.
    fn expected(&self, value: &Value) -> Option<String> {
        // A variable or an encrypted value may stand for anything.
        if value.text("").contains("${") || value.text("").starts_with("ENC[") {
            return None;
        } else if let Some(choices) = self.shape.strip_prefix('|') {
            return choices
                .split('|')
                .all(|choice| value != choice)
                .then(|| format!("one of {}", choices.replace('|', ", ")));
        }
        let (fits, expected) = match self.shape {
            "a" => (value.is_array(), "a list"),
            "b" => (value.is_boolean(), "a boolean"),
            "i" | "n" => (value.is_number(), "a number"),
            "m" => (
                value.as_object().is_some_and(|map| map.values().all(|it| it.is_string() || it.is_null())),
                "a map of strings",
            ),
            "o" => (value.is_object(), "a map"),
            "s" => (value.is_string(), "a string"),
            _ => return None,
        };
        (!fits).then(|| expected.to_owned())
    }
}

pub fn has_group(group: &str) -> bool {
    TYPES["groups"].split(' ').any(|known| known == group)
}

/// The versions of a kind, each with the name of its type.
fn versions(group: &str, kind: &str) -> impl Iterator<Item = (&'static str, &'static str)> {
    let ending = format!("/{}", kind.to_lowercase());
    TYPES
        .keys()
        .filter_map(move |name| Some((name.strip_prefix(group)?.strip_prefix('/')?.strip_suffix(&ending)?, *name)))
}

/// The fields that don't fit the published CRD. Another release of it may take them.
pub fn mismatches(object: &Value) -> Mismatches {
    let kind = format!("{}/{}", object.text("apiVersion"), object.text("kind").to_lowercase());
    let mut found = Mismatches::new();
    check(&json!({ "spec": object["spec"] }), &kind, "", &mut found);
    if !TYPES.contains_key(kind.as_str()) {
        let group = kind.split('/').next().unwrap_or_default();
        let known = Vec::from_iter(versions(group, object.text("kind")).map(|(version, _)| version));
        if !known.is_empty() {
            found.insert("apiVersion".to_owned(), Mismatch::Expected(format!("one of {}", known.join(", "))));
        }
    }
    found
}

fn check(value: &Value, type_name: &str, path: &str, found: &mut Mismatches) {
    let Some(fields) = fields_of(type_name) else { return };
    for item in value.list("") {
        check(item, type_name, path, found);
    }
    for field in fields.iter().filter(|field| field.is_required && value.is_object() && value[field.name].is_null()) {
        found.insert(format!("{path}{}", field.name), Mismatch::Missing);
    }
    for (key, inner) in value.pairs("").into_iter().filter(|(_, inner)| !inner.is_null()) {
        let Some(field) = fields.iter().find(|field| field.name == key) else {
            let nearest = clustersim_manifest::nearest(key, fields.iter().map(|field| field.name));
            found.insert(format!("{path}{key}"), Mismatch::Unknown(nearest));
            continue;
        };
        match field.expected(inner) {
            Some(expected) => _ = found.insert(format!("{path}{key}"), Mismatch::Expected(expected)),
            None => check(inner, field.type_name, &format!("{path}{key}."), found),
        }
    }
}

#[cfg(test)]
mod tests {
    use clustersim_base::SortedSet;

    use super::*;
    use crate::custom_kinds::SHIPPED;

    #[test]
    fn names_types_values_and_versions_are_compared() {
        let spec = json!({
            "values": { "any": 1 }, "dependsOn": [{ "name": "a" }, { "name": "b", "namspace": "c" }], "empty": null,
            "suspend": "true", "maxHistory": "${n}", "driftDetection": { "mode": "on" },
        });
        let mut release = json!({ "apiVersion": "helm.toolkit.fluxcd.io/v2", "kind": "HelmRelease", "spec": spec });
        let expected = [
            ("spec.dependsOn.namspace", Mismatch::Unknown(Some("namespace".into()))),
            ("spec.driftDetection.mode", Mismatch::Expected("one of enabled, warn, disabled".into())),
            ("spec.interval", Mismatch::Missing),
            ("spec.suspend", Mismatch::Expected("a boolean".into())),
        ];
        assert_eq!(Vec::from_iter(mismatches(&release)), expected.map(|(path, it)| (path.to_owned(), it)));
        release["apiVersion"] = "helm.toolkit.fluxcd.io/v9".into();
        assert_eq!(Vec::from_iter(mismatches(&release).into_keys()), ["apiVersion"]);
        release["apiVersion"] = "example.com/v2".into();
        assert!(mismatches(&release).is_empty());
    }

    fn add_leaves(type_name: &str, path: &str, all: &mut SortedSet<String>) {
        match fields_of(type_name) {
            Some(fields) => fields.iter().for_each(|it| add_leaves(it.type_name, &format!("{path}.{}", it.name), all)),
            None => _ = all.insert(path[1..].to_owned()),
        }
    }

    /// The paths of a kind, in all its versions.
    fn leaves(qualified: &str) -> SortedSet<String> {
        let (kind, group) = qualified.split_once('.').unwrap();
        let mut all = SortedSet::new();
        // The catalogue has the HelmRelease of Flux 1 in the group of Flux 2.
        for (_, name) in versions(group, kind).filter(|(version, _)| (kind, *version) != ("HelmRelease", "v1")) {
            add_leaves(name, "", &mut all);
        }
        all
    }

    #[test]
    fn each_field_of_flux_and_argo_cd_has_a_class() {
        for (kind, row) in SHIPPED.iter().filter(|(_, row)| row.is_pointer()) {
            let all = leaves(kind);
            let without = Vec::from_iter(all.iter().filter(|path| row.class_of(path).is_none()));
            assert!(all.len() > 5 && without.is_empty(), "{kind} has no class for {without:?}");
        }
    }

    #[test]
    fn each_field_of_a_row_is_in_the_published_crd() {
        for (kind, row) in SHIPPED.iter().filter(|(kind, _)| !leaves(kind).is_empty()) {
            let kinds = SHIPPED.iter().filter(|(_, other)| std::sync::Arc::ptr_eq(row, other));
            let all = Vec::from_iter(kinds.flat_map(|(kind, _)| leaves(kind)).map(|leaf| leaf + "."));
            for field in row.classes.keys().map(|field| format!("{field}.")).filter(|it| it.starts_with("spec.")) {
                assert!(all.iter().any(|leaf| leaf.starts_with(&field) || field.starts_with(leaf)), "{kind}: {field}");
            }
        }
    }
}
