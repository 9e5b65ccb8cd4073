//! Indexes of a record that the measures of all workloads share.

use std::cell::OnceCell;
use std::ops::RangeInclusive;

use clustersim_base::{Duration, Map, SortedMap, Time};
use clustersim_objects::service::selects;
use clustersim_objects::{Change, Key, Kind, Object};
use clustersim_protocol::wire::fact::{Subject, What};

use super::hold_ups::{self, HoldUp};
use super::installation::installed_at;
use crate::availability::{SLOW, Span};
use crate::causes::holds_up;
use crate::levels::Floor;
use crate::model::Model;

/// The status of a PodDisruptionBudget follows the loss of a pod within this time.
const BUDGET_LAG: Duration = Duration::from_secs(2);

/// What the measures of all workloads need from one pass over the record.
pub(super) struct PodFacts<'m> {
    pub model: &'m Model<'m>,
    /// The fact that deletes each workload and Service that is gone at the end.
    pub removals: Map<&'m Key, usize>,
    /// When a Node object was last deleted.
    pub last_node_removal: Option<Time>,
    /// For each workload or bare pod, the facts that kept its pods from serving.
    obstacles: Map<&'m Key, Vec<usize>>,
    hold_ups: Map<&'m Key, Vec<(Time, HoldUp)>>,
    template_changes: Map<&'m Key, Vec<usize>>,
    owners: OnceCell<Map<&'m Key, &'m Key>>,
    objects: OnceCell<SortedMap<Key, &'m Object>>,
}

