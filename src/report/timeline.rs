//! The faults of a run in order of time: when each began and ended, and what it was. Every report
//! begins with this list.

use clustersim_base::Time;
use clustersim_base::text::printable;
use clustersim_base::words::grouped;
use clustersim_simulator::engine::record::{FaultInfo, Record};

use crate::model::spans_days;
use crate::times;

/// The number of lines. If there are more faults, only the first are shown.
const MOST: usize = 12;
/// The same for a long run. With an instant, it shows the last faults before that.
const MOST_OF_LONG_RUN: usize = 4;

/// One line per fault, indented by two; empty if there are none. With `at`, only the faults that
/// have begun by then.
pub fn text(record: &Record, at: Option<Time>) -> String {
    let faults: Vec<&FaultInfo> =
        record.scenario.faults.iter().filter(|fault| at.is_none_or(|at| fault.at <= at)).collect();
    let end = record.scenario.end;
    let seconds = |at: Time| times::instant(record, at);
    let when = |fault: &FaultInfo| match fault.end(end) {
        until if until == fault.at => seconds(fault.at),
        until if until >= end => format!("{} to the end", seconds(fault.at)),
        until => format!("{} to {}", seconds(fault.at), seconds(until)),
    };
    let most = if spans_days(record) { MOST_OF_LONG_RUN } else { MOST };
    let shown = if faults.len() > most { most - 1 } else { faults.len() };
    // The first faults of a long run say little about a later instant.
    let skipped = if at.is_some() && spans_days(record) { faults.len() - shown } else { 0 };
    let rows: Vec<_> =
        faults[skipped..skipped + shown].iter().map(|fault| (when(fault), printable(&fault.description))).collect();
    let width = rows.iter().map(|(when, _)| when.len()).max().unwrap_or(0);
    // The pictures use the same numbers.
    let numbers = Vec::from_iter((skipped..skipped + shown).map(|position| faults[position].number(position)));
    let digits = numbers.iter().map(String::len).fold(2, usize::max);
    let number = |index: usize| if faults.len() > 1 { format!(" {:<digits$}", numbers[index]) } else { String::new() };
    let line = |index: usize, when: &str, what: &str| format!("  fault{}  {when:<width$}  {what}\n", number(index));
    let mut text: String = rows.iter().enumerate().map(|(index, (when, what))| line(index, when, what)).collect();
    if shown < faults.len() {
        text.push_str(&format!("  ... {} more faults, see summary.json\n", grouped((faults.len() - shown) as u64)));
    }
    text
}
