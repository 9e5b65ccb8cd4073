//! Finds the workloads whose later pods have no node, after nodes were cordoned, tainted or given
//! another size. These changes end no pod, so a run shows nothing of it.

use std::sync::Arc;

use clustersim_analysis::model::path_name;
use clustersim_base::words::{count, some_of};
use clustersim_base::{Name, SortedSet};
use clustersim_objects::{Key, Kind, Meta, Object, Pod, TaintEffect};
use clustersim_simulator::engine::plan::Action;

use super::later::{follow_up, kill, next_pod};
use super::{Class, Explanation, Finding, Risk};
use crate::room::Room;
use crate::run::ObservedRun;

pub fn judge(run: &ObservedRun) -> Vec<Finding> {
    let closed = closed_nodes(run);
    let resizes = |action: &Action| matches!(action, Action::ReplaceNodes(_));
    let is_resized = run.experiment.question.node_size.is_some() && run.actions().any(resizes);
    if closed.is_empty() && !is_resized {
        return Vec::new();
    }
    let room = Room::new(run.observer(), &run.experiment.plan.timings.scheduler);
    let before = run.before.values().map(|stored| &stored.object).filter(|it| it.kind() == Kind::Node);
    let added = room.nodes.iter().filter(|node| run.old(&node.key()).is_none());
    let open: Vec<Arc<Object>> = before.chain(added).cloned().collect();
    let unplaced = |pods: &[&Pod], nodes| if pods.is_empty() { 0 } else { room.unplaced(pods, nodes).len() };
    let stranded = |pods: &[&Pod]| match unplaced(pods, &room.nodes[..]) {
        0 => 0,
        now => now.saturating_sub(unplaced(pods, &open[..])),
    };
    let workloads = run.workloads().chain(run.all(Kind::CronJob));
    let found = workloads.filter_map(|(key, it)| Some((key, without_node(run, key, it, &closed, &stranded)?)));
    match run.experiment.plan.is_autoscaled() && !run.experiment.is_trial {
        true => despite_autoscaler(run, found.collect(), &closed),
        false => found.map(|(_, finding)| finding).collect(),
    }
}

/// Creates the later pods in a further run, and keeps the findings about those that get no new
/// node either.
fn despite_autoscaler(run: &ObservedRun, found: Vec<(&Key, Finding)>, closed: &SortedSet<&Name>) -> Vec<Finding> {
    let test = |key: &Key| -> Option<(Vec<Action>, Key)> {
        if key.kind() == Kind::CronJob {
            return next_pod(run, key, run.object(key)?).map(|(action, job)| (vec![action], job));
        }
        let pods = run.pods(key).filter(|pod| pod.node.as_ref().is_some_and(|node| closed.contains(node)));
        let mut actions: Vec<Action> = pods.map(kill).collect();
        actions.extend(actions.is_empty().then(|| Action::Scale { key: key.clone(), replicas: 1 }));
        key.kind().is_scalable().then(|| (actions, key.clone()))
    };
    let actions: Vec<Action> = found.iter().filter_map(|(key, _)| test(key)).flat_map(|it| it.0).collect();
    let later = follow_up(run, "replace a pod", &actions, true).ok();
    let judged = |(key, finding): (&Key, Finding)| {
        let Some((later, (_, shown_by))) = later.as_ref().zip(test(key)) else { return Some(finding) };
        let lacking = later.iter().find(|it| it.lacks_pods_of(&shown_by))?.clone();
        let (class, remedy) = (lacking.class.max(Class::Latent), lacking.instead.clone().map(Into::into));
        let Finding { cause, instead, name, label, .. } = lacking;
        Some(Finding { class, remedy, cause, instead, name, label, ..finding }.called(Risk::NEXT_POD).about(key))
    };
    found.into_iter().filter_map(judged).collect()
}

/// The nodes that the changes have cordoned or tainted, and not drained.
fn closed_nodes<'r>(run: &'r ObservedRun) -> SortedSet<&'r Name> {
    let mut closed = SortedSet::new();
    for action in run.actions() {
        if let Action::Cordon { node } = action {
            closed.insert(node);
        } else if let Action::Taint(change) = action {
            closed.extend((!change.remove).then_some(&change.node));
        }
    }
    // A drain of several nodes cordons them first. Its run shows where their pods go.
    for action in run.experiment.actions() {
        if let Action::Drain(drain) = action {
            closed.remove(&drain.node);
        }
    }
    closed
}

