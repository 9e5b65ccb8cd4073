//! Stands for upstream's `plugins/dynamicresources`. Resource claims are not modelled, and the
//! plugin prefers no node for a pod without them.

use clustersim_base::{KubernetesVersion, ReleaseRule};

use super::{Plugin, PluginId};

pub struct DynamicResources {
    pub release: KubernetesVersion,
}

impl Plugin for DynamicResources {
    fn id(&self) -> PluginId {
        PluginId::DynamicResources
    }

    fn never_skips_score(&self) -> bool {
        self.release.has(ReleaseRule::DynamicResourcesScore)
    }
}
