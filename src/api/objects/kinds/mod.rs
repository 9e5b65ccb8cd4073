//! The kinds of objects. Each kind has its own file, and there is one list of all kinds.
//!
//! [`Kind`], [`Object`] and everything that depends on an object's kind are generated from the
//! list. To add a kind, add a file that implements [`Resource`], its `mod` line, and its line in
//! the list.

pub mod controller_revision;
pub mod cron_job;
pub mod csi_driver;
pub mod csi_node;
pub mod csi_storage_capacity;
pub mod daemon_set;
pub mod data;
pub mod deployment;
pub mod endpoint_slice;
pub mod horizontal_pod_autoscaler;
pub mod job;
pub mod lease;
pub mod limit_range;
pub mod namespace;
pub mod node;
mod per_kind;
pub mod persistent_volume;
pub mod persistent_volume_claim;
pub mod pod;
pub mod pod_disruption_budget;
pub mod priority_class;
pub mod replica_set;
pub mod replication_controller;
pub mod resource_quota;
pub mod service;
pub mod stateful_set;
pub mod storage_class;
pub mod volume_attachment;

use std::fmt;

use clustersim_base::{KubernetesVersion, ReleaseRule, Time};
pub use data::{CustomKinds, DataKind, DataObject, Definition};
pub use per_kind::PerKind;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

use super::condition::Condition;
use super::intake::Strategy;
use super::meta::Meta;
use super::pod::PodTemplate;
use super::print::Printer;
use super::resource::{
    Identity, ManifestChecker, Names, Resource, Served, Transition, Workload, WorkloadParts, group_of,
};
use super::rollout::Rollout;
use super::shared::List;
use super::validation::Violation;
use super::without_effect::WithoutEffect;

/// The type of a variant of [`Object`].
macro_rules! variant {
    ($kind:ident) => { $kind };
    ($kind:ident $pointer:ident) => { $pointer<$kind> };
}

