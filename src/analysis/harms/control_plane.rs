//! Measures the times in which etcd, the controller manager or the scheduler could not work.

use crate::availability::SLOW;
use crate::causes::{chain, of_control_plane};
use crate::metrics::HarmKind;
use crate::model::Model;
use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::plan::Impact;
use clustersim_simulator::engine::record::FaultInfo;
use clustersim_simulator::engine::record::{Role, Sample};

use super::Measure;
use super::measures::{BRIEF, Measures};
use HarmKind::*;

pub const ETCD: &str = "etcd";
pub const CONTROLLER_MANAGER: &str = "the controller manager";
pub const SCHEDULER: &str = "the scheduler";

/// A standby may have to give up its connection to a lost API server, and then waits for the Lease.
const FAILOVER: Duration = Duration::from_secs(90);

/// The position of the fact that begins the fault of the control plane at about this time.
pub(super) fn fault_near(model: &Model, at: Time) -> Option<usize> {
    beginning(model, of_control_plane(model.record, at - BRIEF..=at + Duration::from_secs(1))?)
}

/// The position of the fact that begins the fault with this number.
pub(super) fn beginning(model: &Model, number: usize) -> Option<usize> {
    model.fault_facts.get(number).copied()
}

/// Whether a fault stops a process without ending it.
fn suspends(model: &Model, fault: &FaultInfo, process: Address) -> bool {
    let machine = model.record.inventory.processes.iter().find(|(other, _)| *other == process).map(|(_, name)| name);
    fault.variant.has(Impact::Suspends)
        && fault.targets.iter().any(|target| Some(target) == machine || **target == *process.to_string())
}

/// When a leader last worked whose loss this fact shows.
fn last_worked(model: &Model, fact: usize) -> Time {
    let entry = &model.record.facts[fact];
    let silence = chain(model.record, entry).take(2).find_map(|cause| match cause.fact.what {
        What::Silent { since, .. } => Some(cause.at - since),
        _ => None,
    });
    let fault = model.fault_of(fact).and_then(|number| model.faults().get(number)).map(|fault| fault.at);
    silence.max(fault.filter(|at| entry.at.since(*at) <= SLOW)).unwrap_or(entry.at)
}

/// Whether the remaining machines have got a leader in the usual time, after others were lost.
fn is_failover(model: &Model, fact: usize, from: Time, until: Time) -> bool {
    let fault = model.fault_of(fact).and_then(|number| model.faults().get(number));
    until.since(from) <= FAILOVER
        && fault.is_some_and(|it| it.variant.has(Impact::StopsMachine) && until < it.end(Time::NEVER))
}

impl Measures {
    pub(super) fn control_plane(&mut self, model: &Model) {
        let leaderless = self.sampled(model, LeaderlessSeconds, ETCD, |sample| !has_leader(sample));
        leaderless.is_harm = leaderless.amount.value >= BRIEF.as_secs_f64();
        for period in &mut leaderless.periods {
            period.is_harm = period.amount.value >= BRIEF.as_secs_f64();
        }
        self.sampled(model, FullSeconds, "", |sample| sample.etcd.iter().any(|member| member.no_space));
        let facts = model.record.notable_facts();
        let elections = facts.filter(|(_, entry)| matches!(entry.fact.what, What::BecameLeader { .. }));
        let later = Vec::from_iter(elections.skip(1).map(|(position, _)| position));
        self.count(LeaderChanges, "", later.len() as f64).shown_by(model, later.first().copied()).is_harm =
            later.len() > 1;
        self.without_leader(model, CONTROLLER_MANAGER, |it| matches!(it, Address::Manager(_)));
        self.without_leader(model, SCHEDULER, |it| matches!(it, Address::Scheduler(_)));
    }

    /// Counts the seconds with such samples, after etcd's first election.
    fn sampled(&mut self, model: &Model, kind: HarmKind, subject: &str, is_bad: fn(&Sample) -> bool) -> &mut Measure {
        let samples = model.record.samples.windows(2).skip_while(|pair| !has_leader(&pair[0]));
        let bad = Vec::from_iter(samples.filter(|pair| is_bad(&pair[1]) && pair[1].at > self.scope.since));
        let measure =
            self.count(kind, subject, bad.iter().map(|pair| pair[1].at.since(pair[0].at).as_secs_f64()).sum());
        measure.from = bad.first().map(|pair| pair[1].at);
        measure.lasts = model.record.samples.last().is_some_and(is_bad);
        for pairs in bad.chunk_by(|one, next| one[1].at == next[0].at) {
            let fact = (kind == LeaderlessSeconds).then(|| fault_near(model, pairs[0][1].at)).flatten();
            let period = measure.add_period(pairs[0][0].at, pairs[pairs.len() - 1][1].at, fact);
            period.from = Some(pairs[0][1].at);
        }
        measure.fact = measure.periods.first().and_then(|period| period.fact);
        if let Some(last) = measure.periods.last_mut() {
            last.lasts = measure.lasts;
        }
        measure
    }

    fn without_leader(&mut self, model: &Model, name: &str, belongs: fn(&Address) -> bool) {
        // Each gap has its beginning, its end as far as known, and its fact.
        let mut gaps: Vec<(Time, Time, usize)> = Vec::new();
        let mut leader = None;
        for (fact, entry) in model.record.notable_facts() {
            let actor = if let Subject::Actor(address) = entry.fact.subject { Some(address) } else { None };
            match entry.fact.what {
                What::Leading if actor.as_ref().is_some_and(belongs) => {
                    // A leader that has not stopped was unable to renew its Lease.
                    if std::mem::replace(&mut leader, actor).is_some() {
                        gaps.push((last_worked(model, fact), entry.at, fact));
                    }
                    for (_, until, _) in &mut gaps {
                        *until = entry.at.min(*until);
                    }
                }
                What::Stopped | What::StoppedLeading if actor.is_some() && leader == actor => {
                    leader = None;
                    gaps.push((last_worked(model, fact), Time::NEVER, fact));
                }
                What::FaultInjected { fault, .. } => {
                    let fault = model.faults().get(model.fault_order(fault));
                    let suspension = fault.filter(|fault| leader.is_some_and(|leader| suspends(model, fault, leader)));
                    gaps.extend(suspension.map(|fault| (fault.at, fault.end(Time::NEVER), fact)));
                }
                _ => {}
            }
        }
        let mut counted = self.scope.since;
        for (from, until, fact) in gaps {
            if until > counted {
                let seconds = until.min(model.end).since(from.max(counted)).as_secs_f64();
                let measure = self.count(LeaderlessSeconds, name, seconds).shown_by(model, Some(fact));
                measure.lasts = until > model.end;
                let period = measure.add_period(from.max(counted), until.min(model.end), Some(fact));
                period.lasts = until > model.end;
                period.is_dip = is_failover(model, fact, from, until);
                measure.is_dip = measure.periods.iter().all(|period| period.is_dip);
                counted = until;
            }
        }
    }
}

fn has_leader(sample: &Sample) -> bool {
    sample.etcd.iter().any(|member| member.role == Role::Leader)
}
