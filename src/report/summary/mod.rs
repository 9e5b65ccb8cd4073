//! The summary that a terminal shows after a run: what happened in about ten lines, the recovery
//! table, the expectations, and the digest as the last line.
//!
//! Each family of lines has a module with a function `add`. [`json`] has the same results for
//! programs.
//!
//! Names and descriptions come from users' files. They are shown by [`printable`], so that they
//! can't send escape sequences to the terminal.

pub(crate) mod advice;
mod api;
mod autoscalers;
pub(crate) mod availability;
mod completeness;
mod docker;
mod docker_events;
mod docker_images;
pub(crate) mod fleet;
mod images;
mod jobs;
pub mod json;
mod json_docker;
mod json_workloads;
pub(crate) mod line;
mod lost_pods;
mod preemptions;
pub(crate) mod recovery_table;
mod requests;
mod restarts;
mod rollouts;
mod shortages;
mod starved;
mod store;
pub mod study;
#[cfg(test)]
mod tests;
pub(crate) mod trace;

use clustersim_base::text::printable;
use clustersim_base::words::{count, grouped, tenths};
use clustersim_base::{Duration, Order, SortedMap, SortedSet, Time};
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::reasons::{Decision, StepRole};
use clustersim_simulator::engine::record::ending::NOT_CREATED;
use clustersim_simulator::engine::record::{Entry, Record, RecordKind, UnfinishedStep, Verdict};

use self::line::{BOLD, FAINT, GREEN, Line, Paint, RED, YELLOW};
use super::model::{Model, path_name, spans_days};
use super::{Report, timeline};
use crate::{deciding, times, waiting};

/// Maximum number of lines about events and problems. If there are more, events in the middle are
/// omitted.
const STORY: usize = 12;
/// Maximum number of lines about settings. `summary.json` has all.
const SETTINGS: usize = 3;
/// A long run with more faults has no lines about each of them.
const FAULTS_OF_LONG_RUN: usize = 3;

/// The whole summary. It ends in `digest <32 hex digits>` and a newline.
pub fn summary(report: &Report, colours: bool) -> String {
    body(report, colours, false) + &digest_line(report.model.record)
}

/// The last line of a summary.
pub fn digest_line(record: &Record) -> String {
    format!("digest {}\n", record.digest)
}

/// The summary without its last line. With `verbose`, that of Docker hosts shows every container
/// and event.
pub fn body(report: &Report, colours: bool, verbose: bool) -> String {
    let paint = Paint(colours);
    let model = &report.model;
    let record = model.record;
    let scenario = &record.scenario;
    let name = paint.with(BOLD, &printable(&scenario.name));
    let mut text = match record.kind() {
        RecordKind::Study(results) => format!("{name}  seed {}\n{}", scenario.seed, study::text(results)),
        RecordKind::Docker(results) => return docker::text(report, results, &paint, verbose),
        RecordKind::Cluster => {
            cluster(report, &paint)
                + &String::from_iter(report.docker().map(|hosts| docker::beside_cluster(hosts, &paint)))
        }
    };
    text.push_str(&trace::text(model));
    text.push_str(&recovery_table::text(report, &paint));
    text.push_str(&fleet::table(report, &paint));
    if !record.expectations.is_empty() {
        text.push('\n');
        text.push_str(&expectations(&record.expectations, &paint));
        for warning in boot_warnings(record) {
            text.push_str(&format!("  {} {}\n", paint.with(YELLOW, "warning:"), printable(&warning)));
        }
    }
    if !(record.unfinished.is_empty() && record.failed_steps.is_empty()) {
        text.push_str(if record.expectations.is_empty() { "\n" } else { "" });
        text.push_str(&steps(&record.failed_steps, "failed", &paint));
        text.push_str(&steps(&record.unfinished, "had not finished", &paint));
    }
    for violation in &record.violations {
        text.push_str(&format!("  {} a broken invariant: {}\n", paint.with(RED, "✗"), printable(violation)));
    }
    if !record.assumptions.is_empty() && record.expectations.is_empty() {
        text.push('\n');
    }
    for assumption in &record.assumptions {
        text.push_str(&format!("  {} {}\n", paint.with(YELLOW, "?"), printable(assumption)));
    }
    text.extend(record.advice.iter().map(|found| format!("\n{}", advice::text(found, model))));
    text.push('\n');
    if report.has_cluster() {
        text.push_str(&format!(
            "{} events, {} messages, {} revisions\n",
            grouped(record.counts.events),
            grouped(record.counts.messages),
            grouped(record.counts.revisions)
        ));
    }
    text
}

