//! Registries, mirrors, and the pulls and pushes in progress (OCI distribution specification).
//!
//! A pull resolves a name to a manifest (`servers`), downloads the layers that its node lacks, and
//! unpacks them from the bottom up (`layers`). A push uploads the layers that the registry lacks,
//! and sets the tag last. All transfers share bandwidth (`bandwidth`).
//!
//! Invariant: each pull has exactly one result, unless its machine loses power.

mod bandwidth;
pub mod hosts;
mod layers;
pub mod log;
mod servers;

use std::collections::VecDeque;
use std::sync::Arc;

use bandwidth::Transfers;
use clustersim_base::{Cause, Digest, Duration, Name, Order, SortedMap, SortedSet, Stream, Time};
use clustersim_objects::image_reference::host;
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::container::{ImagesRemoved, PullFor, RuntimeError};
use layers::Workspace;
use log::{ImageLog, ImageRemoval, ImageTransfer};
pub use servers::Trouble;
use servers::{Lookup, Servers, Whereabouts};

use super::image_manifest::{Blob, ChainId, ImageIndex, Manifest};
use super::image_store::ImageStore;
use super::images::ImageCatalog;

/// The result of a pull.
#[derive(Clone, Debug, PartialEq)]
pub struct PullResult {
    pub machine: MachineId,
    pub image: Name,
    pub result: Result<Arc<Manifest>, RuntimeError>,
    pub job: JobId,
}

/// An index into [`Servers::all`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ServerId(usize);

/// A pull or push: an index into [`ImageLog::transfers`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct JobId(usize);

/// The party that asks a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Client {
    Node(MachineId),
    Mirror(ServerId),
    /// The number of an entry of the scenario's `build`, or of a Docker host that pushes.
    Builder(usize),
}

/// A pull or push in progress.
#[derive(Clone)]
struct Job {
    client: Client,
    task: Task,
    /// The server in use, followed by those to fall back to.
    route: VecDeque<ServerId>,
    /// The layers that the receiver lacks, the lowest first. `None` until they are known.
    layers: Option<Vec<(ChainId, Blob)>>,
}

#[derive(Clone)]
enum Task {
    /// The manifest is set when the name is resolved.
    Pull(Lookup, Option<Arc<Manifest>>),
    /// The image, and whether the client has a login.
    Push(ImageIndex, bool),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    Answered,
    Retry(Digest),
    Unpacked(ChainId),
}

/// All registries and mirrors. The host calls `wake` when `deadline` is reached.
#[derive(Clone)]
pub struct Registry {
    catalog: Arc<ImageCatalog>,
    /// The name of each machine, and the bandwidth of its interface in bytes per second.
    machines: Vec<(Name, u64)>,
    servers: Servers,
    transfers: Transfers,
    stream: Stream,
    jobs: SortedMap<JobId, Job>,
    /// The clients with jobs in progress.
    workspaces: SortedMap<Client, Workspace>,
    /// The layers that caches are fetching, each with the clients that wait for it.
    fills: SortedMap<(ServerId, Digest), SortedSet<Client>>,
    /// Timers of jobs that have ended are ignored.
    timers: SortedSet<(Time, JobId, Timer)>,
    /// The number of pushes that have begun.
    pushed: usize,
    results: Vec<PullResult>,
    log: ImageLog,
    deadline: Time,
}

impl Registry {
    /// `machines` has names and bytes per second by machine number. `stream` is used for latencies.
    pub fn new(catalog: Arc<ImageCatalog>, machines: Vec<(Name, u64)>, stream: Stream) -> Registry {
        let mut transfers = Transfers::default();
        for (number, (_, bandwidth)) in machines.iter().enumerate() {
            transfers.set_interface(Client::Node(MachineId(number as u32)), *bandwidth);
        }
        let mut registry = Registry {
            servers: Servers::new(&catalog),
            catalog,
            machines,
            transfers,
            stream,
            jobs: SortedMap::new(),
            workspaces: SortedMap::new(),
            fills: SortedMap::new(),
            timers: SortedSet::new(),
            pushed: 0,
            results: Vec::new(),
            log: ImageLog::default(),
            deadline: Time::NEVER,
        };
        registry.find_deadline();
        registry
    }

    /// Adds the next machine, with its bytes per second.
    pub fn add_machine(&mut self, name: Name, zone: &Name, bandwidth: u64) {
        let id = MachineId(self.machines.len() as u32);
        self.transfers.set_interface(Client::Node(id), bandwidth);
        self.machines.push((name, bandwidth));
        self.servers.add_machine(id, zone);
    }

