//! The README and the manual agree with the program: commands, files, links, scenarios, fields and
//! the example.

mod commands;
mod reference;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use clustersim_report::{Report, text};

use crate::runs::shipped;

/// The README gets a new user running. Reference material belongs in docs/.
const README_BYTES_MAX: usize = 6 * 1024;

/// The README, the guide for contributors and each page below docs/, with its text.
fn pages() -> Vec<(PathBuf, String)> {
    let (mut paths, mut folders) = (vec![PathBuf::from("README.md"), "CONTRIBUTING.md".into()], vec!["docs".into()]);
    while let Some(folder) = folders.pop() {
        for path in fs::read_dir::<PathBuf>(folder).unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|kind| kind == "md") {
                paths.push(path);
            }
        }
    }
    paths.sort();
    paths.into_iter().map(|path| (path.clone(), page(&path.to_string_lossy()))).collect()
}

fn pages_with_links() -> Vec<(PathBuf, String)> {
    pages().into_iter().chain(["CHANGELOG.md", "examples/README.md"].map(|path| (path.into(), page(path)))).collect()
}

fn page(path: &str) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// The code blocks of a Markdown text: the words after the opening fence, and the code.
fn code_blocks(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.split("```").skip(1).step_by(2).filter_map(|block| block.split_once('\n'))
}

#[test]
fn the_readme_is_short() {
    let bytes = page("README.md").len();
    assert!(bytes <= README_BYTES_MAX, "README.md has {bytes} bytes");
}

#[test]
fn the_readme_shows_what_the_first_scenario_prints() {
    let readme = page("README.md");
    let (_, shown) =
        code_blocks(&readme).find(|(_, code)| code.contains("Cause: ")).expect("an extract of the summary");
    let record = shipped("node-failure", 1);
    let summary = text::summary(&Report::new(&record), false);
    assert!(shown.split("...\n").all(|part| summary.contains(part)), "{shown}\nis not a part of\n{summary}");
}

#[test]
fn an_index_lists_every_page() {
    assert!(page("README.md").contains("](docs/README.md)"));
    for (path, _) in pages().iter().filter(|(path, _)| path.starts_with("docs") && path != "docs/README.md") {
        let mut indexes = path.ancestors().skip(1).map(|folder| folder.join("README.md"));
        let index = indexes.find(|index| index != path && index.exists()).expect("docs/ has an index");
        let link = path.strip_prefix(index.parent().unwrap()).unwrap();
        assert!(page(&index.to_string_lossy()).contains(&format!("]({})", link.display())), "{index:?} lacks {link:?}");
    }
}

#[test]
fn links_lead_to_files() {
    for (path, text) in pages_with_links() {
        let folder = path.parent().expect("a page is in a folder");
        for link in text.split("](").skip(1).filter_map(|rest| rest.split([')', '#']).next()) {
            let outside = link.is_empty() || link.starts_with("http");
            assert!(outside || folder.join(link).exists(), "{} links to {link}", path.display());
        }
    }
}

/// The fragment with which a link leads to a heading.
fn anchor(heading: &str) -> String {
    let words = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
    words.replace(|letter: char| !letter.is_alphanumeric() && !"-_".contains(letter), "")
}

#[test]
fn links_lead_to_exactly_one_heading() {
    for (path, text) in pages_with_links() {
        let links = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        for (file, wanted) in links.filter(|link| !link.starts_with("http")).filter_map(|link| link.split_once('#')) {
            let target = if file.is_empty() { path.clone() } else { path.with_file_name(file) };
            let target = page(&target.to_string_lossy());
            let lines = target.split("```").step_by(2).flat_map(str::lines);
            let found = lines.filter(|line| line.starts_with('#') && anchor(line) == wanted).count();
            assert_eq!(found, 1, "{} links to {file}#{wanted}", path.display());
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
fn test_programs_that_are_named_exist() {
    for (path, text) in pages() {
        for program in text.split(" --test ").skip(1).filter_map(|rest| rest.split([' ', '`', '\n']).next()) {
            assert!(Path::new("tests").join(program).join("main.rs").exists(), "{} names {program}", path.display());
        }
    }
}

/// The manual refers to `sim list` for the shipped scenarios.
#[test]
fn every_scenario_file_is_listed() {
    let files = fs::read_dir("scenarios").expect("scenarios/ can be read");
    let files = files.map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned());
    let files: BTreeSet<String> = files.filter_map(|name| name.strip_suffix(".json").map(str::to_owned)).collect();
    let shipped: BTreeSet<String> =
        clustersim_scenario::shipped().iter().map(|scenario| scenario.name.to_string()).collect();
    assert_eq!(files, shipped);
}

#[test]
fn the_schema_describes_every_field_step_and_fault() {
    let schema: serde_json::Value = serde_json::from_str(&page("scenarios/schema/scenario.json")).unwrap();
    for (what, properties) in [
        ("the file", &schema["properties"]),
        ("a fault", &schema["$defs"]["Fault"]["properties"]),
        ("a step", &schema["$defs"]["Step"]["properties"]),
    ] {
        let properties = properties.as_object().unwrap_or_else(|| panic!("the schema describes {what}"));
        for (field, schema) in properties {
            assert!(schema["description"].is_string(), "sim schema does not describe {field} of {what}");
        }
    }
}

#[test]
fn the_example_of_the_manual_is_valid() {
    let manual = page("docs/reference/scenarios.md");
    let (_, example) = code_blocks(&manual).find(|(_, code)| code.starts_with("version:")).expect("a complete example");
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("example.yaml");
    fs::write(&file, example).unwrap();
    let source = clustersim_scenario::find(file.to_str().unwrap()).unwrap();
    let loaded = clustersim_scenario::load(&source, &[]).unwrap_or_else(|errors| panic!("{errors:?}"));
    assert!(loaded.warnings.is_empty(), "{:?}", loaded.warnings);
}
