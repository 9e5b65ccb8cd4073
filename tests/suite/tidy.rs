//! Rules for the source that neither rustc, clippy nor rustfmt checks: layers of modules, unused
//! files and dependencies, the format of comments, and a README that agrees with the program.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The maximum number of code lines in a file. A longer file should be two.
const CODE_LINES_MAX: usize = 650;

/// The maximum width of a comment in columns. Code may have 120, which rustfmt checks.
const COMMENT_WIDTH: usize = 100;

/// The root modules. `mod` lines must lead from them to every other file.
const ROOTS: [&str; 4] = ["src/lib.rs", "src/main.rs", "tests/suite/main.rs", "tests/real/main.rs"];

/// The allowed entries of the top level, besides those that begin with a dot.
const TOP_LEVEL: [&str; 12] = [
    "deploy",
    "Cargo.toml",
    "Cargo.lock",
    "src",
    "scenarios",
    "docs",
    "tests",
    "output",
    "README.md",
    "CHANGELOG.md",
    "LICENSE",
    "target",
];

/// The libraries that must stay direct dependencies.
const GIVEN: [&str; 8] = ["rand", "rand_chacha", "serde", "serde_json", "clap", "indicatif", "plotters", "csv"];

#[test]
fn a_module_uses_only_modules_in_lower_layers() {
    let layers = layers();
    let mut wrong = Vec::new();
    for file in source_files() {
        let Some(module) = module_of(&file).filter(|module| module != "lib") else { continue };
        let code = code_without_tests(&file);
        for used in modules_used(&code) {
            let from = layers[&module];
            let to = *layers.get(&used).unwrap_or_else(|| panic!("{}: there is no module {used}", file.display()));
            if used != module && to >= from {
                wrong.push(format!("{}: {module} (layer {from}) uses {used} (layer {to})", file.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn the_table_of_layers_in_lib_rs_has_every_module() {
    let code = read("src/lib.rs");
    let declared: BTreeSet<String> = modules(&code).into_iter().collect();
    let mut mapped: BTreeSet<String> = layers().into_keys().collect();
    for module in modules(&read("src/main.rs")).iter().map(String::as_str).chain(["main"]) {
        assert!(mapped.remove(module), "{module}.rs has no layer");
    }
    assert_eq!(declared, mapped);
}

#[test]
fn every_source_file_belongs_to_a_module() {
    let mut reached = BTreeSet::new();
    let mut next: Vec<PathBuf> = ROOTS.into_iter().map(PathBuf::from).collect();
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
    let manifest = read("Cargo.toml");
    let source: String = source_files().iter().map(|file| code_without_tests(file)).collect();
    let tests: String =
        files_below(Path::new("tests")).iter().filter_map(|file| fs::read_to_string(file).ok()).collect();
    let dependencies = dependencies(&manifest, "[dependencies]");
    for (name, explained) in &dependencies {
        assert!(explained, "{name} has no comment that says what it is for");
        assert!(uses(&source, name), "{name} is not used in src");
    }
    for (name, explained) in self::dependencies(&manifest, "[dev-dependencies]") {
        assert!(explained, "{name} has no comment that says what it is for");
        assert!(uses(&tests, &name), "{name} is not used in tests");
    }
    for given in GIVEN {
        assert!(dependencies.contains_key(given), "{given} is not a direct dependency");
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
    let files = tracked().into_iter().filter(|file| !file.starts_with("tests/docker-cases"));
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
fn only_base_cli_and_the_real_host_may_use_what_clippy_toml_bans() {
    let exception = concat!("clippy::", "disallowed");
    for file in source_files() {
        let may = file.starts_with("src/base")
            || file.starts_with("src/cli")
            || file == Path::new("src/host/real/threads.rs");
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
        // Output of the fuzzer.
        if path.starts_with("tests/fuzz") && ["target", "corpus", "artifacts"].iter().any(|made| path.ends_with(made)) {
            continue;
        }
        if path.is_dir() { files.extend(files_below(&path)) } else { files.push(path) }
    }
    files
}

/// The source files of the library and the program.
fn source_files() -> Vec<PathBuf> {
    files_below(Path::new("src")).into_iter().filter(|file| file.extension().is_some_and(|kind| kind == "rs")).collect()
}

/// The source files of the test programs.
fn test_files() -> Vec<PathBuf> {
    let files = ["tests/suite", "tests/real"].into_iter().flat_map(|folder| files_below(Path::new(folder)));
    files.filter(|file| file.extension().is_some_and(|kind| kind == "rs")).collect()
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

/// The layer of each module, from the table in `src/lib.rs`.
fn layers() -> BTreeMap<String, u32> {
    let mut layers = BTreeMap::new();
    for line in read("src/lib.rs").lines() {
        let cells: Vec<&str> = line.trim_start_matches("//!").split('|').map(str::trim).collect();
        let Some(layer) = cells.get(1).and_then(|cell| cell.parse().ok()) else { continue };
        for module in cells[2].split(", ") {
            layers.insert(module.trim_matches(['[', ']', '`']).trim_end_matches(".rs").to_owned(), layer);
        }
    }
    assert!(layers.len() > 10, "{layers:?}");
    layers
}

/// The top-level module that a file belongs to.
fn module_of(file: &Path) -> Option<String> {
    let part = file.components().nth(1)?.as_os_str().to_str()?;
    Some(part.trim_end_matches(".rs").to_owned())
}

/// The code of a file without comments and test modules. Empty if the file itself is a test module.
fn code_without_tests(file: &Path) -> String {
    let declared_for_tests = |parent: PathBuf, name: &str| {
        fs::read_to_string(parent).is_ok_and(|code| {
            let lines: Vec<&str> = code.lines().map(str::trim).collect();
            lines.windows(2).any(|two| two[0] == "#[cfg(test)]" && two[1].ends_with(&format!("mod {name};")))
        })
    };
    let folder = file.parent().expect("a file is in a folder");
    let name = file.file_stem().and_then(|stem| stem.to_str()).expect("a name in UTF-8");
    if [folder.join("mod.rs"), folder.with_extension("rs")].into_iter().any(|parent| declared_for_tests(parent, name)) {
        return String::new();
    }
    let (mut kept, mut in_tests, mut next_is_test) = (String::new(), false, false);
    for line in read(file).lines() {
        if in_tests {
            in_tests = line != "}";
        } else if next_is_test && line.starts_with("mod ") && line.ends_with('{') {
            in_tests = true;
        } else if !line.trim_start().starts_with("//") {
            kept.push_str(line);
            kept.push('\n');
        }
        next_is_test = line == "#[cfg(test)]";
    }
    kept
}

/// The top-level modules that code names, as in `crate::module::...` and
/// `use crate::{module, other::Type}`.
fn modules_used(code: &str) -> BTreeSet<String> {
    let mut modules = BTreeSet::new();
    for (at, _) in code.match_indices("crate::") {
        let rest = &code[at + "crate::".len()..];
        if code[..at].ends_with(|before: char| before.is_alphanumeric() || before == '_') {
            continue;
        }
        let Some(group) = rest.strip_prefix('{') else {
            modules.insert(first_name(rest));
            continue;
        };
        let (mut depth, mut start) = (0, 0);
        for (place, letter) in group.char_indices() {
            match letter {
                '{' => depth += 1,
                '}' | ',' if depth == 0 => {
                    modules.insert(first_name(group[start..place].trim()));
                    start = place + 1;
                    if letter == '}' {
                        break;
                    }
                }
                '}' => depth -= 1,
                _ => {}
            }
        }
    }
    modules.remove("");
    modules
}

fn first_name(path: &str) -> String {
    path.chars().take_while(|letter| letter.is_alphanumeric() || *letter == '_').collect()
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

/// The dependencies in a section of Cargo.toml, and whether each has a comment above it or above
/// its group.
fn dependencies(manifest: &str, section: &str) -> BTreeMap<String, bool> {
    let (mut found, mut inside, mut explained) = (BTreeMap::new(), false, false);
    for line in manifest.lines() {
        match line {
            _ if line.starts_with('[') => (inside, explained) = (line == section, false),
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
        !before.is_alphanumeric() && before != '_' && (after.starts_with("::") || after.starts_with(';'))
    })
}
