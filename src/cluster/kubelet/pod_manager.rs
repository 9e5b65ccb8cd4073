//! Manages the pod workers of a node. Each API change, container event and timer is passed to the
//! worker of the pod that it concerns.

use std::sync::Arc;

use clustersim_base::planted::Bug;
use clustersim_base::{Cause, Duration, Map, Order, SortedMap, SortedSet, Stream, Time};
use clustersim_objects::node::NodeImage;
use clustersim_objects::{Key, Kind, Pod, Stored, Uid};
use clustersim_protocol::client::Change;
use clustersim_protocol::wire::Hindrance;
use clustersim_protocol::wire::container::{
    ContainerEvent, ContainerId, ContainerInfo, ContainerOp, ProbeKind, PullFor, RuntimeError, SandboxInfo,
};
use clustersim_protocol::wire::reasons::Detail;
use clustersim_protocol::wire::reasons::PullError;
use clustersim_protocol::wire::{ApiError, ObjectEvent, Outbox, fact};
use smallvec::SmallVec;

use super::admission::{Admitted, Place, REJECTED};
use super::images::{Images, PullRequest};
use super::pod_probes::Probed;
use super::pod_worker::{Observed, Operation, PodWorker, Sandbox, Stage, State, pod_of};
use super::preemption::Preemption;
use super::static_pods::{StaticPods, is_static};
use super::sysctls::check_sysctls;
use super::{Env, STATUS_PASS, pod_key};

/// The grace period of containers that no admitted pod has (`pod_workers.go`).
const ORPHAN_GRACE: Duration = Duration::from_secs(1);

/// State that the pod workers of a node share.
#[derive(Clone)]
pub(super) struct Shared {
    pub images: Images,
    pub admitted: Admitted,
    /// Relists happen at this time and every [`super::Config::pleg_relist_period`] after it.
    pub relist_origin: Time,
    /// This is the first kubelet of its machine. The containers that it finds running became ready
    /// before the run.
    pub first_start: bool,
    pub started_at: Time,
    /// Inputs that wait because the sync loop is blocked, oldest first.
    pub deferred: Vec<Deferred>,
}

/// An input of the sync loop.
#[derive(Clone)]
pub(super) enum Deferred {
    Change(Change),
    /// A probe's verdict has changed. True: it now succeeds.
    Verdict(ContainerId, ProbeKind, bool),
}

/// All pods of a node.
///
/// [`PodManager::start_if_ready`] adds the pods that exist when the kubelet starts. After that,
/// each input goes to a worker, and [`PodManager::sync`] runs the worker's sync and updates its
/// timer.
#[derive(Clone)]
pub(super) struct PodManager {
    pub(super) shared: Shared,
    pub(super) workers: SortedMap<Uid, Box<PodWorker>>,
    by_key: Map<Key, Uid>,
    /// The key of this kubelet's Node, from the first admission on.
    node_key: Option<Key>,
    /// Running containers of sandboxes whose Pod is not in the API. They are being stopped.
    orphans: SortedMap<Uid, SortedSet<ContainerId>>,
    pub(super) static_pods: StaticPods,
    pub(super) preemptions: Vec<Preemption>,
    /// When each worker is woken next.
    timers: SortedSet<(Time, Uid)>,
    /// The earliest of `timers`.
    deadline: Time,
    /// The containers that ran when this kubelet started, until `started`.
    listed: Option<(Vec<SandboxInfo>, Vec<ContainerInfo>)>,
    /// The informers have received their first lists.
    synced: bool,
    /// The Node is registered.
    registered: bool,
    /// The pods that existed at the start have been added.
    pub(super) started: bool,
    booted: Time,
    /// Why the kubelet started.
    boot_cause: Cause,
    /// See [`Env::status_passes`].
    status_passes: Time,
    /// When the pods are added after a restart of the kubelet; `NEVER` if that is not yet known.
    start_at: Time,
    /// When the blocked sync loop resumes; `NEVER` if it is not blocked or its end is not known.
    sync_loop_resumes_at: Time,
    /// When unused images are collected next.
    pub(super) image_gc_at: Time,
}

