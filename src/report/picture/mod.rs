//! The pictures of a run. They share one palette that colour-blind readers can tell apart. Legends
//! stay outside of the data, every axis has a unit, and every picture shows the faults and steps.
//!
//! Floating-point numbers are used only for coordinates. Pictures are drawn in memory at twice
//! their size and then scaled down, which smooths all edges.

pub(crate) mod api;
mod autoscaling;
pub mod axis;
pub(crate) mod containers;
mod cost;
mod etcd;
mod images;
pub mod marks;
mod placement;
mod placement_map;
mod recovery;
pub mod study;
mod trace;
mod traffic;
mod utilisation;

use std::io;
use std::path::Path;

use axis::Panel;
use clustersim_base::Time;
use clustersim_base::text::shorten;
use clustersim_base::words::count;
use clustersim_canvas::{Canvas, Colour, HEADER, MARGIN, Swatch, WIDTH, palette};

use super::folder::pictures;
use super::{Exporter, Report, ReportError};

/// A picture: its file name and the function that draws it.
struct Picture {
    file: &'static str,
    applies: fn(&Report) -> bool,
    draw: fn(&Report) -> Canvas,
}

const PICTURES: [Picture; 14] = [
    Picture { file: "placement.png", applies: |report| report.has_cluster(), draw: placement::draw },
    Picture { file: "recovery.png", applies: |report| report.has_cluster(), draw: recovery::draw },
    Picture { file: "utilisation.png", applies: |report| report.has_cluster(), draw: utilisation::draw },
    Picture { file: "etcd.png", applies: |report| report.has_cluster(), draw: etcd::draw },
    Picture { file: "api.png", applies: api::applies, draw: api::draw },
    Picture { file: "traffic.png", applies: |report| report.has_cluster(), draw: traffic::draw },
    Picture { file: "autoscaling.png", applies: autoscaling::applies, draw: autoscaling::draw },
    Picture { file: "waits.png", applies: |report| report.has_trace(), draw: trace::draw_waits },
    Picture { file: "gantt.png", applies: |report| report.has_trace(), draw: trace::draw_gantt },
    Picture { file: "cost.png", applies: |report| report.fleet.is_some(), draw: cost::draw },
    Picture { file: "images.png", applies: |report| !report.model.record.images.is_empty(), draw: images::draw },
    Picture { file: "docker-containers.png", applies: |report| report.docker().is_some(), draw: containers::draw },
    Picture { file: "clients.png", applies: |report| report.has_clients(), draw: traffic::draw_clients },
    Picture { file: "allocation.png", applies: |report| report.study().is_some(), draw: study::draw_run },
];

pub fn exporters() -> Vec<Box<dyn Exporter>> {
    PICTURES.into_iter().map(|picture| Box::new(picture) as Box<dyn Exporter>).collect()
}

impl Exporter for Picture {
    fn file(&self) -> &'static str {
        self.file
    }

    fn applies(&self, report: &Report) -> bool {
        (self.applies)(report)
    }

    fn follows_window(&self) -> bool {
        true
    }

    fn export(&self, report: &Report, path: &Path) -> io::Result<()> {
        (self.draw)(report).save(path)
    }

    fn files(&self) -> Vec<String> {
        pictures::files(self.file).into()
    }

    fn write(&self, report: &Report, dir: &Path) -> Result<(), ReportError> {
        pictures::write(dir, self.file, || (self.draw)(report))
    }
}

/// Draws the title, a line about the run, and the legend.
fn header(canvas: &mut Canvas, report: &Report, title: &str, legend: &[(Swatch, String)]) {
    let model = &report.model;
    let scenario = &model.record.scenario;
    canvas.origin = Some(model.start);
    canvas.text(MARGIN, 34.0, title).size(25.0).bold().draw();
    let zones = zones(report).len();
    let mut subtitle = format!("{}  ·  seed {}  ·  ", scenario.name, scenario.seed);
    if report.has_nodes() {
        subtitle.push_str(&crate::size(report));
        if zones > 1 {
            subtitle.push_str(&format!(" in {zones} zones"));
        }
        subtitle.push_str(&format!("  ·  {}", count(model.pods.len(), "pod")));
    } else if let Some(results) = report.docker()
        && !report.has_cluster()
    {
        subtitle.push_str(&crate::docker_hosts(results, "one"));
    } else {
        subtitle.push_str(&count(scenario.etcd_members.into(), "etcd member"));
    }
    let marked = marks::shown_faults(report).len();
    if marked < model.faults().len() {
        subtitle.push_str(&format!("  ·  {} ({marked} marked)", count(model.faults().len(), "fault")));
    }
    canvas.text(MARGIN, 62.0, &subtitle).size(15.0).colour(palette::SUBTLE).draw();
    self::legend(canvas, legend);
}

/// Draws the legend below the title and subtitle.
pub fn legend(canvas: &mut Canvas, entries: &[(Swatch, String)]) {
    let needed: f64 = entries.iter().map(|(_, label)| canvas.text(0.0, 0.0, label).width() + 24.0).sum();
    // A long legend gets smaller type.
    let scale = ((WIDTH - 2.0 * MARGIN - 28.0 * entries.len() as f64) / needed).clamp(0.5, 1.0);
    let mut x = MARGIN;
    for (swatch, label) in entries {
        canvas.swatch(x, 90.0, swatch);
        x += 28.0 + canvas.text(x + 28.0, 90.0, label).size(14.0 * scale).colour(palette::SUBTLE).draw() + 24.0 * scale;
    }
}

