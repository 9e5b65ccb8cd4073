//! Leader election with a Lease object (client-go `tools/leaderelection/leaderelection.go`).
//!
//! A candidate reads the lease every 2 s x [1, 2.2). It takes the lease if nobody holds it or if
//! the lease has expired. A lease has expired if the candidate has not seen its record change for
//! the duration stated in the record. The candidate measures this with its own clock and never
//! compares the times written in the record. The leader renews the lease 2 s after the last
//! renewal. If no attempt succeeds within 10 s after the start of the first one, the leader has
//! lost the lease and its process must exit.
//!
//! Invariant: at most one request is in progress. Its response must be passed to
//! [`LeaderElector::answer`].
//!
//! Not modelled: coordinated leader election (`strategy`, LeaseCandidates). Like upstream, this
//! gives no fencing guarantee: an old leader may still act for a short time.

use std::sync::Arc;

use clustersim_base::{Duration, Name, Revision, Stream, Time};
use clustersim_objects::{Key, Lease, LeaseSpec, Meta, Object, Stored};

use crate::wire::ApiError;
use crate::wire::api::{Part, Reason, Verb};

/// Attempts to acquire the lease are spaced by the retry period times [1, 2.2): `JitterFactor` is
/// 1.2.
const JITTER_PER_MILLE: u64 = 1200;

/// Timings of leader election. The controller manager and the scheduler use the same ones.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct LeaderTimings {
    /// How long other candidates wait for a renewal before they take the lease. Default: 15 s.
    pub lease_duration: Duration,
    /// How long the leader tries to renew the lease before it gives up. Default: 10 s.
    pub renew_deadline: Duration,
    /// Time between two attempts. Default: 2 s.
    pub retry_period: Duration,
}

impl Default for LeaderTimings {
    /// The defaults of component-base `config/v1alpha1/defaults.go`.
    fn default() -> LeaderTimings {
        LeaderTimings {
            lease_duration: Duration::from_secs(15),
            renew_deadline: Duration::from_secs(10),
            retry_period: Duration::from_secs(2),
        }
    }
}

impl LeaderTimings {
    /// The timeout of a single request: half the renew deadline, but at least 1 s (client-go
    /// `tools/leaderelection/resourcelock/interface.go`, `NewFromKubeconfig`). Pass it to
    /// `Session::send_within`.
    pub fn request_timeout(&self) -> Duration {
        self.renew_deadline.scale(1, 2).max(Duration::from_secs(1))
    }
}

/// The lease, identity and timings of a candidate.
#[derive(Clone, Debug)]
pub struct LeaderConfig {
    pub lease: Key,
    /// Must be unique for each start of a process. A candidate that finds its own identity in the
    /// lease assumes that it holds the lease.
    pub identity: Name,
    pub timings: LeaderTimings,
}

/// A change of leadership.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Leadership {
    Gained,
    /// The process must exit. It will be restarted as a candidate.
    Lost,
}

/// A candidate for a lease. `poll` returns the next request; the actor sends it through its session
/// and passes the response to `answer`.
#[derive(Clone)]
pub struct LeaderElector {
    config: LeaderConfig,
    stream: Stream,
    /// The lease's record as it was last seen.
    observed: Option<Observed>,
    no_holder: Name,
    leading: bool,
    state: State,
    attempt_started: Time,
    /// When the leader gives up. `NEVER` if no renewal is in progress.
    renew_by: Time,
    silent: Option<(Name, Duration)>,
}

#[derive(Clone)]
struct Observed {
    revision: Revision,
    meta: Meta,
    spec: LeaseSpec,
    /// When this elector first saw this record.
    at: Time,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    /// Waits until this time for the next attempt.
    Waiting(Time),
    /// The attempt continues with this request.
    Next(Step),
    Awaiting(Step),
    /// Its attempts are not simulated, because the leader is known to keep the lease.
    Asleep,
    /// The lease was lost.
    Stopped,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Step {
    Get,
    Create,
    Update,
    /// Renews the lease without reading it first. If this fails, the next step is `Get`.
    Renew,
}

impl LeaderElector {
    /// The first attempt begins at the first `poll`.
    pub fn new(config: LeaderConfig, stream: Stream) -> LeaderElector {
        LeaderElector {
            config,
            stream,
            observed: None,
            no_holder: Name::default(),
            leading: false,
            state: State::Waiting(Time::ZERO),
            attempt_started: Time::ZERO,
            renew_by: Time::NEVER,
            silent: None,
        }
    }

    pub fn is_leading(&self) -> bool {
        self.leading
    }

