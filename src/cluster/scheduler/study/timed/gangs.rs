//! The pods of a job wait, stop and begin again together. A pod without a gang is a job of its own.

use std::sync::Arc;

use clustersim_base::{Duration, Time};
use clustersim_objects::Object;

use super::{Happening, Members, Stage, Timed};
use crate::Slot;
use crate::external::EndReason;

impl Timed<'_> {
    /// All pods of a pod's job, in the order of their arrival.
    pub fn members(&self, pod: usize) -> Members {
        self.gang(pod).map_or_else(|| Members::from_iter([pod]), |gang| gang.iter().copied().collect())
    }

    fn gang(&self, pod: usize) -> Option<&[usize]> {
        self.gangs.get(pod)?.as_deref()
    }

    /// The first pod of a pod's job.
    pub fn first_member(&self, pod: usize) -> usize {
        self.gang(pod).map_or(pod, |gang| gang[0])
    }

    fn stage(&self, pod: usize) -> Option<Stage> {
        self.arrivals.get(pod).map(|arrival| arrival.stage)
    }

    pub(super) fn members_in(&self, pod: usize, stage: Stage) -> Members {
        let mut members = self.members(pod);
        members.retain(|member| self.stage(*member) == Some(stage));
        members
    }

    /// Whether all pods of a job are in this stage or done. The last ones usually decide.
    fn are_all(&self, pod: usize, stage: Stage) -> bool {
        let is_there = |member: &usize| self.stage(*member).is_some_and(|own| own == stage || own == Stage::Done);
        self.gang(pod).map_or_else(|| is_there(&pod), |gang| gang.iter().rev().all(is_there))
    }

    /// Whether all pods that a job still needs have arrived, and wait for [`Timed::release`].
    pub fn is_held(&self, pod: usize) -> bool {
        self.are_all(pod, Stage::Held) && !self.is_done(pod)
    }

    pub fn is_running(&self, pod: usize) -> bool {
        self.are_all(pod, Stage::Running)
    }

    pub fn is_done(&self, pod: usize) -> bool {
        self.are_all(pod, Stage::Done)
    }

    /// From now on, the pods that arrive wait for [`Timed::release`].
    pub fn hold_arrivals(&mut self) {
        self.holds_arrivals = true;
        self.decides_in_turns = true;
    }

    /// Lets a job that [is held](Timed::is_held) look for nodes. `templates` replaces those of its
    /// [members](Timed::members), if it has any.
    pub fn release(&mut self, now: Time, pod: usize, templates: &[usize]) {
        self.now = now;
        for (member, template) in self.members(pod).into_iter().zip(templates) {
            self.arrivals[member].template = *template;
        }
        self.offer(self.members_in(pod, Stage::Held));
    }

    /// Holds the pods of a job again that have no node yet.
    pub fn hold(&mut self, pod: usize) {
        let waiting = self.members_in(pod, Stage::Waiting);
        let Some(first) = waiting.first().copied() else { return };
        self.offered.retain(|members| members[0] != first);
        self.backlog.withdraw(self.line_of(&waiting), first);
        if let Some(queue) = &mut self.job_queue {
            queue.withdraw(first);
            // The next job may start now.
            self.freed.extend(self.ready_nodes.first());
        }
        for member in waiting {
            self.arrivals[member].stage = Stage::Held;
            if let Some(dialogue) = &mut self.dialogue {
                dialogue.pod_ended(self.now, &self.arrivals[member].key, EndReason::Changed, &self.snapshot);
            }
        }
    }

    /// Stops the pods of a job that have a node.
    pub fn stop(&mut self, now: Time, pod: usize) {
        self.now = now;
        for member in self.members(pod) {
            if self.interrupt(member) {
                self.plan(Duration::ZERO, member, Happening::Stopping(pod));
                self.plan(self.delays.stop, member, Happening::Removed);
            }
        }
    }

    /// Whether the other pods of a gang stop with one that is interrupted. An external policy
    /// decides that itself, unless checkpoints or admissions belong to the whole job.
    pub(super) fn stops_gangs(&self) -> bool {
        self.dialogue.is_none() || self.trace.checkpoints.is_some() || self.holds_arrivals
    }

    /// Removes a pod at once, and with it the others of its job.
    pub(super) fn lose(&mut self, pod: usize) -> Members {
        let mut lost = if self.stops_gangs() { self.members(pod) } else { Members::from_iter([pod]) };
        lost.retain(|member| {
            self.interrupt(*member) || (*member == pod && self.arrivals[pod].stage == Stage::Stopping)
        });
        for member in &lost {
            self.arrivals[*member].attempt += 1;
            self.arrivals[*member].stage = Stage::Lost;
            self.plan(Duration::ZERO, *member, Happening::Removed);
        }
        lost
    }

    /// Cancels what is planned for a pod with a node, and keeps the work that it has saved. Returns
    /// false for any other pod.
    pub(super) fn interrupt(&mut self, pod: usize) -> bool {
        let Some(arrival) =
            self.arrivals.get_mut(pod).filter(|it| matches!(it.stage, Stage::Starting | Stage::Running))
        else {
            return false;
        };
        if let Some(checkpoints) = self.trace.checkpoints.filter(|_| arrival.stage == Stage::Running) {
            arrival.saved += checkpoints.progress(self.now.since(arrival.started), arrival.has_run).saved;
            arrival.has_run = true;
        }
        arrival.attempt += 1;
        arrival.stage = Stage::Stopping;
        true
    }

    /// Adds a template for [`Timed::release`], and returns its number.
    pub fn add_template(&mut self, template: Arc<Object>) -> usize {
        let info = self.snapshot.pod_info(&template);
        let resources = super::Resources::new(&info.shape.requests, self.counted_gpus, 1);
        self.needs.push(super::Needs::new(&template, resources, &self.nodes));
        self.infos.push(info);
        self.infos.len() - 1
    }

    /// The numbers of the pods on a node.
    pub fn pods_on(&mut self, slot: Slot) -> Vec<usize> {
        let keys = Vec::from_iter(self.snapshot.nodes().info(slot).pods.iter().map(|info| info.key.clone()));
        keys.iter().map(|key| self.number_of(key)).collect()
    }
}
