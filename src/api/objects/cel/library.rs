//! The operators and the standard functions, and those for strings, lists and optional values.

use std::cmp::Ordering;

use clustersim_base::time::{civil_from_days, rfc3339, unix_nanos};
use clustersim_base::{Name, go_duration};
use clustersim_fields::custom::pattern::{self, Unusable};
use clustersim_fields::go_float;
use regex_lite::Regex;
use serde_json::Value;

use super::Val::{Bool, Bytes, Double, Duration, Int, List, Map, Optional, Str, Timestamp, Uint};
use super::machine::ELEMENT;
use super::{Evaluated, Fault, Machine, Val, error, kubernetes, types};
use crate::schedule::Zone;

const SECOND: i64 = 1_000_000_000;
/// The seconds of the years 1 to 9999.
const ERA: std::ops::Range<i128> = -62_135_596_800..253_402_300_800;

pub(super) fn call(machine: &mut Machine, name: &str, args: &[Val]) -> Evaluated {
    machine.charge(cost(name, args))?;
    machine.work(args.iter().map(bytes).sum::<usize>() / 4)?;
    let ordered =
        |one: &Val, two, holds: fn(Ordering) -> bool| one.compare(two).map(holds).ok_or_else(Fault::no_overload);
    Ok(match (name, args) {
        ("_==_" | "_!=_", [one, two]) => Bool(equal(machine, one, two)? == (name == "_==_")),
        ("_<_", [one, two]) => Bool(ordered(one, two, Ordering::is_lt)?),
        ("_<=_", [one, two]) => Bool(ordered(one, two, Ordering::is_le)?),
        ("_>_", [one, two]) => Bool(ordered(one, two, Ordering::is_gt)?),
        ("_>=_", [one, two]) => Bool(ordered(one, two, Ordering::is_ge)?),
        ("!_", [Bool(holds)]) => Bool(!holds),
        ("-_", [Double(number)]) => Double(-number),
        ("-_", [number @ Int(_)]) => arithmetic(machine, "_-_", &Int(0), number)?,
        ("_+_" | "_-_" | "_*_" | "_/_" | "_%_", [one, two]) => arithmetic(machine, name, one, two)?,
        ("_[_]" | "_[?_]", [owner, key]) => look_up(owner, key, name == "_[?_]")?,
        ("@in", [item, List(list)]) => Bool(has(machine, &list.items, item)?),
        ("@in", [key, map @ Map(_)]) => Bool(map.get(key)?.is_some()),
        ("size" | ".size", [Str(text)]) => Int(text.chars().count() as i64),
        ("size" | ".size", [Bytes(bytes)]) => Int(bytes.len() as i64),
        ("size" | ".size", [List(list)]) => Int(list.items.len() as i64),
        ("size" | ".size", [Map(map)]) => Int(map.entries.len() as i64),
        ("dyn", [value]) | (".or" | ".orValue", [Optional(None), value]) => value.clone(),
        ("type", [value]) => Val::Type(value.type_name()),
        ("bool" | "bytes" | "double" | "duration" | "int" | "string" | "timestamp" | "uint", [value]) => {
            convert(name, value)?
        }
        ("optional.none", []) => Optional(None),
        ("optional.of", [value]) => Val::optional(Some(value.clone())),
        ("optional.ofNonZeroValue", [value]) => Val::optional(Some(value.clone()).filter(|value| !is_zero(value))),
        (".hasValue", [Optional(value)]) => Bool(value.is_some()),
        (".value", [Optional(Some(value))]) => Val::clone(value),
        (".value", [Optional(None)]) => return error("optional.none() dereference"),
        (_, [Duration(nanos)]) => Int(match name {
            ".getHours" => nanos / SECOND / 3600,
            ".getMinutes" => nanos / SECOND / 60,
            ".getSeconds" => nanos / SECOND,
            ".getMilliseconds" => nanos / 1_000_000,
            _ => return Err(unmatched(name)),
        }),
        (_, [Timestamp(nanos)]) => calendar(name, *nanos, "UTC")?,
        (_, [Timestamp(nanos), Str(zone)]) => calendar(name, *nanos, zone)?,
        (_, [List(list), more @ ..]) => of_list(machine, name, &list.items, more)?,
        (_, [Str(text), more @ ..])
            if name.starts_with('.') || ["matches", "strings.quote", "jsonpatch.escapeKey"].contains(&name) =>
        {
            of_text(machine, name, text, more)?
        }
        _ => kubernetes::call(machine, name, args)?,
    })
}

