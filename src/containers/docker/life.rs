//! The life of a container, as the facts of a run show it.

use clustersim_base::{Duration, Name, SortedMap, Time};
use serde::{Deserialize, Serialize};

use super::host::{HostFact, What};
use super::results::HostResults;
use super::state::{ContainerState, EventKind};

/// What happened to a container. Times count from the beginning of the run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Life {
    pub name: Name,
    pub created: Option<Time>,
    pub starts: Vec<Time>,
    /// When the health check first succeeded, or without one, when the software first served
    /// requests.
    pub ready: Option<Time>,
    pub exits: Vec<ContainerExit>,
    /// The last state. `None` if the container was not created, or was removed.
    pub state: Option<ContainerState>,
    /// Whether it serves requests at the end.
    pub serves: bool,
}

/// The end of one run of a container.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct ContainerExit {
    pub at: Time,
    /// The length of the run.
    pub ran: Duration,
    pub code: i32,
    /// The kernel ended it because memory ran out.
    pub out_of_memory: bool,
    /// A signal that came through the engine ended it: `docker stop`, `docker kill`.
    pub asked: bool,
}

impl std::fmt::Display for ContainerExit {
    /// `exited (137) because memory ran out`.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "exited ({}){}", self.code, if self.out_of_memory { " because memory ran out" } else { "" })
    }
}

impl Life {
    /// Reads the facts about a container, which are in order of time.
    pub fn from_facts(name: &Name, facts: &[&HostFact]) -> Life {
        let mut life = Life { name: name.clone(), ..Life::default() };
        let (mut out_of_memory, mut asked, mut served, mut has_check) = (false, false, None, false);
        for HostFact { at, what, .. } in facts {
            if let What::State(state) = what {
                has_check |= state.as_ref().is_some_and(|state| state.health.is_some());
                life.state.clone_from(state);
            } else if let What::Serves(serves) = what {
                life.serves = *serves;
                served = served.or(serves.then_some(*at));
            }
            let What::Event(event) = what else { continue };
            match event.action.as_str() {
                _ if event.kind != EventKind::Container => {}
                "create" => life.created = life.created.or(Some(*at)),
                "start" => {
                    life.starts.push(*at);
                    (out_of_memory, asked) = (false, false);
                }
                "health_status: healthy" => life.ready = life.ready.or(Some(*at)),
                "oom" => out_of_memory = true,
                // HUP, USR1 and USR2 don't ask a process to end.
                "kill" => asked |= !matches!(event.attribute("signal"), Some("1" | "10" | "12")),
                "die" => {
                    let code = event.attribute("exitCode").and_then(|code| code.parse().ok()).unwrap_or(0);
                    let ran = at.since(life.starts.last().copied().unwrap_or(*at));
                    life.exits.push(ContainerExit { at: *at, ran, code, out_of_memory, asked });
                }
                _ => {}
            }
        }
        life.ready = if has_check { life.ready } else { served };
        life
    }

    /// The first start.
    pub fn started(&self) -> Option<Time> {
        self.starts.first().copied()
    }

    pub fn exit_codes(&self) -> Vec<i32> {
        self.exits.iter().map(|exit| exit.code).collect()
    }
}

impl HostResults {
    /// The lives of all containers under their last names, in the order of their creation.
    pub fn lives(&self) -> Vec<Life> {
        let mut lives: Vec<Vec<&HostFact>> = Vec::new();
        let mut places: SortedMap<&str, usize> = SortedMap::new();
        for fact in &self.record.facts {
            if let What::Event(event) = &fact.what {
                if event.action == "create" {
                    places.insert(&fact.subject, lives.len());
                    lives.push(Vec::new());
                } else if let Some(old) = event.attribute("oldName") {
                    let place = places.remove(old.trim_start_matches('/'));
                    places.extend(place.map(|place| (fact.subject.as_str(), place)));
                }
            }
            places.get(fact.subject.as_str()).into_iter().for_each(|place| lives[*place].push(fact));
        }
        lives.iter().filter_map(|facts| Some(Life::from_facts(&facts.last()?.subject, facts))).collect()
    }
}
