//! Sizes the requests of workloads from their usage.

use clustersim_analysis::model::path_name;
use clustersim_base::words::{count, some_of};
use clustersim_base::{SortedMap, SortedSet};
use clustersim_clients::operator::in_template;
use clustersim_objects::kinds::limit_range::CONTAINER;
use clustersim_objects::{Container, Key, Object, Quantity};
use clustersim_simulator::engine::plan::Action;
use clustersim_simulator::engine::plan::imported::{Demand, ObjectName};
use serde_json::{Value, json};

use super::machines;
use super::measures::Step;
use crate::change::experiment::Experiment;

const NO_USAGE: &str = "the input has no usage of Deployments or StatefulSets (put the output of \
    \"kubectl top pods -A --containers\" or \"kubectl get vpa -A -o yaml\" into one folder with the dump)";

/// Each resource with its least request and its step, in thousandths (our choice).
const RESOURCES: [(&str, u64, u64); 2] = [("cpu", 10, 1), ("memory", (32 << 20) * 1000, (1 << 20) * 1000)];

/// The new request for the resource of this number in [`RESOURCES`], in thousandths. `None` if
/// nothing is known, or if it differs from the old one by less than a tenth. `floor` is the least
/// that the namespace allows.
fn request(container: &Container, demand: &Demand, resource: usize, (margin, floor): (u64, i64)) -> Option<[i64; 2]> {
    let (name, least, step) = RESOURCES[resource];
    let used = [demand.cpu_milli, demand.memory_bytes.saturating_mul(1000)][resource];
    // A recommendation has a margin of its own.
    let wanted = match demand.samples {
        0 => Some(used).filter(|it| *it > 0)?,
        _ => (used.saturating_mul(100 + margin) / 100).max(least),
    };
    let wanted = i64::try_from(wanted.div_ceil(step).saturating_mul(step)).ok()?;
    let limit = container.resources.limits.get(name).map(|it| it.milli_value()).filter(|limit| *limit > 0);
    let old = container.resources.requests.get(name).map(|it| it.milli_value()).or(limit).unwrap_or(0);
    let new = wanted.max(floor).min(limit.unwrap_or(i64::MAX));
    (new.abs_diff(old) > old.unsigned_abs() / 10).then_some([old, new])
}

/// The least request of a container that LimitRanges allow, by namespace and resource.
fn floors(trial: &Experiment) -> SortedMap<(&str, &str), i64> {
    let mut all = SortedMap::new();
    for range in trial.plan.manifests().filter_map(Object::as_limit_range) {
        for (name, least) in range.spec.limits.iter().filter(|it| it.kind == CONTAINER).flat_map(|it| it.min.iter()) {
            let floor = all.entry((range.meta.namespace.as_str(), name.as_str())).or_default();
            *floor = least.milli_value().max(*floor);
        }
    }
    all
}

/// The resources whose requests decide the replicas of each workload.
fn scaled_by(trial: &Experiment) -> SortedSet<(Key, String)> {
    let mut all = SortedSet::new();
    for scaler in trial.plan.manifests().filter(|it| it.as_horizontal_pod_autoscaler().is_some()) {
        let (json, target) = (scaler.to_json(), scaler.as_horizontal_pod_autoscaler().and_then(|it| it.target()));
        let metrics = json["spec"]["metrics"].as_array().into_iter().flatten();
        let sources = metrics.flat_map(|metric| [&metric["resource"], &metric["containerResource"]]);
        let names = sources.filter(|it| it["target"]["type"] == "Utilization").filter_map(|it| it["name"].as_str());
        all.extend(names.filter_map(|name| Some((target.clone()?, name.to_owned()))));
    }
    all
}

