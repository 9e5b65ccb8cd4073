//! Files of variables: `.env`, `--env-file` and the `env_file` of services.
//!
//! The syntax is that of compose-go's package `dotenv`. Unlike Docker Compose's errors, ours don't
//! quote the line, since it may be a part of a secret.

use clustersim_base::SortedMap;
use clustersim_manifest::{InputError, Place};

use super::limits::Budget;
use super::template::{self, Lookup, TemplateError};

/// Variables by name.
pub type Variables = SortedMap<String, String>;

/// The key `format` of an `env_file`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Format {
    /// With quotes, comments after values, and variables.
    Usual,
    /// As `docker run --env-file` reads it: the value is the rest of the line.
    Raw,
}

/// Reads a file of variables. Values can refer to other variables: first to those of `environment`,
/// which also gives the value of names without one, then to lines above.
pub fn parse(
    (file, bytes): (&str, &[u8]),
    format: Format,
    environment: &mut Lookup,
    budget: &Budget,
) -> Result<Variables, InputError> {
    let text = match clustersim_manifest::text(file, bytes) {
        Ok(text) => text,
        // Docker Compose passes other bytes on, for example Latin-1 in a comment.
        Err(_) if format == Format::Usual => String::from_utf8_lossy(bytes),
        Err(error) => return Err(error),
    };
    let mut reader = Reader { text: &text, at: 0, found: Variables::new(), budget };
    while reader.skip_to_statement() {
        let read = budget.spend(1, 0).and_then(|()| match format {
            Format::Usual => reader.statement(environment),
            Format::Raw => reader.raw_statement(),
        });
        read.map_err(|message| InputError::new(file, Some(reader.place()), "", message))?;
    }
    Ok(reader.found)
}

struct Reader<'a> {
    text: &'a str,
    /// After an error, this is its position.
    at: usize,
    found: Variables,
    budget: &'a Budget,
}

fn is_blank(letter: char) -> bool {
    matches!(letter, ' ' | '\t' | '\x0b' | '\x0c' | '\r' | '\u{85}' | '\u{a0}')
}

impl<'a> Reader<'a> {
    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    fn place(&self) -> Place {
        let before = &self.text[..self.at];
        let column = before.chars().rev().take_while(|letter| *letter != '\n').count();
        Place { line: before.matches('\n').count() as u32 + 1, column: column as u32 + 1 }
    }

    fn rest_of_line(&self) -> &'a str {
        self.rest().split('\n').next().unwrap_or_default()
    }

    fn skip(&mut self, is_skipped: fn(char) -> bool) {
        self.at = self.text.len() - self.rest().trim_start_matches(is_skipped).len();
    }

    /// Skips blank space and comments. Returns false at the end of the file.
    fn skip_to_statement(&mut self) -> bool {
        loop {
            self.skip(char::is_whitespace);
            if !self.rest().starts_with('#') {
                return self.at < self.text.len();
            }
            self.at += self.rest_of_line().len();
        }
    }

    fn raw_statement(&mut self) -> Result<(), String> {
        let line = self.rest_of_line();
        let line = line.strip_suffix('\r').unwrap_or(line);
        let (name, value) = line.split_once('=').map_or((line, None), |(name, value)| (name, Some(value)));
        if name.is_empty() {
            return Err("no variable name on this line".to_owned());
        }
        if name.contains([' ', '\t']) {
            return Err("the name of the variable contains whitespaces".to_owned());
        }
        self.found.extend(value.map(|value| (name.to_owned(), value.to_owned())));
        self.at += line.len();
        Ok(())
    }

    fn statement(&mut self, environment: &mut Lookup) -> Result<(), String> {
        if self.rest().strip_prefix("export").is_some_and(|after| after.starts_with(char::is_whitespace)) {
            self.at += "export".len();
            self.skip(is_blank);
        }
        let rest = self.rest();
        let is_part = |letter: char| letter.is_alphanumeric() || is_blank(letter) || "_.-[]".contains(letter);
        let (name, after) = rest.split_at(rest.find(|letter| !is_part(letter)).unwrap_or(rest.len()));
        let separator = after.chars().next();
        if let Some(letter) = separator.filter(|letter| !matches!(letter, '=' | ':' | '\n')) {
            self.at += name.len();
            return Err(format!("unexpected character {:?} in variable name", letter.to_string()));
        }
        let name = name.trim_end();
        // A last line without a separator and a line end is a value without a name.
        if separator.is_some() && name.contains(' ') {
            return Err("key cannot contain a space".to_owned());
        }
        self.at = self.text.len() - after.len();
        let value = match separator {
            None | Some('\n') => environment(name),
            Some(_) => {
                self.at += 1;
                self.skip(is_blank);
                Some(self.value(environment)?)
            }
        };
        self.budget.spend(0, value.as_ref().map_or(0, String::len))?;
        self.found.extend(value.map(|value| (name.to_owned(), value)));
        Ok(())
    }

    fn value(&mut self, environment: &mut Lookup) -> Result<String, String> {
        let rest = self.rest();
        let (value, length) = match rest.chars().next() {
            Some(quote @ ('"' | '\'')) => {
                let (inside, length) = quoted(&rest[1..], quote).ok_or("unterminated quoted value")?;
                (if quote == '"' { self.expand(&inside, environment)? } else { inside }, length + 2)
            }
            _ => {
                let line = self.rest_of_line();
                // Only a space before a number sign begins a comment.
                (self.expand(line.split(" #").next().unwrap_or(line).trim_end(), environment)?, line.len())
            }
        };
        self.at += length;
        Ok(value)
    }

    /// Replaces the variables of a value.
    fn expand(&self, text: &str, environment: &mut Lookup) -> Result<String, String> {
        let mut lookup = |name: &str| environment(name).or_else(|| self.found.get(name).cloned());
        match template::substitute(text, &mut lookup, &mut |_| {}, self.budget) {
            Ok(filled) => Ok(filled.text),
            Err(TemplateError::Malformed) => {
                Err("invalid template. You may need to escape any $ with another $, or use single quotes".to_owned())
            }
            Err(TemplateError::Refused(message)) => Err(message),
        }
    }
}

