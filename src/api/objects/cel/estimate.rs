//! The cost that a real server estimates for an expression, from the largest values of its schema
//! (cel-go `checker/cost.go`, apiserver `cel/library/cost.go` and `cel/common/schemas.go`).
//!
//! A CustomResourceDefinition is invalid if the estimate exceeds 10 million for a rule or message,
//! or 100 million for a schema. `.ci/full upstream` compares the estimate with that of a real
//! server.

use std::num::Saturating;

use serde_json::Value;

use super::Val;
use super::syntax::{Expr, Macro, Op};
use super::types::{Parts, STRING, Type};
use super::value::unescaped;
use crate::print::look::Look;

/// `StaticEstimatedCostLimit`, for all evaluations of one expression on one object.
pub(super) const EXPRESSION_MAX: u64 = 10_000_000;
/// `StaticEstimatedCRDCostLimit`, for all expressions of a schema.
pub(super) const SCHEMA_MAX: u64 = 100_000_000;
/// A value without a limit may fill a whole request.
const REQUEST_BYTES: u64 = 3 << 20;

/// A cost or a size.
type Amount = Saturating<u64>;

const ZERO: Amount = Saturating(0);
const ONE: Amount = Saturating(1);
const UNLIMITED: Amount = Saturating(u64::MAX);
const NEW_LIST: Amount = Saturating(10);
const NEW_MAP: Amount = Saturating(30);

/// The cost of one evaluation. `schema` is that of `self`.
pub(super) fn cost(expr: &Expr, variables: &[(&str, Type)], schema: &Value) -> u64 {
    Estimator { root: schema, types: Parts::of(expr, variables), variables: Vec::new() }.estimate(expr).cost.0
}

/// The most values of a schema that fit into a request.
pub(super) fn most_values(schema: &Value) -> u64 {
    REQUEST_BYTES / (least_bytes(schema) + 1)
}

/// The refusal of a cost above its limit.
pub(super) fn excess(what: &str, cost: u64, limit: u64) -> Option<String> {
    let factor = match cost as f64 / limit as f64 {
        factor if factor > 100.0 => "more than 100".to_owned(),
        factor if factor < 1.5 => format!("{factor:.6}"),
        factor => format!("{factor:.1}"),
    };
    let advice = "try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and \
                  strings are declared";
    (cost > limit).then(|| format!("{what} exceeds budget by factor of {factor}x ({advice})"))
}

/// The length of the shortest value as JSON.
fn least_bytes(schema: &Value) -> u64 {
    let is_needed =
        |(name, field): &(&str, &Value)| !field.has("default") && schema.list("required").iter().any(|it| it == name);
    match (schema.text("type"), schema.text("format")) {
        ("string", "duration") => 3,
        ("string", "date") => 12,
        ("string", "date-time") => 21,
        ("string" | "array", _) => 2,
        ("boolean", _) => 4,
        ("object", _) => {
            let fields = schema.pairs("properties").into_iter().filter(is_needed);
            2 + fields.map(|(name, field)| name.len() as u64 + least_bytes(field) + 4).sum::<u64>()
        }
        _ => 1,
    }
}

/// The most elements of a list or a map, or bytes of a string. It is 0 for other types.
fn largest_size(schema: &Value) -> u64 {
    let room = REQUEST_BYTES - 2;
    let elements = |limit: &str, element: &str, overhead| {
        schema[limit].as_u64().unwrap_or_else(|| room / (least_bytes(&schema[element]) + overhead))
    };
    let characters = schema["maxLength"].as_u64();
    let bytes = characters.map(|characters| characters.saturating_mul(4));
    match (schema.text("type"), schema.text("format")) {
        _ if schema.flag("x-kubernetes-int-or-string") => bytes.unwrap_or(room),
        ("array", _) => elements("maxItems", "items", 1),
        ("object", _) if schema["additionalProperties"].is_object() => {
            elements("maxProperties", "additionalProperties", 6)
        }
        ("string", "byte") => characters.unwrap_or(room),
        ("string", "duration" | "date-time") => 32,
        ("string", "date") => 12,
        ("string", _) => bytes.or(schema.list("enum").iter().map(|it| it.text("").len() as u64).max()).unwrap_or(room),
        _ => 0,
    }
}

