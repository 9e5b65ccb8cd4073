//! Specs that the API server accepts, but from which no container can start: an invalid image name,
//! a forbidden user, too little memory, or a volume without a driver.
//!
//! The minimum memory limit of 6 MiB is that of Docker Engine. An imported cluster lowers it if it
//! has a ready pod with a limit between 1 and 6 MiB.

use clustersim_base::Name;
use clustersim_objects::{Quantity, image_reference};
use clustersim_protocol::wire::container::Exit;
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::{Hindrance, ObjectEvent};

use super::Env;
use super::backoff::sync_retry;
use super::pod_manager::Shared;
use super::pod_worker::{PodWorker, State, Waiting};

/// Exit code of a container whose process could not be started (reason `StartError`).
pub(super) const START_ERROR_CODE: i32 = 128;

/// The volume of a ServiceAccount has three files, and each needs a page of memory.
const TWO_PAGES: i64 = 8 << 10;

/// What containerd reports if runc exceeds the memory limit while it sets up a container.
const INIT_KILLED: &str = "failed to create containerd task: failed to create shim task: OCI runtime create failed: \
                           runc create failed: unable to start container process: container init was OOM-killed \
                           (memory limit too low?): unknown";

impl PodWorker {
    /// Records what hinders a container, or the whole pod without an `index`.
    pub(super) fn record_hindrance(&mut self, index: Option<u16>, by: Hindrance, env: &mut Env) {
        let container = index.map_or_else(Name::default, |index| self.spec(index).0.name.clone());
        self.record_fact(What::Hindered { container, by }, env);
    }

    /// The same, but only once for each attempt of the container, however often it is tried.
    pub(super) fn record_hindrance_once(&mut self, index: Option<u16>, by: Hindrance, env: &mut Env) {
        let flag = match index {
            Some(index) => &mut self.record(index).is_hindered,
            None => &mut self.is_hindered,
        };
        if !std::mem::replace(flag, true) {
            self.record_hindrance(index, by, env);
        }
    }

    /// Holds a pod that has a `gitRepo` volume (`volume/git_repo/git_repo.go`, NewMounter). Returns
    /// whether it did.
    pub(super) fn fails_for_git_repo(&mut self, env: &mut Env) -> bool {
        let Some(volume) = self.pod().spec.git_repo_volume().map(|volume| volume.name.clone()) else { return false };
        let message = format!(
            "MountVolume.NewMounter initialization failed for volume \"{volume}\" : git-repo volume plugin has been disabled"
        );
        env.event(ObjectEvent::warning(&self.stored, "FailedMount", message));
        self.record_hindrance_once(None, Hindrance::GitRepoVolume { volume }, env);
        self.retry_at = sync_retry(env.now, env.stream);
        true
    }

    /// Fails the creation of the sandbox if the pod's memory limit is too low. Returns whether it
    /// did.
    pub(super) fn fails_for_pod_memory(&mut self, env: &mut Env) -> bool {
        let spec = &self.pod().spec;
        // The sum is expensive, and it is at least the limit of each container.
        if spec.resources.is_none() && spec.containers.iter().any(|it| too_low(it.memory_limit(), env).is_none()) {
            return false;
        }
        let Some(hindrance) = too_low(spec.pod_memory_limit(), env) else { return false };
        // The volume with the token is in memory, and is no larger than the pod's limit.
        if spec.mounts_token() && spec.pod_memory_limit().is_some_and(|limit| limit.value() <= TWO_PAGES) {
            let message = "MountVolume.SetUp failed for volume \"kube-api-access\" : no space left on device";
            env.event(ObjectEvent::warning(&self.stored, "FailedMount", message));
        } else {
            let message = format!("Failed to create pod sandbox: rpc error: code = Unknown desc = {INIT_KILLED}");
            env.event(ObjectEvent::warning(&self.stored, "FailedCreatePodSandBox", message));
        }
        self.record_hindrance_once(None, hindrance, env);
        self.retry_at = sync_retry(env.now, env.stream);
        true
    }

