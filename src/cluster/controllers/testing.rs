//! A simulated API server for tests of controllers. Its store is also the controllers' cache, and
//! it answers every request at once.

use std::sync::Arc;

use clustersim_base::{Duration, Name, Revision, Time};
use clustersim_objects::{Condition, Conditions, Key, Kind, Object, Pod, Stored};
use clustersim_protocol::client::{Cache, Reply};
use clustersim_protocol::wire::api::{Part, Patch, Propagation, Reason, Verb};
use clustersim_protocol::wire::fact::Fact;
use clustersim_protocol::wire::{ApiError, ObjectEvent, Work};

use super::adapter::{ErasedController, ManagerCommand};

/// The store, the controllers under test, and everything that they have requested and recorded.
pub struct World {
    pub now: Time,
    pub cache: Cache,
    pub revision: Revision,
    pub controllers: Vec<Box<dyn ErasedController>>,
    /// All requests with their times.
    pub requests: Vec<(Time, Verb)>,
    pub facts: Vec<(Time, Fact)>,
    /// The reported events about objects.
    pub events: Vec<ObjectEvent>,
    /// The time that one pass over all nodes takes.
    pub work: Duration,
    /// Work in progress: (end, index of the controller, worker).
    working: Vec<(Time, usize, usize)>,
    /// Counter for generated names and UIDs.
    names: u64,
}

impl World {
    pub fn new(controllers: Vec<Box<dyn ErasedController>>) -> World {
        let mut world = World {
            now: Time::from_secs(1000),
            cache: Cache::default(),
            revision: Revision(1),
            controllers,
            requests: Vec::new(),
            facts: Vec::new(),
            events: Vec::new(),
            work: Duration::from_millis(1),
            working: Vec::new(),
            names: 0,
        };
        for controller in &mut world.controllers {
            controller.start(world.now, &world.cache, None);
        }
        world
    }

    /// Stores an object, or removes it if `None`, and passes the change to the controllers.
    pub fn store(&mut self, key: &Key, object: Option<Object>) -> Option<Stored> {
        self.revision = self.revision.next();
        let stored = object.map(|object| Stored::new(self.revision, clustersim_base::Cause::NONE, Arc::new(object)));
        if let Some(change) = self.cache.apply(key, stored.clone(), self.revision) {
            for controller in &mut self.controllers {
                if controller.watches().contains(&key.kind()) {
                    controller.observe(self.now, &change, &self.cache);
                }
            }
        }
        stored
    }

    /// Removes an object without notifying the controllers, as a bug would.
    pub fn remove_unseen(&mut self, key: &Key) {
        self.revision = self.revision.next();
        self.cache.apply(key, None, self.revision);
    }

    /// Creates an object as the API server would.
    pub fn create(&mut self, mut object: Object) -> Result<Stored, ApiError> {
        self.names += 1;
        let (names, now) = (self.names, self.now);
        let meta = object.meta_mut();
        if meta.name.is_empty() {
            meta.name = Name::from(format!("{}{names:05}", meta.generate_name));
        }
        meta.uid = Name::from(format!("uid-{names:05}"));
        meta.creation_timestamp = meta.creation_timestamp.or(Some(now.truncate_to_second()));
        meta.generation = 1;
        let key = object.key();
        match self.cache.get(&key) {
            Some(_) => Err(ApiError::new(Reason::AlreadyExists, "already exists")),
            None => Ok(self.store(&key, Some(object)).expect("the object was stored")),
        }
    }

    /// Changes an object as another client would.
    pub fn change<T>(&mut self, key: &Key, change: impl FnOnce(&mut Object) -> T) -> T {
        let mut object = Object::clone(&self.cache.get(key).expect("the object to change exists").object);
        let result = change(&mut object);
        self.store(key, Some(object));
        result
    }

    pub fn change_pod(&mut self, key: &Key, change: impl FnOnce(&mut Pod)) {
        self.change(key, |object| match object {
            Object::Pod(pod) => change(pod),
            other => panic!("expected a Pod, found {}", other.key()),
        });
    }

    pub fn set_ready(&mut self, key: &Key, ready: bool) {
        let now = self.now;
        self.change_pod(key, |pod| {
            pod.status.phase = clustersim_objects::Phase::Running;
            pod.status.conditions.set(Condition::new("Ready", ready, "", now));
        });
    }

    pub fn pods(&self) -> Vec<(Key, Pod)> {
        let pod = |stored: &Stored| stored.object.as_pod().expect("the list contains only this kind").clone();
        self.cache.list(Kind::Pod).map(|(key, stored)| (key.clone(), pod(stored))).collect()
    }

    /// Runs the controllers until they have nothing more to do at the current time.
    pub fn run_until_idle(&mut self) {
        let mut busy = true;
        while std::mem::take(&mut busy) {
            for at in 0..self.controllers.len() {
                let mut commands = Vec::new();
                self.controllers[at].run(self.now, &self.cache, &mut commands);
                for command in commands {
                    busy = true;
                    match command {
                        ManagerCommand::Send { worker, number, verb, .. } => {
                            self.requests.push((self.now, verb.clone()));
                            let result = self.answer(verb);
                            self.controllers[at].answer(worker, number, result);
                        }
                        ManagerCommand::Record { fact, .. } => self.facts.push((self.now, fact)),
                        ManagerCommand::Event { event, .. } => self.events.push(event),
                        ManagerCommand::Violation(violation) => panic!("{violation}"),
                        ManagerCommand::Compute { worker, work: Work::MonitorPass { .. }, .. } => {
                            self.working.push((self.now + self.work, at, worker));
                        }
                        ManagerCommand::Compute { work, .. } => panic!("no controller requests {work:?}"),
                    }
                }
            }
            let now = self.now;
            for (_, at, worker) in self.working.extract_if(.., |(done, ..)| *done <= now) {
                self.controllers[at].computed(worker);
                busy = true;
            }
        }
    }

