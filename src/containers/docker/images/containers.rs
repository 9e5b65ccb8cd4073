//! Containers and their images: the pull before a container is created, the configuration that it
//! inherits, the files that it writes, and its volumes.

use clustersim_base::{Digest, Duration, Name, SortedMap, Time};
use clustersim_objects::image_reference::{self, canonical, repository};
use clustersim_objects::images::Files;
use clustersim_objects::images::is_bare;
use clustersim_objects::images::{Contents, well_known};
use std::sync::Arc;

use super::command::VolumeCommand;
use super::contents;
use super::transfers::{TransferError, Transferred};
use super::usage::{Mounted, PullPolicy};
use super::words::{self, long, short};
use super::{HostImages, Job, Printed, Wait, from_daemon, written};
use crate::build::DEFAULT_PLATFORM;
use crate::build::config::{Config, DEFAULT_PATH, HealthConfig, Nothing};
use crate::build::files::{Entry, Found, Layer, Snapshot, clean, digest_texts, is_within};
use crate::build::store::Stored;
use crate::build::store::{Use, chains};
use crate::docker::client::template::{Data, align};
use crate::docker::engine::{Api, Engine, Failure};
use crate::docker::program::Program;
use crate::docker::signal::Signal;
use crate::docker::spec::{ContainerSpec, HealthCheck, Image};

/// What a container got from its image.
pub(super) struct Attached {
    pub id: String,
    /// `None` if the host is assumed to have every image.
    pub image: Option<Digest>,
    /// The layers stay as long as the container, even if the image is removed.
    pub files: Snapshot,
    chains: Vec<Digest>,
    /// The files that its programs saw at first.
    pub seen: Files,
    pub config: Config,
    pub created: Time,
    /// The paths whose files are no part of the container, each with the name of its volume.
    pub mounts: Vec<(String, Option<String>)>,
    /// `docker rm -v` or `--rm`: its volumes without a name are removed with it.
    drops_volumes: bool,
}

#[derive(Default)]
pub(in crate::docker) struct Volume {
    /// `None` until a served engine has seen it.
    pub created: Option<Time>,
    pub labels: SortedMap<String, String>,
    pub options: SortedMap<String, String>,
    pub is_anonymous: bool,
    /// The indexes of the containers that have mounted it, also of those that are gone.
    users: Vec<usize>,
}

impl HostImages {
    fn known(&self, image: &str) -> Option<&Arc<Contents>> {
        self.plan.as_ref().and_then(|plan| plan.stated.own(image)).or_else(|| well_known(image))
    }

    fn base_of(&self, image: &Stored) -> Option<&Contents> {
        self.known(image.unknown_base.as_ref()?).map(|base| &**base)
    }

    /// The configuration of an image, with that of its base.
    pub(super) fn config_of(&self, image: &Stored) -> Config {
        contents::with_base(&image.metadata.config, self.base_of(image))
    }

    pub(super) fn files_of_container(&self, short_id: &str) -> Option<&Snapshot> {
        self.containers.values().find(|attached| attached.id.starts_with(short_id)).map(|attached| &attached.files)
    }
}

/// The image's configuration with the options of a container (moby `daemon/commit.go`, `merge`).
fn merged(spec: &ContainerSpec, image: &Config) -> Config {
    let (mut config, own) = (image.clone(), &spec.config);
    if let Some(entrypoint) = &spec.image_use.entrypoint {
        config.entrypoint = if *entrypoint == [""] { Vec::new() } else { entrypoint.clone() };
        config.cmd.retain(|_| entrypoint.is_empty());
    }
    if let Some(arguments) = spec.image_use.arguments.as_ref().filter(|arguments| !arguments.is_empty()) {
        config.cmd.clone_from(arguments);
    }
    // The container's own variables come first.
    config.env.retain(|pair| own.environment.iter().all(|other| other.split('=').next() != pair.split('=').next()));
    config.env.splice(0..0, own.environment.iter().cloned());
    config.labels.extend(own.labels.clone());
    if !own.workdir.is_empty() {
        config.working_dir.clone_from(&own.workdir);
    }
    config.user = spec.user.clone().unwrap_or(config.user);
    config
}

