//! Finds the harm that the run with the change has and the other one lacks, and smaller dips.

use clustersim_base::words::count;
use clustersim_base::{Duration, Order, Set};
use clustersim_manifest::selection::{missing_port, pod_labels, wanted};
use clustersim_objects::{Key, Kind, Object, Pod};
use clustersim_report::model::path_name;

use super::causes::Explanation;
use crate::answer::{Class, FOR_GOOD, Finding};
use crate::run::gauges::{Dip, Gauge, Level};
use crate::run::state;
use crate::{Comparison, span};

/// A single lost pod ranks below a workload that is down for good, and above any shorter outage.
const LOST_POD: Duration = Duration::from_secs(FOR_GOOD.as_secs() - 1);

/// Whether an amount of trouble is clearly greater with the change. Trouble that both runs have
/// differs a little by chance.
pub(crate) fn is_worse(with: u64, without: u64) -> bool {
    with > without + without / 4
}

/// How long the lowest level lasts, and the whole dip if that is longer.
fn how_long(dip: Dip) -> String {
    let whole = if dip.is_over { format!("for {}", span(dip.lasts)) } else { "until the end".to_owned() };
    let lowest = format!("for {}", span(dip.lowest_lasts));
    if dip.ends_lowest || lowest == whole { whole } else { format!("{lowest} (too few {whole})") }
}

/// For how long nothing is ready, in words and for the ranking.
fn outage(dip: Dip) -> (String, Duration) {
    if dip.is_over { (how_long(dip), dip.lasts) } else { ("any more".to_owned(), FOR_GOOD) }
}

