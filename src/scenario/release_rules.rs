//! Finds the parts of a cluster that a rule of a Kubernetes release concerns.
//!
//! A run names the rules that concern it and are not simulated. The rehearsal of an upgrade names
//! all that the new release brings.

use clustersim_base::{ReleaseRule, SortedMap};
use clustersim_objects::intake::paths::each;
use clustersim_objects::intake::{Intake, gates};
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, Object};
use serde_json::Value;

/// What a rule concerns.
#[derive(Clone, Copy)]
pub enum Reach {
    /// The objects for which this holds.
    Objects(fn(&Subject) -> bool),
    /// Any cluster, while its API servers or etcd are in trouble.
    TroubledControlPlane,
    /// Only the texts, fields and requests that other programs read or send, or times of seconds.
    Clients,
}

/// An object with its document.
pub struct Subject<'o> {
    object: &'o Object,
    document: Value,
    /// All objects of the cluster that rules read.
    cluster: &'o [&'o Object],
}

const CONTAINERS: &str = "containers[]|initContainers[]";
const AFFINITY: &str = "affinity.podAffinity|podAntiAffinity";
const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution[]";
const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution[].podAffinityTerm";

impl Subject<'_> {
    fn is(&self, kind: &str) -> bool {
        !self.object.kind().is_custom() && self.object.kind().name() == kind
    }

    fn any(&self, paths: &str, holds: &dyn Fn(&Value) -> bool) -> bool {
        let mut is_found = false;
        each(&self.document, "", paths, &mut |_, value| is_found |= holds(value));
        is_found
    }

    fn has(&self, kind: &str, paths: &str) -> bool {
        self.is(kind) && self.any(paths, &|_| true)
    }

    /// `paths` begin at the spec of a pod or of a template.
    fn pods_have_such(&self, paths: &str, holds: &dyn Fn(&Value) -> bool) -> bool {
        let spec = self.object.kind().template_path().map_or("spec".to_owned(), |template| format!("{template}.spec"));
        self.object.pod_spec().is_some() && self.any(&format!("{spec}.{paths}"), holds)
    }

    fn pods_have(&self, paths: &str) -> bool {
        self.pods_have_such(paths, &|_| true)
    }

    fn containers_have(&self, paths: &str) -> bool {
        self.pods_have(&format!("{CONTAINERS}.{paths}"))
    }

    /// Whether the release before the rule's own drops one of its fields.
    fn needs_gate(&self, rule: ReleaseRule) -> bool {
        gates::needs_rule(self.object.kind(), rule, &self.document)
    }

    fn has_ambiguous_address(&self) -> bool {
        let release = ReleaseRule::StrictAddresses.since();
        let count =
            |release| Intake::new(self.object.kind(), None, release).accept(self.document.clone()).violations.len();
        !self.object.kind().is_custom() && count(release) > count(release.previous())
    }

    fn selects_by_topology(&self) -> bool {
        let is_of_topology = |key: &str| matches!(key, "topology.kubernetes.io/zone" | "topology.kubernetes.io/region");
        let has_key = |labels: &Value| labels.pairs("").iter().any(|(key, _)| is_of_topology(key));
        let selects = |selector: &Value| {
            has_key(selector)
                || has_key(&selector["matchLabels"])
                || selector.list("matchExpressions").iter().any(|term| is_of_topology(term.text("key")))
        };
        self.any("spec.selector|podSelector", &selects)
            || self.any("spec.ingress[]|egress[].from[]|to[].podSelector", &selects)
            || self.object.pod_labels().is_some_and(|labels| labels.keys().any(|key| is_of_topology(key)))
    }

    /// Whether this PodDisruptionBudget and another one select the same pods.
    fn shares_pods_with_budget(&self) -> bool {
        let selects = |budget: &Object, owner: &Object| {
            let selector = budget.as_pod_disruption_budget().and_then(|budget| budget.spec.selector.as_ref());
            budget.meta().namespace == owner.meta().namespace
                && selector.zip(owner.pod_labels()).is_some_and(|(selector, labels)| selector.matches(labels))
        };
        let mut selected = self.cluster.iter().filter(|owner| selects(self.object, owner));
        selected.any(|owner| self.cluster.iter().filter(|budget| selects(budget, owner)).count() > 1)
    }

    /// Whether a schema of this CustomResourceDefinition has one of the formats.
    fn has_format(&self, formats: &[&str]) -> bool {
        self.any("spec.versions[].schema.openAPIV3Schema", &|schema| has_format(schema, formats))
    }

    fn negates_namespaces(&self) -> bool {
        let is_negative = |operator: &Value| operator == "NotIn" || operator == "DoesNotExist";
        let operators = |terms| format!("{AFFINITY}.{terms}.namespaceSelector.matchExpressions[].operator");
        [REQUIRED, PREFERRED].into_iter().any(|terms| self.pods_have_such(&operators(terms), &is_negative))
    }
}

