//! Adds what the table of custom kinds says to the manifests of a question.

use clustersim_base::SortedMap;
use clustersim_manifest::{InputError, Node};
use clustersim_objects::{Key, Kind, Object};
use clustersim_scenario::Source;
use clustersim_scenario::custom_kinds::{self, CustomKinds, STANDS_FOR, qualified_kind};
use clustersim_simulator::engine::plan::Plan;

use super::experiment::Question;
use super::input::{Document, Input};

const RESTARTED_AT: &str = "spec.template.metadata.annotations[\"kubectl.kubernetes.io/restartedAt\"]";

impl Document {
    /// `KIND.GROUP/NAME` of the custom object, if this is its stand-in.
    pub(crate) fn stands_for(&self) -> Option<&str> {
        custom_kinds::stands_for(&self.node)
    }

    fn stands_for_members(&self) -> bool {
        self.stands_for().is_some() && self.text("kind") == Kind::StatefulSet.name()
    }
}

impl Input {
    /// A manifest wins over a stand-in. The judges report an object that its row does not fit.
    pub fn add_stand_ins(&mut self, kinds: &CustomKinds) {
        if std::mem::replace(&mut self.has_stand_ins, true) {
            return;
        }
        let manifests = self.documents.iter_mut().map(|document| &mut document.node).collect();
        let made = kinds.missing_stand_ins(manifests, Vec::new(), &|_, _| false);
        // The generated objects get the wave of their custom object.
        self.infer_application();
        for (document, stand_ins) in std::mem::take(&mut self.documents).into_iter().zip(made) {
            for node in stand_ins.unwrap_or_default() {
                let mut stand_in = Document::new(&document.file, node);
                stand_in.origin = Some(document.place(document.node.place));
                stand_in.prunes = document.prunes;
                stand_in.handling.clone_from(&document.handling);
                stand_in.has_unknown_values = document.has_unknown_values;
                self.documents.push(stand_in);
            }
            self.documents.push(document);
        }
    }

    /// Takes out the objects that a custom object of the `new` manifests creates in their place,
    /// with unknown content. The simulation would delete them.
    pub fn leave_to_controllers(&mut self, new: &Input, kinds: &CustomKinds) {
        for document in &new.documents {
            let Some(row) = kinds.row(&qualified_kind(&document.node)) else { continue };
            for created in row.creates(&document.node.to_json()).unwrap_or_default() {
                let is_it = |it: &Document| {
                    it.id() == [created.kind.group(), created.kind.name(), &created.namespace, &created.name]
                };
                if !new.documents.iter().any(is_it) {
                    self.documents.retain(|old| !is_it(old));
                }
            }
        }
    }

    /// Restarts the workloads that a controller would, since their ConfigMaps or Secrets change.
    pub fn add_restarts(&mut self, old: &Input, kinds: &CustomKinds) {
        let data =
            |it: &Document| ["data", "stringData", "binaryData"].map(|field| it.node.get(field).map(Node::to_json));
        let is_changed = |new: &&Document| {
            ["ConfigMap", "Secret"].contains(&new.text("kind"))
                && old.documents.iter().any(|old| old.id() == new.id() && data(old) != data(new))
        };
        for changed in Vec::from_iter(self.documents.iter().filter(is_changed).cloned()) {
            let [_, kind, namespace, name] = changed.id();
            for workload in self.documents.iter_mut().filter(|it| it.text("metadata.namespace") == namespace) {
                let row = kinds.row(&qualified_kind(&workload.node));
                if row.is_some_and(|row| row.restarts_with(&workload.node.to_json(), &changed.node.to_json()))
                    && uses(workload, kind, name)
                {
                    workload.set(RESTARTED_AT, "reloaded");
                    self.assumptions
                        .push(format!("a controller restarts {} when {kind} {name} changes", workload.title()));
                }
            }
        }
    }
}

/// Whether the pods of a workload read a ConfigMap or Secret, or an annotation lists it.
fn uses(workload: &Document, kind: &str, name: &str) -> bool {
    let object =
        Kind::from_name(workload.text("kind")).and_then(|it| Object::from_json_as(it, workload.node.to_json()).ok());
    object.is_some_and(|object| {
        let mut references = object.pod_spec().into_iter().flat_map(|spec| spec.all_references());
        references.any(|it| it.kind.name() == kind && *it.name == *name)
            || object
                .meta()
                .annotations
                .iter()
                .any(|(key, list)| key.ends_with("/reload") && list.split(',').any(|it| it.trim() == name))
    })
}

/// Adapts the stand-ins of a question to the cluster of `source`.
pub(super) fn fit_to_cluster(source: &Source, question: &mut Question) -> Result<(), Vec<InputError>> {
    let may_have_real_ones = question.manifests.is_none();
    let mut documents = question.inputs.values().flat_map(|input| &input.documents);
    if !documents.any(|it| it.stands_for_members() || (may_have_real_ones && it.stands_for().is_some())) {
        return Ok(());
    }
    let plan = clustersim_scenario::load(source, &[])?.plan;
    let namespace = question.namespace.as_deref().unwrap_or("default");
    if may_have_real_ones {
        yield_to(&plan, question.inputs.values_mut(), namespace);
    }
    let (base, others): (Vec<_>, Vec<_>) =
        question.inputs.iter_mut().partition(|(name, _)| Some(*name) == question.base.as_ref());
    keep_claims(&plan, base.into_iter().chain(others).map(|(_, input)| input), namespace);
    Ok(())
}

/// Takes out the stand-ins for what the cluster really has.
fn yield_to<'i>(plan: &Plan, inputs: impl Iterator<Item = &'i mut Input>, namespace: &str) {
    for input in inputs {
        input
            .documents
            .retain(|it| it.stands_for().is_none() || !custom_kinds::is_in_cluster(plan, &it.node, namespace));
    }
}

/// Gives all versions of a stand-in the claims of the first: that of the cluster, or else the first
/// of the `inputs`.
fn keep_claims<'i>(plan: &Plan, inputs: impl Iterator<Item = &'i mut Input>, namespace: &str) {
    let sets =
        plan.manifests().filter(|it| it.kind() == Kind::StatefulSet && it.meta().annotation(STANDS_FOR).is_some());
    let mut first = SortedMap::from_iter(sets.map(|set| (set.key(), set.to_json())));
    for document in inputs.flat_map(|input| &mut input.documents).filter(|it| it.stands_for_members()) {
        let [.., own, name] = document.id();
        let key = Key::new(Kind::StatefulSet, if own.is_empty() { namespace } else { own }, name);
        let first = first.entry(key).or_insert_with(|| document.node.to_json());
        custom_kinds::keep_claims(&mut document.node, first);
    }
}