/// The verdict, the gravest harm and its cause.
fn answer(report: &Report, paint: &Paint) -> String {
    use crate::answer::Verdict::{Blocked, Harm, NoHarmFound, Unsure};
    let answer = report.answer();
    let word = answer.verdict.word();
    let label = match answer.verdict {
        Blocked | Harm => paint.with(RED, &word.to_uppercase()),
        Unsure => paint.with(YELLOW, &word.to_uppercase()),
        NoHarmFound => paint.with(GREEN, word),
    };
    let mut text = format!("{label}: {}\n", printable(&crate::answer::headline(report, answer)));
    for line in crate::answer::details(report, answer) {
        text.push_str(&format!("  {}\n", printable(&line)));
    }
    text
}

/// A sentence about each expectation that held only because nothing was up yet.
pub(crate) fn boot_warnings(record: &Record) -> impl Iterator<Item = String> {
    let verdicts = record.ending.held_at_boot.iter().filter_map(|position| record.expectations.get(*position));
    verdicts.map(|it| {
        format!("the expectation \"{}\" passed only while the cluster was starting ({})", it.description, it.seen)
    })
}

fn expectations(verdicts: &[Verdict], paint: &Paint) -> String {
    let line = |verdict: &Verdict| {
        let (description, seen) = (printable(&verdict.description), printable(&verdict.seen));
        match (verdict.reached, verdict.held) {
            (false, _) => format!("  - {description}: {seen}\n"),
            (true, true) => format!("  {} {description}\n", paint.with(GREEN, "✓")),
            (true, false) => format!("  {} {description}: {seen}\n", paint.with(RED, "✗")),
        }
    };
    verdicts.iter().map(line).collect()
}

/// The steps that failed, or had not ended when the run ended. `happened` says which.
fn steps(steps: &[UnfinishedStep], happened: &str, paint: &Paint) -> String {
    const MOST: usize = 10;
    let line = |step: &UnfinishedStep| {
        let text = format!("{} {happened}: {}", step.description, step.reason);
        let sign = if step.may_fail { paint.with(YELLOW, "-") } else { paint.with(RED, "✗") };
        format!("  {sign} {}\n", printable(&text))
    };
    let mut text: String = steps.iter().take(MOST).map(line).collect();
    if steps.len() > MOST {
        text.push_str(&format!("  ... {} more steps {happened}\n", grouped((steps.len() - MOST) as u64)));
    }
    text
}

/// The first part of the summary: the faults, and what happened to the cluster.
fn cluster(report: &Report, paint: &Paint) -> String {
    let model = &report.model;
    let record = model.record;
    let scenario = &record.scenario;
    let is_long = spans_days(record);
    let faults = if is_long { format!(", {}", count(model.faults().len(), "fault")) } else { String::new() };
    let mut text = format!(
        "{}  seed {}, {}, {} of virtual time{faults}\n",
        paint.with(BOLD, &printable(&scenario.name)),
        scenario.seed,
        if report.has_nodes() { crate::size(report) } else { count(scenario.etcd_members.into(), "etcd member") },
        times::length(report.duration()),
    );
    let story = story(report, "see events.csv");
    if !story.has_all_faults && !is_long {
        text.push_str(&paint.lines(YELLOW, &timeline::text(record, None)));
    }
    let availability = availability::lines(report);
    if !availability.is_empty() {
        text.push('\n');
        text.extend(availability.iter().map(|line| format!("{}\n", printable(line))));
    }
    text.push_str(&format!("\n{}\n", answer(report, paint)));
    let width = if is_long { "day 365 00:00:00".len() } else { 11 };
    for line in story.lines {
        let words = printable(&line.text);
        let words = if line.grave { paint.with(YELLOW, &words) } else { words.into_owned() };
        match line.at {
            Some(at) => {
                let time = format!("{:>width$}", times::instant(record, at));
                text.push_str(&format!("  {}  {words}\n", paint.with(FAINT, &time)));
            }
            None => text.push_str(&format!("  {:>width$}  {words}\n", "")),
        }
    }
    text
}

/// The lines below the verdict.
pub(crate) struct Story {
    pub lines: Vec<Line>,
    /// Whether they tell when each fault began and ended, so that no list of faults is needed.
    has_all_faults: bool,
}

