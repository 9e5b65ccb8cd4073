//! Joins the records of several hosts. In the joint record, the name of each container and image
//! begins with `HOST/`, and the subject of a command or of an engine is `HOST/` alone.

use clustersim_base::{Name, Order, SortedMap};

use super::host::{HostRecord, UpResult, What};
use super::story::{Note, NoteId, Story};

/// A note of the host with this index.
pub type HostNote = (usize, NoteId);

/// The name of a container or image in a joint record. A single host has no name.
pub fn on_host(host: &str, name: &str) -> Name {
    if host.is_empty() { Name::new(name) } else { format!("{host}/{name}").into() }
}

/// Joins the records of hosts with their names. `causes` replaces the causes of some notes. Only
/// the first host has run `docker compose up`.
pub fn join(records: Vec<(Name, HostRecord)>, causes: &SortedMap<HostNote, HostNote>) -> HostRecord {
    let up = records.first().map_or(UpResult::Started(Default::default()), |(_, record)| record.up.clone());
    let (facts, containers, story, tags) = (Vec::new(), Vec::new(), Story::default(), Vec::new());
    let (mut all, mut notes) = (HostRecord { facts, containers, up, story, tags }, Vec::new());
    for (number, (host, mut record)) in records.into_iter().enumerate() {
        if !host.is_empty() {
            rename(&host, &mut record);
        }
        // The facts of a single host may be many, and are not copied.
        if number == 0 {
            all.facts = record.facts
        } else {
            all.facts.append(&mut record.facts)
        }
        all.containers.extend(record.containers);
        all.tags.extend(record.tags);
        all.story.failures.extend(record.story.failures);
        all.story.services.extend(record.story.services);
        notes.extend(record.story.notes.into_iter().enumerate().map(|(id, note)| ((number, id), note)));
        if number > 0 {
            all.facts.order_by_key(|fact| (matches!(fact.what, What::Overrun(_)), fact.at));
            all.tags.order_by_key(|change| change.at);
            notes.order_by_key(|(_, note)| note.at);
        }
    }
    let places: SortedMap<HostNote, NoteId> = notes.iter().enumerate().map(|(place, (id, _))| (*id, place)).collect();
    let placed = |(id, note): (HostNote, Note)| {
        let cause = causes.get(&id).copied().or(note.cause.map(|cause| (id.0, cause)));
        Note { cause: cause.map(|cause| places[&cause]), ..note }
    };
    all.story.notes = notes.into_iter().map(placed).collect();
    all
}

fn rename(host: &str, record: &mut HostRecord) {
    for fact in &mut record.facts {
        fact.subject = on_host(host, &fact.subject);
        if let What::Event(event) = &mut fact.what {
            for (_, old) in event.attributes.iter_mut().filter(|(name, _)| *name == *"oldName") {
                *old = format!("/{host}{old}");
            }
        }
    }
    for note in &mut record.story.notes {
        if note.container.is_empty() {
            note.text = format!("{} (on {host})", note.text);
        } else {
            note.container = on_host(host, &note.container);
        }
    }
    record.story.failures.iter_mut().for_each(|failure| failure.host = on_host(host, ""));
    let names = record.containers.iter_mut().map(|(name, _)| name);
    names.chain(record.tags.iter_mut().map(|change| &mut change.name)).for_each(|name| *name = on_host(host, name));
    let services = record.story.services.iter().map(|(name, service)| (on_host(host, name), on_host(host, service)));
    record.story.services = services.collect();
}
