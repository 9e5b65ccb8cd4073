//! What `kubectl describe` shows at the end of a run.

use clustersim_base::words::grouped;
use clustersim_base::{Map, Name, Revision};
use clustersim_objects::print::page::date;
use clustersim_objects::{Key, Kind, Object};
use clustersim_simulator::engine::record::{EventObject, Inventory, Record};
use serde_json::Value;

use crate::events;
use crate::kubectl::{World, describe};

pub struct Describer<'r> {
    record: &'r Record,
    objects: Map<Key, &'r Object>,
    nodes: Vec<Name>,
    /// All objects, and the events that are not about pods. It is made when it is first needed.
    world: Option<World>,
}

impl<'r> Describer<'r> {
    pub fn new(record: &'r Record) -> Describer<'r> {
        let objects = record.inventory.objects.iter().map(|object| (object.0.key(), &*object.0)).collect();
        let nodes = record.scenario.nodes.iter().map(|node| node.name.clone()).collect();
        Describer { record, objects, nodes, world: None }
    }

    /// The description, and a note about what it lacks. `events` are those about the object.
    pub fn describe(&mut self, key: &Key, events: &[&EventObject]) -> (String, String) {
        let (record, end) = (self.record, self.record.scenario.end);
        let Some(object) = self.objects.get(key) else { return (String::new(), self.why_missing()) };
        let object = shared(object);
        let of_pod;
        // A description searches all objects for its events, and most are about pods.
        let world = if key.kind() == Kind::Pod {
            let events: Vec<EventObject> = events.iter().copied().cloned().collect();
            of_pod = World::new(events::served(&events, &self.nodes, end), end.into());
            &of_pod
        } else {
            self.world.get_or_insert_with(|| {
                let others = record.events.iter().filter(|event| event.about.key.kind() != Kind::Pod);
                let mut all = events::served(&others.cloned().collect::<Vec<_>>(), &self.nodes, end);
                all.extend(record.inventory.objects.iter().map(|object| shared(&object.0)));
                World::new(all, end.into())
            })
        };
        let text = describe::page(key.kind(), &object, world);
        match key.kind() == Kind::Node {
            true => (without_heartbeats(&text), "The Lease and the times of heartbeats are not saved.".to_owned()),
            false => (text, String::new()),
        }
    }

    fn why_missing(&self) -> String {
        let (inventory, most) = (&self.record.inventory, grouped(Inventory::MOST_OBJECTS as u64));
        let why = match (inventory.processes.is_empty(), inventory.objects.is_empty()) {
            (true, true) => "This run was saved without its objects".to_owned(),
            (false, true) => format!("A cluster with more than {most} objects is saved without them"),
            (_, false) => "The object is gone at the end, or its kind is not saved".to_owned(),
        };
        format!("{why}. sim describe shows any object at any time.")
    }
}

/// A page is made to be passed on, and any free text may have credentials.
fn shared(object: &Object) -> Value {
    let mut object = object.as_served(Revision::ZERO);
    clustersim_manifest::redact::object(&mut object);
    object
}

/// kubectl prints an error for a missing Lease, and the year 1 for a missing time.
fn without_heartbeats(text: &str) -> String {
    let never = date(&Value::Null);
    let text = text.replace(&never, &format!("{:1$}", "-", never.len()));
    text.split_inclusive('\n').filter(|line| !line.starts_with("Lease:")).collect()
}