impl PodManager {
    pub fn new(now: Time, first_start: bool, stream: &mut Stream, out: &mut Outbox) -> PodManager {
        out.container(ContainerOp::List);
        // A random phase per kubelet, because all kubelets of a run start at the same time.
        let relist_origin = stream.instant(now, Duration::from_secs(1));
        let status_passes = if first_start { stream.instant(now, STATUS_PASS) } else { now };
        PodManager {
            shared: Shared {
                images: Images::new(),
                admitted: Admitted::default(),
                relist_origin,
                first_start,
                started_at: now,
                deferred: Vec::new(),
            },
            workers: SortedMap::new(),
            by_key: Map::default(),
            node_key: None,
            orphans: SortedMap::new(),
            static_pods: StaticPods::default(),
            preemptions: Vec::new(),
            timers: SortedSet::new(),
            deadline: Time::NEVER,
            listed: None,
            synced: false,
            registered: false,
            started: false,
            booted: now,
            boot_cause: out.cause(),
            status_passes,
            start_at: Time::NEVER,
            sync_loop_resumes_at: Time::NEVER,
            image_gc_at: Time::NEVER,
        }
    }

    pub fn relist_origin(&self) -> Time {
        self.shared.relist_origin
    }

    pub fn status_passes(&self) -> Time {
        self.status_passes
    }

    /// The process was stopped and goes on. A relist is overdue, and the next ones count from now.
    pub fn resumed(&mut self, env: &Env) {
        self.shared.relist_origin = env.now;
    }

    pub fn admitted(&self) -> impl Iterator<Item = &Pod> {
        self.workers
            .values()
            .filter(|worker| worker.admitted && worker.stage != Stage::Terminated)
            .map(|worker| worker.pod())
    }

    pub fn deadline(&self) -> Time {
        self.deadline
            .min(self.start_at)
            .min(self.sync_loop_resumes_at)
            .min(self.static_pods.deadline())
            .min(self.image_gc_at)
    }

    pub fn images(&self) -> Vec<NodeImage> {
        self.shared.images.listed()
    }

    pub fn synced(&mut self, env: &mut Env) {
        self.synced = true;
        self.start_if_ready(env);
    }

    pub fn registered(&mut self, env: &mut Env) {
        self.registered = true;
        self.start_if_ready(env);
    }

    /// Adds the pods of this node once the containers are listed, the Node is registered and the
    /// API server has sent the pods.
    ///
    /// Pods are added in order of creation, since each admission reduces what is left for the next
    /// pod. A kubelet that restarted checks every `node_sync_period` whether it has read its own
    /// Node, and asks for its pods only then.
    fn start_if_ready(&mut self, env: &mut Env) {
        if self.started || !self.synced || !self.registered || self.listed.is_none() {
            return;
        }
        if !self.shared.first_start {
            let period = env.config.node_sync_period;
            self.start_at = self.start_at.min(env.now.next_tick(self.booted + period, period));
            if env.now < self.start_at {
                return;
            }
        }
        self.started = true;
        self.plan_image_gc(env);
        self.start_at = Time::NEVER;
        let (sandboxes, containers) = self.listed.take().expect("the containers have been listed");
        let mut pods: Vec<Stored> = env.session.cache().list(Kind::Pod).map(|(_, stored)| stored.clone()).collect();
        let created = |stored: &Stored| stored.object.meta().creation_timestamp;
        pods.order_by(|one, other| (created(one), &one.key).cmp(&(created(other), &other.key)));
        let mut by_pod: Map<Uid, (&SandboxInfo, SmallVec<&ContainerInfo, 2>)> = Map::default();
        by_pod.reserve(sandboxes.len());
        for sandbox in &sandboxes {
            by_pod.entry(sandbox.pod.clone()).or_insert_with(|| (sandbox, SmallVec::new()));
        }
        // Containers without a sandbox are not adopted.
        for info in &containers {
            if let Some((_, own)) = by_pod.get_mut(&info.container.pod) {
                own.push(info);
            }
        }
        for stored in pods.into_iter().filter(|stored| !pod_of(&stored.object).is_mirror()) {
            match by_pod.get(&stored.object.meta().uid) {
                Some((sandbox, own)) => self.add(stored, Some(*sandbox), own, env),
                None => self.add(stored, None, &[], env),
            }
        }
        for sandbox in &sandboxes {
            if self.workers.contains_key(&sandbox.pod) {
                continue;
            }
            self.kill_orphan(&sandbox.pod, &containers, env);
        }
    }

