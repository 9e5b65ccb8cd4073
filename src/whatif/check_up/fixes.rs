//! The changes of manifests that a check-up proposes for a finding.
//!
//! The edits and their conditions of safety are rows of [`crate::advice::table`], and a finding has
//! those that answer its mechanism. This file adds what depends on other objects: budgets,
//! autoscalers and operators.

use std::sync::Arc;

use clustersim_analysis::model::path_name;
use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::node::labels::{HOSTNAME, ZONE};
use clustersim_objects::{Key, Kind, Object};
use clustersim_scenario::custom_kinds::STANDS_FOR;

use super::doubts::{self, Doubt};
use crate::advice::fix::RowName;
use crate::advice::fix::{Fix, Setting, budget_for};
use crate::advice::safety::{Review, must_run_alone, servers, sleep_of};
use crate::advice::{SLEEP, budgets, redeployment};
use crate::change::experiment::Experiment;
use crate::change::{made, managed};
use crate::judge::{Class, Finding};
use crate::state;

/// The default of a Deployment. A smaller surge would slow down each of its later roll-outs.
const SURGE: Setting = Setting::Text("25%");
const DEFAULT_GRACE_SECONDS: u64 = 30;

/// The workloads, budgets, Services and autoscalers of a cluster.
#[derive(Clone)]
pub struct Manifests {
    pub objects: SortedMap<Key, Arc<Object>>,
    /// The objects that the import has derived from others.
    assumed: SortedSet<Key>,
    /// The workloads that lack pods today. Their new pods may fail in the same way.
    unsettled: SortedSet<Key>,
    /// The Jobs, CronJobs and other sources of pods that a budget must not select.
    bystanders: Vec<Arc<Object>>,
    has_zones: bool,
    /// Whether the cluster may have budgets that are not known. A new one could collide with them.
    lacks_budgets: bool,
}

impl Manifests {
    pub fn new(cluster: &Experiment, unsettled: SortedSet<Key>) -> Manifests {
        let plan = &cluster.plan;
        let kinds = [Kind::PodDisruptionBudget, Kind::Service, Kind::HorizontalPodAutoscaler];
        let wanted = plan.manifests().filter(|it| it.kind().has_rollouts() || kinds.contains(&it.kind()));
        let objects: SortedMap<Key, Arc<Object>> = wanted.map(|it| (it.key(), Arc::new(it.clone()))).collect();
        let is_assumed = |key: &&Key| plan.imported.iter().flat_map(|it| &it.knowledge.assumed).any(|it| it.is(key));
        let zones: SortedSet<_> = plan.nodes.iter().filter_map(|node| node.shape.labels.get(ZONE)).collect();
        let is_bystander = |it: &&Object| budgets::is_source_of_pods(it) && !it.kind().has_rollouts();
        Manifests {
            unsettled,
            bystanders: plan.manifests().filter(is_bystander).map(|it| Arc::new(it.clone())).collect(),
            assumed: objects.keys().filter(is_assumed).cloned().collect(),
            objects,
            has_zones: zones.len() > 1,
            lacks_budgets: cluster.lacks("PodDisruptionBudget"),
        }
    }

    /// The fixes that may remove a finding, and can be written as patches. For a blocked drain,
    /// they are those for the budget that is `about`.
    pub fn fixes_for(&self, finding: &Finding, about: &str) -> Vec<Fix> {
        let can_be_patched = |fix: &&Fix| {
            fix.row.title().is_some()
                && self.changed_by(fix).is_some_and(|changed| changed.iter().all(|it| self.can_be_patched_to(it)))
        };
        let mut budgets = finding.gauges.iter().filter(|key| key.kind() == Kind::PodDisruptionBudget).peekable();
        if finding.class != Class::Blocked || budgets.peek().is_none() {
            return finding.fixes.iter().filter(can_be_patched).cloned().collect();
        }
        let Some(budget) = budgets.find(|key| path_name(key) == about).and_then(|key| self.objects.get(key)) else {
            return Vec::new();
        };
        let is_for_budget = |fix: &&Fix| {
            fix.object == budget.key() || self.objects.get(&fix.object).is_some_and(|it| budget.covers(it))
        };
        Vec::from_iter(finding.fixes.iter().filter(is_for_budget).find(can_be_patched).cloned())
    }

