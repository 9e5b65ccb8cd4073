//! `compare.png`: ready replicas and failed requests of both runs over time, with the faults and
//! steps of each run and the first difference.

use clustersim_analysis::model::{Bucket, Replicas, path_name};
use clustersim_base::text::shorten;
use clustersim_base::words::grouped;
use clustersim_base::{Duration, Order, Time};
use clustersim_canvas::{Canvas, Colour, HEADER, MARGIN, Swatch, WIDTH, palette};
use clustersim_report::Report;
use clustersim_report::picture::axis::{Panel, Stagger, round_up};
use clustersim_report::picture::marks;

use super::RunComparison;

/// The maximum number of workloads in the picture: those with the largest differences.
const MOST_PANELS: usize = 4;
/// The height of the panel of failed requests.
const FAILURES: f64 = 150.0;
const LABELS: f64 = 80.0;
const A: Colour = palette::BLUE;
const B: Colour = palette::ORANGE;

/// The replica counts of a workload in both runs.
struct Pair<'r> {
    name: String,
    a: &'r [Replicas],
    b: &'r [Replicas],
}

pub fn draw(comparison: &RunComparison, a: &Report, b: &Report) -> Canvas {
    let pairs = pairs(a, b);
    let (shown, others) = pairs.split_at(pairs.len().min(MOST_PANELS));
    let height = match shown.len() {
        0 => 120.0,
        1 => 440.0,
        2 => 300.0,
        _ => 220.0,
    };
    let length = |report: &Report| report.model.end.since(report.model.start);
    let end = Time::ZERO + length(a).max(length(b));
    let mut panel =
        Panel { left: MARGIN + LABELS, top: HEADER + 28.0, right: WIDTH - MARGIN, bottom: 0.0, start: Time::ZERO, end };
    let marks = marks_of(comparison, a, b, &panel);
    let top_of_marks = panel.top;
    panel.top += marks.height() + 8.0;
    let failures = failures(a, b);
    let room = if failures.is_some() { FAILURES + 60.0 } else { 0.0 };
    let total = panel.top + shown.len() as f64 * (height + 60.0) + room + 14.0;
    let mut canvas = Canvas::new(WIDTH, total.max(320.0));
    header(&mut canvas, comparison);
    if shown.is_empty() {
        canvas
            .text(WIDTH / 2.0, HEADER + 90.0, "No workload reported replicas.")
            .size(18.0)
            .colour(palette::SUBTLE)
            .centre()
            .draw();
        return canvas;
    }
    let foot = panel.top + (shown.len() - 1) as f64 * (height + 60.0) + height;
    for (index, pair) in shown.iter().enumerate() {
        panel.bottom = panel.top + height;
        let mut caption = format!("{}, ready replicas (control plane)", shorten(&pair.name, 60));
        if index == 0 && !others.is_empty() {
            caption.push_str(&format!(" (of {} workloads, those that differ most)", grouped(pairs.len() as u64)));
        }
        panel.ground(&mut canvas);
        let most = pair.a.iter().chain(pair.b).map(|step| step.wanted.max(step.ready)).max().unwrap_or(0) as f64;
        let most = round_up((most * 1.08).max(1.0));
        panel.time_grid(&mut canvas);
        panel.value_axis(
            &mut canvas,
            most,
            |value| if value.fract() == 0.0 { grouped(value as u64) } else { String::new() },
        );
        // Above the marks, whose lines go down to the last panel.
        let above = if index == 0 { top_of_marks } else { panel.top };
        canvas.text(panel.left, above - 14.0, &caption).size(15.0).bold().draw();
        let points = |steps: &[Replicas], report: &Report, value: fn(&Replicas) -> u64| {
            line(&panel, steps, report.model.start, length(report), value, most)
        };
        canvas.dashes(&points(pair.a, a, |step| step.wanted), palette::TEXT, 1.5);
        canvas.line(&points(pair.a, a, |step| step.ready), A, 4.5);
        // B is thinner and on top, so that both lines can be seen where they are the same.
        canvas.line(&points(pair.b, b, |step| step.ready), B, 2.0);
        if index + 1 == shown.len() && failures.is_none() {
            panel.time_labels(&mut canvas);
        }
        if index == 0 {
            marks.draw(&mut canvas, top_of_marks + marks.height(), foot);
        }
        panel.top = panel.bottom + 60.0;
    }
    if let Some(failures) = &failures {
        panel.bottom = panel.top + FAILURES;
        draw_failures(&mut canvas, &panel, failures, [a, b]);
        panel.time_labels(&mut canvas);
    }
    canvas
}

