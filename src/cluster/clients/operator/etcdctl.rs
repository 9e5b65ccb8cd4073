//! Runs the scenario's steps on etcd itself, as a person would with etcdctl. A step is retried
//! until it succeeds, is refused for good, or reaches its timeout.
//!
//! Requests go to the members in turn, as in clientv3. If an answer is lost, the change may have
//! been made all the same; when the next try then reports that the change exists, the step has
//! succeeded.
//!
//! `snapshot restore` needs no member. It creates new disks from the snapshot that was saved last,
//! and starts the members on them as a new cluster (etcd `etcdutl/snapshot`). The old terms and
//! logs are lost.
//!
//! Not modelled: certificates, users and roles, and `endpoint` commands, which change nothing.

use std::sync::Arc;

use clustersim_base::{Cause, Duration, Index, Name, Revision, Stream, Term, Time};
use clustersim_protocol::client::etcd::{EtcdClient, EtcdOutput};
use clustersim_protocol::wire::etcd::{Answer, EtcdError, KeyRange, Operation, Range, Response, StoreSnapshot};
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::raft::{Configuration, HardState, Snapshot};
use clustersim_protocol::wire::reasons::Detail;
use clustersim_protocol::wire::{Actor, Address, DiskRecord, Input, Member, Outbox, ServerMessage};

/// One command of etcdctl, and when it is run.
#[derive(Clone, Debug, PartialEq)]
pub struct Step {
    pub at: Time,
    pub description: Name,
    pub action: Action,
    /// How long after `at` the step fails if it has not succeeded.
    pub timeout: Duration,
    /// Whether the run may succeed although this step fails or does not end.
    pub may_fail: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    MemberAdd {
        member: Member,
        learner: bool,
    },
    MemberPromote(Member),
    MemberRemove(Member),
    MemberReplace {
        leaves: Member,
        joins: Member,
    },
    MoveLeader(Member),
    /// Discards the history except for the newest revisions.
    Compact {
        /// How many revisions stay.
        keep: u64,
    },
    /// Returns the space that compactions freed to the file system, one voting member at a time
    /// (`etcdctl defrag --cluster`; learners refuse).
    Defrag,
    /// Clears all alarms.
    AlarmDisarm,
    SnapshotSave,
    SnapshotRestore {
        members: Vec<Member>,
        /// Added to the snapshot's revision. All earlier revisions are marked as compacted, so that
        /// clients that know newer revisions than the snapshot have to list again (etcdutl
        /// `--bump-revision` with `--mark-compacted`).
        bump_revision: u64,
    },
}

/// First and longest pause before a retry (our choice: typical for a script).
const PAUSE: Duration = Duration::from_millis(200);
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// Timeout of one try: etcdctl's `--command-timeout`.
const TRY_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone)]
struct Task {
    number: u32,
    step: Step,
    /// When the next try begins; `NEVER` during a try and once the step is finished.
    next: Time,
    pause: Duration,
    /// An earlier try timed out and may have succeeded.
    maybe_done: bool,
    /// The fact that records the beginning of the step. It causes everything that the step does.
    cause: Cause,
    /// Compaction: the revision to compact to, once the current one is known.
    revision: Option<Revision>,
    /// Defragmentation: the members that still have to do it, once they are known.
    rest: Option<Vec<Member>>,
}

/// The actor that carries out the scenario's steps on etcd.
#[derive(Clone)]
pub struct Etcdctl {
    client: EtcdClient<usize>,
    outputs: Vec<EtcdOutput<usize>>,
    tasks: Vec<Task>,
    /// The snapshot that `snapshot save` wrote last.
    saved: Option<Arc<StoreSnapshot>>,
}

impl Etcdctl {
    /// `first` is the number of the first step in the scenario.
    pub fn new(endpoints: Vec<Member>, first: u32, steps: Vec<Step>, stream: Stream) -> Etcdctl {
        let task = |(nth, step): (usize, Step)| Task {
            number: first + nth as u32,
            next: step.at,
            step,
            pause: PAUSE,
            maybe_done: false,
            cause: Cause::NONE,
            revision: None,
            rest: None,
        };
        Etcdctl {
            client: EtcdClient::new(endpoints, stream),
            outputs: Vec::new(),
            tasks: steps.into_iter().enumerate().map(task).collect(),
            saved: None,
        }
    }

