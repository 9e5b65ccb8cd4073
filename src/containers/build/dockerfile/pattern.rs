//! The patterns of `${NAME#PATTERN}`, `${NAME%PATTERN}` and `${NAME/PATTERN/TEXT}`: `*` is any
//! text and `?` any character.

use crate::build::limits::Budget;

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

/// The lengths of all beginnings of the text that match, in ascending order.
fn matches(tokens: &[Token], text: &[char], budget: &Budget) -> Result<Vec<usize>, String> {
    let mut reached = vec![0];
    for token in tokens {
        let Some(&first) = reached.first() else { break };
        reached = match token {
            Token::Any => (first..=text.len()).collect(),
            Token::One | Token::Letter(_) => {
                let fits = |letter: &char| *token == Token::One || *token == Token::Letter(*letter);
                reached.into_iter().filter(|at| text.get(*at).is_some_and(fits)).map(|at| at + 1).collect()
            }
        };
        budget.expand(4 + reached.len())?;
    }
    Ok(reached)
}

/// Removes the shortest part that matches, or the longest if the pattern begins with a second `#`
/// or `%`.
pub fn trim(value: &str, word: &str, side: Trim, budget: &Budget) -> Result<String, String> {
    let sign = if side == Trim::Beginning { '#' } else { '%' };
    let (longest, pattern) = word.strip_prefix(sign).map_or((false, word), |pattern| (true, pattern));
    let mut tokens = tokens(pattern)?;
    let mut letters: Vec<char> = value.chars().collect();
    if side == Trim::End {
        tokens.reverse();
        letters.reverse();
    }
    let lengths = matches(&tokens, &letters, budget)?;
    let length = if longest { lengths.last() } else { lengths.first() };
    let rest = letters[length.copied().unwrap_or(0)..].iter();
    Ok(if side == Trim::End { rest.rev().collect() } else { rest.collect() })
}

/// Replaces the first part that matches, or all. A match is as long as possible.
pub fn replace(value: &str, pattern: &str, with: &str, all: bool, budget: &Budget) -> Result<String, String> {
    let tokens = tokens(pattern)?;
    let letters: Vec<char> = value.chars().collect();
    let mut replaced = String::new();
    let (mut at, mut done) = (0, false);
    while at < letters.len() {
        let length = if done { None } else { matches(&tokens, &letters[at..], budget)?.pop() };
        match length.filter(|length| *length > 0) {
            Some(length) => {
                budget.expand(with.len())?;
                replaced.push_str(with);
                at += length;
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
