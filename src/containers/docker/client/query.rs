//! Commands that only read: `docker inspect`, `logs`, `port` and `ps`.

use clustersim_base::{Name, Time};

use super::Printed;
use super::command::{Reader, Refusal, is_set, last, names};
use super::listing::Listing;
use super::logs::LogView;
use super::template::{Data, Template};
use crate::docker::engine::{Engine, NO_ENGINE, Power};
use crate::docker::state::Status;

#[derive(Clone, Debug, PartialEq)]
pub enum Query {
    /// Prints a template such as `{{.State.ExitCode}}`, or JSON without one. `only_containers`:
    /// the command says that the names are those of containers.
    Inspect {
        containers: Vec<Name>,
        format: Option<String>,
        only_containers: bool,
    },
    /// Prints the last lines of a container. `follows` waits for its end first.
    Logs {
        container: Name,
        view: LogView,
        follows: bool,
    },
    /// Prints where ports are published: all, or one such as `80/tcp`.
    Ports {
        container: Name,
        port: Option<String>,
    },
    List(Listing),
}

impl Query {
    /// The containers that it names.
    pub fn containers(&self) -> &[Name] {
        match self {
            Query::Inspect { containers, .. } => containers,
            Query::Logs { container, .. } | Query::Ports { container, .. } => std::slice::from_ref(container),
            Query::List(_) => &[],
        }
    }
}

impl Reader<'_> {
    pub(in crate::docker) fn query(&self, words: &[String]) -> Result<Query, Refusal> {
        let (options, arguments) = self.read(words, usize::from(self.verb == "inspect"))?;
        Ok(match self.verb {
            "inspect" => {
                let format = last(&options, "format").filter(|format| !matches!(*format, "" | "json"));
                let wrong = |text| Refusal { code: 64, text: format!("template parsing error: {text}") };
                format.map(Template::parse).transpose().map_err(wrong)?;
                let only_containers = self.names_container || last(&options, "type") == Some("container");
                Query::Inspect { containers: names(&arguments), format: format.map(str::to_owned), only_containers }
            }
            "logs" => {
                let (container, follows) = (self.only(&arguments)?, is_set(&options, "follow"));
                Query::Logs { container, view: LogView::read(&options)?, follows }
            }
            "port" => {
                let ([container] | [container, _]) = arguments.as_slice() else {
                    return Err(self.miscounted("at least 1 and at most", 2));
                };
                let port = arguments.get(1).map(|it| if it.contains('/') { it.clone() } else { format!("{it}/tcp") });
                Query::Ports { container: Name::new(container), port }
            }
            _ if !arguments.is_empty() => {
                return Err(Refusal { code: 1, ..self.refuse("\"docker ps\" accepts no arguments.") });
            }
            _ => Query::List(self.listing(&options)?),
        })
    }
}

impl Engine {
    pub(in crate::docker) fn query(&self, now: Time, query: &Query) -> Printed {
        let mut printed = Printed::default();
        match query {
            _ if self.power != Power::On => printed.fail(NO_ENGINE.to_owned()),
            Query::Inspect { containers, format, only_containers } => {
                let kind = if *only_containers { "container" } else { "object" };
                self.inspect(containers, format.as_deref(), kind, &mut printed);
            }
            Query::Logs { container, view, .. } => match self.find(container) {
                Some(at) => printed.stdout = self.logs(now, &self.containers[at].spec.name, view),
                None => printed.fail(format!("Error: No such container: {container}")),
            },
            Query::Ports { container, port } => match self.find(container) {
                Some(at) => {
                    printed.stdout = self.port_lines(at, port.as_deref());
                    if let Some(port) = port.as_ref().filter(|_| printed.stdout.is_empty()) {
                        printed.fail(format!("Error: No public port '{port}' published for {container}"));
                    }
                }
                None => printed.fail(format!("Error: No such container: {container}")),
            },
            Query::List(listing) => match self.list(now, listing) {
                Ok(lines) => printed.stdout = lines,
                Err(text) => printed.fail(text),
            },
        }
        printed
    }

    /// The client's look at a container before it attaches to it.
    pub(in crate::docker) fn check_attach(&self, name: &str) -> Result<(), String> {
        if self.power != Power::On {
            return Err(NO_ENGINE.to_owned());
        }
        let at = self.find(name).ok_or_else(|| format!("Error: No such container: {name}"))?;
        let (state, advice) = match self.containers[at].visible().status {
            Status::Running => return Ok(()),
            Status::Paused => ("paused", "unpause it first"),
            Status::Restarting => ("restarting", "wait until it is running"),
            Status::Created | Status::Exited | Status::Removing | Status::Dead => ("stopped", "start it first"),
        };
        Err(format!("You cannot attach to a {state} container, {advice}"))
    }

    fn inspect(&self, containers: &[Name], format: Option<&str>, kind: &str, printed: &mut Printed) {
        let mut found = Vec::new();
        for name in containers {
            match self.find(name) {
                Some(at) => found.push(self.containers[at].inspected(
                    self.image_id(at),
                    self.inspected_ports(at),
                    self.served.calendar.shift(),
                )),
                None if let Some(image) = self.inspected_image(name).filter(|_| kind != "container") => {
                    found.push(image)
                }
                None => printed.fail(format!("Error: No such {kind}: {name}")),
            }
        }
        let Some(format) = format else { return printed.stdout.push(Data::List(found).pretty_json()) };
        for data in &found {
            match Template::parse(format).and_then(|template| template.inspect(data)) {
                Ok(text) => printed.stdout.push(text),
                Err(text) => printed.fail(format!("template parsing error: {text}")),
            }
        }
    }
}
