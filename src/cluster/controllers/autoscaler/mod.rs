//! The controller of HorizontalPodAutoscalers (k/k `pkg/controller/podautoscaler`). Every 15 s it
//! reads the size of a workload, compares the metrics of its pods with their targets, and writes a
//! new size through the subresource `scale`.
//!
//! [`metrics`] computes the metrics, [`replicas`] the size that a metric asks for, [`limits`] how
//! fast it may change, and [`decision`] all of one sync. They are pure functions.
//!
//! A sync that changes nothing is followed by syncs that also change nothing, unless the metrics,
//! the pods or the endpoints change. The controller computes when the metrics will make a
//! difference and sleeps until then. A change of a pod or of an endpoint wakes it for the next
//! sync. So an idle autoscaler causes no events.

mod decision;
mod endpoints;
pub mod failure;
pub mod hits;
mod limits;
pub mod metrics;
mod replicas;
mod rows;
mod target;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod upstream_cases;

use std::sync::Arc;

use clustersim_base::{Duration, KubernetesVersion, Map, Name, ReleaseRule, SortedMap, SortedSet, Time};
use clustersim_objects::autoscaler::{AutoscalerStatus, Metric, MetricKind};
use clustersim_objects::{HorizontalPodAutoscaler, Key, Kind, Object, Pod, Stored};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::ObjectEvent;
use clustersim_protocol::wire::api::{Part, Reason, Verb};
use clustersim_protocol::wire::fact::{Subject, What};
use decision::{MetricReading, ScaleDecision, ScaleSize, ScaleWarning, View, decide, rescaled, set};
use endpoints::Endpoints;
use limits::Memory;
use metrics::{MetricSources, MetricsPipeline};
use replicas::Settings;
use target::Target;

use super::{Answers, Controller, Items, Requests, SyncResult, decided};

/// Time between two syncs of an autoscaler (`--horizontal-pod-autoscaler-sync-period`).
const PERIOD: Duration = Duration::from_secs(15);
/// How often the controller tries to write a size that others change at the same time (client-go
/// `util/retry`, `DefaultRetry`).
const TRIES: u32 = 5;
/// The longest sleep, in syncs: one hour.
const LONGEST_SLEEP: u64 = 240;

/// Adapts the size of workloads to their load.
#[derive(Clone)]
pub struct AutoscalerController {
    sources: Arc<MetricSources>,
    settings: Settings,
    endpoints: Endpoints,
    states: SortedMap<Key, State>,
    /// By namespace: the autoscalers that have ended a sync since a pod or slice last changed.
    sleepers: Map<Name, SortedSet<Key>>,
    /// Whether autoscalers can have their own tolerance (feature gate HPAConfigurableTolerance).
    has_tolerances: bool,
    /// How long a new or changed autoscaler waits for its sync. Earlier releases wait for a whole
    /// period (`NewDefaultHPARateLimiter`).
    first_wait: Duration,
    /// The longest sleep, in syncs. 1: the controller polls.
    longest_sleep: u64,
}

/// What the controller remembers about an autoscaler.
#[derive(Clone)]
struct State {
    memory: Memory,
    size: ScaleSize,
    /// The end of the last sync, and the planned time of the next one.
    synced: Time,
    next: Time,
    /// The number of syncs that the next sleep may skip at most. It grows with each sleep that
    /// nothing interrupts, so that a busy autoscaler doesn't look ahead in vain.
    patience: u64,
    /// The facts about metrics that were recorded last.
    recorded: Vec<What>,
}

/// What a sync is waiting for.
#[derive(Clone, Debug)]
pub enum HpaWait {
    /// The live read of the target.
    Reading,
    /// The new size. `tries` counts the attempts.
    Scaling { decision: Box<ScaleDecision>, tries: u32 },
    /// The live read of the target after a conflict.
    Rereading { decision: Box<ScaleDecision>, tries: u32 },
    /// The status update.
    Status,
}

