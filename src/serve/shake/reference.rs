//! What undisturbed runs have in common.
//!
//! A word of a name or a path that some of them lack is random, and becomes `*`. The objects whose
//! names are then equal form a group, and groups are compared.

use clustersim_base::{Duration, Order, SortedMap, SortedSet};
use clustersim_simulator::engine::plan::ClientVerb;
use serde::{Deserialize, Serialize};

use super::random::{self, Place, RandomField, Snapshot};
use super::settings::Upkeep;
use super::state::{Fields, Item};
use super::trial::Played;
use crate::session::troubles::{Act, Trace};

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Reference {
    /// The words that all runs have.
    words: SortedSet<String>,
    /// The resources that the controller writes, such as `pods` and `pods/status`.
    pub written: SortedSet<String>,
    pub stages: Vec<Expected>,
    pub upkeep: Upkeep,
}

/// The end of one stage.
#[derive(Clone, Serialize, Deserialize)]
pub struct Expected {
    pub groups: SortedMap<String, ExpectedGroup>,
    pub random: Vec<RandomField>,
    /// The virtual time up to the last change.
    pub length: Duration,
    /// Whether the controller stops writing.
    pub is_silent: bool,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct ExpectedGroup {
    pub is_custom: bool,
    pub least: usize,
    pub most: usize,
    /// How often the controller deletes such an object in the stage, at most.
    pub deletions: usize,
    pub fields: SortedMap<String, Field>,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub enum Field {
    Exactly(Vec<String>),
    Exists,
    MayExist,
}

/// The objects of one run that have the same masked title.
#[derive(Default)]
pub struct Group<'i> {
    pub items: Vec<&'i Item>,
    /// The values of all objects, by masked paths.
    pub fields: Fields,
}

fn is_separator(letter: char) -> bool {
    !letter.is_alphanumeric()
}

fn words_of(run: &[Played]) -> SortedSet<&str> {
    let mut texts = SortedSet::new();
    for stage in run {
        texts.extend(stage.trace.iter().filter_map(|(point, _)| point.name.as_ref()));
        for item in &stage.items {
            texts.insert(&item.name);
            texts.extend(item.fields.keys());
        }
    }
    texts.into_iter().flat_map(|text| text.split(is_separator)).collect()
}

pub fn written_resources(trace: &Trace) -> impl Iterator<Item = String> {
    trace.iter().filter(|(_, act)| matches!(act, Act::Write { .. })).map(|(point, _)| point.resource.clone())
}

/// The plural in a title or in the name of a subresource.
pub fn plural_of(title: &str) -> &str {
    title.split('/').next().unwrap_or_default()
}

/// How often a trace deletes the object with this title.
pub fn deletions(trace: &Trace, title: &str) -> usize {
    let deletes = trace.iter().map(|(point, _)| point).filter(|point| point.verb == ClientVerb::Delete);
    deletes.filter(|point| title.split_once('/') == point.name.as_deref().map(|name| (&*point.resource, name))).count()
}

impl Reference {
    /// All runs have the same stages.
    pub fn of(runs: &[&[Played]]) -> Reference {
        let words = Vec::from_iter(runs.iter().map(|run| words_of(run)));
        let common = words[0].iter().filter(|word| words.iter().all(|of_run| of_run.contains(*word)));
        let mut reference = Reference { words: common.map(|word| word.to_string()).collect(), ..Reference::default() };
        reference.written = runs.iter().copied().flatten().flat_map(|it| written_resources(&it.trace)).collect();
        let mut before = Vec::new();
        for stage in 0..runs[0].len() {
            let played = Vec::from_iter(runs.iter().map(|run| &run[stage]));
            reference.stages.push(reference.expected(&played));
            let ends = Vec::from_iter(played.iter().map(|it| Snapshot::of(&Vec::from_iter(&it.items), &reference)));
            reference.stages[stage].random = random::learn(&reference, &ends, &before);
            before = ends;
        }
        reference.upkeep = Upkeep::of(runs, &reference);
        reference
    }

    fn expected(&self, runs: &[&Played]) -> Expected {
        let of_runs = Vec::from_iter(runs.iter().map(|run| self.groups(&Vec::from_iter(&run.items))));
        let titles: SortedSet<&String> = of_runs.iter().flat_map(|groups| groups.keys()).collect();
        let absent = Group::default();
        let mut groups = SortedMap::new();
        for title in titles {
            let versions = Vec::from_iter(of_runs.iter().map(|groups| groups.get(title).unwrap_or(&absent)));
            let counts = versions.iter().map(|group| group.items.len());
            let group = ExpectedGroup {
                is_custom: versions.iter().flat_map(|group| &group.items).any(|item| item.is_custom),
                least: counts.clone().min().unwrap_or_default(),
                most: counts.max().unwrap_or_default(),
                deletions: runs.iter().map(|run| deletions(&run.trace, title)).max().unwrap_or_default(),
                fields: common_fields(&versions),
            };
            groups.insert(title.clone(), group);
        }
        Expected {
            groups,
            random: Vec::new(),
            length: runs.iter().map(|run| run.length).max().unwrap_or_default(),
            is_silent: runs.iter().all(|run| run.idle_writes == 0),
        }
    }

    pub fn masked(&self, text: &str) -> String {
        let mut masked = String::new();
        for part in text.split_inclusive(is_separator) {
            let (word, separator) = part.split_at(part.trim_end_matches(is_separator).len());
            masked.extend([if word.is_empty() || self.words.contains(word) { word } else { "*" }, separator]);
        }
        masked
    }

    /// The title of an object's group.
    pub fn title(&self, item: &Item) -> String {
        format!("{}/{}", item.plural, self.masked(&item.name))
    }

    /// Whether the controller writes the resource or the status that has this field.
    pub fn writes(&self, place: &Place) -> bool {
        let plural = plural_of(&place.object);
        if place.path.starts_with("status.") {
            self.written.contains(&format!("{plural}/status"))
        } else {
            self.written.iter().any(|resource| plural_of(resource) == plural)
        }
    }

    pub fn groups<'i>(&self, items: &[&'i Item]) -> SortedMap<String, Group<'i>> {
        let mut groups: SortedMap<String, Group> = SortedMap::new();
        for item in items {
            let group = groups.entry(self.title(item)).or_default();
            group.items.push(item);
            for (path, values) in &item.fields {
                let all = group.fields.entry(self.masked(path)).or_default();
                all.extend_from_slice(values);
                all.order();
            }
        }
        groups
    }

    /// The objects whose number differs between the runs, and the compared fields that do.
    pub fn varying(&self) -> SortedSet<String> {
        let mut all = SortedSet::new();
        for (title, group) in self.stages.iter().flat_map(|stage| &stage.groups) {
            if group.least < group.most {
                all.insert(format!("the number of {title}"));
                continue;
            }
            for (path, _) in group.fields.iter().filter(|(_, field)| !matches!(field, Field::Exactly(_))) {
                if group.is_custom || self.writes(&Place { object: title.clone(), path: path.clone() }) {
                    all.insert(format!("{title}:{path}"));
                }
            }
        }
        all
    }
}

fn common_fields(versions: &[&Group]) -> SortedMap<String, Field> {
    let mut fields = SortedMap::new();
    for (path, values) in versions.iter().flat_map(|group| &group.fields) {
        fields.entry(path.clone()).or_insert_with(|| {
            if versions.iter().all(|other| other.fields.get(path) == Some(values)) {
                Field::Exactly(values.clone())
            } else if versions.iter().all(|other| other.fields.contains_key(path)) {
                Field::Exists
            } else {
                Field::MayExist
            }
        });
    }
    fields
}
