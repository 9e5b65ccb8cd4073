//! The kinds that a cluster serves.

use std::ops::Deref;
use std::sync::Arc;

use clustersim_base::{KubernetesVersion, SortedSet};

use super::key::Key;
use super::kinds::{Kind, Object};
use super::meta::OwnerReference;
use super::resource::{Served, group_of};

/// The kinds that the API server of a cluster serves and that clients can watch, in the order of
/// the list in [`super::kinds`].
///
/// Some kinds are served in every cluster. Others are served only if a manifest has them, or has
/// another kind that needs them. Otherwise components would list and watch kinds without objects,
/// and each newly modelled kind would change all runs.
///
/// A cluster with outside clients is [open](ServedKinds::open): it serves all built-in kinds, and
/// further kinds come and go with their CustomResourceDefinitions.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ServedKinds {
    kinds: Arc<[Kind]>,
    /// `None` if the cluster is not open.
    edition: Option<Edition>,
}

/// What a cluster with outside clients does. The writes in a journal name revisions, which every
/// further object or write would shift. So a journal is replayed in the edition that recorded it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Edition {
    /// That of version 0.3.0.
    First,
    /// That of version 0.4.0.
    Second,
    /// It refuses more writes, and its controllers have accounts of their own.
    Third,
    /// Its API follows the release of the cluster. The earlier ones have the API of 1.34.
    #[default]
    Fourth,
}

impl Default for ServedKinds {
    /// The kinds that every cluster serves.
    fn default() -> ServedKinds {
        ServedKinds::with([])
    }
}

impl ServedKinds {
    /// The edition whose rules apply. A cluster that is not open has the latest.
    pub fn rules(&self) -> Edition {
        self.edition.unwrap_or_default()
    }

    /// The kinds that a cluster with these manifests serves.
    pub fn of<'a>(manifests: impl IntoIterator<Item = &'a Object>) -> ServedKinds {
        ServedKinds::with(manifests.into_iter().flat_map(|object| {
            let uses_claims = object.pod_spec().is_some_and(|spec| spec.uses_claims());
            let of_job_set = object.kind().is_job_set().then_some(Kind::Job);
            let of_groups = object.kind().is_leader_worker_set().then_some(Kind::StatefulSet);
            [Some(object.kind()), uses_claims.then_some(Kind::PersistentVolumeClaim), of_job_set.or(of_groups)]
                .into_iter()
                .flatten()
        }))
    }

    /// The kinds that every cluster serves, and those that `used` needs.
    pub fn with(used: impl IntoIterator<Item = Kind>) -> ServedKinds {
        let always = Kind::MODELLED.into_iter().filter(|kind| matches!(kind.served(), Served::Always));
        let mut served: SortedSet<Kind> = always.collect();
        let mut new: Vec<Kind> = used.into_iter().collect();
        while let Some(kind) = new.pop() {
            if served.insert(kind)
                && let Served::WithManifests(others) = kind.served()
            {
                new.extend(others);
            }
        }
        ServedKinds { kinds: served.into_iter().collect(), edition: None }
    }

    /// The kinds of a cluster with outside clients: those of its release and of the manifests.
    pub fn open<'a>(
        manifests: impl IntoIterator<Item = &'a Object>,
        edition: Edition,
        release: KubernetesVersion,
    ) -> ServedKinds {
        let all =
            Kind::built_in().filter(|kind| kind.is_served_in(release)).chain(manifests.into_iter().map(Object::kind));
        ServedKinds { edition: Some(edition), ..ServedKinds::with(all) }
    }

    /// Whether outside clients use the cluster. Its components then follow
    /// CustomResourceDefinitions, and create the objects that clients expect in every cluster.
    pub fn is_open(&self) -> bool {
        self.edition.is_some()
    }

    /// Whether the cluster is open, in this edition or a later one.
    pub fn is_open_since(&self, edition: Edition) -> bool {
        self.edition >= Some(edition)
    }

    /// Adds a custom kind. It replaces one with the same group and name.
    pub fn define(&mut self, kind: Kind) {
        if !self.contains(&kind) {
            let stays = |old: &&Kind| !old.is_custom() || (old.group(), old.name()) != (kind.group(), kind.name());
            self.kinds = self.iter().filter(stays).copied().chain([kind]).collect();
        }
    }

    /// The key of an object's owner. `namespace` is the object's namespace. `None` if the cluster
    /// doesn't serve the owner's kind.
    pub fn owner(&self, owner: &OwnerReference, namespace: &str) -> Option<Key> {
        let group = group_of(&owner.api_version);
        let kind = self.iter().find(|kind| kind.name() == &*owner.kind && kind.group() == group)?;
        Some(Key::new(*kind, namespace, &owner.name))
    }
}

impl Deref for ServedKinds {
    type Target = [Kind];

    fn deref(&self) -> &[Kind] {
        &self.kinds
    }
}
