//! Renders the units that the change touches, and says what stays unknown.

use std::sync::Arc;

use clustersim_base::words::some_of;
use clustersim_base::{SortedMap, SortedSet};
use clustersim_whatif::change::input::{Document, Input};
use clustersim_whatif::change::sync::{Application, Handling, Objection};

use super::builder::Builder;
use super::context::Context;
use super::delivery::{Departure, Tool};
use super::roots::Trees;
use super::substitution::Setting;
use super::tree::ancestors;
use super::undeployed::Deployment;
use super::unit::{Recipe, Unit};
use super::{PointerKind, clusters, dependencies, gaps, moves, pointer_kind, projects, refusals};
use crate::copies::Side;
use crate::random::keep_random_values;
use crate::render::Problem;
use crate::{Failure, Rendered, is_same};

/// The units of one name. One side may lack it.
#[derive(Clone, Copy)]
pub struct Pair<'t> {
    pub trees: &'t Trees,
    pub old: Option<&'t Unit>,
    pub new: Option<&'t Unit>,
}

/// The manifests of a pair.
pub struct Part<'t> {
    pub pair: Pair<'t>,
    pub sides: [Input; 2],
    pub is_changed: bool,
}

pub fn render(builder: &Builder, all: &[Trees], needs_all: bool) -> Result<Vec<Rendered>, Failure> {
    let mut parts = Vec::new();
    let mut others = Vec::new();
    let mut notes = Input::default();
    let mut undeployed = Vec::new();
    let deployment = Deployment::of(builder, all);
    for pair in all.iter().flat_map(pairs) {
        let unit = pair.latest();
        if deployment.lacks(pair) && pair.is_touched(builder) {
            undeployed.push(unit.name.clone());
            // Someone may apply it by hand, so its objects can still meet the needs of others.
            others.extend(pair.new.filter(|unit| unit.release().is_none()).map(|unit| (pair, unit)));
        } else if unit.parent.is_none() && unit.release().is_some() && !unit.is_followed.get() {
            let why = "no Flux or Argo CD resource gives this chart its values: name it as the path";
            notes.skipped.extend(pair.is_touched(builder).then(|| (unit.name.clone(), why.to_owned())));
        } else if pair.is_touched(builder) && !pair.is_below_failure() && !pair.is_idle_root(builder, all) {
            parts.push(pair.render(builder, &mut notes)?);
        } else if pair.old.is_some() {
            others.extend(pair.new.map(|unit| (pair, unit)));
        }
    }
    let mut context = Context::of(&parts, builder.kinds);
    parts.retain(|part| {
        let unit = part.pair.latest();
        part.is_changed || needs_all || unit.order.recipe == Recipe::Given || context.has(unit)
    });
    let mut unrendered = Vec::new();
    for (pair, unit) in others {
        let is_wanted = needs_all || context.has(unit) || context.takes_as_witness(unit, builder.kinds);
        match is_wanted.then(|| builder.render(Side::New, unit)) {
            Some(Ok(input)) => {
                let mut input = Input { documents: pair.marked(unit, &input.documents), ..Input::default() };
                input.documents.retain(|it| !is_node(it));
                parts.push(Part { pair, sides: [input.clone(), input], is_changed: false });
            }
            Some(Err(problem)) => match context.removed_and_named_by(unit) {
                Some(removed) => notes
                    .skipped
                    .push((unit.name.clone(), format!("it names {removed}, which is removed, and {problem}"))),
                None if needs_all => notes.skipped.push((unit.name.clone(), problem.to_string())),
                None => unrendered.push(unit.name.clone()),
            },
            None if builder.is_unavailable(unit) => unrendered.push(unit.name.clone()),
            None => {}
        }
    }
    notes.objections.extend(moves::follow(&mut parts, builder.kinds));
    notes.objections.extend(moves::second_owners(&parts));
    notes.objections.extend(dependencies::late_definitions(&parts));
    for pair in all.iter().flat_map(pairs) {
        pair.check_pointer(builder, &mut notes);
        if pair.old.is_none() {
            notes.objections.extend(refusals::unwatched_namespace(pair.latest(), all));
        }
    }
    notes.skipped.extend(gaps::new_lacks(builder, all));
    notes.skipped.extend(all.iter().flat_map(dependencies::new_cycles));
    notes.skipped.extend(gaps::unused_values(builder, all));
    gaps::note_unread(builder, all, &mut notes);
    if !undeployed.is_empty() {
        let names = some_of(undeployed.into_iter());
        notes
            .assumptions
            .push(format!("nothing deploys {names}, so its change is not judged (name it as the path to judge it)"));
    }
    if !unrendered.is_empty() {
        notes
            .assumptions
            .push(format!("the change does not touch what can't be rendered: {}", some_of(unrendered.into_iter())));
    }
    Ok(clusters::separate(parts, &notes, builder.kinds))
}

