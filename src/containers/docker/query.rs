//! Commands that only read: `docker inspect`, `logs` and `ps`.

use clustersim_base::{Name, Time};

use super::command::{Reader, Refusal, is_set, last, names};
use super::engine::{Engine, NO_ENGINE, Power};
use super::host::What;
use super::listing::Listing;
use super::template::{Data, Template};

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
        tail: usize,
        follows: bool,
    },
    List(Listing),
}

/// The exit code of a command, and its lines.
#[derive(Debug, Default)]
pub struct Printed {
    pub code: i32,
    pub stdout: Vec<String>,
    pub stderr: Vec<String>,
}

impl Printed {
    fn fail(&mut self, text: String) {
        self.code = 1;
        self.stderr.push(text);
    }
}

impl Query {
    /// The containers that it names.
    pub fn containers(&self) -> &[Name] {
        match self {
            Query::Inspect { containers, .. } => containers,
            Query::Logs { container, .. } => std::slice::from_ref(container),
            Query::List(_) => &[],
        }
    }
}

impl Reader<'_> {
    pub(super) fn query(&self, words: &[String]) -> Result<Query, Refusal> {
        let (options, arguments) = self.read(words, usize::from(self.verb != "ps"))?;
        Ok(match self.verb {
            "inspect" => {
                let format = last(&options, "format").filter(|format| !matches!(*format, "" | "json"));
                let wrong = |text| Refusal { code: 64, text: format!("template parsing error: {text}") };
                format.map(Template::parse).transpose().map_err(wrong)?;
                let only_containers = self.names_container || last(&options, "type") == Some("container");
                Query::Inspect { containers: names(&arguments), format: format.map(str::to_owned), only_containers }
            }
            "logs" => {
                // The engine takes everything but a count as "all".
                let tail = last(&options, "tail").and_then(|text| text.parse().ok()).unwrap_or(usize::MAX);
                Query::Logs { container: Name::new(&arguments[0]), tail, follows: is_set(&options, "follow") }
            }
            _ => Query::List(self.listing(&options)?),
        })
    }
}

impl Engine {
    pub(super) fn query(&self, now: Time, query: &Query) -> Printed {
        let mut printed = Printed::default();
        match query {
            _ if self.power != Power::On => printed.fail(NO_ENGINE.to_owned()),
            Query::Inspect { containers, format, only_containers } => {
                let kind = if *only_containers { "container" } else { "object" };
                self.inspect(containers, format.as_deref(), kind, &mut printed);
            }
            Query::Logs { container, tail, .. } => match self.find(container) {
                Some(at) => printed.stdout = self.logs(&self.containers[at].spec.name, *tail),
                None => printed.fail(format!("Error: No such container: {container}")),
            },
            Query::List(listing) => match self.list(now, listing) {
                Ok(lines) => printed.stdout = lines,
                Err(text) => printed.fail(text),
            },
        }
        printed
    }

    /// The last lines that a container printed since it was created, under all of its names.
    fn logs(&self, name: &str, tail: usize) -> Vec<String> {
        let (mut name, mut lines) = (name, Vec::new());
        for fact in self.facts.iter().rev() {
            match &fact.what {
                _ if lines.len() == tail => break,
                _ if fact.subject != *name => {}
                What::Output(line) => lines.push(line.clone()),
                What::Event(event) if event.action == "create" => break,
                What::Event(event) => name = event.attribute("oldName").map_or(name, |old| old.trim_start_matches('/')),
                _ => {}
            }
        }
        lines.reverse();
        lines
    }

    fn inspect(&self, containers: &[Name], format: Option<&str>, kind: &str, printed: &mut Printed) {
        let mut found = Vec::new();
        for name in containers {
            match self.find(name) {
                Some(at) => found.push(self.containers[at].inspected(self.image_id(at))),
                None if let Some(image) = self.shelf.inspected(name).filter(|_| kind != "container") => {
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
