//! Checks the names and types in an expression (cel-go `checker`). In a doubtful case it accepts.

use std::fmt;
use std::sync::{Arc, LazyLock};

use clustersim_base::{Name, SortedMap};
use serde_json::Value;

use super::Mistake;
use super::syntax::{Expr, Macro, Op};
use super::value::unescaped;
use crate::print::look::Look;

/// Deeper types count as [`Type::Free`].
const DEPTH_MAX: usize = 16;

#[derive(Clone, PartialEq, Debug)]
pub(super) enum Type {
    /// Any value. It is checked during the evaluation.
    Dyn,
    /// The type that the context asks for, such as that of the elements of `[]`.
    Free,
    Named(&'static str),
    /// `list`, `map` or `optional`, with the type of the values in it. The keys of a map are
    /// strings. Other maps count as [`Type::Free`].
    Of(&'static str, Arc<Type>),
    Object(Arc<SortedMap<Name, Type>>),
}

pub(super) const BOOL: Type = Type::Named("bool");
pub(super) const STRING: Type = Type::Named("string");
const INT: Type = Type::Named("int");
const NULL: Type = Type::Named("null_type");
/// The parameter of a signature.
const ANY_ONE: Type = Type::Named("A");
const SCALARS: [&str; 6] = ["bool", "bytes", "double", "int", "string", "uint"];

/// The type that a variable with this name stands for, such as `int`.
pub(super) fn named(name: &str) -> Option<&'static str> {
    let others =
        ["list", "map", "null_type", "type", "optional_type", "google.protobuf.Duration", "google.protobuf.Timestamp"];
    SCALARS.into_iter().chain(others).find(|known| *known == name)
}

impl Type {
    pub fn parse(text: &'static str) -> Type {
        match text.strip_suffix('>').and_then(|text| text.split_once('<')) {
            Some((outer, inner)) => Type::Of(outer, Type::parse(inner).into()),
            None if text == "dyn" => Type::Dyn,
            None => Type::Named(text),
        }
    }

    pub fn object(fields: impl IntoIterator<Item = (impl AsRef<str>, Type)>) -> Type {
        Type::Object(Arc::new(fields.into_iter().map(|(name, of)| (Name::new(name.as_ref()), of)).collect()))
    }

    /// The type of the values of a structural schema. `None` if rules cannot read them.
    pub fn of_schema(schema: &Value, is_root: bool) -> Option<Type> {
        let inner = |outer, field: &str| Some(Type::Of(outer, Type::of_schema(&schema[field], false)?.into()));
        Some(match (schema.text("type"), schema.text("format")) {
            _ if schema.flag("x-kubernetes-int-or-string") => Type::Dyn,
            ("array", _) => inner("list", "items")?,
            ("object", _) if schema["additionalProperties"].is_object() => inner("map", "additionalProperties")?,
            ("object", _) => {
                let own = schema.pairs("properties").into_iter();
                let mut fields: Vec<_> =
                    own.filter_map(|(name, it)| Some((name, Type::of_schema(it, false)?))).collect();
                if is_root || schema.flag("x-kubernetes-embedded-resource") {
                    let metadata = Type::object([("name", STRING), ("generateName", STRING)]);
                    let is_own = !is_root && schema.has("properties.metadata.properties");
                    fields.retain(|(name, _)| !["apiVersion", "kind", "metadata"].contains(name));
                    let metadata = if is_own { Type::Free } else { metadata };
                    fields.extend([("apiVersion", STRING), ("kind", STRING), ("metadata", metadata)]);
                }
                Type::object(fields)
            }
            ("string", "byte") => Type::Named("bytes"),
            ("string", "duration") => Type::Named("duration"),
            ("string", "date" | "date-time") => Type::Named("timestamp"),
            ("string", _) => STRING,
            ("boolean", _) => BOOL,
            ("integer", _) => INT,
            ("number", _) => Type::Named("double"),
            _ => return None,
        })
    }

    /// Whether an expression of this type may stand where exactly `wanted` is required.
    pub fn is(&self, wanted: &Type) -> bool {
        self == wanted || *self == Type::Free
    }