    fn try_due(&mut self, now: Time, out: &mut Outbox) {
        for nth in 0..self.tasks.len() {
            if self.tasks[nth].next <= now {
                self.try_it(now, nth, out);
            }
        }
    }

    fn try_it(&mut self, now: Time, nth: usize, out: &mut Outbox) {
        let task = &mut self.tasks[nth];
        task.next = Time::NEVER;
        out.because(task.cause);
        if task.cause == Cause::NONE {
            let what = What::StepBegan { step: task.number, description: task.step.description.clone() };
            task.cause = out.record(Fact::new(Subject::Actor(Address::Etcdctl), what));
        }
        let limit = task.step.at + task.step.timeout;
        let request = match &task.step.action {
            Action::MemberAdd { member, learner } => Operation::MemberAdd { member: *member, learner: *learner },
            Action::MemberPromote(member) => Operation::MemberPromote { member: *member },
            Action::MemberRemove(member) => Operation::MemberRemove { member: *member },
            Action::MemberReplace { leaves, joins } => Operation::MemberReplace { leaves: *leaves, joins: *joins },
            Action::MoveLeader(to) => Operation::MoveLeader { to: *to },
            Action::Compact { .. } => match task.revision {
                Some(revision) => Operation::Compact { revision },
                // Every answer has the current revision in its header.
                None => Operation::Range(Range { count_only: true, ..Range::of(KeyRange::One("".into())) }.into()),
            },
            Action::Defrag => match task.rest.as_ref().map(|rest| rest.last()) {
                None => Operation::MemberList,
                Some(None) => return self.finish(nth, out),
                Some(Some(&member)) => {
                    // A large database takes longer than the usual timeout of a try.
                    if !self.client.send_to(member, Operation::Defragment, limit, nth, out) {
                        self.answered(now, nth, Err(EtcdError::Unavailable), out);
                    }
                    return;
                }
            },
            Action::AlarmDisarm => Operation::AlarmDisarm,
            Action::SnapshotSave => Operation::Snapshot,
            Action::SnapshotRestore { members, bump_revision } => {
                let Some(saved) = &self.saved else { return self.fail(nth, "no snapshot has been saved", out) };
                let disk = restored(saved, members, *bump_revision);
                for member in members.clone() {
                    out.provision(Address::Etcd(member), disk.clone());
                }
                return self.finish(nth, out);
            }
        };
        self.client.send(now, request, (now + TRY_TIMEOUT).min(limit), nth, out);
    }

    fn answered(&mut self, now: Time, nth: usize, result: Result<Response, EtcdError>, out: &mut Outbox) {
        let task = &mut self.tasks[nth];
        out.because(task.cause);
        let error = match result {
            Ok(response) => match (&task.step.action, response.result) {
                (Action::Compact { keep }, Ok(Answer::Range(_))) => {
                    let revision = Revision(response.revision.0.saturating_sub(*keep));
                    if revision == Revision::ZERO {
                        return self.finish(nth, out);
                    }
                    task.revision = Some(revision);
                    return self.try_it(now, nth, out);
                }
                (Action::Defrag, Ok(Answer::Defragmented)) => {
                    task.rest.as_mut().expect("the members are known").pop();
                    return self.try_it(now, nth, out);
                }
                (Action::Defrag, Ok(Answer::Members(members))) => {
                    task.rest = Some(members.voters.into_iter().rev().collect());
                    return self.try_it(now, nth, out);
                }
                (Action::SnapshotSave, Ok(Answer::Snapshot(snapshot))) => {
                    self.saved = Some(snapshot);
                    return self.finish(nth, out);
                }
                (_, Ok(_)) => return self.finish(nth, out),
                (_, Err(error)) => error,
            },
            Err(error) => error,
        };
        let is_there_already = match (&task.step.action, error) {
            (Action::MemberAdd { .. } | Action::MemberReplace { .. }, EtcdError::MemberExists) => true,
            (Action::MemberPromote(_), EtcdError::MemberNotLearner) => true,
            (Action::MemberRemove(_) | Action::MemberReplace { .. }, EtcdError::MemberNotFound) => true,
            // Another client has compacted up to this revision or further.
            (Action::Compact { .. }, EtcdError::Compacted) => return self.finish(nth, out),
            _ => false,
        };
        match error {
            _ if is_there_already && task.maybe_done => self.finish(nth, out),
            _ if is_passing(error) => {
                task.maybe_done |= error == EtcdError::Timeout;
                // The current revision changes during the pause.
                task.revision = None;
                let next = now + task.pause;
                task.pause = (task.pause * 2).min(PAUSE_MAX);
                if next >= task.step.at + task.step.timeout {
                    let why = format!("timeout after {}: {error}", task.step.timeout);
                    return self.fail(nth, &why, out);
                }
                self.tasks[nth].next = next;
            }
            _ => self.fail(nth, &error.to_string(), out),
        }
    }

