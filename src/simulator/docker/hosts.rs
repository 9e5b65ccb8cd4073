//! Runs Docker hosts together with the registries that they share.

use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Digest, Name, SortedMap, SortedSet, Time};
use clustersim_containers::build::DEFAULT_PLATFORM;
use clustersim_containers::build::files::{Layer, Snapshot};
use clustersim_containers::build::report::bytes;
use clustersim_containers::compose::results::ProjectResults;
use clustersim_containers::docker::host::{Host, HostPlan, HostRecord};
use clustersim_containers::docker::hosts::{HostNote, join, on_host};
use clustersim_containers::docker::images::transfers::{Direction, Message, Shipped, TransferError, Transferred};
use clustersim_objects::image_reference::{is_official, repository};
use clustersim_objects::images::is_known_to_exist;
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::container::RuntimeError;

use super::{DockerPlan, RegistryFault, SharedImages};
use crate::models::image_manifest::{ANY_PLATFORM, Blob, ImageIndex, Manifest};
use crate::models::registry::hosts::HostRequest;
use crate::models::registry::log::{ImageBuild, ImageLog, ImageRemoval};
use crate::models::registry::{JobId, PullResult, Registry, Trouble};

/// What the hosts did. Times count from `Time::ZERO`, except in `images`.
pub struct HostsRecord {
    pub record: HostRecord,
    pub compose: Option<ProjectResults>,
    pub images: ImageLog,
    pub assumptions: Vec<Name>,
}

/// A transfer of the host with an index, under the host's number for it.
type Asked = (usize, u64);

/// An image that a host has begun to push.
struct Pushed {
    asked: Asked,
    image: Shipped,
    index: ImageIndex,
    found_in: Vec<Option<String>>,
}

/// The hosts and their registries. Times count from `Time::ZERO`.
pub struct Site {
    pub shared: SharedImages,
    /// The tags that pushes have set, until a cluster takes them.
    pub published: Vec<(String, ImageIndex)>,
    now: Time,
    /// When faults of the registries begin and end.
    changes: SortedSet<Time>,
    plans: Vec<HostPlan>,
    pub hosts: Vec<Host>,
    pub(super) registry: Registry,
    /// The compressed sizes of the layers that the scenario describes, by their identity on hosts.
    blobs: SortedMap<Digest, Blob>,
    /// The transfers in progress, and for a push its index in `pushed`.
    open: SortedMap<JobId, (Asked, Option<usize>)>,
    pushed: Vec<Pushed>,
    /// The push that each pull received, and the note of each push that has ended.
    sources: SortedMap<Asked, Asked>,
    push_notes: SortedMap<Asked, HostNote>,
    causes: SortedMap<HostNote, HostNote>,
    log: ImageLog,
    /// The position of each build in the log.
    builds: SortedMap<Asked, usize>,
    assumptions: SortedSet<String>,
    /// The pulled images that are only assumed to exist.
    assumed_images: SortedSet<Name>,
}

fn machine_name(plan: &HostPlan) -> Name {
    if plan.name.is_empty() { Name::new("host") } else { plan.name.clone() }
}

/// A platform without a variant such as `/v8`.
fn plain(platform: &str) -> Name {
    platform.split('/').take(2).collect::<Vec<_>>().join("/").into()
}

impl Site {
    /// `until` is the planned end of the run.
    pub fn new(docker: &DockerPlan, seed: Seed, until: Time) -> Site {
        let plan_of = |(number, host): (usize, &HostPlan)| {
            let own = || Seed(seed.stream(&format!("docker/host/{}", host.name)).next_u64());
            HostPlan { seed: if number == 0 { seed } else { own() }, until, ..host.clone() }
        };
        let (plans, shared): (Vec<HostPlan>, _) = (docker.hosts().enumerate().map(plan_of).collect(), &docker.shared);
        let machines = plans.iter().map(|plan| (machine_name(plan), shared.bandwidth)).collect();
        let (hosts, blobs, open, pushed, sources, push_notes, causes, log, assumptions) = Default::default();
        let mut site = Site {
            shared: shared.clone(),
            builds: SortedMap::new(),
            now: Time::ZERO,
            published: Vec::new(),
            assumed_images: SortedSet::new(),
            changes: shared.troubles.iter().flat_map(|fault| [fault.begins, fault.ends]).collect(),
            plans,
            hosts,
            registry: Registry::new(shared.catalog.clone(), machines, seed.stream("docker/registry")),
            blobs,
            open,
            pushed,
            sources,
            push_notes,
            causes,
            log,
            assumptions,
        };
        let preload = |name: &Name| {
            Some((name.clone(), site.described(name, &*shared.catalog.index(name).manifest(DEFAULT_PLATFORM)?)))
        };
        let preloaded: Vec<(Name, Shipped)> = shared.catalog.preloaded.iter().filter_map(preload).collect();
        site.hosts = site.plans.iter().map(|plan| Host::new(plan, &preloaded)).collect();
        site.read_messages();
        site
    }

