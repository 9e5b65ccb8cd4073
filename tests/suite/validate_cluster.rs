//! `sim validate --kubeconfig`. `sim serve` stands in for the cluster in the tests of its guards,
//! and `.ci/cluster` judges its predictions.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

use clustersim_real::kubectl::Kubectl;
use clustersim_real::threads;
use serde_json::{Value, json};

use crate::program::{SIM, complaints, printed, sim, status};
use crate::serve::Server;

const COPIES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/real/copies");

/// A served cluster, and a folder in which a file stands for the power of a node.
struct Bench {
    server: Server,
    folder: tempfile::TempDir,
}

/// A cordon and a power loss that last for minutes.
const OUTAGE: [&str; 6] = [
    "node-failure",
    "--repository=payload",
    r#"--set=steps=[{"at":"2m","cordon":"worker-2"}]"#,
    "--seeds=1",
    "--load-image=test -s $ARCHIVE",
    "--power-on=rm $NODE",
];

impl Bench {
    fn new() -> Bench {
        Bench { server: Server::start(&["--nodes=3", "--no-plots"]), folder: tempfile::tempdir().unwrap() }
    }

    #[expect(clippy::disallowed_methods, reason = "SIM_KUBECTL names the program")]
    fn command(&self, arguments: &[&str]) -> Command {
        let kubectl = PathBuf::from(std::env::var_os("SIM_KUBECTL").expect("SIM_KUBECTL names a kubectl"));
        let mut command = Command::new(SIM);
        command
            .env_clear()
            .env("PATH", format!("{}:/usr/bin:/bin", kubectl.parent().unwrap().display()))
            .env("HOME", self.folder.path());
        command
            .current_dir(&self.folder)
            .arg("validate")
            .arg("--kubeconfig")
            .arg(&self.server.kubeconfig)
            .args(arguments);
        if !arguments.contains(&"--context") {
            command.arg("--context=clustersim");
        }
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }

    /// Returns once the node is off.
    fn begin_outage(&self, power_off: &str) -> Child {
        let mut child = self.command(&OUTAGE).args(["--power-off", power_off]).spawn().unwrap();
        while !self.folder.path().join("worker-3").exists() {
            if child.try_wait().unwrap().is_some() {
                panic!("{:?}", child.wait_with_output());
            }
            threads::pause(Duration::from_millis(50));
        }
        assert_eq!(self.changes(), [true; 5]);
        child
    }

    /// Whether there is a namespace, a PriorityClass, a cordon, a node without power, and an undo
    /// log.
    fn changes(&self) -> [bool; 5] {
        [
            self.server.get("/api/v1/namespaces").to_string().contains("sim-validate"),
            self.server.get("/apis/scheduling.k8s.io/v1/priorityclasses").to_string().contains("sim-validate"),
            self.server.get("/api/v1/nodes/worker-2")["spec"]["unschedulable"] == true,
            self.folder.path().join("worker-3").exists(),
            fs::read_dir(self.folder.path().join(".local/state/clustersim/undo")).is_ok_and(|logs| logs.count() > 0),
        ]
    }

    fn assert_ends_clean(&self, output: &Output, expected: i32, text: &str) {
        assert!(
            status(output) == expected && format!("{}{}", printed(output), complaints(output)).contains(text),
            "{text}: {output:?}"
        );
        assert_eq!(self.changes(), [false; 5], "{text}");
    }
}

#[test]
fn the_kubeconfig_and_the_context_have_no_default() {
    for (flag, missing) in
        [("--kubeconfig=a", "--context"), ("--context=a", "--kubeconfig"), ("--load-image=a", "--kubeconfig")]
    {
        let output = sim(".", &["validate", "drain", flag]);
        assert!(status(&output) == 2 && complaints(&output).contains(missing), "{output:?}");
    }
}

