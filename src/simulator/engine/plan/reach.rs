//! How far the effects of a fault go, so that the rest of the cluster may stay quiet.

use clustersim_protocol::wire::{Address, MachineId};

use super::faults::{LookupOf, Processes};
use super::{Fault, FaultPlan, Plan};

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Reach {
    /// Pods, registries or the cloud, but no process of the cluster and no link.
    Pods,
    /// These machines, which all run only a kubelet and its pods, or their links.
    Workers(Vec<MachineId>),
    /// Such machines that are not known before the fault begins.
    AnyWorker,
    /// Also the control plane or the clients.
    Everything,
}

impl Reach {
    /// The reach of a fault whose targets are resolved.
    pub fn of(fault: &Fault, plan: &Plan) -> Reach {
        let target = fault.target();
        let machines = match (target.machines(), target.processes()) {
            (Some(machines), _) | (None, Some(Processes::KubeletsOn(machines))) => machines.clone(),
            (None, Some(Processes::Leader(_))) => return Reach::Everything,
            (None, Some(Processes::Named(processes))) => {
                let mut machines = Vec::new();
                for process in processes {
                    let Address::Kubelet(node) = process else { return Reach::Everything };
                    machines.push(plan.nodes.get(node.0 as usize).map(|node| node.machine));
                }
                return machines.into_iter().collect::<Option<_>>().map_or(Reach::AnyWorker, Reach::Workers);
            }
            (None, None) => return Reach::Pods,
        };
        if machines.iter().all(|machine| is_worker(*machine, plan)) {
            Reach::Workers(machines)
        } else {
            Reach::Everything
        }
    }

    /// The reach of a fault that has not begun.
    pub fn ahead(fault: &FaultPlan, plan: &Plan) -> Reach {
        let reach = Reach::of(&fault.fault, plan);
        let may_find_control_plane = |of: &LookupOf| match of {
            LookupOf::Leader(_) => true,
            LookupOf::Pods(_) => plan.nodes.iter().any(|node| runs_control_plane(node.machine, plan)),
        };
        match reach {
            Reach::Pods | Reach::Everything => reach,
            _ if fault.lookup.iter().flat_map(|lookup| &lookup.of).any(may_find_control_plane) => Reach::Everything,
            // The cloud may add machines to the area of the fault.
            _ if fault.lookup.is_some() || plan.cloud.is_some() => Reach::AnyWorker,
            Reach::Workers(_) | Reach::AnyWorker => reach,
        }
    }
}

fn runs_control_plane(machine: MachineId, plan: &Plan) -> bool {
    [&plan.etcd, &plan.api_servers, &plan.managers, &plan.schedulers].iter().any(|on| on.contains(&machine))
}

fn is_worker(machine: MachineId, plan: &Plan) -> bool {
    let is_added = machine.0 as usize >= plan.machines.len();
    !runs_control_plane(machine, plan) && (is_added || plan.nodes.iter().any(|node| node.machine == machine))
}
