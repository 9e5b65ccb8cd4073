//! The terminal output of a sweep. Its last line is the digest.

use clustersim_analysis::metrics::Metric;
use clustersim_base::text::{printable, shorten};
use clustersim_base::words::grouped;

use super::study;
use super::summary::{Statistics, SweepSummary, VariationSummary};
use crate::differences;
use crate::layout::{columns, indented};

/// The maximum number of failing seeds in the output. `summary.json` has all of them.
const MOST_FAILING: usize = 20;
/// The same below a table of options, unless the output is verbose.
const FEW_FAILING: usize = 2;

/// The maximum number of faults in the output.
const MOST_FAULTS: usize = 12;

/// The complete summary, ending in `digest <32 hex>` and a newline.
pub fn summary(summary: &SweepSummary, is_verbose: bool) -> String {
    let runs = grouped(summary.held.runs as u64);
    let mut text = format!("{}  seeds {} to {}, {runs} runs\n", summary.name, summary.first_seed, summary.last_seed);
    text.push_str(&indented(&crate::doubts::lines(&summary.doubts), 2));
    text += &format!("\n{}", indented(&summary.table.text(is_verbose), 2));
    let is_brief = summary.variations.len() > 1 && !is_verbose;
    if is_brief {
        text += &indented(&differences::text::explanation(&summary.differences), 2);
    } else {
        text += &details(summary, is_verbose);
    }
    let values = |part: &VariationSummary| part.values.values().cloned().collect::<Vec<_>>().join(", ");
    let studies: Vec<_> =
        summary.variations.iter().filter_map(|part| Some((values(part), part.study.as_ref()?))).collect();
    text.push_str(&study::text(&studies));
    let most_failing = if is_brief { FEW_FAILING } else { MOST_FAILING };
    if !summary.failing.is_empty() {
        text.push_str(&format!("\n  {} of {runs} runs failed:\n", grouped(summary.failing.len() as u64)));
    }
    for failing in summary.failing.iter().take(most_failing) {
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
    if summary.failing.len() > most_failing {
        text.push_str(&format!(
            "  ... {} more in summary.json\n",
            grouped((summary.failing.len() - most_failing) as u64)
        ));
    }
    text.push_str(&format!("digest {}\n", summary.digest));
    text
}

/// The faults and steps, by the names that they have in the names of figures.
fn sources(summary: &SweepSummary) -> String {
    let mut text = String::new();
    for (number, fault) in summary.faults.iter().enumerate().take(MOST_FAULTS) {
        // Those drawn at random come last, and have no numbers in the names of figures.
        let number =
            if fault.starts_with(super::summary::AT_RANDOM) { String::new() } else { (number + 1).to_string() };
        text += &format!("  fault{number}  {}\n", printable(fault));
    }
    if summary.faults.len() > MOST_FAULTS {
        text +=
            &format!("  ... {} more faults, see summary.json\n", grouped((summary.faults.len() - MOST_FAULTS) as u64));
    }
    for (name, step) in summary.steps.iter().take(MOST_FAULTS) {
        text += &format!("  {name}  {}\n", printable(step));
    }
    text
}

/// The differences of all figures, and the statistics of each variation.
fn details(summary: &SweepSummary, is_verbose: bool) -> String {
    let mut text = if is_verbose { format!("\n{}", sources(summary)) } else { String::new() };
    for comparison in &summary.differences {
        text += &format!("\n{}", indented(&differences::text::section(comparison), 2));
    }
    let telling = summary.telling_figures();
    for part in &summary.variations {
        text.push('\n');
        if !part.values.is_empty() {
            let values: Vec<String> = part.values.iter().map(|(path, value)| format!("{path}={value}")).collect();
            text += &format!("  {}\n", printable(&values.join("  ")));
        }
        text += &table(&telling, part, is_verbose);
        for expectation in &part.expectations {
            let held = &expectation.held;
            let mark = if held.held == held.runs { "✓" } else { "✗" };
            let interval = format!("95 % interval {:.1} to {:.1} %", held.low * 100.0, held.high * 100.0);
            let description = printable(&expectation.description);
            text += &format!("  {mark} {description}: passed in {} of {} ({interval})\n", held.held, held.runs);
        }
    }
    text
}

/// The figures with their plain names below their faults and steps, or with their names in files.
fn table(telling: &[usize], part: &VariationSummary, is_verbose: bool) -> String {
    let mut rows = vec![
        ["figure", "runs", "min", "median", "95 % interval", "mean", "p95", "p99", "max"].map(str::to_owned).to_vec(),
    ];
    let mut figures = Vec::from_iter(telling.iter().map(|position| &part.figures[*position]));
    if !is_verbose {
        // The table of outcomes has the real length of an outage, not that which was noticed.
        figures.retain(|figure| figure.of.metric != Metric::Down);
        figures.sort_by_key(|figure| &figure.of.source);
    }
    let mut source = "";
    for figure in figures {
        if !is_verbose && figure.fault != source {
            source = &figure.fault;
            let mut heading = vec![String::new(); rows[0].len()];
            heading[0] = format!("{}:", shorten(&printable(source), 50));
            rows.push(heading);
        }
        let shown = |value: f64| figure.of.metric.unit().shown((value * 1e6).round() as u64);
        let number = |value: Option<f64>| value.map_or_else(|| "-".to_owned(), shown);
        let interval = match (figure.median_low, figure.median_high) {
            (Some(low), Some(high)) => format!("{} to {}", shown(low), shown(high)),
            _ => "-".to_owned(),
        };
        let mut row = vec![
            shorten(&if is_verbose { figure.figure.clone() } else { plain_name(figure) }, 60),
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

fn plain_name(figure: &Statistics) -> String {
    let metric = figure.of.metric;
    let indent = if figure.fault.is_empty() { "" } else { "  " };
    let subject = figure.workload.as_ref().map(|subject| subject.replace('_', " "));
    let symbol = metric.unit().symbol();
    let unit = if symbol.is_empty() { String::new() } else { format!(", {symbol}") };
    format!("{indent}{}{unit}", printable(&metric.label_of(subject.as_deref())))
}

/// A table below its header. Empty if it has no other row.
fn aligned(rows: Vec<Vec<String>>) -> String {
    if rows.len() == 1 { String::new() } else { indented(&columns(&rows, false), 2) }
}
