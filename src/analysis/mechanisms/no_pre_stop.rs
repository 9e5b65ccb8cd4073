//! A pod without a preStop sleep ends before its endpoint is removed everywhere.

use super::{Failure, Found};

pub fn find(failure: &Failure) -> Option<Found> {
    if !failure.is_early_exit() || failure.sleep().is_some() {
        return None;
    }
    let mut hooks = failure.spec?.containers.iter().filter_map(|it| it.lifecycle.as_ref()?.pre_stop.as_ref());
    let words =
        format!("pods of {} have no preStop sleep, and end before clients stop sending to them", failure.name());
    Some(Found::new(words).due_to("preStop", hooks.next().map(|_| "without a sleep")))
}
