//! kubectl's JSONPath templates: `-o jsonpath=...`, `-o custom-columns=...` and `--sort-by`
//! (client-go `util/jsonpath`).
//!
//! A template is text with actions in braces. An action is a path, `range` or `end`. If a path
//! names a missing key, it prints nothing. An index out of bounds is an error.

use std::borrow::Cow;

use clustersim_manifest::go_template::{self, Data};
use serde_json::Value;

use super::go_value::{shown, syntax, type_name};

/// The values that a part of a path has found, in order.
type Values<'v> = Vec<Cow<'v, Value>>;

/// A part of a path. It is applied to the values that the previous part has found.
#[derive(Clone, PartialEq, Debug)]
enum Node {
    /// Quoted text, a number or a boolean.
    Literal(Value),
    /// `.name`
    Field(String),
    /// `.*`
    Wildcard,
    /// `..`: the values themselves and all values inside them, at any depth.
    Recursive,
    /// `[2]`, `[0:4]`, `[0:4:2]`, `[*]`
    Slice(Slice),
    /// `[0,2]`, `['name','kind']`: the values of the first part, then those of the second part.
    Union(Vec<Path>),
    /// `[?(@.type=="Ready")]`. Without an operator, the path only has to find a value.
    Filter(Path, Option<(String, Path)>),
    /// A word other than `range` and `end`. It causes an error when the template is filled.
    Unknown(String),
}

#[derive(Clone, Copy, PartialEq, Debug)]
struct Slice {
    /// Negative numbers count from the end of the list.
    from: i64,
    to: To,
    step: i64,
}

#[derive(Clone, Copy, PartialEq, Debug)]
enum To {
    /// The index after `from`, so that the slice has a single item.
    Next,
    End,
    Index(i64),
}

/// A path into an object.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Path(Vec<Node>);

impl Path {
    /// Reads a path as `--sort-by` and custom columns accept it: `.metadata.name`,
    /// `{.metadata.name}` or `metadata.name`.
    pub fn parse(text: &str) -> Result<Path, String> {
        let text = text.trim();
        let text = text.strip_prefix('{').and_then(|inner| inner.strip_suffix('}')).unwrap_or(text).trim();
        let dot = if text.starts_with(['.', '[', '$', '@']) { "" } else { "." };
        Parser::new(&format!("{dot}{text}")).path()
    }

    /// All values that the path finds, in order.
    pub fn find<'v>(&self, value: &'v Value) -> Result<Values<'v>, String> {
        self.walk(vec![Cow::Borrowed(value)])
    }

    fn walk<'v>(&self, input: Values<'v>) -> Result<Values<'v>, String> {
        self.0.iter().try_fold(input, |values, node| node.walk(values))
    }
}

impl Node {
    fn walk<'v>(&self, input: Values<'v>) -> Result<Values<'v>, String> {
        let mut found = Vec::new();
        match self {
            Node::Literal(value) => found.extend(input.iter().map(|_| Cow::Owned(value.clone()))),
            Node::Field(name) => found.extend(input.into_iter().filter_map(|value| field(value, name))),
            Node::Wildcard => found.extend(input.into_iter().flat_map(children)),
            Node::Recursive => input.into_iter().for_each(|value| descend(value, &mut found)),
            Node::Slice(slice) => {
                for value in input.into_iter().filter(|value| !value.is_null()) {
                    if !value.is_array() {
                        return Err(format!("{} is not array or slice", type_name(&value)));
                    }
                    let range = slice.resolve(children(value.clone()).len())?;
                    if range.is_empty() {
                        return Ok(found);
                    }
                    let step = usize::try_from(slice.step).ok().filter(|step| *step > 0);
                    let step = step.ok_or_else(|| "step must be > 0".to_owned())?;
                    found.extend(children(value).into_iter().take(range.end).skip(range.start).step_by(step));
                }
            }
            Node::Union(paths) => {
                for path in paths {
                    found.extend(path.walk(input.clone())?);
                }
            }
            Node::Filter(left, test) => {
                for value in input {
                    if !value.is_array() {
                        return Err(format!("{} is not array or slice and cannot be filtered", shown(&value)));
                    }
                    for item in children(value) {
                        if holds(&item, left, test.as_ref())? {
                            found.push(item);
                        }
                    }
                }
            }
            Node::Unknown(word) => return Err(format!("unrecognized identifier {word}")),
        }
        Ok(found)
    }
}

