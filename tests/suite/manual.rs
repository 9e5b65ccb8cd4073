//! The README and the manual agree with the program: commands, files, links, scenarios, fields and
//! the example.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use clustersim_report::{Report, text};

use crate::runs::shipped;

/// The README gets a new user running. Reference material belongs in docs/.
const README_BYTES_MAX: usize = 6 * 1024;

/// The README and each page of docs/, with its text.
fn pages() -> Vec<(PathBuf, String)> {
    let entries = fs::read_dir("docs").expect("docs/ can be read").map(|entry| entry.expect("an entry").path());
    let mut paths: Vec<PathBuf> = entries.filter(|path| path.extension().is_some_and(|kind| kind == "md")).collect();
    paths.push("README.md".into());
    paths.sort();
    let read = |path: PathBuf| {
        let text = fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        (path, text)
    };
    paths.into_iter().map(read).collect()
}

fn page(path: &str) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// The code blocks of a Markdown text.
fn code_blocks(text: &str) -> impl Iterator<Item = &str> {
    text.split("```").skip(1).step_by(2).map(|block| block.split_once('\n').map_or("", |(_, code)| code))
}

#[test]
fn the_readme_is_short() {
    let bytes = page("README.md").len();
    assert!(bytes <= README_BYTES_MAX, "README.md has {bytes} bytes");
}

#[test]
fn the_readme_shows_what_the_first_scenario_prints() {
    let readme = page("README.md");
    let shown = code_blocks(&readme).find(|block| block.contains("fault began: ")).expect("an extract of the summary");
    let record = shipped("node-failure", 1);
    let summary = text::summary(&Report::new(&record), false);
    assert!(summary.contains(shown), "{shown}\nis not a part of\n{summary}");
}

#[test]
fn the_readme_lists_every_page() {
    let readme = page("README.md");
    for (path, _) in pages() {
        assert!(path == Path::new("README.md") || readme.contains(&format!("]({})", path.display())), "{path:?}");
    }
}

#[test]
fn links_lead_to_files() {
    for (path, text) in pages() {
        let folder = path.parent().expect("a page is in a folder");
        for link in text.split("](").skip(1).filter_map(|rest| rest.split([')', '#']).next()) {
            let outside = link.is_empty() || link.starts_with("http");
            assert!(outside || folder.join(link).exists(), "{} links to {link}", path.display());
        }
    }
}

#[test]
fn links_lead_to_headings() {
    let anchor = |heading: &str| {
        let words = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        words.replace(|letter: char| !letter.is_alphanumeric() && !"-_".contains(letter), "")
    };
    for (path, text) in pages() {
        let links = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        for (file, wanted) in links.filter(|link| !link.starts_with("http")).filter_map(|link| link.split_once('#')) {
            let target = if file.is_empty() { path.clone() } else { path.with_file_name(file) };
            let target = page(&target.to_string_lossy());
            let found = target.lines().any(|line| line.starts_with('#') && anchor(line) == wanted);
            assert!(found, "{} links to {file}#{wanted}", path.display());
        }
    }
}

#[test]
fn files_that_are_named_exist() {
    for (path, text) in pages() {
        for word in text.split(['`', '(', ')', ' ', '\n']) {
            let file = word.split(['#', ':']).next().unwrap_or_default();
            let is_pattern =
                file.contains(['*', '<']) || ["NAME", "KIND", "FAULT"].iter().any(|part| file.contains(part));
            if ["src/", "tests/", "scenarios/", ".ci/"].iter().any(|top| file.starts_with(top)) && !is_pattern {
                assert!(Path::new(file).exists(), "{} names {file}", path.display());
            }
        }
    }
}

#[test]
fn commands_exist() {
    let mut seen = 0;
    for (path, text) in pages() {
        for line in code_blocks(&text).flat_map(str::lines) {
            let line = line.trim().split(" #").next().unwrap_or_default();
            let command = line.trim_start_matches("- run: ");
            let run = command.split_once(" -- ").filter(|(before, _)| before.starts_with("cargo run"));
            let run = run.map(|(_, run)| run).or_else(|| command.strip_prefix("sim "));
            if let Some(run) = run {
                let words: Vec<&str> = run.split_whitespace().collect();
                let help = Command::new(env!("CARGO_BIN_EXE_sim")).args([words[0], "--help"]).output();
                let help = help.expect("sim starts");
                assert!(help.status.success(), "{}: {line}: sim has no {}", path.display(), words[0]);
                let help = String::from_utf8_lossy(&help.stdout);
                for flag in words.iter().filter(|word| word.starts_with("--")) {
                    assert!(help.contains(flag), "{}: {line}: sim {} has no {flag}", path.display(), words[0]);
                }
                seen += 1;
            } else if let Some((_, rest)) = command.split_once(" --test ") {
                let program = rest.split_whitespace().next().unwrap_or_default();
                assert!(Path::new("tests").join(program).join("main.rs").exists(), "{}: {line}", path.display());
            }
        }
    }
    assert!(seen >= 20, "{seen} commands");
}

#[test]
fn the_manual_lists_every_shipped_scenario() {
    let files = fs::read_dir("scenarios").expect("scenarios/ can be read");
    let files = files.map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned());
    let files: BTreeSet<String> = files.filter_map(|name| name.strip_suffix(".json").map(str::to_owned)).collect();
    let shipped: BTreeSet<String> =
        clustersim_scenario::shipped().iter().map(|scenario| scenario.name.to_string()).collect();
    assert_eq!(files, shipped);
    let manual = page("docs/reference/scenarios.md");
    for scenario in clustersim_scenario::shipped() {
        let row = format!("| `{}` | {} |\n", scenario.name, scenario.about);
        assert!(manual.contains(&row), "docs/reference/scenarios.md lacks {row}");
    }
}

#[test]
fn the_manual_names_every_field_step_and_fault() {
    let schema: serde_json::Value = serde_json::from_str(&page("scenarios/schema/scenario.json")).unwrap();
    let manual = page("docs/reference/scenarios.md");
    for (what, properties) in [
        ("the file", &schema["properties"]),
        ("a fault", &schema["$defs"]["Fault"]["properties"]),
        ("a step", &schema["$defs"]["Step"]["properties"]),
    ] {
        let properties = properties.as_object().unwrap_or_else(|| panic!("the schema describes {what}"));
        for field in properties.keys() {
            let named = [format!("`{field}`"), format!("\"{field}\"")];
            assert!(named.iter().any(|name| manual.contains(name)), "docs/reference/scenarios.md lacks {field} of {what}");
        }
    }
}

#[test]
fn the_example_of_the_manual_is_valid() {
    let manual = page("docs/reference/scenarios.md");
    let example = code_blocks(&manual).find(|block| block.contains("\"version\"")).expect("a complete example");
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("one.json");
    fs::write(&file, example).unwrap();
    let source = clustersim_scenario::find(file.to_str().unwrap()).unwrap();
    let loaded = clustersim_scenario::load(&source, &[]).unwrap_or_else(|errors| panic!("{errors:?}"));
    assert!(loaded.warnings.is_empty(), "{:?}", loaded.warnings);
}
