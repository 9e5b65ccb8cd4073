//! The components that their own rate limits have held up.

use clustersim_base::Duration;
use clustersim_protocol::client::Throttled;
use clustersim_protocol::wire::{Address, Replica};

use super::Cluster;

/// A shorter wait is usual when many pods start (our choice).
const LONG: Duration = Duration::from_secs(10);

impl Cluster {
    /// The longest wait among the kubelets, and those of the managers and schedulers. A process
    /// that has ended has taken its waits with it.
    pub(crate) fn throttles(&self) -> Vec<(Address, Throttled)> {
        let kubelets =
            self.kubelets.iter().flatten().filter_map(|it| Some((Address::Kubelet(it.id()), it.throttled()?)));
        let managers = (1..).zip(&self.managers);
        let managers = managers.filter_map(|(n, it)| Some((Address::Manager(Replica(n)), it.as_ref()?.throttled()?)));
        let schedulers = (1..).zip(&self.schedulers);
        let schedulers =
            schedulers.filter_map(|(n, it)| Some((Address::Scheduler(Replica(n)), it.as_ref()?.throttled()?)));
        let all = kubelets.max_by_key(|(_, it)| it.waited).into_iter().chain(managers).chain(schedulers);
        all.filter(|(_, it)| it.waited >= LONG).collect()
    }
}
