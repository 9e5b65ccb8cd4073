//! The resources that a CustomResourceDefinition defines.

use std::sync::{Arc, OnceLock};

use clustersim_base::KubernetesVersion;
use clustersim_base::Name;
use clustersim_fields::{Schema, custom};
use clustersim_objects::kinds::data::definition::open_api;
use clustersim_objects::{Definition, Object};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::Reason;
use serde_json::{Value, json};

use super::built_in::{ALL_VERBS, storage, subresource};
use super::{Backing, Resource};
use crate::custom::elements;

/// The verbs that discovery lists while a definition is being deleted.
const TERMINATING_VERBS: &[&str] = &["delete", "deletecollection", "get", "list", "watch"];

/// What a definition says about one of its versions.
#[derive(Debug)]
pub struct Custom {
    /// The columns after the name. A version without columns of its own has `Age`.
    pub columns: Vec<Column>,
    pub scale: Option<ScalePaths>,
    /// The fields that field selectors may name, such as `spec.color`.
    pub selectable_fields: Vec<String>,
    /// The warning that each request for a deprecated version gets.
    pub deprecation: Option<String>,
    object: Arc<Object>,
    /// The index in `spec.versions`.
    nth: usize,
    api_version: Name,
    /// The schema of each version. The server builds it on first use, since it can have a megabyte.
    schemas: Arc<[OnceLock<Schema>]>,
}

/// An element of `additionalPrinterColumns`.
#[derive(Clone, Debug)]
pub struct Column {
    pub name: String,
    /// `integer`, `number`, `string`, `boolean` or `date`.
    pub kind: String,
    pub format: String,
    pub description: String,
    pub priority: i64,
    pub json_path: String,
}

/// Where the objects have the fields of a `Scale`, for example `.spec.size`.
#[derive(Clone, Debug)]
pub struct ScalePaths {
    pub spec_replicas: String,
    pub status_replicas: String,
    pub label_selector: Option<String>,
}

impl Custom {
    /// The CustomResourceDefinition.
    pub fn object(&self) -> &Object {
        &self.object
    }

    pub fn definition(&self) -> Definition<'_> {
        Definition::of(&self.object).expect("a custom resource comes from a definition")
    }

    /// The element of the definition's `spec.versions`.
    pub(crate) fn version(&self) -> &Value {
        &self.definition().versions()[self.nth]
    }

    /// The `openAPIV3Schema` of the version.
    pub fn open_api(&self) -> &Value {
        open_api(self.version())
    }

    /// The `apiVersion` in which writes of this version are stored. An object that a webhook
    /// converts stays in its version until then, so that another schema doesn't prune it.
    pub(crate) fn storage_version(&self) -> Name {
        let definition = self.definition();
        let storage = definition.versions().iter().find(|version| version["storage"] == true);
        match storage.filter(|_| !definition.has_conversion_webhook()) {
            Some(version) => format!("{}/{}", definition.group(), text(&version["name"])).into(),
            None => self.api_version.clone(),
        }
    }

    pub(super) fn schema(&self) -> &Schema {
        self.schemas[self.nth].get_or_init(|| custom::structure(self.open_api()))
    }

    /// The schema of any version, served or not.
    pub(crate) fn schema_in(&self, api_version: &str) -> Option<&Schema> {
        let (_, name) = api_version.split_once('/')?;
        let (version, schema) =
            self.definition().versions().iter().zip(&*self.schemas).find(|(it, _)| it["name"] == name)?;
        Some(schema.get_or_init(|| custom::structure(open_api(version))))
    }

    /// Turns a stored document into the one that clients of this version see. As upstream, the
    /// current schema of the stored version prunes it and adds defaults.
    pub fn view(&self, document: &mut Value) {
        let stored = document["apiVersion"].as_str().and_then(|it| it.split_once('/')).map(|(_, version)| version);
        let stored = self.definition().versions().iter().find(|version| version["name"].as_str() == stored);
        let schema = stored.map_or(self.open_api(), open_api);
        custom::prune(schema, document);
        custom::set_defaults(schema, document);
        if !std::ptr::eq(schema, self.open_api()) {
            custom::prune(self.open_api(), document);
        }
        if let Some(fields) = document.as_object_mut() {
            fields.insert("apiVersion".to_owned(), self.api_version.as_str().into());
        }
    }
}