    /// Whether a value may have the type with this name, such as `string` or `list`.
    pub fn may_be(&self, name: &str) -> bool {
        match self {
            Type::Dyn => true,
            Type::Named(own) | Type::Of(own, _) => *own == name,
            Type::Free | Type::Object(_) => false,
        }
    }

    pub fn has_fixed_size(&self) -> bool {
        match self {
            Type::Named(name) => ["bool", "double", "duration", "int", "timestamp", "uint"].contains(name),
            Type::Of("optional", inner) => inner.has_fixed_size(),
            // In a doubtful case, a rule must not seem too expensive.
            Type::Free => true,
            Type::Dyn | Type::Of(..) | Type::Object(_) => false,
        }
    }

    fn depth(&self) -> usize {
        if let Type::Of(_, inner) = self { inner.depth() + 1 } else { 0 }
    }

    /// The type that has the values of both.
    fn joined(&self, other: &Type) -> Option<Type> {
        match (self, other) {
            (Type::Dyn, _) | (_, Type::Dyn) => Some(Type::Dyn),
            (Type::Free, known) | (known, Type::Free) => Some(known.clone()),
            (Type::Of(outer, one), Type::Of(same, two)) if outer == same => {
                Some(Type::Of(outer, one.joined(two)?.into()))
            }
            (Type::Object(one), Type::Object(two)) => Arc::ptr_eq(one, two).then(|| self.clone()),
            (null, known) | (known, null) if *null == NULL => {
                let is_never_null = SCALARS.iter().chain(&["list", "map"]).any(|name| known.may_be(name));
                (!is_never_null).then(|| known.clone())
            }
            _ => (self == other).then(|| self.clone()),
        }
    }

    /// Whether this parameter takes such an argument. `bound` is what [`ANY_ONE`] stands for.
    fn takes(&self, argument: &Type, bound: &mut Type) -> bool {
        match (self, argument) {
            _ if *self == ANY_ONE => bound.joined(argument).map(|both| *bound = both).is_some(),
            (Type::Of(outer, wanted), Type::Of(same, given)) => outer == same && wanted.takes(given, bound),
            _ => self.joined(argument).is_some(),
        }
    }

    fn with(&self, bound: &Type) -> Type {
        match self {
            Type::Of(outer, inner) => Type::Of(outer, inner.with(bound).into()),
            _ if *self == ANY_ONE => bound.clone(),
            _ => self.clone(),
        }
    }

    /// The type of the value in an optional one.
    fn unwrapped(&self) -> Type {
        if let Type::Of("optional", inner) = self { Type::clone(inner) } else { Type::Dyn }
    }
}

impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Type::Dyn | Type::Free => f.write_str("dyn"),
            Type::Named(name) => f.write_str(name.trim_end_matches("_type")),
            Type::Of("map", inner) => write!(f, "map(string, {inner})"),
            Type::Of(outer, inner) => write!(f, "{outer}({inner})"),
            Type::Object(_) => f.write_str("object"),
        }
    }
}

/// The overloads of each function: the parameters, followed by the result.
static SIGNATURES: LazyLock<SortedMap<&str, Vec<Vec<Type>>>> = LazyLock::new(|| {
    let mut all: SortedMap<&str, Vec<Vec<Type>>> = SortedMap::new();
    for line in include_str!("functions.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let words: Vec<&str> = line.split(' ').collect();
        for choice in words.get(3..).filter(|choices| !choices.is_empty()).unwrap_or(&[""]) {
            let written = words[1].split(['(', ',', ')']).filter(|it| !it.is_empty()).chain([words[2]]);
            let types: Vec<Type> = written
                .map(|it| match it {
                    "T" => Type::parse(choice),
                    "list<T>" => Type::Of("list", Type::parse(choice).into()),
                    other => Type::parse(other),
                })
                .collect();
            words[0].split('|').for_each(|name| all.entry(name).or_default().push(types.clone()));
        }
    }
    all
});

pub(super) fn is_function(name: &str) -> bool {
    SIGNATURES.contains_key(name)
}

type Checked<T = Type> = Result<T, Mistake>;

pub(super) fn check(expr: &Expr, variables: &[(&str, Type)]) -> Checked {
    Scope::new(variables).type_of(expr)
}

/// The type of each part of an expression, by its address.
#[derive(Default)]
pub(super) struct Parts(SortedMap<usize, Type>);

