//! Asks Git about the files of an earlier revision.

mod checkout;

use std::io::{BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use clustersim_base::text::join_path as join;
use clustersim_base::{SortedMap, SortedSet};

pub use checkout::{Ancestry, merge_files};

/// A commit of a repository.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Revision {
    /// The root of the working tree.
    top: PathBuf,
    commit: String,
}

/// The earlier state of a Dockerfile or `.dockerignore`.
pub enum Past {
    Content(Vec<u8>),
    Absent,
    /// Git ignores the file, or it is outside the repository.
    Unknown,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mode {
    Plain,
    Executable,
    Link,
}

impl Mode {
    fn parse(octal: &str) -> Mode {
        match octal {
            "120000" => Mode::Link,
            "100755" => Mode::Executable,
            _ => Mode::Plain,
        }
    }
}

/// A file of a commit.
pub struct Blob {
    pub mode: Mode,
    id: String,
    /// The index in [`Listing::repositories`].
    repository: usize,
}

/// What Git knows about a folder, by paths below it.
#[derive(Default)]
pub struct Listing {
    /// The files of the revision.
    pub tracked: SortedMap<String, Blob>,
    /// The paths that may differ today: changed, removed and new ones.
    pub suspects: SortedSet<String>,
    /// The files that a sparse checkout may leave out.
    pub sparse: SortedSet<String>,
    /// The files in `.git` that have certainly changed.
    pub bookkeeping: Vec<String>,
    /// Whether Git is configured not to trust the modes on disk.
    pub ignores_modes: bool,
    /// The repository and its submodules.
    repositories: Vec<PathBuf>,
}

fn command(folder: &Path) -> Command {
    let mut command = Command::new("git");
    // Hooks get these variables, which would override the folder.
    command.env_remove("GIT_DIR").env_remove("GIT_WORK_TREE").env_remove("GIT_INDEX_FILE");
    command.args(["-c", "core.fsmonitor=false", "-C"]).arg(folder);
    command
}

/// Runs Git, and returns its output. The error is what it printed.
fn git(folder: &Path, arguments: &[&str]) -> Result<String, String> {
    let output = command(folder).args(arguments).stdin(Stdio::null()).output();
    let output = output.map_err(|error| format!("cannot run git: {error}"))?;
    match output.status.success() {
        true => Ok(String::from_utf8_lossy(&output.stdout).trim_end_matches('\n').to_owned()),
        false => Err(String::from_utf8_lossy(&output.stderr).trim().to_owned()),
    }
}

/// Runs a command of Git that prints entries with a zero byte after each.
fn entries(folder: &Path, arguments: &[&str]) -> Result<Vec<String>, String> {
    Ok(git(folder, arguments)?.split_terminator('\0').map(str::to_owned).collect())
}

fn top(folder: &Path) -> Result<PathBuf, String> {
    std::fs::canonicalize(git(folder, &["rev-parse", "--show-toplevel"])?).map_err(|error| error.to_string())
}

impl Revision {
    /// Finds a revision in the repository that contains the folder.
    pub fn find(folder: &Path, name: &str) -> Result<Revision, String> {
        let resolve = ["rev-parse", "--verify", "--quiet", "--end-of-options", &format!("{name}^{{commit}}")];
        let commit = git(folder, &resolve).map_err(|error| match error.as_str() {
            "" => format!("\"{name}\" is not a revision of the repository"),
            _ => error,
        })?;
        Ok(Revision { top: top(folder)?, commit })
    }

    /// The addresses of the repository's remotes.
    pub fn remotes(&self) -> Vec<String> {
        let lines = git(&self.top, &["config", "--get-regexp", r"^remote\..*\.url$"]).unwrap_or_default();
        lines.lines().filter_map(|line| Some(line.split_once(' ')?.1.to_owned())).collect()
    }

