//! The lines of the summary about requests: one per Service, and those about the clients of etcd.

use std::cmp::Reverse;

use clustersim_base::words::{count, grouped, tenths};
use clustersim_base::{Duration, Map, Order, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::record::{Imbalance, Record};

use super::Report;
use super::failures::{self, Failures};
use super::model::Model;
use super::origin::Origin;
use super::text::Line;

/// Adds all lines about requests.
pub(super) fn add(report: &Report, lines: &mut Vec<Line>) {
    services(report, lines);
    clients(report, lines);
}

/// The maximum number of causes that the summary names for each Service. `disruptions.csv` has all.
const MOST_CAUSES: usize = 4;

/// Adds one line per Service, and one for each fault or step that made requests to it fail.
fn services(report: &Report, lines: &mut Vec<Line>) {
    let model = &report.model;
    if model.traffic.is_empty() {
        return;
    }
    let (losses, attempts) = (report.losses(), Attempts::of(model.record));
    for (service, traffic) in model.traffic.iter().enumerate() {
        let (ok, refused) = (traffic.sum(|bucket| bucket.ok), traffic.sum(|bucket| bucket.refused));
        let (reset, timeout) = (traffic.sum(|bucket| bucket.reset), traffic.sum(|bucket| bucket.timeout));
        let all = ok + refused + reset + timeout;
        if all == 0 {
            continue;
        }
        // In hundredths of a per cent, rounded down: 100 % means that no request failed.
        let share = u128::from(ok) * 10_000 / u128::from(all);
        let name = model.service_name(service);
        let mut text = format!("{name}: {} requests, {}.{:02} % ok", grouped(all), share / 100, share % 100);
        for (number, what) in [(refused, "refused"), (reset, "reset"), (timeout, "timed out")] {
            if number > 0 {
                text.push_str(&format!(", {} {what}", grouped(number)));
            }
        }
        let (_, retries) = attempts.between(traffic.service, Time::ZERO, Time::NEVER);
        if retries > 0 {
            text.push_str(&format!(", {} retries", grouped(retries)));
        }
        lines.push(Line { at: None, text, grave: false });
        let mut causes: Vec<(String, Failures)> = Vec::new();
        for row in losses.iter() {
            let Some(failed) = row.requests.filter(|failed| failed.service == service) else { continue };
            if row.origin == Origin::Unknown {
                let words = |why: String| if why.is_empty() { why } else { format!("because {why}") };
                causes.extend(failures::unprompted(model, service).into_iter().map(|(why, it)| (words(why), it)));
            } else {
                causes.push((origin(model, row.origin, &failed), failed));
            }
        }
        // The sort is stable: equal numbers stay in the order of their causes.
        causes.order_by_key(|(_, failed)| Reverse(failed.requests));
        let more = causes.len().saturating_sub(MOST_CAUSES);
        causes.truncate(MOST_CAUSES);
        let texts = causes.iter().map(|(why, failed)| because(model, why, failed));
        lines.extend(texts.map(|text| Line { at: None, text: format!("  {text}"), grave: false }));
        if more > 0 {
            let text = format!("  ... {} in disruptions.csv", count(more, "more cause"));
            lines.push(Line { at: None, text, grave: false });
        }
        if let Some(text) = overload(model.record, &attempts, traffic.service) {
            lines.push(Line { at: None, text: format!("  {text}"), grave: false });
        }
    }
}

/// `its pods were overloaded between 61.0 s and 240.0 s: 120 attempts refused by full queues;
/// retries multiplied the load by 3.5`. `None` if they never were.
pub(super) fn overload(record: &Record, attempts: &Attempts, service: &Key) -> Option<String> {
    let found = record.ending.overloads.iter().find(|overload| overload.service == *service)?;
    let [first, last] = [found.first, found.last].map(|at| tenths(at.since(record.scenario.start)));
    let when = if first == last { format!("at {first} s") } else { format!("between {first} s and {last} s") };
    let (sent, repeated) = attempts.between(service, found.first, found.last + Duration::from_secs(1));
    let noun = if repeated > 0 { "attempt" } else { "request" };
    let counts = [(found.refused, "refused by full queues"), (found.timed_out, "timed out waiting for a busy pod")];
    let words = |(number, what): (u64, &str)| format!("{} {what}", count(number as usize, noun));
    let parts: Vec<String> = counts.into_iter().filter(|(number, _)| *number > 0).map(words).collect();
    let who = match found.imbalance.map(|it| (it.busy, it.busy + it.idle)) {
        None => "its pods were".to_owned(),
        Some((busy, all)) => format!("{busy} of its {all} pods {}", if busy == 1 { "was" } else { "were" }),
    };
    let mut text = format!("{who} overloaded {when}: {}", parts.join(", "));
    if let Some(Imbalance { idle, requests_of_idle, .. }) = found.imbalance {
        let (pods, any) = (count(idle as usize, "pod"), if requests_of_idle == 0 { "no" } else { "hardly any" });
        text.push_str(&format!("; {pods} got {any} request, because the clients keep their connections"));
    }
    // In tenths.
    let factor = (sent + repeated) * 10 / sent.max(1);
    if factor > 10 {
        text.push_str(&format!("; retries multiplied the load by {}.{}", factor / 10, factor % 10));
    }
    Some(text)
}

/// The requests and retries of the clients of each Service.
pub(super) struct Attempts<'a>(Map<&'a Key, Vec<Second>>);

