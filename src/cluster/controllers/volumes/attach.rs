//! The attach/detach controller (k/k `pkg/controller/volume/attachdetach`). It attaches volumes to
//! the nodes of their pods and detaches them. It also models the driver's attacher, which in a real
//! cluster is a separate process (external-attacher).
//!
//! A ReadWriteOnce volume is attached to one node at a time. Pods on other nodes wait until it is
//! detached. It is detached when no pod on its node needs it and the kubelet has unmounted it:
//! - If the last pod terminated normally, the volume is unmounted.
//! - If a pod disappeared while it was running and its node is unhealthy, it is unknown whether the
//!   volume is unmounted. The controller detaches it by force after 6 min, or at once if the node
//!   has the out-of-service taint.
//! - A pod that is being deleted needs its volumes until its containers have exited. On a dead
//!   node, that is until the pod is removed from the API.
//!
//! Not modelled: `status.volumesInUse` and `volumesAttached` of nodes. Instead, on a healthy node a
//! volume counts as unmounted 10 s after it is no longer needed. By then the kubelet has stopped
//! the containers and reported it.

use std::sync::Arc;

use clustersim_base::{Duration, Map, Name, Set, SortedMap, SortedSet, Time};
use clustersim_objects::node::taints::OUT_OF_SERVICE;
use clustersim_objects::volume::{AccessMode, CsiSource, VolumeAttachmentSource, VolumeAttachmentSpec};
use clustersim_objects::{
    ContainerState, ContainerStatus, CsiDriver, Key, Kind, Meta, Node, Object, PersistentVolume, Pod, Stored,
    VolumeAttachment,
};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::api::{DeleteOptions, Part, Reason, Verb};
use clustersim_protocol::wire::fact::Subject;

use super::super::{Answers, Controller, Items, Requests, SyncResult, WorkItem, decided};
use super::{DriverOperations, events};

/// A volume is detached by force after this time (`reconcilerMaxWaitForUnmountDuration`).
const FORCE_DETACH: Duration = Duration::from_secs(360);
/// A volume counts as unmounted after this time on a healthy node: the period of the node status,
/// which reports the mounted volumes.
const UNMOUNT_TIME: Duration = Duration::from_secs(10);

/// An entry of the work queue.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Item {
    /// A volume, by name, that may have to be attached or detached.
    Volume(Name),
    /// An attachment that the driver must attach or detach.
    Attachment(Key),
}

impl WorkItem for Item {
    fn object(&self) -> Option<&Key> {
        match self {
            Item::Attachment(key) => Some(key),
            Item::Volume(_) => None,
        }
    }
}

/// (volume name, node name)
type Place = (Name, Name);

/// Attaches volumes to the nodes of their pods, and detaches them.
#[derive(Clone)]
pub struct AttachDetach {
    attaching_takes: Duration,
    detaching_takes: Duration,
    /// The driver's operations in progress, by attachment. True: the operation detaches.
    operations: DriverOperations<(Key, bool)>,
    /// The pods that use each claim.
    users: Map<Key, SortedSet<Key>>,
    /// Attached volumes that no pod on the node needs, and since when.
    unneeded: Map<Place, Time>,
    /// Volumes that are unmounted because the last pod on the node terminated normally.
    unmounted: Set<Place>,
    /// Pods whose Multi-Attach error for a volume has been recorded.
    reported: Set<(Key, Name)>,
}

impl AttachDetach {
    pub fn new(attaching_takes: Duration, detaching_takes: Duration) -> AttachDetach {
        AttachDetach {
            attaching_takes,
            detaching_takes,
            operations: DriverOperations::default(),
            users: Map::default(),
            unneeded: Map::default(),
            unmounted: Set::default(),
            reported: Set::default(),
        }
    }

    /// The nodes that need a volume, and the pods there.
    fn needed(&self, volume: &PersistentVolume, cache: &Cache) -> SortedMap<Name, Vec<Key>> {
        let mut needed: SortedMap<Name, Vec<Key>> = SortedMap::new();
        let Some(reference) = &volume.spec.claim_ref else { return needed };
        let key = reference.key();
        // A released volume still refers to its old claim. The pods of a new claim with the same
        // name need the new claim's volume.
        let claim = cache.get(&key).and_then(|stored| stored.object.as_persistent_volume_claim());
        if claim.is_none_or(|claim| claim.meta.uid != reference.uid || claim.spec.volume_name != volume.meta.name) {
            return needed;
        }
        for key in self.users.get(&key).into_iter().flatten() {
            if let Some((pod, node)) = cache.pod(key).and_then(|pod| Some((pod, pod.node.as_ref()?)))
                && !has_ended(pod)
            {
                needed.entry(node.clone()).or_default().push(key.clone());
            }
        }
        needed
    }

