//! `kubectl patch --subresource resize` for a pod, or for each pod that a workload selects.

use clustersim_base::{Name, Time};
use clustersim_objects::{Key, Kind, Pod, Resources};
use clustersim_protocol::client::Reply;
use clustersim_protocol::wire::api::{Part, Patch, Reason, Scope, Verb};
use clustersim_protocol::wire::{ApiError, Outbox};
use serde_json::{Value, json};

use super::{Action, Operator, Stage};

/// The only field of an [`Action::Patch`] that is a resize. Its value is the patch for each pod.
const DIRECTIVE: &str = "$resize";

impl Action {
    /// Gives a container other resources in place. `key` is that of a pod or a workload.
    pub fn resize(key: Key, container: &Name, resources: &Resources) -> Action {
        let patch = json!({ "spec": { "containers": [{ "name": container, "resources": resources }] } });
        Action::Patch { key, fields: json!({ DIRECTIVE: patch }) }
    }

    pub fn is_resize(&self) -> bool {
        matches!(self, Action::Patch { fields, .. } if fields.get(DIRECTIVE).is_some())
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum ResizeStage {
    /// Reads the pod or the workload.
    Read,
    List(Box<Scope>),
    /// Patches the last of these pods.
    Patch(Vec<Key>),
}

impl ResizeStage {
    /// `None` when all pods are patched.
    pub(super) fn request(&self, key: &Key, fields: &Value) -> Option<Verb> {
        Some(match self {
            ResizeStage::Read => Verb::Get { key: key.clone(), fresh: true },
            ResizeStage::List(scope) => Verb::List { kind: Kind::Pod, scope: Scope::clone(scope), fresh: true },
            ResizeStage::Patch(left) => {
                let patch = Patch::Strategic(fields[DIRECTIVE].clone());
                Verb::Patch { key: left.last()?.clone(), patch, part: Part::Resize }
            }
        })
    }

    fn advance(&mut self, result: Result<Reply, ApiError>) -> Result<(), ApiError> {
        match (&mut *self, result) {
            // A pod may have been deleted since the list.
            (ResizeStage::Patch(left), Ok(_) | Err(ApiError { reason: Reason::NotFound, .. })) => _ = left.pop(),
            (_, Err(error)) => return Err(error),
            (ResizeStage::Read, Ok(Reply::Object(live))) => {
                let labels = live.object.workload().and_then(|workload| workload.selector.cloned());
                *self = match labels {
                    Some(_) => {
                        ResizeStage::List(Box::new(Scope { labels, ..Scope::namespace(&live.object.meta().namespace) }))
                    }
                    None => ResizeStage::Patch(vec![live.key]),
                };
            }
            (ResizeStage::List(_), Ok(Reply::List { items, .. })) => {
                let active = items.iter().rev().filter(|stored| stored.object.as_pod().is_some_and(Pod::is_active));
                let left = Vec::from_iter(active.map(|stored| stored.key.clone()));
                if left.is_empty() {
                    return Err(ApiError::new(Reason::NotFound, "the workload has no pods"));
                }
                *self = ResizeStage::Patch(left);
            }
            (stage, Ok(reply)) => unreachable!("the request of {stage:?} was answered with {reply:?}"),
        }
        Ok(())
    }
}

impl Operator {
    pub(super) fn resize_answered(
        &mut self,
        now: Time,
        number: usize,
        result: Result<Reply, ApiError>,
        out: &mut Outbox,
    ) {
        let Stage::Resize(stage) = &mut self.tasks[number].stage else { unreachable!("the task is no resize") };
        match stage.advance(result) {
            Ok(()) => self.go_on(now, number, out),
            Err(error) => self.fail(number, &error, out),
        }
    }
}