    pub(super) fn add(
        &mut self,
        stored: Stored,
        sandbox: Option<&SandboxInfo>,
        containers: &[&ContainerInfo],
        env: &mut Env,
    ) {
        let uid = stored.object.meta().uid.clone();
        let mut worker = PodWorker::new(stored, env.now);
        worker.schedule_deadline(&self.shared, env);
        if sandbox.is_none() && worker.pod().is_active() && worker.pod().status.start_time.is_some() {
            // The pod ran before the machine restarted.
            worker.cause = self.boot_cause.or(worker.cause);
        }
        env.out.because(worker.cause);
        if env.config.reads_references() {
            worker.wait_for_references(env.config);
        }
        if env.config.for_clients.is_some() || env.config.expects_resizes {
            worker.expect_amendments(self.shared.first_start, env.now);
        }
        worker.adopt(sandbox, containers);
        let (nothing_runs, deleting) = (worker.sandbox == Sandbox::None, worker.pod().meta.is_deleting());
        if worker.is_api_terminal() || (nothing_runs && deleting) {
            worker.stage = if nothing_runs && !deleting { Stage::Terminated } else { Stage::Terminating };
            worker.grace_until = env.now;
        } else if worker.is_left_unhealthy()
            || (self.shared.first_start && !nothing_runs && env.config.imported_nodes.contains_key(&env.shape.name))
        {
            // The real kubelet has admitted the pod, perhaps when the node had other labels.
            self.shared.admitted.add(worker.pod());
            worker.admitted = true;
            if worker.is_left_unhealthy() {
                worker.record_diagnosis(env);
            }
        } else {
            let node_key = self.node_key.get_or_insert_with(|| Key::node(&env.shape.name));
            let node = env.session.cache().get(node_key).and_then(|node| node.object.as_node());
            let is_shutting_down = env.runtime.is_shutting_down;
            let place = Place { shape: env.shape, node, pressure: env.pressure, is_shutting_down };
            let allowed = check_sysctls(worker.pod(), &env.config.allowed_unsafe_sysctls, env.config.version);
            match allowed.and_then(|()| self.shared.admitted.admit(worker.pod(), place)) {
                Ok(()) => worker.admitted = true,
                Err(rejection)
                    if nothing_runs && rejection.is_lack_of_resources() && self.preempt(&worker.stored, env.shape) =>
                {
                    return;
                }
                Err(rejection) => {
                    if !nothing_runs {
                        worker.cause = self.boot_cause.or(worker.cause);
                    }
                    let why = rejection.message.trim_start_matches(REJECTED);
                    env.out.event("kubelet", ObjectEvent::warning(&worker.stored, &rejection.reason, why));
                    worker.failure = Some(Arc::new(rejection));
                    worker.stage = if worker.sandbox == Sandbox::None { Stage::Terminated } else { Stage::Terminating };
                }
            }
        }
        self.by_key.insert(pod_key(&worker.stored), uid.clone());
        worker.observe(&self.shared, true, env);
        for index in worker.indexes() {
            if worker.record(index).started_at.is_some() {
                self.shared.images.adopt(worker.pod(), &worker.spec(index).0.image, env);
            }
        }
        // `sync_mirrors` reports the state of a static pod.
        worker.reporting = is_static(worker.pod());
        if worker.stage == Stage::Sync && worker.pod().meta.is_deleting() {
            worker.terminate_as_deleted(&mut self.shared, env);
        } else if worker.stage == Stage::Terminating {
            // Housekeeping kills the containers of a pod that is rejected or terminal
            // (`kubelet_pods.go`, HandlePodCleanups).
            env.out.because(worker.cause);
            worker.terminate(ORPHAN_GRACE, &mut self.shared, env);
        }
        self.workers.insert(uid.clone(), Box::new(worker));
        self.sync(&uid, env);
    }

