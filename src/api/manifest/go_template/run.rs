//! Executes a template (Go `text/template/exec.go`).

use std::borrow::Cow;

use super::data::Data;
use super::syntax::{Block, Node, Operand, Pipeline, Term};
use super::{Dialect, Template, Types, functions, place};

/// A part of the input or of the template, or else a value that a function has made. A list of all
/// pods is too large to copy at each step.
type Value<'a> = Cow<'a, Data>;

struct Run<'a> {
    template: &'a Template,
    types: Types,
    variables: Vec<(&'a str, Value<'a>)>,
    out: String,
    steps: usize,
    bytes: usize,
}

pub fn render(template: &Template, data: &Data, types: Types) -> Result<String, String> {
    let variables = vec![("", Cow::Borrowed(data))];
    let mut run = Run { template, types, variables, out: String::new(), steps: 0, bytes: 0 };
    run.nodes(&template.nodes, &Cow::Borrowed(data))?;
    Ok(run.out)
}

impl<'a> Run<'a> {
    fn spend(&mut self, steps: usize, bytes: usize) -> Result<(), String> {
        let Dialect { most_steps, most_mebibytes, .. } = *self.template.dialect;
        (self.steps, self.bytes) = (self.steps + steps, self.bytes + bytes);
        if self.steps > most_steps || self.bytes > most_mebibytes << 20 {
            return Err(format!(
                "template: more than {most_steps} steps or {most_mebibytes} MiB of text are not simulated"
            ));
        }
        Ok(())
    }

    /// Counts one step, and the size of a value that was made or copied.
    fn counted(&mut self, value: Value<'a>) -> Result<Value<'a>, String> {
        self.spend(1, if let Cow::Owned(made) = &value { made.to_string().len() } else { 0 }).map(|()| value)
    }

    fn nodes(&mut self, nodes: &'a [Node], dot: &Value<'a>) -> Result<(), String> {
        let scope = self.variables.len();
        for node in nodes {
            match node {
                Node::Text(text) => self.print(text)?,
                Node::Action(pipeline) => {
                    let value = self.pipeline(pipeline, dot)?;
                    // Go cannot tell a null of JSON from a missing value.
                    let value =
                        if self.types != Types::Declared && *value == Data::Nil { &Data::Missing } else { &*value };
                    if pipeline.variables.is_empty() {
                        self.print(&value.to_string())?;
                    }
                }
                Node::Block { kind, pipeline, then, otherwise } => {
                    let scope = self.variables.len();
                    let value = self.pipeline(pipeline, dot)?;
                    match kind {
                        _ if !value.is_true() => self.nodes(otherwise, dot)?,
                        Block::If => self.nodes(then, dot)?,
                        Block::With => self.nodes(then, &value)?,
                        Block::Range => self.range(pipeline, value, then)?,
                    }
                    self.variables.truncate(scope);
                }
            }
        }
        self.variables.truncate(scope);
        Ok(())
    }

    fn print(&mut self, text: &str) -> Result<(), String> {
        self.spend(0, text.len()).map(|()| self.out.push_str(text))
    }

    fn range(&mut self, pipeline: &'a Pipeline, value: Value<'a>, body: &'a [Node]) -> Result<(), String> {
        let entries: Vec<(Data, Value)> = match value {
            Cow::Borrowed(Data::List(list)) => (0..).map(Data::Int).zip(list.iter().map(Cow::Borrowed)).collect(),
            Cow::Owned(Data::List(list)) => (0..).map(Data::Int).zip(list.into_iter().map(Cow::Owned)).collect(),
            Cow::Borrowed(Data::Map(map)) => {
                map.iter().map(|(key, value)| (key.as_str().into(), Cow::Borrowed(value))).collect()
            }
            Cow::Owned(Data::Map(map)) => map.into_iter().map(|(key, value)| (key.into(), Cow::Owned(value))).collect(),
            other => return Err(self.error(&pipeline.commands[0], format!("range can't iterate over {other}"))),
        };
        for (key, value) in entries {
            self.spend(1, 0)?;
            let scope = self.variables.len();
            let names = pipeline.variables.iter().rev().map(String::as_str);
            self.variables.extend(names.zip([value.clone(), Cow::Owned(key)]));
            self.nodes(body, &value)?;
            self.variables.truncate(scope);
        }
        Ok(())
    }

    fn pipeline(&mut self, pipeline: &'a Pipeline, dot: &Value<'a>) -> Result<Value<'a>, String> {
        let mut piped = None;
        for command in &pipeline.commands {
            piped = Some(self.command(command, dot, piped)?);
        }
        let value = piped.unwrap_or(Cow::Owned(Data::Missing));
        for name in &pipeline.variables {
            match pipeline.declares {
                true => self.variables.push((name, value.clone())),
                false => *self.variable(name)? = value.clone(),
            }
        }
        Ok(value)
    }

