//! Applies field selectors to custom objects. Their paths are those of the requested version, which
//! an object has only after its conversion and its defaults. So the simulated API server never gets
//! these terms.

use clustersim_apiserver::catalog::Resource;
use clustersim_apiserver::rest;
use clustersim_base::SortedMap;
use clustersim_objects::{Key, Stored};
use clustersim_protocol::wire::api::{Scope, WatchEvent};
use clustersim_protocol::wire::field_selector::FieldTerm;

pub struct Selection {
    resource: Resource,
    terms: Vec<FieldTerm>,
    /// The last version of each object that a watch has selected.
    selected: SortedMap<Key, Stored>,
}

impl Selection {
    /// Removes the terms about a custom object's own fields from the scope. `None` if it has none.
    pub fn take(resource: &Resource, scope: &mut Scope) -> Option<Selection> {
        let selectable = &resource.custom.as_ref()?.selectable_fields;
        let is_own = |term: &mut FieldTerm| term.paths.iter().any(|path| selectable.iter().any(|it| *it == **path));
        let terms = Vec::from_iter(scope.fields.extract_if(.., is_own));
        (!terms.is_empty()).then(|| Selection { resource: resource.clone(), terms, selected: SortedMap::new() })
    }

    /// The object must have been converted.
    pub fn matches(&self, stored: &Stored) -> bool {
        let view = rest::view(&self.resource, stored);
        self.terms.iter().all(|term| term.matches_json(&view))
    }

    /// Notes the objects that were selected when the watch began.
    pub fn begin_with(&mut self, items: Vec<Stored>) {
        self.selected = items.into_iter().map(|stored| (stored.key.clone(), stored)).collect();
    }

    /// The event for the client. An object that enters the selection is added, and one that leaves
    /// it is deleted.
    pub fn translate(&mut self, event: WatchEvent) -> Option<WatchEvent> {
        match event {
            WatchEvent::Added(new) | WatchEvent::Modified(new) if self.matches(&new) => {
                let is_known = self.selected.insert(new.key.clone(), new.clone()).is_some();
                Some(if is_known { WatchEvent::Modified(new) } else { WatchEvent::Added(new) })
            }
            WatchEvent::Added(new) | WatchEvent::Modified(new) => {
                let old = self.selected.remove(&new.key)?;
                Some(WatchEvent::Deleted(Stored { object: old.object, ..new }))
            }
            WatchEvent::Deleted(last) => self.selected.remove(&last.key).map(|_| WatchEvent::Deleted(last)),
            WatchEvent::Bookmark(_) | WatchEvent::End(_) => Some(event),
        }
    }
}
