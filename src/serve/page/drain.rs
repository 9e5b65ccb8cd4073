//! Drains a node like `kubectl drain --force --ignore-daemonsets --delete-emptydir-data`, but
//! repeats refused evictions in virtual time. Its requests are in the journal like all others.

use std::cell::RefCell;
use std::rc::Rc;

use clustersim_base::{Duration, Name, SortedSet};
use clustersim_objects::Key;
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{Part, Patch, Verb};
use clustersim_protocol::wire::submission::{Change, Submission};
use clustersim_simulator::engine::plan::{Action, Drain};
use clustersim_simulator::engine::record::UnfinishedStep;
use clustersim_simulator::engine::steps;
use clustersim_simulator::host::sim::Run;
use serde_json::json;

use super::actions::MANAGER;
use crate::Link;
use crate::http::Failure;

/// kubectl repeats a refused eviction after this time.
const RETRY: Duration = Duration::from_secs(5);
/// The wall time between two looks at the virtual clock.
const POLL: std::time::Duration = std::time::Duration::from_millis(20);

/// The drains under way: the number of rewinds before each, and its node.
#[derive(Clone, Default)]
pub struct Drains(Rc<RefCell<SortedSet<(u64, Name)>>>);

impl Drains {
    pub fn nodes(&self, epoch: u64) -> Vec<Name> {
        self.0.borrow().iter().filter(|(of, _)| *of == epoch).map(|(_, node)| node.clone()).collect()
    }

    /// Cordons the node. Evictions go on until it is empty or uncordoned, or until a rewind.
    pub async fn begin(&self, link: &Link, node: Name) -> Result<(), Failure> {
        if !link.inspect(|run| run.nodes().any(|known| known.shape.name == node)) {
            return Err(Failure::new(404, "NotFound", format!("there is no node \"{:.253}\"", node.as_str())));
        }
        let cordon = Change::Patch(Patch::Merge(json!({ "spec": { "unschedulable": true } })));
        submit(link, Key::node(&node), cordon).await?;
        let (drains, link, entry) = (self.clone(), link.clone(), (link.epoch(), node));
        if self.0.borrow_mut().insert(entry.clone()) {
            tokio::task::spawn_local(async move {
                evict(&link, entry.0, &entry.1).await;
                drains.0.borrow_mut().remove(&entry);
            });
        }
        Ok(())
    }
}

/// A drain with what it waits for.
pub fn as_step(run: &Run, node: &Name) -> UnfinishedStep {
    let reason = steps::waiting_for(&Action::Drain(Drain::forced(node.clone(), None)), run.engine.actors.observer());
    let description = format!("{}{node}", Drain::DESCRIPTION).into();
    UnfinishedStep { at: run.engine.now(), description, reason: reason.into(), may_fail: true }
}

async fn evict(link: &Link, epoch: u64, node: &Name) {
    let is_cordoned = |run: &Run| {
        let node = run.engine.actors.observer().get(&Key::node(node)).and_then(|it| it.object.as_node());
        node.is_some_and(|node| node.spec.unschedulable)
    };
    let goes_on = || link.epoch() == epoch && link.inspect(is_cordoned);
    while let Some(pods) = link.inspect(|run| pods_left(run, node)).filter(|_| goes_on()) {
        for pod in pods.into_iter().take_while(|_| goes_on()) {
            let eviction = json!({ "apiVersion": "policy/v1", "kind": "Eviction", "metadata": { "name": pod.name() } });
            // The page shows what the drain waits for.
            _ = submit(link, pod, Change::Evict(eviction)).await;
        }
        let next = link.now() + RETRY;
        while goes_on() && link.now() < next {
            tokio::time::sleep(POLL).await;
        }
    }
}

/// The pods that are not yet evicted. `None` if all are gone.
fn pods_left(run: &Run, node: &Name) -> Option<Vec<Key>> {
    let drain = Drain::forced(node.clone(), None);
    let left = run.engine.actors.observer().truth().select(|stored| {
        stored.object.as_pod().is_some_and(|pod| pod.node.as_ref() == Some(node) && drain.deletes(pod))
    });
    let staying = left.iter().filter(|stored| !stored.object.meta().is_deleting());
    (!left.is_empty()).then(|| staying.map(|stored| stored.key.clone()).collect())
}

async fn submit(link: &Link, key: Key, change: Change) -> Result<(), ApiError> {
    let (api_version, manager, validation) = (key.kind().api_version().into(), MANAGER.into(), Default::default());
    let submission = Submission { key, api_version, part: Part::Main, change, manager, is_dry_run: false, validation };
    link.ask(Verb::Submit(Box::new(submission))).await.map(drop)
}
