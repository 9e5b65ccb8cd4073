//! Decides whether a request of a client can fail, from the state of all pods that it may reach,
//! and estimates how long it takes.
//!
//! A request *can't fail* if every way is clear, every pod serves on an undisturbed machine, and
//! the chance of a timeout or a full queue is below about one in ten million. Slots are treated as
//! M/G/c queues, and CPU limits as processor sharing. Both must be far from their capacity, where
//! these estimates are good.
//!
//! Anything new that can fail a request needs a check here or in `clear_way`, and must call
//! `stop_counting` when it changes. Only `--exact` turns counting off, because it changes the draws
//! of a run with calls. `tests/suite/counted.rs` compares both ways.

use clustersim_base::{Duration, Map, SortedMap, Stream, Time, maths};
use clustersim_objects::Key;
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::{Address, MachineId};

use super::callers::Owner;
use super::edges::EdgeId;
use crate::host::sim::SimHost;
use crate::models::distribution::Distribution;
use crate::models::network::RETRANSMISSION;
use crate::models::server::Capacity;

/// The chance below which something counts as impossible.
pub(super) const NEGLIGIBLE: f64 = 1e-7;
/// The largest share of a pod's slots or CPU, or of a machine's cores, that may be in use.
const MOST_LOAD: f64 = 0.6;
/// The shortest timeout of a probe, in seconds.
const PROBE_TIMEOUT: f64 = 1.0;
/// The time without a failed call after which a call counts as healthy.
const CALM: Duration = Duration::from_secs(2);

/// A time in seconds: its mean, and by how much a time practically never exceeds the mean.
#[derive(Clone, Copy, Default)]
pub(in crate::host::sim) struct Estimate {
    pub mean: f64,
    pub spread: f64,
}

/// The requests of one client, and the pods that share them.
#[derive(Clone)]
pub(in crate::host::sim) struct Leg {
    pub client: Address,
    pub edge: Option<EdgeId>,
    per_request: f64,
    timeout: f64,
    max_concurrent: Option<u32>,
    /// The mean time on the network, in seconds.
    network: f64,
    /// What a lost segment adds to it.
    retransmission: f64,
    /// See [`Survey::caution`].
    caution: f64,
    /// The positions of the stations, each with its share.
    targets: Vec<(usize, f64)>,
    /// The delay of one message on the link to each target.
    latencies: Vec<Distribution>,
    /// The Services whose changes may let requests fail.
    pub services: Vec<Key>,
    pub keeps_connections: bool,
    pub is_clear: bool,
}

/// A pod or an outside host that answers requests.
pub(in crate::host::sim) struct Station {
    pub pod: PodIp,
    pub machine: MachineId,
    service_time: Distribution,
    pub capacity: Option<Capacity>,
    pub legs: Vec<Leg>,
    /// When one of its containers is known to end.
    pub ends: Time,
    pub is_clear: bool,
    /// The factor by which CPU limits and other requests lengthen the service time.
    stretch: f64,
    /// The chance that a request waits for a slot, and the mean of that wait in seconds.
    wait: (f64, f64),
    time: Estimate,
}

/// All stations that some clients reach. A station comes after those that it calls.
#[derive(Default)]
pub(in crate::host::sim) struct Survey {
    pub stations: Vec<Station>,
    /// The share by which the spread of a time is widened, so that a long run with its many
    /// requests has no timeout either.
    pub caution: f64,
    /// By pod and entry of the traffic. `None` while the calls of the station are followed.
    positions: Map<(PodIp, Option<usize>), Option<usize>>,
}

