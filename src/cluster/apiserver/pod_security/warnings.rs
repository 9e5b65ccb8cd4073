//! What REST clients are told before a pod is refused: warnings about templates and about the pods
//! of a namespace that gets a stricter standard, and errors in its labels.

use clustersim_base::{Order, SortedMap};
use clustersim_objects::validation::Violations;
use clustersim_objects::{Key, Kind, Labels, Meta, Object};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::Scope;

use super::{PREFIX, Standard};
use crate::webhooks::calls::access;
use crate::webhooks::{Operation, Subresource};
use crate::{ApiServer, write};

/// So many pods of a namespace are checked (`defaultNamespaceMaxPodsToCheck`).
const PODS_MAX: usize = 3000;

impl ApiServer {
    pub(crate) fn security_warnings(
        &self,
        number: u64,
        new: &Object,
        old: Option<&Object>,
    ) -> Result<Vec<String>, ApiError> {
        let write = &self.writes[&number];
        let access = access(&write.verb, new.kind());
        if !write.is_submitted() || access.operation == Operation::Delete || access.subresource != Subresource::None {
            return Ok(Vec::new());
        } else if new.kind() == Kind::Namespace {
            check_labels(new.meta(), old.map(Object::meta))?;
            return Ok(old.map(|old| self.existing_pods(new.meta(), &old.meta().labels)).unwrap_or_default());
        }
        let is_same_pod = new.kind() == Kind::Pod && old.is_some_and(|old| old.pod_spec() == new.pod_spec());
        let warning = new.pod_spec().filter(|_| !is_same_pod).and_then(|spec| {
            let labels = &self.seen(number, &Key::new(Kind::Namespace, "", write.key.namespace()))?.meta().labels;
            let standard = Standard::of_warnings(labels)?;
            let annotations = new.workload().map_or(&new.meta().annotations, |it| &it.template.meta.annotations);
            let violations = standard.violations(self.config.admission.release, annotations, spec);
            (!violations.is_empty())
                .then(|| format!("would violate PodSecurity \"{standard}\": {}", violations.join(", ")))
        });
        Ok(warning.into_iter().collect())
    }

    fn existing_pods(&self, namespace: &Meta, old: &Labels) -> Vec<String> {
        let is_stricter = |new: &Standard| {
            Standard::of(old).is_none_or(|old| old.pinned != new.pinned || (new.is_restricted && !old.is_restricted))
        };
        let Some(standard) = Standard::of(&namespace.labels).filter(is_stricter) else { return Vec::new() };
        // The first pod and the number of the others, by the reasons that they share.
        let mut groups: SortedMap<String, (&str, usize)> = SortedMap::new();
        let pods = self.cache(Kind::Pod).list(Kind::Pod, &Scope::namespace(&namespace.name));
        for pod in pods.iter().filter_map(|stored| stored.object.as_pod()).take(PODS_MAX) {
            let violations = standard.violations(self.config.admission.release, &pod.meta.annotations, &pod.spec);
            let reasons: Vec<&str> = violations.iter().filter_map(|text| text.split(" (").next()).collect();
            if !reasons.is_empty() {
                groups
                    .entry(reasons.join(", "))
                    .and_modify(|(_, others)| *others += 1)
                    .or_insert((pod.meta.name.as_str(), 0));
            }
        }
        let line = |(reasons, (pod, others))| match others {
            0 => format!("{pod}: {reasons}"),
            1 => format!("{pod} (and 1 other pod): {reasons}"),
            _ => format!("{pod} (and {others} other pods): {reasons}"),
        };
        let mut lines: Vec<String> = groups.into_iter().map(line).collect();
        lines.order();
        if !lines.is_empty() {
            let name = &namespace.name;
            lines.insert(
                0,
                format!(
                    "existing pods in namespace \"{name}\" violate the new PodSecurity enforce level \"{standard}\""
                ),
            );
        }
        lines
    }
}

/// Refuses a wrong label, unless the namespace had it before.
fn check_labels(new: &Meta, old: Option<&Meta>) -> Result<(), ApiError> {
    let mut found = Vec::new();
    for (key, value) in new.labels.iter().filter(|(key, value)| old.is_none_or(|old| old.label(key) != Some(*value))) {
        let is_version =
            *value == "latest" || value.strip_prefix("v1.").is_some_and(|minor| minor.parse::<u32>().is_ok());
        let why = match key.strip_prefix(PREFIX) {
            Some("enforce" | "audit" | "warn")
                if !["privileged", "baseline", "restricted"].contains(&value.as_str()) =>
            {
                "must be one of privileged, baseline, restricted"
            }
            Some("enforce-version" | "audit-version" | "warn-version") if !is_version => {
                "must be \"latest\" or \"v1.x\""
            }
            _ => continue,
        };
        found.invalid(format!("metadata.labels[{key}]"), value.as_str(), why);
    }
    write::valid(Kind::Namespace, &new.name, &found)
}
