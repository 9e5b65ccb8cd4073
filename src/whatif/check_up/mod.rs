//! The check-up: drains and loses each node, loses each zone, and restarts each workload. Then it
//! applies the fixes for all findings, and asks all questions again.
//!
//! `round` asks the questions, `fixes` edits manifests, `rows` folds the findings, and [`patches`]
//! makes the files. [`CheckUp`] is also the format of `--json`.
//!
//! Invariant: the figures with the fixes come from runs with exactly the patches that are written.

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
use crate::answer::{Answer, Verdict};
use crate::change::experiment::Experiment;
use crate::{Assumption, NoAnswer, advice};
use fixes::Manifests;
use patches::Patch;
pub(crate) use round::CaseId;
pub use round::{Round, Topic, TopicResult};
use rows::Proposals;
pub use rows::{FixRow, LeftRow};

/// How often the fixes are tried. A trial may show that one is useless, or uncover further harm.
const MOST_TRIALS: usize = 3;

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
        let mut with_fixes = None;
        for trial in 1..=MOST_TRIALS {
            if proposals.is_empty() {
                break;
            }
            let fixed = proposals.applied_to(&manifests);
            let round = threads.install(|| Round::ask(&with_manifests(cluster, &manifests, &fixed), seeds, &|_| {}))?;
            let broken = round.unsettled().difference(&now.unsettled()).cloned().collect();
            let mut is_revised = trial < MOST_TRIALS && proposals.withdraw_for(&broken);
            if trial < MOST_TRIALS && advice::is_small(cluster) {
                is_revised |= proposals.withdraw_useless(&round);
                // A later addition could not be withdrawn any more.
                is_revised |= trial == 1 && proposals.add(&round, &fixed, false);
            }
            if !is_revised {
                with_fixes = Some(round);
                break;
            }
        }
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
