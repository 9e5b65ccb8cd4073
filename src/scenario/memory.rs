//! Refuses a trace before it is read, if reading it would exhaust the memory. The estimate of a run
//! comes too late for that, since it needs the plan.

use std::sync::OnceLock;

/// The bytes for a row, without its text, and for the least that any run needs for its pod.
const PER_ROW: u64 = 640;
/// The text is kept as the file, and several times in the resolved scenario.
const COPIES_OF_TEXT: u64 = 6;
/// The bytes for the object, the step and the behaviour of a pod. Measured: 1.8 KB.
const PER_OBJECT: u64 = 2048;

/// Gets the bytes that loading will need. Its error says why they are not available.
pub type Guard = fn(u64) -> Result<(), String>;

static GUARD: OnceLock<Guard> = OnceLock::new();

/// Sets the guard of this process. Without one, no trace is refused.
pub fn guard_with(guard: Guard) {
    GUARD.get_or_init(|| guard);
}

/// Checks that there is memory for a text of this length, its rows, and the objects made of them.
pub(crate) fn check_trace(length: usize, rows: u64, objects: usize) -> Result<(), String> {
    let needed = length as u64 * COPIES_OF_TEXT + rows * PER_ROW + objects as u64 * PER_OBJECT;
    GUARD.get().map_or(Ok(()), |guard| guard(needed))
}
