//! The controllers that run inside each API server: they accept the names of a definition,
//! establish it, and delete its objects before it goes away.
//!
//! All writes have preconditions, so several servers may do the same work.

use std::sync::Arc;

use clustersim_base::{Duration, Order, SortedMap, SortedSet, Time};
use clustersim_objects::kinds::data::definition::{APPROVAL, default_names, is_protected};
use clustersim_objects::{Definition, Key, Kind, Object, Stored};
use clustersim_protocol::wire::Outbox;
use clustersim_protocol::wire::api::{DeleteOptions, Part, Verb};
use serde_json::{Value, json};

use super::serving::definition_in;
use super::{elements, text};
use crate::ApiServer;
use crate::server::Timer;
use crate::write::Outcome;

/// The finalizer that keeps a definition until its objects are gone.
const CLEANUP: &str = "customresourcecleanup.apiextensions.k8s.io";
/// How long the clean-up waits after a change, so that it sees the objects that were being created.
const CLEANUP_DELAY: Duration = Duration::from_millis(50);
/// Time until the next look at a group, in case a write fails.
const RETRY_PERIOD: Duration = Duration::from_secs(1);
/// Maximum number of objects of a kind that one pass deletes.
const BATCH: usize = 500;

/// The definition that has each name of a group. Kinds (true) and resources are separate spaces.
type Taken<'a> = SortedMap<(bool, String), &'a Key>;

impl ApiServer {
    pub(super) fn plan_upkeep(&mut self, now: Time, definition: Definition) {
        self.definitions.unsettled.insert(definition.group().to_owned());
        self.arm_upkeep(if definition.meta.is_deleting() { now + CLEANUP_DELAY } else { now });
    }

    /// Continues the clean-up of a kind whose objects have changed.
    pub(super) fn objects_changed(&mut self, now: Time, kind: Kind) {
        let key = Key::new(Kind::DEFINITION, "", &kind.qualified_resource());
        if let Some(stored) = self.cached(&key).filter(|stored| stored.object.meta().is_deleting()).cloned() {
            self.plan_upkeep(now, definition_in(&stored));
        }
    }

    fn arm_upkeep(&mut self, at: Time) {
        if at < self.definitions.due {
            self.definitions.due = at;
            self.arm(at, Timer::Definitions);
        }
    }

    pub(crate) fn keep_up_definitions(&mut self, now: Time, out: &mut Outbox) {
        if now < self.definitions.due {
            return;
        }
        self.definitions.due = Time::NEVER;
        let busy: SortedSet<Key> = self.writes.values().map(|write| write.key.clone()).collect();
        for group in std::mem::take(&mut self.definitions.unsettled) {
            let Some(writes) = self.upkeep_of(now, &group, &busy) else { continue };
            self.definitions.unsettled.insert(group);
            self.arm_upkeep(now + RETRY_PERIOD);
            writes.into_iter().for_each(|verb| self.begin_write(now, None, verb, out));
        }
        if let Some(next) = self.definitions.trusted_from.values().copied().filter(|at| *at > now).min() {
            self.arm_upkeep(next);
        }
    }

    /// The writes that a group needs now. `busy` are the objects that are being written. `None` if
    /// nothing is left to do until something changes.
    fn upkeep_of(&self, now: Time, group: &str, busy: &SortedSet<Key>) -> Option<Vec<Verb>> {
        let known = self.definitions.known.values();
        let mut members: Vec<_> = known.filter(|(stored, _)| definition_in(stored).group() == group).collect();
        members.order_by_key(|(stored, _)| stored.revision);
        let mut taken = Taken::new();
        for (stored, _) in &members {
            take(&mut taken, &stored.key, &definition_in(stored).status["acceptedNames"]);
        }
        let (mut writes, mut waits) = (Vec::new(), false);
        for (stored, kind) in members {
            let definition = definition_in(stored);
            let mut new = Object::clone(&stored.object);
            if !definition.meta.is_deleting() {
                let status = status_of(now, &stored.key, definition, &taken);
                take(&mut taken, &stored.key, &status["acceptedNames"]);
                set_status(&mut new, status);
            } else if kind.is_some_and(|kind| !self.cache(kind).is_filled() || busy.iter().any(|it| it.kind() == kind))
            {
                waits = true;
            } else if let Some(kind) = kind.filter(|kind| self.cache(*kind).objects().next().is_some()) {
                let objects = self.cache(kind).objects().filter(|it| !it.object.meta().is_deleting());
                writes.extend(objects.take(BATCH).map(deletion));
                set_terminating(
                    now,
                    &mut new,
                    ["InstanceDeletionInProgress", "CustomResource deletion is in progress"],
                );
            } else if self.definitions.trusted_from.get(&stored.key).is_some_and(|from| now < *from) {
                waits = true;
            } else {
                new.meta_mut().finalizers.retain(|finalizer| *finalizer != *CLEANUP);
            }
            if new != *stored.object {
                waits = true;
                let update = Verb::Update { object: Arc::new(new), part: Part::Main, revision: Some(stored.revision) };
                writes.extend((!busy.contains(&stored.key)).then_some(update));
            }
        }
        (waits || !writes.is_empty()).then_some(writes)
    }
}

fn deletion(stored: &Stored) -> Verb {
    let options = DeleteOptions { uid: Some(stored.object.meta().uid.clone()), ..DeleteOptions::default() };
    Verb::Delete { key: stored.key.clone(), options }
}

