//! Files that the released program wrote can still be read, and everything that it offered still
//! exists (`tests/released/README.md`).

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use clustersim::base::digest::Digester;
use clustersim::engine::digest;
use clustersim::report;
use serde_json::Value;

mod every_value;
mod library;
mod program;

fn released(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released/0.1.0").join(path)
}

/// The lines of a list in `interface/`.
fn listed(name: &str) -> Vec<String> {
    let text = fs::read_to_string(released("interface").join(name)).unwrap();
    text.lines().map(str::to_owned).collect()
}

/// Runs `sim` in the folder of the released scenarios.
fn sim<'a>(arguments: impl IntoIterator<Item = &'a str>) -> Output {
    Command::new(env!("CARGO_BIN_EXE_sim")).args(arguments).current_dir(released("scenarios")).output().unwrap()
}

fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).unwrap()
}

/// Runs `sim`, checks its exit status, and returns its standard output.
fn expect(status: i32, arguments: &[&str]) -> String {
    let output = sim(arguments.iter().copied());
    assert_eq!(output.status.code(), Some(status), "sim {}: {}", arguments.join(" "), text(&output.stderr));
    text(&output.stdout).to_owned()
}

fn copied(folder: &str) -> tempfile::TempDir {
    let copy = tempfile::tempdir().unwrap();
    for file in fs::read_dir(released(folder)).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), copy.path().join(file.file_name())).unwrap();
    }
    copy
}

fn path(path: &Path) -> &str {
    path.to_str().unwrap()
}

#[test]
fn every_verb_and_flag_is_accepted() {
    let refused = ["run", "SCENARIO", "--nonsense", "--help"];
    assert_eq!(sim(refused).status.code(), Some(2), "what stands before --help is checked");
    for line in listed("verbs.txt") {
        let output = sim(line.split(' ').chain(["--help"]));
        assert!(output.status.success(), "sim {line}: {}", text(&output.stderr));
    }
}

/// Corrections of the model have changed the results of clusters since the release. Commands that
/// compare a new run with a released one therefore get a baseline and a run of today.
#[test]
fn exit_statuses_mean_the_same() {
    let out = tempfile::tempdir().unwrap();
    let (baselines, run) = (out.path().join("baselines"), out.path().join("store"));
    expect(0, &["regress", "store.json", "--baselines", path(&baselines), "--bless"]);
    expect(0, &["run", "store.json", "--no-plots", "--quiet", "--out", path(&run)]);
    for line in listed("exit-statuses.txt") {
        let (status, command) = line.split_once(' ').unwrap();
        let command = command.replace("../baselines", path(&baselines)).replace("../runs/store", path(&run));
        let command = command.replace("OUT", path(out.path()));
        expect(status.parse().unwrap(), &command.split(' ').collect::<Vec<_>>());
    }
}

/// The folder that a command of the lists writes, and its standard output.
struct Written {
    folder: tempfile::TempDir,
    printed: String,
}

/// Runs each command that some lines begin with (`run shop.yaml: ...`).
fn written(lines: &[String]) -> BTreeMap<&str, Written> {
    let commands: BTreeSet<&str> = lines.iter().map(|line| line.split(": ").next().unwrap()).collect();
    let write = |command: &&str| {
        let folder = tempfile::tempdir().unwrap();
        let mut arguments: Vec<&str> = command.split(' ').collect();
        match arguments[0] {
            "run" => arguments.extend(["--json", "--no-plots", "--out", path(folder.path())]),
            "compare" => arguments.extend(["--no-plots", "--out", path(folder.path())]),
            "sweep" => {
                arguments.extend(["--seeds", "1..=2", "--json", "--no-plots", "--out", path(folder.path())]);
            }
            _ => arguments.push("--json"),
        }
        let output = sim(arguments);
        assert!(matches!(output.status.code(), Some(0 | 1)), "sim {command}: {}", text(&output.stderr));
        Written { printed: text(&output.stdout).to_owned(), folder }
    };
    commands.iter().map(|command| (*command, write(command))).collect()
}

/// Released columns keep their positions. New columns may only follow them.
#[test]
fn every_csv_column_keeps_its_position() {
    // `tests/real.rs` writes a validation, which takes real time.
    let lines: Vec<String> = listed("columns.txt").into_iter().filter(|line| !line.starts_with("validate")).collect();
    let written = written(&lines);
    for line in &lines {
        let [command, file, columns] = line.split(": ").collect::<Vec<_>>()[..] else { panic!("{line}") };
        let now = fs::read_to_string(written[command].folder.path().join(file)).unwrap();
        let now = now.lines().next().unwrap();
        // A sweep has columns for each workload that a fault interrupted. Corrections of the model
        // have changed which ones these are.
        let is_kept = |column: &&str| !column.contains('/') || now.split(',').any(|now| now == *column);
        let columns: Vec<&str> = columns.split(',').filter(is_kept).collect();
        assert!(format!("{now},").starts_with(&format!("{},", columns.join(","))), "{command}: {file}: {now}");
    }
}

