//! The weaknesses of a cluster, which a check-up names once and before its workloads.

use std::fs;

use serde_json::{Value, json};

use super::{check_up, first_row, of_file, read};
use crate::convergence::generator::Dice;
use crate::program::{printed, sim};
use crate::runs::{effort, for_seeds};
use crate::whatif::list;

fn text(dump: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("dump.json"), dump).unwrap();
    printed(&sim(folder.path(), &["whatif", "dump.json", "--complete", "--no-output"])).to_owned()
}

fn edited(file: &str, edit: impl FnOnce(&mut Vec<Value>)) -> String {
    let mut dump: Value = read(file).parse().unwrap();
    edit(dump["items"].as_array_mut().unwrap());
    dump.to_string()
}

fn row<'r>(found: &'r Value, name: &str) -> &'r Value {
    list(&found["now"]["workloads"]).iter().find(|row| row["name"] == name).unwrap_or_else(|| panic!("no row {name}"))
}

fn weaknesses(found: &Value) -> Vec<&str> {
    list(&found["weaknesses"]).iter().map(|row| row["weakness"].as_str().unwrap()).collect()
}

/// The full pool without the node autoscaler that may add to it.
fn fixed_pool() -> String {
    read("full-pool.json").replace("karpenter", "reports")
}

#[test]
fn a_refused_drain_is_blocked_and_the_other_pods_are_judged_as_with_force() {
    let (status, found) = of_file("refused-drain.json");
    assert_eq!(json!([status, found["verdict"], weaknesses(&found)]), json!([1, "blocked", ["barePods"]]));
    assert_eq!(row(&found, "shop/debug")["nodeDrain"]["result"], "blocked");

    let without_pod = edited("refused-drain.json", |items| items.retain(|it| it["metadata"]["name"] != "debug"));
    let (_, plain) = check_up(&without_pod, &["--complete"]);
    let (_, forced) = check_up(&read("refused-drain.json"), &["--complete", "--drain-force"]);
    for check_up in [&found, &plain, &forced] {
        assert_eq!(row(check_up, "shop/web")["nodeDrain"]["result"], "down");
    }
    assert_eq!(row(&forced, "shop/debug")["nodeDrain"]["result"], "staysDown");
    assert!(found["left"].to_string().contains("--drain n2"), "{:#}", found["left"]);
}

#[test]
fn full_nodes_are_named_once_with_a_tried_node_and_no_further_replica() {
    let (status, found) = check_up(&fixed_pool(), &["--complete"]);
    assert_eq!(json!([status, weaknesses(&found), found["questions"]]), json!([1, ["noRoom"], []]));
    let weakness = &found["weaknesses"][0];
    assert_eq!(json!([list(&weakness["workloads"]).len(), weakness["remedy"]["left"]]), json!([7, []]));
    assert_eq!(
        row(&found, "shop/pay")["nodeDrain"],
        json!({ "result": "staysDown", "blocks": false, "dueTo": "noRoom" })
    );

    let said = text(&fixed_pool());
    assert!(said.contains("as many pods as allowed") && said.contains("tried"), "{said}");
    assert!(!said.contains("replicas") && !said.contains("stays down"), "{said}");
}

#[test]
fn a_pool_that_may_grow_is_no_certain_outage() {
    let (status, found) = of_file("full-pool.json");
    assert_eq!(json!([status, weaknesses(&found), first_row(&found)[0]]), json!([4, ["noRoom"], "unsure"]));
}

#[test]
fn a_single_drain_of_a_full_node_blames_the_room_too() {
    let (_, found) = check_up(&fixed_pool(), &["--complete", "--drain", "n1", "--seed", "1"]);
    let first = &found["findings"][0];
    assert!(first["cause"].to_string().contains("as many pods as allowed"), "{first:#}");
    assert!(first["instead"].to_string().contains("--add-nodes"), "{first:#}");
}

#[test]
fn the_nodes_of_a_tried_remedy_make_room_in_each_of_its_cases() {
    for_seeds(effort(1, 6), |seed| {
        let mut dice = Dice::new(seed, "limits");
        let dump = edited("full-pool.json", |items| {
            for node in items.iter_mut().filter(|it| it["kind"] == "Node").skip(1) {
                node["status"]["allocatable"]["pods"] = dice.pick(&["2", "2", "3"]).into();
            }
        });
        let dump = dump.replace("karpenter", "reports");
        let (_, found) = check_up(&dump, &["--complete"]);
        assert!(!found["questions"].to_string().contains("twoReplicas"), "seed {seed}");
        let weakness = &found["weaknesses"][0];
        let words = |options: &Value| Vec::from_iter(options.as_str().unwrap().split(' ').map(str::to_owned));
        let remedy = Vec::from_iter(list(&weakness["remedy"]["options"]).iter().flat_map(words));
        for case in list(&weakness["options"]).iter().take(3).map(words) {
            let lacks_room = |remedy: &[String]| {
                let options = remedy.iter().chain(&case).map(String::as_str).chain(["--complete", "--seed", "1"]);
                check_up(&dump, &Vec::from_iter(options)).1["findings"].to_string().contains("Pending")
            };
            assert!(lacks_room(&[]) && !lacks_room(&remedy), "seed {seed}: {remedy:?} {case:?}");
        }
    });
}

