//! `sim schema`: prints the JSON Schema of scenario files, or explains a field.

use std::fmt::Write;

use clap::Args;
use clustersim_scenario::InputError;
use clustersim_scenario::units::Unit;
use serde_json::Value;

use super::{Outcome, print_errors, print_out};

/// Print the JSON Schema of scenario files, or explain a field.
///
/// With the schema, an editor completes and checks a scenario while you write. With a field, the
/// command explains this field and the fields in it: `sim schema faults.partition`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  sim schema faults
  sim schema expectations.within
  sim schema cluster.nodes
  sim schema > scenario.schema.json   then put \"$schema\": \"./scenario.schema.json\" into the scenario")]
pub(crate) struct Schema {
    /// A field, as in error messages and --set. Indexes can be left out: faults,
    /// faults.partition.from, cluster.nodes[0].taints.
    field: Option<String>,
}

impl Schema {
    pub fn run(self) -> Outcome {
        let Some(field) = self.field else {
            print_out(&clustersim_scenario::schema());
            return Outcome::Held;
        };
        let root: Value = serde_json::from_str(&clustersim_scenario::schema()).expect("the schema is JSON");
        match meaning(&root, &field) {
            Ok(text) => {
                print_out(&text);
                Outcome::Held
            }
            Err(error) => print_errors(&[error]),
        }
    }
}

/// How many variants the type of a field names.
const NAMES_SHOWN: usize = 4;

/// A field of a scenario, or one of the values that a field can have.
#[derive(Clone, PartialEq, Debug)]
pub struct Field {
    pub name: String,
    /// Its type in words. `None` for a value.
    pub kind: Option<String>,
    /// The name of its type in the schema, or of the type of its items.
    pub type_name: Option<String>,
    pub is_required: bool,
    pub meaning: String,
}

/// The fields within the one at this path. `root` is the schema of scenarios.
pub fn fields_at(root: &Value, path: &[&str]) -> Option<Vec<Field>> {
    let mut schema = root;
    for name in path {
        schema = property(inside(root, schema), name)?;
    }
    Some(fields(root, inside(root, schema)))
}

/// Explains a field, and the fields in it.
fn meaning(root: &Value, field: &str) -> Result<String, InputError> {
    let mut schema = root;
    let mut description = text_of(root);
    let mut walked = String::new();
    let names = field.split('.').map(|part| part.split('[').next().unwrap_or_default()).filter(|name| !name.is_empty());
    for name in names {
        let inner = inside(root, schema);
        let Some(found) = property(inner, name) else {
            let mut known = fields(root, inner).into_iter().map(|field| field.name).collect::<Vec<_>>();
            known.retain(|name| !name.starts_with('$'));
            let message =
                format!("{} has no field \"{name}\"", if walked.is_empty() { "a scenario" } else { walked.as_str() });
            let mut error = InputError::new("sim schema", None, field, message);
            error = error.suggesting(name, known.iter().map(String::as_str));
            if error.suggestion.is_none() {
                // The field may belong to another object.
                error.suggestion = clustersim_scenario::path_of(root, name).map(Into::into);
            }
            if error.suggestion.is_none() && !known.is_empty() {
                error = error.expecting(format!("one of {}", known.join(", ")));
            }
            return Err(error);
        };
        walked = if walked.is_empty() { name.to_owned() } else { format!("{walked}.{name}") };
        description = text_of(found).or(text_of(resolved(root, found)));
        schema = found;
    }
    let mut text = format!("{} ({})\n", if walked.is_empty() { "scenario" } else { &walked }, type_of(root, schema));
    for line in wrapped(&without_longest_run(description.unwrap_or_default()), 96) {
        writeln!(text, "  {line}").expect("text takes text");
    }
    for Field { name, kind, is_required, meaning, .. } in fields(root, inside(root, schema)) {
        let kind = kind.as_deref().unwrap_or("value");
        let must = if is_required { ", required" } else { "" };
        write!(text, "\n  {name} ({kind}{must})\n").expect("text takes text");
        for line in wrapped(&meaning, 92) {
            writeln!(text, "      {line}").expect("text takes text");
        }
    }
    Ok(text)
}

fn text_of(schema: &Value) -> Option<&str> {
    schema.get("description").and_then(Value::as_str)
}

/// Shortens a range that ends at 100 years, the longest run, to its lower bound.
fn without_longest_run(meaning: &str) -> String {
    let Some((before, after)) = meaning.split_once(" to 36525d") else { return meaning.to_owned() };
    match before.rsplit_once(" Range: ") {
        Some((text, "0s")) if after == "." => text.to_owned(),
        Some((text, least)) => format!("{text} At least {least}{after}"),
        None => meaning.to_owned(),
    }
}

