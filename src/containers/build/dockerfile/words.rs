//! Words and variables of a Dockerfile, with the rules of BuildKit's `shell/lex.go` and
//! `parser/line_parsers.go`.

use std::iter::Peekable;
use std::str::Chars;

use super::pattern::{Trim, replace, trim};
use crate::build::limits::Budget;

/// The maximum depth of variables within variables: `${A:-${B:-x}}` has 2.
const MAX_NESTING: usize = 64;

/// What happens to quotes and escape characters.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Quotes {
    /// They are removed, as for arguments.
    Remove,
    /// Quotes stay, as in the name of a `RUN` step.
    KeepQuotes,
    /// Quotes and escape characters stay.
    Keep,
    /// Quotes have no meaning, as in the text of a heredoc.
    Ignore,
}

/// Expands variables in a text.
#[derive(Clone, Copy, Debug)]
pub struct Lexer {
    pub escape: char,
    pub quotes: Quotes,
}

/// A variable.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Variable {
    Set(String),
    Unset,
    /// Nobody knows its value yet: the text keeps its name.
    Unknown,
}

/// Looks up a variable.
pub type Variables<'a> = &'a dyn Fn(&str) -> Variable;

impl Lexer {
    /// The text with its variables expanded.
    pub fn text(&self, text: &str, variables: Variables) -> Result<String, String> {
        self.text_within(text, variables, &Budget::default())
    }

    /// Like [`Lexer::text`], as a part of a build whose variables share one limit.
    pub fn text_within(&self, text: &str, variables: Variables, budget: &Budget) -> Result<String, String> {
        self.run(text, variables, budget, false).map(|words| words.all)
    }

    /// The words after the expansion: a variable can add several.
    pub fn words(&self, text: &str, variables: Variables) -> Result<Vec<String>, String> {
        self.run(text, variables, &Budget::default(), true).map(Words::finish)
    }

    fn run(&self, text: &str, variables: Variables, budget: &Budget, splits: bool) -> Result<Words, String> {
        let keep_escapes = self.quotes == Quotes::Keep;
        let mut reader = Reader { lexer: *self, rest: text.chars().peekable(), variables, budget, splits, depth: 0 };
        reader.until(None, keep_escapes).map_err(|error| format!("failed to process {:?}: {error}", beginning(text)))
    }
}

/// As much of a text as an error message shows.
fn beginning(text: &str) -> String {
    text.char_indices().nth(200).map_or_else(|| text.to_owned(), |(end, _)| format!("{}...", &text[..end]))
}

/// The text so far, as a whole and as words.
#[derive(Default)]
struct Words {
    all: String,
    done: Vec<String>,
    word: String,
}

impl Words {
    /// Adds a character outside of quotes.
    fn push(&mut self, letter: char) {
        self.all.push(letter);
        if !letter.is_whitespace() {
            self.word.push(letter);
        } else if !self.word.is_empty() {
            self.done.push(std::mem::take(&mut self.word));
        }
    }

    /// Adds a text that belongs to one word.
    fn push_quoted(&mut self, text: &str) {
        self.all.push_str(text);
        self.word.push_str(text);
    }

    fn finish(mut self) -> Vec<String> {
        if !self.word.is_empty() {
            self.done.push(self.word);
        }
        self.done
    }
}

struct Reader<'a> {
    lexer: Lexer,
    rest: Peekable<Chars<'a>>,
    variables: Variables<'a>,
    budget: &'a Budget,
    /// Whether the caller needs the words, and not only the whole text.
    splits: bool,
    depth: usize,
}

