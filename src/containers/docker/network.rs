//! Networks and DNS: which containers reach each other, and which of them therefore serve requests.
//!
//! A name stands for all containers that have it as their name or alias, and that share a network
//! with the client. Addresses and ports are not modelled. Containers on the default bridge, or with
//! the host's network, are assumed to find each other by address.

use clustersim_base::{Name, Time};

use super::container::Container;
use super::engine::{Engine, Failure, NO_ENGINE, Power};
use super::host::What;
use super::program::{Need, Program};
use super::state::EventKind;
use super::steps::Flow;
use super::story::NoteId;

impl Engine {
    /// Whether a container was created with the network of another one that has been removed.
    pub(super) fn has_lost_its_network(&self, container: &Container) -> bool {
        let Some(owner) = container.networks.first().and_then(|mode| mode.strip_prefix("container:")) else {
            return false;
        };
        let earlier = self.containers.iter().take_while(|other| other.id != container.id);
        earlier.filter(|other| other.spec.name == *owner).last().is_some_and(|owner| owner.is_gone)
    }

    /// The container whose network namespace this one uses: itself, or that of `container:NAME`.
    fn namespace(&self, at: usize) -> usize {
        let mode = self.containers[at].networks.first();
        mode.and_then(|mode| self.find(mode.strip_prefix("container:")?)).unwrap_or(at)
    }

    fn share_a_network(&self, one: usize, other: usize) -> bool {
        let (one, other) = (self.namespace(one), self.namespace(other));
        let networks = |at: usize| self.containers[at].networks.iter().map(Name::as_str).filter(|name| *name != "none");
        one == other || networks(one).any(|a| networks(other).any(|b| a == b || a == "host" || b == "host"))
    }

    /// The containers with this name or alias on any network, including removed ones.
    fn named(&self, name: &Name) -> impl Iterator<Item = usize> {
        let specs = self.containers.iter().map(|container| &container.spec).enumerate();
        specs.filter(move |(_, spec)| spec.name == *name || spec.aliases.contains(name)).map(|(at, _)| at)
    }

    /// The names that a container needs, and behind which it reaches no container that serves.
    fn missing(&self, at: usize, serves: &[bool]) -> Vec<Name> {
        let Program::Behaviour(behaviour) = &self.containers[at].spec.program else { return Vec::new() };
        let is_met =
            |need: &Need| self.named(&need.container).any(|other| serves[other] && self.share_a_network(at, other));
        behaviour.needs.iter().filter(|need| !is_met(need)).map(|need| need.container.clone()).collect()
    }

    /// Notes which containers serve requests, and tells described programs which of those that they
    /// need are missing.
    pub(super) fn update_needs(&mut self, now: Time) {
        let (mut serves, mut has_grown) = (vec![false; self.containers.len()], true);
        // A container can need one that needs others, so look again until nothing changes.
        while std::mem::take(&mut has_grown) {
            for (at, container) in self.containers.iter().enumerate().filter(|(_, it)| it.is_up()) {
                if !serves[at]
                    && container
                        .sandbox
                        .behaviour()
                        .is_none_or(|run| run.ready_at() <= now && self.missing(at, &serves).is_empty())
                {
                    (serves[at], has_grown) = (true, true);
                }
            }
        }
        for (at, does) in serves.iter().copied().enumerate() {
            let missing = self.missing(at, &serves);
            self.containers[at].sandbox.set_needs(now, &missing);
            self.containers[at].trail.lacks.retain(|name, _| missing.contains(name));
            for name in missing {
                if self.containers[at].is_up() && !self.containers[at].trail.lacks.contains_key(&name) {
                    let (why, cause) = self.why_missing(at, &name, &serves);
                    let note = self.note(now, at, format!("could not use {name}{why}"), cause);
                    self.containers[at].trail.lacks.insert(name, note);
                }
            }
            if std::mem::replace(&mut self.containers[at].serves, does) != does {
                let name = self.containers[at].spec.name.clone();
                self.fact(now, &name, What::Serves(does));
                if does {
                    self.note(now, at, "began to serve requests", None);
                }
            }
        }
    }

    /// Follows a missing name to the container at fault. Returns the end of a sentence and a cause.
    fn why_missing(&self, mut client: usize, name: &Name, serves: &[bool]) -> (String, Option<NoteId>) {
        let (mut name, mut text, mut seen) = (name.clone(), String::new(), vec![client]);
        let trail = |at: usize| &self.containers[at].trail;
        let moved = |at: usize| trail(self.namespace(at)).network;
        loop {
            let best = self.named(&name).map(|at| (self.share_a_network(client, at), trail(at).state, at)).max();
            let Some((is_reached, state, server)) = best else { return (text + ", which did not exist", None) };
            if !is_reached {
                return (text + ": they had no network in common", moved(client).max(moved(server)));
            } else if !self.containers[server].is_up() {
                return (text + ", which was not running", state);
            } else if seen.contains(&server) {
                return (text + ": they need each other", None);
            }
            let Some(next) = self.missing(server, serves).into_iter().next() else {
                return (text + ", which was not ready", state);
            };
            text.push_str(&format!(", which needed {next}"));
            seen.push(server);
            (client, name) = (server, next);
        }
    }

    pub(super) fn create_network(&mut self, network: &Name) -> Result<(), Failure> {
        if self.power != Power::On {
            Err(Failure::new(NO_ENGINE))
        } else if self.networks.insert(network.clone()) {
            Ok(())
        } else {
            Err(Failure::new(format!("network with name {network} already exists")))
        }
    }

    /// `docker network connect`, or `disconnect`.
    pub(super) fn change_network(&mut self, now: Time, at: usize, network: Name, connects: bool) -> Flow {
        let fail = |text: String| Flow::End(Err(Failure::new(text)));
        if !self.networks.contains(&network) {
            return fail(format!("network {network} not found"));
        }
        let container = &mut self.containers[at];
        match (connects, container.networks.contains(&network)) {
            (true, true) => {
                return fail(format!("endpoint with name {} already exists in network {network}", container.spec.name));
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
        self.update_needs(now);
        Flow::Next
    }
}
