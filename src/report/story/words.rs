//! The phrases for each kind of fact: one for the event, and one for the state that it begins. The
//! match is exhaustive, so each new kind needs its phrases.

use clustersim_base::Name;
use clustersim_base::words::tenths;
use clustersim_objects::{Change, Key, Kind};
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::fact::{Fact, Subject, What, out_of_memory_text};
use clustersim_protocol::wire::scaling::Scaling;
use clustersim_simulator::engine::record::{Entry, Record};

/// An aspect of an object that has one state at a time. A later fact about the same aspect replaces
/// the earlier one.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Aspect {
    Existence,
    Deletion,
    Place,
    Phase,
    Readiness,
    Cordon,
    Taint(Name),
    Counts,
    Role,
    Process,
    Scheduling,
    Image(Name),
    Container(Name),
    Fault(u32),
}

/// A fact in words that follow its subject: "web-1 *was marked for deletion*".
pub struct Words {
    pub happened: String,
    /// The state that the fact begins: "had the taint ...". `None` if it begins none.
    pub lasts: Option<(Aspect, String)>,
    pub ends: Ends,
}

/// The earlier states of its subject that a fact ends, besides the one of its own aspect.
#[derive(PartialEq, Eq, Debug)]
pub enum Ends {
    Nothing,
    One(Aspect),
    /// All of them, because the subject was created, removed, started or stopped.
    All,
}

fn once(happened: impl Into<String>) -> Words {
    Words { happened: happened.into(), lasts: None, ends: Ends::Nothing }
}

fn lasting(happened: impl Into<String>, aspect: Aspect, state: impl Into<String>) -> Words {
    Words { happened: happened.into(), lasts: Some((aspect, state.into())), ends: Ends::Nothing }
}

/// A fact with the same words for the event and for the state that it begins.
fn same(aspect: Aspect, words: String) -> Words {
    lasting(words.clone(), aspect, words)
}

impl Words {
    fn ending(mut self, ends: Ends) -> Words {
        self.ends = ends;
        self
    }
}

/// The words for a fact.
pub fn words(record: &Record, fact: &Fact) -> Words {
    phrases(record, fact, ["was", "its"])
}

/// What happened to several subjects. `first` is the fact about the first of them.
pub fn of_several(record: &Record, first: &Fact) -> String {
    phrases(record, first, ["were", "their"]).happened
}

