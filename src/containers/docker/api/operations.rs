//! The routes that change a container, or wait for it. An operation goes on if its client leaves.

use clustersim_base::{Duration, Name, Time};
use serde_json::{Value, json};

use super::create::{SIMULATED, resources, restart_policy, signal};
use super::fields::{Fields, HOST_CONFIG, overlay};
use super::reply::{ApiError, Reply, Routed};
use super::wire::{Connection, Request};
use crate::docker::engine::{Answer, Api, Engine, Failure, FailureKind};
use crate::docker::signal::Signal;
use crate::docker::spec::Grace;
use crate::docker::state::Status;

/// What a client gets when the engine has done its request.
#[derive(Debug)]
pub(super) enum Pending {
    Status(u16),
    /// The new container's id, and these warnings.
    Creation(Vec<&'static str>),
    /// The container then shows these fields of `HostConfig`.
    Update(usize, Value),
    /// One of the removals of a prune, with the container's id and size.
    Pruned(String, u64),
}

#[derive(Debug, Default)]
pub(super) struct Pruning {
    /// The number of removals without an answer.
    left: usize,
    ids: Vec<String>,
    bytes: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Condition {
    Exit,
    Removal,
}

/// A time-out in seconds. A negative one never ends.
pub(super) fn grace(seconds: i64) -> Grace {
    u64::try_from(seconds).map_or(Grace::Forever, |seconds| Grace::For(Duration::from_secs(1) * seconds))
}

impl Engine {
    /// Sends the engine a request whose answer a client waits for.
    pub(super) fn ask(&mut self, now: Time, connection: Connection, name: &Name, api: Api, pending: Pending) -> Routed {
        let token = self.number();
        self.served.pending.insert(token, (connection, pending));
        self.request(now, token, name, api);
        Ok(Reply::Later)
    }

    /// The same for a container that exists. The story gets the verb as the cause of what follows.
    pub(super) fn ask_for(
        &mut self,
        now: Time,
        connection: Connection,
        (at, verb): (usize, &str),
        api: Api,
        pending: Pending,
    ) -> Routed {
        let name = self.containers[at].spec.name.clone();
        self.note_act(now, format!("a client: {verb} {name}"));
        self.ask(now, connection, &name, api, pending)
    }

    /// Takes an answer of the engine. Returns false if no client has asked for it.
    pub(in crate::docker) fn answer_client(&mut self, now: Time, token: u64, answer: &Result<Answer, Failure>) -> bool {
        let Some((connection, pending)) = self.served.pending.remove(&token) else { return false };
        let routed = match (pending, answer) {
            (Pending::Pruned(id, bytes), _) => {
                self.count_pruned(now, connection, answer.is_ok().then_some((id, bytes)))
            }
            (_, Err(Failure { kind: FailureKind::NoEngine, .. })) => {
                self.served.outbox.cut(connection);
                return true;
            }
            (_, Err(failure)) => Err(failure.clone().into()),
            (Pending::Status(status), Ok(_)) => Ok(Reply::Empty(status)),
            (Pending::Creation(warnings), Ok(answer)) => {
                let id = if let Answer::Id(id) = answer { id.as_str() } else { "" };
                Ok(Reply::Json(201, json!({"Id": id, "Warnings": warnings})))
            }
            (Pending::Update(at, fields), Ok(_)) => {
                if let Some(asked) = &mut self.containers[at].spec.asked {
                    overlay(&mut asked.host, fields);
                }
                Reply::ok(json!({"Warnings": null}))
            }
        };
        self.served.outbox.reply(connection, routed);
        true
    }

    pub(super) fn change_for_client(
        &mut self,
        now: Time,
        connection: Connection,
        (at, verb): (usize, &str),
        request: &Request,
    ) -> Routed {
        let (container, mut pending) = (&self.containers[at], Pending::Status(204));
        let api = match verb {
            "start" if request.body.len() > "null\n{}".len() => {
                let why = "starting container with non-empty request body was deprecated since API v1.22 and removed in v1.24";
                return Err(ApiError::invalid(why));
            }
            "start" if container.state.running && !container.state.paused && container.ended.is_none() => {
                return Ok(Reply::Empty(304));
            }
            "start" => Api::Start,
            "stop" if !container.state.running => return Ok(Reply::Empty(304)),
            "stop" | "restart" => {
                let seconds = Some(request.value("t")).filter(|text| !text.is_empty()).map(str::parse).transpose();
                let grace =
                    seconds.map_err(|error| ApiError::invalid(format!("invalid value of t: {error}")))?.map(grace);
                let signal = signal(request.value("signal"))?.filter(|_| !request.is_before(42));
                if verb == "stop" { Api::Stop { grace, signal } } else { Api::Restart { grace, signal } }
            }
            "pause" => Api::Pause,
            "unpause" => Api::Unpause,
            "rename" => Api::Rename(Name::new(request.value("name").trim_start_matches('/'))),
            _ => {
                let mut host = HOST_CONFIG.take(&mut request.fields()?);
                let api = Api::Update { restart: restart_policy(&host)?, resources: Box::new(resources(&host)) };
                let is_shown = |name: &str| name.starts_with("Cpu") || name == "BlkioWeight";
                if let Some(fields) = host.as_object_mut() {
                    fields.retain(|name, _| is_shown(name) && !SIMULATED.contains(&name.as_str()));
                }
                pending = Pending::Update(at, host);
                api
            }
        };
        self.ask_for(now, connection, (at, verb), api, pending)
    }

