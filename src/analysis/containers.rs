//! The timelines of the containers on Docker hosts.

use clustersim_base::{Name, SortedSet, Time};
use clustersim_containers::docker::host::{HostFact, What};
use clustersim_containers::docker::state::{ContainerState, Health, Status};

/// What a container does at one time.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Condition {
    Serving,
    NotServing,
    Restarting,
    Failed,
    Done,
    Idle,
    NoEngine,
}

/// A container, and the times at which its condition changes.
pub struct Lane<'r> {
    pub name: &'r Name,
    state: Option<&'r ContainerState>,
    serves: bool,
    pub changes: Vec<(Time, Option<Condition>)>,
}

/// The host in the subject of a fact. Empty if it has no name.
pub fn host(subject: &str) -> &str {
    subject.split_once('/').map_or("", |(host, _)| host)
}

pub fn lanes(facts: &[HostFact]) -> Vec<Lane<'_>> {
    let (mut lanes, mut without_engine) = (Vec::<Lane>::new(), SortedSet::new());
    let mut index = SortedSet::<(&str, usize)>::new();
    for HostFact { at, subject, what } in facts {
        let engines_down = without_engine.len();
        // A starting engine changes states before it is ready.
        if matches!(what, What::State(_)) {
            without_engine.remove(host(subject));
        }
        let own = find(&index, subject);
        match (what, own) {
            (What::State(state), None) => {
                index.insert((subject.as_str(), lanes.len()));
                lanes.push(Lane { name: subject, state: state.as_ref(), serves: false, changes: Vec::new() })
            }
            (What::State(state), Some(lane)) => lanes[lane].state = state.as_ref(),
            (What::Serves(serves), Some(lane)) => lanes[lane].serves = *serves,
            (What::EngineEnded, _) => _ = without_engine.insert(host(subject)),
            (What::EngineReady, _) => _ = without_engine.remove(host(subject)),
            (What::Event(event), _) => {
                if let Some(lane) = event.attribute("oldName").and_then(|old| find(&index, old.trim_start_matches('/')))
                {
                    index.remove(&(lanes[lane].name.as_str(), lane));
                    index.insert((subject.as_str(), lane));
                    lanes[lane].name = subject;
                }
                continue;
            }
            (What::Serves(_) | What::Output(_) | What::RestartPlanned { .. }, _)
            | (What::Waits { .. } | What::Skips { .. } | What::Answer { .. } | What::Overrun(_), _) => continue,
        }
        // Other lanes change only together with their engine.
        let own = own.unwrap_or(lanes.len().saturating_sub(1));
        let (first, count) = if without_engine.len() == engines_down { (own, 1) } else { (0, usize::MAX) };
        for lane in lanes.iter_mut().skip(first).take(count) {
            let condition =
                lane.state.map(|state| condition(state, lane.serves, !without_engine.contains(host(lane.name))));
            if lane.changes.last().is_none_or(|(_, last)| *last != condition) {
                lane.changes.push((*at, condition));
            }
        }
    }
    lanes
}

/// The first lane with this name.
fn find<'f>(index: &SortedSet<(&'f str, usize)>, name: &'f str) -> Option<usize> {
    index.range((name, 0)..).next().filter(|(known, _)| *known == name).map(|(_, lane)| *lane)
}

fn condition(state: &ContainerState, serves: bool, has_engine: bool) -> Condition {
    match state.status {
        Status::Running | Status::Restarting if !serves && !has_engine => Condition::NoEngine,
        Status::Running if serves && state.health != Some(Health::Unhealthy) => Condition::Serving,
        Status::Running => Condition::NotServing,
        Status::Restarting => Condition::Restarting,
        Status::Created | Status::Paused => Condition::Idle,
        Status::Exited | Status::Removing | Status::Dead if state.exit_code == 0 => Condition::Done,
        Status::Exited | Status::Removing | Status::Dead => Condition::Failed,
    }
}
