//! The cluster as typed objects, which the later steps of an import complete.

use std::hash::{Hash, Hasher};

use clustersim_base::{Name, Order, Set, SortedMap, StableHasher, Time, stable_hash};
use clustersim_kueue::setup::KueueKind;
use clustersim_manifest::{InputError, Place};
use clustersim_objects::imported::INVENTED_UID;
use clustersim_objects::imported::defect;
use clustersim_objects::{Key, Kind, Node, Object, Pod, Uid, validation};
use clustersim_scenario::lenient;
use clustersim_simulator::engine::plan::imported::{Knowledge, ObjectName};
use rayon::prelude::*;
use serde_json::Value;

use super::dump::{Dump, DumpObject};
use super::mask::Mask;
use super::notes::ImportNotes;
use super::symptoms::messages::Message;
use super::times::Clock;

/// The objects of the scenario, and what was found out about them.
pub struct ImportState {
    /// The instant of the dump.
    pub now: Time,
    pub objects: SortedMap<Key, Object>,
    pub knowledge: Knowledge,
    pub notes: ImportNotes,
    uids: Set<Uid>,
}

/// An object that was read.
struct Typed {
    object: Object,
    /// A hash of the names of the fields in its spec.
    fields: u64,
    /// The values that were left out.
    removed: Vec<InputError>,
}

impl ImportState {
    pub fn new(dump: &mut Dump, clock: Clock) -> Result<ImportState, InputError> {
        let notes = std::mem::take(&mut dump.notes);
        let mut state = ImportState {
            now: clock.now(),
            objects: SortedMap::new(),
            knowledge: Knowledge::default(),
            notes,
            uids: Set::default(),
        };
        let kept: Vec<(&DumpObject, &(Kind, String))> =
            dump.items.values().filter_map(|item| Some((item, item.kept.as_ref()?))).collect();
        let (mut checked, mut last_spec) = (Set::default(), None);
        // In batches, so that pods share their specs before all of them are in memory.
        for batch in kept.chunks(1024) {
            let read: Vec<_> = batch.par_iter().map(|(_, (kind, text))| typed(*kind, text, clock)).collect();
            for ((item, (kind, text)), read) in batch.iter().zip(read) {
                let place = Some(Place { line: item.line, column: 1 });
                let Typed { mut object, fields, removed } = read.map_err(|why| {
                    InputError::new(&item.file, place, "", format!("this {kind} cannot be read: {why}"))
                })?;
                for InputError { path, message, .. } in removed {
                    state.notes.add(
                        "wrong values are left out",
                        format!("{}:{}: {path} ({message})", item.shown_file, item.line),
                    );
                }
                // The check is slow, and most objects have the same fields as an earlier one.
                if kind.number().is_some() && checked.insert((*kind, fields)) {
                    for path in lenient::unknown_fields(*kind, &tree(text))
                        .iter()
                        .filter(|path| path.as_str().starts_with("spec"))
                    {
                        state.notes.add("unknown fields have no effect", format!("{kind} {}", path.as_str()));
                    }
                }
                if let Object::Pod(pod) = &mut object {
                    last_spec.iter().for_each(|last| pod.spec.share_with(last));
                    last_spec = Some(pod.spec.clone());
                } else if kind.number().is_some()
                    && let Some(violation) = validation::validate(&object).first()
                {
                    let subject = format!("{}:{}: {violation}", item.shown_file, item.line);
                    state.notes.add("the simulated API server refuses changes of these objects", subject);
                }
                state.insert(object);
            }
        }
        Ok(state)
    }

    /// Adds an object, with a UID of its own and a time of creation.
    pub fn insert(&mut self, mut object: Object) -> Key {
        let key = object.key();
        let meta = object.meta_mut();
        if meta.uid.is_empty() || !self.uids.insert(meta.uid.clone()) {
            meta.uid = format!("{INVENTED_UID}{:016x}", stable_hash(&key.path())).into();
        }
        meta.creation_timestamp.get_or_insert(self.now);
        self.objects.insert(key.clone(), object);
        key
    }

    /// Adds an object that the import has built from other objects.
    pub fn derive(&mut self, kind: Kind, manifest: Value) -> Key {
        self.insert(with_defaults(
            Object::from_json_as(kind, manifest).expect("the parts of a derived object are typed values"),
        ))
    }

    /// The same, for an object that the real cluster has and the dump lacks.
    pub fn assume(&mut self, kind: Kind, manifest: Value) -> Key {
        let key = self.derive(kind, manifest);
        self.knowledge.assumed.push(ObjectName::from_key(&key));
        key
    }

    pub fn get_mut(&mut self, key: &Key) -> &mut Object {
        self.objects.get_mut(key).expect("the key is that of an object")
    }

    pub fn of_kind(&self, kind: Kind) -> impl Iterator<Item = (&Key, &Object)> {
        self.objects.iter().filter(move |(key, _)| key.kind() == kind)
    }

    pub fn keys(&self, kind: Kind) -> Vec<Key> {
        self.of_kind(kind).map(|(key, _)| key.clone()).collect()
    }

