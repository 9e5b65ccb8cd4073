//! The measures, and the remedies for the causes that keep nodes.
//!
//! A PodDisruptionBudget gets `maxUnavailable: 1`. A NodePool gets `WhenEmptyOrUnderutilized` after
//! 1m, or a budget of 10%. Karpenter gets `preferencePolicy: Ignore` or `SpotToSpotConsolidation`.
//! The Cluster Autoscaler gets its default delays, a higher utilization threshold, lower minimum
//! sizes, or the flags and annotations that allow evictions.

use std::sync::Arc;

use crate::advice::fix::{Fix, RowName};
use clustersim_analysis::model::path_name;
use clustersim_autoscalers::cluster_autoscaler;
use clustersim_autoscalers::karpenter::NodePool;
use clustersim_base::words::some_of;
use clustersim_base::{Duration, Name, Order};
use clustersim_clients::operator::in_template;
use clustersim_objects::{Key, Kind, Object};
use clustersim_simulator::engine::plan::{Action, Plan};
use serde_json::{Value, json};

use super::{machines, requests};
use crate::advice;
use crate::change::experiment::Experiment;
use crate::run::keepers::{Keeper, SAFE_TO_EVICT, protections};

/// The raised utilization threshold (our choice). A node still goes only if its pods fit elsewhere.
const THRESHOLD: f64 = 0.9;
/// The default of the Cluster Autoscaler's waits.
const USUAL_WAIT: Duration = Duration::from_secs(600);

/// A way to pay less. A run with several takes them in this order.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Measure {
    Karpenter,
    Release(Keeper),
    Requests,
    Spot,
}

/// A measure in words.
pub struct Step {
    pub remedy: String,
    pub notes: Vec<String>,
    /// Whether it rests on usage that may have missed the peaks.
    pub may_miss_peaks: bool,
}

impl Step {
    pub fn new(remedy: String, notes: Vec<String>) -> Step {
        Step { remedy, notes, may_miss_peaks: false }
    }
}

impl Measure {
    /// The measures that are tried in every cluster.
    pub const GENERAL: [Measure; 3] = [Measure::Requests, Measure::Karpenter, Measure::Spot];

    pub fn kind(&self) -> &'static str {
        match self {
            Measure::Release(_) => "keeper",
            Measure::Requests => "requests",
            Measure::Karpenter => "karpenter",
            Measure::Spot => "spot",
        }
    }

    /// Whether it alters how the cluster gets machines, even if no node comes or goes.
    pub fn changes_machines(&self) -> bool {
        matches!(self, Measure::Karpenter | Measure::Release(Keeper::Unscaled))
    }

    pub fn title(&self) -> String {
        let keeper = match self {
            Measure::Release(keeper) => keeper,
            Measure::Requests => return "size requests from usage".to_owned(),
            Measure::Karpenter => return "move node groups to Karpenter".to_owned(),
            Measure::Spot => return "use spot nodes".to_owned(),
        };
        let title = match keeper {
            Keeper::Budget(budget) => &format!("relax the PodDisruptionBudget {}", path_name(budget)),
            Keeper::PodAnnotation => "unprotect annotated pods",
            Keeper::NodeAnnotation => "unprotect annotated nodes",
            Keeper::LocalStorage => "evict pods with local volumes",
            Keeper::SystemPods => "evict pods of kube-system",
            Keeper::CustomController => "evict pods of custom controllers",
            Keeper::BarePods => "evict pods without a controller",
            Keeper::Policy(pool) => &format!("let the NodePool {pool} consolidate"),
            Keeper::PoolBudget(pool) => &format!("open the budgets of the NodePool {pool}"),
            Keeper::SpotToSpot => "replace spot nodes by cheaper ones",
            Keeper::Preferences => "ignore the preferences of pods",
            Keeper::Minimum(group) => &format!("lower the minimum of {group}"),
            Keeper::Threshold => "raise the utilization threshold",
            Keeper::ScaleDown => "let the autoscaler scale down",
            Keeper::Unscaled => "autoscale the fixed pools",
            Keeper::Needed => "run fewer pods",
        };
        title.to_owned()
    }

    /// Changes a trial that starts from the objects of a running cluster. The error says why the
    /// measure does not apply, and the trial is then unchanged.
    pub fn take(&self, trial: &mut Experiment, margin: u64) -> Result<Step, String> {
        let (step, actions) = match self {
            Measure::Release(keeper) => {
                let is_minimum = matches!(keeper, Keeper::Minimum(_));
                let refusal = if is_minimum { "the system needs a node there" } else { "it can't be simulated" };
                let (remedy, actions) = release(keeper, &mut trial.plan).ok_or(refusal)?;
                (Step::new(remedy, Vec::new()), actions)
            }
            Measure::Requests => requests::size(trial, margin)?,
            Measure::Karpenter => machines::to_karpenter(&mut trial.plan)?,
            Measure::Spot => machines::to_spot(&mut trial.plan)?,
        };
        trial.insert(trial.changes.len(), &self.title(), actions);
        Ok(step)
    }
}

