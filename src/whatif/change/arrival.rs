//! How the manifests of a change reach the cluster: in which namespace, through which tool, and
//! which of them don't.
//!
//! A Job is created again instead of being updated if it is a hook, has Argo CD's `Force=true` or
//! Flux's `force: enabled`, or has a `ttlSecondsAfterFinished` of at most an hour.

use std::sync::Arc;

use clustersim_base::{Name, Order, SortedMap, SortedSet};
use clustersim_manifest::{Node, Step, Value};
use clustersim_objects::imported::LAST_APPLIED;
use clustersim_objects::{Key, Kind, Object};
use clustersim_scenario::manifest_files::ManifestFile;
use clustersim_simulator::engine::plan::{Action, Plan};

use super::experiment::{Experiment, PlannedChange, Question, add_step, targets};
use super::input::{Document, Input};
use super::managed::{self, Manager};
use super::removal::{self, Fate, Removal};
use super::schedule::{self, Schedule};
use super::sync::{ARGO_HOOK, HELM_HOOK, Handling, SYNC_OPTIONS};

/// An object as a file names it.
#[derive(Clone)]
pub struct Given {
    file: String,
    kind: String,
    name: String,
    pub has_namespace: bool,
}

impl Given {
    pub fn is(&self, key: &Key) -> bool {
        self.kind == key.kind().name() && self.name == key.name()
    }
}

/// What is known about the manifests besides their objects.
#[derive(Clone, Default)]
pub(crate) struct Arrival {
    /// The input that was not read, each with the reason.
    pub skipped: Vec<(String, String)>,
    /// The files beside the manifests that have none, each with the reason.
    unused: Vec<(String, String)>,
    pub given: Vec<Given>,
    /// The objects whose old manifests are derived from them.
    pub derived: SortedMap<Manager, SortedSet<Key>>,
    /// The objects that only the old manifests have.
    pub removals: Vec<Removal>,
    /// The objects of an upgraded Helm release that the manifests lack, if there is no base. Each
    /// has the number of objects of its release that they have.
    pub left_out: Vec<(Key, usize)>,
    /// Whether objects are pruned, by kind, namespace and name, as far as pointers say so.
    pruned: SortedMap<[String; 3], bool>,
    /// The handling of the last manifest of each object, by the same keys.
    handlings: SortedMap<[String; 3], Handling>,
    pub schedule: Schedule,
    /// How many paths were read.
    reads: usize,
}

/// Whether an action applies or deletes objects.
pub(crate) fn changes_manifests(action: &Action) -> bool {
    matches!(action, Action::Apply(_) | Action::Delete { .. })
}

impl Arrival {
    /// Notes the manifests of `--apply` or `--base`, and returns their files as they arrive.
    pub fn read(
        &mut self,
        input: &Input,
        mut files: Vec<(&Document, ManifestFile)>,
        question: &Question,
    ) -> Vec<ManifestFile> {
        self.skipped.extend(input.skipped.iter().cloned());
        self.unused.extend(input.unused.iter().cloned());
        self.reads += 1;
        for document in &input.documents {
            let [_, kind, namespace, name] = document.id().map(str::to_owned);
            self.pruned.extend(document.prunes.map(|prunes| ([kind, namespace, name], prunes)));
        }
        for (document, file) in &mut files {
            let shown = file.shown.clone();
            for object in file.objects_mut() {
                // Flux knows no hooks, and replaces a Job only if it has changed.
                let is_of_flux = document.handling.as_ref().is_some_and(|it| it.application.tool == Manager::Flux);
                rename_hook(object, self.reads, is_of_flux);
                let text = |path: &str| object.at(path).and_then(Node::as_str).unwrap_or_default().to_owned();
                let id = ["kind", "metadata.namespace", "metadata.name"].map(text);
                match &document.handling {
                    Some(handling) => self.handlings.insert(id, handling.clone()),
                    None => self.handlings.remove(&id),
                };
                let is_named = !text("metadata.namespace").is_empty();
                let has_namespace = is_named || question.namespace.is_some();
                self.given.push(Given {
                    file: shown.clone(),
                    kind: text("kind"),
                    name: text("metadata.name"),
                    has_namespace,
                });
                if let Some(namespace) = question.namespace.as_ref().filter(|_| !is_named) {
                    set_in_metadata(object, "namespace", namespace);
                }
            }
        }
        files.into_iter().map(|(_, file)| file).collect()
    }

