//! Networks and DNS: which containers reach each other, and which of them therefore serve requests.
//!
//! A name stands for all containers that have it as their name or alias, and that share a network
//! with the client. Containers on the default bridge, or with the host's network, are assumed to
//! find each other by address. A change of one container is followed only as far as it has effects.
//!
//! A container in the host's network reaches every container that has a network, and they reach it.
//! With `container:NAME` or `service:NAME`, it reaches the named container and everything that this
//! one reaches. With `none`, it reaches nothing.

use clustersim_base::{Name, SortedMap, SortedSet, Time};

use super::container::Container;
use super::steps::Flow;
use super::{Engine, Failure, Power};
use crate::docker::host::What;
use crate::docker::program::{BehaviourRun, Need, Program};
use crate::docker::spec::DockerVersion;
use crate::docker::state::EventKind;
use crate::docker::story::NoteId;

/// The most containers that one sentence follows to the cause of a missing name.
const LONGEST_CHAIN: usize = 5;

/// Containers by the names that they have and need, including removed ones.
#[derive(Debug, Default)]
pub struct Directory {
    /// A renamed container stays under its old name, too.
    named: SortedMap<Name, Vec<usize>>,
    clients: SortedMap<Name, Vec<usize>>,
    ids: SortedMap<String, usize>,
    /// Counts the changes of the states of containers.
    pub changes: u64,
}

/// The place of a container in the networks.
#[derive(Debug, Default)]
pub struct Link {
    /// The container that `--network container:NAME` meant when this one was created.
    owner: Option<usize>,
    /// The container and the run whose network namespace it joined at its last start.
    joined: Option<(usize, u32)>,
    /// The containers that have joined its namespace.
    guests: Vec<usize>,
    presence: Presence,
    serves: bool,
}

/// All of a container's own state that decides whether it serves.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Presence {
    run: u32,
    has_process: bool,
    is_ready: bool,
}

fn needs(container: &Container) -> &[Need] {
    match &container.spec.program {
        Program::Behaviour(behaviour) => &behaviour.needs,
        Program::Command(_) => &[],
    }
}

fn names(container: &Container) -> impl Iterator<Item = &Name> {
    std::iter::once(&container.spec.name).chain(&container.spec.aliases)
}

/// The name in `--network container:NAME`.
fn owner_name(container: &Container) -> Option<&str> {
    container.networks.first()?.strip_prefix("container:")
}

impl Engine {
    /// Enters a new container in the directory.
    pub(in crate::docker) fn enlist(&mut self, at: usize) {
        self.directory.ids.insert(self.containers[at].id.clone(), at);
        self.containers[at].link.owner = owner_name(&self.containers[at]).and_then(|name| self.find(name));
        for name in names(&self.containers[at]) {
            self.directory.named.entry(name.clone()).or_default().push(at);
        }
        for need in needs(&self.containers[at]) {
            self.directory.clients.entry(need.container.clone()).or_default().push(at);
        }
    }

