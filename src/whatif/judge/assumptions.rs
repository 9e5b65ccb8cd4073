//! Finds the conditions that the verdict about these changes takes for granted.

use clustersim_base::words::span_rounded_up as span;
use clustersim_base::{Duration, Name, SortedSet};
use clustersim_objects::imported::{REDACTED, UNHEALTHY};
use clustersim_objects::{Key, Kind, Object, Pod};
use clustersim_report::model::path_name;
use clustersim_simulator::engine::plan::{Action, NodePlan};

use super::autoscaled::unknown::about_autoscalers;
use super::masked::{masked_annotations, masked_objects};
use super::{arrival, control_plane, fields, webhooks};
use crate::Assumption;
use crate::change::nodes::{node, size, sizes_and_zones};
use crate::run::alone::Alone;
use crate::run::simulation::WARM_UP;
use crate::run::{ObservedRun, state};

/// What is assumed about the cluster of plain manifests, and about new nodes.
fn about_nodes(run: &ObservedRun) -> Vec<String> {
    let (plan, question) = (&run.experiment.plan, &run.experiment.question);
    let mut all: Vec<String> = question.manifests.iter().flat_map(|it| it.assumptions.clone()).collect();
    all.extend(run.experiment.inputs.all.iter().flat_map(|input| input.assumptions.clone()));
    let mut has_added = false;
    for action in run.actions() {
        let delay = span(action.provisioning());
        if let Action::AddNodes(addition) = action {
            let nodes: Vec<&NodePlan> = addition.nodes.iter().map(|(id, _)| node(plan, *id)).collect();
            let sizes = sizes_and_zones(plan, &nodes);
            all.push(format!("added nodes have the labels and taints of their pool and {sizes}, and start in {delay}"));
            has_added = true;
        } else if let Action::ReplaceNodes(replacement) = action {
            let sizes: SortedSet<String> = replacement.pairs.iter().map(|it| size(node(plan, it.new))).collect();
            all.push(match question.node_size {
                None => format!("each new node has the zone, labels, taints and size of the old one, and starts in {delay}"),
                Some(_) => format!(
                    "each new node has the zone, labels and taints of the old one and {} for pods, and starts in {delay}",
                    sizes.into_iter().collect::<Vec<_>>().join(" or ")
                ),
            });
        } else if has_added && matches!(action, Action::Cordon { .. } | Action::Drain(_) | Action::Taint(_)) {
            all.push("a selector leaves out the added nodes, unless it matches only those".to_owned());
        }
    }
    if question.node_size.is_some() && plan.imported.is_some() {
        all.push("new nodes reserve as much for the system as the old ones, and have another instance type".to_owned());
    }
    all
}

pub fn all(run: &ObservedRun, alone: Option<&Alone>) -> Vec<Assumption> {
    let general = about_the_run(run, alone).into_iter().map(Assumption::from);
    let named = about_objects(run).into_iter().flatten();
    [general.chain(named).collect(), arrival::assumptions(run), fields::assumptions(run), webhooks::assumptions(run)]
        .concat()
}

fn about_the_run(run: &ObservedRun, alone: Option<&Alone>) -> Vec<String> {
    let (experiment, mut all) = (run.experiment, about_nodes(run));
    all.extend(about_autoscalers(run, alone));
    let (traffic, ends) = (&experiment.plan.traffic, run.touched.values().any(|it| !it.ended.is_empty()));
    if ends && (traffic.is_empty() || traffic.iter().any(|source| !source.has_capacity)) {
        all.push("the remaining pods can carry the load".to_owned());
    }
    if ends && experiment.lacks("PodDisruptionBudget") {
        all.push("no workload has a disruption budget that the dump lacks".to_owned());
    }
    if !run.lost_nodes.is_empty() {
        let who = if experiment.plan.is_autoscaled() { "only the autoscaler" } else { "nothing" };
        all.push(format!("lost nodes don't return, and {who} deletes their Node objects"));
        if experiment.plan.imported.is_some() && control_plane::stopped(run).is_none() {
            all.push("the control plane keeps working while it has most of its nodes".to_owned());
        }
    }
    if experiment.own_end.is_some() {
        all.push("the scenario's own faults and steps happen in both runs".to_owned());
    }
    if !run.was_steady {
        all.push(format!("the change begins although the cluster is not steady after {}", span(WARM_UP)));
    }
    if let Some(source) = traffic.first().filter(|_| experiment.has_test_traffic) {
        let rate = source.rate_milli as f64 / 1000.0;
        all.push(format!("test traffic of {rate}/s to each Service, without retries"));
    }
    all
}

