//! The check-up: drains and loses each node, loses each zone, and restarts each workload. Then it
//! applies the safe fixes and asks again, and does the same with those that need a decision.
//!
//! `broken` looks at the cluster as it is. `round` simulates the cases, and `verdicts` makes their
//! table. `weaknesses` finds the harm that is due to the cluster, and `more_nodes` tries a remedy.
//! `fixes` edits manifests, `doubts` says which edits become `questions`, and `bench` tries them in
//! the cases within their `reach`. `rows` folds the findings, and [`patches`] and `component` make
//! the files. [`CheckUp`] is also the format of `--json`.
//!
//! Invariants: the figures with the fixes come from runs with exactly the patches that are written,
//! or from cases that those can't change. No cell of their table is worse than without them.

mod bench;
mod broken;
mod component;
mod doubts;
mod fixes;
mod limits;
mod more_nodes;
pub mod patches;
mod questions;
mod reach;
mod round;
mod rows;
mod standard;
mod verdicts;
mod weaknesses;

use std::sync::Arc;

use clustersim_analysis::model::path_name;
use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::{Kind, Object};
use serde::Serialize;

use crate::advice::fix::RowName;
use crate::answer::{Answer, Verdict};
use crate::change::experiment::Experiment;
use crate::judge::Finding;
use crate::{Assumption, NoAnswer, advice};
use bench::{Asked, Patched, Rounds};
use broken::Present;
pub use broken::Repair;
pub use doubts::Doubt;
use fixes::Manifests;
pub use limits::Limits;
pub use more_nodes::{Measure, TriedRemedy};
use patches::Patch;
pub use questions::{QUESTIONS, Question, Sign};
use reach::Reach;
pub(crate) use round::CaseId;
pub use round::{Round, Topic, TopicResult};
use rows::{Consent, Proposals};
pub use rows::{FixRow, LeftRow};
pub use verdicts::{CLUSTER, Cell, Fate, WorkloadRow};
pub use weaknesses::{Weakness, WeaknessRow};

/// A fix that proves useless only after so many rounds stays. A harmful one never does.
const REVISIONS: usize = 2;
/// The most cases that are asked again with another seed.
const SAMPLE: usize = 3;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct CheckUp {
    format: u32,
    pub cluster: String,
    /// The gravest verdict without the fixes.
    pub verdict: Verdict,
    pub seeds: Vec<u64>,
    /// What is wrong before any disruption, the gravest first.
    pub broken: Vec<Finding>,
    pub repairs: Vec<Repair>,
    /// What is wrong with the cluster itself, the gravest first.
    pub weaknesses: Vec<WeaknessRow>,
    pub now: Round,
    /// `None` without a fix.
    pub with_fixes: Option<Round>,
    /// The one that removes the gravest harm comes first.
    pub fixes: Vec<FixRow>,
    pub patches: Vec<Patch>,
    pub questions: Vec<Question>,
    /// With the fixes and the patches of all questions. `None` without a question.
    pub with_questions: Option<Round>,
    #[serde(flatten)]
    pub limits: Limits,
    /// The findings that remain with the fixes, the gravest first.
    pub left: Vec<LeftRow>,
    pub skipped: Vec<String>,
    pub unhealthy_before: Vec<String>,
    /// The workloads that lack pods only with the fixes, before any question.
    pub unhealthy_with_fixes: Vec<String>,
    pub assumptions: Vec<String>,
    /// The entries of `--accept-file` that match no finding.
    pub unmatched: Vec<String>,
}