impl AutoscalerController {
    pub fn new(sources: Arc<MetricSources>, version: KubernetesVersion) -> AutoscalerController {
        AutoscalerController {
            sources,
            settings: Settings::default(),
            endpoints: Endpoints::default(),
            states: SortedMap::new(),
            sleepers: Map::default(),
            has_tolerances: version.has(ReleaseRule::HpaConfigurableTolerance),
            first_wait: if version.has(ReleaseRule::HpaGeneration) { Duration::ZERO } else { PERIOD },
            longest_sleep: LONGEST_SLEEP,
        }
    }

    /// The metrics of an autoscaler at a time.
    fn measure(
        &self,
        autoscaler: &HorizontalPodAutoscaler,
        pods: &[&Pod],
        cache: &Cache,
        now: Time,
    ) -> Vec<Result<MetricReading, String>> {
        let pipeline = MetricsPipeline { sources: &self.sources, endpoints: &self.endpoints, cache };
        autoscaler.spec.metrics.iter().map(|metric| measure(&pipeline, metric, pods, now)).collect()
    }

    /// Decides about a target with these pods and this size.
    fn decide(
        &self,
        stored: &Stored,
        (pods, size): (&[&Pod], ScaleSize),
        cache: &Cache,
        memory: &mut Memory,
        now: Time,
    ) -> ScaleDecision {
        let autoscaler = autoscaler(stored);
        let measured = self.measure(autoscaler, pods, cache, now);
        let problem = rivals(autoscaler, cache).or_else(|| Target::of(autoscaler, cache)?.lacks_selector(cache));
        let behavior = autoscaler.spec.behavior.as_ref().filter(|_| self.has_tolerances);
        let settings = &behavior.map_or(self.settings, |behavior| self.settings.with_tolerances_of(behavior));
        let view = View { autoscaler, size, pods, measured: &measured, problem, settings, now };
        decide(&view, memory)
    }

    /// Continues a sync after the target has been read.
    fn sync(
        &mut self,
        now: Time,
        key: &Key,
        target: &Stored,
        cache: &Cache,
        out: &mut Requests<Key>,
    ) -> SyncResult<HpaWait> {
        let Some(stored) = cache.get(key) else { return SyncResult::Done };
        let Some(found) = Target::of(autoscaler(stored), cache) else { return self.finish(now, key, 1, out) };
        let size = match found.size(&target.object) {
            Ok(size) => size,
            Err(why) => return self.no_size(now, stored, &why, cache, out),
        };
        let mut state = self.states.remove(key).unwrap_or_else(|| State::new(size, now));
        // The syncs that were skipped would have made the same proposal as the last one.
        if let Some((_, last)) =
            state.memory.proposals.last().copied().filter(|_| now.since(state.synced) >= PERIOD * 2)
        {
            state.memory.propose(now - PERIOD, last);
        }
        state.size = size;
        let decision = self.decide(stored, (&found.pods(cache), size), cache, &mut state.memory, now);
        let rows = rows::metric_facts(autoscaler(stored), &decision, size);
        if rows != state.recorded {
            for what in &rows {
                out.record(clustersim_protocol::wire::Fact::new(Subject::Object(key.clone()), what.clone()));
            }
            state.recorded = rows;
        }
        self.states.insert(key.clone(), state);
        warn(stored, &decision.warnings, out);
        match &decision.rescale {
            None => self.write_status(now, key, decision.status, cache, out),
            Some((wanted, reason)) => {
                out.record(decided(Subject::Object(key.clone()), format!("New size: {wanted}; reason: {reason}")));
                out.send(found.resized(target, *wanted));
                SyncResult::Await(HpaWait::Scaling { decision: Box::new(decision), tries: 1 })
            }
        }
    }

