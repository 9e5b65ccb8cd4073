//! Reads and changes documents by paths such as `spec.ports[].name|protocol`. `[]` means each
//! element, and `|` separates alternatives for one step. Unlike an index expression, these
//! functions accept any document.

use std::fmt::Write;

use serde_json::{Map, Value};

/// Calls `visit` for each value at the path that is not null. `at` is the path of `value` for
/// messages; `visit` gets it with the numbers of the elements.
pub fn each(value: &Value, at: &str, path: &str, visit: &mut dyn FnMut(&str, &Value)) {
    let mut own = String::with_capacity(at.len() + path.len() + 8);
    own.push_str(at);
    each_below(value, &mut own, path, visit);
}

/// `at` is the same again afterwards.
fn each_below(value: &Value, at: &mut String, path: &str, visit: &mut dyn FnMut(&str, &Value)) {
    if path.is_empty() {
        if !value.is_null() {
            visit(at, value);
        }
        return;
    }
    let (mut steps, rest) = cut(path, b'.');
    let length = at.len();
    while !steps.is_empty() {
        let step;
        (step, steps) = cut(steps, b'|');
        let name = step.strip_suffix("[]").unwrap_or(step);
        let Some(child) = value.get(name) else { continue };
        if length > 0 {
            at.push('.');
        }
        at.push_str(name);
        if name.len() == step.len() {
            each_below(child, at, rest, visit);
        } else if let Value::Array(items) = child {
            let of_list = at.len();
            for (number, item) in items.iter().enumerate() {
                _ = write!(at, "[{number}]");
                each_below(item, at, rest, visit);
                at.truncate(of_list);
            }
        }
        at.truncate(length);
    }
}

/// The text before the first separator, and the rest. For so few bytes, `split_once` is slower.
fn cut(text: &str, separator: u8) -> (&str, &str) {
    let bytes = text.as_bytes();
    let mut end = 0;
    while end < bytes.len() {
        if bytes[end] == separator {
            return (&text[..end], &text[end + 1..]);
        }
        end += 1;
    }
    (text, "")
}

/// Calls `change` for each object at the path.
pub fn each_mut(value: &mut Value, path: &str, change: &mut dyn FnMut(&mut Value)) {
    if path.is_empty() {
        return if value.is_object() {
            change(value)
        };
    }
    let (mut steps, rest) = cut(path, b'.');
    while !steps.is_empty() {
        let step;
        (step, steps) = cut(steps, b'|');
        match value.get_mut(step.strip_suffix("[]").unwrap_or(step)) {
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
            for field in fields.split('|') {
                if object.get(field).is_none_or(Value::is_null) {
                    fill(object, field, json.parse().expect("a default is valid JSON"));
                }
            }
        });
    }
}

pub fn join(at: &str, name: &str) -> String {
    if at.is_empty() || name.is_empty() { [at, name].concat() } else { [at, ".", name].concat() }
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
