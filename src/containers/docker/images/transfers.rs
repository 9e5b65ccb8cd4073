//! `docker pull`, `push` and `login`, and what a host and the registry say to each other.

use std::collections::VecDeque;
use std::sync::Arc;

use clustersim_base::text::quoted;
use clustersim_base::words::count;
use clustersim_base::{Digest, Duration, SortedSet, Time};
use clustersim_objects::image_reference::{DEFAULT_HOST, canonical, host, is_official, repository};
use clustersim_objects::images::{Contents, Stated};

use serde_json::json;

use super::words::{long, short};
use super::{Archive, BuildRun, HostImages, Job, Made, Printed, Progress, Wait, from_daemon, written};
use crate::build::config::History;
use crate::build::files::{Layer, Node, Snapshot, combine, digest_texts};
use crate::build::report::bytes;
use crate::build::store::{Stored, chains};
use crate::docker::engine::Engine;
use crate::docker::story::NoteId;

/// What a host says to the world around it.
#[derive(Debug)]
pub enum Message {
    /// Asks for a transfer. The answer has the same number.
    Transfer {
        number: u64,
        name: String,
        logged_in: bool,
        direction: Direction,
    },
    /// Asks whether a registry accepts a password. The answer has the same number.
    Login {
        number: u64,
        registry: String,
    },
    /// A push has ended, and this note says so.
    Pushed {
        number: u64,
        note: Option<NoteId>,
    },
    /// The cause of this note is the push that a pull has received.
    Pulled {
        number: u64,
        note: Option<NoteId>,
    },
    /// Its transfers are no longer wanted.
    EngineEnded,
    /// A command wrote a file that other hosts can read.
    Wrote(String, Archive),
    Building(BuildRun),
    /// The client of a build has left, or its engine has ended.
    BuildCancelled {
        number: u64,
    },
    /// Images were removed, and this many bytes became free.
    Removed {
        name: String,
        freed: u64,
    },
    /// A sentence about what the scenario does not say.
    Assumed(String),
    /// A registry has this tag, or the tags of this repository, only after a push.
    Own(String),
}

#[derive(Debug)]
pub enum Direction {
    Pull {
        platform: String,
        /// The layers of all images of the host.
        present: Vec<Snapshot>,
        /// The layers of the image that an earlier pull of this name brought.
        earlier: Option<Snapshot>,
    },
    Push(Box<Shipped>),
}

/// An image outside a host: in a registry or in a file. It has no parents.
#[derive(Clone, Debug)]
pub struct Shipped {
    pub(super) id: Digest,
    pub(super) image: Stored,
    pub(super) made: Vec<Made>,
    texts: Vec<(Digest, String)>,
    /// The platform that it was built for. `None`: it runs on all.
    pub platform: Option<String>,
}

impl Shipped {
    /// An image of which only the layers are known.
    pub fn of_layers(name: &str, layers: Vec<Arc<Layer>>) -> Shipped {
        let image = Stored {
            history: vec![History::default(); layers.len()],
            files: Snapshot { layers },
            unknown_base: Some(name.to_owned()),
            ..Stored::default()
        };
        let id = combine(image.files.layers.iter().map(|layer| layer.identity()).chain([digest_texts(["image"])]));
        Shipped { id, made: vec![Made::default(); image.history.len()], image, texts: Vec::new(), platform: None }
    }

    pub fn id(&self) -> Digest {
        self.id
    }

    pub fn contents(&self, stated: &Stated) -> Contents {
        let base = self.image.unknown_base.as_ref().and_then(|base| stated.find(base));
        super::contents::of_image(&self.image, base.map(|base| &**base), &self.texts.iter().cloned().collect())
    }

    pub fn layers(&self) -> &Snapshot {
        &self.image.files
    }

    /// The name of the image in a repository, with the digest of its manifest.
    pub fn name_with_digest(&self, name: &str) -> String {
        if name.contains('@') { canonical(name) } else { format!("{}@{}", repository(name), self.digest()) }
    }