impl Parts {
    pub fn of(expr: &Expr, variables: &[(&str, Type)]) -> Parts {
        let mut scope = Scope::new(variables);
        _ = scope.type_of(expr);
        scope.parts
    }

    pub fn get(&self, part: &Expr) -> &Type {
        self.0.get(&std::ptr::from_ref(part).addr()).unwrap_or(&Type::Dyn)
    }
}

struct Scope {
    /// A later variable hides an earlier one. A name such as `Object{}` declares a struct.
    variables: Vec<(Name, Type)>,
    parts: Parts,
}

fn undeclared(at: usize, name: &str) -> Mistake {
    Mistake(at, format!("undeclared reference to '{name}' (in container '')"))
}

fn expect(at: usize, wanted: &Type, found: &Type) -> Checked {
    wanted.joined(found).ok_or_else(|| Mistake(at, format!("expected type '{wanted}' but found '{found}'")))
}

impl Scope {
    fn new(variables: &[(&str, Type)]) -> Scope {
        let variables = variables.iter().map(|(name, of)| (Name::new(name), of.clone())).collect();
        Scope { variables, parts: Parts::default() }
    }

    fn type_of(&mut self, expr: &Expr) -> Checked {
        let Expr { op, args, at, .. } = expr;
        let found = match op {
            Op::Literal(value) => Type::Named(value.type_name()),
            Op::Ident(name) => match self.variables.iter().rfind(|(known, _)| known == name) {
                Some((_, of)) => of.clone(),
                None if named(name).is_some() => Type::Named("type"),
                None => return Err(undeclared(*at, name)),
            },
            Op::Select(field) if args[0].is_variable("authorizer") && *field == "requestResource" => {
                self.type_of(&args[0]).map(|_| Type::Named("ResourceCheck"))?
            }
            Op::Select(field) => field_of(*at, &self.type_of(&args[0])?, field)?,
            Op::MaybeSelect(field) => match field_of(*at, &self.type_of(&args[0])?, field)? {
                optional @ Type::Of("optional", _) => optional,
                plain => Type::Of("optional", plain.into()),
            },
            Op::Has(field) => field_of(*at, &self.type_of(&args[0])?, field).map(|_| BOOL)?,
            Op::List => Type::Of("list", self.common(&mut args.iter())?.into()),
            Op::Map => {
                let keys = self.common(&mut args.iter().step_by(2))?;
                let values = self.common(&mut args.iter().skip(1).step_by(2))?;
                if keys == STRING { Type::Of("map", values.into()) } else { Type::Free }
            }
            Op::Struct(name) => {
                let constructor = format!("{name}{{}}");
                let Some((_, of)) = self.variables.iter().find(|(known, _)| *known == *constructor).cloned() else {
                    return Err(undeclared(*at, name));
                };
                for part in args {
                    self.type_of(part)?;
                }
                of
            }
            Op::IfPresent => self.type_of(&args[0])?.unwrapped(),
            Op::Logic(_) => args.iter().try_for_each(|term| self.condition(term)).map(|()| BOOL)?,
            Op::Choice => self.call(*at, "_?_:_", args)?,
            Op::Call(name) => self.call(*at, name, args)?,
            Op::Loop(kind, variables) => self.comprehension(*kind, variables, args)?,
        };
        self.parts.0.insert(std::ptr::from_ref(expr).addr(), found.clone());
        Ok(if found.depth() > DEPTH_MAX { Type::Free } else { found })
    }

    fn condition(&mut self, expr: &Expr) -> Checked<()> {
        expect(expr.at, &BOOL, &self.type_of(expr)?).map(drop)
    }

    /// The type of the elements of a literal, which must agree.
    fn common(&mut self, items: &mut dyn Iterator<Item = &Expr>) -> Checked {
        let mut common = Type::Free;
        for item in items {
            common = expect(item.at, &common, &self.type_of(item)?)?;
        }
        Ok(common)
    }

