//! Counts the calls of each workload to each callee, and makes facts of the counts.

use std::ops::Range;

use clustersim_base::{Cause, Duration, Map, Time};
use clustersim_protocol::wire::calls::{Calls, FailedCall, Hop};
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::reasons::{Detail, Setback};

/// The time that one fact covers while no call fails.
const HEALTHY: Duration = Duration::from_secs(10);

/// The position of an [`Edge`] in [`Edges`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(in crate::host::sim) struct EdgeId(u32);

impl EdgeId {
    /// The id of no edge.
    pub const NONE: EdgeId = EdgeId(u32::MAX);
}

#[derive(Clone, Copy, Default)]
struct Successes {
    calls: u32,
    retries: u32,
    time: Duration,
}

#[derive(Clone)]
pub(in crate::host::sim) struct Edge {
    pub hop: Hop,
    pub last_failure: Option<Time>,
    /// The whole seconds since the last fact: their beginning and their counts.
    earlier: (Time, Successes),
    current: Successes,
    /// The failures of the current second, by cause and deepest call.
    failures: Vec<(Cause, Box<FailedCall>, u32)>,
    /// The part of a call that counting has left over.
    fraction: f64,
}

impl Edge {
    pub fn succeeded(&mut self, took: Duration) {
        self.current.calls += 1;
        self.current.time += took;
    }

    pub fn repeated(&mut self) {
        self.current.retries += 1;
    }

    /// Adds calls that were not simulated.
    pub fn counted(&mut self, calls: f64, mean: Duration) {
        let whole = (self.fraction + calls) as u32;
        self.fraction += calls - f64::from(whole);
        self.current.calls = self.current.calls.saturating_add(whole);
        self.current.time += mean * u64::from(whole);
    }

    /// Records the calls of a long time that were not simulated. A fact has less than 2^32.
    pub fn counted_span(&mut self, time: Range<Time>, calls: f64, mean: Duration, facts: &mut Vec<(Cause, Fact)>) {
        let parts = (calls / f64::from(u32::MAX)) as u64 + 1;
        let at = |part: u64| time.start + time.end.since(time.start).scale(part, parts);
        for part in 0..parts {
            let all = self.fraction + calls / parts as f64;
            self.fraction = all.fract();
            let ok = Successes { calls: all as u32, retries: 0, time: mean * all as u64 };
            if ok.calls > 0 {
                facts.push((Cause::NONE, self.fact((at(part), at(part + 1)), ok, 0)));
            }
        }
    }

    /// Counts a failed call, and returns its chain.
    pub fn failed(&mut self, now: Time, cause: Cause, setback: Setback) -> Box<FailedCall> {
        let call = FailedCall::new(self.hop.clone(), setback);
        self.last_failure = Some(now);
        match self.failures.iter_mut().find(|(other, known, _)| *other == cause && known.deepest() == call.deepest()) {
            Some((.., calls)) => *calls += 1,
            None => self.failures.push((cause, call.clone(), 1)),
        }
        call
    }

    fn fact(&self, (since, until): (Time, Time), ok: Successes, failed: u32) -> Fact {
        let (hop, mean) = (self.hop.clone(), ok.time.scale(1, u64::from(ok.calls.max(1))));
        let subject = Subject::Place(format!("{}/{}", hop.namespace, hop.caller).into());
        let sent = ok.calls.saturating_add(failed);
        let calls = Calls { hop, since, until, sent, ok: ok.calls, retries: ok.retries, mean };
        Fact::new(subject, What::Calls(Box::new(calls)))
    }

    /// Ends the time from `began` until `now`. If `is_last`, no count is kept back.
    fn end_second(&mut self, (began, now): (Time, Time), is_last: bool, facts: &mut Vec<(Cause, Fact)>) {
        let (mut current, failures) = (std::mem::take(&mut self.current), std::mem::take(&mut self.failures));
        let (since, earlier) = &mut self.earlier;
        if earlier.calls == 0 {
            *since = began;
        }
        if failures.is_empty() {
            earlier.calls = earlier.calls.saturating_add(current.calls);
            earlier.retries += current.retries;
            earlier.time += current.time;
        }
        if earlier.calls > 0 && (is_last || !failures.is_empty() || now >= *since + HEALTHY) {
            let (time, earlier) = ((*since, if failures.is_empty() { now } else { began }), std::mem::take(earlier));
            facts.push((Cause::NONE, self.fact(time, earlier, 0)));
        }
        for (cause, call, failed) in failures {
            let fact = self.fact((began, now), std::mem::take(&mut current), failed);
            facts.push((cause, fact.with(Detail::Setback(Setback::Call(call)))));
        }
    }
}

#[derive(Clone, Default)]
pub(in crate::host::sim) struct Edges {
    all: Vec<Edge>,
    ids: Map<Hop, EdgeId>,
    /// When the current second began.
    began: Time,
}

impl Edges {
    pub fn new(start: Time) -> Edges {
        Edges { began: start, ..Edges::default() }
    }

    pub fn id(&mut self, hop: Hop) -> EdgeId {
        *self.ids.entry(hop).or_insert_with_key(|hop| {
            let (earlier, current) = Default::default();
            let failures = Vec::new();
            self.all.push(Edge { hop: hop.clone(), last_failure: None, earlier, current, failures, fraction: 0.0 });
            EdgeId(self.all.len() as u32 - 1)
        })
    }

    pub fn get(&mut self, id: EdgeId) -> &mut Edge {
        &mut self.all[id.0 as usize]
    }

    pub fn end_second(&mut self, now: Time, is_last: bool, facts: &mut Vec<(Cause, Fact)>) {
        // A long run leaves out the seconds without an event.
        let began = std::mem::replace(&mut self.began, now).max(now - Duration::from_secs(1));
        self.all.iter_mut().for_each(|edge| edge.end_second((began, now), is_last, facts));
    }
}