impl CheckUp {
    /// `None` if the cluster has no workload. `report` gets each topic of the first round
    /// as soon as it is answered.
    pub fn run(
        cluster: &Experiment,
        seeds: &[u64],
        jobs: usize,
        report: &(dyn Fn(&TopicResult) + Sync),
    ) -> Result<Option<CheckUp>, NoAnswer> {
        let is_asked =
            |it: &&Object| cluster.question.namespace.as_ref().is_none_or(|name| it.meta().namespace == **name);
        let has_gap = |kind: Kind| cluster.gaps.iter().any(|gap| gap.name == kind.qualified_name());
        let runs_pods =
            |kind: Kind| kind.has_rollouts() || kind == Kind::ReplicaSet || (kind.is_custom() && has_gap(kind));
        if !cluster.plan.manifests().filter(is_asked).any(|object| runs_pods(object.kind())) {
            return Ok(None);
        }
        let threads = clustersim_simulation::threads(jobs);
        let now = threads.install(|| Round::ask(cluster, seeds, None, report))?;

        let manifests = Manifests::new(cluster, now.unsettled());
        let mut safe = Proposals::new(Consent::Needless, &manifests);
        let with_fixes = threads.install(|| revise(cluster, seeds, &now, &manifests, &mut safe))?;

        let fixed = safe.applied();
        let fixed_cluster = with_manifests(cluster, &manifests, &fixed);
        let last = with_fixes.as_ref().unwrap_or(&now);
        let mut doubtful = Proposals::new(Consent::Needed, &fixed);
        let with_questions = threads.install(|| revise(&fixed_cluster, seeds, last, &fixed, &mut doubtful))?;
        let questions = questions::all(&doubtful, &fixed, last);
        let mut check_up = CheckUp { questions, with_questions, ..CheckUp::new(now, with_fixes, &safe, &manifests) };
        if Reach::applies_to(cluster) && check_up.with_questions.is_some() {
            let sentence = "the patches of questions leave room for the drains and restarts of other workloads (--exact simulates each)";
            check_up.assumptions.push(sentence.to_owned());
        }
        threads.install(|| check_up.add_broken(cluster, &manifests))?;
        for row in &mut check_up.weaknesses {
            row.remedy = more_nodes::try_remedy(cluster, &check_up.now, row)?;
        }
        Ok(Some(check_up))
    }

    fn add_broken(&mut self, cluster: &Experiment, manifests: &Manifests) -> Result<(), NoAnswer> {
        let seed = self.now.topics[0].answers[0].shown_seed;
        let present = Present::simulate(cluster, seed)?;
        self.repairs = present.repairs(cluster, manifests, seed)?;
        for finding in present.findings {
            if let Some(acceptance) = cluster.question.accepted.iter().find(|it| it.covers(&finding)) {
                self.unmatched.retain(|entry| Some(entry) != acceptance.as_entry().as_ref());
                self.assumptions.extend(acceptance.record(&finding).1.map(Assumption::sentence));
            } else {
                self.verdict = self.verdict.min(finding.class.verdict());
                self.broken.push(Finding { seeds: vec![seed], ..finding });
            }
        }
        self.repairs.retain(|repair| self.broken.iter().any(|finding| repair.is_for(finding)));
        Ok(())
    }

    /// The name and the text of each file with patches, within the folder of the results.
    pub fn files(&self) -> Vec<(String, String)> {
        let mut files = patches::files(patches::FIXES, &self.patches);
        for question in &self.questions {
            files.extend(patches::files(&question.folder, &question.patches));
        }
        for repair in &self.repairs {
            files.extend(patches::files(&repair.folder, &repair.patches));
        }
        files
    }

    fn new(now: Round, with_fixes: Option<Round>, proposals: &Proposals, manifests: &Manifests) -> CheckUp {
        let first: &Answer = &now.topics[0].answers[0];
        let last = with_fixes.as_ref().unwrap_or(&now);
        let patches = patches::between(manifests, &proposals.applied(), patches::FIXES);
        let fixes = proposals.rows(last, &patches);
        let mut unmatched = first.unmatched.clone();
        unmatched.retain(|entry| now.answers().all(|(_, answer)| answer.unmatched.contains(entry)));
        CheckUp {
            format: 1,
            cluster: first.cluster.clone(),
            verdict: now.verdict,
            seeds: first.seeds.iter().map(|seed| seed.seed).collect(),
            left: rows::left(last, &now),
            skipped: first.skipped.clone(),
            unhealthy_before: first.unhealthy_before.clone(),
            unhealthy_with_fixes: last.unsettled().difference(&now.unsettled()).map(path_name).collect(),
            assumptions: assumptions(&now, &fixes),
            unmatched,
            broken: Vec::new(),
            repairs: Vec::new(),
            weaknesses: weaknesses::rows(&now),
            questions: Vec::new(),
            with_questions: None,
            limits: Limits::new(manifests, &now),
            fixes,
            patches,
            now,
            with_fixes,
        }
    }
}