/// `stranded` counts the pods whose successors have a node only without the changes.
fn without_node(
    run: &ObservedRun,
    key: &Key,
    object: &Object,
    closed: &SortedSet<&Name>,
    stranded: &dyn Fn(&[&Pod]) -> usize,
) -> Option<Finding> {
    let (name, all): (_, Vec<&Pod>) = (path_name(key), run.pods(key).filter(|it| it.is_active()).collect());
    let is_closed = |pod: &&Pod| pod.node.as_ref().is_some_and(|node| closed.contains(node));
    let pods: Vec<&Pod> = all.iter().copied().filter(is_closed).collect();
    let nodes: SortedSet<String> = pods.iter().filter_map(|pod| Some(pod.node.as_ref()?.to_string())).collect();
    let (nodes, mut class) = (some_of(nodes.into_iter()), Class::Latent);
    let (summary, why) = if key.kind().has_pod_per_node() {
        let was_evicted = run.touched.contains_key(key) && !run.written.contains(key);
        let lacking = pods.iter().filter(|pod| is_kept_out(run, pod)).count();
        let summary = match lacking {
            0 if was_evicted && run.tally(key).wanted == 0 => format!("{name} has no node any more"),
            0 => return None,
            _ => format!("{name} gets no new pod on {nodes}"),
        };
        // To keep DaemonSets away from some nodes is a usual purpose of a taint.
        if lacking < all.len() {
            class = Class::Dip;
        }
        (summary, Explanation::new("it does not tolerate the taint").instead("give it a toleration first"))
    } else if all.is_empty() {
        let meta = Meta { namespace: key.namespace().into(), name: key.name().into(), ..Meta::default() };
        let mut pod = Object::Pod(object.workload()?.template.pod(meta));
        pod.set_defaults();
        (stranded(&[pod.as_pod()?]) > 0).then_some(())?;
        let why = Explanation::new("it runs no pod now, and no node that takes new pods suits it");
        (format!("the next pod of {name} will find no node"), with_more_nodes(run, why))
    } else {
        let lacking = Some(stranded(&pods)).filter(|lacking| *lacking > 0)?;
        let cause = format!(
            "it keeps running on {nodes}, but no other node can take it after a restart, a rollout or an eviction"
        );
        let summary = format!("{name} will have no node for {lacking} of its {}", count(all.len(), "pod"));
        (summary, with_more_nodes(run, Explanation::new(cause)))
    };
    Some(Finding::of_workload(class, key, summary, why))
}

/// Whether the node of a pod has got a taint that would keep its successor away.
fn is_kept_out(run: &ObservedRun, pod: &Pod) -> bool {
    let node = pod.node.as_ref().and_then(|node| run.node(node));
    let taints = node.into_iter().flat_map(|node| node.spec.taints.iter().map(move |taint| (node, taint)));
    let mut taints = taints.filter(|(_, taint)| taint.effect == TaintEffect::NoSchedule);
    taints.any(|(node, taint)| {
        let sets = |action: &Action| {
            matches!(action, Action::Taint(it) if it.node == node.meta.name && it.taint.key == taint.key)
        };
        run.actions().any(sets) && !pod.spec.tolerates(taint)
    })
}

fn with_more_nodes(run: &ObservedRun, why: Explanation) -> Explanation {
    let cordons = run.actions().any(|action| matches!(action, Action::Cordon { .. }));
    let taints = run.actions().any(|action| matches!(action, Action::Taint(_)));
    match &run.experiment.knowledge.node_autoscaler {
        Some(autoscaler) if cordons || taints => why.unsure(&format!("{autoscaler} may add a node")),
        _ if taints => why.instead("give it a toleration first, or other nodes that it may use"),
        _ if cordons => why.instead("keep the cordon short, or first give it other nodes that it may use"),
        _ => why.instead("choose a larger node size"),
    }
}
