//! Simulated runs for tests that look at the record.
#![expect(clippy::disallowed_methods, reason = "tests simulate several runs on threads, and SIM_SEEDS says how many")]

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use clustersim_base::KubernetesVersion;
use clustersim_base::{Duration, FactId, Time};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_report::Report;
use clustersim_report::page::{Interest, Page};
use clustersim_scenario::{Loaded, Source};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::record::{Entry, Record};
use clustersim_simulator::host::sim;

/// Loads a valid scenario, with settings as of `--set`.
pub fn load_source(source: &Source, sets: &[&str]) -> Loaded {
    let sets: Vec<String> = sets.iter().map(|set| (*set).to_owned()).collect();
    clustersim_scenario::load(source, &sets).unwrap_or_else(|errors| {
        let lines: Vec<String> = errors.iter().map(ToString::to_string).collect();
        panic!("{}:\n{}", source.file, lines.join("\n"))
    })
}

/// Loads a shipped scenario or a file, with settings as of `--set`.
pub fn load(name: &str, sets: &[&str]) -> Loaded {
    load_source(&clustersim_scenario::find(name).unwrap_or_else(|error| panic!("{error}")), sets)
}

/// Simulates a shipped scenario or a file, with settings as of `--set`. All invariants must hold.
pub fn simulate(name: &str, seed: u64, sets: &[&str], options: Options) -> Record {
    simulate_with(load(name, &[sets, &[&format!("seed={seed}")]].concat()).plan, options)
}

/// Simulates a plan with the default options. All invariants must hold.
pub fn simulate_plan(plan: Plan) -> Record {
    simulate_with(plan, Options::default())
}

fn simulate_with(plan: Plan, options: Options) -> Record {
    let run = format!("{}, seed {}", plan.name, plan.seed);
    let record = sim::run(plan, options, &mut |_| {});
    assert!(record.violations.is_empty(), "{run}: {:?}", record.violations);
    record
}

/// For a share of a generator's runs, writes every report and the live page, which must not panic.
pub fn write_some_reports(record: &Record) {
    /// The pictures take longer than most runs.
    const ONE_IN: u128 = 24;
    if record.digest.0.is_multiple_of(ONE_IN) {
        let folder = tempfile::tempdir().unwrap();
        let written = clustersim_report::write_all(record, "{}", folder.path(), true);
        written.unwrap_or_else(|error| panic!("{}, seed {}: {error}", record.scenario.name, record.scenario.seed));
        let report = Report::new(record);
        assert!(clustersim_report::text::summary(&report, false).contains(&record.digest.to_string()));
        let live = Page::new(&report, Interest { live: Some(""), ..Interest::default() });
        if let Some(item) = live.items.last() {
            Page::new(&report, Interest { live: Some(&item.id), ..Interest::default() });
        }
    }
}

/// Scenarios that several tests look at with many seeds.
const SHARED: [&str; 5] = ["node-failure", "zone-outage", "runtime-hang", "etcd-leader-loss", "control-plane-loss"];

/// The record of a shipped scenario without settings. It is simulated once, for the first test that
/// needs it, and all others share it. Runs that only one test needs are not kept, since all
/// together would take gigabytes.
pub fn shipped(name: &'static str, seed: u64) -> Arc<Record> {
    type Run = Arc<OnceLock<Arc<Record>>>;
    static RUNS: Mutex<BTreeMap<(&str, u64), Run>> = Mutex::new(BTreeMap::new());
    if seed != 1 && !SHARED.contains(&name) {
        return Arc::new(simulate(name, seed, &[], Options::default()));
    }
    let run = RUNS.lock().unwrap_or_else(PoisonError::into_inner).entry((name, seed)).or_default().clone();
    run.get_or_init(|| Arc::new(simulate(name, seed, &[], Options::default()))).clone()
}

/// How much a test does: `thorough` with `SIM_THOROUGH=1`, which `.ci/run` sets, and else `quick`.
pub fn effort<T>(quick: T, thorough: T) -> T {
    if std::env::var_os("SIM_THOROUGH").is_some_and(|value| value == "1") { thorough } else { quick }
}

/// Returns every `one_in`-th case, or all cases if the test is [thorough](effort).
pub fn sample<T>(cases: &[T], one_in: usize) -> Vec<&T> {
    cases.iter().step_by(effort(one_in, 1)).collect()
}

