//! Rules for the source that neither rustc, clippy nor rustfmt checks: unused files and
//! dependencies, the format of comments, and the list of crates in the manual.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The maximum number of code lines in a file. A longer file should be two.
const CODE_LINES_MAX: usize = 650;

/// The maximum width of a comment in columns. Code may have 120, which rustfmt checks.
const COMMENT_WIDTH: usize = 100;

/// The allowed entries of the top level, besides those that begin with a dot.
const TOP_LEVEL: [&str; 14] = [
    "deploy",
    "examples",
    "Cargo.toml",
    "Cargo.lock",
    "src",
    "scenarios",
    "docs",
    "tests",
    "output",
    "README.md",
    "CHANGELOG.md",
    "CONTRIBUTING.md",
    "LICENSE",
    "target",
];

/// The libraries that must stay direct dependencies.
const GIVEN: [&str; 8] = ["rand", "rand_chacha", "serde", "serde_json", "clap", "indicatif", "plotters", "csv"];

#[test]
fn every_source_file_belongs_to_a_module() {
    let mut reached = BTreeSet::new();
    let is_root = |file: &PathBuf| file.ends_with("lib.rs") || file.ends_with("main.rs");
    let mut next: Vec<PathBuf> = source_files().into_iter().chain(test_files()).filter(is_root).collect();
    while let Some(file) = next.pop() {
        let folder = match file.file_stem().and_then(|stem| stem.to_str()) {
            Some("mod" | "lib" | "main") => file.parent().expect("a file is in a folder").to_owned(),
            _ => file.with_extension(""),
        };
        for module in modules(&read(&file)) {
            let flat = folder.join(format!("{module}.rs"));
            next.push(if flat.exists() { flat } else { folder.join(&module).join("mod.rs") });
        }
        assert!(file.exists(), "{} is declared and does not exist", file.display());
        reached.insert(file);
    }
    let unused: Vec<PathBuf> =
        source_files().into_iter().chain(test_files()).filter(|file| !reached.contains(file)).collect();
    assert!(unused.is_empty(), "no `mod` line leads to {unused:?}");
}

#[test]
fn no_source_file_is_too_long() {
    for file in source_files().into_iter().chain(test_files()) {
        let lines =
            read(&file).lines().filter(|line| !line.trim().is_empty() && !line.trim_start().starts_with("//")).count();
        assert!(lines <= CODE_LINES_MAX, "split {}: it has {lines} lines of code", file.display());
    }
}

#[test]
fn comments_are_at_most_100_columns_wide() {
    let mut wrong = Vec::new();
    for file in source_files().into_iter().chain(test_files()) {
        for (number, line) in read(&file).lines().enumerate() {
            let comment = line.trim_start().trim_start_matches(['/', '!']).trim_start();
            let may_be_wide = comment.starts_with('|') || comment.contains("://") || comment.contains("](");
            if line.trim_start().starts_with("//") && line.chars().count() > COMMENT_WIDTH && !may_be_wide {
                wrong.push(format!("{}:{}", file.display(), number + 1));
            }
        }
    }
    assert!(wrong.is_empty(), "these comments are wider than {COMMENT_WIDTH} columns:\n{}", wrong.join("\n"));
}

#[test]
fn a_blank_line_stands_before_each_function() {
    let mut wrong = Vec::new();
    for file in source_files().into_iter().chain(test_files()) {
        let code = read(&file);
        let lines: Vec<&str> = code.lines().map(str::trim).collect();
        for (number, _) in lines.iter().enumerate().filter(|(_, line)| begins_a_function(line)) {
            let above = line_above_its_comments_and_attributes(&lines[..number]);
            let opens_a_block = above.is_none_or(|above| above.ends_with(['{', '(', '[', '|']));
            if !opens_a_block && above != Some("") {
                wrong.push(format!("{}:{}", file.display(), number + 1));
            }
        }
    }
    assert!(wrong.is_empty(), "no blank line stands before these functions:\n{}", wrong.join("\n"));
}

