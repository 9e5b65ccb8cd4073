//! What all verbs share: inputs, spellings, JSON and short help (docs/reference/commands.md).

use std::fs;

use serde_json::Value;

use crate::program::{complaints, printed, sim, status};

/// In the order of the manual's columns.
const INPUTS: [&str; 6] = ["small.yaml", "dump.json", "k8s", "compose.yaml", "run", "asked"];

fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

fn folder_with_inputs() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path();
    fs::create_dir(path.join("k8s")).unwrap();
    fs::copy("tests/whatif/small.yaml", path.join("small.yaml")).unwrap();
    fs::copy("tests/whatif/fragile.yaml", path.join("k8s/app.yaml")).unwrap();
    fs::write(
        path.join("dump.json"),
        printed(&sim(".", &words("bench --dump 6"))).replace("app-0", "web").replace("team-0", "default"),
    )
    .unwrap();
    fs::write(path.join("compose.yaml"), "services: { web: { image: nginx } }").unwrap();
    sim(path, &words("run small.yaml --no-plots --out run"));
    sim(path, &words("whatif small.yaml --restart web --seed 1 --out asked"));
    folder
}

fn options(verb: &str) -> &str {
    match verb {
        "run" => "--no-output --json",
        "explain" => "web --json",
        "compare" => "./run --no-output --json",
        "sweep" => "--seeds 0..1 --no-plots --json",
        "minimize" => "--out none.json --json",
        "shake" => "--out shaken --json -- true",
        "serve" => "--out served -- true",
        "whatif" => "--restart web --seed 1 --no-output --json",
        "plan" => "--seed 1 --json",
        "get" | "describe" => "deployment/default/web --at 50s --json",
        "report" => "--no-plots --json",
        "view" => "--no-open",
        _ => "--json",
    }
}

