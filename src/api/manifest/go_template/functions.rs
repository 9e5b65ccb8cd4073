//! The functions of Go's templates (`text/template/funcs.go`).

use std::cmp::Ordering;

use super::Types;
use super::data::Data;
use super::printf::printf;

/// The most bytes that a function may produce by repeating a text.
pub const LONGEST: usize = 1 << 20;

pub const NAMES: [&str; 15] =
    ["and", "eq", "ge", "gt", "index", "le", "len", "lt", "ne", "not", "or", "print", "printf", "println", "slice"];

/// Calls one of [`NAMES`]. Returns `None` if the number or the types of the arguments are wrong.
pub fn call(name: &str, arguments: &[&Data], types: Types) -> Option<Result<Data, String>> {
    let compare = |one, other, holds: fn(Ordering) -> bool| order(one, other).map(|order| holds(order).into());
    Some(match (name, arguments) {
        ("and", [.., last]) => Ok((*arguments.iter().find(|value| !value.is_true()).unwrap_or(last)).clone()),
        ("or", [.., last]) => Ok((*arguments.iter().find(|value| value.is_true()).unwrap_or(last)).clone()),
        ("not", [value]) => Ok((!value.is_true()).into()),
        ("eq", [first, others @ ..]) if !others.is_empty() => {
            let decided = others.iter().map(|other| equal(first, other)).find(|result| *result != Ok(false));
            decided.unwrap_or(Ok(false)).map(Data::Bool)
        }
        ("ne", [one, other]) => equal(one, other).map(|is_equal| (!is_equal).into()),
        ("lt", &[one, other]) => compare(one, other, Ordering::is_lt),
        ("le", &[one, other]) => compare(one, other, Ordering::is_le),
        ("gt", &[one, other]) => compare(one, other, Ordering::is_gt),
        ("ge", &[one, other]) => compare(one, other, Ordering::is_ge),
        ("len", [Data::Text(text)]) => Ok((text.len() as u64).into()),
        ("len", [Data::List(list)]) => Ok((list.len() as u64).into()),
        ("len", [Data::Map(map)]) => Ok((map.len() as u64).into()),
        ("len", [Data::NoList | Data::NoMap]) => Ok(Data::Int(0)),
        ("len", [Data::Nil | Data::Missing]) => Err("len of nil pointer".to_owned()),
        ("len", [other]) => Err(format!("len of type {}", other.kind())),
        ("index", [first, keys @ ..]) => keys.iter().try_fold(*first, |value, key| index(value, key, types)).cloned(),
        ("slice", [value, bounds @ ..]) => slice(value, bounds).ok_or_else(|| "index out of range".to_owned()),
        ("print", _) => Ok(print(arguments).into()),
        ("println", _) => {
            Ok((arguments.iter().map(|value| value.argument()).collect::<Vec<_>>().join(" ") + "\n").into())
        }
        ("printf", [Data::Text(format), values @ ..]) => printf(format, values).map(Data::Text),
        _ => return None,
    })
}

fn equal(one: &Data, other: &Data) -> Result<bool, String> {
    match (one, other) {
        (Data::Bool(_), Data::Bool(_)) => Ok(one == other),
        (Data::Nil | Data::Missing, value) | (value, Data::Nil | Data::Missing) => {
            Ok(matches!(value, Data::Nil | Data::Missing | Data::NoList | Data::NoMap))
        }
        _ => order(one, other).map(Ordering::is_eq),
    }
}

/// The order of two numbers or texts of the same type.
pub fn order(one: &Data, other: &Data) -> Result<Ordering, String> {
    let whole = |value: &Data| match value {
        Data::Int(number) => Some(i128::from(*number)),
        Data::Span(span) => Some(i128::from(span.nanos())),
        _ => None,
    };
    let is_basic =
        |value: &Data| matches!(value, Data::Bool(_) | Data::Int(_) | Data::Float(_) | Data::Text(_) | Data::Span(_));
    match (one, other) {
        _ if let (Some(one), Some(other)) = (whole(one), whole(other)) => Ok(one.cmp(&other)),
        (Data::Float(one), Data::Float(other)) => Ok(one.total_cmp(other)),
        (Data::Text(one), Data::Text(other)) => Ok(one.cmp(other)),
        _ if !is_basic(one) || !is_basic(other) => Err("invalid type for comparison".to_owned()),
        _ => Err("incompatible types for comparison".to_owned()),
    }
}

fn index<'d>(value: &'d Data, key: &Data, types: Types) -> Result<&'d Data, String> {
    static EMPTY: Data = Data::Text(String::new());
    // Go returns the zero value for a key that a map lacks.
    let zero = if types == Types::Declared { &EMPTY } else { &Data::Missing };
    let outside = || format!("index out of range: {key}");
    match (value, key) {
        (Data::List(list), Data::Int(at)) => usize::try_from(*at).ok().and_then(|at| list.get(at)).ok_or_else(outside),
        (Data::NoList, Data::Int(_)) => Err(outside()),
        (Data::Map(map), Data::Text(key)) => Ok(map.get(key).unwrap_or(zero)),
        (Data::NoMap, Data::Text(_)) => Ok(zero),
        (Data::Nil | Data::Missing, _) => Err("index of untyped nil".to_owned()),
        _ => Err(format!("can't index item of type {}", value.kind())),
    }
}

fn slice(value: &Data, bounds: &[&Data]) -> Option<Data> {
    let bound = |at: usize, default: usize| match bounds.get(at) {
        None => Some(default),
        Some(Data::Int(number)) => usize::try_from(*number).ok(),
        Some(_) => None,
    };
    match value {
        Data::Text(text) => text.get(bound(0, 0)?..bound(1, text.len())?).map(Data::from),
        Data::List(list) => list.get(bound(0, 0)?..bound(1, list.len())?).map(|part| Data::List(part.to_vec())),
        _ => None,
    }
}

/// `fmt.Sprint`: a space separates two values if neither is a text.
fn print(values: &[&Data]) -> String {
    let is_text = |at: usize| matches!(values[at], Data::Text(_));
    let space = |at: usize| if at == 0 || is_text(at) || is_text(at - 1) { "" } else { " " };
    values.iter().enumerate().map(|(at, value)| format!("{}{}", space(at), value.argument())).collect()
}
