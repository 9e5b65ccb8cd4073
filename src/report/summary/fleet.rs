//! The parts of the summary about nodes that came and went, and their cost.

use std::mem::discriminant;

use clustersim_base::text::printable;
use clustersim_base::words::{count, grouped, some_of, tenths};
use clustersim_base::{Duration, Order, SortedMap, SortedSet, Time};
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::scaling::{Need, Price, Removal, Scaling, Stay};
use clustersim_simulator::engine::record::{HeldRemoval, Rental};

use super::line::{FAINT, Line, Paint};
use crate::Report;
use crate::fleet::Fleet;
use crate::model::{Pod, path_name};

/// Orders or returns for the same kind of reason share a line if they are this close.
const TOGETHER: Duration = Duration::from_secs(60);

/// The line of returns that take at least this long says how long.
const APART: Duration = Duration::from_secs(20);

/// A pod of a DaemonSet that is created this soon after a node has joined may be meant for it.
const RACE: Duration = Duration::from_secs(120);

/// The most lines about reasons at the end, of each kind.
const MOST_REASONS: usize = 3;

/// The table below the story.
pub fn table(report: &Report, paint: &Paint) -> String {
    let Some(fleet) = &report.fleet else { return String::new() };
    let row = |(name, text): (&str, String)| {
        format!("  {}  {}\n", paint.with(FAINT, &format!("{name:<7}")), printable(&text))
    };
    format!("\n{}", figures(fleet, !report.model.traffic.is_empty()).into_iter().map(row).collect::<String>())
}

/// The totals in words, each with its name.
pub fn figures(fleet: &Fleet, has_traffic: bool) -> Vec<(&'static str, String)> {
    let (first, total) = (&fleet.points[0].bill, fleet.total());
    let bill = &total.bill;
    let nodes = format!("{} at the start, {} at most, {} at the end", first.nodes, fleet.peak, bill.nodes);
    let cost = match total.cost().map(Price::from_dollars) {
        Some(cost) => format!("{cost}; {} an hour at the start, {} at the end", first.hourly, bill.hourly),
        None => {
            let unpriced = fleet.rentals.iter().filter(|it| it.price.is_none()).map(|it| &*it.offering.instance_type);
            let name =
                |it: &str| if it.is_empty() { "nodes without an instanceType".to_owned() } else { it.to_owned() };
            let types = some_of(unpriced.collect::<SortedSet<_>>().into_iter().map(name));
            format!("unknown: no price for {types}; the others cost {}", Price::from_dollars(bill.dollars))
        }
    };
    let moved = some_of(fleet.moved.iter().map(|(key, pods)| format!("{} of {}", grouped(*pods), path_name(key))));
    let moved = match fleet.moved[..] {
        [] => "no pod".to_owned(),
        [(key, pods)] => format!("{} of {}", count(pods as usize, "pod"), path_name(key)),
        _ => format!("{}: {moved}", count(total.pods_moved as usize, "pod")),
    };
    let moved = match fleet.moved.iter().filter(|(key, _)| key.kind() == Kind::Pod).count() {
        0 => moved,
        lost => format!("{moved}; {} without a controller lost permanently", count(lost, "pod")),
    };
    let pending = match total.pending_time {
        Duration::ZERO => "no pod waited for a node".to_owned(),
        time => {
            format!("{} pod-seconds, at most {} s for one pod", grouped(time.as_secs()), tenths(fleet.longest_pending))
        }
    };
    let nodes = format!("{nodes}; {:.1} node hours", bill.node_hours);
    let mut figures = vec![("nodes", nodes), ("cost", cost), ("moved", moved), ("pending", pending)];
    figures.extend(has_traffic.then(|| ("failed", count(total.failed_requests as usize, "request"))));
    figures.extend(stays(fleet).into_iter().map(|text| ("stays", text)));
    figures
}

