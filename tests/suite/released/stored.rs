//! Runs, baselines, sweeps, profiles and scenarios that the released programs wrote still open.

use std::fs;
use std::path::{Path, PathBuf};

use clustersim::base::digest::Digester;
use clustersim::engine::digest;
use clustersim::engine::record::{Entry, Record};
use clustersim::report;
use serde_json::Value;

use super::{FIFTH, FIRST, FOURTH, Release, SECOND, SIXTH, THIRD, every_value, path, text};

/// The runs that are stored with their tables.
const RUNS: [(Release, &[&str]); 6] = [
    (FIRST, &["shop", "store", "gpus"]),
    (SECOND, &["shop", "store", "gpus", "host", "imported"]),
    (THIRD, &["pools", "groups", "webhooks", "hosts", "lenient", "served"]),
    (FOURTH, &["calls", "network", "starved", "certificate", "advised", "compose", "served", "served-docker"]),
    (FIFTH, &["broken-nodes", "served"]),
    (
        SIXTH,
        &["shop", "store", "gpus", "host", "imported", "broken-nodes", "advised", "policy", "served", "served-docker"],
    ),
];

fn files(folder: &Path) -> impl Iterator<Item = PathBuf> {
    fs::read_dir(folder).unwrap().map(|file| file.unwrap().path())
}

fn is_table(file: &Path) -> bool {
    file.extension().is_some_and(|kind| kind == "csv")
}

fn copied(files: impl IntoIterator<Item = PathBuf>) -> tempfile::TempDir {
    let copy = tempfile::tempdir().unwrap();
    for file in files {
        fs::copy(&file, copy.path().join(file.file_name().unwrap())).unwrap();
    }
    copy
}

pub(super) fn json(file: &Path) -> Value {
    serde_json::from_slice(&fs::read(file).unwrap()).unwrap()
}

/// Checks that a value of today has everything that a released one had. It may have more fields.
pub(super) fn assert_contains(now: &Value, then: &Value, place: &str) {
    match (now, then) {
        (Value::Object(now), Value::Object(then)) => {
            for (name, then) in then {
                let now = now.get(name).unwrap_or_else(|| panic!("{place}.{name} is gone"));
                assert_contains(now, then, &format!("{place}.{name}"));
            }
        }
        (Value::Array(now), Value::Array(then)) => {
            assert_eq!(now.len(), then.len(), "the length of {place}");
            for (number, (now, then)) in now.iter().zip(then).enumerate() {
                assert_contains(now, then, &format!("{place}[{number}]"));
            }
        }
        // A record holds each object of Kubernetes as JSON text.
        (Value::String(now), Value::String(then)) if then.starts_with("[\"") => {
            assert_contains(&serde_json::from_str(now).unwrap(), &serde_json::from_str(then).unwrap(), place);
        }
        _ => assert_eq!(now, then, "{place}"),
    }
}

#[test]
fn a_study_of_the_scheduler_gives_the_same_digest() {
    for release in [FIRST, SECOND, SIXTH] {
        let summary = json(&release.path("runs/gpus/summary.json"));
        let printed = release.expect(0, &["run", "gpus.json", "--no-output", "--quiet"]);
        assert_eq!(printed, format!("digest {}\n", summary["digest"].as_str().unwrap()), "{release:?}");
    }
}

