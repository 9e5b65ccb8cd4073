//! The defaults and the validation of a CustomResourceDefinition.
//!
//! The paths of the violations are those of upstream's internal type. It moves the schema, the
//! subresources, the columns and the selectable fields to `spec` if all versions agree on them.

use clustersim_base::SortedSet;
use clustersim_fields::custom;
use serde_json::{Map, Value, json};

use crate::Edition;
use crate::intake::paths::{each_mut, part, set_defaults, take};
use crate::intake::{Check, Strategy};
use crate::print::look::Look;
use crate::validation::{Violations, dns_1035_label, dns_subdomain};

pub const DEFINITIONS: Strategy = Strategy {
    complete: |definition| drop(take(part(definition, "metadata"), "deletionGracePeriodSeconds")),
    prepare,
    check,
    ..Strategy::PLAIN
};

/// The annotation that definitions in the groups of the Kubernetes project need.
pub const APPROVAL: &str = "api-approved.kubernetes.io";
const COLUMN_TYPES: &str = "boolean,date,integer,number,string";
const COLUMN_FORMATS: &str = "byte,date,date-time,double,float,int32,int64,password";
const NO_PATH: &str = "must be a simple json path starting with .";
/// Upstream `MaxSelectableFields`.
const SELECTABLE_MAX: usize = 8;
/// Maximum number of warnings about the formats and patterns of one schema.
const WARNINGS_MAX: usize = 5;
/// A limit of the simulator. Each version is compared with all others.
const VERSIONS_MAX: usize = 200;

pub fn is_protected(group: &str) -> bool {
    ["k8s.io", "kubernetes.io"]
        .iter()
        .any(|own| group.strip_suffix(own).is_some_and(|it| it.is_empty() || it.ends_with('.')))
}

pub fn default_names(names: &mut Map<String, Value>) {
    let kind = names.get("kind").map_or("", |name| name.text("")).to_owned();
    for (field, name) in [("singular", kind.to_lowercase()), ("listKind", format!("{kind}List"))] {
        if !kind.is_empty() && names.get(field).map_or("", |name| name.text("")).is_empty() {
            names.insert(field.to_owned(), name.into());
        }
    }
}

