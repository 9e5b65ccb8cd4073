//! Compares two runs by their records: figures, expectations, and where they first differ.

mod labels;
pub mod over_seeds;
mod picture;
mod rows;

use std::path::Path;

use clustersim_analysis::Analysis;
use clustersim_analysis::chance::Samples;
use clustersim_analysis::metrics::{Metric, Readings};
use clustersim_base::Order;
use clustersim_base::text::printable;
use clustersim_canvas::Canvas;
use clustersim_manifest::InputError;
use clustersim_report::answer::doubts_about_input;
use clustersim_report::folder::{self, pictures};
use clustersim_report::{Report, ReportError};
use clustersim_simulator::engine::record::Record;
pub use rows::ComparedFigure;
use serde_json::{Value, json};

use super::difference::{self, DifferenceSearch, FirstDifference};
use super::facts::Facts;
use super::figures::shown;
use super::text;
use crate::differences::text::distinct;
use crate::doubts;
use crate::layout::{columns, indented};
use crate::options::OptionTable;
use crate::sweep;
use crate::sweep::slide::{self, LaneGroup, WantedFigure};

const TABLE: &str = "compare.csv";
const PICTURE: &str = "compare.png";

/// The names of the files of a comparison.
pub fn files(plots: bool) -> Vec<String> {
    let mut names = vec![TABLE.to_owned()];
    if plots {
        names.extend(pictures::files(PICTURE));
    }
    names
}

fn write(
    dir: &Path,
    csv: &dyn Fn() -> std::io::Result<Vec<u8>>,
    draw: Option<&dyn Fn() -> Canvas>,
) -> Result<(), ReportError> {
    let table = folder::write(dir, TABLE, |path| std::fs::write(path, csv()?));
    table.and(draw.map_or_else(|| pictures::remove(dir, PICTURE), |draw| pictures::write(dir, PICTURE, draw)))
}

/// A run. Reports call the two runs A and B.
pub struct ComparedRun {
    /// The name by which the user called it.
    pub label: String,
    /// The scenario with all settings applied, as JSON. Empty if it is not known.
    pub scenario: String,
    pub record: Record,
}

/// The comparison of two runs.
pub struct RunComparison<'r> {
    pub a: &'r ComparedRun,
    pub b: &'r ComparedRun,
    /// What differs between the runs: name, seed, settings.
    pub labels: [String; 2],
    outcomes: OptionTable,
    pub rows: Vec<ComparedFigure>,
    /// (description, results of A and B). The outer `None`: that run has no such expectation. The
    /// inner `None`: it ended too early to judge it.
    pub expectations: Vec<(String, [Option<Option<bool>>; 2])>,
    pub difference: Option<Box<FirstDifference>>,
    /// The doubts about both inputs.
    doubts: Vec<String>,
}

