//! `traffic.png`: the results, failures and latencies of requests per second. `clients.png`: the
//! same for the operations of etcd clients, with the changes of etcd's leader.

use clustersim_base::text::shorten;
use clustersim_base::words::grouped;
use clustersim_base::{Duration, Order, Time};
use clustersim_canvas::{Canvas, Colour, HEADER, MARGIN, Swatch, WIDTH, palette};
use clustersim_protocol::wire::fact::What;

use super::axis::{Panel, round_up};
use super::{header, marks, nothing};
use crate::model::{Bucket, Traffic, path_name, spans_days};
use crate::{Report, Window, buckets};

const TITLE: &str = "What clients saw";
/// The number of services in the picture: those with the most requests. `traffic.csv` has all.
const MOST_SERVICES: usize = 3;
const LABELS: f64 = 80.0;
const OK: Colour = palette::GREEN;

/// The name and colour of a result, and the number of requests in a bucket that had it.
type Outcome = (&'static str, Colour, fn(&Bucket) -> u32);

/// From the bottom of a bar to its top.
const OUTCOMES: [Outcome; 4] = [
    ("ok", OK, |bucket| bucket.ok),
    ("refused", palette::ORANGE, |bucket| bucket.refused),
    ("reset", palette::PURPLE, |bucket| bucket.reset),
    ("timed out", palette::VERMILLION, |bucket| bucket.timeout),
];

/// The results of operations on etcd. They use the fields that
/// [`crate::clients::Clients::buckets`] describes.
const CLIENT_OUTCOMES: [Outcome; 3] = [
    ("ok", OK, |bucket| bucket.ok),
    ("failed", palette::ORANGE, |bucket| bucket.refused),
    ("unknown", palette::VERMILLION, |bucket| bucket.timeout),
];

/// The requests in one panel.
struct Series<'b> {
    caption: String,
    buckets: &'b [Bucket],
}

/// The panels of a series, from top to bottom. Failures have their own scale: beside thousands of
/// answers, a few of them would be invisible.
struct Panels {
    outcomes: Panel,
    failures: Option<Panel>,
    latency: Panel,
}

pub fn draw(report: &Report) -> Canvas {
    let services = services(report);
    if services.is_empty() {
        return nothing(report, TITLE, "The scenario has no traffic.");
    }
    let all: Vec<Series> = services
        .iter()
        .map(|traffic| Series {
            caption: format!("Service {}, requests per second by outcome", shorten(&path_name(traffic.service), 60)),
            buckets: &traffic.buckets,
        })
        .collect();
    draw_series(report, &all, &OUTCOMES, &[])
}

pub fn draw_clients(report: &Report) -> Canvas {
    let facts = report.model.record.notable_entries();
    // The first leader of a run replaces no other.
    let leaders: Vec<Time> = facts
        .filter(|entry| matches!(entry.fact.what, What::BecameLeader { .. }))
        .map(|entry| entry.at)
        .skip(1)
        .collect();
    let caption = "Operations of etcd's clients per second, by outcome".to_owned();
    draw_series(report, &[Series { caption, buckets: &report.clients.buckets }], &CLIENT_OUTCOMES, &leaders)
}

