//! The routes of `sim serve` still answer, and its journals can still be replayed.

use serde_json::Value;
use std::collections::BTreeSet;

use super::{FIFTH, FOURTH, INTERFACES, Release, SIXTH, THIRD, missing_keys, text};
use crate::serve::Server;

#[test]
fn every_route_answers_with_its_status_and_keys() {
    for release in INTERFACES {
        check_routes(release);
    }
}

fn check_routes(release: Release) {
    let server = Server::start(&["--paused", "--no-plots"]);
    let mut keys = release.listed("route-json.txt");
    for line in release.listed("routes.txt") {
        let words: Vec<&str> = line.splitn(4, ' ').collect();
        let request = words[1..3].join(" ");
        let body = words.get(3).map_or(Value::Null, |body| body.parse().unwrap());
        let kind = if words[1] == "PATCH" { "application/merge-patch+json" } else { "application/json" };
        let answer = server.request(&request, &[("Content-Type", kind)], &body);
        assert_eq!(answer.code.to_string(), words[0], "{line}: {}", answer.text());
        // Each key is listed for the first request that had it.
        let label = format!("{request}: ");
        let wanted: Vec<String> = keys.extract_if(.., |key| key.starts_with(&label)).collect();
        let wanted = wanted.iter().map(|key| &key[label.len()..]);
        assert_eq!(missing_keys(wanted, &release.path(""), &answer.text()), [""; 0], "{request}");
    }
    assert_eq!(keys, [""; 0], "these keys belong to no request");
    assert_eq!(server.wait().status, Some(0));
}

#[test]
fn an_old_journal_repeats_its_requests_and_faults() {
    let output = THIRD.sim(["run", "../runs/served/scenario.json", "--no-output"]);
    assert_eq!(text(&output.stderr), "", "the journal is complete and unchanged");
    for line in ["22.0 s  fault 1 began: power loss of worker-3", "82.0 s  fault 1 ended"] {
        assert!(text(&output.stdout).contains(line), "{}", text(&output.stdout));
    }
    let listed =
        THIRD.expect(0, &["get", "../runs/served/scenario.json", "deployments", "--at", "100s", "--no-headers"]);
    assert!(listed.starts_with("api") && listed.contains("3/3"), "{listed}");
}

#[test]
fn a_journal_of_format_2_repeats_the_writes_and_the_new_node_of_a_cluster() {
    let scenario = "../runs/served/scenario.json";
    for release in [FOURTH, FIFTH, SIXTH] {
        assert_eq!(
            text(&release.sim(["run", scenario, "--no-output"]).stderr),
            "",
            "the journal is complete and unchanged"
        );
        let get = |kind| release.expect(0, &["get", scenario, kind, "--at", "2m", "--no-headers"]);
        assert!(get("deployments").contains("3/3"), "{}", get("deployments"));
        assert_eq!(get("nodes").lines().count(), 4);
        assert!(!get("configmaps").contains("bad"), "the refused write is refused again");
    }
}

/// In 0.4.0, the exit codes come from an uploaded script, a variable, typed input and a fault.
#[test]
fn a_journal_of_format_2_repeats_the_containers_of_a_docker_host() {
    for release in [FOURTH, SIXTH] {
        let out = tempfile::tempdir().unwrap();
        let scenario = "../runs/served-docker/scenario.json";
        release.expect(0, &["run", scenario, "--no-plots", "--out", super::path(out.path())]);
        let table = |folder: &std::path::Path| std::fs::read_to_string(folder.join("docker-containers.csv")).unwrap();
        let now = table(out.path());
        for row in table(&release.path("runs/served-docker")).lines() {
            assert!(now.lines().any(|now| now.starts_with(row)), "{row}: {now}");
        }
    }
}

/// `tests/serve/racing_client.py` made these journals. Pods now start at other times, with other
/// names and revisions.
#[test]
fn each_write_of_an_old_journal_keeps_its_outcome() {
    let mut wrong = String::new();
    for folder in std::fs::read_dir(FOURTH.path("journals")).unwrap() {
        let folder = folder.unwrap().path();
        let loaded = crate::runs::load(folder.join("scenario.json").to_str().unwrap(), &[]);
        let mut run = clustersim_simulator::host::sim::Run::new(loaded.plan, Default::default());
        run.engine.actors.observer.collect_changes();
        run.run_until(run.end());
        let changes = run.engine.actors.observer.take_changes().objects;
        let now = BTreeSet::from_iter(
            changes.iter().filter_map(|stored| Some(stored.object.meta().annotation("write")?.as_str())),
        );
        let accepted = std::fs::read_to_string(folder.join("accepted.txt")).unwrap();
        let then = BTreeSet::from_iter(accepted.split_whitespace());
        let record = run.finish();
        if now != then {
            wrong += &format!(
                "{}: lost {:?}, gained {:?}: {:?}\n",
                folder.display(),
                &then - &now,
                &now - &then,
                record.assumptions
            );
        }
        // The saved scenario of the replay needs no record beside it.
        let saved =
            clustersim_scenario::Source { file: "saved.json".into(), text: loaded.resolved.into(), folder: None };
        assert_eq!(crate::runs::simulate_plan(crate::runs::load_source(&saved, &[]).plan).digest, record.digest);
    }
    assert!(wrong.is_empty(), "{wrong}");
}
