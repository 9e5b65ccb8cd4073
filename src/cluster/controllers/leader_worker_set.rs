//! Keeps the groups of a LeaderWorkerSet, creates a group again when one of its pods restarts, and
//! rolls out group by group (LWS v1.0.0, `pkg/controllers`). The real controller is a Deployment of
//! its own.

use std::sync::Arc;

use clustersim_base::{Map, Name, Time};
use clustersim_objects::leader_worker_set::{LeaderWorkerSet, NAME_LABEL, REVISION_LABEL};
use clustersim_objects::{Key, Kind, Object, Pod, Stored};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::api::{Part, Reason, Verb};
use clustersim_protocol::wire::fact::Subject;

use super::job_set::{delete, update};
use super::{Answers, Controller, Items, Requests, SyncResult, decided};

#[derive(Clone)]
pub struct LeaderWorkerSetController {
    /// LeaderWorkerSet, StatefulSet and Pod.
    kinds: [Kind; 3],
    /// Each version that it has seen, for the workers of a leader that a rollout has not reached.
    revisions: Map<(Key, Name), LeaderWorkerSet>,
}

#[derive(Clone, Copy, Default)]
struct GroupState {
    is_ready: bool,
    is_updated: bool,
}

/// The first group that may get the new templates (`rollingUpdatePartition`).
fn partition(groups: &[GroupState], step: usize, current: usize) -> usize {
    let done = groups.iter().rev().take_while(|group| group.is_ready && group.is_updated).count();
    let by_step = groups.len().saturating_sub(done + step);
    let mut partition = by_step + groups[..by_step].iter().filter(|group| !group.is_ready).count();
    for index in (by_step..groups.len().min(partition + 1)).rev() {
        if groups[index].is_ready && !groups[index].is_updated {
            break;
        }
        partition = index;
    }
    partition.min(current)
}

fn has_restarted(pod: &Pod) -> bool {
    let mut containers = pod.status.init_container_statuses.iter().chain(pod.status.container_statuses.iter());
    pod.meta.is_deleting() || containers.any(|container| container.restart_count > 0)
}

impl LeaderWorkerSetController {
    pub fn new(kind: Kind) -> LeaderWorkerSetController {
        LeaderWorkerSetController { kinds: [kind, Kind::StatefulSet, Kind::Pod], revisions: Map::default() }
    }

    /// Gives a leader its workers, or deletes it if its group must begin again.
    fn sync_group(
        &self,
        key: &Key,
        current: &LeaderWorkerSet,
        stored: &Stored,
        cache: &Cache,
        out: &mut Requests<Key>,
    ) -> GroupState {
        let Some(leader) = stored.object.as_pod().filter(|pod| !pod.meta.is_deleting()) else {
            return GroupState::default();
        };
        let revision = leader.meta.label(REVISION_LABEL).cloned().unwrap_or_default();
        let is_updated = revision == current.revision();
        let set = self.revisions.get(&(key.clone(), revision)).unwrap_or(current);
        let found = cache.find(Kind::StatefulSet, &leader.meta.namespace, &leader.meta.name);
        let own = found.filter(|it| it.object.meta().controller().is_some_and(|owner| owner.uid == leader.meta.uid));
        let workers = own.into_iter().flat_map(|it| cache.controlled_by(&it.object.meta().uid, Kind::Pod));
        let workers = Vec::from_iter(workers.filter_map(|(_, worker)| worker.object.as_pod()));
        if let Some(pod) = workers.iter().copied().chain([leader]).find(|pod| has_restarted(pod))
            && current.recreates_groups()
        {
            let words =
                format!("creates the group of {} again, since {} has restarted", leader.meta.name, pod.meta.name);
            out.record(decided(Subject::Object(key.clone()), words));
            delete(stored, out);
            return GroupState { is_ready: false, is_updated };
        }
        if found.is_none()
            && set.workers() > 0
            && (leader.is_ready() || !set.waits_for_leader())
            && let Some(object) = set.workers_of(&leader.meta)
        {
            out.send(Verb::Create { object: Arc::new(object) });
        }
        let ready_workers = workers.iter().filter(|worker| worker.is_ready()).count() as u64;
        GroupState { is_ready: leader.is_ready() && ready_workers >= set.workers(), is_updated }
    }