impl Comparison<'_> {
    pub(crate) fn harm(&self) -> Vec<Finding> {
        let (mut found, mut failing) = (Vec::from_iter(self.stopped_control_plane()), Vec::new());
        for pod in self.with.measured.lost_pods.difference(&self.without.lost_pods) {
            let why = self.why_fewer(pod).unwrap_or_else(|| Explanation::new("no controller creates it again"));
            let summary = format!("the pod {} is lost for good", path_name(pod));
            found.push(Finding { outage: LOST_POD, ..Finding::new(Class::LostPod, pod, summary, why).of(pod, &[pod]) });
        }
        // The smallest share of ready pods comes first, and of equal ones those with data.
        let mut gauges: Vec<(&Key, &Gauge)> = self.with.measured.gauges.iter().collect();
        gauges.order_by_key(|(key, it)| {
            (it.last().ready * 100 / it.last().wanted.max(1), key.kind() != Kind::StatefulSet)
        });
        for (key, gauge) in gauges {
            let finding = if key.kind() == Kind::Service {
                let finding = self.without_endpoints(key, gauge).or_else(|| self.without_port(key));
                failing.extend(finding.is_none().then_some(key));
                finding
            } else if key.kind() == Kind::Node {
                None
            } else if key.kind() == Kind::PodDisruptionBudget {
                self.below_budget(key, gauge)
            } else {
                let (missing, outage) = (self.missing(key, gauge), self.without_pods(key, gauge));
                let is_told = missing.as_ref().is_some_and(|it| it.outage > Duration::ZERO);
                let all: Vec<Finding> = missing.into_iter().chain(outage.filter(|_| !is_told)).collect();
                let dip = all.is_empty().then(|| self.below_replicas(key, gauge)).flatten();
                found.extend(all);
                dip
            };
            found.extend(finding);
        }
        found.extend(self.failed_requests(&failing));
        found.extend(self.system_components());
        found.extend(
            self.with.touched.keys().filter(|key| key.kind().is_finite()).filter_map(|key| self.stopped_job(key)),
        );
        let harm = found.iter().filter(|finding| finding.class < Class::FailedRequests);
        let harmed: Set<String> = harm.flat_map(|finding| finding.workloads.clone()).collect();
        found.retain(|it| it.class != Class::Dip || !it.workloads.iter().all(|name| harmed.contains(name)));
        found
    }

    /// The dip of an object, unless it has much the same without the change.
    fn new_dip(&self, key: &Key, gauge: &Gauge, least: fn(&Level) -> u64) -> Option<Dip> {
        let dip = gauge.dip(self.without.end, least)?;
        let anyway = self.without.gauges.get(key).and_then(|gauge| gauge.dip(self.without.end, least));
        let is_new = anyway.is_none_or(|anyway| {
            dip.lowest.ready < anyway.lowest.ready || is_worse(dip.lasts.as_millis(), anyway.lasts.as_millis())
        });
        is_new.then_some(dip)
    }

    /// The pods that a workload lacks at the end of the run without the change, apart from those
    /// that a scale-down removes. A StatefulSet removes its last pods, others their unready ones.
    pub(crate) fn missing_anyway(&self, key: &Key) -> u64 {
        let Some(last) = self.without.gauges.get(key).map(Gauge::last) else { return 0 };
        let sets = [self.with.old(key), state::get(self.end, key)].map(|it| it.and_then(Object::as_stateful_set));
        let removed = if let [Some(old), Some(new)] = sets {
            let pod = |ordinal: u64| self.with.old(&Key::pod(key.namespace(), &format!("{}-{ordinal}", key.name())));
            let removed = old.ordinals().filter(|ordinal| !new.ordinals().contains(ordinal));
            removed.filter(|ordinal| !pod(*ordinal).and_then(Object::as_pod).is_some_and(Pod::is_ready)).count() as u64
        } else if key.kind().is_scalable() {
            last.wanted.saturating_sub(self.end.tally(key).wanted)
        } else {
            0
        };
        last.wanted.saturating_sub(last.ready + removed)
    }

    fn missing(&self, key: &Key, gauge: &Gauge) -> Option<Finding> {
        let Level { ready, wanted, peak, .. } = gauge.last();
        let unnoticed = |pod: &&Pod| pod.is_active() && pod.is_ready() && self.is_on_lost_node(pod);
        let unnoticed = self.end.pods(key).filter(unnoticed).count();
        // Pods that a change asks for in vain block it. Only those that ran before are harm.
        let expected = wanted.saturating_sub(self.missing_anyway(key));
        let expected = if self.with.goals.contains(key) { expected.min(peak) } else { expected };
        // A lost node needs no pod of a DaemonSet.
        let is_needless = key.kind() == Kind::DaemonSet
            && self.end.tally(key).current >= wanted
            && self.end.pods(key).all(|pod| pod.is_ready() || !pod.is_active() || self.is_on_lost_node(pod));
        let flaps =
            !self.with.touched.contains_key(key) && self.without.gauges.get(key).is_some_and(|it| it.levels.len() > 1);
        if ready >= expected || is_needless || flaps {
            return None;
        }
        let why = match unnoticed {
            0 => self.why_missing(key).or_else(|| self.why_fewer(key)).unwrap_or_default(),
            _ => Explanation::new("the control plane has not reacted to the loss of the nodes"),
        };
        let summary = format!("{} stays at {ready} of {}", path_name(key), count(wanted as usize, "pod"));
        let outage = if ready == 0 { FOR_GOOD } else { Duration::ZERO };
        Some(Finding { outage, ..Finding::new(Class::MissingReplicas, key, summary, why).of(key, &[key]) })
    }

    /// A workload that has no ready pod. If a Service selects it, the endpoints count.
    fn without_pods(&self, key: &Key, gauge: &Gauge) -> Option<Finding> {
        let dip = self.new_dip(key, gauge, |_| 1)?;
        let is_served = self.coverage.has(Kind::Service, self.object(key)?);
        // The pods of a DaemonSet come and go with their nodes.
        let is_unchanged = !self.with.written.contains(key) && self.end.get(key).is_some();
        if is_served || (key.kind() == Kind::DaemonSet && is_unchanged) {
            return None;
        }
        let (when, outage) = outage(dip);
        let summary = format!("{} has no ready pod {when}", path_name(key));
        Some(Finding { outage, ..Finding::new(Class::NoReadyPod, key, summary, self.why_dip(&[key])).of(key, &[key]) })
    }

    /// A Job that has lost a pod, and fails or can't start another one.
    fn stopped_job(&self, key: &Key) -> Option<Finding> {
        let why = self.why_fewer(key).filter(|_| state::get(self.end, key).is_some())?;
        let (name, why) = (path_name(key), Explanation { instead: None, ..why });
        let has_failed = self.with.failed_jobs.contains(key);
        let finding = if self.end.pods(key).any(|pod| pod.is_active() && pod.node.is_none()) {
            Finding::new(Class::MissingReplicas, key, format!("the Job {name} lacks a pod"), self.why_missing(key)?)
        } else if has_failed {
            Finding { outage: LOST_POD, ..Finding::new(Class::LostPod, key, format!("the Job {name} fails"), why) }
        } else {
            Finding::new(Class::Dip, key, format!("the Job {name} is interrupted"), why)
        };
        Some(finding.of(key, &[key]))
    }

    fn below_replicas(&self, key: &Key, gauge: &Gauge) -> Option<Finding> {
        let dip = self.new_dip(key, gauge, |level| level.wanted)?;
        let (name, why) = (path_name(key), self.why_fewer(key).unwrap_or_default());
        let has =
            |dip: Dip| format!("{name} has {} of {} pods ready {}", dip.lowest.ready, dip.lowest.wanted, how_long(dip));
        let below = self.new_dip(key, gauge, |level| level.needed);
        let finding = match below.filter(|_| !self.object(key).is_some_and(|workload| self.has_budget(workload))) {
            Some(dip) => {
                let summary = format!("{}, and its roll-out strategy needs {}", has(dip), dip.lowest.needed);
                Finding::new(Class::BelowStrategy, key, summary, why)
            }
            // Its pods come and go with their nodes.
            None if key.kind() == Kind::DaemonSet && !self.with.written.contains(key) => return None,
            None => Finding::new(Class::Dip, key, has(dip), why),
        };
        Some(finding.of(key, &[key]))
    }

    fn below_budget(&self, key: &Key, gauge: &Gauge) -> Option<Finding> {
        let dip = self.new_dip(key, gauge, |level| level.needed)?;
        let mut workloads = self.behind(key);
        workloads.retain(|workload| state::get(self.end, workload).is_some());
        let name = match workloads[..] {
            [] => return None,
            [workload] => path_name(workload),
            _ => path_name(key),
        };
        let (pods, needed) = (count(dip.lowest.ready as usize, "ready pod"), dip.lowest.needed);
        let summary = format!("{name} falls to {pods} {}, and its budget needs {needed}", how_long(dip));
        Some(Finding::new(Class::BelowBudget, key, summary, self.why_dip(&workloads)).of(key, &workloads))
    }

    fn why_dip(&self, workloads: &[&Key]) -> Explanation {
        let why = workloads.iter().find_map(|workload| self.why_fewer(workload));
        why.or_else(|| workloads.iter().find_map(|workload| self.why_missing(workload))).unwrap_or_default()
    }

    fn without_endpoints(&self, key: &Key, gauge: &Gauge) -> Option<Finding> {
        let is_new = self.with.old(key).is_none() && self.with.written.contains(key);
        let (when, outage) = match self.new_dip(key, gauge, |level| level.needed) {
            Some(dip) => outage(dip),
            None if is_new && gauge.last().peak < gauge.last().needed => ("at any time".to_owned(), FOR_GOOD),
            None => return None,
        };
        let workloads = self.behind(key);
        let why = match state::get(self.end, key) {
            None => Explanation::new("the Service is deleted"),
            Some(service) => self.selects_nothing(service).unwrap_or_else(|| self.why_dip(&workloads)),
        };
        let summary = format!("the Service {} has no ready endpoint {when}", path_name(key));
        Some(Finding { outage, ..Finding::new(Class::NoEndpoint, key, summary, why).of(key, &workloads) })
    }

    /// `None` if the Service selects pods, or has lost them in another way than by labels.
    fn selects_nothing(&self, service: &Object) -> Option<Explanation> {
        let (key, selector) = (service.key(), &service.as_service()?.spec.selector);
        let objects = || state::all(self.end, Kind::Pod).chain(state::workloads(self.end)).map(|(_, object)| object);
        let is_deleted = |workload: &&Key| state::get(self.end, workload).is_none();
        if objects().any(|object| state::covers(service, object)) || self.behind(&key).iter().any(is_deleted) {
            return None;
        }
        let labels = wanted(selector, key.namespace(), &pod_labels(objects()));
        let why = Explanation::new(format!("no pod has the labels {labels}"));
        Some(why.instead("give the pods these labels first, and change the selector afterwards"))
    }

    /// A Service whose target port no container has any more. Simulated requests ignore ports.
    fn without_port(&self, key: &Key) -> Option<Finding> {
        self.with.written.iter().find(|written| written.namespace() == key.namespace())?;
        let service = state::get(self.end, key)?.as_service()?;
        let port = missing_port(service, state::workloads(self.end).map(|(_, object)| object))?;
        let old_pods = self.with.before.values().map(|stored| &*stored.object).filter(|it| it.kind() == Kind::Pod);
        if self.with.old(key).and_then(Object::as_service).and_then(|old| missing_port(old, old_pods)).is_some() {
            return None;
        }
        let why = Explanation { is_unsure: !port.is_named, ..Explanation::new(port.to_string()) };
        let summary = format!("the Service {} leads to a port that its pods don't declare", path_name(key));
        Some(Finding {
            outage: FOR_GOOD,
            ..Finding::new(Class::NoEndpoint, key, summary, why).of(key, &self.behind(key))
        })
    }
}
