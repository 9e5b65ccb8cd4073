//! How the kubelet notices and handles a container runtime that does not respond (k/k
//! `pkg/kubelet`, `kubelet.go`, `runtime.go`, `pleg/generic.go`).
//!
//! Upstream has three loops that send requests to the runtime. Each waits for an answer for up to
//! [`Config::runtime_request_timeout`], then tries again after its period. Here their results are
//! computed from two times: when the runtime stopped responding and when it responded again.
//! - The status check. The runtime counts as down 30 s after the last successful check.
//! - The relist. It counts as unhealthy 3 min after the last successful relist began.
//! - The housekeeping of the sync loop, which lists the containers every 2 s. It blocks the sync
//!   loop, so API changes and probe results wait. Afterwards the sync loop checks with increasing
//!   back-off whether the runtime is up, and resumes only then.
//!
//! A pass of the node status also asks the runtime for its version and waits for the answer.
//! Therefore a runtime that hangs makes its node NotReady after about 2 min. One that refuses
//! connections does so after 30 s (`nodestatus/setters.go`, VersionInfo).
//!
//! Requests for a single pod have no timeout here. By the time they would time out, the sync loop
//! that would repeat them is blocked, so the result is the same.
//!
//! A kubelet that starts first waits for an answer of the runtime. (Upstream's exits and is
//! restarted until the runtime answers.)
//!
//! Not modelled: the change of a loop's phase after it has waited, and repeated requests when the
//! timeout is so short that the sync loop resumes in between.

use clustersim_base::{Cause, Duration, Time};

use super::Config;

/// Period of the runtime's status check, and the time without a successful check after which the
/// runtime is down (`kubelet.go`, updateRuntimeUp, maxWaitForContainerRuntime).
const STATUS_CHECK_PERIOD: Duration = Duration::from_secs(5);
pub(super) const DOWN_AFTER: Duration = Duration::from_secs(30);
/// A relist is unhealthy after this time (`pleg/generic.go`, relistThreshold).
const RELIST_THRESHOLD: Duration = Duration::from_secs(180);
/// Period of the housekeeping, which lists the containers and bypasses the cache (`kubelet.go`,
/// housekeepingPeriod; `kubelet_pods.go`, HandlePodCleanups, ForceUpdateIfOlder).
const HOUSEKEEPING_PERIOD: Duration = Duration::from_secs(2);
/// Back-off of the sync loop between checks whether the runtime is up (`kubelet.go`, syncLoop).
const RESUME_BACKOFF: Duration = Duration::from_millis(100);
const RESUME_BACKOFF_MAX: Duration = Duration::from_secs(5);
/// For how long after an outage a change of the node status is attributed to it. Our choice.
const ATTRIBUTED_FOR: Duration = Duration::from_secs(120);

/// The health of the container runtime, as the kubelet sees it. Healthy until
/// [`RuntimeHealth::became_unresponsive`].
#[derive(Clone)]
pub(super) struct RuntimeHealth {
    /// Relists happen at this time and every period after it. The other loops have the same phase.
    origin: Time,
    outage: Option<Box<Outage>>,
    /// The sync loop is blocked from the first time to the second.
    blocked: (Time, Time),
    /// The machine is about to shut down.
    pub is_shutting_down: bool,
}

/// A period without answers from the container runtime.
#[derive(Clone)]
struct Outage {
    cause: Cause,
    since: Time,
    /// When the last successful status check began. `None` if this kubelet has had none.
    checked: Option<Time>,
    /// When the last successful relist began.
    relisted: Time,
    /// When the runtime responded again, and when a status check noticed it. `NEVER` during the
    /// outage.
    until: Time,
    up: Time,
}

impl RuntimeHealth {
    pub fn new(origin: Time) -> RuntimeHealth {
        RuntimeHealth { origin, outage: None, blocked: (Time::NEVER, Time::NEVER), is_shutting_down: false }
    }

    /// The process was stopped and goes on. The overdue timers of its loops fire now and count from
    /// now.
    pub fn resumed(&mut self, now: Time) {
        if self.outage.is_none() {
            self.origin = now;
        }
    }

    pub fn is_unresponsive(&self) -> bool {
        self.outage.as_ref().is_some_and(|outage| outage.until == Time::NEVER)
    }

    /// The container runtime stops responding. Returns false if that was already known.
    pub fn became_unresponsive(&mut self, now: Time, cause: Cause, config: &Config) -> bool {
        if self.is_unresponsive() {
            return false;
        }
        let first = now.next_tick(self.origin, STATUS_CHECK_PERIOD);
        let checked = match &self.outage {
            // The runtime failed again before a status check had found it up.
            Some(before) if before.up > now => before.checked,
            _ => (first > self.origin).then(|| first - STATUS_CHECK_PERIOD),
        };
        let relisted = now.next_tick(self.origin, config.pleg_relist_period) - config.pleg_relist_period;
        self.outage =
            Some(Box::new(Outage { cause, since: now, checked, relisted, until: Time::NEVER, up: Time::NEVER }));
        self.blocked = if self.sync_loop_blocked(now) {
            (now, Time::NEVER)
        } else {
            (now.next_tick(self.origin, HOUSEKEEPING_PERIOD), Time::NEVER)
        };
        true
    }

