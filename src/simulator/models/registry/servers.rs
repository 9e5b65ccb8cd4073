//! How registries and mirrors answer a request for a manifest: outages, logins, tags, platforms
//! and rate limits.

use std::collections::VecDeque;
use std::sync::Arc;

use clustersim_base::{Cause, Digest, Name, SortedMap, SortedSet, Time};
use clustersim_objects::image_reference::{canonical, host, is_private, is_same, repository};
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::container::RuntimeError;

use super::{Client, ServerId};
use crate::models::image_manifest::{ChainId, ImageIndex, Manifest};
use crate::models::images::{ImageCatalog, ServerPlan, Tags};

/// The effect of a fault on a server.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Trouble {
    Down,
    /// The bandwidth in bytes per second.
    Slow(u64),
    /// The server rejects all clients.
    Unauthorized,
}

/// A registry or a mirror.
#[derive(Clone)]
pub(super) struct Server {
    pub plan: ServerPlan,
    pub troubles: Vec<(Trouble, Cause)>,
    /// The times of the pulls that count towards each quota.
    counted: SortedMap<Quota, VecDeque<Time>>,
    /// The images that a mirror knows.
    cached: Tags,
    /// The layers that a mirror has.
    pub blobs: SortedSet<Digest>,
}

/// The pulls that a rate limit counts together.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Quota {
    Account,
    SharedAddress,
    OwnAddress(Client),
}

/// A request for the manifest of an image.
#[derive(Clone)]
pub(super) struct Lookup {
    pub client: Client,
    pub image: Name,
    pub platform: Name,
    pub logged_in: bool,
    /// The image that the client has under this name. Confirming it is free of the rate limit.
    pub local: Option<ChainId>,
}

impl Server {
    pub fn is_down(&self) -> bool {
        self.cause_of(Trouble::Down).is_some()
    }

    fn cause_of(&self, wanted: Trouble) -> Option<Cause> {
        self.troubles.iter().find(|(trouble, _)| *trouble == wanted).map(|(_, cause)| *cause)
    }

    pub fn bandwidth(&self) -> u64 {
        let limits = self.troubles.iter().filter_map(|(trouble, _)| match trouble {
            Trouble::Slow(bandwidth) => Some(*bandwidth),
            Trouble::Down | Trouble::Unauthorized => None,
        });
        limits.fold(self.plan.bandwidth, u64::min)
    }

    pub fn admit(&self, logged_in: bool) -> Result<(), RuntimeError> {
        if self.is_down() {
            Err(RuntimeError::RegistryUnavailable)
        } else if self.cause_of(Trouble::Unauthorized).is_some() || (self.plan.private && !logged_in) {
            Err(RuntimeError::Unauthorized)
        } else {
            Ok(())
        }
    }

    /// Counts a pull in a sliding window. Rejected pulls don't count.
    fn count(&mut self, now: Time, lookup: &Lookup) -> Result<(), RuntimeError> {
        let Some(limit) = &self.plan.rate_limit else { return Ok(()) };
        let (quota, most) = match limit.authenticated_pulls.filter(|_| lookup.logged_in) {
            Some(most) => (Quota::Account, most),
            None if limit.per_node => (Quota::OwnAddress(lookup.client), limit.pulls),
            None => (Quota::SharedAddress, limit.pulls),
        };
        let times = self.counted.entry(quota).or_default();
        while times.pop_front_if(|at| now.since(*at) >= limit.window).is_some() {}
        if times.len() as u64 >= most {
            return Err(RuntimeError::TooManyRequests);
        }
        times.push_back(now);
        Ok(())
    }
}

