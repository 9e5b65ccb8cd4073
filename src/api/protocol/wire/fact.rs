//! Facts, the entries of a run's record. Each one names its cause.
//!
//! Facts are hashed into the outcome digest by `engine/record/digest.rs`, and saved by the names of
//! their variants and fields: see `engine/record.rs` before renaming one. Their texts are for
//! people; logic reads the data beside them ([`super::reasons`]).

use std::fmt;

use clustersim_base::{Duration, Histogram, Index, Name, Revision, Term, Time};
use clustersim_objects::{Change, Key};
use serde::{Deserialize, Serialize};

use super::address::{Address, Member};
use super::calls::Calls;
use super::hindrance::{Hindrance, Lack};
use super::queueing::Queueing;
use super::reasons::{Decision, Detail, PullError, Setback, StepRole};
use super::scaling::Scaling;

/// Something that happened to a subject.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Fact {
    pub subject: Subject,
    pub what: What,
    /// The data of the text in `what`, if logic needs it. It is not in the variants, because
    /// programs that were written against the released library list their fields.
    #[serde(default)]
    pub detail: Option<Box<Detail>>,
}

impl Fact {
    pub fn new(subject: Subject, what: What) -> Fact {
        Fact { subject, what, detail: None }
    }

    pub fn with(self, detail: Detail) -> Fact {
        let is_default = matches!(
            detail,
            Detail::Step(StepRole::Other) | Detail::Change(Change::Other) | Detail::Decision(Decision::Other)
        );
        Fact { detail: (!is_default).then(|| Box::new(detail)), ..self }
    }

    pub fn step_role(&self) -> StepRole {
        if let Some(Detail::Step(role)) = self.detail.as_deref() { *role } else { StepRole::Other }
    }

    /// The error of a failed step, and the pods that need `--force`. Empty in records before 0.4.0.
    pub fn step_failure(&self) -> (Name, &[Key]) {
        match self.detail.as_deref() {
            Some(Detail::StepFailure { reason, needs_force }) => (reason.clone(), needs_force),
            _ => (Name::default(), &[]),
        }
    }

    pub fn change(&self) -> &Change {
        if let Some(Detail::Change(change)) = self.detail.as_deref() { change } else { &Change::Other }
    }

    pub fn decision(&self) -> &Decision {
        if let Some(Detail::Decision(decision)) = self.detail.as_deref() { decision } else { &Decision::Other }
    }

    pub fn setback(&self) -> Option<&Setback> {
        if let Some(Detail::Setback(setback)) = self.detail.as_deref() { Some(setback) } else { None }
    }

    /// Whether this is an exit that the start of a pod needs, and so no trouble.
    pub fn completes_init_container(&self) -> bool {
        matches!(self.detail.as_deref(), Some(Detail::InitCompleted))
    }

    /// For a container that was killed while it was stopping: the time that it needs for that.
    pub fn needed_to_stop(&self) -> Option<Duration> {
        if let Some(Detail::StillStopping { needs }) = self.detail.as_deref() { Some(*needs) } else { None }
    }

    pub fn ramp(&self) -> Option<super::reasons::Ramp> {
        if let Some(Detail::Ramp(ramp)) = self.detail.as_deref() { Some(*ramp) } else { None }
    }

    pub fn pull_error(&self) -> Option<PullError> {
        if let Some(Detail::Pull(error)) = self.detail.as_deref() { Some(*error) } else { None }
    }
}

/// What a fact is about.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Subject {
    Object(Key),
    Actor(Address),
    /// A machine, zone or link, by its name in the scenario.
    Place(Name),
    Run,
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::Object(key) => key.fmt(f),
            Subject::Actor(address) => address.fmt(f),
            Subject::Place(name) => name.fmt(f),
            Subject::Run => f.write_str("run"),
        }
    }
}