#[test]
#[ignore = "kubectl: needs SIM_KUBECTL"]
fn a_validation_refuses_before_it_changes_anything() {
    let bench = Bench::new();
    let spec = json!({ "nodeName": "worker-1", "containers": [{ "name": "a", "image": "a:1" }] });
    bench
        .server
        .send("POST /api/v1/namespaces/default/pods", &json!({ "metadata": { "name": "theirs" }, "spec": spec }));
    let pod = "rolling-update --set=workload[0].manifest.spec.template.spec";
    for (arguments, text) in [
        ("drain --context other", "there is no context \"other\""),
        ("drain", "has other workloads, so it is not drained or stopped: default/theirs"),
        ("node-failure --set=faults[0].powerLoss.nodes[0]=worker-1 --power-off=true --power-on=true", "default/theirs"),
        ("node-failure", "--power-off and --power-on"),
        ("node-failure --set=faults[0].powerLoss.command=true", "unknown field"),
        ("etcd-leader-loss", "can't be played"),
        ("bad-rollout", "\"missing\" can't be played"),
        ("validate-smoke", "nothing to predict"),
        (&format!("{pod}.nodeName=worker-1"), "\"nodeName\" can't be played"),
        (&format!("{pod}.containers[0].command=[\"false\"]"), "a copy would answer another question"),
        ("rolling-update --set=workload[0].manifest.spec.replicas=201", "at most 200"),
    ] {
        let output =
            bench.command(&Vec::from_iter(arguments.split(' '))).arg("--load-image=touch worker-3").output().unwrap();
        bench.assert_ends_clean(&output, 2, text);
    }
}

#[test]
#[ignore = "kubectl: needs SIM_KUBECTL"]
fn a_validation_undoes_its_changes_on_ctrl_c() {
    let bench = Bench::new();
    let child = bench.begin_outage("touch $NODE");
    assert!(bench.folder.path().join("output/node-failure-validation/prediction-1/prediction.json").exists());
    assert!(Command::new("sh").args(["-c", &format!("kill -INT {}", child.id())]).status().unwrap().success());
    bench.assert_ends_clean(&child.wait_with_output().unwrap(), 3, "interrupted");
}

#[test]
#[ignore = "kubectl: needs SIM_KUBECTL"]
fn a_validation_undoes_its_changes_after_an_error() {
    let bench = Bench::new();
    let output = bench.command(&OUTAGE).arg("--power-off=touch $NODE; exit 7").output().unwrap();
    bench.assert_ends_clean(&output, 3, "exit status: 7");
}

#[test]
#[ignore = "kubectl: needs SIM_KUBECTL"]
fn clean_undoes_the_changes_of_a_killed_validation_but_not_of_a_living_one() {
    let bench = Bench::new();
    let mut child = bench.begin_outage("touch $NODE");
    assert!(bench.command(&["--clean"]).status().unwrap().success());
    child.kill().unwrap();
    child.wait().unwrap();
    assert_eq!(bench.changes(), [true; 5]);
    bench.assert_ends_clean(&bench.command(&["--clean"]).output().unwrap(), 0, "what 1 run had left");
}

#[test]
#[ignore = "kubectl: needs SIM_KUBECTL"]
fn no_child_outlives_a_killed_validation() {
    let bench = Bench::new();
    let mut child = bench.begin_outage("touch $NODE; sleep 600");
    let folder = bench.folder.path().canonicalize().unwrap();
    let processes = || {
        let all = fs::read_dir("/proc").unwrap().flatten();
        all.filter(|process| fs::read_link(process.path().join("cwd")).is_ok_and(|it| it == folder)).count()
    };
    assert!(processes() >= 4, "sim, two watches and the command run in the folder");
    child.kill().unwrap();
    child.wait().unwrap();
    for _ in 0..100 {
        if processes() == 0 {
            return;
        }
        threads::pause(Duration::from_millis(100));
    }
    panic!("{} processes are left", processes());
}

fn real_kubeconfig() -> PathBuf {
    let cluster = fs::read_to_string("/run/real-cluster").expect("the test runs inside `.ci/cluster run`");
    Path::new(cluster.trim()).join("kubeconfig")
}

/// The verdict of each row of a validation on `.ci/cluster`.
fn verdicts(arguments: &[&str]) -> Vec<String> {
    rows(arguments).iter().map(|row| row["verdict"].as_str().unwrap().to_owned()).collect()
}

