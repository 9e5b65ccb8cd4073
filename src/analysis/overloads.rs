//! The times in which an API server or a member of etcd could not answer in time.

use clustersim_base::{Map, Time};
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::load::{OBJECTIVE, Shortage, Strain};
use clustersim_simulator::engine::record::Record;

pub struct Overload<'r> {
    pub process: Address,
    pub strain: &'r Strain,
    /// The position of the fact that reports it.
    pub fact: usize,
    pub from: Time,
    /// For a server that was killed: its restart. [`Time::NEVER`] if it lasts.
    pub until: Time,
}

/// In the order of their beginnings.
pub fn all(record: &Record) -> Vec<Overload<'_>> {
    let mut all: Vec<Overload> = Vec::new();
    let mut open: Map<Address, usize> = Map::default();
    for (fact, entry) in record.notable_facts() {
        let Subject::Actor(process) = entry.fact.subject else { continue };
        let is_kill = |position: &usize| matches!(all[*position].strain.lack, Shortage::Memory { .. });
        let ended = match &entry.fact.what {
            What::Stopped if open.get(&process).is_some_and(is_kill) => continue,
            What::Strained(_) | What::Stopped | What::Started => entry.at,
            What::Eased { since } => entry.at - *since,
            _ => continue,
        };
        if let Some(position) = open.remove(&process) {
            // A single late request has taken this long.
            all[position].until = ended.max(entry.at.min(all[position].from + OBJECTIVE));
        }
        if let What::Strained(strain) = &entry.fact.what {
            open.insert(process, all.len());
            all.push(Overload { process, strain, fact, from: entry.at, until: Time::NEVER });
        }
    }
    all
}
