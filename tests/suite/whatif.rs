//! `sim whatif`: the worked answers for the sample dumps, the order of changes, outputs and errors.

use std::fs;
use std::path::Path;
use std::process::Output;

use clustersim_manifest::Syntax;
use serde_json::{Value, json};

use crate::program::{complaints, printed, sim, status};
use crate::runs::{for_each, seeds};

const SHOP: &str = "../dumps/web-shop/dump.yaml.gz";
const GKE: &str = "../dumps/get-all-yaml.yaml.gz";

/// Runs `sim` in `tests/whatif`. The arguments in `more` may contain spaces.
pub fn sim_line(line: &str, more: &[&str]) -> Output {
    let arguments: Vec<&str> = line.split_whitespace().chain(more.iter().copied()).collect();
    sim(Path::new("tests/whatif"), &arguments)
}

/// The answer as JSON. The exit status must agree with its verdict.
pub fn ask(line: &str, more: &[&str]) -> Value {
    let seeds = seeds(1);
    let range = format!("{}..={}", seeds[0], seeds[seeds.len() - 1]);
    let output = sim_line(&format!("whatif --json --no-output --seeds {range} {line}"), more);
    let answer: Value =
        serde_json::from_str(printed(&output)).unwrap_or_else(|_| panic!("{line}: {}", complaints(&output)));
    let statuses = json!({ "noHarmFound": 0, "harm": 1, "blocked": 1, "unsure": 4 });
    assert_eq!(statuses[answer["verdict"].as_str().unwrap()], status(&output), "{line}");
    answer
}

pub fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

#[track_caller]
pub fn assert_first(answer: &Value, class: &str, text: &str) {
    let first = &answer["findings"][0];
    assert!(first["class"] == class && first.to_string().contains(text), "{answer:#}");
}

#[test]
fn the_worked_answers_come_out() {
    let folder = tempfile::tempdir().unwrap();
    let with_webhook = folder.path().join("with-webhook.yaml").display().to_string();
    assert_eq!(status(&sim_line(&format!("import {SHOP} webhook.yaml -o"), &[&with_webhook])), 0);
    let cases =
        clustersim_manifest::parse("answers.yaml", &fs::read("tests/whatif/answers.yaml").unwrap(), Syntax::Yaml)
            .unwrap();
    let wrong = for_each(&crate::runs::sample(list(&cases[0].to_json()), 3), |case| {
        let (cluster, change) = case["ask"].as_str().unwrap().split_once(' ').unwrap();
        let cluster: &[&str] = match cluster {
            "shop" => &[SHOP, "--complete"],
            "webhook" => &[&with_webhook, "--complete"],
            "partial" => &[SHOP],
            _ => &[GKE],
        };
        let answer = ask(&format!("{change} --until 8m"), cluster);
        let has =
            |part: &Value, facts: &Value| list(facts).iter().all(|it| part.to_string().contains(it.as_str().unwrap()));
        let missing = list(&answer["findings"]).iter().filter(|finding| finding["class"] == "missingReplicas");
        let mut missing: Vec<&str> = missing.filter_map(|finding| finding["workloads"][0].as_str()).collect();
        missing.sort_unstable();
        let gravest = if case["verdict"] == "noHarmFound" { &answer["effects"] } else { &answer["findings"][0] };
        let is_right = list(&answer["seeds"]).iter().all(|seed| seed["verdict"] == case["verdict"])
            && has(gravest, &case["says"])
            && has(&answer, &case["also"])
            && case.get("harmed").is_none_or(|harmed| *harmed == answer["harmed"])
            && case.get("missing").is_none_or(|expected| *expected == json!(missing));
        if is_right { String::new() } else { format!("{case}\n{answer}\n\n") }
    });
    assert!(wrong.len() > crate::runs::effort(7, 22) && wrong.concat().is_empty(), "{}", wrong.concat());
}

