//! Variables in texts: `$NAME`, `${NAME}` and the forms with a default (`:-`, `-`), a required
//! value (`:?`, `?`) or a replacement (`:+`, `+`). `$$` is a dollar sign.

use std::ops::Range;

use clustersim_base::Order;

use super::limits::{Budget, MAX_FILLED_BYTES, MAX_NESTING};

/// Why a text with variables is wrong.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TemplateError {
    /// For example an opening brace without a closing one.
    Malformed,
    /// A required variable has no value, or a limit is exceeded. The message has no value of a
    /// variable.
    Refused(String),
}

/// Looks up a variable. `None` if it isn't set, which differs from an empty value.
pub type Lookup<'a> = dyn FnMut(&str) -> Option<String> + 'a;

/// A text whose variables were replaced.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Filled {
    pub text: String,
    /// The values that are not empty, in the order of the text. Defaults are no values.
    pub uses: Vec<Use>,
}

/// The place of a variable's value in a text.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Use {
    pub name: String,
    pub range: Range<usize>,
}

/// Stands for the value of a variable. Neither a shell nor Docker Compose gives it a meaning.
pub fn stand_in(name: &str) -> String {
    format!("%{name}%")
}

impl Filled {
    /// A text that is the value of a variable.
    pub fn of_variable(name: &str, value: &str) -> Filled {
        Filled { text: value.to_owned(), uses: vec![Use { name: name.to_owned(), range: 0..value.len() }] }
    }

    /// A text that was made from others, with the places at which their values occur in it.
    pub fn traced(text: &str, sources: &[Filled]) -> Filled {
        let values =
            sources.iter().flat_map(|it| it.uses.iter().map(|used| (&used.name, &it.text[used.range.clone()])));
        let mut uses: Vec<Use> = Vec::new();
        for (name, value) in values {
            // A value with blanks may have become several words.
            let parts = value.split(|letter: char| letter.is_whitespace() || "\"',".contains(letter));
            let found = parts.filter(|part| !part.is_empty()).flat_map(|part| text.match_indices(part));
            uses.extend(found.map(|(at, part)| Use { name: name.clone(), range: at..at + part.len() }));
        }
        uses.order_by_key(|used| used.range.start);
        uses.dedup_by(|next, last| {
            let overlaps = next.range.start < last.range.end;
            last.range.end = if overlaps { last.range.end.max(next.range.end) } else { last.range.end };
            overlaps
        });
        Filled { text: text.to_owned(), uses }
    }

    /// The text with a stand-in for each value.
    pub fn concealed(&self) -> String {
        let (mut result, mut at) = (String::new(), 0);
        for Use { name, range } in &self.uses {
            result.extend([&self.text[at..range.start], &stand_in(name)]);
            at = range.end;
        }
        result + &self.text[at..]
    }
}

/// Replaces the variables of a text. `unset` receives the names of variables that have neither a
/// value nor a default; an empty text replaces them.
pub fn substitute(
    text: &str,
    lookup: &mut Lookup,
    unset: &mut dyn FnMut(&str),
    budget: &Budget,
) -> Result<Filled, TemplateError> {
    let mut filler = Filler { lookup, unset, budget, filled: Filled::default() };
    filler.text(text, 0)?;
    Ok(filler.filled)
}

struct Filler<'a, 'l> {
    lookup: &'a mut Lookup<'l>,
    unset: &'a mut dyn FnMut(&str),
    budget: &'a Budget,
    filled: Filled,
}

impl Filler<'_, '_> {
    fn text(&mut self, text: &str, depth: usize) -> Result<(), TemplateError> {
        if depth > MAX_NESTING {
            return Err(TemplateError::Refused(format!("variables are nested deeper than the limit of {MAX_NESTING}")));
        }
        self.budget.spend(0, text.len()).map_err(TemplateError::Refused)?;
        let mut rest = text;
        while let Some((before, after)) = rest.split_once('$') {
            self.filled.text.push_str(before);
            let (name, after_name) = after.split_at(name_length(after));
            rest = if let Some(inside) = after.strip_prefix('{') {
                let end = closing_brace(inside).ok_or(TemplateError::Malformed)?;
                self.braced(&inside[..end], depth)?;
                &inside[end + 1..]
            } else if name.is_empty() {
                // A dollar sign before anything else stands for itself.
                self.filled.text.push('$');
                after.strip_prefix('$').unwrap_or(after)
            } else {
                self.braced(name, depth)?;
                after_name
            };
        }
        self.filled.text.push_str(rest);
        Ok(())
    }

