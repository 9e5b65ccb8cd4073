//! `report.html` of a question: the run with the change, under the verdict, and the gauges of both
//! runs on one axis.

use clustersim_analysis::difference::Course;
use clustersim_analysis::levels::Level;
use clustersim_analysis::model::path_name;
use clustersim_base::words::grouped;
use clustersim_base::{Duration, Time};
use clustersim_objects::{Key, Kind, Reference};
use clustersim_report::Report;
use clustersim_report::page::{Curve, Figure, Interest, Lane, Line, Millis, Page, Section, Stroke, Tone, assumed};

use super::{picture, text};
use crate::NoAnswer;
use crate::answer::Answer;
use crate::change::experiment::Experiment;
use crate::judge::{Class, Finding};

/// The most moved workloads, and reasons of staying nodes.
const MOST_LISTED: usize = 200;
const RUNS: [&str; 2] = ["without", "with the change"];

pub(crate) use clustersim_report::page::tone;

/// Simulates the shown seed again, unless the answer has kept its record.
pub fn page(experiment: &Experiment, answer: &Answer) -> Result<Page, NoAnswer> {
    let simulate = || crate::record(experiment, answer.shown_seed).map(std::sync::Arc::new);
    let (plan, record) = (&experiment.plan, answer.record.clone().map_or_else(simulate, Ok)?);
    let (begin, first) = (answer.runs[1].begin, answer.judged_and_dips().0.first());
    let inferred = answer.graph.0.graph.calls.iter().filter(|(_, call)| call.matters());
    let inferred: Vec<(Key, Key)> = inferred.map(|(ends, _)| ends.clone()).collect();
    let workloads = first.map_or(&[][..], |first| &first.workloads);
    let entries = Vec::from_iter(answer.graph.0.graph.entries.keys().cloned());
    let interest = Interest { since: begin, workloads, live: None, inferred: &inferred, entries: &entries };
    let mut page = Page::new(&Report::new(&record), interest);
    let begin = Millis::between(plan.start, begin);
    if page.answer.at < begin || first.is_none_or(|first| first.would_be >= Class::Latent) {
        // The run shows no harm, so the page opens at the change.
        let mut facts = page.facts.at.iter().zip(&page.facts.tone);
        let change = facts.position(|(at, tone)| *at >= begin && matches!(tone, Tone::Busy | Tone::Fault));
        (page.answer.fact, page.answer.at) = (change.map(|row| page.facts.number[row]), begin);
    }
    page.subtitle = format!("what if: {} · seed {} is shown", answer.changes.join(", then "), answer.shown_seed);
    (page.answer.tone, page.answer.label) = (tone(answer.verdict), text::word(answer.verdict).to_owned());
    page.answer.headline = first.map_or_else(|| text::duration(answer), |first| text::summary(answer, first));
    page.answer.lines = first.map(text::explanation).unwrap_or_default();
    page.answer.lines.extend(text::about_nodes(answer).map(|summary| format!("Nodes: {summary}")));
    page.answer.lines.extend(caveats(&answer.skipped, &answer.assumptions));
    let agree = answer.seeds.iter().filter(|seed| seed.verdict == answer.verdict).count();
    let of_harmed = if answer.harmed.is_empty() { Tone::Plain } else { Tone::Bad };
    page.figures = vec![
        Figure::new(format!("{agree} of {}", answer.seeds.len()), "seeds agree", Tone::Plain),
        Figure::new(
            grouped(answer.harmed.len() as u64),
            if answer.harmed.len() == 1 { "workload harmed" } else { "workloads harmed" },
            of_harmed,
        ),
    ];
    if let Some(nodes) = answer.nodes.as_ref().filter(|nodes| !nodes.summary.is_empty()) {
        let cost = nodes.more_dollars_per_hour.map_or("unknown".to_owned(), super::nodes::signed);
        page.figures.push(Figure::new(cost, "cost per hour", Tone::Plain));
        let monthly = nodes.more_dollars_per_hour.filter(|more| *more != 0.0).map(|more| {
            let label = if more < 0.0 { "less per month" } else { "more per month" };
            Figure::new(super::nodes::rounded(more * crate::savings::HOURS_PER_MONTH), label, Tone::Plain)
        });
        page.figures.extend(monthly);
    }
    page.sections = sections(answer);
    let mut both: Vec<Lane> =
        picture::rows(answer).into_iter().map(|key| gauges(&page, answer, key, plan.start)).collect();
    // A Service often has the name and the ready pods of its workload.
    both.dedup_by(|one, other| {
        one.label == other.label
            && one.curves[0].points.iter().map(|it| it.1).eq(other.curves[0].points.iter().map(|it| it.1))
    });
    both.extend(failures(answer, plan.start));
    let is_change = |lane: &&Lane| lane.curves.is_empty() && lane.children.is_empty();
    let place = page.lanes.iter().take_while(is_change).count();
    page.lanes.splice(place..place, both);
    page.fold_quiet_time();
    Ok(page)
}

