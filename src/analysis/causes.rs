//! The causes of facts. The summary, the tables, `sim explain`, the page and `sim whatif` all take
//! them from here.
//!
//! A record names the trigger of each fact: the change that woke a controller, or the last one that
//! a proxy saw. After a restart, a relist or two quick changes, that is not why it happened.
//! [`trace`] therefore follows the state of pods, nodes, workloads and Services, and replaces a
//! trigger that this state does not bear out.
//!
//! A cause is the number of a fact. It travels through state: a stored revision has the fact that
//! wrote it, a key in a work queue the revision that enqueued it, a timer the fact that armed it, a
//! closed connection the fault behind it. `tests/suite/explain.rs` requires an unbroken chain from
//! each replacement pod back to the fault.
//!
//! A chain only names a suspect. Where several faults or steps could explain a harm, [`inquiry`]
//! repeats the run without each, and [`evidence`] says how well a cause is proven.
//!
//! `report::unexplained` lists the harms that still have no origin.

pub mod evidence;
mod faults;
pub mod inquiry;
pub mod total_loss;
mod trace;

use clustersim_base::{Duration, Name, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::Hindrance;
use clustersim_protocol::wire::fact::What;
use clustersim_simulator::engine::record::{Entry, ImageTransfer, Record};

pub use faults::of_control_plane;
pub(crate) use faults::{of_delay, of_machines};

/// For each fact, the position of its cause and that of the fact with which its chain begins.
pub fn links(record: &Record) -> &[(Option<u32>, u32)] {
    record.links.0.get_or_init(|| trace::all(record))
}

/// The causes of a fact, the nearest first.
pub fn causes<'r>(record: &'r Record, entry: &Entry) -> Vec<&'r Entry> {
    chain(record, entry).collect()
}

/// The same, one by one.
pub fn chain<'r>(record: &'r Record, entry: &Entry) -> impl Iterator<Item = &'r Entry> + use<'r> {
    let above = |position: &usize| links(record)[*position].0.map(|cause| cause as usize);
    let position = record.facts.binary_search_by_key(&entry.id, |it| it.id).ok();
    std::iter::successors(position, above).skip(1).map(|position| &record.facts[position])
}

/// Whether a fact says why a pod can't begin to serve.
pub fn holds_up(what: &What) -> bool {
    use Hindrance::{Mount, Needs, NoAddress, NoNetworkAgent};
    matches!(
        what,
        What::Hindered { by: Mount { .. } | Needs(_) | NoAddress | NoNetworkAgent, .. }
            | What::PullFailed { .. }
            | What::Unschedulable { .. }
    )
}

/// The first of the [`causes`].
pub fn cause<'r>(record: &'r Record, entry: &Entry) -> Option<&'r Entry> {
    chain(record, entry).next()
}

/// If a container ended by itself or for lack of memory: how long it had run.
pub fn ran_for(record: &Record, exited: &Entry) -> Option<Duration> {
    let What::ContainerExited { container, .. } = &exited.fact.what else { return None };
    if cause(record, exited).is_some_and(|cause| cause.fact.subject == exited.fact.subject) {
        return None;
    }
    let before = record.facts.partition_point(|other| other.id < exited.id);
    let mut since_cause = record.facts[..before].iter().rev().take_while(|it| Some(it.id) > exited.cause);
    let started = since_cause.find(|started| {
        matches!(&started.fact.what, What::ContainerStarted { container: name, .. } if name == container)
            && started.fact.subject == exited.fact.subject
    })?;
    // The fact that stops a container is the cause of its end.
    (started.cause == exited.cause).then(|| exited.at.since(started.at))
}

/// The last pull of an image for a pod that had ended by `at`.
pub fn last_pull<'r>(record: &'r Record, pod: &Key, image: &Name, at: Time) -> Option<&'r ImageTransfer> {
    let all = &record.images.transfers;
    let mut begun = all[..all.partition_point(|pull| pull.begun <= at)].iter();
    begun.rfind(|pull| pull.image == *image && pull.pods.contains(pod) && pull.ended.is_some_and(|ended| ended <= at))
}
