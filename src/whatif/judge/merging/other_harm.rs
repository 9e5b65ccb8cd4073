//! Reports each harm in the difference of the two analyses that no other finding stands for, in the
//! words of `sim run`. So a new kind of harm needs no judge.

use crate::change::upgrade::{DOWNTIME, PAUSE, control_plane_turns};
use crate::judge::effects::as_in_a_run;
use clustersim_analysis::difference::{Extent, Worsening};
use clustersim_analysis::harms::{Damage, Harm, Measure, Verdict};
use clustersim_analysis::members::Remainder;
use clustersim_analysis::metrics::HarmKind;
use clustersim_analysis::model::path_name;
use clustersim_analysis::origin::Origin;
use clustersim_base::words::span;
use clustersim_base::{Duration, Order, Set};
use clustersim_objects::{Key, Kind};
use clustersim_report::answer::sentence;

use super::{About, Class, Finding, Merging};
use crate::judge::effects::harm::ran_unmanaged;
use crate::run::ObservedRun;

/// The first restart of a container follows its exit within this time.
const BACK_OFF: Duration = Duration::from_secs(10);

/// What the findings so far stand for.
#[derive(Default)]
struct Covered {
    classes: Vec<Class>,
    /// The names of the objects that are known to lack pods, and of those with any other harm.
    lacking: Set<String>,
    harmed: Set<String>,
}

impl Covered {
    fn add(&mut self, run: &ObservedRun, finding: &Finding) {
        if finding.would_be >= Class::Latent {
            return;
        }
        if !self.classes.contains(&finding.would_be) {
            self.classes.push(finding.would_be);
        }
        let subject = if let About::Object(key) = &finding.subject { Some(path_name(key)) } else { None };
        let names = finding.workloads.iter().cloned().chain(subject);
        // An outage that the user has accepted must not hide the crashes after it.
        let is_accepted = finding.class.verdict() == Verdict::Harm && !run.experiment.is_open_harm(finding);
        let is_excused = matches!(finding.remainder, Some(Remainder::Enough(_)));
        if is_accepted || is_excused { &mut self.lacking } else { &mut self.harmed }.extend(names);
    }

    fn has(&self, worse: &Worsening) -> bool {
        let name = worse.object.map_or(worse.subject.to_owned(), path_name);
        let class = worse.kind.class();
        // A stopped control plane explains all else.
        self.classes.contains(&Class::ControlPlane)
            || (matches!(class, Class::Blocked | Class::CutCall) && self.classes.contains(&class))
            || (worse.kind.weighing().damage == Damage::Pods && self.lacking.contains(&name))
            || self.harmed.contains(&name)
    }
}

/// Adds one finding for each harmed object that has none yet, about its gravest harm.
pub fn add_other_harms(Merging { run, runs, difference, found }: &mut Merging) {
    let mut open = Vec::from_iter(difference.iter().filter(|worse| matches!(worse.extent, Extent::Amount)));
    open.order_by_key(|worse| worse.kind.weighing().damage);
    let mut covered = Covered::default();
    found.iter().for_each(|finding| covered.add(run, finding));
    for worse in open {
        if covered.has(worse) || !is_evidence(run, worse) {
            continue;
        }
        let (report, answer) = runs.told();
        if let (HarmKind::QueuedSeconds, Some(job)) = (worse.kind, worse.object) {
            let reason = worse.measure.fact.and_then(|fact| report.model.record.facts[fact].fact.what.queueing());
            let why = reason.map(|reason| format!("it was {reason}")).unwrap_or_default();
            let wait = span(Duration::from_secs(worse.measure.amount.value as u64));
            let end = if worse.measure.lasts { ", until the end" } else { "" };
            let summary = format!("{} waits longer in its queue: {wait} in all{end}", worse.subject);
            found.push(Finding::of_workload(Class::OtherHarm, job, summary, why).detailed("queued-seconds"));
            continue;
        }
        let is_it = |harm: &&Harm| harm.kind == worse.kind && harm.subject == worse.subject;
        let Some(harm) = answer.harms.iter().filter(is_it).find(|harm| !is_by_chance(run, harm)) else { continue };
        let class = if harm.is_blockage() { Class::Blocked } else { Class::OtherHarm };
        let why = as_in_a_run(report, answer, harm).unwrap_or_default();
        let finding = match worse.object {
            Some(key) if key.kind() == Kind::Service => {
                Finding::new(class, key, sentence(report, harm), why).affecting(key, &run.behind(key))
            }
            Some(key) => Finding::of_workload(class, key, sentence(report, harm), why),
            None => Finding::new(class, worse.subject, sentence(report, harm), why),
        };
        let finding = finding.detailed(worse.kind.row().name.replace('_', "-"));
        covered.add(run, &finding);
        if worse.kind == HarmKind::MissingPodSeconds {
            found.retain(|other| other.class != Class::Dip || other.subject != finding.subject);
        }
        found.push(finding);
    }
}

