//! `sim run --advise`. Each file in `tests/advice/incidents` is a small incident, whose comments
//! `# advice WORDS` name the changes that must be found. `|` separates equally good ones.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use clustersim_analysis::mechanisms::{Mechanism, MechanismKind};
use clustersim_base::text::quoted;
use clustersim_report::Report;
use clustersim_scenario::Loaded;
use clustersim_simulator::engine::record::Record;
use clustersim_tools::advise::{self, Measures};
use clustersim_whatif::advice::site::Site;
use clustersim_whatif::advice::suspects::{Sign, Suspects};
use clustersim_whatif::advice::table::{self, Knob};
use serde_json::Value;

use crate::program::{SIM, complaints, printed, sim, status};
use crate::runs::{self, for_each, simulate_plan};

const TABLE: &str = include_str!("../../src/whatif/advice/table.yaml");

fn incident(name: &str) -> String {
    format!("tests/advice/incidents/{name}.yaml")
}

/// The field `advice` of the summary. A shell reads the arguments.
fn advice(arguments: &str) -> Value {
    let command = format!("{} run {arguments} --advise --no-output --json", quoted(SIM));
    let output = Command::new("sh").args(["-c", &command]).output().unwrap();
    assert!(status(&output) <= 1, "{command}: {}", complaints(&output));
    serde_json::from_str::<Value>(printed(&output)).unwrap()["advice"].take()
}

fn remedies(advice: &Value) -> impl Iterator<Item = &Value> {
    advice["remedies"].as_array().unwrap().iter()
}

/// The comments of an incident that no remedy answers.
fn missed(file: &str, options: &str) -> String {
    let found = advice(&format!("{file} {options}"));
    let changes = Vec::from_iter(remedies(&found).map(|it| it["change"].as_str().unwrap()));
    let text = fs::read_to_string(file).unwrap();
    let wanted = Vec::from_iter(text.lines().filter_map(|line| line.strip_prefix("# advice ")));
    assert!(!wanted.is_empty(), "{file} checks nothing");
    let is_missed = |line: &&&str| !line.split('|').any(|words| changes.iter().any(|it| it.contains(words)));
    wanted.iter().filter(is_missed).map(|line| format!("{file}: no {line} in {changes:#?}\n")).collect()
}

#[test]
fn the_fix_of_an_incident_is_among_the_first_changes_that_are_tried() {
    let names = ["always-pull", "job-deadline", "recreate"];
    assert_eq!(for_each(&names, |name| missed(&incident(name), "--advise-runs 20")).concat(), "");
}

#[test]
#[ignore = "answers: takes a minute"]
fn the_fix_of_every_incident_is_found() {
    let mut files: Vec<PathBuf> =
        fs::read_dir("tests/advice/incidents").unwrap().map(|it| it.unwrap().path()).collect();
    files.sort();
    assert_eq!(for_each(&files, |file| missed(file.to_str().unwrap(), "")).concat(), "");
}

/// Runs the program, and returns its summary, its record, and the harm in that record. A shell
/// reads the arguments.
fn measured(arguments: &str, base: Option<&Measures>) -> (String, Record, Measures) {
    let folder = tempfile::tempdir().unwrap();
    let command = format!("{} run {arguments} --no-plots --out {}", quoted(SIM), folder.path().display());
    let output = Command::new("sh").args(["-c", &command]).output().unwrap();
    assert!(status(&output) <= 1, "{command}: {}", complaints(&output));
    let record = clustersim_report::read(&folder.path().join("record.bin.zst")).unwrap();
    let measures = Measures::new(&Report::new(&record), base);
    (printed(&output).to_owned(), record, measures)
}

/// Runs the input again with the first `--set` line of its summary that keeps the step. Both runs
/// must have the promised figures.
fn assert_repeats(input: &str, place: &str) {
    let (summary, record, before) = measured(&format!("{input} --advise --advise-runs 20"), None);
    let all = Vec::from_iter(summary.lines().filter(|line| line.starts_with("    --set ")));
    let number = usize::from(all.first().is_some_and(|flags| flags.contains("'steps[0]=null'")));
    let flags = all.get(number).expect(&summary);
    assert!(flags.contains(place), "{flags}");
    let (_, _, after) = measured(&format!("{input} {flags}"), Some(&before));
    let promises = &record.advice.unwrap().remedies[number].better;
    assert!(!promises.is_empty(), "{summary}");
    for promised in promises {
        let key = (clustersim_analysis::metrics::HarmKind::named(&promised.kind).unwrap(), promised.subject.clone());
        let [before, after] = [&before, &after].map(|run| run.all.get(&key).map_or(0.0, |it| it.amount.value));
        assert_eq!([before, after], [promised.before.value, promised.after.value], "{key:?}");
        assert!(after < before, "{key:?}");
    }
}