pub(in crate::docker) fn health_check(config: &HealthConfig) -> Option<HealthCheck> {
    let mut check = HealthCheck::new(match config.test.split_first()? {
        (kind, words) if kind == "CMD" => words.to_vec(),
        (kind, words) if kind == "CMD-SHELL" => vec!["/bin/sh".to_owned(), "-c".to_owned(), words.join(" ")],
        _ => return None,
    });
    for (span, nanos) in [
        (&mut check.interval, config.interval),
        (&mut check.timeout, config.timeout),
        (&mut check.start_period, config.start_period),
        (&mut check.start_interval, config.start_interval),
    ] {
        *span = if nanos == 0 { *span } else { Duration::from_nanos(nanos) };
    }
    check.retries = u32::try_from(config.retries).ok().filter(|retries| *retries > 0).unwrap_or(check.retries);
    Some(check)
}

/// The opposite of [`health_check`]. An image has 0 for a default.
fn health_config(check: &HealthCheck) -> HealthConfig {
    let usual = HealthCheck::new(Vec::new());
    let nanos = |span: Duration, usual: Duration| if span == usual { 0 } else { span.nanos() };
    HealthConfig {
        test: match check.test.as_slice() {
            [shell, flag, script] if shell == "/bin/sh" && flag == "-c" => vec!["CMD-SHELL".to_owned(), script.clone()],
            words => [&["CMD".to_owned()], words].concat(),
        },
        interval: nanos(check.interval, usual.interval),
        timeout: nanos(check.timeout, usual.timeout),
        start_period: nanos(check.start_period, usual.start_period),
        start_interval: nanos(check.start_interval, usual.start_interval),
        retries: if check.retries == usual.retries { 0 } else { check.retries.into() },
    }
}

impl Engine {
    /// The configuration that `docker commit` takes from a container.
    pub(super) fn committed_config(&self, at: usize) -> Config {
        let (spec, mut config) = (&self.containers[at].spec, self.shelf.containers[&at].config.clone());
        if let Data::Map(ports) = spec.config.ports.exposed() {
            config.exposed_ports.extend(ports.into_keys().map(|port| (port, Nothing {})));
        }
        let anonymous = spec.image_use.mounts.iter().filter(|(mounted, _)| *mounted == Mounted::AnonymousVolume);
        config.volumes.extend(anonymous.map(|(_, path)| (path.clone(), Nothing {})));
        config.stop_signal = spec.config.stop_signal.clone().unwrap_or(config.stop_signal);
        let none = || HealthConfig { test: vec!["NONE".to_owned()], ..HealthConfig::default() };
        let own = spec.image_use.no_healthcheck.then(none).or_else(|| spec.health.as_ref().map(health_config));
        Config { healthcheck: own.or(config.healthcheck), ..config }
    }

    /// Finds the image of a new container, and fills in what the container inherits. `None`: the
    /// request has failed, or is repeated when the image has been pulled.
    pub(in crate::docker) fn with_image(
        &mut self,
        token: u64,
        mut spec: Box<ContainerSpec>,
    ) -> Option<Box<ContainerSpec>> {
        if !self.shelf.is_managed() || spec.asked.is_some() {
            return Some(spec);
        }
        let policy = spec.image_use.pull;
        let result = match self.shelf.named(&spec.image) {
            Ok(id) if policy != PullPolicy::Always => self.inherit(id, &mut spec),
            Err(_) if policy == PullPolicy::Built => {
                self.shelf.assume(format!("Docker Compose is assumed to build {} in no time", spec.image));
                Ok(())
            }
            Err(error) if policy == PullPolicy::Never || image_reference::check(&spec.image).is_err() => Err(error),
            Ok(_) | Err(_) => {
                let mut job = self.new_job("");
                if policy == PullPolicy::Missing {
                    job.output.stderr.push(format!("Unable to find image '{}' locally", canonical(&spec.image)));
                }
                self.find_uses();
                self.shelf.ask_for_pull(
                    &job,
                    &spec.image,
                    spec.image_use.platform.as_deref().unwrap_or(DEFAULT_PLATFORM),
                );
                self.shelf.jobs.insert(job.number, (job, Wait::Create { token, spec }));
                return None;
            }
        };
        result.map_err(|error| self.answers.push((token, Err(Failure::new(error))))).ok().map(|()| spec)
    }

