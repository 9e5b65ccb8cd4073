//! A client of `sim serve` that changes and deletes whatever it finds, also the objects that only
//! controllers should touch.

use clustersim_base::Duration;
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::api::{Part, Patch, Verb};
use clustersim_protocol::wire::submission::{Change, FieldValidation, Submission};
use clustersim_protocol::wire::user::UserInfo;
use clustersim_simulator::engine::plan::OutsideInput;
use clustersim_simulator::host::sim::Run;
use serde_json::json;

use super::generator::Dice;

/// Sends random requests between these times, in milliseconds.
pub fn disturb(run: &mut Run, (begin, end): (u64, u64), seed: u64) {
    let mut dice = Dice::new(seed, "client");
    let mut now = begin;
    while now < end {
        now += dice.pause() + dice.pause();
        let at = run.plan.start + Duration::from_millis(now);
        run.run_until(at);
        if let Some(submission) = request(run, &mut dice) {
            run.feed(at, OutsideInput::Request(Verb::Submit(Box::new(submission))));
        }
    }
}

fn request(run: &Run, dice: &mut Dice) -> Option<Submission> {
    use Kind::*;
    let kind =
        dice.pick(&[Pod, Pod, Pod, Pod, ReplicaSet, Deployment, StatefulSet, Job, EndpointSlice, ControllerRevision]);
    let is_meant = |key: &Key| key.kind() == kind && ["default", "shop"].contains(&key.namespace());
    let objects = run.engine.actors.observer().truth().select(|it| is_meant(&it.key) && it.key.name() != "kubernetes");
    let stored = (!objects.is_empty()).then(|| dice.pick(&objects))?;
    let key = stored.key.clone();
    let text = stored.object.to_json().to_string();
    // If a Deployment has a claim, a second pod beside its own could never start.
    let is_of_deployment = key.name().starts_with("dep");
    let is_single = is_of_deployment && text.contains("persistentVolumeClaim");
    let most_replicas = if is_single { 1 } else { 2 };
    // An orphaned ephemeral claim blocks the next pod of that name for ever.
    let has_own_claim = kind == Pod && text.contains("volumeClaimTemplate");
    let orphan = if is_single || has_own_claim { "Background" } else { "Orphan" };
    let merge = |patch| Change::Patch(Patch::Merge(patch));
    let change = match (kind, dice.between(0, 4)) {
        (Pod, 0) => {
            Change::Evict(json!({ "apiVersion": "policy/v1", "kind": "Eviction", "metadata": { "name": key.name() } }))
        }
        (Pod, 1) => Change::Delete(json!({ "gracePeriodSeconds": 0 })),
        (Pod, 2) if is_of_deployment && !is_single => {
            merge(json!({ "metadata": { "labels": { "pod-template-hash": null, "app": null } } }))
        }
        (Deployment | StatefulSet, 0..=2) => merge(json!({ "spec": { "replicas": dice.between(0, most_replicas) } })),
        (Deployment | StatefulSet, 3) => merge(json!({
            "spec": { "template": { "metadata": { "annotations": { "nth": dice.between(0, 3).to_string() } } } },
        })),
        _ => Change::Delete(
            json!({ "propagationPolicy": dice.pick(&["Background", "Background", "Foreground", orphan]) }),
        ),
    };
    let (api_version, manager) = (kind.api_version().into(), "test".into());
    Some(Submission {
        key,
        api_version,
        part: Part::Main,
        change,
        manager,
        user: UserInfo::administrator(),
        is_dry_run: false,
        validation: FieldValidation::Strict,
    })
}
