//! Builds the Dockerfiles of `builds.txt` with a Docker Engine, before and after a change of one
//! file. Cache hits, layers and configuration must be those that `sim build` predicts.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use super::{sim, text};

const FILES: [&str; 6] = ["lock", "src/main", "src/util", "conf/a.ini", "conf/b.txt", "notes.md"];
/// The fields of an image's configuration that a Dockerfile sets.
const CONFIG: [&str; 12] = [
    "User",
    "ExposedPorts",
    "Env",
    "Entrypoint",
    "Cmd",
    "Healthcheck",
    "Volumes",
    "WorkingDir",
    "OnBuild",
    "Labels",
    "StopSignal",
    "Shell",
];

/// Runs the client and returns all its output.
#[expect(clippy::disallowed_methods, reason = "SIM_DOCKER names the client")]
fn docker(folder: &Path, classic: bool, arguments: &[&str]) -> String {
    let client = std::env::var("SIM_DOCKER").expect("SIM_DOCKER names a Docker client with both builders");
    let variables = [("DOCKER_BUILDKIT", if classic { "0" } else { "1" }), ("BUILDKIT_PROGRESS", "plain")];
    let output = Command::new(client).args(arguments).current_dir(folder).envs(variables).output().unwrap();
    let all = text(&output.stdout) + &text(&output.stderr);
    assert!(output.status.success(), "docker {arguments:?}: {all}");
    all
}

/// Whether an instruction writes files. Both builders report the cache for these.
fn writes_files(instruction: &str) -> bool {
    ["RUN ", "COPY ", "ADD "].iter().any(|word| instruction.starts_with(word))
}

/// Whether each such step came from the cache, by BuildKit's name of the step (`build 2/3`) or the
/// classic builder's number (`5/8`).
fn cache_hits(log: &str) -> BTreeMap<String, bool> {
    let lines: Vec<&str> = log.lines().collect();
    let step = |(at, line): (usize, &&str)| {
        let (name, instruction, cached) = match line.strip_prefix("Step ") {
            Some(step) => {
                step.split_once(" : ").map(|(name, it)| (name, it, lines[at + 1].ends_with("Using cache")))?
            }
            None => {
                let (vertex, step) = line.split_once(" [")?;
                let (name, instruction) = step.split_once("] ")?;
                (name, instruction, lines.contains(&&*format!("{vertex} CACHED")))
            }
        };
        writes_files(instruction).then(|| (name.to_owned(), cached))
    };
    lines.iter().enumerate().filter_map(step).collect()
}

/// Returns the differences between the prediction and the real builds of one case.
fn differences(case: &str, classic: bool, base: &str) -> Vec<String> {
    let (heading, dockerfile) = case.split_once('\n').unwrap();
    let words: Vec<&str> = heading.split(' ').collect();
    let (name, changed, options) = (words[0], words[1], &words[2..]);
    let context = tempfile::tempdir().unwrap();
    let folder = context.path();
    // No other build has these contents in its cache.
    let write = |file: &str, version: u8| {
        fs::write(folder.join(file), format!("{folder:?} {file} {}", "+".repeat(version.into())))
    };
    for file in FILES {
        fs::create_dir_all(folder.join(file).parent().unwrap()).unwrap();
        write(file, 1).unwrap();
    }
    fs::write(folder.join("Dockerfile"), dockerfile).unwrap();
    fs::write(folder.join(".dockerignore"), "*.md").unwrap();

    let question = ["build", folder.to_str().unwrap(), "--json", "--image", base, "--change", changed];
    let answer = sim(&[&question[..], options, if classic { &["--classic"] } else { &[] }].concat());
    let predicted: Value =
        serde_json::from_slice(&answer.stdout).unwrap_or_else(|_| panic!("{}", text(&answer.stderr)));
    let build = [&["build", "--network=none", "--tag=built", "."], options].concat();
    docker(folder, classic, &build);
    write(changed, 2).unwrap();
    let mut hits = cache_hits(&docker(folder, classic, &build));
    let image: Value = serde_json::from_str(&docker(folder, classic, &["image", "inspect", "built"])).unwrap();

    let mut found = Vec::new();
    let steps = predicted["steps"].as_array().unwrap().iter();
    for step in steps.filter(|step| writes_files(step["instruction"].as_str().unwrap())) {
        let number = format!("{}/{}", step["number"], step["of"]);
        let in_stage = format!("{} {number}", step["stage"].as_str().unwrap());
        let hit = hits.remove(&in_stage).or_else(|| hits.remove(&number));
        // Only these two cases copy the output of a command that runs again.
        let expected = match (step["status"].as_str().unwrap(), name) {
            ("cached", _) | ("onlyIfOutputChanges", "output-stays") => Some(true),
            ("rebuilt", _) | ("onlyIfOutputChanges", "output-changes") => Some(false),
            _ => None,
        };
        if hit.is_none() || hit != expected {
            found.push(format!("{in_stage} is predicted as {}, but its cache hit is {hit:?}", step["status"]));
        }
    }
    found.extend(hits.keys().map(|step| format!("the step {step} is not predicted")));
    let layers = [&predicted["image"]["layers"], &image[0]["RootFS"]["Layers"]].map(|it| it.as_array().unwrap().len());
    if layers[0] != layers[1] {
        found.push(format!("{} layers are predicted, but there are {}", layers[0], layers[1]));
    }
    for field in CONFIG {
        let (ours, real) = (&predicted["image"]["config"][field], &image[0]["Config"][field]);
        if ours != real && !(ours.is_null() && real == "") {
            found.push(format!("{field} is predicted as {ours}, but is {real}"));
        }
    }
    found.iter().map(|it| format!("{name}{}: {it}", if classic { " (classic)" } else { "" })).collect()
}

#[test]
#[ignore = "real-builds: needs a static busybox, and a Docker Engine of its own, since it leaves images"]
fn real_builds_have_the_predicted_cache_hits_layers_and_configuration() {
    let folder = tempfile::tempdir().unwrap();
    fs::copy("/bin/busybox", folder.path().join("busybox")).unwrap();
    let dockerfile = "FROM scratch\nCOPY busybox /bin/\nRUN [\"/bin/busybox\", \"--install\", \"-s\", \"/bin\"]";
    fs::write(folder.path().join("Dockerfile"), dockerfile).unwrap();
    docker(folder.path(), true, &["build", "--network=none", "--tag=base", "."]);
    docker(folder.path(), true, &["save", "--output=base.tar", "base"]);
    let base = folder.path().join("base.tar");

    let cases: Vec<&str> = include_str!("builds.txt").split("\n== ").skip(1).collect();
    assert_eq!(cases.len(), 20);
    let both = |case: &&str| [true, false].map(|classic| differences(case, classic, base.to_str().unwrap())).concat();
    let found: Vec<String> = cases.iter().flat_map(both).collect();
    assert!(found.is_empty(), "{}", found.join("\n"));
}
