//! `sim bench --suite`: the time and memory of large, typical runs.

use clap::ValueEnum;
use serde::Serialize;

use super::name_of;
use super::work::{BenchWork, MeasuredCost};
use super::years::WholeCommand;

/// A row of the suite.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum SuiteRow {
    /// 1,000 nodes, 100,000 pods come and go in 12,000 s
    Trace,
    /// 1,000 nodes idle for an hour
    Idle,
    /// 5,000 nodes, 150,000 pods running, 10 minutes, one node lost
    Running,
    /// 5,000 nodes, 150,000 pods for a day, 1 % replaced per hour
    Day,
    /// 5,000 nodes, 150,000 pods brought up from nothing
    BringUp,
    /// 50,000 nodes, 1.5 million pods brought up from nothing
    Huge,
    /// node-failure with its summary, no files
    Small,
    /// 10,000 seeds of etcd-chaos, all checks
    Seeds,
    /// the pods of trace, placed by the scheduler alone
    Placement,
    /// 100,000 jobs in 30 queues of Kueue, with the scheduler alone
    Queues,
    /// 500 nodes, 10,000 pods shrink and grow for a day under Karpenter
    Pools,
    /// the same day under the Cluster Autoscaler
    Groups,
    /// 6 nodes that each fail once a month, for a year, with reports
    Year,
    /// the same, and the machines of the control plane fail as often
    ControlPlane,
    /// an HPA follows a daily load curve for 30 days, with reports
    Month,
    /// 1,000 nodes that each fail once, 10,000 pods, for a year, with reports
    LargeYear,
    /// a sweep of node-failure with 100 seeds, with reports
    Sweep,
}

/// CPU time and memory of a release build on two shared cores.
#[derive(Clone, Copy, Serialize)]
struct Figure {
    cpu_seconds: f64,
    gigabytes: Option<f64>,
}

impl std::fmt::Display for Figure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let memory = self.gigabytes.map(|gigabytes| format!(", {gigabytes} GB")).unwrap_or_default();
        f.pad(&format!("{} s{memory}", self.cpu_seconds))
    }
}

impl SuiteRow {
    /// The work with its nodes, pods and seeds divided by `shrink`.
    fn work(self, shrink: u64) -> BenchWork {
        // A cluster that loses a node needs others for its pods.
        let part = |count: u64| (count / shrink).max(3);
        match self {
            SuiteRow::Trace => BenchWork::trace(part(1_000), part(100_000), 12_000),
            SuiteRow::Placement => BenchWork::placement(part(1_000), part(100_000), 12_000),
            SuiteRow::Queues => BenchWork::queues(part(100_000)),
            SuiteRow::Pools => BenchWork::autoscaled("karpenter", part(500), 86_400),
            SuiteRow::Groups => BenchWork::autoscaled("clusterAutoscaler", part(500), 86_400),
            SuiteRow::Idle => BenchWork::idle(part(1_000), 3_600),
            SuiteRow::Running => BenchWork::cluster(part(5_000)),
            SuiteRow::Day => BenchWork::day(part(5_000)),
            SuiteRow::BringUp => BenchWork::brought_up(part(5_000)),
            SuiteRow::Huge => BenchWork::brought_up(part(50_000)),
            SuiteRow::Small => BenchWork::shipped("node-failure").with_summary(),
            SuiteRow::Seeds => BenchWork::shipped("etcd-chaos").with_seeds(part(10_000)),
            SuiteRow::Year => BenchWork::of(WholeCommand::year()),
            SuiteRow::ControlPlane => BenchWork::of(WholeCommand::year_of_control_plane()),
            SuiteRow::Month => BenchWork::of(WholeCommand::autoscaled_month()),
            SuiteRow::LargeYear => BenchWork::of(WholeCommand::large_year(part(1_000))),
            SuiteRow::Sweep => BenchWork::of(WholeCommand::sweep(part(100))),
        }
    }

