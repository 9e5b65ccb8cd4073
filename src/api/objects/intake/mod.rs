//! The one way from a document to an object, for manifests, steps, what-ifs and REST clients.
//!
//! An [`Intake`] takes the steps of a real API server:
//!
//! 1. [`Intake::decode`] removes unknown fields and refuses values of a wrong type.
//! 2. [`Intake::read`] converts the document to the stored version, gives it its normal form
//!    (`form`) and its defaults, restores what a client cannot change, checks it, and makes an
//!    object of it. Enumerations and ranges come from the table of fields (`values`) or from the
//!    schema of a custom resource (`custom`), with its rules in CEL. All else comes from the
//!    [`Strategy`] in the file of the kind.
//! 3. [`validate`] checks the object.
//!
//! [`Intake::accept`] takes all three steps. The API server takes them one by one, because
//! admission comes before the last.
//!
//! Releases differ mostly in steps 1 and 2: in their fields, in the fields that a feature gate
//! drops ([`gates`]), and in the rules that ask [`Check::follows`].
//!
//! A rule belongs to step 3 if simulated components rely on it. Only that step runs for their
//! writes, which are typed already. The defaults and rules of step 2 concern fields that no
//! component reads. A run therefore keeps a valid manifest as it was written, which keeps its size
//! and template hash, and can also simulate an object that breaks only such rules.

mod addresses;
mod check;
mod custom;
mod form;
pub mod gates;
pub mod paths;
mod status;
mod strategy;
mod values;

pub use addresses::{lenient_address, lenient_network};
pub use check::{Check, Write};
use clustersim_base::{KubernetesVersion, Time};
use clustersim_fields::Schema;
use clustersim_fields::check::{WrongType, prune};
pub(crate) use form::drop_nulls;
pub use form::normalize;
use paths::{each_mut, part, put, set_defaults, take};
use serde_json::Value;
pub use strategy::{Conversion, Strategy};
pub use values::{SECONDS_MAX, is_limit};

use crate::Edition;
use crate::imported::INVENTED_UID;
use crate::kinds::data::definition::open_api;
use crate::meta::CORRECTIONS;
use crate::pod::strategy::{check_template, complete_spec};
use crate::print::look::Look;
use crate::validation::{Flaw, IMMUTABLE, Violation, Violations, validate};
use crate::{Kind, Object, cel};

/// The fields of the metadata that only the server sets.
const OF_SERVER: [&str; 6] =
    ["uid", "creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds", "generation", "resourceVersion"];

/// A write of one object.
#[derive(Clone, Copy)]
pub struct Intake<'a> {
    kind: Kind,
    release: KubernetesVersion,
    /// For a custom resource: the element of `spec.versions` in its definition, if that is known.
    version: Option<&'a Value>,
    /// For an update: the stored object, and its document as clients see it.
    pub old: Option<(&'a Object, &'a Value)>,
    /// Whether the write goes to the subresource `status`.
    pub is_of_status: bool,
    /// Older journals have writes that later rules would refuse. The first edition has no CEL.
    pub edition: Edition,
}

/// The result of an [`Intake`].
#[derive(Default)]
pub struct Reading {
    /// The object, without the defaults of its type. Invalid values that the type cannot hold are
    /// replaced. If there is no object, there is a violation.
    pub object: Option<Object>,
    /// An update has only those that the old version did not have.
    pub violations: Vec<Violation>,
    /// Whether a component would misread the object, because it breaks [`Strategy::essentials`].
    pub is_unusable: bool,
    /// The paths of the fields that [`Intake::accept`] has removed.
    pub unknown_fields: Vec<String>,
    /// The texts of `Warning` headers.
    pub warnings: Vec<String>,
    /// Says which rules of a custom resource are assumed to hold, and why.
    pub unevaluated: Vec<String>,
}