    /// Returns the request to send now, if any. Call this again after each response.
    pub fn poll(&mut self, now: Time) -> Option<Verb> {
        let step = match self.state {
            State::Waiting(at) if at <= now => self.begin(now),
            State::Next(step) => step,
            _ => return None,
        };
        self.state = State::Awaiting(step);
        let key = &self.config.lease;
        Some(match step {
            Step::Get => Verb::Get { key: key.clone(), fresh: true },
            Step::Create => Verb::Create { object: Arc::new(self.claim(now)) },
            Step::Update | Step::Renew => self.update(self.claim(now)),
        })
    }

    /// Takes the response to the last request.
    pub fn answer(&mut self, now: Time, result: Result<Option<&Stored>, &ApiError>) -> Option<Leadership> {
        let State::Awaiting(step) = self.state else { return None };
        let seen = match result {
            Ok(stored) => stored.is_some_and(|stored| self.observe(now, stored)),
            Err(_) => false,
        };
        match (step, result) {
            (Step::Get, Ok(_)) if seen && self.may_take(now) => self.state = State::Next(Step::Update),
            (Step::Get, Err(error)) if error.reason == Reason::NotFound => self.state = State::Next(Step::Create),
            (Step::Create | Step::Update | Step::Renew, Ok(_)) if seen => return self.succeeded(now),
            (Step::Renew, _) => self.state = State::Next(Step::Get),
            _ => self.retry(now),
        }
        None
    }

    /// Checks whether the renew deadline has passed.
    pub fn wake(&mut self, now: Time) -> Option<Leadership> {
        if !self.leading || now < self.renew_by {
            return None;
        }
        self.leading = false;
        self.renew_by = Time::NEVER;
        self.state = State::Stopped;
        Some(Leadership::Lost)
    }

    /// The current leader as far as this candidate knows; empty if there is none.
    pub fn holder(&self) -> &Name {
        self.observed.as_ref().map_or(&self.no_holder, |observed| &observed.spec.holder_identity)
    }

    /// If this candidate took the lease because it had expired: the previous holder, and how long
    /// its record had not changed. Kept until the next attempt to acquire.
    pub fn silent_holder(&self) -> Option<(Name, Duration)> {
        self.silent.clone()
    }

    /// How long ago this elector last saw a change of the record. After a leader has lost its
    /// lease, this is the time since its last renewal.
    pub fn since_renewal(&self, now: Time) -> Duration {
        self.observed.as_ref().map_or(Duration::ZERO, |observed| now.since(observed.at))
    }

    /// When `poll` or `wake` has to be called next.
    pub fn deadline(&self) -> Time {
        let next = match self.state {
            State::Waiting(at) => at,
            State::Next(_) => Time::ZERO,
            State::Awaiting(_) | State::Asleep | State::Stopped => Time::NEVER,
        };
        next.min(self.renew_by)
    }

    /// Whether the last attempt has gone as usual, and the next one has not begun.
    pub fn may_sleep(&self) -> bool {
        matches!(self.state, State::Waiting(_)) && self.renew_by == Time::NEVER && !self.holder().is_empty()
    }

    /// Makes no attempts until [`LeaderElector::wake_up`]. All candidates must sleep together.
    pub fn sleep(&mut self) {
        self.state = State::Asleep;
    }

    /// Goes on at a random point of its period, as if all attempts so far had been made.
    /// Returns the time of the last one.
    pub fn wake_up(&mut self, now: Time) -> Option<Time> {
        let (State::Asleep, Some(observed)) = (self.state, &mut self.observed) else { return None };
        let period = self.config.timings.retry_period;
        let wait = if self.leading { period } else { self.stream.jitter(period, JITTER_PER_MILLE) };
        let next = self.stream.instant(now, wait);
        // A standby has seen the last renewal at its last attempt, or will see it at its next one.
        let has_seen_last = self.leading || self.stream.instant(now - period, period) < next - wait;
        observed.at = if has_seen_last { next - wait } else { next };
        self.state = State::Waiting(next);
        Some(next - wait)
    }

    /// Begins an attempt. A leader whose lease is valid renews it at once; all others read it
    /// first.
    fn begin(&mut self, now: Time) -> Step {
        self.attempt_started = now;
        if !self.leading {
            self.silent = None;
            return Step::Get;
        }
        if self.renew_by == Time::NEVER {
            self.renew_by = now + self.config.timings.renew_deadline;
        }
        if self.is_held_by_us() && !self.is_expired(now) { Step::Renew } else { Step::Get }
    }

    /// Stores the record from a response. Returns false if the object is not a lease.
    fn observe(&mut self, now: Time, stored: &Stored) -> bool {
        let Some(lease) = stored.object.as_lease() else { return false };
        match &mut self.observed {
            // Upstream compares records, not revisions: a change of labels does not extend a lease.
            Some(observed) if observed.spec == lease.spec => {
                observed.revision = stored.revision;
                observed.meta = lease.meta.clone();
            }
            _ => {
                let (meta, spec) = (lease.meta.clone(), lease.spec.clone());
                self.observed = Some(Observed { revision: stored.revision, meta, spec, at: now });
            }
        }
        true
    }

