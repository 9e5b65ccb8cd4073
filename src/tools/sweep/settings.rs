//! The varied settings of a sweep for people: short names, and their values as numbers.

use clustersim_base::text::shorten;
use clustersim_base::{SortedMap, SortedSet};
use clustersim_manifest::amounts::{parse_duration, parse_quantity};
use clustersim_manifest::parse_events;
use serde_json::Value;

use super::Sweep;
use super::plan::Vary;
use crate::options::picture::{COLOURS, Curves};

/// The length of a value in a label.
const LETTERS: usize = 28;

/// `replicas` for `workload[0].spec.replicas`, or the whole path if another one ends alike.
fn name(sweep: &Sweep, setting: usize) -> String {
    let end = |vary: &Vary| vary.path.rsplit('.').next().unwrap_or_default().to_owned();
    let own = &sweep.vary[setting];
    let is_ambiguous = sweep.vary.iter().filter(|other| end(other) == end(own)).count() > 1;
    if is_ambiguous { own.path.clone() } else { end(own) }
}

pub fn names(sweep: &Sweep) -> Vec<String> {
    (0..sweep.vary.len()).map(|setting| name(sweep, setting)).collect()
}

/// The label of each variation: its short values.
pub fn labels(sweep: &Sweep) -> Vec<String> {
    let short = Vec::from_iter(sweep.vary.iter().map(|vary| short_values(&vary.values)));
    let mut all = Vec::new();
    for variation in &sweep.variations {
        let mut parts = Vec::new();
        for ((value, vary), short) in variation.values.iter().zip(&sweep.vary).zip(&short) {
            parts.extend(vary.values.iter().position(|it| it == value).map(|position| short[position].as_str()));
        }
        all.push(parts.join(", "));
    }
    all
}

/// Distinct names for the values of one setting. Long maps and lists are named by the fields in
/// which they differ.
fn short_values(values: &[String]) -> Vec<String> {
    let fields = Vec::from_iter(values.iter().map(|value| {
        let mut found = SortedMap::new();
        add_fields(&parse_events(value).unwrap_or_default(), String::new(), &mut found);
        found
    }));
    let mut short = Vec::new();
    for (value, own) in values.iter().zip(&fields) {
        let differing = own.iter().filter(|(path, field)| fields.iter().any(|other| other.get(*path) != Some(field)));
        let parts = Vec::from_iter(differing.map(|(_, field)| field.as_str()));
        let is_plain = value.chars().count() <= LETTERS || !value.starts_with(['{', '[']) || parts.is_empty();
        short.push(shorten(&if is_plain { value.clone() } else { parts.join(" ") }, LETTERS));
    }
    if SortedSet::from_iter(&short).len() < short.len() {
        return short.iter().zip(1..).map(|(label, number)| format!("#{number} {label}")).collect();
    }
    short
}

/// Adds `name=value` for each scalar, by its path.
fn add_fields(value: &Value, path: String, all: &mut SortedMap<String, String>) {
    match value {
        Value::Object(fields) => {
            for (name, field) in fields {
                add_fields(field, format!("{path}\n{name}"), all);
            }
        }
        Value::Array(items) => {
            for (position, item) in items.iter().enumerate() {
                add_fields(item, format!("{path}[{position}]"), all);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
            let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            let field = format!("{}={text}", path.rsplit('\n').next().unwrap_or_default());
            all.insert(path, field);
        }
    }
}

/// The values as numbers, if all are of one kind, such as durations or quantities.
fn numbers(values: &[String]) -> Option<Vec<f64>> {
    let kinds: [fn(&str) -> Option<f64>; 5] = [
        |text| text.parse().ok().filter(|number: &f64| number.is_finite()),
        |text| text.strip_suffix('%')?.parse().ok().filter(|number: &f64| number.is_finite()),
        |text| text.strip_suffix("/s")?.parse().ok().filter(|number: &f64| number.is_finite()),
        |text| Some(parse_duration(text)?.as_secs_f64()),
        |text| Some(parse_quantity(text)?.milli_value() as f64),
    ];
    let all: Vec<f64> = kinds.iter().find_map(|parse| values.iter().map(|value| parse(value)).collect())?;
    all.iter().any(|number| *number != all[0]).then_some(all)
}

/// One curve for a setting that is a number, or one for each value of a second setting.
pub fn curves(sweep: &Sweep) -> Option<Curves> {
    if sweep.vary.len() > 2 {
        return None;
    }
    let (across, numbers) = sweep.vary.iter().enumerate().find_map(|(at, vary)| Some((at, numbers(&vary.values)?)))?;
    let mut ticks = Vec::from_iter(numbers.into_iter().zip(sweep.vary[across].values.iter().cloned()));
    ticks.sort_by(|one, other| one.0.total_cmp(&other.0));
    let mut curves = vec![(String::new(), Vec::new())];
    let other = (0..sweep.vary.len()).find(|setting| *setting != across);
    if let Some(other) = other {
        let named = |value: String| (format!("{}={value}", name(sweep, other)), Vec::new());
        curves = short_values(&sweep.vary[other].values).into_iter().map(named).collect();
    }
    for (_, value) in &ticks {
        // The variations with one value of a setting are in the order of the other one's values.
        let options = (0..sweep.variations.len()).filter(|option| sweep.variations[*option].values[across] == *value);
        for ((_, points), option) in curves.iter_mut().zip(options) {
            points.push(option);
        }
    }
    (curves.len() <= COLOURS.len()).then(|| Curves { setting: name(sweep, across), ticks, curves })
}

/// Whether two variations run equally long.
pub fn have_same_duration(sweep: &Sweep, one: usize, other: usize) -> bool {
    let varied = sweep.vary.iter().position(|vary| vary.path == "duration");
    varied.is_none_or(|at| sweep.variations[one].values[at] == sweep.variations[other].values[at])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn owned(values: &[&str]) -> Vec<String> {
        values.iter().map(|value| (*value).to_owned()).collect()
    }

    #[test]
    fn long_maps_are_named_by_what_differs() {
        let pools = [3, 6].map(|count| format!(r#"{{"name":"worker","zones":["a","b"],"count":{count}}}"#));
        assert_eq!(short_values(&pools), ["count=3", "count=6"]);
        let images = ["1", "2"].map(|tag| format!("registry.example.com/shop/frontend:{tag}"));
        assert!(short_values(&images)[1].starts_with("#2 "));
    }

    #[test]
    fn numbers_have_one_kind() {
        assert_eq!(numbers(&owned(&["30s", "5m"])), Some(vec![30.0, 300.0]));
        assert_eq!(numbers(&owned(&["500m", "2"])), Some(vec![500.0, 2000.0]));
        for values in [&["best-fit", "default"][..], &["1", "1.0"], &["inf", "1"], &["25%", "1"]] {
            assert_eq!(numbers(&owned(values)), None, "{values:?}");
        }
    }
}
