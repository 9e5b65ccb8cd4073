//! Admission plugins: NamespaceLifecycle, Priority, DefaultTolerationSeconds, DefaultStorageClass
//! (apiserver `pkg/admission/plugin`, k/k `plugin/pkg/admission`). LimitRanger and ResourceQuota
//! have files of their own (`limit_ranger`, `quota`). TaintNodesByCondition and
//! StorageObjectInUseProtection are part of their kinds (`objects::kinds`). `new_pods` has
//! ServiceAccount, RuntimeClass and PodSecurity.
//!
//! All pods of a template share one spec, both before and after admission. For that, [`Specs`]
//! keeps the admitted specs, keyed by the content of the given spec.

use clustersim_base::{KubernetesVersion, Map, Name, stable_hash};
use clustersim_objects::node::taints;
use clustersim_objects::scheduling::{PreemptionPolicy, TolerationOperator};
use clustersim_objects::validation::{Flaw, Violation};
use clustersim_objects::volume::annotations::OLD_CLASS;
use clustersim_objects::{
    Key, Kind, Object, PersistentVolumeClaim, PodSpec, PriorityClass, Shared, StorageClass, TaintEffect, Toleration,
};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::Reason;

use super::Config;
use super::rest::errors;

/// Namespaces that every cluster has (k/k `pkg/controlplane/controller/systemnamespaces`).
pub const INITIAL_NAMESPACES: [&str; 4] = ["default", "kube-system", "kube-public", "kube-node-lease"];
/// Namespaces that can't be deleted (upstream `plugin/namespace/lifecycle`, immortal namespaces).
const IMMORTAL_NAMESPACES: [&str; 3] = ["default", "kube-system", "kube-public"];
/// The most pods that Kubernetes supports (Kubernetes documentation, "Considerations for large
/// clusters").
const SERVED_PODS_MAX: usize = 150_000;
/// Maximum number of admitted specs in the memo. When it is full, it is cleared. A cluster has far
/// fewer templates.
pub(super) const MEMO_LIMIT: usize = 4096;

/// A spec after admission, with its violations.
#[derive(Clone)]
pub struct Admitted {
    pub spec: Shared<PodSpec>,
    pub violations: Vec<Violation>,
}

/// DefaultStorageClass: a claim without a class gets the newest default class, if there is one.
pub fn give_class<'a>(claim: &mut PersistentVolumeClaim, classes: impl Iterator<Item = &'a StorageClass>) {
    if claim.spec.storage_class_name.is_none() && claim.meta.annotation(OLD_CLASS).is_none() {
        claim.spec.storage_class_name = StorageClass::default_of(classes).map(|class| class.meta.name.clone());
    }
}

/// Admits pod specs. Keeps the results, so that equal specs are checked and stored only once.
#[derive(Clone, Default)]
pub struct Specs {
    pub release: KubernetesVersion,
    /// The key is the hash of the given spec and of everything else that the result depends on.
    memo: Map<u64, (Shared<PodSpec>, Admitted)>,
}

/// The priority of a pod, from its class.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Priority {
    pub class: Name,
    pub value: i64,
    pub preemption: PreemptionPolicy,
}

impl Specs {
    pub fn new(release: KubernetesVersion) -> Specs {
        Specs { release, memo: Map::default() }
    }

    /// Admits the pod spec of a new object, if it has one. Returns the violations of the spec.
    pub fn admit(&mut self, config: &Config, object: &mut Object, priority: Option<&Priority>) -> Vec<Violation> {
        if let Object::Pod(pod) = object {
            let none = Priority { class: Name::default(), value: 0, preemption: PreemptionPolicy::default() };
            let admitted = self.admit_pod(config, &pod.spec, priority.unwrap_or(&none));
            pod.spec = admitted.spec;
            let labels = pod.spec.affinity_labels(&pod.meta.labels);
            if !labels.is_empty() {
                let merge = |spec: &mut PodSpec| {
                    spec.merge_label_keys(&labels);
                    Vec::new()
                };
                pod.spec = self.remember(stable_hash(&(&pod.spec, &labels)), &pod.spec, merge).spec;
            }
            return admitted.violations;
        }
        self.admit_template(object)
    }

