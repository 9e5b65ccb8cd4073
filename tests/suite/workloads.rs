//! Each kind of workload works in scenarios, steps, faults, expectations and reports. The tests run
//! over all modelled kinds that create pods, so that a new kind needs no test of its own for this.

use clustersim_analysis::model::Model;
use clustersim_base::{Duration, Time};
use clustersim_controllers::steady_states;
use clustersim_objects::{Key, Kind, ServedKinds};
use clustersim_protocol::wire::fact::What;
use clustersim_report::{Report, story, text};
use clustersim_scenario::Source;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim::Run;
use serde_json::{Value, json};

use crate::runs::{self, simulate_plan};

/// When the workloads of [`scenario`] are deleted.
const DELETED: Duration = Duration::from_secs(9 * 60);

/// The kinds whose pods run until they are deleted.
fn kinds() -> impl Iterator<Item = Kind> {
    Kind::MODELLED.into_iter().filter(|kind| kind.is_workload() && !kind.is_finite())
}

/// The kinds whose pods end when their work is done.
fn finite_kinds() -> impl Iterator<Item = Kind> {
    Kind::MODELLED.into_iter().filter(|kind| kind.is_finite())
}

/// The name of the workload of this kind in [`scenario`], and of everything that belongs to it.
fn name(kind: Kind) -> String {
    kind.name().to_lowercase()
}

/// A manifest with the fields that workloads have in common. A kind that requires others needs them
/// here.
fn manifest(kind: Kind) -> Value {
    let labels = json!({ "app": name(kind) });
    let mut object =
        json!({ "apiVersion": kind.api_version(), "kind": kind.name(), "metadata": { "name": name(kind) } });
    if kind.is_scalable() {
        object["spec"]["replicas"] = json!(3);
    }
    if kind.always_restarts() {
        object["spec"]["selector"] = json!({ "matchLabels": labels });
    }
    if kind == Kind::ReplicationController {
        object["spec"]["selector"] = labels.clone();
    }
    if kind == Kind::CronJob {
        object["spec"]["schedule"] = json!("* * * * *");
    }
    let path = kind.template_path().expect("a workload has a pod template");
    let template = path.split('.').fold(&mut object, |place, field| &mut place[field]);
    *template = json!({
        "metadata": { "labels": labels },
        "spec": { "restartPolicy": if kind.is_finite() { "OnFailure" } else { "Always" }, "containers": [{
            "name": "app", "image": "app:1", "ports": [{ "containerPort": 80 }],
            "readinessProbe": { "httpGet": { "path": "/", "port": 80 }, "periodSeconds": 1 }
        }] }
    });
    object
}

/// A scenario with a workload of each kind, and with every step, fault and expectation that can
/// name a workload.
pub fn scenario(settings: Value) -> Source {
    let each = |part: &dyn Fn(Kind, String) -> Vec<Value>| -> Vec<Value> {
        kinds().flat_map(|kind| part(kind, name(kind))).collect()
    };
    let of_service = |kind: &str, version: &str, name: &str, spec: Value| json!({ "manifest": { "apiVersion": version, "kind": kind, "metadata": { "name": name }, "spec": spec } });
    let mut scenario = json!({
        "version": 1, "name": "workloads", "duration": "10m",
        "cluster": { "nodes": [{ "count": 6, "zones": ["a", "b", "c"] }] },
        "workload": each(&|kind, name| vec![
            json!({ "manifest": manifest(kind) }),
            of_service("Service", "v1", &name, json!({ "selector": { "app": name }, "ports": [{ "port": 80 }] })),
            of_service("PodDisruptionBudget", "policy/v1", &name,
                json!({ "selector": { "matchLabels": { "app": name } }, "maxUnavailable": 1 })),
        ]),
        "behaviours": kinds().map(|kind| (name(kind), json!({ "readyAfter": { "constant": "4s" } }))).collect::<Value>(),
        "traffic": each(&|_, name| vec![json!({ "service": name, "rate": "5/s", "start": "1m" })]),
        "steps": each(&|kind, name| {
            let scale = json!({ "at": "2m", "scale": { "workload": name, "replicas": 4 } });
            let others = [
                json!({ "at": "3m", "setImage": { "workload": name, "image": "app:2" } }),
                json!({ "at": "9m", "delete": { "kind": kind.name(), "name": name } }),
            ];
            kind.is_scalable().then_some(scale).into_iter().chain(others).collect()
        }),
        "faults": each(&|_, name| vec![
            json!({ "at": "4m", "containerCrash": { "workload": name, "count": 1 } }),
            json!({ "at": "8m", "for": "10s", "kubeletDown": { "nodesOf": [name] } }),
        ]),
        "expectations": each(&|kind, name| {
            let (first, then) = if kind.is_scalable() { (3, 4) } else { (1, 1) };
            vec![
                json!({ "by": "1m", "pods": { "workload": name, "atLeast": first } }),
                json!({ "by": "2m30s", "pods": { "workload": name, "state": "available", "atLeast": then } }),
                json!({ "by": "2m30s", "spread": { "workload": name, "maxSkew": 1 } }),
                json!({ "always": { "from": "5m", "until": "8m" }, "pods": { "workload": name, "atLeast": then - 1 } }),
                // StatefulSets and DaemonSets delete an old pod before they create the new one.
                json!({ "by": "8m59s", "unavailable": { "workload": name, "atMostPodSeconds": 120 } }),
                json!({ "atEnd": true, "pods": { "workload": name, "state": "exists", "atMost": 0 } }),
            ]
        }),
    });
    let steps = scenario["steps"].as_array_mut().expect("a list");
    steps.push(json!({ "at": "5m", "drain": "worker-1", "drainTimeout": "2m" }));
    steps.push(json!({ "at": "7m", "uncordon": "worker-1" }));
    scenario.as_object_mut().expect("an object").extend(settings.as_object().expect("an object").clone());
    Source { file: "workloads.json".to_owned(), text: scenario.to_string().into_bytes(), folder: None }
}

