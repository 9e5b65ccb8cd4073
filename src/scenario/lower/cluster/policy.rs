//! Lowers `policy`: one policy that chooses nodes for pods, or several score functions with
//! weights.

use std::sync::Arc;

use clustersim_base::words::count;
use clustersim_base::{Name, Order};
use clustersim_manifest::Concern;
use clustersim_objects::Quantity;
use clustersim_scheduler::plugins::PluginId;
use clustersim_scheduler::policies::{
    self, Demand, GPU_MODEL_LABEL, GPU_RESOURCE, Largest, MOST_GPUS, MOST_MODELS, PolicyMix, Prospect, WHOLE_GPU,
};
use clustersim_scheduler::study::timed::Discipline;
use clustersim_scheduler::trace::{TracePod, TracePods};
use clustersim_scheduler::{POLICY_SCORES, Part, PlacementPolicy, demand_of_spec};

use crate::file;
use crate::lower::{Lowering, at};

/// The maximum number of expected pods that a policy gets. More pods would hardly add new kinds of
/// requests.
const MOST_EXPECTED: usize = 100_000;

pub fn has_scores(policy: &file::Policy) -> bool {
    !matches!(policy, file::Policy::Default | file::Policy::External) && policy.discipline().is_none()
}

impl file::Policy {
    /// The order in which jobs start, if the policy is one.
    pub(crate) fn discipline(&self) -> Option<Discipline> {
        let all = [
            (file::Policy::Fifo, Discipline::Fifo),
            (file::Policy::ShortestFirst, Discipline::ShortestFirst),
            (file::Policy::Easy, Discipline::Easy),
        ];
        all.into_iter().find(|(policy, _)| policy == self).map(|(_, discipline)| discipline)
    }
}

