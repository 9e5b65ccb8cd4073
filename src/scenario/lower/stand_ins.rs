//! Gives the custom resources in a scenario their stand-ins, as plain manifests get them.
//!
//! A resolved scenario gets no further ones. Each of its custom resources either has stand-ins in
//! the same list, or is marked `storedOnly`.

use clustersim_base::SortedSet;
use clustersim_manifest::{Concern, Node};
use clustersim_objects::{Key, Kind, Object};
use clustersim_simulator::engine::plan::imported::CustomController;
use clustersim_simulator::engine::plan::{Action, Plan};

use super::Lowering;
use crate::custom_kinds::{self, CustomKinds, ROLLOUT, STANDS_FOR, identity, is_custom, qualified_kind};
use crate::file::{self, Scenario};
use crate::manifest_files::{ManifestFile, objects_in};

/// What the lists of manifests in one scenario share.
pub(super) struct StandIns {
    kinds: CustomKinds,
    /// The custom objects whose real pods are in the dump.
    controllers: Vec<CustomController>,
    /// The Rollouts of earlier lists, which an autoscaler in a later one may name.
    rollouts: Vec<Node>,
}

impl StandIns {
    pub(super) fn new(scenario: &Scenario, kinds: &CustomKinds) -> StandIns {
        let controllers = scenario.imported.iter().flat_map(|imported| &imported.knowledge.custom_controllers);
        StandIns {
            kinds: if scenario.served.is_some() { kinds.clone().for_real_controllers() } else { kinds.clone() },
            controllers: controllers.cloned().collect(),
            rollouts: Vec::new(),
        }
    }
}

/// The custom objects that have stand-ins in a list, as `KIND.GROUP/NAME` and the namespace.
pub(super) struct Represented(SortedSet<(String, String)>);

impl Represented {
    pub(super) fn new(lists: &[ManifestFile]) -> Represented {
        let source = |manifest: &Node| {
            let source = custom_kinds::stands_for(manifest)?;
            let [_, namespace, _] = identity(manifest);
            Some((source.to_owned(), namespace))
        };
        Represented(lists.iter().flat_map(ManifestFile::objects).filter_map(source).collect())
    }

    fn contains(&self, manifest: &Node) -> bool {
        let [kind, namespace, name] = identity(manifest);
        self.0.contains(&(format!("{kind}/{name}"), namespace))
    }

    /// Whether a document has an object without the stand-ins that a shipped row gives.
    pub(super) fn lacks_stand_ins(&self, document: &Node) -> bool {
        let mut lacking = objects_in(document).iter().filter(|object| is_custom(object) && !self.contains(object));
        lacking.any(|object| CustomKinds::default().stand_ins(object).is_ok_and(|all| !all.is_empty()))
    }
}

