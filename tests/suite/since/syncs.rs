//! The cases of `tests/whatif/syncs`: how Flux and Argo CD render and apply a change.

use std::fs;

use clustersim_objects::print::look::Look;
use serde_json::Value;

use super::Repository;
use crate::runs::for_each;

const RECIPE: [&str; 4] = ["--since=HEAD", ".", "--accept=program:*", "--accept=own-outage:*"];

pub fn fleet(renderers: &[&str]) -> Repository {
    let repository = Repository::of("tests/whatif/syncs/fleet", renderers);
    repository.shell("git remote add origin https://git.example/team/fleet");
    repository
}

/// YAML in one line, with keys that later edits can find.
fn flow(value: &Value) -> String {
    match value {
        Value::Object(fields) => {
            format!("{{{}}}", Vec::from_iter(fields.iter().map(|(key, it)| format!("{key}: {}", flow(it)))).join(", "))
        }
        Value::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(flow)).join(", ")),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => value.to_string(),
    }
}

impl Repository {
    pub(super) fn append(&self, file: &str, text: &str) {
        self.write(file, &format!("{}{text}\n", fs::read_to_string(self.file(file)).unwrap_or_default()));
    }

    fn edit_all(&self, edits: &[Value]) {
        for edit in edits {
            let file = edit[0].text("");
            match &edit.list("")[1..] {
                [] => fs::remove_file(self.file(file)).unwrap(),
                [Value::String(text)] => self.append(file, text),
                [manifest] => {
                    self.append(file, "---");
                    manifest
                        .pairs("")
                        .iter()
                        .for_each(|(key, value)| self.append(file, &format!("{key}: {}", flow(value))));
                }
                [old, new, ..] => self.edit(file, old.text(""), new.text("")),
            }
        }
    }
}

fn changed(case: &Value, more_before: &[Value]) -> Repository {
    let repository = fleet(&["helm", "kustomize"]);
    let before = [case.list("before"), more_before].concat();
    if !before.is_empty() {
        repository.edit_all(&before);
        repository.commit();
    }
    repository.edit_all(case.list("change"));
    repository
}

fn check(group: &str) {
    let text = fs::read("tests/whatif/syncs/cases.yaml").unwrap();
    let all = clustersim_manifest::parse("cases.yaml", &text, clustersim_manifest::Syntax::Yaml).unwrap()[0].to_json();
    let cases = all.pairs(group);
    assert!(!cases.is_empty());
    for_each(&cases, |(name, case)| {
        // A name that matches no finding is no error, and shows the case in a failure.
        let unmatched = format!("skipped:Case/{name}");
        let accepted = format!("--accept={}", case["accept"].as_str().unwrap_or(&unmatched));
        let arguments = [&RECIPE[..], &[&accepted]].concat();
        let (status, words) = case.list("expect").split_first().unwrap();
        let words = Vec::from_iter(words.iter().map(|word| word.text("")));
        let repository = changed(case, &[]);
        let ask = || repository.expect(&arguments, status.int("") as i32, &words);
        let answer = ask();
        assert!(group != "order" || answer == ask(), "{name}: the same seed gives other bytes");
        if case.has("twin") {
            repository.edit_all(case.list("twin"));
            repository.expect(&arguments, 0, &[]);
        }
        if case.has("twinBefore") {
            changed(case, case.list("twinBefore")).expect(&arguments, 0, &[]);
        }
    });
}

#[test]
#[ignore = "renderers: needs SIM_RENDERERS"]
fn the_manifests_are_those_that_the_tool_renders() {
    check("rendering");
}

#[test]
#[ignore = "renderers: needs SIM_RENDERERS"]
fn objects_are_skipped_replaced_refused_and_pruned_as_by_the_tool() {
    check("applying");
}

#[test]
#[ignore = "renderers: needs SIM_RENDERERS"]
fn waves_hooks_and_dependencies_come_in_their_order() {
    check("order");
}

#[test]
#[ignore = "renderers: needs SIM_RENDERERS"]
fn custom_kinds_follow_the_rules_of_their_projects() {
    check("kinds");
}