#[test]
fn every_json_key_still_exists() {
    let lines = listed("json.txt");
    let written = written(&lines);
    let keys: BTreeMap<&str, BTreeSet<String>> = written
        .iter()
        .map(|(command, written)| {
            let mut keys = BTreeSet::new();
            collect_keys(&serde_json::from_str(&written.printed).unwrap(), "", &mut keys);
            (*command, keys)
        })
        .collect();
    let missing: Vec<&String> = lines
        .iter()
        .filter(|line| {
            let (command, key) = line.split_once(": ").unwrap();
            !keys[command].contains(key)
        })
        .collect();
    assert!(missing.is_empty(), "{missing:#?}");
}

/// Every path in a value: `recovery`, `recovery[]`, `recovery[].fault`.
fn collect_keys(value: &Value, path: &str, keys: &mut BTreeSet<String>) {
    keys.insert(path.to_owned());
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                let dot = if path.is_empty() { "" } else { "." };
                collect_keys(value, &format!("{path}{dot}{name}"), keys);
            }
        }
        Value::Array(items) => {
            keys.insert(format!("{path}[]"));
            items.iter().for_each(|item| collect_keys(item, &format!("{path}[]"), keys));
        }
        _ => {}
    }
}

/// A field of scenario files: the types and values that it takes.
#[derive(Default, Debug)]
struct Field {
    takes: BTreeSet<String>,
    required: bool,
}

/// The fields that a JSON Schema describes, by their paths.
fn fields(schema: &Value) -> BTreeMap<String, Field> {
    let mut fields = BTreeMap::new();
    collect_fields(schema, schema, "", &mut Vec::new(), &mut fields);
    fields
}

fn collect_fields<'s>(
    root: &'s Value,
    part: &'s Value,
    path: &str,
    above: &mut Vec<&'s str>,
    fields: &mut BTreeMap<String, Field>,
) {
    let takes = &mut fields.entry(path.to_owned()).or_default().takes;
    if *part == Value::Bool(true) {
        takes.insert("any".to_owned());
    }
    let types = part["type"].as_array().cloned().unwrap_or_else(|| vec![part["type"].clone()]);
    takes.extend(types.iter().filter_map(Value::as_str).map(str::to_owned));
    takes.extend(part["enum"].as_array().into_iter().flatten().map(Value::to_string));
    takes.extend(part.get("const").map(Value::to_string));
    if let Some(reference) = part["$ref"].as_str() {
        if above.contains(&reference) {
            return;
        }
        above.push(reference);
        collect_fields(root, root.pointer(&reference[1..]).unwrap(), path, above, fields);
        above.pop();
    }
    for choice in ["anyOf", "oneOf", "allOf"] {
        part[choice].as_array().into_iter().flatten().for_each(|part| collect_fields(root, part, path, above, fields));
    }
    for (name, field) in part["properties"].as_object().into_iter().flatten() {
        let dot = if path.is_empty() { "" } else { "." };
        let path = format!("{path}{dot}{name}");
        collect_fields(root, field, &path, above, fields);
        let required = part["required"].as_array().is_some_and(|names| names.iter().any(|required| required == name));
        fields.entry(path).or_default().required |= required;
    }
    if let Some(items) = part.get("items") {
        collect_fields(root, items, &format!("{path}[]"), above, fields);
    }
    if let Some(values) = part.get("additionalProperties").filter(|values| **values != Value::Bool(false)) {
        collect_fields(root, values, &format!("{path}.*"), above, fields);
    }
}

