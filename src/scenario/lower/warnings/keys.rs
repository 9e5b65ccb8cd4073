//! Finds the ConfigMaps and Secrets of a scenario that can keep a pod from starting.

use clustersim_base::{Map, SortedSet};
use clustersim_manifest::Concern;
use clustersim_manifest::suggestion;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Object};
use clustersim_simulator::engine::plan::{Action, Plan};

use crate::lower::Lowering;

impl Lowering<'_> {
    /// The objects that lack a key which a pod needs, or that a step patches or deletes. Warns of
    /// each key that no version of its object has. A dump may not show all keys.
    pub(in crate::lower) fn doubtful_references(&mut self, plan: &Plan) -> SortedSet<Key> {
        let mut versions: Map<Key, Vec<&Object>> = Map::default();
        for object in plan.manifests().filter(|it| ["ConfigMap", "Secret"].contains(&it.kind().name())) {
            if !self.is_imported(&object.key()) && !object.is_placeholder() {
                versions.entry(object.key()).or_default().push(object);
            }
        }
        let mut doubtful = SortedSet::new();
        if versions.is_empty() {
            return doubtful;
        }
        for step in &plan.steps {
            if let Action::Patch { key, .. } | Action::Delete { key, .. } = &step.action
                && versions.contains_key(key)
            {
                doubtful.insert(key.clone());
            }
        }

        for user in plan.manifests() {
            for reference in user.pod_spec().map(|spec| spec.references()).unwrap_or_default() {
                let object = reference.key(&user.meta().namespace);
                let Some(all) = versions.get(&object) else { continue };
                let Some(key) = all.iter().find_map(|version| reference.missing_key(version)) else { continue };
                if doubtful.insert(object.clone()) && !all.iter().any(|version| version.has_key(key)) {
                    let known = ["data", "stringData"].into_iter().flat_map(|field| all[0].field(field).pairs(""));
                    let hint = suggestion(key, known.map(|(name, _)| name));
                    let message =
                        format!("{} needs the key {key}, which {object} lacks{hint}: its pods can't start", user.key());
                    self.warn(Concern::Mistake, "workload", message);
                }
            }
        }
        doubtful
    }
}
