//! The lines about starved nodes.

use clustersim_base::words::tenths;
use clustersim_base::{Map, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::fact::{Subject, What};

use super::line::Line;
use crate::model::{Model, path_name};

/// Adds a line for each starvation, which says how long it lasted and whether the node was lost.
pub(super) fn add(model: &Model, lines: &mut Vec<Line>) {
    // For each node that is starved: its line, since when, and when it was found not Ready.
    let mut starved: Map<&Key, (usize, Time, Option<Time>)> = Map::default();
    let ending = |since: Time, lost: Option<Time>| {
        lost.map_or_else(String::new, |at| format!("; not Ready after {} s", tenths(at.since(since))))
    };
    for entry in model.record.notable_entries() {
        let Subject::Object(node) = &entry.fact.subject else { continue };
        match &entry.fact.what {
            What::Starved { lack, by } => {
                starved.insert(node, (lines.len(), entry.at, None));
                let text = format!("{} is starved of {lack} by {}", node.name(), path_name(by));
                lines.push(Line { at: Some(entry.at), text, grave: true });
            }
            What::NodeReady { status, .. } if *status != "True" => {
                if let Some((.., lost)) = starved.get_mut(node) {
                    lost.get_or_insert(entry.at);
                }
            }
            What::Relieved if let Some((line, since, lost)) = starved.remove(node) => {
                lines[line].text += &format!(" for {} s{}", tenths(entry.at.since(since)), ending(since, lost));
            }
            _ => {}
        }
    }
    for (line, since, lost) in starved.into_values() {
        lines[line].text += &format!(" until the end{}", ending(since, lost));
    }
}
