//! Finds nodes for waiting jobs, with the scheduler's plugins or with a discipline.
//!
//! A job that fits nowhere is tried again when a node gets room for one of its pods: the highest
//! priority first, and then the longest wait. That is enough because the pods of a trace have no
//! constraints about each other, and never preempt. A gang gets nodes for all its pods, or for
//! none.

use clustersim_base::{Duration, Name, Time, stable_hash};

use super::disciplines::{Cluster, Discipline, WaitingJob};
use super::room::Resources;
use super::{Happening, Line, Members, Stage, Timed};
use crate::{Decision, PodInfo, Slot, decide};

impl Timed<'_> {
    /// Takes the decisions that wait for the end of an instant.
    pub fn take_turn(&mut self, now: Time) {
        self.now = now;
        let freed = std::mem::take(&mut self.freed);
        let offered = std::mem::take(&mut self.offered);
        if freed.is_empty() && offered.is_empty() {
            return;
        }
        self.retry(&freed);
        for members in offered {
            self.try_new(members);
        }
        if let Some(queue) = &mut self.job_queue {
            let cluster = Cluster { room: self.room.clone(), nodes: &self.ready_nodes, needs: &self.needs };
            for (pod, slot) in queue.pass(now, cluster) {
                self.place(self.info(pod), slot);
                self.start(pod, slot);
            }
        }
    }

    /// Hands a job whose pods have all arrived to the policy.
    pub(super) fn offer(&mut self, members: Members) {
        for pod in &members {
            self.arrivals[*pod].stage = Stage::Waiting;
        }
        if self.dialogue.is_some() {
            for pod in members {
                let info = self.info(pod);
                self.dialogue.iter_mut().for_each(|dialogue| dialogue.pod_pending(self.now, &info, &self.snapshot));
            }
        } else if self.decides_in_turns {
            self.offered.push(members);
        } else {
            self.try_new(members);
        }
    }

    /// Tries the waiting jobs now, or in the next turn.
    pub(super) fn note_room(&mut self, slot: Slot) {
        if self.dialogue.is_some() {
            return;
        }
        if self.decides_in_turns { self.freed.push(slot) } else { self.retry(&[slot]) }
    }

    pub(super) fn line_of(&self, members: &[usize]) -> Line {
        let templates = || members.iter().map(|pod| self.arrivals[*pod].template);
        match members {
            // A user's filter may tell the pods of one template apart.
            _ if self.has_extensions => Line::Pod(members[0]),
            [pod] => Line::Template(self.arrivals[*pod].template),
            _ => Line::Gang(stable_hash(&Vec::from_iter(templates()))),
        }
    }

    fn resources_of(&self, pod: usize) -> Resources {
        self.needs[self.arrivals[pod].template].resources
    }

    fn try_new(&mut self, members: Members) {
        let line = self.line_of(&members);
        let first = members[0];
        let priority = self.infos[self.arrivals[first].template].shape.priority;
        if let Some(discipline) = self.job_queue.as_ref().map(|queue| queue.discipline) {
            let job = self.waiting_job(members, line, discipline);
            let queue = self.job_queue.as_mut().expect("the discipline is that of the queue");
            return queue.push(priority, self.arrivals[first].number, job);
        }
        let Some(why) = self.backlog.obstacle(line).cloned().or_else(|| self.schedule(&members).err()) else { return };
        let least = members.iter().map(|pod| self.resources_of(*pod)).reduce(Resources::least).unwrap_or_default();
        self.backlog.push(line, first, priority, least, &why);
        for pod in members {
            self.plan(Duration::ZERO, pod, Happening::Unschedulable(why.clone()));
        }
    }

    fn waiting_job(&self, members: Members, line: Line, discipline: Discipline) -> WaitingJob {
        let mut sum = Resources::default();
        let mut estimate = Some(Duration::ZERO);
        for pod in &members {
            sum.add(&self.resources_of(*pod), 1);
            let row = &self.trace.pods[*pod];
            let known = row.lasts.filter(|_| discipline == Discipline::ShortestFirst);
            let own = row.hints.as_ref().and_then(|hints| hints.estimate).or(known);
            estimate = estimate.zip(own).map(|(longest, own)| longest.max(own));
        }
        let templates = members.iter().map(|pod| self.arrivals[*pod].template).collect();
        WaitingJob { members, templates, line, sum, estimate }
    }

    /// Tries the jobs of the backlog for which one of these nodes has room.
    fn retry(&mut self, freed: &[Slot]) {
        let mut after = None;
        loop {
            let is_ready = |slot: Slot| self.snapshot.nodes().info(slot).node().is_ready();
            let has_room =
                |least: &Resources| freed.iter().any(|it| self.room.free_on(*it).holds(least) && is_ready(*it));
            let Some((rank, pod)) = self.backlog.next_fitting(after, has_room) else { return };
            after = Some(rank);
            if self.schedule(&self.members_in(pod, Stage::Waiting)).is_ok() {
                self.backlog.remove(rank);
            }
        }
    }

    /// The scheduler's message if a waiting pod, or its gang, does not fit.
    pub fn obstacle(&mut self, pod: usize) -> Option<Name> {
        if self.arrivals[pod].stage != Stage::Waiting {
            return None;
        }
        let members = self.members_in(pod, Stage::Waiting);
        self.choose(&self.info(pod)).err().or_else(|| self.first_fit(&members).is_none().then(|| no_room_for(&members)))
    }

    /// Runs one scheduling cycle. The error is the scheduler's message.
    fn choose(&mut self, info: &PodInfo) -> Result<Slot, Name> {
        let profile =
            self.profiles.profile_for(info.spec()).ok_or_else(|| Name::new("no scheduler profile has its name"))?;
        self.sampling.percentage = profile.percentage_of_nodes_to_score().unwrap_or(self.percentage);
        match decide(profile, info, &self.snapshot, &mut self.sampling, &mut self.ties) {
            Decision::Node(slot) => Ok(slot),
            Decision::Unschedulable(failure) => Err(failure.message.detailed),
        }
    }

    fn first_fit(&self, members: &[usize]) -> Option<Vec<Slot>> {
        let needs = Vec::from_iter(members.iter().map(|pod| &self.needs[self.arrivals[*pod].template]));
        self.room.first_fit(None, &self.ready_nodes, &needs)
    }

    fn place(&mut self, info: PodInfo, slot: Slot) {
        let node = self.snapshot.nodes().info(slot).name.clone();
        self.snapshot.place(info, &node);
    }

    fn schedule(&mut self, members: &[usize]) -> Result<(), Name> {
        if let [pod] = *members {
            let info = self.info(pod);
            let slot = self.choose(&info)?;
            self.place(info, slot);
            self.start(pod, slot);
            return Ok(());
        }
        let first_fit = self.first_fit(members).ok_or_else(|| no_room_for(members))?;
        let slots = match self.choose_all(members) {
            Some(slots) => slots,
            None if self.has_extensions => return Err(no_room_for(members)),
            // The scores have given the room of a large pod to a small one.
            None => {
                members.iter().zip(&first_fit).for_each(|(pod, slot)| self.place(self.info(*pod), *slot));
                first_fit
            }
        };
        for (pod, slot) in members.iter().zip(slots) {
            self.start(*pod, slot);
        }
        Ok(())
    }

    /// Counts all pods on the nodes that the scheduler chooses, or none.
    fn choose_all(&mut self, members: &[usize]) -> Option<Vec<Slot>> {
        let mut slots = Vec::with_capacity(members.len());
        for pod in members {
            let info = self.info(*pod);
            let Ok(slot) = self.choose(&info) else {
                for placed in &members[..slots.len()] {
                    self.snapshot.remove_pod(&self.arrivals[*placed].key);
                }
                return None;
            };
            self.place(info, slot);
            slots.push(slot);
        }
        Some(slots)
    }
}

fn no_room_for(members: &[usize]) -> Name {
    format!("the nodes have no room for all {} pods of its gang", members.len()).into()
}
