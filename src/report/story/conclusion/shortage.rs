//! The longest time in which a workload or Service had too little, and what led to it.

use clustersim_base::{Duration, SortedMap, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::record::Entry;

use super::world::World;
use super::{is_from_outside, origin, reason, since};

/// A time with fewer available pods or ready endpoints than wanted.
#[derive(Clone, Copy)]
pub struct Shortage<'r> {
    pub from: &'r Entry,
    /// `None` if it lasts.
    pub until: Option<Time>,
    pub most: u64,
}

/// (available, wanted) according to a fact about the workload or Service.
fn numbers(what: &What) -> Option<(u64, u64)> {
    match what {
        What::Replicas { wanted, available, .. } => Some((*available, *wanted)),
        What::Endpoints { ready, total, .. } => Some((u64::from(*ready), u64::from(*total))),
        _ => None,
    }
}

/// All shortages. To start for the first time, or to grow, is none: it counts what was available
/// when nothing was missing.
pub fn all<'r>(world: &World<'r>, is_about: impl Fn(&Key) -> bool) -> Vec<Shortage<'r>> {
    let mut found: Vec<Shortage> = Vec::new();
    // The number of pods when nothing was missing.
    let mut whole = 0;
    let mut latest: SortedMap<&Key, (u64, u64)> = SortedMap::new();
    for entry in world.record.facts.iter().take_while(|entry| entry.at <= world.at) {
        let Subject::Object(key) = &entry.fact.subject else { continue };
        let Some(numbers) = numbers(&entry.fact.what).filter(|_| is_about(key)) else { continue };
        // A large Service has several EndpointSlices.
        latest.insert(key, numbers);
        let (available, wanted) =
            latest.values().fold((0, 0), |(available, wanted), (more, in_all)| (available + more, wanted + in_all));
        if available >= wanted {
            whole = wanted;
        }
        let missing = wanted.min(whole).saturating_sub(available);
        match found.last_mut().filter(|last| last.until.is_none()) {
            Some(last) if missing == 0 => last.until = Some(entry.at),
            Some(last) => last.most = last.most.max(missing),
            None if missing > 0 => found.push(Shortage { from: entry, until: None, most: missing }),
            None => {}
        }
    }
    found
}

impl Shortage<'_> {
    /// Whether a fault or a step led to it.
    pub fn is_from_outside(&self, world: &World) -> bool {
        origin(world.record, self.from).is_some_and(is_from_outside)
    }

    /// What led to it.
    pub fn reason(&self, world: &World) -> String {
        reason(world.record, self.from)
    }

    /// `from 161.2 s to 480.0 s`, `since 161.2 s`
    pub fn when(&self, world: &World) -> String {
        let from = since(world.record, self.from.at);
        match self.until {
            Some(until) => format!("from {from} to {}", since(world.record, until)),
            None => format!("since {from}"),
        }
    }
}

/// The worst of several shortages: that with the most missing pods times its length. One that ended
/// within a second is none.
pub fn worst<'s, 'r>(world: &World, all: &'s [Shortage<'r>]) -> Option<&'s Shortage<'r>> {
    let length = |one: &Shortage| one.until.unwrap_or(world.at).since(one.from.at);
    let long = all.iter().filter(|one| one.until.is_none() || length(one) >= Duration::from_secs(1));
    long.max_by_key(|one| u128::from(one.most) * u128::from(length(one).nanos()))
}
