//! The measured causes for rows and lines that follow chains of causes.

use clustersim_analysis::incidents::Incident;
use clustersim_analysis::metrics::HarmKind;
use clustersim_objects::Key;

use crate::Report;
use crate::model::path_name;
use crate::origin::Origin;

/// The origin that repetitions of the run have found for the pods or requests that an object has
/// lost. `None` if it is the `traced` one, to which the chain of causes leads.
pub fn origin(report: &Report, object: &Key, traced: Origin) -> Option<Origin> {
    let kinds = [HarmKind::FailedRequests, HarmKind::SecondsWithoutPods, HarmKind::MissingPodSeconds];
    let subject = path_name(object);
    kinds.into_iter().find_map(|kind| report.corrected(kind, &subject, traced)).map(|harm| harm.origin)
}

/// The measured origin of an incident, or else that of its chain of causes.
pub fn origin_of_incident(report: &Report, object: &Key, incident: &Incident) -> Option<Origin> {
    let traced = report.model.origin(incident.fact?);
    Some(origin(report, object, traced).unwrap_or(traced))
}