/// The server multiplies in floating point, and rounds up.
fn scaled(amount: Amount, factor: f64) -> Amount {
    Saturating((amount.0 as f64 * factor).ceil() as u64)
}

/// The cost of reading a string of this size.
fn reading(size: Amount) -> Amount {
    scaled(size, 0.1)
}

/// Where the server looks for the size of a value.
#[derive(Clone, Copy, Default)]
enum Place<'a> {
    /// The value is computed. The server takes any part of it for `self`.
    #[default]
    Computed,
    Schema(&'a Value),
    /// The schema does not describe the value.
    Outside,
}

#[derive(Clone, Copy, Default)]
struct Estimate<'a> {
    cost: Amount,
    /// The most elements or bytes of the result.
    size: Option<Amount>,
    /// The fewest bytes of a string.
    least: Amount,
    place: Place<'a>,
    /// The size of the largest element of a list or map that the expression builds.
    element: Option<Amount>,
}

impl Estimate<'_> {
    fn most(&self) -> Amount {
        self.size.unwrap_or(UNLIMITED)
    }
}

fn costing<'a>(cost: Amount) -> Estimate<'a> {
    Estimate { cost, ..Estimate::default() }
}

fn sized<'a>(cost: Amount, size: Amount) -> Estimate<'a> {
    Estimate { size: Some(size), ..costing(cost) }
}

fn largest_element(one: &Estimate, other: &Estimate) -> Option<Amount> {
    Some(one.element?.max(other.element?))
}

fn size_at(place: Place) -> Option<Amount> {
    if let Place::Schema(schema) = place { Some(Saturating(largest_size(schema))) } else { None }
}

struct Estimator<'a> {
    root: &'a Value,
    types: Parts,
    /// The variables of loops. A later one hides an earlier one.
    variables: Vec<(&'a str, Estimate<'a>)>,
}

impl<'a> Estimator<'a> {
    fn below(&self, place: Place<'a>, step: impl Fn(&'a Value) -> Option<&'a Value>) -> Place<'a> {
        match place {
            Place::Computed => Place::Schema(self.root),
            Place::Schema(schema) => step(schema).map_or(Place::Outside, Place::Schema),
            Place::Outside => Place::Outside,
        }
    }