#[test]
fn each_dependency_is_used_and_has_a_comment() {
    let mut used = BTreeSet::new();
    for folder in crates().into_iter().chain([PathBuf::new()]) {
        let files = match folder.as_os_str().is_empty() {
            true => test_files().into_iter().chain(["src/lib.rs".into(), "src/main.rs".into()]).collect(),
            false => rust_files(&folder),
        };
        let (code, manifest): (String, _) = (files.iter().map(read).collect(), folder.join("Cargo.toml"));
        for name in dependencies(&read(&manifest), |section| !section.contains("workspace")).into_keys() {
            assert!(uses(&code, &name), "{}: {name} is not used", manifest.display());
            used.insert(name);
        }
    }
    for (name, explained) in dependencies(&read("Cargo.toml"), |section| section.contains("workspace")) {
        assert!(explained, "{name} has no comment that says what it is for");
        assert!(used.contains(&name), "no crate depends on {name}");
    }
    for given in GIVEN {
        assert!(used.contains(given), "{given} is not a direct dependency");
    }
}

#[test]
fn every_crate_is_tested_and_described() {
    let (workspace, architecture) = (read("Cargo.toml"), read("docs/architecture.md"));
    let tested = workspace.split_once("default-members").and_then(|(_, rest)| rest.split_once(']')).unwrap().0;
    for folder in crates() {
        let names = [folder.clone(), folder.with_file_name("*")].map(|name| format!("\"{}\"", name.display()));
        assert!(names.iter().any(|name| tested.contains(name)), "default-members lacks {}", names[0]);
        assert!(architecture.contains(&format!("| `{}` |", folder.display())), "the manual lacks {}", names[0]);
        let has_tests = rust_files(&folder).iter().any(|file| read(file).contains("#[test]"));
        assert!(!has_tests || !read(folder.join("Cargo.toml")).contains("\ntest = false"), "{}", names[0]);
    }
}

/// The function `ignored` of `.ci/common` finds the tests of a group by their reasons.
#[test]
fn a_script_runs_each_ignored_test() {
    let scripts = read(".ci/run") + &read(".ci/full");
    let words: Vec<&str> =
        scripts.lines().filter(|line| !line.trim().starts_with('#')).flat_map(str::split_whitespace).collect();
    for file in source_files().into_iter().chain(test_files()) {
        for line in read(&file).lines().map(str::trim).filter(|line| line.starts_with("#[ignore")) {
            let group = line.split_once(':').and_then(|(start, _)| start.strip_prefix("#[ignore = \""));
            let is_run = group.is_some_and(|group| words.windows(2).any(|pair| pair == ["ignored", group]));
            assert!(is_run, "{}: {line} must begin with a group that .ci/run or .ci/full runs", file.display());
        }
    }
}

#[test]
fn the_last_line_of_a_script_names_what_failed_and_what_was_skipped() {
    for (script, status, last_line) in [
        ("check true", 0, "all passed"),
        ("check false; check true", 1, "FAILED: false"),
        ("skip helm why", 0, "passed; SKIPPED: helm"),
        ("CI=true; skip helm why", 1, "FAILED: helm is not in SIM_ALLOWED_SKIPS; SKIPPED: helm"),
        ("CI=true SIM_ALLOWED_SKIPS='a helm'; skip helm why", 0, "passed; SKIPPED: helm"),
        ("part_a() { check true; }; start_beside a; check await_beside", 0, "all passed"),
        ("part_a() { check false; skip b c; }; start_beside a; check await_beside", 1, "FAILED: false; SKIPPED: b"),
        ("part_a() { step false; check true; }; start_beside a; check await_beside", 1, "FAILED: await_beside"),
        ("check ignored no-such-group", 1, "FAILED: ignored no-such-group"),
    ] {
        let mut bash = Command::new("bash");
        bash.arg("-c").arg(format!("set -eo pipefail; source .ci/common; {script}; conclude"));
        let output = bash.env_remove("CI").env_remove("SIM_ALLOWED_SKIPS").output().unwrap();
        assert_eq!(crate::program::printed(&output).lines().last(), Some(last_line), "{script}");
        assert_eq!(output.status.code(), Some(status), "{script}");
    }
}

