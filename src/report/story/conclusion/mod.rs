//! The conclusion that opens each story: one to three sentences that say how things stand at the
//! requested time, and why. Everything else in a story is the evidence.
//!
//! [`world`] reads the facts once. [`trouble`] says why a pod doesn't serve; the stories of its
//! workload, its node and its Service use the same words.

mod choice;
mod disruption;
mod leaders;
mod node;
mod others;
mod pod;
mod queue;
mod scaling;
mod service;
mod shortage;
mod trouble;
mod workload;
mod world;

use clustersim_base::Time;
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::What;
use clustersim_simulator::engine::obstacle::Obstacle;
use clustersim_simulator::engine::record::{Entry, Record};

use super::object::Topic;
use super::{causes, words};
use crate::deciding;
use crate::origin::Source;

pub use leaders::{leaderless, missed_because, outages};
pub use queue::first_pod_of;
pub use workload::never_ran;
pub use world::World;

/// The sentences, without full stops. Empty if the facts say nothing about the topic. `outages` are
/// those of [`outages`] at the same time.
pub fn sentences(world: &World, topic: &Topic, outages: &[String]) -> Vec<String> {
    match topic {
        Topic::Object(key) => queue::conclusion(world, key)
            .into_iter()
            .chain(of_object(world, key))
            .chain(scaling::conclusion(world, key))
            .chain(settings(world, key))
            .chain(outages.iter().cloned())
            .collect(),
        Topic::Etcd => leaders::etcd(world),
        Topic::Lease(led) => leaders::lease(world, *led),
        Topic::Fault(number) => disruption::fault(world, *number),
        Topic::Step(number) => disruption::step(world, *number),
    }
}

/// The settings that have decided about a harm to this object, or to the workload of this pod.
fn settings<'w>(world: &'w World, key: &'w Key) -> impl Iterator<Item = String> + 'w {
    let owner = world.pods.get(key).and_then(|pod| pod.owner);
    let is_about = move |it: &&Key| *it == key || Some(*it) == owner;
    let own = world.settings().iter().filter(move |it| it.at <= world.at && it.concerns().any(|it| is_about(&it)));
    own.filter(|it| !deciding::is_told_in_stories(&it.effect)).map(|it| capital(&deciding::sentence(world.record, it)))
}

fn of_object(world: &World, key: &Key) -> Vec<String> {
    match key.kind() {
        Kind::Pod => pod::conclusion(world, key),
        Kind::Node => node::conclusion(world, key),
        Kind::Service => service::conclusion(world, key),
        kind if kind.is_workload() => workload::conclusion(world, key),
        _ => others::conclusion(world, key),
    }
}

/// The description of the fault that led to a fact. `None` if something else did.
fn fault_behind<'r>(world: &World<'r>, entry: &'r Entry) -> Option<&'r str> {
    match &causes(world.record, entry).last()?.fact.what {
        What::FaultInjected { description, .. } => Some(description),
        _ => None,
    }
}

/// Whether this is a fault, a step, the request of a client or a change of load.
fn is_from_outside(entry: &Entry) -> bool {
    matches!(Source::of(&entry.fact), Source::Fault | Source::Step | Source::Client)
        || matches!(entry.fact.what, What::FaultEnded { .. } | What::LoadChanged { .. })
}

/// What led to a fact: the fault or step behind it, or else the nearest event that a component
/// didn't choose, such as the end of a container.
pub fn origin<'r>(record: &'r Record, entry: &'r Entry) -> Option<&'r Entry> {
    let chain = causes(record, entry);
    let is_event = |cause: &&&Entry| {
        !cause.fact.completes_init_container()
            && matches!(
                cause.fact.what,
                What::ContainerExited { .. }
                    | What::ProbeFailed { .. }
                    | What::Decided { .. }
                    | What::NodeReady { .. }
                    | What::Silent { .. }
                    | What::Autoscaled { .. }
            )
    };
    let root = chain.last().filter(|root| is_from_outside(root));
    // The code of a container that the kubelet has ended says nothing.
    let is_killed = |cause: &&&Entry| {
        matches!(cause.fact.what, What::ContainerExited { .. })
            && matches!(Obstacle::of_fact(&record.facts, cause), Some(Obstacle::Probe { .. }))
    };
    let removal = chain.iter().find(|cause| crate::model::is_chosen_removal(&cause.fact.what));
    removal
        .or(root)
        .or_else(|| chain.iter().find(|cause| is_event(cause) && !is_killed(cause)))
        .or(chain.first())
        .copied()
}

/// `, because of a fault: power loss of worker-3, at 120.0 s`
fn reason(record: &Record, entry: &Entry) -> String {
    origin(record, entry).map_or_else(String::new, |cause| format!(", because {}", words::reason(record, cause)))
}

/// `30.0 s`, since the start of the run.
fn since(record: &Record, at: Time) -> String {
    crate::times::instant(record, at)
}

/// The text with a capital at its beginning.
pub(crate) fn capital(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::synthetic::{at, node_failure};

    /// The conclusion about an object at this second of a run in which worker-3 loses power.
    fn concluded(key: Key, second: u64) -> Vec<String> {
        let record = node_failure();
        sentences(&World::new(&record, at(second * 1000)), &Topic::Object(key), &[])
    }

    #[test]
    fn a_workload_is_short_of_the_pods_of_a_lost_node_until_others_replace_them() {
        let web = || Key::new(Kind::Deployment, "default", "web");
        let because = "because of a fault: power loss of worker-3, at 120.0 s";
        assert_eq!(
            concluded(web(), 300),
            [
                "Short of 2 pods of 10: 2 pods on a lost node: power loss of worker-3".to_owned(),
                format!("This began at 168.0 s, {because}"),
            ]
        );
        assert_eq!(
            concluded(web(), 900),
            [
                "10 of 10 desired pods are available".to_owned(),
                format!("Was short of up to 2 pods from 168.0 s to 471.3 s, {because}"),
            ]
        );
    }

    #[test]
    fn a_node_tells_what_becomes_of_its_pods() {
        let node = || Key::node("worker-3");
        let lost = "Not Ready since 168.0 s, because of a fault: power loss of worker-3, at 120.0 s".to_owned();
        let waits = "Its 2 pods stay there until the time in their tolerations has passed (default 300 s), counted from \
                     168.1 s";
        assert_eq!(concluded(node(), 100), ["Ready since 0.5 s, with 2 pods"]);
        assert_eq!(concluded(node(), 300), [lost.clone(), waits.to_owned()]);
        assert_eq!(concluded(node(), 900), [lost, "Its 2 pods were evicted".to_owned()]);
    }

    #[test]
    fn a_pod_on_a_lost_node_can_only_be_deleted_by_force() {
        let pod = || Key::pod("default", "web-5d78c-2");
        assert_eq!(concluded(pod(), 300), ["On a lost node since 168.0 s: power loss of worker-3"]);
        let lines = concluded(pod(), 900);
        assert!(lines[0].starts_with("Still Terminating since 468.0 s: its node is lost"), "{lines:?}");
    }
}