    fn variable(&mut self, name: &str) -> Result<&mut Value<'a>, String> {
        let template = self.template.dialect.name;
        let found = self.variables.iter_mut().rev().find(|(known, _)| *known == name);
        found.map(|(_, value)| value).ok_or_else(|| format!("template: {template}:1: undefined variable \"${name}\""))
    }

    fn command(
        &mut self,
        command: &'a [Operand],
        dot: &Value<'a>,
        piped: Option<Value<'a>>,
    ) -> Result<Value<'a>, String> {
        let (first, rest) = command.split_first().expect("the parser makes no empty command");
        let function = if let Term::Function(name) = &first.term { Some(name.as_str()) } else { None };
        let mut arguments = Vec::new();
        for operand in rest {
            let value = self.operand(operand, dot)?;
            // `and` and `or` stop at the first argument that decides.
            if function == Some(if value.is_true() { "or" } else { "and" }) {
                return Ok(value);
            }
            arguments.push(value);
        }
        arguments.extend(piped);
        let arguments: Vec<&Data> = arguments.iter().map(|value| &**value).collect();
        if let Some(name) = function {
            let result = functions::call(name, &arguments, self.types)
                .or_else(|| (self.template.dialect.call)(name, &arguments));
            let result =
                result.ok_or_else(|| self.error(command, format!("wrong number or type of args for {name}")))?;
            let value = result.map_err(|text| self.error(command, format!("error calling {name}: {text}")))?;
            return self.counted(Cow::Owned(value));
        }
        let value = self.operand(first, dot)?;
        match (&*value, arguments.as_slice()) {
            (Data::Lookup(map), [Data::Text(key)]) => {
                Ok(Cow::Owned(map.get(key).cloned().unwrap_or_else(|| "".into())))
            }
            (_, []) => Ok(value),
            _ => Err(self.error(command, "can't give argument to non-function".to_owned())),
        }
    }

    fn operand(&mut self, operand: &'a Operand, dot: &Value<'a>) -> Result<Value<'a>, String> {
        let value = match &operand.term {
            Term::Dot => dot.clone(),
            Term::Variable(name) => self.variable(name)?.clone(),
            Term::Constant(value) => Cow::Borrowed(value),
            Term::Function(_) => self.command(std::slice::from_ref(operand), dot, None)?,
            Term::Group(pipeline) => self.pipeline(pipeline, dot)?,
        };
        Ok(match self.counted(value)? {
            Cow::Borrowed(value) => Cow::Borrowed(self.fields(value, operand)?),
            Cow::Owned(value) => Cow::Owned(self.fields(&value, operand)?.clone()),
        })
    }

    fn fields<'d>(&self, value: &'d Data, operand: &Operand) -> Result<&'d Data, String> {
        let inner = operand.fields.iter().try_fold(value, |value, name| self.field(value, name));
        inner.map_err(|text| self.error(std::slice::from_ref(operand), text))
    }

    fn field<'d>(&self, value: &'d Data, name: &str) -> Result<&'d Data, String> {
        let kind = if self.types == Types::Declared { value.kind() } else { "interface {}" };
        let lacking = || format!("can't evaluate field {name} in type {kind}");
        match value {
            Data::Struct(_, fields) => fields.iter().find(|it| it.name == name).map(|it| &it.value).ok_or_else(lacking),
            Data::Map(map) if self.types == Types::StrictJson => {
                map.get(name).ok_or_else(|| format!("map has no entry for key \"{name}\""))
            }
            Data::Map(map) => Ok(map.get(name).unwrap_or(&Data::Missing)),
            Data::Missing => Ok(value),
            Data::Nil => Err(format!("nil pointer evaluating {kind}.{name}")),
            _ => Err(lacking()),
        }
    }

    /// An error in these operands. Go places a chain of fields at its second part.
    fn error(&self, operands: &[Operand], text: String) -> String {
        let (first, last) = (&operands[0], &operands[operands.len() - 1]);
        let (source, name) = (&self.template.source, self.template.dialect.name);
        let shown = &source[first.place.start..last.place.end];
        let second = shown.char_indices().skip(1).find(|(_, letter)| *letter == '.').map(|(at, _)| at);
        let (line, column) =
            place(source, first.place.start + second.filter(|at| *at < first.place.len()).unwrap_or(0));
        format!("template: {name}:{line}:{column}: executing \"{name}\" at <{shown}>: {text}")
    }
}
