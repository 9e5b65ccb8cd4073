//! The milestones that are compared, read from the record of a simulated or real run. Times are
//! microseconds since the start, or since the fault that a milestone belongs to.

use clustersim_analysis::batch::BatchPods;
use clustersim_analysis::metrics::rollouts;
use clustersim_analysis::model::{Model, path_name};
use clustersim_base::{Duration, SortedSet, Time};
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::reasons::StepRole;
use clustersim_report::Report;
use clustersim_simulator::engine::record::Record;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum MilestoneUnit {
    /// Microseconds.
    Time,
    Count,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum MilestoneRank {
    /// The scenario asks for it: the duration of a step, or of the recovery from a fault.
    Question,
    Detail,
}

/// Something that happens in a run. Milestones sort in the order of reports.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Milestone {
    pub rank: MilestoneRank,
    pub order: (usize, usize),
    pub name: String,
    pub unit: MilestoneUnit,
    /// Whether its phase includes the start of containers, and so the noise of the host.
    pub has_starts: bool,
}

fn micros(span: Duration) -> u64 {
    span.nanos() / 1000
}

/// A milestone in one run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Reached {
    pub value: u64,
    /// The time since the milestone that leads to this one, which is what is judged. For an amount,
    /// it equals `value`.
    pub phase: u64,
}

/// The milestones of one run.
#[derive(Default)]
pub struct Milestones(pub Vec<(Milestone, Reached)>);

impl Milestones {
    /// Adds the `end` of a phase, if it was reached. Without a `begin`, the phase counts from
    /// `origin`.
    pub fn time(&mut self, order: (usize, usize), name: String, origin: Time, begin: Option<Time>, end: Option<Time>) {
        let Some(end) = end else { return };
        let reached = Reached { value: micros(end.since(origin)), phase: micros(end.since(begin.unwrap_or(origin))) };
        self.0.push((
            Milestone { rank: MilestoneRank::Detail, order, name, unit: MilestoneUnit::Time, has_starts: false },
            reached,
        ));
    }

    pub fn amount(&mut self, order: (usize, usize), name: String, unit: MilestoneUnit, value: u64) {
        self.0.push((
            Milestone { rank: MilestoneRank::Detail, order, name, unit, has_starts: false },
            Reached { value, phase: value },
        ));
    }

    /// Marks the milestones that `add` adds as phases in which containers start.
    fn with_starts(&mut self, has_starts: bool, add: impl FnOnce(&mut Milestones)) {
        let first_new = self.0.len();
        add(self);
        for (milestone, _) in &mut self.0[first_new..] {
            milestone.has_starts = has_starts;
        }
    }

    /// Adds a duration that the scenario asks for.
    fn question(&mut self, order: (usize, usize), name: String, begin: Time, end: Option<Time>) {
        let first_new = self.0.len();
        self.time(order, name, begin, None, end);
        for (milestone, _) in &mut self.0[first_new..] {
            milestone.rank = MilestoneRank::Question;
        }
    }

    /// The same for something that is meant to finish. That it does not is an answer, too.
    fn task(&mut self, model: &Model, order: (usize, usize), name: &str, begin: Time, end: Option<Time>) {
        let outcome = if end.is_some() { "finished" } else { "still unfinished" };
        self.with_starts(true, |all| all.question(order, format!("{name}: {outcome}"), begin, end.or(Some(model.end))));
    }

    /// The drains, roll-outs and batch pods of a run.
    fn of_tasks(&mut self, model: &Model) {
        for step in model.steps.iter().filter(|step| step.role == StepRole::Drain) {
            let ended = step.ended.filter(|_| !step.has_failed);
            self.task(model, (0, step.number as usize), step.description, step.began, ended);
        }
        let all = rollouts(model);
        for (position, rollout) in all.iter().enumerate() {
            let number = all[..=position].iter().filter(|earlier| earlier.workload == rollout.workload).count();
            let name = format!("roll-out {number} of {}", path_name(rollout.workload));
            self.task(model, (0, usize::MAX), &name, rollout.began, rollout.finished);
        }
        if let Some(batch) = BatchPods::of(model).filter(|batch| batch.ended > 0) {
            self.task(model, (0, usize::MAX), "all batch pods", batch.first_arrival, batch.last_end);
        }
    }

