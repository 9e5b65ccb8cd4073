//! The nodes that come and go in a run, their cost, and the pods that move. These types are also
//! the format of `nodes` and `leftAlone` in JSON.

use clustersim_analysis::model::path_name;
use clustersim_base::{Duration, Name, Order, SortedMap, SortedSet, Time};
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::scaling::{CapacityType, Need, Price, Removal};
use clustersim_simulator::engine::cloud::bill::{Bill, Rental};
use clustersim_simulator::engine::plan::Action;
use serde::Serialize;

use super::ObservedRun;
use super::alone::Alone;
use super::keepers::Keeper;
use crate::change::experiment::Experiment;

/// The nodes at one instant.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Fleet {
    pub nodes: usize,
    /// `None` if the price of a node is unknown.
    pub dollars_per_hour: Option<f64>,
    #[serde(skip)]
    priced: Price,
    /// The instance type of each node without a price.
    #[serde(skip)]
    unpriced: Vec<Name>,
}

/// A node that comes or goes.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Machine {
    pub node: Name,
    /// Its node group or NodePool.
    pub pool: Name,
    pub instance_type: Name,
    pub zone: Name,
    pub spot: bool,
    pub dollars_per_hour: Option<f64>,
    pub reason: String,
}

/// The pods of a workload that an autoscaler evicts.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Moved {
    pub workload: String,
    pub pods: usize,
    /// False if the autoscaler moves pods like this without the change, too.
    pub due_to_change: bool,
    /// How long the workload has no ready pod.
    pub down_seconds: u64,
    /// The number of separate times without a ready pod.
    pub outages: usize,
}

/// A node that the autoscaler does not remove.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Staying {
    pub node: Name,
    pub reason: String,
    pub dollars_per_hour: Option<f64>,
    /// `None` if the reason passes by itself, or has no remedy.
    #[serde(skip)]
    pub(crate) keeper: Option<Keeper>,
}

/// What happens to the nodes in one run.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct FleetChange {
    /// Empty if the change has no effect on nodes.
    pub summary: String,
    pub before: Fleet,
    pub after: Fleet,
    /// The end of the run without the change.
    pub without: Fleet,
    /// `after` minus `without`. `None` if it depends on an unknown price.
    pub more_dollars_per_hour: Option<f64>,
    /// The nodes that are ordered for the pods of the change.
    pub needed: Fleet,
    /// From the first change until the last of these pods has a node. `None` if one has none, or if
    /// no node is needed.
    pub fits_after_seconds: Option<u64>,
    /// From the first change until the last node has come or gone.
    pub took_seconds: u64,
    pub added: Vec<Machine>,
    pub removed: Vec<Machine>,
    pub moved: Vec<Moved>,
    pub staying: Vec<Staying>,
    /// With `--consolidate`: the remedies for the staying nodes, and what each would save.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub remedies: Vec<crate::savings::Row>,
    /// The fleet from each time on, in the run without the change and in the run with it.
    #[serde(skip)]
    pub(crate) courses: [Vec<(Time, Bill)>; 2],
    /// Whether the question is about the autoscaler itself.
    #[serde(skip)]
    pub(crate) is_asked: bool,
}

impl Fleet {
    pub(crate) fn of_rentals(rentals: &[Rental], is_meant: &dyn Fn(&Rental) -> bool) -> Fleet {
        let all = || rentals.iter().filter(|rental| is_meant(rental));
        let priced: Price = all().filter_map(|rental| rental.price).sum();
        let mut unpriced: Vec<Name> =
            all().filter(|it| it.price.is_none()).map(|it| it.offering.instance_type.clone()).collect();
        unpriced.order();
        Fleet {
            nodes: all().count(),
            dollars_per_hour: unpriced.is_empty().then(|| priced.dollars()),
            priced,
            unpriced,
        }
    }

    /// Nodes without a price cancel out if both have the same ones.
    pub(crate) fn minus(&self, other: &Fleet) -> Option<f64> {
        (self.unpriced == other.unpriced).then(|| (self.priced.0 as f64 - other.priced.0 as f64) / 1e6)
    }
}

impl Machine {
    fn new(rental: &Rental, reason: String) -> Machine {
        Machine {
            node: rental.node.clone(),
            pool: rental.group.clone(),
            instance_type: rental.offering.instance_type.clone(),
            zone: rental.offering.zone.clone(),
            spot: rental.offering.capacity_type == CapacityType::Spot,
            dollars_per_hour: rental.price.map(Price::dollars),
            reason,
        }
    }
}

fn seconds(time: Duration) -> u64 {
    time.as_millis().div_ceil(1000)
}