#[test]
fn changes_run_in_the_order_of_the_command_line() {
    let strict = "small.yaml --until 2m --set workload[2].manifest.spec.minAvailable=3";
    assert_eq!(ask(&format!("{strict} --scale deploy/web=4 --drain worker-2"), &[])["verdict"], "noHarmFound");
    let answer = ask(&format!("{strict} --drain worker-2 --scale deploy/web=4"), &[]);
    assert_first(&answer, "blocked", "--scale deployment/default/web=4");
    assert!(answer["findings"][1]["summary"].to_string().contains("does not begin"), "{answer:#}");
}

#[test]
fn a_run_waits_for_slow_pods_and_ends_when_nothing_changes() {
    let probe = r#"workload[0].manifest.spec.template.spec.containers[0].readinessProbe={"tcpSocket":{"port":80}}"#;
    let slow = r#"behaviours={"web":{"readyAfter":{"constant":"7m"}}}"#;
    let answer = ask("small.yaml --scale deploy/web=4 --set", &[probe, "--set", slow]);
    assert_eq!(answer["verdict"], "noHarmFound");
    for time in ["tookSeconds", "simulatedSeconds"] {
        assert!((420..480).contains(&answer["seeds"][0][time].as_u64().unwrap()), "{answer:#}");
    }
}

#[test]
fn trouble_that_both_runs_have_is_no_harm() {
    let answer = ask("small.yaml --set workload[0].manifest.spec.replicas=20 --scale deploy/web=18", &[]);
    assert_eq!((&answer["verdict"], list(&answer["unhealthyBefore"]).len()), (&json!("noHarmFound"), 1), "{answer:#}");
    let fault = r#"faults=[{"at":"50s","for":"20s","powerLoss":{"nodes":["worker-1"]}}]"#;
    assert_eq!(ask("small.yaml --delete pdb/web --set", &[fault])["verdict"], "noHarmFound");
}

#[test]
fn failed_requests_are_harm_above_the_limit() {
    let abrupt = r#"small.yaml --restart deploy/web --set workload[0].manifest.spec.template.spec.containers[0].lifecycle={}
                    --set traffic=[{"service":"web","rate":"40/s"}]"#;
    assert_first(&ask(abrupt, &[]), "failedRequests", "preStop");
    assert_first(&ask(abrupt, &["--max-failed", "20%"]), "dip", "requests to default/web fail");
}

