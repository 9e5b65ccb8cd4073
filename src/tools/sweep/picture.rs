//! `sweep.png` of a sweep without variations: the distributions of the figures.

use clustersim_analysis::metrics::{Metric, Source};
use clustersim_base::Order;
use clustersim_base::text::shorten;
use clustersim_base::words::{count, grouped};
use clustersim_canvas::{Canvas, HEADER, MARGIN, Swatch, WIDTH, palette};
use clustersim_report::picture::axis::round_up;

use super::statistics::ValueDistribution;
use super::summary::{Statistics, SweepSummary, seconds};

const TITLE: &str = "Results of many seeds";
/// The maximum number of figures in the picture. `summary.json` has all of them.
const MOST_FIGURES: usize = 12;
const LANE: f64 = 74.0;
/// The left edge of the lanes, and the width for numbers on their right.
const LABELS: f64 = 30.0;
const NUMBERS: f64 = 430.0;
const BINS: usize = 120;

/// The figures that are drawn: those that are not missing or zero in every run. The failed
/// requests come first.
fn shown(summary: &SweepSummary) -> Vec<usize> {
    let Some(first) = summary.variations.first() else { return Vec::new() };
    let is_requests = |figure: usize| first.figures[figure].of.metric == Metric::FailedRequests;
    // The sum for a Service says nothing new if there is only one cause.
    let is_sum_of_one = |figure: usize| {
        let of = &first.figures[figure].of;
        let same = first.figures.iter().filter(|other| other.of.metric == of.metric && other.of.subject == of.subject);
        is_requests(figure) && of.source == Source::All && same.count() == 2
    };
    let worth = |figure: usize| first.figures[figure].distribution.as_ref().is_some_and(|values| values.max() > 0);
    let mut shown = summary.telling_figures();
    shown.retain(|figure| worth(*figure) && !is_sum_of_one(*figure));
    shown.order_by_key(|figure| !is_requests(*figure));
    shown.truncate(MOST_FIGURES);
    shown
}

fn header(canvas: &mut Canvas, summary: &SweepSummary, legend: &[(Swatch, String)]) {
    canvas.text(MARGIN, 34.0, TITLE).size(25.0).bold().draw();
    let mut subtitle = format!("{}  ·  seeds {} to {}", summary.name, summary.first_seed, summary.last_seed);
    subtitle.push_str(&format!(
        "  ·  {} of {} passed",
        grouped(summary.held.held as u64),
        count(summary.held.runs, "run")
    ));
    canvas.text(MARGIN, 62.0, &subtitle).size(15.0).colour(palette::SUBTLE).draw();
    clustersim_report::picture::legend(canvas, legend);
}

/// `default/web, ready again: seconds after power loss of worker-3 (control plane)`.
fn caption(figure: &Statistics) -> String {
    let workload = figure.workload.as_ref().map_or_else(String::new, |workload| format!("{}, ", shorten(workload, 40)));
    let (metric, cause) = (figure.of.metric, shorten(&figure.fault, 60));
    match (&figure.of.source, metric) {
        (Source::All, Metric::FailedRequests) => format!("{workload}{} (clients)", metric.row().label),
        (Source::All, _) => format!("{workload}{} in the whole run, in {}", metric.row().label, figure.unit),
        (Source::Start, _) => format!("{workload}{} before the first response (clients)", metric.row().label),
        (Source::Unknown, _) => format!("{workload}{} with no fault or step behind them (clients)", metric.row().label),
        (_, Metric::FailedRequests) => format!("{workload}{} because of {cause} (clients)", metric.row().label),
        (_, metric) => {
            let from = if metric.is_since_fault() { "after" } else { "because of" };
            format!("{workload}{}: {} {from} {cause} (control plane)", metric.row().label, figure.unit)
        }
    }
}

/// Says that there are no figures, and which expectations failed nevertheless.
fn no_figures(canvas: &mut Canvas, summary: &SweepSummary) {
    const MOST_EXPECTATIONS: usize = 4;
    let text = "No workload was short of pods because of a fault, and no request failed.";
    canvas.text(WIDTH / 2.0, HEADER + 60.0, text).size(18.0).centre().draw();
    let expectations = summary.variations.iter().flat_map(|part| &part.expectations);
    let failed = expectations.filter(|expectation| expectation.held.held < expectation.held.runs);
    for (line, expectation) in failed.take(MOST_EXPECTATIONS).enumerate() {
        let held = &expectation.held;
        let text = format!(
            "failed in {} of {}: {}",
            grouped((held.runs - held.held) as u64),
            count(held.runs, "run"),
            shorten(&expectation.description, 120)
        );
        let y = HEADER + 92.0 + line as f64 * 24.0;
        canvas.text(WIDTH / 2.0, y, &text).size(15.0).colour(palette::FAULT).centre().draw();
    }
}

