//! Finds the new pods that the real control plane might not admit or place, since the dump shows
//! that it decides in another way than the simulated one. `budgets` does the same for evictions.

use clustersim_base::SortedSet;
use clustersim_objects::{Key, ResourceQuota};
use clustersim_simulator::engine::plan::symptom::{Symptom, Trouble};

use super::{About, Class, Explanation, Finding, Risk};
use crate::run::ObservedRun;

pub(super) fn judge(run: &ObservedRun) -> Vec<Finding> {
    let Some(imported) = &run.experiment.plan.imported else { return Vec::new() };
    let starting = Vec::from_iter(run.touched.iter().filter(|(_, touched)| touched.created > 0).map(|(key, _)| key));
    let mut found = Vec::new();
    let mut seen = SortedSet::new();
    for symptom in &run.contradicted {
        let hits_all = matches!(symptom.trouble, Trouble::NoScheduler(_));
        let mut dependent = starting.clone();
        dependent.retain(|workload| hits_all || symptom.subject().is(workload));
        if let Some(first) = dependent.first().filter(|_| seen.insert((!hits_all).then(|| symptom.subject()))) {
            found.push(finding(symptom).affecting(first, &dependent));
        }
    }
    for object in imported.objects.iter().filter(|_| !starting.is_empty()) {
        found.extend(object.as_resource_quota().and_then(|real| fuller_quota(run, &object.key(), real, &starting)));
    }
    found
}

/// A symptom whose effects a run lacks.
pub(super) fn finding(symptom: &Symptom) -> Finding {
    let risk = if symptom.trouble.is_decided_again() { Risk::OtherStatus } else { Risk::Broken };
    let subject = symptom.subject();
    let about = subject.key().map_or_else(|| About::Topic(subject.to_string()), About::Object);
    Finding::unknown(risk, about, symptom.summary(), Explanation::new(symptom.cause()).instead(symptom.advice()))
}

/// `None` unless the real quota counts pods that the dump lacks, and with those has no room for a
/// second copy of all that is known.
fn fuller_quota(run: &ObservedRun, key: &Key, real: &ResourceQuota, starting: &[&Key]) -> Option<Finding> {
    const OF_PODS: [&str; 7] =
        ["pods", "cpu", "memory", "requests.cpu", "requests.memory", "limits.cpu", "limits.memory"];
    let (before, after) = (run.old(key)?.as_resource_quota()?, run.get(key)?.as_resource_quota()?);
    let dependent = Vec::from_iter(starting.iter().copied().filter(|workload| workload.namespace() == key.namespace()));
    dependent.first()?;
    OF_PODS.into_iter().find_map(|resource| {
        let [counted, known, last] = [real, before, after].map(|quota| quota.status.used.get(resource));
        let (counted, known) = counted.zip(known).filter(|(counted, known)| counted > known)?;
        if counted.milli_value().saturating_add(last?.milli_value()) <= after.status.hard.get(resource)?.milli_value() {
            return None;
        }
        let summary = format!("the {key} counts {resource}={counted} in the dump, and {known} in the simulation");
        let why = Explanation::new("it may refuse new pods").instead("export all pods of its namespace");
        Some(Finding::contradiction(Class::Unknown, Risk::OtherStatus, key, summary, why).affecting(key, &dependent))
    })
}
