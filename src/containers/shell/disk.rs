//! The files of a container as one process sees them: paths, folders, permissions and programs.

use clustersim_base::SortedSet;
use clustersim_objects::images::{File, Files, STAND_IN, ShellKind};
use clustersim_objects::pod::surroundings::UNKNOWN;

use super::expand::LONGEST;
use super::interior::Inside;
use super::pattern::{Pattern, WILDCARDS};
use super::tools;
use crate::docker::launch::Lack;
use crate::docker::spec::{DATA, FOLDERS};

pub(super) const MISSING: &str = "No such file or directory";
pub(super) const FOLDER: &str = "Is a directory";
pub(super) const DENIED: &str = "Permission denied";
const FULL: &str = "No space left on device";
pub(super) const READ: u32 = 4;
pub(super) const WRITE: u32 = 2;
pub(super) const EXECUTE: u32 = 1;
/// New entries of a folder with this bit get its group.
pub const SET_GROUP: u32 = 0o2000;
/// The folders beside [`FOLDERS`] that some systems have.
const OTHER_FOLDERS: [&str; 9] = ["/boot", "/lib", "/lib64", "/media", "/mnt", "/opt", "/run", "/sbin", "/srv"];
const PATH: [&str; 6] = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"];

/// An error has the words of `strerror`.
pub(super) type Outcome<T = ()> = Result<T, &'static str>;

/// What the first word of a command stands for.
#[derive(Debug, PartialEq)]
pub enum Program {
    Shell,
    Tool,
    /// A file for the shell, with the name of the shell and the options in its first line.
    Script {
        text: String,
        shell: String,
        options: Vec<String>,
    },
    /// A script whose first line names an interpreter that does not exist.
    WithoutInterpreter,
    Lacking(Lack),
    Unknown,
}

pub struct Disk<'a> {
    pub inside: &'a Inside,
    pub workdir: &'a str,
    pub files: &'a mut Files,
}

pub fn absolute(workdir: &str, path: &str) -> String {
    let base = if path.starts_with('/') { "" } else { workdir };
    let mut whole = String::new();
    for part in base.split('/').chain(path.split('/')).filter(|part| !matches!(*part, "" | ".")) {
        match part {
            ".." => whole.truncate(whole.rfind('/').unwrap_or(0)),
            name => whole.extend(["/", name]),
        }
    }
    if whole.is_empty() { "/".to_owned() } else { whole }
}

pub fn is_within(path: &str, folder: &str) -> bool {
    path.strip_prefix(folder.trim_end_matches('/')).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

pub(super) fn parent(path: &str) -> &str {
    &path[..path.rfind('/').unwrap_or(0).max(1)]
}

pub(super) fn is_of_system(path: &str) -> bool {
    path == "/" || FOLDERS[1..].iter().chain(&OTHER_FOLDERS).any(|folder| is_within(path, folder))
}

pub fn base_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// The files at and below a path, by the rests of their paths.
pub fn files_below<'a>(files: &'a Files, folder: &'a str) -> impl Iterator<Item = (&'a str, &'a File)> {
    let folder = folder.trim_end_matches('/');
    let rests =
        files.range(folder.to_owned()..).map_while(move |(path, file)| Some((path.strip_prefix(folder)?, file)));
    rests.filter(|(rest, _)| rest.is_empty() || rest.starts_with('/'))
}

pub fn copy_below(files: &Files, folder: &str) -> Files {
    files_below(files, folder).map(|(rest, file)| (rest.to_owned(), file.clone())).collect()
}

/// Replaces the files at and below a path.
pub fn replace_below(files: &mut Files, folder: &str, new: &Files) {
    files.retain(|path, _| !is_within(path, folder));
    files.extend(new.iter().map(|(rest, file)| (format!("{folder}{rest}"), file.clone())));
}

