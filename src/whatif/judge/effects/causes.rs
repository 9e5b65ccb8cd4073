//! Explains why a workload lacks pods. The analysis knows the mechanism of a loss, and the
//! simulator the obstacle of a pod. This file adds the doubts about the input.

use clustersim_analysis::model::path_name;
use clustersim_base::words::{count, some_of};
use clustersim_base::{Duration, Time};
use clustersim_objects::{Key, Kind, Object, Pod, RolloutState};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_report::waiting;
use clustersim_scheduler::Unfit;
use clustersim_simulator::engine::obstacle::{Obstacle, Refuser};
use clustersim_simulator::engine::plan::symptom::{NodeError, Symptom, Trouble};
use clustersim_simulator::engine::remedy::Remedy;

use super::Explanation;
use super::autoscaled::no_node::without_new_node;
use super::growth::helped_by_growth;
use super::inputs::{NO_DUMP, may_exist};
use crate::change::experiment::PlannedChange;
use crate::judge::finding::is_assumed_from_dump;
use crate::run::ObservedRun;
use crate::run::causes::Cause;
use crate::run::watch::Move;
use crate::state;
use clustersim_analysis::mechanisms::MechanismKind;

const LACKS_VOLUMES: &str = "the dump lacks PersistentVolumeClaims or StorageClasses";

/// Why a workload lacks pods at the end. `None` if no pod is known to wait for anything.
pub fn why_missing(run: &ObservedRun, workload: &Key) -> Option<Explanation> {
    let why = of_waiting_pods(run, workload)?;
    Some(Explanation { mechanism: why.mechanism.or(Some(MechanismKind::Obstacle)), ..why })
}

fn of_waiting_pods(run: &ObservedRun, workload: &Key) -> Option<Explanation> {
    let pods = || run.pods(workload).filter(|pod| !pod.status.phase.is_terminal());
    // Only a StatefulSet waits for the end of a pod before it creates the next one.
    let holds = |pod: &&Pod| workload.kind().has_stable_identity() && run.is_on_lost_node(pod);
    let pending: Vec<&Pod> = pods().filter(|pod| pod.node.is_none()).collect();
    let mut without_node = pods().filter(holds).chain(pending.iter().copied());
    if let Some(why) = without_node.find_map(|pod| tied_by_volume(run, pod)) {
        return Some(why);
    }
    if let Some(pod) = pods().find(holds) {
        let cause = format!("a StatefulSet does not replace {} while its lost Node exists", path_name(&pod.key()));
        let why = Explanation::new(cause).instead(Remedy::DeleteNode { node: pod.node.clone()? });
        return Some(unless_kubelet_runs(run, pod, why));
    }
    let waits = run.troubles().waiting.get(workload).map_or(&[][..], Vec::as_slice);
    let groups = Vec::from_iter(waits.iter().map(|(group, _)| group));
    if !pending.is_empty() && !groups.iter().any(|group| group.is_outdated) {
        return Some(why_pending(run, workload, &pending, &run.finder().of_pod(&pending[0].key(), pending[0])?));
    }
    // A roll-out may lack a pod although all old ones are available.
    let lacks_pod = groups.iter().any(|it| it.first.is_none()) || run.object(workload).is_some_and(state::is_rolling);
    let of_workload = lacks_pod.then(|| run.troubles().of_workloads.get(workload).cloned());
    if let Some(Some(obstacle @ Obstacle::Refused { .. })) = &of_workload {
        return Some(why_refused(run, workload, obstacle));
    }
    if let Some(Some(obstacle)) = &of_workload
        && (groups.is_empty() || matches!(obstacle, Obstacle::Rejected { is_pinned: false, .. }))
    {
        return Some(Explanation::new(obstacle.to_string()).due_to(obstacle, workload));
    }
    let of_pods = waits.iter().filter_map(|(_, obstacle)| obstacle.clone());
    let obstacles = of_workload.flatten().into_iter().chain(of_pods);
    let obstacle =
        obstacles.min_by_key(|it| (!is_assumed_from_dump(it), it.remedy(workload).is_none(), it.may_pass()))?;
    let why = Explanation::new(waiting::words(groups.iter().copied(), run.measured.begin)).due_to(&obstacle, workload);
    Some(match obstacle {
        Obstacle::VolumeInUse { holder: Some(holder), .. } => without_overlap(run, workload, &holder, why),
        _ if run.edit().lacks_dump() && run.unsettled.contains(workload) => {
            why.unsure("the old pods don't get ready in the assumed cluster either")
        }
        _ if run.edit().lacks_dump() && super::commands::may_await_the_cluster(run, workload) => {
            why.unsure(super::commands::NEEDS_THE_CLUSTER)
        }
        _ => why,
    })
}

