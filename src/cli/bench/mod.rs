//! `sim bench`: measures how fast the simulator is on this machine, next to references measured in
//! the same run and recorded figures of other programs.

mod cluster;
mod commands;
mod dump;
mod etcd;
mod growth;
mod picture;
mod serve;
mod serve_docker;
mod suite;
mod work;
mod years;

use std::fmt::Write;
use std::path::{Path, PathBuf};

use clap::Args;
use cluster::ClusterStart;
use clustersim_base::Duration;
use clustersim_bench::{engine, measure, queue, scheduling};
use clustersim_report::files::write_whole;
use clustersim_simulator::models::distribution::Distribution;
use serde::Serialize;

use super::{Outcome, lacking, print_errors, print_out};

/// Measure how fast the simulator is on this machine.
///
/// Measures the scheduler, the event queue, the event loop, an etcd cluster under load, and whole
/// clusters. All rates are per second of CPU time, the best of five runs. For comparison, the
/// output also has the speed of this machine itself, and recorded figures of other programs. Use a
/// release build.
#[derive(Args)]
pub struct Bench {
    /// Do a tenth of the work, and only the smallest cluster.
    #[arg(long)]
    quick: bool,
    /// Measure a cluster with this many nodes and 30 pods per node: once running from the start,
    /// and once started during the run. 0 measures none. Can be repeated. Default: 100, 1000 and
    /// 5000.
    #[arg(long, value_name = "NODES")]
    cluster: Vec<u32>,
    /// Change a field of the clusters' scenario: duration=5m. Can be repeated.
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<String>,
    /// Also draw the CPU time and the memory of the clusters against their size into this PNG file.
    #[arg(long, value_name = "FILE", value_parser = png_file, conflicts_with_all = ["scheduling", "suite", "growth"])]
    picture: Option<PathBuf>,
    /// Measure only scheduling decisions.
    #[arg(long, conflicts_with_all = ["cluster", "set"])]
    scheduling: bool,
    /// Measure the time and memory of large, typical runs, once each, beside a reference. Default:
    /// all rows, which takes about half an hour.
    #[arg(long, value_name = "ROW", num_args = 0.., value_delimiter = ',')]
    #[arg(conflicts_with_all = ["cluster", "set", "scheduling", "growth"])]
    suite: Option<Vec<suite::SuiteRow>>,
    /// With --suite: divide the numbers of nodes, pods and seeds by N. --quick means 10.
    #[arg(long, value_name = "N", requires = "suite", conflicts_with = "quick")]
    #[arg(value_parser = clap::value_parser!(u64).range(1..))]
    shrink: Option<u64>,
    /// With --suite: simulate every heartbeat, request and second, as `sim run --exact` does.
    #[arg(long, requires = "suite")]
    exact: bool,
    /// Run with ten times as much of each size, and print the exponent by which the counts of
    /// events and messages grow, and the CPU time of whole commands. Exits with status 1 if one is
    /// above 1.1, or above 1.4 for a command. Default: all sizes and commands.
    #[arg(long, value_name = "SIZE", num_args = 0.., value_delimiter = ',')]
    #[arg(conflicts_with_all = ["cluster", "set", "scheduling", "quick", "shrink", "exact"])]
    growth: Option<Vec<growth::Row>>,
    /// Measure nothing, and print the dump of an invented cluster with this many nodes. It has nine
    /// pods per node, with Services, budgets and volumes, in three zones and two node groups.
    #[arg(long, value_name = "NODES", value_parser = clap::value_parser!(u32).range(i64::from(dump::FEWEST_NODES)..=50_000))]
    #[arg(conflicts_with_all = ["cluster", "set", "picture", "scheduling", "suite", "growth", "serve", "quick"])]
    dump: Option<u32>,
    /// With --dump: the cluster has a Cluster Autoscaler.
    #[arg(long, requires = "dump")]
    autoscaled: bool,
    /// Measure `sim serve`: its start, a reset, and requests per CPU second, also of Docker.
    #[arg(long, conflicts_with_all = ["cluster", "set", "picture", "scheduling", "suite", "growth"])]
    serve: bool,
    /// Print JSON instead of tables.
    #[arg(long)]
    json: bool,
    /// Run one cluster, as a child process.
    #[arg(long, hide = true)]
    child: Option<u32>,
    /// Run one etcd cluster, as a child process.
    #[arg(long, hide = true)]
    child_etcd: Option<usize>,
    /// Run the work on standard input, as a child process.
    #[arg(long, hide = true)]
    child_work: bool,
}

