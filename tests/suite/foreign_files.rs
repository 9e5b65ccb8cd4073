//! No subcommand replaces or removes a file that `sim` did not write, or one that it has read.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::Output;

use tempfile::TempDir;

use crate::program::{complaints, sim, status};
use crate::runs::{for_each, sample};

const MINE: &[u8] = b"mine\n";
const RUN: &str = "run recreate.yaml --until 5s --no-plots --out out";

/// The commands that write into the folder `out`, each after the one that prepares its input.
const WRITERS: [(&str, &str); 14] = [
    ("", "run broken-nodes.yaml --out out"),
    (RUN, "report out"),
    (RUN, "report out --window 1s..2s --no-plots"),
    (RUN, "view out --no-open"),
    ("", "sweep recreate.yaml --seeds 1..2 --out out"),
    ("", "sweep recreate.yaml --seeds 1..2 --shard 0/1 --out out"),
    ("sweep recreate.yaml --seeds 1..2 --shard 0/1 --out shards", "merge shards --out out"),
    ("", "compare recreate.yaml broken-nodes.yaml --out out"),
    ("", "regress recreate.yaml --bless --baselines out"),
    ("", "whatif web.yaml --restart deployment/web --seed 1 --out out"),
    ("", "whatif web.yaml --out out"),
    ("", "serve --docker --nodes 1 --paused --no-plots --out out -- true"),
    ("", "shake web.yaml --out out -- false"),
    ("", "manual --date 2027-01-01 out"),
];

/// Names that no finished command leaves, or that no release lists.
const OTHER_NAMES: &str = "INCOMPLETE .sim-files .originals .part-summary.json kubeconfig open.html sim-control \
                           docker.sock journal.jsonl finished-runs.jsonl pods.parquet case-3.html 2.yaml \
                           2/controller.log fixes/mine.yaml window-1s-2s/pods.csv";

fn workplace() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    for file in ["recreate.yaml", "broken-nodes.yaml", "web.yaml", "dump.yaml"] {
        fs::copy(Path::new("tests/released/0.5.0/scenarios").join(file), folder.path().join(file)).unwrap();
    }
    folder
}

fn run(folder: &TempDir, line: &str) -> Output {
    sim(folder, &Vec::from_iter(line.split(' ')))
}

#[track_caller]
fn assert_works(folder: &TempDir, line: &str) {
    let output = run(folder, line);
    assert!(matches!(status(&output), 0 | 1 | 4), "{line}: {}", complaints(&output));
}

/// All files below a folder.
fn contents(folder: &Path) -> BTreeMap<String, Vec<u8>> {
    let mut all = BTreeMap::new();
    for name in clustersim_report::folder::entries(folder) {
        let path = folder.join(&name);
        if path.is_dir() {
            all.extend(contents(&path).into_iter().map(|(inner, bytes)| (format!("{name}/{inner}"), bytes)));
        } else {
            all.insert(name, fs::read(path).unwrap());
        }
    }
    all
}

fn plant(path: &Path) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, MINE).unwrap();
}

fn all_names() -> BTreeSet<String> {
    let mut names = BTreeSet::from_iter(OTHER_NAMES.split(' ').map(str::to_owned));
    names.extend(clustersim_report::exporters(true).iter().map(|exporter| exporter.file().to_owned()));
    for release in fs::read_dir("tests/released").unwrap() {
        let listed = fs::read_to_string(release.unwrap().path().join("interface/files.txt")).unwrap_or_default();
        names.extend(listed.lines().map(|line| line.split_once(": ").unwrap().1.to_owned()));
    }
    names
}

