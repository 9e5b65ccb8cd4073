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
//! | `since=35`, `until=36` | the first and the last minor release that has the type or field |
//!
//! A field whose marks have changed appears once for each form. Each release has its own [`Type`]s.
//! Code that only merges or reads documents uses those of [`ANY_RELEASE`].

use std::sync::OnceLock;

use clustersim_base::KubernetesVersion;

use crate::schema::{Field, GoField, List, ListType, PatchStrategy, Schema, Struct, TypeId};

/// Between the fields of a line. The value of an enumeration may contain one space.
const SEPARATOR: &str = "  ";

/// Its types have the fields of all releases, each in its latest form.
const ANY_RELEASE: KubernetesVersion = KubernetesVersion::V1_38;

/// A struct of the API.
pub struct Type {
    release: KubernetesVersion,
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
    List(Element),
    Map(Element),
    Struct(TypeId),
}

/// The shape of the elements of a list or a map, before it is parsed.
#[derive(Clone, Copy)]
pub(crate) struct Element(&'static str, KubernetesVersion);

#[derive(Clone, Copy)]
pub(crate) struct Marks(&'static str);

/// The types of a release, in the order of their names.
pub(crate) fn types(release: KubernetesVersion) -> &'static [Type] {
    static TYPES: [OnceLock<Vec<Type>>; KubernetesVersion::ALL.len()] = [const { OnceLock::new() }; _];
    TYPES[release as usize].get_or_init(|| {
        let mut types = Vec::new();
        for line in include_str!("table.txt").lines().filter(|line| !line.starts_with('#')) {
            let (head, line) = line.split_once(SEPARATOR).unwrap_or((line, ""));
            let (full_name, marks) = Marks::after(head);
            if marks.include(release) {
                types.push(Type { release, full_name, marks, line, parsed: OnceLock::new() });
            }
        }
        types
    })
}

impl TypeId {
    fn find(release: KubernetesVersion, full_name: &str) -> Option<TypeId> {
        let number = types(release).binary_search_by(|of| of.full_name.cmp(full_name)).ok()?;
        Some(TypeId(release, number as u16))
    }

    pub fn get(self) -> &'static Type {
        &types(self.0)[usize::from(self.1)]
    }
}

impl Type {
    /// The type with this name in an API version such as `v1` or `storage.k8s.io/v1`, with the
    /// fields of all releases. `ObjectMeta` and its like are in `meta/v1`.
    pub fn find(api_version: &str, name: &str) -> Option<&'static Type> {
        Type::find_in(ANY_RELEASE, api_version, name)
    }

    /// Like [`Type::find`], for one release.
    pub fn find_in(release: KubernetesVersion, api_version: &str, name: &str) -> Option<&'static Type> {
        let (group, version) = api_version.split_once('/').unwrap_or(("core", api_version));
        let found = TypeId::find(release, &format!("{}.{version}.{name}", group.split('.').next()?))?.get();
        found.api_version().is_none_or(|own| own == api_version).then_some(found)
    }

    /// The type of a whole document, with the fields of all releases.
    pub fn of_kind(api_version: &str, kind: &str) -> Option<&'static Type> {
        Type::of_kind_in(ANY_RELEASE, api_version, kind)
    }

    /// The type of a whole document in one release. Every API version has `DeleteOptions` and
    /// `Status`.
    pub fn of_kind_in(release: KubernetesVersion, api_version: &str, kind: &str) -> Option<&'static Type> {
        match kind {
            "DeleteOptions" | "Status" => Type::find_in(release, "meta/v1", kind),
            _ => Type::find_in(release, api_version, kind).filter(|found| found.api_version().is_some()),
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
        let shape = if let Shape::List(element) = shape { element.shape() } else { shape };
        if let Shape::Struct(id) = shape { Some(id.get()) } else { None }
    }

    /// Whether this very schema is that of the type.
    pub(crate) fn has_schema(&self, schema: &Schema) -> bool {
        self.parsed.get().is_some_and(|parsed| std::ptr::eq(&parsed.schema, schema))
    }

    pub(crate) fn columns(&self) -> &[Column] {
        &self.parsed().columns
    }

    pub(crate) fn is_atomic(&self) -> bool {
        self.marks.has("atomic")
    }

    fn parsed(&self) -> &Parsed {
        self.parsed.get_or_init(|| {
            let mut columns: Vec<Column> = Vec::new();
            for text in self.line.split_terminator(SEPARATOR) {
                if let Some(column) = Column::parse(text, self.release) {
                    columns.pop_if(|earlier| earlier.name == column.name);
                    columns.push(column);
                }
            }
            let fields = columns.iter().map(Column::field).collect();
            let schema = Schema::Object(Box::new(Struct { fields, others: None, is_atomic: self.is_atomic() }));
            Parsed { names: columns.iter().map(|column| column.name).collect(), columns, schema }
        })
    }
}