/// The requests to a Service in both runs.
struct Failures<'r> {
    service: String,
    buckets: [&'r [Bucket]; 2],
}

/// The Service with the most failed requests in both runs. `None` if no request failed.
fn failures<'r>(a: &'r Report, b: &'r Report) -> Option<Failures<'r>> {
    let of = |report: &'r Report, service: &str| -> &'r [Bucket] {
        let mut traffic = report.model.traffic.iter();
        traffic.find(|traffic| path_name(traffic.service) == service).map_or(&[], |traffic| &traffic.buckets)
    };
    let services = a.model.traffic.iter().chain(&b.model.traffic).map(|traffic| path_name(traffic.service));
    let all = services.map(|service| Failures { buckets: [of(a, &service), of(b, &service)], service });
    let failed = |failures: &Failures| -> u64 {
        failures.buckets.iter().copied().flatten().map(|bucket| u64::from(bucket.failed())).sum()
    };
    all.filter(|failures| failed(failures) > 0).max_by_key(failed)
}

/// Draws the failed requests per second: those of A above a line in the middle, those of B below
/// it.
fn draw_failures(canvas: &mut Canvas, panel: &Panel, failures: &Failures, reports: [&Report; 2]) {
    // Even a single request is visible.
    const LEAST: f64 = 2.5;
    panel.ground(canvas);
    panel.time_grid(canvas);
    let caption = format!("{}, failed requests per second (clients): A above, B below", shorten(&failures.service, 60));
    canvas.text(panel.left, panel.top - 14.0, &caption).size(15.0).bold().draw();
    let most = failures.buckets.iter().copied().flatten().map(Bucket::failed).max().unwrap_or(1);
    let middle = (panel.top + panel.bottom) / 2.0;
    let half = middle - panel.top - 4.0;
    for (side, colour) in [A, B].into_iter().enumerate() {
        let start = reports[side].model.start;
        for bucket in failures.buckets[side].iter().filter(|bucket| bucket.failed() > 0) {
            let at = bucket.at.since(start);
            let left = panel.x(Time::ZERO + at.saturating_sub(Duration::from_secs(1)));
            let right = panel.x(Time::ZERO + at).max(left + LEAST);
            let height = (half * f64::from(bucket.failed()) / f64::from(most)).max(LEAST);
            let (top, bottom) = if side == 0 { (middle - height, middle) } else { (middle, middle + height) };
            canvas.rect(left, top, right, bottom, colour);
        }
    }
    canvas.rect(panel.left, middle - 0.5, panel.right, middle + 0.5, palette::BORDER);
    for y in [panel.top + 4.0, panel.bottom - 4.0] {
        canvas.text(panel.left - 10.0, y, &grouped(u64::from(most))).size(13.0).colour(palette::SUBTLE).right().draw();
    }
    canvas.text(panel.left - 10.0, middle, "0").size(13.0).colour(palette::SUBTLE).right().draw();
}

fn header(canvas: &mut Canvas, comparison: &RunComparison) {
    canvas.text(MARGIN, 34.0, "Two runs compared").size(25.0).bold().draw();
    let [a, b] = [comparison.a, comparison.b].map(|run| &run.record.scenario);
    let name = if a.name == b.name { a.name.to_string() } else { format!("{} and {}", a.name, b.name) };
    let result = if comparison.equal() { "the outcomes are the same, event by event" } else { "the outcomes differ" };
    canvas
        .text(MARGIN, 62.0, &format!("{}  ·  {result}", shorten(&name, 100)))
        .size(15.0)
        .colour(palette::SUBTLE)
        .draw();
    let legend = [
        (Swatch::Line(A), format!("A: {}", shorten(&comparison.labels[0], 70))),
        (Swatch::Line(B), format!("B: {}", shorten(&comparison.labels[1], 70))),
        (Swatch::Dashes(palette::TEXT), "desired in A".to_owned()),
    ];
    clustersim_report::picture::legend(canvas, &legend);
}