/// What happened. `Display` puts it into words.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum What {
    // Faults and steps of the scenario.
    /// `fault` counts the faults of the plan from 0.
    FaultInjected {
        fault: u32,
        description: Name,
    },
    FaultEnded {
        fault: u32,
        description: Name,
    },
    /// A step of the scenario began. `step` counts the steps of the plan from 0.
    StepBegan {
        step: u32,
        description: Name,
    },
    /// A step ended: its command would have returned.
    StepDone {
        step: u32,
        description: Name,
    },
    StepFailed {
        step: u32,
        /// The description of the step, and the reason.
        error: Name,
    },

    // Processes.
    Started,
    Stopped,
    /// Nothing was heard from `of` for this long, so it is considered lost. The engine names the
    /// fault behind the silence as the cause.
    Silent {
        of: Subject,
        since: Duration,
    },

    // etcd.
    /// A member does not start because its log is damaged.
    RefusedToStart {
        reason: Name,
    },
    BecameFollower {
        term: Term,
    },
    BecameCandidate {
        term: Term,
    },
    BecameLeader {
        term: Term,
    },
    /// A write was committed, and `by` was the first member to apply it.
    Committed {
        revision: Revision,
        index: Index,
        by: Member,
    },
    Compacted {
        revision: Revision,
    },

    // Leader election by Lease.
    Leading,
    StoppedLeading,

    // Objects, as they appear in committed revisions.
    Created {
        revision: Revision,
        /// Tells apart two pods that had the same name.
        uid: Name,
        /// The top-level workload that the object belongs to: the Deployment, for its ReplicaSets
        /// and their pods. `None` if it has no controller.
        owner: Option<Key>,
    },
    /// Any other change worth reporting: replicas, a template, a status.
    Changed {
        revision: Revision,
        text: Name,
    },
    DeletionMarked {
        revision: Revision,
        grace_seconds: u64,
    },
    Removed {
        revision: Revision,
    },
    PodBound {
        revision: Revision,
        node: Name,
    },
    PodPhase {
        revision: Revision,
        phase: clustersim_objects::Phase,
        reason: Name,
    },
    PodReady {
        revision: Revision,
        ready: bool,
        reason: Name,
    },
    NodeReady {
        revision: Revision,
        status: Name,
        reason: Name,
    },
    Tainted {
        revision: Revision,
        taint: Name,
    },
    Untainted {
        revision: Revision,
        taint: Name,
    },
    Endpoints {
        revision: Revision,
        ready: u32,
        total: u32,
    },
    Replicas {
        revision: Revision,
        wanted: u64,
        current: u64,
        ready: u64,
        available: u64,
    },

    /// A Job got its condition `Complete` (`succeeded`) or `Failed`.
    JobFinished {
        revision: Revision,
        succeeded: bool,
        reason: Name,
    },

    // The scheduler.
    Unschedulable {
        message: Name,
    },

    // The kubelet and containers.
    Pulled {
        image: Name,
    },
    PullFailed {
        image: Name,
        error: Name,
    },
    ContainerStarted {
        container: Name,
        attempt: u32,
    },
    ContainerExited {
        container: Name,
        code: i32,
        /// Set if it was killed for lack of memory (`OOMKilled`): its memory limit, or an empty
        /// text if the node has run out of memory.
        #[serde(default)]
        out_of_memory: Option<Name>,
    },
    ProbeFailed {
        container: Name,
        probe: Name,
    },
    /// A container does not start, or fails a probe, for a reason outside of its program.
    Hindered {
        /// Empty if the whole pod is concerned.
        container: Name,
        by: Hindrance,
    },

    // A component's decision that is not a write.
    Decided {
        text: Name,
    },

    // Autoscalers.
    /// A metric of an autoscaler, when it or the size changed.
    Autoscaled {
        metric: Name,
        /// Empty if the metric has no value.
        current: Name,
        target: Name,
        /// The number of pods, and the one that the autoscaler sets.
        replicas: u64,
        wanted: u64,
        /// The reason if the metrics ask for another number. Empty if they don't.
        limited_by: Name,
    },

    // The requests of one traffic client in one second. Requests that failed for different reasons
    // are in several facts, since each has one cause.
    Traffic {
        /// The end of the second in which the requests were sent. The fact is recorded when the
        /// last of them has ended.
        until: Time,
        sent: u32,
        ok: u32,
        refused: u32,
        reset: u32,
        timeout: u32,
        p50: Duration,
        p99: Duration,
    },
    /// How long the requests of one client took that it sent in one second. Recorded after
    /// [`What::Traffic`] if an expectation needs it, or if the client repeats failed requests.
    ResponseTimes {
        until: Time,
        sent: u32,
        /// Attempts after the first one.
        retries: u32,
        /// From the first attempt to the answer. Requests without an answer are left out.
        times: Histogram,
    },

    // The membership of etcd.
    /// A change of the membership took effect at the leader. The configuration is joint while there
    /// are outgoing voters.
    Membership {
        voters: Vec<Member>,
        outgoing: Vec<Member>,
        learners: Vec<Member>,
    },
    /// A member learned that it was removed, and stops.
    LeftCluster,

    // The operations of one client of etcd in one second.
    EtcdOperations {
        /// The end of the second in which the operations began. The fact is recorded when the last
        /// of them has ended.
        until: Time,
        sent: u32,
        ok: u32,
        /// Certainly not applied.
        failed: u32,
        /// May have been applied.
        unknown: u32,
        p50: Duration,
        p99: Duration,
    },

    // The scheduler.
    /// The pod is to be placed on `node` after these pods have been evicted.
    Nominated {
        node: Name,
        victims: Vec<Key>,
    },
    /// How each node was judged for a pod. Recorded only on request (`sim explain`), since it needs
    /// the slow path of the scheduler.
    Considered {
        nodes: u32,
        feasible: u32,
        /// (plugin, reason, number of nodes that were rejected for this reason first).
        rejected: Vec<(Name, Name, u32)>,
        /// The plugins that gave scores.
        plugins: Vec<Name>,
        /// The nodes with the highest totals. Each has the weighted score of every plugin, then the
        /// total.
        best: Vec<(Name, Vec<i64>)>,
    },

    /// The containers of a node leave its system too little. Its kubelet stalls, and its pods are
    /// slow. `by` is the pod that uses the most.
    Starved {
        lack: Lack,
        by: Key,
    },
    /// A node is no longer starved.
    Relieved,

    // Node autoscalers and the cloud.
    Scaling(Box<Scaling>),

    /// The scenario's clients send more or fewer requests to a Service from now on. Both rates are
    /// in thousandths of a request per second.
    LoadChanged {
        before_milli: u64,
        rate_milli: u64,
    },
    /// The calls of one workload to one callee. There is a fact for each second and cause with
    /// failures, and otherwise one for every ten seconds.
    Calls(Box<Calls>),
    /// Stands for the [`What::Traffic`] and [`What::ResponseTimes`] of many seconds in a long run.
    TrafficSpan(Box<TrafficSpan>),

    // The limits of the control plane.
    /// An API server or a member of etcd refuses requests, answers them late, or is killed.
    Strained(Box<super::load::Strain>),
    /// It has answered in time again since this long ago.
    Eased {
        since: Duration,
    },

    /// A decision of Kueue about a job.
    Queueing(Box<Queueing>),
}

