//! Decides which request meets a fault of the kind `client`. `api/troubled.rs` carries it out.

use clustersim_base::text::fits;
use clustersim_base::{Name, Revision, SortedMap, SortedSet};
use clustersim_objects::{Key, Stored};
use clustersim_scenario::journal::Entry;
use clustersim_simulator::engine::plan::{ClientRequest, ClientTrouble, ClientVerb, Fault, Mishap, Strikes};
use serde::{Deserialize, Serialize};

use super::Session;
use crate::http::{Failure, Request};

/// A request, or the watch that gets an event.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(crate) struct Point {
    pub verb: ClientVerb,
    pub resource: String,
    /// The [`short_name`] of the object.
    pub name: Option<String>,
}

/// What has happened at a point.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(crate) enum Act {
    Read {
        allows_stale: bool,
    },
    /// The write has changed an object.
    Write {
        has_precondition: bool,
        creates: bool,
    },
    Event(News),
}

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(crate) enum News {
    NewObject,
    /// The spec has changed, or the deletion has begun.
    NewGeneration,
    Other,
}

pub(crate) type Trace = Vec<(Point, Act)>;

/// A fault that has met its request.
#[derive(Clone, Copy)]
pub(crate) struct Struck {
    pub number: usize,
    pub mishap: Mishap,
}

#[derive(Default)]
pub(crate) struct Troubles {
    /// What clients have done, if `sim shake` asks for it.
    pub trace: Option<Trace>,
    pub struck: Vec<Struck>,
    /// The requests that have failed since their last success, by method and path. Like the next
    /// two fields, it is only kept along with `trace`.
    pub refused: SortedMap<String, Refusals>,
    /// The requests of kubectl, and whether any other program has sent one.
    pub of_kubectl: SortedSet<Point>,
    pub has_other_client: bool,
    waiting: Vec<Waiting>,
    /// The number of the run's faults that have been looked at.
    known: usize,
    /// The events of each user agent and resource.
    histories: SortedMap<(String, String), History>,
    stale: Option<(Struck, Revision)>,
    /// The hash of the last body that was sent to each point.
    bodies: SortedMap<Point, u64>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Refusals {
    pub times: usize,
    /// The message of the last one.
    pub why: String,
}

impl Troubles {
    /// Correct controllers meet conflicts and missing objects, and may lose Event objects.
    pub fn note_answer(&mut self, request: &Request, failure: Option<&Failure>) {
        if self.trace.is_none() || request.path.contains("/events") {
            return;
        }
        let title = format!("{} {}", request.method, request.path);
        match failure {
            None => _ = self.refused.remove(&title),
            Some(failure) if [404, 409, 410, 429].contains(&failure.code) => {}
            Some(failure) => {
                let refusals = self.refused.entry(title).or_default();
                refusals.times += 1;
                refusals.why.clone_from(&failure.message);
            }
        }
    }
}

struct Waiting {
    number: usize,
    trouble: ClientTrouble,
    request: ClientRequest,
    /// The number of fitting requests so far.
    passed: u32,
}

#[derive(Default)]
struct History {
    newest: Revision,
    /// The generation of each object, by its uid.
    generations: SortedMap<Name, u64>,
    /// The revisions of new objects and generations.
    changes: Vec<Revision>,
}

/// `NAME`, or `NAMESPACE/NAME` outside of the default namespace.
pub(crate) fn short_name(key: &Key) -> String {
    match key.namespace() {
        "" | "default" => key.name().to_owned(),
        namespace => format!("{namespace}/{}", key.name()),
    }
}

fn is_meant(request: &ClientRequest, point: &Point, user_agent: &str) -> bool {
    let is_named =
        |pattern: &String| point.name.as_ref().is_some_and(|name| fits(pattern.trim_start_matches("default/"), name));
    request.verb == point.verb
        && request.resource == point.resource
        && request.name.as_ref().is_none_or(is_named)
        && request.user_agent.as_ref().is_none_or(|part| user_agent.contains(part))
}

impl History {
    /// `None` if the client has had the event.
    fn add(&mut self, stored: &Stored) -> Option<News> {
        if stored.revision <= self.newest {
            return None;
        }
        self.newest = stored.revision;
        let meta = stored.object.meta();
        let news = match self.generations.insert(Name::new(&meta.uid), meta.generation) {
            None if meta.generation <= 1 && !meta.is_deleting() => News::NewObject,
            // A kind without a status has no generations.
            Some(known @ 1..) if known == meta.generation => return Some(News::Other),
            Some(_) | None => News::NewGeneration,
        };
        self.changes.push(stored.revision);
        Some(news)
    }
}

impl Session {
    /// Whether requests and events have to be reported to the functions below.
    pub fn follows_clients(&mut self) -> bool {
        let troubles = &mut self.clients.troubles;
        let faults = self.run.engine.faults();
        let known = std::mem::replace(&mut troubles.known, faults.len());
        for (number, planned) in faults.enumerate().skip(known) {
            if let Fault::ClientTrouble(trouble) = &planned.fault
                && let Some(request) = trouble.on.clone()
            {
                troubles.waiting.push(Waiting { number, trouble: trouble.clone(), request, passed: 0 });
            }
        }
        troubles.trace.is_some() || !troubles.waiting.is_empty() || troubles.stale.is_some()
    }