/// `others` says where the reader finds the lines that are left out.
pub(crate) fn story(report: &Report, others: &str) -> Story {
    let model = &report.model;
    let mut lines = Vec::new();
    store::add(report, &mut lines);
    let mut restarts = restarts::by_workload(model);
    rollouts::add(report, &mut restarts, &mut lines);
    shortages::add(report, &mut restarts, &mut lines);
    lost_pods::add(report, &mut lines);
    restarts::add(report, &restarts, &mut lines);
    jobs::add(report, &mut lines);
    autoscalers::add(report, &mut lines);
    fleet::add(report, &mut lines);
    completeness::add(report, &mut lines);
    images::add(report, &mut lines);
    let tells_faults = !spans_days(model.record) || model.faults().len() <= FAULTS_OF_LONG_RUN;
    notable_facts(model, tells_faults, &mut lines);
    starved::add(model, &mut lines);
    api::add(model, &mut lines);
    if tells_faults {
        nodes_lost(model, &mut lines);
    }
    preemptions::add(report, &mut lines);
    refused_pods(model, &mut lines);
    if tells_faults {
        replacements(report, &mut lines);
    }
    // The sort is stable, so simultaneous lines stay in the order in which they were added. Lines
    // without a time come first, the grave ones before the others.
    lines.order_by_key(|line| (line.at, line.at.is_none() && !line.grave));
    let timed = lines.split_off(lines.partition_point(|line| line.at.is_none()));
    let room = STORY.saturating_sub(lines.len()).max(STORY / 2);
    let has_all_faults =
        timed.len() <= room && model.record.notable_entries().filter(begins_fault).count() == model.faults().len();
    lines.extend(shortened(timed, room, others));
    requests::add(report, &mut lines);
    let settings =
        report.answer().settings.iter().filter(|it| !deciding::is_told_in_summary(&it.effect)).take(SETTINGS);
    lines.extend(settings.map(|it| Line { at: None, text: deciding::sentence(model.record, it), grave: false }));
    Story { lines: without_repetitions(report, lines), has_all_faults }
}

/// Adds lines about the pods that each fault has cost, and their replacements.
fn replacements(report: &Report, lines: &mut Vec<Line>) {
    let model = &report.model;
    for row in &report.recovery {
        let Some(workload) = row.workload else { continue };
        let is_finite = model.workloads[workload].key.kind().is_finite();
        let workload = model.workload_name(workload);
        let mut tell =
            |at: Option<Time>, text: String| lines.extend(at.map(|at| Line { at: Some(at), text, grave: false }));
        let until = match (row.evicted, row.evicted_last) {
            (Some(first), Some(last)) if last.since(first) >= Duration::from_millis(50) => {
                format!(", the last one {} s later", tenths(last.since(first)))
            }
            _ => String::new(),
        };
        tell(row.evicted, format!("{} of {workload} evicted{until}", count(row.lost, "pod")));
        tell(
            row.replaced,
            format!(
                "{} bound in {} place",
                count(row.lost, "replacement pod"),
                if row.lost == 1 { "its" } else { "their" }
            ),
        );
        // A Job that is done needs no pods.
        tell(row.ready_again.filter(|_| !is_finite), format!("{workload} is fully available again"));
    }
}

fn begins_fault(entry: &&Entry) -> bool {
    matches!(entry.fact.what, What::FaultInjected { .. })
}

/// Leaves out each line without a time that the verdict or a longer line quotes as its reason.
fn without_repetitions(report: &Report, mut lines: Vec<Line>) -> Vec<Line> {
    let mut all = crate::answer::details(report, report.answer());
    all.extend(lines.iter().map(|line| line.text.clone()));
    lines.retain(|line| {
        let as_reason = format!(": {}", line.text);
        line.at.is_some() || !all.iter().any(|other| other.ends_with(&as_reason))
    });
    lines
}

/// Replaces the lines in the middle by one, if there are more than `most`. Grave lines stay as long
/// as there is room for them.
fn shortened(lines: Vec<Line>, most: usize, others: &str) -> Vec<Line> {
    if lines.len() <= most {
        return lines;
    }
    let left_out = lines.len() - (most - 1);
    let graves = lines.iter().filter(|line| line.grave).count();
    // The lines that may go, and how many of them stay at the beginning.
    let may_go = |line: &Line| graves >= most || !line.grave;
    let candidates = lines.iter().filter(|line| may_go(line)).count();
    let first = (candidates - left_out) / 2;
    let mut kept = Vec::with_capacity(most);
    let mut seen = 0;
    for line in lines {
        if may_go(&line) {
            seen += 1;
            if seen == first + 1 {
                let text = format!("... {} more, {others}", grouped(left_out as u64));
                kept.push(Line { at: None, text, grave: false });
            }
            if seen > first && seen <= first + left_out {
                continue;
            }
        }
        kept.push(line);
    }
    kept
}

/// A step that takes at least this long gets a line for its beginning and one for its end.
const LONG_STEP: Duration = Duration::from_secs(1);