    fn finish(&mut self, nth: usize, out: &mut Outbox) {
        let task = &self.tasks[nth];
        let what = What::StepDone { step: task.number, description: task.step.description.clone() };
        out.record(Fact::new(Subject::Actor(Address::Etcdctl), what));
    }

    fn fail(&mut self, nth: usize, why: &str, out: &mut Outbox) {
        let task = &self.tasks[nth];
        let error = format!("{}: {why}", task.step.description).into();
        let fact = Fact::new(Subject::Actor(Address::Etcdctl), What::StepFailed { step: task.number, error });
        out.record(fact.with(Detail::StepFailure { reason: why.into(), needs_force: Vec::new() }));
    }
}

/// Whether a later try may succeed: a lagging learner catches up, the next try asks another member,
/// and unhealthy members may recover.
fn is_passing(error: EtcdError) -> bool {
    matches!(
        error,
        EtcdError::NoLeader
            | EtcdError::LeaderChanged
            | EtcdError::Timeout
            | EtcdError::TooManyRequests
            | EtcdError::Unavailable
            | EtcdError::Learner
            | EtcdError::LearnerNotReady
            | EtcdError::UnhealthyCluster
            | EtcdError::NotLeader
    )
}

/// The contents of each member's disk when a new cluster starts from a snapshot.
fn restored(saved: &StoreSnapshot, members: &[Member], bump_revision: u64) -> Vec<DiskRecord> {
    let mut state = saved.clone();
    if bump_revision > 0 {
        state.revision = Revision(state.revision.0 + bump_revision);
        state.compacted = state.revision;
    }
    // Each revision needs at least one log entry. A new cluster starts in term 1.
    let (index, term) = (Index(state.revision.0.max(1)), Term(1));
    let configuration = Configuration::of(members.iter().copied());
    vec![
        DiskRecord::Snapshot(Arc::new(Snapshot { index, term, configuration, state: Arc::new(state) })),
        DiskRecord::HardState(HardState { term, vote: None, commit: index }),
    ]
}

impl Actor for Etcdctl {
    type Message = ServerMessage;

    fn step(&mut self, now: Time, input: Input<ServerMessage>, out: &mut Outbox) {
        let mut outputs = std::mem::take(&mut self.outputs);
        match input {
            Input::Boot(_) => self.client.start(now, out),
            Input::Wake => self.client.wake(now, out, &mut outputs),
            input => {
                self.client.handle(now, input, out, &mut outputs);
            }
        }
        for output in outputs.drain(..) {
            if let EtcdOutput::Answer { token, result, .. } = output {
                self.answered(now, token, result, out);
            }
        }
        self.outputs = outputs;
        out.because(Cause::NONE);
        self.try_due(now, out);
    }

    fn deadline(&self) -> Time {
        // A scenario has a few steps.
        self.tasks.iter().map(|task| task.next).min().unwrap_or(Time::NEVER).min(self.client.deadline())
    }
}
