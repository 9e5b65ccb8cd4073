//! The machines that a run has paid for, and its cost beside its disruption.

use clustersim_base::{Duration, Map, Name, Time};
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::scaling::{Need, Offering, Owner, Price, Removal, Scaling};
use serde::{Deserialize, Serialize};

use crate::engine::record::Entry;

/// One worker machine, from its order to its return. It is billed for all of that time.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Rental {
    pub node: Name,
    pub owner: Option<Owner>,
    /// The name of its owner, or else of its group in the scenario.
    pub group: Name,
    pub offering: Offering,
    /// `None` if the instance type or its price is unknown.
    pub price: Option<Price>,
    /// `None` if the run began with the machine.
    pub ordered: Option<(Time, Need)>,
    /// When the node of an ordered machine was first Ready.
    pub joined: Option<Time>,
    pub returned: Option<(Time, Removal)>,
}

impl Rental {
    pub fn exists_at(&self, at: Time) -> bool {
        self.ordered.as_ref().is_none_or(|(ordered, _)| *ordered <= at) && self.returned.is_none_or(|(end, _)| at < end)
    }

    /// Whether the machine has been ordered, and has neither joined nor been returned.
    pub fn is_awaited(&self) -> bool {
        self.ordered.is_some() && self.joined.is_none() && self.returned.is_none()
    }

    /// How many of these machines exist at an instant and have not joined yet.
    pub fn starting(rentals: &[Rental], at: Time) -> usize {
        let is_starting = |rental: &&Rental| rental.ordered.is_some() && rental.joined.is_none_or(|joined| at < joined);
        rentals.iter().filter(|it| it.exists_at(at)).filter(is_starting).count()
    }

    /// The hours that are billed between two instants.
    pub fn hours(&self, from: Time, until: Time) -> f64 {
        let from = self.ordered.as_ref().map_or(from, |(at, _)| from.max(*at));
        self.returned.map_or(until, |(at, _)| until.min(at)).max(from).since(from).as_secs_f64() / 3600.0
    }
}

/// The machines of a cluster in a span of time.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Bill {
    pub node_hours: f64,
    /// The cost of the machines that have a price.
    pub dollars: f64,
    /// The number of machines without a price. Unless it is 0, the whole cost is unknown.
    pub unpriced: usize,
    /// The number of machines at the end of the span, and the sum of their prices.
    pub nodes: usize,
    pub hourly: Price,
}

impl Bill {
    pub fn of(rentals: &[Rental], from: Time, until: Time) -> Bill {
        let mut bill = Bill::default();
        for rental in rentals {
            let (hours, price, exists) = (rental.hours(from, until), rental.price, rental.exists_at(until));
            bill.node_hours += hours;
            bill.dollars += hours * price.unwrap_or_default().dollars();
            bill.unpriced += usize::from(price.is_none() && (exists || hours > 0.0));
            bill.nodes += usize::from(exists);
            bill.hourly.0 += price.filter(|_| exists).unwrap_or_default().0;
        }
        bill
    }
}

/// Counts from the facts of a run how the pods were disturbed.
#[derive(Clone, Debug, Default)]
pub struct Disruption {
    /// The pods that autoscalers have evicted.
    pub pods_moved: u64,
    /// Since when each pod has been unschedulable.
    pending: Map<Key, Time>,
    /// The sum and the longest of the waits that have ended.
    waited: Duration,
    longest: Duration,
}

impl Disruption {
    pub fn add(&mut self, entry: &Entry) {
        let Subject::Object(key) = &entry.fact.subject else { return };
        let what = &entry.fact.what;
        if matches!(what, What::Unschedulable { .. }) && key.kind() == Kind::Pod {
            self.pending.entry(key.clone()).or_insert(entry.at);
        } else if matches!(what, What::PodBound { .. } | What::Removed { .. } | What::DeletionMarked { .. })
            && let Some(since) = self.pending.remove(key)
        {
            self.waited += entry.at.since(since);
            self.longest = self.longest.max(entry.at.since(since));
        } else if what.scaling().is_some_and(Scaling::is_move) {
            self.pods_moved += 1;
        }
    }

    /// The number of pods that have no room.
    pub fn pending_pods(&self) -> usize {
        self.pending.len()
    }

    /// The time that pods have been Pending for lack of a node, summed over the pods.
    pub fn pending_time(&self, now: Time) -> Duration {
        self.pending.values().fold(self.waited, |sum, since| sum + now.since(*since))
    }

    /// The longest such time of one pod.
    pub fn longest_pending(&self, now: Time) -> Duration {
        self.pending.values().fold(self.longest, |longest, since| longest.max(now.since(*since)))
    }
}