impl Slice {
    const ALL: Slice = Slice { from: 0, to: To::End, step: 1 };

    /// Returns the range of indexes in a list of this length.
    fn resolve(&self, length: usize) -> Result<std::ops::Range<usize>, String> {
        let length = length as i64;
        let from_start = |index: i64| if index < 0 { index + length } else { index };
        let from = from_start(self.from);
        let to = match self.to {
            To::Next => from + 1,
            To::End => length,
            To::Index(index) => from_start(index),
        };
        let out_of_bounds = |index: i64| Err(format!("array index out of bounds: index {index}, length {length}"));
        if from == to {
            return Ok(0..0);
        }
        if !(0..length).contains(&from) {
            return out_of_bounds(from);
        }
        if !(0..=length).contains(&to) {
            return out_of_bounds(to - 1);
        }
        if from > to {
            return Err(format!("starting index {from} is greater than ending index {to}"));
        }
        Ok(from as usize..to as usize)
    }
}

fn field<'v>(value: Cow<'v, Value>, name: &str) -> Option<Cow<'v, Value>> {
    match value {
        Cow::Borrowed(value) => value.get(name).map(Cow::Borrowed),
        Cow::Owned(value) => value.get(name).cloned().map(Cow::Owned),
    }
}

fn children(value: Cow<Value>) -> Values {
    match value {
        Cow::Borrowed(Value::Array(items)) => items.iter().map(Cow::Borrowed).collect(),
        Cow::Borrowed(Value::Object(fields)) => fields.values().map(Cow::Borrowed).collect(),
        Cow::Owned(Value::Array(items)) => items.into_iter().map(Cow::Owned).collect(),
        Cow::Owned(Value::Object(fields)) => fields.into_iter().map(|(_, value)| Cow::Owned(value)).collect(),
        _ => Vec::new(),
    }
}

/// Adds the value and all values inside it. Does nothing for values without contents.
fn descend<'v>(value: Cow<'v, Value>, found: &mut Values<'v>) {
    let inside = children(value.clone());
    if !inside.is_empty() {
        found.push(value);
        inside.into_iter().for_each(|child| descend(child, found));
    }
}

/// Whether an item passes a filter.
fn holds(item: &Value, left: &Path, test: Option<&(String, Path)>) -> Result<bool, String> {
    let left = left.find(item);
    let Some((operator, right)) = test else { return Ok(left.is_ok_and(|found| !found.is_empty())) };
    let (left, right) = (left?, right.find(item)?);
    let (left, right) = match (left.as_slice(), right.as_slice()) {
        ([], _) | (_, []) => return Ok(false),
        ([left], [right]) => (left, right),
        _ => return Err("can only compare one element at a time".to_owned()),
    };
    let order = match (left.as_bool(), right.as_bool()) {
        (Some(left), Some(right)) => left.cmp(&right),
        _ => go_template::order(&Data::from(&**left), &Data::from(&**right))?,
    };
    match operator.as_str() {
        "==" => Ok(order.is_eq()),
        "!=" => Ok(order.is_ne()),
        "<" => Ok(order.is_lt()),
        "<=" => Ok(order.is_le()),
        ">" => Ok(order.is_gt()),
        ">=" => Ok(order.is_ge()),
        other => Err(format!("unrecognized filter operator {other}")),
    }
}

/// Parses the contents of an action.
struct Parser {
    letters: Vec<char>,
    at: usize,
}

impl Parser {
    fn new(text: &str) -> Parser {
        Parser { letters: text.chars().collect(), at: 0 }
    }

    fn peek(&self) -> Option<char> {
        self.letters.get(self.at).copied()
    }

    fn starts_with(&self, text: &str) -> bool {
        text.chars().enumerate().all(|(nth, letter)| self.letters.get(self.at + nth) == Some(&letter))
    }

    /// Returns the characters up to the first one for which `ends` is true, and moves to that
    /// character.
    fn take_until(&mut self, ends: impl Fn(char) -> bool) -> String {
        let start = self.at;
        while self.peek().is_some_and(|letter| !ends(letter)) {
            self.at += 1;
        }
        self.letters[start..self.at].iter().collect()
    }

