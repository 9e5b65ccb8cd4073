//! The words in which kinds state their rules for documents, and the rules that kinds share
//! (apimachinery `api/validation`, `meta/v1/validation`).

use std::ops::{Deref, RangeInclusive};

use clustersim_base::{KubernetesVersion, ReleaseRule, SortedSet};
use serde::Deserialize;
use serde_json::Value;

use super::paths::{each, join};
use crate::imported::may_equal;
use crate::print::look::Look;
use crate::validation::{IMMUTABLE, PORT_RANGE, Violation, Violations, label_value, port_name, qualified_name};
use crate::{Edition, Kind, Requirement};

/// A value of a document that is being checked. All paths are relative to it. Parameters named
/// `paths` have the syntax of [`paths`](super::paths), and a rule passes where there is no value.
pub struct Check<'a> {
    pub write: Write<'a>,
    pub value: &'a Value,
    /// In an update, the old document. Only the root has it.
    pub old: Option<&'a Value>,
    pub(super) path: &'a str,
    pub found: &'a mut Vec<Violation>,
    pub warnings: &'a mut Vec<String>,
}

/// What all checks of one document share.
#[derive(Clone, Copy)]
pub struct Write<'a> {
    pub kind: Kind,
    /// The version in which the document was written.
    pub api_version: &'a str,
    pub release: KubernetesVersion,
    pub edition: Edition,
    /// In an update, the whole old document.
    pub stored: Option<&'a Value>,
}

impl Deref for Check<'_> {
    type Target = Value;

    fn deref(&self) -> &Value {
        self.value
    }
}

