//! Follows the objects of Flux and Argo CD that point to manifests.
//!
//! A *unit* is what one pointer deploys, or a *root*: a folder to which nothing points. `roots`
//! finds those, and `tree` the units below each, which `flux`, `argo` and `application_set`
//! describe. Only units that have further pointers are rendered for that. `change` then renders
//! the units that the change touches, `context` adds their neighbours, and `clusters` separates
//! those that can't be in one cluster. `undeployed` finds the roots that nothing applies.
//!
//! `delivery` says how the tool applies the rendered objects. `refusals`, `projects`,
//! `dependencies` and `moves` find the syncs that fail, never end, or delete too much.

mod application_set;
mod argo;
mod argo_variables;
mod builder;
mod change;
mod cluster_secrets;
mod clusters;
mod context;
mod delivery;
mod dependencies;
mod flux;
mod gaps;
mod glob;
mod ignored_fields;
mod moves;
mod plugins;
mod projects;
mod refusals;
mod roots;
mod source;
mod source_ignore;
mod sprig;
mod substitution;
mod tree;
mod undeployed;
mod unit;

use clustersim_scenario::custom_kinds::qualified_kind;
use clustersim_whatif::change::input::{Document, Input};

use super::copies::Side;
use super::files::{File, Files, is_data};
use super::render::Renderer;
use super::{Failure, Rendered, Request};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum PointerKind {
    Application,
    ApplicationSet,
    Kustomization,
    HelmRelease,
    /// It only has an address or rules, for other pointers.
    Source,
}

const KINDS: [(&str, &str, PointerKind); 8] = [
    ("AppProject", "argoproj.io", PointerKind::Source),
    ("Application", "argoproj.io", PointerKind::Application),
    ("ApplicationSet", "argoproj.io", PointerKind::ApplicationSet),
    ("Kustomization", "kustomize.toolkit.fluxcd.io", PointerKind::Kustomization),
    ("HelmRelease", "helm.toolkit.fluxcd.io", PointerKind::HelmRelease),
    ("GitRepository", "source.toolkit.fluxcd.io", PointerKind::Source),
    ("HelmRepository", "source.toolkit.fluxcd.io", PointerKind::Source),
    ("OCIRepository", "source.toolkit.fluxcd.io", PointerKind::Source),
];

fn pointer_kind(document: &Document) -> Option<PointerKind> {
    let own = qualified_kind(&document.node);
    KINDS.iter().find(|(kind, group, _)| own.split_once('.') == Some((kind, group))).map(|it| it.2)
}

pub fn is_pointer(document: &Document) -> bool {
    pointer_kind(document).is_some()
}

/// Whether a manifest or a template may have a pointer.
fn may_point(file: &File) -> bool {
    KINDS.iter().any(|(kind, group, _)| file.has_name(group) && file.has_name(kind))
}

/// Whether the path is no file, chart or kustomization.
pub fn is_plain_folder(files: &Files) -> bool {
    let path = &files.copies.path;
    let sides = Side::BOTH.map(|side| files.of(side));
    sides.iter().all(|it| !it.full(path).is_file() && !it.is_chart(path) && it.kustomization(path).is_none())
}

/// Whether the path is a plain folder with pointers in it.
pub fn are_in_folder(files: &Files) -> bool {
    let path = &files.copies.path;
    let sides = Side::BOTH.map(|side| files.of(side));
    is_plain_folder(files)
        && sides.iter().any(|it| it.below(path).iter().any(|file| is_data(file) && may_point(&it.file(file))))
}

/// `rendered` has the manifests of the path, unless it is a plain folder.
pub fn follow(
    renderers: [Renderer; 2],
    request: &Request,
    rendered: Option<[Input; 2]>,
) -> Result<Vec<Rendered>, Failure> {
    let builder = builder::Builder::new(renderers, request.kinds);
    let trees = match rendered {
        Some(sides) => vec![roots::of_rendered(&builder, sides)?],
        None => roots::of_folder(&builder)?,
    };
    change::render(&builder, &trees, request.needs_all)
}
