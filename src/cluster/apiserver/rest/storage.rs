//! What a real server does around the write of a REST client, and not around those of simulated
//! clients (apiserver `registry/generic/registry/store.go`).

use std::sync::Arc;

use clustersim_base::Time;
use clustersim_objects::{Key, Kind, Object, Stored};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{DeleteOptions, Propagation};
use serde_json::Value;

use crate::Resource;
use crate::write::{self, FOREGROUND, ORPHAN, Outcome};

/// Sets what depends on the name and the uid of a new object, and what has no manager.
pub(super) fn finish_creation(resource: &Resource, sent: &Object, created: &mut Object) {
    if resource.storage.counts_generations {
        created.meta_mut().generation = 1;
    } else if !resource.kind.has_generation_in(resource.release) {
        created.meta_mut().generation = sent.meta().generation;
    }
    (resource.kind.strategy().finish_create)(sent, created);
}

/// The admission plugin Priority refuses a pod that names another priority than its class has.
pub(super) fn check_priority(sent: &Object, created: &Object) -> Result<(), ApiError> {
    let priority = |object: &Object| object.as_pod()?.spec.priority;
    let Some((sent, computed)) = priority(sent).zip(priority(created)).filter(|(sent, computed)| sent != computed)
    else {
        return Ok(());
    };
    let why = format!(
        "the integer value of priority ({sent}) must not be provided in pod spec; priority admission controller \
         computed {computed} from the given PriorityClass name"
    );
    Err(crate::admission::forbidden(&created.key(), why))
}

/// Completes the new version of an object. `shown` and `document` are the old and new documents.
pub(super) fn finish_update(resource: &Resource, old: &Object, new: &mut Object, shown: &Value, document: &Value) {
    if resource.storage.counts_generations {
        let is_counted =
            |field: &&String| *field != "metadata" && (*field != "status" || resource.subresource("status").is_none());
        let mut fields = [shown, document].into_iter().filter_map(Value::as_object).flat_map(|fields| fields.keys());
        if fields.any(|field| is_counted(&field) && field != "apiVersion" && shown[field] != document[field]) {
            new.meta_mut().generation = old.meta().generation.max(1) + 1;
        } else if resource.custom.is_some() {
            // `write` compares the stored forms, which also differ by new defaults or versions.
            new.meta_mut().generation = old.meta().generation;
        }
    }
    (resource.kind.strategy().finish_update)(old, new);
}

/// A deletion. `policy` is the one that the client has named. Without one, the finalizers of an
/// earlier deletion stay.
pub(super) fn delete(
    resource: &Resource,
    now: Time,
    key: &Key,
    options: &DeleteOptions,
    policy: Option<Propagation>,
    current: &Stored,
) -> Result<Outcome, ApiError> {
    let is_of_policy = |finalizer: &clustersim_base::Name| *finalizer == *FOREGROUND || *finalizer == *ORPHAN;
    let has_policy = current.object.meta().finalizers.iter().any(is_of_policy);
    let (mut options, mut before) = (options.clone(), current.clone());
    match policy {
        None if !has_policy && resource.storage.orphans_by_default => {
            options.propagation = Propagation::Orphan;
        }
        Some(Propagation::Background) if has_policy => {
            Arc::make_mut(&mut before.object).meta_mut().finalizers.retain(|finalizer| !is_of_policy(finalizer));
        }
        _ => {}
    }
    Ok(match write::delete(now, key, &options, &before)? {
        Outcome::Unchanged if before.object != current.object => Outcome::Put(before.object),
        // Only a pod is marked before it is removed.
        Outcome::Delete(_) if key.kind() != Kind::Pod => Outcome::Delete(before.object),
        outcome => outcome,
    })
}
