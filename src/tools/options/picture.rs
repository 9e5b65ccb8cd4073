//! Draws the table of options, with one panel for each outcome. A setting that is a number gives
//! curves with bands, and other options give labelled rows.

use std::ops::Range;

use clustersim_analysis::metrics::{Better, Unit};
use clustersim_analysis::options::{Cell, Column};
use clustersim_base::text::shorten;
use clustersim_canvas::{Canvas, Colour, HEADER, MARGIN, Swatch, WIDTH, palette};
use clustersim_report::picture::axis::round_up;
use clustersim_report::picture::legend;

use super::OptionTable;
use super::numbers::{RELATIVE, Scale, heading};

const MOST_ROWS: usize = 24;
const ROW: f64 = 30.0;
const CURVES_HEIGHT: f64 = 250.0;
/// The heights above and below the data of a panel.
const CAPTION: f64 = 40.0;
const AXIS: f64 = 64.0;
const SENTENCE: f64 = 24.0;
pub const COLOURS: [Colour; 7] = [
    palette::BLUE,
    palette::ORANGE,
    palette::GREEN,
    palette::PURPLE,
    palette::SKY,
    palette::VERMILLION,
    palette::OTHER,
];

/// The options as points of curves.
pub struct Curves {
    /// The name of the horizontal axis.
    pub setting: String,
    /// Each value of that setting as a number and as the user wrote it, in ascending order.
    pub ticks: Vec<(f64, String)>,
    /// The name of each curve, and its option at each tick.
    pub curves: Vec<(String, Vec<usize>)>,
}

#[derive(Clone, Copy)]
struct Frame {
    left: f64,
    top: f64,
    right: f64,
    bottom: f64,
}

/// The values that the axis of a column covers, in the unit of its [`Scale`].
struct ValueAxis {
    range: Range<f64>,
    step: f64,
    scale: Scale,
}

impl ValueAxis {
    fn new(column: &Column) -> ValueAxis {
        let scale = Scale::new(column);
        let ends = column.cells.iter().filter_map(|cell| cell.interval.or(cell.mean.map(|mean| (mean, mean))));
        let is_uptime = column.metric.unit() == Unit::Uptime;
        let reach =
            ends.map(|(low, high)| if is_uptime { 100.0 - low } else { high / scale.divisor }).fold(0.0, f64::max);
        let step = round_up(if reach > 0.0 { reach / 4.0 } else { 1.0 });
        let length = step * (reach / step).ceil().max(1.0);
        ValueAxis { range: if is_uptime { 100.0 - length..100.0 } else { 0.0..length }, step, scale }
    }

    /// From 0 at the low end to 1 at the high one.
    fn share(&self, value: f64) -> f64 {
        ((value / self.scale.divisor - self.range.start) / (self.range.end - self.range.start)).clamp(0.0, 1.0)
    }

    /// The share and the label of each tick.
    fn ticks(&self) -> Vec<(f64, String)> {
        let count = ((self.range.end - self.range.start) / self.step).round();
        let tick = |number: u32| {
            let digits = format!("{:.7}", self.range.start + self.step * f64::from(number));
            (f64::from(number) / count, digits.trim_end_matches('0').trim_end_matches('.').to_owned())
        };
        (0..=count as u32).map(tick).collect()
    }
}

/// `about` names the scenario and its seeds.
pub fn draw(table: &OptionTable, about: &str, curves: Option<&Curves>) -> Canvas {
    let rows = table.leading_options(MOST_ROWS);
    let across = if curves.is_some() && table.columns.len() > 4 { 3 } else { 2 };
    let data = if curves.is_some() { CURVES_HEIGHT } else { ROW * rows.len() as f64 };
    let first_top = HEADER + SENTENCE * table.sentences.len() as f64 + 6.0;
    let lines = table.columns.len().div_ceil(across).max(1);
    let mut canvas = Canvas::new(WIDTH, first_top + lines as f64 * (CAPTION + data + AXIS));
    header(&mut canvas, table, about, curves);
    let width = (WIDTH - 2.0 * MARGIN) / across as f64;
    for (position, column) in table.columns.iter().enumerate() {
        let left = MARGIN + (position % across) as f64 * width;
        let top = first_top + (position / across) as f64 * (CAPTION + data + AXIS) + CAPTION;
        let axis = ValueAxis::new(column);
        canvas.text(left, top - 20.0, &caption(column, &axis.scale)).size(15.0).bold().draw();
        let frame = |labels: f64, numbers: f64| Frame {
            left: left + labels,
            top,
            right: left + width - numbers,
            bottom: top + data,
        };
        match curves {
            Some(curves) => draw_curves(&mut canvas, frame(70.0, 34.0), table, column, &axis, curves),
            None => draw_rows(&mut canvas, frame(230.0, 200.0), table, column, &axis, &rows),
        }
    }
    if table.columns.is_empty() {
        canvas
            .text(WIDTH / 2.0, first_top + CAPTION, "These runs have no outcome to compare.")
            .size(18.0)
            .centre()
            .draw();
    }
    canvas
}