    /// Finds the image of a client's container, and fills in what the container inherits. Returns
    /// the image's configuration with the container's options.
    pub(in crate::docker) fn with_present_image(&self, spec: &mut ContainerSpec) -> Result<Config, Failure> {
        let status = if image_reference::check(&spec.image).is_ok() { 404 } else { 400 };
        let (mut config, base) = match self.shelf.named(&spec.image) {
            Ok(id) => {
                let image = self.shelf.image(id);
                let config = merged(spec, &self.shelf.config_of(image));
                self.inherit(id, spec).map_err(Failure::invalid)?;
                (config, image.unknown_base.as_deref())
            }
            Err(_) if status == 404 && !self.shelf.is_managed() => {
                (merged(spec, &Config::default()), Some(&*spec.image))
            }
            Err(_) if status == 400 && image_reference::check(&spec.image.to_ascii_lowercase()).is_ok() => {
                let path = repository(&spec.image);
                let path = if path.contains('/') { path } else { format!("library/{path}") };
                let why = format!("invalid reference format: repository name ({path}) must be lowercase");
                return Err(Failure::invalid(why));
            }
            Err(error) => return Err(Failure::new(error).with_status(status)),
        };
        if config.entrypoint.is_empty() && config.cmd.is_empty() && base.is_some_and(is_bare) {
            config.cmd.push("sh".to_owned());
        }
        // A real image sets this variable, and clients expect a list.
        if base.is_some() && config.variable("PATH").is_none() {
            config.env.push(DEFAULT_PATH.to_owned());
        }
        Ok(config)
    }

    /// `busybox`, `alpine` or the like, if the image of a container is such a system and no more.
    pub(in crate::docker) fn system_of(&self, spec: &ContainerSpec) -> Option<String> {
        let name = match spec.image_use.id {
            Some(id) => {
                let base = self.shelf.store.images.get(&id)?.unknown_base.as_deref()?;
                (self.shelf.find(base) == Some(id)).then_some(base)?
            }
            None => &spec.image,
        };
        let system = repository(name).rsplit('/').next()?.to_owned();
        well_known(name)?.is_whole.then_some(system)
    }

    /// What is known about the image of a container. The image of a described one may only stand in
    /// for another.
    pub(in crate::docker) fn contents_of(&self, spec: &ContainerSpec) -> Arc<Contents> {
        match spec.image_use.id.and_then(|id| self.shelf.store.images.get(&id)) {
            _ if self.is_described(&spec.name) => Arc::default(),
            Some(image) => Arc::new(contents::of_image(image, self.shelf.base_of(image), &self.shelf.texts)),
            None if let Some(known) = self.shelf.known(&spec.image) => known.clone(),
            None if self.images.contains_key(&spec.image) => Arc::new(Contents {
                programs: vec!["busybox".to_owned()],
                sh: clustersim_objects::images::ShellKind::Busybox,
                ..Contents::default()
            }),
            None => Arc::default(),
        }
    }

    /// Whether a new container mounts data that an earlier one, or the host, may have set up.
    pub(in crate::docker) fn may_have_data(&self, spec: &ContainerSpec) -> bool {
        spec.image_use.mounts.iter().any(|(mounted, path)| match mounted {
            Mounted::Volume(name) => self.shelf.volumes.get(name).is_some_and(|volume| {
                volume.users.iter().any(|at| matches!(self.containers[*at].spec.program, Program::Behaviour(_)))
            }),
            Mounted::Other => path.starts_with("/var/lib/"),
            Mounted::AnonymousVolume => false,
        })
    }

    /// The id of the image with this name, as [`Engine::image_id`] has it.
    pub(in crate::docker) fn id_of_image(&self, name: &str) -> String {
        long(self.shelf.find(name).unwrap_or_else(|| digest_texts([canonical(name).as_str()])))
    }

    pub(in crate::docker) fn image_count(&self) -> usize {
        self.shelf.store.images.len()
    }

