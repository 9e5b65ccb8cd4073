//! Prints the fields of the Kubernetes kinds that the simulator checks, with their types.
//!
//! A type reveals its shape by the method that it calls on a deserializer. [`Probe`] leads it down
//! a path of fields, and ends the attempt with an error that holds the shape found there.

use std::collections::BTreeMap;
use std::fmt;

use k8s_openapi::api::{
    admissionregistration, apps, autoscaling, batch, coordination, core, discovery, networking, node, policy, rbac,
    scheduling, storage,
};
use serde::de::value::StrDeserializer;
use serde::de::{self, DeserializeOwned, DeserializeSeed, Deserializer, Visitor};

const HEADER: &str = "\
# The fields of the Kubernetes 1.34 API, as the crate k8s-openapi has them. tests/upstream-types writes this file.
# Each line is a type with its fields. [T] is a list, {T} a map with any keys, and =TEXT a constant.
";

fn main() {
    let mut types = BTreeMap::new();
    for probe in [
        probe::<admissionregistration::v1::MutatingWebhookConfiguration>,
        probe::<admissionregistration::v1::ValidatingWebhookConfiguration>,
        probe::<apps::v1::ControllerRevision>,
        probe::<apps::v1::DaemonSet>,
        probe::<apps::v1::Deployment>,
        probe::<apps::v1::ReplicaSet>,
        probe::<apps::v1::StatefulSet>,
        probe::<autoscaling::v1::HorizontalPodAutoscaler>,
        probe::<autoscaling::v2::HorizontalPodAutoscaler>,
        probe::<batch::v1::CronJob>,
        probe::<batch::v1::Job>,
        probe::<coordination::v1::Lease>,
        probe::<core::v1::ConfigMap>,
        probe::<core::v1::Endpoints>,
        probe::<core::v1::LimitRange>,
        probe::<core::v1::Namespace>,
        probe::<core::v1::Node>,
        probe::<core::v1::PersistentVolume>,
        probe::<core::v1::PersistentVolumeClaim>,
        probe::<core::v1::Pod>,
        probe::<core::v1::ReplicationController>,
        probe::<core::v1::ResourceQuota>,
        probe::<core::v1::Secret>,
        probe::<core::v1::Service>,
        probe::<core::v1::ServiceAccount>,
        probe::<discovery::v1::EndpointSlice>,
        probe::<networking::v1::Ingress>,
        probe::<networking::v1::IngressClass>,
        probe::<networking::v1::NetworkPolicy>,
        probe::<node::v1::RuntimeClass>,
        probe::<policy::v1::PodDisruptionBudget>,
        probe::<rbac::v1::ClusterRole>,
        probe::<rbac::v1::ClusterRoleBinding>,
        probe::<rbac::v1::Role>,
        probe::<rbac::v1::RoleBinding>,
        probe::<scheduling::v1::PriorityClass>,
        probe::<storage::v1::CSIDriver>,
        probe::<storage::v1::CSINode>,
        probe::<storage::v1::CSIStorageCapacity>,
        probe::<storage::v1::StorageClass>,
        probe::<storage::v1::VolumeAttachment>,
    ] {
        describe(probe, &[], &mut types);
    }
    print!("{HEADER}");
    for (name, fields) in types {
        println!("{name} {fields}");
    }
}

/// The name of the type at `path`. Adds the structs that it consists of to `types`.
fn describe(probe: fn(&[&str]) -> Shape, path: &[&str], types: &mut BTreeMap<String, String>) -> String {
    let below = |step: &str, types: &mut _| describe(probe, &[path, &[step]].concat(), types);
    match probe(path) {
        Shape::Leaf(name) => name,
        Shape::List => format!("[{}]", below("", types)),
        Shape::Map => format!("{{{}}}", below("", types)),
        Shape::Struct(name, fields) => {
            if !types.contains_key(&name) {
                types.insert(name.clone(), String::new());
                let fields: Vec<_> = fields.iter().map(|field| format!("{field}:{}", below(field, types))).collect();
                types.insert(name.clone(), fields.join(" "));
            }
            name
        }
    }
}

fn probe<T: DeserializeOwned>(path: &[&str]) -> Shape {
    T::deserialize(Probe { path, may_be_constant: false }).err().expect("a probe ends with a shape")
}

#[derive(Debug)]
enum Shape {
    Leaf(String),
    List,
    Map,
    Struct(String, &'static [&'static str]),
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl std::error::Error for Shape {}

impl de::Error for Shape {
    fn custom<T: fmt::Display>(message: T) -> Shape {
        panic!("a type refuses the probe: {message}")
    }

    fn invalid_value(_: de::Unexpected<'_>, constant: &dyn de::Expected) -> Shape {
        Shape::Leaf(format!("={constant}"))
    }
}

#[derive(Clone, Copy)]
struct Probe<'a> {
    path: &'a [&'a str],
    /// Only the constant fields of a struct, `apiVersion` and `kind`, are not read as options.
    may_be_constant: bool,
}

impl Probe<'_> {
    fn below(self) -> Self {
        Probe { path: &self.path[1..], ..self }
    }
}

macro_rules! leaves {
    ($($method:ident $name:literal)*) => { $(
        fn $method<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Shape> { Err(Shape::Leaf($name.to_owned())) }
    )* };
}

impl<'de> Deserializer<'de> for Probe<'_> {
    type Error = Shape;

    leaves! { deserialize_bool "bool" deserialize_i32 "int32" deserialize_i64 "int64" deserialize_str "Base64" }

    serde::forward_to_deserialize_any! {
        i8 i16 u8 u16 u32 u64 f32 f64 char bytes byte_buf unit unit_struct tuple tuple_struct enum identifier
        ignored_any
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Shape> {
        Err(Shape::Leaf((&visitor as &dyn de::Expected).to_string()))
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Shape> {
        if self.may_be_constant { visitor.visit_str("") } else { Err(Shape::Leaf("string".to_owned())) }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Shape> {
        visitor.visit_some(Probe { may_be_constant: false, ..self })
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, name: &'static str, _: V) -> Result<V::Value, Shape> {
        Err(Shape::Leaf(name.to_owned()))
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Shape> {
        if self.path.is_empty() { Err(Shape::List) } else { visitor.visit_seq(self) }
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Shape> {
        if self.path.is_empty() { Err(Shape::Map) } else { visitor.visit_map(self) }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Shape> {
        if !self.path.is_empty() {
            return visitor.visit_map(Probe { may_be_constant: true, ..self });
        }
        // The Rust path ends in GROUP::VERSION::MODULE::NAME.
        let modules: Vec<&str> = std::any::type_name::<V::Value>().rsplit("::").collect();
        Err(Shape::Struct(format!("{}.{}.{name}", modules[3], modules[2]), fields))
    }
}

impl<'de> de::SeqAccess<'de> for Probe<'_> {
    type Error = Shape;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Shape> {
        seed.deserialize(self.below()).map(Some)
    }
}

impl<'de> de::MapAccess<'de> for Probe<'_> {
    type Error = Shape;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Shape> {
        seed.deserialize(StrDeserializer::new(self.path[0])).map(Some)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Shape> {
        seed.deserialize(self.below())
    }
}
