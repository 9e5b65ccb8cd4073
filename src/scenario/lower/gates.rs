//! Lowers `behaviours.*.readinessGates`.

use clustersim_base::{Duration, Name, SortedMap};
use clustersim_kubelet::GateDelays;
use clustersim_manifest::Concern;
use clustersim_objects::Reference;

use super::Lowering;

impl Lowering<'_> {
    /// When the readiness gates of pods are set. Warns of gates that no behaviour mentions. In an
    /// imported cluster these are set at once, because their controller runs there.
    pub fn gates(&mut self, of_workloads: SortedMap<Name, Option<Duration>>, is_imported: bool) -> GateDelays {
        let delays = GateDelays { of_workloads, otherwise: is_imported.then_some(Duration::ZERO) };
        let unset = self.objects.iter().filter_map(|(key, object)| {
            let gate = object.pod_spec()?.readiness_gates().next()?;
            let is_top = object.meta().controller().is_none();
            (is_top && delays.entry(key.namespace(), key.name()).is_none()).then(|| (key.clone(), gate.to_owned()))
        });
        let unset: Vec<_> = unset.collect();
        let Some((key, gate)) = unset.first() else { return delays };
        let more = if unset.len() > 1 { format!(" and {} more", unset.len() - 1) } else { String::new() };
        let (whose, setting) = (Reference::to(key), format!("behaviours.{}.readinessGates", key.name()));
        if is_imported {
            let message = format!(
                "the readiness gates of {whose}{more} are assumed to be set as soon as the containers are ready \
                 ({setting} sets a delay)"
            );
            self.assume("behaviours", message);
        } else {
            let message = format!(
                "nothing sets the readiness gate {gate}, so new pods of {whose}{more} are never ready \
                 (set {setting} to {{ \"after\": \"10s\" }} or \"never\")"
            );
            self.warn(Concern::Other, "behaviours", message);
        }
        delays
    }
}
