//! The bytes of a fact that the outcome digest hashes.
//!
//! A digest may change only when the outcome changes. This encoding is therefore independent of the
//! Rust types: it states the numbers of variants and the order of fields explicitly. The code lists
//! all fields of each variant, so the compiler requires a decision about every new one:
//!
//! - A new variant gets the next free number.
//! - A new field of an old variant is written only if its value differs from the one that all
//!   earlier runs had implicitly.
//! - A new variant hashes data, not sentences. The texts of old variants can never be reworded. The
//!   data beside such a text says the same, and is left out.
//!
//! Integers are LEB128 (signed ones in zigzag order). Text and lists begin with their length, and
//! an option with 0 or 1. This is how postcard encoded the types when the first digests were
//! recorded.

use clustersim_objects::{Key, Phase};
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::{Address, Hindrance, Member, NodeId, Replica, Server};

use super::Entry;

/// Appends the bytes of a fact to `bytes`.
pub fn write(entry: &Entry, bytes: &mut Vec<u8>) {
    let Entry { id, at, cause, fact: Fact { subject, what: happened, detail: _ } } = entry;
    let mut out = Writer(bytes);
    out.number(id.get()).number(at.nanos());
    out.option(cause.as_ref(), |out, cause| {
        out.number(cause.get());
    });
    out.subject(subject);
    what(&mut out, happened);
}

struct Writer<'b>(&'b mut Vec<u8>);

impl Writer<'_> {
    fn number(&mut self, number: impl Into<u64>) -> &mut Self {
        let mut rest = number.into();
        while rest >= 0x80 {
            self.0.push(rest as u8 | 0x80);
            rest >>= 7;
        }
        self.0.push(rest as u8);
        self
    }

    fn signed(&mut self, number: impl Into<i64>) -> &mut Self {
        let number = number.into();
        self.number(((number << 1) ^ (number >> 63)) as u64)
    }

    fn flag(&mut self, flag: bool) -> &mut Self {
        self.0.push(u8::from(flag));
        self
    }

    fn text(&mut self, text: &str) -> &mut Self {
        self.number(text.len() as u64);
        self.0.extend_from_slice(text.as_bytes());
        self
    }

    fn option<T>(&mut self, value: Option<T>, write: impl FnOnce(&mut Self, T)) -> &mut Self {
        self.flag(value.is_some());
        if let Some(value) = value {
            write(self, value);
        }
        self
    }

    fn list<T>(&mut self, items: &[T], mut write: impl FnMut(&mut Self, &T)) -> &mut Self {
        self.number(items.len() as u64);
        for item in items {
            write(self, item);
        }
        self
    }

    fn key(&mut self, key: &Key) -> &mut Self {
        self.text(key.path())
    }

    fn members(&mut self, members: &[Member]) -> &mut Self {
        self.list(members, |out, member| {
            out.number(member.0);
        })
    }

    fn subject(&mut self, subject: &Subject) -> &mut Self {
        match subject {
            Subject::Object(key) => self.number(0u8).key(key),
            Subject::Actor(address) => self.number(1u8).address(*address),
            Subject::Place(name) => self.number(2u8).text(name),
            Subject::Run => self.number(3u8),
        }
    }

    fn hindrance(&mut self, hindrance: &Hindrance) -> &mut Self {
        match hindrance {
            // `error` only explains the name.
            Hindrance::InvalidImageName { image, error: _ } => self.number(0u8).text(image),
            Hindrance::ImageNeverPulled { image } => self.number(1u8).text(image),
            Hindrance::RunsAsRoot => self.number(2u8),
            Hindrance::MemoryLimitTooLow { limit } => self.number(3u8).text(limit),
            Hindrance::ReadinessGate { gate } => self.number(4u8).text(gate),
            Hindrance::ProbeTimedOut { waiting } => self.number(5u8).number(*waiting),
            Hindrance::ProbeRefused => self.number(6u8),
            Hindrance::CpuLimit { limit_milli, needs, takes } => {
                self.number(7u8).number(*limit_milli).number(needs.nanos()).number(takes.nanos())
            }
            Hindrance::BusyNode { starts } => self.number(8u8).number(*starts),
            Hindrance::DiskFull => self.number(9u8),
            Hindrance::PostStartFailed => self.number(10u8),
            Hindrance::NoListener { port } => self.number(11u8).number(u32::from(*port)),
            Hindrance::UndeclaredPort { port } => self.number(12u8).number(u32::from(*port)),
            Hindrance::SlowAnswer { takes, timeout } => self.number(13u8).number(takes.nanos()).number(timeout.nanos()),
            Hindrance::ProbeCannotStart => self.number(14u8),
            Hindrance::Mount { hangs } => self.number(15u8).number(u8::from(*hangs)),
            Hindrance::InDump(_) => self.number(16u8),
            Hindrance::Rejected(why) => self.number(17u8).number(u32::from(why.status().unwrap_or(0))),
            Hindrance::ServerEnds(_) => self.number(18u8),
            Hindrance::GitRepoVolume { volume } => self.number(19u8).text(volume),
            Hindrance::LostLease { deadline } => self.number(30u8).number(deadline.nanos()),
            Hindrance::NoAddress => self.number(40u8),
            Hindrance::NoNetworkAgent => self.number(41u8),
            Hindrance::Needs(call) => self.number(61u8).text(&call.path()),
        }
    }

    fn address(&mut self, address: Address) -> &mut Self {
        match address {
            Address::Etcd(Member(number)) => self.number(0u8).number(number),
            Address::Api(Server(number)) => self.number(1u8).number(number),
            Address::Manager(Replica(number)) => self.number(2u8).number(number),
            Address::Scheduler(Replica(number)) => self.number(3u8).number(number),
            Address::Kubelet(NodeId(number)) => self.number(4u8).number(number),
            Address::Proxy => self.number(5u8),
            Address::Operator => self.number(6u8),
            Address::Traffic(number) => self.number(7u8).number(number),
            Address::ApiBalancer => self.number(8u8),
            Address::Service(ip) => self.number(9u8).number(ip.0),
            Address::Pod(ip) => self.number(10u8).number(ip.0),
            Address::EtcdClient(number) => self.number(11u8).number(number),
            Address::Etcdctl => self.number(12u8),
            Address::Outside => self.number(13u8),
            Address::Autoscaler => self.number(14u8),
            Address::ApiClient(number) => self.number(15u8).number(number),
        }
    }
}

