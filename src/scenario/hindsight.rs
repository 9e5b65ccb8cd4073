//! Collects what is known about the run behind a journal of another version. A journal has no
//! answers, but the record beside it has the effects of most writes.

use clustersim_base::{Map, Name, Set, SortedSet, Time};
use clustersim_clients::outside::intent;
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::api::{Part, Verb};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::submission::{Change, Submission};
use clustersim_simulator::engine::plan::OutsideInput;
use clustersim_simulator::engine::plan::hindsight::{
    Hindsight, OldObject, OldOutcome, OldWrite, document, family, precondition,
};
use clustersim_simulator::engine::record::{Entry, Record};
use serde_json::Value;

/// `record` is ignored if it does not have the writes of these inputs.
pub fn collect(inputs: &[(Time, OutsideInput)], record: Option<&Record>) -> Hindsight {
    let mut writes = Vec::new();
    let mut mentions = Mentions::default();
    for (at, input) in inputs {
        if let OutsideInput::Request(Verb::Submit(submission)) = input {
            let mut submission = Submission::clone(submission);
            mentions.add_write(&mut submission);
            writes.push((*at, submission));
        } else if let OutsideInput::Exit(container, _) = input {
            mentions.texts.insert(container.pod.clone());
        }
    }
    let recorded = record.and_then(|record| Some((record, OldRun::new(record).outcomes(&mut writes)?)));
    let mut hindsight = match recorded {
        Some((record, writes)) => {
            Hindsight { has_record: true, objects: mentioned_objects(record, &mentions.texts), writes }
        }
        None => Hindsight {
            has_record: false,
            objects: mentions.objects.into_iter().map(|(key, uid)| OldObject { key, uid, number: None }).collect(),
            writes: vec![OldWrite::default(); writes.len()],
        },
    };
    find_conflicts(&mut writes, &mut hindsight.writes);
    hindsight
}

/// Marks the writes whose conflict shows in later ones: those name a newer version that existed
/// already, or try the same change again.
fn find_conflicts(writes: &mut [(Time, Submission)], outcomes: &mut [OldWrite]) {
    let mut versions: Map<Key, SortedSet<u64>> = Map::default();
    let mut next_change: Map<Key, (u64, Value)> = Map::default();
    for ((_, write), old) in writes.iter_mut().zip(outcomes).rev().filter(|((_, write), _)| !write.is_dry_run) {
        let next = next_change.remove(&write.key);
        let Some((named, _)) = precondition(&mut write.change) else { continue };
        let change = intended_change(write);
        let later = versions.entry(write.key.clone()).or_default();
        let was_outdated =
            later.range(named.saturating_add(1)..).next().is_some_and(|newer| *newer <= old.store_revision);
        let is_retried = next.is_some_and(|(newer, again)| newer > named && again == change);
        if old.outcome != OldOutcome::Accepted && was_outdated {
            old.outcome = OldOutcome::Refused;
        }
        old.is_retried = is_retried;
        later.insert(named);
        next_change.insert(write.key.clone(), (named, change));
    }
}

/// The document of a write, without the fields that differ when a client retries it.
fn intended_change(write: &mut Submission) -> Value {
    let mut change = document(&mut write.change).cloned().unwrap_or_default();
    let other_part = if write.part == Part::Status { "/spec" } else { "/status" };
    for place in [other_part, "/metadata/resourceVersion", "/metadata/generation", "/metadata/managedFields"] {
        if let Some(field) = change.pointer_mut(place) {
            field.take();
        }
    }
    change
}

/// What the writes of a journal refer to.
#[derive(Default)]
struct Mentions {
    /// All texts that may be names or UIDs.
    texts: Set<Name>,
    /// Their own objects and the owners of those. A UID may be empty.
    objects: SortedSet<(Key, Name)>,
    kinds: Map<&'static str, Kind>,
}

impl Mentions {
    fn add_write(&mut self, write: &mut Submission) {
        let key = &write.key;
        self.texts.insert(Name::new(key.name()));
        self.kinds.insert(key.kind().name(), key.kind());
        let Some(body) = document(&mut write.change) else { return };
        self.add_texts(body);
        let text = |value: &Value| Name::new(value.as_str().unwrap_or_default());
        let uid = body.pointer("/metadata/uid").or(body.pointer("/preconditions/uid")).map(text);
        if uid.is_some() || key.kind() == Kind::Pod {
            self.objects.insert((key.clone(), uid.unwrap_or_default()));
        }
        for owner in body["metadata"]["ownerReferences"].as_array().into_iter().flatten() {
            let name = text(&owner["kind"]);
            let Some(kind) =
                self.kinds.get(name.as_str()).copied().or_else(|| Kind::built_in().find(|it| name == it.name()))
            else {
                continue;
            };
            let namespace = if kind.namespaced() { key.namespace() } else { "" };
            self.objects.insert((Key::new(kind, namespace, &text(&owner["name"])), text(&owner["uid"])));
        }
    }