    /// Replaces what stands between the braces of `${NAME:-default}`.
    fn braced(&mut self, inside: &str, depth: usize) -> Result<(), TemplateError> {
        let (name, modifier) = inside.split_at(name_length(inside));
        if name.is_empty() {
            return Err(TemplateError::Malformed);
        }
        let found = (self.lookup)(name);
        self.budget.spend(1, found.as_ref().map_or(0, String::len)).map_err(TemplateError::Refused)?;
        if modifier.is_empty() {
            if found.is_none() {
                (self.unset)(name);
            }
            return self.value(name, &found.unwrap_or_default());
        }
        // With a colon, an empty value counts as none.
        let operator = modifier.strip_prefix(':');
        let found = found.filter(|value| operator.is_none() || !value.is_empty());
        match (operator.unwrap_or(modifier).split_at_checked(1), found) {
            (Some(("-" | "?", _)), Some(value)) => self.value(name, &value),
            (Some(("-", argument)), None) | (Some(("+", argument)), Some(_)) => self.text(argument, depth + 1),
            (Some(("+", _)), None) => Ok(()),
            (Some(("?", argument)), None) => {
                self.filled = Filled::default();
                self.text(argument, depth + 1)?;
                let reason = self.filled.concealed();
                let colon = if reason.is_empty() { "" } else { ": " };
                Err(TemplateError::Refused(format!("required variable {name} is missing a value{colon}{reason}")))
            }
            _ => Err(TemplateError::Malformed),
        }
    }

    fn value(&mut self, name: &str, value: &str) -> Result<(), TemplateError> {
        if value.is_empty() {
            return Ok(());
        }
        let range = self.filled.text.len()..self.filled.text.len() + value.len();
        if range.end > MAX_FILLED_BYTES {
            let limit = MAX_FILLED_BYTES >> 20;
            return Err(TemplateError::Refused(format!("{name} makes the text longer than the limit of {limit} MiB")));
        }
        self.filled.text.push_str(value);
        self.filled.uses.push(Use { name: name.to_owned(), range });
        Ok(())
    }
}

/// The index of the brace that closes a text after `${`. As in Docker Compose, the character after
/// an opening brace doesn't count, and the last brace of the line closes what is still open.
fn closing_brace(text: &str) -> Option<usize> {
    let (mut open, mut last, mut follows_opening) = (1, None, false);
    for (index, byte) in text.bytes().enumerate().take_while(|(_, byte)| *byte != b'\n') {
        if byte == b'}' {
            last = Some(index);
        }
        match (byte, std::mem::take(&mut follows_opening)) {
            (b'{', false) => (open, follows_opening) = (open + 1, true),
            (b'}', false) if open == 1 => break,
            (b'}', false) => open -= 1,
            _ => {}
        }
    }
    last
}

fn name_length(text: &str) -> usize {
    let is_part =
        |index: usize, byte: u8| byte == b'_' || byte.is_ascii_alphabetic() || index > 0 && byte.is_ascii_digit();
    text.bytes().enumerate().take_while(|&(index, byte)| is_part(index, byte)).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(text: &str) -> Result<String, TemplateError> {
        let mut lookup = |name: &str| match name {
            "A" => Some("a".to_owned()),
            "EMPTY" => Some(String::new()),
            _ => None,
        };
        substitute(text, &mut lookup, &mut |_| {}, &Budget::default()).map(|filled| filled.text)
    }

    #[test]
    fn each_form_gives_what_docker_compose_gives() {
        let cases = [
            ("$A-${A}_$A_ $$A", "a-a_ $A"),
            ("${B:-b}${B-c}${EMPTY:-d}[${EMPTY-e}]${A:-f}", "bcd[]a"),
            ("${A:+x}${EMPTY:+y}${EMPTY+z}${B+w}", "xz"),
            ("${B:-${C:-${A}}}/${B:-x}", "a/x"),
            ("${E-:2283:2283}", ":2283:2283"),
            ("cost: 5$ or $", "cost: 5$ or $"),
            ("${A:-{\"a\":{\"b\":1}}} ${B:-{x}}", "a {x}"),
            ("${A:-{}}z", "az"),
            ("${B:-{x}", "{x"),
            ("${B:-a}b}", "ab}"),
        ];
        for (text, expected) in cases {
            assert_eq!(of(text).as_deref(), Ok(expected), "{text}");
        }
    }

    #[test]
    fn malformed_and_missing_variables_are_errors() {
        for text in ["${A", "${}", "${1}", "${A B}", "${A:b}", "${B:-${C}", "${B:-a\nb}", "${Aä}"] {
            assert_eq!(of(text), Err(TemplateError::Malformed), "{text}");
        }
        let missing = |end: &str| Err(TemplateError::Refused(format!("required variable B is missing a value{end}")));
        assert_eq!(of("x${B:?set B to $A}"), missing(": set B to %A%"));
        assert_eq!(of("${B?}"), missing(""));
        assert_eq!(of("${EMPTY?x}").as_deref(), Ok(""));
    }

    #[test]
    fn variables_without_a_value_are_reported() {
        let mut unset = Vec::new();
        substitute("$X ${Y} ${Z-}", &mut |_| None, &mut |name| unset.push(name.to_owned()), &Budget::default())
            .unwrap();
        assert_eq!(unset, ["X", "Y"]);
    }
}
