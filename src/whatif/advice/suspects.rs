//! The objects and the kinds of trouble on the chains of causes of a harm. They decide which rows
//! of the table are tried, and in which order.

mod network;
mod nodes;

use std::collections::BTreeMap;

use clustersim_analysis::causes::causes;
use clustersim_analysis::mechanisms::means::Search;
use clustersim_analysis::mechanisms::{Mechanism, MechanismKind};
use clustersim_analysis::model::Pod;
pub use clustersim_analysis::signs::Sign;
use clustersim_analysis::{Analysis, Model};
use clustersim_base::Name;
use clustersim_base::{Duration, Map, SortedMap, SortedSet};
use clustersim_objects::{Change, Key, Kind, Object};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::load::Shortage;
use clustersim_protocol::wire::reasons::{Decision, StepRole};
use clustersim_protocol::wire::scaling::{Removal, Scaling};
use clustersim_protocol::wire::usage::Level;
use clustersim_protocol::wire::{Address, Hindrance};
use clustersim_scenario::units::format_duration;
use clustersim_scheduler::Unfit;
use clustersim_simulator::engine::obstacle::{Obstacle, missing_class};
use clustersim_simulator::engine::plan::imported::ADMISSION_GROUP;
use clustersim_simulator::engine::plan::{Behaviour, behaviour_of};
use clustersim_simulator::engine::plan::{FaultKind, Impact, Plan};
use clustersim_simulator::engine::record::{Entry, Record};
use serde_json::Value;

use super::budgets;
use super::fix::budget_for;
use super::site::{SCENARIO, Site};

/// The most harmed objects whose causes are followed.
const MOST_HARMED: usize = 12;
/// A pod that needs longer from its creation to its start has waited for something.
const SLOW_START: Duration = Duration::from_secs(15);

#[derive(Default)]
pub struct Suspects {
    signs: SortedSet<Sign>,
    mechanisms: Vec<Mechanism>,
    /// 3 for harmed objects; 2 for those on a chain of causes, and those that act on either.
    objects: SortedMap<Key, i32>,
    /// Variables of the table: `node`, `lostNode`, `lostAt`, `badNode`, `badAt`, `unbound`,
    /// `outlives`, `deniedPort`, `deniedEgress`, `declaredPort`, `balanced`, `otherType` and
    /// `otherZones`.
    pub(super) values: SortedMap<&'static str, Value>,
    behaviours: BTreeMap<Name, Behaviour>,
    /// The Services that a failed request has needed.
    callees: SortedSet<Key>,
    /// For each suspect PodDisruptionBudget of several pods, the value that allows one eviction.
    budgets: SortedMap<Key, Value>,
    /// The suspect workloads for which a new PodDisruptionBudget collides with nothing.
    without_budget: SortedSet<Key>,
}

