//! A metric has one name and one value in every subcommand.

use std::fmt::Write;
use std::fs;

use clustersim_analysis::metrics::{Better, Metric};
use serde_json::Value;

use crate::program::{complaints, printed, sim};

fn json(arguments: &[&str]) -> Value {
    let output = sim(".", &[arguments, &["--json"]].concat());
    serde_json::from_str(printed(&output)).unwrap_or_else(|_| panic!("{}", complaints(&output)))
}

#[test]
#[expect(clippy::disallowed_methods, reason = "UPDATE_GOLDENS rewrites the list")]
fn the_manual_lists_the_table() {
    let (path, rule) = ("docs/reference/metrics.md", "| --- | --- | --- | --- | --- |\n");
    let page = fs::read_to_string(path).unwrap();
    let mut expected = page[..page.rfind(rule).unwrap() + rule.len()].to_owned();
    for metric in Metric::listed() {
        let row = metric.row();
        let outcome = metric.outcome().map_or("", |outcome| outcome.name());
        let better = match row.better {
            Better::Less => "less",
            Better::More => "more",
            Better::Neither => "neither",
        };
        writeln!(expected, "| `{}` | {} | {better} | {outcome} | {} |", row.name, row.unit.name(), row.definition)
            .unwrap();
    }
    if std::env::var_os("UPDATE_GOLDENS").is_some() {
        fs::write(path, expected).unwrap();
    } else {
        assert_eq!(page, expected, "run again with UPDATE_GOLDENS=1");
    }
}

#[test]
fn a_run_a_sweep_a_comparison_and_a_baseline_have_the_same_figures() {
    let file = "tests/answers/every-metric.yaml";
    let folder = tempfile::tempdir().unwrap();
    let out = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let run = json(&["run", file, "--no-output"]);
    assert_eq!(run, json(&["run", file, "--no-output"]));
    let metrics = run["metrics"].as_object().unwrap();
    for name in ["rollout_seconds", "drain_seconds", "job_seconds", "latency_p99", "restarts", "makespan_seconds"] {
        assert!(metrics.iter().any(|(figure, value)| figure.ends_with(name) && value.as_f64() > Some(0.0)), "{name}");
    }
    // The Job holds one of two GPUs for 60 s of 300 s, and a few more while it starts.
    assert!((10.0..12.0).contains(&metrics["all.gpu_utilisation"].as_f64().unwrap()), "{metrics:?}");

    sim(".", &["run", file, "--no-plots", "--out", &out("run")]);
    let compared = json(&["compare", file, &out("run"), "--no-plots", "--out", &out("compare")]);
    assert_eq!(compared["figures"].as_array().unwrap().len(), metrics.len());
    for figure in compared["figures"].as_array().unwrap() {
        assert_eq!(figure["values"][0], metrics[figure["name"].as_str().unwrap()], "{figure}");
    }
    let swept = json(&["sweep", file, "--seeds", "1..2", "--no-plots", "--out", &out("sweep")]);
    let figures = swept["variations"][0]["figures"].as_array().unwrap();
    assert!(figures.iter().any(|figure| figure["figure"] == "all.gpu_utilisation"));
    for figure in figures {
        assert_eq!(figure["median"], metrics[figure["figure"].as_str().unwrap()], "{figure}");
    }
    sim(".", &["regress", file, "--baselines", &out("baselines"), "--bless", "--seeds=1..6"]);
    let baseline: Value = serde_json::from_slice(&fs::read(out("baselines/every-metric.json")).unwrap()).unwrap();
    for (name, value) in metrics {
        assert_eq!(baseline["figures"][name].as_f64(), value.as_f64(), "{name}");
    }
}