fn pairs(trees: &Trees) -> Vec<Pair<'_>> {
    let [old, new] = &trees.sides;
    let names: SortedSet<&String> = old.keys().chain(new.keys()).collect();
    let names = names.into_iter().filter(|name| !trees.deploys_itself || **name != trees.root);
    names.map(|name| Pair { trees, old: old.get(name), new: new.get(name) }).collect()
}

impl<'t> Pair<'t> {
    pub fn latest(self) -> &'t Unit {
        self.new.or(self.old).expect("one side has the name")
    }

    fn is_touched(self, builder: &Builder) -> bool {
        let Some((old, new)) = self.old.zip(self.new) else { return true };
        old.order != new.order
            || old.destination != new.destination
            || self.is_delivered_otherwise(builder)
            || new.order.recipe == Recipe::Given
            || [old, new].iter().any(|unit| unit.reach.is_changed(builder.checkout(Side::New)))
    }

    /// Whether the tool may treat the same manifests in another way.
    fn is_delivered_otherwise(self, builder: &Builder) -> bool {
        let Some((old, new)) = self.old.zip(self.new) else { return false };
        match (&old.delivery.tool, &new.delivery.tool) {
            (Tool::Flux(before), Tool::Flux(after)) => before.decryption.is_some() && after.decryption.is_none(),
            (Tool::ArgoCd(before), Tool::ArgoCd(after)) => {
                projects::may_be_stricter(before.project.as_ref(), after.project.as_ref())
                    || (before.sync_options != after.sync_options && !builder.is_unavailable(new))
            }
            (Tool::Other | Tool::Flux(_) | Tool::Helm(_) | Tool::ArgoCd(_), _) => {
                new.delivery.reinstalls(&old.delivery)
            }
        }
    }

    /// Whether it only seems to be removed, because a unit above it can't be rendered. The pointers
    /// in the files of that unit may lack their namespaces.
    fn is_below_failure(self) -> bool {
        let [old, new] = &self.trees.sides;
        let above = || ancestors(old, &self.latest().name).skip(1);
        self.new.is_none()
            && (above().any(Unit::has_failed)
                || above().find_map(|unit| new.get(&unit.name)).is_some_and(Unit::has_failed))
    }

    /// Whether the unit is a root that was broken before, and pointers deploy its changed files.
    fn is_idle_root(self, builder: &Builder, all: &[Trees]) -> bool {
        let Some(old) = self.old.filter(|unit| unit.parent.is_none() && !unit.is_remote()) else { return false };
        let is_deployed = |file| all.iter().flat_map(Trees::units).any(|it| it.parent.is_some() && it.reach.has(file));
        let mut changed = builder.checkout(Side::New).files.changed.iter().filter(|file| old.reach.has(file));
        changed.all(|file| is_deployed(file))
            && matches!(builder.render(Side::Old, old), Err(Problem::Failed(Failure::Input(_))))
    }

    /// Whether an old object is deleted if the new manifests lack it.
    fn prunes(self) -> Option<bool> {
        let [old, new] = &self.trees.sides;
        let mut removed_pointer = None;
        for unit in ancestors(old, &self.latest().name) {
            let keeps = |unit: &Unit, departure| removed_pointer.is_some_and(|it| unit.delivery.keeps(it, departure));
            // An Application that loses one of its sources stays.
            match new.get(unit.application()) {
                Some(staying) if keeps(staying, Departure::FromManifests) => return Some(false),
                Some(staying) => return staying.delivery.prunes,
                None if !unit.delivery.cascades || keeps(unit, Departure::WithPointer) => return Some(false),
                None => removed_pointer = unit.pointer.as_ref(),
            }
        }
        None
    }

    fn marked(self, unit: &Unit, documents: &[Document]) -> Vec<Document> {
        let mut documents = documents.to_vec();
        for document in &mut documents {
            document.prunes = document.prunes.or(self.prunes());
            document.has_unknown_values |= unit.has_unknown_values;
        }
        documents
    }

    fn side(self, builder: &Builder, side: Side) -> Result<Input, Problem> {
        let Some(unit) = [self.old, self.new][side as usize] else { return Ok(Input::default()) };
        let mut input = builder.render(side, unit).clone()?;
        input.documents = self.marked(unit, &input.documents);
        Ok(input)
    }

    fn render(self, builder: &Builder, notes: &mut Input) -> Result<Part<'t>, Failure> {
        let unit = self.latest();
        let skipped = &mut notes.skipped;
        let mut doubt = |why: String| skipped.push((unit.name.clone(), why));
        let [mut old, mut new] = match Side::BOTH.map(|side| self.side(builder, side)) {
            [Ok(old), Ok(new)] => [old, new],
            [Err(Problem::Failed(failure @ Failure::Lacking(_))), _]
            | [_, Err(Problem::Failed(failure @ Failure::Lacking(_)))] => {
                return Err(failure);
            }
            [Ok(old), Err(Problem::Failed(failure))] if !old.documents.is_empty() && unit.parent.is_none() => {
                return Err(failure);
            }
            [Ok(old), Err(problem @ Problem::Failed(_))] if !old.documents.is_empty() || self.has_all_inputs() => {
                notes.objections.push(unit.refusal("render", problem.to_string()));
                // The tool applies and prunes nothing.
                let live = Input { documents: old.documents, ..Input::default() };
                return Ok(Part { pair: self, is_changed: false, sides: [live.clone(), live] });
            }
            [_, Err(problem)] => {
                doubt(problem.to_string());
                Default::default()
            }
            [Err(problem), Ok(new)] => {
                if let Problem::Failed(_) = problem {
                    self.note_repair(builder);
                }
                doubt(format!("before the change, {problem}"));
                [Input::default(), new]
            }
        };
        if let Some(earlier) = self.old
            && self.new.is_some()
        {
            for what in hidden_changes(earlier, unit) {
                doubt(format!("{what} has changed, and the result can't be seen"));
            }
            if unit.runs_helm()
                && !is_same(&old, &new)
                && let Some(again) = builder.render_anew(Side::New, unit).ok().filter(|again| !is_same(&new, again))
                && let Ok(old_again) = builder.render_anew(Side::Old, earlier)
            {
                keep_random_values([&mut old, &mut new], [&old_again, &again]);
            }
        }
        // The simulation has machines of its own.
        let [nodes_before, nodes] = [&mut old, &mut new]
            .map(|input| Vec::from_iter(input.documents.extract_if(.., |it| is_node(it)).map(|it| it.node.to_json())));
        if nodes_before != nodes {
            doubt("its manifests of Nodes change".to_owned());
        }
        if !unit.is_followed.get()
            && pointers(&old) != pointers(&new)
            && self.old.is_none_or(|it| !it.is_followed.get())
        {
            doubt("it has Flux or Argo CD resources from outside the repository, which are not followed".to_owned());
        }
        if unit.order.variables.is_some() {
            // Variables that were undefined before the change are no news.
            new.skipped.retain(|entry| !old.skipped.contains(entry));
            old.skipped.clear();
        }
        notes.skipped.extend(old.skipped.drain(..).chain(new.skipped.drain(..)));
        self.check(&mut old, &mut new, notes);
        let is_upgrade = unit.release().is_some_and(|release| release.options.is_upgrade);
        let known = new.assumptions.len();
        unit.delivery.drop_skipped(&mut old, &mut new, is_upgrade);
        notes.assumptions.extend(new.assumptions.drain(known..));
        let is_changed = !is_same(&old, &new) || self.old.is_some_and(|old| unit.delivery.reinstalls(&old.delivery));
        if is_changed {
            self.set_handling(&mut old, &mut new, is_upgrade);
        }
        Ok(Part { pair: self, is_changed, sides: [old, new] })
    }

    fn note_repair(self, builder: &Builder) {
        let files = builder.checkout(Side::Old).files;
        for unit in self.old.into_iter().chain(self.new) {
            files.note_repair(&unit.reach.paths);
            if files.changed.contains(&unit.path) {
                files.note_repair(&SortedSet::from_iter([unit.path.clone()]));
            }
        }
    }

    /// Notes what follows from the pointer, even if its manifests are not rendered.
    fn check_pointer(self, builder: &Builder, notes: &mut Input) {
        let [old, mut new] = [self.old, self.new].map(|unit| unit.map(refusals::of_pointer).unwrap_or_default());
        notes.objections.extend(fresh(&old, &mut new));
        notes
            .objections
            .extend(dependencies::vain_health_checks(self, &|unit| builder.render(Side::New, unit).is_ok()));
        let Some((old, new)) = self.old.zip(self.new) else { return };
        notes.objections.extend(refusals::other_keys(old, new));
        if new.delivery.reinstalls(&old.delivery) && (old.has_failed() || new.has_failed()) {
            let summary = format!("Flux uninstalls {}, with its pods and volumes", new.name);
            let cause = "the release gets another name, namespace or chart";
            notes.objections.push(Objection { summary, ..new.doubt("uninstall", cause) });
        }
        if !old.delivery.ignored_fields.iter().all(|rule| new.delivery.ignored_fields.iter().any(|it| it.covers(rule)))
        {
            let summary = format!("{} overwrites fields that it has ignored", new.application());
            notes
                .objections
                .push(Objection { summary, ..new.doubt("ignored-fields", "their live values are not known") });
        }
        if new.delivery.prunes == Some(true) && old.delivery.prunes != Some(true) {
            notes.assumptions.push(format!(
                "{} begins to prune, and earlier commits have left it nothing that is needed",
                new.application()
            ));
        }
    }

    /// Notes why the tool begins to refuse the manifests.
    fn check(self, old: &mut Input, new: &mut Input, notes: &mut Input) {
        if let Some(unit) = self.old {
            refusals::check(unit, old);
            let is_repaired = |old: &Document| {
                refusals::lacks_namespace(unit, old) && new.documents.iter().all(|new| new.id() != old.id())
            };
            old.documents.retain(|document| !is_repaired(document));
        }
        if let Some(unit) = self.new {
            refusals::check(unit, new);
            notes.objections.extend(refusals::new_hooks(unit, old, new));
        }
        notes.objections.extend(fresh(&old.objections, &mut new.objections));
    }

    fn set_handling(self, old: &mut Input, new: &mut Input, is_upgrade: bool) {
        let delivery = &self.latest().delivery;
        let Some(tool) = delivery.manager() else { return };
        let name = Some(self.latest().application().to_owned());
        let application = Arc::new(Application {
            name,
            tool,
            after: dependencies::earlier_units(self),
            timeout: delivery.timeout(is_upgrade),
        });
        let stays = self.trees.sides[Side::New as usize].contains_key(self.latest().application());
        let departure = if stays { Departure::FromManifests } else { Departure::WithPointer };
        let handling = |document: &Document, live: Option<&Document>| {
            let own = delivery.handling(&application, document, live, is_upgrade);
            Some(Handling { is_kept: Some(delivery.keeps(document, departure)), ..own })
        };
        let live: SortedMap<_, _> = old.documents.iter().map(|document| (document.id(), document)).collect();
        for document in &mut new.documents {
            document.handling = handling(document, live.get(&document.id()).copied());
        }
        for document in &mut old.documents {
            document.handling = handling(document, None);
        }
    }

    /// Whether it is rendered from all that the deploying tool has.
    fn has_all_inputs(self) -> bool {
        let unit = self.latest();
        unit.parent.is_some() && unit.reach.addresses.is_empty() && !unit.runs_helm()
    }
}