impl Suspects {
    /// `harmed` has workloads, pods, Services and nodes, the gravest harm first. `signs` are those
    /// of the harms themselves.
    pub fn new(analysis: &Analysis, plan: &Plan, harmed: &[Key], signs: &[Sign]) -> Suspects {
        let (model, record) = (&analysis.model, analysis.model.record);
        let mut found =
            Suspects { mechanisms: Search::new(analysis, analysis.answer()).mechanisms(), ..Suspects::default() };
        signs.iter().for_each(|sign| found.note(*sign));
        found.behaviours = plan.behaviours.clone();
        found.read_requests(record);
        found.read_faults(model, plan);
        found.read_held_removals(record);
        let callees = std::mem::take(&mut found.callees);
        let workload_of = |pod: &Pod| pod.workload.map_or(pod.key, |it| model.workloads[it].key).clone();
        let owners: Map<&Key, Key> = model.pods.iter().map(|pod| (pod.key, workload_of(pod))).collect();
        let owner = |key: &Key| owners.get(key).unwrap_or(key).clone();
        let manifests = Vec::from_iter(plan.manifests().filter(|it| !owners.contains_key(&it.key())));
        let waited_for = record.unfinished.iter().flat_map(|step| &step.objects);
        for key in
            harmed.iter().take(MOST_HARMED).chain(waited_for.take(MOST_HARMED)).chain(callees.iter().take(MOST_HARMED))
        {
            let selecting = Vec::from_iter(manifests.iter().filter(|it| it.key() == *key));
            let selected = manifests.iter().filter(|it| selecting.iter().any(|selecting| selecting.covers(it)));
            found.objects.extend(selected.map(|it| it.key()).chain([owner(key)]).map(|key| (key, 3)));
        }
        if !found.objects.keys().any(|key| key.kind().is_workload() || key.kind() == Kind::Pod) {
            found.objects.extend(model.workloads.iter().take(MOST_HARMED).map(|it| (it.key.clone(), 2)));
        }
        let hit: SortedSet<Key> = found.objects.keys().cloned().collect();

        // Facts of one kind mostly have like causes, so ever fewer of them are followed.
        let mut counts: Map<(Option<Key>, &str), u32> = Map::default();
        for entry in &record.facts {
            let of = match (&entry.fact.subject, &entry.fact.what) {
                (_, What::Traffic { sent, ok, .. }) if ok < sent => None,
                (_, What::StepFailed { .. } | What::StoppedLeading | What::FaultInjected { .. }) => None,
                (_, What::Autoscaled { .. } | What::Starved { .. } | What::Strained(_)) => None,
                (Subject::Object(key), What::Nominated { victims, .. })
                    if victims.iter().any(|it| hit.contains(&owner(it))) =>
                {
                    Some(owner(key))
                }
                (Subject::Object(key), _) if hit.contains(&owner(key)) => Some(owner(key)),
                _ if matches!(entry.fact.decision(), Decision::EvictionRefused { .. }) => None,
                _ => continue,
            };
            found.read(record, entry);
            let count = counts.entry((of, entry.fact.what.kind())).or_default();
            *count += 1;
            let chain = if count.is_power_of_two() { causes(record, entry) } else { Vec::new() };
            for link in chain.into_iter().chain([entry]) {
                found.read(record, link);
                if let What::Starved { by, .. } = &link.fact.what {
                    found.objects.insert(owner(by), 3);
                }
                if let Subject::Object(key) = &link.fact.subject {
                    found.objects.entry(owner(key)).or_insert(2);
                }
            }
        }
        model.pods.iter().filter(|pod| hit.contains(&workload_of(pod))).for_each(|pod| found.read_pod(model, pod));
        for event in record.events.iter().filter(|event| event.warning) {
            match event.reason.as_str() {
                "FailedCreate" => found.note(Sign::Refused),
                "FailedAttachVolume" | "FailedMount" => found.note(Sign::Volume),
                "FailedGetResourceMetric" => found.note(Sign::BlindAutoscaler),
                _ => found.values.extend(missing_class(event).map(|class| ("unbound", class.as_str().into()))),
            }
        }
        found.signs.extend(record.ending.overloads.first().map(|_| Sign::Overload));
        found.signs.extend(manifests.iter().find(|it| it.kind().group() == ADMISSION_GROUP).map(|_| Sign::Webhook));
        let fullest = record.samples.last().and_then(|it| (0..it.nodes.len()).max_by_key(|node| it.nodes[*node].1));
        found.values.extend(fullest.and_then(|it| model.nodes.get(it)).map(|node| ("node", node.name.into())));
        found.add_those_that_act_on_them(&manifests);
        found.read_budgets(&manifests);
        found
    }

    /// The suspects of runs of which only the mechanisms are known.
    pub fn of_mechanisms(mechanisms: Vec<Mechanism>, plan: &Plan) -> Suspects {
        let objects = mechanisms.iter().flat_map(|it| &it.objects).map(|key| (key.clone(), 3)).collect();
        let mut found = Suspects { mechanisms, objects, ..Suspects::default() };
        found.read_budgets(&Vec::from_iter(plan.manifests()));
        found
    }

    /// The first mechanism of these kinds that a change of a manifest may answer.
    pub(super) fn answered(&self, kinds: &[MechanismKind], site: &Site) -> Option<&Mechanism> {
        self.mechanisms.iter().find(|it| kinds.contains(&it.kind) && it.objects.iter().any(|key| site.is(key)))
    }