impl Resource {
    /// Fails for an object that is stored in a version which its definition no longer has.
    pub fn check_readable(&self, object: &Object) -> Result<(), ApiError> {
        let (Some(custom), Object::Data(data)) = (&self.custom, object) else { return Ok(()) };
        if custom.definition().version(&data.api_version).is_some() {
            return Ok(());
        }
        let why = format!("request to convert CR from an invalid group/version: {}", data.api_version);
        Err(ApiError::new(Reason::InternalError, why))
    }
}

/// The served versions of a definition. It has none until it is established.
pub(super) fn resources(release: KubernetesVersion, object: &Object) -> Vec<Resource> {
    let Some(definition) = Definition::of(object) else { return Vec::new() };
    let Some(kind) = definition.established_kind() else { return Vec::new() };
    let object = Arc::new(object.clone());
    let names = &definition.status["acceptedNames"];
    let list = |field: &str| elements(&names[field]).iter().filter_map(Value::as_str).map(Name::new).collect();
    let served = definition.versions().iter().enumerate().filter(|(_, version)| version["served"] == true);
    let schemas: Arc<[OnceLock<Schema>]> = definition.versions().iter().map(|_| OnceLock::new()).collect();
    let resource = |(nth, version): (usize, &Value)| {
        let api_version = Name::from(format!("{}/{}", definition.group(), text(&version["name"])));
        let parts = ["status", "scale"].into_iter().filter(|part| version["subresources"][part].is_object());
        let selectable = elements(&version["selectableFields"]).iter().filter_map(|field| field["jsonPath"].as_str());
        let custom = Custom {
            columns: columns(version),
            scale: scale_paths(&version["subresources"]["scale"]),
            selectable_fields: selectable.map(|path| path.trim_start_matches('.').to_owned()).collect(),
            deprecation: deprecation(definition, version),
            object: object.clone(),
            nth,
            api_version: api_version.clone(),
            schemas: schemas.clone(),
        };
        Resource {
            release,
            kind,
            backing: Backing::Stored,
            api_version,
            plural: Name::new(kind.resource()),
            singular: names["singular"].as_str().map_or_else(|| kind.name().to_lowercase().into(), Name::new),
            kind_name: Name::new(kind.name()),
            list_kind: names["listKind"].as_str().map_or_else(|| format!("{kind}List").into(), Name::new),
            short_names: list("shortNames"),
            categories: list("categories"),
            namespaced: kind.namespaced(),
            verbs: if definition.meta.is_deleting() { TERMINATING_VERBS } else { ALL_VERBS },
            subresources: parts.map(|part| subresource(kind.name(), part)).collect(),
            storage: storage("+needs-version +generations"),
            custom: Some(Arc::new(custom)),
        }
    };
    served.map(resource).collect()
}

fn columns(version: &Value) -> Vec<Column> {
    let age = [json!({"name": "Age", "type": "date", "jsonPath": ".metadata.creationTimestamp"})];
    let given = elements(&version["additionalPrinterColumns"]);
    let column = |column: &Value| Column {
        name: text(&column["name"]),
        kind: text(&column["type"]),
        format: text(&column["format"]),
        description: text(&column["description"]),
        priority: column["priority"].as_i64().unwrap_or(0),
        json_path: text(&column["jsonPath"]),
    };
    if given.is_empty() { &age } else { given }.iter().map(column).collect()
}

fn scale_paths(scale: &Value) -> Option<ScalePaths> {
    scale.is_object().then(|| ScalePaths {
        spec_replicas: text(&scale["specReplicasPath"]),
        status_replicas: text(&scale["statusReplicasPath"]),
        label_selector: scale["labelSelectorPath"].as_str().map(str::to_owned),
    })
}

/// The default text recommends the best served version that is newer and not deprecated.
fn deprecation(definition: Definition, version: &Value) -> Option<String> {
    if version["deprecated"] != true {
        return None;
    }
    if let Some(own) = version["deprecationWarning"].as_str() {
        return Some(own.to_owned());
    }
    let rank = |version: &Value| super::version_rank(&text(&version["name"])).unwrap_or([3, 0, 0]);
    let title = |version: &Value| {
        format!("{}/{} {}", definition.group(), text(&version["name"]), text(&definition.spec["names"]["kind"]))
    };
    let current = definition.versions().iter().filter(|other| other["served"] == true && other["deprecated"] != true);
    let better = current.filter(|other| rank(other) < rank(version)).min_by_key(|other| rank(other));
    let advice = better.map(|better| format!("; use {}", title(better))).unwrap_or_default();
    Some(format!("{} is deprecated{advice}", title(version)))
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
