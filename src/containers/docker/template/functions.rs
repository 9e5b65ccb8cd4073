//! The functions of templates: Go's (`text/template/funcs.go`) and the client's.

use std::cmp::Ordering;

use super::data::Data;
use super::run::LONGEST;

pub const NAMES: [&str; 23] = [
    "and", "eq", "ge", "gt", "index", "join", "json", "le", "len", "lower", "lt", "ne", "not", "or", "pad", "print",
    "printf", "println", "slice", "split", "title", "truncate", "upper",
];

pub fn call(name: &str, arguments: &[Data]) -> Result<Data, String> {
    use Data::{Int, List, Map, NoList, Text};
    let failed = |text: String| format!("error calling {name}: {text}");
    Ok(match (name, arguments) {
        ("and", [.., last]) => arguments.iter().find(|value| !value.is_true()).unwrap_or(last).clone(),
        ("or", [.., last]) => arguments.iter().find(|value| value.is_true()).unwrap_or(last).clone(),
        ("not", [value]) => (!value.is_true()).into(),
        ("eq", [first, others @ ..]) if !others.is_empty() => {
            let equal = others.iter().map(|other| equal(first, other)).collect::<Result<Vec<_>, _>>();
            equal.map_err(failed)?.contains(&true).into()
        }
        ("ne", [one, other]) => (!equal(one, other).map_err(failed)?).into(),
        ("lt", [one, other]) => order(one, other).map_err(failed)?.is_lt().into(),
        ("le", [one, other]) => order(one, other).map_err(failed)?.is_le().into(),
        ("gt", [one, other]) => order(one, other).map_err(failed)?.is_gt().into(),
        ("ge", [one, other]) => order(one, other).map_err(failed)?.is_ge().into(),
        ("len", [Text(text)]) => (text.len() as u64).into(),
        ("len", [List(list)]) => (list.len() as u64).into(),
        ("len", [Map(map)]) => (map.len() as u64).into(),
        ("len", [NoList | Data::NoMap]) => Int(0),
        ("index", [first, keys @ ..]) => keys.iter().try_fold(first.clone(), index).map_err(failed)?,
        ("slice", [value, bounds @ ..]) => slice(value, bounds).ok_or_else(|| failed("index out of range".into()))?,
        ("json", [value]) => value.json().into(),
        ("join", [NoList, Text(_)]) => "".into(),
        ("join", [List(list), Text(between)]) if list.len().saturating_mul(between.len()) <= LONGEST => {
            list.iter().map(Data::to_string).collect::<Vec<_>>().join(between).into()
        }
        ("split", [Text(text), Text(between)]) if between.is_empty() => Data::texts(text.chars().map(String::from)),
        ("split", [Text(text), Text(between)]) => Data::texts(text.split(between.as_str())),
        ("lower", [Text(text)]) => text.to_lowercase().into(),
        ("upper", [Text(text)]) => text.to_uppercase().into(),
        ("title", [Text(text)]) => text.split_inclusive(is_separator).map(capital).collect::<String>().into(),
        ("truncate", [Text(text), Int(length)]) => text.chars().take(size(*length)).collect::<String>().into(),
        ("pad", [Text(text), Int(_), Int(_)]) if text.is_empty() => "".into(),
        ("pad", [Text(text), Int(before), Int(after)]) => {
            format!("{}{text}{}", " ".repeat(size(*before)), " ".repeat(size(*after))).into()
        }
        ("print", _) => print(arguments).into(),
        ("println", _) => (arguments.iter().map(Data::to_string).collect::<Vec<_>>().join(" ") + "\n").into(),
        ("printf", [Text(format), values @ ..]) => printf(format, values).into(),
        _ => return Err(format!("wrong number or type of args for {name}")),
    })
}

/// A length from a template. One above the limit is enough to be refused.
fn size(number: i64) -> usize {
    usize::try_from(number).unwrap_or(0).min(LONGEST + 1)
}

fn is_separator(letter: char) -> bool {
    !letter.is_alphanumeric() && letter != '_'
}

