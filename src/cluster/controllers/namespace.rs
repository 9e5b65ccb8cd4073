//! Empties namespaces that are being deleted (k/k `pkg/controller/namespace`).
//!
//! Pods go first. When no pod is left, the other kinds follow, one after the other. Then the
//! controller removes the finalizer `kubernetes`, and the API server removes the namespace. While
//! objects are left, the controller comes back after an estimate of the time that they need.
//!
//! Upstream requests the deletion of all objects of a kind at once. The API server then deletes
//! them one by one. This controller sends these deletions itself.

use std::sync::Arc;

use clustersim_base::{Duration, Name, Order, SortedMap, Time};
use clustersim_objects::namespace::KUBERNETES;
use clustersim_objects::{Condition, Conditions, Definition, Key, Kind, Namespace, ServedKinds, Stored};
use clustersim_protocol::client::{Cache, Change, Reply};
use clustersim_protocol::wire::api::{DeleteOptions, Part, Reason, Scope, Verb};
use clustersim_protocol::wire::fact::Subject;

use super::{Answers, Controller, Items, Requests, SyncResult, decided};

/// Time between a change of a namespace that is being deleted and the reaction to it. It lets all
/// API servers see the deletion, so that they refuse new objects (`namespaceDeletionGracePeriod`).
const DELAY: Duration = Duration::from_secs(5);
/// How long finalizers may take, in seconds (`finalizerEstimateSeconds`).
const FINALIZER_ESTIMATE: u64 = 15;
/// Number of namespaces that are emptied at the same time (`ConcurrentNamespaceSyncs`).
const WORKERS: usize = 10;

/// Deletes the content of namespaces.
#[derive(Clone)]
pub struct NamespaceController {
    /// The namespaced kinds that the API server serves, pods first.
    kinds: Vec<Kind>,
    /// Whether definitions add further kinds at run time.
    follows_definitions: bool,
}

/// One pass over the content of a namespace.
#[derive(Clone, Debug)]
pub struct Pass {
    /// The live version.
    namespace: Stored,
    /// The kinds that were served when the pass began.
    kinds: Vec<Kind>,
    /// The index of the kind whose objects are being deleted.
    nth: usize,
    /// How long the objects of this kind may still take, in seconds.
    estimate: u64,
    /// The objects of this kind that are still to be deleted, last first.
    to_delete: Vec<Key>,
    result: Content,
}

/// What a pass has left in the namespace.
#[derive(Clone, Debug, Default, PartialEq)]
struct Content {
    /// The longest estimate of all kinds, in seconds.
    estimate: u64,
    errors: Vec<String>,
    /// Number of objects by resource.
    remaining: SortedMap<String, usize>,
    /// Number of objects by finalizer.
    finalizers: SortedMap<Name, usize>,
    /// Pods are left, so the other kinds were not touched.
    has_pods: bool,
}

/// The request that a sync is waiting for.
#[derive(Clone, Debug)]
pub enum DeletionWait {
    /// The live read of the namespace.
    Namespace,
    /// The list of a kind's objects before their deletion.
    Listing(Box<Pass>),
    /// The deletion of one object.
    Deleting(Box<Pass>),
    /// The list of the objects that are left.
    Verifying(Box<Pass>),
    /// The update of the namespace's conditions.
    Status(Box<Pass>),
    /// The removal of the finalizer.
    Last,
}

impl NamespaceController {
    /// `kinds` are the kinds that the API server serves.
    pub fn new(kinds: &ServedKinds) -> NamespaceController {
        let follows_definitions = kinds.is_open();
        let mut kinds: Vec<Kind> = kinds.iter().copied().filter(|kind| kind.namespaced()).collect();
        kinds.order_by_key(|kind| *kind != Kind::Pod);
        NamespaceController { kinds, follows_definitions }
    }

    fn current_kinds(&self, cache: &Cache) -> Vec<Kind> {
        let definitions = cache.list(Kind::DEFINITION).filter(|_| self.follows_definitions);
        let defined = definitions.filter_map(|(_, stored)| Definition::of(&stored.object)?.established_kind());
        self.kinds.iter().copied().chain(defined.filter(|it| it.namespaced() && !self.kinds.contains(it))).collect()
    }

