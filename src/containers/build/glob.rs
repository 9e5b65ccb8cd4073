//! Patterns of paths. [`Pattern`] has the rules of Go's `path/filepath.Match`, which `COPY` uses,
//! and with [`Pattern::ignore`] those of `.dockerignore` (moby/patternmatcher), which adds `**`.

/// A pattern of a whole path.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Pattern(Vec<Token>);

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

    /// Whether the whole path matches. Takes time proportional to the product of both lengths.
    pub fn matches(&self, path: &str) -> bool {
        // Most patterns are plain names.
        let mut letters = path.chars();
        let same = self.0.iter().take_while(|token| {
            let Token::Letter(letter) = token else { return false };
            letters.next() == Some(*letter)
        });
        let same = same.count();
        if matches!(self.0.get(same), Some(Token::Letter(_))) {
            return false;
        }
        let path: Vec<char> = path.chars().collect();
        let mut reached = vec![false; path.len() + 1];
        reached[same] = true;
        for token in &self.0[same..] {
            advance(token, &path, &mut reached);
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
    Ok(Pattern(tokens))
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
