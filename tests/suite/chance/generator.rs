//! Scenarios of independent workloads, with edits that change nothing for users, or do harm.

use serde_json::{Value, json};

use crate::convergence::generator::Dice;

const NAMES: [&str; 3] = ["web", "api", "db"];

fn object(api_version: &str, kind: &str, name: &str, spec: Value) -> Value {
    let mut manifest = json!({ "apiVersion": api_version, "kind": kind, "metadata": { "name": name } });
    if !spec.is_null() {
        manifest["spec"] = spec;
    }
    json!({ "manifest": manifest })
}

fn list<'s>(scenario: &'s mut Value, field: &str) -> &'s mut Vec<Value> {
    scenario[field].as_array_mut().unwrap()
}

pub fn scenario(dice: &mut Dice) -> Value {
    let mut scenario = json!({
        "version": 1, "name": "edited", "seed": dice.between(1, 1_000_000), "duration": "4m",
        "cluster": { "nodes": [{ "name": "worker", "count": dice.between(3, 5), "capacity": { "cpu": 4, "memory": "16Gi" } }] },
        "workload": [], "traffic": [], "faults": [], "steps": [],
    });
    if dice.one_in(3) {
        scenario["initial"] = "running".into();
    }
    for name in &NAMES[..dice.between(2, 3) as usize] {
        add_service(dice, &mut scenario, name);
    }
    if dice.one_in(3) {
        add_job(dice, &mut scenario);
    }
    let steps = [
        json!({ "at": "70s", "setImage": { "workload": "web", "image": "web:2" } }),
        json!({ "at": "70s", "restart": { "workload": "web" } }),
        json!({ "at": "70s", "drain": "worker-1" }),
    ];
    list(&mut scenario, "steps").push(dice.pick(&steps));
    let faults = [
        json!({ "at": "130s", "for": "60s", "powerLoss": { "nodes": ["worker-2"] } }),
        json!({ "at": "130s", "powerLoss": { "nodes": ["worker-2"] } }),
        json!({ "at": "130s", "containerCrash": { "workload": "api" } }),
        json!({ "at": "100s", "every": { "mtbf": "2m", "repair": "30s" }, "powerLoss": { "nodes": ["worker-3"] } }),
    ];
    if !dice.one_in(4) {
        list(&mut scenario, "faults").push(dice.pick(&faults));
    }
    scenario
}

fn add_service(dice: &mut Dice, scenario: &mut Value, name: &str) {
    let labels = json!({ "app": name });
    let container = json!({
        "name": "main", "image": format!("{name}:1"), "resources": { "requests": { "cpu": "200m", "memory": "256Mi" } },
        "readinessProbe": { "tcpSocket": { "port": 80 }, "periodSeconds": dice.pick(&[2, 5]) },
        "lifecycle": { "preStop": { "sleep": { "seconds": 4 } } },
    });
    let toleration = json!({
        "key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 10,
    });
    let template =
        json!({ "metadata": { "labels": labels }, "spec": { "containers": [container], "tolerations": [toleration] } });
    let spec = json!({ "replicas": dice.between(2, 5), "selector": { "matchLabels": labels }, "template": template });
    list(scenario, "workload").extend([
        object("apps/v1", if name == "db" { "StatefulSet" } else { "Deployment" }, name, spec),
        object("v1", "Service", name, json!({ "selector": labels, "ports": [{ "port": 80 }] })),
    ]);
    list(scenario, "traffic").push(json!({ "service": name, "rate": "4/s", "timeout": "1s", "start": "60s" }));
    scenario["behaviours"][name] = json!({ "readyAfter": around(4000), "serviceTime": around(20) });
}

fn add_job(dice: &mut Dice, scenario: &mut Value) {
    let container = json!({ "name": "main", "image": "batch:1", "resources": { "requests": { "cpu": "2500m" } } });
    let pods = dice.between(4, 8);
    let template = json!({ "spec": { "restartPolicy": "Never", "containers": [container] } });
    let job =
        object("batch/v1", "Job", "batch", json!({ "completions": pods, "parallelism": pods, "template": template }));
    list(scenario, "steps").push(json!({ "at": "40s", "apply": [job] }));
    scenario["behaviours"]["batch"] = json!({ "exitsAfter": around(10_000), "exitCode": 0 });
}

fn around(millis: u64) -> Value {
    json!({ "uniform": { "low": format!("{}ms", millis / 2), "high": format!("{}ms", millis * 3 / 2) } })
}

