//! Names what a run lacks of its release of Kubernetes.

use clustersim_base::releases::Treatment;
use clustersim_base::words::some_of;
use clustersim_base::{KubernetesVersion, ReleaseRule};
use clustersim_objects::Reference;
use clustersim_protocol::wire::{Address, MachineId};
use clustersim_simulator::engine::plan::{Fault, FaultPlan, Partition, Pause, Plan, Processes, SlowLink};

use crate::lower::Lowering;
use crate::release_rules::{Reach, concerned, reach};

const PATH: &str = "cluster.kubernetesVersion";

impl Lowering<'_> {
    pub(in crate::lower) fn unsimulated_rules(&mut self, plan: &Plan) {
        let release = plan.release();
        if !release.is_known() {
            self.assume(PATH, followed_without_judge(release));
        }
        let is_lacking = |rule: &ReleaseRule| release.has(*rule) && rule.treatment() == Treatment::Named;
        let lacking = Vec::from_iter(ReleaseRule::ALL.iter().copied().filter(is_lacking));
        for (rule, keys) in concerned(&lacking, plan.manifests()) {
            let objects = some_of(keys.iter().map(Reference::to));
            self.assume(PATH, unsimulated(rule, &objects));
        }
        if plan.faults.iter().any(|fault| can_delay_watches(plan, fault)) {
            for rule in lacking.into_iter().filter(|rule| matches!(reach(*rule), Reach::TroubledControlPlane)) {
                self.assume(PATH, unsimulated(rule, "the faults of API servers"));
            }
        }
    }
}

fn unsimulated(rule: ReleaseRule, concerned: &str) -> String {
    format!("a rule of Kubernetes {} is not simulated, and may matter for {concerned}: {}", rule.since(), rule.text())
}

/// Says which rules a release follows that no real program has judged.
fn followed_without_judge(release: KubernetesVersion) -> String {
    let followed = release.new_rules().filter(|rule| rule.treatment() != Treatment::Named);
    let followed = Vec::from_iter(followed.map(ReleaseRule::text)).join(" ");
    let newest = KubernetesVersion::NEWEST_JUDGED;
    format!("Kubernetes {release} and later follow the rules of {newest}, and these from its release notes: {followed}")
}

/// Whether a fault can leave a controller with an outdated cache while another API server takes
/// its writes.
fn can_delay_watches(plan: &Plan, fault: &FaultPlan) -> bool {
    let is_of_server = |machines: &[MachineId]| machines.iter().any(|machine| plan.api_servers.contains(machine));
    let reaches_server =
        if let Fault::Partition(Partition { on, .. }) | Fault::SlowLink(SlowLink { on, .. }) = &fault.fault {
            is_of_server(&on.from) || is_of_server(&on.to)
        } else if let Fault::Pause(Pause { on: Processes::Named(processes) }) = &fault.fault {
            processes.iter().any(|process| matches!(process, Address::Api(_)))
        } else {
            let holds_back = matches!(fault.fault, Fault::Freeze(_) | Fault::SlowMachine(_));
            holds_back && fault.fault.target().machines().is_some_and(|machines| is_of_server(machines))
        };
    reaches_server && plan.api_servers.len() > 1
}
