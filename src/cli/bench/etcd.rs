//! Measures etcd alone: the shipped scenario `bench-etcd`, as it is and with a million keys. Each
//! runs in its own process, so that its peak memory can be measured.

use clustersim_bench::measure;
use clustersim_simulator::engine::Options;
use clustersim_simulator::host::sim;
use serde::{Deserialize, Serialize};

/// A variant of the shipped scenario `bench-etcd`.
pub struct EtcdVariant {
    pub name: &'static str,
    sets: &'static [&'static str],
    /// The number of runs. The fastest one counts.
    runs: usize,
}

/// In 29 virtual seconds the clients write about five million revisions of a million keys.
pub const SIZES: [EtcdVariant; 2] = [
    EtcdVariant { name: "10,000 keys", sets: &["duration=5s"], runs: 5 },
    EtcdVariant { name: "1,000,000 keys", sets: &["etcdClients[0].keys=1000000", "duration=29s"], runs: 1 },
];

/// The figures of one size of `bench-etcd`.
#[derive(Serialize, Deserialize)]
pub struct EtcdFigures {
    pub name: String,
    pub revisions: u64,
    /// From the scenario's text to the record, without reports. The best of the runs.
    pub cpu_seconds: f64,
    pub events: u64,
    pub peak_bytes: u64,
    /// Whether all expectations and invariants held.
    pub held: bool,
}

/// Runs one size in child processes. If one fails, prints the reason and returns `None`.
pub fn measure(number: usize, quick: bool) -> Option<EtcdFigures> {
    let size = &SIZES[number];
    let print_errors = |what: String| {
        fail!("bench-etcd with {}: {what}", size.name);
        None
    };
    let mut best: Option<EtcdFigures> = None;
    for _ in 0..if quick { 1 } else { size.runs } {
        let store: EtcdFigures = match measure::in_child(&[format!("--child-etcd={number}")], &[]) {
            Ok(store) => store,
            Err(error) => return print_errors(error),
        };
        if best.as_ref().is_none_or(|best| store.cpu_seconds < best.cpu_seconds) {
            best = Some(store);
        }
    }
    best
}

/// Runs one size. The child process calls this.
pub fn simulate(number: usize) -> Result<EtcdFigures, Vec<clustersim_scenario::InputError>> {
    let size = &SIZES[number];
    let source = clustersim_scenario::find("bench-etcd").map_err(|error| vec![error])?;
    let sets: Vec<String> = size.sets.iter().map(ToString::to_string).collect();
    let mut outcome = None;
    let cpu_seconds = measure::time(|| {
        outcome = Some(
            clustersim_scenario::load(&source, &sets)
                .map(|loaded| sim::run(loaded.plan, Options::default(), &mut |_| {})),
        );
    });
    let record = outcome.expect("the closure has run")?;
    for violation in &record.violations {
        fail!("an invariant is broken: {violation}");
    }
    Ok(EtcdFigures {
        name: size.name.to_owned(),
        revisions: record.counts.revisions,
        cpu_seconds,
        events: record.counts.events,
        peak_bytes: measure::peak_memory(),
        held: record.violations.is_empty() && record.expectations.iter().all(|verdict| verdict.held),
    })
}
