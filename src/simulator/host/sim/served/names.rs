//! Finds the objects of this run that take the places of those in an old journal.

use clustersim_base::{Map, Name, Set};
use clustersim_objects::Key;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::submission::{Change, Submission};
use serde_json::Value;

use super::Run;
use crate::engine::plan::hindsight::{Hindsight, OldObject, document, family};

/// A client that replaces an object repeats these fields, which the cluster has chosen.
const ASSIGNED: [&str; 3] = ["/spec/clusterIP", "/spec/clusterIPs", "/spec/nodeName"];

#[derive(Default)]
pub(super) struct Names {
    /// By their UIDs, and by their generated names.
    old: Map<Name, OldObject>,
    /// Today's text for each old one that has been used.
    known: Map<Name, Name>,
    /// The UIDs of the objects that stand for old ones.
    taken: Set<Name>,
    /// The keys and UIDs of this run's objects by their families, the oldest first.
    families: Map<Key, Vec<(Key, Name)>>,
    facts_read: usize,
}

impl Names {
    pub fn new(hindsight: &Hindsight) -> Names {
        let mut names = Names::default();
        for object in &hindsight.objects {
            if !object.uid.is_empty() {
                names.old.insert(object.uid.clone(), object.clone());
            }
            if family(&object.key) != object.key {
                names.old.insert(Name::new(object.key.name()), object.clone());
            }
        }
        names
    }

    /// Today's form of an old UID or generated name. `None` for other texts, and while the object
    /// does not exist.
    pub fn today(&mut self, run: &Run, text: &str) -> Option<Name> {
        if !self.known.contains_key(text) {
            let old = self.old.get(text)?.clone();
            let (key, uid) = self.counterpart(run, &old)?;
            self.taken.insert(uid.clone());
            if !old.uid.is_empty() {
                self.known.insert(old.uid, uid);
            }
            self.known.insert(Name::new(old.key.name()), Name::new(key.name()));
        }
        self.known.get(text).cloned()
    }

    fn counterpart(&mut self, run: &Run, old: &OldObject) -> Option<(Key, Name)> {
        let facts = run.engine.recorder.facts();
        for entry in &facts[std::mem::replace(&mut self.facts_read, facts.len())..] {
            if let (Subject::Object(key), What::Created { uid, .. }) = (&entry.fact.subject, &entry.fact.what) {
                self.families.entry(family(key)).or_default().push((key.clone(), uid.clone()));
            }
        }
        let members = self.families.get(&family(&old.key))?;
        let same_place = match old.number {
            Some(number) => members.get(number)?,
            None => members.last()?,
        };
        if family(&old.key) == old.key {
            return Some(same_place.clone());
        }
        // A controller may have deleted another one of its pods than in the old run.
        let namesake = members.iter().rfind(|(key, _)| *key == old.key);
        let mut candidates = namesake.into_iter().chain([same_place]).chain(members);
        candidates
            .find(|(key, uid)| !self.taken.contains(uid) && run.engine.actors.observer().get(key).is_some())
            .cloned()
    }

    pub fn key(&mut self, run: &Run, old: &Key) -> Key {
        self.today(run, old.name()).map_or_else(|| old.clone(), |name| Key::new(old.kind(), old.namespace(), &name))
    }

    /// The write as its client would have sent it to this run, apart from its `resourceVersion`.
    pub fn translated(&mut self, run: &Run, old: &Submission) -> Submission {
        let mut new = Submission { key: self.key(run, &old.key), ..old.clone() };
        if let Some(body) = document(&mut new.change) {
            self.translate(run, body);
        }
        match (&mut new.change, &old.change, run.engine.actors.observer().get(&new.key)) {
            // A name that the client has chosen only looks generated.
            (Change::Create(body), Change::Create(original), _) => {
                if let Some(name) = body.pointer_mut("/metadata/name") {
                    name.clone_from(&original["metadata"]["name"]);
                }
            }
            (Change::Replace(body), _, Some(current)) => {
                let current = current.object.to_json();
                for place in ASSIGNED {
                    if let (Some(field), Some(value)) = (body.pointer_mut(place), current.pointer(place)) {
                        field.clone_from(value);
                    }
                }
            }
            // The record has no Leases and Events, so their UIDs are not known.
            (Change::Replace(body), _, None) => {
                if let Some(Value::Object(metadata)) = body.get_mut("metadata") {
                    metadata.remove("uid");
                }
            }
            _ => {}
        }
        new
    }

    fn translate(&mut self, run: &Run, value: &mut Value) {
        match value {
            Value::String(text) => {
                if let Some(today) = self.today(run, text) {
                    *text = today.to_string();
                }
            }
            Value::Array(items) => items.iter_mut().for_each(|item| self.translate(run, item)),
            Value::Object(fields) => fields.values_mut().for_each(|field| self.translate(run, field)),
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }
}
