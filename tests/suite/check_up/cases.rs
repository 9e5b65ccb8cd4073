//! The applications and dumps of `tests/whatif/check-up/`. Their right results are model-labelled.

use std::fs;

use serde_json::{Value, json};

use super::{check_up, first_row, fragile, of_file, read, with_word};

#[test]
fn a_second_replica_without_evidence_is_a_question_with_a_tried_patch() {
    let (_, found) = of_file("recreate-singleton.yaml");
    let question = &found["questions"][0];
    assert_eq!(
        json!([found["patches"], question["doubts"], question["against"]]),
        json!([[], ["runTwice"], "recreate"])
    );
    assert!(question["patches"].to_string().contains("replicas: 2"));
    assert_eq!(found["withQuestions"]["workloads"][0]["nodeLoss"]["result"], "ok");
}

#[test]
fn a_known_store_is_not_doubled_even_in_a_question() {
    let (status, found) = of_file("store-without-claim.yaml");
    assert_eq!(json!([status, found["patches"], found["questions"]]), json!([1, [], []]));
    assert!(found["withoutClaim"][0].is_string());
    let renamed = read("store-without-claim.yaml").replace("image: ", "image: our-own #");
    assert_eq!(check_up(&renamed, &[]).1["questions"], json!([]));
}

#[test]
fn a_broken_workload_fails_the_check_up_and_gets_no_patch() {
    let (status, found) = of_file("secret-missing.json");
    assert_eq!(json!([status, found["patches"], found["questions"]]), json!([1, [], []]));
    assert!(found["broken"][0]["cause"].to_string().contains("the Secret db-login"), "{:#}", found["broken"]);
    let name = found["broken"][0]["name"].as_str().unwrap();
    assert_eq!(check_up(&read("secret-missing.json"), &["--complete", "--accept", name]).0, 0);
}

#[test]
fn an_autoscaler_is_evidence_and_the_users_no_ends_the_question() {
    let plain = fs::read_to_string("tests/whatif/fragile.yaml").unwrap();
    let autoscaler = "{ apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: { name: api }, \
        spec: { maxReplicas: 3, scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: api } } }";
    let scaled = format!("{plain}\n---\n{autoscaler}");
    let patches = check_up(&scaled, &[]).1["patches"].to_string();
    assert!(
        patches.contains("minReplicas: 2") && !patches.contains("replicas:") && !patches.contains("cart"),
        "{patches}"
    );
    assert!(!check_up(&with_word(&scaled, false), &[]).1.to_string().contains("replicas: 2"));
}

#[test]
fn a_budget_that_forbids_evictions_on_purpose_is_a_question() {
    let (_, found) = check_up(&fragile().replace("minAvailable: 3", "maxUnavailable: 0"), &[]);
    assert!(!found["patches"].to_string().contains("default.web"));
    assert_eq!(found["questions"][0]["doubts"], json!(["sparePod"]));
}

#[test]
fn the_providers_objects_are_left_alone_and_a_helm_release_is_named() {
    let (_, found) = of_file("cloud-addon.json");
    assert_eq!(
        json!([found["patches"], found["questions"], found["ofProvider"]]),
        json!([[], [], ["kube-system/fallback"]])
    );
    let (_, found) =
        check_up(&fragile().replace("name: api }", "name: api, labels: { heritage: Helm, release: shop } }"), &[]);
    assert_eq!(found["patches"][0]["managedBy"], "the Helm release shop");
}

#[test]
fn no_patch_adds_a_budget_that_blocks_drains() {
    for file in ["one-node.json", "labels-of-job.json"] {
        let (_, found) = of_file(file);
        let all = format!("{}{}", found["patches"], found["questions"]);
        assert!(all.contains("kind: Deployment") && !all.contains("kind: PodDisruptionBudget"), "{file}: {all}");
    }
}

#[test]
fn members_within_their_budget_are_fine_and_a_lost_majority_comes_first() {
    for file in ["three-members.yaml", "service-per-pod.yaml"] {
        let (status, found) = of_file(file);
        assert_eq!((status, first_row(&found)), (0, ["ok", "enoughPods", "enoughPods", "ok"]), "{file}");
    }
    assert_eq!(first_row(&of_file("one-member.yaml").1), ["down", "staysDown", "staysDown", "down"]);
    let (status, found) = of_file("quorum-in-one-zone.json");
    assert_eq!((status, first_row(&found)[2]), (1, "lostMajority"));
    assert_eq!(found["left"][0]["options"], json!(["--lose zone/b"]));
}