    /// Runs up to and including `until`.
    pub fn run(&mut self, until: Time) {
        loop {
            let next = self.deadline();
            if next > until || next == Time::NEVER || self.hosts.iter().any(Host::is_overrun) {
                return;
            }
            self.wake(next);
        }
    }

    pub fn deadline(&self) -> Time {
        let next = self.hosts.iter().map(Host::deadline).chain(self.changes.first().copied());
        next.fold(self.registry.deadline(), Time::min).max(self.now)
    }

    /// Does what is due at `now`.
    pub fn wake(&mut self, now: Time) {
        self.now = now;
        let mut pulls = Vec::new();
        if self.changes.remove(&now) {
            let active = self.shared.troubles.iter().filter(|fault| (fault.begins..fault.ends).contains(&now));
            let active: Vec<_> = active.map(|fault| (fault.server.clone(), fault.trouble, Cause::NONE)).collect();
            self.registry.set_troubles(now, &active, &mut pulls);
        }
        self.registry.wake(now, &mut pulls);
        let ended = self.open.keys().filter(|id| self.registry.transfer(**id).ended.is_some());
        for id in ended.copied().collect::<Vec<_>>() {
            let manifest = pulls.iter().find(|pull: &&PullResult| pull.job == id).and_then(|it| it.result.clone().ok());
            self.answer(now, id, manifest);
        }
        self.hosts.iter_mut().filter(|host| host.deadline() <= now).for_each(|host| host.wake(now));
        self.read_messages();
    }

    /// Replaces the faults of the registries. The next wake must be at `now`.
    pub fn set_troubles(&mut self, now: Time, troubles: Vec<RegistryFault>) {
        self.shared.troubles = troubles;
        self.changes.insert(now);
    }

    pub fn has_transfers(&self) -> bool {
        !self.open.is_empty()
    }

    pub fn read_messages(&mut self) {
        let now = self.now;
        for host in 0..self.hosts.len() {
            let machine = MachineId(host as u32);
            for message in self.hosts[host].messages() {
                match message {
                    Message::Transfer { number, name, logged_in, direction } => {
                        self.begin(
                            now,
                            (host, number),
                            HostRequest { machine, image: name.into(), logged_in },
                            direction,
                        );
                    }
                    Message::Login { number, registry } => {
                        let result = self.login(&registry);
                        self.hosts[host].logged_in(number, result);
                    }
                    Message::Pushed { number, note } => {
                        self.push_notes.extend(note.map(|it| ((host, number), (host, it))))
                    }
                    Message::Pulled { number, note } => {
                        let push = self.sources.get(&(host, number)).and_then(|push| self.push_notes.get(push));
                        self.causes.extend(note.zip(push).map(|(note, push)| ((host, note), *push)));
                    }
                    Message::EngineEnded => {
                        self.registry.abort_host(now, machine);
                        self.open.retain(|_, ((other, _), _)| *other != host);
                    }
                    Message::Wrote(path, file) => {
                        self.hosts.iter_mut().for_each(|host| host.add_archive(&path, file.clone()))
                    }
                    Message::Building(build) => {
                        self.builds.insert((host, build.number), self.log.builds.len());
                        self.log.builds.push(ImageBuild {
                            image: on_host(&self.plans[host].name, &build.image),
                            begun: build.begun,
                            takes: build.takes,
                            summary: build.summary.into(),
                            may_fail: true,
                        });
                    }
                    Message::BuildCancelled { number } => {
                        if let Some(position) = self.builds.get(&(host, number)) {
                            let build = &mut self.log.builds[*position];
                            build.takes = now.since(build.begun);
                            build.summary = "cancelled".into();
                        }
                    }
                    Message::Removed { name, freed } => {
                        self.log.removals.push(ImageRemoval {
                            at: now,
                            node: machine_name(&self.plans[host]),
                            image: name.into(),
                            freed,
                        });
                    }
                    Message::Assumed(text) => drop(self.assumptions.insert(text)),
                    Message::Own(name) => drop(self.shared.own.insert(name)),
                }
            }
        }
    }

