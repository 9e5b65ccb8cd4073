//! Gives a document the form in which a real server writes it. That server reads it into Go
//! structs, so most zero values disappear, some absent fields appear, and quantities and times are
//! canonical.

use clustersim_base::time::{rfc3339, unix_nanos};
use clustersim_fields::{Field, Schema};
use serde_json::{Map, Value};

use crate::Quantity;

/// Values of a wrong type and unknown fields stay as they are.
pub fn normalize(schema: &Schema, value: &mut Value) {
    match (schema.resolved(), &mut *value) {
        (Schema::Object(shape), Value::Object(fields)) => {
            fields.retain(|name, value| match shape.field(name) {
                Some(_) if value.is_null() => false,
                // The entries are large, and an empty list has a meaning.
                Some(_) if name == "managedFields" => true,
                Some(field) => {
                    normalize(&field.schema, value);
                    !is_omitted(field, value)
                }
                None => {
                    shape.others.iter().for_each(|schema| normalize(schema, value));
                    true
                }
            });
            for field in shape.fields.iter().filter(|field| field.go.is_kept || !field.go.is_pointer) {
                if is_always_written(field) && !fields.contains_key(&field.name) {
                    let mut zero = Value::Null;
                    if !field.go.is_pointer {
                        normalize(&field.schema, &mut zero);
                    }
                    fields.insert(field.name.clone(), zero);
                }
            }
        }
        (Schema::Object(shape), Value::Null) if shape.others.is_none() => {
            *value = Value::Object(Map::new());
            normalize(schema, value);
        }
        (Schema::List(list), Value::Array(items)) => items.iter_mut().for_each(|item| normalize(&list.items, item)),
        (Schema::Quantity, Value::String(text)) => *value = quantity(text),
        (Schema::Quantity, Value::Number(number)) => *value = quantity(&number.to_string()),
        (Schema::Quantity, Value::Null) => *value = "0".into(),
        (Schema::Time, Value::String(text)) if text.len() != 20 => *value = time(text, 0),
        (Schema::MicroTime, Value::String(text)) => *value = time(text, 6),
        (Schema::String | Schema::Base64, Value::Null) => *value = "".into(),
        (Schema::Int32 | Schema::Int64 | Schema::IntOrString, Value::Null) => *value = 0.into(),
        (Schema::Bool, Value::Null) => *value = false.into(),
        _ => {}
    }
}

/// Go's `omitempty`. An empty list that is not omitted comes back from etcd as null.
fn is_omitted(field: &Field, value: &Value) -> bool {
    let may_omit = !field.go.is_pointer && !field.go.is_kept;
    match (field.schema.resolved(), value) {
        (Schema::List(_), Value::Array(items)) => items.is_empty(),
        (Schema::Object(shape), Value::Object(fields)) => shape.others.is_some() && fields.is_empty(),
        (Schema::String | Schema::Base64, Value::String(text)) => may_omit && text.is_empty(),
        (Schema::Int32 | Schema::Int64, number) => may_omit && *number == 0,
        (Schema::Bool, flag) => may_omit && *flag == false,
        _ => false,
    }
}

/// `omitempty` has no effect on a struct, and times and quantities are structs.
fn is_always_written(field: &Field) -> bool {
    match field.schema.resolved() {
        Schema::Object(shape) => field.go.is_kept || shape.others.is_none(),
        Schema::Time => field.name != "creationTimestamp",
        Schema::MicroTime | Schema::Quantity | Schema::IntOrString => true,
        _ => field.go.is_kept,
    }
}

fn quantity(text: &str) -> Value {
    Quantity::parse(text).map_or_else(|| text.into(), |amount| amount.to_string().into())
}

/// The time in UTC.
fn time(text: &str, decimals: usize) -> Value {
    unix_nanos(text).map_or_else(|| text.into(), |nanos| rfc3339(nanos, decimals).into())
}

pub fn drop_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => fields.retain(|_, value| {
            drop_nulls(value);
            !value.is_null()
        }),
        Value::Array(items) => items.iter_mut().for_each(drop_nulls),
        _ => {}
    }
}
