//! The eviction of a REST client is judged by what etcd has, however far the cache lags.

use clustersim_protocol::wire::submission::{Change, FieldValidation, Submission};
use clustersim_protocol::wire::user::UserInfo;

use super::*;

/// A world with the running pod `web`, which is ready.
fn world_with_pod() -> World {
    let mut world = World::new();
    let mut web = pod("web");
    web["metadata"]["labels"] = json!({"app": "web"});
    world.create(web);
    set_ready(&mut world, "True");
    world
}

fn set_status(world: &mut World, key: Key, status: serde_json::Value) {
    world.object(Verb::Patch { key, patch: Patch::Merge(json!({"status": status})), part: Part::Status });
}

fn set_ready(world: &mut World, ready: &str) {
    let status = json!({"phase": "Running", "conditions": [{"type": "Ready", "status": ready}]});
    set_status(world, Key::pod("default", "web"), status);
}

/// Creates a budget that allows no disruption.
fn create_budget(world: &mut World, healthy: u64) -> Key {
    let spec = json!({"minAvailable": 1, "selector": {"matchLabels": {"app": "web"}}});
    let metadata = json!({"namespace": "default", "name": "web"});
    let key = world.create(json!({"kind": "PodDisruptionBudget", "metadata": metadata, "spec": spec})).key;
    set_status(world, key.clone(), json!({"observedGeneration": 1, "desiredHealthy": 1, "currentHealthy": healthy}));
    key
}

fn freeze_cache(world: &mut World) {
    world.store.watches.clear();
}

/// Evicts the pod, and returns the reason of the refusal.
fn refusal(world: &mut World) -> Option<Reason> {
    let submission = Submission {
        key: Key::pod("default", "web"),
        api_version: "v1".into(),
        part: Part::Main,
        change: Change::Evict(json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "web"}})),
        manager: "kubectl".into(),
        is_dry_run: false,
        validation: FieldValidation::default(),
        user: UserInfo::administrator(),
    };
    match world.ask(Verb::Submit(Box::new(submission))) {
        Body::Error(error) => Some(error.reason),
        _ => None,
    }
}

#[test]
fn a_new_budget_refuses_an_eviction() {
    let mut world = world_with_pod();
    freeze_cache(&mut world);
    create_budget(&mut world, 1);
    assert_eq!(refusal(&mut world), Some(Reason::TooManyRequests));
}

#[test]
fn a_deleted_budget_refuses_nothing() {
    let mut world = world_with_pod();
    let budget = create_budget(&mut world, 1);
    freeze_cache(&mut world);
    world.ask(delete(&budget, None));
    assert_eq!(refusal(&mut world), None);
}

#[test]
fn an_unready_pod_goes_once_the_budget_has_enough_healthy_ones() {
    let mut world = world_with_pod();
    set_ready(&mut world, "False");
    let budget = create_budget(&mut world, 0);
    freeze_cache(&mut world);
    assert_eq!(refusal(&mut world), Some(Reason::TooManyRequests));
    set_status(&mut world, budget, json!({"currentHealthy": 1}));
    assert_eq!(refusal(&mut world), None);
}

#[test]
fn a_pod_that_has_just_become_ready_is_protected() {
    let mut world = world_with_pod();
    set_ready(&mut world, "False");
    create_budget(&mut world, 1);
    freeze_cache(&mut world);
    set_ready(&mut world, "True");
    assert_eq!(refusal(&mut world), Some(Reason::TooManyRequests));
}
