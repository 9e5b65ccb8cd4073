//! Follows the effects of the changes in one run, through the causes of facts. This is what the
//! judges read.

use std::cell::OnceCell;

use clustersim_analysis::Analysis;
use clustersim_analysis::difference::Course;
use clustersim_analysis::model::path_name;
use clustersim_analysis::symptoms;
use clustersim_base::{FactId, Name, Set, SortedMap, SortedSet, Time};
use clustersim_objects::{Key, Kind, Node, Object, Pod, Stored};
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::scaling::Scaling;
use clustersim_simulator::engine::cloud::bill::Rental;
use clustersim_simulator::engine::obstacle::ExitReason;
use clustersim_simulator::engine::obstacle::Finder;
use clustersim_simulator::engine::plan::symptom::Symptom;
use clustersim_simulator::engine::plan::{Action, Behaviour};
use clustersim_simulator::engine::record::UnreachedHost;
use clustersim_simulator::engine::record::recorder::Recorder;
use clustersim_simulator::engine::record::{Ending, Record};
use clustersim_simulator::engine::run::observer::{Observer, Tally};
use clustersim_simulator::host::sim::Run;

use super::alone::Release;
use super::causes::Causes;
use super::fleet::{self, Moved};
use super::troubles::Troubles;
use super::watch::Watch;
use super::{StepFailure, drains};
use crate::change::experiment::{Experiment, PlannedChange};
use crate::coverage::Coverage;
use crate::judge::{Edit, Indexes};
use crate::state;

/// The pods of one workload that the changes have touched.
#[derive(Clone, Default, PartialEq)]
pub struct Touched {
    pub created: usize,
    pub ended: SortedSet<Key>,
    /// The description of the change that touched the first pod.
    pub by: Name,
    /// Whether a drain has evicted one of the pods.
    pub is_evicted: bool,
    /// A pod for which the scheduler has preempted one of the pods.
    pub preempted_for: Option<Key>,
}

/// A run, and what the changes have done in it so far.
pub struct ObservedRun<'e> {
    pub experiment: &'e Experiment,
    pub(super) simulator: Run,
    /// The end of the last second in which a request has failed.
    pub(super) last_failure: Option<Time>,
    /// The number of facts that were read.
    pub(super) read: usize,
    /// The facts that the changes have caused.
    effects: Set<FactId>,
    /// When something was last under way.
    pub(super) last_motion: Time,
    /// The analysis of the run since the first change. Until the end, it has only that time.
    pub measured: Course,
    /// When each change began.
    pub marks: Vec<Time>,
    /// The workloads that lack pods or are still rolling out before the first change.
    pub unsettled: Vec<Key>,
    /// The objects before the first change.
    pub before: SortedMap<Key, Stored>,
    /// For each pod that has existed since the first change: its workload, or the pod itself.
    pub owners: SortedMap<Key, Key>,
    /// The nodes, workloads and pods that were unhealthy before the first change, in words.
    pub unhealthy: Vec<String>,
    /// The steps that have begun, with their results once they have ended.
    pub steps: SortedMap<u32, Option<Result<(), StepFailure>>>,
    /// Why the API server has refused an object of the base. A change may repair that.
    pub refused_base: Option<StepFailure>,
    /// The changes that have begun, in that order, and those that never will.
    pub begun: Vec<&'e PlannedChange>,
    pub skipped: Vec<&'e PlannedChange>,
    pub stalls: Vec<super::sync::Stall>,
    /// The objects that the changes have created, altered or deleted.
    pub written: SortedSet<Key>,
    /// The written workloads that have not had all their pods since they were written.
    pub goals: SortedSet<Key>,
    /// By workload, or pod without one.
    pub touched: SortedMap<Key, Touched>,
    /// The Jobs and CronJobs that the changes have made fail.
    pub failed_jobs: SortedSet<Key>,
    pub lost_nodes: SortedSet<Name>,
    pub last_effect: Time,
    /// Whether the cluster was steady before the first change, and at the end.
    pub was_steady: bool,
    pub is_steady: bool,
    pub watch: Watch,
    /// Set once the autoscalers are free, if they have waited for the changes.
    pub release: Option<Release>,
    /// The workloads whose pods the autoscalers have evicted. Set at the end.
    pub moved: Vec<(Key, Moved)>,
    /// The workloads for whose moves the changes are not blamed.
    pub excused: SortedSet<Key>,
    /// The decisions of the real control plane that the simulated one has taken in another way.
    /// Set at the end.
    pub contradicted: Vec<&'e Symptom>,
    /// Set at the end.
    pub causes: Causes,
    /// The numbers in `steps`, once the run has ended.
    ended_steps: OnceCell<Vec<u32>>,
    indexes: Indexes,
    troubles: OnceCell<Troubles>,
    record: OnceCell<Record>,
    /// The cache of `judge/effects/growth.rs`.
    pub helped_by_growth: OnceCell<SortedSet<Key>>,
    /// How many copies of each node would make room for the Pending pods.
    pub nodes_to_add: OnceCell<SortedMap<Name, usize>>,
}