#[test]
fn each_verb_takes_the_inputs_of_the_manuals_table_and_names_the_others() {
    let folder = folder_with_inputs();
    let manual = fs::read_to_string("docs/reference/commands.md").unwrap();
    let mut wrong = Vec::new();
    let mut tried = 0;
    for row in manual.lines().filter(|line| line.starts_with("| `")) {
        let cells = Vec::from_iter(row.split('|').map(str::trim));
        for verb in cells[1].split(", ").map(|verb| verb.trim_matches('`')) {
            for (input, cell) in INPUTS.iter().zip(&cells[2..]) {
                let line = format!("{verb} {input} {}", options(verb));
                let output = sim(folder.path(), &words(&line));
                let said = complaints(&output);
                let is_right = match *cell {
                    "yes" => [0, 1, 4].contains(&status(&output)) || said.contains("nothing fails with seed"),
                    _ => status(&output) == 2 && said.contains(": this is ") && said.contains(", which sim "),
                };
                let is_json = serde_json::from_str::<Value>(printed(&output)).is_ok();
                if !is_right || is_json != line.contains("--json") {
                    wrong.push(format!("{line}: {said}"));
                }
                tried += 1;
            }
        }
    }
    assert!(tried > 90 && wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_namespace_before_the_kind_is_refused_with_the_right_order() {
    let output = sim("tests/whatif", &words("whatif small.yaml --no-output --restart default/deployment/web"));
    let error = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{error}");
    assert!(error.contains("did you mean \"deployment/default/web\""), "{error}");
}

#[test]
fn the_option_namespace_completes_the_name_of_a_changed_object() {
    let answer = |object: &str| {
        let line = format!("whatif small.yaml --seed 1 --no-output -n default --restart {object}");
        printed(&sim("tests/whatif", &words(&line))).to_owned()
    };
    let whole = answer("deployment/default/web");
    assert!(!whole.is_empty());
    for object in ["deploy/web", "web"] {
        assert_eq!(answer(object), whole, "{object}");
    }
}

#[test]
fn all_spellings_give_one_answer() {
    let objects = ["deployment/default/web", "deploy/web", "default/web", "web"];
    let whatif = "whatif small.yaml --seed 1 --no-output";
    for (line, spellings) in [
        (format!("{whatif} --restart"), &objects[..]),
        ("explain small.yaml".to_owned(), &objects),
        (format!("{whatif} --lose"), &["node/worker-1", "worker-1"]),
        ("get small.yaml pods --at".to_owned(), &["90s", "1m30s", "1 min 30 s"]),
    ] {
        let answer = |spelling| printed(&sim("tests/whatif", &[words(&line), vec![spelling]].concat())).to_owned();
        let first = answer(spellings[0]);
        assert!(!first.is_empty(), "{line}");
        for spelling in &spellings[1..] {
            assert_eq!(answer(spelling), first, "{line} {spelling}");
        }
    }
}

#[test]
fn errors_are_json_with_their_places() {
    let error = |line| serde_json::from_str::<Value>(printed(&sim(".", &words(line)))).unwrap()["errors"][0].take();
    assert_eq!(error("run node-failur --json")["suggestion"], "node-failure");
    assert_eq!(error("check node-failure --set duration=soon --json")["path"], "duration");
    assert!(error("whatif --context= --json")["message"].as_str().unwrap().contains("the name of a context"));
}

#[test]
fn each_short_help_fits_forty_lines_and_names_every_option() {
    let help = |arguments: &[&str]| printed(&sim(".", arguments)).to_owned();
    let all = help(&["-h"]);
    let verbs = Vec::from_iter(
        all.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next()).filter(|it| !it.is_empty()),
    );
    assert!(all.lines().count() <= 40 && verbs.len() > 20, "{all}");
    for verb in verbs {
        let short = help(&[verb, "-h"]);
        assert!((1..=40).contains(&short.lines().count()), "{short}");
        for name in
            help(&[verb, "--help"]).lines().filter_map(|line| line.strip_prefix("      --")?.split([' ', '[']).next())
        {
            assert!(short.contains(&format!("--{name}")), "--{name} in {short}");
        }
    }
}

#[test]
fn a_dump_below_manifests_does_not_hide_their_errors() {
    let folder = tempfile::tempdir().unwrap();
    fs::create_dir(folder.path().join("saved")).unwrap();
    fs::copy("tests/dumps/web-shop/dump.yaml.gz", folder.path().join("saved/dump.yaml.gz")).unwrap();
    let wrong = fs::read_to_string("tests/whatif/fragile.yaml").unwrap().replace("replicas: 3", "replica: 3");
    fs::write(folder.path().join("app.yaml"), wrong).unwrap();
    assert_eq!([".", "saved"].map(|input| status(&sim(folder.path(), &["check", input]))), [2, 0]);
}

#[test]
fn a_server_that_fails_to_list_its_pods_is_not_taken_for_a_missing_permission() {
    const KUBECTL: &str = r#"#!/bin/sh
case "$1 $2" in
"config get-contexts") echo shop ;;
"config view") echo https://127.0.0.1:1 ;;
api-resources*) echo pods ;;
"get pods") echo "Error from server $REFUSAL" >&2; exit 1 ;;
*) echo '{"apiVersion":"v1","kind":"List","items":[]}' ;;
esac
"#;
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("script"), KUBECTL).unwrap();
    // A file that this process has open for writing can't be executed, so another one makes it.
    let mut install = std::process::Command::new("install");
    assert!(install.args(["script", "kubectl"]).current_dir(&folder).status().unwrap().success());
    for (refusal, expected) in [("(InternalError): etcd is down", "etcd is down"), ("(Forbidden): no", "may not list")]
    {
        let mut command = crate::program::isolated(".", &["import", "--context", "shop"]);
        let output = command.env("PATH", folder.path()).env("REFUSAL", refusal).output().unwrap();
        let error = crate::program::complaints(&output);
        assert!(status(&output) == 3 && error.contains(expected), "{error}");
    }
}