    /// Begins a pull, or adds the pod to the machine's pull of the same image. [`Registry::wake`]
    /// returns the result.
    ///
    /// If `store` has the image and its tag has not moved, only the digest is looked up. The time
    /// and the result of that are returned instead.
    pub fn pull(
        &mut self,
        now: Time,
        machine: MachineId,
        image: &Name,
        puller: &PullFor,
        store: &ImageStore,
    ) -> Option<(Time, Result<(), RuntimeError>)> {
        let client = Client::Node(machine);
        let mut running = self.workspaces.get(&client).into_iter().flat_map(|workspace| &workspace.jobs);
        if let Some(id) = running.find(|id| self.log.transfers[id.0].image == *image) {
            self.log.transfers[id.0].pods.push(puller.pod.clone());
            return None;
        }
        let lookup = Lookup {
            client,
            image: image.clone(),
            platform: store.platform().clone(),
            logged_in: !self.catalog.credentials.logins(now, puller, host(image)).is_empty(),
            local: store.manifest(image).map(|manifest| manifest.id()),
        };
        let entry = ImageTransfer {
            image: image.clone(),
            node: Some(self.machines[machine.0 as usize].0.clone()),
            pods: vec![puller.pod.clone()],
            waited: puller.waited,
            begun: now,
            ..ImageTransfer::default()
        };
        let route = self.servers.route(machine, image);
        if lookup.local.is_some_and(|local| self.servers.current(&lookup).is_ok_and(|it| it.id() == local)) {
            return Some(self.confirm(now, &lookup, route, entry));
        }
        self.workspaces.entry(client).or_default().unpacked.extend(store.layers().into_keys());
        self.begin(now, Job { client, task: Task::Pull(lookup, None), route, layers: None }, entry);
        None
    }

    /// Looks up the digest of an image that the node has.
    fn confirm(
        &mut self,
        now: Time,
        lookup: &Lookup,
        route: VecDeque<ServerId>,
        mut entry: ImageTransfer,
    ) -> (Time, Result<(), RuntimeError>) {
        let mut at = now;
        for server in route {
            at += self.latency(server);
            entry.server = self.servers.name(server, &lookup.image);
            let answer = self.servers.resolve(now, server, lookup).map(|manifest| manifest.layers.len());
            entry.error = answer.err();
            if let Ok(layers) = answer {
                (entry.layers, entry.present) = (layers, layers);
                break;
            }
        }
        entry.fault = entry.error.and_then(|error| self.servers.blame(lookup.client, &lookup.image, error)?.as_fact());
        let result = entry.error.map_or(Ok(()), Err);
        self.log.transfers.push(ImageTransfer { ended: Some(at), ..entry });
        (at, result)
    }

    /// Whether a push or the scenario decides if this image exists.
    pub fn knows(&self, image: &str) -> bool {
        self.catalog.describes(image)
            || self.catalog.stated.own(image).is_some()
            || self.catalog.broken.contains_key(image)
            || self.servers.tags.find(image).is_some()
            || self.servers.awaits_push(image)
    }

    pub fn is_removed(&self, image: &str) -> bool {
        self.servers.removal(image).is_some()
    }

    /// Lacks the images that faults have removed from another registry. Its causes stay there.
    pub fn copy_removals(&mut self, other: &Registry) {
        let removals = other.servers.removed.iter();
        self.servers.removed = removals.map(|(fault, (image, _))| (*fault, (image.clone(), Cause::NONE))).collect();
    }

    /// Lets a fault remove an image from its registry, or ends that.
    pub fn set_removed(&mut self, fault: u32, removal: Option<(Name, Cause)>) {
        self.servers.removed.remove(&fault);
        self.servers.removed.extend(removal.map(|removal| (fault, removal)));
    }

    pub fn deadline(&self) -> Time {
        self.deadline
    }