impl<'r> RunComparison<'r> {
    pub fn new(a: &'r ComparedRun, b: &'r ComparedRun) -> RunComparison<'r> {
        let difference = match difference::first(&Facts::from_record(&a.record), &Facts::from_record(&b.record)) {
            DifferenceSearch::Difference(difference) => Some(difference),
            DifferenceSearch::Equal | DifferenceSearch::Incomplete => None,
        };
        let readings = [a, b].map(|run| Readings::new(&Analysis::new(&run.record)));
        let samples = readings.each_ref().map(|run| Samples::new(&[run]));
        RunComparison {
            outcomes: OptionTable::of_pair(["A", "B"], samples.each_ref(), &[]),
            a,
            b,
            labels: labels::distinguish([a, b]),
            rows: rows::side_by_side(&readings[0], &readings[1]),
            expectations: expectations(&a.record, &b.record),
            difference,
            doubts: distinct([a, b].into_iter().flat_map(|run| doubts_about_input(&run.record))),
        }
    }

    /// Whether both outcomes are the same, fact by fact.
    pub fn equal(&self) -> bool {
        self.a.record.digest == self.b.record.digest
    }

    /// The terminal output.
    pub fn text(&self) -> String {
        let described = |letter: &str, label: &str, run: &ComparedRun| {
            let scenario = &run.record.scenario;
            let length = scenario.end.since(scenario.start).as_secs();
            let called = if label == run.label { String::new() } else { format!("{}: ", run.label) };
            let (label, called, name) = (printable(label), printable(&called), printable(&scenario.name));
            format!("{letter}  {label}  ({called}{name}, seed {}, {length} s)\n", scenario.seed)
        };
        let [a, b] = &self.labels;
        let mut text = described("A", a, self.a) + &described("B", b, self.b) + &doubts::lines(&self.doubts) + "\n";
        let outcomes = self.outcomes.grid(false);
        if !outcomes.is_empty() {
            text += &(indented(&outcomes, 2) + "\n");
        }
        let mut table = vec![["figure", "A", "B", "B - A", ""].map(str::to_owned)];
        let mut shown = Vec::from_iter(self.rows.iter().filter(|row| !rows::is_empty(row)));
        // The table of outcomes has the real length of an outage, not that which was noticed.
        shown.retain(|row| row.metric != Metric::Down);
        shown.order_by_key(|row| !row.differs());
        for row in shown {
            let [a, b, change] = row.cells();
            table.push([printable(&row.words).into_owned(), a, b, change, row.metric.unit().name().to_owned()]);
        }
        text.push_str(&indented(&columns(&table, true), 2));
        if self.rows.iter().any(|row| row.metric == Metric::Unavailable) {
            text.push_str(
                "  Unavailable pods are the control plane's view: they count only from when it notices their loss.\n",
            );
        }
        if self.rows.iter().any(ComparedFigure::differs) {
            text.push_str("  Two runs also differ by chance. --seeds 0..30 tells which scenario is better.\n");
        }
        if !self.expectations.is_empty() {
            let mark = |held: Option<Option<bool>>| match held {
                None => " ",
                Some(None) => "-",
                Some(Some(true)) => "✓",
                Some(Some(false)) => "✗",
            };
            text.push_str("\n  A B  expectation\n");
            for (description, held) in &self.expectations {
                let description = printable(description);
                text.push_str(&format!("  {} {}  {description}\n", mark(held[0]), mark(held[1])));
            }
        }
        text.push('\n');
        match &self.difference {
            Some(difference) => text.push_str(&indented(&text::of_difference(difference, ["A", "B"]), 2)),
            None if self.equal() => text.push_str("  no difference: the outcomes are the same, event by event\n"),
            None => text.push_str("  the recorded events are the same\n"),
        }
        text
    }

    /// The lines that end the output.
    pub fn digests(&self) -> String {
        format!("digest {} of A\ndigest {} of B\n", self.a.record.digest, self.b.record.digest)
    }

    /// Draws one figure of both runs, for a slide.
    pub fn slide(&self, wanted: &WantedFigure) -> Result<Canvas, InputError> {
        let [a, b] = [self.a, self.b].map(|run| [sweep::Outcome::from_record(&run.record)]);
        let groups = [
            LaneGroup { label: self.labels[0].clone(), outcomes: &a },
            LaneGroup { label: self.labels[1].clone(), outcomes: &b },
        ];
        slide::draw(wanted, &self.a.record.scenario.name, &groups)
    }

    /// Writes `compare.csv` and `compare.png`.
    pub fn write(&self, dir: &Path, plots: bool) -> Result<(), ReportError> {
        let draw = || picture::draw(self, &Report::new(&self.a.record), &Report::new(&self.b.record));
        write(dir, &|| self.csv(), plots.then_some(&draw))
    }

    /// The contents of `compare.csv`, with the labels and digests. Lists have A first, then B.
    pub fn json(&self) -> Value {
        let number = |value: Option<Option<i64>>| value.flatten().map(|millionths| millionths as f64 / 1e6);
        let figure = |row: &ComparedFigure| json!({ "name": row.name, "unit": row.metric.unit().name(), "values": row.values.map(number) });
        let expectations = self.expectations.iter().map(|(name, held)| json!({ "description": name, "held": held }));
        json!({
            "format": 1,
            "equal": self.equal(),
            "labels": self.labels,
            "digests": [self.a.record.digest.to_string(), self.b.record.digest.to_string()],
            "figures": Vec::from_iter(self.rows.iter().map(figure)),
            "expectations": Vec::from_iter(expectations),
            "doubts": self.doubts,
        })
    }

    fn csv(&self) -> std::io::Result<Vec<u8>> {
        let mut writer = csv::Writer::from_writer(Vec::new());
        let cell = |value: Option<Option<i64>>| value.flatten().map_or_else(String::new, |value| shown(Some(value)));
        let mut record = |cells: [&str; 5]| {
            writer.write_record(cells.map(clustersim_base::text::cell)).map_err(std::io::Error::other)
        };
        record(["figure", "unit", "a", "b", "difference"])?;
        for row in &self.rows {
            let [a, b] = row.values;
            let difference = match (a.flatten(), b.flatten()) {
                (Some(a), Some(b)) => shown(Some(b - a)),
                _ => String::new(),
            };
            record([&row.name, row.metric.unit().name(), &cell(a), &cell(b), &difference])?;
        }
        for (description, held) in &self.expectations {
            let [a, b] = held.map(|held| match held.flatten() {
                None => "",
                Some(true) => "1",
                Some(false) => "0",
            });
            record([&format!("expectation: {description}"), "held", a, b, ""])?;
        }
        writer.into_inner().map_err(|error| error.into_error())
    }
}

fn expectations(a: &Record, b: &Record) -> Vec<(String, [Option<Option<bool>>; 2])> {
    use clustersim_simulator::engine::record::Verdict;
    let of = |record: &Record, wanted: &Verdict| {
        let is_same =
            |verdict: &&Verdict| verdict.is_named(&wanted.description) || wanted.is_named(&verdict.description);
        let verdict = record.expectations.iter().find(is_same)?;
        Some(verdict.reached.then_some(verdict.held))
    };
    let mut all: Vec<(String, [Option<Option<bool>>; 2])> = Vec::new();
    for verdict in a.expectations.iter().chain(b.expectations.iter().filter(|verdict| of(a, verdict).is_none())) {
        if !all.iter().any(|(known, _)| verdict.is_named(known)) {
            all.push((verdict.description.to_string(), [of(a, verdict), of(b, verdict)]));
        }
    }
    all
}
