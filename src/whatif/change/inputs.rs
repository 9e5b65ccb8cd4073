//! The manifests of a question: those of the base, and those of each change. An object of a change
//! that an API server would refuse is taken out, and blocks that change.

use std::path::Path;

use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_manifest::{InputError, MAX_ERRORS, Node, Place, Value, Warning};
use clustersim_objects::intake::Intake;
use clustersim_objects::{Key, Kind};
use clustersim_scenario::manifest_files::{self, ManifestFile};
use clustersim_scenario::{manifests, plain};
use serde::Serialize;

use super::Change;
use super::experiment::Question;
use super::input::{Document, Input, warning_without_value, without_value};
use super::sync::{Objection, Replacement};
use crate::output::text::some;

/// The most refusals in the cause of a finding. The warnings have all.
const MOST_REASONS: usize = 8;

/// The file and line that a finding is about.
#[derive(Clone, Debug, Serialize)]
pub struct Location {
    pub file: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub line: Option<u32>,
}

impl Location {
    fn new(document: &Document, place: Option<Place>) -> Location {
        Location { file: document.file.clone(), line: document.place(place).map(|place| place.line) }
    }
}

impl std::fmt::Display for Location {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}{}", self.file, self.line.map(|line| format!(":{line}")).unwrap_or_default())
    }
}

/// An object that the API server refuses. `kind` and `object` are parts of a finding's name.
pub(crate) struct RefusedObject {
    pub kind: &'static str,
    pub object: String,
    pub cause: String,
    pub location: Location,
}

/// Why an object is refused.
fn reason(document: &Document, error: &InputError) -> String {
    let (colon, why) = (if error.path.is_empty() { "" } else { ": " }, without_value(error.clone()));
    format!("{}{colon}{}: {}", document.title(), why.path, why.description())
}

/// The number of an input, and that of a document in it.
type Position = (usize, usize);

#[derive(Default)]
pub(crate) struct Inputs {
    /// In the order of the command line, after the base if there is one.
    pub all: Vec<Input>,
    has_base: bool,
    namespace: String,
    refused: SortedMap<Position, Vec<InputError>>,
}

/// Reads the manifests of `--apply` or `--base`.
pub fn read(flag: &str, path: &str, recursive: bool) -> Result<Input, Vec<InputError>> {
    let reader = format!("sim whatif CLUSTER {flag} -");
    let or_since = |error: InputError| InputError { message: error.message + ", or use --since REV", ..error };
    manifest_files::check_rendered(Path::new(path), &reader).map_err(|error| vec![or_since(error)])?;
    Input::read(path, recursive)
}

impl Inputs {
    pub fn read(question: &mut Question) -> Result<Inputs, Vec<InputError>> {
        let given = std::mem::take(&mut question.inputs);
        let applied = question.changes.iter().filter_map(|it| if let Change::Apply(it) = it { Some(it) } else { None });
        let mut faults = question.manifests.as_ref().map(|it| it.faults.clone()).unwrap_or_default();
        let namespace = question.namespace.clone().unwrap_or_else(|| "default".to_owned());
        let mut inputs = Inputs { has_base: question.base.is_some(), namespace, ..Inputs::default() };
        let (mut gone, mut hidden_before) = (Vec::new(), Vec::new());
        for (flag, path) in question.base.iter().map(|it| ("--base", it)).chain(applied.map(|it| ("--apply", it))) {
            let mut input = given.get(path).cloned().map_or_else(|| read(flag, path, question.recursive), Ok)?;
            input.documents.retain(|document| !plain::is_idle_hook(&document.node));
            let hidden = take_hidden(&mut input.documents);
            if flag == "--base" {
                hidden_before = hidden;
                faults.unusable.clear();
                input.tolerate(&mut faults);
                gone.clone_from(&faults.unusable);
            } else {
                // Two releases may have the same object in namespaces that their manifests lack.
                let is_new = |new: &&Document| hidden_before.iter().all(|old| !is_same(old, new));
                for new in hidden.iter().filter(is_new).filter(|_| inputs.has_base) {
                    input.skipped.push((new.file.clone(), format!("a later manifest replaces its {}", new.title())));
                }
                gone.retain(|old| input.documents.iter().all(|new| new.id() != old.id()));
                input.inherit(&faults);
                for (number, Document { file, node, .. }) in input.documents.iter().enumerate() {
                    let error = clustersim_manifest::refusal(file, node, &Default::default());
                    inputs.refused.extend(error.map(|error| ((inputs.all.len(), number), vec![error])));
                }
            }
            inputs.all.push(input);
        }
        for old in gone {
            inputs.all[0].skipped.push((old.file.clone(), format!("its {} can't be simulated", old.title())));
        }
        inputs.force_immutable_changes();
        Ok(inputs)
    }

