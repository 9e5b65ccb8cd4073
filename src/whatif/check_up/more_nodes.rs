//! Tries the remedy for a weakness of the cluster: asks its cases again, with more nodes.

use clustersim_base::text::quoted;
use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_objects::node::labels::ZONE;
use clustersim_scenario::pools;
use clustersim_simulator::engine::plan::{Action, Plan};
use serde::Serialize;

use super::weaknesses::{Weakness, WeaknessRow, lacks_replacements, victims};
use super::{CaseId, Round, Topic};
use crate::answer::Answer;
use crate::change::Change;
use crate::change::experiment::{Experiment, Question};
use crate::{NoAnswer, advice};

/// The name of the zone that a trial adds.
const SECOND_ZONE: &str = "second-zone";
/// The most cases that a small cluster gets again. A large one gets only the gravest.
const MOST_CASES: usize = 12;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TriedRemedy {
    #[serde(flatten)]
    pub measure: Measure,
    /// The number of cases in which it was tried.
    pub cases: usize,
    /// The workloads whose pods don't come back even with it, as `NAMESPACE/NAME`.
    pub left: SortedSet<String>,
}

#[derive(Serialize)]
#[serde(tag = "measure", rename_all = "camelCase")]
pub enum Measure {
    /// `options` add these nodes to a question.
    AddNodes { nodes: usize, options: Vec<String> },
    /// Each pool gets as many nodes in another zone as it has.
    AddZone { nodes: usize },
    /// The advice for the limits of a node autoscaler.
    RaiseLimit { summary: String },
}

/// The number of new nodes, by the selector of the nodes that they are like.
type Additions = SortedMap<String, usize>;

/// `None` if no remedy can be simulated, or if it helps no workload.
pub(super) fn try_remedy(
    cluster: &Experiment,
    now: &Round,
    row: &WeaknessRow,
) -> Result<Option<TriedRemedy>, NoAnswer> {
    // New workers don't help a control plane.
    let mut cases = row.cases.clone();
    cases.retain(|case| !now.stops_control_plane(*case));
    // A zone needs many more nodes, so they are counted only once single nodes are safe.
    if row.weakness != Weakness::OneZone && cases.iter().any(|case| case.topic != Topic::ZoneLoss) {
        cases.retain(|case| case.topic != Topic::ZoneLoss);
    }
    cases.truncate(if advice::is_small(cluster) { MOST_CASES } else { 1 });
    if cases.is_empty() || row.workloads.is_empty() {
        return Ok(None);
    }
    let additions = match row.weakness {
        Weakness::ControlPlane | Weakness::BarePods => return Ok(None),
        Weakness::NoRoom if cluster.plan.is_autoscaled() => return raise_limit(now, row),
        Weakness::OneNode | Weakness::NoRoom => needed_nodes(&cluster.plan, now, &cases),
        Weakness::OneZone => copies_of_pools(&cluster.plan),
    };
    let Some(mut grown) = with_nodes(cluster, &additions) else { return Ok(None) };
    let nodes = additions.values().sum();
    let measure = if row.weakness == Weakness::OneZone {
        move_new_nodes_to_second_zone(&mut grown);
        Measure::AddZone { nodes }
    } else {
        let option = |(like, count): (&String, &usize)| format!("--add-nodes {}", quoted(&format!("{like}={count}")));
        Measure::AddNodes { nodes, options: additions.iter().map(option).collect() }
    };
    let mut before = SortedSet::new();
    let mut left = SortedSet::new();
    for case in &cases {
        let Some(answer) = ask_again(&grown, now, *case)? else { return Ok(None) };
        before.extend(without_replacements(now.answer(*case), row));
        left.extend(without_replacements(&answer, row));
    }
    Ok((left.len() < before.len()).then_some(TriedRemedy { measure, cases: cases.len(), left }))
}

/// The workloads of a row whose pods don't come back in an answer.
fn without_replacements(answer: &Answer, row: &WeaknessRow) -> Vec<String> {
    let lasting = answer.findings.iter().filter(|finding| lacks_replacements(finding));
    lasting.flat_map(victims).filter(|name| row.workloads.contains(name)).collect()
}

