//! The figures of a run as baselines and comparisons keep them: by name, and with a sign.

use clustersim_analysis::Analysis;
use clustersim_analysis::metrics::{self, Metric, Readings, Source};
use clustersim_simulator::engine::record::Record;

/// A figure of a run. Its value is in millionths of the unit, so that comparisons need no rounding.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Figure {
    /// `fault1.default/web.ready_again_after`, `traffic.default/web.ok`, `counts.pods`.
    pub name: String,
    /// The same in words: `power loss of worker-3: default/web ready again`.
    pub words: String,
    /// `None` if it did not happen.
    pub value: Option<i64>,
    pub metric: Metric,
}

/// The figures that a baseline has. A baseline is compared in those that it was recorded with.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Coverage {
    /// The recovery from faults, cost and totals. Baselines that compare the digest need no more.
    Faults,
    /// The same, and the recovery from steps.
    Steps,
    All,
}

/// The figures of a run, in the order of reports.
pub fn figures(record: &Record, coverage: Coverage) -> Vec<Figure> {
    let readings = Readings::new(&Analysis::new(record));
    let mut all = metrics::figures(&[&readings]);
    all.retain(|figure| match coverage {
        Coverage::Faults => figure.metric.is_in_first_baselines() && !matches!(figure.source, Source::Step(_)),
        Coverage::Steps => figure.metric.is_in_first_baselines(),
        Coverage::All => true,
    });
    all.iter().map(|figure| measured(figure, &readings)).collect()
}

/// A figure with its value in one run.
pub fn measured(figure: &metrics::Figure, run: &Readings) -> Figure {
    Figure {
        name: figure.name(),
        words: figure.label(&[run]),
        value: figure.value_in(run).map(|millionths| i64::try_from(millionths).unwrap_or(i64::MAX)),
        metric: figure.metric,
    }
}

/// The value that a run without a figure of this name has, if it has one.
pub fn if_absent(name: &str) -> Option<Option<i64>> {
    Metric::of_figure(name)?.is_zero_if_absent().then_some(Some(0))
}

/// A value with up to six decimal places; `-` if it did not happen.
pub fn shown(value: Option<i64>) -> String {
    let Some(value) = value else { return "-".to_owned() };
    let sign = if value < 0 { "-" } else { "" };
    let (whole, rest) = (value.unsigned_abs() / 1_000_000, value.unsigned_abs() % 1_000_000);
    let text = format!("{sign}{whole}.{rest:06}");
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// The difference with its sign.
pub fn change(was: Option<i64>, is: Option<i64>) -> String {
    match (was, is) {
        (Some(was), Some(is)) if is > was => format!("+{}", shown(Some(is - was))),
        (Some(was), Some(is)) => shown(Some(is - was)),
        (Some(_), None) => "gone".to_owned(),
        (None, Some(_)) => "new".to_owned(),
        (None, None) => String::new(),
    }
}
