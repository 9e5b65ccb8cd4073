//! The flags and the help of the verbs for real runs. They are the same in every build, but the
//! verbs only work on Linux and with the feature `real`.

use std::path::PathBuf;

use clap::builder::ArgPredicate::IsPresent;
use clap::builder::RangedU64ValueParser;
use clap::{Args, ValueEnum};

#[cfg(all(feature = "real", target_os = "linux"))]
mod host;
#[cfg(not(all(feature = "real", target_os = "linux")))]
mod no_host;

const DEFAULT_PROFILE: &str = "output/profiles/this-host.json";

/// The values of `--runtime`.
const RUNTIMES: [&str; 3] = ["auto", "docker", "process"];

/// The values of `--links`.
#[derive(Clone, Copy, ValueEnum)]
enum Links {
    Auto,
    Kernel,
    Transport,
}

/// Compare a simulation with real processes on this machine, or with a cluster for tests.
///
/// Simulates the scenario with many seeds, using measured latencies of this machine. Then runs it
/// several times in real time, with a process for each component and a Docker container or process
/// for each container. Everything stays on this machine.
///
/// The command compares what the scenario asks, such as the duration of a drain, and the phase
/// before each other milestone. A milestone is refuted if nearly all of about 14 runs differ by
/// more than the tolerance. For a right prediction, that happens to any milestone in at most 1 of
/// 100 tries. It is inconclusive if the runs vary too much, or if the machine is busy.
///
/// With --kubeconfig, it deploys the workloads to a new namespace of that cluster, with a test
/// server as their program. It imports the cluster, saves a prediction, and then plays the steps
/// and faults. It never drains or stops a node with other workloads, and undoes its changes.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 the prediction is confirmed; 1 a milestone is refuted or inconclusive; 2 the scenario or the command line is wrong, or the \
scenario can only be simulated; 3 this machine can't run it.

Examples:
  sim validate validate-node-crash
  sim validate rolling-update --kubeconfig test.yaml --context kind-test \\
      --load-image 'kind load image-archive --name test $ARCHIVE'")]
pub struct Validate {
    /// A scenario file, the name of a shipped scenario, or the folder of a run.
    #[arg(required_unless_present = "clean")]
    scenario: Option<String>,
    /// The number of real runs. Each takes as long as the scenario, but they overlap. Default: 5,
    /// and more while a milestone is inconclusive, within 20 minutes. With --kubeconfig, it is 1.
    #[arg(long, value_name = "N", value_parser = from_one(), default_value_if("kubeconfig", IsPresent, "1"))]
    repeat: Option<usize>,
    /// The number of simulated runs. Default: 100, or 20 with --kubeconfig.
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = from_one())]
    #[arg(default_value_if("kubeconfig", IsPresent, "20"), hide_default_value = true)]
    seeds: usize,
    /// How to run the containers: with Docker or Podman (at DOCKER_HOST, in the current context or
    /// at a usual socket), or as one process group each. `auto` uses an engine if it answers.
    #[arg(long, value_parser = RUNTIMES, default_value = "auto")]
    runtime: String,
    /// How to cut and delay network links: in the kernel (network namespaces, veth and netem; needs
    /// root), or in sim's own transport. `auto` uses the kernel if it can.
    #[arg(long, default_value = "auto")]
    links: Links,
    /// A profile written by `sim calibrate`. Default: the profile in the scenario, or else this
    /// machine is measured first.
    #[arg(long, value_name = "FILE")]
    profile: Option<PathBuf>,
    /// The largest accepted difference between the medians, in percent of the simulated median. The
    /// larger one of this and --tolerance-ms applies.
    #[arg(long, value_name = "PERCENT", default_value_t = 10)]
    tolerance: u64,
    /// The largest accepted difference between the medians, in milliseconds. With --kubeconfig, it
    /// counts from the range of the seeds. Default: 50, or 2000 with --kubeconfig.
    #[arg(long, value_name = "MS", default_value_t = 50, default_value_if("kubeconfig", IsPresent, "2000"))]
    #[arg(hide_default_value = true)]
    tolerance_ms: u64,
    /// Change a field of the scenario: duration=2m. Can be repeated.
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<String>,
    #[command(flatten)]
    exact: super::exact::Exactness,
    /// The folder to write validation.csv, validation.json, validation.png and the profile to. A
    /// folder that you name also gets the journals of the last run. Default:
    /// output/NAME-validation.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Write no files.
    #[arg(long, conflicts_with_all = ["out", "kubeconfig", "clean"])]
    no_output: bool,
    /// Print the table of all milestones.
    #[arg(long, short, conflicts_with_all = ["json", "clean"])]
    verbose: bool,
    /// Only remove what interrupted runs have left behind, on this machine or with --kubeconfig in
    /// that cluster.
    #[arg(long, conflicts_with = "scenario")]
    clean: bool,
    /// Print the contents of validation.json instead of the table.
    #[arg(long, conflicts_with = "clean")]
    json: bool,
    #[command(flatten)]
    cluster: ClusterFlags,
}