/// A scenario with a workload of each finite kind. Its containers run for 50 s, and crash once.
pub fn finite_scenario() -> Source {
    let scenario = json!({
        "version": 1, "name": "finite", "duration": "5m", "cluster": { "nodes": [{ "count": 3 }] },
        "workloadAt": "1m50s",
        "workload": finite_kinds().map(|kind| json!({ "manifest": manifest(kind) })).collect::<Value>(),
        "behaviours": finite_kinds()
            .map(|kind| (name(kind), json!({ "exitsAfter": { "constant": "50s" } })))
            .collect::<Value>(),
        "faults": finite_kinds()
            .map(|kind| json!({ "at": "2m20s", "containerCrash": { "workload": name(kind) } }))
            .collect::<Value>(),
        "expectations": finite_kinds()
            .flat_map(|kind| {
                let pods = |state: &str| json!({ "workload": name(kind), "state": state, "atLeast": 1 });
                [json!({ "by": "2m20s", "pods": pods("running") }), json!({ "by": "3m20s", "pods": pods("succeeded") })]
            })
            .collect::<Value>(),
    });
    Source { file: "finite.json".to_owned(), text: scenario.to_string().into_bytes(), folder: None }
}

#[test]
fn each_finite_kind_of_workload_behaves_and_fails_as_the_scenario_says() {
    let loaded = runs::load_source(&finite_scenario(), &[]);
    let record = simulate_plan(loaded.plan);
    for verdict in &record.expectations {
        assert!(verdict.held, "{}: {}", verdict.description, verdict.seen);
    }
    for kind in finite_kinds() {
        let story = story::explain(&record, &format!("{0}/{0}", name(kind)), "default", None).unwrap().text();
        assert!(story.contains("because of a fault: containers of"), "the fault has no effect on\n{story}");
    }
}

#[test]
fn each_kind_of_workload_has_a_controller_that_also_sets_up_running_clusters() {
    for kind in kinds() {
        let config = clustersim_controllers::Config {
            kinds: ServedKinds::with([kind]),
            ..clustersim_controllers::Config::default()
        };
        assert!(
            steady_states(&config).iter().any(|state| state.kind == kind),
            "no controller runs for {kind} and has a `STEADY_STATE` for it. Does its `SERVED` have all kinds that the \
             controller watches?"
        );
    }
}

#[test]
fn each_kind_of_workload_works_in_scenarios_and_reports() {
    for (start, settings) in [("created", json!({ "workloadAt": "10s" })), ("running", json!({ "initial": "running" }))]
    {
        let loaded = runs::load_source(&scenario(settings), &[]);
        let mut run = Run::new(loaded.plan, Options::default());
        let deleted = run.plan.start + DELETED;
        run.run_until(deleted);
        for kind in kinds() {
            let key = Key::new(kind, "default", &name(kind));
            let stored = run.engine.actors.observer().get(&key).expect("the workload is not deleted yet");
            let workload = stored.object.workload().expect("the kind is a workload");
            assert_eq!(workload.available, workload.replicas, "{start}: the status of {key}");
            assert!(stored.object.meta().generation > 1, "{start}: {key} has changed");
        }
        run.run_until(run.end());
        let record = run.finish();
        assert_eq!(record.violations.len() + record.unfinished.len(), 0, "{start}: {record:?}");
        for verdict in &record.expectations {
            assert!(verdict.held, "{start}: {}: {}", verdict.description, verdict.seen);
        }
        for entry in &record.facts {
            assert!(!matches!(entry.fact.what, What::StepFailed { .. }), "{start}: {}", entry.fact.what);
        }
        for kind in kinds() {
            reported(&record, kind, start, deleted);
        }
    }
}

/// Checks the reports about the workload of this kind.
fn reported(record: &Record, kind: Kind, start: &str, deleted: Time) {
    let name = name(kind);
    let model = Model::new(record);
    let place = model.workloads.iter().position(|workload| workload.key.kind() == kind && workload.key.name() == name);
    let pods: Vec<_> = model.pods.iter().filter(|pod| pod.workload == place).collect();
    assert!(place.is_some() && !pods.is_empty(), "{start}: {kind} has no pods in reports");
    for pod in pods.iter().filter(|pod| pod.created > model.start && pod.created < deleted) {
        let ready_after = pod.ready.zip(pod.started).map(|(ready, started)| ready.since(started));
        assert!(ready_after >= Some(Duration::from_secs(4)), "{start}: {} ignores its behaviour", pod.key);
    }
    let story = story::explain(record, &format!("{name}/{name}"), "default", None).unwrap().text();
    let scaled = if kind.is_scalable() { "was scaled to 4" } else { "" };
    for part in [scaled, "because of a fault: containers of", "marked for deletion", "was removed permanently"] {
        assert!(story.contains(part), "{start}: no {part:?} in\n{story}");
    }
}

#[test]
fn a_daemon_set_is_complete_when_all_nodes_have_joined() {
    let late_node = r#"faults=[{ "at": "0s", "for": "1m", "powerLoss": { "nodes": ["worker-1"] } }]"#;
    let sets = [late_node, "initial=empty", "workloadAt=0s", "steps=[]", "expectations=[]"];
    let record = runs::simulate("daemon-rollout", 1, &sets, Options::default());
    let summary = text::summary(&Report::new(&record), false);
    assert!(summary.contains("default/agent has its 6 pods available"), "{summary}");
}
