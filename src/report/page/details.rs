//! The story, the events and the description of each item, as far as time and size allow.

use clustersim_base::words::grouped;
use clustersim_base::{Map, Order};
use clustersim_objects::{Key, Kind};
use clustersim_simulator::engine::record::EventObject;

use super::describe::Describer;
use super::items::Items;
use super::{Detail, Interest, ItemId, Line, Page, Tone, facts};
use crate::story::{Narrator, Topic};

/// A run with more facts gets no stories: reading them once would take about a second.
pub const MOST_FACTS: usize = 200_000;
/// Each story reads all facts. This is the limit for all stories together.
const MOST_READS: usize = 4_000_000;
/// A story that needs the recovery table counts as so many.
const COST_OF_RECOVERY: usize = 20;
const MOST_ITEMS: usize = 1_000;
/// The most lines of a story, and the most events of an object.
const MOST_LINES: usize = 200;

pub fn add(items: &mut Items, interest: Interest, page: &mut Page) {
    let record = items.model.record;
    let chosen = match interest.live {
        Some(selected) => Vec::from_iter(items.all.iter().position(|item| item.id == selected).map(ItemId)),
        None => most_important(items),
    };
    if chosen.is_empty() {
        return;
    }
    let mut events: Map<&Key, Vec<&EventObject>> = Map::default();
    for event in &record.events {
        events.entry(&event.about.key).or_default().push(event);
    }
    let narrator = (record.facts.len() <= MOST_FACTS).then(|| Narrator::new(record, record.scenario.end));
    let mut describer = Describer::new(record);
    let (mut reads, mut untold) = (0, items.all.len() - chosen.len());
    for &id in &chosen {
        let mut detail = Detail::default();
        match (&items.topics[id.0], narrator.as_ref().filter(|_| reads < MOST_READS)) {
            (Some(topic), Some(narrator)) => {
                let is_cheap = matches!(topic, Topic::Object(key) if key.kind() != Kind::Service);
                reads += record.facts.len() * if is_cheap { 1 } else { COST_OF_RECOVERY };
                (detail.conclusion, detail.story) = (narrator.conclusion(topic), story(items, narrator, topic));
            }
            (Some(_), None) => untold += 1,
            (None, _) => {}
        }
        if let Some(Topic::Object(key)) = &items.topics[id.0] {
            let events = events.get(key).map_or(&[][..], Vec::as_slice);
            detail.events = shortened(events.iter().map(|event| event_line(items, event)).collect());
            (detail.describe, detail.note) = describer.describe(key, events);
        }
        items[id].detail = Some(Box::new(detail));
    }
    let lacking = [
        (untold, "list only their own state changes in place of a story: sim explain has it"),
        (items.all.len() - chosen.len(), "lack their events and description: sim describe has them"),
    ];
    for (number, what) in lacking.into_iter().filter(|(number, _)| *number > 0 && interest.live.is_none()) {
        page.left_out.push(format!("{} of {} items {what}", grouped(number as u64), grouped(items.all.len() as u64)));
    }
}

/// The troubled items and their owners come first, then the other pods.
fn most_important(items: &Items) -> Vec<ItemId> {
    let mut is_troubled: Vec<bool> = items.all.iter().map(|item| item.is_troubled()).collect();
    for owner in items.all.iter().filter(|item| item.is_troubled()).filter_map(|item| item.owner) {
        is_troubled[owner.0] = true;
    }
    let is_near =
        |id: ItemId| !items[id].places.is_empty() && items[id].owner.is_some_and(|owner| is_troubled[owner.0]);
    let mut all: Vec<_> = (0..items.all.len()).map(|id| (!is_troubled[id], !is_near(ItemId(id)), id)).collect();
    all.order_by_key(|&(is_fine, is_far, id)| (is_fine, is_fine && is_far, id));
    all.into_iter().take(MOST_ITEMS).map(|(.., id)| ItemId(id)).collect()
}

fn story(items: &Items, narrator: &Narrator, topic: &Topic) -> Vec<Line> {
    let lines = narrator.lines(topic).into_iter().map(|line| Line {
        at: Some(items.millis(line.at)),
        fact: line.entry.map(|entry| facts::number(items.model.record, entry)),
        ..Line::new(line.entry.map_or(Tone::Plain, |entry| facts::tone(&entry.fact)), line.text)
    });
    shortened(lines.collect())
}

fn event_line(items: &Items, event: &EventObject) -> Line {
    let last = event.updates.last().unwrap_or(&event.created);
    let times = if last.count > 1 { format!(", {} times", last.count) } else { String::new() };
    let text = format!("{}: {} ({}{times})", event.reason, last.message, event.component);
    Line {
        at: Some(items.millis(event.first)),
        ..Line::new(if event.warning { Tone::Warn } else { Tone::Plain }, text)
    }
}

/// Replaces the middle of a long list by a line that says so.
fn shortened(mut lines: Vec<Line>) -> Vec<Line> {
    if lines.len() > MOST_LINES + 1 {
        let gap = Line::new(Tone::Plain, format!("{} lines are left out", grouped((lines.len() - MOST_LINES) as u64)));
        lines.splice(MOST_LINES / 2..lines.len() - MOST_LINES / 2, [gap]);
    }
    lines
}
