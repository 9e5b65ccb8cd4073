//! The formats of dumps, and dumps that are damaged.

use std::io::{Cursor, Write};

use clustersim_import::Options;
use clustersim_manifest::kubectl_yaml;
use clustersim_objects::Kind;
use serde_json::{Value, json};

use super::{SHOP, imported, items, list, of_text, recorded, start, text};

/// The nodes, pods and budgets of a cluster.
fn by_kind() -> [(Kind, Vec<Value>); 3] {
    let all = items(SHOP);
    [Kind::Node, Kind::Pod, Kind::PodDisruptionBudget]
        .map(|kind| (kind, all.iter().filter(|item| item["kind"] == kind.name()).cloned().collect()))
}

fn without_kind(item: &Value) -> Value {
    json!({ "metadata": item["metadata"], "spec": item["spec"], "status": item["status"] })
}

fn typed_list((kind, items): &(Kind, Vec<Value>)) -> String {
    let items: Vec<Value> = items.iter().map(without_kind).collect();
    format!("{:#}\n", json!({ "kind": format!("{kind}List"), "apiVersion": kind.api_version(), "items": items }))
}

#[test]
fn all_formats_give_the_same_objects() {
    let kinds = by_kind();
    let every = || kinds.iter().flat_map(|(kind, items)| items.iter().map(move |item| (*kind, item))).enumerate();
    let log = "==== START logs for container a of pod b/c ====\n{ \"cut\n\
        kind: Pod==== END logs for container a of pod b/c ====\n";
    let insights = every().map(|(number, (kind, item))| {
        let folder = if kind == Kind::PodDisruptionBudget { "pdbs".to_owned() } else { kind.name().to_lowercase() };
        (format!("config/{folder}/services/{number}.json"), without_kind(item).to_string())
    });
    let velero = every().flat_map(|(number, (kind, item))| {
        ["", "v1-preferredversion/"].map(|version| {
            (format!("resources/{}/{version}cluster/{number}.json", kind.qualified_resource()), item.to_string())
        })
    });
    let forms = [
        of_text(kinds.iter().map(|(_, items)| kubectl_yaml::document(&list(items))).collect::<String>()),
        of_text(
            kinds
                .iter()
                .map(|(_, items)| kubectl_yaml::document(&list(items)).replace('\n', "\r\n"))
                .collect::<String>(),
        ),
        of_text(every().map(|(_, (_, item))| format!("---\n{}", kubectl_yaml::document(item))).collect::<String>()),
        of_text(kinds.each_ref().map(typed_list).join(log)),
        imported(
            &kinds
                .each_ref()
                .map(|of_kind| (format!("cluster-resources/{}/a.json", of_kind.0.resource()), typed_list(of_kind))),
        ),
        imported(&insights.collect::<Vec<_>>()),
        imported(&velero.collect::<Vec<_>>()),
    ]
    .map(Result::unwrap);
    for (number, form) in forms.iter().enumerate() {
        assert!(
            form.summary[0].starts_with("5 nodes, 27 running pods, 7 PodDisruptionBudgets"),
            "{number}: {:?}",
            form.summary
        );
        assert!(text(form).split("  objects:").last() == text(&forms[0]).split("  objects:").last(), "{number}");
    }
}

