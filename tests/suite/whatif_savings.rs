//! `sim whatif --savings`, and what other questions say about money and spot nodes.

use std::fs;
use std::path::Path;
use std::sync::LazyLock;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::program::{complaints, printed, status};
use crate::whatif::{list, sim_line};

/// The folder in which `sim` runs.
const CWD: &str = "tests/whatif";
const SHOP: &str = "../savings/shop.yaml";
const GROUPS: &str = "../savings/node-groups-only.json";
const POOL: &str = "../savings/first-pool.yaml";
const LIMITS: &str = r#"--set autoscaling.clusterAutoscaler.groups.general={"min":1,"max":6}"#;

static OF_SHOP: LazyLock<Value> = LazyLock::new(|| ask(&format!("{SHOP} --savings")));

pub fn ask(line: &str) -> Value {
    let output = sim_line(&format!("whatif --json --no-output --complete --seed 1 {line}"), &[]);
    serde_json::from_str(printed(&output)).unwrap_or_else(|_| panic!("{line}: {}", complaints(&output)))
}

#[track_caller]
fn row<'s>(savings: &'s Value, words: &str) -> &'s Value {
    let found = list(&savings["measures"]).iter().find(|row| row["measure"].as_str().unwrap().contains(words));
    found.unwrap_or_else(|| panic!("no {words} in {savings:#}"))
}

fn saves(row: &Value) -> f64 {
    row["savesDollarsPerMonth"].as_f64().unwrap()
}

#[track_caller]
fn assert_has(value: &Value, text: &str) {
    assert!(value.to_string().contains(text), "no {text} in {value:#}");
}

/// A folder with the dump of three nodes, in which `edit` has changed each object, and more files.
pub fn folder(edit: &dyn Fn(&mut Value), files: &[(&str, &str)]) -> (TempDir, String) {
    let (folder, mut dump) = (
        TempDir::new().unwrap(),
        serde_json::from_slice::<Value>(&fs::read(Path::new(CWD).join(GROUPS)).unwrap()).unwrap(),
    );
    dump["items"].as_array_mut().unwrap().iter_mut().for_each(edit);
    fs::write(folder.path().join("dump.json"), dump.to_string()).unwrap();
    files.iter().for_each(|(name, text)| fs::write(folder.path().join(name), text).unwrap());
    let path = folder.path().display().to_string();
    (folder, path)
}

fn pod_spec(object: &mut Value) -> Option<&mut Value> {
    let at = if object["kind"] == "Pod" { "/spec" } else { "/spec/template/spec" };
    object.pointer_mut(at)
}

#[test]
fn the_measures_are_ranked_and_their_total_is_no_sum() {
    let (savings, node) = (&*OF_SHOP, 0.4 * 730.0);
    assert_eq!(savings["today"]["dollarsPerMonth"], 8.0 * node);
    let settled = &savings["asConfigured"];
    assert_eq!(saves(settled), (8.0 - settled["nodes"].as_f64().unwrap()) * node);
    let all: Vec<f64> = list(&savings["measures"]).iter().map(saves).collect();
    assert!(all.is_sorted_by(|one, next| one >= next), "{all:?}");
    for words in ["PodDisruptionBudget default/api", "spot", "Karpenter", "annotated pods"] {
        assert!(saves(row(savings, words)) > 0.0, "{words}");
    }
    let cost = settled["dollarsPerMonth"].as_f64().unwrap();
    assert!((saves(row(savings, "spot")) - 0.6 * cost).abs() < 0.01);
    assert_has(&row(savings, "annotated pods")["remedy"], "safe-to-evict from default/worker");
    assert_has(&row(savings, "PodDisruptionBudget default/api")["disturbed"], "default/api");
    let total = saves(&savings["together"]);
    assert!(total > saves(settled) + all[0] && total < 8.0 * node, "{total}");
    assert!(row(savings, "spot")["interruptions"].is_array());
}

#[test]
#[ignore = "answers: takes many seconds"]
fn all_outputs_have_the_table_and_a_seed_gives_the_same_bytes() {
    let folder = TempDir::new().unwrap();
    let (out, markdown) = (folder.path().display().to_string(), folder.path().join("report.md"));
    let output = sim_line(
        &format!("whatif {SHOP} --savings --complete --seed 1 --out {out} --markdown"),
        &[markdown.to_str().unwrap()],
    );
    assert_eq!(status(&output), 0, "{}", complaints(&output));
    let read = |name: &str| fs::read_to_string(folder.path().join(name)).unwrap();
    assert_eq!(serde_json::from_str::<Value>(&read("whatif.json")).unwrap(), *OF_SHOP);
    assert!(printed(&output).starts_with("$2,336 a month for 8 nodes"), "{}", printed(&output));
    assert!(read("report.md").contains("| relax the PodDisruptionBudget default/api | \\$"));
    assert!(folder.path().join("whatif.png").is_file() && folder.path().join("report.html").is_file());
}

