//! etcd's leader is killed or stopped for six seconds while a client puts a key every 5 ms. The
//! write outage and the number of failed puts agree with a real etcd 3.6
//! (`tests/etcd_failover/recorded.csv`: 20 kills and 10 stops of the leader of three members on one
//! machine).
//!
//! The machine of the recording was shared. In the second after the signal its writer began a put
//! every 5.15 ms (median of the trials). Before the fault, its puts took 2.3 to 3.5 ms (median) and
//! 7 to 43 ms (99th percentile). The scenario's interval, network and disk give the same latencies.
//! Everything else has etcd's defaults.

use clustersim_base::ranks::median;
use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::history::Outcome;
use clustersim_report::Clients;
use clustersim_scenario::Source;
use clustersim_simulator::engine::record::Record;
use clustersim_tools::two_samples::compare;

use crate::runs::{fault, for_seeds, simulate_plan};

/// The result of one trial: the write outage in microseconds, and numbers of puts.
#[derive(Clone, Copy, Debug)]
struct Trial {
    write_gap: u64,
    failed: u64,
    timed_out: u64,
}

/// The name of a figure, and its value in a trial.
type Figure = (&'static str, fn(&Trial) -> u64);

const FIGURES: [Figure; 3] = [
    ("write outage", |trial| trial.write_gap),
    ("puts failed", |trial| trial.failed),
    ("puts timed out", |trial| trial.timed_out),
];

/// A put that failed after this long reached its timeout of two seconds.
const TIME_OUT: Duration = Duration::from_millis(1_990);
/// How long after the fault puts are counted.
const WINDOW: Duration = Duration::from_secs(6);

fn recorded(mode: &str) -> Vec<Trial> {
    let rows =
        include_str!("../etcd_failover/recorded.csv").lines().skip(1).map(|line| line.split(',').collect::<Vec<_>>());
    let trial = |row: Vec<&str>| Trial {
        write_gap: (row[1].parse::<f64>().unwrap() * 1000.0) as u64,
        failed: row[2].parse().unwrap(),
        timed_out: row[3].parse().unwrap(),
    };
    rows.filter(|row| row[0] == mode).map(trial).collect()
}

fn trial(record: &Record) -> Trial {
    let began = fault(record, 0).at;
    let clients = Clients::new(record);
    let is_ok = |outcome: &Outcome| matches!(outcome, Outcome::Done { .. });
    let ends: Vec<(Time, Time, bool)> = clients
        .operations
        .iter()
        .filter_map(|one| one.returned.map(|(returned, outcome)| (one.called, returned, is_ok(outcome))))
        .collect();
    let mut acknowledged: Vec<Time> = ends.iter().filter(|(_, _, ok)| *ok).map(|(_, returned, _)| *returned).collect();
    acknowledged.sort_unstable();
    // Gaps between acknowledged puts that end after the fault and begin within the window.
    let around = acknowledged.windows(2).filter(|pair| pair[1] > began && pair[0] < began + WINDOW);
    let gap = around.map(|pair| pair[1].since(pair[0])).max().unwrap_or_default();
    let lost: Vec<Duration> = ends
        .iter()
        .filter(|(called, _, ok)| !ok && *called >= began && *called < began + WINDOW)
        .map(|(called, returned, _)| returned.since(*called))
        .collect();
    let timed_out = lost.iter().filter(|latency| **latency >= TIME_OUT).count() as u64;
    Trial { write_gap: gap.nanos() / 1000, failed: lost.len() as u64, timed_out }
}

#[track_caller]
fn assert_as_recorded(mode: &str, fault: &str, figures: &[Figure]) {
    let text = include_str!("../etcd_failover/scenario.json").replace("\"kill\"", &format!("\"{fault}\""));
    let trials = for_seeds(100, |seed| {
        let source =
            Source { file: "etcd-leader-failure.json".to_owned(), text: text.clone().into_bytes(), folder: None };
        // Faults come at all phases of a tick, as in the recording.
        let sets = [format!("faults[0].at={}us", 8_000_000 + seed * 618_034 % 1_000_000), format!("seed={seed}")];
        let loaded = clustersim_scenario::load(&source, &sets).unwrap_or_else(|errors| panic!("{}", errors[0]));
        trial(&simulate_plan(loaded.plan))
    });
    let real = recorded(mode);
    let sorted = |trials: &[Trial], figure: fn(&Trial) -> u64| {
        let mut values: Vec<u64> = trials.iter().map(figure).collect();
        values.sort_unstable();
        values
    };
    let mut wrong = Vec::new();
    for &(name, figure) in figures {
        let (ours, theirs) = (sorted(&trials, figure), sorted(&real, figure));
        let comparison = compare(name, &ours, &theirs, (ours.len(), theirs.len()), 150, 0);
        let (our_median, their_median) = (median(&ours), median(&theirs));
        let line = format!(
            "{mode}, {name}: median {our_median}, recorded {their_median}; Kolmogorov-Smirnov p = {:.3}",
            comparison.p
        );
        println!("{line}");
        if our_median.abs_diff(their_median) * 100 > their_median * 15 || comparison.p < 0.01 {
            wrong.push(line);
        }
    }
    assert!(wrong.is_empty(), "{} trials:\n{}", trials.len(), wrong.join("\n"));
}

#[test]
fn killing_the_leader_of_etcd_interrupts_writes_as_long_as_recorded() {
    assert_as_recorded("sigkill", "kill", &FIGURES);
}

/// A stopped member that resumes first hears from the new leader, and then forwards the requests
/// that clients sent it meanwhile. In the recording, every put of the last two seconds before it
/// resumed was answered.
#[test]
#[ignore = "slow: needs a hundred seeds"]
fn stopping_the_leader_of_etcd_interrupts_writes_as_long_as_recorded() {
    assert_as_recorded("sigstop", "pause", &FIGURES);
}
