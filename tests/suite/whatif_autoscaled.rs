//! Dumps with node autoscalers: what `sim import` recognises, and what `whatif` and `plan` answer.

use std::fs;
use std::io::Read;

use clustersim_import::Options;
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use crate::program::{complaints, printed, status};
use crate::whatif::{assert_first, list, sim_line};

const POOLS: &str = "eks-karpenter";
const EKS: &str = "eks-groups";
const GKE: &str = "gke-groups";
const AKS: &str = "aks-groups";
const NO_STATUS: (&str, &str) = ("name: cluster-autoscaler-status", "name: other");
const WHEN_EMPTY: (&str, &str) = ("WhenEmptyOrUnderutilized", "WhenEmpty");

/// A sample dump in which some texts are replaced.
fn dump(name: &str, edits: &[(&str, &str)]) -> String {
    let (mut text, file) = (String::new(), fs::File::open(format!("tests/dumps/{name}.yaml.gz")).unwrap());
    flate2::read::GzDecoder::new(file).read_to_string(&mut text).unwrap();
    for (old, new) in edits {
        assert!(text.contains(old), "{name} lacks {old}");
        text = text.replace(old, new);
    }
    text
}

fn imported(dump: &str, mask: bool) -> Value {
    let options = Options { complete: true, mask, name: Some("cluster.json".into()), ..Options::default() };
    let source = clustersim_import::bytes("dump.yaml", dump.as_bytes(), &options).unwrap().source;
    assert_eq!(clustersim_scenario::load(&source, &[]).err(), None);
    serde_json::from_slice(&source.text).unwrap()
}

fn file(text: &str) -> NamedTempFile {
    let file = NamedTempFile::with_suffix(if text.starts_with('{') { ".json" } else { ".yaml" }).unwrap();
    fs::write(&file, text).unwrap();
    file
}

/// The answer for one seed, since the nodes that an autoscaler chooses differ between seeds.
fn ask(cluster: &str, line: &str) -> Value {
    let line = format!("whatif --json --no-output --complete --seed 1 {line}");
    let output = sim_line(&line, &[file(cluster).path().to_str().unwrap()]);
    serde_json::from_str(printed(&output)).unwrap_or_else(|_| panic!("{line}: {}", complaints(&output)))
}

/// Applies a NodePool of the dump with another value at a JSON pointer.
fn change_pool(dump: &str, name: &str, edits: &[(&str, Value)]) -> Value {
    let scenario = imported(dump, false);
    let objects = list(&scenario["imported"]["objects"]).iter();
    let mut objects = objects.map(|text| serde_json::from_str::<Value>(text.as_str().unwrap()).unwrap());
    let mut pool = objects.find(|it| it["kind"] == "NodePool" && it["metadata"]["name"] == name).unwrap();
    pool["metadata"] = json!({ "name": name });
    edits.iter().for_each(|(at, value)| *pool["spec"].pointer_mut(at).unwrap() = value.clone());
    let manifest = file(&pool.to_string());
    ask(dump, &format!("--apply {}", manifest.path().display()))
}

#[track_caller]
fn assert_has(value: &Value, text: &str) {
    assert!(value.to_string().contains(text), "no {text} in {value:#}");
}

/// The minimum, the number of nodes and the maximum of each group.
fn sizes(scenario: &Value) -> Value {
    let groups = scenario["autoscaling"]["clusterAutoscaler"]["groups"].as_object().unwrap().iter();
    groups.map(|(name, it)| (name, json!([it["min"], list(&it["nodes"]).len(), it["max"]]))).collect()
}

/// The workloads that the autoscaler moves because of the change.
fn moved(answer: &Value) -> Vec<&str> {
    let moved = list(&answer["nodes"]["moved"]).iter().filter(|it| it["dueToChange"] == true);
    moved.map(|it| it["workload"].as_str().unwrap()).collect()
}

