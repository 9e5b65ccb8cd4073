//! `sim regress` and `sim compare` report the differences of two runs: first the expectations and
//! figures, then the first different second with its causes.

use std::fs;
use std::path::Path;

use clustersim_tools::regress;
use serde_json::{Value, json};

use crate::program::{sim, text};

/// A change that baselines must catch: how long after its last heartbeat a node counts as lost. The
/// default is 50 s.
const PLANTED: &str = "cluster.timings.controllerManager.nodeMonitorGracePeriod=40s";

const FEW_SEEDS: &str = "--seeds=1..11";

/// Runs `sim` and returns its exit status and standard output.
fn seen(arguments: &[&str], folder: &Path) -> (Option<i32>, String) {
    let output = sim(folder, arguments);
    (output.status.code(), text(&output.stdout).to_owned())
}

/// Records a baseline of `node-failure`, with its digest.
fn bless(folder: &Path) {
    let (status, told) = seen(&["regress", "node-failure", "--baselines", "base", "--bless", "--digest"], folder);
    assert_eq!(status, Some(0), "{told}");
    assert!(told.contains("recorded"), "{told}");
}

/// Changes the baseline's file.
fn edit(folder: &Path, change: impl FnOnce(&mut Value)) {
    let file = folder.join("base/node-failure.json");
    let mut baseline: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    change(&mut baseline);
    fs::write(&file, serde_json::to_string_pretty(&baseline).unwrap()).unwrap();
}

const CHECK: [&str; 4] = ["regress", "node-failure", "--baselines", "base"];

#[test]
fn a_changed_result_is_reported_with_the_first_different_second_and_its_causes() {
    let folder = tempfile::tempdir().unwrap();
    bless(folder.path());
    assert_eq!(seen(&CHECK, folder.path()).0, Some(0));
    let (status, told) = seen(&[&CHECK[..], &["--set", PLANTED]].concat(), folder.path());
    assert_eq!(status, Some(1), "{told}");
    golden("planted.txt", &told);
    // First the expectations, then the figures, then the second, with a chain of causes back to the
    // fault.
    let place = |words: &str| told.find(words).unwrap_or_else(|| panic!("no {words:?} in\n{told}"));
    assert!(place("expectation \"the node counts as Ready") < place("fault1.default/web.unavailable_seconds"));
    assert!(place("fault1.default/web.unavailable_seconds") < place("fault1.detected_after"));
    assert!(place("fault1.detected_after") < place("first difference in second "));
    assert!(place("first difference in second ") < place("because of a fault: power loss of worker-3, at 120.0 s"));
    // The last heartbeat came up to ten seconds before the power loss, and the node counts as lost
    // 40 s after it instead of 50 s.
    let second = second(&told, "first difference in second ");
    assert!((149..=161).contains(&second), "{second}");
}

/// The number that follows these words.
fn second(told: &str, words: &str) -> u64 {
    let (_, rest) = told.split_once(words).unwrap_or_else(|| panic!("no {words:?} in\n{told}"));
    rest.split(' ').next().unwrap().parse().unwrap()
}

#[test]
fn a_baseline_is_small_and_recorded_again_has_the_same_bytes() {
    let (one, two) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    bless(one.path());
    bless(two.path());
    for file in ["node-failure.json", "node-failure.facts.zst"] {
        let (first, second) = (
            fs::read(one.path().join("base").join(file)).unwrap(),
            fs::read(two.path().join("base").join(file)).unwrap(),
        );
        assert!(first == second, "{file}");
        assert!(first.len() < 50_000, "{file} has {} bytes", first.len());
    }
}

