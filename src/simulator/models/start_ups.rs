//! How long containers take to start up if they get less CPU than they would use.
//!
//! A start-up is the first `readyAfter` of a container, and its work is the CPU that the container
//! uses in that time. It takes longer in two ways:
//! - Wherever the usage is above the container's limit, time passes that much more slowly.
//! - If all start-ups of a machine together need more than its cores, they share these by their CPU
//!   requests, as cgroups do. Containers that have started up don't count.

use clustersim_base::{Duration, Order, Time};
use clustersim_protocol::wire::container::ContainerId;
use clustersim_protocol::wire::usage::Level;

/// A changing usage is averaged over this many equal parts of a start-up.
const PARTS: u64 = 100;
const NANO_PER_MILLI: u64 = 1_000_000;
/// The speed of a start-up that gets all the CPU that it can use.
const FULL_SPEED: u64 = 1_000_000;

/// How long the first `span` of a container takes under its limit, and the cores that it uses
/// meanwhile, in thousandths.
pub fn throttled(cpu: &Level, span: Duration, limit_milli: Option<u64>) -> (Duration, u64) {
    let limit = limit_milli.map_or(u64::MAX, |limit| limit.max(1).saturating_mul(NANO_PER_MILLI));
    let (mut takes, mut work) = (Duration::ZERO, 0u128);
    for part in 0..PARTS {
        let (from, to) = (span.scale(part, PARTS), span.scale(part + 1, PARTS));
        let (length, wanted) = (to.saturating_sub(from), cpu.mean(from, to, 0));
        takes += if wanted > limit { length.scale(wanted, limit) } else { length };
        work = work.saturating_add(u128::from(wanted) * u128::from(length.nanos()));
    }
    let mean = work / u128::from(takes.nanos().max(1)) / u128::from(NANO_PER_MILLI);
    (takes, u64::try_from(mean).unwrap_or(u64::MAX))
}

/// A container that is starting up.
#[derive(Clone, Debug)]
pub struct StartUp {
    pub container: ContainerId,
    /// The time that it still needs at full speed.
    pub left: Duration,
    /// The cores that it uses at full speed, in thousandths. At least 1.
    pub demand_milli: u64,
    /// Its share of busy cores is in proportion to this number. At least 1.
    pub weight: u64,
}

/// The start-ups of one machine.
#[derive(Clone, Debug)]
pub struct StartUps {
    cores_milli: u64,
    /// The time up to which their progress has been computed.
    advanced_to: Time,
    /// Sorted by demand per weight, so that those which need less than their share come first.
    running: Vec<StartUp>,
}

impl StartUps {
    pub fn new(cores_milli: u64) -> StartUps {
        StartUps { cores_milli: cores_milli.max(1), advanced_to: Time::ZERO, running: Vec::new() }
    }

    /// Adds a start-up. Returns when each one ends if nothing else changes, or an empty list if
    /// all run at full speed.
    pub fn begin(&mut self, now: Time, start_up: StartUp) -> Vec<(ContainerId, Time)> {
        self.advance(now, &mut Vec::new());
        self.running.push(start_up);
        let cross = |one: &StartUp, other: &StartUp| u128::from(one.demand_milli) * u128::from(other.weight);
        self.running.order_by(|one, other| cross(one, other).cmp(&cross(other, one)));
        if self.is_crowded() { self.ends() } else { Vec::new() }
    }

    /// Removes the start-up of a container that has exited. Returns the new ends of the others, or
    /// an empty list if these have not changed.
    pub fn abort(&mut self, now: Time, container: &ContainerId) -> Vec<(ContainerId, Time)> {
        if self.running.iter().all(|start_up| start_up.container != *container) {
            return Vec::new();
        }
        self.advance(now, &mut Vec::new());
        let was_crowded = self.is_crowded();
        self.running.retain(|start_up| start_up.container != *container);
        if was_crowded { self.ends() } else { Vec::new() }
    }

    /// The machine was frozen from `since` on, for this long.
    pub fn thawed(&mut self, since: Time, frozen_for: Duration) {
        self.advance(since, &mut Vec::new());
        self.advanced_to += frozen_for;
    }

    /// The machine has lost power.
    pub fn clear(&mut self) {
        self.running.clear();
    }

    fn is_crowded(&self) -> bool {
        self.running.iter().fold(0u64, |sum, start_up| sum.saturating_add(start_up.demand_milli)) > self.cores_milli
    }

