//! The processes of a run. They are found by their addresses without hashing.

use std::ops::Index;

use clustersim_protocol::wire::Address;

use crate::engine::run::Directory;
use crate::host::sim::SimProcess;

/// All processes. Pods, services and the load balancer are not processes, so their addresses are
/// not found here.
#[derive(Clone)]
pub struct Processes {
    directory: Directory,
    all: Vec<(Address, SimProcess)>,
}

impl Processes {
    /// `all` must be in the order that [`Directory::new`] requires.
    pub(in crate::host::sim) fn new(all: Vec<(Address, SimProcess)>) -> Processes {
        let addresses: Vec<Address> = all.iter().map(|(address, _)| *address).collect();
        Processes { directory: Directory::new(&addresses), all }
    }

    pub(in crate::host::sim) fn push(&mut self, address: Address, process: SimProcess) {
        self.directory.add(address, self.all.len());
        self.all.push((address, process));
    }

    #[inline]
    pub(in crate::host) fn get(&self, address: &Address) -> Option<&SimProcess> {
        let (found, process) = self.all.get(self.directory.index(*address))?;
        (found == address).then_some(process)
    }

    pub(in crate::host::sim) fn get_mut(&mut self, address: &Address) -> Option<&mut SimProcess> {
        let (found, process) = self.all.get_mut(self.directory.index(*address))?;
        (found == address).then_some(process)
    }

    pub(in crate::host::sim) fn iter(&self) -> impl Iterator<Item = (&Address, &SimProcess)> {
        self.all.iter().map(|(address, process)| (address, process))
    }
}

impl Index<&Address> for Processes {
    type Output = SimProcess;

    fn index(&self, address: &Address) -> &SimProcess {
        self.get(address).expect("the host knows every process")
    }
}
