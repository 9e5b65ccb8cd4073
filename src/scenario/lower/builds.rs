//! Lowers `build`: runs the builds, and plans the pushes of their images.

use std::sync::Arc;

use clustersim_base::{Digest, Duration, Name, Order, SortedMap, SortedSet};
use clustersim_containers::build::dockerfile::{Dockerfile, Fault, parse};
use clustersim_containers::build::files::{clean, combine, digest_texts};
use clustersim_containers::build::outcome::{Built, Kind, Step};
use clustersim_containers::build::report::bytes;
use clustersim_containers::build::series::{Series, Sketch};
use clustersim_containers::build::{DEFAULT_PLATFORM, Options, disk};
use clustersim_manifest::{Concern, short};
use clustersim_simulator::models::image_manifest::{Blob, ImageIndex, Manifest};
use clustersim_simulator::models::images::{ImageCatalog, PushPlan};
use clustersim_simulator::models::registry::log::ImageBuild;
use serde_json::{Value, json};

use super::{Lowering, at};
use crate::file::{Build, Rebuild, StepCost};
use crate::units::{Span, format_duration};

/// The time of a `RUN` without a cost, as in `sim build`.
const ASSUMED_TIME: Duration = Duration::from_secs(60);
/// The size on disk of a layer whose files are unknown (ours).
const ASSUMED_SIZE: u64 = 25_000_000;
/// 1 Gbit/s in bytes per second (ours).
const UPLINK: u64 = 125_000_000;
/// The largest context, in bytes. Sums of its files' sizes cannot overflow.
const MAX_CONTEXT: u64 = 1 << 50;

/// The builder of one entry.
struct Builder<'a> {
    number: usize,
    written: &'a Build,
    file: Dockerfile,
    files: Sketch,
    arguments: SortedMap<String, String>,
    series: SortedMap<Name, Series>,
    /// The keys of `costs` that no step has matched.
    unused: SortedSet<&'a String>,
    assumed: SortedSet<String>,
}