    fn call(&mut self, at: usize, name: &str, args: &[Expr]) -> Checked {
        // Only a mutating policy has this library.
        if name == "jsonpatch.escapeKey" && self.variables.iter().all(|(known, _)| *known != *"JSONPatch{}") {
            return Err(undeclared(at.saturating_sub(name.len()), "jsonpatch"));
        }
        let mut given = Vec::new();
        for argument in args {
            given.push(match argument.op {
                // These elements may differ.
                Op::List if name == ".format" => {
                    argument.args.iter().try_fold(Type::Dyn, |all, it| self.type_of(it).map(|_| all))?
                }
                _ => self.type_of(argument)?,
            });
        }
        let result = result_of(at, name, &given)?;
        super::literals::check(name, args, &self.parts)?;
        Ok(result)
    }

    fn comprehension(&mut self, kind: Macro, variables: &[Name], args: &[Expr]) -> Checked {
        let range = self.type_of(&args[0])?;
        let types = match &range {
            _ if matches!(kind, Macro::OptMap | Macro::OptFlatMap) => [range.unwrapped(), Type::Dyn],
            Type::Of("list", item) if variables.len() == 1 => [Type::clone(item), Type::Dyn],
            Type::Of("list", item) => [INT, Type::clone(item)],
            Type::Of("map", value) => [STRING, Type::clone(value)],
            Type::Dyn | Type::Free => [range.clone(), range.clone()],
            _ => {
                let why = "cannot be range of a comprehension (must be list, map, or dynamic)";
                return Err(Mistake(args[0].at, format!("expression of type '{range}' {why}")));
            }
        };
        let outer = self.variables.len();
        let first = types[0].clone();
        let body = &args[args.len() - 1];
        self.variables.extend(variables.iter().cloned().zip(types));
        args[1..args.len() - 1].iter().try_for_each(|filter| self.condition(filter))?;
        let result = self.type_of(body)?;
        self.variables.truncate(outer);
        Ok(match kind {
            Macro::All | Macro::Exists | Macro::ExistsOne => expect(body.at, &BOOL, &result).map(|_| BOOL)?,
            Macro::Filter => expect(body.at, &BOOL, &result).map(|_| Type::Of("list", first.into()))?,
            Macro::Map => Type::Of("list", result.into()),
            Macro::MapValues if first == STRING => Type::Of("map", result.into()),
            Macro::MapValues => Type::Free,
            Macro::OptMap => Type::Of("optional", result.into()),
            Macro::MapEntries | Macro::OptFlatMap => result,
        })
    }
}

fn field_of(at: usize, owner: &Type, field: &str) -> Checked {
    match owner {
        Type::Dyn | Type::Free => Ok(owner.clone()),
        Type::Of("map", value) => Ok(Type::clone(value)),
        Type::Of("optional", inner) => Ok(Type::Of("optional", field_of(at, inner, field)?.into())),
        Type::Object(fields) => {
            let found = fields.get(field).or_else(|| fields.get(&*unescaped(field)));
            found.cloned().ok_or_else(|| Mistake(at, format!("undefined field '{field}'")))
        }
        Type::Named(_) | Type::Of(..) => Err(Mistake(at, format!("type '{owner}' does not support field selection"))),
    }
}

/// The result of the overloads that take these arguments.
fn result_of(at: usize, name: &str, given: &[Type]) -> Checked {
    let plain = name.trim_start_matches('.');
    let overloads = SIGNATURES.get(name).map_or(&[][..], Vec::as_slice);
    if overloads.is_empty() && !is_function(plain) && !is_function(&format!(".{plain}")) {
        return Err(undeclared(at, plain));
    }
    let mut results = overloads.iter().filter(|types| types.len() == given.len() + 1).filter_map(|types| {
        let mut bound = Type::Free;
        let fits = types.iter().zip(given).all(|(wanted, argument)| wanted.takes(argument, &mut bound));
        fits.then(|| types[given.len()].with(&bound))
    });
    let Some(first) = results.next() else {
        let mut all: Vec<String> = given.iter().map(Type::to_string).collect();
        let receiver = if name.starts_with('.') { format!("{}.", all.remove(0)) } else { String::new() };
        let applied = format!("applied to '{receiver}({})'", all.join(", "));
        return Err(Mistake(at, format!("found no matching overload for '{plain}' {applied}")));
    };
    let unknown = if given.contains(&Type::Free) { Type::Free } else { Type::Dyn };
    Ok(if results.all(|other| other == first) { first } else { unknown })
}
