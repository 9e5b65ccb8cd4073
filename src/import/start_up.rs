//! What the status of a pod says about the start-up time of its program.
//!
//! A pod becomes Ready with a probe. The program was up at some time after the probe before that
//! one, so a dump gives only an interval.
//!
//! If a liveness or startup probe would not wait that long, it succeeds earlier in the simulation,
//! because the real pod did pass it.

use clustersim_base::Duration;
use clustersim_objects::Conditions;
use clustersim_objects::{Container, ContainerState, Pod, Probe};
use clustersim_scenario::units::format_duration;
use serde_json::{Value, json};

/// A pod that took longer was ready before, and then not ready for a moment.
const LONGEST_START: Duration = Duration::from_secs(15 * 60);

/// The times in a status have whole seconds.
const ROUNDING: Duration = Duration::from_secs(1);

pub struct StartUp {
    low: Duration,
    /// With this time, a simulated pod passes the same probe as the real one did.
    likely: Duration,
    pub high: Duration,
    /// By this time, it had passed its liveness and startup probes.
    alive: Option<Duration>,
}

impl StartUp {
    /// `None` after a restart, and without a probe: Ready then says nothing about the program.
    pub fn of(pod: &Pod) -> Option<StartUp> {
        let containers = &pod.spec.containers;
        let observed = time_until_ready(pod).filter(|time| *time <= LONGEST_START)?;
        let probes = || containers.iter().flat_map(|it| [&it.readiness_probe, &it.startup_probe]).flatten();
        let has_hook =
            containers.iter().any(|it| it.lifecycle.as_ref().is_some_and(|hooks| hooks.post_start.is_some()));
        let waits_for_others = has_hook || pod.spec.readiness_gates().next().is_some();
        let low = if waits_for_others {
            Duration::ZERO
        } else {
            probes().map(|probe| last_failure(probe, observed)).min()?
        };
        let likely = probes().map(|probe| first_success(probe, observed)).max()?.max(low);
        let high = observed + ROUNDING;
        // The pod has not restarted, so it passed its liveness and startup probes in time.
        Some(match containers.iter().filter_map(start_up_limit).min().filter(|limit| *limit < high) {
            Some(limit) if containers.iter().all(|it| it.readiness_probe.is_none()) => {
                StartUp { low: low.min(limit), likely: likely.min(limit), high: limit, alive: None }
            }
            alive => StartUp { low, likely, high, alive },
        })
    }

    /// An entry of `behaviours`.
    pub fn behaviour(&self) -> Value {
        let [low, constant, high] = [self.low, self.likely, self.high].map(format_duration);
        let mut behaviour = json!({ "readyAfter": { "constant": constant } });
        behaviour["readyEstimate"] = json!({ "constant": constant, "low": low, "high": high });
        if let Some(alive) = self.alive {
            behaviour["aliveAfter"] = format_duration(alive).into();
        }
        behaviour
    }
}

/// From the start of the last container until the pod was ready. `None` after a restart.
fn time_until_ready(pod: &Pod) -> Option<Duration> {
    if !pod.is_ready() {
        return None;
    }
    let started = pod.status.container_statuses.iter().map(|status| match status.state {
        ContainerState::Running { started_at } if status.restart_count == 0 => Some(started_at),
        ContainerState::Running { .. } | ContainerState::Waiting { .. } | ContainerState::Terminated { .. } => None,
    });
    let last = started.collect::<Option<Vec<_>>>()?.into_iter().max()?;
    Some(pod.status.conditions.get("Ready")?.last_transition_time?.since(last))
}

fn period(probe: &Probe) -> u64 {
    probe.period_seconds.unwrap_or(10).max(1)
}

/// The age in seconds at which the successes began that made the pod ready.
fn streak_began(probe: &Probe, ready: Duration) -> u64 {
    ready.as_secs().saturating_sub(period(probe).saturating_mul(probe.success_threshold.unwrap_or(1).saturating_sub(1)))
}

/// The last whole period up to the first success. Probes come up to two seconds after those.
fn first_success(probe: &Probe, ready: Duration) -> Duration {
    Duration::from_secs(streak_began(probe, ready) / period(probe) * period(probe))
}

/// The least age of the probe before the first success. 0 if there may have been none.
fn last_failure(probe: &Probe, ready: Duration) -> Duration {
    // The kubelet may find a container only two seconds after its start.
    let first_probe = probe.initial_delay_seconds.unwrap_or(0).max(2);
    let age = streak_began(probe, ready).saturating_sub(period(probe)).saturating_sub(ROUNDING.as_secs());
    Duration::from_secs(if age < first_probe { 0 } else { age })
}

/// The longest start-up for which the kubelet never restarts a container. It has a margin of one
/// second, since the kubelet counts from a start time in whole seconds.
fn start_up_limit(container: &Container) -> Option<Duration> {
    let probe = container.startup_probe.as_ref().or(container.liveness_probe.as_ref())?;
    let retries = probe.failure_threshold?.saturating_sub(1).saturating_mul(probe.period_seconds?);
    let seconds = retries.saturating_add(probe.initial_delay_seconds.unwrap_or(0)).saturating_sub(1);
    Some(Duration::from_secs(seconds.min(LONGEST_START.as_secs())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_start_up_ended_between_two_probes() {
        for (probe, ready, expected) in [
            (json!({ "periodSeconds": 5 }), 6, [0, 5]),
            (json!({ "periodSeconds": 5 }), 31, [25, 30]),
            (json!({ "periodSeconds": 5, "initialDelaySeconds": 30 }), 31, [0, 30]),
            (json!({ "periodSeconds": 5, "successThreshold": 3 }), 31, [15, 20]),
            (json!({}), 1, [0, 0]),
        ] {
            let probe: Probe = serde_json::from_value(probe).unwrap();
            let found = [last_failure, first_success].map(|age| age(&probe, Duration::from_secs(ready)).as_secs());
            assert_eq!(found, expected, "{probe:?}");
        }
    }
}
