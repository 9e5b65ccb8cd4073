//! Pods that the kubelet ends itself, although they did nothing wrong: it evicts them, or its
//! machine shuts down.

use std::sync::Arc;

use clustersim_base::{Duration, SortedMap};
use clustersim_objects::Uid;
use clustersim_protocol::wire::ObjectEvent;
use clustersim_protocol::wire::container::{ContainerId, ContainersUsage};
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::reasons::Detail;
use clustersim_protocol::wire::reasons::{Decision, Eviction};

use super::Env;
use super::admission::{PodFailure, is_critical};
use super::eviction::{Candidate, Observations, Pods, Resource, Threshold, message, rank};
use super::oom::empty_dir;
use super::pod_manager::{PodManager, Shared};
use super::pod_worker::{PodWorker, Stage};
use super::static_pods::is_static;

/// The grace period of a pod that a hard threshold evicts (`eviction_manager.go`,
/// immediateEvictionGracePeriodSeconds).
const IMMEDIATE: Duration = Duration::from_secs(1);

impl PodWorker {
    /// Ends the pod as failed. Its containers get at most this grace period.
    pub fn end(
        &mut self,
        failure: PodFailure,
        decision: Decision,
        grace: Duration,
        shared: &mut Shared,
        env: &mut Env,
    ) {
        // A pod that exceeds its own limit is no victim of its node (localStorageEviction).
        let disrupted = !matches!(decision, Decision::Evicted(Eviction::OverLimit(_)));
        let text = format!("{}: {}", failure.reason, failure.message.trim()).into();
        self.cause = env.out.record(self.fact(What::Decided { text }).with(Detail::Decision(decision)));
        self.failure = Some(Arc::new(PodFailure { disrupted, ..failure }));
        self.terminate(grace.min(self.spec_grace()), shared, env);
    }
}

impl PodManager {
    /// Whether the pod has ended and the API server knows it.
    pub fn has_reported_end(&self, pod: &Uid) -> bool {
        self.workers
            .get(pod)
            .is_none_or(|worker| worker.stage == Stage::Terminated && (is_static(worker.pod()) || !worker.reporting))
    }
}

impl Pods for PodManager {
    fn is_gone(&self, pod: &Uid) -> bool {
        self.workers.get(pod).is_none_or(|worker| worker.stage == Stage::Terminated)
    }

    fn remove_unused_images(&self, env: &mut Env) {
        self.reclaim_image_disk(env);
    }

    fn evict_over_limit(&mut self, usage: &ContainersUsage, env: &mut Env) -> Option<Uid> {
        let storage = usage.get(&Resource::Storage)?;
        let over: Vec<(Uid, Eviction)> = self
            .evictable()
            .filter(|worker| !is_critical(worker.pod()))
            .filter_map(|worker| Some((worker.uid().clone(), over_limit(worker, &used_by(worker.uid(), storage))?)))
            .collect();
        for (uid, eviction) in &over {
            self.end_evicted(uid, eviction.clone(), format!("{eviction}. "), IMMEDIATE, env);
        }
        over.into_iter().next_back().map(|(uid, _)| uid)
    }

    fn evict(
        &mut self,
        threshold: &Threshold,
        observed: &Observations,
        usage: &ContainersUsage,
        env: &mut Env,
    ) -> Option<Uid> {
        let resource = threshold.signal.resource();
        let unknown = SortedMap::new();
        let usage = usage.get(&resource).unwrap_or(&unknown);
        // Every pod has a few files, such as its logs, so it exceeds a request of 0.
        let least = i64::from(resource == Resource::Storage);
        let request =
            |worker: &PodWorker| worker.pod().spec.requests().get(resource.name()).map(|request| request.value());
        let mut candidates: Vec<Candidate<&PodWorker>> = self
            .evictable()
            .map(|worker| Candidate {
                pod: worker,
                priority: worker.pod().spec.priority.unwrap_or(0),
                usage: used_by(worker.uid(), usage).iter().map(|(_, used)| used).sum::<i64>().max(least),
                request: request(worker).unwrap_or(0),
            })
            .collect();
        rank(resource, &mut candidates);
        let worker = candidates.into_iter().map(|candidate| candidate.pod).find(|worker| !is_critical(worker.pod()))?;
        let uid = worker.uid().clone();
        let used = used_by(&uid, usage);
        let used: Vec<(&str, i64)> =
            used.iter().map(|(index, used)| (worker.spec(*index).0.name.as_str(), *used)).collect();
        let message = message(threshold, observed, worker.pod(), &used);
        let grace = if threshold.grace_period.is_none() { IMMEDIATE } else { env.config.eviction.max_pod_grace_period };
        self.end_evicted(&uid, Eviction::LowOn(resource.name().into()), message, grace, env);
        Some(uid)
    }
}

impl PodManager {
    fn evictable(&self) -> impl Iterator<Item = &PodWorker> {
        let active = self.workers.values().filter(|worker| worker.admitted && worker.stage != Stage::Terminated);
        active.filter(|worker| !worker.is_api_terminal()).map(Box::as_ref)
    }

    fn end_evicted(&mut self, uid: &Uid, eviction: Eviction, message: String, grace: Duration, env: &mut Env) {
        let failure = PodFailure::new("Evicted", message);
        if let Some(worker) = self.workers.get(uid) {
            env.out.event("kubelet", ObjectEvent::warning(&worker.stored, "Evicted", failure.message.as_str()));
        }
        self.with_worker(uid, env, |worker, shared, env| {
            worker.end(failure, Decision::Evicted(eviction), grace, shared, env)
        });
    }
}

/// What each container of a pod uses, by its index.
fn used_by(pod: &Uid, usage: &SortedMap<ContainerId, u64>) -> Vec<(u16, i64)> {
    let first = ContainerId { pod: pod.clone(), index: 0, attempt: 0 };
    let own = usage.range(first..).take_while(|(container, _)| container.pod == *pod);
    own.map(|(container, used)| (container.index, i64::try_from(*used).unwrap_or(i64::MAX))).collect()
}

/// Why a pod is evicted that uses more local storage than an `emptyDir` allows, its containers'
/// limits together, or one of them alone (`eviction_manager.go`, localStorageEviction).
fn over_limit(worker: &PodWorker, used: &[(u16, i64)]) -> Option<Eviction> {
    let written = || used.iter().filter_map(|(it, used)| Some((empty_dir(worker.pod(), worker.spec(*it).0)?, used)));
    let use_of = |volume: &str| written().filter(|((name, _), _)| **name == *volume).map(|it| it.1).sum::<i64>();
    if let Some(((volume, limit), _)) = written().find(|((volume, limit), _)| use_of(volume) > limit.value()) {
        let sentence = format!("Usage of EmptyDir volume \"{volume}\" exceeds the limit \"{limit}\"");
        return Some(Eviction::OverLimit(sentence.into()));
    }
    let name = Resource::Storage.name();
    let total: i64 = used.iter().map(|(_, used)| used).sum();
    if let Some(limit) = worker.pod().spec.limits().get(name).filter(|limit| total > limit.value()) {
        let sentence = format!("Pod ephemeral local storage usage exceeds the total limit of containers {limit}");
        return Some(Eviction::OverLimit(sentence.into()));
    }
    used.iter().find_map(|(index, used)| {
        let container = worker.spec(*index).0;
        let limit = container.resources.limits.get(name).filter(|limit| *used > limit.value())?;
        let sentence = format!("Container {} exceeded its local ephemeral storage limit \"{limit}\"", container.name);
        Some(Eviction::OverLimit(sentence.into()))
    })
}
