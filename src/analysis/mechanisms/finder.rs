//! Searches the tables for the mechanism behind missing pods, or behind failed requests.

use std::cell::OnceCell;
use std::ops::RangeInclusive;

use clustersim_base::{Duration, Map, Order, Set, SortedMap, Time};
use clustersim_objects::{Key, Kind, Object};
use clustersim_protocol::wire::blockage::Blockage;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::Setback;
use clustersim_protocol::wire::scaling::Scaling;
use clustersim_simulator::engine::record::Entry;

use super::{Failure, Loss, Mechanism, MechanismKind, OF_FAILURES};
use crate::causes::cause;
use crate::levels::Level;
use crate::model::{FailedRequests, Model, Pod};

/// The status of a workload follows the end of a pod within this time.
const STATUS_LAG: Duration = Duration::from_secs(2);
/// A request to a stopped pod fails at most this long after the pod has ceased to be an endpoint.
const LAST_TIMEOUT: Duration = Duration::from_secs(30);
/// The first failures of a Service show the mechanisms of all.
const MOST_FAILURES: usize = 2000;

/// Has the indexes that the searches in one run share.
pub struct Finder<'m, 'r> {
    pub(super) model: &'m Model<'r>,
    objects: OnceCell<Map<Key, &'r Object>>,
    budgets: OnceCell<Map<&'r str, Vec<&'r Object>>>,
    by_uid: OnceCell<Map<&'r str, &'m Pod<'r>>>,
    bare_pods: OnceCell<Map<&'r Key, Vec<&'m Pod<'r>>>>,
    failures: OnceCell<Map<&'r Key, Vec<&'m FailedRequests<'r>>>>,
    notes: OnceCell<Notes<'r>>,
}

/// The rare facts that mechanisms ask for.
#[derive(Default)]
pub(super) struct Notes<'r> {
    /// For each victim: the pod that has preempted it.
    pub preempted_for: Map<&'r Key, &'r Key>,
    /// The pods that an autoscaler has left on a node which it has turned off.
    pub abandoned: Set<&'r Key>,
    /// The workloads that are gone at the end.
    pub deleted: Set<&'r Key>,
    /// When each Node was last deleted.
    pub removed_nodes: Map<&'r str, Time>,
}

impl<'m, 'r> Finder<'m, 'r> {
    pub fn new(model: &'m Model<'r>) -> Finder<'m, 'r> {
        Finder {
            model,
            objects: OnceCell::new(),
            budgets: OnceCell::new(),
            by_uid: OnceCell::new(),
            bare_pods: OnceCell::new(),
            failures: OnceCell::new(),
            notes: OnceCell::new(),
        }
    }

