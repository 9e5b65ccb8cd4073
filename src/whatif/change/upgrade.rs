//! The plan of an upgrade to the next release of Kubernetes.
//!
//! The machines of the control plane restart their programs one after another. The control-plane
//! nodes of a dump are then drained in place, as with kubeadm, and all other nodes are replaced.

use clustersim_base::{Duration, KubernetesVersion, Name, SortedMap, Time};
use clustersim_manifest::{InputError, short};
use clustersim_protocol::wire::{Address, MachineId, Member, Replica, Server};
use clustersim_simulator::engine::plan::{Action, Drain, Fault, FaultPlan, Kill, NodePlan, Plan, Processes};

use super::control_plane::{self, ROLES};
use super::{nodes, wrong};

/// How long the programs of one machine are down. This is an assumption: kubeadm needs about this
/// long to replace a static pod.
pub const DOWNTIME: Duration = Duration::from_secs(30);
/// The time from their start until the next machine's turn.
pub const PAUSE: Duration = Duration::from_secs(30);
/// What the limit of a run allows for the control plane, and for each node.
const TIME_PER_MACHINE: Duration = Duration::from_secs(600);

type AddressOfNumber = fn(u16) -> Address;

/// Parses the value of `--upgrade`, such as `1.37` or `v1.37.2`.
pub fn parse(text: &str) -> Result<KubernetesVersion, String> {
    let numbers = Vec::from_iter(text.strip_prefix('v').unwrap_or(text).splitn(3, '.').take(2)).join(".");
    KubernetesVersion::named(&numbers).ok_or_else(|| {
        let names = Vec::from_iter(KubernetesVersion::ALL[1..].iter().map(|(name, _)| *name));
        format!("\"{}\" is not simulated (expected one of {})", short(text), names.join(", "))
    })
}

/// Kubernetes supports no skipped minor release, and no downgrade.
pub(crate) fn check(plan: &Plan, target: KubernetesVersion) -> Result<(), InputError> {
    let present = present_minor(plan);
    let (next, wanted) = (present + 1, target.minor());
    let why = if wanted > next {
        format!("the cluster has Kubernetes 1.{present}, and an upgrade can't skip a minor release")
    } else if wanted < next {
        format!("the cluster has Kubernetes 1.{present} already")
    } else {
        return Ok(());
    };
    let instead = match KubernetesVersion::named(&format!("1.{next}")) {
        Some(next) if next > KubernetesVersion::OLDEST => format!("--upgrade {next}"),
        Some(_) | None => format!("a cluster of {} to {}", KubernetesVersion::OLDEST, KubernetesVersion::NEWEST_JUDGED),
    };
    let source = if plan.imported.is_some() { "its newest kubelet gives" } else { "cluster.kubernetesVersion sets" };
    Err(wrong(format!("{why} ({source} the release)")).expecting(instead))
}

/// A dump may be older or newer than the releases that stand for it.
fn present_minor(plan: &Plan) -> u32 {
    let dumped = plan.imported.iter().flat_map(|imported| &imported.objects).filter_map(|object| object.as_node());
    let of_kubelets = dumped.filter_map(|node| node.status.kubelet_minor()).max();
    of_kubelets.filter(|minor| KubernetesVersion::nearest(*minor) == plan.release()).unwrap_or(plan.release().minor())
}

/// The label selector of the nodes that are replaced.
pub(crate) fn workers() -> String {
    ROLES.map(|role| format!("!{role}")).join(",")
}

fn is_worker(node: &NodePlan) -> bool {
    ROLES.iter().all(|role| !node.shape.labels.contains_key(*role))
}

pub(crate) fn has_workers(plan: &Plan) -> bool {
    plan.first_nodes().any(is_worker)
}

/// Drains and uncordons each node of the control plane.
pub(crate) fn in_place(plan: &Plan, force: bool) -> Vec<Action> {
    let mut actions = Vec::new();
    for node in nodes::present(plan).0.into_iter().filter(|node| !is_worker(node)) {
        let node = node.shape.name.clone();
        actions.push(Action::Drain(Drain { force, ..Drain::forced(node.clone(), None) }));
        actions.push(Action::Uncordon { node });
    }
    actions
}

/// A limit within which an upgrade that nothing blocks has ended.
pub(crate) fn time_needed(plan: &Plan) -> Duration {
    TIME_PER_MACHINE * (2 + plan.first_nodes().count() as u64)
}

/// The programs of the control plane, by the machines that restart them together. The only
/// control-plane node of a dump has them all.
pub(crate) fn control_plane_turns(plan: &Plan) -> Vec<Vec<Address>> {
    let mut by_machine: SortedMap<MachineId, Vec<Address>> = SortedMap::new();
    let programs: [(&[MachineId], AddressOfNumber); 4] = [
        (&plan.etcd[..plan.etcd_initial], |number| Address::Etcd(Member(number))),
        (&plan.api_servers, |number| Address::Api(Server(number))),
        (&plan.managers, |number| Address::Manager(Replica(number))),
        (&plan.schedulers, |number| Address::Scheduler(Replica(number))),
    ];
    for (machines, address) in programs {
        for (number, machine) in (1..).zip(machines) {
            by_machine.entry(*machine).or_default().push(address(number));
        }
    }
    let turns = Vec::from_iter(by_machine.into_values());
    if control_plane::nodes(plan).len() == 1 { vec![turns.concat()] } else { turns }
}

/// The fault that stands for the restart of these programs.
pub(crate) fn restart(description: &str, programs: Vec<Address>, now: Time) -> FaultPlan {
    FaultPlan {
        at: now,
        until: Some(now + DOWNTIME),
        description: Name::new(description),
        fault: Fault::from(Kill { on: Processes::Named(programs) }),
        lookup: None,
        area: Default::default(),
        drawn: None,
        entry: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_may_have_a_patch_and_a_prefix() {
        for text in ["1.37", "v1.37", "1.37.2", "v1.37.2-eks-1.2"] {
            assert_eq!(parse(text), Ok(KubernetesVersion::V1_37), "{text}");
        }
        for text in ["", "37", "1.3", "1.370", "1.39", "latest"] {
            assert!(parse(text).is_err(), "{text}");
        }
    }
}