    fn can_be_patched_to(&self, new: &Object) -> bool {
        self.objects.get(&new.key()).is_none_or(|old| redeployment::hazard(&old.to_json(), &new.to_json()).is_none())
    }

    /// Makes a fix, unless an earlier one has made it needless.
    pub fn apply(&mut self, fix: &Fix) {
        for object in self.changed_by(fix).into_iter().flatten() {
            self.objects.insert(object.key(), Arc::new(object));
        }
    }

    /// The objects that a fix changes or adds. `None` if it is not safe, or not valid.
    pub fn changed_by(&self, fix: &Fix) -> Option<Vec<Object>> {
        let object = &**self.objects.get(&fix.object).filter(|object| self.may_patch(object))?;
        if fix.row.doubt() == Doubt::RunTwice && must_run_alone(object) {
            return None;
        }
        let new = match fix.row {
            RowName::RELAX_BUDGET => self.relaxed(object, 0)?,
            RowName::TWO_REPLICAS => return self.with_two_replicas(fix, object),
            RowName::SPREAD => self.spread(object.clone()),
            RowName::ADD_BUDGET => self.new_budget(object)?,
            RowName::SURGE_FIRST => Fix { to: SURGE, ..fix.clone() }.edited(object, Review::Unread)?,
            RowName::PRE_STOP_SLEEP if fix.to <= Setting::Number(sleep_of(object)) => return None,
            RowName::PRE_STOP_SLEEP => with_sleep(fix, object)?,
            _ => fix.edited(object, Review::Unread)?,
        };
        (new != *object).then(|| vec![new])
    }

    /// What the user must decide before a fix. Empty if it is safe whatever the program is.
    pub fn doubts_about(&self, fix: &Fix) -> SortedSet<Doubt> {
        let object = &*self.objects[&fix.object];
        let workloads = if fix.row == RowName::RELAX_BUDGET { self.covered_by(object) } else { vec![object] };
        let mut found = SortedSet::new();
        if !workloads.iter().all(|workload| doubts::is_replicable(workload, self.beside(workload))) {
            found.insert(fix.row.doubt());
        }
        for changed in self.changed_by(fix).into_iter().flatten() {
            if self.objects.get(&changed.key()).is_some_and(|old| doubts::forbids_on_purpose(old)) {
                found.insert(Doubt::SparePod);
            }
        }
        found
    }

    /// The workload that a fix is for. A budget of several workloads stands for itself.
    pub fn subject_of(&self, fix: &Fix) -> Key {
        match self.covered_by(&self.objects[&fix.object])[..] {
            [only] => only.key(),
            _ => fix.object.clone(),
        }
    }

    /// The names of the objects that a fix changes, and of the workloads of a changed budget.
    pub fn concerned_by(&self, fix: &Fix) -> SortedSet<String> {
        let mut names = SortedSet::from([path_name(&fix.object)]);
        for object in self.changed_by(fix).into_iter().flatten() {
            names.insert(path_name(&object.key()));
            names.extend(self.covered_by(&object).into_iter().map(|workload| path_name(&workload.key())));
        }
        names
    }

    fn may_patch(&self, object: &Object) -> bool {
        self.is_the_users(object) && !self.unsettled.contains(&object.key())
    }

    /// Whether the object really exists, and neither an operator nor the provider writes it.
    pub fn is_the_users(&self, object: &Object) -> bool {
        object.meta().controller().is_none()
            && object.meta().annotation(STANDS_FOR).is_none()
            && !self.assumed.contains(&object.key())
            && !managed::is_of_provider(object)
    }

    /// Whether `maxUnavailable` works for a budget. One pod without a scale makes it allow nothing.
    fn can_count(&self, budget: &Object) -> bool {
        self.covered_by(budget).iter().all(|workload| workload.kind().is_scalable())
            && !self.bystanders.iter().any(|other| budget.covers(other))
    }

    fn beside<'m>(&'m self, object: &'m Object) -> impl Iterator<Item = &'m Object> {
        self.objects.values().map(|it| &**it).filter(|it| it.meta().namespace == object.meta().namespace)
    }

    fn covered_by<'m>(&'m self, budget: &'m Object) -> Vec<&'m Object> {
        self.beside(budget).filter(|it| budget.covers(it)).collect()
    }