    fn kill_orphan(&mut self, pod: &Uid, containers: &[ContainerInfo], env: &mut Env) {
        let runs =
            |info: &&ContainerInfo| info.container.pod == *pod && info.started_at.is_some() && info.exit.is_none();
        let running: SortedSet<ContainerId> =
            containers.iter().filter(runs).map(|info| info.container.clone()).collect();
        for container in &running {
            env.out.container(ContainerOp::Stop { container: container.clone(), grace: ORPHAN_GRACE });
        }
        if running.is_empty() {
            env.out.container(ContainerOp::StopSandbox { pod: pod.clone() });
        } else {
            self.orphans.insert(pod.clone(), running);
        }
    }

    /// Handles a change of a Pod that is bound to this node.
    pub fn changed(&mut self, change: Change, env: &mut Env) {
        if self.static_pods.mirror_changed(&change.key) {
            return;
        }
        if !self.started {
            return;
        }
        if env.runtime.sync_loop_blocked(env.now) {
            return self.shared.deferred.push(Deferred::Change(change));
        }
        if let Some(index) = self.preemptions.iter().position(|preemption| preemption.stored.key == change.key) {
            match change.new {
                Some(stored) => self.preemptions[index].stored = stored,
                None => drop(self.preemptions.remove(index)),
            }
            return;
        }
        let Some(stored) = change.new else {
            if let Some(known) = self.by_key.get(&change.key).cloned() {
                self.object_deleted(&known, change.cause, env);
            }
            return;
        };
        let uid = stored.object.meta().uid.clone();
        // A pod that still has its key cannot have replaced another one.
        let has_key = self.workers.get(&uid).is_some_and(|worker| !worker.removed && worker.stored.key == change.key);
        if !has_key && let Some(replaced) = self.by_key.get(&change.key).filter(|known| **known != uid).cloned() {
            self.object_deleted(&replaced, change.cause, env);
        }
        match self.workers.get_mut(&uid) {
            None => self.add(stored, None, &[], env),
            Some(worker) => {
                worker.updated(stored, &mut self.shared, env);
                self.sync(&uid, env);
            }
        }
    }

    /// The Pod was deleted from the API. Its containers are stopped, and its status is no longer
    /// reported.
    fn object_deleted(&mut self, uid: &Uid, cause: Cause, env: &mut Env) {
        let Some(worker) = self.workers.get_mut(uid) else { return };
        worker.removed = true;
        if worker.stage != Stage::Terminated {
            // Admission counts only the pods that the API still has (`kubelet.go`,
            // HandlePodRemoves), although the containers of this one may run for a moment.
            if std::mem::take(&mut worker.admitted) {
                self.shared.admitted.release(worker.pod());
            }
            worker.cause = cause;
            env.out.because(cause);
            // The minimum grace period, as after a forced deletion (k/k
            // `pkg/kubelet/kuberuntime/kuberuntime_container.go`).
            worker.terminate(super::pod_lifecycle::GRACE_MIN, &mut self.shared, env);
        }
        let key = pod_key(&worker.stored);
        if self.by_key.get(&key) == Some(uid) {
            self.by_key.remove(&key);
        }
        self.sync(uid, env);
    }

    /// Handles the answer to a pod's status patch.
    pub fn status_answered(&mut self, uid: &Uid, result: Result<Option<Stored>, ApiError>, env: &mut Env) {
        let Some(worker) = self.workers.get_mut(uid) else { return };
        worker.status_answered(result, &mut self.shared, env);
        self.sync(uid, env);
    }