/// The workloads with evicted pods, the longest outage first.
pub(crate) fn moved(run: &ObservedRun) -> Vec<(Key, Moved)> {
    let mut all = Vec::new();
    for (key, moves) in &run.watch.moves {
        let spans = run.measured.gauges.get(key).into_iter().flat_map(|gauge| gauge.spans(run.measured.end));
        let down = spans.filter(|(from, _, level)| level.ready == 0 && *from + Duration::from_secs(1) >= moves[0].at);
        let down: Vec<(Time, Time)> = down.map(|(from, until, _)| (from, until)).collect();
        let down_seconds = seconds(down.iter().fold(Duration::ZERO, |sum, (from, until)| sum + until.since(*from)));
        let outages = down.chunk_by(|one, next| one.1 == next.0).count();
        all.push((
            key.clone(),
            Moved { workload: path_name(key), pods: moves.len(), due_to_change: false, down_seconds, outages },
        ));
    }
    all.order_by_key(|(_, moved)| std::cmp::Reverse((moved.down_seconds, moved.pods)));
    all
}

/// Whether the measuring has begun, and no autoscaler has evicted a pod of this pod's workload.
fn is_unmoved(run: &ObservedRun, pod: &Key, at: Time) -> bool {
    let moves = run.owners.get(pod).and_then(|workload| run.watch.moves.get(workload));
    at >= run.measured.begin && moves.is_none_or(|moves| at < moves[0].at)
}

/// The nodes that are ordered for each workload, unless an autoscaler has moved its pods.
pub(crate) fn orders(run: &ObservedRun) -> SortedMap<Key, Vec<Name>> {
    let mut orders: SortedMap<Key, Vec<Name>> = SortedMap::new();
    for rental in run.rentals() {
        if let Some((at, Need::Pods { first, .. } | Need::Move { first, .. })) = &rental.ordered
            && is_unmoved(run, first, *at)
        {
            orders.entry(run.owners.get(first).unwrap_or(first).clone()).or_default().push(rental.node.clone());
        }
    }
    orders
}

/// The fleet at `begin`, and after each later order or return.
fn course(rentals: &[Rental], begin: Time) -> Vec<(Time, Bill)> {
    let times = rentals.iter().flat_map(|it| [it.ordered.as_ref().map(|it| it.0), it.returned.map(|it| it.0)]);
    let times: SortedSet<Time> = times.flatten().filter(|at| *at > begin).chain([begin]).collect();
    times.into_iter().map(|at| (at, Bill::of(rentals, at, at))).collect()
}

/// The nodes that the changes have drained in a move to a new NodePool. Nothing needs them again.
pub(crate) fn vacated(run: &ObservedRun) -> SortedSet<Name> {
    let is_move = run.written.iter().any(|key| key.kind() == Kind::node_pool() && run.old(key).is_none());
    let done = run.steps.iter().filter(|(_, result)| is_move && **result == Some(Ok(())));
    let drained = done.filter_map(|(step, _)| match run.experiment.action(*step) {
        Action::Drain(drain) => Some(&drain.node),
        _ => None,
    });
    drained.filter(|name| run.node(name).is_some_and(|node| node.spec.unschedulable)).cloned().collect()
}

impl FleetChange {
    /// The summary is left empty. By default, `without` is the fleet at `begin`.
    fn since(run: &ObservedRun, begin: Time, without: Option<Fleet>) -> FleetChange {
        let (mut rentals, vacated) = (run.rentals().to_vec(), vacated(run));
        for rental in rentals.iter_mut().filter(|it| vacated.contains(&it.node)) {
            rental.returned.get_or_insert((run.last_effect, Removal::Step));
        }
        let rentals = &rentals[..];
        let is_new = |it: &Rental| it.ordered.as_ref().is_some_and(|(at, _)| *at >= begin);
        let before = Fleet::of_rentals(rentals, &|it| it.exists_at(begin) && !is_new(it));
        let (after, without) =
            (Fleet::of_rentals(rentals, &|it| it.returned.is_none()), without.unwrap_or(before.clone()));
        let added = rentals.iter().filter(|it| is_new(it));
        let removed = rentals.iter().filter_map(|it| Some((it, it.returned.filter(|(at, _)| *at >= begin)?.1)));
        let times = rentals.iter().flat_map(|it| it.joined.into_iter().chain(it.returned.map(|(at, _)| at)));
        let staying = run.watch.stays.iter().filter(|it| !vacated.contains(it.0)).map(|(node, (_, why))| Staying {
            node: node.clone(),
            reason: why.to_string(),
            dollars_per_hour: run.recorder().ledger.rental(node).and_then(|it| it.price).map(Price::dollars),
            keeper: Keeper::of(run, node, why),
        });
        let old: Vec<Rental> = rentals.iter().filter(|it| it.exists_at(begin) && !is_new(it)).cloned().collect();
        FleetChange {
            summary: String::new(),
            more_dollars_per_hour: after.minus(&without),
            before,
            after,
            without,
            needed: Fleet::of_rentals(&[], &|_| false),
            fits_after_seconds: None,
            took_seconds: seconds(times.fold(run.measured.begin, Time::max).since(run.measured.begin)),
            added: added.filter_map(|it| Some(Machine::new(it, it.ordered.as_ref()?.1.to_string()))).collect(),
            removed: removed.map(|(it, why)| Machine::new(it, why.name().to_owned())).collect(),
            moved: run.moved.iter().map(|(_, moved)| moved.clone()).collect(),
            staying: staying.collect(),
            remedies: Vec::new(),
            courses: [vec![(begin, Bill::of(&old, begin, begin))], course(rentals, begin)],
            is_asked: false,
        }
    }

