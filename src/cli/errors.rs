//! Prints errors for people, and collects them for `--json`.

use std::sync::{Mutex, PoisonError};

use clustersim_scenario::InputError;
use serde_json::{Value, json};

use crate::Outcome;

/// Prints an error that has no place in a file.
macro_rules! fail {
    ($($argument:tt)*) => {
        $crate::errors::print_message(&format!($($argument)*))
    };
}

static PRINTED: Mutex<Vec<Value>> = Mutex::new(Vec::new());

pub fn print_message(message: &str) {
    eprintln!("error: {message}");
    note_message(message);
}

/// Collects an error that has been printed in another way.
pub fn note_message(message: &str) {
    PRINTED.lock().unwrap_or_else(PoisonError::into_inner).push(json!({ "message": message }));
}

/// Prints all errors of an input to standard error.
pub fn print_errors(errors: &[InputError]) -> Outcome {
    for error in errors {
        eprintln!("error: {error}");
        let InputError { file, place, path, message, expected, suggestion } = error;
        PRINTED.lock().unwrap_or_else(PoisonError::into_inner).push(json!({
            "file": file, "line": place.map(|it| it.line), "column": place.map(|it| it.column), "path": path,
            "message": message, "expected": expected, "suggestion": suggestion,
        }));
    }
    Outcome::BadInput
}

/// The errors since the last call.
pub fn take() -> Vec<Value> {
    std::mem::take(&mut PRINTED.lock().unwrap_or_else(PoisonError::into_inner))
}

/// Prints the errors as JSON, unless standard output has a result already.
pub fn conclude_json() {
    let errors = take();
    if !errors.is_empty() && !crate::terminal::has_printed() {
        crate::print_json(&json!({ "errors": errors }));
    }
}
