//! Processes writes (upstream `storage/etcd3/store.go`, `GuaranteedUpdate`): admission, read from
//! the cache, change of the object, etcd transaction, answer. If the object has changed in the
//! meantime, the write is repeated with the live version.
//!
//! A cached version may be outdated. If it leads to an error or to no change, the server therefore
//! checks again with the live version before it answers.

use std::sync::Arc;

use clustersim_base::{Cause, Duration, Name, Revision, Time, shrink_if_sparse};
use clustersim_objects::{Key, Kind, LimitRange, Object, Stored};
use clustersim_protocol::wire::api::{Body, Scope, Verb};
use clustersim_protocol::wire::etcd::{
    Answer, EtcdError, KeyRange, LeaseId, Op, OpAnswer, Operation, Range, Response, Txn, Value,
};
use clustersim_protocol::wire::submission::Effect;
use clustersim_protocol::wire::{ApiError, Outbox};

use super::admission::{self, Specs};
use super::allocation;
use super::custom::held_for_cleanup;
use super::eviction::{self, Stage};
use super::limit_ranger;
use super::rest::{SubmittedWrite, managed};
use super::server::{Asker, Token, etcd_error};
use super::watch_cache;
use super::webhooks::calls::access;
use super::webhooks::outside::{self, Reviewed};
use super::write::{self, Outcome};
use super::{ApiServer, Refusal, Standard};

/// No write takes longer, whatever the timeout of requests is (upstream
/// `endpoints/handlers/rest.go`, `requestTimeoutUpperBound`).
const WRITE_LIMIT: Duration = Duration::from_secs(34);
/// Maximum number of attempts to apply a patch after conflicts (upstream
/// `MaxRetryWhenPatchConflicts`).
const PATCH_TRIES: u32 = 5;
/// `generateName` is cut to this length, so that the name has at most 63 characters with its suffix
/// (upstream `names/generate.go`).
pub(super) const GENERATED_BASE_MAX: usize = 58;

/// A write that has not been answered yet.
#[derive(Clone)]
pub(super) struct Write {
    /// `None` if the server itself makes the write.
    pub client: Option<Asker>,
    pub cause: Cause,
    pub verb: Verb,
    /// The key of the object that the current transaction writes. For a new object with
    /// `generateName`, it is incomplete until the name has been generated.
    pub key: Key,
    pub deadline: Time,
    tries: u32,
    /// The object that the transaction stores, or the last version of the object that it deletes.
    pub object: Option<Arc<Object>>,
    /// The version of a pod against which quotas have measured its resize.
    pub resized: Option<Box<Stored>>,
    deletes: bool,
    /// Whether the transaction only marks a pod as deleted, so that another one must remove it.
    marks: bool,
    /// The pod that this write has marked.
    marked: Option<Box<Stored>>,
    /// Whether the server has chosen the cluster IP of a new service. If the IP is taken, it
    /// chooses another one.
    chooses_ip: bool,
    /// The next step of an eviction. Unused for other writes.
    stage: Stage,
    /// Whether the webhooks have been asked.
    is_reviewed: bool,
    /// Whether the mutating policies have seen a new object.
    pub is_mutated: bool,
    /// What the webhooks on this machine have made of it.
    pub reviewed: Reviewed,
    /// The standard that the namespace of a new pod enforces.
    standard: Option<Standard>,
    /// The objects that admission has read from etcd, because the cache lacks them, or the pod of
    /// an eviction that waits for its budgets.
    read: Vec<Stored>,
    /// Only for the write of a REST client.
    pub submitted: Option<Box<SubmittedWrite>>,
    /// The revision that the current transaction expects.
    expected: Revision,
    /// The etcd keys of the cluster IPs and node ports that other Services have turned out to have.
    taken: Vec<String>,
}

impl Write {
    pub fn is_submitted(&self) -> bool {
        self.submitted.is_some()
    }

    pub fn is_dry_run(&self) -> bool {
        self.submitted.as_ref().is_some_and(|pending| pending.is_dry_run)
    }

