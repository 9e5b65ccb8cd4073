//! Reads the commands that manage images, volumes and disk space.

use clustersim_base::words::plain_count;
use clustersim_base::{Duration, Name};
use clustersim_manifest::nearest;
use clustersim_objects::image_reference::{self, DEFAULT_HOST};
use clustersim_objects::schedule::duration;

use super::workdir::normal_path;
use crate::build::{self, Builder, Release};
use crate::docker::client::command::{Options, Reader, Refusal, is_set, last};
use crate::docker::client::flags::{Flag, Flags};
use crate::docker::client::options::{all, pairs};
use crate::docker::client::template::Template;
use crate::docker::spec::DockerVersion;

/// A command about images. Paths are [`normal_path`]s.
#[derive(Clone, Debug, PartialEq)]
pub enum ImageCommand {
    Pull { name: String, platform: String, quiet: bool },
    Push { name: String, all_tags: bool, quiet: bool },
    Login { registry: String, logs_in: bool },
    Build(Box<BuildRequest>),
    Tag { source: String, target: String },
    Remove { names: Vec<String>, force: bool, prune: bool },
    Prune(Prune),
    List(List),
    History { name: String, style: Style },
    Inspect { names: Vec<String>, format: Option<String> },
    Space { verbose: bool, format: Option<String> },
    Save { names: Vec<String>, file: String },
    Load { file: String },
    Export { container: Name, file: String },
    Import { file: String, new: NewImage },
    Commit { container: Name, new: NewImage },
    Diff(Name),
    Volume(VolumeCommand),
}

/// `docker build`.
#[derive(Clone, Debug, PartialEq)]
pub struct BuildRequest {
    pub context: String,
    pub dockerfile: String,
    pub tags: Vec<String>,
    pub options: build::Options,
    /// `--pull`: base images are pulled although the host has them.
    pub pulls: bool,
    pub pushes: bool,
    pub quiet: bool,
}

/// The image that `docker commit` or `import` makes.
#[derive(Clone, Debug, PartialEq)]
pub struct NewImage {
    pub name: Option<String>,
    /// Instructions of a Dockerfile.
    pub changes: Vec<String>,
    pub message: String,
    pub author: String,
}

/// What a `prune` removes, as far as nothing uses it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Prune {
    pub containers: bool,
    pub images: bool,
    pub volumes: bool,
    pub build_cache: bool,
    /// Also images and volumes with names.
    pub all: bool,
    /// `until`: only what is older.
    pub age: Option<Duration>,
    /// `KEY` or `KEY=VALUE`, each with whether the label must be there or must be missing.
    pub labels: Vec<(String, bool)>,
}

/// `docker images`.
#[derive(Clone, Debug, PartialEq)]
pub struct List {
    pub all: bool,
    pub digests: bool,
    pub filters: Vec<(String, String)>,
    pub style: Style,
}

/// How a list is printed.
#[derive(Clone, Debug, PartialEq)]
pub struct Style {
    pub format: Option<String>,
    pub quiet: bool,
    pub truncates: bool,
    /// Sizes have units, and times are ages.
    pub is_human: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub enum VolumeCommand {
    Create(String),
    List { quiet: bool },
    Remove { names: Vec<String>, force: bool },
}

impl ImageCommand {
    /// False for the commands that also work on a host that is assumed to have every image.
    pub fn needs_images(&self) -> bool {
        match self {
            ImageCommand::Prune(prune) => prune.images || prune.build_cache,
            other => !matches!(other, ImageCommand::Diff(_) | ImageCommand::Volume(_)),
        }
    }

