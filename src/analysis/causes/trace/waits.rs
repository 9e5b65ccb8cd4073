//! Finds the cause of a wait. A queue passes no cause on: a request or a probe waits behind others,
//! which wait for a callee. So a wait that has no cause of its own gets one from its application,
//! which is all workloads and Services that calls connect. The first of these counts:
//!
//! 1. none, if the same workload has lately failed in this way by itself;
//! 2. the cause of the application's latest wait, or a release since it has recovered from that;
//! 3. a fault that delays one of its pods or outside hosts;
//! 4. the latest loss or release of its pods, removal of a Service, or rise of its load. An old
//!    release counts only if it still runs, and has caused the last wait at the same place.

use std::cell::OnceCell;

use clustersim_base::{Duration, Map, SortedSet, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::Hindrance;
use clustersim_protocol::wire::blockage::Blockage;
use clustersim_protocol::wire::calls::{Callee, Hop};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::Setback;
use clustersim_simulator::engine::record::Entry;

use super::requests::{PAUSE, is_rise};
use super::{Link, Tracer, faults};
use crate::model::service_of;
use crate::origin::Source;

/// Queues and timeouts carry a trouble on for about this long.
const AFTERMATH: Duration = Duration::from_secs(30);
/// For this time, a workload that has failed by itself is expected to do so again.
const HABIT: Duration = Duration::from_secs(120);

/// The namespace and name of a workload or a Service. An outside host has no namespace.
type Member<'r> = (&'r str, &'r str);

fn member(key: &Key) -> Member<'_> {
    (key.namespace(), key.name())
}

fn callee(hop: &Hop) -> Member<'_> {
    match &hop.callee {
        Callee::Service(key) => member(key),
        Callee::External(host) => ("", host),
        Callee::Container(_) => (&hop.namespace, &hop.caller),
    }
}

/// Leads from each member towards the one that stands for its application.
#[derive(Default)]
struct Applications<'r>(Map<Member<'r>, Member<'r>>);

impl<'r> Applications<'r> {
    fn of(&self, mut member: Member<'r>) -> Member<'r> {
        while let Some(next) = self.0.get(&member) {
            member = *next;
        }
        member
    }

    fn join(&mut self, one: Member<'r>, other: Member<'r>) {
        let one = self.of(one);
        let other = self.of(other);
        if one != other {
            self.0.insert(one.max(other), one.min(other));
        }
    }
}

#[derive(Default)]
pub(super) struct Waits<'r> {
    applications: OnceCell<Applications<'r>>,
    /// The time and the cause of the latest wait at each member.
    latest: Map<Member<'r>, (Time, usize)>,
    /// When each member last had a wait without a cause.
    by_itself: Map<Member<'r>, Time>,
}

/// Whether a request has failed for lack of time or room.
fn is_wait(setback: &Setback) -> bool {
    matches!(
        setback.blockage(),
        Some(
            Blockage::NoTarget { .. }
                | Blockage::NoLocalEndpoint { lag: Some(_), .. }
                | Blockage::TableFull { .. }
                | Blockage::NoLocalPort { .. }
        )
    ) || matches!(
        setback.innermost(),
        Setback::QueueFull | Setback::TooManyCalls | Setback::TimedOut { .. } | Setback::Slow { .. }
    )
}

impl<'r> Tracer<'r> {
    /// Replaces the `cause` of a wait if it leads to no origin.
    pub(super) fn or_of_wait(&mut self, entry: &'r Entry, cause: Link, recorded: Link) -> Link {
        let Some((place, setback)) = self.place_of_failure(entry) else { return cause };
        if let Some(known) = cause
            && self.source(cause) != Source::Unknown
        {
            // A connection that is dropped on its way keeps its caller waiting too.
            if is_wait(setback) || setback.blockage().is_some() {
                self.waits.latest.insert(place, (entry.at, known));
            }
            return cause;
        } else if !is_wait(setback) {
            return cause;
        }
        let is_habit = self.waits.by_itself.get(&place).is_some_and(|last| entry.at <= *last + HABIT);
        let found = if is_habit { None } else { self.of_application(place, setback, entry.at, recorded) };
        match found {
            Some(found) => _ = self.waits.latest.insert(place, (entry.at, found)),
            None => _ = self.waits.by_itself.insert(place, entry.at),
        }
        found.or(cause)
    }

