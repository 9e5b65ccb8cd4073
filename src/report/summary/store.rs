//! The lines of the summary about times in which the control plane did not act: a component had no
//! leader, or the database of etcd was full.

use clustersim_analysis::harms::{CONTROLLER_MANAGER, SCHEDULER};
use clustersim_analysis::metrics::HarmKind;
use clustersim_base::words::tenths;
use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::fact::What;
use clustersim_simulator::engine::record::{Record, Role, Sample};

use super::line::Line;
use crate::Report;
use crate::story::{self, Led};

/// An election takes a second or two. Only longer times without a leader get a line.
const LONG: Duration = Duration::from_secs(5);
/// A successor takes a Lease over within 20 s.
const LONG_FOR_LEASE: Duration = Duration::from_secs(30);

/// A time without a leader or without space, by samples. `end` is `None` if it lasted to the end of
/// the run.
struct Span<'r> {
    since: Time,
    end: Option<Time>,
    /// The first sample in it.
    first: &'r Sample,
}

pub(super) fn add(report: &Report, lines: &mut Vec<Line>) {
    let model = &report.model;
    let has_leader = |sample: &Sample| sample.etcd.iter().any(|member| member.role == Role::Leader);
    // Every run begins without a leader.
    let first = model.record.samples.iter().position(has_leader).unwrap_or(model.record.samples.len());
    let samples = &model.record.samples[first..];
    let when = |span: &Span| {
        let since = tenths(span.since.since(model.start));
        match span.end {
            Some(end) => format!("from {since} to {} s", tenths(end.since(model.start))),
            None => format!("from {since} s to the end"),
        }
    };
    let lasted = |span: &Span| span.end.unwrap_or(model.end).since(span.since);
    let mut leaderless = spans(samples, has_leader);
    leaderless.retain(|span| lasted(span) >= LONG);
    if let Some(longest) = leaderless.iter().max_by_key(|span| lasted(span)) {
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
    let has_space = |sample: &Sample| !sample.etcd.iter().any(|member| member.no_space);
    if let Some(full) = spans(samples, has_space).first() {
        lines.push(Line::about_the_end(format!("etcd refused all writes {}: its database was full", when(full))));
    }
}

/// `: 2 of 3 members were down`. Spare members that never ran, and removed ones, don't count.
fn lost_members(record: &Record, span: &Span) -> String {
    let earlier = &record.samples[..record.samples.partition_point(|sample| sample.at < span.since)];
    let has_run = |member: usize| earlier.iter().any(|it| it.etcd.get(member).is_some_and(|it| it.role != Role::Down));
    let facts = &record.facts[..record.facts.partition_point(|entry| entry.at < span.since)];
    let voters = facts.iter().rev().find_map(|entry| match &entry.fact.what {
        What::Membership { voters, .. } => Some(voters),
        _ => None,
    });
    let votes = |member: usize| match voters {
        Some(voters) => voters.iter().any(|voter| usize::from(voter.0) == member + 1),
        None => has_run(member),
    };
    let members = span.first.etcd.iter().enumerate().filter(|(member, _)| votes(*member));
    let all = members.clone().count();
    match members.filter(|(_, member)| member.role == Role::Down).count() {
        0 => String::new(),
        1 => format!(": 1 of {all} members was down"),
        down => format!(": {down} of {all} members were down"),
    }
}

/// The times in which samples were not good, as they were at first.
fn spans(samples: &[Sample], is_good: impl Fn(&Sample) -> bool) -> Vec<Span<'_>> {
    let mut spans: Vec<Span> = Vec::new();
    for pair in samples.windows(2) {
        let (before, sample) = (&pair[0], &pair[1]);
        match (is_good(before), is_good(sample)) {
            (true, false) => spans.push(Span { since: sample.at, end: None, first: sample }),
            (false, true) => spans.last_mut().into_iter().for_each(|span| span.end = Some(sample.at)),
            _ => {}
        }
    }
    spans
}