/// The text up to the closing quote with its escape sequences resolved, and its length in the file.
/// An escaped dollar sign is doubled, so that no variable begins there.
fn quoted(text: &str, quote: char) -> Option<(String, usize)> {
    const ESCAPES: [(char, &str); 9] = [
        ('a', "\x07"),
        ('b', "\x08"),
        ('f', "\x0c"),
        ('n', "\n"),
        ('r', "\r"),
        ('t', "\t"),
        ('v', "\x0b"),
        ('$', "$$"),
        ('\\', "\\"),
    ];
    let mut result = String::new();
    let mut letters = text.char_indices();
    loop {
        let (index, letter) = letters.next()?;
        if letter == quote {
            return Some((result, index));
        }
        if letter != '\\' {
            result.push(letter);
            continue;
        }
        let (_, escaped) = letters.next()?;
        let digits = text.get(index + 2..index + 5).filter(|digits| !digits.starts_with('+'));
        let octal = digits.and_then(|digits| u8::from_str_radix(digits, 8).ok());
        match (escaped, octal, ESCAPES.iter().find(|(known, _)| *known == escaped)) {
            _ if escaped == quote => result.push(quote),
            _ if quote == '\'' => result.extend(['\\', escaped]),
            ('0', Some(byte), _) => {
                result.push(char::from(byte));
                letters.nth(2);
            }
            // Docker Compose drops the zero of an incomplete number.
            ('0', None, _) => result.push('\\'),
            (_, _, Some((_, meaning))) => result.push_str(meaning),
            (_, _, None) => result.extend(['\\', escaped]),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(text: &str) -> Result<Vec<(String, String)>, String> {
        let mut environment = |name: &str| (name == "SHELL_SET").then(|| "shell".to_owned());
        let found = parse((".env", text.as_bytes()), Format::Usual, &mut environment, &Budget::default());
        found.map(|found| found.into_iter().collect()).map_err(|error| error.to_string())
    }

    #[test]
    fn each_form_of_a_line_is_read() {
        let text = "# comment\nA=1 # x\nexport B=\"a\\nb $A\"\nC='$A'\nD = x y\nE=${A}z\nSHELL_SET\nNOT_SET\n\
                    F: yaml\nG=x#y\nH=\"two\nlines\" # end\nI=\nJ=\"\\$A\"\nK=$SHELL_SET\n";
        let expected = [
            ("A", "1"),
            ("B", "a\nb 1"),
            ("C", "$A"),
            ("D", "x y"),
            ("E", "1z"),
            ("F", "yaml"),
            ("G", "x#y"),
            ("H", "two\nlines"),
            ("I", ""),
            ("J", "$A"),
            ("K", "shell"),
            ("SHELL_SET", "shell"),
        ];
        assert_eq!(of(text).unwrap(), expected.map(|(name, value)| (name.to_owned(), value.to_owned())));
    }

    #[test]
    fn errors_name_the_place_and_quote_no_value() {
        assert_eq!(of("A=1\nA B=1").unwrap_err(), ".env:2:1: key cannot contain a space");
        assert_eq!(of("\n\nA=\"secret").unwrap_err(), ".env:3:3: unterminated quoted value");
        assert_eq!(of("A=one\nsec/ret\n").unwrap_err(), ".env:2:4: unexpected character \"/\" in variable name");
        assert!(!of("A=secret${").unwrap_err().contains("secret"));
    }
}
