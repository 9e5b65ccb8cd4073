//! Lists what the verdict takes for granted about the nodes, the run and the pods that it replaces.

use clustersim_analysis::model::path_name;
use clustersim_base::words::span_rounded_up as span;
use clustersim_base::{Duration, SortedSet};
use clustersim_objects::imported::{REDACTED, UNHEALTHY};
use clustersim_objects::{Key, Object, Pod};
use clustersim_scenario::fitting::{size, sizes_and_zones};
use clustersim_simulator::engine::plan::{Action, NodePlan};

use super::autoscaled::unknown::about_autoscalers;
use super::{Runs, control_plane};
use crate::Assumption;
use crate::change::nodes::node;
use crate::judge::rules::calls::known;
use crate::judge::rules::load;
use crate::run::ObservedRun;
use crate::run::simulation::WARM_UP;
use crate::state;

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

pub fn about_the_cluster(&Runs { run, alone, .. }: &Runs) -> Vec<Assumption> {
    let all = [about_nodes(run), about_autoscalers(run, alone), about_the_run(run)];
    all.into_iter().flatten().map(Assumption::from).collect()
}

fn about_the_run(run: &ObservedRun) -> Vec<String> {
    let (experiment, mut all) = (run.experiment, Vec::new());
    let (traffic, ends) = (&experiment.plan.traffic, run.touched.values().any(|it| !it.ended.is_empty()));
    let has_unknown_load = traffic.is_empty() || traffic.iter().any(|source| !source.has_capacity);
    if ends && has_unknown_load && load::overloads(&run.edit()).is_empty() {
        all.push("the remaining pods can carry the load".to_owned());
    }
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

pub fn about_objects(run: &ObservedRun) -> Vec<Assumption> {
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
    let masked_commands = ended(&|pod| {
        let containers = pod.spec.init_containers.iter().chain(&pod.spec.containers);
        let mut words = containers.flat_map(|container| [container.rest.get("command"), container.rest.get("args")]);
        words.any(|words| words.is_some_and(|words| words[0] == REDACTED))
    });
    let has_recovered = |pod: &Pod| {
        let mut pods = run.owners.get(&pod.key()).into_iter().flat_map(|workload| run.pods(workload));
        pods.any(|new| new.is_ready() && run.old(&new.key()).is_none_or(|old| old.meta().uid != new.meta.uid))
    };
    let unhealthy = ended(&|pod| pod.meta.annotation(UNHEALTHY).is_some() && has_recovered(pod));
    let steady = run.touched.keys().filter(|key| load::has_steady_load(&run.edit(), key));
    let all: [(&str, Vec<String>); 7] = [
        ("the new template of {} works: the change creates no pod of it", untried.collect()),
        ("the finalizers of {} don't delay the deletion", finalized.map(Key::to_string).collect()),
        ("containers of {} need no time to start", untimed.map(path_name).collect()),
        ("the masked commands of {} work in new pods", masked_commands),
        (load::STEADY_LOAD, steady.map(path_name).collect()),
        ("{} can lose the data in emptyDir volumes", ended(&has_local_data)),
        ("the new pods of {} work, although they replace pods that were not ready in the dump", unhealthy),
    ];
    all.into_iter().filter_map(|(template, names)| Assumption::naming(template, names)).collect()
}

/// What is assumed about the load balancers in front of the entries that lose pods.
pub fn about_balancers(run: &ObservedRun) -> Vec<Assumption> {
    let (graph, balancers) = (&known(&run.edit()).graph, &run.experiment.plan.networking.balancers);
    let loses_pods = |entry: &&Key| {
        let mut workloads = graph.servers.get(*entry).into_iter().flatten();
        workloads.any(|it| run.touched.get(it).is_some_and(|it| !it.ended.is_empty()))
    };
    let named = |is_meant: &dyn Fn(&Key) -> bool| -> SortedSet<String> {
        graph.entries.keys().filter(loses_pods).filter(|it| is_meant(it)).map(path_name).collect()
    };
    // A balancer that sends to all nodes needs to know nothing about pods.
    let is_routed = |entry: &Key| {
        let is_plain = run.object(entry).and_then(Object::as_service).is_some_and(|it| it.spec.kind == "ClusterIP");
        is_plain && !balancers.contains_key(entry) && graph.gates.get(entry).is_none_or(SortedSet::is_empty)
    };
    let is_assumed = |entry: &Key| balancers.get(entry).is_some_and(|it| it.is_assumed);
    let all = [
        (
            "the load balancer of {} takes a node out after 3 checks of 10 s (networking.loadBalancers)",
            named(&is_assumed),
        ),
        ("the Ingress or route of {} learns of its pods at once (networking.loadBalancers)", named(&is_routed)),
    ];
    all.into_iter().filter_map(|(template, names)| Assumption::naming(template, names)).collect()
}