    /// Ends a sync whose target has no size.
    fn no_size(
        &mut self,
        now: Time,
        stored: &Stored,
        why: &str,
        cache: &Cache,
        out: &mut Requests<Key>,
    ) -> SyncResult<HpaWait> {
        let mut status = autoscaler(stored).status.clone();
        let message = format!("the HPA controller was unable to get the target's current scale: {why}");
        set(&mut status, "AbleToScale", false, "FailedGetScale", message, now);
        warn(stored, &[ScaleWarning { reason: "FailedGetScale", message: why.to_owned() }], out);
        self.write_status(now, &stored.key, status, cache, out)
    }

    fn write_status(
        &mut self,
        now: Time,
        key: &Key,
        status: AutoscalerStatus,
        cache: &Cache,
        out: &mut Requests<Key>,
    ) -> SyncResult<HpaWait> {
        let Some(stored) = cache.get(key) else { return SyncResult::Done };
        let old = autoscaler(stored);
        if old.status == status {
            let skipped = self.idle_syncs(now, stored, cache);
            return self.finish(now, key, skipped, out);
        }
        let object = HorizontalPodAutoscaler { status, ..old.clone() };
        let object = Arc::new(Object::from(object));
        out.send(Verb::Update { object, part: Part::Status, revision: Some(stored.revision) });
        SyncResult::Await(HpaWait::Status)
    }

    /// Plans the next sync. `count` is 1, or more if the syncs in between change nothing.
    fn finish(&mut self, now: Time, key: &Key, count: u64, out: &mut Requests<Key>) -> SyncResult<HpaWait> {
        if let Some(state) = self.states.get_mut(key) {
            (state.synced, state.next) = (now, now + PERIOD * count);
            self.sleepers.entry(key.namespace().into()).or_default().insert(key.clone());
        }
        out.enqueue_after(key.clone(), PERIOD * count);
        SyncResult::Done
    }

    /// The number of the next sync that may change something, counted from 1.
    fn idle_syncs(&mut self, now: Time, stored: &Stored, cache: &Cache) -> u64 {
        let Some(state) = self.states.get(&stored.key) else { return 1 };
        // A custom object may change its size without a change of its pods.
        let Some(target) = Target::of(autoscaler(stored), cache).filter(|it| !it.key.kind().is_custom()) else {
            return 1;
        };
        let pods = target.pods(cache);
        let mut memory = state.memory.clone();
        let most = state.patience.min(self.longest_sleep);
        let changes = |count: &u64| {
            let decision = self.decide(stored, (&pods, state.size), cache, &mut memory, now + PERIOD * *count);
            let is_quiet = decision.rescale.is_none() && decision.warnings.is_empty();
            !is_quiet || decision.status != autoscaler(stored).status
        };
        let first = (1..most).find(changes);
        let count = first.unwrap_or(most);
        if let Some(state) = self.states.get_mut(&stored.key).filter(|_| first.is_none()) {
            state.patience = (state.patience * 2).min(LONGEST_SLEEP);
        }
        count
    }

    /// Wakes the autoscalers of a namespace that sleep for more than one sync.
    fn wake(&mut self, now: Time, namespace: &str, items: &mut Items<Key>) {
        for key in self.sleepers.remove(namespace).into_iter().flatten() {
            let Some(state) = self.states.get_mut(&key) else { continue };
            let next = now.next_tick(state.synced + PERIOD, PERIOD);
            if next < state.next {
                (state.next, state.patience) = (next, 1);
                items.add_after(key, next.since(now));
            }
        }
    }
}

impl State {
    fn new(size: ScaleSize, now: Time) -> State {
        let memory = Memory::new(size.desired, now);
        State { memory, size, synced: now, next: now, patience: 1, recorded: Vec::new() }
    }
}

impl Controller for AutoscalerController {
    type Item = Key;
    type Progress = HpaWait;

