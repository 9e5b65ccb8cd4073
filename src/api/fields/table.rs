//! The types of the Kubernetes API, which `table.txt` lists. A type is parsed on its first use.
//!
//! Each line has the name of a type and its fields, as `NAME:SHAPE`. `[T]` is a list, and `{T}` a
//! map with any keys. Marks follow a name or a shape, each after a `;`:
//!
//! | mark | meaning |
//! | --- | --- |
//! | `of=apps/v1` | the type is a kind of this API version |
//! | `atomic`, `map=atomic`, `map=granular` | `x-kubernetes-map-type` of a type or of a field |
//! | `n=3`, `n=1.3` | the protobuf number, after those of embedded structs |
//! | `pointer` | Go tells an absent value from a zero |
//! | `kept` | Go writes the field even if it is zero (no `omitempty`) |
//! | `required`, `default=JSON`, `enum=A,B` | as in OpenAPI |
//! | `set`, `keys=A,B` | `x-kubernetes-list-type`; other lists are atomic |
//! | `patch=merge,retainKeys`, `by=KEY` | the strategy and the key of a strategic merge patch |

use std::sync::{LazyLock, OnceLock};

use crate::schema::{Field, GoField, List, ListType, PatchStrategy, Schema, Struct, TypeId};

/// Between the fields of a line. The value of an enumeration may contain one space.
const SEPARATOR: &str = "  ";

/// A struct of the API.
pub struct Type {
    /// For example `apps.v1.Deployment`.
    pub(crate) full_name: &'static str,
    marks: Marks,
    line: &'static str,
    parsed: OnceLock<Parsed>,
}

struct Parsed {
    names: Vec<&'static str>,
    columns: Vec<Column>,
    schema: Schema,
}

/// A field as the table has it.
#[derive(Clone, Copy)]
pub(crate) struct Column {
    pub name: &'static str,
    pub shape: Shape,
    pub marks: Marks,
}

/// Like [`Schema`], but it tells apart the types that only protobuf and OpenAPI tell apart.
#[derive(Clone, Copy)]
pub(crate) enum Shape {
    /// A scalar, or a Go type with a JSON form of its own.
    Leaf(&'static str),
    List(&'static str),
    Map(&'static str),
    Struct(TypeId),
}

#[derive(Clone, Copy)]
pub(crate) struct Marks(&'static str);

/// In the order of their names.
static TYPES: LazyLock<Vec<Type>> = LazyLock::new(|| {
    let lines = include_str!("table.txt").lines().filter(|line| !line.starts_with('#'));
    let of_line = |line: &'static str| {
        let (head, line) = line.split_once(SEPARATOR).unwrap_or((line, ""));
        let (full_name, marks) = Marks::after(head);
        Type { full_name, marks, line, parsed: OnceLock::new() }
    };
    lines.map(of_line).collect()
});

impl TypeId {
    fn find(full_name: &str) -> Option<TypeId> {
        TYPES.binary_search_by(|of| of.full_name.cmp(full_name)).ok().map(|number| TypeId(number as u16))
    }

    pub fn get(self) -> &'static Type {
        &TYPES[usize::from(self.0)]
    }
}

impl Type {
    /// The type with this name in an API version such as `v1` or `storage.k8s.io/v1`. `ObjectMeta`
    /// and its like are in `meta/v1`.
    pub fn find(api_version: &str, name: &str) -> Option<&'static Type> {
        let (group, version) = api_version.split_once('/').unwrap_or(("core", api_version));
        let found = TypeId::find(&format!("{}.{version}.{name}", group.split('.').next()?))?.get();
        found.api_version().is_none_or(|own| own == api_version).then_some(found)
    }

    /// The type of a whole document. Every API version has `DeleteOptions` and `Status`.
    pub fn of_kind(api_version: &str, kind: &str) -> Option<&'static Type> {
        match kind {
            "DeleteOptions" | "Status" => Type::find("meta/v1", kind),
            _ => Type::find(api_version, kind).filter(|found| found.api_version().is_some()),
        }
    }

