//! Reads and changes documents by paths such as `spec.ports[].name|protocol`. `[]` means each
//! element, and `|` separates alternatives for one step. Unlike an index expression, these
//! functions accept any document.

use serde_json::{Map, Value};

/// Calls `visit` for each value at the path that is not null. `at` is the path of `value` for
/// messages; `visit` gets it with the numbers of the elements.
pub fn each(value: &Value, at: &str, path: &str, visit: &mut dyn FnMut(&str, &Value)) {
    if path.is_empty() {
        return if value.is_null() {
        } else {
            visit(at, value)
        };
    }
    let (step, rest) = path.split_once('.').unwrap_or((path, ""));
    for step in step.split('|') {
        let name = step.trim_end_matches("[]");
        match value.get(name) {
            Some(child) if name == step => each(child, &join(at, name), rest, visit),
            Some(Value::Array(items)) => {
                for (number, item) in items.iter().enumerate() {
                    each(item, &format!("{}[{number}]", join(at, name)), rest, visit);
                }
            }
            _ => {}
        }
    }
}

/// Calls `change` for each object at the path.
pub fn each_mut(value: &mut Value, path: &str, change: &mut dyn FnMut(&mut Value)) {
    if path.is_empty() {
        return if value.is_object() {
            change(value)
        };
    }
    let (step, rest) = path.split_once('.').unwrap_or((path, ""));
    for step in step.split('|') {
        match value.get_mut(step.trim_end_matches("[]")) {
            Some(Value::Array(items)) => items.iter_mut().for_each(|item| each_mut(item, rest, change)),
            Some(child) => each_mut(child, rest, change),
            None => {}
        }
    }
}

/// Gives the last field of each path a value, which is written as JSON, unless it has one.
pub fn set_defaults(document: &mut Value, defaults: &[(&str, &str)]) {
    for (path, json) in defaults {
        let (objects, fields) = path.rsplit_once('.').unwrap_or(("", path));
        each_mut(document, objects, &mut |object| {
            let default = || serde_json::from_str(json).expect("a default is valid JSON");
            fields.split('|').for_each(|field| fill(object, field, default()));
        });
    }
}

pub fn join(at: &str, name: &str) -> String {
    if at.is_empty() || name.is_empty() { [at, name].concat() } else { format!("{at}.{name}") }
}

/// The field of an object as an object, which is created if the field is something else.
pub fn part<'a>(object: &'a mut Value, name: &str) -> &'a mut Value {
    if !object.is_object() {
        *object = Value::Object(Map::new());
    }
    if !object.get(name).is_some_and(Value::is_object) {
        object[name] = Value::Object(Map::new());
    }
    object.get_mut(name).expect("the field has just been set")
}

/// Removes a field. Returns null if there is none.
pub fn take(object: &mut Value, name: &str) -> Value {
    object.as_object_mut().and_then(|fields| fields.remove(name)).unwrap_or_default()
}

/// Sets a field of an object. Null removes it.
pub fn put(object: &mut Value, name: &str, value: Value) {
    match object {
        Value::Object(fields) if value.is_null() => drop(fields.remove(name)),
        Value::Object(fields) => drop(fields.insert(name.to_owned(), value)),
        _ => {}
    }
}

/// Sets a field of an object if it is absent or null.
pub fn fill(object: &mut Value, name: &str, value: Value) {
    if object.get(name).is_none_or(Value::is_null) {
        put(object, name, value);
    }
}

/// A list begins with the value of the older field for a single value, which decides if they
/// differ. `key` is the field of the value in an element.
pub fn mirror(object: &mut Value, single: &str, list: &str, key: Option<&str>) {
    let first = key.map_or(&object[list][0], |key| &object[list][0][key]).clone();
    match object.get(single).cloned() {
        Some(value) if value != first => {
            let element = key.map_or(value.clone(), |key| Value::from_iter([(key, value)]));
            put(object, list, vec![element].into());
        }
        _ => put(object, single, first),
    }
}
