//! The images of a node: pull policy, pull queue and back-off (k/k `pkg/kubelet/images`).

use std::collections::VecDeque;

use clustersim_base::{Cause, Name, Order, ReleaseRule, SortedMap, Time};
use clustersim_objects::image_reference::{host, is_same};
use clustersim_objects::node::NodeImage;
use clustersim_objects::pod::PullPolicy;
use clustersim_objects::{Container, Pod, Uid};
use clustersim_protocol::client::TokenBucket;
use clustersim_protocol::wire::container::PullFor;
use clustersim_protocol::wire::credentials::Login;

use super::backoff::{Backoff, first_sync_after, sync_retry};
use super::pod_worker::Waiting;
use super::{Config, Env};

/// A pull that a container is waiting for.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct PullRequest {
    pub pod: Uid,
    /// The container's index in [`clustersim_protocol::wire::container::ContainerId`].
    pub index: u16,
    pub image: Name,
    pub puller: PullFor,
    pub cause: Cause,
    pub queued: Time,
    /// When the container runtime was asked for the image.
    pub begun: Time,
}

/// The result of [`Images::ensure`].
#[derive(Debug, PartialEq)]
pub(super) enum Ensure {
    Present,
    /// The image will be pulled. The container waits.
    Queued,
    /// The container can't be created now. Contains the reason and the time of the next attempt.
    Held(Waiting, Time),
}

/// Maximum number of images in the node status.
const LISTED_MAX: usize = 50;

/// The images on a node, and the pulls in progress.
#[derive(Clone)]
pub(super) struct Images {
    /// Image sizes in bytes.
    present: SortedMap<Name, u64>,
    /// The logins with which images were pulled, or `None` for a pull without one. An image
    /// without an entry was preloaded, and any pod may use it.
    logins: SortedMap<Name, Vec<Option<Login>>>,
    queue: VecDeque<PullRequest>,
    active: Vec<PullRequest>,
    /// Per pod and image: the back-off, and when the last pull failed.
    backoffs: SortedMap<(Uid, Name), (Backoff, Time)>,
    /// registryPullQPS 5, burst 10. A pull above this rate fails.
    rate: TokenBucket,
}

/// The container's pull policy. The API's default is `Always` for the tag `latest` or no tag,
/// otherwise `IfNotPresent`.
fn policy(container: &Container) -> PullPolicy {
    container.image_pull_policy.unwrap_or_else(|| {
        let name = container.image.rsplit('/').next().unwrap_or_default();
        match name.split_once(':') {
            Some((_, tag)) if tag != "latest" => PullPolicy::IfNotPresent,
            _ if name.contains('@') => PullPolicy::IfNotPresent,
            _ => PullPolicy::Always,
        }
    })
}

impl Images {
    pub fn new() -> Images {
        Images {
            present: SortedMap::new(),
            logins: SortedMap::new(),
            queue: VecDeque::new(),
            active: Vec::new(),
            backoffs: SortedMap::new(),
            rate: TokenBucket::new(5_000, 10),
        }
    }

    /// Replaces the list of images on the node. Sizes are in bytes.
    pub fn set_present(&mut self, images: Vec<(Name, u64)>) {
        self.present = images.into_iter().collect();
    }

    /// The images for the node status, largest first.
    pub fn listed(&self) -> Vec<NodeImage> {
        let mut images: Vec<(&Name, &u64)> = self.present.iter().collect();
        images.order_by(|one, other| other.1.cmp(one.1).then(one.0.cmp(other.0)));
        images
            .into_iter()
            .take(LISTED_MAX)
            .map(|(name, size)| NodeImage { names: vec![name.clone()], size_bytes: *size })
            .collect()
    }

    /// Checks whether a container's image is present. Queues a pull if the policy asks for one.
    pub fn ensure(
        &mut self,
        uid: &Uid,
        pod: &Pod,
        index: u16,
        container: &Container,
        cause: Cause,
        env: &mut Env,
    ) -> Ensure {
        let image = &container.image;
        let present = self.present.contains_key(image) || self.present.keys().any(|name| is_same(name, image));
        match (policy(container), present && self.may_use(pod, image, env)) {
            (PullPolicy::IfNotPresent | PullPolicy::Never, true) => return Ensure::Present,
            (PullPolicy::Never, false) => {
                return Ensure::Held(Waiting::ErrImageNeverPull, sync_retry(env.now, env.stream));
            }
            _ => {}
        }
        if let Some((backoff, failed)) = self.backoffs.get(&(uid.clone(), image.clone())) {
            let until = backoff.until(*failed, env.config.image_pull_max_backoff);
            if until > env.now {
                return Ensure::Held(Waiting::ImagePullBackOff, first_sync_after(env.now, until, env.stream));
            }
        }
        let (puller, image, queued) = (PullFor::of(pod), image.clone(), env.now);
        self.queue.push_back(PullRequest { pod: uid.clone(), index, image, puller, cause, queued, begun: queued });
        Ensure::Queued
    }