/// Adds lines about faults, steps and new leaders of etcd.
fn notable_facts(model: &Model, tells_faults: bool, lines: &mut Vec<Line>) {
    let ended: SortedMap<u32, Time> = model.record.step_ends().collect();
    let mut began: SortedMap<u32, Time> = SortedMap::new();
    let mut leaders = 0;
    // The pictures and `sim explain` use the same numbers.
    let name = |fault: u32| {
        let position = model.fault_order(fault);
        match model.faults().get(position).filter(|_| model.faults().len() > 1) {
            Some(fault) => format!("fault {}", fault.number(position)),
            None => "fault".to_owned(),
        }
    };
    for entry in model.record.notable_entries() {
        let (text, grave) = match &entry.fact.what {
            What::FaultInjected { .. } | What::FaultEnded { .. } | What::BecameLeader { .. } if !tells_faults => {
                continue;
            }
            What::FaultInjected { fault, description, .. } => (format!("{} began: {description}", name(*fault)), true),
            What::FaultEnded { fault, description, .. } => (format!("{} ended: {description}", name(*fault)), false),
            what @ What::StepFailed { .. } => (what.to_string(), true),
            What::Decided { text } if *entry.fact.decision() == Decision::Restored => (text.to_string(), true),
            what @ What::StepBegan { step, .. } => {
                if ended.get(step).is_some_and(|end| end.since(entry.at) < LONG_STEP) {
                    continue;
                }
                began.insert(*step, entry.at);
                (what.to_string(), false)
            }
            what @ What::StepDone { step, description } => match began.get(step) {
                Some(&start) => (format!("{what}, after {} s", tenths(entry.at.since(start))), false),
                None if entry.fact.step_role() == StepRole::Workload => ("the workload is applied".to_owned(), false),
                None => (format!("step: {description}"), false),
            },
            What::BecameLeader { term } => {
                leaders += 1;
                // Every run begins with the election of a first leader.
                if leaders == 1 {
                    continue;
                }
                (format!("{} leads etcd in term {term}", entry.fact.subject), false)
            }
            _ => continue,
        };
        lines.push(Line { at: Some(entry.at), text, grave });
    }
}

/// Adds one line per fault after which nodes were no longer Ready.
fn nodes_lost(model: &Model, lines: &mut Vec<Line>) {
    if model.faults().is_empty() {
        return;
    }
    let not_ready = |&index: &usize| match &model.record.facts[index] {
        Entry { at, fact: Fact { subject: Subject::Object(node), what: What::NodeReady { .. }, .. }, .. } => {
            Some((*at, node.name(), model.fault_of(index)))
        }
        _ => None,
    };
    let not_ready: Vec<(Time, &str, Option<usize>)> = model.reactions.iter().filter_map(not_ready).collect();
    for (number, fault) in model.faults().iter().enumerate() {
        let next = model.faults().iter().map(|other| other.at).filter(|&at| at > fault.at).min().unwrap_or(Time::NEVER);
        let hit: SortedSet<&str> = model.nodes_hit(fault).into_iter().map(|node| model.nodes[node].name).collect();
        let mut seen = SortedSet::new();
        let mut lost: Vec<(Time, &str)> = Vec::new();
        for &(at, name, by) in not_ready.iter().filter(|(at, ..)| *at >= fault.at) {
            if by.map_or_else(|| at < next && hit.contains(name), |by| by == number) && seen.insert(name) {
                lost.push((at, name));
            }
        }
        let Some(&(first, name)) = lost.first() else { continue };
        let after = format!("{} s after the fault", tenths(first.since(fault.at)));
        let text = match lost.len() {
            1 => format!("{name} is found not Ready, {after}"),
            more => format!("{} are found not Ready, the first {after}", count(more, "node")),
        };
        lines.push(Line { at: Some(first), text, grave: false });
    }
}

/// Adds one line per workload for which the API server refused pods, for example because of a
/// quota.
fn refused_pods(model: &Model, lines: &mut Vec<Line>) {
    let mut seen = SortedSet::new();
    for (workload, event, why) in waiting::refusals(model.record) {
        let why = why.brief();
        // The line about missing pods gives the reason if it still holds at the end.
        let is_known = model
            .record
            .ending
            .waiting
            .iter()
            .any(|group| group.state == NOT_CREATED && group.workload.as_ref() == Some(workload));
        if !is_known && seen.insert(workload) {
            let text = format!("{} cannot create pods: {why}", path_name(workload));
            lines.push(Line { at: Some(event.first), text, grave: true });
        }
    }
}
