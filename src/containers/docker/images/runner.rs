//! What a `RUN` does in a build on a host. The small shell simulates a command if it knows what all
//! its tools write. The files of any other command are unknown, and it is assumed to succeed.

use std::collections::VecDeque;

use clustersim_base::{Digest, Duration, SortedMap};

use super::written;
use crate::build::files::{Layer, combine};
use crate::build::runner::{Done, Execution, Runner};
use crate::docker::launch::Context;
use crate::docker::program::{Exit, is_simulated};
use crate::shell::rehearsal::Rehearsal;
use crate::shell::tools;

/// Tools that do the same in every image.
const WRITERS: [&str; 8] = ["dd", "echo", "false", "printf", "seq", "sleep", "touch", "true"];
/// Tools that change folders or modes, which stay unknown in a layer. Released journals name the
/// ids of such images.
const CHANGERS: [&str; 3] = ["chmod", "chown", "mkdir"];
/// Tools that may fail only because the files of the image are unknown.
const READERS: [&str; 3] = ["[", "rm", "test"];
/// A script that runs more commands than this is not simulated.
const MOST_COMMANDS: u64 = 1_100_000;
const MOST_LINES: usize = 1000;
const NOT_SIMULATED: &str = "(this command is not simulated, and is assumed to succeed)";

#[derive(Default)]
pub(crate) struct HostRunner {
    /// Files have the time of their build, so two hosts never write the same layer.
    pub host: Digest,
    /// The contents of files, by digest.
    pub texts: SortedMap<Digest, String>,
    /// The time of each command that ran. `None`: it is unknown.
    pub times: VecDeque<Option<Duration>>,
    /// The first lines that each of them printed.
    pub printed: Vec<Vec<String>>,
}

impl HostRunner {
    fn simulate(&mut self, execution: &Execution) -> Option<(Done, Duration)> {
        let [shell, flag, script] = execution.words else { return None };
        let words = || script.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '[');
        let uses = |known: &[&str]| words().any(|word| known.contains(&word));
        // Any word may be the name of a tool whose effect on files the shell leaves out.
        let is_known = |word: &str| [&WRITERS[..], &CHANGERS, &READERS].iter().any(|known| known.contains(&word));
        let is_simple = words().all(|word| is_known(word) || !tools::exists(word)) && is_simulated(execution.words);
        // The `sh` of many base images has no `[[`.
        let is_simple = is_simple && !script.contains("[[ ");
        if !(shell.ends_with("sh") && flag == "-c" && is_simple && execution.mounts.is_empty()) {
            return None;
        }
        let environment =
            execution.variables.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect();
        let context = Context { environment, ..Context::new(execution.working_dir, &Default::default(), []) };
        let before = written::files_of(execution.files, &self.texts);
        let mut rehearsal =
            Rehearsal::start(&["sh".to_owned(), flag.clone(), script.clone()], &context, before.clone(), false);
        rehearsal.budget = MOST_COMMANDS;
        let Exit { after, code: status } = rehearsal.run(Duration::MAX)?;
        // 127: the script called a tool that the shell lacks.
        if status == 127 || status != 0 && (uses(&READERS) || uses(&CHANGERS)) {
            return None;
        }
        let mut after_run = rehearsal.files().clone();
        after_run.retain(|path, _| !path.ends_with('/') || before.contains_key(path));
        for (path, file) in after_run.iter_mut() {
            (file.mode, file.owner, file.group) =
                before.get(path).map_or((0o644, 0, 0), |old| (old.mode, old.owner, old.group));
        }
        let mut layer = written::changes(&before, &after_run, execution.working_dir, execution.files);
        if uses(&CHANGERS) || uses(&["rm"]) && layer.is_empty() {
            layer = Layer { size: layer.size(), unknown: Some(self.unknown(0, execution.key)), ..layer };
        }
        self.texts.extend(written::new_texts(&before, rehearsal.files()));
        let lines = rehearsal.lines.into_iter().take(MOST_LINES).map(|(_, line)| written::visible(line));
        self.printed.push(lines.collect());
        Some((Done { layer, status }, after))
    }
}

impl Runner for HostRunner {
    fn run(&mut self, execution: &Execution) -> Done {
        let (done, time) = self.simulate(execution).unzip();
        self.times.push_back(time);
        self.printed.extend(done.is_none().then(|| vec![NOT_SIMULATED.to_owned()]));
        done.unwrap_or_else(|| Done { layer: Layer::unknown(self.unknown(execution.stage, execution.key)), status: 0 })
    }

    fn unknown(&mut self, _: usize, key: Digest) -> Digest {
        combine([key, self.host])
    }
}
