//! The lines of the summary about requests: one per Service, and those about the clients of etcd.

use std::cmp::Reverse;

use clustersim_analysis::causes::evidence::Evidence;
use clustersim_analysis::metrics::HarmKind;
use clustersim_base::words::{count, grouped, tenths};
use clustersim_base::{Duration, Order, Time};

use super::line::Line;
use crate::answer::Verdict;
use crate::chains::{self, Chain};
use crate::failures::{self, Failures};
use crate::model::{Model, spans_days};
use crate::origin::Origin;
use crate::overload::{Attempts, overload};
use crate::{Report, times};

/// Adds all lines about requests.
pub(super) fn add(report: &Report, lines: &mut Vec<Line>) {
    services(report, lines);
    optional_calls(report, lines);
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
    let (losses, attempts) = (report.losses(), Attempts::new(model.record));
    let chains = chains::failed(model.record);
    for (service, traffic) in model.traffic.iter().enumerate() {
        let (ok, refused) = (traffic.sum(|bucket| bucket.ok), traffic.sum(|bucket| bucket.refused));
        let (reset, timeout) = (traffic.sum(|bucket| bucket.reset), traffic.sum(|bucket| bucket.timeout));
        let all = ok + refused + reset + timeout;
        let mut reasons = Vec::new();
        for chain in chains.iter().filter(|chain| chain.entry == traffic.service).take(MOST_CAUSES) {
            reasons.push(through(model, chain));
        }
        reasons.extend(overload(model.record, &attempts, traffic.service));
        // A long run begins with its failed requests, and their gravest causes.
        if all == 0 || (spans_days(model.record) && reasons.is_empty()) {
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
        let mut origins = Vec::new();
        for row in losses.iter() {
            let Some(failed) = row.requests.filter(|failed| failed.service == service) else { continue };
            if let Some(harm) = report.corrected(HarmKind::FailedRequests, &name, row.origin) {
                causes.push((crate::answer::because(report, harm), failed));
                origins.push(harm.origin);
                continue;
            }
            origins.push(row.origin);
            let reasons = failures::reasons(model, row.origin, failed).into_iter();
            causes.extend(reasons.map(|(why, failed)| (origin(model, row.origin, why, &failed), failed)));
        }
        // The sort is stable: equal numbers stay in the order of their causes.
        causes.order_by_key(|(_, failed)| Reverse(failed.requests));
        let more = causes.len().saturating_sub(MOST_CAUSES);
        causes.truncate(MOST_CAUSES);
        let is_told = causes.len() == 1 && origins.iter().all(|origin| is_cause_of_verdict(report, &name, *origin));
        let texts = causes.iter().map(|(why, failed)| match is_told {
            true => format!("{} failed {}", grouped(failed.requests), when(model, failed)),
            false => because(model, why, failed),
        });
        lines.extend(texts.map(|text| Line { at: None, text: format!("  {text}"), grave: false }));
        if more > 0 {
            let tables = [(&report.recovery, "recovery.csv"), (&report.other_losses, "disruptions.csv")];
            let is_own = |row: &crate::Recovery| row.requests.is_some_and(|failed| failed.service == service);
            let files =
                Vec::from_iter(tables.iter().filter(|(rows, _)| rows.iter().any(is_own)).map(|(_, file)| *file));
            let text = format!("  ... {} in {}", count(more, "more cause"), files.join(" and "));
            lines.push(Line { at: None, text, grave: false });
        }
        lines.extend(reasons.iter().map(|text| Line { at: None, text: format!("  {text}"), grave: false }));
    }
}

/// `shop fails for 48 s: cart calls db, which has no ready pod (shop -> cart -> db; 950 requests
/// from 61 s)`
fn through(model: &Model, chain: &Chain) -> String {
    let (requests, from) = (grouped(chain.requests), times::second(model.record, chain.first));
    let plural = if chain.requests == 1 { "" } else { "s" };
    let Chain { entry, seconds, call, .. } = chain;
    format!("{} fails for {seconds} s: {call} ({}; {requests} request{plural} from {from})", entry.name(), call.path())
}

/// Adds one line for each optional call that has failed. No client notices those.
fn optional_calls(report: &Report, lines: &mut Vec<Line>) {
    let record = report.model.record;
    for edge in chains::edges(record).iter().filter(|edge| edge.hop.is_optional) {
        let Some(call) = edge.main_failure(record) else { continue };
        let (hop, failed, sent) = (edge.hop, grouped(edge.failed()), grouped(edge.sent()));
        let (caller, callee) = (format!("{}/{}", hop.namespace, hop.caller), hop.callee_name());
        let text = format!("{caller}: {failed} of {sent} optional calls to {callee} failed: {call}");
        lines.push(Line { at: None, text, grave: false });
    }
}

/// `because of power loss of worker-3`. Empty if the requests have no cause.
fn origin(model: &Model, origin: Origin, why: String, failed: &Failures) -> String {
    match origin {
        Origin::Start if model.traffic[failed.service].sum(|bucket| bucket.ok) == 0 => {
            "and the Service never responded".to_owned()
        }
        Origin::Start => "before the first response".to_owned(),
        _ if why.is_empty() => why,
        _ => format!("because {why}"),
    }
}

/// Whether the verdict is about the requests to this Service, and is certain of this origin.
fn is_cause_of_verdict(report: &Report, service: &str, origin: Origin) -> bool {
    let answer = report.answer();
    let Some(harm) = answer.harms.first().filter(|_| answer.verdict <= Verdict::Harm) else { return false };
    let is_named = match origin {
        Origin::Fault(_) | Origin::Step(_) | Origin::Autoscaler => true,
        Origin::Start | Origin::Unknown | Origin::Client(_) | Origin::Load(_) | Origin::Behaviour => false,
    };
    let is_certain = harm.origin == origin && harm.evidence != Evidence::Probable;
    harm.kind == HarmKind::FailedRequests && harm.subject == service && is_named && is_certain
}

/// `88 failed because of power loss of worker-3, from 121 s to 162 s, up to 9 in one second`.
fn because(model: &Model, why: &str, failed: &Failures) -> String {
    let why = match (why, failed.requests) {
        ("", 1) => "with no fault or step behind it",
        ("", _) => "with no fault or step behind them",
        (why, _) => why,
    };
    format!("{} failed {why}, {}", grouped(failed.requests), when(model, failed))
}

/// `from 121 s to 162 s, up to 9 in one second`
fn when(model: &Model, failed: &Failures) -> String {
    let [from, to] = [failed.first, failed.last].map(|at| times::second(model.record, at));
    if failed.first == failed.last {
        return format!("at {from}");
    }
    format!("from {from} to {to}, up to {} in one second", grouped(failed.most))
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
