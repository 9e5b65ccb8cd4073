//! Updates of workloads that a setting holds back, or that end more pods at once than intended.

use clustersim_base::{Duration, SortedMap, Time};
use clustersim_objects::kinds::stateful_set::SetStrategyKind;
use clustersim_objects::{Change, Key, Object};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::record::Record;

/// The updates of DaemonSets that ended more pods at once than `maxUnavailable` allows. The
/// controller does so with old pods that are not available.
pub(crate) fn at_once(record: &Record, until: Time) -> Vec<(&Key, Time, String)> {
    let facts = &record.facts[..record.facts.partition_point(|entry| entry.at <= until)];
    let (mut found, mut counts, mut owners) = (Vec::new(), SortedMap::<&Key, _>::new(), SortedMap::<&Key, &Key>::new());
    for (index, entry) in record.notable_facts().take_while(|(index, _)| *index < facts.len()) {
        let Subject::Object(key) = &entry.fact.subject else { continue };
        match &entry.fact.what {
            What::Created { owner: Some(owner), .. } if owner.kind().has_pod_per_node() => {
                owners.extend([(key, owner)])
            }
            _ if !key.kind().has_pod_per_node() => {}
            What::Replicas { wanted, ready, available, .. } => counts.extend([(key, (*wanted, *ready, *available))]),
            _ if *entry.fact.change() == Change::Template => {
                let Some(&(wanted, ready, available)) = counts.get(key) else { continue };
                let Some(set) = record.object(key).and_then(Object::as_daemon_set) else { continue };
                let most = set.spec.update_strategy.rolling_update.as_ref().and_then(|it| it.max_unavailable.as_ref());
                let most = most.and_then(|most| most.of(wanted, true)).unwrap_or(1).max(1);
                let soon = facts[index..].iter().take_while(|later| later.at <= entry.at + Duration::from_secs(5));
                let ended = soon.filter(|later| match (&later.fact.subject, &later.fact.what) {
                    (Subject::Object(pod), What::DeletionMarked { .. }) => owners.get(pod) == Some(&key),
                    _ => false,
                });
                let ended = (ended.count() as u64).min(wanted.saturating_sub(available));
                if ended > most && ready > available {
                    let (pods, none) = match ended == wanted {
                        true => (format!("all {ended} pods"), "none was"),
                        false => (format!("{ended} of {wanted} pods"), "none of them was"),
                    };
                    let seconds = set.spec.min_ready_seconds;
                    let why = format!("{none} available yet under minReadySeconds {seconds}");
                    let what =
                        format!("{pods} went at once, because {why}; maxUnavailable protects only available pods");
                    found.push((key, entry.at, what));
                }
            }
            _ => {}
        }
    }
    found
}

/// The setting that keeps a workload from replacing the pods of an earlier template: `the
/// Deployment is paused (0 of 3 pods updated)`. `None` if there is none, or all pods are updated.
pub(crate) fn held(object: &Object) -> Option<String> {
    const ON_DELETE: &str = "with the strategy OnDelete, only deleted pods are replaced";
    let (why, updated, all) = if let Some(deployment) = object.as_deployment() {
        let why = deployment.spec.paused.then_some("the Deployment is paused")?;
        (why.to_owned(), deployment.status.updated_replicas, deployment.status.replicas)
    } else if let Some(set) = object.as_stateful_set() {
        let (strategy, status) = (&set.spec.update_strategy, &set.status);
        let partition = strategy.rolling_update.as_ref().and_then(|rolling| rolling.partition).unwrap_or(0);
        let why = if status.update_revision == status.current_revision {
            return None;
        } else if strategy.kind == SetStrategyKind::OnDelete {
            ON_DELETE.to_owned()
        } else if partition > 0 && status.updated_replicas + partition >= status.replicas {
            format!("partition {partition} keeps the pods with lower ordinals")
        } else {
            return None;
        };
        (why, status.updated_replicas, status.replicas)
    } else {
        let set = object.as_daemon_set().filter(|set| set.spec.update_strategy.kind == SetStrategyKind::OnDelete)?;
        (ON_DELETE.to_owned(), set.status.updated_number_scheduled, set.status.current_number_scheduled)
    };
    (updated < all).then(|| format!("{why} ({updated} of {all} pods updated)"))
}
