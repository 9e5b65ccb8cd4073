//! The lanes of the timeline, and the quiet spans between their changes.

use clustersim_base::Time;
use clustersim_base::words::grouped;
use clustersim_base::{Duration, Map, Order, SortedSet};
use clustersim_objects::Key;

use super::items::Items;
use super::{Curve, Item, ItemId, Lane, Millis, Page, Stroke, Tone, truth};
use crate::Report;
use crate::fleet::{Fleet, Point};
use crate::model::{Bucket, Replicas};

/// The most lanes of a group.
const MOST_LANES: usize = 200;
/// A group with at most so many lanes is open at first, or has no heading.
const FEW: usize = 5;
const MOST_POINTS: usize = 4_000;

/// `clients` is the item of etcd's clients. Requests before `since` are left out.
pub fn of_run(report: &Report, items: &Items, clients: Option<ItemId>, since: Time) -> Vec<Lane> {
    let model = items.model;
    let mut changes: Vec<ItemId> = items.faults.iter().chain(items.steps.values()).copied().collect();
    changes.order_by_key(|id| items[*id].states.first().map(|(at, _)| *at));
    let mut lanes =
        flat(group("Faults and steps", changes.len(), &mut changes.iter().map(|id| Lane::of_item(*id, &items[*id]))));
    let mut services: Vec<_> = model.traffic.iter().map(|it| (it.sum(Bucket::failed), it)).collect();
    services.order_by(|a, b| b.0.cmp(&a.0));
    let mut of_services = services.iter().filter_map(|(_, traffic)| {
        let id = items.known(traffic.service)?;
        let buckets = &traffic.buckets[traffic.buckets.partition_point(|bucket| bucket.at < since)..];
        Some(Lane { item: Some(id), ..failures(items, format!("Requests to {}", items[id].name), buckets) })
    });
    lanes.extend(flat(group("Requests", services.len(), &mut of_services)));
    if clients.is_some() {
        lanes.push(Lane { item: clients, ..failures(items, "Clients of etcd".to_owned(), &report.clients.buckets) });
    }
    lanes.extend(report.fleet.iter().flat_map(|fleet| cost(items, fleet)));
    lanes.extend(workloads(items, &report.answer().all().filter_map(|harm| harm.measure.object.as_ref()).collect()));
    let nodes = (0..model.nodes.len()).map(ItemId).filter(|id| !items[*id].states.is_empty());
    lanes.extend(troubled_first(items, "Nodes", nodes.collect()));
    let processes = troubled_first(items, "Control plane", items.processes.values().copied().collect());
    lanes.extend(processes.into_iter().map(|lane| Lane { open: !report.has_nodes(), ..lane }));
    lanes
}

/// A heading with the first of `all` lanes below it.
fn group(label: &str, all: usize, lanes: &mut dyn Iterator<Item = Lane>) -> Lane {
    let mut children: Vec<Lane> = lanes.take(MOST_LANES).collect();
    let mut note = grouped(all as u64);
    if all > children.len() {
        note = format!("{} of {note}", children.len());
        let label = format!("{} more have no lane", grouped((all - children.len()) as u64));
        children.push(Lane { label, ..Lane::default() });
    }
    Lane { label: label.to_owned(), note, children, ..Lane::default() }
}

fn flat(group: Lane) -> Vec<Lane> {
    if group.children.len() <= FEW { group.children } else { vec![group] }
}

/// A few troubled items stand by themselves, and the others are folded.
fn troubled_first(items: &Items, label: &str, all: Vec<ItemId>) -> Vec<Lane> {
    let (troubled, others): (Vec<ItemId>, Vec<ItemId>) = all.into_iter().partition(|id| items[*id].is_troubled());
    let of = |label: &str, ids: &[ItemId]| {
        group(label, ids.len(), &mut ids.iter().map(|id| Lane::of_item(*id, &items[*id])))
    };
    let mut lanes = flat(of(&format!("{label} in trouble"), &troubled));
    let label = if troubled.is_empty() { label.to_owned() } else { format!("{label}, others") };
    lanes.extend((!others.is_empty()).then(|| of(&label, &others)));
    lanes
}

fn failures(items: &Items, label: String, buckets: &[Bucket]) -> Lane {
    let second = Duration::from_secs(1).as_millis();
    let failed = buckets.iter().filter(|bucket| bucket.failed() > 0).flat_map(|bucket| {
        let end = items.millis(bucket.at);
        [(Millis(end.0.saturating_sub(second)), f64::from(bucket.failed())), (end, 0.0)]
    });
    Lane { label, curves: vec![Curve::failures(failed.collect())], ..Lane::default() }
}

