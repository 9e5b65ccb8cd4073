//! Keeps the rentals of a run up to date with its facts, and judges expectations about them.

use clustersim_autoscalers::Cloud;
use clustersim_base::words::count;
use clustersim_base::{Map, Name, Time};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::scaling::{CapacityType, Need, Scaling};

use super::SimCloud;
use super::bill::{Bill, Disruption, Rental};
use crate::engine::plan::{Assumed, CloudPlan, FleetFigure};
use crate::engine::record::Entry;

/// It stays empty in a plan without `cloud`.
#[derive(Clone, Default)]
pub struct Ledger {
    is_kept: bool,
    /// The first nodes of the plan, then the others in the order of their orders.
    pub rentals: Vec<Rental>,
    pub disruption: Disruption,
    by_node: Map<Name, usize>,
    /// The groups of the nodes that steps will order.
    later: Map<Name, Name>,
}

impl Ledger {
    pub fn new(cloud: &SimCloud) -> Ledger {
        let mut ledger = Ledger { is_kept: cloud.plan.cloud.is_some(), ..Ledger::default() };
        for planned in cloud.table.nodes().filter(|_| cloud.plan.cloud.is_some()) {
            let (node, group) = (planned.shape.name.clone(), cloud.group_of(&planned.shape.name).clone());
            let Some(it) = cloud.instances().get(&node) else {
                ledger.later.insert(node, group);
                continue;
            };
            let (owner, offering, price) = (it.owner.clone(), it.offering.clone(), it.price);
            ledger.push(Rental { node, owner, group, offering, price, ordered: None, joined: None, returned: None });
        }
        ledger
    }

    fn push(&mut self, rental: Rental) {
        self.by_node.insert(rental.node.clone(), self.rentals.len());
        self.rentals.push(rental);
    }

    pub fn rental(&self, node: &str) -> Option<&Rental> {
        Some(&self.rentals[*self.by_node.get(node)?])
    }

    #[inline]
    pub fn add(&mut self, entry: &Entry) {
        if let (true, Subject::Object(key)) = (self.is_kept, &entry.fact.subject) {
            self.disruption.add(entry);
            self.add_about(key.name(), entry.at, &entry.fact.what);
        }
    }

    fn add_about(&mut self, node: &str, at: Time, what: &What) {
        if let Some(Scaling::Ordered { owner, offering, price, need }) = what.scaling() {
            let group = owner.as_ref().map(|it| it.name()).or(self.later.get(node)).cloned().unwrap_or_default();
            let (node, owner, offering, ordered) =
                (node.into(), owner.clone(), offering.clone(), Some((at, need.clone())));
            self.push(Rental { node, owner, group, offering, price: *price, ordered, joined: None, returned: None });
        } else if let Some(Scaling::Returned { why }) = what.scaling() {
            self.rentals[self.by_node[node]].returned = Some((at, *why));
        } else if matches!(what, What::NodeReady { status, .. } if status == "True")
            && let Some(rental) = self.by_node.get(node).map(|at| &mut self.rentals[*at]).filter(|it| it.is_awaited())
        {
            rental.joined = Some(at);
        }
    }

    /// The value of a figure, unless it is unknown, and the words for it.
    pub fn figure(&self, figure: &FleetFigure, start: Time, now: Time) -> (Option<f64>, String) {
        let number = |number: usize, noun| (Some(number as f64), count(number, noun));
        let amount = |amount: f64, unit| (Some(amount), format!("{amount:.2} {unit}"));
        let money = |from, dollars: fn(&Bill) -> f64, unit| match Bill::of(&self.rentals, from, now) {
            bill if bill.unpriced > 0 => (None, format!("unknown: {} without a price", count(bill.unpriced, "node"))),
            bill => (Some(dollars(&bill)), format!("${:.3}{unit}", dollars(&bill))),
        };
        match figure {
            FleetFigure::Nodes(selected) => {
                let present = self.rentals.iter().filter(|it| it.exists_at(now) && !it.is_awaited());
                number(present.filter(|it| selected.contain(&it.offering, &it.group)).count(), "node")
            }
            FleetFigure::Cost => money(start, |bill| bill.dollars, ""),
            FleetFigure::HourlyCost => money(now, |bill| bill.hourly.dollars(), " an hour"),
            FleetFigure::NodeHours => amount(Bill::of(&self.rentals, start, now).node_hours, "node hours"),
            FleetFigure::PodsMoved => number(self.disruption.pods_moved as usize, "pod"),
            FleetFigure::PendingPodSeconds => amount(self.disruption.pending_time(now).as_secs_f64(), "pod-seconds"),
        }
    }

    /// The assumptions of the plan on which the run has rested so far.
    pub fn assumptions<'a>(&'a self, plan: &'a CloudPlan) -> impl Iterator<Item = &'a Name> {
        let rests_on = |rental: &Rental, assumed: &Assumed| match assumed {
            Assumed::Anything => true,
            Assumed::Machines(group) => rental.ordered.is_some() && rental.group == *group,
            Assumed::Prices(types) => types.contains(&rental.offering.instance_type),
            Assumed::SpotPrices(types) => {
                rental.offering.capacity_type == CapacityType::Spot && types.contains(&rental.offering.instance_type)
            }
            Assumed::JoinDelay => rental.ordered.as_ref().is_some_and(|(_, need)| *need != Need::Step),
        };
        let used =
            plan.assumptions.iter().filter(move |(it, _)| self.rentals.iter().any(|rental| rests_on(rental, it)));
        used.map(|(_, sentence)| sentence)
    }
}
