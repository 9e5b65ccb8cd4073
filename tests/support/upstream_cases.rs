//! Checks cases of upstream's own tests (`tests/upstream-cases/`) with functions of this project.
//!
//! `SIM_UPSTREAM_CASES` names another folder. Its cases are checked and counted, but don't fail.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde_json::Value;

/// Checks one case. The error says how the result differs from the expected one.
pub type CaseCheck = fn(&Value) -> Result<(), String>;

/// The folder with other recorded cases that this environment variable names.
#[expect(clippy::disallowed_methods, reason = "a developer names the folder")]
pub fn other_cases(variable: &str) -> Option<PathBuf> {
    std::env::var_os(variable).map(PathBuf::from)
}

/// Reads recorded cases: a file for each in `folder`, or one file `FOLDER.json` with all of them.
pub fn read_cases(folder: &Path) -> Vec<Value> {
    let parse = |path: &Path| -> Value {
        let text = std::fs::read(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        serde_json::from_slice(&text).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
    };
    if !folder.is_dir() {
        let all = folder.with_extension("json");
        // A folder with recordings need not have all kinds.
        return if all.exists() { serde_json::from_value(parse(&all)).expect("a list of cases") } else { Vec::new() };
    }
    let entries = std::fs::read_dir(folder).expect("the folder can be read");
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.expect("an entry").path()).collect();
    files.retain(|path| path.extension().is_some_and(|extension| extension == "json"));
    files.sort();
    files.iter().map(|path| parse(path)).collect()
}

/// Checks all cases of `FILE.json`. `kinds` has a function for each value of a case's field `kind`.
///
/// A case that differs must be listed in `exceptions/FILE.txt`, in a line `ID: REASON`. The line
/// `kind KIND: REASON` stands for all cases of a kind that has no function.
pub fn check(file: &str, kinds: &[(&str, CaseCheck)]) {
    let ours = crate::repository().join("tests/upstream-cases");
    let other = other_cases("SIM_UPSTREAM_CASES");
    let path = other.as_ref().unwrap_or(&ours).join(format!("{file}.json"));
    let text = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let cases: Vec<Value> = serde_json::from_str(&text).expect("the file is a JSON array");
    let exceptions = exceptions(&ours.join(format!("exceptions/{file}.txt")));

    let mut used = BTreeSet::new();
    let mut differences = Vec::new();
    for case in &cases {
        let field = |name: &str| case[name].as_str().unwrap_or_else(|| panic!("a case has no {name}: {case}"));
        let (id, kind) = (field("id"), field("kind"));
        let result = match kinds.iter().find(|(name, _)| *name == kind) {
            // A field that a function doesn't know must not hide the results of the other cases.
            Some((_, check)) => std::panic::catch_unwind(|| check(case)).unwrap_or_else(|_| Err("panicked".to_owned())),
            None => Err(format!("no function checks the kind {kind}")),
        };
        let listed = [id.to_owned(), format!("kind {kind}")].into_iter().find(|name| exceptions.contains_key(name));
        match (result, listed) {
            (Ok(()), _) => {}
            (Err(_), Some(name)) if other.is_none() => drop(used.insert(name)),
            (Err(difference), _) => differences.push(format!("{id} ({kind}): {difference}")),
        }
    }

    let agree = cases.len() - differences.len() - if other.is_none() { count_listed(&cases, &used) } else { 0 };
    println!("{file}: {agree} of {} cases agree", cases.len());
    if other.is_some() {
        differences.iter().for_each(|difference| println!("  {difference}"));
        return;
    }
    let unused: Vec<&String> = exceptions.keys().filter(|name| !used.contains(*name)).collect();
    assert!(unused.is_empty(), "these exceptions of {file} are no longer needed: {unused:?}");
    assert!(differences.is_empty(), "{} cases of {file} differ:\n{}", differences.len(), differences.join("\n"));
}

fn count_listed(cases: &[Value], used: &BTreeSet<String>) -> usize {
    let is_listed = |case: &&Value| {
        let name = |field: &str| case[field].as_str().unwrap_or_default();
        used.contains(name("id")) || used.contains(&format!("kind {}", name("kind")))
    };
    cases.iter().filter(is_listed).count()
}

/// The reasons by case id, or by `kind KIND`. Empty if there is no such file.
pub fn exceptions(path: &Path) -> BTreeMap<String, String> {
    let text = std::fs::read_to_string(path).unwrap_or_default();
    let lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let entry = |line: &str| {
        let (name, reason) = line.split_once(": ").unwrap_or_else(|| panic!("expected `ID: REASON`, found {line}"));
        (name.to_owned(), reason.to_owned())
    };
    lines.map(entry).collect()
}

/// Compares a result with what a case expects.
pub fn expect(what: &str, got: impl Into<Value>, want: impl Into<Value>) -> Result<(), String> {
    let (got, want) = (got.into(), want.into());
    if got == want { Ok(()) } else { Err(format!("{what} is {got}, expected {want}")) }
}
