//! A pod is not ready without another Service, and can't reach that.

use clustersim_protocol::wire::Hindrance;
use clustersim_protocol::wire::fact::{Subject, What};

use super::{Found, Loss};

pub fn find(loss: &Loss) -> Option<Found> {
    let model = loss.model;
    let number = model.workloads.binary_search_by_key(&loss.workload, |it| it.key).ok()?;
    let need = loss.chain().find_map(|entry| match (&entry.fact.subject, &entry.fact.what) {
        (Subject::Object(key), What::Hindered { by: need @ Hindrance::Needs(_), .. }) => {
            model.pods_of(number).any(|pod| pod.key == key).then_some(need)
        }
        _ => None,
    })?;
    Some(Found::new(format!("a pod of {}: {need}", loss.name())))
}