    /// A real server judges an eviction by the pod and the budgets in etcd, which a client may have
    /// written a moment ago. A simulated drain cordons and lists first, so the cache will do.
    fn evicts_by_live_objects(&self) -> bool {
        matches!(self.verb, Verb::Evict { .. }) && self.is_submitted()
    }

    /// A real server deletes a pod without a grace period in two writes, and watchers see both.
    /// Simulated clients do with one.
    fn must_mark(&self, current: &Stored) -> bool {
        matches!(self.verb, Verb::Delete { .. } | Verb::Evict { .. })
            && self.is_submitted()
            && !self.is_dry_run()
            && self.key.kind() == Kind::Pod
            && current.object.meta().deletion_grace_period_seconds != Some(0)
    }

    /// The effect of an update, patch, deletion or binding.
    pub fn outcome(&mut self, specs: &mut Specs, now: Time, current: &Stored) -> Result<Outcome, ApiError> {
        if let Reviewed::Update(revision, outcome) = &self.reviewed
            && *revision == current.revision
        {
            return Ok(outcome.clone());
        }
        match &mut self.submitted {
            Some(pending) => pending.mutate(specs, now, &self.verb, current),
            None => write::mutate(specs, now, &self.verb, current)
                .map(|outcome| managed::attributed(now, &self.verb, &current.object, outcome)),
        }
    }
}

impl ApiServer {
    pub(super) fn begin_write(&mut self, now: Time, client: Option<Asker>, verb: Verb, out: &mut Outbox) {
        match verb {
            Verb::Submit(submission) => self.submit(now, client, submission, out),
            typed => self.start_write(now, client, typed, None, out),
        }
    }

    pub(super) fn start_write(
        &mut self,
        now: Time,
        client: Option<Asker>,
        verb: Verb,
        submitted: Option<Box<SubmittedWrite>>,
        out: &mut Outbox,
    ) {
        let cause = client.map_or(out.cause(), |client| client.cause);
        let key = write::key_of(&verb).expect("every write has an object");
        let deadline = now + self.config.request_timeout.min(WRITE_LIMIT);
        let is_create = matches!(verb, Verb::Create { .. });
        let number = self.number();
        self.writes.insert(
            number,
            Write {
                client,
                cause,
                verb,
                key: key.clone(),
                deadline,
                tries: 0,
                object: None,
                resized: None,
                deletes: false,
                marks: false,
                marked: None,
                chooses_ip: false,
                stage: Stage::Look,
                is_reviewed: false,
                is_mutated: false,
                reviewed: Reviewed::Nothing,
                standard: None,
                read: Vec::new(),
                submitted,
                expected: Revision::ZERO,
                taken: Vec::new(),
            },
        );
        if is_create { self.begin_create(now, number, &key, out) } else { self.mutate_cached(now, number, &key, out) }
    }

    fn begin_create(&mut self, now: Time, number: u64, key: &Key, out: &mut Outbox) {
        if !key.kind().namespaced() || key.namespace().is_empty() {
            return self.create(now, number, out);
        }
        match self.cached(&namespace_of(key)) {
            // The namespace may be so new that the cache doesn't contain it yet.
            None => self.send(
                now,
                number,
                Operation::Range(Range::one(namespace_of(key).path().clone()).into()),
                Token::Namespace(number),
                out,
            ),
            Some(namespace) => self.create_in(now, number, Some(namespace.object.clone()), out),
        }
    }

    fn mutate_cached(&mut self, now: Time, number: u64, key: &Key, out: &mut Outbox) {
        match self.cached(key).cloned() {
            Some(current) => {
                // Use the cached key, because its text is shared with the store.
                self.writes.get_mut(&number).expect("the write is in progress").key = current.key.clone();
                self.mutate(now, number, current, false, out)
            }
            None => self.read_live(now, number, out),
        }
    }

    /// An object from the cache, or one that was read from etcd for this write.
    pub(super) fn seen(&self, number: u64, key: &Key) -> Option<&Object> {
        let cached = self.kinds.get(key.kind()).and_then(|kind| kind.cache.get(key));
        let stored = cached.or_else(|| self.writes[&number].read.iter().find(|stored| stored.key == *key));
        stored.map(|stored| &*stored.object)
    }

