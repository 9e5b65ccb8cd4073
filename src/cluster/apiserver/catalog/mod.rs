//! The resources that REST clients can use: those of a default kube-apiserver (`built_in`), and the
//! served versions of the established CustomResourceDefinitions (`defined`).
//!
//! A [`Kind`] says where objects are stored. A [`Resource`] is a path to them, and one kind can
//! have several: the versions of a definition or of HorizontalPodAutoscaler, or the two groups of
//! Event.

mod built_in;
mod defined;

use std::sync::Arc;

use clustersim_base::{KubernetesVersion, Name, Order};
use clustersim_fields::Schema;
use clustersim_objects::resource::group_of;
use clustersim_objects::{Definition, Kind, Object};
pub use defined::{Column, Custom, ScalePaths};

/// The resources of a cluster at one moment. Clones share them.
#[derive(Clone, Debug)]
pub struct Catalog {
    release: KubernetesVersion,
    resources: Arc<[Resource]>,
}

/// One version of a resource, as discovery describes it.
#[derive(Clone, Debug)]
pub struct Resource {
    /// The release whose fields and defaults its documents have.
    pub release: KubernetesVersion,
    pub kind: Kind,
    pub backing: Backing,
    /// For example `apps/v1`.
    pub api_version: Name,
    pub plural: Name,
    pub singular: Name,
    /// The `kind` of the documents.
    pub kind_name: Name,
    pub list_kind: Name,
    pub short_names: Arc<[Name]>,
    pub categories: Arc<[Name]>,
    pub namespaced: bool,
    pub verbs: &'static [&'static str],
    pub subresources: Arc<[Subresource]>,
    pub(crate) storage: Storage,
    /// `None` for a built-in resource.
    pub custom: Option<Arc<Custom>>,
}

/// How upstream's storage of a resource differs from that of others. Each field names its mark in
/// `built_in.txt`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Storage {
    /// `+put-creates`: a replace creates an object that is absent.
    pub is_created_by_replace: bool,
    /// `+needs-version`: a replace must have a `resourceVersion`.
    pub needs_version: bool,
    /// `+generations`: a kind without behaviour has a `metadata.generation`.
    pub counts_generations: bool,
    /// `+orphans`: a deletion without a policy leaves the dependents.
    pub orphans_by_default: bool,
    /// `+no-gc`: a deletion ignores its policy.
    pub ignores_policy: bool,
    /// `+labels=N`: how often an update checks labels and annotations. Default: 4.
    pub label_checks: usize,
    /// `+metadata=N`: how often it checks the other metadata. Default: 2.
    pub metadata_checks: usize,
}

/// The part of the server that answers the requests for a resource.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Backing {
    /// The objects of [`Resource::kind`] in etcd.
    Stored,
    /// The creation of a `Binding` binds a pod. The kind is that of pods.
    Binding,
    /// A question about identity or permission. No object has the kind.
    Review,
    /// The usage of the nodes or pods that [`Resource::kind`] names.
    Metrics,
}

/// A path below an object, such as `status`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Subresource {
    pub name: &'static str,
    /// The `apiVersion` and `kind` of the documents. `None` means those of the resource.
    pub api_version: Option<&'static str>,
    pub kind_name: Option<&'static str>,
    pub verbs: &'static [&'static str],
}

impl Default for Catalog {
    fn default() -> Catalog {
        Catalog::built_in(KubernetesVersion::default())
    }
}

impl Catalog {
    /// The resources of a new cluster.
    pub fn built_in(release: KubernetesVersion) -> Catalog {
        Catalog { release, resources: built_in::resources(release).clone() }
    }