    /// The paths that are mounted in a container, each with the name of its volume.
    pub(in crate::docker) fn mounted(&self, at: usize) -> impl Iterator<Item = (String, Option<&str>)> {
        self.shelf.containers[&at].mounts.iter().map(|(path, volume)| (format!("/{path}"), volume.as_deref()))
    }

    /// Removes the volumes without a name that go with a removed container, and returns them.
    pub(in crate::docker) fn drop_volumes(&mut self, at: usize) -> Vec<String> {
        let goes =
            |name: &&str| self.shelf.volumes.get(*name).is_some_and(|it| it.is_anonymous && self.links(it).is_empty());
        let names = self.mounted(at).filter_map(|(_, name)| name).filter(|_| self.shelf.containers[&at].drops_volumes);
        let names: Vec<String> = names.filter(goes).map(str::to_owned).collect();
        names.iter().for_each(|name| _ = self.shelf.volumes.remove(name));
        names
    }

    pub(super) fn pulled_for_container(
        &mut self,
        now: Time,
        job: &Job,
        (token, mut spec): (u64, Box<ContainerSpec>),
        result: Result<Transferred, TransferError>,
    ) {
        let mut lines = job.output.stderr.clone();
        match self.or_noted(now, &spec.image, "pulled", result) {
            Ok(pulled) => {
                lines.extend(self.store_pulled(now, job, &spec.image, &pulled));
                self.shelf.record_tags(now);
                spec.image_use.pull = PullPolicy::Never;
                self.request(now, token, &spec.name.clone(), Api::Create(spec));
            }
            Err(error) => {
                if !spec.name.is_empty() {
                    self.story.add(now, spec.name, "was not created".to_owned(), self.story.notes.len().checked_sub(1));
                }
                self.answers.push((token, Err(Failure::new(error))));
            }
        }
        self.shelf.pulls_printed.insert(token, lines);
    }

    fn inherit(&self, id: Digest, spec: &mut ContainerSpec) -> Result<(), String> {
        let image = self.shelf.image(id);
        let config = merged(spec, &self.shelf.config_of(image));
        spec.image_use.id = Some(id);
        if let Program::Command(words) = &mut spec.program
            && (spec.image_use.arguments.is_some() || words.is_empty())
        {
            spec.config.entrypoint = config.entrypoint.len();
            *words = [config.entrypoint, config.cmd].concat();
            if words.is_empty() && image.unknown_base.is_none() {
                return Err(
                    if self.is_old_client() { "No command specified" } else { "no command specified" }.to_owned()
                );
            }
        }
        if spec.health.is_none() && !spec.image_use.no_healthcheck {
            spec.health = config.healthcheck.as_ref().and_then(health_check);
        }
        spec.stop_signal = spec.stop_signal.or_else(|| Signal::parse(&config.stop_signal));
        spec.user = Some(config.user).filter(|user| !user.is_empty());
        (spec.config.environment, spec.config.labels, spec.config.workdir) =
            (config.env, config.labels, config.working_dir);
        Ok(())
    }

    /// Gives a new container the files of its image, and its volumes.
    pub(in crate::docker) fn attach_image(&mut self, now: Time, at: usize) {
        let page = crate::shell::server::default_page(&self.containers[at].spec.contents);
        let (container, shelf) = (&mut self.containers[at], &mut self.shelf);
        let (usage, image) = (&container.spec.image_use, container.spec.image_use.id);
        let stored = image.and_then(|id| shelf.store.images.get(&id)).cloned().unwrap_or_default();
        let mut mounts: SortedMap<String, Mounted> =
            shelf.config_of(&stored).volumes.keys().map(|path| (clean(path), Mounted::AnonymousVolume)).collect();
        mounts.extend(usage.mounts.iter().map(|(mounted, path)| (clean(path), mounted.clone())));
        let mount = |(path, mounted): (String, Mounted)| {
            let name = match &mounted {
                Mounted::Volume(name) => name.clone(),
                Mounted::AnonymousVolume => long(digest_texts([container.id.as_str(), &path]))[7..].to_owned(),
                Mounted::Other => return (path, None),
            };
            let volume = shelf.volumes.entry(name.clone()).or_default();
            volume.is_anonymous = mounted == Mounted::AnonymousVolume;
            volume.users.push(at);
            (path, Some(name))
        };
        let attached = Attached {
            mounts: mounts.into_iter().map(mount).collect(),
            id: container.id.clone(),
            image,
            chains: chains(&stored.files).into_iter().map(|(chain, _)| chain).collect(),
            seen: page.into_iter().chain(written::files_of(&stored.files, &shelf.texts)).collect(),
            files: stored.files,
            config: merged(&container.spec, &stored.metadata.config),
            created: now,
            drops_volumes: container.spec.auto_remove,
        };
        container.sandbox.files.extend(attached.seen.clone());
        shelf.containers.insert(at, attached);
        if let Some(id) = image {
            let (name, origin) = (canonical(&container.spec.image), shelf.origins.get(&id).copied().flatten());
            self.note(now, at, format!("got the image {name} ({})", short(id)), origin);
        }
    }

