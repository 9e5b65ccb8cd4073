//! `docker image inspect`.

use clustersim_base::{Digest, Duration, SortedMap};
use serde_json::json;

use super::words::long;
use super::{Printed, from_daemon};
use crate::build::DEFAULT_PLATFORM;
use crate::build::config::{Config, Nothing};
use crate::build::files::digest_texts;
use crate::docker::client::template::{Data, Template};
use crate::docker::engine::Engine;

/// The version that the recorded engine writes into its images.
const OLD_VERSION: &str = "20.10.24+dfsg1";

/// The container from which an image was committed, by a user or by the classic builder. Only
/// release 20.10 shows it.
#[derive(Clone, Debug, Default)]
pub(super) struct Source {
    /// Empty for `COPY` and `ADD`, which need no container.
    pub id: String,
    pub hostname: String,
    /// The container's image, as it was named.
    pub image: String,
    pub config: Config,
    pub tty: bool,
    pub interactive: bool,
    /// A client waited for its output.
    pub is_attached: bool,
}

impl Source {
    /// For the step of the classic builder that made the image `result` with this command.
    pub fn of_step(result: Digest, parent: Option<Digest>, command: &str, config: &Config) -> Source {
        let cmd = match command.strip_prefix("/bin/sh -c ") {
            Some(script) => match script.strip_prefix("#(nop)  ") {
                Some(instruction) => vec!["/bin/sh", "-c", "#(nop) ", instruction],
                None => vec!["/bin/sh", "-c", script],
            },
            None => command.split(' ').collect(),
        };
        let copies = ["/bin/sh -c #(nop) COPY ", "/bin/sh -c #(nop) ADD "].iter().any(|it| command.starts_with(it));
        Source {
            id: if copies { String::new() } else { step_container(result) },
            image: parent.map(long).unwrap_or_default(),
            config: Config { cmd: cmd.into_iter().map(str::to_owned).collect(), ..config.clone() },
            ..Source::default()
        }
    }
}

/// The id of the container in which the classic builder made an image.
pub(super) fn step_container(result: Digest) -> String {
    long(digest_texts(["container", &result.to_string()]))["sha256:".len()..].to_owned()
}

/// With a `source`, it has the fields that only matter to containers, too.
fn inspected_config(config: &Config, source: Option<&Source>) -> Data {
    let set = |set: &SortedMap<String, Nothing>| match set.is_empty() {
        true => Data::NoMap,
        false => Data::Map(set.keys().map(|key| (key.clone(), Data::fields("struct {}", []))).collect()),
    };
    let span = |nanos| Data::Span(Duration::from_nanos(nanos));
    let health = config.healthcheck.as_ref().map_or(Data::Nil, |check| {
        let fields = [
            ("Test", Data::texts(&check.test)),
            ("Interval?", span(check.interval)),
            ("Timeout?", span(check.timeout)),
            ("StartPeriod?", span(check.start_period)),
            ("Retries?", check.retries.into()),
        ];
        Data::fields("*container.HealthConfig", fields)
    });
    let old = |name, value: fn(&Source) -> Data| source.map(|source| (name, value(source)));
    // The labels of a user's container are never nil.
    let is_committed = source.is_some_and(|source| !source.hostname.is_empty());
    let labels =
        if config.labels.is_empty() && !is_committed { Data::NoMap } else { Data::from(&json!(config.labels)) };
    let fields = [
        old("Hostname", |source| source.hostname.as_str().into()),
        old("Domainname", |_| "".into()),
        Some(("User", config.user.as_str().into())),
        old("AttachStdin", |source| (source.is_attached && source.interactive).into()),
        old("AttachStdout", |source| source.is_attached.into()),
        old("AttachStderr", |source| source.is_attached.into()),
        Some(("ExposedPorts?", set(&config.exposed_ports))),
        old("Tty", |source| source.tty.into()),
        old("OpenStdin", |source| source.interactive.into()),
        old("StdinOnce", |source| (source.is_attached && source.interactive).into()),
        Some(("Env", Data::texts(&config.env))),
        Some(("Cmd", Data::texts(&config.cmd))),
        Some(("Healthcheck?", health)),
        old("Image", |source| source.image.as_str().into()),
        Some(("Volumes", set(&config.volumes))),
        Some(("WorkingDir", config.working_dir.as_str().into())),
        Some(("Entrypoint", Data::texts(&config.entrypoint))),
        Some(("OnBuild", Data::texts(&config.on_build))),
        Some(("Labels", labels)),
        Some(("StopSignal?", config.stop_signal.as_str().into())),
        Some(("Shell?", Data::texts(&config.shell))),
    ];
    Data::fields("*container.Config", fields.into_iter().flatten())
}

