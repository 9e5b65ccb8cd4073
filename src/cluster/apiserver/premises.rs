//! What admission must know besides the stored objects: how webhooks answer, and which absent
//! objects are really absent. A dump or a set of manifests is only a part of a cluster, and a pod
//! must not be refused for the lack of something that was merely not exported.

use std::sync::Arc;

use clustersim_base::{KubernetesVersion, Map, Name, Set, SortedMap, SortedSet, Time};
use clustersim_objects::pod::ResourceList;
use clustersim_objects::service::selects;
use clustersim_objects::{Key, Kind, Labels, Object, Pod, PodSpec};
use clustersim_protocol::wire::container::PodIdentity;

use crate::policies::{POLICY, spec_of};
use crate::runtime_class::{self, runtime_class_kind, runtime_class_of};
use crate::webhooks::outside::LocalServices;
use crate::webhooks::{Access, Match, Matcher, Operation, Request, Subresource, Webhook, WebhookBehaviour};
use crate::{Refusal, Standard};

/// Finds an object of the cluster.
pub type Lookup<'l, 'o> = &'l dyn Fn(&Key) -> Option<&'o Object>;

/// The premises of admission in one cluster. By default, webhooks admit, and every ServiceAccount
/// and RuntimeClass that is not stored is assumed to exist.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Premises {
    /// The release whose Pod Security Standards are `latest`.
    pub release: KubernetesVersion,
    /// The last one that applies to a call counts.
    pub behaviours: Vec<WebhookBehaviour>,
    /// The Services of webhooks that are assumed to answer: a dump lacks them or their pods.
    pub assumed_services: SortedSet<Key>,
    /// The Services whose webhooks run on the machine of `sim serve`.
    pub local_services: LocalServices,
    /// The namespaces whose labels a dump lacks.
    pub unknown_namespaces: SortedSet<Name>,
    /// The ServiceAccounts and RuntimeClasses that a manifest or a dump has.
    pub defined: SortedSet<Key>,
    /// The namespaces of which a dump has all ServiceAccounts.
    pub with_all_accounts: SortedSet<Name>,
    /// In a served cluster, the only ServiceAccounts that may exist without being stored: those of
    /// the scenario's own pods. A client must create the others.
    pub assumed_accounts: Option<SortedSet<Key>>,
    /// Whether the admission plugin ServiceAccount is off, as with envtest.
    pub ignores_accounts: bool,
    pub has_all_runtime_classes: bool,
    /// By namespace and workload.
    pub amendments: SortedMap<(Name, Name), Amendment>,
}

/// How the real cluster has changed the pods of a workload at their admission, as a dump shows it.
/// Their successors are assumed to be changed in the same way.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Amendment {
    /// The violations of Pod Security that the template has, and its pods don't.
    pub repaired: Vec<String>,
    /// The requests of the containers that a mutating webhook has added.
    pub injected: ResourceList,
    /// The admission policies that refuse the template, and admit its pods.
    pub policies: Vec<Name>,
}

fn account_kind() -> Kind {
    Kind::find("v1", "ServiceAccount").expect("the kind is built in")
}

/// The ServiceAccount that a spec names. `None` for `default`, which each namespace has.
pub fn service_account_of(namespace: &str, spec: &PodSpec) -> Option<Key> {
    let named = |field: &str| spec.rest.get(field)?.as_str().filter(|name| !name.is_empty());
    let name = named("serviceAccountName").or_else(|| named("serviceAccount")).filter(|name| *name != "default")?;
    Some(Key::new(account_kind(), namespace, name))
}

/// The namespace and the name of a pod's workload. The Jobs of a CronJob count as one.
pub(super) fn workload_of(pod: &Pod) -> (Name, Name) {
    let PodIdentity { namespace, workload, .. } = PodIdentity::of(pod);
    let is_job = pod.meta.controller().is_some_and(|owner| owner.kind == "Job");
    let scheduled = workload.rsplit_once('-').filter(|(_, minute)| is_job && minute.parse::<u32>().is_ok());
    (namespace, scheduled.map_or_else(|| workload.clone(), |(name, _)| name.into()))
}