fn is_empty(selector: &Value) -> bool {
    selector.pairs("").is_empty()
}

fn has_huge_pages(amounts: &Value) -> bool {
    amounts.pairs("").iter().any(|(name, amount)| name.starts_with("hugepages-") && **amount != "0")
}

fn has_format(schema: &Value, formats: &[&str]) -> bool {
    let is_inside = |inner: &Value| has_format(inner, formats);
    formats.contains(&schema.text("format"))
        || schema.pairs("properties").iter().any(|(_, inner)| is_inside(inner))
        || ["items", "additionalProperties"].iter().any(|inner| schema.get(inner).is_some_and(is_inside))
}

pub fn reach(rule: ReleaseRule) -> Reach {
    use ReleaseRule::*;
    Reach::Objects(match rule {
        ConsistentControllerCaches | LiveLeaseCheck => return Reach::TroubledControlPlane,
        TaintlessRejection
        | DynamicResourcesScore
        | TerminatingReplicas
        | DiskShortageMessage
        | RelaxedServiceNames
        | ResizeWithinNode
        | InitContainerResize
        | PodStatusResources
        | DeclaredFeatures
        | PlegOnDemandRelist
        | UnreviewedReviews
        | StableMetrics
        | CorruptObjectErrors
        | PreemptionMessage
        | NodeNamePreFilter
        | UnusedClaimCondition
        | SandboxReason
        | ImpersonationStatus
        | RetryAtEndOfBackoff
        | NominationBeforeBinding => return Reach::Clients,
        PodTopologyLabels => |it| it.selects_by_topology(),
        WebSocketNeedsCreate => |it| {
            let allows = |rule: &Value, verb: &str| rule.list("verbs").iter().any(|own| own == verb || own == "*");
            let is_stream =
                |resource: &Value| matches!(resource.text(""), "pods/exec" | "pods/attach" | "pods/portforward");
            it.any("rules[]", &|rule| {
                rule.list("resources").iter().any(is_stream) && allows(rule, "get") && !allows(rule, "create")
            })
        },
        UserNamespaceSecurity => |it| it.pods_have_such("hostUsers", &|value| *value == false),
        CsiDriverOptions => |it| it.needs_gate(CsiDriverOptions),
        HpaConfigurableTolerance => |it| it.needs_gate(HpaConfigurableTolerance),
        StatusSurvivesKubeletRestart => |it| it.containers_have("readinessProbe|startupProbe"),
        EnsureSecretPulledImages => {
            |it| it.pods_have("imagePullSecrets[]") || it.has("ServiceAccount", "imagePullSecrets[]")
        }
        ClaimInTwoVolumes => |it| {
            let claims = Vec::from_iter(
                it.object
                    .pod_spec()
                    .into_iter()
                    .flat_map(|spec| &spec.volumes)
                    .filter_map(|it| it.persistent_volume_claim.as_ref().map(|claim| &claim.claim_name)),
            );
            (1..claims.len()).any(|number| claims[..number].contains(&claims[number]))
        },
        ImageVolume | ImageVolumeLocality | ImageVolumeThreshold => |it| it.pods_have("volumes[].image"),
        EnvFiles => |it| it.needs_gate(EnvFiles),
        HostnameOverride => |it| it.needs_gate(HostnameOverride),
        ContainerRestartRules => |it| it.needs_gate(ContainerRestartRules),
        StrictAddresses => |it| it.has_ambiguous_address(),
        MutableSuspendedJobs => |it| it.is("Job") && it.document.flag("spec.suspend"),
        PodLevelResize | PodLevelLimits => |it| it.pods_have("resources.requests|limits"),
        NumberFormatRanges => |it| it.has_format(&["int32", "float"]),
        NameFormats => |it| it.has_format(&["k8s-short-name", "k8s-long-name"]),
        MutatingAdmissionPolicy => |it| it.is("MutatingAdmissionPolicy"),
        DeviceFeatures => |it| it.needs_gate(DeviceFeatures),
        BalanceByImprovement => |it| it.containers_have("resources.requests|limits.cpu|memory"),
        AffinityQueueingHints | AnyAntiAffinityHint => |it| it.pods_have(&format!("{AFFINITY}.{REQUIRED}")),
        TimelyAvailability => |it| it.is("StatefulSet") && it.document.int("spec.minReadySeconds") > 0,
        HooksEndWithPod => |it| it.containers_have("lifecycle.postStart"),
        RestartAllContainers => |it| {
            let actions = format!("{CONTAINERS}.restartPolicyRules[].action");
            it.pods_have_such(&actions, &|action| action == clustersim_objects::pod::RESTART_ALL)
        },
        ImageVolumeReference => |it| it.pods_have_such("volumes[].image", &|image| !image.has("reference")),
        EmptyPodResources => |it| it.pods_have_such("resources", &is_empty),
        VolumeLimitScaling => |it| it.is("CSIDriver") && it.document.flag("spec.preventPodSchedulingIfMissing"),
        NegativeNamespaceSelector => |it| it.negates_namespaces(),
        StorageCapacityScoring => |it| it.is("CSIDriver") && it.document.flag("spec.storageCapacity"),
        FirstViolatedBudget => |it| it.is("PodDisruptionBudget") && it.shares_pods_with_budget(),
        GatedNomination => |it| it.pods_have("schedulingGates[]"),
        MaxUnavailableStatefulSet => |it| {
            it.is("StatefulSet") && it.document.at("spec.podManagementPolicy") == "Parallel"
                || it.needs_gate(MaxUnavailableStatefulSet)
        },
        OnDeleteCompletes => |it| it.is("StatefulSet") && it.document.at("spec.updateStrategy.type") == "OnDelete",
        HpaGeneration => |it| it.is("HorizontalPodAutoscaler"),
        ScaleToZero => |it| it.is("HorizontalPodAutoscaler") && it.document.at("spec.minReplicas") == 0,
        MoreSafeSysctls => |it| {
            let is_new =
                |name: &Value| name == "net.ipv4.tcp_slow_start_after_idle" || name == "net.ipv4.tcp_notsent_lowat";
            it.pods_have_such("securityContext.sysctls[].name", &is_new)
        },
        HugePageEviction => |it| it.pods_have_such(&format!("{CONTAINERS}.resources.limits"), &has_huge_pages),
        SidecarStorageLimit => |it| {
            let is_limited_sidecar =
                |init: &Value| init["restartPolicy"] == "Always" && init.has("resources.limits.ephemeral-storage");
            it.pods_have_such("initContainers[]", &is_limited_sidecar)
        },
        PodCertificates => |it| it.needs_gate(PodCertificates),
        LimitRangeOfResize => |it| it.is("LimitRange"),
        EmptySpreadSelector => |it| it.pods_have_such("topologySpreadConstraints[].labelSelector", &is_empty),
        EmptyBudgetSelector => |it| it.is("PodDisruptionBudget") && it.any("spec.selector", &is_empty),
        DetachFromDeletedNode => {
            |it| it.is("PersistentVolumeClaim") || it.has("StatefulSet", "spec.volumeClaimTemplates[]")
        }
        ShrinkDespiteQuota => |it| it.is("StatefulSet") && it.document.at("spec.podManagementPolicy") == "Parallel",
        EvictedPodFails => |it| it.pods_have_such("restartPolicy", &|policy| policy != "Always"),
    })
}