impl SimHost {
    /// Follows the requests of a client, and adds the stations that they reach.
    pub(in crate::host::sim) fn survey(&mut self, now: Time, address: Address, survey: &mut Survey) -> Leg {
        let client = self.clients.get(address).expect("only clients that exist are surveyed");
        let (here, from, source, to) = (client.machine, client.pod, client.source, client.to.clone());
        let call = client.caller.as_ref().map(|caller| (caller.edge, caller.call.clone()));
        let mut leg = Leg {
            client: address,
            edge: call.as_ref().map(|(edge, _)| *edge),
            per_request: call.as_ref().map_or(1.0, |(_, call)| call.per_request_milli as f64 / 1000.0),
            timeout: client.timeout.as_secs_f64(),
            max_concurrent: call.and_then(|(_, call)| call.max_concurrent),
            network: 0.0,
            retransmission: if self.plan.network.loss > 0.0 { RETRANSMISSION.as_secs_f64() } else { 0.0 },
            caution: survey.caution,
            targets: Vec::new(),
            latencies: Vec::new(),
            services: to.callee.service().into_iter().cloned().collect(),
            keeps_connections: client.keeps_connections,
            is_clear: self.runs(here)
                && self.expired_certificates.is_empty()
                && client.outliers.as_ref().is_none_or(|it| !it.ejects_any(now)),
        };
        let last_failure = leg.edge.and_then(|edge| self.edges.get(edge).last_failure);
        let way = self.clear_way(now, (here, from), &to);
        leg.is_clear &= way.is_some() && last_failure.is_none_or(|at| at + CALM <= now);
        let (pods, more) = way.map_or_else(|| (self.pods_behind(&to), Vec::new()), |it| (it.pods, it.depends_on));
        leg.services.extend(more);
        let kept = if leg.keeps_connections { self.peers(address, here) } else { Vec::new() };
        leg.is_clear &= kept.iter().all(|peer| peer.is_some_and(|peer| pods.contains(&peer)));
        for pod in &pods {
            let Some(position) = self.station(now, *pod, source, survey) else {
                leg.is_clear = false;
                continue;
            };
            let connections = kept.iter().filter(|peer| **peer == Some(*pod)).count();
            let share = if kept.is_empty() { 1.0 / pods.len() as f64 } else { connections as f64 / kept.len() as f64 };
            let there = survey.stations[position].machine;
            leg.network += share * f64::from(leg.messages()) * self.links.mean_delay(here, there).as_secs_f64();
            leg.is_clear &= self.links.is_prompt(here, there);
            leg.targets.push((position, share));
            leg.latencies.push(self.links.latency(here, there).clone());
        }
        leg
    }

    /// The pod of each open connection of a client. `None` for one that a fault has disturbed.
    fn peers(&mut self, client: Address, machine: MachineId) -> Vec<Option<PodIp>> {
        let owned = self.connections.owned_by(client, machine);
        let peer = |(conn, _)| {
            let ends = &self.connections.get(conn)?.ends;
            let Address::Pod(pod) = ends[1].address else { return None };
            ends.iter().all(|end| end.is_undisturbed()).then_some(pod)
        };
        owned.into_iter().map(peer).collect()
    }

    /// The position of a pod's station. `None` if the pod does not serve, or calls itself.
    fn station(&mut self, now: Time, pod: PodIp, source: Option<usize>, survey: &mut Survey) -> Option<usize> {
        let (_, machine) = self.pod(pod)?;
        let station = |service_time: &Distribution, capacity, ends, is_clear| Station {
            pod,
            machine,
            service_time: service_time.clone(),
            capacity,
            legs: Vec::new(),
            ends,
            is_clear,
            stretch: 1.0,
            wait: (0.0, 0.0),
            time: Estimate::default(),
        };
        let (mut station, calls) = match self.externals.at(pod) {
            Some((host, latency)) => {
                let is_reached = |from: u32| self.way_without_api(now, MachineId(from), host).is_none();
                let mut running = (0..self.machines.len() as u32).filter(|from| self.machines[*from as usize].runs());
                let is_clear = self.externals.trouble(host).is_none()
                    && (!self.externals.has_api_server || running.all(is_reached));
                (station(latency, None, Time::NEVER, is_clear), None)
            }
            None => {
                let answerer = self.answerer(now, machine, pod)?;
                let state = &self.machines[machine.0 as usize];
                let is_clear = state.runs()
                    && state.speed_milli() == 1000
                    && state.shutdown.is_none()
                    && state.servers.has_free_slot(pod)
                    && answerer.error_rate == 0.0;
                let owner = Owner { machine, pod, container: answerer.container.clone() };
                let (ends, calls) = (self.runtimes[&machine].next_end(pod), answerer.calls.clone());
                (station(&answerer.service_time, answerer.capacity, ends, is_clear), calls.zip(Some(owner)))
            }
        };
        let has_entries = calls.iter().flat_map(|(calls, _)| calls.iter()).any(|call| call.entry.is_some());
        let key = (pod, source.filter(|_| has_entries));
        if let Some(known) = survey.positions.get(&key) {
            return *known;
        }
        survey.positions.insert(key, None);
        if let Some((calls, owner)) = calls {
            for call in calls.iter().filter(|call| call.entry.is_none_or(|entry| Some(entry) == source)) {
                let caller = self.caller_for(&owner, call)?;
                station.legs.push(self.survey(now, caller, survey));
            }
        }
        survey.stations.push(station);
        survey.positions.insert(key, Some(survey.stations.len() - 1));
        Some(survey.stations.len() - 1)
    }