    pub fn is_active(&self, fault: usize) -> bool {
        let planned = self.run.engine.faults().nth(fault);
        planned.is_some_and(|it| it.at <= self.now() && it.ends().is_none_or(|end| self.now() < end))
    }

    /// The fault that keeps the cache at an old revision.
    pub fn stale_cache(&self) -> Option<(Struck, Revision)> {
        self.clients.troubles.stale.filter(|(struck, _)| self.is_active(struck.number))
    }

    /// Whether a write has the body of the one before it, so that it will hardly change anything.
    pub fn is_repetition(&mut self, point: &Point, body: u64) -> bool {
        self.clients.troubles.bodies.insert(point.clone(), body) == Some(body)
    }

    pub fn before_request(&mut self, point: &Point, user_agent: &str) -> Option<Struck> {
        let struck = self.strike(point, user_agent, Strikes::BeforeRequest)?;
        self.clients.troubles.bodies.remove(point);
        Some(struck)
    }

    /// Counts a read, a write or an event.
    pub fn after_act(&mut self, point: &Point, user_agent: &str, act: Act) -> Option<Struck> {
        let is_event = matches!(act, Act::Event(_));
        let struck = self.strike(point, user_agent, if is_event { Strikes::AtEvent } else { Strikes::AfterRequest });
        for index in self.waiting_for(point, user_agent) {
            let waiting = &mut self.clients.troubles.waiting[index];
            if is_event == (waiting.trouble.meets.strikes() == Strikes::AtEvent) {
                waiting.passed += 1;
            }
        }
        let troubles = &mut self.clients.troubles;
        if let Some(trace) = &mut troubles.trace {
            trace.push((point.clone(), act));
            if user_agent.starts_with("kubectl") {
                troubles.of_kubectl.insert(point.clone());
            } else {
                troubles.has_other_client = true;
            }
        }
        struck
    }

    /// Returns the fault that holds up the watch before this event.
    pub fn before_event(&mut self, resource: &str, user_agent: &str, stored: &Stored) -> Option<Struck> {
        if !self.follows_clients() || stored.cause.is_heartbeat() {
            return None;
        } else if let Some((struck, _)) = self.stale_cache() {
            return Some(struck);
        }
        let point =
            Point { verb: ClientVerb::Watch, resource: resource.to_owned(), name: Some(short_name(&stored.key)) };
        let history = self.clients.troubles.histories.entry((user_agent.to_owned(), point.resource.clone()));
        let news = history.or_default().add(stored)?;
        self.after_act(&point, user_agent, Act::Event(news))
    }

    /// The positions of the active faults that wait for such a request.
    fn waiting_for(&self, point: &Point, user_agent: &str) -> Vec<usize> {
        let all = self.clients.troubles.waiting.iter().enumerate();
        let fitting = all.filter(|(_, it)| is_meant(&it.request, point, user_agent) && self.is_active(it.number));
        fitting.map(|(index, _)| index).collect()
    }

    fn strike(&mut self, point: &Point, user_agent: &str, moment: Strikes) -> Option<Struck> {
        let is_due = |it: &Waiting| it.trouble.meets.strikes() == moment && it.passed >= it.request.after;
        let index =
            self.waiting_for(point, user_agent).into_iter().find(|it| is_due(&self.clients.troubles.waiting[*it]))?;
        let troubles = &mut self.clients.troubles;
        let Waiting { number, trouble, .. } = troubles.waiting.remove(index);
        let struck = Struck { number, mishap: trouble.meets };
        if let Some(stale) = &trouble.stale {
            // A program may watch and write with different user agents.
            let (_, History { changes, .. }) = troubles.histories.iter().find(|((_, of), _)| *of == stale.resource)?;
            troubles.stale = Some((struck, *changes.iter().nth_back(stale.lacks as usize)?));
        }
        troubles.struck.push(struck);
        if matches!(trouble.meets, Mishap::Kill | Mishap::StaleRestart | Mishap::Downtime) {
            self.clock.command.remote().kill();
        }
        if moment != Strikes::AtEvent && trouble.stale.is_none() {
            self.end_trouble(number);
        }
        Some(struck)
    }

    pub fn end_trouble(&mut self, fault: usize) {
        let own = clustersim_simulator::host::sim::world::FaultOf::Cluster(fault);
        if let Some(number) = self.run.fault_numbers().iter().position(|it| *it == own) {
            self.feed(Entry::EndFault(number as u32));
        }
    }
}
