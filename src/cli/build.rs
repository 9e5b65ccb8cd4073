//! `sim build`: says what `docker build` would do.

use std::path::PathBuf;

use clap::Args;
use clustersim_containers::build::change::Kept;
use clustersim_containers::build::question::{Change, Question};
use clustersim_containers::build::{Builder, DEFAULT_PLATFORM, Options, Release};
use clustersim_scenario::units::parse_duration;

use super::{Outcome, print_errors, print_out};

/// Show what `docker build` would do, without a container engine: steps, layers, sizes and the
/// image's configuration. With --change or --since: which steps are rebuilt, and why.
///
/// Reads the Dockerfile and the context as they are, with .dockerignore. No command runs, so the
/// output of a RUN is unknown: a step that copies it is rebuilt only if it changed, and its size
/// counts as "at least". Times come from --times, or are assumed and marked.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 the build was planned; 2 the Dockerfile, the context or the command line is wrong.

Examples:
  sim build .
  sim build . --change src/main.rs
  sim build . --since origin/main --times build.log
  sim build . --target test --build-arg VERSION=2 --image rust.tar --json

A log for --times: docker build --progress=plain . 2> build.log
A file for --image: docker save -o rust.tar rust:1.95")]
pub struct Build {
    /// The folder that is sent to the builder.
    context: PathBuf,
    /// The Dockerfile. Default: CONTEXT/Dockerfile.
    #[arg(long, short, value_name = "FILE")]
    file: Option<PathBuf>,
    /// The stage to build, by name or number. Default: the last one.
    #[arg(long, value_name = "STAGE", default_value = "", hide_default_value = true)]
    target: String,
    /// The value of a build argument. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = pair)]
    build_arg: Vec<(String, String)>,
    /// A label of the image. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = pair)]
    label: Vec<(String, String)>,
    /// The platform of the image.
    #[arg(long, value_name = "OS/ARCH", default_value = DEFAULT_PLATFORM)]
    platform: String,
    /// Show what is rebuilt after a change of this file or folder. Can be repeated.
    #[arg(long, value_name = "FILE", conflicts_with = "since")]
    change: Vec<String>,
    /// Show what is rebuilt after all changes since this Git revision, with uncommitted ones.
    #[arg(long, value_name = "REVISION")]
    since: Option<String>,
    /// The cache of the earlier build is in a registry, not on this host. It has the layers of the
    /// image, or with `,mode=max` after the name those of all stages.
    #[arg(long, value_name = "IMAGE")]
    cache_from: Option<String>,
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
    /// The release of Docker Engine whose words and grammar to use. The cache is the same in all.
    #[arg(long, value_name = "VERSION", value_parser = ["current", "20.10"], default_value = "current")]
    docker_version: String,
    /// Print JSON.
    #[arg(long)]
    json: bool,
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
            eprintln!("error: --run-time: \"{text}\" is not a duration (expected a value such as \"90s\" or \"5m\")");
            return Outcome::BadInput;
        };
        let options = Options {
            builder: if self.classic { Builder::Classic } else { Builder::BuildKit },
            release: if self.docker_version == "20.10" { Release::Docker20 } else { Release::Current },
            target: self.target,
            arguments: self.build_arg,
            labels: self.label,
            platform: self.platform,
            ..Options::default()
        };
        let question = Question {
            dockerfile: self.file.unwrap_or_else(|| self.context.join("Dockerfile")),
            context: self.context,
            options,
            change: match self.since {
                Some(revision) => Change::Since(revision),
                None if self.change.is_empty() => Change::None,
                None => Change::Files(self.change),
            },
            kept: match self.cache_from {
                Some(name) if !name.ends_with("mode=max") => Kept::Image,
                Some(_) | None => Kept::Everything,
            },
            images: self.image,
            times: self.times,
            assumed,
            cache: cache_folder(),
        };
        match question.answer() {
            Ok(answer) => {
                print_out(&if self.json { format!("{:#}\n", answer.json) } else { answer.text });
                Outcome::Held
            }
            Err(errors) => print_errors(&errors),
        }
    }
}

/// The folder for digests of files: they save time, and change no result.
#[expect(clippy::disallowed_methods, reason = "the environment names the folder; results don't depend on it")]
fn cache_folder() -> Option<PathBuf> {
    let given = std::env::var_os("XDG_CACHE_HOME").filter(|path| !path.is_empty()).map(PathBuf::from);
    let of_user = || std::env::var_os("HOME").map(|home| PathBuf::from(home).join(".cache"));
    Some(given.or_else(of_user)?.join("clustersim"))
}