    /// The names that the command gives to images.
    pub fn new_names(&self) -> &[String] {
        if let ImageCommand::Build(request) = self {
            &request.tags
        } else if let ImageCommand::Tag { target, .. } = self {
            std::slice::from_ref(target)
        } else if let ImageCommand::Import { new, .. } | ImageCommand::Commit { new, .. } = self {
            new.name.as_slice()
        } else {
            &[]
        }
    }
}

const QUIET: Flag = ("quiet", Some('q'), false);
const FORCE: Flag = ("force", Some('f'), false);
const ALL: Flag = ("all", Some('a'), false);
const FORMAT: Flag = ("format", None, true);
const FILTER: Flag = ("filter", None, true);
const NO_TRUNC: Flag = ("no-trunc", None, false);
const PLATFORM: Flag = ("platform", None, true);
const OUTPUT: Flag = ("output", Some('o'), true);
const CHANGE: Flag = ("change", Some('c'), true);
const MESSAGE: Flag = ("message", Some('m'), true);
const TRUST: Flag = ("disable-content-trust", None, false);
const BUILD: &[Flag] = &[
    ("add-host", None, true),
    ("build-arg", None, true),
    ("cache-from", None, true),
    ("compress", None, false),
    ("cpu-shares", Some('c'), true),
    ("file", Some('f'), true),
    ("force-rm", None, false),
    ("iidfile", None, true),
    ("label", None, true),
    ("load", None, false),
    ("memory", Some('m'), true),
    ("network", None, true),
    ("no-cache", None, false),
    ("no-cache-filter", None, true),
    ("progress", None, true),
    ("provenance", None, true),
    ("pull", None, false),
    ("push", None, false),
    ("rm", None, false),
    ("sbom", None, true),
    ("secret", None, true),
    ("shm-size", None, true),
    ("ssh", None, true),
    ("tag", Some('t'), true),
    ("target", None, true),
    ("ulimit", None, true),
    PLATFORM,
    QUIET,
    TRUST,
];

/// The first words of the commands.
pub(in crate::docker) const VERBS: [&str; 20] = [
    "build", "builder", "buildx", "commit", "diff", "export", "history", "image", "images", "import", "load", "login",
    "logout", "pull", "push", "rmi", "save", "system", "tag", "volume",
];

/// The commands of two words, each with the name under which it is read.
const GROUPED: [(&str, &str, &str); 30] = [
    ("builder", "build", "build"),
    ("builder", "prune", "builder prune"),
    ("buildx", "build", "build"),
    ("buildx", "prune", "builder prune"),
    ("container", "commit", "commit"),
    ("container", "diff", "diff"),
    ("container", "export", "export"),
    ("container", "prune", "container prune"),
    ("image", "build", "build"),
    ("image", "history", "history"),
    ("image", "import", "import"),
    ("image", "inspect", "image inspect"),
    ("image", "list", "images"),
    ("image", "load", "load"),
    ("image", "ls", "images"),
    ("image", "prune", "image prune"),
    ("image", "pull", "pull"),
    ("image", "push", "push"),
    ("image", "remove", "rmi"),
    ("image", "rm", "rmi"),
    ("image", "save", "save"),
    ("image", "tag", "tag"),
    ("system", "df", "system df"),
    ("system", "prune", "system prune"),
    ("volume", "create", "volume create"),
    ("volume", "list", "volume ls"),
    ("volume", "ls", "volume ls"),
    ("volume", "prune", "volume prune"),
    ("volume", "remove", "volume rm"),
    ("volume", "rm", "volume rm"),
];

fn wrong(text: impl Into<String>) -> Refusal {
    Refusal { code: 1, text: text.into() }
}

/// Splits `DOCKER_BUILDKIT=0` or `=1` off the beginning of a command line.
pub(in crate::docker) fn chosen_builder(words: &[String]) -> (Option<Builder>, &[String]) {
    match words.first().map(String::as_str) {
        Some("DOCKER_BUILDKIT=0") => (Some(Builder::Classic), &words[1..]),
        Some("DOCKER_BUILDKIT=1") => (Some(Builder::BuildKit), &words[1..]),
        _ => (None, words),
    }
}

/// Reads the words after `docker`. `None` if they are another command. `builder` is the choice of
/// `DOCKER_BUILDKIT`.
pub(in crate::docker) fn read(
    words: &[String],
    version: DockerVersion,
    builder: Option<Builder>,
) -> Option<Result<ImageCommand, Refusal>> {
    let (first, second) = (words.first()?.as_str(), words.get(1).map_or("", String::as_str));
    let group = || GROUPED.iter().filter(|(group, ..)| *group == first);
    let (verb, rest) = match group().find(|(_, word, _)| *word == second) {
        Some((.., verb)) => (*verb, &words[2..]),
        None if first == "inspect" && asks_for_images(words) => ("image inspect", &words[1..]),
        None if !VERBS.contains(&first) => return None,
        None if group().next().is_none() => (first, &words[1..]),
        None => {
            let known: Vec<&str> = group().map(|(_, word, _)| *word).collect();
            let hint = match nearest(second, known.iter().copied()) {
                Some(word) => format!("did you mean \"{word}\"?"),
                None => format!("expected {}", known.join(", ")),
            };
            return Some(Err(wrong(format!(
                "docker: '{}' is not simulated ({hint})",
                [first, second].join(" ").trim()
            ))));
        }
    };
    let usual =
        if version == DockerVersion::V20_10 && first != "buildx" { Builder::Classic } else { Builder::BuildKit };
    Some(Reader { verb, version, names_container: false }.image_command(rest, builder.unwrap_or(usual)))
}

/// Whether `docker inspect` has `--type image`.
fn asks_for_images(words: &[String]) -> bool {
    words.iter().any(|word| word == "--type=image") || words.windows(2).any(|pair| pair == ["--type", "image"])
}

/// The options of a command, and the least and most arguments.
fn grammar(verb: &str) -> (&'static [Flag], usize, usize) {
    const MANY: usize = usize::MAX;
    match verb {
        "pull" => (&[QUIET, PLATFORM, TRUST], 1, 1),
        "push" => (&[QUIET, ("all-tags", Some('a'), false), TRUST], 1, 1),
        "login" => {
            (&[("username", Some('u'), true), ("password", Some('p'), true), ("password-stdin", None, false)], 0, 1)
        }
        "logout" => (&[], 0, 1),
        "build" => (BUILD, 1, 1),
        "tag" => (&[], 2, 2),
        "rmi" => (&[FORCE, ("no-prune", None, false)], 1, MANY),
        "images" => (&[ALL, QUIET, FORMAT, NO_TRUNC, ("filter", Some('f'), true), ("digests", None, false)], 0, 1),
        "history" => (&[QUIET, FORMAT, NO_TRUNC, ("human", Some('H'), false)], 1, 1),
        "image inspect" => (&[("format", Some('f'), true), ("type", None, true)], 1, MANY),
        "system df" => (&[FORMAT, ("verbose", Some('v'), false)], 0, 0),
        "system prune" => (&[ALL, FORCE, FILTER, ("volumes", None, false)], 0, 0),
        "image prune" => (&[ALL, FORCE, FILTER], 0, 0),
        "container prune" => (&[FORCE, FILTER], 0, 0),
        "volume prune" | "builder prune" => (&[ALL, FORCE], 0, 0),
        "save" => (&[OUTPUT], 1, MANY),
        "load" => (&[QUIET, ("input", Some('i'), true)], 0, 0),
        "export" => (&[OUTPUT], 1, 1),
        "import" => (&[CHANGE, MESSAGE, PLATFORM], 1, 2),
        "commit" => (&[CHANGE, MESSAGE, ("author", Some('a'), true), ("pause", Some('p'), false)], 1, 2),
        "volume create" => (&[("driver", Some('d'), true), ("label", None, true), ("opt", Some('o'), true)], 1, 1),
        "volume ls" => (&[QUIET], 0, 0),
        "volume rm" => (&[FORCE], 1, MANY),
        _ => (&[], 1, 1),
    }
}

impl Reader<'_> {
    fn image_command(&self, words: &[String], builder: Builder) -> Result<ImageCommand, Refusal> {
        let (known, least, most) = grammar(self.verb);
        let flags = Flags { known: vec![known], anywhere: true };
        let (options, arguments) = flags.read(words).map_err(|text| Refusal { code: 125, ..self.refuse(text) })?;
        self.count(arguments.len(), least, most)?;
        let set = |name| is_set(&options, name);
        let text = |name| last(&options, name).map(str::to_owned);
        let first = arguments.first().cloned().unwrap_or_default();
        let valid = |name: &str| image_reference::check(name).map(|()| name.to_owned()).map_err(wrong);
        let style = Style {
            format: text("format"),
            quiet: set("quiet"),
            truncates: !set("no-trunc"),
            is_human: last(&options, "human") != Some("false"),
        };
        let output = || {
            let refusal = || wrong("cowardly refusing to save to a terminal. Use the -o flag or redirect");
            last(&options, "output").map(normal_path).ok_or_else(refusal)
        };
        let new = || {
            Ok(NewImage {
                name: arguments.get(1).map(|name| valid(name)).transpose()?,
                changes: all(&options, "change"),
                message: text("message").unwrap_or_default(),
                author: text("author").unwrap_or_default(),
            })
        };
        Ok(match self.verb {
            "pull" => {
                let platform = text("platform").unwrap_or_else(|| build::DEFAULT_PLATFORM.to_owned());
                ImageCommand::Pull { name: valid(&first)?, platform, quiet: set("quiet") }
            }
            "login" if set("password") => {
                return Err(wrong("leave out the password: it is not checked, and run folders would keep it"));
            }
            "push" if first.contains('@') => return Err(wrong("cannot push a digest reference")),
            "push" => ImageCommand::Push { name: valid(&first)?, all_tags: set("all-tags"), quiet: set("quiet") },
            "login" | "logout" => ImageCommand::Login { registry: registry(&first), logs_in: self.verb == "login" },
            "build" => ImageCommand::Build(Box::new(self.build_request(&options, &first, builder)?)),
            "tag" => tag(first, &arguments[1])?,
            "rmi" => ImageCommand::Remove { names: arguments, force: set("force"), prune: !set("no-prune") },
            "images" => {
                let mut filters =
                    filters(&options, self.version, &["before", "dangling", "label", "reference", "since"])?;
                filters.extend(arguments.into_iter().map(|pattern| ("reference".to_owned(), pattern)));
                ImageCommand::List(List { all: set("all"), digests: set("digests"), filters, style })
            }
            "history" => ImageCommand::History { name: first, style },
            "image inspect" => {
                let refusal = |text| Refusal { code: 64, text: format!("template parsing error: {text}") };
                last(&options, "format").map(Template::parse).transpose().map_err(refusal)?;
                ImageCommand::Inspect { names: arguments, format: text("format") }
            }
            "system df" => ImageCommand::Space { verbose: set("verbose"), format: text("format") },
            "save" => ImageCommand::Save { file: output()?, names: arguments },
            "load" => {
                let refusal = || wrong("requested load from stdin, but stdin is empty");
                ImageCommand::Load { file: last(&options, "input").map(normal_path).ok_or_else(refusal)? }
            }
            "export" => ImageCommand::Export { container: Name::new(&first), file: output()? },
            "import" if first == "-" || first.contains("://") => return Err(wrong("only a file can be imported")),
            "import" => ImageCommand::Import { file: normal_path(&first), new: new()? },
            "commit" => ImageCommand::Commit { container: Name::new(&first), new: new()? },
            "diff" => ImageCommand::Diff(Name::new(&first)),
            "volume create" => ImageCommand::Volume(VolumeCommand::Create(first)),
            "volume ls" => ImageCommand::Volume(VolumeCommand::List { quiet: set("quiet") }),
            "volume rm" => ImageCommand::Volume(VolumeCommand::Remove { names: arguments, force: set("force") }),
            _ => ImageCommand::Prune(self.prune(&options)?),
        })
    }

