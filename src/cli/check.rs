//! `sim check`: checks scenarios without running them.

use clap::Args;
use clustersim_base::text::printable;
use clustersim_base::words::count;
use clustersim_containers::docker::up::Moment;
use clustersim_scenario::InputError;
use clustersim_simulator::engine::plan::Action;

use super::compose::{ComposeOptions, Selection};
use super::{Outcome, print_errors, print_out};

/// Check scenarios for errors without running them.
///
/// Prints all errors at once, each with its file, line, column and field. Also prints warnings
/// about settings that are probably wrong, and about kinds and fields that have no effect in the
/// simulation.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 all scenarios are valid; 1 a valid Compose file cannot start; 2 some are not valid.

Examples:
  sim check node-failure my.yaml --set duration=2m
  sim check compose.yaml -f compose.prod.yaml --profile debug")]
pub struct Check {
    /// Scenario files, names of shipped scenarios (see `sim list`), manifests, or Compose files.
    #[arg(required_unless_present = "files")]
    scenarios: Vec<String>,
    /// Change a field before checking: cluster.nodes[0].count=5. Can be repeated.
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<String>,
    /// Print every warning. By default, similar ones share a line.
    #[arg(long, short)]
    verbose: bool,
    #[command(flatten)]
    plain: super::plain::PlainOptions,
    #[command(flatten)]
    compose: Selection,
}

impl Check {
    pub fn run(self) -> Outcome {
        let mut outcome = Outcome::Held;
        let compose = ComposeOptions::from(self.compose);
        if let Some(project) = compose.find(None).filter(|_| self.scenarios.is_empty()) {
            return project.check(project.main_file());
        }
        for name in &self.scenarios {
            if let Some(project) = compose.find(Some(name)) {
                let own = project.check(name);
                if own != Outcome::Held && outcome != Outcome::BadInput {
                    outcome = own;
                }
                continue;
            }
            match self.plain.load(name, &self.set) {
                Ok(loaded) => {
                    if let Err(error) = compose.unused() {
                        eprintln!("error: {name}: {error}");
                        outcome = Outcome::BadInput;
                        continue;
                    }
                    for warning in clustersim_scenario::warnings::lines(&loaded, self.verbose) {
                        print_out(&format!("warning: {warning}\n"));
                    }
                    let plan = &loaded.plan;
                    let refused = plan.steps.iter().filter(|it| matches!(it.action, Action::Refused(_))).count();
                    if refused > 0 {
                        let message = format!("kubectl refuses {}", count(refused, "object"));
                        outcome = print_errors(&[InputError::new(name, None, "", message)]);
                        continue;
                    }
                    if let Some(study) = &plan.study {
                        print_out(&format!(
                            "{name}: the scheduler alone, policy {}, {} nodes, {} pods of {}, {} expectations: ok\n",
                            study.policy.name(),
                            study.nodes.len(),
                            study.pods.len(),
                            study.workload,
                            plan.expectations.len()
                        ));
                        continue;
                    }
                    if let Some(docker) = &plan.docker {
                        let mut failures = docker.host.services.iter().flat_map(|service| &service.failures);
                        if let Some((_, message)) = failures.find(|(moment, _)| *moment <= Moment::Create) {
                            print_out(&format!("{name}: a valid scenario, but up fails: {}\n", printable(message)));
                            outcome = if outcome == Outcome::Held { Outcome::Failed } else { outcome };
                            continue;
                        }
                        print_out(&format!(
                            "{name}: {}, {}, {}, {} s of virtual time: ok\n",
                            if docker.other_hosts.is_empty() {
                                "a Docker host".to_owned()
                            } else {
                                count(docker.hosts().count(), "Docker host")
                            },
                            count(docker.commands.len(), "command"),
                            count(plan.expectations.len(), "expectation"),
                            plan.duration.as_secs()
                        ));
                        continue;
                    }
                    let steps = plan.steps.iter().filter(|step| !step.is_workload);
                    print_out(&format!(
                        "{name}: {}, {}, {}, {}, {}, {} s of virtual time: ok\n",
                        count(plan.first_nodes().count(), "node"),
                        count(plan.manifests().count(), "object"),
                        count(steps.count() + plan.etcd_steps.len(), "step"),
                        count(plan.faults.len(), "fault"),
                        count(plan.expectations.len(), "expectation"),
                        plan.duration.as_secs()
                    ));
                }
                Err(errors) => outcome = print_errors(&errors),
            }
        }
        outcome
    }
}
