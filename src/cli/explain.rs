//! `sim explain`: shows what happened to one object, and why.

use std::path::Path;

use clap::Args;
use clustersim_base::{Name, Time};
use clustersim_manifest::InputError;
use clustersim_objects::{Kind, Reference};
use clustersim_protocol::wire::fact::What;
use clustersim_report::story::ContainerStories;
use clustersim_scheduler::Explained;
use clustersim_simulation::{Finished, Runner};
use clustersim_simulator::engine::record::{Record, RecordKind};

use super::compose::{ComposeOptions, shell_variable};
use super::input;
use super::{Outcome, print_errors, print_out};

/// Show what happened to an object, or because of a fault or step, and why.
///
/// Simulates the scenario without writing files. Prints the conclusion first: how things stand at
/// the end of the run, and what stands in the way. Then prints what happened to the object in order
/// of time. Below each event are its causes, back to the fault or step that started it. The causes
/// of a cause are listed only once. Below each attempt to schedule a pod are the nodes that were
/// rejected, by plugin and reason, and the scores of the best remaining nodes.
///
/// The folder of an earlier run gives the same answers. It includes the changes that were made with
/// `sim run --set`. How nodes were judged for a pod is not saved, so for a pod the run is simulated
/// again.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 the story was printed; 1 an invariant broke; 2 the scenario, the command line or the object is wrong.

Examples:
  sim explain node-failure node/worker-3
  sim explain output/node-failure-seed1 deployment/web
  sim explain node-failure 'pod/*' --at 200s
  sim explain compose-app api
  sim explain zone-outage etcd
  sim explain rolling-update step/1
  sim explain control-plane-loss lease/kube-controller-manager --seed 7")]
pub struct Explain {
    /// A scenario (see `sim list`), a dump, manifests, a Compose file, or the folder of a run.
    scenario: String,
    /// KIND/NAME, with the kind as for kubectl: pod/web-0, node/worker-3, deployment/web, rs/web-0,
    /// svc/web, lease/kube-scheduler. A unique prefix of the name is enough; * matches any suffix.
    /// Or a workload without its kind: web, shop/web. Or etcd, for its leaders. Or fault/1 or
    /// step/2, for what a fault or step led to; they count from 1 in order of time. On a Docker
    /// host: a container or a Compose service.
    object: String,
    /// Print only the object's state at this time of the run, and its causes: 90s, 5m30s.
    #[arg(long, value_name = "T", allow_hyphen_values = true)]
    at: Option<String>,
    /// The namespace of the object, if its kind has namespaces.
    #[arg(long, short, default_value = "default")]
    namespace: String,
    /// The seed of the run, a whole number. Default: the seed in the scenario, or else 1.
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = super::whole)]
    seed: Option<u64>,
    /// Change a field of the scenario: faults[0].at=3m, cluster.nodes[0].count=5. Can be repeated.
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<String>,
    #[command(flatten)]
    exact: super::exact::Exactness,
    /// Print JSON: every event with all its causes.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    compose: ComposeOptions,
}

impl Explain {
    /// The pods whose scheduling attempts are recorded with the scores of each node.
    fn explained_pods(&self) -> Option<Explained> {
        let Reference { kind, namespace, name } = Reference::parse(&self.object)?;
        let namespace = Name::new(namespace.unwrap_or(&self.namespace));
        (kind == Some(Kind::Pod)).then(|| Explained { namespace, prefix: Name::new(name.trim_end_matches('*')) })
    }