/// Returns the name of the edit.
pub fn edit_harmlessly(dice: &mut Dice, scenario: &mut Value) -> &'static str {
    let unused =
        object("v1", dice.pick(&["ConfigMap", "Secret", "ServiceAccount", "Namespace"]), "unused", Value::Null);
    let objects = list(scenario, "workload");
    let position = dice.between(1, objects.len() as u64 - 1) as usize;
    match dice.between(0, 6) {
        6 => {
            scenario["duration"] = dice.pick(&["5m", "8m"]).into();
            "a longer run"
        }
        0 => {
            objects.insert(position - 1, unused);
            "an unused object"
        }
        1 => {
            objects[position]["manifest"]["metadata"]["labels"] = json!({ "team": "shop" });
            "a label"
        }
        2 => {
            objects[0]["manifest"]["spec"]["template"]["metadata"]["labels"]["team"] = "shop".into();
            "a label of pods"
        }
        3 => {
            objects.rotate_left(position);
            "the order of objects"
        }
        4 => {
            objects.reverse();
            list(scenario, "traffic").reverse();
            "the order of objects and clients"
        }
        _ => {
            list(scenario, "steps").insert(0, json!({ "at": "30s", "apply": [unused] }));
            "a step with an unused object"
        }
    }
}

/// Most of these edits make some metric worse, and many only just by half.
pub fn worsen(dice: &mut Dice, scenario: &mut Value) -> &'static str {
    let percent = dice.pick(&[155, 170, 200, 400]);
    let has_job = scenario["behaviours"].get("batch").is_some();
    let web = &mut scenario["workload"][0]["manifest"]["spec"];
    match dice.between(0, 5 + u64::from(has_job)) {
        0 => {
            web["replicas"] = 1.into();
            "one replica"
        }
        1 => {
            web["template"]["spec"]["containers"][0].as_object_mut().unwrap().remove("readinessProbe");
            "no readiness probe"
        }
        2 => {
            web["template"]["spec"]["containers"][0]["lifecycle"]["preStop"]["sleep"]["seconds"] =
                (percent / 20).into();
            web["template"]["spec"]["tolerations"][0]["tolerationSeconds"] = (percent / 5).into();
            "later evictions"
        }
        3 => {
            web["strategy"] = json!({ "type": "Recreate" });
            "the strategy Recreate"
        }
        4 => {
            scenario["behaviours"]["web"]["readyAfter"] = around(60 * percent);
            "slower starts"
        }
        5 => {
            scenario["behaviours"]["api"]["serviceTime"] = around(percent / 5);
            "slower responses"
        }
        _ => {
            scenario["behaviours"]["batch"]["exitsAfter"] = around(100 * percent);
            "a longer Job"
        }
    }
}

/// Returns the name of an edit whose design makes it no worse, and changes the scenario so that it
/// has room for that edit.
pub fn improvement(dice: &mut Dice, scenario: &mut Value) -> (&'static str, Value) {
    // These edits move pods. With a named node, the luck of their places would decide.
    scenario["faults"] =
        json!([{ "at": "130s", "for": dice.pick(&["60s", "100s"]), "powerLoss": { "randomNodes": 1 } }]);
    *list(scenario, "steps").last_mut().unwrap() = json!({ "at": "70s", "restart": { "workload": "web" } });
    let mut better = scenario.clone();
    let [old_pod, new_pod] =
        [&mut *scenario, &mut better].map(|it| &mut it["workload"][0]["manifest"]["spec"]["template"]["spec"]);
    let selector = json!({ "matchLabels": { "app": "web" } });
    let name = match dice.between(0, 3) {
        0 => {
            let term = json!({ "labelSelector": selector, "topologyKey": "kubernetes.io/hostname" });
            old_pod["affinity"] =
                json!({ "podAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": [term] } });
            new_pod["topologySpreadConstraints"] = json!([{
                "maxSkew": 1, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "ScheduleAnyway", "labelSelector": selector,
            }]);
            "spreading"
        }
        1 => {
            old_pod["containers"][0].as_object_mut().unwrap().remove("lifecycle");
            "a preStop"
        }
        2 => {
            new_pod["containers"][0]["resources"]["requests"] = json!({ "cpu": "100m", "memory": "128Mi" });
            "smaller requests"
        }
        _ => {
            better["cluster"]["timings"] = json!({ "controllerManager": { "nodeMonitorGracePeriod": "25s" } });
            "a quicker detection"
        }
    };
    (name, better)
}