#[test]
fn a_budget_that_protects_nothing_does_not_excuse_a_lost_majority() {
    let mut dump: Value = read("quorum-in-one-zone.json").parse().unwrap();
    let items = dump["items"].as_array_mut().unwrap();
    let budget = items.iter_mut().find(|it| it["kind"] == "PodDisruptionBudget").unwrap();
    budget["spec"] = json!({ "minAvailable": 0, "selector": budget["spec"]["selector"] });
    assert_eq!(first_row(&check_up(&dump.to_string(), &["--complete"]).1)[2], "lostMajority");
}

#[test]
fn a_drain_of_two_members_at_once_loses_the_majority_and_a_budget_is_offered() {
    let manifests = read("service-per-pod.yaml");
    let (without_budget, _) = manifests.rsplit_once("---").unwrap();
    let (_, found) = check_up(without_budget, &["--nodes", "2"]);
    assert_eq!(first_row(&found)[0], "lostMajority");
    assert_eq!(found["questions"][0]["fixes"], json!(["addBudget"]));
}

#[test]
fn the_image_that_a_dump_cannot_pull_is_named() {
    let dump = read("secret-missing.json").replace("CreateContainerConfigError", "ErrImagePull");
    assert!(check_up(&dump, &["--complete"]).1["broken"][0]["cause"].to_string().contains("image api:1"));
}

#[test]
fn a_job_blocks_a_budget_and_the_real_status_is_a_witness() {
    let drain = |dump: &Value| check_up(&dump.to_string(), &["--complete", "--drain", "worker-1"]).1;
    let mut dump: Value = read("budget-with-job.json").parse().unwrap();
    let found = drain(&dump);
    assert!(found["verdict"] == "blocked" && found["findings"][0]["cause"].to_string().contains("Job"), "{found:#}");

    let mut generous = dump.clone();
    for budget in generous["items"].as_array_mut().unwrap().iter_mut().filter(|it| it["kind"] == "PodDisruptionBudget")
    {
        budget["status"]["disruptionsAllowed"] = 1.into();
    }
    assert_eq!(drain(&generous)["verdict"], "unsure");

    let is_of_job = |it: &Value| it["kind"] == "Job" || it["metadata"]["ownerReferences"][0]["kind"] == "Job";
    dump["items"].as_array_mut().unwrap().retain(|it| !is_of_job(it));
    let found = drain(&dump);
    assert!(found["verdict"] == "unsure" && found["findings"].to_string().contains("other-status:"), "{found:#}");
}

fn members(name: &str, image: &str, replicas: u8) -> String {
    let labels = json!({ "app": "db" });
    let spec =
        json!({ "containers": [{ "name": "db", "image": image }], "volumes": [{ "name": "data", "emptyDir": {} }] });
    let template = json!({ "metadata": { "labels": labels }, "spec": spec });
    let spec = json!({ "replicas": replicas, "selector": { "matchLabels": labels }, "template": template });
    json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": { "name": name }, "spec": spec }).to_string()
}

#[test]
fn the_restart_of_a_replicated_store_in_empty_dirs_is_unsure() {
    for (image, expected) in [("couchdb:3", "unsure"), ("memcached:1", "ok"), ("web:1", "ok")] {
        let (status, found) = check_up(&members("db", image, 3), &[]);
        assert_eq!((first_row(&found)[3], status == 0), (expected, expected == "ok"), "{image}: {:#}", found["left"]);
    }
}

#[test]
fn only_the_masters_of_a_search_engine_need_a_majority() {
    for (name, expected) in [("search-master", "lostMajority"), ("search-data", "ok")] {
        assert_eq!(first_row(&check_up(&members(name, "opensearch:3", 2), &[]).1)[0], expected);
    }
}

const ETCD: &str = "{ apiVersion: apps/v1, kind: StatefulSet, metadata: { name: store }, spec: { replicas: 3, \
    selector: { matchLabels: { app: store } }, template: { metadata: { labels: { app: store } }, \
    spec: { containers: [{ name: main, image: 'quay.io/coreos/etcd:v3.6.0' }] } } } }";

#[test]
fn a_single_drain_finds_the_lost_majority_that_the_check_up_finds() {
    let text = format!("---\n{ETCD}");
    let has_finding = |arguments: &[&str]| check_up(&text, arguments).1.to_string().contains("lost-majority:");
    assert!(has_finding(&["--nodes", "2"]));
    let drains = ["worker-1", "worker-2"].map(|node| has_finding(&["--nodes", "2", "--drain", node]));
    assert!(drains[0] != drains[1], "only one node has two members");
}

#[test]
fn workloads_of_one_name_are_said_to_share_a_row() {
    let twin = ETCD.replace("StatefulSet", "Deployment").replace("app: store", "app: other");
    let (_, found) = check_up(&format!("---\n{ETCD}\n---\n{twin}"), &[]);
    assert!(found["assumptions"].to_string().contains("called default/store share one row"), "{found:#}");
}
