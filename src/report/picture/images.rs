//! `images.png`: one lane per node with its pulls, divided into phases, and one per built image.
//! Pulls are brief beside a run, so the slowest ones are drawn again, each from its own beginning.

use clustersim_base::text::shorten;
use clustersim_base::words::{count, tenths};
use clustersim_base::{SortedMap, Time};
use clustersim_canvas::{Canvas, Colour, HEADER, MARGIN, Swatch, WIDTH, palette};
use clustersim_simulator::engine::record::ImageTransfer;

use super::axis::{Panel, round_up};
use super::{header, marks};
use crate::Report;
use crate::transfers::PHASES;

const TITLE: &str = "Where the time of image pulls went";
const COLOURS: [Colour; 4] = [palette::TERMINATING, palette::ORANGE, palette::BLUE, palette::GREEN];
const LABELS: f64 = 190.0;
/// The number of lanes in the picture. `images.csv` has all.
const MOST_LANES: usize = 60;

/// The number of pulls that are drawn to their own scale, and the height of each.
const SLOWEST: usize = 12;
const PULL: f64 = 24.0;

/// A beginning, an end and a colour.
type Bar = (Time, Time, Colour);

pub fn draw(report: &Report) -> Canvas {
    let model = &report.model;
    let all = lanes(report);
    let lanes: Vec<_> = all.iter().step_by(all.len().div_ceil(MOST_LANES).max(1)).collect();
    let height = (720.0 / lanes.len().max(1) as f64).clamp(14.0, 32.0);
    let top = HEADER + 28.0;
    let mut panel = Panel {
        left: MARGIN + LABELS,
        top,
        right: WIDTH - MARGIN,
        bottom: top,
        start: report.window.start,
        end: report.window.end,
    };
    let labels = marks::labels(report, &panel, &mut Canvas::new(WIDTH, 100.0));
    panel.top += labels.height() + 8.0;
    panel.bottom = panel.top + height * lanes.len().max(1) as f64;
    let pulls = pulls(report);
    let slowest = &pulls[..pulls.len().min(SLOWEST)];
    let top_of_slowest = panel.bottom + 100.0;
    let foot = if pulls.is_empty() { panel.bottom } else { top_of_slowest + PULL * slowest.len() as f64 };
    let mut canvas = Canvas::new(WIDTH, foot + 74.0);
    let mut legend: Vec<_> = COLOURS.into_iter().zip(PHASES).chain([(palette::VERMILLION, "failed")]).collect();
    if !model.record.images.builds.is_empty() {
        legend.extend([(palette::PURPLE, "building"), (palette::SKY, "pushing")]);
    }
    let legend: Vec<_> = legend.into_iter().map(|(colour, text)| (Swatch::Fill(colour), text.to_owned())).collect();
    header(&mut canvas, report, TITLE, &legend);
    if lanes.len() < all.len() {
        let caption = format!("{} of {}; images.csv has all", lanes.len(), count(all.len(), "lane"));
        canvas.text(MARGIN, top - 12.0, &caption).size(15.0).bold().draw();
    }
    panel.ground(&mut canvas);
    marks::bands(report, &panel, &mut canvas);
    panel.time_grid(&mut canvas);
    labels.draw(&mut canvas, panel.top - 6.0, panel.bottom);
    for (number, (name, bars)) in lanes.into_iter().enumerate() {
        let middle = panel.top + height * (number as f64 + 0.5);
        canvas.text(panel.left - 10.0, middle, &shorten(name, 30)).size(12.0).right().draw();
        for (from, until, colour) in bars {
            // A pull waits while another one runs, so waiting is a strip below the bars.
            let (upper, lower) = if *colour == COLOURS[0] { (0.22, 0.4) } else { (-0.4, 0.22) };
            let least = if *colour == palette::VERMILLION { 4.0 } else { 1.0 };
            let (left, right) = (panel.x(*from), panel.x(*until));
            canvas.rect(left, middle + upper * height, right.max(left + least), middle + lower * height, *colour);
        }
    }
    panel.time_labels(&mut canvas);
    if !pulls.is_empty() {
        let below = Panel { top: top_of_slowest, bottom: foot, right: panel.right - 380.0, ..panel };
        let which = if slowest.len() < pulls.len() { format!("The {SLOWEST} slowest of ") } else { String::new() };
        below.caption(&mut canvas, &format!("{which}{}, in seconds since each began", count(pulls.len(), "pull")));
        draw_pulls(report, &mut canvas, &below, slowest);
    }
    canvas
}

