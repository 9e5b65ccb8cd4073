//! Decides which differences count after a controller has missed a state between two steps.
//!
//! A correct controller then has another history than in the reference: one ReplicaSet fewer, a
//! lower revision, or no backup of an object that it never saw. So a difference counts only if the
//! reference is the same before and after the gap, if it concerns a copy of a custom spec, or if a
//! new custom object gets no status.

use super::difference::Difference;
use super::random::Place;
use super::reference::{Expected, ExpectedGroup, Field, Reference, plural_of};

pub struct Gap<'r> {
    reference: &'r Reference,
    /// The last stage that the controller has finished, if there is one.
    before: Option<&'r Expected>,
    /// The stages since then, up to and including `after`.
    during: &'r [Expected],
    after: &'r Expected,
}

impl<'r> Gap<'r> {
    /// The positions are those of the first unfinished stage and of the current one.
    pub fn new(reference: &'r Reference, first: usize, current: usize) -> Gap<'r> {
        let stages = &reference.stages;
        Gap { reference, before: stages[..first].last(), during: &stages[first..=current], after: &stages[current] }
    }

    pub fn relevant(&self, all: &[Difference]) -> Vec<Difference> {
        all.iter().filter(|difference| self.counts(difference, all)).cloned().collect()
    }

    fn counts(&self, difference: &Difference, all: &[Difference]) -> bool {
        match difference {
            Difference::Down
            | Difference::Stuck { .. }
            | Difference::EndlessWrites { .. }
            | Difference::Outdated { .. }
            | Difference::NotRestored { .. }
            | Difference::Refused { .. }
            | Difference::Failed { .. } => true,
            Difference::Deleted { object } => self.keeps_object(object),
            Difference::Number { object, expected, names } if names.len() < *expected => {
                self.group_before(object).is_some_and(|group| names.len() < group.least)
            }
            Difference::Number { object, names, .. } => {
                self.group_before(object).is_none_or(|group| names.len() > group.most) && !lacks_sibling(object, all)
            }
            Difference::Field { object, path, is_custom, found, .. } => {
                let path = self.reference.masked(path);
                let is_neglected = *is_custom && found.is_empty() && self.is_status_of_new_object(object, &path);
                is_neglected || self.is_determined(object, &path)
            }
            Difference::Unequal { field, other } => {
                self.before.is_some_and(|stage| shares(stage, field, other) || shares(stage, other, field))
            }
            Difference::Changed { field } => self.during.iter().all(|stage| keeps_value(stage, field)),
        }
    }

    /// Whether none of the steps in the gap is a reason to delete an object.
    pub fn keeps_object(&self, object: &str) -> bool {
        let mut groups = self.during.iter().map(|stage| stage.groups.get(object));
        groups.all(|group| group.is_some_and(|it| it.least > 0 && it.deletions == 0))
    }

    fn group_before(&self, object: &str) -> Option<&ExpectedGroup> {
        self.before?.groups.get(object)
    }

    /// Whether the value of a field is independent of the states that the controller has seen.
    fn is_determined(&self, object: &str, path: &str) -> bool {
        let expected = self.after.groups.get(object).and_then(|group| group.fields.get(path));
        let is_as_before = self.group_before(object).is_some_and(|group| group.fields.get(path) == expected);
        let is_content = path.starts_with("spec.") || path.starts_with("data.");
        is_as_before || (is_content && expected.is_some_and(|value| self.is_in_custom_spec(value)))
    }

    /// Whether an object that is created in the gap has this field of its status in each stage.
    fn is_status_of_new_object(&self, object: &str, path: &str) -> bool {
        let is_set = |group: &ExpectedGroup| matches!(group.fields.get(path), Some(Field::Exactly(_) | Field::Exists));
        let mut groups = self.during.iter().filter_map(|stage| stage.groups.get(object));
        path.starts_with("status.") && self.group_before(object).is_none() && groups.all(is_set)
    }

    fn is_in_custom_spec(&self, value: &Field) -> bool {
        let mut fields = self.after.groups.values().filter(|group| group.is_custom).flat_map(|group| &group.fields);
        fields.any(|(path, own)| path.starts_with("spec.") && own == value)
    }
}

fn keeps_value(stage: &Expected, place: &Place) -> bool {
    stage.random.iter().any(|field| field.place == *place && field.is_kept)
}

fn shares(stage: &Expected, place: &Place, other: &Place) -> bool {
    stage.random.iter().any(|field| field.place == *place && field.copies.iter().any(|copy| copy.place == *other))
}

/// A surplus object may take the place of a missing one: `config-2` instead of `config-3`.
fn lacks_sibling(surplus: &str, all: &[Difference]) -> bool {
    all.iter().any(|difference| {
        matches!(difference, Difference::Number { object, expected, names }
            if names.len() < *expected && plural_of(object) == plural_of(surplus))
    })
}

#[cfg(test)]
mod tests {
    use clustersim_base::SortedSet;
    use serde_json::json;

    use super::super::difference::Comparison;
    use super::super::random::Snapshot;
    use super::super::state::Item;
    use super::super::trial::Played;
    use super::*;

    /// Each word is a Site: `NAME`, or `NAME:PART:VALUE`.
    fn sites(words: &str) -> Vec<Item> {
        let mut all = Vec::new();
        for word in words.split_whitespace() {
            if let [name, part, value] = Vec::from_iter(word.split(':'))[..] {
                all.push(Item::site(name, json!({ part: { "x": value } })));
            } else {
                all.push(Item::site(word, json!({})));
            }
        }
        all
    }

    #[test]
    fn only_what_is_independent_of_the_missed_state_counts() {
        for (stages, end, expected) in [
            (["", "a", ""], "a", "sites/a is left over"),
            (["a", "", "a"], "", "sites/a is missing"),
            (["a:status:1", "a:status:2", "a:status:1"], "a:status:2", "status.x of sites/a stays 2, not 1"),
            (["b:data:1", "", "a:spec:2 b:data:2"], "a:spec:2 b:data:1", "data.x of sites/b stays 1, not 2"),
            (["", "a:status:1", "a:status:1"], "a", "status.x of sites/a stays unset, not 1"),
            (["", "a:status:1", "a:status:2"], "a:status:1", ""),
            (["", "a backup", "backup"], "", ""),
            (["a:status:1", "a:status:2", "a:status:3"], "a:status:2", ""),
            (["v1", "v2", "v3"], "v2", ""),
        ] {
            let reference = Reference::of(&[&stages.map(|it| Played { items: sites(it), ..Played::default() })]);
            let comparison = Comparison {
                reference: &reference,
                expected: &reference.stages[2],
                written: &SortedSet::new(),
                before: &Snapshot::default(),
                gap: Some(Gap::new(&reference, 1, 2)),
            };
            let found = comparison.differences(&Vec::from_iter(&sites(end)), &Vec::new());
            assert_eq!(String::from_iter(found.iter().map(Difference::to_string)), expected, "{stages:?}");
        }
    }
}
