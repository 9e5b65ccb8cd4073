//! The lines about overloads of the API, and about the clients that it has refused.

use clustersim_analysis::overloads;
use clustersim_base::Order;
use clustersim_base::words::{count, grouped, tenths};
use clustersim_protocol::wire::load::Shortage;

use super::line::Line;
use crate::model::Model;

const MOST_OVERLOADS: usize = 6;
const MOST_CLIENTS: usize = 3;

pub(super) fn add(model: &Model, lines: &mut Vec<Line>) {
    let all = overloads::all(model.record);
    for overload in all.iter().take(MOST_OVERLOADS) {
        let length = if overload.until > model.end {
            "until the end".to_owned()
        } else {
            format!("for {} s", tenths(overload.until.since(overload.from)))
        };
        let is_killed = matches!(overload.strain.lack, Shortage::Memory { .. });
        let text = format!(
            "{} {}, {}{length}",
            overload.process,
            overload.strain,
            if is_killed { "and was down " } else { "" }
        );
        lines.push(Line { at: Some(overload.from), text, grave: true });
    }
    if let Some(next) = all.get(MOST_OVERLOADS) {
        let text = format!("{} of the API from here on", count(all.len() - MOST_OVERLOADS, "more overload"));
        lines.push(Line { at: Some(next.from), text, grave: true });
    }
    let requests = model.record.ending.api_requests.iter();
    let mut failing = Vec::from_iter(requests.filter(|(_, tally)| tally.refused + tally.timed_out > 0));
    failing.order_by_key(|(_, tally)| std::cmp::Reverse(tally.refused + tally.timed_out));
    for (class, tally) in failing.into_iter().take(MOST_CLIENTS) {
        let [refused, late, answered] = [tally.refused, tally.timed_out, tally.latencies.count()].map(grouped);
        let text = format!(
            "of {class} in the level {}, {refused} got 429, {late} timed out, and {answered} were answered",
            tally.level
        );
        lines.push(Line { at: None, text, grave: false });
    }
}
