//! `sim whatif --since`: renders a path at an earlier commit and in the working tree.
//!
//! A pull request is not trusted, so nothing in it chooses a program. `copies` makes plain copies
//! of both sides without a checkout, which would run filters and hooks. `render` runs Helm and
//! Kustomize on them without plugins, and `no_cluster` hides the user's cluster from all renderers.
//! `reach` finds what they would download, and `addresses` decides whether they may. `pointers`
//! follows the objects of Flux and Argo CD.

mod addresses;
mod clock;
mod copies;
mod draft;
mod files;
mod helm;
mod kustomization;
mod kustomize;
mod no_cluster;
mod overrides;
mod pointers;
mod random;
mod reach;
mod render;

use std::path::{Path, PathBuf};

use addresses::Addresses;
use clustersim_base::words::some_of;
use clustersim_base::{KubernetesVersion, SortedSet};
use clustersim_git::Ancestry;
use clustersim_manifest::InputError;
use clustersim_scenario::custom_kinds::CustomKinds;
use clustersim_scenario::manifest_files::is_prose;
use clustersim_whatif::change::input::Input;
use clustersim_whatif::change::inputs;
use clustersim_whatif::change::sync::HELM_HOOK;
use copies::{Copies, Rewind, Side};
use files::Files;
use render::{HELMFILES, Problem, Renderer};

pub use addresses::source;
pub use kustomize::build_kustomization;
pub use no_cluster::OVERRIDES;

/// How far back a version of a broken build is looked for that can be rendered.
const MOST_BROKEN_COMMITS: usize = 5;

/// The flags of `sim whatif` with these names.
#[derive(Default)]
pub struct RenderOptions {
    pub values: Vec<String>,
    pub release: Option<String>,
    pub render: Option<String>,
    pub allow_source: Vec<String>,
}

/// Why there is no question.
#[derive(Clone)]
pub enum Failure {
    Input(Vec<InputError>),
    /// The environment lacks a program or room on the disk.
    Lacking(String),
}

impl From<Vec<InputError>> for Failure {
    fn from(errors: Vec<InputError>) -> Failure {
        Failure::Input(errors)
    }
}

impl From<InputError> for Failure {
    fn from(error: InputError) -> Failure {
        Failure::Input(vec![error])
    }
}

fn wrong(file: &str, message: impl Into<String>) -> InputError {
    InputError::new(file, None, "", message.into())
}

/// What to render.
pub struct Request<'a> {
    pub revision: &'a str,
    pub path: &'a str,
    pub namespace: Option<&'a str>,
    pub kinds: &'a CustomKinds,
    /// The release of Kubernetes for which charts are rendered.
    pub release: KubernetesVersion,
    /// Whether the question also needs the manifests that the change does not reach.
    pub needs_all: bool,
    /// Whether a folder has the results of `sim`.
    pub has_results: fn(&Path) -> bool,
}

/// The old and the new manifests of one cluster.
pub struct Rendered {
    /// The path or destination that tells it from other clusters.
    pub name: String,
    pub sides: [Input; 2],
}

impl RenderOptions {
    /// Returns at least one cluster. If the change repairs a broken build, the cluster still has
    /// the last version that could be rendered, so that is looked for.
    pub fn render(&self, request: &Request) -> Result<Vec<Rendered>, Failure> {
        let (clusters, paths) = self.render_copies(request, &Copies::new(request, None)?)?;
        if paths.is_empty() {
            return Ok(clusters);
        }
        for steps in 1..=MOST_BROKEN_COMMITS {
            let revision = format!("{}~{steps}", request.revision);
            let Ok(copies) = Copies::new(request, Some(Rewind { revision: &revision, paths: &paths })) else { break };
            if let Ok((mut earlier, broken)) = self.render_copies(request, &copies)
                && broken.is_empty()
            {
                for Rendered { sides: [old, _], .. } in &mut earlier {
                    old.assumptions.push(format!(
                        "what can't be rendered at {} is still deployed as at {revision}",
                        request.revision
                    ));
                }
                return Ok(earlier);
            }
        }
        Ok(clusters)
    }

