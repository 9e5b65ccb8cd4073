//! Why a workload lacks pods, at the end or for a while, and what to do instead.

use clustersim_base::words::count;
use clustersim_controllers::job::FINALIZER;
use clustersim_objects::kinds::deployment::StrategyKind;
use clustersim_objects::{Key, Kind, Object, Pod};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_report::model::path_name;
use clustersim_report::story::why_unschedulable;
use clustersim_report::text::listed;
use clustersim_report::waiting;
use clustersim_simulator::engine::ending;
use clustersim_simulator::engine::plan::Action;
use clustersim_simulator::engine::record::WaitingPods;
use clustersim_simulator::engine::remedy::Remedy;

use super::{Comparison, gauges, state};

/// The cause of a finding.
#[derive(Clone, Debug, Default)]
pub struct Explanation {
    pub cause: String,
    pub instead: Option<Remedy>,
    /// Whether the real cluster may not have this cause.
    pub is_unsure: bool,
}

impl Explanation {
    pub fn new(cause: impl Into<String>) -> Explanation {
        Explanation { cause: cause.into(), ..Explanation::default() }
    }

    pub fn instead(self, remedy: impl Into<Remedy>) -> Explanation {
        Explanation { instead: Some(remedy.into()), ..self }
    }

    pub fn unsure(self, why: &str) -> Explanation {
        Explanation { cause: format!("{}; {why}", self.cause), is_unsure: true, instead: None }
    }
}

