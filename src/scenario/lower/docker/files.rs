//! Lowers the files that the commands of Docker hosts read: `docker.files`, or else the build
//! contexts and archives next to the scenario.

use clustersim_base::{SortedMap, SortedSet, Time};
use clustersim_containers::build::disk;
use clustersim_containers::build::dockerfile::parse_named;
use clustersim_containers::build::limits::MAX_TEXT;
use clustersim_containers::docker::host::Act;
use clustersim_containers::docker::images::ImagePlan;
use clustersim_containers::docker::images::command::{BuildRequest, ImageCommand};
use clustersim_containers::docker::images::workdir::{WorkFile, ignore_files, normal_path, relative};
use clustersim_manifest::{Concern, short};
use serde_json::{Value, json};

use super::hosts::Typed;
use crate::file::{DockerFile, DockerHost, Scenario};
use crate::lower::{Lowering, at};

const FILES: &str = "docker.files";
/// The most bytes of all files together, and of a layer. Sums of them cannot overflow.
pub const MAX_SIZE: u64 = 1 << 50;

type Files = SortedMap<String, WorkFile>;

impl Lowering<'_> {
    /// The files by path. Those from the disk are written into the resolved scenario.
    pub fn docker_files(&mut self, written: &DockerHost, typed: &[Typed]) -> Files {
        let file = |(path, file): (&String, &DockerFile)| {
            let path = normal_path(path) + if path.ends_with('/') { "/" } else { "" };
            match file {
                DockerFile::Lines(lines) => {
                    (path, WorkFile::Text(lines.iter().map(|line| format!("{line}\n")).collect()))
                }
                DockerFile::Size(size) => (path, WorkFile::Sized(size.0)),
            }
        };
        let files =
            written.files.as_ref().map_or_else(|| self.files_beside(typed), |files| files.iter().map(file).collect());
        let layers = written.costs.values().filter_map(|cost| Some(cost.unpacked_size?.0));
        if files.values().map(WorkFile::size).chain(layers).fold(0, u64::saturating_add) > MAX_SIZE {
            self.error("docker", "the files and layers are too large".to_owned(), |error| {
                error.expecting("at most 1Pi together")
            });
        }
        let mut checked = SortedSet::new();
        for step in typed {
            if let Some(ImageCommand::Build(build)) = step.image_command()
                && checked.insert((&build.context, &build.dockerfile, build.options.builder as u8))
            {
                self.check_build(build, &files, &step.path);
            }
        }
        for text in written.costs.keys() {
            // Steps have their variables expanded, so any text may occur in one that has some.
            if !files.values().filter_map(WorkFile::text).any(|file| file.contains(text) || file.contains('$')) {
                self.warn(Concern::Mistake, &at("docker.costs", text), "no step has this text".to_owned());
            }
        }
        files
    }

    /// Warns of a build that will fail. It is no error, since a scenario may show just that.
    fn check_build(&mut self, build: &BuildRequest, files: &Files, path: &str) {
        for name in ignore_files(build).iter().chain([&build.dockerfile]) {
            if let Some(WorkFile::Sized(_)) = files.get(name) {
                self.error(&at(FILES, name), "a build reads this file".to_owned(), |error| {
                    error.expecting("a list of its lines")
                });
            }
        }
        let Some(text) = files.get(&build.dockerfile).and_then(WorkFile::text) else {
            let hint = clustersim_manifest::suggestion(&build.dockerfile, files.keys().map(String::as_str));
            return self.warn(
                Concern::Mistake,
                path,
                format!("there is no Dockerfile {}{hint}", short(&build.dockerfile)),
            );
        };
        if let Err(fault) = parse_named(text, &build.dockerfile, (build.options.builder, build.options.release)) {
            self.warn(Concern::Mistake, path, format!("the build will fail: {}", fault.at(&build.dockerfile)));
        }
    }

    fn files_beside(&mut self, typed: &[Typed]) -> Files {
        let (mut files, mut read) = (Files::new(), SortedSet::new());
        for step in typed {
            if let Some(ImageCommand::Build(build)) = step.image_command() {
                if read.insert((&build.context, ignore_files(build))) {
                    self.read_context(build, &step.path, &mut files);
                }
                self.read_text(&build.dockerfile, &step.path, &mut files);
            } else if let Some(ImageCommand::Import { file, .. }) = step.image_command() {
                let found = self.source.beside(file).and_then(|(_, path)| path.metadata().ok());
                files.extend(found.map(|found| (file.clone(), WorkFile::Sized(found.len()))));
            }
        }
        let value = |(path, file): (&String, &WorkFile)| {
            (path.clone(), file.text().map_or_else(|| json!(file.size()), |text| text.lines().collect()))
        };
        if typed
            .iter()
            .any(|step| matches!(step.image_command(), Some(ImageCommand::Build(_) | ImageCommand::Import { .. })))
        {
            self.resolve_field(FILES, &files.iter().map(value).collect::<Value>());
        }
        files
    }

    /// Adds the files that a build is sent, and its ignore rules.
    fn read_context(&mut self, build: &BuildRequest, path: &str, files: &mut Files) {
        let context = if build.context.is_empty() { "." } else { &build.context };
        let Some((_, folder)) = self.path_beside(context, path) else { return };
        let Some((_, dockerfile)) = self.path_beside(&build.dockerfile, path) else { return };
        if folder.exists() {
            match disk::read_for(&folder, &dockerfile, None, (build.options.builder, build.options.release)) {
                Ok(read) => {
                    let root = (!build.context.is_empty()).then(|| format!("{context}/"));
                    files.extend(root.map(|root| (root, WorkFile::Sized(0))));
                    for (name, entry) in read.context.tree().into_iter().filter(|(name, _)| !name.is_empty()) {
                        let name = normal_path(&format!("{context}/{name}")) + if entry.is_folder() { "/" } else { "" };
                        files.entry(name).or_insert(WorkFile::Sized(entry.size().unwrap_or(0)));
                    }
                }
                Err(errors) => errors.into_iter().for_each(|error| self.errors.push(error)),
            }
        }
        ignore_files(build).iter().for_each(|name| self.read_text(name, path, files));
    }

    /// Adds a text file if it exists, with the ends of lines that `docker.files` gives it.
    fn read_text(&mut self, name: &str, path: &str, files: &mut Files) {
        let Some((shown, file)) = self.source.beside(name).filter(|(_, file)| file.is_file()) else { return };
        match disk::read_up_to(&file, MAX_TEXT) {
            Ok(bytes) => {
                let lines = String::from_utf8_lossy(&bytes).lines().map(|line| format!("{line}\n")).collect();
                files.insert(name.to_owned(), WorkFile::Text(lines));
            }
            Err(error) => self.error(path, format!("{shown}: {error}"), |error| error),
        }
    }

    /// The steps that change files.
    pub fn edits(&mut self, scenario: &Scenario, images: Option<&ImagePlan>) -> Vec<(Time, Act)> {
        let mut edits = Vec::new();
        let files = || images.iter().flat_map(|plan| plan.files.keys()).map(String::as_str);
        for (index, step) in scenario.steps.iter().enumerate() {
            let (Some(given), path) = (&step.edit, format!("steps[{index}]")) else { continue };
            if step.run.is_some() || step.host.is_some() || given.is_empty() {
                self.error(&path, "\"edit\" needs at least one path, and applies to all hosts".to_owned(), |error| {
                    error.expecting("a list of paths, without \"run\" and \"host\"")
                });
            }
            let paths: Vec<String> = given.iter().map(|name| normal_path(name)).collect();
            for (index, name) in paths.iter().enumerate() {
                if !files().any(|file| file == name || relative(file, name).is_some()) {
                    let message = format!("{} is in no build context", short(&given[index]));
                    self.error(&format!("{path}.edit[{index}]"), message, |error| error.suggesting(name, files()));
                }
            }
            edits.push((Time::ZERO + step.at.0, Act::Edit(paths)));
        }
        edits
    }
}