    /// Also returns [`Files::repaired`].
    fn render_copies(
        &self,
        request: &Request,
        copies: &Copies,
    ) -> Result<(Vec<Rendered>, SortedSet<PathBuf>), Failure> {
        let files = Files::new(copies);
        let addresses = Addresses::default();
        let renderers = Side::BOTH.map(|side| Renderer {
            options: self,
            checkout: files.of(side),
            addresses: &addresses,
            namespace: request.namespace,
            kubernetes: request.release,
        });
        let is_stated = self.render.is_some() || self.release.is_some() || !self.values.is_empty();
        let mut clusters = if !is_stated && pointers::are_in_folder(&files) {
            pointers::follow(renderers, request, None)?
        } else {
            match render_path(renderers, request) {
                // The base is broken too. Its other parts can still be judged, each by itself.
                Err(_) if !is_stated && has_separate_parts(&files) && renderers[0].input().is_err() => {
                    pointers::follow(renderers, request, None)?
                }
                Err(failure) => return Err(failure),
                Ok(sides) if sides.iter().flat_map(|it| &it.documents).any(pointers::is_pointer) => {
                    pointers::follow(renderers, request, Some(sides))?
                }
                Ok(mut sides) => {
                    if self.render.is_none() && Side::BOTH.iter().all(|side| files.of(*side).is_chart(&copies.path)) {
                        let_helm_prune(&mut sides);
                    }
                    vec![Rendered { name: request.path.to_owned(), sides }]
                }
            }
        };
        let ignored = some_of(copies.ignored.iter().filter(|file| Path::new(file).starts_with(&copies.path)).cloned());
        for Rendered { sides: [old, _], .. } in clusters.iter_mut().filter(|_| !ignored.is_empty()) {
            old.assumptions.push(format!("files that Git ignores have not changed: {ignored}"));
        }
        for Rendered { sides: [_, new], .. } in &mut clusters {
            note_ancestry(copies, new);
            for path in &copies.absent_submodules {
                new.skipped
                    .push((path.clone(), "this submodule has another commit, and is not checked out".to_owned()));
            }
        }
        Ok((clusters, files.repaired.take()))
    }
}

/// Whether the path is a plain folder, and no helmfile joins its parts.
fn has_separate_parts(files: &Files) -> bool {
    let is_helmfile = |path: &Path| path.iter().any(|part| HELMFILES.iter().any(|name| part == *name));
    pointers::is_plain_folder(files) && !files.of(Side::New).below(&files.copies.path).iter().any(|it| is_helmfile(it))
}

/// An upgrade deletes each object that leaves the release. Hooks and the folder `crds` are no part
/// of a release.
fn let_helm_prune([old, new]: &mut [Input; 2]) {
    let mut names = Vec::new();
    for document in &mut old.documents {
        let is_of_release = !document.is_from_crds && document.annotation(HELM_HOOK).is_empty();
        if is_of_release && new.documents.iter().all(|it| it.id() != document.id()) {
            document.prunes = Some(true);
            names.push(document.title());
        }
    }
    if !names.is_empty() {
        let names = some_of(names.into_iter());
        old.assumptions.push(format!("helm upgrade deploys the chart, which no longer has {names}"));
    }
}

/// Says how the working tree is compared with a revision that it does not contain.
fn note_ancestry(Copies { ancestry, revision, conflicts, .. }: &Copies, new: &mut Input) {
    match ancestry {
        Ancestry::Contained => {}
        Ancestry::MovedOn(_) => {
            new.assumptions.push(format!("the change is merged into {revision}, which has moved on"))
        }
        Ancestry::Apart => new.assumptions.push(format!(
            "the working tree replaces {revision} without a merge: that is no ancestor of HEAD in this clone"
        )),
    }
    for file in conflicts.iter().filter(|file| !is_prose(file)) {
        new.skipped.push((file.clone(), format!("it can't be merged with its version in {revision}")));
    }
}

/// The old and the new manifests of the path itself.
fn render_path(
    [earlier, today]: [Renderer; 2],
    Request { revision, path, .. }: &Request,
) -> Result<[Input; 2], Failure> {
    let skipped = |renderer: Renderer, problem: Problem| Input {
        skipped: vec![(renderer.shown(&renderer.copies().path), problem.to_string())],
        ..Input::default()
    };
    let mut new = match today.input() {
        Ok(input) => input,
        Err(Problem::Failed(failure)) => return Err(failure),
        Err(problem @ Problem::Unavailable(_)) => return Ok([Input::default(), skipped(today, problem)]),
    };
    let mut old = match earlier.input() {
        Ok(input) => input,
        Err(Problem::Failed(failure)) if new.documents.is_empty() || matches!(failure, Failure::Lacking(_)) => {
            return Err(failure);
        }
        // The change may repair this.
        Err(problem @ Problem::Failed(_)) => {
            let mut reach = reach::Reach::default();
            reach.add_resource(earlier.checkout, &earlier.copies().path);
            earlier.checkout.files.note_repair(&reach.paths);
            skipped(earlier, problem)
        }
        Err(problem @ Problem::Unavailable(_)) => skipped(earlier, problem),
    };
    if old.documents.is_empty() && new.documents.is_empty() {
        return Err(wrong(path, format!("has no manifests, neither at {revision} nor in the working tree")).into());
    }
    if let Some(again) = today.again(&new, &old)
        && let Some(old_again) = earlier.again(&old, &again)
    {
        random::keep_random_values([&mut old, &mut new], [&old_again, &again]);
    }
    Ok([old, new])
}

fn is_same(one: &Input, other: &Input) -> bool {
    let mut pairs = one.documents.iter().zip(&other.documents);
    one.documents.len() == other.documents.len() && pairs.all(|(a, b)| inputs::is_same(a, b))
}
