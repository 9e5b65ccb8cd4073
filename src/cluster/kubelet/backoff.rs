//! Back-off of container restarts and image pulls (client-go `util/flowcontrol/backoff.go`).

use clustersim_base::{Duration, ReleaseRule, Stream, Time};

use super::Config;

/// An entry of upstream's `flowcontrol.Backoff`. The window doubles with each use. It resets if it
/// has not been used for twice its maximum.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Backoff {
    /// Zero if there is no entry yet.
    window: Duration,
    updated: Time,
}

impl Backoff {
    /// The end of the back-off after an event (a container exit or a failed pull). Equal to `event`
    /// if there is no back-off.
    pub fn until(&self, event: Time, max: Duration) -> Time {
        if self.expired(event, max) { event } else { event + self.window }
    }

    /// Starts the next window when the restart or pull is tried.
    pub fn next(&mut self, now: Time, event: Time, initial: Duration, max: Duration) {
        self.window = if self.expired(event, max) { initial } else { (self.window * 2).min(max) };
        self.updated = now;
    }

    fn expired(&self, event: Time, max: Duration) -> bool {
        self.window == Duration::ZERO || event.since(self.updated) > max * 2
    }
}

/// When a failed sync is repeated: after 10 s, with jitter 0.5 (`pod_workers.go`, backOffPeriod,
/// workerBackOffPeriodJitterFactor).
pub(super) fn sync_retry(now: Time, stream: &mut Stream) -> Time {
    now + stream.jitter(Duration::from_secs(10), 500)
}

/// The first sync after `until`.
///
/// Upstream checks the back-off of an image pull only when it syncs the pod, and repeats a failed
/// sync every 10 to 15 s. So the real delay is the back-off plus up to one such interval. The syncs
/// before `until` would change nothing and are skipped.
pub(super) fn first_sync_after(now: Time, until: Time, stream: &mut Stream) -> Time {
    let mut at = now;
    while at < until {
        at = sync_retry(at, stream);
    }
    at
}

impl Config {
    /// When a sync is repeated that has failed for the back-off of a crashed container, which ends
    /// at `until`.
    ///
    /// Since Kubernetes 1.35, that is after the remaining back-off, with jitter 0.5 and at most
    /// `sync_frequency` later (k/k PR 133066, `pod_workers.go`, completeWork).
    pub(super) fn retry_in_backoff(&self, now: Time, until: Time, stream: &mut Stream) -> Time {
        if !self.version.has(ReleaseRule::RetryAtEndOfBackoff) {
            return sync_retry(now, stream);
        }
        now + stream.jitter((until - now).min(self.sync_frequency), 500)
    }

    pub(super) fn crash_backoff(&self, backoff: &mut Backoff, now: Time, exit: Time) {
        backoff.next(now, exit, self.crash_loop_initial_backoff, self.crash_loop_max_backoff);
    }
}

#[cfg(test)]
mod tests {
    use clustersim_base::KubernetesVersion;

    use super::*;

    #[test]
    fn the_restart_back_off_doubles_from_10_s_to_5_min_and_resets_after_ten_minutes() {
        let config = Config::default();
        let mut backoff = Backoff::default();
        let mut now = Time::from_secs(1000);
        let mut waits = Vec::new();
        for _ in 0..8 {
            let until = backoff.until(now, config.crash_loop_max_backoff);
            waits.push(until.since(now).as_secs());
            config.crash_backoff(&mut backoff, until, now);
            now = until + Duration::from_secs(1);
        }
        assert_eq!(waits, [0, 10, 20, 40, 80, 160, 300, 300]);
        now += Duration::from_secs(601);
        assert_eq!(backoff.until(now, config.crash_loop_max_backoff), now);
    }

    #[test]
    fn since_1_35_a_crashed_container_waits_for_its_own_back_off() {
        let (now, mut stream) = (Time::from_secs(1000), clustersim_base::random::Seed(1).stream("test"));
        let mut longest = |version: KubernetesVersion, back_off: u64| {
            let config = Config { version, ..Config::default() };
            let waits = (0..1000).map(|_| {
                let until = now + Duration::from_secs(back_off);
                let mut at = now;
                while at < until {
                    at = config.retry_in_backoff(at, until, &mut stream);
                }
                at.since(now).as_secs()
            });
            waits.max().unwrap_or_default()
        };
        // The next sync comes 10 to 15 s later, whatever is left of the back-off.
        assert_eq!(longest(KubernetesVersion::V1_34, 1), 14);
        assert_eq!(longest(KubernetesVersion::V1_35, 1), 1);
        assert_eq!(longest(KubernetesVersion::V1_36, 10), 14);
    }
}
