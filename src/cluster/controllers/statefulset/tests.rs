use clustersim_objects::workload::PodManagementPolicy;
use clustersim_objects::{Condition, Conditions, Phase, Resource};
use clustersim_test_support::upstream_cases::{check, expect};
use serde_json::{Value, json};

use super::claims::ClaimOwner;
use super::decision::outdated;
use super::*;
use crate::adapter::Adapter;
use crate::testing::World;

const NOW: Time = Time::from_secs(1_000);

/// A StatefulSet with three replicas and these other fields of the spec.
fn set(spec: &Value) -> StatefulSet {
    let mut object = json!({"metadata": {"name": "web", "namespace": "default", "uid": "set"}, "spec": {
        "replicas": 3,
        "selector": {"matchLabels": {"app": "web"}},
        "template": {
            "metadata": {"labels": {"app": "web"}},
            "spec": {"containers": [{"name": "web", "image": "web:old"}]},
        },
    }});
    for (name, value) in spec.as_object().expect("the spec is an object") {
        object["spec"][name] = value.clone();
    }
    let mut set: StatefulSet = serde_json::from_value(object).expect("the fields are those of a StatefulSet");
    set.set_defaults();
    set
}

fn set_image(set: &mut StatefulSet, image: &str) {
    set.spec.template.spec.update(|spec| spec.containers[0].image = image.into());
}

fn set_ready(pod: &mut Pod) {
    pod.status.phase = Phase::Running;
    pod.status.conditions.set(Condition::new("Ready", true, "", NOW));
}

/// A StatefulSet whose creations and deletions succeed at once.
struct Model {
    version: KubernetesVersion,
    set: StatefulSet,
    pods: Vec<Pod>,
    revisions: Vec<ControllerRevision>,
}

impl Model {
    /// All pods exist and are ready.
    fn new(set: StatefulSet) -> Model {
        let mut model = Model { version: KubernetesVersion::default(), set, pods: Vec::new(), revisions: Vec::new() };
        model.settle();
        model
    }

    fn roster(&self, revisions: &Revisions) -> Roster {
        let mut roster = Roster::new(&self.set, &self.pods);
        roster.refresh(revisions, NOW);
        roster
    }

    /// One sync. Returns whether it has changed anything.
    fn sync(&mut self) -> bool {
        if let Some((revision, _)) = history::missing(&owner(&self.set), &self.revisions) {
            self.revisions.retain(|other| other.meta.name != revision.meta.name);
            self.revisions.push(revision);
        }
        let revisions = Revisions::choose(&self.set, &self.revisions).expect("a revision was recorded");
        let pods: Vec<&Pod> = self.pods.iter().collect();
        let OrdinalPlan { creations, deletions: deleted, status } =
            decide(&self.set, &self.roster(&revisions), &revisions, self.version);
        let has_pods = |name: &_| pods.iter().any(|pod| history::of_pod(&pod.meta) == Some(name));
        let excess = excess_revisions(&self.set, &status, &self.revisions, has_pods);
        let changed = !creations.is_empty() || !deleted.is_empty() || status != self.set.status;
        self.revisions.retain(|revision| !excess.iter().any(|key| *key.name() == *revision.meta.name));
        self.pods.retain(|pod| !deleted.contains(&pod.meta.name));
        self.pods.extend(creations);
        self.pods.sort_by(|a, b| a.meta.name.cmp(&b.meta.name));
        self.set.status = status;
        changed
    }

    /// Syncs until nothing changes. New pods become ready after each sync.
    fn settle(&mut self) {
        let mut syncs = 0;
        while self.sync() {
            self.pods.iter_mut().for_each(set_ready);
            syncs += 1;
            assert!(syncs < 100, "the StatefulSet doesn't settle");
        }
    }

    fn scale(&mut self, replicas: u64) {
        self.set.spec.replicas = Some(replicas);
        self.settle();
    }

    fn ordinals(&self) -> Vec<u64> {
        self.pods.iter().filter_map(|pod| self.set.ordinal_of(&pod.meta.name)).collect()
    }

    /// The image tags of the pods.
    fn tags(&self) -> Value {
        self.pods.iter().map(|pod| pod.spec.containers[0].image.trim_start_matches("web:").to_owned()).collect()
    }
}

#[test]
fn upstream_cases() {
    check(
        "statefulset",
        &[
            ("update", check_update),
            ("history", check_history),
            ("claim-owner", check_claim_owner),
            ("claim-name", check_claim_name),
            ("max-unavailable", check_max_unavailable),
            ("max-unavailable-steps", check_max_unavailable_steps),
        ],
    );
}

