//! Estimates from the plan how much memory a run needs, so that a run beyond the machine's memory
//! is refused before it starts.
//!
//! The figures were measured on `bench-cluster` with 100, 1,000 and 5,000 nodes of 30 pods, two API
//! servers and three etcd members, over ten virtual minutes, and for clients of etcd on a cluster
//! of etcd alone with 100 to 10,000 clients. They are rounded up. An estimate should be right
//! within a factor of two.

use clustersim_base::Duration;
use clustersim_objects::Object;

use super::{EtcdLoad, Pace, Plan};

/// The program and an idle control plane. Measured: 11 MB.
const BASE: u64 = 12 << 20;
/// A node without pods: its kubelet, its machine, and the versions of its Lease between two
/// compactions. Measured: 165 KB.
const PER_NODE: u64 = 170 << 10;
/// A pod in all stores, caches and indexes, with its facts. Measured: 5 KB.
const PER_POD: u64 = 6 << 10;
/// The versions, messages and facts of a pod that is created during the run, at the clients'
/// highest request rates. Measured: 8 KB.
const PER_CHANGED_POD: u64 = 9 << 10;
/// The facts and the analysis of a pod that the scheduler alone places. Measured: 1.6 KB.
const PER_POD_ALONE: u64 = 1792;
/// One sample per node and second: 24 bytes. A record has at most two million samples.
const PER_SAMPLE: u64 = 24;
const SAMPLES_MAX: u64 = 2_000_000;
/// A client of etcd with its connections. Measured: 7 KB.
const PER_ETCD_CLIENT: u64 = 8 << 10;
/// An operation in the history of a client. Measured: 0.6 KB.
const PER_OPERATION: u64 = 640;
/// A revision in the stores, without its value, which all members share. Measured: 0.3 to 0.9 KB.
const PER_REVISION: u64 = 640;
/// A revision in the responses that wait for one watching client. Measured: 0.16 KB.
const PER_WAITING_EVENT: u64 = 160;
/// How much of the history waits for each watching client after a fault. Measured with a leader
/// that is paused or cut off for 3 s.
const WATCH_BACKLOG: Duration = Duration::from_millis(1_500);
/// The duration of an operation for a client that waits for each response. Measured on
/// `bench-etcd`.
const OPERATION_TIME: Duration = Duration::from_millis(5);
/// Maximum number of operations per second that an etcd cluster completes. Measured on
/// `bench-etcd`.
const OPERATIONS_PER_SECOND_MAX: u64 = 200_000;

/// Estimates the peak memory of a run of this plan, in bytes.
pub fn estimate(plan: &Plan) -> u64 {
    let nodes = plan.nodes.len() as u64;
    // The pods of an imported workload are objects of the plan, too.
    let all = plan
        .manifests()
        .filter(|object| object.meta().controller().is_none())
        .map(Object::pods)
        .fold(0, u64::saturating_add);
    let created = match plan.initial {
        super::Initial::Empty => all,
        super::Initial::Running => {
            let there = plan.workload.iter().map(|object| object.pods()).fold(0, u64::saturating_add);
            all.saturating_sub(there)
        }
    };
    let samples = nodes.saturating_mul(plan.duration.as_secs()).min(SAMPLES_MAX);
    if let (Some(trace), Some(_)) = (&plan.trace, plan.scheduler_alone) {
        let objects = nodes + trace.templates.len() as u64;
        return BASE + objects * PER_CHANGED_POD + trace.pods.len() as u64 * PER_POD_ALONE + samples * PER_SAMPLE;
    }
    let parts = [
        nodes.saturating_mul(PER_NODE),
        all.saturating_mul(PER_POD),
        created.saturating_mul(PER_CHANGED_POD),
        samples * PER_SAMPLE,
    ];
    let loads = plan.etcd_load.iter().map(|load| of_etcd_clients(plan, load));
    parts.into_iter().chain(loads).fold(BASE, u64::saturating_add)
}

fn of_etcd_clients(plan: &Plan, load: &EtcdLoad) -> u64 {
    let end = load.until.min(plan.start + plan.length());
    let time = end.since(load.start);
    let clients = u64::from(load.count);
    let in_time = |each: Duration| time.nanos() / each.nanos().max(1);
    let operations = match load.pace {
        Pace::Random { rate_milli } => {
            let each = u128::from(time.nanos()) * u128::from(rate_milli) / 1_000_000_000_000;
            clients.saturating_mul(each as u64)
        }
        Pace::Every(interval) => clients.saturating_mul(in_time(interval)),
        Pace::Pipeline { operations, think } => {
            let at_once = clients.saturating_mul(u64::from(operations));
            let most = OPERATIONS_PER_SECOND_MAX.saturating_mul(time.as_secs() + 1);
            at_once.saturating_mul(in_time(think + OPERATION_TIME)).min(most)
        }
    };
    let mix = load.mix;
    let writes = [mix.put, mix.delete, mix.txn].into_iter().map(u64::from).sum::<u64>();
    let revisions = (u128::from(operations) * u128::from(writes) / u128::from(mix.total().max(1))) as u64;
    let history = if load.records { operations.saturating_mul(PER_OPERATION) } else { 0 };
    let stores = revisions.saturating_mul(PER_REVISION + u64::from(load.value_size));
    let backlog = if load.watch && !plan.faults.is_empty() {
        let share = u128::from(revisions) * u128::from(WATCH_BACKLOG.nanos()) / u128::from(time.nanos().max(1));
        clients.saturating_mul(revisions.min(share as u64)).saturating_mul(PER_WAITING_EVENT)
    } else {
        0
    };
    [history, stores, backlog].into_iter().fold(clients * PER_ETCD_CLIENT, u64::saturating_add)
}