    /// Handles the answer to a pod's final delete request.
    pub fn delete_answered(&mut self, uid: &Uid, result: Result<Option<Stored>, ApiError>, env: &mut Env) {
        let Some(worker) = self.workers.get_mut(uid) else { return };
        worker.delete_answered(&result, env);
        self.sync(uid, env);
    }

    /// Handles the answer about a claim, volume, driver or attachment that a pod waits for.
    pub fn volume_answered(&mut self, uid: &Uid, result: Result<Option<Stored>, ApiError>, env: &mut Env) {
        let Some(worker) = self.workers.get_mut(uid) else { return };
        worker.volume_answered(result, env);
        self.sync(uid, env);
    }

    /// Handles the answer about a ConfigMap or Secret that a container needs.
    pub fn reference_answered(
        &mut self,
        uid: &Uid,
        nth: usize,
        result: Result<Option<Stored>, ApiError>,
        env: &mut Env,
    ) {
        let Some(worker) = self.workers.get_mut(uid) else { return };
        worker.reference_answered(nth, result, env);
        self.sync(uid, env);
    }

    /// Handles an event of the container runtime. Returns true if the images on the node have
    /// changed.
    pub fn container_event(&mut self, event: ContainerEvent, env: &mut Env) -> bool {
        let cause = env.out.cause();
        match event {
            ContainerEvent::Listed { sandboxes, containers, images } => {
                self.shared.images.set_present(images);
                self.start_static_pods(&sandboxes, &containers, env);
                self.listed = Some((sandboxes, containers));
                self.start_if_ready(env);
                return true;
            }
            ContainerEvent::Pulled { image, result } => {
                let images = &self.shared.images;
                let new = result.is_ok_and(|size| !images.is_present(&image) || images.size(&image) != size);
                for request in self.shared.images.pulled(&image, result.ok()) {
                    env.out.because(cause);
                    self.pull_ended(&request, result.err().map(PullError::Runtime), env);
                }
                // The pod that asked for the image may be gone.
                if !env.config.planted.has(Bug::PullQueueStops) {
                    self.start_pulls(env);
                }
                if result == Err(RuntimeError::NoSpace) && env.config.has_image_disk {
                    self.reclaim_image_disk(env);
                }
                return new;
            }
            ContainerEvent::ImagesRemoved(removed) => return self.images_removed(&removed, env),
            ContainerEvent::Exited { container, exit } => {
                // The pod may not have a worker yet. Update the container in the list from which
                // workers are created.
                let listed = self.listed.iter_mut().flat_map(|(_, containers)| containers);
                for info in listed.filter(|info| info.container == container) {
                    info.exit = Some(exit);
                }
                if let Some(running) = self.orphans.get_mut(&container.pod) {
                    running.remove(&container);
                    if running.is_empty() {
                        self.orphans.remove(&container.pod);
                        env.out.container(ContainerOp::StopSandbox { pod: container.pod });
                    }
                    return false;
                }
                self.with_worker(&container.pod, env, |worker, shared, env| {
                    worker.exited(&container, exit, shared, env)
                });
            }
            ContainerEvent::SandboxRunning { pod, result } => {
                self.with_worker(&pod, env, |worker, shared, env| worker.sandbox_running(result, shared, env));
            }
            ContainerEvent::Created { container, result } => {
                self.with_worker(&container.pod, env, |worker, shared, env| {
                    worker.created(&container, result, shared, env)
                });
            }
            ContainerEvent::Started { container, result } => {
                self.with_worker(&container.pod, env, |worker, shared, env| {
                    worker.started(&container, result, shared, env)
                });
            }
            ContainerEvent::SandboxStopped { pod } => {
                self.with_worker(&pod, env, |worker, _, _| worker.sandbox = Sandbox::None);
            }
            ContainerEvent::Probed { container, probe, success, holds_until, hindrance } => {
                self.with_worker(&container.pod, env, |worker, shared, env| {
                    worker.probed(&container, probe, Probed { success, holds_until, hindrance }, shared, env)
                });
            }
            ContainerEvent::ProbesChanged { container } => {
                self.with_worker(&container.pod, env, |worker, _, env| {
                    let probes = worker.current(&container).into_iter().flat_map(|it| &mut it.probes);
                    probes.for_each(|probe| probe.cancel_promise(env.now));
                    worker.cause = cause;
                });
            }
            ContainerEvent::HookEnded { container, hook, success } => {
                self.with_worker(&container.pod, env, |worker, _, env| {
                    worker.hook_ended(&container, hook, success, env)
                });
            }
            ContainerEvent::Resized { container, success } => {
                self.with_worker(&container.pod, env, |worker, _, env| worker.resized(container.index, success, env));
            }
            ContainerEvent::ServerEnds { container, why, exit } => {
                self.with_worker(&container.pod, env, |worker, shared, env| {
                    worker.record_hindrance(Some(container.index), Hindrance::ServerEnds(Box::new(why)), env);
                    worker.exited(&container, exit, shared, env);
                });
            }
            ContainerEvent::TerminationMessage { container, message } => {
                if let Some(record) = self.workers.get_mut(&container.pod).and_then(|worker| worker.current(&container))
                {
                    record.messages.get_or_insert_default()[0] = message;
                }
            }
            // `Kubelet::step` handles events about the whole machine.
            ContainerEvent::Removed { .. }
            | ContainerEvent::Unresponsive
            | ContainerEvent::Responsive
            | ContainerEvent::ShuttingDown
            | ContainerEvent::UsageHigh
            | ContainerEvent::Usage { .. } => {}
        }
        false
    }

