//! The table of a check-up: what each kind of disruption does to each workload, in its worst case.

use std::cmp::Reverse;
use std::mem::discriminant;

use clustersim_analysis::model::path_name;
use clustersim_base::{Duration, Order, SortedMap, SortedSet};
use clustersim_objects::{Key, Kind, Object};
use serde::Serialize;

use super::{Round, Topic, Weakness};
use crate::answer::Verdict;
use crate::change::experiment::Experiment;
use crate::judge::{About, Class, FOR_GOOD, Finding, Risk};
use clustersim_analysis::members::Remainder;

/// The name of the row for harm that belongs to no workload, such as a stopped control plane.
pub const CLUSTER: &str = "(the cluster)";

/// What happens to a workload. A graver one is greater.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize)]
#[serde(tag = "result", rename_all = "camelCase")]
pub enum Fate {
    #[default]
    Ok,
    EnoughPods {
        missing: u64,
        wanted: u64,
    },
    /// It is broken even before the disruption, or only its operator knows.
    NotJudged,
    Unsure,
    OtherHarm,
    BelowBudget,
    FewerPods {
        missing: u64,
        wanted: u64,
    },
    FailedRequests,
    Blocked,
    Down {
        seconds: u64,
    },
    LostMajority,
    StaysDown,
}

/// The worst of all cases of one topic.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Cell {
    #[serde(flatten)]
    pub fate: Fate,
    /// Whether it blocks a drain or its restart, whatever else happens to it.
    pub blocks: bool,
    /// The weakness of the cluster that makes the result worse than the workload's own.
    #[serde(rename = "dueTo", skip_serializing_if = "Option::is_none")]
    pub due_to: Option<Weakness>,
}

#[derive(Serialize)]
pub struct WorkloadRow {
    /// `NAMESPACE/NAME`, or [`CLUSTER`].
    pub name: String,
    #[serde(flatten)]
    pub cells: SortedMap<Topic, Cell>,
    /// The cells without the findings that weaknesses of the cluster explain.
    #[serde(skip)]
    pub(crate) own: SortedMap<Topic, Cell>,
    /// The finding behind each cell that has one.
    #[serde(skip)]
    pub(crate) findings: SortedMap<Topic, Finding>,
}

impl Fate {
    fn of(finding: &Finding) -> Fate {
        match (finding.remainder, finding.class.verdict()) {
            (Some(Remainder::Enough(left)), _) => Fate::EnoughPods { missing: left.missing(), wanted: left.wanted },
            (Some(Remainder::TooFew(left)), _) => Fate::FewerPods { missing: left.missing(), wanted: left.wanted },
            (Some(Remainder::Minority(_)), _) => Fate::LostMajority,
            (None, Verdict::NoHarmFound) => Fate::Ok,
            (None, Verdict::Unsure) => Fate::Unsure,
            (None, Verdict::Blocked) => Fate::Blocked,
            (None, Verdict::Harm) => Fate::of_harm(finding),
        }
    }

    fn of_harm(finding: &Finding) -> Fate {
        if [Class::FailedRequests, Class::FailedEntry, Class::CutCall].contains(&finding.class) {
            Fate::FailedRequests
        } else if finding.outage == FOR_GOOD || [Class::LostPod, Class::ControlPlane].contains(&finding.class) {
            Fate::StaysDown
        } else if finding.outage > Duration::ZERO {
            Fate::Down { seconds: finding.outage.as_millis().div_ceil(1000) }
        } else if finding.class == Class::BelowBudget {
            Fate::BelowBudget
        } else {
            Fate::OtherHarm
        }
    }

    pub fn verdict(self) -> Verdict {
        match self {
            Fate::Ok | Fate::EnoughPods { .. } => Verdict::NoHarmFound,
            Fate::NotJudged | Fate::Unsure => Verdict::Unsure,
            Fate::Blocked => Verdict::Blocked,
            Fate::OtherHarm
            | Fate::BelowBudget
            | Fate::FewerPods { .. }
            | Fate::FailedRequests
            | Fate::Down { .. }
            | Fate::LostMajority
            | Fate::StaysDown => Verdict::Harm,
        }
    }
}