    /// `docker rm -v`.
    pub(in crate::docker) fn drop_volumes_with(&mut self, container: &Name) {
        if let Some(attached) = self.find(container).and_then(|at| self.shelf.containers.get_mut(&at)) {
            attached.drops_volumes = true;
        }
    }

    /// The containers that exist, by index.
    pub(super) fn attached(&self) -> impl DoubleEndedIterator<Item = (usize, &Attached)> {
        self.shelf.containers.iter().filter(|(at, _)| !self.containers[**at].is_gone).map(|(at, it)| (*at, it))
    }

    /// Tells the store which images are in use, and forgets volumes that went with their container.
    pub(super) fn find_uses(&mut self) {
        let usage = |(at, attached): (usize, &Attached)| {
            let (container, running) = (attached.id[..12].to_owned(), self.containers[at].state.running);
            Some(Use { container, image: attached.image?, running, layers: attached.chains.clone() })
        };
        self.shelf.store.uses = self.attached().filter_map(usage).collect();
        let has_dropped = |at: &usize| self.containers[*at].is_gone && self.shelf.containers[at].drops_volumes;
        self.shelf.volumes.retain(|_, volume| !(volume.is_anonymous && volume.users.iter().all(has_dropped)));
    }

    fn all_changes(&self, at: usize) -> Layer {
        let attached = &self.shelf.containers[&at];
        written::changes(
            &attached.seen,
            &self.containers[at].sandbox.files,
            &attached.config.working_dir,
            &attached.files,
        )
    }

    /// What a container has written outside its mounts, and the folders that the engine made.
    pub(super) fn own_layer(&self, at: usize) -> Layer {
        let mut layer = self.all_changes(at);
        let Attached { mounts, config, files, image, .. } = &self.shelf.containers[&at];
        layer.changes.retain(|path, _| !mounts.iter().any(|(mount, _)| is_within(path, mount)));
        let points = mounts.iter().filter(|_| self.containers[at].runs > 0).map(|(path, _)| path.clone());
        for folder in points.chain([clean(&config.working_dir)]) {
            let is_usual = Image::default().kind_of(&format!("/{folder}")).is_some();
            if image.is_some() && !is_usual && files.find(&folder) == Found::Missing {
                layer.add(&folder, Entry::FOLDER, files);
            }
        }
        layer
    }

    /// The containers that exist and use a volume.
    pub(in crate::docker) fn links(&self, volume: &Volume) -> Vec<usize> {
        volume.users.iter().copied().filter(|at| !self.containers[*at].is_gone).collect()
    }

    /// The bytes that containers have written to a volume.
    pub(in crate::docker) fn volume_size(&self, name: &str) -> u64 {
        let mut sizes = SortedMap::new();
        for at in &self.shelf.volumes[name].users {
            let mounts = self.shelf.containers[at].mounts.iter().filter(|(_, volume)| volume.as_deref() == Some(name));
            for (mount, _) in mounts {
                let inside = self.all_changes(*at).changes.into_iter().filter(|(path, _)| is_within(path, mount));
                sizes.extend(
                    inside.map(|(path, entry)| (path[mount.len()..].to_owned(), entry.and_then(|it| it.size()))),
                );
            }
        }
        sizes.into_values().flatten().fold(0, u64::saturating_add)
    }

