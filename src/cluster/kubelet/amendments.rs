//! Changes of a running pod's spec: another image, other resources, and ephemeral containers (k/k
//! `kuberuntime_manager.go`, computePodActions; `pkg/kubelet/allocation`). Only kubelets with
//! [`Config::for_clients`](super::Config::for_clients) or
//! [`Config::expects_resizes`](super::Config::expects_resizes) follow them.
//!
//! Invariant: the worker's copy of the Pod has the resources that the node has granted.

use std::sync::Arc;

use clustersim_base::ReleaseRule;
use clustersim_base::{Duration, Name, SortedMap, SortedSet, Time};
use clustersim_objects::print::look::{Look, plain};
use clustersim_objects::{
    Condition, Conditions, Container, ContainerState, ContainerStatus, Object, Phase, Pod, PodSpec, PodStatus,
    Quantity, Stored,
};
use clustersim_protocol::wire::ObjectEvent;
use clustersim_protocol::wire::container::ContainerOp;
use serde_json::json;

use super::Env;
use super::admission::Admitted;
use super::backoff::Backoff;
use super::pod_manager::Shared;
use super::pod_worker::{ContainerRecord, Observed, Operation, PodWorker, Sandbox, Stage, State, pod_of};

/// How often a resize is tried again while the node has no room for it (our choice).
const RESIZE_RETRY: Duration = Duration::from_secs(10);
const DEFERRED: &str = "Deferred";

/// What a pod worker keeps only in a cluster with outside clients or resizes.
#[derive(Clone, Debug, Default)]
pub(super) struct Extras {
    /// The ConfigMaps and Secrets that have been read for the container that is being created.
    pub sources: Vec<Arc<Object>>,
    /// Why containers cannot be created.
    pub errors: SortedMap<u16, String>,
    /// The image of each container's last attempt.
    pub images: SortedMap<u16, Name>,
    /// The containers that are restarted for a new spec, whatever their restart policy is.
    pub outdated: SortedSet<u16>,
    pub ephemeral: Vec<Container>,
    /// The containers whose granted resources are not yet in effect.
    resizing: SortedMap<u16, Resizing>,
    /// The Pod with resources that the node has not granted, and the reason and the message.
    refused: Option<(Stored, &'static str, String)>,
}

#[derive(Clone, Debug)]
struct Resizing {
    /// The container with the resources that it still has.
    from: Container,
    /// Set once the container runtime has refused the new ones.
    retry_at: Option<Time>,
}

fn regular(spec: &PodSpec) -> impl Iterator<Item = &Container> {
    spec.init_containers.iter().chain(&spec.containers)
}

impl PodWorker {
    /// Prepares a new worker for changes. After a restart of the kubelet, the status of the Pod has
    /// the images and the resources with which its containers run.
    pub(super) fn expect_amendments(&mut self, is_first_kubelet: bool, now: Time) {
        self.add_ephemeral_containers(now);
        if is_first_kubelet || self.is_left_unhealthy() {
            return;
        }
        let (mut granted, extras) = (self.pod().clone(), self.extras.get_or_insert_default());
        let statuses = granted.status.init_container_statuses.iter().chain(&granted.status.container_statuses);
        granted.spec.update(|spec| {
            for ((index, status), own) in
                (0..).zip(statuses).zip(spec.init_containers.iter_mut().chain(&mut spec.containers))
            {
                if matches!(status.state, ContainerState::Running { .. }) {
                    extras.images.insert(index, status.image.clone());
                }
                let Some(shown) = status.rest.get("resources") else { continue };
                let amount = |(name, amount): (&str, _)| Some((Name::new(name), Quantity::parse(&plain(amount))?));
                let list = |field: &str| shown.pairs(field).into_iter().filter_map(amount).collect();
                (own.resources.limits, own.resources.requests) = (list("limits"), list("requests"));
            }
        });
        if granted.spec != pod_of(&self.stored.object).spec {
            extras.refused = Some((self.stored.clone(), DEFERRED, String::new()));
            self.stored.object = Arc::new(granted.into());
        }
    }

    /// Adds records for the ephemeral containers that have none.
    fn add_ephemeral_containers(&mut self, now: Time) {
        let (all, status) = (self.pod().spec.ephemeral_containers(), &pod_of(&self.stored.object).status);
        let extras = self.extras.get_or_insert_default();
        let record = |container: &Container| match status.of_container(&container.name) {
            Some(status) => ContainerRecord::from_status(&status.state, 0, now),
            None => ContainerRecord::new(),
        };
        let added = all.iter().skip(extras.ephemeral.len()).map(record);
        self.containers = std::mem::take(&mut self.containers).into_iter().chain(added).collect();
        extras.ephemeral = all;
    }

    /// The index of the first ephemeral container.
    pub(super) fn regular_count(&self) -> u16 {
        (self.containers.len() - self.extras.as_ref().map_or(0, |extras| extras.ephemeral.len())) as u16
    }

    pub(super) fn is_outdated(&self, index: u16) -> bool {
        self.extras.as_ref().is_some_and(|extras| extras.outdated.contains(&index))
    }