    /// `None` if the budget allows an eviction with the `added` pods, or guards an operator's pods.
    fn relaxed(&self, budget: &Object, added: u64) -> Option<Object> {
        let workloads = self.covered_by(budget);
        let pods = added + workloads.iter().map(|workload| workload.pods()).sum::<u64>();
        let spec = &budget.as_pod_disruption_budget()?.spec;
        let is_tight = spec.min_available.as_ref().and_then(|it| it.of(pods, true)).is_some_and(|it| it >= pods)
            || spec.max_unavailable.as_ref().and_then(|it| it.of(pods, true)) == Some(0);
        let can_spare_one = pods > 1 && workloads.iter().chain([&budget]).all(|it| self.may_patch(it));
        if !is_tight || !can_spare_one || !self.can_count(budget) {
            return None;
        }
        Fix::new(RowName::RELAX_BUDGET, &budget.key(), pods).edited(budget, Review::Unread)
    }

    fn with_two_replicas(&self, fix: &Fix, workload: &Object) -> Option<Vec<Object>> {
        let is_served = self.beside(workload).any(|it| it.kind() == Kind::Service && it.covers(workload));
        // Without clients, the strategy Recreate suggests a worker that must run alone.
        if workload.pods() != 1 || (state::recreates(workload) && !is_served) {
            return None;
        }
        let mut new = self.spread(fix.edited(workload, Review::Unread)?);
        if is_served && sleep_of(&new) < SLEEP {
            new = with_sleep(&Fix::new(RowName::PRE_STOP_SLEEP, &fix.object, SLEEP), &new).unwrap_or(new);
        }
        if self.beside(workload).any(|other| doubts::may_scale(other, workload)) {
            // The autoscaler may want more than two by then. Only its minimum rises.
            let mut manifest = new.to_json();
            manifest["spec"]["replicas"] = workload.to_json()["spec"]["replicas"].take();
            new = made::edited(workload, manifest)?;
        }
        let mut changed = vec![new];
        changed.extend(self.new_budget(workload));
        for other in self.beside(workload) {
            if other.kind() == Kind::PodDisruptionBudget && other.covers(workload) {
                // A budget that others share is not this workload's to relax.
                changed.extend(self.relaxed(other, 1).filter(|_| self.covered_by(other).len() == 1));
            }
            if let Some(raise) = fix.for_autoscaler(other) {
                if !self.may_patch(other) {
                    return None;
                }
                changed.push(raise.edited(other, Review::Unread)?);
            }
        }
        Some(changed)
    }

    /// The workload with those constraints that it lacks, if they are safe.
    fn spread(&self, mut workload: Object) -> Object {
        for topology in [HOSTNAME].into_iter().chain(self.has_zones.then_some(ZONE)) {
            let fix = Fix { row: RowName::SPREAD, object: workload.key(), to: Setting::Text(topology) };
            workload = fix.edited(&workload, Review::Unread).unwrap_or(workload);
        }
        workload
    }

    /// `None` if the workload has a budget, or if a new one would select other pods, too.
    fn new_budget(&self, workload: &Object) -> Option<Object> {
        let budget = budget_for(workload)?;
        let is_in_the_way = |other: &Object| budgets::is_in_the_way(other, &budget, workload);
        let is_free = !self.lacks_budgets && self.can_count(&budget) && !self.beside(workload).any(is_in_the_way);
        is_free.then_some(budget)
    }
}

/// The grace period grows by the sleep, so that the program keeps its time to stop. `None` if the
/// sleep would replace a command, which may do more than wait.
fn with_sleep(fix: &Fix, workload: &Object) -> Option<Object> {
    let mut hooks = servers(workload).filter_map(|server| server.lifecycle.as_ref()?.pre_stop.as_ref());
    if hooks.any(|hook| hook.sleep.is_none()) {
        return None;
    }
    let new = fix.edited(workload, Review::Unread)?;
    let grace = workload.pod_spec()?.termination_grace_period_seconds.unwrap_or(DEFAULT_GRACE_SECONDS);
    let added = sleep_of(&new).saturating_sub(sleep_of(workload));
    let mut manifest = new.to_json();
    manifest["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = grace.saturating_add(added).into();
    made::edited(workload, manifest)
}