    fn add_texts(&mut self, value: &Value) {
        match value {
            Value::String(text) => _ = self.texts.insert(Name::new(text)),
            Value::Array(items) => items.iter().for_each(|item| self.add_texts(item)),
            Value::Object(fields) => fields.values().for_each(|field| self.add_texts(field)),
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }
}

fn mentioned_objects(record: &Record, texts: &Set<Name>) -> Vec<OldObject> {
    let mut sizes: Map<Key, usize> = Map::default();
    let mut objects = Vec::new();
    for entry in &record.facts {
        let (Subject::Object(key), What::Created { uid, .. }) = (&entry.fact.subject, &entry.fact.what) else {
            continue;
        };
        let size = sizes.entry(family(key)).or_default();
        if texts.contains(uid) || (family(key) != *key && texts.contains(key.name())) {
            objects.push(OldObject { key: key.clone(), uid: uid.clone(), number: Some(*size) });
        }
        *size += 1;
    }
    objects
}

/// The parts of a record that tell the outcomes of writes.
struct OldRun<'r> {
    record: &'r Record,
    /// The facts about committed changes: all of them, and those of each object.
    commits: Vec<&'r Entry>,
    of_object: Map<&'r Key, Vec<&'r Entry>>,
    /// The revision of the store over time.
    samples: Vec<(Time, u64)>,
}

fn revision(entry: &Entry) -> u64 {
    entry.fact.what.revision().map_or(0, |revision| revision.get())
}

/// The last of these facts up to a time.
fn latest<'r>(facts: &[&'r Entry], at: Time) -> Option<&'r Entry> {
    facts[..facts.partition_point(|entry| entry.at <= at)].last().copied()
}

impl<'r> OldRun<'r> {
    fn new(record: &'r Record) -> OldRun<'r> {
        let mut run = OldRun { record, commits: Vec::new(), of_object: Map::default(), samples: Vec::new() };
        // The count of a workload's replicas has the revision of a pod.
        for entry in
            record.facts.iter().filter(|entry| revision(entry) > 0 && !matches!(entry.fact.what, What::Replicas { .. }))
        {
            if let Subject::Object(key) = &entry.fact.subject {
                run.commits.push(entry);
                run.of_object.entry(key).or_default().push(entry);
            }
        }
        let mut highest = 0;
        for sample in &record.samples {
            highest = sample.etcd.iter().map(|member| member.revision).fold(highest, u64::max);
            run.samples.push((sample.at, highest));
        }
        run
    }

    fn outcomes(&self, writes: &mut [(Time, Submission)]) -> Option<Vec<OldWrite>> {
        let is_request = |entry: &&Entry| {
            entry.fact.subject == Subject::Actor(Address::Outside) && matches!(entry.fact.what, What::Decided { .. })
        };
        let mut requests = self.record.facts.iter().filter(is_request);
        let effective: Set<_> = self.commits.iter().filter_map(|entry| entry.cause).collect();
        let mut outcomes = Vec::new();
        for (at, write) in writes {
            let sampled = self.samples[..self.samples.partition_point(|(time, _)| time <= at)]
                .last()
                .map_or(0, |(_, revision)| *revision);
            let store_revision = latest(&self.commits, *at).map_or(0, revision).max(sampled);
            let mut old = OldWrite { store_revision, ..OldWrite::default() };
            let named = precondition(&mut write.change).map(|(named, _)| named);
            if let Some(named) = named {
                let (before, after) = self
                    .samples
                    .split_at(self.samples.partition_point(|(time, revision)| *revision < named && time < at));
                old.sample_before = before.last().copied();
                old.sample_after = after.first().map(|(time, _)| *time);
            }
            if intent(write).is_some() {
                let request = requests.next().filter(|request| request.at == *at)?;
                old.outcome = if effective.contains(&request.id) {
                    OldOutcome::Accepted
                } else {
                    self.without_effect(*at, write, named)
                };
            }
            outcomes.push(old);
        }
        Some(outcomes)
    }

    /// The outcome of a write that has caused no fact.
    fn without_effect(&self, at: Time, write: &Submission, named: Option<u64>) -> OldOutcome {
        let last = self.of_object.get(&write.key).and_then(|facts| latest(facts, at));
        let is_creation = matches!(write.change, Change::Create(_) | Change::Bind(_) | Change::Evict(_));
        match last {
            Some(last)
                if !is_creation
                    && !matches!(last.fact.what, What::Removed { .. })
                    && named.is_none_or(|named| named >= revision(last)) =>
            {
                OldOutcome::Found
            }
            // An object from before the run may have no fact.
            None if !is_creation => OldOutcome::Unknown,
            Some(_) | None => OldOutcome::Refused,
        }
    }
}
