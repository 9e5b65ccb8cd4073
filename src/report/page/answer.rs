//! The verdict of a run, the figures beside it, and its summary.

use clustersim_analysis::metrics::HarmKind;
use clustersim_base::words::{count, grouped, span};
use clustersim_base::{Name, SortedSet};
use clustersim_simulator::engine::record::{Record, UnfinishedStep, Verdict};

use super::FactNumber;
use super::{Answer, Figure, Interest, Line, Millis, Page, Section, Tone};
use crate::Report;
use crate::answer::{self, Doubt};
use crate::fleet::Fleet;
use crate::model::{Bucket, path_name};
use crate::summary::line::Paint;
use crate::summary::{self, availability, recovery_table, trace};

/// `harms` has the lines of the summary about the harms.
pub fn add(
    report: &Report,
    interest: Interest,
    answer: &answer::Answer,
    opening: Option<(FactNumber, Millis)>,
    harms: Vec<Line>,
    page: &mut Page,
) {
    let (model, record) = (&report.model, report.model.record);
    let story = if report.has_cluster() { summary::story(report, "see the timeline").lines } else { Vec::new() };
    let checks = checks(record);
    page.subtitle = subtitle(report, interest);
    page.answer = verdict(report, interest, answer);
    let first_change =
        page.facts.tone.iter().zip(&page.facts.item).position(|(tone, item)| {
            matches!(tone, Tone::Fault | Tone::Busy) && (item.is_some() || !report.has_cluster())
        });
    (page.answer.fact, page.answer.at) = match (opening, first_change) {
        (Some((fact, at)), _) => (Some(fact), at),
        (None, Some(row)) => (Some(page.facts.number[row]), page.facts.at[row]),
        (None, None) => (None, page.end),
    };
    page.answer.lines.extend(record.advice.as_ref().and_then(summary::advice::in_brief));
    page.figures = figures(report, interest, answer);
    let line = |line: summary::line::Line| Line {
        at: line.at.map(|at| Millis::between(model.start, at)),
        ..Line::new(if line.grave { Tone::Warn } else { Tone::Plain }, line.text)
    };
    let list = |title: &str, tone: Tone, texts: &[Name]| {
        let texts = texts.iter().filter(|text| !text.is_empty());
        Section::list(title, texts.map(|text| Line::new(tone, text.to_string())).collect())
    };
    let results = match report.has_cluster() {
        true => trace::text(model) + &recovery_table::text(report, &Paint(false)),
        false => summary::summary(report, false),
    };
    let availability = availability::lines(report).into_iter().map(|text| Line::new(Tone::Plain, text));
    let sections = [
        Section::list("Availability", availability.collect()),
        Section::list("Harms", harms),
        list(
            "Advice",
            Tone::Plain,
            &Vec::from_iter(record.advice.iter().map(|it| summary::advice::tried(it).trim_end_matches(':').into())),
        ),
        Section::list("What happened", story.into_iter().map(line).collect()),
        Section::list("Checks", checks),
        list("Not simulated", Tone::Warn, &record.inventory.unsimulated),
        list("Assumed", Tone::Warn, &record.assumptions),
        Section::verbatim("Results", &results),
        list(
            "Scenario",
            Tone::Plain,
            &[record.scenario.description.clone(), format!("digest {}", record.digest).into()],
        ),
    ];
    page.sections = sections.into_iter().flatten().collect();
}

