//! Ends admissions: for a preemptor, a stopped queue, pods that are not ready, or a failed node.
//!
//! An evicted workload keeps its quota until the host reports that its pods have stopped.

use clustersim_base::{Name, Time};
use clustersim_protocol::wire::queueing::{Hold, QueueEviction, QueueStep};

use crate::setup::specs::StopPolicy;
use crate::workloads::Stage;
use crate::{Due, Kueue, WorkloadId};

/// A workload is in a loop if it is preempted this often while no job arrives or ends (our choice).
const LOOP: u32 = 10;

impl Kueue {
    /// Returns false if the workload is evicted already.
    pub(crate) fn evict(&mut self, id: WorkloadId, eviction: QueueEviction) -> bool {
        let Some(grant) = self.workload_mut(id).grant_mut().filter(|grant| grant.eviction.is_none()) else {
            return false;
        };
        grant.eviction = Some(eviction.clone());
        self.set_timeout(id, None);
        self.notify(id, QueueStep::Evicted(eviction));
        true
    }

    pub(crate) fn evict_if_drained(&mut self, id: WorkloadId) {
        let demand = &self.class_of(id).demand;
        let of_local = self.setup.local_queue(&demand.namespace, &demand.queue).map(|local| local.stop_policy);
        let of_cluster = self.workload(id).grant().queue.map(|queue| self.setup.queues[queue.0].spec.stop_policy);
        if [of_local, of_cluster].contains(&Some(StopPolicy::HoldAndDrain)) {
            self.evict(id, QueueEviction::QueueStopped);
        }
    }

    /// An evicted job has no active pods any more. It frees its quota, and waits again.
    pub fn stopped(&mut self, now: Time, id: WorkloadId) {
        let Some(eviction) = self.workload(id).try_grant().and_then(|grant| grant.eviction.clone()) else { return };
        self.withdraw(now, id);
        match eviction {
            QueueEviction::PodsReadyTimeout(_) => self.back_off(now, id),
            QueueEviction::Preempted { .. } => self.return_after_preemption(id),
            QueueEviction::QueueStopped | QueueEviction::NodeFailure(_) => self.enqueue(id),
        }
    }

    fn return_after_preemption(&mut self, id: WorkloadId) {
        let changes = self.outside_changes;
        let workload = self.workload_mut(id);
        let earlier = if workload.preemptions.1 == changes { workload.preemptions.0 } else { 0 };
        workload.preemptions = (earlier + 1, changes);
        if earlier + 1 < LOOP {
            return self.enqueue(id);
        }
        workload.stage = Stage::Looping;
        self.looping.push(id);
        self.report_wait(id, vec![Hold::Loop]);
    }

    pub(crate) fn note_outside_change(&mut self) {
        self.outside_changes += 1;
        for id in std::mem::take(&mut self.looping) {
            self.enqueue(id);
        }
    }

    /// Reports whether all pods of an admitted job are ready, or have succeeded.
    pub fn set_pods_ready(&mut self, now: Time, id: WorkloadId, are_ready: bool) {
        let Some(wait) = self.setup.configuration.wait_for_pods_ready else { return };
        let Some(grant) = self.workload_mut(id).grant_mut().filter(|grant| grant.eviction.is_none()) else { return };
        let timeout = if grant.was_ready { wait.recovery_timeout } else { Some(wait.timeout) };
        grant.was_ready |= are_ready;
        if are_ready {
            self.not_ready.remove(&id);
            self.set_timeout(id, None);
        } else if self.not_ready.insert(id) {
            self.set_timeout(id, timeout.map(|timeout| now + timeout));
        }
    }

    pub(crate) fn set_timeout(&mut self, id: WorkloadId, at: Option<Time>) {
        let Some(grant) = self.workload_mut(id).grant_mut() else { return };
        if let Some(earlier) = std::mem::replace(&mut grant.timeout_at, at) {
            self.agenda.remove(&(earlier, Due::PodsReadyTimeout(id)));
        }
        self.agenda.extend(at.map(|at| (at, Due::PodsReadyTimeout(id))));
    }

    pub(crate) fn time_out(&mut self, id: WorkloadId) {
        let Some(wait) = self.setup.configuration.wait_for_pods_ready else { return };
        let timeout = wait.recovery_timeout.filter(|_| self.workload(id).grant().was_ready).unwrap_or(wait.timeout);
        self.evict(id, QueueEviction::PodsReadyTimeout(timeout));
    }

    /// `UpdateRequeueState` and `triggerDeactivation`
    fn back_off(&mut self, now: Time, id: WorkloadId) {
        let Some(wait) = self.setup.configuration.wait_for_pods_ready else { return self.enqueue(id) };
        let workload = self.workload_mut(id);
        if wait.backoff_limit.is_some_and(|limit| workload.timeouts >= limit) {
            workload.stage = Stage::Deactivated;
            return self.report_wait(id, vec![Hold::Deactivated]);
        }
        let delay = (wait.backoff_base * (1 << workload.timeouts.min(20))).min(wait.backoff_max);
        workload.timeouts += 1;
        workload.stage = Stage::BackingOff(now + delay);
        if wait.requeues_by_eviction {
            workload.queued_at = now.truncate_to_second();
        }
        self.agenda.insert((now + delay, Due::EndOfBackOff(id)));
        self.report_wait(id, vec![Hold::BackOff(delay)]);
    }

    /// Reports that an admitted job has lost a node of its [`Placement`](crate::Placement), by the
    /// node's hostname.
    pub fn node_failed(&mut self, id: WorkloadId, node: &Name) {
        if let Some(grant) = self.workload_mut(id).grant_mut().filter(|grant| !grant.failed_nodes.contains(node)) {
            grant.failed_nodes.push(node.clone());
            self.damaged.insert(id);
        }
    }

    /// Kueue replaces one node at a time. It evicts a job that has lost a second one before that.
    pub(crate) fn replace_failed_nodes(&mut self) {
        while let Some(id) = self.damaged.pop_first() {
            let Some(grant) = self.workload_mut(id).grant_mut().filter(|grant| grant.eviction.is_none()) else {
                continue;
            };
            let failed = std::mem::take(&mut grant.failed_nodes);
            if failed.len() == 1 && self.replace_node(id, &failed[0]) {
                self.notify(id, QueueStep::NodeReplaced(failed[0].clone()));
            } else {
                self.evict(id, QueueEviction::NodeFailure(failed[0].clone()));
            }
        }
    }

    fn replace_node(&mut self, id: WorkloadId, node: &Name) -> bool {
        for position in 0..self.workload(id).grant().domains.len() {
            let mut domains = self.workload(id).grant().domains[position].clone();
            let class = self.class_of(id);
            let request = class.topologies[domains.set].clone().unwrap_or(crate::TopologyRequest::Unconstrained);
            let pods = &class.demand.pod_sets[domains.set];
            if !self.topologies.replace(&mut domains, pods, &request, node) {
                return false;
            }
            let placement = self.topologies.placement(&domains);
            self.count_usage(id, -1);
            let grant = self.workload_mut(id).grant_mut().expect("the workload is admitted");
            grant.admission.pod_sets[domains.set].placement = Some(placement);
            grant.domains[position] = domains;
            self.count_usage(id, 1);
        }
        true
    }
}
