//! `placement.png` of a large cluster: a heat map of the pods that serve. Failed nodes take their
//! true share of its height. A panel below counts them, since one node of thousands is invisible.

use clustersim_base::words::{count, grouped};
use clustersim_base::{SortedMap, Time};
use clustersim_canvas::{Canvas, Colour, HEADER, MARGIN, Swatch, WIDTH, palette};

use super::axis::{Panel, round_up};
use super::{Band, bands, colour_bar, header, marks, zone_labels};
use crate::Report;
use crate::model::PodState;

const COLUMNS: usize = 600;
/// The height of the panel that counts the failed nodes.
const COUNT: f64 = 100.0;

/// The nodes of one row, in one column.
#[derive(Clone, Copy, PartialEq, Default)]
struct Cell {
    serving_pods: i64,
    failed_nodes: i64,
}

impl Cell {
    fn pods_per_node(self, band: &Band) -> f64 {
        self.serving_pods as f64 / (band.nodes.len() as i64 - self.failed_nodes).max(1) as f64
    }
}

pub fn draw(report: &Report, title: &str) -> Canvas {
    let bands = bands(report, 48);
    let failures = Vec::from_iter((0..report.model.nodes.len()).map(|node| report.model.failures_of(node)));
    let mut map = Panel {
        left: MARGIN + 150.0,
        top: HEADER,
        right: WIDTH - MARGIN - 90.0,
        bottom: HEADER,
        start: report.window.start,
        end: report.window.end,
    };
    let labels = marks::labels(report, &map, &mut Canvas::new(WIDTH, 100.0));
    map.top += labels.height() + 4.0;
    map.bottom = map.top + (24.0 * bands.len() as f64).min(720.0);
    let counts = failed_over_time(report, &failures);
    let below =
        (!counts.is_empty()).then_some(Panel { top: map.bottom + 44.0, bottom: map.bottom + 44.0 + COUNT, ..map });
    let last = below.as_ref().unwrap_or(&map);

    let mut canvas = Canvas::new(WIDTH, last.bottom + 62.0);
    let rows = match bands.iter().map(|band| band.nodes.len()).max() {
        Some(nodes @ 2..) => format!(" (a row has up to {nodes} nodes)"),
        _ => String::new(),
    };
    let legend = [
        (Swatch::Fill(Colour::heat(0.7)), format!("ready pods per working node{rows}")),
        (Swatch::Fill(palette::VERMILLION), "failed nodes, to scale: down or not Ready".to_owned()),
    ];
    header(&mut canvas, report, title, &legend);
    draw_cells(report, &mut canvas, &map, &bands, &cells(report, &bands, &failures));
    zone_labels(report, &mut canvas, &bands, &map);
    marks::lines(report, &map, &mut canvas);
    labels.draw(&mut canvas, map.top - 2.0, map.top);
    if let Some(panel) = &below {
        draw_counts(report, &mut canvas, panel, &counts);
    }
    last.time_labels(&mut canvas);
    canvas
}

fn draw_cells(report: &Report, canvas: &mut Canvas, map: &Panel, bands: &[Band], cells: &[Vec<Cell>]) {
    let mut most: f64 = 1.0;
    for (band, row) in bands.iter().zip(cells) {
        most = row.iter().map(|cell| cell.pods_per_node(band).ceil()).fold(most, f64::max);
    }
    let x = |column: usize| map.left + (map.right - map.left) * column as f64 / COLUMNS as f64;
    for (band, row) in bands.iter().zip(cells) {
        let [top, bottom] = band.edges(report, map);
        let mut column = 0;
        for equal in row.chunk_by(|one, next| one == next) {
            let [left, right] = [column, column + equal.len()].map(x);
            let border = top + (bottom - top) * equal[0].failed_nodes as f64 / band.nodes.len() as f64;
            canvas.rect(left, top, right, border, palette::VERMILLION);
            canvas.rect(left, border, right, bottom, Colour::heat(equal[0].pods_per_node(band) / most));
            column += equal.len();
        }
    }
    colour_bar(canvas, map, "0", &count(most as usize, "pod"));
}

/// The cells of each row. Each interval adds a difference at its ends, and one pass sums them up,
/// so the time is linear in the number of pods.
fn cells(report: &Report, bands: &[Band], failures: &[Vec<(Time, Time)>]) -> Vec<Vec<Cell>> {
    let window = report.window;
    let whole = u128::from(window.end.since(window.start).nanos().max(1));
    let column =
        |at: Time| (u128::from(at.min(window.end).since(window.start).nanos()) * COLUMNS as u128 / whole) as usize;
    let mut cells = vec![vec![Cell::default(); COLUMNS + 1]; bands.len()];
    let mut row_of = vec![0; failures.len()];
    for (row, band) in bands.iter().enumerate() {
        for &node in &band.nodes {
            row_of[node] = row;
            for &(from, until) in &failures[node] {
                cells[row][column(from)].failed_nodes += 1;
                cells[row][column(until)].failed_nodes -= 1;
            }
        }
    }
    for pod in &report.model.pods {
        let Some((_, node)) = pod.bound else { continue };
        let mut add = |from: Time, until: Time, pods: i64| {
            cells[row_of[node]][column(from)].serving_pods += pods;
            cells[row_of[node]][column(until.max(from))].serving_pods -= pods;
        };
        for (from, until) in pod.times_in(report.model.end, |state| state == PodState::Ready) {
            add(from, until, 1);
            for &(failed, repaired) in &failures[node] {
                add(from.max(failed), until.min(repaired), -1);
            }
        }
    }
    for row in &mut cells {
        row.pop();
        for column in 1..COLUMNS {
            row[column].serving_pods += row[column - 1].serving_pods;
            row[column].failed_nodes += row[column - 1].failed_nodes;
        }
    }
    cells
}

/// The number of failed nodes in the window, each from its time on. Empty if none has failed.
fn failed_over_time(report: &Report, failures: &[Vec<(Time, Time)>]) -> Vec<(Time, i64)> {
    let mut changes: SortedMap<Time, i64> = SortedMap::new();
    for &(from, until) in failures.iter().flatten().filter(|(from, until)| report.window.overlaps(*from, *until)) {
        *changes.entry(from).or_default() += 1;
        *changes.entry(until).or_default() -= 1;
    }
    let mut failed = 0;
    let mut counts = Vec::new();
    for (at, change) in changes {
        failed += change;
        counts.push((at, failed));
    }
    counts
}

fn draw_counts(report: &Report, canvas: &mut Canvas, panel: &Panel, counts: &[(Time, i64)]) {
    let Some(&(at, peak)) = counts.iter().max_by_key(|(_, failed)| *failed) else { return };
    let nodes = report.model.nodes.iter().filter(|node| node.lifetime.contains(&at)).count();
    panel.caption(canvas, &format!("Failed nodes: up to {} of {}", grouped(peak as u64), grouped(nodes as u64)));
    panel.ground(canvas);
    panel.time_grid(canvas);
    let most = round_up(peak as f64 * 1.3);
    panel.value_axis(canvas, most, |value| if value.fract() == 0.0 { grouped(value as u64) } else { String::new() });
    for pair in counts.windows(2) {
        let (from, failed) = pair[0];
        let right = panel.x(pair[1].0).max(panel.x(from) + 1.0);
        canvas.rect(panel.x(from), panel.y(failed as f64, most), right, panel.bottom, palette::VERMILLION.lighter(0.3));
    }
}
