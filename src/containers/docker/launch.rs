//! What a process needs from its image before it can begin: a program, a working directory, a user
//! and groups. Errors have the words of the engine and of runc.

use std::sync::Arc;

use clustersim_base::SortedMap;

use super::engine::{Failure, FailureKind};
use super::spec::{FileKind, Image};
use crate::shell::disk::{Disk, Program, absolute, is_within};
use crate::shell::interior::{Inside, Interior};
use crate::shell::tools::{self, Effect};
use clustersim_objects::images::Files;

/// The engine adds this to every error that a path through a file causes (moby `daemon/errors.go`).
pub const MOUNT_HINT: &str = "Are you trying to mount a directory onto a file (or vice-versa)? Check if the specified \
                              host path exists and is the expected type";

/// The surroundings of the next process that the engine starts in a container.
#[derive(Clone, Debug, Default)]
pub struct Context {
    pub workdir: String,
    pub environment: SortedMap<String, String>,
    pub mounts: Mounts,
    pub interior: Arc<Interior>,
}

/// For each volume of a container, by its path: whether it is writable. The path `/` stands for the
/// container's own files, which are writable if it is left out.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Mounts(pub SortedMap<String, bool>);

impl Mounts {
    /// Adds a volume. `written` is its short form, as in `data:/data:ro` or `dst=/data,readonly`.
    pub fn add(&mut self, path: String, written: &str) {
        let is_lock = |option: &str| matches!(option.trim_end_matches("=true"), "ro" | "readonly");
        self.0.insert(path, !written.split([':', ',']).skip(1).any(is_lock));
    }

    /// The mounts that can have a file, innermost first. A relative path can be in any of them.
    fn around(&self, file: &str) -> impl Iterator<Item = (&String, &bool)> {
        /// In most images, `/var/run` is a link to `/run`.
        fn resolved(path: &str) -> &str {
            if path == "/var/run" || path.starts_with("/var/run/") { &path["/var".len()..] } else { path }
        }
        let has = move |path: &str| resolved(file).strip_prefix(resolved(path).trim_end_matches('/'));
        let has = move |path: &str| has(path).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
        self.0.iter().rev().filter(move |(path, _)| !file.starts_with('/') || has(path))
    }

    /// Whether other containers and earlier runs may have changed a file.
    pub fn is_shared(&self, file: &str) -> bool {
        self.around(file).any(|(path, _)| path != "/")
    }

    /// Whether a file is certain to be on a read-only file system.
    pub fn is_read_only(&self, file: &str) -> bool {
        let mut mounts = self.around(file).take(if file.starts_with('/') { 1 } else { usize::MAX });
        let is_special = file.starts_with("/dev/") || file.starts_with("/proc/");
        let is_covered = file.starts_with('/') || self.0.contains_key("/");
        !is_special && is_covered && mounts.next().is_some_and(|first| !first.1) && mounts.all(|other| !other.1)
    }
}

impl Context {
    pub fn inside(&self) -> Inside {
        Inside { interior: self.interior.clone(), mounts: self.mounts.clone(), ..Inside::default() }
    }

    /// Whether it is certain that a new container can't start this program.
    pub fn lacks(&self, word: &str) -> bool {
        // An init container may put it into a volume.
        let path = absolute(&self.interior.workdir, word);
        let may_come = word.contains('/') && self.interior.shared.iter().any(|mount| is_within(&path, mount));
        !may_come && matches!(self.program(word, &mut self.interior.image.files.clone()), Program::Lacking(_))
    }

    /// What the first word of a command stands for, in a container with these files.
    pub fn program(&self, word: &str, files: &mut Files) -> Program {
        Disk { inside: &self.inside(), workdir: &self.interior.workdir, files }
            .program(word, self.environment.get("PATH"))
    }

    /// Later `NAME=VALUE` entries replace earlier ones.
    pub fn new<'a>(workdir: &str, mounts: &Mounts, entries: impl IntoIterator<Item = &'a String>) -> Context {
        let mut context = Context { workdir: workdir.to_owned(), mounts: mounts.clone(), ..Context::default() };
        let interior = Arc::make_mut(&mut context.interior);
        interior.workdir = absolute("/", workdir);
        interior.mounts = mounts.0.keys().filter(|path| *path != "/").map(|path| (path.clone(), false)).collect();
        for (name, value) in entries.into_iter().filter_map(|entry| entry.split_once('=')) {
            context.environment.insert(name.to_owned(), value.to_owned());
        }
        context
    }
}

/// Why a path cannot be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lack {
    /// No folder of `$PATH` has a program of this name.
    NotInPath,
    Missing,
    NotExecutable,
    /// The path leads through a file.
    NotAFolder,
}

/// A command that could not be started.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartError {
    pub path: String,
    pub lack: Lack,
}

impl StartError {
    /// The engine's error. `cause` is the part before runc's own words.
    pub fn failure(&self, cause: &str) -> Failure {
        let path = &self.path;
        let (kind, text) = match self.lack {
            Lack::NotInPath => (FailureKind::Start(127), "executable file not found in $PATH: unknown".to_owned()),
            Lack::Missing => (FailureKind::Start(127), format!("stat {path}: no such file or directory: unknown")),
            Lack::NotExecutable => (FailureKind::Start(126), "permission denied: unknown".to_owned()),
            Lack::NotAFolder => {
                (FailureKind::NotAFolder, format!("stat {path}: not a directory: unknown: {MOUNT_HINT}"))
            }
        };
        Failure { text: format!("{cause}: exec: \"{path}\": {text}"), kind, status: 400 }
    }

