//! Finds what is not known or not modelled, and can change the placement, admission, replicas or
//! readiness of a pod that the changes touch.

use clustersim_analysis::model::path_name;
use clustersim_base::SortedSet;
use clustersim_base::words::span_rounded_up as span;
use clustersim_objects::{Key, Kind, Pod};
use clustersim_scenario::undecided::{Installed, Undecided};
use clustersim_simulator::engine::plan::Action;
use clustersim_simulator::engine::plan::imported::{CustomController, ObjectName};

use super::{Explanation, Finding, GivesWayTo, Risk, Runs, control_plane};
use crate::run::ObservedRun;

/// The unknown of a cluster that is not steady at the end.
pub const STILL_CHANGING: &str = "limit";
const EXPORT: &str = "export every kind (sim import --help has the command)";

/// The objects whose fate depends on something that the simulator lacks.
pub fn unmodelled_objects(run: &ObservedRun) -> Vec<Finding> {
    let mut found = Vec::new();
    for key in SortedSet::from_iter(run.touched.keys().chain(&run.written)) {
        found.extend(of_custom_controller(run, key));
        let other = not_modelled(run, key);
        found.extend(other.map(|finding| finding.giving_way(GivesWayTo::Risk(Risk::CustomController))));
    }
    found
}

pub fn still_changing(Runs { run, alone, .. }: &Runs) -> Option<Finding> {
    let is_moving = !run.is_steady && run.was_steady && run.experiment.own_end.is_none();
    // An autoscaler that is restless without the changes does not make them unsure.
    let is_restless = alone.is_some_and(|alone| alone.settled.is_none()) && !run.is_about_pools();
    let is_moving = is_moving && (!is_restless || run.excused.is_empty());
    if !is_moving || control_plane::stopped(run).is_some() {
        return None;
    }
    let summary = format!("the cluster is still changing after {}", span(run.experiment.question.limit));
    let why = Explanation::new("later harm is not known").instead("give it more time with --until");
    Some(Finding::unknown(Risk::StillChanging, STILL_CHANGING, summary, why))
}

/// A workload or pod that belongs to a custom object.
fn of_custom_controller(run: &ObservedRun, key: &Key) -> Option<Finding> {
    let (object, is_written) = (run.object(key)?, run.written.contains(key));
    let owns = |custom: &&CustomController| {
        let is_own_pod = key.kind() == Kind::Pod && custom.pods.iter().any(|name| name == key.name());
        custom.workloads.iter().any(|it| it.is(key)) || (custom.owner.namespace == key.namespace() && is_own_pod)
    };
    let custom = run.experiment.knowledge.custom_controllers.iter().find(owns)?;
    if !is_written && super::operators::only_restores_pods(run, object) {
        return None;
    }
    let mut ended = run.touched.get(key).into_iter().flat_map(|touched| &touched.ended);
    let own_pod = ended.find(|pod| custom.pods.iter().any(|name| name == pod.name()));
    let cause = match own_pod {
        Some(_) => "only that controller knows whether, when and with which data the pod returns",
        None if is_written => "that controller may undo the change",
        None => "that controller may react when pods end",
    };
    let name = path_name(own_pod.unwrap_or(key));
    let summary = format!("{name} belongs to the {}, whose controller is not modelled", custom.owner);
    Some(Finding::unknown(Risk::CustomController, key, summary, cause))
}

/// Any other gap in what is known about a workload or its new pods.
fn not_modelled(run: &ObservedRun, key: &Key) -> Option<Finding> {
    let (object, knowledge) = (run.object(key)?, &run.experiment.knowledge);
    let (is_written, name) = (run.written.contains(key), path_name(key));
    let is_it = |name: &ObjectName| name.is(key);
    let creates = run.touched.get(key).is_some_and(|it| it.created > 0);
    let has = |field: &str| creates && object.pod_spec().is_some_and(|spec| spec.rest.get(field).is_some());
    let (risk, summary, cause) = if knowledge.assumed.iter().any(is_it)
        && key.kind().is_workload()
        && (is_written || !key.kind().has_pod_per_node())
    {
        (
            Risk::UnseenObject,
            format!("{key} is not in the dump"),
            "its replicas, template and strategy are derived from its pods",
        )
    } else if creates && !run.experiment.lacks("PersistentVolume") && uses_assumed_volume(run, key) {
        (Risk::UnseenObject, format!("a volume of {name} is not in the dump"), "it could tie a pod to a zone or node")
    } else if let Some(platform) = new_platform(run, key).filter(|_| creates && !run.edit().lacks_dump()) {
        (
            Risk::Platform,
            format!("{name} moves to a node with {platform}"),
            "its images may not exist for that platform",
        )
    } else if creates && !is_written && is_resized_by_autoscaler(run, key) {
        (
            Risk::CustomController,
            format!("new pods of {name} get the requests of their template, and the old ones had others"),
            "its VerticalPodAutoscaler is not modelled",
        )
    } else if has("readinessGates") {
        (
            Risk::CustomController,
            format!("new pods of {name} have readiness gates"),
            "the controller that sets them is not modelled",
        )
    } else {
        let rule = Undecided::in_cluster(object, Installed::of(&run.experiment.plan.timings)).filter(|_| creates)?;
        (Risk::CustomController, format!("new pods of {name} {}", rule.predicate()), rule.gap())
    };
    Some(Finding::unknown(risk, key, summary, cause))
}