    fn read_budgets(&mut self, manifests: &[&Object]) {
        for object in manifests.iter().filter(|it| self.objects.contains_key(&it.key())) {
            if object.kind() == Kind::PodDisruptionBudget {
                let pods = budgets::pods_of(object, manifests);
                if pods > 1 {
                    self.budgets.insert(object.key(), budgets::allowing_one(object, pods));
                }
            } else if object.kind().is_scalable()
                && let Some(new) = budget_for(object)
                && !manifests.iter().any(|other| budgets::is_in_the_way(other, &new, object))
            {
                self.without_budget.insert(object.key());
            }
        }
    }

    pub(super) fn allowing_one(&self, budget: &Site) -> Option<Value> {
        self.budgets.iter().find(|(key, _)| budget.is(key)).map(|(_, value)| value.clone())
    }

    pub(super) fn may_get_budget(&self, workload: &Site) -> bool {
        self.without_budget.iter().any(|key| workload.is(key))
    }

    fn note(&mut self, sign: Sign) {
        self.signs.insert(sign);
    }

    fn read(&mut self, record: &Record, entry: &Entry) {
        let fact = &entry.fact;
        let of_obstacle = match Obstacle::of_fact(&record.facts, entry) {
            Some(Obstacle::Unschedulable { why, .. }) => {
                if why.any(|it| *it == Unfit::UnboundClaim) {
                    self.values.entry("unbound").or_insert("standard".into());
                }
                Some(Sign::Pending)
            }
            Some(Obstacle::Image { .. }) => Some(Sign::Pull),
            Some(Obstacle::OutOfMemory { .. }) => Some(Sign::Oom),
            Some(Obstacle::Probe { probe, .. }) => Some(if probe == "readiness" { Sign::Probe } else { Sign::Killed }),
            Some(Obstacle::Hindered(Hindrance::CpuLimit { .. } | Hindrance::BusyNode { .. })) => Some(Sign::Cpu),
            Some(Obstacle::Hindered(Hindrance::ProbeTimedOut { .. } | Hindrance::ProbeRefused)) => Some(Sign::Overload),
            Some(Obstacle::Hindered(Hindrance::NoAddress)) => Some(Sign::Addresses),
            Some(Obstacle::Hindered(_)) => Some(Sign::Hindered),
            _ => None,
        };
        let loses_machines = |kind: FaultKind| kind.has(Impact::StopsMachine);
        let of_fact = match (&fact.what, fact.decision()) {
            (_, Decision::EvictionRefused { .. }) => Some(Sign::Budget),
            (_, Decision::Evicted(_)) => Some(Sign::Evicted),
            (What::NodeReady { status, .. }, _) if status == "Unknown" => {
                if let Subject::Object(node) = &fact.subject {
                    let at = Duration::from_secs(entry.at.since(record.scenario.start).as_secs() + 30);
                    self.values.entry("lostNode").or_insert(node.name().into());
                    self.values.entry("lostAt").or_insert(format_duration(at).into());
                }
                Some(Sign::Lost)
            }
            (What::FaultInjected { .. }, _) => record
                .scenario
                .faults
                .iter()
                .any(|it| it.at == entry.at && loses_machines(it.variant))
                .then_some(Sign::Lost),
            (What::Scaling(it), _) if matches!(**it, Scaling::Interrupted { .. }) => Some(Sign::Lost),
            (What::Scaling(it), _) if it.is_move() => Some(Sign::Drain),
            (What::StepBegan { .. }, _) if fact.step_role() == StepRole::Drain => Some(Sign::Drain),
            (What::Changed { .. }, _) if *fact.change() == Change::Template => Some(Sign::Update),
            (What::DeletionMarked { .. }, _) => Some(Sign::Stop),
            (What::Nominated { .. }, _) => Some(Sign::Preempted),
            (What::Starved { .. }, _) => Some(Sign::Starved),
            (What::Strained(strain), _) if matches!(strain.lack, Shortage::Memory { .. }) => Some(Sign::ApiMemory),
            (What::Strained(_), _) => Some(Sign::Api),
            (What::Hindered { by: Hindrance::LostLease { .. }, .. }, _) => Some(Sign::LostLease),
            (What::ContainerStarted { attempt: 1.., .. }, _) => Some(Sign::Restarts),
            (What::Autoscaled { .. }, _) => Some(Sign::Autoscaled),
            (What::Stopped, _) if matches!(fact.subject, Subject::Actor(Address::Api(_))) => Some(Sign::Control),
            _ => None,
        };
        if let Some(Scaling::Evicted { why: Removal::Expired, .. }) = fact.what.scaling() {
            self.note(Sign::Expiry);
        }
        self.signs.extend(of_obstacle.into_iter().chain(of_fact));
    }