    /// Whether the sync options of an object are simulated, because its application is known.
    pub fn has_application(&self, key: &Key) -> bool {
        entry_of(&self.handlings, key).is_some_and(|handling| handling.application.name.is_some())
    }

    /// Adapts a plan that has the steps of all changes.
    pub fn complete(
        mut self,
        plan: &mut Plan,
        base: Option<u32>,
        changes: &mut [PlannedChange],
        question: &Question,
    ) -> Arrival {
        let objects = |step: &u32| match &plan.steps[*step as usize].action {
            Action::Apply(objects) => objects.clone(),
            _ => Vec::new(),
        };
        let by_key = |all: Vec<Arc<Object>>| all.into_iter().map(|it| (it.key(), it)).collect::<SortedMap<_, _>>();
        let old = by_key(base.iter().flat_map(objects).collect());
        let new = by_key(changes.iter().flat_map(|change| &change.steps).flat_map(objects).collect());
        let last = changes.iter().rposition(|change| matches!(change.asked, Some(super::Change::Apply(_))));
        let read: SortedSet<(&str, &str)> =
            old.keys().chain(new.keys()).map(|key| (key.kind().name(), key.name())).collect();
        for Given { file, kind, name, .. } in self.given.iter().filter(|it| !read.contains(&(&*it.kind, &*it.name))) {
            self.skipped.push((file.clone(), format!("its {kind} \"{name}\" can't be stored")));
        }
        self.skipped.dedup();
        let Some(last) = last else { return self };
        self.derive_old_manifests(plan, &old, &new);
        let deleted: Vec<Key> =
            changes.iter().flat_map(|it| &it.steps).flat_map(|it| targets(&plan.steps[*it as usize].action)).collect();
        let installed =
            || plan.imported.iter().flat_map(|it| &it.objects).filter_map(|it| Some((it, managed::release(it)?)));
        let upgraded: Vec<_> =
            installed().filter(|(it, _)| base.is_none() && new.contains_key(&it.key())).map(|it| it.1).collect();
        for (object, release) in
            installed().filter(|(it, _)| !managed::is_kept(it, None) && !deleted.contains(&it.key()))
        {
            let given = upgraded.iter().filter(|other| **other == release).count();
            self.left_out.extend((given > 0).then(|| (object.key(), given)));
        }
        let old = if base.is_some() { old } else { removal::implied_base(plan, &new, question) };
        let is_given = |key: &Key| base.is_none() || self.given.iter().any(|it| it.is(key));
        let is_meant = |key: &Key| is_given(key) && !deleted.contains(key);
        let handling_of = |key: &Key| entry_of(&self.handlings, key);
        let pruning = |key: &Key| removal::Pruning {
            is_on: question.prunes.or(entry_of(&self.pruned, key).copied()),
            is_kept: handling_of(key).and_then(|handling| handling.is_kept),
        };
        self.removals = removal::find(plan, [&old, &new], &pruning, &is_meant);
        let mut pruned =
            Vec::from_iter(self.removals.iter().filter(|it| it.fate == Fate::Deleted).map(|it| it.key.clone()));
        // Only a base shows which objects are new to their wave.
        if base.is_some() {
            self.schedule = Schedule::new(plan, &mut changes[last], &old, &mut pruned, &handling_of);
        }
        pruned.order_by_key(schedule::has_contents);
        for key in &pruned {
            let step = add_step(plan, &changes[last].description, schedule::deletion(key));
            changes[last].steps.push(step);
        }
        self
    }

