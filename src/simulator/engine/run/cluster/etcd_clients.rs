//! Makes the settings of each client of etcd from the load groups of a plan.

use std::sync::Arc;

use clustersim_clients::traffic;
use clustersim_protocol::wire::etcd::StoreKey;
use clustersim_protocol::wire::{MachineId, Member, history as history_wire};

use crate::engine::plan::Plan;

/// An etcd client of the plan and its machine.
#[derive(Clone)]
pub(super) struct EtcdClientPlan {
    pub machine: MachineId,
    /// Shared by all clients of a group that use the same endpoints.
    pub config: Arc<traffic::etcd::Config>,
}

/// Creates the clients of all load groups, in the plan's order.
pub(super) fn etcd_clients(plan: &Plan) -> Vec<EtcdClientPlan> {
    let all = plan.first_members();
    let mut clients = Vec::new();
    for load in &plan.etcd_load {
        let keys: Arc<[StoreKey]> = (0..load.keys).map(|key| history_wire::Key(key).store_key()).collect();
        let config = |endpoints: Vec<Member>| traffic::etcd::Config {
            endpoints,
            pace: load.pace.clone(),
            mix: load.mix,
            keys: keys.clone(),
            value_size: load.value_size,
            timeout: load.timeout,
            begin: load.start.max(plan.start),
            until: load.until,
            lease: load.lease,
            watch: load.watch,
            records: load.records,
            planted: plan.timings.etcd.planted,
        };
        let lists =
            if load.one_endpoint { all.iter().map(|member| vec![*member]).collect() } else { vec![all.clone()] };
        let configs: Vec<Arc<traffic::etcd::Config>> =
            lists.into_iter().map(|endpoints| Arc::new(config(endpoints))).collect();
        for nth in 0..load.count as usize {
            clients.push(EtcdClientPlan {
                machine: load.from[nth % load.from.len()],
                config: configs[nth % configs.len()].clone(),
            });
        }
    }
    clients
}
