//! Parses label selectors, such as `app=web,tier notin (a,b),!gone`. The errors are those of a real
//! API server.

use clustersim_base::{Name, Order};

use super::{LabelSelector, Operator, Requirement};
use crate::validation::{label_value, qualified_name};

const SYMBOLS: [char; 7] = ['=', '!', '(', ')', ',', '<', '>'];
const BLANKS: [char; 4] = [' ', '\t', '\r', '\n'];

/// The rest of a selector. A token is a word, a symbol, or empty at the end.
struct Tokens<'t>(&'t str);

impl<'t> Tokens<'t> {
    fn next(&mut self) -> &'t str {
        let text = self.0.trim_start_matches(BLANKS);
        let length = match text.find(|letter| SYMBOLS.contains(&letter) || BLANKS.contains(&letter)) {
            Some(0) if text.starts_with("==") || text.starts_with("!=") => 2,
            Some(0) => 1,
            Some(end) => end,
            None => text.len(),
        };
        self.0 = &text[length..];
        &text[..length]
    }

    fn peek(&self) -> &'t str {
        Tokens(self.0).next()
    }

    fn ends_requirement(&self) -> bool {
        matches!(self.peek(), "" | ",")
    }
}

fn is_word(token: &str) -> bool {
    !token.is_empty() && !token.starts_with(SYMBOLS)
}

fn unexpected(token: &str, expected: &str) -> String {
    format!("found '{token}', expected: {expected}")
}

/// An empty text selects everything.
pub fn parse(text: &str) -> Result<LabelSelector, String> {
    let (mut tokens, mut selector) = (Tokens(text), LabelSelector::default());
    let begins_requirement = |token| token == "!" || is_word(token);
    match tokens.peek() {
        "" => return Ok(selector),
        first if !begins_requirement(first) => return Err(unexpected(first, "!, identifier, or 'end of string'")),
        _ => {}
    }
    loop {
        let read = requirement(&mut tokens).map_err(|why| format!("unable to parse requirement: {why}"))?;
        selector.match_expressions.push(read);
        match tokens.next() {
            "" => return Ok(selector),
            "," if begins_requirement(tokens.peek()) => {}
            "," => return Err(unexpected(tokens.peek(), "identifier after ','")),
            other => return Err(unexpected(other, "',' or 'end of string'")),
        }
    }
}

fn requirement(tokens: &mut Tokens) -> Result<Requirement, String> {
    let is_negated = tokens.peek() == "!";
    if is_negated {
        tokens.next();
    }
    let key = tokens.next();
    if !is_word(key) {
        return Err(unexpected(key, "identifier"));
    }
    if let Some(why) = qualified_name(key) {
        return Err(format!("<nil>: Invalid value: {key:?}: {why}"));
    }
    if is_negated || tokens.ends_requirement() {
        let operator = if is_negated { Operator::DoesNotExist } else { Operator::Exists };
        return Ok(Requirement { key: Name::new(key), operator, values: Vec::new() });
    }
    let (operator, values) = match tokens.next() {
        "=" | "==" => (Operator::In, single(tokens)?),
        "!=" => (Operator::NotIn, single(tokens)?),
        ">" => (Operator::Gt, single(tokens)?),
        "<" => (Operator::Lt, single(tokens)?),
        "in" => (Operator::In, set(tokens)?),
        "notin" => (Operator::NotIn, set(tokens)?),
        other => return Err(unexpected(other, "in, notin, =, ==, !=, gt, lt")),
    };
    for (nth, value) in values.iter().enumerate() {
        if matches!(operator, Operator::Gt | Operator::Lt) && value.parse::<i64>().is_err() {
            let why = "for 'Gt', 'Lt' operators, the value must be an integer";
            return Err(format!("values[{nth}]: Invalid value: {value:?}: {why}"));
        }
        if let Some(why) = label_value(value) {
            return Err(format!("values[{nth}][{key}]: Invalid value: {value:?}: {why}"));
        }
    }
    Ok(Requirement { key: Name::new(key), operator, values: values.into_iter().map(Name::new).collect() })
}

/// One value, which may be empty.
fn single<'t>(tokens: &mut Tokens<'t>) -> Result<Vec<&'t str>, String> {
    if tokens.ends_requirement() {
        return Ok(vec![""]);
    }
    let value = tokens.next();
    if is_word(value) { Ok(vec![value]) } else { Err(unexpected(value, "identifier")) }
}

/// Values in brackets. A missing value is the empty one.
fn set<'t>(tokens: &mut Tokens<'t>) -> Result<Vec<&'t str>, String> {
    let open = tokens.next();
    if open != "(" {
        return Err(format!("found '{open}' expected: '('"));
    }
    let mut values = Vec::new();
    loop {
        let value = if is_word(tokens.peek()) { tokens.next() } else { "" };
        values.push(value);
        match tokens.next() {
            "," => {}
            ")" => break,
            other if !value.is_empty() => return Err(unexpected(other, "',' or ')'")),
            other if values.len() == 1 => return Err(unexpected(other, "',', ')' or identifier")),
            other => return Err(unexpected(other, "',', or identifier")),
        }
    }
    values.order();
    values.dedup();
    Ok(values)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Labels;

    #[test]
    fn all_operators_select() {
        let labels = Labels::from([("n".into(), "5".into()), ("in".into(), "in".into()), ("e".into(), "".into())]);
        let selects = |text: &str| parse(text).unwrap().matches(&labels);
        for text in [" ", "n==5", "n>4,n<6", "in in (in)", "e=,n", "e in ()", "e in (a,,b)", "!x", "x!=1", "n notin(4)"]
        {
            assert!(selects(text), "{text}");
        }
        for text in ["n=4", "n>5", "in>1", "x=", "e in (a)", "!e", "n != 5", "n,x"] {
            assert!(!selects(text), "{text}");
        }
    }

    #[test]
    fn errors_name_the_token() {
        for (text, error) in [
            ("a,", "found '', expected: identifier after ','"),
            ("app=w b", "found 'b', expected: ',' or 'end of string'"),
            ("!a=b", "found '=', expected: ',' or 'end of string'"),
            ("a===b", "unable to parse requirement: found '=', expected: identifier"),
            ("t in (é", "unable to parse requirement: found '', expected: ',' or ')'"),
        ] {
            assert_eq!(parse(text).unwrap_err(), error);
        }
    }
}