    fn count(&self, given: usize, least: usize, most: usize) -> Result<(), Refusal> {
        let rule = match (least, most) {
            _ if (least..=most).contains(&given) => return Ok(()),
            (_, 0) => "accepts no arguments".to_owned(),
            (0, _) => format!("requires at most {}", plain_count(most, "argument")),
            (_, usize::MAX) => format!("requires at least {}", plain_count(least, "argument")),
            _ if least == most => format!("requires exactly {}", plain_count(least, "argument")),
            _ => format!("requires at least {least} and at most {most} arguments"),
        };
        Err(Refusal { code: 1, ..self.refuse(format!("\"docker {}\" {rule}.", self.verb)) })
    }

    fn prune(&self, options: &Options) -> Result<Prune, Refusal> {
        let is = |group: &str| self.verb.starts_with(group) || self.verb == "system prune";
        let mut prune = Prune {
            containers: is("container"),
            images: is("image"),
            build_cache: is("builder"),
            volumes: self.verb == "volume prune" || is_set(options, "volumes"),
            all: is_set(options, "all"),
            ..Prune::default()
        };
        let known = ["dangling", "label", "label!", "until"];
        for (name, value) in filters(options, self.version, &known[usize::from(self.verb != "image prune")..])? {
            if name == "dangling" {
                prune.all |= matches!(value.as_str(), "false" | "0");
            } else if name == "until" {
                let refusal = || wrong(format!("until={value}: expected a duration such as 24h"));
                prune.age = Some(duration(&value).ok_or_else(refusal)?);
            } else {
                prune.labels.push((value, name == "label"));
            }
        }
        Ok(prune)
    }

