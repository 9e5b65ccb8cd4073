//! The lines of the summary about autoscalers: the sizes that they set, when they were at their
//! maximum, and why one could not act.

use clustersim_base::words::{some_of, tenths};
use clustersim_base::{Order, SortedMap, Time};
use clustersim_controllers::autoscaler::failure::Failure;
use clustersim_objects::Key;
use clustersim_protocol::wire::fact::{Subject, What};

use super::line::Line;
use crate::Report;
use crate::model::{Model, path_name};

/// Autoscalers beyond this number share a line.
const FEW: usize = 2;

/// The reason of an autoscaler whose metrics ask for more than `maxReplicas` (k/k
/// `pkg/controller/podautoscaler/horizontal.go`).
const AT_MAXIMUM: &str = "TooManyReplicas";

/// What an autoscaler did.
struct Autoscaler {
    /// The smallest and the largest size.
    sizes: (u64, u64),
    /// Since when the metrics have asked for more than the maximum.
    limited_since: Option<Time>,
    /// The last time in which they did, if it is over.
    was_limited: Option<(Time, Time)>,
    has_metrics: bool,
    /// The time of its first scale-up, and that at which it first asked for its largest size.
    growth: Option<(Time, Time)>,
}

pub(super) fn add(report: &Report, lines: &mut Vec<Line>) {
    let model = &report.model;
    let found = by_key(model);
    let mut texts: Vec<(bool, &Key, String)> = found.iter().filter_map(|(key, it)| words(model, key, it)).collect();
    // One whose target doesn't exist has no metrics at all.
    for event in model.record.events.iter().filter(|event| *event.reason == "FailedGetScale") {
        let key = &event.about.key;
        if !found.contains_key(key) && texts.iter().all(|(_, known, _)| *known != key) {
            let why = event.versions().last().map_or("", |version| &version.message);
            texts.push((true, key, format!("autoscaler {} cannot act: {why}", path_name(key))));
        }
    }
    texts.order_by_key(|(grave, ..)| !grave);
    let shown = if texts.len() > FEW + 1 { FEW } else { texts.len() };
    let rest = texts.split_off(shown);
    lines.extend(texts.iter().filter_map(|(_, key, _)| first_scale_up(model, key, found.get(key)?)));
    lines.extend(texts.into_iter().map(|(grave, _, text)| Line { at: None, text, grave }));
    if let Some((grave, ..)) = rest.first() {
        let names = some_of(rest.iter().map(|(_, key, _)| path_name(key)));
        lines.push(Line { at: None, text: format!("see autoscaling.csv for {names}"), grave: *grave });
    }
}

fn by_key<'r>(model: &Model<'r>) -> SortedMap<&'r Key, Autoscaler> {
    let mut all: SortedMap<&Key, Autoscaler> = SortedMap::new();
    for entry in model.record.notable_entries() {
        let Subject::Object(key) = &entry.fact.subject else { continue };
        let What::Autoscaled { current, replicas, wanted, limited_by, .. } = &entry.fact.what else { continue };
        let autoscaler = all.entry(key).or_insert(Autoscaler {
            sizes: (*replicas, *replicas),
            limited_since: None,
            was_limited: None,
            has_metrics: false,
            growth: None,
        });
        if wanted > replicas {
            let (_, peaked) = autoscaler.growth.get_or_insert((entry.at, entry.at));
            if *wanted > autoscaler.sizes.1 {
                *peaked = entry.at;
            }
        }
        for size in [*replicas, *wanted] {
            autoscaler.sizes = (autoscaler.sizes.0.min(size), autoscaler.sizes.1.max(size));
        }
        autoscaler.has_metrics = !current.is_empty();
        if *limited_by == AT_MAXIMUM {
            autoscaler.limited_since.get_or_insert(entry.at);
        } else if let Some(since) = autoscaler.limited_since.take() {
            autoscaler.was_limited = Some((since, entry.at));
        }
    }
    all
}

fn first_scale_up(model: &Model, key: &Key, autoscaler: &Autoscaler) -> Option<Line> {
    let (began, peaked) = autoscaler.growth?;
    let mut text = format!("autoscaler {} scales up", path_name(key));
    if peaked > began {
        let peaked = crate::times::instant(model.record, peaked);
        text += &format!(", and asks for {} replicas at {peaked}", autoscaler.sizes.1);
    }
    Some(Line { at: Some(began), text, grave: false })
}

/// `None` for an autoscaler that works and never changed anything.
fn words<'r>(model: &Model, key: &&'r Key, autoscaler: &Autoscaler) -> Option<(bool, &'r Key, String)> {
    let name = path_name(key);
    if !autoscaler.has_metrics {
        let about = model.record.events.iter().filter(|event| event.warning && event.about.key == **key);
        let why = about.max_by_key(|event| event.versions().last().map(|version| version.last));
        let otherwise =
            if autoscaler.sizes.1 == 0 { "its target is scaled to 0 replicas" } else { "it has no metrics" };
        let why = why.and_then(|event| event.versions().last()).map_or(otherwise, |it| &it.message);
        if Failure::lacks_usage(why) {
            return Some((
                false,
                *key,
                format!("autoscaler {name} is not tested: the scenario does not say what its pods use"),
            ));
        }
        return Some((true, *key, format!("autoscaler {name} cannot act: {}", Failure::cause_in(why))));
    }
    let (least, most) = autoscaler.sizes;
    let seconds = |at: Time| tenths(at.since(model.start));
    let limited = match (autoscaler.limited_since, autoscaler.was_limited) {
        (Some(since), _) => format!(", at its maximum from {} s to the end", seconds(since)),
        (None, Some((from, until))) => format!(", at its maximum from {} to {} s", seconds(from), seconds(until)),
        (None, None) if least == most => return None,
        (None, None) => String::new(),
    };
    let sizes = if least == most { most.to_string() } else { format!("{least} to {most}") };
    Some((autoscaler.limited_since.is_some(), *key, format!("autoscaler {name}: {sizes} replicas{limited}")))
}
