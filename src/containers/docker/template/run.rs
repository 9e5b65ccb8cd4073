//! Executes a template (Go `text/template/exec.go`).

use super::data::Data;
use super::syntax::{Block, Node, Operand, Pipeline, Term};
use super::{Template, functions};

/// The most bytes of text that one execution may produce, intermediate values included.
pub const LONGEST: usize = 1 << 20;
/// The most operands that one execution may evaluate.
const MOST_STEPS: usize = 10_000;

struct Run<'a> {
    source: &'a str,
    /// A key that a map lacks is an error.
    is_strict: bool,
    variables: Vec<(&'a str, Data)>,
    out: String,
    steps: usize,
    bytes: usize,
}

pub fn render(template: &Template, data: &Data, is_strict: bool) -> Result<String, String> {
    let variables = vec![("", data.clone())];
    let mut run = Run { source: &template.source, is_strict, variables, out: String::new(), steps: 0, bytes: 0 };
    run.nodes(&template.nodes, data)?;
    Ok(run.out)
}

impl<'a> Run<'a> {
    fn spend(&mut self, steps: usize, bytes: usize) -> Result<(), String> {
        (self.steps, self.bytes) = (self.steps + steps, self.bytes + bytes);
        if self.steps > MOST_STEPS || self.bytes > LONGEST {
            return Err(format!("template: more than {MOST_STEPS} steps or 1 MiB of text are not simulated"));
        }
        Ok(())
    }

    fn nodes(&mut self, nodes: &'a [Node], dot: &Data) -> Result<(), String> {
        let scope = self.variables.len();
        for node in nodes {
            match node {
                Node::Text(text) => self.print(text)?,
                Node::Action(pipeline) => {
                    let value = self.pipeline(pipeline, dot)?;
                    // Go cannot tell a null of JSON from a missing value.
                    let value = if self.is_strict && value == Data::Nil { Data::Missing } else { value };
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

    fn range(&mut self, pipeline: &'a Pipeline, value: Data, body: &'a [Node]) -> Result<(), String> {
        let entries: Vec<(Data, Data)> = match value {
            Data::List(list) => (0..).map(Data::Int).zip(list).collect(),
            Data::Map(map) => map.into_iter().map(|(key, value)| (key.into(), value)).collect(),
            other => return Err(self.error(&pipeline.commands[0], format!("range can't iterate over {other}"))),
        };
        for (key, value) in entries {
            self.spend(1, 0)?;
            let scope = self.variables.len();
            let names = pipeline.variables.iter().rev().map(String::as_str);
            self.variables.extend(names.zip([value.clone(), key]));
            self.nodes(body, &value)?;
            self.variables.truncate(scope);
        }
        Ok(())
    }

    fn pipeline(&mut self, pipeline: &'a Pipeline, dot: &Data) -> Result<Data, String> {
        let mut piped = None;
        for command in &pipeline.commands {
            piped = Some(self.command(command, dot, piped)?);
        }
        let value = piped.unwrap_or(Data::Missing);
        for name in &pipeline.variables {
            match pipeline.declares {
                true => self.variables.push((name, value.clone())),
                false => *self.variable(name)? = value.clone(),
            }
        }
        Ok(value)
    }

    fn variable(&mut self, name: &str) -> Result<&mut Data, String> {
        let found = self.variables.iter_mut().rev().find(|(known, _)| *known == name);
        found.map(|(_, value)| value).ok_or_else(|| format!("template: :1: undefined variable \"${name}\""))
    }

    fn command(&mut self, command: &'a [Operand], dot: &Data, piped: Option<Data>) -> Result<Data, String> {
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
        if let Some(name) = function {
            let value = functions::call(name, &arguments).map_err(|text| self.error(command, text))?;
            self.spend(1, value.to_string().len())?;
            return Ok(value);
        }
        match (self.operand(first, dot)?, arguments.as_slice()) {
            (Data::Lookup(map), [Data::Text(key)]) => Ok(map.get(key).cloned().unwrap_or_else(|| "".into())),
            (value, []) => Ok(value),
            _ => Err(self.error(command, "can't give argument to non-function".to_owned())),
        }
    }

    fn operand(&mut self, operand: &'a Operand, dot: &Data) -> Result<Data, String> {
        let made = match &operand.term {
            Term::Dot => None,
            Term::Variable(name) => Some(self.variable(name)?.clone()),
            Term::Constant(value) => Some(value.clone()),
            Term::Function(_) => Some(self.command(std::slice::from_ref(operand), dot, None)?),
            Term::Group(pipeline) => Some(self.pipeline(pipeline, dot)?),
        };
        let mut value = made.as_ref().unwrap_or(dot);
        for name in &operand.fields {
            value = self.field(value, name).map_err(|text| self.error(std::slice::from_ref(operand), text))?;
        }
        self.spend(1, value.to_string().len())?;
        Ok(value.clone())
    }

    fn field<'d>(&self, value: &'d Data, name: &str) -> Result<&'d Data, String> {
        let kind = if self.is_strict { "interface {}" } else { value.kind() };
        let lacking = || format!("can't evaluate field {name} in type {kind}");
        match value {
            Data::Struct(_, fields) => fields.iter().find(|it| it.name == name).map(|it| &it.value).ok_or_else(lacking),
            Data::Map(map) if self.is_strict => map.get(name).ok_or(format!("map has no entry for key \"{name}\"")),
            Data::Map(map) => Ok(map.get(name).unwrap_or(&Data::Missing)),
            Data::Missing => Ok(value),
            Data::Nil => Err(format!("nil pointer evaluating {kind}.{name}")),
            _ => Err(lacking()),
        }
    }

    /// An error in these operands. Go places a chain of fields at its second part.
    fn error(&self, operands: &[Operand], text: String) -> String {
        let (first, last) = (&operands[0], &operands[operands.len() - 1]);
        let shown = &self.source[first.place.start..last.place.end];
        let second = shown.char_indices().skip(1).find(|(_, letter)| *letter == '.').map(|(at, _)| at);
        let column = first.place.start + second.filter(|at| *at < first.place.len()).unwrap_or(0);
        format!("template: :1:{column}: executing \"\" at <{shown}>: {text}")
    }
}
