//! The changes of manifests that a check-up proposes for a finding.
//!
//! The edits and their conditions of safety are rows of [`crate::advice::table`]. This file chooses
//! the rows, and adds what depends on other objects: budgets, autoscalers and operators.

use std::sync::Arc;

use clustersim_analysis::model::path_name;
use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::node::labels::{HOSTNAME, ZONE};
use clustersim_objects::{Key, Kind, Object};

use crate::advice::SLEEP;
use crate::advice::fix::{Fix, Setting, budget_for};
use crate::advice::safety::{Review, sleep_of};
use crate::advice::table::RowName;
use crate::change::experiment::Experiment;
use crate::each::By;
use crate::judge::{Class, Finding};
use crate::run::state;

/// The default of a Deployment. A smaller surge would slow down each of its later roll-outs.
const SURGE: Setting = Setting::Text("25%");

/// The workloads, budgets, Services and autoscalers of a cluster.
#[derive(Clone)]
pub struct Manifests {
    pub objects: SortedMap<Key, Arc<Object>>,
    /// The objects that the import has derived from others.
    assumed: SortedSet<Key>,
    has_zones: bool,
    /// Whether the cluster may have budgets that are not known. A new one could collide with them.
    lacks_budgets: bool,
}

impl Manifests {
    pub fn new(cluster: &Experiment) -> Manifests {
        let plan = &cluster.plan;
        let kinds = [Kind::PodDisruptionBudget, Kind::Service, Kind::HorizontalPodAutoscaler];
        let wanted = plan.manifests().filter(|it| it.kind().has_rollouts() || kinds.contains(&it.kind()));
        let objects: SortedMap<Key, Arc<Object>> = wanted.map(|it| (it.key(), Arc::new(it.clone()))).collect();
        let is_assumed = |key: &&Key| plan.imported.iter().flat_map(|it| &it.knowledge.assumed).any(|it| it.is(key));
        let zones: SortedSet<_> = plan.nodes.iter().filter_map(|node| node.shape.labels.get(ZONE)).collect();
        Manifests {
            assumed: objects.keys().filter(is_assumed).cloned().collect(),
            objects,
            has_zones: zones.len() > 1,
            lacks_budgets: cluster.lacks("PodDisruptionBudget"),
        }
    }

    /// The fixes that may remove a finding, and can be written as patches. For a blocked drain,
    /// they are those for the budget that is `about`.
    pub fn fixes_for(&self, finding: &Finding, about: &str, by: By) -> Vec<Fix> {
        let mut fixes = Vec::new();
        if finding.class == Class::Blocked {
            let budgets = finding.gauges.iter().filter(|key| key.kind() == Kind::PodDisruptionBudget);
            for budget in budgets.filter(|key| path_name(key) == about).filter_map(|key| self.objects.get(key)) {
                fixes.push(match self.covered_by(budget)[..] {
                    [only] if only.pods() == 1 => Fix::new(RowName::TwoReplicas, &only.key(), 2),
                    _ => Fix::new(RowName::RelaxBudget, &budget.key(), 1),
                });
            }
        }
        let of_judge = finding.remedy.as_ref().and_then(Fix::of);
        fixes.extend(of_judge.filter(|fix| fix.row.title().is_some() && fix.row != RowName::RelaxBudget));
        // The judges have no remedy for these.
        let is_passing_outage = [Class::NoEndpoint, Class::NoReadyPod].contains(&finding.class) && !finding.may_last();
        for (namespace, name) in finding.workloads.iter().filter_map(|name| name.split_once('/')) {
            let deployment = Key::new(Kind::Deployment, namespace, name);
            if by == By::Loss && is_passing_outage {
                fixes.push(Fix { row: RowName::Spread, object: deployment, to: Setting::Text(HOSTNAME) });
            } else if by == By::Restart && (is_passing_outage || finding.class == Class::BelowBudget) {
                fixes.push(Fix::new(RowName::SurgeFirst, &deployment, 1));
            }
        }
        fixes.retain(|fix| self.changed_by(fix).is_some());
        fixes
    }

    /// Makes a fix, unless an earlier one has made it needless.
    pub fn apply(&mut self, fix: &Fix) {
        for object in self.changed_by(fix).into_iter().flatten() {
            self.objects.insert(object.key(), Arc::new(object));
        }
    }

