//! The operations of etcd clients, in words.

pub use clustersim_analysis::clients::{Clients, Ended};
use clustersim_protocol::wire::history::{Operation, Outcome, Step, Written};

/// An operation as text: `get 3`, `put 3=4294967297`, `if 3=none then put 3=5 else get 3`.
pub fn words(operation: &Operation) -> String {
    let branch = |steps: &[Step]| {
        let word = |step: &Step| match step {
            Step::Read(key) => format!("get {}", key.0),
            Step::Write(key, written) => format!("put {}={}", key.0, written.0),
            Step::Delete(key) => format!("delete {}", key.0),
        };
        steps.iter().map(word).collect::<Vec<_>>().join(" and ")
    };
    let then = branch(&operation.then);
    if operation.compares.is_empty() {
        return if operation.serializable { format!("serializable {then}") } else { then };
    }
    let compares: Vec<String> =
        operation.compares.iter().map(|(key, value)| format!("{}={}", key.0, value_word(*value))).collect();
    format!("if {} then {then} else {}", compares.join(" and "), branch(&operation.otherwise))
}

/// A result as text: `ok` or `ok 5 none` with the values that were read, `else` if the comparisons
/// were false, `failed` or `unknown`. Empty if the operation did not end.
pub fn outcome_words(outcome: Option<&Outcome>) -> String {
    match outcome {
        None => String::new(),
        Some(Outcome::Failed) => "failed".to_owned(),
        Some(Outcome::Unknown) => "unknown".to_owned(),
        Some(Outcome::Done { succeeded, reads, .. }) => {
            let mut text = if *succeeded { "ok" } else { "else" }.to_owned();
            for read in reads {
                text.push(' ');
                text.push_str(&value_word(*read));
            }
            text
        }
    }
}

fn value_word(value: Option<Written>) -> String {
    value.map_or_else(|| "none".to_owned(), |written| written.0.to_string())
}