    /// The revision that applies to a folder: this one, or that of a submodule. `None`: the folder
    /// belongs to no repository or to another one.
    fn of(&self, folder: &Path) -> Option<Revision> {
        let top = top(folder).ok()?;
        if top == self.top {
            return Some(self.clone());
        }
        let below = top.strip_prefix(&self.top).ok()?.to_str()?;
        Revision::find(&top, &git(&self.top, &["rev-parse", &format!("{}:{below}", self.commit)]).ok()?).ok()
    }

    /// A small file as it was, with links followed as they were. It ends one byte after `limit`.
    pub fn file(&self, path: &Path, limit: usize) -> Result<Past, String> {
        let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let name = path.file_name().and_then(|name| name.to_str()).filter(|name| !name.contains('\n'));
        let (Some(revision), Some(name)) = (self.of(folder), name) else { return Ok(Past::Unknown) };
        let mut reader = Objects::open(folder)?;
        let mut bytes = Vec::new();
        let keep = &mut |_, content: &mut dyn Read| content.take(limit as u64 + 1).read_to_end(&mut bytes).map(drop);
        Ok(match reader.read(&format!("{}:./{name}", revision.commit), keep)? {
            Object::Blob => Past::Content(bytes),
            Object::Missing if git(folder, &["check-ignore", "--quiet", "--", name]).is_err() => Past::Absent,
            Object::Missing | Object::Other => Past::Unknown,
        })
    }

    /// Compares a folder with the revision. The listing is empty if Git knows nothing about it.
    pub fn listing(&self, folder: &Path) -> Result<Listing, String> {
        let mut listing = Listing::default();
        if let Some(revision) = self.of(folder) {
            listing.add(folder, "", &revision.commit, true)?;
            listing.ignores_modes = git(folder, &["config", "--type=bool", "core.fileMode"]).as_deref() == Ok("false");
        }
        Ok(listing)
    }

    /// All files of the revision. Git reads no file of the working tree, so it runs no filter.
    pub fn tree(&self) -> Result<Listing, String> {
        let mut listing = Listing::default();
        listing.add(&self.top, "", &self.commit, false).map(|()| listing)
    }

    /// The paths of the working tree that Git tracks, those that it would add, and those that it
    /// ignores. An ignored folder is one entry, which ends in a slash.
    pub fn working_tree(&self) -> Result<[Vec<String>; 3], String> {
        let list = |more: &[&str]| entries(&self.top, &[&["ls-files", "-z", "--exclude-standard"], more].concat());
        Ok([list(&["--cached"])?, list(&["--others"])?, list(&["--others", "--ignored", "--directory"])?])
    }
}

impl Listing {
    fn add_suspects(&mut self, folder: &Path, prefix: &str, commit: &str) -> Result<(), String> {
        let list = |arguments: &[&str]| entries(folder, arguments);
        let changed = list(&["diff", "--name-only", "--no-renames", "--relative", "-z", commit, "--", "."])?;
        let new = list(&["ls-files", "--others", "--exclude-standard", "-z"])?;
        self.suspects.extend(changed.iter().chain(&new).map(|path| join(prefix, path.trim_end_matches('/'))));
        // `git diff` doesn't look at files with the flags assume-unchanged and skip-worktree.
        for line in list(&["ls-files", "-v", "-z"])? {
            let Some((flag, path)) = line.split_once(' ').filter(|(flag, _)| *flag != "H") else { continue };
            self.suspects.insert(join(prefix, path));
            self.sparse.extend(flag.eq_ignore_ascii_case("S").then(|| join(prefix, path)));
        }
        if folder.join(".git").is_dir() {
            self.bookkeeping.extend(bookkeeping(folder, commit).iter().map(|path| join(prefix, path)));
        }
        Ok(())
    }