pub fn autoscalers(plan: &mut Plan) -> Option<&mut clustersim_autoscalers::Config> {
    Some(&mut Arc::make_mut(plan.cloud.as_mut()?).autoscalers)
}

fn groups(plan: &mut Plan) -> Option<&mut cluster_autoscaler::Config> {
    autoscalers(plan)?.groups.as_mut()
}

/// The patch of a NodePool's `disruption`.
fn disruption(pool: &Name, fields: Value) -> Vec<Action> {
    vec![Action::Patch {
        key: Key::new(Kind::node_pool(), "", pool),
        fields: json!({ "spec": { "disruption": fields } }),
    }]
}

/// Returns the remedy in words, and its actions. Settings of autoscalers are changed in the plan.
fn release(keeper: &Keeper, plan: &mut Plan) -> Option<(String, Vec<Action>)> {
    let flag = |text: &str| Some((format!("set {text} in the Cluster Autoscaler"), Vec::new()));
    match keeper {
        Keeper::Budget(budget) => advice::edit(plan, &Fix::new(RowName::RELAX_BUDGET, budget, 1))
            .then(|| (format!("let the PodDisruptionBudget {} allow one eviction", path_name(budget)), Vec::new())),
        Keeper::PodAnnotation => unprotect(plan, &|object| object.kind() != Kind::Node),
        Keeper::NodeAnnotation => unprotect(plan, &|object| object.kind() == Kind::Node),
        Keeper::BarePods => {
            let is_bare =
                |it: &&Object| it.as_pod().is_some_and(|pod| pod.is_active() && pod.meta.controller().is_none());
            let pods: Vec<Key> = plan.manifests().filter(is_bare).map(Object::key).collect();
            let words = format!("annotate {} with {SAFE_TO_EVICT}: \"true\"", some_of(pods.iter().map(path_name)));
            let fields = json!({ "metadata": { "annotations": { SAFE_TO_EVICT: "true" } } });
            Some((words, pods.into_iter().map(|key| Action::Patch { key, fields: fields.clone() }).collect()))
        }
        Keeper::LocalStorage => {
            groups(plan)?.skip_nodes_with_local_storage = false;
            flag("--skip-nodes-with-local-storage=false")
        }
        Keeper::SystemPods => {
            groups(plan)?.skip_nodes_with_system_pods = false;
            flag("--skip-nodes-with-system-pods=false")
        }
        Keeper::CustomController => {
            groups(plan)?.skip_nodes_with_custom_controller_pods = false;
            flag("--skip-nodes-with-custom-controller-pods=false")
        }
        Keeper::Threshold => {
            let raise = |threshold: &mut f64| *threshold = threshold.max(THRESHOLD);
            groups(plan)?.groups.iter_mut().for_each(|it| raise(&mut it.options.scale_down_utilization_threshold));
            flag(&format!("--scale-down-utilization-threshold={THRESHOLD}"))
        }
        Keeper::ScaleDown => {
            let config = groups(plan)?;
            config.scale_down_enabled = true;
            let waits = config.groups.iter_mut().map(|group| &mut group.options.scale_down_unneeded_time);
            let delays = [&mut config.scale_down_delay_after_add, &mut config.scale_down_delay_after_delete];
            waits.chain(delays).for_each(|wait| *wait = USUAL_WAIT.min(*wait));
            flag("--scale-down-enabled=true, and waits of at most 10m,")
        }
        Keeper::Minimum(name) => {
            let least = machines::least_size(plan, name);
            let group = groups(plan)?.groups.iter_mut().find(|group| group.name == *name && group.min > least)?;
            let old = std::mem::replace(&mut group.min, least);
            Some((format!("lower the minimum size of the node group {name} from {old} to {least}"), Vec::new()))
        }
        Keeper::Policy(pool) => {
            plan.manifests().filter_map(NodePool::of).find(|it| it.name == *pool)?;
            let words = format!("give the NodePool {pool} WhenEmptyOrUnderutilized, with consolidateAfter: 1m");
            let fields = json!({ "consolidationPolicy": "WhenEmptyOrUnderutilized", "consolidateAfter": "1m" });
            Some((words, disruption(pool, fields)))
        }
        Keeper::PoolBudget(pool) => {
            let words = format!("let the budgets of the NodePool {pool} allow 10% of its nodes at all times");
            Some((words, disruption(pool, json!({ "budgets": [{ "nodes": "10%" }] }))))
        }
        Keeper::SpotToSpot => {
            autoscalers(plan)?.pools.as_mut()?.spot_to_spot = true;
            Some(("turn on Karpenter's feature gate SpotToSpotConsolidation".to_owned(), Vec::new()))
        }
        Keeper::Preferences => {
            autoscalers(plan)?.pools.as_mut()?.ignores_preferences = true;
            Some(("set Karpenter's preferencePolicy to Ignore".to_owned(), Vec::new()))
        }
        Keeper::Unscaled => Some((machines::autoscale(plan)?, Vec::new())),
        Keeper::Needed => None,
    }
}