/// Returns the roll-outs. Requests also rise, so that the fuller nodes hold what the pods use.
pub fn size(trial: &mut Experiment, margin: u64) -> Result<(Step, Vec<Action>), String> {
    let mut demands: SortedMap<&ObjectName, Vec<&Demand>> = SortedMap::new();
    trial.knowledge.demands.iter().for_each(|it| demands.entry(&it.workload).or_default().push(it));
    let (scaled, mut kept, mut actions) = (scaled_by(trial), SortedSet::new(), Vec::new());
    let (mut sums, mut samples, floors) = ([[0.0; 2]; 2], SortedSet::new(), floors(trial));
    for object in trial.plan.manifests().filter(|it| it.kind().has_rollouts()) {
        let (key, mut containers) = (object.key(), SortedMap::<&str, Vec<Value>>::new());
        for demand in demands.get(&ObjectName::from_key(&key)).into_iter().flatten() {
            let Some(container) = container(object, &demand.container) else { continue };
            let mut requests = serde_json::Map::new();
            for (resource, (name, ..)) in RESOURCES.into_iter().enumerate() {
                let floor = floors.get(&(object.meta().namespace.as_str(), name)).copied().unwrap_or(0);
                let Some(amounts) = request(container, demand, resource, (margin, floor)) else { continue };
                if scaled.contains(&(key.clone(), name.to_owned())) {
                    kept.insert(path_name(&key));
                    continue;
                }
                let new = [Quantity::from_milli(amounts[1]), Quantity::from_bytes(amounts[1] / 1000)][resource];
                requests.insert(name.to_owned(), json!(new));
                sums[resource].iter_mut().zip(amounts).for_each(|(sum, it)| *sum += it as f64 * object.pods() as f64);
                samples.insert(demand.samples);
            }
            if !requests.is_empty() {
                let list = containers.entry(if container.is_sidecar() { "initContainers" } else { "containers" });
                list.or_default().push(json!({ "name": container.name, "resources": { "requests": requests } }));
            }
        }
        if !containers.is_empty() {
            let fields = in_template(&key, json!({ "spec": containers }));
            actions.push(Action::Patch { key, fields });
        }
    }
    let kept = (!kept.is_empty())
        .then(|| format!("the requests by which an HPA scales {} stay as they are", some_of(kept.into_iter())));
    if actions.is_empty() {
        let fitting = (!demands.is_empty()).then(|| "the requests match the usage".to_owned());
        return Err(kept.or(fitting).unwrap_or_else(|| NO_USAGE.to_owned()));
    }
    let measured = samples.iter().find(|samples| **samples > 0);
    let sources = [
        measured.map(|_| format!("the highest usage among their pods plus {margin} % (--margin)")),
        samples.contains(&0).then(|| "the targets of their VerticalPodAutoscalers".to_owned()),
    ];
    let [[old_cpu, cpu], [old_memory, memory]] =
        [(0, 1e3), (1, 1e3 * f64::from(1 << 30))].map(|(at, unit)| sums[at].map(|it| it / unit));
    let amounts = [
        (cpu > 0.0).then(|| format!("{cpu:.2} cores instead of {old_cpu:.2}")),
        (memory > 0.0).then(|| format!("{memory:.1}Gi instead of {old_memory:.1}Gi")),
    ];
    let mut remedy = format!(
        "set the requests of {} to {}: {}",
        count(actions.len(), "workload"),
        sources.into_iter().flatten().collect::<Vec<_>>().join(", or to "),
        amounts.into_iter().flatten().collect::<Vec<_>>().join(", and ")
    );
    let instant = measured.map(|samples| {
        let when = if *samples == 1 { "a single instant".to_owned() } else { format!("only {samples} instants") };
        format!(
            "the usage is that of {when}: peaks and start-ups may need far more (a VerticalPodAutoscaler covers days)"
        )
    });
    // Without an autoscaler, smaller requests remove no node.
    if !trial.plan.is_autoscaled() {
        remedy.extend(machines::autoscale(&mut trial.plan).map(|words| format!("; and {words}")));
    }
    Ok((Step { remedy, may_miss_peaks: instant.is_some(), notes: instant.into_iter().chain(kept).collect() }, actions))
}

fn container<'o>(workload: &'o Object, name: &str) -> Option<&'o Container> {
    workload.pod_spec()?.lasting_containers().find(|container| container.name == *name)
}