    fn digest(&self) -> String {
        long(combine([self.id, digest_texts(["manifest"])]))
    }
}

/// A transfer that has ended well.
#[derive(Debug)]
pub struct Transferred {
    /// The image that was pulled or pushed.
    pub image: Shipped,
    /// For a push: the repository in which the registry already had each layer.
    pub found_in: Vec<Option<String>>,
    /// The number of layers that were transferred, and their compressed size in bytes.
    pub layers: usize,
    pub bytes: u64,
    pub took: Duration,
    /// Whether this is the first pull of an image that is only assumed to exist.
    pub is_newly_assumed: bool,
}

/// Why a transfer failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransferError {
    NoRepository,
    NoTag,
    NoPlatform,
    Unreachable,
    Unauthorized,
    RateLimit,
}

const DENIED: &str = "denied: requested access to the resource is denied";

impl TransferError {
    /// The message of the engine (moby `distribution/errors.go`).
    pub(super) fn text(self, name: &str) -> String {
        let (name, is_hub) = (canonical(name), host(name) == DEFAULT_HOST);
        match self {
            TransferError::NoRepository if is_hub => format!(
                "pull access denied for {}, repository does not exist or may require 'docker login': {DENIED}",
                repository(&name)
            ),
            TransferError::NoRepository | TransferError::NoTag => {
                format!("manifest for {name} not found: manifest unknown: manifest unknown")
            }
            TransferError::NoPlatform => {
                "no matching manifest for the platform in the manifest list entries".to_owned()
            }
            TransferError::Unreachable => {
                let address = if is_hub { "registry-1.docker.io" } else { host(&name) };
                format!("Get \"https://{address}/v2/\": dial tcp: connect: connection refused")
            }
            TransferError::Unauthorized => "unauthorized: authentication required".to_owned(),
            TransferError::RateLimit => "toomanyrequests: You have reached your pull rate limit".to_owned(),
        }
    }
}

/// A line about a transfer.
pub(super) struct Status {
    /// The layer or tag that it is about, or empty.
    pub id: String,
    pub text: String,
}

impl Status {
    fn new(id: &str, text: impl Into<String>) -> Status {
        Status { id: id.to_owned(), text: text.into() }
    }

    pub fn line(&self) -> String {
        if self.id.is_empty() { self.text.clone() } else { format!("{}: {}", self.id, self.text) }
    }
}

/// The tags that a command pushes, one after the other.
pub(super) struct Push {
    /// The first one is under way.
    names: VecDeque<String>,
    prints: Prints,
}

/// What a push prints about each tag.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Prints {
    Layers,
    Name,
    Nothing,
}

/// A name with its registry: `docker.io/library/nginx:latest`.
pub(super) fn full_name(name: &str) -> String {
    match canonical(name) {
        name if is_official(&name) => format!("{DEFAULT_HOST}/library/{name}"),
        name if host(&name) == DEFAULT_HOST => format!("{DEFAULT_HOST}/{name}"),
        name => name,
    }
}

/// The note for the first pull of a host.
const ESTIMATES: &str = "[simulated] pulled images have invented IDs, estimated sizes and layers, and no entrypoint";

/// The warning for a client that has pulled an image which may not exist.
fn assumption(name: &str) -> String {
    let name = quoted(&canonical(name));
    format!(
        "WARNING: the simulator assumes that the image {name} exists, and that its program works. If it is missing: \
         sim ctl remove-image {name} && docker rmi -f {name}"
    )
}

/// The tag or digest of a name.
fn version(name: &str) -> String {
    canonical(name)[repository(name).len() + 1..].to_owned()
}

pub(super) fn lacks_tag(name: &str) -> bool {
    !name.rsplit('/').next().unwrap_or(name).contains(':')
}

