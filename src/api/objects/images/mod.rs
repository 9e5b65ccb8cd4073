//! What is known about the inside of an image: from the table of well-known ones, from a scenario,
//! or from its build. Compose, Docker hosts and pods all read this.

mod server;
mod table;
mod tags;

use std::sync::Arc;

use clustersim_base::SortedMap;
use serde::{Deserialize, Serialize};

pub use self::server::{MovedData, Rejection, Server, StartFailure, Written};
pub use self::table::{well_known, well_known_names};
pub use self::tags::is_known_to_exist;

/// Files by their absolute paths. The path of a folder ends with a slash.
pub type Files = SortedMap<String, File>;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct File {
    pub text: String,
    /// Permission bits.
    pub mode: u32,
    pub owner: u64,
    #[serde(default)]
    pub group: u64,
}

impl File {
    /// A file of root that everybody can read.
    pub fn new(text: impl Into<String>) -> File {
        File { text: text.into(), mode: 0o644, owner: 0, group: 0 }
    }

    pub fn folder(owner: u64) -> File {
        File { text: String::new(), mode: 0o755, owner, group: 0 }
    }
}

/// What the default command of an image does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Role {
    #[default]
    Unknown,
    /// It is a shell or an interpreter, which only reads its input.
    Shell,
    Ends,
    /// It serves, but not HTTP.
    Server,
    WebServer,
}

/// A shell, such as the one that an image has under the name `sh`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ShellKind {
    #[default]
    Unknown,
    /// The `sh` of Debian and Ubuntu. It has no `[[ ... ]]`.
    Dash,
    Busybox,
    Bash,
}

/// The default knows nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Contents {
    pub role: Role,
    /// `USER[:GROUP]`, by name or number.
    pub user: Option<String>,
    pub entrypoint: Vec<String>,
    pub command: Vec<String>,
    /// It has no unknown entrypoint that could give arguments another meaning.
    pub runs_arguments: bool,
    /// The program that `role`, `requires` and `web_root` describe, if `command` has another.
    pub software: Option<String>,
    pub variables: SortedMap<String, String>,
    pub workdir: String,
    pub ports: Vec<u16>,
    pub stop_signal: String,
    /// Its software needs one of these variables to set up an empty folder of data.
    pub requires: Vec<String>,
    /// All programs in its `PATH`, if they are known. `busybox` stands for all applets.
    pub programs: Vec<String>,
    pub lacks: Vec<String>,
    pub sh: ShellKind,
    /// The folder whose files its software serves.
    pub web_root: Option<String>,
    pub server: Option<Server>,
    /// The paths that it declares with `VOLUME`. They stay writable in a read-only container.
    pub volumes: Vec<String>,
    pub files: Files,
    /// Outside the folders of the system, it has only `files`.
    pub is_whole: bool,
    /// A step of its build has not been simulated, and may have changed any file or mode.
    pub has_unknown_steps: bool,
    /// Its usual compressed size, and the memory of an idle container, in bytes.
    pub size: Option<u64>,
    pub memory: Option<u64>,
}

/// The images whose contents a scenario states, by their canonical names.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Stated(pub SortedMap<String, Arc<Contents>>);

impl Stated {
    pub fn own(&self, image: &str) -> Option<&Arc<Contents>> {
        if self.0.is_empty() { None } else { self.0.get(&crate::image_reference::canonical(image)) }
    }

    /// Also looks among the well-known images.
    pub fn find(&self, image: &str) -> Option<&Arc<Contents>> {
        self.own(image).or_else(|| well_known(image))
    }
}

/// The accounts of busybox, with their numbers.
const ACCOUNTS: [(&str, u64); 9] = [
    ("root", 0),
    ("daemon", 1),
    ("bin", 2),
    ("sys", 3),
    ("sync", 4),
    ("mail", 8),
    ("www-data", 33),
    ("operator", 37),
    ("nobody", 65_534),
];

/// The number of a user or group. `None` if only the image knows it.
pub fn account(name: &str) -> Option<u64> {
    name.parse().ok().or_else(|| Some(ACCOUNTS.iter().find(|(known, _)| *known == name)?.1))
}

/// Whether a usual build of busybox has this program.
pub fn is_applet(name: &str) -> bool {
    include_str!("applets.txt").split_ascii_whitespace().any(|applet| applet == name)
}

/// Whether an unknown entrypoint is assumed to run arguments that begin with this word.
pub fn is_common_tool(word: &str) -> bool {
    let name = word.trim_start_matches("/usr").trim_start_matches("/bin/");
    matches!(name, "ash" | "bash" | "curl" | "dig" | "nc" | "nslookup" | "sh" | "sleep" | "wget")
}

