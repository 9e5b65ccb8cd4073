//! Applies the admission policies of a scenario to its manifests.

use clustersim_apiserver::Premises;
use clustersim_apiserver::policies::{BINDING, Denial, Forecast, Verdict};
use clustersim_base::{SortedMap, SortedSet};
use clustersim_clients::operator::apply;
use clustersim_manifest::Concern;
use clustersim_objects::{Key, Reference};
use clustersim_simulator::engine::plan::Plan;

use crate::lower::Lowering;

impl Lowering<'_> {
    /// Warns of the manifests and pods that a policy refuses, and names what is assumed.
    pub(in crate::lower) fn predict_denials(&mut self, plan: &Plan, premises: &Premises) {
        if plan.manifests().all(|object| object.kind() != BINDING) {
            return;
        }
        let stored = Forecast::store(self.objects.values());
        let dumped = Forecast::store(plan.imported.iter().flat_map(|imported| &imported.objects));
        let mut forecast = Forecast::new(premises, &stored);
        let mut unknown: SortedMap<Key, String> =
            forecast.policies.iter().filter_map(|policy| Some((policy.key.clone(), policy.defect()?))).collect();
        forecast.policies.retain(|policy| !unknown.contains_key(&policy.key));
        let (mut applied, mut warnings) = (SortedSet::new(), Vec::new());
        for (nth, object) in plan.manifests().enumerate() {
            let key = object.key();
            let is_last = self.objects.get(&key).is_some_and(|last| **last == *object);
            if nth >= dumped.len() && is_last {
                let (name, old) = (Reference::to(&key), dumped.get(&key));
                let merged = old.map(|old| apply::merged(object, None, &old.object));
                let own = match old.is_some_and(|old| merged.as_ref() == Some(&*old.object)) {
                    true => Verdict::default(),
                    false => forecast.of_write(merged.as_ref().unwrap_or(object), old),
                };
                let of_pods = forecast.of_next_pod(object);
                // A policy that is applied after the object doesn't see its creation.
                let is_in_force = |it: &&Denial| it.binding.iter().chain([&it.policy]).all(|key| applied.contains(key));
                let denied = match (own.denials.iter().find(is_in_force), own.denials.first(), of_pods.denials.first())
                {
                    (Some(denial), ..) => Some((Concern::Denied, format!("{name} is refused"), denial)),
                    (_, Some(denial), _) => {
                        Some((Concern::Mistake, format!("{name} would be refused if it came after the policy"), denial))
                    }
                    (.., Some(denial)) => Some((Concern::Mistake, format!("new pods of {name} are refused"), denial)),
                    (None, None, None) => None,
                };
                let denied =
                    denied.map(|(concern, what, denial)| (concern, format!("{what}: {}", denial.refusal().cause())));
                let warned = own.warnings.into_iter().chain(of_pods.warnings).map(|text| (Concern::Mistake, text));
                warnings
                    .extend(denied.into_iter().chain(warned).map(|(concern, text)| self.about(&key, concern, text)));
                unknown.extend(own.unknown.into_iter().chain(of_pods.unknown));
            }
            applied.insert(key);
        }
        self.warnings.extend(warnings);
        for (policy, why) in unknown {
            let message = format!("the admission policy {} is assumed to admit requests: {why}", policy.name());
            let assumption = self.about(&policy, Concern::Other, message);
            self.assumptions.push(assumption);
        }
    }
}
