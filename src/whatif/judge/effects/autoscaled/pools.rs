//! Judges changes of the autoscalers themselves: `--consolidate`, NodePools and settings.

use clustersim_autoscalers::catalog::NODE_POOL;
use clustersim_autoscalers::karpenter::{NodeClass, NodePool, is_of_provider};
use clustersim_base::Name;
use clustersim_base::words::{count, span_rounded_up as span};
use clustersim_objects::{Key, Kind, Node, Object};
use clustersim_protocol::wire::scaling::{Blocker, Stay};
use clustersim_simulator::engine::plan::Action;
use clustersim_simulator::engine::remedy::Remedy;

use super::gaps::{self, offers_of};
use super::unknown::{FEW_TYPES, troubled_pool};
use crate::judge::effects::later::{failed_separate_tests, next_pod};
use crate::judge::{Class, Explanation, Finding, Risk, Runs};
use crate::run::ObservedRun;
use crate::run::watch::next_look;

/// The resource whose limit leaves no room for one more node like the smallest of these.
fn exhausted<'p>(pool: &'p NodePool, nodes: &[&Node]) -> Option<&'p Name> {
    let usage: Vec<Vec<i64>> = nodes.iter().map(|node| pool.usage(&node.status.capacity)).collect();
    let is_reached = |at: &usize| {
        let used = || usage.iter().map(|node| node[*at]);
        used().chain(used().min().or(Some(1))).fold(0, i64::saturating_add) > pool.limits[*at].1.milli_value()
    };
    (0..pool.limits.len()).find(is_reached).map(|at| &pool.limits[at].0)
}

pub fn judge(&Runs { run, alone, .. }: &Runs) -> Vec<Finding> {
    let mut found = Vec::new();
    let has_new_class = |pool: &Object| {
        let mut classes = run.written.iter().filter(|key| NodePool::of(pool).is_some_and(|it| it.refers_to(key)));
        classes.any(|key| {
            let [old, new] = [run.old(key), run.get(key)].map(|it| it.and_then(NodeClass::of));
            old.zip(new).is_some_and(|(old, new)| new.has_drifted(&old))
        })
    };
    let drifting: Vec<&Key> =
        run.all(Kind::node_pool()).filter(|(_, it)| has_new_class(it)).map(|(key, _)| key).collect();
    let pools = run.written.iter().filter(|key| key.kind() == Kind::node_pool() && !drifting.contains(key));
    for key in pools.chain(drifting.iter().copied()).filter(|_| run.experiment.plan.has_karpenter()) {
        let [old, new] = [run.old(key), run.get(key)].map(|it| it.and_then(NodePool::of));
        let nodes = run.all(Kind::Node).filter_map(|(_, node)| node.as_node());
        let nodes: Vec<&Node> =
            nodes.filter(|it| it.meta.label(NODE_POOL).is_some_and(|it| it == key.name())).collect();
        let is_outdated = |node: &&Node| match (&old, &new) {
            (_, None) => true,
            (Some(old), Some(new)) => {
                run.old(&Key::node(&node.meta.name)).is_some()
                    && (drifting.contains(&key) || new.has_drifted(old, &node.meta.labels))
            }
            (None, Some(_)) => false,
        };
        found.extend(outdated_nodes(run, key, &nodes.iter().copied().filter(is_outdated).collect::<Vec<_>>()));
        let Some(new) = new else { continue };
        found.extend(unknown_template(run, key, old.as_ref(), &new));
        found.extend(unmet_requirement(run, key, old.as_ref(), &new));
        let Some(old) = old else { continue };
        if let Some(resource) = exhausted(&new, &nodes).filter(|_| exhausted(&old, &nodes).is_none()) {
            let cause = match nodes.len() {
                0 => format!("any node would exceed limits.{resource}"),
                all => format!("another node like its {} would exceed limits.{resource}", count(all, "node")),
            };
            let why = Explanation::new(cause).instead("leave room for one more node");
            found.push(
                Finding::new(Class::Latent, key, format!("{key} can't grow from now on"), why).called(Risk::NoGrowth),
            );
        }
    }
    found.extend(deferred_removals(run));
    found.extend(gaps::judge(run));
    found.extend(troubled_pool(run, alone));
    found.extend(absent_node_autoscaler(run));
    found.extend(idle_workloads(run));
    found
}

/// The nodes that a changed or deleted NodePool should have lost.
fn outdated_nodes(run: &ObservedRun, pool: &Key, nodes: &[&Node]) -> Option<Finding> {
    let summary = format!("{pool} keeps {}", count(nodes.first().map(|_| nodes.len())?, "outdated node"));
    let stays = nodes.iter().filter_map(|it| Some((&it.meta.name, &run.watch.stays.get(&it.meta.name)?.1)));
    let is_queued = |why: &Stay| matches!(why, Stay::Queued | Stay::NodeBudget { allowed: 1.. });
    let stay = stays.min_by_key(|(_, why)| is_queued(why));
    let cause = stay.map(|(node, why)| format!("{node} stays: {why}")).unwrap_or_default();
    let instead = match stay.map(|(_, why)| why) {
        _ if !run.is_steady => Some(Remedy::MoreTime),
        Some(Stay::Pod { blocker: Blocker::Budget(budget), .. }) => {
            Some(Remedy::RelaxBudget { budget: budget.clone() })
        }
        Some(Stay::Pod { .. }) => Some("move that pod yourself".into()),
        Some(Stay::NoRoom { .. }) => Some("let the NodePool allow a new node for that pod".into()),
        Some(Stay::NodeBudget { .. }) => Some("let the budgets of the NodePool allow a disruption".into()),
        _ => None,
    };
    let why = match Explanation::new(cause) {
        why if lacks_types(run, pool) => why.unsure(FEW_TYPES).instead("add types with --set cloud.prices=FILE"),
        why => Explanation { instead, ..why },
    };
    Some(Finding::new(Class::Blocked, pool, summary, why))
}

