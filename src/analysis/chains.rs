//! The calls between services in a record: the counts of each caller and callee over time, and the
//! chains of calls behind failed requests.

use std::cmp::Reverse;

use clustersim_base::{Order, SortedMap, SortedSet, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::Hindrance;
use clustersim_protocol::wire::calls::{Calls, FailedCall, Hop};
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::reasons::Setback;
use clustersim_simulator::engine::record::{Entry, Record};

use super::causes;
use super::model::service_of;

/// The requests to one entry that failed through the same calls.
#[derive(Clone, PartialEq, Debug)]
pub struct Chain<'r> {
    /// The Service of the clients.
    pub entry: &'r Key,
    /// The calls, with the setback that most of these requests had. If a Service had no ready pod
    /// because its pods needed another one, the chain goes on there.
    pub call: FailedCall,
    pub requests: u64,
    /// The number of seconds in which such requests were sent, with the short pauses in which no
    /// request was. Then the ends of the first and the last of them.
    pub seconds: u64,
    pub first: Time,
    pub last: Time,
    /// The position of the first fact with that setback. `Model::origin` gives its origin.
    pub fact: usize,
}

/// The setbacks of several facts by their kinds: the number of failures, and the first fact.
#[derive(Default)]
struct Tally(Vec<(u64, usize, FailedCall)>);

impl Tally {
    fn add(&mut self, failures: u32, fact: usize, call: &FailedCall) {
        let kind = |call: &FailedCall| {
            let blockage = call.setback.blockage().map(std::mem::discriminant);
            (blockage, std::mem::discriminant(call.setback.innermost()))
        };
        match self.0.iter_mut().find(|(.., known)| kind(known) == kind(call) && known.hops == call.hops) {
            Some((count, ..)) => *count += u64::from(failures),
            None => self.0.push((u64::from(failures), fact, call.clone())),
        }
    }

    fn most(&self) -> Option<(usize, FailedCall)> {
        self.0.iter().rev().max_by_key(|(count, ..)| *count).map(|(_, fact, call)| (*fact, call.clone()))
    }
}

/// The most seconds without any request that count as part of a failure (our choice).
const PAUSE: u64 = 30;

/// The most facts between the loss of the last endpoint and the need behind it.
const NEAR: usize = 8;

/// The calls and needs behind the failed requests of a fact. `None` if there are none.
pub fn call_behind(record: &Record, entry: &Entry) -> Option<FailedCall> {
    let setback = entry.fact.setback()?;
    let (hops, mut last) = (setback.call().map(|call| call.hops.clone()).unwrap_or_default(), entry);
    let mut call = FailedCall { hops, setback: setback.deepest().clone() };
    while matches!(call.setback, Setback::NoEndpoint | Setback::NotListening { .. }) {
        let need = causes::chain(record, last).take(NEAR).find_map(|cause| match &cause.fact.what {
            What::Hindered { by: Hindrance::Needs(need), .. } => Some((cause, need)),
            _ => None,
        });
        // Needs may form a cycle.
        let Some((cause, need)) = need.filter(|(_, need)| need.hops.iter().all(|hop| !call.hops.contains(hop))) else {
            break;
        };
        call.hops.extend(need.hops.iter().cloned());
        (call.setback, last) = (need.setback.clone(), cause);
    }
    (!call.hops.is_empty()).then_some(call)
}

/// The chains behind the failed requests of all clients, the largest first.
pub fn failed(record: &Record) -> Vec<Chain<'_>> {
    type Failures = (Tally, SortedSet<Time>);
    let mut all: SortedMap<(&Key, Vec<Hop>), Failures> = SortedMap::new();
    let mut busy: SortedMap<&Key, SortedSet<Time>> = SortedMap::new();
    for (fact, entry) in record.notable_facts() {
        let What::Traffic { until, sent: sent @ 1.., ok, .. } = entry.fact.what else { continue };
        let Some(service) = service_of(record, entry) else { continue };
        busy.entry(service).or_default().insert(until);
        if let Some(call) = call_behind(record, entry) {
            let (tally, seconds) = all.entry((service, call.hops.clone())).or_default();
            tally.add(sent.saturating_sub(ok), fact, &call);
            seconds.insert(until);
        }
    }
    let mut chains = Vec::new();
    for ((entry, _), (tally, seconds)) in all {
        let (Some((fact, call)), Some(&first), Some(&last)) = (tally.most(), seconds.first(), seconds.last()) else {
            continue;
        };
        let requests = tally.0.iter().map(|(count, ..)| count).sum();
        let pauses = busy[&entry].iter().zip(busy[&entry].iter().skip(1));
        let pauses = pauses.filter(|(from, until)| seconds.contains(*from) && seconds.contains(*until));
        let pauses =
            pauses.map(|(from, until)| until.since(*from).as_secs().saturating_sub(1)).filter(|it| *it <= PAUSE);
        chains.push(Chain {
            entry,
            call,
            requests,
            seconds: seconds.len() as u64 + pauses.sum::<u64>(),
            first,
            last,
            fact,
        });
    }
    chains.order_by_key(|chain| Reverse(chain.requests));
    chains
}

/// The calls of one workload to one callee.
#[derive(Clone, PartialEq, Debug)]
pub struct Edge<'r> {
    pub hop: &'r Hop,
    /// In order of time, each with the position of its fact. Periods with failures last a second,
    /// and have one entry for each cause.
    pub periods: Vec<(usize, &'r Calls)>,
}

impl Edge<'_> {
    pub fn sent(&self) -> u64 {
        self.periods.iter().map(|(_, calls)| u64::from(calls.sent)).sum()
    }

    pub fn failed(&self) -> u64 {
        self.periods.iter().map(|(_, calls)| u64::from(calls.sent.saturating_sub(calls.ok))).sum()
    }

    /// The chain behind most of the failures. It begins with this edge.
    pub fn main_failure(&self, record: &Record) -> Option<FailedCall> {
        let mut tally = Tally::default();
        for (fact, calls) in &self.periods {
            let call = record.facts[*fact].fact.setback().and_then(Setback::call);
            call.into_iter().for_each(|call| tally.add(calls.sent.saturating_sub(calls.ok), *fact, call));
        }
        tally.most().map(|(_, call)| call)
    }
}

/// All callers and callees of a record, sorted.
pub fn edges(record: &Record) -> Vec<Edge<'_>> {
    let mut all: SortedMap<&Hop, Vec<(usize, &Calls)>> = SortedMap::new();
    for (fact, entry) in record.notable_facts() {
        if let What::Calls(calls) = &entry.fact.what {
            all.entry(&calls.hop).or_default().push((fact, calls));
        }
    }
    all.into_iter().map(|(hop, periods)| Edge { hop, periods }).collect()
}