    fn elements(&self, place: Place<'a>) -> Place<'a> {
        self.below(place, |schema| schema.get("items").or(schema.get("additionalProperties")))
    }

    fn estimate(&mut self, expr: &'a Expr) -> Estimate<'a> {
        let mut estimate = match &expr.op {
            Op::Loop(kind, names) => self.of_loop(*kind, names, &expr.args),
            _ => {
                let parts = Vec::from_iter(expr.args.iter().map(|part| self.estimate(part)));
                let mut own = self.of_operation(expr, &parts);
                if !matches!(expr.op, Op::Choice) {
                    own.cost = parts.iter().fold(own.cost, |sum, part| sum + part.cost);
                }
                own
            }
        };
        let of_scalar = self.types.get(expr).has_fixed_size().then_some(ONE);
        estimate.size = estimate.size.or(size_at(estimate.place)).or(of_scalar);
        estimate
    }

    /// The cost is without that of the parts, except for a choice.
    fn of_operation(&self, expr: &Expr, parts: &[Estimate<'a>]) -> Estimate<'a> {
        let count = |count: usize| Saturating(count as u64);
        let literal = |cost, values: Vec<Amount>| Estimate {
            element: values.iter().copied().max().or(Some(ZERO)),
            ..sized(cost, count(values.len()))
        };
        match &expr.op {
            Op::Literal(Val::Str(text)) => {
                Estimate { least: count(text.chars().count()), ..sized(ZERO, count(text.chars().count())) }
            }
            Op::Literal(Val::Bytes(bytes)) => sized(ZERO, count(bytes.len())),
            Op::Literal(_) => sized(ZERO, ONE),
            Op::Ident(name) => match self.variables.iter().rfind(|(own, _)| name == own) {
                Some((_, variable)) => Estimate { cost: ONE, ..*variable },
                None => Estimate { place: Place::Schema(self.root), ..costing(ONE) },
            },
            Op::Select(field) => {
                let is_typed =
                    matches!(self.types.get(&expr.args[0]), Type::Object(_) | Type::Of("map", _) | Type::Free);
                let place = self.below(parts[0].place, |schema| schema["properties"].get(&*unescaped(field)));
                Estimate { place, ..costing(count(is_typed.into())) }
            }
            Op::MaybeSelect(_) => costing(ONE),
            Op::Has(_) | Op::Logic(_) | Op::Loop(..) => costing(ZERO),
            Op::IfPresent => Estimate { cost: ZERO, ..parts[0] },
            Op::List => literal(NEW_LIST, parts.iter().map(Estimate::most).collect()),
            Op::Map | Op::Struct(_) => literal(NEW_MAP, parts.iter().skip(1).step_by(2).map(Estimate::most).collect()),
            Op::Choice => Estimate {
                least: parts[1].least.min(parts[2].least),
                element: largest_element(&parts[1], &parts[2]),
                ..sized(parts[0].cost + parts[1].cost.max(parts[2].cost), parts[1].most().max(parts[2].most()))
            },
            Op::Call(name) => self
                .of_operator(name, &expr.args, parts)
                .or_else(|| self.of_list_function(name, &expr.args, parts))
                .or_else(|| self.of_text_function(name, &expr.args, parts))
                .unwrap_or(costing(ONE)),
        }
    }

    fn of_operator(&self, name: &str, args: &[Expr], parts: &[Estimate<'a>]) -> Option<Estimate<'a>> {
        let [left, right] = parts else { return None };
        let types = [self.types.get(&args[0]), self.types.get(&args[1])];
        let may_be = |outer: &str| types.iter().all(|of| of.may_be(outer));
        let are_texts = may_be("string") || may_be("bytes");
        let comparison = reading(left.most().min(right.most()));
        Some(match (name, types) {
            ("_==_", [Type::Named("kubernetes.Quantity" | "kubernetes.Semver" | "net.IP" | "net.CIDR"), _]) => {
                costing(ONE)
            }
            ("_==_" | "_!=_", _) => costing(comparison),
            ("_<_" | "_<=_" | "_>_" | "_>=_", _) if are_texts => costing(comparison),
            ("_+_", _) if are_texts || may_be("list") => {
                let size = left.most() + right.most();
                let cost = if are_texts { reading(size) } else { ONE };
                Estimate { least: left.least + right.least, element: largest_element(left, right), ..sized(cost, size) }
            }
            ("@in", [_, within]) if within.may_be("list") => costing(right.most()),
            ("_[_]", [owner, _]) if owner.may_be("list") || owner.may_be("map") => {
                Estimate { size: left.element, place: self.elements(left.place), ..costing(ONE) }
            }
            _ => return None,
        })
    }

    fn of_list_function(&self, name: &str, args: &[Expr], parts: &[Estimate<'a>]) -> Option<Estimate<'a>> {
        let (list, more) = parts.split_first()?;
        let Type::Of("list", item) = self.types.get(&args[0]) else { return None };
        let item_size = match list.place {
            Place::Schema(_) => size_at(self.elements(list.place)).unwrap_or(UNLIMITED),
            Place::Computed | Place::Outside => UNLIMITED,
        };
        let other = more.first().map_or(ZERO, Estimate::most);
        Some(match name {
            ".isSorted" | ".sum" | ".min" | ".max" | ".indexOf" | ".lastIndexOf" => {
                let of_item = if matches!(**item, Type::Named("string" | "bytes")) { reading(item_size) } else { ZERO };
                costing(list.most() * (ONE + of_item))
            }
            ".join" => {
                let size = list.most() * item_size + (list.most() - ONE) * other;
                sized(reading(size), size)
            }
            "sets.contains" | "sets.intersects" => costing(list.most() * other + ONE),
            "sets.equivalent" => costing(scaled(list.most() * other, 2.0) + ONE),
            _ => return None,
        })
    }

    fn of_text_function(&self, name: &str, args: &[Expr], parts: &[Estimate<'a>]) -> Option<Estimate<'a>> {
        /// The cost of a pattern of a named format, for each ten bytes.
        const FORMAT: f64 = 32.0;
        let (text, more) = parts.split_first()?;
        let size = text.most();
        let second = more.first().map_or(ZERO, Estimate::most);
        let search = reading(size + ONE) * scaled(second, 0.25);
        let parsing = if args.get(1).is_some_and(|it| *self.types.get(it) == STRING) { reading(second) } else { ZERO };
        Some(match name {
            "dyn" => Estimate { cost: ONE, place: Place::Computed, ..*text },
            "bytes" if self.types.get(&args[0]).may_be("string") => sized(reading(size), size * Saturating(4)),
            "string" if self.types.get(&args[0]).may_be("bytes") => sized(reading(size), size),
            "url" | ".lowerAscii" | ".upperAscii" | ".substring" | ".trim" => {
                Estimate { least: text.least, ..sized(reading(size), size) }
            }
            "strings.quote" => {
                Estimate { least: text.least + ONE + ONE, ..sized(reading(size), (size + ONE) * Saturating(2)) }
            }
            "ip" | "isIP" | "cidr" | "isCIDR" | "quantity" | "isQuantity" | "semver" | "isSemver" | ".format"
            | ".indexOf" | ".lastIndexOf" => costing(reading(size)),
            "ip.isCanonical" => costing(scaled(size, 0.2)),
            ".startsWith" | ".endsWith" => costing(reading(second)),
            ".contains" => costing(reading(size) * reading(second)),
            ".matches" => costing(search),
            ".find" | ".findAll" => sized(search, size),
            ".validate" => costing(scaled(reading(second), FORMAT)),
            ".containsIP" => costing(Saturating(4) + parsing),
            ".containsCIDR" => costing(Saturating(7) + parsing),
            ".split" => match args.get(2).map(|limit| &limit.op) {
                Some(Op::Literal(Val::Int(limit))) => sized(scaled(size, 0.2), Saturating(*limit as u64)),
                Some(_) | None => sized(scaled(size, 0.2), size),
            },
            ".replace" => sized(scaled(size, 0.2), replaced_size(size, more.first()?.least, more.get(1)?.most())),
            _ => return None,
        })
    }

    /// The numbers are the costs of the operations to which cel-go expands each macro.
    fn of_loop(&mut self, kind: Macro, names: &'a [clustersim_base::Name], args: &'a [Expr]) -> Estimate<'a> {
        let range = self.estimate(&args[0]);
        let is_list = matches!(self.types.get(&args[0]), Type::Of("list", _));
        let element = self.elements(range.place);
        // A key counts as empty.
        let key = self.below(range.place, |schema| schema.get("additionalProperties").map(|_| &Value::Null));
        let places = match kind {
            Macro::OptMap | Macro::OptFlatMap => vec![Place::Computed],
            _ if is_list && names.len() == 1 => vec![element],
            _ => vec![key, element],
        };
        let outer = self.variables.len();
        for (name, place) in names.iter().zip(&places) {
            self.variables.push((name, Estimate { place: *place, ..Estimate::default() }));
        }
        let parts = Vec::from_iter(args[1..].iter().map(|part| self.estimate(part)));
        self.variables.truncate(outer);

        let body = parts.iter().fold(ZERO, |sum, part| sum + part.cost);
        let cost = |per_round: u64, once: Amount| range.cost + range.most() * (body + Saturating(per_round)) + once;
        let list = |per_round, element: Amount| Estimate {
            element: Some(element),
            ..sized(cost(per_round, NEW_LIST + ONE), range.most())
        };
        match kind {
            Macro::All => costing(cost(3, ONE)),
            Macro::Exists => costing(cost(4, ONE)),
            Macro::ExistsOne => costing(cost(2, ONE + ONE)),
            Macro::Filter => list(13, size_at(places[0]).unwrap_or(UNLIMITED)),
            Macro::Map => list(12, parts[parts.len() - 1].most()),
            Macro::MapValues => sized(cost(3, NEW_MAP + ONE), range.most()),
            Macro::MapEntries => sized(cost(2, NEW_MAP + ONE), range.most()),
            Macro::OptMap => costing(range.cost + range.cost + body + Saturating(13)),
            Macro::OptFlatMap => costing(range.cost + range.cost + body + Saturating(12)),
        }
    }
}

/// The size of a text in which each part of at least `old` bytes becomes one of at most `new`.
fn replaced_size(text: Amount, old: Amount, new: Amount) -> Amount {
    if old == ZERO {
        (text + ONE) * new + text
    } else if new <= old {
        text
    } else {
        Saturating(text.0.div_ceil(old.0)) * new
    }
}