    /// Without group and version.
    pub fn name(&self) -> &'static str {
        self.full_name.rsplit('.').next().unwrap_or(self.full_name)
    }

    /// `None` unless the type is a kind of exactly one API version.
    pub fn api_version(&self) -> Option<&'static str> {
        self.marks.value("of")
    }

    /// Always a [`Schema::Object`].
    pub fn schema(&self) -> &Schema {
        &self.parsed().schema
    }

    pub fn fields(&self) -> &[Field] {
        if let Schema::Object(own) = self.schema() { &own.fields } else { &[] }
    }

    /// In the order of [`Type::fields`].
    pub fn field_names(&self) -> &[&'static str] {
        &self.parsed().names
    }

    /// The struct of the field with this number, or of its elements if it is a list.
    pub fn struct_of_field(&self, number: usize) -> Option<&'static Type> {
        let shape = self.columns()[number].shape;
        let shape = if let Shape::List(element) = shape { Shape::parse(element) } else { shape };
        if let Shape::Struct(id) = shape { Some(id.get()) } else { None }
    }

    pub(crate) fn columns(&self) -> &[Column] {
        &self.parsed().columns
    }

    pub(crate) fn is_atomic(&self) -> bool {
        self.marks.has("atomic")
    }

    fn parsed(&self) -> &Parsed {
        self.parsed.get_or_init(|| {
            let columns: Vec<Column> = self.line.split_terminator(SEPARATOR).map(Column::parse).collect();
            let fields = columns.iter().map(Column::field).collect();
            let schema = Schema::Object(Box::new(Struct { fields, others: None, is_atomic: self.is_atomic() }));
            Parsed { names: columns.iter().map(|column| column.name).collect(), columns, schema }
        })
    }
}

impl Column {
    fn parse(text: &'static str) -> Column {
        let (field, marks) = Marks::after(text);
        let (name, shape) = field.split_once(':').expect("a field has a shape");
        Column { name, shape: Shape::parse(shape), marks }
    }

    fn field(&self) -> Field {
        let marks = self.marks;
        let mut schema = self.shape.schema();
        if let Some(map_type) = marks.value("map") {
            schema = schema.resolved().clone();
            if let Schema::Object(own) = &mut schema {
                own.is_atomic = map_type == "atomic";
            }
        }
        if let Schema::List(list) = &mut schema {
            list.kind = match marks.value("keys") {
                Some(keys) => ListType::Map(keys.split(',').map(str::to_owned).collect()),
                None if marks.has("set") => ListType::Set,
                None => ListType::Atomic,
            };
        }
        let has_strategy = |name: &str| marks.value("patch").is_some_and(|all| all.split(',').any(|it| it == name));
        Field {
            name: self.name.to_owned(),
            schema,
            default: marks.value("default").map(|text| serde_json::from_str(text).expect("a default is JSON")),
            is_required: marks.has("required"),
            patch: PatchStrategy {
                merges: has_strategy("merge"),
                merge_key: marks.value("by").map(str::to_owned),
                retains_keys: has_strategy("retainKeys"),
                replaces: has_strategy("replace"),
            },
            go: GoField {
                is_pointer: marks.has("pointer"),
                is_kept: marks.has("kept"),
                choices: marks.value("enum").map_or_else(Vec::new, |all| all.split(',').collect()),
            },
        }
    }
}

impl Shape {
    pub fn parse(text: &'static str) -> Shape {
        match text.as_bytes()[0] {
            b'[' => Shape::List(&text[1..text.len() - 1]),
            b'{' => Shape::Map(&text[1..text.len() - 1]),
            _ if text.contains('.') => {
                Shape::Struct(TypeId::find(text).expect("the table has each type that it names"))
            }
            _ => Shape::Leaf(text),
        }
    }

