//! `sim check`: checks scenarios without running them.

use clap::Args;
use clustersim_base::text::printable;
use clustersim_base::words::count;
use clustersim_containers::compose::run::own_failures;
use clustersim_manifest::Concern;
use clustersim_scenario::InputError;
use clustersim_simulator::docker::{self, DockerPlan};
use clustersim_simulator::engine::plan::PlanKind;
use clustersim_simulator::engine::plan::{Action, Plan};

use super::compose::{ComposeOptions, Selection, shell_variable};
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
        // `--file` alone names a project.
        let unnamed = self.scenarios.is_empty().then_some(None);
        for named in self.scenarios.iter().map(|name| Some(name.as_str())).chain(unnamed) {
            let project = compose.find(named);
            let name = named.or(project.as_ref().map(|it| it.request.files[0].as_str())).unwrap_or_default();
            match project
                .as_ref()
                .map_or_else(|| self.plain.load(name, &self.set), |it| it.load(&self.set, &shell_variable))
            {
                Ok(loaded) => {
                    if let (None, Err(error)) = (&project, compose.unused()) {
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
                    // A scenario may have been written to show the denial.
                    let denied = loaded.warnings.iter().filter(|it| it.concern == Concern::Denied).count();
                    if denied > 0 && clustersim_scenario::plain::names_manifests(name) {
                        let message = format!("admission policies refuse {}", count(denied, "object"));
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
                        let own = check_hosts(name, plan, docker, project.is_some());
                        outcome = if own == Outcome::Held || outcome == Outcome::BadInput { outcome } else { own };
                        if matches!(plan.kind(), PlanKind::Docker(_)) {
                            continue;
                        }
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

/// Prints what Docker hosts would run, or why their Compose project fails by itself. `is_plain`:
/// the user gave only the project.
fn check_hosts(name: &str, plan: &Plan, hosts: &DockerPlan, is_plain: bool) -> Outcome {
    let project = hosts.host.project.as_deref();
    match project.map_or(Ok(Vec::new()), |project| own_failures(project, &hosts.host)) {
        Err(overrun) if is_plain => return print_errors(&[InputError::new(name, None, "", overrun)]),
        // A scenario may mend the project, or end before it fails.
        Ok(failures) if !failures.is_empty() && (is_plain || !docker::simulate(plan, hosts).held()) => {
            let lines: String = failures.iter().map(|failure| format!("  ✗ {}\n", printable(failure))).collect();
            print_out(&format!("{name}: a valid Compose project, but it fails:\n{lines}"));
            return Outcome::Failed;
        }
        Ok(_) | Err(_) => {}
    }
    let contents = match project.filter(|_| is_plain) {
        Some(project) => {
            let steps: Vec<String> = project.start_order().iter().map(|step| step.join(", ")).collect();
            format!("a Compose project that starts {}", steps.join(", then "))
        }
        None => format!(
            "{}, {}, {}, {} s of virtual time",
            if hosts.other_hosts.is_empty() {
                "a Docker host".to_owned()
            } else {
                count(hosts.hosts().count(), "Docker host")
            },
            count(hosts.commands.len(), "command"),
            count(
                if let PlanKind::Docker(_) = plan.kind() { plan.expectations.len() } else { hosts.expectations.len() },
                "expectation"
            ),
            plan.duration.as_secs()
        ),
    };
    print_out(&format!("{name}: {contents}: ok\n"));
    Outcome::Held
}
