//! The present and the ordered nodes, as places for pods during one decision.

use clustersim_base::{Map, Name, Order};
use clustersim_objects::{Kind, Node};
use clustersim_scheduler::{PodInfo, Slot};

use super::fleet::PoolMachines;
use super::market::{Market, Mover, PlacementAttempt};
use crate::{Context, Fit};

/// Free milli-CPU, memory and pods. This quick test rejects most nodes before the scheduler's
/// filters run.
#[derive(Clone, Copy)]
struct FreeRoom(i64, i64, i64);

impl FreeRoom {
    fn holds(self, attempt: &PlacementAttempt) -> bool {
        attempt.requests.cpu <= self.0 && attempt.requests.memory <= self.1 && self.2 > 0
    }
}

pub struct HostNode {
    pub name: Name,
    pub is_initialized: bool,
    /// Its `consolidateAfter` has not passed, so consolidation moves no pod to it.
    pub is_settling: bool,
    slot: Slot,
    left: FreeRoom,
}

/// The nodes in the order in which Karpenter tries them: initialised ones first, then by name.
#[derive(Default)]
pub struct HostNodes {
    pub all: Vec<HostNode>,
    /// The room of each host before the current trial.
    rooms: Vec<FreeRoom>,
    changed: Vec<usize>,
    /// By [`PlacementAttempt::id`]: the hosts that had room, and whether the filters that read only
    /// the node accept them, once that is known.
    roomy: Map<u32, Vec<(u32, Option<bool>)>>,
}

impl HostNodes {
    /// Changes `cx.fit` to the cluster as it will be: without the nodes that are being removed, and
    /// with those that are starting.
    pub fn new(fleet: &PoolMachines, market: &Market, cx: &mut Context<'_>) -> HostNodes {
        let mut names = Vec::with_capacity(fleet.len());
        for (name, member) in fleet {
            if member.is_going() {
                cx.fit.remove_node(name);
                continue;
            }
            if member.initialized.is_none() {
                let mut node = Node::clone(cx.cache.node(name).unwrap_or(&member.instance.node));
                node.spec.taints.retain(|taint| !member.is_startup_taint(taint));
                cx.fit.set_node(name, &node);
                cx.fit.add_daemons(name, cx.cache);
            }
            names.push((name, member.initialized.is_some(), member.is_settling(market, cx.now)));
        }
        for meta in cx.cache.list(Kind::Node).map(|(_, stored)| stored.object.meta()) {
            if !fleet.contains_key(&meta.name) && !meta.is_deleting() && !cx.is_going(&meta.name) {
                names.push((&meta.name, true, false));
            }
        }
        names.order_by_key(|(name, is_initialized, _)| (!is_initialized, *name));
        let host = |(name, is_initialized, is_settling): (&Name, bool, bool)| {
            let node = cx.fit.node(name)?;
            let (all, used) = (&node.allocatable, &node.requested);
            let left = FreeRoom(
                (all.cpu - used.cpu).max(0),
                (all.memory - used.memory).max(0),
                node.allowed_pods - node.pod_count,
            );
            Some(HostNode { name: name.clone(), is_initialized, is_settling, slot: node.slot, left })
        };
        let all: Vec<HostNode> = names.into_iter().filter_map(host).collect();
        HostNodes { rooms: all.iter().map(|host| host.left).collect(), all, changed: Vec::new(), roomy: Map::default() }
    }

    pub fn position(&self, name: &Name) -> Option<usize> {
        let find = |is_new| self.all.binary_search_by(|it| (!it.is_initialized, &it.name).cmp(&(is_new, name))).ok();
        find(false).or_else(|| find(true))
    }

    /// The first host that all filters accept. `pod` has the spec of the attempt.
    pub fn first(
        &mut self,
        pod: &PodInfo,
        attempt: &PlacementAttempt,
        wish: Option<usize>,
        spares_settling: bool,
        fit: &Fit,
    ) -> Option<usize> {
        let roomy = self.roomy.entry(attempt.id).or_insert_with(|| with_room(&self.rooms, attempt));
        let hosts = wish.into_iter().chain(roomy.iter().map(|(at, _)| *at as usize));
        let mut hosts = hosts.filter(|at| self.all[*at].is_open(attempt, spares_settling)).peekable();
        hosts.peek()?;
        let filters = fit.filters(pod).ok()?;
        hosts.find(|at| {
            let node = fit.snapshot().nodes().info(self.all[*at].slot);
            filters.accept(node) && attempt.untolerated(node.taints()).is_none()
        })
    }

    /// The first host for a consolidated pod, ignoring the rules about volumes and other pods.
    pub fn first_roughly(&mut self, pod: &PodInfo, attempt: &PlacementAttempt, fit: &mut Fit) -> Option<usize> {
        let roomy = self.roomy.entry(attempt.id).or_insert_with(|| with_room(&self.rooms, attempt));
        for rank in 0..roomy.len() {
            let at = roomy[rank].0 as usize;
            if !self.all[at].is_open(attempt, true) {
                continue;
            }
            if roomy[rank].1.is_none() {
                let pod = attempt.applied_to(pod, fit);
                let filters = fit.filters(&pod);
                // Preparing the filters costs as much as asking them about dozens of nodes.
                for (at, is_accepted) in roomy[rank..].iter_mut().take(32) {
                    let node = fit.snapshot().nodes().info(self.all[*at as usize].slot);
                    *is_accepted = Some(filters.iter().flat_map(|it| it.of_node()).all(|filter| filter.fits(node)));
                }
            }
            if roomy[rank].1 == Some(true) {
                return Some(at);
            }
        }
        None
    }

    pub fn take(&mut self, at: usize, attempt: &PlacementAttempt) {
        let FreeRoom(cpu, memory, pods) = self.all[at].left;
        self.all[at].left = FreeRoom(cpu - attempt.requests.cpu, memory - attempt.requests.memory, pods - 1);
        self.changed.push(at);
    }

    /// Leaves a host out of the current trial.
    pub fn close(&mut self, at: usize) {
        self.all[at].left = FreeRoom(0, 0, 0);
        self.changed.push(at);
    }

    /// Keeps a pod on a host for all later trials.
    pub fn reserve(&mut self, at: usize, pod: &Mover, fit: &mut Fit) {
        self.take(at, &pod.attempts[0]);
        self.rooms[at] = self.all[at].left;
        fit.place(&pod.info, &self.all[at].name);
    }

    /// Ends a trial, and takes its changes back.
    pub fn undo(&mut self) {
        self.changed.drain(..).for_each(|at| self.all[at].left = self.rooms[at]);
    }
}

impl HostNode {
    fn is_open(&self, attempt: &PlacementAttempt, spares_settling: bool) -> bool {
        self.left.holds(attempt) && !(spares_settling && self.is_settling)
    }
}

fn with_room(rooms: &[FreeRoom], attempt: &PlacementAttempt) -> Vec<(u32, Option<bool>)> {
    rooms.iter().zip(0..).filter(|(room, _)| room.holds(attempt)).map(|(_, at)| (at, None)).collect()
}
