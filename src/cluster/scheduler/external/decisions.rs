//! Checks the decisions of an external policy, and applies them to the snapshot.

use clustersim_base::text::shorten;
use clustersim_base::{Duration, Name, Time};

use super::protocol::{Event, PolicyDecision};
use super::{Dialogue, KnownPod, Order, Workbench};
use crate::plugins::Cycle;
use crate::{Decision, Filters, PodInfo, PodVolumes, Profile, Rejection, Sampling, Slot, decide};

/// A waiting pod, with the node that the policy has named.
type Wish = (PodInfo, Option<Slot>);

/// A pod that the snapshot now counts on a node.
type Placed = (PodInfo, Slot, PodVolumes);

impl Dialogue {
    pub(super) fn decide(
        &mut self,
        now: Time,
        decision: PolicyDecision,
        bench: &mut Workbench,
        orders: &mut Vec<Order>,
    ) -> Result<(), String> {
        match decision {
            PolicyDecision::Bind(nodes) => {
                let wishes = nodes.iter().map(|(pod, node)| self.wish(pod, Some(node), bench));
                let placed = bench
                    .place_all(wishes.collect::<Result<_, _>>()?)
                    .map_err(|why| format!("{why} (expected a node that passes the filters, or \"tryBind\")"))?;
                for ((name, node), (info, slot, volumes)) in nodes.into_iter().zip(placed) {
                    self.pods.get_mut(&name).expect("the pod was found above").node = Some(node);
                    self.waiting -= 1;
                    orders.push(Order::Bind { pod: info.key, slot, volumes });
                }
            }
            PolicyDecision::TryBind(nodes) => {
                let wishes = nodes.iter().map(|(pod, node)| self.wish(pod, node.as_ref(), bench));
                match bench.place_all(wishes.collect::<Result<_, _>>()?) {
                    Ok(placed) => {
                        for (info, slot, volumes) in placed {
                            self.pod_bound(now, &info, slot, bench.snapshot);
                            orders.push(Order::Bind { pod: info.key, slot, volumes });
                        }
                    }
                    Err(why) => {
                        self.push(&Event::Refused { pods: nodes.keys().map(Name::as_str).collect(), reason: &why })
                    }
                }
                self.owes_response |= !nodes.is_empty();
            }
            PolicyDecision::Preempt { pod, preemptor } => orders.extend(self.preempt(&pod, &preemptor)?),
            PolicyDecision::Feasible(pod) => {
                let nodes = bench.feasible(self.waiting_pod(&pod)?);
                self.push(&Event::Feasible { pod: &pod, nodes });
                self.owes_response = true;
            }
            PolicyDecision::Wake(seconds) => self.wake_at(now, seconds)?,
        }
        Ok(())
    }

    fn known_pod(&self, name: &Name) -> Result<&KnownPod, String> {
        self.pods.get(name).ok_or_else(|| format!("no pod \"{}\" waits or runs", shorten(name, 80)))
    }

    fn waiting_pod(&self, name: &Name) -> Result<&PodInfo, String> {
        let known = self.known_pod(name)?;
        match &known.node {
            None => Ok(&known.info),
            Some(node) => Err(format!("the pod {name} is already bound to {node}")),
        }
    }

    fn wish(&self, pod: &Name, node: Option<&Name>, bench: &Workbench) -> Result<Wish, String> {
        let slot_of = |node: &Name| {
            bench.snapshot.nodes().slot(node).ok_or_else(|| format!("there is no node \"{}\"", shorten(node, 80)))
        };
        Ok((self.waiting_pod(pod)?.clone(), node.map(slot_of).transpose()?))
    }

    /// `None` if the victim is already being preempted.
    fn preempt(&mut self, victim: &Name, preemptor: &Name) -> Result<Option<Order>, String> {
        let preemptor = self.waiting_pod(preemptor)?.clone();
        let KnownPod { info, node, is_preempted } = self.known_pod(victim)?.clone();
        let node = node.ok_or_else(|| format!("the pod {victim} can't be preempted, since it has no node"))?;
        self.pods.get_mut(victim).expect("the pod was found above").is_preempted = true;
        Ok(if is_preempted { None } else { Some(Order::Preempt { victim: info, node, preemptor }) })
    }

    fn wake_at(&mut self, now: Time, seconds: f64) -> Result<(), String> {
        if seconds <= self.seconds(now) {
            return Err(format!("it asks to be woken at {seconds} s (expected a time after {} s)", self.seconds(now)));
        }
        // Despite rounding, the time of that turn must not be less than the one asked for.
        let mut at = self.start.at + Duration::from_nanos((seconds * 1e9) as u64);
        if self.seconds(at) < seconds {
            at += Duration::from_micros(1);
        }
        self.wakes.insert(at);
        Ok(())
    }
}

impl<'a> Workbench<'a> {
    fn profile(&self, pod: &PodInfo) -> &'a Profile {
        self.profiles.profile_for(pod.spec()).expect("a waiting pod has a scheduler profile")
    }

    /// Counts all pods on their nodes, or none. The error names the first one that does not fit.
    fn place_all(&mut self, wishes: Vec<Wish>) -> Result<Vec<Placed>, String> {
        let mut placed: Vec<Placed> = Vec::with_capacity(wishes.len());
        for (info, named) in wishes {
            let slot = self.node_for(&info, named).inspect_err(|_| {
                for (info, _, volumes) in &placed {
                    self.snapshot.unreserve(volumes);
                    self.snapshot.remove_pod(&info.key);
                }
            })?;
            let volumes = self.snapshot.reserve(self.profile(&info), &info, slot);
            let node = self.snapshot.nodes().info(slot).name.clone();
            self.snapshot.place(info.clone(), &node);
            placed.push((info, slot, volumes));
        }
        Ok(placed)
    }

    fn node_for(&mut self, pod: &PodInfo, named: Option<Slot>) -> Result<Slot, String> {
        let profile = self.profile(pod);
        let Some(slot) = named else {
            return match decide(profile, pod, self.snapshot, &mut { Sampling::ALL }, self.ties) {
                Decision::Node(slot) => Ok(slot),
                Decision::Unschedulable(failure) => {
                    Err(format!("{} fits nowhere: {}", pod.key.name(), failure.message.detailed))
                }
            };
        };
        let filters = Filters::prepare(profile, Cycle { pod, snapshot: self.snapshot });
        let Some(Rejection { plugin, reasons, .. }) = filters.map_or_else(Some, |mut filters| filters.verdict(slot))
        else {
            return Ok(slot);
        };
        let reasons = Vec::from_iter(reasons.iter().map(|reason| &**reason)).join(", ");
        let node = &self.snapshot.nodes().info(slot).name;
        Err(format!("{plugin} rejects {} on {node}: {reasons}", pod.key.name()))
    }

    fn feasible(&self, pod: &PodInfo) -> Vec<&str> {
        let Ok(filters) = Filters::prepare(self.profile(pod), Cycle { pod, snapshot: self.snapshot }) else {
            return Vec::new();
        };
        let candidates = filters.candidates().iter().map(|slot| self.snapshot.nodes().info(*slot));
        candidates.filter(|node| filters.accept(node)).map(|node| node.name.as_str()).collect()
    }
}