    /// The time that each workload needs for its last number of replicas. The first start counts
    /// only if the scenario does nothing else.
    fn of_sizes(&mut self, model: &Model) {
        let only_starts = model.faults().is_empty() && model.steps.iter().all(|step| step.role == StepRole::Workload);
        for (number, workload) in model.workloads.iter().enumerate().filter(|(_, it)| !it.key.kind().is_finite()) {
            let Some(wanted) = workload.steps.last().map(|step| step.wanted) else { continue };
            let unchanged = workload.steps.iter().rev().take_while(|step| step.wanted == wanted).count();
            let (earlier, since) = workload.steps.split_at(workload.steps.len() - unchanged);
            let is_scaled = workload.key.kind().is_scalable() && earlier.iter().any(|step| step.wanted > 0);
            if is_scaled || only_starts {
                let name =
                    format!("{} of {}", if is_scaled { "scaling" } else { "start" }, model.workload_name(number));
                let end = since.iter().find(|step| step.available == wanted).map(|step| step.at);
                self.task(model, (0, usize::MAX), &name, since[0].at, end);
            }
        }
    }

    /// The start of a workload, and its roll-out in a run without faults.
    fn of_workload(&mut self, model: &Model, number: usize) {
        let first_fault = model.faults().iter().map(|fault| fault.at).min().unwrap_or(Time::NEVER);
        let pods: Vec<_> = model.pods_of(number).filter(|pod| pod.created < first_fault).collect();
        let created = || pods.iter().map(|pod| pod.created);
        let bound = || pods.iter().filter_map(|pod| pod.bound.map(|(at, _)| at));
        let started = pods.iter().filter_map(|pod| pod.started).min();
        let ready = || pods.iter().filter_map(|pod| pod.ready);
        let whole = model.workloads[number]
            .steps
            .iter()
            .find(|step| step.wanted > 0 && step.available >= step.wanted)
            .map(|step| step.at);
        let mut phases = vec![
            ("first pod bound", created().min(), bound().min(), false),
            ("last pod bound", created().max(), bound().max(), true),
            ("first pod started", bound().min(), started, true),
            ("first pod ready", started, ready().min(), true),
            ("all available", ready().min(), whole, true),
        ];
        let deleted = || pods.iter().filter_map(|pod| pod.deleted.map(|deleted| deleted.at));
        if first_fault == Time::NEVER && deleted().next().is_some() {
            let roll_out = created().filter(|at| Some(*at) > whole).chain(deleted()).min();
            phases.extend([
                ("last pod ready", roll_out, ready().max(), true),
                ("last pod deleted", roll_out, deleted().max(), true),
            ]);
        }
        for (order, (what, begin, end, has_starts)) in phases.into_iter().enumerate() {
            let name = format!("{}: {what}", model.workload_name(number));
            self.with_starts(has_starts, |all| all.time((0, number * 10 + order), name, model.start, begin, end));
        }
    }

