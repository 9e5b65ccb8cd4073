//! Finds references that lead to nothing: selectors, ports and targets of autoscalers, and steps
//! that change nothing.

use std::cell::LazyCell;
use std::sync::Arc;

use clustersim_base::{Name, Order, SortedMap, SortedSet};
use clustersim_manifest::selection::{missing_port, pod_labels, wanted};
use clustersim_manifest::{Concern, suggestion};
use clustersim_objects::service::selects;
use clustersim_objects::{Key, Kind, LabelIndex, Labels, Object, Reference};
use clustersim_simulator::engine::plan::{Action, FaultPlan, LookupOf, Step};

use super::doubts::Doubt;
use crate::file;
use crate::graph::ADDED_LABELS;
use crate::lower::Lowering;

/// The pods and workloads of a scenario, with an index of the labels of their pods.
pub(in crate::lower) struct PodOwners {
    objects: Vec<Arc<Object>>,
    index: LabelIndex<usize>,
}

impl PodOwners {
    pub fn new(objects: &SortedMap<Key, Arc<Object>>) -> PodOwners {
        let (objects, mut index) = (Vec::from_iter(objects.values().cloned()), LabelIndex::default());
        for (number, object) in objects.iter().enumerate() {
            object.pod_labels().iter().for_each(|labels| index.insert(&object.meta().namespace, labels, &number));
        }
        PodOwners { objects, index }
    }

    /// The objects whose pods may have all of these labels, in the order of their keys.
    pub fn candidates(&self, namespace: &str, required: &Labels) -> impl Iterator<Item = &Object> {
        self.index.candidates(namespace, required).map(|number| &*self.objects[*number])
    }
}

