//! Go's templates for `-o go-template=...` (Go `text/template`).
//!
//! Supports fields, variables, `if`, `with`, `range`, pipelines, and the functions in
//! [`FUNCTIONS`]. Any other function or keyword is an error, never a wrong answer.

use clustersim_base::Order;
use serde_json::Value;

use super::go_functions::{FUNCTIONS, call, is_true};
use super::go_value::shown;

/// Fills a template: `{{range .items}}{{.metadata.name}}{{"\n"}}{{end}}`.
pub fn fill(template: &str, value: &Value) -> Result<String, String> {
    let parsed = pieces(template).and_then(|pieces| {
        let mut pieces = pieces.into_iter();
        match block(&mut pieces)? {
            (nodes, Ending::Template) => Ok(nodes),
            (_, Ending::End) => Err("unexpected {{end}}".to_owned()),
            (_, Ending::Else(_)) => Err("unexpected {{else}}".to_owned()),
        }
    });
    let nodes = parsed.map_err(|why| format!("error parsing template {template}, template: output: {why}\n"))?;
    let value = with_floats(value);
    let mut scope = Scope { variables: vec![(String::new(), Some(value.clone()))], out: String::new() };
    scope.run(&nodes, Some(&value)).map_err(|why| format!("error executing template {template:?}: {why}"))?;
    Ok(scope.out)
}

/// Converts all numbers to floating-point numbers, because kubectl does the same for templates.
fn with_floats(value: &Value) -> Value {
    match value {
        Value::Number(number) => number.as_f64().map_or(Value::Null, Value::from),
        Value::Array(items) => items.iter().map(with_floats).collect(),
        Value::Object(fields) => fields.iter().map(|(key, value)| (key.clone(), with_floats(value))).collect(),
        other => other.clone(),
    }
}

enum Piece {
    Text(String),
    Action(Vec<Token>),
}

#[derive(Clone, PartialEq, Debug)]
enum Token {
    /// `.`, `.a.b`, `$` or `$x.a`: the variable's name and the fields. Without a variable, the
    /// fields are those of the current object.
    Chain(Option<String>, Vec<String>),
    Word(String),
    Literal(Value),
    Open,
    /// `)`, with the fields that directly follow it.
    Close(Vec<String>),
    Pipe,
    Comma,
    /// `:=` or `=`.
    Assign,
}

/// Splits a template into text and actions. `{{-` and `-}}` remove the white space around an
/// action.
fn pieces(template: &str) -> Result<Vec<Piece>, String> {
    let (mut pieces, mut rest, mut trims) = (Vec::new(), template, false);
    loop {
        let open = rest.find("{{");
        let (mut text, action) = rest.split_at(open.unwrap_or(rest.len()));
        if trims {
            text = text.trim_start();
        }
        let Some(mut action) = action.strip_prefix("{{") else {
            pieces.push(Piece::Text(text.to_owned()));
            return Ok(pieces);
        };
        if let Some(trimmed) = action.strip_prefix('-').filter(|rest| rest.starts_with(char::is_whitespace)) {
            (text, action) = (text.trim_end(), trimmed);
        }
        pieces.push(Piece::Text(text.to_owned()));
        if let Some(comment) = action.trim_start().strip_prefix("/*") {
            action = comment.split_once("*/").ok_or("unclosed comment")?.1;
        }
        let (tokens, after) = tokens(action)?;
        pieces.push(Piece::Action(tokens));
        trims = after.starts_with('-');
        rest = after.trim_start_matches('-').strip_prefix("}}").ok_or("unclosed action")?;
    }
}