    /// A registry that works accepts every password.
    fn login(&self, registry: &str) -> Result<(), TransferError> {
        let active = self.shared.troubles.iter().filter(|fault| (fault.begins..fault.ends).contains(&self.now));
        let mut own = active.filter(|fault| fault.server.as_ref().is_none_or(|server| **server == *registry));
        own.try_for_each(|fault| match fault.trouble {
            Trouble::Down => Err(TransferError::Unreachable),
            Trouble::Unauthorized => Err(TransferError::Unauthorized),
            Trouble::Slow(_) => Ok(()),
        })
    }

    fn manifest(&self, files: &Snapshot) -> Arc<Manifest> {
        Manifest::new(files.layers.iter().map(|layer| {
            let identity = layer.identity();
            self.blobs
                .get(&identity)
                .copied()
                .unwrap_or_else(|| Blob::uncompressed(identity, layer.size().unwrap_or(0)))
        }))
    }

    /// An image that no host has pushed, as a host sees it.
    fn described(&mut self, name: &str, manifest: &Manifest) -> Shipped {
        let layer = |blob: Blob| {
            let layer = Layer { size: Some(blob.unpacked), ..Layer::unknown(blob.digest) };
            self.blobs.insert(layer.identity(), blob);
            Arc::new(layer)
        };
        Shipped::of_layers(name, manifest.blobs().map(layer).collect())
    }

    fn begin(&mut self, now: Time, asked: Asked, request: HostRequest, direction: Direction) {
        let (job, push) = match direction {
            Direction::Pull { platform, present, earlier } => {
                let own = &self.shared.own;
                if own.contains(request.image.as_str()) || own.contains(&repository(&request.image)) {
                    self.registry.require_push(&request.image);
                }
                let present: Vec<_> = present.iter().map(|files| self.manifest(files)).collect();
                let earlier = earlier.map(|files| self.manifest(&files));
                (self.registry.pull_to_host(now, request, plain(&platform), (&present, earlier)), None)
            }
            Direction::Push(image) => {
                let manifest = self.manifest(image.layers());
                let found_in =
                    manifest.blobs().map(|blob| self.registry.repository_with(&request.image, blob.digest)).collect();
                let index = ImageIndex([(plain(image.platform.as_deref().unwrap_or(ANY_PLATFORM)), manifest)].into());
                self.pushed.push(Pushed { asked, image: *image, index: index.clone(), found_in });
                (self.registry.push_from_host(now, request, index), Some(self.pushed.len() - 1))
            }
        };
        self.open.insert(job, (asked, push));
    }

    /// Tells a host that its transfer has ended. `manifest` is the result of a pull.
    fn answer(&mut self, now: Time, job: JobId, manifest: Option<Arc<Manifest>>) {
        let (asked, push) = self.open.remove(&job).expect("a transfer is answered once");
        let entry = self.registry.transfer(job).clone();
        let name = &entry.image;
        let is_known = is_known_to_exist(name) || self.registry.knows(name);
        let is_newly_assumed = manifest.is_some() && !is_known && self.assumed_images.insert(name.clone());
        let result = match (entry.error, push, manifest) {
            (Some(error), ..) => Err(self.reason(name, error)),
            (None, Some(push), _) => {
                let Pushed { image, index, found_in, .. } = &self.pushed[push];
                self.registry.add_name(&image.name_with_digest(name), index);
                let mut for_nodes = index.clone();
                for manifest in for_nodes.0.values_mut() {
                    Arc::make_mut(manifest).pushed =
                        Some((image.id(), Arc::new(image.contents(&self.shared.catalog.stated))));
                }
                self.published
                    .extend([(image.name_with_digest(name), for_nodes.clone()), (name.to_string(), for_nodes)]);
                self.shared.own.insert(repository(name));
                Ok((image.clone(), found_in.clone()))
            }
            (None, None, manifest) => {
                Ok((self.pulled(asked, name, &manifest.expect("a complete pull has a manifest")), Vec::new()))
            }
        };
        let (layers, took) = (entry.layers - entry.present - entry.mounted, now.since(entry.begun));
        let result = result.map(|(image, found_in)| Transferred {
            image,
            found_in,
            layers,
            bytes: entry.bytes,
            took,
            is_newly_assumed,
        });
        self.hosts[asked.0].transferred(now, asked.1, result);
    }

