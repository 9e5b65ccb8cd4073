//! `recovery.png`: desired, ready, available and serving replicas over time, and how the cluster
//! reacted to each fault.

use clustersim_base::text::shorten;
use clustersim_base::words::{count, grouped};
use clustersim_base::{Order, Time};
use clustersim_canvas::{Canvas, Colour, HEADER, MARGIN, Swatch, WIDTH, palette};
use clustersim_objects::Key;

use super::axis::{Panel, Stagger, clock, round_up};
use super::{header, marks, nothing};
use crate::Report;
use crate::model::{Replicas, spans_days};
use crate::recovery::Recovery;
use crate::times::DAY;

const TITLE: &str = "How the workloads recovered";
/// The number of workloads in the picture. `replicas.csv` has all.
const MOST_PANELS: usize = 4;
const LABELS: f64 = 80.0;
/// The number of faults whose reactions get labels: the gravest ones.
const MOST_REACTIONS: usize = 3;

pub fn draw(report: &Report) -> Canvas {
    let model = &report.model;
    let shown = shown(report);
    if shown.is_empty() {
        return nothing(report, TITLE, "No workload reported replicas.");
    }
    let data = match shown.len() {
        1 => 440.0,
        2 => 300.0,
        _ => 220.0,
    };
    let mut scratch = Canvas::new(WIDTH, 100.0);
    let mut top = HEADER + 28.0;
    let mut panels = Vec::new();
    for &workload in &shown {
        let mut panel = Panel {
            left: MARGIN + LABELS,
            top,
            right: WIDTH - MARGIN,
            bottom: top,
            start: report.window.start,
            end: report.window.end,
        };
        let marks = marks(report, &mut scratch, &panel, workload);
        panel.top += marks.height() + 8.0;
        panel.bottom = panel.top + data;
        top = panel.bottom + 60.0;
        panels.push((workload, panel, marks));
    }
    let mut canvas = Canvas::new(WIDTH, top + 14.0);
    let mut legend = vec![
        (Swatch::Dashes(palette::TEXT), "desired".to_string()),
        (Swatch::Line(palette::ORANGE), "ready".to_string()),
        (Swatch::Fill(palette::BLUE.lighter(0.65)), "available".to_string()),
        (
            Swatch::Hatch(palette::BACKGROUND, palette::VERMILLION.lighter(0.25)),
            "missing: desired but not available".to_string(),
        ),
    ];
    if shown.iter().any(|workload| !unnoticed_losses(report, *workload).is_empty()) {
        legend
            .push((Swatch::Fill(palette::UNNOTICED), "Ready but down: the control plane has not noticed".to_string()));
        legend.push((Swatch::Line(palette::GREEN), "really serving".to_string()));
    }
    header(&mut canvas, report, TITLE, &legend);
    let last = panels.len() - 1;
    let others = model.workloads.iter().filter(|workload| !workload.steps.is_empty()).count() - panels.len();
    for (index, (workload, panel, marks)) in panels.iter().enumerate() {
        let unnoticed = unnoticed_losses(report, *workload);
        let workload = &model.workloads[*workload];
        let top_of_marks = panel.top - marks.height() - 8.0;
        let mut caption =
            format!("{} {}, replicas", workload.key.kind(), shorten(&super::super::model::path_name(workload.key), 60));
        if index == 0 && others > 0 {
            caption.push_str(&format!(
                " (of {} workloads, those that lost most; replicas.csv has all)",
                grouped((panels.len() + others) as u64)
            ));
        }
        canvas.text(MARGIN, top_of_marks - 12.0, &caption).size(15.0).bold().draw();
        panel.ground(&mut canvas);
        marks::bands(report, panel, &mut canvas);
        let most =
            workload.steps.iter().map(|step| step.wanted.max(step.ready).max(step.available)).max().unwrap_or(0) as f64;
        let most = round_up((most * 1.08).max(1.0));
        panel.time_grid(&mut canvas);
        panel.value_axis(
            &mut canvas,
            most,
            |value| if value.fract() == 0.0 { grouped(value as u64) } else { String::new() },
        );
        replicas(&mut canvas, panel, &workload.steps, &unnoticed, most);
        if let (Some(gauge), false) = (model.serving(workload.key), unnoticed.is_empty()) {
            canvas.line(
                &panel.staircase(gauge.levels.iter().map(|(at, level)| (*at, level.ready)), most),
                palette::GREEN,
                3.0,
            );
        }
        if spans_days(model.record) {
            brief_losses(report, &mut canvas, panel, workload.key, most);
        }
        marks::strips(report, panel, &mut canvas);
        marks.draw(&mut canvas, panel.top - 6.0, panel.bottom);
        if index == last {
            panel.time_labels(&mut canvas);
        } else {
            canvas.rect(panel.left, panel.bottom, panel.right, panel.bottom + 1.0, palette::BORDER);
        }
    }
    canvas
}

