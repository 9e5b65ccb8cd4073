//! The columns of custom resources (`additionalPrinterColumns`).

use clustersim_apiserver::catalog::Column;
use clustersim_objects::print::World;
use clustersim_objects::print::age::since;
use clustersim_objects::print::look::{Look, plain};
use clustersim_report::kubectl::jsonpath::Path;
use serde_json::Value;

use super::{Cells, column};

pub fn layout(defined: &[Column]) -> (Vec<Value>, Cells) {
    let (mut columns, mut paths) = (vec![column("Name", "string", "name", 0)], Vec::new());
    for one in defined {
        let mut definition = column(&one.name, &one.kind, &one.format, one.priority);
        definition["description"] = one.description.as_str().into();
        columns.push(definition);
        paths.push((one.kind.clone(), Path::parse(&one.json_path).ok()));
    }
    let cells = move |object: &Value, world: &World| {
        let mut cells = vec![object.text("metadata.name").into()];
        for (kind, path) in &paths {
            let found = path.as_ref().and_then(|path| path.find(object).ok()).unwrap_or_default();
            cells.push(found.first().and_then(|value| cell(kind, value, world)).unwrap_or_default());
        }
        cells
    };
    (columns, Box::new(cells))
}

/// `None` if the value does not have the type of its column.
fn cell(kind: &str, value: &Value, world: &World) -> Option<Value> {
    Some(match (kind, value) {
        ("string", Value::Null) => "<no value>".into(),
        // Go escapes the characters of HTML in JSON.
        ("string", Value::Array(_) | Value::Object(_)) => {
            plain(value).replace('<', r"\u003c").replace('>', r"\u003e").replace('&', r"\u0026").into()
        }
        ("string", _) => plain(value).into(),
        ("integer", Value::Number(number)) => number.as_i64().or(number.as_f64().map(|real| real as i64))?.into(),
        ("number", Value::Number(_)) | ("boolean", Value::Bool(_)) => value.clone(),
        ("date", Value::String(text)) => {
            since(value, world.now, if text.is_empty() { "<unknown>" } else { "<invalid>" }).into()
        }
        _ => return None,
    })
}