#[derive(Args)]
#[command(next_help_heading = "A real cluster")]
struct ClusterFlags {
    /// The kubeconfig of a cluster for tests. There is no default. Needs kubectl.
    #[arg(long, value_name = "FILE", requires = "context", conflicts_with_all = ["runtime", "links", "profile"])]
    kubeconfig: Option<PathBuf>,
    /// The context in that file. There is no default.
    #[arg(long, value_name = "NAME", requires = "kubeconfig")]
    context: Option<String>,
    /// A shell command that brings the image of the test server to all nodes. $ARCHIVE is its file,
    /// and $IMAGE its name.
    #[arg(long, value_name = "COMMAND", requires = "kubeconfig")]
    load_image: Option<String>,
    /// The repository from which the nodes pull that image, if --load-image pushes it.
    #[arg(long, value_name = "NAME", requires = "load_image")]
    repository: Option<String>,
    /// A shell command that cuts the power of the node $NODE.
    #[arg(long, value_name = "COMMAND", requires_all = ["kubeconfig", "power_on"])]
    power_off: Option<String>,
    /// A shell command that starts that node again.
    #[arg(long, value_name = "COMMAND", requires = "power_off")]
    power_on: Option<String>,
    /// A shell command that cuts the node $NODE off the network.
    #[arg(long, value_name = "COMMAND", requires_all = ["kubeconfig", "reconnect"])]
    disconnect: Option<String>,
    /// A shell command that connects that node again.
    #[arg(long, value_name = "COMMAND", requires = "disconnect")]
    reconnect: Option<String>,
}

/// Measure the latencies of this machine, and write them to a profile.
///
/// `sim validate --profile` and the field "profile" of a scenario use this file. The command
/// creates, starts, probes, stops and removes containers, one at a time and then 2, 4, 8 and 16 at
/// once. It also measures disk syncs, the loopback network, process starts, timer delays and, with
/// Docker, the unpacking of an image. A small cluster then shows the CPU time of the components,
/// and the noise. This takes about four minutes with Docker, and less than one without.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 the profile is written; 2 the command line is wrong; 3 this machine can't be measured, or the file \
can't be written.

Examples:
  sim calibrate --runtime process
  sim run node-failure --set profile=output/profiles/this-host.json")]
pub struct Calibrate {
    /// How to run the containers: with Docker or Podman (at DOCKER_HOST, in the current context or
    /// at a usual socket), or as one process group each. `auto` uses an engine if it answers.
    #[arg(long, value_parser = RUNTIMES, default_value = "auto")]
    runtime: String,
    /// Take only a few samples, to test the command. The profile is not accurate.
    #[arg(long)]
    quick: bool,
    /// Print the profile instead of the table.
    #[arg(long)]
    json: bool,
    #[arg(long, value_name = "FILE", help = format!("The file to write. Default: {DEFAULT_PROFILE}"))]
    out: Option<PathBuf>,
}

/// Check that a recorded process of a real run behaves the same again.
///
/// In a real run, each process writes its inputs and their effects to a journal. This command gives
/// the same inputs to the same component again, and compares the effects.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 all effects are the same; 1 some differ; 2 the file is not a journal.

Example: sim replay validation/processes/etcd-1/journal-1")]
pub struct Replay {
    /// A journal of a real run: DIR/processes/ACTOR/journal-1, where DIR is the --out folder of
    /// `sim validate`.
    journal: PathBuf,
}

/// Run a scenario in real time on this machine, with a process for each component, and a process or
/// Docker container for each container.
#[derive(Args)]
pub struct Real {
    /// A scenario file, or the name of a shipped scenario.
    scenario: String,
    /// How to run the containers.
    #[arg(long, value_parser = RUNTIMES, default_value = "process")]
    runtime: String,
    /// How to cut and delay network links: in the kernel (network namespaces, veth and netem; needs
    /// root), or in sim's own transport. `auto` uses the kernel if it can.
    #[arg(long, default_value = "auto")]
    links: Links,
    /// Change a field of the scenario: duration=2m. Can be repeated.
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<String>,
    /// The folder to write reports and the journals of all processes to. Default: write nothing.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

/// Run as a process of a real run. Its setup comes on standard input.
#[derive(Args)]
pub struct Role {}

/// Run as a container of a real run. Its behaviour comes on standard input.
#[derive(Args, Default)]
pub struct Payload {
    /// In a pod of a real cluster: its role as JSON, instead of the input.
    role: Option<String>,
}

/// Parses a number of runs.
fn from_one() -> RangedU64ValueParser<usize> {
    RangedU64ValueParser::new().range(1..=1_000_000)
}
