//! The subresource `log` of pods. The log of a container is the output of its plain command. Other
//! programs don't run, so their log reports what the simulation knows about them (`lines`).

mod lines;
mod options;

use clustersim_base::Time;
use clustersim_base::{Name, SortedMap};
use clustersim_objects::{Container, ContainerState, Key, Pod};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{Body, Reason, Verb};
use clustersim_protocol::wire::container::ContainerId;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::submission::Details;
use clustersim_simulator::engine::record::Entry;
use clustersim_simulator::host::sim::{Reach, Run};
use lines::{Attempt, Line};
use options::Options;

use crate::Link;
use crate::http::Query;

/// How often a log that is followed looks for new facts, in wall time.
const POLL: std::time::Duration = std::time::Duration::from_millis(50);

/// The facts about each pod that exists. A request reads only the facts since the last request.
#[derive(Default)]
pub(crate) struct Index {
    epoch: u64,
    /// The number of facts that have been read.
    read: usize,
    /// Positions in the run's facts.
    by_pod: SortedMap<Key, Vec<usize>>,
}

impl Index {
    fn of(&mut self, pod: &Key, facts: &[Entry], epoch: u64) -> &[usize] {
        if self.epoch != epoch {
            *self = Index { epoch, ..Index::default() };
        }
        for (position, entry) in facts.iter().enumerate().skip(self.read) {
            let Subject::Object(key) = &entry.fact.subject else { continue };
            if matches!(entry.fact.what, What::Created { .. } | What::Removed { .. }) {
                self.by_pod.remove(key);
            } else if key.kind() == pod.kind() && lines::may_tell(&entry.fact.what) {
                self.by_pod.entry(key.clone()).or_default().push(position);
            }
        }
        self.read = facts.len();
        self.by_pod.get(pod).map_or(&[], Vec::as_slice)
    }
}

/// The log of one attempt of a container.
pub struct Log {
    link: Link,
    options: Options,
    /// Lines that have not been sent.
    unsent: Vec<Line>,
    /// `None` if no further lines will be sent.
    follows: Option<Follower>,
}

struct Follower {
    id: ContainerId,
    /// Set if the lines come from a shell.
    next_line: Option<usize>,
    read_at: Time,
    attempt: Attempt,
    pod: Subject,
    node: Name,
    epoch: u64,
    /// The number of facts that have been read.
    read: usize,
}

/// Opens a log. `None` if the pod has no node yet.
pub(crate) async fn open(link: &Link, namespace: &str, name: &str, query: &Query) -> Result<Option<Log>, ApiError> {
    let options = Options::read(name, query, link.now())?;
    let key = Key::pod(namespace, name);
    let answer = link.ask(Verb::Get { key: key.clone(), fresh: true }).await;
    let answer = answer.map_err(|error| if error.reason == Reason::NotFound { not_found(name) } else { error })?;
    let Body::Object(stored) = &answer else { return Err(not_found(name)) };
    let pod = stored.object.as_pod().ok_or_else(|| not_found(name))?;
    let (place, spec) = container(pod, query.text("container"))?;
    let container = &spec.name;
    let Some(node) = &pod.node else { return Ok(None) };
    let epoch = link.epoch();
    link.inspect(|run| {
        reach(run, node, &format!("containerLogs/{namespace}/{name}/{container}"))?;
        let (mut attempt, state) = attempt(pod, &spec, options.is_previous)?;
        let id = ContainerId { pod: pod.meta.uid.clone(), index: place, attempt: attempt.number };
        let of_shell = run.shell_lines(&id, 0);
        let command = if of_shell.is_none() { run.plain_command(pod, &spec, attempt.number) } else { None };
        if let Some(command) = command {
            attempt.print(command);
        }
        let facts = run.engine.recorder.facts();
        let mut index = link.0.logs.borrow_mut();
        let own: Vec<&Entry> = index.of(&key, facts, epoch).iter().map(|position| &facts[*position]).collect();
        let told = attempt.past(&own, &state, run.engine.now());
        let (mut unsent, next_line) = of_shell.map_or((told, None), |(lines, next)| (lines, Some(next)));
        unsent.drain(..unsent.len().saturating_sub(options.tail));
        let follows = (options.follows && !attempt.has_ended()).then(|| Follower {
            attempt,
            pod: Subject::Object(key.clone()),
            node: node.clone(),
            epoch,
            read: facts.len(),
            id,
            next_line,
            read_at: run.engine.now(),
        });
        Ok(Some(Log { link: link.clone(), options, unsent, follows }))
    })
}

impl Log {
    /// The text up to now that has not been sent.
    pub(crate) fn so_far(&mut self) -> String {
        if let Some(follower) = &mut self.follows {
            let mut new = Vec::new();
            self.link.inspect(|run| follower.read(run, &mut new));
            self.unsent.extend(new);
        }
        self.options.format(std::mem::take(&mut self.unsent))
    }

