//! The instructions of a Dockerfile with their arguments, before variables are expanded.

use clustersim_base::{Duration, Order};
use clustersim_manifest::nearest;

use super::flags::{FlagError, Flags};
use super::lines::{Heredoc, Line, heredoc};
use super::values::{duration, json_list};
use super::{Dialect, Fault, SPACES, words};
use crate::build::{Builder, Release};

/// Names with optional values, in the order of the file.
pub type Pairs = Vec<(String, Option<String>)>;

/// An instruction within a stage.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Instruction {
    Add(Copy),
    Arg(Pairs),
    Cmd(Command),
    Copy(Copy),
    Entrypoint(Command),
    Env(Vec<(String, String)>),
    Expose(Vec<String>),
    Healthcheck(Healthcheck),
    Label(Vec<(String, String)>),
    Maintainer(String),
    /// The instruction that runs in builds on top of this image.
    Onbuild(String),
    Run(Box<Run>),
    Shell(Vec<String>),
    StopSignal(String),
    User(String),
    Volume(Vec<String>),
    Workdir(String),
}

/// A command in the form of a shell (`echo a`) or of a list (`["echo", "a"]`).
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Command {
    pub words: Vec<String>,
    /// Whether the shell of the image runs the command. Then it is a single word.
    pub shell: bool,
}

/// `COPY` or `ADD`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Copy {
    /// Paths with wildcards. For `ADD` also addresses.
    pub sources: Vec<String>,
    /// Files whose text is in the Dockerfile.
    pub documents: Vec<Heredoc>,
    pub target: String,
    /// A stage by name or number, or an image. Empty: the build context.
    pub from: String,
    pub chown: String,
    pub chmod: String,
    pub link: bool,
    /// Keeps the folders of the sources.
    pub parents: bool,
    /// Patterns of files that are left out.
    pub exclude: Vec<String>,
    /// The digest that a downloaded file must have. It makes the result independent of the server.
    pub checksum: String,
    /// Whether archives are unpacked. Default: those of `ADD` that are no downloads.
    pub unpack: Option<bool>,
}

/// `RUN`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Run {
    pub command: Command,
    pub documents: Vec<Heredoc>,
    pub mounts: Vec<Mount>,
    /// `default`, `none` or `host`. Empty: the default.
    pub network: String,
    pub security: String,
}

/// What a `RUN` sees besides the image.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Mount {
    pub kind: MountKind,
    /// A stage or an image. Empty: the build context for `bind`, an empty folder for `cache`.
    pub from: String,
    pub source: String,
    pub target: String,
    pub writable: bool,
    /// The name of a cache. Default: its target.
    pub id: String,
    /// For secrets: the variable that gets the value.
    pub variable: String,
    /// The owner, mode and size, as they are written. They are part of the cache's key.
    pub attributes: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MountKind {
    Bind,
    Cache,
    Tmpfs,
    Secret,
    Ssh,
}

/// `HEALTHCHECK`. Unset times have the defaults of the engine that runs the container.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Healthcheck {
    /// `NONE`, or `CMD` or `CMD-SHELL` and the command.
    pub test: Vec<String>,
    pub interval: Duration,
    pub timeout: Duration,
    pub start_period: Duration,
    pub start_interval: Duration,
    pub retries: u32,
}

/// What a line contains.
pub enum Parsed {
    From { base: String, name: String, platform: String },
    Step(Instruction),
}

const NAMES: [&str; 18] = [
    "ADD",
    "ARG",
    "CMD",
    "COPY",
    "ENTRYPOINT",
    "ENV",
    "EXPOSE",
    "FROM",
    "HEALTHCHECK",
    "LABEL",
    "MAINTAINER",
    "ONBUILD",
    "RUN",
    "SHELL",
    "STOPSIGNAL",
    "USER",
    "VOLUME",
    "WORKDIR",
];

/// Reads one line.
pub fn parse(line: &Line, escape: char, dialect: Dialect) -> Result<Parsed, Fault> {
    let text = line.text.trim();
    let (word, rest) = text.split_once(SPACES).unwrap_or((text, ""));
    let Some(&name) = NAMES.iter().find(|name| name.eq_ignore_ascii_case(word)) else {
        let mut fault = Fault::new(line.number, format!("unknown instruction: {}", word.to_ascii_uppercase()));
        fault.suggestion = nearest(word, NAMES);
        return Err(fault);
    };
    let (flags, rest) = Flags::split(name, rest.trim());
    let mut parser = Parser { name, flags, rest: rest.trim(), escape, heredocs: &line.heredocs, dialect };
    let parsed = parser.parse().and_then(|parsed| parser.flags.finish(dialect.1).map(|()| parsed));
    parsed.map_err(|(message, suggestion)| Fault { suggestion, ..Fault::new(line.number, message) })
}