    /// Admits a pod's spec: sets defaults, priority and tolerations.
    pub fn admit_pod(&mut self, config: &Config, spec: &Shared<PodSpec>, priority: &Priority) -> Admitted {
        self.remember(stable_hash(&(spec, priority, true)), spec, |admitted| {
            admitted.set_defaults(true);
            admitted.default_pod_level_resources(config.release);
            admitted.priority_class_name = priority.class.clone();
            admitted.priority = Some(priority.value);
            admitted.preemption_policy.get_or_insert(priority.preemption);
            let seconds = [
                (taints::NOT_READY, config.default_not_ready_toleration_seconds),
                (taints::UNREACHABLE, config.default_unreachable_toleration_seconds),
            ];
            for (taint, seconds) in seconds {
                tolerate(&mut admitted.tolerations, taint, seconds);
            }
            admitted.validate("spec", Kind::Pod)
        })
    }

    /// Admits a workload's pod template: sets defaults.
    fn admit_template(&mut self, object: &mut Object) -> Vec<Violation> {
        let kind = object.kind();
        let (Some(path), Some(template)) = (kind.template_path(), object.template_mut()) else { return Vec::new() };
        let admitted = self.remember(stable_hash(&(&template.spec, kind)), &template.spec, |admitted| {
            admitted.set_defaults(false);
            admitted.validate(&format!("{path}.spec"), kind)
        });
        template.spec = admitted.spec;
        admitted.violations
    }

    /// Admits the template of an updated workload if it has changed, and shares its unchanged parts
    /// with the old version. Violations are not returned here; the validation of the update finds
    /// them.
    pub fn admit_changed_template(&mut self, new: &mut Object, old: &Object) {
        let Some(old) = old.workload().map(|workload| workload.template) else { return };
        if new.template_mut().is_some_and(|template| template.spec != old.spec) {
            self.admit_template(new);
        }
        if let Some(template) = new.template_mut() {
            template.spec.share_with(&old.spec);
            template.meta.labels.share_with(&old.meta.labels);
            template.meta.annotations.share_with(&old.meta.annotations);
        }
    }

    fn remember(
        &mut self,
        hash: u64,
        spec: &Shared<PodSpec>,
        admit: impl FnOnce(&mut PodSpec) -> Vec<Violation>,
    ) -> Admitted {
        if let Some((source, admitted)) = self.memo.get(&hash)
            && source == spec
        {
            return admitted.clone();
        }
        let mut changed = (**spec).clone();
        let violations = admit(&mut changed);
        let shared = if changed == **spec { spec.clone() } else { Shared::new(changed) };
        let admitted = Admitted { spec: shared, violations };
        if self.memo.len() >= MEMO_LIMIT {
            self.memo.clear();
        }
        self.memo.insert(hash, (spec.clone(), admitted.clone()));
        admitted
    }
}

/// DefaultTolerationSeconds: tolerates `taint` with `NoExecute` for `seconds`, unless a toleration
/// already covers it.
fn tolerate(tolerations: &mut Vec<Toleration>, taint: &str, seconds: i64) {
    let covers = |toleration: &Toleration| {
        (toleration.key.is_empty() || toleration.key == *taint)
            && toleration.effect.is_none_or(|effect| effect == TaintEffect::NoExecute)
    };
    if !tolerations.iter().any(covers) {
        tolerations.push(Toleration {
            key: Name::new(taint),
            operator: Some(TolerationOperator::Exists),
            value: Name::default(),
            effect: Some(TaintEffect::NoExecute),
            toleration_seconds: Some(seconds),
        });
    }
}

/// The Priority plugin: returns the priority of the pod's class, or else of the global default
/// class, or else 0. An unknown class is an error (403).
pub fn priority<'a>(
    pod: &Key,
    spec: &PodSpec,
    class: impl FnOnce(&Name) -> Option<&'a PriorityClass>,
    global_default: impl FnOnce() -> Option<&'a PriorityClass>,
) -> Result<Priority, ApiError> {
    let of_class = |class: &PriorityClass| Priority {
        class: class.meta.name.clone(),
        value: class.value,
        preemption: class.preemption_policy.unwrap_or_default(),
    };
    let name = &spec.priority_class_name;
    if name.is_empty() {
        let none = || Priority { class: Name::default(), value: 0, preemption: PreemptionPolicy::default() };
        return Ok(global_default().map_or_else(none, of_class));
    }
    if let Some((_, value)) = PriorityClass::SYSTEM.iter().find(|(built_in, _)| *name == **built_in) {
        return Ok(Priority { class: name.clone(), value: *value, preemption: PreemptionPolicy::default() });
    }
    class(name).map(of_class).ok_or_else(|| forbidden(pod, format!("no PriorityClass with name {name} was found")))
}

