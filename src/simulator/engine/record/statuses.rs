//! What Services, PodDisruptionBudgets and rollout strategies require of pods, over time, and what
//! pods request. The facts lack this, and their digests are released. So the observer keeps it
//! beside them.

use clustersim_base::{Duration, FactId, KubernetesVersion, Map, Name, ReleaseRule, Time};
use clustersim_controllers::deployment;
use clustersim_objects::gang::Gang;
use clustersim_objects::kinds::deployment::StrategyKind;
use clustersim_objects::service::SERVICE_NAME_LABEL;
use clustersim_objects::{IntOrPercent, Key, Kind, LabelSelector, Labels, Object, Pod, Shared};
use clustersim_scheduler::trace::RECORDED_WAIT_ANNOTATION;
use serde::{Deserialize, Serialize};

/// Each list is in order of time. All are empty in records up to 0.5.0, and in those of real runs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Statuses {
    /// The ready endpoints of Services, and the healthy pods of PodDisruptionBudgets.
    pub counts: Vec<Version<PodCounts>>,
    /// The selectors of the same objects.
    pub selectors: Vec<Version<LabelSelector>>,
    /// The `maxUnavailable` of a workload in pods, while it rolls out a new template.
    pub allowances: Vec<Version<u64>>,
    /// The labels of the pod that a fact creates. A pod without an entry has the labels of the
    /// previous pod with the same owner.
    pub pod_labels: Vec<(FactId, Shared<Labels>)>,
    /// The UIDs of the mirrors of static pods.
    pub mirror_pods: Vec<Name>,
    /// The requests of the pod that a fact creates. A pod without an entry has those of the
    /// previous pod.
    pub pod_requests: Vec<(FactId, PodRequests)>,
    /// The job of the pod that a fact creates, if the pod says anything about it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub pod_jobs: Vec<(FactId, PodJob)>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PodJob {
    pub gang: Option<Name>,
    /// How long it waited in the cluster that its trace is from.
    pub recorded_wait: Option<Duration>,
}

/// The resources that the scheduler reserves for a pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PodRequests {
    pub cpu_milli: i64,
    pub memory_bytes: i64,
    #[serde(default)]
    pub gpu_milli: i64,
}

impl PodRequests {
    pub(crate) fn of(pod: &Pod) -> PodRequests {
        let resizing = pod.spec_during_resize();
        let requests = resizing.as_ref().unwrap_or(&pod.spec).borrow_requests();
        PodRequests {
            cpu_milli: requests.get("cpu").map_or(0, |amount| amount.milli_value()),
            memory_bytes: requests.get("memory").map_or(0, |amount| amount.value()),
            gpu_milli: super::gpu_milli(requests.iter()),
        }
    }
}

/// A value of an object from a time on. `None` if the object has lost it, or is deleted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Version<T> {
    pub at: Time,
    pub object: Key,
    pub value: Option<T>,
    pub cause: Option<FactId>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PodCounts {
    pub ready: u64,
    pub wanted: u64,
    pub needed: u64,
}

/// The committed change of one object.
#[derive(Clone, Copy)]
pub(crate) struct Write<'w> {
    pub at: Time,
    pub cause: Option<FactId>,
    pub key: &'w Key,
    pub old: Option<&'w Object>,
    pub new: Option<&'w Object>,
}

#[derive(Clone, Copy, Default, PartialEq)]
struct ServiceState {
    endpoints: u64,
    /// `None` while the Service does not exist.
    has_selector: Option<bool>,
}

/// Collects the [`Statuses`] of a run.
#[derive(Clone, Default)]
pub(crate) struct StatusLog {
    pub all: Statuses,
    pub release: KubernetesVersion,
    services: Map<Key, ServiceState>,
    /// The latest allowance of each workload whose template has changed.
    updated: Map<Key, Option<u64>>,
    /// The labels of the latest pod, by the observer's number of its workload.
    labels: Map<Option<u32>, Shared<Labels>>,
}

impl Write<'_> {
    fn version<T>(&self, object: &Key, value: Option<T>) -> Version<T> {
        Version { at: self.at, object: object.clone(), value, cause: self.cause }
    }
}

impl StatusLog {
    pub fn note_new_pod(&mut self, created: FactId, workload: Option<u32>, pod: &Pod) {
        if pod.is_mirror() {
            self.all.mirror_pods.push(pod.meta.uid.clone());
        }
        self.note_template(created, workload, PodRequests::of(pod), &pod.meta.labels);
        let wait = pod.meta.annotation(RECORDED_WAIT_ANNOTATION).and_then(|seconds| seconds.parse().ok());
        self.note_job(created, Gang::of(pod).map(|gang| gang.name), wait.map(Duration::from_secs_f64));
    }

    pub fn note_job(&mut self, created: FactId, gang: Option<Name>, recorded_wait: Option<Duration>) {
        if gang.is_some() || recorded_wait.is_some() {
            self.all.pod_jobs.push((created, PodJob { gang, recorded_wait }));
        }
    }

    pub fn note_template(
        &mut self,
        created: FactId,
        workload: Option<u32>,
        requests: PodRequests,
        labels: &Shared<Labels>,
    ) {
        if self.all.pod_requests.last().is_none_or(|(_, previous)| *previous != requests) {
            self.all.pod_requests.push((created, requests));
        }
        if self.labels.get(&workload) != Some(labels) {
            self.labels.insert(workload, labels.clone());
            self.all.pod_labels.push((created, labels.clone()));
        }
    }

