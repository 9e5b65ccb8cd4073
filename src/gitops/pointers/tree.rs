//! The units that one root leads to, on one side.

use std::cell::RefCell;
use std::path::{Path, PathBuf};

use clustersim_base::words::some_of;
use clustersim_base::{Order as _, SortedMap, SortedSet};
use clustersim_manifest::Node;
use clustersim_objects::print::look::Look;
use clustersim_scenario::custom_kinds::qualified_kind;
use clustersim_whatif::change::input::{Document, Input};

use super::argo::Argo;
use super::builder::Builder;
use super::delivery::Tool;
use super::flux::Flux;
use super::unit::{Recipe, Reference, Unit};
use super::{PointerKind, application_set, cluster_secrets, may_point, pointer_kind};
use crate::copies::Side;
use crate::render::Problem;
use crate::{Failure, wrong};

/// A chart can point to itself under ever new names.
const DEEPEST: usize = 16;
const MOST_UNITS: usize = 20_000;

/// The units by their names.
pub type Tree = SortedMap<String, Unit>;

struct Pointer {
    kind: PointerKind,
    document: Document,
    parent: String,
}

struct Growth<'a> {
    builder: &'a Builder<'a>,
    side: Side,
    /// The tree of the old side. It is empty while that grows.
    earlier: &'a Tree,
    units: Tree,
    waiting: Vec<Pointer>,
    /// The rendered objects that pointers can refer to, by their names.
    objects: SortedMap<String, Vec<Document>>,
    opened: SortedSet<String>,
}

pub fn grow(builder: &Builder, side: Side, earlier: &Tree, root: Unit) -> Result<Tree, Failure> {
    let mut growth = Growth {
        builder,
        side,
        earlier,
        units: Tree::new(),
        waiting: Vec::new(),
        objects: SortedMap::new(),
        opened: SortedSet::new(),
    };
    growth.add(root)?;
    while !growth.waiting.is_empty() {
        growth.step()?;
    }
    Ok(growth.units)
}

/// The name of a pointer's first unit, from its kind, namespace and name.
pub fn unit_name(id: [&str; 3]) -> String {
    id.join("/").replace("//", "/")
}

/// A unit, and those above it.
pub fn ancestors<'t>(tree: &'t Tree, name: &str) -> impl Iterator<Item = &'t Unit> + use<'t> {
    std::iter::successors(tree.get(name), |unit| tree.get(unit.parent.as_ref()?))
}