impl Engine {
    /// What `docker image inspect` shows. `None` if there is no such image.
    pub(in crate::docker) fn inspected_image(&self, name: &str) -> Option<Data> {
        let (shelf, id) = (&self.shelf, self.shelf.find(name)?);
        let image = shelf.image(id);
        let list = |names: Vec<&str>| Data::List(names.into_iter().map(Data::from).collect());
        let layers = Data::texts(image.files.layers.iter().map(|layer| long(layer.identity())));
        let digests = shelf.store.names_of(id).into_iter().filter(|name| name.contains('@')).collect();
        let mut platform = shelf.platforms.get(&id).map_or(DEFAULT_PLATFORM, String::as_str).split('/');
        let (os, architecture) = (platform.next().unwrap_or_default(), platform.next().unwrap_or_default());
        let made = shelf.made.get(&id).and_then(|made| made.last()).cloned().unwrap_or_default();
        let version = if made.source.is_some() && self.is_old_client() { OLD_VERSION } else { "" };
        let source = self.is_old_client().then(|| made.source.unwrap_or_default());
        let (source, size) = (source.as_deref(), image.files.size().0);
        let tagged = shelf.date(shelf.tagged.get(&id).copied());
        let first = [
            ("ID:Id", long(id).into()),
            ("RepoTags", list(shelf.tags(id))),
            ("RepoDigests", list(digests)),
            ("Parent", image.parent.map(long).unwrap_or_default().into()),
            ("Comment", made.comment.into()),
            ("Created", shelf.date(made.at).into()),
        ];
        let container = source.into_iter().flat_map(|it| {
            [("Container", it.id.as_str().into()), ("ContainerConfig", inspected_config(&it.config, source))]
        });
        let rest = [
            ("DockerVersion", version.into()),
            ("Author", image.metadata.author.as_str().into()),
            ("Config", inspected_config(&image.metadata.config, source)),
            ("Architecture", architecture.into()),
            ("Os", os.into()),
            ("Size", size.into()),
            ("VirtualSize", size.into()),
            ("GraphDriver", Data::fields("types.GraphDriverData", [("Name", "overlay2".into())])),
            ("RootFS", Data::fields("types.RootFS", [("Type", "layers".into()), ("Layers?", layers)])),
            ("Metadata", Data::fields("types.ImageMetadata", [("LastTagTime", tagged.into())])),
        ];
        Some(Data::fields("types.ImageInspect", first.into_iter().chain(container).chain(rest)))
    }

    pub(super) fn inspect_images(&self, names: &[String], format: Option<&str>, output: &mut Printed) {
        let mut found = Vec::new();
        for name in names {
            match self.inspected_image(name) {
                Some(image) => found.push(image),
                None if self.is_old_client() => output.fail(format!("Error: No such image: {name}")),
                None => self.shelf.named(name).err().into_iter().for_each(|error| output.fail(from_daemon(error))),
            }
        }
        let Some(format) = format.filter(|format| !matches!(*format, "" | "json")) else {
            return output.stdout.push(Data::List(found).pretty_json());
        };
        for image in &found {
            match Template::parse(format).and_then(|template| template.inspect(image)) {
                Ok(text) => output.stdout.push(text),
                Err(error) => output.fail(format!("template parsing error: {error}")),
            }
        }
    }
}