    /// Advances everything to `now` and appends the results of the pulls that ended.
    pub fn wake(&mut self, now: Time, results: &mut Vec<PullResult>) {
        self.transfers.advance(now);
        if now < self.deadline {
            return;
        }
        for id in self.transfers.complete() {
            self.transferred(now, id);
        }
        while self.next_push() <= now {
            self.begin_push(now);
        }
        while let Some(&(_, id, timer)) = self.timers.first().filter(|(at, ..)| *at <= now) {
            self.timers.pop_first();
            let Some(client) = self.jobs.get(&id).map(|job| job.client) else { continue };
            match timer {
                Timer::Answered => self.answered(now, id),
                Timer::Retry(layer) => self.request_layer(now, (client, layer)),
                Timer::Unpacked(chain) => self.workspace(client).finish_unpacking(chain),
            }
            self.proceed(now, client);
        }
        results.append(&mut self.results);
        self.find_deadline();
    }

    /// Replaces the effects of faults. Each names a server, or with `None` all registries but no
    /// mirror. The transfers of a server that is down are interrupted.
    pub fn set_troubles(
        &mut self,
        now: Time,
        troubles: &[(Option<Name>, Trouble, Cause)],
        results: &mut Vec<PullResult>,
    ) {
        self.wake(now, results);
        let mut broken = Vec::new();
        for (number, server) in self.servers.all.iter_mut().enumerate() {
            let plan = &server.plan;
            let hits = |name: &Option<Name>| name.as_ref().map_or(plan.mirror.is_none(), |name| *name == plan.name);
            server.troubles =
                troubles.iter().filter(|(name, ..)| hits(name)).map(|(_, trouble, cause)| (*trouble, *cause)).collect();
            if server.is_down() {
                broken.extend(self.transfers.of_server(ServerId(number)));
                let fills = self.fills.keys().filter(|(mirror, _)| mirror.0 == number);
                broken.extend(fills.map(|(mirror, layer)| (Client::Mirror(*mirror), *layer)));
            }
        }
        self.interrupt(now, broken);
        self.results.order_by_key(|result| result.job);
        results.append(&mut self.results);
        self.find_deadline();
    }

    /// Replaces the machines that a fault cuts off from all servers. Their transfers break off.
    pub fn cut_off(
        &mut self,
        now: Time,
        (fault, cause): (u32, Cause),
        machines: &[MachineId],
        results: &mut Vec<PullResult>,
    ) {
        self.wake(now, results);
        self.servers.cuts.retain(|(_, other), _| *other != fault);
        for client in machines.iter().copied().map(Client::Node) {
            self.servers.cuts.insert((client, fault), cause);
            self.interrupt(now, self.transfers.of_client(client));
        }
        results.append(&mut self.results);
        self.find_deadline();
    }

    /// Changes the bandwidth of a machine's interface from now on, in thousandths of the configured
    /// value.
    pub fn set_interface(&mut self, now: Time, machine: MachineId, share_milli: u64, results: &mut Vec<PullResult>) {
        self.wake(now, results);
        let bandwidth = u128::from(self.machines[machine.0 as usize].1) * u128::from(share_milli.min(1000)) / 1000;
        self.transfers.set_interface(Client::Node(machine), bandwidth as u64);
        self.find_deadline();
    }

    /// Drops the pulls of a machine that is gone, without results.
    pub fn abort(&mut self, now: Time, machine: MachineId) {
        self.transfers.advance(now);
        for id in self.jobs_of(Client::Node(machine)) {
            self.end(now, id, Some(RuntimeError::Engine));
        }
        self.results.clear();
        self.find_deadline();
    }

    /// Logs that the node could not store a pulled image.
    pub fn log_failure(&mut self, pull: &PullResult, error: RuntimeError) {
        self.log.transfers[pull.job.0].error = Some(error);
    }

    pub fn log_removals(&mut self, at: Time, machine: MachineId, removed: &ImagesRemoved) {
        let node = &self.machines[machine.0 as usize].0;
        let removal = |(image, freed)| ImageRemoval { at, node: node.clone(), image, freed };
        self.log.removals.extend(removed.images.iter().cloned().map(removal));
    }

    /// Returns the log of a run that ends now.
    pub fn take_log(&mut self, now: Time) -> ImageLog {
        let builds = self.catalog.pushes.iter().map(|push| push.build.clone());
        ImageLog {
            builds: builds.filter(|build| build.begun <= now).collect(),
            detailed: !(self.catalog.servers.is_empty() && self.catalog.tags.0.is_empty()),
            ..std::mem::take(&mut self.log)
        }
    }

    fn latency(&mut self, server: ServerId) -> Duration {
        self.servers.all[server.0].plan.latency.sample(&mut self.stream)
    }

    fn next_push(&self) -> Time {
        self.catalog.pushes.get(self.pushed).map_or(Time::NEVER, |push| push.at())
    }

