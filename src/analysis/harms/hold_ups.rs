//! What has kept new pods and roll-outs waiting. No chain of causes leads through a wait.

use std::ops::RangeInclusive;

use crate::metrics::HarmKind;
use clustersim_base::{Duration, Map, Name, SortedSet, Time};
use clustersim_objects::Key;
use clustersim_simulator::engine::obstacle::Obstacle;
use clustersim_simulator::engine::plan::Impact;

use super::Measure;
use super::measures::Measures;
use super::pod_facts::PodFacts;
use super::pods::is_only_starting;
use crate::model::{Model, Pod};
use crate::origin::Origin;
use crate::waiting;

/// A shorter wait of a pod is usual.
const USUAL: Duration = Duration::from_secs(30);
/// A roll-out stands still if no pod comes or goes for this long.
const STANDSTILL: Duration = Duration::from_secs(120);

#[derive(Clone, Debug)]
pub enum HoldUp {
    Refused(Obstacle),
    Volume { lasted: Duration, why: Obstacle },
    Pull { image: Name, lasted: Duration },
}

/// The hold-ups of each workload, each with a time within it.
pub(super) fn all<'m>(model: &'m Model, facts: &PodFacts<'m>) -> Map<&'m Key, Vec<(Time, HoldUp)>> {
    let mut all: Map<&Key, Vec<(Time, HoldUp)>> = Map::default();
    for (workload, event, why) in waiting::refusals(model.record) {
        all.entry(workload).or_default().push((event.first, HoldUp::Refused(why)));
    }
    for wait in waiting::for_volumes(model.record, model.end) {
        all.entry(facts.owner(wait.pod))
            .or_default()
            .push((wait.until, HoldUp::Volume { lasted: wait.lasted, why: wait.why }));
    }
    for pull in model.record.images.transfers.iter().filter(|pull| pull.error.is_none()) {
        let lasted = pull.waited + pull.ended.unwrap_or(model.end).since(pull.begun);
        if lasted > USUAL {
            for pod in pull.pods.iter() {
                all.entry(facts.owner(pod))
                    .or_default()
                    .push((pull.begun, HoldUp::Pull { image: pull.image.clone(), lasted }));
            }
        }
    }
    all
}

/// The fault that has kept a pod of a workload from getting a node, starting or ending in this
/// time.
pub(super) fn holding_fault(model: &Model, workload: usize, time: RangeInclusive<Time>) -> Option<Origin> {
    let position = model.faults().iter().position(|fault| {
        let from = fault.at.max(*time.start());
        let until = fault.end(Time::NEVER).min(*time.end());
        let is_of_cloud = fault.variant.has(Impact::WithholdsMachines);
        let stops_kubelet = fault.variant.has(Impact::HoldsPods);
        if until.since(from) <= USUAL || !(is_of_cloud || stops_kubelet) {
            return false;
        }
        let is_long = |(began, ended): (Time, Time)| ended.min(until).since(began.max(from)) > USUAL;
        let hit = model.nodes_hit(fault);
        model.pods_of(workload).any(|pod| {
            let gone = pod.removed.unwrap_or(model.end);
            match pod.bound {
                _ if is_of_cloud => is_long((pod.created, pod.bound.map_or(gone, |(at, _)| at))),
                Some((bound, node)) if hit.binary_search(&node).is_ok() => {
                    is_long((bound, pod.started.unwrap_or(gone)))
                        || pod.deleted.is_some_and(|deleted| is_long((deleted.at, gone)))
                }
                Some(_) | None => false,
            }
        })
    });
    position.map(Origin::Fault)
}

/// The longest time without progress in a roll-out that began at `changed`, and has finished.
fn longest_pause(model: &Model, workload: usize, changed: Time) -> Option<(Time, Time)> {
    let mut finished = changed;
    let mut times = SortedSet::from([changed]);
    for pod in model.pods_of(workload) {
        if pod.created < changed {
            finished = finished.max(pod.deleted?.at);
        }
        times.extend([Some(pod.created), pod.ready, pod.deleted.map(|deleted| deleted.at)].into_iter().flatten());
    }
    let times = Vec::from_iter(times.range(changed..=finished).copied());
    times.windows(2).map(|pair| (pair[0], pair[1])).max_by_key(|(from, until)| until.since(*from))
}

impl Measures {
    /// The status of a StatefulSet or DaemonSet shows no rollout once all its pods are new, even if
    /// these never get ready.
    pub(super) fn rollout_without_pods(&mut self, model: &Model, workload: usize, facts: &PodFacts) {
        let key = model.workloads[workload].key;
        let Some(&change) = facts.template_changes(key).last() else { return };
        let changed = model.record.facts[change].at;
        let is_stuck = |pod: &Pod| pod.created >= changed && pod.ready.is_none() && pod.alive_at(model.end);
        let lack = &self.all[&self.place_of(HarmKind::MissingPodSeconds, key)];
        let is_own = lack
            .periods
            .last()
            .is_some_and(|last| last.lasts && last.is_felt() && last.origin(model) == model.origin(change));
        let is_known = model.record.ending.rollouts.iter().any(|rollout| rollout.workload == *key);
        if is_own && !is_known && !is_only_starting(model, key) && model.pods_of(workload).any(is_stuck) {
            self.count_of(HarmKind::UnfinishedRollout, key, 1.0).shown_by(model, Some(change)).lasts = true;
        }
    }

    /// A pause counts only with its reason, because a roll-out may be slow by design.
    pub(super) fn standstills(&mut self, model: &Model, workload: usize, facts: &PodFacts) {
        let key = model.workloads[workload].key;
        let mut counted = self.scope.since;
        for &change in facts.template_changes(key) {
            let Some((from, until)) = longest_pause(model, workload, model.record.facts[change].at) else { continue };
            if until.since(from.max(counted)) <= STANDSTILL {
                continue;
            }
            let hold_up = facts.hold_up(key, from..=until);
            let obstacle =
                facts.obstacles(key).iter().copied().find(|fact| (from..until).contains(&model.record.facts[*fact].at));
            let fault = holding_fault(model, workload, from..=until);
            if hold_up.is_some() || obstacle.is_some() || fault.is_some() {
                let measure = self.count_of(HarmKind::StalledSeconds, key, until.since(from).as_secs_f64());
                measure.shown_by(model, Some(change));
                let explain = |part: &mut Measure| {
                    part.hold_up = hold_up.clone();
                    part.obstacle = obstacle;
                    part.second_origin = fault;
                };
                explain(measure);
                explain(measure.add_period(from, until, Some(change)));
                counted = until;
            }
        }
    }
}
