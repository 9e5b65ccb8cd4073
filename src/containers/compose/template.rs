//! Variables in texts: `$NAME`, `${NAME}` and the forms with a default (`:-`, `-`), a required
//! value (`:?`, `?`) or a replacement (`:+`, `+`). `$$` is a dollar sign.

/// Why a text with variables is wrong.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TemplateError {
    /// For example an opening brace without a closing one.
    Malformed,
    /// A variable that must have a value has none: its name, and the message of the file.
    Missing(String, String),
}

/// Looks up a variable. `None` if it isn't set, which differs from an empty value.
pub type Lookup<'a> = dyn FnMut(&str) -> Option<String> + 'a;

/// Replaces the variables of a text. `unset` receives the names of variables that have neither a
/// value nor a default; an empty text replaces them.
pub fn substitute(text: &str, lookup: &mut Lookup, unset: &mut dyn FnMut(&str)) -> Result<String, TemplateError> {
    let mut result = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find('$') {
        result.push_str(&rest[..at]);
        rest = &rest[at + 1..];
        if let Some(after) = rest.strip_prefix('$') {
            result.push('$');
            rest = after;
        } else if let Some(inside) = rest.strip_prefix('{') {
            let end = closing_brace(inside).ok_or(TemplateError::Malformed)?;
            result.push_str(&braced(&inside[..end], lookup, unset)?);
            rest = &inside[end + 1..];
        } else {
            let length = name_length(rest);
            if length == 0 {
                // A dollar sign before anything else stands for itself.
                result.push('$');
                continue;
            }
            result.push_str(&value(&rest[..length], lookup, unset));
            rest = &rest[length..];
        }
    }
    result.push_str(rest);
    Ok(result)
}

fn value(name: &str, lookup: &mut Lookup, unset: &mut dyn FnMut(&str)) -> String {
    lookup(name).unwrap_or_else(|| {
        unset(name);
        String::new()
    })
}

/// The most variables inside the default of another one. Our choice.
const DEEPEST: usize = 100;

/// Replaces what stands between the braces of `${NAME:-default}`.
fn braced(inside: &str, lookup: &mut Lookup, unset: &mut dyn FnMut(&str)) -> Result<String, TemplateError> {
    let (name, modifier) = inside.split_at(name_length(inside));
    if name.is_empty() || inside.matches("${").count() > DEEPEST {
        return Err(TemplateError::Malformed);
    }
    if modifier.is_empty() {
        return Ok(value(name, lookup, unset));
    }
    // With a colon, an empty value counts as none.
    let (empty_counts, operator) = match modifier.strip_prefix(':') {
        Some(operator) => (false, operator),
        None => (true, modifier),
    };
    let found = lookup(name).filter(|value| empty_counts || !value.is_empty());
    let mut characters = operator.chars();
    let kind = characters.next();
    let argument = characters.as_str();
    match (kind, found) {
        (Some('-'), Some(value)) | (Some('?'), Some(value)) => Ok(value),
        (Some('-'), None) | (Some('+'), Some(_)) => substitute(argument, lookup, unset),
        (Some('+'), None) => Ok(String::new()),
        (Some('?'), None) => Err(TemplateError::Missing(name.to_owned(), substitute(argument, lookup, unset)?)),
        _ => Err(TemplateError::Malformed),
    }
}

/// The index of the brace that closes a text after `${`, with regard to variables inside.
fn closing_brace(text: &str) -> Option<usize> {
    let mut open = 1;
    let bytes = text.as_bytes();
    for (index, byte) in bytes.iter().enumerate() {
        match byte {
            b'{' if index > 0 && bytes[index - 1] == b'$' => open += 1,
            b'}' => open -= 1,
            _ => {}
        }
        if open == 0 {
            return Some(index);
        }
    }
    None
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
        substitute(text, &mut lookup, &mut |_| {})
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
        ];
        for (text, expected) in cases {
            assert_eq!(of(text).as_deref(), Ok(expected), "{text}");
        }
    }

    #[test]
    fn malformed_and_missing_variables_are_errors() {
        for text in ["${A", "${}", "${1}", "${A B}", "${A:b}", "${A:-${B}"] {
            assert_eq!(of(text), Err(TemplateError::Malformed), "{text}");
        }
        let missing = |message: &str| Err(TemplateError::Missing("B".to_owned(), message.to_owned()));
        assert_eq!(of("${B:?set B to $A}"), missing("set B to a"));
        assert_eq!(of("${B?}"), missing(""));
        assert_eq!(of("${EMPTY?x}").as_deref(), Ok(""));
    }

    #[test]
    fn variables_without_a_value_are_reported() {
        let mut unset = Vec::new();
        substitute("$X ${Y} ${Z-}", &mut |_| None, &mut |name| unset.push(name.to_owned())).unwrap();
        assert_eq!(unset, ["X", "Y"]);
    }
}
