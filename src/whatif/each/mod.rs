//! `--each`: asks one question per node, zone or workload, and ranks the cluster's weak points.
//!
//! This module makes the questions, `shortcuts` and `side_by_side` save runs in large clusters,
//! `ranking` folds the findings, and `output` prints them. The cluster is loaded and warmed up
//! once: all questions share one plan, which has the steps of all.

pub(crate) mod ranking;
mod shortcuts;
mod side_by_side;

use clustersim_analysis::model::path_name;
use clustersim_base::text::quoted;
use clustersim_base::{Name, Order, SortedMap, SortedSet, Time};
use clustersim_manifest::InputError;
use clustersim_objects::node::labels::ZONE;
use clustersim_objects::{Key, Object};
use clustersim_scenario::loss::{Domain, Loss};
use clustersim_simulator::engine::plan::{Action, Fault, FaultPlan, Machine, NodePlan, PowerLoss};
use rayon::prelude::*;
use serde::Serialize;

use super::advice;
use crate::NoAnswer;
use crate::answer::Answer;
use crate::change::experiment::{Experiment, PlannedChange, add_step, targets};
use crate::change::{Change, nodes, object_name};
use crate::run::SharedSeeds;
use crate::run::warm_up::SharedPlan;

pub use ranking::{Case, Ranking, WeakPoint};
pub(crate) use shortcuts::LEAST_NODES;
use shortcuts::Shortcuts;

/// With more questions, the answers keep no gauges: each has those of the whole cluster.
const MOST_MEASURED: usize = 100;

/// What the questions are about.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Each {
    Node,
    Zone,
    Workload,
}

/// What happens to each of them.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum By {
    Drain,
    Loss,
    Restart,
}

impl Each {
    pub fn noun(self) -> &'static str {
        match self {
            Each::Node => "node",
            Each::Zone => "zone",
            Each::Workload => "workload",
        }
    }
}

/// The questions, ready to be simulated.
pub struct Survey {
    /// Has the changes that come first in each question.
    pub common: Experiment,
    each: Each,
    by: By,
    /// The name of each node, zone or workload, and its change.
    questions: Vec<(String, PlannedChange)>,
    /// For the drains of nodes: the step that only cordons each.
    cordons: Vec<u32>,
}

/// The answer and the case of each question, and a sentence about each shortcut.
pub(crate) struct Answers {
    pub answers: Vec<Answer>,
    pub cases: Vec<Case>,
    pub shortcuts: Vec<String>,
}

impl Survey {
    /// Without `by`, nodes are drained, zones are lost and workloads are restarted.
    pub fn new(mut common: Experiment, each: Each, by: Option<By>) -> Result<Survey, InputError> {
        let wrong = |flag: &str, message: String| InputError::new(flag, None, "", message);
        let by = match (each, by) {
            (Each::Node, None) | (Each::Node | Each::Zone, Some(By::Drain)) => By::Drain,
            (Each::Zone, None) | (Each::Node | Each::Zone, Some(By::Loss)) => By::Loss,
            (Each::Workload, None | Some(By::Restart)) => By::Restart,
            (Each::Node | Each::Zone, Some(By::Restart)) | (Each::Workload, Some(By::Drain | By::Loss)) => {
                let error = wrong("--by", format!("this is not possible for a {}", each.noun()));
                return Err(error.expecting(if each == Each::Workload { "restart" } else { "drain or loss" }));
            }
        };
        let mut questions = Vec::new();
        if each == Each::Workload {
            for (name, key) in workloads(&common) {
                questions.push((name, common.plan_restart(&key)));
            }
        }
        for (name, change) in changes(&common, each, by) {
            let fault = if let Change::Lose(loss) = &change { Some(power_loss(&common, loss)) } else { None };
            let planned = common.plan_further(&change, fault)?;
            questions.push((name, planned));
        }
        if questions.is_empty() {
            let namespace = common.question.namespace.as_ref().filter(|_| each == Each::Workload);
            let place = namespace.map_or_else(|| "cluster".to_owned(), |name| format!("namespace {name}"));
            return Err(wrong("--each", format!("the {place} has no {}", each.noun())).expecting(match each {
                Each::Node => "nodes that the other changes leave".to_owned(),
                Each::Zone => format!("nodes with the label {ZONE}"),
                Each::Workload => "Deployments, StatefulSets or DaemonSets".to_owned(),
            }));
        }
        let mut cordons = Vec::new();
        if (each, by) == (Each::Node, By::Drain) {
            for (name, planned) in &questions {
                cordons.push(add_step(
                    &mut common.plan,
                    &planned.description,
                    Action::Cordon { node: Name::new(name) },
                ));
            }
        }
        common.shared_plan = (!common.question.exact).then(SharedPlan::default);
        Ok(Survey { common, each, by, questions, cordons })
    }

