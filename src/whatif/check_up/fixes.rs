//! The changes of manifests that a check-up proposes for a finding.
//!
//! A user may apply all patches at once. So there is none where manifests show that it may be
//! unsafe: for a second replica beside a volume, over a hook, or for an operator's object.

use std::sync::Arc;

use clustersim_analysis::model::path_name;
use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::node::labels::{HOSTNAME, ZONE};
use clustersim_objects::{Key, Kind, Object};
use clustersim_simulator::engine::remedy::Remedy;
use serde::Serialize;
use serde_json::{Value, json};

use crate::advice::{self, SLEEP};
use crate::change::experiment::Experiment;
use crate::change::made;
use crate::each::By;
use crate::judge::{Class, Finding};
use crate::run::state;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum FixKind {
    RelaxBudget,
    TwoReplicas,
    Spread,
    AddBudget,
    SurgeFirst,
    OldPodFirst,
    PreStopSleep,
}

impl FixKind {
    pub fn words(self) -> &'static str {
        match self {
            FixKind::RelaxBudget => "let the PodDisruptionBudget allow one eviction",
            FixKind::TwoReplicas => "run two replicas on different nodes, with a PodDisruptionBudget",
            FixKind::Spread => "spread the pods over nodes and zones",
            FixKind::AddBudget => "add a PodDisruptionBudget",
            FixKind::SurgeFirst => "start the new pod of a roll-out before the old one ends",
            FixKind::OldPodFirst => "let a roll-out end one old pod first, to make room",
            FixKind::PreStopSleep => "add a preStop sleep, so that pods serve until their endpoints are removed",
        }
    }
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Fix {
    pub kind: FixKind,
    pub object: Key,
    /// The length of a preStop sleep.
    seconds: u64,
}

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
        let fix = |kind, object: &Key| Fix { kind, object: object.clone(), seconds: SLEEP };
        let mut fixes = Vec::new();
        if finding.class == Class::Blocked {
            let budgets = finding.gauges.iter().filter(|key| key.kind() == Kind::PodDisruptionBudget);
            for budget in budgets.filter(|key| path_name(key) == about).filter_map(|key| self.objects.get(key)) {
                fixes.push(match self.covered_by(budget)[..] {
                    [only] if only.pods() == 1 => fix(FixKind::TwoReplicas, &only.key()),
                    _ => fix(FixKind::RelaxBudget, &budget.key()),
                });
            }
        }
        match &finding.remedy {
            Some(Remedy::TwoReplicas { workload }) => fixes.push(fix(FixKind::TwoReplicas, workload)),
            Some(Remedy::AddBudget { workload }) => fixes.push(fix(FixKind::AddBudget, workload)),
            Some(Remedy::SurgeFirst { workload }) => fixes.push(fix(FixKind::SurgeFirst, workload)),
            Some(Remedy::MaxUnavailable { workload, .. }) => fixes.push(fix(FixKind::OldPodFirst, workload)),
            Some(Remedy::PreStopSleep { workload, seconds }) => {
                fixes.push(Fix { seconds: *seconds, ..fix(FixKind::PreStopSleep, workload) })
            }
            Some(
                Remedy::Recreate { .. }
                | Remedy::RollingUpdate { .. }
                | Remedy::Scale { .. }
                | Remedy::RelaxBudget { .. }
                | Remedy::AddNodes
                | Remedy::RaiseMaximum { .. }
                | Remedy::RaiseLimits { .. }
                | Remedy::RaiseQuota { .. }
                | Remedy::DeleteNode { .. }
                | Remedy::CreateStorageClass { .. }
                | Remedy::DrainForce
                | Remedy::MoreTime
                | Remedy::Other(_),
            )
            | None => {}
        }
        // The judges have no remedy for these.
        let is_passing_outage = [Class::NoEndpoint, Class::NoReadyPod].contains(&finding.class) && !finding.may_last();
        for (namespace, name) in finding.workloads.iter().filter_map(|name| name.split_once('/')) {
            let deployment = Key::new(Kind::Deployment, namespace, name);
            if by == By::Loss && is_passing_outage {
                fixes.push(fix(FixKind::Spread, &deployment));
            } else if by == By::Restart && (is_passing_outage || finding.class == Class::BelowBudget) {
                fixes.push(fix(FixKind::SurgeFirst, &deployment));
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
        let workload = fix.object.clone();
        let new = match fix.kind {
            FixKind::RelaxBudget => self.relaxed(object, 0)?,
            FixKind::TwoReplicas => return self.with_two_replicas(object),
            FixKind::Spread if object.pods() > 1 && may_run_twice(object) => self.spread(object)?,
            FixKind::AddBudget => self.new_budget(object)?,
            FixKind::SurgeFirst if may_run_twice(object) => {
                advice::edited(object, &Remedy::MaxUnavailable { workload, n: 0 })?
            }
            FixKind::OldPodFirst if object.pods() > 1 => {
                advice::edited(object, &Remedy::MaxUnavailable { workload, n: 1 })?
            }
            FixKind::PreStopSleep => with_sleep(object, fix.seconds)?,
            FixKind::Spread | FixKind::SurgeFirst | FixKind::OldPodFirst => return None,
        };
        (new != *object).then(|| vec![new])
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
        advice::edited(budget, &Remedy::RelaxBudget { budget: budget.key() })
    }

    fn with_two_replicas(&self, workload: &Object) -> Option<Vec<Object>> {
        let is_served = self.beside(workload).any(|it| it.kind() == Kind::Service && state::covers(it, workload));
        // Without clients, the strategy Recreate suggests a worker that must run alone.
        let may_double = may_run_twice(workload) || (is_served && is_stateless(workload));
        if !may_double || workload.pods() != 1 || !self.is_the_users(workload) {
            return None;
        }
        let mut new = advice::edited(workload, &Remedy::Scale { workload: workload.key(), n: 2 })?;
        // With Recreate, a new template would be an outage.
        if !state::recreates(workload) {
            new = self.spread(&new)?;
        }
        if is_served {
            new = with_sleep(&new, SLEEP).unwrap_or(new);
        }
        let mut changed = vec![new];
        changed.extend(self.new_budget(workload));
        for other in self.beside(workload) {
            if other.kind() == Kind::PodDisruptionBudget && state::covers(other, workload) {
                changed.extend(self.relaxed(other, 1));
            }
            let Some(target) = other.as_horizontal_pod_autoscaler().map(|it| &it.spec.scale_target_ref) else {
                continue;
            };
            if target.name == workload.meta().name && target.kind == "Deployment" {
                if !self.is_the_users(other) {
                    return None;
                }
                let mut manifest = other.to_json();
                manifest["spec"]["minReplicas"] = json!(manifest["spec"]["minReplicas"].as_u64().unwrap_or(1).max(2));
                changed.push(made::edited(other, manifest)?);
            }
        }
        Some(changed)
    }

    /// The constraints are soft, so they never leave a pod Pending.
    fn spread(&self, workload: &Object) -> Option<Object> {
        let mut manifest = workload.to_json();
        let selector = manifest["spec"]["selector"].clone();
        let field = &mut manifest["spec"]["template"]["spec"]["topologySpreadConstraints"];
        let mut constraints: Vec<Value> = field.as_array().cloned().unwrap_or_default();
        for key in [HOSTNAME].into_iter().chain(self.has_zones.then_some(ZONE)) {
            if constraints.iter().all(|constraint| constraint["topologyKey"] != key) {
                constraints.push(json!({
                    "topologyKey": key, "maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway",
                    "labelSelector": selector, "matchLabelKeys": ["pod-template-hash"],
                }));
            }
        }
        *field = constraints.into();
        made::edited(workload, manifest)
    }

    /// `None` if the workload has a budget, or if a new one would select other pods, too.
    fn new_budget(&self, workload: &Object) -> Option<Object> {
        let meta = workload.meta();
        let manifest = json!({
            "metadata": { "name": meta.name, "namespace": meta.namespace },
            "spec": { "maxUnavailable": 1, "selector": workload.to_json()["spec"]["selector"] },
        });
        let budget = made::created(Kind::PodDisruptionBudget, manifest)?;
        let is_in_the_way = |other: &Object| match other.kind() == Kind::PodDisruptionBudget {
            true => other.meta().name == meta.name || state::covers(other, workload),
            false => other.key() != workload.key() && state::covers(&budget, other),
        };
        let is_free = !self.lacks_budgets && !self.beside(workload).any(is_in_the_way);
        is_free.then_some(budget)
    }
}

fn is_stateless(workload: &Object) -> bool {
    workload.kind() == Kind::Deployment && workload.pod_spec().is_some_and(|spec| !spec.uses_claims())
}

/// Whether nothing in a manifest speaks against two pods at a time, of any versions.
fn may_run_twice(workload: &Object) -> bool {
    is_stateless(workload) && !state::recreates(workload)
}

/// `None` if that would be an outage, or replace a hook other than a shorter sleep.
fn with_sleep(workload: &Object, seconds: u64) -> Option<Object> {
    if state::recreates(workload) {
        return None;
    }
    for container in advice::servers(workload) {
        let hook = &json!(container)["lifecycle"]["preStop"];
        if !hook.is_null() && hook["sleep"]["seconds"].as_u64()? >= seconds {
            return None;
        }
    }
    advice::edited(workload, &Remedy::PreStopSleep { workload: workload.key(), seconds })
}