fn subtitle(report: &Report, interest: Interest) -> String {
    let (model, scenario) = (&report.model, &report.model.record.scenario);
    let parts = [
        Some(format!("seed {}", scenario.seed)),
        report.has_nodes().then(|| crate::size(report)),
        (report.has_cluster() && !report.has_nodes()).then(|| count(scenario.etcd_members.into(), "etcd member")),
        (model.end > model.start && interest.live.is_none())
            .then(|| crate::times::length(model.end.since(model.start))),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(" · ")
}

/// Invariants, steps and expectations. Those that make the run fail are bad.
fn checks(record: &Record) -> Vec<Line> {
    let step = |step: &UnfinishedStep, happened: &str| {
        let tone = if step.may_fail { Tone::Warn } else { Tone::Bad };
        Line::new(tone, format!("{} {happened}: {}", step.description, step.reason))
    };
    let expectation = |Verdict { description, held, reached, seen, .. }: &Verdict| match (reached, held) {
        (false, _) => Line::new(Tone::Plain, format!("Not checked: {description} ({seen})")),
        (true, true) => Line::new(Tone::Good, description.to_string()),
        (true, false) if seen.is_empty() => Line::new(Tone::Bad, format!("An expectation failed: {description}")),
        (true, false) => Line::new(Tone::Bad, format!("An expectation failed: {description} ({seen})")),
    };
    let violations = record.violations.iter().map(|it| Line::new(Tone::Bad, format!("An invariant broke: {it}")));
    violations
        .chain(record.failed_steps.iter().map(|it| step(it, "failed")))
        .chain(record.unfinished.iter().map(|it| step(it, "had not finished")))
        .chain(record.expectations.iter().map(expectation))
        .collect()
}

pub fn tone(verdict: answer::Verdict) -> Tone {
    match verdict {
        answer::Verdict::Blocked | answer::Verdict::Harm => Tone::Bad,
        answer::Verdict::Unsure => Tone::Warn,
        answer::Verdict::NoHarmFound => Tone::Good,
    }
}

fn verdict(report: &Report, interest: Interest, answer: &answer::Answer) -> Answer {
    let is_live = interest.live.is_some();
    let mut headline = answer::headline(report, answer);
    let lasting_dip =
        if is_live { answer.dips.iter().find(|dip| dip.measure.lasts && dip.measure.pods.is_some()) } else { None };
    let mut lines = answer::details(report, answer);
    let is_only_early = matches!(answer.doubts.first(), None | Some(Doubt::Unnoticed(_) | Doubt::Starting(_)));
    let is_harm_over = answer.harms.iter().all(|harm| !harm.measure.lasts);
    let (tone, label) = match (answer.verdict, answer.doubts.first()) {
        _ if let Some(dip) = lasting_dip.filter(|_| is_only_early && is_harm_over) => {
            let earlier = std::mem::replace(&mut headline, answer::sentence(report, dip));
            lines = Vec::from_iter(answer::cause(report, answer, dip).map(|cause| format!("Cause: {cause}")));
            lines.push("This is no harm if the pods come back in the usual time.".to_owned());
            if answer.harms.is_empty() {
                (Tone::Warn, "degraded")
            } else {
                lines.push(format!("Earlier: {earlier}"));
                (Tone::Bad, "degraded, harm earlier")
            }
        }
        (answer::Verdict::Unsure, Some(Doubt::Starting(_))) if is_live => (Tone::Busy, "starting"),
        (answer::Verdict::NoHarmFound, _) if is_live => (Tone::Good, "no harm so far"),
        (answer::Verdict::NoHarmFound, _) if report.study().is_some() => {
            headline = "only the scheduler was simulated, so this run has results but no timeline".to_owned();
            (Tone::Plain, "finished")
        }
        (verdict, _) => (tone(verdict), verdict.word()),
    };
    if let Some(dip) = lasting_dip.filter(|_| !is_harm_over) {
        lines.insert(0, format!("Now: {}", answer::sentence(report, dip)));
    }
    lines.extend(assumed(&report.model.record.assumptions));
    Answer { tone, label: label.to_owned(), headline, lines, ..Answer::default() }
}

/// The line below a verdict about its assumptions.
pub fn assumed(all: &[impl std::fmt::Display]) -> Option<String> {
    all.first().map(|first| match all.len() - 1 {
        0 => format!("Assumed: {first}"),
        more => format!("Assumed: {first} (the summary has {})", count(more, "more assumption")),
    })
}

fn figures(report: &Report, interest: Interest, answer: &answer::Answer) -> Vec<Figure> {
    let (model, record) = (&report.model, report.model.record);
    let mut figures = Vec::new();
    if let Some(least) = availability::ranked(report).first() {
        let tone = if least.incidents.is_empty() { Tone::Good } else { Tone::Warn };
        let label = format!("availability of {}", path_name(&least.object));
        figures.push(Figure::new(availability::share(least), &label, tone));
        if !least.incidents.is_empty() {
            let label = format!("longest of {}", count(least.incidents.len(), "incident"));
            figures.push(Figure::new(crate::times::length(least.longest()), &label, tone));
        }
    }
    if let Some(row) = report.recovery.first().filter(|_| model.faults().len() == 1) {
        let noticed = report.recovery.iter().filter_map(|row| row.detected).min();
        figures.extend(noticed.map(|at| Figure::new(span(at.since(row.at)), "until noticed", Tone::Plain)));
    }
    let short = answer.harms.iter().filter(|harm| harm.kind == HarmKind::MissingPodSeconds);
    let short = SortedSet::from_iter(short.map(|harm| &harm.subject)).len();
    if model.workloads.len() > 1 && short > 0 {
        let label = format!("of {} short", count(model.workloads.len(), "workload"));
        figures.push(Figure::new(grouped(short as u64), &label, Tone::Warn));
    }
    let requests = |of: fn(&Bucket) -> u32| model.traffic.iter().map(|traffic| traffic.sum(of)).sum::<u64>();
    for (noun, sent, failed) in [
        ("request", requests(|it| it.sent), requests(Bucket::failed)),
        ("operation", report.clients.sum(|it| it.sent), report.clients.sum(Bucket::failed)),
    ] {
        let (label, tone) =
            (format!("of {} failed", count(sent as usize, noun)), if failed > 0 { Tone::Bad } else { Tone::Plain });
        figures.extend((sent > 0).then(|| Figure::new(grouped(failed), &label, tone)));
    }
    let has_changed = |fleet: &&Fleet| fleet.points.iter().any(|point| point.bill.nodes != fleet.peak);
    if let Some(total) = report.fleet.as_ref().filter(has_changed).map(|fleet| fleet.total()) {
        let label = format!("cost of {:.1} node hours", total.bill.node_hours);
        figures.extend(total.cost().map(|dollars| Figure::new(format!("${dollars:.2}"), &label, Tone::Plain)));
        for (value, label) in
            [(total.pods_moved, "pods moved by the autoscaler"), (total.pending_time.as_secs(), "pod-seconds Pending")]
        {
            figures.extend((value > 0).then(|| Figure::new(grouped(value), label, Tone::Plain)));
        }
    }
    if !record.expectations.is_empty() && interest.live.is_none() {
        let (held, all) = (record.expectations.iter().filter(|it| it.held).count(), record.expectations.len());
        let tone = match record.expectations.iter().any(Verdict::failed) {
            true => Tone::Bad,
            false if held < all => Tone::Warn,
            false => Tone::Good,
        };
        figures.push(Figure::new(format!("{held} of {all}"), "expectations passed", tone));
    }
    figures
}