/// The seeds that `SIM_SEEDS` names, as `100..400` or `100` for 1 to 100, or else 1 to `usual`.
pub fn seeds(usual: u64) -> Vec<u64> {
    let range = std::env::var("SIM_SEEDS").unwrap_or_else(|_| usual.to_string());
    let number =
        |text: &str| text.parse().unwrap_or_else(|_| panic!("SIM_SEEDS={range} is neither a number nor FROM..TO"));
    match range.split_once("..") {
        Some((from, to)) => (number(from)..number(to)).collect(),
        None => (1..=number(&range)).collect(),
    }
}

/// Runs `job` for each item on all cores. The results are in the order of the items.
pub fn for_each<I: Sync, T: Send>(items: &[I], job: impl Fn(&I) -> T + Sync) -> Vec<T> {
    let next = AtomicUsize::new(0);
    let results = Mutex::new(Vec::new());
    let threads = std::thread::available_parallelism().map_or(2, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                loop {
                    let number = next.fetch_add(1, Ordering::Relaxed);
                    let Some(item) = items.get(number) else { return };
                    let result = job(item);
                    results.lock().unwrap().push((number, result));
                }
            });
        }
    });
    let mut results = results.into_inner().unwrap();
    results.sort_by_key(|(number, _)| *number);
    results.into_iter().map(|(_, result)| result).collect()
}

/// Runs `job` for each of the [`seeds`] on all cores. The results are in the order of the seeds.
pub fn for_seeds<T: Send>(usual: u64, job: impl Fn(u64) -> T + Sync) -> Vec<T> {
    for_each(&seeds(usual), |seed| job(*seed))
}

/// The fact that a fault began. Faults are numbered from 0.
pub fn fault(record: &Record, number: u32) -> &Entry {
    let is_it = |entry: &&Entry| matches!(entry.fact.what, What::FaultInjected { fault, .. } if fault == number);
    record.facts.iter().find(is_it).unwrap_or_else(|| panic!("fault {number} never began"))
}

/// The facts after a time that `pick` accepts.
pub fn facts_after<'r>(
    record: &'r Record,
    after: Time,
    pick: impl Fn(&Entry) -> bool + 'r,
) -> impl Iterator<Item = &'r Entry> {
    record.facts.iter().filter(move |entry| entry.at > after && pick(entry))
}

/// The name of the object that a fact is about, or an empty text if it is about none.
pub fn object_name(entry: &Entry) -> &str {
    match &entry.fact.subject {
        Subject::Object(key) => key.name(),
        _ => "",
    }
}

/// Whether the fact is about an object of this kind.
pub fn is_about(entry: &Entry, kind: clustersim_objects::Kind) -> bool {
    matches!(&entry.fact.subject, Subject::Object(key) if key.kind() == kind)
}

/// The chain of causes from an effect back to its origin, one line per fact.
pub fn chain_text(record: &Record, id: FactId) -> String {
    let line = |entry: &&Entry| {
        let at = entry.at.since(record.scenario.start);
        format!("  {:>9.3} s  {}  {:?}\n", at.as_secs_f64(), entry.fact.subject, entry.fact.what)
    };
    record.chain(id).iter().map(line).collect()
}

/// The number of spans with their minimum, median and maximum, as text.
pub fn spread(spans: &[Duration]) -> String {
    let mut sorted = spans.to_vec();
    sorted.sort_unstable();
    match (sorted.first(), sorted.get(sorted.len() / 2), sorted.last()) {
        (Some(min), Some(median), Some(max)) => {
            let [min, median, max] = [min, median, max].map(|span| span.as_secs_f64());
            format!("{} values: min {min:.3} s, median {median:.3} s, max {max:.3} s", sorted.len())
        }
        _ => "no values".to_owned(),
    }
}

/// The setting for the release of a real server's version, such as `v1.37.2`. A case that was never
/// recorded has none, and gets the newest release.
pub fn release_of(git_version: &str) -> String {
    let minor =
        git_version.split('.').nth(1).map_or(KubernetesVersion::NEWEST_JUDGED.minor(), |it| it.parse().unwrap());
    format!("cluster.kubernetesVersion=1.{minor}")
}
