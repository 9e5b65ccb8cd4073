//! The faults and steps of the scenario in the pictures: labels above a panel, bands and lines in
//! it.

use std::cmp::Reverse;

use clustersim_base::text::shorten;
use clustersim_base::{Duration, Order, Time};
use clustersim_canvas::{Canvas, Colour, palette};
use clustersim_simulator::engine::record::FaultInfo;

use super::axis::{Panel, Stagger};
use crate::Report;
use crate::model::spans_days;
use crate::origin::Step;

/// Above this number, faults get only their numbers. `summary.json` has their descriptions.
pub(super) const MOST_NAMED_FAULTS: usize = 6;
/// The maximum number of steps in a picture. The replay of a trace can have a step for each pod.
const MOST_STEPS: usize = 8;
const LETTERS: usize = 60;
/// The height of the strip that shows how long a step took.
const STRIP: f64 = 6.0;

/// The labels above a panel.
pub fn labels(report: &Report, panel: &Panel, canvas: &mut Canvas) -> Stagger {
    let mut marks: Vec<(Time, String, Colour)> =
        faults(report).map(|(at, text)| (at, text, palette::FAULT)).chain(steps(report)).collect();
    marks.order_by_key(|(at, ..)| *at);
    let mut labels = Stagger::default();
    for (at, text, colour) in marks {
        labels.push(canvas, panel, at, &text, colour);
    }
    labels
}

/// The beginning and label of each fault.
pub fn faults(report: &Report) -> impl Iterator<Item = (Time, String)> {
    let shown = shown_faults(report);
    let named = shown.len() <= MOST_NAMED_FAULTS;
    let label = move |(number, fault): (usize, &FaultInfo)| {
        (fault.at, if named { shorten(&fault.description, LETTERS) } else { format!("{}", number + 1) })
    };
    shown.into_iter().filter(move |(_, fault)| fault.at <= report.model.end).map(label)
}

/// The faults in the pictures, with their positions: all, or in a long run the gravest ones in the
/// window. The marks of all would hide the data.
pub fn shown_faults<'r>(report: &Report<'r>) -> Vec<(usize, &'r FaultInfo)> {
    let model = &report.model;
    let mut all = Vec::from_iter(model.faults().iter().enumerate());
    if spans_days(model.record) {
        let mut damage = vec![(Duration::ZERO, 0, 0); all.len()];
        for row in report.recovery.iter().chain(&report.other_losses) {
            if let Some((down, requests, pods)) = row.fault().and_then(|fault| damage.get_mut(fault)) {
                *down += row.down;
                *requests += row.failed_requests();
                *pods += row.unavailable;
            }
        }
        all.retain(|(_, fault)| report.window.overlaps(fault.at, fault.end(model.end)));
        all.order_by_key(|(position, _)| Reverse(damage[*position]));
        all.truncate(MOST_NAMED_FAULTS);
        all.order_by_key(|(position, _)| *position);
    }
    all
}

/// The beginning, label and colour of each step. Steps that failed or had not ended say so, and
/// have the colour of faults.
pub fn steps(report: &Report) -> impl Iterator<Item = (Time, String, Colour)> {
    let label = |step: &Step| {
        let name = shorten(step.description, LETTERS);
        match (step.has_failed, step.ended) {
            (true, _) => (step.began, format!("{name} failed"), palette::FAULT),
            (false, None) => (step.began, format!("{name} had not finished"), palette::FAULT),
            (false, Some(_)) => (step.began, name, palette::STEP),
        }
    };
    shown_steps(report).map(label)
}

/// The steps in the pictures: all, or the first of those that did not end at once.
fn shown_steps<'m, 'r>(report: &'m Report<'r>) -> impl Iterator<Item = &'m Step<'r>> {
    let steps = &report.model.steps;
    let has_few = steps.len() <= MOST_STEPS;
    let inside = steps.iter().filter(|step| report.window.overlaps(step.began, step.ended.unwrap_or(Time::NEVER)));
    inside.filter(move |step| has_few || lasts(step)).take(MOST_STEPS)
}

fn lasts(step: &Step) -> bool {
    step.ended.is_none_or(|end| end.since(step.began) >= Duration::from_secs(1))
}

/// Shades the time of each fault over the height of a panel.
pub fn bands(report: &Report, panel: &Panel, canvas: &mut Canvas) {
    let spans = shown_faults(report).into_iter().map(|(_, fault)| (fault.at, fault.end(report.model.end)));
    let mut spans: Vec<(Time, Time)> = spans.filter(|&(from, until)| report.window.overlaps(from, until)).collect();
    spans.order();
    // Hundreds of faults can overlap. Each place is painted once.
    let mut painted = 0.0_f64;
    for (from, until) in spans {
        let left = panel.x(from);
        let right = panel.x(until).max(left + 1.0);
        canvas.rect(left.max(painted), panel.top, right, panel.bottom, palette::FAULT_BAND);
        painted = painted.max(right);
    }
}

/// Draws a line at the beginning of each fault and step, on top of the data, and [`strips`].
pub fn lines(report: &Report, panel: &Panel, canvas: &mut Canvas) {
    for (_, fault) in shown_faults(report).into_iter().filter(|(_, fault)| report.window.contains(fault.at)) {
        let x = panel.x(fault.at);
        canvas.line(&[(x, panel.top), (x, panel.bottom)], palette::FAULT, 1.5);
    }
    for step in shown_steps(report).filter(|step| report.window.contains(step.began)) {
        let x = panel.x(step.began);
        canvas.dashes(&[(x, panel.top), (x, panel.bottom)], colour(step), 1.5);
    }
    strips(report, panel, canvas);
}

fn colour(step: &Step) -> Colour {
    if step.ended.is_some() { palette::STEP } else { palette::FAULT }
}

/// Draws a strip at the top of the panel that shows how long a step took. It is hatched, and lasts
/// to the end, if the step had not ended.
pub fn strips(report: &Report, panel: &Panel, canvas: &mut Canvas) {
    // Steps at the same time have their strips below each other.
    let mut ends: Vec<Time> = Vec::new();
    for step in shown_steps(report).filter(|step| lasts(step)) {
        let (x, colour) = (panel.x(step.began), colour(step));
        let row = ends.iter().position(|&end| end <= step.began).unwrap_or(ends.len());
        let end = step.ended.unwrap_or(Time::NEVER);
        if row == ends.len() {
            ends.push(end)
        } else {
            ends[row] = end
        }
        let top = panel.top + row as f64 * (STRIP + 1.0);
        match step.ended {
            Some(end) => canvas.rect(x, top, panel.x(end).max(x + 1.0), top + STRIP, colour),
            None => canvas.hatch(x, top, panel.right, top + STRIP, palette::BACKGROUND, colour),
        }
    }
}