#[test]
fn a_missing_kind_is_not_an_empty_one() {
    let file = |name: &str, text: &str| (format!("cluster-resources/{name}"), text.to_owned());
    let bundle = [
        file("nodes.json", &typed_list(&by_kind()[0])),
        file("jobs/a.json", r#"{"kind": "JobList", "apiVersion": "batch/v1", "items": null}"#),
        file("pod-disruption-budgets-errors.json", r#"["forbidden"]"#),
        file(
            "custom-resources/nodes.longhorn.io/a.yaml",
            "- apiVersion: longhorn.io/v1\n  kind: Node\n  metadata:\n    name: a\n  ip: ***HIDDEN***\n",
        ),
    ];
    let cluster = imported(&bundle).unwrap();
    assert!(cluster.summary[0].starts_with("5 nodes") && cluster.warnings.concat().contains("a.yaml:5"));
    let known = start(&cluster, &[]).plan.imported.clone().unwrap().knowledge;
    assert!(known.absent_kinds.contains(&"CronJob".into()) && !known.absent_kinds.contains(&"Job".into()));
    assert_eq!(known.unknown_kinds(true).collect::<Vec<_>>(), ["PodDisruptionBudget"]);
    assert_eq!(known.not_modelled["Node.longhorn.io"], 1);
    let lacks_webhooks =
        |complete| recorded(SHOP, &Options { complete, ..Options::default() }).summary.concat().contains("webhooks");
    assert_eq!([false, true].map(lacks_webhooks), [true, false]);
}

#[test]
fn a_truncated_dump_or_one_without_nodes_is_an_error() {
    let [(_, nodes), (_, pods), _] = by_kind();
    for whole in [kubectl_yaml::document(&list(&nodes)), format!("{:#}", list(&nodes))] {
        for length in (100..whole.len() - 20).step_by(397) {
            let error = of_text(&whole[..length]).unwrap_err();
            assert!(error.contains("dump:") && error.contains("truncated"), "{length}: {error}");
        }
    }
    assert!(of_text(list(&pods)).unwrap_err().contains("the dump has no nodes"));
    assert!(of_text("NAME READY\nweb 1/1\n").unwrap_err().contains("no Kubernetes objects"));
}

#[test]
fn wrong_values_and_unknown_fields_are_reported() {
    let [(_, mut all), (_, mut pods), _] = by_kind();
    pods[0]["spec"]["terminationGracePeriodSeconds"] = json!("***HIDDEN***");
    (pods[1]["spec"]["novelty"], pods[1]["status"]["ignored"]) = (json!(1), json!(1));
    all.append(&mut pods);
    let warnings = of_text(list(&all)).unwrap().warnings.join("\n");
    assert!(warnings.contains("dump:1: spec.terminationGracePeriodSeconds"), "{warnings}");
    assert!(warnings.contains("Pod spec.novelty") && !warnings.contains("ignored"), "{warnings}");
}

#[test]
fn tables_give_usage_and_autoscalers() {
    let files = [
        ("dump", list(&items(SHOP)).to_string()),
        (
            "a",
            "NAMESPACE   NAME   CPU(cores)   MEMORY(bytes)\ndata  db-0  212m  804Mi\ndata  db-1  31m  488Mi\n".into(),
        ),
        (
            "b.json",
            "NAME,CPU(cores),CPU%,MEMORY(bytes),MEMORY%,\nextra-a-h6n3r,1m,0%,99Gi,99%,\nx,<unknown>,<unknown>".into(),
        ),
        (
            "c",
            "NAME  REFERENCE  TARGETS  MINPODS  MAXPODS  REPLICAS  AGE\napi  Deployment/api  cpu: 9%/50%  1  6  2  1d"
                .into(),
        ),
    ];
    let cluster = imported(&files.map(|(name, text)| (name.to_owned(), text))).unwrap();
    assert!(text(&cluster).contains("constant: 488Mi"));
    assert_eq!(cluster.warnings, ["nodes use over 90% of their memory: extra-a-h6n3r"]);
    let plan = start(&cluster, &[]).plan;
    let scaler = plan
        .manifests()
        .filter_map(|object| object.as_horizontal_pod_autoscaler())
        .find(|scaler| scaler.meta.name == "api")
        .unwrap();
    assert_eq!((&*scaler.meta.namespace, scaler.spec.max_replicas), ("shop", 6));
}

/// As `kubectl get -o kyaml` prints it: flow style, bare keys, a comma after each field.
fn kyaml(value: &Value) -> String {
    match value {
        Value::Object(fields) => {
            let fields: String = fields.iter().map(|(key, value)| format!("  {key}: {},\n", kyaml(value))).collect();
            format!("{{\n{fields}}}")
        }
        Value::Array(items) => format!("[{}]", items.iter().map(kyaml).collect::<Vec<_>>().join(", ")),
        Value::String(text) if text.ends_with('\n') => format!("\"\\\n   {}", &value.to_string()[1..]),
        _ => value.to_string(),
    }
}

#[test]
fn kyaml_and_zip_give_the_same_scenario() {
    let dump = format!("---\n{}\n", kyaml(&list(&items(SHOP)))).replacen("{\n", "{ # a \" and a }\n", 1);
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    archive.start_file("a/dump.yaml", zip::write::SimpleFileOptions::default()).unwrap();
    archive.write_all(dump.as_bytes()).unwrap();
    let bytes = archive.finish().unwrap().into_inner();
    let read = |bytes: &[u8]| imported(&[("dump".to_owned(), bytes)]);
    assert!(text(&read(&bytes).unwrap()) == text(&recorded(SHOP, &Options::default())));
    for whole in [&bytes, dump.as_bytes()] {
        assert!(read(&whole[..whole.len() / 2]).unwrap_err().contains("truncated"));
    }
}

#[test]
fn a_cluster_info_dump_of_some_namespaces_lacks_pods() {
    let [nodes, ..] = by_kind();
    let namespace = [Kind::ReplicationController, Kind::Pod].map(|kind| typed_list(&(kind, Vec::new()))).concat();
    let lacks_pods = |count| {
        let cluster = of_text(typed_list(&nodes) + &namespace.repeat(count)).unwrap();
        cluster.summary.contains(&"Incomplete in the dump: pods".to_owned())
    };
    assert_eq!([2, 3].map(lacks_pods), [true, false]);
}

#[test]
fn the_quick_parser_agrees_with_the_general_one() {
    let check = |text: &str| {
        let general = clustersim_manifest::parse_manifests("a", text.as_bytes()).ok();
        let general =
            general.map(|stream| stream.documents.first().map_or(Value::Null, clustersim_manifest::Node::to_json));
        // Only the general parser adds missing spaces. The import falls back to it.
        let is_strict = saphyr_parser::Parser::new_from_str(text).all(|event| event.is_ok());
        assert_eq!(clustersim_manifest::parse_quickly(text), general.filter(|_| is_strict), "{text:?}");
    };
    let lines = [
        "",
        "# c",
        "K:",
        " K: 1",
        "  K:",
        "K: a b # c",
        "K: a: b",
        "on: 010",
        "K: |",
        "  K: >+",
        "    text",
        "- K: 'it''s'",
        "- K:",
        "- --a=b:c",
        "  - \"1\"",
        "- - {}",
        "K: \"a\\n",
        "  b\"",
        "  K: null ",
        "K: [1,",
        "- |-",
    ];
    for number in 0..lines.len().pow(3) {
        let line = |at: u32| lines[number / lines.len().pow(at) % lines.len()].replace('K', &format!("k{at}")) + "\n";
        check(&(0..3).map(line).collect::<String>());
    }
    let packed = std::fs::read(format!("tests/dumps/{SHOP}")).unwrap();
    check(std::str::from_utf8(&clustersim_scenario::unpacked(&packed).unwrap()).unwrap());
}