    fn build_request(&self, options: &Options, context: &str, builder: Builder) -> Result<BuildRequest, Refusal> {
        if context == "-" || context.contains("://") || context.starts_with("git@") {
            return Err(wrong("only a folder can be the build context"));
        }
        let tags = all(options, "tag");
        if let Some((tag, error)) = tags.iter().find_map(|tag| Some((tag, image_reference::check(tag).err()?))) {
            let text = format!("invalid argument \"{tag}\" for \"-t, --tag\" flag: {error}");
            return Err(Refusal { code: 125, ..self.refuse(text) });
        }
        let pushes = is_set(options, "push");
        if pushes && builder == Builder::Classic {
            return Err(Refusal { code: 125, ..self.refuse("unknown flag: --push") });
        } else if pushes && tags.is_empty() {
            return Err(wrong("ERROR: tag is needed when pushing to registry"));
        }
        let platform = last(options, "platform").unwrap_or(build::DEFAULT_PLATFORM);
        if platform.contains(',') {
            return Err(wrong("ERROR: Multi-platform build is not supported for the docker driver."));
        }
        // An argument without a value takes it from the environment, which is empty.
        let arguments = all(options, "build-arg");
        let arguments = arguments.iter().filter_map(|pair| pair.split_once('='));
        let usual = format!("{context}/Dockerfile");
        Ok(BuildRequest {
            context: normal_path(context),
            dockerfile: normal_path(last(options, "file").unwrap_or(&usual)),
            tags,
            options: build::Options {
                builder,
                release: if self.version == DockerVersion::V20_10 { Release::Docker20 } else { Release::Current },
                target: last(options, "target").unwrap_or_default().to_owned(),
                arguments: arguments.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
                labels: pairs(options, "label"),
                platform: platform.to_owned(),
                no_cache: is_set(options, "no-cache"),
                cache_from: all(options, "cache-from").iter().map(|name| image_reference::canonical(name)).collect(),
                no_cache_stages: all(options, "no-cache-filter")
                    .iter()
                    .flat_map(|list| list.split(','))
                    .map(str::to_owned)
                    .collect(),
            },
            pulls: is_set(options, "pull"),
            pushes,
            quiet: is_set(options, "quiet"),
        })
    }
}

