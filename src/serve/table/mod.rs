//! Tables (`meta.k8s.io`): the columns and rows that `kubectl get` prints.
//!
//! The cells of built-in kinds come from their printers (`built_in`), those of custom resources
//! from the paths in their definitions (`custom`). Ages count in virtual time.

mod built_in;
mod custom;

use clustersim_apiserver::Resource;
use clustersim_base::Time;
use clustersim_objects::Kind;
use clustersim_objects::print::look::Look;
use clustersim_objects::print::{World, age};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::Reason;
use serde_json::{Value, json};

/// Computes the cells of an object.
pub type Cells = Box<dyn Fn(&Value, &World) -> Vec<Value>>;

/// Formats objects of one resource as a client has asked for.
pub struct Table {
    api_version: String,
    include: Include,
    columns: Vec<Value>,
    cells: Cells,
    /// Whether the objects are pods, whose rows have a condition when they have ended.
    is_of_pods: bool,
}

/// How much of its object a row contains (`includeObject`).
#[derive(Clone, Copy)]
enum Include {
    Nothing,
    Metadata,
    Object,
}

/// The definition of a column. `kind` is its type in OpenAPI.
pub fn column(name: &str, kind: &str, format: &str, priority: i64) -> Value {
    json!({"name": name, "type": kind, "format": format, "description": "", "priority": priority})
}

impl Table {
    /// `version` is that of `meta.k8s.io`, and `include_object` the query parameter.
    pub fn new(resource: &Resource, version: &str, include_object: Option<&str>) -> Result<Table, ApiError> {
        let (columns, cells) = match &resource.custom {
            Some(definition) => custom::layout(&definition.columns),
            None => built_in::layout(resource.kind, &resource.api_version),
        };
        let table = Table::with(columns, cells, version, include_object)?;
        Ok(Table { is_of_pods: resource.kind == Kind::Pod, ..table })
    }

    /// The table of the subresource `scale`.
    pub fn of_scale(resource: &Resource, version: &str, include_object: Option<&str>) -> Result<Table, ApiError> {
        let (name_format, age_type) = if resource.custom.is_some() { ("name", "date") } else { ("", "string") };
        let columns = vec![
            column("Name", "string", name_format, 0),
            column("Desired", "integer", "", 0),
            column("Available", "integer", "", 0),
            column("Age", age_type, "", 0),
        ];
        let cells = |scale: &Value, world: &World| {
            let [desired, available] = ["spec.replicas", "status.replicas"].map(|path| scale.int(path).into());
            vec![scale.text("metadata.name").into(), desired, available, age(scale, world).into()]
        };
        Table::with(columns, Box::new(cells), version, include_object)
    }

    /// A table with any columns.
    pub fn with(columns: Vec<Value>, cells: Cells, version: &str, include: Option<&str>) -> Result<Table, ApiError> {
        let include = match include.unwrap_or_default() {
            "" | "Metadata" => Include::Metadata,
            "Object" => Include::Object,
            "None" => Include::Nothing,
            other => {
                let message = format!(
                    "Unable to convert to Table as requested: includeObject: Invalid value: {other:?}: must be \
                     'Metadata', 'Object', 'None', or empty"
                );
                return Err(ApiError::new(Reason::BadRequest, message));
            }
        };
        Ok(Table { api_version: format!("meta.k8s.io/{version}"), include, columns, cells, is_of_pods: false })
    }

    /// The Table object. `metadata` is that of the list. Only the first event of a watch has the
    /// columns.
    pub fn print(&self, objects: Vec<Value>, metadata: Value, with_columns: bool, now: Time) -> Value {
        let mut table = self.without_rows(metadata, with_columns);
        table["rows"] = objects.into_iter().map(|object| self.row(object, now)).collect();
        table
    }

    pub(crate) fn without_rows(&self, metadata: Value, with_columns: bool) -> Value {
        let mut table = json!({"kind": "Table", "apiVersion": self.api_version});
        table["metadata"] = metadata;
        table["columnDefinitions"] = if with_columns { self.columns.clone().into() } else { Value::Null };
        table
    }

    pub(crate) fn row(&self, mut object: Value, now: Time) -> Value {
        let mut row = Value::default();
        row["cells"] = (self.cells)(&object, &World::new(Vec::new(), now.into())).into();
        let ending = match object.text("status.phase") {
            phase @ "Succeeded" => Some((phase, "The pod has completed successfully.")),
            phase @ "Failed" => Some((phase, "The pod failed.")),
            _ => None,
        };
        if let Some((reason, message)) = ending.filter(|_| self.is_of_pods) {
            row["conditions"] = json!([{"type": "Completed", "status": "True", "reason": reason, "message": message}]);
        }
        row["object"] = match self.include {
            Include::Nothing => Value::Null,
            Include::Object => object,
            Include::Metadata => {
                let mut partial = json!({"kind": "PartialObjectMetadata", "apiVersion": self.api_version});
                partial["metadata"] = object.get_mut("metadata").map(Value::take).unwrap_or_default();
                partial
            }
        };
        row
    }
}
