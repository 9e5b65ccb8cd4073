//! Compares few real runs with their predictions, and words the result.

use std::collections::BTreeMap;

use clustersim_base::text::printable;
use clustersim_base::words::count;

use super::history::PODS;
use super::performance::Performance;
use super::play::Play;
use super::prediction::Prediction;
use crate::two_samples::{self, Ruling, judge_one};
use crate::validate::milestones::{Milestone, MilestoneUnit};
use crate::validate::{MilestoneResults, Sides, Validation, ValidationOptions, sorted};
use clustersim_base::ranks::median;

pub fn compare(play: &Play, runs: &[(Prediction, Performance)], wanted: &ValidationOptions) -> Validation {
    let mut validation = Validation {
        options: wanted.clone(),
        seeds: wanted.seeds,
        repeats: runs.len(),
        runtime: "kubernetes",
        ..Validation::default()
    };
    let mut all: BTreeMap<Milestone, (Sides, Vec<Ruling>)> = BTreeMap::new();
    for (number, (prediction, real)) in runs.iter().enumerate() {
        let mut own: BTreeMap<Milestone, Sides> = BTreeMap::new();
        for (index, history) in prediction.histories.iter().enumerate() {
            for (milestone, reached) in history.milestones(play).0 {
                own.entry(milestone).or_default().0.push((number * wanted.seeds + index + 1, reached));
            }
            validation.timelines.0.push(history.ready.clone());
        }
        for (milestone, reached) in real.history.milestones(play).0 {
            own.entry(milestone).or_default().1.push((number + 1, reached));
        }
        for (milestone, sides) in own {
            let ruling = if real.invalid.is_some() { Ruling::Inconclusive } else { judge(&milestone, &sides, wanted) };
            let ((predicted, measured), rulings) = all.entry(milestone).or_default();
            predicted.extend(sides.0);
            measured.extend(sides.1);
            rulings.push(ruling);
        }
        validation.timelines.1.push(real.history.ready.clone());
        validation.invalid.extend(real.invalid.clone());
        validation.length = validation.length.max(real.length);
    }
    // Unchanged counts alone confirm nothing, unless a drain was blocked.
    let has_effect = all.keys().any(|milestone| milestone.unit == MilestoneUnit::Time)
        || runs.iter().any(|(_, real)| real.history.drained.contains(&false));
    if !has_effect {
        validation.invalid.push("no step or fault has changed a pod or a node".to_owned());
    }
    for (milestone, (sides, rulings)) in all {
        let mut row = MilestoneResults::new(milestone, sides, (wanted.seeds * runs.len(), runs.len()), wanted);
        row.comparison.tolerance = tolerance(&row.milestone, &row.predicted, &row.measured, wanted);
        let is_unanimous = rulings.iter().all(|ruling| *ruling == rulings[0]);
        row.comparison.verdict = if is_unanimous && has_effect { rulings[0] } else { Ruling::Inconclusive };
        validation.rows.push(row);
    }
    two_samples::correct(&mut Vec::from_iter(validation.rows.iter_mut().map(|row| &mut row.comparison.p)));
    validation
}

fn judge(milestone: &Milestone, sides: &Sides, wanted: &ValidationOptions) -> Ruling {
    let [predicted, measured] = [&sides.0, &sides.1].map(|side| sorted(side, |reached| reached.phase));
    judge_one(&predicted, wanted.seeds, measured.first().copied(), tolerance(milestone, &predicted, &measured, wanted))
}

/// How far the measured median may be from the predicted one.
fn tolerance(milestone: &Milestone, predicted: &[u64], measured: &[u64], wanted: &ValidationOptions) -> u64 {
    let share = median(predicted).saturating_mul(wanted.tolerance_milli) / 1000;
    let (margin, least) = match milestone.unit {
        MilestoneUnit::Time => (wanted.tolerance.nanos() / 1000, share),
        MilestoneUnit::Count if milestone.order.0 == PODS => (0, 0),
        // A count of random failures deviates by about its root. A predicted 0 allows none.
        MilestoneUnit::Count => (2 * median(predicted).isqrt(), share),
    };
    two_samples::reach(predicted, median(measured), margin, least)
}

/// The median of sorted values, and their range.
fn spread(unit: MilestoneUnit, values: &[u64]) -> String {
    let (Some(least), Some(most)) = (values.first(), values.last()) else { return "never".to_owned() };
    let [least, middle, most] = [*least, median(values), *most].map(|value| match unit {
        MilestoneUnit::Time => format!("{:.1}", value as f64 / 1e6),
        MilestoneUnit::Count => value.to_string(),
    });
    let suffix = if unit == MilestoneUnit::Time { " s" } else { "" };
    if least == most { format!("{middle}{suffix}") } else { format!("{middle}{suffix} ({least} to {most})") }
}

/// The table for the terminal.
pub fn text(validation: &Validation, cluster: &str) -> String {
    let mut lines = vec![[
        String::new(),
        format!("predicted ({})", count(validation.seeds, "seed")),
        "real".to_owned(),
        String::new(),
    ]];
    for MilestoneResults { milestone, predicted, measured, comparison, .. } in &validation.rows {
        lines.push([
            milestone.name.clone(),
            spread(milestone.unit, predicted),
            spread(milestone.unit, measured),
            comparison.verdict.name().to_owned(),
        ]);
    }
    let confirmed = validation.count(Ruling::Confirmed);
    let mut text = crate::layout::columns(&lines, true);
    text += &format!(
        "\n{} on {cluster}: {confirmed} of {} confirmed in {}\n",
        validation.scenario,
        validation.rows.len(),
        count(validation.repeats, "run")
    );
    text += &format!(
        "a time is confirmed within {} ms of the range of the seeds, or within {} % of their median\n",
        validation.options.tolerance.as_millis(),
        validation.options.tolerance_milli / 10
    );
    text += "each container ran our test server, with the mean times of its behaviour\n";
    for note in &validation.notes {
        text += &format!("{}\n", printable(note));
    }
    for why in &validation.invalid {
        text += &format!("inconclusive: {why}\n");
    }
    text
}
