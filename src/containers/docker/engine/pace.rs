//! Keeps the cost of a run in proportion: processes are woken from a queue, health checks whose
//! result cannot change may rest, and a run that would take too many steps is refused early.

use clustersim_base::words::grouped;
use clustersim_base::{Duration, Name, SortedMap, SortedSet, Time};

use super::{Engine, Power, Timer};
use crate::docker::host::{HostRecord, What};
use crate::docker::spec::Probe;
use crate::docker::state::Health;

/// The longest run: 100 years, as for clusters.
pub const LONGEST_RUN: Duration = Duration::from_secs(36_525 * 86_400);
/// The most steps of a run. A step is a wake-up or a fact, and needs up to 150 bytes.
pub const MOST_STEPS: u64 = 5_000_000;
/// The number of steps from which the rest of a run is estimated.
const SAMPLE: u64 = 30_000;
/// The commands of scripts that cost as much as a step.
const COMMANDS_PER_STEP: u64 = 4;
/// The commands without a wait that don't count, so that one loop can be found to be endless.
const FREE_COMMANDS: u64 = 1_100_000;
/// The usual time of a probe, from its beginning until the engine has the result.
const PROBE: Duration = Duration::from_millis(67);

#[derive(Debug, Default)]
pub struct Pace {
    /// When the processes of containers are due. An entry may be outdated.
    due: SortedSet<(Time, usize)>,
    /// The next probe and the generation of each health check that rests.
    resting: SortedMap<usize, (Time, u32)>,
    /// The steps so far, except for facts.
    pub steps: u64,
    /// The commands that scripts have run without a wait.
    computed: u64,
    /// The steps and the time at which the sample began.
    sample: (u64, Time),
    /// The steps of each container in the sample.
    shares: SortedMap<usize, u64>,
}

impl HostRecord {
    /// Why the run was given up, if it would have exceeded [`MOST_STEPS`].
    pub fn overrun(&self) -> Option<&str> {
        let What::Overrun(reason) = &self.facts.last()?.what else { return None };
        Some(reason)
    }
}

impl Engine {
    /// Notes when the processes of a container are due, and counts their work.
    pub(in crate::docker) fn schedule(&mut self, at: usize) {
        let sandbox = &mut self.containers[at].sandbox;
        let (deadline, work) = (sandbox.deadline(), std::mem::take(&mut sandbox.work));
        if deadline < Time::NEVER {
            self.pace.due.insert((deadline, at));
        }
        let free = work.computed.min(FREE_COMMANDS.saturating_sub(self.pace.computed));
        self.pace.computed += work.computed;
        let steps = (work.commands + work.computed - free) / COMMANDS_PER_STEP;
        self.pace.steps += steps;
        *self.pace.shares.entry(at).or_default() += steps + 1;
    }

    /// When the next process may be due.
    pub(in crate::docker) fn next_process(&self) -> Time {
        self.pace.due.first().map_or(Time::NEVER, |(due, _)| *due)
    }

    /// Lets the processes run that are due, in the order of their containers.
    pub(in crate::docker) fn wake_processes(&mut self, now: Time) {
        let mut due = SortedSet::new();
        while self.next_process() <= now {
            due.extend(self.pace.due.pop_first().map(|(_, at)| at));
        }
        for at in due {
            if self.containers[at].sandbox.deadline() <= now {
                self.containers[at].sandbox.wake(now);
                self.read_notices(now, at);
            }
        }
    }

    /// Plans the next probe, unless the check may rest and further probes would change nothing.
    pub(in crate::docker) fn plan_probe(&mut self, now: Time, at: usize, next: Time, success: bool) {
        let container = &self.containers[at];
        let (generation, run) = (container.health.generation, container.sandbox.behaviour());
        let is_ready = run.is_none_or(|run| run.is_ready(now));
        let is_starting = run.is_some_and(|run| now < run.ready_at() && run.ready_at() < Time::NEVER);
        let lasts = match container.spec.probe {
            Probe::Guessed | Probe::WithFiles => false,
            Probe::Simulated | Probe::Fails => true,
            // The program may have changed since the probe looked.
            Probe::Assumed | Probe::OnceReady => success == is_ready && !is_starting,
        };
        let settled = if success { Health::Healthy } else { Health::Unhealthy };
        if container.spec.probe_rests && lasts && container.state.health == Some(settled) {
            self.pace.resting.insert(at, (next, generation));
        } else {
            self.at(next, Timer::Probe { at, generation });
        }
    }

    /// Continues a resting health check in its rhythm, since its result may change.
    pub(in crate::docker) fn resume_probes(&mut self, now: Time, at: usize) {
        if self.power != Power::Off
            && let Some((next, generation)) = self.pace.resting.remove(&at)
            && let Some(check) = &self.containers[at].spec.health
        {
            self.at(now.next_tick(next, check.interval + PROBE), Timer::Probe { at, generation });
        }
    }

    fn steps_taken(&self) -> u64 {
        self.pace.steps + self.facts.len() as u64
    }

    /// Begins a new sample. The work that a command causes does not go on for the whole run.
    pub(in crate::docker) fn begin_sample(&mut self, now: Time) {
        self.pace.sample = (self.steps_taken(), now);
        self.pace.shares.clear();
    }

    /// Counts a step. Returns true, and records the reason, if the run would exceed [`MOST_STEPS`]
    /// by `until` at its current rate.
    pub(in crate::docker) fn is_overrun(&mut self, now: Time, until: Time) -> bool {
        self.pace.steps += 1;
        // A served run has no planned end. Only the memory for its facts limits it.
        if self.served.is_on && self.facts.len() as u64 <= MOST_STEPS {
            return false;
        }
        let (steps, (before, since)) = (self.steps_taken(), self.pace.sample);
        if steps - before < SAMPLE && steps <= MOST_STEPS {
            return false;
        }
        let left = u128::from(MOST_STEPS.saturating_sub(steps));
        let lasts = u128::from(now.since(since).nanos()) * left / u128::from((steps - before).max(1));
        if lasts >= u128::from(until.since(now).nanos()) {
            self.begin_sample(now);
            return false;
        }
        let reached = Duration::from_secs((now.nanos() + lasts as u64) / 1_000_000_000);
        let mut reason =
            format!("the run would exceed the limit of {} steps after about {}", grouped(MOST_STEPS), reached.to_go());
        if let Some((at, _)) = self.pace.shares.iter().rev().max_by_key(|(_, steps)| **steps) {
            reason.push_str(&format!("; the busiest container is {}", self.containers[*at].spec.name));
        }
        reason.push_str(" (expected a shorter run, or fewer health checks, restarts and turns of loops)");
        self.fact(now, &Name::default(), What::Overrun(reason));
        true
    }
}