impl<'a> Intake<'a> {
    /// The creation of an object. For a custom resource, `version` is the element of
    /// `spec.versions` that the document names. If it lists no fields, the simulator's own schema
    /// of the kind applies, if there is one.
    pub fn new(kind: Kind, version: Option<&'a Value>, release: KubernetesVersion) -> Intake<'a> {
        let is_meant =
            |own: &&Value| version.is_some_and(|it| it["name"] == own["name"] && !open_api(it).has("properties"));
        Intake {
            kind,
            release,
            version: (kind.strategy().versions)().iter().find(is_meant).or(version),
            old: None,
            is_of_status: false,
            edition: Edition::default(),
        }
    }

    /// Decodes, completes and validates the document of a new object.
    pub fn accept(&self, mut document: Value) -> Reading {
        let decoded = self.decode(&mut document);
        let mut reading = self.read(&mut document);
        match decoded {
            Ok(unknown) => reading.unknown_fields = unknown,
            Err(WrongType { path, message }) => reading.violations.add(Flaw::TypeInvalid, path, message),
        }
        if let Some(mut created) = reading.object.clone() {
            created.set_all_defaults();
            created.prepare_create(Time::ZERO);
            reading.violations = merged(validate(&created), &reading.violations);
        }
        reading
    }

    /// Reads the result of a patch or of `kubectl apply`, which is `new`. The API server takes the
    /// last step when the write arrives.
    pub fn update(&self, old: &Object, new: &Object) -> Reading {
        Intake { old: Some((old, &self.document_of(old))), ..*self }.read(&mut self.document_of(new))
    }

    /// The violations of [`Intake::update`] that are due to the change, not to `new` itself.
    pub fn forbidden_changes(&self, old: &Object, new: &Object) -> Vec<Violation> {
        let (mut violations, new) = (self.update(old, new).violations, self.document_of(new));
        let own = self.check(new.text("apiVersion"), &new, &mut new.clone(), Some(&new), &[]).violations;
        // An import knows only some fields of the objects that it invents.
        let known = old.meta().uid.starts_with(INVENTED_UID).then(|| old.to_json());
        violations.retain(|it| !own.contains(it) && known.as_ref().is_none_or(|known| known.has(&it.path)));
        violations
    }

    fn document_of(&self, object: &Object) -> Value {
        let mut document = object.to_json();
        self.version.inspect(|version| clustersim_fields::custom::set_defaults(open_api(version), &mut document));
        complete(self.kind, self.release, &mut document);
        document
    }

    /// Removes the unknown fields, and returns their paths.
    pub fn decode(&self, document: &mut Value) -> Result<Vec<String>, WrongType> {
        if let Some(version) = self.version {
            let decoded = clustersim_fields::custom::decode(open_api(version), document);
            return decoded.map_err(|message| WrongType { path: String::new(), message });
        }
        let schema = Schema::of_kind_in(self.release, document.text("apiVersion"), self.kind.name());
        schema.map_or(Ok(Vec::new()), |schema| prune(schema, document))
    }

    /// Turns a decoded document into the one that is stored, checks it, and makes an object of it.
    pub fn read(&self, document: &mut Value) -> Reading {
        let (kind, shown) = (self.kind, self.old.map(|(_, shown)| shown));
        let api_version = document.text("apiVersion").to_owned();
        if let Some(other) = kind.strategy().other_version.filter(|other| other.api_version == api_version) {
            Schema::of_kind_in(self.release, other.api_version, kind.name())
                .inspect(|schema| normalize(schema, document));
            put(document, "apiVersion", kind.api_version().into());
            (other.to_stored)(document, shown.unwrap_or(&Value::Null));
        }
        if self.edition >= Edition::Fourth {
            gates::drop_disabled(kind, self.release, document, shown);
        }
        complete(kind, self.release, document);
        drop_repeated_owners(document);
        let mut violations = keep_server_fields(part(document, "metadata"), shown);
        self.prepare(document, shown);
        let mut held = match self.old {
            Some((old, shown)) if kind.number().is_some() => without_view(document, shown, &old.to_json()),
            _ => document.clone(),
        };
        // The objects of a scenario or a dump may have violations already.
        let known = shown.map(|shown| self.check(&api_version, shown, &mut shown.clone(), Some(shown), &[]).violations);
        let mut reading = self.check(&api_version, document, &mut held, shown, &known.unwrap_or_default());
        if self.edition >= Edition::Second {
            self.check_expressions(document, shown, &mut reading);
        }
        violations.append(&mut reading.violations);
        take(part(&mut held, "metadata"), CORRECTIONS);
        simplify(kind, &mut held);
        let object = Object::from_json_as(kind, held);
        if let (Err(why), true) = (&object, violations.is_empty()) {
            violations.add(Flaw::Invalid, "spec", why);
        }
        Reading { object: object.ok(), violations, ..reading }
    }

    /// Applies the rules of a custom resource, or checks the expressions in an object. Those that
    /// the old version has may stay.
    fn check_expressions(&self, document: &Value, old: Option<&Value>, reading: &mut Reading) {
        if let Some(version) = self.version {
            return cel::rules::validate(open_api(version), document, old, reading);
        }
        let (kind, api_version) = (self.kind, self.kind.api_version());
        let is_structural = !reading.violations.iter().any(|violation| violation.path.contains("openAPIV3Schema"));
        let review = |value: &Value| {
            let (mut found, warnings) = (Vec::new(), &mut Vec::new());
            if kind == Kind::DEFINITION && is_structural && self.edition >= Edition::Third {
                found = cel::rules::review(&value["spec"]);
            } else if kind.group() == "admissionregistration.k8s.io" {
                cel::admission::review(&mut self.root(api_version, value, None, &mut found, warnings));
            }
            found
        };
        let found = review(document);
        let known = old.filter(|_| !found.is_empty()).map(review).unwrap_or_default();
        reading.violations.extend(found.into_iter().filter(|violation| !known.contains(violation)));
    }

    /// Restores the parts that this write cannot change.
    fn prepare(&self, document: &mut Value, shown: Option<&Value>) {
        let strategy = self.kind.strategy();
        if let (true, Some(shown)) = (self.is_of_status, shown) {
            let (status, mut metadata) = (take(document, "status"), take(document, "metadata"));
            strategy
                .kept_by_status
                .iter()
                .for_each(|field| put(&mut metadata, field, shown["metadata"][field].clone()));
            *document = shown.clone();
            put(document, "status", status);
            return put(document, "metadata", metadata);
        }
        let has_status = match stored_schema(self.kind, self.release).map(Schema::resolved) {
            Some(Schema::Object(shape)) => shape.field("status").is_some(),
            _ => self.version.is_some_and(|version| version.has("subresources.status")),
        };
        if has_status && (shown.is_some() || !strategy.is_created_with_status) {
            put(document, "status", shown.map(|shown| shown["status"].clone()).unwrap_or_default());
        }
        (strategy.prepare)(document, shown);
    }

    /// The check of a whole document.
    fn root<'c>(
        &self,
        api_version: &'c str,
        value: &'c Value,
        old: Option<&'c Value>,
        found: &'c mut Vec<Violation>,
        warnings: &'c mut Vec<String>,
    ) -> Check<'c> {
        let write = Write { kind: self.kind, api_version, release: self.release, edition: self.edition, stored: old };
        Check { write, value, old, path: "", found, warnings }
    }

    /// Finds the violations of `value` that are not `known`, and replaces the invalid values in
    /// `held`, which will become the object.
    fn check(
        &self,
        api_version: &str,
        value: &Value,
        held: &mut Value,
        old: Option<&Value>,
        known: &[Violation],
    ) -> Reading {
        let (kind, strategy) = (self.kind, self.kind.strategy());
        let mut reading = Reading::default();
        let (found, warnings) = (&mut reading.violations, &mut reading.warnings);
        let mut check = self.root(api_version, value, old, found, warnings);
        self.version.inspect(|version| custom::check(&mut check, version, self.is_of_status));
        (strategy.essentials)(&mut check);
        let is_read = !kind.is_custom() || !(strategy.versions)().is_empty();
        reading.is_unusable = is_read && check.found.iter().any(|violation| !known.contains(violation));
        check.metadata();
        if let Some(template) = kind.template_path() {
            check.workload();
            check.each(template, check_template);
        }
        (strategy.check)(&mut check);
        if self.edition >= Edition::Third {
            (strategy.strict)(&mut check);
            if self.is_of_status && kind.template_path().is_some() {
                check.replica_counts();
            }
        }
        stored_schema(kind, self.release).inspect(|schema| values::repair(schema, held, check.found));
        reading.violations.retain(|violation| !known.contains(violation));
        reading
    }
}

