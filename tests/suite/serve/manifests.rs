//! Files, steps, what-ifs and the server give the same answer about an object.

use std::fs;

use clustersim_objects::{Kind, PodSpec};
use clustersim_scenario::plain::{Plain, Target};
use clustersim_simulator::engine::plan::Action;
use serde_json::{Value, json};

use super::Server;
use crate::program::sim;
use crate::runs::for_each;

/// What `sim check` says against these manifests.
fn refusal(manifests: &[Value]) -> Option<String> {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("objects.json");
    fs::write(&file, json!({ "apiVersion": "v1", "kind": "List", "items": manifests }).to_string()).unwrap();
    let target = Target::Nodes { count: 1, size: json!({}) };
    match (Plain {
        named: file.to_str().unwrap(),
        recursive: false,
        namespace: None,
        target,
        losses: &[],
        kinds: &Default::default(),
    })
    .load(&[])
    {
        Err(errors) => Some(errors[0].to_string()),
        Ok(loaded) => {
            let refused = loaded.plan.steps.iter().find(|step| matches!(step.action, Action::Refused(_)));
            refused.map(|step| step.description.to_string())
        }
    }
}

/// The manifest of a step that creates an object, and whether the real server found it valid.
/// `None` if its answer is about the request, or about other objects.
fn creation(step: &Value) -> Option<(Value, bool)> {
    let target = step["request"].as_str()?.strip_prefix("POST ")?;
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let text = step.get("body")?.to_string().replace("<ns>", "demo");
    let text = text.replace("<padding>", &"x".repeat(step["padding"].as_u64().unwrap_or(0) as usize));
    // Other symbols stand for values that the server has chosen, such as a port that is taken.
    let mut manifest: Value =
        text.replace("<uid 1>", "1").parse().ok().filter(|it: &Value| !it.to_string().contains('<'))?;
    let kind = &*manifest["kind"].as_str()?.to_owned();
    let is_object = !kind.ends_with("Review") && !["Binding", "Eviction", "TokenRequest", "Node"].contains(&kind);
    let is_of_path = path.rsplit('/').next()?.starts_with(&kind.to_lowercase()[..kind.len() - 1])
        && manifest["metadata"]["namespace"].as_str().is_none_or(|namespace| namespace == "demo");
    let has_usual_options = ["", "dryRun=All", "fieldValidation=Strict"].contains(&query) && step["headers"].is_null();
    // kubectl refuses the unknown fields about which the server only warns.
    let has_unknown_field = step["expect"]["@warnings"].to_string().contains("unknown field");
    let is_valid = match step["status"].as_u64()? {
        201 => !has_unknown_field,
        400 | 422 => false,
        _ => return None,
    };
    if path.contains("/namespaces/") {
        manifest["metadata"]["namespace"] = "demo".into();
    }
    (is_object && is_of_path && has_usual_options).then_some((manifest, is_valid))
}

