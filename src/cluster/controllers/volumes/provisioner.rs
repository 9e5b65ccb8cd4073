//! Creates volumes for claims whose class has a provisioner, and deletes them after their release
//! (external-provisioner of the CSI sidecars, `lib/controller`). This single controller takes the
//! place of the provisioners of all drivers.
//!
//! A new volume is reachable from the topology of the claim's selected node. The topology consists
//! of the node's labels with these keys: the driver's keys in the CSINode, otherwise the keys of
//! the class's allowed topologies, otherwise the zone.
//!
//! A claim that does not wait for a node gets one of the allowed topologies, chosen by its UID. If
//! the selected node no longer exists, the claim goes back to the scheduler.

use std::sync::Arc;

use clustersim_base::{Duration, Name, SortedSet, Time, stable_hash};
use clustersim_objects::node::labels::ZONE;
use clustersim_objects::scheduling::{NodeSelector, NodeSelectorTerm};
use clustersim_objects::selector::Operator;
use clustersim_objects::volume::annotations::{PROVISIONED_BY, SELECTED_NODE, STORAGE_PROVISIONER};
use clustersim_objects::volume::{ClaimReference, CsiSource, PersistentVolumeSpec, VolumeNodeAffinity, VolumePhase};
use clustersim_objects::{
    Key, Kind, Labels, Meta, Object, PersistentVolume, PersistentVolumeClaim, Requirement, StorageClass, Stored,
};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::ObjectEvent;
use clustersim_protocol::wire::api::{DeleteOptions, Reason, Verb};

use super::super::ownership::rewrite;
use super::super::{Answers, Controller, Items, Requests, SyncResult};
use super::DriverOperations;
use super::binder::{class_of, deletes};

/// Creates and deletes volumes on behalf of the storage drivers.
#[derive(Clone)]
pub struct Provisioner {
    making_takes: Duration,
    deleting_takes: Duration,
    /// The drivers' operations in progress, by the key of the claim or volume.
    operations: DriverOperations<Key>,
}

impl Provisioner {
    pub fn new(making_takes: Duration, deleting_takes: Duration) -> Provisioner {
        Provisioner { making_takes, deleting_takes, operations: DriverOperations::default() }
    }
}

/// The class of a claim that needs a new volume. `None` if the claim needs none. A claim with a
/// selector never gets one (external-provisioner: "claim Selector is not supported").
pub(super) fn class_to_provision<'a>(claim: &PersistentVolumeClaim, cache: &'a Cache) -> Option<&'a StorageClass> {
    let class = class_of(claim, cache)?;
    let asked = claim.meta.annotation(STORAGE_PROVISIONER) == Some(&class.provisioner) && class.provisions();
    let knows_where = !class.waits_for_consumer() || claim.selected_node().is_some();
    let may_have_one = claim.spec.volume_name.is_empty() && claim.spec.selector.is_none() && !claim.meta.is_deleting();
    (asked && knows_where && may_have_one).then_some(class)
}

fn volume_name(claim: &PersistentVolumeClaim) -> Name {
    Name::from(format!("pvc-{}", claim.meta.uid))
}

/// Whether the volume has been released and its provisioner must delete it.
fn must_be_deleted(volume: &PersistentVolume) -> bool {
    volume.status.phase == Some(VolumePhase::Released)
        && deletes(volume)
        && volume.meta.annotation(PROVISIONED_BY).is_some()
        && !volume.meta.is_deleting()
}

/// Whether the volume is attached to a node. It can only be deleted after it is detached
/// (external-provisioner: "persistentvolume %s is still attached to node %s").
fn is_attached(volume: &PersistentVolume, cache: &Cache) -> bool {
    let attachments = cache.list(Kind::VolumeAttachment).filter_map(|(_, stored)| stored.object.as_volume_attachment());
    attachments.into_iter().any(|attachment| attachment.volume() == Some(&volume.meta.name))
}