#[test]
fn differences_within_the_tolerances_pass_and_blessing_keeps_the_tolerances() {
    let folder = tempfile::tempdir().unwrap();
    // The planted change breaks some expectations, so leave them out.
    let mut scenario: Value = serde_json::from_str(include_str!("../../scenarios/node-failure.json")).unwrap();
    scenario["expectations"] = json!([]);
    fs::write(folder.path().join("mine.json"), scenario.to_string()).unwrap();
    let bless = |folder: &Path| {
        assert_eq!(seen(&["regress", "mine.json", "--baselines", "base", "--bless", FEW_SEEDS], folder).0, Some(0))
    };
    bless(folder.path());
    let planted = ["regress", "mine.json", "--baselines", "base", "--set", PLANTED];
    edit(folder.path(), |baseline| {
        baseline["digest"] = json!("ignore");
        baseline["tolerance"] = json!({
            "fault1.*": 10.1, "traffic.*": 50, "counts.*": "10%", "*.longest_incident_seconds": 10.1, "*.availability": 2,
        });
    });
    let (status, told) = seen(&planted, folder.path());
    assert_eq!(status, Some(0), "{told}");
    // A single figure beyond its tolerance fails.
    edit(folder.path(), |baseline| baseline["tolerance"]["fault1.detected_after"] = json!(9));
    let (status, told) = seen(&planted, folder.path());
    assert_eq!(status, Some(1));
    assert!(told.contains("better in power loss of worker-3: detected ("), "{told}");
    let kept = |folder: &Path| -> Value {
        serde_json::from_slice(&fs::read(folder.join("base/node-failure.json")).unwrap()).unwrap()
    };
    bless(folder.path());
    let baseline = kept(folder.path());
    assert_eq!(baseline["tolerance"]["fault1.detected_after"], json!(9));
    assert_eq!(baseline["digest"], json!("ignore"));
}

#[test]
fn a_new_baseline_ignores_the_digest_and_still_explains_differences() {
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(seen(&[&CHECK[..], &["--bless", FEW_SEEDS]].concat(), folder.path()).0, Some(0));
    let file = folder.path().join("base/node-failure.json");
    let baseline: Value = serde_json::from_slice(&fs::read(file).unwrap()).unwrap();
    assert_eq!(baseline["digest"], json!("ignore"));
    assert_eq!(baseline["tolerance"]["counts.revisions"], json!("10%"));
    // One more ConfigMap changes revisions and the digest, but nothing that matters.
    let object = r#"workload[2]={"manifest":{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"more"}}}"#;
    let (status, told) = seen(&[&CHECK[..], &["--set", object]].concat(), folder.path());
    assert_eq!(status, Some(0), "{told}");
    let (status, told) = seen(&[&CHECK[..], &["--set", PLANTED, "--verbose"]].concat(), folder.path());
    assert_eq!(status, Some(1), "{told}");
    assert!(told.contains("first difference in second") && !told.contains("digest"), "{told}");
}

#[test]
fn shipped_baselines_have_a_digest_so_that_each_change_is_noticed() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/baselines");
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_some_and(|kind| kind == "json") {
            let baseline: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
            assert_ne!(baseline["digest"], json!("ignore"), "{}: record it with --digest", path.display());
        }
    }
}

#[test]
fn a_folder_may_hold_manifests_beside_its_scenarios() {
    let folder = tempfile::tempdir().unwrap();
    let mine = folder.path().join("mine");
    fs::create_dir(&mine).unwrap();
    let manifest =
        "apiVersion: v1\nkind: Pod\nmetadata: { name: tool }\nspec: { containers: [{ name: c, image: 'i:1' }] }\n";
    fs::write(mine.join("tool.yaml"), manifest).unwrap();
    fs::write(mine.join("values.yaml"), "replicas: 3\n").unwrap();
    let scenario =
        "version: 1\nname: tool\nduration: 1m\ncluster: { nodes: [{ count: 1 }] }\nworkload: [{ file: tool.yaml }]\n";
    fs::write(mine.join("one.yaml"), scenario).unwrap();
    let (status, told) = seen(&["regress", "mine", "--baselines", "base", "--bless"], folder.path());
    assert!(status == Some(0) && told.contains("1 recorded"), "{told}");
    // A scenario with an error is not skipped.
    fs::write(mine.join("two.yaml"), "version: 1\nname: two\nduration: 1m\nclutser: {}\n").unwrap();
    assert_eq!(seen(&["regress", "mine", "--baselines", "base"], folder.path()).0, Some(2));
}

#[test]
fn without_recorded_facts_the_first_difference_is_narrowed_to_one_second() {
    let folder = tempfile::tempdir().unwrap();
    bless(folder.path());
    fs::remove_file(folder.path().join("base/node-failure.facts.zst")).unwrap();
    let (status, told) = seen(&[&CHECK[..], &["--set", PLANTED]].concat(), folder.path());
    assert_eq!(status, Some(1));
    let (from, to) = (second(&told, "the first difference is between "), second(&told, " s and "));
    assert!(to == from + 1 && (149..=161).contains(&from), "{told}");
    assert!(told.contains("worker-3 became Ready=Unknown"), "{told}");
}

