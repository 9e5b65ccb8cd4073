//! The Cluster Autoscaler of a dump: its node groups, their nodes, and its flags.
//!
//! If a pool has one group for each zone, an empty group copies a node from another zone.

use clustersim_autoscalers::catalog::Provider;
use clustersim_base::words::{count, line_of};
use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::Kind;
use clustersim_scenario::Source;
use clustersim_scenario::file::ClusterAutoscaler;
use clustersim_scenario::pools::UNLABELLED;
use clustersim_simulator::engine::plan::imported::{CLUSTER_AUTOSCALER, PRIORITIES};
use regex_lite::Regex;
use serde_json::{Map, Value, json};

use super::Recognition;
use super::clues::{Clue, NodeClue, ProgramClue};
use super::status::Listed;

/// The beginnings of the flags that change no decision, or that give the groups.
const OTHER_FLAGS: &str = "\
    address alsologtostderr aws-use-static cloud- cluster-name clusterapi- debugging emit- kube leader-elect log \
    max-failing-time max-inactivity namespace node-group-auto-discovery nodes profiling record- status-config-map \
    stderrthreshold user-agent vmodule write-status-configmap";

/// Our reading of GKE's autoscaler: it prefers the cheapest pool, and balances the zones of a pool.
const GKE_FLAGS: [(&str, &str); 3] =
    [("expander", "price"), ("balance-similar-node-groups", "true"), ("skip-nodes-with-local-storage", "false")];

/// The most nodes of a run. Larger limits mean the same.
const MOST_NODES: u64 = 100_000;

/// A group with its nodes.
pub(super) struct FoundGroup<'a> {
    listed: Listed,
    /// Its name in the scenario.
    name: String,
    nodes: Vec<&'a NodeClue>,
}

impl<'a> Recognition<'a> {
    pub(super) fn cluster_autoscaler(&mut self) {
        let clues = || self.clues.iter().copied();
        let programs = clues().filter_map(|it| if let Clue::ClusterAutoscaler(it) = it { Some(it) } else { None });
        let program = programs.min_by_key(|program| program.rank());
        let status = clues().find_map(|clue| if let Clue::Status(groups) = clue { Some(groups) } else { None });
        if program.is_none() && status.is_none() {
            return;
        }
        self.state.knowledge.node_autoscaler.get_or_insert_with(|| CLUSTER_AUTOSCALER.to_owned());
        let has_deployments = self.state.of_kind(Kind::Deployment).next().is_some();
        if program.is_none() && has_deployments && self.provider == Some(Provider::Eks) {
            let finding = "no Cluster Autoscaler runs in the cluster, so this ConfigMap counts as outdated";
            return self.state.notes.add(finding, super::status::NAME);
        }
        let flags = program.map(ProgramClue::flags).unwrap_or_default();
        let (listed, is_complete) = match status.filter(|groups| !groups.is_empty()) {
            Some(groups) => (groups.clone(), true),
            None => of_flags(&flags),
        };
        let groups = self.with_nodes(listed);
        if is_complete && groups.iter().all(|group| !group.nodes.is_empty() || group.listed.size == Some(0)) {
            self.note_fixed_pools(&groups);
        }
        let mut fields = self.settings(program, &flags);
        if fields.get("expander").and_then(Value::as_str).is_some_and(|chain| chain.contains("priority")) {
            fields.insert("priorities".into(), self.priorities(&groups));
        }
        let written: Map<String, Value> = groups.iter().filter_map(|group| self.written(group, &groups)).collect();
        if !written.is_empty() {
            let groups = groups.iter().filter(|group| written.contains_key(&group.name));
            let groups = groups.map(|group| {
                format!(
                    "{} ({}, limits {} to {})",
                    group.name,
                    count(group.nodes.len(), "node"),
                    group.listed.min,
                    group.listed.max
                )
            });
            self.found.summary.push(format!("Cluster Autoscaler, node groups: {}", line_of(groups, self.verbose)));
        }
        fields.insert("groups".into(), written.into());
        self.found.autoscaling.insert("clusterAutoscaler".into(), fields.into());
    }