/// Resolves references, and ignores that a value may be null.
fn resolved<'a>(root: &'a Value, mut schema: &'a Value) -> &'a Value {
    loop {
        if let Some(name) =
            schema.get("$ref").and_then(Value::as_str).and_then(|reference| reference.rsplit('/').next())
        {
            schema = &root["$defs"][name];
        } else if let Some([some] | [some, _]) = schema.get("anyOf").and_then(Value::as_array).map(Vec::as_slice) {
            schema = some;
        } else {
            return schema;
        }
    }
}

/// The schema of an object, of the items of a list, or of the values of a map.
fn inside<'a>(root: &'a Value, schema: &'a Value) -> &'a Value {
    let schema = resolved(root, schema);
    let values = schema.get("additionalProperties").filter(|values| values.is_object());
    schema.get("items").or(values).map_or(schema, |inner| inside(root, inner))
}

/// A field of an object, or a variant of an enumeration.
fn property<'a>(schema: &'a Value, name: &str) -> Option<&'a Value> {
    let own = schema.get("properties").and_then(|properties| properties.get(name));
    own.or_else(|| choices(schema).find_map(|variant| variant.get("properties")?.get(name)))
}

/// The schemas of the variants of an enumeration. One that also has a short form is an `anyOf`.
fn choices(schema: &Value) -> impl Iterator<Item = &Value> {
    schema.get("oneOf").or(schema.get("anyOf")).and_then(Value::as_array).into_iter().flatten()
}

/// The fields or variants of a schema.
fn fields(root: &Value, schema: &Value) -> Vec<Field> {
    let required = |name: &str| {
        schema
            .get("required")
            .and_then(Value::as_array)
            .is_some_and(|names| names.iter().any(|required| required.as_str() == Some(name)))
    };
    let mut found = Vec::new();
    let mut add = |name: &str, own: Option<&Value>, is_required, meaning: &str| {
        let kind = own.map(|schema| type_of(root, schema));
        let type_name = own.and_then(|schema| name_of(root, inside(root, schema)));
        found.push(Field {
            name: name.to_owned(),
            kind,
            type_name,
            is_required,
            meaning: without_longest_run(meaning),
        });
    };
    for (name, property) in schema.get("properties").and_then(Value::as_object).into_iter().flatten() {
        let meaning = text_of(property).or(text_of(resolved(root, property))).unwrap_or_default();
        add(name, Some(property), required(name), meaning);
    }
    for variant in choices(schema) {
        let meaning = text_of(variant).unwrap_or_default();
        if let Some(name) = variant.get("const").and_then(Value::as_str) {
            add(name, None, false, meaning);
        }
        for (name, property) in variant.get("properties").and_then(Value::as_object).into_iter().flatten() {
            add(name, Some(property), false, meaning);
        }
    }
    found
}

/// The name of a schema that is one of the definitions in `root`.
fn name_of(root: &Value, schema: &Value) -> Option<String> {
    let mut definitions = root["$defs"].as_object()?.iter();
    definitions.find(|(_, definition)| std::ptr::eq(*definition, schema)).map(|(name, _)| name.clone())
}

/// The names of the variants of an enumeration.
fn variants(schema: &Value) -> Vec<&str> {
    let mut names = Vec::new();
    for variant in choices(schema) {
        names.extend(variant.get("const").and_then(Value::as_str));
        names.extend(
            variant.get("properties").and_then(Value::as_object).into_iter().flatten().map(|(name, _)| &**name),
        );
    }
    names
}

/// The type of a field in plain words: `duration`, `list of text`, `object`.
fn type_of(root: &Value, schema: &Value) -> String {
    let schema = resolved(root, schema);
    if let Some(unit) = Unit::from_schema(schema) {
        // No one example suits both CPU and memory, and most probabilities are shares of something.
        if unit == Unit::Quantity {
            return "Kubernetes quantity".to_owned();
        } else if unit == Unit::Probability {
            return "share, as in \"30%\" or \"0.001%\"".to_owned();
        }
        let (format, examples) = (unit.format(), schema.get("examples"));
        let example = examples.and_then(|examples| examples.get(0)).and_then(Value::as_str);
        return example.map_or(format.to_owned(), |example| format!("{format}, as in \"{example}\""));
    }
    let names = variants(schema);
    if !names.is_empty() {
        let more = if names.len() > NAMES_SHOWN { ", ..." } else { "" };
        return format!("one of {}{more}", names[..names.len().min(NAMES_SHOWN)].join(", "));
    }
    let names: Vec<&str> = match schema.get("type") {
        Some(Value::Array(names)) => names.iter().filter_map(Value::as_str).filter(|name| *name != "null").collect(),
        Some(name) => name.as_str().into_iter().collect(),
        None => Vec::new(),
    };
    match (names.as_slice(), schema.get("items"), schema.get("additionalProperties")) {
        (["array"], Some(items), _) => format!("list of {}", type_of(root, items)),
        (["object"], _, Some(values)) if values.is_object() => format!("object by name, of {}", type_of(root, values)),
        (["string"], ..) if schema.get("enum").is_none() => "text".to_owned(),
        (["boolean"], ..) => "true or false".to_owned(),
        (["integer"], ..) => "whole number".to_owned(),
        ([one], ..) if *one != "string" => (*one).to_owned(),
        (["string", "object"], ..) => "text or object".to_owned(),
        _ => match schema.get("enum").and_then(Value::as_array) {
            Some(names) => format!("one of {}", names.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(", ")),
            None => "anything".to_owned(),
        },
    }
}

