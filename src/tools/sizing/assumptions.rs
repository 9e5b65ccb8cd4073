//! The conditions that the number of nodes for an imported cluster takes for granted.

use clustersim_analysis::model::path_name;
use clustersim_base::{Name, SortedSet};
use clustersim_objects::node::labels::ZONE;
use clustersim_objects::{Kind, Object, Pod};
use clustersim_scenario::loss::Lose;
use clustersim_scenario::pools;
use clustersim_simulator::engine::plan::{NodePlan, Plan};
use clustersim_whatif::Assumption;
use clustersim_whatif::change::control_plane::{lacks_majority, share};

use super::{Group, Search, Sizing, groups};
use clustersim_scenario::fitting::sizes_and_zones;

/// The kinds that can change how many nodes the pods need.
const KINDS: [&str; 7] =
    ["Pod", "DaemonSet", "Deployment", "StatefulSet", "PersistentVolumeClaim", "PersistentVolume", "LimitRange"];

/// The sentences about a result.
pub struct Assumed {
    /// What is not known, and may need more nodes.
    pub gaps: Vec<String>,
    pub assumptions: Vec<String>,
}

impl Assumed {
    fn new(gaps: Vec<Assumption>, assumptions: Vec<Assumption>) -> Assumed {
        let [gaps, assumptions] = [gaps, assumptions].map(|all| all.into_iter().map(Assumption::sentence).collect());
        Assumed { gaps, assumptions }
    }
}

impl Search<'_> {
    /// The groups that need more nodes than the Cluster Autoscaler allows them.
    fn above_maximum(&self, plan: &Plan, found: &Sizing) -> Vec<String> {
        let Some(cloud) = &plan.cloud else { return Vec::new() };
        let above = |(group, more): (&Group, &u64)| {
            let nodes = plan.first_nodes().filter(|node| node.group == *group.name);
            let owners: SortedSet<&Name> =
                nodes.filter_map(|it| Some(cloud.owners.get(&it.shape.name)?.name())).collect();
            let scaled = cloud.autoscalers.groups.as_ref()?.groups.iter();
            let scaled = scaled.filter(|it| it.name == *group.name || owners.contains(&it.name));
            let max = scaled.map(|it| it.max as u64).reduce(|sum, max| sum + max)?;
            (group.nodes + more > max).then(|| format!("{} may grow beyond its maximum size of {max}", group.name))
        };
        self.groups.all.iter().zip(&found.added).filter_map(above).collect()
    }

    /// `plan` has no additional nodes. `complete`: every kind was exported.
    pub fn assumed(&self, plan: &Plan, found: &Sizing, complete: bool) -> Assumed {
        let mut all: Vec<Assumption> = Vec::new();
        if plan.is_autoscaled() {
            let off = "the autoscaler is off, so new nodes are like the present ones (sim whatif simulates it)";
            all.extend([off.to_owned()].into_iter().chain(self.above_maximum(plan, found)).map(Assumption::from));
        }
        let Some(imported) = &plan.imported else { return Assumed::new(Vec::new(), all) };
        let (knowledge, objects) = (&imported.knowledge, || imported.objects.iter().map(|object| &**object));
        let mut gaps = Vec::new();
        let trial = found.trials.iter().find(|trial| trial.added == found.added);

        let has_claims = objects().filter_map(Object::pod_spec).any(|spec| spec.uses_claims());
        let matters = |kind: &&str| KINDS.contains(kind) && (has_claims || !kind.starts_with("Persistent"));
        let lacking: SortedSet<String> = knowledge.unknown_kinds(true).filter(matters).map(str::to_owned).collect();
        let absent = knowledge.unknown_kinds(complete).filter(|kind| matters(kind) && !lacking.contains(*kind));
        all.extend(Assumption::naming("the cluster has no {}, as in the dump (--complete states that)", absent));
        gaps.extend(Assumption::naming("the dump lacks objects of the kind {}", &lacking));
        let volumes = knowledge.assumed.iter().filter(|it| it.kind == "PersistentVolume" && self.lose.is_some());
        let volumes = volumes.map(|volume| &volume.name);
        gaps.extend(Assumption::naming(
            "the dump lacks the volume {}, which could tie a pod to a zone or node",
            volumes,
        ));
        let pending =
            objects().filter(|object| object.as_pod().is_some_and(|pod| pod.node.is_none() && pod.is_active()));
        let pending = pending.map(|pod| path_name(&pod.key()));
        let placed = pending.filter(|_| found.trials[0].waiting == 0);
        gaps.extend(Assumption::naming("the real scheduler had not placed {}, but the simulated one does", placed));
        let uncreated = trial.into_iter().flat_map(|trial| &trial.uncreated);
        let uncounted = "some pods of {} are not counted: they are never created, for example because of a quota";
        gaps.extend(Assumption::naming(uncounted, uncreated.map(path_name)));

        let sets = [self.sets.clone(), self.groups.settings(&found.added)].concat();
        let grows = found.added.iter().any(|more| *more > 0);
        if grows && let Ok(grown) = clustersim_scenario::load(self.source, &sets) {
            let own = plan.nodes.len() - plan.first_nodes().count();
            let new: Vec<&NodePlan> = grown.plan.nodes.iter().filter(|node| node.joins_later).collect();
            if let Some(new) = new.get(..new.len() - own).filter(|new| !new.is_empty()) {
                let sizes = sizes_and_zones(&grown.plan, new);
                all.push(format!("new nodes have the labels, taints and DaemonSets of their pool, and {sizes}").into());
            }
        }
        all.push("pods need what they request, and stay where they run".to_owned().into());
        all.extend(Assumption::naming("nodes that are not Ready are gone: {}", groups::down(plan)));
        let cordoned = objects().filter_map(Object::as_node).filter(|node| node.spec.unschedulable && node.is_ready());
        all.extend(Assumption::naming("cordoned nodes stay so: {}", cordoned.map(|node| &node.meta.name)));
        let scalers = objects().filter(|object| object.kind() == Kind::HorizontalPodAutoscaler);
        let scalers = scalers.map(|scaler| path_name(&scaler.key()));
        all.extend(Assumption::naming("no load makes the autoscaler {} add pods (--scale does)", scalers));
        let unsimulated = knowledge.node_autoscaler.iter().filter(|_| !plan.is_autoscaled());
        all.extend(Assumption::naming("{} adds no node", unsimulated));
        if let Some(lose) = self.lose {
            let heads: Vec<&NodePlan> = plan.first_nodes().filter(|node| pools::is_control_plane(node)).collect();
            let zone = |node: &NodePlan| node.shape.labels.get(ZONE).cloned();
            let in_zone =
                |one: &&NodePlan| heads.iter().filter(|it| zone(it).is_some() && zone(it) == zone(one)).count();
            let lost = match lose {
                Lose::Nodes(count) => count.min(heads.len()),
                Lose::Zone => heads.iter().map(in_zone).max().unwrap_or(0),
            };
            if lacks_majority(lost, heads.len()) {
                let share = share(lost, heads.len(), "node");
                gaps.push(
                    format!("the control plane stops if it loses {share}, and then no pod gets another node").into(),
                );
            }
            all.push("the control plane keeps working, and the objects of lost nodes are deleted".to_owned().into());
            let is_bare = |pod: &Pod| pod.is_active() && pod.meta.controller().is_none();
            let bare = objects().filter(|object| object.as_pod().is_some_and(is_bare));
            let bare = bare.map(|pod| path_name(&pod.key()));
            all.extend(Assumption::naming("lost pods without a controller need no new node: {}", bare));
        }
        Assumed::new(gaps, all)
    }
}
