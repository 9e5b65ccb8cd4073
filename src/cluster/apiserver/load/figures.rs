//! What a server with a capacity reports to the record.

use clustersim_base::{Duration, Histogram, SortedMap, Time};
use clustersim_protocol::wire::load::{ApiSample, RequestClass, RequestTally, percentile};

use super::{Open, Outcome};
use crate::ApiServer;

#[derive(Clone, Default)]
pub(super) struct Figures {
    tallies: SortedMap<RequestClass, RequestTally>,
    /// The rest is about the time since the last sample.
    pub since: Time,
    pub cpu: Duration,
    sample: ApiSample,
    latencies: Histogram,
    list_latencies: Histogram,
}

impl Figures {
    pub fn count(&mut self, now: Time, open: &Open, outcome: Outcome) {
        let tally = self.tallies.entry(open.class.clone()).or_default();
        tally.level = open.level.clone();
        tally.cpu += open.cost.cpu.saturating_sub(open.cpu_left);
        let latency = now.since(open.arrived);
        match outcome {
            Outcome::Answered => {
                tally.latencies.add(latency);
                self.sample.answered += 1;
            }
            Outcome::Refused => {
                tally.refused += 1;
                self.sample.refused += 1;
            }
            Outcome::TimedOut => tally.timed_out += 1,
            Outcome::Abandoned => {}
        }
        if matches!(outcome, Outcome::Answered | Outcome::TimedOut) {
            if open.is_list { &mut self.list_latencies } else { &mut self.latencies }.add(latency);
        }
    }

    pub fn note_peaks(&mut self, memory: u64, seats: u32, queued: u32) {
        let sample = &mut self.sample;
        sample.memory_bytes = sample.memory_bytes.max(memory);
        sample.seats = sample.seats.max(seats);
        sample.queued = sample.queued.max(queued);
    }
}

impl ApiServer {
    /// The figures since the last call. `None` for a server without a capacity.
    pub fn take_sample(&mut self, now: Time) -> Option<ApiSample> {
        let load = self.load.as_deref_mut()?;
        load.note_peaks();
        let (steady, cores) = (load.steady_cores(), f64::from(load.capacity.cores));
        let figures = &mut load.figures;
        let seconds = now.since(std::mem::replace(&mut figures.since, now)).as_secs_f64().max(1.0);
        let used = std::mem::take(&mut figures.cpu).as_secs_f64() / seconds + steady;
        Some(ApiSample {
            cpu_milli: (used.min(cores) * 1000.0) as u64,
            latency_p99: percentile(&std::mem::take(&mut figures.latencies), 99),
            list_latency_p99: percentile(&std::mem::take(&mut figures.list_latencies), 99),
            ..std::mem::take(&mut figures.sample)
        })
    }

    /// What has become of the requests since the server's start.
    pub fn tallies(&self) -> impl Iterator<Item = (&RequestClass, &RequestTally)> {
        self.load.iter().flat_map(|load| &load.figures.tallies)
    }
}