#[test]
fn the_node_groups_of_each_provider_are_recognised() {
    let [eks, gke, aks] = [EKS, GKE, AKS].map(|name| imported(&dump(name, &[]), false));
    assert_eq!([&eks, &gke, &aks].map(|it| it["cloud"]["provider"].as_str().unwrap()), ["eks", "gke", "aks"]);
    assert_eq!(sizes(&eks), json!({ "general": [2, 3, 8], "legacy": [1, 1, 2] }));
    assert_eq!(sizes(&aks), json!({ "apps": [1, 2, 4] }));
    assert_eq!(sizes(&gke)["general-us-central1-b"], json!([0, 2, 3]));
    assert_eq!(sizes(&gke)["general-us-central1-c"], json!([0, 0, 3]));
    let (flags, known) = (&eks["autoscaling"]["clusterAutoscaler"], &eks["imported"]["knowledge"]);
    assert_eq!(
        ["version", "scaleDownUnneededTime", "deployment"].map(|field| flags[field].as_str().unwrap()),
        ["1.34.1", "5m", "kube-system/cluster-autoscaler"]
    );
    assert_eq!(flags["balanceSimilarNodeGroups"], true);
    assert_eq!(flags["priorities"]["50"], json!(["^general$"]));
    assert_eq!(known["fixedPools"], json!(["system"]));
    assert_eq!(known["unknownGroups"], json!({ "gpu": 4 }));
    assert_eq!(known["ignoredSettings"], json!(["--enable-provisioning-requests"]));
    let by_flag = imported(&dump(EKS, &[NO_STATUS, ("--v=4", "--nodes=1:5:general")]), false);
    assert_eq!(sizes(&by_flag), json!({ "general": [1, 3, 5] }));
}

#[test]
fn karpenter_gets_its_settings_and_the_delays_of_the_cluster() {
    let scenario = imported(&dump(POOLS, &[]), false);
    let settings = &scenario["autoscaling"]["karpenter"];
    assert_eq!(settings["batchIdleDuration"], "2s");
    assert!(settings["spotToSpotConsolidation"] == true && settings["interruptionQueue"] == true);
    assert_eq!(Vec::from_iter(settings["expireAfter"].as_object().unwrap().keys()), ["ip-10-0-2-18.ec2.internal"]);
    let delays = list(&scenario["cloud"]["joinDelay"]["empirical"]);
    assert!(delays.len() == 6 && delays[0] == "48s", "{delays:?}");
    assert!(!scenario.to_string().contains("acme"));
}

#[test]
fn flags_with_values_that_cannot_be_simulated_are_named_and_left_out() {
    for flag in
        ["--expander=grpc", "--cores-total=$(SECRET)", "--scan-interval=0s", "--scale-down-utilization-threshold=7"]
    {
        let scenario = imported(&dump(EKS, &[("--expander=priority,least-waste", flag)]), false);
        assert_has(&scenario["imported"]["knowledge"]["ignoredSettings"], flag.split('=').next().unwrap());
    }
}

#[test]
fn a_masked_cluster_has_no_names_and_keeps_its_prices_and_policies() {
    for name in [POOLS, EKS, GKE, AKS] {
        let masked = imported(&dump(name, &[]), true).to_string();
        for word in ["acme", "general", "legacy", "shop", "central1", "dedicated"] {
            assert!(!masked.contains(word), "{name} has {word}");
        }
        if name == POOLS {
            let [masked, plain] = [masked, dump(name, &[])].map(|it| ask(&it, "--consolidate")["nodes"].take());
            assert_eq!(masked["before"], plain["before"]);
            assert_eq!(list(&masked["moved"]).len(), list(&plain["moved"]).len(), "{masked:#}");
            assert_has(&masked["summary"], "saves $");
        }
    }
}

#[test]
fn new_nodes_and_their_cost_are_in_every_output_with_the_same_bytes() {
    let (line, report) = ("whatif ../dumps/eks-groups.yaml.gz --complete --no-output --seed 1", file(""));
    let scale = format!("{line} --scale deployment/shop/api=21");
    let text = sim_line(&scale, &["--markdown", report.path().to_str().unwrap()]);
    for output in [printed(&text).to_owned(), fs::read_to_string(&report).unwrap().replace('\\', "")] {
        for part in ["no harm found in 1 of 1 seed: fits after 3 new nodes", "+$0.58 an hour", "cloud.maxMachines"] {
            assert!(output.contains(part), "{output}");
        }
    }
    let [usual, exact] = crate::whatif_cost::BOTH_WAYS.map(|flag| sim_line(&format!("{scale} {flag}"), &["--json"]));
    assert_eq!(printed(&usual), printed(&exact));
    let each = sim_line(&line.replace(EKS, AKS), &["--each", "node"]);
    assert!(printed(&each).contains("vmss000001: fits after 1 new node"), "{}", printed(&each));
}

