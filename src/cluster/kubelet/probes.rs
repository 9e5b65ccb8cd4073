//! Runs one probe of one container: its ticks and thresholds (k/k `pkg/kubelet/prober/worker.go`).
//!
//! A worker ticks at `origin + n * period`. The simulated container runtime can promise that a
//! result holds until a given time. The worker then skips ticks whose result is already known. It
//! sleeps until the tick at which a threshold is reached, or until the first tick whose result may
//! differ. Skipped ticks count as if they had run. A test checks that the verdicts are the same as
//! without skipping.
//!
//! An unresponsive container runtime makes no promises. It does not run `exec` probes, so these
//! fail when the request times out (`pkg/probe/exec/exec.go`, DeadlineExceeded). The kubelet runs
//! the other kinds of probe itself. Only those can show that a program has ended while the runtime
//! is unresponsive.

use clustersim_base::{Duration, Time};
use clustersim_objects::{Container, Probe};
use clustersim_protocol::wire::container::ProbeKind;

/// The worker of one probe, for one attempt of one container.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct ProbeWorker {
    pub kind: ProbeKind,
    /// Ticks are at `origin + n * period`.
    origin: Time,
    period: Duration,
    /// Time limit for an answer. A probe that is sent before a promise ends may be answered after
    /// it.
    pub timeout: Duration,
    /// An `exec` probe, which the container runtime runs.
    pub exec: bool,
    /// An `httpGet` or `grpc` probe, which the container's server answers like other requests.
    pub is_request: bool,
    /// The container has no port with the name that the probe gives. Upstream tries at each tick
    /// and discards the result (`worker.go`, doProbe), so the probe never has one.
    without_port: bool,
    /// No tick before this time. `NEVER` if the worker has not begun or has finished.
    earliest: Time,
    /// When the probe that an unresponsive runtime has not answered fails. `NEVER` if there is
    /// none.
    pub times_out: Time,
    thresholds: Thresholds,
    streak: Streak,
    /// The result after applying the thresholds. Readiness starts as failed; liveness and startup
    /// start undecided.
    pub verdict: Option<bool>,
    /// The next tick. `NEVER` while waiting for the startup probe or for an answer, or if the
    /// worker has finished.
    pub next: Time,
}

/// The last result of a probe, and how many times in a row it occurred.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Streak {
    success: bool,
    count: u64,
}

/// How many equal results in a row decide the verdict.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Thresholds {
    success: u64,
    failure: u64,
}

impl ProbeWorker {
    /// A worker with ticks at `origin + n * period`. Its first tick comes after
    /// [`ProbeWorker::begin`].
    pub fn new(kind: ProbeKind, probe: &Probe, container: &Container, origin: Time) -> ProbeWorker {
        // Defaults: period 10 s, success threshold 1, failure threshold 3 (k/k
        // `pkg/apis/core/v1/defaults.go`).
        let thresholds = Thresholds {
            success: probe.success_threshold.unwrap_or(1).max(1),
            failure: probe.failure_threshold.unwrap_or(3).max(1),
        };
        let period = period(probe);
        let verdict = (kind == ProbeKind::Readiness).then_some(false);
        ProbeWorker {
            kind,
            origin,
            period,
            timeout: timeout(probe),
            exec: probe.exec.is_some(),
            is_request: probe.http_get.is_some() || probe.grpc.is_some(),
            without_port: probe.unknown_port(container).is_some(),
            earliest: Time::NEVER,
            times_out: Time::NEVER,
            thresholds,
            streak: Streak::default(),
            verdict,
            next: Time::NEVER,
        }
    }

    /// Counts on from the results of the container's last attempt. Upstream has one worker for all
    /// attempts, and a new container does not reset its count (`worker.go`, resultRun).
    pub fn continuing(self, streak: Streak) -> ProbeWorker {
        ProbeWorker { streak, ..self }
    }

    /// The streak that the next attempt continues, if this one ends now. Failures that have reached
    /// their threshold are spent.
    pub fn streak_at(&self, now: Time) -> Streak {
        let mut worker = self.clone();
        worker.cancel_promise(now);
        let is_spent = !worker.streak.success && worker.streak.count >= self.thresholds.failure;
        if is_spent { Streak::default() } else { worker.streak }
    }