const fn phase_number(phase: Phase) -> u8 {
    match phase {
        Phase::Pending => 0,
        Phase::Running => 1,
        Phase::Succeeded => 2,
        Phase::Failed => 3,
    }
}

fn what(out: &mut Writer, what: &What) {
    match what {
        What::FaultInjected { fault, description } => out.number(0u8).number(*fault).text(description),
        What::FaultEnded { fault, description } => out.number(1u8).number(*fault).text(description),
        What::StepBegan { step, description } => out.number(50u8).number(*step).text(description),
        What::StepDone { step, description } => out.number(2u8).number(*step).text(description),
        What::StepFailed { step, error } => out.number(3u8).number(*step).text(error),
        What::Started => out.number(4u8),
        What::Stopped => out.number(5u8),
        What::Silent { of, since } => out.number(6u8).subject(of).number(since.nanos()),
        What::RefusedToStart { reason } => out.number(7u8).text(reason),
        What::BecameFollower { term } => out.number(8u8).number(term.get()),
        What::BecameCandidate { term } => out.number(9u8).number(term.get()),
        What::BecameLeader { term } => out.number(10u8).number(term.get()),
        What::Committed { revision, index, by } => {
            out.number(11u8).number(revision.get()).number(index.get()).number(by.0)
        }
        What::Compacted { revision } => out.number(12u8).number(revision.get()),
        What::Leading => out.number(13u8),
        What::StoppedLeading => out.number(14u8),
        What::Created { revision, uid, owner } => {
            out.number(15u8).number(revision.get()).text(uid).option(owner.as_ref(), |out, owner| {
                out.key(owner);
            })
        }
        What::Changed { revision, text } => out.number(16u8).number(revision.get()).text(text),
        What::DeletionMarked { revision, grace_seconds } => {
            out.number(17u8).number(revision.get()).number(*grace_seconds)
        }
        What::Removed { revision } => out.number(18u8).number(revision.get()),
        What::PodBound { revision, node } => out.number(19u8).number(revision.get()).text(node),
        What::PodPhase { revision, phase, reason } => {
            out.number(20u8).number(revision.get()).number(phase_number(*phase)).text(reason)
        }
        What::PodReady { revision, ready, reason } => out.number(21u8).number(revision.get()).flag(*ready).text(reason),
        What::NodeReady { revision, status, reason } => {
            out.number(22u8).number(revision.get()).text(status).text(reason)
        }
        What::Tainted { revision, taint } => out.number(23u8).number(revision.get()).text(taint),
        What::Untainted { revision, taint } => out.number(24u8).number(revision.get()).text(taint),
        What::Endpoints { revision, ready, total } => {
            out.number(25u8).number(revision.get()).number(*ready).number(*total)
        }
        What::Replicas { revision, wanted, current, ready, available } => {
            out.number(26u8).number(revision.get()).number(*wanted).number(*current).number(*ready).number(*available)
        }
        What::Unschedulable { message } => out.number(27u8).text(message),
        What::Pulled { image } => out.number(28u8).text(image),
        What::PullFailed { image, error } => out.number(29u8).text(image).text(error),
        What::ContainerStarted { container, attempt } => out.number(30u8).text(container).number(*attempt),
        // `out_of_memory` only explains the exit code.
        What::ContainerExited { container, code, out_of_memory: _ } => out.number(31u8).text(container).signed(*code),
        What::ProbeFailed { container, probe } => out.number(32u8).text(container).text(probe),
        What::Starved { lack, by } => out.number(140u8).number(*lack as u8).text(by.namespace()).text(by.name()),
        What::Relieved => out.number(141u8),
        What::Strained(strain) => out.number(150u8).text(&serde_json::to_string(strain).expect("a fact has no maps")),
        What::Eased { since } => out.number(151u8).number(since.nanos()),
        What::Hindered { container, by } => out.number(70u8).text(container).hindrance(by),
        // The names in these facts are as fixed as those in saved records.
        What::Scaling(scaling) => out.number(80u8).text(&serde_json::to_string(scaling).expect("a fact has no maps")),
        What::Queueing(queueing) => {
            out.number(160u8).text(&serde_json::to_string(queueing).expect("a fact has no maps"))
        }
        What::Decided { text } => out.number(33u8).text(text),
        What::Autoscaled { metric, current, target, replicas, wanted, limited_by } => {
            out.number(40u8).text(metric).text(current).text(target);
            out.number(*replicas).number(*wanted).text(limited_by)
        }
        What::Traffic { until, sent, ok, refused, reset, timeout, p50, p99 } => {
            out.number(34u8).number(until.nanos());
            for count in [sent, ok, refused, reset, timeout] {
                out.number(*count);
            }
            out.number(p50.nanos()).number(p99.nanos())
        }
        What::TrafficSpan(span) => {
            out.number(90u8).number(span.from.nanos()).number(span.until.nanos()).number(span.ok);
            out.number(span.p50.nanos()).number(span.p99.nanos())
        }
        What::ResponseTimes { until, sent, retries, times } => {
            let buckets: Vec<(u16, u64)> = times.buckets().collect();
            out.number(60u8).number(until.nanos()).number(*sent).number(*retries).list(
                &buckets,
                |out, (size, count)| {
                    out.number(*size).number(*count);
                },
            )
        }
        What::Calls(calls) => {
            out.number(61u8).text(&calls.hop.callee_name()).number(calls.since.nanos()).number(calls.until.nanos());
            out.number(calls.sent).number(calls.ok).number(calls.retries).number(calls.mean.nanos())
        }
        What::Membership { voters, outgoing, learners } => {
            out.number(35u8).members(voters).members(outgoing).members(learners)
        }
        What::LeftCluster => out.number(36u8),
        What::EtcdOperations { until, sent, ok, failed, unknown, p50, p99 } => {
            out.number(37u8).number(until.nanos());
            for count in [sent, ok, failed, unknown] {
                out.number(*count);
            }
            out.number(p50.nanos()).number(p99.nanos())
        }
        What::Nominated { node, victims } => out.number(38u8).text(node).list(victims, |out, victim| {
            out.key(victim);
        }),
        What::Considered { nodes, feasible, rejected, plugins, best } => out
            .number(39u8)
            .number(*nodes)
            .number(*feasible)
            .list(rejected, |out, (plugin, reason, nodes)| {
                out.text(plugin).text(reason).number(*nodes);
            })
            .list(plugins, |out, plugin| {
                out.text(plugin);
            })
            .list(best, |out, (node, scores)| {
                out.text(node).list(scores, |out, score| {
                    out.signed(*score);
                });
            }),
        What::LoadChanged { before_milli, rate_milli } => out.number(95u8).number(*before_milli).number(*rate_milli),
        What::JobFinished { revision, succeeded, reason } => {
            out.number(41u8).number(revision.get()).flag(*succeeded).text(reason)
        }
    };
}