struct Parser<'a> {
    name: &'static str,
    flags: Flags,
    rest: &'a str,
    escape: char,
    heredocs: &'a [Heredoc],
    dialect: Dialect,
}

fn plain<T>(message: impl Into<String>) -> Result<T, FlagError> {
    Err((message.into(), None))
}

impl Parser<'_> {
    fn parse(&mut self) -> Result<Parsed, FlagError> {
        if self.dialect.0 == Builder::Classic && !self.heredocs.is_empty() {
            return plain(format!("the classic builder does not support heredocs in {}", self.name));
        }
        Ok(Parsed::Step(match self.name {
            "FROM" => return self.from(),
            "ADD" => Instruction::Add(self.copy()?),
            "COPY" => Instruction::Copy(self.copy()?),
            "ARG" => Instruction::Arg(self.arguments()?),
            "CMD" => Instruction::Cmd(self.command()?),
            "ENTRYPOINT" => Instruction::Entrypoint(self.command()?),
            "ENV" => Instruction::Env(self.pairs()?),
            "EXPOSE" => {
                let mut ports = self.list()?;
                ports.order();
                Instruction::Expose(ports)
            }
            "HEALTHCHECK" => Instruction::Healthcheck(self.healthcheck()?),
            "LABEL" => Instruction::Label(self.pairs()?),
            "MAINTAINER" => Instruction::Maintainer(self.text()?),
            "ONBUILD" => Instruction::Onbuild(self.trigger()?),
            "RUN" => Instruction::Run(Box::new(self.run()?)),
            "SHELL" => Instruction::Shell(match json_list(self.rest).or_else(plain)? {
                Some(words) if !words.is_empty() => words,
                None if !self.rest.is_empty() => {
                    return plain(format!("SHELL requires the arguments to be in JSON form: {}", self.rest));
                }
                _ => return self.needs_an_argument(),
            }),
            "STOPSIGNAL" => Instruction::StopSignal(self.text()?),
            "USER" => Instruction::User(self.text()?),
            "VOLUME" => Instruction::Volume(self.volumes()?),
            _ => Instruction::Workdir(self.text()?),
        }))
    }

    fn needs_an_argument<T>(&self) -> Result<T, FlagError> {
        plain(format!("{} requires at least one argument", self.name))
    }

    fn text(&self) -> Result<String, FlagError> {
        if self.rest.is_empty() {
            return plain(format!("{} requires exactly one argument", self.name));
        }
        Ok(self.rest.to_owned())
    }

    /// Words between spaces; quotes have no meaning.
    fn words(&self) -> Vec<String> {
        self.rest.split(SPACES).filter(|word| !word.is_empty()).map(str::to_owned).collect()
    }

    fn list(&self) -> Result<Vec<String>, FlagError> {
        if self.rest.is_empty() { self.needs_an_argument() } else { Ok(self.words()) }
    }

    fn list_or_json(&self) -> Result<Vec<String>, FlagError> {
        Ok(json_list(self.rest).or_else(plain)?.unwrap_or_else(|| self.words()))
    }

    fn from(&mut self) -> Result<Parsed, FlagError> {
        let platform = self.flags.text("platform")?;
        let words = self.words();
        let (base, name) = match words.as_slice() {
            [base] => (base, String::new()),
            [base, word, name] if word.eq_ignore_ascii_case("as") => (base, name.to_ascii_lowercase()),
            _ => return plain("FROM requires either one or three arguments"),
        };
        let valid = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit() || "-_.".contains(letter);
        let is_valid = name.starts_with(|first: char| first.is_ascii_lowercase()) && name.chars().all(valid);
        if !name.is_empty() && !is_valid {
            let rule = "name can't start with a number or contain symbols";
            return plain(format!("invalid name for build stage: {:?}, {rule}", words[2]));
        }
        Ok(Parsed::From { base: base.clone(), name, platform })
    }

    fn copy(&mut self) -> Result<Copy, FlagError> {
        let mut words = self.list_or_json()?;
        if words.len() < 2 {
            let rule =
                "requires at least two arguments, but only one was provided. Destination could not be determined";
            return plain(format!("{} {rule}", self.name));
        }
        let target = words.pop().unwrap_or_default();
        if heredoc(&target).is_some() {
            return plain(format!("{} cannot accept a heredoc as a destination", self.name));
        }
        let (documents, sources): (Vec<_>, Vec<_>) = words.into_iter().partition(|word| heredoc(word).is_some());
        let text_of = |word: &String| {
            let name = heredoc(word)?.name;
            self.heredocs.iter().find(|heredoc| heredoc.name == name).cloned()
        };
        let mut copy =
            Copy { sources, documents: documents.iter().filter_map(text_of).collect(), target, ..Copy::default() };
        copy.chown = self.flags.text("chown")?;
        if self.name == "COPY" {
            copy.from = self.flags.text("from")?;
        }
        copy.chmod = self.flags.text("chmod")?;
        if self.dialect.0 == Builder::Classic || self.dialect.1 == Release::Docker20 {
            return Ok(copy);
        }
        copy.link = self.flags.switch("link")?.unwrap_or(false);
        copy.exclude = self.flags.list("exclude")?;
        if self.name == "COPY" {
            copy.parents = self.flags.switch("parents")?.unwrap_or(false);
        } else {
            copy.checksum = self.flags.text("checksum")?;
            copy.unpack = self.flags.switch("unpack")?;
            self.flags.switch("keep-git-dir")?;
        }
        Ok(copy)
    }

    fn arguments(&self) -> Result<Pairs, FlagError> {
        let words = words::split(self.rest, self.escape);
        if words.is_empty() {
            return self.needs_an_argument();
        }
        let pair = |word: &String| match word.split_once('=') {
            Some(("", _)) => plain("ARG names can not be blank"),
            Some((name, value)) => Ok((name.to_owned(), Some(value.to_owned()))),
            None => Ok((word.clone(), None)),
        };
        words.iter().map(pair).collect()
    }

    /// `NAME=VALUE ...`, or the old form `NAME VALUE`.
    fn pairs(&self) -> Result<Vec<(String, String)>, FlagError> {
        let words = words::split(self.rest, self.escape);
        let Some(first) = words.first() else { return self.needs_an_argument() };
        if !first.contains('=') {
            return match self.rest.split_once(SPACES) {
                Some((name, value)) => Ok(vec![(name.to_owned(), value.trim_start_matches(SPACES).to_owned())]),
                None => plain(format!("{} must have two arguments", self.name)),
            };
        }
        let pair = |word: &String| match word.split_once('=') {
            Some(("", _)) => plain(format!("{} names can not be blank", self.name)),
            Some((name, value)) => Ok((name.to_owned(), value.to_owned())),
            None => plain(format!("Syntax error - can't find = in {word:?}. Must be of the form: name=value")),
        };
        words.iter().map(pair).collect()
    }

    fn command(&self) -> Result<Command, FlagError> {
        Ok(match json_list(self.rest).or_else(plain)? {
            Some(words) => Command { words, shell: false },
            None if self.rest.is_empty() => Command { words: Vec::new(), shell: true },
            None => Command { words: vec![self.rest.to_owned()], shell: true },
        })
    }

    fn run(&mut self) -> Result<Run, FlagError> {
        let command = self.command()?;
        let mut run = Run { command, documents: self.heredocs.to_vec(), ..Run::default() };
        run.mounts = self.flags.list("mount")?.iter().map(|text| mount(text)).collect::<Result<_, _>>()?;
        run.network = self.flags.text("network")?;
        if !["", "default", "none", "host"].contains(&run.network.as_str()) {
            return plain(format!("invalid network mode: {:?}", run.network));
        }
        run.security = self.flags.text("security")?;
        self.flags.list("device")?;
        Ok(run)
    }

    fn volumes(&self) -> Result<Vec<String>, FlagError> {
        let volumes: Vec<String> = self.list_or_json()?.iter().map(|volume| volume.trim().to_owned()).collect();
        if volumes.is_empty() {
            return self.needs_an_argument();
        }
        if volumes.iter().any(String::is_empty) {
            return plain("VOLUME specified can not be an empty string");
        }
        Ok(volumes)
    }

    fn trigger(&self) -> Result<String, FlagError> {
        let first = self.rest.split(SPACES).next().unwrap_or_default().to_ascii_uppercase();
        match first.as_str() {
            "" => self.needs_an_argument(),
            "ONBUILD" => plain("Chaining ONBUILD via `ONBUILD ONBUILD` isn't allowed"),
            "MAINTAINER" | "FROM" => plain(format!("{first} isn't allowed as an ONBUILD trigger")),
            _ => {
                let mut text = self.rest.to_owned();
                for heredoc in self.heredocs {
                    text.push_str(&format!("\n{}{}", heredoc.text, heredoc.name));
                }
                Ok(text)
            }
        }
    }

    fn healthcheck(&mut self) -> Result<Healthcheck, FlagError> {
        let (kind, rest) = self.rest.split_once(SPACES).unwrap_or((self.rest, ""));
        let rest = rest.trim_start_matches(SPACES);
        match kind.to_ascii_uppercase().as_str() {
            "" => return self.needs_an_argument(),
            "NONE" if rest.is_empty() => {
                return Ok(Healthcheck { test: vec!["NONE".to_owned()], ..Healthcheck::default() });
            }
            "NONE" => return plain("HEALTHCHECK NONE takes no arguments"),
            "CMD" => {}
            other => return plain(format!("Unknown type {other:?} in HEALTHCHECK (try CMD)")),
        }
        let (kind, command) = match json_list(rest).or_else(plain)? {
            Some(words) => ("CMD", words),
            None => ("CMD-SHELL", vec![rest.to_owned()]),
        };
        if command.iter().all(String::is_empty) {
            return plain("Missing command after HEALTHCHECK CMD");
        }
        let mut time = |name: &'static str| match self.flags.text(name)?.as_str() {
            "" => Ok(Duration::ZERO),
            text => match duration(text).or_else(plain)? {
                time if time > Duration::ZERO && time < Duration::from_millis(1) => {
                    plain(format!("Interval {name:?} cannot be less than 1ms"))
                }
                time => Ok(time),
            },
        };
        let (interval, timeout) = (time("interval")?, time("timeout")?);
        let (start_period, start_interval) = (time("start-period")?, time("start-interval")?);
        let retries = match self.flags.text("retries")?.as_str() {
            "" => 0,
            text => match text.parse() {
                Ok(retries) => retries,
                Err(_) => return plain(format!("--retries cannot be negative ({text})")),
            },
        };
        let test = std::iter::once(kind.to_owned()).chain(command).collect();
        Ok(Healthcheck { test, interval, timeout, start_period, start_interval, retries })
    }
}

