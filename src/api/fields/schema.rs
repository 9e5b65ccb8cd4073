//! The structure of a document. Built-in kinds and custom resources have the same description.

use clustersim_base::KubernetesVersion;
use serde_json::Value;

/// The values that a field accepts.
#[derive(Clone, Debug, PartialEq)]
pub enum Schema {
    /// Any JSON value.
    Any,
    Bool,
    Int32,
    Int64,
    Number,
    String,
    Base64,
    IntOrString,
    Quantity,
    Time,
    MicroTime,
    List(Box<List>),
    /// A struct or a map.
    Object(Box<Struct>),
    /// A type of the table. [`Schema::resolved`] looks it up.
    Named(TypeId),
}

/// A release, and the number of a type among those of that release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TypeId(pub(crate) KubernetesVersion, pub(crate) u16);

#[derive(Clone, Debug, PartialEq)]
pub struct List {
    pub items: Schema,
    pub kind: ListType,
}

/// How server-side apply merges a list (`x-kubernetes-list-type`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ListType {
    Atomic,
    Set,
    /// The elements are objects, and these fields identify them.
    Map(Vec<String>),
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Struct {
    pub fields: Vec<Field>,
    /// The schema of all other keys. A map has only this. With `None`, other keys are unknown.
    pub others: Option<Schema>,
    /// Whether server-side apply treats the value as a whole (`x-kubernetes-map-type`).
    pub is_atomic: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Field {
    pub name: String,
    pub schema: Schema,
    /// The `default` of OpenAPI. It also completes the key of a list element.
    pub default: Option<Value>,
    pub is_required: bool,
    pub patch: PatchStrategy,
    pub go: GoField,
}

/// How the Go struct of a built-in kind declares a field. Custom resources have the default.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GoField {
    /// Whether an absent value differs from a zero.
    pub is_pointer: bool,
    /// Whether the field is written even if it is zero (no `omitempty`).
    pub is_kept: bool,
    /// The values of an enumeration, sorted.
    pub choices: Vec<&'static str>,
}

/// How a strategic merge patch treats a field. The default replaces a list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PatchStrategy {
    pub merges: bool,
    /// The field that identifies the elements of a merged list. Lists of scalars have none.
    pub merge_key: Option<String>,
    pub retains_keys: bool,
    /// Whether a patch replaces the struct as a whole.
    pub replaces: bool,
}

impl Struct {
    pub fn field(&self, name: &str) -> Option<&Field> {
        self.fields.iter().find(|field| field.name == name)
    }

    /// The schema of the value with this key. `None` if the key is unknown.
    pub fn of_key(&self, key: &str) -> Option<&Schema> {
        self.field(key).map(|field| &field.schema).or(self.others.as_ref())
    }
}