/// Whether a workload's roll-out has passed its deadline.
pub fn has_given_up(run: &ObservedRun, workload: &Key) -> bool {
    run.get(workload).and_then(Object::rollout).is_some_and(|it| it.state == RolloutState::Failed)
}

/// Explains the choice for a new pod whose volume the pod that it replaces still uses. Recreate is
/// no remedy, since it creates a harm.
fn without_overlap(run: &ObservedRun, workload: &Key, holder: &Key, why: Explanation) -> Explanation {
    let is_own = workload.kind() == Kind::Deployment && run.observer().workload_of_pod(holder) == Some(workload);
    let helps = is_own && run.tally(workload).wanted == 1;
    let choice = "no rollout of it finishes without an outage: if you accept a short one, use the strategy Recreate";
    if helps { Explanation { cause: format!("{}; {choice}", why.cause), instead: None, ..why } } else { why }
}

/// `None` unless the pod is deleted, and something keeps it from ending.
pub fn why_terminating(run: &ObservedRun, pod: &Pod) -> Option<Explanation> {
    let key = pod.meta.is_deleting().then(|| pod.key())?;
    let obstacle = run.finder().of_pod(&key, pod).filter(|it| *it != Obstacle::Ending)?;
    let cause = format!("{} stays Terminating: {}", path_name(&key), obstacle.brief());
    Some(unless_kubelet_runs(run, pod, Explanation::new(cause).due_to(&obstacle, &key)))
}

/// A Node of a dump that is not Ready stays down in the run. If it only lacks its network, the real
/// kubelet still ends pods, so the finding gets no advice to power the machine off.
fn unless_kubelet_runs(run: &ObservedRun, pod: &Pod, why: Explanation) -> Explanation {
    let Some(node) = pod.node.as_deref().map(Key::node) else { return why };
    let lacks_network = |it: &Symptom| it.object.is(&node) && it.trouble == Trouble::Node(NodeError::Network);
    if run.experiment.knowledge.symptoms.iter().any(lacks_network) {
        return why.unsure("the real kubelet still reports, so it may end the pod");
    }
    why
}

/// `None` unless the pod has a volume that no usable node can reach, and no new one either.
fn tied_by_volume(run: &ObservedRun, pod: &Pod) -> Option<Explanation> {
    let key = pod.key();
    let place = run.troubles().volumes_out_of_reach.get(&key)?;
    let cause = format!("{} does not come back: {}", path_name(&key), Obstacle::volume_out_of_reach(place));
    Some(unless_pool_grows(run, run.observer().workload_of_pod(&key).unwrap_or(&key), Explanation::new(cause)))
}