fn capital(word: &str) -> String {
    word.chars().take(1).flat_map(char::to_uppercase).chain(word.chars().skip(1)).collect()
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

fn order(one: &Data, other: &Data) -> Result<Ordering, String> {
    let plain = |value: &Data| if let Data::Span(span) = value { span.nanos().into() } else { value.clone() };
    match (plain(one), plain(other)) {
        (Data::Int(one), Data::Int(other)) => Ok(one.cmp(&other)),
        (Data::Text(one), Data::Text(other)) => Ok(one.cmp(&other)),
        _ => Err("incompatible types for comparison".to_owned()),
    }
}

fn index(value: Data, key: &Data) -> Result<Data, String> {
    let outside = || format!("index out of range: {key}");
    match (&value, key) {
        (Data::List(list), Data::Int(at)) => {
            usize::try_from(*at).ok().and_then(|at| list.get(at)).cloned().ok_or_else(outside)
        }
        (Data::NoMap, Data::Text(_)) => Ok("".into()),
        (Data::NoList, Data::Int(_)) => Err(outside()),
        // Go returns the zero value, and maps of texts, such as labels, are the usual ones.
        (Data::Map(map), Data::Text(key)) => Ok(map.get(key).cloned().unwrap_or_else(|| "".into())),
        _ => Err(format!("can't index item of type {}", value.kind())),
    }
}

fn slice(value: &Data, bounds: &[Data]) -> Option<Data> {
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
fn print(values: &[Data]) -> String {
    let is_text = |at: usize| matches!(values[at], Data::Text(_));
    let space = |at: usize| if at == 0 || is_text(at) || is_text(at - 1) { "" } else { " " };
    values.iter().enumerate().map(|(at, value)| format!("{}{value}", space(at))).collect()
}

/// `fmt.Sprintf` with the verbs `v`, `s`, `q`, `t`, `d` and `x`, a width and a precision.
fn printf(format: &str, values: &[Data]) -> String {
    let (mut out, mut rest, mut values) = (String::new(), format, values.iter());
    while let Some((text, after)) = rest.split_once('%').filter(|_| out.len() <= LONGEST) {
        out.push_str(text);
        let (options, after) = after.split_at(after.find(|c| !"-+#.0123456789".contains(c)).unwrap_or(after.len()));
        let Some(verb) = after.chars().next() else { return out + "%!(NOVERB)" };
        rest = &after[verb.len_utf8()..];
        if verb == '%' {
            out.push('%');
            continue;
        }
        let (width, precision) = options.split_once('.').unwrap_or((options, ""));
        let text = match (verb, values.next()) {
            (_, None) => format!("%!{verb}(MISSING)"),
            ('s' | 'v', Some(Data::Text(text))) => text.chars().take(precision.parse().unwrap_or(usize::MAX)).collect(),
            ('s', Some(value)) if !matches!(value, Data::Int(_) | Data::Bool(_)) => value.to_string(),
            ('v', Some(value)) | ('d', Some(value @ Data::Int(_))) | ('t', Some(value @ Data::Bool(_))) => {
                value.to_string()
            }
            ('d', Some(Data::Span(span))) => span.nanos().to_string(),
            ('x', Some(Data::Int(number))) => format!("{number:x}"),
            ('q', Some(value @ Data::Text(_))) => value.json(),
            ('q', Some(Data::List(list))) => format!("[{}]", list.iter().map(Data::json).collect::<Vec<_>>().join(" ")),
            (_, Some(value)) => format!("%!{verb}({}={value})", value.kind()),
        };
        let digits = width.trim_start_matches(['-', '+', '#']);
        let gap = size(digits.parse().unwrap_or(0)).saturating_sub(text.chars().count());
        out += &match (width.contains('-'), digits.starts_with('0')) {
            (true, _) => text + &" ".repeat(gap),
            (false, true) => "0".repeat(gap) + &text,
            (false, false) => " ".repeat(gap) + &text,
        };
    }
    out + rest
}
