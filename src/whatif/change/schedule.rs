//! Splits the step that applies manifests into the stages of a sync: one for each wave of each
//! application. Namespaces, CustomResourceDefinitions and unchanged objects stay in the first step.

use std::sync::Arc;

use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::{Key, Kind, Object};
use clustersim_protocol::wire::api::Propagation;
use clustersim_simulator::engine::plan::{Action, Plan};

use super::experiment::{PlannedChange, add_step};
use super::sync::{Application, Handling, Manager, Phase, Replacement, Wave};

#[derive(Clone)]
pub(crate) struct Stage {
    pub application: Arc<Application>,
    pub wave: Wave,
    /// The positions of all stages that must be healthy before this one begins.
    pub after: Vec<usize>,
    /// The steps of a batch begin at once, when those of the batch before have ended.
    pub batches: Vec<Vec<u32>>,
    pub objects: Vec<Arc<Object>>,
    /// The objects that a later stage or the end of the sync waits for.
    pub awaited: Vec<Key>,
    pub replaced: Vec<(Key, Replacement)>,
    pruned: Vec<Key>,
}

/// The stages of a change. There are none if their order does not matter.
#[derive(Clone, Default)]
pub(crate) struct Schedule {
    /// The stages follow this step.
    pub first_step: Option<u32>,
    pub stages: Vec<Stage>,
    pub steps: SortedSet<u32>,
}

/// Whether the deletion of an object takes others with it, which could then not be deleted.
pub(super) fn has_contents(key: &Key) -> bool {
    ["Namespace", "CustomResourceDefinition"].contains(&key.kind().name())
}

pub(super) fn deletion(key: &Key) -> Action {
    Action::Delete { key: key.clone(), grace_seconds: None, propagation: Propagation::Background }
}

impl Stage {
    fn follows(&self, other: &Stage) -> bool {
        if self.application.name == other.application.name {
            return other.wave < self.wave;
        }
        other.application.name.as_ref().is_some_and(|name| self.application.after.contains(name))
    }

    fn actions(&self) -> [Vec<Action>; 4] {
        let (outer, inner): (Vec<&Key>, Vec<&Key>) =
            self.replaced.iter().map(|(key, _)| key).partition(|key| has_contents(key));
        [
            inner.into_iter().map(deletion).collect(),
            outer.into_iter().map(deletion).collect(),
            vec![Action::Apply(self.objects.clone())],
            self.pruned.iter().map(deletion).collect(),
        ]
    }
}

impl Schedule {
    /// Adds the steps of the stages to the plan and to `change`. Takes the objects that they delete
    /// out of `pruned`.
    pub fn new<'h>(
        plan: &mut Plan,
        change: &mut PlannedChange,
        old: &SortedMap<Key, Arc<Object>>,
        pruned: &mut Vec<Key>,
        handling_of: &dyn Fn(&Key) -> Option<&'h Handling>,
    ) -> Schedule {
        let first_step = change.steps[0];
        let Action::Apply(objects) = &plan.steps[first_step as usize].action else { return Schedule::default() };
        let mut schedule = Schedule { first_step: Some(first_step), ..Schedule::default() };
        let mut first_objects = Vec::new();
        for object in objects {
            let key = object.key();
            let earlier = old.get(&key);
            match handling_of(&key) {
                Some(handling) if handling.is_replaced() && earlier.is_some() => {
                    schedule.add(object, handling).replaced.push((key, handling.replacement));
                }
                Some(handling) if earlier != Some(object) && !has_contents(&key) => _ = schedule.add(object, handling),
                Some(_) | None => first_objects.push(Arc::clone(object)),
            }
        }
        for key in pruned.iter().filter(|key| !has_contents(key)) {
            if let Some(handling) = handling_of(key) {
                schedule.add_pruning(key, handling);
            }
        }
        schedule.connect(old);
        if schedule
            .stages
            .iter()
            .all(|stage| stage.after.is_empty() && stage.awaited.is_empty() && stage.replaced.is_empty())
        {
            return Schedule::default();
        }

        plan.steps[first_step as usize].action = Action::Apply(first_objects);
        for stage in &mut schedule.stages {
            pruned.retain(|key| !stage.pruned.contains(key));
            for actions in stage.actions() {
                let batch = Vec::from_iter(actions.into_iter().map(|it| add_step(plan, &change.description, it)));
                schedule.steps.extend(batch.iter().copied());
                stage.batches.push(batch);
            }
        }
        change.steps.extend(&schedule.steps);
        schedule
    }

    fn stage(&mut self, application: &Arc<Application>, wave: Wave) -> &mut Stage {
        let known = self.stages.iter().position(|it| it.application.name == application.name && it.wave == wave);
        let position = known.unwrap_or(self.stages.len());
        if known.is_none() {
            self.stages.push(Stage {
                application: Arc::clone(application),
                wave,
                after: Vec::new(),
                batches: Vec::new(),
                objects: Vec::new(),
                awaited: Vec::new(),
                replaced: Vec::new(),
                pruned: Vec::new(),
            });
        }
        &mut self.stages[position]
    }

    fn add(&mut self, object: &Arc<Object>, handling: &Handling) -> &mut Stage {
        let stage = self.stage(&handling.application, handling.wave);
        stage.objects.push(Arc::clone(object));
        if handling.is_awaited {
            stage.awaited.push(object.key());
        }
        stage
    }

    /// A workload is pruned in its own wave. Other objects go with the last wave, since the pods of
    /// any wave may still use them.
    fn add_pruning(&mut self, key: &Key, handling: &Handling) {
        let own = self.stages.iter().filter(|stage| stage.application.name == handling.application.name);
        let last = own.map(|stage| stage.wave).filter(|wave| wave.phase == Phase::Sync).max();
        let wave = if handling.is_pruned_last {
            Wave { phase: Phase::PruneLast, number: 0 }
        } else if key.kind().is_workload() {
            handling.wave
        } else {
            last.unwrap_or(Wave::MAIN)
        };
        self.stage(&handling.application, wave).pruned.push(key.clone());
    }

    fn connect(&mut self, old: &SortedMap<Key, Arc<Object>>) {
        for position in 0..self.stages.len() {
            let earlier = (0..self.stages.len()).filter(|other| self.stages[position].follows(&self.stages[*other]));
            self.stages[position].after = earlier.collect();
        }
        for position in 0..self.stages.len() {
            let stage = &self.stages[position];
            let must_end = stage.wave.phase != Phase::Sync || stage.application.timeout.is_some();
            if !must_end && self.after(position).next().is_none() {
                // Other judges find the workloads that don't get ready, but not the pending claims.
                let waits_at_end = stage.application.tool != Manager::ArgoCd;
                let is_new_claim = |key: &Key| key.kind() == Kind::PersistentVolumeClaim && !old.contains_key(key);
                self.stages[position].awaited.retain(|key| waits_at_end && is_new_claim(key));
            }
        }
    }

    /// The stages that wait for the one at this position.
    pub fn after(&self, position: usize) -> impl Iterator<Item = &Stage> {
        self.stages.iter().filter(move |stage| stage.after.contains(&position))
    }

    /// The objects that are deleted and created again, each with its application.
    pub fn replaced(&self) -> impl Iterator<Item = (&Key, Replacement, &Application)> {
        self.stages.iter().flat_map(|stage| stage.replaced.iter().map(|(key, why)| (key, *why, &*stage.application)))
    }
}