    /// The number of questions: at least one.
    pub fn questions(&self) -> usize {
        self.questions.len()
    }

    /// The number of the question about this node, zone or workload.
    pub(crate) fn number_of(&self, name: &str) -> Option<usize> {
        self.questions.iter().position(|(own, _)| own == name)
    }

    /// The experiment of one question.
    pub(crate) fn experiment(&self, number: usize) -> Experiment {
        self.experiment_of(&[number])
    }

    fn experiment_of(&self, numbers: &[usize]) -> Experiment {
        let mut experiment = self.common.clone();
        for (_, planned) in numbers.iter().map(|number| &self.questions[*number]) {
            experiment.question.changes.extend(planned.asked.clone());
            experiment.changes.push(planned.clone());
        }
        experiment
    }

    /// The option that asks one question by itself: `--drain worker-1`.
    pub(crate) fn option(&self, number: usize) -> String {
        let (name, planned) = &self.questions[number];
        match (self.by, self.each) {
            (By::Drain, Each::Node) => format!("--drain {}", quoted(name)),
            (By::Drain, each) => format!("--drain {}/{}", each.noun(), quoted(name)),
            (By::Loss, each) => format!("--lose {}/{}", each.noun(), quoted(name)),
            (By::Restart, _) => format!("--restart {}", quoted(&object_name(&self.restarted(planned)))),
        }
    }

    /// The workload that a question restarts.
    pub(crate) fn workload_of(&self, number: usize) -> Key {
        self.restarted(&self.questions[number].1)
    }

    fn restarted(&self, planned: &PlannedChange) -> Key {
        targets(self.common.action(planned.steps[0])).remove(0)
    }

    /// Simulates all questions on `jobs` threads. The result does not depend on their number.
    pub fn run(&self, seeds: &[u64], jobs: usize) -> Result<Ranking, NoAnswer> {
        let threads = clustersim_simulation::threads(jobs);
        let Answers { mut answers, cases, shortcuts } = threads.install(|| self.answers(seeds, SortedMap::new()))?;
        let mut points = ranking::weak_points(self, &answers);
        self.try_advice(&mut points, &mut answers, jobs)?;
        points.extend(ranking::cycles(self, &answers));
        points.order_by_key(WeakPoint::rank);
        let gravest = points.first().map_or(0, |first| first.question);
        if answers[gravest].runs[1].gauges.is_empty() {
            let again = || self.experiment(gravest).in_one_seed(answers[gravest].shown_seed);
            let Answer { runs, marks, .. } = threads.install(again)?;
            answers[gravest].runs = runs;
            answers[gravest].marks = marks;
        }
        let mut ranking = Ranking::new(self, points, answers, cases);
        ranking.assumptions.extend(shortcuts);
        Ok(ranking)
    }

    /// Answers all questions on the current threads, and tries no advice.
    /// The questions with a `kept` answer are not simulated.
    pub(crate) fn answers(&self, seeds: &[u64], kept: SortedMap<usize, Answer>) -> Result<Answers, NoAnswer> {
        let shared = SharedSeeds::new(seeds, self.questions());
        let mut shortcuts = Shortcuts::new(self, seeds, &kept)?;
        let mut known = shortcuts.drain_together(&shared)?;
        known.extend(kept);
        shortcuts.ask_side_by_side(&shared, &mut known)?;
        let open = Vec::from_iter((0..self.questions()).filter(|it| !known.contains_key(it) && shortcuts.is_own(*it)));
        let keeps_runs = self.questions() <= MOST_MEASURED;
        let answer = |number: &usize| {
            let answer = shared.answer(&self.experiment(*number), true)?;
            Ok((*number, if keeps_runs { answer } else { Answer { runs: Default::default(), ..answer } }))
        };
        for answer in open.par_iter().with_max_len(1).map(answer).collect::<Vec<_>>() {
            known.extend([answer?]);
        }
        let answers = Vec::from_iter((0..self.questions()).map(|it| known[&shortcuts.judged_by(it)].clone()));
        let mut cases = Vec::from_iter(self.questions.iter().zip(&answers).map(|((name, _), it)| Case::new(name, it)));
        let shortcuts = shortcuts.disclose(&mut cases);
        Ok(Answers { answers, cases, shortcuts })
    }

