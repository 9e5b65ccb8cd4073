//! Finds the obstacles of pods in the objects of a run.

use std::cell::OnceCell;

use clustersim_base::{Duration, Map, Name, Order, SortedMap, Time};
use clustersim_controllers::job::FINALIZER;
use clustersim_objects::kinds::stateful_set::SetStrategyKind;
use clustersim_objects::pod::environment::Instance;
use clustersim_objects::volume::AccessMode::{ReadWriteOnce, ReadWriteOncePod};
use clustersim_objects::{
    ConditionStatus, Conditions, ContainerState, ContainerStatus, Key, Kind, Meta, Object, Phase, Pod,
};
use clustersim_protocol::wire::Hindrance;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::PullError;
use clustersim_scheduler::{DEFAULT_SCHEDULER, Unfit, Unschedulable};

use super::claims::Storage;
use super::{LastExit, Obstacle, REJECTION_LOOP};
use crate::engine::record::{Entry, EventObject, UnreachedHost};
use crate::engine::run::observer::Observer;
use crate::engine::run::observer::rejections::Rejections;

/// A kubelet has admitted or rejected a new pod within this time.
const ADMISSION: Duration = Duration::from_secs(10);

fn template_node(workload: &Object) -> Option<&str> {
    workload.workload()?.template.node()
}

/// A run at one instant.
pub struct Finder<'r> {
    now: Time,
    observer: &'r Observer,
    facts: &'r [Entry],
    events: &'r [EventObject],
    unreached: &'r [UnreachedHost],
    /// These two are collected when the first pod needs them.
    past: OnceCell<Past<'r>>,
    storage: OnceCell<Storage<'r>>,
}

/// What the status of pods does not say.
#[derive(Default)]
struct Past<'r> {
    /// The latest error of each image.
    failed_pulls: Map<&'r Name, PullError>,
    exits: Map<(&'r Key, &'r Name), LastExit<'r>>,
    /// The latest hindrance of each pod since it was last ready.
    hindrances: Map<&'r Key, &'r Hindrance>,
    /// The scheduler's latest reasons for each pod that it could not place.
    rejections: Map<&'r Key, &'r str>,
    /// The warnings about each pod, with their messages, the latest last.
    warnings: Map<&'r Key, Vec<(&'r EventObject, &'r str)>>,
}