fn check_update(case: &Value) -> Result<(), String> {
    let mut strategy = json!({"type": case["strategy"]});
    if let Some(partition) = case["partition"].as_u64() {
        strategy["rollingUpdate"] = json!({"partition": partition});
    }
    let mut model = Model::new(set(&json!({
        "replicas": case["replicas"], "podManagementPolicy": case["podManagementPolicy"], "updateStrategy": strategy,
    })));
    if case["then"]["newTemplate"] == true {
        set_image(&mut model.set, "web:new");
    }
    let replicas = case["then"]["replicas"].as_u64().expect("a case has the new number of replicas");
    model.scale(replicas);
    let want = &case["want"];
    expect("revisions", model.tags(), want["revisions"].clone())?;
    if !want["afterRestart"].is_null() {
        model.scale(0);
        model.scale(replicas);
        expect("afterRestart", model.tags(), want["afterRestart"].clone())?;
    }
    if !want["afterRollback"].is_null() {
        set_image(&mut model.set, "web:old");
        model.settle();
        expect("afterRollback", model.tags(), want["afterRollback"].clone())?;
    }
    Ok(())
}

fn check_history(case: &Value) -> Result<(), String> {
    let mut model = Model::new(set(&json!({"revisionHistoryLimit": case["revisionHistoryLimit"]})));
    let mut most = 0;
    for update in 0..case["updates"].as_u64().expect("a case has a number of updates") {
        set_image(&mut model.set, &format!("web:{update}"));
        model.settle();
        most = most.max(model.revisions.len() as u64);
    }
    let max = case["want"]["maxRevisions"].as_u64().expect("a case has a maximum");
    if most <= max { Ok(()) } else { Err(format!("{most} revisions were kept, expected at most {max}")) }
}

fn check_claim_owner(case: &Value) -> Result<(), String> {
    let policy = json!({"whenScaled": case["whenScaled"], "whenDeleted": case["whenDeleted"]});
    let set = set(&json!({"replicas": case["replicas"], "persistentVolumeClaimRetentionPolicy": policy}));
    let owner = claims::owner(&set, case["ordinal"].as_u64().expect("a case has an ordinal"));
    let name = owner.map(|owner| match owner {
        ClaimOwner::Set => "set",
        ClaimOwner::Pod => "pod",
    });
    expect("owner", json!(name), case["want"]["owner"].clone())
}

fn check_claim_name(case: &Value) -> Result<(), String> {
    let name = |field: &str| case[field].as_str().expect("a case has this name");
    expect("pod", json!(claims::pod_of(name("set"), name("claim"))), case["want"]["pod"].clone())
}

/// All pods are ready, and then the template changes.
fn updating(case: &Value) -> Model {
    let rolling = json!({"partition": case["partition"], "maxUnavailable": case["maxUnavailable"]});
    let mut model = Model::new(set(&json!({
        "replicas": case["replicas"],
        "podManagementPolicy": case["podManagementPolicy"].as_str().unwrap_or("OrderedReady"),
        "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": rolling},
    })));
    set_image(&mut model.set, "web:new");
    model
}

fn check_max_unavailable(case: &Value) -> Result<(), String> {
    let mut model = updating(case);
    for ordinal in case["terminating"].as_array().expect("a case has a list of pods") {
        let ordinal = ordinal.as_u64().expect("a pod is given by its ordinal") as usize;
        model.pods[ordinal].meta.deletion_timestamp = Some(NOW);
    }
    let new = history::new(&owner(&model.set), 2);
    let revisions = Revisions { current: &model.revisions[0], update: &new };
    let deleted = outdated(&model.set, &model.roster(&revisions), KubernetesVersion::V1_37);
    expect("deleted", deleted.len(), case["want"]["deleted"].clone())
}

#[test]
fn a_new_template_frees_a_stuck_parallel_update_in_each_release() {
    let mut model = updating(&json!({"replicas": 3}));
    model.set.spec.pod_management_policy = PodManagementPolicy::Parallel;
    model.pods[2].status.phase = Phase::Pending;
    let new = history::new(&owner(&model.set), 2);
    let revisions = Revisions { current: &model.revisions[0], update: &new };
    let deleted = |version| {
        let deletions = decide(&model.set, &model.roster(&revisions), &revisions, version).deletions;
        deletions.iter().map(ToString::to_string).collect::<Vec<_>>()
    };
    for (name, version) in KubernetesVersion::ALL {
        assert_eq!(deleted(version), ["web-2"], "{name}");
    }
}

#[test]
fn an_update_by_deletion_completes_only_from_1_37_on() {
    for (version, expected) in [(KubernetesVersion::V1_36, false), (KubernetesVersion::V1_37, true)] {
        let mut model = Model { version, ..Model::new(set(&json!({"updateStrategy": {"type": "OnDelete"}}))) };
        set_image(&mut model.set, "web:new");
        model.pods.clear();
        model.settle();
        assert_eq!(model.set.status.current_revision == model.set.status.update_revision, expected, "{version:?}");
    }
}

