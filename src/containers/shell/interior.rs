//! A container whose variables and mounted files are known, as in a pod of a served cluster. The
//! files of its image are not.
//!
//! A command just runs here, without a [survey](super::survey). If it meets something unknown, it
//! leaves a *gap*: its result may then differ from that of the real command.

use std::cell::{Cell, OnceCell, RefCell};
use std::rc::Rc;
use std::sync::Arc;

use clustersim_base::{SortedSet, Time};
use clustersim_objects::pod::surroundings::{UNKNOWN, below};

use super::expand::{LONGEST, Variables};
use super::network::Network;
use super::streams::Streams;
use super::tools::Files;
use crate::docker::spec::FOLDERS;

/// What is known about a container, besides its variables.
#[derive(Clone, Debug, Default)]
pub struct Interior {
    /// `None` if the image decides it.
    pub user: Option<u64>,
    pub group: u64,
    pub workdir: String,
    /// The files that commands cannot change.
    pub files: Files,
    /// The paths of volumes, and whether all of their files are known.
    pub mounts: Vec<(String, bool)>,
    /// Whether variables that are not set may have a value in the real container.
    pub has_other_variables: bool,
    /// When the command starts. `None` if its course must not depend on that.
    pub started: Option<Time>,
    /// Whether a gap is explained among the errors.
    pub explains: bool,
    /// Whether the commands are those of a user, and not that of the container.
    pub is_session: bool,
}

/// The state that all shells of such a container share.
#[derive(Default)]
pub struct Inside {
    pub interior: Arc<Interior>,
    /// The time since the start of the command.
    pub now: Cell<Time>,
    pub errors: RefCell<String>,
    /// The input of the next tool that reads one.
    pub input: Cell<Option<String>>,
    /// Whether a tool has read its input when there was none.
    pub lacked_input: Cell<bool>,
    pub has_gap: Cell<bool>,
    /// The exit code of the last `$(...)`, or of the last command before a pipe.
    pub inner_status: Cell<i32>,
    /// `set -o pipefail`
    pub has_pipefail: Cell<bool>,
    /// Set if a client of the Engine API has started the command.
    pub streams: Option<Rc<Streams>>,
    /// Only a session can use the network.
    pub network: OnceCell<Rc<dyn Network>>,
}

impl std::fmt::Debug for Inside {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.interior.fmt(f)
    }
}

impl Inside {
    pub(crate) fn complain(&self, line: &str) {
        let mut errors = self.errors.borrow_mut();
        if errors.len() < LONGEST {
            errors.extend([line, "\n"]);
        }
    }

    pub(super) fn gap(&self, why: &str) {
        // A loop must not fill the log of a container with the same explanation.
        let is_repeated = self.has_gap.replace(true) && self.streams.is_some();
        if self.interior.explains && !is_repeated {
            self.complain(&format!("[simulated] {why}"));
        }
    }

    /// The value of a variable that is not set. Those of images and Services have capital letters.
    pub(super) fn unset(&self, name: &str) -> Option<String> {
        let is_of_service = self.interior.started.is_none() && (name.contains("_SERVICE_") || name.contains("_PORT"));
        let may_exist = is_of_service || self.interior.has_other_variables;
        (may_exist && !name.contains(char::is_lowercase)).then(|| UNKNOWN.to_owned())
    }

    /// The absolute form of a path.
    pub(super) fn resolve(&self, path: &str, variables: &Variables) -> String {
        let base =
            if path.starts_with('/') { "" } else { variables.named.get("PWD").unwrap_or(&self.interior.workdir) };
        let mut whole = String::new();
        for part in base.split('/').chain(path.split('/')).filter(|part| !matches!(*part, "" | ".")) {
            match part {
                ".." => whole.truncate(whole.rfind('/').unwrap_or(0)),
                name => whole.extend(["/", name]),
            }
        }
        if whole.is_empty() { "/".to_owned() } else { whole }
    }

    pub(super) fn file<'a>(&'a self, path: &str, files: &'a Files) -> Option<&'a str> {
        let found = self.interior.files.get(path).or_else(|| files.get(path));
        found.map(String::as_str).or((path == "/dev/null").then_some(""))
    }