/// The objections of `new` that `old` lacks.
fn fresh(old: &[Objection], new: &mut Vec<Objection>) -> Vec<Objection> {
    new.extract_if(.., |objection| !old.iter().any(|earlier| earlier.repeats(objection))).collect()
}

fn is_node(document: &Document) -> bool {
    document.id()[..2] == ["", "Node"]
}

fn pointers(input: &Input) -> Vec<serde_json::Value> {
    let is_pointer = |it: &&Document| pointer_kind(it).is_some_and(|kind| kind != PointerKind::Source);
    input.documents.iter().filter(is_pointer).map(|it| it.node.to_json()).collect()
}

/// The inputs of a unit that differ, and that can't be read.
fn hidden_changes(old: &Unit, new: &Unit) -> SortedSet<String> {
    let before = &old.order.hidden;
    let after = &new.order.hidden;
    let mut all: SortedSet<String> =
        before.keys().chain(after.keys()).filter(|it| before.get(*it) != after.get(*it)).cloned().collect();
    if old.destination != new.destination {
        all.insert("its cluster".to_owned());
    }
    if old.order.branch.as_ref().zip(new.order.branch.as_ref()).is_some_and(|(before, after)| before != after) {
        all.insert("its repository or branch".to_owned());
    }
    if let Some((before, after)) = old.order.variables.as_ref().zip(new.order.variables.as_ref()) {
        for (name, value) in after.values.iter().filter(|(_, value)| matches!(value, Setting::Encrypted(_))) {
            if before.values.get(name).is_some_and(|earlier| earlier != value) {
                all.insert(format!("the encrypted variable {name}"));
            }
        }
    }
    all
}
