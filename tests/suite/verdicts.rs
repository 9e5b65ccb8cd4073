//! `sim whatif` as a gate: changes that break a cluster never end in "no harm found".

use std::fs;
use std::path::Path;

use clustersim_manifest::Syntax;
use serde_json::{Value, json};

use crate::program::{complaints, printed, status};
use crate::runs::{effort, for_each, sample};
use crate::whatif::{ask, ask_stored, assert_first, list, sim_line};

fn read(name: &str) -> Value {
    let text = fs::read(Path::new("tests/whatif").join(name)).unwrap();
    clustersim_manifest::parse(name, &text, Syntax::Yaml).unwrap()[0].to_json()
}

/// The manifest of shop/web as the cluster has it.
fn web() -> Value {
    let mut web = read("cases/helm-upgrade.yaml");
    web["metadata"]["labels"].take();
    web
}

fn write(folder: &Path, name: &str, objects: &[Value]) -> String {
    let path = folder.join(name);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(&path, json!({ "apiVersion": "v1", "kind": "List", "items": objects }).to_string()).unwrap();
    path.display().to_string()
}

#[test]
fn the_listed_changes_get_their_verdicts() {
    let wrong = for_each(&sample(list(&read("verdicts.yaml")), 3), |case| {
        let (folder, mut objects, mut web) = (tempfile::tempdir().unwrap(), list(&case["objects"]).to_vec(), web());
        let parts =
            [("spec", "/spec"), ("pod", "/spec/template/spec"), ("container", "/spec/template/spec/containers/0")];
        for (fields, at) in parts.iter().filter_map(|(name, at)| Some((case[name].as_object()?, at))) {
            web.pointer_mut(at).unwrap().as_object_mut().unwrap().extend(fields.clone());
        }
        objects.extend(parts.iter().any(|(name, _)| case[name].is_object()).then_some(web));
        let file = write(folder.path(), "change.json", &objects);
        let apply = if objects.is_empty() { String::new() } else { format!("-n shop --apply {file}") };
        let (cluster, change) = (case["in"].as_str().unwrap_or("cluster"), case["ask"].as_str().unwrap_or_default());
        let until = case["until"].as_str().unwrap_or("8m");
        let answer = ask(&format!("cases/{cluster}.yaml --complete --until {until} {apply} {change}"), &[]);
        let has = |part: &Value, text: &Value| part.to_string().contains(text.as_str().unwrap());
        let is_right = answer["verdict"] == case["verdict"]
            && list(&case["says"]).iter().all(|text| has(&answer["findings"][0], text))
            && list(&case["also"]).iter().all(|text| has(&answer, text))
            && !list(&case["never"]).iter().any(|text| has(&answer, text));
        if is_right { String::new() } else { format!("{case}\n{answer}\n\n") }
    });
    assert!(wrong.len() > effort(10, 30) && wrong.concat().is_empty(), "{}", wrong.concat());
}

#[test]
fn skipped_manifests_are_named_above_the_verdict() {
    for (name, text, why) in [
        ("more/web.yaml", "kind: Service", "more (only -R reads subfolders)"),
        ("rendered.yaml", "# nothing\n", "rendered.yaml (it has no objects)"),
        ("rendered.txt", "Error: chart not found\n", "rendered.txt (it has an error message)"),
        ("web.yaml.new", "apiVersion: v1\nkind: Service\n", "web.yaml.new (its name does not end in"),
    ] {
        let folder = tempfile::tempdir().unwrap();
        write(folder.path(), "web.json", &[web()]);
        fs::write(folder.path().join("README.md"), "apiVersion and kind are required").unwrap();
        fs::write(write(folder.path(), name, &[]), text).unwrap();
        let output = sim_line(
            "whatif cases/cluster.yaml --complete --seed 1 --no-output --apply",
            &[folder.path().to_str().unwrap()],
        );
        let lines: Vec<&str> = printed(&output).lines().collect();
        assert!(lines[0].starts_with("Skipped: ") && lines[0].contains(why), "{lines:?}");
        assert!(lines[1].starts_with("UNSURE") && status(&output) == 4, "{lines:?}");
    }
}