/// The requests of one traffic client in whole seconds in which its rate was constant, and no
/// request failed. The fact may be recorded long after `until`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TrafficSpan {
    pub from: Time,
    pub until: Time,
    pub ok: u64,
    pub p50: Duration,
    pub p99: Duration,
    /// The times of all answers. Empty unless the client records [`What::ResponseTimes`].
    pub times: Histogram,
}

impl What {
    /// A decision that reports only quote.
    pub fn decided(text: impl Into<Name>) -> What {
        What::Decided { text: text.into() }
    }

    pub fn scaling(&self) -> Option<&Scaling> {
        if let What::Scaling(scaling) = self { Some(scaling) } else { None }
    }

    pub fn queueing(&self) -> Option<&Queueing> {
        if let What::Queueing(queueing) = self { Some(queueing) } else { None }
    }

    /// The committed revision in which the observer saw this change of an object.
    pub const fn revision(&self) -> Option<Revision> {
        match self {
            What::Created { revision, .. }
            | What::Changed { revision, .. }
            | What::DeletionMarked { revision, .. }
            | What::Removed { revision }
            | What::PodBound { revision, .. }
            | What::PodPhase { revision, .. }
            | What::PodReady { revision, .. }
            | What::NodeReady { revision, .. }
            | What::Tainted { revision, .. }
            | What::Untainted { revision, .. }
            | What::Endpoints { revision, .. }
            | What::JobFinished { revision, .. }
            | What::Replicas { revision, .. } => Some(*revision),
            _ => None,
        }
    }

