//! Small incidents, each with the words that `sim explain` must open with. The comments at the
//! beginning of `tests/incidents/NAME.yaml` have them: `explain OBJECT: WORDS` for the conclusions
//! about an object, `warning WORDS` for what `sim check` must warn about, `summary WORDS` for what
//! the summary of the run must say, and `silence WORDS` for what it must not say.

use std::path::PathBuf;

use clustersim_report::{Report, story, text};
use clustersim_scenario::warnings;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim;

use crate::runs::for_each;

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
        let loaded = clustersim_scenario::load(&source, &[]).unwrap_or_else(|errors| panic!("{name}: {}", errors[0]));
        let warned = warnings::lines(&loaded, false).join("\n");
        let record = sim::run(loaded.plan, Options::default(), &mut |_| {});
        let told = text::summary(&Report::new(&record), false);
        let file = String::from_utf8(source.text).unwrap();
        let comments = file.lines().map_while(|line| line.strip_prefix("# "));
        let check = |comment: &str| {
            let (found, words) = match comment.split_once(' ') {
                Some(("explain", rest)) => {
                    let (object, words) = rest.split_once(": ").unwrap();
                    (conclusions(&record, object), words)
                }
                Some(("warning", words)) => (warned.clone(), words),
                Some(("summary", words)) => (told.clone(), words),
                Some(("silence", words)) => {
                    return told.contains(words).then(|| format!("{name}: unexpected: {words}\nfound:\n{told}\n"));
                }
                _ => return None,
            };
            (!found.contains(words)).then(|| format!("{name}: expected: {comment}\nfound:\n{found}\n"))
        };
        comments.filter_map(check).collect::<String>()
    });
    assert_eq!(wrong.concat(), "");
}
