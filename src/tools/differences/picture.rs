//! Draws each difference with its interval. A figure has one panel, with a row for each comparison.

use clustersim_analysis::chance::{CONFIDENCE, Judgement, Shift};
use clustersim_analysis::metrics::Unit;
use clustersim_base::Order;
use clustersim_base::text::shorten;
use clustersim_base::words::count;
use clustersim_canvas::{Canvas, Colour, HEADER, MARGIN, Swatch, WIDTH, palette};
use clustersim_report::picture::axis::round_up;
use clustersim_report::picture::legend;

use super::Differences;
use super::text::{Cells, headline, leading, plain_name, repeats, statistic, word};

const MOST_PANELS: usize = 10;
const MOST_ROWS: usize = 15;
const ROW: f64 = 30.0;
/// The heights above and below the rows of a panel.
const CAPTION: f64 = 32.0;
const AXIS: f64 = 34.0;
/// The edges of the panels. The difference 0 is in their middle.
const LEFT: f64 = MARGIN + 250.0;
const RIGHT: f64 = WIDTH - MARGIN - 590.0;
const MIDDLE: f64 = (LEFT + RIGHT) / 2.0;

/// The shifts of one figure that share an axis, each with the label of its new scenario.
type Panel<'d> = Vec<(&'d str, &'d Shift)>;

/// All comparisons have the same old scenario, and there is at least one.
pub fn draw(name: &str, all: &[Differences]) -> Canvas {
    let drawn = &all[..all.len().min(MOST_ROWS)];
    let mut panels = panels(drawn);
    let lacks_some = drawn.len() < all.len() || panels.len() > MOST_PANELS;
    panels.truncate(MOST_PANELS);
    let height = |panel: &Panel| CAPTION + ROW * panel.len() as f64 + AXIS;
    let mut canvas = Canvas::new(WIDTH, HEADER + panels.iter().map(height).sum::<f64>() + 40.0);
    header(&mut canvas, name, all);
    let mut top = HEADER;
    for panel in &panels {
        draw_panel(&mut canvas, panel, top);
        top += height(panel);
    }
    if lacks_some {
        canvas.text(MARGIN, top + 14.0, "The CSV file has all figures and comparisons.").colour(palette::SUBTLE).draw();
    }
    canvas
}

/// The figures that differ in any comparison come first.
fn panels(all: &[Differences]) -> Vec<Panel<'_>> {
    let share_axis = |one: &Shift, other: &Shift| one.name == other.name && one.statistic == other.statistic;
    let mut candidates = Vec::from_iter(all.iter().flat_map(leading));
    candidates.order_by_key(|shift| !shift.judgement.differs());
    let mut panels: Vec<Panel> = Vec::new();
    for shift in candidates {
        if panels.len() > MOST_PANELS
            || panels.iter().flatten().any(|(_, drawn)| share_axis(drawn, shift) || repeats(shift, drawn))
        {
            continue;
        }
        let mut panel = Panel::new();
        for differences in all {
            let own = differences.shifts.iter().find(|own| share_axis(own, shift));
            panel.extend(own.map(|own| (differences.labels[1].as_str(), own)));
        }
        panels.push(panel);
    }
    panels
}

fn header(canvas: &mut Canvas, name: &str, all: &[Differences]) {
    let title = format!("Differences from {}", shorten(&all[0].labels[0], 90));
    canvas.text(MARGIN, 34.0, &title).size(25.0).bold().draw();
    let mut subtitle = format!("{}  ·  {}, compared seed by seed", shorten(name, 70), count(all[0].seeds, "seed"));
    if let [only] = all {
        subtitle += &format!("  ·  {}", headline(only));
    }
    canvas.text(MARGIN, 62.0, &subtitle).size(15.0).colour(palette::SUBTLE).draw();
    let entries = [
        (Swatch::Fill(colour(Judgement::Worse)), "worse".to_owned()),
        (Swatch::Fill(colour(Judgement::Better)), "better".to_owned()),
        (Swatch::Fill(colour(Judgement::TradeOff)), "a trade-off".to_owned()),
        (Swatch::Fill(colour(Judgement::Chance)), "neither".to_owned()),
        (Swatch::Line(palette::TEXT), format!("{CONFIDENCE} % confidence interval, for all figures together")),
    ];
    legend(canvas, &entries);
}

