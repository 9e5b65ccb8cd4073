//! Files that the released programs wrote can still be read, and everything that 0.6.0 offered
//! still exists (`tests/released/README.md`).

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value;

mod every_value;
mod library;
mod policy;
mod program;
mod served;
mod stored;

/// A released version. Its files are in the folder of this name.
#[derive(Clone, Copy, PartialEq, Debug)]
struct Release(&'static str);

const FIRST: Release = Release("0.1.0");
const SECOND: Release = Release("0.2.0");
const THIRD: Release = Release("0.3.0");
const FOURTH: Release = Release("0.4.0");
const FIFTH: Release = Release("0.5.0");
const SIXTH: Release = Release("0.6.0");

/// The releases whose folders have `interface/`. The others have only data.
const INTERFACES: [Release; 1] = [SIXTH];

impl Release {
    fn path(self, path: &str) -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released").join(self.0).join(path)
    }

    /// The lines of a list in `interface/`.
    fn listed(self, name: &str) -> Vec<String> {
        let text = fs::read_to_string(self.path("interface").join(name)).unwrap();
        text.lines().map(str::to_owned).collect()
    }

    /// A copy of the release's folder. Some of the listed commands write into `output/`, which two
    /// tests can't share.
    fn copy(self) -> tempfile::TempDir {
        let copy = tempfile::tempdir().unwrap();
        assert!(Command::new("cp").arg("-R").arg(self.path(".")).arg(copy.path()).status().unwrap().success());
        copy
    }

    /// Runs `sim` in the folder of the released scenarios.
    fn sim<'a>(self, arguments: impl IntoIterator<Item = &'a str>) -> Output {
        sim_in(&self.path("."), arguments)
    }

    /// Runs `sim`, checks its exit status, and returns its standard output.
    fn expect(self, status: i32, arguments: &[&str]) -> String {
        self.expect_in(&self.path("."), status, arguments)
    }

    fn expect_in(self, folder: &Path, status: i32, arguments: &[&str]) -> String {
        let output = sim_in(folder, arguments.iter().copied());
        let command = arguments.join(" ");
        assert_eq!(output.status.code(), Some(status), "{self:?}: sim {command}: {}", text(&output.stderr));
        text(&output.stdout).to_owned()
    }
}

/// Runs `sim` among the scenarios of a release's folder. It gets neither the user's cache nor the
/// user's Docker.
fn sim_in<'a>(folder: &Path, arguments: impl IntoIterator<Item = &'a str>) -> Output {
    let private = tempfile::tempdir().unwrap();
    Command::new(env!("CARGO_BIN_EXE_sim"))
        .args(arguments)
        .current_dir(folder.join("scenarios"))
        .env("XDG_CACHE_HOME", private.path())
        .env("DOCKER_HOST", format!("unix://{}/absent", path(private.path())))
        .output()
        .unwrap()
}

fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).unwrap()
}

fn path(path: &Path) -> &str {
    path.to_str().unwrap()
}

#[test]
fn every_verb_and_flag_is_accepted() {
    for refused in ["run SCENARIO --nonsense --help", "run SCENARIO --lose non/sense --quiet --help"] {
        assert_eq!(SIXTH.sim(refused.split(' ')).status.code(), Some(2), "what stands before --help is checked");
    }
    for release in INTERFACES {
        for line in release.listed("verbs.txt") {
            release.expect(0, &line.split(' ').chain(["--help"]).collect::<Vec<_>>());
        }
    }
}

/// A command may read what the commands before it wrote into `OUT`.
#[test]
fn exit_statuses_mean_the_same() {
    let mut changes = changed_statuses();
    for release in INTERFACES {
        let out = tempfile::tempdir().unwrap();
        let copy = release.copy();
        for line in release.listed("exit-statuses.txt") {
            let (status, command) = line.split_once(' ').unwrap();
            let status: i32 = status.parse().unwrap();
            let change =
                changes.iter().position(|it| it.release == release.0 && it.command == command && it.was == status);
            let status = change.map_or(status, |position| changes.remove(position).is);
            let command = command.replace("OUT", path(out.path()));
            release.expect_in(copy.path(), status, &command.split(' ').collect::<Vec<_>>());
        }
    }
    assert!(changes.is_empty(), "no release has these commands: {changes:?}");
}

/// A line of `tests/released/changed-statuses.json`.
#[derive(Debug, serde::Deserialize)]
struct ChangedStatus {
    release: String,
    command: String,
    was: i32,
    is: i32,
    reason: String,
}

fn changed_statuses() -> Vec<ChangedStatus> {
    let text = fs::read_to_string("tests/released/changed-statuses.json").unwrap();
    let changes: Vec<ChangedStatus> = serde_json::from_str(&text).unwrap();
    assert!(changes.iter().all(|change| change.was != change.is && !change.reason.is_empty()));
    changes
}

#[test]
fn a_run_with_a_custom_kind_without_a_row_is_unsure() {
    let out = tempfile::tempdir().unwrap();
    let unknown = out.path().join("custom.yaml");
    let text = fs::read_to_string(SIXTH.path("scenarios/custom.yaml")).unwrap();
    fs::write(&unknown, text.replace("argoproj.io", "example.com")).unwrap();
    SIXTH.expect(4, &["run", path(&unknown), "--no-output"]);
}