impl Reader<'_> {
    /// Reads up to `stop`, or to the end.
    fn until(&mut self, stop: Option<char>, keep_escapes: bool) -> Result<Words, String> {
        let mut words = Words::default();
        while let Some(&letter) = self.rest.peek() {
            if Some(letter) == stop {
                self.rest.next();
                return Ok(words);
            }
            let quotes = self.lexer.quotes != Quotes::Ignore;
            match letter {
                '$' if self.splits => self.variable()?.chars().for_each(|letter| words.push(letter)),
                '$' => words.all.push_str(&self.variable()?),
                '\'' if quotes => words.push_quoted(&self.single_quoted()?),
                '"' if quotes => words.push_quoted(&self.double_quoted(keep_escapes)?),
                _ => {
                    self.rest.next();
                    if letter != self.lexer.escape {
                        words.push(letter);
                        continue;
                    }
                    if keep_escapes {
                        words.push_quoted(letter.encode_utf8(&mut [0; 4]));
                    }
                    if let Some(escaped) = self.rest.next() {
                        words.push_quoted(escaped.encode_utf8(&mut [0; 4]));
                    }
                }
            }
        }
        match stop {
            None => Ok(words),
            Some(stop) => Err(format!("unexpected end of statement while looking for matching {stop}")),
        }
    }

    fn keeps_quotes(&self) -> bool {
        matches!(self.lexer.quotes, Quotes::Keep | Quotes::KeepQuotes)
    }

    fn single_quoted(&mut self) -> Result<String, String> {
        let mut text = String::new();
        text.extend(self.rest.next().filter(|_| self.keeps_quotes()));
        loop {
            match self.rest.next() {
                None => return Err("unexpected end of statement while looking for matching single-quote".to_owned()),
                Some('\'') => {
                    text.extend(self.keeps_quotes().then_some('\''));
                    return Ok(text);
                }
                Some(letter) => text.push(letter),
            }
        }
    }

    fn double_quoted(&mut self, keep_escapes: bool) -> Result<String, String> {
        let mut text = String::new();
        text.extend(self.rest.next().filter(|_| self.keeps_quotes()));
        loop {
            match self.rest.peek().copied() {
                None => return Err("unexpected end of statement while looking for matching double-quote".to_owned()),
                Some('"') => {
                    self.rest.next();
                    text.extend(self.keeps_quotes().then_some('"'));
                    return Ok(text);
                }
                Some('$') => text.push_str(&self.variable()?),
                Some(letter) => {
                    self.rest.next();
                    let next = self.rest.peek().copied();
                    if letter != self.lexer.escape {
                        text.push(letter);
                        continue;
                    }
                    if keep_escapes {
                        text.push(letter);
                    }
                    // Only these characters can be escaped. Before others, the escape character
                    // stays.
                    match next {
                        None => {}
                        Some(next) if ['"', '$', self.lexer.escape].contains(&next) => text.extend(self.rest.next()),
                        Some(_) => text.extend((!keep_escapes).then_some(letter)),
                    }
                }
            }
        }
    }

    /// Reads `$NAME` or `${NAME...}` with its modifier.
    fn variable(&mut self) -> Result<String, String> {
        if self.depth == MAX_NESTING {
            return Err(format!("variables are nested too deeply; the limit is {MAX_NESTING}"));
        }
        self.depth += 1;
        let value = self.substitute()?;
        self.depth -= 1;
        Ok(value)
    }

    fn look_up(&self, name: &str) -> Result<Variable, String> {
        let variable = (self.variables)(name);
        self.budget.expand(if let Variable::Set(value) = &variable { value.len() } else { 0 })?;
        Ok(variable)
    }

    fn substitute(&mut self) -> Result<String, String> {
        self.rest.next();
        if self.rest.peek() != Some(&'{') {
            let name = self.name();
            return Ok(match self.look_up(&name)? {
                _ if name.is_empty() => "$".to_owned(),
                Variable::Set(value) => value,
                Variable::Unknown => format!("${name}"),
                Variable::Unset => String::new(),
            });
        }
        self.rest.next();
        match self.rest.peek() {
            None => return Err("syntax error: missing '}'".to_owned()),
            Some('{' | '}' | ':') => return Err("syntax error: bad substitution".to_owned()),
            Some(_) => {}
        }
        let name = self.name();
        let (value, unknown) = match self.look_up(&name)? {
            Variable::Set(value) => (Some(value), false),
            Variable::Unset => (None, false),
            Variable::Unknown => (None, true),
        };
        let mut modifier = self.rest.next();
        let mut operator = modifier.map(String::from).unwrap_or_default();
        if modifier == Some('}') {
            return Ok(if unknown { format!("${{{name}}}") } else { value.unwrap_or_default() });
        }
        if modifier == Some('/') {
            return self.replacement(&name, value, unknown);
        }
        let empty_is_unset = modifier == Some(':');
        if empty_is_unset {
            modifier = self.rest.next();
            operator.extend(modifier);
        }
        let unsupported = || format!("unsupported modifier ({operator}) in substitution");
        let modifier = modifier.filter(|modifier| "+-?#%".contains(*modifier)).ok_or_else(unsupported)?;
        let word = self.until(Some('}'), "#%".contains(modifier)).map_err(|error| self.missing(error, "'}'"))?.all;
        if unknown {
            return Ok(format!("${{{name}{operator}{word}}}"));
        }
        let is_set = value.as_ref().is_some_and(|value| !(empty_is_unset && value.is_empty()));
        let value = value.unwrap_or_default();
        match modifier {
            '-' => Ok(if is_set { value } else { word }),
            '+' => Ok(if is_set { word } else { String::new() }),
            '?' if is_set => Ok(value),
            '?' if !word.is_empty() => Err(format!("{name}: {word}")),
            '?' if empty_is_unset => Err(format!("{name}: is not allowed to be empty")),
            '?' => Err(format!("{name}: is not allowed to be unset")),
            '#' => trim(&value, &word, Trim::Beginning, self.budget),
            _ => trim(&value, &word, Trim::End, self.budget),
        }
    }

    /// Reads the rest of `${NAME/PATTERN/REPLACEMENT}` or `${NAME//PATTERN/REPLACEMENT}`.
    fn replacement(&mut self, name: &str, value: Option<String>, unknown: bool) -> Result<String, String> {
        let all = self.rest.next_if_eq(&'/').is_some();
        let pattern = self.until(Some('/'), true).map_err(|error| self.missing(error, "'/' in ${}"))?.all;
        let with = self.until(Some('}'), true).map_err(|error| self.missing(error, "'}'"))?.all;
        if unknown {
            return Ok(format!("${{{name}/{pattern}/{with}}}"));
        }
        replace(&value.unwrap_or_default(), &pattern, &with, all, self.budget)
    }

    fn missing(&mut self, error: String, what: &str) -> String {
        let is_cut = self.rest.peek().is_none() && self.budget.expand(0).is_ok();
        if is_cut { format!("syntax error: missing {what}") } else { error }
    }

    /// A name, a number, or a special parameter such as `$@`.
    fn name(&mut self) -> String {
        let mut name = String::new();
        match self.rest.peek() {
            Some(letter) if letter.is_ascii_digit() => {
                while let Some(digit) = self.rest.next_if(char::is_ascii_digit) {
                    name.push(digit);
                }
            }
            Some(letter) if "@*#?-$!".contains(*letter) => name.extend(self.rest.next()),
            _ => {
                while let Some(letter) = self.rest.next_if(|letter| letter.is_alphanumeric() || *letter == '_') {
                    name.push(letter);
                }
            }
        }
        name
    }
}