#[test]
fn the_workflow_has_a_job_for_each_part_and_other_names_are_refused() {
    let run = |argument| Command::new("bash").args([".ci/run", argument]).output().unwrap();
    let parts = Vec::from_iter(crate::program::printed(&run("--list")).lines().map(str::to_owned)).join(", ");
    assert!(read(".github/workflows/ci.yml").contains(&format!("part: [{parts}]")), "{parts}");
    for wrong in ["test", "lints tests"] {
        assert_eq!(run(wrong).status.code(), Some(2), "{wrong}");
    }
}

#[test]
fn the_top_level_has_no_other_files() {
    for file in tracked() {
        let top = file.components().next().expect("a path has a first part").as_os_str().to_string_lossy().into_owned();
        assert!(top.starts_with('.') || TOP_LEVEL.contains(&top.as_str()), "{}", file.display());
        assert!(!file.starts_with("target"), "{}", file.display());
        assert!(
            !file.starts_with("output") || file == Path::new("output/.gitkeep"),
            "{} is the output of a run",
            file.display()
        );
    }
    assert!(Path::new("output/.gitkeep").exists());
    assert!(read("LICENSE").contains("Apache License"));
}

#[test]
fn no_file_has_absolute_paths_or_marks_of_unfinished_work() {
    // Each word is written in two parts, so that this file doesn't contain it.
    let banned = [
        concat!("TO", "DO"),
        concat!("FIX", "ME"),
        concat!("todo", "!("),
        concat!("unimplemented", "!("),
        concat!("/ho", "me/"),
        concat!("/ro", "ot/"),
        concat!("/wo", "rk/"),
        concat!("/t", "mp/"),
        concat!("crates", ".io"),
    ];
    let index = concat!("source = \"registry+https://github.com/rust-lang/", "crates", ".io-index\"");
    let mut wrong = Vec::new();
    // Recordings of containers have paths within those.
    let recordings = ["tests/docker-cases", "tests/real/pods/corners.jsonl", "tests/serve/docker/cases"];
    let files = tracked().into_iter().filter(|file| !recordings.iter().any(|folder| file.starts_with(folder)));
    for file in files {
        let Ok(text) = fs::read_to_string(&file) else { continue };
        for (number, line) in text.lines().enumerate() {
            let is_registry = file.ends_with("Cargo.lock") && line == index;
            if let Some(word) = banned.iter().find(|word| line.contains(**word)).filter(|_| !is_registry) {
                wrong.push(format!("{}:{}: {word}", file.display(), number + 1));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn only_base_cli_serve_and_the_real_host_may_use_what_clippy_toml_bans() {
    let exception = concat!("clippy::", "disallowed");
    for file in source_files() {
        let may = file.starts_with("src/serve")
            || file.starts_with("src/base")
            || file.starts_with("src/cli")
            || file == Path::new("src/processes/threads.rs");
        assert!(may || !read(&file).contains(exception), "{} allows a banned type or method", file.display());
    }
}

#[test]
fn the_changelog_has_a_section_for_the_current_version() {
    let heading = format!("## [{}]", env!("CARGO_PKG_VERSION"));
    assert!(
        read("CHANGELOG.md").lines().any(|line| line.starts_with(&heading)),
        "CHANGELOG.md has no section {heading}"
    );
}

fn read(path: impl AsRef<Path>) -> String {
    let path = path.as_ref();
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn entries(folder: &str) -> BTreeSet<String> {
    fs::read_dir(folder)
        .expect("a folder")
        .map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned())
        .collect()
}

fn files_below(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for name in entries(folder.to_str().expect("a name in UTF-8")) {
        let path = folder.join(name);
        // Output of builds and of the fuzzer.
        if ["target", "corpus", "artifacts", "node_modules"].iter().any(|made| path.ends_with(made)) {
            continue;
        }
        if path.is_dir() { files.extend(files_below(&path)) } else { files.push(path) }
    }
    files
}

fn rust_files(folder: impl AsRef<Path>) -> Vec<PathBuf> {
    files_below(folder.as_ref()).into_iter().filter(|file| file.extension().is_some_and(|kind| kind == "rs")).collect()
}

/// The source files of the library and the program.
fn source_files() -> Vec<PathBuf> {
    rust_files("src")
}

/// The source files of the test programs.
fn test_files() -> Vec<PathBuf> {
    ["tests/suite", "tests/real", "tests/support"].into_iter().flat_map(rust_files).collect()
}

/// The folders of the crates below `src/`.
fn crates() -> Vec<PathBuf> {
    let manifests = files_below(Path::new("src")).into_iter().filter(|file| file.ends_with("Cargo.toml"));
    manifests.map(|file| file.parent().expect("a file is in a folder").to_owned()).collect()
}

/// Whether a line, without its indentation, is the first one of a function's signature.
fn begins_a_function(line: &str) -> bool {
    let mut words = line.split_whitespace().skip_while(|word| {
        word.starts_with("pub") || word.starts_with('"') || ["const", "async", "unsafe", "extern"].contains(word)
    });
    words.next() == Some("fn") && words.next().is_some()
}

/// The nearest line above that is neither a comment nor part of an attribute.
fn line_above_its_comments_and_attributes<'a>(lines: &[&'a str]) -> Option<&'a str> {
    let mut inside_an_attribute = false;
    lines.iter().rev().copied().find(|line| {
        let begins_an_attribute = line.starts_with("#[");
        let belongs = inside_an_attribute || begins_an_attribute || line.starts_with("//") || *line == ")]";
        inside_an_attribute = (inside_an_attribute || *line == ")]") && !begins_an_attribute;
        !belongs
    })
}

/// The files that git tracks. Without git, as in a source archive: all files but those of builds
/// and runs.
fn tracked() -> Vec<PathBuf> {
    let files: Vec<PathBuf> = match Command::new("git").args(["ls-files", "-z"]).output() {
        Ok(output) if output.status.success() => String::from_utf8_lossy(&output.stdout)
            .split('\0')
            .filter(|name| !name.is_empty())
            .map(PathBuf::from)
            .collect(),
        _ => {
            let kept = |name: &String| !name.starts_with('.') && !["target", "output"].contains(&name.as_str());
            let below = |name: String| {
                if Path::new(&name).is_dir() { files_below(Path::new(&name)) } else { vec![name.into()] }
            };
            entries(".").into_iter().filter(kept).flat_map(below).collect()
        }
    };
    files.into_iter().filter(|file| file.exists()).collect()
}

/// The names in `mod name;` lines.
fn modules(code: &str) -> Vec<String> {
    let name = |line: &str| {
        let line = line.strip_suffix(';')?;
        let (before, name) = line.rsplit_once("mod ")?;
        (before.is_empty() || before.starts_with("pub")).then(|| name.to_owned())
    };
    assert!(!code.contains(concat!("#[", "path")), "a module's file has the module's name");
    code.lines().map(str::trim).filter_map(name).collect()
}

/// The dependencies in some sections of a Cargo.toml, and whether each has a comment above it or
/// above its group.
fn dependencies(manifest: &str, is_wanted: fn(&str) -> bool) -> BTreeMap<String, bool> {
    let (mut found, mut inside, mut explained) = (BTreeMap::new(), false, false);
    for line in manifest.lines() {
        match line {
            _ if line.starts_with('[') => {
                (inside, explained) = (line.ends_with("dependencies]") && is_wanted(line), false)
            }
            "" => explained = false,
            _ if line.starts_with('#') => explained = true,
            _ if inside => {
                let name = line.split([' ', '=', '.']).next().expect("a name");
                found.insert(name.to_owned(), explained);
            }
            _ => {}
        }
    }
    found
}

/// Whether code names a dependency's crate.
fn uses(code: &str, dependency: &str) -> bool {
    let name = dependency.replace('-', "_");
    code.match_indices(&name).any(|(at, _)| {
        let before = code[..at].chars().next_back().unwrap_or(' ');
        let after = &code[at + name.len()..];
        !before.is_alphanumeric() && before != '_' && ["::", ";", " as "].iter().any(|next| after.starts_with(next))
    })
}