/// The faults and steps of a run: time since the start, description, colour.
fn events(report: &Report) -> Vec<(Time, String, Colour)> {
    let since = |at: Time| Time::ZERO + at.since(report.model.start);
    let faults = report.model.faults().iter().map(|fault| (since(fault.at), shorten(&fault.description, 60)));
    let steps = marks::steps(report).map(|(at, text, colour)| (since(at), text, colour));
    faults.map(|(at, text)| (at, text, palette::FAULT)).chain(steps).collect()
}

/// Whether both runs have the same event. Steps don't begin at exactly the same time.
fn is_same(a: &(Time, String, Colour), b: &(Time, String, Colour)) -> bool {
    a.1 == b.1 && a.0.max(b.0).since(a.0.min(b.0)) < Duration::from_secs(1)
}

/// The faults and steps of both runs and the first difference, in order of time.
fn marks_of(comparison: &RunComparison, a: &Report, b: &Report, panel: &Panel) -> Stagger {
    let (of_a, of_b) = (events(a), events(b));
    let mut marks: Vec<(Time, String, Colour)> = Vec::new();
    for event in &of_a {
        let (at, text, _) = event;
        marks.push(if of_b.iter().any(|other| is_same(event, other)) {
            event.clone()
        } else {
            (*at, format!("A: {text}"), A)
        });
    }
    let only_b = of_b.iter().filter(|event| !of_a.iter().any(|other| is_same(event, other)));
    marks.extend(only_b.map(|(at, text, _)| (*at, format!("B: {text}"), B)));
    if let Some(difference) = &comparison.difference {
        let at = Time::ZERO + Duration::from_secs(difference.second);
        marks.push((at, format!("first difference, second {}", difference.second), palette::TEXT));
    }
    marks.retain(|(at, _, _)| *at <= panel.end);
    marks.order_by_key(|(at, _, _)| *at);
    let mut scratch = Canvas::new(WIDTH, 100.0);
    let mut labels = Stagger::default();
    for (at, text, colour) in marks {
        labels.push(&mut scratch, panel, at, &text, colour);
    }
    labels
}

/// The workloads of both runs, those with the largest differences first.
fn pairs<'r>(a: &'r Report, b: &'r Report) -> Vec<Pair<'r>> {
    let mut pairs: Vec<Pair> = Vec::new();
    for workload in &a.model.workloads {
        let other = b.model.workloads.iter().find(|other| other.key == workload.key);
        pairs.push(Pair {
            name: path_name(workload.key),
            a: &workload.steps,
            b: other.map_or(&[], |other| &other.steps),
        });
    }
    for workload in
        b.model.workloads.iter().filter(|workload| a.model.workloads.iter().all(|other| other.key != workload.key))
    {
        pairs.push(Pair { name: path_name(workload.key), a: &[], b: &workload.steps });
    }
    pairs.retain(|pair| !pair.a.is_empty() || !pair.b.is_empty());
    let lost = |steps: &[Replicas]| -> u128 {
        let lasting =
            steps.windows(2).map(|two| u128::from(two[1].at.since(two[0].at).nanos()) * u128::from(two[0].shortfall()));
        lasting.sum()
    };
    // The sort is stable: equal workloads stay in the order of their names.
    pairs.order_by_key(|pair| std::cmp::Reverse(lost(pair.a).abs_diff(lost(pair.b))));
    pairs
}

/// A step function from the first count to the end of the run.
fn line(
    panel: &Panel,
    steps: &[Replicas],
    start: Time,
    length: Duration,
    value: fn(&Replicas) -> u64,
    most: f64,
) -> Vec<(f64, f64)> {
    let mut points: Vec<(f64, f64)> = Vec::new();
    for (index, step) in steps.iter().enumerate() {
        let until = steps.get(index + 1).map_or(Time::ZERO + length, |next| Time::ZERO + next.at.since(start));
        let (from, until, y) =
            (panel.x(Time::ZERO + step.at.since(start)), panel.x(until), panel.y(value(step) as f64, most));
        match points.last_mut() {
            Some(last) if last.1 == y => last.0 = until,
            _ => points.extend([(from, y), (until, y)]),
        }
    }
    points
}
