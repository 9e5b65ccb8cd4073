//! Parses a template (Go `text/template/parse`).

use std::ops::Range;

use super::data::Data;
use super::{Dialect, functions, place};

/// The deepest nesting of blocks and parentheses.
const DEEPEST: usize = 100;

pub enum Node {
    Text(String),
    Action(Pipeline),
    Block { kind: Block, pipeline: Pipeline, then: Vec<Node>, otherwise: Vec<Node> },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Block {
    If,
    With,
    Range,
}

/// `$a, $b := COMMAND | COMMAND`. A command is a list of operands, and is never empty.
#[derive(Clone)]
pub struct Pipeline {
    pub variables: Vec<String>,
    /// `:=`, not `=`.
    pub declares: bool,
    pub commands: Vec<Vec<Operand>>,
}

/// A term and the fields that follow it.
#[derive(Clone)]
pub struct Operand {
    pub term: Term,
    pub fields: Vec<String>,
    /// Its bytes in the template.
    pub place: Range<usize>,
}

#[derive(Clone)]
pub enum Term {
    Dot,
    Variable(String),
    Constant(Data),
    Function(String),
    Group(Pipeline),
}

/// What ends a list of nodes.
#[derive(PartialEq)]
enum Close {
    Template,
    End,
    Else,
}

struct Parser<'a> {
    source: &'a str,
    dialect: &'a Dialect,
    at: usize,
    depth: usize,
}

pub fn parse(source: &str, dialect: &Dialect) -> Result<Vec<Node>, String> {
    let mut parser = Parser { source, dialect, at: 0, depth: 0 };
    let error = match parser.nodes() {
        Ok((nodes, Close::Template)) => return Ok(nodes),
        Ok((_, Close::End)) => "unexpected {{end}}".to_owned(),
        Ok((_, Close::Else)) => "unexpected {{else}}".to_owned(),
        Err(error) => error,
    };
    Err(format!("template: {}:{}: {error}", dialect.name, place(source, parser.at).0))
}