    /// Lets the worker of a pod handle an event, then syncs it.
    pub(super) fn with_worker(
        &mut self,
        uid: &Uid,
        env: &mut Env,
        act: impl FnOnce(&mut PodWorker, &mut Shared, &mut Env),
    ) {
        if let Some(worker) = self.workers.get_mut(uid) {
            act(worker, &mut self.shared, env);
            self.sync(uid, env);
        }
    }

    /// Handles the end of a pull. The container is created, or held until the pull is tried again.
    fn pull_ended(&mut self, request: &PullRequest, error: Option<PullError>, env: &mut Env) {
        if error.is_none() {
            self.shared.images.succeeded(request, env);
        }
        let Some(worker) = self.workers.get_mut(&request.pod) else { return };
        worker.pull_reported(request, error.map_or_else(|| Ok(self.shared.images.size(&request.image)), Err), env);
        let image = request.image.clone();
        worker.cause = env.out.record(match error {
            None => worker.fact(fact::What::Pulled { image }),
            Some(error) => {
                worker.fact(fact::What::PullFailed { image, error: error.words().into() }).with(Detail::Pull(error))
            }
        });
        if error.is_some() {
            self.shared.images.failed(env.now, &request.pod, &request.image, env.config);
        }
        if worker.operation == Operation::Pull(request.index) {
            worker.pulled(request.index, error.is_none(), env);
        }
        self.sync(&request.pod, env);
    }

    /// Sends the queued pulls that may start now to the container runtime.
    fn start_pulls(&mut self, env: &mut Env) {
        while let Some(next) = self.shared.images.next(env.now, env.config) {
            match next {
                Ok(request) => {
                    env.out.because(request.cause);
                    let puller = PullFor { waited: request.begun.since(request.queued), ..request.puller };
                    env.out.container(ContainerOp::Pull { image: request.image, puller });
                }
                Err(request) => {
                    env.out.because(request.cause);
                    self.pull_ended(&request, Some(PullError::RateLimited), env);
                }
            }
        }
    }

    /// The container runtime no longer responds.
    pub fn became_unresponsive(&mut self, env: &mut Env) {
        self.sync_loop_resumes_at = Time::NEVER;
        for uid in self.workers.keys().cloned().collect::<Vec<_>>() {
            self.with_worker(&uid, env, |worker, _, env| worker.runtime_became_unresponsive(env.now));
        }
    }

