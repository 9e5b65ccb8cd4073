//! Why a workload lacks pods, at the end or for a while, and what to do instead.

use clustersim_base::words::count;
use clustersim_base::{Duration, Time};
use clustersim_objects::kinds::deployment::StrategyKind;
use clustersim_objects::{Key, Kind, Object, Phase, Pod, RolloutState};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_report::model::path_name;
use clustersim_report::text::listed;
use clustersim_report::waiting;
use clustersim_scheduler::Unfit;
use clustersim_simulator::engine::obstacle::{Finder, Obstacle, Refuser};
use clustersim_simulator::engine::plan::Action;
use clustersim_simulator::engine::record::WaitingPods;
use clustersim_simulator::engine::remedy::Remedy;

use super::autoscaled::is_autoscaled;
use crate::Comparison;
use crate::run::{gauges, state};

const LACKS_VOLUMES: &str = "the dump lacks claims or StorageClasses";

/// The cause of a finding.
#[derive(Clone, Debug, Default)]
pub struct Explanation {
    pub cause: String,
    pub instead: Option<Remedy>,
    /// Whether the real cluster may not have this cause.
    pub is_unsure: bool,
    /// Whether it is known that time does not remove the cause.
    pub is_lasting: bool,
}

impl Explanation {
    pub fn new(cause: impl Into<String>) -> Explanation {
        Explanation { cause: cause.into(), ..Explanation::default() }
    }

    pub fn instead(self, remedy: impl Into<Remedy>) -> Explanation {
        Explanation { instead: Some(remedy.into()), ..self }
    }

    pub fn unsure(self, why: &str) -> Explanation {
        Explanation { cause: format!("{}; {why}", self.cause), is_unsure: true, instead: None, ..self }
    }

    /// Adds the remedy for the obstacle of a workload's pods, and whether it lasts.
    fn due_to(self, obstacle: &Obstacle, workload: &Key) -> Explanation {
        Explanation { instead: obstacle.remedy(workload), is_lasting: !obstacle.may_pass(), ..self }
    }
}