/// One panel per figure, with a histogram, the median with its interval, and the 95th percentile.
pub fn draw(summary: &SweepSummary) -> Canvas {
    let figures = shown(summary);
    let panel = 34.0 + LANE + 42.0;
    let mut canvas = Canvas::new(WIDTH, HEADER + (figures.len() as f64 * panel).max(180.0) + 10.0);
    let legend = [
        (Swatch::Fill(palette::BLUE.lighter(0.35)), "runs, by value".to_owned()),
        (Swatch::Line(palette::VERMILLION), "median".to_owned()),
        (Swatch::Fill(palette::ORANGE.lighter(0.55)), "95 % confidence interval of the median".to_owned()),
        (Swatch::Dashes(palette::TEXT), "p95".to_owned()),
    ];
    header(&mut canvas, summary, &legend);
    if figures.is_empty() {
        no_figures(&mut canvas, summary);
    }
    for (place, &figure) in figures.iter().enumerate() {
        let top = HEADER + place as f64 * panel;
        let figure = &summary.variations[0].figures[figure];
        let Some(values) = &figure.distribution else { continue };
        let scale = Scale::new(figure.of.metric, values.min(), values.max());
        canvas.text(MARGIN, top + 16.0, &caption(figure)).size(15.0).bold().draw();
        let from = top + 34.0;
        canvas.rect(scale.left, from, scale.right, from + LANE, palette::LANE);
        scale.grid(&mut canvas, from, from + LANE);
        draw_lane(&mut canvas, &scale, figure, values, from + 3.0, from + LANE - 3.0);
        scale.labels(&mut canvas, from + LANE);
    }
    canvas
}

fn draw_lane(
    canvas: &mut Canvas,
    scale: &Scale,
    figure: &Statistics,
    distribution: &ValueDistribution,
    top: f64,
    bottom: f64,
) {
    let middle = (top + bottom) / 2.0;
    let right = scale.right + 16.0;
    if let Some((low, high)) = distribution.median_interval() {
        canvas.rect(scale.x(low), top, scale.x(high).max(scale.x(low) + 1.0), bottom, palette::ORANGE.lighter(0.55));
    }
    let width = (scale.right - scale.left) / BINS as f64;
    let mut bins = [0usize; BINS];
    for &value in &distribution.values {
        bins[(((scale.x(value) - scale.left) / width) as usize).min(BINS - 1)] += 1;
    }
    let most = bins.iter().copied().max().unwrap_or(1).max(1) as f64;
    for (bin, &runs) in bins.iter().enumerate().filter(|(_, runs)| **runs > 0) {
        let left = scale.left + bin as f64 * width;
        // A single run stays visible beside a thousand.
        let height = ((bottom - top) * runs as f64 / most).max(2.0);
        canvas.rect(left + 0.5, bottom - height, left + width - 0.5, bottom, palette::BLUE.lighter(0.35));
    }
    let (median, p95) = (scale.x(distribution.median()), scale.x(distribution.percentile(95)));
    canvas.rect(median - 1.5, top, median + 1.5, bottom, palette::VERMILLION);
    canvas.dashes(&[(p95, top), (p95, bottom)], palette::TEXT, 1.5);
    let shown = |value: u64| figure.of.metric.unit().shown(value);
    let interval = distribution
        .median_interval()
        .map_or_else(String::new, |(low, high)| format!(" ({} to {})", shown(low), shown(high)));
    let first = format!("median {}{interval}", shown(distribution.median()));
    let p99 = shown(distribution.percentile(99));
    let second =
        format!("p95 {}  ·  p99 {p99}  ·  max {}", shown(distribution.percentile(95)), shown(distribution.max()));
    canvas.text(right, middle - 9.0, &first).size(13.0).draw();
    let end = right + canvas.text(right, middle + 9.0, &second).size(13.0).colour(palette::SUBTLE).draw();
    if figure.never > 0 {
        let text = format!("  ·  never in {}", count(figure.never, "run"));
        canvas.text(end, middle + 9.0, &text).size(13.0).colour(palette::VERMILLION).draw();
    }
}

/// A range of values between round numbers.
struct Scale {
    left: f64,
    right: f64,
    low: f64,
    step: f64,
    steps: usize,
}

impl Scale {
    fn new(metric: Metric, min: u64, max: u64) -> Scale {
        let (min, max) = (seconds(min), seconds(max));
        let spread = (max - min).max(max * 1e-3).max(1e-3);
        // There are no parts of requests.
        let step = round_up(spread / 8.0);
        let step = if metric.unit().is_count() { step.ceil() } else { step };
        let low = (min / step).floor() * step;
        let steps = ((max - low) / step).floor() as usize + 1;
        Scale { left: MARGIN + LABELS, right: WIDTH - MARGIN - NUMBERS, low, step, steps }
    }

    fn x(&self, micros: u64) -> f64 {
        self.at((seconds(micros) - self.low) / self.step)
    }

    fn at(&self, step: f64) -> f64 {
        self.left + (self.right - self.left) * (step / self.steps as f64).clamp(0.0, 1.0)
    }

    fn grid(&self, canvas: &mut Canvas, top: f64, bottom: f64) {
        for step in 0..=self.steps {
            let x = self.at(step as f64);
            canvas.rect(x - 0.5, top, x + 0.5, bottom, palette::GRID);
        }
    }

    fn labels(&self, canvas: &mut Canvas, y: f64) {
        canvas.rect(self.left, y, self.right, y + 1.0, palette::BORDER);
        for step in 0..=self.steps {
            let text = number(self.low + self.step * step as f64);
            canvas.text(self.at(step as f64), y + 16.0, &text).size(13.0).colour(palette::SUBTLE).centre().draw();
        }
    }
}

/// Up to three decimal places, without trailing zeros.
fn number(value: f64) -> String {
    let text = format!("{value:.3}");
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}