    /// Whether a container is outdated, or its successor has not been observed yet.
    pub(super) fn is_replaced(&self, index: u16) -> bool {
        let is_between = self.containers[usize::from(index)].observed == Observed::Restarting;
        self.is_outdated(index) || (self.extras.is_some() && is_between && !self.is_regular_init(index))
    }

    /// Takes the place of an assignment to `stored`.
    pub(super) fn amend(&mut self, stored: Stored, shared: &mut Shared, env: &mut Env) {
        let refused = self.extras.as_mut().and_then(|extras| extras.refused.take());
        if self.extras.is_none() || (refused.is_none() && pod_of(&stored.object).spec == self.pod().spec) {
            self.stored = stored;
            return;
        }
        let granted = self.grant(stored, shared, env);
        let old = std::mem::replace(&mut self.stored, granted);
        self.add_ephemeral_containers(env.now);
        for (index, old) in (0..).zip(regular(&pod_of(&old.object).spec)) {
            let (new, record) = (self.spec(index).0, &self.containers[usize::from(index)]);
            let has_begun = record.state == State::Running && !self.is_regular_init(index);
            if new.image != old.image || (has_begun && new.restarts_for_resize(old)) {
                self.cause = self.stored.because();
                // Back-offs are kept for each version of a container.
                self.record(index).backoff = Backoff::default();
                self.record(index).is_held = false;
                self.extras.get_or_insert_default().outdated.extend(has_begun.then_some(index));
            } else if has_begun && new.resources != old.resources {
                self.extras
                    .get_or_insert_default()
                    .resizing
                    .entry(index)
                    .or_insert_with(|| Resizing { from: old.clone(), retry_at: None });
                self.resize(index, env);
            }
        }
    }

    fn resize(&self, index: u16, env: &mut Env) {
        let to = Box::new(self.new_container(index, env.shape));
        env.out.container(ContainerOp::Resize { container: self.id(index), to });
    }

    pub(super) fn resized(&mut self, index: u16, success: bool, env: &mut Env) {
        let resizing = &mut self.extras.get_or_insert_default().resizing;
        if !success {
            if let Some(resize) = resizing.get_mut(&index) {
                resize.retry_at = Some(env.now + RESIZE_RETRY);
            }
        } else if resizing.remove(&index).is_some() && resizing.is_empty() {
            let of_one = |it: &Container| json!({ "name": it.name, "resources": it.resources });
            let all = json!({ "containers": Vec::from_iter(self.pod().spec.containers.iter().map(of_one)) });
            env.event(ObjectEvent::normal(&self.stored, "ResizeCompleted", format!("Pod resize completed: {all}")));
        }
    }

    /// Tries a lower memory limit again, since the container may use less by now.
    fn repeat_resize(&mut self, index: u16, env: &mut Env) {
        let resizing = &mut self.extras.get_or_insert_default().resizing;
        let Some(retry_at) = resizing.get_mut(&index).and_then(|resize| resize.retry_at.as_mut()) else { return };
        if *retry_at <= env.now {
            *retry_at = Time::NEVER;
            self.resize(index, env);
        } else {
            self.retry_at = self.retry_at.min(*retry_at);
        }
    }

    /// The new version of the Pod, but with the old resources if the node has no room for its own.
    fn grant(&mut self, mut stored: Stored, shared: &mut Shared, env: &Env) -> Stored {
        let (old, new) = (self.pod(), pod_of(&stored.object));
        let is_resized = regular(&old.spec).zip(regular(&new.spec)).any(|(old, new)| old.resources != new.resources);
        if !is_resized || !self.admitted || self.stage == Stage::Terminated {
            return stored;
        }
        shared.admitted.release(old);
        let lack = |admitted: &Admitted| admitted.missing(new, env.shape).into_iter().next().map(|(name, _)| name);
        let refusal = match (lack(&Admitted::default()), lack(&shared.admitted)) {
            (Some(resource), _) if !env.config.version.has(ReleaseRule::ResizeWithinNode) => {
                Some((Pod::INFEASIBLE, format!("Node didn't have enough capacity: {resource}")))
            }
            (_, Some(resource)) | (Some(resource), _) => {
                Some((DEFERRED, format!("Node didn't have enough resource: {resource}")))
            }
            (None, None) => None,
        };
        shared.admitted.add(if refusal.is_some() { old } else { new });
        let Some((reason, message)) = refusal else { return stored };
        let mut kept = new.clone();
        kept.spec.update(|spec| {
            let all = spec.init_containers.iter_mut().chain(&mut spec.containers);
            all.zip(regular(&old.spec)).for_each(|(new, old)| new.resources.clone_from(&old.resources));
        });
        self.extras.get_or_insert_default().refused = Some((stored.clone(), reason, message));
        stored.object = Arc::new(kept.into());
        stored
    }

