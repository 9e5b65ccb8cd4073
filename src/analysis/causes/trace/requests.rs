//! Follows a failed request to the state that made it fail.

use clustersim_base::{Duration, Name, SortedSet, Time};
use clustersim_objects::service::selects;
use clustersim_objects::{Key, Kind, Object};
use clustersim_protocol::wire::calls::FailedCall;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::Setback;
use clustersim_simulator::engine::plan::Impact;
use clustersim_simulator::engine::record::Entry;

use super::{Link, Pod, Tracer, Workload, faults};
use crate::model::service_of;
use crate::origin::Source;

/// An overload that returns within this time is still the same one.
pub(super) const PAUSE: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct Service<'r> {
    /// The facts after which it had fewer endpoints, or no reason to get new ones.
    losses: Vec<usize>,
    /// The workloads whose pods it has lost.
    workloads: SortedSet<&'r Key>,
    has_answered: bool,
    /// The change after which its proxies refuse all requests although it has ready endpoints.
    broken: Link,
    /// The latest overload, and its cause.
    overload: Option<(Time, Link)>,
    /// Its latest removal, and whether it has not been created again since.
    pub removed: Link,
    pub is_gone: bool,
    /// The latest change of its load.
    pub load: Link,
}

impl Service<'_> {
    pub fn remove(&mut self, at: usize) {
        (self.removed, self.is_gone) = (Some(at), true);
        self.losses.push(at);
    }
}

impl<'r> Tracer<'r> {
    fn is_of_slice(&self, fact: usize) -> bool {
        matches!(&self.entry(fact).fact.subject, Subject::Object(key) if key.kind() == Kind::EndpointSlice)
    }

    pub(super) fn of_endpoints(&mut self, at: usize, key: &'r Key, pods: &[Key], recorded: Link) -> Link {
        let pods = || pods.iter().filter_map(|pod| Some(&self.pods[*self.pod_of_key.get(pod)?]));
        let service = self.services.entry(key).or_default();
        service.workloads.extend(pods().filter_map(|pod| pod.owner));
        service.losses.push(at);
        // The slices of a Service go with it, even if another one has its name by now.
        let is_removed = service.is_gone || matches!(self.record.facts[at].fact.what, What::Removed { .. });
        let lost = pods().filter(|pod| !pod.serves).filter_map(|pod| pod.lost).max();
        let last = service.removed.filter(|_| is_removed).max(lost.filter(|_| !service.is_gone));
        self.settle(recorded, &[last])
    }

    /// From now on, this fact is why a Service of the workload stays without endpoints, unless one
    /// of its workloads has some of the `pods`.
    pub(super) fn stays_without_pods(&mut self, at: usize, workload: &Key, pods: &dyn Fn(&Workload) -> u64) {
        let is_empty = |key: &&Key| self.workloads.get(*key).is_none_or(|it| pods(it) == 0);
        for (key, service) in self.services.iter_mut().filter(|(_, it)| !it.is_gone) {
            // Until a Service has lost a pod, only its name tells its workload.
            let is_named = key.namespace() == workload.namespace() && key.name() == workload.name();
            if service.workloads.contains(workload) || (service.workloads.is_empty() && is_named) {
                service.losses.extend(service.workloads.iter().chain([&workload]).all(is_empty).then_some(at));
            }
        }
    }

    /// The latest loss of a pod or an endpoint of a Service.
    pub(super) fn loss_behind(&self, service: &Key) -> Link {
        let of_pods =
            self.workloads.iter().filter_map(|(key, it)| it.lost.filter(|_| self.selects(service, key))).max();
        of_pods.max(self.services.get(service).and_then(|it| it.losses.last().copied()))
    }

    pub(super) fn of_requests(&mut self, at: usize, entry: &'r Entry, recorded: Link) -> Link {
        let (key, until, sent, ok) = match &entry.fact.what {
            What::Traffic { until, sent, ok, .. } => (service_of(self.record, entry), *until, sent, ok),
            What::Calls(calls) => (calls.hop.callee.service(), calls.until, &calls.sent, &calls.ok),
            _ => return recorded,
        };
        let service = key.map(|key| self.services.entry(key).or_default());
        let load = service.as_ref().and_then(|service| service.load);
        if let Some(service) = service.filter(|_| *ok > 0) {
            (service.has_answered, service.broken) = (true, None);
        }
        match (entry.fact.setback(), key) {
            _ if sent == ok => recorded,
            (Some(Setback::Call(call)), _) => {
                // More requests to the entry are more calls.
                if let Some(deepest) = call.deepest().and_then(|hop| hop.callee.service()) {
                    let deepest = self.services.entry(deepest).or_default();
                    deepest.load = deepest.load.max(load);
                }
                self.of_call(at, call, until, recorded).or_else(|| self.of_unknown_host(call))
            }
            (setback, Some(key)) => self.of_setback(at, (key, setback), until, recorded),
            (_, None) => recorded,
        }
    }