    /// With `--init`, the container starts, and tini reports the error.
    pub fn below_init(&self) -> Effect {
        let (code, why) = match self.lack {
            Lack::NotInPath | Lack::Missing => (127, "No such file or directory"),
            Lack::NotExecutable => (126, "Permission denied"),
            Lack::NotAFolder => (1, "Not a directory"),
        };
        Effect { code, output: format!("[FATAL tini (7)] exec {} failed: {why}\n", self.path), ..Effect::default() }
    }
}

impl Image {
    /// What there is at a path, which may be relative to `workdir`.
    pub fn look_up(&self, workdir: &str, path: &str) -> Result<FileKind, Lack> {
        let base = if path.starts_with('/') { "" } else { workdir };
        let (mut whole, mut kind) = (String::new(), Some(FileKind::Folder));
        for part in base.split('/').chain(path.split('/')).filter(|part| !matches!(*part, "" | ".")) {
            if kind.is_some_and(|kind| kind != FileKind::Folder) {
                return Err(Lack::NotAFolder);
            }
            match part {
                ".." => whole.truncate(whole.rfind('/').unwrap_or(0)),
                name => whole.extend(["/", name]),
            }
            kind = self.kind_of(if whole.is_empty() { "/" } else { &whole });
        }
        let inside = whole + "/";
        kind.or(self.files.keys().any(|file| file.starts_with(&inside)).then_some(FileKind::Folder))
            .ok_or(Lack::Missing)
    }

    /// Finds the program of a command, as runc does.
    pub fn program(&self, workdir: &str, path: &str) -> Result<FileKind, StartError> {
        let found = match path.contains('/') {
            true => self.look_up(workdir, path),
            false => tools::exists(path).then_some(FileKind::Program).ok_or(Lack::NotInPath),
        };
        let executable = found.and_then(|kind| match kind {
            FileKind::Program | FileKind::UnknownFormat => Ok(kind),
            FileKind::Data | FileKind::Folder => Err(Lack::NotExecutable),
        });
        executable.map_err(|lack| StartError { path: path.to_owned(), lack })
    }

    /// Checks the working directory of a new container. The engine creates a missing one.
    pub fn check_workdir(&self, workdir: &str) -> Result<(), String> {
        match self.look_up("/", workdir) {
            Err(Lack::NotAFolder) => Err(format!("lstat {workdir}: not a directory")),
            Ok(FileKind::Folder) | Err(_) => Ok(()),
            Ok(_) => Err(format!("Cannot mkdir: {workdir} is not a directory")),
        }
    }

    /// Checks the working directory of `docker exec`, which must exist.
    pub fn check_exec_workdir(&self, workdir: &str) -> Result<(), String> {
        let why = match self.look_up("/", workdir) {
            Ok(FileKind::Folder) => return Ok(()),
            Err(Lack::Missing) => "no such file or directory: unknown".to_owned(),
            Ok(_) | Err(_) => format!("not a directory: unknown: {MOUNT_HINT}"),
        };
        Err(format!("chdir to cwd (\"{workdir}\") set in config.json failed: {why}"))
    }
}

/// Fails if a command cannot be started in any Linux image, as `/etc/passwd` or `/tmp`.
pub fn check_anywhere(workdir: &str, words: &[String]) -> Result<(), StartError> {
    let path = words.first().map(String::as_str).unwrap_or_default();
    let error = Image::default().program(workdir, path).err();
    error.filter(|error| matches!(error.lack, Lack::NotExecutable | Lack::NotAFolder)).map_or(Ok(()), Err)
}

/// Whether a command is a shell without a script, or `cat` without a file.
pub fn only_reads_input(words: &[String]) -> bool {
    matches!(words, [path] if matches!(path.rsplit('/').next(), Some("ash" | "bash" | "cat" | "sh")))
}

/// Checks `USER[:GROUP]` and further groups. Names are checked only if the image's files are known:
/// it then has the accounts of busybox.
pub fn check_user(user: &str, groups: &[String], is_known: bool) -> Result<(), String> {
    let lacks = |name: &str, names: &[&str]| match name.parse::<i64>() {
        Ok(number) if i32::try_from(number).is_ok() && number >= 0 => Ok(false),
        Ok(_) => Err("uids and gids must be in range 0-2147483647".to_owned()),
        Err(_) => Ok(is_known && !name.is_empty() && !names.contains(&name)),
    };
    let known_groups = ["root", "daemon", "nobody", "nogroup"];
    let (name, group) = user.split_once(':').unwrap_or((user, ""));
    if lacks(name, &["root", "daemon", "nobody"])? {
        return Err(format!("unable to find user {name}: no matching entries in passwd file"));
    }
    for (verb, group) in [("unable", group)].into_iter().chain(groups.iter().map(|group| ("Unable", group.as_str()))) {
        if lacks(group, &known_groups)? {
            return Err(format!("{verb} to find group {group}: no matching entries in group file"));
        }
    }
    Ok(())
}