/// Why nodes were still there at the end. Reasons that a user can remove come first.
fn stays(fleet: &Fleet) -> Vec<String> {
    let mut kinds: Vec<(&Key, &Stay, usize)> = Vec::new();
    for (node, entry) in &fleet.reasons {
        let Some(Scaling::Stays(why)) = entry.fact.what.scaling() else { continue };
        match kinds.iter_mut().find(|(_, other, _)| discriminant(*other) == discriminant(why)) {
            Some((.., others)) => *others += 1,
            None => kinds.push((node, why, 0)),
        }
    }
    kinds.order_by_key(|(_, why, _)| !matches!(why, Stay::Pod { .. } | Stay::Setting(_) | Stay::NodeBudget { .. }));
    let line = |(node, why, others): (&Key, &Stay, usize)| match others {
        0 => format!("{}: {why}", node.name()),
        _ => format!("{}: {why} ({others} more like it in machines.csv)", node.name()),
    };
    kinds.into_iter().take(MOST_REASONS).map(line).collect()
}

/// `web-4`, `3 nodes`
fn nodes<T>(batch: &[(Time, T, &Rental)]) -> String {
    if let [(.., one)] = batch { one.node.to_string() } else { count(batch.len(), "node") }
}

/// A line with the first of these facts, and their number.
fn first_of(report: &Report, is_meant: &dyn Fn(&Scaling) -> bool) -> Option<Line> {
    let mut all = report.model.record.facts.iter().filter(|it| it.fact.what.scaling().is_some_and(is_meant));
    let first = all.next()?;
    let more = Some(all.count()).filter(|more| *more > 0).map(|more| format!(" ({more} more like it)"));
    let text = crate::story::sentence(report.model.record, first) + &more.unwrap_or_default();
    Some(Line { at: Some(first.at), text, grave: true })
}

/// The pods of DaemonSets that still have no room, if each one came when other pods had already
/// been placed on a node that an autoscaler had just added.
fn lost_race(report: &Report, fleet: &Fleet) -> Option<Line> {
    let model = &report.model;
    let of_daemon_set = |pod: &Pod| pod.workload.is_some_and(|at| model.workloads[at].key.kind().has_pod_per_node());
    let waiting = model.pods.iter().filter(|pod| pod.bound.is_none() && pod.deleted.is_none() && of_daemon_set(pod));
    let is_refused = |pod: &&Pod| {
        let mut own =
            model.record.facts.iter().filter(|it| matches!(&it.fact.subject, Subject::Object(key) if key == pod.key));
        own.any(|it| matches!(it.fact.what, What::Unschedulable { .. }))
    };
    // The controller creates the pod as soon as the node accepts it.
    let lost_node = |pod: &Pod| {
        let is_new = |it: &&Rental| it.ordered.is_some() && it.returned.is_none();
        let is_recent = |it: &&Rental| it.joined.is_some_and(|at| at <= pod.created + APART && pod.created < at + RACE);
        fleet.rentals.iter().filter(is_new).filter(is_recent).find(|rental| {
            let placed = || {
                model.pods.iter().filter(|it| it.bound.is_some_and(|(_, node)| rental.node == model.nodes[node].name))
            };
            placed().all(|it| it.workload != pod.workload) && placed().any(|it| !of_daemon_set(it))
        })
    };
    let (pod, rental) = waiting.take(MOST_REASONS).filter(is_refused).find_map(|pod| Some((pod, lost_node(pod)?)))?;
    Some(Line::about_the_end(format!(
        "pod {} of a DaemonSet has lost the race for the new node {}: other pods took its room, and no autoscaler \
         adds a node for it. With a higher priorityClassName it would preempt them",
        path_name(pod.key),
        rental.node
    )))
}

