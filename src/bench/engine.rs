//! Measures the event loop and the simulated host, with actors that do almost nothing: the cost of
//! an event itself.
//!
//! Only the two event loops are compiled here. The other functions are inline, so that the caller's
//! unoptimised crate compiles the set-up of a run and its end.

use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Duration, Incarnation, Stream, Time};
use clustersim_protocol::wire::api::{Body, Verb};
use clustersim_protocol::wire::{
    Address, ApiRequest, ApiResponse, Input, KeepAlive, MachineId, Message, NodeId, Outbox, Server, ServerMessage,
};
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::{Actors, Engine, Event, Options};
use clustersim_simulator::host::sim::SimHost;
use clustersim_simulator::models::distribution::Distribution;
use clustersim_simulator::models::network::Network;
use serde::Serialize;

use super::measure;

/// Millions of events that are delivered to actors per second of CPU time.
#[derive(Serialize)]
pub struct Rate {
    pub name: &'static str,
    pub events: f64,
}

/// A plan that has only machines.
#[inline]
fn bare() -> Plan {
    let source = clustersim_scenario::find("bench-cluster").expect("it is shipped");
    let small = ["cluster.nodes[0].count=3".to_owned(), "workload[0].copies=1".to_owned()];
    let mut plan = clustersim_scenario::load(&source, &small).expect("a shipped scenario is valid").plan;
    plan.nodes.clear();
    plan.workload.clear();
    plan.faults.clear();
    plan.expectations.clear();
    plan.start = Time::ZERO;
    plan
}

/// A client at the operator's address, which sends the next request when the last one is answered.
struct PingPong;

impl Actors for PingPong {
    fn spawn(&mut self, _: Address, _: Incarnation) {}

    fn retire(&mut self, _: Address) {}

    fn step(&mut self, _: Time, event: Event, out: &mut Outbox) {
        let request = || Message::ApiRequest(Box::new(ApiRequest::new(1, Verb::CancelWatch { watch: 1 })));
        match event {
            // The first dial is refused: the server starts at the same time, but after the client.
            Event::Operator(Input::Boot(_) | Input::Refused(_)) => {
                out.dial(Address::Api(Server(1)), KeepAlive::HTTP2);
            }
            Event::Operator(Input::Opened(conn) | Input::Data(conn, _)) => out.write(conn, request()),
            Event::Api(_, Input::Data(conn, ServerMessage::Client(request))) => {
                out.write(conn, Message::ApiResponse(Box::new(ApiResponse { id: request.id, body: Body::Done })));
            }
            _ => {}
        }
    }

    fn deadline(&self, _: Address) -> Time {
        Time::NEVER
    }
}

#[inline(never)]
fn advance_ping_pong(engine: &mut Engine<PingPong, SimHost>, until: Time) {
    engine.run_until(until);
}

#[inline]
pub fn ping_pong(name: &'static str, latency: Distribution, quick: bool) -> Rate {
    let mut plan = bare();
    let all = || latency.clone();
    plan.network = Network {
        same_machine: all(),
        same_rack: all(),
        same_zone: all(),
        between_zones: all(),
        between_regions: all(),
        loss: 0.0,
    };
    let places = [(Address::Operator, MachineId(0)), (Address::Api(Server(1)), MachineId(1))];
    // A round trip takes two events and two milliseconds.
    run(name, plan, &places, (PingPong, advance_ping_pong), Time::from_secs(if quick { 100 } else { 1_000 }))
}

/// Many actors, each with a timer that is set again when it fires.
struct Timers {
    due: Vec<Time>,
    mean: Duration,
    stream: Stream,
}

impl Actors for Timers {
    fn spawn(&mut self, _: Address, _: Incarnation) {}

    fn retire(&mut self, _: Address) {}

    fn step(&mut self, now: Time, event: Event, _: &mut Outbox) {
        if let Event::Kubelet(NodeId(number), _) = event {
            self.due[number as usize] = now + self.stream.duration_between(Duration::ZERO, self.mean * 2);
        }
    }

    fn deadline(&self, address: Address) -> Time {
        let Address::Kubelet(NodeId(number)) = address else { return Time::NEVER };
        self.due[number as usize]
    }
}

#[inline(never)]
fn advance_timers(engine: &mut Engine<Timers, SimHost>, until: Time) {
    engine.run_until(until);
}

#[inline]
pub fn timers(name: &'static str, count: u32, quick: bool) -> Rate {
    let places: Vec<_> = (0..count).map(|number| (Address::Kubelet(NodeId(number)), MachineId(0))).collect();
    // 1,000 timers fire per virtual second, however many there are.
    let mean = Duration::from_millis(u64::from(count));
    let actors = Timers { due: vec![Time::NEVER; count as usize], mean, stream: Seed(1).stream("timers") };
    run(name, bare(), &places, (actors, advance_timers), Time::from_secs(if quick { 200 } else { 2_000 }))
}

type Advance<A> = fn(&mut Engine<A, SimHost>, Time);

fn run<A: Actors>(
    name: &'static str,
    plan: Plan,
    places: &[(Address, MachineId)],
    (actors, advance): (A, Advance<A>),
    length: Time,
) -> Rate {
    let starts: Vec<(Address, Time)> = places.iter().map(|(address, _)| (*address, Time::ZERO)).collect();
    let plan = Arc::new(plan);
    let host = SimHost::new(plan.clone(), places);
    let mut engine = Engine::new(actors, host, &starts, Time::ZERO, plan.seed, Vec::new(), Options::default());
    // Exclude the start of the actors and the first allocations.
    advance(&mut engine, Time::from_millis(1));
    let mut best = 0f64;
    for part in 1..=5 {
        let before = engine.events();
        let seconds = measure::time(|| advance(&mut engine, Time::from_nanos(length.nanos() / 5 * part)));
        best = best.max((engine.events() - before) as f64 / seconds / 1e6);
    }
    Rate { name, events: best }
}