    /// The member at which a request, a call or a probe has failed, and how.
    fn place_of_failure(&self, entry: &'r Entry) -> Option<(Member<'r>, &'r Setback)> {
        let call = match (&entry.fact.what, &entry.fact.subject) {
            (
                What::Hindered { by: Hindrance::ProbeTimedOut { .. } | Hindrance::ProbeRefused, .. },
                Subject::Object(pod),
            ) => {
                let owner = self.pods[*self.pod_of_key.get(pod)?].owner;
                return Some((member(owner.unwrap_or(pod)), &Setback::QueueFull));
            }
            (What::Hindered { by: Hindrance::Needs(call), .. }, _) => call,
            (what, _) => match (entry.fact.setback()?, what) {
                (Setback::Call(call), _) => call,
                (setback, What::Calls(calls)) => return Some((callee(&calls.hop), setback)),
                (setback, _) => return Some((member(service_of(self.record, entry)?), setback)),
            },
        };
        Some((callee(call.deepest()?), &call.setback))
    }

    fn of_application(&self, place: Member<'r>, setback: &Setback, now: Time, recorded: Link) -> Link {
        let applications = self.waits.applications.get_or_init(|| self.applications());
        let own = applications.of(place);
        let belongs = |other: Member<'r>| applications.of(other) == own;
        let is_known = |fact: &usize| self.source(Some(*fact)) != Source::Unknown;

        let waits = self.waits.latest.iter().filter(|(other, (at, _))| now <= *at + AFTERMATH && belongs(**other));
        if let Some((last, cause)) = waits.map(|(_, latest)| *latest).max() {
            let has_recovered = last + PAUSE < now && self.is_of_ended_fault(cause, now);
            if !has_recovered {
                return Some(cause);
            }
            let workloads = self.workloads.iter().filter(|(key, _)| belongs(member(key)));
            let release = workloads.filter_map(|(_, workload)| workload.template).filter(is_known).max();
            return release.filter(|release| self.entry(*release).at > last).or(Some(cause));
        }

        let mut places: SortedSet<&str> =
            applications.0.keys().chain([&own]).filter(|other| belongs(**other)).map(|(_, name)| *name).collect();
        let pods = self
            .pods
            .iter()
            .filter(|pod| pod.deleted.is_none() && pod.owner.is_some_and(|owner| belongs(member(owner))));
        places.extend(pods.map(|pod| pod.node));
        let fault = self.fault(faults::of_delay(self.record, now - AFTERMATH..=now, &|target| places.contains(target)));

        let mut changes = Vec::from_iter(recorded.filter(|fact| now <= self.entry(*fact).at + HABIT));
        for (_, workload) in self.workloads.iter().filter(|(key, _)| belongs(member(key))) {
            let is_recent = |fact: &usize| now <= self.entry(*fact).at + HABIT || workload.counts.1 < workload.counts.0;
            changes.extend(workload.lost.into_iter().chain(workload.template).filter(is_recent));
            changes.extend(workload.template.filter(|release| self.has_kept_waiting(place, *release)));
        }
        for (_, service) in self.services.iter().filter(|(key, _)| belongs(member(key))) {
            changes.extend(service.load.filter(|load| is_rise(self.entry(*load))));
            if service.is_gone {
                changes.extend(service.removed);
            }
        }
        if let Some(Blockage::Lookup { service, .. }) = setback.blockage() {
            changes.extend(self.loss_behind(service));
        }
        fault.or(changes.into_iter().filter(is_known).max())
    }

    fn is_of_ended_fault(&self, fact: usize, now: Time) -> bool {
        let Ok(number) = self.faults.binary_search(&self.root(fact)) else { return false };
        self.record.scenario.faults.get(number).is_some_and(|fault| fault.end(Time::NEVER) < now)
    }

    /// Whether the latest wait at a member, however long ago, has the same origin as this fact.
    fn has_kept_waiting(&self, place: Member<'r>, fact: usize) -> bool {
        self.waits.latest.get(&place).is_some_and(|(_, cause)| self.root(*cause) == self.root(fact))
    }

    fn applications(&self) -> Applications<'r> {
        let mut hops = SortedSet::new();
        let mut services = SortedSet::new();
        for entry in &self.record.facts {
            match &entry.fact.what {
                What::Calls(calls) => _ = hops.insert(&calls.hop),
                What::Hindered { by: Hindrance::Needs(call), .. } => hops.extend(&call.hops),
                _ => services.extend(service_of(self.record, entry)),
            }
        }
        let mut applications = Applications::default();
        for hop in hops {
            applications.join((&hop.namespace, &hop.caller), callee(hop));
            services.extend(hop.callee.service());
        }
        for service in services {
            let near = self.workloads.keys().filter(|workload| workload.namespace() == service.namespace());
            for workload in near.filter(|workload| self.selects(service, workload)) {
                applications.join(member(service), member(workload));
            }
        }
        applications
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn callers_of_one_service_are_one_application() {
        let [web, mail, db, other] = ["web", "mail", "db", "other"].map(|name| ("shop", name));
        let mut applications = Applications::default();
        for (caller, callee) in [(web, db), (mail, db), (db, web)] {
            applications.join(caller, callee);
        }
        assert_eq!(applications.of(web), applications.of(mail));
        assert_ne!(applications.of(web), applications.of(other));
    }
}