fn header(canvas: &mut Canvas, table: &OptionTable, about: &str, curves: Option<&Curves>) {
    canvas.text(MARGIN, 34.0, "Which option is better?").size(25.0).bold().draw();
    let mut subtitle = shorten(about, 140);
    if curves.is_none() && table.labels.len() > MOST_ROWS {
        subtitle += &format!("  ·  {MOST_ROWS} of {} options, summary.json has all", table.labels.len());
    }
    canvas.text(MARGIN, 62.0, &subtitle).size(15.0).colour(palette::SUBTLE).draw();
    let mut entries = Vec::new();
    for ((name, _), colour) in curves.iter().flat_map(|it| &it.curves).zip(COLOURS) {
        entries.push((Swatch::Line(colour), if name.is_empty() { "mean".to_owned() } else { shorten(name, 36) }));
    }
    entries.push((Swatch::Fill(palette::BLUE.lighter(0.8)), "95 % confidence interval".to_owned()));
    if (0..table.labels.len()).any(|option| table.is_marked(option)) {
        entries.push((Swatch::Fill(palette::TEXT), "a black frame: no other option beats it".to_owned()));
    }
    legend(canvas, &entries);
    for (line, sentence) in table.sentences.iter().enumerate() {
        let width = canvas.text(0.0, 0.0, sentence).size(16.0).width();
        let size = 16.0 * ((WIDTH - 2.0 * MARGIN) / width).min(1.0);
        canvas.text(MARGIN, HEADER + 6.0 + SENTENCE * line as f64, sentence).size(size).draw();
    }
}

fn caption(column: &Column, scale: &Scale) -> String {
    let [name, subject] = heading(column);
    let subject = if subject.is_empty() { subject } else { format!(" of {subject}") };
    let unit = match scale.symbol {
        "" => String::new(),
        RELATIVE => ", relative to the first option".to_owned(),
        symbol => format!(", {symbol}"),
    };
    let is_rare = column.metric.is_size_of_incident() && column.cells.iter().any(|cell| cell.hit < cell.seeds);
    let note = match column.metric.row().better {
        Better::More => " (more is better)",
        Better::Less | Better::Neither if is_rare => " (in runs with one)",
        Better::Less | Better::Neither => "",
    };
    format!("{name}{subject}{unit}{note}")
}

fn point(canvas: &mut Canvas, (x, y): (f64, f64), colour: Colour, is_marked: bool) {
    let mut square = |half: f64, colour| canvas.rect(x - half, y - half, x + half, y + half, colour);
    if is_marked {
        square(8.0, palette::TEXT);
        square(6.0, palette::BACKGROUND);
    }
    square(4.0, colour);
}

fn draw_rows(
    canvas: &mut Canvas,
    frame: Frame,
    table: &OptionTable,
    column: &Column,
    axis: &ValueAxis,
    rows: &[usize],
) {
    let x = |share: f64| frame.left + (frame.right - frame.left) * share;
    canvas.rect(frame.left, frame.top, frame.right, frame.bottom, palette::LANE);
    for (share, label) in axis.ticks() {
        canvas.rect(x(share) - 0.5, frame.top, x(share) + 0.5, frame.bottom, palette::GRID);
        canvas.text(x(share), frame.bottom + 14.0, &label).size(13.0).colour(palette::SUBTLE).centre().draw();
    }
    for (row, option) in rows.iter().copied().enumerate() {
        let y = frame.top + ROW * (row as f64 + 0.5);
        let cell = &column.cells[option];
        canvas.text(frame.left - 16.0, y, &shorten(&table.labels[option], 28)).size(13.0).right().draw();
        if let Some((low, high)) = cell.interval {
            canvas.rect(x(axis.share(low)), y - 9.0, x(axis.share(high)), y + 9.0, palette::BLUE.lighter(0.8));
        }
        if let Some(mean) = cell.mean {
            point(canvas, (x(axis.share(mean)), y), palette::BLUE, table.is_marked(option));
        }
        canvas.text(frame.right + 16.0, y, &axis.scale.cell(column.metric, cell)).size(13.0).draw();
    }
}