impl Transferred {
    fn words(&self) -> String {
        let all = count(self.image.layers().layers.len(), "layer");
        format!("{} of {all}, {} in {:.1} s", self.layers, bytes(self.bytes), self.took.as_secs_f64())
    }
}

impl HostImages {
    pub(super) fn log_in(&mut self, registry: &str, logs_in: bool, output: &mut Printed) {
        if logs_in {
            self.logins.insert(registry.to_owned());
            output.stdout.push("Login Succeeded".to_owned());
        } else {
            self.logins.remove(registry);
            output.stdout.push(format!("Removing login credentials for {registry}"));
        }
    }

    pub(super) fn ship(&self, id: Digest) -> Shipped {
        let image = Stored { parent: None, command: String::new(), ..self.image(id).clone() };
        let text = |node: Node| match node {
            Node::File { content, .. } => Some((content, self.texts.get(&content)?.clone())),
            Node::Folder | Node::Link(_) | Node::Unknown(_) => None,
        };
        let texts = written::known_files(&image.files).into_values().filter_map(|entry| text(entry.node)).collect();
        let made = self.made.get(&id).cloned().unwrap_or_default();
        Shipped { id, image, made, texts, platform: self.platforms.get(&id).cloned() }
    }

    /// Adds an image from outside, unless the host has it.
    pub(super) fn receive(&mut self, shipped: &Shipped) {
        self.store.created += 1;
        let created = self.store.created;
        self.store.images.entry(shipped.id).or_insert_with(|| Stored { created, ..shipped.image.clone() });
        self.made.entry(shipped.id).or_insert_with(|| shipped.made.clone());
        self.texts.extend(shipped.texts.iter().cloned());
        self.platforms.extend(shipped.platform.clone().map(|platform| (shipped.id, platform)));
    }

    /// Adds an image from a registry, with its tag and its digest.
    pub(in crate::docker) fn add_pulled(&mut self, name: &str, shipped: &Shipped) {
        self.receive(shipped);
        self.store.names.insert(canonical(name), shipped.id);
        self.store.names.insert(shipped.name_with_digest(name), shipped.id);
    }

    pub(super) fn ask_for_pull(&mut self, job: &Job, name: &str, platform: &str) {
        let images = self.store.images.values().chain(self.bases.values().map(|base| &base.image));
        let of_containers = self.store.uses.iter().filter_map(|usage| self.files_of_container(&usage.container));
        let present = images.map(|image| &image.files).chain(of_containers).cloned().collect();
        let prefix = format!("{}@", repository(name));
        let was_pulled = |id: &&Digest| self.store.names_of(**id).iter().any(|other| other.starts_with(&prefix));
        let earlier = self.store.names.get(&canonical(name)).filter(was_pulled).map(|id| self.image(*id).files.clone());
        self.ask(job, name, Direction::Pull { platform: platform.to_owned(), present, earlier });
    }

    fn ask(&mut self, job: &Job, name: &str, direction: Direction) {
        let logged_in = self.logins.contains(host(name)) || job.has_login(host(name));
        self.messages.push(Message::Transfer { number: job.number, name: canonical(name), logged_in, direction });
    }
}

impl Engine {
    pub(super) fn pull(&mut self, job: &mut Job, name: &str, platform: &str, quiet: bool) -> Progress {
        if lacks_tag(name) && !quiet {
            job.output.stdout.push("Using default tag: latest".to_owned());
        }
        self.shelf.ask_for_pull(job, name, platform);
        Ok(Some(Wait::Pull { name: name.to_owned(), quiet }))
    }

    /// Stores a pulled image, and returns what the pull prints.
    pub(super) fn store_pulled(&mut self, now: Time, job: &Job, name: &str, pulled: &Transferred) -> Vec<String> {
        self.store_and_report(now, job, name, pulled).iter().map(Status::line).collect()
    }