    pub(super) fn kill_for_client(
        &mut self,
        now: Time,
        connection: Connection,
        name: &str,
        request: &Request,
    ) -> Routed {
        let within =
            |error: ApiError| ApiError::new(error.status, format!("cannot kill container: {name}: {}", error.message));
        let at = self.container(name).map_err(within)?;
        let signal = signal(request.value("signal")).map_err(within)?.unwrap_or(Signal::KILL);
        if !self.containers[at].state.running && !self.containers[at].is_starting {
            self.check_running(at).map_err(within)?;
        }
        self.ask_for(now, connection, (at, "kill"), Api::Kill(signal), Pending::Status(204))
    }

    pub(super) fn remove_for_client(
        &mut self,
        now: Time,
        connection: Connection,
        name: &str,
        request: &Request,
    ) -> Routed {
        let (at, force) = (self.container(name)?, request.flag("force"));
        let (name, state) = (self.containers[at].spec.name.clone(), self.containers[at].status());
        let why = match state {
            _ if request.flag("link") => {
                return Err(ApiError::invalid("Conflict, cannot remove the default link name of the container"));
            }
            // An exit that the engine is handling holds the request up.
            _ if force || self.containers[at].locked => None,
            Status::Running => Some("running: stop the container before removing or force remove"),
            Status::Restarting => Some("restarting: stop the container before removing or force remove"),
            Status::Paused => Some("paused and must be unpaused first"),
            Status::Created | Status::Exited | Status::Removing | Status::Dead => None,
        };
        if let Some(why) = why {
            return Err(ApiError::conflict(format!("cannot remove container \"/{name}\": container is {why}")));
        } else if request.flag("v") {
            self.drop_volumes_with(&name);
        }
        self.ask_for(now, connection, (at, "remove"), Api::Remove { force }, Pending::Status(204))
    }

    /// `docker rm --link`. Links have no effect, so only inspect changes.
    pub(super) fn remove_link(&mut self, name: &str, alias: &str) -> Routed {
        let at = self.container(name)?;
        let missing = || ApiError::not_found(format!("No such container: {name}/{alias}"));
        let host = &mut self.containers[at].spec.asked.as_mut().ok_or_else(missing)?.host;
        let mut links = host.texts("Links");
        links.remove(links.iter().position(|link| link.rsplit([':', '/']).next() == Some(alias)).ok_or_else(missing)?);
        host["Links"] = json!(links);
        Ok(Reply::Empty(204))
    }

    pub(super) fn prune_containers(&mut self, now: Time, connection: Connection, request: &Request) -> Routed {
        let (filters, calendar) = (request.filters(&["label", "label!", "until"])?, self.served.calendar);
        let until = filters.until(calendar.nanos(now))?;
        let stopped = self.served.entries.keys().copied().filter(|at| {
            let container = &self.containers[*at];
            matches!(container.status(), Status::Created | Status::Exited)
                && until.is_none_or(|until| calendar.nanos(container.created) <= until)
                && filters.allows_labels(|label| container.spec.config.labels.get(label).map(String::as_str))
        });
        let stopped: Vec<usize> = stopped.collect();
        self.served.prunings.insert(connection, Pruning { left: stopped.len() + 1, ..Pruning::default() });
        for at in stopped {
            let pending = Pending::Pruned(self.containers[at].id.clone(), self.sizes(at).0);
            self.ask_for(now, connection, (at, "prune"), Api::Remove { force: false }, pending)?;
        }
        self.count_pruned(now, connection, None)
    }

    /// Counts a step of a prune, and answers after the last one.
    fn count_pruned(&mut self, now: Time, connection: Connection, removed: Option<(String, u64)>) -> Routed {
        let Some(mut pruning) = self.served.prunings.remove(&connection) else { return Ok(Reply::Later) };
        pruning.left -= 1;
        if let Some((id, bytes)) = removed {
            pruning.ids.push(id);
            pruning.bytes = pruning.bytes.saturating_add(bytes);
        }
        if pruning.left > 0 {
            self.served.prunings.insert(connection, pruning);
            return Ok(Reply::Later);
        }
        self.served.publish_prune(now, "container", pruning.bytes);
        let ids = Some(pruning.ids).filter(|ids| !ids.is_empty());
        Reply::ok(json!({"ContainersDeleted": ids, "SpaceReclaimed": pruning.bytes}))
    }

    pub(super) fn wait(&mut self, connection: Connection, at: usize, request: &Request) -> Routed {
        let container = &self.containers[at];
        let condition = match request.value("condition") {
            "" | "not-running" if !container.state.running && !container.is_starting => {
                return Reply::ok(json!({"StatusCode": container.state.exit_code}));
            }
            "" | "not-running" | "next-exit" => Condition::Exit,
            "removed" => Condition::Removal,
            other => return Err(ApiError::invalid(format!("invalid condition: \"{other}\""))),
        };
        self.served.outbox.begin_lines(connection);
        if let Some(entry) = self.served.entries.get_mut(&at) {
            entry.waiters.retain(|(other, _)| self.served.outbox.is_open(*other));
            entry.waiters.push((connection, condition));
        }
        Ok(Reply::Later)
    }

    /// Gives an exit code to the latest client that waits, although the container runs on.
    pub(super) fn end_latest_wait(&mut self, at: usize, code: i32) {
        if let Some((connection, _)) = self.served.entries.get_mut(&at).and_then(|entry| entry.waiters.pop()) {
            self.served.outbox.line(connection, &json!({"StatusCode": code}));
            self.served.outbox.end(connection);
        }
    }

    /// Answers the clients that wait for an exit, and all that wait if the container is gone.
    pub(super) fn end_waits(&mut self, at: usize, is_gone: bool) {
        let Some(entry) = self.served.entries.get_mut(&at) else { return };
        for (connection, _) in entry.waiters.extract_if(.., |(_, it)| is_gone || *it == Condition::Exit) {
            self.served.outbox.line(connection, &json!({"StatusCode": self.containers[at].state.exit_code}));
            self.served.outbox.end(connection);
        }
    }
}
