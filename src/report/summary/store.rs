//! The lines of the summary about times in which the control plane did not act: a component had no
//! leader, or the database of etcd was full.

use clustersim_analysis::harms::{CONTROLLER_MANAGER, ETCD, Measure, SCHEDULER};
use clustersim_analysis::metrics::HarmKind;
use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::fact::What;
use clustersim_simulator::engine::record::{Record, Role};

use super::line::Line;
use crate::story::{self, Led};
use crate::{Report, times};

/// A successor takes a Lease over within 20 s.
const LONG_FOR_LEASE: Duration = Duration::from_secs(30);

pub(super) fn add(report: &Report, lines: &mut Vec<Line>) {
    let model = &report.model;
    let periods = |kind: HarmKind, subject: &str| {
        let measure = report.measures().all.get(&(kind, subject.to_owned()));
        Vec::from_iter(measure.into_iter().flat_map(|it| &it.periods).filter(|period| period.is_harm))
    };
    let samples = &model.record.samples;
    let when = |period: &Measure| {
        let since = times::instant(model.record, period.from.unwrap_or(model.start));
        match samples.get(samples.partition_point(|sample| Some(sample.at) <= period.until)) {
            Some(next) => format!("from {} to {}", since.trim_end_matches(" s"), times::instant(model.record, next.at)),
            None => format!("from {since} to the end"),
        }
    };
    let leaderless = periods(HarmKind::LeaderlessSeconds, ETCD);
    if let Some(longest) = leaderless.iter().max_by(|one, other| one.amount.value.total_cmp(&other.amount.value)) {
        let times = match leaderless.len() {
            1 => when(longest),
            times => format!("{times} times, the longest {}", when(longest)),
        };
        lines.push(Line::about_the_end(format!("etcd had no leader {times}{}", lost_members(model.record, longest))));
    }
    // The scheduler matters only while a controller manager creates pods.
    let mut told = Time::ZERO..Time::ZERO;
    for led in [Led::ControllerManager, Led::Scheduler] {
        let mut times = story::leaderless(model.record, led);
        times.retain(|it| !told.contains(&(it.from + LONG_FOR_LEASE)));
        let times = times.into_iter().map(|it| (it.until.unwrap_or(model.end).since(it.from), it));
        let worst = times
            .filter(|(lasted, _)| *lasted >= LONG_FOR_LEASE)
            .max_by_key(|(lasted, it)| (it.until.is_none(), *lasted));
        let Some((_, worst)) = worst else { continue };
        told = worst.from..worst.until.unwrap_or(Time::NEVER);
        let subject = if led == Led::Scheduler { SCHEDULER } else { CONTROLLER_MANAGER };
        let corrected = report.corrected(HarmKind::LeaderlessSeconds, subject, model.origin(worst.fact));
        let text = corrected.map_or(worst.words, |harm| {
            format!("{}, {}", worst.what, crate::answer::because(report, harm)).trim_end_matches(", ").to_owned()
        });
        lines.push(Line { at: None, text, grave: worst.until.is_none() });
    }
    if let Some(full) = periods(HarmKind::FullSeconds, "").first() {
        lines.push(Line::about_the_end(format!("etcd refused all writes {}: its database was full", when(full))));
    }
}

/// `: 2 of 3 members were down`. Spare members that never ran, and removed ones, don't count.
fn lost_members(record: &Record, period: &Measure) -> String {
    let (earlier, later) = record.samples.split_at(record.samples.partition_point(|it| Some(it.at) < period.from));
    let has_run = |member: usize| earlier.iter().any(|it| it.etcd.get(member).is_some_and(|it| it.role != Role::Down));
    let facts = &record.facts[..record.facts.partition_point(|entry| Some(entry.at) < period.from)];
    let voters = facts.iter().rev().find_map(|entry| match &entry.fact.what {
        What::Membership { voters, .. } => Some(voters),
        _ => None,
    });
    let votes = |member: usize| match voters {
        Some(voters) => voters.iter().any(|voter| usize::from(voter.0) == member + 1),
        None => has_run(member),
    };
    let members = later[0].etcd.iter().enumerate().filter(|(member, _)| votes(*member));
    let all = members.clone().count();
    match members.filter(|(_, member)| member.role == Role::Down).count() {
        0 => String::new(),
        1 => format!(": 1 of {all} members was down"),
        down => format!(": {down} of {all} members were down"),
    }
}