#[test]
fn a_missing_baseline_fails_with_the_command_that_records_it() {
    let folder = tempfile::tempdir().unwrap();
    let (status, told) = seen(&CHECK, folder.path());
    assert_eq!(status, Some(1));
    assert!(
        told.contains("there is no baseline") && told.contains("sim regress node-failure --baselines base --bless"),
        "{told}"
    );
}

#[test]
fn a_scenario_without_a_baseline_is_not_simulated() {
    let folder = tempfile::tempdir().unwrap();
    let cases = regress::cases(&["node-failure".to_owned()], folder.path(), &[]).unwrap();
    let checks =
        regress::run(&cases, folder.path(), None, 1, &|case, _| panic!("{} was simulated", case.name)).unwrap();
    assert!(matches!(checks[..], [regress::Check::Missing]));
}

#[test]
fn outside_a_clone_all_shipped_scenarios_fail_for_lack_of_baselines() {
    let folder = tempfile::tempdir().unwrap();
    let output = sim(folder.path(), &["regress", "--junit", "regress.xml"]);
    assert_eq!(output.status.code(), Some(1));
    assert!(text(&output.stderr).starts_with("warning: --baselines: there is no folder tests/baselines"));
    let xml = fs::read_to_string(folder.path().join("regress.xml")).unwrap();
    assert_eq!(xml.matches("message=\"there is no baseline\"").count(), clustersim_scenario::shipped().len(), "{xml}");
}

#[test]
fn results_are_written_as_junit_xml() {
    let folder = tempfile::tempdir().unwrap();
    bless(folder.path());
    let fails = [&CHECK[..], &["--set", PLANTED, "--junit", "regress.xml"]].concat();
    assert_eq!(seen(&fails, folder.path()).0, Some(1));
    let xml = fs::read_to_string(folder.path().join("regress.xml")).unwrap();
    for words in
        ["failures=\"1\"", "<testcase name=\"node-failure\"", "differs from its baseline in", "power loss of worker-3"]
    {
        assert!(xml.contains(words), "{words}: {xml}");
    }
    assert_eq!(seen(&[&CHECK[..], &["--junit", "regress.xml"]].concat(), folder.path()).0, Some(0));
    assert!(fs::read_to_string(folder.path().join("regress.xml")).unwrap().contains("failures=\"0\""));
}

#[test]
fn invalid_baselines_and_arguments_are_rejected() {
    let folder = tempfile::tempdir().unwrap();
    bless(folder.path());
    type Edit = fn(&mut Value);
    let wrong: [(Edit, &str); 4] = [
        (|baseline| baseline["format"] = json!(7), "baseline format 7 is unknown"),
        (|baseline| baseline["name"] = json!("other"), "it is the baseline of \"other\""),
        (|baseline| baseline["tolerance"] = json!({ "fault1.*": "much" }), "is not a tolerance"),
        (|baseline| baseline["tolerance"] = json!({ "fault9.*": 1 }), "no figure has this name"),
    ];
    let file = folder.path().join("base/node-failure.json");
    let right = fs::read(&file).unwrap();
    for (change, words) in wrong {
        edit(folder.path(), change);
        let output = sim(folder.path(), &CHECK);
        assert_eq!(output.status.code(), Some(2));
        assert!(text(&output.stderr).contains(words), "{}", text(&output.stderr));
        fs::write(&file, &right).unwrap();
    }
    for (arguments, words) in [
        (vec!["regress", "nothing-such"], "no shipped scenario of this name"),
        (vec!["regress", "base/empty"], "the folder has no scenarios"),
        (vec!["regress", "node-failure", "node-failure"], "both would have the same baseline"),
        (vec!["regress", "--bless", "--set", "duration=1m"], "cannot be used with"),
    ] {
        fs::create_dir_all(folder.path().join("base/empty")).unwrap();
        let output = sim(folder.path(), &arguments);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}");
        assert!(text(&output.stderr).contains(words), "{}", text(&output.stderr));
    }
}

