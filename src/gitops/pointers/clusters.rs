//! Joins rendered units to clusters. Roots are in one cluster unless their destinations differ, or
//! they have two versions of an object.

use clustersim_base::words::some_of;
use clustersim_base::{Order, SortedMap, SortedSet};
use clustersim_scenario::custom_kinds::{CustomKinds, mismatches, qualified_kind};
use clustersim_whatif::change::input::{Document, Input};
use clustersim_whatif::change::inputs::is_same;
use clustersim_whatif::change::sync::Handling;

use super::builder::add_namespace;
use super::change::Part;
use super::unit::Unit;
use super::{PointerKind, is_pointer, pointer_kind};
use crate::Rendered;

/// The parts of one root that have one destination.
struct Group<'p> {
    parts: Vec<&'p Part<'p>>,
    destination: &'p str,
    /// The objects by their side and identity, and the pointers of the whole root.
    objects: SortedMap<(usize, [&'p str; 4]), &'p Document>,
}

impl<'p> Group<'p> {
    fn new(parts: Vec<&'p Part<'p>>) -> Group<'p> {
        let pair = parts[0].pair;
        let mut objects = SortedMap::new();
        for (side, tree) in pair.trees.sides.iter().enumerate() {
            let pointers = tree.values().flat_map(Unit::documents).filter(|it| is_pointer(it));
            for document in parts.iter().flat_map(|part| &part.sides[side].documents).chain(pointers) {
                // Several roots of one cluster may repeat these.
                let is_shared = ["Namespace", "CustomResourceDefinition"].contains(&document.text("kind"));
                if !is_shared && pointer_kind(document) != Some(PointerKind::Source) {
                    objects.insert((side, document.id()), document);
                }
            }
        }
        Group { parts, destination: &pair.latest().destination, objects }
    }

    fn is_changed(&self) -> bool {
        self.parts.iter().any(|part| part.is_changed)
    }

    fn fits(&self, other: &Group) -> bool {
        let agrees = |id: [&str; 4]| {
            let versions = [0, 1].map(|side| [self, other].map(|group| group.objects.get(&(side, id)).copied()));
            // If both have an object, the copy of one must not hide that the other removes it.
            versions.iter().all(|[one, other]| one.is_none() || other.is_none())
                || versions.iter().all(|pair| match pair {
                    [Some(one), Some(other)] => is_same(one, other),
                    [one, other] => one.is_none() && other.is_none(),
                })
        };
        self.destination == other.destination && other.objects.keys().all(|(_, id)| agrees(*id))
    }
}

/// Each cluster has a change, unless it is the only one. The first gets what `notes` has skipped.
pub fn separate(parts: Vec<Part>, notes: &Input, kinds: &CustomKinds) -> Vec<Rendered> {
    let mut by_root: SortedMap<_, Vec<&Part>> = SortedMap::new();
    for part in &parts {
        by_root.entry((&part.pair.trees.root, &part.pair.latest().destination)).or_default().push(part);
    }
    let mut groups = Vec::from_iter(by_root.into_values().map(Group::new));
    groups.order_by_key(|group| !group.is_changed());
    let mut clusters: Vec<Vec<&Group>> = Vec::new();
    for group in &groups {
        let is_first = clusters.is_empty();
        let mut fitting = clusters.iter_mut().filter(|cluster| cluster.iter().all(|other| other.fits(group)));
        if !group.is_changed() && !is_first {
            for cluster in fitting {
                cluster.push(group);
            }
        } else if let Some(cluster) = fitting.next() {
            cluster.push(group);
        } else {
            clusters.push(vec![group]);
        }
    }
    let mut all = Vec::from_iter(clusters.iter().map(|groups| joined(groups, kinds)));
    // A cluster in which only pointers change needs no question of its own.
    let is_changed = |it: &Rendered| {
        let is_replaced = |document: &Document| document.handling.as_ref().is_some_and(Handling::is_replaced);
        !crate::is_same(&it.sides[0], &it.sides[1]) || it.sides[1].documents.iter().any(is_replaced)
    };
    all.order_by_key(|it| !is_changed(it));
    all.truncate(all.iter().filter(|it| is_changed(it)).count().max(1));
    if all.is_empty() {
        all.push(Rendered { name: String::new(), sides: Default::default() });
    }
    all[0].sides[1].skipped.extend(SortedSet::from_iter(notes.skipped.iter().cloned()));
    all[0].sides[1].objections.extend(notes.objections.iter().cloned());
    for cluster in &mut all {
        cluster.sides[1].assumptions.extend(notes.assumptions.iter().cloned());
    }
    all
}

fn joined(groups: &[&Group], kinds: &CustomKinds) -> Rendered {
    let mut parts = Vec::from_iter(groups.iter().flat_map(|group| &group.parts));
    // The last manifest of an object counts.
    parts.order_by_key(|part| part.is_changed);
    let mut sides = [Input::default(), Input::default()];
    for (side, input) in sides.iter_mut().enumerate() {
        input.has_applications = true;
        for part in parts.iter() {
            input.append(part.sides[side].clone());
        }
        for unit in parts.iter().filter_map(|part| [part.pair.old, part.pair.new][side]) {
            add_namespace(unit, input);
        }
    }
    remove_pointers(&mut sides, kinds);

    let changed = Vec::from_iter(parts.iter().filter(|part| part.is_changed).map(|part| part.pair.latest()));
    let mut assumptions: SortedSet<String> = changed.iter().flat_map(|unit| unit.assumptions.clone()).collect();
    let roots =
        some_of(changed.iter().filter(|it| it.parent.is_none() && !it.is_followed.get()).map(|it| it.name.clone()));
    if !roots.is_empty() {
        assumptions.insert(format!("files that no Flux or Argo CD resource deploys are applied as they are: {roots}"));
    }
    if !changed.is_empty() {
        let names = some_of(changed.iter().map(|unit| unit.name.clone()));
        assumptions.insert(format!("the change reaches {names}, and what shares a namespace or a name with it"));
    }
    sides[1].assumptions.extend(assumptions);
    let Group { parts, destination, .. } = groups[0];
    let root = &parts[0].pair.trees.root;
    Rendered { name: if destination.is_empty() { root.clone() } else { format!("{destination} of {root}") }, sides }
}

/// Leaves to the judges only the pointers with a changed field that is not followed or not known.
fn remove_pointers(sides: &mut [Input; 2], kinds: &CustomKinds) {
    let [old, new] = sides.each_mut().map(|input| Vec::from_iter(input.documents.extract_if(.., |it| is_pointer(it))));
    let old: SortedMap<_, _> = old.iter().map(|it| (it.id(), it)).collect();
    let new: SortedMap<_, _> = new.iter().map(|it| (it.id(), it)).collect();
    let in_use: SortedSet<String> = old.values().flat_map(|it| mismatches(&it.node.to_json())).map(|it| it.0).collect();
    for (id, new) in new {
        let old = old.get(&id).copied();
        let before = old.map(|it| it.node.to_json()).unwrap_or_default();
        let after = new.node.to_json();
        let row = kinds.row(&qualified_kind(&new.node));
        let is_unlisted =
            old.is_some() && row.is_some_and(|row| !row.unlisted_changes(&before, &after, true).is_empty());
        let is_misspelled = mismatches(&after).keys().any(|path| !in_use.contains(path));
        if is_unlisted || is_misspelled {
            sides[0].documents.extend(old.cloned());
            sides[1].documents.push(new.clone());
        }
    }
}
