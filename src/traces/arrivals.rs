//! The pods that arrive during a run, and the load that they bring.

use std::ops::RangeInclusive;

use clustersim_base::{Duration, Map, Name, Order, Time};
use clustersim_scheduler::trace::TracePod;

use crate::pods::{PodRow, PodRows, Shape};

/// The sums of a trace's requests, each multiplied by its duration in seconds.
#[derive(Clone, Copy, Default)]
pub struct Work {
    pub cpu: f64,
    pub memory: f64,
    /// Thousandths.
    pub gpu: f64,
    /// When the last pod would end if none had to wait, after the first has arrived.
    pub length: Duration,
    /// The numbers of pods without an arrival time, and without a duration.
    pub timeless: usize,
    pub endless: usize,
}

impl PodRow {
    /// Its template is the number of its shape, until [`complete`] is called.
    pub fn arriving(&self, arrives: Time, lasts: Option<Duration>) -> TracePod {
        TracePod { name: self.name.clone(), template: self.shape, arrives, lasts, hints: self.hints.clone() }
    }
}

impl PodRows {
    /// The arrivals from the trace's time `from` on. Pods that were already running then arrive at
    /// the start, with the rest of their duration. Times are divided by `speed`.
    pub fn at_their_times(&self, from: Duration, speed: u64, run: RangeInclusive<Time>) -> Vec<TracePod> {
        let faster = |time: Duration| Duration::from_nanos(time.nanos() / speed);
        let mut arrivals = Vec::with_capacity(self.rows.len());
        for row in &self.rows {
            let Some(arrival) = row.arrival else { continue };
            let gone = from.saturating_sub(arrival);
            let at = *run.start() + faster(arrival.saturating_sub(from));
            let left = row.duration.map(|duration| duration.saturating_sub(gone));
            if at <= *run.end() && (gone == Duration::ZERO || left.is_none_or(|left| left > Duration::ZERO)) {
                arrivals.push(row.arriving(at, left.map(faster)));
            }
        }
        if !arrivals.is_sorted_by_key(|pod| pod.arrives) {
            arrivals.order_by_key(|pod| pod.arrives);
        }
        arrivals
    }

    pub fn work(&self) -> Work {
        let first = self.first_arrival();
        let mut work = Work::default();
        let has_times = self.rows.iter().any(|row| row.arrival.is_some());
        for row in &self.rows {
            if row.arrival.is_some() || !has_times {
                work.add(self.shape(row), row.arrival.unwrap_or_default().saturating_sub(first), row.duration);
            }
            work.timeless += usize::from(row.arrival.is_none());
        }
        work
    }
}

impl Work {
    /// The work of arriving pods. Its length counts from `start`.
    pub fn of(pods: &[TracePod], shapes: &[Shape], start: Time) -> Work {
        let mut work = Work::default();
        for pod in pods {
            work.add(&shapes[pod.template as usize], pod.arrives.since(start), pod.lasts);
        }
        work
    }

    fn add(&mut self, shape: &Shape, arrival: Duration, duration: Option<Duration>) {
        let seconds = duration.unwrap_or_default().as_secs_f64();
        self.cpu += shape.cpu as f64 * seconds;
        self.memory += shape.memory as f64 * seconds;
        self.gpu += (shape.gpus as i64 * shape.gpu_milli) as f64 * seconds;
        self.length = self.length.max(arrival + duration.unwrap_or_default());
        self.endless += usize::from(duration.is_none());
    }

    /// The seconds for which the scarcest of these amounts would be fully used.
    pub fn seconds_on(&self, cpu: f64, memory: f64, gpu: f64) -> f64 {
        let pairs = [(self.cpu, cpu), (self.memory, memory), (self.gpu, gpu)];
        pairs.iter().filter(|(_, offered)| *offered > 0.0).map(|(work, offered)| work / offered).fold(0.0, f64::max)
    }
}

/// Sets the sizes of the gangs, and numbers the templates. Returns the shape of each template, and
/// whether there is a gang of several pods.
pub fn complete(pods: &mut [TracePod], shapes: &[Shape]) -> (Vec<Shape>, bool) {
    let mut used = Vec::new();
    let mut templates = vec![None; shapes.len()];
    let mut sizes: Map<Name, u32> = Map::default();
    for pod in pods.iter_mut() {
        let shape = pod.template as usize;
        pod.template = *templates[shape].get_or_insert_with(|| {
            used.push(shapes[shape].clone());
            used.len() as u32 - 1
        });
        if let Some(gang) = pod.hints.as_ref().and_then(|hints| hints.gang.as_ref()) {
            *sizes.entry(gang.name.clone()).or_default() += 1;
        }
    }
    for gang in pods.iter_mut().filter_map(|pod| pod.hints.as_mut()?.gang.as_mut()) {
        gang.size = sizes[&gang.name];
    }
    (used, sizes.values().any(|size| *size > 1))
}
