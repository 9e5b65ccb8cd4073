//! What one pointer deploys.

use std::cell::{Cell, OnceCell};
use std::path::PathBuf;
use std::rc::Rc;

use clustersim_base::text::has_name;
use clustersim_base::{SortedMap, SortedSet};
use clustersim_manifest::Node;
use clustersim_whatif::change::input::{Document, Input};
use clustersim_whatif::change::sync::Objection;
use serde_json::Value;

use super::delivery::Delivery;
use super::source_ignore::SourceIgnore;
use super::substitution::Variables;
use crate::files::{Checkout, File};
use crate::helm::{Chart, Release, Values};
use crate::kustomization::Kustomization;
use crate::kustomize::Loading;
use crate::reach::Reach;
use crate::render::Problem;

#[derive(Clone, PartialEq, Debug, Default)]
pub enum Recipe {
    /// The path of the command line, which has been rendered.
    #[default]
    Given,
    /// Plain files need no Kustomize, and keep their lines. `namespace` replaces their own.
    Files {
        files: Vec<PathBuf>,
        namespace: Option<String>,
    },
    Kustomize(Kustomization, Loading),
    Helm {
        release: Release,
        post_renderers: Vec<Value>,
        post_renders_hooks: bool,
    },
    /// The Applications of an ApplicationSet, and the files that it has read.
    Generated {
        applications: Vec<Value>,
        paths: Vec<PathBuf>,
    },
    /// It can't be rendered here. A change of `spec` or of `paths` touches it.
    Unavailable {
        why: String,
        spec: Value,
        paths: Vec<PathBuf>,
    },
    /// The deploying tool can't render it either.
    Broken(String),
}

impl Recipe {
    pub fn helm(release: Release) -> Recipe {
        Recipe::Helm { release, post_renderers: Vec::new(), post_renders_hooks: true }
    }

    /// The namespace that all its objects get.
    pub fn namespace(&self) -> Option<&str> {
        match self {
            Recipe::Files { namespace, .. } => namespace.as_deref(),
            Recipe::Kustomize(kustomization, _) => kustomization.fields["namespace"].as_str(),
            Recipe::Given
            | Recipe::Helm { .. }
            | Recipe::Generated { .. }
            | Recipe::Unavailable { .. }
            | Recipe::Broken(_) => None,
        }
    }

    pub fn unavailable(why: impl Into<String>, spec: &Value) -> Recipe {
        Recipe::Unavailable { why: why.into(), spec: spec.clone(), paths: Vec::new() }
    }
}

/// An object that a pointer refers to.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Reference {
    pub kind: String,
    pub namespace: String,
    pub name: String,
}

impl Reference {
    pub fn to(manifest: &Node) -> Reference {
        let text = |path| manifest.at(path).and_then(Node::as_str).unwrap_or_default().to_owned();
        Reference { kind: text("kind"), namespace: text("metadata.namespace"), name: text("metadata.name") }
    }

    pub fn is(&self, [kind, namespace, name]: [&str; 3]) -> bool {
        // A root has no namespace if the command that applies it names one.
        kind == self.kind
            && name == self.name
            && (namespace == self.namespace || namespace.is_empty() || self.namespace.is_empty())
    }

    pub fn is_document(&self, document: &Document) -> bool {
        let [_, rest @ ..] = document.id();
        self.is(rest)
    }
}

/// The rendering options of one Kustomization, HelmRelease or Application.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Order {
    pub recipe: Recipe,
    /// The namespace of objects that name none.
    pub namespace: Option<String>,
    pub creates_namespace: bool,
    /// The labels and annotations of that namespace, and those of all objects.
    pub namespace_metadata: Value,
    pub common_metadata: Value,
    /// The files that the renderer must not see.
    pub excluded: Vec<PathBuf>,
    pub variables: Option<Variables>,
    /// The address and branch by which it names this repository.
    pub branch: Option<String>,
    /// Values that can't be read: a description, and a text that changes with them.
    pub hidden: SortedMap<String, String>,
}

