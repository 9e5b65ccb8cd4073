//! Checks the types of a merged Compose file: unknown keys, values of a wrong type, and texts that
//! are not one of a list. `keys.rs` has the keys.

use clustersim_base::SortedMap;
use clustersim_manifest::{Errors, Node, Path, Value, nearest};

use super::tree::wrong;

/// The form of a value.
#[derive(Clone, Copy, Debug)]
pub enum Shape {
    Text,
    /// A boolean, or a text such as `${DEBUG}`.
    Flag,
    /// True or false, without the text form.
    Boolean,
    /// A number, without the text form.
    Numeral,
    /// A number, or a text such as `1.5`.
    Number,
    /// A whole number, or a text such as `"3"`.
    Whole,
    /// A text, a number or a boolean; with `true`, also null.
    Scalar(bool),
    /// One of these texts.
    Choice(&'static [&'static str]),
    Null,
    List(&'static Shape),
    /// A list without equal items.
    Unique(&'static Shape),
    /// A map with these keys. Keys that begin with `x-` are allowed, too.
    Map(&'static [Key]),
    /// A map with these keys, and no extensions.
    Closed(&'static [Key]),
    /// A map with these keys. Other keys are ignored.
    Open(&'static [Key]),
    /// A map with names that the user chooses.
    Named(&'static Shape),
    /// One of several forms.
    Either(&'static [Shape]),
    /// A form whose value a function must accept, once all files are merged.
    Read(&'static Shape, fn(&Node) -> Result<(), String>),
}

/// A key of a map, its form, and whether it must be there.
#[derive(Clone, Copy, Debug)]
pub struct Key {
    pub name: &'static str,
    pub shape: Shape,
    pub required: bool,
}

/// An optional key.
pub const fn key(name: &'static str, shape: Shape) -> Key {
    Key { name, shape, required: false }
}

/// A key that must be there.
pub const fn required(name: &'static str, shape: Shape) -> Key {
    Key { name, shape, required: true }
}

impl Shape {
    /// The type as Docker Compose names it in errors.
    fn type_name(self) -> &'static str {
        match self {
            Shape::Text | Shape::Choice(_) => "string",
            Shape::Flag => "boolean or string",
            Shape::Boolean => "boolean",
            Shape::Numeral => "number",
            Shape::Number => "number or string",
            Shape::Whole => "integer or string",
            Shape::Scalar(false) => "string, number or boolean",
            Shape::Scalar(true) => "string, number, boolean or null",
            Shape::Null => "null",
            Shape::List(_) | Shape::Unique(_) => "array",
            Shape::Map(_) | Shape::Closed(_) | Shape::Open(_) | Shape::Named(_) => "mapping",
            Shape::Read(form, _) => form.type_name(),
            Shape::Either(forms) => forms[0].type_name(),
        }
    }

    /// Whether the type of the value fits, without a look at what is inside.
    fn fits(self, node: &Node) -> bool {
        match (self, &node.value) {
            (Shape::Null | Shape::Scalar(true), Value::Null) => true,
            (Shape::Either(forms), _) => forms.iter().any(|form| form.fits(node)),
            (Shape::Read(form, _), _) => form.fits(node),
            (Shape::Boolean | Shape::Flag | Shape::Scalar(_), Value::Bool(_))
            | (Shape::Numeral | Shape::Number | Shape::Scalar(_), Value::Number(_))
            | (Shape::List(_) | Shape::Unique(_), Value::List(_))
            | (Shape::Map(_) | Shape::Closed(_) | Shape::Open(_) | Shape::Named(_), Value::Map(_)) => true,
            (Shape::Whole, Value::Number(number)) => number.as_f64().is_some_and(|number| number.fract() == 0.0),
            (
                Shape::Text | Shape::Choice(_) | Shape::Flag | Shape::Number | Shape::Whole | Shape::Scalar(_),
                Value::String(_),
            ) => true,
            _ => false,
        }
    }
}

/// Checks the type of a value and of everything inside. The errors have Docker Compose's words.
pub fn check(node: &Node, shape: Shape, path: &Path, errors: &mut Errors) {
    walk(node, shape, path, false, errors);
}

/// Like [`check`], and also reads the texts that stand for numbers, sizes, ports and the like.
pub fn check_and_read(node: &Node, shape: Shape, path: &Path, errors: &mut Errors) {
    walk(node, shape, path, true, errors);
}

fn walk(node: &Node, shape: Shape, path: &Path, reads: bool, errors: &mut Errors) {
    if !shape.fits(node) {
        let forms = match shape {
            Shape::Either(forms) => forms,
            _ => &[],
        };
        let mut error = wrong(node.place, path, format!("must be a {}", shape.type_name()));
        if forms.len() > 1 {
            let names: Vec<&str> = forms.iter().map(|form| form.type_name()).collect();
            error = error.expecting(names.join(" or "));
        }
        return errors.push(error);
    }
    match (shape, &node.value) {
        (Shape::Either(forms), _) => {
            if let Some(form) = forms.iter().find(|form| form.fits(node)) {
                walk(node, *form, path, reads, errors);
            }
        }
        (Shape::Read(form, read), _) => {
            let before = errors.count();
            walk(node, *form, path, reads, errors);
            if reads
                && errors.count() == before
                && let Err(message) = read(node)
            {
                errors.push(wrong(node.place, path, message));
            }
        }
        (Shape::Choice(texts), Value::String(text)) if !texts.contains(&text.as_str()) => {
            let listed: Vec<String> = texts.iter().map(|text| format!("'{text}'")).collect();
            let message = format!("value must be one of {}", listed.join(", "));
            errors.push(wrong(node.place, path, message).suggesting(text, texts.iter().copied()));
        }
        (Shape::List(inner) | Shape::Unique(inner), Value::List(items)) => {
            let mut known = SortedMap::new();
            for (index, item) in items.iter().enumerate() {
                walk(item, *inner, &path.index(index), reads, errors);
                if matches!(shape, Shape::Unique(_))
                    && let Some(first) = known.insert(item.to_json().to_string(), index)
                {
                    errors.push(wrong(item.place, path, format!("items at {first} and {index} are equal")));
                }
            }
        }
        (Shape::Named(inner), Value::Map(entries)) => {
            for entry in entries {
                walk(&entry.node, *inner, &path.key(&entry.key), reads, errors);
            }
        }
        (Shape::Map(keys) | Shape::Closed(keys) | Shape::Open(keys), Value::Map(entries)) => {
            for entry in entries {
                match keys.iter().find(|key| key.name == entry.key) {
                    Some(key) => walk(&entry.node, key.shape, &path.key(&entry.key), reads, errors),
                    None if matches!(shape, Shape::Open(_)) => {}
                    None if matches!(shape, Shape::Map(_)) && entry.key.starts_with("x-") => {}
                    None => {
                        let message = format!("additional properties '{}' not allowed", entry.key);
                        let mut error = wrong(entry.key_place.or(node.place), path, message);
                        if !errors.is_full() {
                            error.suggestion = nearest(&entry.key, keys.iter().map(|key| key.name)).map(Into::into);
                        }
                        errors.push(error);
                    }
                }
            }
            for key in keys.iter().filter(|key| key.required && node.get(key.name).is_none()) {
                errors.push(wrong(node.place, path, format!("missing property '{}'", key.name)));
            }
        }
        _ => {}
    }
}
