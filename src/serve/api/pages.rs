//! Keeps the lists that clients read in pages, so that a page costs no more than its own items.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use clustersim_objects::{Kind, Stored};
use clustersim_protocol::wire::api::Scope;

/// The most lists that are kept. The next page of any other list needs the whole list again.
const MOST_LISTS: usize = 32;

/// Identifies the items of a list.
#[derive(PartialEq)]
pub struct ListId {
    pub kind: Kind,
    pub scope: Scope,
    pub resource_version: u64,
}

/// The lists whose last page is not sent yet. The one that was read last is at the end.
#[derive(Default)]
pub struct OpenLists(RefCell<VecDeque<(ListId, Rc<Vec<Stored>>)>>);

impl OpenLists {
    pub fn get(&self, id: &ListId) -> Option<Rc<Vec<Stored>>> {
        self.0.borrow().iter().find(|(known, _)| known == id).map(|(_, items)| items.clone())
    }

    pub fn keep(&self, id: ListId, items: Rc<Vec<Stored>>) {
        self.close(&id);
        let mut lists = self.0.borrow_mut();
        if lists.len() == MOST_LISTS {
            lists.pop_front();
        }
        lists.push_back((id, items));
    }

    pub fn close(&self, id: &ListId) {
        self.0.borrow_mut().retain(|(known, _)| known != id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_that_was_read_longest_ago_makes_room() {
        let id = |resource_version| ListId { kind: Kind::Pod, scope: Scope::all(), resource_version };
        let lists = OpenLists::default();
        for version in (1..=MOST_LISTS as u64).chain([1, 100]) {
            lists.keep(id(version), Rc::default());
        }
        lists.close(&id(3));
        assert_eq!([1, 2, 3, 4, 100].map(|it| lists.get(&id(it)).is_some()), [true, false, false, true, true]);
        assert!(lists.get(&ListId { kind: Kind::Node, ..id(1) }).is_none());
    }
}
