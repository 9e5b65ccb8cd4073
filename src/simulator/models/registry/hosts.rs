//! The pulls and pushes of Docker hosts, which begin when a command asks for them.

use std::sync::Arc;

use clustersim_base::SortedSet;
use clustersim_base::{Digest, Name, Time};
use clustersim_objects::image_reference::{canonical, host, repository};
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::container::RuntimeError;

use super::log::ImageTransfer;
use super::servers::Lookup;
use super::{Client, Job, JobId, Registry, Task};
use crate::models::image_manifest::{ImageIndex, Manifest};

/// A host's request to pull or push an image.
pub struct HostRequest {
    pub machine: MachineId,
    pub image: Name,
    pub logged_in: bool,
}

impl Registry {
    /// Begins a pull. `present` has the images of the host, and `earlier` the one that it pulled
    /// under this name before. The registry must have been woken at `now`.
    pub fn pull_to_host(
        &mut self,
        now: Time,
        HostRequest { machine, image, logged_in }: HostRequest,
        platform: Name,
        (present, earlier): (&[Arc<Manifest>], Option<Arc<Manifest>>),
    ) -> JobId {
        let client = Client::Node(machine);
        let (route, local) = (self.servers.route(machine, &image), earlier.map(|manifest| manifest.id()));
        let chains = present.iter().flat_map(|manifest| &manifest.layers).map(|(chain, _)| *chain);
        self.workspaces.entry(client).or_default().unpacked.extend(chains);
        let node = Some(self.machines[machine.0 as usize].0.clone());
        let entry = ImageTransfer { image: image.clone(), node, begun: now, ..ImageTransfer::default() };
        let task = Task::Pull(Lookup { client, image, platform, logged_in, local }, None);
        self.begin(now, Job { client, task, route, layers: None }, entry);
        JobId(self.log.transfers.len() - 1)
    }

    /// Begins a push. The registry must have been woken at `now`.
    pub fn push_from_host(&mut self, now: Time, request: HostRequest, index: ImageIndex) -> JobId {
        let HostRequest { machine: MachineId(number), image, logged_in } = request;
        let client = Client::Builder(number as usize);
        self.transfers.set_interface(client, self.machines[number as usize].1);
        let route = [self.servers.origin(&image)].into();
        let job = Job { client, task: Task::Push(index, logged_in), route, layers: None };
        self.begin(now, job, ImageTransfer { image, begun: now, ..ImageTransfer::default() });
        JobId(self.log.transfers.len() - 1)
    }

    /// Drops the pulls and pushes of a host whose engine has ended.
    pub fn abort_host(&mut self, now: Time, machine: MachineId) {
        self.transfers.advance(now);
        for id in self.jobs_of(Client::Builder(machine.0 as usize)) {
            self.end(now, id, Some(RuntimeError::Engine));
        }
        self.abort(now, machine);
    }

    pub fn transfer(&self, id: JobId) -> &ImageTransfer {
        &self.log.transfers[id.0]
    }

    /// Gives an image a further name.
    pub fn add_name(&mut self, name: &str, index: &ImageIndex) {
        self.servers.tag(name, index);
    }

    /// Sets the repositories and tags that exist only after a push. Their number only grows.
    pub fn await_pushes(&mut self, own: &SortedSet<String>, owns_private: bool) {
        self.servers.owns_private = owns_private;
        if self.servers.own.len() < own.len() {
            self.servers.own.clone_from(own);
        }
    }

    /// Makes pulls of a name fail, unless it has been pushed or described.
    pub fn require_push(&mut self, name: &str) {
        if !self.catalog.describes(name) || name.contains('@') {
            self.servers.tags.0.entry(canonical(name).into()).or_default();
        }
    }

    /// Whether an image has been pushed to the repository of this name, or is described there.
    pub fn has_repository(&self, name: &str) -> bool {
        let tags = self.servers.tags.0.iter().filter(|(_, index)| !index.0.is_empty()).map(|(tag, _)| tag);
        tags.chain(self.catalog.sizes.keys()).any(|tag| repository(tag) == repository(name))
    }

    /// The repository in the registry of this name that has a layer, preferably its own.
    pub fn repository_with(&self, name: &str, layer: Digest) -> Option<String> {
        let all = self.servers.repositories.get(&layer)?;
        all.iter()
            .find(|other| **other == repository(name))
            .or_else(|| all.iter().find(|other| host(other) == host(name)))
            .cloned()
    }
}