    /// Continues a write that its webhooks have admitted.
    pub(super) fn continue_admitted(&mut self, now: Time, number: u64, out: &mut Outbox) {
        let write = &self.writes[&number];
        match write.verb {
            Verb::Create { .. } => self.charge(now, number, out),
            _ => self.mutate_cached(now, number, &write.key.clone(), out),
        }
    }

    pub(super) fn namespace_answered(
        &mut self,
        now: Time,
        number: u64,
        result: Result<Response, EtcdError>,
        out: &mut Outbox,
    ) {
        let Some(write) = self.writes.get_mut(&number) else { return };
        let namespace = match live(result) {
            Ok(namespace) => namespace,
            Err(error) => return self.refuse(number, write_error(error), out),
        };
        write.read.extend(namespace.clone());
        self.create_in(now, number, namespace.map(|stored| stored.object), out);
    }

    fn create_in(&mut self, now: Time, number: u64, namespace: Option<Arc<Object>>, out: &mut Outbox) {
        let write = self.writes.get_mut(&number).expect("the write is in progress");
        if let Err(error) = admission::namespace_allows(&write.key, namespace.as_deref()) {
            return self.refuse(number, error, out);
        }
        if write.key.kind() == Kind::Pod {
            write.standard = namespace.and_then(|namespace| Standard::of(&namespace.meta().labels));
        }
        self.create_with_references(now, number, out);
    }

    /// What a new pod names and the server has not seen.
    fn missing_reference(&self, number: u64) -> Option<(Key, ApiError)> {
        let Verb::Create { object } = &self.writes[&number].verb else { unreachable!("the write is not a create") };
        self.missing_for(number, object.as_pod()?)
    }

    /// A ServiceAccount or RuntimeClass may be so new that only etcd has it.
    fn create_with_references(&mut self, now: Time, number: u64, out: &mut Outbox) {
        let Some((key, _)) = self.missing_reference(number) else { return self.create(now, number, out) };
        self.send(now, number, Operation::Range(Range::one(key.path().clone()).into()), Token::Reference(number), out);
    }

    pub(super) fn reference_answered(
        &mut self,
        now: Time,
        number: u64,
        result: Result<Response, EtcdError>,
        out: &mut Outbox,
    ) {
        let Some(write) = self.writes.get_mut(&number) else { return };
        match live(result) {
            Err(error) => return self.refuse(number, write_error(error), out),
            Ok(Some(found)) => write.read.push(found),
            Ok(None) => {
                if let Some((_, error)) = self.missing_reference(number) {
                    return self.refuse(number, error, out);
                }
            }
        }
        self.create_with_references(now, number, out);
    }

    pub(super) fn create(&mut self, now: Time, number: u64, out: &mut Outbox) {
        if let Err(error) = self.mutate_creation(now, number, out) {
            return self.refuse(number, error, out);
        }
        if !self.outside.is_empty() && self.review_outside(now, number, outside::Stage::Mutation, out) {
            return;
        }
        match self.created(now, number) {
            Err(error) => self.refuse(number, error, out),
            Ok((object, chooses_ip)) => {
                let write = self.writes.get_mut(&number).expect("the write is in progress");
                write.key = object.key();
                write.chooses_ip = chooses_ip;
                let object = write.object.insert(Arc::new(object)).clone();
                // A service that tries another address was admitted and charged before.
                if write.tries > 0 {
                    return self.send_create(now, number, out);
                }
                if let Err(error) = self.enforce(number, Some(&object), None, out) {
                    return self.refuse(number, error, out);
                }
                if self.webhooks.is_empty() || !self.call_webhooks(now, number, (&object, None), out) {
                    self.charge(now, number, out);
                }
            }
        }
    }