/// Gives a document of the stored version its normal form, and the defaults that objects lack.
pub fn complete(kind: Kind, release: KubernetesVersion, document: &mut Value) {
    match stored_schema(kind, release) {
        Some(schema) => normalize(schema, document),
        None => normalize(&Schema::object_meta(), part(document, "metadata")),
    }
    set_defaults(document, kind.strategy().defaults);
    kind.template_path().inspect(|template| each_mut(document, &format!("{template}.spec"), &mut complete_spec));
    (kind.strategy().complete)(document);
    (kind.strategy().complete_in)(release, document);
}

/// The violations of an object, followed by those of its document.
pub fn merged(mut of_object: Vec<Violation>, of_document: &[Violation]) -> Vec<Violation> {
    // The types take an empty selector for a missing one.
    if of_document.iter().any(|violation| violation.path == "spec.selector") {
        of_object.retain(|violation| !["spec.selector", "spec.template.metadata.labels"].contains(&&*violation.path));
    }
    // The object has a substitute for an unsupported value.
    of_object.retain(|own| !of_document.iter().any(|it| it.flaw == Flaw::NotSupported && it.path == own.path));
    of_object.extend_from_slice(of_document);
    of_object
}

/// `None` for a custom kind, and for one that the release lacks.
fn stored_schema(kind: Kind, release: KubernetesVersion) -> Option<&'static Schema> {
    Schema::of_kind_in(release, kind.api_version(), kind.name()).filter(|_| !kind.is_custom())
}