/// The node labels from which a new volume is reachable. `None` if the selected node does not
/// exist.
pub(super) fn topology(
    claim: &PersistentVolumeClaim,
    class: &StorageClass,
    cache: &Cache,
) -> Option<Vec<(Name, Name)>> {
    let keys_of_class: SortedSet<Name> = class
        .allowed_topologies
        .iter()
        .flat_map(|term| &term.match_label_expressions)
        .map(|requirement| requirement.key.clone())
        .collect();
    let Some(selected) = claim.selected_node() else {
        return Some(any_topology(claim, class, cache));
    };
    let labels = &cache.node(selected)?.meta.labels;
    let csi_node = cache.get(&Key::new(Kind::CsiNode, "", selected)).and_then(|stored| stored.object.as_csi_node());
    let of_driver = csi_node.and_then(|node| node.spec.drivers.iter().find(|driver| driver.name == class.provisioner));
    let keys: SortedSet<Name> = match of_driver {
        Some(driver) => driver.topology_keys.iter().cloned().collect(),
        None if !keys_of_class.is_empty() => keys_of_class,
        None => SortedSet::from([Name::new(ZONE)]),
    };
    Some(keys.into_iter().filter_map(|key| labels.get(&key).map(|value| (key.clone(), value.clone()))).collect())
}

/// One of the topologies that the class allows, or one of the cluster's zones.
fn any_topology(claim: &PersistentVolumeClaim, class: &StorageClass, cache: &Cache) -> Vec<(Name, Name)> {
    let hash = stable_hash(&*claim.meta.uid);
    // The remainder is taken in 64 bits, so that the zone does not depend on the width of `usize`.
    let one_of = |count: usize| (hash % count.max(1) as u64) as usize;
    if let Some(term) = class.allowed_topologies.get(one_of(class.allowed_topologies.len())) {
        let chosen = |values: &[Name]| values.get(one_of(values.len())).cloned();
        return term
            .match_label_expressions
            .iter()
            .filter_map(|one| Some((one.key.clone(), chosen(&one.values)?)))
            .collect();
    }
    let zone = |stored: &Stored| stored.object.meta().label(ZONE).cloned();
    let zones: Vec<Name> =
        cache.list(Kind::Node).filter_map(|(_, stored)| zone(stored)).collect::<SortedSet<_>>().into_iter().collect();
    zones.get(one_of(zones.len())).map(|zone| vec![(Name::new(ZONE), zone.clone())]).unwrap_or_default()
}

pub(super) fn new_volume(
    claim: &PersistentVolumeClaim,
    class: &StorageClass,
    topology: Vec<(Name, Name)>,
) -> PersistentVolume {
    let name = volume_name(claim);
    let expressions =
        topology.into_iter().map(|(key, value)| Requirement { key, operator: Operator::In, values: vec![value] });
    let term = NodeSelectorTerm { match_expressions: expressions.collect(), match_fields: Vec::new() };
    let affinity = (!term.match_expressions.is_empty())
        .then(|| VolumeNodeAffinity { required: Some(NodeSelector { node_selector_terms: vec![term] }) });
    let mut meta = Meta::named("", &name);
    meta.annotations
        .update(|annotations: &mut Labels| drop(annotations.insert(PROVISIONED_BY.into(), class.provisioner.clone())));
    let spec = PersistentVolumeSpec {
        access_modes: claim.spec.access_modes.clone(),
        capacity: [("storage".into(), claim.request())].into(),
        claim_ref: Some(Box::new(ClaimReference::to(claim))),
        csi: Some(CsiSource { driver: class.provisioner.clone(), volume_handle: name, ..CsiSource::default() }),
        node_affinity: affinity,
        persistent_volume_reclaim_policy: class.reclaim_policy,
        storage_class_name: class.meta.name.clone(),
        volume_mode: claim.spec.volume_mode,
        ..PersistentVolumeSpec::default()
    };
    PersistentVolume { meta, spec, ..PersistentVolume::default() }
}

impl Controller for Provisioner {
    type Item = Key;
    type Progress = ();

