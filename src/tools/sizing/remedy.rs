//! Changes to a scenario that may help where more nodes don't. The search simulates the scenario
//! with each of them.

use clustersim_base::SortedSet;
use clustersim_objects::service::selects;
use clustersim_objects::{Object, Reference};
use clustersim_simulator::engine::plan::Plan;
use serde_json::json;

use super::Trial;

/// Seconds of sleep to try. Endpoints usually reach all clients within a few seconds.
const SLEEPS: [u64; 2] = [5, 15];

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// The servers sleep before they end.
    Sleep,
    /// One more replica, so that a disruption budget allows evictions.
    Replica,
}

/// A change to a scenario.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Remedy {
    pub kind: Kind,
    /// `preStop.sleep of 5 s in deployment/web`
    pub what: String,
    /// The settings as `PATH=VALUE`.
    pub sets: Vec<String>,
}

impl Remedy {
    /// Why it helps, if the trial shows that it does.
    pub fn why(&self) -> &'static str {
        match self.kind {
            Kind::Sleep => "without it, pods end before clients stop sending to them",
            Kind::Replica => "without it, the disruption budget allows no eviction",
        }
    }
}

/// The changes that may help against the failures of a trial, in the order to try them.
pub fn candidates(plan: &Plan, trial: &Trial) -> Vec<Remedy> {
    let mut seen = SortedSet::new();
    let objects: Vec<&Object> = plan.manifests().filter(|object| seen.insert(object.key())).collect();
    let servers: Vec<&Object> = objects.iter().copied().filter(|object| serves(object, &objects, trial)).collect();
    let sleep = |seconds: u64| {
        let changes: Vec<(String, String)> = servers.iter().filter_map(|server| sleep(server, seconds)).collect();
        remedy(Kind::Sleep, &format!("preStop.sleep of {seconds} s in "), changes)
    };
    let mut remedies: Vec<Remedy> = SLEEPS.into_iter().filter_map(sleep).collect();
    if trial.is_blocked {
        let changes = objects.iter().filter(|object| is_protected(object, &objects)).filter_map(|object| {
            let name = Reference::to(&object.key());
            let replicas = object.workload()?.replicas + 1;
            Some((name.clone(), format!("workload[{name}].spec.replicas={replicas}")))
        });
        remedies.extend(remedy(Kind::Replica, "one more replica of ", changes.collect()));
    }
    remedies
}

/// `changes`: the name and the setting of each object.
fn remedy(kind: Kind, what: &str, changes: Vec<(String, String)>) -> Option<Remedy> {
    let (names, sets): (Vec<String>, Vec<String>) = changes.into_iter().unzip();
    (!names.is_empty()).then(|| Remedy { kind, what: format!("{what}{}", names.join(", ")), sets })
}

/// Whether the pods of a workload belong to a Service with failed requests.
fn serves(object: &Object, objects: &[&Object], trial: &Trial) -> bool {
    let Some(workload) = object.workload() else { return false };
    let labels = &workload.template.meta.labels;
    objects.iter().any(|other| match other {
        Object::Service(service) => {
            service.meta.namespace == object.meta().namespace
                && trial.troubled.contains(&other.key())
                && selects(&service.spec.selector, labels)
        }
        _ => false,
    })
}

/// Whether a disruption budget protects the pods of a workload that can be scaled.
fn is_protected(object: &Object, objects: &[&Object]) -> bool {
    let Some(workload) = object.workload().filter(|_| object.kind().is_scalable()) else { return false };
    let labels = &workload.template.meta.labels;
    objects.iter().any(|other| match other {
        Object::PodDisruptionBudget(budget) => {
            budget.meta.namespace == object.meta().namespace && budget.selects(labels)
        }
        _ => false,
    })
}

/// The name of a workload, and the setting that lets its container with a port sleep before it
/// ends, longer than it does now. `None` if the pods' grace period is too short.
fn sleep(object: &Object, seconds: u64) -> Option<(String, String)> {
    let (spec, template) = (object.pod_spec()?, object.kind().template_path()?);
    let container = spec.containers.iter().find(|container| !container.ports.is_empty()).or(spec.containers.first())?;
    let hook = container.lifecycle.as_ref().and_then(|lifecycle| lifecycle.pre_stop.as_ref());
    let seconds = seconds + hook.and_then(|hook| hook.sleep_seconds()).unwrap_or(0);
    if seconds >= spec.grace_period_seconds() {
        return None;
    }
    let name = Reference::to(&object.key());
    let hook = json!({ "sleep": { "seconds": seconds } });
    let setting = format!("workload[{name}].{template}.spec.containers[{}].lifecycle.preStop={hook}", container.name);
    Some((name, setting))
}