    /// The names in a folder. `None` if no such folder is known. A folder that a command has made
    /// is a file whose path ends in a slash.
    pub(super) fn entries(&self, folder: &str, files: &Files) -> Option<SortedSet<String>> {
        let Interior { files: own, mounts, workdir, .. } = &*self.interior;
        let made = own.keys().chain(files.keys()).chain(mounts.iter().map(|(path, _)| path)).chain([workdir]);
        let paths = made.map(String::as_str).chain(FOLDERS);
        let rests: Vec<String> = paths.filter_map(|path| below(path, folder.trim_end_matches('/'))).collect();
        let names = rests.iter().filter_map(|rest| rest.split('/').nth(1)).filter(|name| !name.is_empty());
        (!rests.is_empty() && self.file(folder, files).is_none()).then(|| names.map(str::to_owned).collect())
    }

    /// Replaces each pattern with `*` or `?` by the paths that it matches, if there are any. Unless
    /// all words `are_paths`, a pattern must begin like a path and have no blank.
    pub(super) fn with_matches(
        &self,
        words: &[String],
        are_paths: bool,
        variables: &Variables,
        files: &Files,
    ) -> Vec<String> {
        let further = |starts: Vec<String>, part: &str| {
            let name = regex_lite::escape(part.trim_end_matches('/')).replace("\\*", ".*").replace("\\?", ".");
            let pattern = regex_lite::Regex::new(&format!("^{name}$")).ok().filter(|_| part.contains(['*', '?']));
            let Some(pattern) = pattern else { return starts.into_iter().map(|start| start + part).collect() };
            let mut found = Vec::new();
            for start in starts {
                let folder = self.resolve(&start, variables);
                self.rely_on_absence(&folder);
                let names = self.entries(&folder, files).unwrap_or_default();
                let names =
                    names.iter().filter(|it| pattern.is_match(it) && it.starts_with('.') == part.starts_with('.'));
                found.extend(names.map(|name| format!("{start}{name}{}", if part.ends_with('/') { "/" } else { "" })));
            }
            found
        };
        let matches = |word: &String| {
            let is_pattern =
                word.contains(['*', '?']) && (are_paths || (word.starts_with(['/', '.']) && !word.contains(' ')));
            let found: Vec<String> =
                if is_pattern { word.split_inclusive('/').fold(vec![String::new()], further) } else { Vec::new() };
            if found.is_empty() { vec![word.clone()] } else { found }
        };
        words.iter().flat_map(matches).collect()
    }

    /// The path, if it is that of a folder.
    pub(super) fn folder(&self, path: &str, files: &Files) -> Option<String> {
        let is_folder = self.entries(path, files).is_some();
        if !is_folder {
            self.rely_on_absence(path);
        }
        is_folder.then(|| path.to_owned())
    }

    /// Leaves a gap if the real container may have files at this path that are not known here.
    pub(super) fn rely_on_absence(&self, path: &str) {
        let mounts = self.interior.mounts.iter().filter(|(mount, _)| below(path, mount).is_some());
        let innermost = mounts.max_by_key(|(mount, _)| mount.len());
        if !innermost.map_or_else(|| below(path, "/tmp").is_some(), |(_, is_known)| *is_known) {
            self.gap("the files of the image are not known");
        }
    }

    /// The words `sh -c SCRIPT ...` for a command that runs a known file with a shell.
    pub(super) fn script(&self, words: &[String], variables: &Variables, files: &Files) -> Option<Vec<String>> {
        let is_shell = |path: &str| matches!(path.rsplit(['/', ' ']).next(), Some("sh" | "ash" | "bash"));
        let called = &words[usize::from(is_shell(words.first()?))..];
        let text = self.file(&self.resolve(called.first()?, variables), files)?;
        let is_direct = called[0].contains('/') && text.starts_with("#!") && text.lines().next().is_some_and(is_shell);
        let start = ["sh", "-c", text].map(str::to_owned);
        (called.len() < words.len() || is_direct).then(|| start.into_iter().chain(called.iter().cloned()).collect())
    }
}