#[test]
fn report_writes_the_tables_of_an_old_run_again() {
    for (release, runs) in RUNS {
        for folder in runs.iter().map(|run| release.path("runs").join(run)) {
            let copy = copied(files(&folder).filter(|file| !is_table(file)));
            release.expect(0, &["report", path(copy.path()), "--no-plots"]);
            for table in files(&folder).filter(|file| is_table(file)) {
                let name = table.file_name().unwrap();
                let now = fs::read_to_string(copy.path().join(name)).unwrap();
                let then = fs::read_to_string(&table).unwrap();
                assert_eq!(now.lines().count(), then.lines().count(), "{}", table.display());
                for (now, then) in now.lines().zip(then.lines()) {
                    let (mut now, mut then): (Vec<&str>, Vec<&str>) =
                        (now.split(',').collect(), then.split(',').collect());
                    if name == "events.csv" {
                        // The words for people in the fourth column may improve.
                        then.truncate(3);
                    } else if name == "recovery.csv" && release == FIRST {
                        // The column `detected` was wrong where another connection broke first.
                        then.remove(4);
                        now.remove(4);
                    } else if name == "recovery.csv" && folder.ends_with("store") {
                        // A random fault came first, and each row had `detected` of another fault.
                        let right = [("pause", "15.900000"), ("kill", "6.000000"), ("partition", "16.000000")];
                        then[4] = right.iter().find(|(fault, _)| *fault == then[0]).map_or(then[4], |(_, at)| at);
                    }
                    assert!(now.starts_with(&then), "{}: {now:?}", table.display());
                }
            }
        }
    }
}

#[test]
fn the_scenario_of_an_old_run_is_still_valid() {
    for (release, runs) in RUNS {
        for run in runs {
            release.expect(0, &["check", &format!("../runs/{run}/scenario.json")]);
        }
    }
}

#[test]
fn explain_tells_the_story_of_an_old_run() {
    for release in [FIRST, SECOND, SIXTH] {
        let story = release.expect(0, &["explain", "../runs/shop", "node/worker-2"]);
        assert!(story.contains("power loss of worker-2"), "{story}");
        release.expect(0, &["explain", "../runs/store", "etcd"]);
    }
    let story = SECOND.expect(0, &["explain", "../runs/host", "job"]);
    assert!(story.contains("exit"), "{story}");
    let story = SECOND.expect(0, &["explain", "../runs/imported", "node/node-b"]);
    assert!(story.contains("power loss of node-b"), "{story}");
    let story = THIRD.expect(0, &["explain", "../runs/served", "deployment/api"]);
    assert!(story.contains("power loss of worker-3"), "{story}");
    let story = THIRD.expect(0, &["explain", "../runs/pools", "deployment/api"]);
    assert!(story.contains("spot"), "{story}");
}

#[test]
fn old_runs_can_be_compared_with_each_other_and_with_new_ones() {
    let told = FIRST.expect(0, &["compare", "../runs/shop", "../runs/shop-3", "--no-output"]);
    assert!(told.contains("the outcomes are the same, event by event"), "{told}");
    let told = FIRST.expect(1, &["compare", "../runs/store", path(&SECOND.path("runs/store")), "--no-output"]);
    assert!(told.contains("first difference in second"), "{told}");
    for release in [FIRST, SECOND] {
        // With another seed, the runs differ whether or not the model has changed.
        for (run, scenario) in [("../runs/shop", "shop.yaml"), ("../runs/store", "store.json")] {
            let told = release.expect(1, &["compare", run, scenario, "--seed", "99", "--no-output"]);
            assert!(told.contains("first difference in second"), "{told}");
        }
    }
}

#[test]
fn old_baselines_hold_and_show_what_changed() {
    for release in [FIRST, SECOND] {
        release.expect(0, &["regress", "gpus.json", "--baselines", "../baselines"]);
        let shorter = ["regress", "shop.yaml", "--set", "faults[1].for=40s", "--baselines", "../baselines"];
        let told = release.expect(1, &shorter);
        assert!(told.contains("first difference in second"), "{told}");
        assert!(told.contains("fault2."), "the baseline's figures are shown: {told}");
    }
}

#[test]
fn a_baseline_opens_although_the_objects_of_its_scenario_are_refused_now() {
    THIRD.expect(0, &["regress", "hosts.json", "--baselines", "../baselines"]);
    THIRD.expect(1, &["regress", "lenient.yaml", "--baselines", "../baselines"]);
}