/// The fault of a call that nothing implements.
pub(super) fn unmatched(name: &str) -> Fault {
    match types::is_function(name) {
        true => Fault::no_overload(),
        false => Fault::Unknown(format!("the simulator lacks the function {}", name.trim_start_matches('.'))),
    }
}

fn bytes(value: &Val) -> usize {
    match value {
        Str(text) => text.len(),
        Bytes(bytes) => bytes.len(),
        Val::Url(url) => url.text.len(),
        Val::Semver(version) => version.bytes,
        _ => 0,
    }
}

/// The cost of a call: mostly one for ten characters, or for an element, that it reads (cel-go
/// `interpreter/runtimecost.go`, apiserver `cel/library/cost.go`).
fn cost(name: &str, args: &[Val]) -> usize {
    let tens = |value: &Val| bytes(value).div_ceil(10);
    let cost = match (name, args) {
        ("size" | ".size" | "dyn" | "type" | "optional.of" | "_[_]" | "_[?_]" | ".first" | ".last", _) => 1,
        ("_==_" | "_!=_" | "_<_" | "_<=_" | "_>_" | "_>=_", [one, two]) => tens(one).min(tens(two)),
        ("_+_", [one, two]) => (bytes(one) + bytes(two)).div_ceil(10),
        (".matches" | "matches" | ".find" | ".findAll", [text, pattern, ..]) => tens(text) * bytes(pattern).div_ceil(4),
        (".contains", [text, part]) => tens(text) * tens(part),
        (".startsWith" | ".endsWith", [_, part]) => tens(part),
        (_, [List(one), List(two)]) => one.items.len() * two.items.len(),
        ("@in", [_, List(list)]) | (_, [List(list), ..]) => list.items.len(),
        (_, [first, ..]) => tens(first),
        (_, []) => 1,
    };
    cost.max(1)
}

/// `owner[key]`, or `owner[?key]`. A step from an optional value is optional too.
pub(super) fn look_up(owner: &Val, key: &Val, is_optional: bool) -> Evaluated {
    match owner {
        Optional(None) => Ok(Optional(None)),
        Optional(Some(inner)) => look_up(inner, key, true),
        // `authorizer` begins as the check of the request's own resource.
        Val::Authorizer(_) => Ok(owner.clone()),
        _ => match owner.get(key)? {
            found if is_optional => Ok(Val::optional(found.cloned())),
            Some(found) => Ok(found.clone()),
            None => {
                let what = if matches!(owner, List(_)) { "index out of bounds" } else { "no such key" };
                error(format!("{what}: {}", to_text(key).unwrap_or_default()))
            }
        },
    }
}

fn all_hold(
    machine: &mut Machine,
    count: usize,
    term: &mut dyn FnMut(&mut Machine, usize) -> Evaluated<bool>,
) -> Evaluated<bool> {
    machine.decide(false, count, &mut |machine, nth| term(machine, nth)).map(|all| matches!(all, Bool(true)))
}

fn has(machine: &mut Machine, items: &[Val], item: &Val) -> Evaluated<bool> {
    all_hold(machine, items.len(), &mut |machine, nth| Ok(!equal(machine, item, &items[nth])?)).map(|lacks| !lacks)
}

fn has_all(machine: &mut Machine, items: &[Val], wanted: &[Val]) -> Evaluated<bool> {
    all_hold(machine, wanted.len(), &mut |machine, nth| has(machine, items, &wanted[nth]))
}