    /// Repeats a resize that had to wait, and stops the containers whose spec has changed.
    pub(super) fn follow_amendments(&mut self, shared: &mut Shared, env: &mut Env) {
        let Some(extras) = self.extras.as_ref().filter(|_| self.stage == Stage::Sync) else { return };
        if let Some((wanted, DEFERRED, _)) = &extras.refused {
            self.amend(wanted.clone(), shared, env);
            // Without a sandbox, the timer belongs to its creation.
            if self.sandbox != Sandbox::None {
                self.retry_at = self.retry_at.min(env.now + RESIZE_RETRY);
            }
        }
        for index in 0..self.regular_count() {
            self.repeat_resize(index, env);
            let (container, record) = (self.spec(index).0, &self.containers[usize::from(index)]);
            let has_other_image = self.last_image(index).is_some_and(|image| *image != container.image);
            let is_due = self.is_outdated(index) || (has_other_image && !self.is_regular_init(index));
            // The sync that has started a container does not stop it again.
            let is_known_to_run = record.state == State::Running && record.observed == Observed::Running;
            let seems_to_run = is_known_to_run || self.has_unseen_exit(index);
            if is_due && seems_to_run && self.operation == Operation::None {
                let message = format!("Container {} definition changed, will be restarted", container.name);
                self.container_event(index, false, "Killing", message, env);
                self.extras.get_or_insert_default().outdated.insert(index);
                env.out.because(self.cause);
                if is_known_to_run {
                    self.kill(index, self.spec_grace(), env);
                }
            }
        }
    }

    /// Whether the container has exited by itself since the last relist. A sync then takes it for
    /// running, so a new image replaces it without a back-off.
    fn has_unseen_exit(&self, index: u16) -> bool {
        let record = &self.containers[usize::from(index)];
        let was_killed = self.is_outdated(index) || record.failed_probe.is_some();
        let awaits_relist = record.observed == Observed::Running && self.relist_at != Time::NEVER;
        record.state == State::Exited && awaits_relist && !was_killed
    }

    fn last_image(&self, index: u16) -> Option<&Name> {
        self.extras.as_ref()?.images.get(&index)
    }

    /// Adds what only outside clients read to a status that is complete otherwise.
    pub(super) fn complete_status(&self, status: &mut PodStatus, now: Time) {
        let Some(extras) = &self.extras else { return };
        let all = status.init_container_statuses.iter_mut().chain(&mut status.container_statuses);
        let (mut incomplete, mut unready) = (Vec::new(), Vec::new());
        for (index, own) in (0..).zip(all) {
            let ((container, is_init), record) = (self.spec(index), &self.containers[usize::from(index)]);
            if record.observed == Observed::Running {
                own.image = self.last_image(index).unwrap_or(&container.image).clone();
                own.image_id = own.image.clone();
            }
            if !container.resources.requests.is_empty() {
                own.set_resources(extras.resizing.get(&index).map_or(container, |resize| &resize.from));
            }
            let has_begun = if self.is_sidecar(index) { record.started } else { own.ready };
            incomplete.extend((is_init && !has_begun).then_some(container.name.as_str()));
            unready.extend((!own.ready && !self.is_regular_init(index)).then_some(container.name.as_str()));
        }
        for condition in status.conditions.iter_mut() {
            if let Some(reason) = final_reason(status.phase, &condition.kind) {
                condition.reason = reason.into();
            }
            let (state, names) = match &*condition.reason {
                "ContainersNotInitialized" => ("incomplete", &incomplete),
                "ContainersNotReady" if !unready.is_empty() => ("unready", &unready),
                _ => continue,
            };
            condition.message = format!("containers with {state} status: [{}]", names.join(" ")).into();
        }
        let ephemeral = (self.regular_count()..self.indexes().end).map(|index| self.container_status(index));
        let ephemeral: Vec<_> = ephemeral.map(|own| ContainerStatus { ready: false, started: None, ..own }).collect();
        status.set_ephemeral_statuses(&ephemeral);
        let pending = extras.refused.as_ref().map(|(_, reason, message)| (*reason, message.as_str()));
        set_resize_condition(status, Pod::RESIZE_PENDING, pending, now);
        let is_stuck = extras.resizing.values().any(|resize| resize.retry_at.is_some());
        let error = ("Error", "cannot decrease memory limits: the new limit is below the current usage");
        set_resize_condition(status, Pod::RESIZE_IN_PROGRESS, is_stuck.then_some(error), now);
    }
}

/// The reason that the end of a pod gives to a condition (k/k `pkg/kubelet/status/generate.go`).
fn final_reason(phase: Phase, condition: &str) -> Option<&'static str> {
    match (phase, condition) {
        (Phase::Succeeded, "Initialized") => Some("PodCompleted"),
        (Phase::Failed, "Ready" | "ContainersReady") => Some("PodFailed"),
        _ => None,
    }
}

/// Sets a condition with a reason and a message, or removes it.
fn set_resize_condition(status: &mut PodStatus, kind: &'static str, why: Option<(&'static str, &str)>, now: Time) {
    let Some((reason, message)) = why else { return status.conditions.retain(|condition| condition.kind != kind) };
    status.conditions.set(Condition { message: message.to_owned().into(), ..Condition::new(kind, true, reason, now) });
    // The next status has `PodScheduled` last again.
    let scheduled = status.conditions.iter().position(|it| it.kind == "PodScheduled").unwrap_or(0);
    status.conditions[scheduled..].rotate_left(1);
}