#[test]
fn a_cluster_survives_only_what_the_same_loss_leaves_whole() {
    let in_zones = |object: &mut Value| {
        if object["kind"] == "Node" {
            object["metadata"]["labels"]["topology.kubernetes.io/zone"] = object["metadata"]["name"].clone();
        }
    };
    let term =
        json!({ "topologyKey": "topology.kubernetes.io/zone", "labelSelector": { "matchLabels": { "app": "web" } } });
    let apart = json!({ "podAntiAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": [term] } });
    let cases = [
        ("/containers/0/resources/requests/cpu", json!("1"), "yes"),
        ("/containers/0/resources/requests/cpu", json!("5"), "no"),
        ("/affinity", apart, "no"),
    ];
    for (at, value, word) in cases {
        let edit = |object: &mut Value| {
            in_zones(object);
            if let Some(spec) = pod_spec(object) {
                spec["affinity"] = json!({});
                *spec.pointer_mut(at).unwrap() = value.clone();
            }
        };
        let (_folder, path) = folder(&edit, &[]);
        let savings = ask(&format!("{path} --savings"));
        assert_eq!(
            ["nodeLoss", "zoneLoss"].map(|it| savings["today"][it]["survives"].as_str().unwrap()),
            [word; 2],
            "{value}"
        );
        let lost = ask(&format!("{path} --lose node/n2"));
        assert_eq!(list(&lost["findings"]).iter().any(|it| it["class"] == "missingReplicas"), word == "no");
    }
}

#[test]
fn a_measure_that_leaves_one_node_is_worse_for_its_pods() {
    let savings = ask("../machines/preference.yaml --savings");
    let row = row(&savings, "preferences");
    assert_eq!([&savings["today"], row].map(|it| it["nodeLoss"]["survives"].as_str().unwrap()), ["yes", "no"]);
    assert_eq!(row["nodeLoss"]["worseFor"], json!(["default/web"]));
    assert!(saves(row) > 0.0);
}

#[test]
fn requests_follow_the_highest_usage_or_the_recommendation() {
    let top = "NAMESPACE NAME CPU(cores) MEMORY(bytes)\nshop web-5d4f8-0 30m 100Mi\nshop web-5d4f8-1 100m 200Mi\n";
    let target = json!({ "containerName": "web", "target": { "cpu": "250m", "memory": "1Gi" } });
    let scaler = json!({
        "apiVersion": "autoscaling.k8s.io/v1",
        "kind": "VerticalPodAutoscaler",
        "metadata": { "name": "web", "namespace": "shop" },
        "spec": { "targetRef": { "kind": "Deployment", "name": "web" } },
        "status": { "recommendation": { "containerRecommendations": [target] } },
    });
    let large = |object: &mut Value| {
        pod_spec(object)
            .into_iter()
            .for_each(|spec| spec["containers"][0]["resources"]["requests"]["cpu"] = json!("7"));
    };
    let (_measured, path) = folder(&large, &[("top.txt", top)]);
    let savings = ask(&format!("{path} --savings --margin 50% {LIMITS}"));
    let requests = row(&savings, "requests");
    assert_eq!((saves(&savings["asConfigured"]), &requests["nodes"]), (0.0, &json!(1)));
    assert_has(&requests["remedy"], "plus 50 % (--margin): 0.45 cores instead of 21.00");
    assert_has(&requests["notes"], "a single instant");
    let (_recommended, path) = folder(&large, &[("top.txt", top), ("vpa.json", &scaler.to_string())]);
    let remedies = &ask(&format!("{path} --consolidate {LIMITS}"))["nodes"]["remedies"];
    let requests = list(remedies).iter().find(|row| row["kind"] == "requests").unwrap();
    assert_has(&requests["remedy"], "VerticalPodAutoscalers: 0.75 cores");
    assert!(saves(requests) > 0.0 && list(&requests["notes"]).is_empty());
}

#[test]
#[ignore = "answers: takes many seconds"]
fn unknown_limits_and_prices_are_no_saving_of_nothing() {
    let output = sim_line(&format!("whatif {GROUPS} --savings --complete --seed 1 --no-output"), &[]);
    let configured = printed(&output).lines().find(|line| line.contains("as configured")).unwrap();
    assert!(status(&output) == 4 && configured.contains("unsure"), "{}", printed(&output));
    let unpriced = |object: &mut Value| {
        if object["kind"] == "Node" {
            object["metadata"]["labels"]["node.kubernetes.io/instance-type"] = json!("own.large");
        }
    };
    let (_folder, path) = folder(&unpriced, &[]);
    let savings = ask(&format!("{path} --savings {LIMITS}"));
    assert!(savings["asConfigured"]["savesDollarsPerMonth"].is_null() && savings["asConfigured"]["nodes"] == 1);
    assert_has(&savings["doubts"], "price");
}

