//! The upgrade of a node pool, as managed clusters and Cluster API do it: a new node joins, and an
//! old one is cordoned, drained and removed.
//!
//! Each pair of nodes is a task of its own: a drain with further stages before and after it. The
//! task of the step only starts these tasks, and ends with the last of them.

use clustersim_base::{Duration, Name, Time};
use clustersim_protocol::wire::{MachineOp, NodeId, Outbox};

use super::{Action, Drain, Operator, Stage, Task};

/// The nodes to replace, and how.
#[derive(Clone, Debug, PartialEq)]
pub struct Replacement {
    /// In the order of their replacement.
    pub pairs: Vec<NodePair>,
    /// How many additional nodes may exist. With 0, an old node is removed before its successor is
    /// ordered.
    pub surge: usize,
    /// From the order of a machine until its kubelet starts.
    pub provisioning: Duration,
    /// From the end of a pair until the next one begins in its place.
    pub pause: Duration,
}

/// An old node and its successor.
#[derive(Clone, Debug, PartialEq)]
pub struct NodePair {
    pub old: NodeId,
    /// The drain of the old node.
    pub drain: Drain,
    pub new: NodeId,
    pub new_name: Name,
}

/// What the task of a pair knows about its step.
#[derive(Clone)]
pub(super) struct PairTask {
    /// The index of the step's task.
    pub parent: usize,
    pub pair: NodePair,
    joins_first: bool,
    provisioning: Duration,
}

impl Operator {
    /// Starts as many pairs as the surge allows, or ends the step after the last one.
    pub(super) fn start_pairs(&mut self, now: Time, parent: usize, out: &mut Outbox) {
        loop {
            let task = &mut self.tasks[parent];
            let (Stage::Replace { begun, ended }, Action::ReplaceNodes(replacement)) = (&mut task.stage, &task.action)
            else {
                // Another pair has failed.
                return;
            };
            if *ended == replacement.pairs.len() {
                return self.finish(parent, out);
            }
            let has_room = *begun - *ended < replacement.surge.max(1);
            let Some(pair) = replacement.pairs.get(*begun).filter(|_| has_room) else { return };
            *begun += 1;
            let (joins_first, provisioning) = (replacement.surge > 0, replacement.provisioning);
            let pause = if *ended == 0 { Duration::ZERO } else { replacement.pause };
            let mut child = Task::new(None, Action::Drain(pair.drain.clone()), task.description.clone(), now + pause);
            child.cause = task.cause;
            child.pair = Some(Box::new(PairTask { parent, pair: pair.clone(), joins_first, provisioning }));
            if pause > Duration::ZERO {
                child.stage = Stage::Pause;
            } else if joins_first {
                out.machine(MachineOp::Order(pair.new, provisioning));
                (child.stage, child.next) = (Stage::Join, now + provisioning);
            }
            self.due.insert((child.next, self.tasks.len()));
            self.tasks.push(child);
        }
    }

    /// Begins a pair after its pause, unless another pair has failed meanwhile.
    pub(super) fn end_pause(&mut self, now: Time, number: usize, out: &mut Outbox) {
        let part = self.tasks[number].pair.clone().expect("only the task of a pair has this stage");
        if self.tasks[part.parent].has_failed {
            return self.finish(number, out);
        }
        let task = &mut self.tasks[number];
        if part.joins_first {
            out.machine(MachineOp::Order(part.pair.new, part.provisioning));
            (task.stage, task.next) = (Stage::Join, now + part.provisioning);
        } else {
            (task.stage, task.next) = (Stage::DrainCordon, now);
        }
    }

    /// Continues with a pair whose new node is Ready, or whose old Node is deleted.
    pub(super) fn continue_pair(&mut self, now: Time, number: usize, out: &mut Outbox) {
        let task = &mut self.tasks[number];
        let part = task.pair.as_ref().expect("only the task of a pair has these stages");
        let has_joined = task.stage == Stage::Join;
        match (has_joined, part.joins_first) {
            (true, true) => {
                (task.stage, task.next) = (Stage::DrainCordon, now);
                task.gives_up = part.pair.drain.timeout.map_or(Time::NEVER, |timeout| now + timeout);
            }
            (false, false) => {
                out.machine(MachineOp::Order(part.pair.new, part.provisioning));
                (task.stage, task.next) = (Stage::Join, now + part.provisioning);
            }
            (true, false) | (false, true) => {
                let parent = part.parent;
                self.finish(number, out);
                if let Stage::Replace { ended, .. } = &mut self.tasks[parent].stage {
                    *ended += 1;
                }
                self.start_pairs(now, parent, out);
            }
        }
    }
}