    fn may_take(&mut self, now: Time) -> bool {
        let holder = self.holder();
        if holder.is_empty() || *holder == self.config.identity {
            return true;
        }
        if !self.is_expired(now) {
            return false;
        }
        let since = self.observed.as_ref().map_or(Duration::ZERO, |observed| now.since(observed.at));
        self.silent = Some((holder.clone(), since));
        true
    }

    fn is_held_by_us(&self) -> bool {
        *self.holder() == self.config.identity
    }

    /// Whether the record has not changed for the duration stated in it.
    fn is_expired(&self, now: Time) -> bool {
        self.observed
            .as_ref()
            .is_none_or(|observed| observed.at + Duration::from_secs(observed.spec.lease_duration_seconds) <= now)
    }

    fn succeeded(&mut self, now: Time) -> Option<Leadership> {
        self.renew_by = Time::NEVER;
        self.state = State::Waiting(now + self.config.timings.retry_period);
        let gained = !self.leading;
        self.leading = true;
        gained.then_some(Leadership::Gained)
    }

    /// Plans the next attempt after a failed one.
    fn retry(&mut self, now: Time) {
        let period = self.config.timings.retry_period;
        // Renewals are attempted at a fixed period. If an attempt took longer, the next one starts
        // at once.
        let at = if self.leading {
            now.max(self.attempt_started + period)
        } else {
            now + self.stream.jitter(period, JITTER_PER_MILLE)
        };
        self.state = State::Waiting(at);
    }

    /// The lease record that makes this elector the leader or renews its lease.
    fn claim(&self, now: Time) -> Object {
        let now = now.truncate_to_micro();
        let mut spec = LeaseSpec {
            holder_identity: self.config.identity.clone(),
            lease_duration_seconds: self.config.timings.lease_duration.as_secs(),
            acquire_time: Some(now),
            renew_time: Some(now),
            ..LeaseSpec::default()
        };
        let Some(observed) = &self.observed else {
            let meta = Meta::named(self.config.lease.namespace(), self.config.lease.name());
            return Lease { meta, spec }.into();
        };
        spec.rest = observed.spec.rest.clone();
        if self.is_held_by_us() {
            spec.acquire_time = observed.spec.acquire_time;
            spec.lease_transitions = observed.spec.lease_transitions;
        } else {
            spec.lease_transitions = observed.spec.lease_transitions + 1;
        }
        Lease { meta: observed.meta.clone(), spec }.into()
    }

    fn update(&self, object: Object) -> Verb {
        let revision = self.observed.as_ref().map(|observed| observed.revision);
        Verb::Update { object: Arc::new(object), part: Part::Main, revision }
    }
}

#[cfg(test)]
mod tests {
    use clustersim_base::Cause;
    use clustersim_base::random::Seed;
    use clustersim_objects::Kind;

    use super::*;

    /// A store with a single lease that responds at once.
    #[derive(Default)]
    struct Store {
        lease: Option<Stored>,
        revision: u64,
        down: bool,
    }

    impl Store {
        fn handle(&mut self, verb: Verb) -> Result<Option<Stored>, ApiError> {
            let key = lease();
            if self.down {
                return Err(ApiError::new(Reason::Timeout, "down"));
            }
            match verb {
                Verb::Get { fresh: true, .. } => self.lease.clone().map(Some).ok_or_else(|| ApiError::not_found(&key)),
                Verb::Create { .. } if self.lease.is_some() => Err(ApiError::new(Reason::AlreadyExists, "")),
                Verb::Update { revision, .. } if revision != self.lease.as_ref().map(|lease| lease.revision) => {
                    Err(ApiError::new(Reason::Conflict, ""))
                }
                Verb::Create { object } | Verb::Update { object, .. } => {
                    self.revision += 1;
                    assert_eq!(object.key(), key);
                    self.lease = Some(Stored::new(Revision(self.revision), Cause::NONE, object));
                    Ok(self.lease.clone())
                }
                other => panic!("{other:?}"),
            }
        }

        fn spec(&self) -> &LeaseSpec {
            &self.lease.as_ref().unwrap().object.as_lease().unwrap().spec
        }
    }

    fn lease() -> Key {
        Key::new(Kind::Lease, "kube-system", "kube-scheduler")
    }

    fn elector(identity: &str, seed: u64) -> LeaderElector {
        let config = LeaderConfig { lease: lease(), identity: Name::new(identity), timings: LeaderTimings::default() };
        LeaderElector::new(config, Seed(seed).stream(identity))
    }

