//! Folds the findings of a check-up: one row for each kind of fix, and one for each remedy of the
//! findings that are left.

use std::cmp::Reverse;
use std::mem::discriminant;

use clustersim_analysis::mechanisms::MechanismKind;
use clustersim_analysis::model::path_name;
use clustersim_base::{Order, SortedMap, SortedSet};
use clustersim_objects::{Key, Kind};
use clustersim_simulator::engine::remedy::Remedy;
use serde::Serialize;

use super::fixes::Manifests;
use super::patches::Patch;
use super::{CaseId, Round, Topic, Weakness};
use crate::advice::fix::Fix;
use crate::advice::fix::RowName;
use crate::advice::instead::Instead;
use crate::advice::trial::Suffering;
use crate::answer::{Answer, Verdict};
use crate::each::ranking::{about, main_findings};
use crate::judge::{About, Class, Finding};

/// One kind of fix, for all objects that need it.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct FixRow {
    pub fix: RowName,
    pub summary: &'static str,
    /// As `NAMESPACE/NAME`, the one with the gravest finding first.
    pub objects: Vec<String>,
    /// The numbers of its findings in all cases, and of those that are gone with all fixes.
    pub found: usize,
    pub removed: usize,
    pub gravest: Finding,
    /// The option of `sim whatif` that asks for the case of the gravest finding.
    pub option: String,
    pub files: Vec<String>,
    /// `None` if only other fixes uncover the finding.
    #[serde(skip)]
    pub(crate) case: Option<CaseId>,
}

/// Findings with one remedy that no patch removes.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LeftRow {
    pub verdict: Verdict,
    pub gravest: Finding,
    /// The options that ask for its cases. The first has the gravest finding.
    pub options: Vec<String>,
    pub objects: Vec<String>,
    /// Whether the cluster without the fixes has none of these findings.
    pub is_new: bool,
    /// The weakness of the cluster that explains them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub due_to: Option<Weakness>,
    #[serde(skip)]
    pub(crate) case: Option<CaseId>,
}

/// Identifies a harm across rounds, in which pods may be on other nodes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct HarmId {
    topic: Topic,
    class: Class,
    object: String,
}

/// A blocked drain is one harm for each budget that holds it.
fn harms(topic: Topic, finding: &Finding) -> Vec<HarmId> {
    let harm = |object| HarmId { topic, class: finding.would_be, object };
    let budgets = Vec::from_iter(finding.gauges.iter().filter(|key| key.kind() == Kind::PodDisruptionBudget));
    match finding.subject {
        About::Change(..) if !budgets.is_empty() => budgets.into_iter().map(path_name).map(harm).collect(),
        About::Change(..) | About::Object(_) | About::Topic(_) => vec![harm(finding.name.object.clone())],
    }
}

/// The number of cases with each harm.
fn count_harms(round: &Round) -> SortedMap<HarmId, usize> {
    let mut counts = SortedMap::new();
    for (case, answer) in round.answers() {
        for harm in answer.judged_and_dips().0.iter().flat_map(|finding| harms(case.topic, finding)) {
            *counts.entry(harm).or_default() += 1;
        }
    }
    counts
}

/// The reason for a fix: one harm, in all its cases.
struct Reason {
    cases: usize,
    gravest: Finding,
    case: CaseId,
    is_of_first_round: bool,
}

impl Reason {
    fn removed(&self, harm: &HarmId, left: &SortedMap<HarmId, usize>) -> usize {
        self.cases.saturating_sub(left.get(harm).copied().unwrap_or(0))
    }
}

/// Which fixes are proposed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Consent {
    Needless,
    /// Only the user knows whether they are safe.
    Needed,
}

pub(super) struct Proposals<'m> {
    pub consent: Consent,
    /// The manifests without any of these fixes.
    original: &'m Manifests,
    fixes: SortedMap<Fix, SortedMap<HarmId, Reason>>,
    /// All fixes so far, also those that were withdrawn.
    tried: SortedSet<Fix>,
}