/// The workloads with the greatest losses, or the largest ones if there were no losses.
fn shown(report: &Report) -> Vec<usize> {
    let model = &report.model;
    let mut lost = vec![0; model.workloads.len()];
    for row in report.losses() {
        if let Some(workload) = row.workload {
            lost[workload] += row.unavailable + row.lost as u128;
        }
    }
    for (workload, lost) in lost.iter_mut().enumerate() {
        for loss in unnoticed_losses(report, workload) {
            *lost += u128::from(loss.until.since(loss.from).nanos()) * u128::from(loss.ready - loss.serving);
        }
    }
    let size = |workload: usize| model.workloads[workload].steps.iter().map(|step| step.wanted).max().unwrap_or(0);
    let mut order: Vec<usize> =
        (0..model.workloads.len()).filter(|&workload| !model.workloads[workload].steps.is_empty()).collect();
    order.sort_by_cached_key(|&workload| (std::cmp::Reverse((lost[workload], size(workload))), workload));
    order.truncate(MOST_PANELS);
    order
}

/// A time in which fewer pods serve than the control plane counts as ready.
struct UnnoticedLoss {
    from: Time,
    until: Time,
    ready: u64,
    serving: u64,
}

fn unnoticed_losses(report: &Report, workload: usize) -> Vec<UnnoticedLoss> {
    let changes = report.model.replicas_over_time(workload);
    let ends = changes.iter().skip(1).map(|(step, _)| step.at).chain([report.model.end]);
    let mut found = Vec::new();
    for ((step, serving), until) in changes.iter().zip(ends) {
        if let Some(serving) = serving.filter(|serving| *serving < step.ready) {
            found.push(UnnoticedLoss { from: step.at, until, ready: step.ready, serving });
        }
    }
    found
}

fn replicas(canvas: &mut Canvas, panel: &Panel, steps: &[Replicas], unnoticed: &[UnnoticedLoss], most: f64) {
    let spans = || {
        steps.iter().enumerate().filter_map(|(index, step)| {
            let until = steps.get(index + 1).map_or(panel.end, |next| next.at);
            (step.at <= panel.end && until >= panel.start).then(|| (panel.x(step.at), panel.x(until), step))
        })
    };
    for (from, until, step) in spans() {
        let available = panel.y(step.available as f64, most);
        canvas.rect(from, available, until, panel.bottom, palette::BLUE.lighter(0.65));
        if step.shortfall() > 0 {
            // Even the shortest shortfall is visible.
            let until = until.max(from + 1.5);
            canvas.hatch(
                from,
                panel.y(step.wanted as f64, most),
                until,
                available,
                palette::BACKGROUND,
                palette::VERMILLION.lighter(0.25),
            );
        }
    }
    for loss in unnoticed {
        let [top, bottom] = [loss.ready, loss.serving].map(|pods| panel.y(pods as f64, most));
        canvas.rect(panel.x(loss.from), top, panel.x(loss.until), bottom, palette::UNNOTICED);
    }
    let line = |value: fn(&Replicas) -> u64| panel.staircase(steps.iter().map(|step| (step.at, value(step))), most);
    canvas.line(&line(|step| step.available), palette::BLUE, 2.0);
    canvas.line(&line(|step| step.ready), palette::ORANGE, 2.0);
    canvas.dashes(&line(|step| step.wanted), palette::TEXT, 1.5);
}