/// The objects that each of these rules concerns. A rule without any is left out. An object with a
/// controller is left out too, since its owner stands for it.
pub fn concerned<'o>(
    rules: &[ReleaseRule],
    objects: impl Iterator<Item = &'o Object>,
) -> SortedMap<ReleaseRule, Vec<Key>> {
    let mut found: SortedMap<ReleaseRule, Vec<Key>> = SortedMap::new();
    let mut last: Option<(&Object, Vec<ReleaseRule>)> = None;
    let cluster = Vec::from_iter(objects.filter(|object| is_read(object)));
    for &object in &cluster {
        let own = match last.take() {
            Some((other, own)) if is_copy(object, other) => own,
            Some(_) | None => rules_for(rules, object, &cluster),
        };
        for rule in &own {
            let keys = found.entry(*rule).or_default();
            if keys.last() != Some(&object.key()) {
                keys.push(object.key());
            }
        }
        last = Some((object, own));
    }
    found
}

fn rules_for(rules: &[ReleaseRule], object: &Object, cluster: &[&Object]) -> Vec<ReleaseRule> {
    let subject = Subject { object, document: object.to_json(), cluster };
    let applies = |rule: &ReleaseRule| matches!(reach(*rule), Reach::Objects(concerns) if concerns(&subject));
    rules.iter().copied().filter(applies).collect()
}