fn workloads(items: &Items, harmed: &SortedSet<&Key>) -> Vec<Lane> {
    let model = items.model;
    let mut pods: Map<Option<ItemId>, Vec<ItemId>> = Map::default();
    for id in items.pods.iter().map(|(id, _)| *id).collect::<SortedSet<_>>() {
        pods.entry(items[id].owner).or_default().push(id);
    }
    let pods_of = |number: usize| pods.get(&Some(items.workload(number))).map_or(&[][..], Vec::as_slice);
    let lane = |&number: &usize| {
        let (id, workload) = (items.workload(number), &model.workloads[number]);
        let curve = |label: &str, tone: Tone, stroke: Stroke, of: fn(&Replicas) -> u64| {
            let points = workload.steps.iter().map(|step| (items.millis(step.at), of(step) as f64));
            Curve::new(label, tone, stroke, points.collect())
        };
        let mut curves = vec![
            curve("available", Tone::Good, Stroke::Area, |step| step.available),
            curve("desired", Tone::Plain, Stroke::Target, |step| step.wanted),
            Curve::new(
                "Ready but not running",
                Tone::Fault,
                Stroke::Hatch,
                truth::dead_but_ready(items, pods_of(number)),
            ),
        ];
        curves.retain(|curve| !curve.points.is_empty() && !workload.key.kind().is_finite());
        let mut children = troubled_first(items, "Pods", pods_of(number).to_vec());
        if children.len() == 1 && children[0].item.is_none() {
            children = children.remove(0).children;
        }
        let open = model.workloads.len() == 1 && children.len() <= FEW + 1;
        Lane { curves, children, open, note: items[id].kind.to_owned(), ..Lane::of_item(id, &items[id]) }
    };
    let (troubled, others): (Vec<usize>, Vec<usize>) = (0..model.workloads.len()).partition(|number| {
        harmed.contains(model.workloads[*number].key) || pods_of(*number).iter().any(|pod| items[*pod].is_troubled())
    });
    let of = |label: &str, numbers: &[usize]| group(label, numbers.len(), &mut numbers.iter().map(lane));
    let mut lanes = flat(of("Workloads in trouble", &troubled));
    lanes.extend(flat(of(if troubled.is_empty() { "Workloads" } else { "Workloads, others" }, &others)));
    lanes.extend(troubled_first(items, "Bare pods", pods.get(&None).cloned().unwrap_or_default()));
    lanes
}

impl Lane {
    pub fn of_item(id: ItemId, item: &Item) -> Lane {
        Lane { label: item.name.clone(), item: Some(id), ..Lane::default() }
    }

    fn add_changes(&self, times: &mut Vec<Millis>) {
        times.extend(self.curves.iter().flat_map(|curve| &curve.points).map(|(at, _)| *at));
        self.children.iter().for_each(|child| child.add_changes(times));
    }
}

impl Curve {
    /// `all` must be in order of time; the last point of an instant counts. A long curve keeps the
    /// lowest, the highest and the last point of each stretch.
    pub fn new(label: &str, tone: Tone, stroke: Stroke, all: Vec<(Millis, f64)>) -> Curve {
        let mut points: Vec<(Millis, f64)> = Vec::new();
        for (at, value) in all {
            points.pop_if(|last| last.0 >= at);
            if points.last().is_none_or(|last| last.1 != value) {
                points.push((at, value));
            }
        }
        let mut label = label.to_owned();
        if points.len() > MOST_POINTS {
            let extremes = |stretch: &[(Millis, f64)]| {
                let by_value = |a: &&(Millis, f64), b: &&(Millis, f64)| a.1.total_cmp(&b.1);
                let kept = [stretch.iter().min_by(by_value), stretch.iter().max_by(by_value), stretch.last()];
                stretch.iter().filter(|point| kept.contains(&Some(point))).copied().collect::<Vec<_>>()
            };
            points = points.chunks(3 * points.len().div_ceil(MOST_POINTS)).flat_map(extremes).collect();
            label += " (sampled)";
        }
        Curve { label, tone, stroke, points }
    }

    /// Failed requests per second. There are none before the first point.
    pub fn failures(mut points: Vec<(Millis, f64)>) -> Curve {
        points.insert(0, (Millis(0), 0.0));
        Curve::new("failed/s", Tone::Bad, Stroke::Area, points)
    }
}

/// The machines of a cloud, their price, and the pods that they disturbed, as far as they change.
fn cost(items: &Items, fleet: &Fleet) -> Vec<Lane> {
    let lane = |label: &str, unit: &str, tone: Tone, value: fn(&Point) -> f64| {
        let points = fleet.points.iter().map(|point| (items.millis(point.at), value(point))).collect();
        Lane { label: label.to_owned(), curves: vec![Curve::new(unit, tone, Stroke::Area, points)], ..Lane::default() }
    };
    let mut lanes = vec![lane("Machines", "billed", Tone::Busy, |it| it.bill.nodes as f64)];
    lanes.extend(fleet.total().cost().map(|_| lane("Cost", "$/h", Tone::Good, |it| it.bill.hourly.dollars())));
    lanes.push(lane("Pods without a node", "Pending", Tone::Warn, |it| it.pending_pods as f64));
    lanes.push(lane("Pods moved", "so far", Tone::Plain, |it| it.pods_moved as f64));
    lanes.retain(|lane| lane.curves.iter().any(|curve| curve.points.windows(2).any(|pair| pair[0].1 != pair[1].1)));
    lanes
}

impl Page {
    /// Finds the long spans in which no state and no curve changes. Call it again after adding
    /// lanes.
    pub fn fold_quiet_time(&mut self) {
        let mut times = vec![Millis(0), self.end];
        self.lanes.iter().for_each(|lane| lane.add_changes(&mut times));
        times.extend(self.items.iter().flat_map(|item| &item.states).map(|(at, _)| *at));
        times.retain(|at| *at <= self.end);
        times.dedup();
        times.order();
        let least = (self.end.0 / 40).max(25_000);
        let margin = (least / 5).min(30_000);
        let gaps = times.windows(2).filter(|pair| pair[1].0 - pair[0].0 >= least);
        self.quiet = gaps.map(|pair| (Millis(pair[0].0 + margin), Millis(pair[1].0 - margin))).collect();
    }
}
