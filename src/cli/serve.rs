//! `sim serve`: serves the API of a simulated cluster or of Docker hosts, and saves the run.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::Args;
use clustersim_base::text::quoted;
use clustersim_report::folder::Reserved;
use clustersim_scenario::secrets::plain_credentials;
use clustersim_scenario::{InputError, Loaded, served};
use clustersim_serve::{Ended, Notice, Options, Pace, Speed};
use clustersim_simulation::input::InputOptions;
use clustersim_simulator::engine;

use super::compose::{ComposeOptions, Selection, shell_variable};
use super::files::{FileOptions, warn_of_credentials};
use super::operator::{Inputs, OperatorOptions};
use super::plain::PlainOptions;
use super::{Outcome, lacking, print_errors, print_out};

/// A client waits for the simulated latencies, so a server without a scenario has those of a
/// cluster on one machine.
const ONE_MACHINE: [&str; 4] = [
    "cluster.network.sameRack=20us",
    "cluster.network.sameZone=20us",
    "cluster.network.betweenZones=20us",
    "cluster.disk=nvme",
];

/// Serve a simulated cluster or Docker host to kubectl, Helm, docker and your own programs.
///
/// Prints a line that sets KUBECONFIG or DOCKER_HOST, and serves on this machine only until Ctrl-C
/// or `sim ctl stop`, also beyond the duration of the scenario. `sim ctl` controls the clock and
/// injects faults. At the end, the folder gets the reports of `sim run`, and a scenario.json that
/// repeats the run without its clients.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 all expectations and invariants passed; 1 some failed; 2 the scenario or the command line is wrong; \
3 the folder can't be written, or the port is taken. If a COMMAND fails, its status is used instead.

Examples:
  sim serve --open
  sim serve node-failure --paused
  sim serve dump.tar.gz --speed 60
  sim serve --without scheduler
  sim serve --api-only -- go test ./internal/controller/
  sim serve config/default config/samples -- bin/manager
  sim serve --skip-waits -- helm install shop ./chart --wait
  sim serve --docker
  sim serve --docker --nodes 3
  sim serve --docker --skip-waits -- docker compose up --wait")]
pub struct Serve {
    /// A scenario file, the name of a shipped scenario, the dump of a cluster, Kubernetes
    /// manifests, a kustomization, a Kubebuilder project, or a Compose file. Further manifests may
    /// follow. Default: an empty cluster of three nodes.
    scenario: Vec<String>,
    /// Serve only an API server, as envtest does: no controllers, no scheduler and no nodes.
    /// COMMAND also gets USE_EXISTING_CLUSTER=true, so that envtest uses this server.
    #[arg(long, conflicts_with_all = ["docker", "nodes", "node_size", "cluster", "lose", "without"])]
    api_only: bool,
    /// Serve the Engine API of a Docker host on a Unix socket. Without a scenario, the host has no
    /// containers, and only the image busybox:latest. With --nodes, it shares its registries with a
    /// cluster.
    #[arg(long)]
    docker: bool,
    /// Run this command with KUBECONFIG or DOCKER_HOST set, and stop when it ends. If the scenario
    /// has expectations, the rest of its duration is then simulated to decide them.
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
    /// Virtual seconds per second, or `max`.
    #[arg(long, value_name = "SPEED", default_value = "1", allow_negative_numbers = true, value_parser = Speed::parse)]
    speed: Speed,
    /// Start with the clock stopped. A request still advances it until its response.
    #[arg(long)]
    paused: bool,
    /// Jump ahead while no client is busy and the cluster has something to wait for.
    #[arg(long)]
    skip_waits: bool,
    /// Leave the job of a component to an outside program: `scheduler`, or a controller such as
    /// `deployment` or `horizontal-pod-autoscaler`. Can be repeated.
    #[arg(long, value_name = "COMPONENT")]
    without: Vec<String>,
    /// Open a live view in a browser. It shows the cluster, and has buttons for faults and the
    /// clock.
    #[arg(long)]
    open: bool,
    /// The port on 127.0.0.1. Default: a free one.
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,
    /// The seed of the run, a whole number. Default: the seed in the scenario, or else 1.
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = super::whole)]
    seed: Option<u64>,
    /// The folder to write to. Default: output/NAME-serve.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Change a field of the scenario, or of a manifest that it uses, as for `sim run`. Can be
    /// repeated.
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<String>,
    /// Print no warnings about the scenario, and no summary at the end.
    #[arg(long, short)]
    quiet: bool,
    #[command(flatten)]
    output: FileOptions,
    /// Which invariants to check, as for `sim run`. `full` keeps every version of every object in
    /// memory.
    #[arg(long, value_name = "LEVEL", value_parser = ["full", "cheap"], default_value = "cheap")]
    check: String,
    /// Serve even if the scenario needs more memory than the machine has.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    operator: OperatorOptions,
    #[command(flatten)]
    plain: PlainOptions,
    #[command(flatten)]
    compose: Selection,
}