fn is_letter(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

impl<'a> Parser<'a> {
    fn rest(&self) -> &'a str {
        &self.source[self.at..]
    }

    fn take(&mut self, text: &str) -> bool {
        let is_next = self.rest().starts_with(text);
        self.at += if is_next { text.len() } else { 0 };
        is_next
    }

    fn take_while(&mut self, wanted: impl Fn(char) -> bool) -> &'a str {
        let rest = self.rest();
        let taken = &rest[..rest.find(|letter| !wanted(letter)).unwrap_or(rest.len())];
        self.at += taken.len();
        taken
    }

    fn skip_spaces(&mut self) {
        self.take_while(char::is_whitespace);
    }

    fn keyword(&mut self, word: &str) -> bool {
        self.skip_spaces();
        self.rest().strip_prefix(word).is_some_and(|after| !after.starts_with(is_letter)) && self.take(word)
    }

    fn nested<T>(&mut self, read: impl FnOnce(&mut Self) -> Result<T, String>) -> Result<T, String> {
        if self.depth == DEEPEST {
            return Err(format!("more than {DEEPEST} nested blocks or parentheses are not simulated"));
        }
        self.depth += 1;
        let found = read(self);
        self.depth -= 1;
        found
    }

    /// Reads the end of an action.
    fn close(&mut self) -> Result<(), String> {
        self.skip_spaces();
        if self.take("-}}") {
            self.skip_spaces();
        } else if !self.take("}}") {
            return Err(self.unexpected());
        }
        Ok(())
    }

    fn unexpected(&self) -> String {
        let next = self.rest().chars().next();
        next.map_or("unclosed action".to_owned(), |letter| format!("unexpected \"{letter}\" in operand"))
    }

    /// Reads nodes up to `{{end}}`, the word `else`, or the end of the template.
    fn nodes(&mut self) -> Result<(Vec<Node>, Close), String> {
        let mut nodes = Vec::new();
        loop {
            let text = self.rest().split("{{").next().unwrap_or_default();
            self.at += text.len();
            let trims = ["{{- ", "{{-\t", "{{-\r", "{{-\n"].iter().any(|open| self.take(open));
            nodes.push(Node::Text(if trims { text.trim_end() } else { text }.to_owned()));
            if !trims && !self.take("{{") {
                return Ok((nodes, Close::Template));
            }
            if self.take("/*") {
                self.at += self.rest().find("*/").ok_or("unclosed comment")? + 2;
                self.close()?;
            } else if self.keyword("end") {
                return self.close().map(|()| (nodes, Close::End));
            } else if self.keyword("else") {
                return Ok((nodes, Close::Else));
            } else {
                nodes.push(self.action()?);
            }
        }
    }

    fn action(&mut self) -> Result<Node, String> {
        for (word, kind) in [("if", Block::If), ("with", Block::With), ("range", Block::Range)] {
            if self.keyword(word) {
                return self.nested(|parser| parser.block(kind));
            }
        }
        if let Some(word) = ["define", "template", "block", "break", "continue"].iter().find(|word| self.keyword(word))
        {
            return Err(format!("\"{word}\" is not simulated"));
        }
        let pipeline = self.pipeline()?;
        self.close().map(|()| Node::Action(pipeline))
    }

    fn block(&mut self, kind: Block) -> Result<Node, String> {
        let pipeline = self.pipeline()?;
        self.close()?;
        let (then, mut close) = self.nodes()?;
        let mut otherwise = Vec::new();
        let chained = if kind == Block::With { "with" } else { "if" };
        if close == Close::Else && kind != Block::Range && self.keyword(chained) {
            // A single `{{end}}` closes both blocks.
            (otherwise, close) = (vec![self.nested(|parser| parser.block(kind))?], Close::End);
        } else if close == Close::Else {
            self.close()?;
            (otherwise, close) = self.nodes()?;
        }
        match close {
            Close::End => Ok(Node::Block { kind, pipeline, then, otherwise }),
            Close::Else => Err("expected end; found {{else}}".to_owned()),
            Close::Template => Err("unexpected EOF".to_owned()),
        }
    }

    fn pipeline(&mut self) -> Result<Pipeline, String> {
        let (start, mut variables) = (self.at, Vec::new());
        self.skip_spaces();
        while self.take("$") {
            variables.push(self.take_while(is_letter).to_owned());
            self.skip_spaces();
            if !self.take(",") {
                break;
            }
            self.skip_spaces();
        }
        let declares = self.take(":=");
        if variables.is_empty() || (!declares && !self.take("=")) {
            self.at = start;
            variables.clear();
        }
        let mut commands = vec![self.command()?];
        while self.take("|") {
            commands.push(self.command()?);
        }
        Ok(Pipeline { variables, declares, commands })
    }

    fn command(&mut self) -> Result<Vec<Operand>, String> {
        let mut operands = Vec::new();
        self.skip_spaces();
        while !["}}", "-}}", "|", ")"].iter().any(|end| self.rest().starts_with(end)) {
            operands.push(self.operand()?);
            self.skip_spaces();
        }
        if operands.is_empty() { Err("missing value for command".to_owned()) } else { Ok(operands) }
    }

    fn operand(&mut self) -> Result<Operand, String> {
        let start = self.at;
        let term = self.term()?;
        let mut fields = Vec::new();
        while self.is_field() {
            self.at += 1;
            fields.push(self.take_while(is_letter).to_owned());
        }
        Ok(Operand { term, fields, place: start..self.at })
    }

    fn is_field(&self) -> bool {
        self.rest().strip_prefix('.').is_some_and(|name| name.starts_with(is_letter))
    }

    fn term(&mut self) -> Result<Term, String> {
        if self.rest().trim_start_matches(['-', '+', '.']).starts_with(|letter: char| letter.is_ascii_digit()) {
            let text = self.take_while(|letter| is_letter(letter) || matches!(letter, '-' | '+' | '.'));
            // Go reads an integer that begins with 0 as octal.
            let is_octal = |number: &i64| *number != 0 && text.trim_start_matches(['-', '+']).starts_with('0');
            let number = match text.parse() {
                Ok(number) => Some(number).filter(|number| !is_octal(number)).map(Data::Int),
                Err(_) => text.parse().ok().map(Data::Float),
            };
            let unknown = || format!("the number {text} is not simulated: expected a decimal one");
            return number.map(Term::Constant).ok_or_else(unknown);
        }
        if self.is_field() || self.take(".") {
            return Ok(Term::Dot);
        }
        if self.take("$") {
            return Ok(Term::Variable(self.take_while(is_letter).to_owned()));
        }
        if self.take("(") {
            let pipeline = self.nested(Parser::pipeline)?;
            return if self.take(")") { Ok(Term::Group(pipeline)) } else { Err("unclosed left paren".to_owned()) };
        }
        if self.take("`") {
            let text = self.take_while(|letter| letter != '`');
            return self.take("`").then(|| Term::Constant(text.into())).ok_or("unterminated raw quoted string".into());
        }
        if self.rest().starts_with('"') {
            // The common escapes of Go are those of JSON.
            let mut texts = serde_json::Deserializer::from_str(self.rest()).into_iter::<String>();
            let text = texts.next().and_then(Result::ok).ok_or("unterminated quoted string")?;
            self.at += texts.byte_offset();
            return Ok(Term::Constant(text.into()));
        }
        match self.take_while(is_letter) {
            "" => Err(self.unexpected()),
            "nil" => Ok(Term::Constant(Data::Nil)),
            word @ ("true" | "false") => Ok(Term::Constant(Data::Bool(word == "true"))),
            name if functions::NAMES.contains(&name) || self.dialect.functions.contains(&name) => {
                Ok(Term::Function(name.to_owned()))
            }
            name => Err(format!("function \"{name}\" not defined")),
        }
    }
}
