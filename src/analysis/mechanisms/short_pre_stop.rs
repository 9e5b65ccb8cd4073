//! The preStop sleep of a pod ends before its endpoint is removed everywhere.

use super::{Failure, Found};

pub fn find(failure: &Failure) -> Option<Found> {
    let seconds = failure.sleep().filter(|_| failure.is_early_exit())?;
    let name = failure.name();
    let words =
        format!("pods of {name} end before clients stop sending to them, despite a preStop sleep of {seconds} s");
    Some(Found::new(words).due_to("preStop", Some(format!("{{sleep: {{seconds: {seconds}}}}}"))))
}