fn about_objects(run: &ObservedRun) -> [Option<Assumption>; 13] {
    let plan = &run.experiment.plan;

    let known = run.before.values().flat_map(|stored| state::containers(&stored.object));
    let known: SortedSet<&Name> = known.map(|container| &container.image).collect();
    let used = run.written.iter().filter_map(|key| run.get(key)).flat_map(state::containers).map(|it| &it.image);
    let new_images = used.filter(|image| !known.contains(*image) && !plan.images.is_missing(image));
    let new_images = new_images.filter(|image| !run.experiment.bad_images.iter().any(|bad| bad.image == **image));
    let is_timed = |key: &Key| {
        let own = run.behaviour(key);
        // An import writes an entry for each workload, with or without a time.
        own.is_some_and(|own| plan.imported.is_none() || own.ready_after.mean() > Duration::ZERO)
    };
    let applied: SortedSet<Key> = run.applied().map(Object::key).collect();
    let base = run.experiment.base_objects();
    let stored = run.written.iter().filter(|key| matches!(run.object(key), Some(Object::Data(_))));
    let stored = stored.filter(|key| ["ConfigMap", "Secret", "ServiceAccount", "Ingress"].contains(&key.kind().name()));
    let scaled =
        run.touched.keys().filter(|key| plan.imported.is_some() && state::autoscaler(run.observer(), key).is_some());
    let ended = |is_meant: &dyn Fn(&Pod) -> bool| -> SortedSet<String> {
        let hit = |key: &&Key| run.ended_pods(key).any(is_meant);
        run.starting().filter(hit).map(path_name).collect()
    };
    let has_local_data = |pod: &Pod| pod.spec.volumes.iter().any(|it| it.rest.get("emptyDir").is_some());
    let left = base.iter().filter(|key| !applied.is_empty() && !applied.contains(*key) && run.get(key).is_some());
    let is_gone = |key: &&Key| run.get(key).is_none();
    let had_finalizers = |key: &&Key| run.experiment.knowledge.finalizers_removed.iter().any(|it| it.is(key));
    let claims = run.before.keys().filter(|key| key.kind() == Kind::PersistentVolumeClaim);
    let changed = || run.written.iter().filter(|key| !is_gone(key));
    let is_untried = |key: &&Key| {
        let is_updated = |new: &Object| run.old(key).is_none_or(|old| !state::same_template(old, new));
        run.get(key).is_some_and(|new| new.kind().has_rollouts() && is_updated(new))
            && !run.goals.contains(*key)
            && run.touched.get(*key).is_none_or(|touched| touched.created == 0)
    };
    let (untried, cron_jobs) = (changed().filter(is_untried), changed().filter(|key| key.kind() == Kind::CronJob));
    let finalized = run.before.keys().filter(is_gone).filter(had_finalizers);
    let untimed = run.starting().filter(|key| !is_timed(key));
    let masked = masked_objects(run).into_iter().chain(masked_annotations(run).into_iter().map(|(key, _)| key));
    let masked_commands = ended(&|pod| {
        let containers = pod.spec.init_containers.iter().chain(&pod.spec.containers);
        let mut words = containers.flat_map(|container| [container.rest.get("command"), container.rest.get("args")]);
        words.any(|words| words.is_some_and(|words| words[0] == REDACTED))
    });
    let (masked, unhealthy) =
        (masked.map(|key| path_name(&key)), ended(&|pod| pod.meta.annotation(UNHEALTHY).is_some()));
    [
        Assumption::naming("the new template of {} works: the change creates no pod of it", untried.map(path_name)),
        Assumption::naming("the data of the deleted claims {} is not needed", claims.filter(is_gone).map(path_name)),
        Assumption::naming("the finalizers of {} don't delay the deletion", finalized),
        Assumption::naming("later Jobs of {} succeed: only their start is simulated", cron_jobs.map(path_name)),
        Assumption::naming("each new image exists, and starts as fast as the old one: {}", new_images),
        Assumption::naming("containers of {} need no time to start", untimed.map(path_name)),
        Assumption::naming("masked values in {} equal those of the manifests (--base shows changes)", masked),
        Assumption::naming("the masked commands of {} work in new pods", masked_commands),
        Assumption::naming("no program fails because of the change of {}", stored),
        Assumption::naming("the load of {} makes no autoscaler act", scaled.map(path_name)),
        Assumption::naming("{} can lose the data in emptyDir volumes", ended(&has_local_data)),
        Assumption::naming(
            "the successors of unhealthy pods of {} start normally, if their image can be pulled",
            unhealthy,
        ),
        Assumption::naming("nothing prunes {}, which only the base has (--delete does)", left),
    ]
}
