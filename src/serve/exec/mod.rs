//! The subresources `exec` and `attach` of pods. They run the simulated shell with the variables
//! and files of a container (`command`), for a client with or without a terminal (`terminal`).
//! `attach` follows a command that is no shell, and `copy` serves `kubectl cp`.

mod attach;
mod command;
mod copy;
mod terminal;

use std::io;
use std::time::Duration as WallDuration;

pub(crate) use attach::FailedAttaches;
use clustersim_base::Name;
use clustersim_base::{Duration, Time};
use clustersim_containers::docker::launch::{Lack, StartError};
use clustersim_containers::shell::archive::Tar;
use clustersim_containers::shell::disk::Program;
use clustersim_containers::shell::interpreter::is_plain_shell;
use clustersim_objects::images::is_bare;
use clustersim_objects::print::look::{Look, strings};
use clustersim_objects::{Container, ContainerState, Key, Pod};
use clustersim_protocol::wire::container::ContainerId;
use clustersim_scenario::journal::Entry;
use clustersim_simulator::models::container_engine::KILLED;
use command::Command;
use terminal::{Line, Terminal};
use tokio::time::{Instant, timeout_at};

use crate::http::Query;
use crate::http::channels::{Channel, Channels, upgrade};
use crate::http::{Failure, Request, Response};
use crate::{Link, logs};

/// How often a session that waits looks whether its container still runs.
const POLL: WallDuration = WallDuration::from_millis(250);
/// How far the clock of a command may run ahead of the wall clock. Shorter waits are not worth a
/// pause.
const LEAD: Duration = Duration::from_millis(50);

/// One attempt of a container.
struct Target {
    link: Link,
    epoch: u64,
    pod: Key,
    container: Container,
    id: ContainerId,
}

struct Session {
    target: Target,
    terminal: Terminal,
    is_attach: bool,
    /// Identifies the run of kubectl that has opened it. Empty for other clients.
    client: String,
}

/// Why a session ends before its command.
enum Abort {
    Disconnected,
    ContainerEnded,
    /// The client is attached to a command that is not simulated, and gets this message.
    NotSimulated(String),
}

impl From<io::Error> for Abort {
    fn from(_: io::Error) -> Abort {
        Abort::Disconnected
    }
}

/// Answers a request for `exec` or `attach`.
pub(crate) async fn answer(link: &Link, request: &Request, pod: &Pod, is_attach: bool) -> Result<Response, Failure> {
    let (query, meta) = (&request.query, &pod.meta);
    let (index, container) = logs::container(pod, query.text("container"))?;
    let no_node = || Failure::bad_request(format!("pod {} does not have a host assigned", meta.name));
    let node: &Name = pod.node.as_ref().ok_or_else(no_node)?;
    link.inspect(|run| logs::reach(run, node, &format!("exec/{}/{}/{}", meta.namespace, meta.name, container.name)))?;
    let attempt = pod.status.of_container(&container.name).map_or(0, |status| status.restart_count);
    let id = ContainerId { pod: meta.uid.clone(), index, attempt };
    let mut words: Vec<String> = query.all("command").into_iter().map(str::to_owned).collect();
    let mut log = None;
    if is_attach {
        words = [words_of(&container, "command"), words_of(&container, "args")].concat();
        words.extend((words.is_empty() && is_bare(&container.image)).then(|| "sh".to_owned()));
        if !is_plain_shell(&words) || !query.flag("stdin") {
            log = logs::open(
                link,
                &meta.namespace,
                &meta.name,
                &Query::parse(&format!("follow=true&container={}", container.name)),
            )
            .await?;
        }
    } else if words.is_empty() {
        return Err(Failure::bad_request("you must specify at least 1 command"));
    }
    let message = format!("unable to upgrade connection: container not found (\"{}\")", container.name);
    let target = Target { link: link.clone(), epoch: link.epoch(), pod: pod.key(), container, id };
    target.inside().ok_or_else(|| Failure::new(500, "InternalError", message))?;
    let has_tty = query.flag("tty");
    let flags = [query.flag("stdin"), query.flag("stdout"), query.flag("stderr") && !has_tty, has_tty];
    let all = [Channel::Input, Channel::Output, Channel::Errors, Channel::Size].into_iter().zip(flags);
    let wanted: Vec<Channel> = all.filter_map(|(channel, is_wanted)| is_wanted.then_some(channel)).collect();
    let client = request.header(attach::SESSION).to_owned();
    upgrade(request, wanted.clone(), move |channels: Channels| {
        let session = Session { target, terminal: Terminal::new(channels, wanted), is_attach, client };
        // The error of a connection concerns only its client.
        Box::pin(async move { _ = session.serve(words, log).await })
    })
}