impl<'e> ObservedRun<'e> {
    pub(super) fn new(experiment: &'e Experiment, simulator: Run) -> ObservedRun<'e> {
        ObservedRun {
            experiment,
            last_failure: None,
            simulator,
            read: 0,
            effects: Set::default(),
            last_motion: experiment.ready_at,
            measured: Course::starting(Time::NEVER),
            marks: Vec::new(),
            contradicted: Vec::new(),
            unsettled: Vec::new(),
            before: SortedMap::new(),
            owners: SortedMap::new(),
            unhealthy: Vec::new(),
            nodes_to_add: OnceCell::new(),
            steps: SortedMap::new(),
            refused_base: None,
            begun: Vec::new(),
            skipped: Vec::new(),
            stalls: Vec::new(),
            written: SortedSet::new(),
            goals: SortedSet::new(),
            touched: SortedMap::new(),
            failed_jobs: SortedSet::new(),
            lost_nodes: SortedSet::new(),
            last_effect: Time::ZERO,
            was_steady: false,
            is_steady: false,
            watch: Watch::default(),
            release: None,
            moved: Vec::new(),
            excused: SortedSet::new(),
            causes: Causes::default(),
            ended_steps: OnceCell::new(),
            indexes: Indexes::default(),
            troubles: OnceCell::new(),
            record: OnceCell::new(),
            helped_by_growth: OnceCell::new(),
        }
    }

    pub fn seed(&self) -> u64 {
        self.simulator.plan.seed
    }

    pub fn now(&self) -> Time {
        self.simulator.engine.now()
    }

    pub fn observer(&self) -> &Observer {
        self.simulator.engine.actors.observer()
    }

    /// Only for a run that has ended.
    pub fn failed_request(&self, workload: &Key) -> Option<String> {
        let unreached = UnreachedHost::of(&self.ending().unreached, workload)?;
        Some(ExitReason::Unreached(unreached.clone()).to_string())
    }

    pub fn recorder(&self) -> &Recorder {
        &self.simulator.engine.recorder
    }

    pub fn rentals(&self) -> &[Rental] {
        &self.recorder().ledger.rentals
    }

    /// Whether a machine that an autoscaler has ordered is still to join.
    pub fn awaits_machines(&self) -> bool {
        self.rentals().iter().any(|it| it.owner.is_some() && it.is_awaited() && it.returned.is_none())
    }

    /// An object as it was before the first change.
    pub fn old(&self, key: &Key) -> Option<&Object> {
        self.before.get(key).map(|stored| &*stored.object)
    }

    /// The actions that have begun.
    pub fn actions(&self) -> impl DoubleEndedIterator<Item = &'e Action> {
        self.steps.keys().map(|step| self.experiment.action(*step))
    }

    /// An object as it is now.
    pub fn get(&self, key: &Key) -> Option<&Object> {
        state::get(self.observer(), key)
    }

    /// An object as it is now, or before the first change if it is gone.
    pub fn object(&self, key: &Key) -> Option<&Object> {
        self.get(key).or_else(|| self.old(key))
    }

    pub fn all(&self, kind: Kind) -> impl Iterator<Item = (&Key, &Object)> {
        state::all(self.observer(), kind)
    }

    pub fn workloads(&self) -> impl Iterator<Item = (&Key, &Object)> {
        state::workloads(self.observer().objects())
    }

    pub fn node(&self, name: &str) -> Option<&Node> {
        state::node(self.observer(), name)
    }

    pub fn pods(&self, workload: &Key) -> impl Iterator<Item = &Pod> {
        self.observer().pods(workload)
    }

    pub fn tally(&self, workload: &Key) -> Tally {
        self.observer().tally(workload)
    }

    /// The manifests that the changes have begun to apply. Only for a run that has ended.
    pub fn applied(&self) -> impl Iterator<Item = &Object> {
        self.edit().applied()
    }

    /// The workloads that have created pods because of the changes.
    pub fn starting(&self) -> impl Iterator<Item = &Key> {
        self.touched.iter().filter(|(_, touched)| touched.created > 0).map(|(key, _)| key)
    }

    /// The pods of a workload that the changes have ended, as they were before.
    pub fn ended_pods(&self, workload: &Key) -> impl Iterator<Item = &Pod> {
        let ended = self.touched.get(workload).into_iter().flat_map(|touched| &touched.ended);
        ended.filter_map(|pod| self.old(pod)?.as_pod())
    }