/// The name of a value on the command line.
fn name_of(value: &impl clap::ValueEnum) -> String {
    value.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
}

/// Checks the path before the measurements, which take minutes.
fn png_file(text: &str) -> Result<PathBuf, &'static str> {
    let path = Path::new(text);
    if path.extension().is_none_or(|extension| extension != "png") {
        return Err("expected a name that ends in .png");
    }
    let has_folder = path.parent().is_some_and(|folder| folder.as_os_str().is_empty() || folder.is_dir());
    if has_folder { Ok(path.to_owned()) } else { Err("its folder does not exist") }
}

/// All measured figures.
#[derive(Serialize)]
struct Figures {
    /// Millions per second of CPU time.
    calibration_steps: f64,
    calibration_reads: f64,
    queue: Vec<queue::Hold>,
    engine: Vec<engine::Rate>,
    scheduling: Vec<scheduling::SchedulingRate>,
    stores: Vec<etcd::EtcdFigures>,
    clusters: Vec<cluster::ClusterFigures>,
    recorded: &'static [Recorded],
}

/// A figure of another program, which can't be run here. It was measured once on a shared two-core
/// machine under load, as the median of five runs.
#[derive(Serialize)]
struct Recorded {
    program: &'static str,
    what: &'static str,
    figure: &'static str,
}

const RECORDED: &[Recorded] = &[
    Recorded {
        program: "DSLab core",
        what: "ping-pong / 1,000 / 100,000 timers",
        figure: "17 / 7.9 / 0.72 M events/CPU s",
    },
    Recorded {
        program: "SimCore",
        what: "ping-pong / 1,000 / 100,000 timers",
        figure: "30 / 10.8 / 1.06 M events/CPU s",
    },
    Recorded {
        program: "NeXosim 1.0, one thread",
        what: "timed ping-pong / 1,000 / 100,000 timers",
        figure: "2.9 / 1.19 / 0.30 M events/CPU s",
    },
    Recorded { program: "kubernetriks", what: "1,000 nodes, 100,000 pods over 12,000 s", figure: "32.7 CPU s, 499 MB" },
    Recorded {
        program: "kubernetriks",
        what: "5,000 nodes, 150,000 pods running at once",
        figure: "307 CPU s, 753 MB",
    },
];

impl Bench {
    pub fn run(self) -> Outcome {
        fn tell<T: Serialize>(measured: Result<T, Vec<clustersim_scenario::InputError>>) -> Outcome {
            match measured {
                Ok(figures) => {
                    print_out(&serde_json::to_string(&figures).expect("figures can be written"));
                    Outcome::Held
                }
                Err(errors) => print_errors(&errors),
            }
        }
        if let Some(nodes) = self.child {
            return tell(cluster::simulate(nodes, &self.set));
        }
        if let Some(number) = self.child_etcd.filter(|number| *number < etcd::SIZES.len()) {
            return tell(etcd::simulate(number));
        }
        if self.child_work {
            return match serde_json::from_reader::<_, work::BenchWork>(std::io::stdin().lock()) {
                Ok(work) => tell(work.simulate()),
                Err(error) => {
                    fail!("standard input: {error}");
                    Outcome::BadInput
                }
            };
        }
        if let Some(nodes) = self.dump {
            print_out(&dump::generate(nodes, self.autoscaled, nodes >= dump::WORN_FROM));
            return Outcome::Held;
        }
        if let Some(sizes) = &self.growth {
            return self.print(growth::Growth::measure(sizes), growth::Growth::table, growth::Growth::held);
        }
        if cfg!(debug_assertions) {
            eprintln!("warning: this is a debug build: its figures don't apply to a release build");
        }
        if self.serve {
            return self.print(serve::ServeFigures::measure(self.quick), serve::ServeFigures::table, |_| true);
        }
        if let Some(rows) = &self.suite {
            let shrink = self.shrink.unwrap_or(if self.quick { 10 } else { 1 });
            return self.print(
                suite::Suite::measure(rows, shrink, self.exact),
                suite::Suite::table,
                suite::Suite::held,
            );
        }
        let figures = self.measure();
        let complete = figures.clusters.len() == self.clusters().len()
            && figures.clusters.iter().all(|cluster| cluster.held)
            && figures.stores.len() == self.stores()
            && figures.stores.iter().all(|store| store.held);
        let file = self.picture.as_deref().and_then(|path| path.parent().zip(path.file_name()));
        let drawn = file.map_or(Ok(()), |(folder, name)| {
            write_whole(folder, &name.to_string_lossy(), |part| picture::draw(&figures.clusters).save(part))
        });
        let outcome = self.print(Ok(figures), Figures::tables, |_| complete);
        drawn.map_or_else(lacking, |()| outcome)
    }

