//! The trait [`Resource`], which contains everything that is special about a kind of object, and
//! the small types that it uses.
//!
//! Each kind implements it in its own file in [`super::kinds`]. Other modules call the methods of
//! [`Object`](super::Object) and [`Kind`](super::Kind), which use the implementation of the kind.

use std::fmt::Debug;
use std::hash::Hash;

use clustersim_base::{KubernetesVersion, Name, Time};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::condition::Condition;
use super::intake::Strategy;
use super::kinds::Kind;
use super::pod::{Phase, PodTemplate};
use super::print::Printer;
use super::rollout::Rollout;
use super::selector::LabelSelector;
use super::shared::List;
use super::validation::Violation;
use super::without_effect::WithoutEffect;

/// A kind of object.
///
/// Only [`NAMES`](Resource::NAMES) is required; every other item has a default that suits a kind
/// without behaviour. The API server calls the methods in this order. For a create: `set_defaults`,
/// `prepare_create`, `validate`. For an update: `prepare_update`, `set_defaults`, `validate`,
/// `validate_update`.
pub trait Resource: Clone + PartialEq + Eq + Hash + Debug + Default + Serialize + DeserializeOwned {
    const NAMES: Names;

    /// Other API versions in which manifests can be written. Objects always have that of `NAMES`.
    const OLDER_VERSIONS: &'static [&'static str] = &[];

    /// In which clusters the API server serves the kind.
    const SERVED: Served = Served::WithManifests(&[]);

    /// Whether only users create objects of this kind, never components. Then a scenario that
    /// deletes an object that no manifest has is refused.
    const ONLY_FROM_USERS: bool = false;

    /// The columns of `kubectl get` and the page of `kubectl describe`.
    const PRINTER: Printer = Printer::PLAIN;

    /// Only for kinds that create pods: how to read the replicas, selector and pod template. With
    /// this, reports, steps, faults, expectations, budgets and limits support the kind. It also
    /// requires `STATUS` and `GENERATION`.
    const WORKLOAD: Option<WorkloadParts<Self>> = None;

    /// Only for workloads with the subresource `scale`: the number of pods that clients can set and
    /// that the controller reports.
    const SCALE: Option<ScaleParts<Self>> = None;

    /// Only for workloads that replace their pods when the template changes: how far that has come.
    const ROLLOUT: Option<fn(&Self) -> Rollout> = None;

    /// Whether a workload adds volumes to its pods. Then containers of its template may mount
    /// volumes that the template doesn't have.
    const ADDS_VOLUMES: bool = false;

    /// Copies the status of another version. `None` if the kind has no status.
    const STATUS: Option<fn(&mut Self, &Self)> = None;

    /// Whether an update increases `metadata.generation`, given the old and the new version. `None`
    /// if objects of the kind have no generation.
    const GENERATION: Option<fn(&Self, &Self) -> bool> = None;

    /// The defaults and rules of documents, for the fields that no component reads.
    const STRATEGY: Strategy = Strategy::PLAIN;

    // Manifests.

    /// Checks a manifest strictly. Returns whether it has the fields and types of Kubernetes.
    fn check_manifest(checker: &mut impl ManifestChecker) -> bool {
        let accepted = checker.upstream(Self::NAMES.api_version, Self::NAMES.kind);
        checker.ours::<Self>(None);
        accepted
    }

    /// Adds the fields of a manifest that have no effect in a simulated cluster.
    fn without_effect(&self, _found: &mut WithoutEffect) {}

    // Writes, as the API server handles them (upstream: the `strategy.go` of each kind).

    /// Sets defaults, except those of a pod template. Applying the defaults twice must have the
    /// same result as applying them once.
    fn set_defaults(&mut self) {}

    /// Resets the fields that a client can't set, and sets the initial values of a new object. The
    /// status of a workload has already been reset.
    fn prepare_create(&mut self, _now: Time) {}

    /// Restores the fields that an update can't change and those that clients may leave out. The
    /// metadata and the status have already been restored.
    fn prepare_update(&mut self, _old: &Self) {}

    /// Changes an object when its deletion begins.
    fn prepare_delete(&mut self) {}

    /// The grace period of a deletion in seconds. `asked` is the grace period in the request.
    fn grace_period_seconds(&self, _asked: Option<u64>) -> u64 {
        0
    }

    /// Whether something other than `metadata.finalizers` keeps an object that is being deleted.
    fn is_held(&self) -> bool {
        false
    }

    /// Adds the violations of the kind's rules. Metadata, the selector of a workload and the spec
    /// of its pod template are checked for all kinds elsewhere.
    fn validate(&self, _found: &mut Vec<Violation>) {}

    /// Adds the forbidden changes of an update.
    fn validate_update(&self, _old: &Self, _release: KubernetesVersion, _found: &mut Vec<Violation>) {}

    /// Applies an update of `/status`. Returns false if the kind has no status.
    fn update_status(&mut self, sent: &Self) -> bool {
        Self::STATUS.inspect(|copy| copy(self, sent)).is_some()
    }

    /// Applies a patch of `/status`: merges conditions by type and replaces all other fields.
    fn patch_status(&mut self, sent: &Self) -> bool {
        let old = self.conditions_mut().map(|conditions| conditions.clone());
        let has_status = Self::STATUS.inspect(|copy| copy(self, sent)).is_some();
        if let (Some(old), Some(conditions)) = (old, self.conditions_mut()) {
            super::condition::keep_unsent(conditions, &old);
        }
        has_status
    }

    fn conditions_mut(&mut self) -> Option<&mut List<Condition>> {
        None
    }

    // Reports.

    /// Adds the changes in this version that a run's record should mention, most important first.
    /// `old` is the previous version, if there is one. The scaling of a workload has already been
    /// added.
    fn transitions(&self, _old: Option<&Self>, _found: &mut Vec<Transition>) {}

    /// Adds fields that a real API server or kubelet sets and that no simulated component reads.
    /// `json` is the object as clients see it.
    fn fill_in(&self, _json: &mut serde_json::Value) {}

    /// Approximate size as JSON in bytes, without the metadata. It is used for etcd's quota,
    /// request limit and disk model.
    fn size(&self) -> usize {
        400
    }
}