    /// The next piece of the text. `None` at its end. No line is lost if the future is dropped.
    pub async fn next(&mut self) -> Option<String> {
        loop {
            let text = self.options.format(std::mem::take(&mut self.unsent));
            if !text.is_empty() {
                return Some(text);
            }
            let follower = self.follows.as_mut().filter(|_| self.options.bytes_left > 0)?;
            tokio::time::sleep(POLL).await;
            if follower.epoch != self.link.epoch() || !self.link.inspect(|run| follower.read(run, &mut self.unsent)) {
                self.follows = None;
            }
        }
    }
}

impl Follower {
    /// Adds the new lines. Returns whether more can follow.
    fn read(&mut self, run: &Run, lines: &mut Vec<Line>) -> bool {
        let facts = run.engine.recorder.facts();
        let new = facts.get(std::mem::replace(&mut self.read, facts.len())..).unwrap_or_default();
        lines.extend(new.iter().filter(|entry| entry.fact.subject == self.pod).flat_map(|it| self.attempt.read(it)));
        lines.extend(self.attempt.printed(run.engine.now()));
        let before = std::mem::replace(&mut self.read_at, run.engine.now());
        if let Some((printed, next)) = run.shell_lines(&self.id, self.next_line.unwrap_or(0)) {
            // A shell that takes over from a rehearsal has its lines too.
            let is_new = self.next_line.replace(next).is_none();
            *lines = printed.into_iter().filter(|(at, _)| !is_new || *at > before).collect();
        }
        !self.attempt.has_ended() && run.reach_kubelet(&self.node) == Reach::Answers
    }
}

fn bad_request(message: String) -> ApiError {
    ApiError::new(Reason::BadRequest, message)
}

fn not_found(name: &str) -> ApiError {
    let details = Details { name: name.to_owned(), kind: "pods".to_owned(), ..Details::default() };
    ApiError { details: Some(Box::new(details)), ..ApiError::not_found(&Key::pod("", name)) }
}

/// The container that a request means, with its number.
pub(crate) fn container(pod: &Pod, asked: &str) -> Result<(u16, Container), ApiError> {
    let (name, all) = (&pod.meta.name, pod.spec.all_containers());
    let asked = match (asked, &pod.spec.containers[..]) {
        ("", [only]) => only.name.as_str(),
        ("", _) => {
            let all = all.iter().map(|one| one.name.as_str()).collect::<Vec<_>>().join(" ");
            return Err(bad_request(format!(
                "a container name must be specified for pod {name}, choose one of: [{all}]"
            )));
        }
        _ => asked,
    };
    let found = (0..).zip(all).find(|(_, one)| *one.name == *asked);
    found.ok_or_else(|| bad_request(format!("container {asked} is not valid for pod {name}")))
}

/// The API server reads logs from the kubelet.
pub(crate) fn reach(run: &Run, node: &Name, path: &str) -> Result<(), ApiError> {
    // A real server also calls the missing node a pod.
    let stored = run.engine.actors.observer().get(&Key::node(node)).ok_or_else(|| not_found(node))?;
    let why = match run.reach_kubelet(node) {
        Reach::Answers => return Ok(()),
        Reach::Refuses => "connect: connection refused",
        Reach::Silent => "i/o timeout",
    };
    let json = stored.object.as_served(stored.revision);
    let mut addresses = json["status"]["addresses"].as_array().into_iter().flatten();
    let internal = addresses.find(|address| address["type"] == "InternalIP");
    let host = internal.and_then(|address| address["address"].as_str()).unwrap_or(node);
    let message = format!("Get \"https://{host}:10250/{path}\": dial tcp {host}:10250: {why}");
    Err(ApiError::new(Reason::InternalError, message))
}

/// The attempt whose log the kubelet returns, and its state. While a container waits for a restart,
/// that is the last attempt.
fn attempt(pod: &Pod, spec: &Container, is_previous: bool) -> Result<(Attempt, ContainerState), ApiError> {
    let container = &spec.name;
    let this = format!("container \"{container}\" in pod \"{}\"", pod.meta.name);
    let Some(status) = pod.status.of_container(container) else {
        return Err(bad_request(match is_previous {
            true => format!("previous terminated {this} not found"),
            false => format!("{this} is waiting to start: ContainerCreating"),
        }));
    };
    let (number, state) = match (&status.state, status.last_state.as_deref()) {
        (_, None) if is_previous => return Err(bad_request(format!("previous terminated {this} not found"))),
        (ContainerState::Waiting { .. }, Some(last)) => (status.restart_count, last),
        (ContainerState::Waiting { reason, .. }, None) => {
            let why = match &**reason {
                "ErrImagePull" => "image can't be pulled",
                "ImagePullBackOff" => "trying and failing to pull image",
                other => other,
            };
            return Err(bad_request(format!("{this} is waiting to start: {why}")));
        }
        (_, Some(last)) if is_previous => (status.restart_count.saturating_sub(1), last),
        (state, _) => (status.restart_count, state),
    };
    let image = if status.image.is_empty() { &spec.image } else { &status.image };
    Ok((Attempt::new(container.clone(), image.clone(), number), state.clone()))
}

/// The advice for a client that waits for the end of unknown software.
pub(crate) fn how_to_end() -> String {
    format!("to let it end, create the pod with the annotation {}: '{{ exitsAfter: 1s }}'", Pod::BEHAVIOUR)
}
