//! Refuses a trace before it is read, if reading it would exhaust the memory. The estimate of a run
//! comes too late for that, since it needs the plan.

use std::sync::OnceLock;

/// The bytes for a row of a table, without its text. Measured: 0.7 KB for five columns.
const PER_ROW: u64 = 256;
const PER_CELL: u64 = 96;
/// The text is kept as the file, as cells, and in the resolved scenario.
const COPIES_OF_TEXT: u64 = 6;
/// The bytes for the object, the step and the behaviour of an arriving pod. Measured: 1.8 KB.
const PER_ARRIVAL: u64 = 2048;

/// Gets the bytes that loading will need. Its error says why they are not available.
pub type Guard = fn(u64) -> Result<(), String>;

static GUARD: OnceLock<Guard> = OnceLock::new();

/// Sets the guard of this process. Without one, no trace is refused.
pub fn guard_with(guard: Guard) {
    GUARD.get_or_init(|| guard);
}

/// Checks that there is memory for a table, and for this many pods from it.
pub(crate) fn check_trace(text: &str, arrivals: usize) -> Result<(), String> {
    GUARD.get().map_or(Ok(()), |guard| guard(of_table(text) + arrivals as u64 * PER_ARRIVAL))
}

fn of_table(text: &str) -> u64 {
    let ending = if text.contains('\n') { '\n' } else { '\r' };
    let columns = text.split(ending).next().unwrap_or_default().split([',', ';', '\t']).count() as u64;
    text.split(ending).count() as u64 * (PER_ROW + columns * PER_CELL) + text.len() as u64 * COPIES_OF_TEXT
}
