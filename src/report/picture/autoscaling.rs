//! `autoscaling.png`: each metric of a HorizontalPodAutoscaler against its target, and the number
//! of pods that it has asked for.

use clustersim_base::text::shorten;
use clustersim_base::{SortedMap, Time};
use clustersim_canvas::{Canvas, HEADER, MARGIN, Swatch, WIDTH, palette};
use clustersim_objects::{Key, Quantity};
use clustersim_protocol::wire::fact::{Subject, What};

use super::axis::{Panel, round_up};
use super::{header, marks};
use crate::Report;
use crate::model::path_name;

/// The number of metrics in the picture. `autoscaling.csv` has all.
const MOST_METRICS: usize = 4;
const METRIC_HEIGHT: f64 = 220.0;
const PODS_HEIGHT: f64 = 130.0;

/// The values of a metric from a time on, in thousandths. `None` while it has none.
struct Reading {
    at: Time,
    current: Option<u64>,
    target: Option<u64>,
    wanted: u64,
}

#[derive(Default)]
struct Curve {
    is_percentage: bool,
    readings: Vec<Reading>,
}

pub fn applies(report: &Report) -> bool {
    report.model.record.notable_entries().any(|entry| matches!(entry.fact.what, What::Autoscaled { .. }))
}

/// Facts have the values as the status of the autoscaler does: `57%`, `200m` or `100Mi`.
fn thousandths(value: &str) -> Option<u64> {
    u64::try_from(Quantity::parse(value.trim_end_matches('%'))?.milli_value()).ok()
}

fn curves<'r>(report: &Report<'r>) -> SortedMap<(&'r Key, &'r str), Curve> {
    let mut all: SortedMap<_, Curve> = SortedMap::new();
    for entry in report.model.record.notable_entries() {
        if let (Subject::Object(key), What::Autoscaled { metric, current, target, wanted, .. }) =
            (&entry.fact.subject, &entry.fact.what)
        {
            let curve = all.entry((key, metric.as_str())).or_default();
            curve.is_percentage = target.ends_with('%');
            let [current, target] = [current, target].map(|value| thousandths(value));
            curve.readings.push(Reading { at: entry.at, current, target, wanted: *wanted });
        }
    }
    all
}

pub fn draw(report: &Report) -> Canvas {
    let curves = curves(report);
    let base = Panel {
        left: MARGIN + 80.0,
        top: 0.0,
        right: WIDTH - MARGIN,
        bottom: 0.0,
        start: report.window.start,
        end: report.window.end,
    };
    let labels = marks::labels(report, &base, &mut Canvas::new(WIDTH, 100.0));
    let first_top = HEADER + 30.0 + labels.height();
    let each = METRIC_HEIGHT + PODS_HEIGHT + 130.0;
    let mut canvas = Canvas::new(WIDTH, first_top + each * curves.len().min(MOST_METRICS) as f64);
    let legend = [
        (Swatch::Line(palette::BLUE), "metric".to_owned()),
        (Swatch::Dashes(palette::TEXT), "target".to_owned()),
        (Swatch::Line(palette::GREEN), "pods that the autoscaler asks for".to_owned()),
    ];
    header(&mut canvas, report, "What the autoscalers saw", &legend);
    for (position, ((key, metric), curve)) in curves.iter().take(MOST_METRICS).enumerate() {
        let top = first_top + each * position as f64;
        let of_metric = Panel { top, bottom: top + METRIC_HEIGHT, ..base };
        let of_pods = Panel { top: of_metric.bottom + 44.0, bottom: of_metric.bottom + 44.0 + PODS_HEIGHT, ..base };
        let unit = if curve.is_percentage { ", % of the requests" } else { "" };
        let caption =
            format!("HorizontalPodAutoscaler {}: {}{unit}", shorten(&path_name(key), 60), shorten(metric, 60));
        let room = if position == 0 { labels.height() } else { 0.0 };
        canvas.text(base.left, top - room - 16.0, &caption).size(15.0).bold().draw();
        draw_metric(report, &mut canvas, &of_metric, &curve.readings);
        draw_pods(report, &mut canvas, &of_pods, &curve.readings);
    }
    labels.draw(&mut canvas, first_top - 6.0, first_top);
    canvas
}

fn background(report: &Report, canvas: &mut Canvas, panel: &Panel) {
    panel.ground(canvas);
    marks::bands(report, panel, canvas);
    panel.time_grid(canvas);
}

fn draw_metric(report: &Report, canvas: &mut Canvas, panel: &Panel, readings: &[Reading]) {
    background(report, canvas, panel);
    let highest = readings.iter().filter_map(|reading| reading.current.max(reading.target)).max().unwrap_or(0);
    let most = round_up(highest.max(1) as f64 * 1.08);
    panel.value_axis(canvas, most, |value| ((value / 1000.0) as f32).to_string());
    let targets = readings.iter().filter_map(|reading| Some((reading.at, reading.target?)));
    canvas.dashes(&panel.staircase(targets, most), palette::TEXT, 1.5);
    // The line has a gap while the metric has no value.
    for known in readings.split_inclusive(|reading| reading.current.is_none()) {
        let until = known.last().filter(|last| last.current.is_none()).map_or(panel.right, |last| panel.x(last.at));
        let mut line = panel.staircase(known.iter().filter_map(|it| Some((it.at, it.current?))), most);
        if let Some(last) = line.last_mut() {
            last.0 = until;
            canvas.line(&line, palette::BLUE, 2.0);
        }
    }
    marks::lines(report, panel, canvas);
}

fn draw_pods(report: &Report, canvas: &mut Canvas, panel: &Panel, readings: &[Reading]) {
    background(report, canvas, panel);
    panel.caption(canvas, "Desired pods");
    let most = round_up(readings.iter().map(|reading| reading.wanted).fold(1, u64::max) as f64 * 1.08);
    panel.value_axis(canvas, most, |value| if value.fract() == 0.0 { value.to_string() } else { String::new() });
    canvas.line(
        &panel.staircase(readings.iter().map(|reading| (reading.at, reading.wanted)), most),
        palette::GREEN,
        2.5,
    );
    marks::lines(report, panel, canvas);
    panel.time_labels(canvas);
}