    fn of_recoveries(&mut self, report: &Report) {
        for row in &report.recovery {
            let Some(number) = row.fault() else { continue };
            let fault = &report.model.faults()[number].description;
            let (order, what) = match row.workload {
                Some(workload) => (workload * 10 + 10, format!("{fault}: {}", report.model.workload_name(workload))),
                None => (10, fault.to_string()),
            };
            let detected =
                report.recovery.iter().filter(|other| other.origin == row.origin).filter_map(|row| row.detected).min();
            self.question((number + 1, 0), format!("{fault}: detected"), row.at, detected);
            let name = format!("{what} recovered");
            self.with_starts(true, |all| all.question((number + 1, order), name, row.at, row.ready_again));
            let phases = [
                ("first evicted", detected, row.evicted, false),
                ("last evicted", detected, row.evicted_last, false),
                ("replaced", row.evicted, row.replaced, false),
                ("ready again", row.replaced, row.ready_again, true),
            ];
            for (step, (name, begin, end, has_starts)) in phases.into_iter().enumerate() {
                let name = format!("{what} {name}");
                self.with_starts(has_starts, |all| all.time((number + 1, order + step), name, row.at, begin, end));
            }
            if row.workload.is_some() {
                let lost = u64::try_from(row.unavailable / 1000).unwrap_or(u64::MAX);
                self.amount(
                    (number + 1, order + 4),
                    format!("{what} unavailable pod-seconds"),
                    MilestoneUnit::Time,
                    lost,
                );
            }
        }
    }
}

/// All milestones that a run reached.
pub fn reached_in(record: &Record) -> Milestones {
    let report = Report::new(record);
    let model = &report.model;
    let mut reached = Milestones::default();
    for number in 0..model.workloads.len() {
        reached.of_workload(model, number);
    }
    reached.of_tasks(model);
    reached.of_sizes(model);
    reached.of_recoveries(&report);
    for (number, fault) in model.faults().iter().enumerate() {
        let next = model.faults().get(number + 1).map_or(Time::NEVER, |next| next.at);
        let mut elected = record.facts.iter().filter(|entry| matches!(entry.fact.what, What::BecameLeader { .. }));
        let leader = elected.find(|entry| entry.at > fault.at && entry.at < next).map(|entry| entry.at);
        reached.question((number + 1, 1), format!("{}: etcd has a leader", fault.description), fault.at, leader);
    }
    for (number, service) in SortedSet::from_iter(&record.scenario.traffic).into_iter().enumerate() {
        let buckets = model.traffic.iter().filter(|traffic| traffic.service == service).flat_map(|it| &it.buckets);
        let failed = buckets.map(|bucket| u64::from(bucket.sent - bucket.ok)).sum();
        reached.amount((usize::MAX, number), format!("{service}: failed requests"), MilestoneUnit::Count, failed);
    }
    // A fault that hurt two workloads was detected once.
    reached.0.sort();
    reached.0.dedup_by(|one, other| one.0 == other.0);
    reached
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_smoke(sets: &[String]) -> Vec<(Milestone, Reached)> {
        let plan = clustersim_scenario::load(&clustersim_scenario::find("validate-smoke").unwrap(), sets).unwrap().plan;
        reached_in(&clustersim_simulator::host::sim::run(plan, Default::default(), &mut |_| {})).0
    }

    #[test]
    fn the_first_milestone_is_what_the_scenario_asks() {
        for (step, expected) in [
            ("", "start of default/web: finished"),
            (r#"{"at":"30s","drain":"worker-1"}"#, "drain worker-1: finished"),
            (r#"{"at":"30s","scale":{"workload":"web","replicas":9}}"#, "scaling of default/web: finished"),
            (
                r#"{"at":"30s","setImage":{"workload":"web","image":"NO:NAME"}}"#,
                "roll-out 1 of default/web: still unfinished",
            ),
        ] {
            let all = of_smoke(&[format!("steps=[{step}]"), "duration=1m".to_owned()]);
            assert_eq!((all[0].0.name.as_str(), all[1].0.rank), (expected, MilestoneRank::Detail));
        }
    }

    #[test]
    fn the_wait_before_a_workload_is_no_part_of_its_phases() {
        let mut times = of_smoke(&[]);
        times.retain(|(it, _)| (it.rank, it.unit) == (MilestoneRank::Detail, MilestoneUnit::Time));
        assert_eq!(times.len(), 5);
        for (milestone, reached) in times {
            assert!(reached.value - reached.phase >= 7_000_000, "{milestone:?} {reached:?}");
        }
    }
}