#[test]
fn the_runs_wait_for_slow_nodes_and_for_the_scale_down() {
    let slow = r#"--drain aks-apps-27182818-vmss000000 --set cloud.joinDelay={"constant":"12m"}"#;
    let answer = ask(&dump(AKS, &[]), slow);
    assert_eq!(answer["verdict"], "noHarmFound", "{answer:#}");
    assert!((720..780).contains(&answer["nodes"]["fitsAfterSeconds"].as_u64().unwrap()), "{answer:#}");
    assert_has(&answer["nodes"]["summary"], "in the end at the same cost");
}

#[test]
fn a_limit_is_named_with_a_remedy_that_was_tried() {
    let small = dump(POOLS, &[("cpu: '48'", "cpu: '16'")]);
    for (dump, cause) in [(dump(AKS, &[]), "node group apps: it has its maximum size of 4"), (small, "limits.cpu: 16")]
    {
        let answer = ask(&dump, "--scale deployment/shop/api=15");
        assert_first(&answer, "blocked", cause);
        assert!(answer["findings"][0]["verdictWithAdvice"].is_string(), "{answer:#}");
    }
}

#[test]
fn unknown_limits_and_machines_leave_the_answer_unsure_until_they_are_set() {
    let cases = [
        (dump(EKS, &[NO_STATUS]), 15, "general", r#"{"min":1,"max":9}"#),
        (dump(EKS, &[]), 33, "gpu", r#"{"min":0,"max":4,"instanceType":"m5.xlarge"}"#),
    ];
    for (dump, replicas, group, value) in cases {
        let (scale, path) = (
            format!("--scale deployment/shop/api={replicas}"),
            format!("autoscaling.clusterAutoscaler.groups.{group}"),
        );
        let answer = ask(&dump, &scale);
        assert_first(&answer, "unknown", "Pending");
        assert_has(&answer["assumptions"], &path);
        assert_eq!(ask(&dump, &format!("{scale} --set {path}={value}"))["verdict"], "noHarmFound");
    }
}

#[test]
fn consolidation_gives_the_same_answer_whether_or_not_the_pool_consolidates_today() {
    let answers =
        [&[][..], &[WHEN_EMPTY]].map(|it| ask(&imported(&dump(POOLS, it), false).to_string(), "--consolidate"));
    for answer in &answers {
        assert_first(answer, "noEndpoint", "underutilized): the only pod of shop/search ends");
        assert!(moved(answer).contains(&"shop/reports") && !moved(answer).contains(&"shop/ledger"));
        assert_has(&answer["nodes"]["staying"], "karpenter.sh/do-not-disrupt");
        assert_has(&answer["nodes"]["summary"], "saves $");
    }
    assert_eq!(answers[0]["nodes"]["after"], answers[1]["nodes"]["after"]);
    let without = sim_line("whatif small.yaml --consolidate", &[]);
    assert!(status(&without) == 2 && complaints(&without).contains("no NodePools"));
}

#[test]
fn a_change_is_not_blamed_for_the_shrinking_of_the_cluster() {
    for name in [POOLS, GKE] {
        let summary = sim_line(&format!("import ../dumps/{name}.yaml.gz"), &[]);
        assert!(printed(&summary).contains("Left alone: the autoscaler shrinks"), "{}", printed(&summary));
        let answer = ask(&dump(name, &[]), "--restart deployment/shop/search");
        assert_eq!(answer["verdict"], "noHarmFound", "{answer:#}");
        assert_has(&answer["leftAlone"]["moved"], "shop/search");
    }
}

#[test]
fn the_shrinking_of_the_cluster_hides_no_harm() {
    let drain = ask(&dump(POOLS, &[]), "--drain ip-10-0-1-16.ec2.internal");
    assert_has(&drain["leftAlone"]["moved"], "shop/search");
    assert_first(&drain, "noEndpoint", "\\\": the only pod of shop/search ends");
    // Left alone, the autoscaler moves pods of this workload too, but others keep serving.
    let single = ask(&dump(POOLS, &[("karpenter.sh/do-not-disrupt", "note")]), "--scale deployment/shop/api=1");
    assert_has(&single["harmed"], "shop/api");
}

#[test]
fn a_changed_node_pool_is_judged_like_any_other_change() {
    let (shrinking, calm) = (dump(POOLS, &[]), dump(POOLS, &[WHEN_EMPTY]));
    let policy = ("/disruption/consolidationPolicy", json!(WHEN_EMPTY.0));
    let answer = change_pool(&shrinking, "batch", std::slice::from_ref(&policy));
    assert!(answer["verdict"] == "noHarmFound" && moved(&answer) == ["shop/reports"], "{answer:#}");
    assert!(answer["nodes"]["moreDollarsPerHour"].as_f64().unwrap() < -0.1, "{answer:#}");
    let late = change_pool(&calm, "batch", &[policy, ("/disruption/consolidateAfter", json!("200h"))]);
    assert_first(&late, "unknown", "consolidateAfter");
    let drift = change_pool(&calm, "general", &[("/template/spec/requirements/2/values", json!(["r5"]))]);
    assert_first(&drift, "blocked", "do-not-disrupt");
    assert_has(&drift["nodes"]["removed"], "drifted");
    assert_eq!(drift["harmed"], json!(["shop/search"]));
    assert_first(&change_pool(&calm, "general", &[("/limits/cpu", json!("12"))]), "latent", "limits.cpu");
    let class = change_pool(&calm, "batch", &[("/template/spec/nodeClassRef/name", json!("other"))]);
    assert_first(&class, "unknown", "nodeClassRef");
    assert_has(&ask(&calm, "--delete nodepool/batch")["harmed"], "shop/reports");
}

#[test]
fn a_cordon_does_harm_only_if_no_node_can_come() {
    let cordon = "--cordon aks-apps-27182818-vmss000000";
    assert_eq!(ask(&dump(AKS, &[]), cordon)["verdict"], "noHarmFound");
    let fixed = dump(AKS, &[("minSize=1, maxSize=4", "minSize=2, maxSize=2")]);
    assert_first(&ask(&fixed, cordon), "latent", "maximum size of 2");
}

#[test]
fn stopping_the_autoscaler_is_harm() {
    assert_has(
        &ask(&dump(EKS, &[]), "--scale deployment/kube-system/cluster-autoscaler=0")["findings"],
        "no node is added",
    );
}

#[test]
fn no_unknown_group_helps_while_the_autoscaler_is_down() {
    assert_first(&ask(&dump(EKS, &[]), "--drain system"), "missingReplicas", "cluster-autoscaler has no ready pod");
}

#[test]
fn pods_that_are_being_moved_at_the_limit_are_not_missing() {
    let answer = ask(&dump(POOLS, &[]), "--scale deployment/shop/api=5 --until 3m");
    assert_eq!(answer["harmed"], json!([]), "{answer:#}");
}

#[test]
fn a_quota_of_the_cloud_can_be_set() {
    let answer = ask(&dump(EKS, &[]), "--scale deployment/shop/api=13 --set cloud.maxMachines=5");
    assert_first(&answer, "blocked", "the cloud's limit is reached");
}

#[test]
fn savings_are_unknown_without_prices() {
    let answer = ask(&dump(POOLS, &[("m5.xlarge", "m5.unlisted")]), "--consolidate");
    assert_eq!(answer["nodes"]["moreDollarsPerHour"], Value::Null);
    assert_has(&answer["findings"], "cloud.prices");
}

#[test]
fn a_node_that_expires_soon_is_not_blamed_on_the_change() {
    let soon = r#"--set autoscaling.karpenter.expireAfter={"ip-10-0-1-16.ec2.internal":"73h47m"}"#;
    let answer = ask(&dump(POOLS, &[WHEN_EMPTY]), &format!("--restart deployment/shop/search {soon}"));
    assert_eq!(answer["verdict"], "noHarmFound", "{answer:#}");
    assert_has(&answer["leftAlone"]["removed"], "expired");
}

#[test]
fn plan_counts_the_nodes_that_the_autoscaler_would_add() {
    let output = sim_line(
        "plan ../dumps/aks-groups.yaml.gz --complete --seed 1 --scale deployment/shop/api=15 --group apps",
        &[],
    );
    for part in ["apps: 3 more needed, 5 in all", "beyond its maximum size of 4"] {
        assert!(printed(&output).contains(part), "{}", printed(&output));
    }
}

/// The dump with NodePools, in which nothing consolidates, with other objects.
fn quiet_with(edit: &dyn Fn(&mut Vec<Value>)) -> String {
    let text = dump(POOLS, &[WHEN_EMPTY, ("\napiVersion:", "\n---\napiVersion:")]);
    let lists = clustersim_manifest::parse("", text.as_bytes(), clustersim_manifest::Syntax::Yaml).unwrap();
    let mut items: Vec<Value> = lists.iter().flat_map(|it| list(&it.to_json()["items"]).to_vec()).collect();
    edit(&mut items);
    json!({ "apiVersion": "v1", "kind": "List", "items": items }).to_string()
}

fn with_condition(kind: &str, condition: &str, status: &str) -> String {
    let conditions = json!([{ "type": condition, "status": status }]);
    quiet_with(&|all| {
        all.iter_mut().filter(|it| it["kind"] == kind).for_each(|it| it["status"]["conditions"] = conditions.clone());
    })
}

#[test]
fn a_change_that_needs_a_troubled_pool_is_unsure() {
    let is_karpenter = |it: &Value| it["metadata"]["name"].as_str().unwrap().starts_with("karpenter");
    for (dump, sign) in [
        (dump(EKS, &[("status: NoActivity", "status: Backoff")]), "backs off"),
        (with_condition("NodePool", "Ready", "False"), "not ready"),
        (quiet_with(&|all| all.retain(|it| !is_karpenter(it))), "no Karpenter runs"),
    ] {
        let answer = ask(&dump, "--scale deployment/shop/api=21");
        assert_eq!(answer["verdict"], "unsure", "{sign}");
        assert_has(&answer["findings"][0], sign);
    }
}

#[test]
fn a_drifted_claim_loses_its_node_and_a_run_names_what_the_dump_does_not_tell() {
    let scenario = file(&imported(&with_condition("NodeClaim", "Drifted", "True"), false).to_string());
    let output = sim_line("run --no-output", &[scenario.path().to_str().unwrap()]);
    for words in ["removed (drifted)", "the cloud has stock"] {
        assert!(printed(&output).contains(words), "{}", printed(&output));
    }
}

#[test]
fn an_empty_pool_is_needed_by_a_job_that_is_not_due() {
    let dump = quiet_with(&|all| {
        let mut pool =
            all.iter().find(|it| it["kind"] == "NodePool" && it["metadata"]["name"] == "general").unwrap().clone();
        pool["metadata"] = json!({ "name": "night" });
        let pod = json!({ "restartPolicy": "Never", "nodeSelector": { "karpenter.sh/nodepool": "night" },
            "containers": [{ "name": "main", "image": "job:1", "resources": { "requests": { "cpu": "3" } } }] });
        let job = json!({ "apiVersion": "batch/v1", "kind": "CronJob", "metadata": { "name": "nightly", "namespace": "shop" },
            "spec": { "schedule": "0 2 * * *", "jobTemplate": { "spec": {
                "activeDeadlineSeconds": 100, "ttlSecondsAfterFinished": 0, "template": { "spec": pod } } } } });
        let mut other = job.clone();
        (other["metadata"]["name"], other["spec"]["schedule"]) = ("weekly".into(), "0 4 * * 0".into());
        all.extend([pool, job, other]);
    });
    assert_has(&ask(&dump, "--delete nodepool/night")["findings"][0], "the next Job of shop/nightly does not run");
    // One node is enough, because the two Jobs run at different times.
    assert_eq!(change_pool(&dump, "night", &[("/limits/cpu", json!(4))])["harmed"], json!([]));
}

#[test]
fn requirements_and_families_that_the_cloud_lacks_are_no_evidence() {
    let group = json!({ "key": "karpenter.k8s.aws/placement-group-id", "operator": "In", "values": ["pg-1"] });
    let answer = change_pool(&dump(POOLS, &[WHEN_EMPTY]), "general", &[("/template/spec/requirements/0", group)]);
    assert_has(&answer["findings"], "have no label karpenter.k8s.aws/placement-group-id");
    let unshipped = dump(POOLS, &[("m5", "m9i"), ("c5", "c9i"), ("r5", "r9i")]);
    assert_has(&ask(&unshipped, "--consolidate")["findings"], "has no price in us-east-1");
}

#[test]
fn a_value_with_a_dash_is_not_kept_as_the_name_of_a_flag() {
    let scenario = imported(&dump(EKS, &[("--v=4", "--password -hunter2")]), false).to_string();
    assert!(scenario.contains("--password") && !scenario.contains("hunter2"));
}