    pub fn pods(&self) -> impl Iterator<Item = &Pod> {
        self.objects.values().filter_map(Object::as_pod)
    }

    pub fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.objects.values().filter_map(Object::as_node)
    }

    /// The objects of a kind by the UID of their controller, oldest first.
    pub fn by_controller(&self, kind: Kind) -> SortedMap<Uid, Vec<Key>> {
        let mut all: Vec<_> = self.of_kind(kind).collect();
        all.order_by_key(|(_, object)| object.meta().creation_timestamp);
        let mut found: SortedMap<Uid, Vec<Key>> = SortedMap::new();
        for (key, object) in all {
            if let Some(owner) = object.meta().controller() {
                found.entry(owner.uid.clone()).or_default().push(key.clone());
            }
        }
        found
    }

    /// The workload of the scenario that controls an object, or else the object itself.
    pub fn top(&self, key: Key) -> Option<Key> {
        let has_pods = |key: &Key| self.objects.get(key).is_some_and(|object| object.pod_spec().is_some());
        let above = |key: &Key| self.objects.get(key)?.meta().controller()?.key(key.namespace()).filter(has_pods);
        std::iter::successors(Some(key), above).last().filter(|key| self.objects.contains_key(key))
    }

    pub fn set_label(&mut self, key: &Key, label: &str, value: &str) {
        self.get_mut(key).meta_mut().labels.update(|labels| drop(labels.insert(label.into(), value.into())));
    }
}

/// Replaces the names in all objects, files and figures of usage.
pub fn mask(dump: &mut Dump) -> Mask {
    let mut mask = Mask::new(super::autoscaling::provider(dump).is_some());
    // Kueue's own labels and values would be replaced too, so its queues would find no jobs.
    for item in dump.items.values_mut() {
        let is_queue = item.kept.take_if(|(kind, _)| KueueKind::of(*kind).is_some()).is_some();
        item.is_not_modelled |= is_queue;
    }
    for (_, text) in dump.items.values_mut().filter_map(|item| item.kept.as_mut()) {
        let mut object = tree(text);
        mask.object(&mut object);
        *text = object.to_string();
    }
    for ((kind, namespace, name), mut item) in std::mem::take(&mut dump.items) {
        for name in item.messages.iter_mut().flat_map(Message::names_mut) {
            *name = mask.text(name);
        }
        if let Some(lease) = &mut item.lease {
            lease.holder = mask.text(&lease.holder);
        }
        item.shown_file = mask.file(&item.file).into();
        dump.items.insert((mask.qualified_kind(&kind), mask.text(&namespace), mask.text(&name)), item);
    }
    for files in [&mut dump.skipped, &mut dump.unused] {
        *files = files.iter().map(|(file, why)| (mask.file(file), *why)).collect();
    }
    dump.notes.rename_files(&mut |file| mask.file(file));
    for usage in &mut dump.usage {
        for name in usage.namespace.iter_mut().chain([&mut usage.name]).chain(&mut usage.container) {
            *name = mask.text(name);
        }
    }
    mask
}

fn tree(text: &str) -> Value {
    clustersim_objects::json_text::read(text).expect("the import has written this JSON")
}

fn typed(kind: Kind, text: &str, clock: Clock) -> Result<Typed, String> {
    let adjusted = || {
        let mut value = tree(text);
        clock.adjust(&mut value);
        value
    };
    let (value, mut fields) = (adjusted(), StableHasher::default());
    hash_fields(&value["spec"], &mut fields);
    let (object, removed) = match Object::from_json_as(kind, value) {
        Ok(object) => (object, Vec::new()),
        Err(why) => {
            let (value, removed) = lenient::without_wrong_values(kind, &adjusted());
            (
                Object::from_json_as(kind, value).ok().filter(|object| !object.meta().name.is_empty()).ok_or(why)?,
                removed,
            )
        }
    };
    let object = with_defaults(object);
    match defect(&object) {
        Some(why) => Err(why.to_owned()),
        None => Ok(Typed { object, fields: fields.finish(), removed }),
    }
}

fn hash_fields(value: &Value, hasher: &mut StableHasher) {
    value.as_array().into_iter().flatten().for_each(|item| hash_fields(item, hasher));
    for (name, value) in value.as_object().into_iter().flatten() {
        name.hash(hasher);
        hash_fields(value, hasher);
    }
}

/// Sets the defaults that old clusters don't have. Otherwise the first update would add them, and
/// start a roll-out.
fn with_defaults(mut object: Object) -> Object {
    if !object.kind().namespaced() {
        object.meta_mut().namespace = Name::default();
    } else if object.meta().namespace.is_empty() {
        object.meta_mut().namespace = "default".into();
    }
    object.set_defaults();
    if let Some(template) = object.template_mut() {
        template.spec.update(|spec| spec.set_defaults(false));
    } else if let Object::Pod(pod) = &mut object {
        pod.spec.update(|spec| spec.set_defaults(true));
    }
    object
}
