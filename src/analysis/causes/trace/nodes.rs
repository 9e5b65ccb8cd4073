//! Follows the readiness and the taints of a node, and the silence of a node or a leader.

use clustersim_base::Duration;
use clustersim_objects::Key;
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::scaling::Scaling;
use clustersim_simulator::engine::record::Entry;

use super::{Link, Tracer, faults, sizes};
use crate::origin::Source;

/// Within this time after a starvation or a pause, a kubelet reports that it has missed its checks
/// of the container runtime.
const AFTER_STALL: Duration = Duration::from_secs(15);

impl<'r> Tracer<'r> {
    pub(super) fn of_silence(&self, entry: &Entry, of: &Subject, since: Duration, recorded: Link) -> Link {
        let is_known = |it: &usize| matches!(self.entry(*it).fact.what, What::Scaling(_) | What::StoppedLeading);
        if self.is_fault(recorded) || recorded.as_ref().is_some_and(is_known) {
            return recorded;
        }
        let time = entry.at - since..=entry.at;
        let (namespace, fault) = match of {
            Subject::Object(node) => ("kube-node-lease", faults::of_heartbeats(self.record, time, node.name())),
            Subject::Actor(Address::Etcd(_)) => return recorded,
            Subject::Actor(_) | Subject::Place(_) | Subject::Run => {
                ("kube-system", faults::of_control_plane(self.record, time))
            }
        };
        let refusal = self.webhooks.values().find(|(_, blocked)| blocked.iter().any(|it| **it == *namespace));
        refusal.map(|(fact, _)| *fact).or(self.fault(fault)).or(recorded)
    }

    pub(super) fn of_node(&mut self, at: usize, key: &'r Key, entry: &Entry, recorded: Link) -> Link {
        let node = self.nodes.entry(key.name()).or_default();
        let (was_ready, lost, started) = (node.is_ready, node.lost, node.started);
        let interrupted = node.interrupted.filter(|it| Some(*it) > node.removed);
        let relieved = node.relieved.filter(|it| entry.at <= self.record.facts[*it].at + AFTER_STALL);
        match &entry.fact.what {
            What::Created { .. } => (node.evicts, node.bars_daemons, node.is_gone) = (Vec::new(), Vec::new(), false),
            What::Removed { .. } => (node.removed, node.is_gone) = (Some(at), true),
            What::Relieved => node.relieved = Some(at),
            What::Scaling(scaling) if matches!(**scaling, Scaling::Interrupted { .. }) => node.interrupted = Some(at),
            What::NodeReady { status, .. } => {
                node.is_ready = *status == "True";
                node.lost = if was_ready || *status == "Unknown" { Some(at) } else { lost };
                if was_ready && *status == "False" && self.source(recorded) == Source::Unknown {
                    let fault_since = |since| faults::of_kubelet(self.record, since..=entry.at, key.name());
                    let fault = fault_since(entry.at).or_else(|| fault_since(entry.at - AFTER_STALL));
                    return self.fault(fault).max(started).max(relieved).max(interrupted).or(recorded);
                }
            }
            What::Tainted { taint, .. } => {
                node.evicts.extend(taint.ends_with(":NoExecute").then_some(at));
                node.bars_daemons.extend(sizes::bars_daemons(taint).then_some(at));
                if ["node.kubernetes.io/unreachable:", "node.kubernetes.io/not-ready:"]
                    .iter()
                    .any(|it| taint.starts_with(it))
                {
                    return self.settle(recorded, &[lost]);
                }
            }
            What::Untainted { taint, .. } => {
                let is_it = |it: &usize| matches!(&self.record.facts[*it].fact.what, What::Tainted { taint: old, .. } if old == taint);
                node.evicts.retain(|it| !is_it(it));
                let lifted = node.bars_daemons.iter().copied().rfind(is_it);
                node.barred_daemons = lifted.map(|taint| (taint, entry.at)).or(node.barred_daemons);
                node.bars_daemons.retain(|it| !is_it(it));
            }
            _ => {}
        }
        recorded
    }
}