macro_rules! kinds {
    ($($module:ident::$kind:ident $(in $pointer:ident)?, $as:ident;)*) => {
        $(pub use $module::$kind;)*

        /// A kind of object. Cheap to copy and compare.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Kind {
            $($kind,)*
            /// A kind without behaviour.
            Data(DataKind),
        }

        /// An object of any kind.
        #[derive(Eq, Hash)]
        #[expect(clippy::derived_hash_with_manual_eq, reason = "the comparison is the one that would be derived")]
        pub enum Object {
            $($kind(variant!($kind $($pointer)?)),)*
            Data(DataObject),
        }

        // Derived methods are inline, so each crate would compile them again for all kinds.
        impl Clone for Object {
            fn clone(&self) -> Object {
                match self {
                    $(Object::$kind(object) => Object::$kind(object.clone()),)*
                    Object::Data(object) => Object::Data(object.clone()),
                }
            }
        }

        impl PartialEq for Object {
            fn eq(&self, other: &Object) -> bool {
                match self {
                    $(Object::$kind(object) => matches!(other, Object::$kind(other) if object == other),)*
                    Object::Data(object) => matches!(other, Object::Data(other) if object == other),
                }
            }
        }

        /// Numbers the kinds with behaviour.
        enum Number { $($kind,)* Count }

        static ABOUT: [About; Number::Count as usize] = [$(About::of::<$kind>(),)*];

        impl Kind {
            /// The kinds with behaviour, in the order in which their manifests are applied when a
            /// cluster starts.
            pub const MODELLED: [Kind; Number::Count as usize] = [$(Kind::$kind,)*];

            /// The index in [`Kind::MODELLED`]. `None` for a kind without behaviour.
            pub const fn number(self) -> Option<usize> {
                match self {
                    $(Kind::$kind => Some(Number::$kind as usize),)*
                    Kind::Data(_) => None,
                }
            }

            /// The kind with behaviour that has this plural. Comparisons with constants are several
            /// times as fast as a search in `ABOUT`, and each parsed key needs one.
            fn with_plural(plural: &str) -> Option<Kind> {
                $(if plural == <$kind as Resource>::NAMES.plural {
                    return Some(Kind::$kind);
                })*
                None
            }

            /// [`Resource::check_manifest`]
            pub fn check_manifest(self, checker: &mut impl ManifestChecker) -> bool {
                match self {
                    $(Kind::$kind => $kind::check_manifest(checker),)*
                    Kind::Data(_) => true,
                }
            }
        }

        $(impl From<$kind> for Object {
            fn from(object: $kind) -> Object {
                $(let object = $pointer::new(object);)?
                Object::$kind(object)
            }
        })*

        impl Object {
            pub fn kind(&self) -> Kind {
                match self {
                    $(Object::$kind(_) => Kind::$kind,)*
                    Object::Data(object) => Kind::Data(object.kind),
                }
            }

            pub fn meta(&self) -> &Meta {
                match self {
                    $(Object::$kind(object) => &object.meta,)*
                    Object::Data(object) => &object.meta,
                }
            }

            pub fn meta_mut(&mut self) -> &mut Meta {
                match self {
                    $(Object::$kind(object) => &mut object.meta,)*
                    Object::Data(object) => &mut object.meta,
                }
            }

            $(pub fn $as(&self) -> Option<&$kind> {
                match self {
                    Object::$kind(object) => Some(object),
                    _ => None,
                }
            })*

            /// The object as JSON, without `apiVersion` and `kind`.
            pub(super) fn to_value(&self) -> serde_json::Result<Value> {
                match self {
                    $(Object::$kind(object) => serde_json::to_value(object),)*
                    Object::Data(object) => object.to_value(),
                }
            }

            pub(super) fn from_value(kind: Kind, api_version: &str, value: Value) -> serde_json::Result<Object> {
                match kind {
                    $(Kind::$kind => serde_json::from_value(value).map(Object::$kind),)*
                    Kind::Data(kind) => DataObject::from_value(kind, api_version, value).map(Object::Data),
                }
            }

            /// The replicas, selector and pod template. `None` if the object doesn't create pods.
            pub fn workload(&self) -> Option<Workload<'_>> {
                match self {
                    $(Object::$kind(object) => $kind::WORKLOAD.map(|parts| (parts.view)(object)),)*
                    Object::Data(_) => None,
                }
            }

            /// Sets the desired number of pods, as a write of `/scale` does. Returns false if the
            /// kind doesn't have this subresource.
            pub fn scale(&mut self, replicas: u64) -> bool {
                match self {
                    $(Object::$kind(object) => {
                        $kind::SCALE.inspect(|parts| (parts.set)(object, replicas)).is_some()
                    })*
                    Object::Data(_) => false,
                }
            }

            /// The number of pods in the status of an object with the subresource `scale`.
            pub fn observed_replicas(&self) -> Option<u64> {
                match self {
                    $(Object::$kind(object) => $kind::SCALE.map(|parts| (parts.observed)(object)),)*
                    Object::Data(_) => None,
                }
            }

            /// How far the roll-out of the current template has come. `None` if the kind has no
            /// roll-outs.
            pub fn rollout(&self) -> Option<Rollout> {
                match self {
                    $(Object::$kind(object) => $kind::ROLLOUT.map(|judge| judge(object)),)*
                    Object::Data(_) => None,
                }
            }

            pub fn template_mut(&mut self) -> Option<&mut PodTemplate> {
                match self {
                    $(Object::$kind(object) => $kind::WORKLOAD.map(|parts| (parts.template)(object)),)*
                    Object::Data(_) => None,
                }
            }

            pub(super) fn fields_without_effect(&self, found: &mut WithoutEffect) {
                match self {
                    $(Object::$kind(object) => object.without_effect(found),)*
                    Object::Data(_) => {}
                }
            }

            /// [`Resource::set_defaults`]
            pub fn set_defaults(&mut self) {
                match self {
                    $(Object::$kind(object) => object.set_defaults(),)*
                    Object::Data(_) => {}
                }
            }

            /// [`Resource::prepare_create`]. Resets the status of a workload first.
            pub fn prepare_create(&mut self, now: Time) {
                match self {
                    $(Object::$kind(object) => {
                        if $kind::WORKLOAD.is_some() {
                            copy_status::<$kind>(object, &$kind::default());
                        }
                        object.prepare_create(now);
                    })*
                    Object::Data(_) => {}
                }
            }

            /// [`Resource::prepare_update`]. Restores the status first.
            pub fn prepare_update(&mut self, old: &Object) {
                match (self, old) {
                    $((Object::$kind(object), Object::$kind(old)) => {
                        copy_status::<$kind>(object, old);
                        object.prepare_update(old);
                    })*
                    _ => {}
                }
            }

            /// [`Resource::prepare_delete`]
            pub fn prepare_delete(&mut self) {
                match self {
                    $(Object::$kind(object) => object.prepare_delete(),)*
                    Object::Data(_) => {}
                }
            }

            /// [`Resource::grace_period_seconds`]
            pub fn grace_period_seconds(&self, asked: Option<u64>) -> u64 {
                match self {
                    $(Object::$kind(object) => <$kind as Resource>::grace_period_seconds(object, asked),)*
                    Object::Data(_) => 0,
                }
            }

            /// Whether an object that is being deleted has to stay, because of finalizers or for
            /// another reason.
            pub fn is_held(&self) -> bool {
                !self.meta().finalizers.is_empty()
                    || match self {
                        $(Object::$kind(object) => object.is_held(),)*
                        Object::Data(_) => false,
                    }
            }

            /// Whether the update from `old` to this version increases `metadata.generation`.
            pub fn raises_generation(&self, old: &Object) -> bool {
                match (old, self) {
                    $((Object::$kind(old), Object::$kind(new)) => {
                        $kind::GENERATION.is_some_and(|is_raised| is_raised(old, new))
                    })*
                    _ => false,
                }
            }

            pub(super) fn validate(&self, found: &mut Vec<Violation>) {
                match self {
                    $(Object::$kind(object) => object.validate(found),)*
                    Object::Data(_) => {}
                }
            }

            pub(super) fn validate_update(&self, old: &Object, release: KubernetesVersion, found: &mut Vec<Violation>) {
                match (self, old) {
                    $((Object::$kind(object), Object::$kind(old)) => object.validate_update(old, release, found),)*
                    _ => {}
                }
            }

            /// [`Resource::update_status`]
            pub fn update_status(&mut self, sent: &Object) -> bool {
                match (self, sent) {
                    $((Object::$kind(object), Object::$kind(sent)) => object.update_status(sent),)*
                    _ => false,
                }
            }

            /// [`Resource::patch_status`]
            pub fn patch_status(&mut self, sent: &Object) -> bool {
                match (self, sent) {
                    $((Object::$kind(object), Object::$kind(sent)) => object.patch_status(sent),)*
                    _ => false,
                }
            }

            /// [`Resource::conditions_mut`]
            pub fn conditions_mut(&mut self) -> Option<&mut List<Condition>> {
                match self {
                    $(Object::$kind(object) => object.conditions_mut(),)*
                    Object::Data(_) => None,
                }
            }

            /// [`Resource::transitions`]. Begins with the scaling of a workload.
            pub fn transitions(&self, old: Option<&Object>, found: &mut Vec<Transition>) {
                found.extend(self.scaled_to(old).map(|replicas| Transition::from(crate::Change::ScaledTo(replicas))));
                match self {
                    $(Object::$kind(object) => object.transitions(old.and_then(Object::$as), found),)*
                    Object::Data(_) => {}
                }
            }

            pub(super) fn fill_in(&self, json: &mut Value) {
                match self {
                    $(Object::$kind(object) => object.fill_in(json),)*
                    Object::Data(_) => {}
                }
            }

            /// Approximate size as JSON in bytes. It is used for etcd's quota, request limit and
            /// disk model.
            pub fn size(&self) -> usize {
                self.meta().size()
                    + self.pod_spec().map_or(0, |spec| spec.bytes_beyond_usual())
                    + match self {
                        $(Object::$kind(object) => object.size(),)*
                        Object::Data(object) => object.size(),
                    }
            }
        }
    };
}

