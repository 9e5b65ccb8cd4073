//! A real busybox judges the simulated shell, on scripts that are drawn from a grammar. Bash
//! judges `[[ ... ]]`, of which busybox has only a part.
#![expect(clippy::disallowed_methods, reason = "a variable names the program")]

use std::path::Path;
use std::process::{Command, Stdio};
use std::rc::Rc;
use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Stream, Time};
use clustersim_containers::shell::rehearsal::Rehearsal;
use clustersim_containers::shell::sandbox::{self, Notice, Sandbox};
use clustersim_objects::images::well_known;

use crate::runs::{effort, for_seeds};

/// The standard output and the exit code of a script.
type Outcome = (String, i32);

fn draw(grammar: &str, section: &str, random: &mut Stream) -> String {
    let (_, rest) = grammar.split_once(&format!("== {section}\n")).expect("the grammar has the section");
    let choices = Vec::from_iter(rest.lines().take_while(|line| !line.starts_with("== ")));
    let mut text = String::new();
    for (place, piece) in choices[random.index(choices.len())].split(['«', '»']).enumerate() {
        text += &if place % 2 == 0 { piece.replace('¶', "\n") } else { draw(grammar, piece, random) };
    }
    text
}

/// `None` if the shell says that it does not know.
fn simulated(image: &str, script: &str) -> Option<Outcome> {
    let mut sandbox = Sandbox::new(1 << 30);
    let interior = Arc::make_mut(&mut sandbox.context.interior);
    interior.image = well_known(image).unwrap().clone();
    interior.workdir = "/home-of-test".to_owned();
    sandbox.start_command(Time::ZERO, &["sh", "-c", script].map(str::to_owned), Some(Rc::default()), false);
    while sandbox.deadline() < Time::NEVER {
        sandbox.wake(sandbox.deadline());
    }
    let mut output = String::new();
    for notice in sandbox.notices {
        match notice {
            Notice::Wrote { stream: sandbox::Stream::Output, text, .. } => output += &text,
            Notice::Ended { code, .. } => return Some((output, code)),
            Notice::Gap { .. } => return None,
            Notice::Wrote { .. } | Notice::Printed { .. } | Notice::OutOfMemory { .. } | Notice::Asks { .. } => {}
        }
    }
    panic!("this script does not end:\n{script}")
}

fn real(shell: &Path, programs: &Path, script: &str) -> Outcome {
    let folder = tempfile::tempdir().unwrap();
    let mut shell = Command::new(shell);
    shell.env_clear().env("PATH", programs).current_dir(&folder).stdin(Stdio::null());
    let output = shell.args(["-c", script]).output().unwrap();
    let name = format!("{}/", programs.display());
    (String::from_utf8(output.stdout).unwrap().replace(&name, ""), output.status.code().unwrap())
}

#[test]
#[ignore = "busybox: needs SIM_BUSYBOX"]
fn drawn_scripts_do_what_they_do_in_a_real_busybox() {
    compare("script", "sh");
}

#[test]
#[ignore = "busybox: needs SIM_BUSYBOX, and /bin/bash"]
fn drawn_conditions_do_what_they_do_in_a_real_bash() {
    compare("bash", "/bin/bash");
}

#[test]
#[ignore = "busybox: needs SIM_BUSYBOX, and /bin/dash"]
fn a_real_dash_takes_brackets_for_a_program() {
    let no_programs = tempfile::tempdir().unwrap();
    for script in [
        "[[ a == a ]]",
        "[[ a == a ]] || exit 3",
        "if [[ -n a && -n b ]]; then echo yes; else echo no; fi",
        "set -e; [[ -d / ]]; echo on",
        "while [[ a ]]; do echo again; done; echo $(eval '[[ a ]]'; echo $?) `[[ a ]] || echo no`",
    ] {
        let theirs = real(Path::new("/bin/dash"), no_programs.path(), script);
        assert_eq!(simulated("debian", script), Some(theirs), "{script}");
    }
    assert_eq!(simulated("registry.k8s.io/nginx-slim", "[[ a ]]"), None, "its sh is not known");
}

/// `shell` is a program of busybox, or an absolute path.
fn compare(section: &str, shell: &str) {
    let programs = tempfile::tempdir().unwrap();
    let busybox = std::env::var_os("SIM_BUSYBOX").expect("SIM_BUSYBOX names a busybox");
    assert!(Command::new(busybox).args(["--install", "-s"]).arg(programs.path()).status().unwrap().success());
    let grammar = std::fs::read_to_string("tests/shell/grammar.txt").unwrap();
    let results = for_seeds(1000, |seed| {
        let script = draw(&grammar, section, &mut Seed(seed).stream("script"));
        let (ours, theirs) =
            (simulated("busybox", &script)?, real(&programs.path().join(shell), programs.path(), &script));
        Some((ours != theirs).then(|| format!("seed {seed}:\n{script}\nsimulated {ours:?}\nreal      {theirs:?}\n")))
    });
    let judged = results.iter().flatten().count();
    let differences = Vec::from_iter(results.iter().flatten().flatten().cloned());
    println!("{judged} of {} scripts are simulated, and {} of these differ", results.len(), differences.len());
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    assert!(judged * 4 > results.len() * 3, "too few scripts are simulated");
}

/// No real shell may run these: they can name any path.
#[test]
fn damaged_scripts_never_panic() {
    let grammar = std::fs::read_to_string("tests/shell/grammar.txt").unwrap();
    for_seeds(effort(625, 6250), |seed| {
        let mut random = Seed(seed).stream("damage");
        let section = if seed % 5 == 0 { "bash" } else { "script" };
        let mut letters = Vec::from_iter(draw(&grammar, section, &mut random).chars());
        for _ in 0..3 {
            let other = letters[random.index(letters.len())];
            let place = random.index(letters.len());
            letters[place] = [other, other, ' ', 'ä', '/'][random.index(5)];
        }
        Rehearsal::end_of(&["sh".to_owned(), "-c".to_owned(), String::from_iter(letters)], &Default::default());
    });
}