impl Serve {
    pub fn run(self) -> Outcome {
        self.serve().unwrap_or_else(|outcome| outcome)
    }

    fn serve(&self) -> Result<Outcome, Outcome> {
        self.output.check()?;
        let inputs = Inputs::read(&self.scenario, self.plain.is_recursive())?;
        let loaded = self.load(&inputs).map_err(|errors| print_errors(&errors))?;
        super::run::check_memory(&loaded.plan, self.force)?;
        let default = || Path::new("output").join(format!("{}-serve", loaded.plan.name));
        let folder = self.out.clone().unwrap_or_else(default);
        if loaded.plan.docker.is_some() {
            clustersim_serve::check_socket_folder(&folder).map_err(lacking)?;
        }
        let files = [self.output.files(), clustersim_serve::files(&loaded.plan, &folder, self.open)].concat();
        let reserved = Reserved::new(&folder, &files).map_err(lacking)?;
        if !self.quiet
            && let Some(warning) = clustersim_report::folder::replaces_another(&folder, &loaded.resolved)
        {
            eprintln!("warning: {warning}");
        }
        warn_of_credentials("the run folder", plain_credentials(&loaded.resolved));
        super::crash::note_journal(&folder);
        let options = Options {
            port: self.port.unwrap_or(0),
            pace: Pace { speed: self.speed, is_paused: self.paused, skips_waits: self.skip_waits },
            folder: folder.clone(),
            command: self.command.clone(),
            opens_page: self.open,
            private_folder: None,
            checks: engine::Options { check_full: self.check == "full", ..Default::default() },
        };
        let Ended { record, earlier_failures, scenario, status, unsaved, credentials } =
            clustersim_serve::serve(loaded, &options, &mut |notice| self.show(notice)).map_err(lacking)?;
        let saved = clustersim_report::save_run(&record, &scenario, &folder);
        let report = clustersim_report::Report::new(&record);
        let written = saved
            .and(clustersim_report::write_selected(&report, &folder, self.output.select(&report)))
            .and_then(|()| if unsaved.is_none() { reserved.complete() } else { Ok(()) });
        // Standard output belongs to the line with the variables, or to the command.
        if !self.quiet || !record.held() {
            eprint!("{}", clustersim_report::text::summary(&report, false));
            if written.is_ok() {
                eprint!("{}", self.output.places(&report, &folder));
            }
        }
        warn_of_credentials("the journal", credentials);
        for failure in &earlier_failures {
            fail!("before a rewind, {failure}");
        }
        written.map_err(super::unwritten)?;
        Ok(match status {
            Some(status @ 1..) => Outcome::OfCommand(status),
            _ if !record.held() || !earlier_failures.is_empty() => Outcome::Failed,
            Some(0) if record.expectations.iter().any(|verdict| !verdict.reached) => {
                fail!("the run was stopped before all expectations were due");
                Outcome::Failed
            }
            _ => unsaved.map_or(Outcome::Held, lacking),
        })
    }