    /// Runs the controllers until the given time.
    pub fn run_until(&mut self, until: Time) {
        loop {
            self.run_until_idle();
            let due = self.controllers.iter().map(|controller| controller.deadline());
            let next = due.chain(self.working.iter().map(|(done, ..)| *done)).min().unwrap_or(Time::NEVER);
            if next > until {
                self.now = until;
                return;
            }
            assert!(next > self.now, "a controller makes no progress at {next}");
            self.now = next;
        }
    }

    pub fn run_for(&mut self, span: Duration) {
        self.run_until(self.now + span);
    }

    fn answer(&mut self, verb: Verb) -> Result<Reply, ApiError> {
        let not_found = ApiError::not_found;
        match verb {
            Verb::Get { key, .. } => self.cache.get(&key).cloned().map(Reply::Object).ok_or_else(|| not_found(&key)),
            Verb::List { kind, scope, .. } => {
                let items = self.cache.list(kind).map(|(_, stored)| stored).filter(|it| scope.matches(&it.object));
                Ok(Reply::List { revision: self.revision, items: items.cloned().collect() })
            }
            Verb::Create { object } => self.create(Object::clone(&object)).map(Reply::Object),
            Verb::Update { object, part, revision } => {
                let key = object.key();
                let present = self.cache.get(&key).cloned().ok_or_else(|| not_found(&key))?;
                if revision.is_some_and(|revision| revision != present.revision) {
                    return Err(ApiError::new(Reason::Conflict, "the object has been modified"));
                }
                let object = merge(&present.object, &object, part);
                if object == *present.object {
                    return Ok(Reply::Object(present));
                }
                let gone = object.meta().is_deleting() && !object.is_held() && object.kind() != Kind::Pod;
                Ok(self.store(&key, (!gone).then_some(object)).map_or(Reply::Done, Reply::Object))
            }
            Verb::Patch { key, patch, .. } => {
                let present = self.cache.get(&key).cloned().ok_or_else(|| not_found(&key))?;
                let mut object = Object::clone(&present.object);
                patch_object(&mut object, patch);
                let was_held = !present.object.meta().finalizers.is_empty();
                let is_running = object.as_pod().is_some_and(|pod| pod.node.is_some());
                if was_held && object.meta().finalizers.is_empty() && object.meta().is_deleting() && !is_running {
                    self.store(&key, None);
                    return Ok(Reply::Done);
                }
                let stored = if object == *present.object { Some(present) } else { self.store(&key, Some(object)) };
                Ok(Reply::Object(stored.expect("a patched object is not deleted")))
            }
            Verb::Delete { key, options } => {
                let present = self.cache.get(&key).cloned().ok_or_else(|| not_found(&key))?;
                let mut object = Object::clone(&present.object);
                let graceful = object.as_pod().is_some_and(|pod| pod.node.is_some() && !pod.status.phase.is_terminal());
                let finalizer = match options.propagation {
                    Propagation::Background => None,
                    Propagation::Foreground => Some("foregroundDeletion"),
                    Propagation::Orphan => Some("orphan"),
                };
                let stays = finalizer.is_some() || !object.meta().finalizers.is_empty();
                if !stays && (!graceful || options.grace_period_seconds == Some(0)) {
                    self.store(&key, None);
                    return Ok(Reply::Done);
                }
                let grace = if graceful { Duration::from_secs(30) } else { Duration::ZERO };
                let meta = object.meta_mut();
                meta.finalizers.extend(finalizer.map(Name::new));
                meta.deletion_timestamp = meta.deletion_timestamp.or(Some((self.now + grace).truncate_to_second()));
                Ok(Reply::Object(self.store(&key, Some(object)).expect("the object was stored")))
            }
            other => panic!("no controller sends {other:?}"),
        }
    }
}

/// The object after an update of its main part or its status.
fn merge(present: &Object, new: &Object, part: Part) -> Object {
    match part {
        Part::Main => {
            let mut merged = new.clone();
            merged.prepare_update(present);
            merged.meta_mut().generation += u64::from(merged.raises_generation(present));
            merged
        }
        Part::Status | Part::Approval => {
            let mut merged = present.clone();
            assert!(merged.update_status(new), "{} has no status", present.key());
            merged
        }
        Part::Scale => {
            let mut merged = present.clone();
            let replicas = new.workload().map_or(0, |workload| workload.replicas);
            assert!(merged.scale(replicas), "{} can't be scaled", present.key());
            merged
        }
        Part::Finalize | Part::Resize | Part::EphemeralContainers => new.clone(),
    }
}

fn patch_object(object: &mut Object, patch: Patch) {
    match (object, patch) {
        (Object::Pod(pod), Patch::Condition { condition, .. }) => {
            pod.status.conditions.set(condition);
        }
        (Object::Pod(pod), Patch::Strategic(change)) => {
            match change["metadata"]["$deleteFromPrimitiveList/finalizers"].as_array() {
                Some(removed) => pod.meta.finalizers.retain(|it| removed.iter().all(|removed| *removed != **it)),
                None => pod.status.phase = clustersim_objects::Phase::Failed,
            }
        }
        (object, Patch::Merge(value)) => {
            let given = value["metadata"]["annotations"].as_object().expect("only annotations are merged").clone();
            object.meta_mut().annotations.update(|annotations| {
                for (key, value) in given {
                    annotations.insert(key.into(), value.as_str().expect("an annotation is a string").into());
                }
            });
        }
        (_, other) => panic!("no controller sends {other:?}"),
    }
}
