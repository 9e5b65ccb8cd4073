//! Patterns with `*`, `?` and `[...]`. A backslash takes the meaning of the next letter away.

use regex_lite::{Regex, escape};

pub(super) const WILDCARDS: [char; 3] = ['*', '?', '['];

/// The pattern that matches only this text.
pub(super) fn literal(text: &str) -> String {
    let mut pattern = String::new();
    for letter in text.chars() {
        pattern.extend((letter == '\\' || WILDCARDS.contains(&letter)).then_some('\\'));
        pattern.push(letter);
    }
    pattern
}

pub(super) struct Pattern(Option<Regex>);

impl Pattern {
    pub fn new(pattern: &str) -> Pattern {
        let mut expression = String::new();
        let mut letters = pattern.chars();
        while let Some(letter) = letters.next() {
            match letter {
                '*' => expression += ".*",
                '?' => expression += ".",
                '[' if let Some(end) = class_end(letters.as_str()) => {
                    let (class, rest) = letters.as_str().split_at(end);
                    expression += &class.strip_prefix('!').map_or(format!("[{class}"), |others| format!("[^{others}"));
                    letters = rest.chars();
                }
                '\\' => expression += &escape(&letters.next().unwrap_or(letter).to_string()),
                _ => expression += &escape(&letter.to_string()),
            }
        }
        Pattern(Regex::new(&format!("(?s)^{expression}$")).ok())
    }

    pub fn matches(&self, text: &str) -> bool {
        self.0.as_ref().is_some_and(|expression| expression.is_match(text))
    }
}

/// The length of a class after its `[`, such as `a-z]` or `[:digit:]]`.
fn class_end(rest: &str) -> Option<usize> {
    let mut ends = rest.match_indices(']').map(|(at, _)| at);
    Some(ends.find(|at| !(rest[..*at].ends_with(':') && rest[..*at].contains("[:")))? + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wildcards_count_unless_they_are_literal() {
        for (pattern, matching, other) in
            [("*.c", "a.c", "abc"), ("?", "ä", ""), ("[!0-9]x", "ax", "1x"), ("[[:digit:]]", "7", ":")]
        {
            assert!(Pattern::new(pattern).matches(matching) && !Pattern::new(pattern).matches(other), "{pattern}");
            let plain = Pattern::new(&literal(pattern));
            assert!(plain.matches(pattern) && !plain.matches(matching), "{pattern}");
        }
    }
}
