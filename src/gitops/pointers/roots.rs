//! Finds the folders to which nothing points, and grows their trees.

use std::cell::OnceCell;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use clustersim_base::{Order as _, SortedSet};
use clustersim_objects::print::look::Look;
use clustersim_whatif::change::input::Input;
use serde_json::Value;

use super::builder::Builder;
use super::tree::{Tree, ancestors, grow};
use super::unit::{Recipe, Unit};
use super::{argo, may_point};
use crate::Failure;
use crate::copies::Side;
use crate::files::{CHART, Checkout, GIT_CRYPT, is_data};
use crate::kustomization::Kustomization;
use crate::kustomize::Loading;
use crate::reach::Reach;

/// The trees of one root, on the old and the new side.
pub struct Trees {
    pub root: String,
    pub sides: [Tree; 2],
    /// Whether one of its own pointers deploys the root, too.
    pub deploys_itself: bool,
}

impl Trees {
    /// `marks` are the files that make the root one.
    fn grown(builder: &Builder, root: &dyn Fn(Side) -> Unit, marks: &[PathBuf]) -> Result<Trees, Failure> {
        let mut trees = Trees { root: root(Side::New).name, sides: Default::default(), deploys_itself: false };
        for side in Side::BOTH {
            let earlier = &trees.sides[Side::Old as usize];
            let mut tree = grow(builder, side, earlier, root(side))?;
            let present = marks.iter().filter(|mark| builder.checkout(side).full(mark).exists());
            let deployers: Option<SortedSet<String>> = present.map(|mark| first_pointer_to(&tree, mark)).collect();
            // The other pointers of the root then have the patches and the pruning of these.
            if let Some(follows_only) = deployers.filter(|names| !names.is_empty()) {
                tree = grow(builder, side, earlier, Unit { follows_only, ..root(side) })?;
                trees.deploys_itself = true;
            }
            trees.sides[side as usize] = tree;
        }
        Ok(trees)
    }

    pub fn units(&self) -> impl Iterator<Item = &Unit> {
        self.sides.iter().flat_map(Tree::values)
    }

    /// The files that its pointers deploy on either side. So a folder that the change takes out of
    /// use does not become a root.
    fn deployed(&self) -> Reach {
        let mut all = Reach::default();
        for unit in self.units().filter(|unit| deploys_files(unit)) {
            all.paths.extend(unit.reach.paths.iter().cloned());
        }
        all
    }
}

fn deploys_files(unit: &Unit) -> bool {
    unit.parent.is_some()
        && matches!(unit.order.recipe, Recipe::Files { .. } | Recipe::Kustomize(..) | Recipe::Helm { .. })
}

/// The unit next to the root, on the way to one that deploys a file.
fn first_pointer_to(tree: &Tree, file: &Path) -> Option<String> {
    let deployer = tree.values().find(|unit| deploys_files(unit) && unit.reach.has(file))?;
    ancestors(tree, &deployer.name).filter(|unit| unit.parent.is_some()).last().map(|unit| unit.name.clone())
}

pub fn of_rendered(builder: &Builder, sides: [Input; 2]) -> Result<Trees, Failure> {
    let checkout = builder.checkout(Side::New);
    let path = &checkout.files.copies.path;
    let sides = sides.map(|input| Rc::new(Ok(input)));
    let root = |side: Side| Unit {
        name: checkout.shown(path),
        rendering: OnceCell::from(Rc::clone(&sides[side as usize])),
        ..Unit::default()
    };
    let is_as_written = builder.renderers[0].options.render.is_none() && !checkout.is_chart(path);
    let mark = is_as_written.then(|| checkout.kustomization(path).unwrap_or_else(|| path.clone()));
    Trees::grown(builder, &root, mark.as_slice())
}

pub fn of_folder(builder: &Builder) -> Result<Vec<Trees>, Failure> {
    let all = find(builder, Depth::ToKustomizations)?;
    // Otherwise the first pointer is applied by hand, from a file that no kustomization lists.
    if all.iter().flat_map(Trees::units).any(deploys_files) { Ok(all) } else { find(builder, Depth::Full) }
}

/// How far roots are looked for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Depth {
    /// What is below a kustomization is deployed by it, or by a pointer, or not at all.
    ToKustomizations,
    Full,
}

fn find(builder: &Builder, depth: Depth) -> Result<Vec<Trees>, Failure> {
    let mut folders = SortedSet::new();
    for checkout in Side::BOTH.map(|side| builder.checkout(side)) {
        add_candidates(checkout, &checkout.files.copies.path, depth, &mut folders);
    }
    let mut taken = included(builder, &folders);
    // The likely targets come last, so that few are rendered as roots in vain.
    let targets = written_targets(builder);
    let mut ranked = Vec::new();
    for folder in folders {
        let has_pointers = root(builder, Side::New, &folder, &taken).files.iter().any(|(_, file)| may_point(file));
        ranked.push((!has_pointers, folder.ancestors().filter(|it| targets.contains(*it)).count(), folder));
    }
    ranked.order();

    let mut all: Vec<(Vec<PathBuf>, Trees)> = Vec::new();
    for (_, _, folder) in ranked {
        let own = Side::BOTH.map(|side| marks(builder.checkout(side), &folder, &taken)).concat();
        if own.is_empty() {
            continue;
        }
        let trees = Trees::grown(builder, &|side| root(builder, side, &folder, &taken), &own)?;
        let deployed = trees.deployed();
        let are_deployed = |marks: &[PathBuf]| marks.iter().all(|mark| deployed.has(mark));

        all.retain(|(marks, _)| !are_deployed(marks));
        all.push((own, trees));
        taken.paths.extend(deployed.paths);
    }
    Ok(all.into_iter().map(|(_, trees)| trees).collect())
}