    /// The index of the container that a command names. The error has the client's words.
    pub(super) fn container_named(&self, name: &Name) -> Result<usize, String> {
        self.find(name).ok_or_else(|| from_daemon(format!("No such container: {name}")))
    }

    /// `docker diff`: added, changed and deleted files, with the folders above them.
    pub(super) fn diff(&self, container: &Name) -> Result<Vec<String>, String> {
        let changes = self.changed_paths(self.container_named(container)?);
        Ok(changes.into_iter().map(|(path, letter)| format!("{letter} /{path}")).collect())
    }

    /// The paths that a container has changed, without the first slash, each with `A`, `C` or `D`.
    pub(in crate::docker) fn changed_paths(&self, at: usize) -> SortedMap<String, char> {
        let (image, mut lines) = (&self.shelf.containers[&at].files, SortedMap::new());
        let (known, usual) = (written::known_files(image), Image::default());
        for (path, change) in self.own_layer(at).changes {
            lines.extend(
                path.match_indices('/')
                    .map(|(end, _)| (path[..end].to_owned(), 'C'))
                    .filter(|(above, _)| matches!(image.find(above), Found::Entry(_)) || known.contains_key(above)),
            );
            let existed = known.contains_key(&path) || usual.kind_of(&format!("/{path}")).is_some();
            lines.insert(path, change.map_or('D', |_| if existed { 'C' } else { 'A' }));
        }
        lines
    }

    /// `Image` of `docker inspect`. If the host is assumed to have every image, the name decides.
    pub(in crate::docker) fn image_id(&self, at: usize) -> String {
        let of_name = || digest_texts([canonical(&self.containers[at].spec.image).as_str()]);
        long(self.shelf.containers[&at].image.unwrap_or_else(of_name))
    }

    /// `Image` of `docker ps`: the name, or the id if the name no longer refers to the image.
    pub(in crate::docker) fn image_words(&self, at: usize) -> String {
        let name = &self.containers[at].spec.image;
        match self.shelf.containers.get(&at).and_then(|attached| attached.image) {
            Some(id) if self.shelf.find(name) != Some(id) || name.starts_with("sha256:") => short(id),
            Some(_) | None => name.clone(),
        }
    }

    /// The bytes that a container has written, and its size with its image.
    pub(in crate::docker) fn sizes(&self, at: usize) -> (u64, u64) {
        let own = self.own_layer(at).size().unwrap_or(0);
        (own, self.shelf.containers[&at].files.size().0.saturating_add(own))
    }

    /// `Size` of `docker ps`.
    pub(in crate::docker) fn size_words(&self, at: usize) -> String {
        let (own, all) = self.sizes(at);
        format!("{} (virtual {})", words::size(own, 3), words::size(all, 3))
    }

    pub(super) fn volume_command(&mut self, command: &VolumeCommand, output: &mut Printed) {
        match command {
            VolumeCommand::Create(name) => {
                self.shelf.volumes.entry(name.clone()).or_default();
                output.stdout.push(name.clone());
            }
            VolumeCommand::List { quiet: true } => output.stdout.extend(self.shelf.volumes.keys().cloned()),
            VolumeCommand::List { quiet: false } => {
                let rows = self.shelf.volumes.keys().map(|name| format!("local\t{name}"));
                output.stdout = align(&["DRIVER\tVOLUME NAME".to_owned()].into_iter().chain(rows).collect::<Vec<_>>());
            }
            VolumeCommand::Remove { names, force } => {
                for name in names {
                    let links = self.shelf.volumes.get(name).map(|volume| self.links(volume));
                    let ids: Vec<&str> = links.iter().flatten().map(|at| self.containers[*at].id.as_str()).collect();
                    if !ids.is_empty() {
                        output.fail(from_daemon(format!("remove {name}: volume is in use - [{}]", ids.join(", "))));
                    } else if self.shelf.volumes.remove(name).is_some() || *force {
                        output.stdout.push(name.clone());
                    } else {
                        output.fail(from_daemon(format!("get {name}: no such volume")));
                    }
                }
            }
        }
    }
}