#[test]
fn compare_reports_the_differences_of_two_runs() {
    let folder = tempfile::tempdir().unwrap();
    let run = |name: &str, more: &[&str]| {
        let output =
            sim(folder.path(), &[&["run", "node-failure", "--no-plots", "--quiet", "--out", name][..], more].concat());
        assert!(output.status.code().is_some_and(|code| code < 2), "{}", text(&output.stderr));
    };
    run("one", &[]);
    run("two", &["--set", PLANTED]);
    let (status, told) = seen(&["compare", "one", "two", "--out", "both"], folder.path());
    assert_eq!(status, Some(1));
    golden("compared.txt", &told);
    let table = fs::read_to_string(folder.path().join("both/compare.csv")).unwrap();
    assert!(table.starts_with("figure,unit,a,b,difference\nfault1.detected_after,seconds,"), "{table}");
    assert!(fs::read(folder.path().join("both/compare.png")).unwrap().starts_with(b"\x89PNG"));

    // A run's folder and a new run of its scenario.
    let (status, told) = seen(&["compare", "one", "node-failure", "--no-output"], folder.path());
    assert_eq!(status, Some(0), "{told}");
    assert!(told.contains("the same, event by event"), "{told}");
    for (arguments, words) in [
        (["compare", "one", "one"], "expected two different runs"),
        (["compare", "one", "both"], "record.bin.zst: can't be read"),
        (["compare", "one", "nothing-such"], "no shipped scenario of this name"),
    ] {
        let output = sim(folder.path(), &arguments);
        assert_eq!(output.status.code(), Some(2));
        assert!(text(&output.stderr).contains(words), "{}", text(&output.stderr));
    }
}

#[test]
fn a_baseline_with_the_former_descriptions_of_a_shipped_scenario_holds() {
    let folder = tempfile::tempdir().unwrap();
    let mut scenario = fs::read_to_string("scenarios/node-failure.json").unwrap();
    let all: String = clustersim_scenario::shipped().iter().map(|shipped| shipped.text).collect();
    for line in fs::read_to_string("scenarios/reworded.txt").unwrap().lines().filter(|line| !line.starts_with('#')) {
        let (present, former) = line.split_once(" <- ").unwrap();
        assert!(all.contains(&format!("\"{present}\"")), "no shipped scenario has: {present}");
        scenario = scenario.replace(&format!("\"{present}\""), &format!("\"{former}\""));
    }
    assert!(scenario.contains("40 to 57 s"));
    fs::write(folder.path().join("old.json"), scenario).unwrap();
    assert_eq!(seen(&["regress", "old.json", "--bless", FEW_SEEDS], folder.path()).0, Some(0));
    let (status, told) = seen(&["regress", "node-failure"], folder.path());
    assert_eq!(status, Some(0), "{told}");
    for runs in [["old.json", "node-failure"], ["node-failure", "old.json"]] {
        let (_, told) = seen(&["compare", runs[0], runs[1], "--no-output"], folder.path());
        assert_eq!((told.matches("✓ ✓").count(), told.matches('✓').count()), (7, 14), "{told}");
    }
}

/// Compares a text with a file in `tests/regress/`. `UPDATE_GOLDENS=1` rewrites the file.
#[expect(clippy::disallowed_methods, reason = "UPDATE_GOLDENS rewrites the expected output")]
fn golden(name: &str, is: &str) {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/regress").join(name);
    if std::env::var_os("UPDATE_GOLDENS").is_some() {
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(&file, is).unwrap();
    }
    let wanted = fs::read_to_string(&file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    assert!(wanted == is, "{}: if this output is right, run again with UPDATE_GOLDENS=1:\n{is}", file.display());
}

#[test]
fn a_slower_recovery_from_a_step_is_found_without_the_digest() {
    let folder = tempfile::tempdir().unwrap();
    let regress = |more: &str| seen(&["regress", "drain", "--baselines=base", "--verbose", more], folder.path());
    assert_eq!(seen(&["regress", "drain", "--baselines=base", "--bless", FEW_SEEDS], folder.path()).0, Some(0));
    assert_eq!(regress("--quiet").0, Some(0));
    let (status, told) = regress(r#"--set=behaviours={"web":{"readyAfter":{"constant":"15s"}}}"#);
    assert!(status == Some(1) && told.contains(".default/web.ready_again_after"), "{told}");
}