/// The zones in the order in which they first appear, with their nodes.
fn zones<'r>(report: &Report<'r>) -> Vec<(&'r str, Vec<usize>)> {
    let mut zones: Vec<(&str, Vec<usize>)> = Vec::new();
    let mut index: clustersim_base::SortedMap<&str, usize> = Default::default();
    for (at, node) in report.model.nodes.iter().enumerate() {
        let zone = *index.entry(node.zone).or_insert_with(|| {
            zones.push((node.zone, Vec::new()));
            zones.len() - 1
        });
        zones[zone].1.push(at);
    }
    zones
}

/// A picture without data that says why it is empty. The file exists for every run.
fn nothing(report: &Report, title: &str, why: &str) -> Canvas {
    let mut canvas = Canvas::new(WIDTH, 320.0);
    header(&mut canvas, report, title, &[]);
    canvas.text(WIDTH / 2.0, HEADER + 90.0, why).size(18.0).colour(palette::SUBTLE).centre().draw();
    canvas
}

/// A row of a heat map: one node or several. Each node gets the same height.
struct Band {
    nodes: Vec<usize>,
    /// The number of nodes in the rows above.
    above: usize,
}

impl Band {
    /// Its top and its bottom in a map of all nodes.
    fn edges(&self, report: &Report, map: &Panel) -> [f64; 2] {
        [self.above, self.above + self.nodes.len()].map(|nodes| below_nodes(report, map, nodes))
    }
}

fn below_nodes(report: &Report, map: &Panel, nodes: usize) -> f64 {
    map.top + (map.bottom - map.top) * nodes as f64 / report.model.nodes.len() as f64
}

/// Divides the nodes of each zone into rows, about `rows` in total. In rows of several nodes, those
/// that fail stand together, in the order of their failures.
fn bands(report: &Report, rows: usize) -> Vec<Band> {
    let size = report.model.nodes.len().div_ceil(rows).max(1);
    let mut bands = Vec::new();
    let mut above = 0;
    for (_, mut nodes) in zones(report) {
        if size > 1 {
            nodes.sort_by_cached_key(|node| {
                report.model.failures_of(*node).first().map_or(Time::NEVER, |(from, _)| *from)
            });
        }
        for nodes in nodes.chunks(size) {
            bands.push(Band { nodes: nodes.to_vec(), above });
            above += nodes.len();
        }
    }
    bands
}

/// Writes the zones beside the rows of a heat map, and draws a line between zones.
fn zone_labels(report: &Report, canvas: &mut Canvas, bands: &[Band], panel: &Panel) {
    let has_row_per_node = bands.len() == report.model.nodes.len();
    let mut above = 0;
    let mut last_label = f64::MIN;
    for (name, nodes) in zones(report) {
        let top = below_nodes(report, panel, above);
        if above > 0 {
            canvas.rect(panel.left - 60.0, top - 0.5, panel.right, top + 0.5, palette::BORDER);
        }
        above += nodes.len();
        let middle = (top + below_nodes(report, panel, above)) / 2.0;
        let name = shorten(if name.is_empty() { "no zone" } else { name }, 16);
        if has_row_per_node {
            // The names of the nodes stand beside the rows, and those of the zones further out.
            canvas.text(MARGIN, middle, &name).size(14.0).colour(palette::SUBTLE).bold().draw();
        } else if middle - last_label >= 34.0 {
            canvas.text(panel.left - 12.0, middle - 9.0, &name).size(14.0).right().draw();
            canvas
                .text(panel.left - 12.0, middle + 9.0, &count(nodes.len(), "node"))
                .size(12.0)
                .colour(palette::SUBTLE)
                .right()
                .draw();
            last_label = middle;
        }
    }
    if has_row_per_node {
        for band in bands {
            let [top, bottom] = band.edges(report, panel);
            let name = shorten(report.model.nodes[band.nodes[0]].name, 14);
            canvas.text(panel.left - 10.0, (top + bottom) / 2.0, &name).size((bottom - top).min(13.0)).right().draw();
        }
    }
}

/// Draws the colour scale beside a heat map.
fn colour_bar(canvas: &mut Canvas, panel: &Panel, low: &str, high: &str) {
    let (left, right) = (panel.right + 14.0, panel.right + 28.0);
    let steps = 60;
    let height = (panel.bottom - panel.top).min(180.0);
    for step in 0..steps {
        let share = (f64::from(step) + 0.5) / f64::from(steps);
        let bottom = panel.top + height * (1.0 - f64::from(step) / f64::from(steps));
        canvas.rect(left, bottom - height / f64::from(steps), right, bottom, Colour::heat(share));
    }
    canvas.text(right + 6.0, panel.top + 5.0, high).size(12.0).colour(palette::SUBTLE).draw();
    canvas.text(right + 6.0, panel.top + height - 5.0, low).size(12.0).colour(palette::SUBTLE).draw();
}

#[cfg(test)]
pub fn placement(report: &Report) -> Canvas {
    placement::draw(report)
}