/// `was` and `its` have the grammatical number of the subject. States are always about one subject.
fn phrases(record: &Record, fact: &Fact, [was, its]: [&str; 2]) -> Words {
    let Fact { subject, what, .. } = fact;
    match what {
        What::FaultInjected { fault, description } => lasting(
            format!("a fault began: {description}"),
            Aspect::Fault(*fault),
            format!("a fault was under way: {description}"),
        ),
        What::FaultEnded { fault, description } => {
            once(format!("a fault ended: {description}")).ending(Ends::One(Aspect::Fault(*fault)))
        }
        What::StepBegan { description, .. } => once(format!("a step began: {description}")),
        What::StepDone { description, .. } => once(format!("a step ended: {description}")),
        What::StepFailed { error, .. } => once(format!("a step failed: {error}")),

        What::Started => lasting("started", Aspect::Process, "was up").ending(Ends::All),
        What::Stopped => lasting("stopped", Aspect::Process, "was down").ending(Ends::All),
        What::Silent { of, since } if of == subject => {
            once(format!("had not been heard from for {} s", tenths(*since)))
        }
        // The API server may have answered, and refused.
        What::Silent { of: Subject::Actor(Address::ApiBalancer), since } => {
            once(format!("had not been able to renew its Lease for {} s", tenths(*since)))
        }
        What::Silent { of, since } => once(format!("had not heard from {} for {} s", who(record, of), tenths(*since))),

        What::RefusedToStart { reason } => once(format!("refused to start: {reason}")),
        What::BecameFollower { term } => {
            lasting(format!("became a follower in term {term}"), Aspect::Role, "was a follower")
        }
        What::BecameCandidate { term } => {
            lasting(format!("became a candidate in term {term}"), Aspect::Role, "was a candidate")
        }
        What::BecameLeader { term } => {
            lasting(format!("became the leader in term {term}"), Aspect::Role, format!("was the leader in term {term}"))
        }
        What::Committed { revision, by, .. } => once(format!("committed revision {revision}, first applied by {by}")),
        What::Membership { .. } => once(format!("saw the membership change: {what}")),
        What::LeftCluster => once("learned that it was removed from the cluster, and exited"),
        What::Compacted { revision } => once(format!("compacted its history to revision {revision}")),
        What::Leading => lasting("became the leader", Aspect::Role, "was the leader"),
        What::StoppedLeading => lasting("lost the leadership", Aspect::Role, "had lost the leadership"),

        What::Created { .. } => lasting(format!("{was} created"), Aspect::Existence, "existed").ending(Ends::All),
        What::Changed { text, .. } => match fact.change() {
            Change::Cordoned => lasting(format!("{was} cordoned"), Aspect::Cordon, "was cordoned"),
            Change::Uncordoned => once(format!("{was} uncordoned")).ending(Ends::One(Aspect::Cordon)),
            Change::Template => once("got a new pod template"),
            Change::ScaledTo(size) => once(format!("{was} scaled to {size}")),
            Change::Progress(reason) => once(format!("reported {its} progress: {reason}")),
            Change::UpdateComplete | Change::Other => once(format!("changed: {text}")),
        },
        What::DeletionMarked { grace_seconds, .. } => lasting(
            format!("{was} marked for deletion, with {grace_seconds} s of grace"),
            Aspect::Deletion,
            "was being deleted",
        ),
        What::Removed { .. } => {
            lasting(format!("{was} removed permanently"), Aspect::Existence, "was gone").ending(Ends::All)
        }
        What::PodBound { node, .. } => {
            lasting(format!("{was} bound to {node}"), Aspect::Place, format!("was bound to {node}"))
                .ending(Ends::One(Aspect::Scheduling))
        }
        What::PodPhase { phase, reason, .. } => {
            let phase = with_reason(phase.name(), reason);
            lasting(format!("became {phase}"), Aspect::Phase, format!("was {phase}"))
        }
        What::PodReady { ready: true, .. } => lasting("became ready", Aspect::Readiness, "was ready"),
        What::PodReady { reason, .. } => lasting(
            with_reason(&format!("{was} no longer ready"), reason),
            Aspect::Readiness,
            with_reason("was not ready", reason),
        ),
        What::NodeReady { status, reason, .. } => {
            let state = match &**status {
                "True" => "Ready".to_owned(),
                "False" => "not Ready".to_owned(),
                other => format!("Ready={other}"),
            };
            let state = with_reason(&state, reason);
            lasting(format!("became {state}"), Aspect::Readiness, format!("was {state}"))
        }
        What::Tainted { taint, .. } => {
            lasting(format!("got the taint {taint}"), Aspect::Taint(taint.clone()), format!("had the taint {taint}"))
        }
        What::Untainted { taint, .. } => {
            once(format!("lost the taint {taint}")).ending(Ends::One(Aspect::Taint(taint.clone())))
        }
        What::Endpoints { ready, total, .. } => same(Aspect::Counts, format!("had {ready} of {total} endpoints ready")),
        What::Replicas { wanted, current, ready, available, .. } => {
            let mut words = format!("had {available} of {wanted} desired pods available");
            if current != wanted {
                words.push_str(&format!(", {current} in all"));
            }
            if ready != available {
                words.push_str(&format!(", {ready} ready"));
            }
            same(Aspect::Counts, words)
        }

        What::JobFinished { succeeded: true, reason, .. } => {
            lasting(with_reason("completed", reason), Aspect::Phase, with_reason("was complete", reason))
        }
        What::JobFinished { reason, .. } => {
            lasting(with_reason("failed", reason), Aspect::Phase, with_reason("had failed", reason))
        }

        What::Unschedulable { message } => same(Aspect::Scheduling, format!("could not be scheduled: {message}")),

        What::Starved { .. } | What::Relieved => once(format!("{was} {what}")),
        What::Strained(strain) => once(strain.to_string()),
        What::Eased { .. } => once("answered in time again".to_owned()),
        What::Considered { nodes, feasible, .. } => {
            once(format!("{was} considered by the scheduler: {feasible} of {nodes} nodes fit"))
        }
        What::Nominated { node, victims } => {
            let names: Vec<&str> = victims.iter().map(Key::name).collect();
            lasting(
                format!("was nominated for {node}, where it preempts {}", names.join(", ")),
                Aspect::Scheduling,
                format!("was waiting for room on {node}"),
            )
        }

        What::Pulled { image } => {
            once(format!("had {its} image {image} pulled")).ending(Ends::One(Aspect::Image(image.clone())))
        }
        What::PullFailed { image, error, .. } => {
            same(Aspect::Image(image.clone()), format!("could not have {its} image {image} pulled: {error}"))
        }
        What::ContainerStarted { container, attempt } => {
            let again = if *attempt == 0 { String::new() } else { format!(" again (restart {attempt})") };
            lasting(
                format!("had {its} container {container} started{again}"),
                Aspect::Container(container.clone()),
                format!("had its container {container} running{again}"),
            )
        }
        What::ContainerExited { container, code, out_of_memory } => {
            let memory = out_of_memory_text(out_of_memory.as_deref());
            lasting(
                format!("had {its} container {container} exit with code {code}{memory}"),
                Aspect::Container(container.clone()),
                format!("had its container {container} exited with code {code}{memory}"),
            )
        }
        What::ProbeFailed { container, probe } => {
            once(format!("failed the {probe} probe of {its} container {container}"))
        }
        What::Hindered { container, by } if container.is_empty() => once(format!("{was} held up: {by}")),
        What::Hindered { container, by } => once(format!("had {its} container {container} held up: {by}")),

        What::Decided { text, .. } if *subject == Subject::Actor(Address::Outside) => once(text.to_string()),
        What::Decided { text, .. } => once(format!("reported: {text}")),
        What::Autoscaled { metric, current, target, replicas, wanted, limited_by } => {
            let current = if current.is_empty() { "unknown" } else { current };
            let metric = if **metric == *"cpu" { "CPU" } else { metric };
            let now = format!("{metric} at {}, target {}", percent(current), percent(target));
            let words = match replicas == wanted {
                true => format!("kept {replicas} pods, with {now}"),
                false => format!("desired {wanted} instead of {replicas} pods, with {now}"),
            };
            same(Aspect::Counts, with_reason(&words, limit_of_size(limited_by)))
        }

        What::Scaling(scaling) => once(of_scaling(scaling, [was, its])),
        What::Queueing(queueing) => once(format!("{was} {queueing}")),

        What::EtcdOperations { sent, ok, .. } => once(format!("began {sent} operations, of which {ok} were answered")),
        What::Traffic { sent, ok, .. } => once(format!("sent {sent} requests, of which {ok} succeeded")),
        What::TrafficSpan(span) => once(format!("sent {} requests, which all succeeded", span.ok)),
        What::Calls(calls) => {
            once(format!("made {} calls to {}, of which {} succeeded", calls.sent, calls.hop.callee_name(), calls.ok))
        }
        What::LoadChanged { .. } => once(format!("had a change of its traffic, which {what}")),
        What::ResponseTimes { retries, .. } => once(format!("repeated {retries} requests")),
    }
}

