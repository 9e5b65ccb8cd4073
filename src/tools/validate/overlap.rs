//! Lets several real runs share the host. A small cluster sleeps nearly all the time, so the runs
//! begin at such moments that only one of them starts or stops containers at a time.

use clustersim_analysis::Analysis;
use clustersim_base::ranks::median;
use clustersim_base::{Duration, Time};
use clustersim_real::role;
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::record::Record;

use super::milestones::{MilestoneRank, MilestoneUnit};
use super::{MilestoneResults, Profile};

const MOST_RUNS: u64 = 10;
/// The CPU time of a cluster at rest, in multiples of the time of one probe: for each second of a
/// process or pod, and for each request. This fits `validate-node-crash` with both runtimes: it
/// needs 5 % of a core with processes, and 13 % with Docker.
const PROBES_OF_PROCESS: u64 = 4;
const PROBES_OF_REQUEST: u64 = 2;
/// The other runs may use this part of the cores, in thousandths.
const MOST_LOAD: u64 = 300;
/// The same if pods take long to start, since the others stretch each start by their part.
const MOST_LOAD_BESIDE_SLOW_STARTS: u64 = 160;
/// A new cluster elects its leaders and registers its nodes in this time.
const FIRST_WORK: Duration = Duration::from_secs(1);
/// A real run may work this much earlier or later than predicted.
const MARGIN: Duration = Duration::from_millis(150);

/// The time to keep free for work that is predicted between these times. An engine may need half
/// as long again.
fn with_margins(from: Duration, to: Duration) -> (Duration, Duration) {
    (from.saturating_sub(MARGIN), from + to.saturating_sub(from).scale(3, 2) + MARGIN)
}

/// Runs at rest also delay each wake-up of the others. Among five runs on two cores, six processes
/// start up to this much later.
const CROWDING: Duration = Duration::from_millis(200);

/// Whether other runs on the host may have caused the difference in a minor milestone.
pub(super) fn may_explain(row: &MilestoneResults, runs: usize) -> bool {
    let delay = median(&row.measured).checked_sub(median(&row.predicted)).map(Duration::from_micros);
    let is_timed_detail = row.milestone.rank == MilestoneRank::Detail && row.milestone.unit == MilestoneUnit::Time;
    is_timed_detail
        && row.measured.len() == runs
        && !row.predicted.is_empty()
        && delay.is_some_and(|delay| delay < CROWDING)
}

/// The times at which a run works, counted from its launch.
pub(super) struct Overlap {
    /// Sorted, and apart from each other.
    busy: Vec<(Duration, Duration)>,
    /// The times before the plan begins, and after it ends.
    setup: Duration,
    teardown: Duration,
    length: Duration,
    processes: u64,
    cores: u64,
    probe: Duration,
    has_slow_starts: bool,
    /// The part of all cores that one run needs at rest, in thousandths.
    load: u64,
}

impl Overlap {
    pub fn new(plan: &Plan, profile: &Profile) -> Overlap {
        let (processes, cores) = (role::places(plan).len() as u64, profile.provenance.cores.max(1));
        let setup = Duration::from_nanos(median(&profile.process_start) * processes / cores + median(&profile.unpack));
        let stops = [&profile.stop, &profile.stop_sandbox].into_iter().filter_map(|levels| levels.last());
        let teardown = Duration::from_nanos(stops.map(|level| level.last_end()).sum());
        let length = setup + plan.length() + teardown;
        let busy = vec![(Duration::ZERO, setup.scale(3, 2) + FIRST_WORK), with_margins(setup + plan.length(), length)];
        let probe = Duration::from_nanos(profile.probe.first().map_or(0, |alone| median(&alone.nanos)));
        let has_slow_starts = profile.pod_starts.iter().any(|starts| median(&starts.last) > CROWDING.nanos());
        Overlap { busy, setup, teardown, length, processes, cores, probe, has_slow_starts, load: 1 }
    }

    /// Adds the work of a simulated run.
    pub fn add(&mut self, record: &Record) {
        let model = Analysis::new(record).model;
        let mut periods = Vec::new();
        for pod in &model.pods {
            if let Some(((bound, _), started)) = pod.bound.zip(pod.started) {
                periods.push((bound, started));
            }
            periods.extend(pod.deleted.map(|deleted| (deleted.at, deleted.at + self.teardown)));
        }
        let since_launch = |at: Time| self.setup + at.since(model.start);
        let widened = |(from, to)| with_margins(since_launch(from), since_launch(to));
        self.busy = merged(self.busy.iter().copied().chain(periods.into_iter().map(widened)).collect());
        let requests: u64 = model.traffic.iter().map(|traffic| traffic.sum(|bucket| bucket.sent)).sum();
        let probes_per_second = (self.processes + model.pods.len() as u64) * PROBES_OF_PROCESS
            + requests * PROBES_OF_REQUEST / self.length.as_secs().max(1);
        self.load = self.load.max(self.probe.scale(probes_per_second, self.cores).as_millis());
    }

    /// The number of runs at once. A question that crowding could decide gets the host alone.
    pub fn most_runs(&self, rows: &[MilestoneResults]) -> usize {
        let is_delicate = |row: &MilestoneResults| {
            row.milestone.has_starts
                && row.milestone.rank == MilestoneRank::Question
                && Duration::from_micros(row.comparison.tolerance) < CROWDING
        };
        let most_load = if self.has_slow_starts { MOST_LOAD_BESIDE_SLOW_STARTS } else { MOST_LOAD };
        if rows.iter().any(is_delicate) { 1 } else { (1 + most_load / self.load).min(MOST_RUNS) as usize }
    }