    pub(super) fn store_and_report(&mut self, now: Time, job: &Job, name: &str, pulled: &Transferred) -> Vec<Status> {
        let (image, path) = (&pulled.image, full_name(name));
        let path = repository(&path[host(&path).len() + 1..]);
        let library = if is_official(name) { "library/" } else { "" };
        let mut lines = vec![Status::new(&version(name), format!("Pulling from {library}{path}"))];
        let is_new = self.shelf.store.names.get(&canonical(name)) != Some(&image.id);
        if !self.shelf.store.images.contains_key(&image.id) {
            let kept: SortedSet<Digest> = self.shelf.store.kept_layers();
            for (chain, layer) in chains(image.layers()) {
                let states: &[&str] = match (kept.contains(&chain), &job.caller) {
                    (true, _) => &["Already exists"],
                    (false, Some(_)) => &["Pulling fs layer", "Download complete", "Pull complete"],
                    (false, None) => &["Pull complete"],
                };
                lines.extend(states.iter().map(|state| Status::new(&short(layer.identity()), *state)));
            }
        }
        if pulled.is_newly_assumed && job.caller.is_some() {
            lines.push(Status::new("", assumption(name)));
        }
        if job.caller.is_some() && !std::mem::replace(&mut self.served.has_explained_images, true) {
            lines.push(Status::new("", ESTIMATES));
        }
        let status = if is_new { "Downloaded newer image" } else { "Image is up to date" };
        let last = [format!("Digest: {}", image.digest()), format!("Status: {status} for {}", canonical(name))];
        lines.extend(last.map(|text| Status::new("", text)));
        self.shelf.add_pulled(name, image);
        self.image_event(now, &canonical(name), "pull", image.id);
        if is_new {
            let note = self.note_image(now, name, format!("was pulled ({})", pulled.words()), job.cause);
            self.shelf.origins.insert(image.id, note);
            self.shelf.messages.push(Message::Pulled { number: job.number, note });
        } else {
            self.note_image(now, name, "was up to date".to_owned(), job.cause);
        }
        lines
    }

    pub(super) fn push(&mut self, job: &mut Job, name: &str, all_tags: bool, quiet: bool) -> Progress {
        let mut names: VecDeque<String> = [canonical(name)].into();
        if all_tags && !lacks_tag(name) {
            return Err("tag can't be used with --all-tags/-a".to_owned());
        } else if all_tags {
            let tags = self.shelf.store.names.keys().filter(|other| !other.contains('@'));
            let tags: VecDeque<String> = tags.filter(|other| repository(other) == repository(name)).cloned().collect();
            names = if tags.is_empty() { names } else { tags };
        } else if lacks_tag(name) && !quiet {
            job.output.stdout.push("Using default tag: latest".to_owned());
        }
        self.push_all(job, names, if quiet { Prints::Name } else { Prints::Layers })
    }

    /// Begins to push the first of these tags.
    pub(super) fn push_all(&mut self, job: &mut Job, names: VecDeque<String>, prints: Prints) -> Progress {
        let Some(name) = names.front() else { return Ok(None) };
        if prints == Prints::Layers {
            let full = full_name(name);
            let full = &full[..full.len() - version(name).len() - 1];
            job.output.stdout.push(format!("The push refers to repository [{full}]"));
        }
        let Some(&id) = self.shelf.store.names.get(name) else {
            return Err(match self.shelf.store.names.keys().any(|other| repository(other) == repository(name)) {
                true => format!("tag does not exist: {name}"),
                false => format!("An image does not exist locally with the tag: {}", repository(name)),
            });
        };
        // Docker Hub needs a login, and only Docker itself may write to `library/`.
        let has_login = self.shelf.logins.contains(DEFAULT_HOST) || job.has_login(DEFAULT_HOST);
        if is_official(name) || host(name) == DEFAULT_HOST && !has_login {
            return Err(DENIED.to_owned());
        }
        self.shelf.ask(job, name, Direction::Push(self.shelf.ship(id).into()));
        Ok(Some(Wait::Push(Push { names, prints })))
    }