impl Column {
    /// `None` if the release lacks the field in this form.
    fn parse(text: &'static str, release: KubernetesVersion) -> Option<Column> {
        let (field, marks) = Marks::after(text);
        let (name, shape) = field.split_once(':').expect("a field has a shape");
        marks.include(release).then(|| Column { name, shape: Element(shape, release).shape(), marks })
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

impl Element {
    pub fn shape(self) -> Shape {
        let Element(text, release) = self;
        match text.as_bytes()[0] {
            b'[' => Shape::List(Element(&text[1..text.len() - 1], release)),
            b'{' => Shape::Map(Element(&text[1..text.len() - 1], release)),
            _ if text.contains('.') => {
                Shape::Struct(TypeId::find(release, text).expect("the table has each type that it names"))
            }
            _ => Shape::Leaf(text),
        }
    }
}

impl Shape {
    fn schema(self) -> Schema {
        let inner = |element: Element| element.shape().schema();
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

    fn include(self, release: KubernetesVersion) -> bool {
        let bound = |mark| self.value(mark).map(|minor| minor.parse::<u32>().expect("a release is a number"));
        let minor = release.minor();
        release == ANY_RELEASE || (bound("since").unwrap_or(minor)..=bound("until").unwrap_or(minor)).contains(&minor)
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

    /// The schema of a built-in kind in one release.
    pub fn of_kind_in(release: KubernetesVersion, api_version: &str, kind: &str) -> Option<&'static Schema> {
        Type::of_kind_in(release, api_version, kind).map(Type::schema)
    }

    /// The schema of `metadata`, as a [`Schema::Named`].
    pub fn object_meta() -> Schema {
        Schema::Named(TypeId::find(ANY_RELEASE, "meta.v1.ObjectMeta").expect("the table has ObjectMeta"))
    }

    /// The schema itself, or the one that it names. Never a [`Schema::Named`].
    pub fn resolved(&self) -> &Schema {
        if let Schema::Named(id) = self { id.get().schema() } else { self }
    }
}

/// The types of all releases.
pub(crate) fn all() -> impl Iterator<Item = &'static Type> {
    KubernetesVersion::ALL.into_iter().rev().flat_map(|(_, release)| types(release))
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
            assert!(std::ptr::eq(TypeId::find(of.release, of.full_name).unwrap().get(), of));
            let names = clustersim_base::SortedSet::from_iter(of.field_names());
            assert_eq!(of.fields().len(), names.len(), "{}", of.full_name);
        }
    }

    #[test]
    fn each_release_has_its_own_fields_and_kinds() {
        let has = |release, field| Type::find_in(release, "v1", "PodSpec").unwrap().field_names().contains(&field);
        let releases = KubernetesVersion::ALL.map(|(_, release)| release);
        assert_eq!(releases.map(|it| has(it, "workloadRef")), [false, true, false, false, true]);
        assert_eq!(releases.map(|it| has(it, "schedulingGroup")), [false, false, true, true, true]);
        let serves = |release| Type::of_kind_in(release, "resource.k8s.io/v1", "DeviceTaintRule").is_some();
        assert_eq!(releases.map(serves), [false, false, false, true, true]);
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