/// Breaks a text into lines of at most `width` characters.
fn wrapped(text: &str, width: usize) -> Vec<String> {
    let mut lines = Vec::new();
    let mut line = String::new();
    for word in text.split_whitespace() {
        if !line.is_empty() && line.chars().count() + 1 + word.chars().count() > width {
            lines.push(std::mem::take(&mut line));
        }
        if !line.is_empty() {
            line.push(' ');
        }
        line.push_str(word);
    }
    if !line.is_empty() {
        lines.push(line);
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    fn describe_field(field: &str) -> Result<String, String> {
        let root: Value = serde_json::from_str(&clustersim_scenario::schema()).unwrap();
        meaning(&root, field).map_err(|error| error.to_string())
    }

    #[test]
    fn a_field_is_explained_with_the_fields_in_it() {
        let partition = describe_field("faults[0].partition").unwrap();
        assert!(
            partition.starts_with("faults.partition (object)\n  Nothing passes between two sets of machines.\n"),
            "{partition}"
        );
        assert!(partition.contains("\n  from (object, required)\n      One side.\n"), "{partition}");
        assert!(describe_field("faults.at").unwrap().starts_with("faults.at (duration, as in \"5m30s\")\n"));
        assert!(describe_field("expectations.pods.state").unwrap().contains("\n  ready (value)\n"));
        assert!(describe_field("behaviours.readyAfter").unwrap().contains("\n  logNormal ("));
        assert!(describe_field("").unwrap().contains("\n  cluster (object)\n"));
    }

    #[test]
    fn a_type_names_its_values_and_suits_its_field() {
        for (field, kind) in [
            ("cluster.nodes.taints.effect", "one of NoSchedule, PreferNoSchedule, NoExecute"),
            ("cluster.nodes.capacity.memory", "Kubernetes quantity"),
            ("cloud.spotShare", "share, as in \"30%\" or \"0.001%\""),
            ("name", "text"),
        ] {
            let text = describe_field(field).unwrap();
            assert!(text.starts_with(&format!("{field} ({kind})\n")), "{text}");
        }
    }

    #[test]
    fn a_range_up_to_the_longest_run_shows_only_its_lower_bound() {
        for (meaning, shown) in [
            ("Default 5m. Range: 0s to 36525d.", "Default 5m."),
            ("Default 5m. Range: 1ms to 36525d.", "Default 5m. At least 1ms."),
            ("Default 5m. Range: 1ms to 36525d, or 0: off.", "Default 5m. At least 1ms, or 0: off."),
            ("Default 5m. Range: 0s to 100d.", "Default 5m. Range: 0s to 100d."),
        ] {
            assert_eq!(without_longest_run(meaning), shown);
        }
    }

    #[test]
    fn every_field_of_every_object_can_be_asked_for() {
        let root: Value = serde_json::from_str(&clustersim_scenario::schema()).unwrap();
        let mut paths = vec![String::new()];
        let mut seen = 0;
        while let Some(path) = paths.pop() {
            let names = Vec::from_iter(path.split('.').filter(|name| !name.is_empty()));
            for Field { name, kind, meaning, .. } in fields_at(&root, &names).unwrap() {
                assert!(!meaning.is_empty(), "{path}.{name} says nothing");
                if kind.is_some() {
                    paths.push(if path.is_empty() { name } else { format!("{path}.{name}") });
                }
            }
            meaning(&root, &path).unwrap();
            seen += 1;
        }
        assert!(seen > 150, "{seen} fields");
    }

    #[test]
    fn an_unknown_field_gets_a_suggestion() {
        let error = describe_field("faults.partitoin").unwrap_err();
        assert!(
            error.contains("faults has no field \"partitoin\"") && error.contains("did you mean \"partition\"?"),
            "{error}"
        );
        assert!(describe_field("falts").unwrap_err().contains("did you mean \"faults\"?"));
        let elsewhere = describe_field("nodeMonitorGracePeriod").unwrap_err();
        let path = "did you mean \"cluster.timings.controllerManager.nodeMonitorGracePeriod\"?";
        assert!(elsewhere.contains(path), "{elsewhere}");
    }
}
