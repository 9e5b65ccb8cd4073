//! The output and files of runs, for the small scenarios in `tests/output`: names and descriptions
//! stay text, and summaries and stories name the problem.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use clustersim_analysis::origin::Origin;
use clustersim_report::folder::{MARKER, Reserved};
use clustersim_report::{Report, story, text, write_all};
use clustersim_simulator::engine::record::Record;

use crate::program::{SIM, isolated, sim};
use crate::runs::{self, simulate_plan};

fn file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/output").join(format!("{name}.json"))
}

fn record_of(name: &str) -> Record {
    simulate_plan(runs::load(file(name).to_str().unwrap(), &[]).plan)
}

fn summary(record: &Record) -> String {
    text::summary(&Report::new(record), false)
}

fn explained(record: &Record, object: &str) -> String {
    story::explain(record, object, "default", None).unwrap().text()
}

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "no {part:?} in\n{text}");
}

/// A name, a description and an image in this scenario have escape sequences, line ends and
/// formulas.
#[test]
fn text_from_a_scenario_stays_text_on_terminals_and_in_spreadsheets() {
    let record = record_of("escape");
    let stories = ["svc/web", "deploy/web", "pod/*", "node/worker-1"].map(|object| explained(&record, object));
    let printed = [summary(&record), stories.concat()].concat();
    assert!(!printed.chars().any(|letter| letter.is_control() && letter != '\n'), "{printed:?}");
    assert_has(&printed, "=1+1 | a,b | \\u001b[2Jcleared | \\u001b]0;title\\u0007 | line\\nbreak\n");

    let folder = tempfile::tempdir().unwrap();
    write_all(&record, "{}", folder.path(), false).unwrap();
    let mut cells = 0;
    for entry in std::fs::read_dir(folder.path()).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_none_or(|extension| extension != "csv") {
            continue;
        }
        for row in csv::Reader::from_path(&path).unwrap().records() {
            for cell in &row.unwrap() {
                cells += 1;
                let is_formula = cell.starts_with(['=', '+', '-', '@']) && cell.parse::<f64>().is_err();
                assert!(!is_formula && !cell.contains(char::is_control), "{}: {cell:?}", path.display());
            }
        }
    }
    assert!(cells > 1000, "{cells}");
}

#[test]
fn text_from_a_scenario_stays_text_in_the_output_of_every_verb() {
    let folder = tempfile::tempdir().unwrap();
    let scenario = file("escape");
    let scenario = scenario.to_str().unwrap();
    std::fs::copy(scenario, folder.path().join("copy.json")).unwrap();
    let commands: [&[&str]; 4] = [
        &["sweep", scenario, "--seeds", "0..2", "--no-plots"],
        &["compare", scenario, "copy.json", "--no-output"],
        &["plan", scenario, "--most", "1"],
        &["minimize", scenario, "-o", "small.json"],
    ];
    for arguments in commands {
        let output = sim(folder.path(), arguments);
        let printed = String::from_utf8(output.stdout).unwrap();
        assert_has(&printed, "=1+1 | a,b | \\u001b[2Jcleared | \\u001b]0;title\\u0007 | line\\nbreak");
    }
}

#[test]
fn workloads_that_never_had_their_pods_are_reported_for_any_number_of_them() {
    let told = summary(&record_of("pending"));
    assert_has(
        &told,
        "3 workloads never had all their pods available: default/lost-1, default/lost-2 and default/lost-3",
    );
    assert_has(&told, "1 of 4 workloads have all their 2 pods available");
}

#[test]
fn pods_that_outlive_their_workload_are_not_counted_below_zero() {
    let record = record_of("orphan-rs");
    assert_has(&explained(&record, "rs/lone"), "was removed permanently");
    for entry in &record.facts {
        let what = entry.fact.what.to_string();
        assert!(!what.contains("1844674407370955"), "{}: {what}", entry.fact.subject);
    }
}

#[test]
fn an_unfinished_drain_is_reported_with_the_pod_and_the_budget_that_hold_it_up() {
    let record = record_of("drain-that-waits");
    let budget = " waits for the PodDisruptionBudget default/gate (minAvailable 1 of 1)\n";
    for text in [summary(&record), explained(&record, "node/worker-1")] {
        assert_has(&text, "drain worker-1 had not finished: gate-");
        assert_has(&text, budget);
    }
    // The story also has the moment in which the eviction was refused.
    assert_has(&explained(&record, "node/worker-1"), "drain worker-1: eviction refused (will retry after 5s)");
}