/// The names of a kind.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Names {
    /// As in the `kind` of a manifest.
    pub kind: &'static str,
    /// As in REST paths and etcd keys, in lower case.
    pub plural: &'static str,
    /// Abbreviations that kubectl accepts, for example `po` or `deploy`.
    pub short: &'static [&'static str],
    /// For example `apps/v1`, or `v1` for the core group.
    pub api_version: &'static str,
    pub namespaced: bool,
    /// For example `status` and `scale`.
    pub subresources: &'static [&'static str],
    /// Whether `kubectl get all` lists the kind.
    pub in_all: bool,
}

impl Names {
    /// The API group: the part of `apiVersion` before the slash. Empty for the core group.
    pub fn group(&self) -> &'static str {
        group_of(self.api_version)
    }
}

/// The API group of an `apiVersion`. Empty for the core group.
pub fn group_of(api_version: &str) -> &str {
    api_version.split_once('/').map_or("", |(group, _)| group)
}

/// The clusters in which a kind is served and watched.
///
/// A kind that is not served has no effect on a run. Modelling a new kind therefore doesn't change
/// the runs of scenarios that don't use it.
#[derive(Clone, Copy, Debug)]
pub enum Served {
    Always,
    /// Clusters in which a manifest has the kind. They also serve the given other kinds, for
    /// example those that the kind's controller creates.
    WithManifests(&'static [Kind]),
}

/// How to read the parts of an object that creates pods.
pub struct WorkloadParts<T> {
    pub view: fn(&T) -> Workload<'_>,
    pub template: fn(&mut T) -> &mut PodTemplate,
    /// The path of the pod template, for example `spec.template`.
    pub template_path: &'static str,
    /// Whether the template's restart policy must be `Always`.
    pub always_restarts: bool,
    pub identity: Identity,
}

/// What tells the pods of a workload apart.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Identity {
    /// Any pod can stand in for another.
    Interchangeable,
    /// Each node has one pod, so their number follows that of the nodes.
    Node,
    /// Each pod has a stable name, and is replaced only when it is gone.
    Ordinal,
}

/// The subresource `scale` of a workload.
pub struct ScaleParts<T> {
    /// Sets the desired number of pods.
    pub set: fn(&mut T, u64),
    /// The number of pods according to the object's status.
    pub observed: fn(&T) -> u64,
}

/// An object that creates pods, independent of its kind.
#[derive(Clone, Copy, Debug)]
pub struct Workload<'a> {
    /// The desired number of pods.
    pub replicas: u64,
    /// The selector that every manifest must have and that updates can't change. `None` if the API
    /// server generates it, as for Jobs.
    pub selector: Option<&'a LabelSelector>,
    pub template: &'a PodTemplate,
    /// How long a pod must be ready to count as available.
    pub min_ready_seconds: u64,
    /// The number of available pods according to the object's status.
    pub available: u64,
}

/// Deserializes a manifest. Reports each error with its position and then continues.
pub trait ManifestChecker {
    /// Checks the manifest against a type of the Kubernetes API, which has all fields. Returns
    /// false after an error.
    fn upstream(&mut self, api_version: &str, kind: &str) -> bool;

    /// Checks the manifest, or only its field `part`, against a type of the simulator, which also
    /// checks enumerations and ranges.
    fn ours<T: DeserializeOwned>(&mut self, part: Option<&'static str>);

    /// Whether the manifest has this `apiVersion`.
    fn is_of_version(&self, api_version: &str) -> bool;
}

/// A change of an object that a run's record mentions.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Transition {
    PodBound {
        node: Name,
    },
    PodPhase {
        phase: Phase,
        reason: Name,
    },
    PodReady {
        ready: bool,
        reason: Name,
    },
    NodeReady {
        status: Name,
        reason: Name,
    },
    Tainted {
        taint: Name,
    },
    Untainted {
        taint: Name,
    },
    Endpoints {
        ready: u32,
        total: u32,
    },
    JobFinished {
        succeeded: bool,
        reason: Name,
    },
    Changed(crate::Change),
    /// Another change, described in a few words: `Bound pv-1`.
    Other(String),
}