    /// Returns the new object as it will be stored, and whether the server has chosen its cluster
    /// IP.
    pub(super) fn created(&mut self, now: Time, number: u64) -> Result<(Object, bool), ApiError> {
        let Verb::Create { object } = &self.writes[&number].verb else { unreachable!("the write is not a create") };
        let mut object = object.clone();
        if let Some(pod) = object.as_pod()
            && let Some(spec) = self.completed_spec(number, pod)?
            && let Object::Pod(pod) = Arc::make_mut(&mut object)
        {
            pod.spec = spec;
        }
        self.apply_service_account(number, &mut object);
        let meta = object.meta();
        let name = if meta.name.is_empty() && !meta.generate_name.is_empty() {
            let base: String = meta.generate_name.chars().take(GENERATED_BASE_MAX).collect();
            Name::from(base + &self.stream.name_suffix(5))
        } else {
            meta.name.clone()
        };
        let priority = match &*object {
            Object::Pod(pod) => {
                let key = Key::pod(&meta.namespace, &name);
                let of_name =
                    |class: &Name| self.cached(&Key::new(Kind::PriorityClass, "", class))?.object.as_priority_class();
                let global_default = || {
                    let classes = self
                        .cache(Kind::PriorityClass)
                        .objects()
                        .filter_map(|stored| stored.object.as_priority_class());
                    classes.filter(|class| class.global_default).max_by_key(|class| class.value)
                };
                Some(admission::priority(&key, &pod.spec, of_name, global_default)?)
            }
            _ => None,
        };
        if object.kind() == Kind::PersistentVolumeClaim
            && let Object::PersistentVolumeClaim(claim) = Arc::make_mut(&mut object)
        {
            let classes =
                self.cache(Kind::StorageClass).objects().filter_map(|stored| stored.object.as_storage_class());
            admission::give_class(claim, classes);
        }
        if object.as_pod().is_some_and(|pod| pod.node.is_some()) {
            self.give_topology_labels(Arc::make_mut(&mut object));
        }
        let ranges = self.limit_ranges(&object);
        if !ranges.is_empty() {
            limit_ranger::set_defaults(Arc::make_mut(&mut object), &ranges);
        }
        let uid = self.new_uid();
        let created = write::create(&self.config, &mut self.specs, now, &object, name.clone(), uid, priority.as_ref());
        let mut created = match &self.writes[&number].submitted {
            Some(pending) => pending.created(&object, &name, created)?,
            None => created?,
        };
        self.authorize_creation(number, &mut created)?;
        limit_ranger::check(&created, &ranges)?;
        if self.config.kinds.is_open() {
            admission::within_limits(&created, self.cache(Kind::Pod).count())?;
        }
        if let Some((pod, standard)) = created.as_pod().zip(self.writes[&number].standard) {
            self.check_security(pod, standard)?;
        }
        let mut chooses_ip = false;
        if let Object::Service(service) = &mut created {
            chooses_ip = self.allocate(service, None, &self.writes[&number].taken.clone())?;
        }
        Ok((created, chooses_ip))
    }

    /// The limit ranges for an object.
    pub(super) fn limit_ranges(&self, object: &Object) -> Vec<LimitRange> {
        let is_limited = matches!(object.kind(), Kind::Pod | Kind::PersistentVolumeClaim);
        if !is_limited || !self.config.kinds.contains(&Kind::LimitRange) {
            return Vec::new();
        }
        let ranges = self.cache(Kind::LimitRange).list(Kind::LimitRange, &Scope::namespace(&object.meta().namespace));
        ranges.iter().filter_map(|stored| stored.object.as_limit_range().cloned()).collect()
    }

    pub(super) fn send_create(&mut self, now: Time, number: u64, out: &mut Outbox) {
        let write = &self.writes[&number];
        let object = write.object.clone().expect("a create has an object");
        let mut txn = Txn::create(write.key.path().clone(), Value::object(object.clone()), LeaseId::default());
        self.reserve(&mut txn, write.key.path(), None, Some(&object));
        self.commit(now, number, txn, out);
    }

    /// The transaction of a dry run only compares.
    fn commit(&mut self, now: Time, number: u64, mut txn: Txn, out: &mut Outbox) {
        if self.writes[&number].is_dry_run() {
            txn.then.clear();
        }
        self.send(now, number, Operation::Txn(txn.into()), Token::Txn(number), out);
    }

