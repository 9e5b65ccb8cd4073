//! Simulates recorded failures of etcd's leader: `trials.csv` has one row for each, and
//! `members.yaml` has the load.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use clustersim_base::Time;
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::history::{HistoryEvent, Outcome};
use clustersim_scenario::Source;
use clustersim_simulator::engine::record::Record;
use serde_json::{Value as Json, json};

use super::measures::Value;
use crate::runs::{self, simulate_plan};

/// How long before the failure the clients begin to write.
const WARM_UP: i64 = 3_000;

/// What is compared: the column, its name in the table, and whether it is a time.
const COLUMNS: [(&str, &str, bool); 5] = [
    ("elected_ms", "new leader", true),
    ("first_ok_after_ms", "first write acknowledged", true),
    ("longest_gap_ms", "longest time without an acknowledged write", true),
    ("puts_failed", "failed writes", false),
    ("puts_failed_after_first_ok", "writes that fail after the first success", false),
];

/// Recorded trials.
pub struct Trials {
    pub name: String,
    settings: Json,
    /// The columns of each trial.
    rows: Vec<BTreeMap<String, String>>,
}

impl Trials {
    /// Reads a folder. `None` if it has no `trials.csv`.
    pub fn read(folder: &Path) -> Option<Trials> {
        let text = fs::read_to_string(folder.join("trials.csv")).ok()?;
        let settings = fs::read(folder.join("members.yaml")).expect("a folder with trials.csv has members.yaml");
        let settings = clustersim_manifest::parse("members.yaml", &settings, clustersim_manifest::Syntax::Yaml);
        let settings = settings.unwrap_or_else(|error| panic!("{}: {error}", folder.display()))[0].to_json();
        let mut lines = text.lines().map(|line| line.split(',').map(str::to_owned));
        let names: Vec<String> = lines.next().into_iter().flatten().collect();
        let rows = lines.map(|cells| names.iter().cloned().zip(cells).collect()).collect();
        let name = folder.file_name().unwrap_or_default().to_string_lossy().into_owned();
        Some(Trials { name, settings, rows })
    }

    /// The kinds of failures: `sigkill`, `sigstop`.
    pub fn modes(&self) -> Vec<String> {
        let mut modes: Vec<String> = self.rows.iter().filter_map(|row| row.get("mode").cloned()).collect();
        modes.sort();
        modes.dedup();
        modes
    }

    pub fn recorded(&self, mode: &str) -> Vec<(&'static str, Value)> {
        let rows = self.rows.iter().filter(|row| row.get("mode").is_some_and(|known| known == mode));
        let values = rows.flat_map(|row| {
            COLUMNS.iter().filter_map(|(column, what, is_span)| {
                let number = row.get(*column)?.parse::<f64>().ok()?.round() as i64;
                Some((*what, if *is_span { Value::Span(number) } else { Value::Count(number) }))
            })
        });
        values.collect()
    }

    /// Simulates one failure.
    pub fn simulated(&self, mode: &str, seed: u64) -> Vec<(&'static str, Value)> {
        let (writer, trials) = (&self.settings["writer"], &self.settings["trials"]);
        let millis = |value: &Json| format!("{value}ms");
        let lasts = trials["restartOrResumeAfterMs"].as_i64().unwrap_or_default();
        // The failures meet all phases of the heartbeats.
        let at = WARM_UP + (seed * 618 % 1_000) as i64;
        let near = json!({"constant": "50us"});
        let fault = if mode == "sigstop" { "pause" } else { "kill" };
        let scenario = json!({
            "version": 1,
            "name": "trial",
            "seed": seed,
            "duration": format!("{}ms", at + lasts + 3_000),
            "cluster": {
                "controlPlane": {"etcd": 3, "apiServers": 0, "controllerManagers": 0, "schedulers": 0},
                "network": {"sameMachine": near, "sameRack": near, "sameZone": near, "loss": "0%"},
            },
            "etcdClients": [{
                "interval": millis(&writer["everyMs"]),
                "timeout": millis(&writer["timeoutMs"]),
                "keys": writer["keys"],
                "valueSize": writer["valueBytes"],
                "mix": {"put": 1},
                "until": format!("{}ms", at + lasts),
            }],
            "faults": [{"at": format!("{at}ms"), "for": format!("{lasts}ms"), fault: ["etcd-leader"]}],
        });
        let text = serde_json::to_vec_pretty(&scenario).expect("a scenario is plain JSON");
        let source = Source { file: format!("{}.json", self.name), text, folder: None };
        let loaded = runs::load_source(&source, &[]);
        let record = simulate_plan(loaded.plan);
        assert!(record.violations.is_empty(), "{mode}, seed {seed}: {:?}", record.violations);
        measure(&record, at)
    }
}

/// Measures a failure at `at` in the way of the recordings.
fn measure(record: &Record, at: i64) -> Vec<(&'static str, Value)> {
    let millis = |time: Time| time.since(record.scenario.start).as_millis() as i64 - at;
    let leads = record.facts.iter().filter(|entry| matches!(entry.fact.what, What::BecameLeader { .. }));
    let elected = leads.map(|entry| millis(entry.at)).find(|at| *at > 0);
    let mut begun = BTreeMap::new();
    let (mut acknowledged, mut failed) = (Vec::new(), Vec::new());
    for (time, event) in &record.history {
        match event {
            HistoryEvent::Called(id, _) => drop(begun.insert(*id, millis(*time))),
            HistoryEvent::Returned(_, Outcome::Done { .. }) => acknowledged.push(millis(*time)),
            HistoryEvent::Returned(id, Outcome::Failed | Outcome::Unknown) => failed.extend(begun.get(id).copied()),
            _ => {}
        }
    }
    failed.retain(|at| *at > 0);
    // A write that was under way at the signal may still be acknowledged.
    let first = acknowledged.iter().copied().find(|at| *at > 50);
    let gap = acknowledged.windows(2).map(|pair| pair[1] - pair[0]).max();
    let late = failed.iter().filter(|at| first.is_some_and(|first| **at > first)).count();
    let values = [
        elected.map(Value::Span),
        first.map(Value::Span),
        gap.map(Value::Span),
        Some(Value::Count(failed.len() as i64)),
        Some(Value::Count(late as i64)),
    ];
    COLUMNS.iter().zip(values).filter_map(|((_, what, _), value)| Some((*what, value?))).collect()
}