    /// The built-in resources and those of the established definitions. Other objects are ignored.
    pub fn new<'a>(release: KubernetesVersion, definitions: impl Iterator<Item = &'a Object>) -> Catalog {
        Catalog::with(release, definitions.flat_map(|it| defined::resources(release, it)).collect())
    }

    pub fn release(&self) -> KubernetesVersion {
        self.release
    }

    /// Follows the change of one definition. `None` stands for a definition that doesn't exist.
    pub fn redefine(&mut self, old: Option<&Object>, new: Option<&Object>) {
        let gone = old.and_then(Definition::of).and_then(Definition::established_kind);
        let stays = |resource: &&Resource| resource.custom.is_some() && Some(resource.kind) != gone;
        let kept = self.resources.iter().filter(stays).cloned();
        let added = new.into_iter().flat_map(|definition| defined::resources(self.release, definition));
        *self = Catalog::with(self.release, kept.chain(added).collect());
    }

    fn with(release: KubernetesVersion, mut custom: Vec<Resource>) -> Catalog {
        let built_in = built_in::resources(release);
        // A definition can't take a group and version away from the built-in resources.
        custom.retain(|resource| built_in.iter().all(|other| other.api_version != resource.api_version));
        custom.order_by(|one, other| one.place().cmp(&other.place()));
        Catalog { release, resources: built_in.iter().cloned().chain(custom).collect() }
    }

    /// All resources in the order of discovery. The preferred version of a group comes first.
    pub fn resources(&self) -> &[Resource] {
        &self.resources
    }

    /// `group` is empty for the core group.
    pub fn find(&self, group: &str, version: &str, plural: &str) -> Option<&Resource> {
        self.resources.iter().find(|it| it.plural == *plural && it.group() == group && it.version() == version)
    }

    /// The resources that serve the stored objects of a kind.
    pub(crate) fn versions_of(&self, kind: Kind) -> Vec<Resource> {
        self.resources.iter().filter(|it| it.kind == kind && it.backing == Backing::Stored).cloned().collect()
    }

    /// The resource that serves the stored objects of a kind in this version.
    pub fn of_kind(&self, kind: Kind, api_version: &str) -> Option<&Resource> {
        let is_wanted = |it: &&Resource| it.kind == kind && it.api_version == *api_version;
        self.resources.iter().filter(is_wanted).find(|it| it.backing == Backing::Stored)
    }
}

impl Resource {
    /// Empty for the core group.
    pub fn group(&self) -> &str {
        group_of(&self.api_version)
    }

    pub fn version(&self) -> &str {
        self.api_version.split_once('/').map_or(&self.api_version, |(_, version)| version)
    }

    /// `verb` is spelled as in discovery, for example `deletecollection`. A custom resource has
    /// all verbs, even when discovery hides some because its definition is being deleted.
    pub fn allows(&self, verb: &str) -> bool {
        if self.custom.is_some() { built_in::ALL_VERBS } else { self.verbs }.contains(&verb)
    }

    pub fn subresource(&self, name: &str) -> Option<&Subresource> {
        self.subresources.iter().find(|subresource| subresource.name == name)
    }

    /// The fields of the documents, with `apiVersion`, `kind` and `metadata`. `None` for metrics.
    pub fn schema(&self) -> Option<&Schema> {
        match &self.custom {
            Some(custom) => Some(custom.schema()),
            None => Schema::of_kind_in(self.release, &self.api_version, &self.kind_name),
        }
    }

    /// Orders the resources of definitions.
    fn place(&self) -> (&str, [u32; 3], &str, &str) {
        (self.group(), version_rank(self.version()).unwrap_or([3, 0, 0]), self.version(), &self.plural)
    }
}

/// Stable versions come before betas and those before alphas, and higher numbers come first
/// (apimachinery `CompareKubeAwareVersionStrings`). `None` for a version of another form.
fn version_rank(version: &str) -> Option<[u32; 3]> {
    let numbers = version.strip_prefix('v')?;
    let (stage, (major, minor)) = match (numbers.split_once("beta"), numbers.split_once("alpha")) {
        (Some(parts), _) => (1, parts),
        (None, Some(parts)) => (2, parts),
        (None, None) => (0, (numbers, "0")),
    };
    Some([stage, !major.parse::<u32>().ok()?, !minor.parse::<u32>().ok()?])
}