    /// The container runtime responds again, also to the requests that were waiting. Returns false
    /// if it was not unresponsive.
    pub fn became_responsive(&mut self, now: Time, cause: Cause, config: &Config) -> bool {
        let Some(outage) = self.outage.as_mut().filter(|outage| outage.until == Time::NEVER) else { return false };
        let timeout = config.runtime_request_timeout;
        // A status check that is waiting succeeds now. Otherwise the next one succeeds.
        let first = outage.since.next_tick(self.origin, STATUS_CHECK_PERIOD);
        let round = timeout + STATUS_CHECK_PERIOD;
        let into_round = Duration::from_nanos(now.since(first).nanos() % round.nanos().max(1));
        (outage.until, outage.up) = (now, if into_round > timeout { now - into_round + round } else { now });
        outage.cause = cause;
        let (from, _) = self.blocked;
        self.blocked = if now < from {
            (Time::NEVER, Time::NEVER)
        } else {
            let up = outage.up;
            let (mut at, mut wait) = (now.min(from + timeout), RESUME_BACKOFF);
            while at < up {
                at += wait;
                wait = (wait * 2).min(RESUME_BACKOFF_MAX);
            }
            (from, at)
        };
        true
    }

    /// Why the node is not ready, in the text of its Ready condition. `None` if the runtime is
    /// healthy.
    pub fn problem(&self, now: Time) -> Option<String> {
        if self.is_shutting_down {
            return Some("node is shutting down".to_owned());
        }
        let outage = self.outage.as_ref().filter(|outage| now < outage.up)?;
        let mut errors = Vec::new();
        match outage.checked {
            None => errors.push("container runtime status check may not have completed yet".to_owned()),
            Some(checked) if now >= checked + DOWN_AFTER => errors.push("container runtime is down".to_owned()),
            Some(_) => {}
        }
        let unseen = now.since(outage.relisted);
        if outage.until == Time::NEVER && unseen > RELIST_THRESHOLD {
            let ago = Duration::from_millis(unseen.as_millis()).to_go();
            errors.push(format!("PLEG is not healthy: pleg was last seen active {ago} ago; threshold is 3m0s"));
        }
        match &errors[..] {
            [] => None,
            [one] => Some(one.clone()),
            several => Some(format!("[{}]", several.join(", "))),
        }
    }

    /// Whether the next pass of the node status may show a different health of the runtime.
    pub fn status_may_change(&self, now: Time) -> bool {
        self.outage.as_ref().is_some_and(|outage| now < outage.up)
    }

    /// Whether the sync loop is blocked by its housekeeping.
    pub fn sync_loop_blocked(&self, now: Time) -> bool {
        self.blocked.0 <= now && now < self.blocked.1
    }

    /// When the blocked sync loop resumes. `NEVER` if it is not blocked or its end is not known.
    pub fn sync_loop_resumes_at(&self) -> Time {
        self.blocked.1
    }