    /// Loading the scenario refuses only the changes that a simulated component would meet. This
    /// finds the others, such as those of an immutable ConfigMap.
    fn force_immutable_changes(&mut self) {
        for input in usize::from(self.has_base)..self.all.len() {
            for number in 0..self.all[input].documents.len() {
                let new = self.document((input, number));
                let may_force = new.handling.as_ref().is_some_and(|it| it.replacement == Replacement::IfRefused);
                if may_force && self.old(new).is_some_and(|old| changes_immutable_field(old, new)) {
                    self.force((input, number));
                }
            }
        }
    }

    fn document(&self, (input, number): Position) -> &Document {
        &self.all[input].documents[number]
    }

    pub(super) fn is_base(&self, input: usize) -> bool {
        self.has_base && input == 0
    }

    /// The manifest that the base has for the same object.
    fn old(&self, new: &Document) -> Option<&Document> {
        self.all.first().filter(|_| self.has_base)?.documents.iter().find(|old| old.id() == new.id())
    }

    /// One file for each object of an input. A refused object keeps its old manifest.
    pub fn files(&self, input: usize) -> Vec<(&Document, ManifestFile)> {
        let file = |(number, document)| {
            let document = if self.refused.contains_key(&(input, number)) { self.old(document)? } else { document };
            Some((document, document.to_file(format!("\0{input} {number}"))))
        };
        self.all[input].documents.iter().enumerate().filter_map(file).collect()
    }

    /// The reverse of the names in [`Inputs::files`].
    pub(super) fn position(name: &str) -> Option<Position> {
        let (input, number) = name.strip_prefix('\0')?.split_once(' ')?;
        input.parse().ok().zip(number.parse().ok())
    }

    /// Takes out the objects of changes that have these errors. If there are none, returns the
    /// errors with their places.
    pub fn refuse(&mut self, mut errors: Vec<InputError>) -> Result<(), Vec<InputError>> {
        let mut found: SortedMap<Position, Vec<InputError>> = SortedMap::new();
        for error in errors.iter().take(MAX_ERRORS) {
            let is_new = |at: &Position| !self.is_base(at.0) && !self.refused.contains_key(at);
            if let Some(at) = Inputs::position(&error.file).filter(|at| is_new(at) && self.document(*at).is_object()) {
                found.entry(at).or_default().push(error.clone());
            }
        }
        if !found.is_empty() {
            for (at, errors) in found {
                if !self.force(at) {
                    self.refused.insert(at, errors);
                }
            }
            return Ok(());
        }
        for error in &mut errors {
            let Some(document) = Inputs::position(&error.file).map(|at| self.document(at)) else { continue };
            (error.file, error.place) = (document.file.clone(), document.place(error.place));
        }
        Err(errors)
    }

    /// Lets the deploying tool replace a refused object. Returns whether it would try that.
    fn force(&mut self, (input, number): Position) -> bool {
        let handling = self.all[input].documents[number].handling.as_mut();
        let Some(handling) = handling.filter(|it| it.replacement == Replacement::IfRefused) else { return false };
        handling.replacement = Replacement::Forced;
        true
    }