    /// Computes the times of all stations at these requests per second, and marks those that are
    /// too busy or whose calls may time out.
    pub(in crate::host::sim) fn estimate(&self, survey: &mut Survey, rates: &[f64]) {
        let (mut of_pods, mut of_machines) = (Map::<PodIp, f64>::default(), Map::<MachineId, f64>::default());
        for (station, rate) in survey.stations.iter().zip(rates) {
            let Some(capacity) = station.capacity else { continue };
            *of_pods.entry(station.pod).or_default() += rate;
            *of_machines.entry(station.machine).or_default() +=
                rate * station.service_time.mean().as_secs_f64() * capacity.serving.cpu_share_milli as f64 / 1000.0;
        }
        for (position, rate) in rates.iter().enumerate() {
            let (earlier, later) = survey.stations.split_at_mut(position);
            let station = &mut later[0];
            let mean = station.service_time.mean().as_secs_f64();
            let mut own = Estimate { mean, spread: (station.service_time.rare_high().as_secs_f64() - mean).max(0.0) };
            let all = of_pods.get(&station.pod).copied().unwrap_or_default();
            if let Some(capacity) = station.capacity {
                let cores = self.machines[station.machine.0 as usize].servers.cores();
                station.is_clear &= of_machines[&station.machine] <= MOST_LOAD * cores;
                station.share_cpu(capacity, cores, all, &mut own);
            }
            let (mut time, mut squares) = (own, own.spread * own.spread);
            for leg in &mut station.legs {
                let call = leg.estimate(earlier);
                leg.check(call, rate * leg.per_request);
                let most = leg.per_request.ceil();
                let uneven = (most - leg.per_request) * call.mean;
                time.mean += leg.per_request * call.mean;
                squares += most * call.spread * call.spread + uneven * uneven;
            }
            time.spread = maths::sqrt(squares);
            if let Some(capacity) = station.capacity {
                station.share_slots(capacity, all, &mut time);
            }
            station.time = time;
        }
    }
}

/// A number of simultaneous requests that is practically never exceeded if this is their mean.
fn rare_peak(mean: f64) -> f64 {
    mean + 5.2 * maths::sqrt(mean) + 5.0
}

impl Station {
    fn share_cpu(&mut self, capacity: Capacity, cores: f64, rate: f64, own: &mut Estimate) {
        let needs = capacity.serving.cpu_share_milli as f64 / 1000.0;
        let limit = capacity.cpu_milli.map_or(cores, |limit| (limit.max(1) as f64 / 1000.0).min(cores));
        let load = rate * own.mean * needs / limit;
        self.is_clear &= load <= MOST_LOAD;
        if load > 0.0 && self.is_clear {
            let crowding = 1.0 / (1.0 - maths::pow(load, (limit / needs).max(1.0)));
            self.stretch = (needs / limit).max(1.0) * crowding;
            let highest = (own.mean + own.spread) * self.stretch * crowding;
            *own = Estimate { mean: own.mean * self.stretch, spread: highest - own.mean * self.stretch };
        }
    }

    fn share_slots(&mut self, capacity: Capacity, rate: f64, time: &mut Estimate) {
        let (slots, busy) = (f64::from(capacity.serving.concurrency.max(1)), rate * time.mean);
        if rare_peak(busy) <= slots || busy == 0.0 {
            return;
        }
        self.is_clear &= busy <= MOST_LOAD * slots;
        if !self.is_clear {
            return;
        }
        // Erlang's B, and from it Erlang's C.
        let lost = (1..=slots as u32).fold(1.0, |lost, slot| busy * lost / (f64::from(slot) + busy * lost));
        let (chance, mean) = (lost / (1.0 - busy / slots * (1.0 - lost)), time.mean / (slots - busy));
        // Even service times halve the wait, and uneven ones lengthen it (Allen and Cunneen).
        let own = self.service_time.mean().as_secs_f64();
        let unevenness = if self.legs.is_empty() { self.service_time.mean_square() / (2.0 * own * own) } else { 1.0 };
        let longest = mean * unevenness.max(1.0) * maths::ln((chance / NEGLIGIBLE).max(1.0));
        self.is_clear &= chance * maths::pow(busy / slots, f64::from(capacity.serving.queue)) < NEGLIGIBLE
            && (longest < PROBE_TIMEOUT || !capacity.serving.queues_probes);
        self.wait = (chance, mean * unevenness);
        time.mean += chance * mean * unevenness;
        time.spread = maths::sqrt(time.spread * time.spread + longest * longest);
    }
}