#[test]
fn an_old_profile_is_read() {
    let profile = format!("profile={}", path(&FIRST.path("profile.json")));
    FIRST.expect(0, &["run", "store.json", "--no-output", "--set", &profile]);
}

#[test]
fn an_unfinished_sweep_of_another_build_is_kept_and_not_continued() {
    for release in [FIRST, SECOND] {
        let folder = copied(files(&release.path("sweep")));
        let file = folder.path().join("finished-runs.jsonl");
        let before = fs::read(&file).unwrap();
        let out = path(folder.path());
        let output = release.sim(["sweep", "shop.yaml", "--seeds", "1..=3", "--no-plots", "--quiet", "--out", out]);
        assert_eq!(output.status.code(), Some(1));
        let warning = text(&output.stderr);
        assert!(warning.contains("4 finished runs are from another build of sim"), "{warning}");
        assert!(fs::read(&file).unwrap() == before, "the file is kept");
        let table = fs::read_to_string(folder.path().join("sweep.csv")).unwrap();
        assert_eq!(table.lines().count(), 4);
    }
}

/// The shards of a sweep must all be from one build. Any later build can join them.
#[test]
fn old_shards_are_merged_with_each_other_but_not_with_new_ones() {
    let out = tempfile::tempdir().unwrap();
    SECOND.expect(1, &["merge", "../shards", "--no-plots", "--out", path(out.path())]);
    let now = fs::read_to_string(out.path().join("sweep.csv")).unwrap();
    let then = fs::read_to_string(SECOND.path("shards/sweep.csv")).unwrap();
    assert_eq!(now.lines().count(), then.lines().count());
    for (now, then) in now.lines().zip(then.lines()) {
        assert!(format!("{now},").starts_with(&format!("{then},")), "{now}");
    }
    assert_contains(&json(&out.path().join("summary.json")), &json(&SECOND.path("shards/summary.json")), "summary");

    let new = tempfile::tempdir().unwrap();
    SECOND.sim(["sweep", "shop.yaml", "--seeds", "1..=2", "--shard", "1/2", "--out", path(new.path())]);
    let output = SECOND.sim(["merge", path(new.path()), "../shards/shard-0-of-2"]);
    assert_eq!(output.status.code(), Some(2));
    assert!(text(&output.stderr).contains("is from another build of sim"), "{}", text(&output.stderr));
}

#[test]
fn an_imported_scenario_starts_with_its_pods_and_keeps_what_the_dump_lacked() {
    let pods = SECOND.expect(0, &["get", "../imported/cluster.yaml", "pods", "-A", "-o", "wide", "--at", "10s"]);
    for (pod, node) in [("web-5d8f7c9b6-aaaaa", "node-a"), ("web-5d8f7c9b6-bbbbb", "node-b"), ("db-0", "node-a")] {
        let is_running = |line: &str| [pod, "1/1", "Running", node].iter().all(|word| line.contains(word));
        assert!(pods.lines().any(is_running), "{pod}: {pods}");
    }
    let scale =
        ["whatif", "../imported/cluster.yaml", "--scale", "deployment/shop/web=3", "--seed", "1", "--no-output"];
    THIRD.expect(0, &scale);
    // Only the first dump was imported with `--complete`.
    for (status, cluster) in [(0, "../imported/cluster.yaml"), (4, "../imported/incomplete.json")] {
        SECOND.expect(status, &["whatif", cluster, "--scale", "deployment/shop/web=3", "--seed", "1", "--no-output"]);
    }
}

fn digest_of(facts: &[Entry]) -> String {
    let mut digester = Digester::default();
    for entry in facts {
        let mut bytes = Vec::new();
        digest::write(entry, &mut bytes);
        digester.bytes(&bytes);
    }
    digester.digest().to_string()
}

fn every_value_of_format_3() -> Record {
    report::read(&SECOND.path("runs/every-value/record.bin.zst")).unwrap()
}