/// NamespaceLifecycle for a create: the namespace must exist and must not be terminating.
pub fn namespace_allows(key: &Key, namespace: Option<&Object>) -> Result<(), ApiError> {
    let name = key.namespace();
    let Some(namespace) = namespace.and_then(Object::as_namespace) else {
        return Err(errors::about(ApiError::not_found(&Key::new(Kind::Namespace, "", name)), "", "namespaces", name));
    };
    if namespace.meta.is_deleting() || namespace.status.phase == "Terminating" {
        let why = format!("unable to create new content in namespace {name} because it is being terminated");
        let error = ApiError { reason: Reason::NamespaceTerminating, ..forbidden(key, why) };
        let cause = format!("namespace {name} is being terminated");
        return Err(errors::with_cause(error, Flaw::NamespaceTerminating, "metadata.namespace", cause));
    }
    Ok(())
}

/// Keeps the memory of a served cluster bounded. `pods` is the number of pods that exist, if the
/// object is a new one. Of all controllers, only that of StatefulSets has an entry per missing pod.
pub fn within_limits(object: &Object, pods: usize) -> Result<(), ApiError> {
    let wanted = object.as_stateful_set().map_or(0, |set| set.replicas());
    if wanted > SERVED_PODS_MAX as u64 || (object.kind() == Kind::Pod && pods >= SERVED_PODS_MAX) {
        return Err(forbidden(&object.key(), format!("a simulated cluster serves at most {SERVED_PODS_MAX} pods")));
    }
    Ok(())
}

/// NamespaceLifecycle for a delete: some namespaces can't be deleted.
pub fn may_delete(key: &Key) -> Result<(), ApiError> {
    if key.kind() == Kind::Namespace && IMMORTAL_NAMESPACES.contains(&key.name()) {
        return Err(forbidden(key, "this namespace may not be deleted"));
    }
    Ok(())
}

/// For example `pods "web-1" is forbidden: why`.
pub(super) fn forbidden(key: &Key, why: impl std::fmt::Display) -> ApiError {
    ApiError::new(
        Reason::Forbidden,
        format!("{} \"{}\" is forbidden: {why}", key.kind().qualified_resource(), key.name()),
    )
}

/// The reason in a message that ends with a refusal by admission. A pod "is invalid" instead of
/// forbidden if the default limit of a LimitRange is below its request.
pub fn why_forbidden(message: &str) -> Option<&str> {
    message.split_once(" is forbidden: ").or_else(|| message.split_once(" is invalid: ")).map(|(_, why)| why)
}

/// The PriorityClass whose absence is this reason for a refusal.
pub fn missing_priority_class(why: &str) -> Option<&str> {
    why.strip_prefix("no PriorityClass with name ")?.strip_suffix(" was found")
}

#[cfg(test)]
mod tests {
    use clustersim_objects::{Container, Meta, Namespace};

    use super::*;

    fn web() -> Shared<PodSpec> {
        let container = Container { name: "main".into(), image: "x:1".into(), ..Container::default() };
        Shared::new(PodSpec { containers: vec![container], ..PodSpec::default() })
    }

    fn no_priority() -> Priority {
        Priority { class: Name::default(), value: 0, preemption: PreemptionPolicy::default() }
    }

    #[test]
    fn pods_of_a_template_keep_sharing_one_spec() {
        let mut specs = Specs::default();
        let first = specs.admit_pod(&Config::default(), &web(), &no_priority());
        let second = specs.admit_pod(&Config::default(), &web(), &no_priority());
        assert!(first.spec.ptr_eq(&second.spec));
        assert_eq!(first.violations, []);
        let high = Priority { class: "high".into(), value: 1000, ..no_priority() };
        assert_eq!(specs.admit_pod(&Config::default(), &web(), &high).spec.priority, Some(1000));
    }

