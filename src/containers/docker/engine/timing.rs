//! How long the engine's operations take.
//!
//! The medians are of a real engine (20.10.24, overlay2, 2 cores; 100 samples each, in
//! `docs/internals/fidelity.md`), split where `docker events` shows a boundary. Draws come from one
//! stream per container, so that another container changes nothing.

use clustersim_base::random::Seed;
use clustersim_base::{Duration, Name, SortedMap, Stream, Time};

use crate::docker::host::HostPlan;

/// A part of an operation that takes time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Phase {
    /// From the moment that a command is typed until its request reaches the engine.
    Client,
    Create,
    /// From the start request to the connection of the first network.
    Connect,
    /// From there to the `start` event.
    SetUp,
    /// Delivering a signal.
    Signal,
    /// Pausing or resuming.
    Pause,
    /// From the end of process 1 to the `die` event.
    Exit,
    /// From there to the release of the network, and again to the new state.
    Release,
    /// Starting a process in a running container.
    Exec,
    /// From the end of that process to its `exec_die` event.
    ExecExit,
    Remove,
    /// From a kill for memory to the `oom` event.
    OutOfMemory,
}

impl Phase {
    fn median(self) -> Duration {
        Duration::from_micros(match self {
            Phase::Client => 45_000,
            Phase::Create => 11_500,
            Phase::Connect => 12_000,
            Phase::SetUp => 245_000,
            Phase::Signal => 14_000,
            Phase::Pause => 14_000,
            Phase::Exit => 35_000,
            Phase::Release => 6_000,
            Phase::Exec => 48_000,
            Phase::ExecExit => 10_000,
            Phase::Remove => 10_000,
            Phase::OutOfMemory => 0,
        })
    }
}

/// The time of a start in thousandths of the time alone, by the number of starts in progress.
const STARTS: [(u64, u64); 4] = [(1, 1000), (2, 1190), (4, 1980), (8, 3520)];

/// The times at which the phases of a real run ended, in the order of their use. They replace the
/// draws. The name for [`Phase::OutOfMemory`] is `CONTAINER/RUN`.
#[cfg(test)]
pub type Measured = SortedMap<(Name, Phase), std::collections::VecDeque<Time>>;

/// The longest time that a measurement may put between the end of a process and its `die` event,
/// or between a kill for memory and its `oom` event. More would hide a wrong result.
#[cfg(test)]
const LATEST_NOTICE: Duration = Duration::from_millis(2500);

/// Latencies of whole operations on a user's host, from `sim calibrate`. No list is empty.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Calibration {
    pub create: Vec<Duration>,
    pub start: Vec<Duration>,
    pub stop: Vec<Duration>,
    pub remove: Vec<Duration>,
    /// The number of starts in progress, from 1 on, and their time in thousandths of one alone.
    pub starts: Vec<(u64, u64)>,
}

impl Calibration {
    /// Draws a phase: its usual share of a measured operation. `None` if nothing measures it.
    fn draw(&self, phase: Phase, stream: &mut Stream) -> Option<Duration> {
        let (samples, parts): (_, &[Phase]) = match phase {
            Phase::Create => (&self.create, &[Phase::Create]),
            Phase::Connect | Phase::SetUp => (&self.start, &[Phase::Connect, Phase::SetUp]),
            Phase::Signal | Phase::Exit | Phase::Release => {
                (&self.stop, &[Phase::Signal, Phase::Exit, Phase::Release, Phase::Release])
            }
            Phase::Remove => (&self.remove, &[Phase::Remove]),
            Phase::Client | Phase::Pause | Phase::Exec | Phase::ExecExit | Phase::OutOfMemory => return None,
        };
        let whole = parts.iter().map(|part| part.median().nanos()).sum();
        Some(samples[stream.index(samples.len())].scale(phase.median().nanos(), whole))
    }
}

#[derive(Debug)]
pub struct Timing {
    /// The engine's time.
    pub now: Time,
    calibration: Option<Calibration>,
    seed: Seed,
    streams: SortedMap<Name, Stream>,
    #[cfg(test)]
    measured: Measured,
}

impl Timing {
    pub fn new(plan: &HostPlan) -> Timing {
        Timing {
            now: Time::ZERO,
            calibration: plan.calibration.clone(),
            seed: plan.seed,
            streams: SortedMap::new(),
            #[cfg(test)]
            measured: plan.measured.clone(),
        }
    }

    /// Takes the measured end of the next such phase.
    #[cfg(test)]
    pub fn recorded(&mut self, container: &Name, phase: Phase) -> Option<Time> {
        self.measured.get_mut(&(container.clone(), phase))?.pop_front()
    }

    /// Draws the length of a phase. Without a calibration: the median less 5 %, plus up to 25 %.
    pub fn draw(&mut self, container: &Name, phase: Phase) -> Duration {
        let stream = self.streams.entry(container.clone());
        let stream = stream.or_insert_with(|| self.seed.stream(&format!("docker/timing/{container}")));
        let calibrated = self.calibration.as_ref().and_then(|it| it.draw(phase, stream));
        let drawn = calibrated.unwrap_or_else(|| stream.jitter(phase.median().scale(95, 100), 250));
        #[cfg(test)]
        if let Some(end) = self.recorded(container, phase) {
            return end.since(self.now).min(if phase == Phase::Exit { LATEST_NOTICE } else { Duration::MAX });
        }
        drawn
    }

    /// When the engine learns of a kill for memory in a run, or `None` if it never does. The
    /// message races with the exit of process 1: 2 of 12 recorded runs missed it.
    pub fn out_of_memory(&mut self, container: &Name, _run: u32, ends_run: bool) -> Option<Duration> {
        #[cfg(test)]
        if let Some(learnt) = self.recorded(&Name::new(&format!("{container}/{_run}")), Phase::OutOfMemory) {
            return Some(learnt.since(self.now).min(LATEST_NOTICE));
        }
        let stream = self.streams.entry(Name::new(&format!("{container}/oom")));
        let stream = stream.or_insert_with(|| self.seed.stream(&format!("docker/oom/{container}")));
        (!ends_run || stream.below(6) != 0).then(|| Phase::OutOfMemory.median())
    }

    /// Draws the set-up of a start while `starts` containers, this one included, are starting.
    pub fn draw_set_up(&mut self, container: &Name, starts: u64) -> Duration {
        #[cfg(test)]
        if self.measured.get(&(container.clone(), Phase::SetUp)).is_some_and(|left| !left.is_empty()) {
            return self.draw(container, Phase::SetUp);
        }
        let alone = self.draw(container, Phase::SetUp);
        let levels = self.calibration.as_ref().map_or(&STARTS[..], |it| &it.starts);
        let at = levels.partition_point(|(count, _)| *count <= starts).max(1) - 1;
        let (count, slowdown) = levels[at];
        let slowdown = match levels.get(at + 1) {
            Some((next, slower)) => slowdown + slower.saturating_sub(slowdown) * (starts - count) / (next - count),
            None => slowdown * starts / count,
        };
        alone.scale(slowdown, 1000)
    }
}