    /// The figures of the JSON output: `first_release`, then `must` and `aim`. The table shows only
    /// `must`, as the reference.
    fn references(self) -> (Option<Figure>, [Figure; 2]) {
        let only = |cpu_seconds, gigabytes| (None, [Figure { cpu_seconds, gigabytes }; 2]);
        let figures = match self {
            SuiteRow::Trace => [(274.0, Some(1.1)), (40.0, Some(0.7)), (25.0, Some(0.5))],
            SuiteRow::Idle => [(12.0, None), (0.7, None), (0.2, None)],
            SuiteRow::Running => [(18.0, Some(1.5)), (8.0, Some(1.0)), (5.0, None)],
            SuiteRow::Day => [(1_400.0, None), (60.0, Some(2.0)), (45.0, None)],
            SuiteRow::BringUp => [(79.0, Some(2.8)), (45.0, Some(1.8)), (30.0, None)],
            SuiteRow::Huge => [(1_150.0, Some(28.0)), (400.0, Some(16.0)), (300.0, None)],
            SuiteRow::Small => [(0.09, None), (0.05, None), (0.02, None)],
            SuiteRow::Seeds => [(690.0, None), (560.0, None), (300.0, None)],
            SuiteRow::Pools | SuiteRow::Groups => return only(30.0, None),
            SuiteRow::Year => return only(5.0, Some(0.3)),
            SuiteRow::ControlPlane | SuiteRow::Month => return only(15.0, None),
            SuiteRow::LargeYear => return only(60.0, Some(2.0)),
            SuiteRow::Queues => return only(5.0, None),
            SuiteRow::Sweep => return only(3.0, None),
            // The first release could only simulate the whole cluster.
            SuiteRow::Placement => [(274.0, Some(1.1)), (6.0, None), (6.0, None)],
        };
        let [first, goals @ ..] = figures.map(|(cpu_seconds, gigabytes)| Figure { cpu_seconds, gigabytes });
        (Some(first), goals)
    }

    fn about(self) -> String {
        self.to_possible_value().and_then(|value| value.get_help().map(ToString::to_string)).unwrap_or_default()
    }
}

/// A row with its cost.
#[derive(Serialize)]
struct MeasuredRow {
    row: SuiteRow,
    /// `None` if that release could not do the work.
    first_release: Option<Figure>,
    must: Figure,
    aim: Figure,
    /// `None` if the row was left out for lack of memory.
    measured: Option<MeasuredCost>,
}

/// The measured rows.
#[derive(Serialize)]
pub struct Suite {
    shrink: u64,
    rows: Vec<MeasuredRow>,
}

impl Suite {
    /// Measures the `named` rows. Without any, measures all that surely fit into memory.
    pub fn measure(named: &[SuiteRow], shrink: u64, exact: bool) -> Result<Suite, String> {
        let mut rows = Vec::new();
        for &row in if named.is_empty() { SuiteRow::value_variants() } else { named } {
            let (first_release, [must, aim]) = row.references();
            let needed = first_release.unwrap_or(must).gigabytes.unwrap_or(0.0) * 1e9 / shrink as f64;
            let fits = crate::memory::available().is_none_or(|available| available as f64 >= needed);
            let mut measured = None;
            if fits || !named.is_empty() {
                eprintln!("measuring {}", name_of(&row));
                let mut work = row.work(shrink);
                work.exact = exact;
                measured = Some(work.measure().map_err(|error| format!("{}: {error}", name_of(&row)))?);
            }
            rows.push(MeasuredRow { row, first_release, must, aim, measured });
        }
        Ok(Suite { shrink, rows })
    }

    /// Whether all runs went as expected. Times depend on the machine, so they don't count.
    pub fn held(&self) -> bool {
        self.rows.iter().filter_map(|row| row.measured.as_ref()).all(|cost| cost.held)
    }

    pub fn table(&self) -> String {
        let mut text = "row                CPU s  peak GB  M events  files MB      reference\n".to_owned();
        for MeasuredRow { row, must: reference, measured, .. } in &self.rows {
            let name = name_of(row);
            let Some(cost) = measured else {
                text += &format!("{name:<13}  may not fit into memory: `--suite {name}` runs it anyway\n");
                continue;
            };
            let (seconds, peak) = (cost.cpu_seconds, cost.peak_bytes as f64 / 1e9);
            let millions = |count: u64| if count == 0 { "-".to_owned() } else { format!("{:.2}", count as f64 / 1e6) };
            let (events, files) = (millions(cost.events), millions(cost.file_bytes));
            let failure = if cost.held { "" } else { "  the run failed" };
            text +=
                &format!("{name:<13} {seconds:>10.3} {peak:>8.2} {events:>9} {files:>9} {reference:>14}{failure}\n");
        }
        text.push('\n');
        for MeasuredRow { row, .. } in &self.rows {
            text += &format!("{:<13} {}\n", name_of(row), row.about());
        }
        text += "\nThe reference is a round figure for a release build on two shared cores.\n";
        if self.shrink > 1 {
            text +=
                &format!("Measured with 1/{} of the nodes, pods and seeds; the references are for all.\n", self.shrink);
        }
        text
    }
}
