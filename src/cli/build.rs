//! `sim build`: says what `docker build` would do.

mod credentials;

use std::path::PathBuf;

use clap::{Arg, ArgAction, Args};
use clustersim_containers::build::change::Kept;
use clustersim_containers::build::platform::Platform;
use clustersim_containers::build::question::{Answer, Change, Question};
use clustersim_containers::build::{Builder, DEFAULT_PLATFORM, Options, Release};
use clustersim_scenario::units::parse_duration;

use self::credentials::Credentials;
use super::{Outcome, print_errors, print_out};

/// Show what `docker build` would do, and which steps a change rebuilds.
///
/// Prints the steps, layers, sizes and the image's configuration, without a container engine. With
/// --change, --change-arg or --since, it prints which steps are rebuilt, and why.
///
/// Reads the Dockerfile and the context as they are, with .dockerignore. No command runs, so the
/// output of a RUN is unknown: a step that copies it is rebuilt only if it changed, and its size
/// counts as "at least". Times come from --times, or are assumed and marked.
#[derive(Args)]
#[command(
    args(ignored()),
    after_help = "\
Exit status: 0 the build was planned; 2 the Dockerfile, the context or the command line is wrong.

Examples:
  sim build .
  sim build . --change src/main.rs
  sim build . --change-arg REVISION
  sim build . --since origin/main --times build.log
  sim build . --target test --build-arg VERSION=2 --image rust.tar --json

A log for --times: docker build --progress=plain . 2> build.log
A file for --image: docker save -o rust.tar rust:1.95

The other options of `docker build`, such as -t, --push, --secret and --progress, are accepted.
They don't change which steps are cached."
)]
pub struct Build {
    /// The folder that is sent to the builder.
    context: PathBuf,
    /// The Dockerfile, or - for standard input. Default: CONTEXT/Dockerfile.
    #[arg(long, short, value_name = "FILE")]
    file: Option<PathBuf>,
    /// The stage to build, by name or number. Default: the last one.
    #[arg(long, value_name = "STAGE", default_value = "", hide_default_value = true)]
    target: String,
    /// The value of a build argument, by default from the environment. Can be repeated.
    #[arg(long, value_name = "NAME[=VALUE]", value_parser = name_or_pair)]
    build_arg: Vec<(String, Option<String>)>,
    /// A further context: a folder, or docker-image://IMAGE. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = pair, conflicts_with = "classic")]
    build_context: Vec<(String, String)>,
    /// A label of the image. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = name_or_pair)]
    label: Vec<(String, Option<String>)>,
    /// The platform of the image. Several, separated by commas, get one answer each.
    #[arg(long, value_name = "OS/ARCH", default_value = DEFAULT_PLATFORM, value_delimiter = ',', value_parser = Platform::parse)]
    platform: Vec<Platform>,
    /// Show what is rebuilt if this build argument gets another value. Can be repeated.
    #[arg(long, value_name = "NAME[=VALUE]", value_parser = name_or_pair)]
    change_arg: Vec<(String, Option<String>)>,
    /// Show what is rebuilt if this file or folder changes, or is added. Can be repeated.
    #[arg(long, value_name = "FILE", conflicts_with = "since")]
    change: Vec<String>,
    /// Show what is rebuilt after all changes since this Git revision, with uncommitted ones.
    #[arg(long, value_name = "REVISION")]
    since: Option<String>,
    /// The cache of the earlier build is in a registry, not on this host. It has the layers of the
    /// image, or with `,mode=max` after the name those of all stages.
    #[arg(long, value_name = "IMAGE")]
    cache_from: Vec<String>,
    /// With `mode=max` in the value, the cache of --cache-from has all stages.
    #[arg(long, value_name = "CACHE")]
    cache_to: Vec<String>,
    /// The build after the change uses no cache.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    no_cache: Option<bool>,
    /// The build after the change uses no cache for these stages.
    #[arg(long, value_name = "STAGES", value_delimiter = ',', conflicts_with_all = ["classic", "no_cache"])]
    no_cache_filter: Vec<String>,
    /// A base image: a file of `docker save`, or an OCI layout. NAME=FILE names an image that has
    /// no name in its file. Can be repeated.
    #[arg(long, value_name = "FILE")]
    image: Vec<String>,
    /// The log of a real build, for the times of steps.
    #[arg(long, value_name = "FILE")]
    times: Option<PathBuf>,
    /// The time of each RUN that --times doesn't have: 90s, 5m.
    #[arg(long, value_name = "T", default_value = "1m")]
    run_time: String,
    /// Use the rules of the builder before BuildKit (DOCKER_BUILDKIT=0).
    #[arg(long)]
    classic: bool,
    /// The release of Docker Engine whose words, grammar and rules for .dockerignore to use.
    #[arg(long, value_name = "VERSION", value_parser = ["current", "20.10"], default_value = "current")]
    docker_version: String,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    #[arg(long, hide = true, num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pull: Option<bool>,
}