    fn pod_changed(&mut self, change: &Change, cache: &Cache, items: &mut Items<Item>) {
        let last = change.old.as_ref().and_then(|old| old.object.as_pod());
        let new = change.new.as_ref().and_then(|new| new.object.as_pod());
        let Some(pod) = new.or(last).filter(|pod| pod.spec.uses_claims()) else { return };
        let state = |pod: &Pod| (pod.node.clone(), has_ended(pod), has_unmounted(pod));
        if last.zip(new).is_some_and(|(last, new)| state(last) == state(new)) {
            return;
        }
        if new.is_none() {
            self.reported.retain(|(waiting, _)| *waiting != change.key);
        }
        for used in pod.claims() {
            let claim = pod.claim_key(&used.name);
            let users = self.users.entry(claim.clone()).or_default();
            if new.is_some() {
                users.insert(change.key.clone())
            } else {
                users.remove(&change.key)
            };
            let volume = cache.get(&claim).and_then(|stored| stored.object.as_persistent_volume_claim());
            let Some(volume) = volume.map(|claim| &claim.spec.volume_name).filter(|name| !name.is_empty()) else {
                continue;
            };
            if let Some(node) = &pod.node {
                let place = (volume.clone(), node.clone());
                if !has_unmounted(pod) {
                    self.unmounted.remove(&place);
                } else if (new.is_none() || has_ended(pod))
                    && !self.is_mounted_by_others(&claim, node, &change.key, cache)
                {
                    self.unmounted.insert(place);
                }
            }
            items.add(Item::Volume(volume.clone()));
        }
    }

    /// Whether a pod on the node, other than `except`, may have mounted the claim's volume.
    fn is_mounted_by_others(&self, claim: &Key, node: &Name, except: &Key, cache: &Cache) -> bool {
        let others =
            self.users.get(claim).into_iter().flatten().filter(|key| *key != except).filter_map(|key| cache.pod(key));
        others.into_iter().any(|pod| pod.node.as_ref() == Some(node) && !(has_ended(pod) && has_unmounted(pod)))
    }

    /// When a volume that is no longer needed may be detached.
    fn detach_at(&self, place: &Place, since: Time, cache: &Cache) -> Time {
        if self.unmounted.contains(place) {
            return since;
        }
        match cache.node(&place.1) {
            Some(node) if is_out_of_service(node) => since,
            Some(node) if node.is_ready() => since + UNMOUNT_TIME,
            _ => since + FORCE_DETACH,
        }
    }

    fn sync_volume(&mut self, now: Time, name: &Name, cache: &Cache, out: &mut Requests<Item>) {
        let stored = cache.get(&Key::new(Kind::PersistentVolume, "", name));
        let volume = stored.and_then(|stored| stored.object.as_persistent_volume());
        let needed = volume.map(|volume| self.needed(volume, cache)).unwrap_or_default();
        let attachments: Vec<(&Stored, &VolumeAttachment)> =
            attachments(cache).filter(|(_, it)| it.volume() == Some(name)).collect();
        for (stored, attachment) in &attachments {
            let place = (name.clone(), attachment.spec.node_name.clone());
            if needed.contains_key(&place.1) {
                self.unneeded.remove(&place);
                continue;
            }
            if attachment.meta.is_deleting() {
                continue;
            }
            let since = *self.unneeded.entry(place.clone()).or_insert(now);
            let at = self.detach_at(&place, since, cache);
            if at > now {
                out.enqueue_after(Item::Volume(name.clone()), at - now);
            } else {
                if at == since + FORCE_DETACH {
                    let subject = Subject::Object(Key::new(Kind::PersistentVolume, "", name));
                    out.record(decided(subject, format!("force-detached from {}: not unmounted after 6m", place.1)));
                }
                out.send(Verb::Delete { key: stored.key.clone(), options: DeleteOptions::default() });
            }
        }
        let Some((volume, csi)) = volume.and_then(|volume| Some((volume, volume.spec.csi.as_ref()?))) else { return };
        if !is_attached_by(csi, cache) {
            return;
        }
        let is_shared = is_shared(volume);
        let mut taken = !is_shared && !attachments.is_empty();
        let is_attached_to = |node: &Name| attachments.iter().any(|(_, attachment)| attachment.spec.node_name == *node);
        let users = needed.iter().filter(|(node, _)| is_attached_to(node)).flat_map(|(_, pods)| pods);
        let users: Vec<String> = users.map(|pod| pod.name().to_owned()).collect();
        for (node, pods) in needed {
            if is_attached_to(&node) {
                continue;
            }
            if taken {
                let elsewhere = attachments.first().map_or("", |(_, attachment)| &attachment.spec.node_name);
                for pod in pods.into_iter().filter(|pod| self.reported.insert((pod.clone(), name.clone()))) {
                    let text = format!(
                        "Multi-Attach error for volume \"{name}\": it is already exclusively attached to {elsewhere}"
                    );
                    if let Some(stored) = cache.get(&pod) {
                        out.event(events::attached_elsewhere(stored, name, &users));
                    }
                    out.record(decided(Subject::Object(pod), text));
                }
                continue;
            }
            taken = !is_shared;
            self.unmounted.remove(&(name.clone(), node.clone()));
            out.send(Verb::Create { object: Arc::new(new_attachment(name, csi, node).into()) });
        }
    }

