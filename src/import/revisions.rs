//! Lets the controllers recognize the pods of a dump as their own work, so that the import starts
//! no roll-out and no Job.
//!
//! If the status of a DaemonSet asks for fewer nodes than it selects, it is kept off the other
//! nodes.

use clustersim_base::{Name, SortedSet};
use clustersim_controllers::deployment::{TEMPLATE_HASH_LABEL, equal_but_for_hash};
use clustersim_controllers::history::{self, REVISION_LABEL, RevisionOwner};
use clustersim_controllers::job::FINALIZER;
use clustersim_controllers::ownership::annotation_number;
use clustersim_objects::kinds::stateful_set::POD_NAME_LABEL;
use clustersim_objects::{Deployment, Key, Kind, Object, Pod};

use super::state::ImportState;

/// Annotation of an old template that differs from the current one only in redacted values.
const OLD_TEMPLATE: &str = "clustersim.io/old-template";

pub fn complete(state: &mut ImportState) {
    let (sets, pods) = (state.by_controller(Kind::ReplicaSet), state.by_controller(Kind::Pod));
    let workloads: Vec<Key> = state.objects.keys().filter(|key| key.kind().is_workload()).cloned().collect();
    for key in workloads {
        let workload = state.objects[&key].clone();
        let [sets, pods] = [&sets, &pods].map(|all| all.get(&workload.meta().uid).map_or(&[][..], Vec::as_slice));
        if let Some(deployment) = workload.as_deployment() {
            current_set(state, deployment, sets);
        } else if [Kind::StatefulSet, Kind::DaemonSet].contains(&key.kind()) {
            controller_revisions(state, &workload, pods);
        } else if workload.as_job().is_some_and(|job| job.finished().is_none()) {
            track(state, pods);
        }
        // The controller would add this label, which the pods of an operator lack.
        for pod in pods.iter().filter(|_| key.kind() == Kind::StatefulSet) {
            state.set_label(pod, POD_NAME_LABEL, pod.name());
        }
        let now = state.now;
        // The real controller has not made up for a start that it missed, so it had a reason.
        if let Object::CronJob(job) = state.get_mut(&key) {
            let last = job.status.last_schedule_time.or(job.meta.creation_timestamp).unwrap_or(now);
            if job.schedule().and_then(|schedule| schedule.next(last)).is_some_and(|next| next <= now) {
                job.status.last_schedule_time = Some(now);
            }
        }
    }
}

/// Makes sure that only the current ReplicaSet has the Deployment's template.
fn current_set(state: &mut ImportState, deployment: &Deployment, sets: &[Key]) {
    let template = &deployment.spec.template;
    let is_equal = |set: &Object| set.workload().is_some_and(|set| equal_but_for_hash(set.template, template));
    let has_images = |set: &Object| {
        let own = set.pod_spec().map_or(&[][..], |spec| &spec.containers);
        template.spec.containers.iter().all(|wanted| own.iter().any(|container| container.image == wanted.image))
    };
    let rank = |key: &&Key| {
        let set = &state.objects[*key];
        (is_equal(set), annotation_number(set.meta(), Deployment::REVISION), has_images(set))
    };
    let Some(current) = sets.iter().max_by_key(rank) else { return };
    // Otherwise the real controller has not yet created a ReplicaSet for the template.
    let is_observed = !deployment.spec.paused && deployment.status.observed_generation >= deployment.meta.generation;
    for key in sets {
        let was_equal = is_equal(&state.objects[key]);
        let Object::ReplicaSet(set) = state.get_mut(key) else { continue };
        if key != current && was_equal {
            set.spec.template.meta.annotations.update(|all| drop(all.insert(OLD_TEMPLATE.into(), key.name().into())));
        } else if key == current && !was_equal && is_observed {
            let hash = set
                .spec
                .template
                .meta
                .labels
                .get(TEMPLATE_HASH_LABEL)
                .map(|hash| (Name::new(TEMPLATE_HASH_LABEL), hash.clone()));
            (set.spec.template, set.spec.selector) = (template.clone(), deployment.spec.selector.clone());
            set.spec.template.meta.labels.update(|labels| labels.extend(hash.clone()));
            set.spec.selector.update(|selector| selector.match_labels.extend(hash));
        }
    }
}

/// Adds a ControllerRevision for each revision of the pods, which are in the order of creation.
fn controller_revisions(state: &mut ImportState, workload: &Object, keys: &[Key]) {
    let (kind, meta) = (workload.kind(), workload.meta());
    let template = workload.workload().expect("the object is a workload").template;
    let pods: Vec<Pod> = keys.iter().filter_map(|key| state.objects[key].as_pod()).cloned().collect();
    let of_status = workload.as_stateful_set().map(|set| &set.status.update_revision).filter(|name| !name.is_empty());
    let daemons = workload.as_daemon_set().map(|set| &set.status);
    let has_old_pods = of_status.is_some()
        || daemons
            .is_some_and(|status| (1..status.current_number_scheduled).contains(&status.updated_number_scheduled));
    let prefix = format!("{}-", meta.name);
    let is_usable = |hash: &&Name| kind == Kind::DaemonSet || hash.starts_with(&prefix);
    let current = of_status.or_else(|| pods.iter().rev().find_map(|pod| history::of_pod(&pod.meta).filter(is_usable)));
    let current = current
        .cloned()
        .unwrap_or_else(|| if kind == Kind::DaemonSet { "0".into() } else { format!("{prefix}0").into() });
    let (mut revisions, mut seen) = (Vec::new(), SortedSet::from([&current]));
    for (key, pod) in keys.iter().zip(&pods) {
        match history::of_pod(&pod.meta).filter(|_| has_old_pods) {
            None => state.set_label(key, REVISION_LABEL, &current),
            Some(hash) if seen.insert(hash) => {
                let mut old = template.clone();
                old.spec.update(|spec| {
                    for container in &mut spec.containers {
                        if let Some(real) = pod.spec.containers.iter().find(|real| real.name == container.name) {
                            (container.image, container.resources) = (real.image.clone(), real.resources.clone());
                        }
                    }
                });
                old.meta.annotations.update(|all| drop(all.insert(OLD_TEMPLATE.into(), hash.clone())));
                revisions.push((hash, old));
            }
            Some(_) => {}
        }
    }
    revisions.push((&current, template.clone()));
    for ((hash, template), number) in revisions.iter().zip(1..) {
        let mut revision = history::new(&RevisionOwner { kind, meta, template, hash_label: REVISION_LABEL }, number);
        // The pods of a StatefulSet have the revision's name in their label.
        revision.meta.name = if kind == Kind::DaemonSet { format!("{prefix}{hash}").into() } else { (*hash).clone() };
        let key = state.insert(revision.into());
        state.set_label(&key, REVISION_LABEL, hash);
    }
}

/// Before Kubernetes 1.26, the pods of Jobs had no finalizer. Without it, their end isn't counted.
fn track(state: &mut ImportState, pods: &[Key]) {
    for key in pods {
        if let Object::Pod(pod) = state.get_mut(key)
            && pod.is_active()
            && !pod.meta.finalizers.contains(&FINALIZER.into())
        {
            pod.meta.finalizers.push(FINALIZER.into());
        }
    }
}