fn equal(machine: &mut Machine, one: &Val, two: &Val) -> Evaluated<bool> {
    machine.work(1 + bytes(one).min(bytes(two)) / 4)?;
    Ok(match (one.known()?, two.known()?) {
        (List(one), List(two)) if one.items.len() == two.items.len() => {
            let mut pair = |machine: &mut Machine, nth: usize| equal(machine, &one.items[nth], &two.items[nth]);
            all_hold(machine, one.items.len(), &mut pair)?
                || one.keys.is_some() && has_all(machine, &two.items, &one.items)?
        }
        (Map(one), Map(two)) if one.entries.len() == two.entries.len() => {
            all_hold(machine, one.entries.len(), &mut |machine, nth| {
                let ((key, value), (other_key, other)) = (&one.entries[nth], &two.entries[nth]);
                Ok(equal(machine, key, other_key)? && equal(machine, value, other)?)
            })?
        }
        (Optional(Some(one)), Optional(Some(two))) => equal(machine, one, two)?,
        (Optional(None), Optional(None)) | (Val::Null, Val::Null) => true,
        (Val::Quantity(_), Val::Quantity(two)) if two.is_sum => return Err(Fault::no_overload()),
        (Val::Type(one), Val::Type(two)) => one == two,
        (Val::Format(one), Val::Format(two)) => one == two,
        (Val::Url(one), Val::Url(two)) => one.text == two.text,
        (Val::Ip(_), Val::Ip(_)) | (Val::Cidr(..), Val::Cidr(..)) => to_text(one) == to_text(two),
        _ => one.compare(two).or_else(|| kubernetes::compare(one, two)) == Some(Ordering::Equal),
    })
}

fn is_zero(value: &Val) -> bool {
    match value {
        Val::Null | Bool(false) | Duration(0) => true,
        Str(_) | Bytes(_) => bytes(value) == 0,
        List(list) => list.items.is_empty(),
        Map(map) => map.entries.is_empty(),
        _ => value.number() == Some(0.0),
    }
}

fn arithmetic(machine: &mut Machine, sign: &str, one: &Val, two: &Val) -> Evaluated {
    let exact = |one: i128, two: i128| match sign {
        "_+_" => Ok(one + two),
        "_-_" => Ok(one - two),
        "_*_" => Ok(one.saturating_mul(two)),
        "_/_" => one.checked_div(two).map_or_else(|| error("division by zero"), Ok),
        _ => one.checked_rem(two).map_or_else(|| error("modulus by zero"), Ok),
    };
    let signed = |number: i128| i64::try_from(number).or_else(|_| error("integer overflow"));
    Ok(match (sign, one, two) {
        (_, &Int(one), &Int(two)) => Int(signed(exact(one.into(), two.into())?)?),
        (_, &Uint(one), &Uint(two)) => {
            Uint(exact(one.into(), two.into())?.try_into().or_else(|_| error("unsigned integer overflow"))?)
        }
        ("_+_", Double(one), Double(two)) => Double(one + two),
        ("_-_", Double(one), Double(two)) => Double(one - two),
        ("_*_", Double(one), Double(two)) => Double(one * two),
        ("_/_", Double(one), Double(two)) => Double(one / two),
        ("_+_" | "_-_", &Duration(one), &Duration(two)) => Duration(signed(exact(one.into(), two.into())?)?),
        ("_-_", &Timestamp(one), &Timestamp(two)) => Duration(signed(one - two)?),
        ("_+_" | "_-_", &Timestamp(time), &Duration(span)) | ("_+_", &Duration(span), &Timestamp(time)) => {
            instant(exact(time, span.into())?).map_or_else(|| error("timestamp overflow"), Ok)?
        }
        ("_+_", Str(one), Str(two)) => Str([one.as_str(), two].concat().into()),
        ("_+_", Bytes(one), Bytes(two)) => Bytes([&**one, two].concat().into()),
        ("_+_", List(one), List(two)) => {
            machine.work(ELEMENT * (one.items.len() + two.items.len()))?;
            let Some(keys) = &one.keys else { return Ok(Val::list([&one.items[..], &two.items].concat())) };
            // The union of sets, or the merge of lists with keys.
            let identity = |item: &Val| match &keys[..] {
                [] => item.clone(),
                keys => Val::list(keys.iter().map(|key| look_up(item, key, true).unwrap_or(Val::Null)).collect()),
            };
            let (mut items, known) = (one.items.clone(), one.items.iter().map(identity).collect::<Vec<_>>());
            for item in &two.items {
                match position(machine, &known, &identity(item), false)? {
                    Some(place) => items[place] = item.clone(),
                    None => items.push(item.clone()),
                }
            }
            Val::keyed_list(items, one.keys.clone())
        }
        _ => return Err(Fault::no_overload()),
    })
}

