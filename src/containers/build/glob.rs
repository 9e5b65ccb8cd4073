//! Patterns of paths. [`Pattern`] has the rules of Go's `path/filepath.Match`, which `COPY` uses,
//! and with [`Pattern::ignore`] those of `.dockerignore` (moby/patternmatcher), which adds `**`.

use super::limits::MAX_PATH;

/// The maximum number of wildcards in a pattern.
const MAX_WILDCARDS: usize = 100;

/// A pattern of a whole path.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Pattern {
    /// The plain text before the first wildcard and after the last. Most paths fail here.
    prefix: String,
    suffix: String,
    /// The tokens between them.
    middle: Vec<Token>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum Token {
    Letter(char),
    /// `?`: any character but `/`.
    One,
    /// `*`: any text without `/`.
    Name,
    /// `[a-z]` or `[^a-z]`.
    Class(bool, Vec<(char, char)>),
    /// `**/`: any number of folders, also none.
    Folders,
    /// `**` at the end: everything.
    All,
}

/// Whether a path has characters that stand for others.
pub fn has_wildcards(path: &str) -> bool {
    let mut letters = path.chars();
    while let Some(letter) = letters.next() {
        match letter {
            '\\' => drop(letters.next()),
            '*' | '?' | '[' => return true,
            _ => {}
        }
    }
    false
}

/// The text without escape characters.
pub fn literal(path: &str) -> String {
    let mut letters = path.chars();
    let mut text = String::new();
    while let Some(letter) = letters.next() {
        text.extend(if letter == '\\' { letters.next() } else { Some(letter) });
    }
    text
}

impl Pattern {
    /// Reads a pattern of `COPY`. The error says what is wrong with it.
    pub fn new(text: &str) -> Result<Pattern, String> {
        parse(text, false)
    }

    /// Reads a pattern of `.dockerignore`.
    pub fn ignore(text: &str) -> Result<Pattern, String> {
        parse(text, true)
    }

    /// The pattern as Docker 23 and later read it: `**` before plain text matches any beginning, so
    /// `**.log` matches `d/a.log`.
    pub fn with_open_beginning(mut self, text: &str) -> Pattern {
        if self.prefix.is_empty() && self.middle == [Token::Folders] && !text.starts_with("**/") {
            self.middle = vec![Token::All];
        }
        self
    }

    /// Whether the whole path matches. Takes at most time proportional to the product of both
    /// lengths.
    pub fn matches(&self, path: &str) -> bool {
        let rest = path.strip_prefix(self.prefix.as_str()).and_then(|rest| rest.strip_suffix(self.suffix.as_str()));
        let Some(rest) = rest else { return false };
        if self.middle.is_empty() {
            return rest.is_empty();
        }
        let path: Vec<char> = rest.chars().collect();
        let mut reached = vec![false; path.len() + 1];
        reached[0] = true;
        for token in &self.middle {
            advance(token, &path, &mut reached);
            if !reached.contains(&true) {
                return false;
            }
        }
        reached[path.len()]
    }
}

/// Moves from the places reached before the token to those after it.
fn advance(token: &Token, path: &[char], reached: &mut [bool]) {
    match token {
        Token::Letter(_) | Token::One | Token::Class(..) => {
            for at in (0..path.len()).rev() {
                reached[at + 1] = reached[at] && fits(token, path[at]);
            }
            reached[0] = false;
        }
        Token::Name => {
            for (at, letter) in path.iter().enumerate() {
                reached[at + 1] |= reached[at] && *letter != '/';
            }
        }
        Token::Folders => {
            let mut before = false;
            for (at, letter) in path.iter().enumerate() {
                before |= reached[at];
                reached[at + 1] |= before && *letter == '/';
            }
        }
        Token::All => {
            let first = reached.iter().position(|reached| *reached).unwrap_or(reached.len());
            reached[first..].fill(true);
        }
    }
}