    /// Reports to the pods that wait for a volume that the driver has attached it.
    fn report_attached(&self, stored: &Stored, cache: &Cache, out: &mut Requests<Item>) {
        let attachment = stored.object.as_volume_attachment().filter(|it| it.status.attached && !it.meta.is_deleting());
        let Some((attachment, name)) = attachment.and_then(|it| Some((it, it.volume()?))) else { return };
        let stored = cache.get(&Key::new(Kind::PersistentVolume, "", name));
        let Some(volume) = stored.and_then(|stored| stored.object.as_persistent_volume()) else { return };
        let pods = self.needed(volume, cache).remove(&attachment.spec.node_name).unwrap_or_default();
        for pod in pods.iter().filter_map(|pod| cache.get(pod)) {
            out.event(events::attached(pod, name));
        }
    }

    /// Models the driver: it attaches or detaches after the configured time.
    fn sync_attachment(&mut self, now: Time, key: &Key, cache: &Cache, out: &mut Requests<Item>) {
        let Some(stored) = cache.get(key) else {
            self.operations.forget(&(key.clone(), true));
            return self.operations.forget(&(key.clone(), false));
        };
        let Some(attachment) = stored.object.as_volume_attachment() else { return };
        let mut done = attachment.clone();
        let goes = attachment.meta.is_deleting();
        let (takes, part) = if goes {
            self.operations.forget(&(key.clone(), false));
            done.meta.finalizers.clear();
            (self.detaching_takes, Part::Main)
        } else {
            done.status.attached = true;
            (self.attaching_takes, Part::Status)
        };
        let item = Item::Attachment(key.clone());
        if done != *attachment && self.operations.is_done(now, &(key.clone(), goes), takes, item, out) {
            out.send(Verb::Update { object: Arc::new(done.into()), part, revision: Some(stored.revision) });
        }
    }
}

pub(super) fn new_attachment(volume: &Name, csi: &CsiSource, node: Name) -> VolumeAttachment {
    let finalizer = Name::from(format!("external-attacher/{}", csi.driver.replace('.', "-")));
    let meta = Meta { finalizers: vec![finalizer].into(), ..Meta::named("", &VolumeAttachment::name(csi, &node)) };
    let source =
        VolumeAttachmentSource { persistent_volume_name: Some(volume.clone()), ..VolumeAttachmentSource::default() };
    let spec = VolumeAttachmentSpec { attacher: csi.driver.clone(), node_name: node, source };
    VolumeAttachment { meta, spec, ..VolumeAttachment::default() }
}

/// Whether the driver attaches volumes before they are mounted.
pub(super) fn is_attached_by(csi: &CsiSource, cache: &Cache) -> bool {
    let driver =
        cache.get(&Key::new(Kind::CsiDriver, "", &csi.driver)).and_then(|stored| stored.object.as_csi_driver());
    driver.is_none_or(CsiDriver::attaches)
}

/// Whether a volume may be attached to several nodes (k/k `pkg/volume/util`, IsMultiAttachAllowed).
pub(super) fn is_shared(volume: &PersistentVolume) -> bool {
    volume.spec.access_modes.iter().any(|mode| matches!(mode, AccessMode::ReadOnlyMany | AccessMode::ReadWriteMany))
}

fn attachments(cache: &Cache) -> impl Iterator<Item = (&Stored, &VolumeAttachment)> {
    cache.list(Kind::VolumeAttachment).filter_map(|(_, stored)| Some((stored, stored.object.as_volume_attachment()?)))
}