/// Returns the tokens of an action, and the rest of the template from the action's `}}` or `-}}`
/// on.
fn tokens(action: &str) -> Result<(Vec<Token>, &str), String> {
    let (mut tokens, mut rest) = (Vec::new(), action);
    loop {
        let blank = rest.starts_with(char::is_whitespace);
        rest = rest.trim_start();
        let first = rest.chars().next().ok_or("unclosed action")?;
        let after = &rest[first.len_utf8()..];
        let name =
            |text: &str| text.find(|letter: char| letter != '_' && !letter.is_alphanumeric()).unwrap_or(text.len());
        if rest.starts_with("}}") || blank && rest.starts_with("-}}") {
            return Ok((tokens, rest));
        }
        rest = match first {
            '(' | '|' | ',' | '=' => {
                tokens.push(match first {
                    '(' => Token::Open,
                    '|' => Token::Pipe,
                    ',' => Token::Comma,
                    _ => Token::Assign,
                });
                after
            }
            ':' if after.starts_with('=') => {
                tokens.push(Token::Assign);
                &after[1..]
            }
            ')' => {
                let (fields, after) = fields(after);
                tokens.push(Token::Close(fields));
                after
            }
            '$' => {
                let (variable, after) = after.split_at(name(after));
                let (fields, after) = fields(after);
                tokens.push(Token::Chain(Some(variable.to_owned()), fields));
                after
            }
            '.' => {
                let (fields, after) = fields(rest);
                tokens.push(Token::Chain(None, fields.clone()));
                if fields.is_empty() { &rest[1..] } else { after }
            }
            '"' | '`' => {
                let (text, after) = quoted(rest)?;
                tokens.push(Token::Literal(text.into()));
                after
            }
            '0'..='9' | '-' | '+' => {
                let end =
                    after.find(|letter: char| !letter.is_ascii_alphanumeric() && letter != '.').unwrap_or(after.len());
                let (text, after) = rest.split_at(end + 1);
                let number = serde_json::from_str(text.trim_start_matches('+'));
                tokens.push(Token::Literal(number.map_err(|_| format!("bad number syntax: {text:?}"))?));
                after
            }
            first if first == '_' || first.is_alphabetic() => {
                let (word, after) = rest.split_at(name(rest));
                tokens.push(match word {
                    "true" => Token::Literal(true.into()),
                    "false" => Token::Literal(false.into()),
                    "nil" => Token::Literal(Value::Null),
                    word => Token::Word(word.to_owned()),
                });
                after
            }
            other => return Err(format!("unexpected {other:?} in action")),
        };
    }
}

/// Returns the fields at the beginning of a text, for example `.a.b`, and the rest of the text.
fn fields(text: &str) -> (Vec<String>, &str) {
    let (mut fields, mut rest) = (Vec::new(), text);
    while let Some(after) = rest.strip_prefix('.') {
        let end = after.find(|letter: char| letter != '_' && !letter.is_alphanumeric()).unwrap_or(after.len());
        if end == 0 {
            break;
        }
        fields.push(after[..end].to_owned());
        rest = &after[end..];
    }
    (fields, rest)
}

/// Returns the quoted string at the beginning of `text`, and the rest of the text.
fn quoted(text: &str) -> Result<(String, &str), String> {
    let raw = text.starts_with('`');
    let (mut found, mut letters) = (String::new(), text.char_indices().skip(1));
    while let Some((at, letter)) = letters.next() {
        match letter {
            '`' if raw => return Ok((found, &text[at + 1..])),
            '"' if !raw => return Ok((found, &text[at + 1..])),
            '\\' if !raw => found.push(match letters.next().map(|(_, letter)| letter) {
                Some('n') => '\n',
                Some('t') => '\t',
                Some('r') => '\r',
                Some(letter @ ('"' | '\\')) => letter,
                _ => return Err(format!("this escape in {text:?} is not supported")),
            }),
            letter => found.push(letter),
        }
    }
    Err("unterminated quoted string".to_owned())
}

enum Node {
    Text(String),
    Print(Pipeline),
    Set(String, Pipeline),
    Branch { kind: Branch, variables: Vec<String>, pipeline: Pipeline, then: Vec<Node>, otherwise: Vec<Node> },
}

#[derive(Clone, Copy, PartialEq)]
enum Branch {
    If,
    With,
    Range,
}

/// A sequence of commands. Each command receives the result of the previous one as its last
/// argument.
type Pipeline = Vec<Vec<Operand>>;

enum Operand {
    Chain(Option<String>, Vec<String>),
    Function(String),
    Literal(Value),
    Pipeline(Pipeline, Vec<String>),
}

/// The way in which a block ends.
enum Ending {
    Template,
    End,
    /// The rest of the action: `if .x` in `{{else if .x}}`.
    Else(Vec<Token>),
}