fn draw_series(report: &Report, series: &[Series], kinds: &[Outcome], leaders: &[Time]) -> Canvas {
    let Window { start, end } = report.window;
    let parts =
        Vec::from_iter(series.iter().map(|it| buckets::within(it.buckets, start - Duration::from_nanos(1), end)));
    let series = series.iter().zip(&parts).map(|(it, buckets)| Series { caption: it.caption.clone(), buckets });
    let series = &series.collect::<Vec<_>>();
    let leaders = report.window.slice(leaders, |at| *at);
    let (outcomes_height, failures_height, latency_height) =
        if series.len() == 1 { (300.0, 150.0, 200.0) } else { (200.0, 100.0, 130.0) };
    let mut scratch = Canvas::new(WIDTH, 100.0);
    let base = Panel {
        left: MARGIN + LABELS,
        top: 0.0,
        right: WIDTH - MARGIN,
        bottom: 0.0,
        start: report.window.start,
        end: report.window.end,
    };
    let labels = marks::labels(report, &base, &mut scratch);
    let mut top = HEADER + 24.0 + labels.height();
    let mut panels = Vec::new();
    for Series { buckets, .. } in series {
        let below = |above: &Panel, height: f64| Panel {
            top: above.bottom + 48.0,
            bottom: above.bottom + 48.0 + height,
            ..base
        };
        let outcomes = Panel { top, bottom: top + outcomes_height, ..base };
        let has_failures = buckets.iter().any(|bucket| bucket.failed() > 0);
        let failures = has_failures.then(|| below(&outcomes, failures_height));
        let latency = below(failures.as_ref().unwrap_or(&outcomes), latency_height);
        top = latency.bottom + 64.0;
        panels.push(Panels { outcomes, failures, latency });
    }
    let mut canvas = Canvas::new(WIDTH, top);
    let mut legend: Vec<(Swatch, String)> =
        kinds.iter().map(|&(name, colour, _)| (Swatch::Fill(colour), name.to_string())).collect();
    legend.push((Swatch::Line(palette::BLUE), "half of the responses are faster (p50)".to_string()));
    legend.push((Swatch::Line(palette::TEXT), "99 % are faster (p99)".to_string()));
    if !leaders.is_empty() {
        legend.push((Swatch::Line(palette::PURPLE), "a new leader".to_string()));
    }
    header(&mut canvas, report, TITLE, &legend);
    for (index, (Series { caption, buckets }, panels)) in series.iter().zip(&panels).enumerate() {
        let Panels { outcomes, failures, latency } = panels;
        let room = if index == 0 { labels.height() } else { 0.0 };
        let is_even = !has_stretches(report, buckets);
        let bars = if is_even { bars_by_count(outcomes, buckets) } else { bars_by_time(outcomes, buckets) };
        draw_outcomes(report, &mut canvas, outcomes, kinds, bars);
        canvas.text(outcomes.left, outcomes.top - room - 14.0, caption).size(15.0).bold().draw();
        if let Some(panel) = failures {
            let bars = if is_even { bars_by_count(panel, buckets) } else { worst_seconds(panel, buckets) };
            draw_outcomes(report, &mut canvas, panel, &kinds[1..], bars);
            panel.caption(&mut canvas, &failures_caption(buckets));
        }
        draw_latency(report, &mut canvas, latency, buckets);
        for panel in [Some(outcomes), failures.as_ref(), Some(latency)].into_iter().flatten() {
            for &at in leaders {
                let x = panel.x(at);
                canvas.dashes(&[(x, panel.top), (x, panel.bottom)], palette::PURPLE, 1.5);
            }
        }
        if index == 0 {
            labels.draw(&mut canvas, outcomes.top - 6.0, outcomes.top);
        }
    }
    if let Some(last) = panels.last() {
        last.latency.time_labels(&mut canvas);
    }
    canvas
}

/// The services with the most requests.
fn services<'m, 'r>(report: &'m Report<'r>) -> Vec<&'m Traffic<'r>> {
    let mut services: Vec<&Traffic> = report.model.traffic.iter().collect();
    services.order_by_key(|traffic| {
        std::cmp::Reverse(traffic.buckets.iter().map(|bucket| u64::from(bucket.sent)).sum::<u64>())
    });
    services.truncate(MOST_SERVICES);
    services
}

/// Whether the buckets are not one for about each second.
fn has_stretches(report: &Report, buckets: &[Bucket]) -> bool {
    spans_days(report.model.record) || buckets.iter().any(|bucket| bucket.first_second() < bucket.at)
}

/// The equal times, at least 1.5 pixels wide and a second long, into which a panel is divided.
fn columns(panel: &Panel) -> impl Iterator<Item = (Time, Time)> {
    let Panel { start, end, .. } = *panel;
    let seconds = end.since(start).as_secs();
    let width = seconds.div_ceil(((panel.right - panel.left) / 1.5) as u64).max(1);
    let edge = move |column: u64| end.min(start + Duration::from_secs(column * width));
    (0..seconds.div_ceil(width)).map(move |column| (edge(column), edge(column + 1)))
}

/// For each column with failures, the second with the most. A mean over hours would hide them.
fn worst_seconds(panel: &Panel, all: &[Bucket]) -> Vec<Bar> {
    let worst = |(from, until)| buckets::within(all, from, until).into_iter().max_by_key(Bucket::failed);
    let failing = columns(panel).filter_map(worst).filter(|bucket| bucket.failed() > 0);
    failing.map(|second| (panel.x(second.from()), panel.x(second.at), 1.0, vec![second])).collect()
}

/// For each column, the highest latencies.
fn slowest_seconds(panel: &Panel, all: &[Bucket]) -> Vec<Bucket> {
    let slowest = |(from, at)| {
        let own = buckets::within(all, from, at);
        let p50 = own.iter().map(|bucket| bucket.p50).max()?;
        Some(Bucket { at, p50, p99: own.iter().map(|bucket| bucket.p99).max()?, ..Bucket::default() })
    };
    columns(panel).filter_map(slowest).collect()
}

/// A bar: its left and right edge, its duration in seconds, and its buckets.
type Bar = (f64, f64, f64, Vec<Bucket>);

/// One bar for each column.
fn bars_by_time(panel: &Panel, all: &[Bucket]) -> Vec<Bar> {
    let bar = |(from, until): (Time, Time)| {
        (panel.x(from), panel.x(until), until.since(from).as_secs_f64(), buckets::within(all, from, until))
    };
    columns(panel).map(bar).collect()
}