#[test]
fn the_printed_settings_repeat_a_change_of_a_step_and_of_a_patch() {
    assert_repeats(&incident("lower-memory-limit"), "steps[0].apply[deployment/api]");
    assert_repeats(&incident("patched-selector"), "steps[0].patch.fields");
}

#[test]
fn the_printed_settings_repeat_a_change_of_plain_manifests() {
    let usage = "--set behaviours.web.cpu.constant=100m";
    assert_repeats(
        &format!("tests/advice/too-large.yaml --nodes 1 --until 2m {usage}"),
        "workload[deployment/shop/web]",
    );
}

#[test]
fn the_printed_settings_repeat_a_change_of_an_imported_object() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("cluster.yaml").display().to_string();
    assert_eq!(status(&sim(".", &["import", "tests/whatif/cases/env-cluster.yaml", "-o", &file])), 0);
    let recreate = r#"--set 'imported.objects[deployment/shop/web].spec.strategy={"type":"Recreate"}'"#;
    let restart = r#"--set 'steps[+]={"at":"1m","restart":{"workload":"shop/web"}}'"#;
    assert_repeats(&format!("{file} --until 3m {recreate} {restart}"), "imported.objects[deployment/");
    for (setting, expected) in [
        ("imported.objects[deployment/wbe].spec.replicas=2", "did you mean"),
        ("imported.objects[deployment/web].spec.replicsa=2", "did you mean \"replicas\""),
    ] {
        let output = sim(".", &["check", &file, "--set", setting]);
        assert!(status(&output) == 2 && complaints(&output).contains(expected), "{}", complaints(&output));
    }
}

#[test]
fn a_control_plane_that_notices_nothing_is_no_remedy() {
    // The pod counts as ready until the end, but its node is off.
    let blind = "--set cluster.timings.controllerManager.nodeMonitorGracePeriod=1h --advise-runs 12";
    let found = advice(&format!("{} --until 3m {blind}", incident("stateful-lost-node")));
    let down = found["harms"].as_array().unwrap().iter().find(|it| it["kind"] == "missing_pod_seconds");
    assert_eq!(down.map(|it| &it["value"]), Some(&120.0.into()), "{found:#}");
}