fn check_max_unavailable_steps(case: &Value) -> Result<(), String> {
    let mut model = updating(case);
    model.version = KubernetesVersion::V1_37;
    for (number, step) in case["want"]["syncs"].as_array().expect("a case has steps").iter().enumerate() {
        // A pod that runs but is not ready counts like one that is pending.
        if step.get("podsAfter").is_none() {
            let (set, ready) = (&model.set, step["ready"].as_array().cloned().unwrap_or_default());
            let is_meant = |pod: &Pod| ready.iter().any(|ordinal| ordinal.as_u64() == set.ordinal_of(&pod.meta.name));
            model.pods.iter_mut().filter(|pod| is_meant(pod)).for_each(set_ready);
            continue;
        }
        model.sync();
        expect(&format!("step {number}: pods"), model.ordinals(), step["podsAfter"].clone())?;
    }
    Ok(())
}

fn world(spec: &Value) -> (World, Key) {
    let mut world = World::new(vec![Adapter::boxed(StatefulSetController::new(5, KubernetesVersion::default()))]);
    let key = world.create(set(spec).into()).expect("the store is empty").key;
    world.run_until_idle();
    (world, key)
}

fn names(world: &World) -> Vec<String> {
    world.pods().iter().map(|(key, _)| key.name().to_owned()).collect()
}

#[test]
fn a_pod_is_created_when_its_predecessor_is_ready() {
    let (mut world, key) = world(&json!({"ordinals": {"start": 5}}));
    for expected in [&["web-5"][..], &["web-5", "web-6"], &["web-5", "web-6", "web-7"]] {
        assert_eq!(names(&world), expected);
        world.set_ready(&Key::pod("default", expected.last().expect("the list is not empty")), true);
        world.run_until_idle();
    }
    let set = world.cache.get(&key).expect("the StatefulSet exists").object.clone();
    let status = &set.as_stateful_set().expect("the key is that of a StatefulSet").status;
    assert_eq!((status.replicas, status.ready_replicas, status.updated_replicas), (3, 3, 3));
    assert_eq!(world.cache.count(Kind::ControllerRevision), 1);
}

#[test]
fn a_pod_that_is_being_deleted_is_replaced_only_when_it_is_gone() {
    let (mut world, _) = world(&json!({"podManagementPolicy": "Parallel"}));
    let lost = Key::pod("default", "web-1");
    let now = world.now;
    let uid = |world: &World| world.cache.pod(&lost).expect("the pod exists").meta.uid.clone();
    let before = uid(&world);
    world.change_pod(&lost, |pod| pod.meta.deletion_timestamp = Some(now));
    world.run_for(Duration::from_secs(600));
    assert_eq!(uid(&world), before);
    world.store(&lost, None);
    world.run_until_idle();
    assert_ne!(uid(&world), before);
}

#[test]
fn a_scale_down_in_order_waits_while_the_last_pod_and_an_earlier_surplus_one_are_not_ready() {
    let mut model = Model::new(set(&json!({"replicas": 4})));
    model.set.spec.replicas = Some(1);
    [2, 3].into_iter().for_each(|ordinal| model.pods[ordinal].status.phase = Phase::Pending);
    model.sync();
    assert_eq!(model.ordinals(), [0, 1, 2, 3]);
    set_ready(&mut model.pods[2]);
    model.sync();
    assert_eq!(model.ordinals(), [0, 1, 2]);
}

#[test]
fn a_deleted_claim_of_a_pending_pod_is_created_again() {
    let templates = json!([{"metadata": {"name": "my-data"}, "spec": {"accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "1Gi"}}}}]);
    let (mut world, _) = world(&json!({"volumeClaimTemplates": templates}));
    world.store(&Key::new(Kind::PersistentVolumeClaim, "default", "my-data-web-0"), None);
    world.run_until_idle();
    assert_eq!(world.cache.count(Kind::PersistentVolumeClaim), 1);
}

#[test]
fn claims_outlive_their_pods_unless_the_policy_deletes_them() {
    let templates = json!([{"metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "1Gi"}}}}]);
    let owner_after = |policy: Value| {
        let (mut world, key) = world(&json!({
            "podManagementPolicy": "Parallel",
            "volumeClaimTemplates": templates,
            "persistentVolumeClaimRetentionPolicy": policy,
        }));
        assert_eq!(world.cache.pod(&Key::pod("default", "web-2")).unwrap().claims().count(), 1);
        world.change(&key, |object| match object {
            Object::StatefulSet(set) => set.spec.replicas = Some(2),
            other => panic!("expected a StatefulSet, found {}", other.key()),
        });
        world.run_until_idle();
        assert_eq!(names(&world), ["web-0", "web-1"]);
        let claim = world.cache.get(&Key::new(Kind::PersistentVolumeClaim, "default", "data-web-2"));
        let owners = claim.expect("the garbage collector doesn't run").object.meta().owner_references.clone();
        owners.first().map(|owner| owner.name.to_string())
    };
    assert_eq!(owner_after(json!({})), None);
    assert_eq!(owner_after(json!({"whenDeleted": "Delete"})), Some("web".to_owned()));
    assert_eq!(owner_after(json!({"whenScaled": "Delete"})), Some("web-2".to_owned()));
}