    fn name(&self) -> &'static str {
        "external-provisioner"
    }

    /// Number of volumes that are created at the same time (external-provisioner,
    /// `--worker-threads`).
    fn workers(&self) -> usize {
        100
    }

    fn watches(&self) -> &'static [Kind] {
        &[
            Kind::PersistentVolume,
            Kind::PersistentVolumeClaim,
            Kind::StorageClass,
            Kind::CsiNode,
            Kind::Node,
            Kind::VolumeAttachment,
        ]
    }

    fn items_for(&mut self, _now: Time, change: &Change, cache: &Cache, items: &mut Items<Key>) {
        if let (None, Object::VolumeAttachment(attachment)) = (&change.new, change.object())
            && let Some(volume) = attachment.volume()
        {
            // The volume may have been waiting for this detachment.
            let key = Key::new(Kind::PersistentVolume, "", volume);
            if cache.get(&key).and_then(|stored| stored.object.as_persistent_volume()).is_some_and(must_be_deleted) {
                items.add(key);
            }
        }
        // Upstream finds these claims when it syncs all of them again, every 15 min.
        let may_need_volume = |key: &Key| {
            let claim = cache.get(key).and_then(|stored| stored.object.as_persistent_volume_claim());
            claim.is_some_and(|claim| class_to_provision(claim, cache).is_some())
        };
        if change.kind() == Kind::StorageClass {
            let claims = cache.list(Kind::PersistentVolumeClaim).map(|(key, _)| key);
            claims.filter(|key| may_need_volume(key)).for_each(|key| items.add(key.clone()));
        } else if let (None, Object::PersistentVolume(volume)) = (&change.new, change.object()) {
            volume
                .spec
                .claim_ref
                .iter()
                .map(|claim| claim.key())
                .filter(may_need_volume)
                .for_each(|key| items.add(key));
        }
        let due = match change.new.as_ref().map(|stored| &*stored.object) {
            Some(Object::PersistentVolumeClaim(claim)) => class_to_provision(claim, cache).is_some(),
            Some(Object::PersistentVolume(volume)) => must_be_deleted(volume),
            _ => false,
        };
        if due {
            items.add(change.key.clone());
        }
    }

    fn reconcile(&mut self, now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<()> {
        let Some(stored) = cache.get(key) else {
            self.operations.forget(key);
            return SyncResult::Done;
        };
        match &*stored.object {
            Object::PersistentVolumeClaim(claim) => {
                let Some(class) = class_to_provision(claim, cache) else {
                    self.operations.forget(key);
                    return SyncResult::Done;
                };
                if cache.get(&Key::new(Kind::PersistentVolume, "", &volume_name(claim))).is_some() {
                    return SyncResult::Done;
                }
                let Some(topology) = topology(claim, class, cache) else {
                    out.send(rewrite(stored, |meta| {
                        meta.annotations.update(|annotations| drop(annotations.remove(SELECTED_NODE)))
                    }));
                    return SyncResult::Await(());
                };
                if !self.operations.is_running(key) {
                    let message = format!(
                        "External provisioner is provisioning volume for claim \"{}/{}\"",
                        claim.meta.namespace, claim.meta.name
                    );
                    out.event(ObjectEvent::normal(stored, "Provisioning", message));
                }
                if !self.operations.is_done(now, key, self.making_takes, key.clone(), out) {
                    return SyncResult::Done;
                }
                out.send(Verb::Create { object: Arc::new(new_volume(claim, class, topology).into()) });
            }
            Object::PersistentVolume(volume) if must_be_deleted(volume) && !is_attached(volume, cache) => {
                if !self.operations.is_done(now, key, self.deleting_takes, key.clone(), out) {
                    return SyncResult::Done;
                }
                out.send(Verb::Delete { key: key.clone(), options: DeleteOptions::default() });
            }
            _ => return SyncResult::Done,
        }
        SyncResult::Await(())
    }

    fn resume(
        &mut self,
        _now: Time,
        key: &Key,
        (): (),
        answers: &Answers,
        cache: &Cache,
        out: &mut Requests<Key>,
    ) -> SyncResult<()> {
        let claim = cache.get(key).filter(|stored| stored.key.kind() == Kind::PersistentVolumeClaim);
        if let (Some(claim), Some(volume)) =
            (claim, answers.object(0).filter(|it| it.key.kind() == Kind::PersistentVolume))
        {
            let message = format!("Successfully provisioned volume {}", volume.key.name());
            out.event(ObjectEvent::normal(claim, "ProvisioningSucceeded", message));
        }
        if answers.failed_with(0, Reason::AlreadyExists) { SyncResult::Done } else { answers.last() }
    }
}
