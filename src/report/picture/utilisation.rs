//! `utilisation.png`: the CPU, memory and GPUs that pods request, for the cluster and each node.

use clustersim_analysis::gpus::RequestedGpus;
use clustersim_base::text::shorten;
use clustersim_base::words::grouped;
use clustersim_base::{SortedMap, Time};
use clustersim_canvas::{Canvas, Colour, HEADER, Swatch, WIDTH, palette};
use clustersim_simulator::engine::record::Sample;

use super::axis::{Panel, round_up};
use super::{bands, colour_bar, header, marks, nothing, zone_labels};
use crate::Report;
use crate::model::spans_days;

const TITLE: &str = "What the pods requested of the nodes";
/// The highest number of nodes that each get a row with their name.
const MOST_ROWS: usize = 40;
const COLUMNS: usize = 300;

type RequestedOfNode<'r> = dyn Fn(&Sample, usize) -> i64 + 'r;

/// CPU, memory or GPUs: how to read it from a sample and from a node, and how to show it.
struct Resource<'r> {
    name: &'static str,
    unit: &'static str,
    divisor: f64,
    total: fn(&Sample) -> i64,
    requested: Box<RequestedOfNode<'r>>,
    /// Gets the number of a node.
    capacity: Box<dyn Fn(usize) -> i64 + 'r>,
    colour: Colour,
}

/// If pods request GPUs, these replace the resources that no pod requests.
fn resources<'r>(report: &'r Report) -> Vec<Resource<'r>> {
    let model = &report.model;
    let mut all = vec![
        Resource {
            name: "CPU",
            unit: "cores",
            divisor: 1000.0,
            total: |sample| sample.total().1,
            requested: Box::new(|sample, node| sample.nodes.get(node).map_or(0, |(_, cpu, _)| *cpu)),
            capacity: Box::new(|node| model.nodes[node].cpu_milli),
            colour: palette::BLUE,
        },
        Resource {
            name: "Memory",
            unit: "GiB",
            divisor: 1_073_741_824.0,
            total: |sample| sample.total().2,
            requested: Box::new(|sample, node| sample.nodes.get(node).map_or(0, |(.., memory)| *memory)),
            capacity: Box::new(|node| model.nodes[node].memory_bytes),
            colour: palette::GREEN,
        },
    ];
    let gpus = RequestedGpus::new(model);
    if !gpus.is_empty() {
        all.retain(|resource| model.record.samples.iter().any(|sample| (resource.total)(sample) > 0));
        all.push(Resource {
            name: "GPUs",
            unit: "devices",
            divisor: 1000.0,
            total: |sample| sample.gpus.saturating_mul(1000),
            requested: Box::new(move |sample, node| gpus.at(node, sample.at)),
            capacity: Box::new(|node| {
                model.record.scenario.nodes.get(node).map_or(0, |it| it.gpus.saturating_mul(1000))
            }),
            colour: palette::ORANGE,
        });
    }
    all
}

pub fn draw(report: &Report) -> Canvas {
    let model = &report.model;
    if (report.samples().is_empty() && !spans_days(model.record)) || model.nodes.is_empty() {
        return nothing(report, TITLE, "Nothing was sampled.");
    }
    let rows = bands(report, if model.nodes.len() <= MOST_ROWS { model.nodes.len() } else { 36 });
    let row_height = (430.0 / rows.len() as f64).clamp(10.0, 26.0).floor();
    const LEFT: f64 = 130.0;
    const BAR: f64 = 90.0;
    let resources = resources(report);
    let width = WIDTH / resources.len() as f64;
    let mut scratch = Canvas::new(WIDTH, 100.0);
    let column = |index: usize, top: f64, bottom: f64| Panel {
        left: width * index as f64 + LEFT,
        top,
        right: width * (index + 1) as f64 - BAR,
        bottom,
        start: report.window.start,
        end: report.window.end,
    };
    let labels = marks::labels(report, &column(0, 0.0, 0.0), &mut scratch);
    let top = HEADER + 34.0 + labels.height();
    let total_bottom = top + 220.0;
    let rows_top = total_bottom + 62.0;
    let rows_bottom = rows_top + rows.len() as f64 * row_height;
    let mut canvas = Canvas::new(WIDTH, rows_bottom + 62.0);
    let mut legend = Vec::new();
    for resource in &resources {
        legend.push((Swatch::Fill(resource.colour.lighter(0.6)), format!("{} requested", resource.name)));
    }
    legend.push((Swatch::Dashes(palette::TEXT), "allocatable on all nodes".to_string()));
    legend.push((Swatch::Dashes(palette::VERMILLION), "allocatable on nodes that are Ready".to_string()));
    header(&mut canvas, report, TITLE, &legend);
    for (index, resource) in resources.iter().enumerate() {
        let total = column(index, top, total_bottom);
        let caption = format!("{} of the cluster, {}", resource.name, resource.unit);
        canvas.text(total.left, HEADER + 8.0, &caption).size(15.0).bold().draw();
        cluster(report, &mut canvas, &total, resource);
        marks::lines(report, &total, &mut canvas);
        marks::labels(report, &total, &mut scratch).draw(&mut canvas, total.top - 6.0, total.top);

        let map = column(index, rows_top, rows_bottom);
        let each = if rows.len() == model.nodes.len() { "of each node" } else { "of groups of nodes" };
        map.caption(&mut canvas, &format!("{} {each}, requested share", resource.name));
        for band in &rows {
            let [row_top, row_bottom] = band.edges(report, &map);
            heat_row(report, &mut canvas, &map, row_top, row_bottom - row_top, &band.nodes, resource);
            if rows.len() == model.nodes.len() {
                let name = shorten(model.nodes[band.nodes[0]].name, 15);
                canvas
                    .text(map.left - 10.0, row_top + row_height / 2.0, &name)
                    .size(row_height.min(13.0))
                    .right()
                    .draw();
            }
        }
        if rows.len() != model.nodes.len() {
            zone_labels(report, &mut canvas, &rows, &map);
        }
        marks::lines(report, &map, &mut canvas);
        colour_bar(&mut canvas, &map, "0 %", "100 %");
        map.time_labels(&mut canvas);
    }
    canvas
}