#[test]
fn consolidation_groups_the_staying_nodes_and_tries_the_remedies() {
    let output = sim_line(&format!("whatif {SHOP} --consolidate --seed 1 --no-output"), &[]);
    let text = printed(&output);
    assert_eq!(text.matches("is protected by the budget default/api").count(), 1, "{text}");
    assert!(text.contains("default/api allow one eviction: saves $"), "{text}");
}

#[test]
fn a_move_to_karpenter_stops_paying_for_the_drained_nodes() {
    let answer = ask(&format!("{GROUPS} --apply {POOL} --drain general"));
    assert!(answer["nodes"]["moreDollarsPerHour"].as_f64().unwrap() < 0.0);
    assert_eq!(list(&answer["nodes"]["removed"]).len(), 3);
    assert_has(&answer["assumptions"], "Karpenter is installed");
}

#[test]
#[ignore = "answers: takes many seconds"]
fn new_spot_nodes_are_interrupted() {
    let pool = fs::read_to_string(Path::new(CWD).join(POOL)).unwrap().replace("[on-demand]", "[spot]");
    let (_folder, path) = folder(&|_| {}, &[("pool.yaml", &pool)]);
    let question = format!("../machines/preference.yaml --apply {path}/pool.yaml");
    let answer = ask(&question);
    assert_eq!(answer["findings"][0]["class"], "latent", "{answer:#}");
    assert_has(&answer["findings"][0]["summary"], "are interrupted");
    assert_eq!(ask(&format!("{question} --interrupt 100%"))["verdict"], "harm");
    assert_eq!(ask(&format!("{question} --interrupt 1"))["verdict"], "noHarmFound");
    assert_has(&ask(&format!("{SHOP} --interrupt 1"))["findings"], "no node is interrupted");
}

#[test]
fn wrong_flags_are_refused() {
    for flags in ["--savings --drain general", "--savings --margin 30", "--consolidate --margin 30%", "--interrupt 0"] {
        assert_eq!(status(&sim_line(&format!("whatif {SHOP} --no-output {flags}"), &[])), 2, "{flags}");
    }
}

fn relabel(object: &mut Value, labels: &[(&str, &str)]) {
    if object["kind"] == "Node" {
        labels.iter().for_each(|(key, value)| object["metadata"]["labels"][key] = json!(value));
    }
}

#[test]
fn measures_keep_what_the_pods_rely_on() {
    const CAPACITY: &str = "eks.amazonaws.com/capacityType";
    let edit = |object: &mut Value| {
        relabel(object, &[("node.kubernetes.io/instance-type", "g6e.2xlarge"), (CAPACITY, "ON_DEMAND")]);
        pod_spec(object).into_iter().for_each(|spec| spec["nodeSelector"] = json!({ CAPACITY: "ON_DEMAND" }));
    };
    let (_folder, path) = folder(&edit, &[]);
    let savings = ask(&format!("{path} --savings {LIMITS}"));
    assert_has(&savings["notTried"], "pods select the on-demand nodes of general");
    let types = row(&savings, "Karpenter")["newNodes"].as_object().unwrap();
    assert!(!types.is_empty() && types.keys().all(|name| name.starts_with("g6e.")), "{types:?}");
}

#[test]
fn the_headline_calls_no_saving_safe_that_rests_on_one_instant() {
    let top = "NAMESPACE NAME CPU(cores) MEMORY(bytes)\nshop web-5d4f8-0 30m 100Mi\n";
    let with_sidecar = |object: &mut Value| {
        relabel(object, &[("node.kubernetes.io/instance-type", "own.large")]);
        let requests = json!({ "requests": { "cpu": "6" } });
        let sidecar =
            json!([{ "name": "proxy", "image": "proxy:1", "restartPolicy": "Always", "resources": requests }]);
        pod_spec(object).into_iter().for_each(|spec| spec["initContainers"] = sidecar.clone());
    };
    let (_folder, path) = folder(&with_sidecar, &[("top.txt", top), ("prices.csv", "name,price\nown.large,1\n")]);
    let limits = LIMITS.replace(r#""min":1"#, r#""min":2"#);
    let line = format!(
        "whatif {path} --savings --complete --seed 1 --no-output {limits} --set cloud.prices={path}/prices.csv --set cloud.spotShare=100% --set cloud.provider=gke"
    );
    let output = sim_line(&line, &[]);
    let text = printed(&output).split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        text.contains("cores instead of 21.00") && text.contains("size requests from usage $730"),
        "{text}{}",
        complaints(&output)
    );
    assert!(text.contains("each saving, of up to $1,460, may bring harm or a new risk"), "{text}");
}