    /// Starts ticking. `earliest` is the container's start plus the probe's initial delay.
    pub fn begin(&mut self, now: Time, earliest: Time) {
        if self.without_port {
            return;
        }
        self.earliest = earliest;
        self.next = now.max(earliest).next_tick(self.origin, self.period);
    }

    /// Ticks at once and counts the period from now. Upstream does this when a status update shows
    /// a container that is not ready yet (`prober_manager.go`, UpdatePodStatus).
    pub fn trigger(&mut self, now: Time, earliest: Time) {
        self.cancel_promise(now);
        self.origin = now;
        self.begin(now, earliest);
    }

    /// A probe is due. Returns whether to send it.
    ///
    /// `request_timeout` is set while the container runtime is unresponsive. An `exec` probe is
    /// then not sent. It fails after that timeout plus the probe's own
    /// (`cri-client/pkg/remote_runtime.go`, ExecSync).
    pub fn begin_probe(&mut self, now: Time, request_timeout: Option<Duration>) -> bool {
        self.next = Time::NEVER;
        let waits = request_timeout.filter(|_| self.exec);
        if let Some(request_timeout) = waits {
            self.times_out = now + request_timeout + self.timeout;
        }
        waits.is_none()
    }

    /// The container runtime became unresponsive, so results are no longer known in advance.
    /// Resumes ticking at every period.
    pub fn cancel_promise(&mut self, now: Time) {
        let tick = now.max(self.earliest).next_tick(self.origin, self.period);
        if self.earliest == Time::NEVER || self.next <= tick {
            return;
        }
        let threshold = if self.streak.success { self.thresholds.success } else { self.thresholds.failure };
        // Subtract the skipped ticks that were counted in advance but have not come yet.
        if self.streak.count < threshold && self.next != Time::NEVER {
            self.streak.count = self.streak.count.saturating_sub(self.next.since(tick).nanos() / self.period.nanos());
        }
        self.next = tick;
    }

    /// The container runtime responds again. Returns true if a probe is still waiting for it and
    /// must be sent now.
    pub fn take_unanswered(&mut self) -> bool {
        std::mem::replace(&mut self.times_out, Time::NEVER) != Time::NEVER
    }

    /// When this worker next needs to be woken.
    pub fn deadline(&self) -> Time {
        self.next.min(self.times_out)
    }

    /// Handles a probe that has waited for its whole timeout, like [`ProbeWorker::answered`]. If a
    /// tick has passed meanwhile, the next probe follows at once.
    pub fn waited_in_vain(&mut self, now: Time, holds_until: Time) -> bool {
        if self.timeout < self.period {
            return self.answered(now, false, holds_until);
        }
        self.times_out = now;
        self.answered(now, false, Time::ZERO)
    }

    /// Handles the result of a probe. Returns true if the verdict has changed.
    ///
    /// The result can't change before `holds_until`, a promise of the simulated container runtime.
    pub fn answered(&mut self, now: Time, success: bool, holds_until: Time) -> bool {
        let timed_out = std::mem::replace(&mut self.times_out, Time::NEVER) <= now;
        let count = if self.streak.success == success { self.streak.count + 1 } else { 1 };
        self.streak = Streak { success, count };
        let threshold = if success { self.thresholds.success } else { self.thresholds.failure };
        let decided = self.streak.count >= threshold;
        let changed = decided && self.verdict != Some(success);
        if decided {
            self.verdict = Some(success);
        }
        let after = (now + Duration::from_nanos(1)).next_tick(self.origin, self.period);
        let may_change = if holds_until == Time::NEVER {
            Time::NEVER
        } else {
            after.max(holds_until - self.timeout).next_tick(self.origin, self.period)
        };
        self.next = if decided {
            may_change
        } else {
            may_change.min(after + self.period * (threshold - self.streak.count - 1))
        };
        if !decided {
            self.streak.count += self.next.since(after).nanos() / self.period.nanos();
        }
        // After a liveness or startup probe has failed, the worker waits for a new container. After
        // a startup probe has succeeded, the worker has finished.
        let over = match self.kind {
            ProbeKind::Readiness => false,
            ProbeKind::Liveness => decided && !success,
            ProbeKind::Startup => decided,
        };
        if over {
            (self.next, self.earliest) = (Time::NEVER, Time::NEVER);
        } else if timed_out {
            // The ticker kept one tick that was due while the probe was waiting.
            self.next = now;
        }
        changed
    }
}