fn block(pieces: &mut std::vec::IntoIter<Piece>) -> Result<(Vec<Node>, Ending), String> {
    let mut nodes = Vec::new();
    while let Some(piece) = pieces.next() {
        let tokens = match piece {
            Piece::Text(text) => {
                nodes.push(Node::Text(text));
                continue;
            }
            Piece::Action(tokens) => tokens,
        };
        match tokens.first() {
            // This action is a comment.
            None => {}
            Some(Token::Word(word)) => match word.as_str() {
                "end" => return Ok((nodes, Ending::End)),
                "else" => return Ok((nodes, Ending::Else(tokens[1..].to_vec()))),
                "if" | "with" | "range" => nodes.push(branch(&tokens, pieces)?),
                "define" | "template" | "block" | "break" | "continue" => {
                    return Err(format!("{{{{{word}}}}} is not supported"));
                }
                _ => nodes.push(Node::Print(whole(&tokens)?)),
            },
            Some(Token::Chain(Some(variable), fields))
                if fields.is_empty() && tokens.get(1) == Some(&Token::Assign) =>
            {
                nodes.push(Node::Set(variable.clone(), whole(&tokens[2..])?));
            }
            Some(_) => nodes.push(Node::Print(whole(&tokens)?)),
        }
    }
    Ok((nodes, Ending::Template))
}

fn branch(tokens: &[Token], pieces: &mut std::vec::IntoIter<Piece>) -> Result<Node, String> {
    let kind = match &tokens[0] {
        Token::Word(word) if word == "if" => Branch::If,
        Token::Word(word) if word == "with" => Branch::With,
        _ => Branch::Range,
    };
    let (mut variables, mut rest) = (Vec::new(), &tokens[1..]);
    if let Some(place) = rest.iter().position(|token| *token == Token::Assign) {
        for token in &rest[..place] {
            match token {
                Token::Chain(Some(name), fields) if fields.is_empty() => variables.push(name.clone()),
                Token::Comma => {}
                _ => return Err("only variables can be declared".to_owned()),
            }
        }
        rest = &rest[place + 1..];
    }
    let pipeline = whole(rest)?;
    let (then, ending) = block(pieces)?;
    let otherwise = match ending {
        Ending::Template => return Err("unexpected EOF".to_owned()),
        Ending::End => Vec::new(),
        Ending::Else(tokens) if tokens.is_empty() => match block(pieces)? {
            (nodes, Ending::End) => nodes,
            (_, Ending::Template) => return Err("unexpected EOF".to_owned()),
            (_, Ending::Else(_)) => return Err("expected end; found {{else}}".to_owned()),
        },
        // In `{{else if}}`, a single `{{end}}` closes both blocks.
        Ending::Else(tokens) => vec![branch(&tokens, pieces)?],
    };
    Ok(Node::Branch { kind, variables, pipeline, then, otherwise })
}

fn whole(tokens: &[Token]) -> Result<Pipeline, String> {
    let mut tokens = tokens.iter();
    let (pipeline, closed) = pipeline(&mut tokens)?;
    if closed.is_some() { Err("unexpected right paren".to_owned()) } else { Ok(pipeline) }
}

/// Reads a pipeline up to its closing parenthesis or the end of the action. Also returns the fields
/// that follow the parenthesis, or `None` if there was none.
fn pipeline(tokens: &mut std::slice::Iter<Token>) -> Result<(Pipeline, Option<Vec<String>>), String> {
    let mut commands = vec![Vec::new()];
    let mut closed = None;
    while closed.is_none()
        && let Some(token) = tokens.next()
    {
        let operand = match token {
            Token::Chain(variable, fields) => Operand::Chain(variable.clone(), fields.clone()),
            Token::Literal(value) => Operand::Literal(value.clone()),
            Token::Word(word) => Operand::Function(word.clone()),
            Token::Open => match pipeline(tokens)? {
                (inner, Some(fields)) => Operand::Pipeline(inner, fields),
                (_, None) => return Err("unclosed left paren".to_owned()),
            },
            Token::Close(fields) => {
                closed = Some(fields.clone());
                continue;
            }
            Token::Pipe => {
                commands.push(Vec::new());
                continue;
            }
            Token::Comma | Token::Assign => return Err("unexpected \"=\" or \",\" in operand".to_owned()),
        };
        commands.last_mut().expect("the list has at least one command").push(operand);
    }
    for command in &commands {
        match command.first() {
            None => return Err("missing value for command".to_owned()),
            Some(Operand::Function(name)) if !FUNCTIONS.contains(&name.as_str()) => {
                return Err(format!("function {name:?} not defined"));
            }
            Some(_) => {}
        }
    }
    Ok((commands, closed))
}

