//! The fixes that wait for the user's decision: one question for each workload, with its patches.

use clustersim_analysis::model::path_name;
use clustersim_base::{Order, SortedMap, SortedSet};
use clustersim_objects::{Key, Object};
use serde::Serialize;

use super::Round;
use super::doubts::Doubt;
use super::fixes::Manifests;
use super::patches::{self, Patch};
use super::rows::Proposals;
use crate::advice::fix::Fix;
use crate::advice::table::RowName;
use crate::state;

/// The folder with the folders of all questions.
pub const QUESTIONS: &str = "questions";

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Question {
    /// As `NAMESPACE/NAME`.
    pub object: String,
    pub doubts: SortedSet<Doubt>,
    /// What in the manifest suggests that the program must run alone.
    pub against: Option<Sign>,
    pub fixes: SortedSet<RowName>,
    /// The place of its files, within the results.
    pub folder: String,
    /// They build on the safe patches.
    pub patches: Vec<Patch>,
}

impl Question {
    pub(crate) fn has_tried(&self, fix: &Fix) -> bool {
        let row = if fix.adds_pods() { RowName::TwoReplicas } else { fix.row };
        self.fixes.contains(&row) && self.patches.iter().any(|patch| patch.object == fix.object)
    }
}

#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Sign {
    Recreate,
    /// It has an `emptyDir` or a `hostPath`.
    LocalVolume,
}

impl Sign {
    fn of(workload: &Object) -> Option<Sign> {
        if state::recreates(workload) {
            return Some(Sign::Recreate);
        }
        let manifest = workload.to_json();
        let volumes = manifest.pointer("/spec/template/spec/volumes")?.as_array()?;
        volumes.iter().any(|it| it.get("emptyDir").or(it.get("hostPath")).is_some()).then_some(Sign::LocalVolume)
    }
}

/// `manifests` and `round` are those with the safe fixes. The order is that of the table.
pub(super) fn all(proposals: &Proposals, manifests: &Manifests, round: &Round) -> Vec<Question> {
    let mut by_subject: SortedMap<Key, Vec<&Fix>> = SortedMap::new();
    for fix in proposals.fixes() {
        by_subject.entry(manifests.subject_of(fix)).or_default().push(fix);
    }
    let mut questions = Vec::new();
    for (subject, fixes) in by_subject {
        let mut fixed = manifests.clone();
        for fix in &fixes {
            fixed.apply(fix);
        }
        let doubts = SortedSet::from_iter(fixes.iter().flat_map(|fix| manifests.doubts_about(fix)));
        let folder = format!("{QUESTIONS}/{}", patches::file_stem(&subject));
        questions.push(Question {
            object: path_name(&subject),
            against: Sign::of(&manifests.objects[&subject]).filter(|_| doubts.contains(&Doubt::RunTwice)),
            doubts,
            fixes: fixes.iter().map(|fix| fix.row).collect(),
            patches: patches::between(manifests, &fixed, &folder),
            folder,
        });
    }
    questions.retain(|question| !question.patches.is_empty());
    questions.order_by_key(|question| round.workloads.iter().position(|row| row.name == question.object));
    questions
}
