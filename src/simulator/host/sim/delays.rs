//! By how much each fault lengthens a request. The analysis ranks faults by this figure where a
//! timeout names no cause.

use clustersim_base::Duration;
use clustersim_protocol::wire::fact::What;

use super::{Run, SimHost};
use crate::engine::plan::{Fault, Plan};
use crate::engine::record::{Delay, Record};
use crate::models::network::round_trip_delay;

impl Run {
    /// Fills in the `delay` of the faults that the plan has.
    pub(super) fn add_delays(plan: &Plan, host: &SimHost, record: &mut Record) {
        let numbers = record.facts.iter().filter_map(|entry| match entry.fact.what {
            What::FaultInjected { fault, .. } => Some(fault as usize),
            _ => None,
        });
        for (info, number) in record.scenario.faults.iter_mut().zip(numbers) {
            info.delay = plan.faults.get(number).and_then(|planned| delay(&planned.fault, plan, host));
        }
    }
}

fn delay(fault: &Fault, plan: &Plan, host: &SimHost) -> Option<Delay> {
    if let Fault::SlowLink(link) = fault {
        Some(Delay { usual: Duration::ZERO, delayed: round_trip_delay(link.latency.mean(), link.loss) })
    } else if let Fault::SlowMachine(machine) = fault {
        let usual = plan.behaviours.values().map(|behaviour| behaviour.service_time.mean()).max()?;
        Some(Delay { usual, delayed: usual.scale(1000, machine.cpu_milli.min(machine.network_milli).max(1)) })
    } else if let Fault::ExternalTrouble(trouble) = fault {
        let latency = trouble.latency.as_ref().filter(|_| trouble.down.is_none() && trouble.error_rate == 0.0)?;
        Some(Delay { usual: Duration::ZERO, delayed: latency.mean() })
    } else if let Fault::NewBehaviour(change) = fault {
        let usual = host.workloads.behaviour(&change.on.namespace, &change.on.workload).service_time.mean();
        let delayed = change.behaviour.service_time.mean();
        (delayed > usual).then_some(Delay { usual, delayed })
    } else {
        None
    }
}