    /// `None` if no node comes or goes.
    pub(crate) fn left_alone(experiment: &Experiment, run: &ObservedRun) -> Option<FleetChange> {
        // The Pending pods of a dump get their nodes before a change would begin.
        let begin = if experiment.plan.imported.is_some() { experiment.plan.start } else { run.measured.begin };
        let change = Some(FleetChange::since(run, begin, None)).filter(|change| !change.is_empty())?;
        Some(FleetChange { summary: change.summary_alone(), ..change })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.added.is_empty() && self.removed.is_empty() && self.moved.is_empty()
    }
}

/// What the changes do to the nodes. `None` without an autoscaler.
pub fn due_to_changes(run: &ObservedRun, alone: Option<&Alone>) -> Option<FleetChange> {
    let begin = run.experiment.plan.is_autoscaled().then_some(run.measured.begin)?;
    let without = alone.map(|alone| {
        let end = alone.settled.unwrap_or(Time::ZERO).max(alone.measured.begin + run.now().since(begin));
        Fleet::of_rentals(&alone.rentals, &|rental| rental.exists_at(end))
    });
    let mut change = FleetChange::since(run, begin, without);
    if let Some(alone) = alone {
        change.courses[0] = course(&alone.rentals, begin);
    }
    for (moved, (key, _)) in change.moved.iter_mut().zip(&run.moved) {
        moved.due_to_change = run.touched.contains_key(key) && !run.excused.contains(key);
    }
    let is_touched =
        |pod: &Key| run.owners.get(pod).is_some_and(|it| !it.kind().has_pod_per_node() && run.touched.contains_key(it));
    let is_of_change = |pod: &Key, at: Time| is_touched(pod) && is_unmoved(run, pod, at);
    let mut needed = SortedSet::new();
    for (workload, nodes) in orders(run).into_iter().filter(|(workload, _)| run.touched.contains_key(workload)) {
        let anyway = alone.and_then(|alone| alone.orders.get(&workload)).map_or(0, Vec::len);
        needed.extend(nodes.into_iter().rev().skip(anyway));
    }
    change.needed = Fleet::of_rentals(run.rentals(), &|rental| needed.contains(&rental.node));
    let (mut waiting, mut last) = (SortedSet::new(), begin);
    for entry in run.recorder().facts() {
        let (Subject::Object(pod), what) = (&entry.fact.subject, &entry.fact.what) else { continue };
        if matches!(what, What::Unschedulable { .. }) && is_of_change(pod, entry.at) {
            waiting.insert(pod);
        } else if matches!(what, What::PodBound { .. } | What::Removed { .. }) && waiting.remove(&pod) {
            last = entry.at;
        }
    }
    change.fits_after_seconds = (waiting.is_empty() && change.needed.nodes > 0).then(|| seconds(last.since(begin)));
    change.is_asked = run.is_about_pools();
    // Where an autoscaler ends up by itself depends on chance.
    let is_chance = alone.is_some_and(|alone| alone.change.is_some() && !super::alone::changes_demand(run, alone))
        && change.needed.nodes == 0
        && change.moved.iter().all(|moved| !moved.due_to_change)
        && !run.experiment.brings_nodes();
    let may_save_more = change.is_asked && crate::judge::autoscaled::gaps::may_save_more(run);
    let summary = if is_chance { String::new() } else { change.summary_of_change(may_save_more) };
    Some(FleetChange { summary, ..change })
}