#[test]
fn one_zone_is_named_once_and_a_second_one_is_tried() {
    let (status, found) = of_file("one-zone.json");
    assert_eq!(json!([status, weaknesses(&found)]), json!([1, ["oneZone"]]));
    assert_eq!(found["weaknesses"][0]["remedy"], json!({ "measure": "addZone", "nodes": 3, "cases": 1, "left": [] }));
    let said = text(&read("one-zone.json"));
    assert!(said.starts_with("HARM (1 seed): the cluster has only one zone; no other harm was found\n"), "{said}");
    assert!(!said.contains("stays down") && !said.contains("--until"), "{said}");
    assert_eq!(said, text(&read("one-zone.json")));
}

#[test]
fn a_workload_keeps_its_own_risks_beside_a_weakness_of_the_cluster() {
    let in_one_zone = edited("refused-drain.json", |items| {
        items.retain(|it| it["metadata"]["name"] != "debug");
        for node in items.iter_mut().filter(|it| it["kind"] == "Node") {
            node["metadata"]["labels"]["topology.kubernetes.io/zone"] = "a".into();
        }
    });
    let said = text(&in_one_zone);
    assert!(said.contains("only one zone; apart from that, 1 of 1 workload is at risk"), "{said}");
    assert!(said.contains("down 6 min  one zone") && said.contains("Can shop/web run twice?"), "{said}");
}

#[test]
fn one_node_gets_no_advice_about_replicas() {
    for file in ["one-node.json", "one-node-agent.json"] {
        let said = text(&read(file));
        assert!(said.contains("the cluster has only one node") && !said.contains("replicas"), "{file}: {said}");
    }
}

#[test]
fn the_restart_of_a_daemon_set_on_the_only_node_is_no_risk_of_its_own() {
    let (_, found) = of_file("one-node-agent.json");
    assert_eq!(row(&found, "shop/logs")["restart"]["dueTo"], "oneNode");
    let said = text(&read("one-node-agent.json"));
    assert!(said.contains("only one node; no other harm was found") && !said.contains("don't come back"), "{said}");
}

#[test]
fn a_label_that_a_program_sets_makes_the_outage_of_its_service_unsure() {
    let (status, found) = of_file("own-labels.json");
    assert_eq!(json!([status, list(&found["now"]["workloads"]).len()]), json!([4, 1]));
    assert_eq!(first_row(&found), ["unsure"; 4]);
    let left = found["left"].to_string();
    assert!(left.contains("lacks role=primary") && !left.contains("correct the selector"), "{left}");
}

#[test]
fn such_a_label_does_not_hide_the_outage_of_an_only_pod() {
    let alone = edited("own-labels.json", |items| {
        let is_of_others = |it: &Value| it["metadata"]["name"].as_str().unwrap().ends_with(['1', '2']);
        items.retain(|it| it["kind"] == "Node" || (it["kind"] != "PodDisruptionBudget" && !is_of_others(it)));
        let set = items.iter_mut().find(|it| it["kind"] == "StatefulSet").unwrap();
        set["spec"]["replicas"] = 1.into();
    });
    let (status, found) = check_up(&alone, &["--complete"]);
    assert_eq!((status, first_row(&found)), (1, ["down", "staysDown", "staysDown", "down"]));
}

#[test]
fn a_port_that_no_container_declares_is_no_certain_outage() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("app.yaml"), read("undeclared-port.yaml")).unwrap();
    let output = sim(folder.path(), &["whatif", "app.yaml", "--no-output"]);
    let said = printed(&output);
    assert!(said.starts_with("UNSURE (1 seed): today, default/operator-webhook may be broken;"), "{said}");
    assert!(said.contains("May be broken now:") && said.contains("may fail") && !said.contains("Broken now"), "{said}");
}

#[test]
fn a_node_that_only_lacks_its_network_is_not_to_be_powered_off() {
    let with_condition = |status: &str, reason: &str, message: &str| {
        let ready = json!({ "type": "Ready", "status": status, "reason": reason, "message": message });
        text(&edited("one-node-agent.json", |items| {
            let mut second = items[0].clone();
            second["metadata"] = json!({ "name": "n2", "labels": { "kubernetes.io/hostname": "n2" } });
            items[0]["status"]["conditions"] = json!([ready]);
            items.push(second);
        }))
    };
    let silent = with_condition("Unknown", "NodeStatusUnknown", "Kubelet stopped posting node status.");
    assert!(silent.contains("power the node off"), "{silent}");
    let alive =
        with_condition("False", "KubeletNotReady", "container runtime network not ready: NetworkPluginNotReady");
    assert!(alive.contains("still reports") && !alive.contains("power the node off"), "{alive}");
}
