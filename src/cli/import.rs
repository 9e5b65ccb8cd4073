//! `sim import`: turns a dump of a real cluster into a scenario.

use std::path::Path;

use clap::Args;
use clustersim_base::text::printable;
use clustersim_gitops::Failure;
use clustersim_import::Cluster;
use clustersim_import::Options;
use clustersim_scenario::{InputError, Source};
use clustersim_whatif::change::experiment::{Experiment, Question};
use clustersim_whatif::judge::autoscaled;
use serde_json::json;

use super::input::kinds::{InputKind, misfit};
use super::input::live;
use super::{Outcome, print_data, print_errors, print_out};

/// Turn a dump of a real cluster into a scenario.
///
/// The scenario starts with everything running where it runs. The values of Secrets, ConfigMaps,
/// environment variables, commands and annotations are left out, unless the simulation needs them.
#[derive(Args)]
#[command(after_help = help())]
pub struct Import {
    /// Files, folders or archives of one cluster, or - for standard input: the output of kubectl
    /// get (YAML or JSON), kubectl cluster-info dump and kubectl top, a support bundle,
    /// must-gather, an Insights archive or a Velero backup. Also the results of Prometheus queries
    /// about calls (see `sim graph --help`).
    #[arg(required_unless_present = "context", value_name = "DUMP")]
    dumps: Vec<String>,
    /// Read the live cluster of this context with your kubectl. sim only lists objects, and never
    /// reads Secrets.
    #[arg(long, value_name = "NAME", value_parser = super::input::live::context, conflicts_with = "dumps")]
    context: Option<String>,
    /// The scenario to write, or - for standard output. Without it, only the summary is printed.
    #[arg(long, short, value_name = "FILE")]
    out: Option<String>,
    /// Every kind was exported: if the dump has no objects of a kind, the cluster has none. An
    /// export that kubectl ended with an error is not complete.
    #[arg(long)]
    complete: bool,
    /// Replace names, labels and images by invented ones.
    #[arg(long)]
    mask: bool,
    /// Print the summary and the warnings as JSON.
    #[arg(long)]
    json: bool,
    /// Name every object and file in the summary and in warnings, not only the first few.
    #[arg(long, short)]
    verbose: bool,
}

fn help() -> String {
    format!(
        "Without --context, export every kind that matters (\"kubectl get all\" lacks most), then import it:\n\n{}\n\
         sim import dump.yaml --complete -o cluster.yaml\n\n\
         Exit status: 0 the dump was imported; 2 it can't be read, is truncated or has no nodes; \
         3 the file can't be written, or kubectl fails.",
        clustersim_import::export_command()
    )
}

impl Import {
    fn read(&self, options: &Options) -> Result<Cluster, Failure> {
        if let Some(context) = &self.context {
            return live::read(context, options);
        }
        let mut errors = match clustersim_import::dumps(&self.dumps, options) {
            Ok(cluster) => return Ok(cluster),
            Err(errors) => errors,
        };
        // What looks like manifests may be a dump that lacks its nodes, so both errors may help.
        if let [named] = &self.dumps[..] {
            errors.extend(misfit(named, &[InputKind::Dump]));
        }
        Err(errors.into())
    }

    pub fn run(self) -> Outcome {
        let file = self.out.as_deref().filter(|out| *out != "-");
        let options = Options {
            complete: self.complete,
            keep_values: false,
            mask: self.mask,
            name: file.map(str::to_owned),
            verbose: self.verbose,
        };
        if self.json && self.out.is_some() && file.is_none() {
            let error = InputError::new("--json", None, "", "standard output is taken by -o -".to_owned());
            return print_errors(&[error.expecting("a file after -o")]);
        }
        let mut cluster = match self.read(&options) {
            Ok(cluster) => cluster,
            Err(Failure::Input(errors)) => return print_errors(&errors),
            Err(Failure::Lacking(error)) => return super::lacking(error),
        };
        if let Some(file) = file
            && let Err(outcome) = super::files::write_named(Path::new(file), &cluster.source.text)
        {
            return outcome;
        }
        if cluster.has_autoscaler {
            cluster.summary.extend(about_autoscalers(&cluster.source));
        }
        if self.json {
            let Cluster { summary, warnings, .. } = cluster;
            super::print_json(&json!({ "format": 1, "file": file, "summary": summary, "warnings": warnings }));
            return Outcome::Held;
        }
        let summary: String = cluster.summary.iter().map(|line| format!("{}\n", printable(line))).collect();
        if self.out.is_some() && file.is_none() {
            print_data(&String::from_utf8_lossy(&cluster.source.text));
            eprint!("{summary}");
        } else {
            print_out(&summary);
        }
        cluster.warnings.iter().for_each(|warning| eprintln!("warning: {}", printable(warning)));
        if self.out.is_none() {
            eprintln!("No scenario was written: add -o cluster.yaml");
        }
        Outcome::Held
    }
}

/// The import of a cluster with more nodes does not wait for a simulation.
const MOST_SIMULATED_NODES: usize = 100;

/// The lines about what the autoscalers do without a change, and what is assumed about them.
fn about_autoscalers(source: &Source) -> Vec<String> {
    let question = Question { limit: super::whatif::AUTOSCALED_LIMIT, ..Question::default() };
    let experiment = match Experiment::new(source, question) {
        Ok(experiment) => experiment,
        Err(errors) => return errors.iter().map(|error| format!("To correct before a run: {error}")).collect(),
    };
    let plan = &experiment.plan;
    let is_small = plan.nodes.len() <= MOST_SIMULATED_NODES || !plan.is_autoscaled();
    let simulated = is_small.then(|| experiment.left_alone().ok()).flatten();
    let (alone, assumed) = simulated.unwrap_or((vec!["not simulated here; sim whatif tells".to_owned()], Vec::new()));
    let assumed =
        autoscaled::assumptions(&experiment).into_iter().chain(assumed).map(|line| format!("Assumed: {line}"));
    (!alone.is_empty()).then(|| format!("Left alone: {}", alone.join("; "))).into_iter().chain(assumed).collect()
}
