//! JSON as text, for crates that are little optimised. These functions are not generic, so their
//! callers run the optimised code of this crate.

use serde_json::Value;

/// The compact text of a value.
pub fn write(value: &Value) -> String {
    serde_json::to_string(value).expect("a tree of JSON can be written")
}

pub fn read(text: &str) -> serde_json::Result<Value> {
    serde_json::from_str(text)
}