/// Whether an image has only a system or an interpreter.
pub fn is_bare(image: &str) -> bool {
    well_known(image).is_some_and(|contents| contents.role == Role::Shell)
}

impl Contents {
    /// Whether it is certain that no program has this name.
    pub fn lacks(&self, program: &str) -> bool {
        let is_it = |name: &String| name == program || name == "busybox" && is_applet(program);
        self.lacks.iter().any(|name| name == program) || !self.programs.is_empty() && !self.programs.iter().any(is_it)
    }

    /// The shell that a program such as `/bin/sh` or `bash` is.
    pub fn shell(&self, program: &str) -> ShellKind {
        match program.rsplit('/').next() {
            Some("bash") => ShellKind::Bash,
            Some("ash") => ShellKind::Busybox,
            Some(_) | None => self.sh,
        }
    }

    pub fn user_name(&self) -> Option<&str> {
        self.user.as_ref()?.split(':').next()
    }

    pub fn user_id(&self) -> Option<u64> {
        account(self.user_name()?)
    }

    pub fn group_id(&self) -> Option<u64> {
        account(self.user.as_ref()?.split_once(':')?.1)
    }

    /// The command line of a container that has only these arguments. It is empty for the default
    /// of a bare image, and `None` if an unknown entrypoint decides.
    pub fn command_line(&self, arguments: &[String]) -> Option<Vec<String>> {
        let rest = if arguments.is_empty() { &self.command[..] } else { arguments };
        if !self.entrypoint.is_empty() {
            return Some([&self.entrypoint[..], rest].concat());
        }
        // The entrypoints of official images pass options and URLs on to their software.
        let has_options = rest.first().is_some_and(|word| word.starts_with('-') || word.contains("://"));
        let software = if has_options { self.command.first() } else { None };
        (self.runs_arguments || rest.first().is_some_and(|word| is_common_tool(word)))
            .then(|| software.into_iter().chain(rest).cloned().collect())
    }

    /// Whether a command line starts the software that this describes.
    pub fn is_software(&self, words: &[String]) -> bool {
        let Some(first) = words.first() else { return true };
        let name = |path: &str| path.rsplit('/').next().map(str::to_owned);
        first.starts_with('-')
            || self.server.iter().flat_map(|server| &server.programs).any(|own| name(own) == name(first))
            || self.software.as_ref().or(self.command.first()).is_some_and(|own| name(own) == name(first))
    }

    /// A script that ends as the software would, if that is known to end at once. `may_have` says
    /// whether a variable may have a value.
    pub fn stand_in(&self, words: &[String], may_have: &dyn Fn(&str) -> bool) -> Option<Vec<String>> {
        let is_met = |name: &String| may_have(name) || self.variables.contains_key(name);
        let (script, text) = if !self.is_software(words) {
            return None;
        } else if self.role == Role::Ends {
            (
                "echo \"$0\"",
                "Hello from this container! Its image was found and started, and its program ends here.".to_owned(),
            )
        } else if !self.requires.is_empty() && !only_asks(words) && !self.requires.iter().any(is_met) {
            (
                "echo \"$0\" >&2; exit 1",
                format!("this image does not start without one of the variables {}", self.requires.join(", ")),
            )
        } else {
            return None;
        };
        Some(vec![STAND_IN.to_owned(), "-c".to_owned(), script.to_owned(), format!("[simulated] {text}")])
    }
}

/// The shell of a stand-in. Even an image without programs has it.
pub const STAND_IN: &str = "/simulated/sh";

/// Whether a command line only asks its program for help or a version.
pub fn only_asks(words: &[String]) -> bool {
    words.iter().any(|word| matches!(word.as_str(), "--help" | "--version" | "-V"))
        || matches!(words, [_, option] if option == "-v" || option == "-t")
}
#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_software_of_an_image_needs_its_variables() {
        let postgres = well_known("postgres:16").unwrap();
        let fails = |arguments: &[&str], variable: &str| {
            let words = postgres.command_line(&Vec::from_iter(arguments.iter().map(|word| word.to_string()))).unwrap();
            postgres.stand_in(&words, &|name| name == variable).is_some()
        };
        assert!(fails(&[], "") && fails(&["-c", "fsync=off"], "POSTGRES_USER"));
        assert!(!fails(&[], "POSTGRES_PASSWORD") && !fails(&["psql"], "") && !fails(&["--version"], ""));
    }
}