impl<'m> PodFacts<'m> {
    pub fn new(model: &'m Model<'m>) -> PodFacts<'m> {
        let mut all = PodFacts {
            model,
            removals: Map::default(),
            last_node_removal: None,
            obstacles: Map::default(),
            hold_ups: Map::default(),
            template_changes: Map::default(),
            owners: OnceCell::new(),
            objects: OnceCell::new(),
        };
        let may_be_missed = |key: &Key| key.kind().always_restarts() || key.kind() == Kind::Service;
        for (fact, entry) in model.record.notable_facts() {
            match (&entry.fact.what, &entry.fact.subject) {
                (What::Removed { .. } | What::DeletionMarked { .. }, Subject::Object(key)) if may_be_missed(key) => {
                    all.removals.entry(key).or_insert(fact);
                }
                (What::Removed { .. }, Subject::Object(key)) if key.kind() == Kind::Node => {
                    all.last_node_removal = Some(entry.at);
                }
                (What::Created { .. }, Subject::Object(key)) if may_be_missed(key) => _ = all.removals.remove(key),
                (What::Changed { .. }, Subject::Object(key)) if *entry.fact.change() == Change::Template => {
                    all.template_changes.entry(key).or_default().push(fact)
                }
                (what, Subject::Object(pod)) if holds_up(what) || matches!(what, What::Hindered { .. }) => {
                    let owner = all.owner(pod);
                    all.obstacles.entry(owner).or_default().push(fact);
                }
                _ => {}
            }
        }
        all.hold_ups = hold_ups::all(model, &all);
        all
    }

    pub fn template_changes(&self, workload: &Key) -> &[usize] {
        self.template_changes.get(workload).map_or(&[], Vec::as_slice)
    }

    pub fn hold_up(&self, workload: &Key, time: RangeInclusive<Time>) -> Option<HoldUp> {
        let (_, hold_up) = self.hold_ups.get(workload)?.iter().find(|(at, _)| time.contains(at))?;
        Some(hold_up.clone())
    }

    /// The workload of a pod, or else the pod.
    pub fn owner(&self, pod: &'m Key) -> &'m Key {
        let model = self.model;
        let owners =
            || model.pods.iter().filter_map(|pod| Some((pod.key, model.workloads[pod.workload?].key))).collect();
        self.owners.get_or_init(owners).get(pod).copied().unwrap_or(pod)
    }

    pub fn obstacles(&self, owner: &Key) -> &[usize] {
        self.obstacles.get(owner).map_or(&[], Vec::as_slice)
    }

    /// When the last workload behind a Service was installed, unless one was held up.
    pub fn backends_installed_at(&self, service: &Key) -> Option<Time> {
        let selector = &self.objects().get(service)?.as_service()?.spec.selector;
        let mut last = None;
        for (number, workload) in self.model.workloads.iter().enumerate() {
            let labels = self.objects().get(workload.key).and_then(|object| object.pod_labels());
            if workload.key.namespace() == service.namespace() && labels.is_some_and(|it| selects(selector, it)) {
                // A workload that a later step brings was missing until then.
                if self.model.pods_of(number).next()?.created > self.model.pods.first()?.created + SLOW {
                    continue;
                }
                last = last.max(Some(installed_at(self, number)?));
            }
        }
        last
    }

    pub fn objects(&self) -> &SortedMap<Key, &'m Object> {
        self.objects
            .get_or_init(|| self.model.record.objects.iter().map(|object| (object.0.key(), &*object.0)).collect())
    }

    /// The objects of one kind in the namespace of a workload.
    fn beside<'a>(&'a self, workload: &'a Key, kind: Kind) -> impl Iterator<Item = &'m Object> + 'a {
        let later = self.objects().range(Key::new(kind, workload.namespace(), "")..);
        later
            .take_while(move |(key, _)| key.kind() == kind && key.namespace() == workload.namespace())
            .map(|(_, object)| *object)
    }

    /// Whether its pods have a negative priority, so that they are meant to give way.
    pub fn is_expendable(&self, workload: &Key) -> bool {
        let spec = self.objects().get(workload).and_then(|object| object.pod_spec());
        let class =
            spec.and_then(|spec| self.objects().get(&Key::new(Kind::PriorityClass, "", &spec.priority_class_name)));
        class.and_then(|class| class.as_priority_class()).is_some_and(|class| class.value < 0)
    }

    /// Whether its pods only reserve room: they give way, and run nothing but the image `pause`.
    pub fn is_placeholder(&self, workload: &Key) -> bool {
        let is_pause = |image: &str| image.rsplit('/').next().is_some_and(|name| name.starts_with("pause"));
        let spec = self.objects().get(workload).and_then(|object| object.pod_spec());
        self.is_expendable(workload) && spec.is_some_and(|spec| spec.containers.iter().all(|it| is_pause(&it.image)))
    }

    /// Whether a Service selects pods of a workload.
    pub fn is_served(&self, workload: usize) -> bool {
        if self.has_statuses() {
            return self.selecting(workload, Kind::Service).next().is_some();
        }
        let key = self.model.workloads[workload].key;
        let mut services = self.beside(key, Kind::Service);
        self.objects().get(key).is_none_or(|object| services.any(|service| service.covers(object)))
    }

    /// Whether a PodDisruptionBudget of a workload has too few pods after the loss in this span.
    pub fn breaks_budget(&self, workload: usize, span: &Span) -> bool {
        if self.has_statuses() {
            let budgets = self.selecting(workload, Kind::PodDisruptionBudget);
            let gauges = budgets.filter_map(|budget| self.model.levels().all.get(budget));
            let mut breaches = gauges.flat_map(|traced| traced.gauge.losses(self.model.end, Floor::Needed));
            return breaches.any(|it| {
                it.loss()[0].from <= span.from + BUDGET_LAG && it.until.is_none_or(|until| span.from < until)
            });
        }
        let key = self.model.workloads[workload].key;
        let Some(object) = self.objects().get(key) else { return false };
        let budgets = self.beside(key, Kind::PodDisruptionBudget).filter(|budget| budget.covers(object));
        let mut statuses = budgets.filter_map(Object::as_pod_disruption_budget).map(|budget| &budget.status);
        statuses.any(|status| span.missing() > status.expected_pods.saturating_sub(status.desired_healthy))
    }

    pub fn selecting(&self, workload: usize, kind: Kind) -> impl Iterator<Item = &Key> {
        self.model.levels().selections.of_workload(workload).iter().filter(move |key| key.kind() == kind)
    }

    /// Records up to 0.5.0 have only the objects at their end.
    fn has_statuses(&self) -> bool {
        !self.model.record.inventory.statuses.pod_labels.is_empty()
    }
}
