//! The durations and results of pulls and pushes.

use clustersim_base::{Duration, Time};
use clustersim_simulator::engine::record::ImageTransfer;

/// The phases of a pull, as in [`ImageTransfer::phases`].
pub(crate) const PHASES: [&str; 4] = ["waiting for other pulls", "resolving", "downloading", "unpacking"];

/// The whole time of a transfer, and that of each phase.
pub(crate) fn durations(transfer: &ImageTransfer, end: Time) -> (Duration, [Duration; 4]) {
    let times = transfer.phases(end);
    (times[4].since(times[0]), std::array::from_fn(|phase| times[phase + 1].since(times[phase])))
}

pub(crate) fn result(transfer: &ImageTransfer, end: Time) -> &'static str {
    let has_ended = transfer.ended.is_some_and(|ended| ended <= end);
    if has_ended { transfer.error.map_or("ok", |error| error.words()) } else { "unfinished" }
}