/// The samples to draw. A long run has the one that holds at the left edge of each column, because
/// its samples crowd around its changes.
fn samples<'r>(report: &Report<'r>, panel: &Panel) -> Vec<(Time, &'r Sample)> {
    let all = &report.model.record.samples;
    if !spans_days(report.model.record) {
        return report.samples().iter().map(|sample| (sample.at, sample)).collect();
    }
    let edges =
        (0..COLUMNS as u64).map(|column| panel.start + panel.end.since(panel.start).scale(column, COLUMNS as u64));
    edges.filter_map(|at| Some((at, all[..all.partition_point(|sample| sample.at <= at)].last()?))).collect()
}

/// Draws the requests on all nodes as an area, and the allocatable amount as a line.
fn cluster(report: &Report, canvas: &mut Canvas, panel: &Panel, resource: &Resource) {
    let model = &report.model;
    let samples = samples(report, panel);
    let all = allocatable(report, resource, false);
    let capacity = all.iter().map(|(_, amount)| *amount).fold(0.0, f64::max);
    let requested =
        Vec::from_iter(samples.iter().map(|(_, sample)| (resource.total)(sample) as f64 / resource.divisor));
    let most = round_up(requested.iter().copied().fold(capacity, f64::max) * 1.05);
    panel.ground(canvas);
    marks::bands(report, panel, canvas);
    panel.time_grid(canvas);
    panel.value_axis(canvas, most, |value| {
        if value >= 10.0 || value == 0.0 { grouped(value as u64) } else { format!("{value:.1}") }
    });
    let mut line = Vec::new();
    for (index, (at, _)) in samples.iter().enumerate() {
        let (from, until) = (panel.x(*at), panel.x(samples.get(index + 1).map_or(model.end, |next| next.0)));
        let y = panel.y(requested[index], most);
        canvas.rect(from, y, until, panel.bottom, resource.colour.lighter(0.6));
        line.extend([(from, y), (until, y)]);
    }
    canvas.line(&line, resource.colour, 2.0);
    let ready = allocatable(report, resource, true);
    for (steps, colour) in
        [(&all, palette::TEXT)].into_iter().chain((ready != all).then_some((&ready, palette::VERMILLION)))
    {
        let ends = steps.iter().skip(1).map(|(at, _)| panel.x(*at)).chain([panel.right]);
        let level =
            |((at, amount), until): (&(Time, f64), f64)| [panel.x(*at), until].map(|x| (x, panel.y(*amount, most)));
        canvas.dashes(&steps.iter().zip(ends).flat_map(level).collect::<Vec<_>>(), colour, 1.5);
    }
    canvas.rect(panel.left, panel.bottom, panel.right, panel.bottom + 1.0, palette::BORDER);
}

/// The allocatable amount from each instant on: of all nodes, or of those that are not known to
/// have failed.
fn allocatable(report: &Report, resource: &Resource, only_ready: bool) -> Vec<(Time, f64)> {
    let model = &report.model;
    let mut changes: SortedMap<Time, i64> = [(model.start, 0)].into_iter().collect();
    for (number, node) in model.nodes.iter().enumerate() {
        let (amount, life) = ((resource.capacity)(number), &node.lifetime);
        let failed = node.not_ready(model.end).into_iter().filter(|_| only_ready);
        let failed = failed.flat_map(|(from, until)| [(from, -amount), (until, amount)]);
        for (at, change) in failed.chain([(life.start, amount), (life.end, -amount)]) {
            *changes.entry(at.max(life.start).max(model.start)).or_default() += change;
        }
    }
    let mut sum = 0;
    let level = |(at, change): (Time, i64)| {
        sum += change;
        (at, sum as f64 / resource.divisor)
    };
    changes.into_iter().filter(|&(at, _)| at < model.end).map(level).collect()
}

/// Draws the requested share of a group of nodes over time.
fn heat_row(
    report: &Report,
    canvas: &mut Canvas,
    panel: &Panel,
    top: f64,
    height: f64,
    nodes: &[usize],
    resource: &Resource,
) {
    let model = &report.model;
    let samples = samples(report, panel);
    let colour = |sample: &Sample| {
        let present = nodes.iter().filter(|node| model.nodes[**node].lifetime.contains(&sample.at));
        let capacity: i64 = present.map(|node| (resource.capacity)(*node)).sum();
        let requested: i64 = nodes.iter().map(|node| (resource.requested)(sample, *node)).sum();
        if capacity == 0 { palette::BACKGROUND } else { Colour::heat(requested as f64 / capacity as f64) }
    };
    canvas.rect(panel.left, top, panel.right, top + height - 1.0, Colour::heat(0.0));
    // Reads at most one sample per column.
    let stride = samples.len().div_ceil(COLUMNS).max(1);
    for at in (0..samples.len()).step_by(stride) {
        let (from, until) =
            (panel.x(samples[at].0), panel.x(samples.get(at + stride).map_or(model.end, |next| next.0)));
        canvas.rect(from, top, until, top + height - 1.0, colour(samples[at].1));
    }
}
