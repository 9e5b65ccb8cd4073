//! The pause of a group after a failed scale-up (upstream `utils/backoff`).

use clustersim_base::{Duration, Time};

use super::{Config, just_after};

/// The last failure of a group, and the length of the pause after it.
#[derive(Clone, Copy, Debug, Default)]
pub struct GroupBackoff(Option<(Time, Duration)>);

impl GroupBackoff {
    /// Begins a pause and returns its length. A failure during a pause does not double it.
    pub fn fail(&mut self, now: Time, config: &Config) -> Duration {
        let lasts = match self.0.filter(|(at, _)| now <= *at + config.node_group_backoff_reset_timeout) {
            None => config.initial_node_group_backoff_duration,
            Some((_, lasts)) if now < self.ends(config) => lasts,
            Some((_, lasts)) => (lasts * 2).min(config.max_node_group_backoff_duration),
        };
        self.0 = Some((now, lasts));
        lasts
    }

    /// The first instant at which the group may grow.
    pub fn ends(&self, config: &Config) -> Time {
        self.0.map_or(Time::ZERO, |(at, lasts)| just_after(at + lasts.min(config.node_group_backoff_reset_timeout)))
    }
}
