//! Formats JSON values like Go's `fmt` package. kubectl uses these formats everywhere except in
//! JSON and YAML output.

use clustersim_base::Order;
use clustersim_manifest::go_template::Data;
use serde_json::Value;

/// `%v`: text as it is, `map[app:web tier:x]`, `[a b]`.
pub fn shown(value: &Value) -> String {
    Data::from(value).to_string()
}

/// `%#v`, which is Go syntax. kubectl uses it in error messages.
pub fn syntax(value: &Value) -> String {
    match value {
        Value::Null => "interface {}(nil)".to_owned(),
        Value::String(text) => format!("{text:?}"),
        Value::Bool(_) | Value::Number(_) => shown(value),
        Value::Array(items) => {
            format!("[]interface {{}}{{{}}}", items.iter().map(syntax).collect::<Vec<_>>().join(", "))
        }
        Value::Object(fields) => {
            let mut fields: Vec<String> =
                fields.iter().map(|(key, value)| format!("{key:?}:{}", syntax(value))).collect();
            fields.order();
            format!("map[string]interface {{}}{{{}}}", fields.join(", "))
        }
    }
}

/// The name of the value's type in Go, for error messages.
pub fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "<nil>",
        Value::Bool(_) => "bool",
        Value::Number(number) if number.is_f64() => "float64",
        Value::Number(_) => "int64",
        Value::String(_) => "string",
        Value::Array(_) => "[]interface {}",
        Value::Object(_) => "map[string]interface {}",
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn values_are_printed_as_go_prints_them() {
        let value = json!({"b": [1, "x", null], "a": {"c": true}});
        assert_eq!(shown(&value), "map[a:map[c:true] b:[1 x <nil>]]");
        assert_eq!(
            syntax(&value),
            "map[string]interface {}{\"a\":map[string]interface {}{\"c\":true}, \
             \"b\":[]interface {}{1, \"x\", interface {}(nil)}}"
        );
        for (number, text) in
            [(3.0, "3"), (0.5, "0.5"), (1_000_000.0, "1e+06"), (1_234_567.0, "1.234567e+06"), (123_456.0, "123456")]
        {
            assert_eq!(shown(&json!(number)), text);
        }
    }
}
