//! References of pointers that lead nowhere, and changed files that nothing reads.

use std::path::{Path, PathBuf};

use clustersim_base::SortedSet;
use clustersim_base::words::some_of;
use clustersim_objects::print::look::Look;
use clustersim_scenario::custom_kinds::qualified_kind;
use clustersim_scenario::manifest_files::{CHART, is_prose};
use clustersim_whatif::change::input::Input;

use super::builder::Builder;
use super::may_point;
use super::roots::{Trees, has_tests};
use super::tree::written;
use super::unit::{Recipe, Reference, Unit};
use crate::copies::Side;
use crate::files::{Checkout, KUSTOMIZATIONS, has_ending, is_data};
use crate::helm::{Chart, Values};

/// The references of pointers that lead nowhere since the change.
pub fn new_lacks(builder: &Builder, all: &[Trees]) -> Vec<(String, String)> {
    let objects = Vec::from_iter(all.iter().map(|it| it.sides.each_ref().map(|tree| existing(builder, tree.values()))));
    let old = all.iter().flat_map(|trees| trees.sides[Side::Old as usize].values());
    let earlier: SortedSet<&Reference> = old.flat_map(|unit| &unit.needs).collect();
    let mut found = Vec::new();
    for trees in all {
        // Two roots that deploy themselves are two clusters.
        let is_near = |other: &Trees| other.root == trees.root || !other.deploys_itself || !trees.deploys_itself;
        let has = |side: Side, wanted: &Reference| {
            let mut near = all.iter().zip(&objects).filter(|(other, _)| is_near(other)).map(|it| &it.1[side as usize]);
            near.any(|all| all.contains(wanted) || all.iter().any(|it| wanted.is([&it.kind, &it.namespace, &it.name])))
        };
        // What old pointers have used without a manifest exists.
        let is_assumed = |need: &Reference| {
            let own = trees.sides[Side::Old as usize].values().any(|unit| unit.needs.contains(need));
            own || (!trees.deploys_itself && earlier.contains(&need))
        };
        for unit in trees.sides[Side::New as usize].values() {
            for need in unit.needs.iter().filter(|need| !has(Side::New, need)) {
                if has(Side::Old, need) || !(is_assumed(need) || may_be_elsewhere(builder, all, need, unit)) {
                    let Reference { kind, namespace, name } = need;
                    let slash = if namespace.is_empty() { "" } else { "/" };
                    found.push((
                        unit.name.clone(),
                        format!("it waits for the {kind} {namespace}{slash}{name}, which nothing deploys"),
                    ));
                }
            }
        }
    }
    found
}

/// Whether both sides have the object in a file that was not rendered. Something outside the path
/// may deploy it.
fn may_be_elsewhere(builder: &Builder, all: &[Trees], need: &Reference, user: &Unit) -> bool {
    let is_rendered = |file: &str| {
        all.iter().flat_map(Trees::units).any(|it| !it.documents().is_empty() && it.reach.has(file.as_ref()))
    };
    Side::BOTH.iter().all(|side| written(builder, *side, need, &user.path).is_some_and(|it| !is_rendered(&it.file)))
}

/// The rendered objects, and those that controllers make of them.
fn existing<'t>(builder: &Builder, units: impl Iterator<Item = &'t Unit>) -> SortedSet<Reference> {
    let mut all = SortedSet::new();
    for document in units.flat_map(Unit::documents) {
        all.insert(Reference::to(&document.node));
        all.extend(builder.kinds.stand_ins(&document.node).unwrap_or_default().iter().map(Reference::to));
        let row = builder.kinds.row(&qualified_kind(&document.node)).filter(|row| !row.is_pointer());
        for created in row.and_then(|row| row.creates(&document.node.to_json()).ok()).unwrap_or_default() {
            all.insert(Reference {
                kind: created.kind.name().to_owned(),
                namespace: created.namespace,
                name: created.name,
            });
        }
    }
    all
}