    /// Refuses a write whose object doesn't exist, unless it is a submission that creates the
    /// object.
    fn absent(&mut self, now: Time, number: u64, out: &mut Outbox) {
        let write = self.writes.get_mut(&number).expect("the write is in progress");
        let key = write.key.clone();
        if let Some(marked) = write.marked.take() {
            // Another write has removed the marked pod.
            return self.finish(number, marked.because(), Ok((*marked, Effect::Removed)), out);
        }
        if let (Some(pending), Verb::Submit(submission)) = (&mut write.submitted, &write.verb) {
            match pending.creation_by(now, submission) {
                Ok(None) => {}
                Ok(Some(create)) => {
                    pending.replaced = Some(std::mem::replace(&mut write.verb, create));
                    (write.tries, write.expected) = (0, Revision::ZERO);
                    return match self.may_create(number) {
                        Ok(()) => self.begin_create(now, number, &key, out),
                        Err(error) => self.refuse(number, error, out),
                    };
                }
                Err(error) => return self.refuse(number, error, out),
            }
        }
        self.refuse(number, ApiError::not_found(&key), out);
    }

    pub(super) fn read_live(&mut self, now: Time, number: u64, out: &mut Outbox) {
        let range = Range::one(self.writes[&number].key.path().clone());
        self.send(now, number, Operation::Range(range.into()), Token::Live(number), out);
    }

    pub(super) fn live_answered(
        &mut self,
        now: Time,
        number: u64,
        result: Result<Response, EtcdError>,
        out: &mut Outbox,
    ) {
        if !self.writes.contains_key(&number) {
            return;
        }
        match live(result) {
            Err(error) => self.refuse(number, write_error(error), out),
            Ok(None) => self.absent(now, number, out),
            Ok(Some(current)) => self.mutate(now, number, current, true, out),
        }
    }

    /// Asks the webhooks about a write to an existing object, once. Returns whether any matches.
    fn review_change(&mut self, now: Time, number: u64, current: &Stored, out: &mut Outbox) -> bool {
        let write = self.writes.get_mut(&number).expect("the write is in progress");
        let is_first = !std::mem::replace(&mut write.is_reviewed, true) && write.stage == Stage::Look;
        if !is_first || !self.webhooks.cover(access(&write.verb, write.key.kind())) {
            return false;
        }
        let new = match &write.verb {
            Verb::Update { object, .. } => object.clone(),
            Verb::Patch { .. } | Verb::Submit(_) => match write.outcome(&mut self.specs, now, current) {
                Ok(Outcome::Put(new) | Outcome::Delete(new)) => new,
                Ok(Outcome::Unchanged) | Err(_) => current.object.clone(),
            },
            _ => current.object.clone(),
        };
        self.call_webhooks(now, number, (&new, Some(current)), out)
    }