fn tag(source: String, target: &str) -> Result<ImageCommand, Refusal> {
    for name in [&source, target].into_iter().filter(|name| !name.starts_with("sha256:")) {
        let refusal =
            |error| wrong(format!("Error parsing reference: {name:?} is not a valid repository/tag: {error}"));
        image_reference::check(name).map_err(refusal)?;
    }
    if target.contains('@') {
        return Err(wrong("refusing to create a tag with a digest reference"));
    } else if target.starts_with("sha256:") {
        return Err(wrong(super::from_daemon("refusing to create an ambiguous tag using digest algorithm as name")));
    }
    Ok(ImageCommand::Tag { source, target: target.to_owned() })
}

/// The host in the address of a registry.
fn registry(address: &str) -> String {
    let address = address.split_once("://").map_or(address, |(_, rest)| rest);
    match address.split('/').next().unwrap_or(address) {
        "" | "index.docker.io" => DEFAULT_HOST.to_owned(),
        host => host.to_owned(),
    }
}

fn filters(options: &Options, version: DockerVersion, known: &[&str]) -> Result<Vec<(String, String)>, Refusal> {
    let filters = pairs(options, "filter");
    let word = if version == DockerVersion::V20_10 { "Invalid" } else { "invalid" };
    let invalid = |text: &str| Err(wrong(super::from_daemon(format!("{word} filter '{text}'"))));
    for (name, value) in &filters {
        if !known.contains(&name.as_str()) {
            return invalid(name);
        } else if name == "dangling" && !["true", "false", "1", "0"].contains(&value.as_str()) {
            return invalid(&format!("dangling=[{value}]"));
        }
    }
    Ok(filters)
}
