//! The cluster's part in adding nodes, and in checking the autoscalers.

use clustersim_autoscalers::Cloud;
use clustersim_base::Time;
use clustersim_protocol::wire::api::Verb;
use clustersim_protocol::wire::scaling::Scaling;
use clustersim_protocol::wire::{Address, NodeId};

use super::{Cluster, samples};
use crate::engine::checks::Breach;
use crate::engine::checks::scaling::{ScaledCluster, ScalingChecks};
use crate::engine::record::HeldRemoval;
use crate::engine::record::recorder::Recorder;

impl Cluster {
    /// Makes room for a node that the cloud has added to its table.
    pub(in crate::engine) fn node_added(&mut self, node: NodeId, recorder: &mut Recorder) {
        let (name, kubelet) = (&self.cloud.table.node(node).shape.name, Address::Kubelet(node));
        self.kubelets.push(None);
        self.sample_every = self.sample_every.max(samples::interval(self.kubelets.len(), &self.plan));
        recorder.set_process_of_name(name.clone(), kubelet);
        recorder.add_machine_name(name.clone());
    }

    pub(crate) fn keep_nodes(&mut self, keeps: bool, now: Time) {
        self.autoscaler.as_mut().expect("the autoscaler starts with the run").keep_nodes(keeps, now);
    }

    /// The drains of the autoscalers that wait for a pod.
    pub fn held_removals(&self) -> Vec<HeldRemoval> {
        let mut all = Vec::new();
        for (node, why, hold) in self.autoscaler.iter().flat_map(|autoscaler| autoscaler.held_drains()) {
            all.push(HeldRemoval {
                node: node.clone(),
                why,
                pod: hold.pod.clone(),
                workload: self.observer.workload_of_pod(&hold.pod).cloned(),
                blocker: hold.blocker.clone(),
                since: hold.since,
                until: Some(hold.until).filter(|until| *until != Time::NEVER),
            });
        }
        all
    }

    pub(super) fn autoscaler_deadline(&self) -> Time {
        match &self.autoscaler {
            Some(autoscaler) if autoscaler.has_started() && self.cloud.has_events() => Time::ZERO,
            Some(autoscaler) => autoscaler.deadline(),
            None => Time::NEVER,
        }
    }

    /// Checks a fact about an object of this name before it is recorded.
    pub(in crate::engine) fn check_scaling(&mut self, now: Time, name: &str, fact: &Scaling, recorder: &mut Recorder) {
        self.expectations.advance(now, &self.observer, recorder);
        self.check(now, recorder, &|checks, state| checks.fact(name, fact, state));
    }

    pub(super) fn check_request(&mut self, now: Time, verb: &Verb, recorder: &mut Recorder) {
        self.check(now, recorder, &|checks, state| checks.request(verb, state));
    }

    pub(super) fn check_orders(&mut self, now: Time, recorder: &mut Recorder) {
        let is_working = self.autoscaler.as_ref().is_some_and(|it| it.is_working());
        self.check(now, recorder, &|checks, state| checks.orders(is_working, state));
    }

    fn check(
        &mut self,
        now: Time,
        recorder: &mut Recorder,
        check: &dyn Fn(&mut ScalingChecks, &ScaledCluster) -> Option<Breach>,
    ) {
        let (Some(plan), Some(autoscaler)) = (&self.plan.cloud, &self.autoscaler) else { return };
        let (instances, cache) = (self.cloud.instances(), autoscaler.cache());
        let state = ScaledCluster { now, plan, instances, ledger: &recorder.ledger, observer: &self.observer, cache };
        let violation = check(&mut self.checks.scaling, &state);
        recorder.violations.extend(violation);
    }
}