fn of_scaling(scaling: &Scaling, [was, its]: [&str; 2]) -> String {
    match scaling {
        Scaling::Ordered { .. } => format!("{was} {scaling}"),
        Scaling::Refused { .. } => scaling.to_string(),
        Scaling::NeverJoins => "got a machine whose kubelet never starts".to_owned(),
        Scaling::Interrupted { .. } => format!("got a {scaling}"),
        Scaling::Removing { why, .. } => format!("{was} chosen for removal ({})", why.name()),
        Scaling::Returned { why } => format!("went back to the cloud ({})", why.name()),
        Scaling::Stays(why) => format!("stayed: {why}"),
        Scaling::Evicted { node, why } => format!("{was} evicted from {node} ({})", why.name()),
        Scaling::Abandoned { node, why } => format!("ended with {node}, without an eviction ({})", why.name()),
        Scaling::DrainFailed { pod } => format!("{was} kept, since {its} pod {} could not be evicted", pod.name()),
        Scaling::NoNode(_) => format!("stayed Pending: {scaling}"),
        Scaling::Awaits { node } => format!("waited for the new node {node}"),
        Scaling::BacksOff { owner, lasts } => format!("backed off from {owner} for {}", lasts.to_go()),
    }
}

/// `82%` becomes `82 %`.
fn percent(amount: &str) -> String {
    amount.strip_suffix('%').map_or_else(|| amount.to_owned(), |number| format!("{number} %"))
}

