//! The cases in `tests/machines`: catalogues, node classes, the rules of each provider, and causes.

use std::fs;

use clustersim_autoscalers::catalog::{Provider, sizes, tables};
use serde_json::Value;

use crate::program::{complaints, printed, sim, status};

/// Runs `sim` on copies of the cases, in which these texts are replaced. Returns the status, and
/// all output on one line.
fn edited(line: &str, edits: &[(&str, &str)]) -> (i32, String) {
    let (folder, mut unused) = (tempfile::tempdir().unwrap(), edits.to_vec());
    for name in line.split(' ').filter(|word| word.ends_with(".json") || word.ends_with(".yaml")) {
        let mut text = fs::read_to_string(format!("tests/machines/{name}")).unwrap();
        for (old, new) in edits {
            unused.retain(|edit| edit.0 != *old || !text.contains(old));
            text = text.replace(old, new);
        }
        fs::write(folder.path().join(name), text).unwrap();
    }
    assert_eq!(unused, []);
    let line = match line.strip_prefix("run ") {
        Some(_) => format!("{line} --no-output"),
        None => format!("whatif --complete --seed 1 --no-output {line}"),
    };
    let output = sim(folder.path(), &line.split(' ').collect::<Vec<_>>());
    let text = [printed(&output), complaints(&output)].join(" ");
    (status(&output), text.split_whitespace().collect::<Vec<_>>().join(" "))
}

#[track_caller]
fn check_edited(line: &str, edits: &[(&str, &str)], wanted: i32, words: &[&str]) {
    let (status, text) = edited(line, edits);
    assert!(status == wanted && words.iter().all(|it| text.contains(it)), "{line}: {status}, no {words:?} in {text}");
}

#[track_caller]
fn check(line: &str, wanted: i32, words: &[&str]) {
    check_edited(line, &[], wanted, words);
}