    fn ends(&self) -> Vec<(ContainerId, Time)> {
        let mut ends = Vec::with_capacity(self.running.len());
        let mut future = self.clone();
        future.advance(Time::NEVER, &mut ends);
        ends.extend(future.running.into_iter().map(|start_up| (start_up.container, Time::NEVER)));
        ends
    }

    /// Computes the progress until `to`, and appends the start-ups that end on the way.
    fn advance(&mut self, to: Time, ended: &mut Vec<(ContainerId, Time)>) {
        while !self.running.is_empty() && self.advanced_to < to {
            let speeds = self.speeds();
            let needs = |(start_up, speed): (&StartUp, &u64)| start_up.left.scale(FULL_SPEED, *speed);
            let first = self.running.iter().zip(&speeds).map(needs).min().unwrap_or_default();
            let step = first.min(to.since(self.advanced_to));
            self.advanced_to += step;
            let mut speeds = speeds.iter();
            self.running.retain_mut(|start_up| {
                let speed = speeds.next().expect("each start-up has a speed");
                let has_ended = needs((start_up, speed)) <= step;
                start_up.left = start_up.left.saturating_sub(step.scale(*speed, FULL_SPEED));
                ended.extend(has_ended.then(|| (start_up.container.clone(), self.advanced_to)));
                !has_ended
            });
        }
        self.advanced_to = self.advanced_to.max(to);
    }

    /// Shares the cores by weight. What a start-up cannot use goes to the others.
    fn speeds(&self) -> Vec<u64> {
        let full = u128::from(FULL_SPEED);
        let mut cores = u128::from(self.cores_milli) * full;
        let mut weights: u128 = self.running.iter().map(|start_up| u128::from(start_up.weight)).sum();
        let speed = |start_up: &StartUp| {
            let (weight, demand) = (u128::from(start_up.weight), u128::from(start_up.demand_milli));
            let gets = (cores.saturating_mul(weight) / weights).min(demand * full);
            (cores, weights) = (cores.saturating_sub(gets), weights - weight);
            ((gets / demand) as u64).max(1)
        };
        self.running.iter().map(speed).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);
    const CORE: u64 = 1_000_000_000;

    fn start_up(pod: &str, demand_milli: u64, weight: u64) -> StartUp {
        let container = ContainerId { pod: pod.into(), index: 0, attempt: 0 };
        StartUp { container, left: SECOND * 10, demand_milli, weight }
    }

    fn millis(ends: Vec<(ContainerId, Time)>) -> Vec<String> {
        ends.into_iter().map(|(id, at)| format!("{} {}", id.pod, (at.nanos() + 500_000) / 1_000_000)).collect()
    }

    #[test]
    fn only_the_part_of_a_start_up_that_is_above_the_limit_takes_longer() {
        assert_eq!(throttled(&Level::Constant(CORE), SECOND * 10, Some(100)), (SECOND * 100, 100));
        assert_eq!(throttled(&Level::Constant(CORE), SECOND * 10, None), (SECOND * 10, 1000));
        let after = SECOND * 2 + Duration::from_nanos(1);
        let burst = Level::Curve([(SECOND * 2, 2 * CORE), (after, 0)].into());
        assert_eq!(throttled(&burst, SECOND * 10, Some(500)).0, SECOND * 16);
    }

    #[test]
    fn start_ups_share_the_cores_by_weight() {
        let mut machine = StartUps::new(1000);
        assert_eq!(machine.begin(Time::ZERO, start_up("a", 1000, 100)), []);
        // From 5 s on, "a" gets a quarter of the core until "b" is done.
        let ends = machine.begin(Time::from_secs(5), start_up("b", 1000, 300));
        assert_eq!(millis(ends), ["b 18333", "a 20000"]);
        let ends = machine.abort(Time::from_secs(9), &start_up("b", 1, 1).container);
        assert_eq!(millis(ends), ["a 13000"]);
    }

    #[test]
    fn a_start_up_that_needs_less_than_its_share_is_not_slowed_down() {
        let mut machine = StartUps::new(1000);
        machine.begin(Time::ZERO, start_up("large", 1000, 2));
        assert_eq!(millis(machine.begin(Time::ZERO, start_up("small", 200, 2))), ["small 10000", "large 12000"]);
    }
}
