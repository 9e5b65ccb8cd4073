//! Imports the cluster with the deployed workloads, and simulates the acts on it.

use std::io;

use clustersim_base::{Duration, Time};
use clustersim_objects::Kind;
use clustersim_protocol::wire::reasons::StepRole;
use clustersim_report::Report;
use clustersim_report::folder::write_private;
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::host::sim::Run;
use serde_json::json;

use super::findings::Findings;
use super::history::History;
use super::play::LEAD;
use super::scenarios;
use super::stage::Stage;
use crate::validate::ValidationError;
use crate::validate::milestones::MilestoneUnit;

/// The real run goes on for this long after the last change.
pub const QUIET: Duration = Duration::from_secs(15);

pub struct Prediction {
    /// One for each seed.
    pub histories: Vec<History>,
    pub findings: Vec<Findings>,
    /// Nothing happens after this time in any seed.
    pub length: Duration,
}

impl Prediction {
    /// The subfolder for the run with this number.
    pub fn folder(number: usize) -> String {
        format!("prediction-{number}")
    }

    /// The files with the scenario and with its results.
    pub fn files(number: usize) -> [String; 2] {
        [clustersim_report::SCENARIO_FILE, "prediction.json"].map(|name| format!("{}/{name}", Self::folder(number)))
    }

    /// Predicts the run with this number, and saves its [files](Prediction::files).
    pub fn make(stage: &Stage, seeds: usize, number: usize) -> Result<Prediction, ValidationError> {
        let out = &stage.options.out;
        let [scenario_file, results_file] = Prediction::files(number);
        let cluster = scenarios::imported(scenarios::dump(&stage.options.kubectl)?, stage.play, &stage.namespace)?;
        let mut scenario = scenarios::written(&cluster);
        stage.site().add_play(&mut scenario, stage.play);
        let text = format!("{scenario:#}\n");
        write_private(out, &scenario_file, &text).map_err(io::Error::other)?;
        let plan = scenarios::load(&out.join(&scenario_file).display().to_string(), &text)?;
        let mut findings = Vec::new();
        let mut histories = Vec::new();
        let mut rows = Vec::new();
        for seed in 1..=seeds as u64 {
            stage.options.pause(0)?;
            let (history, found) = simulate(stage, Plan { seed, ..plan.clone() })?;
            for (milestone, reached) in history.milestones(stage.play).0 {
                let scale = if milestone.unit == MilestoneUnit::Time { 1e6 } else { 1.0 };
                rows.push(json!({ "seed": seed, "milestone": milestone.name, "phase": reached.phase as f64 / scale }));
            }
            histories.push(history);
            findings.push(found);
        }
        write_private(out, &results_file, &format!("{:#}\n", json!(rows))).map_err(io::Error::other)?;
        let last =
            histories.iter().flat_map(|it| it.acts.iter().copied().chain([it.last_change])).max().unwrap_or_default();
        Ok(Prediction { histories, findings, length: (last.since(Time::ZERO) + QUIET).min(stage.play.length) })
    }
}

fn simulate(stage: &Stage, plan: Plan) -> io::Result<(History, Findings)> {
    let mut history = History::default();
    history.acts = stage.play.acts.iter().map(|(at, _)| Time::ZERO + *at).collect();
    let start = plan.start;
    let mut run = Run::new(plan, Default::default());
    run.engine.actors.observer.collect_changes();
    let mut changed = Vec::from_iter(run.engine.actors.observer.objects().values().cloned());
    let mut now = start;
    while now < run.end() && run.engine.recorder.violations.is_empty() {
        for stored in changed {
            if stored.key.kind() == Kind::Node
                || (stored.key.kind() == Kind::Pod && stored.key.namespace() == stage.namespace)
            {
                history.see(
                    Time::ZERO + now.since(start),
                    &stored.object.to_json(),
                    run.engine.actors.observer.get(&stored.key).is_none(),
                );
            }
        }
        now = run.engine.next_event().min(run.end());
        run.run_until(now);
        changed = run.engine.actors.observer.take_changes().objects;
    }
    let record = scenarios::finish(run)?;
    let report = Report::new(&record);
    for drain in report.model.steps.iter().filter(|step| step.role == StepRole::Drain) {
        history.drained.push(drain.ended.is_some() && !drain.has_failed);
    }
    for traffic in &report.model.traffic {
        history.failed.push(traffic.buckets.iter().map(|bucket| u64::from(bucket.sent - bucket.ok)).sum());
        if let Some(last) = traffic.buckets.iter().rfind(|bucket| bucket.ok < bucket.sent) {
            history.last_change = history.last_change.max(Time::ZERO + last.at.since(start));
        }
    }
    Ok((history, Findings::read(&report, start + LEAD, &stage.play.workloads.keys, Some(&stage.namespace))))
}