    /// An object as it is at the end of the run.
    pub fn object(&self, key: &Key) -> Option<&'r Object> {
        let all = || self.model.record.objects.iter().map(|object| (object.0.key(), &*object.0)).collect();
        self.objects.get_or_init(all).get(key).copied()
    }

    pub fn budget_of(&self, workload: &Key) -> Option<&'r Object> {
        let by_namespace = self.budgets.get_or_init(|| {
            let mut all: Map<&str, Vec<&Object>> = Map::default();
            for object in self.model.record.objects.iter().filter(|it| it.0.kind() == Kind::PodDisruptionBudget) {
                all.entry(object.0.meta().namespace.as_str()).or_default().push(&object.0);
            }
            all
        });
        let object = self.object(workload)?;
        by_namespace.get(workload.namespace())?.iter().copied().find(|budget| budget.covers(object))
    }

    fn notes(&self) -> &Notes<'r> {
        self.notes.get_or_init(|| {
            let mut notes = Notes::default();
            for entry in self.model.record.notable_entries() {
                let Subject::Object(key) = &entry.fact.subject else { continue };
                let what = &entry.fact.what;
                if let What::Nominated { victims, .. } = what {
                    notes.preempted_for.extend(victims.iter().map(|victim| (victim, key)));
                } else if matches!(what.scaling(), Some(Scaling::Abandoned { .. })) {
                    notes.abandoned.insert(key);
                } else if key.kind().is_workload() && matches!(what, What::Removed { .. } | What::DeletionMarked { .. })
                {
                    notes.deleted.insert(key);
                } else if key.kind() == Kind::Node && matches!(what, What::Removed { .. }) {
                    notes.removed_nodes.insert(key.name(), entry.at);
                } else if matches!(what, What::Created { .. }) {
                    notes.deleted.remove(key);
                }
            }
            notes
        })
    }

    /// Why a workload, or a pod without one, had so few pods at its worst moment in this time.
    pub fn of_loss(&self, workload: &Key, time: RangeInclusive<Time>) -> Option<Mechanism> {
        self.loss(workload, time)?.mechanism()
    }

    /// `None` if it has lost no pod in this time.
    pub fn loss<'c>(&'c self, workload: &'c Key, time: RangeInclusive<Time>) -> Option<Loss<'c, 'r>> {
        let model = self.model;
        let number = model.workloads.binary_search_by_key(&workload, |it| it.key).ok();
        let worst = self.worst_level(workload, &time);
        let (since, until) = worst.map_or((*time.start(), *time.end()), |worst| (worst.since, worst.at));
        let pods = self.pods_of(workload);
        let mut ends = Vec::from_iter(pods.into_iter().filter_map(|pod| Some((self.end_of(pod, since, until)?, pod))));
        ends.order_by_key(|(end, _)| *end);
        let fact = worst.and_then(|worst| worst.fact).or(ends.last().map(|((_, fact), _)| *fact))?;
        let steps = number.map_or(&[][..], |number| &model.workloads[number].steps);
        let earlier = &steps[..steps.partition_point(|step| step.at + STATUS_LAG < since)];
        Some(Loss {
            notes: self.notes(),
            has_budget: self.budget_of(workload).is_some(),
            model,
            workload,
            object: self.object(workload),
            level: worst.map(|worst| worst.level),
            wanted_before: earlier.last().or(steps.first()).map_or(0, |step| step.wanted),
            ended: ends.into_iter().map(|(_, pod)| pod).collect(),
            fact,
            origin: model.origin(fact),
        })
    }

    /// The first time with the fewest ready pods, among those after the loss of one.
    fn worst_level(&self, workload: &Key, time: &RangeInclusive<Time>) -> Option<Worst> {
        let traced = self.model.levels().all.get(workload)?;
        let levels = &traced.gauge.levels;
        let first = levels.partition_point(|(at, _)| at < time.start()).max(1);
        let within = (first..levels.len()).take_while(|index| levels[*index].0 <= *time.end());
        let is_drop = |index: &usize| levels[*index].1.ready < levels[index - 1].1.ready;
        let index = within.filter(is_drop).min_by_key(|index| levels[*index].1.ready)?;
        // The loss began after the last rise.
        let mut begin = index;
        while begin > 1 && levels[begin - 1].1.missing() > 0 && levels[begin - 1].1.ready <= levels[begin - 2].1.ready {
            begin -= 1;
        }
        let (at, level) = levels[index];
        Some(Worst { since: levels[begin].0, at, level, fact: traced.facts[index] })
    }

    /// When a pod was stopped or deleted, and the fact of that, if it happened in this time.
    fn end_of(&self, pod: &Pod, since: Time, until: Time) -> Option<(Time, usize)> {
        let is_within = |(at, _): &(Time, usize)| since <= *at + STATUS_LAG && *at <= until + STATUS_LAG;
        let stops = self.model.levels().stops.unnoticed(pod);
        let stop = stops.iter().map(|stop| (stop.from, stop.fact)).find(is_within);
        stop.or(pod.deleted.map(|deleted| (deleted.at, deleted.fact)).filter(is_within))
    }

    fn bare_pods(&self) -> &Map<&'r Key, Vec<&'m Pod<'r>>> {
        self.bare_pods.get_or_init(|| {
            let mut all: Map<&Key, Vec<&Pod>> = Map::default();
            for pod in self.model.pods.iter().filter(|pod| pod.workload.is_none()) {
                all.entry(pod.key).or_default().push(pod);
            }
            all
        })
    }

    /// The mechanisms behind the failed requests of a Service in this time, each with the time of
    /// its first failure. Each explains at least a tenth, and that with the most comes first.
    pub fn of_requests(&self, service: &Key, time: RangeInclusive<Time>) -> Vec<(Time, Mechanism)> {
        let by_service = self.failures.get_or_init(|| {
            let mut all: Map<&Key, Vec<&FailedRequests>> = Map::default();
            for failed in &self.model.failed_requests {
                all.entry(failed.service).or_default().push(failed);
            }
            all
        });
        let all = by_service.get(service).map_or(&[][..], Vec::as_slice);
        let later = &all[all.partition_point(|failed| failed.at < *time.start())..];
        let stopped = self.stopped_endpoints(service);
        let mut total = 0;
        let mut found: SortedMap<(MechanismKind, Key), (u64, Time, Mechanism)> = SortedMap::new();
        for failed in later.iter().take_while(|failed| failed.at <= *time.end()).take(MOST_FAILURES) {
            total += u64::from(failed.requests);
            if let Some(mechanism) = self.of_failure(failed, &stopped) {
                let place = (mechanism.kind, mechanism.objects[0].clone());
                found.entry(place).or_insert((0, failed.at, mechanism)).0 += u64::from(failed.requests);
            }
        }
        let mut found = Vec::from_iter(found.into_values().filter(|(requests, ..)| requests * 10 >= total));
        found.order_by_key(|(requests, ..)| std::cmp::Reverse(*requests));
        found.into_iter().map(|(_, first, mechanism)| (first, mechanism)).collect()
    }

    fn of_failure(
        &self,
        failed: &FailedRequests,
        stopped: &[(&'m Pod<'r>, RangeInclusive<Time>)],
    ) -> Option<Mechanism> {
        let model = self.model;
        let entry: &'r Entry = &model.record.facts[failed.fact];
        let setback = at_pod(entry.fact.setback()?);
        let (Setback::NotListening { pod } | Setback::TimedOut { pod, is_busy: false, .. }) = setback else {
            return None;
        };
        let is_refused = matches!(setback, Setback::NotListening { .. });
        let by_uid = self.by_uid.get_or_init(|| model.pods.iter().map(|pod| (pod.uid, pod)).collect());
        let at = |pod: &'m Pod<'r>| {
            let workload = pod.workload.map_or(pod.key, |number| model.workloads[number].key);
            let spec = self.object(workload).and_then(Object::pod_spec).map(|spec| &**spec);
            let (cause, node_removed) = (cause(model.record, entry), self.removal_of_node(pod));
            let failure = Failure { model, pod, workload, spec, at: failed.at, is_refused, node_removed, cause };
            OF_FAILURES.iter().find_map(|(kind, find)| Some(find(&failure)?.of(*kind, vec![workload.clone()])))
        };
        if let Some(pod) = by_uid.get(pod.as_str()) {
            return at(pod);
        }
        // A machine that is off can't say which pod had the address.
        stopped.iter().filter(|(_, time)| time.contains(&failed.at)).find_map(|(pod, _)| at(pod))
    }

    /// The pods of a Service whose nodes have been stopped or removed, each with the time in which
    /// requests to it may have failed for that reason.
    fn stopped_endpoints(&self, service: &Key) -> Vec<(&'m Pod<'r>, RangeInclusive<Time>)> {
        let (model, mut all) = (self.model, Vec::new());
        if model.levels().stops.is_empty() && self.notes().removed_nodes.is_empty() {
            return all;
        }
        for workload in model.levels().selections.owners(model, service) {
            for pod in self.pods_of(workload) {
                for (from, until) in model.unnoticed_stops(pod) {
                    all.push((pod, from..=until + LAST_TIMEOUT));
                }
                if let Some(removed) = self.removal_of_node(pod).filter(|at| pod.alive_at(*at)) {
                    all.push((pod, removed..=pod.deleted.map_or(model.end, |deleted| deleted.at) + LAST_TIMEOUT));
                }
            }
        }
        all
    }

    fn removal_of_node(&self, pod: &Pod) -> Option<Time> {
        self.notes().removed_nodes.get(self.model.nodes[pod.bound?.1].name).copied()
    }

    /// The pods of a workload, or those that have had the name of a pod without one.
    fn pods_of(&self, workload: &Key) -> Vec<&'m Pod<'r>> {
        match self.model.workloads.binary_search_by_key(&workload, |it| it.key) {
            Ok(number) => Vec::from_iter(self.model.pods_of(number)),
            Err(_) => self.bare_pods().get(workload).cloned().unwrap_or_default(),
        }
    }
}

#[derive(Clone, Copy)]
struct Worst {
    since: Time,
    at: Time,
    level: Level,
    fact: Option<usize>,
}

/// What has happened at the last pod of a request. A longer `preStop` hook also helps against late
/// rules of kube-proxy.
fn at_pod(setback: &Setback) -> &Setback {
    let is_late = matches!(setback.blockage(), Some(Blockage::OldRules { delay: Some(_), .. }));
    if is_late { setback.innermost() } else { setback.deepest() }
}