fn position(machine: &mut Machine, items: &[Val], item: &Val, is_last: bool) -> Evaluated<Option<usize>> {
    for nth in (0..items.len()).map(|nth| if is_last { items.len() - 1 - nth } else { nth }) {
        if equal(machine, &items[nth], item)? {
            return Ok(Some(nth));
        }
    }
    Ok(None)
}

pub(super) fn duration(text: &str) -> Option<Val> {
    let sign = if text.starts_with('-') { -1 } else { 1 };
    let nanos = go_duration::parse(text.strip_prefix(['-', '+']).unwrap_or(text), &[]).ok()?.nanos();
    Some(Duration(sign * i64::try_from(nanos).ok()?))
}

pub(super) fn timestamp(text: &str) -> Option<Val> {
    instant(unix_nanos(text)?)
}

fn instant(nanos: i128) -> Option<Val> {
    ERA.contains(&nanos.div_euclid(SECOND.into())).then_some(Timestamp(nanos))
}

fn to_text(value: &Val) -> Option<String> {
    Some(match value {
        Str(text) => text.to_string(),
        Bool(flag) => flag.to_string(),
        Int(_) | Uint(_) => value.whole()?.to_string(),
        Double(number) => go_float(*number),
        Bytes(bytes) => String::from_utf8(bytes.to_vec()).ok()?,
        Duration(nanos) => format!("{}s", *nanos as f64 / 1e9),
        Timestamp(nanos) => format!("{}Z", rfc3339(*nanos, 9).trim_end_matches(['Z', '0']).trim_end_matches('.')),
        Val::Ip(address) => address.to_string(),
        Val::Cidr(address, length) => format!("{address}/{length}"),
        _ => return None,
    })
}

fn convert(to: &str, value: &Val) -> Evaluated {
    let whole = || match value {
        Str(text) => text.parse().ok(),
        Double(number) => number.is_finite().then_some(*number as i128),
        Duration(nanos) => Some((*nanos).into()),
        Timestamp(nanos) => Some(nanos.div_euclid(SECOND.into())),
        _ => value.whole(),
    };
    let converted = match (to, value) {
        ("bool", Bool(_)) | ("bytes", Bytes(_)) | ("duration", Duration(_)) | ("timestamp", Timestamp(_)) => {
            Some(value.clone())
        }
        ("bool", Str(text)) => match text.as_str() {
            "1" | "t" | "T" | "true" | "True" | "TRUE" => Some(Bool(true)),
            "0" | "f" | "F" | "false" | "False" | "FALSE" => Some(Bool(false)),
            _ => None,
        },
        ("bytes", Str(text)) => Some(Bytes(text.as_bytes().into())),
        ("double", Str(text)) => text.parse().ok().map(Double),
        ("double", _) => value.number().map(Double),
        ("duration", Str(text)) => duration(text),
        ("int", _) => whole().and_then(|it| it.try_into().ok()).map(Int),
        ("uint", _) => whole().and_then(|it| it.try_into().ok()).map(Uint),
        ("string", _) => to_text(value).map(|text| Str(text.into())),
        ("timestamp", Str(text)) => timestamp(text),
        ("timestamp", Int(seconds)) => instant(i128::from(*seconds) * i128::from(SECOND)),
        _ => None,
    };
    let to = match to {
        "duration" => Duration(0).type_name(),
        "timestamp" => Timestamp(0).type_name(),
        plain => plain,
    };
    match (converted, value) {
        (Some(converted), _) => Ok(converted),
        (None, Str(_)) => error(format!("type conversion error from 'string' to '{to}'")),
        (None, Int(_) | Uint(_) | Double(_)) if to.ends_with("int") => error("integer overflow"),
        (None, _) => Err(Fault::no_overload()),
    }
}

