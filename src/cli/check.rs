//! `sim check`: checks scenarios without running them.

use clap::Args;
use clustersim_base::text::printable;
use clustersim_base::words::count;
use clustersim_containers::compose::run::own_failures;
use clustersim_manifest::Concern;
use clustersim_scenario::InputError;
use clustersim_scenario::Loaded;
use clustersim_simulator::docker::{self, DockerPlan};
use clustersim_simulator::engine::plan::PlanKind;
use clustersim_simulator::engine::plan::{Action, Plan};
use serde_json::json;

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
    /// Scenarios (see `sim list`), dumps, manifests, Compose files, traces, or folders of runs.
    #[arg(required_unless_present = "files")]
    scenarios: Vec<String>,
    /// Change a field before checking: cluster.nodes[0].count=5. Can be repeated.
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<String>,
    /// Print JSON instead of text.
    #[arg(long)]
    json: bool,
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
        super::policy::PolicyOptions::install_placeholder();
        let mut results = Vec::new();
        let compose = ComposeOptions::from(self.compose.clone());
        // `--file` alone names a project.
        let unnamed = self.scenarios.is_empty().then_some(None);
        for named in self.scenarios.iter().map(|name| Some(name.as_str())).chain(unnamed) {
            let project = compose.find(named);
            let name = named.or(project.as_ref().map(|it| it.request.files[0].as_str())).unwrap_or_default();
            let loaded = match &project {
                Some(project) => project.load(&self.set, &shell_variable),
                None => self.plain.load(name, &self.set).and_then(|loaded| {
                    compose.unused().map(|()| loaded).map_err(|message| vec![InputError::new(name, None, "", message)])
                }),
            };
            let warnings =
                Vec::from_iter(loaded.iter().flat_map(|it| clustersim_scenario::warnings::lines(it, self.verbose)));
            if !self.json {
                for warning in &warnings {
                    print_out(&format!("warning: {warning}\n"));
                }
            }
            let mut text = String::new();
            let own = match &loaded {
                Ok(loaded) => check(name, loaded, project.is_some(), &mut text),
                Err(errors) => print_errors(errors),
            };
            if own != Outcome::Held && outcome != Outcome::BadInput {
                outcome = own;
            }
            if self.json {
                let is_ok = own == Outcome::Held;
                results.push(json!({ "name": name, "ok": is_ok, "summary": text.trim_end(), "warnings": warnings }));
            } else {
                print_out(&text);
            }
        }
        if self.json {
            super::print_json(&json!({ "format": 1, "inputs": results, "errors": super::errors::take() }));
        }
        outcome
    }
}

/// Prints the errors of an input that could be loaded, or adds its description to `text`.
fn check(name: &str, loaded: &Loaded, is_project: bool, text: &mut String) -> Outcome {
    let mut outcome = Outcome::Held;
    let plan = &loaded.plan;
    let refused = Vec::from_iter(plan.steps.iter().filter(|it| matches!(it.action, Action::Refused(_))));
    // A scenario with invalid objects can run, and may have been written to show their refusal.
    if !refused.is_empty() && (clustersim_scenario::plain::names_manifests(name) || has_refused_step(loaded)) {
        let message = format!("kubectl refuses {}", count(refused.len(), "object"));
        return print_errors(&[InputError::new(name, None, "", message)]);
    }
    // A scenario may have been written to show the denial.
    let denied = loaded.warnings.iter().filter(|it| it.concern == Concern::Denied).count();
    if denied > 0 && clustersim_scenario::plain::names_manifests(name) {
        let message = format!("admission policies refuse {}", count(denied, "object"));
        return print_errors(&[InputError::new(name, None, "", message)]);
    }
    if let Some(study) = &plan.study {
        text.push_str(&format!(
            "{name}: the scheduler alone, policy {}, {} nodes, {} pods of {}, {} expectations: ok\n",
            study.policy.name(),
            study.nodes.len(),
            study.pods.len(),
            study.workload,
            plan.expectations.len()
        ));
        return outcome;
    }
    if let Some(docker) = &plan.docker {
        outcome = check_hosts(name, plan, docker, is_project, text);
        if matches!(plan.kind(), PlanKind::Docker(_)) {
            return outcome;
        }
    }
    let steps = plan.steps.iter().filter(|step| !step.is_workload);
    let contents = match &plan.trace {
        Some(trace) if plan.scheduler_alone.is_some() => count(trace.pods.len(), "pod"),
        Some(_) | None => format!(
            "{}, {}",
            count(plan.manifests().count(), "object"),
            count(steps.count() + plan.etcd_steps.len(), "step")
        ),
    };
    let length = match plan.expected_length {
        Some(_) => "until the last pod has ended".to_owned(),
        None => format!("{} s of virtual time", plan.duration.as_secs()),
    };
    let result = match refused.is_empty() {
        true => "ok".to_owned(),
        false => {
            let steps = clustersim_base::words::some_of(refused.iter().map(|step| format!("\"{}\"", step.description)));
            format!("it can run, but is blocked: the API server refuses {steps}")
        }
    };
    text.push_str(&format!(
        "{name}: {}, {contents}, {}, {}, {length}: {result}\n",
        count(plan.first_nodes().count(), "node"),
        count(plan.faults.len(), "fault"),
        count(plan.expectations.len(), "expectation"),
    ));
    outcome
}

/// Whether the scenario lists a step with the field `refused`.
fn has_refused_step(loaded: &Loaded) -> bool {
    let scenario: serde_json::Value = serde_json::from_str(&loaded.resolved).expect("a resolved scenario is JSON");
    scenario["steps"].as_array().into_iter().flatten().any(|step| !step["refused"].is_null())
}

/// Says what Docker hosts would run, or why their Compose project fails by itself. `is_plain`:
/// the user gave only the project.
fn check_hosts(name: &str, plan: &Plan, hosts: &DockerPlan, is_plain: bool, text: &mut String) -> Outcome {
    let project = hosts.host.project.as_deref();
    match project.map_or(Ok(Vec::new()), |project| own_failures(project, &hosts.host)) {
        Err(overrun) if is_plain => return print_errors(&[InputError::new(name, None, "", overrun)]),
        // A scenario may mend the project, or end before it fails.
        Ok(failures) if !failures.is_empty() && (is_plain || !docker::simulate(plan, hosts).held()) => {
            let lines: String = failures.iter().map(|failure| format!("  ✗ {}\n", printable(failure))).collect();
            text.push_str(&format!("{name}: a valid Compose project, but it fails:\n{lines}"));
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
    text.push_str(&format!("{name}: {contents}: ok\n"));
    Outcome::Held
}
