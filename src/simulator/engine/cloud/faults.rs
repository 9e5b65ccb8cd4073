//! The effects of faults on the cloud.

use clustersim_autoscalers::CloudEvent;
use clustersim_base::random::Seed;
use clustersim_base::words::count;
use clustersim_base::{Cause, Name, Order, Time};
use clustersim_protocol::wire::Outbox;
use clustersim_protocol::wire::scaling::{Offering, Scaling};

use super::{SimCloud, Timer, record};
use crate::engine::plan::{Fault, FaultPlan, NeverJoins, NoCapacity, Offerings, SpotInterruption};

/// What an active fault does to orders.
#[derive(Clone, Copy, PartialEq)]
pub enum OrderEffect {
    Refuses,
    NeverJoins,
}

#[derive(Clone)]
pub struct Trouble {
    fault: usize,
    effect: OrderEffect,
    on: Offerings,
    cause: Cause,
}

impl SimCloud {
    /// The fault that has this effect on an order.
    pub(super) fn trouble(&self, effect: OrderEffect, offering: &Offering, group: &Name) -> Option<Cause> {
        self.troubles.iter().find(|it| it.effect == effect && it.on.contain(offering, group)).map(|it| it.cause)
    }

    /// Chooses the machines of a spot interruption that begins, and names them in its description.
    pub fn resolve(&self, fault: &mut FaultPlan) {
        let Fault::SpotInterruption(SpotInterruption { on, .. }) = &mut fault.fault else { return };
        let among = self.instances.iter().filter(|(name, it)| on.among.contain(&it.offering, self.group_of(name)));
        let mut nodes: Vec<Name> = among.map(|(name, _)| name.clone()).collect();
        nodes.retain(|name| !self.interrupted.contains(name) && on.nodes.as_ref().is_none_or(|it| it.contains(name)));
        if let Some(choice) = on.choose {
            Seed(self.plan.seed).stream(&format!("spot machines at {}", fault.at)).shuffle(&mut nodes);
            nodes.truncate(choice.count_among(nodes.len()));
            nodes.order();
        }
        let names = match nodes.len() {
            0 => "no machine".to_owned(),
            1..=4 => nodes.iter().map(Name::as_str).collect::<Vec<_>>().join(", "),
            many => count(many, "machine"),
        };
        if on.nodes.as_ref() != Some(&nodes) {
            fault.description = format!("{} ({names})", fault.description).into();
        }
        on.nodes = Some(nodes);
    }

    /// Begins a resolved fault. Its fact is the cause of `out`.
    pub(in crate::engine) fn inject(&mut self, now: Time, number: usize, plan: &FaultPlan, out: &mut Outbox) {
        let (Some(settings), cause) = (&self.plan.cloud, out.cause()) else { return };
        let mut add = |effect, on| self.troubles.push(Trouble { fault: number, effect, on, cause });
        if let Fault::NoCapacity(NoCapacity { on }) = &plan.fault {
            add(OrderEffect::Refuses, on.clone());
        } else if let Fault::NeverJoins(NeverJoins { on }) = &plan.fault {
            add(OrderEffect::NeverJoins, on.clone());
        } else if let Fault::PowerLoss(_) | Fault::Freeze(_) | Fault::Partition(_) = plan.fault {
            // A zone that is off or cut off starts no machines either.
            if plan.area.regions.contains(&settings.catalog.region) {
                add(OrderEffect::Refuses, Offerings::default());
            } else if !plan.area.zones.is_empty() {
                add(OrderEffect::Refuses, Offerings { zones: plan.area.zones.clone(), ..Offerings::default() });
            }
        } else if let Fault::SpotInterruption(SpotInterruption { on, notice }) = &plan.fault {
            let (ends, shutdown) = (now + *notice, notice.saturating_sub(self.plan.timings.kubelet.shutdown.total()));
            for node in on.nodes.iter().flatten() {
                out.because(cause);
                let cause = record(node, Scaling::Interrupted { notice: *notice }, out);
                if shutdown < *notice {
                    self.timers.insert((now + shutdown, self.ids[node], Timer::ShutDown), cause);
                }
                self.timers.insert((ends, self.ids[node], Timer::TakeBack), cause);
                self.interrupted.insert(node.clone());
                self.events.push_back((CloudEvent::Interrupted { node: node.clone(), ends }, cause));
            }
        }
    }

    pub(in crate::engine) fn heal(&mut self, number: usize) {
        self.troubles.retain(|trouble| trouble.fault != number);
    }
}