/// A part of a time in a zone such as `Asia/Tokyo` or `+02:00`.
fn calendar(name: &str, nanos: i128, zone: &str) -> Evaluated {
    let utc = nanos.div_euclid(SECOND.into()) as i64;
    let fixed =
        || unix_nanos(&format!("1970-01-01T00:00:00{}{zone}", if zone.starts_with(['+', '-']) { "" } else { "+" }));
    let offset = Zone::named(zone).map(|zone| zone.offset(utc)).or_else(|| Some(-(fixed()? as i64) / SECOND));
    let Some(offset) = offset else { return error(format!("unknown time zone {zone}")) };
    let (days, clock) = ((utc + offset).div_euclid(86_400), (utc + offset).rem_euclid(86_400));
    let (year, month, day) = civil_from_days(days);
    Ok(Int(match name {
        ".getFullYear" => year,
        ".getMonth" => month - 1,
        ".getDate" => day,
        ".getDayOfMonth" => day - 1,
        ".getDayOfWeek" => (days + 4).rem_euclid(7),
        ".getDayOfYear" => (1..366).take_while(|back| civil_from_days(days - back).0 == year).count() as i64,
        ".getHours" => clock / 3600,
        ".getMinutes" => clock / 60 % 60,
        ".getSeconds" => clock % 60,
        ".getMilliseconds" => nanos.rem_euclid(SECOND.into()) as i64 / 1_000_000,
        _ => return Err(unmatched(name)),
    }))
}

fn of_list(machine: &mut Machine, name: &str, items: &[Val], more: &[Val]) -> Evaluated {
    let order = |machine: &mut Machine, one: &Val, two: &Val| {
        machine.work(bytes(one) / 4)?;
        one.known()?.compare(two.known()?).ok_or_else(Fault::no_overload)
    };
    Ok(match (name, more) {
        (".first", []) => Val::optional(items.first().cloned()),
        (".last", []) => Val::optional(items.last().cloned()),
        (".unwrapOpt" | "optional.unwrap", []) => {
            let value = |item: &Val| if let Optional(Some(value)) = item { Some(Val::clone(value)) } else { None };
            Val::list(items.iter().filter_map(value).collect())
        }
        (".isSorted", []) => Bool(all_hold(machine, items.len().saturating_sub(1), &mut |machine, nth| {
            Ok(order(machine, &items[nth], &items[nth + 1])?.is_le())
        })?),
        (".sum", []) if items.is_empty() => Int(0),
        (".min" | ".max", []) if items.is_empty() => return error(format!("{} called on empty list", &name[1..])),
        (".sum" | ".min" | ".max", []) => {
            items[1..].iter().try_fold(items[0].clone(), |best, item| match (name, order(machine, item, &best)?) {
                (".sum", _) if bytes(item) > 0 => Err(Fault::no_overload()),
                (".sum", _) => arithmetic(machine, "_+_", &best, item),
                (".min", Ordering::Less) | (".max", Ordering::Greater) => Ok(item.clone()),
                _ => Ok(best),
            })?
        }
        (".indexOf" | ".lastIndexOf", [item]) => {
            Int(position(machine, items, item, name == ".lastIndexOf")?.map_or(-1, |nth| nth as i64))
        }
        ("sets.contains", [List(other)]) => Bool(has_all(machine, items, &other.items)?),
        ("sets.equivalent", [List(other)]) => {
            Bool(has_all(machine, items, &other.items)? && has_all(machine, &other.items, items)?)
        }
        ("sets.intersects", [List(other)]) => {
            Bool(!all_hold(machine, items.len(), &mut |machine, nth| Ok(!has(machine, &other.items, &items[nth])?))?)
        }
        (".join", [] | [Str(_)]) => {
            let (separator, mut parts) = (more.first().and_then(to_text).unwrap_or_default(), Vec::new());
            for item in items {
                let Str(text) = item.known()? else { return Err(Fault::no_overload()) };
                machine.work((text.len() + separator.len()) / 4)?;
                parts.push(text.as_str());
            }
            Str(parts.join(&separator).into())
        }
        _ => return Err(unmatched(name)),
    })
}

