//! Asks questions in one run that concern different workloads, and gives each finding to its
//! question. A question gets a run of its own if room is scarce for its pods, or if another one may
//! have caused one of its findings.

use std::sync::Arc;

use crate::advice::instead::Instead;
use clustersim_analysis::mechanisms::MechanismKind;
use clustersim_analysis::model::path_name;
use clustersim_base::words::count;
use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::{Key, Kind, Object, Pod};
use clustersim_simulator::engine::remedy::Remedy;
use rayon::prelude::*;

use super::shortcuts::{self, FIRST_GROUPS, LEAST_NODES, MOST_TOGETHER, ONE_IN, PODS_PER_NODE};
use super::{By, Case, Survey};
use crate::NoAnswer;
use crate::answer::Answer;
use crate::judge::{About, Class, Finding, Risk};
use crate::room::Room;
use crate::run::{ObservedRun, SharedSeeds};

/// The objects that a question concerns, in any seed.
#[derive(Clone, Default)]
struct Footprint {
    /// The workloads that lose pods, and their names in findings.
    workloads: SortedSet<Key>,
    names: SortedSet<String>,
    /// The objects that it must not share, each with the most questions of a group that may.
    needs: SortedMap<Key, u64>,
    /// The pods that need room at the same time, in the last seed.
    pods: Vec<Pod>,
    goes_alone: bool,
}

pub(super) struct SideBySide<'s> {
    survey: &'s Survey,
    footprints: Vec<Footprint>,
    /// The steady cluster of the last seed.
    objects: Vec<Arc<Object>>,
    /// The questions that each run has answered.
    groups: Vec<Vec<usize>>,
}

