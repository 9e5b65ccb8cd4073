//! Collects pods in batches, and orders nodes for them (upstream `pkg/controllers/provisioning`).
//!
//! Karpenter avoids a refused or interrupted offering for 3 min. On AWS, it orders metal types and
//! types with accelerators only if no other type fits, or if the pool has `minValues`.

use clustersim_base::{Cause, Duration, Map, Name, Order as _, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::scaling::{Need, NoNode, Owner, Refusal};

use super::claim::Claim;
use super::fleet::limits_left;
use super::hosts::HostNodes;
use super::market::Mover;
use super::packing::{Packing, PackingTrial, PodPlace, Purpose};
use super::{Config, Karpenter, Timer, events, pods};
use crate::{Context, Order};

/// Upstream looks at a waiting pod again after this time.
const RETRY: Duration = Duration::from_secs(10);

/// The state of the loop.
#[derive(Clone)]
pub struct Provisioning {
    /// When the open batch began, and when it closes.
    batch: Option<(Time, Time)>,
    /// When the pods of earlier batches are tried again.
    retry: Time,
    last: Time,
    /// The node on which each waiting pod is expected.
    expected: Map<Key, Name>,
}

impl Default for Provisioning {
    fn default() -> Provisioning {
        Provisioning { batch: None, retry: Time::NEVER, last: Time::ZERO, expected: Map::default() }
    }
}

impl Provisioning {
    pub fn due(&self) -> Time {
        self.batch.map_or(self.retry, |(_, closes)| closes)
    }

    /// Opens a batch, or keeps it open.
    pub fn trigger(&mut self, now: Time, config: &Config) {
        let began = self.batch.map_or(now, |(began, _)| began);
        self.batch = Some((began, (now + config.batch_idle).min(began + config.batch_max)));
    }

    /// Schedules another attempt for the waiting pods, if there are any.
    pub fn wake(&mut self, cx: &Context<'_>) {
        if !cx.pending.is_empty() || !self.expected.is_empty() {
            self.retry = self.retry.min(self.next_look(cx.now));
        }
    }

    fn next_look(&self, now: Time) -> Time {
        now.next_tick(self.last + RETRY, RETRY)
    }
}

impl Karpenter {
    /// Places the Pending pods and those of nodes that are being removed, and undoes the trial.
    /// Returns each pod with its cause. A pod keeps the node on which it is expected, if it still
    /// fits.
    pub(super) fn pack_waiting(
        &self,
        hosts: &mut HostNodes,
        draw: usize,
        cx: &mut Context<'_>,
    ) -> (Vec<(Mover, Cause)>, Packing) {
        let mut waiting = Vec::new();
        for (key, cause) in cx.pending {
            let stored = cx.cache.get(key).filter(|_| preempts_on(key, cx).is_none());
            waiting.extend(stored.map(|stored| (self.market.mover(stored, cx.fit), *cause)));
        }
        for (name, member) in self.fleet.iter().filter(|(_, member)| member.is_going()) {
            for (_, stored) in cx.cache.pods_on(name) {
                if stored.object.as_pod().is_some_and(|pod| pods::is_reschedulable(pod) && pods::can_leave(pod, cx)) {
                    waiting.push((self.market.mover(stored, cx.fit), member.cause));
                }
            }
        }
        let wish = |pod: &Mover| hosts.position(self.provisioning.expected.get(&pod.info.key)?);
        let mut all: Vec<_> = waiting.into_iter().map(|it| (wish(&it.0), it)).collect();
        all.order_by(|one, other| one.0.is_none().cmp(&other.0.is_none()).then_with(|| one.1.0.order(&other.1.0)));
        let (wishes, waiting): (Vec<_>, Vec<_>) = all.into_iter().unzip();
        let (mark, left) = (cx.fit.mark(), limits_left(&self.fleet, &self.market, cx.planted));
        let trial = PackingTrial {
            purpose: Purpose::Provisioning,
            market: &self.market,
            cache: cx.cache,
            hosts,
            fit: cx.fit,
            left,
            draw,
        };
        let packing = trial.pack(&waiting.iter().map(|(pod, _)| pod).collect::<Vec<_>>(), &wishes);
        hosts.undo();
        cx.fit.undo(mark);
        (waiting, packing)
    }

    pub(super) fn provision(&mut self, cx: &mut Context<'_>) {
        let (mark, draw) = (cx.fit.mark(), self.draw());
        let mut hosts = HostNodes::new(&self.fleet, &self.market, cx);
        let (waiting, Packing { places, claims }) = self.pack_waiting(&mut hosts, draw, cx);
        cx.fit.undo(mark);
        self.provisioning = Provisioning { last: cx.now, ..Provisioning::default() };
        let (mut launched, mut has_failed) = (vec![None; claims.len()], false);
        for ((pod, cause), place) in waiting.iter().zip(places) {
            let key = &pod.info.key;
            cx.out.because(*cause);
            let node = match place {
                PodPlace::Host(at) => Ok(hosts.all[at].name.clone()),
                PodPlace::Claim(at) => {
                    let claim = &claims[at];
                    let (first, count) = (key.clone(), claim.pods as u32);
                    let need = match cx.cache.pod(key).and_then(|pod| pod.node.clone()) {
                        Some(leaves) => Need::Move { first, count, leaves },
                        None => Need::Pods { first, count },
                    };
                    let launch = || self.launch(claim, need, cx);
                    let node = launched[at].get_or_insert_with(launch).clone();
                    node.map_err(|why| vec![(Some(self.market.pools[claim.pool].owner()), NoNode::Refused(why))])
                }
                PodPlace::Nowhere(reasons) => Err(reasons),
            };
            has_failed |= node.is_err();
            self.tell(key, node, cx);
        }
        for (pod, cause) in cx.pending {
            if let Some(node) = preempts_on(pod, cx) {
                cx.out.because(*cause);
                cx.no_node(pod, vec![(None, NoNode::HasRoom(node.clone()))]);
            }
        }
        // Try again: an order may have been refused, or may have used less of the limits than was
        // reserved for it.
        if has_failed && !claims.is_empty() {
            self.provisioning.retry = cx.now + RETRY;
        }
    }

    fn tell(&mut self, pod: &Key, node: Result<Name, Vec<(Option<Owner>, NoNode)>>, cx: &mut Context<'_>) {
        let is_pending = cx.pending.contains_key(pod);
        match node {
            Ok(node) => {
                self.nominate(pod, &node, cx.now);
                let is_new = match self.fleet.get(&node).is_some_and(|member| member.initialized.is_none()) {
                    true => is_pending && cx.awaits(pod, &node),
                    false => is_pending && cx.no_node(pod, vec![(None, NoNode::HasRoom(node.clone()))]),
                };
                if is_new {
                    let kind = if cx.cache.node(&node).is_some() { "node" } else { "nodeclaim" };
                    events::normal(pod, "Nominated", format!("Pod should schedule on: {kind}/{node}"), cx);
                }
            }
            Err(reasons) if is_pending && cx.no_node(pod, reasons.clone()) => {
                let message = format!("Failed to schedule pod, {}", events::listed(&reasons));
                events::warning(pod, "FailedScheduling", message, cx);
            }
            Err(_) => {}
        }
    }

    pub(super) fn nominate(&mut self, pod: &Key, node: &Name, now: Time) {
        self.provisioning.expected.insert(pod.clone(), node.clone());
        self.protect(node, now);
    }

    /// A pod no longer waits. Upstream would have renewed its nomination at each attempt until now.
    pub(super) fn end_nomination(&mut self, pod: &Key, now: Time) {
        if let Some(node) = self.provisioning.expected.remove(pod) {
            self.protect(&node, self.provisioning.next_look(now) - RETRY);
        }
    }

    fn protect(&mut self, node: &str, from: Time) {
        if let Some(member) = self.fleet.get_mut(node) {
            member.nominated_until = member.nominated_until.max(from + (self.config.batch_max * 2).max(RETRY));
        }
    }

    /// Orders the first offer of a claim that the cloud has. This is one request, so only its first
    /// refusal is recorded.
    pub(super) fn launch(&mut self, claim: &Claim, need: Need, cx: &mut Context<'_>) -> Result<Name, Refusal> {
        let offers = &self.market.pools[claim.pool];
        let (pool, mut refused, mut result) = (offers.pool.clone(), Vec::new(), Err(Refusal::NoCapacity));
        let cause = cx.out.cause();
        for offer in claim.launch_order(offers) {
            let order = Order {
                owner: offers.owner(),
                offering: offers.offering(offer),
                template: offers.node(offer),
                startup_taints: pool.template.startup_taints.clone(),
                need: need.clone(),
            };
            cx.out.because(cause);
            result = match cx.cloud.would_refuse(&order).filter(|_| !refused.is_empty()) {
                Some(why) => Err(why),
                None => cx.cloud.order(cx.now, order, cx.out),
            };
            let Err(why) = result else { break };
            refused.push((offers.offering(offer), why));
        }
        if !refused.is_empty() {
            self.timers.insert((self.market.sell_out(cx.now, refused), Timer::Restock, Name::default()), cause);
        }
        self.orders += 1;
        result.inspect(|node| self.adopt(node, Some(pool), cx))
    }
}

/// The node on which the scheduler makes room for a Pending pod.
fn preempts_on<'a>(pod: &Key, cx: &Context<'a>) -> Option<&'a Name> {
    Some(&cx.cache.pod(pod)?.status.nominated_node_name).filter(|node| !node.is_empty())
}