/// The lines below a verdict about what it rests on.
pub(crate) fn caveats(skipped: &[String], assumptions: &[String]) -> Vec<String> {
    let skipped = text::some(skipped, 2).into_iter().map(|file| format!("Skipped: {file}"));
    skipped.chain(assumed(assumptions)).collect()
}

pub(crate) fn list(title: &str, tone: Tone, texts: &[String]) -> Option<Section> {
    Section::list(title, texts.iter().map(|text| Line::new(tone, text.clone())).collect())
}

fn sections(answer: &Answer) -> Vec<Section> {
    let (judged, dips) = answer.judged_and_dips();
    let finding = |it: &Finding| Line::new(tone(it.class.verdict()), text::sentence(answer, it));
    let findings = Section::list("Findings", judged.iter().map(finding).collect());
    let of_nodes =
        text::cluster_lists(answer, MOST_LISTED).into_iter().map(|(title, lines)| list(title, Tone::Plain, &lines));
    let others = [
        judged.first().and_then(|first| Section::verbatim("Patch", &first.patch)),
        list("Skipped", Tone::Warn, &answer.skipped),
        list("Warnings", Tone::Warn, &answer.warnings),
        list("Assumed", Tone::Warn, &answer.assumptions),
        list("Unhealthy before the change", Tone::Warn, &answer.unhealthy_before),
        list("Effects", Tone::Plain, &answer.effects),
        list("Smaller dips", Tone::Plain, &dips.iter().map(|dip| text::summary(answer, dip)).collect::<Vec<_>>()),
        list("Time", Tone::Plain, &[text::duration(answer)]),
    ];
    let of_calls = super::calls::lists(answer, MOST_LISTED).map(|(title, lines)| list(title, Tone::Plain, &lines));
    [findings].into_iter().chain(of_calls).chain(of_nodes).chain(others).flatten().collect()
}

fn gauges(page: &Page, answer: &Answer, key: &Key, start: Time) -> Lane {
    let points = |run: &Course, of: &dyn Fn(&Level) -> u64| {
        let levels = run.gauges.get(key).into_iter().flat_map(|gauge| &gauge.levels);
        levels.map(|(at, level)| (Millis::between(start, *at), of(level) as f64)).collect()
    };
    let [without, with] = &answer.runs;
    let is_node = key.kind() == Kind::Node;
    let mut curves = vec![
        Curve::new(RUNS[1], if is_node { Tone::Warn } else { Tone::Good }, Stroke::Area, points(with, &|it| it.ready)),
        Curve::new(RUNS[0], Tone::Busy, Stroke::Line, points(without, &|it| it.ready)),
    ];
    let needed = points(with, &|level| picture::target(key.kind(), level));
    curves.extend((!is_node).then(|| Curve::new("needed", Tone::Plain, Stroke::Target, needed)));
    let note = if is_node { "pods to evict".to_owned() } else { format!("ready pods, {}", key.kind()) };
    Lane { label: path_name(key), note, item: page.find(&Reference::to(key)), curves, ..Lane::default() }
}

fn failures(answer: &Answer, start: Time) -> Option<Lane> {
    let [without, with] = answer.runs.each_ref().map(|run| {
        let point = |(second, failed)| (Millis::between(start, run.begin + Duration::from_secs(second)), failed as f64);
        (0..).zip(picture::failures(run).into_iter().chain([0])).map(point).collect()
    });
    let curves = vec![
        Curve::new(RUNS[1], Tone::Bad, Stroke::Area, with),
        Curve::new(RUNS[0], Tone::Busy, Stroke::Line, without),
    ];
    let label = format!("Failed {}requests per second", if answer.test_traffic { "test " } else { "" });
    (!answer.runs[1].requests.is_empty()).then(|| Lane { label, curves, ..Lane::default() })
}