    /// Runs an elector until `until`. Returns its changes of leadership, with their times.
    fn run(elector: &mut LeaderElector, store: &mut Store, from: Time, until: Time) -> Vec<(Time, Leadership)> {
        let mut seen = Vec::new();
        let mut now = from;
        while now <= until {
            seen.extend(elector.wake(now).map(|change| (now, change)));
            while let Some(verb) = elector.poll(now) {
                let answer = store.handle(verb);
                let change = elector.answer(now, answer.as_ref().map(Option::as_ref));
                seen.extend(change.map(|change| (now, change)));
            }
            now = elector.deadline().max(now + Duration::from_nanos(1));
        }
        seen
    }

    fn secs(secs: u64) -> Time {
        Time::from_secs(secs)
    }

    #[test]
    fn the_first_candidate_creates_the_lease_and_renews_it_every_two_seconds() {
        let (mut store, mut a) = (Store::default(), elector("a", 1));
        assert_eq!(run(&mut a, &mut store, secs(1), secs(10)), [(secs(1), Leadership::Gained)]);
        assert!(a.is_leading());
        assert_eq!(store.revision, 5, "created at 1 s, renewed at 3, 5, 7, 9 s");
        let spec = store.spec();
        assert_eq!((spec.acquire_time, spec.renew_time, spec.lease_transitions), (Some(secs(1)), Some(secs(9)), 0));
    }

    #[test]
    fn an_expired_lease_is_taken_15_seconds_and_at_most_two_attempts_after_its_last_renewal() {
        for seed in 0..200 {
            let (mut store, mut a, mut b) = (Store::default(), elector("a", seed), elector("b", seed));
            run(&mut a, &mut store, secs(1), secs(1));
            // Candidate b sees each record soon after it was written. Leader a dies after its
            // renewal at 21 s.
            let mut now = secs(1);
            while now < secs(21) {
                now += Duration::from_secs(2);
                run(&mut a, &mut store, now, now);
                assert_eq!(run(&mut b, &mut store, now, now + Duration::from_millis(1_999)), []);
            }
            let gained = run(&mut b, &mut store, secs(23), secs(60));
            let [(at, Leadership::Gained)] = gained[..] else { panic!("{gained:?}") };
            let after = at.since(secs(21)).as_millis();
            // The candidate may see the last record up to 4.4 s late. After it expires, up to 4.4 s
            // pass until the next attempt.
            assert!((15_000..15_000 + 8_800).contains(&after), "{after} ms");
            let (silent, since) = b.silent_holder().unwrap();
            assert_eq!(silent, "a");
            assert!((15_000..15_000 + 4_400).contains(&since.as_millis()), "{since}");
            assert_eq!((store.spec().lease_transitions, store.spec().acquire_time), (1, Some(at.truncate_to_micro())));
        }
    }

    #[test]
    fn a_leader_that_cannot_renew_for_ten_seconds_loses_the_lease() {
        let (mut store, mut a) = (Store::default(), elector("a", 1));
        run(&mut a, &mut store, secs(1), secs(6));
        store.down = true;
        // The first renewal that fails begins at 7 s.
        assert_eq!(run(&mut a, &mut store, secs(7), secs(60)), [(secs(17), Leadership::Lost)]);
        assert_eq!(a.since_renewal(secs(17)), Duration::from_secs(12), "renewed at 5 s");
        assert!(!a.is_leading());
        assert_eq!((a.poll(secs(61)).is_none(), a.deadline()), (true, Time::NEVER));
    }

    #[test]
    fn a_leader_whose_server_does_not_respond_loses_the_lease() {
        let (mut store, mut a) = (Store::default(), elector("a", 1));
        run(&mut a, &mut store, secs(1), secs(2));
        assert!(a.poll(secs(3)).is_some());
        assert_eq!((a.deadline(), a.wake(secs(12))), (secs(13), None));
        assert_eq!(a.wake(secs(13)), Some(Leadership::Lost));
    }

    #[test]
    fn a_candidate_recognises_its_own_write_after_a_timeout() {
        let (mut store, mut a) = (Store::default(), elector("a", 1));
        let get = a.poll(secs(1)).unwrap();
        assert_eq!(a.answer(secs(1), store.handle(get).as_ref().map(Option::as_ref)), None);
        let create = a.poll(secs(1)).unwrap();
        store.handle(create).unwrap();
        assert_eq!(a.answer(secs(6), Err(&ApiError::new(Reason::Timeout, ""))), None);
        let gained = run(&mut a, &mut store, secs(6), secs(11));
        assert!(matches!(gained[..], [(_, Leadership::Gained)]), "{gained:?}");
        assert_eq!((store.spec().lease_transitions, a.silent_holder()), (0, None));
    }
}