    fn read_pod(&mut self, model: &Model, pod: &Pod) {
        let waited = pod.started.or(pod.removed).unwrap_or(model.end).since(pod.created) + model.late_pulls(pod);
        self.signs.extend((waited > SLOW_START && pod.bound.is_some()).then_some(Sign::SlowStart));
        if let Some(Obstacle::Outlived { runs, .. }) = model.outlived(pod) {
            self.note(Sign::Outlived);
            self.values.insert("outlives", runs.as_str().into());
        }
    }

    /// Adds Services, budgets, autoscalers, and all else in the namespaces of the suspects.
    fn add_those_that_act_on_them(&mut self, manifests: &[&Object]) {
        let is_suspect = |it: &&&Object| it.pod_spec().is_some() && self.objects.contains_key(&it.key());
        let workloads = Vec::from_iter(manifests.iter().filter(is_suspect));
        let acts_on = |object: &Object, workload: &Object| {
            let is_near = ["", workload.meta().namespace.as_str()].contains(&object.meta().namespace.as_str());
            match object.as_horizontal_pod_autoscaler() {
                Some(it) => is_near && it.spec.scale_target_ref.name == workload.meta().name,
                None if [Kind::Service, Kind::PodDisruptionBudget].contains(&object.kind()) => object.covers(workload),
                None => is_near && object.pod_spec().is_none(),
            }
        };
        let is_global = |it: &Object| it.meta().namespace.is_empty();
        for object in manifests.iter().filter(|it| is_global(it) || workloads.iter().any(|other| acts_on(it, other))) {
            self.objects.entry(object.key()).or_insert(2);
        }
    }

    /// The most that a container uses of a resource, in thousandths, if the input says so.
    pub(super) fn peak_usage(&self, site: &Site, container: &str, resource: &str) -> Option<i64> {
        let usage = &behaviour_of(&self.behaviours, &site.namespace, &site.name)?.of_container(container).usage;
        let peak = |level: &Option<Level>| match level.as_ref()? {
            Level::Constant(amount) => Some(*amount),
            Level::Curve(points) => points.iter().map(|(_, amount)| *amount).max(),
            Level::PerRequest { .. } | Level::Leak { .. } => None,
        };
        let milli = match resource {
            "cpu" => peak(&usage.cpu)? / 1_000_000,
            "memory" => peak(&usage.memory)?.checked_mul(1000)?,
            _ => return None,
        };
        milli.try_into().ok()
    }

    /// From 0 for an object without any link to the harm, to 3 for a harmed one.
    pub(super) fn closeness(&self, site: &Site) -> i32 {
        let named = self.objects.iter().filter(|(key, _)| site.is(key)).map(|(_, closeness)| *closeness);
        named.chain((site.kind == SCENARIO).then_some(2)).max().unwrap_or(0)
    }

    /// How much the run speaks for a row with these signs. 0 if it has none of them.
    pub(super) fn support(&self, signs: &[Sign]) -> i32 {
        let weight = |sign: &Sign| if matches!(sign, Sign::Lack | Sign::Requests) { 3 } else { 6 };
        signs.iter().filter(|sign| self.signs.contains(*sign)).map(weight).max().unwrap_or(0)
    }
}