    /// The fact that caused a change of the node status, or `Cause::NONE` if the change has nothing
    /// to do with the runtime.
    pub fn cause(&self, now: Time) -> Cause {
        let outage =
            self.outage.as_ref().filter(|outage| outage.until == Time::NEVER || now < outage.up + ATTRIBUTED_FOR);
        outage.map_or(Cause::NONE, |outage| outage.cause)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CAUSE: Cause = Cause::NONE;

    fn at(seconds: u64) -> Time {
        Time::from_secs(seconds)
    }

    /// A runtime that stopped responding at `since` seconds. Status checks were at 0 s, 5 s and so
    /// on, relists every second.
    fn unresponsive_since(since: u64) -> RuntimeHealth {
        let mut runtime = RuntimeHealth::new(Time::ZERO);
        assert!(runtime.became_unresponsive(at(since), CAUSE, &Config::default()));
        runtime
    }

    fn responsive_at(runtime: &mut RuntimeHealth, until: u64) {
        assert!(runtime.became_responsive(at(until), CAUSE, &Config::default()));
    }

    #[test]
    fn the_runtime_is_down_after_30_s_and_the_relist_unhealthy_after_3_min() {
        let runtime = unresponsive_since(102);
        assert_eq!(runtime.problem(at(129)), None, "the last successful check was at 100 s");
        assert_eq!(runtime.problem(at(130)).as_deref(), Some("container runtime is down"));
        assert_eq!(
            runtime.problem(at(281)).as_deref(),
            Some("container runtime is down"),
            "the last successful relist was at 101 s"
        );
        let both =
            "[container runtime is down, PLEG is not healthy: pleg was last seen active 3m1s ago; threshold is 3m0s]";
        assert_eq!(runtime.problem(at(282)).as_deref(), Some(both));
        assert_eq!(
            runtime.problem(Time::from_millis(282_250)).as_deref(),
            Some(both.replace("3m1s", "3m1.25s").as_str())
        );
    }

    #[test]
    fn an_outage_of_a_few_seconds_does_not_affect_the_node_status() {
        let mut runtime = unresponsive_since(103);
        assert!(!runtime.sync_loop_blocked(at(103)) && runtime.sync_loop_blocked(at(104)));
        responsive_at(&mut runtime, 105);
        assert!(
            (105..200).all(|second| runtime.problem(at(second)).is_none() && !runtime.sync_loop_blocked(at(second)))
        );
    }

    #[test]
    fn the_sync_loop_is_blocked_until_the_runtime_responds() {
        let mut runtime = unresponsive_since(102);
        assert!(runtime.sync_loop_blocked(at(102)), "the housekeeping lists containers at 102 s");
        responsive_at(&mut runtime, 200);
        assert_eq!(runtime.sync_loop_resumes_at(), at(200));
    }

    #[test]
    fn after_a_timeout_the_sync_loop_checks_the_runtime_with_back_off() {
        // The listing of 102 s times out at 222 s. The status check of 105 s times out at 225 s,
        // and the one of 230 s would time out at 350 s.
        let mut runtime = unresponsive_since(102);
        responsive_at(&mut runtime, 300);
        assert_eq!(runtime.problem(at(300)), None, "the waiting status check succeeds");
        let waited: u64 = (0..6).map(|doubled| 100 << doubled).sum::<u64>();
        let mut looks = (0..).map(|more| Time::from_millis(222_000 + waited + 5_000 * more));
        assert_eq!(Some(runtime.sync_loop_resumes_at()), looks.find(|look| *look >= at(300)));
    }

    #[test]
    fn the_next_status_check_finds_the_runtime_up() {
        let mut runtime = unresponsive_since(102);
        responsive_at(&mut runtime, 227);
        assert_eq!(runtime.problem(at(227)).as_deref(), Some("container runtime is down"));
        assert!(runtime.status_may_change(at(229)) && !runtime.status_may_change(at(230)));
        assert_eq!(runtime.problem(at(230)), None);
        assert!(runtime.sync_loop_resumes_at() >= at(230) && runtime.sync_loop_resumes_at() < at(235));
    }

    /// Simulates the loops with real requests. Returns whether the runtime is down and whether the
    /// sync loop is blocked, every 250 ms from `since` on.
    fn eager(since: Time, until: Time, config: &Config) -> Vec<(bool, bool)> {
        let (end, timeout) = (until + Duration::from_secs(60), config.runtime_request_timeout);
        // When a request that is sent at `at` ends, and whether it succeeds.
        let request = |at: Time| match at < since || at >= until {
            true => (at, true),
            false => (until.min(at + timeout), until <= at + timeout),
        };
        let (mut at, mut good) = (Time::ZERO, Vec::new());
        while at < end {
            let (answered, well) = request(at);
            if well {
                good.push(answered);
            }
            at = answered + STATUS_CHECK_PERIOD;
        }
        let down = |now: Time| good.iter().rfind(|at| **at <= now).is_none_or(|last| *last + DOWN_AFTER <= now);
        let (mut now, mut wait, mut blocked_intervals) = (Time::ZERO, RESUME_BACKOFF, Vec::new());
        while now < end {
            if down(now) {
                blocked_intervals.push((now, now + wait));
                now += wait;
                wait = (wait * 2).min(RESUME_BACKOFF_MAX);
                continue;
            }
            wait = RESUME_BACKOFF;
            let tick = now.next_tick(Time::ZERO, HOUSEKEEPING_PERIOD);
            let (listed, _) = request(tick);
            blocked_intervals.push((tick, listed));
            now = if listed > tick { listed } else { tick + Duration::from_nanos(1) };
        }
        let blocked = |now: Time| blocked_intervals.iter().any(|(from, to)| *from <= now && now < *to);
        let samples = (0..).map(|sample| since + Duration::from_millis(250 * sample)).take_while(|at| *at < end);
        samples.map(|at| (down(at), blocked(at))).collect()
    }

    #[test]
    fn computed_times_equal_those_of_loops_that_send_real_requests() {
        let config = Config::default();
        for since in [100_000, 101_250, 104_900, 107_999, 108_000, 111_700] {
            for lasts in [
                500, 2_000, 9_000, 31_000, 60_000, 119_000, 121_000, 122_500, 124_000, 127_000, 130_000, 240_000,
                250_000, 420_000,
            ] {
                let (since, until) = (Time::from_millis(since), Time::from_millis(since + lasts));
                let mut runtime = RuntimeHealth::new(Time::ZERO);
                let found = eager(since, until, &config);
                assert!(runtime.became_unresponsive(since, CAUSE, &config));
                let mut answers = false;
                for (sample, found) in (0..).zip(found) {
                    let now = since + Duration::from_millis(250 * sample);
                    if now >= until && !answers {
                        answers = runtime.became_responsive(until, CAUSE, &config);
                    }
                    let down = runtime.problem(now).is_some_and(|why| why.contains("runtime is down"));
                    assert_eq!((down, runtime.sync_loop_blocked(now)), found, "{since} {until} {now}");
                }
            }
        }
    }
}