    /// The container runtime responds again.
    pub fn became_responsive(&mut self, env: &mut Env) {
        for uid in self.workers.keys().cloned().collect::<Vec<_>>() {
            self.with_worker(&uid, env, |worker, shared, env| worker.runtime_became_responsive(shared, env));
        }
        self.sync_loop_resumes_at = env.runtime.sync_loop_resumes_at().max(env.now);
        if !env.runtime.sync_loop_blocked(env.now) {
            self.resume_sync_loop(env);
        }
    }

    /// The sync loop resumes: handles the deferred inputs, then lets each worker catch up.
    fn resume_sync_loop(&mut self, env: &mut Env) {
        self.sync_loop_resumes_at = Time::NEVER;
        for deferred in std::mem::take(&mut self.shared.deferred) {
            match deferred {
                Deferred::Change(change) => self.changed(change, env),
                Deferred::Verdict(id, kind, success) => {
                    self.with_worker(&id.pod, env, |worker, _, env| {
                        env.out.because(worker.cause);
                        worker.verdict_changed(&id, kind, success, env);
                    });
                }
            }
        }
        for uid in self.workers.keys().cloned().collect::<Vec<_>>() {
            self.with_worker(&uid, env, |worker, shared, env| worker.catch_up(shared, env));
        }
    }

    /// Handles the timers that have expired.
    pub fn wake(&mut self, env: &mut Env) {
        self.collect_images_if_due(env);
        if self.sync_loop_resumes_at <= env.now {
            self.resume_sync_loop(env);
        }
        if self.start_at <= env.now {
            env.out.because(Cause::NONE);
            self.start_if_ready(env);
        }
        while self.deadline <= env.now
            && let Some((_, uid)) = self.timers.first().filter(|(at, _)| *at <= env.now).cloned()
        {
            let worker = self.workers.get_mut(&uid).expect("a timer belongs to a pod worker");
            env.out.because(worker.cause);
            worker.wake(&mut self.shared, env);
            self.sync(&uid, env);
        }
    }

    /// Syncs a pod, then updates its timer. A worker that is done is removed.
    fn sync(&mut self, uid: &Uid, env: &mut Env) {
        let Some(worker) = self.workers.get_mut(uid) else { return };
        env.out.because(worker.cause);
        worker.sync(&mut self.shared, env);
        self.static_pods.synced(uid);
        let at = if worker.is_done() {
            Time::NEVER
        } else {
            worker.deadline(env.now, env.runtime.sync_loop_blocked(env.now))
        };
        if worker.wake_at != at {
            self.timers.remove(&(worker.wake_at, uid.clone()));
            worker.wake_at = at;
            if at != Time::NEVER {
                self.timers.insert((at, uid.clone()));
            }
            self.deadline = self.timers.first().map_or(Time::NEVER, |(at, _)| *at);
            // An empty tree keeps its root, which would have left the cache by the next timer.
            if self.timers.is_empty() {
                self.timers = SortedSet::new();
            }
        }
        if worker.is_done() {
            let worker = self.workers.remove(uid).expect("the worker was found above");
            for index in worker.indexes().filter(|index| worker.containers[usize::from(*index)].state == State::Exited)
            {
                env.out.container(ContainerOp::Remove { container: worker.id(index) });
            }
        }
        self.start_pulls(env);
    }
}

impl PodWorker {
    /// Takes over the sandbox and the containers that an earlier kubelet started.
    pub(super) fn adopt(&mut self, sandbox: Option<&SandboxInfo>, containers: &[&ContainerInfo]) {
        let Some(sandbox) = sandbox else { return };
        self.sandbox = Sandbox::Running(sandbox.ip);
        self.pending_volumes = None;
        for info in containers {
            let index = info.container.index;
            if usize::from(index) >= self.containers.len() {
                continue;
            }
            let record = self.record(index);
            record.attempt = info.container.attempt;
            record.started_at = info.started_at;
            record.exit = info.exit;
            record.state = match (info.started_at, info.exit) {
                (_, Some(_)) => State::Exited,
                (Some(_), None) => State::Running,
                (None, None) => State::Absent,
            };
            record.observed = Observed::Waiting;
        }
    }
}
