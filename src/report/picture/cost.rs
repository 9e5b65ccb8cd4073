//! `cost.png`: the nodes and their price over time, above the disturbed pods and requests.

use clustersim_base::text::shorten;
use clustersim_base::words::grouped;
use clustersim_canvas::{Canvas, Colour, HEADER, MARGIN, Swatch, WIDTH, palette};

use super::axis::{Panel, round_up};
use super::{header, marks};
use crate::Report;
use crate::fleet::Point;

const HEIGHT: f64 = 130.0;
const GAP: f64 = 50.0;

/// A panel. `figure` is the name of its totals in [`Fleet::figures`](crate::fleet::Fleet::figures).
struct Curve {
    figure: &'static str,
    caption: &'static str,
    /// From the back to the front.
    layers: &'static [Layer],
}

type Layer = (fn(&Point) -> f64, Colour);

const CURVES: [Curve; 5] = [
    Curve {
        figure: "nodes",
        caption: "Nodes",
        layers: &[
            (|it| it.bill.nodes as f64, palette::OTHER),
            (|it| (it.bill.nodes - it.starting) as f64, palette::BLUE),
        ],
    },
    Curve { figure: "cost", caption: "Dollars per hour", layers: &[(|it| it.bill.hourly.dollars(), palette::GREEN)] },
    Curve {
        figure: "pending",
        caption: "Pods without a node",
        layers: &[(|it| it.pending_pods as f64, palette::ORANGE)],
    },
    Curve { figure: "moved", caption: "Pods moved so far", layers: &[(|it| it.pods_moved as f64, palette::PURPLE)] },
    Curve {
        figure: "failed",
        caption: "Failed requests so far",
        layers: &[(|it| it.failed_requests as f64, palette::VERMILLION)],
    },
];

pub fn draw(report: &Report) -> Canvas {
    let fleet = report.fleet.as_ref().expect("the picture applies to runs with a cloud");
    let figures = crate::summary::fleet::figures(fleet, !report.model.traffic.is_empty());
    let totals = |curve: &'static Curve| Some((curve, &figures.iter().find(|(name, _)| *name == curve.figure)?.1));
    let curves: Vec<(&Curve, &String)> = CURVES.iter().filter_map(totals).collect();
    let (start, end) = (report.window.start, report.window.end);
    let panel = |top: f64| Panel { left: 110.0, top, right: WIDTH - MARGIN, bottom: top + HEIGHT, start, end };
    let labels = marks::labels(report, &panel(0.0), &mut Canvas::new(WIDTH, 100.0));
    let top = HEADER + 40.0 + labels.height();
    let mut canvas = Canvas::new(WIDTH, top + curves.len() as f64 * (HEIGHT + GAP) + 12.0);
    let legend = [(palette::BLUE, "nodes that have joined"), (palette::OTHER, "machines that are ordered and billed")];
    header(
        &mut canvas,
        report,
        "Cost beside disruption",
        &legend.map(|(it, text)| (Swatch::Fill(it.lighter(0.6)), text.to_owned())),
    );
    for (index, (curve, totals)) in curves.iter().enumerate() {
        let panel = panel(top + index as f64 * (HEIGHT + GAP));
        let caption = panel.top - 16.0 - if index == 0 { labels.height() + 6.0 } else { 0.0 };
        let width = canvas.text(panel.left, caption, curve.caption).size(15.0).bold().draw();
        let totals = shorten(&format!("whole run: {totals}"), 150);
        canvas.text(panel.left + width + 16.0, caption, &totals).size(14.0).colour(palette::SUBTLE).draw();
        let is_count = curve.figure != "cost";
        let most = round_up(
            fleet.points.iter().map(curve.layers[0].0).fold(if is_count { 3.0 } else { 0.03 }, f64::max) * 1.05,
        );
        panel.ground(&mut canvas);
        marks::bands(report, &panel, &mut canvas);
        panel.time_grid(&mut canvas);
        panel.value_axis(&mut canvas, most, |value| match is_count {
            true if value.fract() == 0.0 => grouped(value as u64),
            true => String::new(),
            false => format!("{value:.2}"),
        });
        for (value, colour) in curve.layers {
            let mut line = Vec::new();
            for pair in fleet.points.windows(2).filter(|pair| pair[1].at > start && pair[0].at < end) {
                let (from, until, y) =
                    (panel.x(pair[0].at.max(start)), panel.x(pair[1].at.min(end)), panel.y(value(&pair[0]), most));
                canvas.rect(from, y, until, panel.bottom, colour.lighter(0.6));
                line.extend([(from, y), (until, y)]);
            }
            canvas.line(&line, *colour, 2.0);
        }
        marks::lines(report, &panel, &mut canvas);
        if index + 1 == curves.len() {
            panel.time_labels(&mut canvas);
        }
    }
    labels.draw(&mut canvas, top - 6.0, top);
    canvas
}
