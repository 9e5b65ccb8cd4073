//! The patterns of `${NAME#PATTERN}`, `${NAME%PATTERN}` and `${NAME/PATTERN/TEXT}`: `*` is any
//! text and `?` any character.

/// Which end of a value is removed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Trim {
    Beginning,
    End,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Token {
    Any,
    One,
    Letter(char),
}

fn tokens(pattern: &str) -> Result<Vec<Token>, String> {
    let mut letters = pattern.chars().peekable();
    let mut tokens = Vec::new();
    while let Some(letter) = letters.next() {
        tokens.push(match letter {
            '*' => Token::Any,
            '?' => Token::One,
            // `}` and `/` need an escape character within `${...}`, which is not part of the
            // pattern.
            '\\' => match letters.next() {
                Some(escaped @ ('}' | '/' | '*' | '?' | '\\')) => Token::Letter(escaped),
                other => {
                    let escaped = other.map(String::from).unwrap_or_default();
                    return Err(format!("invalid pattern ({pattern}) in substitution: invalid escape '\\{escaped}'"));
                }
            },
            letter => Token::Letter(letter),
        });
    }
    Ok(tokens)
}

/// Whether the whole text matches. Takes time proportional to the product of both lengths.
fn matches(tokens: &[Token], text: &[char]) -> bool {
    let mut reached = vec![false; text.len() + 1];
    reached[0] = true;
    for token in tokens {
        match token {
            Token::Any => {
                let first = reached.iter().position(|reached| *reached).unwrap_or(reached.len());
                reached[first..].fill(true);
            }
            Token::One | Token::Letter(_) => {
                let fits = |letter: char| *token == Token::One || *token == Token::Letter(letter);
                for at in (0..text.len()).rev() {
                    reached[at + 1] = reached[at] && fits(text[at]);
                }
                reached[0] = false;
            }
        }
    }
    reached[text.len()]
}

/// Removes the shortest part that matches, or the longest if the pattern begins with a second `#`
/// or `%`.
pub fn trim(value: &str, word: &str, side: Trim) -> Result<String, String> {
    let sign = if side == Trim::Beginning { '#' } else { '%' };
    let (longest, pattern) = word.strip_prefix(sign).map_or((false, word), |pattern| (true, pattern));
    let tokens = tokens(pattern)?;
    let letters: Vec<char> = value.chars().collect();
    let part = |length: usize| match side {
        Trim::Beginning => (&letters[..length], &letters[length..]),
        Trim::End => (&letters[letters.len() - length..], &letters[..letters.len() - length]),
    };
    let fits = |length: &usize| matches(&tokens, part(*length).0);
    let length = if longest { (0..=letters.len()).rev().find(fits) } else { (0..=letters.len()).find(fits) };
    Ok(length.map_or_else(|| value.to_owned(), |length| part(length).1.iter().collect()))
}

/// Replaces the first part that matches, or all. A match is as long as possible.
pub fn replace(value: &str, pattern: &str, with: &str, all: bool) -> Result<String, String> {
    let tokens = tokens(pattern)?;
    let letters: Vec<char> = value.chars().collect();
    let mut replaced = String::new();
    let (mut at, mut done) = (0, false);
    while at < letters.len() {
        let end = (at + 1..=letters.len()).rev().find(|end| !done && matches(&tokens, &letters[at..*end]));
        match end {
            Some(end) => {
                replaced.push_str(with);
                at = end;
                done = !all;
            }
            None => {
                replaced.push(letters[at]);
                at += 1;
            }
        }
    }
    Ok(replaced)
}
