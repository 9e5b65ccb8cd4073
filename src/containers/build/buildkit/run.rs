//! `RUN` in BuildKit, with its mounts and heredocs.

use clustersim_base::{Digest, SortedMap};

use super::{BuildKit, Task};
use crate::build::copy::{Picked, file_input, stage_input};
use crate::build::dockerfile::{self, Fault, Mount, MountKind, Run, Step as Line};
use crate::build::files::{Tree, clean, combine, digest_texts};
use crate::build::limits::check_path;
use crate::build::outcome::{Input, Kind};
use crate::build::runner::{Execution, Mounted};
use crate::build::{Builder, Release};

impl BuildKit<'_> {
    pub(super) fn run(&mut self, stage: usize, line: &Line, run: &Run) -> Result<(), Fault> {
        let mut command = run.command.clone();
        let mut text = self.title(line);
        if let [heredoc, ..] = run.documents.as_slice() {
            let first = heredoc.text.trim().lines().next().unwrap_or_default();
            let more = if heredoc.text.trim().lines().count() > 1 { "..." } else { "" };
            let is_whole = dockerfile::heredoc(&command.words.concat()).is_some();
            if is_whole {
                text.push_str(&format!(" ({first}{more})"));
                command.words = vec![heredoc.content()];
            } else {
                let documents = run.documents.iter().map(|heredoc| format!("\n{}{}", heredoc.text, heredoc.name));
                command.words = vec![command.words.concat() + &documents.collect::<String>()];
            }
        }
        let words = self.state.metadata.config.command_line(&command);
        let mut inputs = vec![Input::Text(words.join(" ")), Input::Below(self.state.last)];
        let mut key = vec![self.state.result];
        let mut mounts = Vec::new();
        for mount in &run.mounts {
            let (input, digest, mounted) = self.mount(mount).map_err(|message| Fault::new(line.line, message))?;
            inputs.extend(input);
            key.push(digest);
            mounts.push(mounted);
        }
        let config = &self.state.metadata.config;
        let options = [&config.user, &config.working_dir, &run.network, &run.security].map(String::as_str);
        let variables = self.state.variables.clone();
        let pairs = variables.iter().flat_map(|(name, value)| [name.as_str(), value]);
        key.push(digest_texts(words.iter().map(String::as_str).chain(options).chain(pairs)));
        let key = combine(key);
        inputs.extend(variables.iter().map(|(name, value)| Input::Variable(name.clone(), value.clone())));

        let by_name: SortedMap<&str, &String> = variables.iter().map(|(name, value)| (name.as_str(), value)).collect();
        let value = |name: &str, default: &Option<String>| {
            let set = by_name.get(name).map(|value| (*value).clone());
            set.or_else(|| default.clone()).unwrap_or_default()
        };
        let arguments = &self.state.arguments;
        let shown: String =
            arguments.iter().map(|(name, default)| format!("{name}={} ", value(name, default))).collect();
        let count = if arguments.is_empty() { String::new() } else { format!("|{} ", arguments.len()) };
        self.note(format!("RUN {count}{shown}{} # buildkit", words.join(" ")), false);
        let task = Task { kind: Kind::Run, text, inputs, keys: vec![key], linked: false };
        self.perform(stage, line.line, task, |builder| {
            let config = &builder.state.metadata.config;
            let execution = Execution {
                words: &words,
                variables: &variables,
                user: &config.user,
                working_dir: &config.working_dir,
                files: &builder.state.files,
                mounts: &mounts,
                builder: Builder::BuildKit,
                stage,
                key,
            };
            let done = builder.runner.run(&execution);
            if done.status == 0 {
                return Ok(done.layer);
            }
            let message = match builder.sources.options.release {
                Release::Docker20 => {
                    format!("executor failed running [{}]: exit code: {}", words.join(" "), done.status)
                }
                Release::Current => {
                    format!("process {:?} did not complete successfully: exit code: {}", words.join(" "), done.status)
                }
            };
            Err(Fault::new(line.line, message))
        })
    }

    /// What a mount adds to the inputs and the key of a `RUN`. The content of caches, secrets and
    /// agents is no part of it.
    fn mount(&mut self, mount: &Mount) -> Result<(Option<Input>, Digest, Mounted), String> {
        let options =
            [&mount.target, &mount.id, &mount.source, &mount.from, &mount.variable].map(|text| self.expand(text));
        let options: Vec<String> = options.into_iter().collect::<Result<_, _>>()?;
        let kind = format!("{:?}{}", mount.kind, mount.attributes);
        let own = digest_texts(options.iter().map(String::as_str).chain([kind.as_str()]));
        let (source, from) = (&options[2], &options[3]);
        let mut mounted = Mounted { target: options[0].clone(), ..Mounted::default() };
        if mount.kind != MountKind::Bind {
            // A cache without a name has that of its target.
            let name = if options[1].is_empty() { &options[0] } else { &options[1] };
            mounted.cache = (mount.kind == MountKind::Cache).then(|| name.clone());
            return Ok((None, own, mounted));
        }
        let (files, last) = if from.is_empty() {
            (self.sources.context.files.clone(), None)
        } else {
            let (files, result, last) = self.source(from);
            // The key of a mount that can be written has the whole stage instead of its files.
            if mount.writable {
                let input = Input::Stage { step: last, path: source.clone(), content: result };
                return Ok((Some(input), combine([own, result]), mounted));
            }
            (files, last)
        };
        check_path(source)?;
        let path = files.resolve(&clean(source));
        let picked = Picked { name: String::new(), files: files.below(&path), path };
        if !picked.path.is_empty() && picked.files.as_ref().is_ok_and(Tree::is_empty) {
            return Err(self.missing(&picked.path));
        }
        self.budget.copy(picked.count())?;
        let digest = combine([own, picked.content()]);
        mounted.files = picked.files.clone().unwrap_or_default();
        let input = if from.is_empty() { file_input(&[picked]) } else { stage_input(last, &picked) };
        Ok((Some(input), digest, mounted))
    }
}
