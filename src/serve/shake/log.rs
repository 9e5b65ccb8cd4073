//! Finds the errors in a controller's log. Logs have no common format, so this goes by words.

use clustersim_base::{SortedMap, SortedSet};
use serde::{Deserialize, Serialize};

/// The start of the lines that `sim shake` adds.
pub const OWN_LINE: &str = "--- sim shake: ";
const ERROR_WORDS: [&str; 6] = ["error", "exception", "panic", "fatal", "failed", "cannot"];
/// The API server's words for a write from an outdated cache. Correct controllers log these.
const CONFLICTS: [&str; 2] = ["has been modified", "already exists"];
/// Two lines are the same error if they begin with this many equal letters.
const LIKENESS: usize = 60;
/// The number of last lines in an excerpt.
const TAIL: usize = 4;

/// An error, and how often it was logged.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct LoggedError {
    pub line: String,
    pub times: usize,
}

fn is_error(line: &str) -> bool {
    let lower = line.to_lowercase();
    let is_of_klog =
        line.strip_prefix('E').is_some_and(|rest| rest.bytes().take_while(u8::is_ascii_digit).count() == 4);
    let is_frame = line.starts_with(char::is_whitespace);
    !line.starts_with(OWN_LINE) && !is_frame && (is_of_klog || ERROR_WORDS.iter().any(|word| lower.contains(word)))
}

/// The most frequent error, apart from conflicts.
pub fn commonest_error(log: &str) -> Option<LoggedError> {
    let mut all: SortedMap<String, LoggedError> = SortedMap::new();
    for line in log.lines().filter(|line| is_error(line) && !CONFLICTS.iter().any(|words| line.contains(words))) {
        // This leaves out times, counters and hexadecimal ids.
        let letters = line.chars().filter(|it| it.is_alphabetic() && !it.is_ascii_hexdigit()).take(LIKENESS).collect();
        all.entry(letters).or_insert_with(|| LoggedError { line: shortened(line), times: 0 }).times += 1;
    }
    all.into_values().max_by_key(|error| error.times)
}

/// Structured logs have the message of an error at the end of a long line.
fn shortened(line: &str) -> String {
    const PART: usize = 150;
    let letters = Vec::from_iter(line.chars().map(|it| if it == '\t' { ' ' } else { it }));
    if letters.len() <= 2 * PART {
        return String::from_iter(letters);
    }
    format!(
        "{} ... {}",
        String::from_iter(&letters[..PART / 2]),
        String::from_iter(&letters[letters.len() - PART * 3 / 2..])
    )
}

/// The first and the last error, and the last lines. A stack trace often follows the error.
pub fn excerpt(log: &str) -> Vec<String> {
    let lines = Vec::from_iter(log.lines());
    let mut shown = SortedSet::from_iter(lines.len().saturating_sub(TAIL)..lines.len());
    shown.extend(lines.iter().position(|line| is_error(line)));
    shown.extend(lines.iter().rposition(|line| is_error(line)));
    let mut excerpt = Vec::new();
    for position in &shown {
        if !excerpt.is_empty() && !shown.contains(&(position - 1)) {
            excerpt.push("...".to_owned());
        }
        excerpt.push(shortened(lines[*position]));
    }
    excerpt
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_excerpt_has_the_error_above_a_stack_trace() {
        assert_eq!(
            excerpt("start\nerror: no certificate\n0\n1\n2\n3\n4\n"),
            ["error: no certificate", "...", "1", "2", "3", "4"]
        );
        assert_eq!(excerpt("a\nb"), ["a", "b"]);
    }

    #[test]
    fn errors_are_alike_despite_their_times_and_ids_and_conflicts_do_not_count() {
        let log = "12:01 ERROR id=3fa9 no image\n12:02 INFO fine\n12:03 ERROR id=c07b no image\nE0109 other\n\
                   ERROR the object has been modified\nERROR the object has been modified\nERROR the object has been modified";
        assert_eq!(
            commonest_error(log),
            Some(LoggedError { line: "12:01 ERROR id=3fa9 no image".to_owned(), times: 2 })
        );
        assert_eq!(commonest_error("Every thing is fine\n\tat errors.go:12\n--- sim shake: step failed"), None);
    }
}
