//! Takes the samples of a record.

use std::sync::Arc;

use clustersim_base::{Duration, Order, Time};
use clustersim_protocol::wire::etcd::Alarm;
use clustersim_protocol::wire::{Address, Member};

use super::{Cluster, NODE_SAMPLES_MAX};
use crate::engine::plan::Plan;
use crate::engine::record::{EtcdSample, Role, Sample, whole_gpus};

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
    pub(super) fn sample(&mut self, now: Time, up: &dyn Fn(Address) -> bool) -> Sample {
        if self.observer.take_requests_changed() || self.requested.len() != self.cloud.table.node_count() {
            self.requested = self.cloud.table.nodes().map(|node| self.observer.requested(&node.shape.name)).collect();
        }
        let nodes = Arc::clone(&self.requested);
        let etcd = self.etcd.iter_mut().enumerate().map(|(index, member)| {
            let down = EtcdSample {
                role: Role::Down,
                term: 0,
                commit: 0,
                applied: 0,
                revision: 0,
                db_bytes: 0,
                commit_latency_p99: None,
                no_space: false,
            };
            let address = Address::Etcd(Member(index as u16 + 1));
            let Some(member) = member.as_mut().filter(|_| up(address)) else { return down };
            let mut latencies = member.take_commit_latencies();
            latencies.order();
            let p99 = latencies.get((latencies.len().saturating_sub(1)) * 99 / 100).copied();
            let Some(status) = member.status() else { return down };
            EtcdSample {
                role: match status.role {
                    clustersim_etcd::raft::RaftRole::Leader => Role::Leader,
                    clustersim_etcd::raft::RaftRole::Candidate | clustersim_etcd::raft::RaftRole::PreCandidate => {
                        Role::Candidate
                    }
                    clustersim_etcd::raft::RaftRole::Follower => Role::Follower,
                },
                term: status.term.0,
                commit: status.commit.0,
                applied: status.applied.0,
                revision: status.revision.0,
                db_bytes: status.db_bytes,
                commit_latency_p99: p99,
                no_space: member.store().is_some_and(|store| store.is_raised(Alarm::NoSpace)),
            }
        });
        let etcd = etcd.collect();
        Sample { at: now, nodes, etcd, gpus: whole_gpus(self.observer.requested_gpus) }
    }
}
