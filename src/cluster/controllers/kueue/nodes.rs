//! What Kueue's topologies need to know about nodes (`controller/tas`).

use clustersim_base::{Name, Time};
use clustersim_kueue::setup::Setup;
use clustersim_kueue::{Admission, NodeRoom};
use clustersim_objects::node::labels::HOSTNAME;
use clustersim_objects::{Kind, Node, Pod, Taint, TaintEffect};
use clustersim_protocol::client::{Cache, Change};

use super::KueueController;
use super::parts::{self, Parts};

/// Whether the change of a node can change the room in a topology.
pub fn matters(change: &Change) -> bool {
    let [Some(old), Some(new)] = [&change.old, &change.new].map(|it| it.as_ref().and_then(|it| it.object.as_node()))
    else {
        return true;
    };
    old.is_ready() != new.is_ready()
        || old.spec != new.spec
        || old.meta.labels != new.meta.labels
        || old.status.allocatable != new.status.allocatable
}

pub fn is_placed(admission: &Admission) -> bool {
    admission.pod_sets.iter().any(|set| set.placement.is_some())
}

/// The hostnames of a job's nodes that are deleted, or that are unusable and have lost its pods.
pub fn failed(admission: &Admission, parts: &Parts, cache: &Cache, setup: &Setup) -> Vec<Name> {
    let mut failed = Vec::new();
    for (set, admitted) in admission.pod_sets.iter().enumerate() {
        let Some(placement) = admitted.placement.as_ref().filter(|placement| placement.levels == [HOSTNAME]) else {
            continue;
        };
        let pods = parts.pods();
        let of_flavor = setup.flavor(&placement.flavor).map_or(&[][..], |flavor| &flavor.spec.tolerations);
        let repels = |taint: &Taint| {
            let is_tolerated = pods.iter().any(|(own, _, pod)| *own == set && pod.spec.tolerates(taint))
                || of_flavor.iter().any(|toleration| toleration.tolerates(taint));
            !pods.is_empty() && taint.effect != TaintEffect::PreferNoSchedule && !is_tolerated
        };
        let is_lost = |node: &Node| {
            let has_pod = pods.iter().any(|(.., pod)| pod.node.as_ref() == Some(&node.meta.name));
            !has_pod && (!node.is_ready() || node.spec.taints.iter().any(repels))
        };
        for hostname in placement.domains.iter().flat_map(|(values, _)| values) {
            if node_with_hostname(hostname, cache).is_none_or(is_lost) {
                failed.push(hostname.clone());
            }
        }
    }
    failed
}

fn node_with_hostname<'c>(hostname: &Name, cache: &'c Cache) -> Option<&'c Node> {
    let mut all = cache.list(Kind::Node).filter_map(|(_, stored)| stored.object.as_node());
    cache.node(hostname).or_else(|| all.find(|node| node.meta.label(HOSTNAME) == Some(hostname)))
}

impl KueueController {
    /// Gives Kueue the nodes, if they have changed and a decision may need them.
    pub(super) fn report_nodes(&mut self, now: Time, cache: &Cache) {
        let is_needed = self.has_new_nodes || (self.has_new_pods && self.kueue.has_work(now));
        if !is_needed || !self.kueue.setup().has_topologies() {
            return;
        }
        let mut rooms = Vec::new();
        for (_, stored) in cache.list(Kind::Node) {
            let mut room = NodeRoom::new(stored.object.clone());
            for (key, stored) in cache.pods_on(&stored.object.meta().name) {
                let owner = parts::owner(&stored.object, &self.kinds);
                let job = self.jobs.get(key).or_else(|| self.jobs.get(owner.as_ref()?));
                let has_lost_job = owner.as_ref().is_some_and(|owner| {
                    let is_job = owner.kind() == Kind::Job || owner.kind().is_job_set();
                    is_job && cache.get(owner).is_none_or(|job| parts::has_ended(&job.object))
                });
                let is_placed = |pod: &Pod| {
                    (job.is_some() || has_lost_job) && self.kueue.has_placed(job.map(|it| it.id), &pod.spec)
                };
                let counts = |pod: &&Pod| !pod.status.phase.is_terminal() && !is_placed(pod);
                if let Some(pod) = stored.object.as_pod().filter(counts) {
                    room.add(&pod.spec);
                }
            }
            rooms.push(room);
        }
        self.has_new_pods = false;
        self.kueue.set_nodes(now, rooms, std::mem::take(&mut self.has_new_nodes));
    }
}
