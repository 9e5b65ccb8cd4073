//! The items, facts and lanes of Docker hosts.

use clustersim_base::words::grouped;
use clustersim_base::{Map, SortedMap, Time};
use clustersim_containers::docker::host::{HostFact, What};
use clustersim_containers::docker::hosts::on_host;
use clustersim_simulator::engine::record::HostResults;

use super::{Curve, Detail, FactNumber, Group, Item, ItemId, Lane, Line, Look, Millis, Page, Reason, Tone, facts};
use crate::Report;
use crate::story::ContainerStories;
use clustersim_analysis::containers::{self, Condition};

/// The kind of the items for Docker Engine.
pub const ENGINE: &str = "Daemon";

/// The clock of a host begins at zero.
fn millis(at: Time) -> Millis {
    Millis::between(Time::ZERO, at)
}

pub fn container_id(name: &str) -> String {
    format!("container/{name}")
}

/// `host` is empty if the only host has no name.
pub fn engine_id(host: &str) -> String {
    on_host(host, "engine").to_string()
}

pub fn add(report: &Report, results: &HostResults, page: &mut Page) {
    let mut acts = Lane { label: "Commands and faults".to_owned(), open: results.acts.len() <= 4, ..Lane::default() };
    let mut ids: Map<&str, ItemId> = Map::default();
    let mut hosts: SortedMap<&str, Vec<ItemId>> = SortedMap::new();
    let conclusions = ContainerStories::conclusions(&report.model.record.scenario, results);
    add_engines(report, results, page);
    for lane in containers::lanes(&results.record.facts) {
        let mut item = Item::new(container_id(lane.name), "Container", lane.name.to_string());
        lane.changes.iter().for_each(|(at, condition)| item.enter(millis(*at), condition.map_or(Look::Absent, look)));
        let conclusion = Vec::from_iter(conclusions.get(lane.name).cloned());
        item.detail = Some(Box::new(Detail { conclusion, ..Detail::default() }));
        let id = ItemId(page.items.len());
        ids.insert(lane.name, id);
        hosts.entry(containers::host(lane.name)).or_default().push(id);
        page.lanes.push(Lane::of_item(id, &item));
        page.items.push(item);
    }
    let host =
        |(name, members)| Group { title: format!("Docker host {name}").trim_end().to_owned(), item: None, members };
    page.zones.extend(hosts.into_iter().map(host));
    for (number, (at, text)) in (1..).zip(&results.acts) {
        let mut item = Item::new(
            format!("{}/{number}", if report.has_cluster() { "command" } else { "step" }),
            "Step",
            text.clone(),
        );
        item.states = vec![(millis(*at), Look::Step), (Millis(millis(*at).0 + 1), Look::Absent)];
        acts.children.push(Lane::of_item(ItemId(page.items.len()), &item));
        page.items.push(item);
    }
    page.lanes.splice(..0, Some(acts).filter(|acts| !acts.children.is_empty()));
    add_notes(results, report.model.record.facts.len(), &ids, page);
    for served in &results.requests {
        let mut seconds: SortedMap<u64, f64> = SortedMap::new();
        for (at, _) in &served.failed {
            *seconds.entry(millis(*at).0 / 1000 * 1000).or_default() += 1.0;
        }
        let points = seconds.into_iter().flat_map(|(at, failed)| [(Millis(at), failed), (Millis(at + 1000), 0.0)]);
        let (label, item) = (format!("Requests to {}", served.container), ids.get(served.container.as_str()).copied());
        page.lanes.push(Lane { label, item, curves: vec![Curve::failures(points.collect())], ..Lane::default() });
    }
}

/// The Docker Engine of each host. Its containers may go on without it.
fn add_engines(report: &Report, results: &HostResults, page: &mut Page) {
    let names = if results.hosts.is_empty() {
        vec![""]
    } else {
        Vec::from_iter(results.hosts.iter().map(|host| host.as_str()))
    };
    let notes = &results.record.story.notes;
    for host in names {
        let name = if host.is_empty() { "Docker Engine".to_owned() } else { format!("Docker Engine of {host}") };
        let mut item = Item::new(engine_id(host), ENGINE, name.clone());
        item.enter(Millis(0), Look::Running);
        for HostFact { at, what, .. } in results.record.facts.iter().filter(|it| containers::host(&it.subject) == host)
        {
            if *what == What::EngineEnded {
                item.enter(millis(*at), Look::Down);
                let act = notes[..notes.partition_point(|note| note.at <= *at)]
                    .iter()
                    .rposition(|it| it.container.is_empty());
                let fact = act.map(|note| FactNumber(report.model.record.facts.len() + note));
                let until = Millis(page.end.0.max(millis(*at).0 + 1));
                item.reasons.push(Reason { from: millis(*at), until, fact, lines: vec![format!("{name} is down")] });
            } else if *what == What::EngineReady {
                item.enter(millis(*at), Look::Running);
                item.reasons.iter_mut().for_each(|reason| reason.until = reason.until.min(millis(*at)));
            }
        }
        item.detail = Some(Box::default());
        let id = ItemId(page.items.len());
        page.components.push(Group { title: name, item: None, members: vec![id] });
        page.lanes.push(Lane::of_item(id, &item));
        page.items.push(item);
    }
}

fn look(condition: Condition) -> Look {
    match condition {
        Condition::Serving => Look::Running,
        Condition::NotServing => Look::NotServing,
        Condition::Restarting => Look::Restarting,
        Condition::Failed => Look::Failed,
        Condition::Done => Look::Completed,
        Condition::Idle => Look::Idle,
        Condition::NoEngine => Look::Down,
    }
}

/// The notes are numbered from `first`, after the facts of a cluster.
fn add_notes(results: &HostResults, first: usize, ids: &Map<&str, ItemId>, page: &mut Page) {
    let story = &results.record.story;
    for (number, note) in story.notes.iter().enumerate().take(facts::MOST_FACTS) {
        let line = match note.container.is_empty() {
            true => Line::new(Tone::Busy, note.text.clone()),
            false => Line::new(Tone::Plain, format!("{} {}", note.container, note.text)),
        };
        let cause = story.causes(number).next().map(|cause| FactNumber(first + cause));
        let item = ids.get(note.container.as_str()).copied();
        page.facts.push(FactNumber(first + number), cause, item, Line { at: Some(millis(note.at)), ..line });
    }
    if story.notes.len() > facts::MOST_FACTS {
        page.left_out
            .push(format!("Only the first {} state changes are in this report", grouped(facts::MOST_FACTS as u64)));
    } else if story.is_empty() && !results.record.facts.is_empty() {
        page.left_out.push("An earlier version saved this run without causes".to_owned());
    }
}