/// All registries and mirrors, and their content.
#[derive(Clone)]
pub(super) struct Servers {
    catalog: Arc<ImageCatalog>,
    /// The servers of the catalog, and last the registry of all other hosts.
    pub all: Vec<Server>,
    /// The clients that reach no server, each with the number of a fault.
    pub cuts: SortedMap<(Client, u32), Cause>,
    pub tags: Tags,
    /// The repositories and tags that exist only after a push.
    pub own: SortedSet<String>,
    /// The same holds for all images of registries that cannot be public.
    pub owns_private: bool,
    /// The images that faults have removed, by the number of the fault.
    pub removed: SortedMap<u32, (Name, Cause)>,
    /// The repositories that have each layer.
    pub repositories: SortedMap<Digest, SortedSet<String>>,
}

/// Where a registry has a layer that is to be pushed.
#[derive(PartialEq)]
pub(super) enum Whereabouts {
    SameRepository,
    OtherRepository,
    Nowhere,
}

impl Servers {
    pub fn new(catalog: &Arc<ImageCatalog>) -> Servers {
        let server = |plan: ServerPlan| {
            let (mut cached, mut blobs) = (Tags::default(), SortedSet::new());
            for image in plan.mirror.iter().flat_map(|mirror| &mirror.images) {
                let index = catalog.index(image);
                blobs.extend(index.blobs().map(|blob| blob.digest));
                cached.set(image, index);
            }
            Server { plan, troubles: Vec::new(), counted: SortedMap::new(), cached, blobs }
        };
        let all = catalog.servers.iter().cloned().chain([catalog.default_server()]).map(server).collect();
        let mut servers = Servers {
            own: SortedSet::new(),
            owns_private: false,
            catalog: catalog.clone(),
            all,
            cuts: SortedMap::new(),
            tags: catalog.tags.clone(),
            removed: SortedMap::new(),
            repositories: SortedMap::new(),
        };
        for image in catalog.tags.0.keys().chain(&catalog.bases) {
            catalog.index(image).blobs().for_each(|blob| servers.store(image, blob.digest));
        }
        servers
    }

    /// The fault that cuts a client off, if any.
    pub fn cut(&self, client: Client) -> Option<Cause> {
        self.cuts.range((client, 0)..=(client, u32::MAX)).next().map(|(_, cause)| *cause)
    }

    /// The fault behind an error that a client gets now, if any.
    pub fn blame(&self, client: Client, image: &str, error: RuntimeError) -> Option<Cause> {
        let origin = &self.all[self.origin(image).0];
        match error {
            RuntimeError::RegistryUnavailable => self.cut(client).or(origin.cause_of(Trouble::Down)),
            RuntimeError::Unauthorized => origin.cause_of(Trouble::Unauthorized),
            RuntimeError::ImageNotFound => self.removal(image),
            RuntimeError::Engine
            | RuntimeError::TooManyRequests
            | RuntimeError::NoPlatform
            | RuntimeError::NoProgram
            | RuntimeError::ImageOfRoot
            | RuntimeError::ImageOfNamedUser
            | RuntimeError::NoAddress
            | RuntimeError::NoNetworkAgent
            | RuntimeError::MountFailed
            | RuntimeError::MountHangs
            | RuntimeError::NoSpace => None,
        }
    }

    pub fn removal(&self, image: &str) -> Option<Cause> {
        self.removed.values().find(|(removed, _)| is_same(removed, image)).map(|(_, cause)| *cause)
    }

    /// The registry that an image's name points to.
    pub fn origin(&self, image: &str) -> ServerId {
        let own = self.all.iter().position(|server| server.plan.mirror.is_none() && server.plan.name == host(image));
        ServerId(own.unwrap_or(self.all.len() - 1))
    }

    /// Lets a new machine use the mirrors of its zone.
    pub fn add_machine(&mut self, machine: MachineId, zone: &Name) {
        for mirror in self.all.iter_mut().filter_map(|server| server.plan.mirror.as_mut()) {
            mirror.machines.extend((mirror.zones.is_empty() || mirror.zones.contains(zone)).then_some(machine));
        }
    }