    /// Simulates the advice for each weak point, in the question that has its gravest finding.
    fn try_advice(&self, points: &mut [WeakPoint], answers: &mut [Answer], jobs: usize) -> Result<(), NoAnswer> {
        let mut work: Vec<(&mut Answer, Vec<&mut WeakPoint>)> = answers.iter_mut().map(|it| (it, Vec::new())).collect();
        for point in points.iter_mut().filter(|point| point.finding.instead.is_some()) {
            work[point.question].1.push(point);
        }
        let try_all = |(answer, points): (&mut Answer, Vec<&mut WeakPoint>)| {
            for point in points {
                answer.findings.swap(0, point.position);
                advice::try_first(&self.experiment(point.question), answer)?;
                point.finding = answer.findings[0].clone();
                answer.findings.swap(0, point.position);
            }
            Ok(())
        };
        clustersim_simulation::threads(jobs)
            .install(|| work.into_par_iter().map(try_all).collect::<Vec<_>>())
            .into_iter()
            .collect()
    }
}

fn is_deleted(common: &Experiment, key: &Key) -> bool {
    common.actions().any(|it| matches!(it, Action::Delete { key: gone, .. } if gone == key))
}

/// The workloads that the common changes leave, each with its name in the ranking.
fn workloads(common: &Experiment) -> Vec<(String, Key)> {
    let all = common.plan.manifests().filter(|object| object.kind().has_rollouts()).map(Object::key);
    let is_asked = |key: &Key| common.question.namespace.as_ref().is_none_or(|it| it == key.namespace());
    let keys: SortedSet<Key> = all.filter(|key| is_asked(key) && !is_deleted(common, key)).collect();
    let mut seen = SortedSet::new();
    let shared: SortedSet<String> = keys.iter().map(path_name).filter(|name| !seen.insert(name.clone())).collect();
    let name = |key: &Key| if shared.contains(&path_name(key)) { object_name(key) } else { path_name(key) };
    keys.iter().map(|key| (name(key), key.clone())).collect()
}

/// The name and the change for each node or zone that the common changes leave.
fn changes(common: &Experiment, each: Each, by: By) -> Vec<(String, Change)> {
    let (plan, actions) = (&common.plan, Vec::from_iter(common.actions()));

    let lost = common.changes.iter().filter_map(|change| change.loss.as_ref()?.1.fault.target().machines().cloned());
    let lost: Vec<_> = lost.flatten().collect();
    let is_left = |node: &&NodePlan| {
        let is_drained = actions.iter().any(|it| matches!(it, Action::Drain(drain) if drain.node == node.shape.name));
        !lost.contains(&node.machine) && !is_drained && !is_deleted(common, &Key::node(&node.shape.name))
    };
    let (old, added) = nodes::present(plan);
    let nodes = old.into_iter().chain(added).filter(is_left);
    let place = |domain: Domain, name: &Name, selector: String| {
        let loss = Change::Lose(Loss { domain, name: name.to_string(), at: None });
        (name.to_string(), if by == By::Loss { loss } else { Change::Drain(selector) })
    };
    match each {
        Each::Node => nodes.map(|node| place(Domain::Node, &node.shape.name, node.shape.name.to_string())).collect(),
        Each::Zone => {
            let zones: SortedSet<&Name> = nodes.filter_map(|node| node.shape.labels.get(ZONE)).collect();
            zones.into_iter().map(|zone| place(Domain::Zone, zone, format!("{ZONE}={zone}"))).collect()
        }
        Each::Workload => Vec::new(),
    }
}

/// The fault that the lowering makes of `--lose`. Clients keep running.
pub(crate) fn power_loss(common: &Experiment, loss: &Loss) -> FaultPlan {
    let plan = &common.plan;
    let is_client = |id| plan.traffic.iter().any(|source| source.from.contains(&id));
    let is_server = |id| {
        let of_control_plane = [&plan.etcd, &plan.api_servers, &plan.managers, &plan.schedulers];
        !is_client(id)
            || plan.nodes.iter().any(|it| it.machine == id)
            || of_control_plane.iter().any(|it| it.contains(&id))
    };
    let is_meant = |machine: &Machine| match loss.domain {
        Domain::Node => machine.name == *loss.name,
        Domain::Zone => machine.zone == *loss.name,
        Domain::Rack => machine.rack == *loss.name,
    };
    let machines = (0..).map(clustersim_protocol::wire::MachineId).zip(&plan.machines);
    let mut on: Vec<_> =
        machines.filter(|(id, machine)| is_meant(machine) && is_server(*id)).map(|(id, _)| id).collect();
    // An imported node may have the name of a machine of the simulated control plane.
    on.retain(|id| loss.domain != Domain::Node || plan.nodes.iter().any(|node| node.machine == *id));
    let (description, fault) = (format!("power loss of {loss}").into(), Fault::PowerLoss(PowerLoss { on }));
    let named = |domain| Vec::from_iter((loss.domain == domain).then(|| loss.name.as_str().into()));
    let area = clustersim_simulator::engine::plan::Area {
        zones: named(Domain::Zone),
        racks: named(Domain::Rack),
        ..Default::default()
    };
    FaultPlan { at: Time::NEVER, until: None, description, fault, lookup: None, area, drawn: None, entry: None }
}