// When a cluster starts, manifests are applied in this order.
kinds! {
    namespace::Namespace, as_namespace;
    priority_class::PriorityClass, as_priority_class;
    limit_range::LimitRange, as_limit_range;
    resource_quota::ResourceQuota, as_resource_quota;
    node::Node, as_node;
    lease::Lease, as_lease;
    service::Service, as_service;
    endpoint_slice::EndpointSlice, as_endpoint_slice;
    deployment::Deployment in Box, as_deployment;
    replica_set::ReplicaSet, as_replica_set;
    pod::Pod, as_pod;
    pod_disruption_budget::PodDisruptionBudget, as_pod_disruption_budget;
    storage_class::StorageClass, as_storage_class;
    csi_node::CsiNode, as_csi_node;
    csi_driver::CsiDriver, as_csi_driver;
    csi_storage_capacity::CsiStorageCapacity, as_csi_storage_capacity;
    persistent_volume::PersistentVolume, as_persistent_volume;
    persistent_volume_claim::PersistentVolumeClaim, as_persistent_volume_claim;
    volume_attachment::VolumeAttachment, as_volume_attachment;
    controller_revision::ControllerRevision, as_controller_revision;
    stateful_set::StatefulSet in Box, as_stateful_set;
    daemon_set::DaemonSet, as_daemon_set;
    job::Job in Box, as_job;
    cron_job::CronJob in Box, as_cron_job;
    replication_controller::ReplicationController, as_replication_controller;
    horizontal_pod_autoscaler::HorizontalPodAutoscaler in Box, as_horizontal_pod_autoscaler;
}

