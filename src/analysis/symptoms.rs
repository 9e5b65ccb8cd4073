//! The symptoms of a dump that a run does not show as harm, or even contradicts.

use std::cell::LazyCell;

use clustersim_base::{Duration, Order, SortedSet, Time};
use clustersim_objects::Key;
use clustersim_simulator::engine::plan::imported::ObjectName;
use clustersim_simulator::engine::plan::symptom::{Symptom, Trouble};

use crate::model::Model;

/// Within this time, the simulated control plane has looked at all objects of a dump.
const FIRST_LOOK: Duration = Duration::from_secs(20);

/// Returns one symptom for each subject and class. Those that can explain others come first.
pub fn beyond_the_run<'s>(model: &Model, symptoms: &'s [Symptom]) -> Vec<&'s Symptom> {
    let mut found = contradicted(model, symptoms);
    found.extend(symptoms.iter().filter(|symptom| !symptom.trouble.is_decided_again() && !symptom.is_of_unready_pod()));
    found.order_by_key(|it| (!matches!(it.trouble, Trouble::Node(_) | Trouble::NoScheduler(_)), it.subject()));
    found.dedup_by(|one, other| match (&one.trouble, &other.trouble) {
        (Trouble::NoScheduler(_), Trouble::NoScheduler(_)) => true,
        (own, others) => own == others && one.subject() == other.subject(),
    });
    found
}

/// The decisions of the real control plane that the simulated one has taken in another way.
pub fn contradicted<'s>(model: &Model, symptoms: &'s [Symptom]) -> Vec<&'s Symptom> {
    let served = LazyCell::new(|| served_at_once(model));
    symptoms.iter().filter(|symptom| symptom.trouble.is_decided_again() && served.contains(&symptom.object)).collect()
}

/// The pods that got a node at the beginning, and the workloads that got a new pod then.
fn served_at_once(model: &Model) -> SortedSet<ObjectName> {
    let is_early = |at: Time| at <= model.start + FIRST_LOOK;
    let mut served = SortedSet::new();
    for pod in &model.pods {
        if pod.bound.is_some_and(|(at, _)| is_early(at)) {
            served.insert(ObjectName::from_key(pod.key));
        }
        if pod.created > model.start && is_early(pod.created) {
            served.extend(pod.workload.map(|workload| ObjectName::from_key(model.workloads[workload].key)));
        }
    }
    served
}

/// The symptom of a node that was not Ready in the dump, and had a pod of this workload.
pub fn of_lost_node<'r>(model: &Model<'r>, workload: &Key) -> Option<&'r Symptom> {
    let mut of_nodes =
        model.record.inventory.symptoms.iter().filter(|it| matches!(it.trouble, Trouble::Node(_))).peekable();
    of_nodes.peek()?;
    let pods = model.pods_of(model.workloads.iter().position(|it| it.key == workload)?);
    let nodes = SortedSet::from_iter(pods.filter_map(|pod| Some(model.nodes[pod.bound?.1].name)));
    of_nodes.find(|symptom| nodes.contains(symptom.object.name.as_str()))
}