    /// Gives each node to the group whose name fits best, and names the groups after their pools.
    fn with_nodes(&mut self, listed: Vec<Listed>) -> Vec<FoundGroup<'a>> {
        let group = |listed| FoundGroup { listed, name: String::new(), nodes: Vec::new() };
        let mut groups: Vec<FoundGroup> = listed.into_iter().map(group).collect();
        for machine in self.machines.iter().filter(|machine| !machine.is_of_karpenter) {
            let fitting = groups.iter_mut().filter(|group| has(&group.listed, machine));
            let best = fitting.max_by_key(|group| (group.listed.size != Some(0), group.listed.name.len()));
            best.into_iter().for_each(|group| group.nodes.push(machine));
        }
        let pools: Vec<Option<&String>> = groups.iter().map(|group| model(group, &groups)?.pool.as_ref()).collect();
        let mut taken = SortedSet::new();
        for (group, pool) in groups.iter_mut().zip(&pools) {
            let zone = zone(&group.listed).or(group.nodes.first().map(|node| node.zone.as_str())).unwrap_or_default();
            let name = match pool {
                Some(pool) if pools.iter().filter(|other| **other == Some(*pool)).count() == 1 => (*pool).clone(),
                Some(pool) => format!("{pool}-{zone}"),
                None => pool_in(short(&group.listed)).to_owned(),
            };
            let name = clustersim_scenario::name_from(&self.shown(&name).replace('.', "-"), "group");
            let mut names = std::iter::once(name.clone()).chain((2..).map(|number| format!("{name}-{number}")));
            group.name = names.find(|name| taken.insert(name.clone())).expect("the names never end");
        }
        groups
    }

    /// Notes that no autoscaler manages the nodes outside of these groups and the NodePools.
    pub(super) fn note_fixed_pools(&mut self, groups: &[FoundGroup]) {
        let scaled: SortedSet<&String> = groups.iter().flat_map(|it| &it.nodes).map(|node| &node.name).collect();
        let others = self.machines.iter().filter(|machine| !machine.is_of_karpenter && !scaled.contains(&machine.name));
        let pools: SortedSet<Option<String>> = others.map(|machine| machine.pool.clone()).collect();
        self.state.knowledge.fixed_pools =
            pools.iter().map(|pool| pool.as_ref().map_or(UNLABELLED.to_owned(), |it| self.shown(it))).collect();
    }

    /// The entry of `groups`. `None` if no node shows what the group's machines are like.
    fn written(&mut self, group: &FoundGroup, all: &[FoundGroup]) -> Option<(String, Value)> {
        let max = group.listed.max.min(MOST_NODES);
        let Some(model) = model(group, all) else {
            self.state.knowledge.unknown_groups.extend((max > 0).then(|| (group.name.clone(), max)));
            return None;
        };
        self.state.knowledge.troubled_pools.extend(group.listed.trouble.map(|it| (group.name.clone(), it)));
        let nodes: Vec<String> = group.nodes.iter().map(|node| self.shown(&node.name)).collect();
        let mut fields = json!({ "min": group.listed.min.min(max), "max": max, "nodes": nodes });
        if let Some(zone) = zone(&group.listed).filter(|_| group.nodes.is_empty()) {
            (fields["like"], fields["zones"]) = (json!(self.shown(&model.name)), json!([self.shown(zone)]));
            let of_nodes = self.machines.iter().map(|machine| machine.zone.clone()).filter(|zone| !zone.is_empty());
            let of_groups = all.iter().filter_map(|it| self::zone(&it.listed)).map(str::to_owned);
            let zones: SortedSet<String> = of_nodes.chain(of_groups).collect();
            let zones = zones.iter().map(|zone| self.shown(zone)).collect();
            self.found.cloud.insert("zones".into(), zones);
        }
        Some((group.name.clone(), fields))
    }

    /// The fields for the Deployment, the version and the flags.
    fn settings(&mut self, program: Option<&ProgramClue>, flags: &[(String, String)]) -> Map<String, Value> {
        let defaults = if program.is_none() && self.provider == Some(Provider::Gke) { &GKE_FLAGS[..] } else { &[] };
        let mut fields = Map::from_iter(program.and_then(|program| self.deployment(program)));
        let version = program.and_then(ProgramClue::version).filter(|(major, ..)| *major == 1);
        if let Some((major, minor, patch)) = version {
            let patch = patch.map(|patch| format!(".{patch}")).unwrap_or_default();
            fields.insert("version".into(), json!(format!("{major}.{minor}{patch}")));
        }
        for (flag, value) in defaults.iter().copied().chain(flags.iter().map(|(flag, value)| (&**flag, &**value))) {
            match ClusterAutoscaler::field_of_flag(flag, value).filter(|(field, value)| is_valid(field, value)) {
                // A flag with a list can be repeated. It names labels or taints.
                Some((field, Value::Array(names))) => {
                    let mut all = fields.get(&field).and_then(Value::as_array).cloned().unwrap_or_default();
                    all.extend(names.iter().filter_map(Value::as_str).map(|name| json!(self.shown(name))));
                    fields.insert(field, all.into());
                }
                Some((field, value)) => drop(fields.insert(field, value)),
                None if flag.len() <= 2 || OTHER_FLAGS.split(' ').any(|start| flag.starts_with(start)) => {}
                None => self.ignore(&format!("--{flag}")),
            }
        }
        self.state.knowledge.hidden_autoscalers.extend(program.is_none().then(|| CLUSTER_AUTOSCALER.to_owned()));
        fields
    }

    /// The patterns match the cloud's names, so each group gets a pattern for its new name.
    fn priorities(&mut self, groups: &[FoundGroup]) -> Value {
        let written = self.clues.iter().filter_map(|it| if let Clue::Priorities(all) = it { Some(all) } else { None });
        let patterns: Option<Vec<(i64, Regex)>> =
            written.flatten().map(|(priority, pattern)| Some((*priority, Regex::new(pattern).ok()?))).collect();
        let patterns = patterns.unwrap_or_default();
        self.state.knowledge.ignored_settings.extend(patterns.is_empty().then(|| PRIORITIES.to_owned()));
        let mut priorities: SortedMap<String, Vec<String>> = SortedMap::new();
        for group in groups {
            let matching = patterns.iter().filter(|(_, pattern)| pattern.is_match(&group.listed.name));
            if let Some(priority) = matching.map(|(priority, _)| priority).max() {
                priorities.entry(priority.to_string()).or_default().push(format!("^{}$", group.name));
            }
        }
        json!(priorities)
    }
}