struct Second {
    until: Time,
    sent: u32,
    retries: u32,
}

impl<'a> Attempts<'a> {
    pub(super) fn of(record: &'a Record) -> Attempts<'a> {
        let mut attempts = Attempts(Map::default());
        for entry in &record.facts {
            let Subject::Actor(Address::Traffic(client)) = entry.fact.subject else { continue };
            let second = match entry.fact.what {
                What::Traffic { until, sent, .. } => Second { until, sent, retries: 0 },
                What::ResponseTimes { until, retries, .. } => Second { until, sent: 0, retries },
                _ => continue,
            };
            if let Some(service) = record.scenario.traffic.get(client as usize) {
                attempts.0.entry(service).or_default().push(second);
            }
        }
        attempts
    }

    /// (requests, retries) in the seconds that end from `first` to `last`.
    fn between(&self, service: &Key, first: Time, last: Time) -> (u64, u64) {
        let seconds = self.0.get(service).into_iter().flatten().filter(|it| (first..=last).contains(&it.until));
        seconds.fold((0, 0), |sum, second| (sum.0 + u64::from(second.sent), sum.1 + u64::from(second.retries)))
    }
}

/// `because of power loss of worker-3`. Empty if no fault or step is behind the requests.
fn origin(model: &Model, origin: Origin, failed: &Failures) -> String {
    match origin {
        Origin::Start if model.traffic[failed.service].sum(|bucket| bucket.ok) == 0 => {
            "and the Service never answered".to_owned()
        }
        Origin::Start => "before the first answer".to_owned(),
        Origin::Fault(_) | Origin::Autoscaler => format!("because of {}", model.description(origin)),
        Origin::Step(_) => format!("because of the step \"{}\"", model.description(origin)),
        Origin::Unknown => String::new(),
    }
}

/// `88 failed because of power loss of worker-3, from 121 s to 162 s, up to 9 in one second`.
fn because(model: &Model, why: &str, failed: &Failures) -> String {
    let second = |at: Time| at.since(model.start).as_secs();
    let why = match (why, failed.requests) {
        ("", 1) => "with no fault or step behind it",
        ("", _) => "with no fault or step behind them",
        (why, _) => why,
    };
    let requests = grouped(failed.requests);
    if failed.first == failed.last {
        return format!("{requests} failed {why}, at {} s", second(failed.first));
    }
    let most = grouped(failed.most);
    let (from, to) = (second(failed.first), second(failed.last));
    format!("{requests} failed {why}, from {from} s to {to} s, up to {most} in one second")
}

/// Adds one line about all etcd clients.
fn clients(report: &Report, lines: &mut Vec<Line>) {
    let clients = &report.clients;
    let all = clients.sum(|bucket| bucket.sent);
    if all == 0 {
        return;
    }
    let ok = clients.sum(|bucket| bucket.ok);
    let share = u128::from(ok) * 10_000 / u128::from(all);
    let mut text = format!("clients of etcd: {} operations, {}.{:02} % ok", grouped(all), share / 100, share % 100);
    for (number, what) in
        [(clients.sum(|bucket| bucket.refused), "failed"), (clients.sum(|bucket| bucket.timeout), "unknown")]
    {
        if number > 0 {
            text.push_str(&format!(", {} {what}", grouped(number)));
        }
    }
    if let (Some(p50), Some(p99)) = (clients.p50, clients.p99) {
        let millis = |span: Duration| {
            let tenths = span.nanos() / 100_000;
            format!("{}.{} ms", grouped(tenths / 10), tenths % 10)
        };
        text.push_str(&format!(", p50 {}, p99 {}", millis(p50), millis(p99)));
    }
    lines.push(Line { at: None, text, grave: false });
    if let Some((at, gap)) = clients.longest_write_gap {
        let text = format!(
            "the longest time without an acknowledged write: {} s, from {} s on",
            tenths(gap),
            tenths(at.since(report.model.start))
        );
        lines.push(Line { at: None, text, grave: false });
    }
}