/// Clients get no answer for 40 s, while the control plane believes for most of that time that the
/// pod is available.
#[test]
fn the_recovery_table_says_that_its_figures_are_those_of_the_control_plane() {
    let told = summary(&record_of("downtime-of-a-reboot"));
    assert_has(&told, "seen by the control plane");
    assert_has(&told, "by clients");
    assert_has(&told, " timed out");
    assert_has(&told, "Cause: ");
    assert_has(&told, " failed from ");
}

/// Pods that end during the drain still get requests until all proxies know. After the power loss,
/// requests to the pods of that node get no answer.
#[test]
fn failed_requests_belong_to_the_step_or_fault_behind_them() {
    let record = record_of("drain-under-traffic");
    let report = Report::new(&record);
    let all: u64 =
        report.model.traffic[0].buckets.iter().map(|bucket| u64::from(bucket.sent) - u64::from(bucket.ok)).sum();
    let of = |origin: Origin| {
        report.losses().iter().filter(|row| row.origin == origin).map(|row| row.failed_requests()).sum::<u64>()
    };
    let drain = report.model.steps.iter().find(|step| step.description == "drain worker-1").unwrap();
    let (by_drain, by_fault) = (of(Origin::Step(drain.number)), of(Origin::Fault(0)));
    assert!(by_drain > 0 && by_fault > 0, "{by_drain} of the drain, {by_fault} of the power loss");
    assert_eq!(by_drain + by_fault, all, "no other request failed");
    let text = summary(&record);
    assert_has(&text, " failed because of the step \"drain worker-1\", ");
    assert_has(&text, " failed because of power loss of worker-2, from 180 s to ");
    assert_has(&text, "\n  fault or step ");
}

#[test]
fn a_sweep_counts_the_failed_requests_of_each_step_and_fault() {
    let folder = tempfile::tempdir().unwrap();
    let scenario = file("drain-under-traffic");
    let sim = |arguments: &[&str]| sim(folder.path(), arguments);
    let scenario = scenario.to_str().unwrap();
    let output = sim(&["sweep", scenario, "--seeds", "1..=2", "--figure", "failedRequests", "--out", "here", "-v"]);
    assert_eq!(output.status.code(), Some(1));
    let text = String::from_utf8(output.stdout).unwrap();
    assert_has(&text, "\n  all.default/web.failed_requests ");
    assert_has(&text, ".default/web.failed_requests ");
    let table = std::fs::read_to_string(folder.path().join("here/sweep.csv")).unwrap();
    let mut rows = csv::Reader::from_reader(table.as_bytes());
    let header = rows.headers().unwrap().clone();
    let column = |name: &str| header.iter().position(|column| column.ends_with(name)).unwrap();
    let (whole, fault) = (column("all.default/web.failed_requests"), column("fault1.default/web.failed_requests"));
    for row in rows.records() {
        let row = row.unwrap();
        let sum: u64 = {
            let parts = header.iter().zip(&row).skip(whole + 1).filter(|(name, _)| name.ends_with(".failed_requests"));
            parts.map(|(_, cell)| cell.parse::<u64>().unwrap()).sum()
        };
        assert_eq!(sum, row[whole].parse::<u64>().unwrap(), "{table}");
        assert!(row[fault].parse::<u64>().unwrap() > 0, "{table}");
    }
    assert!(std::fs::read(folder.path().join("here/figure.png")).unwrap().starts_with(b"\x89PNG"));

    let output = sim(&["sweep", scenario, "--seeds", "1..=2", "--figure", "readyAgian"]);
    assert_eq!(output.status.code(), Some(2));
    assert_has(std::str::from_utf8(&output.stderr).unwrap(), "did you mean \"readyAgain\"?");
}

#[test]
fn a_pod_is_not_ready_because_its_kubelet_restarted() {
    let story = explained(&record_of("kubelet-restart-cause"), "pod/one");
    let after: Vec<&str> =
        story.lines().skip_while(|line| !line.contains("was no longer ready")).map(str::trim).collect();
    assert_eq!(after[1], "because the kubelet of worker-1 was up since 122.0 s", "{story}");
    assert_eq!(after.iter().filter(|line| line.contains("was ready since")).count(), 0, "{story}");
}