    fn name(&self) -> &'static str {
        "horizontal-pod-autoscaler"
    }

    /// `--concurrent-horizontal-pod-autoscaler-syncs`
    fn workers(&self) -> usize {
        5
    }

    fn watches(&self) -> &'static [Kind] {
        &[Kind::HorizontalPodAutoscaler, Kind::Pod, Kind::EndpointSlice]
    }

    fn items_for(&mut self, now: Time, change: &Change, cache: &Cache, items: &mut Items<Key>) {
        match change.kind() {
            Kind::HorizontalPodAutoscaler => {
                let spec = |stored: &Option<Stored>| stored.as_ref().map(|stored| autoscaler(stored).spec.clone());
                if change.new.is_none() {
                    self.states.remove(&change.key);
                    if let Some(sleepers) = self.sleepers.get_mut(change.key.namespace()) {
                        sleepers.remove(&change.key);
                    }
                } else if spec(&change.old) != spec(&change.new) {
                    items.add_after(change.key.clone(), self.first_wait);
                }
            }
            kind => {
                if kind == Kind::EndpointSlice {
                    self.endpoints.observe(now, change, cache, &self.sources.traffic);
                }
                self.wake(now, change.key.namespace(), items);
            }
        }
    }

    /// A new controller has no earlier recommendations, so it decides differently.
    fn may_leave(&self, _now: Time, _key: &Key, _cache: &Cache) -> bool {
        true
    }

    fn reconcile(&mut self, now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<HpaWait> {
        let Some(stored) = cache.get(key) else { return SyncResult::Done };
        let reference = &autoscaler(stored).spec.scale_target_ref;
        match Target::of(autoscaler(stored), cache) {
            Some(target) => {
                out.send(Verb::Get { key: target.key, fresh: true });
                SyncResult::Await(HpaWait::Reading)
            }
            None => {
                let why =
                    format!("no matches for kind \"{}\" in version \"{}\"", reference.kind, reference.api_version);
                self.no_size(now, stored, &why, cache, out)
            }
        }
    }

    fn resume(
        &mut self,
        now: Time,
        key: &Key,
        progress: HpaWait,
        answers: &Answers,
        cache: &Cache,
        out: &mut Requests<Key>,
    ) -> SyncResult<HpaWait> {
        let Some(stored) = cache.get(key) else { return SyncResult::Done };
        match progress {
            HpaWait::Reading => match (answers.object(0), answers.get(0)) {
                (Some(target), _) => self.sync(now, key, target, cache, out),
                (None, Err(error)) => self.no_size(now, stored, &error.to_string(), cache, out),
                (None, Ok(_)) => self.no_size(now, stored, "the target is gone", cache, out),
            },
            HpaWait::Scaling { mut decision, tries } => {
                let (wanted, why) = decision.rescale.clone().expect("only a new size is written");
                match answers.get(0) {
                    Ok(_) => {
                        rescaled(&mut decision.status, wanted, now);
                        let message = format!("New size: {wanted}; reason: {why}");
                        out.event(ObjectEvent::normal(stored, "SuccessfulRescale", message));
                        if let Some(state) = self.states.get_mut(key)
                            && autoscaler(stored).spec.behavior.is_some()
                        {
                            state.memory.rescaled(now, state.size.desired, wanted);
                        }
                    }
                    Err(error) if error.reason == Reason::Conflict && tries < TRIES => {
                        if let Some(target) = Target::of(autoscaler(stored), cache) {
                            out.send(Verb::Get { key: target.key, fresh: true });
                            return SyncResult::Await(HpaWait::Rereading { decision, tries });
                        }
                    }
                    Err(error) => {
                        let message = format!("New size: {wanted}; reason: {why}; error: {error}");
                        warn(stored, &[ScaleWarning { reason: "FailedRescale", message }], out);
                        let message = format!("the HPA controller was unable to update the target scale: {error}");
                        set(&mut decision.status, "AbleToScale", false, "FailedUpdateScale", message, now);
                        decision.status.desired_replicas = autoscaler(stored).status.desired_replicas;
                    }
                }
                self.write_status(now, key, decision.status, cache, out)
            }
            HpaWait::Rereading { decision, tries } => match (answers.object(0), &decision.rescale) {
                (Some(target), Some((wanted, _))) if let Some(found) = Target::of(autoscaler(stored), cache) => {
                    out.send(found.resized(target, *wanted));
                    SyncResult::Await(HpaWait::Scaling { decision, tries: tries + 1 })
                }
                _ => self.finish(now, key, 1, out),
            },
            HpaWait::Status => self.finish(now, key, 1, out),
        }
    }
}

