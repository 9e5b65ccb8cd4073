//! Computes the version of an object that a write stores (upstream
//! `registry/rest/{create,update,delete}.go`, `pods/storage`). The functions are pure: their inputs
//! are the request and the current version. Rules for a single kind are in that kind's file in
//! `objects::kinds`.
//!
//! `transaction.rs` reads the current version, and tries again if it was outdated.

use std::sync::Arc;

use clustersim_base::{Duration, KubernetesVersion, Name, Time};
use clustersim_objects::meta::MANAGED_FIELDS;
use clustersim_objects::validation::{self, Violation};
use clustersim_objects::{Condition, Conditions, Key, Kind, Meta, Object, Pod, Stored, Uid};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{DeleteOptions, Part, Patch, Propagation, Reason, Verb};

use super::Config;
use super::admission::{self, Priority, Specs};
use super::rest::errors;
use super::rest::{managed, pod_parts};

/// The effect of a write on the stored object.
#[derive(Clone, PartialEq, Debug)]
pub enum Outcome {
    Put(Arc<Object>),
    /// Contains the object's last version.
    Delete(Arc<Object>),
    /// Nothing is written.
    Unchanged,
}

pub(super) const FOREGROUND: &str = "foregroundDeletion";
pub(super) const ORPHAN: &str = "orphan";

/// The key of the object that a request writes; `None` for reads. For a create with `generateName`,
/// the name in the key is still empty.
pub fn key_of(verb: &Verb) -> Option<Key> {
    match verb {
        Verb::Create { object } | Verb::Update { object, .. } => Some(object.key()),
        Verb::Patch { key, .. } | Verb::Delete { key, .. } => Some(key.clone()),
        Verb::Bind { pod, .. } | Verb::Evict { pod, .. } => Some(pod.clone()),
        Verb::Submit(submission) => Some(submission.key.clone()),
        Verb::Get { .. }
        | Verb::List { .. }
        | Verb::ListAt { .. }
        | Verb::Watch { .. }
        | Verb::CancelWatch { .. }
        | Verb::Counted(_) => None,
    }
}

/// Returns a new object as it will be stored: with name, uid, timestamp and defaults, admitted and
/// validated. Only pods need a `priority`.
pub fn create(
    config: &Config,
    specs: &mut Specs,
    now: Time,
    object: &Object,
    name: Name,
    uid: Uid,
    priority: Option<&Priority>,
) -> Result<Object, ApiError> {
    let mut new = object.clone();
    let kind = new.kind();
    let meta = new.meta_mut();
    meta.name = name;
    meta.uid = uid;
    meta.creation_timestamp = Some(now.truncate_to_second());
    meta.deletion_timestamp = None;
    meta.deletion_grace_period_seconds = None;
    meta.generation = u64::from(kind.has_generation_in(config.release));
    if !kind.namespaced() {
        meta.namespace = Name::default();
    }
    if let Some(kueue) = &config.kueue {
        kueue.mutate(&mut new);
    }
    new.set_defaults();
    let spec_violations = specs.admit(config, &mut new, priority);
    new.prepare_create(now);
    let mut violations = validation::validate_but_pod_spec(&new);
    violations.extend(spec_violations);
    valid(kind, &new.meta().name, &violations)?;
    Ok(new)
}

/// Computes the effect of an update, patch, deletion or binding.
pub fn mutate(specs: &mut Specs, now: Time, verb: &Verb, current: &Stored) -> Result<Outcome, ApiError> {
    match verb {
        Verb::Update { object, part, revision } => {
            if revision.is_some_and(|revision| revision != current.revision) {
                return Err(modified(&object.key()));
            }
            match part {
                Part::Main => update(specs, current, object.clone()),
                Part::Status | Part::Approval => update_status(current, object),
                Part::Resize | Part::EphemeralContainers => amend_pod(current, object),
                Part::Scale => update_scale(specs, current, object),
                Part::Finalize => finalize(&current.object, object),
            }
        }
        Verb::Patch { key, patch, part } => apply_patch(specs, now, key, patch, *part, current),
        Verb::Delete { key, options } => delete(now, key, options, current),
        Verb::Bind { pod, uid, node } => bind(now, pod, uid, node, &current.object),
        Verb::Evict { .. } => unreachable!("the transaction handles evictions itself"),
        Verb::Submit(_) => unreachable!("`rest` makes an update of a submission"),
        Verb::Create { .. }
        | Verb::Get { .. }
        | Verb::List { .. }
        | Verb::ListAt { .. }
        | Verb::Watch { .. }
        | Verb::Counted(_)
        | Verb::CancelWatch { .. } => {
            unreachable!("{verb:?} does not change a stored object")
        }
    }
}