fn drop_repeated_owners(document: &mut Value) {
    if let Some(Value::Array(owners)) = document.pointer_mut("/metadata/ownerReferences") {
        let mut seen = clustersim_base::SortedSet::new();
        owners.retain(|owner| seen.insert(owner.to_string()));
    }
}

/// Restores the metadata that only the server sets. Returns the changes that are errors.
fn keep_server_fields(metadata: &mut Value, shown: Option<&Value>) -> Vec<Violation> {
    let mut found = Vec::new();
    take(metadata, "selfLink");
    for field in OF_SERVER {
        let sent = take(metadata, field);
        let Some(kept) = shown.map(|shown| &shown["metadata"][field]) else {
            // A kind that counts no generations keeps the number in a new object.
            put(metadata, field, sent.as_u64().filter(|_| field == "generation").into());
            continue;
        };
        let is_refused = match field {
            "uid" | "deletionGracePeriodSeconds" => sent != *kept,
            "deletionTimestamp" => kept.is_null(),
            _ => false,
        };
        if is_refused && !sent.is_null() {
            found.invalid(format!("metadata.{field}"), sent, IMMUTABLE);
        }
        put(metadata, field, kept.clone());
    }
    found
}

/// Replaces the legal values that an object of this kind cannot hold.
fn simplify(kind: Kind, document: &mut Value) {
    if kind.number().is_none() {
        return drop_nulls(part(document, "metadata"));
    }
    // The data of a ControllerRevision is any JSON.
    let data = take(document, "data");
    drop_nulls(document);
    put(document, "data", data);
    each_mut(document, "status.conditions[]", &mut |condition| {
        if !matches!(condition.text("status"), "True" | "False") {
            put(condition, "status", "Unknown".into());
        }
    });
    (kind.strategy().simplify)(document);
}

/// The document `new`, but with the `stored` form of all parts that equal those of the view
/// `shown`. A view has defaults that the stored object lacks. If they stayed, a new label would
/// look like a new pod template.
fn without_view(new: &Value, shown: &Value, stored: &Value) -> Value {
    match (new, shown, stored) {
        _ if new == shown => stored.clone(),
        (Value::Object(fields), Value::Object(_), Value::Object(others)) => {
            let names = fields.keys().chain(others.keys().filter(|name| !fields.contains_key(*name)));
            let fields = names.map(|name| (name.clone(), without_view(&new[name], &shown[name], &stored[name])));
            Value::Object(fields.filter(|(_, value)| !value.is_null()).collect())
        }
        (Value::Array(items), Value::Array(before), Value::Array(held)) if before.len() == held.len() => {
            let item = |(number, item)| without_view(item, &shown[number], &stored[number]);
            items.iter().enumerate().map(item).collect()
        }
        _ => new.clone(),
    }
}