/// Adds lines about orders, returns, refusals, and pods for which no node comes.
pub fn add(report: &Report, lines: &mut Vec<Line>) {
    let Some(fleet) = &report.fleet else { return };
    let orders = fleet.rentals.iter().filter_map(|it| it.ordered.as_ref().map(|(at, need)| (*at, need, it)));
    let orders: Vec<_> = orders.filter(|(_, need, _)| **need != Need::Step).collect();
    for batch in
        orders.chunk_by(|one, next| next.0.since(one.0) < TOGETHER && discriminant(one.1) == discriminant(next.1))
    {
        let ((at, need, _), last) = (batch[0], batch[batch.len() - 1].0);
        let types: SortedSet<&str> =
            batch.iter().map(|it| &*it.2.offering.instance_type).filter(|it| !it.is_empty()).collect();
        let types = if types.is_empty() {
            String::new()
        } else {
            format!(" ({})", some_of(types.into_iter().map(str::to_owned)))
        };
        let ready = match batch.iter().filter(|it| it.2.joined.is_none()).count() {
            0 if batch[0].2.joined.is_some_and(|joined| joined <= last) => {
                let longest = batch.iter().filter_map(|it| Some(it.2.joined?.since(it.0))).max().unwrap_or_default();
                format!(
                    "the last {} s after the first, each Ready within {} s",
                    tenths(last.since(at)),
                    tenths(longest)
                )
            }
            0 => format!(
                "Ready {} s later",
                tenths(batch.iter().filter_map(|it| it.2.joined).fold(at, Time::max).since(at))
            ),
            _ if batch.iter().all(|it| it.2.joined.is_some() || it.2.is_awaited()) => {
                format!("not {}Ready by the end", if batch.len() == 1 { "" } else { "all " })
            }
            _ if batch.len() == 1 => "which did not join".to_owned(),
            missing => format!("of which {missing} did not join"),
        };
        let first = if batch.iter().all(|it| it.1 == need) { ":" } else { "; the first because" };
        lines.push(Line {
            at: Some(at),
            text: format!("{}{types} ordered, {ready}{first} {need}", nodes(batch)),
            grave: false,
        });
    }
    let mut returns: Vec<_> =
        fleet.rentals.iter().filter_map(|it| it.returned.map(|(at, why)| (at, why, it))).collect();
    returns.order_by_key(|(at, why, _)| (*why, *at));
    for batch in returns.chunk_by(|one, next| one.1 == next.1 && next.0.since(one.0) < TOGETHER) {
        let (at, why, _) = batch[0];
        let mut text = format!("{} removed ({})", nodes(batch), why.name());
        let lasts = batch[batch.len() - 1].0.since(at);
        if lasts >= APART {
            text += &format!(", the last {} s after the first", tenths(lasts));
        }
        if why == Removal::Expired && batch.len() > 1 {
            text += "; the budgets of a NodePool don't limit expiry";
        }
        lines.push(Line { at: Some(at), text, grave: false });
    }
    for held in report.model.record.ending.held_removals.iter().take(MOST_REASONS) {
        let HeldRemoval { node, why, pod, blocker, since, .. } = held;
        let text = format!("the drain of {node} ({}) begins to wait: pod {} {blocker}", why.name(), path_name(pod));
        lines.push(Line { at: Some(*since), text, grave: true });
    }
    lines.extend(lost_race(report, fleet));
    let refusals = report.model.record.facts.iter().filter_map(|entry| Some((entry.at, entry.fact.what.scaling()?)));
    let mut refusals = refusals.filter(|(_, it)| matches!(it, Scaling::Refused { .. }));
    if let Some((at, Scaling::Refused { offering, why, .. })) = refusals.next() {
        let more = Some(refusals.count())
            .filter(|more| *more > 0)
            .map(|more| format!(" ({} in all)", count(more + 1, "refusal")));
        let text = format!("an order of {offering} is refused: {why}{}", more.unwrap_or_default());
        lines.push(Line { at: Some(at), text, grave: true });
    }
    lines.extend(first_of(report, &|it| matches!(it, Scaling::DrainFailed { .. })));
    lines.extend(first_of(report, &|it| matches!(it, Scaling::Abandoned { .. })));
    let mut left: SortedMap<String, Vec<&Key>> = SortedMap::new();
    for (pod, entry) in &fleet.reasons {
        if let Some(why @ Scaling::NoNode(_)) = entry.fact.what.scaling() {
            left.entry(why.to_string()).or_default().push(pod);
        }
    }
    for (why, pods) in left.into_iter().take(MOST_REASONS) {
        let more = if pods.len() > 1 { format!(" and {} more", pods.len() - 1) } else { String::new() };
        lines.push(Line::about_the_end(format!("for pod {}{more}, {why}", path_name(pods[0]))));
    }
}