    fn pulled(&mut self, asked: Asked, name: &str, manifest: &Arc<Manifest>) -> Shipped {
        // Images with equal layers may differ in their configuration, so addresses are compared.
        let is_source = |push: &&Pushed| push.index.0.values().any(|pushed| Arc::ptr_eq(pushed, manifest));
        if let Some(push) = self.pushed.iter().rfind(is_source) {
            self.sources.insert(asked, push.asked);
            return push.image.clone();
        }
        if !self.shared.catalog.describes(name) {
            let size = bytes(manifest.size());
            self.assumptions
                .insert(format!("the registry is assumed to have {name}, with {size} ({}.list)", self.shared.field));
        }
        let image = self.described(name, manifest);
        self.registry.add_name(&image.name_with_digest(name), &ImageIndex::for_any_platform(manifest.clone()));
        image
    }

    fn reason(&self, name: &str, error: RuntimeError) -> TransferError {
        match error {
            RuntimeError::ImageNotFound if self.registry.has_repository(name) => TransferError::NoTag,
            RuntimeError::ImageNotFound if is_official(name) && !self.shared.own.contains(&repository(name)) => {
                TransferError::NoTag
            }
            RuntimeError::ImageNotFound => TransferError::NoRepository,
            RuntimeError::NoPlatform => TransferError::NoPlatform,
            RuntimeError::Unauthorized => TransferError::Unauthorized,
            RuntimeError::TooManyRequests => TransferError::RateLimit,
            RuntimeError::RegistryUnavailable
            | RuntimeError::Engine
            | RuntimeError::NoSpace
            | RuntimeError::NoAddress
            | RuntimeError::NoNetworkAgent
            | RuntimeError::MountFailed
            | RuntimeError::MountHangs
            | RuntimeError::NoProgram
            | RuntimeError::ImageOfRoot
            | RuntimeError::ImageOfNamedUser => TransferError::Unreachable,
        }
    }

    /// Ends the run. `start` is the time at which the log of images begins.
    pub fn finish(&mut self, start: Time, until: Time) -> HostsRecord {
        let mut images =
            ImageLog { transfers: self.registry.take_log(until).transfers, ..std::mem::take(&mut self.log) };
        let of_transfers = images.transfers.iter_mut().flat_map(|it| {
            [Some(&mut it.begun), it.resolved.as_mut(), it.transferred.as_mut(), it.ended.as_mut()]
                .into_iter()
                .flatten()
        });
        let builds = images.builds.iter_mut().map(|build| &mut build.begun);
        for at in of_transfers.chain(builds).chain(images.removals.iter_mut().map(|removal| &mut removal.at)) {
            *at = start + at.since(Time::ZERO);
        }
        let records = std::mem::take(&mut self.hosts).into_iter().map(Host::finish).collect();
        self.record(records, images, until)
    }

    /// A copy of the record so far, without the log of images.
    pub fn snapshot(&self, now: Time) -> HostsRecord {
        self.record(self.hosts.iter().map(Host::snapshot).collect(), ImageLog::default(), now)
    }

    fn record(&self, records: Vec<HostRecord>, images: ImageLog, until: Time) -> HostsRecord {
        let records: Vec<(Name, HostRecord)> = self.plans.iter().map(|plan| plan.name.clone()).zip(records).collect();
        let mut compose = ProjectResults::new(&HostPlan { until, ..self.plans[0].clone() }, &records[0].1);
        let lives = compose.iter_mut().flat_map(|results| &mut results.services).flat_map(|it| &mut it.containers);
        lives.for_each(|life| life.name = on_host(&records[0].0, &life.name));
        let of_project = compose.iter().flat_map(|results| &results.assumptions).map(|it| it.text(usize::MAX));
        let assumptions = of_project.chain(self.assumptions.iter().cloned()).map(Name::from).collect();
        HostsRecord { record: join(records, &self.causes), compose, images, assumptions }
    }
}