    /// The servers that a machine asks for an image, in order: its mirrors, then the registry.
    pub fn route(&self, machine: MachineId, image: &str) -> VecDeque<ServerId> {
        let serves = |server: &Server| {
            let mirror = server.plan.mirror.as_ref();
            mirror.is_some_and(|mirror| mirror.of == host(image) && mirror.machines.contains(&machine))
        };
        let mirrors = (0..self.all.len()).filter(|at| serves(&self.all[*at])).map(ServerId);
        mirrors.chain([self.origin(image)]).collect()
    }

    /// The name of a server in reports.
    pub fn name(&self, id: ServerId, image: &str) -> Name {
        let plan = &self.all[id.0].plan;
        if plan.mirror.is_some() { plan.name.clone() } else { Name::new(host(image)) }
    }

    /// The manifest that a name points to in its registry.
    pub fn current(&self, lookup: &Lookup) -> Result<Arc<Manifest>, RuntimeError> {
        match self.tags.find(&lookup.image) {
            _ if self.removal(&lookup.image).is_some() => Err(RuntimeError::ImageNotFound),
            Some(index) if index.0.is_empty() => Err(RuntimeError::ImageNotFound),
            Some(index) => index.manifest(&lookup.platform).ok_or(RuntimeError::NoPlatform),
            None if lookup.local.is_none() && self.catalog.is_missing(&lookup.image) => {
                Err(RuntimeError::ImageNotFound)
            }
            None if self.awaits_push(&lookup.image) => Err(RuntimeError::ImageNotFound),
            None => Ok(Manifest::opaque(&lookup.image, self.catalog.size(&lookup.image))),
        }
    }

    pub fn resolve(&mut self, now: Time, id: ServerId, lookup: &Lookup) -> Result<Arc<Manifest>, RuntimeError> {
        if self.cut(lookup.client).is_some() {
            return Err(RuntimeError::RegistryUnavailable);
        }
        let server = &self.all[id.0];
        server.admit(lookup.logged_in)?;
        let Some(mirror) = &server.plan.mirror else {
            let manifest = self.current(lookup)?;
            if lookup.local != Some(manifest.id()) {
                self.all[id.0].count(now, lookup)?;
            }
            return Ok(manifest);
        };
        let cached = server.cached.find(&lookup.image).and_then(|index| index.manifest(&lookup.platform));
        if !mirror.pull_through {
            return cached.ok_or(RuntimeError::ImageNotFound);
        }
        // A cache checks the tag with the registry, and serves its own copy if that fails.
        let local = cached.as_ref().map(|manifest| manifest.id());
        let upstream = Lookup { client: Client::Mirror(id), local, ..lookup.clone() };
        let manifest = self.resolve(now, self.origin(&lookup.image), &upstream).or_else(|error| cached.ok_or(error))?;
        let index = self.all[id.0].cached.0.entry(canonical(&lookup.image).into()).or_default();
        index.0.insert(lookup.platform.clone(), manifest.clone());
        Ok(manifest)
    }

    pub fn whereabouts(&self, image: &str, layer: Digest) -> Whereabouts {
        match self.repositories.get(&layer) {
            Some(all) if all.contains(&repository(image)) => Whereabouts::SameRepository,
            Some(all) if all.iter().any(|other| host(other) == host(image)) => Whereabouts::OtherRepository,
            Some(_) | None => Whereabouts::Nowhere,
        }
    }

    /// Adds a layer to the repository of an image.
    pub fn store(&mut self, image: &str, layer: Digest) {
        self.repositories.entry(layer).or_default().insert(repository(image));
    }

    pub fn awaits_push(&self, image: &str) -> bool {
        let is_own =
            !self.own.is_empty() && [canonical(image), repository(image)].iter().any(|name| self.own.contains(name));
        (is_own || self.owns_private && is_private(image)) && !self.catalog.describes(image)
    }

    /// Points a tag to a pushed image.
    pub fn tag(&mut self, image: &str, index: &ImageIndex) {
        index.blobs().for_each(|blob| self.store(image, blob.digest));
        self.tags.set(image, index.clone());
    }
}