    /// Lists the objects of the pass's kind, or ends the pass after the last kind.
    fn next_kind(&self, now: Time, mut pass: Box<Pass>, out: &mut Requests<Key>) -> SyncResult<DeletionWait> {
        if pass.nth < pass.kinds.len() && !pass.result.has_pods {
            out.send(self.list(&pass));
            return SyncResult::Await(DeletionWait::Listing(pass));
        }
        let mut changed = namespace_in(&pass.namespace).clone();
        if !pass.result.set_conditions(&mut changed, now) {
            return end(&pass, out);
        }
        let object = Arc::new(changed.into());
        out.send(Verb::Update { object, part: Part::Status, revision: Some(pass.namespace.revision) });
        pass.to_delete.clear();
        SyncResult::Await(DeletionWait::Status(pass))
    }

    fn list(&self, pass: &Pass) -> Verb {
        let scope = Scope::namespace(&pass.namespace.object.meta().name);
        Verb::List { kind: pass.kinds[pass.nth], scope, fresh: true }
    }

    /// Deletes the next object of the kind. After the last one, lists those that are left.
    fn delete_next(&self, mut pass: Box<Pass>, out: &mut Requests<Key>) -> SyncResult<DeletionWait> {
        match pass.to_delete.pop() {
            Some(key) => {
                out.send(Verb::Delete { key, options: DeleteOptions::default() });
                SyncResult::Await(DeletionWait::Deleting(pass))
            }
            None => {
                out.send(self.list(&pass));
                SyncResult::Await(DeletionWait::Verifying(pass))
            }
        }
    }
}

/// Ends a pass: removes the finalizer, or comes back later.
fn end(pass: &Pass, out: &mut Requests<Key>) -> SyncResult<DeletionWait> {
    if !pass.result.errors.is_empty() {
        return SyncResult::Retry;
    }
    if pass.result.estimate > 0 {
        out.enqueue_after(pass.namespace.key.clone(), Duration::from_secs(pass.result.estimate / 2 + 1));
        return SyncResult::Done;
    }
    let mut finalized = namespace_in(&pass.namespace).clone();
    finalized.spec.finalizers.retain(|finalizer| *finalizer != *KUBERNETES);
    let object = Arc::new(finalized.into());
    out.send(Verb::Update { object, part: Part::Finalize, revision: Some(pass.namespace.revision) });
    SyncResult::Await(DeletionWait::Last)
}

fn namespace_in(stored: &Stored) -> &Namespace {
    stored.object.as_namespace().expect("the key of a namespace leads to a namespace")
}

/// How long the pods may need to end, in seconds: the longest grace period. 0 if that time has
/// already passed since the deletion of the namespace (`estimateGracefulTermination`).
fn estimate(pods: &[Stored], deleted: Duration) -> u64 {
    let running = pods.iter().filter_map(|stored| stored.object.as_pod()).filter(|pod| !pod.status.phase.is_terminal());
    let longest = running.map(|pod| pod.spec.termination_grace_period_seconds.unwrap_or(0)).max().unwrap_or(0);
    if deleted >= Duration::from_secs(longest) { 0 } else { longest }
}

impl Content {
    /// Notes the objects of a kind that are left after their deletion. It is an error if there is
    /// no reason for it.
    fn add(&mut self, kind: Kind, namespace: &str, left: &[Stored], estimate: u64) {
        let mut estimate = estimate;
        if left.is_empty() {
            self.estimate = self.estimate.max(estimate);
            return;
        }
        self.has_pods |= kind == Kind::Pod;
        self.remaining.insert(format!("{}.{}", kind.resource(), kind.group()), left.len());
        for finalizer in left.iter().flat_map(|stored| &stored.object.meta().finalizers) {
            *self.finalizers.entry(finalizer.clone()).or_default() += 1;
        }
        if estimate == 0 && left.iter().any(|stored| !stored.object.meta().finalizers.is_empty()) {
            estimate = FINALIZER_ESTIMATE;
        }
        if estimate == 0 {
            let version = kind.api_version().rsplit('/').next().unwrap_or_default();
            self.errors.push(format!(
                "unexpected items still remain in namespace: {namespace} for gvr: {}/{version}, Resource={}",
                kind.group(),
                kind.resource()
            ));
        }
        self.estimate = self.estimate.max(estimate);
    }