impl Lowering<'_> {
    /// The policy for a trace without a cluster.
    pub fn study_policy(&mut self, written: Option<&file::Policy>) -> PolicyMix {
        let Some(written) = written.filter(|written| has_scores(written)) else {
            let message = if written.is_some() {
                "this policy needs a \"cluster\""
            } else {
                "a trace without a \"cluster\" needs a policy"
            };
            self.error("policy", message.to_owned(), |error| {
                error.expecting("a field such as \"policy\": \"fgd\", or a \"cluster\"")
            });
            return PolicyMix(vec![(&policies::POLICIES[0], 1)]);
        };
        let mut parts = Vec::new();
        for (part, weight) in self.parts(written, &[]) {
            if let Part::Policy(policy) = part {
                parts.push((policy, weight));
            }
        }
        if parts.is_empty() {
            parts.push((&policies::POLICIES[0], 1));
        }
        PolicyMix(parts)
    }

    /// The policy for the schedulers of a cluster, with the pods and nodes to expect. `alone` has
    /// the pods if the scheduler runs alone.
    pub fn placement_policy(
        &mut self,
        written: Option<&file::Policy>,
        cluster: &file::Cluster,
        alone: Option<&TracePods>,
    ) -> Option<Arc<PlacementPolicy>> {
        let written = written.filter(|written| has_scores(written))?;
        let parts = self.parts(written, &POLICY_SCORES);
        self.not_too_many_gpus(cluster);
        let models = self.models();
        let nodes = self.topology.nodes.iter().map(|node| &node.shape);
        let most = |name: &str, milli: bool| {
            let amount = |quantity: &Quantity| if milli { quantity.milli_value() } else { quantity.value() };
            nodes.clone().filter_map(|node| node.allocatable.get(name).map(amount)).max().unwrap_or(0)
        };
        let largest = Largest { cpu: most("cpu", true), gpu: most(GPU_RESOURCE, false), memory: most("memory", false) };
        let pods = alone.map_or_else(|| self.demands(&models), |trace| trace.demands(&models, MOST_EXPECTED));
        Some(Arc::new(PlacementPolicy { parts, prospect: Prospect { pods, largest }, models }))
    }

    /// The order in which jobs start. `alone` has the pods if the scheduler runs alone.
    pub fn discipline(&mut self, written: Option<&file::Policy>, alone: Option<&TracePods>) -> Option<Discipline> {
        let discipline = written?.discipline()?;
        let Some(trace) = alone else {
            if self.errors.is_empty() {
                let message = "this policy needs the scheduler alone".to_owned();
                self.error("policy", message, |error| error.expecting("a \"trace\" with \"schedulerAlone\""));
            }
            return None;
        };
        let has_estimate = |pod: &&TracePod| pod.hints.as_ref().is_some_and(|hints| hints.estimate.is_some());
        let without = trace.pods.len() - trace.pods.iter().filter(has_estimate).count();
        let follows = match discipline {
            Discipline::Fifo => return Some(discipline),
            Discipline::ShortestFirst => "the policy knows their true durations",
            Discipline::Easy => "they count as endless; trace.podColumns.estimate=duration gives them true estimates",
        };
        if without > 0 {
            self.warn(
                Concern::Other,
                "policy",
                format!("no estimate is given for {}: {follows}", count(without, "pod")),
            );
        }
        Some(discipline)
    }

    fn demands(&self, models: &[Name]) -> Vec<Demand> {
        let mut pods = Vec::new();
        for object in self.objects.values() {
            let Some(spec) = object.pod_spec() else { continue };
            let room = MOST_EXPECTED - pods.len();
            pods.extend(std::iter::repeat_n(
                demand_of_spec(spec, models),
                usize::try_from(object.pods()).unwrap_or(room).min(room),
            ));
        }
        pods
    }

    /// Policies handle each GPU of a node separately, up to a limit. (Nodes of a trace are checked
    /// when they are read.)
    fn not_too_many_gpus(&mut self, cluster: &file::Cluster) {
        let most = Quantity::from_units(MOST_GPUS as i64 * WHOLE_GPU);
        for (index, group) in cluster.nodes.iter().enumerate() {
            if let Some(amount) = group.capacity.extended.get(GPU_RESOURCE).filter(|amount| amount.0 > most) {
                let path = at(&format!("cluster.nodes[{index}].capacity.extended"), GPU_RESOURCE);
                let message = format!("a policy can't handle {} thousandths of a GPU per node", amount.0);
                self.error(&path, message, |error| {
                    error.expecting(format!("at most {most}, which is {MOST_GPUS} GPUs"))
                });
            }
        }
    }

    /// The GPU models in the labels of all nodes, sorted. Nodes without the label have the model
    /// "".
    fn models(&mut self) -> Vec<Name> {
        let labels = self.topology.nodes.iter().filter_map(|node| node.shape.labels.get(GPU_MODEL_LABEL).cloned());
        let mut models: Vec<Name> = labels.chain([Name::new("")]).collect();
        models.order();
        models.dedup();
        if models.len() > MOST_MODELS {
            let message = format!("the nodes have {} different GPU models (label {GPU_MODEL_LABEL})", models.len() - 1);
            self.error("policy", message, |error| {
                error.expecting(format!("at most {} with a policy", MOST_MODELS - 1))
            });
            models.truncate(MOST_MODELS);
        }
        models
    }

    /// The score functions of a policy, with their weights. `plugins` can be named next to
    /// policies.
    fn parts(&mut self, written: &file::Policy, plugins: &[PluginId]) -> Vec<(Part, i64)> {
        let one = match written {
            file::Policy::Random => "random",
            file::Policy::DotProduct => "dot-product",
            file::Policy::GpuClustering => "gpu-clustering",
            file::Policy::GpuPacking => "gpu-packing",
            file::Policy::BestFit => "best-fit",
            file::Policy::Fgd => "fgd",
            file::Policy::BinPacking => "bin-packing",
            file::Policy::WorstFit => "worst-fit",
            file::Policy::Default
            | file::Policy::Fifo
            | file::Policy::ShortestFirst
            | file::Policy::Easy
            | file::Policy::External => return Vec::new(),
            file::Policy::Weights(weights) => return self.weighted(weights, plugins),
        };
        vec![(Part::Policy(policies::named(one).expect("a policy of the format has its code")), 1)]
    }

    fn weighted(
        &mut self,
        weights: &clustersim_base::SortedMap<String, u64>,
        plugins: &[PluginId],
    ) -> Vec<(Part, i64)> {
        if weights.is_empty() {
            self.error("policy.weights", "the object is empty".to_owned(), |error| {
                error.expecting("at least one weight, such as { \"fgd\": 1 }")
            });
        }
        let mut parts = Vec::new();
        for (name, weight) in weights {
            let path = at("policy.weights", name);
            if !(1..=100).contains(weight) {
                self.error(&path, format!("{weight} is out of range"), |error| error.expecting("1 to 100"));
            }
            let plugin = plugins.iter().find(|plugin| plugin.to_string() == *name).map(|plugin| Part::Plugin(*plugin));
            match policies::named(name).map(Part::Policy).or(plugin) {
                Some(part) => parts.push((part, (*weight).clamp(1, 100) as i64)),
                None => {
                    let own = policies::POLICIES.iter().map(|policy| policy.name.to_owned());
                    let known: Vec<String> = own.chain(plugins.iter().map(ToString::to_string)).collect();
                    self.unknown("policy", name, &path, &known);
                }
            }
        }
        parts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_policy_has_a_name_in_the_file_format() {
        let schema = schemars::schema_for!(file::Policy).to_value();
        let written: Vec<&str> =
            schema["oneOf"].as_array().unwrap().iter().filter_map(|form| form["const"].as_str()).collect();
        let known: Vec<&str> = policies::POLICIES
            .iter()
            .map(|policy| policy.name)
            .chain(["default", "fifo", "shortest-first", "easy", "external"])
            .collect();
        assert_eq!(written, known);
    }
}