/// Whether a scenario may have this value. A flag must not make the whole cluster unreadable.
fn is_valid(field: &str, value: &Value) -> bool {
    let autoscaler = json!({ "groups": { "worker": { "min": 1, "max": 1 } }, field: value });
    let scenario = json!({
        "version": 1,
        "name": "flag",
        "duration": "1s",
        "cluster": { "nodes": [{ "name": "worker", "count": 1 }] },
        "autoscaling": { "clusterAutoscaler": autoscaler },
    });
    let source = Source { file: "flag.json".to_owned(), text: scenario.to_string().into_bytes(), folder: None };
    clustersim_scenario::load(&source, &[]).is_ok()
}

/// The groups of `--nodes`, and whether the autoscaler has no others.
fn of_flags(flags: &[(String, String)]) -> (Vec<Listed>, bool) {
    let sources = || flags.iter().filter(|(flag, _)| flag == "nodes" || flag == "node-group-auto-discovery");
    let listed: Vec<Listed> = sources().filter_map(|(_, value)| Listed::of_flag(value)).collect();
    let is_complete = !listed.is_empty() && listed.len() == sources().count();
    (listed, is_complete)
}

/// The name without the path of its URL.
fn short(group: &Listed) -> &str {
    group.name.rsplit('/').next().unwrap_or_default()
}

/// The zone in the URL of one of GKE's instance groups.
fn zone(group: &Listed) -> Option<&str> {
    group.name.split_once("/zones/")?.1.split('/').next()
}

/// The pool in `eks-POOL-UUID`, `eksctl-CLUSTER-nodegroup-POOL-NodeGroup-ID` or `aks-POOL-N-vmss`.
/// Other names stay as they are.
fn pool_in(name: &str) -> &str {
    let of_eks = || {
        let rest = name.strip_prefix("eks-")?;
        rest.rsplitn(6, '-').nth(5).filter(|pool| rest.len() - pool.len() == 37)
    };
    let of_eksctl = || Some(name.split_once("-nodegroup-")?.1.rsplit_once("-NodeGroup-")?.0);
    let of_aks = || Some(name.strip_prefix("aks-")?.strip_suffix("-vmss")?.rsplit_once('-')?.0);
    of_eks().or_else(of_eksctl).or_else(of_aks).unwrap_or(name)
}

/// Whether the names show that a node belongs to a group.
fn has(group: &Listed, node: &NodeClue) -> bool {
    let name = short(group);
    let is_prefix = node.name.strip_prefix(name.strip_suffix("-grp").unwrap_or(name));
    is_prefix.is_some_and(|rest| rest.starts_with('-') || name.starts_with("aks"))
        || node.pool.as_deref() == Some(pool_in(name))
}

/// A node of the group, or for an empty group of GKE one of the same pool in another zone.
fn model<'a>(group: &FoundGroup<'a>, all: &[FoundGroup<'a>]) -> Option<&'a NodeClue> {
    let stem = |it: &FoundGroup| zone(&it.listed).and(short(&it.listed).rsplitn(3, '-').nth(2).map(str::to_owned));
    group.nodes.first().copied().or_else(|| {
        let own = stem(group)?;
        let siblings: Vec<&FoundGroup> = all.iter().filter(|other| stem(other).as_ref() == Some(&own)).collect();
        // GKE shortens long names, so two pools may have the same stem.
        let zones: SortedSet<_> = siblings.iter().map(|other| zone(&other.listed)).collect();
        siblings.iter().find_map(|other| other.nodes.first().copied()).filter(|_| zones.len() == siblings.len())
    })
}