    pub fn note(&mut self, write: Write) {
        let kind = write.key.kind();
        if kind == Kind::EndpointSlice {
            self.note_slice(write);
        } else if kind == Kind::Service {
            self.note_service(write);
        } else if kind == Kind::PodDisruptionBudget {
            self.note_budget(write);
        } else if kind.has_rollouts() {
            self.note_workload(write);
        }
    }

    fn note_slice(&mut self, write: Write) {
        let [old, new] = [write.old, write.new].map(|version| version.and_then(ready_endpoints));
        if old == new {
            return;
        }
        if let Some((service, endpoints)) = &old {
            self.services.entry(service.clone()).or_default().endpoints -= endpoints;
        }
        if let Some((service, endpoints)) = &new {
            self.services.entry(service.clone()).or_default().endpoints += endpoints;
        }
        let mut services = Vec::from_iter(old.into_iter().chain(new).map(|(service, _)| service));
        services.dedup();
        for service in services {
            if self.services[&service].has_selector.is_some() {
                self.add_endpoints(write, &service);
            }
        }
    }

    fn note_service(&mut self, write: Write) {
        let [old, new] = [write.old, write.new].map(|version| {
            let spec = &version?.as_service()?.spec;
            (!spec.selector.is_empty() && spec.kind != "ExternalName").then_some(&spec.selector)
        });
        if old != new {
            let selector = new.map(|labels| LabelSelector::of(Labels::clone(labels)));
            self.all.selectors.push(write.version(write.key, selector));
        }
        let has_selector = write.new.map(|_| new.is_some());
        let state = self.services.entry(write.key.clone()).or_default();
        if state.has_selector != has_selector {
            state.has_selector = has_selector;
            self.add_endpoints(write, write.key);
        }
    }

    fn add_endpoints(&mut self, write: Write, service: &Key) {
        let ServiceState { endpoints, has_selector } = self.services[service];
        let counts = has_selector.map(u64::from).map(|needed| PodCounts { ready: endpoints, wanted: needed, needed });
        self.all.counts.push(write.version(service, counts));
    }

    fn note_budget(&mut self, write: Write) {
        let budgets = [write.old, write.new].map(|version| version.and_then(Object::as_pod_disruption_budget));
        let [old, new] = budgets.map(|budget| budget?.spec.selector.as_deref());
        if old != new {
            self.all.selectors.push(write.version(write.key, new.cloned()));
        }
        let [old, new] = budgets.map(|budget| {
            let status = &budget?.status;
            Some(PodCounts {
                ready: status.current_healthy,
                wanted: status.expected_pods,
                needed: status.desired_healthy,
            })
        });
        if old != new {
            self.all.counts.push(write.version(write.key, new));
        }
    }

    fn note_workload(&mut self, write: Write) {
        if let Some((old, new)) = write.old.zip(write.new)
            && old.meta().generation != new.meta().generation
            && old.workload().map(|it| it.template) != new.workload().map(|it| it.template)
        {
            self.updated.entry(write.key.clone()).or_default();
        }
        let Some(known) = self.updated.get_mut(write.key) else { return };
        let rolling = write.new.filter(|new| new.rollout().is_some_and(|rollout| rollout.is_update));
        let allowance = rolling.and_then(|new| Some(max_unavailable_in(self.release, new, new.workload()?.replicas)));
        if *known != allowance {
            *known = allowance;
            self.all.allowances.push(write.version(write.key, allowance));
        }
    }
}

/// The Service of an EndpointSlice, and the number of its ready endpoints.
fn ready_endpoints(object: &Object) -> Option<(Key, u64)> {
    let slice = object.as_endpoint_slice()?;
    let service = Key::new(Kind::Service, &slice.meta.namespace, slice.meta.label(SERVICE_NAME_LABEL)?);
    Some((service, slice.endpoints.iter().filter(|endpoint| endpoint.conditions.ready).count() as u64))
}

/// Like [`max_unavailable`], but without the fields that the controllers of a release ignore.
pub fn max_unavailable_in(release: KubernetesVersion, workload: &Object, wanted: u64) -> u64 {
    if workload.as_stateful_set().is_some() && !release.has(ReleaseRule::MaxUnavailableStatefulSet) {
        return 1;
    }
    max_unavailable(workload, wanted)
}

/// How many pods the strategy of a workload allows to be missing in a roll-out.
pub fn max_unavailable(workload: &Object, wanted: u64) -> u64 {
    let of = |most: Option<&IntOrPercent>, up: bool| most.and_then(|most| most.of(wanted, up)).unwrap_or(1);
    if let Some(it) = workload.as_deployment().filter(|it| it.spec.strategy.kind != StrategyKind::Recreate) {
        deployment::scaling::max_unavailable(it)
    } else if let Some(set) = workload.as_stateful_set() {
        of(set.spec.update_strategy.rolling_update.as_ref().and_then(|it| it.max_unavailable.as_ref()), false).max(1)
    } else if let Some(set) = workload.as_daemon_set() {
        of(set.spec.update_strategy.rolling_update.as_ref().and_then(|it| it.max_unavailable.as_ref()), true)
    } else {
        wanted
    }
}