impl<'r> Finder<'r> {
    pub fn new(now: Time, observer: &'r Observer, facts: &'r [Entry], events: &'r [EventObject]) -> Finder<'r> {
        Finder { now, observer, facts, events, unreached: &[], past: OnceCell::new(), storage: OnceCell::new() }
    }

    /// Lets it blame the exit of a command on its failed request.
    pub fn with_unreached(self, unreached: &'r [UnreachedHost]) -> Finder<'r> {
        Finder { unreached, ..self }
    }

    /// The obstacles that keep workloads from having pods at all. The API server has refused their
    /// last pod, kubelets reject each one, or their template names a node that does not exist.
    pub fn of_workloads(&self) -> SortedMap<Key, Obstacle> {
        let mut failed: Vec<_> = self.events.iter().filter(|event| *event.reason == "FailedCreate").collect();
        failed.order_by_key(|event| event.versions().last().map(|version| version.last));
        let refusals = failed.into_iter().filter_map(|event| {
            let (key, creator) = (&event.about.key, self.observer.get(&event.about.key)?);
            let owner = creator.object.meta().controller().and_then(|owner| owner.key(key.namespace()));
            Some((owner.unwrap_or_else(|| key.clone()), Obstacle::refused(&event.versions().last()?.message)?))
        });
        let mut all = SortedMap::from_iter(refusals);
        for (workload, rejections) in self.observer.rejections.all() {
            all.extend(self.of_rejected(workload, rejections).map(|obstacle| (workload.clone(), obstacle)));
        }
        for stored in self.observer.truth().select(|stored| template_node(&stored.object).is_some()) {
            let missing = template_node(&stored.object).filter(|node| self.observer.get(&Key::node(node)).is_none());
            all.extend(missing.map(|node| (stored.key.clone(), Obstacle::NoSuchNode(Name::new(node)))));
        }
        all
    }

    /// `None` if a few rejections were a passing matter, or a later pod has met another obstacle.
    fn of_rejected(&self, workload: &Key, rejections: &Rejections) -> Option<Obstacle> {
        let Rejections { pods, at, node, reason, message } = rejections.clone();
        let is_pinned = template_node(&self.observer.get(workload)?.object).is_some();
        let has_got_further = |pod: &Pod| {
            let created = pod.meta.creation_timestamp.unwrap_or_default();
            pod.is_active() && created >= at.truncate_to_second() && self.now.since(created) > ADMISSION
        };
        let is_loop = (is_pinned || pods >= REJECTION_LOOP) && !self.observer.pods(workload).any(has_got_further);
        is_loop.then_some(Obstacle::Rejected { node, reason, message, pods, is_pinned })
    }

    /// `None` if the pod is available or has done its work.
    pub fn of_pod(&self, key: &Key, pod: &Pod) -> Option<Obstacle> {
        let node = pod.node.as_ref().map(|name| self.observer.get(&Key::node(name)).and_then(|it| it.object.as_node()));
        let lost = pod.node.clone().filter(|_| !node.flatten().is_some_and(|node| node.is_ready()));
        let has_ended = pod.status.phase.is_terminal();
        if pod.meta.is_deleting() {
            return Some(match (lost.filter(|_| !has_ended), finalizers(&pod.meta)) {
                (Some(node), _) => Obstacle::Unconfirmed { node, volume_in: self.volume_out_of_reach(pod) },
                (None, names) if names.is_empty() => Obstacle::Ending,
                (None, names) => Obstacle::Finalizers(names),
            });
        }
        let min_ready = self.min_ready_seconds(key);
        if has_ended || pod.is_available(min_ready, self.now) {
            return None;
        }
        Some(match (&pod.node, lost) {
            (None, _) => self.unplaced(pod),
            (_, Some(node)) => Obstacle::NodeLost { why: format!("{node} is not Ready"), node },
            _ if pod.is_ready() => Obstacle::Young(min_ready),
            _ => self.of_containers(key, pod),
        })
    }

    /// The zones or nodes of a volume that keeps the pod from running anywhere else, if none of
    /// them is usable.
    pub fn volume_out_of_reach(&self, pod: &Pod) -> Option<Name> {
        pod.claims().next()?;
        self.storage.get_or_init(|| Storage::new(self.observer)).place_out_of_reach(pod)
    }

    /// Whether a StatefulSet would replace the pod if it were ready.
    pub fn is_outdated(&self, key: &Key, pod: &Pod) -> bool {
        let set = self.observer.workload_of_pod(key).and_then(|key| self.observer.get(key)?.object.as_stateful_set());
        set.is_some_and(|set| {
            let (strategy, first) = (&set.spec.update_strategy, set.ordinals().start);
            let partition = strategy.rolling_update.as_ref().and_then(|rolling| rolling.partition).unwrap_or(0);
            strategy.kind != SetStrategyKind::OnDelete
                && set.ordinal_of(key.name()).is_some_and(|ordinal| ordinal >= first + partition)
                && pod.meta.label("controller-revision-hash").is_some_and(|it| *it != set.status.update_revision)
        })
    }

    pub(in crate::engine) fn min_ready_seconds(&self, pod: &Key) -> u64 {
        let workload = self.observer.has_min_ready_seconds().then(|| self.observer.workload_of_pod(pod)).flatten();
        let workload = workload.and_then(|key| self.observer.get(key)?.object.workload());
        workload.map_or(0, |workload| workload.min_ready_seconds)
    }

    fn unplaced(&self, pod: &Pod) -> Obstacle {
        if let Some(gate) = pod.spec.scheduling_gates.first() {
            return Obstacle::Gated(gate.name.clone());
        }
        let condition = pod.status.conditions.get("PodScheduled").filter(|it| it.status == ConditionStatus::False);
        let Some(condition) = condition else {
            let scheduler = Some(pod.spec.scheduler_name.clone());
            return Obstacle::Untried { scheduler: scheduler.filter(|it| !it.is_empty() && *it != DEFAULT_SCHEDULER) };
        };
        let missing_class = || {
            pod.claims().find_map(|used| {
                let claim = self.observer.get(&pod.claim_key(&used.name))?.object.as_persistent_volume_claim()?;
                let class =
                    Some(claim.class()).filter(|class| !class.is_empty() && claim.spec.volume_name.is_empty())?;
                self.observer.get(&Key::new(Kind::StorageClass, "", &class)).is_none().then_some(class)
            })
        };
        match Obstacle::unschedulable(self.with_named_taints(pod, &condition.message)) {
            Obstacle::Unschedulable { why, .. }
                if why.any(|it| *it == Unfit::UnboundClaim)
                    && let Some(class) = missing_class() =>
            {
                Obstacle::NoStorageClass(class)
            }
            Obstacle::Unschedulable { why, .. }
                if why.any(|it| matches!(it, Unfit::UnboundClaim | Unfit::NoVolume | Unfit::NoClaim(_))) =>
            {
                let detail = self.storage.get_or_init(|| Storage::new(self.observer)).why_unbound(pod);
                Obstacle::Unschedulable { why, detail }
            }
            other => other,
        }
    }

    /// Since 1.35, the status of a pod names no taint. The scheduler's fact still does.
    fn with_named_taints<'m>(&'m self, pod: &Pod, message: &'m str) -> &'m str {
        if !Unschedulable::parse(message).hides_taints() {
            return message;
        }
        let past = self.past.get_or_init(|| Past::new(self.facts, self.events));
        let key = Key::new(Kind::Pod, &pod.meta.namespace, &pod.meta.name);
        past.rejections.get(&key).copied().unwrap_or(message)
    }

    /// The obstacle of a pod whose containers don't all run and serve.
    fn of_containers(&self, key: &Key, pod: &Pod) -> Obstacle {
        let past = self.past.get_or_init(|| Past::new(self.facts, self.events));
        // The import has read more than the status still has.
        if let Some(by @ Hindrance::InDump(_)) = past.hindrances.get(key) {
            return Obstacle::Hindered((*by).clone());
        }
        let statuses = || pod.status.init_container_statuses.iter().chain(&pod.status.container_statuses);
        if let Some(obstacle) = statuses().find_map(|status| self.of_container(past, key, pod, status)) {
            return obstacle;
        }
        if let Some(by) = past.hindrances.get(key) {
            return Obstacle::Hindered((*by).clone());
        }
        let waits = statuses().any(|status| matches!(status.state, ContainerState::Waiting { .. }));
        match past.warnings.get(key).and_then(|warnings| Obstacle::of_warnings(warnings)) {
            Some(Obstacle::VolumeInUse { message, .. }) if waits => {
                Obstacle::VolumeInUse { message, holder: claim_holder(self.observer, pod) }
            }
            Some(obstacle @ Obstacle::Unready(_)) => obstacle,
            Some(obstacle) if waits => obstacle,
            _ if waits || statuses().next().is_none() => Obstacle::Starting,
            _ => Obstacle::Unready(Name::default()),
        }
    }

    /// `None` unless the container has failed, or its image can't be pulled.
    fn of_container(&self, past: &Past, key: &Key, pod: &Pod, status: &ContainerStatus) -> Option<Obstacle> {
        let container = status.name.clone();
        let exit = match &status.state {
            ContainerState::Running { .. } => return None,
            ContainerState::Terminated { exit_code: 0, .. } if !pod.is_crash_looping(status) => return None,
            exit @ ContainerState::Terminated { .. } => exit,
            ContainerState::Waiting { reason, .. } => match &**reason {
                "CrashLoopBackOff" | "RunContainerError" => status.last_state.as_deref()?,
                "ErrImagePull" | "ImagePullBackOff" => {
                    let error = past.failed_pulls.get(&status.image).copied();
                    // The status of an imported pod has no image.
                    let mut containers = pod.spec.init_containers.iter().chain(&pod.spec.containers);
                    let wanted = containers.find(|it| status.image.is_empty() && it.name == status.name);
                    return Some(Obstacle::Image {
                        image: wanted.map_or(&status.image, |it| &it.image).clone(),
                        error,
                    });
                }
                _ => return None,
            },
        };
        let ContainerState::Terminated { reason, exit_code, started_at, finished_at, .. } = exit else { return None };
        if let Some(last) = past.exits.get(&(key, &status.name)) {
            let ran_for = started_at.zip(*finished_at).map(|(started, finished)| finished.since(started));
            let unreached = UnreachedHost::of(self.unreached, self.observer.workload_of_pod(key).unwrap_or(key));
            let spec = (&*pod.spec, Instance::Pod(pod));
            return LastExit { ran_for, ..*last }.obstacle(self.facts, Some(spec), unreached);
        }
        // The container has ended before the run began.
        let mut containers = pod.spec.init_containers.iter().chain(&pod.spec.containers);
        let limit = containers.find(|it| it.name == container).and_then(|it| it.resources.limits.get("memory"));
        Some(match *reason == "OOMKilled" {
            true => {
                Obstacle::OutOfMemory { container, limit: limit.map(|it| it.to_string().into()).unwrap_or_default() }
            }
            false => Obstacle::Exits { container, code: *exit_code, why: None },
        })
    }
}

impl<'r> Past<'r> {
    fn new(facts: &'r [Entry], events: &'r [EventObject]) -> Past<'r> {
        let mut past = Past::default();
        let mut hindered = Map::default();
        for entry in facts {
            let Subject::Object(pod) = &entry.fact.subject else { continue };
            match &entry.fact.what {
                What::PullFailed { image, .. } if let Some(error) = entry.fact.pull_error() => {
                    _ = past.failed_pulls.insert(image, error)
                }
                What::ContainerExited { container, .. } => {
                    let last = LastExit { exited: entry, hindered: hindered.remove(&(pod, container)), ran_for: None };
                    past.exits.insert((pod, container), last);
                }
                What::Hindered { by, container } => {
                    past.hindrances.insert(pod, by);
                    hindered.insert((pod, container), entry);
                }
                What::Unschedulable { message } => _ = past.rejections.insert(pod, message),
                What::Removed { .. } | What::PodReady { ready: true, .. } => drop(past.hindrances.remove(pod)),
                _ => {}
            }
        }
        for event in events.iter().filter(|event| event.warning && event.about.key.kind() == Kind::Pod) {
            if let Some(version) = event.versions().last() {
                past.warnings.entry(&event.about.key).or_default().push((event, &version.message));
            }
        }
        past
    }
}

/// The finalizers of an object that no simulated controller removes from pods.
pub fn finalizers(meta: &Meta) -> Vec<Name> {
    meta.finalizers.iter().filter(|finalizer| finalizer.as_str() != FINALIZER).cloned().collect()
}

/// A running pod on another node that uses a ReadWriteOnce claim of this pod, and is not deleted.
pub fn claim_holder(observer: &Observer, pod: &Pod) -> Option<Key> {
    let is_exclusive = |key: &Key| {
        let claim = observer.get(key).and_then(|stored| stored.object.as_persistent_volume_claim());
        claim.is_some_and(|claim| {
            claim.spec.access_modes.iter().all(|mode| matches!(mode, ReadWriteOnce | ReadWriteOncePod))
        })
    };
    let claims: Vec<Key> = pod.claims().map(|used| pod.claim_key(&used.name)).filter(is_exclusive).collect();
    if claims.is_empty() {
        return None;
    }
    let holds = |other: &Pod| {
        other.meta.namespace == pod.meta.namespace
            && other.node != pod.node
            && other.status.phase == Phase::Running
            && !other.meta.is_deleting()
            && other.claims().any(|used| claims.contains(&other.claim_key(&used.name)))
    };
    observer.truth().select(|stored| stored.object.as_pod().is_some_and(holds)).first().map(|it| it.key.clone())
}
