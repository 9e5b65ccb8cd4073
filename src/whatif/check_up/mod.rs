//! The check-up: drains and loses each node, loses each zone, and restarts each workload. Then it
//! applies the fixes for all findings, and asks all questions again.
//!
//! `round` asks the questions, `fixes` edits manifests, `bench` tries them, `rows` folds the
//! findings, and [`patches`] makes the files. [`CheckUp`] is also the format of `--json`.
//!
//! Invariant: the figures with the fixes come from runs with exactly the patches that are written.

mod bench;
mod fixes;
pub mod patches;
mod round;
mod rows;

use std::sync::Arc;

use clustersim_analysis::model::path_name;
use clustersim_base::SortedSet;
use clustersim_objects::Object;
use serde::Serialize;

use crate::advice::table::RowName;
use crate::advice::trial::Trial;
use crate::answer::{Answer, Verdict};
use crate::change::experiment::Experiment;
use crate::{Assumption, NoAnswer, advice};
use bench::{Asked, Rounds};
use fixes::Manifests;
use patches::Patch;
pub(crate) use round::CaseId;
pub use round::{Round, Topic, TopicResult};
use rows::Proposals;
pub use rows::{FixRow, LeftRow};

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
    pub now: Round,
    /// `None` without a fix.
    pub with_fixes: Option<Round>,
    /// The one that removes the gravest harm comes first.
    pub fixes: Vec<FixRow>,
    pub patches: Vec<Patch>,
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
        if !cluster.plan.manifests().filter(is_asked).any(|object| object.kind().has_rollouts()) {
            return Ok(None);
        }
        let threads = crate::threads(jobs);
        let now = threads.install(|| Round::ask(cluster, seeds, report))?;

        let manifests = Manifests::new(cluster);
        let mut proposals = Proposals::default();
        proposals.add(&now, &manifests, true);
        let trial = Rounds::trial(cluster, seeds, &now, proposals.gravest_cases(SAMPLE));
        let with_fixes = threads.install(|| revise(cluster, &trial, &now, &manifests, &mut proposals))?;
        Ok(Some(CheckUp::new(now, with_fixes, &proposals, &manifests)))
    }

    fn new(now: Round, with_fixes: Option<Round>, proposals: &Proposals, manifests: &Manifests) -> CheckUp {
        let first: &Answer = &now.topics[0].answers[0];
        let last = with_fixes.as_ref().unwrap_or(&now);
        let patches = patches::between(manifests, &proposals.applied_to(manifests));
        let fixes = proposals.rows(last, manifests, &patches);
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
            fixes,
            patches,
            now,
            with_fixes,
        }
    }
}

/// Withdraws fixes until the rest passes the trial, and returns the round with those. The first
/// round may also uncover harm that needs further fixes.
fn revise(
    cluster: &Experiment,
    trial: &Trial<Rounds>,
    now: &Round,
    manifests: &Manifests,
    proposals: &mut Proposals,
) -> Result<Option<Round>, NoAnswer> {
    let mut rounds = 0;
    while !proposals.is_empty() {
        rounds += 1;
        let fixed = proposals.applied_to(manifests);
        let changed = with_manifests(cluster, manifests, &fixed);
        let outcome = trial.attempt(&changed, 0)?;
        let Asked::All(round) = outcome.benefit.detail else { unreachable!("the first setup has the user's seeds") };
        let mut is_revised = proposals.withdraw_for(&round.unsettled().difference(&now.unsettled()).cloned().collect());
        if rounds <= REVISIONS && advice::is_small(cluster) {
            is_revised |= proposals.withdraw_useless(&round);
            is_revised |= rounds == 1 && proposals.add(&round, &fixed, false);
        }
        if is_revised || proposals.withdraw_harmful(&outcome.new_harms, now, manifests) {
            continue;
        }
        let outcome = trial.attempt(&changed, 1)?;
        let Asked::Sample(answers) = outcome.benefit.detail else { unreachable!("the second setup has another seed") };
        let was_lucky = proposals.withdraw_lucky(&round, &answers);
        if !proposals.withdraw_harmful(&outcome.new_harms, now, manifests) && !was_lucky {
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
    let added = changed.into_iter().filter(|key| !old.objects.contains_key(*key));
    experiment.plan.workload.extend(added.map(|key| Arc::clone(&new.objects[key])));
    experiment
}

fn assumptions(round: &Round, fixes: &[FixRow]) -> Vec<String> {
    let mut all = Vec::new();
    if round.topic(Topic::NodeLoss).is_some_and(|losses| losses.survey.common.plan.traffic.is_empty()) {
        all.push("a loss is survived although requests fail until it is noticed (--lose shows them)".to_owned());
    }
    let doubled = fixes.iter().filter(|row| row.fix == RowName::TwoReplicas).flat_map(|row| &row.objects);
    all.extend(Assumption::naming("the programs of {} can run twice", doubled).map(Assumption::sentence));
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
