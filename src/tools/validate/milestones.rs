//! The milestones that are compared, read from the record of a simulated or real run. Times are
//! microseconds since the start, or since the fault that a milestone belongs to.

use clustersim_analysis::model::Model;
use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::fact::What;
use clustersim_report::Report;
use clustersim_simulator::engine::record::Record;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum MilestoneUnit {
    /// Microseconds.
    Time,
    Count,
}

/// Something that happens in a run. Milestones sort in the order of reports.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Milestone {
    pub order: (usize, usize),
    pub name: String,
    pub unit: MilestoneUnit,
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
        self.0.push((Milestone { order, name, unit: MilestoneUnit::Time }, reached));
    }

    pub fn amount(&mut self, order: (usize, usize), name: String, unit: MilestoneUnit, value: u64) {
        self.0.push((Milestone { order, name, unit }, Reached { value, phase: value }));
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
            ("first pod bound", created().min(), bound().min()),
            ("last pod bound", created().max(), bound().max()),
            ("first pod started", bound().min(), started),
            ("first pod ready", started, ready().min()),
            ("all available", ready().min(), whole),
        ];
        let deleted = || pods.iter().filter_map(|pod| pod.deleted.map(|deleted| deleted.at));
        if first_fault == Time::NEVER && deleted().next().is_some() {
            let roll_out = created().filter(|at| Some(*at) > whole).chain(deleted()).min();
            phases
                .extend([("last pod ready", roll_out, ready().max()), ("last pod deleted", roll_out, deleted().max())]);
        }
        for (order, (what, begin, end)) in phases.into_iter().enumerate() {
            self.time(
                (0, number * 10 + order),
                format!("{}: {what}", model.workload_name(number)),
                model.start,
                begin,
                end,
            );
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
            self.time((number + 1, 0), format!("{fault}: detected"), row.at, None, detected);
            let phases = [
                ("first evicted", detected, row.evicted),
                ("last evicted", detected, row.evicted_last),
                ("replaced", row.evicted, row.replaced),
                ("ready again", row.replaced, row.ready_again),
            ];
            for (step, (name, begin, end)) in phases.into_iter().enumerate() {
                self.time((number + 1, order + step), format!("{what} {name}"), row.at, begin, end);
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
    reached.of_recoveries(&report);
    for (number, fault) in model.faults().iter().enumerate() {
        let next = model.faults().get(number + 1).map_or(Time::NEVER, |next| next.at);
        let mut elected = record.facts.iter().filter(|entry| matches!(entry.fact.what, What::BecameLeader { .. }));
        let leader = elected.find(|entry| entry.at > fault.at && entry.at < next).map(|entry| entry.at);
        reached.time((number + 1, 1), format!("{}: etcd has a leader", fault.description), fault.at, None, leader);
    }
    for (number, traffic) in model.traffic.iter().enumerate() {
        let failed = traffic.buckets.iter().map(|bucket| u64::from(bucket.sent - bucket.ok)).sum();
        reached.amount(
            (usize::MAX, number),
            format!("{}: failed requests", traffic.service),
            MilestoneUnit::Count,
            failed,
        );
    }
    // A fault that hurt two workloads was detected once.
    reached.0.sort();
    reached.0.dedup_by(|one, other| one.0 == other.0);
    reached
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_before_a_workload_is_no_part_of_its_phases() {
        let plan = clustersim_scenario::load(&clustersim_scenario::find("validate-smoke").unwrap(), &[]).unwrap().plan;
        let record = clustersim_simulator::host::sim::run(plan, Default::default(), &mut |_| {});
        let times = Vec::from_iter(reached_in(&record).0.into_iter().filter(|(it, _)| it.unit == MilestoneUnit::Time));
        assert_eq!(times.len(), 5);
        for (milestone, reached) in times {
            assert!(reached.value - reached.phase >= 7_000_000, "{milestone:?} {reached:?}");
        }
    }
}