#[test]
fn skipped_parts_of_a_dump_forbid_no_harm_found_also_after_an_import() {
    for text in ["", "Error from server (Forbidden): poddisruptionbudgets.policy is forbidden\n"] {
        let (dump, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        fs::copy("tests/whatif/cases/cluster.yaml", dump.path().join("all.yaml")).unwrap();
        fs::write(dump.path().join("budgets.yaml"), text).unwrap();
        let imported = other.path().join("cluster.yaml").display().to_string();
        assert_eq!(status(&sim_line("import --complete -o", &[&imported, dump.path().to_str().unwrap()])), 0);
        assert_first(&ask("--drain n2", &[&imported]), "unknown", "budgets.yaml was skipped");
    }
}

#[test]
fn a_stray_note_or_a_cut_log_does_not_stop_an_import() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("cluster.yaml").display().to_string();
    for (dump, warning, summary) in
        [("gather", "nodes/debug", "3 nodes"), ("cut-log.txt", "ends inside a log", "Incomplete in the dump: pods")]
    {
        let output = sim_line(&format!("import cases/{dump} -o"), &[&file]);
        let all = format!("{}{}", printed(&output), complaints(&output));
        assert!(status(&output) == 0 && all.contains(warning) && all.contains(summary), "{all}");
    }
}

#[test]
fn a_masked_value_is_unsure_only_if_its_roll_out_would_do_harm() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("cluster.yaml").display().to_string();
    assert_eq!(status(&sim_line("import cases/env-cluster.yaml --complete -o", &[&file])), 0);
    assert_first(&ask("--apply cases/env-change.yaml", &[&file]), "unknown", "if one of them differs");
}

#[test]
fn helm_deletes_the_objects_that_only_the_old_chart_has() {
    let (folder, web) = (tempfile::tempdir().unwrap(), read("cases/helm-upgrade.yaml"));
    let spec = json!({ "selector": { "app": "web" }, "ports": [{ "port": 80, "targetPort": "http" }] });
    let service = json!({ "apiVersion": "v1", "kind": "Service", "metadata": web["metadata"], "spec": spec });
    let (old, new) =
        (write(folder.path(), "old.json", &[web.clone(), service]), write(folder.path(), "new.json", &[web]));
    let answer = ask("cases/cluster.yaml --complete --until 2m", &["--base", &old, "--apply", &new]);
    assert_first(&answer, "noEndpoint", "the Service is deleted");
}

#[test]
fn an_unchanged_chart_replaces_no_pod_after_a_restart() {
    let (folder, mut cluster) = (tempfile::tempdir().unwrap(), read("cases/cluster.yaml"));
    let is_web = |it: &&mut Value| it["spec"]["template"]["metadata"]["labels"]["app"] == "web";
    for workload in cluster["items"].as_array_mut().unwrap().iter_mut().filter(is_web) {
        workload["spec"]["template"]["metadata"]["annotations"] =
            json!({ "kubectl.kubernetes.io/restartedAt": "noon" });
    }
    let cluster = write(folder.path(), "dump.json", list(&cluster["items"]));
    let answer = ask("--complete --apply cases/helm-upgrade.yaml", &[&cluster]);
    assert_eq!(answer["effects"][1], "no pod is replaced", "{answer:#}");
}

#[test]
fn advice_that_does_not_help_is_not_given() {
    let question = "cases/env-cluster.yaml --complete --until 8m --apply cases/env-change.yaml";
    let helped = ask(question, &[]);
    assert_first(&helped, "noEndpoint", "use the strategy RollingUpdate");
    assert_eq!(helped["findings"][0]["verdictWithAdvice"], "noHarmFound", "{helped:#}");
    // The same advice is safe here too, but its trial needs a second node.
    for (nodes, helps) in [(1, false), (2, true)] {
        let answer = ask(&format!("cases/one-host-port.yaml --nodes {nodes} --restart deployment/web"), &[]);
        let finding = &answer["findings"][0];
        assert!(finding["mechanism"] == "recreate" && finding["instead"].is_string() == helps, "{answer:#}");
    }
}

#[test]
fn a_store_with_one_pod_gets_a_caveat_and_no_second_replica() {
    let stuck = ask_stored("--restart sts/db");
    assert_first(&stuck, "noReadyPod", "if the program can replicate its data");
    assert!(stuck["findings"][0]["patch"].is_null() && !stuck.to_string().contains("two replicas"), "{stuck:#}");
}

#[test]
fn the_loss_of_the_only_control_plane_node_comes_first_and_no_pod_returns() {
    let answer = ask("tiny-dump.yaml --complete --until 8m --lose node/head", &[]);
    assert_first(&answer, "controlPlane", "loses its only node");
    let all = answer.to_string();
    assert!(!all.contains("keeps working") && !all.contains("pod replaced"), "{answer:#}");
}

#[test]
fn test_requests_that_lack_a_pre_stop_sleep_are_one_note() {
    let abrupt = "--set workload[0].manifest.spec.template.spec.containers[0].lifecycle={}";
    let answer = ask(&format!("small.yaml {abrupt} {}", "--restart deploy/web ".repeat(4)), &[]);
    assert_eq!(answer["verdict"], "noHarmFound");
    assert_first(&answer, "dip", "for want of a preStop sleep");
}