    /// The name of the variant, as in `events.csv`.
    pub const fn kind(&self) -> &'static str {
        match self {
            What::FaultInjected { .. } => "FaultInjected",
            What::FaultEnded { .. } => "FaultEnded",
            What::StepBegan { .. } => "StepBegan",
            What::StepDone { .. } => "StepDone",
            What::StepFailed { .. } => "StepFailed",
            What::Started => "Started",
            What::Stopped => "Stopped",
            What::Silent { .. } => "Silent",
            What::RefusedToStart { .. } => "RefusedToStart",
            What::BecameFollower { .. } => "BecameFollower",
            What::BecameCandidate { .. } => "BecameCandidate",
            What::BecameLeader { .. } => "BecameLeader",
            What::Committed { .. } => "Committed",
            What::Compacted { .. } => "Compacted",
            What::Membership { .. } => "Membership",
            What::LeftCluster => "LeftCluster",
            What::Leading => "Leading",
            What::StoppedLeading => "StoppedLeading",
            What::Created { .. } => "Created",
            What::Changed { .. } => "Changed",
            What::DeletionMarked { .. } => "DeletionMarked",
            What::Removed { .. } => "Removed",
            What::PodBound { .. } => "PodBound",
            What::PodPhase { .. } => "PodPhase",
            What::PodReady { .. } => "PodReady",
            What::NodeReady { .. } => "NodeReady",
            What::Tainted { .. } => "Tainted",
            What::Untainted { .. } => "Untainted",
            What::Endpoints { .. } => "Endpoints",
            What::Replicas { .. } => "Replicas",
            What::JobFinished { .. } => "JobFinished",
            What::Unschedulable { .. } => "Unschedulable",
            What::Pulled { .. } => "Pulled",
            What::PullFailed { .. } => "PullFailed",
            What::ContainerStarted { .. } => "ContainerStarted",
            What::ContainerExited { .. } => "ContainerExited",
            What::ProbeFailed { .. } => "ProbeFailed",
            What::Hindered { .. } => "Hindered",
            What::Decided { .. } => "Decided",
            What::Autoscaled { .. } => "Autoscaled",
            What::Traffic { .. } => "Traffic",
            What::TrafficSpan(_) => "TrafficSpan",
            What::ResponseTimes { .. } => "ResponseTimes",
            What::EtcdOperations { .. } => "EtcdOperations",
            What::Starved { .. } => "Starved",
            What::Relieved => "Relieved",
            What::Strained(_) => "Strained",
            What::Eased { .. } => "Eased",
            What::Nominated { .. } => "Nominated",
            What::Considered { .. } => "Considered",
            What::Scaling(scaling) => scaling.kind(),
            What::Queueing(queueing) => queueing.kind(),
            What::LoadChanged { .. } => "LoadChanged",
            What::Calls(_) => "Calls",
        }
    }
}