fn of_text(machine: &mut Machine, name: &str, text: &str, more: &[Val]) -> Evaluated {
    // Expressions count characters.
    let offset = |index: i64| {
        let mut offsets = text.char_indices().map(|(offset, _)| offset).chain([text.len()]);
        let found = usize::try_from(index).ok().and_then(|index| offsets.nth(index));
        found.map_or_else(|| error(format!("index out of range: {index}")), Ok)
    };
    let last_number = if let Some(Int(number)) = more.last() { Some(*number) } else { None };
    let limit = last_number.and_then(|most| usize::try_from(most).ok()).unwrap_or(usize::MAX);
    let index = |found: Option<usize>| Int(found.map_or(-1, |offset| text[..offset].chars().count() as i64));
    Ok(match (name, more) {
        (".contains", [Str(part)]) => Bool(text.contains(part.as_str())),
        (".startsWith", [Str(part)]) => Bool(text.starts_with(part.as_str())),
        (".endsWith", [Str(part)]) => Bool(text.ends_with(part.as_str())),
        (".lowerAscii", []) => Str(text.to_ascii_lowercase().into()),
        (".upperAscii", []) => Str(text.to_ascii_uppercase().into()),
        (".trim", []) => Val::text(text.trim()),
        ("jsonpatch.escapeKey", []) => Str(text.replace('~', "~0").replace('/', "~1").into()),
        ("strings.quote", []) => Str(Value::from(text).to_string().into()),
        (".charAt", [Int(at)]) => Str(text[offset(*at)?..].chars().take(1).collect::<String>().into()),
        (".substring", [Int(from)]) => Val::text(&text[offset(*from)?..]),
        (".substring", [Int(from), Int(to)]) if from > to => {
            return error(format!("invalid substring range. start: {from}, end: {to}"));
        }
        (".substring", [Int(from), Int(to)]) => Val::text(&text[offset(*from)?..offset(*to)?]),
        (".indexOf" | ".lastIndexOf", [Str(part), Int(from)]) if part.is_empty() => Int(*from),
        (".indexOf" | ".lastIndexOf", [Str(_), Int(from)]) if *from >= text.chars().count() as i64 => Int(-1),
        (".indexOf", [Str(part)] | [Str(part), Int(_)]) => {
            let from = offset(last_number.unwrap_or(0))?;
            index(text[from..].find(part.as_str()).map(|found| from + found))
        }
        (".lastIndexOf", [Str(part)] | [Str(part), Int(_)]) => {
            let end = last_number.map_or(Ok(text.len()), offset)? + part.len();
            index(text[..text.floor_char_boundary(end)].rfind(part.as_str()))
        }
        (".replace", [Str(old), Str(new)] | [Str(old), Str(new), Int(_)]) => {
            machine.work(text.matches(old.as_str()).take(limit).count() * new.len() / 4)?;
            Str(text.replacen(old.as_str(), new, limit).into())
        }
        (".split", [Str(separator)] | [Str(separator), Int(_)]) if separator.is_empty() => {
            let starts: Vec<usize> = text.char_indices().map(|(offset, _)| offset).take(limit).collect();
            let ends = starts.iter().skip(1).copied().chain([text.len()]);
            texts(machine, &mut starts.iter().zip(ends).map(|(start, end)| &text[*start..end]))?
        }
        (".split", [Str(separator)] | [Str(separator), Int(_)]) => {
            texts(machine, &mut text.splitn(limit, separator.as_str()))?
        }
        (".matches" | "matches", [Str(source)]) => Bool(regex(machine, source, text)?.is_match(text)),
        (".find", [Str(source)]) => Val::text(regex(machine, source, text)?.find(text).map_or("", |it| it.as_str())),
        (".findAll", [Str(source)] | [Str(source), Int(_)]) => {
            let regex = regex(machine, source, text)?.clone();
            texts(machine, &mut regex.find_iter(text).take(limit).map(|found| found.as_str()))?
        }
        (".format", [List(values)]) => format(machine, text, &values.items)?,
        _ => return Err(unmatched(name)),
    })
}