impl<'m> Proposals<'m> {
    pub fn new(consent: Consent, original: &'m Manifests) -> Proposals<'m> {
        Proposals { consent, original, fixes: SortedMap::new(), tried: SortedSet::new() }
    }

    pub fn fixes(&self) -> impl Iterator<Item = &Fix> {
        self.fixes.keys()
    }

    fn is_wanted(&self, fix: &Fix) -> bool {
        !self.tried.contains(fix)
            && self.original.objects.contains_key(&fix.object)
            && self.original.doubts_about(fix).is_empty() == (self.consent == Consent::Needless)
    }

    pub fn is_empty(&self) -> bool {
        self.fixes.is_empty()
    }

    /// Proposes fixes for the findings of a round. Returns whether any is new.
    pub fn add(&mut self, round: &Round, manifests: &Manifests, is_of_first_round: bool) -> bool {
        let known = self.fixes.len();
        let counts = count_harms(round);
        let is_short_of_nodes = round.is_short_of_nodes();
        for (case, finding) in by_gravity(round, false) {
            let takes_all = matches!(round.weakness_of(case, finding), Some(Weakness::OneNode | Weakness::OneZone));
            if finding.class.verdict() > Verdict::Harm || takes_all {
                continue;
            }
            for harm in harms(case.topic, finding) {
                let mut fixes = manifests.fixes_for(finding, &harm.object);
                fixes.retain(|fix| self.is_wanted(fix) && !(is_short_of_nodes && fix.adds_pods()));
                for fix in fixes {
                    let reason = || Reason { cases: counts[&harm], gravest: finding.clone(), case, is_of_first_round };
                    self.fixes.entry(fix).or_default().entry(harm.clone()).or_insert_with(reason);
                }
            }
        }
        self.tried.extend(self.fixes.keys().cloned());
        self.fixes.len() > known
    }

    pub fn withdraw_all(&mut self) {
        self.fixes.clear();
    }

    /// Withdraws the fixes of these workloads. One that gets no further replica may lack the room
    /// that others take, in its namespace or else anywhere. Returns whether any is withdrawn.
    pub fn withdraw_for(&mut self, workloads: &SortedSet<Key>) -> bool {
        let known = self.fixes.len();
        let keeps_size = |key: &&Key| self.fixes.keys().all(|fix| fix.object != **key || !fix.adds_pods());
        let crowded: SortedSet<&str> = workloads.iter().filter(keeps_size).map(Key::namespace).collect();
        self.fixes.retain(|fix, _| !workloads.contains(&fix.object));
        self.fixes.retain(|fix, _| !fix.adds_pods() || !crowded.contains(fix.object.namespace()));
        if self.fixes.len() == known && !crowded.is_empty() {
            self.fixes.retain(|fix, _| !fix.adds_pods());
        }
        self.fixes.len() < known
    }

    /// The same for the fixes whose findings all remain in a round.
    pub fn withdraw_useless(&mut self, round: &Round) -> bool {
        let known = self.fixes.len();
        let left = count_harms(round);

        self.fixes.retain(|_, reasons| reasons.iter().any(|(harm, reason)| reason.removed(harm, &left) > 0));
        self.fixes.len() < known
    }

    /// The same for the fixes that have created these harms. `now` is the round without them.
    pub fn withdraw_harmful(&mut self, new_harms: &[Suffering], now: &Round) -> bool {
        let known = self.fixes.len();
        if new_harms.is_empty() {
            return false;
        }
        self.fixes.retain(|fix, _| {
            let names = self.original.concerned_by(fix);
            // A relaxed budget only lets drains go on. Any other difference is chance.
            let may_cause =
                |new: &&Suffering| fix.row != RowName::RELAX_BUDGET || new.occasion == Topic::NodeDrain as usize;
            !new_harms.iter().filter(may_cause).any(|new| names.contains(&new.subject))
        });
        // Where room was short before, chance decides which workload lacks it.
        let earlier = count_harms(now);
        let is_crowded_out = |new: &Suffering| {
            let is_alike = |old: &HarmId| old.class == new.class && old.topic as usize == new.occasion;
            new.class == Class::MissingReplicas && !earlier.keys().any(is_alike)
        };
        if self.fixes.len() == known && new_harms.iter().any(is_crowded_out) {
            self.fixes.retain(|fix, _| !fix.adds_pods());
        }
        self.fixes.len() < known
    }

    /// The same for the likeliest causes of worse rows in the table: the fixes of these workloads,
    /// or else those that take room, or else those that move pods, or else all.
    pub fn withdraw_worsening(&mut self, rows: &SortedSet<String>) -> bool {
        if rows.is_empty() {
            return false;
        }
        let is_own = |fix: &Fix| self.original.concerned_by(fix).iter().any(|name| rows.contains(name));
        let moves_pods = |fix: &Fix| [RowName::SPREAD, RowName::PRE_STOP_SLEEP].contains(&fix.row);
        let is_own_replica = |fix: &Fix| fix.adds_pods() && is_own(fix);
        let suspicions: [&dyn Fn(&Fix) -> bool; 4] = [&is_own_replica, &is_own, &Fix::adds_pods, &moves_pods];
        let likeliest = suspicions.into_iter().find(|is_suspect| self.fixes.keys().any(is_suspect));
        self.fixes.retain(|fix, _| likeliest.is_some_and(|is_suspect| !is_suspect(fix)));
        true
    }

    /// The same for the fixes whose removed findings all return in the answers of another seed.
    pub fn withdraw_lucky(&mut self, round: &Round, other_seed: &[(CaseId, Answer)]) -> bool {
        let known = self.fixes.len();
        let left = count_harms(round);
        let mut returned = SortedSet::new();
        for (case, answer) in other_seed {
            returned.extend(answer.judged_and_dips().0.iter().flat_map(|finding| harms(case.topic, finding)));
        }
        self.fixes.retain(|_, reasons| {
            let mut removed = reasons.keys().filter(|harm| !left.contains_key(*harm)).peekable();
            removed.peek().is_none() || removed.any(|harm| !returned.contains(harm))
        });
        self.fixes.len() < known
    }

    /// The cases with the gravest finding of each kind of fix.
    pub fn gravest_cases(&self, most: usize) -> Vec<CaseId> {
        let mut all = Vec::new();
        for (fix, reasons) in &self.fixes {
            all.extend(reasons.values().map(|reason| (fix.row, reason)));
        }
        all.order_by_key(|(_, reason)| reason.gravest.gravity());
        let mut rows = SortedSet::new();
        let gravest = all.into_iter().filter(|(row, _)| rows.insert(*row)).map(|(_, reason)| reason.case);
        SortedSet::from_iter(gravest.take(most)).into_iter().collect()
    }

    pub fn applied(&self) -> Manifests {
        let mut fixed = self.original.clone();
        for fix in self.fixes.keys() {
            fixed.apply(fix);
        }
        fixed
    }

    /// `last` is the round with the fixes.
    pub fn rows(&self, last: &Round, patches: &[Patch]) -> Vec<FixRow> {
        let left = count_harms(last);
        let mut all = Vec::new();
        for (fix, reasons) in &self.fixes {
            all.extend(reasons.iter().map(|(harm, reason)| (fix, reason, reason.removed(harm, &left))));
        }
        all.order_by_key(|(_, reason, removed)| {
            (*removed == 0, !reason.is_of_first_round, reason.gravest.gravity(), Reverse(*removed))
        });
        let mut rows: Vec<FixRow> = Vec::new();
        for (fix, reason, removed) in all {
            let place = rows.iter().position(|row| row.fix == fix.row).unwrap_or(rows.len());
            if place == rows.len() {
                rows.push(FixRow::new(fix.row, reason, last));
            }
            let row = &mut rows[place];
            row.found += reason.cases;
            row.removed += removed;
            push_new(&mut row.objects, path_name(&fix.object));
            let changed =
                Vec::from_iter(self.original.changed_by(fix).into_iter().flatten().map(|object| object.key()));
            for patch in patches.iter().filter(|patch| changed.contains(&patch.object)) {
                push_new(&mut row.files, patch.file.clone());
            }
        }
        rows
    }
}

impl FixRow {
    fn new(fix: RowName, reason: &Reason, round: &Round) -> FixRow {
        FixRow {
            fix,
            summary: fix.title().unwrap_or_default(),
            objects: Vec::new(),
            found: 0,
            removed: 0,
            gravest: reason.gravest.clone(),
            option: round.option(reason.case, &reason.gravest),
            files: Vec::new(),
            case: reason.is_of_first_round.then_some(reason.case),
        }
    }
}

/// The findings that count, the gravest first. `only_main`: one harm for each workload and case.
fn by_gravity(round: &Round, only_main: bool) -> Vec<(CaseId, &Finding)> {
    let mut all = Vec::new();
    for (case, answer) in round.answers() {
        if only_main {
            all.extend(main_findings(answer).map(|(_, finding)| (case, finding)));
        } else {
            all.extend(answer.judged_and_dips().0.iter().map(|finding| (case, finding)));
        }
    }
    all.order_by_key(|(_, finding)| finding.gravity());
    all
}

/// The rows for the findings of the `last` round.
pub(super) fn left(last: &Round, first: &Round) -> Vec<LeftRow> {
    let earlier = count_harms(first);
    let of_cases = by_gravity(last, true).into_iter().map(|(case, finding)| (Some(case), finding));
    let mut rows: Vec<LeftRow> = Vec::new();
    for (case, finding) in of_cases.chain(last.cycles.iter().map(|cycle| (None, cycle))) {
        let due_to = case.and_then(|case| last.weakness_of(case, finding));
        let is_its_row = |row: &LeftRow| row.due_to == due_to && have_one_remedy(&row.gravest, finding);
        let place = rows.iter().position(is_its_row).unwrap_or(rows.len());
        if place == rows.len() {
            rows.push(LeftRow {
                verdict: finding.class.verdict(),
                gravest: finding.clone(),
                options: Vec::new(),
                objects: Vec::new(),
                is_new: true,
                due_to,
                case,
            });
        }
        let row = &mut rows[place];
        row.is_new &= case.is_some_and(|case| harms(case.topic, finding).iter().all(|it| !earlier.contains_key(it)));
        if let Some(case) = case {
            push_new(&mut row.options, last.option(case, finding));
        }
        for name in about(finding) {
            push_new(&mut row.objects, name);
        }
    }
    if first.is_short_of_nodes() {
        for finding in rows.iter_mut().map(|row| &mut row.gravest).filter(|finding| asks_for_pods(finding)) {
            finding.instead = finding.instead.take().map(|advice| format!("add nodes first; then {advice}"));
        }
    }
    rows.order_by_key(|row| row.gravest.gravity());
    rows
}

/// Whether the advice of a finding is to run more pods.
fn asks_for_pods(finding: &Finding) -> bool {
    finding.mechanism == Some(MechanismKind::OnlyPod)
        || finding.remedy.as_ref().and_then(Instead::fix).is_some_and(Fix::adds_pods)
}

fn have_one_remedy(one: &Finding, other: &Finding) -> bool {
    let is_same = match (&one.remedy, &other.remedy) {
        (Some(Instead::Remedy(Remedy::Other(_))), Some(Instead::Remedy(Remedy::Other(_)))) | (None, None) => {
            one.name.risk == other.name.risk
        }
        (Some(Instead::Remedy(one)), Some(Instead::Remedy(other))) => discriminant(one) == discriminant(other),
        (Some(Instead::Fix(one, _)), Some(Instead::Fix(other, _))) => one.row == other.row,
        (one, other) => one == other,
    };
    let depth = |finding: &Finding| finding.remainder.as_ref().map(discriminant);
    is_same && one.class.verdict() == other.class.verdict() && depth(one) == depth(other)
}

fn push_new(list: &mut Vec<String>, entry: String) {
    if !list.contains(&entry) {
        list.push(entry);
    }
}