    fn path(mut self) -> Result<Path, String> {
        let mut nodes = Vec::new();
        while let Some(letter) = self.peek() {
            match letter {
                // The current object.
                ' ' | '@' | '$' => self.at += 1,
                '[' if self.starts_with("[?(") => nodes.push(self.filter()?),
                '[' => {
                    self.at += 1;
                    let inside = self.take_until(|letter| letter == ']');
                    if self.peek().is_none() {
                        return Err("unterminated array".to_owned());
                    }
                    self.at += 1;
                    nodes.extend(bracket(&inside)?);
                }
                '.' if self.starts_with("..") => {
                    if nodes.last() == Some(&Node::Recursive) {
                        return Err("invalid multiple recursive descent".to_owned());
                    }
                    self.at += 2;
                    nodes.push(Node::Recursive);
                    if self.peek().is_some_and(is_word) {
                        nodes.push(self.field());
                    }
                }
                '.' => {
                    self.at += 1;
                    nodes.push(self.field());
                }
                '"' | '\'' => {
                    let text = quoted(&self.letters, &mut self.at).ok_or("unterminated quoted string")?;
                    nodes.push(Node::Literal(Value::String(text)));
                }
                '+' | '-' | '0'..='9' => {
                    self.at += 1;
                    let rest = self.take_until(|letter| letter != '.' && !letter.is_ascii_digit());
                    let text = format!("{letter}{rest}");
                    let number = serde_json::from_str(text.trim_start_matches('+'));
                    nodes.push(Node::Literal(number.map_err(|_| format!("cannot parse number {text}"))?));
                }
                letter if is_word(letter) => nodes.push(match self.take_until(ends_word).as_str() {
                    "true" => Node::Literal(true.into()),
                    "false" => Node::Literal(false.into()),
                    word => Node::Unknown(word.to_owned()),
                }),
                other => return Err(format!("unrecognized character in action: U+{:04X} '{other}'", u32::from(other))),
            }
        }
        Ok(Path(nodes))
    }

    /// Parses the name of a field. A backslash escapes the next character.
    fn field(&mut self) -> Node {
        let mut name = String::new();
        while let Some(letter) = self.peek().filter(|letter| !ends_word(*letter)) {
            self.at += 1;
            if letter != '\\' {
                name.push(letter);
            } else if let Some(escaped) = self.peek() {
                name.push(escaped);
                self.at += 1;
            }
        }
        if name == "*" { Node::Wildcard } else { Node::Field(name) }
    }

    fn filter(&mut self) -> Result<Node, String> {
        self.at += "[?(".len();
        let start = self.at;
        loop {
            match self.peek() {
                None => return Err("unterminated filter".to_owned()),
                Some('"' | '\'') => {
                    quoted(&self.letters, &mut self.at).ok_or("unterminated filter")?;
                }
                Some(')') => break,
                Some(_) => self.at += 1,
            }
        }
        let text: String = self.letters[start..self.at].iter().collect();
        if !self.starts_with(")]") {
            return Err("unclosed array expect ]".to_owned());
        }
        self.at += ")]".len();
        let is_operator = |letter: char| "!<>=~".contains(letter);
        let Some(place) = text.find(is_operator).filter(|place| *place > 0) else {
            return Ok(Node::Filter(Parser::new(&text).path()?, None));
        };
        let (left, rest) = text.split_at(place);
        let (operator, right) = rest.split_at(rest.find(|letter| !is_operator(letter)).unwrap_or(rest.len()));
        Ok(Node::Filter(Parser::new(left).path()?, Some((operator.to_owned(), Parser::new(right).path()?))))
    }
}

fn is_word(letter: char) -> bool {
    letter == '_' || letter.is_alphanumeric()
}

fn ends_word(letter: char) -> bool {
    letter.is_whitespace() || ".,[]$@{}".contains(letter)
}

/// Returns the quoted string that begins at `at`, with its escapes replaced, and moves `at` behind
/// it.
fn quoted(letters: &[char], at: &mut usize) -> Option<String> {
    let mark = letters[*at];
    let mut text = String::new();
    loop {
        *at += 1;
        match *letters.get(*at)? {
            '\\' => {
                *at += 1;
                text.push(match *letters.get(*at)? {
                    'n' => '\n',
                    't' => '\t',
                    'r' => '\r',
                    other => other,
                });
            }
            letter if letter == mark => break,
            letter => text.push(letter),
        }
    }
    *at += 1;
    Some(text)
}