fn rows(arguments: &[&str]) -> Vec<Value> {
    let out = tempfile::tempdir().unwrap();
    let mut command = Command::new(SIM);
    command.arg("validate").args(arguments).arg("--kubeconfig").arg(real_kubeconfig());
    command.args([
        "--context=test",
        "--load-image=cluster load $ARCHIVE",
        "--power-off=cluster off $NODE",
        "--power-on=cluster on $NODE",
        "--disconnect=cluster cut $NODE",
        "--reconnect=cluster mend $NODE",
        "--out",
    ]);
    let output = command.arg(out.path()).output().unwrap();
    println!("{}{}", complaints(&output), printed(&output));
    let result: Value = fs::read_to_string(out.path().join("validation.json")).unwrap().parse().unwrap();
    assert_eq!(status(&output), i32::from(result["confirmed"] == false));
    result["milestones"].as_array().unwrap().clone()
}

/// Asserts that all rows are confirmed, and returns the real number of ready pods at the end.
fn confirmed_pods(arguments: &[&str]) -> Value {
    let rows = rows(arguments);
    assert!(rows.iter().all(|row| row["verdict"] == "confirmed"), "{rows:?}");
    rows.iter().find(|row| row["name"] == "ready pods at the end").unwrap()["measured"]["median"].clone()
}

#[test]
#[ignore = "real-cluster: needs .ci/cluster"]
fn a_real_copy_preempts_its_own_pods_and_none_of_others() {
    let kubectl = Kubectl::new(&real_kubeconfig(), "test").unwrap();
    let neighbour = format!("--filename={COPIES}/neighbour.yaml");
    kubectl.run(&["create", &neighbour], "").unwrap();
    kubectl.run(&["wait", "pod/neighbour-1", "pod/neighbour-2", "--for=condition=Ready"], "").unwrap();
    let pods = std::panic::catch_unwind(|| confirmed_pods(&[&format!("{COPIES}/crowded.yaml")]));
    let after = kubectl.json(&["get", "pod/neighbour-1", "pod/neighbour-2"]);
    kubectl.run(&["delete", "--now", "--ignore-not-found", &neighbour], "").unwrap();
    assert!(!after.unwrap().to_string().contains("deletionTimestamp"));
    assert_eq!(pods.unwrap(), 7.0);
    assert!(!kubectl.json(&["get", "priorityclasses"]).unwrap().to_string().contains("sim-validate"));
}

#[test]
#[ignore = "real-cluster: needs .ci/cluster"]
fn a_real_cluster_confirms_that_a_drain_without_flags_is_blocked() {
    assert_eq!(
        confirmed_pods(&[&format!("{COPIES}/crowded.yaml"), r#"--set=steps[0].drain={"node":"worker-3"}"#]),
        9.0
    );
}

#[test]
#[ignore = "real-cluster: needs .ci/cluster"]
fn a_real_cluster_confirms_a_roll_out_a_drain_and_the_loss_of_a_node() {
    let one_drain = r#"--set=steps=[{"at":"2m","drain":"worker-1"}]"#;
    for arguments in [&["rolling-update"][..], &["drain", one_drain], &["node-failure"]] {
        let verdicts = verdicts(arguments);
        assert!(verdicts.len() >= 5 && verdicts.iter().all(|it| it == "confirmed"), "{arguments:?}: {verdicts:?}");
    }
}

#[test]
#[ignore = "real-cluster: needs .ci/cluster"]
fn a_real_cluster_refutes_other_timings() {
    let partition = r#"--set=faults=[{"at":"2m","for":"1m","partition":{"from":{"nodes":["worker-3"]}}}]"#;
    let hasty = "--set=cluster.timings.controllerManager.nodeMonitorGracePeriod=20s";
    assert_eq!(verdicts(&["node-failure", partition, hasty])[0], "refuted");
}

#[test]
#[ignore = "real-cluster: needs .ci/cluster"]
fn a_run_on_an_overloaded_machine_is_inconclusive() {
    let cores = std::thread::available_parallelism().unwrap().get();
    let spin = |_| Command::new("nice").args(["sh", "-c", "while :; do :; done"]).spawn().unwrap();
    let mut load = Vec::from_iter((0..5 * cores).map(spin));
    let verdicts = std::panic::catch_unwind(|| verdicts(&["rolling-update", "--seeds=2"]));
    for process in &mut load {
        process.kill().unwrap();
        process.wait().unwrap();
    }
    assert!(verdicts.unwrap().iter().all(|it| it == "inconclusive"));
}