fn run(folder: &Path) -> Output {
    let scenario = file("kubelet-restart-cause");
    let mut command = Command::new(SIM);
    command.arg("run").arg(scenario).args(["--no-plots", "--quiet", "--out"]).arg(folder).output().unwrap()
}

#[test]
fn a_folder_takes_the_files_of_one_run_at_a_time() {
    let parent = tempfile::tempdir().unwrap();
    let folder = parent.path().join("out");
    let other = Reserved::new(&folder, &[]).unwrap();
    let refused = run(&folder);
    assert_eq!(refused.status.code(), Some(3));
    assert_has(std::str::from_utf8(&refused.stderr).unwrap(), "another command is writing to it");
    // An interrupted run leaves its mark, and the next one replaces it.
    drop(other);
    assert!(folder.join(MARKER).exists());
    assert_eq!(run(&folder).status.code(), Some(0));
    assert!(!folder.join(MARKER).exists() && folder.join("summary.json").exists());
}

#[test]
fn the_summary_names_each_problem_with_its_reason() {
    let record = record_of("problems");
    let told = summary(&record);
    for part in [
        "rollout of default/shop not finished: 1 of 3 pods updated; shop-",
        " in ImagePullBackOff: image shop:2 not found\n",
        "default/big never had all its pods available (0 of 2 at most): 2 pods Pending: ",
        "Insufficient cpu on 2 nodes",
        " in CrashLoopBackOff: OOMKilled at its limit of 256Mi, 8 OOM kills, ",
        "default/crashing: 0 of 1 pods available at the end: crashing-",
        " in CrashLoopBackOff: exit code 1, 6 restarts\n",
        "default/migrate failed: BackoffLimitExceeded after 2 attempts, the last exit code was 3\n",
        "autoscaler default/shop cannot act: ",
        "drain worker-2 failed: cannot delete Pods that declare no controller (use --force to override): default/tool\n",
        "drain worker-2 deleted 1 pod that nothing creates again: default/tool\n",
        "✓ by 1m40s: the roll-out of shop is complete\n",
        "✓ by 5m: the roll-out of shop goes on\n",
        "✗ at the end: the roll-out of shop is complete: 1 of 3 pods updated at 480.000 s\n",
    ] {
        assert_has(&told, part);
    }
    let json: serde_json::Value = serde_json::from_str(&report_json(&record)).unwrap();
    assert_eq!(json["unfinished_rollouts"][0]["workload"], "default/shop");
    assert_eq!(json["jobs"]["failed"][0]["exit_code"], 3);
    let leaky = json["restarts"].as_array().unwrap().iter().find(|it| it["workload"] == "default/leaky").unwrap();
    assert_eq!(leaky["memory_limit"], "256Mi");
}

fn report_json(record: &Record) -> String {
    clustersim_report::summary::json::json(&Report::new(record))
}

#[test]
fn a_window_has_the_rows_of_its_time_and_large_tables_can_be_left_out() {
    use clustersim_report::{Report, Selection};

    let folder = tempfile::tempdir().unwrap();
    let record = crate::runs::shipped("node-failure", 1);
    let selection = Selection { plots: false, large_tables: false, parquet: false };
    clustersim_report::write_run(&Report::new(&record), "{}", folder.path(), selection).unwrap();
    let read = |name: &str| std::fs::read_to_string(folder.path().join(name));
    assert!(read("pods.csv").is_err() && read("events.csv").is_err());

    let window = |text| {
        isolated(folder.path().to_str().unwrap(), &["report", ".", "--window", text]).output().unwrap().status.code()
    };
    assert_eq!(["2m..3m", "3m..2m", "1h..2h"].map(window), [Some(0), Some(2), Some(2)]);
    let inside = |line: &&str| line.split(',').next().unwrap().parse().map_or(true, |at| (120.0..=180.0).contains(&at));
    for table in ["traffic.csv", "etcd.csv", "placement.csv"] {
        let (whole, part) = (read(table).unwrap(), read(&format!("window-2m-3m/{table}")).unwrap());
        assert!(part.len() < whole.len() && part.lines().eq(whole.lines().filter(inside)), "{table}");
    }
    // The two successors come later.
    assert_eq!(read("window-2m-3m/pods.csv").unwrap().lines().count(), 1 + 10);
}
