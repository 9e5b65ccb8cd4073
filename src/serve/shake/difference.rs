//! How the end of a disturbed stage differs from the reference.

use std::fmt;

use clustersim_base::{Order, SortedSet};
use serde::{Deserialize, Serialize};

use super::gap::Gap;
use super::random::{self, Place, Snapshot};
use super::reference::{Expected, ExpectedGroup, Field, Group, Reference, deletions, plural_of};
use super::state::{DELETION, HEALTHY, Item, SECRET};
use crate::session::troubles::Trace;

/// Objects are named `PLURAL/NAME`, with `*` for a random word.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Difference {
    /// The controller has ended, and sends no request any more.
    Down,
    Stuck {
        object: String,
        finalizers: Vec<String>,
    },
    /// The controller has deleted an object that it otherwise keeps.
    Deleted {
        object: String,
    },
    /// `names` are those of the objects that exist.
    Number {
        object: String,
        expected: usize,
        names: Vec<String>,
    },
    /// `found` and `expected` are empty if the field is not set.
    Field {
        object: String,
        path: String,
        is_custom: bool,
        found: Vec<String>,
        expected: Vec<String>,
    },
    /// Two fields have different random values, but the same one in each undisturbed run.
    Unequal {
        #[serde(flatten)]
        field: Place,
        other: Place,
    },
    /// The controller has replaced a random value that it otherwise keeps.
    Changed {
        #[serde(flatten)]
        field: Place,
    },
    /// A container runs with an older value than its ConfigMap or Secret has. `values` has the old
    /// and the new one, unless they are secret or files.
    Outdated {
        #[serde(flatten)]
        field: Place,
        values: Option<[String; 2]>,
    },
    /// The controller does not undo the deletion of an object, or the edit of its field.
    NotRestored {
        object: String,
        path: Option<String>,
    },
    /// A step can't make its write, as when a webhook gives no answer.
    Refused {
        step: String,
        why: String,
    },
    EndlessWrites {
        object: String,
    },
    /// An expectation, a step or an invariant has failed.
    Failed {
        what: String,
        seen: String,
    },
}

impl Difference {
    /// The difference that says the most has the lowest rank.
    fn rank(&self) -> u8 {
        match self {
            Difference::Down
            | Difference::Stuck { .. }
            | Difference::Deleted { .. }
            | Difference::NotRestored { .. }
            | Difference::Refused { .. } => 0,
            Difference::Field { path, .. } if path.starts_with("metadata.annotations") => 5,
            Difference::Field { is_custom: true, path, expected, .. }
                if path.starts_with("status") && expected.iter().any(|value| value != "a time") =>
            {
                1
            }
            Difference::Number { .. }
            | Difference::Unequal { .. }
            | Difference::Changed { .. }
            | Difference::Outdated { .. } => 2,
            Difference::Field { expected, .. } if !expected.is_empty() => 3,
            Difference::Field { .. } | Difference::EndlessWrites { .. } | Difference::Failed { .. } => 4,
        }
    }

    /// A text that is equal for like differences of two runs.
    pub fn signature(&self, reference: &Reference) -> String {
        match self {
            Difference::Down => "down".to_owned(),
            Difference::Stuck { object, .. } => format!("stuck {object}"),
            Difference::Deleted { object } => format!("deleted {object}"),
            Difference::Number { object, expected, names } => format!("{object} {:?}", names.len().cmp(expected)),
            Difference::Field { object, path, found, .. } => {
                // A value of only letters is the name of a state. Others may differ in each run.
                let states = found.iter().filter(|value| value.chars().all(char::is_alphabetic));
                format!("{object} {} {:?}", reference.masked(path), Vec::from_iter(states))
            }
            Difference::Unequal { field, other } => format!("unequal {field} {other}"),
            Difference::Changed { field } => format!("changed {field}"),
            Difference::Outdated { field, .. } => format!("outdated {}", field.object),
            Difference::NotRestored { object, .. } => format!("not restored {object}"),
            Difference::Refused { step, .. } => format!("refused {step}"),
            Difference::EndlessWrites { .. } => "endless".to_owned(),
            Difference::Failed { what, .. } => what.clone(),
        }
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = |values: &[String]| {
            if values.is_empty() { "unset".to_owned() } else { clustersim_manifest::short(&values.join(", ")) }
        };
        match self {
            Difference::Down => f.write_str("the controller does not come back"),
            Difference::Stuck { object, finalizers } if finalizers.is_empty() => {
                write!(f, "{object} stays in deletion")
            }
            Difference::Stuck { object, finalizers } => {
                write!(f, "the finalizer {} keeps {object}", finalizers.join(", "))
            }
            Difference::Deleted { object } => write!(f, "it deletes {object}, which it otherwise keeps"),
            Difference::Number { object, names, .. } if names.is_empty() => write!(f, "{object} is missing"),
            Difference::Number { expected: 0, names, .. } if names.len() == 1 => write!(f, "{} is left over", names[0]),
            Difference::Number { object, expected, names } => {
                write!(f, "the number of {object} stays {}, not {expected}", names.len())
            }
            Difference::Field { object, path, expected, .. } if expected.is_empty() && path.starts_with("metadata") => {
                write!(f, "{object} keeps {path}")
            }
            Difference::Field { object, path, found, expected, .. } if shown(found) == shown(expected) => {
                write!(f, "{path} of {object} keeps another value")
            }
            Difference::Field { object, path, found, expected, .. } => {
                write!(f, "{path} of {object} stays {}, not {}", shown(found), shown(expected))
            }
            Difference::Unequal { field, other } => write!(f, "{field} no longer matches {other}"),
            Difference::Changed { field } => write!(f, "it changes {field}, which it otherwise keeps"),
            Difference::Outdated { field, values: Some([old, new]) } => {
                write!(f, "{} still runs with {old} in {}, not {new}", field.object, field.path)
            }
            Difference::Outdated { field, values: None } => {
                write!(f, "{} still runs with an old value in {}", field.object, field.path)
            }
            Difference::NotRestored { object, path: None } => write!(f, "{object} does not come back"),
            Difference::NotRestored { object, path: Some(path) } => write!(f, "{path} of {object} is not restored"),
            Difference::Refused { step, why } => write!(f, "\"{step}\" stays refused: {why}"),
            Difference::EndlessWrites { object } => write!(f, "it never stops writing {object}"),
            Difference::Failed { what, seen } => write!(f, "\"{what}\" fails: {seen}"),
        }
    }
}