impl Growth<'_> {
    /// Follows the pointers whose references have been found. If there are none, it looks further.
    fn step(&mut self) -> Result<(), Failure> {
        let mut lacking = SortedSet::new();
        let mut has_grown = false;
        for pointer in std::mem::take(&mut self.waiting) {
            let own = RefCell::new(Vec::new());
            let units = self.units_of(&pointer, &|reference| {
                let found = self.rendered(reference);
                own.borrow_mut().extend(found.is_none().then(|| reference.clone()));
                found
            });
            if own.borrow().is_empty() {
                has_grown = true;
                self.add_all(&pointer, units)?;
            } else {
                lacking.extend(own.take());
                self.waiting.push(pointer);
            }
        }
        if has_grown || self.open_providers(&lacking)? {
            return Ok(());
        }
        self.follow_with_files()
    }

    /// Renders the units that may have these ConfigMaps and Secrets. Returns whether there are any.
    fn open_providers(&mut self, lacking: &SortedSet<Reference>) -> Result<bool, Failure> {
        let settings = Vec::from_iter(lacking.iter().filter(|it| ["ConfigMap", "Secret"].contains(&it.kind.as_str())));
        let closed = self.units.values().filter(|unit| !self.opened.contains(&unit.name) && !unit.is_remote());
        let providers = closed.filter(|unit| settings.iter().any(|it| unit.mentions(&it.name)));
        let names = Vec::from_iter(providers.map(|unit| unit.name.clone()));
        names.iter().try_for_each(|name| self.open(name))?;
        Ok(!names.is_empty())
    }

    /// Follows the pointers that lack the least, with what the files of the repository have.
    fn follow_with_files(&mut self) -> Result<(), Failure> {
        let rank =
            |pointer: &Pointer| (pointer.kind, pointer.document.node.at("spec.postBuild.substituteFrom").is_some());
        let first = self.waiting.iter().map(rank).min();
        for pointer in Vec::from_iter(self.waiting.extract_if(.., |pointer| Some(rank(pointer)) == first)) {
            let path = self.path_of(&pointer.document);
            let find = |it: &Reference| self.rendered(it).or_else(|| written(self.builder, self.side, it, &path));
            let units = self.units_of(&pointer, &find);
            self.add_all(&pointer, units)?;
        }
        Ok(())
    }

    fn rendered(&self, reference: &Reference) -> Option<Document> {
        self.objects.get(&reference.name)?.iter().rfind(|it| reference.is_document(it)).cloned()
    }

    fn path_of(&self, document: &Document) -> PathBuf {
        let prefix = format!("{}:", self.builder.renderers[0].copies().revision);
        document.file.strip_prefix(&prefix).unwrap_or(&document.file).into()
    }

    fn units_of(&self, pointer: &Pointer, find: &dyn Fn(&Reference) -> Option<Document>) -> Vec<Unit> {
        let checkout = self.builder.checkout(self.side);
        let object = &pointer.document.node.to_json();
        let flux = Flux { checkout, pointer: object, find };
        match pointer.kind {
            PointerKind::Application => {
                let data = &|| self.builder.with_plugins(self.side);
                Argo { checkout, application: object, find, data }.units()
            }
            PointerKind::ApplicationSet => {
                let with_clusters = || self.builder.files_with(self.side, cluster_secrets::LABEL);
                vec![application_set::unit(checkout, object, &with_clusters)]
            }
            PointerKind::Kustomization => vec![flux.kustomization()],
            PointerKind::HelmRelease => vec![flux.helm_release()],
            PointerKind::Source => Vec::new(),
        }
    }

    fn add_all(&mut self, pointer: &Pointer, units: Vec<Unit>) -> Result<(), Failure> {
        if ancestors(&self.units, &pointer.parent).count() > DEEPEST || self.units.len() > MOST_UNITS {
            return Err(wrong(
                &pointer.document.file,
                "its Flux or Argo CD resources refer to further ones without end",
            )
            .into());
        }
        let [_, id @ ..] = pointer.document.id();
        let own_name = unit_name(id);
        for (index, unit) in units.into_iter().enumerate() {
            let mut unit = unit.with_reach(self.builder.checkout(self.side));
            unit.name = if index == 0 { own_name.clone() } else { format!("{own_name}/source-{}", index + 1) };
            let only = &self.units[&pointer.parent].follows_only;
            if !only.is_empty() && !only.contains(&unit.name) {
                continue;
            }
            unit.path = self.path_of(&pointer.document);
            unit.parent = Some(pointer.parent.clone());
            unit.has_unknown_values = pointer.document.has_unknown_values;
            if unit.destination.is_empty() {
                unit.destination.clone_from(&self.units[&pointer.parent].destination);
            }
            unit.pointer = Some(pointer.document.clone());
            unit.assumptions.extend(unknown_settings(self.builder, &pointer.document));
            if self.units[&pointer.parent].lists_clusters {
                unit.assumptions.push("Argo CD knows only the clusters whose Secrets this repository has".to_owned());
            }
            self.note_upgrade(&mut unit);
            // Flux and Argo CD often deploy the pointer that deploys them.
            let is_known = |other: &Unit| other.order == unit.order && other.destination == unit.destination;
            if self.units.get(&unit.name).is_some_and(|other| !is_known(other)) {
                unit.name = format!("{}@{}", unit.name, unit.path.display());
            }
            while self.units.get(&unit.name).is_some_and(|other| !is_known(other)) {
                unit.name.push('+');
            }
            if !self.units.contains_key(&unit.name) {
                self.add(unit)?;
            }
        }
        Ok(())
    }

    /// A release of the old side counts as upgraded, so that a change alone makes the sides differ.
    fn note_upgrade(&self, unit: &mut Unit) {
        let is_installed = |old: &Unit| !unit.delivery.reinstalls(&old.delivery);
        let exists = self.side == Side::Old || self.earlier.get(&unit.name).is_some_and(is_installed);
        if let (Recipe::Helm { release, .. }, Tool::Helm(settings)) = (&mut unit.order.recipe, &unit.delivery.tool) {
            let action = settings.action(exists);
            release.options.is_upgrade = exists;
            release.options.skips_schema = action.skips_schema;
        }
    }

    fn add(&mut self, unit: Unit) -> Result<(), Failure> {
        if self.side == Side::Old {
            self.builder.note_repositories(&unit);
        }
        let has_pointers = match &unit.order.recipe {
            Recipe::Given | Recipe::Generated { .. } => true,
            Recipe::Files { .. } | Recipe::Kustomize(..) | Recipe::Helm { .. } => {
                // A chart from elsewhere can make Applications of its values.
                unit.files.iter().any(|(_, file)| may_point(file)) || unit.mentions("repoURL")
            }
            Recipe::Unavailable { .. } | Recipe::Broken(_) => false,
        };
        let name = unit.name.clone();
        self.units.insert(name.clone(), unit);
        if has_pointers { self.open(&name) } else { Ok(()) }
    }

    /// Renders a unit, and notes its pointers and what they can refer to.
    fn open(&mut self, name: &str) -> Result<(), Failure> {
        self.opened.insert(name.to_owned());
        let unit = &self.units[name];
        unit.is_followed.set(true);
        let unrendered;
        let documents = match self.builder.render(self.side, unit) {
            Ok(input) => &input.documents,
            Err(Problem::Failed(failure @ Failure::Lacking(_))) => return Err(failure.clone()),
            Err(_) => {
                unrendered = written_pointers(unit);
                &unrendered
            }
        };
        for document in documents {
            match pointer_kind(document) {
                None | Some(PointerKind::Source) => {
                    for object in referable(self.builder, document) {
                        self.objects.entry(object.text("metadata.name").to_owned()).or_default().push(object);
                    }
                }
                Some(kind) => self.waiting.push(Pointer { kind, document: document.clone(), parent: name.to_owned() }),
            }
        }
        Ok(())
    }
}