/// Whether a NodePool asks for instance types that only the real cloud may have.
fn lacks_types(run: &ObservedRun, pool: &Key) -> bool {
    let pool = run.get(pool).and_then(NodePool::of);
    pool.and_then(|pool| offers_of(run, &pool)?.conflict).is_some_and(|label| is_of_provider(&label))
}

/// A new requirement that no instance type meets, or whose label the types don't have.
fn unmet_requirement(run: &ObservedRun, key: &Key, old: Option<&NodePool>, new: &NodePool) -> Option<Finding> {
    let offers = offers_of(run, new)?;
    if let Some(label) = offers.conflict.filter(|_| old.and_then(|old| offers_of(run, old)?.conflict).is_none()) {
        let why = Explanation::new(format!("no instance type meets its requirements for {label}"));
        let why = if is_of_provider(&label) { why.unsure(FEW_TYPES) } else { why };
        return Some(Finding::new(Class::Latent, key, format!("{key} can order no node"), why).called(Risk::NoGrowth));
    }
    let mut added = new.requirements.iter().filter(|it| old.is_none_or(|old| !old.requirements.contains(it)));
    let label = &added.find(|it| is_of_provider(&it.key) && offers.own_labels.contains(&it.key))?.key;
    let why = Explanation::new(format!("the simulated instance types have no label {label}"))
        .instead("ask with a list of types or families in its place");
    Some(
        Finding::unknown(Risk::Field, key, format!("which nodes {key} allows is not known"), why)
            .detailed("requirements")
            .named("requirements"),
    )
}

/// The workloads that have no pod now, and whose next one needs a NodePool as it was.
fn idle_workloads(run: &ObservedRun) -> Vec<Finding> {
    let is_changed = |key: &Key| key.kind().is_read_by_karpenter() && run.old(key).is_some();
    if run.experiment.is_trial || !run.written.iter().any(is_changed) {
        return Vec::new();
    }
    let idle = run.workloads().filter(|(key, it)| key.kind().is_scalable() && it.pods() == 0);
    let idle = idle.map(|(key, _)| (key, (Action::Scale { key: key.clone(), replicas: 1 }, key.clone())));
    let jobs = run.all(Kind::CronJob).filter_map(|(key, it)| Some((key, next_pod(run, key, it)?)));
    failed_separate_tests(run, "start a pod", idle.chain(jobs).collect())
}

/// A question about the autoscaler has no answer while that is down.
fn absent_node_autoscaler(run: &ObservedRun) -> Option<Finding> {
    let mut stays = run.watch.stays.values().filter(|_| run.is_about_pools());
    let (_, why) = stays.find(|(_, why)| matches!(why, Stay::AutoscalerDown(_)))?;
    let why = Explanation::new(why.to_string()).instead("start it first, with --scale");
    Some(Finding::new(Class::Blocked, "autoscaler", "the autoscaler does not run".to_owned(), why))
}

/// The nodes whose fate the autoscaler decides only after the end of the run.
fn deferred_removals(run: &ObservedRun) -> Option<Finding> {
    let is_deferred = |(node, (_, why)): &(&Name, &(_, Stay))| {
        let pool = run.node(node).and_then(|node| node.meta.label(NODE_POOL));
        let pool = pool.map(|name| Key::new(Kind::node_pool(), "", name));
        let is_asked = run.experiment.consolidates() || pool.as_ref().is_some_and(|it| run.written.contains(it));
        is_asked && next_look(run.observer(), node, why, run.now()).is_some()
    };
    let (node, (_, why)) = run.watch.stays.iter().find(is_deferred).filter(|_| run.is_steady)?;
    let summary = format!("the autoscaler may remove nodes after the limit of {}", span(run.experiment.question.limit));
    let why = Explanation::new(format!("{node} stays: {why}")).instead("give it more time with --until");
    Some(Finding::unknown(Risk::NodeAutoscaler, "later-removals", summary, why).detailed("later-removals"))
}

/// A part of a NodePool whose effect is not simulated.
fn unknown_template(run: &ObservedRun, key: &Key, old: Option<&NodePool>, new: &NodePool) -> Option<Finding> {
    let (before, now) = (old.map(|it| &it.template), &new.template);
    let lacks_class = || offers_of(run, new).is_none_or(|offers| offers.class.is_none());
    let (field, cause) = if before.is_some_and(|it| it.node_class != now.node_class) && lacks_class() {
        ("nodeClassRef", "the cluster and the changes lack this node class")
    } else if now.startup_taints.iter().any(|taint| before.is_none_or(|it| !it.startup_taints.contains(taint))) {
        ("startupTaints", "a new node takes no pods unless some program removes these taints")
    } else if new.is_static {
        ("replicas", "static NodePools are not simulated")
    } else {
        return None;
    };
    let summary = format!("the effect of {field} in {key} is not known");
    Some(Finding::unknown(Risk::Field, key, summary, cause).detailed(field).named(field))
}