// With its reference counts, each version of a pod takes an allocation of 384 bytes.
const _: () = assert!(size_of::<Object>() <= 368, "a kind that makes every object larger needs `in Box`");

/// The prefix of the etcd keys of all objects.
pub(super) const REGISTRY: &str = "/registry/";

fn copy_status<T: Resource>(object: &mut T, from: &T) {
    if let Some(copy) = T::STATUS {
        copy(object, from);
    }
}

/// The constants of a [`Resource`] without its type parameter.
struct About {
    names: Names,
    older_versions: &'static [&'static str],
    served: Served,
    only_from_users: bool,
    has_generation: bool,
    has_rollouts: bool,
    /// The path of the pod template, and whether its restart policy must be `Always`.
    template: Option<(&'static str, bool)>,
    identity: Option<Identity>,
    adds_volumes: bool,
    strategy: Strategy,
    printer: Printer,
}

impl About {
    /// Doesn't compile if the kind is a workload and lacks a constant that workloads need.
    const fn of<T: Resource>() -> About {
        if T::WORKLOAD.is_some() {
            assert!(T::STATUS.is_some(), "a workload needs `STATUS`, so that its controller can update the status");
            assert!(T::GENERATION.is_some(), "a workload needs `GENERATION`, so that clients can see its changes");
        }
        About {
            names: T::NAMES,
            older_versions: T::OLDER_VERSIONS,
            served: T::SERVED,
            only_from_users: T::ONLY_FROM_USERS,
            has_generation: T::GENERATION.is_some(),
            has_rollouts: T::ROLLOUT.is_some(),
            template: match T::WORKLOAD {
                Some(WorkloadParts { template_path, always_restarts, .. }) => Some((template_path, always_restarts)),
                None => None,
            },
            identity: match T::WORKLOAD {
                Some(WorkloadParts { identity, .. }) => Some(identity),
                None => None,
            },
            adds_volumes: T::ADDS_VOLUMES,
            strategy: T::STRATEGY,
            printer: T::PRINTER,
        }
    }
}