/// Compares custom objects, and the kinds that the controller writes. Simulated controllers derive
/// the others from these, in ways that depend on their history.
pub struct Comparison<'a> {
    pub reference: &'a Reference,
    pub expected: &'a Expected,
    /// The resources that the controller has written, in this run or in the reference.
    pub written: &'a SortedSet<String>,
    /// The values when the controller last finished a stage.
    pub before: &'a Snapshot,
    pub gap: Option<Gap<'a>>,
}

impl Comparison<'_> {
    /// The differences by their rank. `trace` is that of the stage.
    pub fn differences(&self, items: &[&Item], trace: &Trace) -> Vec<Difference> {
        let all = self.relevant(self.of_objects(items, trace));
        if !all.is_empty() || self.expected.random.is_empty() {
            return all;
        }
        self.relevant(random::differences(&self.expected.random, self.before, &Snapshot::of(items, self.reference)))
    }

    fn relevant(&self, all: Vec<Difference>) -> Vec<Difference> {
        if let Some(gap) = &self.gap { gap.relevant(&all) } else { all }
    }

    fn of_objects(&self, items: &[&Item], trace: &Trace) -> Vec<Difference> {
        let items =
            Vec::from_iter(items.iter().copied().filter(|item| item.is_custom || self.is_written(&item.plural)));
        let mut groups = self.reference.groups(&items);
        for (title, expected) in &self.expected.groups {
            if expected.is_custom || self.is_written(plural_of(title)) {
                groups.entry(title.clone()).or_default();
            }
        }
        let mut all = Vec::new();
        for (title, group) in &groups {
            all.extend(self.of_group(title, group, trace));
        }
        all.order_by_key(Difference::rank);
        all
    }

    fn is_written(&self, plural: &str) -> bool {
        self.written.iter().any(|resource| plural_of(resource) == plural)
    }

    fn of_group(&self, title: &str, group: &Group, trace: &Trace) -> Vec<Difference> {
        let object = title.to_owned();
        let expected = self.expected.groups.get(title);
        let wanted = expected.map_or(0, |it| group.items.len().clamp(it.least, it.most));
        // Any pod may be replaced at any time.
        let is_lost =
            |it: &ExpectedGroup| it.least > 0 && plural_of(title) != "pods" && deletions(trace, title) > it.deletions;
        if expected.is_some_and(is_lost) && self.gap.as_ref().is_none_or(|gap| gap.keeps_object(title)) {
            vec![Difference::Deleted { object }]
        } else if let Some(finalizers) = group.items.iter().find_map(|item| item.held_by())
            && expected.is_none_or(|it| !it.fields.contains_key(DELETION))
        {
            vec![Difference::Stuck { object, finalizers }]
        } else if wanted != group.items.len() {
            vec![Difference::Number {
                object,
                expected: wanted,
                names: group.items.iter().map(|it| it.title()).collect(),
            }]
        } else {
            expected.map(|expected| self.of_fields(title, group, expected)).unwrap_or_default()
        }
    }

    fn of_fields(&self, title: &str, group: &Group, expected: &ExpectedGroup) -> Vec<Difference> {
        let is_custom = expected.is_custom;
        let has_own_status = is_custom || self.written.contains(&format!("{}/status", plural_of(title)));
        let paths: SortedSet<&String> = group.fields.keys().chain(expected.fields.keys()).collect();
        let mut all = Vec::new();
        for path in paths.into_iter().filter(|path| has_own_status || !path.starts_with("status.")) {
            let found = group.fields.get(path).cloned().unwrap_or_default();
            let wanted = match expected.fields.get(path) {
                None => Vec::new(),
                Some(Field::Exactly(values)) if *values != found => values.clone(),
                Some(Field::Exists) if found.is_empty() => vec!["set".to_owned()],
                Some(Field::Exactly(_) | Field::Exists | Field::MayExist) => continue,
            };
            let mut own_paths = group.items.iter().flat_map(|item| item.fields.keys());
            let path = own_paths.find(|own| self.reference.masked(own) == *path).unwrap_or(path).clone();
            if self.is_of_passed_condition(&path, group, expected) {
                continue;
            }
            all.push(Difference::Field {
                object: title.to_owned(),
                path,
                is_custom,
                found: public(found),
                expected: public(wanted),
            });
        }
        all
    }

    /// Whether a path belongs to a condition such as `Progressing` that is false on one side, and
    /// absent on the other. A controller that misses a passing state never adds its condition.
    fn is_of_passed_condition(&self, path: &str, group: &Group, expected: &ExpectedGroup) -> bool {
        let Some((name, _)) = path.strip_prefix("status.conditions[").and_then(|rest| rest.split_once(']')) else {
            return false;
        };
        let status = format!("status.conditions[{name}].status");
        let found = Vec::from_iter(group.items.iter().filter_map(|item| item.fields.get(&status)).flatten().cloned());
        let values = match expected.fields.get(&self.reference.masked(&status)) {
            None if !found.is_empty() => &found,
            Some(Field::Exactly(values)) if found.is_empty() => values,
            None | Some(Field::Exactly(_) | Field::Exists | Field::MayExist) => return false,
        };
        !HEALTHY.contains(&name) && values.iter().all(|value| value == "False")
    }
}