impl<'s> SideBySide<'s> {
    pub fn new(survey: &'s Survey) -> SideBySide<'s> {
        SideBySide {
            survey,
            footprints: vec![Footprint::default(); survey.questions()],
            objects: Vec::new(),
            groups: Vec::new(),
        }
    }

    /// Reads the steady cluster of one seed.
    pub fn look_at(&mut self, run: &ObservedRun) {
        let survey = self.survey;
        let by_node = shortcuts::pods_by_node(run);
        let busy = shortcuts::busy_nodes(&survey.common.plan);
        let ties = ties(run, survey.by);
        self.objects = run.observer().objects().values().map(|stored| Arc::clone(&stored.object)).collect();
        for (footprint, (name, planned)) in self.footprints.iter_mut().zip(&survey.questions) {
            footprint.pods.clear();
            footprint.goes_alone |= !run.was_steady;
            if survey.by == By::Restart {
                let workload = survey.restarted(planned);
                footprint.goes_alone |= workload.kind().has_pod_per_node() || run.unsettled.contains(&workload);
                footprint.names.insert(path_name(&workload));
                footprint.workloads.insert(workload.clone());
                for pod in run.pods(&workload).filter(|pod| pod.is_active()) {
                    footprint.add(run, &workload, pod);
                }
                // A roll-out starts a quarter of the pods at a time, while the old ones still run.
                footprint.pods.truncate(footprint.pods.len().div_ceil(4));
                for pod in &mut footprint.pods {
                    pod.meta.uid = format!("{}-surge", pod.meta.uid).into();
                    pod.meta.name = format!("{}-surge", pod.meta.name).into();
                }
            } else {
                footprint.goes_alone |=
                    busy.contains(name.as_str()) || !run.node(name).is_some_and(|node| node.is_ready());
                for (workload, pod) in by_node.get(name.as_str()).into_iter().flatten() {
                    footprint.add(run, workload, pod);
                }
            }
            let tied = footprint.workloads.iter().filter_map(|workload| ties.get(workload)).flatten();
            footprint.needs.extend(tied.map(|key| (key.clone(), 1)));
        }
    }

    /// Answers as many of the `open` questions as it can.
    pub fn ask(&mut self, open: &[usize], seeds: &SharedSeeds) -> Result<Vec<(usize, Answer)>, NoAnswer> {
        let room = Room::of(&mut self.objects.iter(), &self.survey.common.plan.timings.scheduler);
        let groups = self.form_groups(open);
        let (first, others) = groups.split_at(FIRST_GROUPS.min(groups.len()));
        let mut answers = Vec::new();
        for wave in [first, others] {
            let ask = |group: &Vec<usize>| self.ask_group(&self.with_ample_room(group, &room), seeds);
            for shares in wave.par_iter().with_max_len(1).map(ask).collect::<Vec<_>>() {
                let shares = shares?;
                if !shares.is_empty() {
                    self.groups.push(shares.iter().map(|(number, _)| *number).collect());
                }
                answers.extend(shares);
            }
            if answers.is_empty() {
                break;
            }
        }
        Ok(answers)
    }

    fn form_groups(&self, open: &[usize]) -> Vec<Vec<usize>> {
        let most = match self.survey.by {
            By::Restart => MOST_TOGETHER,
            By::Drain | By::Loss => MOST_TOGETHER.min(self.footprints.len() / ONE_IN),
        };
        let mut groups: Vec<(Vec<usize>, SortedMap<&Key, u64>)> = Vec::new();
        for number in open.iter().copied().filter(|number| !self.footprints[*number].goes_alone) {
            let needs = &self.footprints[number].needs;
            let suits = |(members, used): &(Vec<usize>, SortedMap<&Key, u64>)| {
                members.len() < most && needs.iter().all(|(key, most)| used.get(key).is_none_or(|it| it < most))
            };
            let place = groups.iter().position(suits).unwrap_or(groups.len());
            groups.resize_with(groups.len().max(place + 1), Default::default);
            let (members, used) = &mut groups[place];
            members.push(number);
            for key in needs.keys() {
                *used.entry(key).or_default() += 1;
            }
        }
        groups.into_iter().map(|(members, _)| members).filter(|members| members.len() > 1).collect()
    }

    fn with_ample_room(&self, group: &[usize], room: &Room) -> Vec<usize> {
        let closed = group.iter().map(|number| self.survey.questions[*number].0.as_str()).collect();
        let pods = Vec::from_iter(group.iter().flat_map(|number| &self.footprints[*number].pods));
        let unplaced = if room.nodes.len() < LEAST_NODES {
            room.unplaced_if_doubled(&pods)
        } else {
            room.unplaced_on_a_half(&pods, &closed)
        };
        let unplaced: SortedSet<Key> = unplaced.into_iter().map(Pod::key).collect();
        let fits = |number: &usize| self.footprints[*number].pods.iter().all(|pod| !unplaced.contains(&pod.key()));
        group.iter().copied().filter(fits).collect()
    }

    fn ask_group(&self, group: &[usize], seeds: &SharedSeeds) -> Result<Vec<(usize, Answer)>, NoAnswer> {
        if group.len() < 2 {
            return Ok(Vec::new());
        }
        let mut experiment = self.survey.experiment_of(group);
        for number in group {
            for workload in &self.footprints[*number].workloads {
                experiment.side_by_side.insert(workload.clone(), self.description(*number).to_owned());
            }
        }
        experiment.progress.plan(seeds.count());
        let mut answer = Answer { runs: Default::default(), ..seeds.answer(&experiment, false)? };
        if answer.seeds.iter().flat_map(|seed| &seed.nodes).any(|it| !it.added.is_empty() || !it.moved.is_empty()) {
            return Ok(Vec::new());
        }
        let findings = std::mem::take(&mut answer.findings);
        let mut shares = Vec::new();
        for (number, own) in self.divide(group, &findings) {
            let share = answer.share(self.description(number), own);
            experiment.progress.spare(&experiment, &share);
            shares.push((number, share));
        }
        Ok(shares)
    }

    /// The findings of each question that needs no run of its own.
    fn divide(&self, group: &[usize], findings: &[Finding]) -> SortedMap<usize, Vec<Finding>> {
        let mut shares: SortedMap<usize, Vec<Finding>> = group.iter().map(|number| (*number, Vec::new())).collect();
        for finding in findings {
            let owners = Vec::from_iter(group.iter().filter(|number| self.is_behind(**number, finding, findings)));
            let is_shared = owners.len() > 1 && finding.would_be != Class::Unknown;
            if finding.class == Class::Dip && owners.len() != 1 {
                continue;
            } else if owners.is_empty() || finding.would_be == Class::SystemComponent {
                return SortedMap::new();
            }
            for number in owners {
                if is_shared || may_be_due_to_others(finding) {
                    shares.remove(number);
                } else if let Some(share) = shares.get_mut(number) {
                    share.push(finding.clone());
                }
            }
        }
        shares
    }

    /// Whether a question leads to one of `all` findings.
    fn is_behind(&self, number: usize, finding: &Finding, all: &[Finding]) -> bool {
        let footprint = &self.footprints[number];
        if finding.name.risk == Risk::ENTRY {
            let has_its_chain = |other: &Finding| other.entries.iter().any(|it| it.chain == finding.entries[0].chain);
            let mut causes = all.iter().filter(|other| other.name.risk != Risk::ENTRY && has_its_chain(other));
            return causes.any(|cause| self.is_behind(number, cause, all));
        }
        match &finding.subject {
            About::Change(_, description) => description == self.description(number),
            About::Topic(_) if finding.name.risk == Risk::AbsentKinds => {
                !footprint.pods.is_empty() || self.survey.common.lacks("Pod")
            }
            About::Topic(_) => finding.name.risk == Risk::Skipped,
            About::Object(key) if finding.workloads.is_empty() => footprint.workloads.contains(key),
            About::Object(_) => finding.workloads.iter().any(|name| footprint.names.contains(name)),
        }
    }

    fn description(&self, number: usize) -> &str {
        &self.survey.questions[number].1.description
    }

    pub fn disclose(&self, cases: &mut [Case]) -> Option<String> {
        for group in &self.groups {
            for number in group {
                let others = group.iter().filter(|other| *other != number);
                cases[*number].asked_with = others.map(|other| self.survey.questions[*other].0.clone()).collect();
            }
        }
        let what = match self.survey.by {
            By::Drain => "drains",
            By::Loss => "losses",
            By::Restart => "restarts",
        };
        let all: usize = self.groups.iter().map(Vec::len).sum();
        let runs = count(self.groups.len(), "run");
        (all > 0).then(|| format!("{all} {what} were simulated side by side in {runs}, which may lengthen outages"))
    }
}

impl Footprint {
    fn add(&mut self, run: &ObservedRun, workload: &Key, pod: &Pod) {
        self.names.insert(path_name(workload));
        self.workloads.insert(workload.clone());
        if !shortcuts::moves(workload, pod) {
            return;
        }
        self.goes_alone |= shortcuts::depends_on_others(pod, run.get(workload));
        // Where only outages and lasting harm count, a large Deployment can lose several pods.
        let may_share = run.experiment.standard.ignores_passing_harm
            && workload.kind() == Kind::Deployment
            && !pod.spec.topology_spread_constraints.iter().any(shortcuts::is_hard);
        let most = if may_share { (run.tally(workload).ready / PODS_PER_NODE).max(1) } else { 1 };
        self.needs.insert(workload.clone(), most);
        self.pods.push(pod.clone());
    }
}

/// The Services and budgets that each workload shares with others, and the quotas for its surge.
fn ties(run: &ObservedRun, by: By) -> SortedMap<Key, Vec<Key>> {
    let mut ties: SortedMap<Key, Vec<Key>> = SortedMap::new();
    for (key, _) in run.all(Kind::Service).chain(run.all(Kind::PodDisruptionBudget)) {
        let workloads = run.behind(key);
        if workloads.len() > 1 {
            for workload in workloads {
                ties.entry(workload.clone()).or_default().push(key.clone());
            }
        }
    }
    if by == By::Restart {
        for (quota, _) in run.all(Kind::ResourceQuota) {
            for (workload, _) in run.workloads().filter(|(key, _)| key.namespace() == quota.namespace()) {
                ties.entry(workload.clone()).or_default().push(quota.clone());
            }
        }
    }
    ties
}

/// Whether pods stay away for a reason that their own manifests don't explain.
fn may_be_due_to_others(finding: &Finding) -> bool {
    let is_own_remedy = finding.mechanism == Some(MechanismKind::TightBudget)
        || matches!(finding.remedy, Some(Instead::Remedy(Remedy::DeleteNode { .. } | Remedy::DrainForce)));
    let is_own = finding.would_be == Class::LostPod || is_own_remedy;
    (finding.may_last() || finding.would_be == Class::Blocked) && finding.name.risk != Risk::ENTRY && !is_own
}
