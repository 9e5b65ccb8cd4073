//! The answers of policies without a run, for the checks of manifests and for what-ifs.

use std::borrow::Cow;
use std::cell::RefCell;
use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Name, Revision, Set, SortedMap, Time};
use clustersim_fields::Schema;
use clustersim_objects::intake::Intake;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, Meta, Object, OwnerReference, Pod, PodStatus, Stored};

use super::{Attempt, BINDING, Cluster, MUTATING_BINDING, MUTATING_POLICY, POLICY, Policy, Verdict, mutation};
use crate::premises::workload_of;
use crate::rest;
use crate::webhooks::{Access, Operation, Subresource};
use crate::{Config, Creator, Premises, runtime_class_kind};

/// The policies of a cluster at one instant.
pub struct Forecast<'a> {
    /// Those that have a binding.
    pub policies: Vec<Policy>,
    pub mutating: Vec<Policy>,
    premises: &'a Premises,
    objects: &'a SortedMap<Key, Stored>,
    creator: RefCell<Creator>,
}

impl Cluster for Forecast<'_> {
    fn is_whole(&self) -> bool {
        false
    }

    fn find_kind(&self, group: &str, name: &str) -> Option<Kind> {
        let is_meant = |kind: &Kind| kind.name() == name && kind.group() == group;
        Kind::built_in().find(is_meant).or_else(|| self.objects.keys().map(Key::kind).find(is_meant))
    }

    fn find_all(&self, key: &Key) -> Vec<Stored> {
        let is_meant = |it: &&Stored| match key.name() {
            "" => it.key.kind() == key.kind() && it.key.namespace() == key.namespace(),
            _ => it.key == *key,
        };
        self.objects.range(key.clone()..).map(|(_, stored)| stored).take_while(is_meant).cloned().collect()
    }
}

impl<'a> Forecast<'a> {
    pub fn new(premises: &'a Premises, objects: &'a SortedMap<Key, Stored>) -> Forecast<'a> {
        let of_kind = |kind: Kind| {
            let following = objects.range(Key::new(kind, "", "")..).map(|(_, stored)| stored);
            following.take_while(|stored| stored.key.kind() == kind).collect::<Vec<_>>()
        };
        let policies = Policy::all(&of_kind(POLICY), &of_kind(BINDING), &[]);
        let mutating = Policy::all(&of_kind(MUTATING_POLICY), &of_kind(MUTATING_BINDING), &[]);
        let config = Config { release: premises.release, ..Config::default() };
        let mut creator = Creator::new(config, Time::ZERO, Seed(0).stream("forecast"));
        let completing = [Kind::LimitRange, Kind::PriorityClass, Kind::StorageClass, runtime_class_kind()];
        for stored in completing.into_iter().filter(|_| !policies.is_empty() || !mutating.is_empty()).flat_map(of_kind)
        {
            // An invalid object completes no other.
            _ = creator.create(&stored.object);
        }
        Forecast { policies, mutating, premises, objects, creator: RefCell::new(creator) }
    }

    /// The objects of manifests or of a dump, as if they were stored.
    pub fn store<'o>(objects: impl Iterator<Item = &'o Arc<Object>>) -> SortedMap<Key, Stored> {
        objects.map(|object| (object.key(), Stored::new(Revision(1), Cause::NONE, object.clone()))).collect()
    }

    /// The answer to the creation of an object, or to its update if there is an `old` version.
    pub fn of_write(&self, new: &Object, old: Option<&Stored>) -> Verdict {
        self.ask(new, old, &[])
    }

    /// The answer to the next pod of a workload.
    pub fn of_next_pod(&self, workload: &Object) -> Verdict {
        let (meta, amendments) = (workload.meta(), &self.premises.amendments);
        let excused = amendments.get(&(meta.namespace.clone(), meta.name.clone())).map_or(&[][..], |it| &it.policies);
        next_pod(workload).map(|pod| self.ask(&pod, None, excused)).unwrap_or_default()
    }

    /// A new object as the mutating policies leave it. `None` if one of them denies it.
    pub fn mutated<'o>(&self, new: &'o Object) -> Option<Cow<'o, Object>> {
        let access = Access { operation: Operation::Create, kind: new.kind(), subresource: Subresource::None };
        if !self.mutating.iter().any(|policy| policy.matcher.covers(access)) {
            return Some(Cow::Borrowed(new));
        }
        let mut draft = new.clone();
        draft.set_all_defaults();
        if let (Object::Pod(pod), Object::Pod(admitted)) = (&mut draft, self.completed(new)) {
            pod.spec = admitted.spec;
        }
        let verdict = self.mutate(access, &mut draft, None);
        let mutated = if verdict.mutators.is_empty() { Cow::Borrowed(new) } else { Cow::Owned(draft) };
        verdict.denials.is_empty().then_some(mutated)
    }

    /// A new object after the built-in admission plugins.
    fn completed(&self, new: &Object) -> Object {
        self.creator.borrow_mut().create(new).unwrap_or_else(|_| with_defaults(new))
    }

    fn ask(&self, new: &Object, old: Option<&Stored>, excused: &[Name]) -> Verdict {
        let operation = if old.is_some() { Operation::Update } else { Operation::Create };
        let access = Access { operation, kind: new.kind(), subresource: Subresource::None };
        if !self.policies.iter().chain(&self.mutating).any(|policy| policy.matcher.covers(access)) {
            return Verdict::default();
        }
        let mut new = if old.is_some() { with_defaults(new) } else { self.completed(new) };
        let mut verdict = self.mutate(access, &mut new, old);
        let key = new.key();
        let namespace = self.namespace_of(&key);
        let mut attempt = Attempt::new(self.premises.release, access, &key, Some(&new), old);
        (attempt.namespace, attempt.excused) = (namespace.as_ref(), excused);
        for policy in &self.policies {
            policy.judge(&attempt, self, &mut verdict);
        }
        verdict
    }

    fn mutate(&self, access: Access, new: &mut Object, old: Option<&Stored>) -> Verdict {
        if self.mutating.is_empty() {
            return Verdict::default();
        }
        let (key, release) = (new.key(), self.premises.release);
        let namespace = self.namespace_of(&key);
        let mut attempt = Attempt::new(release, access, &key, Some(new), old);
        attempt.namespace = namespace.as_ref();
        let mut document = rest::shown(release, new, Revision::ZERO);
        let schema = Schema::of_kind_in(release, document.text("apiVersion"), key.kind().name());
        let verdict = mutation::mutate(&self.mutating, &attempt, self, schema.unwrap_or(&Schema::Any), &mut document);
        drop(attempt);
        if !verdict.mutators.is_empty()
            && let Some(mutated) = Intake::new(key.kind(), None, release).read(&mut document).object
        {
            *new = with_defaults(&mutated);
        }
        verdict
    }

    /// `None` if the object has no namespace, or if its labels are not known.
    fn namespace_of(&self, key: &Key) -> Option<Object> {
        // A namespace without a manifest has no labels of its own.
        let name = Key::new(Kind::Namespace, "", key.namespace());
        let namespace = self.objects.get(&name).map(|stored| Object::clone(&stored.object));
        let mut namespace = namespace.unwrap_or_else(|| {
            clustersim_objects::Namespace { meta: Meta::named("", name.name()), ..Default::default() }.into()
        });
        namespace.set_defaults();
        let is_known = key.kind().namespaced() && self.premises.knows_labels_of(name.name());
        is_known.then_some(namespace)
    }
}