impl Lowering<'_> {
    pub fn builds(&mut self, written: &[Build], catalog: &mut ImageCatalog) {
        for (number, build) in written.iter().enumerate() {
            self.build(number, build, catalog);
        }
        catalog.pushes.order_by_key(PushPlan::at);
    }

    /// Returns `None` after an error.
    fn build(&mut self, number: usize, written: &Build, catalog: &mut ImageCatalog) -> Option<()> {
        let path = format!("build[{number}]");
        let (name, text) = self.dockerfile(written, &path)?;
        let files = self.build_context(written, name.as_deref(), &path)?;
        self.resolve_field(&at(&path, "instructions"), &json!(text.lines().collect::<Vec<_>>()));
        self.resolve_field(&at(&path, "dockerfile"), &Value::Null);
        let fail = |lowering: &mut Self, fault| lowering.dockerfile_error(fault, name.as_deref(), &path);
        let mut platforms = self.platforms(&written.platforms, &path);
        if platforms.is_empty() {
            platforms.push(Name::new(DEFAULT_PLATFORM));
        }
        let mut builder = Builder {
            number,
            written,
            file: parse(&text, Default::default()).map_err(|fault| fail(self, fault)).ok()?,
            files,
            arguments: SortedMap::new(),
            series: platforms.into_iter().map(|platform| (platform, Series::default())).collect(),
            unused: written.costs.keys().collect(),
            assumed: SortedSet::new(),
        };
        let first = Rebuild {
            at: written.at.unwrap_or(Span(Duration::ZERO)),
            tag: Some(written.tag.clone()),
            change: Vec::new(),
            args: written.args.clone(),
            no_cache: false,
        };
        let (mut requested, mut free) = (first.at.0, self.start);
        for (round, build) in [&first].into_iter().chain(&written.rebuilds).enumerate() {
            let path = round.checked_sub(1).map_or_else(|| path.clone(), |index| format!("{path}.rebuilds[{index}]"));
            build.tag.iter().for_each(|tag| self.image_name(tag, &at(&path, "tag")));
            if build.at.0 < requested {
                self.error(&at(&path, "at"), "this build is earlier than the one before it".to_owned(), |error| {
                    error.expecting(format!("at least {}", format_duration(requested)))
                });
            }
            requested = build.at.0;
            self.change_files(&mut builder.files, build, &path);
            let (index, takes, summary) = builder.run(build, catalog).map_err(|fault| fail(self, fault)).ok()?;
            let image = Name::new(build.tag.as_ref().unwrap_or(&written.tag));
            if round == 0 && written.at.is_none() {
                catalog.tags.set(&image, index);
                continue;
            }
            if !catalog.describes(&image) {
                catalog.tags.set(&image, ImageIndex::default());
            }
            let begun = self.instant(build.at, &at(&path, "at")).max(free);
            free = begun + takes;
            let bandwidth = written.uplink.map_or(UPLINK, |uplink| uplink.0);
            let build = ImageBuild { image, begun, takes, summary, may_fail: written.may_fail };
            catalog.pushes.push(PushPlan { build, index, builder: number, bandwidth });
        }
        for text in builder.unused {
            self.warn(Concern::Mistake, &at(&at(&path, "costs"), text), "no step has this text".to_owned());
        }
        builder.assumed.into_iter().for_each(|message| self.assume(&path, message));
        Some(())
    }

    /// The name of the Dockerfile, unless it is part of the scenario, and its text.
    fn dockerfile(&mut self, written: &Build, path: &str) -> Option<(Option<String>, String)> {
        let (field, name) = match (&written.instructions, &written.dockerfile, &written.context) {
            (Some(lines), None, _) => return Some((None, lines.join("\n"))),
            (None, Some(file), _) => ("dockerfile", file.clone()),
            (None, None, Some(folder)) => ("context", format!("{}/Dockerfile", folder.trim_end_matches('/'))),
            (lines, file, _) => {
                let given = [("context", false), ("dockerfile", file.is_some()), ("instructions", lines.is_some())];
                self.exactly_one(&given, "the Dockerfile", path);
                return None;
            }
        };
        let (shown, bytes) = self.read_beside(&name, &at(path, field))?;
        Some((Some(shown), String::from_utf8_lossy(&bytes).into_owned()))
    }

    fn dockerfile_error(&mut self, fault: Fault, file: Option<&str>, path: &str) {
        let Some(file) = file else {
            let line = fault.line.checked_sub(1).map(|index| format!("{path}.instructions[{index}]"));
            return self.error(line.as_deref().unwrap_or(path), fault.message, |mut error| {
                error.suggestion = fault.suggestion.map(Into::into);
                error
            });
        };
        self.errors.push(fault.at(file));
    }

    /// The files of the context. Their paths and sizes replace the folder in the resolved scenario.
    fn build_context(&mut self, written: &Build, dockerfile: Option<&str>, path: &str) -> Option<Sketch> {
        let mut sizes = SortedMap::new();
        if let Some(folder) = &written.context {
            let (_, folder) = self.path_beside(folder, &at(path, "context"))?;
            let dockerfile = dockerfile.map_or_else(|| folder.join("Dockerfile"), Into::into);
            let read = disk::read(&folder, &dockerfile, None);
            let read = read.map_err(|errors| errors.into_iter().for_each(|error| self.errors.push(error))).ok()?;
            for (name, entry) in read.context.tree() {
                sizes.insert(if entry.is_folder() { name + "/" } else { name }, entry.size().unwrap_or(0));
            }
        }
        sizes.extend(written.files.iter().map(|(name, size)| (name.clone(), size.0)));
        if sizes.values().copied().fold(0, u64::saturating_add) > MAX_CONTEXT {
            self.error(&at(path, "files"), "the context is too large".to_owned(), |error| {
                error.expecting("at most 1Pi")
            });
            return None;
        }
        if written.context.is_some() {
            self.resolve_field(&at(path, "files"), &json!(sizes));
            self.resolve_field(&at(path, "context"), &Value::Null);
        }
        Some(sizes.into_iter().map(|(name, size)| (name, (size, path.to_owned()))).collect())
    }

    fn change_files(&mut self, files: &mut Sketch, build: &Rebuild, path: &str) {
        for (index, given) in build.change.iter().enumerate() {
            let changed = clean(given);
            let is_inside = |name: &str| std::path::Path::new(&clean(name)).starts_with(&changed);
            if !files.keys().any(|name| is_inside(name)) {
                let message = format!("{} is not in the build context", short(given));
                self.error(&format!("{path}.change[{index}]"), message, |error| {
                    error.suggesting(&changed, files.keys().map(String::as_str))
                });
            }
            files.iter_mut().filter(|(name, _)| is_inside(name)).for_each(|(_, (_, content))| path.clone_into(content));
        }
    }
}

