//! The pods of operators. The right results are model-labelled, from each operator's source.

use std::fs;

use serde_json::{Value, json};

use super::{check_up, first_row, of_file, read};
use crate::program::{printed, sim};
use crate::whatif::list;

fn custom(group: &str, kind: &str, name: &str, spec: &str) -> String {
    let metadata = format!("{{ name: {name}, labels: {{ strimzi.io/cluster: a }} }}");
    format!("---\n{{ apiVersion: {group}/v1, kind: {kind}, metadata: {metadata}, spec: {{ {spec} }} }}\n")
}

fn postgres(spec: &str) -> String {
    custom("postgresql.cnpg.io", "Cluster", "a", spec)
}

fn strimzi(kind: &str, name: &str, spec: &str) -> String {
    custom("kafka.strimzi.io", kind, name, spec)
}

#[test]
fn rows_give_the_pods_volumes_and_budgets_of_operators() {
    const SOUND: [&str; 4] = ["ok", "enoughPods", "enoughPods", "ok"];
    const SINGLE: [&str; 4] = ["down", "staysDown", "staysDown", "down"];
    const STATELESS: [&str; 4] = ["down", "down", "down", "ok"];
    let disk = "storage: { type: jbod, volumes: [{ id: 0, type: persistent-claim, size: 1Gi }] }";
    let pool = |spec: &str| strimzi("KafkaNodePool", "pool", &format!("{spec}, {disk}"));
    let kafka = |most: u8| {
        strimzi(
            "Kafka",
            "a",
            &format!("kafka: {{ template: {{ podDisruptionBudget: {{ maxUnavailable: {most} }} }} }}"),
        )
    };
    let monitor = |kind: &str, spec: &str| custom("monitoring.coreos.com", kind, "a", spec);
    let claim = "storage: { volumeClaimTemplate: { spec: { resources: { requests: { storage: 1Gi } } } } }";
    for (manifests, name, expected) in [
        (postgres("instances: 1, storage: { size: 1Gi }"), "a", ["blocked", "staysDown", "staysDown", "down"]),
        (postgres("enablePDB: false, storage: { size: 1Gi }"), "a", SINGLE),
        (postgres("nodeMaintenanceWindow: { inProgress: true }, storage: { size: 1Gi }"), "a", SINGLE),
        (postgres("instances: 2, affinity: { podAntiAffinityType: required }, storage: { size: 1Gi }"), "a", SOUND),
        (custom("postgresql.cnpg.io", "Pooler", "a", "cluster: { name: b }"), "a", STATELESS),
        (kafka(1) + &pool("replicas: 3, roles: [controller, broker]"), "a-pool", SOUND),
        (kafka(1) + &pool("replicas: 2, roles: [controller]"), "a-pool", ["lostMajority"; 4]),
        (
            kafka(0) + &pool("replicas: 3, roles: [broker]"),
            "a-pool",
            ["blocked", "fewerPods", "fewerPods", "belowBudget"],
        ),
        (
            strimzi("Kafka", "a", &format!("kafka: {{ replicas: 3 }}, zookeeper: {{ replicas: 1, {disk} }}")),
            "a-zookeeper",
            SINGLE,
        ),
        (strimzi("Kafka", "a", "kafka: { replicas: 3 }, entityOperator: {}"), "a-entity-operator", ["down"; 4]),
        (
            strimzi("KafkaConnect", "a", "version: 4.0.0") + &strimzi("KafkaTopic", "a", "replicas: 3"),
            "a-connect",
            SOUND,
        ),
        (strimzi("KafkaBridge", "a", "replicas: 1"), "a-bridge", STATELESS),
        (monitor("Prometheus", claim), "prometheus-a", SINGLE),
        (monitor("PrometheusAgent", "replicas: 2, shards: 2"), "prom-agent-a", SOUND),
        (monitor("Alertmanager", "replicas: 3, podMetadata: { labels: { team: a } }"), "alertmanager-a", SOUND),
    ] {
        let (_, found) = check_up(&manifests, &[]);
        assert_eq!(found["now"]["workloads"][0]["name"], format!("default/{name}"), "{manifests}");
        assert_eq!(first_row(&found), expected, "{manifests}");
        assert_eq!(json!([found["patches"], found["questions"], found["broken"]]), json!([[], [], []]), "{manifests}");
        assert!(
            found["verdict"] != "unsure" && found["assumptions"].to_string().contains("the operator of"),
            "{manifests}"
        );
    }
}

#[test]
fn a_kind_that_may_run_pods_is_named_once_and_voids_no_other_verdict() {
    let web = read("one-custom-kind.yaml");
    for object in [
        custom("example.com", "Store", "a", "servers: { size: 3 }"),
        custom("rabbitmq.com", "RabbitmqCluster", "a", ""),
        strimzi("Kafka", "a", "kafka: { template: { pod: { tolerations: [] } } }"),
    ] {
        let (_, found) = check_up(&format!("{web}\n{object}"), &[]);
        assert_eq!((&found["verdict"], list(&found["left"]).len()), (&json!("unsure"), 1), "{object}");
        assert!(!found["now"]["workloads"].to_string().contains("unsure"), "{object}");
        assert_eq!(check_up(&object, &[]).1["verdict"], "unsure", "{object}");
    }
    assert_eq!(check_up(&format!("{web}\n{}", custom("example.com", "Rule", "a", "match: b")), &[]).0, 0);
}

#[test]
fn the_primary_of_a_dump_may_move_so_its_budget_is_no_sure_blockage() {
    let (_, found) = of_file("operator-roles.json");
    let rows = Vec::from_iter(
        list(&found["now"]["workloads"]).iter().map(|row| json!([row["name"], row["nodeDrain"]["result"]])),
    );
    assert_eq!(json!([found["verdict"], rows]), json!(["unsure", [["data/db", "unsure"]]]));
}

#[test]
fn a_larger_volume_is_left_to_the_operator_and_not_refused() {
    let folder = tempfile::tempdir().unwrap();
    for (file, size) in [("old.yaml", "1Gi"), ("new.yaml", "2Gi")] {
        fs::write(folder.path().join(file), postgres(&format!("instances: 3, storage: {{ size: {size} }}"))).unwrap();
    }
    for cluster in [&["old.yaml"][..], &["--base", "old.yaml"]] {
        let output =
            sim(folder.path(), &[&["whatif", "--apply", "new.yaml", "--json", "--no-output"], cluster].concat());
        let found: Value = printed(&output).parse().unwrap();
        let names = Vec::from_iter(list(&found["findings"]).iter().map(|finding| &finding["name"]));
        assert_eq!(json!(names), json!(["custom-resource:Cluster/default/a"]), "{found:#}");
    }
}