/// Parses the contents of `[...]`. A quoted key is itself a path, so dots in it need a backslash.
fn bracket(inside: &str) -> Result<Vec<Node>, String> {
    if inside.contains(',') {
        let parts = inside.split(',').map(|part| bracket(part.trim()).map(Path));
        return Ok(vec![Node::Union(parts.collect::<Result<_, _>>()?)]);
    }
    if let Some(key) = inside.strip_prefix('\'').and_then(|rest| rest.strip_suffix('\'')) {
        return Ok(Parser::new(&format!(".{key}")).path()?.0);
    }
    if inside == "*" {
        return Ok(vec![Node::Slice(Slice::ALL)]);
    }
    let wrong = || format!("invalid array index {inside}");
    let number = |text: &str| match text {
        "" => Ok(None),
        digits => digits.parse::<i64>().map(Some).map_err(|_| wrong()),
    };
    let parts: Vec<Option<i64>> = inside.split(':').map(number).collect::<Result<_, _>>()?;
    let slice = match parts[..] {
        [index] => Slice { from: index.unwrap_or(0), to: To::Next, step: 1 },
        [from, to] => Slice { from: from.unwrap_or(0), to: to.map_or(To::End, To::Index), step: 1 },
        [from, to, step] => {
            Slice { from: from.unwrap_or(0), to: to.map_or(To::End, To::Index), step: step.unwrap_or(1) }
        }
        _ => return Err(wrong()),
    };
    Ok(vec![Node::Slice(slice)])
}

/// A part of a template.
enum Part {
    Text(String),
    Print(Path),
    Range(Path, Vec<Part>),
    /// An `end` without a `range`. It causes an error when the template is filled.
    StrayEnd,
}

/// Fills a template: `{.items[*].metadata.name}`, `{range .items[*]}{.metadata.name}{"\n"}{end}`.
pub fn fill(template: &str, value: &Value) -> Result<String, String> {
    let parts = actions(template).and_then(|actions| parts(&mut actions.into_iter(), false));
    let parts = parts.map_err(|why| format!("error parsing jsonpath {template}, {why}\n"))?;
    let mut out = String::new();
    print(&parts, value, &mut out).map_err(|why| {
        format!(
            "error executing jsonpath {template:?}: Error executing template: {why}. \
             Printing more information for debugging the template:\n\ttemplate was:\n\t\t{template}\n\
             \tobject given to jsonpath engine was:\n\t\t{}\n\n\n",
            syntax(value)
        )
    })?;
    Ok(out)
}

enum Action {
    Text(String),
    Inside(String),
}

/// Splits a template into its text and the insides of its braces.
fn actions(template: &str) -> Result<Vec<Action>, String> {
    let letters: Vec<char> = template.chars().collect();
    let (mut actions, mut at) = (Vec::new(), 0);
    while at < letters.len() {
        let start = at;
        if letters[at] != '{' {
            while letters.get(at).is_some_and(|letter| *letter != '{') {
                at += 1;
            }
            actions.push(Action::Text(letters[start..at].iter().collect()));
            continue;
        }
        at += 1;
        loop {
            match letters.get(at) {
                None | Some('\n' | '\r') => return Err("unclosed action".to_owned()),
                Some('"' | '\'') => drop(quoted(&letters, &mut at).ok_or("unterminated quoted string")?),
                Some('}') => break,
                Some(_) => at += 1,
            }
        }
        actions.push(Action::Inside(letters[start + 1..at].iter().collect()));
        at += 1;
    }
    Ok(actions)
}

/// Parses parts up to an `end` or to the end of the template. Like kubectl, this accepts a `range`
/// without an `end`.
fn parts(actions: &mut std::vec::IntoIter<Action>, in_range: bool) -> Result<Vec<Part>, String> {
    let mut found = Vec::new();
    while let Some(action) = actions.next() {
        match action {
            Action::Text(text) => found.push(Part::Text(text)),
            Action::Inside(inside) => match inside.trim() {
                "end" if in_range => return Ok(found),
                "end" => found.push(Part::StrayEnd),
                action => match action.strip_prefix("range").filter(|rest| !rest.starts_with(is_word)) {
                    Some(path) => found.push(Part::Range(Parser::new(path).path()?, parts(actions, true)?)),
                    None => found.push(Part::Print(Parser::new(action).path()?)),
                },
            },
        }
    }
    Ok(found)
}

