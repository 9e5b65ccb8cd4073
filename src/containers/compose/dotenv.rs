//! Files of variables: `.env`, `--env-file` and the `env_file` of services.

use clustersim_base::SortedMap;

use super::template::{self, Lookup, TemplateError};

/// Variables by name.
pub type Variables = SortedMap<String, String>;

/// Reads a file of variables. Values can refer to other variables: first to those of `environment`,
/// which also gives the value of names without one, then to lines above, then to `earlier` files.
/// An error has the line and the reason.
pub fn parse(text: &str, environment: &mut Lookup, earlier: &Variables) -> Result<Variables, (u32, String)> {
    let mut reader = Reader { text, at: 0, found: Variables::new(), earlier };
    while reader.skip_to_statement() {
        let line = reader.line();
        reader.statement(environment).map_err(|message| (line, message))?;
    }
    Ok(reader.found)
}

struct Reader<'a> {
    text: &'a str,
    at: usize,
    found: Variables,
    earlier: &'a Variables,
}

impl<'a> Reader<'a> {
    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    fn line(&self) -> u32 {
        self.text[..self.at].matches('\n').count() as u32 + 1
    }

    fn end_of_line(&self) -> usize {
        self.rest().find('\n').map_or(self.text.len(), |length| self.at + length)
    }

    /// Skips blank space and comments. Returns false at the end of the file.
    fn skip_to_statement(&mut self) -> bool {
        loop {
            let rest = self.rest();
            self.at += rest.len() - rest.trim_start().len();
            if !self.rest().starts_with('#') {
                return self.at < self.text.len();
            }
            self.at = self.end_of_line();
        }
    }

    fn statement(&mut self, environment: &mut Lookup) -> Result<(), String> {
        if let Some(after) = self.rest().strip_prefix("export").filter(|after| after.starts_with([' ', '\t'])) {
            self.at = self.text.len() - after.trim_start_matches([' ', '\t']).len();
        }
        let line = &self.text[self.at..self.end_of_line()];
        let Some(separator) = line.find(['=', ':']) else {
            // A name alone takes its value from the environment.
            let name = checked_name(line.split(" #").next().unwrap_or(line))?;
            if let Some(value) = environment(name) {
                self.found.insert(name.to_owned(), value);
            }
            self.at = self.end_of_line();
            return Ok(());
        };
        let name = checked_name(&line[..separator])?.to_owned();
        let value = &line[separator + 1..];
        self.at += separator + 1 + value.len() - value.trim_start().len();
        let value = self.value(environment)?;
        self.found.insert(name, value);
        Ok(())
    }

    fn value(&mut self, environment: &mut Lookup) -> Result<String, String> {
        let rest = self.rest();
        match rest.chars().next() {
            Some(quote @ ('"' | '\'')) => {
                let inside = &rest[1..];
                let length = closing_quote(inside, quote)
                    .ok_or_else(|| format!("unterminated quoted value {}", inside.lines().next().unwrap_or("")))?;
                self.at += length + 2;
                let inside = &inside[..length];
                if quote == '\'' { Ok(inside.to_owned()) } else { self.expand(&unescaped(inside), environment) }
            }
            _ => {
                let end = self.end_of_line();
                let line = &self.text[self.at..end];
                self.at = end;
                // A comment begins with a number sign after blank space.
                let comment = line.match_indices('#').map(|(index, _)| index);
                let ends = comment.into_iter().find(|&index| index == 0 || line[..index].ends_with([' ', '\t']));
                self.expand(line[..ends.unwrap_or(line.len())].trim(), environment)
            }
        }
    }

    /// Replaces the variables of a value.
    fn expand(&self, text: &str, environment: &mut Lookup) -> Result<String, String> {
        let mut lookup =
            |name: &str| environment(name).or_else(|| self.found.get(name).or(self.earlier.get(name)).cloned());
        template::substitute(text, &mut lookup, &mut |_| {}).map_err(|error| match error {
            TemplateError::Malformed => format!("invalid template: {text}"),
            TemplateError::Missing(name, message) => {
                format!("required variable {name} is missing a value: {message}")
            }
        })
    }
}

fn checked_name(text: &str) -> Result<&str, String> {
    let name = text.trim();
    if name.contains([' ', '\t']) {
        return Err("key cannot contain a space".to_owned());
    }
    match name.chars().find(|letter| !letter.is_alphanumeric() && !matches!(letter, '_' | '.' | '-' | '[' | ']')) {
        Some(letter) => Err(format!("unexpected character {letter:?} in variable name {name:?}")),
        None if name.is_empty() => Err("a variable has no name".to_owned()),
        None => Ok(name),
    }
}

fn closing_quote(text: &str, quote: char) -> Option<usize> {
    let mut escaped = false;
    text.char_indices().find_map(|(index, letter)| {
        let ends = letter == quote && !escaped;
        escaped = letter == '\\' && !escaped;
        ends.then_some(index)
    })
}

/// Resolves the escape sequences of a text in double quotes. An escaped dollar sign is doubled, so
/// that no variable begins there.
fn unescaped(text: &str) -> String {
    let mut result = String::with_capacity(text.len());
    let mut letters = text.chars();
    while let Some(letter) = letters.next() {
        if letter != '\\' {
            result.push(letter);
            continue;
        }
        match letters.next() {
            Some('n') => result.push('\n'),
            Some('r') => result.push('\r'),
            Some('t') => result.push('\t'),
            Some('$') => result.push_str("$$"),
            Some(escaped @ ('"' | '\\')) => result.push(escaped),
            Some(other) => result.extend(['\\', other]),
            None => result.push('\\'),
        }
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(text: &str) -> Result<Vec<(String, String)>, (u32, String)> {
        let mut environment = |name: &str| (name == "SHELL_SET").then(|| "shell".to_owned());
        parse(text, &mut environment, &Variables::new()).map(|found| found.into_iter().collect())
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
    fn errors_name_the_line() {
        assert_eq!(of("A=1\nA B=1").unwrap_err(), (2, "key cannot contain a space".to_owned()));
        assert_eq!(of("\n\nA=\"x").unwrap_err().0, 3);
        assert_eq!(of("A='it'\"s\"").unwrap_err().1, "unexpected character '\"' in variable name \"\\\"s\\\"\"");
        assert!(of("=x").is_err());
    }
}
