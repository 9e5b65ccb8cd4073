//! Finds the parts of a cluster of which one fault has hit every replica. A further replica would
//! survive only because the fault does not name it.

use clustersim_base::Name;
use clustersim_protocol::wire::Address;
use clustersim_simulator::engine::plan::{Impact, Plan};
use clustersim_simulator::engine::record::FaultInfo;

use crate::model::Model;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Part {
    Nodes,
    Etcd,
    ApiServers,
    ControllerManagers,
    Schedulers,
}

impl Part {
    const ALL: [Part; 5] = [Part::Nodes, Part::Etcd, Part::ApiServers, Part::ControllerManagers, Part::Schedulers];

    pub fn replicas_in(self, plan: &Plan) -> usize {
        match self {
            Part::Nodes => plan.nodes.len(),
            Part::Etcd => plan.etcd.len(),
            Part::ApiServers => plan.api_servers.len(),
            Part::ControllerManagers => plan.managers.len(),
            Part::Schedulers => plan.schedulers.len(),
        }
    }

    /// The loss of a single replica is an ordinary one, against which a second replica helps.
    fn is_lost_by(self, fault: &FaultInfo, model: &Model) -> bool {
        let belongs: fn(&Address) -> bool = match self {
            Part::Nodes => return model.nodes.len() > 1 && model.nodes_hit(fault).len() == model.nodes.len(),
            Part::Etcd => |process| matches!(process, Address::Etcd(_)),
            Part::ApiServers => |process| matches!(process, Address::Api(_)),
            Part::ControllerManagers => |process| matches!(process, Address::Manager(_)),
            Part::Schedulers => |process| matches!(process, Address::Scheduler(_)),
        };
        let is_hit = |(process, machine): &&(Address, Name)| {
            fault.targets.iter().any(|target| target == machine || **target == *process.to_string())
        };
        let replicas = Vec::from_iter(model.record.inventory.processes.iter().filter(|(process, _)| belongs(process)));
        replicas.len() > 1 && replicas.iter().all(is_hit)
    }
}

pub fn lost_parts(model: &Model) -> Vec<Part> {
    let stops = |fault: &&FaultInfo| fault.variant.has(Impact::StopsProcesses) || fault.variant.has(Impact::StopsPods);
    let is_lost = |part: &Part| model.faults().iter().filter(stops).any(|fault| part.is_lost_by(fault, model));
    Part::ALL.into_iter().filter(is_lost).collect()
}
