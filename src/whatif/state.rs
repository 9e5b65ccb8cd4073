//! Questions about the objects of a cluster at one instant.

use std::ops::Bound;

use clustersim_base::SortedMap;
use clustersim_objects::kinds::deployment::StrategyKind;
use clustersim_objects::{Container, Key, Kind, Node, Object, Pod, RolloutState, Stored};
pub use clustersim_simulator::engine::record::statuses::{max_unavailable, max_unavailable_in};
use clustersim_simulator::engine::run::observer::Observer;

/// All objects of a cluster.
pub type Objects = SortedMap<Key, Stored>;

pub fn all(observer: &Observer, kind: Kind) -> impl Iterator<Item = (&Key, &Object)> {
    of_kind(observer.objects(), kind)
}

/// The objects of a kind, in the order of their keys.
pub fn of_kind(objects: &Objects, kind: Kind) -> impl Iterator<Item = (&Key, &Object)> {
    let from = objects.range::<str>((Bound::Included(kind.prefix().as_str()), Bound::Unbounded));
    from.take_while(move |(key, _)| key.kind() == kind).map(|(key, stored)| (key, &*stored.object))
}

pub fn get<'o>(observer: &'o Observer, key: &Key) -> Option<&'o Object> {
    observer.get(key).map(|stored| &*stored.object)
}

pub fn node<'o>(observer: &'o Observer, name: &str) -> Option<&'o Node> {
    get(observer, &Key::node(name))?.as_node()
}

/// The pods that have not ended.
pub fn pods(observer: &Observer) -> impl Iterator<Item = (&Key, &Pod)> {
    let pods = all(observer, Kind::Pod).filter_map(|(key, object)| Some((key, object.as_pod()?)));
    pods.filter(|(_, pod)| !pod.status.phase.is_terminal())
}

/// The workloads that keep pods running and belong to no Deployment.
pub fn workloads(objects: &Objects) -> impl Iterator<Item = (&Key, &Object)> {
    let kinds = Kind::MODELLED.into_iter().filter(|kind| kind.is_workload() && !kind.is_finite());
    kinds.flat_map(move |kind| of_kind(objects, kind)).filter(|(_, object)| keeps_pods_running(object))
}

/// Whether an object is one of the [`workloads`].
pub fn keeps_pods_running(object: &Object) -> bool {
    let is_top = || object.meta().controller().is_none_or(|owner| owner.kind != "Deployment");
    object.kind().is_workload() && !object.kind().is_finite() && is_top()
}

/// The containers and init containers of a pod, or of a workload's pods.
pub fn containers(object: &Object) -> impl Iterator<Item = &Container> {
    object.pod_spec().into_iter().flat_map(|spec| spec.containers.iter().chain(&spec.init_containers))
}

/// The HorizontalPodAutoscaler of a workload.
pub fn autoscaler<'o>(objects: &'o Objects, workload: &Key) -> Option<&'o Key> {
    of_kind(objects, Kind::HorizontalPodAutoscaler).find(|(_, object)| scales(object, workload)).map(|(key, _)| key)
}

/// The state of a pod in trouble that the numbers of no workload show. Its `owner` may be itself.
pub fn lone_trouble<'p>(pod: &'p Pod, owner: &Key) -> Option<&'p str> {
    let is_troubled =
        (owner.kind() == Kind::Pod && !pod.is_ready()) || (owner.kind().is_finite() && pod.node.is_none());
    is_troubled.then(|| pod.waiting_reasons().next().unwrap_or("not Ready"))
}

/// Whether a workload is replacing its pods, or lacks some.
pub fn is_rolling(workload: &Object) -> bool {
    workload.rollout().is_some_and(|rollout| rollout.state != RolloutState::Complete)
}

/// Whether both versions of a workload have the same pod template.
pub fn same_template(old: &Object, new: &Object) -> bool {
    old.workload().map(|it| it.template) == new.workload().map(|it| it.template)
}

/// Whether two versions of a workload differ in how they roll out.
pub fn has_other_strategy(old: &Object, new: &Object) -> bool {
    let [old, new] = [old, new].map(Object::to_json);
    ["strategy", "updateStrategy"].iter().any(|field| old["spec"][field] != new["spec"][field])
}

/// Whether a workload ends all its old pods before it starts new ones.
pub fn recreates(workload: &Object) -> bool {
    workload.as_deployment().is_some_and(|it| it.spec.strategy.kind == StrategyKind::Recreate)
}

/// Whether an object is the HorizontalPodAutoscaler of a workload.
pub fn scales(object: &Object, workload: &Key) -> bool {
    object.as_horizontal_pod_autoscaler().is_some_and(|autoscaler| {
        let target = &autoscaler.spec.scale_target_ref;
        *autoscaler.meta.namespace == *workload.namespace()
            && target.name == workload.name()
            && target.kind == workload.kind().name()
    })
}