/// The output so far, and the variables. The first variable has no name and contains the whole
/// object. The value `None` means that a key does not exist.
struct Scope {
    variables: Vec<(String, Option<Value>)>,
    out: String,
}

impl Scope {
    fn run(&mut self, nodes: &[Node], dot: Option<&Value>) -> Result<(), String> {
        for node in nodes {
            match node {
                Node::Text(text) => self.out.push_str(text),
                Node::Print(pipeline) => {
                    let value = self.evaluate(pipeline, dot)?;
                    self.out.push_str(&printed(value.as_ref()));
                }
                Node::Set(name, pipeline) => {
                    let value = self.evaluate(pipeline, dot)?;
                    match self.variables.iter_mut().rfind(|(other, _)| other == name) {
                        Some(variable) => variable.1 = value,
                        None => self.variables.push((name.clone(), value)),
                    }
                }
                Node::Branch { kind, variables, pipeline, then, otherwise } => {
                    let value = self.evaluate(pipeline, dot)?;
                    let depth = self.variables.len();
                    self.branch(*kind, variables, value, then, otherwise, dot)?;
                    self.variables.truncate(depth);
                }
            }
        }
        Ok(())
    }

    fn branch(
        &mut self,
        kind: Branch,
        variables: &[String],
        value: Option<Value>,
        then: &[Node],
        otherwise: &[Node],
        dot: Option<&Value>,
    ) -> Result<(), String> {
        let depth = self.variables.len();
        if kind != Branch::Range {
            self.variables.extend(variables.iter().map(|name| (name.clone(), value.clone())));
            return match (is_true(value.as_ref()), kind) {
                (false, _) => self.run(otherwise, dot),
                (true, Branch::With) => self.run(then, value.as_ref()),
                (true, _) => self.run(then, dot),
            };
        }
        let items: Vec<(Value, Value)> = match value {
            None | Some(Value::Null) => Vec::new(),
            Some(Value::Array(items)) => items.into_iter().enumerate().map(|(at, item)| (at.into(), item)).collect(),
            Some(Value::Object(fields)) => {
                let mut items: Vec<_> = fields.into_iter().collect();
                items.order_by(|left, right| left.0.cmp(&right.0));
                items.into_iter().map(|(key, item)| (key.into(), item)).collect()
            }
            Some(other) => return Err(format!("range can't iterate over {}", shown(&other))),
        };
        if items.is_empty() {
            return self.run(otherwise, dot);
        }
        for (key, item) in items {
            match variables {
                [] => {}
                [one] => self.variables.push((one.clone(), Some(item.clone()))),
                [first, second, ..] => {
                    self.variables.push((first.clone(), Some(key)));
                    self.variables.push((second.clone(), Some(item.clone())));
                }
            }
            self.run(then, Some(&item))?;
            self.variables.truncate(depth);
        }
        Ok(())
    }

    fn evaluate(&self, pipeline: &Pipeline, dot: Option<&Value>) -> Result<Option<Value>, String> {
        let mut result: Option<Option<Value>> = None;
        for command in pipeline {
            let mut arguments: Vec<Option<Value>> = Vec::new();
            let (function, operands) = match command.as_slice() {
                [Operand::Function(name), operands @ ..] => (Some(name), operands),
                operands => (None, operands),
            };
            for operand in operands {
                arguments.push(self.operand(operand, dot)?);
            }
            arguments.extend(result.take());
            result = Some(match (function, arguments.len()) {
                (Some(name), _) => call(name, &arguments)?,
                (None, 1) => arguments.remove(0),
                (None, _) => return Err("can't give argument to non-function".to_owned()),
            });
        }
        Ok(result.flatten())
    }

