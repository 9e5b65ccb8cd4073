//! Follows harm along the calls of an application to its entries.
//!
//! A *break* is a Service without an endpoint, or a call that the changes have cut. It spreads to
//! the callers (`spread`). It is harm along calls that are known to be required, and makes the
//! verdict unsure along calls whose need is unknown.

use clustersim_base::{SortedSet, Time};
use clustersim_objects::{Key, Kind};

use super::{About, Class, FOR_GOOD, Finding, Merging, Risk, spread};
use crate::judge::rules::calls::{cold_start, graph_after, known};
use crate::run::ObservedRun;

/// Something that callers can't reach.
pub struct Break {
    /// The position of its finding.
    pub finding: usize,
    pub service: Key,
    /// `None` if no caller reaches the Service, and the Service itself if its users don't.
    pub caller: Option<Key>,
    /// When it lasts. An end of `Time::NEVER` is for good.
    pub times: Vec<(Time, Time)>,
}

impl Break {
    fn is_for_good(&self) -> bool {
        self.times.last().is_some_and(|(_, until)| *until == Time::NEVER)
    }
}

/// The Services that other judges have found without an endpoint.
fn outages(run: &ObservedRun, found: &[Finding]) -> Vec<Break> {
    let outage = |(number, finding): (usize, &Finding)| {
        let About::Object(service) = &finding.subject else { return None };
        let is_down = finding.would_be == Class::NoEndpoint && service.kind() == Kind::Service;
        let gauge = run.measured.gauges.get(service).filter(|_| is_down)?;
        let empty = gauge.spans(Time::NEVER).filter(|(.., level)| level.ready < level.needed);
        let mut times: Vec<(Time, Time)> = empty.map(|(from, until, _)| (from, until)).collect();
        // A Service with a wrong port has endpoints.
        if finding.outage == FOR_GOOD && times.last().is_none_or(|(_, until)| *until != Time::NEVER) {
            times.push((run.measured.begin, Time::NEVER));
        }
        Some(Break { finding: number, service: service.clone(), caller: None, times })
    };
    found.iter().enumerate().filter_map(outage).collect()
}

/// A call to a Service that is down permanently is not cut as well.
pub fn outage_hides_cuts(Merging { run, found, .. }: &mut Merging) {
    let lost = SortedSet::from_iter(outages(run, found).into_iter().filter(Break::is_for_good).map(|it| it.service));
    found.retain(|finding| finding.cut.as_ref().is_none_or(|cut| !lost.contains(&cut.service)));
}

/// A user who accepts the doubt about a setting knows its new host or port.
pub fn accepted_setting_hides_cuts(Merging { run, found, .. }: &mut Merging) {
    let accepted = found.iter().filter(|it| it.name.risk == Risk::Setting && run.experiment.accepts(it));
    let accepted = Vec::from_iter(accepted.map(|finding| finding.subject.clone()));
    found.retain(|finding| {
        let Some(cut) = finding.cut.as_ref().filter(|cut| cut.is_by_setting) else { return true };
        let is_meant = finding.gauges.iter().chain([&cut.caller]).any(|key| accepted.contains(&key.into()));
        !(is_meant && finding.class == Class::Unknown)
    });
}

/// Tells each break what it takes down: entries, and the cycles whose Services are all down.
pub fn follow_calls(Merging { run, found, .. }: &mut Merging) {
    let edit = run.edit();
    let (known, graph) = (known(&edit), graph_after(&edit));
    let mut breaks = outages(run, found);
    if !known.cycles.is_empty() {
        let down = SortedSet::from_iter(breaks.iter().map(|it| &it.service));
        let old = known.graph.cycles();
        for cycle in graph.cycles().iter().filter(|cycle| old.contains(cycle)) {
            if cycle.waits.iter().all(|(_, service)| down.contains(&service)) {
                found.push(cold_start(cycle));
            }
        }
    }
    let dns = breaks.iter().find(|it| it.service == run.experiment.plan.networking.dns.service);
    let with_look_ups = dns.map(|it| graph.clone().with_look_ups(&it.service, !it.is_for_good()));
    for (number, finding) in found.iter().enumerate() {
        if let Some(cut) = finding.cut.as_ref().filter(|cut| cut.matters) {
            let times = vec![(run.measured.begin, Time::NEVER)];
            breaks.push(Break {
                finding: number,
                service: cut.service.clone(),
                caller: Some(cut.caller.clone()),
                times,
            });
        }
    }
    spread::to_entries(run, with_look_ups.as_ref().unwrap_or(graph), &breaks, found);
}
