//! The faults of the cloud have no direct effect on the host: see `engine/cloud/faults.rs`.

use super::{Change, Effect};
use crate::engine::plan::{NeverJoins, NoCapacity, SpotInterruption};
use crate::host::sim::SimHost;

macro_rules! without_effect {
    ($($Fault:ident),*) => {
        $(impl Effect for $Fault {
            fn begin(&self, _host: &mut SimHost, _change: Change<'_>) {}

            fn end(&self, _host: &mut SimHost, _change: Change<'_>) {}
        })*
    };
}

without_effect!(NoCapacity, NeverJoins, SpotInterruption);