/// The pulls in the window with the times between their phases, the slowest first.
fn pulls<'r>(report: &Report<'r>) -> Vec<(&'r ImageTransfer, [Time; 5])> {
    let transfers = report.model.record.images.transfers.iter().filter(|transfer| transfer.node.is_some());
    let mut pulls = Vec::from_iter(transfers.map(|transfer| (transfer, transfer.phases(report.model.end))));
    pulls.retain(|(_, times)| report.window.overlaps(times[0], times[4]));
    pulls.sort_by_cached_key(|(_, times)| std::cmp::Reverse(times[4].since(times[0])));
    pulls
}

fn draw_pulls(report: &Report, canvas: &mut Canvas, panel: &Panel, pulls: &[(&ImageTransfer, [Time; 5])]) {
    let (_, slowest) = pulls[0];
    let step = round_up(slowest[4].since(slowest[0]).as_secs_f64().max(0.01) / 5.0);
    let x = |seconds: f64| panel.left + (panel.right - panel.left) * seconds / (5.0 * step);
    panel.ground(canvas);
    for tick in (0..=5).map(|number| f64::from(number) * step) {
        canvas.rect(x(tick) - 0.5, panel.top, x(tick) + 0.5, panel.bottom, palette::GRID);
        canvas
            .text(x(tick), panel.bottom + 17.0, &format!("{} s", tick as f32))
            .size(13.0)
            .colour(palette::SUBTLE)
            .centre()
            .draw();
    }
    for (number, (pull, times)) in pulls.iter().enumerate() {
        let middle = panel.top + PULL * (number as f64 + 0.5);
        let edges = times.map(|at| x(at.since(times[0]).as_secs_f64()));
        for (span, colour) in edges.windows(2).zip(COLOURS) {
            canvas.rect(span[0], middle - 8.0, span[1], middle + 8.0, colour);
        }
        if pull.error.is_some() {
            canvas.rect(edges[4], middle - 8.0, edges[4] + 4.0, middle + 8.0, palette::VERMILLION);
        }
        canvas
            .text(panel.left - 10.0, middle, &shorten(pull.node.as_deref().unwrap_or_default(), 30))
            .size(12.0)
            .right()
            .draw();
        let took = tenths(times[4].since(times[0]));
        let began = crate::times::instant(report.model.record, times[0]);
        let over = if pull.ended.is_none_or(|at| at > report.model.end) { "over " } else { "" };
        let words = format!("{over}{took} s for {}, from {began}", shorten(&pull.image, 36));
        canvas.text(panel.right + 12.0, middle, &words).size(13.0).draw();
    }
}

/// The lanes of built images, then those of the nodes that pulled, zone by zone.
fn lanes(report: &Report) -> Vec<(String, Vec<Bar>)> {
    let model = &report.model;
    let log = &model.record.images;
    let (mut images, mut nodes) = (SortedMap::<&str, Vec<Bar>>::new(), SortedMap::<&str, Vec<Bar>>::new());
    for build in &log.builds {
        let until = (build.begun + build.takes).min(model.end);
        images.entry(&build.image).or_default().push((build.begun, until, palette::PURPLE));
    }
    for transfer in &log.transfers {
        let (bars, colours) = match &transfer.node {
            Some(node) => (nodes.entry(node).or_default(), COLOURS),
            None => (images.entry(&transfer.image).or_default(), [palette::SKY; 4]),
        };
        let times = transfer.phases(model.end);
        let phases = times.windows(2).zip(colours).map(|(span, colour)| (span[0], span[1], colour));
        bars.extend(phases.filter(|(from, until, _)| from < until));
        bars.extend(transfer.error.map(|_| (times[4], times[4], palette::VERMILLION)));
    }
    for lanes in [&mut images, &mut nodes] {
        lanes.retain(|_, bars| {
            bars.retain(|(from, until, _)| report.window.overlaps(*from, *until));
            !bars.is_empty()
        });
    }
    let by_zone = super::zones(report).into_iter().flat_map(|(_, nodes)| nodes).map(|node| &model.nodes[node]);
    let in_zones =
        by_zone.filter_map(|node| Some((format!("{} ({})", node.name, node.zone), nodes.remove(node.name)?)));
    let mut lanes: Vec<_> = images.into_iter().map(|(name, bars)| (name.to_owned(), bars)).chain(in_zones).collect();
    lanes.extend(nodes.into_iter().filter(|_| report.docker().is_some()).map(|(host, bars)| (host.to_owned(), bars)));
    lanes
}
