//! Moves the layers of pulls and pushes: limits of concurrency, caches, retries and unpacking. The
//! jobs of one client share each transfer. If a job fails, the others take over its layers.

use clustersim_base::{Digest, Duration, SortedMap, SortedSet, Time};
use clustersim_protocol::wire::container::RuntimeError;

use super::bandwidth::TransferId;
use super::{Client, JobId, Registry, ServerId, Task, Timer};
use crate::models::image_manifest::{Blob, ChainId};
use crate::models::presets::{LAYER_RETRY_DELAY, UPLOAD_ATTEMPTS};

/// The layers that a client works on. It exists as long as the client has jobs.
#[derive(Clone, Default)]
pub(super) struct Workspace {
    pub jobs: Vec<JobId>,
    moving: SortedMap<Digest, Moving>,
    moved: SortedSet<Digest>,
    unpacking: SortedMap<ChainId, JobId>,
    pub unpacked: SortedSet<ChainId>,
}

/// A layer that is being transferred, or waits for a cache or for its next attempt.
#[derive(Clone)]
struct Moving {
    job: JobId,
    server: ServerId,
    size: u64,
    /// The bytes that the next attempt has to transfer.
    left: u64,
    failures: u64,
}

impl Workspace {
    pub fn finish_unpacking(&mut self, chain: ChainId) {
        self.unpacking.remove(&chain);
        self.unpacked.insert(chain);
    }
}

impl Registry {
    pub(super) fn workspace(&mut self, client: Client) -> &mut Workspace {
        self.workspaces.get_mut(&client).expect("a client with a job has a workspace")
    }

    pub(super) fn jobs_of(&self, client: Client) -> Vec<JobId> {
        self.workspaces.get(&client).map(|workspace| workspace.jobs.clone()).unwrap_or_default()
    }

    /// Begins whatever the client's jobs can begin, and ends the jobs that are complete.
    pub(super) fn proceed(&mut self, now: Time, client: Client) {
        for id in self.jobs_of(client) {
            while let Some(blob) = self.next_layer(id) {
                let server = self.jobs[&id].route[0];
                let moving = Moving { job: id, server, size: blob.size, left: blob.size, failures: 0 };
                self.workspace(client).moving.insert(blob.digest, moving);
                self.request_layer(now, (client, blob.digest));
            }
            if !self.jobs.contains_key(&id) {
                // The job has failed, and earlier ones may have relied on its layers.
                return self.proceed(now, client);
            }
            self.unpack_or_end(now, id);
        }
    }

    /// The layer whose transfer the job may begin now.
    fn next_layer(&self, id: JobId) -> Option<Blob> {
        let job = self.jobs.get(&id)?;
        let Workspace { moving, moved, .. } = &self.workspaces[&job.client];
        let (most, is_shared) = match job.task {
            Task::Pull(..) => (self.catalog.concurrent_downloads, self.catalog.downloads_per_node),
            Task::Push(..) => (self.catalog.concurrent_uploads, true),
        };
        let has_room = (moving.values().filter(|layer| is_shared || layer.job == id).count() as u64) < most;
        let mut blobs = job.layers.as_ref().filter(|_| has_room)?.iter().map(|(_, blob)| *blob);
        blobs.find(|blob| !moved.contains(&blob.digest) && !moving.contains_key(&blob.digest))
    }

    fn unpack_or_end(&mut self, now: Time, id: JobId) {
        let job = &self.jobs[&id];
        let (Some(layers), Some(workspace)) = (&job.layers, self.workspaces.get_mut(&job.client)) else { return };
        let has_all = layers.iter().all(|(_, blob)| workspace.moved.contains(&blob.digest));
        if has_all {
            self.log.transfers[id.0].transferred.get_or_insert(now);
        }
        let packed = match job.task {
            Task::Pull(..) => layers.iter().find(|(chain, _)| !workspace.unpacked.contains(chain)),
            Task::Push(..) => None,
        };
        match packed {
            None if has_all => self.end(now, id, None),
            Some((chain, blob)) if workspace.moved.contains(&blob.digest) => {
                if !workspace.unpacking.contains_key(chain) {
                    workspace.unpacking.insert(*chain, id);
                    let takes = Duration::from_secs(1).scale(blob.unpacked, self.catalog.unpack_rate.max(1));
                    self.timers.insert((now + takes, id, Timer::Unpacked(*chain)));
                }
            }
            Some(_) | None => {}
        }
    }

