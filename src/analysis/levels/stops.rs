//! The times in which the pods of a node can't serve, whatever the control plane believes.

use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::scaling::Scaling;
use clustersim_simulator::engine::plan::Impact;
use clustersim_simulator::engine::record::Entry;

use crate::model::{Model, Pod, PodState};

#[derive(Clone, Copy)]
pub struct Stop {
    pub from: Time,
    pub until: Time,
    /// The position of the fact that begins it.
    pub fact: usize,
}

/// For each node, the times in which its pods are stopped, starved or without routes.
pub struct Stops(Vec<Vec<Stop>>);

impl Stops {
    pub fn new(model: &Model) -> Stops {
        let mut all = Stops(vec![Vec::new(); model.nodes.len()]);
        for (fact, entry) in model.record.notable_facts() {
            match (&entry.fact.what, &entry.fact.subject) {
                (What::FaultInjected { fault, .. }, _) => {
                    let Some(fault) = model.faults().get(model.fault_order(*fault)) else { continue };
                    if fault.variant.has(Impact::StopsPods) {
                        for node in model.nodes_hit(fault) {
                            all.add(node, Stop { from: fault.at, until: fault.end(Time::NEVER), fact });
                        }
                    }
                }
                (What::Scaling(scaling), Subject::Object(key)) if matches!(**scaling, Scaling::Returned { .. }) => {
                    if let Some(node) = model.node_number(key.name()) {
                        all.add(node, Stop { from: entry.at, until: Time::NEVER, fact });
                    }
                }
                (What::Starved { .. }, Subject::Object(key)) => {
                    let is_relief =
                        |later: &&Entry| later.fact.what == What::Relieved && later.fact.subject == entry.fact.subject;
                    let until =
                        model.record.facts[fact..].iter().find(is_relief).map_or(Time::NEVER, |relief| relief.at);
                    if let Some(node) = model.node_number(key.name()) {
                        all.add(node, Stop { from: entry.at, until, fact });
                    }
                }
                _ => {}
            }
        }
        all
    }

    /// Stops that overlap count once.
    fn add(&mut self, node: usize, stop: Stop) {
        let from = self.0[node].last().map_or(stop.from, |last| last.until.max(stop.from));
        if from < stop.until {
            self.0[node].push(Stop { from, ..stop });
        }
    }

    pub fn is_empty(&self) -> bool {
        self.0.iter().all(Vec::is_empty)
    }

    pub fn of_number(&self, node: usize) -> &[Stop] {
        &self.0[node]
    }

    fn of_node(&self, pod: &Pod) -> &[Stop] {
        pod.bound.map_or(&[], |(_, node)| &self.0[node])
    }

    /// The stop of a pod's node that never ends.
    pub fn last_of(&self, pod: &Pod) -> Option<Stop> {
        self.of_node(pod).last().copied().filter(|stop| stop.until == Time::NEVER)
    }

    /// The part of this time in which the node of a pod is not stopped.
    pub fn running_time(&self, pod: &Pod, from: Time, until: Time) -> Duration {
        let mut left = until.since(from);
        for stop in self.of_node(pod).iter().filter(|stop| stop.from < until && from < stop.until) {
            left = left.saturating_sub(stop.until.min(until).since(stop.from.max(from)));
        }
        left
    }

    /// The times in which a pod counts as ready although it is stopped.
    pub fn unnoticed(&self, pod: &Pod) -> Vec<Stop> {
        let mut found = Vec::new();
        for stop in self.of_node(pod).iter().filter(|stop| pod.started.unwrap_or(pod.created) <= stop.from) {
            for (from, until) in pod.times_in(Time::NEVER, |state| state == PodState::Ready) {
                if from < stop.until && stop.from < until {
                    found.push(Stop { from: from.max(stop.from), until: until.min(stop.until), fact: stop.fact });
                }
            }
        }
        found
    }
}