impl Check<'_> {
    /// The path of a field from the root of the document.
    pub fn path_of(&self, field: &str) -> String {
        join(self.path, field)
    }

    /// Whether the server has a rule of a later release.
    pub fn follows(&self, rule: ReleaseRule) -> bool {
        self.write.release.has(rule)
    }

    /// Applies a rule to each value at the paths.
    pub fn each(&mut self, paths: &str, rule: impl Fn(&mut Check)) {
        let write = self.write;
        each(self.value, self.path, paths, &mut |path, value| {
            rule(&mut Check { write, value, old: None, path, found: self.found, warnings: self.warnings });
        });
    }

    /// The last field of the paths must be set, wherever the object around it exists.
    pub fn require(&mut self, paths: &str) {
        let (objects, fields) = paths.rsplit_once('.').unwrap_or(("", paths));
        self.each(objects, |object| {
            fields.split('|').for_each(|field| object.require_if(!object.has(field) || object[field] == "", field, ""));
        });
    }

    pub fn require_if(&mut self, is_missing: bool, field: &str, why: &str) {
        self.found.require_if(is_missing, self.path_of(field), why);
    }

    pub fn forbid_if(&mut self, is_wrong: bool, field: &str, why: &str) {
        if is_wrong {
            self.found.forbidden(self.path_of(field), why);
        }
    }

    /// The message quotes the field's value, unless that is an object, which may be confidential.
    pub fn refuse_if(&mut self, is_wrong: bool, field: &str, why: &str) {
        if is_wrong {
            let value = self.value.at(field);
            self.found.invalid(self.path_of(field), if value.is_object() { "".into() } else { value.clone() }, why);
        }
    }

    /// `rule` returns the reason why a text is invalid.
    pub fn format(&mut self, paths: &str, rule: fn(&str) -> Option<String>) {
        self.each(paths, |text| _ = text.value.as_str().inspect(|value| text.found.check_text(text.path, value, rule)));
    }

    pub fn range(&mut self, paths: &str, range: RangeInclusive<i64>, why: &str) {
        self.each(paths, |number| number.refuse_if(number.as_i64().is_some_and(|it| !range.contains(&it)), "", why));
    }

    pub fn one_of(&mut self, paths: &str, allowed: &[&str]) {
        self.each(paths, |text| {
            if !allowed.iter().any(|choice| text.value == choice) {
                text.found.unsupported(text.path, text.value.clone(), allowed);
            }
        });
    }

    /// A port's number or name.
    pub fn port(&mut self, paths: &str) {
        self.range(paths, 1..=65_535, PORT_RANGE);
        self.format(paths, port_name);
    }

    /// No two elements of a list may agree in all of these fields.
    pub fn unique(&mut self, list: &str, fields: &[&str]) {
        let mut seen = SortedSet::new();
        for (number, item) in self.value.list(list).iter().enumerate() {
            let identity = fields.iter().map(|field| item.plain(field)).collect::<Vec<_>>().join(", ");
            if !seen.insert(identity.clone()) {
                self.found.duplicate(format!("{}[{number}]", self.path_of(list)), identity);
            }
        }
    }

    /// How many of these fields are set.
    pub fn count(&self, fields: &[&str]) -> usize {
        fields.iter().filter(|field| self.has(field)).count()
    }

    pub fn is_changed(&self, field: &str) -> bool {
        self.old.is_some_and(|old| !may_equal(old.at(field), self.at(field)))
    }

    /// An update must not change the field.
    pub fn fixed(&mut self, field: &str) {
        self.refuse_if(self.is_changed(field), field, IMMUTABLE);
    }

    pub fn labels(&mut self, field: &str) {
        for (key, value) in self.value.pairs(field) {
            self.found.check_text(self.path_of(field), key, qualified_name);
            self.found.check_text(self.path_of(field), value.text(""), label_value);
        }
    }

    pub fn label_selector(&mut self, paths: &str) {
        self.each(paths, |selector| {
            selector.labels("matchLabels");
            selector.requirements("matchExpressions[]");
            selector.format("matchExpressions[].values[]", label_value);
        });
    }

    /// The key and the number of values of the requirements in selectors of labels or nodes.
    pub fn requirements(&mut self, paths: &str) {
        self.each(paths, |check| {
            Requirement::deserialize(check.value).into_iter().for_each(|it| it.validate(check.path, check.found));
            check.format("key", qualified_name);
        });
    }

    /// Owners and finalizers.
    pub(super) fn metadata(&mut self) {
        let (path, owners) = ("metadata.ownerReferences", self.value.list("metadata.ownerReferences"));
        for owner in owners {
            let version = owner.text("apiVersion");
            if version.matches('/').count() > 1 || version.ends_with('/') {
                self.found.invalid(join(path, "apiVersion"), version, "version must not be empty");
            }
            for (field, name) in [("apiVersion", "version"), ("kind", "kind"), ("name", "name"), ("uid", "uid")] {
                if owner.text(field).is_empty() {
                    self.found.invalid(join(path, field), "", &format!("{name} must not be empty"));
                }
            }
        }
        let controllers = owners.iter().filter(|owner| owner.flag("controller"));
        let names: Vec<String> = controllers.map(|it| format!("{}/{}", it.text("kind"), it.text("name"))).collect();
        if let [first, second, ..] = &names[..] {
            let why = "Only one reference can have Controller set to true. Found \"true\" in references for";
            self.refuse_if(true, path, &format!("{why} {first} and {second}"));
        }
        let (path, finalizers) = ("metadata.finalizers", self.value.list("metadata.finalizers"));
        for (number, name) in finalizers.iter().filter_map(Value::as_str).enumerate() {
            let is_known = name.contains('/') || ["kubernetes", "orphan", "foregroundDeletion"].contains(&name);
            if let Some(why) = qualified_name(name) {
                self.found.invalid(path, name, &why);
            } else if !is_known && !self.write.kind.is_custom() {
                let why = "name is neither a standard finalizer name nor is it fully qualified";
                self.found.invalid(format!("{path}[{number}]"), name, why);
            } else if !is_known && self.write.stored.is_none_or(|old| old.list(path).iter().all(|it| it != name)) {
                let with_path = if name.contains('.') { " including a path (/)" } else { "" };
                self.warnings.push(format!(
                    "{path}: {name:?}: prefer a domain-qualified finalizer name{with_path} to avoid accidental \
                     conflicts with other finalizer writers"
                ));
            }
        }
        let has_both = ["orphan", "foregroundDeletion"].iter().all(|name| finalizers.iter().any(|it| it == name));
        self.refuse_if(has_both, path, "finalizer orphan and foregroundDeletion cannot be both set");
    }

    /// The selector, and the counts in the status.
    pub(super) fn workload(&mut self) {
        self.label_selector("spec.selector");
        let is_empty = self.at("spec.selector").as_object().is_some_and(|fields| fields.is_empty());
        let why = format!("empty selector is invalid for {}", self.write.kind.name().to_lowercase());
        self.refuse_if(is_empty && self.write.kind.always_restarts(), "spec.selector", &why);
        let most = self.int("status.replicas");
        let counts = "status.updatedReplicas|readyReplicas|availableReplicas";
        self.range(counts, i64::MIN..=most, "cannot be greater than status.replicas");
    }
}