impl Premises {
    /// Notes the ServiceAccounts and RuntimeClasses among these objects. Pods that name one are
    /// refused whenever it does not exist.
    pub fn define<'a>(&mut self, objects: impl Iterator<Item = &'a Object>) {
        let kinds = [account_kind(), runtime_class_kind()];
        self.defined.extend(objects.filter(|object| kinds.contains(&object.kind())).map(Object::key));
    }

    /// Learns from the objects of a dump. `is_assumed` says whether the import has made one up.
    /// Set `release` and `unknown_namespaces` first.
    pub fn learn_from_dump(&mut self, objects: &[Arc<Object>], is_assumed: &dyn Fn(&Key) -> bool) {
        let (accounts, classes) = (account_kind(), runtime_class_kind());
        for object in objects {
            // Nobody exports this account, except with all others.
            if object.kind() == accounts && object.meta().name == "default" {
                self.with_all_accounts.insert(object.meta().namespace.clone());
            }
            self.has_all_runtime_classes |= object.kind() == classes && !is_assumed(&object.key());
        }
        let webhooks: Vec<Webhook> = objects.iter().flat_map(|object| Webhook::all_of(object)).collect();
        let enforces = |it: &Arc<Object>| it.kind() == Kind::Namespace && Standard::of(&it.meta().labels).is_some();
        if webhooks.is_empty() && !objects.iter().any(enforces) {
            return;
        }
        let by_key: Map<Key, &Object> = objects.iter().map(|object| (object.key(), &**object)).collect();
        let services: SortedSet<&Key> = webhooks.iter().filter_map(|it| Some(&it.service.as_ref()?.0)).collect();
        let is_unknown = |key: &&Key| by_key.get(*key).is_none_or(|service| has_unknown_pods(service, objects));
        self.assumed_services.extend(services.into_iter().filter(is_unknown).cloned());
        let mut seen = Set::default();
        for pod in objects.iter().filter_map(|object| object.as_pod()) {
            let owner = pod.meta.controller().and_then(|owner| owner.key(&pod.meta.namespace));
            if let Some(owner) = owner.and_then(|owner| by_key.get(&owner).filter(|_| seen.insert(owner))) {
                let namespace = by_key.get(&Key::new(Kind::Namespace, "", &pod.meta.namespace)).copied();
                let amendment = self.amendment(pod, owner, namespace, &webhooks);
                if amendment != Amendment::default() {
                    self.amendments.insert(workload_of(pod), amendment);
                }
            }
        }
    }

    fn amendment(&self, pod: &Pod, owner: &Object, namespace: Option<&Object>, webhooks: &[Webhook]) -> Amendment {
        let Some(template) = owner.workload().map(|workload| workload.template) else { return Amendment::default() };
        let namespace_labels =
            namespace.map(|it| &*it.meta().labels).filter(|_| self.knows_labels_of(&pod.meta.namespace));
        let mut amendment = Amendment::default();
        if let Some(standard) = namespace_labels.and_then(Standard::of) {
            let violations = standard.violations(self.release, &template.meta.annotations, &template.spec);
            if !violations.is_empty() && standard.violations(self.release, &pod.meta.annotations, &pod.spec).is_empty()
            {
                amendment.repaired = violations;
            }
        }
        let (namespace, labels) = (&*pod.meta.namespace, [&*template.meta.labels; 2]);
        let request = Request { access: Access::NEW_POD, namespace, name: "", labels, namespace_labels };
        if webhooks.iter().any(|webhook| webhook.is_mutating && webhook.matcher.matches(&request) != Match::No) {
            let written = || template.spec.containers.iter().chain(&template.spec.init_containers);
            let running = pod.spec.lasting_containers();
            let containers =
                running.filter(|container| written().all(|it| it.name != container.name)).cloned().collect();
            amendment.injected = PodSpec { containers, ..PodSpec::default() }.requests();
        }
        amendment
    }

    pub fn knows_labels_of(&self, namespace: &str) -> bool {
        !self.unknown_namespaces.contains(namespace)
    }

    /// Requires each ServiceAccount that no pod of these objects names.
    pub fn assume_only_accounts_of<'o>(&mut self, objects: impl Iterator<Item = &'o Object>) {
        let accounts = objects.filter_map(|object| service_account_of(&object.meta().namespace, object.pod_spec()?));
        self.assumed_accounts = Some(accounts.collect());
    }

    /// Whether a ServiceAccount or RuntimeClass really does not exist if it is not stored.
    pub fn knows_about(&self, key: &Key) -> bool {
        self.defined.contains(key)
            || if key.kind().namespaced() {
                self.with_all_accounts.contains(key.namespace())
                    || self.assumed_accounts.as_ref().is_some_and(|it| !it.contains(key))
            } else {
                self.has_all_runtime_classes
            }
    }

    /// The Service of a webhook, unless the webhook is assumed to answer.
    pub fn simulated_service<'w>(&self, webhook: &'w Webhook) -> Option<&'w Key> {
        webhook
            .service
            .as_ref()
            .map(|(key, _)| key)
            .filter(|key| !self.assumed_services.contains(*key) && !self.is_local(webhook))
    }

    pub fn is_local(&self, webhook: &Webhook) -> bool {
        webhook.service.as_ref().is_some_and(|(key, _)| self.local_services.port(key.namespace(), key.name()).is_some())
    }

    /// Whether the scenario says how a webhook answers.
    pub fn describes(&self, webhook: &Webhook) -> bool {
        self.behaviours.iter().any(|behaviour| behaviour.is_about(webhook))
    }

    /// Whether a webhook may delay or refuse a request.
    pub fn can_hold_up(&self, webhook: &Webhook) -> bool {
        self.simulated_service(webhook).is_some() || self.describes(webhook)
    }

    /// Whether a policy, or a webhook of a configuration, may delay or refuse heartbeats of nodes.
    pub fn can_hold_up_heartbeats(&self, configuration: &Object) -> bool {
        let heartbeats = [(Kind::Lease, Subresource::None), (Kind::Node, Subresource::Status)]
            .map(|(kind, subresource)| Access { operation: Operation::Update, kind, subresource });
        if configuration.kind() == POLICY {
            let matcher = Matcher::of_policy(&spec_of(configuration)["matchConstraints"]);
            return heartbeats.iter().any(|access| matcher.covers(*access));
        }
        let sees_them = |webhook: &Webhook| heartbeats.iter().any(|access| webhook.matcher.covers(*access));
        Webhook::all_of(configuration).iter().any(|webhook| self.can_hold_up(webhook) && sees_them(webhook))
    }

    pub(super) fn behaviour(&self, webhook: &Webhook, now: Time, labels: &Labels) -> Option<&WebhookBehaviour> {
        let is_selected = |it: &WebhookBehaviour| it.labels.iter().all(|(key, value)| labels.get(key) == Some(value));
        self.behaviours.iter().rfind(|it| it.is_about(webhook) && it.during.contains(&now) && is_selected(it))
    }

    /// The ServiceAccount or RuntimeClass of a pod that is known not to exist, with the refusal.
    pub(super) fn missing(&self, namespace: &str, spec: &PodSpec, find: Lookup) -> Option<(Key, Refusal)> {
        if self.defined.is_empty() && self.assumed_accounts.is_none() {
            None
        } else {
            self.first_missing(namespace, spec, find)
        }
    }

    /// The same, even if no ServiceAccount or RuntimeClass is defined.
    pub(super) fn first_missing(&self, namespace: &str, spec: &PodSpec, find: Lookup) -> Option<(Key, Refusal)> {
        let is_missing = |key: &Key| self.knows_about(key) && find(key).is_none();
        if let Some(key) = service_account_of(namespace, spec).filter(|key| !self.ignores_accounts && is_missing(key)) {
            let refusal = Refusal::NoServiceAccount { namespace: namespace.into(), name: key.name().into() };
            return Some((key, refusal));
        }
        let key = runtime_class_of(spec).filter(is_missing)?;
        let refusal = Refusal::NoRuntimeClass { name: key.name().into() };
        Some((key, refusal))
    }

    /// The refusal for the violations that the real cluster does not repair.
    pub(super) fn unrepaired(&self, workload: &(Name, Name), standard: Standard, all: &[String]) -> Option<Refusal> {
        let repaired = self.amendments.get(workload).map_or(&[][..], |amendment| &amendment.repaired);
        standard.refusal(&all.iter().filter(|it| !repaired.contains(it)).map(String::as_str).collect::<Vec<_>>())
    }

    /// Why the API server would refuse this pod, or the pods of this workload, before it calls any
    /// webhook. Quotas, LimitRanges and PriorityClasses are not considered.
    pub fn refusal(&self, object: &Object, find: Lookup) -> Option<Refusal> {
        let (meta, spec) = (object.meta(), object.pod_spec()?);
        if let Some((_, refusal)) = self.missing(&meta.namespace, spec, find) {
            return Some(refusal);
        }
        if let Some(class) = runtime_class_of(spec).and_then(|key| find(&key))
            && let Err(refusal) = runtime_class::merge(class, &mut PodSpec::clone(spec))
        {
            return Some(refusal);
        }
        let standard = Standard::of(&find(&Key::new(Kind::Namespace, "", &meta.namespace))?.meta().labels)?;
        let annotations = object.workload().map_or(&meta.annotations, |it| &it.template.meta.annotations);
        let violations = standard.violations(self.release, annotations, spec);
        self.unrepaired(&(meta.namespace.clone(), meta.name.clone()), standard, &violations)
    }
}

/// Whether a dump has no pod of this Service, and does not show that there should be none.
fn has_unknown_pods(service: &Object, objects: &[Arc<Object>]) -> bool {
    let Some(service) = service.as_service().filter(|service| !service.spec.selector.is_empty()) else { return false };
    let near = objects.iter().filter(|object| object.meta().namespace == service.meta.namespace);
    let selected = near.filter(|it| it.pod_labels().is_some_and(|labels| selects(&service.spec.selector, labels)));
    let (pods, workloads): (Vec<_>, Vec<_>) = selected.partition(|object| object.kind() == Kind::Pod);
    let is_turned_off = |it: &&Arc<Object>| it.kind().is_scalable() && it.pods() == 0;
    pods.is_empty() && (workloads.is_empty() || !workloads.iter().all(is_turned_off))
}
