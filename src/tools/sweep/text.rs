//! The terminal output of a sweep. Its last line is the digest.

use clustersim_analysis::metrics::{Metric, Source};
use clustersim_base::text::{printable, shorten};
use clustersim_base::words::grouped;

use super::study;
use super::summary::{Statistics, SweepSummary, VariationSummary};
use crate::differences;
use crate::layout::{columns, indented};

/// The maximum number of failing seeds in the output. `summary.json` has all of them.
const MOST_FAILING: usize = 20;

/// The maximum number of faults in the output.
const MOST_FAULTS: usize = 12;

/// The maximum number of figures in the comparison of variations.
const MOST_COLUMNS: usize = 6;

/// The complete summary, ending in `digest <32 hex>` and a newline.
pub fn summary(summary: &SweepSummary) -> String {
    let runs = grouped(summary.held.runs as u64);
    let mut text = format!("{}  seeds {} to {}, {runs} runs\n", summary.name, summary.first_seed, summary.last_seed);
    text.push_str(&indented(&crate::doubts::lines(&summary.doubts), 2));
    for (number, fault) in summary.faults.iter().enumerate().take(MOST_FAULTS) {
        // Those drawn at random come last, and have no numbers in the names of figures.
        let name = if fault.starts_with(super::summary::AT_RANDOM) {
            "fault".to_owned()
        } else {
            format!("fault{}", number + 1)
        };
        text.push_str(&format!("  {name}  {}\n", printable(fault)));
    }
    if summary.faults.len() > MOST_FAULTS {
        text.push_str(&format!(
            "  ... {} more faults, see summary.json\n",
            grouped((summary.faults.len() - MOST_FAULTS) as u64)
        ));
    }
    for (name, step) in summary.steps.iter().take(MOST_FAULTS) {
        text.push_str(&format!("  {name}  {}\n", printable(step)));
    }
    for comparison in &summary.differences {
        text.push('\n');
        text.push_str(&indented(&differences::text::section(comparison), 2));
    }
    let telling = summary.telling_figures();
    for part in &summary.variations {
        text.push('\n');
        if !part.values.is_empty() {
            let values: Vec<String> = part.values.iter().map(|(path, value)| format!("{path}={value}")).collect();
            text.push_str(&format!("  {}\n", printable(&values.join("  "))));
        }
        text.push_str(&table(&telling, part));
        for expectation in &part.expectations {
            let held = &expectation.held;
            let mark = if held.held == held.runs { "✓" } else { "✗" };
            let interval = format!("95 % interval {:.1} to {:.1} %", held.low * 100.0, held.high * 100.0);
            text.push_str(&format!(
                "  {mark} {}: passed in {} of {} ({interval})\n",
                printable(&expectation.description),
                held.held,
                held.runs
            ));
        }
    }
    let values = |part: &VariationSummary| part.values.values().cloned().collect::<Vec<_>>().join(", ");
    let studies: Vec<_> =
        summary.variations.iter().filter_map(|part| Some((values(part), part.study.as_ref()?))).collect();
    text.push_str(&study::text(&studies));
    text.push_str(&comparison(summary));
    if !summary.failing.is_empty() {
        text.push_str(&format!("\n  {} of {runs} runs failed:\n", grouped(summary.failing.len() as u64)));
    }
    for failing in summary.failing.iter().take(MOST_FAILING) {
        text.push_str(&format!("  {}\n", failing.command));
        let why = failing
            .violations
            .iter()
            .chain(&failing.steps)
            .cloned()
            .chain(failing.expectations.iter().map(|v| format!("{}: {}", v.description, v.seen)));
        for line in why {
            text.push_str(&format!("      {}\n", printable(&line)));
        }
    }
    if summary.failing.len() > MOST_FAILING {
        text.push_str(&format!(
            "  ... {} more in summary.json\n",
            grouped((summary.failing.len() - MOST_FAILING) as u64)
        ));
    }
    text.push_str(&format!("digest {}\n", summary.digest));
    text
}

fn table(telling: &[(usize, bool)], part: &VariationSummary) -> String {
    let mut rows = vec![
        ["figure", "runs", "min", "median", "95 % interval", "mean", "p95", "p99", "max"].map(str::to_owned).to_vec(),
    ];
    for figure in telling.iter().map(|(position, _)| &part.figures[*position]) {
        let shown = |value: f64| figure.of.metric.unit().shown((value * 1e6).round() as u64);
        let number = |value: Option<f64>| value.map_or_else(|| "-".to_owned(), shown);
        let interval = match (figure.median_low, figure.median_high) {
            (Some(low), Some(high)) => format!("{} to {}", shown(low), shown(high)),
            _ => "-".to_owned(),
        };
        let mut row = vec![
            shorten(&figure.figure, 60),
            figure.count.to_string(),
            number(figure.min),
            number(figure.median),
            interval,
        ];
        row.extend([figure.mean, figure.p95, figure.p99, figure.max].map(number));
        rows.push(row);
    }
    aligned(rows)
}

/// The columns in the comparison of the variations of a trace.
const OF_TRACE: [Metric; 5] =
    [Metric::WaitMean, Metric::WaitP95, Metric::Makespan, Metric::CpuUtilisation, Metric::GpuUtilisation];

fn totals(part: &VariationSummary, is_shown: fn(Metric) -> bool) -> impl Iterator<Item = &Statistics> {
    part.figures.iter().filter(move |it| it.of.source == Source::All && is_shown(it.of.metric)).take(MOST_COLUMNS)
}

/// Cost beside disruption, or the waits of batch pods, with one row per variation.
fn comparison(summary: &SweepSummary) -> String {
    let [first, _, ..] = &summary.variations[..] else { return String::new() };
    let has = |metric: Metric| first.figures.iter().any(|figure| figure.of.metric == metric);
    let is_shown: fn(Metric) -> bool = if has(Metric::Cost) {
        |metric| !metric.is_detail()
    } else if has(Metric::WaitMean) {
        |metric| OF_TRACE.contains(&metric)
    } else {
        return String::new();
    };
    let names = totals(first, is_shown).map(|figure| figure.figure.trim_start_matches("all.").to_owned());
    let mut rows = vec![["medians".to_owned()].into_iter().chain(names).collect()];
    for part in &summary.variations {
        let values = shorten(&printable(&part.values.values().cloned().collect::<Vec<_>>().join(", ")), 60);
        let median = |it: &Statistics| {
            it.median.map_or("-".to_owned(), |value| it.of.metric.unit().shown((value * 1e6).round() as u64))
        };
        rows.push([values].into_iter().chain(totals(part, is_shown).map(median)).collect());
    }
    format!("\n{}", aligned(rows))
}

/// A table below its header. Empty if it has no other row.
fn aligned(rows: Vec<Vec<String>>) -> String {
    if rows.len() == 1 { String::new() } else { indented(&columns(&rows, false), 2) }
}
