//! The faults of a run in order of time: when each began and ended, and what it was. Every report
//! begins with this list.

use clustersim_base::Time;
use clustersim_base::text::printable;
use clustersim_base::words::{grouped, tenths};
use clustersim_simulator::engine::record::{FaultInfo, Record};

/// The number of lines. If there are more faults, only the first are shown.
const MOST: usize = 12;

/// One line per fault, indented by two; empty if there are none. With `at`, only the faults that
/// have begun by then.
pub fn text(record: &Record, at: Option<Time>) -> String {
    let faults: Vec<&FaultInfo> =
        record.scenario.faults.iter().filter(|fault| at.is_none_or(|at| fault.at <= at)).collect();
    let start = record.scenario.start;
    let end = record.scenario.end;
    let seconds = |at: Time| format!("{} s", tenths(at.since(start)));
    let when = |fault: &FaultInfo| match fault.end(end) {
        until if until == fault.at => seconds(fault.at),
        until if until >= end => format!("{} to the end", seconds(fault.at)),
        until => format!("{} to {}", seconds(fault.at), seconds(until)),
    };
    let shown = if faults.len() > MOST { MOST - 1 } else { faults.len() };
    let rows: Vec<_> = faults[..shown].iter().map(|fault| (when(fault), printable(&fault.description))).collect();
    let width = rows.iter().map(|(when, _)| when.len()).max().unwrap_or(0);
    // The pictures use the same numbers.
    let number = |index: usize| if faults.len() > 1 { format!(" {:<2}", index + 1) } else { String::new() };
    let line = |index: usize, when: &str, what: &str| format!("  fault{}  {when:<width$}  {what}\n", number(index));
    let mut text: String = rows.iter().enumerate().map(|(index, (when, what))| line(index, when, what)).collect();
    if shown < faults.len() {
        text.push_str(&format!("  ... {} more faults, see summary.json\n", grouped((faults.len() - shown) as u64)));
    }
    text
}
