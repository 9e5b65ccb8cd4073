//! `docker-containers.png`: one lane per container of a Docker host, coloured by its state.

use clustersim_analysis::containers::lanes;
use clustersim_base::Time;
use clustersim_base::text::shorten;
use clustersim_base::words::count;
use clustersim_canvas::{Canvas, Colour, HEADER, MARGIN, Swatch, WIDTH, palette};

use super::axis::Panel;
use super::header;
use crate::Report;

/// In the order of `Condition`.
const LEGEND: [(Colour, &str); 7] = [
    (palette::GREEN, "serving"),
    (palette::ORANGE, "not ready or unhealthy"),
    (palette::PURPLE, "waiting for a restart"),
    (palette::VERMILLION, "exited with an error"),
    (palette::OTHER, "exited with 0"),
    (palette::SKY, "created or paused"),
    (palette::TEXT, "down, no engine"),
];
const LABELS: f64 = 220.0;
const MOST_LANES: usize = 60;
/// The number of commands and faults that are marked and listed.
const MOST_ACTS: usize = 20;

pub fn draw(report: &Report) -> Canvas {
    let results = report.docker().expect("the picture applies to Docker hosts");
    let absolute = |at: Time| report.model.start + at.since(Time::ZERO);
    let all = lanes(&results.record.facts);
    let lanes = &all[..all.len().min(MOST_LANES)];
    let acts: Vec<_> = results.acts.iter().filter(|(at, _)| report.window.contains(absolute(*at))).collect();
    let marked = &acts[..acts.len().min(MOST_ACTS)];
    let height = (720.0 / lanes.len().max(1) as f64).clamp(14.0, 36.0);
    let (top, start, end) = (HEADER + 28.0, report.window.start, report.window.end);
    let bottom = top + height * lanes.len().max(1) as f64;
    let panel = Panel { left: MARGIN + LABELS, top, right: WIDTH - MARGIN, bottom, start, end };
    let mut canvas = Canvas::new(WIDTH, bottom + 84.0 + 20.0 * marked.len() as f64);
    let legend = LEGEND.map(|(colour, text)| (Swatch::Fill(colour), text.to_owned()));
    header(&mut canvas, report, "The state of each container", &legend);
    if lanes.len() < all.len() || marked.len() < acts.len() {
        let containers = format!("{} of {}", lanes.len(), count(all.len(), "container"));
        panel.caption(&mut canvas, &format!("{containers}, {} of {} commands and faults", marked.len(), acts.len()));
    }
    panel.ground(&mut canvas);
    panel.time_grid(&mut canvas);
    for (number, (at, text)) in marked.iter().enumerate() {
        let (x, y) = (panel.x(absolute(*at)), bottom + 72.0 + 20.0 * number as f64);
        canvas.rect(x - 0.75, top - 6.0, x + 0.75, bottom, palette::STEP);
        canvas.text(panel.left - 10.0, y, &format!("{:.1} s", at.as_secs_f64())).size(13.0).right().draw();
        canvas.text(panel.left, y, &shorten(text, 150)).size(13.0).colour(palette::STEP).draw();
    }
    for (number, lane) in lanes.iter().enumerate() {
        let middle = top + height * (number as f64 + 0.5);
        canvas.text(panel.left - 10.0, middle, &shorten(lane.name, 34)).size(12.0).right().draw();
        let ends = lane.changes.iter().skip(1).map(|(at, _)| absolute(*at)).chain([end]);
        for ((from, condition), until) in lane.changes.iter().zip(ends) {
            let (left, right) = (panel.x(absolute(*from)), panel.x(until));
            if let Some(colour) = condition.map(|it| LEGEND[it as usize].0).filter(|_| left < right) {
                canvas.rect(left, middle - 0.35 * height, right, middle + 0.35 * height, colour);
            }
        }
    }
    panel.time_labels(&mut canvas);
    canvas
}
