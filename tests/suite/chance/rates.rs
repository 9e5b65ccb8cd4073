//! How often `sim regress` fails a harmless edit, and how often it misses a regression.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use clustersim_analysis::metrics::{Better, Metric};
use serde_json::Value;

use super::generator::{edit_harmlessly, improvement, scenario, worsen};
use super::{figures_that_are, json};
use crate::convergence::generator::Dice;
use crate::program::sim;
use crate::runs::{effort, for_seeds};

struct Trial {
    false_alarm: Option<String>,
    is_regression: bool,
    miss: Option<String>,
}

/// The mean and the standard deviation of each outcome, in seeds that the baseline does not have.
fn truth(folder: &Path) -> BTreeMap<String, (f64, f64)> {
    sim(folder, &["sweep", "edited.json", "--seeds", "2000000..2000040", "--no-plots", "--out", "sweep"]);
    let rows = crate::tables::read(&folder.join("sweep"), "sweep.csv");
    let mut all = BTreeMap::new();
    for name in rows[0].keys() {
        let Some(metric) = Metric::of_figure(name) else { continue };
        let if_absent = metric.if_absent().value().map(|_| 0.0);
        let values = Vec::from_iter(rows.iter().filter_map(|row| row[name].parse::<f64>().ok().or(if_absent)));
        if metric.outcome().is_some() && metric.row().better == Better::Less && 2 * values.len() > rows.len() {
            let mean = values.iter().sum::<f64>() / values.len() as f64;
            let variance =
                values.iter().map(|value| (value - mean) * (value - mean)).sum::<f64>() / (values.len() - 1) as f64;
            all.insert(name.clone(), (mean, clustersim_base::maths::sqrt(variance)));
        }
    }
    all
}

fn try_edits(seed: u64) -> Trial {
    let mut dice = Dice::new(seed, "edits");
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("edits/{seed}"));
    _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).unwrap();
    let regress = |scenario: &Value, option: &str| {
        fs::write(folder.join("edited.json"), scenario.to_string()).unwrap();
        json(&folder, &["regress", "edited.json", "--baselines", "base", option])["scenarios"][0].take()
    };
    let original = scenario(&mut dice);
    regress(&original, "--bless");
    let before = truth(&folder);

    let mut harmless = original.clone();
    let edit = edit_harmlessly(&mut dice, &mut harmless);
    let result = regress(&harmless, "--quiet");
    let false_alarm =
        (result["result"] != "same").then(|| format!("seed {seed}, {edit}:\n{}", result["details"].as_str().unwrap()));

    let mut worse = original;
    let edit = worsen(&mut dice, &mut worse);
    let result = regress(&worse, "--allow-better");
    let mut regressions = truth(&folder);
    regressions.retain(|name, (mean, spread)| {
        let if_absent = Metric::of_figure(name).unwrap().if_absent().value().map(|_| (0.0, 0.0));
        let old = before.get(name).copied().or(if_absent);
        old.is_some_and(|(old, old_spread)| *mean >= 1.5 * old && *mean - old > spread.max(old_spread))
    });
    let is_regression = !regressions.is_empty();
    let named = ["worse", "tradeOff"].map(|word| figures_that_are(word, &result["differences"])).concat();
    regressions.retain(|name, _| result["result"] != "differs" || !named.contains(&name.as_str()));
    let miss = (!regressions.is_empty())
        .then(|| format!("seed {seed}, {edit}: {}, without {regressions:?}", result["result"]));
    Trial { false_alarm, is_regression, miss }
}

fn assert_rates(seeds: u64) {
    let trials = for_seeds(seeds, try_edits);
    let false_alarms = Vec::from_iter(trials.iter().filter_map(|trial| trial.false_alarm.clone()));
    let misses = Vec::from_iter(trials.iter().filter_map(|trial| trial.miss.clone()));
    let regressions = trials.iter().filter(|trial| trial.is_regression).count();
    println!("{} of {} harmless edits fail\n{}", false_alarms.len(), trials.len(), false_alarms.join("\n"));
    println!("{} of {regressions} regressions are not named in full\n{}", misses.len(), misses.join("\n"));
    assert!(regressions > 0 && 50 * false_alarms.len() <= trials.len() && 50 * misses.len() <= regressions);
}

/// Describes an improvement that is called worse.
fn try_improvement(seed: u64) -> Option<String> {
    let mut dice = Dice::new(seed, "improvements");
    let folder = tempfile::tempdir().unwrap();
    let mut original = scenario(&mut dice);
    let (edit, better) = improvement(&mut dice, &mut original);
    fs::write(folder.path().join("old.json"), original.to_string()).unwrap();
    fs::write(folder.path().join("new.json"), better.to_string()).unwrap();
    let result = json(folder.path(), &["compare", "old.json", "new.json", "--seeds", "0..30", "--no-output"]);
    let told = format!("seed {seed}, {edit}: {}", result["table"]["conclusion"]);
    println!("{told}");
    let is_worse = result["table"]["options"][1]["unbeaten"] != true;
    is_worse.then_some(told)
}

fn assert_directions(seeds: u64) {
    let opposite = Vec::from_iter(for_seeds(seeds, try_improvement).into_iter().flatten());
    assert!(opposite.is_empty(), "{}", opposite.join("\n"));
}

#[test]
fn an_improvement_is_not_called_worse() {
    assert_directions(effort(2, 8));
}

#[test]
#[ignore = "answers: simulates 6,000 runs"]
fn none_of_a_hundred_improvements_is_called_worse() {
    assert_directions(100);
}

#[test]
fn harmless_edits_pass_and_regressions_are_named() {
    assert_rates(effort(1, 4));
}

#[test]
#[ignore = "answers: simulates 26,000 runs"]
fn at_most_one_edit_in_fifty_is_misjudged() {
    assert_rates(100);
}
