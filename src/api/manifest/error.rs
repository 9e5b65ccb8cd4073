//! Errors and warnings about input files, with their positions.

use std::fmt;

use clustersim_base::Order;
use clustersim_base::text::printable;

use super::tree::Place;

/// The maximum number of errors that are reported for a file. Further errors are only counted.
pub const MAX_ERRORS: usize = 20;

/// An error in an input. For example: `scenarios/burst.json:14:22: workload[0].cpu: "2x" is not a
/// quantity (expected "2" or "500m")`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InputError {
    /// The file name as the user wrote it, or `--set`.
    pub file: String,
    pub place: Option<Place>,
    /// For example `faults[0].at`. Empty if the error is about the whole file.
    pub path: String,
    pub message: String,
    /// A description of valid values.
    pub expected: Option<Box<str>>,
    /// The valid name that is most similar to the wrong one.
    pub suggestion: Option<Box<str>>,
}

impl InputError {
    pub fn new(file: &str, place: Option<Place>, path: &str, message: String) -> InputError {
        InputError { file: file.to_owned(), place, path: path.to_owned(), message, expected: None, suggestion: None }
    }

    pub fn expecting(mut self, expected: impl Into<Box<str>>) -> InputError {
        self.expected = Some(expected.into());
        self
    }

    /// The message with the hints, and without the place.
    pub fn description(&self) -> String {
        let message = printable(&self.message);
        match (&self.expected, &self.suggestion) {
            (None, None) => message.to_string(),
            (Some(expected), None) => format!("{message} (expected {expected})"),
            (None, Some(name)) => format!("{message} (did you mean \"{name}\"?)"),
            (Some(expected), Some(name)) => format!("{message} (expected {expected}; did you mean \"{name}\"?)"),
        }
    }

    /// Suggests the candidate that is most similar to `wrong`, if there is a similar one.
    pub fn suggesting<'a>(mut self, wrong: &str, candidates: impl IntoIterator<Item = &'a str>) -> InputError {
        self.suggestion = nearest(wrong, candidates).map(Into::into);
        self
    }
}

impl fmt::Display for InputError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        head(f, &self.file, self.place, &self.path)?;
        f.write_str(&self.description())
    }
}

impl std::error::Error for InputError {}

/// The message about a field that has no effect.
pub const NOT_MODELLED: &str = "not modelled";

/// The number of objects with fields that have no effect, from the warnings about one document. The
/// objects of a list are at `items[0]`, `items[1]`, ...
pub fn partly_modelled(warnings: &[Warning]) -> usize {
    let of_field = warnings.iter().filter(|warning| warning.concern == Concern::Field);
    let item = |path: &str| match path.find("items[").and_then(|at| Some(at + path[at..].find(']')?)) {
        Some(end) if !path[..end].contains("spec") => path[..end].to_owned(),
        _ => String::new(),
    };
    of_field.map(|warning| item(&warning.path)).collect::<clustersim_base::SortedSet<_>>().len()
}

/// What a warning is about. The variants are in the order of their importance for the result.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Concern {
    /// Objects of this kind have a pod template or replicas, but are only stored.
    Workload(String),
    /// Objects of this custom kind are only stored. In a real cluster, an operator may create pods
    /// for them.
    CustomKind(String),
    /// The selector of this object matches no pod.
    Selector(String),
    /// Something that is not simulated decides where or when the pods of this object run.
    Undecided(String),
    /// A valid setting that is probably a mistake.
    Mistake,
    /// A map has a key twice. kubectl accepts that, and Kustomize does not.
    RepeatedKey,
    /// An admission policy refuses this manifest.
    Denied,
    /// Any other difference from what the input seems to ask for.
    Other,
    /// Objects of this built-in kind are only stored.
    StoredKind(String),
    /// A field without effect.
    Field,
}

impl Concern {
    /// The place in the order of importance, from 0.
    pub fn rank(&self) -> usize {
        match self {
            Concern::Workload(_) => 0,
            Concern::CustomKind(_) => 1,
            Concern::Selector(_) => 2,
            Concern::Undecided(_) | Concern::Mistake | Concern::RepeatedKey | Concern::Denied => 3,
            Concern::Other => 4,
            Concern::StoredKind(_) => 5,
            Concern::Field => 6,
        }
    }
}

