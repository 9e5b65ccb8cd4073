//! The mechanisms: why a fault or a step has hurt. The origin of a harm says what began it.
//!
//! Each file here finds one mechanism, and has its sentence. `sim run` and `sim whatif` print that
//! sentence, and the rows of remedies name the mechanisms that they answer. [`means`] has the other
//! explanations of a harm, such as the obstacle of a pod.

mod abandoned;
mod case;
mod deleted;
mod finder;
mod killed_after_grace;
mod lost_node_still_serves;
pub mod means;
mod needs;
mod no_budget;
mod no_controller;
mod no_pre_stop;
mod no_readiness_probe;
mod old_pods_first;
mod only_pod;
mod preempted;
mod recreate;
mod removed_node_still_serves;
mod scaled_down;
mod shared_node;
mod shared_zone;
mod short_pre_stop;
pub mod tight_budget;
mod unheard_nodes;

pub use case::{Failure, Loss};
use clustersim_objects::Key;
pub use finder::Finder;
use serde::{Deserialize, Serialize};

/// A mechanism at work in a run.
#[derive(Clone, PartialEq, Debug)]
pub struct Mechanism {
    pub kind: MechanismKind,
    /// The objects in which a remedy may change something. The harmed workload comes first.
    pub objects: Vec<Key>,
    /// A clause without a full stop.
    pub words: String,
    /// The field that has decided, and its value as in a manifest, if it is set.
    pub setting: Option<(&'static str, Option<String>)>,
    /// Whether any end of a pod would do the same, so that the words need the origin beside them.
    pub is_general: bool,
}

impl MechanismKind {
    /// Whether someone has asked for fewer pods.
    pub fn is_removal(self) -> bool {
        matches!(self, MechanismKind::Deleted | MechanismKind::ScaledDown)
    }
}

/// The part of a [`Mechanism`] that its file provides.
pub struct Found {
    words: String,
    setting: Option<(&'static str, Option<String>)>,
    is_general: bool,
}

impl Found {
    fn new(words: impl Into<String>) -> Found {
        Found { words: words.into(), setting: None, is_general: false }
    }

    fn due_to(self, field: &'static str, value: Option<impl ToString>) -> Found {
        Found { setting: Some((field, value.map(|value| value.to_string()))), ..self }
    }

    fn for_lack_of(self, field: &'static str) -> Found {
        Found { setting: Some((field, None)), ..self }
    }

    fn general(self) -> Found {
        Found { is_general: true, ..self }
    }

    fn of(self, kind: MechanismKind, objects: Vec<Key>) -> Mechanism {
        Mechanism { kind, objects, words: self.words, setting: self.setting, is_general: self.is_general }
    }
}

macro_rules! mechanisms {
    (
        losses { $($loss:ident in $loss_file:ident,)* }
        failures { $($failure:ident in $failure_file:ident,)* }
        others { $($(#[$doc:meta])* $other:ident,)* }
    ) => {
        /// JSON and the table of remedies have these names in camel case.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
        #[serde(rename_all = "camelCase")]
        pub enum MechanismKind {
            $($loss,)*
            $($failure,)*
            $($(#[$doc])* $other,)*
        }

        const OF_LOSSES: &[(MechanismKind, fn(&Loss) -> Option<Found>)] =
            &[$((MechanismKind::$loss, $loss_file::find),)*];
        const OF_FAILURES: &[(MechanismKind, fn(&Failure) -> Option<Found>)] =
            &[$((MechanismKind::$failure, $failure_file::find),)*];
    };
}

// In each of the first two lists, the first mechanism that is found counts.
mechanisms! {
    losses {
        UnheardNodes in unheard_nodes,
        Needs in needs,
        Preempted in preempted,
        Abandoned in abandoned,
        NoController in no_controller,
        Deleted in deleted,
        ScaledDown in scaled_down,
        Recreate in recreate,
        OldPodsFirst in old_pods_first,
        OnlyPod in only_pod,
        NoBudget in no_budget,
        SharedNode in shared_node,
        SharedZone in shared_zone,
    }
    failures {
        LostNodeStillServes in lost_node_still_serves,
        RemovedNodeStillServes in removed_node_still_serves,
        KilledAfterGrace in killed_after_grace,
        NoPreStop in no_pre_stop,
        ShortPreStop in short_pre_stop,
        NoReadinessProbe in no_readiness_probe,
    }
    others {
        /// See [`tight_budget`].
        TightBudget,
        /// A rollout has no room for its additional pod. Only the old manifest can show that.
        NoRoomForSurge,
        /// A pod has an [`Obstacle`](clustersim_simulator::engine::obstacle::Obstacle), or a
        /// connection is blocked.
        Obstacle,
        FullStore,
        StarvedNode,
        OverloadedApi,
        WebhookDown,
        /// Running pods have answered too late, or with errors.
        BadResponses,
    }
}
