//! Turns on the parts of a cluster that its manifests ask for: Kueue, the allocation of devices,
//! and the scheduling of PodGroups. Pods that need a part which is off make the verdict unsure.

use clustersim_base::KubernetesVersion;
use clustersim_manifest::Concern;
use clustersim_objects::{Kind, Object, simulated_fields};
use clustersim_scheduler::devices;
use clustersim_simulator::engine::plan::Timings;

use super::Lowering;
use crate::file::{self, Scenario};
use crate::undecided::Installed;

const OF_POD_GROUPS: [&str; 4] =
    ["schedulingPolicy.gang.minCount", "schedulingPolicy.basic", "workloadRef", "podGroupTemplateRef"];

fn is_pod_group(kind: Kind) -> bool {
    kind.name() == "PodGroup" && kind.group() == "scheduling.k8s.io"
}

impl Lowering<'_> {
    pub fn install(&mut self, scenario: &Scenario, timings: &mut Timings) {
        self.kueue = self.installation();
        timings.controllers.kueue = self.kueue.clone();
        timings.apiserver.kueue = self.kueue.clone();
        // Node autoscalers and the clients of a served cluster would need to know about both.
        if !self.is_served && scenario.cloud.is_none() && scenario.autoscaling.is_none() {
            timings.scheduler.has_devices = self.install_devices();
            let places_gangs =
                scenario.initial == file::Initial::Empty && scenario.policy != Some(file::Policy::External);
            timings.scheduler.pod_groups = if places_gangs { self.install_pod_groups() } else { None };
        }
        let installed = Installed::of(timings);
        let undecided = self.written_objects().filter_map(|(key, it)| Some((key.clone(), installed.lack_for(it)?)));
        for (key, rule) in Vec::from_iter(undecided) {
            self.doubt(&key, "spec", rule.sentence(key.name()));
        }
    }

    /// Returns whether there are devices, and the scheduler can allocate them as a real one does.
    fn install_devices(&mut self) -> bool {
        if self.objects.keys().all(|key| key.kind() != devices::SLICE) {
            return false;
        }
        let all: Vec<&Object> = self.objects.values().map(|object| &**object).collect();
        let gaps = Vec::from_iter(all.iter().filter_map(|object| Some((object.key(), devices::gap(object, &all)?))));
        for (key, gap) in &gaps {
            self.doubt(key, "spec", format!("{key}: {gap}"));
        }
        if gaps.is_empty() {
            self.now_simulated(&devices::KINDS, &["resourceClaims", "resources.claims"]);
        }
        gaps.is_empty()
    }

    /// Returns the kind PodGroup if a manifest has it.
    fn install_pod_groups(&mut self) -> Option<Kind> {
        let groups = Vec::from_iter(self.objects.values().filter(|object| is_pod_group(object.kind())).cloned());
        let kind = groups.first().filter(|_| self.release >= KubernetesVersion::V1_37)?.kind();
        for group in &groups {
            if let Some(field) = simulated_fields::beyond(group.field("spec"), &OF_POD_GROUPS).first() {
                self.doubt(&group.key(), "spec", format!("{}: its field {field} is not simulated", group.key()));
            }
        }
        self.assume("", "the PodGroups turn the feature gate GenericWorkload on".to_owned());
        self.now_simulated(&[kind], &["schedulingGroup"]);
        Some(kind)
    }

    /// Takes back the reader's warnings about these kinds, and about these fields of pods.
    fn now_simulated(&mut self, kinds: &[Kind], fields: &[&str]) {
        self.warnings.retain(|warning| {
            if let Concern::StoredKind(name) | Concern::CustomKind(name) = &warning.concern {
                return kinds.iter().all(|kind| kind.qualified_name() != *name);
            }
            let is_of_field = matches!(warning.concern, Concern::Field | Concern::Undecided(_));
            !is_of_field || fields.iter().all(|field| !warning.path.ends_with(field))
        });
    }
}