    /// Updates the conditions of the namespace (`status_condition_utils.go`). Returns whether they
    /// have changed.
    fn set_conditions(&self, namespace: &mut Namespace, now: Time) -> bool {
        let counts = |counts: Vec<String>| (!counts.is_empty()).then(|| counts.join(", "));
        let failed = (!self.errors.is_empty()).then(|| {
            let count = self.errors.len();
            format!("Failed to delete all resource types, {count} remaining: {}", self.errors.join(", "))
        });
        // While pods are left, upstream doesn't report what remains.
        let (mut remaining, mut finalizers) = (None, None);
        if !self.has_pods {
            let resources = self.remaining.iter().map(|(name, count)| format!("{name} has {count} resource instances"));
            let held = self.finalizers.iter().map(|(name, count)| format!("{name} in {count} resource instances"));
            remaining = counts(resources.collect()).map(|text| format!("Some resources are remaining: {text}"));
            finalizers = counts(held.collect())
                .map(|text| format!("Some content in the namespace has finalizers remaining: {text}"));
        }
        let all = [
            (
                "NamespaceDeletionDiscoveryFailure",
                None,
                "DiscoveryFailed",
                "ResourcesDiscovered",
                "All resources successfully discovered",
            ),
            (
                "NamespaceDeletionGroupVersionParsingFailure",
                None,
                "GroupVersionParsingFailed",
                "ParsedGroupVersions",
                "All legacy kube types successfully parsed",
            ),
            (
                "NamespaceDeletionContentFailure",
                failed,
                "ContentDeletionFailed",
                "ContentDeleted",
                "All content successfully deleted, may be waiting on finalization",
            ),
            (
                "NamespaceContentRemaining",
                remaining,
                "SomeResourcesRemain",
                "ContentRemoved",
                "All content successfully removed",
            ),
            (
                "NamespaceFinalizersRemaining",
                finalizers,
                "SomeFinalizersRemain",
                "ContentHasNoFinalizers",
                "All content-preserving finalizers finished",
            ),
        ];
        let mut changed = false;
        for (kind, problem, bad, good, no_problem) in all {
            let reason = if problem.is_some() { bad } else { good };
            let message = problem.clone().map_or(no_problem.into(), Into::into);
            let condition = Condition { message, ..Condition::new(kind, problem.is_some(), reason, now) };
            changed |= namespace.status.conditions.set(condition);
        }
        changed
    }
}

impl Controller for NamespaceController {
    type Item = Key;
    type Progress = DeletionWait;

    /// k/k `cmd/kube-controller-manager/app/core.go`, `startNamespaceController`
    const RATE_FACTORS: (u64, u64) = (20, 100);
    /// `nsControllerRateLimiter`
    const LONGEST_BACK_OFF: Duration = Duration::from_secs(60);

    fn name(&self) -> &'static str {
        "namespace-controller"
    }

    fn workers(&self) -> usize {
        WORKERS
    }

    fn watches(&self) -> &[Kind] {
        if self.follows_definitions { &[Kind::Namespace, Kind::DEFINITION] } else { &[Kind::Namespace] }
    }

    fn items_for(&mut self, _now: Time, change: &Change, _cache: &Cache, items: &mut Items<Key>) {
        if change.kind() == Kind::Namespace
            && change.new.as_ref().is_some_and(|stored| stored.object.meta().is_deleting())
        {
            items.add_after(change.key.clone(), DELAY);
        }
    }

    fn reconcile(&mut self, _now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<DeletionWait> {
        if cache.get(key).is_none() {
            return SyncResult::Done;
        }
        out.send(Verb::Get { key: key.clone(), fresh: true });
        SyncResult::Await(DeletionWait::Namespace)
    }

    fn resume(
        &mut self,
        now: Time,
        key: &Key,
        progress: DeletionWait,
        answers: &Answers,
        cache: &Cache,
        out: &mut Requests<Key>,
    ) -> SyncResult<DeletionWait> {
        match progress {
            DeletionWait::Namespace => {
                let Some(live) = answers.object(0) else { return answers.last() };
                let namespace = namespace_in(live);
                if !namespace.meta.is_deleting() || namespace.spec.finalizers.is_empty() {
                    return SyncResult::Done;
                }
                let (namespace, result) = (live.clone(), Content::default());
                self.next_kind(
                    now,
                    Box::new(Pass {
                        namespace,
                        kinds: self.current_kinds(cache),
                        nth: 0,
                        estimate: 0,
                        to_delete: Vec::new(),
                        result,
                    }),
                    out,
                )
            }
            DeletionWait::Listing(mut pass) => {
                let Ok(Reply::List { items, .. }) = answers.get(0) else { return SyncResult::Retry };
                if items.is_empty() {
                    pass.nth += 1;
                    return self.next_kind(now, pass, out);
                }
                let deleted =
                    pass.namespace.object.meta().deletion_timestamp.map_or(Duration::ZERO, |at| now.since(at));
                pass.estimate = estimate(items, deleted);
                let new = items.iter().rev().filter(|stored| !stored.object.meta().is_deleting());
                pass.to_delete = new.map(|stored| stored.key.clone()).collect();
                if !pass.to_delete.is_empty() {
                    let kind = pass.kinds[pass.nth];
                    let text = match pass.to_delete.len() {
                        1 => format!("delete its {kind}"),
                        count => format!("delete its {count} {}", kind.resource()),
                    };
                    out.record(decided(Subject::Object(key.clone()), text));
                }
                self.delete_next(pass, out)
            }
            DeletionWait::Deleting(pass) if answers.all_ok_or_gone() => self.delete_next(pass, out),
            DeletionWait::Deleting(_) => SyncResult::Retry,
            DeletionWait::Verifying(mut pass) => {
                let Ok(Reply::List { items, .. }) = answers.get(0) else { return SyncResult::Retry };
                pass.result.add(pass.kinds[pass.nth], key.name(), items, pass.estimate);
                pass.nth += 1;
                self.next_kind(now, pass, out)
            }
            DeletionWait::Status(mut pass) => match answers.object(0) {
                Some(updated) => {
                    pass.namespace = updated.clone();
                    end(&pass, out)
                }
                None if answers.failed_with(0, Reason::NotFound) => SyncResult::Done,
                None => SyncResult::Retry,
            },
            DeletionWait::Last => answers.last(),
        }
    }
}