#[test]
fn every_scenario_field_accepts_its_released_values() {
    let now = fields(&serde_json::from_str(&expect(0, &["schema"])).unwrap());
    let mut wrong = Vec::new();
    let (mut known, mut objects) = (BTreeMap::new(), BTreeSet::new());
    for line in listed("schema.txt") {
        let (path, takes) = line.split_once(':').unwrap();
        let (takes, required) = takes.strip_suffix(" required").map_or((takes, false), |takes| (takes, true));
        known.insert(path.to_owned(), required);
        if takes.split_whitespace().any(|kind| kind == "object") {
            objects.insert(path.to_owned());
        }
        let Some(field) = now.get(path) else {
            wrong.push(format!("{path} is gone"));
            continue;
        };
        let lost = takes.split_whitespace().filter(|kind| !field.takes.contains(*kind) && !field.takes.contains("any"));
        wrong.extend(lost.map(|kind| format!("{path} does not take {kind} any more")));
    }
    for (path, field) in &now {
        // A new field may be required only within a new object.
        let object = path.rsplit_once('.').map_or("", |(object, _)| object);
        let known_object = object.is_empty() || objects.contains(object);
        if field.required && known_object && known.get(path) != Some(&true) {
            wrong.push(format!("{path} is required now"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn a_study_of_the_scheduler_gives_the_same_digest() {
    let summary: Value =
        serde_json::from_slice(&fs::read(released("runs/gpus").join("summary.json")).unwrap()).unwrap();
    let output = sim(["run", "gpus.json", "--no-output", "--quiet"]);
    assert_eq!(text(&output.stdout), format!("digest {}\n", summary["digest"].as_str().unwrap()));
}

#[test]
fn report_writes_the_tables_of_an_old_run_again() {
    for run in ["shop", "store", "gpus"] {
        let folder = format!("runs/{run}");
        let copy = copied(&folder);
        let tables: Vec<PathBuf> = fs::read_dir(released(&folder))
            .unwrap()
            .map(|file| file.unwrap().path())
            .filter(|file| file.extension().is_some_and(|kind| kind == "csv"))
            .collect();
        for table in &tables {
            fs::remove_file(copy.path().join(table.file_name().unwrap())).unwrap();
        }
        expect(0, &["report", path(copy.path()), "--no-plots"]);
        for table in tables {
            let now = fs::read_to_string(copy.path().join(table.file_name().unwrap())).unwrap();
            let then = fs::read_to_string(&table).unwrap();
            assert_eq!(now.lines().count(), then.lines().count(), "{}", table.display());
            let is = |name: &str| table.file_name().is_some_and(|file| file == name);
            let (is_events, is_recovery) = (is("events.csv"), is("recovery.csv"));
            for (now, then) in now.lines().zip(then.lines()) {
                // The words for people in the fourth column of the events may improve. The fifth
                // column of recovery.csv, `detected`, was wrong where another connection broke
                // first.
                let (mut now, mut then): (Vec<&str>, Vec<&str>) = (now.split(',').collect(), then.split(',').collect());
                if is_events {
                    then.truncate(3);
                } else if is_recovery {
                    then.remove(4);
                    now.remove(4);
                }
                assert!(now.starts_with(&then), "{}: {now:?}", table.display());
            }
        }
    }
}

#[test]
fn explain_tells_the_story_of_an_old_run() {
    let story = expect(0, &["explain", "../runs/shop", "node/worker-2"]);
    assert!(story.contains("power loss of worker-2"), "{story}");
    expect(0, &["explain", "../runs/store", "etcd"]);
}

#[test]
fn old_runs_can_be_compared_with_each_other_and_with_new_ones() {
    let told = expect(0, &["compare", "../runs/shop", "../runs/shop-3", "--no-output"]);
    assert!(told.contains("the outcomes are the same, fact by fact"), "{told}");
    for (run, scenario) in [("../runs/shop", "shop.yaml"), ("../runs/store", "store.json")] {
        let told = expect(1, &["compare", run, scenario, "--no-output"]);
        assert!(told.contains("first difference in second"), "{told}");
    }
}

#[test]
fn old_baselines_hold_and_show_what_changed() {
    let against = ["--baselines", "../baselines"];
    expect(0, &[&["regress", "gpus.json"][..], &against].concat());
    let later = [&["regress", "shop.yaml", "--set", "faults[1].at=190s"][..], &against].concat();
    let told = expect(1, &later);
    assert!(told.contains("first difference in second"), "{told}");
    assert!(told.contains("fault2.detected_after "), "the baseline's figures are shown: {told}");
}

#[test]
fn an_old_profile_is_read() {
    let profile = format!("profile={}", path(&released("profile.json")));
    expect(0, &["run", "store.json", "--no-output", "--set", &profile]);
}

#[test]
fn an_unfinished_sweep_of_another_build_is_kept_and_not_continued() {
    let folder = copied("sweep");
    let file = folder.path().join("finished-runs.jsonl");
    let before = fs::read(&file).unwrap();
    let arguments = ["sweep", "shop.yaml", "--seeds", "1..=3", "--no-plots", "--quiet", "--out", path(folder.path())];
    let output = sim(arguments);
    assert_eq!(output.status.code(), Some(1));
    let warning = text(&output.stderr);
    assert!(warning.contains("4 finished runs are from another build of sim"), "{warning}");
    assert!(fs::read(&file).unwrap() == before, "the file is kept");
    let table = fs::read_to_string(folder.path().join("sweep.csv")).unwrap();
    assert_eq!(table.lines().count(), 4);
}

/// Digests of recorded runs depend on these bytes.
#[test]
fn the_digest_of_a_fact_never_changes() {
    let mut digester = Digester::default();
    for entry in every_value::every_fact() {
        let mut bytes = Vec::new();
        digest::write(&entry, &mut bytes);
        digester.bytes(&bytes);
    }
    assert_eq!(digester.digest().to_string(), "586fddd1cc42f256221a57d1dd98b56d");
}

#[test]
fn a_record_of_format_2_keeps_every_value() {
    let read = report::read(&released("runs/every-value/record.bin.zst")).unwrap();
    assert_eq!(read, every_value::every_value());
}

#[test]
fn a_record_that_is_saved_today_keeps_every_value() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("record.bin.zst");
    report::save(&every_value::every_value(), &file).unwrap();
    assert_eq!(report::read(&file).unwrap(), every_value::every_value());
}
