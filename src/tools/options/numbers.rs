//! The headings and numbers of a column, as the terminal, the picture and the page show them.

use clustersim_analysis::chance::EXPECTATION;
use clustersim_analysis::metrics::{Metric, Unit, decimals_for};
use clustersim_analysis::options::{Cell, Column};
use clustersim_base::text::shorten;

/// The symbol of a multiple of the first option's value.
pub const RELATIVE: &str = "×";

/// The unit and the digits of one column.
pub struct Scale {
    /// A value in the unit of its metric is divided by this.
    pub divisor: f64,
    pub symbol: &'static str,
    pub decimals: usize,
}

impl Scale {
    pub fn new(column: &Column) -> Scale {
        let unit = column.metric.unit();
        let loss = |mean: f64| if unit == Unit::Uptime { 100.0 - mean } else { mean };
        let losses = Vec::from_iter(column.cells.iter().filter_map(|cell| cell.mean).map(loss).filter(|it| *it > 0.0));
        let most = losses.iter().copied().fold(0.0, f64::max);
        let first = column.cells[0].mean.filter(|mean| *mean > 0.0 && column.cells.len() > 1);
        let (divisor, symbol) = if column.metric == EXPECTATION {
            (0.01, "%")
        } else if unit == Unit::Seconds && most >= 7200.0 {
            (3600.0, "h")
        } else if unit == Unit::Seconds && most >= 600.0 {
            (60.0, "min")
        } else if let (Unit::Cores, Some(first)) = (unit, first) {
            (first, RELATIVE)
        } else {
            (1.0, unit.symbol())
        };
        // Two digits of the smallest loss, but no more than four of the largest.
        let least = losses.iter().copied().fold(most, f64::min).max(most / 100.0) / divisor;
        let decimals = if unit == Unit::Cores {
            2
        } else if least >= 100.0 || most == 0.0 {
            0
        } else {
            decimals_for((least * 1e6) as u64)
        };
        Scale { divisor, symbol, decimals }
    }

    pub fn digits(&self, value: f64) -> String {
        format!("{:.*}", self.decimals, value / self.divisor)
    }

    /// `38.0 ±4.1 % in 9 runs`, `never in 3 runs` or `none`.
    pub fn cell(&self, metric: Metric, cell: &Cell) -> String {
        let of_runs =
            |runs: usize| if cell.seeds > 1 { format!(" in {runs} of {}", cell.seeds) } else { String::new() };
        if cell.never > 0 {
            return format!("no end{}", of_runs(cell.never));
        }
        let Some(mean) = cell.mean else { return "-".to_owned() };
        if metric == EXPECTATION {
            return if cell.hit == 0 { "holds".to_owned() } else { format!("fails{}", of_runs(cell.hit)) };
        }
        if cell.hit == 0 && (metric.is_size_of_incident() || metric.unit() == Unit::Share) {
            return "none".to_owned();
        }
        let mut parts = vec![self.digits(mean)];
        let reach = cell.interval.map(|(low, high)| self.digits((mean - low).max(high - mean)));
        parts.extend(reach.filter(|digits| !digits.trim_matches(['0', '.']).is_empty()).map(|it| format!("±{it}")));
        parts.push(self.symbol.to_owned());
        let is_rare = metric.is_size_of_incident() && cell.hit < cell.seeds;
        parts.join(" ").trim_end().to_owned() + &if is_rare { of_runs(cell.hit) } else { String::new() }
    }
}

/// The plain name of a column, and its Service, workload or expectation if it needs one.
pub fn heading(column: &Column) -> [String; 2] {
    let name = match column.metric {
        Metric::FailedShare => "failed requests",
        Metric::WorkloadAvailability => "availability",
        Metric::WorkloadLongestIncident => "longest outage",
        EXPECTATION => "expectation",
        other => other.row().label,
    };
    let subject = column.words.subject.as_deref().unwrap_or_default();
    if column.metric.is_total() {
        return [name.replace("{}", subject), String::new()];
    }
    let of = column.words.source.as_deref().or(column.has_siblings.then_some(subject)).unwrap_or_default();
    [name.to_owned(), shorten(&of.strip_prefix("default/").unwrap_or(of).replace('_', " "), 22)]
}
