//! Reads and changes documents by paths such as `spec.ports[].name`, where `[]` means each element.
//! Unlike an index expression, these functions accept any document.

use serde_json::{Map, Value};

/// Calls `visit` for each value at the path that is not null. `at` is the path of `value` for
/// messages; `visit` gets it with the numbers of the elements.
pub(super) fn each(value: &Value, at: &str, path: &str, visit: &mut dyn FnMut(&str, &Value)) {
    if path.is_empty() {
        return if value.is_null() {
        } else {
            visit(at, value)
        };
    }
    let (step, rest) = path.split_once('.').unwrap_or((path, ""));
    let name = step.trim_end_matches("[]");
    let Some(child) = value.get(name) else { return };
    let at = join(at, name);
    if name == step {
        return each(child, &at, rest, visit);
    }
    for (number, item) in child.as_array().into_iter().flatten().enumerate() {
        each(item, &format!("{at}[{number}]"), rest, visit);
    }
}

/// Calls `change` for each object at the path.
pub(super) fn each_mut(value: &mut Value, path: &str, change: &mut dyn FnMut(&mut Value)) {
    if path.is_empty() {
        return if value.is_object() {
            change(value)
        };
    }
    let (step, rest) = path.split_once('.').unwrap_or((path, ""));
    match value.get_mut(step.strip_suffix("[]").unwrap_or(step)) {
        Some(Value::Array(items)) => items.iter_mut().for_each(|item| each_mut(item, rest, change)),
        Some(child) => each_mut(child, rest, change),
        None => {}
    }
}

pub(super) fn join(at: &str, name: &str) -> String {
    if at.is_empty() { name.to_owned() } else { format!("{at}.{name}") }
}

/// The field of an object as an object, which is created if the field is something else.
pub(super) fn part<'a>(object: &'a mut Value, name: &str) -> &'a mut Value {
    if !object.is_object() {
        *object = Value::Object(Map::new());
    }
    if !object.get(name).is_some_and(Value::is_object) {
        object[name] = Value::Object(Map::new());
    }
    object.get_mut(name).expect("the field has just been set")
}

/// Removes a field. Returns null if there is none.
pub(super) fn take(object: &mut Value, name: &str) -> Value {
    object.as_object_mut().and_then(|fields| fields.remove(name)).unwrap_or_default()
}

/// Sets a field of an object. Null removes it.
pub(super) fn put(object: &mut Value, name: &str, value: Value) {
    match object {
        Value::Object(fields) if value.is_null() => drop(fields.remove(name)),
        Value::Object(fields) => drop(fields.insert(name.to_owned(), value)),
        _ => {}
    }
}

/// Sets a field of an object if it is absent or null.
pub(super) fn fill(object: &mut Value, name: &str, value: Value) {
    if object.get(name).is_none_or(Value::is_null) {
        put(object, name, value);
    }
}