#[cfg(test)]
mod tests {
    use clustersim_objects::{Meta, Object, Pod, Service};

    use super::*;
    use crate::adapter::Adapter;
    use crate::testing::World;

    /// A namespace that is being deleted, with a running pod and a Service.
    fn world() -> (World, Key, Key, Key) {
        let mut world = World::new(vec![Adapter::boxed(NamespaceController::new(&ServedKinds::default()))]);
        let mut namespace = Namespace { meta: Meta::named("", "old"), ..Namespace::default() };
        namespace.spec.finalizers = vec![KUBERNETES.into()].into();
        let namespace = world.create(namespace.into()).unwrap().key;
        let mut pod = Pod { meta: Meta::named("old", "web-1"), node: Some("worker-1".into()), ..Pod::default() };
        pod.spec.update(|spec| spec.termination_grace_period_seconds = Some(30));
        pod.status.phase = clustersim_objects::Phase::Running;
        let pod = world.create(pod.into()).unwrap().key;
        let service = Service { meta: Meta::named("old", "web"), ..Service::default() };
        let service = world.create(service.into()).unwrap().key;
        let now = world.now;
        world.change(&namespace, |object| object.meta_mut().deletion_timestamp = Some(now));
        (world, namespace, pod, service)
    }

    #[test]
    fn pods_go_first_and_the_namespace_last() {
        let (mut world, namespace, pod, service) = world();
        world.run_for(Duration::from_millis(4900));
        assert!(world.requests.is_empty(), "the controller waits for 5 s");
        world.run_for(Duration::from_secs(1));
        assert!(world.cache.get(&pod).unwrap().object.meta().is_deleting());
        assert!(!world.cache.get(&service).unwrap().object.meta().is_deleting());
        world.store(&pod, None);
        world.run_for(Duration::from_secs(5));
        assert!(world.cache.get(&service).is_none() && world.cache.get(&namespace).is_none());
    }

    #[test]
    fn a_pod_that_has_ended_but_stays_is_an_error_and_tried_again_with_back_off() {
        let (mut world, namespace, pod, _) = world();
        world.run_for(Duration::from_secs(6));
        world.change_pod(&pod, |pod| pod.status.phase = clustersim_objects::Phase::Succeeded);
        world.run_for(Duration::from_secs(5));
        let Object::Namespace(held) = &*world.cache.get(&namespace).unwrap().object else { panic!("a namespace") };
        let failure = held.status.conditions.get("NamespaceDeletionContentFailure").unwrap();
        assert_eq!(
            failure.message,
            "Failed to delete all resource types, 1 remaining: unexpected items still remain in namespace: old for \
             gvr: /v1, Resource=pods"
        );
        let reads = |world: &World| world.requests.iter().filter(|(_, verb)| matches!(verb, Verb::Get { .. })).count();
        let before = reads(&world);
        world.run_for(Duration::from_secs(600));
        assert!((before + 10..before + 20).contains(&reads(&world)), "at least once a minute");
    }
}
