//! The warnings of an import. Each finding gets one line, however many objects it concerns.

use clustersim_base::SortedSet;
use clustersim_base::words::line_of;

/// Findings with their subjects, in the order in which they first occurred.
#[derive(Default)]
pub struct ImportNotes(Vec<(String, SortedSet<String>)>);

impl ImportNotes {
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
        self.0.iter().map(|(finding, subjects)| format!("{finding}: {}", line_of(subjects, verbose))).collect()
    }
}
