//! Asks all questions of a check-up once.

use clustersim_base::{Duration, SortedSet};
use clustersim_objects::Key;
use clustersim_simulator::engine::remedy::Remedy;
use serde::Serialize;

use super::reach::Reach;
use super::standard;
use super::verdicts::{self, WorkloadRow};
use super::weaknesses::Layout;
use crate::NoAnswer;
use crate::answer::{Answer, Verdict};
use crate::change::experiment::Experiment;
use crate::each::{Answers, By, Case, Each, Survey, ranking};
use crate::judge::{Class, Finding};
use crate::run::requests;

/// The default time for each pod of a roll-out. A DaemonSet replaces one pod after another.
const PER_POD: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Topic {
    NodeDrain,
    NodeLoss,
    ZoneLoss,
    Restart,
}

impl Topic {
    pub const ALL: [Topic; 4] = [Topic::NodeDrain, Topic::NodeLoss, Topic::ZoneLoss, Topic::Restart];

    pub fn each(self) -> Each {
        match self {
            Topic::NodeDrain | Topic::NodeLoss => Each::Node,
            Topic::ZoneLoss => Each::Zone,
            Topic::Restart => Each::Workload,
        }
    }

    pub fn by(self) -> By {
        match self {
            Topic::NodeDrain => By::Drain,
            Topic::NodeLoss | Topic::ZoneLoss => By::Loss,
            Topic::Restart => By::Restart,
        }
    }

    /// `None` if the cluster has no nodes, zones or workloads.
    pub(super) fn survey(self, cluster: &Experiment) -> Option<Survey> {
        let mut common = cluster.clone();
        common.standard = &standard::OF_CHANGES;
        if self.by() == By::Loss {
            requests::end_needless(cluster, &mut common.plan);
            common.standard = &standard::OF_LOSSES;
        }
        if self == Topic::NodeDrain && !cluster.question.force {
            common.question.force = true;
            common.standard = &standard::OF_DRAINS;
        }
        let has_default_limit = cluster.question.autoscaled_limit.is_some();
        if self == Topic::Restart && has_default_limit {
            common.question.limit = common.question.limit.max(PER_POD * cluster.plan.nodes.len() as u64);
            common.plan.duration += common.question.limit;
        }
        Survey::new(common, self.each(), Some(self.by())).ok()
    }
}

/// One question of a round.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct CaseId {
    pub topic: Topic,
    pub number: usize,
}

#[derive(Serialize)]
pub struct TopicResult {
    pub topic: Topic,
    /// The numbers of the cases with "no harm found", and with "unsure".
    pub survived: usize,
    pub unsure: usize,
    /// The number of those whose only harm is that workloads run on with fewer pods.
    pub degraded: usize,
    pub cases: Vec<Case>,
    #[serde(skip)]
    pub(crate) survey: Survey,
    #[serde(skip)]
    pub(crate) answers: Vec<Answer>,
    #[serde(skip)]
    pub(crate) shortcuts: Vec<String>,
}

#[derive(Serialize)]
pub struct Round {
    pub verdict: Verdict,
    pub topics: Vec<TopicResult>,
    /// The verdicts of each workload, the gravest first.
    pub workloads: Vec<WorkloadRow>,
    /// The cycles of calls that never start cold.
    #[serde(skip)]
    pub(crate) cycles: Vec<Finding>,
    #[serde(skip)]
    pub(super) layout: Layout,
}

impl Round {
    /// `earlier` has the round without some patches, and the cases that those can change.
    pub(super) fn ask(
        cluster: &Experiment,
        seeds: &[u64],
        earlier: Option<(&Round, &Reach)>,
        report: &(dyn Fn(&TopicResult) + Sync),
    ) -> Result<Round, NoAnswer> {
        let mut round = Round {
            verdict: Verdict::NoHarmFound,
            topics: Vec::new(),
            workloads: Vec::new(),
            cycles: Vec::new(),
            layout: Layout::new(&cluster.plan),
        };
        for topic in Topic::ALL {
            let Some(survey) = topic.survey(cluster) else { continue };
            let kept = earlier.and_then(|(round, reach)| Some(reach.kept(round.topic(topic)?, &survey, seeds)));
            let Answers { answers, cases, shortcuts } = survey.answers(seeds, kept.transpose()?.unwrap_or_default())?;
            round.cycles = ranking::cycles(&survey, &answers).into_iter().map(|point| point.finding).collect();
            let with = |verdict| cases.iter().filter(|case| case.verdict == verdict).count();
            let result = TopicResult {
                topic,
                survived: with(Verdict::NoHarmFound),
                unsure: with(Verdict::Unsure),
                degraded: answers.iter().filter(|answer| is_degraded(answer)).count(),
                cases,
                survey,
                answers,
                shortcuts,
            };
            report(&result);
            round.topics.push(result);
        }
        let of_cycles = round.cycles.iter().map(|cycle| cycle.class.verdict());
        round.verdict =
            round.answers().map(|(_, answer)| answer.verdict).chain(of_cycles).fold(round.verdict, Verdict::min);
        round.workloads = verdicts::rows(cluster, &round);
        Ok(round)
    }

    pub(crate) fn answers(&self) -> impl Iterator<Item = (CaseId, &Answer)> {
        self.topics.iter().flat_map(|it| {
            it.answers.iter().enumerate().map(|(number, answer)| (CaseId { topic: it.topic, number }, answer))
        })
    }

    pub(crate) fn topic(&self, topic: Topic) -> Option<&TopicResult> {
        self.topics.iter().find(|it| it.topic == topic)
    }

    pub(super) fn answer(&self, case: CaseId) -> &Answer {
        &self.topic(case.topic).expect("all rounds have the same topics").answers[case.number]
    }

    /// The node, zone or workload of a case.
    pub(super) fn name_of(&self, case: CaseId) -> &str {
        &self.topic(case.topic).expect("all rounds have the same topics").cases[case.number].name
    }

    /// The options with which a single question shows a finding of a case.
    pub(super) fn option(&self, case: CaseId, finding: &Finding) -> String {
        let option = self.survey(case).option(case.number);
        let is_refusal = |it: &Finding| it.remedy == Some(Remedy::DrainForce.into());
        let needs_force = !is_refusal(finding) && self.answer(case).findings.iter().any(is_refusal);
        if needs_force { format!("{option} --drain-force") } else { option }
    }

    pub(crate) fn survey(&self, case: CaseId) -> &Survey {
        &self.topic(case.topic).expect("all rounds have the same topics").survey
    }

    /// The workloads that lack pods, keep restarting, or are still rolling out before any question.
    pub(super) fn unsettled(&self) -> SortedSet<Key> {
        let first = &self.topics[0];
        let restarting = first.survey.common.knowledge.symptoms.iter().filter(|symptom| symptom.restarts.is_some());
        first.answers[0].unsettled.iter().cloned().chain(restarting.filter_map(|it| it.subject().key())).collect()
    }
}

fn is_degraded(answer: &Answer) -> bool {
    let mut harm = answer.findings.iter().filter(|finding| finding.class.verdict() <= Verdict::Harm);
    let is_mild = |finding: &Finding| {
        [Class::MissingReplicas, Class::BelowBudget].contains(&finding.class) && finding.outage == Duration::ZERO
    };
    answer.verdict == Verdict::Harm && harm.all(is_mild)
}
