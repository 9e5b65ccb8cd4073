//! The faults that last, and that concern one workload, one image or one outside host.

use clustersim_base::{Name, SortedSet};

use super::{Change, Effect};
use crate::engine::plan::{Containers, ExternalTrouble, ImageMissing, NewBehaviour, Unready};
use crate::host::sim::SimHost;

/// Lets the running containers of a workload follow a change of its behaviour.
fn follow(on: &Containers, host: &mut SimHost, change: Change<'_>) {
    let running = host.runtimes.iter().flat_map(|(machine, runtime)| {
        runtime.running(&on.namespace, &on.workload).map(move |(_, container)| (machine, container.clone()))
    });
    for (machine, container) in running.collect::<Vec<_>>() {
        if let Some(runtime) = host.runtimes.get_mut(&machine) {
            runtime.behaviour_changed(change.now, change.cause, &container, &host.workloads);
        }
        host.arm_runtime(machine, change.queue);
    }
    host.renew_api_clients(change.now, Some(change.cause), change.queue);
}

impl Effect for NewBehaviour {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        host.workloads.change(change.fault, &self.on, Some(self.behaviour.clone()));
        host.workloads.change_causes.insert(change.fault, change.cause);
        follow(&self.on, host, change);
    }

    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        host.workloads.change(change.fault, &self.on, None);
        follow(&self.on, host, change);
    }
}

impl Effect for Unready {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        let running = host.runtimes.iter().flat_map(|(_, it)| it.running(&self.on.namespace, &self.on.workload));
        let pods: SortedSet<Name> = running.map(|(identity, _)| identity.pod.clone()).collect();
        let chosen = self.on.count.map(|count| pods.iter().take(count as usize).cloned().collect());
        host.workloads.unready.insert(change.fault, (self.on.clone(), chosen, change.cause));
        follow(&self.on, host, change);
    }

    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        host.workloads.unready.remove(&change.fault);
        follow(&self.on, host, change);
    }
}

impl Effect for ImageMissing {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        host.registry.set_removed(change.fault, Some((self.image.clone(), change.cause)));
        if host.is_withdrawn(&self.image) {
            host.drop_copies(&self.image, change);
        }
    }

    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        host.registry.set_removed(change.fault, None);
    }
}

impl Effect for ExternalTrouble {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        host.externals.troubles.insert(change.fault, (self.clone(), change.cause));
    }

    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        host.externals.troubles.remove(&change.fault);
    }
}