/// `obstacle` is that of the first pod.
fn why_pending(run: &ObservedRun, workload: &Key, pending: &[&Pod], obstacle: &Obstacle) -> Explanation {
    let (pod, stay) = (pending[0], if pending.len() == 1 { "stays" } else { "stay" });
    let subject = format!("{} of {} {stay} Pending", count(pending.len(), "pod"), path_name(workload));
    let mut why = Explanation::new(format!("{subject}: {obstacle}")).due_to(obstacle, workload);
    let lacks_volumes = ["PersistentVolumeClaim", "StorageClass"].iter().any(|kind| run.experiment.lacks(kind));
    let is_about_claim = |reason: &Unfit| matches!(reason, Unfit::UnboundClaim | Unfit::NoClaim(_));
    let reasons = match obstacle {
        _ if may_exist(run, pod, obstacle) => return why.unsure(NO_DUMP),
        _ if run.experiment.lacks("Node") => return why.unsure("the nodes are not known"),
        Obstacle::Gated(_) => return why.unsure("the controller that removes the gates is not modelled"),
        Obstacle::Untried { scheduler: Some(other) } => {
            return Explanation::new(subject).unsure(&format!("the scheduler {other} is not modelled"));
        }
        Obstacle::NoStorageClass(_) if lacks_volumes => return why.unsure(LACKS_VOLUMES),
        Obstacle::Unschedulable { why: reasons, .. } => reasons,
        _ => return why,
    };
    if lacks_volumes && reasons.any(is_about_claim) {
        return why.unsure(LACKS_VOLUMES);
    }
    let apart = pod.spec.affinity.as_ref().and_then(|it| it.pod_anti_affinity.as_ref()?.required.first());
    let is_anti_affinity = |reason: &Unfit| matches!(reason, Unfit::AntiAffinity | Unfit::AntiAffinityOfOthers);
    if let Some(term) = apart.filter(|_| reasons.any(is_anti_affinity)) {
        let detail = Some(format!("its anti-affinity allows one pod per {}", term.topology_key));
        why.cause = format!("{subject}: {}", Obstacle::Unschedulable { why: reasons.clone(), detail });
    }
    let mut why = unless_pool_grows(run, workload, why);
    if reasons.any(|reason| matches!(reason, Unfit::Insufficient(_) | Unfit::TooManyPods)) {
        why.nodes_to_add = super::growth::lacking_nodes(run, workload, &why);
    }
    if reasons.any(Unfit::is_due_to_pods) { without_surge(run, workload, why) } else { why }
}

fn unless_pool_grows(run: &ObservedRun, workload: &Key, mut why: Explanation) -> Explanation {
    let knowledge = &run.experiment.knowledge;
    if run.experiment.plan.is_autoscaled() {
        return without_new_node(run, workload, why);
    }
    if !helped_by_growth(run).contains(workload) {
        return why;
    }
    if knowledge.node_autoscaler.is_some() || knowledge.managed_by.is_some() {
        why.cause.push_str(", unless this node pool grows");
    }
    match &knowledge.node_autoscaler {
        Some(autoscaler) => why.unsure(&format!("the limits of {autoscaler} are not known")),
        None => why.instead(super::growth::more_nodes(run)),
    }
}

/// Adds the remedy for a roll-out that has no room for an additional pod like the old ones.
fn without_surge(run: &ObservedRun, workload: &Key, why: Explanation) -> Explanation {
    let Some((old, new)) = run.old(workload).zip(run.get(workload)) else { return why };
    let needs = |it: &Object| it.pod_spec().map(|it| (it.requests(), it.affinity.clone(), it.node_selector.clone()));
    let tally = run.tally(workload);
    let is_full = tally.ready >= tally.wanted && state::max_unavailable(new, tally.wanted) == 0;
    if is_full && needs(old) == needs(new) { why.answered(MechanismKind::NoRoomForSurge, &[new]) } else { why }
}

fn why_refused(run: &ObservedRun, workload: &Key, obstacle: &Obstacle) -> Explanation {
    let (namespace, refused) = (workload.namespace(), format!("new pods of {} are refused", path_name(workload)));
    let why = |cause: String| Explanation::new(format!("{refused}{cause}")).due_to(obstacle, workload);
    let plain = why(format!(": {}", obstacle.brief()));
    let Obstacle::Refused { by, message } = obstacle else { return plain };
    match by {
        Refuser::Quota { name, requested, used, limited } => {
            let cause =
                format!(": the quota {namespace}/{name} allows {limited} (requested: {requested}, used: {used})");
            without_surge(run, workload, why(cause))
        }
        Refuser::LimitRange => {
            let ranges = run.all(Kind::LimitRange).filter(|(key, _)| key.namespace() == namespace);
            why(format!(" by the LimitRange {}: {message}", some_of(ranges.map(|(key, _)| path_name(key)))))
        }
        Refuser::PriorityClass(_) if run.experiment.lacks("PriorityClass") => {
            plain.unsure("the dump has no PriorityClasses")
        }
        Refuser::PriorityClass(name)
            if run.edit().lacks_dump() && run.old(&Key::new(Kind::PriorityClass, "", name)).is_none() =>
        {
            plain.unsure(NO_DUMP)
        }
        Refuser::Plugin(_) | Refuser::PriorityClass(_) | Refuser::Other => plain,
    }
}

