//! The runs in which a routine could fail without any fault, and so never sleeps.

use clustersim_apiserver::webhooks::Webhook;
use clustersim_base::Duration;
use clustersim_clients::operator::{Action, Step};
use clustersim_kubelet::Rhythm;

use crate::engine::Options;
use crate::engine::plan::{Heartbeats, Network, Plan};

/// A run of up to this length keeps a row for each second.
const SHORT: Duration = Duration::from_secs(3_600);
/// The shortest mean time between the stalls of a disk in which a sleep pays.
const RARE_STALLS: Duration = Duration::from_secs(600);
/// The shortest timeouts that no message on a good network comes near. It would have to be lost
/// three times in a row for an election, and five times for a Lease.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(1);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);

/// Whether the caller of a run adds faults and steps to its plan, and decides when it ends.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Course {
    AsPlanned,
    Open,
}

/// What may sleep in a run. By default, nothing does.
#[derive(Clone, Copy, Default)]
pub struct Sleepers {
    pub nodes: bool,
    pub control_plane: bool,
    /// Requests, idle loops and the work of each second sleep, and the record has only the changes.
    pub is_long: bool,
}

impl Sleepers {
    pub fn of(plan: &Plan, options: Options, course: Course) -> Sleepers {
        let sees_every_message = options.exact || options.shuffle_ties.is_some();
        let uses_etcd = !plan.etcd_load.is_empty() || !plan.etcd_steps.is_empty();
        if sees_every_message || uses_etcd || plan.must_stay_awake() || plan.api_servers.is_empty() {
            return Sleepers::default();
        }
        let is_long = course == Course::AsPlanned && plan.duration > SHORT;
        let mut stalls = plan.machines.iter().filter_map(|machine| machine.stalls.as_ref());
        let are_stalls_rare = stalls.all(|pattern| pattern.mean_interval >= RARE_STALLS);
        let writes_succeed = !has_webhook_for_heartbeats(plan) && are_stalls_rare;
        let grace = plan.timings.controllers.node_monitor_grace_period;
        let are_nodes_safe =
            plan.heartbeats == Heartbeats::Light && grace >= Rhythm::longest(&plan.timings.kubelet) * 2;
        Sleepers { nodes: writes_succeed && are_nodes_safe, control_plane: writes_succeed && has_slack(plan), is_long }
    }
}

fn has_webhook_for_heartbeats(plan: &Plan) -> bool {
    let is_patched =
        |step: &Step| matches!(&step.action, Action::Patch { key, .. } if Webhook::is_configured_by(key.kind()));
    let premises = &plan.timings.apiserver.admission;
    plan.manifests().any(|object| premises.can_hold_up_heartbeats(object)) || plan.steps.iter().any(is_patched)
}

/// Whether no leader can lose its role by chance.
fn has_slack(plan: &Plan) -> bool {
    let (etcd, network) = (&plan.timings.etcd, &plan.network);
    let margin = etcd.election_timeout.scale(1, 2);
    let disks = plan.etcd.iter().map(|machine| &plan.machines[machine.0 as usize].fsync);
    let links = [&network.same_rack, &network.same_zone, &network.between_zones, &network.between_regions];
    let are_leases_safe = [plan.timings.controllers.leader, plan.timings.scheduler.leader].iter().all(|timings| {
        timings.request_timeout() >= REQUEST_TIMEOUT && timings.lease_duration >= timings.retry_period + REQUEST_TIMEOUT
    });
    etcd.election_timeout >= ELECTION_TIMEOUT.max(etcd.heartbeat_interval * 5)
        && disks.chain(links).all(|latency| latency.rare_high() < margin)
        && network.loss <= Network::default().loss
        && are_leases_safe
}
