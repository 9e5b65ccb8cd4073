//! Files of commands, each followed by its output and exit status. `UPDATE_GOLDENS=1` rewrites the
//! output.

use std::process::Output;

use crate::program::{complaints, isolated, printed, status};

const PROMPT: &str = "$ sim ";

/// Standard output, standard error and the exit status. Digests and counts of events are left out,
/// since they change with every detail of the model.
pub fn shown(output: &Output) -> String {
    let lines = printed(output).lines().filter(|line| !line.starts_with("digest ") && !line.contains(" messages, "));
    let lines: String = lines.map(|line| format!("{line}\n")).collect();
    format!("{lines}{}status {}\n", complaints(output), status(output))
}

/// Runs the commands of `commands.txt` in its folder, and compares their output.
#[expect(clippy::disallowed_methods, reason = "UPDATE_GOLDENS rewrites the expected output")]
pub fn check(folder: &str) {
    let path = format!("{folder}/commands.txt");
    let expected = std::fs::read_to_string(&path).unwrap();
    let commands: Vec<&str> = expected.lines().filter_map(|line| line.strip_prefix(PROMPT)).collect();
    assert!(commands.len() > 5, "{path} has commands");
    let run = |command: &&str| {
        let words: Vec<&str> = command.split_whitespace().collect();
        format!("{PROMPT}{command}\n{}", shown(&isolated(folder, &words).output().unwrap()))
    };
    let found = commands.iter().map(run).collect::<Vec<_>>().join("\n");
    if std::env::var_os("UPDATE_GOLDENS").is_some() {
        std::fs::write(path, &found).unwrap();
    } else {
        assert!(found == expected, "expected:\n{expected}\nfound:\n{found}");
    }
}
