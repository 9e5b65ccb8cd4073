//! Adds and removes taints of a node. Reads the node, updates it with the revision that was read,
//! and starts again after a conflict (k/k `pkg/controller/controller_utils.go`,
//! `AddOrUpdateTaintOnNode`, `RemoveTaintOffNode`). Upstream sends a patch instead of an update.

use std::sync::Arc;

use clustersim_base::Name;
use clustersim_objects::{Key, Node, Object, Stored, Taint, TaintEffect};
use clustersim_protocol::client::Reply;
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{Part, Reason, Verb};

/// `UpdateTaintBackoff.Steps`
const ATTEMPTS: u32 = 5;

/// A change of a node's taints, with its progress.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct TaintChange {
    node: Key,
    add: Vec<Taint>,
    remove: Vec<(Name, TaintEffect)>,
    attempt: u32,
    /// The changed node. `None` until the node has been read.
    write: Option<Stored>,
}

/// What to do after an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TaintStep {
    /// Send [`TaintChange::request`].
    Send,
    /// The node has the right taints, or it is gone.
    Done,
    Failed,
}

impl TaintChange {
    pub fn new(node: &str, add: Vec<Taint>, remove: Vec<(Name, TaintEffect)>) -> TaintChange {
        TaintChange { node: Key::node(node), add, remove, attempt: 0, write: None }
    }

    /// The next request.
    pub fn request(&self) -> Verb {
        match &self.write {
            // The first read may come from the API server's cache.
            None => Verb::Get { key: self.node.clone(), fresh: self.attempt > 0 },
            Some(stored) => {
                Verb::Update { object: stored.object.clone(), part: Part::Main, revision: Some(stored.revision) }
            }
        }
    }

    pub fn answered(&mut self, result: &Result<Reply, ApiError>) -> TaintStep {
        match (self.write.take(), result) {
            (Some(_), Ok(_)) => TaintStep::Done,
            (None, Ok(Reply::Object(read))) => match read.object.as_node().and_then(|node| self.apply(node)) {
                None => TaintStep::Done,
                Some(node) => {
                    self.write = Some(Stored { object: Arc::new(Object::Node(node)), ..read.clone() });
                    TaintStep::Send
                }
            },
            (_, Err(error)) if error.reason == Reason::NotFound => TaintStep::Done,
            (Some(_), Err(error)) if error.reason == Reason::Conflict && self.attempt + 1 < ATTEMPTS => {
                self.attempt += 1;
                TaintStep::Send
            }
            _ => TaintStep::Failed,
        }
    }

    /// The node with its new taints; `None` if nothing changes.
    fn apply(&self, node: &Node) -> Option<Node> {
        let mut taints = node.spec.taints.clone();
        taints.retain(|taint| !self.remove.iter().any(|(key, effect)| taint.key == *key && taint.effect == *effect));
        for taint in &self.add {
            if !taints.iter().any(|present| present.key == taint.key && present.effect == taint.effect) {
                taints.push(taint.clone());
            }
        }
        if taints == node.spec.taints {
            return None;
        }
        let mut changed = node.clone();
        changed.spec.taints = taints;
        Some(changed)
    }
}
