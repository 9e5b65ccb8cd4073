//! What is broken in a steady cluster, before any change. Only the check-up counts it.

use clustersim_analysis::Analysis;
use clustersim_analysis::model::path_name;
use clustersim_analysis::symptoms::beyond_the_run;
use clustersim_base::Order;
use clustersim_base::words::count;
use clustersim_objects::imported::UNHEALTHY;
use clustersim_objects::{Key, Kind, Pod};
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_scenario::graph::{Application, Extent, dead_ends};
use clustersim_simulator::engine::plan::symptom::{NodeError, Symptom, Trouble};

use super::causes::why_missing;
use super::{About, Class, Explanation, FOR_GOOD, Finding, Risk, witness};
use crate::judge::rules::commands::flaw_of_server;
use crate::run::ObservedRun;
use crate::state;

/// The states in which a dump can catch a healthy pod.
const PASSING: [&str; 4] = ["ContainerCreating", "Pending", "PodInitializing", "Terminating"];

/// What the dump has shown, and what the objects of the steady cluster show.
pub(crate) fn symptoms(run: &ObservedRun) -> Vec<Symptom> {
    let knowledge = &run.experiment.knowledge;
    let objects = Vec::from_iter(run.before.values().map(|stored| &*stored.object));
    let application = Application::new(&mut objects.iter().copied());
    let graph = run.experiment.stated_graph.as_ref().clone().completed(&application);
    let mut all = knowledge.symptoms.clone();
    if run.experiment.plan.imported.is_some() {
        all.extend(dead_ends(&objects, &graph, Extent::of_dump(knowledge)));
    } else {
        all.extend(dead_ends(&objects, &graph, Extent::Part));
        for (caller, address) in application.dead_addresses(&graph, Extent::Part, &str::to_owned) {
            all.push(Symptom::new(&caller, Trouble::Address(address)));
        }
    }
    // A scenario of an earlier import has no symptoms.
    for (key, _) in run.all(Kind::Node).filter(|(_, it)| it.as_node().is_some_and(|node| !node.is_ready())) {
        if !all.iter().any(|symptom| symptom.object.is(key)) {
            all.push(Symptom::new(key, Trouble::Node(NodeError::Unknown)));
        }
    }
    all
}

/// The gravest finding comes first.
pub(crate) fn broken(run: &ObservedRun, symptoms: &[Symptom]) -> Vec<Finding> {
    let mut found = Vec::new();
    for workload in run.unsettled.iter().filter(|workload| !only_lacks_nodes(run, workload)) {
        found.push(unsettled(run, workload, symptoms));
    }
    if !symptoms.is_empty() {
        found.extend(beyond_the_run(&Analysis::new(run.record()).model, symptoms).into_iter().map(witness::finding));
    }
    for failing in failing_services(run) {
        if found.iter().all(|finding| finding.subject != failing.subject) {
            found.push(failing);
        }
    }
    found.extend(state::pods(run.observer()).filter_map(|(key, pod)| lone_pod(run, key, pod)));
    if let Some(asked) = &run.experiment.question.namespace {
        found.retain(|it| !matches!(&it.subject, About::Object(key) if ![asked, ""].contains(&key.namespace())));
    }
    found.order_by_key(Finding::gravity);
    found
}

/// Whether a DaemonSet lacks only the pods of nodes that are down. Those have their own findings.
pub(crate) fn only_lacks_nodes(run: &ObservedRun, workload: &Key) -> bool {
    let is_down = |pod: &&Pod| pod.node.as_ref().and_then(|name| run.node(name)).is_some_and(|node| !node.is_ready());
    let (tally, stranded) = (run.tally(workload), run.pods(workload).filter(is_down).count() as u64);
    workload.kind() == Kind::DaemonSet && stranded > 0 && tally.ready + stranded >= tally.wanted
}

fn unsettled(run: &ObservedRun, workload: &Key, symptoms: &[Symptom]) -> Finding {
    let name = path_name(workload);
    let tally = run.tally(workload);
    let why = why_unsettled(run, workload, symptoms);
    if tally.ready >= tally.wanted {
        return Finding::unknown(Risk::Broken, workload, format!("the rollout of {name} has not finished"), why);
    }
    let summary = format!("{name} has {} of {} ready", tally.ready, count(tally.wanted as usize, "pod"));
    let finding = Finding::of_workload(Class::MissingReplicas, workload, summary, why).called(Risk::Broken);
    if tally.ready == 0 { finding.down_for(FOR_GOOD) } else { finding }
}

fn why_unsettled(run: &ObservedRun, workload: &Key, symptoms: &[Symptom]) -> Explanation {
    let own = symptoms.iter().filter(|symptom| symptom.is_of_unready_pod() && symptom.subject().is(workload));
    if let Some(symptom) = own.min_by_key(|symptom| symptom.trouble == Trouble::Starting) {
        let why = Explanation::new(format!("{} (pod {})", symptom.cause(), symptom.object.name));
        return Explanation { is_unsure: symptom.trouble == Trouble::Starting, ..why.instead(symptom.advice()) };
    }
    let why = why_missing(run, workload).unwrap_or_else(|| Explanation::new("the cause is not known"));
    let may_pass = |pod: &Pod| pod.meta.annotation(UNHEALTHY).is_some_and(|state| PASSING.contains(&state.as_str()));
    let mut unready = run.pods(workload).filter(|pod| pod.is_active() && !pod.is_ready()).peekable();
    let has_flaw = || run.get(workload).and_then(|object| flaw_of_server(&run.edit(), workload, object)).is_some();
    if run.experiment.question.manifests.is_some() && !why.is_unsure && !has_flaw() {
        why.unsure("your cluster may have what the assumed one lacks")
    } else if unready.peek().is_some() && unready.all(may_pass) {
        why.unsure("the dump may have caught these pods while they start")
    } else {
        why
    }
}

/// The Services whose requests keep failing, although their workloads have all their pods.
fn failing_services(run: &ObservedRun) -> Vec<Finding> {
    let mut found = Vec::new();
    for entry in run.recorder().facts().iter().rev().take_while(|entry| entry.at > run.measured.begin) {
        let (Subject::Actor(Address::Traffic(client)), What::Traffic { sent, ok, .. }) =
            (&entry.fact.subject, &entry.fact.what)
        else {
            continue;
        };
        let Some(service) = run.experiment.plan.traffic.get(*client as usize).map(|source| &source.service) else {
            continue;
        };
        let behind = run.behind(service);
        let has_pods = |workload: &&Key| !run.unsettled.contains(workload) && run.tally(workload).ready > 0;
        if ok < sent && !behind.is_empty() && behind.iter().all(has_pods) {
            let summary = format!("requests to the Service {} may fail", path_name(service));
            let cause = entry
                .fact
                .setback()
                .and_then(|it| it.deepest().blockage())
                .map(ToString::to_string)
                .unwrap_or_default();
            found.push(Finding::unknown(Risk::Broken, service, summary, cause));
        }
    }
    found
}

/// A pod without a workload that is not ready, or that of a Job without a node.
fn lone_pod(run: &ObservedRun, key: &Key, pod: &Pod) -> Option<Finding> {
    let state = state::lone_trouble(pod, run.observer().workload_of_pod(key).unwrap_or(key))?;
    let why = run.finder().of_pod(key, pod).map(|obstacle| obstacle.brief().to_string()).unwrap_or_default();
    Some(Finding::unknown(Risk::Broken, key, format!("the pod {} is {state}", path_name(key)), why))
}