    /// The scenario to serve. Prints its warnings.
    fn load(&self, inputs: &Inputs) -> Result<Loaded, Vec<InputError>> {
        let mut sets = Vec::new();
        if self.api_only {
            sets.extend(["served.apiOnly=true", "cluster.nodes=[]"].map(str::to_owned));
            // Plain manifests imply that their pods become ready.
            sets.extend((!inputs.has_scenario()).then(|| "expectations=[]".to_owned()));
        }
        sets.extend_from_slice(&self.set);
        sets.extend(self.seed.map(|seed| format!("seed={seed}")));
        let loaded = self.operator.for_serving(inputs).apply(self.load_input(inputs, &sets)?)?;
        let opened = served::open(&loaded, &self.without, clustersim_serve::time_of_day())?;
        for warning in clustersim_scenario::warnings::lines(&loaded, false).iter().filter(|_| !self.quiet) {
            eprintln!("warning: {warning}");
        }
        Ok(opened)
    }

    fn load_input(&self, inputs: &Inputs, sets: &[String]) -> Result<Loaded, Vec<InputError>> {
        let (named, compose) = (inputs.main.as_deref(), ComposeOptions::from(self.compose.clone()));
        let options = InputOptions { files: inputs.files.clone(), ..self.plain.with_controllers() };
        let wrong = |option: &str, message: &str| vec![InputError::new(option, None, "", message.to_owned())];
        let project = compose.find(named);
        let for_clusters =
            self.plain.given().next().or(self.operator.given()).or(self.api_only.then_some("--api-only"));
        if let Some(option) = for_clusters.or(inputs.files.first().map(|file| file.shown.as_str()))
            && project.is_some()
        {
            return Err(wrong(option, "is for clusters, and this is a Docker host"));
        }
        let is_empty = named.is_none() && self.plain.given().all(|option| option != "--cluster");
        let mut of_cluster = if is_empty { sets_of_empty_cluster(sets) } else { Vec::new() };
        of_cluster.extend_from_slice(sets);
        let loaded = match (project, named) {
            (Some(project), _) => return project.load(sets, &shell_variable),
            (None, None) if self.docker && for_clusters.is_none() => {
                clustersim_scenario::load(&served::empty_host(), sets)?
            }
            (None, _) => options.clone().load_cluster(named, &of_cluster)?,
        };
        compose.unused().map_err(|message| wrong("scenario", &message))?;
        if self.docker && loaded.plan.docker.is_none() {
            if named.is_some() {
                return Err(wrong(
                    "--docker",
                    &format!("\"{}\" has no Docker host (--set docker={{}} adds one)", loaded.plan.name),
                ));
            }
            return options.load_cluster(named, &[&of_cluster[..], &["docker={}".to_owned()]].concat());
        }
        Ok(loaded)
    }

    fn show(&self, notice: Notice) {
        match notice {
            Notice::Ready { variables, url, page } if self.command.is_empty() => {
                if !self.quiet {
                    eprintln!("serving at {url} until Ctrl-C or sim ctl stop");
                    eprintln!("page: {page}");
                    if variables.iter().any(|(name, _)| name == "KUBECONFIG") {
                        eprintln!("public images are assumed to exist: sim ctl remove-image IMAGE lets one be missing");
                    }
                }
                print_out(&format!("{}\n", export(variables)));
            }
            Notice::Ready { variables, .. } if !self.quiet => eprintln!("{}", export(variables)),
            Notice::Warning(text) if !self.quiet => eprintln!("warning: {text}"),
            Notice::Note(text) if !self.quiet => eprintln!("{text}"),
            Notice::Note(_) | Notice::Ready { .. } | Notice::Warning(_) => {}
            Notice::Open(file) => super::view::open(file),
            Notice::Error(text) => fail!("{text}"),
        }
    }
}

/// The line for a POSIX shell that sets the variables.
fn export(variables: &[(String, OsString)]) -> String {
    let assignment = |(name, value): &(String, OsString)| format!(" {name}={}", quoted(&value.to_string_lossy()));
    format!("export{}", String::from_iter(variables.iter().map(assignment)))
}

/// The settings of a server without a scenario. `sets` are the user's, which follow them.
fn sets_of_empty_cluster(sets: &[String]) -> Vec<String> {
    let mut all = vec!["cluster.images.usualFigures=true".to_owned()];
    let states_latency =
        |set: &String| ["cluster.network", "cluster.disk", "profile"].iter().any(|it| set.starts_with(it));
    if !sets.iter().any(states_latency) {
        all.extend(ONE_MACHINE.map(str::to_owned));
    }
    all
}