fn texts(machine: &mut Machine, parts: &mut dyn Iterator<Item = &str>) -> Evaluated {
    parts.map(|part| machine.work(ELEMENT).map(|()| Val::text(part))).collect::<Evaluated<_>>().map(Val::list)
}

pub(super) fn is_invalid_pattern(source: &str) -> bool {
    matches!(pattern::compile(source), Err(Unusable::Invalid(_)))
}

/// Compiles a pattern once, and counts the work of searching this text with it.
fn regex<'m>(machine: &'m mut Machine, source: &Name, text: &str) -> Evaluated<&'m Regex> {
    // Each `{N}` makes copies of a part of the automaton.
    let counts = || source.split(['{', ',', '}']).filter_map(|count| count.parse::<u16>().ok()).map(usize::from);
    machine.work((source.len() + counts().sum::<usize>()).saturating_mul(text.len()) / 4)?;
    if !machine.patterns.contains_key(source) {
        machine.work(1000 + 10 * counts().fold(1, |all, count| (all * count.max(1)).min(100_000)))?;
        let compiled = pattern::compile(source).map_err(|why| match why {
            Unusable::Invalid(why) => Fault::Error(format!("error parsing regexp: {why}")),
            Unusable::Unsupported => {
                Fault::Unknown("the simulator lacks Unicode classes and \\Q in patterns".to_owned())
            }
        })?;
        machine.patterns.insert(source.clone(), compiled);
    }
    Ok(machine.patterns.get(source).expect("the pattern is compiled"))
}

/// `'%s has %d'.format([..])`.
fn format(machine: &mut Machine, mut template: &str, values: &[Val]) -> Evaluated {
    let (mut result, mut used) = (String::new(), 0);
    while let Some((before, clause)) = template.split_once('%') {
        result.push_str(before);
        let rest = clause.trim_start_matches(|it: char| it == '.' || it.is_ascii_digit());
        let decimals = clause[..clause.len() - rest.len()].trim_start_matches('.').parse::<u8>().unwrap_or(6).into();
        let Some(verb) = rest.chars().next() else { return error("unexpected end of string") };
        template = &rest[verb.len_utf8()..];
        if verb == '%' {
            result.push('%');
            continue;
        }
        let Some(value) = values.get(used) else { return error(format!("index {used} out of range")) };
        used += 1;
        result.push_str(&match (verb, value.known()?, value.whole()) {
            ('s', ..) => shown(machine, value, false)?,
            ('f', Double(number), _) => machine.work(100).map(|()| format!("{number:.decimals$}"))?,
            ('d', _, Some(whole)) => whole.to_string(),
            ('x', Str(text), _) => {
                machine.work(text.len())?;
                text.bytes().map(|byte| format!("{byte:02x}")).collect()
            }
            ('x', _, Some(whole @ 0..)) => format!("{whole:x}"),
            ('X', _, Some(whole @ 0..)) => format!("{whole:X}"),
            ('o', _, Some(whole @ 0..)) => format!("{whole:o}"),
            ('b', _, Some(whole @ 0..)) => format!("{whole:b}"),
            _ => {
                return Err(Fault::Unknown(format!(
                    "the simulator lacks the format %{verb} of a {}",
                    value.type_name()
                )));
            }
        });
    }
    Ok(Str((result + template).into()))
}

fn shown(machine: &mut Machine, value: &Val, is_inside: bool) -> Evaluated<String> {
    let mut parts = Vec::new();
    let text = match value.known()? {
        Val::Null => "null".to_owned(),
        Val::Type(name) => (*name).to_owned(),
        Str(text) if is_inside => Value::from(text.as_str()).to_string(),
        List(list) => {
            for item in &list.items {
                parts.push(shown(machine, item, true)?);
            }
            format!("[{}]", parts.join(", "))
        }
        Map(map) => {
            for (key, value) in &map.entries {
                parts.push(format!("{}:{}", shown(machine, key, true)?, shown(machine, value, true)?));
            }
            format!("{{{}}}", parts.join(", "))
        }
        _ => to_text(value).ok_or_else(Fault::no_overload)?,
    };
    machine.work(ELEMENT + text.len() / 4).map(|()| text)
}