impl Cell {
    fn add(&mut self, fate: Fate) {
        self.blocks |= fate == Fate::Blocked;
        self.fate = self.fate.max(fate);
    }

    fn worst_of(cells: &SortedMap<Topic, Cell>) -> Cell {
        let fate = cells.values().map(|cell| cell.fate).max().unwrap_or_default();
        Cell { fate, blocks: cells.values().any(|cell| cell.blocks), due_to: None }
    }

    pub(crate) fn verdict(self) -> Verdict {
        if self.blocks { Verdict::Blocked } else { self.fate.verdict() }
    }

    /// A sort key. Everybody expects a single pod to go down with its node, but a lost majority is
    /// news.
    pub(crate) fn gravity(self) -> impl Ord + use<> {
        (self.verdict(), self.fate != Fate::LostMajority, Reverse(self.fate))
    }

    /// Numbers vary with the places of the pods, so an outage is worse only if it is much longer.
    fn is_worse_than(self, old: Cell) -> bool {
        let is_graver = match (old.fate, self.fate) {
            (Fate::Down { seconds: was }, Fate::Down { seconds: is }) => is > 2 * was + 30,
            (was, is) => is > was && discriminant(&is) != discriminant(&was) && is.verdict() != Verdict::NoHarmFound,
        };
        is_graver || (self.blocks && !old.blocks)
    }
}

impl WorkloadRow {
    fn new(name: &str, fate: Fate, round: &Round) -> WorkloadRow {
        let cells = SortedMap::from_iter(round.topics.iter().map(|it| (it.topic, Cell { fate, ..Cell::default() })));
        WorkloadRow { name: name.to_owned(), own: cells.clone(), cells, findings: SortedMap::new() }
    }

    fn add(&mut self, topic: Topic, finding: &Finding, weakness: Option<Weakness>) {
        let fate = Fate::of(finding);
        let cell = self.cells.entry(topic).or_default();
        if fate > cell.fate || (fate == cell.fate && weakness.is_none() && cell.due_to.is_some()) {
            cell.due_to = weakness;
            self.findings.insert(topic, finding.clone());
        }
        cell.add(fate);
        if weakness.is_none() {
            self.own.entry(topic).or_default().add(fate);
        }
    }

    /// The worst that happens to it, apart from the weaknesses of the cluster.
    pub(crate) fn own_worst(&self) -> Cell {
        Cell::worst_of(&self.own)
    }

    /// Whether a weakness of the cluster hits it, and nothing else harms it.
    pub(crate) fn suffers_only_from_cluster(&self) -> bool {
        self.cells.values().any(|cell| cell.due_to.is_some()) && self.own_worst().verdict() > Verdict::Harm
    }

    pub(crate) fn has_judged_cell(&self) -> bool {
        self.cells.values().any(|cell| ![Fate::NotJudged, Fate::Unsure].contains(&cell.fate))
    }

    pub fn verdict(&self) -> Verdict {
        Cell::worst_of(&self.cells).verdict()
    }
}

