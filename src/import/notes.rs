//! The warnings of an import. Each finding gets one line, however many objects it concerns.

use clustersim_base::SortedSet;

/// A line names objects or files until their names have this many bytes.
const NAMES_BYTES: usize = 140;

/// Findings with their subjects, in the order in which they first occurred.
#[derive(Default)]
pub struct Notes(Vec<(String, SortedSet<String>)>);

impl Notes {
    pub fn add(&mut self, finding: impl AsRef<str>, subject: impl ToString) {
        match self.0.iter_mut().find(|(known, _)| known == finding.as_ref()) {
            Some((_, subjects)) => drop(subjects.insert(subject.to_string())),
            None => self.0.push((finding.as_ref().to_owned(), [subject.to_string()].into())),
        }
    }

    /// Keeps only the file and line at the beginning of each subject, and renames the file.
    pub fn rename_files(&mut self, rename: &mut dyn FnMut(&str) -> String) {
        for (_, subjects) in &mut self.0 {
            *subjects = subjects.iter().map(|subject| rename(subject.split(": ").next().unwrap_or_default())).collect();
        }
    }

    pub fn lines(&self, verbose: bool) -> Vec<String> {
        self.0.iter().map(|(finding, subjects)| format!("{finding}: {}", some_of(subjects, verbose))).collect()
    }
}

/// `a, b, c, d, e and 3 more`, or all names if `verbose`.
pub fn some_of(names: impl IntoIterator<Item = impl ToString>, verbose: bool) -> String {
    let names: Vec<String> = names.into_iter().map(|name| name.to_string()).collect();
    let fits = |count: &usize| names[..*count].iter().map(String::len).sum::<usize>() < NAMES_BYTES;
    let named = (0..names.len()).take_while(fits).count();
    if verbose || named == names.len() {
        return names.join(", ");
    }
    format!("{} and {} more", names[..named].join(", "), names.len() - named)
}