    /// Reads the record of a run's folder, or runs the scenario. Errors have been printed.
    fn record(&self) -> Result<Record, Outcome> {
        let path = Path::new(&self.scenario);
        let wrong = |message: &str| print_errors(&[InputError::new(&self.scenario, None, "", message.to_owned())]);
        let project = self.compose.find(Some(&self.scenario));
        let refuse_compose_options = || self.compose.unused().map_err(|message| wrong(&message));
        if project.is_none() && input::names_record(&self.scenario) {
            refuse_compose_options()?;
            if self.seed.is_some() || !self.set.is_empty() {
                return Err(wrong("--seed and --set do not apply to a run's folder (expected a scenario)"));
            }
            let record = input::record(path, input::kinds::RUNNABLE)?;
            return match record.kind() {
                RecordKind::Study(_) => Err(wrong("a run of the scheduler alone has no objects to explain")),
                RecordKind::Docker(_) => Ok(record),
                RecordKind::Cluster => Ok(self.completed(record, path)),
            };
        }
        let mut sets = self.set.clone();
        sets.extend(self.exact.set());
        sets.extend(self.seed.map(|seed| format!("seed={seed}")));
        let loaded = match project {
            Some(project) => project.load(&sets, &shell_variable),
            None => {
                let loaded = input::load(&self.scenario, &sets).map_err(|errors| print_errors(&errors))?;
                refuse_compose_options()?;
                Ok(loaded)
            }
        };
        let loaded = loaded.map_err(|errors| print_errors(&errors))?;
        if loaded.plan.study.is_some() {
            loaded.needs_cluster("explain").map_err(|error| print_errors(&[error]))?;
        }
        let mut plan = loaded.plan;
        plan.timings.scheduler.explained = self.explained_pods();
        let runner = Runner { jobs_for_causes: Some(super::memory::parallel_runs(&plan, 1)), ..Runner::default() };
        runner.run(plan, &mut |_| {}).map(|finished| finished.record).map_err(super::run::print_failure)
    }

    /// Adds what a saved record lacks, by simulating its scenario again: how nodes were judged for
    /// pods and, if an earlier version wrote it, the objects. Returns the saved record if this
    /// version simulates the scenario differently.
    fn completed(&self, saved: Record, folder: &Path) -> Record {
        let explained = self.explained_pods();
        let has_all = !saved.objects.is_empty() || saved.scenario.nodes.is_empty();
        if explained.is_none() && has_all {
            return saved;
        }
        // Without its scenario, as for a run with real processes, the record must do.
        let source = input::scenario_of_run(&folder.to_string_lossy());
        let loaded = source.and_then(|source| clustersim_scenario::load(&source, &[]));
        let Ok(loaded) = loaded else { return saved };
        let mut plan = loaded.plan;
        plan.stop_after = Some(saved.scenario.end.since(saved.scenario.start));
        plan.timings.scheduler.explained = explained;
        let Ok(Finished { record: mut again, .. }) = Runner::default().run(plan, &mut |_| {}) else { return saved };
        let facts = |record: &Record| -> Vec<_> {
            let facts = record.facts.iter().filter(|entry| !matches!(entry.fact.what, What::Considered { .. }));
            facts.map(|entry| (entry.at, entry.fact.subject.clone(), entry.fact.what.kind())).collect()
        };
        if facts(&saved) == facts(&again) {
            again.attributions = saved.attributions;
            return again;
        }
        eprintln!("note: simulating the scenario again gives a different run, so only the saved record is shown");
        saved
    }

    pub fn run(self) -> Outcome {
        let at = match self.at.as_deref().map(|text| (text, clustersim_scenario::units::parse_duration(text))) {
            None => None,
            Some((_, Some(span))) => Some(span),
            Some((text, None)) => {
                fail!("--at: \"{text}\" is not a duration (expected a value such as \"90s\" or \"5m30s\")");
                return Outcome::BadInput;
            }
        };
        let record = match self.record() {
            Ok(record) => record,
            Err(outcome) => return outcome,
        };
        if let Some(reason) = record.docker.as_ref().and_then(|docker| docker.record.overrun()) {
            fail!("{reason}");
            return Outcome::BadInput;
        }
        let length = record.scenario.end.since(record.scenario.start);
        if at.is_some_and(|at| at > length) {
            fail!("--at: the run ends at {} s", length.as_secs());
            return Outcome::BadInput;
        }
        let at = at.map(|span| -> Time { record.scenario.start + span });
        let is_about_hosts = !matches!(record.kind(), RecordKind::Cluster)
            || self.object.starts_with("container/")
            || self.object.starts_with("image/");
        let hosts = if is_about_hosts { record.docker.as_ref() } else { None };
        let text = match hosts {
            Some(host) => ContainerStories::new(&record.scenario, host, &self.object, at)
                .map(|stories| if self.json { stories.json() } else { stories.text() }),
            None => clustersim_report::story::explain(&record, &self.object, &self.namespace, at)
                .map(|stories| if self.json { stories.json() } else { stories.text() }),
        };
        match text {
            Ok(text) => print_out(&text),
            Err(error) => {
                fail!("{error}");
                return Outcome::BadInput;
            }
        }
        for violation in &record.violations {
            fail!("a broken invariant: {violation}");
        }
        if record.violations.is_empty() { Outcome::Held } else { Outcome::Failed }
    }
}