impl Lowering<'_> {
    /// `lists` has the documents of each entry.
    pub(super) fn add_stand_ins(&mut self, entries: &[file::Workload], lists: &mut [ManifestFile]) {
        if self.stand_ins.rollouts.is_empty() && !lists.iter().flat_map(ManifestFile::objects).any(is_custom) {
            return;
        }
        let is_open = |entry: &file::Workload| {
            !entry.stored_only && !entry.file.as_ref().is_some_and(|name| self.files.is_given(name))
        };
        let represented = Represented::new(lists);
        let written: SortedSet<_> = lists.iter().flat_map(ManifestFile::objects).map(identity).collect();
        let mut open = Vec::from_iter(lists.iter_mut().zip(entries).filter(|(_, it)| is_open(it)).map(|it| it.0));
        let lengths = Vec::from_iter(open.iter().map(|list| list.documents.len()));
        let is_rollout = |manifest: &&Node| qualified_kind(manifest) == ROLLOUT;
        let rollouts = Vec::from_iter(open.iter().flat_map(|list| list.objects()).filter(is_rollout).cloned());
        let mut earlier = self.stand_ins.rollouts.clone();
        earlier.extend(rollouts.iter().chain(&self.stand_ins.rollouts).filter_map(|it| self.referenced_workload(it)));
        let is_needless = |source: &Node, stand_in: &Node| {
            let objects = self.objects.values().map(|object| &**object);
            represented.contains(source)
                || written.contains(&identity(stand_in))
                || custom_kinds::is_among(objects, &self.stand_ins.controllers, stand_in, "default")
        };
        self.stand_ins.kinds.add_stand_ins(&mut open, earlier, &is_needless);
        for (list, length) in open.into_iter().zip(lengths) {
            list.documents[length..].iter_mut().for_each(|stand_in| self.keep_claims(stand_in));
        }
        self.stand_ins.rollouts.extend(rollouts);
    }

    /// The object of an earlier list that has this kind and name, in the namespace of `manifest`.
    fn earlier(&self, kind: Kind, manifest: &Node, name: &str) -> Option<serde_json::Value> {
        let namespace = manifest.at("metadata.namespace").and_then(Node::as_str).unwrap_or("default");
        self.objects.get(&Key::new(kind, namespace, name)).map(|object| object.to_json())
    }

    /// The `workloadRef` of a Rollout, if an earlier list has it.
    fn referenced_workload(&self, rollout: &Node) -> Option<Node> {
        let text = |path| rollout.at(path).and_then(Node::as_str);
        let kind = Kind::from_name(text("spec.workloadRef.kind")?)?;
        let mut workload = self.earlier(kind, rollout, text("spec.workloadRef.name")?)?;
        workload["metadata"]["namespace"] = text("metadata.namespace").into();
        Some(Node::from_json(&workload))
    }

    fn keep_claims(&self, stand_in: &mut Node) {
        let [kind, _, name] = identity(stand_in);
        if kind == "StatefulSet.apps"
            && let Some(first) = self.earlier(Kind::StatefulSet, stand_in, &name)
        {
            custom_kinds::keep_claims(stand_in, &first);
        }
    }

    /// Warns of each step that edits or deletes a custom object, and none of its stand-ins.
    pub(super) fn warn_of_stale_stand_ins(&mut self, plan: &Plan) {
        let edited = SortedSet::from_iter(plan.steps.iter().filter_map(|step| match &step.action {
            Action::Patch { key, .. } | Action::Delete { key, .. } => Some(key),
            _ => None,
        }));
        for key in edited.iter().filter(|key| key.kind().is_custom()) {
            let source = format!("{}/{}", key.kind().qualified_name(), key.name());
            let stands_for_it = |object: &&Object| {
                object.meta().namespace == *key.namespace()
                    && object.meta().annotation(STANDS_FOR).is_some_and(|it| **it == *source)
            };
            let stand_ins = Vec::from_iter(plan.manifests().filter(stands_for_it).map(Object::key));
            if !stand_ins.is_empty() && !stand_ins.iter().any(|stand_in| edited.contains(stand_in)) {
                let message = format!("a step changes {source}, but not the objects that were generated for it");
                self.warn(Concern::Undecided(key.name().to_owned()), "steps", message);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::custom_kinds::CustomKinds;
    use crate::{Loaded, Source};

    const TEMPLATE: &str = "selector: {matchLabels: {app: a}}, \
        template: {metadata: {labels: {app: a}}, spec: {containers: [{name: a, image: 'a:1'}]}}";

    fn manifest(version: &str, kind: &str, spec: &str) -> String {
        format!("{{manifest: {{apiVersion: {version}, kind: {kind}, metadata: {{name: a}}, spec: {{{spec}}}}}}}")
    }

    fn rollout(spec: &str) -> String {
        manifest("argoproj.io/v1alpha1", "Rollout", spec)
    }

    /// Also checks that the resolved scenario gives the same plan.
    fn load(workload: &str, rest: &str, kinds: &CustomKinds) -> Loaded {
        let frame = "version: 1\nname: a\nduration: 5m\ncluster: {nodes: [{name: w, count: 3}]}";
        let text = format!("{frame}\nworkload: [{workload}]\n{rest}");
        let source = Source { file: "a.yaml".to_owned(), text: text.into(), folder: None };
        let loaded = crate::load_with_kinds(&source, &[], kinds).unwrap_or_else(|errors| panic!("{}", errors[0]));
        let source = Source { file: "a.json".to_owned(), text: loaded.resolved.clone().into(), folder: None };
        let again = crate::load(&source, &[]).unwrap();
        assert!(again.plan.manifests().eq(loaded.plan.manifests()));
        assert_eq!((&again.plan.unknowns, &again.resolved), (&loaded.plan.unknowns, &loaded.resolved));
        loaded
    }

    #[test]
    fn custom_resources_get_their_stand_ins_once() {
        let plain = rollout(TEMPLATE);
        let deployment = manifest("apps/v1", "Deployment", TEMPLATE);
        let step = |action: &str| format!("steps: [{{at: 1m, {action}}}]");
        let apply = |entry: &str| step(&format!("apply: [{entry}]"));
        let by_reference = rollout("workloadRef: {apiVersion: apps/v1, kind: Deployment, name: a}");
        for (workload, rest, kinds, doubts) in [
            (plain.clone(), String::new(), "Rollout Deployment", 0),
            (plain.clone(), apply(&plain), "Rollout Deployment Rollout Deployment", 0),
            (deployment.clone(), apply(&by_reference), "Deployment Rollout Deployment", 0),
            (format!("{plain}, {deployment}"), String::new(), "Rollout Deployment", 1),
            (deployment, apply(&plain), "Deployment Rollout", 1),
            (plain.replacen('{', "{storedOnly: true, ", 1), String::new(), "Rollout", 1),
            (plain.clone(), "served: {}".to_owned(), "Rollout CustomResourceDefinition StorageClass", 1),
            (plain, step("delete: {kind: Rollout, name: a}"), "Rollout Deployment", 1),
        ] {
            let plan = load(&workload, &rest, &CustomKinds::default()).plan;
            let found = Vec::from_iter(plan.manifests().map(|object| object.kind().name())).join(" ");
            assert_eq!((found.as_str(), plan.unknowns.unsimulated.len()), (kinds, doubts), "{workload} {rest}");
        }
    }

    #[test]
    fn a_scenario_for_real_controllers_stays_without_stand_ins_when_it_is_saved() {
        let loaded = load(&rollout(TEMPLATE), "", &CustomKinds::default().for_real_controllers());
        assert_eq!((loaded.plan.manifests().count(), loaded.plan.unknowns.unsimulated.len()), (1, 1));
    }

    #[test]
    fn a_setting_reaches_the_stand_ins_of_a_resolved_scenario() {
        let db =
            |size| manifest("postgresql.cnpg.io/v1", "Cluster", &format!("instances: {size}, storage: {{size: 1Gi}}"));
        let objects = |loaded: &Loaded| {
            let mut all = Vec::from_iter(loaded.plan.manifests().map(|object| object.to_json().to_string()));
            all.sort();
            all
        };
        for (from, to) in [(1, 3), (3, 1)] {
            let [old, new] = [from, to].map(|size| load(&db(size), "", &CustomKinds::default()));
            let source = Source { file: "a.json".to_owned(), text: old.resolved.into(), folder: None };
            let changed = crate::load(&source, &[format!("workload[cluster/a].spec.instances={to}")]).unwrap();
            assert_eq!(objects(&changed), objects(&new));
        }
    }

    #[test]
    fn a_step_may_give_the_members_of_an_operator_more_storage() {
        let db =
            |size| manifest("postgresql.cnpg.io/v1", "Cluster", &format!("instances: 2, storage: {{size: {size}}}"));
        let loaded = load(&db("1Gi"), &format!("steps: [{{at: 1m, apply: [{}]}}]", db("2Gi")), &CustomKinds::default());
        assert!(loaded.plan.steps.iter().all(|step| !matches!(step.action, super::Action::Refused(_))));
    }
}