fn fits(token: &Token, letter: char) -> bool {
    match token {
        Token::Letter(expected) => letter == *expected,
        Token::One => letter != '/',
        Token::Class(negated, ranges) => {
            let inside = ranges.iter().any(|(first, last)| (*first..=*last).contains(&letter));
            letter != '/' && inside != *negated
        }
        Token::Name | Token::Folders | Token::All => false,
    }
}

fn parse(text: &str, ignore: bool) -> Result<Pattern, String> {
    if text.len() > MAX_PATH || text.matches(['*', '?', '[']).count() > MAX_WILDCARDS {
        return Err(format!("a pattern is too long; the limit is {MAX_PATH} bytes and {MAX_WILDCARDS} wildcards"));
    }
    let invalid = || format!("syntax error in pattern {text:?}");
    let mut letters = text.chars().peekable();
    let mut tokens = Vec::new();
    while let Some(letter) = letters.next() {
        tokens.push(match letter {
            '*' if ignore && letters.next_if_eq(&'*').is_some() => {
                letters.next_if_eq(&'/');
                if letters.peek().is_none() { Token::All } else { Token::Folders }
            }
            '*' => Token::Name,
            '?' => Token::One,
            '\\' => Token::Letter(letters.next().ok_or_else(invalid)?),
            '[' => {
                let negated = letters.next_if_eq(&'^').is_some();
                let mut ranges = Vec::new();
                loop {
                    let mut bound = || match letters.next() {
                        Some('\\') => letters.next(),
                        Some('-') => None,
                        other => other,
                    };
                    let first = bound().ok_or_else(invalid)?;
                    let mut last = first;
                    if letters.next_if_eq(&'-').is_some() {
                        last = match letters.next() {
                            Some('\\') => letters.next(),
                            Some(']') => None,
                            other => other,
                        }
                        .ok_or_else(invalid)?;
                    }
                    ranges.push((first, last));
                    if letters.next_if_eq(&']').is_some() {
                        break;
                    }
                }
                Token::Class(negated, ranges)
            }
            letter => Token::Letter(letter),
        });
    }
    let plain = |token: &Token| if let Token::Letter(letter) = token { Some(*letter) } else { None };
    let prefix: String = tokens.iter().map_while(plain).collect();
    let mut middle = tokens.split_off(prefix.chars().count());
    let end = middle.iter().rposition(|token| plain(token).is_none()).map_or(0, |last| last + 1);
    let suffix = middle.split_off(end).iter().filter_map(plain).collect();
    Ok(Pattern { prefix, suffix, middle })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_whole_paths() {
        for (pattern, path, want) in [
            ("*.txt", "a.txt", true),
            ("*.txt", "d/a.txt", false),
            ("d/*", "d/a", true),
            ("d/*", "d", false),
            ("?[a-c]", "xb", true),
            ("?[^a-c]", "xb", false),
            ("\\*", "*", true),
            ("\\*", "a", false),
            ("a", "ab", false),
            ("ab", "a", false),
        ] {
            assert_eq!(Pattern::new(pattern).expect("the pattern is valid").matches(path), want, "{pattern} {path}");
        }
        assert!(Pattern::new("[").is_err() && Pattern::new("a\\").is_err() && Pattern::new("[a-]").is_err());
    }

    #[test]
    fn two_stars_match_folders() {
        for (pattern, path, want) in [
            ("**", "a/b", true),
            ("**/x", "x", true),
            ("**/x", "a/b/x", true),
            ("**/x", "ax", false),
            ("a/**", "a/b/c", true),
            ("a/**", "a", false),
            ("a/**/c", "a/c", true),
            ("a/**/c", "a/b/b/c", true),
            ("a/**/c", "ac", false),
            ("**/*.go", "a/b.go", true),
        ] {
            assert_eq!(Pattern::ignore(pattern).expect("the pattern is valid").matches(path), want, "{pattern} {path}");
        }
    }
}