/// Proposes fixes, withdraws some until the rest passes the trial, and returns the round with
/// those. The first round may also uncover harm that needs further fixes.
fn revise(
    cluster: &Experiment,
    seeds: &[u64],
    now: &Round,
    manifests: &Manifests,
    proposals: &mut Proposals,
) -> Result<Option<Round>, NoAnswer> {
    proposals.add(now, manifests, true);
    let trial = Rounds::trial(cluster, seeds, now, proposals.gravest_cases(SAMPLE));
    let mut rounds = 0;
    let is_short_of_nodes = now.is_short_of_nodes();
    while !proposals.is_empty() {
        // On full nodes, chance decides whose pods lack room, so each round blames another fix.
        if is_short_of_nodes && rounds == REVISIONS {
            proposals.withdraw_all();
            break;
        }
        rounds += 1;
        let fixed = proposals.applied();
        let reach = Reach::new(cluster, manifests, &fixed, proposals.consent);
        let changed = Patched { cluster: with_manifests(cluster, manifests, &fixed), reach };
        let outcome = trial.attempt(&changed, 0)?;
        let Asked::All(round) = outcome.benefit.detail else { unreachable!("the first setup has the user's seeds") };
        let mut is_revised = proposals.withdraw_for(&round.unsettled().difference(&now.unsettled()).cloned().collect());
        if rounds <= REVISIONS && advice::is_small(cluster) {
            is_revised |= proposals.withdraw_useless(&round);
            is_revised |= rounds == 1 && proposals.add(&round, &fixed, false);
        }
        if is_revised
            || proposals.withdraw_harmful(&outcome.new_harms, now)
            || proposals.withdraw_worsening(&verdicts::worsened(now, &round))
        {
            continue;
        }
        let outcome = trial.attempt(&changed, 1)?;
        let Asked::Sample(answers) = outcome.benefit.detail else { unreachable!("the second setup has another seed") };
        let was_lucky = proposals.withdraw_lucky(&round, &answers);
        if !proposals.withdraw_harmful(&outcome.new_harms, now) && !was_lucky {
            return Ok(Some(round));
        }
    }
    Ok(None)
}

/// The cluster in which the changed manifests roll out before the first question.
fn with_manifests(cluster: &Experiment, old: &Manifests, new: &Manifests) -> Experiment {
    let mut experiment = cluster.asked_again();
    experiment.has_fixes = true;
    let changed: SortedSet<_> =
        new.objects.keys().filter(|key| old.objects.get(*key) != new.objects.get(*key)).collect();
    for object in advice::objects_mut(&mut experiment.plan) {
        let key = object.key();
        if changed.contains(&key) {
            *object = Arc::clone(&new.objects[&key]);
        }
    }
    for key in changed.into_iter().filter(|key| !old.objects.contains_key(*key)) {
        advice::add_with_workload(&mut experiment.plan, Arc::clone(&new.objects[key]));
    }
    experiment
}

fn assumptions(round: &Round, fixes: &[FixRow]) -> Vec<String> {
    let mut all = Vec::new();
    if round.topic(Topic::NodeLoss).is_some_and(|losses| losses.survey.common.plan.traffic.is_empty()) {
        all.push("a loss is survived although requests fail until it is noticed (--lose shows them)".to_owned());
    }
    let has_members = |fate: Fate| matches!(fate, Fate::EnoughPods { .. } | Fate::LostMajority);
    if round.workloads.iter().flat_map(|row| row.cells.values()).any(|cell| has_members(cell.fate)) {
        all.push(
            "a workload needs the pods of its PodDisruptionBudget, and a StatefulSet otherwise a majority".to_owned(),
        );
    }
    let mut kinds: SortedMap<String, SortedSet<Kind>> = SortedMap::new();
    for object in round.topics.iter().take(1).flat_map(|topic| topic.survey.common.plan.manifests()) {
        if object.kind().has_rollouts() {
            kinds.entry(path_name(&object.key())).or_default().insert(object.kind());
        }
    }
    for (name, _) in kinds.iter().filter(|(_, kinds)| kinds.len() > 1) {
        all.push(format!(
            "the workloads of different kinds that are called {name} share one row, with their worst results"
        ));
    }
    let doubled = fixes.iter().filter(|row| row.fix == RowName::TWO_REPLICAS).flat_map(|row| &row.objects);
    all.extend(
        Assumption::naming("the programs of {} can run twice, as their autoscalers or annotations say", doubled)
            .map(Assumption::sentence),
    );
    let shortcuts = Vec::from_iter(round.topics.iter().flat_map(|topic| topic.shortcuts.clone()));
    if !shortcuts.is_empty() {
        all.push("independent cases may share a run (--exact simulates each)".to_owned());
    }
    all.extend(Assumption::sentences(round.answers().flat_map(|(_, answer)| &answer.assumed)));
    all.extend(shortcuts);
    let mut seen = SortedSet::new();
    all.retain(|sentence| seen.insert(sentence.clone()));
    all
}