pub(super) fn rows(cluster: &Experiment, round: &Round) -> Vec<WorkloadRow> {
    let owners = owners_of_pods(cluster);
    let wanted = |it: &&Object| {
        let kind = it.kind();
        kind.has_rollouts()
            || kind == Kind::PodDisruptionBudget
            || (kind == Kind::ReplicaSet && owners.contains_key(&path_name(&it.key())))
    };
    let objects: SortedMap<Key, &Object> = cluster.plan.manifests().filter(wanted).map(|it| (it.key(), it)).collect();
    let is_asked = |key: &&Key| cluster.question.namespace.as_ref().is_none_or(|name| name == key.namespace());
    let unsettled = round.unsettled();
    let mut rows = SortedMap::new();
    for key in objects.keys().filter(|key| key.kind().has_rollouts()).filter(is_asked) {
        let fate = if unsettled.contains(key) { Fate::NotJudged } else { Fate::Ok };
        rows.insert(path_name(key), WorkloadRow::new(&path_name(key), fate, round));
    }
    for key in objects.keys().filter(|key| key.kind() == Kind::ReplicaSet).filter(is_asked) {
        let name = &owners[&path_name(key)];
        rows.entry(name.clone()).or_insert_with(|| WorkloadRow::new(name, Fate::NotJudged, round));
    }
    for (case, answer) in round.answers() {
        for finding in answer.findings.iter().filter(|finding| Fate::of(finding) != Fate::Ok) {
            // The column is about a workload's own restart, and not about those of its callees.
            if case.topic == Topic::Restart && finding.name.risk == Risk::ENTRY && finding.class == Class::Unknown {
                continue;
            }
            for name in victims(finding, &objects) {
                let name = owners.get(&name).cloned().unwrap_or(name);
                let row = rows.entry(name.clone()).or_insert_with(|| WorkloadRow::new(&name, Fate::Ok, round));
                row.add(case.topic, finding, round.weakness_of(case, finding));
            }
        }
    }
    let mut rows = Vec::from_iter(rows.into_iter().map(|(_, row)| row));
    rows.order_by_key(|row| Cell::worst_of(&row.cells).gravity());
    rows
}

/// The ReplicaSets that the import has made for the pods of a custom object, each with the name of
/// that object. They share its row.
fn owners_of_pods(cluster: &Experiment) -> SortedMap<String, String> {
    let mut owners = SortedMap::new();
    for controller in &cluster.knowledge.custom_controllers {
        for key in controller.workloads.iter().filter_map(|it| it.key()).filter(|key| key.kind() == Kind::ReplicaSet) {
            owners.insert(path_name(&key), format!("{}/{}", key.namespace(), controller.owner.name));
        }
    }
    owners
}

/// The rows to which a finding belongs. A doubt about no particular workload has none.
fn victims(finding: &Finding, objects: &SortedMap<Key, &Object>) -> Vec<String> {
    let mut names = finding.workloads.clone();
    if names.is_empty() {
        for budget in finding.gauges.iter().filter_map(|key| objects.get(key)) {
            names.extend(objects.iter().filter(|(_, it)| budget.covers(it)).map(|(key, _)| path_name(key)));
        }
        if let About::Object(key) = &finding.subject
            && (key.kind().is_workload() || key.kind() == Kind::Pod)
        {
            names.push(path_name(key));
        }
    }
    if names.is_empty() && finding.would_be.verdict() <= Verdict::Harm {
        names.push(CLUSTER.to_owned());
    }
    names
}

/// The rows that have a worse cell than before.
pub(super) fn worsened(before: &Round, after: &Round) -> SortedSet<String> {
    let old: SortedMap<&String, &WorkloadRow> = before.workloads.iter().map(|row| (&row.name, row)).collect();
    let mut names = SortedSet::new();
    for row in &after.workloads {
        let old_cell = |topic: &Topic| old.get(&row.name).map(|old| old.cells[topic]).unwrap_or_default();
        if row.cells.iter().any(|(topic, cell)| cell.is_worse_than(old_cell(topic))) {
            names.insert(row.name.clone());
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_blockage_is_worse_even_if_it_replaces_an_outage() {
        let cell = |fate| Cell { fate, blocks: fate == Fate::Blocked, due_to: None };
        let down = |seconds| Fate::Down { seconds };
        for (was, is, expected) in [
            (Fate::StaysDown, Fate::Blocked, true),
            (Fate::Blocked, down(5), true),
            (Fate::Blocked, Fate::Ok, false),
            (Fate::Ok, Fate::Unsure, true),
            (Fate::Ok, Fate::EnoughPods { missing: 1, wanted: 3 }, false),
            (down(350), down(360), false),
            (down(8), down(360), true),
        ] {
            assert_eq!(cell(is).is_worse_than(cell(was)), expected, "{was:?} to {is:?}");
        }
    }
}
