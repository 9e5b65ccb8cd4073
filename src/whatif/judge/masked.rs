//! Finds the values of manifests that can't be compared, because an import has masked the old ones.

use clustersim_base::{Name, SortedSet};
use clustersim_objects::imported::{LAST_APPLIED, REDACTED};
use clustersim_objects::{Key, Labels, Object};
use clustersim_report::model::path_name;
use clustersim_report::text::listed;
use clustersim_simulator::engine::plan::Action;
use serde_json::Value;

use super::causes::Explanation;
use super::fields::is_unknown_annotation;
use crate::Comparison;
use crate::answer::{Class, Finding};
use crate::change::experiment::targets;

pub(crate) const UNMASK: &str = "give the old manifests with --base, or use the dump itself";

impl Comparison<'_> {
    /// The applied manifests that the base does not have, each with its old object.
    fn without_base(&self) -> Vec<(&Object, &Object)> {
        let base = self.experiment.base.map(|step| targets(self.experiment.action(step))).unwrap_or_default();
        let applied = self.with.actions().filter_map(|action| match action {
            Action::Apply(objects) => Some(objects),
            _ => None,
        });
        let new = applied.flatten().filter(|manifest| !base.contains(&manifest.key()));
        new.filter_map(|manifest| Some((&**manifest, self.with.old(&manifest.key())?))).collect()
    }

    /// The applied objects with masked values, apart from their own annotations.
    pub(crate) fn masked(&self) -> Vec<Key> {
        let has_masked_values = |(manifest, old): &(&Object, &Object)| {
            let mut json = old.to_json();
            json["metadata"].take();
            // Other programs annotate templates, too: `kubectl rollout restart`.
            json.pointer_mut("/spec/template/metadata").filter(|_| old.workload().is_some()).map(Value::take);
            json.to_string().contains(REDACTED) || !template_annotations(manifest, old).is_empty()
        };
        self.without_base().into_iter().filter(has_masked_values).map(|(manifest, _)| manifest.key()).collect()
    }

    /// The annotations of the manifests whose old values are masked, each with its object.
    pub(crate) fn masked_annotations(&self) -> Vec<(Key, Name)> {
        let mut found = Vec::new();
        for (manifest, old) in self.without_base() {
            let own = annotations(&manifest.meta().annotations, &old.meta().annotations);
            let keys = own.into_iter().chain(template_annotations(manifest, old));
            found.extend(keys.map(|key| (manifest.key(), key)));
        }
        found
    }

    /// The masked values whose change would have an unknown effect.
    pub(crate) fn masked_unknowns(&self) -> Vec<Finding> {
        let has_masked_command = |(_, old): &(&Object, &Object)| {
            let containers = old.pod_spec().into_iter().flat_map(|it| it.containers.iter().chain(&it.init_containers));
            let mut containers = containers.filter_map(|container| serde_json::to_value(container).ok());
            containers
                .any(|it| COMMANDS.iter().filter_map(|at| it.pointer(at)).any(|it| it.to_string().contains(REDACTED)))
        };
        let commands: SortedSet<String> =
            self.without_base().iter().filter(|it| has_masked_command(it)).map(|it| path_name(&it.0.key())).collect();
        let annotations = self.masked_annotations().into_iter().filter(|(_, name)| is_unknown_annotation(name));
        let annotations = annotations.map(|(key, name)| format!("{name} of {key}")).collect();
        let all =
            [("masked-commands", "the command of", commands), ("masked-annotations", "the annotation", annotations)];
        let finding = |(name, what, names): (&str, &str, SortedSet<String>)| {
            let summary = format!("whether {what} {} changes is not known", listed(names.into_iter()));
            Finding::new(Class::Unknown, name, summary, Explanation::new("the import has masked it").instead(UNMASK))
        };
        all.into_iter().filter(|(.., names)| !names.is_empty()).map(finding).collect()
    }
}

/// The commands of a container that can keep it from starting or from getting ready.
const COMMANDS: [&str; 6] =
    ["/command", "/args", "/livenessProbe/exec", "/readinessProbe/exec", "/startupProbe/exec", "/lifecycle/postStart"];

/// The annotations that a manifest sets, and that are masked in the old object.
fn annotations(manifest: &Labels, old: &Labels) -> Vec<Name> {
    let is_masked = |key: &&Name| **key != LAST_APPLIED && old.get(*key).is_some_and(|value| *value == REDACTED);
    manifest.keys().filter(is_masked).cloned().collect()
}

/// The same for the template of a workload.
fn template_annotations(manifest: &Object, old: &Object) -> Vec<Name> {
    let Some((new, old)) = manifest.workload().zip(old.workload()) else { return Vec::new() };
    annotations(&new.template.meta.annotations, &old.template.meta.annotations)
}