fn add_candidates(checkout: Checkout, folder: &Path, depth: Depth, all: &mut SortedSet<PathBuf>) {
    let is_kustomization = checkout.kustomization(folder).is_some();
    let mut above = folder.ancestors().take_while(|it| it.starts_with(&checkout.files.copies.path));
    if is_kustomization || checkout.is_chart(folder) || above.all(|it| checkout.kustomization(it).is_none()) {
        all.insert(folder.to_owned());
    }
    if checkout.is_chart(folder) || (is_kustomization && depth == Depth::ToKustomizations) {
        return;
    }
    for child in checkout.children(folder).iter().filter(|child| !is_hidden(child) && !has_tests(checkout, child)) {
        if checkout.full(child).symlink_metadata().is_ok_and(|it| it.is_dir()) {
            add_candidates(checkout, child, depth, all);
        }
    }
}

/// Whether a folder has the tests of a policy or an operator, whose manifests are only samples.
pub fn has_tests(checkout: Checkout, folder: &Path) -> bool {
    const GROUPS: [&str; 4] = ["cli.kyverno.io/", "chainsaw.kyverno.io/", "test.gatekeeper.sh/", "kuttl.dev/"];
    let is_test = |path: &PathBuf| {
        let file = checkout.file(path);
        GROUPS.iter().any(|group| file.text.contains(group) && file.first().text("apiVersion").starts_with(group))
    };
    checkout.kustomization(folder).is_none() && checkout.children(folder).iter().filter(|it| is_data(it)).any(is_test)
}

fn is_hidden(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."))
}

/// The bases and dependencies of the kustomizations and charts among these folders.
fn included(builder: &Builder, folders: &SortedSet<PathBuf>) -> Reach {
    let nothing = Reach::default();
    let mut all = Reach::default();
    for side in Side::BOTH {
        for folder in folders {
            let own = marks(builder.checkout(side), folder, &nothing);
            let paths = root(builder, side, folder, &nothing).reach.paths;
            all.paths.extend(paths.into_iter().filter(|path| !own.iter().any(|mark| mark.starts_with(path))));
        }
    }
    all
}

/// The paths in the files of pointers, apart from those above these files.
fn written_targets(builder: &Builder) -> SortedSet<PathBuf> {
    let mut all = SortedSet::new();
    for (path, file) in builder.data(Side::New).iter().filter(|(_, file)| may_point(file)) {
        for spec in file.documents().iter().map(|it| &it["spec"]) {
            let folders = spec.list("generators").iter().flat_map(|it| it.list("git.directories"));
            let sources = argo::sources(spec).iter().chain([spec]).chain(folders);
            let targets = sources.flat_map(|source| argo::possible_paths(builder.checkout(Side::New), source));
            all.extend(targets.filter(|target| !path.starts_with(target)));
        }
    }
    all
}

/// The files that make a folder a root: its kustomization, its `Chart.yaml`, or its manifests.
fn marks(checkout: Checkout, folder: &Path, taken: &Reach) -> Vec<PathBuf> {
    if let Some(mark) = checkout.kustomization(folder).or(checkout.is_chart(folder).then(|| folder.join(CHART))) {
        let is_part = checkout.is_component(folder) || checkout.file(&mark).first()["type"] == "library";
        return if is_part || taken.has(&mark) { Vec::new() } else { vec![mark] };
    }
    let has_manifests = |path: &Path| {
        let file = checkout.file(path);
        let has_objects = || file.parsed().is_none_or(|all| all.iter().any(is_for_cluster));
        file.text.starts_with(GIT_CRYPT) || (file.has_name("apiVersion") && file.has_name("metadata") && has_objects())
    };
    checkout
        .children(folder)
        .into_iter()
        .filter(|it| is_data(it) && !is_hidden(it) && !taken.has(it) && has_manifests(it))
        .collect()
}

/// Whether a document is an object for an API server, and not the configuration of a tool.
fn is_for_cluster(document: &Value) -> bool {
    const OF_TOOLS: [&str; 6] = ["backstage.io", "eksctl.io", "k3d.io", "kind.x-k8s.io", "kubeadm.k8s.io", "skaffold"];
    let group = document.text("apiVersion").split('/').next().unwrap_or_default();
    document.has("kind")
        && (document.has("metadata") || document.has("items"))
        && !OF_TOOLS.iter().any(|tool| group.ends_with(tool))
}

fn root(builder: &Builder, side: Side, folder: &Path, taken: &Reach) -> Unit {
    let checkout = builder.checkout(side);
    let mut unit = Unit { name: builder.checkout(Side::New).shown(folder), path: folder.to_owned(), ..Unit::default() };
    let marks = marks(checkout, folder, taken);
    unit.order.recipe = if !marks.is_empty() && checkout.kustomization(folder).is_some() {
        Recipe::Kustomize(Kustomization::read(checkout, folder), Loading::InRepository)
    } else if !marks.is_empty() && checkout.is_chart(folder) {
        Recipe::helm(builder.renderers[side as usize].default_release(folder))
    } else {
        Recipe::Files { files: marks, namespace: None }
    };
    unit.with_reach(checkout)
}