    /// Applies the write to `current` and sends the result to etcd.
    pub(super) fn mutate(&mut self, now: Time, number: u64, current: Stored, is_live: bool, out: &mut Outbox) {
        let stage = || outside::Stage::Change(current.clone(), is_live);
        if !self.outside.is_empty() && self.review_outside(now, number, stage(), out) {
            return;
        }
        if !self.webhooks.is_empty() && self.review_change(now, number, &current, out) {
            return;
        }
        let write = self.writes.get_mut(&number).expect("the write is in progress");
        let is_first_step = write.stage == Stage::Look && write.marked.is_none();
        let outcome = match (&write.verb, write.stage) {
            (Verb::Evict { .. }, Stage::Look) => return self.begin_eviction(now, number, current, is_live, out),
            (Verb::Evict { pod, .. }, Stage::Budget) => eviction::counted(now, pod, &current, self.config.planted),
            (Verb::Evict { pod, .. }, Stage::Mark) => match eviction::marked(now, pod, &current) {
                Ok(Outcome::Unchanged) if is_live => return self.continue_eviction(now, number, current, out),
                outcome => outcome,
            },
            (Verb::Evict { pod, options }, Stage::Delete) => eviction::deleted(now, pod, options, &current),
            (Verb::Delete { key, .. }, _) if key.kind() == Kind::DEFINITION && self.config.kinds.is_open() => {
                write.outcome(&mut self.specs, now, &current).map(|outcome| held_for_cleanup(now, &current, outcome))
            }
            _ => write.outcome(&mut self.specs, now, &current),
        };
        let outcome = self.mutate_update(now, number, &current, outcome, out);
        let outcome = outcome.and_then(|outcome| self.check_growth(number, &current, outcome));
        let outcome = outcome.and_then(|outcome| self.check_change(number, &current, outcome));
        let outcome = outcome.and_then(|outcome| self.authorize_change(now, number, &current.object, outcome));
        let mut outcome = self.allocated(number, outcome, &current.object);
        if let (true, Ok(effect)) = (is_first_step, &outcome) {
            let new = if let Outcome::Put(new) | Outcome::Delete(new) = effect { new } else { &current.object };
            outcome = self.enforce(number, Some(new), Some(&current), out).and(outcome);
        }
        if let Ok(Outcome::Put(new)) = &outcome
            && self.charge_resize(now, number, &current, new, out)
        {
            return;
        }
        let write = self.writes.get_mut(&number).expect("the write is in progress");
        if let (true, Ok(Outcome::Put(new))) = (write.cause.is_heartbeat(), &outcome)
            && !write::renews_only(&current.object, new)
        {
            // The kubelet doesn't know yet that its node was declared as not ready.
            write.cause = Cause::NONE;
        }
        write.marks = matches!(outcome, Ok(Outcome::Delete(_))) && write.must_mark(&current);
        let (new, deletes) = match outcome {
            Err(_) | Ok(Outcome::Unchanged) if !is_live => return self.read_live(now, number, out),
            Err(error) => return self.refuse(number, error, out),
            Ok(Outcome::Unchanged) => {
                let cause = current.because();
                return self.finish(number, cause, Ok((current, Effect::Kept)), out);
            }
            Ok(Outcome::Put(new)) => (self.conditions.share(now, new), false),
            Ok(Outcome::Delete(last)) => (last, !write.marks),
        };
        let key = write.key.path().clone();
        let op = if deletes {
            Op::delete(KeyRange::One(key.clone()))
        } else {
            Op::put(key.clone(), Value::object(new.clone()), LeaseId::default())
        };
        (write.object, write.deletes, write.expected) = (Some(new.clone()), deletes, current.revision);
        let mut txn = Txn::if_unchanged(key, current.revision, op);
        self.reserve(&mut txn, current.key.path(), Some(&current.object), (!deletes).then_some(&*new));
        self.commit(now, number, txn, out);
    }

    /// In a served cluster, checks its limits, and gives a changed Service the values that its new
    /// spec needs.
    fn allocated(
        &mut self,
        number: u64,
        outcome: Result<Outcome, ApiError>,
        old: &Object,
    ) -> Result<Outcome, ApiError> {
        if !self.config.kinds.is_open() {
            return outcome;
        }
        let mut outcome = outcome?;
        if let Outcome::Put(new) = &outcome
            && new.pods() > old.pods()
        {
            admission::within_limits(new, 0)?;
        }
        if let (Outcome::Put(new), Some(old)) = (&mut outcome, old.as_service())
            && let Object::Service(service) = Arc::make_mut(new)
            && service.spec != old.spec
        {
            self.allocate(service, Some(old), &self.writes[&number].taken.clone())?;
        }
        Ok(outcome)
    }

    /// Starts an eviction by looking for the budgets of the pod's namespace.
    fn begin_eviction(&mut self, now: Time, number: u64, pod: Stored, is_live: bool, out: &mut Outbox) {
        let wants_live = self.writes[&number].evicts_by_live_objects();
        if wants_live && !is_live {
            return self.read_live(now, number, out);
        }
        if let Err(error) = self.enforce(number, None, Some(&pod), out) {
            return self.refuse(number, error, out);
        }
        if wants_live {
            let budgets = Key::new(Kind::PodDisruptionBudget, pod.key.namespace(), "");
            let range = Range::of(KeyRange::Prefix(budgets.path().clone()));
            self.writes.get_mut(&number).expect("the write is in progress").read = vec![pod];
            return self.send(now, number, Operation::Range(range.into()), Token::Budgets(number), out);
        }
        let permission = eviction::budget_to_ask(&pod, self.cache(Kind::PodDisruptionBudget).objects());
        match permission {
            Err(error) if is_live => self.refuse(number, error, out),
            Err(_) => self.read_live(now, number, out),
            Ok(None) => self.evict_from(now, number, Stage::Mark, pod, is_live, out),
            Ok(Some(budget)) => self.evict_from(now, number, Stage::Budget, budget.clone(), false, out),
        }
    }