    fn begin_push(&mut self, now: Time) {
        let push = &self.catalog.pushes[self.pushed];
        let (client, image) = (Client::Builder(push.builder), push.build.image.clone());
        self.transfers.set_interface(client, push.bandwidth);
        let job = Job {
            client,
            task: Task::Push(push.index.clone(), true),
            route: [self.servers.origin(&image)].into(),
            layers: None,
        };
        self.pushed += 1;
        self.begin(now, job, ImageTransfer { image, begun: now, ..ImageTransfer::default() });
    }

    fn begin(&mut self, now: Time, job: Job, entry: ImageTransfer) {
        let id = JobId(self.log.transfers.len());
        let server = self.servers.name(job.route[0], &entry.image);
        self.log.transfers.push(ImageTransfer { server, ..entry });
        self.workspaces.entry(job.client).or_default().jobs.push(id);
        self.jobs.insert(id, job);
        self.ask(now, id);
    }

    /// Begins the round trips to the job's server.
    fn ask(&mut self, now: Time, id: JobId) {
        let until = now + self.latency(self.jobs[&id].route[0]);
        self.timers.insert((until, id, Timer::Answered));
        self.deadline = self.deadline.min(until);
    }

    /// Turns to the job's next server. Returns false if there is none.
    fn fall_back(&mut self, id: JobId) -> bool {
        let Some(job) = self.jobs.get_mut(&id).filter(|job| job.route.len() > 1) else { return false };
        job.route.pop_front();
        let entry = &mut self.log.transfers[id.0];
        entry.server = self.servers.name(job.route[0], &entry.image);
        true
    }

    /// The round trips are over: the job learns which layers it has to transfer.
    fn answered(&mut self, now: Time, id: JobId) {
        let job = self.jobs.get_mut(&id).expect("the job is in progress");
        let entry = &mut self.log.transfers[id.0];
        let lacking: Result<Vec<_>, _> = match &mut job.task {
            Task::Pull(lookup, found) => self.servers.resolve(now, job.route[0], lookup).map(|manifest| {
                let unpacked = &self.workspaces[&job.client].unpacked;
                entry.layers = manifest.layers.len();
                found.insert(manifest).layers.iter().filter(|(chain, _)| !unpacked.contains(chain)).copied().collect()
            }),
            Task::Push(index, logged_in) => self.servers.all[job.route[0].0].admit(*logged_in).map(|()| {
                let layers = index.0.values().flat_map(|manifest| &manifest.layers);
                let place = |blob: &Blob| self.servers.whereabouts(&entry.image, blob.digest);
                entry.layers = layers.clone().count();
                entry.mounted = layers.clone().filter(|(_, blob)| place(blob) == Whereabouts::OtherRepository).count();
                layers.filter(|(_, blob)| place(blob) == Whereabouts::Nowhere).copied().collect()
            }),
        };
        match lacking {
            Ok(layers) => {
                entry.resolved = Some(now);
                entry.present = entry.layers - entry.mounted - layers.len();
                job.layers = Some(layers);
            }
            Err(_) if self.fall_back(id) => self.ask(now, id),
            Err(error) => self.end(now, id, Some(error)),
        }
    }

    fn end(&mut self, now: Time, id: JobId, error: Option<RuntimeError>) {
        let job = self.jobs.remove(&id).expect("a job ends once");
        self.release(job.client, id);
        let entry = &mut self.log.transfers[id.0];
        (entry.ended, entry.error) = (Some(now), error);
        entry.fault = error.and_then(|error| self.servers.blame(job.client, &entry.image, error)?.as_fact());
        match job.task {
            Task::Pull(Lookup { image, .. }, manifest) => {
                let Client::Node(machine) = job.client else { unreachable!("only nodes pull") };
                let result = error.map_or_else(|| Ok(manifest.expect("a complete pull has a manifest")), Err);
                self.results.push(PullResult { machine, image, result, job: id });
            }
            Task::Push(index, _) if error.is_none() => self.servers.tag(&entry.image, &index),
            Task::Push(..) => {}
        }
    }

    fn find_deadline(&mut self) {
        let timer = self.timers.first().map_or(Time::NEVER, |(at, ..)| *at);
        let transfer = self.transfers.share(|server| self.servers.all[server.0].bandwidth());
        self.deadline = timer.min(transfer).min(self.next_push());
    }
}