/// The options of `docker build` that have no effect on steps and their cache.
fn ignored() -> Vec<Arg> {
    let with_value = "add-host allow annotation attest builder cgroup-parent cpu-period cpu-quota cpu-shares cpuset-cpus \
                      cpuset-mems iidfile isolation memory memory-swap metadata-file network output progress secret \
                      security-opt shm-size ssh tag ulimit provenance sbom";
    let switches = "compress debug disable-content-trust force-rm load push quiet rm";
    let letters = [("cpu-shares", 'c'), ("debug", 'D'), ("memory", 'm'), ("output", 'o'), ("quiet", 'q'), ("tag", 't')];
    let option = |name: &'static str| {
        let letter = letters.iter().find(|(long, _)| *long == name).map(|(_, letter)| *letter);
        Arg::new(name).long(name).short(letter).hide(true).action(ArgAction::Append)
    };
    let switch = |name| option(name).num_args(0..=1).require_equals(true);
    with_value.split_whitespace().map(option).chain(switches.split_whitespace().map(switch)).collect()
}

fn name_or_pair(text: &str) -> Result<(String, Option<String>), String> {
    if !text.is_empty() && !text.contains('=') {
        return Ok((text.to_owned(), None));
    }
    pair(text).map(|(name, value)| (name, Some(value)))
}

fn pair(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err("expected NAME=VALUE".to_owned()),
    }
}

impl Build {
    pub fn run(self) -> Outcome {
        let Some(assumed) = parse_duration(&self.run_time) else {
            let text = &self.run_time;
            fail!("--run-time: \"{text}\" is not a duration (expected a value such as \"90s\" or \"5m\")");
            return Outcome::BadInput;
        };
        let options = Options {
            builder: if self.classic { Builder::Classic } else { Builder::BuildKit },
            release: if self.docker_version == "20.10" { Release::Docker20 } else { Release::Current },
            target: self.target,
            arguments: self.build_arg.into_iter().filter_map(from_environment).collect(),
            labels: self.label.into_iter().map(|(name, value)| (name, value.unwrap_or_default())).collect(),
            no_cache: self.no_cache == Some(true),
            no_cache_stages: self.no_cache_filter,
            ..Options::default()
        };
        let has_all_stages = |cache: &String| cache.split(',').any(|field| field == "mode=max");
        let is_complete =
            self.cache_from.is_empty() || self.cache_from.iter().chain(&self.cache_to).any(has_all_stages);
        let mut question = Question {
            dockerfile: match self.file {
                Some(file) if file.as_os_str() == "-" && self.platform.len() > 1 => {
                    fail!("--file -: a Dockerfile from standard input can be read for only one platform");
                    return Outcome::BadInput;
                }
                Some(file) if file.as_os_str() == "-" => PathBuf::from("/dev/stdin"),
                Some(file) => file,
                None => {
                    let [usual, lower] = ["Dockerfile", "dockerfile"].map(|name| self.context.join(name));
                    if !usual.exists() && lower.exists() { lower } else { usual }
                }
            },
            named_contexts: self.build_context,
            changed_arguments: self.change_arg,
            pulls: self.pull == Some(true),
            context: self.context,
            options,
            change: match self.since {
                Some(revision) => Change::Since(revision),
                None if self.change.is_empty() => Change::None,
                None => Change::Files(self.change),
            },
            kept: if is_complete { Kept::Everything } else { Kept::Image },
            images: self.image,
            times: self.times,
            assumed,
            cache: cache_folder(),
        };
        let mut answers = Vec::new();
        for platform in &self.platform {
            question.options.platform = platform.to_string();
            match question.answer() {
                Ok(answer) => answers.push((platform.to_string(), answer)),
                Err(errors) => return print_errors(&errors),
            }
        }
        let mut answer = joined(answers);
        let given = question.options.arguments.iter().map(|(name, value)| (name, value));
        let changed = question.changed_arguments.iter().filter_map(|(name, value)| Some((name, value.as_ref()?)));
        Credentials::among(given.chain(changed)).conceal(&mut answer);
        print_out(&if self.json { format!("{:#}\n", answer.json) } else { answer.text });
        Outcome::Held
    }
}

/// The answers for all platforms. The JSON is that of the first, with all of them in `platforms`.
fn joined(mut answers: Vec<(String, Answer)>) -> Answer {
    if answers.len() == 1 {
        return answers.remove(0).1;
    }
    let mut json = answers[0].1.json.clone();
    json["platforms"] = answers.iter().map(|(platform, answer)| (platform.clone(), answer.json.clone())).collect();
    let texts: Vec<String> =
        answers.iter().map(|(platform, answer)| format!("Platform {platform}\n{}", answer.text)).collect();
    Answer { text: texts.join("\n"), json }
}

/// Gives `--build-arg NAME` its value. Like Docker, drops it if the variable is not set.
#[expect(clippy::disallowed_methods, reason = "the command line asks for this variable")]
fn from_environment((name, value): (String, Option<String>)) -> Option<(String, String)> {
    let value = value.or_else(|| std::env::var(&name).ok())?;
    Some((name, value))
}

/// The folder for digests of files: they save time, and change no result.
#[expect(clippy::disallowed_methods, reason = "the environment names the folder; results don't depend on it")]
fn cache_folder() -> Option<PathBuf> {
    let given = std::env::var_os("XDG_CACHE_HOME").filter(|path| !path.is_empty()).map(PathBuf::from);
    let of_user = || std::env::var_os("HOME").map(|home| PathBuf::from(home).join(".cache"));
    Some(given.or_else(of_user)?.join("clustersim"))
}
