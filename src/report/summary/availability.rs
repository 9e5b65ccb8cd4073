//! The first lines of the summary of a long run: the least available Services and workloads, and
//! their gravest incidents.

use std::cmp::Reverse;

use clustersim_analysis::incidents::{Incident, Uptime};
use clustersim_analysis::metrics::Unit;
use clustersim_base::words::{count, grouped};
use clustersim_base::{Map, Order};
use clustersim_objects::Key;

use crate::model::{Bucket, path_name, spans_days};
use crate::origin::Origin;
use crate::{Report, times};

/// The most Services and workloads. `summary.json` has all.
const MOST_SUBJECTS: usize = 3;
/// The most incidents of the least available one. The others show one.
const MOST_INCIDENTS: usize = 3;

/// The Services and workloads, the least available first. A workload is left out if the Service of
/// its name says as much. Empty unless the run is longer than a day.
pub(crate) fn ranked<'a>(report: &'a Report) -> Vec<&'a Uptime> {
    if !spans_days(report.model.record) {
        return Vec::new();
    }
    let mut all = Vec::from_iter(report.uptimes());
    let services = all.iter().filter(|uptime| uptime.is_of_service());
    let services: Map<String, u64> = services.map(|it| (path_name(&it.object), it.availability())).collect();
    all.retain(|uptime| {
        let of_service = services.get(&path_name(&uptime.object));
        uptime.is_of_service() || of_service.is_none_or(|share| *share > uptime.availability())
    });
    all.order_by_key(|uptime| (uptime.availability(), !uptime.is_of_service()));
    all
}

/// `99.9951 %`
pub(crate) fn share(uptime: &Uptime) -> String {
    format!("{} %", Unit::Uptime.shown(uptime.availability()).trim_end_matches(".0"))
}

pub(crate) fn lines(report: &Report) -> Vec<String> {
    let all = ranked(report);
    let mut lines = Vec::new();
    for (rank, uptime) in all.iter().take(MOST_SUBJECTS).enumerate() {
        lines.push(headline(report, uptime));
        let mut gravest = Vec::from_iter(&uptime.incidents);
        gravest.order_by_key(|incident| Reverse((incident.length(), incident.failed_requests)));
        gravest.truncate(if rank == 0 { MOST_INCIDENTS } else { 1 });
        for (position, incident) in gravest.into_iter().enumerate() {
            let subject = match (position, uptime.incidents.len()) {
                (0, 1) => "1 incident; it".to_owned(),
                (0, number) => format!("{}; the longest", count(number, "incident")),
                (_, _) => "the next".to_owned(),
            };
            lines.push(format!("  {subject} {}", incident_words(report, &uptime.object, incident)));
        }
    }
    if let Some(next) = all.get(MOST_SUBJECTS) {
        let others = grouped((all.len() - MOST_SUBJECTS) as u64);
        lines.push(format!("... {others} more in summary.json, each available at least {} of the time", share(next)));
    }
    lines
}

/// `default/web was available 99.9951 % of the time; 11,398 of 630,712,004 requests failed`
fn headline(report: &Report, uptime: &Uptime) -> String {
    let kind = if uptime.is_of_service() { String::new() } else { format!("{} ", uptime.object.kind()) };
    let mut text = format!("{kind}{} was available {} of the time", path_name(&uptime.object), share(uptime));
    if let Some(traffic) = report.model.traffic.iter().find(|traffic| *traffic.service == uptime.object) {
        let sent = count(traffic.sum(|bucket| bucket.sent) as usize, "request");
        text.push_str(&format!("; {} of {sent} failed", grouped(traffic.sum(Bucket::failed))));
    }
    text
}

/// `took 52 s, from day 212 03:14:07 (power loss of worker-4; 340 requests failed)`
fn incident_words(report: &Report, object: &Key, incident: &Incident) -> String {
    let model = &report.model;
    let mut notes = Vec::new();
    if let Some(origin) =
        crate::measured::origin_of_incident(report, object, incident).filter(|origin| *origin != Origin::Unknown)
    {
        notes.push(model.description(origin).to_owned());
    }
    if incident.failed_requests > 0 {
        notes.push(format!("{} failed", count(incident.failed_requests as usize, "request")));
    }
    let notes = if notes.is_empty() { String::new() } else { format!(" ({})", notes.join("; ")) };
    let end = if incident.until >= model.end { " to the end" } else { "" };
    format!(
        "took {}, from {}{end}{notes}",
        times::length(incident.length()),
        times::instant(model.record, incident.from)
    )
}