#[test]
fn the_summary_says_if_nothing_was_harmed_or_nothing_helped() {
    let run = |more: &[&str]| sim(".", &[&["run", &incident("recreate"), "--advise", "--no-output"], more].concat());
    assert!(printed(&run(&["--set", "steps=[]"])).contains("\nNo harm found, so no change was tried.\n"));
    let missing =
        run(&["--set", r#"cluster.images.list["app:1"].missing=true"#, "--until", "80s", "--advise-runs", "12"]);
    let text = printed(&missing);
    assert!(text.contains("Nothing helped") && text.contains("The budget of 12 runs left no room"), "{text}");
    let docker = sim(".", &["run", "docker-restart-policies", "--advise", "--no-output"]);
    assert!(status(&docker) == 2 && complaints(&docker).contains("--advise"), "{}", complaints(&docker));
}

#[test]
fn advice_does_not_depend_on_threads_and_is_saved_with_the_run() {
    let file = incident("drain-without-budget");
    let loaded = runs::load(&file, &[]);
    let mut record = simulate_plan(loaded.plan.clone());
    let source = clustersim_scenario::find(&file).unwrap();
    let load = |sets: &[String]| clustersim_scenario::load(&source, sets).ok();
    let [one, three] = [1, 3].map(|jobs| advise::advise(&loaded, &record, &load, Some(24), jobs, &|_, _, _| {}));
    assert_eq!(one, three);
    assert!(one.runs <= 24 && !one.remedies.is_empty(), "{one:#?}");

    let folder = tempfile::tempdir().unwrap();
    let saved: &Path = &folder.path().join("record.bin.zst");
    record.advice = Some(one);
    clustersim_report::save(&record, saved).unwrap();
    let record = clustersim_report::read(saved).unwrap();
    assert_eq!(record.advice.as_ref(), Some(&three));
    let page = clustersim_report::page::Page::new(&Report::new(&record), Default::default());
    assert!(page.answer.lines.iter().any(|line| line.contains(&three.remedies[0].change)));
    assert!(page.table.unwrap().rows[0].code.contains("--set "));
}

#[test]
fn a_what_if_without_advice_of_its_own_searches_the_table() {
    let file = incident("liveness-kills-slow-start");
    let change = ["--set", "steps=[]", "--set-image", "deployment/api=app:2", "--until", "4m", "--no-output"];
    let output = sim(".", &[&["whatif", &file], &change[..]].concat());
    let expected = "Instead: a startup probe for deployment/api (simulated: no harm found)";
    assert!(printed(&output).contains(expected), "{}", printed(&output));
}

fn rows() -> Vec<Value> {
    let table = clustersim_manifest::parse("table.yaml", TABLE.as_bytes(), clustersim_manifest::Syntax::Yaml).unwrap();
    let rows = |group: &Value| {
        let with_each = |row: &Value| serde_json::json!({ "each": group["each"], "row": row });
        Vec::from_iter(group["rows"].as_array().unwrap().iter().map(with_each))
    };
    table[0].to_json().as_array().unwrap().iter().flat_map(rows).collect()
}

pub const EVERY_KIND: &str = "tests/advice/every-kind.yaml";

/// All that the table can change in a scenario, as if its run had shown every sign and mechanism.
pub fn all_knobs(loaded: &Loaded) -> (Vec<Site>, Vec<Knob>) {
    let record = simulate_plan(loaded.plan.clone());
    let signs = |it: &Value| serde_json::from_value::<Vec<Sign>>(it["row"]["when"].clone()).unwrap_or_default();
    let signs = Vec::from_iter(rows().iter().flat_map(signs));
    let harmed = Vec::from_iter(loaded.plan.manifests().filter(|it| it.kind().is_workload()).map(|it| it.key()));
    let suspects = Suspects::new(&Report::new(&record), &loaded.plan, &harmed, &signs);
    let sites = Site::of_scenario(&loaded.resolved);
    let mut knobs = table::knobs(&sites, &suspects);
    knobs.extend(table::knobs(&sites, &Suspects::of_mechanisms(all_mechanisms(loaded), &loaded.plan)));
    (sites, knobs)
}

/// Each mechanism that a row answers, at work in every object.
fn all_mechanisms(loaded: &Loaded) -> Vec<Mechanism> {
    let objects = Vec::from_iter(loaded.plan.manifests().map(|object| object.key()));
    let mut all = Vec::new();
    for row in rows().iter().filter(|it| it["row"]["answers"].is_array()) {
        for kind in serde_json::from_value::<Vec<MechanismKind>>(row["row"]["answers"].clone()).unwrap() {
            all.push(Mechanism {
                kind,
                objects: objects.clone(),
                words: String::new(),
                setting: None,
                is_general: false,
            });
        }
    }
    all
}

#[test]
fn every_setting_of_the_table_is_valid_and_leaves_faults_load_and_expectations_alone() {
    let source = clustersim_scenario::find(EVERY_KIND).unwrap();
    let loaded = runs::load_source(&source, &[]);
    let (sites, knobs) = all_knobs(&loaded);
    assert!(knobs.len() > 200, "{}", knobs.len());
    let kept = |plan: &clustersim_simulator::engine::plan::Plan| {
        let load = Vec::from_iter(plan.traffic.iter().map(|it| (it.rate_milli, it.start, it.end)));
        (load, plan.faults.len(), plan.expectations.len(), plan.duration)
    };
    let pods = |plan: &clustersim_simulator::engine::plan::Plan| {
        plan.manifests().filter(|it| !it.kind().is_finite()).map(|it| it.pods()).sum::<u64>()
    };
    let wrong = for_each(&runs::sample(&knobs, 4), |knob| {
        let mut errors = String::new();
        for change in &knob.changes {
            match clustersim_scenario::load(&source, &change.settings(&sites)) {
                Ok(changed) => {
                    assert_eq!(kept(&changed.plan), kept(&loaded.plan), "{}", change.what);
                    assert!(changed.plan.steps.len() >= loaded.plan.steps.len(), "{}", change.what);
                    assert!(pods(&changed.plan) >= pods(&loaded.plan), "{}", change.what);
                    return String::new();
                }
                Err(found) => errors += &format!("{}: {}\n", change.what, found[0]),
            }
        }
        errors
    });
    assert_eq!(wrong.concat(), "");
}

#[test]
fn the_table_has_every_timing_with_its_default() {
    // These describe the world, and no operator can set them. A list of sysctls is no timing.
    let given = [
        "delay",
        "volumeProvisionTime",
        "volumeDeleteTime",
        "volumeAttachTime",
        "volumeDetachTime",
        "startUpTime",
        "allowedUnsafeSysctls",
    ];
    let (schema, rows) = (serde_json::from_str::<Value>(&clustersim_scenario::schema()).unwrap(), rows());
    for (component, group) in schema["$defs"]["Timings"]["properties"].as_object().unwrap() {
        let name = group["$ref"].as_str().unwrap().rsplit('/').next().unwrap();
        let is_about = |it: &&Value| it["each"].as_str().is_some_and(|each| each.contains(&format!(".{component}?")));
        for (field, about) in schema["$defs"][name]["properties"].as_object().unwrap() {
            let defaults = Vec::from_iter(rows.iter().filter(is_about).filter_map(|it| it["row"]["vary"].get(field)));
            assert_eq!(defaults.is_empty(), given.contains(&field.as_str()), "{component}.{field}");
            let description = about["description"].as_str().unwrap().replace('\n', " ");
            for default in defaults.iter().filter(|it| !it.is_null()) {
                let expected = format!("Default {}", default.to_string().trim_matches('"'));
                assert!(description.contains(&expected), "{component}.{field}: {expected}: {description}");
            }
        }
    }
}