/// Draws each loss of serving pods that is too brief for the scale of the panel as a thin bar.
fn brief_losses(report: &Report, canvas: &mut Canvas, panel: &Panel, workload: &Key, most: f64) {
    const LEAST: f64 = 1.5;
    let Some(gauge) = report.model.serving(workload) else { return };
    let mut before = 0;
    for (from, until, level) in gauge.spans(report.model.end) {
        let left = panel.x(from);
        if level.ready < before.min(level.wanted) && report.window.contains(from) && panel.x(until) - left < LEAST {
            let [top, bottom] = [level.wanted, level.ready].map(|pods| panel.y(pods as f64, most));
            canvas.rect(left, top, left + LEAST, bottom, palette::GREEN);
        }
        before = level.ready;
    }
}

/// The labels above the panel of a workload: the faults and the reactions to them.
fn marks(report: &Report, canvas: &mut Canvas, panel: &Panel, workload: usize) -> Stagger {
    let model = &report.model;
    let mut marks: Vec<(Time, String, Colour)> = Vec::new();
    let rows: Vec<&Recovery> = report.recovery.iter().filter(|row| row.workload == Some(workload)).collect();
    // A fault and its time share a label.
    let faults = marks::shown_faults(report);
    // The reactions to a fault would share one pixel.
    let has_reactions = report.window.end.since(report.window.start).as_secs() <= DAY;
    // The labels of many faults and reactions would hide each other.
    let is_crowded = faults.len() > marks::MOST_NAMED_FAULTS;
    let mut gravest = rows.clone();
    gravest.order_by_key(|row| std::cmp::Reverse((row.down, row.unavailable)));
    gravest.truncate(if is_crowded { 1 } else { MOST_REACTIONS });
    for &(number, fault) in faults.iter().filter(|(_, fault)| fault.at <= model.end) {
        let own = Vec::from_iter(gravest.iter().filter(|row| row.fault() == Some(number)));
        let text = if is_crowded && own.is_empty() {
            (number + 1).to_string()
        } else {
            format!("{}  {}", shorten(&fault.description, 60), instant(report, fault.at))
        };
        marks.push((fault.at, text, palette::FAULT));
        for row in own.into_iter().filter(|_| has_reactions) {
            marks.extend(reactions(report, row).into_iter().map(|(at, text)| (at, text, palette::TEXT)));
        }
    }
    marks.extend(marks::steps(report));
    marks.order_by_key(|(at, _, colour)| (*at, *colour == palette::TEXT));
    let mut labels = Stagger::default();
    for (at, text, colour) in marks {
        labels.push(canvas, panel, at, &text, colour);
    }
    labels
}

/// The reactions to a fault, each with the time since the fault.
fn reactions(report: &Report, row: &Recovery) -> Vec<(Time, String)> {
    let pods = count(row.lost, "pod");
    let marks = [
        (row.detected, "detected".to_string()),
        (row.evicted, format!("{pods} evicted")),
        (row.replaced, "replaced".to_string()),
        (row.ready_again, "ready again".to_string()),
    ];
    let after = |at: Time| {
        let tenths = at.since(row.at).nanos() / 100_000_000;
        format!("+{}.{} s", tenths / 10, tenths % 10)
    };
    marks
        .into_iter()
        .filter_map(|(at, text)| at.map(|at| (at, format!("{text}  {}", after(at)))))
        .filter(|(at, _)| *at <= report.model.end)
        .collect()
}

fn instant(report: &Report, at: Time) -> String {
    let model = &report.model;
    let whole = model.end.since(model.start);
    let clock = clock(at.since(model.start), whole);
    if whole <= clustersim_base::Duration::from_secs(180) { format!("at {clock} s") } else { format!("at {clock}") }
}