impl Kind {
    /// The built-in kinds. Those with behaviour come first.
    pub fn built_in() -> impl Iterator<Item = Kind> {
        Kind::MODELLED.into_iter().chain(DataKind::built_in().map(Kind::Data))
    }

    /// The built-in kind with this name. If `api_version` is not empty, its group must match; the
    /// version is ignored.
    pub fn find(api_version: &str, name: &str) -> Option<Kind> {
        let is_of_group = |kind: &Kind| api_version.is_empty() || kind.group() == group_of(api_version);
        Kind::built_in().find(|kind| kind.name() == name && is_of_group(kind))
    }

    /// The built-in kind of this name.
    pub fn from_name(name: &str) -> Option<Kind> {
        Kind::find("", name)
    }

    /// The part of an etcd key that identifies the kind: `/registry/PATH/namespace/name`. For
    /// built-in kinds, it is the plural. For custom kinds, it contains everything that identifies
    /// the kind: `example.com/Widget:widgets`.
    pub fn path(self) -> &'static str {
        match self {
            Kind::Data(kind) => kind.path(),
            modelled => modelled.resource(),
        }
    }

    /// The kind of an etcd key, and the offset of the first character after the kind's path and a
    /// slash. `None` if it is not the key of an object.
    pub fn of_key(key: &str) -> Option<(Kind, usize)> {
        let rest = key.strip_prefix(REGISTRY)?;
        let slash = rest.bytes().position(|byte| byte == b'/')?;
        let (first, after) = (&rest[..slash], &rest[slash + 1..]);
        let (kind, after) = if let Some(kind) = Kind::with_plural(first) {
            (kind, after)
        } else if first.contains('.') {
            let (names, after) = after.split_once('/')?;
            (DataKind::from_path(first, names).map(Kind::Data)?, after)
        } else {
            (DataKind::built_in().map(Kind::Data).find(|kind| kind.resource() == first)?, after)
        };
        Some((kind, key.len() - after.len()))
    }

    /// The prefix of the kind's etcd keys, for example `/registry/pods/`.
    pub fn prefix(self) -> String {
        format!("{REGISTRY}{}/", self.path())
    }

    fn about(self) -> Option<&'static About> {
        self.number().map(|number| &ABOUT[number])
    }

    pub fn names(self) -> &'static Names {
        match self {
            Kind::Data(kind) => kind.names(),
            modelled => &modelled.about().expect("a kind with behaviour has a number").names,
        }
    }

    /// The name as in the `kind` of a manifest.
    pub fn name(self) -> &'static str {
        self.names().kind
    }

    /// The plural in lower case, as in a REST path.
    pub fn resource(self) -> &'static str {
        self.names().plural
    }

    /// For example `apps/v1`. For custom resources, this is always `v1`, because each object has
    /// its own version.
    pub fn api_version(self) -> &'static str {
        self.names().api_version
    }

    /// Whether manifests can have this `apiVersion`.
    pub fn has_version(self, api_version: &str) -> bool {
        self.api_version() == api_version
            || self.about().is_some_and(|about| about.older_versions.contains(&api_version))
    }

    /// The API group: the part of `apiVersion` before the slash. Empty for the core group.
    pub fn group(self) -> &'static str {
        self.names().group()
    }

    /// The resource as it appears in error messages: `deployments.apps`, `pods`.
    pub fn qualified_resource(self) -> String {
        self.qualify(self.resource())
    }

    /// The kind as it appears in error messages: `Deployment.apps`, `Pod`.
    pub fn qualified_name(self) -> String {
        self.qualify(self.name())
    }

    fn qualify(self, name: &str) -> String {
        if self.group().is_empty() { name.to_owned() } else { format!("{name}.{}", self.group()) }
    }

    pub fn namespaced(self) -> bool {
        self.names().namespaced
    }

    /// Whether objects of this kind have a `metadata.generation`.
    pub fn has_generation_in(self, release: KubernetesVersion) -> bool {
        let is_too_early = self == Kind::HorizontalPodAutoscaler && !release.has(ReleaseRule::HpaGeneration);
        !is_too_early && self.about().is_some_and(|about| about.has_generation)
    }

    /// Whether [`Object::rollout`] has a value.
    pub fn has_rollouts(self) -> bool {
        self.about().is_some_and(|about| about.has_rollouts)
    }

    /// Whether only users create objects of this kind, never components.
    pub fn is_only_from_users(self) -> bool {
        self.about().is_some_and(|about| about.only_from_users)
    }

    /// Whether objects of this kind create pods from a template.
    pub fn is_workload(self) -> bool {
        self.template_path().is_some()
    }

    /// Whether a client can set the number of a workload's pods.
    pub fn is_scalable(self) -> bool {
        self.is_workload() && self.names().subresources.contains(&"scale")
    }

    /// The path of a workload's pod template, for example `spec.template`.
    pub fn template_path(self) -> Option<&'static str> {
        self.about()?.template.map(|(path, _)| path)
    }

    /// Whether the restart policy of a workload's template must be `Always`.
    pub fn always_restarts(self) -> bool {
        self.about().and_then(|about| about.template).is_some_and(|(_, always)| always)
    }

    /// Whether the pods of a workload end when their work is done, as those of a Job.
    pub fn is_finite(self) -> bool {
        self.template_path().is_some() && !self.always_restarts()
    }

    /// Whether a workload has one pod on each node, as a DaemonSet.
    pub fn has_pod_per_node(self) -> bool {
        self.about().is_some_and(|about| about.identity == Some(Identity::Node))
    }

    /// Whether the pods of a workload keep their names, as those of a StatefulSet.
    pub fn has_stable_identity(self) -> bool {
        self.about().is_some_and(|about| about.identity == Some(Identity::Ordinal))
    }

    /// Whether a workload's pods have volumes that its template doesn't have.
    pub(super) fn adds_volumes(self) -> bool {
        self.about().is_some_and(|about| about.adds_volumes)
    }

    pub fn is_of_volumes(self) -> bool {
        super::volume::KINDS.contains(&self)
    }

    /// Formats objects of this kind like kubectl.
    pub fn printer(self) -> &'static Printer {
        match self {
            Kind::Data(kind) => kind.printer(),
            modelled => &modelled.about().expect("a kind with behaviour has a number").printer,
        }
    }

    pub fn strategy(self) -> &'static Strategy {
        match self {
            Kind::Data(kind) => kind.strategy(),
            modelled => &modelled.about().expect("a kind with behaviour has a number").strategy,
        }
    }

    pub(super) fn served(self) -> Served {
        self.about().map_or(Served::WithManifests(&[]), |about| about.served)
    }
}

/// Prints the manifest, which needs no code for each kind.
impl fmt::Debug for Object {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.to_json(), f)
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl fmt::Debug for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// Serialized as the prefix of the kind's keys. Another process can therefore read a custom kind
/// that it hasn't seen before.
impl Serialize for Kind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.prefix())
    }
}

impl<'de> Deserialize<'de> for Kind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Kind, D::Error> {
        let prefix = String::deserialize(deserializer)?;
        let found = Kind::of_key(&prefix).filter(|(_, end)| *end == prefix.len());
        found
            .map(|(kind, _)| kind)
            .ok_or_else(|| serde::de::Error::custom(format!("{prefix} is not the prefix of a kind")))
    }
}
