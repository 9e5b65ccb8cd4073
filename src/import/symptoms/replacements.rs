//! Decides which new pods may have the cause of a broken one. A ready pod of the same template
//! shows that the cause is not in the template.
//!
//! Then only the same member of a StatefulSet fails again, or the pod of a DaemonSet on the same
//! node. A change of a probe's timing helps only if the probe kills the container and uses a
//! declared port.

use clustersim_base::SortedSet;
use clustersim_controllers::history::REVISION_LABEL;
use clustersim_objects::{Kind, Object, Pod};
use clustersim_simulator::engine::plan::symptom::{Reach, Symptom, Trouble};

use crate::state::ImportState;

pub fn add<'s>(state: &ImportState, symptoms: impl Iterator<Item = &'s mut Symptom>) {
    let pods = std::cell::LazyCell::new(|| state.by_controller(Kind::Pod));
    let mut covered = SortedSet::new();
    for symptom in symptoms.filter(|symptom| symptom.is_of_unready_pod()) {
        let Some(pod) = symptom.object.key().and_then(|key| state.objects.get(&key)?.as_pod()) else { continue };
        let owner = pod.meta.controller().and_then(|owner| state.objects.get(&owner.key(&pod.meta.namespace)?));
        let Some(owner) = owner.filter(|owner| owner.kind().is_workload()) else { continue };
        let revision = pod.meta.label(REVISION_LABEL);
        let siblings = pods.get(&owner.meta().uid).into_iter().flatten().filter_map(|key| state.objects[key].as_pod());
        let works_elsewhere = siblings.filter(|it| it.meta.label(REVISION_LABEL) == revision).any(Pod::is_ready);
        let Some(reach) = reach(&symptom.trouble, owner, works_elsewhere) else { continue };
        if reach != Reach::Workload || covered.insert((&owner.meta().uid, revision)) {
            symptom.replacements = Some(reach);
        }
    }
}

/// `None` if a new pod may well work.
fn reach(trouble: &Trouble, owner: &Object, works_elsewhere: bool) -> Option<Reach> {
    // A ready pod may have started before the key was removed.
    let hits_new_pods = matches!(trouble, Trouble::MissingConfig(_));
    if *trouble == Trouble::Starting {
        None
    } else if !works_elsewhere || hits_new_pods {
        Some(Reach::Workload)
    } else if owner.kind().has_stable_identity() {
        Some(Reach::Member)
    } else {
        (owner.kind() == Kind::DaemonSet).then_some(Reach::Node)
    }
}
