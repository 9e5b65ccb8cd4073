//! Writes the scenarios in which the copy is simulated.

use std::io;

use clustersim_base::{Duration, SortedMap};
use clustersim_objects::Key;
use clustersim_real::kubectl::Kubectl;
use clustersim_scenario::units::format_duration;
use clustersim_scenario::{Loaded, Source, without_nulls};
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim::Run;
use serde_json::{Value, json};

use super::image::Image;
use super::play::{Act, LEAD, Outage, Play};
use super::workloads::push;
use crate::validate::ValidationError;

/// The kinds of the dump. It has no Secrets or ConfigMaps.
const KINDS: &str = "nodes,namespaces,pods,services,deployments,replicasets,statefulsets,daemonsets,\
                     controllerrevisions,jobs,poddisruptionbudgets,priorityclasses,persistentvolumeclaims,\
                     persistentvolumes,storageclasses,replicationcontrollers";

pub fn dump(kubectl: &Kubectl) -> io::Result<Value> {
    kubectl.json(&["get", KINDS, "--all-namespaces"])
}

/// The scenario of a cluster in which the copy has, or will have, this namespace.
pub fn imported(mut dump: Value, play: &Play, namespace: &str) -> Result<Loaded, ValidationError> {
    for object in dump.get_mut("items").and_then(Value::as_array_mut).into_iter().flatten() {
        play.workloads.priorities.restore_sign(object, namespace);
    }
    let options = clustersim_import::Options { complete: true, name: Some(play.name.clone()), ..Default::default() };
    clustersim_import::bytes("the cluster", dump.to_string().as_bytes(), &options)
        .and_then(|it| clustersim_scenario::load(&it.source, &[]))
        .map_err(ValidationError::Input)
}

pub fn written(loaded: &Loaded) -> Value {
    loaded.resolved.parse().expect("a resolved scenario is JSON")
}

pub fn load(file: &str, text: &str) -> Result<Plan, ValidationError> {
    let source = Source { file: file.to_owned(), text: text.into(), folder: None };
    Ok(clustersim_scenario::load(&source, &[]).map_err(ValidationError::Input)?.plan)
}

pub fn finish(run: Run) -> io::Result<Record> {
    let record = run.finish();
    match record.violations.first() {
        Some(violation) => Err(io::Error::other(format!("the simulation broke an invariant: {violation}"))),
        None => Ok(record),
    }
}

/// Where and when the copy runs in a scenario.
pub struct Site<'a> {
    pub namespace: &'a str,
    pub image: &'a Image,
    /// `None`: the requests come from a machine of their own.
    pub client_node: Option<&'a str>,
    /// The pod of the copy for each one that a step deletes.
    pub pods: &'a SortedMap<String, String>,
    /// The time before the play begins.
    pub delay: Duration,
}

impl Site<'_> {
    /// Adds the settings, programs, traffic and acts of the play.
    pub fn add_play(&self, scenario: &mut Value, play: &Play) {
        let namespace = self.namespace;
        scenario["duration"] = format_duration(self.delay + play.length).into();
        for field in ["timings", "runtime", "scheduler"] {
            if let Some(settings) = play.cluster.get(field) {
                scenario["cluster"][field] = settings.clone();
            }
        }
        if self.image.pull_policy == "Never" {
            scenario["cluster"]["images"]["list"][&self.image.name]["preloaded"] = true.into();
        }
        for (key, behaviour) in &play.workloads.behaviours {
            let entry = format!("{}/{namespace}/{}", key.kind().name().to_lowercase(), key.name());
            scenario["behaviours"][entry] = behaviour.clone();
        }
        let mut add = |list: &str, entry: Value| push(&mut scenario[list], without_nulls(entry));
        for traffic in &play.traffic {
            let entry = json!({
                "service": traffic.service.name(),
                "namespace": namespace,
                "port": traffic.port,
                "rate": format!("{}/s", traffic.rate_milli as f64 / 1000.0),
                "timeout": format_duration(traffic.timeout),
                "start": format_duration(self.delay + LEAD),
                "from": self.client_node.map(|node| json!({ "nodes": [node] })),
            });
            add("traffic", entry);
        }
        for (at, act) in &play.acts {
            let Some((field, value)) = self.field(play, act) else { continue };
            let at = format_duration(self.delay + *at);
            if let Act::Stop { lasts, .. } = act {
                add("faults", json!({ "at": at, "for": lasts.map(format_duration), field: value }));
            } else {
                add("steps", json!({ "at": at, "mayFail": play.may_fail, field: value }));
            }
        }
    }

    /// The field of a step or a fault for this act.
    fn field(&self, play: &Play, act: &Act) -> Option<(&'static str, Value)> {
        let namespace = self.namespace;
        Some(match act {
            Act::RollOut(key) => ("restart", json!({ "workload": reference(key), "namespace": namespace })),
            Act::Scale(key, replicas) => {
                ("scale", json!({ "workload": reference(key), "namespace": namespace, "replicas": replicas }))
            }
            Act::DeletePod { name, grace_seconds: grace } => {
                let name = self.pods.get(name).unwrap_or(name);
                ("delete", json!({ "kind": "Pod", "name": name, "namespace": namespace, "gracePeriodSeconds": grace }))
            }
            Act::Cordon(node) => ("cordon", json!(node)),
            Act::Uncordon(node) => ("uncordon", json!(node)),
            Act::Drain(drain) => {
                let flags = json!({
                    "node": drain.node,
                    "force": drain.force,
                    // The real drain selects only the pods of the copy.
                    "ignoreDaemonsets": drain.ignore_daemonsets || play.workloads.daemon_sets == 0,
                    "deleteEmptydirData": drain.delete_emptydir_data,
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
}

/// A workload as steps and kubectl name it: `deployment/web`.
pub fn reference(key: &Key) -> String {
    format!("{}/{}", key.kind().name().to_lowercase(), key.name())
}
