//! Finds the figures that a name in an expectation stands for.
//!
//! A run without a harm lacks its figure, and so does a run in which the name is misspelt. The list
//! of possible figures tells these two apart.

use clustersim_base::SortedSet;
use clustersim_base::text::fits;
use clustersim_objects::Kind;

use super::readings::source;
use super::{Figure, HarmKind, Metric, Readings, Rule, Source, figures};
use crate::Analysis;
use crate::harms::{CONTROLLER_MANAGER, ETCD, SCHEDULER};
use crate::model::path_name;
use crate::origin::Origin;

/// Whether a name stands for a figure. It may have `*`, and may lack the source or the subject.
pub fn is_named(figure: &Figure, name: &str) -> bool {
    if figure.metric.is_total() {
        return fits(name, &figure.name());
    }
    let Some((owner, _)) = name.rsplit_once('.') else { return is_main(figure) };
    let is_of_subject = figure.subject.as_ref().is_some_and(|subject| {
        // A repeated name ends in a number, or in the kind of its workload.
        let plain = subject.rsplit_once('#').or(subject.rsplit_once(" ("));
        fits(owner, subject) || plain.is_some_and(|(plain, _)| fits(owner, plain))
    });
    fits(name, &figure.name()) || fits(owner, &figure.source.name()) || (is_of_subject && is_main(figure))
}

/// False for the part of a Service's failed requests that has one cause.
fn is_main(figure: &Figure) -> bool {
    figure.metric != Metric::FailedRequests || figure.source == Source::All
}

/// The figures of a metric that a run has, and those that it lacks because all went well.
pub fn possible_figures(metric: Metric, run: &Analysis, readings: &Readings) -> SortedSet<Figure> {
    let model = &run.model;
    let origins =
        (0..model.faults().len()).map(Origin::Fault).chain(model.steps.iter().map(|step| Origin::Step(step.number)));
    let mut causes = SortedSet::from_iter(origins.map(|origin| source(run, origin)));
    causes.extend(run.fleet.as_ref().map(|_| Source::Autoscaler));
    let whole_run = SortedSet::from([Source::All]);
    let (sources, subjects) = match (metric, metric.row().rule) {
        (Metric::Harm(kind), _) if metric.is_zero_if_absent() => (whole_run, victims(kind, run)),
        (Metric::StuckShare | Metric::LostWork, _) => (whole_run, [workloads(run), vec![String::new()]].concat()),
        (Metric::FailedSteps, _) => (whole_run, vec![String::new()]),
        (_, Rule::FailedRequests) => (causes, called_services(run)),
        (_, Rule::Loss(_)) => (causes, workloads(run)),
        (_, Rule::SinceFault(_)) => {
            // Faults that are drawn at random have no times, and steps have only one.
            let is_timed = |cause: &Source| {
                matches!(cause, Source::Fault(_)) || (matches!(cause, Source::Step(_)) && metric == Metric::ReadyAgain)
            };
            (causes.into_iter().filter(is_timed).collect(), workloads(run))
        }
        (
            _,
            Rule::Detection
            | Rule::Fleet(_)
            | Rule::Result(_)
            | Rule::Detail(_)
            | Rule::Total(_)
            | Rule::Harm
            | Rule::UnlistedHarm,
        ) => Default::default(),
    };
    let mut all = SortedSet::from_iter(figures(&[readings]).into_iter().filter(|figure| figure.metric == metric));
    for source in &sources {
        for subject in &subjects {
            all.insert(Figure {
                source: source.clone(),
                subject: (!subject.is_empty()).then(|| subject.clone()),
                metric,
            });
        }
    }
    all
}

/// The figures that a metric would have for the losses by random faults, which are not timed.
pub fn unmeasured_figures(metric: Metric, readings: &Readings) -> Vec<Figure> {
    if !matches!(metric.row().rule, Rule::SinceFault(_) | Rule::Detection) {
        return Vec::new();
    }
    let drawn = readings.recovery.iter().filter(|row| row.drawn);
    drawn
        .map(|row| Figure { source: Source::Drawn(row.description.clone()), subject: row.workload.clone(), metric })
        .collect()
}

fn workloads(run: &Analysis) -> Vec<String> {
    run.model.workloads.iter().map(|workload| path_name(workload.key)).collect()
}

fn called_services(run: &Analysis) -> Vec<String> {
    run.model.traffic.iter().map(|traffic| path_name(traffic.service)).collect()
}

/// The subjects that can suffer a kind of harm. An empty one is the whole run.
fn victims(kind: HarmKind, run: &Analysis) -> Vec<String> {
    use HarmKind::*;
    let model = &run.model;
    let objects = |wanted: Kind| model.levels().all.keys().filter(|key| key.kind() == wanted).map(path_name).collect();
    match kind {
        FailedRequests | SlowSeconds => called_services(run),
        SecondsWithoutEndpoints | DeadEndpointSeconds => objects(Kind::Service),
        BelowBudgetSeconds => objects(Kind::PodDisruptionBudget),
        LeaderlessSeconds => {
            let mut all = Vec::from([ETCD, CONTROLLER_MANAGER, SCHEDULER].map(str::to_owned));
            all.extend(crate::harms::electing_workloads(model).into_iter().map(path_name));
            all
        }
        WaitingPodSeconds | LostPods | LeaderChanges | FullSeconds | FailedStep | FailedExpectation | PendingPods
        | Nodes | Dollars | StepSeconds | SlowApiSeconds | ApiServerKills => {
            vec![String::new()]
        }
        QueuedSeconds => model.queued_jobs().iter().map(|job| path_name(&job.key)).collect(),
        MissingPodSeconds | UnfinishedJobs | JobSeconds | MissedRuns | LateRuns | UnfinishedRollout
        | StalledSeconds | DeletedPods | NeedlessPods | BelowStrategySeconds | WantedPods | UnfinishedRemovals => {
            workloads(run)
        }
        SecondsWithoutPods | Restarts | OomKills | Evictions | Preemptions | DeniedCalls | KilledPods => {
            let mut all = workloads(run);
            if kind != SecondsWithoutPods {
                all.extend(model.pods.iter().filter(|pod| pod.workload.is_none()).map(|pod| path_name(pod.key)));
            }
            if let (SecondsWithoutPods | Restarts, Some(hosts)) = (kind, run.docker()) {
                all.extend(hosts.lives().iter().map(|life| life.name.to_string()));
            }
            all
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_may_lack_the_source_or_the_subject() {
        let figure = Figure { source: Source::Fault(0), subject: Some("shop/web".to_owned()), metric: Metric::Down };
        for owner in ["", "fault1.", "shop/web.", "shop/*.", "fault1.shop/web.", "fault*.shop/*."] {
            assert!(is_named(&figure, &format!("{owner}down_seconds")), "{owner}");
        }
        for owner in ["fault2.", "all.", "web.", "fault1.shop/we.", "step1.shop/web."] {
            assert!(!is_named(&figure, &format!("{owner}down_seconds")), "{owner}");
        }
        assert!(is_named(&Figure { subject: Some("shop/web#2".to_owned()), ..figure }, "shop/web.down_seconds"));
    }
}