/// Whether a workload has a VerticalPodAutoscaler, and a pod of it has ended whose requests were
/// not those of its template.
fn is_resized_by_autoscaler(run: &ObservedRun, workload: &Key) -> bool {
    let has_target = run.experiment.knowledge.demands.iter().any(|it| it.samples == 0 && it.workload.is(workload));
    let template = run.old(workload).and_then(|it| it.pod_spec()).filter(|_| has_target);
    template.is_some_and(|template| run.ended_pods(workload).any(|pod| pod.spec.requests() != template.requests()))
}

/// The operating system and architecture of a node on which a workload runs now, if none of its
/// pods ran on such a node before.
fn new_platform(run: &ObservedRun, workload: &Key) -> Option<String> {
    let platform = |pod: &Pod| {
        let node = run.object(&Key::node(pod.node.as_ref()?))?.meta();
        Some((node.label("kubernetes.io/os")?, node.label("kubernetes.io/arch")?))
    };
    let ended = run.ended_pods(workload);
    let is_old = |pod: &&Pod| run.old(&pod.key()).is_some_and(|old| old.meta().uid == pod.meta.uid);
    let known: SortedSet<_> = ended.chain(run.pods(workload).filter(is_old)).filter_map(platform).collect();
    let (system, architecture) =
        run.pods(workload).filter_map(platform).find(|it| !known.is_empty() && !known.contains(it))?;
    Some(format!("{system}/{architecture}"))
}

/// Whether a workload's pods use a claim or a volume that the import has made up.
fn uses_assumed_volume(run: &ObservedRun, workload: &Key) -> bool {
    let is_assumed = |key: &Key| run.experiment.knowledge.assumed.iter().any(|it| it.is(key));
    let claims = run.pods(workload).flat_map(|pod| pod.claims().map(|claim| pod.claim_key(&claim.name)));
    claims
        .filter_map(|key| run.object(&key)?.as_persistent_volume_claim())
        .any(|claim| is_assumed(&Key::new(Kind::PersistentVolume, "", &claim.spec.volume_name)))
}

/// The kinds that the dump lacks and that matter to these changes.
pub fn absent_kinds(run: &ObservedRun) -> Option<Finding> {
    let touched = || run.touched.iter();

    let new_pods = || run.starting().flat_map(|key| run.pods(key));
    let (creates, ends) = (run.starting().next().is_some(), touched().any(|(_, it)| !it.ended.is_empty()));
    let is_resized = |key: &Key| run.old(key).zip(run.get(key)).is_some_and(|(old, new)| old.pods() != new.pods());
    let drains = run.actions().any(|action| matches!(action, Action::Drain(_) | Action::ReplaceNodes(_)));
    let takes_nodes = drains || !run.lost_nodes.is_empty();
    let (evicts, resizes) = (touched().any(|(_, it)| it.is_evicted), run.written.iter().any(is_resized));
    let (claims, waits) = (new_pods().any(|pod| pod.spec.uses_claims()), new_pods().any(|pod| pod.node.is_none()));
    let webhooks = ["ValidatingWebhookConfiguration", "MutatingWebhookConfiguration"];
    // The kinds, their name, whether they matter, and why.
    let kinds: [(&[&str], &str, bool, &str); 9] = [
        (&["PodDisruptionBudget"], "PodDisruptionBudgets", evicts, "a budget could block the drain"),
        (&["Pod"], "pods", creates || takes_nodes, "the nodes may run further pods"),
        (&webhooks, "webhooks", creates, "a webhook could refuse or change the new pods"),
        (&["ResourceQuota"], "quotas", creates, "a quota could refuse the new pods"),
        (&["LimitRange"], "LimitRanges", creates, "a LimitRange could refuse or enlarge the new pods"),
        (&["HorizontalPodAutoscaler"], "autoscalers", resizes, "an autoscaler could undo the new size"),
        (
            &["PersistentVolumeClaim", "PersistentVolume"],
            "volumes",
            claims,
            "a volume could tie a pod to a zone or node",
        ),
        (&["PriorityClass"], "PriorityClasses", waits, "a Pending pod could preempt others"),
        (&["Service"], "Services", ends, "a Service could lose its endpoints"),
    ];
    let absent =
        kinds.iter().filter(|(kinds, _, matters, _)| *matters && kinds.iter().any(|it| run.experiment.lacks(it)));
    let absent: Vec<_> = absent.collect();
    let (names, risks): (Vec<&str>, Vec<&str>) = absent.iter().map(|(_, name, _, risk)| (*name, *risk)).unzip();
    let is_certain = |kind: &&str| run.experiment.knowledge.incomplete_kinds.iter().any(|it| it == kind);
    let (has, instead) = match absent.iter().any(|(kinds, ..)| kinds.iter().any(is_certain)) {
        true => ("lacks", EXPORT.to_owned()),
        false => ("has no", format!("{EXPORT}; if you did, add --complete")),
    };
    let (summary, why) = (format!("the dump {has} {}", names.join(", ")), Explanation::new(risks.join("; ")));
    (!absent.is_empty()).then(|| Finding::unknown(Risk::AbsentKinds, "absent-kinds", summary, why.instead(instead)))
}