/// The version that an update or a patch would store, without admission. `None` if it stores none.
pub fn version_after(release: KubernetesVersion, now: Time, verb: &Verb, current: &Stored) -> Option<Arc<Object>> {
    match mutate(&mut Specs::new(release), now, verb, current).ok()? {
        Outcome::Put(new) => Some(new),
        Outcome::Delete(_) | Outcome::Unchanged => None,
    }
}

/// Whether the new version of a Lease or Node has no news but its times, if its kubelet reports
/// nothing else.
pub fn renews_only(old: &Object, new: &Object) -> bool {
    match (old.as_node(), new.as_node()) {
        (Some(old), Some(new)) => {
            let before = |condition: &Condition| old.status.conditions.get(&condition.kind).map(|old| old.status);
            new.status.conditions.iter().all(|condition| before(condition) == Some(condition.status))
        }
        _ => true,
    }
}

/// Replaces everything but the status and the fields that only the server sets.
fn update(specs: &mut Specs, current: &Stored, mut object: Arc<Object>) -> Result<Outcome, ApiError> {
    let (key, old) = (&current.key, &*current.object);
    same_uid(key, old.meta(), &object.meta().uid)?;
    if object.as_lease().is_some() && object.meta() == old.meta() {
        // The renewal of a Lease needs no defaults, no validation and no copy.
        return Ok(if *object == *old { Outcome::Unchanged } else { Outcome::Put(object) });
    }
    let new = Arc::make_mut(&mut object);
    keep_meta(new.meta_mut(), old.meta());
    new.prepare_update(old);
    specs.admit_changed_template(new, old);
    new.set_defaults();
    if new.raises_generation(old) && key.kind().has_generation_in(specs.release) {
        new.meta_mut().generation += 1;
    } else if changes_custom_content(old, new) {
        new.meta_mut().generation = old.meta().generation.max(1) + 1;
    }
    if *new == *old {
        return Ok(Outcome::Unchanged);
    }
    valid(key.kind(), key.name(), &validation::validate_update(old, new, specs.release))?;
    Ok(removed_or_put(old, object))
}

/// Whether a custom object changes outside of its metadata and status. One that a scenario has
/// created is stored without a generation, and served with generation 1.
fn changes_custom_content(old: &Object, new: &Object) -> bool {
    let (Object::Data(before), Object::Data(after)) = (old, new) else { return false };
    let mut fields = before.fields.keys().chain(after.fields.keys());
    old.kind().is_custom() && fields.any(|it| it != "status" && before.fields.get(it) != after.fields.get(it))
}

/// An update of `/status`.
fn update_status(current: &Stored, object: &Object) -> Result<Outcome, ApiError> {
    let (key, old) = (&current.key, &*current.object);
    same_uid(key, old.meta(), &object.meta().uid)?;
    let mut new = old.clone();
    if new.update_status(object) { Ok(put_if_changed(old, new)) } else { Err(no_status(key)) }
}

/// A REST client's write of `/status`. `new` differs from the stored object in status and metadata.
pub(super) fn replace_status(
    release: KubernetesVersion,
    current: &Stored,
    mut new: Object,
) -> Result<Outcome, ApiError> {
    let old = &*current.object;
    keep_meta(new.meta_mut(), old.meta());
    let mut merged = old.clone();
    if merged.update_status(&new) {
        *merged.meta_mut() = new.meta().clone();
        new = merged;
    }
    if new == *old {
        return Ok(Outcome::Unchanged);
    }
    valid(current.key.kind(), current.key.name(), &validation::validate_update(old, &new, release))?;
    Ok(removed_or_put(old, Arc::new(new)))
}

/// An update of `/resize` or `/ephemeralcontainers`. `rest::pod_parts` has checked the change.
fn amend_pod(current: &Stored, sent: &Object) -> Result<Outcome, ApiError> {
    let (old, mut new) = (&*current.object, sent.clone());
    keep_meta(new.meta_mut(), old.meta());
    new.prepare_update(old);
    new.meta_mut().generation += u64::from(new.raises_generation(old));
    valid(current.key.kind(), current.key.name(), &validation::validate(&new))?;
    Ok(put_if_changed(old, new))
}

