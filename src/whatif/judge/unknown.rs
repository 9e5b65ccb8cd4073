//! Finds what is not known or not modelled, and can change the placement, admission, replicas or
//! readiness of a pod that the changes touch.

use clustersim_base::SortedSet;
use clustersim_objects::{Key, Kind, Pod};
use clustersim_report::model::path_name;
use clustersim_simulator::engine::plan::Action;
use clustersim_simulator::engine::plan::imported::ObjectName;

use super::autoscaled::pools::has_karpenter;
use super::causes::Explanation;
use crate::answer::{Class, Finding};
use crate::run::state;
use crate::{Comparison, span};

const EXPORT: &str = "export every kind (sim import --help has the command)";

impl Comparison<'_> {
    pub(crate) fn unknowns(&self) -> Vec<Finding> {
        let concerned: SortedSet<&Key> = self.with.touched.keys().chain(&self.with.written).collect();
        let mut found = self.doubtful_arrivals();
        found.extend(concerned.into_iter().filter_map(|key| self.not_modelled(key)));
        found.extend(self.replaced_control_plane());
        found.extend(self.missing_references());
        found.extend(self.unknown_fields());
        found.extend(self.changed_services());
        found.extend(self.masked_unknowns());
        found.extend(self.webhooks());
        found.extend(self.absent_kinds());
        let is_moving = !self.with.is_steady && self.with.was_steady && self.experiment.own_end.is_none();
        // An autoscaler that never rests by itself says nothing about changes that have settled.
        let is_restless = self.alone.is_some_and(|alone| alone.settled.is_none()) && !self.is_about_pools();
        let is_moving = is_moving && (!is_restless || self.with.excused.is_empty());
        if is_moving && self.stopped_control_plane().is_none() {
            let summary = format!("the cluster is still changing after {}", span(self.experiment.question.limit));
            let why = Explanation::new("later harm is not known").instead("give it more time with --until");
            found.push(Finding::new(Class::Unknown, "limit", summary, why));
        }
        found
    }

    /// An object whose fate depends on a controller that the simulator lacks.
    fn not_modelled(&self, key: &Key) -> Option<Finding> {
        let (object, knowledge) = (self.object(key)?, &self.experiment.knowledge);
        let (touched, is_written) = (self.with.touched.get(key), self.with.written.contains(key));
        let is_it = |name: &ObjectName| name.is(key);
        let owns = |pods: &[String]| key.kind() == Kind::Pod && pods.iter().any(|name| name == key.name());
        let custom = knowledge
            .custom_controllers
            .iter()
            .find(|it| it.workloads.iter().any(is_it) || (it.owner.namespace == key.namespace() && owns(&it.pods)));
        let own_pod = custom.zip(touched).and_then(|(custom, touched)| {
            touched.ended.iter().find(|pod| custom.pods.iter().any(|name| name == pod.name()))
        });
        let creates = touched.is_some_and(|it| it.created > 0);
        let has = |field: &str| creates && object.pod_spec().is_some_and(|spec| spec.rest.get(field).is_some());
        let is_simulated = key.kind() == Kind::node_pool() && has_karpenter(&self.experiment.plan);
        let (summary, cause) = if key.kind().is_custom() && !is_simulated {
            (
                format!("what the controller of {key} does with the change is not known"),
                "custom controllers are not modelled",
            )
        } else if let Some(custom) = custom {
            let name = path_name(own_pod.unwrap_or(key));
            let cause = match own_pod {
                Some(_) => "only that controller knows whether, when and with which data the pod returns",
                None if is_written => "that controller may undo the change",
                None => "that controller may react when pods end",
            };
            (format!("{name} belongs to the {}, whose controller is not modelled", custom.owner), cause)
        } else if knowledge.assumed.iter().any(is_it)
            && key.kind().is_workload()
            && (is_written || key.kind() != Kind::DaemonSet)
        {
            (format!("{key} is not in the dump"), "its replicas, template and strategy are derived from its pods")
        } else if creates && !self.experiment.lacks("PersistentVolume") && self.uses_assumed_volume(key) {
            (format!("a volume of {} is not in the dump", path_name(key)), "it could tie a pod to a zone or node")
        } else if let Some(platform) = self.new_platform(key).filter(|_| creates) {
            (
                format!("{} moves to a node with {platform}", path_name(key)),
                "its images may not exist for that platform",
            )
        } else if has("readinessGates") {
            (
                format!("new pods of {} have readiness gates", path_name(key)),
                "the controller that sets them is not modelled",
            )
        } else if has("resourceClaims") {
            (format!("new pods of {} claim devices", path_name(key)), "dynamic resource allocation is not modelled")
        } else {
            return None;
        };
        Some(Finding::new(Class::Unknown, key, summary, Explanation::new(cause)))
    }

    /// The operating system and architecture of a node on which a workload runs now, if none of its
    /// pods ran on such a node before.
    fn new_platform(&self, workload: &Key) -> Option<String> {
        let platform = |pod: &Pod| {
            let node = self.object(&Key::node(pod.node.as_ref()?))?.meta();
            Some((node.label("kubernetes.io/os")?, node.label("kubernetes.io/arch")?))
        };
        let ended = self.with.touched.get(workload)?.ended.iter().filter_map(|pod| self.with.old(pod)?.as_pod());
        let is_old = |pod: &&Pod| {
            self.with
                .old(&Key::pod(workload.namespace(), &pod.meta.name))
                .is_some_and(|it| it.meta().uid == pod.meta.uid)
        };
        let known: SortedSet<_> = ended.chain(self.end.pods(workload).filter(is_old)).filter_map(platform).collect();
        let (system, architecture) =
            self.end.pods(workload).filter_map(platform).find(|it| !known.is_empty() && !known.contains(it))?;
        Some(format!("{system}/{architecture}"))
    }

    /// Whether a workload's pods use a claim or a volume that the import has made up.
    fn uses_assumed_volume(&self, workload: &Key) -> bool {
        let is_assumed = |key: &Key| self.experiment.knowledge.assumed.iter().any(|it| it.is(key));
        let claims = self.end.pods(workload).flat_map(|pod| pod.claims().map(|claim| pod.claim_key(&claim.name)));
        claims
            .filter_map(|key| self.object(&key)?.as_persistent_volume_claim())
            .any(|claim| is_assumed(&Key::new(Kind::PersistentVolume, "", &claim.spec.volume_name)))
    }

    /// The kinds that the dump lacks and that matter to these changes.
    fn absent_kinds(&self) -> Option<Finding> {
        let touched = || self.with.touched.iter();
        let starting = || touched().filter(|(_, touched)| touched.created > 0).map(|(key, _)| key);
        let new_pods = || starting().flat_map(|key| self.end.pods(key));
        let (creates, ends) = (starting().next().is_some(), touched().any(|(_, it)| !it.ended.is_empty()));
        let is_resized = |key: &Key| {
            self.with.old(key).zip(state::get(self.end, key)).is_some_and(|(old, new)| old.pods() != new.pods())
        };
        let drains = self.with.actions().any(|action| matches!(action, Action::Drain(_) | Action::ReplaceNodes(_)));
        let takes_nodes = drains || !self.with.lost_nodes.is_empty();
        let kinds: [(&[&str], &str, bool, &str); 9] = [
            (
                &["PodDisruptionBudget"],
                "disruption budgets",
                touched().any(|(_, it)| it.is_evicted),
                "a budget could block the drain",
            ),
            (&["Pod"], "pods", creates || takes_nodes, "the nodes may run further pods"),
            (
                &["ValidatingWebhookConfiguration", "MutatingWebhookConfiguration"],
                "webhooks",
                creates,
                "a webhook could refuse or change the new pods",
            ),
            (&["ResourceQuota"], "quotas", creates, "a quota could refuse the new pods"),
            (&["LimitRange"], "LimitRanges", creates, "a LimitRange could refuse or enlarge the new pods"),
            (
                &["HorizontalPodAutoscaler"],
                "autoscalers",
                self.with.written.iter().any(is_resized),
                "an autoscaler could undo the new size",
            ),
            (
                &["PersistentVolumeClaim", "PersistentVolume"],
                "volumes",
                new_pods().any(|pod| pod.spec.uses_claims()),
                "a volume could tie a pod to a zone or node",
            ),
            (
                &["PriorityClass"],
                "PriorityClasses",
                new_pods().any(|pod| pod.node.is_none()),
                "a Pending pod could preempt others",
            ),
            (&["Service"], "Services", ends, "a Service could lose its endpoints"),
        ];
        let absent =
            kinds.iter().filter(|(kinds, _, matters, _)| *matters && kinds.iter().any(|it| self.experiment.lacks(it)));
        let absent: Vec<_> = absent.collect();
        let (names, risks): (Vec<&str>, Vec<&str>) = absent.iter().map(|(_, name, _, risk)| (*name, *risk)).unzip();
        let is_certain = |kind: &&str| self.experiment.knowledge.incomplete_kinds.iter().any(|it| it == kind);
        let (has, instead) = match absent.iter().any(|(kinds, ..)| kinds.iter().any(is_certain)) {
            true => ("lacks", EXPORT.to_owned()),
            false => ("has no", format!("{EXPORT}; if you did, add --complete")),
        };
        let (summary, why) = (format!("the dump {has} {}", names.join(", ")), Explanation::new(risks.join("; ")));
        (!absent.is_empty()).then(|| Finding::new(Class::Unknown, "absent-kinds", summary, why.instead(instead)))
    }
}