    /// The change of its template after which a workload calls a host that does not exist.
    fn of_unknown_host(&self, call: &FailedCall) -> Link {
        let hop = call.deepest().filter(|_| call.setback == Setback::UnknownHost)?;
        let is_caller = |key: &Key| *key.namespace() == *hop.namespace && *key.name() == *hop.caller;
        let templates = self.workloads.iter().filter(|(key, _)| is_caller(key)).filter_map(|(_, it)| it.template);
        templates.max().filter(|it| self.source(Some(*it)) != Source::Unknown)
    }

    /// The need for whose lack a container has exited. The exit has only the cause of that lack.
    pub(super) fn need_behind(&self, pod: usize, exit: &Entry, recorded: Link) -> Link {
        let (need, pod) = (*self.unmet_needs.get(&pod)?, &self.pods[pod]);
        let is_same = self.entry(need).cause == exit.cause || recorded.is_some_and(|it| self.is_of_slice(it));
        let is_of_this_run = pod.deleted.is_none() && pod.exit < Some(need);
        (is_same && is_of_this_run).then_some(need)
    }

    /// A chain of calls has the cause of its deepest call.
    pub(super) fn of_call(&mut self, at: usize, call: &'r FailedCall, until: Time, recorded: Link) -> Link {
        if let Some(blockage) = call.setback.blockage() {
            return self.of_blockage(at, blockage, until, recorded);
        }
        let Some(key) = call.deepest().and_then(|hop| hop.callee.service()) else { return recorded };
        self.services.entry(key).or_default();
        self.of_setback(at, (key, Some(&call.setback)), until, recorded)
    }

    /// Why the requests to a Service have failed that were sent in the second before `until`.
    pub(super) fn of_setback(
        &mut self,
        at: usize,
        (key, setback): (&'r Key, Option<&'r Setback>),
        until: Time,
        recorded: Link,
    ) -> Link {
        let is_empty = |it: usize| matches!(self.entry(it).fact.what, What::Endpoints { ready: 0, .. });
        match setback {
            Some(Setback::Blocked(blockage)) => self.of_blockage(at, blockage, until, recorded),
            Some(Setback::NoEndpoint) => self.of_outage(key, until, recorded),
            // Real runs and old records have no setbacks.
            None if recorded.is_some_and(is_empty) => self.of_outage(key, until, recorded),
            None
            | Some(Setback::Call(_) | Setback::UnknownHost | Setback::TooManyCalls | Setback::ExpiredCertificate) => {
                recorded
            }
            Some(_) if self.is_fault(recorded) => recorded,
            Some(Setback::NotListening { pod }) => {
                let Some(&number) = self.pod_of_uid.get(pod) else { return recorded };
                let pod = &self.pods[number];
                // After a reboot, the containers start again without an exit.
                let started = pod.starts.iter().map(|(_, start)| *start).max();
                let boot = self.nodes.get(pod.node).and_then(|node| node.started);
                let boot = boot.filter(|it| *it > pod.created && Some(*it) < started);
                let created = Some(pod.created).filter(|it| self.source(Some(*it)) != Source::Unknown);
                // A starved node reports an exit late, and one without its kubelet not at all.
                let need = || self.need_behind(number, self.entry(at), recorded);
                pod.exit.max(boot).or(pod.deleted).or(created).or_else(need)
            }
            Some(Setback::Errors { .. } | Setback::Slow { .. }) if self.source(recorded) != Source::Unknown => recorded,
            Some(Setback::Errors { pod } | Setback::Slow { pod }) => self.of_release(pod).or(recorded),
            Some(Setback::QueueFull | Setback::TimedOut { is_busy: true, .. }) => self.of_overload(key, at, recorded),
            Some(Setback::TimedOut { pod, from, .. }) => {
                recorded.filter(|it| !self.is_of_slice(*it)).or(self.delay_on_way(at, until, pod, from))
            }
        }
    }

    /// The change that has brought the release of a pod that is slow or fails.
    fn of_release(&mut self, uid: &Name) -> Link {
        let pod = &self.pods[*self.pod_of_uid.get(uid)?];
        let template = pod.template.filter(|it| self.source(Some(*it)) != Source::Unknown)?;
        let workload = pod.owner.and_then(|owner| self.workloads.get_mut(owner));
        Some(workload.map_or(template, |workload| workload.first_failing(template)))
    }

    /// The fault that delays requests from the machine `from` to the pod with this `uid`.
    fn delay_on_way(&self, at: usize, until: Time, uid: &Name, from: &str) -> Link {
        let node = self.pod_of_uid.get(uid).map_or("", |pod| self.pods[*pod].node);
        let time = until - Duration::from_secs(1)..=self.entry(at).at;
        self.fault(faults::of_machines(self.record, time, Some(Impact::DelaysPackets), &[node, from]))
    }