/// An update of `/scale`. Only the number of pods counts.
fn update_scale(specs: &mut Specs, current: &Stored, sent: &Object) -> Result<Outcome, ApiError> {
    let mut new = Object::clone(&current.object);
    match sent.workload() {
        Some(workload) if new.scale(workload.replicas) => update(specs, current, Arc::new(new)),
        _ => Err(no_part(&current.object.key(), "scale")),
    }
}

/// An update of `/finalize`, which only namespaces have.
fn finalize(old: &Arc<Object>, object: &Object) -> Result<Outcome, ApiError> {
    same_uid(&old.key(), old.meta(), &object.meta().uid)?;
    let (Object::Namespace(namespace), Object::Namespace(sent)) = (&**old, object) else {
        return Err(ApiError::new(Reason::NotFound, "the server could not find the requested resource"));
    };
    let mut new = namespace.clone();
    new.spec.finalizers.clone_from(&sent.spec.finalizers);
    let new = Object::from(new);
    Ok(if new == **old { Outcome::Unchanged } else { removed_or_put(old, Arc::new(new)) })
}

fn apply_patch(
    specs: &mut Specs,
    now: Time,
    key: &Key,
    change: &Patch,
    part: Part,
    current: &Stored,
) -> Result<Outcome, ApiError> {
    let old = &current.object;
    match change {
        Patch::Status { object, uid } => return patch_status(key, old, object, uid),
        Patch::Condition { condition, nominated_node } => {
            return patch_condition(now, key, old, condition, nominated_node.as_ref());
        }
        Patch::Merge(_) | Patch::Strategic(_) | Patch::Json(_) => {}
    }
    let rejected = |why| {
        ApiError::new(Reason::Invalid, format!("the server rejected our request due to an error in our request: {why}"))
    };
    let mut json = old.to_json();
    let revision = serde_json::Value::String(current.revision.to_string());
    json["metadata"]["resourceVersion"] = revision.clone();
    managed::patched(managed::schema_of(key.kind()), &mut json, change).map_err(rejected)?;
    if json["metadata"].get("resourceVersion").is_some_and(|wanted| *wanted != revision) {
        return Err(modified(key));
    }
    let mut object = Object::from_json_as(key.kind(), json).map_err(|why| {
        let name = key.kind().name();
        let version = key.kind().api_version().rsplit('/').next().unwrap_or_default();
        ApiError::new(
            Reason::BadRequest,
            format!("{name} in version \"{version}\" cannot be handled as a {name}: {why}"),
        )
    })?;
    if let Some(managers) = old.meta().rest.get(MANAGED_FIELDS) {
        object.meta_mut().rest.insert(MANAGED_FIELDS, managers.clone());
    }
    if object.key() != *key {
        let why = format!(
            "the name of the object ({}) does not match the name on the URL ({})",
            object.meta().name,
            key.name()
        );
        return Err(ApiError::new(Reason::BadRequest, why));
    }
    match part {
        Part::Main => update(specs, current, Arc::new(object)),
        Part::Status | Part::Approval => update_status(current, &object),
        Part::Resize | Part::EphemeralContainers => {
            let mut violations = Vec::new();
            pod_parts::check(specs.release, part, &object, old, &mut violations);
            valid(key.kind(), key.name(), &violations)?;
            amend_pod(current, &object)
        }
        Part::Scale => update_scale(specs, current, &object),
        Part::Finalize => finalize(old, &object),
    }
}

/// A patch of `/status`, as kubelets and controllers send it.
fn patch_status(key: &Key, old: &Arc<Object>, object: &Object, uid: &Uid) -> Result<Outcome, ApiError> {
    same_uid(key, old.meta(), uid)?;
    if let (Some(pod), Some(sent)) = (old.as_pod(), object.as_pod()) {
        // This is the most frequent write. It neither copies the old status nor compares the rest.
        let status = pod.status.patched(&sent.status);
        if status == pod.status {
            return Ok(Outcome::Unchanged);
        }
        let new = Pod { meta: pod.meta.clone(), spec: pod.spec.clone(), node: pod.node.clone(), status };
        return Ok(Outcome::Put(Arc::new(new.into())));
    }
    let mut new = (**old).clone();
    if new.patch_status(object) { Ok(put_if_changed(old, new)) } else { Err(no_status(key)) }
}