/// Digests of recorded runs depend on these bytes.
#[test]
fn the_digest_of_a_fact_never_changes() {
    assert_eq!(digest_of(&every_value::every_fact()), "586fddd1cc42f256221a57d1dd98b56d");
    assert_eq!(digest_of(&every_value_of_format_3().facts), "478ba144a5d890122ff7b58170ffd432");
}

/// The digest covers each value of each fact, also those of the kinds that 0.3.0 and 0.4.0 added.
#[test]
fn the_facts_of_a_stored_cluster_still_have_its_digest() {
    for (release, runs) in [
        (THIRD, ["pools", "groups", "webhooks", "served"]),
        (FOURTH, ["calls", "network", "starved", "certificate"]),
        (SIXTH, ["shop", "imported", "broken-nodes", "served"]),
    ] {
        for run in runs {
            let record = report::read(&release.path(&format!("runs/{run}/record.bin.zst"))).unwrap();
            assert_eq!(digest_of(&record.facts), record.digest.to_string(), "{run}");
        }
    }
}

#[test]
fn an_old_graph_is_read_whole() {
    let printed = FOURTH.expect(0, &["graph", "shop.yaml", "--graph", "corrected-graph.yaml", "--json"]);
    assert_contains(&printed.parse().unwrap(), &json(&FOURTH.path("graph.json")), "graph");
}

#[test]
fn the_baselines_of_the_fourth_and_fifth_releases_hold() {
    for release in [FOURTH, FIFTH] {
        release.expect(0, &["regress", "recreate.yaml", "--baselines", "../baselines"]);
    }
}

#[test]
fn baselines_with_samples_hold_and_show_what_got_worse() {
    assert!(json(&SIXTH.path("baselines/node-loss.json"))["samples"].is_object());
    SIXTH.expect(0, &["regress", "node-loss.yaml", "recreate.yaml", "gpus.json", "--baselines", "../baselines"]);
    let slower = ["regress", "node-loss.yaml", "--set", "behaviours.web.readyAfter=40s", "--baselines", "../baselines"];
    let printed = SIXTH.expect(1, &slower);
    assert!(printed.contains("worse"), "{printed}");
}

/// The stored inputs and folders that no other test opens.
#[test]
fn other_stored_files_still_open() {
    let restart = "whatif shop.yaml --restart deployment/cache --seed 1 --until 2m --no-output";
    let cases = [
        (FIRST, 0, "check shop.yaml store.json gpus.json"),
        (SECOND, 0, "check shop.yaml small.yaml host.yaml cron.yaml stuck.yaml compose k8s"),
        (THIRD, 0, "check pools.json groups.json hosts.json webhooks.json lenient.yaml"),
        (THIRD, 1, "run lenient.yaml --no-output"),
        (THIRD, 0, "view ../runs/pools --no-open --out OUT/pools.html"),
        (THIRD, 0, "view ../runs/served --no-open --out OUT/served.html"),
        (FOURTH, 0, "check calls.json network.json starved.json certificate.json savings.yaml"),
        (FOURTH, 0, "check ../imported/cluster.yaml"),
        (FOURTH, 0, "check shop.yaml --graph graph.yaml"),
        (FOURTH, 1, restart),
        (FOURTH, 0, &format!("{restart} --accept-file accepted.yaml")),
        (FIFTH, 0, "check broken-nodes.yaml recreate.yaml ../shake/1.yaml ../imported/cluster.yaml"),
        (FIFTH, 0, "run worker.yaml --kinds kinds.yaml --no-output"),
        (FIFTH, 0, "get ../runs/broken-nodes deployments --at 30s --json"),
        (FIFTH, 0, "run ../shake/1/scenario.json --no-output"),
        (FIFTH, 0, "view ../check-up --no-open --out OUT/check-up.html"),
        (SIXTH, 0, "view ../check-up --no-open --out OUT/check-up.html"),
        (SIXTH, 0, "view ../runs/advised --no-open --out OUT/advised.html"),
    ];
    for (release, status, command) in cases {
        let out = tempfile::tempdir().unwrap();
        release.expect(status, &Vec::from_iter(command.replace("OUT", path(out.path())).split(' ')));
    }
}