impl Comparison<'_> {
    /// An object at the end, or before the change if it is gone.
    pub(super) fn object(&self, key: &Key) -> Option<&Object> {
        state::get(self.end, key).or_else(|| self.with.old(key))
    }

    /// The workloads, and pods without one, that a Service or a budget selects or has selected.
    pub(super) fn behind(&self, key: &Key) -> Vec<&Key> {
        self.coverage.behind(state::get(self.end, key).into_iter().chain(self.with.old(key)))
    }

    /// Why a workload lacks pods at the end. `None` if no pod is known to wait for anything.
    pub(super) fn why_missing(&self, workload: &Key) -> Option<Explanation> {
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
        if !pending.is_empty() {
            return Some(self.why_pending(workload, &pending));
        }
        if let Some(message) = ending::refusals(self.end, self.with.recorder().event_objects.all()).get(workload) {
            return Some(self.why_refused(workload, message));
        }
        let is_own = |group: &&WaitingPods| group.workload.as_ref().or(group.first.as_ref()) == Some(workload);
        let groups = self.ending.waiting.iter().filter(is_own).map(|it| WaitingPods { since: None, ..it.clone() });
        let words = waiting::words(groups.collect::<Vec<_>>().iter(), self.with.measured.begin);
        (!words.is_empty()).then(|| Explanation::new(words))
    }

    /// `None` unless the pod is deleted, and something keeps it from ending.
    pub(super) fn why_terminating(&self, pod: &Pod) -> Option<Explanation> {
        let node = pod.node.as_ref().filter(|_| pod.meta.is_deleting())?;
        let stays = format!("{} stays Terminating", name(pod));
        if state::node(self.end, node).is_some_and(|node| !node.is_ready()) {
            let why = Explanation::new(format!("{stays}: {node} is not Ready, so nothing confirms its end"));
            return Some(why.instead(Remedy::DeleteNode { node: node.clone() }));
        }
        let finalizer = pod.meta.finalizers.iter().find(|finalizer| finalizer.as_str() != FINALIZER)?;
        Some(Explanation::new(format!("{stays}: it has the finalizer {finalizer}")))
    }

    pub(super) fn is_on_lost_node(&self, pod: &Pod) -> bool {
        pod.node.as_ref().is_some_and(|node| self.with.lost_nodes.contains(node))
    }

    /// `None` unless the pod has a volume that no usable node can reach, and no new one either.
    fn tied_by_volume(&self, pod: &Pod) -> Option<Explanation> {
        let key = Key::pod(&pod.meta.namespace, &pod.meta.name);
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

    fn why_pending(&self, workload: &Key, pending: &[&Pod]) -> Explanation {
        let (pod, stay) = (pending[0], if pending.len() == 1 { "stays" } else { "stay" });
        let subject = format!("{} of {} {stay} Pending", count(pending.len(), "pod"), path_name(workload));
        let Some(message) = pod.waiting_reasons().nth(1) else {
            return match pod.spec.scheduler_name.as_str() {
                "" | "default-scheduler" => Explanation::new(format!("{subject}: the scheduler has not handled it")),
                other => Explanation::new(subject).unsure(&format!("the scheduler {other} is not modelled")),
            };
        };
        let mut why = Explanation::new(format!("{subject}: {}", why_unschedulable(message)));
        let apart = pod.spec.affinity.as_ref().and_then(|it| it.pod_anti_affinity.as_ref()?.required.first());
        if let Some(term) = apart.filter(|_| message.contains("anti-affinity")) {
            why.cause =
                why.cause.replacen("anti-affinity", &format!("anti-affinity (one pod per {})", term.topology_key), 1);
        }
        let lacks_volumes = ["PersistentVolumeClaim", "StorageClass"].iter().any(|kind| self.experiment.lacks(kind));
        if lacks_volumes && message.to_lowercase().contains("persistentvolumeclaim") {
            return why.unsure("the dump lacks claims or StorageClasses");
        }
        if !pod.spec.scheduling_gates.is_empty() {
            return why.unsure("the controller that removes the gates is not modelled");
        }
        let why = self.unless_pool_grows(workload, why);
        self.without_surge(workload, why)
    }

    fn unless_pool_grows(&self, workload: &Key, mut why: Explanation) -> Explanation {
        let knowledge = &self.experiment.knowledge;
        if !self.helped_by_growth().contains(workload) {
            return why;
        }
        if knowledge.node_autoscaler.is_some() || knowledge.managed_by.is_some() {
            why.cause.push_str(", unless this node pool grows");
        }
        match &knowledge.node_autoscaler {
            Some(autoscaler) => why.unsure(&format!("{autoscaler} is not modelled")),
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

    /// `message` is the API server's reason for refusing a pod.
    fn why_refused(&self, workload: &Key, message: &str) -> Explanation {
        let (namespace, refused) = (workload.namespace(), format!("new pods of {} are refused", path_name(workload)));
        // exceeded quota: compute, requested: cpu=400m, used: cpu=8, limited: cpu=8
        let quota = message.strip_prefix("exceeded quota: ").and_then(|rest| rest.split_once(", "));
        if let Some((quota, (needs, limit))) = quota.and_then(|(it, rest)| Some((it, rest.split_once(", limited: ")?)))
        {
            let why = Explanation::new(format!("{refused}: the quota {namespace}/{quota} allows {limit} ({needs})"));
            let quota = Key::new(Kind::ResourceQuota, namespace, quota);
            return self.without_surge(workload, why.instead(Remedy::RaiseQuota { quota }));
        }
        if message.contains(" per Container") || message.contains(" per Pod") {
            let ranges = state::all(self.end, Kind::LimitRange).filter(|(key, _)| key.namespace() == namespace);
            let ranges = listed(ranges.map(|(key, _)| path_name(key)));
            return Explanation::new(format!("{refused} by the LimitRange {ranges}: {message}"))
                .instead("keep the resources within the LimitRange, or change it first");
        }
        let why = Explanation::new(format!("{refused}: {message}"));
        let is_unknown = message.contains("PriorityClass") && self.experiment.lacks("PriorityClass");
        if is_unknown { why.unsure("the dump has no PriorityClasses") } else { why }
    }

    /// How the changes took pods from a workload. `None` if they took none.
    pub(super) fn why_fewer(&self, workload: &Key) -> Option<Explanation> {
        let touched = self.with.touched.get(workload).filter(|touched| !touched.ended.is_empty())?;
        let (name, by) = (path_name(workload), &touched.by);
        if let Some(pod) = &touched.preempted_for {
            return Some(Explanation::new(format!(
                "the scheduler preempts {name} to make room for {}",
                path_name(pod)
            )));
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

    pub(super) fn has_budget(&self, workload: &Object) -> bool {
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

fn name(pod: &Pod) -> String {
    format!("{}/{}", pod.meta.namespace, pod.meta.name)
}
