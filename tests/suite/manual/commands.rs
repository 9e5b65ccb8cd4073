//! Runs the `sim` commands of the manual as a reader would. CONTRIBUTING.md describes how a page
//! shows exit statuses, output and files, and how it marks the commands that can't run here.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use super::{code_blocks, pages};
use crate::runs::sample;

/// Whether the commands of a code block run in a test.
#[derive(Clone, Copy, PartialEq)]
enum Pace {
    Quick,
    /// Only in the ignored test, and only if the page shows their output.
    Slow,
    /// Only in the ignored test that has Python.
    Policies,
    Never,
}

/// A line of a code block that calls `sim`, or prepares a file for it.
struct Example<'a> {
    /// For a shell, without the prompt and the comment.
    line: String,
    status: i32,
    /// Empty if the page shows no output.
    shown: Vec<&'a str>,
}

impl<'a> Example<'a> {
    fn all_in(code: &'a str) -> Vec<Example<'a>> {
        let lines: Vec<&str> = code.lines().collect();
        let has_prompts = code.starts_with("$ ");
        let mut examples = Vec::new();
        for (number, line) in lines.iter().enumerate() {
            let Some(line) = (if has_prompts { line.strip_prefix("$ ") } else { Some(*line) }) else { continue };
            let (line, comment) = line.split_once(" # ").unwrap_or((line, ""));
            let line = line.trim().trim_start_matches("- run: ");
            let line = match line.split_once(" -- ") {
                Some((cargo, arguments)) if cargo.starts_with("cargo run") => format!("sim {arguments}"),
                _ => line.to_owned(),
            };
            let status = comment.strip_prefix("status ").map_or(0, |status| status.parse().expect("a number"));
            let output = lines[number + 1..].iter().take_while(|line| has_prompts && !line.starts_with("$ "));
            examples.push(Example { line, status, shown: output.copied().collect() });
        }
        examples.retain(|example| !example.calls().is_empty() || example.prepares_files());
        examples
    }

    /// Whether it makes or shows a file for the commands that follow.
    fn prepares_files(&self) -> bool {
        ["cat ", "cp ", "mkdir ", "sed "].iter().any(|program| self.line.starts_with(program))
    }

    /// Only a command that has a policy or prepares files finds other programs than `sim`.
    fn search_path(&self, own_folder: impl AsRef<Path>) -> String {
        let others =
            if self.line.contains(" -- python3 ") || self.prepares_files() { concat!(":", env!("PATH")) } else { "" };
        format!("{}{others}", own_folder.as_ref().display())
    }

    /// The words of each call of `sim` in the line. Quotes enclose whole words.
    fn calls(&self) -> Vec<Vec<&str>> {
        let (mut words, mut rest) = (Vec::new(), self.line.as_str());
        while !rest.is_empty() {
            let quote = rest.chars().next().filter(|first| ['\'', '"'].contains(first));
            let text = &rest[usize::from(quote.is_some())..];
            let (word, after) = text.split_once(quote.unwrap_or(' ')).unwrap_or((text, ""));
            words.push(word);
            rest = after.trim_start();
        }
        let calls = words.split(|word| ["|", "&&", ">", "&"].contains(word));
        calls.filter(|words| words.first() == Some(&"sim")).map(<[_]>::to_vec).collect()
    }

    fn check_arguments(&self) -> Result<(), String> {
        self.calls().iter().try_for_each(|words| match clustersim_cli::command().try_get_matches_from(words) {
            // `--help` is an error for clap, too.
            Err(error) if error.use_stderr() => Err(error.to_string()),
            _ => Ok(()),
        })
    }

    fn run(&self, folder: &Path) -> Result<(), String> {
        let mut shell = Command::new("/bin/sh");
        let programs = Path::new(env!("CARGO_BIN_EXE_sim")).parent().unwrap();
        shell.env_clear().env("HOME", folder).env("PATH", self.search_path(programs)).current_dir(folder);
        let output = shell.args(["-c", &format!("exec 2>&1; {}", self.line)]).output().unwrap();
        let printed = String::from_utf8_lossy(&output.stdout);
        if output.status.code() != Some(self.status) {
            return Err(format!("{}, but the page expects {}:\n{printed}", output.status, self.status));
        }
        if !self.shown.is_empty() && !is_extract(&self.shown, &printed.lines().map(str::trim_end).collect::<Vec<_>>()) {
            return Err(format!("the page shows:\n{}\nbut it prints:\n{printed}", self.shown.join("\n")));
        }
        Ok(())
    }
}

/// Whether the lines are equal, if each `...` in `shown` stands for any number of lines.
fn is_extract(shown: &[&str], printed: &[&str]) -> bool {
    match shown {
        [] => printed.is_empty(),
        ["...", rest @ ..] => (0..=printed.len()).any(|skipped| is_extract(rest, &printed[skipped..])),
        [line, rest @ ..] => printed.first() == Some(line) && is_extract(rest, &printed[1..]),
    }
}

/// Checks the arguments of all commands of a page, and runs those of one pace in a new folder.
/// Returns the number of commands that ran, and the failures.
fn try_page(text: &str, wanted: Pace) -> (usize, Vec<String>) {
    let folder = tempfile::tempdir().unwrap();
    for samples in ["tests", "scenarios", "examples"] {
        symlink(Path::new(env!("CARGO_MANIFEST_DIR")).join(samples), folder.path().join(samples)).unwrap();
    }
    let (mut ran, mut failures) = (0, Vec::new());
    for (fence, code) in code_blocks(text) {
        let mut pace = Pace::Quick;
        for mark in fence.split_whitespace().skip(1) {
            match (mark, mark.strip_prefix("file=")) {
                (_, Some(name)) => fs::write(folder.path().join(name), code).unwrap(),
                ("slow", None) => pace = Pace::Slow,
                ("policies", None) => pace = Pace::Policies,
                ("own-files" | "interactive", None) => pace = Pace::Never,
                (_, None) => failures.push(format!("a code block has the unknown mark {mark}")),
            }
        }
        for example in Example::all_in(code) {
            let is_preparation = example.calls().is_empty();
            if is_preparation && pace != wanted && pace != Pace::Never {
                // A command of the wanted pace may need the file. The test of this pace judges it.
                _ = example.run(folder.path());
            }
            let runs = pace == wanted && (pace != Pace::Slow || is_preparation || !example.shown.is_empty());
            ran += usize::from(runs && !is_preparation);
            let result =
                example.check_arguments().and_then(|()| if runs { example.run(folder.path()) } else { Ok(()) });
            failures.extend(result.err().map(|failure| format!("{}\n{failure}", example.line)));
        }
    }
    (ran, failures)
}

/// Unless the tests are thorough, only every `one_in`-th of the selected pages is tried.
fn check_pages(is_selected: impl Fn(&Path) -> bool, pace: Pace, one_in: usize) {
    let (mut ran, mut report) = (0, String::new());
    let pages = pages();
    let selected = Vec::from_iter(pages.iter().filter(|(path, _)| is_selected(path)));
    for (path, text) in sample(&selected, one_in) {
        let (count, failures) = try_page(text, pace);
        ran += count;
        report.extend(failures.iter().map(|failure| format!("\n{}: {failure}\n", path.display())));
    }
    assert!(report.is_empty(), "{report}");
    assert!(ran > 0, "the pages have no command to run");
}

#[test]
fn the_tutorial_works() {
    check_pages(|path| path.starts_with("docs/start"), Pace::Quick, 1);
}

#[test]
fn the_guides_work() {
    check_pages(|path| path.starts_with("docs/guides"), Pace::Quick, 4);
}

#[test]
fn the_other_pages_work() {
    check_pages(|path| !path.starts_with("docs/start") && !path.starts_with("docs/guides"), Pace::Quick, 5);
}

#[test]
#[ignore = "manual: takes many seconds"]
fn slow_commands_print_what_the_pages_show() {
    check_pages(|_| true, Pace::Slow, 1);
}

#[test]
#[ignore = "policies: needs python3"]
fn the_commands_with_policies_work() {
    check_pages(|_| true, Pace::Policies, 1);
}

#[test]
fn a_wrong_page_is_found() {
    for (block, failure) in [
        ("sh slow\nsim sweep consolidation-churn --vary 'duration=1m,2m'", "--seeds"),
        ("sh own-files\nhelm template . | sim run - --node 5", "unexpected argument '--node'"),
        ("\nsim get output/bad-rollout-seed1 events --at 5m", "but the page expects 0"),
        ("sh\ncargo run --release -- list  # status 1", "but the page expects 1"),
        ("console\n$ sim new a\nwrote b.yaml\n...", "but it prints"),
        ("console\n$ sim list\n...\nno such line", "but it prints"),
        ("sh slwo\nsim list", "unknown mark"),
    ] {
        let (_, failures) = try_page(&format!("```{block}\n```"), Pace::Quick);
        assert!(failures.len() == 1 && failures[0].contains(failure), "{block}\n{failures:?}");
    }
}