#[derive(Default)]
pub struct Unit {
    pub order: Order,
    /// `HelmRelease/shop/web`, or the path of a root.
    pub name: String,
    /// The file of the pointer.
    pub path: PathBuf,
    /// The name of the unit that has the pointer.
    pub parent: Option<String>,
    /// Empty for the cluster in which the root is.
    pub destination: String,
    /// `None` for a root.
    pub pointer: Option<Document>,
    pub delivery: Delivery,
    /// The rules by which Flux leaves files out of its source.
    pub ignore: Option<SourceIgnore>,
    /// The rule and the cause of each [`Unit::doubt`] that came up with the recipe.
    pub doubts: Vec<(&'static str, String)>,
    pub needs: Vec<Reference>,
    /// Whether the pointer has variables whose values are not known.
    pub has_unknown_values: bool,
    /// Whether the pointers among its objects have units.
    pub is_followed: Cell<bool>,
    /// Whether its source is an artifact that may have been made from any files of the repository.
    pub has_artifact: bool,
    /// Whether it generates Applications for the declared clusters. Argo CD may know further ones.
    pub lists_clusters: bool,
    /// If it has entries, only the pointers of these units are followed.
    pub follows_only: SortedSet<String>,
    pub assumptions: Vec<String>,
    pub reach: Reach,
    /// The content of `reach`.
    pub files: Contents,
    pub rendering: OnceCell<Rc<Rendering>>,
}

pub type Contents = Vec<(PathBuf, Rc<File>)>;

pub type Rendering = Result<Input, Problem>;

impl Unit {
    /// Finds the files that the recipe reads.
    pub fn with_reach(mut self, checkout: Checkout) -> Unit {
        let reach = &mut self.reach;
        match &self.order.recipe {
            Recipe::Given | Recipe::Broken(_) => {}
            Recipe::Kustomize(kustomization, _) => reach.add_kustomization(checkout, kustomization),
            Recipe::Helm { release, .. } => {
                if let Chart::Local(folder) = &release.chart {
                    reach.add_chart(checkout, folder);
                }
                for values in &release.values {
                    if let Values::File(file) = values {
                        reach.add_whole(checkout, file);
                    }
                }
            }
            Recipe::Files { files: paths, .. }
            | Recipe::Generated { paths, .. }
            | Recipe::Unavailable { paths, .. } => {
                for path in paths.iter() {
                    reach.add_whole(checkout, path);
                }
            }
        }
        let files = reach.paths.iter().flat_map(|path| checkout.below(path));
        self.files = files.map(|path| (path.clone(), checkout.file(path))).collect();
        if let Some(ignore) = &self.ignore {
            let paths = self.files.iter().map(|(path, _)| path);
            self.order.excluded.extend(paths.filter(|path| ignore.excludes(path)).cloned());
        }
        if self.reach.addresses.is_empty()
            && let Some(mut variables) = self.order.variables.take()
        {
            variables.values.retain(|name, _| self.mentions(name));
            self.order.variables = Some(variables);
        }
        self
    }

    /// The name that all sources of an Application share.
    pub fn application(&self) -> &str {
        match self.name.rsplit_once("/source-") {
            Some((application, number)) if number.parse::<usize>().is_ok() => application,
            Some(_) | None => &self.name,
        }
    }

    /// A reason why its sync may fail.
    pub fn doubt(&self, rule: &'static str, cause: impl Into<String>) -> Objection {
        let about = self.application().to_owned();
        let summary = format!("the sync of {about} may fail");
        Objection {
            about,
            rule,
            summary,
            cause: cause.into(),
            is_certain: false,
            file: self.path.display().to_string(),
        }
    }

    pub fn refusal(&self, rule: &'static str, cause: impl Into<String>) -> Objection {
        let summary = format!("the sync of {} fails", self.application());
        Objection { summary, is_certain: true, ..self.doubt(rule, cause) }
    }

    /// Whether its files or its pointer have a name.
    pub fn mentions(&self, name: &str) -> bool {
        self.files.iter().any(|(_, file)| file.has_name(name))
            || has_name(&format!("{:?}", self.order).replace("\\n", " "), name)
    }

    /// The objects, if it has been rendered.
    pub fn documents(&self) -> &[Document] {
        match self.rendering.get().map(|it| &**it) {
            Some(Ok(input)) => &input.documents,
            Some(Err(_)) | None => &[],
        }
    }

    pub fn release(&self) -> Option<&Release> {
        if let Recipe::Helm { release, .. } = &self.order.recipe { Some(release) } else { None }
    }

    /// Whether it can't be rendered, or an attempt has failed.
    pub fn has_failed(&self) -> bool {
        matches!(self.order.recipe, Recipe::Unavailable { .. }) || self.rendering.get().is_some_and(|it| it.is_err())
    }

    pub fn runs_helm(&self) -> bool {
        self.release().is_some() || !self.reach.with_charts.is_empty()
    }

    /// Whether it has manifests from outside the repository.
    pub fn is_remote(&self) -> bool {
        self.release().is_some_and(|it| matches!(it.chart, Chart::Remote { .. }))
            || matches!(self.order.recipe, Recipe::Unavailable { .. })
            || !self.reach.addresses.is_empty()
            || !self.reach.with_charts.is_empty()
    }
}