/// Methods take absolute paths, unless they say otherwise.
impl Disk<'_> {
    /// The absolute form of a path that a command uses.
    pub(super) fn resolve(&self, path: &str) -> String {
        self.inside.rely_on(path);
        let whole = absolute(self.workdir, path);
        if path.ends_with('/') && self.file(&whole).is_some() {
            self.inside.leave_gap("a slash behind the name of a file is not simulated");
        }
        if self.mount(&whole) == Some(true) && self.inside.interior.shared.iter().any(|mount| is_within(&whole, mount))
        {
            self.inside.use_host();
        }
        whole
    }

    /// If a path is in a volume: whether all files of that are known. The folder of a volume has a
    /// text once unknown software has used it.
    pub(super) fn mount(&self, path: &str) -> Option<bool> {
        let mounts = self.inside.interior.mounts.iter().filter(|(mount, _)| is_within(path, mount));
        mounts.max_by_key(|(mount, _)| mount.len()).map(|(mount, is_known)| {
            *is_known && self.files.get(&format!("{mount}/")).is_none_or(|folder| folder.text.is_empty())
        })
    }

    /// Whether something unknown is mounted at this very path. It may be a file or a folder.
    pub(super) fn is_unknown_mount(&self, path: &str) -> bool {
        self.inside.interior.mounts.iter().any(|(mount, is_known)| mount == path && !is_known)
    }

    pub(super) fn user(&self) -> u64 {
        self.inside.interior.user.unwrap_or(0)
    }

    pub fn file(&self, path: &str) -> Option<&File> {
        self.inside.interior.files.get(path).or_else(|| self.files.get(path)).filter(|_| path != "/")
    }

    /// The rests of all known paths in a folder.
    fn rests<'a>(&'a self, folder: &'a str) -> impl Iterator<Item = &'a str> {
        let interior = &*self.inside.interior;
        let made = interior
            .mounts
            .iter()
            .map(|(path, _)| path)
            .chain([&interior.workdir])
            .chain(&interior.image.web_root)
            .chain(&interior.image.volumes);
        let folders = made.map(String::as_str).chain(FOLDERS).filter(move |path| is_within(path, folder));
        let files = files_below(&interior.files, folder).chain(files_below(self.files, folder)).map(|(rest, _)| rest);
        folders.map(move |path| &path[folder.trim_end_matches('/').len()..]).chain(files)
    }

    pub fn is_folder(&self, path: &str) -> bool {
        self.file(path).is_none() && self.rests(path).next().is_some()
    }

    /// The known names in a folder.
    pub(super) fn names(&self, folder: &str) -> SortedSet<String> {
        self.rely_on_absence(folder);
        self.rests(folder)
            .filter_map(|rest| rest.split('/').nth(1))
            .filter(|name| !name.is_empty())
            .map(str::to_owned)
            .collect()
    }

    /// Whether the real container has only the known files at this path.
    pub fn is_complete(&self, path: &str) -> bool {
        let of_image = || is_within(path, "/tmp") || self.inside.interior.image.is_whole && !is_of_system(path);
        self.is_untouched() && self.mount(path).unwrap_or_else(of_image)
    }

    fn is_untouched(&self) -> bool {
        !self.inside.interior.has_software && self.inside.software.borrow().is_none()
    }

    /// Leaves a gap if the real container may have files at this path that are not known here.
    pub(super) fn rely_on_absence(&self, path: &str) -> &'static str {
        if !self.is_complete(path) {
            let place = if self.mount(path).is_some() { "this mount" } else { "the image" };
            self.inside.leave_gap(&format!("the files of {place} are not known"));
        }
        MISSING
    }

    pub(super) fn allows(&self, file: &File, access: u32) -> bool {
        let bits = match self.user() {
            _ if self.inside.interior.image.has_unknown_steps => access,
            0 => READ | WRITE | u32::from(file.mode & 0o111 != 0),
            user if user == file.owner => file.mode >> 6,
            _ if self.inside.interior.privileges.has_group(file.group) => file.mode >> 3,
            _ => file.mode,
        };
        bits & access != 0
    }

    pub(super) fn read(&self, path: &str) -> Outcome<&str> {
        match self.file(path) {
            Some(file) if self.allows(file, READ) => Ok(&file.text),
            Some(_) => Err(DENIED),
            None if path == "/dev/null" => Ok(""),
            None if self.is_unknown_mount(path) => {
                self.rely_on_absence(path);
                Ok(UNKNOWN)
            }
            None if self.is_folder(path) => Err(FOLDER),
            None => Err(self.rely_on_absence(path)),
        }
    }

    pub(super) fn check_mount(&self, path: &str) -> Outcome {
        let mut declared = self.inside.interior.image.volumes.iter();
        let is_in_volume = !self.inside.mounts.is_shared(path) && declared.any(|volume| is_within(path, volume));
        let is_locked = self.inside.mounts.is_read_only(path) && !is_in_volume
            || self.inside.interior.files.contains_key(path) && !path.starts_with("/etc/hosts");
        if is_locked { Err("Read-only file system") } else { Ok(()) }
    }

    /// Whether a name may be added to its folder, or removed from it. Where the image is not
    /// known, it may.
    pub(super) fn check_entry(&self, path: &str) -> Outcome {
        self.check_mount(path)?;
        let folder = parent(path);
        let image = &self.inside.interior.image;
        if self.file(folder).is_some() {
            return Err("Not a directory");
        } else if !self.is_folder(folder) && self.is_complete(folder) {
            return Err(MISSING);
        }
        let is_open = self.mount(path).map_or(["/tmp", "/dev"].contains(&folder), |is_known| !is_known);
        let is_web_root = image.size.is_some() && image.web_root.as_deref() == Some(folder);
        let is_of_root =
            image.user.is_some() && (FOLDERS.contains(&folder) || is_web_root) && self.mount(path).is_none();
        let of_system = is_of_root.then(|| File::folder(0));
        let known = self.files.get(&format!("{folder}/")).or(of_system.as_ref());
        if is_open || known.is_none_or(|folder| self.allows(folder, WRITE)) { Ok(()) } else { Err(DENIED) }
    }

    /// A new file or folder at this path, with its owner and group.
    pub(super) fn created(&self, path: &str, file: File) -> File {
        let folder = self.files.get(&format!("{}/", parent(path.trim_end_matches('/'))));
        match folder.filter(|folder| folder.mode & SET_GROUP != 0) {
            Some(folder) => {
                let mode = if path.ends_with('/') { file.mode | SET_GROUP } else { file.mode };
                File { owner: self.user(), group: folder.group, mode, ..file }
            }
            None => File { owner: self.user(), group: self.inside.interior.privileges.group, ..file },
        }
    }

    /// Opens a file for writing, and creates it if it is missing.
    pub(super) fn open(&mut self, path: &str) -> Outcome<&mut File> {
        self.check_mount(path)?;
        match self.file(path) {
            Some(file) if !self.allows(file, WRITE) => return Err(DENIED),
            Some(_) => {}
            None if self.is_folder(path) && self.mount(path) != Some(false) => return Err(FOLDER),
            None => self.check_entry(path)?,
        }
        let new = self.created(path, File::new(""));
        Ok(self.files.entry(path.to_owned()).or_insert(new))
    }

    /// Counts the bytes that a command is about to write.
    pub(super) fn charge(&self, bytes: u64) -> Outcome {
        self.inside.meter.copy(bytes).map_err(|_| FULL)
    }

    pub(super) fn write(&mut self, path: &str, text: &str, appends: bool) -> Outcome {
        if path == "/dev/null" {
            return Ok(());
        }
        self.charge(text.len() as u64)?;
        let content = &mut self.open(path)?.text;
        if !appends {
            content.clear();
        }
        if content.len() + text.len() > LONGEST {
            return Err(FULL);
        }
        content.push_str(text);
        Ok(())
    }

    /// The paths that a pattern matches. It may be relative.
    pub(super) fn matches(&self, pattern: &str) -> Vec<String> {
        // A URL with a query is no path.
        if pattern.contains("://") {
            return Vec::new();
        }
        let mut found = vec![String::new()];
        for part in pattern.split_inclusive('/') {
            if !part.contains(WILDCARDS) {
                for start in found.iter_mut() {
                    start.push_str(part);
                }
                continue;
            }
            let name_pattern = Pattern::new(part.trim_end_matches('/'));
            let slash = if part.ends_with('/') { "/" } else { "" };
            for start in std::mem::take(&mut found) {
                let names = self.names(&self.resolve(&start));
                let names = names
                    .iter()
                    .filter(|name| name_pattern.matches(name) && name.starts_with('.') == part.starts_with('.'));
                found.extend(names.map(|name| format!("{start}{name}{slash}")));
            }
        }
        found.retain(|path| {
            self.is_folder(&self.resolve(path)) || !path.ends_with('/') && self.file(&self.resolve(path)).is_some()
        });
        found
    }

    /// Finds the program for the first word of a command. `search` is the variable `PATH`.
    pub fn program(&self, word: &str, search: Option<&String>) -> Program {
        let name = base_name(word);
        let is_path = name != word;
        let folders = search.map_or(PATH.to_vec(), |search| search.split(':').collect());
        let paths = if is_path {
            vec![absolute(self.workdir, word)]
        } else {
            Vec::from_iter(folders.iter().map(|folder| format!("{folder}/{name}")))
        };
        if let Some(file) = paths.iter().find_map(|path| self.file(path)) {
            return if self.allows(file, EXECUTE) {
                self.of_file(&file.text)
            } else {
                Program::Lacking(Lack::NotExecutable)
            };
        } else if word == STAND_IN {
            return Program::Shell;
        } else if is_path
            && (DATA.contains(&paths[0].as_str()) || self.is_folder(&paths[0]) && !self.is_unknown_mount(&paths[0]))
        {
            return Program::Lacking(Lack::NotExecutable);
        } else if is_path && !PATH.contains(&parent(&paths[0])) {
            self.resolve(word);
            return if self.is_complete(&paths[0]) { Program::Lacking(Lack::Missing) } else { Program::Unknown };
        }
        // Only dash looks for this program, and no package of Debian has it.
        if word == "[[" && self.inside.interior.image.sh == ShellKind::Dash {
            return Program::Lacking(Lack::NotInPath);
        }
        let is_of_image = |path: &String| self.mount(path).is_none() && PATH.contains(&parent(path));
        if self.inside.software.borrow().is_none() && self.lacks(name) && paths.iter().all(is_of_image) {
            Program::Lacking(if is_path { Lack::Missing } else { Lack::NotInPath })
        } else if is_shell(name) {
            Program::Shell
        } else if tools::is_tool(name) {
            Program::Tool
        } else {
            Program::Unknown
        }
    }

    fn lacks(&self, name: &str) -> bool {
        let image = &self.inside.interior.image;
        // This spares the search of all applets for the commands of a loop.
        let is_applet = tools::is_tool(name)
            && !["curl", "dig"].contains(&name)
            && image.programs.iter().any(|all| all == "busybox");
        // A script may have installed it, unless the image has no shell.
        let is_as_built = !self.inside.interior.may_install || image.lacks("sh");
        is_as_built && !is_applet && !super::interior::is_unknown(name) && image.lacks(name)
    }

    fn of_file(&self, text: &str) -> Program {
        let Some(line) = text.strip_prefix("#!").and_then(|rest| rest.split('\n').next()) else {
            return Program::Unknown;
        };
        let mut words = line.split(' ').filter(|word| !word.is_empty()).skip_while(|word| base_name(word) == "env");
        match base_name(words.next().unwrap_or_default()) {
            name if name.ends_with('\r') && !self.inside.interior.image.has_unknown_steps || self.lacks(name) => {
                Program::WithoutInterpreter
            }
            name if is_shell(name) => Program::Script {
                text: text.to_owned(),
                shell: name.to_owned(),
                options: words.map(str::to_owned).collect(),
            },
            _ => Program::Unknown,
        }
    }
}

pub fn is_shell(path: &str) -> bool {
    matches!(base_name(path), "sh" | "ash" | "bash")
}
