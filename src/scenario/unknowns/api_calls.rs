//! The calls of pods to the API server go to a host that always responds.

use clustersim_simulator::engine::plan::reach::Reach;
use clustersim_simulator::engine::plan::{Fault, FaultPlan, Plan, is_api_server};

/// `None` unless a fault may keep the real API server from responding to such calls, and no fault
/// `external` says what they meet.
pub fn doubt(plan: &Plan) -> Option<String> {
    let host = plan.external.keys().find(|host| is_api_server(host, "default"))?;
    let is_described = |fault: &FaultPlan| matches!(&fault.fault, Fault::ExternalTrouble(it) if it.on.0 == *host);
    if plan.faults.iter().any(is_described) {
        return None;
    }
    let fault = plan.faults.iter().find(|fault| Reach::ahead(fault, plan) == Reach::Everything)?;
    Some(format!("their calls to {host} succeed even during the fault \"{}\"", fault.description))
}