fn words_of(container: &Container, field: &str) -> Vec<String> {
    container.rest.get(field).map(|words| strings(words.list(""))).unwrap_or_default()
}

impl Target {
    /// The pod, as long as this attempt of the container runs.
    fn pod(&self) -> Option<Pod> {
        let pod = self.link.inspect(|run| run.engine.actors.observer().get(&self.pod)?.object.as_pod().cloned())?;
        let status = pod.status.of_container(&self.container.name)?;
        let runs = matches!(status.state, ContainerState::Running { .. }) && status.restart_count == self.id.attempt;
        (runs && pod.meta.uid == self.id.pod && self.link.epoch() == self.epoch).then_some(pod)
    }
}

impl Session {
    /// With a log, the client is attached to a command that is no shell.
    async fn serve(mut self, words: Vec<String>, log: Option<logs::Log>) -> io::Result<()> {
        self.terminal.channels.open().await?;
        let outcome = match log {
            Some(log) => self.follow(log).await,
            None if let Some(tar) = Tar::read(&words) => self.copy(tar).await,
            None if let Some(code) = words.first().and_then(|program| self.fail_to_start(program)) => Ok(code),
            None => self.run(&words).await,
        };
        let code = match outcome {
            Ok(code) => code,
            Err(Abort::ContainerEnded) => KILLED,
            Err(Abort::Disconnected) => return Ok(()),
            Err(Abort::NotSimulated(message)) => {
                self.target.link.0.failed_attaches.borrow_mut().add(self.client, &message);
                return self.terminal.channels.fail(&message).await;
            }
        };
        if self.is_attach && outcome.is_ok() && self.target.pod().is_some() {
            self.target.link.change(|session| session.feed(Entry::Exit(self.target.id.clone(), code)));
        }
        self.terminal.channels.close(if self.is_attach { 0 } else { code }).await
    }

    /// Prints the error of the container runtime if the container lacks this program, and returns
    /// the exit code.
    fn fail_to_start(&mut self, program: &str) -> Option<i32> {
        let (context, mut files) = self.target.inside()?;
        let Program::Lacking(lack) = context.program(program, &mut files) else { return None };
        let failure = StartError { path: program.to_owned(), lack }.failure("OCI runtime exec failed");
        self.terminal.print(Channel::Errors, &format!("{}\n", failure.text));
        Some(if lack == Lack::NotExecutable { 126 } else { 127 })
    }

    async fn run(&mut self, words: &[String]) -> Result<i32, Abort> {
        let began = Instant::now();
        let wall = || Time::from_nanos(began.elapsed().as_nanos() as u64);
        let mut command =
            Command::start(&self.target, words, self.terminal.is_tty(), self.is_attach).ok_or(Abort::ContainerEnded)?;
        let mut horizon = wall() + LEAD;
        let mut is_stale = false;
        loop {
            command.report(&self.target, &mut self.terminal).ok_or(Abort::ContainerEnded)?;
            if let Some(code) = command.code {
                command.save(&self.target);
                if self.is_attach && command.was_abandoned() {
                    return Err(Abort::NotSimulated("a part of the script is not simulated".to_owned()));
                }
                return Ok(code);
            }
            let line = if command.reads() {
                self.terminal.line()
            } else {
                self.terminal.take_interrupt().then_some(Line::Interrupt)
            };
            if line.is_none() && command.deadline() > horizon {
                command.save(&self.target);
                self.wait(
                    Instant::now() + WallDuration::from_nanos(command.deadline().since(wall()).nanos()).min(POLL),
                )
                .await?;
                command.clock = command.clock.max(wall().min(command.deadline()));
                horizon = wall().min(command.clock) + LEAD;
                is_stale = true;
                continue;
            }
            if std::mem::take(&mut is_stale) {
                command.load(&self.target).ok_or(Abort::ContainerEnded)?;
            }
            match line {
                Some(line) => command.give(line),
                None => command.wake(command.deadline()),
            }
        }
    }

    /// Waits for input, but not beyond this time.
    async fn wait(&mut self, until: Instant) -> Result<(), Abort> {
        tokio::task::yield_now().await;
        timeout_at(until.min(Instant::now() + POLL), self.terminal.channels.receive()).await.unwrap_or(Ok(()))?;
        self.target.pod().map(drop).ok_or(Abort::ContainerEnded)
    }
}