fn autoscaler(stored: &Stored) -> &HorizontalPodAutoscaler {
    stored.object.as_horizontal_pod_autoscaler().expect("the keys of this controller are those of its kind")
}

/// Refuses to scale a workload that several autoscalers have as their target.
fn rivals(autoscaler: &HorizontalPodAutoscaler, cache: &Cache) -> Option<(&'static str, String)> {
    let (namespace, target) = (&autoscaler.meta.namespace, autoscaler.target()?);
    let same = cache.autoscalers_of(&target);
    let names: Vec<String> = same.take(2).map(|(key, _)| format!("{namespace}/{}", key.name())).collect();
    let message = || format!("pods of {target} are controlled by more than one HPA (e.g. [{}])", names.join(" "));
    (names.len() > 1).then(|| ("AmbiguousSelector", message()))
}

/// The value of a metric, or upstream's reason why there is none.
fn measure(pipeline: &MetricsPipeline, metric: &Metric, pods: &[&Pod], now: Time) -> Result<MetricReading, String> {
    if pipeline.sources.outages.iter().any(|outage| outage.contains(&now)) {
        return Err("unable to fetch metrics: the server is currently unable to handle the request".to_owned());
    }
    let per_pod = |samples: Vec<_>, api: &str| match samples.iter().any(Option::is_some) {
        true => Ok(MetricReading::Pods(samples)),
        false => Err(format!("no metrics returned from {api} metrics API")),
    };
    let unknown = |api: &str, name: &str| {
        format!("unable to fetch metrics from {api} metrics API: the server could not find the metric {name}")
    };
    let resource = |source: &Option<clustersim_objects::autoscaler::ResourceMetric>| {
        let source = source.as_ref().ok_or("no resource is given")?;
        if !pipeline.sources.has_usage() {
            return Err(NO_METRICS_SERVER.to_owned());
        }
        let container = Some(source.container.as_str()).filter(|name| !name.is_empty());
        per_pod(pipeline.resource(pods, &source.name, container, now), "resource")
    };
    match metric.kind {
        MetricKind::Unknown => Err("the metric has no type".to_owned()),
        MetricKind::Resource => resource(&metric.resource),
        MetricKind::ContainerResource => resource(&metric.container_resource),
        MetricKind::Pods => {
            let name = metric.pods.as_ref().map_or("", |source| &source.metric.name);
            per_pod(pipeline.of_pods(pods, name, now).ok_or_else(|| unknown("custom", name))?, "custom")
        }
        MetricKind::Object => {
            let name = metric.object.as_ref().map_or("", |source| &source.metric.name);
            pipeline.total(name, now).map(MetricReading::Total).ok_or_else(|| unknown("custom", name))
        }
        MetricKind::External => {
            let name = metric.external.as_ref().map_or("", |source| &source.metric.name);
            pipeline.total(name, now).map(MetricReading::Total).ok_or_else(|| unknown("external", name))
        }
    }
}

const NO_METRICS_SERVER: &str = "unable to fetch metrics from resource metrics API: the server could not find the \
                                 requested resource (get pods.metrics.k8s.io)";

fn warn(stored: &Stored, notices: &[ScaleWarning], out: &mut Requests<Key>) {
    for ScaleWarning { reason, message } in notices {
        out.event(ObjectEvent::warning(stored, reason, message.as_str()));
    }
}