impl<'a> Builder<'a> {
    /// Builds for all platforms. Returns the image, the time, and which steps ran.
    fn run(&mut self, build: &Rebuild, catalog: &mut ImageCatalog) -> Result<(ImageIndex, Duration, Name), Fault> {
        self.arguments.extend(build.args.clone());
        let (mut index, mut takes, mut summary) = (ImageIndex::default(), Duration::ZERO, String::new());
        for (platform, mut series) in std::mem::take(&mut self.series) {
            let options = Options {
                target: self.written.target.clone(),
                arguments: self.arguments.clone().into_iter().collect(),
                platform: platform.to_string(),
                no_cache: build.no_cache,
                ..Options::default()
            };
            let (built, reason) = series.build(&self.file, &self.files, options)?;
            let steps = built.steps.iter().filter(|step| step.kind != Kind::Base);
            let ran = steps.clone().filter(|step| !step.cached);
            ran.clone().for_each(|step| takes += self.time(step));
            summary = format!("{} of {} steps ran", ran.count(), steps.count());
            summary.extend(reason.map(|reason| format!(", from {reason}")));
            index.0.insert(platform.clone(), self.manifest(&built, &platform, catalog)?);
            self.series.insert(platform, series);
        }
        Ok((index, takes, summary.into()))
    }

    fn cost(&mut self, step: &Step) -> Option<&'a StepCost> {
        self.unused.retain(|text| !step.text.contains(*text));
        let matching = self.written.costs.iter().filter(|(text, _)| step.text.contains(*text));
        matching.max_by_key(|(text, _)| text.len()).map(|(_, cost)| cost)
    }

    fn time(&mut self, step: &Step) -> Duration {
        let is_during_the_run = self.written.at.is_some() || !self.written.rebuilds.is_empty();
        match self.cost(step).and_then(|cost| cost.takes) {
            Some(takes) => takes.0,
            None if step.kind == Kind::Run && is_during_the_run => {
                let (text, time) = (short(&step.text), format_duration(ASSUMED_TIME));
                self.assumed.insert(format!("\"{text}\" is assumed to take {time} (costs.<text>.takes)"));
                ASSUMED_TIME
            }
            None => Duration::ZERO,
        }
    }

    /// The layers of the base image, and those of the steps.
    fn manifest(&mut self, built: &Built, platform: &str, catalog: &mut ImageCatalog) -> Result<Arc<Manifest>, Fault> {
        let mut blobs = Vec::new();
        let Some(image) = &built.image else { return Ok(Manifest::new(blobs)) };
        if let Some(base) = &image.unknown_base {
            if !catalog.describes(base) {
                let (base, size) = (short(base), bytes(catalog.default_size));
                self.assumed.insert(format!("the base image {base} is assumed to have {size} (cluster.images.list)"));
            }
            let manifest = catalog.index(base).manifest(platform).filter(|_| !catalog.is_missing(base));
            let missing =
                || Fault::new(0, format!("{}: no such image for {platform} at the start of the run", short(base)));
            blobs.extend(manifest.ok_or_else(missing)?.blobs());
            catalog.bases.insert(Name::new(base));
        }
        // The builder has one layer in place of all layers of the base image.
        for layer in image.files.layers.iter().skip(usize::from(image.unknown_base.is_some())) {
            let step = built.steps.iter().find(|step| step.layer.as_ref() == Some(layer));
            let given = step.and_then(|step| self.cost(step)?.unpacked_size);
            let size = given.map(|size| size.0).or(layer.size()).unwrap_or_else(|| {
                let (text, size) = (short(step.map_or("a step", |step| &step.text)), bytes(ASSUMED_SIZE));
                self.assumed.insert(format!("\"{text}\" is assumed to write {size} (costs.<text>.unpackedSize)"));
                ASSUMED_SIZE
            });
            // Files have the time of their build, so two builders never make the same layer.
            let digest = combine([layer.identity(), Digest(self.number as u128), digest_texts([platform])]);
            blobs.push(Blob::uncompressed(digest, size));
        }
        Ok(Manifest::new(blobs))
    }
}