    /// Whether a pod may use an image that is present, without asking the registry
    /// (`pullmanager`, MustAttemptImagePull).
    fn may_use(&self, pod: &Pod, image: &Name, env: &Env) -> bool {
        let Some(known) = self.logins.get(image) else { return true };
        let own = env.config.credentials.logins(env.now, &PullFor::of(pod), host(image));
        known.contains(&None) || own.into_iter().any(|login| known.contains(&Some(login)))
    }

    fn note_login(&mut self, puller: &PullFor, image: &Name, env: &Env) {
        let credentials = &env.config.credentials;
        if env.config.version.has(ReleaseRule::EnsureSecretPulledImages) && credentials.is_private(host(image)) {
            let login = credentials.logins(env.now, puller, host(image)).first().copied();
            let known = self.logins.entry(image.clone()).or_default();
            if !known.contains(&login) {
                known.push(login);
            }
        }
    }

    /// A real kubelet keeps the records of pulls on its disk. This one takes the image of a running
    /// container as pulled by its pod.
    pub fn adopt(&mut self, pod: &Pod, image: &Name, env: &Env) {
        if env.config.credentials.is_private(host(image)) {
            self.note_login(&PullFor::of(pod), image, env);
        }
    }

    fn is_busy(&self, config: &Config) -> bool {
        self.active.len() >= if config.serialize_image_pulls { 1 } else { config.max_parallel_image_pulls }
    }

    /// Whether a pull for this pod runs, or waits behind others that do.
    pub fn is_pulling(&self, pod: &Uid, config: &Config) -> bool {
        let waiting = self.queue.iter().filter(|_| self.is_busy(config));
        self.active.iter().chain(waiting).any(|request| request.pod == *pod)
    }

    /// Takes the next pull from the queue if it may start now. `Err` if it exceeds the rate limit.
    pub fn next(&mut self, now: Time, config: &Config) -> Option<Result<PullRequest, PullRequest>> {
        if self.is_busy(config) {
            return None;
        }
        let request = PullRequest { begun: now, ..self.queue.pop_front()? };
        if !self.rate.try_take(now) {
            return Some(Err(request));
        }
        self.active.push(request.clone());
        Some(Ok(request))
    }

    /// Handles the end of a pull. Returns the requests that waited for it. `size` is the image's
    /// size in bytes, or `None` if the pull failed.
    pub fn pulled(&mut self, image: &Name, size: Option<u64>) -> Vec<PullRequest> {
        if let Some(size) = size {
            self.present.insert(image.clone(), size);
        }
        let (done, active) = std::mem::take(&mut self.active).into_iter().partition(|request| request.image == *image);
        self.active = active;
        done
    }

    /// The image's size in bytes. 0 if it is not on the node.
    pub fn size(&self, image: &str) -> u64 {
        self.present.get(image).copied().unwrap_or(0)
    }

    pub fn remove(&mut self, image: &str) {
        self.present.remove(image);
        self.logins.remove(image);
    }

    pub fn is_present(&self, image: &str) -> bool {
        self.present.contains_key(image)
    }

    pub fn failed(&mut self, now: Time, pod: &Uid, image: &Name, config: &Config) {
        let (backoff, failed) = self.backoffs.entry((pod.clone(), image.clone())).or_default();
        backoff.next(now, now, config.image_pull_initial_backoff, config.image_pull_max_backoff);
        *failed = now;
    }

    pub fn succeeded(&mut self, request: &PullRequest, env: &Env) {
        self.backoffs.remove(&(request.pod.clone(), request.image.clone()));
        self.note_login(&request.puller, &request.image, env);
    }

    /// Drops the queued pulls and the back-off of a pod that is terminating.
    pub fn forget(&mut self, pod: &Uid) {
        self.queue.retain(|request| request.pod != *pod);
        self.backoffs.retain(|(other, _), _| other != pod);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_pull_policy_is_always_only_for_latest() {
        for (image, wanted) in [
            ("web", PullPolicy::Always),
            ("web:latest", PullPolicy::Always),
            ("web:1.2", PullPolicy::IfNotPresent),
            ("registry:5000/shop/web", PullPolicy::Always),
            ("registry:5000/shop/web:1.2", PullPolicy::IfNotPresent),
            ("web@sha256:0", PullPolicy::IfNotPresent),
        ] {
            assert_eq!(policy(&Container { image: image.into(), ..Container::default() }), wanted, "{image}");
        }
    }
}