/// A warning about valid input that has no effect or only part of its usual effect.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Warning {
    pub concern: Concern,
    pub file: String,
    pub place: Option<Place>,
    pub path: String,
    pub message: String,
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        head(f, &self.file, self.place, &self.path)?;
        f.write_str(&printable(&self.message))
    }
}

fn head(f: &mut fmt::Formatter<'_>, file: &str, place: Option<Place>, path: &str) -> fmt::Result {
    f.write_str(&printable(file))?;
    if let Some(Place { line, column }) = place {
        write!(f, ":{line}:{column}")?;
    }
    f.write_str(": ")?;
    if path.is_empty() { Ok(()) } else { write!(f, "{}: ", printable(path)) }
}

/// Collects errors. Keeps the first [`MAX_ERRORS`] and counts the others.
#[derive(Clone, Default, Debug)]
pub struct Errors {
    found: Vec<InputError>,
    more: usize,
}

impl Errors {
    pub fn push(&mut self, error: InputError) {
        if self.found.len() < MAX_ERRORS { self.found.push(error) } else { self.more += 1 }
    }

    /// The errors that were kept, in the order in which they were added.
    pub fn found(&self) -> &[InputError] {
        &self.found
    }

    /// Whether further errors are only counted.
    pub fn is_full(&self) -> bool {
        self.found.len() >= MAX_ERRORS
    }

    pub fn is_empty(&self) -> bool {
        self.found.is_empty()
    }

    /// The number of all errors, including those that are only counted.
    pub fn count(&self) -> usize {
        self.found.len() + self.more
    }

    pub fn append(&mut self, others: Errors) {
        for error in others.found {
            self.push(error);
        }
        self.more += others.more;
    }

    /// The errors in the order of their positions. If some were only counted, a last entry reports
    /// how many.
    pub fn into_vec(mut self) -> Vec<InputError> {
        self.found.order_by(|a, b| (&a.file, a.place).cmp(&(&b.file, b.place)));
        if self.more > 0 {
            let file = self.found[0].file.clone();
            self.found.push(InputError::new(&file, None, "", format!("and {} more errors", self.more)));
        }
        self.found
    }
}

/// The candidate that is most similar to `wrong`. It needs a similarity of at least 0.6, unless one
/// of the two names begins with the other.
pub fn nearest<'a>(wrong: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<String> {
    let wrong_lower = wrong.to_lowercase();
    let mut best: Option<(f64, &str)> = None;
    // The comparison takes quadratic time, so skip very long names.
    if wrong.len() > 200 {
        return None;
    }
    for candidate in candidates {
        let lower = candidate.to_lowercase();
        let begins = wrong_lower.len() >= 3
            && (lower.starts_with(&wrong_lower) || (lower.len() >= 3 && wrong_lower.starts_with(&lower)));
        let likeness = strsim::normalized_damerau_levenshtein(&wrong_lower, &lower).max(if begins { 0.6 } else { 0.0 });
        let is_nearer =
            |(most, name)| likeness > most || (likeness == most && is_nearer_number(candidate, name, wrong));
        if likeness >= 0.6 && best.is_none_or(is_nearer) {
            best = Some((likeness, candidate));
        }
    }
    best.map(|(_, name)| name.to_owned())
}

/// Whether all three are numbers, and `one` is nearer to `wrong` than `other` is.
fn is_nearer_number(one: &str, other: &str, wrong: &str) -> bool {
    let [Ok(one), Ok(other), Ok(wrong)] = [one, other, wrong].map(str::parse::<f64>) else { return false };
    (one - wrong).abs() < (other - wrong).abs()
}

/// ` (did you mean web?)`, to follow a wrong name. Empty if no candidate is similar.
pub fn suggestion<'a>(wrong: &str, candidates: impl IntoIterator<Item = &'a str>) -> String {
    nearest(wrong, candidates).map_or_else(String::new, |near| format!(" (did you mean {near}?)"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_of_similar_numbers_is_suggested() {
        let near = |wrong| nearest(wrong, ["1.34", "1.36", "1.38"]).unwrap();
        assert_eq!([near("1.39"), near("1.31")], ["1.38", "1.34"]);
    }
}
