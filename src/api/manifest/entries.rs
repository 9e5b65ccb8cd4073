//! Collects the entries of a map, whose keys may be repeated or come from a merge key.

use clustersim_base::SortedMap;

use super::error::{Concern, Errors, InputError, Warning};
use super::path::Path;
use super::scalar::Dialect;
use super::short;
use super::tree::Entry;

/// The problems of a file that don't stop its parser.
pub struct Findings<'a> {
    pub file: &'a str,
    pub dialect: Dialect,
    pub errors: &'a mut Errors,
    pub warnings: Vec<Warning>,
}

impl<'a> Findings<'a> {
    pub fn new(file: &'a str, dialect: Dialect, errors: &'a mut Errors) -> Findings<'a> {
        Findings { file, dialect, errors, warnings: Vec::new() }
    }

    fn warn(&mut self, concern: Concern, entry: &Entry, map: &Path, message: String) {
        if self.warnings.len() < super::MAX_ERRORS {
            let (file, path) = (self.file.to_owned(), map.key(&entry.key).as_str().to_owned());
            self.warnings.push(Warning { concern, file, place: entry.key_place, path, message });
        }
    }
}

#[derive(Default)]
pub struct Entries {
    list: Vec<Entry>,
    /// The index of each key, and whether a merge key brought its value.
    known: SortedMap<String, (usize, bool)>,
    /// The entries of merge keys that count only if the map lacks them at its end.
    defaults: Vec<Entry>,
}

impl Entries {
    /// Adds an entry of the map at `path`. Only kubectl accepts a repeated key.
    pub fn add(&mut self, entry: Entry, path: &Path, findings: &mut Findings) {
        if self.known.get(&entry.key).is_some_and(|(_, is_merged)| !is_merged) {
            let message = format!("the key \"{}\" is given twice", short(&entry.key));
            if findings.dialect != Dialect::Kubectl {
                let error = InputError::new(findings.file, entry.key_place, path.key(&entry.key).as_str(), message);
                return findings.errors.push(error);
            }
            findings.warn(Concern::RepeatedKey, &entry, path, format!("{message}: kubectl takes the last value"));
        }
        self.set(entry, false);
    }

    /// Adds the maps of a merge key (<https://yaml.org/type/merge.html>), of which earlier ones
    /// have precedence. For kubectl, they also replace the keys that stand before the merge key.
    pub fn merge(&mut self, maps: Vec<Vec<Entry>>, path: &Path, findings: &mut Findings) {
        if findings.dialect != Dialect::Kubectl {
            return self.defaults.extend(maps.into_iter().flatten());
        }
        for entry in maps.into_iter().rev().flatten() {
            if let Some((index, false)) = self.known.get(&entry.key) {
                let message = "for kubectl, the later merge key (\"<<\") replaces this value".to_owned();
                findings.warn(Concern::Mistake, &self.list[*index], path, message);
            }
            self.set(entry, true);
        }
    }

    pub fn finish(mut self) -> Vec<Entry> {
        for entry in std::mem::take(&mut self.defaults) {
            if !self.known.contains_key(&entry.key) {
                self.set(entry, true);
            }
        }
        self.list
    }

    fn set(&mut self, entry: Entry, is_merged: bool) {
        if let Some((index, was_merged)) = self.known.get_mut(&entry.key) {
            (self.list[*index], *was_merged) = (entry, is_merged);
        } else {
            self.known.insert(entry.key.clone(), (self.list.len(), is_merged));
            self.list.push(entry);
        }
    }
}
