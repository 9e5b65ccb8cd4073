//! The runs that `sim whatif` and `sim plan` leave out, and their reports after Ctrl-C.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::program::{complaints, printed, sim, status};
use crate::whatif::{ask, list};
use crate::whatif_cost::BOTH_WAYS;

fn generated(nodes: &str) -> Value {
    serde_json::from_str(printed(&sim(".", &["bench", "--dump", nodes]))).unwrap()
}

fn items<'d>(dump: &'d mut Value, kind: &'d str) -> impl Iterator<Item = &'d mut Value> {
    dump["items"].as_array_mut().unwrap().iter_mut().filter(move |item| item["kind"] == kind)
}

/// The JSON that a verb prints for this input.
fn answer(input: &Value, verb: &str, options: &str) -> Value {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("input.json"), input.to_string()).unwrap();
    let line = format!("{verb} input.json --json {options}");
    let output = sim(folder.path(), &line.split_whitespace().collect::<Vec<_>>());
    serde_json::from_str(printed(&output)).unwrap_or_else(|_| panic!("{line}: {}", complaints(&output)))
}

fn verdicts(ranking: &Value) -> Vec<[&Value; 2]> {
    list(&ranking["questions"]).iter().map(|case| [&case["name"], &case["verdict"]]).collect()
}

fn having(ranking: &Value, field: &str) -> usize {
    list(&ranking["questions"]).iter().filter(|case| !case[field].is_null()).count()
}

#[test]
fn the_generated_dump_is_the_same_each_time_and_has_the_size_that_was_asked() {
    let mut dump = generated("220");
    assert_eq!(dump, generated("220"));
    let counts = ["Node", "Pod", "Service", "PersistentVolume"].map(|kind| items(&mut dump, kind).count());
    assert_eq!(counts, [220, 2022, 200, 30]);
    assert_eq!(status(&sim(".", &["bench", "--dump", "5"])), 2);
}

/// Small workloads on 30 nodes. One has a single pod, and one a weak point that only a run shows.
fn small_workloads() -> Value {
    let deployment = |name: &str, replicas: u32, spec: Value| {
        let labels = json!({ "app": name });
        let template = json!({ "metadata": { "labels": labels }, "spec": spec });
        let spec = json!({ "replicas": replicas, "selector": { "matchLabels": labels }, "template": template });
        json!({ "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": name }, "spec": spec })
    };
    let containers = json!([{ "name": "main", "image": "app:1", "resources": { "requests": { "cpu": "500m" } } }]);
    let gated = json!({ "containers": containers, "readinessGates": [{ "conditionType": "example.com/known" }] });
    json!({
        "version": 1, "name": "small", "duration": "1m", "initial": "running",
        "cluster": { "nodes": [{ "name": "worker", "count": 30, "capacity": { "cpu": 4, "memory": "8Gi" } }] },
        "workload": [
            { "copies": 14, "manifest": deployment("web-{copy}", 3, json!({ "containers": containers })) },
            { "manifest": deployment("gated", 2, gated) },
            { "manifest": deployment("single", 1, json!({ "containers": containers })) },
        ],
    })
}

#[test]
fn nodes_that_share_a_run_get_the_verdicts_of_their_own_runs() {
    let options = "--each node --seed 1 --no-output";
    let [short, again] = [(); 2].map(|()| answer(&small_workloads(), "whatif", options));
    let exact = answer(&small_workloads(), "whatif", &format!("{options} --exact"));
    assert_eq!(short, again);
    assert_eq!(verdicts(&short), verdicts(&exact));
    assert_eq!(short["weakPoints"], exact["weakPoints"]);
    assert_eq!(list(&exact["weakPoints"]).len(), 2, "{exact:#}");
    let shared = |ranking: &Value| ["judgedBy", "drainedWith"].map(|field| having(ranking, field) > 0);
    assert_eq!([shared(&short), shared(&exact)], [[true; 2], [false; 2]], "{short:#}");
    assert_eq!(short["assumptions"].to_string().matches("--exact simulates each").count(), 3);
}

