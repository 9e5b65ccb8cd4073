//! Small incidents, each with the words that `sim explain` must open with. The comments of
//! `tests/incidents/NAME.yaml` have them: `explain OBJECT: WORDS` for the conclusions
//! about an object, `warning WORDS` for what `sim check` must warn about, `summary WORDS` for what
//! the summary of the run must say, and `silence WORDS` for what it must not say. Any other
//! comment is prose, and begins with a capital letter.

use std::path::PathBuf;

use clustersim_report::{Report, story, text};
use clustersim_scenario::warnings;
use clustersim_simulator::engine::record::Record;

use crate::runs::{self, for_each, simulate_plan};

/// Where the words of a comment are looked for.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Directive<'a> {
    Explain(&'a str),
    Warning,
    Summary,
    Silence,
}

/// The directives of a file, each with its words. A file without any is an error.
fn directives(file: &str) -> Result<Vec<(Directive<'_>, &str)>, String> {
    let mut found = Vec::new();
    for comment in file.lines().filter_map(|line| line.strip_prefix('#')).map(str::trim) {
        let (first, rest) = comment.split_once(' ').unwrap_or((comment, ""));
        let is_keyword = ["Explain", "Warning", "Summary", "Silence"].contains(&first);
        found.push(match (first, rest.split_once(": ")) {
            ("explain", Some((object, words))) => (Directive::Explain(object), words),
            ("warning", _) if !rest.is_empty() => (Directive::Warning, rest),
            ("summary", _) if !rest.is_empty() => (Directive::Summary, rest),
            ("silence", _) if !rest.is_empty() => (Directive::Silence, rest),
            _ if first.starts_with(char::is_uppercase) && !is_keyword => continue,
            _ => return Err(format!("expected explain, warning, summary, silence or prose, found: {comment}")),
        });
    }
    if found.is_empty() { Err("no comment checks anything".to_owned()) } else { Ok(found) }
}

/// The conclusions of all stories about an object, one line each.
fn conclusions(record: &Record, object: &str) -> String {
    let explained = story::explain(record, object, "default", None).unwrap_or_else(|error| panic!("{error}"));
    let json: serde_json::Value = serde_json::from_str(&explained.json()).unwrap();
    let stories = json["stories"].as_array().unwrap().iter();
    let lines = stories.flat_map(|story| story["conclusion"].as_array().unwrap());
    lines.map(|line| line.as_str().unwrap().to_owned()).collect::<Vec<_>>().join("\n")
}

#[test]
fn the_conclusion_of_a_story_names_the_cause_of_an_incident() {
    let mut files: Vec<PathBuf> =
        std::fs::read_dir("tests/incidents").unwrap().map(|entry| entry.unwrap().path()).collect();
    files.sort();
    let wrong = for_each(&files, |file: &PathBuf| {
        let name = file.display().to_string();
        let source = clustersim_scenario::find(&name).unwrap_or_else(|error| panic!("{error}"));
        let loaded = runs::load_source(&source, &[]);
        let warned = warnings::lines(&loaded, false).join("\n");
        let record = simulate_plan(loaded.plan);
        let told = text::summary(&Report::new(&record), false);
        let file = String::from_utf8(source.text).unwrap();
        let check = |(directive, words): (Directive, &str)| {
            let found = match directive {
                Directive::Explain(object) => conclusions(&record, object),
                Directive::Warning => warned.clone(),
                Directive::Summary | Directive::Silence => told.clone(),
            };
            let holds = found.contains(words) != (directive == Directive::Silence);
            (!holds).then(|| format!("{name}: {directive:?} fails: {words}\nfound:\n{found}\n"))
        };
        let directives = directives(&file).unwrap_or_else(|error| panic!("{name}: {error}"));
        directives.into_iter().filter_map(check).collect::<String>()
    });
    assert_eq!(wrong.concat(), "");
}

#[test]
fn a_comment_that_is_neither_prose_nor_a_directive_fails() {
    assert_eq!(directives("# Prose.\nname: x\n#summary two words"), Ok(vec![(Directive::Summary, "two words")]));
    for comment in ["sumary a", "Summary a", "summary", "explain pod/a words", "explain pod/a: "] {
        assert!(directives(&format!("# warning a\n# {comment}")).is_err(), "{comment}");
    }
    assert!(directives("# Only prose.").is_err());
}
