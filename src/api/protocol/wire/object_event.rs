//! Events about objects: what a component writes into the cluster's Event objects, such as
//! `FailedScheduling` or `SuccessfulCreate`.
//!
//! An actor reports an event with [`Outbox::event`](super::Outbox::event), a controller with
//! `Requests::event`. Both correspond to client-go's `EventRecorder`. For example:
//!
//! ```text
//! out.event("kubelet", ObjectEvent::normal(pod, "Pulling", "Pulling image \"app:v2\""));
//! ```
//!
//! Reporting an event never influences a run. It sends no message, takes no time, uses no revision
//! and records no fact. The engine counts repeated events, groups similar ones, and stores them
//! like a cluster that has an etcd of its own for events (`engine/record/event_objects.rs`).
//!
//! Reasons and messages must be those of upstream, since people and scripts search for them.

use clustersim_base::{Name, Revision};
use clustersim_objects::meta::Uid;
use clustersim_objects::{Key, Stored};
use serde::{Deserialize, Serialize};

/// An event about an object, as a component reports it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ObjectEvent {
    pub about: InvolvedObject,
    /// Whether the type is `Warning` instead of `Normal`.
    pub warning: bool,
    /// The reason in upstream's spelling: `FailedScheduling`.
    pub reason: Name,
    /// What the component did or tried: `Binding`. Only events of the API group `events.k8s.io`
    /// have an action. The scheduler reports such events. They are counted differently from those
    /// of other components.
    #[serde(default)]
    pub action: Name,
    /// The message in upstream's words.
    pub message: Name,
}

impl ObjectEvent {
    /// An event of type `Normal`. `about` is a stored object or an [`InvolvedObject`].
    pub fn normal(about: impl Into<InvolvedObject>, reason: &str, message: impl Into<Name>) -> ObjectEvent {
        let (about, reason, message) = (about.into(), Name::new(reason), message.into());
        ObjectEvent { about, warning: false, reason, action: Name::default(), message }
    }

    /// An event of type `Warning`. `about` is a stored object or an [`InvolvedObject`].
    pub fn warning(about: impl Into<InvolvedObject>, reason: &str, message: impl Into<Name>) -> ObjectEvent {
        ObjectEvent { warning: true, ..ObjectEvent::normal(about, reason, message) }
    }

    /// The same event in the API group `events.k8s.io`. See [`ObjectEvent::action`].
    pub fn with_action(self, action: &str) -> ObjectEvent {
        ObjectEvent { action: Name::new(action), ..self }
    }
}

/// The object that an event is about.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct InvolvedObject {
    pub key: Key,
    pub uid: Uid,
    /// The version of the object that the component has seen. Zero if it is unknown.
    #[serde(default)]
    pub revision: Revision,
    /// The part of the object, for example `spec.containers{web}`. Empty for the whole object.
    #[serde(default)]
    pub field_path: Name,
}

impl InvolvedObject {
    /// For components that don't have the stored object at hand.
    pub fn new(key: Key, uid: Uid) -> InvolvedObject {
        InvolvedObject { key, uid, revision: Revision::ZERO, field_path: Name::default() }
    }

    /// A container of this pod.
    pub fn container(self, name: &str) -> InvolvedObject {
        InvolvedObject { field_path: ["spec.containers{", name, "}"].concat().into(), ..self }
    }

    /// An init container of this pod.
    pub fn init_container(self, name: &str) -> InvolvedObject {
        InvolvedObject { field_path: ["spec.initContainers{", name, "}"].concat().into(), ..self }
    }
}

impl From<&Stored> for InvolvedObject {
    fn from(stored: &Stored) -> InvolvedObject {
        let uid = stored.object.meta().uid.clone();
        InvolvedObject { revision: stored.revision, ..InvolvedObject::new(stored.key.clone(), uid) }
    }
}