    fn sync(&self, key: &Key, set: &LeaderWorkerSet, leaders: &Stored, cache: &Cache, out: &mut Requests<Key>) {
        let mut groups = Vec::new();
        for index in 0..set.replicas() {
            let leader = cache.find(Kind::Pod, key.namespace(), &format!("{}-{index}", key.name()));
            groups.push(leader.map(|leader| self.sync_group(key, set, leader, cache, out)).unwrap_or_default());
        }
        let Some(old) = leaders.object.as_stateful_set() else { return };
        let current = old.spec.update_strategy.rolling_update.as_ref().and_then(|it| it.partition).unwrap_or(0);
        let is_new = old.spec.template.meta.labels.get(REVISION_LABEL) != Some(&set.revision());
        let wanted = if is_new {
            set.replicas().min(old.spec.replicas.unwrap_or(0))
        } else {
            partition(&groups, set.max_unavailable() as usize, current as usize) as u64
        };
        if (is_new || wanted != current || old.spec.replicas != Some(set.replicas()))
            && let Some(Object::StatefulSet(from)) = set.leaders(wanted)
        {
            let mut new = old.clone();
            new.spec.replicas = from.spec.replicas;
            new.spec.update_strategy = from.spec.update_strategy.clone();
            if is_new {
                new.spec.template = from.spec.template.clone();
            }
            update(leaders, new.into(), Part::Main, out);
        }
    }
}

impl Controller for LeaderWorkerSetController {
    type Item = Key;
    type Progress = ();

    /// Its client may send 500 requests per second.
    const RATE_FACTORS: (u64, u64) = (25, 17);

    fn name(&self) -> &'static str {
        "lws-controller-manager"
    }

    fn watches(&self) -> &[Kind] {
        &self.kinds
    }

    fn items_for(&mut self, _now: Time, change: &Change, _cache: &Cache, items: &mut Items<Key>) {
        let meta = change.object().meta();
        if change.kind() == self.kinds[0] {
            items.add(change.key.clone());
        } else if let Some(name) = meta.label(NAME_LABEL) {
            items.add(Key::new(self.kinds[0], &meta.namespace, name));
        }
    }

    fn reconcile(&mut self, _now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<()> {
        let stored = cache.get(key).filter(|stored| !stored.object.meta().is_deleting());
        let Some(set) = stored.and_then(|stored| LeaderWorkerSet::of(&stored.object)) else {
            self.revisions.retain(|(own, _), _| own != key);
            return SyncResult::Done;
        };
        self.revisions.insert((key.clone(), set.revision()), set.clone());
        if let Some(leaders) = cache.find(Kind::StatefulSet, key.namespace(), key.name()) {
            self.sync(key, &set, leaders, cache, out);
        } else if let Some(object) = set.leaders(0) {
            out.send(Verb::Create { object: Arc::new(object) });
        }
        if out.sent() == 0 { SyncResult::Done } else { SyncResult::Await(()) }
    }

    fn resume(
        &mut self,
        _: Time,
        _: &Key,
        (): (),
        answers: &Answers,
        _: &Cache,
        _: &mut Requests<Key>,
    ) -> SyncResult<()> {
        let is_settled = answers.all_ok_or(&[Reason::NotFound, Reason::AlreadyExists, Reason::NamespaceTerminating]);
        if is_settled { SyncResult::Done } else { SyncResult::Retry }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A capital letter is a ready group. `n` has the new templates, and `o` the old ones.
    #[test]
    fn a_rollout_waits_for_each_group_and_for_old_ones_that_are_not_ready() {
        for (groups, step, expected) in
            [("OOO", 1, 2), ("OOn", 1, 2), ("OON", 1, 1), ("oOO", 1, 3), ("OOOO", 2, 2), ("NNN", 1, 0)]
        {
            let state = |group: char| GroupState { is_ready: group.is_uppercase(), is_updated: "nN".contains(group) };
            assert_eq!(partition(&Vec::from_iter(groups.chars().map(state)), step, groups.len()), expected, "{groups}");
        }
    }
}
