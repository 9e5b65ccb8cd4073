//! Changes and deletes Nodes, with one request at a time for each.

use std::sync::Arc;

use clustersim_base::{Cause, Duration, Name, SortedMap, SortedSet, Time};
use clustersim_objects::{Key, Node, Object, Taint};
use clustersim_protocol::client::{Reply, Session};
use clustersim_protocol::wire::api::{DeleteOptions, Part, Reason, Verb};
use clustersim_protocol::wire::{ApiError, Outbox};

use crate::actor::Token;

/// The pause before a failed request is repeated (our choice).
const RETRY: Duration = Duration::from_secs(1);

/// A change of a Node.
#[derive(Clone, Debug, PartialEq)]
pub enum NodeEdit {
    Taint(Taint),
    /// Removes the taints with this key.
    Untaint(Name),
    Cordon(bool),
    Label(Name, Name),
    Annotate(Name, Name),
    /// Adds (true) or removes a finalizer.
    Finalizer(Name, bool),
}

impl NodeEdit {
    pub fn changes(&self, node: &Node) -> bool {
        let mut new = node.clone();
        self.apply(&mut new);
        new != *node
    }

    fn apply(&self, node: &mut Node) {
        match self {
            NodeEdit::Taint(taint) if node.taint(&taint.key, taint.effect).is_some() => {}
            NodeEdit::Taint(taint) => node.spec.taints.push(taint.clone()),
            NodeEdit::Untaint(key) => node.spec.taints.retain(|taint| taint.key != *key),
            NodeEdit::Annotate(key, value) => {
                node.meta.annotations.update(|all| drop(all.insert(key.clone(), value.clone())))
            }
            NodeEdit::Finalizer(name, true) if node.meta.finalizers.contains(name) || node.meta.is_deleting() => {}
            NodeEdit::Finalizer(name, true) => node.meta.finalizers.push(name.clone()),
            NodeEdit::Finalizer(name, false) => node.meta.finalizers.retain(|it| it != name),
            NodeEdit::Cordon(cordoned) => node.spec.unschedulable = *cordoned,
            NodeEdit::Label(key, value) => node.meta.labels.update(|all| drop(all.insert(key.clone(), value.clone()))),
        }
    }
}

/// The API request that an edit is waiting for.
#[derive(Clone, Copy, Debug)]
pub enum Call {
    Read,
    /// Writes this number of edits, from the start of the list.
    Write(usize),
    Delete,
}

/// The unfinished edits. Each node in `open` is in `due` or has a request.
#[derive(Clone, Default)]
pub struct Edits {
    open: SortedMap<Name, (Vec<NodeEdit>, Cause)>,
    due: SortedSet<(Time, Name)>,
    /// Nodes whose deletion the cache has not shown yet.
    deleted: SortedSet<Name>,
}

impl Edits {
    pub fn add(&mut self, now: Time, node: &Name, edit: NodeEdit, cause: Cause) {
        self.entry(now, node, cause).push(edit);
    }

    pub fn delete(&mut self, at: Time, node: &Name, cause: Cause) {
        self.entry(at, node, cause);
        self.deleted.insert(node.clone());
    }

    fn entry(&mut self, at: Time, node: &Name, cause: Cause) -> &mut Vec<NodeEdit> {
        if !self.open.contains_key(node) {
            self.due.insert((at, node.clone()));
        }
        let entry = self.open.entry(node.clone()).or_default();
        entry.1 = cause;
        &mut entry.0
    }

    pub fn has(&self, node: &str) -> bool {
        self.open.contains_key(node)
    }

    pub fn deletes(&self, node: &str) -> bool {
        self.deleted.contains(node)
    }

    pub fn node_gone(&mut self, node: &str) {
        self.deleted.remove(node);
    }

    pub fn deadline(&self) -> Time {
        self.due.first().map_or(Time::NEVER, |(at, _)| *at)
    }

    pub fn run(&mut self, now: Time, session: &mut Session<Token>, out: &mut Outbox) {
        while self.deadline() <= now
            && let Some((_, node)) = self.due.pop_first()
        {
            let key = Key::node(&node);
            let (verb, call) = match self.deletes(&node) && self.open[&node].0.is_empty() {
                true => (Verb::Delete { key, options: DeleteOptions::default() }, Call::Delete),
                false => (Verb::Get { key, fresh: true }, Call::Read),
            };
            out.because(self.open[&node].1);
            session.send(now, 0, verb, Token::Edit(node, call), out);
        }
    }

    pub fn answered(
        &mut self,
        now: Time,
        (node, call): (Name, Call),
        result: Result<Reply, ApiError>,
        session: &mut Session<Token>,
        out: &mut Outbox,
    ) {
        let (edits, cause) = self.open.get_mut(&node).expect("an edit is open until its answer");
        let mut next = now;
        match (call, result) {
            // One of the edits may remove a finalizer.
            (Call::Delete, Ok(_)) if !edits.is_empty() => {}
            (Call::Delete, Ok(_)) | (_, Err(ApiError { reason: Reason::NotFound, .. })) => {
                return drop(self.open.remove(&node));
            }
            (Call::Read, Ok(Reply::Object(live))) => {
                let old = live.object.as_node().expect("the key is that of a Node");
                let mut new = old.clone();
                edits.iter().for_each(|edit| edit.apply(&mut new));
                if new != *old {
                    let object = Arc::new(Object::Node(new));
                    let verb = Verb::Update { object, part: Part::Main, revision: Some(live.revision) };
                    out.because(*cause);
                    return session.send(now, 0, verb, Token::Edit(node, Call::Write(edits.len())), out);
                }
                edits.clear();
            }
            (Call::Write(count), Ok(_)) => drop(edits.drain(..count)),
            (_, Err(ApiError { reason: Reason::Conflict, .. })) => {}
            (Call::Read, Ok(_)) | (_, Err(_)) => next = now + RETRY,
        }
        if edits.is_empty() && !self.deletes(&node) {
            self.open.remove(&node);
        } else {
            self.due.insert((next, node));
        }
    }
}