/// Sets the defaults and the status.
fn prepare(document: &mut Value, old: Option<&Value>) {
    each_mut(document, "spec.names", &mut |names| names.as_object_mut().into_iter().for_each(default_names));
    let port = "spec.conversion.webhook.clientConfig.service.port";
    set_defaults(document, &[("spec.conversion", r#"{"strategy":"None"}"#), (port, "443")]);
    let fresh = || json!({"acceptedNames": {"kind": "", "plural": ""}, "conditions": null});
    let mut status = old.map(|old| &old["status"]).filter(|old| old.is_object()).map_or_else(fresh, Value::clone);
    let mut stored = status.list("storedVersions").to_vec();
    let storage = document.list("spec.versions").iter().find(|version| version["storage"] == true);
    stored.extend(storage.map(|version| version["name"].clone()).filter(|name| !stored.contains(name)));
    status["storedVersions"] = if stored.is_empty() { Value::Null } else { stored.into() };
    document["status"] = status;
}

/// Checks a definition that has its defaults and its status.
fn check(found: &mut Check) {
    let (new, old, spec) = (found.value, found.old, &found.value["spec"]);
    let (name, group) = (&new["metadata"]["name"], spec.text("group"));
    if !name.text("").is_empty() && name.text("") != format!("{}.{group}", spec.text("names.plural")) {
        found.invalid("metadata.name", name, "must be spec.names.plural+\".\"+spec.group");
    }
    let versions = spec.list("versions").len();
    if versions > VERSIONS_MAX {
        found.found.too_many("spec.versions", versions, VERSIONS_MAX as u64);
        return;
    }
    if old.is_none_or(|old| old["spec"] != *spec) {
        found.spec(spec);
    }
    if let Some(old) = old {
        let is_established = |it: &Value| it["type"] == "Established" && it["status"] == "True";
        let fixed = if old.list("status.conditions").iter().any(is_established) { 0 } else { 2 };
        for path in &["/spec/scope", "/spec/names/kind", "/spec/group", "/spec/names/plural"][fixed..] {
            if let Some(value) = new.pointer(path).filter(|value| old.pointer(path) != Some(value)) {
                found.invalid(&path[1..].replace('/', "."), value, "field is immutable");
            }
        }
    }
    found.stored_versions(&new["status"]["storedVersions"], spec.list("versions"));
    let approval = &new["metadata"]["annotations"][APPROVAL];
    if is_protected(group) && old.is_none_or(|old| old["metadata"]["annotations"][APPROVAL] != *approval) {
        found.approval(approval);
    }
}

impl Check<'_> {
    fn invalid(&mut self, field: &str, value: &Value, why: &str) {
        self.found.invalid(field, value.clone(), why);
    }

    /// Reports a text that is missing. Returns whether it is present.
    fn is_given(&mut self, field: &str, value: &Value, why: &str) -> bool {
        if value.text("").is_empty() {
            self.found.required(field, why);
        }
        !value.text("").is_empty()
    }

    fn choice(&mut self, field: &str, value: &Value, allowed: &[&str]) {
        if self.is_given(field, value, "") && !allowed.contains(&value.text("")) {
            self.found.unsupported(field, value.clone(), allowed);
        }
    }

    fn label(&mut self, field: &str, value: &Value) {
        self.found.check_text(field, value.text(""), dns_1035_label);
    }

    fn spec(&mut self, spec: &Value) {
        let (group, versions) = (&spec["group"], spec.list("versions"));
        if self.is_given("spec.group", group, "") {
            let no_dot =
                || (!group.text("").contains('.')).then(|| "should be a domain with at least one dot".to_owned());
            dns_subdomain(group.text(""))
                .or_else(no_dot)
                .into_iter()
                .for_each(|why| self.invalid("spec.group", group, &why));
        }
        self.choice("spec.scope", &spec["scope"], &["Cluster", "Namespaced"]);
        let shared = ["schema", "subresources", "additionalPrinterColumns", "selectableFields"]
            .map(|part| versions.windows(2).all(|pair| pair[0][part] == pair[1][part]).then_some(part));
        let is_shared = |part: &str| shared.contains(&Some(part));
        for (nth, version) in versions.iter().enumerate() {
            if !version["schema"]["openAPIV3Schema"].is_object() {
                self.found.required(format!("spec.versions[{nth}].schema.openAPIV3Schema"), "");
            }
        }
        for (nth, version) in versions.iter().enumerate() {
            let at = format!("spec.versions[{nth}]");
            self.label(&format!("{at}.name"), &version["name"]);
            if version["deprecationWarning"].is_string() && version["deprecated"] != true {
                let why = "can only be set for deprecated versions";
                self.invalid(&format!("{at}.deprecationWarning"), &version["deprecationWarning"], why);
            }
            self.parts(version, &at, &|part| !is_shared(part));
        }
        let names = Value::from_iter(versions.iter().map(|version| version.text("name")));
        if names.list("").iter().map(|name| name.text("")).collect::<SortedSet<_>>().len() < versions.len() {
            self.invalid("spec.versions", &names, "must contain unique version names");
        }
        if versions.iter().filter(|version| version["storage"] == true).count() != 1 {
            let shown = if versions.is_empty() { &Value::Null } else { &names };
            self.invalid("spec.versions", shown, "must have exactly one version marked as storage version");
        }
        versions.first().into_iter().for_each(|first| self.label("spec.version", &first["name"]));
        self.names(&spec["names"]);
        versions.first().into_iter().for_each(|first| self.parts(first, "spec", &is_shared));
        self.conversion(&spec["conversion"]);
        if spec["preserveUnknownFields"] == true {
            let why = "cannot set to true, set x-kubernetes-preserve-unknown-fields to true in spec.versions[*].schema instead";
            self.invalid("spec.preserveUnknownFields", &true.into(), why);
        }
    }

    fn names(&mut self, names: &Value) {
        let fields =
            ["plural", "singular", "kind", "listKind"].map(|field| (format!("spec.names.{field}"), &names[field]));
        let present = fields.each_ref().map(|(at, name)| self.is_given(at, name, ""));
        for (nth, (at, name)) in fields.iter().enumerate().filter(|(nth, _)| present[*nth]) {
            if nth < 2 {
                self.label(at, name);
            } else if let Some(why) = kind_name(name.text("")) {
                self.invalid(at, name, &why);
            }
        }
        let list = |found: &mut Check, field: &str| {
            for (nth, name) in names[field].list("").iter().enumerate() {
                found.label(&format!("spec.names.{field}[{nth}]"), name);
            }
        };
        list(self, "shortNames");
        if present[2] && names["kind"] == names["listKind"] {
            self.invalid("spec.names.listKind", &names["listKind"], "kind and listKind may not be the same");
        }
        list(self, "categories");
    }

    /// Checks the parts of a version that `is_wanted` accepts.
    fn parts(&mut self, version: &Value, at: &str, is_wanted: &dyn Fn(&str) -> bool) {
        let schema = &version["schema"]["openAPIV3Schema"];
        if is_wanted("schema") && schema.is_object() {
            let path = format!("{at}.{}.openAPIV3Schema", if at == "spec" { "validation" } else { "schema" });
            if version["subresources"]["status"].is_object()
                && let Some(keyword) =
                    ["allOf", "anyOf", "not", "oneOf", "default"].iter().find(|it| !schema[it].is_null())
            {
                let why = "is not allowed at the root of the schema if the status subresource is enabled";
                self.invalid(&path, &Value::from(*keyword), why);
            }
            let review = custom::review(schema, &path);
            self.found.extend(review.violations);
            let formats = review.unknown_formats.iter().map(|format| format!("unrecognized format \"{format:.100}\""));
            let patterns = review
                .unchecked_patterns
                .iter()
                .map(|it| format!("the simulator does not check the pattern {it:.100}"));
            let new: Vec<String> = formats.chain(patterns).take(WARNINGS_MAX).collect();
            self.warnings.extend(new.into_iter().filter(|it| !self.warnings.contains(it)).collect::<Vec<_>>());
        }
        if is_wanted("subresources") && version["subresources"]["scale"].is_object() {
            self.scale(&version["subresources"]["scale"], &format!("{at}.subresources.scale"));
        }
        if is_wanted("additionalPrinterColumns") {
            for (nth, column) in version.list("additionalPrinterColumns").iter().enumerate() {
                self.column(column, &format!("{at}.additionalPrinterColumns[{nth}]"));
            }
        }
        let (selectable, path) = (version.list("selectableFields"), format!("{at}.selectableFields"));
        if !is_wanted("selectableFields") || selectable.is_empty() {
            return;
        }
        // Fields that all versions share have no schema beside them, unless that is shared too.
        if at == "spec" && !is_wanted("schema") && self.write.edition >= Edition::Fourth {
            self.invalid(&path, &"".into(), "may only be set when validations.schema is included");
        } else {
            self.selectable(selectable, schema, &path);
        }
    }

    fn scale(&mut self, scale: &Value, at: &str) {
        for (field, roots, place) in [
            ("specReplicasPath", &[".spec."][..], ".spec"),
            ("statusReplicasPath", &[".status."], ".status"),
            ("labelSelectorPath", &[".spec.", ".status."], "either .spec or .status"),
        ] {
            let (at, path) = (format!("{at}.{field}"), &scale[field]);
            if path.text("").is_empty() {
                if roots.len() == 1 {
                    self.found.required(at, "");
                }
            } else if !path.text("").starts_with('.') {
                self.invalid(&at, path, NO_PATH);
            } else if !roots.iter().any(|root| path.text("").starts_with(root)) {
                self.invalid(&at, path, &format!("should be a json path under {place}"));
            }
        }
    }

    fn column(&mut self, column: &Value, at: &str) {
        self.is_given(&format!("{at}.name"), &column["name"], "");
        self.is_given(&format!("{at}.type"), &column["type"], &format!("must be one of {COLUMN_TYPES}"));
        for (field, allowed) in [("type", COLUMN_TYPES), ("format", COLUMN_FORMATS)] {
            if !column[field].text("").is_empty() && allowed.split(',').all(|it| column[field] != it) {
                self.invalid(&format!("{at}.{field}"), &column[field], &format!("must be one of {allowed}"));
            }
        }
        let (at, path) = (format!("{at}.JSONPath"), &column["jsonPath"]);
        if self.is_given(&at, path, "") && !path.text("").starts_with('.') {
            self.invalid(&at, path, NO_PATH);
        }
    }

    fn selectable(&mut self, fields: &[Value], schema: &Value, at: &str) {
        let mut seen = SortedSet::new();
        for (nth, field) in fields.iter().enumerate() {
            let (at, path) = (format!("{at}[{nth}].jsonPath"), &field["jsonPath"]);
            if !self.is_given(&at, path, "") {
                continue;
            }
            let Some(names) = path.text("").strip_prefix('.') else {
                self.invalid(&at, path, &format!("is an invalid path: expected [ or . but got: {}", path.text("")));
                continue;
            };
            match names.split('.').try_fold(schema, custom::of_key) {
                None => self.invalid(&at, path, "is an invalid path: does not refer to a valid field"),
                Some(_) if names.starts_with("metadata.") => {
                    self.invalid(&at, path, "must not point to fields in metadata")
                }
                Some(own) if !["string", "boolean", "integer"].contains(&own.text("type")) => {
                    let why = "must point to a field of type string, boolean or integer. Enum string fields and \
                               strings with formats are allowed.";
                    self.invalid(&at, path, why);
                }
                Some(_) if !seen.insert(names) => self.found.duplicate(at, path.clone()),
                Some(_) => {}
            }
        }
        if seen.len() > SELECTABLE_MAX {
            self.found.too_many(at, seen.len(), SELECTABLE_MAX as u64);
        }
    }

    fn conversion(&mut self, conversion: &Value) {
        self.choice("spec.conversion.strategy", &conversion["strategy"], &["None", "Webhook"]);
        let webhook = &conversion["webhook"];
        for (field, is_given, why) in [
            ("webhookClientConfig", webhook["clientConfig"].is_object(), "required when strategy is set to Webhook"),
            ("conversionReviewVersions", !webhook.list("conversionReviewVersions").is_empty(), ""),
        ] {
            let at = format!("spec.conversion.{field}");
            match (conversion["strategy"] == "Webhook", is_given) {
                (true, false) => self.found.required(&at, why),
                (false, true) => {
                    self.found.forbidden(&at, "should not be set when strategy is not set to Webhook");
                }
                (true, true) | (false, false) => {}
            }
        }
        let (at, client) = ("spec.conversion.webhookClientConfig", &webhook["clientConfig"]);
        if conversion["strategy"] != "Webhook" || !client.is_object() || self.write.edition < Edition::Fourth {
            return;
        }
        if client["url"].is_null() == client["service"].is_null() {
            self.found.required(at, "exactly one of url or service is required");
        } else if client["service"].is_object() {
            self.is_given(&format!("{at}.service.name"), &client["service"]["name"], "");
            self.is_given(&format!("{at}.service.namespace"), &client["service"]["namespace"], "");
        }
    }

    fn stored_versions(&mut self, stored: &Value, versions: &[Value]) {
        let at = "status.storedVersions";
        if stored.list("").is_empty() {
            return self.invalid(at, stored, "must have at least one stored version");
        }
        for version in versions.iter().filter(|it| it["storage"] == true && !stored.list("").contains(&it["name"])) {
            self.invalid(at, stored, &format!("must have the storage version {}", version.text("name")));
        }
        for (nth, name) in stored.list("").iter().enumerate() {
            if versions.iter().all(|version| version["name"] != *name) {
                let why = format!(
                    "missing from spec.versions; {0} was previously a storage version, and must remain in spec.versions \
                     until a storage migration ensures no data remains persisted in {0} and removes {0} from \
                     status.storedVersions",
                    name.text("")
                );
                self.invalid(&format!("{at}[{nth}]"), name, &why);
            }
        }
    }

    fn approval(&mut self, approval: &Value) {
        let at = format!("metadata.annotations[{APPROVAL}]");
        let need = format!("protected groups must have approval annotation \"{APPROVAL}\"");
        let see = "see https://github.com/kubernetes/enhancements/pull/1111";
        let is_valid = approval.text("").starts_with("unapproved") || approval.text("").contains("://");
        if self.is_given(&at, approval, &format!("{need}, {see}")) && !is_valid {
            self.invalid(
                &at,
                approval,
                &format!("{need} with either a URL or a reason starting with \"unapproved\", {see}"),
            );
        }
    }
}

/// The reason if a text is not the name of a kind.
pub fn kind_name(name: &str) -> Option<String> {
    let why = dns_1035_label(&name.to_ascii_lowercase())?;
    Some(format!("may have mixed case, but should otherwise match: {why}"))
}