    /// Why the client's proxy had no endpoint. It may not have seen the latest changes.
    fn of_outage(&mut self, key: &'r Key, until: Time, recorded: Link) -> Link {
        let (service, seen) = (&self.services[key], recorded.filter(|it| self.is_of_slice(*it)));
        let is_seen =
            |it: &usize| self.entry(*it).at <= until && !(self.is_of_slice(*it) && seen.is_some_and(|seen| seen < *it));
        let loss = service.losses.iter().copied().rfind(is_seen);
        // A change of the ports takes no endpoint away, so no loss explains it.
        let is_broken = |change: &usize| {
            seen.is_none()
                && self.is_requested(recorded, loss)
                && loss.map_or(service.has_answered, |loss| self.is_made_up(loss, *change))
        };
        let broken = service.broken.or_else(|| recorded.filter(is_broken));
        let cause = broken.or(loss).or(recorded.filter(|_| service.has_answered));
        // When a slice goes, a proxy still names the last write to any slice of the Service.
        let is_removal = |it: &usize| {
            let loss = self.entry(*it);
            matches!(loss.fact.what, What::Removed { .. }) && loss.at <= until && seen.is_some_and(|seen| seen < *it)
        };
        let is_open = service.has_answered && self.source(cause) == Source::Unknown;
        let removal = if is_open { service.losses.iter().copied().rfind(is_removal) } else { None };
        let deletion = if is_open && loss.is_none() { self.deletion_of_serving_pod(key) } else { None };
        self.services.entry(key).or_default().broken = broken;
        removal.or(deletion).or(cause)
    }

    /// The latest deletion of a pod of this Service that has been ready. If the EndpointSlices show
    /// that only after the deletion, the pod answers as a terminating endpoint, and its end is no
    /// loss of a ready one.
    fn deletion_of_serving_pod(&self, service: &Key) -> Link {
        let is_selected = |pod: &&Pod| pod.owner.is_some_and(|owner| self.selects(service, owner));
        let serving = self.pods.iter().filter(|pod| pod.deleted.is_some() && pod.ready.is_some());
        serving.filter(is_selected).filter_map(|pod| pod.deleted).max()
    }

    /// Whether the slice that had this loss has ready endpoints at a later fact.
    fn is_made_up(&self, loss: usize, later: usize) -> bool {
        let slice = &self.entry(loss).fact.subject;
        let mut facts = (loss..later).rev().map(|it| &self.entry(it).fact);
        let last = facts.find(|fact| fact.subject == *slice);
        last.is_some_and(|fact| matches!(fact.what, What::Endpoints { ready: 1.., .. }))
    }

    /// The last change that gave each pod more requests before the overload began. The host names
    /// a cause only if the Service has fewer pods than it had.
    fn of_overload(&mut self, key: &'r Key, at: usize, recorded: Link) -> Link {
        let (now, service) = (self.entry(at).at, &self.services[key]);
        let lost = recorded.and_then(|it| if self.is_of_slice(it) { service.losses.last().copied() } else { Some(it) });
        let rise = service.load.filter(|it| is_rise(self.entry(*it)));
        let cause = match service.overload {
            Some((last, cause)) if now <= last + PAUSE => cause.max(rise),
            _ => lost.max(rise),
        };
        self.services.entry(key).or_default().overload = Some((now, cause));
        cause
    }

    /// Why a probe has found the queue of a pod full, which was created with the fact `created`.
    pub(super) fn of_full_queue(&self, workload: &Key, created: usize, recorded: Link) -> Link {
        if self.is_fault(recorded) && recorded > Some(created) {
            return recorded;
        }
        let rise = self.load_of(workload).filter(|it| is_rise(self.entry(*it)));
        recorded.filter(|it| self.is_of_slice(*it)).max(rise)
    }

    /// The latest change of the load on a Service that selects the pods of this workload.
    pub(super) fn load_of(&self, workload: &Key) -> Link {
        self.services.iter().filter_map(|(key, it)| it.load.filter(|_| self.selects(key, workload))).max()
    }

    pub(super) fn selects(&self, key: &Key, workload: &Key) -> bool {
        let (service, labels) =
            (self.object(key).and_then(Object::as_service), self.object(workload).and_then(Object::pod_labels));
        key.namespace() == workload.namespace()
            && service.zip(labels).is_some_and(|(it, labels)| selects(&it.spec.selector, labels))
    }

    /// The namespace and name of the Service or workload, if the fact reports its overload.
    pub(super) fn overloaded(&self, entry: &'r Entry) -> Option<(&'r str, &'r str)> {
        let key = match (&entry.fact.subject, &entry.fact.what) {
            (_, What::Traffic { .. } | What::Hindered { .. }) if Source::of(&entry.fact) != Source::Load => {
                return None;
            }
            (_, What::Traffic { .. }) => service_of(self.record, entry)?,
            (Subject::Object(pod), What::Hindered { .. }) => self.pods[*self.pod_of_key.get(pod)?].owner.unwrap_or(pod),
            _ => return None,
        };
        Some((key.namespace(), key.name()))
    }
}

pub(super) fn is_rise(entry: &Entry) -> bool {
    matches!(entry.fact.what, What::LoadChanged { before_milli, rate_milli } if rate_milli > before_milli)
}