fn public(values: Vec<String>) -> Vec<String> {
    values.into_iter().map(|value| if value.starts_with(SECRET) { "a secret".to_owned() } else { value }).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::super::trial::Played;
    use super::*;

    fn site(name: &str, status: Value) -> Item {
        Item::site(name, json!({ "status": status }))
    }

    /// The differences from the first stage of the reference.
    fn compared(reference: &Reference, items: &[&Item]) -> Vec<Difference> {
        let comparison = Comparison {
            reference,
            expected: &reference.stages[0],
            written: &SortedSet::new(),
            before: &Snapshot::default(),
            gap: None,
        };
        comparison.differences(items, &Trace::new())
    }

    #[test]
    fn a_false_condition_may_be_absent_unless_it_tells_the_health() {
        for (name, status, is_alike) in
            [("Progressing", "False", true), ("Progressing", "True", false), ("Ready", "False", false)]
        {
            let with = site("a", json!({ "conditions": [{ "type": name, "status": status, "reason": "Any" }] }));
            let without = site("a", json!({}));
            for (usual, found) in [(&with, &without), (&without, &with)] {
                let reference = Reference::of(&[&[Played { items: vec![usual.clone()], ..Played::default() }]]);
                assert_eq!(compared(&reference, &[found]).is_empty(), is_alike, "{name} {status}");
            }
        }
    }

    #[test]
    fn random_names_and_values_pass_and_all_else_is_compared() {
        let usual = |random: &str| site(&format!("a-{random}"), json!({ "phase": "Up", "token": random }));
        let runs = ["x1", "x2"].map(|random| [Played { items: vec![usual(random)], ..Played::default() }]);
        let reference = Reference::of(&[&runs[0], &runs[1]]);
        for (items, words) in [
            (vec![usual("x3")], ""),
            (vec![], "sites/a-* is missing"),
            (vec![usual("x3"), usual("x4")], "the number of sites/a-* stays 2, not 1"),
            (vec![usual("x3"), site("b", json!({}))], "sites/b is left over"),
            (
                vec![site("a-y", json!({ "phase": "Down", "token": "y" }))],
                "status.phase of sites/a-* stays Down, not Up",
            ),
            (vec![site("a-y", json!({ "phase": "Up" }))], "status.token of sites/a-* stays unset, not set"),
            (
                vec![site("a-y", json!({ "phase": "Up", "token": "y", "error": 1 }))],
                "status.error of sites/a-* stays 1, not unset",
            ),
        ] {
            let found = compared(&reference, &Vec::from_iter(&items));
            assert_eq!(String::from_iter(found.iter().map(Difference::to_string)), words);
        }
    }
}