#[test]
fn check_answers_every_create_as_the_real_server_did() {
    let mut creations = Vec::new();
    for entry in fs::read_dir("tests/serve/cases").unwrap() {
        let file = entry.unwrap().path();
        let case: Value = fs::read_to_string(&file).unwrap().parse().unwrap();
        let mut definitions = Vec::new();
        for (number, step) in (1..).zip(case["steps"].as_array().unwrap()) {
            let request = step["request"].as_str().unwrap_or_default();
            if request.contains("/customresourcedefinitions/") && !request.starts_with("GET") {
                break;
            }
            let Some((manifest, is_valid)) = creation(step) else { continue };
            let is_definition = manifest["kind"] == "CustomResourceDefinition";
            let manifests = if is_definition { vec![manifest] } else { [&definitions[..], &[manifest]].concat() };
            definitions.extend(manifests.first().filter(|_| is_definition && is_valid).cloned());
            creations.push((format!("{} step {number}", file.display()), manifests, is_valid));
        }
    }
    let invalid = creations.iter().filter(|(_, _, is_valid)| !is_valid).count();
    assert!(invalid > 250 && creations.len() - invalid > 150, "{invalid} of {} are invalid", creations.len());
    let wrong = for_each(&creations, |(step, manifests, is_valid)| match refusal(manifests) {
        Some(why) if *is_valid => Some(format!("{step}: {why}")),
        None if !is_valid => Some(format!("{step}: accepted")),
        _ => None,
    });
    let wrong: Vec<String> = wrong.into_iter().flatten().collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Runs `sim` beside these files. Returns its status and all that it has printed.
fn answer(files: &[(&str, &str)], arguments: &str) -> (i32, String) {
    let folder = tempfile::tempdir().unwrap();
    files.iter().for_each(|(name, text)| fs::write(folder.path().join(name), text).unwrap());
    let output = sim(folder.path(), &arguments.split(' ').collect::<Vec<_>>());
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

const INVALID: &str = include_str!("../../serve/invalid.yaml");
const CLUSTER: &str =
    "version: 1\nname: small\nduration: 20s\ninitial: running\ncluster: {nodes: [{name: worker, count: 1}]}\n";

#[test]
fn every_verb_names_the_place_of_each_invalid_field() {
    let scenario = format!("{CLUSTER}workload: [{{file: invalid.yaml}}]");
    let files = [("invalid.yaml", INVALID), ("cluster.yaml", CLUSTER), ("scenario.yaml", &scenario)];
    for (arguments, wanted, words) in [
        ("check invalid.yaml", 2, ""),
        ("run invalid.yaml", 2, ""),
        ("whatif cluster.yaml --apply invalid.yaml --seed 1", 1, ""),
        ("check scenario.yaml", 0, "a real API server would refuse this"),
        ("run scenario.yaml --no-plots", 1, "a real API server would refuse this"),
    ] {
        let (status, text) = answer(&files, arguments);
        assert_eq!(status, wanted, "{arguments}: {text}");
        for (line, field) in (1..).zip(INVALID.lines()).filter_map(|(line, it)| Some((line, it.split_once("} # ")?.1)))
        {
            let (place, field) = (format!("invalid.yaml:{line}:"), format!(": {field}: {words}"));
            assert!(
                text.lines().any(|it| it.contains(&place) && it.contains(&field)),
                "{arguments}: {place}{field}\n{text}"
            );
        }
    }
}

fn binding(role: &str) -> String {
    let fields = format!("metadata: {{name: b}}, roleRef: {{kind: Role, name: {role}}}");
    format!("{{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, {fields}}}")
}

#[test]
fn the_result_of_a_step_is_checked() {
    let patch = "{at: 1s, patch: {kind: RoleBinding, name: b, fields: {subjects: [{kind: user, name: u}]}}}";
    let apply = format!("{{at: 2s, apply: [{{manifest: {}}}]}}", binding("other"));
    let scenario = format!("{CLUSTER}workload: [{{manifest: {}}}]\nsteps:\n- {patch}\n- {apply}", binding("r"));
    let (status, text) = answer(&[("steps.yaml", &scenario)], "check steps.yaml");
    let warnings: Vec<&str> = text.lines().filter(|line| line.contains("would refuse")).collect();
    assert_eq!((status, warnings.len()), (0, 2), "{text}");
    assert!(
        warnings[0].contains("8:75: steps[0].patch.fields.subjects[0].kind") && warnings[0].ends_with("\"User\"?)"),
        "{text}"
    );
    assert!(
        warnings[1].contains("steps[1].apply[0].manifest.roleRef") && warnings[1].contains("cannot change"),
        "{text}"
    );
}

#[test]
fn a_what_if_may_repair_its_base_but_not_change_an_immutable_field() {
    let map = |key: &str| format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: m}}, data: {{{key}: x}}}}");
    for (old, new, wanted, words) in [
        (map("a/b"), map("a"), 0, "would refuse this ConfigMap"),
        (binding("r"), binding("other"), 1, "cannot change roleRef"),
    ] {
        let files = [("cluster.yaml", CLUSTER), ("old.yaml", &old), ("new.yaml", &new)];
        let (status, text) = answer(&files, "whatif cluster.yaml --base old.yaml --apply new.yaml --seed 1");
        assert!(status == wanted && text.contains(words), "{status}: {text}");
    }
}

#[test]
fn the_server_checks_node_pools() {
    let server = Server::start(&["spot-interruption", "--paused"]);
    let pool = |key: &str, weight: u32| {
        let class = json!({ "group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": "default" });
        let node = json!({ "nodeClassRef": class, "requirements": [{ "key": key, "operator": "Exists" }] });
        let spec = json!({ "weight": weight, "template": { "spec": node } });
        json!({ "apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": { "name": "more" }, "spec": spec })
    };
    for (manifest, field) in [
        (pool("team", 101), Some("spec.weight")),
        (pool("karpenter.sh/team", 1), Some("spec.template.spec.requirements[0].key")),
        (pool("team", 1), None),
    ] {
        let status = server.request("POST /apis/karpenter.sh/v1/nodepools", &[], &manifest).json();
        assert_eq!(status["details"]["causes"][0]["field"].as_str(), field, "{status}");
        assert_eq!(status["kind"], if field.is_some() { "Status" } else { "NodePool" });
        assert_eq!(refusal(&[manifest]).is_some(), field.is_some());
    }
}

#[test]
fn bad_pod_specs_get_the_words_of_a_real_server() {
    for line in include_str!("../../api/pod-violations.jsonl").lines() {
        let case: Value = line.parse().unwrap();
        let spec: PodSpec = serde_json::from_value(case["spec"].clone()).unwrap();
        let found = spec.validate("spec", Kind::from_name(case["kind"].as_str().unwrap()).unwrap());
        assert_eq!(Value::from_iter(found.iter().map(ToString::to_string)), case["violations"], "{line}");
    }
}