    pub(super) fn budgets_answered(
        &mut self,
        now: Time,
        number: u64,
        result: Result<Response, EtcdError>,
        out: &mut Outbox,
    ) {
        let Some(write) = self.writes.get_mut(&number) else { return };
        let pod = write.read.pop().expect("an eviction reads its pod before the budgets");
        let budgets = match live_objects(result) {
            Ok(budgets) => budgets,
            Err(error) => return self.refuse(number, write_error(error), out),
        };
        match eviction::budget_to_ask(&pod, budgets.iter()) {
            Err(error) => self.refuse(number, error, out),
            Ok(None) => self.evict_from(now, number, Stage::Mark, pod, true, out),
            Ok(Some(budget)) => self.evict_from(now, number, Stage::Budget, budget.clone(), true, out),
        }
    }

    /// Makes the first write of an eviction, which is to the budget or to the pod.
    fn evict_from(&mut self, now: Time, number: u64, stage: Stage, first: Stored, is_live: bool, out: &mut Outbox) {
        let write = self.writes.get_mut(&number).expect("the write is in progress");
        (write.stage, write.key) = (stage, first.key.clone());
        self.mutate(now, number, first, is_live, out);
    }

    /// Continues an eviction with its next write. `written` is the object as the last write left
    /// it.
    fn continue_eviction(&mut self, now: Time, number: u64, written: Stored, out: &mut Outbox) {
        let write = self.writes.get_mut(&number).expect("the write is in progress");
        if write.stage == Stage::Mark {
            write.stage = Stage::Delete;
            return self.mutate(now, number, written, true, out);
        }
        let Verb::Evict { pod, .. } = &write.verb else { unreachable!("only an eviction has stages") };
        let pod = pod.clone();
        (write.stage, write.key, write.tries) = (Stage::Mark, pod.clone(), 0);
        match self.cached(&pod).cloned() {
            Some(pod) => self.mutate(now, number, pod, false, out),
            None => self.read_live(now, number, out),
        }
    }