/// 40 nodes, with drawn replicas, tight budgets, strategies and cordons.
fn drawn_cluster(seed: u64) -> Value {
    let mut draws = clustersim_base::random::Seed(seed).stream("cluster");
    let mut dump = generated("40");
    for budget in items(&mut dump, "PodDisruptionBudget") {
        if draws.below(4) == 0 {
            budget["spec"]["maxUnavailable"] = json!(0);
        }
    }
    for deployment in items(&mut dump, "Deployment") {
        deployment["spec"]["replicas"] = json!(1 + draws.below(5));
        if draws.below(8) == 0 {
            deployment["spec"]["strategy"] = json!({ "type": "Recreate" });
        }
    }
    let cordoned = draws.below(8);
    for node in items(&mut dump, "Node") {
        node["spec"]["unschedulable"] = json!(draws.below(10) < cordoned);
    }
    dump
}

#[test]
#[ignore = "slow: two check-ups of 40 nodes for each seed"]
fn shortcuts_give_drawn_clusters_the_findings_of_exact_runs() {
    let cases = |check_up: &Value| {
        Vec::from_iter(list(&check_up["now"]["topics"]).iter().flat_map(|it| list(&it["cases"])).cloned())
    };
    let names = |case: &Value| {
        let judged = list(&case["findings"]).iter().filter(|finding| finding["class"] != "dip");
        clustersim_base::SortedSet::from_iter(judged.map(|finding| finding["name"].to_string()))
    };
    let mut shared = 0;
    for seed in crate::runs::seeds(1) {
        let dump = drawn_cluster(seed);
        let [short, exact] =
            ["", "--exact"].map(|flag| cases(&answer(&dump, "whatif", &format!("--complete --no-output {flag}"))));
        for (short, exact) in short.iter().zip(&exact) {
            assert_eq!(names(short), names(exact), "seed {seed}: {short:#}\n{exact:#}");
            shared += usize::from(short["askedWith"].is_array());
        }
    }
    assert!(shared > 20, "only {shared} questions shared a run");
}

#[test]
fn a_fork_and_its_original_end_in_one_digest() {
    use clustersim_simulator::host::sim::Run;
    for name in ["drain", "rolling-update", "traffic-triples"] {
        let plan = clustersim_scenario::load(&clustersim_scenario::find(name).unwrap(), &[]).unwrap().plan;
        let mut run = Run::new(plan, Default::default());
        run.run_until(run.plan.start + clustersim_base::Duration::from_secs(45));
        let [copy, original] = [run.fork().expect(name), run].map(|mut run| {
            run.run_until(run.end());
            run.finish()
        });
        assert_eq!((copy.digest, copy.trace_digest), (original.digest, original.trace_digest), "{name}");
    }
}

#[test]
fn a_shared_run_excuses_the_failures_of_the_scenarios_own_traffic() {
    let failing = "--set traffic=[{\"service\":\"web\",\"rate\":\"20/s\"}] --set behaviours.web.exitsAfter=40s";
    let line = format!("small.yaml --set cluster.nodes[0].count=4 {failing}");
    let [shared, exact] = BOTH_WAYS.map(|flag| ask(&format!("{line} --each node {flag}"), &[]));
    assert_eq!(shared["questions"], exact["questions"]);
    assert!(!shared["questions"].to_string().contains("failedRequests"), "{shared:#}");
}

#[test]
fn a_cluster_with_a_dead_node_needs_no_run_without_the_change() {
    let mut dump = generated("12");
    let dead = items(&mut dump, "Node").nth(4).unwrap();
    dead["status"]["conditions"][0]["status"] = json!("Unknown");
    let taint = |effect| json!({ "key": "node.kubernetes.io/unreachable", "effect": effect, "timeAdded": "2026-03-04T00:00:00Z" });
    dead["spec"]["taints"] = json!(["NoSchedule", "NoExecute"].map(taint));
    let options = "--complete --seed 1 --no-output --drain node-7";
    let [short, exact] = BOTH_WAYS.map(|flag| answer(&dump, "whatif", &format!("{options} {flag}")));
    assert_eq!(short, exact);
    assert!(short["unhealthyBefore"].to_string().contains("node-4"), "{short:#}");
    let loss = answer(&dump, "whatif", "--complete --seed 1 --no-output --lose node-7");
    assert!(!loss["harmed"].to_string().contains("kube-proxy"), "{loss:#}");
}