    /// `compares`: also find the paths that may differ today.
    fn add(&mut self, folder: &Path, prefix: &str, commit: &str, compares: bool) -> Result<(), String> {
        if compares {
            self.add_suspects(folder, prefix, commit)?;
        }
        let repository = self.repositories.len();
        self.repositories.push(folder.to_owned());
        for line in entries(folder, &["ls-tree", "-r", "-z", commit])? {
            let Some((fields, name)) = line.split_once('\t') else { continue };
            let [mode, _, id] = fields.split(' ').collect::<Vec<_>>()[..] else { continue };
            let path = join(prefix, name);
            let mode = match mode {
                "160000" => {
                    // Without the old commit, a submodule stays a suspect: its files are new.
                    let inner = folder.join(name);
                    if inner.join(".git").exists() && Revision::find(&inner, id).is_ok() {
                        self.suspects.remove(&path);
                        self.add(&inner, &path, id, compares)?;
                    }
                    continue;
                }
                mode => Mode::parse(mode),
            };
            self.tracked.insert(path, Blob { mode, id: id.to_owned(), repository });
        }
        Ok(())
    }

    /// Passes the size and content of each of these tracked files to `visit`.
    pub fn read(
        &self,
        paths: &[&String],
        visit: &mut dyn FnMut(&str, u64, &mut dyn Read) -> std::io::Result<()>,
    ) -> Result<(), String> {
        for (index, folder) in self.repositories.iter().enumerate() {
            let mut reader = Objects::open(folder)?;
            for path in paths.iter().filter(|path| self.tracked[**path].repository == index) {
                if reader.read(&self.tracked[*path].id, &mut |size, content| visit(path, size, content))?
                    != Object::Blob
                {
                    return Err(format!("the repository lacks the earlier content of {path}"));
                }
            }
        }
        Ok(())
    }
}

/// The files in `.git` that differ from the time when the commit was checked out.
fn bookkeeping(folder: &Path, commit: &str) -> Vec<String> {
    let mut files = Vec::new();
    if git(folder, &["diff", "--cached", "--quiet", commit, "--"]).is_err() {
        files.push(".git/index".to_owned());
    }
    if git(folder, &["rev-parse", "HEAD"]).is_ok_and(|head| head != commit) {
        let head = format!(".git/{}", git(folder, &["symbolic-ref", "HEAD"]).unwrap_or_else(|_| "HEAD".to_owned()));
        files.push(if folder.join(&head).is_file() { head } else { ".git/packed-refs".to_owned() });
        files.extend([".git/logs/HEAD".to_owned(), ".git/objects".to_owned()]);
    }
    files
}

#[derive(PartialEq, Eq)]
enum Object {
    Blob,
    Missing,
    /// A folder, or a link that leaves the repository.
    Other,
}

/// One `git cat-file` for many objects.
struct Objects {
    process: std::process::Child,
    output: BufReader<std::process::ChildStdout>,
}

fn failed(error: std::io::Error) -> String {
    format!("git cat-file: {error}")
}

impl Objects {
    fn open(folder: &Path) -> Result<Objects, String> {
        let mut command = command(folder);
        command.args(["cat-file", "--batch", "--follow-symlinks"]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.spawn().map_err(failed)?;
        let output = BufReader::new(process.stdout.take().expect("the output is a pipe"));
        Ok(Objects { process, output })
    }

    fn read(
        &mut self,
        name: &str,
        visit: &mut dyn FnMut(u64, &mut dyn Read) -> std::io::Result<()>,
    ) -> Result<Object, String> {
        let input = self.process.stdin.as_mut().expect("the input is a pipe");
        input.write_all(format!("{name}\n").as_bytes()).map_err(failed)?;
        let mut header = String::new();
        self.output.read_line(&mut header).map_err(failed)?;
        let mut fields = header.trim_end().rsplit(' ');
        let Some(size) = fields.next().and_then(|size| size.parse::<u64>().ok()) else { return Ok(Object::Missing) };
        let object = if fields.next() == Some("blob") { Object::Blob } else { Object::Other };
        let mut content = (&mut self.output).take(size);
        if object == Object::Blob {
            visit(size, &mut content).map_err(failed)?;
        }
        // A line feed follows the content.
        content.set_limit(content.limit() + 1);
        std::io::copy(&mut content, &mut std::io::sink()).map_err(failed)?;
        Ok(object)
    }
}

impl Drop for Objects {
    fn drop(&mut self) {
        // After an error, Git may still be writing, and would not end by itself.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
