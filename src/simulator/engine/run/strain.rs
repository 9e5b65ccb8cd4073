//! Passes between the API servers and the host what only one of them knows about the load.

use clustersim_base::{Cause, FactId};
use clustersim_protocol::wire::load::Shortage;
use clustersim_protocol::wire::{Address, Server, What};

use super::host::Host;
use super::{Actors, Engine};

impl<A: Actors, H: Host> Engine<A, H> {
    /// Notes the beginning or the end of an overload. Returns the trouble behind it, which its
    /// process can't know.
    #[cold]
    pub(super) fn follow_strain(&mut self, process: Address, fact: FactId, what: &What) -> Cause {
        let lack = if let What::Strained(strain) = what { Some(&strain.lack) } else { None };
        let trouble = match lack {
            Some(Shortage::Cpu | Shortage::Seats { .. }) => self.host.cause_of_strain(self.now, process),
            Some(Shortage::Memory { .. } | Shortage::Defragmentation { .. }) | None => Cause::NONE,
        };
        self.host.follow_strain(self.now, process, lack.map(|_| Cause::fact(fact)));
        trouble
    }

    /// Takes the cores away from the requests that the load without requests needs.
    pub(super) fn share_steady_load(&mut self) {
        let Some(cluster) = self.actors.cluster().filter(|it| it.plan().timings.apiserver.capacity.is_some()) else {
            return;
        };
        let writes = self.quiet.sleeping_writes() / cluster.servers.iter().flatten().count().max(1) as f64;
        for (server, number) in cluster.servers.iter_mut().zip(1..) {
            let cores = server.as_mut().and_then(|server| server.steady_cores(writes)).unwrap_or(0.0);
            self.host.set_steady_cores(self.now, Address::Api(Server(number)), cores, &mut self.queue);
        }
    }
}
