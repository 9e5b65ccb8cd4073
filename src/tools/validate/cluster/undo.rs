//! The way back from each change of a real cluster.
//!
//! A run appends a line to its log before each change, and after each undo. The last whole line has
//! all that is left to do. The log is locked while its run lives, and removed when nothing is left.
//! It has shell commands, so it lies in the user's own folder, where no repository can put one.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use clustersim_processes::Group;
use clustersim_real::clock::unix_seconds;
use clustersim_real::kubectl::Kubectl;
use serde::{Deserialize, Serialize};

use super::ClusterOptions;
use super::workloads::LABEL;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Undo {
    DeleteNamespace(String),
    /// The classes of the run with this namespace.
    DeletePriorityClasses(String),
    Uncordon(String),
    /// The user's command that brings a node back.
    Command {
        command: String,
        node: String,
        folder: PathBuf,
    },
}

/// A line of the log.
#[derive(Serialize, Deserialize)]
struct Line {
    kubeconfig: PathBuf,
    context: String,
    server: String,
    left: Vec<Undo>,
}

pub(super) struct UndoLog {
    /// The namespace of the run, after which the log is named.
    pub namespace: String,
    path: PathBuf,
    file: File,
    kubectl: Kubectl,
    left: Vec<Undo>,
}

impl UndoLog {
    pub fn create(options: &ClusterOptions) -> io::Result<UndoLog> {
        let namespace = format!("sim-validate-{:x}-{:x}", unix_seconds(), std::process::id());
        let path = options.state.join(format!("{namespace}.jsonl"));
        let file = fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&options.state)
            .and_then(|()| File::options().append(true).create_new(true).mode(0o600).open(&path));
        let file = file.map_err(|error| io::Error::other(format!("cannot write {}: {error}", path.display())))?;
        file.lock()?;
        Ok(UndoLog { namespace, path, file, kubectl: options.kubectl.clone(), left: Vec::new() })
    }

    /// Writes down the way back. Call this before the change.
    pub fn prepare(&mut self, undo: Undo) -> io::Result<()> {
        if !self.left.contains(&undo) {
            self.left.push(undo);
        }
        self.save()
    }

    fn save(&mut self) -> io::Result<()> {
        let Kubectl { kubeconfig, context, server } = self.kubectl.clone();
        let line = serde_json::to_string(&Line { kubeconfig, context, server, left: self.left.clone() })?;
        self.file.write_all(format!("\n{line}").as_bytes())?;
        self.file.sync_data()
    }

    /// Takes a change back, if this run has made it.
    pub fn undo(&mut self, undo: &Undo) -> io::Result<()> {
        if !self.left.contains(undo) {
            return Ok(());
        }
        match undo {
            Undo::DeleteNamespace(name) => {
                _ = self
                    .kubectl
                    .run(&["delete", "namespace", &format!("--selector={LABEL}={name}"), "--timeout=3m"], "")?
            }
            Undo::DeletePriorityClasses(name) => {
                self.kubectl.run(&["delete", "priorityclasses", &format!("--selector={LABEL}={name}")], "")?;
            }
            Undo::Uncordon(node) => _ = self.kubectl.run(&["uncordon", node], "")?,
            Undo::Command { command, node, folder } => shell(command, folder, &[("NODE", node)])?,
        }
        self.left.retain(|other| other != undo);
        self.save()
    }

    /// Takes all changes back, the last one first. A failure does not keep the others from running.
    pub fn undo_all(mut self) -> io::Result<()> {
        let failures =
            Vec::from_iter(self.left.clone().iter().rev().filter_map(|undo| Some(self.undo(undo).err()?.to_string())));
        if failures.is_empty() {
            return fs::remove_file(&self.path);
        }
        let again = clean_command(&self.kubectl.kubeconfig, &self.kubectl.context);
        Err(io::Error::other(format!(
            "not all changes are undone: {}. Run `{again}`, or undo them yourself and remove {}",
            failures.join("; "),
            self.path.display()
        )))
    }
}

fn clean_command(kubeconfig: &Path, context: &str) -> String {
    format!("sim validate --clean --kubeconfig {} --context {context}", kubeconfig.display())
}

/// The logs of runs that have ended without cleaning up. They are locked.
fn abandoned(folder: &Path) -> Vec<(PathBuf, File, Line)> {
    let read = |path: PathBuf| {
        let file = File::options().read(true).append(true).open(&path).ok()?;
        file.try_lock().ok()?;
        let line = io::read_to_string(&file).ok()?.lines().rev().find_map(|line| serde_json::from_str(line).ok())?;
        Some((path, file, line))
    };
    fs::read_dir(folder).into_iter().flatten().flatten().filter_map(|entry| read(entry.path())).collect()
}

/// Undoes what killed runs have left in this cluster. Returns their number.
pub fn clean(folder: &Path, kubectl: &Kubectl) -> io::Result<usize> {
    let mut results = Vec::new();
    for (path, file, line) in abandoned(folder) {
        if line.server == kubectl.server && line.context == kubectl.context {
            results.push(
                UndoLog { namespace: String::new(), path, file, kubectl: kubectl.clone(), left: line.left }.undo_all(),
            );
        }
    }
    Ok(results.into_iter().collect::<io::Result<Vec<()>>>()?.len())
}

/// The commands that would clean up after killed runs.
pub fn pending(folder: &Path) -> Vec<String> {
    abandoned(folder).iter().map(|(_, _, line)| clean_command(&line.kubeconfig, &line.context)).collect()
}

/// Runs a command of the user. Names reach it only as variables, and Ctrl-C does not end it
/// halfway.
pub(super) fn shell(command: &str, folder: &Path, variables: &[(&str, &str)]) -> io::Result<()> {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", command]).current_dir(folder).envs(variables.iter().copied());
    let group = Group::new()?;
    let status = group.add(&mut shell).stdin(Stdio::null()).stdout(Stdio::null()).status()?;
    // The command may have started a node in the background.
    group.release();
    if status.success() { Ok(()) } else { Err(io::Error::other(format!("`{command}` failed ({status})"))) }
}