/// The test acts like a user: it moves the files that an error names, until the command works.
#[test]
fn foreign_files_under_all_our_names_are_refused_before_the_run_or_left_alone() {
    for_each(&sample(&WRITERS, 3), |(preparation, line)| {
        let [clean, crowded] = [(); 2].map(|()| workplace());
        for folder in [&clean, &crowded].into_iter().filter(|_| !preparation.is_empty()) {
            assert_works(folder, preparation);
        }
        assert_works(&clean, line);
        let written = contents(&clean.path().join("out"));

        let out = crowded.path().join("out");
        let mut planted = all_names();
        planted.extend(written.keys().cloned());
        if *preparation == RUN {
            // `sim view` takes a folder with a newer whatif.json for that of a what-if.
            planted.retain(|name| !["record.bin.zst", "scenario.json", ".sim-files", "whatif.json"].contains(&&**name));
        }
        planted.iter().for_each(|name| plant(&out.join(name)));
        loop {
            let before = contents(&out);
            let output = run(&crowded, line);
            let after = contents(&out);
            for name in &planted {
                assert!(after.get(name).is_some_and(|bytes| bytes == MINE), "{line} has destroyed {name}");
            }
            if matches!(status(&output), 0 | 1 | 4) {
                assert!(written.keys().all(|name| after.contains_key(name)), "{line}");
                break;
            }
            assert!(before == after && output.stdout.is_empty(), "{line} was refused late: {}", complaints(&output));
            let words = Vec::from_iter(complaints(&output).split([' ', ',', ':', '\n']));
            // The first file has its whole path. The others are named within the output folder.
            let folder = if line.contains("--window") { "window-1s-2s/" } else { "" };
            let is_named = |name: &String| {
                words.contains(&&*format!("out/{name}"))
                    || name.strip_prefix(folder).is_some_and(|it| words.contains(&it))
            };
            let named = Vec::from_iter(planted.extract_if(.., is_named));
            assert!(!named.is_empty(), "{line} names no file: {}", complaints(&output));
            named.iter().for_each(|name| fs::remove_file(out.join(name)).unwrap());
        }

        // Without its ledger, the folder is like that of a released version.
        _ = fs::remove_file(clean.path().join("out/.sim-files"));
        assert_works(&clean, line);
    });
}

#[test]
#[cfg(all(feature = "real", target_os = "linux"))]
fn real_runs_refuse_a_foreign_file_before_they_start() {
    let of_validation = ["out/validation.csv", "out/validation.json", "out/validation.png", "out/processes"];
    for (line, names) in [
        ("validate validate-smoke --runtime process --out out", &of_validation[..]),
        ("real validate-smoke --runtime process --out out", &["out/pods.csv", "out/processes/etcd-1/log"]),
        ("calibrate --quick --runtime process", &["output/profiles/this-host.json"]),
    ] {
        for name in names {
            let folder = tempfile::tempdir().unwrap();
            plant(&folder.path().join(name));
            let output = run(&folder, line);
            assert!(status(&output) == 3 && complaints(&output).contains(name), "{line}: {}", complaints(&output));
            assert_eq!(contents(folder.path()), BTreeMap::from([(name.to_string(), MINE.to_vec())]));
        }
    }
}

#[test]
fn an_input_is_not_replaced_even_if_it_is_named_as_the_output() {
    let folder = workplace();
    assert_works(&folder, RUN);
    std::os::unix::fs::symlink("web.yaml", folder.path().join("link")).unwrap();
    let before = contents(folder.path());
    for line in [
        "run broken-nodes.yaml --audit-log web.yaml",
        "run out --seed 2 --out out",
        "serve out/scenario.json --out out -- true",
        "graph web.yaml --out link",
        "import dump.yaml --out ./dump.yaml",
        "view out --no-open --out out/record.bin.zst",
        "whatif web.yaml --markdown web.yaml",
        "regress recreate.yaml --junit recreate.yaml",
        "shake web.yaml --junit web.yaml -- false",
    ] {
        let output = run(&folder, line);
        assert!(matches!(status(&output), 2 | 3) && complaints(&output).contains(" input"), "{line}: {output:?}");
        assert!(contents(folder.path()) == before, "{line}");
    }
    assert_works(&folder, "run out --until 5s --no-plots --out out");
    assert!(contents(folder.path()) == before, "a run can be repeated in its own folder");
}