#[test]
fn plan_adds_no_nodes_for_volumes_in_the_lost_zone() {
    let found = answer(&generated("12"), "plan", "--complete --lose zone --seeds 0..2 --group general");
    assert_eq!(
        (&found["beyondHelp"], &found["more"]),
        (&json!(["team-0/app-2"]), &found["groups"][0]["more"]),
        "{found:#}"
    );
    let most = list(&found["probes"]).iter().filter_map(|probe| probe["more"].as_u64()).max();
    assert_eq!(most, found["groups"][0]["more"].as_u64(), "{found:#}");
    // New nodes can reach the volumes of a lost node.
    assert!(answer(&generated("12"), "plan", "--complete --lose node --seed 1")["more"].is_u64());
}

#[test]
fn plan_tries_no_second_seed_for_too_few_nodes() {
    let line = ["plan", "small.yaml", "--json", "--seeds", "0..3", "--set", "workload[0].manifest.spec.replicas=14"];
    let found: Value = serde_json::from_str(printed(&sim(Path::new("tests/whatif"), &line))).unwrap();
    let runs = Vec::from_iter(list(&found["probes"]).iter().map(|probe| [&probe["more"], &probe["runs"]]));
    assert_eq!(json!(runs), json!([[0, 1], [1, 3]]));
}

#[test]
#[ignore = "figures: takes a minute"]
fn no_command_takes_far_more_than_linear_time() {
    let output = sim(".", &["bench", "--growth", "check,import,run,explain,whatif,plan,list"]);
    assert!(status(&output) == 0 && printed(&output).matches("  ok\n").count() == 7, "{output:?}");
}

#[cfg(target_os = "linux")]
#[test]
#[expect(clippy::disallowed_methods, reason = "waits for another process")]
fn an_interrupted_verb_says_what_it_knows_and_gives_no_result() {
    use std::os::unix::process::ExitStatusExt;
    use std::process::Stdio;

    use nix::sys::signal::{Signal, kill};

    let small = fs::canonicalize("tests/whatif/small.yaml").unwrap();
    for (line, words) in [
        ("whatif small.yaml --lose zone/a --seeds 0..1000", "of 1,000 runs: there is no verdict"),
        ("whatif small.yaml --each zone --seeds 0..1000", "of 3,000 runs: there is no verdict"),
        ("plan small.yaml --set duration=24h --seeds 0..1000", "the number of nodes is not known"),
        ("sweep small.yaml --seeds 0..100000", "The same command continues the sweep"),
        ("regress small.yaml --bless --baselines . ", "before all scenarios had ended"),
        ("minimize small.yaml --set duration=240h --exact -o out.json", "before a smaller scenario was found"),
        ("run node-failure --advise --advise-runs 300", "during --advise"),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let length = if line.starts_with("regress") { "duration: 240h\nexact: true" } else { "duration: 2m" };
        fs::write(
            folder.path().join("small.yaml"),
            fs::read_to_string(&small).unwrap().replace("duration: 2m", length),
        )
        .unwrap();
        let arguments = Vec::from_iter(line.split_whitespace());
        let mut command = crate::program::isolated(folder.path().to_str().unwrap(), &arguments);
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let catches_signal = |id: u32| {
            let status = fs::read_to_string(format!("/proc/{id}/status")).unwrap();
            let mask = status.lines().find_map(|line| line.strip_prefix("SigCgt:")).unwrap().trim().to_owned();
            u64::from_str_radix(&mask, 16).unwrap() & 1 << (Signal::SIGTERM as u32 - 1) != 0
        };
        while child.try_wait().unwrap().is_none() && !catches_signal(child.id()) {
            std::thread::sleep(std::time::Duration::from_millis(10));
        }
        std::thread::sleep(std::time::Duration::from_millis(200));
        kill(nix::unistd::Pid::from_raw(child.id() as i32), Signal::SIGINT).expect(line);
        let output = child.wait_with_output().unwrap();
        assert_eq!((output.status.signal(), printed(&output)), (Some(Signal::SIGINT as i32), ""), "{line}");
        assert!(complaints(&output).contains("interrupted ") && complaints(&output).contains(words), "{output:?}");
    }
}