fn colour(judgement: Judgement) -> Colour {
    match judgement {
        Judgement::Worse => palette::VERMILLION.lighter(0.2),
        Judgement::Better => palette::SKY,
        Judgement::TradeOff => palette::ORANGE,
        Judgement::Gone
        | Judgement::New
        | Judgement::SideEffect
        | Judgement::Suspect
        | Judgement::Tolerated
        | Judgement::Chance
        | Judgement::Same => palette::TERMINATING,
    }
}

fn caption(shift: &Shift) -> String {
    let unit = if matches!(shift.unit(), Unit::PerCent | Unit::Share | Unit::Uptime) {
        "percentage points"
    } else {
        shift.metric.unit().name()
    };
    format!("{}: change of the {}, in {unit}", shorten(&plain_name(shift), 110), statistic(shift).unwrap_or("mean"))
}

fn draw_panel(canvas: &mut Canvas, panel: &Panel, top: f64) {
    let first = panel[0].1;
    canvas.text(MARGIN, top + 16.0, &caption(first)).size(15.0).bold().draw();
    let top = top + CAPTION;
    let bottom = top + ROW * panel.len() as f64;
    let in_unit = |value: i64| value as f64 / if first.statistic.is_share() { 1e4 } else { 1e6 };
    // The axis covers a tenth of the old value at least, so that a tiny difference looks tiny.
    let mut widest = first.was / 10;
    for (_, shift) in panel {
        let (low, high) = shift.interval.unwrap_or_default();
        widest = widest.max(shift.difference.abs()).max(-low).max(high);
    }
    let most = round_up(in_unit(widest).max(0.002));
    let x = |value: f64| MIDDLE + (RIGHT - MIDDLE) * value / most;
    canvas.rect(LEFT, top, RIGHT, bottom, palette::LANE);
    for tick in [-1.0, -0.5, 0.0, 0.5, 1.0].map(|share| share * most) {
        let (label, line) =
            if tick == 0.0 { ("0".to_owned(), palette::SUBTLE) } else { (format!("{:+}", tick as f32), palette::GRID) };
        canvas.rect(x(tick) - 0.5, top, x(tick) + 0.5, bottom, line);
        canvas.text(x(tick), bottom + 13.0, &label).size(13.0).colour(palette::SUBTLE).centre().draw();
    }
    for (number, (label, shift)) in panel.iter().enumerate() {
        let y = top + ROW * (number as f64 + 0.5);
        let end = x(in_unit(shift.difference));
        canvas.text(LEFT - 12.0, y, &shorten(label, 34)).right().draw();
        canvas.rect(end.min(MIDDLE), y - 9.0, end.max(MIDDLE), y + 9.0, colour(shift.judgement));
        if let Some((low, high)) = shift.interval {
            let [low, high] = [low, high].map(|value| x(in_unit(value)));
            canvas.rect(low, y - 0.75, high, y + 0.75, palette::TEXT);
            for end in [low, high] {
                canvas.rect(end - 0.75, y - 5.0, end + 0.75, y + 5.0, palette::TEXT);
            }
        }
        draw_numbers(canvas, shift, y);
    }
}

fn draw_numbers(canvas: &mut Canvas, shift: &Shift, y: f64) {
    let Cells { was, is, difference, interval, .. } = Cells::new(shift);
    let result = canvas.text(RIGHT + 16.0, y, word(shift));
    if shift.judgement.differs() { result.bold() } else { result.colour(palette::SUBTLE) }.draw();
    let mut numbers = format!("{was} → {is}   {difference}");
    if shift.judgement != Judgement::Same && shift.interval.is_some() {
        numbers += &format!(" ({interval})");
    }
    canvas.text(RIGHT + 172.0, y, &numbers).draw();
}