pub(super) fn patch_condition(
    now: Time,
    key: &Key,
    old: &Arc<Object>,
    condition: &Condition,
    nominated_node: Option<&Name>,
) -> Result<Outcome, ApiError> {
    let mut new = (**old).clone();
    if let (Object::Pod(pod), Some(node)) = (&mut new, nominated_node) {
        pod.status.nominated_node_name = node.clone();
    }
    let Some(conditions) = new.conditions_mut() else { return Err(no_status(key)) };
    let mut condition = condition.clone();
    condition.last_transition_time.get_or_insert(now.truncate_to_second());
    conditions.set(condition);
    Ok(put_if_changed(old, new))
}

/// Deletes an object, at once or gracefully. Finalizers can delay the removal (apiserver
/// `registry/rest/delete.go`, `generic/registry/store.go`).
///
/// `Background` keeps the finalizers of an earlier deletion, since a request can't distinguish it
/// from an unspecified policy.
pub fn delete(now: Time, key: &Key, options: &DeleteOptions, current: &Stored) -> Result<Outcome, ApiError> {
    let old = &*current.object;
    admission::may_delete(key)?;
    preconditions(key, options, current)?;
    let mut new = old.clone();
    let finalizer = match options.propagation {
        Propagation::Background => None,
        Propagation::Foreground => Some((FOREGROUND, ORPHAN)),
        Propagation::Orphan => Some((ORPHAN, FOREGROUND)),
    };
    if let Some((wanted, other)) = finalizer {
        let finalizers = &mut new.meta_mut().finalizers;
        finalizers.retain(|finalizer| *finalizer != *other);
        if !finalizers.iter().any(|finalizer| *finalizer == *wanted) {
            finalizers.push(wanted.into());
        }
    }
    let grace = old.grace_period_seconds(options.grace_period_seconds);
    new.prepare_delete();
    let deleting = old.meta().deletion_timestamp.zip(old.meta().deletion_grace_period_seconds);
    let meta = new.meta_mut();
    match deleting {
        None => {
            meta.deletion_timestamp = Some((now + Duration::from_secs(grace)).truncate_to_second());
            meta.deletion_grace_period_seconds = Some(grace);
            if meta.generation > 0 || key.kind().is_custom() {
                meta.generation = meta.generation.max(1) + 1;
            }
        }
        // The period can only become shorter. It counts from the first request and doesn't end in
        // the past.
        Some((at, before)) => {
            let asked = options.grace_period_seconds.unwrap_or(before);
            if asked < before {
                let shortened = at - Duration::from_secs(before) + Duration::from_secs(asked);
                meta.deletion_timestamp = Some(shortened.max(now).truncate_to_second());
                meta.deletion_grace_period_seconds = Some(asked);
            }
        }
    }
    let gone = meta.deletion_grace_period_seconds == Some(0) && !new.is_held();
    let new = Arc::new(new);
    Ok(match gone {
        true => Outcome::Delete(new),
        false if *new == *old => Outcome::Unchanged,
        false => Outcome::Put(new),
    })
}

fn preconditions(key: &Key, options: &DeleteOptions, current: &Stored) -> Result<(), ApiError> {
    let failed = |field: &str, wanted: &str, stored: &str, happened: &str| {
        let (kind, name) = (key.kind(), key.name());
        let message = format!(
            "Operation cannot be fulfilled on {} \"{name}\": the {field} in the precondition ({wanted}) does not match \
             the {field} in record ({stored}). The object might have been {happened}",
            kind.qualified_name()
        );
        Err(errors::about(ApiError::new(Reason::Conflict, message), kind.group(), kind.name(), name))
    };
    let uid = &current.object.meta().uid;
    if let Some(wanted) = options.uid.as_ref().filter(|wanted| *wanted != uid) {
        return failed("UID", wanted, uid, "deleted and then recreated");
    }
    if let Some(wanted) = options.revision.filter(|wanted| *wanted != current.revision) {
        return failed("ResourceVersion", &wanted.to_string(), &current.revision.to_string(), "modified");
    }
    Ok(())
}

