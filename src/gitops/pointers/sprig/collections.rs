//! Sprig's functions for lists and maps.

use clustersim_base::{Order, SortedMap};
use clustersim_manifest::go_template::Data::{List, Map, Text};
use clustersim_manifest::go_template::{Data, LONGEST};

use super::{Outcome, as_text, is_nil};

type Fields = SortedMap<String, Data>;

pub fn call(name: &str, arguments: &[&Data]) -> Outcome {
    of_lists(name, arguments).or_else(|| of_maps(name, arguments)).map(Ok)
}

fn items(value: &Data) -> Option<&[Data]> {
    if let List(list) = value { Some(list) } else { (*value == Data::NoList).then_some(&[]) }
}

/// `strslice` of Sprig: any other value than a list is its only item.
fn texts(value: &Data) -> Vec<String> {
    let all = items(value).unwrap_or(std::slice::from_ref(value));
    all.iter().filter(|item| !is_nil(item)).map(as_text).collect()
}

fn of_lists(name: &str, arguments: &[&Data]) -> Option<Data> {
    let collected = |all: &mut dyn Iterator<Item = &Data>| List(all.cloned().collect());
    Some(match (name, arguments) {
        ("append", [list, item]) => collected(&mut items(list)?.iter().chain([*item])),
        ("compact", [list]) => collected(&mut items(list)?.iter().filter(|item| item.is_true())),
        ("concat", lists) => List(lists.iter().map(|list| items(list)).collect::<Option<Vec<_>>>()?.concat()),
        ("first", [list]) => items(list)?.first().cloned().unwrap_or(Data::Nil),
        ("has", [_, list]) if is_nil(list) => false.into(),
        ("has", [item, list]) => items(list)?.contains(item).into(),
        ("initial", [list]) => items(list)?.split_last().map_or(Data::NoList, |(_, others)| List(others.to_vec())),
        ("join", [Text(between), list]) => {
            Some(texts(list)).filter(|all| all.len().saturating_mul(between.len()) <= LONGEST)?.join(between).into()
        }
        ("last", [list]) => items(list)?.last().cloned().unwrap_or(Data::Nil),
        ("list", all) => collected(&mut all.iter().map(|item| if is_nil(item) { &Data::Nil } else { *item })),
        ("prepend", [list, item]) => collected(&mut [*item].into_iter().chain(items(list)?)),
        ("rest", [list]) => items(list)?.split_first().map_or(Data::NoList, |(_, others)| List(others.to_vec())),
        ("reverse", [list]) => collected(&mut items(list)?.iter().rev()),
        ("sortAlpha", [list]) => {
            let mut all = texts(list);
            all.order();
            List(all.into_iter().map(Text).collect())
        }
        ("toStrings", [list]) => List(texts(list).into_iter().map(Text).collect()),
        ("uniq", [list]) => {
            let all = items(list)?;
            collected(&mut all.iter().enumerate().filter(|(index, item)| !all[..*index].contains(item)).map(|it| it.1))
        }
        ("without", [list, unwanted @ ..]) => {
            collected(&mut items(list)?.iter().filter(|item| !unwanted.contains(item)))
        }
        _ => return None,
    })
}

fn of_maps(name: &str, arguments: &[&Data]) -> Option<Data> {
    let is_named = |key: &String, names: &[&Data]| names.iter().any(|name| matches!(name, Text(name) if name == key));
    let chosen = |map: &Fields, is_kept: &dyn Fn(&String) -> bool| {
        Map(map.iter().filter(|(key, _)| is_kept(key)).map(|(key, value)| (key.clone(), value.clone())).collect())
    };
    Some(match (name, arguments) {
        ("dict", pairs) => {
            let entry = |pair: &[&Data]| (as_text(pair[0]), pair.get(1).map_or("".into(), |value| Data::clone(value)));
            Map(pairs.chunks(2).map(entry).collect())
        }
        ("dig", [keys @ .., default, map @ Map(_)]) if !keys.is_empty() => dig(map, keys)?.unwrap_or(default).clone(),
        ("get", [Map(map), Text(key)]) => map.get(key).cloned().unwrap_or("".into()),
        ("hasKey", [Map(map), Text(key)]) => map.contains_key(key).into(),
        ("hasKey", [map, Text(_)]) if is_nil(map) => false.into(),
        ("keys", maps) => List(all_maps(maps)?.iter().flat_map(|map| map.keys()).cloned().map(Text).collect()),
        ("merge" | "mergeOverwrite", [Map(first), others @ ..]) => {
            let mut merged = first.clone();
            for other in all_maps(others)? {
                merge(&mut merged, other, name == "mergeOverwrite");
            }
            Map(merged)
        }
        ("omit", [Map(map), names @ ..]) => chosen(map, &|key| !is_named(key, names)),
        ("pick", [Map(map), names @ ..]) => chosen(map, &|key| is_named(key, names)),
        ("pluck", [Text(key), maps @ ..]) => {
            List(all_maps(maps)?.iter().filter_map(|map| map.get(key)).cloned().collect())
        }
        _ => return None,
    })
}

fn all_maps<'d>(values: &[&'d Data]) -> Option<Vec<&'d Fields>> {
    let present = values.iter().filter(|value| !is_nil(value));
    present.map(|value| if let Map(map) = value { Some(map) } else { None }).collect()
}

/// The value at these keys, if there is one. The outer `None` is for a step through another type
/// than a map.
fn dig<'d>(mut value: &'d Data, keys: &[&Data]) -> Option<Option<&'d Data>> {
    for key in keys {
        let (Map(map), Text(key)) = (value, key) else { return None };
        let Some(inner) = map.get(key) else { return Some(None) };
        value = inner;
    }
    Some(Some(value))
}

/// Without `overwrites`, only the missing and the empty values of `target` change.
fn merge(target: &mut Fields, source: &Fields, overwrites: bool) {
    for (key, new) in source.iter() {
        match (target.get_mut(key), new) {
            (Some(Map(old)), Map(new)) => merge(old, new, overwrites),
            (Some(old), _) if old.is_true() && !overwrites => {}
            (Some(_) | None, _) => _ = target.insert(key.clone(), new.clone()),
        }
    }
}
