//! Replaces each UID in a value by the object that it identifies.
//!
//! The simulated API server derives UIDs from a counter. So they are often equal in undisturbed
//! runs, while any further request of a disturbed run shifts them.

use clustersim_base::SortedMap;

/// The number of characters in a UUID, and the position of its first dash.
const LENGTH: usize = 36;
const FIRST_DASH: usize = 8;

/// The title of the object for each UID that a run has had. `None` if it has been deleted.
#[derive(Default)]
pub struct Uids(SortedMap<String, Option<String>>);

impl Uids {
    pub fn add(&mut self, uid: &str, title: String) {
        self.0.insert(uid.to_owned(), Some(title));
    }

    pub fn mark_deleted(&mut self, uid: &str) {
        self.0.insert(uid.to_owned(), None);
    }

    /// Returns the UIDs that it has replaced.
    pub fn replace_in(&self, value: &mut String) -> Vec<String> {
        let starts = value.match_indices('-').filter_map(|(dash, _)| dash.checked_sub(FIRST_DASH));
        let candidates = starts.filter_map(|start| value.get(start..start + LENGTH));
        let known = Vec::from_iter(candidates.filter(|text| self.0.contains_key(*text)).map(str::to_owned));
        for uid in &known {
            let object = self.0[uid].as_deref().unwrap_or("a deleted object");
            *value = value.replace(uid, &format!("(the UID of {object})"));
        }
        known
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_uids_of_objects_are_replaced() {
        let [old, new, other] = [1, 2, 3].map(|it| format!("01234567-89ab-4def-bedc-ba987654321{it}"));
        let mut uids = Uids::default();
        uids.mark_deleted(&old);
        uids.add(&new, "sites/a".to_owned());
        let mut value = format!("{old} ééééx-{new}/{other}");
        assert_eq!(uids.replace_in(&mut value), [old, new]);
        assert_eq!(value, format!("(the UID of a deleted object) ééééx-(the UID of sites/a)/{other}"));
    }
}