/// Removes the protecting annotations from these objects. A workload loses them in its template,
/// and so rolls out.
fn unprotect(plan: &Plan, is_meant: &dyn Fn(&Object) -> bool) -> Option<(String, Vec<Action>)> {
    let (mut names, mut annotations, mut actions) = (Vec::new(), Vec::new(), Vec::new());
    for object in plan.manifests().filter(|it| is_meant(it)) {
        let (key, template) = (object.key(), object.workload().filter(|_| object.kind().has_rollouts()));
        let rolls = template.is_some();
        let found = protections(template.map_or(&object.meta().annotations, |it| &it.template.meta.annotations));
        if found.is_empty()
            || !(rolls || object.as_pod().is_some_and(|pod| pod.is_active()) || key.kind() == Kind::Node)
        {
            continue;
        }
        let fields =
            json!({ "metadata": { "annotations": found.iter().map(|it| (*it, Value::Null)).collect::<Value>() } });
        let has_workload = object.meta().controller().is_some_and(|it| it.kind != "Job") && !rolls;
        names.extend((!has_workload).then(|| path_name(&key)));
        annotations.extend(found.into_iter().filter(|it| !annotations.contains(it)).collect::<Vec<_>>());
        actions.push(Action::Patch { fields: if rolls { in_template(&key, fields) } else { fields }, key });
    }
    // The roll-outs delete pods, so the pods themselves come first.
    actions.order_by_key(|action| matches!(action, Action::Patch { key, .. } if key.kind() != Kind::Pod));
    let names = if names.is_empty() { "the pods".to_owned() } else { some_of(names.into_iter()) };
    (!actions.is_empty()).then(|| (format!("remove {} from {names}", annotations.join(" and ")), actions))
}