/// Groups buckets into bars that are at least 1.5 pixels wide.
fn bars_by_count(panel: &Panel, buckets: &[Bucket]) -> Vec<Bar> {
    let stride = buckets.len().div_ceil(((panel.right - panel.left) / 1.5) as usize).max(1);
    // The first bucket is as long as the second one.
    let width = match buckets {
        [first, second, ..] => second.at.since(first.at),
        _ => Duration::from_secs(1),
    };
    let first = buckets.first().map_or(panel.start, |bucket| bucket.at);
    let mut before = panel.start + first.since(panel.start).saturating_sub(width);
    let mut bars = Vec::new();
    for chunk in buckets.chunks(stride) {
        let at = chunk.last().expect("a chunk is not empty").at;
        if at > before {
            bars.push((panel.x(before), panel.x(at), at.since(before).as_secs_f64(), chunk.to_vec()));
        }
        before = before.max(at);
    }
    bars
}

/// `Those that failed, per second: 22 of 156,382`.
fn failures_caption(buckets: &[Bucket]) -> String {
    let sum = |of: fn(&Bucket) -> u32| buckets.iter().map(|bucket| u64::from(of(bucket))).sum::<u64>();
    let (sent, failed) = (sum(|bucket| bucket.sent), sum(Bucket::failed));
    format!("Only those that failed, per second ({} of {})", grouped(failed), grouped(sent))
}

/// Draws the requests per second as stacked bars, one colour for each result.
fn draw_outcomes(report: &Report, canvas: &mut Canvas, panel: &Panel, kinds: &[Outcome], bars: Vec<Bar>) {
    // Even a single request is visible.
    const LEAST: f64 = 2.5;
    let rate = |chunk: &[Bucket], seconds: f64, outcome: fn(&Bucket) -> u32| {
        chunk.iter().map(|bucket| f64::from(outcome(bucket))).sum::<f64>() / seconds
    };
    let all = |chunk: &[Bucket], seconds: f64| {
        kinds.iter().map(|&(_, _, outcome)| rate(chunk, seconds, outcome)).sum::<f64>()
    };
    let most = round_up(bars.iter().map(|(_, _, seconds, chunk)| all(chunk, *seconds)).fold(1.0, f64::max) * 1.08);
    panel.ground(canvas);
    marks::bands(report, panel, canvas);
    panel.time_grid(canvas);
    panel.value_axis(canvas, most, |value| if value.fract() == 0.0 { grouped(value as u64) } else { String::new() });
    for (left, right, seconds, chunk) in bars {
        let (mut height, mut foot) = (0.0, panel.bottom);
        for &(_, colour, outcome) in kinds {
            let rate = rate(&chunk, seconds, outcome);
            height += rate;
            if rate > 0.0 {
                let top = panel.y(height, most).min(foot - LEAST).max(panel.top);
                canvas.rect(left, top, right.max(left + LEAST), foot, colour);
                foot = top;
            }
        }
    }
    canvas.rect(panel.left, panel.bottom, panel.right, panel.bottom + 1.0, palette::BORDER);
    marks::lines(report, panel, canvas);
}

/// Draws latencies on a logarithmic scale. A request that waits for a connection takes a thousand
/// times as long as one that does not.
fn draw_latency(report: &Report, canvas: &mut Canvas, panel: &Panel, buckets: &[Bucket]) {
    let mut answered = Vec::from_iter(buckets.iter().copied().filter(|bucket| bucket.ok > 0 && bucket.p50.nanos() > 0));
    if has_stretches(report, buckets) {
        answered = slowest_seconds(panel, &answered);
    }
    panel.ground(canvas);
    marks::bands(report, panel, canvas);
    panel.time_grid(canvas);
    panel.caption(canvas, "Latency of the requests that were answered, ms (logarithmic)");
    let least = answered.iter().map(|bucket| bucket.p50.nanos()).min().unwrap_or(1_000_000);
    let most = answered.iter().map(|bucket| bucket.p99.nanos()).max().unwrap_or(1_000_000).max(least);
    // Powers of ten in nanoseconds.
    let (low, mut high) = (least.ilog10(), most.ilog10() + 1);
    if high < low + 2 {
        high = low + 2;
    }
    let decades = f64::from(high - low);
    let y = |nanos: u64| {
        panel.y(clustersim_base::maths::ln(nanos as f64) / std::f64::consts::LN_10 - f64::from(low), decades)
    };
    for decade in low..=high {
        let height = panel.y(f64::from(decade - low), decades);
        canvas.rect(panel.left, height - 0.5, panel.right, height + 0.5, palette::GRID);
        let label =
            if decade >= 6 { grouped(10u64.pow(decade - 6)) } else { format!("0.{:0>1$}", 1, 6 - decade as usize) };
        canvas.text(panel.left - 10.0, height, &label).size(13.0).colour(palette::SUBTLE).right().draw();
    }
    for (latency, colour) in [(0, palette::TEXT), (1, palette::BLUE)] {
        let points: Vec<(f64, f64)> = answered
            .iter()
            .map(|bucket| (panel.x(bucket.at), y(if latency == 0 { bucket.p99 } else { bucket.p50 }.nanos())))
            .collect();
        if points.len() > 1 {
            canvas.line(&points, colour, if latency == 0 { 1.5 } else { 2.0 });
        }
    }
    canvas.rect(panel.left, panel.bottom, panel.right, panel.bottom + 1.0, palette::BORDER);
    marks::lines(report, panel, canvas);
}