    /// Begins an attempt to transfer a layer. A cache that lacks the layer fetches it first.
    pub(super) fn request_layer(&mut self, now: Time, (client, layer): TransferId) {
        let Some(moving) = self.workspaces.get_mut(&client).and_then(|it| it.moving.get_mut(&layer)) else { return };
        moving.server = self.jobs[&moving.job].route[0];
        let server = &self.servers.all[moving.server.0];
        let origin = self.servers.origin(&self.log.transfers[moving.job.0].image);
        let lacks = server.plan.mirror.as_ref().filter(|_| !server.blobs.contains(&layer));
        let is_away = server.is_down() || self.servers.cut(client).is_some();
        if is_away || lacks.is_some_and(|it| !it.pull_through || self.servers.all[origin.0].is_down()) {
            self.layer_failed(now, (client, layer), None);
        } else if lacks.is_some() {
            let waiting = self.fills.entry((moving.server, layer)).or_insert_with(|| {
                self.transfers.begin((Client::Mirror(moving.server), layer), origin, moving.size);
                SortedSet::new()
            });
            waiting.insert(client);
        } else {
            self.transfers.begin((client, layer), moving.server, moving.left);
        }
    }

    pub(super) fn transferred(&mut self, now: Time, (client, layer): TransferId) {
        // The job may have failed at this instant because of another layer.
        match self.transfers.end((client, layer)) {
            None => {}
            Some(_) if let Client::Mirror(mirror) = client => {
                self.servers.all[mirror.0].blobs.insert(layer);
                while let Some(waiting) = self.fills.get_mut(&(mirror, layer)).and_then(SortedSet::pop_first) {
                    self.request_layer(now, (waiting, layer));
                    self.proceed(now, waiting);
                }
                self.fills.remove(&(mirror, layer));
            }
            Some(_) => {
                let workspace = self.workspace(client);
                let moving = workspace.moving.remove(&layer).expect("every transfer belongs to a job");
                workspace.moved.insert(layer);
                let entry = &mut self.log.transfers[moving.job.0];
                entry.bytes = entry.bytes.saturating_add(moving.size);
                if let Client::Builder(_) = client {
                    self.servers.store(&entry.image, layer);
                }
                self.proceed(now, client);
            }
        }
    }

    /// Breaks off transfers whose server went down or out of reach.
    pub(super) fn interrupt(&mut self, now: Time, broken: Vec<TransferId>) {
        let mut failed = Vec::new();
        for (client, layer) in broken {
            let left = self.transfers.end((client, layer));
            match client {
                // A download resumes with a range request. An upload begins again.
                Client::Node(_) => failed.push(((client, layer), left)),
                Client::Builder(_) => failed.push(((client, layer), None)),
                Client::Mirror(mirror) => {
                    let waiting = self.fills.remove(&(mirror, layer)).unwrap_or_default();
                    failed.extend(waiting.into_iter().map(|client| ((client, layer), None)));
                }
            }
        }
        failed.iter().for_each(|(id, left)| self.layer_failed(now, *id, *left));
        failed.iter().for_each(|((client, _), _)| self.proceed(now, *client));
    }

    /// Tries the next server, or the same one later, or ends the job.
    fn layer_failed(&mut self, now: Time, (client, layer): TransferId, left: Option<u64>) {
        let Some(moving) = self.workspaces.get_mut(&client).and_then(|it| it.moving.get_mut(&layer)) else { return };
        moving.left = left.unwrap_or(moving.left);
        let (id, job) = (moving.job, &self.jobs[&moving.job]);
        if job.route.back() != Some(&moving.server) {
            if job.route[0] == moving.server {
                self.fall_back(id);
            }
            return self.request_layer(now, (client, layer));
        }
        moving.failures += 1;
        let attempts = match job.task {
            Task::Pull(..) => self.catalog.download_attempts,
            Task::Push(..) => UPLOAD_ATTEMPTS,
        };
        if moving.failures >= attempts {
            return self.end(now, id, Some(RuntimeError::RegistryUnavailable));
        }
        self.log.transfers[id.0].retries += 1;
        self.timers.insert((now + LAYER_RETRY_DELAY * moving.failures, id, Timer::Retry(layer)));
    }

    /// Drops the unfinished work of a job that has ended.
    pub(super) fn release(&mut self, client: Client, id: JobId) {
        let workspace = self.workspace(client);
        workspace.jobs.retain(|other| *other != id);
        workspace.unpacking.retain(|_, job| *job != id);
        let dropped = workspace.moving.remove_where(|moving| moving.job == id);
        if workspace.jobs.is_empty() {
            self.workspaces.remove(&client);
        }
        for (layer, moving) in dropped {
            self.transfers.end((client, layer));
            if let Some(waiting) = self.fills.get_mut(&(moving.server, layer)) {
                waiting.remove(&client);
            }
        }
    }
}