/// Notes the changed files below the path that no unit reads.
pub fn note_unread(builder: &Builder, all: &[Trees], notes: &mut Input) {
    let [old, new] = Side::BOTH.map(|side| builder.checkout(side));
    let units = || all.iter().flat_map(Trees::units);
    let is_read = |file: &Path| units().any(|it| it.order.recipe == Recipe::Given || it.reach.has(file));
    let blind = units().find(|unit| may_read_more(unit));
    let mut others = Vec::new();
    for file in new.files.changed.iter().filter(|file| file.starts_with(&new.files.copies.path) && !is_read(file)) {
        let name = file.display().to_string();
        let has_objects = is_data(file)
            && [old, new].iter().any(|it| it.file(file).documents().iter().any(|it| it.has("metadata.name")));
        let is_setting =
            KUSTOMIZATIONS.iter().any(|it| file.ends_with(it)) || (is_data(file) && name.contains("values"));
        let is_new = !old.full(file).exists() && !is_sample(new, file);
        if has_objects && is_new && file.ancestors().filter_map(|it| new.kustomization(it)).any(|it| is_read(&it)) {
            notes.skipped.push((name, "it is new, and no kustomization that is deployed lists it".to_owned()));
        } else if let Some(blind) = blind
            && (has_objects || is_setting)
        {
            let gap = if blind.lists_clusters { "may have further clusters" } else { "can't be rendered" };
            notes.skipped.push((name, format!("nothing is seen to read it, but {} {gap}", blind.name)));
        } else if !is_prose(&name) && !new.files.ignore_files.contains(file) {
            others.push(name);
        }
    }
    let excluded: SortedSet<&PathBuf> = units().flat_map(|unit| &unit.order.excluded).collect();
    others.extend(new.files.changed.iter().filter(|file| excluded.contains(file)).map(|it| it.display().to_string()));
    if !others.is_empty() {
        notes.assumptions.push(format!(
            "changed files that no Flux or Argo CD resource reads are not deployed: {}",
            some_of(others.into_iter())
        ));
    }
}

/// Whether a unit that is not fully known may lead to files which it does not name.
pub fn may_read_more(unit: &Unit) -> bool {
    match unit.order.recipe {
        Recipe::Unavailable { .. } => unit.has_artifact || unit.files.iter().any(|(_, file)| may_point(file)),
        Recipe::Helm { .. } => unit.is_followed.get() && unit.has_failed(),
        Recipe::Generated { .. } => unit.lists_clusters,
        // The pointers in plain files are followed even if Kustomize fails.
        Recipe::Given | Recipe::Files { .. } | Recipe::Kustomize(..) | Recipe::Broken(_) => false,
    }
}

/// The changed charts that something outside the repository installs with files of values.
pub fn unused_values(builder: &Builder, all: &[Trees]) -> Vec<(String, String)> {
    let checkout = builder.checkout(Side::New);
    let passed = Vec::from_iter(all.iter().flat_map(Trees::units).filter_map(Unit::release).flat_map(|it| &it.values));
    let mut found = Vec::new();
    for trees in all {
        // Without the values of its root, a tree may lack the pointers that pass further files.
        let is_guessed = trees.units().any(|unit| unit.parent.is_none() && unit.release().is_some());
        for unit in trees.units().filter(|unit| unit.reach.is_changed(checkout)) {
            let Some(Chart::Local(folder)) = unit.release().map(|it| &it.chart) else { continue };
            let is_unused = |file: &&PathBuf| {
                is_extra_values(file.strip_prefix(folder).unwrap_or(file))
                    && !checkout.file(file).first().has("apiVersion")
                    && (is_guessed || checkout.files.changed.contains(*file))
                    && file.starts_with(&checkout.files.copies.path)
                    && !passed.contains(&&Values::File(file.to_path_buf()))
            };
            let unused =
                some_of(checkout.below(folder).into_iter().filter(is_unused).map(|it| it.display().to_string()));
            if !unused.is_empty() {
                found.push((
                    checkout.shown(folder),
                    format!("no Flux or Argo CD resource passes {unused}: name the chart with --values"),
                ));
            }
        }
    }
    found
}

/// Whether a path in a chart looks like that of values for one environment.
fn is_extra_values(path: &Path) -> bool {
    let of_helm = [CHART, "values.yaml", "requirements.yaml", "charts", "ci", "crds", "templates", "tests"];
    let name = path.to_string_lossy();
    has_ending(path, &["yaml", "yml"])
        && !name.starts_with('.')
        && !of_helm.iter().any(|first| path.starts_with(first))
        && (name.contains("values") || name.starts_with("env") || !name.contains('/'))
}

/// Whether a manifest belongs to tests or documentation. Nobody deploys such a sample.
fn is_sample(checkout: Checkout, file: &Path) -> bool {
    const FOLDERS: [&str; 5] = ["docs", "examples", "fixtures", "testdata", "tests"];
    let name = file.file_stem().unwrap_or_default().to_string_lossy();
    let mut folders = file.ancestors().skip(1).take_while(|folder| checkout.kustomization(folder).is_none());
    ["example", "sample"].iter().any(|ending| name.ends_with(ending))
        || name.ends_with(".template")
        || folders.any(|folder| FOLDERS.iter().any(|name| folder.ends_with(name)) || has_tests(checkout, folder))
}