/// Why an autoscaler doesn't set the size that its metrics ask for. `reason` is that of its
/// condition `ScalingLimited` or `AbleToScale`.
fn limit_of_size(reason: &str) -> &str {
    match reason {
        "TooManyReplicas" => "that is its maximum",
        "TooFewReplicas" => "that is its minimum",
        "ScaleUpLimit" => "it may not grow faster",
        "ScaleDownLimit" => "it may not shrink faster",
        "ScaleDownStabilized" => "it asked for more pods a short time ago and waits before it shrinks",
        "ScaleUpStabilized" => "it asked for fewer pods a short time ago and waits before it grows",
        other => other,
    }
}

fn with_reason(words: &str, reason: &str) -> String {
    if reason.is_empty() { words.to_owned() } else { format!("{words} ({reason})") }
}

/// Whether a sentence about this fact omits the subject. Faults and steps are not actions of their
/// subject.
pub fn impersonal(what: &What) -> bool {
    matches!(
        what,
        What::FaultInjected { .. }
            | What::FaultEnded { .. }
            | What::StepBegan { .. }
            | What::StepDone { .. }
            | What::StepFailed { .. }
    )
}

/// A fact as a reason that follows "because": "worker-3 had the taint ... since 49.1 s", "of a
/// fault: power loss of worker-3, at 120.0 s".
pub fn reason(record: &Record, entry: &Entry) -> String {
    let at = crate::times::instant(record, entry.at);
    let Words { happened, lasts, .. } = words(record, &entry.fact);
    match &entry.fact.what {
        What::FaultInjected { description, .. } => format!("of a fault: {description}, at {at}"),
        What::FaultEnded { description, .. } => format!("of the end of a fault: {description}, at {at}"),
        What::StepBegan { description, .. } => format!("of a step: {description}, at {at}"),
        What::StepDone { description, .. } => format!("of the end of a step: {description}, at {at}"),
        what if impersonal(what) => format!("{happened}, at {at}"),
        change @ What::LoadChanged { .. } => {
            format!("the traffic to {} {change} at {at}", who(record, &entry.fact.subject))
        }
        // For a creation, "was created at" is more informative than "existed since".
        What::Created { .. } => format!("{} {happened} at {at}", who(record, &entry.fact.subject)),
        _ => match lasts {
            Some((_, state)) => format!("{} {state} since {at}", who(record, &entry.fact.subject)),
            None => format!("{} {happened} at {at}", who(record, &entry.fact.subject)),
        },
    }
}

/// The name of a subject. Other objects than pods and nodes get their kind in front.
pub fn who(record: &Record, subject: &Subject) -> String {
    match subject {
        Subject::Object(key) => object(key),
        Subject::Actor(Address::Kubelet(node)) => match record.scenario.nodes.get(node.0 as usize) {
            Some(info) => format!("the kubelet of {}", info.name),
            None => Address::Kubelet(*node).to_string(),
        },
        // Its facts begin with the name of the client.
        Subject::Actor(Address::Outside) => "the client".to_owned(),
        Subject::Actor(address) => address.to_string(),
        Subject::Place(name) => name.to_string(),
        Subject::Run => "the run".to_owned(),
    }
}

/// `web-1`, `shop/web-1`, `worker-3`, `Deployment web`.
pub fn object(key: &Key) -> String {
    let name = match key.namespace() {
        "" | "default" => key.name().to_owned(),
        namespace => format!("{namespace}/{}", key.name()),
    };
    if matches!(key.kind(), Kind::Pod | Kind::Node) { name } else { format!("{} {name}", key.kind()) }
}
