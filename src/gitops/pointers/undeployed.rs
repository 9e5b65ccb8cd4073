//! Finds the roots that nothing applies, such as unused overlays, examples and the files of other
//! tools. If in doubt, a root counts as applied by hand.
//!
//! There is doubt if the root has applications itself, is below a plain folder with the first
//! applications, or may be read by an application that can't be rendered. There is also doubt if
//! the repository has applications outside the path, or none that deploys one of its folders.

use std::path::Path;

use super::builder::Builder;
use super::change::Pair;
use super::roots::Trees;
use super::unit::{Recipe, Unit};
use super::{gaps, may_point};
use crate::copies::Side;

/// What the Flux and Argo CD resources of a repository deploy.
pub struct Deployment<'t> {
    units: Vec<&'t Unit>,
    /// Whether they deploy folders of the repository, and all of them are known.
    is_complete: bool,
}

impl<'t> Deployment<'t> {
    pub fn of(builder: &Builder, all: &'t [Trees]) -> Deployment<'t> {
        let units = Vec::from_iter(all.iter().flat_map(Trees::units));
        let path = &builder.checkout(Side::New).files.copies.path;
        let has_pointers_elsewhere = Side::BOTH.iter().flat_map(|side| builder.data(*side)).any(|(own, file)| {
            !own.starts_with(path) && !units.iter().any(|unit| unit.reach.has(own)) && may_point(file)
        });
        let is_complete = units.iter().any(|unit| deploys_folder(unit))
            && !units.iter().any(|unit| gaps::may_read_more(unit))
            && !has_pointers_elsewhere;
        Deployment { units, is_complete }
    }

    /// Whether a pair is a root without pointers that no pointer may deploy.
    pub fn lacks(&self, pair: Pair) -> bool {
        let root = pair.latest();
        let is_plain =
            |unit: &Unit| unit.parent.is_none() && unit.order.recipe != Recipe::Given && !unit.is_followed.get();
        self.is_complete
            && pair.old.into_iter().chain(pair.new).all(is_plain)
            && !self.units.iter().any(|unit| may_deploy(unit, root))
    }
}

fn deploys_folder(unit: &Unit) -> bool {
    let is_local = match &unit.order.recipe {
        Recipe::Files { .. } | Recipe::Kustomize(..) => true,
        Recipe::Helm { .. } => !unit.is_remote(),
        Recipe::Given | Recipe::Generated { .. } | Recipe::Unavailable { .. } | Recipe::Broken(_) => false,
    };
    unit.parent.is_some() && is_local
}

fn may_deploy(unit: &Unit, root: &Unit) -> bool {
    if unit.parent.is_some() {
        let has_its_files = root.reach.paths.iter().any(|path| unit.reach.has(path));
        matches!(unit.order.recipe, Recipe::Unavailable { .. }) && has_its_files
    } else {
        // Whatever applies the first pointers may apply the folders below them, too.
        let is_plain_folder = matches!(unit.order.recipe, Recipe::Files { .. }) && unit.path != Path::new("");
        is_plain_folder && unit.is_followed.get() && root.path.starts_with(&unit.path)
    }
}
