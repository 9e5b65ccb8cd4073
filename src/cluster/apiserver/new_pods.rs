//! The admission plugins of new pods that read other objects: ServiceAccount, RuntimeClass and
//! PodSecurity. [`Premises::refusal`](crate::Premises::refusal) predicts their result.

use clustersim_base::{Map, stable_hash};
use clustersim_objects::{Key, Object, Pod, PodSpec, Shared};
use clustersim_protocol::wire::ApiError;

use super::admission::{MEMO_LIMIT, forbidden};
use super::premises::workload_of;
use super::runtime_class::{self, runtime_class_of};
use super::{ApiServer, Premises, Refusal, Standard};

/// The violations of Pod Security, by the hash of the standard, the annotations and the spec.
pub(super) type KnownViolations = Map<u64, Vec<String>>;

/// The spec of a new pod with the settings of its RuntimeClass, and with what a webhook is known to
/// inject. `None` if it stays as it is.
pub(super) fn completed(pod: &Pod, class: Option<&Object>, premises: &Premises) -> Result<Option<PodSpec>, Refusal> {
    let amendment = if premises.amendments.is_empty() { None } else { premises.amendments.get(&workload_of(pod)) };
    let injected = amendment.map(|amendment| &amendment.injected).filter(|injected| !injected.is_empty());
    if class.is_none() && injected.is_none() {
        return Ok(None);
    }
    let mut spec = PodSpec::clone(&pod.spec);
    if let Some(class) = class {
        runtime_class::merge(class, &mut spec)?;
    }
    // The overhead takes the room of the injected containers, which are not simulated.
    for (resource, amount) in injected.into_iter().flatten() {
        let overhead = spec.overhead.entry(resource.clone()).or_default();
        *overhead = overhead.saturating_add(*amount);
    }
    Ok(Some(spec))
}

/// The error for a pod that has no name yet: upstream shows the prefix of the name.
fn refused_early(pod: &Pod, refusal: Refusal) -> ApiError {
    let name = if pod.meta.name.is_empty() { &pod.meta.generate_name } else { &pod.meta.name };
    forbidden(&Key::pod(&pod.meta.namespace, name), refusal)
}

impl ApiServer {
    /// The ServiceAccount or RuntimeClass that a new pod needs and the server has not seen, with
    /// the error for its absence.
    pub(super) fn missing_for(&self, number: u64, pod: &Pod) -> Option<(Key, ApiError)> {
        let find = |key: &Key| self.seen(number, key);
        // Manifests often leave these objects out, but a REST client must have created them.
        let strict = self.writes[&number].is_submitted().then(|| Premises {
            with_all_accounts: [pod.meta.namespace.clone()].into_iter().collect(),
            has_all_runtime_classes: true,
            ..Premises::default()
        });
        let (key, refusal) = match strict {
            Some(strict) => strict.first_missing(&pod.meta.namespace, &pod.spec, &find),
            None => self.config.admission.missing(&pod.meta.namespace, &pod.spec, &find),
        }?;
        Some((key, refused_early(pod, refusal)))
    }

    /// See [`completed`].
    pub(super) fn completed_spec(&self, number: u64, pod: &Pod) -> Result<Option<Shared<PodSpec>>, ApiError> {
        let class = runtime_class_of(&pod.spec).and_then(|key| self.seen(number, &key));
        let spec = completed(pod, class, &self.config.admission).map_err(|refusal| refused_early(pod, refusal))?;
        Ok(spec.map(Shared::new))
    }

    /// Refuses a pod that does not meet the standard of its namespace.
    pub(super) fn check_security(&mut self, pod: &Pod, standard: Standard) -> Result<(), ApiError> {
        if self.violations.len() >= MEMO_LIMIT {
            self.violations.clear();
        }
        let (premises, annotations) = (&self.config.admission, &pod.meta.annotations);
        let violations = self
            .violations
            .entry(stable_hash(&(standard, annotations, &pod.spec)))
            .or_insert_with(|| standard.violations(premises.release, annotations, &pod.spec));
        let refusal = premises.unrepaired(&workload_of(pod), standard, violations);
        refusal.map_or(Ok(()), |refusal| Err(forbidden(&Key::pod(&pod.meta.namespace, &pod.meta.name), refusal)))
    }
}