/// Splits arguments at spaces outside of quotes. Quotes and escape characters stay, and are removed
/// when variables are expanded.
pub fn split(text: &str, escape: char) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = String::new();
    let mut quote = None;
    let mut letters = text.chars();
    while let Some(letter) = letters.next() {
        if quote.is_none() && letter.is_whitespace() {
            if !word.is_empty() {
                words.push(std::mem::take(&mut word));
            }
            continue;
        }
        if letter == escape && quote != Some('\'') {
            // An escape character at the end is dropped.
            if let Some(escaped) = letters.next() {
                word.extend([letter, escaped]);
            }
            continue;
        }
        match quote {
            None if letter == '\'' || letter == '"' => quote = Some(letter),
            Some(open) if open == letter => quote = None,
            _ => {}
        }
        word.push(letter);
    }
    if !word.is_empty() {
        words.push(word);
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    fn expand(text: &str) -> Result<String, String> {
        let variables = |name: &str| match name {
            "A" => Variable::Set("one.tar.gz".to_owned()),
            "EMPTY" => Variable::Set(String::new()),
            "BASE" => Variable::Unknown,
            _ => Variable::Unset,
        };
        Lexer { escape: '\\', quotes: Quotes::Remove }.text(text, &variables)
    }

    #[test]
    fn variables_are_expanded_with_modifiers() {
        for (text, want) in [
            ("$A/${A}x", "one.tar.gz/one.tar.gzx"),
            ("${N:-def}${N-def}${EMPTY-x}${EMPTY:-y}", "defdefy"),
            ("${A:+alt}${N:+alt}${EMPTY+z}", "altz"),
            ("\\$A '$A' \"$A\"", "$A $A one.tar.gz"),
            ("${A%.*} ${A%%.*} ${A#*.} ${A##*.}", "one.tar one tar.gz gz"),
            ("${A/./-} ${A//./-}", "one-tar.gz one-tar-gz"),
            ("a$ $N.", "a$ ."),
            ("/x:$BASE ${BASE:-y}", "/x:$BASE ${BASE:-y}"),
        ] {
            assert_eq!(expand(text).as_deref(), Ok(want), "{text}");
        }
        assert!(expand("${N:?no N}").is_err_and(|error| error.ends_with("N: no N")));
        assert!(expand("${A").is_err_and(|error| error.contains("unsupported modifier")));
        assert!(expand("'a").is_err() && expand("${A:-b").is_err() && expand("${}").is_err());
    }

    #[test]
    fn words_are_split_outside_of_quotes() {
        assert_eq!(split("a=1 b=\"x y\" c=x\\ y d='\\' e=", '\\'), ["a=1", "b=\"x y\"", "c=x\\ y", "d='\\'", "e="]);
    }
}