fn with_defaults(object: &Object) -> Object {
    let mut object = object.clone();
    object.set_all_defaults();
    object
}

/// A pod as the controller of a workload would send it, without the labels that it adds.
pub fn next_pod(workload: &Object) -> Option<Object> {
    let (template, owner) = (workload.workload()?.template, workload.meta());
    let makers = [(Kind::Deployment, Kind::ReplicaSet), (Kind::CronJob, Kind::Job)];
    let maker = makers.into_iter().find(|(top, _)| *top == workload.kind()).map_or(workload.kind(), |(_, maker)| maker);
    let meta = Meta {
        generate_name: format!("{}-", owner.name).into(),
        labels: template.meta.labels.clone(),
        annotations: template.meta.annotations.clone(),
        owner_references: vec![OwnerReference::controller(maker, owner)].into(),
        ..Meta::named(&owner.namespace, &format!("{}-0", owner.name))
    };
    Some(Pod { meta, spec: template.spec.clone(), node: None, status: PodStatus::default() }.into())
}

impl Premises {
    /// Notes the policies that the pods in a dump meet although their templates don't.
    pub fn learn_policies(&mut self, objects: &[Arc<Object>]) {
        if objects.iter().all(|object| object.kind() != BINDING) {
            return;
        }
        let (stored, mut seen, mut found) = (Forecast::store(objects.iter()), Set::default(), Vec::new());
        let forecast = Forecast::new(self, &stored);
        for (object, pod) in objects.iter().filter_map(|object| Some((object, object.as_pod()?))) {
            let owner = pod.meta.controller().and_then(|owner| owner.key(&pod.meta.namespace));
            let Some(owner) = owner.and_then(|owner| stored.get(&owner).filter(|_| seen.insert(owner))) else {
                continue;
            };
            for denial in forecast.of_next_pod(&owner.object).denials {
                if forecast.of_write(object, None).denials.iter().all(|other| other.policy != denial.policy) {
                    found.push((workload_of(pod), Name::new(denial.policy.name())));
                }
            }
        }
        found
            .into_iter()
            .for_each(|(workload, policy)| self.amendments.entry(workload).or_default().policies.push(policy));
    }
}
