//! Simulates advice before it is given. Advice that does not help is removed.
//!
//! This file applies the advice of a finding, and `foreseen` tries it. The other modules search
//! for remedies that no judge has foreseen, for "Instead" and for `sim run --advise`:
//!
//! | module | job |
//! | --- | --- |
//! | [`suspects`] | the objects and the trouble on the chains of causes of a harm |
//! | [`table`] | the settings that may help against such trouble, from `table.yaml` |
//! | [`safety`] | the conditions that its rows name |
//! | [`fix`] | one of its rows, applied to one object |
//! | [`instead`] | the rows that answer a mechanism |
//! | [`site`] | the manifests and settings of an input, and changes of them as `--set` |
//! | `patch` | such changes as text; [`redeployment`] says whether a live object can take them |
//! | [`search`] | which changes are simulated, within a budget |
//! | [`trial`] | what any remedy must pass; `question` lets it simulate a what-if |

pub(crate) mod budgets;
pub mod fix;
mod foreseen;
pub mod instead;
pub(crate) mod patch;
pub(crate) mod question;
pub mod redeployment;
pub mod repairs;
pub mod safety;
pub mod search;
pub mod site;
pub mod suspects;
pub mod table;
pub mod trial;
mod unforeseen;

use std::sync::Arc;

use clustersim_base::SortedMap;
use clustersim_objects::{Key, Kind, Object};
use clustersim_protocol::wire::api::Propagation;
use clustersim_simulator::engine::plan::{Action, Plan};
use clustersim_simulator::engine::remedy::Remedy;
use fix::{Fix, RowName};
pub use foreseen::{try_all, try_first};
use instead::Instead;
use safety::Review;
use serde_json::json;
pub use unforeseen::try_table;

use crate::answer::Verdict;
use crate::change::experiment::Experiment;
use crate::change::made;
use crate::judge::Finding;

/// The seconds of a preStop sleep. Endpoints usually reach all clients within a few seconds.
pub const SLEEP: u64 = 5;

/// By how much the maximum size of a node group is raised.
const MORE_NODES: usize = 1000;

/// A remedy as a finding shows it.
#[derive(Default)]
struct Advice {
    instead: Option<String>,
    patch: String,
    verdict: Option<Verdict>,
}

impl Advice {
    fn give_to(self, finding: &mut Finding) {
        finding.instead = self.instead;
        finding.patch = self.patch;
        finding.verdict_with_advice = self.verdict;
    }
}

/// A larger cluster has no time for many trials.
pub(crate) fn is_small(experiment: &Experiment) -> bool {
    experiment.plan.manifests().count() <= 1_000
}

/// The manifests that these remedies have changed or added. Empty if a trial only stands for one of
/// them, as a quota without limits does for a higher one.
fn patch(before: &Plan, after: &Plan, remedies: &[Instead]) -> String {
    let is_vague = |instead: &Instead| {
        use Remedy::{CreateStorageClass, RaiseLimits, RaiseQuota};
        matches!(instead, Instead::Remedy(RaiseQuota { .. } | RaiseLimits { .. } | CreateStorageClass { .. }))
    };
    if remedies.iter().any(is_vague) {
        return String::new();
    }
    let [old, new] =
        [before, after].map(|plan| SortedMap::from_iter(plan.manifests().map(|object| (object.key(), object))));
    let changed = new.iter().filter(|(key, object)| old.get(*key) != Some(*object));
    patch::yaml(&Vec::from_iter(
        changed.map(|(key, object)| (old.get(key).map(|it| it.to_json()).unwrap_or_default(), object.to_json())),
    ))
}

/// Changes an experiment as the advice says. Returns false if it can't be simulated.
fn follow(trial: &mut Experiment, instead: &Instead) -> bool {
    match instead {
        Instead::Fix(fix, _) => {
            let has_changed = edit(&mut trial.plan, fix);
            let adds_budget = [RowName::ADD_BUDGET, RowName::TWO_REPLICAS].contains(&fix.row);
            if adds_budget { add_budget(trial, &fix.object) } else { has_changed }
        }
        Instead::Caveat(_) => false,
        Instead::Remedy(remedy) => follow_remedy(trial, remedy),
    }
}

fn follow_remedy(trial: &mut Experiment, remedy: &Remedy) -> bool {
    match remedy {
        Remedy::RaiseMaximum { group } => {
            let configs = trial.plan.cloud.iter_mut().flat_map(|cloud| &mut Arc::make_mut(cloud).autoscalers.groups);
            let groups = configs.flat_map(|config| &mut config.groups);
            groups.filter(|it| it.name == *group).for_each(|it| it.max += MORE_NODES);
        }
        Remedy::RaiseQuota { quota: key } | Remedy::RaiseLimits { pool: key } => {
            return edit(&mut trial.plan, &Fix::new(RowName::NO_LIMITS, key, 0));
        }
        Remedy::CreateStorageClass { class } => {
            let class = json!({ "metadata": { "name": class }, "provisioner": "disk.example.com", "volumeBindingMode": "WaitForFirstConsumer" });
            let Some(class) = made::created(Kind::StorageClass, class) else { return false };
            create_first(trial, class);
        }
        Remedy::DeleteNode { node } => {
            let delete =
                Action::Delete { key: Key::node(node), grace_seconds: None, propagation: Propagation::Background };
            trial.insert(trial.changes.len(), "delete the Node", vec![delete]);
        }
        // The advice to add nodes is only given after the scheduler has placed the pod on one.
        Remedy::AddNodes | Remedy::DrainForce | Remedy::MoreTime | Remedy::Other(_) => return false,
    }
    true
}