fn is_out_of_service(node: &Node) -> bool {
    node.spec.taints.iter().any(|taint| taint.key == *OUT_OF_SERVICE)
}

/// Whether a pod no longer needs its volumes: it has terminated, or it is being deleted and none of
/// its containers runs (k/k `pkg/volume/util`, IsPodTerminated).
fn has_ended(pod: &Pod) -> bool {
    pod.status.phase.is_terminal() || (pod.meta.is_deleting() && !reports_running(pod))
}

/// Whether the kubelet has unmounted the pod's volumes, once the pod no longer needs them. That is
/// the case if all containers have exited or none was ever started, but not if a container is
/// waiting for a restart.
fn has_unmounted(pod: &Pod) -> bool {
    let mut statuses = pod.status.container_statuses.iter().chain(pod.status.init_container_statuses.iter());
    let has_ended = |status: &ContainerStatus| matches!(status.state, ContainerState::Terminated { .. });
    let never_began = |status: &ContainerStatus| {
        matches!(status.state, ContainerState::Waiting { .. })
            && status.restart_count == 0
            && status.last_state.is_none()
    };
    statuses.clone().all(has_ended) || statuses.all(never_began)
}

/// Whether the last status of the kubelet contains a running container.
fn reports_running(pod: &Pod) -> bool {
    let runs = |state: &ContainerState| matches!(state, ContainerState::Running { .. });
    let statuses = pod.status.container_statuses.iter().chain(pod.status.init_container_statuses.iter());
    statuses.into_iter().any(|status| runs(&status.state))
}

impl Controller for AttachDetach {
    type Item = Item;
    type Progress = ();

    fn name(&self) -> &'static str {
        "attachdetach-controller"
    }

    /// A single worker makes the decisions. The drivers' operations run concurrently.
    fn workers(&self) -> usize {
        1
    }

    fn watches(&self) -> &'static [Kind] {
        &[
            Kind::Pod,
            Kind::Node,
            Kind::CsiDriver,
            Kind::PersistentVolume,
            Kind::PersistentVolumeClaim,
            Kind::VolumeAttachment,
        ]
    }

    fn items_for(&mut self, _now: Time, change: &Change, cache: &Cache, items: &mut Items<Item>) {
        match change.object() {
            Object::Pod(_) => self.pod_changed(change, cache, items),
            Object::PersistentVolume(volume) => items.add(Item::Volume(volume.meta.name.clone())),
            Object::PersistentVolumeClaim(claim) if !claim.spec.volume_name.is_empty() => {
                items.add(Item::Volume(claim.spec.volume_name.clone()));
            }
            Object::VolumeAttachment(attachment) => {
                items.add(Item::Attachment(change.key.clone()));
                if let Some(volume) = attachment.volume() {
                    if change.new.is_none() {
                        let place = (volume.clone(), attachment.spec.node_name.clone());
                        self.unneeded.remove(&place);
                        self.unmounted.remove(&place);
                    }
                    items.add(Item::Volume(volume.clone()));
                }
            }
            Object::Node(node) => {
                let state = |stored: &Option<Stored>| {
                    stored
                        .as_ref()
                        .and_then(|stored| stored.object.as_node())
                        .map(|node| (node.is_ready(), is_out_of_service(node)))
                };
                if state(&change.old) != state(&change.new) {
                    let here = attachments(cache).filter(|(_, attachment)| attachment.spec.node_name == node.meta.name);
                    here.filter_map(|(_, attachment)| attachment.volume())
                        .for_each(|volume| items.add(Item::Volume(volume.clone())));
                }
            }
            _ => {}
        }
    }

    fn reconcile(&mut self, now: Time, item: &Item, cache: &Cache, out: &mut Requests<Item>) -> SyncResult<()> {
        match item {
            Item::Volume(name) => self.sync_volume(now, name, cache, out),
            Item::Attachment(key) => self.sync_attachment(now, key, cache, out),
        }
        if out.sent() == 0 { SyncResult::Done } else { SyncResult::Await(()) }
    }

    fn resume(
        &mut self,
        _now: Time,
        item: &Item,
        (): (),
        answers: &Answers,
        cache: &Cache,
        out: &mut Requests<Item>,
    ) -> SyncResult<()> {
        if let (Item::Attachment(_), Some(stored)) = (item, answers.object(0)) {
            self.report_attached(stored, cache, out);
        }
        if answers.all_ok_or(&[Reason::AlreadyExists, Reason::NotFound]) { SyncResult::Done } else { SyncResult::Retry }
    }
}