/// The fields of `names`: whether they name a kind, and the reason for a conflict.
const NAMES: [(&str, bool, &str); 5] = [
    ("plural", false, "PluralConflict"),
    ("singular", false, "SingularConflict"),
    ("shortNames", false, "ShortNamesConflict"),
    ("kind", true, "KindConflict"),
    ("listKind", true, "ListKindConflict"),
];

/// A name or a list of names.
fn each(names: &Value) -> impl Iterator<Item = &str> {
    elements(names).iter().chain([names]).filter_map(Value::as_str).filter(|name| !name.is_empty())
}

fn take<'a>(taken: &mut Taken<'a>, owner: &'a Key, names: &Value) {
    for (field, is_kind, _) in NAMES {
        each(&names[field]).for_each(|name| _ = taken.entry((is_kind, name.to_owned())).or_insert(owner));
    }
}

/// The status that a definition should have. Each name is accepted unless another definition has
/// it. A definition stays established when a later name is refused.
fn status_of(now: Time, key: &Key, definition: Definition, taken: &Taken) -> Value {
    let mut status = if definition.status.is_object() { definition.status.clone() } else { json!({}) };
    let mut accepted = definition.spec["names"].as_object().cloned().unwrap_or_default();
    default_names(&mut accepted);
    let mut conflict = None;
    for (field, is_kind, reason) in NAMES {
        let is_taken = |name: &&str| taken.get(&(is_kind, (*name).to_owned())).is_some_and(|owner| *owner != key);
        let wanted = accepted.get(field).into_iter().flat_map(each);
        let refused: Vec<String> = wanted.filter(is_taken).map(|name| format!("{name:?} is already in use")).collect();
        if !refused.is_empty() {
            let all = refused.join(", ");
            conflict = Some((reason, if refused.len() == 1 { all } else { format!("[{all}]") }));
            accepted.remove(field);
            accepted.extend(status["acceptedNames"].get(field).map(|before| (field.to_owned(), before.clone())));
        }
    }
    status["acceptedNames"] = accepted.into();
    if let Some(approval) = definition.meta.annotation(APPROVAL).filter(|_| is_protected(definition.group())) {
        let (holds, reason, message) = match approval.starts_with("unapproved") {
            true => (false, "UnapprovedAnnotation", format!("not approved: {:?}", approval.as_str())),
            false => (true, "ApprovedAnnotation", format!("approved in {approval}")),
        };
        set_condition(now, &mut status, "KubernetesAPIApprovalPolicyConformant", holds, [reason, &message]);
    }
    let words = conflict.as_ref().map_or(["NoConflicts", "no conflicts found"], |(reason, message)| [reason, message]);
    set_condition(now, &mut status, "NamesAccepted", conflict.is_none(), words);
    if !definition.is("Established") {
        let words = match conflict {
            None => ["InitialNamesAccepted", "the initial names have been accepted"],
            Some(_) => ["NotAccepted", "not all names are accepted"],
        };
        set_condition(now, &mut status, "Established", conflict.is_none(), words);
    }
    // The definitions of a scenario have not passed the checks of REST clients.
    if elements(&status["storedVersions"]).is_empty() {
        let stored = definition.versions().iter().filter(|version| version["storage"] == true);
        status["storedVersions"] = stored.map(|version| text(&version["name"])).collect();
    }
    status
}

fn set_condition(now: Time, status: &mut Value, name: &str, holds: bool, [reason, message]: [&str; 2]) {
    let mut conditions = elements(&status["conditions"]).to_vec();
    let state = if holds { "True" } else { "False" };
    let place = conditions.iter().position(|condition| condition["type"] == name);
    let since = match place.map(|place| &conditions[place]).filter(|old| old["status"] == state) {
        Some(old) => old["lastTransitionTime"].clone(),
        None => json!(now.truncate_to_second()),
    };
    let new = json!({"type": name, "status": state, "lastTransitionTime": since, "reason": reason, "message": message});
    match place {
        Some(place) => conditions[place] = new,
        None => conditions.push(new),
    }
    status["conditions"] = conditions.into();
}

fn set_status(object: &mut Object, status: Value) {
    if let Object::Data(data) = object
        && data.fields.get("status") != Some(&status)
    {
        data.fields.insert("status", status);
    }
}

fn set_terminating(now: Time, object: &mut Object, words: [&str; 2]) {
    let status = Definition::of(object).map(|definition| definition.status).filter(|status| status.is_object());
    let mut status = status.map_or_else(|| json!({}), Value::clone);
    set_condition(now, &mut status, "Terminating", true, words);
    set_status(object, status);
}

/// Turns the outcome of the first deletion of a definition into a wait for the deletion of its
/// objects.
pub(crate) fn held_for_cleanup(now: Time, current: &Stored, outcome: Outcome) -> Outcome {
    let mut new = match outcome {
        Outcome::Put(new) | Outcome::Delete(new) if !current.object.meta().is_deleting() => new,
        later => return later,
    };
    let message = "CustomResourceDefinition marked for deletion; CustomResource deletion will begin soon";
    set_terminating(now, Arc::make_mut(&mut new), ["InstanceDeletionPending", message]);
    let meta = Arc::make_mut(&mut new).meta_mut();
    (meta.deletion_timestamp, meta.deletion_grace_period_seconds) = (Some(now.truncate_to_second()), None);
    meta.generation = current.object.meta().generation;
    if meta.finalizers.iter().all(|finalizer| *finalizer != *CLEANUP) {
        meta.finalizers.push(CLEANUP.into());
    }
    Outcome::Put(new)
}
