//! The comparison of two scenarios over the same seeds, as text, Markdown, JSON, CSV and a picture.
//! The statistics are in [`clustersim_analysis::chance`].

pub mod picture;
pub mod text;

use clustersim_analysis::chance::{Judgement, Samples, Shift, Statistic};
use clustersim_analysis::metrics::OutcomeKind;
use clustersim_base::text::cell;
use serde::Serialize;

use crate::regress::figures::shown;
use crate::sweep::Outcome;

/// How the figures have moved from one scenario to another.
pub struct Differences {
    /// The names of the old and the new scenario.
    pub labels: [String; 2],
    pub seeds: usize,
    pub shifts: Vec<Shift>,
}

/// A [`Shift`] in JSON. Shares of the seeds are numbers from 0 to 1.
#[derive(Serialize)]
pub struct ShiftJson {
    figure: String,
    unit: &'static str,
    statistic: Statistic,
    seeds: usize,
    was: f64,
    is: f64,
    difference: f64,
    low: Option<f64>,
    high: Option<f64>,
    result: Judgement,
    /// `null` for a figure that only explains.
    outcome: Option<OutcomeKind>,
}

/// The figures and expectations of runs, which are in the order of their seeds.
pub fn samples(outcomes: &[Outcome]) -> Samples {
    let mut samples = Samples::new(outcomes);
    let judged = outcomes.iter().find(|outcome| !outcome.expectations.is_empty());
    for (position, expectation) in judged.into_iter().flat_map(|outcome| &outcome.expectations).enumerate() {
        let held = Vec::from_iter(outcomes.iter().map(|outcome| Some(outcome.expectations.get(position)?.held)));
        samples.add_expectation(position, &expectation.description, &held);
    }
    samples
}

fn unit(shift: &Shift) -> &'static str {
    if shift.statistic.is_share() { "share of seeds" } else { shift.metric.unit().name() }
}

impl Differences {
    pub fn differing(&self) -> impl Iterator<Item = &Shift> {
        self.shifts.iter().filter(|shift| shift.judgement.differs())
    }

    pub fn json(&self) -> Vec<ShiftJson> {
        let number = |millionths: i64| millionths as f64 / 1e6;
        let of_shift = |shift: &Shift| ShiftJson {
            figure: shift.name.clone(),
            unit: unit(shift),
            statistic: shift.statistic,
            seeds: shift.seeds,
            was: number(shift.was),
            is: number(shift.is),
            difference: number(shift.difference),
            low: shift.interval.map(|(low, _)| number(low)),
            high: shift.interval.map(|(_, high)| number(high)),
            result: shift.judgement,
            outcome: shift.outcome,
        };
        self.shifts.iter().map(of_shift).collect()
    }
}

/// One row per comparison and figure. The first five columns are those of two single runs.
pub fn csv(all: &[Differences]) -> std::io::Result<Vec<u8>> {
    fn word(value: impl Serialize) -> std::io::Result<String> {
        Ok(serde_json::to_value(value)?.as_str().unwrap_or_default().to_owned())
    }
    let mut writer = csv::Writer::from_writer(Vec::new());
    writer.write_record("figure,unit,a,b,difference,low,high,statistic,seeds,result,label_a,label_b".split(','))?;
    for differences in all {
        for shift in &differences.shifts {
            let mut row = vec![shift.name.clone(), unit(shift).to_owned()];
            row.extend([shift.was, shift.is, shift.difference].map(|value| shown(Some(value))));
            row.extend(shift.interval.map(|(low, high)| [shown(Some(low)), shown(Some(high))]).unwrap_or_default());
            row.extend([word(shift.statistic)?, shift.seeds.to_string(), word(shift.judgement)?]);
            row.extend(differences.labels.clone());
            writer.write_record(row.iter().map(|text| cell(text)))?;
        }
    }
    writer.into_inner().map_err(|error| error.into_error())
}