/// The rules read only the pod spec and the label keys of a Deployment, and of a pod also its
/// status. A scenario can have thousands of copies, and converting each to JSON would slow its
/// set-up.
fn is_copy(object: &Object, other: &Object) -> bool {
    let labels = object.pod_labels().zip(other.pod_labels());
    let are_like_pods = object.as_pod().zip(other.as_pod()).is_some_and(|(one, other)| one.status == other.status);
    (are_like_pods || [object.kind(), other.kind()] == [Kind::Deployment; 2])
        && object.pod_spec() == other.pod_spec()
        && labels.is_some_and(|(own, others)| own.keys().eq(others.keys()))
}

fn is_read(object: &Object) -> bool {
    let kind = object.kind();
    let is_made_by_workload =
        matches!(kind, Kind::Pod | Kind::ReplicaSet | Kind::Job) && object.meta().controller().is_some();
    !is_made_by_workload && !kind.is_custom() && !matches!(kind, Kind::Node | Kind::Lease | Kind::ControllerRevision)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn rules_of(document: Value) -> Vec<ReleaseRule> {
        let object = Object::from_json(document).unwrap();
        concerned(ReleaseRule::ALL, [&object].into_iter()).into_keys().collect()
    }

    fn pod(mut spec: Value) -> Value {
        spec["containers"] = json!([{ "name": "a", "image": "a:1" }]);
        json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "a", "namespace": "default" }, "spec": spec })
    }

    #[test]
    fn the_order_of_budgets_matters_only_if_two_select_a_pod() {
        let budget = |name: &str, app: &str| {
            let spec = json!({ "selector": { "matchLabels": { "app": app } } });
            let metadata = json!({ "name": name, "namespace": "default" });
            json!({ "apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": metadata, "spec": spec })
        };
        let mut web = pod(json!({}));
        web["metadata"]["labels"] = json!({ "app": "web" });
        for (other, expected) in [("db", 0), ("web", 2)] {
            let all = [web.clone(), budget("a", "web"), budget("b", other)].map(|it| Object::from_json(it).unwrap());
            let found = concerned(&[ReleaseRule::FirstViolatedBudget], all.iter());
            assert_eq!(found.values().flatten().count(), expected, "{other}");
        }
    }

    #[test]
    fn a_rule_concerns_only_the_objects_that_use_its_subject() {
        let selector = json!({ "matchExpressions": [{ "key": "team", "operator": "DoesNotExist" }] });
        let term = json!({ "weight": 1, "podAffinityTerm": { "topologyKey": "zone", "namespaceSelector": selector } });
        let affinity = json!({ "podAntiAffinity": { "preferredDuringSchedulingIgnoredDuringExecution": [term] } });
        for (spec, expected) in [
            (json!({}), vec![]),
            (json!({ "hostAliases": [{ "ip": "10.0.0.1" }] }), vec![]),
            (json!({ "hostAliases": [{ "ip": "010.0.0.1" }] }), vec![ReleaseRule::StrictAddresses]),
            (json!({ "hostnameOverride": "b" }), vec![ReleaseRule::HostnameOverride]),
            (json!({ "affinity": affinity }), vec![ReleaseRule::NegativeNamespaceSelector]),
        ] {
            assert_eq!(rules_of(pod(spec.clone())), expected, "{spec}");
        }
    }
}
