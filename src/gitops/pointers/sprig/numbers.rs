//! Sprig's functions for integers.

use clustersim_manifest::go_template::Data;
use clustersim_manifest::go_template::Data::{Int, Text};

use super::Outcome;

/// The longest list that `until` makes.
const MOST_NUMBERS: i64 = 10_000;

pub fn call(name: &str, arguments: &[&Data]) -> Outcome {
    let numbers = || arguments.iter().map(|value| integer(value));
    Some(Ok(match (name, arguments) {
        ("add", _) => Int(numbers().fold(0, i64::wrapping_add)),
        ("add1", [value]) => Int(integer(value).wrapping_add(1)),
        ("atoi", [Text(text)]) => Int(text.parse().unwrap_or(0)),
        ("div", [one, other]) => Int(integer(one).checked_div(integer(other))?),
        ("int" | "int64", [value]) => Int(integer(value)),
        ("max", _) => Int(numbers().max()?),
        ("min", _) => Int(numbers().min()?),
        ("mod", [one, other]) => Int(integer(one).checked_rem(integer(other))?),
        ("mul", [_, ..]) => Int(numbers().fold(1, i64::wrapping_mul)),
        ("sub", [one, other]) => Int(integer(one).wrapping_sub(integer(other))),
        ("until", [Int(count @ 0..=MOST_NUMBERS)]) => Data::List((0..*count).map(Int).collect()),
        _ => return None,
    }))
}

/// `toInt64` of Sprig, for which anything that is no number is 0.
fn integer(value: &Data) -> i64 {
    match value {
        Int(number) => *number,
        Data::Float(number) => *number as i64,
        Data::Bool(value) => i64::from(*value),
        Text(text) => text.parse().unwrap_or(0),
        Data::Nil
        | Data::Missing
        | Data::Span(_)
        | Data::List(_)
        | Data::NoList
        | Data::NoMap
        | Data::Map(_)
        | Data::Struct(..)
        | Data::Lookup(_) => 0,
    }
}
