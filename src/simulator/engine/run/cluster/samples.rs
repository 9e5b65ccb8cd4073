//! Takes the samples of a record: at regular times, and before and after each change of the role,
//! the term or the alarm of a member of etcd. A long run has few regular samples, and also takes
//! them at each change of the nodes' requests until it has too many.

use std::sync::Arc;

use clustersim_base::{Duration, Order, Time};
use clustersim_etcd::EtcdMember;
use clustersim_etcd::raft::RaftRole;
use clustersim_protocol::wire::etcd::Alarm;
use clustersim_protocol::wire::load::{RequestClass, RequestTally};
use clustersim_protocol::wire::{Address, Member};

use super::{Cluster, NODE_SAMPLES_MAX};
use crate::engine::plan::Plan;
use crate::engine::record::recorder::Recorder;
use crate::engine::record::{EtcdSample, Role, Sample, whole_gpus};
use crate::engine::run::quiet::Totals;

/// The number of regular samples in a long run.
const REGULAR: u64 = 2_000;

/// The time between two samples in a run of this plan with this many nodes.
pub fn interval(nodes: usize, plan: &Plan) -> Duration {
    let length = plan.expected_length.unwrap_or(plan.duration);
    Duration::from_secs((nodes as u64 * length.as_secs().max(1)).div_ceil(NODE_SAMPLES_MAX).max(1))
}

/// Drops every second sample.
pub fn halve(samples: &mut Vec<Sample>) {
    let mut keep = false;
    samples.retain(|_| {
        keep = !keep;
        keep
    });
}

impl Cluster {
    /// When the next regular sample is due. A long run also has one at its end.
    pub(in crate::engine::run) fn next_sample(&self) -> Time {
        self.next_sample
    }

    pub(super) fn take_sample(&mut self, now: Time, up: &dyn Fn(Address) -> bool, recorder: &mut Recorder) {
        let is_due = now >= self.next_sample;
        let has_room = ((recorder.samples.len() * self.requested.len()) as u64) < NODE_SAMPLES_MAX / 2;
        let has_new_requests = (is_due || (self.is_long && has_room)) && self.update_requested();
        let has_new_role = recorder.samples.last().is_some_and(|last| !self.has_etcd_as_in(last, up));
        if !(is_due || has_new_requests || has_new_role) {
            return;
        }
        let sample = self.sample(now, up);
        let before = now - Duration::from_secs(1);
        if let Some(last) = recorder.samples.last().filter(|last| last.at < before)
            && (has_new_role || (self.is_long && has_new_requests && has_room))
        {
            let unchanged = just_before(&sample, last, before);
            recorder.samples.push(unchanged);
        }
        recorder.samples.push(sample);
        if is_due {
            self.next_sample = now + self.sample_every;
            if self.is_long && self.plan.expected_length.is_none() {
                let every = (self.plan.duration.as_secs() / REGULAR).max(self.sample_every.as_secs() * 2);
                let end = self.plan.start + self.plan.length();
                self.next_sample = now + Duration::from_secs(every);
                if now < end {
                    self.next_sample = self.next_sample.min(end);
                }
            }
            self.thin_samples(recorder);
        }
    }

    /// Returns whether the requests on the nodes have changed since the last call.
    fn update_requested(&mut self) -> bool {
        let has_changed =
            self.observer.take_requests_changed() || self.requested.len() != self.cloud.table.node_count();
        if has_changed {
            self.requested = self.cloud.table.nodes().map(|node| self.observer.requested(&node.shape.name)).collect();
        }
        has_changed
    }

    fn has_etcd_as_in(&self, sample: &Sample, up: &dyn Fn(Address) -> bool) -> bool {
        self.etcd.iter().zip(1..).zip(&sample.etcd).all(|((member, number), old)| {
            let new = state_of(member.as_deref().filter(|_| up(Address::Etcd(Member(number)))), self.skipped);
            (new.role, new.term, new.no_space) == (old.role, old.term, old.no_space)
        })
    }

    fn sample(&mut self, now: Time, up: &dyn Fn(Address) -> bool) -> Sample {
        let mut etcd = Vec::new();
        for (member, number) in self.etcd.iter_mut().zip(1..) {
            let mut member = member.as_deref_mut().filter(|_| up(Address::Etcd(Member(number))));
            let mut latencies = member.as_mut().map(|member| member.take_commit_latencies()).unwrap_or_default();
            latencies.order();
            let commit_latency_p99 = latencies.get((latencies.len().saturating_sub(1)) * 99 / 100).copied();
            etcd.push(EtcdSample { commit_latency_p99, ..state_of(member.as_deref(), self.skipped) });
        }
        let mut api = Vec::new();
        for (server, number) in
            self.servers.iter_mut().zip(1..).filter(|_| self.plan.timings.apiserver.capacity.is_some())
        {
            api.push(self.last_figures.remove(&number).or_else(|| server.as_mut()?.take_sample(now)));
        }
        let gpus = whole_gpus(self.observer.requested_gpus);
        Sample { at: now, nodes: Arc::clone(&self.requested), etcd, gpus, api }
    }

    /// What has become of all requests to API servers with a capacity.
    pub fn api_requests(&self) -> Vec<(RequestClass, RequestTally)> {
        let mut all = self.tallies.clone();
        for (class, tally) in self.servers.iter().flatten().flat_map(|server| server.tallies()) {
            all.entry(class.clone()).or_default().join(tally);
        }
        all.into_iter().collect()
    }
}

/// The sample of a member without its latency. `None` stands for one that is down.
fn state_of(member: Option<&EtcdMember>, skipped: Totals) -> EtcdSample {
    let Some((member, status)) = member.and_then(|member| Some((member, member.status()?))) else {
        return EtcdSample {
            role: Role::Down,
            term: 0,
            commit: 0,
            applied: 0,
            revision: 0,
            db_bytes: 0,
            commit_latency_p99: None,
            no_space: false,
        };
    };
    EtcdSample {
        role: match status.role {
            RaftRole::Leader => Role::Leader,
            RaftRole::Candidate | RaftRole::PreCandidate => Role::Candidate,
            RaftRole::Follower => Role::Follower,
        },
        term: status.term.0,
        commit: status.commit.0 + skipped.writes,
        applied: status.applied.0 + skipped.writes,
        revision: status.revision.0 + skipped.writes,
        db_bytes: status.db_bytes + skipped.db_bytes,
        commit_latency_p99: None,
        no_space: member.store().is_some_and(|store| store.is_raised(Alarm::NoSpace)),
    }
}

/// The state of the `last` sample at the second before a change, with the counters of the `new` one
/// where it has any.
fn just_before(new: &Sample, last: &Sample, at: Time) -> Sample {
    let mut sample = Sample { at, ..last.clone() };
    for server in sample.api.iter_mut().flatten() {
        (server.answered, server.refused, server.latency_p99, server.list_latency_p99) = (0, 0, None, None);
    }
    for (old, new) in sample.etcd.iter_mut().zip(&new.etcd) {
        old.commit_latency_p99 = None;
        if old.role != Role::Down && new.role != Role::Down {
            (old.commit, old.applied, old.revision, old.db_bytes) =
                (new.commit, new.applied, new.revision, new.db_bytes);
        }
    }
    sample
}