/// Where containers that fail by themselves did most of a passing harm, it gets the cause of their
/// restarts. The other judges know only how the changes end pods.
pub fn blame_crashes(Merging { run, runs, difference, found }: &mut Merging) {
    for restarts in difference.iter().filter(|worse| worse.kind == HarmKind::Restarts) {
        let Some(workload) = restarts.object.filter(|key| run.written.contains(*key)) else { continue };
        let is_after_crash = |period: &Measure| period.until.map(|until| until + BACK_OFF) >= restarts.measure.from;
        for finding in found.iter_mut().filter(|it| it.class.verdict() == Verdict::Harm && !it.may_last()) {
            let is_its_harm = |it: &&Worsening| it.kind.class() == finding.class && it.object == finding.gauges.first();
            let periods = difference.iter().filter(is_its_harm).flat_map(|worse| &worse.measure.periods);
            let largest = periods.max_by(|one, other| one.amount.value.total_cmp(&other.amount.value));
            if !finding.workloads.contains(&path_name(workload)) || !largest.is_some_and(is_after_crash) {
                continue;
            }
            let (report, answer) = runs.told();
            let harm = answer.all().find(|harm| harm.kind == restarts.kind && harm.subject == restarts.subject);
            if let Some(why) = harm.and_then(|harm| as_in_a_run(report, answer, harm)) {
                finding.explain(why);
            }
        }
    }
}

/// False if a harm only follows from what a what-if assumes, or is judged by other means.
fn is_evidence(run: &ObservedRun, worse: &Worsening) -> bool {
    let Some(key) = worse.object else { return !is_planned_election(run, worse) };
    if worse.kind == HarmKind::QueuedSeconds {
        true
    } else if key.kind() == Kind::Pod {
        ran_unmanaged(run, key) || run.written.contains(key)
    } else if key.kind().is_finite() {
        // Without a behaviour, it is unknown when a Job ends. One that is retried may still do so.
        run.behaviour(key).is_some_and(|it| !it.is_end_assumed)
            && (worse.kind != HarmKind::UnfinishedJobs || worse.measure.lasts)
    } else if worse.measure.stands_for_requests {
        !are_requests_judged(run, key)
    } else {
        // The run without the changes may not have been simulated.
        let is_changed = run.written.contains(key) && worse.kind.class() == Class::OtherHarm;
        (is_changed || !run.unsettled.contains(key)) && !worse.measure.is_spare_at_end
    }
}

/// Each turn of an upgrade may restart a leader. That is harm only if no other has taken over by
/// the next turn, or if etcd has more elections than turns.
fn is_planned_election(run: &ObservedRun, worse: &Worsening) -> bool {
    if run.experiment.question.upgrade().is_none() {
        return false;
    }
    let measure = &worse.measure;
    if worse.kind == HarmKind::LeaderChanges {
        return measure.amount.value <= control_plane_turns(&run.experiment.plan).len() as f64;
    }
    let ends_in_time = |period: &Measure| period.amount.value <= (DOWNTIME + PAUSE).as_secs_f64();
    worse.kind == HarmKind::LeaderlessSeconds && !measure.lasts && measure.periods.iter().all(ends_in_time)
}

/// Whether the requests to a workload are measured, or the question accepts that they fail.
fn are_requests_judged(run: &ObservedRun, workload: &Key) -> bool {
    let experiment = run.experiment;
    experiment.has_test_traffic
        || experiment.question.max_failed >= 1.0
        || run.measured.requests.keys().any(|service| run.behind(service).contains(&workload))
}

/// Containers that fail at random times have other times in each run.
fn is_by_chance(run: &ObservedRun, harm: &Harm) -> bool {
    let behaviour = harm.measure.object.as_ref().and_then(|key| run.behaviour(key));
    harm.origin == Origin::Behaviour && behaviour.is_some_and(|it| it.failures.is_some())
}
