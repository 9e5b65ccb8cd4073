//! `validation.png`: available replicas in predicted and measured runs, and the measured times of
//! each milestone relative to the predicted median.

use clustersim_base::Time;
use clustersim_base::ranks::{median, percentile};
use clustersim_base::text::shorten;
use clustersim_base::words::count;
use clustersim_canvas::{Canvas, Colour, HEADER, MARGIN, Swatch, WIDTH, palette};
use clustersim_report::picture::axis::{Panel, round_up};

use super::table::amount;
use super::{MilestoneResults, Validation};
use crate::two_samples::Ruling;

const PREDICTED: Colour = palette::BLUE;
const MEASURED: Colour = palette::VERMILLION;
/// The most lines of each kind. More would hide each other.
pub(super) const MOST_LINES: usize = 40;
const TIMELINE: f64 = 300.0;
const LANE: f64 = 44.0;
/// The width for names on the left and for figures on the right.
const NAMES: f64 = 520.0;
const FIGURES: f64 = 330.0;
/// The number of tolerances shown on each side.
const REACH: f64 = 3.0;

pub fn draw(validation: &Validation) -> Canvas {
    let rows = validation.rows.len() as f64;
    let lanes_top = HEADER + 40.0 + TIMELINE + 90.0;
    let mut canvas = Canvas::new(WIDTH, lanes_top + rows * LANE + 60.0);
    header(&mut canvas, validation);
    timelines(&mut canvas, validation);
    lanes(&mut canvas, validation, lanes_top);
    canvas
}

fn header(canvas: &mut Canvas, validation: &Validation) {
    canvas.text(MARGIN, 34.0, "Predicted and measured").size(25.0).bold().draw();
    let confirmed = validation.count(Ruling::Confirmed);
    let subtitle = format!(
        "{}  ·  runtime {}  ·  {} predicted, {} measured  ·  {confirmed} of {} confirmed",
        validation.scenario,
        validation.runtime,
        count(validation.seeds, "run"),
        count(validation.repeats, "run"),
        count(validation.rows.len(), "milestone"),
    );
    canvas.text(MARGIN, 62.0, &subtitle).size(15.0).colour(palette::SUBTLE).draw();
    let legend = [
        (Swatch::Line(PREDICTED), "predicted"),
        (Swatch::Line(MEASURED), "measured"),
        (Swatch::Fill(palette::GREEN.lighter(0.8)), "within the tolerance d of the predicted median"),
    ];
    clustersim_report::picture::legend(canvas, &legend.map(|(swatch, label)| (swatch, label.to_owned())));
}

/// The available replicas of all workloads together, one line per run.
fn timelines(canvas: &mut Canvas, validation: &Validation) {
    let top = HEADER + 40.0;
    let end = Time::ZERO + validation.length;
    let panel =
        Panel { left: MARGIN + 60.0, top, right: WIDTH - MARGIN, bottom: top + TIMELINE, start: Time::ZERO, end };
    let title = if validation.cluster.is_some() { "Ready pods" } else { "Available replicas" };
    canvas.text(MARGIN, top - 16.0, title).size(15.0).bold().draw();
    panel.ground(canvas);
    let all = || validation.timelines.0.iter().chain(&validation.timelines.1);
    let most = round_up(all().flatten().map(|(_, available)| *available).max().unwrap_or(1).max(1) as f64);
    panel.time_grid(canvas);
    for (lines, colour) in [(&validation.timelines.0, PREDICTED.lighter(0.6)), (&validation.timelines.1, MEASURED)] {
        for line in lines.iter().take(MOST_LINES) {
            let mut points = vec![(panel.x(Time::ZERO), panel.y(0.0, most))];
            for (at, available) in line {
                let x = panel.x(*at);
                points.push((x, points[points.len() - 1].1));
                points.push((x, panel.y(*available as f64, most)));
            }
            points.push((panel.x(end), points[points.len() - 1].1));
            canvas.line(&points, colour, 1.2);
        }
    }
    panel.value_axis(canvas, most, |value| format!("{value:.0}"));
    panel.time_labels(canvas);
}

fn lanes(canvas: &mut Canvas, validation: &Validation, top: f64) {
    let (left, right) = (MARGIN + NAMES, WIDTH - MARGIN - FIGURES);
    let x = |tolerances: f64| left + (right - left) * ((tolerances + REACH) / (2.0 * REACH)).clamp(0.0, 1.0);
    canvas
        .text(MARGIN, top - 24.0, "Phases: difference to the predicted median, in tolerances")
        .size(15.0)
        .bold()
        .draw();
    let bottom = top + validation.rows.len() as f64 * LANE;
    for number in 0..validation.rows.len() {
        let from = top + number as f64 * LANE;
        if number % 2 == 0 {
            canvas.rect(MARGIN, from, WIDTH - MARGIN, from + LANE, palette::LANE);
        }
    }
    canvas.rect(x(-1.0), top, x(1.0), bottom, palette::GREEN.lighter(0.8));
    for step in -3..=3 {
        let at = x(f64::from(step));
        canvas.rect(at - 0.5, top, at + 0.5, bottom, palette::GRID);
        let text = if step == 0 { "0".to_owned() } else { format!("{step:+} d") };
        canvas.text(at, bottom + 16.0, &text).size(13.0).colour(palette::SUBTLE).centre().draw();
    }
    for (number, row) in validation.rows.iter().enumerate() {
        lane(canvas, row, top + number as f64 * LANE, &x, right + 16.0);
    }
}

fn lane(canvas: &mut Canvas, row: &MilestoneResults, top: f64, x: &impl Fn(f64) -> f64, figures: f64) {
    let middle = top + LANE / 2.0;
    canvas.text(MARGIN + 8.0, middle, &shorten(&row.milestone.name, 66)).size(14.0).draw();
    let centre = median(&row.predicted) as f64;
    let place = |value: u64| x((value as f64 - centre) / row.comparison.tolerance.max(1) as f64);
    for (values, colour, y) in [(&row.predicted, PREDICTED, middle - 9.0), (&row.measured, MEASURED, middle + 9.0)] {
        if values.is_empty() {
            continue;
        }
        let of = |hundredths: usize| place(percentile(values, hundredths));
        canvas.rect(of(5), y - 0.75, of(95).max(of(5) + 1.0), y + 0.75, colour);
        canvas.rect(of(25), y - 5.0, of(75).max(of(25) + 1.0), y + 5.0, colour.lighter(0.45));
        let at = place(median(values));
        canvas.rect(at - 1.5, y - 7.0, at + 1.5, y + 7.0, colour);
    }
    let shown = |values: &[u64]| amount(row.milestone.unit, values);
    let colour = match row.comparison.verdict {
        Ruling::Confirmed => palette::GREEN,
        Ruling::Inconclusive | Ruling::NotMeasurable | Ruling::WithinChance => palette::SUBTLE,
        Ruling::Refuted => palette::FAULT,
    };
    let text = format!("{} and {}", shown(&row.predicted), shown(&row.measured));
    canvas.text(figures, middle - 9.0, &text).size(13.0).draw();
    canvas.text(figures, middle + 9.0, row.comparison.verdict.name()).size(13.0).colour(colour).bold().draw();
}
