//! Warns of the fields whose feature gate is off in the scenario's release.

use clustersim_base::{KubernetesVersion, ReleaseRule};
use clustersim_manifest::Concern;
use clustersim_objects::{Object, Reference};

use crate::lower::Lowering;

impl Lowering<'_> {
    pub(in crate::lower) fn closed_gates(&mut self, release: KubernetesVersion) {
        if !release.is_known() {
            self.assume("cluster.kubernetesVersion", "Kubernetes 1.38 and later follow the rules of 1.37".to_owned());
        }
        let mut found = Vec::new();
        for (key, object) in self.written_objects() {
            let mut add = |gate: ReleaseRule, concern: Concern, effect: &str| {
                let since = gate.since().minor();
                found.push((
                    concern,
                    format!("{}: Kubernetes before 1.{since} {effect} (cluster.kubernetesVersion)", Reference::to(key)),
                ));
            };
            if !release.has(ReleaseRule::MaxUnavailableStatefulSet) && updates_several(object) {
                add(ReleaseRule::MaxUnavailableStatefulSet, Concern::Other, "ignores maxUnavailable");
            }
            if !release.has(ReleaseRule::ContainerRestartRules)
                && object.pod_spec().is_some_and(|it| it.has_restart_rules())
            {
                add(
                    ReleaseRule::ContainerRestartRules,
                    Concern::Undecided(key.name().to_owned()),
                    "has no restart rules for containers",
                );
            }
        }
        for (concern, message) in found {
            self.warn(concern, "workload", message);
        }
    }
}

fn updates_several(object: &Object) -> bool {
    let limit = object
        .as_stateful_set()
        .and_then(|set| set.spec.update_strategy.rolling_update.as_ref()?.max_unavailable.as_ref());
    limit.and_then(|limit| limit.of(object.pods(), false)).is_some_and(|pods| pods > 1)
}