/// A copy of a released folder, with its subfolders.
fn copy_of(folder: &Path) -> tempfile::TempDir {
    let copy = tempfile::tempdir().unwrap();
    assert!(
        std::process::Command::new("cp").arg("-R").arg(folder.join(".")).arg(copy.path()).status().unwrap().success()
    );
    copy
}

#[test]
fn every_released_folder_can_be_written_again_but_keeps_a_foreign_file() {
    let serve = "serve --docker --nodes 1 --paused --no-plots --out OUT -- true";
    let mut cases = vec![
        (SECOND.path("shards"), "sweep recreate.yaml --seeds 1..2 --no-plots --out OUT", "sweep.csv"),
        (SECOND.path("shards"), "sweep recreate.yaml --seeds 1..3 --shard 0/2 --out OUT", "shard-0-of-2/shard.json"),
        (FIFTH.path("check-up"), "whatif web.yaml --out OUT", "fixes/deployment.default.web.yaml"),
        (FIFTH.path("shake"), "shake site --out OUT -- false", "1.yaml"),
        (SIXTH.path("check-up"), "whatif web.yaml --out OUT", "whatif.json"),
    ];
    for (release, runs) in RUNS {
        for run in runs {
            let command =
                if run.contains("served") { serve } else { "run recreate.yaml --until 1s --no-plots --out OUT" };
            cases.push((release.path("runs").join(run), command, "scenario.json"));
        }
    }
    for (folder, command, file) in cases {
        let write = |out: &Path| FIFTH.sim(command.replace("OUT", path(out)).split(' '));
        let output = write(copy_of(&folder).path());
        assert!(matches!(output.status.code(), Some(0 | 1 | 4)), "{folder:?}: {}", text(&output.stderr));
        let copy = copy_of(&folder);
        fs::write(copy.path().join(file), "mine").unwrap();
        assert_eq!(write(copy.path()).status.code(), Some(3), "{folder:?}");
        assert_eq!(fs::read(copy.path().join(file)).unwrap(), b"mine");
    }
}

/// The edited table still has our columns, so only `.sim-files` shows that it has changed.
#[test]
fn a_released_list_of_written_files_protects_an_edited_table() {
    for (has_list, status) in [(true, 3), (false, 0)] {
        let copy = copy_of(&SIXTH.path("runs/advised"));
        let table = copy.path().join("pods.csv");
        let rows = fs::read_to_string(&table).unwrap();
        fs::write(&table, rows.replace("web", "api")).unwrap();
        if !has_list {
            fs::remove_file(copy.path().join(".sim-files")).unwrap();
        }
        SIXTH.expect(status, &["run", "small.yaml", "--no-plots", "--out", path(copy.path())]);
    }
}

#[test]
fn a_record_of_format_2_keeps_every_value() {
    let read = report::read(&FIRST.path("runs/every-value/record.bin.zst")).unwrap();
    assert_eq!(read, every_value::every_value());
}

#[test]
fn a_record_of_format_3_keeps_every_value() {
    for name in ["record", "record-2", "record-3"] {
        let read = report::read(&SECOND.path(&format!("runs/every-value/{name}.bin.zst"))).unwrap();
        // A digest is too large for `serde_json::to_value`.
        let now = serde_json::from_str(&serde_json::to_string(&read).unwrap()).unwrap();
        assert_contains(&now, &json(&SECOND.path(&format!("runs/every-value/{name}.json"))), name);
    }
}

#[test]
fn a_record_that_is_saved_today_keeps_every_value() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("record.bin.zst");
    for record in [every_value::every_value(), every_value_of_format_3()] {
        report::save(&record, &file).unwrap();
        assert_eq!(report::read(&file).unwrap(), record);
    }
}