    /// Holds a container whose image has an invalid name (`images/image_manager.go`,
    /// EnsureImageExists). Returns whether it did.
    pub(super) fn fails_for_image_name(&mut self, index: u16, env: &mut Env) -> bool {
        let image = &self.spec(index).0.image;
        let Err(error) = image_reference::check(image) else { return false };
        let hindrance = Hindrance::InvalidImageName { image: image.clone(), error: error.into() };
        let message = self.waiting_message(index, Waiting::InvalidImageName);
        self.container_event(index, true, "InspectFailed", message, env);
        self.container_event(index, true, "Failed", "Error: InvalidImageName", env);
        self.record_hindrance_once(Some(index), hindrance, env);
        self.hold(index, Waiting::InvalidImageName, sync_retry(env.now, env.stream));
        true
    }

    /// Holds a container that would run as root against its policy
    /// (`kuberuntime/security_context_others.go`, verifyRunAsNonRoot). Returns whether it did.
    pub(super) fn fails_for_user(&mut self, index: u16, env: &mut Env) -> bool {
        if !self.pod().spec.breaks_non_root_policy(self.spec(index).0) {
            return false;
        }
        let message = self.waiting_message(index, Waiting::CreateContainerConfigError);
        self.container_event(index, true, "Failed", format!("Error: {message}"), env);
        self.record_hindrance_once(Some(index), Hindrance::RunsAsRoot, env);
        self.hold(index, Waiting::CreateContainerConfigError, sync_retry(env.now, env.stream));
        true
    }

    /// Fails the start of a created container whose own memory limit is too low. Returns whether
    /// it did.
    pub(super) fn fails_for_memory(&mut self, index: u16, shared: &Shared, env: &mut Env) -> bool {
        let Some(hindrance) = too_low(self.spec(index).0.memory_limit(), env) else { return false };
        self.container_event(index, true, "Failed", format!("Error: {INIT_KILLED}"), env);
        self.record_hindrance(Some(index), hindrance, env);
        self.start_failed(index, shared, env);
        true
    }

    /// A container whose process could not start counts as exited, so its restart policy applies.
    pub(super) fn start_failed(&mut self, index: u16, shared: &Shared, env: &mut Env) {
        self.record(index).state = State::Running;
        let exit = Exit { code: START_ERROR_CODE, oom_killed: false, at: env.now };
        self.exited(&self.id(index), exit, shared, env);
        self.hold(index, Waiting::RunContainerError, sync_retry(env.now, env.stream));
    }

    /// The `message` of a container that waits because of its spec. Empty for other reasons.
    pub(super) fn waiting_message(&self, index: u16, waiting: Waiting) -> String {
        let (pod, container) = (self.pod(), self.spec(index).0);
        let (meta, image) = (&pod.meta, &container.image);
        if waiting == Waiting::InvalidImageName {
            let error = image_reference::check(image).err().unwrap_or_default();
            format!("Failed to apply default image tag \"{image}\": couldn't parse image name \"{image}\": {error}")
        } else if waiting == Waiting::ErrImageNeverPull {
            format!("Container image \"{image}\" is not present with pull policy of Never")
        } else if waiting == Waiting::CreateContainerConfigError && pod.spec.breaks_non_root_policy(container) {
            format!(
                "container's runAsUser breaks non-root policy (pod: \"{}_{}({})\", container: {})",
                meta.name, meta.namespace, meta.uid, container.name
            )
        } else if waiting == Waiting::CreateContainerConfigError {
            self.extras.as_ref().and_then(|extras| extras.errors.get(&index)).cloned().unwrap_or_default()
        } else {
            String::new()
        }
    }
}

fn too_low(limit: Option<Quantity>, env: &Env) -> Option<Hindrance> {
    let limit = limit.filter(|limit| limit.value() < env.config.least_memory_limit)?;
    Some(Hindrance::MemoryLimitTooLow { limit: limit.to_string().into() })
}