    /// The profile while these runs share the host. The calibration had all cores for the start of
    /// several pods, but now the clusters at rest take their part. Since the runs begin one after
    /// another, a start meets its own cluster and about half of the others.
    pub fn crowded(&self, profile: &Profile, runs: usize) -> Profile {
        let free = 1000 - (self.load * (runs as u64 + 1) / 2).min(MOST_LOAD);
        let mut crowded = profile.clone();
        for starts in &mut crowded.pod_starts {
            for nanos in starts.first.iter_mut().chain(&mut starts.last) {
                *nanos = *nanos * 1000 / free;
            }
        }
        crowded
    }

    /// The time after which each of these runs is launched.
    pub fn delays(&self, runs: usize) -> Vec<Duration> {
        delays(&self.busy, runs)
    }

    /// The time that these runs take together.
    pub fn takes(&self, runs: usize) -> Duration {
        self.delays(runs).last().map_or(Duration::ZERO, |delay| *delay + self.length)
    }
}

fn merged(mut periods: Vec<(Duration, Duration)>) -> Vec<(Duration, Duration)> {
    periods.sort();
    let mut all: Vec<(Duration, Duration)> = Vec::new();
    for (from, to) in periods {
        match all.last_mut() {
            Some((_, end)) if from <= *end => *end = to.max(*end),
            Some(_) | None => all.push((from, to)),
        }
    }
    all
}

/// The earliest delays, one after another, with which no busy periods of two runs meet.
fn delays(busy: &[(Duration, Duration)], runs: usize) -> Vec<Duration> {
    let (mut all, mut taken) = (Vec::new(), Vec::new());
    let mut delay = Duration::ZERO;
    for _ in 0..runs {
        while let Some(later) = past_conflict(busy, delay, &taken) {
            delay = later;
        }
        taken.extend(busy.iter().map(|(from, to)| (delay + *from, delay + *to)));
        all.push(delay);
    }
    all
}

/// The delay that ends one meeting of a busy period with one that is `taken`, if there is any.
fn past_conflict(busy: &[(Duration, Duration)], delay: Duration, taken: &[(Duration, Duration)]) -> Option<Duration> {
    for (from, to) in busy {
        if let Some((_, end)) = taken.iter().find(|(begin, end)| *begin < delay + *to && delay + *from < *end) {
            return Some(end.saturating_sub(*from));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use clustersim_simulator::engine::plan::profile::{Level, PodStarts};
    use clustersim_simulator::host::sim;

    use super::*;

    fn in_seconds(busy: &[(u64, u64)], runs: usize) -> Vec<u64> {
        let busy = busy.iter().map(|(from, to)| (Duration::from_secs(*from), Duration::from_secs(*to))).collect();
        delays(&merged(busy), runs).into_iter().map(|delay| delay.as_secs()).collect()
    }

    #[test]
    fn other_runs_explain_only_a_short_delay() {
        for (measured, expected) in [(180, true), (400, false), (10, false)] {
            let [(milestone, predicted), (_, measured)] = [100, measured].map(|millis| {
                let mut all = super::super::milestones::Milestones::default();
                all.time((0, 0), String::new(), Time::ZERO, None, Some(Time::from_millis(millis)));
                all.0.remove(0)
            });
            let row = MilestoneResults::new(
                milestone,
                (vec![(1, predicted)], vec![(1, measured)]),
                (1, 1),
                &Default::default(),
            );
            assert_eq!(may_explain(&row, 1), expected, "{measured:?}");
        }
    }

    #[test]
    fn a_slower_runtime_allows_fewer_runs_and_they_delay_its_starts() {
        let source = clustersim_scenario::find("validate-node-crash").unwrap();
        let plan = clustersim_scenario::load(&source, &[]).unwrap().plan;
        let record = sim::run(plan.clone(), Default::default(), &mut |_| {});
        // The runs at once, and the time of a start among them in percent of one alone.
        let sharing = |probe_micros: u64, start_millis: u64| {
            let start = vec![start_millis * 1_000_000];
            let mut profile = Profile {
                probe: vec![Level { at_once: 1, nanos: vec![probe_micros * 1000] }],
                pod_starts: vec![PodStarts { at_once: 2, first: start.clone(), last: start }],
                ..Profile::default()
            };
            profile.provenance.cores = 2;
            let mut overlap = Overlap::new(&plan, &profile);
            overlap.add(&record);
            let runs = overlap.most_runs(&[]);
            (runs, overlap.crowded(&profile, runs).pod_starts[0].last[0] / (start_millis * 10_000))
        };
        assert!(sharing(800, 40).0 >= 5, "five runs with processes are one group");
        let (runs, percent) = sharing(800, 1000);
        assert!((2..5).contains(&runs) && (105..120).contains(&percent), "{runs} runs, {percent} %");
        assert_eq!(sharing(9000, 1000), (1, 142), "a cluster that does not rest is alone");
    }

    #[test]
    fn a_run_works_only_while_the_others_rest() {
        assert_eq!(in_seconds(&[(0, 2), (7, 8), (30, 31)], 4), [0, 2, 4, 12]);
        assert_eq!(in_seconds(&[(0, 20), (15, 31)], 3), [0, 31, 62], "a run that never rests is alone");
    }
}