fn draw_curves(
    canvas: &mut Canvas,
    frame: Frame,
    table: &OptionTable,
    column: &Column,
    axis: &ValueAxis,
    all: &Curves,
) {
    const PADDING: f64 = 24.0;
    let (first, last) = (all.ticks[0].0, all.ticks[all.ticks.len() - 1].0);
    let x = |tick: usize| {
        let share = (all.ticks[tick].0 - first) / (last - first);
        frame.left + PADDING + (frame.right - frame.left - 2.0 * PADDING) * share
    };
    let height = |share: f64| frame.bottom - (frame.bottom - frame.top) * share;
    let y = |value: f64| height(axis.share(value));
    canvas.rect(frame.left, frame.top, frame.right, frame.bottom, palette::LANE);
    for (share, label) in axis.ticks() {
        canvas.rect(frame.left, height(share) - 0.5, frame.right, height(share) + 0.5, palette::GRID);
        canvas.text(frame.left - 8.0, height(share), &label).size(13.0).colour(palette::SUBTLE).right().draw();
    }
    draw_ticks(canvas, frame, all, &x);
    let cell = |option: &usize| &column.cells[*option];
    let mut bands = Vec::new();
    for ((_, options), colour) in all.curves.iter().zip(COLOURS) {
        for (tick, pair) in options.windows(2).enumerate() {
            let ends =
                |cell: &Cell| cell.interval.or(cell.mean.map(|mean| (mean, mean))).map(|(low, high)| [y(high), y(low)]);
            if let Some((from, to)) = ends(cell(&pair[0])).zip(ends(cell(&pair[1]))) {
                draw_band(canvas, x(tick)..x(tick + 1), [from, to], colour.lighter(0.8));
                bands.push((tick, from, to, colour));
            }
        }
    }
    // The edges of a band show through the bands that cover it.
    for (tick, from, to, colour) in bands {
        for edge in [0, 1] {
            canvas.line(&[(x(tick), from[edge]), (x(tick + 1), to[edge])], colour.lighter(0.5), 1.0);
        }
    }
    for ((_, options), colour) in all.curves.iter().zip(COLOURS) {
        let place = |(tick, option): (usize, &usize)| Some((x(tick), y(cell(option).mean?)));
        let places = Vec::from_iter(options.iter().enumerate().map(place));
        for pair in places.windows(2) {
            if let [Some(from), Some(to)] = *pair {
                canvas.line(&[from, to], colour, 2.5);
            }
        }
        for (tick, (place, option)) in places.iter().zip(options).enumerate() {
            if let Some(place) = place {
                point(canvas, *place, colour, table.is_marked(*option));
            }
            if cell(option).never > 0 {
                canvas.text(x(tick), frame.top + 10.0, "no end").size(12.0).colour(colour).bold().centre().draw();
            }
        }
    }
}

/// Labels that would touch are left out.
fn draw_ticks(canvas: &mut Canvas, frame: Frame, all: &Curves, x: &dyn Fn(usize) -> f64) {
    let mut free_from = f64::MIN;
    for (tick, (_, label)) in all.ticks.iter().enumerate() {
        let half = canvas.text(0.0, 0.0, label).size(13.0).width() / 2.0;
        if x(tick) - half >= free_from {
            canvas.text(x(tick), frame.bottom + 18.0, label).size(13.0).colour(palette::SUBTLE).centre().draw();
            free_from = x(tick) + half + 6.0;
        }
    }
    let middle = (frame.left + frame.right) / 2.0;
    canvas
        .text(middle, frame.bottom + 38.0, &shorten(&all.setting, 50))
        .size(13.0)
        .colour(palette::SUBTLE)
        .centre()
        .draw();
}

/// `edges` are the top and the bottom at both ends.
fn draw_band(canvas: &mut Canvas, span: Range<f64>, [from, to]: [[f64; 2]; 2], colour: Colour) {
    const STRIP: f64 = 2.0;
    let strips = ((span.end - span.start) / STRIP).ceil().max(1.0);
    for strip in 0..strips as u32 {
        let left = span.start + STRIP * f64::from(strip);
        let [top, bottom] = [0, 1].map(|edge| from[edge] + (to[edge] - from[edge]) * (f64::from(strip) + 0.5) / strips);
        canvas.rect(left, top, (left + STRIP).min(span.end), bottom, colour);
    }
}