/// The objects of [`Plan::manifests`], in the same order.
pub(crate) fn objects_mut(plan: &mut Plan) -> impl Iterator<Item = &mut Arc<Object>> {
    let applied = plan.steps.iter_mut().filter_map(|step| match &mut step.action {
        Action::Apply(objects) => Some(objects),
        _ => None,
    });
    let imported = plan.imported.iter_mut().flat_map(|imported| &mut imported.objects);
    imported.chain(&mut plan.workload).chain(applied.flatten())
}

/// The fix of a budget depends on the number of pods in the manifests.
fn fix_in(plan: &Plan, fix: &Fix) -> Option<Fix> {
    if fix.row != RowName::RELAX_BUDGET {
        return Some(fix.clone());
    }
    let manifests = Vec::from_iter(plan.manifests());
    let last = manifests.iter().rfind(|object| object.key() == fix.object)?;
    Some(Fix::new(fix.row, &fix.object, budgets::pods_of(last, &manifests)))
}

/// Makes the edits of a fix in the cluster, and in each manifest. Returns whether any object
/// changes.
pub(crate) fn edit(plan: &mut Plan, fix: &Fix) -> bool {
    let Some(fix) = fix_in(plan, fix) else { return false };
    let mut has_changed = false;
    for object in objects_mut(plan) {
        let of_autoscaler = fix.for_autoscaler(object);
        if let Some(new) = of_autoscaler.as_ref().unwrap_or(&fix).edited(object, Review::Read) {
            *object = Arc::new(new);
            has_changed = true;
        }
    }
    has_changed
}

/// Whether a remedy is not safe for its object, or an API server would refuse the object with it.
fn is_refused(plan: &mut Plan, instead: &Instead) -> bool {
    let Some(fix) = instead.fix().and_then(|fix| fix_in(plan, fix)) else { return false };
    // An operator writes its autoscaler back.
    let undoes_it = |object: &Object| {
        fix.for_autoscaler(object)
            .is_some_and(|raise| object.meta().controller().is_some() || raise.edited(object, Review::Read).is_none())
    };
    if plan.manifests().any(undoes_it) {
        return true;
    }
    objects_mut(plan).filter(|object| fix.is_about(object)).any(|object| {
        let is_invalid = || !fix.edits(object, Review::Read).is_empty() && fix.edited(object, Review::Read).is_none();
        !fix.is_safe_for(object, Review::Read) || is_invalid()
    })
}

/// Returns false if the workload needs a budget, and can't get a valid one.
fn add_budget(trial: &mut Experiment, workload: &Key) -> bool {
    let Some(object) = trial.plan.manifests().find(|object| object.key() == *workload) else { return true };
    if trial.plan.manifests().any(|it| it.kind() == Kind::PodDisruptionBudget && it.covers(object)) {
        return true;
    }
    let Some(budget) = fix::budget_for(object) else { return false };
    if trial.plan.manifests().any(|other| budgets::is_in_the_way(other, &budget, object)) {
        return false;
    }
    add_to_cluster(trial, budget);
    true
}

/// Adds an object as early as possible, since the user's will be there long before the change. The
/// first pods may need it, and a budget refuses evictions until it has a status.
fn add_to_cluster(trial: &mut Experiment, object: Object) {
    let namespace = &object.meta().namespace;
    if namespace.is_empty() {
        trial.plan.workload.insert(0, Arc::new(object));
    } else if is_used_from_the_start(&trial.plan, namespace) {
        trial.plan.workload.push(Arc::new(object));
    } else {
        create_first(trial, object);
    }
}

/// A new budget is applied with its workload. Before that, its namespace may not exist.
pub(crate) fn add_with_workload(plan: &mut Plan, budget: Arc<Object>) {
    if !is_used_from_the_start(plan, &budget.meta().namespace) {
        for step in &mut plan.steps {
            if let Action::Apply(objects) = &mut step.action
                && objects.iter().any(|workload| budget.covers(workload))
            {
                return objects.push(budget);
            }
        }
    }
    plan.workload.push(budget);
}

/// Any other namespace may only come with a step.
fn is_used_from_the_start(plan: &Plan, namespace: &str) -> bool {
    let imported = plan.imported.iter().flat_map(|imported| &imported.objects);
    namespace == "default" || imported.chain(&plan.workload).any(|object| *object.meta().namespace == *namespace)
}

/// Creates an object before the changes.
fn create_first(trial: &mut Experiment, object: Object) {
    trial.insert(0, "follow the advice", vec![Action::Apply(vec![Arc::new(object)])]);
}
