//! Commands that only read: `docker inspect`, `logs` and `ps`.

use clustersim_base::{Name, Time};

use super::client::status_word;
use super::command::{Reader, Refusal, is_set, last, names};
use super::engine::Engine;
use super::host::What;
use super::spec::RestartPolicy;

#[derive(Clone, Debug, PartialEq)]
pub enum Query {
    /// Prints a template with fields of `docker inspect`, such as `{{.State.ExitCode}}`.
    Inspect { containers: Vec<Name>, format: String },
    /// Prints the last lines of a container.
    Logs { container: Name, tail: usize },
    /// Prints the ids of containers whose names contain the text.
    List { name: String, all: bool },
}

/// The exit code of a command, and its lines.
#[derive(Debug, Default)]
pub struct Printed {
    pub code: i32,
    pub stdout: Vec<String>,
    pub stderr: Vec<String>,
}

impl Query {
    /// The containers that it names.
    pub fn containers(&self) -> &[Name] {
        match self {
            Query::Inspect { containers, .. } => containers,
            Query::Logs { container, .. } => std::slice::from_ref(container),
            Query::List { .. } => &[],
        }
    }
}

impl Reader<'_> {
    pub(super) fn query(&self, words: &[String]) -> Result<Query, Refusal> {
        let (options, arguments) = self.read(words, usize::from(self.verb != "ps"))?;
        let _ = self.names_container;
        Ok(match self.verb {
            "inspect" => {
                let format = last(&options, "format").unwrap_or("{{.State.Status}}").to_owned();
                Query::Inspect { containers: names(&arguments), format }
            }
            "logs" => {
                let tail = match last(&options, "tail") {
                    None | Some("all") => usize::MAX,
                    Some(text) => text.parse().map_err(|_| self.invalid("tail", text))?,
                };
                Query::Logs { container: Name::new(&arguments[0]), tail }
            }
            _ => {
                let name = last(&options, "filter").and_then(|filter| filter.strip_prefix("name=")).unwrap_or_default();
                Query::List { name: name.to_owned(), all: is_set(&options, "all") }
            }
        })
    }
}

impl Engine {
    pub(super) fn query(&self, _now: Time, query: &Query) -> Printed {
        let mut printed = Printed::default();
        match query {
            Query::Inspect { containers, format } => inspect(self, containers, format, &mut printed),
            Query::Logs { container, tail } => logs(self, container, *tail, &mut printed),
            Query::List { name, all } => {
                let shown = self.containers().filter(|container| *all || container.state.running);
                let found = shown.filter(|container| container.spec.name.contains(name.as_str()));
                printed.stdout = found.map(|container| container.id[..12].to_owned()).collect();
            }
        }
        printed
    }
}

/// Prints the lines of a container since it was created.
fn logs(engine: &Engine, container: &Name, tail: usize, call: &mut Printed) {
    let Some(at) = engine.find(container) else {
        call.code = 1;
        return call.stderr.push(format!("Error: No such container: {container}"));
    };
    let name = &engine.containers[at].spec.name;
    let facts = engine.facts.iter().rev().filter(|fact| fact.subject == *name);
    let facts = facts.take_while(|fact| !matches!(&fact.what, What::Event(event) if event.action == "create"));
    let lines = facts.filter_map(|fact| match &fact.what {
        What::Output(line) => Some(line.clone()),
        _ => None,
    });
    call.stdout = lines.take(tail).collect();
    call.stdout.reverse();
}

fn inspect(engine: &Engine, containers: &[Name], format: &str, call: &mut Printed) {
    for name in containers {
        let Some(at) = engine.find(name) else {
            call.code = 1;
            call.stderr.push(format!("Error: No such object: {name}"));
            continue;
        };
        let container = &engine.containers[at];
        let state = container.shown.as_ref().unwrap_or(&container.state);
        let health = state.health.map_or("<nil>".to_owned(), |health| format!("{health:?}").to_lowercase());
        let fields = [
            (".State.Status", status_word(state.status).to_owned()),
            (".State.Running", state.running.to_string()),
            (".State.Paused", state.paused.to_string()),
            (".State.Restarting", state.restarting.to_string()),
            (".State.OOMKilled", state.oom_killed.to_string()),
            (".State.Dead", state.dead.to_string()),
            (".State.ExitCode", state.exit_code.to_string()),
            (".State.Error", state.error.clone()),
            (".State.Health.Status", health),
            (".State.Health.FailingStreak", state.failing_streak.to_string()),
            (".RestartCount", state.restart_count.to_string()),
            (".HostConfig.RestartPolicy.Name", policy_word(container.spec.restart).to_owned()),
            (".Name", format!("/{}", container.spec.name)),
            (".Id", container.id.clone()),
        ];
        let mut text = format.to_owned();
        for (field, value) in fields {
            text = text.replace(&format!("{{{{{field}}}}}"), &value);
        }
        if text.contains("{{") {
            call.code = 1;
            call.stderr.push(format!("the template {format} has fields that are not simulated"));
        } else {
            call.stdout.push(text);
        }
    }
}

fn policy_word(policy: RestartPolicy) -> &'static str {
    match policy {
        RestartPolicy::No => "no",
        RestartPolicy::OnFailure { .. } => "on-failure",
        RestartPolicy::Always => "always",
        RestartPolicy::UnlessStopped => "unless-stopped",
    }
}
