//! Imports the cluster with the deployed workloads, and simulates the acts on it.

use std::io;

use clustersim_base::{Duration, Time};
use clustersim_objects::{Key, Kind};
use clustersim_report::Report;
use clustersim_report::folder::write_private;
use clustersim_scenario::Source;
use clustersim_scenario::units::format_duration;
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::host::sim::Run;
use serde_json::{Value, json};

use super::history::History;
use super::play::{Act, LEAD, Outage};
use super::stage::Stage;
use crate::validate::ValidationError;
use crate::validate::milestones::MilestoneUnit;

/// The kinds of the dump. It has no Secrets or ConfigMaps.
const KINDS: &str = "nodes,namespaces,pods,services,deployments,replicasets,statefulsets,daemonsets,\
                     controllerrevisions,jobs,poddisruptionbudgets,priorityclasses,persistentvolumeclaims,\
                     persistentvolumes,storageclasses";
/// The real run goes on for this long after the last change.
pub const QUIET: Duration = Duration::from_secs(15);

pub struct Prediction {
    /// One for each seed.
    pub histories: Vec<History>,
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
        let text = format!("{:#}\n", scenario(stage)?);
        let source =
            Source { file: out.join(&scenario_file).display().to_string(), text: text.clone().into(), folder: None };
        write_private(out, &scenario_file, &text).map_err(io::Error::other)?;
        let plan = clustersim_scenario::load(&source, &[]).map_err(ValidationError::Input)?.plan;
        let mut histories = Vec::new();
        let mut rows = Vec::new();
        for seed in 1..=seeds as u64 {
            stage.options.pause(0)?;
            let history = simulate(stage, Plan { seed, ..plan.clone() })?;
            for (milestone, reached) in history.milestones(stage.play).0 {
                let scale = if milestone.unit == MilestoneUnit::Time { 1e6 } else { 1.0 };
                rows.push(json!({ "seed": seed, "milestone": milestone.name, "phase": reached.phase as f64 / scale }));
            }
            histories.push(history);
        }
        write_private(out, &results_file, &format!("{:#}\n", json!(rows))).map_err(io::Error::other)?;
        let last =
            histories.iter().flat_map(|it| it.acts.iter().copied().chain([it.last_change])).max().unwrap_or_default();
        Ok(Prediction { histories, length: (last.since(Time::ZERO) + QUIET).min(stage.play.length) })
    }
}

/// The cluster as it is now, with the settings, programs, traffic and acts of the play.
fn scenario(stage: &Stage) -> Result<Value, ValidationError> {
    let Stage { play, namespace, .. } = stage;
    let dump = stage.options.kubectl.run(&["get", KINDS, "--all-namespaces", "--output=json"], "")?;
    let options = clustersim_import::Options { complete: true, name: Some(play.name.clone()), ..Default::default() };
    let imported = clustersim_import::bytes("the cluster", &dump, &options)
        .and_then(|it| clustersim_scenario::load(&it.source, &[]));
    let mut scenario: Value =
        imported.map_err(ValidationError::Input)?.resolved.parse().expect("a resolved scenario is JSON");
    scenario["duration"] = format_duration(play.length).into();
    for field in ["timings", "runtime", "scheduler"] {
        if let Some(settings) = play.cluster.get(field) {
            scenario["cluster"][field] = settings.clone();
        }
    }
    if stage.options.repository.is_none() {
        scenario["cluster"]["images"]["list"][&stage.image.name]["preloaded"] = true.into();
    }
    for (key, server) in &play.workloads.servers {
        let [ready, service, stop] = [server.ready_after, server.service_time, server.stops_after].map(format_duration);
        let entry = format!("{}/{namespace}/{}", key.kind().name().to_lowercase(), key.name());
        scenario["behaviours"][entry] = json!({ "readyAfter": ready, "serviceTime": service, "stopsAfter": stop });
    }
    let mut add = |list: &str, entry: Value| {
        let entry = clustersim_scenario::without_nulls(entry);
        match &mut scenario[list] {
            Value::Array(entries) => entries.push(entry),
            missing => *missing = json!([entry]),
        }
    };
    for traffic in &play.traffic {
        let entry = json!({
            "service": traffic.service.name(),
            "namespace": namespace,
            "port": traffic.port,
            "rate": format!("{}/s", traffic.rate_milli as f64 / 1000.0),
            "timeout": format_duration(traffic.timeout),
            "start": format_duration(LEAD),
            "from": { "nodes": [stage.client_node] },
        });
        add("traffic", entry);
    }
    for (at, act) in &play.acts {
        let Some((field, value)) = written(stage, act) else { continue };
        let at = format_duration(*at);
        if let Act::Stop { lasts, .. } = act {
            add("faults", json!({ "at": at, "for": lasts.map(format_duration), field: value }));
        } else {
            add("steps", json!({ "at": at, "mayFail": true, field: value }));
        }
    }
    Ok(scenario)
}

/// The field of a step or a fault for this act.
fn written(stage: &Stage, act: &Act) -> Option<(&'static str, Value)> {
    let namespace = &stage.namespace;
    Some(match act {
        Act::RollOut(key) => ("restart", json!({ "workload": reference(key), "namespace": namespace })),
        Act::Scale(key, replicas) => {
            ("scale", json!({ "workload": reference(key), "namespace": namespace, "replicas": replicas }))
        }
        Act::DeletePod { name, grace_seconds: grace } => {
            let name = stage.pod_for(name);
            ("delete", json!({ "kind": "Pod", "name": name, "namespace": namespace, "gracePeriodSeconds": grace }))
        }
        Act::Cordon(node) => ("cordon", json!(node)),
        Act::Uncordon(node) => ("uncordon", json!(node)),
        Act::Drain(drain) => {
            let flags = json!({
                "node": drain.node,
                "force": drain.force,
                "ignoreDaemonsets": true,
                "disableEviction": drain.disable_eviction,
                "gracePeriodSeconds": drain.grace_period_seconds,
                "timeout": drain.timeout.map(format_duration),
            });
            ("drain", flags)
        }
        Act::Stop { node, by: Outage::PowerLoss, .. } => ("powerLoss", json!({ "nodes": [node] })),
        Act::Stop { node, by: Outage::Partition, .. } => ("partition", json!({ "from": { "nodes": [node] } })),
        Act::Resume { .. } => return None,
    })
}

/// A workload as steps and kubectl name it: `deployment/web`.
pub fn reference(key: &Key) -> String {
    format!("{}/{}", key.kind().name().to_lowercase(), key.name())
}

fn simulate(stage: &Stage, plan: Plan) -> io::Result<History> {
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
    let record = run.finish();
    if let Some(violation) = record.violations.first() {
        return Err(io::Error::other(format!("the simulation broke an invariant: {violation}")));
    }
    for traffic in &Report::new(&record).model.traffic {
        history.failed.push(traffic.buckets.iter().map(|bucket| u64::from(bucket.sent - bucket.ok)).sum());
        if let Some(last) = traffic.buckets.iter().rfind(|bucket| bucket.ok < bucket.sent) {
            history.last_change = history.last_change.max(Time::ZERO + last.at.since(start));
        }
    }
    Ok(history)
}