impl fmt::Display for What {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            What::FaultInjected { description, .. } => write!(f, "fault began: {description}"),
            What::FaultEnded { description, .. } => write!(f, "fault ended: {description}"),
            What::StepBegan { description, .. } => write!(f, "step began: {description}"),
            What::StepDone { description, .. } => write!(f, "step ended: {description}"),
            What::StepFailed { error, .. } => write!(f, "step failed: {error}"),
            What::Started => f.write_str("started"),
            What::Stopped => f.write_str("stopped"),
            What::Silent { of, since } => write!(f, "no contact with {of} for {since}"),
            What::RefusedToStart { reason } => write!(f, "refused to start: {reason}"),
            What::BecameFollower { term } => write!(f, "follower in term {term}"),
            What::BecameCandidate { term } => write!(f, "candidate in term {term}"),
            What::BecameLeader { term } => write!(f, "leader in term {term}"),
            What::Committed { revision, index, .. } => write!(f, "committed revision {revision} at index {index}"),
            What::Compacted { revision } => write!(f, "compacted to revision {revision}"),
            What::Membership { voters, outgoing, learners } => {
                write!(f, "voters {}", members(voters))?;
                if !outgoing.is_empty() {
                    write!(f, ", outgoing {}", members(outgoing))?;
                }
                if learners.is_empty() { Ok(()) } else { write!(f, ", learners {}", members(learners)) }
            }
            What::LeftCluster => f.write_str("removed from the etcd cluster"),
            What::Leading => f.write_str("leading"),
            What::StoppedLeading => f.write_str("stopped leading"),
            What::Created { .. } => f.write_str("created"),
            What::Changed { text, .. } => f.write_str(text),
            What::DeletionMarked { grace_seconds, .. } => {
                write!(f, "marked for deletion, grace period {grace_seconds} s")
            }
            What::Removed { .. } => f.write_str("removed"),
            What::PodBound { node, .. } => write!(f, "bound to {node}"),
            What::PodPhase { phase, reason, .. } if reason.is_empty() => f.write_str(phase.name()),
            What::PodPhase { phase, reason, .. } => write!(f, "{} ({reason})", phase.name()),
            What::PodReady { ready: true, .. } => f.write_str("ready"),
            What::PodReady { reason, .. } if reason.is_empty() => f.write_str("not ready"),
            What::PodReady { reason, .. } => write!(f, "not ready ({reason})"),
            What::NodeReady { status, reason, .. } => write!(f, "Ready={status} ({reason})"),
            What::Tainted { taint, .. } => write!(f, "taint {taint} added"),
            What::Untainted { taint, .. } => write!(f, "taint {taint} removed"),
            What::Endpoints { ready, total, .. } => write!(f, "{ready} of {total} endpoints ready"),
            What::Replicas { wanted, current, ready, available, .. } => {
                write!(f, "wanted {wanted}, current {current}, ready {ready}, available {available}")
            }
            What::JobFinished { succeeded, reason, .. } => {
                write!(f, "{} ({reason})", if *succeeded { "complete" } else { "failed" })
            }
            What::Unschedulable { message } => write!(f, "unschedulable: {message}"),
            What::Pulled { image } => write!(f, "pulled {image}"),
            What::PullFailed { image, error } => write!(f, "could not pull {image}: {error}"),
            What::ContainerStarted { container, attempt: 0 } => write!(f, "container {container} started"),
            What::ContainerStarted { container, attempt } => {
                write!(f, "container {container} restarted (restart {attempt})")
            }
            What::ContainerExited { container, code, out_of_memory } => {
                write!(f, "container {container} exited with {code}{}", out_of_memory_text(out_of_memory.as_deref()))
            }
            What::ProbeFailed { container, probe } => write!(f, "{probe} probe of container {container} failed"),
            What::Hindered { container, by } if container.is_empty() => by.fmt(f),
            What::Hindered { container, by } => write!(f, "container {container}: {by}"),
            What::Decided { text } => f.write_str(text),
            What::Autoscaled { metric, current, target, replicas, wanted, .. } => {
                let current = if current.is_empty() { "unknown" } else { current };
                write!(f, "{metric} {current}/{target}, replicas {replicas}, wanted {wanted}")
            }
            What::Traffic { sent, ok, refused, reset, timeout, .. } => {
                write!(f, "sent {sent}, ok {ok}, refused {refused}, reset {reset}, timeout {timeout}")
            }
            What::TrafficSpan(span) => write!(f, "sent {0}, ok {0}, in {1}", span.ok, span.until.since(span.from)),
            What::Calls(calls) => {
                let Calls { hop, sent, ok, retries, .. } = &**calls;
                write!(f, "called {}: sent {sent}, ok {ok}, retries {retries}", hop.callee_name())
            }
            What::ResponseTimes { sent, retries, times, .. } => {
                write!(f, "answered {} of {sent} requests after {retries} retries", times.count())
            }
            What::EtcdOperations { sent, ok, failed, unknown, .. } => {
                write!(f, "operations {sent}, ok {ok}, failed {failed}, unknown {unknown}")
            }
            What::Nominated { node, victims } => {
                let names: Vec<&str> = victims.iter().map(Key::name).collect();
                write!(f, "nominated for {node}, preempting {}", names.join(" "))
            }
            What::Starved { lack, by } => write!(f, "starved of {lack} by {}", by.name()),
            What::Relieved => f.write_str("no longer starved"),
            What::Strained(strain) => strain.fmt(f),
            What::Eased { .. } => f.write_str("answers in time again"),
            What::Considered { nodes, feasible, .. } => write!(f, "{feasible} of {nodes} nodes fit"),
            What::Scaling(scaling) => scaling.fmt(f),
            What::Queueing(queueing) => queueing.fmt(f),
            What::LoadChanged { before_milli, rate_milli } => {
                let [before, rate] = [before_milli, rate_milli].map(|milli| *milli as f64 / 1000.0);
                write!(f, "{} from {before} to {rate} requests/s", if rate > before { "rose" } else { "fell" })
            }
        }
    }
}

/// `, OOMKilled, its memory limit is 256Mi`; empty if memory was not the reason.
pub fn out_of_memory_text(limit: Option<&str>) -> String {
    match limit {
        None => String::new(),
        Some("") => ", OOMKilled".to_owned(),
        Some(limit) => format!(", OOMKilled, its memory limit is {limit}"),
    }
}

fn members(members: &[Member]) -> String {
    members.iter().map(Member::to_string).collect::<Vec<_>>().join(" ")
}