    /// The objections that the changes bring, and those that the base has too.
    pub fn objections(&self) -> [Vec<&Objection>; 2] {
        let (base, changes) = self.all.split_at(usize::from(self.has_base));
        let is_new = |new: &&Objection| !base.iter().flat_map(|input| &input.objections).any(|old| new.repeats(old));
        let all: SortedSet<&Objection> = changes.iter().flat_map(|input| &input.objections).collect();
        all.into_iter().partition::<Vec<_>, _>(is_new).into()
    }

    /// Takes back the refusals that don't hold for this release. Returns whether there were any.
    pub fn admit_in(&mut self, release: clustersim_base::KubernetesVersion) -> bool {
        let is_admitted = |at: &Position| {
            let Document { file, node, .. } = self.document(*at);
            clustersim_manifest::refusal(file, node, &Default::default()).is_some()
                && clustersim_scenario::beyond::refusal(file, node, release).is_none()
        };
        let admitted = Vec::from_iter(self.refused.keys().copied().filter(is_admitted));
        for at in &admitted {
            self.refused.remove(at);
        }
        !admitted.is_empty()
    }

    fn refusals(&self) -> impl Iterator<Item = (usize, &Document, &InputError)> {
        self.refused.iter().flat_map(|(at, errors)| errors.iter().map(|error| (at.0, self.document(*at), error)))
    }

    /// Why objects of an input are refused.
    pub fn refusal(&self, input: usize) -> Option<Name> {
        let reasons: Vec<String> = self.refusals().filter(|it| it.0 == input).map(|it| reason(it.1, it.2)).collect();
        (!reasons.is_empty()).then(|| some(&reasons, MOST_REASONS).join("; ").into())
    }

    /// The objects of the input that has this [`Inputs::refusal`].
    pub fn refused_objects(&self, refusal: &Name) -> Vec<RefusedObject> {
        let input = (0..self.all.len()).find(|input| self.refusal(*input).as_ref() == Some(refusal));
        let mut all = Vec::new();
        for (at, errors) in self.refused.iter().filter(|(at, _)| Some(at.0) == input) {
            let document = self.document(*at);
            let [_, written, namespace, name] = document.id();
            let namespace = if namespace.is_empty() { self.namespace.as_str() } else { namespace };
            let (kind, object) = match Kind::from_name(written) {
                Some(kind) if kind.namespaced() => (kind.name(), format!("{namespace}/{name}")),
                Some(kind) => (kind.name(), name.to_owned()),
                None => ("Input", format!("{written}/{namespace}/{name}")),
            };
            let reasons: Vec<String> = errors.iter().map(|error| reason(document, error)).collect();
            let location = Location::new(document, errors.first().and_then(|error| error.place));
            all.push(RefusedObject { kind, object, cause: some(&reasons, MOST_REASONS).join("; "), location });
        }
        all
    }

    pub fn first_refused(&self) -> Option<Location> {
        self.refusals().next().map(|(_, document, error)| Location::new(document, error.place))
    }