fn print(parts: &[Part], value: &Value, out: &mut String) -> Result<(), String> {
    for part in parts {
        match part {
            Part::Text(text) => out.push_str(text),
            Part::Print(path) => {
                let found = path.find(value)?;
                out.push_str(&found.iter().map(|value| printed(value)).collect::<Vec<_>>().join(" "));
            }
            Part::Range(path, inner) => {
                for item in path.find(value)? {
                    print(inner, &item, out)?;
                }
            }
            Part::StrayEnd => return Err("not in range, nothing to end".to_owned()),
        }
    }
    Ok(())
}

/// Lists and maps as JSON, everything else as text.
fn printed(value: &Value) -> String {
    match value {
        // Like Go, escape these three characters, which have a meaning in HTML.
        Value::Array(_) | Value::Object(_) => {
            value.to_string().replace('<', "\\u003c").replace('>', "\\u003e").replace('&', "\\u0026")
        }
        other => shown(other),
    }
}

/// Reads `NAME:.metadata.name,CPU:.status.allocatable.cpu`: headers and paths.
pub fn custom_columns(text: &str) -> Result<Vec<(String, Path)>, String> {
    let one = |column: &str| {
        let (header, path) = column
            .split_once(':')
            .ok_or_else(|| format!("unexpected custom-columns spec: {column}, expected <header>:<json-path-expr>"))?;
        Ok((header.to_owned(), Path::parse(path)?))
    };
    text.split(',').map(one).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The expected texts are the output of `kubectl config view -o jsonpath=...` (1.32.4) for a
    /// configuration with this content.
    #[test]
    fn templates_are_filled_as_by_kubectl() {
        let value = json!({
            "contexts": [
                {"context": {"cluster": "c1", "user": "u1"}, "name": "a"},
                {"context": {"cluster": "c2", "user": "u2"}, "name": "b"},
            ],
            "current-context": "a",
            "users": [{"name": "u1", "user": {"username": "x.y"}}],
        });
        for (template, filled) in [
            ("{.contexts[*].name}", "a b"),
            (
                "{.contexts[*]['name','context']}",
                "a b {\"cluster\":\"c1\",\"user\":\"u1\"} {\"cluster\":\"c2\",\"user\":\"u2\"}",
            ),
            ("{.contexts[0]['name']}{.contexts[0,1].name}", "aa b"),
            ("{.contexts[0:2:2].name}", "a"),
            ("{.contexts[-1].name}{.contexts[-1:].name}{.contexts[:1].name}", "bba"),
            ("{.contexts[?(@.name==\"a\")].context.cluster}", "c1"),
            ("{.contexts[?(@.name!='a')].context.cluster}", "c2"),
            ("{.contexts[?(@.name)].name}", "a b"),
            ("{range .contexts[*]}{.name}={.context.user}{\"\\n\"}{end}{.current-context}", "a=u1\nb=u2\na"),
            ("{range .contexts[*]}{.name}", "ab"),
            ("{..user}", "u1 u2 {\"username\":\"x.y\"}"),
            ("{.nope} {.nope.deeper[3]}", " "),
            ("plain", "plain"),
        ] {
            assert_eq!(fill(template, &value).as_deref(), Ok(filled), "{template}");
        }
        for (template, error) in [
            ("{.contexts[9].name}", "array index out of bounds: index 9, length 2"),
            ("{.contexts[x]}", "error parsing jsonpath {.contexts[x]}, invalid array index x"),
            ("{.a", "error parsing jsonpath {.a, unclosed action"),
            ("{foo}", "unrecognized identifier foo"),
            ("{end}", "not in range, nothing to end"),
            ("{.contexts[0:1:0]}", "step must be > 0"),
            ("{.users.name[*]}{.users[0][0]}", "map[string]interface {} is not array or slice"),
        ] {
            let found = fill(template, &value).unwrap_err();
            assert!(found.contains(error), "{template}: {found}");
        }
    }

    #[test]
    fn paths_of_columns_need_no_braces() {
        let value = json!({"metadata": {"labels": {"x.y/z": "1"}}});
        for path in [".metadata.labels.x\\.y/z", "metadata.labels['x\\.y/z']", "{.metadata.labels.x\\.y/z}"] {
            assert_eq!(Path::parse(path).unwrap().find(&value).unwrap(), [Cow::Owned::<Value>("1".into())], "{path}");
        }
    }
}