    /// Gives each managed object that the base lacks the annotation from which `apply` learns what
    /// to remove.
    fn derive_old_manifests(
        &mut self,
        plan: &mut Plan,
        base: &SortedMap<Key, Arc<Object>>,
        new: &SortedMap<Key, Arc<Object>>,
    ) {
        let Some(imported) = &mut plan.imported else { return };
        let target = |object: &Arc<Object>| {
            let target = &object.as_horizontal_pod_autoscaler()?.spec.scale_target_ref;
            Some(Key::new(Kind::from_name(&target.kind)?, &object.meta().namespace, &target.name))
        };
        let autoscaled: SortedSet<Key> = imported.objects.iter().filter_map(target).collect();
        for live in &mut imported.objects {
            let key = live.key();
            let Some(manifest) = new.get(&key).filter(|_| !base.contains_key(&key) && !managed::has_last_applied(live))
            else {
                continue;
            };
            let Some(manager) = Manager::of(live).or(Manager::of(manifest)) else { continue };
            let Some(old) = managed::old_manifest(live, manifest, autoscaled.contains(&key)) else { continue };
            let annotations = &mut Arc::make_mut(live).meta_mut().annotations;
            annotations.update(|all| drop(all.insert(LAST_APPLIED.into(), Name::from(old.to_string()))));
            self.derived.entry(manager).or_default().insert(key);
        }
    }
}

/// The entry of an object, whose manifest may name no namespace.
fn entry_of<'m, T>(map: &'m SortedMap<[String; 3], T>, key: &Key) -> Option<&'m T> {
    let entry = |namespace| map.get(&[key.kind().name(), namespace, key.name()].map(str::to_owned));
    entry(key.namespace()).or(entry(""))
}

/// A Job that is deleted this soon after its end is gone by the next change.
const SHORT_LIFE_SECONDS: u64 = 3600;

/// Helm and Argo CD create the Job or pod of a hook anew for each upgrade, so it gets a name of its
/// own. So does a Job that its tool is told to replace, or that deletes itself.
fn rename_hook(object: &mut Node, number: usize, is_of_flux: bool) {
    let text = |path: &str| object.at(path).and_then(Node::as_str).unwrap_or_default();
    let marked = |key: &str| {
        ["metadata.annotations", "metadata.labels"].iter().find_map(|all| object.at(all)?.get(key)?.as_str())
    };
    let life = object.at("spec.ttlSecondsAfterFinished").and_then(|seconds| seconds.to_json().as_u64());
    let is_hook = marked(HELM_HOOK).or(marked(ARGO_HOOK)).is_some()
        || marked(SYNC_OPTIONS).is_some_and(|options| options.contains("Force=true"))
        || marked("kustomize.toolkit.fluxcd.io/force").is_some_and(|it| it.eq_ignore_ascii_case("enabled"));
    let is_created_anew = (is_hook && !is_of_flux) || life.is_some_and(|seconds| seconds <= SHORT_LIFE_SECONDS);
    let name = match text("metadata.name") {
        "" if marked(ARGO_HOOK).is_some() => text("metadata.generateName").trim_end_matches('-'),
        name => name,
    };
    if is_created_anew && ["Job", "Pod"].contains(&text("kind")) && !name.is_empty() {
        let name: String = name.chars().take(54).collect();
        set_in_metadata(object, "name", &format!("{name}-hook{number}"));
    }
}

pub(super) fn set_in_metadata(object: &mut Node, field: &str, value: &str) {
    let Some(place) = object.get("metadata").map(|meta| meta.place) else { return };
    let path = ["metadata", field].map(|key| Step::Key(key.to_owned()));
    // If `metadata` is no object, the check of the manifest reports that.
    let _ = clustersim_manifest::set(object, &path, Node { value: Value::String(value.to_owned()), place });
}

impl Experiment {
    /// The files and folders of the dump and of the changes that were not read, with the reasons.
    pub(crate) fn skipped(&self) -> impl Iterator<Item = (&String, &String)> {
        self.knowledge.skipped_files.iter().chain(self.arrival.skipped.iter().map(|(file, why)| (file, why)))
    }

    /// The files of the changes that have no manifests, such as notes, with the reasons.
    pub fn unused_in_changes(&self) -> &[(String, String)] {
        &self.arrival.unused
    }
}