    /// The warnings that the changes bring, and those that the base has, too. `of_load` are those
    /// about the whole scenario.
    pub fn warnings(&self, of_load: Vec<Warning>) -> [Vec<Warning>; 2] {
        let own = self.all.iter().enumerate().flat_map(|(number, it)| it.warnings.iter().map(move |it| (number, it)));
        let mut all: Vec<(bool, Warning)> = own.map(|(input, it)| (self.is_base(input), it.clone())).collect();
        for warning in of_load {
            let Some(at) = Inputs::position(&warning.file).filter(|at| !self.refused.contains_key(at)) else {
                continue;
            };
            let document = self.document(at);
            let is_old = self.old(document).is_some_and(|old| is_same(old, document));
            let (file, place) = (document.file.clone(), document.place(warning.place));
            all.push((is_old, warning_without_value(Warning { file, place, ..warning })));
        }
        let text = |warning: &Warning| (warning.path.clone(), warning.message.clone());
        let known: SortedSet<_> = all.iter().filter(|(is_old, _)| *is_old).map(|(_, it)| text(it)).collect();
        let (mut old, new): (Vec<Warning>, _) =
            all.into_iter().map(|it| it.1).partition(|it| known.contains(&text(it)));
        // The last one has the place in the new manifests.
        let mut seen = SortedSet::new();
        old.reverse();
        old.retain(|warning| seen.insert(text(warning)));
        old.reverse();
        let refused = self.refusals().map(|(_, document, error)| document.warning("is not applied", error));
        [refused.chain(new).collect(), old]
    }

    /// The first line in which the manifest of an object differs from the base, or else its first.
    pub fn location(&self, key: &Key) -> Option<Location> {
        let name = key.name().rsplit_once("-hook").filter(|(_, number)| number.parse::<usize>().is_ok());
        let is_meant = |document: &&Document| {
            let [_, kind, namespace, own] = document.id();
            let namespace = if namespace.is_empty() { &self.namespace } else { namespace };
            kind == key.kind().name()
                && (own == key.name() || name.is_some_and(|(name, _)| own == name))
                && ["", namespace].contains(&key.namespace())
        };
        let document = self.all.iter().rev().flat_map(|input| &input.documents).find(is_meant)?;
        let changed = self.old(document).and_then(|old| first_difference(&old.node, &document.node));
        Some(Location::new(document, changed.flatten().or(document.node.place)))
    }
}

/// A manifest does not show whether a claim is bound, and so may grow.
fn changes_immutable_field(old: &Document, new: &Document) -> bool {
    let read =
        |it: &Document| manifests::objects("", &it.node, &Default::default(), &mut Default::default()).objects.pop();
    let Some((old, new)) = read(old).zip(read(new)) else { return false };
    new.kind() != Kind::PersistentVolumeClaim
        && !Intake::new(new.kind(), None, Default::default()).forbidden_changes(&old, &new).is_empty()
}

/// Keeps the last manifest of each object, which is the one that `kubectl apply` leaves. Returns
/// the others that differ from it.
fn take_hidden(documents: &mut Vec<Document>) -> Vec<Document> {
    let mut seen = SortedSet::new();
    let is_hidden =
        |it: &mut Document| !it.text("metadata.name").is_empty() && !seen.insert(it.id().map(str::to_owned));
    documents.reverse();
    let mut hidden: Vec<Document> = documents.extract_if(.., is_hidden).collect();
    documents.reverse();
    hidden.retain(|hidden| documents.iter().all(|kept| !is_same(hidden, kept)));
    hidden
}

pub fn is_same(one: &Document, other: &Document) -> bool {
    first_difference(&one.node, &other.node).is_none()
}

/// `None` if the values are equal. Otherwise the place in `new`, in `metadata` only if all else is
/// equal.
pub fn first_difference(old: &Node, new: &Node) -> Option<Option<Place>> {
    match (&old.value, &new.value) {
        (Value::Map(before), Value::Map(after)) => {
            let of = |is_metadata: bool| after.iter().filter(move |entry| (entry.key == "metadata") == is_metadata);
            let changed = of(false).chain(of(true)).find_map(|entry| match old.get(&entry.key) {
                Some(old) => first_difference(old, &entry.node),
                None => Some(entry.key_place),
            });
            changed.or((before.len() != after.len()).then_some(new.place))
        }
        (Value::List(before), Value::List(after)) => {
            let changed = before.iter().zip(after).find_map(|(old, new)| first_difference(old, new));
            changed.or((before.len() != after.len()).then(|| after.get(before.len()).unwrap_or(new).place))
        }
        (before, after) => (before != after).then_some(new.place),
    }
}
