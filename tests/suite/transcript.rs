//! Files of commands, each followed by its output and exit status. `UPDATE_GOLDENS=1` rewrites the
//! output.

use std::process::{Command, Output};

const PROMPT: &str = "$ sim ";

/// The program in a folder, without variables that would change its output or let it keep a cache.
pub fn sim(folder: &str, arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_sim"));
    command.args(arguments).current_dir(folder).env_clear();
    command
}

/// Standard output, standard error and the exit status. Digests and counts of events are left out,
/// since they change with every detail of the model.
pub fn shown(output: &Output) -> String {
    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
    let stdout = text(&output.stdout);
    let lines = stdout.lines().filter(|line| !line.starts_with("digest ") && !line.contains(" messages, "));
    let lines: String = lines.map(|line| format!("{line}\n")).collect();
    format!("{lines}{}status {}\n", text(&output.stderr), output.status.code().unwrap())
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
        format!("{PROMPT}{command}\n{}", shown(&sim(folder, &words).output().unwrap()))
    };
    let found = commands.iter().map(run).collect::<Vec<_>>().join("\n");
    if std::env::var_os("UPDATE_GOLDENS").is_some() {
        std::fs::write(path, &found).unwrap();
    } else {
        assert!(found == expected, "expected:\n{expected}\nfound:\n{found}");
    }
}