    fn pushed(&mut self, now: Time, job: &mut Job, name: &str, pushed: &Transferred, prints: Prints) {
        let image = &pushed.image;
        let line = |(layer, found_in): (&Arc<Layer>, &Option<String>)| {
            let state = match found_in {
                None => "Pushed".to_owned(),
                Some(other) if *other == repository(name) => "Layer already exists".to_owned(),
                Some(other) => format!("Mounted from {}", other.trim_start_matches(&format!("{}/", host(other)))),
            };
            Status::new(&short(layer.identity()), state)
        };
        let mut lines: Vec<Status> = image.layers().layers.iter().zip(&pushed.found_in).rev().map(line).collect();
        // A manifest of schema 2 has about 211 bytes for each layer.
        let size = 317 + 211 * lines.len();
        lines.push(Status::new("", format!("{}: digest: {} size: {size}", version(name), image.digest())));
        match prints {
            Prints::Layers => job.report(lines),
            Prints::Name => job.output.stdout.push(full_name(name)),
            Prints::Nothing => {}
        }
        job.send(json!({"progressDetail": {}, "aux": {"Tag": version(name), "Digest": image.digest(), "Size": size}}));
        if self.shelf.store.images.contains_key(&image.id) {
            self.shelf.store.names.insert(image.name_with_digest(name), image.id);
        }
        self.image_event(now, name, "push", image.id);
        let cause = self.shelf.origins.get(&image.id).copied().flatten().or(job.cause);
        let note = self.note_image(now, name, format!("was pushed ({})", pushed.words()), cause);
        self.shelf.messages.push(Message::Pushed { number: job.number, note });
    }

    /// Takes the registry's answer to a [`Message::Transfer`].
    pub(in crate::docker) fn transferred(
        &mut self,
        now: Time,
        number: u64,
        result: Result<Transferred, TransferError>,
    ) {
        let Some((mut job, wait)) = self.shelf.jobs.remove(&number) else { return };
        self.cause = job.cause;
        self.find_uses();
        if let (Some(caller), Err(TransferError::NoRepository | TransferError::NoTag | TransferError::NoPlatform)) =
            (&mut job.caller, &result)
        {
            caller.status = 404;
        }
        let progress = match wait {
            Wait::Create { token, spec } => return self.pulled_for_container(now, &job, (token, spec), result),
            Wait::Build(build) => self.pulled_for_build(now, &mut job, build, result),
            Wait::Pull { name, quiet } => {
                self.or_noted(now, &name, "pulled", result).map_err(from_daemon).map(|pulled| {
                    let lines = self.store_and_report(now, &job, &name, &pulled);
                    job.report(if quiet { Vec::new() } else { lines });
                    job.output.stdout.extend(job.caller.is_none().then(|| full_name(&name)));
                    None
                })
            }
            Wait::Push(Push { mut names, prints }) => {
                let name = names.pop_front().unwrap_or_default();
                self.or_noted(now, &name, "pushed", result).and_then(|pushed| {
                    self.pushed(now, &mut job, &name, &pushed, prints);
                    self.push_all(&mut job, names, prints)
                })
            }
            Wait::Disk(_) | Wait::Prune(_) | Wait::Login(_) => unreachable!("the job asked for no transfer"),
        };
        self.settle_job(now, job, progress);
    }

    /// Notes a failed transfer in the story of its image, and returns the engine's message.
    pub(super) fn or_noted(
        &mut self,
        now: Time,
        name: &str,
        done: &str,
        result: Result<Transferred, TransferError>,
    ) -> Result<Transferred, String> {
        result.map_err(|error| {
            let text = error.text(name);
            self.note_image(now, name, format!("could not be {done}: {text}"), self.cause);
            text
        })
    }
}