/// `pods/binding` (upstream `registry/core/pod/storage`, assignPod).
fn bind(now: Time, key: &Key, uid: &Uid, node: &Name, old: &Arc<Object>) -> Result<Outcome, ApiError> {
    let Some(pod) = old.as_pod() else {
        return Err(ApiError::new(Reason::BadRequest, format!("{key} cannot be bound: only pods can")));
    };
    same_uid(key, &pod.meta, uid)?;
    let name = key.name();
    let conflict = |why: String| {
        let message = format!("Operation cannot be fulfilled on pods/binding \"{name}\": {why}");
        Err(errors::about(ApiError::new(Reason::Conflict, message), "", "pods/binding", name))
    };
    if pod.meta.is_deleting() {
        return conflict(format!("pod {name} is being deleted, cannot be assigned to a host"));
    }
    if let Some(assigned) = &pod.node {
        return conflict(format!("pod {name} is already assigned to node \"{assigned}\""));
    }
    if !pod.spec.scheduling_gates.is_empty() {
        return conflict(format!("pod {name} has non-empty .spec.schedulingGates"));
    }
    let mut new = pod.clone();
    new.node = Some(node.clone());
    new.status.nominated_node_name = Name::default();
    new.status.conditions.set(Condition::new("PodScheduled", true, "", now));
    Ok(Outcome::Put(Arc::new(new.into())))
}

/// Removes an object that is being deleted if the update removes its last finalizer.
fn removed_or_put(old: &Object, new: Arc<Object>) -> Outcome {
    let meta = new.meta();
    if meta.is_deleting() && meta.deletion_grace_period_seconds.unwrap_or(0) == 0 && old.is_held() && !new.is_held() {
        Outcome::Delete(new)
    } else {
        Outcome::Put(new)
    }
}

fn put_if_changed(old: &Object, new: Object) -> Outcome {
    if *old == new { Outcome::Unchanged } else { Outcome::Put(Arc::new(new)) }
}

/// Restores the fields that only the server sets, and shares equal labels and annotations.
fn keep_meta(new: &mut Meta, old: &Meta) {
    new.uid = old.uid.clone();
    new.generate_name = old.generate_name.clone();
    new.creation_timestamp = old.creation_timestamp;
    new.deletion_timestamp = old.deletion_timestamp;
    new.deletion_grace_period_seconds = old.deletion_grace_period_seconds;
    new.generation = old.generation;
    new.labels.share_with(&old.labels);
    new.annotations.share_with(&old.annotations);
}

/// Checks the precondition that the object has this uid. An empty uid is no precondition.
pub(super) fn same_uid(key: &Key, meta: &Meta, wanted: &Uid) -> Result<(), ApiError> {
    if wanted.is_empty() || *wanted == meta.uid {
        return Ok(());
    }
    let why = format!(
        "Operation cannot be fulfilled on {} \"{}\": StorageError: invalid object, Code: 4, Key: {}, ResourceVersion: 0, \
         AdditionalErrorMsg: Precondition failed: UID in precondition: {wanted}, UID in object meta: {}",
        key.kind().qualified_resource(),
        key.name(),
        key.path(),
        meta.uid
    );
    Err(ApiError::new(Reason::Conflict, why))
}

/// The error for a write whose object has changed in the meantime.
pub fn modified(key: &Key) -> ApiError {
    conflict(key, "the object has been modified; please apply your changes to the latest version and try again")
}

pub(super) fn conflict(key: &Key, why: &str) -> ApiError {
    let subject = format!("{} \"{}\"", key.kind().qualified_resource(), key.name());
    ApiError::new(Reason::Conflict, format!("Operation cannot be fulfilled on {subject}: {why}"))
}

pub fn already_exists(key: &Key) -> ApiError {
    ApiError::new(
        Reason::AlreadyExists,
        format!("{} \"{}\" already exists", key.kind().qualified_resource(), key.name()),
    )
}

/// Returns the error 422 if there are violations.
pub fn valid(kind: Kind, name: &str, violations: &[Violation]) -> Result<(), ApiError> {
    if violations.is_empty() { Ok(()) } else { Err(invalid(kind, name, violations)) }
}

pub(super) fn invalid(kind: Kind, name: &str, violations: &[Violation]) -> ApiError {
    errors::invalid(kind.group(), kind.name(), name, violations.to_vec())
}

fn no_status(key: &Key) -> ApiError {
    no_part(key, "status")
}

pub(super) fn no_part(key: &Key, part: &str) -> ApiError {
    ApiError::new(
        Reason::NotFound,
        format!("the server could not find the requested resource: {} have no {part}", key.kind().resource()),
    )
}