#[test]
fn a_loss_during_a_roll_out_breaks_its_strategy() {
    let slow =
        "--set workload[0].manifest.spec.minReadySeconds=90 --set workload[2].manifest.spec.selector.matchLabels.app=x";
    let answer = ask(
        &format!("small.yaml {slow} --restart deploy/web --lose zone/b@5s --lose zone/c@5s"),
        &["--set", r#"cluster.controlPlane={"zones":["a"]}"#],
    );
    assert_first(&answer, "belowStrategy", "needs 3");
}

#[test]
fn the_base_hides_drift_and_reveals_changes_of_masked_values() {
    let drift = ask(&format!("{SHOP} --complete --base changes/web.yaml --apply changes/web.yaml"), &[]);
    assert_eq!(drift["effects"], json!(["nothing changes, no pod is replaced"]));
    let folder = tempfile::tempdir().unwrap();
    let old = fs::read_to_string("tests/whatif/changes/api.yaml").unwrap();
    fs::write(folder.path().join("api.yaml"), old.replace("value: info", "value: debug")).unwrap();
    let answer = ask(&format!("{SHOP} --complete --base changes/api.yaml --apply"), &[folder.path().to_str().unwrap()]);
    assert!(answer["effects"].to_string().contains("shop/api: 2 pods replaced"), "{answer:#}");
}

#[test]
fn pods_that_a_scale_down_removes_excuse_no_later_loss() {
    let full = "small.yaml --until 3m --set workload[0].manifest.spec.replicas=20";
    for kind in ["Deployment", "ReplicaSet", "StatefulSet"] {
        let changes = format!("--scale {}/web=9 --drain worker-1", kind.to_lowercase());
        let answer = ask(&format!("{full} --set initial=empty --set workload[0].manifest.kind={kind} {changes}"), &[]);
        assert_first(&answer, "missingReplicas", "of 9 pods");
    }
}

#[test]
fn a_dip_that_partly_recovers_names_both_times() {
    let sizes = "--set workload[0].manifest.spec.replicas=9 --set workload[2].manifest.spec.minAvailable=9";
    let findings = ask(&format!("small.yaml {sizes} --until 8m --lose node/worker-2"), &[])["findings"].to_string();
    assert!(findings.contains("6 ready pods for ") && findings.contains("(too few until the end)"), "{findings}");
}

/// The answer for `tiny-dump.yaml` together with `stored.yaml`.
pub fn ask_stored(change: &str) -> Value {
    let folder = tempfile::tempdir().unwrap();
    let cluster = folder.path().join("cluster.yaml").display().to_string();
    assert_eq!(status(&sim_line("import tiny-dump.yaml stored.yaml --complete -o", &[&cluster])), 0);
    ask(change, &[&cluster])
}

#[test]
fn empty_values_defaults_and_redacted_addresses_are_no_change() {
    let answer = ask_stored("--apply changes/unchanged.yaml");
    assert!(
        answer["effects"][0] == "nothing changes, no pod is replaced" && answer["verdict"] == "noHarmFound",
        "{answer:#}"
    );
}

#[test]
fn a_volume_that_a_complete_dump_lacks_is_an_unknown() {
    let answer = ask_stored("--restart sts/db");
    let volume = &answer["findings"][1];
    assert!(volume["class"] == "unknown" && volume.to_string().contains("a volume of default/db"), "{answer:#}");
}

#[test]
fn each_thing_that_is_not_modelled_makes_the_answer_unsure() {
    let pods =
        |field: &str| format!("small.yaml --scale deploy/web=4 --set workload[0].manifest.spec.template.spec.{field}");
    let first = |field: &str| pods(field) + " --set workload[0].manifest.spec.replicas=0 --until 2m";
    let hook = r#"containers[0].lifecycle.preStop.exec.command=["stop"] --restart deploy/web
                  --set traffic=[{"service":"web","rate":"100/s"}]"#;
    let cases = [
        (pods(r#"readinessGates=[{"conditionType":"a.io/b"}]"#), "readiness gates"),
        (pods(r#"resourceClaims=[{"name":"a","resourceClaimName":"a"}]"#), "claim devices"),
        (first(r#"schedulingGates=[{"name":"a"}]"#), "removes the gates"),
        (first("schedulerName=other"), "the scheduler other"),
        (pods(hook), "preStop hook"),
        ("small.yaml --apply changes/policy.yaml".into(), "network policies"),
        ("tiny-dump.yaml --complete --replace-nodes head".into(), "move to the new nodes first"),
        (
            "small.yaml --set workload[0].manifest.spec.replicas=0 --lose node/worker-2@50s --until 1m".into(),
            "still changing",
        ),
    ];
    for_each(&cases, |(question, words)| assert_first(&ask(question, &[]), "unknown", words));
}

#[test]
fn finalizers_of_unknown_controllers_block_no_deletion() {
    let answer = ask("tiny-dump.yaml --complete --until 2m --delete svc/web", &[]);
    assert_first(&answer, "noEndpoint", "the Service is deleted");
    assert!(answer["assumptions"].to_string().contains("finalizers of Service"), "{answer:#}");
}

#[test]
fn a_missing_config_map_or_secret_makes_the_answer_unsure() {
    let question = "tiny-dump.yaml --complete --apply changes/worker.yaml";
    assert_first(&ask(question, &[]), "unknown", "token, which is not in the dump");
    assert_first(&ask(question, &["--delete", "configmap/settings"]), "unknown", "settings, which is deleted");
}

#[test]
fn unsure_can_be_allowed() {
    let output =
        sim_line(&format!("whatif {SHOP} --apply changes/queue.yaml --allow-unsure --seed 1 --no-output"), &[]);
    assert!(status(&output) == 0 && printed(&output).starts_with("UNSURE"), "{}", printed(&output));
}

#[test]
fn the_same_seeds_give_the_same_bytes_and_reports_are_appended() {
    let folder = tempfile::tempdir().unwrap();
    let (out, report) = (folder.path().to_str().unwrap(), folder.path().join("report.md"));
    let question = "whatif small.yaml --scale deploy/web=0 --set-image deploy/web=<b>|x --seeds 1..3";
    let [first, second] = [(); 2].map(|()| {
        let output = sim_line(question, &["--out", out, "--markdown", report.to_str().unwrap()]);
        assert_eq!(status(&output), 1, "{}", complaints(&output));
        (output.stdout, ["whatif.json", "whatif.png"].map(|file| fs::read(folder.path().join(file)).unwrap()))
    });
    assert!(first == second);
    let reports = fs::read_to_string(&report).unwrap();
    let (first, second) = reports.split_at(reports.len() / 2);
    assert_eq!(first, second);
    for part in ["### HARM (2 of 2 seeds)", "| default/web |", "&lt;b&gt;\\|x", "'deploy/web=<b>|x' --seeds 1..3\n```"]
    {
        assert!(first.contains(part), "{part} is not in {first}");
    }
}

#[test]
fn wrong_changes_are_errors_that_help() {
    for (change, words) in [
        ("--scale deployment/webb=2", "did you mean \"deployment/web\""),
        ("--scale deploy/web=many", "OBJECT=N"),
        ("--restart svc/web", "not possible for a Service"),
        ("--set-image deploy/web:app=x", "one of web"),
        ("--drain pool=generl", "did you mean \"pool=general\""),
        ("--replace-nodes ,", "--replace-nodes: no node matches"),
        ("--lose zone/d", "--lose: there is no zone"),
        ("--lose zone/a@1h", "--until"),
        ("--apply small.yaml", "small.yaml:2:1"),
        ("--apply - --base -", "only once"),
    ] {
        let output = sim_line(&format!("whatif small.yaml --no-output {change}"), &[]);
        assert!(status(&output) == 2 && complaints(&output).contains(words), "{change}: {}", complaints(&output));
    }
}

#[test]
fn an_unusual_node_port_blocks_nothing_and_pending_pods_of_the_dump_are_listed() {
    let answer = ask_stored("--apply changes/web-service.yaml");
    assert_eq!(answer["verdict"], "noHarmFound", "{answer:#}");
    assert_eq!(answer["unhealthyBefore"], json!(["default/late (Pending in the dump, but runs here)"]));
}

#[test]
fn a_change_that_waits_for_a_dead_node_names_it() {
    let node = "ip-10-0-77-130.eu-central-1.compute.internal";
    for change in [["--drain", node], ["--restart", "ds/kube-system/aws-node"]] {
        let answer = ask("../dumps/get-all.json.gz --until 2m", &change);
        assert_first(&answer, "blocked", &format!("stays Terminating: {node} is not Ready"));
    }
}

#[test]
fn requests_to_a_daemon_on_a_replaced_node_make_the_answer_unsure() {
    let answer = ask("small.yaml --base changes/agent.yaml --replace-nodes worker-1", &[]);
    assert_first(&answer, "unknown", "default/agent still get requests after their node is removed");
}

#[test]
fn a_template_that_no_pod_gets_is_an_assumption() {
    let set = r#"--set workload[0].manifest.kind=StatefulSet --set initial=empty
                 --set workload[0].manifest.spec.updateStrategy={"type":"OnDelete"}"#;
    let answer = ask(&format!("small.yaml {set} --restart sts/web"), &[]);
    assert!(answer["assumptions"].to_string().contains("the new template of default/web works"), "{answer:#}");
}

#[test]
fn a_replacement_that_waits_for_a_new_node_is_still_under_way() {
    let question = "whatif small.yaml --replace-nodes worker --provisioning-delay 5m --until 2m --seed 1 --no-output";
    let output = sim_line(question, &[]);
    assert!(printed(&output).contains("Time: the change is still under way"), "{}", printed(&output));
}
