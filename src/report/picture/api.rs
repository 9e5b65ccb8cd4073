//! `api.png`: the latency, seats, cores and memory of each API server.

use clustersim_canvas::{Canvas, Colour, HEADER, MARGIN, Swatch, WIDTH, palette};
use clustersim_protocol::wire::load::ApiSample;

use super::axis::{Panel, round_up};
use super::etcd::{ground, milliseconds, stroke};
use super::{header, marks};
use crate::Report;

const HEIGHT: f64 = 110.0;
const GAP: f64 = 50.0;
const LABELS: f64 = 60.0;
const COLOURS: [Colour; 3] = [palette::BLUE, palette::ORANGE, palette::PURPLE];

/// The caption of a panel, and the value that it shows.
type Curve = (&'static str, fn(&ApiSample) -> Option<f64>);

const CURVES: [Curve; 7] = [
    ("Writes and gets, 99th percentile, ms", |it| Some(it.latency_p99?.as_secs_f64() * 1e3)),
    ("Lists, 99th percentile, ms", |it| Some(it.list_latency_p99?.as_secs_f64() * 1e3)),
    ("Seats in use", |it| Some(it.seats.into())),
    ("Requests that wait for seats", |it| Some(it.queued.into())),
    ("Refused requests, % of all", |it| Some(100.0 * it.refused as f64 / (it.refused + it.answered).max(1) as f64)),
    ("Busy cores", |it| Some(it.cpu_milli as f64 / 1e3)),
    ("Memory, MB", |it| Some(it.memory_bytes as f64 / 1e6)),
];

pub fn applies(report: &Report) -> bool {
    report.model.record.samples.first().is_some_and(|sample| !sample.api.is_empty())
}

pub fn draw(report: &Report) -> Canvas {
    let servers = report.model.record.samples.first().map_or(0, |sample| sample.api.len());
    let (start, end) = (report.window.start, report.window.end);
    let mut panel = Panel { left: MARGIN + LABELS, top: HEADER, right: WIDTH - MARGIN, bottom: HEADER, start, end };
    let labels = marks::labels(report, &panel, &mut Canvas::new(WIDTH, 100.0));
    let top = HEADER + labels.height() + 4.0;
    let mut canvas = Canvas::new(WIDTH, top + CURVES.len() as f64 * (HEIGHT + GAP) + 40.0);
    let entry = |server: usize| (Swatch::Fill(COLOURS[server % COLOURS.len()]), format!("apiserver-{}", server + 1));
    header(&mut canvas, report, "API servers: latency, seats, memory", &Vec::from_iter((0..servers).map(entry)));
    for (curve, number) in CURVES.into_iter().zip(0u32..) {
        panel.top = top + 28.0 + f64::from(number) * (HEIGHT + GAP);
        panel.bottom = panel.top + HEIGHT;
        draw_curve(report, &mut canvas, &panel, servers, curve);
    }
    labels.draw(&mut canvas, top - 2.0, top);
    panel.time_labels(&mut canvas);
    canvas
}

/// A line has a gap while its server is down, or has no such requests.
fn draw_curve(report: &Report, canvas: &mut Canvas, panel: &Panel, servers: usize, (caption, value): Curve) {
    let samples = report.samples();
    let values = samples.iter().flat_map(|sample| sample.api.iter().flatten()).filter_map(value);
    let most = round_up(values.fold(1.0, f64::max) * 1.1);
    ground(report, canvas, panel, caption);
    panel.value_axis(canvas, most, milliseconds);
    for server in 0..servers {
        let (colour, mut points) = (COLOURS[server % COLOURS.len()], Vec::new());
        for sample in samples {
            match sample.api.get(server).and_then(Option::as_ref).and_then(value) {
                Some(value) => points.push((panel.x(sample.at), panel.y(value, most))),
                None => stroke(canvas, &mut points, colour),
            }
        }
        stroke(canvas, &mut points, colour);
    }
    marks::lines(report, panel, canvas);
}