/// Reads the value of `--mount`: `type=cache,target=/var/cache`.
fn mount(text: &str) -> Result<Mount, FlagError> {
    let mut mount = Mount {
        kind: MountKind::Bind,
        from: String::new(),
        source: String::new(),
        target: String::new(),
        writable: false,
        id: String::new(),
        variable: String::new(),
        attributes: String::new(),
    };
    let mut writable = None;
    for field in text.split(',') {
        let (name, value) = field.trim().split_once('=').unwrap_or((field.trim(), "true"));
        let value = value.trim().to_owned();
        match name.to_ascii_lowercase().as_str() {
            "type" => {
                mount.kind = match value.to_ascii_lowercase().as_str() {
                    "bind" => MountKind::Bind,
                    "cache" => MountKind::Cache,
                    "tmpfs" => MountKind::Tmpfs,
                    "secret" => MountKind::Secret,
                    "ssh" => MountKind::Ssh,
                    other => {
                        let similar = nearest(other, ["bind", "cache", "tmpfs", "secret", "ssh"]);
                        return Err((format!("unsupported mount type {other:?}"), similar));
                    }
                }
            }
            "from" => mount.from = value,
            "source" | "src" => mount.source = value,
            "target" | "dst" | "destination" => mount.target = value,
            "readonly" | "ro" => writable = Some(value == "false"),
            "readwrite" | "rw" => writable = Some(value != "false"),
            "id" => mount.id = value,
            "env" => mount.variable = value,
            "size" | "mode" | "uid" | "gid" => mount.attributes.push_str(field.trim()),
            "required" | "sharing" => {}
            other => {
                let known = ["type", "from", "source", "target", "readonly", "id", "required", "sharing", "mode"];
                return Err((format!("unexpected key '{other}' in '{}'", field.trim()), nearest(other, known)));
            }
        }
    }
    mount.writable = writable.unwrap_or(mount.kind == MountKind::Cache);
    Ok(mount)
}
