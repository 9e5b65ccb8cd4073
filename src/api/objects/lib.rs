//! The objects of the Kubernetes API, with exact quantities, selectors, keys, and the
//! rules that depend only on an object.
//!
//! [`kinds`] has one file per kind of object. It implements the trait [`Resource`] and contains
//! everything that is special about the kind. Other modules use [`Object`] and [`Kind`].
//!
//! [`intake`] is the one way from a document to an object or its violations. [`cel`] evaluates the
//! expressions in definitions and policies.
//!
//! The fields have the names of the Kubernetes API in snake case. serde writes them in camel case,
//! so the JSON of an object is its manifest. Each level keeps the fields that are not modelled in a
//! sorted map, `rest`. They are part of comparisons, template hashes, sizes and patches.
//!
//! `resourceVersion` is not part of an object but stored beside it ([`Stored`]), so that all caches
//! can share the object.

mod by_key;
pub mod cel;
mod change;
pub mod condition;
pub mod disruption;
pub mod gang;
pub mod image_reference;
pub mod images;
pub mod imported;
pub mod int_or_string;
pub mod intake;
pub mod job_set;
pub mod json_text;
pub mod key;
pub mod kinds;
mod label_index;
pub mod leader_worker_set;
pub mod loopback;
pub mod meta;
pub mod object;
pub mod print;
pub mod quantity;
pub mod reference;
pub mod resource;
pub mod rollout;
pub mod schedule;
pub mod scheduling;
pub mod selector;
pub mod served_kinds;
pub mod service;
pub mod shared;
pub mod simulated_fields;
mod template;
mod text;
pub mod validation;
pub mod volume;
pub mod without_effect;
pub mod workload;

pub use by_key::{ObjectSlots, ObjectsByKey};
pub use change::Change;
pub use condition::{Condition, ConditionStatus, Conditions};
pub use key::Key;
pub use kinds::{
    ControllerRevision, CronJob, CsiDriver, CsiNode, CsiStorageCapacity, DaemonSet, DataKind, DataObject, Definition,
    Deployment, EndpointSlice, HorizontalPodAutoscaler, Job, Kind, Lease, LimitRange, Namespace, Node, Object, PerKind,
    PersistentVolume, PersistentVolumeClaim, Pod, PodDisruptionBudget, PriorityClass, ReplicaSet,
    ReplicationController, ResourceQuota, Service, StatefulSet, StorageClass, VolumeAttachment, cron_job,
    horizontal_pod_autoscaler as autoscaler, job, lease, limit_range, namespace, node, persistent_volume_claim, pod,
    resource_quota,
};
pub use label_index::{LabelIndex, Pairs, PodsByLabel, SelectorIndex};
pub use lease::LeaseSpec;
pub use meta::{Labels, Meta, OwnerReference, Uid};
pub use node::{NodeSpec, NodeStatus, Taint, TaintEffect};
pub use object::Stored;
pub use pod::{Container, ContainerState, ContainerStatus, Phase, PodSpec, PodStatus, PodTemplate, Probe, Resources};
pub use quantity::Quantity;
pub use reference::Reference;
pub use resource::{Resource, Transition, Workload};
pub use rollout::{Rollout, RolloutState};
pub use scheduling::{Affinity, Toleration, TopologySpreadConstraint};
pub use selector::{LabelSelector, Requirement};
pub use served_kinds::{Edition, ServedKinds};
pub use service::Endpoint;
pub use shared::{List, Rest, Shared};
pub use text::Text;
pub use workload::IntOrPercent;
