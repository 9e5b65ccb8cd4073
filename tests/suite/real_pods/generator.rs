//! Draws a pod with at least two features. Single features mostly agree, and pairs find the
//! mistakes.

use serde_json::{Value, json};

use super::{Case, Step};
use crate::convergence::generator::Dice;

#[derive(Clone, Copy, PartialEq)]
enum Feature {
    RestartPolicy,
    Job,
    Role,
    Exit,
    Signal,
    Probe,
    Hook,
    Step,
}

/// What the program of the container does. Its command and its behaviour both follow from this.
#[derive(Default)]
struct Program {
    /// The server of `tests/real/cluster/app.c`, or else a shell script.
    is_server: bool,
    /// All times are in seconds.
    ready_after: u64,
    answers_after: u64,
    /// The time and the code.
    exit: Option<(u64, u64)>,
    stops_after: u64,
}

impl Program {
    fn container(&self, is_of_job: bool) -> Value {
        let Program { ready_after, answers_after, stops_after, .. } = self;
        if self.is_server {
            let (after, code) = self.exit.unwrap_or_default();
            // The simulated program of a Job fails if it is stopped.
            let stopped = if is_of_job { 143 } else { 0 };
            let arguments = format!(
                "listen={ready_after}000 work={answers_after}000 linger={stops_after}000 \
                 exit={after}000 code={code} stopped={stopped}"
            );
            return json!({ "image": "app:1", "args": Vec::from_iter(arguments.split(' ')) });
        }
        let (after, code) = self.exit.unwrap_or((3600, 0));
        let start = format!("trap 'sleep {stops_after}; exit 0' TERM; sleep {ready_after} & wait; touch /ready");
        let script = format!("{start}; sleep {after} & wait; exit {code}");
        json!({ "image": "busybox:1.35", "command": ["sh", "-c", script] })
    }

    fn behaviour(&self) -> Value {
        let (after, code) = self.exit.unwrap_or((3600, 0));
        let [ready, answer, stop, exit] =
            [self.ready_after, self.answers_after, self.stops_after, after].map(|it| format!("{it}s"));
        json!({ "readyAfter": ready, "serviceTime": answer, "stopsAfter": stop, "exitsAfter": exit, "exitCode": code })
    }
}

fn exec(script: &str) -> Value {
    json!({ "exec": { "command": ["sh", "-c", script] } })
}

fn probe(program: &Program, dice: &mut Dice) -> Value {
    let http = json!({ "httpGet": { "port": 8080 } });
    let mut probe = if program.is_server {
        dice.pick(&[http.clone(), http, json!({ "tcpSocket": { "port": 8080 } }), exec("false")])
    } else {
        dice.pick(&[exec("cat /ready"), exec("cat /ready"), exec("false"), exec("sleep 2"), http])
    };
    probe["periodSeconds"] = dice.pick(&[3, 4, 5, 10]).into();
    probe["failureThreshold"] = dice.pick(&[1, 2, 3]).into();
    probe["initialDelaySeconds"] = dice.pick(&[0, 0, 7]).into();
    probe
}

fn hook(dice: &mut Dice) -> Value {
    let script = dice.pick(&["false", "sleep 5", "echo; sleep 5; exit 1", "rm -f /ready; sleep 8", "sleep 14"]);
    dice.pick(&[
        exec(script),
        exec(script),
        exec(script),
        json!({ "sleep": { "seconds": 6 } }),
        json!({ "httpGet": { "port": 8080 } }),
    ])
}

/// Adds something that ends the container.
fn step(spec: &mut Value, is_of_job: bool, dice: &mut Dice) -> Option<Step> {
    let patch = |resource: &str, spec: Value| Step::Patch {
        resource: resource.to_owned(),
        name: "p".to_owned(),
        part: None,
        body: json!({ "spec": spec }),
    };
    match dice.between(0, 3) {
        0 => {
            spec["activeDeadlineSeconds"] = 11.into();
            None
        }
        1 if is_of_job => Some(patch("jobs", json!({ "suspend": true }))),
        1 => {
            Some(patch("pods", json!({ "containers": [{ "name": spec["containers"][0]["name"], "image": "app:2" }] })))
        }
        _ => Some(Step::DeletePods { grace: dice.pick(&[None, None, Some(4)]) }),
    }
}

pub fn draw(seed: u64) -> Case {
    let dice = &mut Dice::new(seed, "pods");
    let all = [
        Feature::RestartPolicy,
        Feature::Job,
        Feature::Role,
        Feature::Exit,
        Feature::Signal,
        Feature::Probe,
        Feature::Hook,
        Feature::Step,
    ];
    let mut features = Vec::new();
    while features.len() < 2 {
        features = all.into_iter().filter(|_| dice.one_in(3)).collect();
    }
    let has = |feature| features.contains(&feature);
    let role = if has(Feature::Role) { dice.pick(&["first", "init", "sidecar"]) } else { "only" };

    let mut program = Program { is_server: dice.one_in(2), ..Program::default() };
    if has(Feature::Exit) || role == "init" {
        program.exit = Some((dice.pick(&[2, 7, 13]), dice.pick(&[0, 1])));
    }
    if has(Feature::Signal) {
        program.stops_after = dice.pick(&[5, 100]);
    }
    if has(Feature::Probe) {
        program.ready_after = dice.pick(&[0, 6, 6, 40]);
        program.answers_after = dice.pick(&[0, 0, 2]);
    }
    let mut container = program.container(has(Feature::Job));
    container["name"] = "main".into();
    if has(Feature::Probe) && role != "init" {
        container[dice.pick(&["livenessProbe", "readinessProbe", "startupProbe"])] = probe(&program, dice);
    }
    if has(Feature::Hook) && role != "init" {
        container["lifecycle"][dice.pick(&["postStart", "preStop"])] = hook(dice);
    }
    // A reaction to SIGTERM shows only if something stops the container.
    let has_step = has(Feature::Step)
        || (!has(Feature::Probe) && (has(Feature::Signal) || container["lifecycle"]["preStop"].is_object()));
    if role == "sidecar" {
        container["restartPolicy"] = "Always".into();
    }
    let mut other = Program { exit: dice.pick(&[None, Some((9, 0))]), ..Program::default() }.container(false);
    other["name"] = "other".into();
    let mut spec = match role {
        "only" => json!({ "containers": [container] }),
        "first" => json!({ "containers": [container, other] }),
        _ => json!({ "initContainers": [container], "containers": [other] }),
    };
    spec["terminationGracePeriodSeconds"] = 10.into();
    if has(Feature::RestartPolicy) || has(Feature::Job) {
        spec["restartPolicy"] = dice.pick(&["OnFailure", "Never"]).into();
    }
    let step = if has_step { step(&mut spec, has(Feature::Job), dice) } else { None };

    let mut object = json!({ "metadata": {}, "spec": spec });
    if program.is_server {
        object["metadata"]["annotations"]["clustersim.io/behaviour"] =
            json!({ "containers": { "main": program.behaviour() } }).to_string().into();
    }
    if has(Feature::Job) {
        let spec = json!({ "backoffLimit": dice.between(0, 2), "template": object });
        object = json!({ "apiVersion": "batch/v1", "kind": "Job", "spec": spec });
    } else {
        object["apiVersion"] = "v1".into();
        object["kind"] = "Pod".into();
    }
    object["metadata"]["name"] = "p".into();
    let mut steps = vec![(0, Step::Create(object))];
    steps.extend(step.map(|step| (dice.pick(&[5, 11]), step)));
    Case { name: format!("seed-{seed}"), release: String::new(), seconds: 36, steps, runs: Vec::new() }
}