    /// The containers that exist and whose ids begin like this.
    pub(in crate::docker) fn with_id<'a>(&'a self, start: &'a str) -> impl Iterator<Item = usize> {
        let ids = self.directory.ids.range(start.to_owned()..).take_while(move |(id, _)| id.starts_with(start));
        ids.map(|(_, at)| *at).filter(|at| !self.containers[*at].is_gone)
    }

    /// Gives a container a further name in DNS.
    pub(in crate::docker) fn add_alias(&mut self, at: usize, alias: Name) {
        if !self.containers[at].spec.aliases.contains(&alias) {
            self.directory.named.entry(alias.clone()).or_default().push(at);
            self.containers[at].spec.aliases.push(alias);
        }
    }

    /// Enters the new name of a container.
    pub(in crate::docker) fn enlist_name(&mut self, now: Time, at: usize) {
        self.directory.named.entry(self.containers[at].spec.name.clone()).or_default().push(at);
        self.update_all_needs(now);
    }

    /// The containers with this name or alias on any network, including removed ones.
    pub(in crate::docker) fn named<'a>(&'a self, name: &'a str) -> impl Iterator<Item = usize> {
        let listed = self.directory.named.get(name).into_iter().flatten().copied();
        listed.filter(move |at| names(&self.containers[*at]).any(|own| **own == *name))
    }

    /// Whether a container was created with the network of another one that has been removed.
    pub(in crate::docker) fn has_lost_its_network(&self, container: &Container) -> bool {
        container.link.owner.is_some_and(|owner| self.containers[owner].is_gone)
    }

    /// Whether the container whose network this one uses is starting. The engine waits for that.
    pub(in crate::docker) fn awaits_network(&self, at: usize) -> bool {
        self.containers[at].link.owner.is_some_and(|owner| self.containers[owner].is_starting)
    }

    /// Lets a starting container join the network namespace of another, if it has that mode (moby
    /// `getNetworkedContainer`). A Compose file may name a container outside its project, which is
    /// assumed to run.
    pub(in crate::docker) fn join_network(&mut self, at: usize) -> Result<(), Failure> {
        let container = &self.containers[at];
        let Some(name) = owner_name(container) else { return Ok(()) };
        let missing = |name: &str| {
            Failure::new(format!("joining network namespace of container: No such container: {name}")).with_status(404)
        };
        let Some(owner) = container.link.owner.or_else(|| self.find(name).filter(|owner| *owner != at)) else {
            return if self.story.services.contains_key(&container.spec.name) { Ok(()) } else { Err(missing(name)) };
        };
        let Container { id, spec, state, is_gone, link, runs, .. } = &self.containers[owner];
        if *is_gone {
            return Err(missing(id));
        } else if state.restarting {
            let why = "is restarting, wait until the container is running";
            return Err(Failure::conflict(format!("cannot join network namespace of container: Container {id} {why}")));
        } else if !state.running {
            let status = crate::docker::client::status_word(state.status);
            return Err(Failure::conflict(match self.wording(at) {
                DockerVersion::V20_10 => format!("cannot join network of a non running container: {id}"),
                DockerVersion::Current => format!(
                    "cannot join network namespace of a non running container: container {} is {status}",
                    spec.name
                ),
            }));
        }
        let (root, run) = link.joined.unwrap_or((owner, *runs));
        if self.containers[at].link.joined.replace((root, run)).is_none_or(|(before, _)| before != root) {
            self.containers[root].link.guests.push(at);
        }
        Ok(())
    }

    /// The container and the run whose network namespace this one uses.
    pub(super) fn namespace(&self, at: usize) -> (usize, u32) {
        self.containers[at].link.joined.unwrap_or((at, self.containers[at].runs))
    }

    /// Whether a container is left in the namespace of a run that has ended. The engine has taken
    /// the interfaces away, and the next run of the owner gets a new namespace.
    fn is_cut_off(&self, at: usize) -> bool {
        self.containers[at].link.joined.is_some_and(|(owner, run)| {
            self.containers[owner].runs != run || !self.containers[owner].sandbox.is_running()
        })
    }

    pub(super) fn share_a_network(&self, one: usize, other: usize) -> bool {
        let networks = |at: usize| {
            let all = self.containers[self.namespace(at).0].networks.iter();
            all.map(Name::as_str).filter(|name| *name != "none")
        };
        self.namespace(one) == self.namespace(other)
            || !self.is_cut_off(one)
                && !self.is_cut_off(other)
                && networks(one).any(|a| networks(other).any(|b| a == b || a == "host" || b == "host"))
    }

    /// The names that a container needs, and behind which it reaches no container that serves.
    fn missing(&self, at: usize) -> Vec<Name> {
        let helps = |other: usize| self.containers[other].link.serves && self.share_a_network(at, other);
        let names = needs(&self.containers[at]).iter().map(|need| &need.container);
        names.filter(|name| !self.named(name).any(helps)).cloned().collect()
    }

    /// The containers with a process that need one of the names of this one.
    fn clients(&self, at: usize) -> Vec<usize> {
        let all = names(&self.containers[at]).filter_map(|name| self.directory.clients.get(name)).flatten();
        all.copied().filter(|client| self.containers[*client].link.presence.has_process).collect()
    }

    /// Notes a container's own state. Returns whether it has changed.
    fn update_presence(&mut self, now: Time, at: usize) -> bool {
        let container = &mut self.containers[at];
        let presence = Presence {
            run: container.runs,
            has_process: container.sandbox.is_running(),
            is_ready: container.is_up() && container.sandbox.behaviour().is_none_or(|run| run.ready_at() <= now),
        };
        self.directory.changes += 1;
        std::mem::replace(&mut container.link.presence, presence) != presence
    }

    /// After a change of a container: notes which containers serve requests, and tells described
    /// programs which of those that they need are missing.
    pub(in crate::docker) fn update_needs(&mut self, now: Time, at: usize) {
        if self.update_presence(now, at) {
            self.follow_namespace(now, at);
        } else {
            self.note_lacks(now, at);
        }
    }

    pub(in crate::docker) fn update_all_needs(&mut self, now: Time) {
        (0..self.containers.len()).for_each(|at| _ = self.update_presence(now, at));
        self.follow(now, (0..self.containers.len()).collect());
    }

    fn follow_namespace(&mut self, now: Time, at: usize) {
        self.follow(now, self.containers[at].link.guests.iter().copied().chain([at]).collect());
    }

    /// Finds out anew whether these containers serve, and all that need them. Containers that only
    /// need each other don't serve, so all are doubted first, and then confirmed one by one.
    fn follow(&mut self, now: Time, mut left: Vec<usize>) {
        let mut touched = SortedSet::new();
        while let Some(at) = left.pop() {
            touched.insert(at);
            if std::mem::take(&mut self.containers[at].link.serves) {
                left.extend(self.clients(at));
            }
        }
        left.extend(touched.iter());
        while let Some(at) = left.pop() {
            let link = &self.containers[at].link;
            if link.serves || !link.presence.is_ready || self.is_cut_off(at) || !self.missing(at).is_empty() {
                continue;
            }
            self.containers[at].link.serves = true;
            for client in self.clients(at) {
                let lacks = self.containers[client].sandbox.behaviour().is_some_and(BehaviourRun::lacks_something);
                if lacks || touched.contains(&client) {
                    touched.insert(client);
                    left.push(client);
                }
            }
        }
        for at in touched {
            self.report_service(now, at);
        }
    }

    fn report_service(&mut self, now: Time, at: usize) {
        let missing = self.missing(at);
        self.containers[at].trail.lacks.retain(|name, _| missing.contains(name));
        self.containers[at].sandbox.set_needs(now, &missing);
        self.schedule(at);
        self.resume_probes(now, at);
        self.note_lacks(now, at);
        let container = &mut self.containers[at];
        let serves = container.link.serves;
        if std::mem::replace(&mut container.serves, serves) != serves {
            let name = container.spec.name.clone();
            self.fact(now, &name, What::Serves(serves));
            if serves {
                self.note(now, at, "began to serve requests", None);
            } else if self.is_cut_off(at) && self.containers[at].is_up() {
                let owner = &self.containers[self.namespace(at).0];
                self.note(now, at, format!("lost the network of {}", owner.spec.name), owner.trail.state);
            }
        }
    }

    /// Adds a note for each name that a running container has begun to miss.
    fn note_lacks(&mut self, now: Time, at: usize) {
        let container = &self.containers[at];
        if !container.is_up() || !container.sandbox.behaviour().is_some_and(BehaviourRun::lacks_something) {
            return;
        }
        for name in self.missing(at) {
            if !self.containers[at].trail.lacks.contains_key(&name) {
                let (why, cause) = self.why_missing(at, &name);
                let note = self.note(now, at, format!("could not use {name}{why}"), cause);
                self.containers[at].trail.lacks.insert(name, note);
            }
        }
    }

    /// Follows a missing name to the container at fault. Returns the end of a sentence and a cause.
    fn why_missing(&self, mut client: usize, name: &Name) -> (String, Option<NoteId>) {
        let (mut name, mut text, mut seen) = (name.clone(), String::new(), vec![client]);
        let trail = |at: usize| &self.containers[at].trail;
        let moved = |at: usize| trail(self.namespace(at).0).network;
        loop {
            let best = self.named(&name).map(|at| (self.share_a_network(client, at), trail(at).state, at)).max();
            let Some((is_reached, state, server)) = best else { return (text + ", which did not exist", None) };
            if let Some(at) = [client, server].into_iter().find(|at| self.is_cut_off(*at)) {
                let (name, owner) = (&self.containers[at].spec.name, &self.containers[self.namespace(at).0]);
                return (format!("{text}: {name} had lost the network of {}", owner.spec.name), owner.trail.state);
            } else if !is_reached {
                return (text + ": they had no network in common", moved(client).max(moved(server)));
            } else if !self.containers[server].is_up() {
                return (text + ", which was not running", state);
            } else if seen.contains(&server) {
                return (text + ": they need each other", None);
            }
            let Some(next) = self.missing(server).into_iter().next() else {
                return (text + ", which was not ready", state);
            };
            if seen.len() == LONGEST_CHAIN {
                let cause = trail(server).lacks.get(&next).copied().flatten();
                return (format!("{text}, which could not use {next}"), cause);
            }
            text.push_str(&format!(", which needed {next}"));
            seen.push(server);
            (client, name) = (server, next);
        }
    }

    pub(in crate::docker) fn create_network(&mut self, now: Time, network: &Name) -> Result<(), Failure> {
        if self.power != Power::On {
            Err(Failure::no_engine())
        } else if self.add_network(now, network) {
            Ok(())
        } else {
            Err(Failure::new(format!("network with name {network} already exists")))
        }
    }

    /// `docker network connect`, or `disconnect`.
    pub(in crate::docker) fn change_network(&mut self, now: Time, at: usize, network: Name, connects: bool) -> Flow {
        let fail = |text: String| Flow::End(Err(Failure::new(text)));
        if !self.networks.contains_key(&network) {
            return fail(format!("network {network} not found"));
        }
        let is_member = self.containers[at].networks.contains(&network);
        if self.served.is_on
            && connects != is_member
            && let Err(failure) = self.change_addresses(at, &network, connects)
        {
            return Flow::End(Err(failure));
        }
        let container = &mut self.containers[at];
        container.removed_networks.remove(&network);
        match (connects, is_member) {
            (true, true) => {
                let text = format!("endpoint with name {} already exists in network {network}", container.spec.name);
                return Flow::End(Err(Failure::new(text).with_status(403)));
            }
            (false, false) => return fail(format!("container {} is not connected to network {network}", container.id)),
            (true, false) => container.networks.push(network.clone()),
            (false, true) => container.networks.retain(|other| *other != network),
        }
        let (action, verb) = if connects { ("connect", "joined") } else { ("disconnect", "left") };
        if container.sandbox.is_running() {
            self.add_event(now, at, EventKind::Network, action, &[("network", network.to_string())]);
        }
        self.containers[at].trail.network = self.note(now, at, format!("{verb} the network {network}"), self.cause);
        self.follow_namespace(now, at);
        Flow::Next
    }
}