const NO_CLASS: (&str, &str) = (r#""kind":"EC2NodeClass","metadata""#, r#""kind":"Other","metadata""#);

#[test]
fn the_node_class_gives_new_nodes_their_size() {
    check("max-pods-10.json --scale deploy/shop/tiny=40", 1, &["BLOCKED", "limits.cpu: 6"]);
    check("max-pods-110.json --consolidate", 1, &["saves $0.096", "1 m5.large"]);
    check_edited("max-pods-110.json --consolidate", &[NO_CLASS], 1, &["saves $0.096", "export the classes"]);
    check("run large-disk.yaml", 0, &[]);
    check_edited("run large-disk.yaml", &[("/dev/xvda", "/dev/xvdb")], 1, &["enough ephemeral-storage"]);
}

#[test]
fn a_changed_node_class_replaces_its_nodes() {
    let line = "node-class.json --apply new-image.yaml";
    check(
        line,
        1,
        &["HARM", "the autoscaler empties n1", "the only pod of shop/web", "(drifted)", "EC2NodeClass default changed"],
    );
    check_edited(line, &[("v20261201", "v20260101")], 0, &[]);
    check_edited(line, &[NO_CLASS], 4, &["lacks the present version of the class"]);
}

#[test]
fn an_overlay_changes_the_prices_that_karpenter_compares() {
    check("overlay.json --consolidate", 0, &["saves nothing", "NodeOverlay plan"]);
    check_edited(
        "overlay.json --consolidate",
        &[("NodeOverlay=true", "NodeOverlay=false")],
        1,
        &["1 c6a.large", "gate is off"],
    );
}

#[test]
fn karpenter_chooses_among_all_types() {
    check("small-type.json --consolidate", 1, &["saves $0.034", "1 c6g.medium"]);
    check("spot-to-spot.json --consolidate", 1, &["saves $", "added: 1 spot"]);
    check("new-family.json --scale deploy/shop/web=2", 0, &["added: 1 "]);
}

#[test]
fn types_have_the_labels_and_resources_that_pools_select() {
    check("pod-eni.json --consolidate", 1, &["saves $0.69", "1 c6a.large"]);
    check("local-disk.json --scale deploy/shop/cache=3", 0, &["1 c5ad.xlarge"]);
    check("bandwidth.json --consolidate", 1, &["saves $0.20", "1 m8azn.medium"]);
    check("run aks-sku-cpu.yaml", 0, &[]);
    check("run volume-zone.yaml", 0, &[]);
}

#[test]
fn new_nodes_on_aks_have_the_labels_that_the_cloud_sets() {
    let (line, selected) = ("aks-pool.json --consolidate", r#""kubernetes.azure.com/mode":"user""#);
    for label in [r#"mode":"user""#, r#"priority":"regular""#, r#"os-sku":"Ubuntu""#, r#"role":"agent""#] {
        let label = format!(r#""kubernetes.azure.com/{label}"#);
        check_edited(line, &[(selected, &label)], 1, &["saves $", "1 Standard_D2"]);
    }
    check_edited(line, &[(selected, r#""team":"shop""#)], 0, &["saves nothing"]);
    let line = "aks-pool.json --apply aks-class.yaml";
    let calm = ("WhenEmptyOrUnderutilized", "WhenEmpty");
    check_edited(line, &[calm], 0, &["moves no pod"]);
    check_edited(line, &[calm, ("imageFamily: Ubuntu", "imageFamily: AzureLinux")], 1, &["(drifted)"]);
}

#[test]
fn what_the_tables_lack_is_named_and_forbids_saves_nothing() {
    let (line, cheapest) = ("small-type.json --consolidate", ("c6g.large", "c6g.medium"));
    check_edited(line, &[cheapest], 0, &["saves nothing", "us-east-1"]);
    check_edited(line, &[cheapest, ("us-east-1", "eu-central-1")], 0, &["list prices of eu-central-1"]);
    check_edited(
        line,
        &[cheapest, ("us-east-1", "cn-north-1")],
        4,
        &["has no price in cn-north-1", "saving is not known"],
    );
    let requiring = |first: &str| format!(r#""requirements":[{first},"#);
    for (requirement, words) in [
        (r#"{"key":"karpenter.k8s.aws/instance-family","operator":"In","values":["c6g","c99g"]}"#, "not offer c99g"),
        (r#"{"key":"karpenter.k8s.aws/instance-colour","operator":"NotIn","values":["red"]}"#, "no label"),
    ] {
        check_edited(line, &[cheapest, (r#""requirements":["#, &requiring(requirement))], 4, &[words]);
    }
    check_edited(line, &[cheapest, ("controller:1.14.0", "controller:1.0.8")], 4, &["the cluster runs 1.0"]);
    let hidden = (
        r#""INTERRUPTION_QUEUE","value":"demo""#,
        r#""FEATURE_GATES","valueFrom":{"fieldRef":{"fieldPath":"spec.nodeName"}}"#,
    );
    check_edited(line, &[cheapest, hidden], 4, &["its variable FEATURE_GATES"]);
}

#[test]
fn the_cluster_autoscaler_follows_its_release_and_its_provider() {
    check("run old-system-pod.yaml", 0, &[]);
    check("run old-system-pod.yaml --set autoscaling.clusterAutoscaler.version=v1.32", 1, &["is in kube-system"]);
    check("run on-completion.yaml", 0, &["safe-to-evict: on-completion"]);
    check("run on-completion.yaml --set autoscaling.clusterAutoscaler.version=v1.35", 1, &[]);
    check("run aks-spot-taint.yaml", 0, &["untolerated taint"]);
    let one_grows = r#"run launch-templates.yaml --set expectations=[{"atEnd":true,"nodes":{"group":"wa","atLeast":3,"atMost":3}}]"#;
    check(one_grows, 1, &["6 nodes (m5.large) ordered"]);
    check_edited(one_grows, &[("lt-0b", "lt-0a"), ("lt-0c", "lt-0a")], 0, &[]);
}

#[test]
fn reports_name_the_cause() {
    check("run preference.yaml", 0, &["the preference in podAntiAffinity", "preferencePolicy: Ignore"]);
    check("run preference.yaml --set autoscaling.karpenter.preferencePolicy=Ignore", 0, &["1 at the end"]);
    check("run budget-gap.yaml", 0, &["limits Underutilized for 140 h a week, such as from 06:00 to 02:00 UTC"]);
    check(
        "run sold-out.yaml",
        0,
        &["a r6g.4xlarge for $0.806 an hour could replace it, but the cloud has no capacity"],
    );
}

#[test]
fn the_formulas_give_the_sizes_that_aws_publishes_for_every_type() {
    let file = fs::File::open("src/autoscalers/catalog/tables/eks.csv.gz").unwrap();
    let mut reader = csv::ReaderBuilder::new().comment(Some(b'#')).from_reader(flate2::read::GzDecoder::new(file));
    let rows: Vec<std::collections::BTreeMap<String, String>> = reader.deserialize().map(Result::unwrap).collect();
    assert_eq!(rows.len(), 1363);
    for row in rows {
        let room = &tables::shipped(Provider::Eks).find(&row["name"]).unwrap().allocatable;
        let ours = [format!("{}m", room["cpu"].milli_value()), format!("{}Mi", room["memory"].value() >> 20)];
        assert_eq!(ours, ["allocatableCpu", "allocatableMemory"].map(|it| row[it].clone()), "{}", row["name"]);
    }
}

#[test]
fn karpenter_on_aks_reserves_more_than_a_node_pool() {
    let kind = tables::shipped(Provider::Aks).find("Standard_D4s_v5").unwrap();
    let [_, room] =
        sizes::of(Provider::Aks, kind.hardware.as_ref().unwrap(), Some((&Default::default(), Default::default())));
    assert_eq!([&kind.allocatable, &room].map(|it| it["memory"].value() >> 20), [12805, 11743]);
    assert_eq!(room["pods"].value(), 250);
    let price = |region| tables::listing(Provider::Aks, region, "Standard_D4s_v5").unwrap().on_demand.to_string();
    assert_eq!(["eastus", "brazilsouth"].map(price), ["$0.192", "$0.306"]);
}

#[test]
fn a_masked_dump_keeps_the_sizes_of_its_classes_and_no_names() {
    let dump = fs::read_to_string("tests/machines/max-pods-10.json").unwrap();
    let dump = dump.replace(r#""role":"node""#, r#""role":"acme","userData":"hunter2","tags":{"acmeteam":"acme"}"#);
    for mask in [false, true] {
        let options =
            clustersim_import::Options { complete: true, mask, name: Some("it.json".into()), ..Default::default() };
        let source = clustersim_import::bytes("dump.json", dump.as_bytes(), &options).unwrap().source;
        let text = serde_json::from_slice::<Value>(&source.text).unwrap().to_string();
        assert!(!text.contains("hunter2") && text.contains("acme") != mask, "{text}");
        let cloud = clustersim_scenario::load(&source, &[]).unwrap().plan.cloud.unwrap();
        assert_eq!(cloud.autoscalers.pools.as_ref().unwrap().first_classes[0].sizing.max_pods, Some(10));
    }
}