/// The nodes that are enough for each of these cases.
fn needed_nodes(plan: &Plan, now: &Round, cases: &[CaseId]) -> Additions {
    let mut all = Additions::new();
    for case in cases {
        let counted = now.answer(*case).findings.iter().find_map(|finding| finding.nodes_to_add.as_ref());
        let needed = match counted {
            Some(counts) if !counts.is_empty() => {
                counts.iter().map(|(like, count)| (like.to_string(), *count)).collect()
            }
            Some(_) | None => substitutes(plan, case.topic, now.name_of(*case)),
        };
        for (like, count) in needed {
            let known = all.entry(like).or_default();
            *known = count.max(*known);
        }
    }
    all
}

/// As many nodes as a case takes away. A restart gets one, in the largest pool.
fn substitutes(plan: &Plan, topic: Topic, name: &str) -> Additions {
    match topic {
        Topic::NodeDrain | Topic::NodeLoss => Additions::from_iter([(name.to_owned(), 1)]),
        Topic::ZoneLoss => {
            let mut sizes: SortedMap<&str, usize> = SortedMap::new();
            for zone in plan.first_nodes().filter_map(|node| node.shape.labels.get(ZONE)) {
                *sizes.entry(zone.as_str()).or_default() += 1;
            }
            let lost = sizes.remove(&name).unwrap_or(0);
            sizes.keys().map(|zone| (format!("zone/{zone}"), lost.div_ceil(sizes.len()))).collect()
        }
        Topic::Restart => {
            let pools = pools::of(&Vec::from_iter(plan.first_nodes()));
            pools.into_iter().take(1).map(|pool| (pool.name, 1)).collect()
        }
    }
}

fn copies_of_pools(plan: &Plan) -> Additions {
    let pools = pools::of(&Vec::from_iter(plan.first_nodes()));
    pools.into_iter().map(|pool| (pool.name, pool.nodes.len())).collect()
}

/// The cluster whose questions begin with `--add-nodes`. `None` if it can't get these nodes.
fn with_nodes(cluster: &Experiment, additions: &Additions) -> Option<Experiment> {
    if additions.is_empty() {
        return None;
    }
    let add =
        |(like, count): (&String, &usize)| Change::AddNodes { selector: Some(like.clone()), count: *count as u64 };
    let question = Question { changes: additions.iter().map(add).collect(), ..cluster.question.clone() };
    Experiment::new(&cluster.source, question).ok()
}

fn move_new_nodes_to_second_zone(grown: &mut Experiment) {
    let mut added = Vec::new();
    for action in grown.actions() {
        if let Action::AddNodes(addition) = action {
            added.extend(addition.nodes.iter().map(|(id, _)| id.0 as usize));
        }
    }
    for number in added {
        let node = &mut grown.plan.nodes[number];
        let old = std::mem::replace(&mut grown.plan.machines[node.machine.0 as usize].zone, Name::new(SECOND_ZONE));
        // Drivers of volumes have labels of their own with the name of the zone.
        for (key, value) in node.shape.labels.iter_mut() {
            if key.ends_with("zone") && *value == old {
                *value = Name::new(SECOND_ZONE);
            }
        }
    }
}

/// The answer to a case in the cluster with more nodes. `None` if those have not joined in time.
fn ask_again(grown: &Experiment, now: &Round, case: CaseId) -> Result<Option<Answer>, NoAnswer> {
    let Some(survey) = case.topic.survey(grown) else { return Ok(None) };
    let Some(number) = survey.number_of(now.name_of(case)) else { return Ok(None) };
    let experiment = survey.experiment(number);
    let answer = experiment.in_one_seed(now.answer(case).shown_seed)?;
    Ok((answer.marks.len() == experiment.changes.len()).then_some(answer))
}

/// Tries the advice of the gravest finding, as a single question would.
fn raise_limit(now: &Round, row: &WeaknessRow) -> Result<Option<TriedRemedy>, NoAnswer> {
    let case = row.cases[0];
    let mut answer = now.answer(case).clone();
    let Some(position) = answer.findings.iter().position(|finding| finding.nodes_to_add.is_some()) else {
        return Ok(None);
    };
    answer.findings.swap(0, position);
    advice::try_first(&now.survey(case).experiment(case.number), &mut answer)?;
    let finding = answer.findings.swap_remove(0);
    let summary = finding.verdict_with_advice.and(finding.instead);
    Ok(summary.map(|summary| TriedRemedy {
        measure: Measure::RaiseLimit { summary },
        cases: 1,
        left: SortedSet::new(),
    }))
}
