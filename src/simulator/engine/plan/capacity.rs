//! What a run assumes about the limits of its API servers.

use clustersim_base::Name;
use clustersim_base::words::count;
use clustersim_protocol::wire::load::gibibytes;

use super::reach::Reach;
use super::{Fault, FaultPlan, Plan};

impl Plan {
    /// Whether a fault takes CPU time from the control plane.
    pub fn is_slowed_by(&self, fault: &FaultPlan) -> bool {
        let takes_cpu = matches!(&fault.fault, Fault::SlowMachine(slow) if slow.cpu_milli < 1000);
        takes_cpu && !self.is_etcd_only() && Reach::ahead(fault, self) == Reach::Everything
    }

    /// `faults` are those of the run, which may have more than its plan.
    pub(crate) fn assumption_about_api<'f>(&self, mut faults: impl Iterator<Item = &'f FaultPlan>) -> Option<Name> {
        let Some(capacity) = &self.timings.apiserver.capacity else {
            let text = "requests cost the slow API servers no CPU time (set cluster.controlPlane.cores)";
            return faults.any(|fault| self.is_slowed_by(fault)).then(|| text.into());
        };
        let (cores, memory) = (count(capacity.cores as usize, "core"), gibibytes(capacity.memory));
        let costs = "requests cost what they did on our test machine, which may differ from yours by a factor of two";
        Some(format!("each API server has {cores}, {memory} and {} seats, and {costs}", capacity.seats).into())
    }
}
