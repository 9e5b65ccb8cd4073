//! Lists the conditions that the verdict about these changes takes for granted. Those that the
//! inputs can contradict come from `premises`, with their rules.

use clustersim_analysis::model::path_name;
use clustersim_base::words::span_rounded_up as span;
use clustersim_base::{Duration, SortedSet};
use clustersim_objects::imported::{REDACTED, UNHEALTHY};
use clustersim_objects::{Key, Object, Pod};
use clustersim_simulator::engine::plan::{Action, NodePlan};

use super::autoscaled::unknown::about_autoscalers;
use super::masked::{masked_annotations, masked_objects};
use super::premises::{access, load, next_runs, routes, selections, settings, storage};
use super::{arrival, control_plane, fields, removals, webhooks};
use crate::Assumption;
use crate::assumption::Premise;
use crate::change::nodes::{node, size, sizes_and_zones};
use crate::run::alone::Alone;
use crate::run::simulation::WARM_UP;
use crate::run::{ObservedRun, state};

/// What is assumed about the cluster of plain manifests, and about new nodes.
fn about_nodes(run: &ObservedRun) -> Vec<String> {
    let (plan, question) = (&run.experiment.plan, &run.experiment.question);
    let mut all: Vec<String> = question.manifests.iter().flat_map(|it| it.assumptions.clone()).collect();
    all.extend(run.experiment.inputs.all.iter().flat_map(|input| input.assumptions.clone()));
    all.extend(run.refused_base.iter().map(|it| format!("the refused part of the base is not in use: {}", it.reason)));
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

pub fn all(run: &ObservedRun, alone: Option<&Alone>) -> Vec<Premise> {
    let plain = |all: Vec<String>| all.into_iter().map(|sentence| Premise::given(Assumption::from(sentence)));
    let mut all: Vec<Premise> = plain([about_nodes(run), about_autoscalers(run, alone)].concat()).collect();
    all.push(load::remaining_pods(run));
    all.extend(plain(about_the_run(run)));
    all.extend(about_objects(run));
    let judged = [
        removals::assumptions,
        arrival::assumptions,
        fields::assumptions,
        webhooks::assumptions,
        super::calls::assumptions,
        super::commands::assumptions,
    ];
    all.extend(judged.iter().flat_map(|judge| judge(run)).map(Premise::given));
    all
}

fn about_the_run(run: &ObservedRun) -> Vec<String> {
    let (experiment, mut all) = (run.experiment, Vec::new());
    let (traffic, ends) = (&experiment.plan.traffic, run.touched.values().any(|it| !it.ended.is_empty()));
    if ends && experiment.lacks("PodDisruptionBudget") {
        all.push("no workload has a PodDisruptionBudget that the dump lacks".to_owned());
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

fn about_objects(run: &ObservedRun) -> Vec<Premise> {
    let plan = &run.experiment.plan;
    let is_timed = |key: &Key| {
        let own = run.behaviour(key);
        // An import writes an entry for each workload, with or without a time.
        own.is_some_and(|own| plan.imported.is_none() || own.ready_after.mean() > Duration::ZERO)
    };
    let ended = |is_meant: &dyn Fn(&Pod) -> bool| -> Vec<String> {
        let hit = |key: &&Key| run.ended_pods(key).any(is_meant);
        run.starting().filter(hit).map(path_name).collect()
    };
    let has_local_data = |pod: &Pod| pod.spec.volumes.iter().any(|it| it.rest.get("emptyDir").is_some());
    let is_gone = |key: &&Key| run.get(key).is_none();
    let had_finalizers = |key: &&Key| run.experiment.knowledge.finalizers_removed.iter().any(|it| it.is(key));
    let changed = || run.written.iter().filter(|key| !is_gone(key));
    let is_untried = |key: &&Key| {
        let is_updated = |new: &Object| run.old(key).is_none_or(|old| !state::same_template(old, new));
        run.get(key).is_some_and(|new| new.kind().has_rollouts() && is_updated(new))
            && !run.goals.contains(*key)
            && run.touched.get(*key).is_none_or(|touched| touched.created == 0)
    };
    let untried = changed().filter(is_untried).map(path_name);
    let finalized = run.before.keys().filter(is_gone).filter(had_finalizers);
    let untimed = run.starting().filter(|key| !is_timed(key));
    let masked = masked_objects(run).into_iter().chain(masked_annotations(run).into_iter().map(|(key, _)| key));
    let masked_commands = ended(&|pod| {
        let containers = pod.spec.init_containers.iter().chain(&pod.spec.containers);
        let mut words = containers.flat_map(|container| [container.rest.get("command"), container.rest.get("args")]);
        words.any(|words| words.is_some_and(|words| words[0] == REDACTED))
    });
    let has_recovered = |pod: &Pod| {
        let mut pods = run.owners.get(&pod.key()).into_iter().flat_map(|workload| run.pods(workload));
        pods.any(|new| new.is_ready() && run.old(&new.key()).is_none_or(|old| old.meta().uid != new.meta.uid))
    };
    let (masked, unhealthy) = (
        masked.map(|key| path_name(&key)),
        ended(&|pod| pod.meta.annotation(UNHEALTHY).is_some() && has_recovered(pod)),
    );
    let given = |template: &str, names: Vec<String>| Premise::given(Assumption::naming(template, names));
    vec![
        given("the new template of {} works: the change creates no pod of it", untried.collect()),
        storage::deleted_claims(run),
        storage::uses(run),
        given("the finalizers of {} don't delay the deletion", finalized.map(Key::to_string).collect()),
        next_runs::jobs(run),
        next_runs::roll_outs(run),
        settings::images(run),
        given("containers of {} need no time to start", untimed.map(path_name).collect()),
        given("masked values in {} equal those of the manifests (--base shows changes)", masked.collect()),
        given("the masked commands of {} work in new pods", masked_commands),
        settings::of_files(run),
        settings::of_workloads(run),
        routes::served(run),
        access::accounts(run),
        access::only_wider(run),
        selections::relabelled(run),
        load::autoscalers(run),
        given("{} can lose the data in emptyDir volumes", ended(&has_local_data)),
        given("the new pods of {} work, although they replace pods that were not ready in the dump", unhealthy),
    ]
}