    fn print<T: Serialize>(
        &self,
        figures: Result<T, String>,
        table: fn(&T) -> String,
        held: impl Fn(&T) -> bool,
    ) -> Outcome {
        let Ok(figures) = figures.inspect_err(|error| fail!("{error}")) else { return Outcome::Failed };
        if self.json {
            print_out(&(serde_json::to_string_pretty(&figures).expect("figures can be written") + "\n"));
        } else {
            print_out(&table(&figures));
        }
        if held(&figures) { Outcome::Held } else { Outcome::Failed }
    }

    fn clusters(&self) -> Vec<(ClusterStart, u32)> {
        let sizes = match (self.cluster.as_slice(), self.quick) {
            _ if self.scheduling => &[],
            ([], true) => &[100][..],
            ([], false) => &[100, 1_000, 5_000],
            (sizes, _) => sizes,
        };
        let all = |start| sizes.iter().filter(|nodes| **nodes > 0).map(move |nodes| (start, *nodes));
        all(ClusterStart::Running).chain(all(ClusterStart::Empty)).collect()
    }

    /// The number of etcd clusters to measure.
    fn stores(&self) -> usize {
        if self.scheduling {
            return 0;
        }
        if self.quick { 1 } else { etcd::SIZES.len() }
    }

    fn measure(&self) -> Figures {
        let quick = self.quick;
        let step = |what: &str| eprintln!("measuring {what}");
        step("this machine");
        let calibration = measure::calibrate(quick);
        let mut scheduling = Vec::new();
        for nodes in scheduling::SIZES.into_iter().filter(|nodes| !quick || *nodes <= 1_000) {
            step(&format!("scheduling decisions with {nodes} nodes"));
            scheduling.extend(scheduling::ASKS.map(|ask| scheduling::measure(nodes, ask, quick)));
        }
        if self.scheduling {
            return Figures {
                calibration_steps: calibration.steps,
                calibration_reads: calibration.reads,
                queue: Vec::new(),
                engine: Vec::new(),
                scheduling,
                stores: Vec::new(),
                clusters: Vec::new(),
                recorded: &[],
            };
        }
        let hold = |pending: usize| {
            step(&format!("the event queue with {pending} pending"));
            queue::hold(pending, quick)
        };
        let queue = [10, 1_000, 100_000, 1_000_000].map(hold).into();
        step("the loop");
        let millisecond = Duration::from_millis(1);
        let engine = vec![
            engine::ping_pong("ping-pong, constant latency", Distribution::Constant(millisecond), quick),
            engine::ping_pong(
                "ping-pong, drawn latency",
                Distribution::LogNormal { median: millisecond, sigma: 0.2 },
                quick,
            ),
            engine::timers("1,000 timers", 1_000, quick),
            engine::timers("100,000 timers", 100_000, quick),
        ];
        let store = |number: usize| {
            step(&format!("a store under load, {}", etcd::SIZES[number].name));
            etcd::measure(number, quick)
        };
        let stores = (0..self.stores()).filter_map(store).collect();
        let cluster = |(start, nodes): (ClusterStart, u32)| {
            let begins = if start == ClusterStart::Running { "that runs at the start" } else { "that is brought up" };
            step(&format!("a cluster of {nodes} nodes and {} pods {begins}", nodes * 30));
            cluster::measure(nodes, start, &self.set)
        };
        let clusters = self.clusters().into_iter().filter_map(cluster).collect();
        Figures {
            calibration_steps: calibration.steps,
            calibration_reads: calibration.reads,
            queue,
            engine,
            scheduling,
            stores,
            clusters,
            recorded: RECORDED,
        }
    }
}

