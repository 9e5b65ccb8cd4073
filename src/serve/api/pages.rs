//! Keeps the lists that clients read in pages, so that a page costs no more than its own items.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use clustersim_objects::{Kind, Stored};
use clustersim_protocol::wire::api::Scope;
use tokio::time::Instant;

/// The most lists that are kept. The next page of any other list needs the whole list again.
const MOST_LISTS: usize = 32;
/// How long a list is kept without a request for its next page. It holds old versions of objects.
const PATIENCE: Duration = Duration::from_secs(60);

/// Identifies the items of a list.
#[derive(PartialEq)]
pub struct ListId {
    pub kind: Kind,
    pub scope: Scope,
    pub resource_version: u64,
}

struct OpenList {
    id: ListId,
    items: Rc<Vec<Stored>>,
    read_at: Instant,
}

/// The lists whose last page is not sent yet. The one that was read last is at the end.
#[derive(Default)]
pub struct OpenLists(RefCell<VecDeque<OpenList>>);

impl OpenLists {
    pub fn get(&self, id: &ListId) -> Option<Rc<Vec<Stored>>> {
        self.0.borrow().iter().find(|list| list.id == *id).map(|list| list.items.clone())
    }

    pub fn keep(&self, now: Instant, id: ListId, items: Rc<Vec<Stored>>) {
        self.close(&id);
        let mut lists = self.0.borrow_mut();
        if lists.len() == MOST_LISTS {
            lists.pop_front();
        }
        lists.push_back(OpenList { id, items, read_at: now });
    }

    pub fn close(&self, id: &ListId) {
        self.0.borrow_mut().retain(|list| list.id != *id);
    }

    pub fn close_abandoned(&self, now: Instant) {
        self.0.borrow_mut().retain(|list| now < list.read_at + PATIENCE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(resource_version: u64) -> ListId {
        ListId { kind: Kind::Pod, scope: Scope::all(), resource_version }
    }

    #[test]
    fn a_list_is_closed_when_its_client_stops_asking() {
        let (lists, start) = (OpenLists::default(), Instant::now());
        lists.keep(start, id(1), Rc::default());
        lists.keep(start, id(2), Rc::default());
        lists.keep(start + PATIENCE / 2, id(1), Rc::default());
        lists.close_abandoned(start + PATIENCE);
        assert_eq!([1, 2].map(|it| lists.get(&id(it)).is_some()), [true, false]);
    }

    #[test]
    fn the_list_that_was_read_longest_ago_makes_room() {
        let lists = OpenLists::default();
        for version in (1..=MOST_LISTS as u64).chain([1, 100]) {
            lists.keep(Instant::now(), id(version), Rc::default());
        }
        lists.close(&id(3));
        assert_eq!([1, 2, 3, 4, 100].map(|it| lists.get(&id(it)).is_some()), [true, false, false, true, true]);
        assert!(lists.get(&ListId { kind: Kind::Node, ..id(1) }).is_none());
    }
}