/// The assumption about the fields of a pointer that are not followed.
fn unknown_settings(builder: &Builder, pointer: &Document) -> Option<String> {
    let row = builder.kinds.row(&qualified_kind(&pointer.node))?;
    let fields = some_of(row.unlisted_changes(&Default::default(), &pointer.node.to_json(), true).into_iter());
    (!fields.is_empty()).then(|| format!("these settings of {} don't hinder the change: {fields}", pointer.title()))
}

/// The pointers in the files of a unit that can't be rendered.
fn written_pointers(unit: &Unit) -> Vec<Document> {
    let mut all = Vec::new();
    for (path, file) in unit.files.iter().filter(|(_, file)| may_point(file)) {
        all.extend(file.documents().iter().map(|it| Document::new(&path.to_string_lossy(), Node::from_json(it))));
    }
    all
}

/// The object if it is a source, a ConfigMap or a Secret, or else its stand-ins.
fn referable(builder: &Builder, document: &Document) -> Vec<Document> {
    if pointer_kind(document).is_some() || ["ConfigMap", "Secret"].contains(&document.text("kind")) {
        return vec![document.clone()];
    }
    let mut all = Vec::new();
    for node in builder.kinds.stand_ins(&document.node).unwrap_or_default() {
        let mut stand_in = Document::new(&document.file, node);
        stand_in.is_encrypted = true;
        all.push(stand_in);
    }
    all
}

/// The manifest of an object as it is written, in the file that is nearest to a path. `None` if
/// two such files differ.
pub fn written(builder: &Builder, side: Side, reference: &Reference, near: &Path) -> Option<Document> {
    let mut found = Vec::new();
    for (path, file) in
        builder.data(side).iter().filter(|(_, it)| it.has_name(&reference.name) && it.has_name(&reference.kind))
    {
        let shared = path.components().zip(near.components()).take_while(|(a, b)| a == b).count();
        let objects = file
            .documents()
            .iter()
            .filter(|it| reference.is(["kind", "metadata.namespace", "metadata.name"].map(|field| it.text(field))));
        found.extend(objects.map(|object| (shared, path, object)));
    }
    found.order_by_key(|(shared, ..)| *shared);
    let (shared, path, object) = found.pop()?;
    let mut input = Input::default();
    input.add(Document::new(&path.to_string_lossy(), Node::from_json(object)));
    input.documents.pop().filter(|_| found.iter().all(|other| other.0 < shared || other.2 == object))
}
