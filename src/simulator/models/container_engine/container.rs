//! One attempt of a container, from its creation to its removal.

use std::sync::Arc;

use clustersim_base::{Cause, Name};
use clustersim_objects::images::well_known;
use clustersim_objects::pod::environment::Instance;
use clustersim_objects::pod::{Commands, Surroundings};
use clustersim_protocol::wire::container::{Exit, MemoryRules, NewContainer, PodIdentity};

use super::Process;
use super::listening::Listening;
use crate::models::images::Defect;
use crate::models::script::Script;
use crate::models::workload::Workloads;

#[derive(Clone)]
pub(super) struct Container {
    /// The name under which its behaviour is described ([`super::workload::Behaviour::entry`]).
    pub name: Name,
    pub init: bool,
    pub cause: Cause,
    pub process: Option<Process>,
    pub exit: Option<Exit>,
    /// Whether the process was killed because it ran out of memory.
    pub oom_killed: bool,
    /// Whether it was killed because the machine ran out of memory.
    pub is_victim: bool,
    /// The fault that has raised its use of memory.
    pub inflated_by: Cause,
    /// Whether its image has a behaviour of its own.
    pub is_of_image: bool,
    /// Its CPU limit in thousandths of a core.
    pub cpu_milli: Option<u64>,
    pub cpu_request_milli: u64,
    pub memory: MemoryRules,
    /// In a served run: its variables and files without the values of Secrets, and with them.
    pub surroundings: Option<Box<[Arc<Surroundings>; 2]>>,
    pub defect: Option<Defect>,
    /// What its commands do.
    pub script: Option<Arc<Script>>,
    pub listening: Option<Arc<Listening>>,
}

/// What the commands of a container do, and where it listens at its start.
pub(in crate::models) type Program = (Arc<Script>, Arc<Listening>);

/// `entry` is the name of its behaviour. `None` if nothing is known about its software.
fn program(from: &NewContainer, pod: &PodIdentity, entry: &Name, workloads: &mut Workloads) -> Option<Program> {
    if from.commands.is_none() && from.template.is_none() {
        return None;
    }
    let is_believed = workloads.believes(pod, &from.name, &from.image);
    let read = |mut commands: Commands, workloads: &mut Workloads| {
        if !is_believed && well_known(&from.image) == Some(&commands.image) {
            commands.doubt_image();
        }
        let script = workloads.script(pod, entry, from.init, commands);
        let listening = Arc::new(Listening::new(&script, is_believed));
        (script, listening)
    };
    let Some(spec) = &from.template else { return Some(read(*from.commands.clone()?, workloads)) };
    let key = (spec.clone(), from.name.clone(), is_believed);
    if let Some(known) = workloads.default_servers.get(&key) {
        return Some(known.clone());
    }
    let container = spec.init_containers.iter().chain(&spec.containers).find(|it| it.name == from.name)?;
    let program = read(spec.commands(container, Instance::Example)?, workloads);
    workloads.default_servers.insert(key, program.clone());
    Some(program)
}

impl Container {
    pub fn new(
        from: &NewContainer,
        cause: Cause,
        defect: Option<Defect>,
        pod: &PodIdentity,
        workloads: &mut Workloads,
    ) -> Container {
        let NewContainer { init, cpu_milli, cpu_request_milli, .. } = *from;
        let name = workloads.of(pod).entry(&from.name, &from.image).clone();
        let program = if defect.is_some() { None } else { program(from, pod, &name, workloads) };
        let (script, listening) = program.unzip();
        Container {
            is_of_image: name != from.name,
            name,
            init,
            cause,
            process: None,
            exit: None,
            oom_killed: false,
            is_victim: false,
            inflated_by: Cause::NONE,
            cpu_milli,
            cpu_request_milli,
            memory: from.memory,
            surroundings: from.surroundings.clone().map(Box::new),
            defect,
            listening,
            script,
        }
    }

    pub fn cannot_start(&self) -> bool {
        self.script.as_ref().and_then(|script| script.main.as_ref()).is_some_and(|main| main.cannot_start())
    }

    pub fn runs(&self) -> bool {
        self.process.is_some() && self.exit.is_none()
    }
}