/// What the lists of a release say about the outputs of its commands. Each line begins with the
/// label of a command.
struct Outputs {
    release: Release,
    files: Vec<String>,
    columns: Vec<String>,
    keys: Vec<String>,
}

impl Outputs {
    fn of(release: Release) -> Outputs {
        let files = release.listed("files.txt");
        Outputs { release, files, columns: release.listed("columns.txt"), keys: release.listed("json.txt") }
    }

    fn labels(&self) -> BTreeSet<&str> {
        let lines = self.files.iter().chain(&self.columns).chain(&self.keys);
        lines.map(|line| line.split_once(": ").unwrap().0).collect()
    }

    /// Runs commands (`label: command && command`), and checks that they still have their outputs.
    fn check(&self, commands: &[String]) {
        let mut wrong = Vec::new();
        let copy = self.release.copy();
        for line in commands {
            let (label, commands) = line.split_once(": ").unwrap();
            let (out, mut printed) = (tempfile::tempdir().unwrap(), String::new());
            for command in commands.split(" && ") {
                // The copy lacks the programs of other tests.
                let command = command.replace("../../..", concat!(env!("CARGO_MANIFEST_DIR"), "/tests"));
                let output = sim_in(copy.path(), command.replace("OUT", path(out.path())).split(' '));
                assert!(matches!(output.status.code(), Some(0 | 1 | 4)), "sim {command}: {}", text(&output.stderr));
                printed = text(&output.stdout).to_owned();
            }
            let files = lines_of(label, &self.files).filter(|file| !out.path().join(file).is_file());
            let columns = lines_of(label, &self.columns).filter(|line| !has_columns(out.path(), line));
            let keys = missing_keys(lines_of(label, &self.keys), out.path(), &printed);
            wrong.extend(files.chain(columns).chain(keys).map(|missing| format!("{label}: {missing}")));
        }
        assert!(wrong.is_empty(), "{:?}: these outputs are gone or have changed: {wrong:#?}", self.release);
    }
}

/// The rest of the lines that begin with a label.
fn lines_of<'l>(label: &str, lines: &'l [String]) -> impl Iterator<Item = &'l str> {
    lines.iter().filter_map(move |line| line.strip_prefix(label)?.strip_prefix(": "))
}

/// Whether a file begins with its released columns (`file: columns`). New ones may only follow.
fn has_columns(folder: &Path, line: &str) -> bool {
    let (file, columns) = line.split_once(": ").unwrap();
    let now = fs::read_to_string(folder.join(file)).unwrap_or_default();
    let now = now.lines().next().unwrap_or_default();
    // A sweep has columns for each workload that a fault interrupted. Corrections of the model
    // change which ones these are.
    let is_kept = |column: &&str| !column.contains('/') || now.split(',').any(|now| now == *column);
    let columns: Vec<&str> = columns.split(',').filter(is_kept).collect();
    format!("{now},").starts_with(&format!("{},", columns.join(",")))
}

/// The lines whose key is gone. A line is `file: key`, or only a key of the standard output.
fn missing_keys<'l>(lines: impl Iterator<Item = &'l str>, folder: &Path, printed: &str) -> Vec<&'l str> {
    let keys_of = |file: &str| {
        let json = if file.is_empty() { printed.to_owned() } else { fs::read_to_string(folder.join(file)).unwrap() };
        let mut keys = BTreeSet::new();
        // An audit log has one value per line.
        for value in serde_json::Deserializer::from_str(&json).into_iter() {
            collect_keys(&value.unwrap(), "", &mut keys);
        }
        keys
    };
    let mut keys = BTreeMap::new();
    let is_missing = |line: &&'l str| {
        let (file, key) = line.split_once(": ").unwrap_or(("", line));
        !keys.entry(file).or_insert_with(|| keys_of(file)).contains(key)
    };
    lines.filter(is_missing).collect()
}

#[test]
fn every_file_column_and_json_key_still_exists() {
    for release in INTERFACES {
        let outputs = Outputs::of(release);
        let (quick, slow) = (release.listed("commands.txt"), release.listed("slow-commands.txt"));
        let labels = quick.iter().chain(&slow).map(|line| line.split_once(": ").unwrap().0);
        assert_eq!(outputs.labels(), labels.collect(), "each label has a command and an output");
        outputs.check(&quick);
    }
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "manual: runs benchmarks and a real cluster, for half a minute"]
fn every_output_of_the_slow_commands_still_exists() {
    for release in INTERFACES {
        Outputs::of(release).check(&release.listed("slow-commands.txt"));
    }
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
    let now = fields(&serde_json::from_str(&SIXTH.expect(0, &["schema"])).unwrap());
    for release in INTERFACES {
        check_fields(release, &now);
    }
}

fn check_fields(release: Release, now: &BTreeMap<String, Field>) {
    let mut wrong = Vec::new();
    let (mut known, mut objects) = (BTreeMap::new(), BTreeSet::new());
    for line in release.listed("schema.txt") {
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
    for (path, field) in now {
        // A new field may be required only within a new object.
        let object = path.rsplit_once('.').map_or("", |(object, _)| object);
        let known_object = object.is_empty() || objects.contains(object);
        if field.required && known_object && known.get(path) != Some(&true) {
            wrong.push(format!("{path} is required now"));
        }
    }
    assert!(wrong.is_empty(), "{release:?}: {wrong:#?}");
}