impl Leg {
    /// The messages of one request. A new connection takes another round trip.
    fn messages(&self) -> u32 {
        if self.keeps_connections { 2 } else { 4 }
    }

    pub fn estimate(&self, stations: &[Station]) -> Estimate {
        let times = || self.targets.iter().map(|(position, share)| (stations[*position].time, share));
        let mean: f64 = times().map(|(time, share)| time.mean * share).sum();
        let highest = times().map(|(time, _)| time.mean + time.spread).fold(mean, f64::max);
        Estimate { mean: mean + self.network, spread: highest - mean + self.network }
    }

    /// Marks the leg if an attempt may time out, or if there may be too many at a time.
    pub fn check(&mut self, time: Estimate, rate: f64) {
        // A segment is rarely lost, so it does not coincide with the slowest answer.
        let with_loss = self.retransmission + time.spread / 2.0;
        self.is_clear &= time.mean + (time.spread * (1.0 + self.caution)).max(with_loss) < self.timeout
            && self.max_concurrent.is_none_or(|most| rare_peak(rate * time.mean) <= f64::from(most));
    }

    /// The chance that a request times out, through a slow answer or up to two lost segments.
    /// `None` if it may wait for a slot or for calls.
    pub fn chance_of_timeout(&self, stations: &[Station], loss: f64) -> Option<f64> {
        let messages = f64::from(self.messages());
        // TCP doubles its wait if it loses the same segment again.
        let losses = [
            (1.0, 0.0),
            (messages * loss, 1.0),
            (messages * (messages - 1.0) / 2.0 * loss * loss, 2.0),
            (messages * loss * loss, 3.0),
        ];
        let mut chance = 0.0;
        for (position, share) in &self.targets {
            let station = Some(&stations[*position]).filter(|it| it.capacity.is_none() && it.legs.is_empty())?;
            for (lost, waits) in losses {
                let left = self.timeout - self.network - waits * self.retransmission;
                chance += share * lost * station.service_time.exceeds(left);
            }
        }
        Some(chance)
    }

    /// The stations that a request reaches, each with the mean number of its visits.
    pub fn visits(&self, stations: &[Station]) -> Vec<(usize, f64)> {
        let (mut open, mut all) = (SortedMap::<usize, f64>::new(), Vec::new());
        self.targets.iter().for_each(|(position, share)| *open.entry(*position).or_default() += share);
        while let Some((position, visits)) = open.pop_last() {
            all.push((position, visits));
            for leg in &stations[position].legs {
                for (next, share) in &leg.targets {
                    *open.entry(*next).or_default() += visits * leg.per_request * share;
                }
            }
        }
        all
    }

    pub fn per_request(&self) -> f64 {
        self.per_request
    }

    /// Draws the seconds that a request takes.
    pub fn draw(&self, stations: &[Station], stream: &mut Stream) -> f64 {
        let mut left = stream.unit();
        let target = self.targets.iter().position(|(_, share)| {
            left -= share;
            left < 0.0
        });
        let Some(target) = target.or(self.targets.len().checked_sub(1)) else { return self.network };
        let station = &stations[self.targets[target].0];
        let mut time = station.service_time.sample(stream).as_secs_f64() * station.stretch;
        for _ in 0..self.messages() {
            time += self.latencies[target].sample(stream).as_secs_f64();
        }
        if station.wait.0 > 0.0 && stream.chance(station.wait.0) {
            time += station.wait.1 * stream.exponential();
        }
        for leg in &station.legs {
            let calls = leg.per_request as u64 + u64::from(stream.chance(leg.per_request.fract()));
            time += (0..calls).map(|_| leg.draw(stations, stream)).sum::<f64>();
        }
        time
    }
}
