//! Why a container has exited, where the simulator knows more than the exit code.

use std::fmt;

use clustersim_base::{Duration, Name};
use clustersim_objects::pod::environment::Instance;
use clustersim_objects::{Key, PodSpec};
use clustersim_protocol::wire::Hindrance;
use clustersim_protocol::wire::fact::What;

use super::Obstacle;
use crate::engine::record::{Entry, Record, UnreachedHost};
use crate::models::script::Script;

/// A container that can't start exits within this time, also as a status shows it in seconds.
const AT_ONCE: Duration = Duration::from_secs(1);

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ExitReason {
    /// Its program has given up waiting for this need.
    Need(Hindrance),
    /// Its image requires one of these environment variables.
    LacksVariable(Vec<String>),
    /// The first word of its command is no program.
    NoProgram(Name),
    /// Its command uses the network, and the last request has failed.
    Unreached(UnreachedHost),
}

impl fmt::Display for ExitReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ExitReason::Need(need) => need.fmt(f),
            ExitReason::LacksVariable(names) => write!(f, "its image needs one of the variables {}", names.join(", ")),
            ExitReason::NoProgram(word) => write!(f, "its image has no program \"{word}\""),
            ExitReason::Unreached(UnreachedHost { host, why, .. }) => {
                write!(f, "its command can't reach {host}: {why}")
            }
        }
    }
}

/// The last exit of a container.
#[derive(Clone, Copy)]
pub struct LastExit<'r> {
    pub exited: &'r Entry,
    /// The last hindrance of that run of the container.
    pub hindered: Option<&'r Entry>,
    /// `None` if its start is not known.
    pub ran_for: Option<Duration>,
}

impl<'r> LastExit<'r> {
    /// Searches the facts back to the start of the container. `None` if the fact is no exit.
    pub fn find(facts: &'r [Entry], exited: &'r Entry) -> Option<LastExit<'r>> {
        let What::ContainerExited { container, .. } = &exited.fact.what else { return None };
        let mut last = LastExit { exited, hindered: None, ran_for: None };
        let earlier = &facts[..facts.partition_point(|entry| entry.id < exited.id)];
        for entry in earlier.iter().rev().filter(|entry| entry.fact.subject == exited.fact.subject) {
            let what = &entry.fact.what;
            if matches!(what, What::Hindered { container: of, .. } if of == container) {
                last.hindered = last.hindered.or(Some(entry));
            } else if matches!(what, What::ContainerStarted { container: of, .. } if of == container) {
                last.ran_for = Some(exited.at.since(entry.at));
                break;
            } else if matches!(what, What::Created { .. }) {
                break;
            }
        }
        Some(last)
    }

    /// The obstacle as a record shows it. `workload` is the pod's, or else the pod.
    pub fn in_record(self, record: &Record, workload: &Key) -> Option<Obstacle> {
        let spec = record.object(workload).and_then(|object| Some((&**object.pod_spec()?, Instance::AllOf(object))));
        self.obstacle(&record.facts, spec, UnreachedHost::of(&record.ending.unreached, workload))
    }

    /// `facts` has the causes of the exit, and `pod` the spec of its pod.
    pub(super) fn obstacle(
        self,
        facts: &[Entry],
        pod: Option<(&PodSpec, Instance)>,
        unreached: Option<&UnreachedHost>,
    ) -> Option<Obstacle> {
        let mut obstacle = Obstacle::of_fact(facts, self.exited)?;
        if let Obstacle::Exits { container, code, why } = &mut obstacle
            && *code != 0
        {
            *why = self.need().or_else(|| self.of_script(&script_of(pod?, container)?, *code, unreached));
        }
        Some(obstacle)
    }

    fn need(self) -> Option<ExitReason> {
        let hindered = self.hindered?;
        let What::Hindered { by: need @ Hindrance::Needs(_), .. } = &hindered.fact.what else { return None };
        (hindered.cause == self.exited.cause).then(|| ExitReason::Need(need.clone()))
    }

    fn of_script(self, script: &Script, code: i32, unreached: Option<&UnreachedHost>) -> Option<ExitReason> {
        let has_its_code = script.end.is_some_and(|end| end.code == code);
        // A later exit is that of a behaviour, which overrules the image.
        let is_at_once = self.ran_for.is_some_and(|time| time <= AT_ONCE);
        if has_its_code && let Some(reason) = script.missing_program() {
            Some(reason)
        } else if has_its_code
            && is_at_once
            && let Some(reason) = script.lacking_variable()
        {
            Some(reason)
        } else if script.is_live {
            unreached.cloned().map(ExitReason::Unreached)
        } else {
            None
        }
    }
}

fn script_of((spec, instance): (&PodSpec, Instance), name: &str) -> Option<Script> {
    let container = spec.init_containers.iter().chain(&spec.containers).find(|container| container.name == *name)?;
    Some(Script::read(&spec.commands(container, instance)?))
}