    /// The objects that a fix changes or adds. `None` if it is not safe, or not valid.
    pub fn changed_by(&self, fix: &Fix) -> Option<Vec<Object>> {
        let object = &**self.objects.get(&fix.object).filter(|object| self.is_the_users(object))?;
        let new = match fix.row {
            RowName::RelaxBudget => self.relaxed(object, 0)?,
            RowName::TwoReplicas => return self.with_two_replicas(fix, object),
            RowName::Spread => self.spread(object.clone()),
            RowName::AddBudget => self.new_budget(object)?,
            RowName::SurgeFirst => Fix { to: SURGE, ..fix.clone() }.edited(object, Review::Unread)?,
            RowName::PreStopSleep if fix.to <= Setting::Number(sleep_of(object)) => return None,
            RowName::PreStopSleep
            | RowName::OldPodFirst
            | RowName::NoLimits
            | RowName::RollingUpdate
            | RowName::Scale => fix.edited(object, Review::Unread)?,
        };
        (new != *object).then(|| vec![new])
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

    fn is_the_users(&self, object: &Object) -> bool {
        object.meta().controller().is_none() && !self.assumed.contains(&object.key())
    }

    fn beside<'m>(&'m self, object: &'m Object) -> impl Iterator<Item = &'m Object> {
        self.objects.values().map(|it| &**it).filter(|it| it.meta().namespace == object.meta().namespace)
    }

    fn covered_by<'m>(&'m self, budget: &'m Object) -> Vec<&'m Object> {
        self.beside(budget).filter(|it| state::covers(budget, it)).collect()
    }

    /// `None` if the budget allows an eviction with the `added` pods, or guards an operator's pods.
    fn relaxed(&self, budget: &Object, added: u64) -> Option<Object> {
        let workloads = self.covered_by(budget);
        let pods = added + workloads.iter().map(|workload| workload.pods()).sum::<u64>();
        let spec = &budget.as_pod_disruption_budget()?.spec;
        let is_tight = spec.min_available.as_ref().and_then(|it| it.of(pods, true)).is_some_and(|it| it >= pods)
            || spec.max_unavailable.as_ref().and_then(|it| it.of(pods, true)) == Some(0);
        let can_spare_one = pods > 1 && workloads.iter().chain([&budget]).all(|it| self.is_the_users(it));
        if !is_tight || !can_spare_one {
            return None;
        }
        Fix::new(RowName::RelaxBudget, &budget.key(), 1).edited(budget, Review::Unread)
    }

    fn with_two_replicas(&self, fix: &Fix, workload: &Object) -> Option<Vec<Object>> {
        let is_served = self.beside(workload).any(|it| it.kind() == Kind::Service && state::covers(it, workload));
        // Without clients, the strategy Recreate suggests a worker that must run alone.
        if workload.pods() != 1 || (state::recreates(workload) && !is_served) {
            return None;
        }
        let mut new = self.spread(fix.edited(workload, Review::Unread)?);
        if is_served && sleep_of(&new) < SLEEP {
            new = Fix::new(RowName::PreStopSleep, &fix.object, SLEEP).edited(&new, Review::Unread).unwrap_or(new);
        }
        let mut changed = vec![new];
        changed.extend(self.new_budget(workload));
        for other in self.beside(workload) {
            if other.kind() == Kind::PodDisruptionBudget && state::covers(other, workload) {
                changed.extend(self.relaxed(other, 1));
            }
            if let Some(raise) = fix.for_autoscaler(other) {
                if !self.is_the_users(other) {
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
            let fix = Fix { row: RowName::Spread, object: workload.key(), to: Setting::Text(topology) };
            workload = fix.edited(&workload, Review::Unread).unwrap_or(workload);
        }
        workload
    }

    /// `None` if the workload has a budget, or if a new one would select other pods, too.
    fn new_budget(&self, workload: &Object) -> Option<Object> {
        let meta = workload.meta();
        let budget = budget_for(workload)?;
        let is_in_the_way = |other: &Object| match other.kind() == Kind::PodDisruptionBudget {
            true => other.meta().name == meta.name || state::covers(other, workload),
            false => other.key() != workload.key() && state::covers(&budget, other),
        };
        let is_free = !self.lacks_budgets && !self.beside(workload).any(is_in_the_way);
        is_free.then_some(budget)
    }
}