    pub fn is_on_lost_node(&self, pod: &Pod) -> bool {
        pod.node.as_ref().is_some_and(|node| self.lost_nodes.contains(node))
    }

    /// Whether the question is what the autoscalers do.
    pub fn is_about_pools(&self) -> bool {
        self.experiment.consolidates() || self.written.iter().any(|key| key.kind().is_read_by_karpenter())
    }

    pub fn behaviour(&self, key: &Key) -> Option<&Behaviour> {
        self.experiment.behaviour(key)
    }

    /// The objects before and after the changes. Only for a run that has ended.
    pub fn edit(&self) -> Edit<'_> {
        Edit {
            experiment: self.experiment,
            before: &self.before,
            after: self.observer().objects(),
            written: &self.written,
            owners: &self.owners,
            steps: self.ended_steps.get_or_init(|| self.steps.keys().copied().collect()),
            now: self.now(),
            indexes: &self.indexes,
        }
    }

    pub fn coverage(&self) -> &Coverage {
        self.edit().coverage()
    }

    pub fn behind(&self, key: &Key) -> Vec<&Key> {
        self.edit().behind(key)
    }

    pub fn finder(&self) -> Finder<'_> {
        Finder::new(self.now(), self.observer(), self.recorder().facts(), self.recorder().event_objects.all())
    }

    /// Only for a run that has ended.
    pub fn ending(&self) -> &Ending {
        &self.record().ending
    }

    /// Only for a run that has ended.
    pub fn troubles(&self) -> &Troubles {
        self.troubles.get_or_init(|| Troubles::new(self))
    }

    /// The record that reports read. Only for a run that has ended.
    pub fn record(&self) -> &Record {
        self.record.get_or_init(|| self.simulator.snapshot(usize::MAX))
    }

    /// Reads the facts that are new since the last call.
    pub(super) fn read_facts(&mut self) {
        while self.read < self.recorder().facts().len() {
            self.read_fact();
            self.read += 1;
        }
    }

    pub(super) fn begin_measuring(&mut self) {
        let (now, observer) = (self.now(), self.simulator.engine.actors.observer());
        (self.measured.begin, self.last_effect) = (now, now);
        self.before = observer.objects().clone();
        self.written.clear();
        self.goals.clear();
        let nodes =
            state::all(observer, Kind::Node).filter(|(_, it)| it.as_node().is_some_and(|node| !node.is_ready()));
        self.unhealthy = nodes.map(|(key, _)| format!("node {} (not Ready)", key.name())).collect();
        for (key, object) in state::workloads(observer.objects()) {
            let tally = observer.tally(key);
            if tally.ready < tally.wanted || state::is_rolling(object) {
                self.unsettled.push(key.clone());
            }
            if tally.ready < tally.wanted {
                self.unhealthy.push(format!("{} ({} of {} ready)", path_name(key), tally.ready, tally.wanted));
            } else if state::is_rolling(object) {
                self.unhealthy.push(format!("{} (rollout not finished)", path_name(key)));
            }
        }
        for (key, pod) in state::pods(observer) {
            let owner = observer.workload_of_pod(key).unwrap_or(key);
            self.owners.insert(key.clone(), owner.clone());

            if let Some(state) = state::lone_trouble(pod, owner) {
                self.unhealthy.push(format!("{} ({state})", path_name(key)));
            }
        }
        // The simulated scheduler may have found room for a pod that the real one has not placed.
        for known in self.experiment.knowledge.unhealthy.iter().filter(|known| known.object.kind == "Pod") {
            let key = Key::pod(&known.object.namespace, &known.object.name);
            if known.reason == "Pending" && self.old(&key).and_then(Object::as_pod).is_some_and(Pod::is_ready) {
                self.unhealthy.push(format!("{} (Pending in the dump, but runs here)", path_name(&key)));
            }
        }
    }

    /// Analyses the run, which has ended.
    pub(super) fn end_measuring(&mut self) {
        let analysis = Analysis::new(self.record());
        let mut measured = Course::new(&analysis, self.measured.begin);
        measured.gauges.extend(drains::gauges(self, &analysis.model));
        let causes = Causes::new(self, &analysis.model, &measured);
        self.contradicted = symptoms::contradicted(&analysis.model, &self.experiment.knowledge.symptoms);
        self.causes = causes;
        self.measured = measured;
        self.moved = fleet::moved(self);
    }

    fn read_fact(&mut self) {
        let entry = &self.simulator.engine.recorder.facts()[self.read];
        let (subject, what, begin) = (&entry.fact.subject, &entry.fact.what, self.measured.begin);
        if let (Subject::Actor(Address::Traffic(_)), What::Traffic { until, sent, ok, .. }) = (subject, what) {
            if ok < sent {
                self.last_failure = Some(*until);
            }
            return;
        }
        if let Some(fact) = what.scaling() {
            self.watch.note(entry.at, subject, fact, &self.owners);
        }
        let mut end_step = |step: &u32, result: Result<(), StepFailure>| {
            self.steps.get_mut(step).map(|known| known.get_or_insert(result)).is_some()
        };
        let is_own = match what {
            What::StepDone { step, .. } => end_step(step, Ok(())),
            What::StepFailed { step, .. } => {
                let (reason, needs_force) = entry.fact.step_failure();
                end_step(step, Err(StepFailure { reason, needs_force: needs_force.to_vec() }))
            }
            What::StepBegan { step, .. } => self.steps.contains_key(step),
            What::FaultInjected { fault, .. } => *fault as usize >= self.experiment.plan.faults.len(),
            _ => false,
        };
        if let (Subject::Object(key), What::Created { owner, .. }) = (subject, what)
            && key.kind() == Kind::Pod
            && entry.at >= begin
        {
            self.owners.insert(key.clone(), owner.as_ref().unwrap_or(key).clone());
        }
        if is_own {
            self.last_motion = entry.at;
        }
        let is_effect = is_own || entry.cause.is_some_and(|cause| self.effects.contains(&cause));
        if entry.at < begin || !(is_effect || self.is_reaction(subject, what)) {
            return;
        }
        self.effects.insert(entry.id);
        let moves = matches!(
            what,
            What::Created { .. } | What::DeletionMarked { .. } | What::Removed { .. } | What::PodBound { .. }
        );
        if moves {
            self.last_motion = entry.at;
        }
        if moves || is_own || matches!(what, What::PodReady { .. }) {
            self.last_effect = entry.at;
        }
        if let (Subject::Object(job), What::JobFinished { succeeded: false, .. }) = (subject, what) {
            let owner = self.old(job).and_then(|old| old.meta().controller()?.key(job.namespace()));
            self.failed_jobs.extend(owner.into_iter().chain([job.clone()]));
        }
        if let Subject::Object(key) = subject
            && key.kind() == Kind::Pod
        {
            self.touch(&key.clone(), &what.clone());
        }
    }

    /// Whether a pod begins or ends because of the changes, although its chain of causes starts at
    /// a timer, such as that of an autoscaler. A steady dump does nothing else but run CronJobs.
    fn is_reaction(&self, subject: &Subject, what: &What) -> bool {
        if let Some(Scaling::Removing { .. }) = what.scaling() {
            return self.experiment.keeps_nodes_at_first();
        }
        let (Subject::Object(pod), What::Created { .. } | What::DeletionMarked { .. }) = (subject, what) else {
            return false;
        };
        let is_idle = self.was_steady && self.experiment.plan.imported.is_some() && self.experiment.own_end.is_none();
        self.owners
            .get(pod)
            .is_some_and(|owner| !owner.kind().is_finite() && (is_idle || self.touched.contains_key(owner)))
    }

    /// Notes an effect of the changes on a pod.
    fn touch(&mut self, pod: &Key, what: &What) {
        // Drains that share a run begin with cordons, whose steps have higher numbers.
        let last = self.actions().rfind(|action| !matches!(action, Action::Cordon { .. }));
        let drains = matches!(last, Some(Action::Drain(_) | Action::ReplaceNodes(_)));
        match what {
            What::Created { .. } => self.touched_with(pod).into_iter().for_each(|touched| touched.created += 1),
            What::DeletionMarked { .. } | What::Removed { .. } => {
                if let Some(touched) = self.touched_with(pod).filter(|touched| !touched.ended.contains(pod)) {
                    touched.is_evicted |= drains;
                    touched.ended.insert(pod.clone());
                }
            }
            What::Scaling(fact) if fact.is_move() => {
                self.touched_with(pod).into_iter().for_each(|touched| touched.is_evicted = true);
            }
            What::Nominated { victims, .. } => {
                for victim in victims {
                    self.touched_with(victim).into_iter().for_each(|it| it.preempted_for = Some(pod.clone()));
                }
            }
            _ => {}
        }
    }

    /// The entry of a pod's workload. `None` if the pod had ended before the first change.
    fn touched_with(&mut self, pod: &Key) -> Option<&mut Touched> {
        let last = &self.begun.last()?.description;
        let by = self.experiment.side_by_side.get(self.owners.get(pod)?).unwrap_or(last);
        let new = || Touched { by: Name::new(by), ..Touched::default() };
        Some(self.touched.entry(self.owners.get(pod)?.clone()).or_insert_with(new))
    }
}