impl Lowering<'_> {
    /// Services and disruption budgets whose selectors match no pod of the scenario.
    pub(in crate::lower) fn idle_selectors(&self) -> Vec<Doubt> {
        let pods = LazyCell::new(|| pod_labels(self.objects.values().map(|object| &**object)));
        let owners = LazyCell::new(|| PodOwners::new(&self.objects));
        let mut found = Vec::new();
        for (key, object) in self.written_objects() {
            let has_pod = |required: &Labels, matches: &dyn Fn(&Labels) -> bool| {
                owners.candidates(key.namespace(), required).filter_map(Object::pod_labels).any(matches)
            };
            let (selector, is_idle) = match &**object {
                Object::Service(service) => {
                    let selector = &service.spec.selector;
                    (selector, !selector.is_empty() && !has_pod(selector, &|labels| selects(selector, labels)))
                }
                Object::PodDisruptionBudget(budget) => match &budget.spec.selector {
                    Some(selector) => {
                        let is_idle = !selector.is_empty()
                            && !has_pod(&selector.match_labels, &|labels| selector.matches(labels));
                        (&selector.match_labels, is_idle)
                    }
                    None => continue,
                },
                _ => continue,
            };
            if is_idle && !selector.iter().any(|(key, _)| ADDED_LABELS.contains(&&**key)) {
                let name = Reference::to(key);
                let wanted = wanted(selector, key.namespace(), &pods);
                let message = format!("the selector of {name} matches no pod: {wanted}");
                found.push(Doubt { key: key.clone(), concern: Concern::Selector(name), message });
            }
        }
        found
    }

    /// Services that lead to a port which no container has.
    pub(in crate::lower) fn missing_ports(&self) -> Vec<Doubt> {
        let owners = LazyCell::new(|| PodOwners::new(&self.objects));
        let services = self.written_objects().filter_map(|(key, object)| Some((key.clone(), object.as_service()?)));
        let missing = services.filter_map(|(key, service)| {
            Some((missing_port(service, owners.candidates(&service.meta.namespace, &service.spec.selector))?, key))
        });
        missing.map(|(message, key)| Doubt::mistake(&key, format!("{}: {message}", Reference::to(&key)))).collect()
    }

    /// Autoscalers of workloads that don't exist.
    pub(in crate::lower) fn missing_targets(&self) -> Vec<Doubt> {
        let mut found = Vec::new();
        for (key, object) in self.written_objects() {
            let Some(autoscaler) = object.as_horizontal_pod_autoscaler() else { continue };
            let target = &autoscaler.spec.scale_target_ref;
            let Some(kind) = Kind::find(&target.api_version, &target.kind).filter(|kind| kind.is_workload()) else {
                continue;
            };
            if self.objects.contains_key(&Key::new(kind, key.namespace(), &target.name)) {
                continue;
            }
            let known = self.objects.keys().filter(|key| key.kind() == kind).map(Key::name);
            let near = suggestion(&target.name, known);
            let (name, kind) = (Reference::to(key), kind.name());
            found.push(Doubt::mistake(key, format!("{name} scales nothing: there is no {kind} {}{near}", target.name)));
        }
        found
    }

    /// Warns about faults on the nodes of workloads whose pods get no node. `first` has the number
    /// of the first planned fault for each written one.
    pub(in crate::lower) fn idle_faults(&mut self, faults: &[FaultPlan], first: &[usize], unplaced: &SortedSet<Key>) {
        for (index, number) in first.iter().enumerate() {
            let Some(fault) = faults.get(*number) else { continue };
            let Some(lookup) = &fault.lookup else { continue };
            let is_idle = |of: &LookupOf| matches!(of, LookupOf::Pods(key) if unplaced.contains(key));
            let names_none = fault.fault.target().machines().is_some_and(Vec::is_empty);
            if names_none && !lookup.of.is_empty() && lookup.of.iter().all(is_idle) {
                let message = "hits nothing: it is for the nodes of pods that get no node".to_owned();
                self.warn(Concern::Mistake, &format!("faults[{index}]"), message);
            }
        }
    }

    /// Warns about steps that set an image or a size that the workload already has. `steps` are
    /// those of `written` that kubectl performs, in the same order. `first` has the objects as they
    /// are before the steps.
    pub(in crate::lower) fn idle_steps(
        &mut self,
        written: &[file::Step],
        steps: &[Step],
        first: &SortedMap<Key, Arc<Object>>,
    ) {
        let of_kubectl = |step: &file::Step| Lowering::kubectl_fields(step).iter().any(|(_, is_given)| *is_given);
        let numbers = written.iter().enumerate().filter(|(_, step)| of_kubectl(step)).map(|(number, _)| number);
        let mut in_time: Vec<(usize, &Step)> = numbers.zip(steps).collect();
        in_time.order_by_key(|(_, step)| step.at);
        let mut images: SortedMap<(&Key, &Name), &Name> = SortedMap::new();
        let mut sizes: SortedMap<&Key, u64> = SortedMap::new();
        let scaled = |key: &Key| {
            let mut autoscalers = self.objects.values().filter_map(|object| object.as_horizontal_pod_autoscaler());
            autoscalers.any(|autoscaler| autoscaler.spec.scale_target_ref.name == *key.name())
        };
        let mut idle = Vec::new();
        for (number, step) in in_time {
            match &step.action {
                Action::SetImage { key, container, image } => {
                    let spec = first.get(key).and_then(|object| object.pod_spec());
                    let given = spec.and_then(|spec| spec.containers.iter().find(|known| known.name == *container));
                    let before = images.insert((key, container), image).or(given.map(|known| &known.image));
                    if before == Some(image) {
                        idle.push((
                            number,
                            format!("changes nothing: {} already has the image {image}", Reference::to(key)),
                        ));
                    }
                }
                Action::Scale { key, replicas } if !scaled(key) => {
                    let given = first.get(key).and_then(|object| Some(object.workload()?.replicas));
                    if sizes.insert(key, *replicas).or(given) == Some(*replicas) {
                        idle.push((number, format!("changes nothing: {} already has this size", Reference::to(key))));
                    }
                }
                // What another change leaves behind is not known here.
                Action::Apply(_) | Action::Patch { .. } | Action::Delete { .. } => break,
                Action::Scale { .. }
                | Action::Cordon { .. }
                | Action::Uncordon { .. }
                | Action::Drain { .. }
                | Action::Restart { .. }
                | Action::Taint(_)
                | Action::ReplaceNodes(_)
                | Action::AddNodes(_)
                | Action::Refused(_) => {}
            }
        }
        for (number, message) in idle {
            self.warn(Concern::Mistake, &format!("steps[{number}]"), message);
        }
    }
}
