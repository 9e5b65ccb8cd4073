//! The placement policy of a scenario, which replaces the default scores: one policy, or several
//! weighted score functions.

use std::sync::Arc;

use clustersim_base::Name;
use clustersim_objects::PodSpec;
use clustersim_objects::selector::Operator;

use super::gpus::demand_of;
use super::plugins::policy::{GpuDevices, PolicyScore};
use super::plugins::{Plugin, PluginId};
use super::pods::Amounts;
use super::policies::{Demand, GPU_MODEL_LABEL, Models, Prospect, Registered};

/// Score functions with weights that replace those of the scheduler profile.
#[derive(Clone, PartialEq, Debug)]
pub struct PlacementPolicy {
    pub parts: Vec<(Part, i64)>,
    /// The information that the policies have before the first pod is placed.
    pub prospect: Prospect,
    /// The known GPU models, sorted. A model's number is its index. Nodes without a model label
    /// have the first one.
    pub models: Vec<Name>,
}

/// A score function of a placement policy.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Part {
    Policy(&'static Registered),
    /// A score plugin of the default profile.
    Plugin(PluginId),
}

impl PlacementPolicy {
    /// The filter that is added to those of the profile.
    pub fn filter(&self) -> Arc<dyn Plugin> {
        Arc::new(GpuDevices)
    }

    /// The score plugins that replace those of the profile, with their weights. `plugin` creates a
    /// score plugin with the profile's arguments, even if the profile has disabled it.
    pub fn scores(&self, plugin: impl Fn(PluginId) -> Arc<dyn Plugin>) -> Vec<(Arc<dyn Plugin>, i64)> {
        let models: Arc<[Name]> = self.models.clone().into();
        let score = |(part, weight): &(Part, i64)| {
            let score: Arc<dyn Plugin> = match part {
                Part::Policy(policy) => Arc::new(PolicyScore::new(policy.make(&self.prospect).into(), models.clone())),
                Part::Plugin(id) => plugin(*id),
            };
            (score, *weight)
        };
        self.parts.iter().map(score).collect()
    }
}

/// The GPU demand of a pod with this spec. `models` are the known GPU models, sorted.
pub fn demand_of_spec(spec: &PodSpec, models: &[Name]) -> Demand {
    let terms = spec.affinity.as_ref().and_then(|affinity| affinity.node_affinity.as_ref()?.required.as_ref());
    let expressions =
        terms.into_iter().flat_map(|selector| &selector.node_selector_terms).flat_map(|term| &term.match_expressions);
    let wanted =
        expressions.filter(|expression| expression.key == *GPU_MODEL_LABEL && expression.operator == Operator::In);
    let accepted = wanted.flat_map(|expression| &expression.values).fold(None, |all: Option<u64>, name| {
        let bit = models.binary_search(name).map_or(0, |model| 1 << model.min(63));
        Some(all.unwrap_or(0) | bit)
    });
    let models = accepted.map_or(Models::ANY, |accepted| Models { rank: 1, accepted });
    Demand { models, ..demand_of(&Amounts::from_list(&spec.requests())) }
}

#[cfg(test)]
mod tests {
    use super::super::{Profile, ProfileConfig};
    use super::*;
    use crate::policies::Largest;

    #[test]
    fn a_weighted_plugin_is_used_even_if_the_profile_disables_it() {
        let bare =
            Profile::new(&ProfileConfig { scores: Vec::new(), ..ProfileConfig::default() }, 0, Default::default());
        let parts = vec![(Part::Plugin(PluginId::NodeResourcesFit), 2)];
        let policy = PlacementPolicy {
            parts,
            prospect: Prospect { pods: Vec::new(), largest: Largest::STUDY },
            models: Vec::new(),
        };
        let profile = bare.with_policy(&policy);
        let scores: Vec<(PluginId, i64)> =
            profile.scores().iter().map(|(plugin, weight)| (plugin.id(), *weight)).collect();
        assert_eq!(scores, [(PluginId::NodeResourcesFit, 2)]);
    }
}