    fn operand(&self, operand: &Operand, dot: Option<&Value>) -> Result<Option<Value>, String> {
        match operand {
            Operand::Literal(value) => Ok(Some(value.clone())),
            Operand::Function(name) => call(name, &[]),
            Operand::Chain(None, fields) => inside(dot, fields),
            Operand::Chain(Some(name), fields) => {
                let variable = self.variables.iter().rfind(|(other, _)| other == name);
                inside(variable.ok_or_else(|| format!("undefined variable \"${name}\""))?.1.as_ref(), fields)
            }
            Operand::Pipeline(pipeline, fields) => inside(self.evaluate(pipeline, dot)?.as_ref(), fields),
        }
    }
}

/// Returns the value at a chain of fields, or `None` if a key does not exist.
fn inside(value: Option<&Value>, fields: &[String]) -> Result<Option<Value>, String> {
    let mut value = value;
    for field in fields {
        value = match value {
            None => None,
            Some(Value::Object(fields)) => fields.get(field),
            Some(Value::Null) => return Err(format!("nil pointer evaluating interface {{}}.{field}")),
            Some(_) => return Err(format!("can't evaluate field {field} in type interface {{}}")),
        };
    }
    Ok(value.cloned())
}

fn printed(value: Option<&Value>) -> String {
    value.filter(|value| !value.is_null()).map_or_else(|| "<no value>".to_owned(), shown)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The expected texts are the output of `kubectl config view -o go-template=...` (1.32.4) for a
    /// configuration with this content.
    #[test]
    fn templates_are_filled_as_by_kubectl() {
        let value = json!({
            "kind": "Config",
            "contexts": [
                {"context": {"cluster": "c1", "user": "u1"}, "name": "a"},
                {"context": {"cluster": "c2", "user": "u2"}, "name": "b"},
            ],
        });
        for (template, filled) in [
            ("{{len .contexts}}", "2"),
            (
                "{{.nope}} {{.nope.deeper}} {{(index .contexts 0).context}}",
                "<no value> <no value> map[cluster:c1 user:u1]",
            ),
            ("{{range .contexts}}{{.name}}:{{.n}}{{\"\\n\"}}{{end}}", "a:<no value>\nb:<no value>\n"),
            ("{{range $i, $c := .contexts}}{{$i}}={{$c.name}} {{end}}", "0=a 1=b "),
            ("{{range .contexts}}{{if eq .name \"b\"}}hit{{end}}{{end}}", "hit"),
            ("{{if eq (len .contexts) 2}}two{{else}}x{{end}}{{if .x}}x{{else if .kind}}y{{else}}z{{end}}", "twoy"),
            ("{{range .nope}}x{{else}}none{{end}}{{with .kind}}{{.}}{{end}}", "noneConfig"),
            ("{{printf \"%s-%d|%5s|%-5s|%q\" .kind 3 \"ab\" \"cd\" \"x\"}}", "Config-3|   ab|cd   |\"x\""),
            ("{{print \"a\" 1 2 \"b\" .kind}}", "a1 2bConfig"),
            (
                "{{(index .contexts 0).name | printf \"%s!\"}} {{not .x}} {{and .kind \"y\"}} {{or .x \"z\"}}",
                "a! true y z",
            ),
            ("{{exists . \"contexts\" 1 \"name\"}} {{exists . \"contexts\" 2}} {{exists . \"x\"}}", "true false false"),
            ("{{\"aGVsbG8=\" | base64decode}}", "hello"),
            ("a {{- /* a comment */ -}} b{{$x := 1}}{{range .contexts}}{{$x}}{{$.kind}}{{end}}", "ab1Config1Config"),
        ] {
            assert_eq!(fill(template, &value).as_deref(), Ok(filled), "{template}");
        }
        for (template, error) in [
            ("{{index .contexts 7}}", "error calling index: index out of range: 7"),
            ("{{eq .kind 3}}", "error calling eq: incompatible types for comparison"),
            ("{{.kind.x}}", "can't evaluate field x in type interface {}"),
            ("{{base64decode \"a-b\"}}", "base64 decode failed: illegal base64 data at input byte 1"),
            ("{{foo .x}}", "function \"foo\" not defined"),
            ("{{range .contexts}}{{.name}}", "unexpected EOF"),
            ("{{end}}", "unexpected {{end}}"),
            ("{{.a", "unclosed action"),
        ] {
            let found = fill(template, &value).unwrap_err();
            assert!(found.contains(error), "{template}: {found}");
        }
    }
}
