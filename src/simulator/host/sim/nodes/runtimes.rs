//! The container runtimes of the worker nodes. They are found by their machines without hashing.

use std::ops::Index;

use clustersim_protocol::wire::MachineId;

use crate::models::container_engine::ContainerEngine;

#[derive(Clone)]
pub struct Runtimes(Vec<Option<ContainerEngine>>);

impl Runtimes {
    pub(in crate::host::sim) fn new(
        machines: usize,
        runtimes: impl Iterator<Item = (MachineId, ContainerEngine)>,
    ) -> Runtimes {
        let mut all: Vec<_> = (0..machines).map(|_| None).collect();
        runtimes.for_each(|(machine, runtime)| all[machine.0 as usize] = Some(runtime));
        Runtimes(all)
    }

    /// Adds the runtime of the next machine.
    pub(in crate::host::sim) fn push(&mut self, runtime: ContainerEngine) {
        self.0.push(Some(runtime));
    }

    pub(in crate::host) fn get(&self, machine: &MachineId) -> Option<&ContainerEngine> {
        self.0[machine.0 as usize].as_ref()
    }

    pub(in crate::host) fn get_mut(&mut self, machine: &MachineId) -> Option<&mut ContainerEngine> {
        self.0[machine.0 as usize].as_mut()
    }

    pub(in crate::host) fn iter(&self) -> impl Iterator<Item = (MachineId, &ContainerEngine)> {
        (0..).map(MachineId).zip(&self.0).filter_map(|(machine, runtime)| Some((machine, runtime.as_ref()?)))
    }
}

impl Index<&MachineId> for Runtimes {
    type Output = ContainerEngine;

    fn index(&self, machine: &MachineId) -> &ContainerEngine {
        self.get(machine).expect("every worker node has a container runtime")
    }
}