impl Figures {
    fn tables(&self) -> String {
        let mut text = String::new();
        // Writing to a String cannot fail.
        let _ = self.write(&mut text);
        text
    }

    fn write(&self, text: &mut String) -> std::fmt::Result {
        let (steps, reads) = (self.calibration_steps, self.calibration_reads);
        writeln!(
            text,
            "this machine: {steps:.0} M dependent integer steps, {reads:.1} M uncached reads per CPU second\n"
        )?;
        self.write_loops(text)?;
        self.write_scheduling(text)?;
        if !self.stores.is_empty() {
            writeln!(
                text,
                "\nbench-etcd, 3 members, 1,000 clients    revisions    CPU s  writes/CPU s  peak MiB  bytes/revision  held"
            )?;
        }
        for etcd::EtcdFigures { name, revisions, cpu_seconds, peak_bytes, held, .. } in &self.stores {
            let (rate, peak) = (*revisions as f64 / cpu_seconds, *peak_bytes as f64 / f64::from(1 << 20));
            let (each, held) = (*peak_bytes as f64 / (*revisions).max(1) as f64, if *held { "yes" } else { "no" });
            writeln!(
                text,
                "  {name:<36} {revisions:>10} {cpu_seconds:>8.2} {rate:>13.0} {peak:>9.0} {each:>15.0}  {held:>4}"
            )?;
        }
        if !self.clusters.is_empty() {
            writeln!(
                text,
                "\nbench-cluster  start    nodes     pods  virtual s    CPU s  M events  M events/CPU s  peak MiB  held"
            )?;
        }
        for one in &self.clusters {
            let events = one.events as f64 / 1e6;
            let start = if one.start == ClusterStart::Running { "running" } else { "empty" };
            let (nodes, pods, seconds, cpu) = (one.nodes, one.pods, one.virtual_seconds, one.cpu_seconds);
            let (rate, peak, held) =
                (events / cpu, one.peak_bytes as f64 / f64::from(1 << 20), if one.held { "yes" } else { "no" });
            writeln!(
                text,
                "               {start:<7} {nodes:>6} {pods:>8} {seconds:>10} {cpu:>8.2} {events:>9.2} {rate:>15.2} {peak:>9.0}  {held:>4}"
            )?;
        }
        if !self.recorded.is_empty() {
            writeln!(
                text,
                "\nrecorded figures of other programs (a shared two-core machine under load; not measured here)"
            )?;
        }
        for Recorded { program, what, figure } in self.recorded {
            writeln!(text, "  {program:<24} {what:<42} {figure}")?;
        }
        Ok(())
    }

    fn write_loops(&self, text: &mut String) -> std::fmt::Result {
        if self.queue.is_empty() {
            return Ok(());
        }
        writeln!(text, "event queue, hold model      M pairs/CPU s   BinaryHeap    ratio")?;
        for queue::Hold { pending, queue, binary_heap } in &self.queue {
            let name = format!("{pending} pending");
            writeln!(text, "  {name:<26} {queue:>13.1} {binary_heap:>12.1} {:>8.2}", queue / binary_heap)?;
        }
        writeln!(text, "\nloop and host               M events/CPU s")?;
        for engine::Rate { name, events } in &self.engine {
            writeln!(text, "  {name:<28} {events:>11.2}")?;
        }
        writeln!(text)
    }

    fn write_scheduling(&self, text: &mut String) -> std::fmt::Result {
        writeln!(text, "scheduling, all nodes scored              nodes   pods/CPU s   kube-scheduler   ratio")?;
        for scheduling::SchedulingRate { nodes, pods, rate, recorded } in &self.scheduling {
            let (recorded, ratio) = match recorded {
                None => ("-".to_owned(), "-".to_owned()),
                Some(recorded) => (format!("{recorded:.0}"), format!("{:.0}", rate / recorded)),
            };
            writeln!(text, "  {pods:<36} {nodes:>8} {rate:>12.0} {recorded:>16} {ratio:>7}")?;
        }
        Ok(())
    }
}
