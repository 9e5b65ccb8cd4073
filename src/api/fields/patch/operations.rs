//! JSON patches. A real server departs from RFC 6902, and so does this module: a missing field or
//! `value` counts as `null`, `replace` can add a field, and a negative index counts from the end.

use serde_json::Value;

use super::Error;

/// `maxJSONPatchOperations` (apiserver `endpoints/handlers/patch.go`).
const MAX_OPERATIONS: usize = 10_000;

/// `JSONPatchMaxCopyBytes` (apiserver `server/config.go`).
const MAX_COPIED_BYTES: usize = 3 << 20;

/// Each `copy` can double the depth of the target, which could overflow the stack.
const MAX_DEPTH: usize = 100;

/// Limits the work of measuring values that `move` puts at a deeper place.
const MAX_LOWERED_BYTES: usize = 10 * MAX_COPIED_BYTES;

/// The operations of a JSON patch, if it has the right form and size.
pub fn operations(patch: &Value) -> Result<&[Value], Error> {
    let malformed = |value: &Value, wanted: &str| {
        let found = match value {
            Value::Object(_) => "object",
            Value::Array(_) => "array",
            Value::String(_) => "string",
            Value::Bool(_) => "bool",
            Value::Number(_) | Value::Null => "number",
        };
        Error::Malformed(format!("error decoding patch: json: cannot unmarshal {found} into Go value of type {wanted}"))
    };
    let operations = match patch {
        Value::Null => &[][..],
        Value::Array(all) => all,
        other => return Err(malformed(other, "[]handlers.jsonPatchOp")),
    };
    if let Some(other) = operations.iter().find(|operation| !operation.is_object() && !operation.is_null()) {
        return Err(malformed(other, "handlers.jsonPatchOp"));
    }
    if operations.len() > MAX_OPERATIONS {
        let count = operations.len();
        let why = format!("The allowed maximum operations in a JSON patch is {MAX_OPERATIONS}, got {count}");
        return Err(Error::TooLarge(why));
    }
    Ok(operations)
}

/// Applies the operations of a JSON patch in order. If one fails, `target` stays unchanged.
pub fn json(target: &mut Value, patch: &Value) -> Result<(), Error> {
    let operations = operations(patch)?;
    let mut editor = Editor { document: target.clone(), copied: 0, lowered: 0 };
    for (number, operation) in operations.iter().enumerate() {
        editor.operate(operation).map_err(|why| Error::Failed(format!("operation {number}: {why}")))?;
    }
    *target = editor.document;
    Ok(())
}

struct Editor {
    document: Value,
    copied: usize,
    lowered: usize,
}

impl Editor {
    fn operate(&mut self, operation: &Value) -> Result<(), String> {
        let text = |name: &str| operation[name].as_str().ok_or_else(|| format!("\"{name}\" is missing"));
        let (path, value) = (text("path")?, &operation["value"]);
        match text("op")? {
            "add" => {
                size_at(path, value)?;
                self.add(path, value.clone())
            }
            "remove" => self.remove(path).map(drop),
            "replace" => {
                size_at(path, value)?;
                if path.is_empty() && value.is_object() {
                    self.document = value.clone();
                    return Ok(());
                }
                if self.parent(path)?.0.is_array() {
                    *self.find(path)?.ok_or_else(|| absent(path))? = value.clone();
                    return Ok(());
                }
                self.add(path, value.clone())
            }
            "move" => {
                let from = text("from")?;
                let moved = self.remove(from)?;
                if depth_of(path) > depth_of(from) {
                    self.lowered += size_at(path, &moved)?;
                }
                if self.lowered > MAX_LOWERED_BYTES {
                    return Err(format!("the patch moves more than {MAX_LOWERED_BYTES} bytes"));
                }
                self.add(path, moved)
            }
            "copy" => {
                let copy = self.find(text("from")?)?.map_or(Value::Null, |found| found.clone());
                self.copied += size_at(path, &copy)?;
                if self.copied > MAX_COPIED_BYTES {
                    return Err(format!("the patch copies more than {MAX_COPIED_BYTES} bytes"));
                }
                self.add(path, copy)
            }
            "test" => {
                let found = if path.is_empty() { Some(&mut self.document) } else { self.find(path)? };
                let holds = found.map_or(value.is_null(), |found| found == value);
                if holds { Ok(()) } else { Err(format!("the test of {path} failed")) }
            }
            other => Err(format!("\"{other}\" is not an operation")),
        }
    }

    /// The object or array that contains the value at `path`, and the last segment of the path.
    fn parent(&mut self, path: &str) -> Result<(&mut Value, String), String> {
        let mut segments = path.split('/').skip(1).map(|segment| segment.replace("~1", "/").replace("~0", "~"));
        let mut last = segments.next().ok_or_else(|| format!("\"{path}\" is not a JSON pointer"))?;
        let mut parent = &mut self.document;
        for segment in segments {
            parent = child(parent, &last)?.ok_or_else(|| absent(path))?;
            last = segment;
        }
        Ok((parent, last))
    }

    /// `None` if only the last segment is missing, and its parent is an object.
    fn find(&mut self, path: &str) -> Result<Option<&mut Value>, String> {
        let (parent, last) = self.parent(path)?;
        child(parent, &last)
    }

    fn add(&mut self, path: &str, value: Value) -> Result<(), String> {
        match self.parent(path)? {
            (Value::Object(fields), name) => drop(fields.insert(name, value)),
            (Value::Array(items), at) if at == "-" => items.push(value),
            (Value::Array(items), at) => items.insert(index(&at, items.len() + 1)?, value),
            _ => return Err(absent(path)),
        }
        Ok(())
    }

    fn remove(&mut self, path: &str) -> Result<Value, String> {
        match self.parent(path)? {
            (Value::Object(fields), name) => fields.remove(&name).ok_or_else(|| absent(path)),
            (Value::Array(items), at) => Ok(items.remove(index(&at, items.len())?)),
            _ => Err(absent(path)),
        }
    }
}

fn absent(path: &str) -> String {
    format!("{path} does not exist")
}

fn child<'a>(parent: &'a mut Value, segment: &str) -> Result<Option<&'a mut Value>, String> {
    match parent {
        Value::Object(fields) => Ok(fields.get_mut(segment)),
        Value::Array(items) => index(segment, items.len()).map(|at| items.get_mut(at)),
        _ => Err(format!("the parent of \"{segment}\" is neither an object nor an array")),
    }
}

fn index(text: &str, bound: usize) -> Result<usize, String> {
    let at = text.parse::<isize>().ok().and_then(|at| usize::try_from(at).ok().or(bound.checked_add_signed(at)));
    at.filter(|at| *at < bound).ok_or_else(|| format!("{text} is not an index below {bound}"))
}

fn depth_of(path: &str) -> usize {
    path.matches('/').count()
}

/// The length of a value as JSON, without escapes. Fails if the value would be too deep at `path`.
fn size_at(path: &str, value: &Value) -> Result<usize, String> {
    size(value, depth_of(path)).ok_or_else(|| format!("the result is more than {MAX_DEPTH} levels deep"))
}

fn size(value: &Value, depth: usize) -> Option<usize> {
    match value {
        _ if depth > MAX_DEPTH => None,
        Value::String(text) => Some(text.len() + 2),
        Value::Array(items) => items.iter().try_fold(1, |sum, item| Some(sum + size(item, depth + 1)? + 1)),
        Value::Object(fields) => {
            fields.iter().try_fold(1, |sum, (name, value)| Some(sum + name.len() + size(value, depth + 1)? + 4))
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => Some(value.to_string().len()),
    }
}