/// How the changes took pods from a workload. `None` if they took none.
pub fn why_fewer(run: &ObservedRun, workload: &Key) -> Option<Explanation> {
    let (cause, name) = (run.causes.of_losses.get(workload)?, path_name(workload));
    if run.old(workload).is_some_and(|old| old.pods() > 1) && loses_replicas_field(run, workload) {
        let cause = format!(
            "the manifest of {name} that was applied before had `replicas` and the new one has not, so apply resets it to 1"
        );
        let why = Explanation { mechanism: Some(MechanismKind::ScaledDown), ..Explanation::new(cause) };
        return Some(why.instead("first remove the field with kubectl apply edit-last-applied"));
    }
    let are_chained = run.begun.len() > 1 && run.experiment.side_by_side.is_empty();
    let (moved, change) = (last_move(run, workload), change_behind(run, workload, cause));
    if let Some(mechanism) = &cause.mechanism {
        let why = Explanation::of(mechanism, &run.edit());
        return Some(match (moved, change) {
            (Some(moved), _) if moved.is_eviction => {
                why.after(&format!("the autoscaler empties {} ({})", moved.node, moved.why))
            }
            (Some(_), _) => why.instead("don't let it tolerate the autoscaler's taint"),
            (None, Some(change)) if mechanism.is_general || are_chained => why.after(&format!("\"{change}\"")),
            (None, _) => why,
        });
    }
    let ended = run.touched.get(workload).map(|touched| touched.ended.len()).filter(|ended| *ended > 0)?;
    let (pods, change) = (count(ended, "pod"), change?);
    Some(Explanation::new(match moved {
        Some(moved) => format!("the autoscaler evicts pods of {name} from {}: {}", moved.node, moved.why),
        None if are_chained && ended > 1 => {
            format!("the changes end {pods} of {name}, and it has the fewest after \"{change}\"")
        }
        None => format!("\"{change}\" ends {pods} of {name}"),
    }))
}

/// The description of the change that is the origin of a loss.
fn change_behind<'r>(run: &'r ObservedRun, workload: &Key, cause: &Cause) -> Option<&'r str> {
    let is_origin = |change: &&&PlannedChange| change.is_origin(cause.origin, &cause.description);
    let first = || run.touched.get(workload).map(|touched| touched.by.as_str());
    run.begun.iter().find(is_origin).map(|change| change.description.as_str()).or_else(first)
}

/// `None` unless a workload has the fewest pods after an autoscaler has moved one.
fn last_move<'r>(run: &'r ObservedRun, workload: &Key) -> Option<&'r Move> {
    let moves = run.watch.moves.get(workload).filter(|_| !run.excused.contains(workload))?;
    // The gauge may fall before the autoscaler has the answer to its eviction.
    let lowest = run.measured.gauges.get(workload).map(|it| it.lowest_since(Time::ZERO).0 + Duration::from_secs(1));
    moves.iter().rfind(|it| lowest.is_none_or(|lowest| it.at <= lowest))
}

/// Whether a manifest without `replicas` was applied, and the workload then wanted one pod.
fn loses_replicas_field(run: &ObservedRun, workload: &Key) -> bool {
    let lacks_field = |object: &Object| object.key() == *workload && object.to_json()["spec"]["replicas"].is_null();

    let subject = Subject::Object(workload.clone());
    let mut facts = run.recorder().facts().iter().filter(|entry| entry.at >= run.measured.begin);
    workload.kind().is_scalable()
        && run.applied().any(lacks_field)
        && facts.any(|it| matches!(it.fact.what, What::Replicas { wanted: 1, .. }) && it.fact.subject == subject)
}