impl Comparison<'_> {
    /// An object at the end, or before the change if it is gone.
    pub(crate) fn object(&self, key: &Key) -> Option<&Object> {
        state::get(self.end, key).or_else(|| self.with.old(key))
    }

    /// The workloads, and pods without one, that a Service or a budget selects or has selected.
    pub(crate) fn behind(&self, key: &Key) -> Vec<&Key> {
        self.coverage.behind(state::get(self.end, key).into_iter().chain(self.with.old(key)))
    }

    fn finder(&self) -> Finder<'_> {
        let recorder = self.with.recorder();
        Finder::new(self.with.now(), self.end, recorder.facts(), recorder.event_objects.all())
    }

    /// Why a workload lacks pods at the end. `None` if no pod is known to wait for anything.
    pub(crate) fn why_missing(&self, workload: &Key) -> Option<Explanation> {
        let pods = || self.end.pods(workload).filter(|pod| !pod.status.phase.is_terminal());
        // Only a StatefulSet waits for the end of a pod before it creates the next one.
        let holds = |pod: &&Pod| workload.kind() == Kind::StatefulSet && self.is_on_lost_node(pod);
        let pending: Vec<&Pod> = pods().filter(|pod| pod.node.is_none()).collect();
        if let Some(why) = pods().filter(holds).chain(pending.iter().copied()).find_map(|pod| self.tied_by_volume(pod))
        {
            return Some(why);
        }
        if let Some(pod) = pods().find(holds) {
            let cause = format!("a StatefulSet does not replace {} while its lost Node exists", name(pod));
            return Some(Explanation::new(cause).instead(Remedy::DeleteNode { node: pod.node.clone()? }));
        }
        let finder = self.finder();
        let is_own = |group: &&WaitingPods| group.workload.as_ref().or(group.first.as_ref()) == Some(workload);
        let groups = self.ending.waiting.iter().filter(is_own).map(|it| WaitingPods { since: None, ..it.clone() });
        let groups: Vec<WaitingPods> = groups.collect();
        if !pending.is_empty() && !groups.iter().any(|group| group.is_outdated) {
            return Some(self.why_pending(workload, &pending, &finder.of_pod(&key_of(pending[0]), pending[0])?));
        }
        // A roll-out may lack a pod although all old ones are available.
        let lacks_pod =
            groups.iter().any(|it| it.first.is_none()) || self.object(workload).is_some_and(state::is_rolling);
        let of_workload = lacks_pod.then(|| finder.of_workloads().remove(workload));
        if let Some(Some(obstacle @ Obstacle::Refused { .. })) = &of_workload {
            return Some(self.why_refused(workload, obstacle));
        }
        if let Some(Some(obstacle)) = of_workload.as_ref().filter(|_| groups.is_empty()) {
            return Some(Explanation::new(obstacle.to_string()).due_to(obstacle, workload));
        }
        if let Some(why) = self.why_rejected(workload).filter(|_| !matches!(of_workload, Some(Some(_)))) {
            return Some(why);
        }
        let of_pods = groups.iter().filter_map(|group| {
            let key = group.first.as_ref()?;
            let obstacle = finder.of_pod(key, state::get(self.end, key)?.as_pod()?)?;
            Some(if group.is_outdated { obstacle.outdated(key) } else { obstacle })
        });
        let obstacles = of_workload.flatten().into_iter().chain(of_pods);
        let obstacle = obstacles.min_by_key(|it| (it.remedy(workload).is_none(), it.may_pass()))?;
        let why = Explanation::new(waiting::words(groups.iter(), self.with.measured.begin)).due_to(&obstacle, workload);
        Some(match obstacle {
            Obstacle::VolumeInUse { holder: Some(holder), .. } => self.without_overlap(workload, &holder, why),
            _ => why,
        })
    }

    /// `None` unless kubelets have refused several new pods of a workload, and none of its new pods
    /// has run.
    fn why_rejected(&self, workload: &Key) -> Option<Explanation> {
        let new: Vec<&Pod> = self.end.pods(workload).filter(|pod| self.with.old(&key_of(pod)).is_none()).collect();
        let rejected: Vec<_> = new.iter().filter(|pod| pod.status.phase == Phase::Failed).collect();
        let status = &rejected.get(1).filter(|_| new.iter().all(|pod| pod.status.pod_ip.is_none()))?.status;
        let cause =
            format!("kubelets have refused {} ({}): {}", count(rejected.len(), "pod"), status.reason, status.message);
        Some(Explanation { is_lasting: true, ..Explanation::new(cause) })
    }

    /// Whether a workload's roll-out has passed its deadline.
    pub(crate) fn has_given_up(&self, workload: &Key) -> bool {
        state::get(self.end, workload).and_then(Object::rollout).is_some_and(|it| it.state == RolloutState::Failed)
    }

    /// Adds the remedy for a new pod whose volume the pod that it replaces still uses.
    fn without_overlap(&self, workload: &Key, holder: &Key, why: Explanation) -> Explanation {
        let is_own = workload.kind() == Kind::Deployment && self.end.workload_of_pod(holder) == Some(workload);
        let helps = is_own && self.end.tally(workload).wanted == 1;
        if helps { why.instead(Remedy::Recreate { workload: workload.clone() }) } else { why }
    }

    /// `None` unless the pod is deleted, and something keeps it from ending.
    pub(crate) fn why_terminating(&self, pod: &Pod) -> Option<Explanation> {
        let key = pod.meta.is_deleting().then(|| key_of(pod))?;
        let obstacle = self.finder().of_pod(&key, pod).filter(|it| *it != Obstacle::Ending)?;
        Some(Explanation::new(format!("{} stays Terminating: {}", name(pod), obstacle.brief())).due_to(&obstacle, &key))
    }

    pub(crate) fn is_on_lost_node(&self, pod: &Pod) -> bool {
        pod.node.as_ref().is_some_and(|node| self.with.lost_nodes.contains(node))
    }

    /// `None` unless the pod has a volume that no usable node can reach, and no new one either.
    fn tied_by_volume(&self, pod: &Pod) -> Option<Explanation> {
        let key = key_of(pod);
        let place = pod.claims().find_map(|used| {
            let claim = state::get(self.end, &pod.claim_key(&used.name))?.as_persistent_volume_claim()?;
            let volume = Key::new(Kind::PersistentVolume, "", &claim.spec.volume_name);
            let volume = state::get(self.end, &volume)?.as_persistent_volume()?;
            let nodes = state::all(self.end, Kind::Node).filter_map(|(_, object)| object.as_node());
            let mut usable = nodes.filter(|node| node.is_ready() && !node.spec.unschedulable);
            let terms = &volume.spec.node_affinity.as_ref()?.required.as_ref()?.node_selector_terms;
            let places = terms.iter().flat_map(|term| &term.match_expressions).flat_map(|it| &it.values);
            (!usable.any(|node| volume.is_reachable_from(&node.meta.labels)))
                .then(|| listed(places.map(ToString::to_string)))
        })?;
        let cause = format!("{} does not come back: its volume is in {place}, where no node can take it", name(pod));
        Some(self.unless_pool_grows(self.end.workload_of_pod(&key).unwrap_or(&key), Explanation::new(cause)))
    }

    /// `obstacle` is that of the first pod.
    fn why_pending(&self, workload: &Key, pending: &[&Pod], obstacle: &Obstacle) -> Explanation {
        let (pod, stay) = (pending[0], if pending.len() == 1 { "stays" } else { "stay" });
        let subject = format!("{} of {} {stay} Pending", count(pending.len(), "pod"), path_name(workload));
        let mut why = Explanation::new(format!("{subject}: {obstacle}")).due_to(obstacle, workload);
        let lacks_volumes = ["PersistentVolumeClaim", "StorageClass"].iter().any(|kind| self.experiment.lacks(kind));
        let is_about_claim = |reason: &Unfit| matches!(reason, Unfit::UnboundClaim | Unfit::NoClaim(_));
        let reasons = match obstacle {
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
        if let Some(term) =
            apart.filter(|_| reasons.any(|it| matches!(it, Unfit::AntiAffinity | Unfit::AntiAffinityOfOthers)))
        {
            let detail = Some(format!("its anti-affinity allows one pod per {}", term.topology_key));
            why.cause = format!("{subject}: {}", Obstacle::Unschedulable { why: reasons.clone(), detail });
        }
        let why = self.unless_pool_grows(workload, why);
        if reasons.any(Unfit::is_due_to_pods) { self.without_surge(workload, why) } else { why }
    }

    fn unless_pool_grows(&self, workload: &Key, mut why: Explanation) -> Explanation {
        let knowledge = &self.experiment.knowledge;
        if is_autoscaled(&self.experiment.plan) {
            return self.without_new_node(workload, why);
        }
        if !self.helped_by_growth().contains(workload) {
            return why;
        }
        if knowledge.node_autoscaler.is_some() || knowledge.managed_by.is_some() {
            why.cause.push_str(", unless this node pool grows");
        }
        match &knowledge.node_autoscaler {
            Some(autoscaler) => why.unsure(&format!("the limits of {autoscaler} are not known")),
            None => why.instead(Remedy::AddNodes),
        }
    }

    /// Adds the remedy for a roll-out that has no room for an additional pod like the old ones.
    fn without_surge(&self, workload: &Key, why: Explanation) -> Explanation {
        let Some((old, new)) = self.with.old(workload).zip(state::get(self.end, workload)) else { return why };
        let needs =
            |it: &Object| it.pod_spec().map(|it| (it.requests(), it.affinity.clone(), it.node_selector.clone()));
        let tally = self.end.tally(workload);
        let is_full = tally.ready >= tally.wanted && gauges::max_unavailable(new, tally.wanted) == 0;
        if is_full && needs(old) == needs(new) {
            why.instead(Remedy::MaxUnavailable { workload: workload.clone(), n: 1 })
        } else {
            why
        }
    }

    fn why_refused(&self, workload: &Key, obstacle: &Obstacle) -> Explanation {
        let (namespace, refused) = (workload.namespace(), format!("new pods of {} are refused", path_name(workload)));
        let why = |cause: String| Explanation::new(format!("{refused}{cause}")).due_to(obstacle, workload);
        let plain = why(format!(": {}", obstacle.brief()));
        let Obstacle::Refused { by, message } = obstacle else { return plain };
        match by {
            Refuser::Quota { name, requested, used, limited } => {
                let cause =
                    format!(": the quota {namespace}/{name} allows {limited} (requested: {requested}, used: {used})");
                self.without_surge(workload, why(cause))
            }
            Refuser::LimitRange => {
                let ranges = state::all(self.end, Kind::LimitRange).filter(|(key, _)| key.namespace() == namespace);
                why(format!(" by the LimitRange {}: {message}", listed(ranges.map(|(key, _)| path_name(key)))))
            }
            Refuser::PriorityClass(_) if self.experiment.lacks("PriorityClass") => {
                plain.unsure("the dump has no PriorityClasses")
            }
            Refuser::Plugin(_) | Refuser::PriorityClass(_) | Refuser::Other => plain,
        }
    }

    /// How the changes took pods from a workload. `None` if they took none.
    pub(crate) fn why_fewer(&self, workload: &Key) -> Option<Explanation> {
        let touched = self.with.touched.get(workload).filter(|touched| !touched.ended.is_empty())?;
        let (name, by) = (path_name(workload), &touched.by);
        if let Some(pod) = &touched.preempted_for {
            return Some(Explanation::new(format!(
                "the scheduler preempts {name} to make room for {}",
                path_name(pod)
            )));
        }
        if let Some(why) = self.why_moved(workload) {
            return Some(why);
        }
        if workload.kind() == Kind::Pod {
            return Some(Explanation::new(format!("\"{by}\" ends {name}, and no controller creates it again")));
        }
        let Some(new) = state::get(self.end, workload) else {
            return Some(Explanation::new(format!("{workload} is deleted, and its pods with it")));
        };
        let old = self.with.old(workload).unwrap_or(new);
        if old.pods() > 1 && self.loses_replicas_field(workload) {
            let cause = format!(
                "the manifest of {name} that was applied before had `replicas` and the new one has not, so apply resets it to 1"
            );
            return Some(
                Explanation::new(cause).instead("first remove the field with kubectl apply edit-last-applied"),
            );
        }
        let recreates = new.as_deployment().is_some_and(|it| it.spec.strategy.kind == StrategyKind::Recreate);
        let is_updated = !state::same_template(old, new);
        Some(if new.pods() < old.pods() && workload.kind().is_scalable() {
            Explanation::new(format!("{name} is scaled from {} to {}", old.pods(), new.pods()))
        } else if is_updated && recreates {
            Explanation::new(format!("the strategy Recreate ends all pods of {name} before it starts new ones"))
                .instead(Remedy::RollingUpdate { workload: workload.clone() })
        } else if old.pods() == 1 {
            let why = Explanation::new(format!("\"{by}\" ends the only pod of {name} before another one is ready"));
            if is_updated && workload.kind() == Kind::Deployment && gauges::max_unavailable(new, 1) > 0 {
                why.instead(Remedy::SurgeFirst { workload: workload.clone() })
            } else {
                why.instead(Remedy::TwoReplicas { workload: workload.clone() })
            }
        } else if is_updated {
            let most = count(gauges::max_unavailable(new, new.pods()) as usize, "pod");
            Explanation::new(format!("the roll-out of {name} takes up to {most} at a time, and asks no budget"))
        } else {
            let why = Explanation::new(format!("\"{by}\" ends {} of {name}", count(touched.ended.len(), "pod")));
            if touched.is_evicted && !self.has_budget(new) {
                why.instead(Remedy::AddBudget { workload: workload.clone() })
            } else {
                why
            }
        })
    }

    /// `None` unless a workload has the fewest pods after an autoscaler has evicted one.
    fn why_moved(&self, workload: &Key) -> Option<Explanation> {
        let moves = self.with.watch.moves.get(workload).filter(|_| !self.with.excused.contains(workload))?;
        // The gauge may fall before the autoscaler has the answer to its eviction.
        let lowest =
            self.with.measured.gauges.get(workload).map(|it| it.lowest_since(Time::ZERO).0 + Duration::from_secs(1));
        let last = moves.iter().rfind(|it| lowest.is_none_or(|lowest| it.at <= lowest))?;
        let (object, name, workload) = (self.object(workload)?, path_name(workload), workload.clone());
        let evicts =
            |pods: String| Explanation::new(format!("the autoscaler evicts {pods} from {}: {}", last.node, last.why));
        Some(if !last.is_eviction {
            Explanation::new(format!("the autoscaler turns {} off with a pod of {name} on it: {}", last.node, last.why))
                .instead("don't let it tolerate the autoscaler's taint")
        } else if workload.kind() == Kind::Pod {
            evicts(format!("{name}, which has no controller,"))
        } else if object.pods() == 1 {
            evicts(format!("the only pod of {name}")).instead(Remedy::TwoReplicas { workload })
        } else if self.has_budget(object) {
            evicts(format!("pods of {name}"))
        } else {
            evicts(format!("pods of {name}")).instead(Remedy::AddBudget { workload })
        })
    }

    pub(crate) fn has_budget(&self, workload: &Object) -> bool {
        self.coverage.has(Kind::PodDisruptionBudget, workload)
    }

    /// Whether a manifest without `replicas` was applied, and the workload then wanted one pod.
    fn loses_replicas_field(&self, workload: &Key) -> bool {
        let lacks_field = |object: &Object| object.key() == *workload && object.to_json()["spec"]["replicas"].is_null();
        let applies = |action: &Action| matches!(action, Action::Apply(all) if all.iter().any(|it| lacks_field(it)));
        let subject = Subject::Object(workload.clone());
        let mut facts = self.with.recorder().facts().iter().filter(|entry| entry.at >= self.with.measured.begin);
        workload.kind().is_scalable()
            && self.with.actions().any(applies)
            && facts.any(|it| matches!(it.fact.what, What::Replicas { wanted: 1, .. }) && it.fact.subject == subject)
    }
}

fn key_of(pod: &Pod) -> Key {
    Key::pod(&pod.meta.namespace, &pod.meta.name)
}

fn name(pod: &Pod) -> String {
    format!("{}/{}", pod.meta.namespace, pod.meta.name)
}
