//! Gives the harms of the answer their items and lanes, and their victims the reasons.

use clustersim_analysis::harms::ETCD;
use clustersim_analysis::metrics::HarmKind;
use clustersim_base::Map;
use clustersim_base::words::grouped;
use clustersim_objects::Reference;

use super::{Detail, Item, ItemId, Lane, Line, Look, Millis, Page, Reason, Tone, docker, items};
use crate::Report;
use crate::answer::{self, Answer, Harm};

/// The most harms that get an item, and a line in the summary.
const MOST_HARMS: usize = 20;

/// Adds the reasons of each harm to the item that suffers. `reasons` is in the order of the answer.
pub fn add_to_victims(answer: &Answer, reasons: &[Vec<Reason>], page: &mut Page) {
    let ids: Map<String, usize> =
        page.items.iter().enumerate().map(|(number, item)| (item.id.clone(), number)).collect();
    for (harm, reasons) in answer.all().zip(reasons) {
        if let Some(number) = ids.get(&victim(harm)) {
            page.items[*number].reasons.extend_from_slice(reasons);
        }
    }
    let all = answer.all().count();
    if reasons.len() < all {
        let [others, all] = [all - reasons.len(), all].map(|harms| grouped(harms as u64));
        page.left_out.push(format!(
            "{others} of {all} harms are not shown at their objects. The gravest were chosen first. summary.json has all"
        ));
    }
}

/// The id of the item that suffers.
fn victim(harm: &Harm) -> String {
    match &harm.measure.object {
        Some(key) => Reference::to(key),
        None if harm.kind == HarmKind::FailedRequests && harm.subject == ETCD => items::CLIENTS_OF_ETCD.to_owned(),
        None => docker::container_id(&harm.subject),
    }
}

/// Adds an item for each of the gravest harms, and returns their lines for the summary. The harms
/// of the headline get a lane each: the gravest, and a change that did not finish.
pub fn add(report: &Report, answer: &Answer, reasons: Vec<Vec<Reason>>, page: &mut Page) -> Vec<Line> {
    let mut lanes = Vec::new();
    let mut lines = Vec::new();
    for (number, (harm, reasons)) in answer.all().zip(reasons).enumerate() {
        let mut of_headline = answer.harms.first().into_iter().chain(answer::later_blockage(answer));
        let has_lane = of_headline.any(|other| std::ptr::eq(other, harm));
        if number >= MOST_HARMS && !has_lane {
            continue;
        }
        let id = ItemId(page.items.len());
        let item = item(report, answer, harm, number, reasons);
        let tone = if harm.measure.is_dip { Tone::Plain } else { Tone::Bad };
        let at = item.reasons.first().map(|reason| reason.from);
        lines.push(Line { at, item: Some(id), ..Line::new(tone, item.name.clone()) });
        if has_lane {
            lanes.push(Lane::of_item(id, &item));
        }
        page.items.push(item);
    }
    page.lanes.splice(..0, lanes);
    lines
}

fn item(report: &Report, answer: &Answer, harm: &Harm, number: usize, reasons: Vec<Reason>) -> Item {
    let sentence = answer::sentence(report, harm);
    let (kind, look) = if harm.measure.is_dip { ("Dip", Look::Dip) } else { ("Harm", Look::Harm) };
    let mut item = Item::new(format!("harm/{}", number + 1), kind, sentence.clone());
    let mut end = Millis(0);
    for reason in &reasons {
        item.enter(reason.from.max(end), look);
        end = reason.until.max(end);
        item.enter(end, Look::Absent);
    }
    let cause = answer::cause(report, answer, harm).map(|cause| format!("Cause: {cause}"));
    let limit = matches!(harm.kind, HarmKind::MissedRuns | HarmKind::LateRuns)
        .then(|| "The lane marks only the first three runs.".to_owned());
    let conclusion = Vec::from_iter([sentence].into_iter().chain(cause).chain(limit));
    let period = |reason: &Reason| Line {
        at: Some(reason.from),
        fact: reason.fact,
        ..Line::new(look.style().tone, reason.lines[0].clone())
    };
    let story = reasons.iter().take(MOST_HARMS).map(period).collect();
    item.detail = Some(Box::new(Detail { conclusion, story, ..Detail::default() }));
    item.reasons = reasons;
    item
}