    #[test]
    fn label_keys_of_pod_affinity_become_part_of_the_selector() {
        let pod = |hash: &str| -> Object {
            let term = |keys: &str| serde_json::json!({"topologyKey": "zone", "labelSelector": {"matchLabels": {"app": "web"}}, keys: ["hash", "absent"]});
            let affinity = serde_json::json!({
                "podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term("matchLabelKeys")]},
                "podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [
                    {"weight": 1, "podAffinityTerm": term("mismatchLabelKeys")}]},
            });
            let manifest = serde_json::json!({
                "metadata": {"name": "web-1", "namespace": "default", "labels": {"app": "web", "hash": hash}},
                "spec": {"affinity": affinity, "containers": [{"name": "main", "image": "x:1"}]},
            });
            Object::Pod(serde_json::from_value(manifest).expect("a pod"))
        };
        let mut specs = Specs::default();
        let mut admitted = |hash: &str| {
            let mut object = pod(hash);
            assert_eq!(specs.admit(&Config::default(), &mut object, None), []);
            object.as_pod().expect("a pod").spec.clone()
        };
        let (first, second, other) = (admitted("a"), admitted("a"), admitted("b"));
        assert!(first.ptr_eq(&second), "pods with equal labels share a spec");
        assert_ne!(first, other);
        let affinity = serde_json::to_value(&first.affinity).expect("affinity is valid JSON");
        let required = &affinity["podAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"][0];
        let preferred = &affinity["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"][0];
        for (term, operator) in [(required, "In"), (&preferred["podAffinityTerm"], "NotIn")] {
            let wanted = serde_json::json!([{"key": "hash", "operator": operator, "values": ["a"]}]);
            assert_eq!(term["labelSelector"]["matchExpressions"], wanted);
        }
    }

    #[test]
    fn every_pod_tolerates_a_lost_node_for_300_seconds_unless_it_says_otherwise() {
        let mut specs = Specs::default();
        let admitted = specs.admit_pod(&Config::default(), &web(), &no_priority());
        let seconds: Vec<_> =
            admitted.spec.tolerations.iter().map(|it| (it.key.to_string(), it.toleration_seconds)).collect();
        assert_eq!(seconds, [(taints::NOT_READY.to_owned(), Some(300)), (taints::UNREACHABLE.to_owned(), Some(300))]);
        let mut own = web();
        own.update(|spec| {
            spec.tolerations.push(Toleration { operator: Some(TolerationOperator::Exists), ..Toleration::default() })
        });
        assert_eq!(
            specs.admit_pod(&Config::default(), &own, &no_priority()).spec.tolerations.len(),
            1,
            "the pod already tolerates all taints forever"
        );
    }

    #[test]
    fn an_unknown_priority_class_is_forbidden_in_the_servers_words() {
        let mut spec = (*web()).clone();
        let key = Key::pod("demo", "e");
        assert_eq!(priority(&key, &spec, |_| None, || None).unwrap().value, 0);
        spec.priority_class_name = "nosuch".into();
        let error = priority(&key, &spec, |_| None, || None).unwrap_err();
        assert_eq!(
            (error.reason, &*error.message),
            (Reason::Forbidden, "pods \"e\" is forbidden: no PriorityClass with name nosuch was found")
        );
        spec.priority_class_name = "system-node-critical".into();
        assert_eq!(priority(&key, &spec, |_| None, || None).unwrap().value, 2_000_001_000);
    }

    #[test]
    fn nothing_is_created_in_a_namespace_that_is_absent_or_terminating() {
        let key = Key::pod("doomed", "e");
        assert_eq!(namespace_allows(&key, None).unwrap_err().message, "namespaces \"doomed\" not found");
        let mut namespace = Namespace { meta: Meta::named("", "doomed"), ..Namespace::default() };
        assert_eq!(namespace_allows(&key, Some(&namespace.clone().into())), Ok(()));
        namespace.status.phase = "Terminating".into();
        let error = namespace_allows(&key, Some(&namespace.into())).unwrap_err();
        assert_eq!(
            (error.reason, &*error.message),
            (
                Reason::NamespaceTerminating,
                "pods \"e\" is forbidden: unable to create new content in namespace doomed because it is being terminated"
            )
        );
        let error = may_delete(&Key::new(Kind::Namespace, "", "default")).unwrap_err();
        assert_eq!(error.message, "namespaces \"default\" is forbidden: this namespace may not be deleted");
    }
}