    fn schema(self) -> Schema {
        let inner = |text| Shape::parse(text).schema();
        match self {
            Shape::List(items) => Schema::List(Box::new(List { items: inner(items), kind: ListType::Atomic })),
            Shape::Map(values) => Schema::Object(Box::new(Struct { others: Some(inner(values)), ..Struct::default() })),
            Shape::Struct(id) => Schema::Named(id),
            Shape::Leaf("bool") => Schema::Bool,
            Shape::Leaf("int32") => Schema::Int32,
            Shape::Leaf("int64") => Schema::Int64,
            Shape::Leaf("double") => Schema::Number,
            Shape::Leaf("string") => Schema::String,
            Shape::Leaf("byte") => Schema::Base64,
            Shape::Leaf("IntOrString") => Schema::IntOrString,
            Shape::Leaf("Quantity") => Schema::Quantity,
            Shape::Leaf("Time") => Schema::Time,
            Shape::Leaf("MicroTime") => Schema::MicroTime,
            Shape::Leaf(_) => Schema::Any,
        }
    }
}

impl Marks {
    /// Splits a text into its beginning and its marks.
    fn after(text: &'static str) -> (&'static str, Marks) {
        let (start, marks) = text.split_once(';').unwrap_or((text, ""));
        (start, Marks(marks))
    }

    pub fn has(self, name: &str) -> bool {
        self.0.split(';').any(|mark| mark == name)
    }

    pub fn value(self, name: &str) -> Option<&'static str> {
        self.0.split(';').find_map(|mark| mark.strip_prefix(name)?.strip_prefix('='))
    }
}

impl Schema {
    /// The schema of a built-in kind. See [`Type::of_kind`].
    pub fn of_kind(api_version: &str, kind: &str) -> Option<&'static Schema> {
        Type::of_kind(api_version, kind).map(Type::schema)
    }

    /// The schema of `metadata`, as a [`Schema::Named`].
    pub fn object_meta() -> Schema {
        Schema::Named(TypeId::find("meta.v1.ObjectMeta").expect("the table has ObjectMeta"))
    }

    /// The schema itself, or the one that it names. Never a [`Schema::Named`].
    pub fn resolved(&self) -> &Schema {
        if let Schema::Named(id) = self { id.get().schema() } else { self }
    }
}

/// All types of the table.
pub(crate) fn all() -> &'static [Type] {
    &TYPES
}

#[cfg(test)]
mod tests {
    use super::*;

    fn field(api_version: &str, of: &str, name: &str) -> &'static Field {
        Type::find(api_version, of).unwrap().fields().iter().find(|field| field.name == name).unwrap()
    }

    #[test]
    fn every_line_can_be_found_and_parsed() {
        for of in all() {
            assert!(std::ptr::eq(TypeId::find(of.full_name).unwrap().get(), of));
            assert_eq!(of.fields().len(), of.line.matches(':').count(), "{}", of.full_name);
        }
    }

    #[test]
    fn a_kind_needs_its_whole_group() {
        assert!(Schema::of_kind("flowcontrol.apiserver.k8s.io/v1", "FlowSchema").is_some());
        assert!(Schema::of_kind("apps/v1", "DeleteOptions").is_some());
        assert!(Schema::of_kind("apps.example.com/v1", "Deployment").is_none());
        assert!(Schema::of_kind("apps/v1", "DeploymentSpec").is_none());
    }

    #[test]
    fn patches_and_apply_can_have_different_keys() {
        let ports = field("v1", "ServiceSpec", "ports");
        assert_eq!(ports.patch.merge_key.as_deref(), Some("port"));
        let keys = ListType::Map(vec!["port".to_owned(), "protocol".to_owned()]);
        assert!(matches!(&ports.schema, Schema::List(list) if list.kind == keys));
        assert_eq!(field("v1", "ServicePort", "protocol").default, Some("TCP".into()));
    }

    #[test]
    fn a_field_overrides_the_map_type_of_its_struct() {
        let is_atomic = |field: &Field| matches!(field.schema.resolved(), Schema::Object(own) if own.is_atomic);
        assert!(is_atomic(field("v1", "Binding", "target")));
        assert!(!is_atomic(field("v1", "PersistentVolumeSpec", "claimRef")));
        assert!(is_atomic(field("v1", "PodSpec", "nodeSelector")));
    }
}