    pub(super) fn txn_answered(
        &mut self,
        now: Time,
        number: u64,
        result: Result<Response, EtcdError>,
        out: &mut Outbox,
    ) {
        let Some(write) = self.writes.get_mut(&number) else { return };
        let (revision, succeeded, answers) = match result {
            Ok(Response { revision, result: Ok(Answer::Txn { succeeded, answers }), .. }) => {
                (revision, succeeded, answers)
            }
            Ok(other) => unreachable!("etcd answered a transaction with {other:?}"),
            Err(error) => return self.refuse(number, write_error(error), out),
        };
        if succeeded {
            let object = write.object.take().expect("a successful transaction has written an object");
            // An update that removes the last finalizer is never stored (`deleteDuringUpdate`).
            let is_unstored = write.is_dry_run() || (write.deletes && matches!(write.verb, Verb::Submit(_)));
            let shown = if is_unstored { write.expected } else { revision };
            let written = Stored { key: write.key.clone(), revision: shown, cause: write.cause, object };
            if let (true, Verb::Delete { options, .. } | Verb::Evict { options, .. }) = (write.marks, &mut write.verb) {
                (options.uid, options.revision) = (Some(written.object.meta().uid.clone()), None);
                write.marked = Some(Box::new(written.clone()));
                return self.mutate(now, number, written, true, out);
            }
            let effect = match write.verb {
                Verb::Evict { .. } if write.stage != Stage::Delete => {
                    return self.continue_eviction(now, number, written, out);
                }
                Verb::Create { .. } => Effect::Created,
                _ if write.deletes => Effect::Removed,
                _ => Effect::Kept,
            };
            let cause = if write.is_dry_run() { write.cause } else { Cause::revision(revision) };
            return self.finish(number, cause, Ok((written, effect)), out);
        }
        let current = match answers.first() {
            Some(OpAnswer::Range(range)) => range.kvs.first().and_then(watch_cache::stored),
            other => unreachable!("a failed transaction returns the current version, not {other:?}"),
        };
        write.tries += 1;
        write.taken.extend(allocation::taken_keys(&answers));
        // Another client was faster than this replace or apply, which now has an object to change.
        if let Some(original) = write.submitted.as_mut().and_then(|it| it.replaced.take_if(|_| current.is_some())) {
            write.verb = original;
        }
        let error = match (&write.verb, &current) {
            (Verb::Create { .. }, Some(existing)) => {
                let mut error = write::already_exists(&write.key);
                if write.submitted.is_some() && existing.object.meta().is_deleting() {
                    error.message.insert_str(0, "object is being deleted: ");
                }
                Some(error)
            }
            // The object's key is free, so another service must have the address or a port.
            (Verb::Create { .. }, None) => match write.object.as_deref().and_then(Object::as_service) {
                Some(service) if !write.chooses_ip && write.taken.is_empty() => {
                    Some(allocation::address_taken(service))
                }
                _ => return self.create(now, number, out),
            },
            (_, None) => return self.absent(now, number, out),
            (Verb::Patch { .. }, Some(_)) if write.tries >= PATCH_TRIES => Some(write::modified(&write.key)),
            (Verb::Evict { .. }, Some(_)) if write.tries >= eviction::BUDGET_TRIES => Some(write::modified(&write.key)),
            (_, Some(_)) if now >= write.deadline => Some(Refusal::write_timeout()),
            (_, Some(_)) => None,
        };
        match (error, current) {
            (None, Some(current)) => self.mutate(now, number, current, true, out),
            (error, _) => self.refuse(number, error.expect("a write to an absent object has an error"), out),
        }
    }

    fn send(&mut self, now: Time, number: u64, operation: Operation, token: Token, out: &mut Outbox) {
        let write = &self.writes[&number];
        out.because(write.cause);
        self.etcd.send(now, operation, write.deadline, token, out);
    }

    pub(super) fn refuse(&mut self, number: u64, error: ApiError, out: &mut Outbox) {
        let cause = self.writes[&number].cause;
        self.finish(number, cause, Err(error), out);
    }

    fn finish(&mut self, number: u64, cause: Cause, result: Result<(Stored, Effect), ApiError>, out: &mut Outbox) {
        let write = self.writes.remove(&number).expect("the write is in progress");
        shrink_if_sparse(&mut self.writes);
        if let Some(client) = write.client {
            let cause = if write.cause.is_heartbeat() { write.cause } else { cause };
            let is_deletion = matches!(write.verb, Verb::Delete { .. } | Verb::Evict { .. });
            let body = match (write.submitted, result) {
                (Some(pending), result) => pending.answer(&write.key, result),
                (None, Ok((_, Effect::Removed))) if is_deletion => Body::Done,
                (None, Ok((stored, _))) => Body::Object(stored),
                (None, Err(error)) => Body::Error(error),
            };
            self.reply(client, cause, body, out);
        }
    }
}

/// The API error for an error of etcd during a write.
pub(super) fn write_error(error: EtcdError) -> ApiError {
    if matches!(error, EtcdError::Timeout) { Refusal::write_timeout() } else { etcd_error(error) }
}

fn namespace_of(key: &Key) -> Key {
    Key::new(Kind::Namespace, "", key.namespace())
}

/// The object in the answer to a read of a single key.
fn live(result: Result<Response, EtcdError>) -> Result<Option<Stored>, EtcdError> {
    Ok(live_objects(result)?.pop())
}

fn live_objects(result: Result<Response, EtcdError>) -> Result<Vec<Stored>, EtcdError> {
    match result {
        Ok(Response { result: Ok(Answer::Range(range)), .. }) => {
            Ok(range.kvs.iter().filter_map(watch_cache::stored).collect())
        }
        Ok(other) => unreachable!("etcd answered a range request with {other:?}"),
        Err(error) => Err(error),
    }
}
