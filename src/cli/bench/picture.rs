//! `sim bench --picture`: the CPU time and the memory of whole clusters against their size.

use clustersim_base::Order;
use clustersim_base::maths::{ln, pow};
use clustersim_base::words::grouped;
use clustersim_canvas::{Canvas, Colour, MARGIN, Swatch, WIDTH, palette};

use super::cluster::{ClusterFigures, ClusterStart};

const HEIGHT: f64 = 720.0;
const TOP: f64 = 180.0;
const BOTTOM: f64 = 630.0;
const PANEL: f64 = 650.0;
const SERIES: [(ClusterStart, Colour, &str); 2] = [
    (ClusterStart::Running, palette::BLUE, "running from the start"),
    (ClusterStart::Empty, palette::ORANGE, "brought up from nothing"),
];

/// A logarithmic axis between two powers of ten.
struct Axis {
    powers: (i32, i32),
    pixels: (f64, f64),
}

impl Axis {
    /// The shortest axis that shows all values, which must be positive.
    fn new(values: impl Iterator<Item = f64>, pixels: (f64, f64)) -> Axis {
        // Without the tolerance, rounding could add a whole power to an axis that ends at 1,000.
        let powers = values.map(power_of).map(|power| ((power + 1e-9).floor() as i32, (power - 1e-9).ceil() as i32));
        let (low, high) = powers.reduce(|one, other| (one.0.min(other.0), one.1.max(other.1))).unwrap_or_default();
        Axis { powers: (low, high.max(low + 1)), pixels }
    }

    fn pixel(&self, value: f64) -> f64 {
        let share = (power_of(value) - f64::from(self.powers.0)) / f64::from(self.powers.1 - self.powers.0);
        self.pixels.0 + share * (self.pixels.1 - self.pixels.0)
    }

    fn ticks(&self) -> impl Iterator<Item = (f64, String)> {
        let values = (self.powers.0..=self.powers.1).map(|power| pow(10.0, f64::from(power)));
        values.map(|value| (self.pixel(value), number(value)))
    }
}

fn power_of(value: f64) -> f64 {
    ln(value) / ln(10.0)
}

/// `1,200`, `3.4`, `0.05`.
fn number(value: f64) -> String {
    let decimals = match value {
        10.0.. => return grouped(value.round() as u64),
        1.0.. => format!("{value:.1}"),
        _ => format!("{value:.3}"),
    };
    decimals.trim_end_matches('0').trim_end_matches('.').to_owned()
}

pub fn draw(clusters: &[ClusterFigures]) -> Canvas {
    let mut canvas = Canvas::new(WIDTH, HEIGHT);
    canvas.text(MARGIN, 40.0, "Time and memory against the size of a cluster").size(32.0).bold().draw();
    let about = "bench-cluster: the whole control plane, 30 pods per node, one node lost; logarithmic axes";
    canvas.text(MARGIN, 80.0, about).size(20.0).colour(palette::SUBTLE).draw();
    let mut x = MARGIN;
    for (_, colour, name) in SERIES {
        canvas.swatch(x, 116.0, &Swatch::Line(colour));
        x += 60.0 + canvas.text(x + 28.0, 116.0, name).size(20.0).draw();
    }
    panel(&mut canvas, 110.0, "CPU time (s)", clusters, |cluster| cluster.cpu_seconds);
    panel(&mut canvas, 890.0, "Peak memory (MB)", clusters, |cluster| (cluster.peak_bytes as f64 / 1e6).max(1.0));
    canvas
}

fn panel(canvas: &mut Canvas, left: f64, title: &str, clusters: &[ClusterFigures], value: fn(&ClusterFigures) -> f64) {
    let right = left + PANEL;
    let across = Axis::new(clusters.iter().map(|cluster| f64::from(cluster.nodes)), (left, right));
    let up = Axis::new(clusters.iter().map(value), (BOTTOM, TOP));
    canvas.rect(left, TOP, right, BOTTOM, palette::LANE);
    canvas.text(left, TOP - 20.0, title).size(21.0).bold().draw();
    canvas.text(left + PANEL / 2.0, BOTTOM + 56.0, "nodes").size(19.0).colour(palette::SUBTLE).centre().draw();
    for (x, text) in across.ticks() {
        canvas.rect(x - 0.5, TOP, x + 0.5, BOTTOM, palette::BORDER);
        canvas.text(x, BOTTOM + 22.0, &text).size(19.0).colour(palette::SUBTLE).centre().draw();
    }
    for (y, text) in up.ticks() {
        canvas.rect(left, y - 0.5, right, y + 0.5, palette::BORDER);
        canvas.text(left - 12.0, y, &text).size(19.0).colour(palette::SUBTLE).right().draw();
    }
    for (start, colour, _) in SERIES {
        let mut own: Vec<&ClusterFigures> = clusters.iter().filter(|cluster| cluster.start == start).collect();
        own.order_by_key(|cluster| cluster.nodes);
        let point = |cluster: &&ClusterFigures| (across.pixel(f64::from(cluster.nodes)), up.pixel(value(cluster)));
        let points: Vec<(f64, f64)> = own.iter().map(point).collect();
        canvas.line(&points, colour, 2.5);
        for (cluster, (x, y)) in own.into_iter().zip(points) {
            canvas.rect(x - 5.0, y - 5.0, x + 5.0, y + 5.0, colour);
            let text = number(value(cluster));
            match start {
                ClusterStart::Running => canvas.text(x + 9.0, (y + 15.0).min(BOTTOM - 12.0), &text).size(18.0).draw(),
                // The first label would overlap the axis labels.
                ClusterStart::Empty if x < left + 20.0 => canvas.text(x + 4.0, y - 30.0, &text).size(18.0).draw(),
                ClusterStart::Empty => canvas.text(x + 6.0, y - 20.0, &text).size(18.0).centre().draw(),
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_axis_spans_the_powers_of_ten_around_its_values() {
        let labels = |values: &[f64]| -> Vec<String> {
            Axis::new(values.iter().copied(), (0.0, 1.0)).ticks().map(|(_, text)| text).collect()
        };
        assert_eq!(labels(&[0.04, 3.0]), ["0.01", "0.1", "1", "10"]);
        assert_eq!(labels(&[100.0, 1_000.0]), ["100", "1,000"]);
        assert_eq!(labels(&[100.0]), ["100", "1,000"]);
        assert_eq!(Axis::new([1.0, 100.0].into_iter(), (600.0, 200.0)).pixel(10.0).round(), 400.0);
    }
}