/// Time between two probes. Default 10 s.
pub(super) fn period(probe: &Probe) -> Duration {
    Duration::from_secs(probe.period_seconds.unwrap_or(10).max(1))
}

/// Time limit of one probe. Default 1 s.
fn timeout(probe: &Probe) -> Duration {
    Duration::from_secs(probe.timeout_seconds.unwrap_or(1).max(1))
}

/// Time from the container's start to the first probe. Default 0 s. The kubelet reads the start
/// from the status, which has whole seconds.
pub(super) fn initial_delay(probe: &Probe) -> Duration {
    Duration::from_secs(probe.initial_delay_seconds.unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the verdicts with their times, and the number of probes sent. The program succeeds
    /// from `ready` to `ends`. `lazy`: the runtime makes promises.
    fn verdicts(probe: &Probe, kind: ProbeKind, ready: Time, ends: Time, lazy: bool) -> (Vec<(Time, bool)>, usize) {
        let mut worker = ProbeWorker::new(kind, probe, &Container::default(), Time::from_millis(300));
        worker.begin(Time::ZERO, Time::ZERO);
        let (mut observed, mut sent) = (Vec::new(), 0);
        while worker.next < Time::from_secs(300) {
            let now = worker.next + Duration::from_millis(10);
            worker.begin_probe(now, None);
            sent += 1;
            let success = now >= ready && now < ends;
            let promise = if now < ready {
                ready
            } else if now < ends {
                ends
            } else {
                Time::NEVER
            };
            if worker.answered(now, success, if lazy { promise } else { Time::ZERO }) {
                observed.push((now, success));
            }
        }
        (observed, sent)
    }

    #[test]
    fn skipping_ticks_does_not_change_the_verdicts() {
        for kind in [ProbeKind::Readiness, ProbeKind::Liveness, ProbeKind::Startup] {
            for (success, failure) in [(1, 3), (2, 1), (3, 5)] {
                for (ready, ends) in [(0, 40_000), (12_345, 100_000), (25_310, 90_300), (50_000, 1_000_000)] {
                    let probe = Probe {
                        period_seconds: Some(5),
                        success_threshold: Some(success),
                        failure_threshold: Some(failure),
                        ..Probe::default()
                    };
                    let (ready, ends) = (Time::from_millis(ready), Time::from_millis(ends));
                    let (lazy, few) = verdicts(&probe, kind, ready, ends, true);
                    let (eager, many) = verdicts(&probe, kind, ready, ends, false);
                    assert_eq!(lazy, eager, "{kind:?} {success} {failure} {ready} {ends}");
                    assert!(few <= 8 && few <= many, "{few} probes instead of {many}");
                }
            }
        }
    }

    #[test]
    fn cancelling_a_promise_does_not_change_the_verdicts() {
        let probe = Probe { period_seconds: Some(5), failure_threshold: Some(6), ..Probe::default() };
        let mut lazy = ProbeWorker::new(ProbeKind::Startup, &probe, &Container::default(), Time::ZERO);
        lazy.begin(Time::ZERO, Time::ZERO);
        lazy.begin_probe(Time::ZERO, None);
        // The program can't succeed before 60 s. The failure threshold is reached at 25 s.
        assert!(!lazy.answered(Time::ZERO, false, Time::from_secs(60)));
        assert_eq!(lazy.next, Time::from_secs(25));
        lazy.cancel_promise(Time::from_secs(7));
        let mut failed = Vec::new();
        while lazy.next != Time::NEVER {
            let now = lazy.next;
            lazy.begin_probe(now, Some(Duration::from_secs(120)));
            failed.push((now, lazy.answered(now, false, Time::ZERO)));
        }
        // The probes at 0 s and 5 s had been sent.
        assert_eq!(
            failed,
            [(10, false), (15, false), (20, false), (25, true)].map(|(at, verdict)| (Time::from_secs(at), verdict))
        );
    }

    #[test]
    fn an_exec_probe_fails_when_its_request_to_an_unresponsive_runtime_times_out() {
        let exec =
            Probe { exec: Some(clustersim_objects::Rest::default()), timeout_seconds: Some(3), ..Probe::default() };
        for (probe, sent, times_out) in [(exec, false, Time::from_secs(133)), (Probe::default(), true, Time::NEVER)] {
            let mut worker = ProbeWorker::new(ProbeKind::Readiness, &probe, &Container::default(), Time::ZERO);
            worker.begin(Time::ZERO, Time::ZERO);
            assert_eq!(worker.begin_probe(Time::from_secs(10), Some(Duration::from_secs(120))), sent);
            assert_eq!((worker.times_out, worker.deadline()), (times_out, times_out));
            assert_eq!(
                worker.take_unanswered(),
                !sent,
                "a probe that was not sent is sent when the runtime responds again"
            );
            assert_eq!(worker.times_out, Time::NEVER);
            worker.begin_probe(Time::from_secs(10), Some(Duration::from_secs(120)));
            worker.answered(Time::from_secs(133), false, Time::ZERO);
            let next = if sent { Time::from_secs(140) } else { Time::from_secs(133) };
            assert_eq!(worker.next, next, "after a timeout the next tick comes at once");
        }
    }

    #[test]
    fn the_failures_of_an_attempt_that_has_exited_count_for_the_next_one() {
        let new = || ProbeWorker::new(ProbeKind::Liveness, &Probe::default(), &Container::default(), Time::ZERO);
        // The probe at 0 s fails, and the runtime promises the same for those at 10 s and 20 s.
        let mut first = new();
        first.begin(Time::ZERO, Time::ZERO);
        first.answered(Time::ZERO, false, Time::NEVER);

        for (exit, failure) in [(5, 110), (15, 100)] {
            let mut second = new().continuing(first.streak_at(Time::from_secs(exit)));
            second.begin(Time::from_secs(95), Time::ZERO);
            let mut now = second.next;
            while !second.answered(now, false, Time::NEVER) {
                now = second.next;
            }
            assert_eq!(now, Time::from_secs(failure), "after an exit at {exit} s");
            assert_eq!(second.streak_at(now), Streak::default());
        }
    }

    #[test]
    fn slow_answers_fail_a_probe_at_the_pace_of_its_period_or_of_a_longer_timeout() {
        for (period, timeout, failure) in [(10, 1, 21), (1, 1, 3), (2, 5, 15)] {
            let probe = Probe { period_seconds: Some(period), timeout_seconds: Some(timeout), ..Probe::default() };
            let mut worker = ProbeWorker::new(ProbeKind::Liveness, &probe, &Container::default(), Time::ZERO);
            worker.begin(Time::ZERO, Time::ZERO);
            let mut now = worker.next + worker.timeout;
            while !worker.waited_in_vain(now, Time::NEVER) {
                now = worker.next + worker.timeout;
            }
            assert_eq!(now, Time::from_secs(failure), "period {period} s, timeout {timeout} s");
        }
    }

    #[test]
    fn a_liveness_probe_fails_after_three_failures_and_then_stops() {
        let mut worker = ProbeWorker::new(ProbeKind::Liveness, &Probe::default(), &Container::default(), Time::ZERO);
        worker.begin(Time::ZERO, Time::from_secs(5));
        let mut decided = Vec::new();
        while worker.next != Time::NEVER {
            let now = worker.next;
            decided.push((now, worker.answered(now, false, Time::ZERO)));
        }
        assert_eq!(decided, [(10, false), (20, false), (30, true)].map(|(at, verdict)| (Time::from_secs(at), verdict)));
    }
}
