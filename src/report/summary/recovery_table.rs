//! The recovery table of the summary: what each fault did, and each step that did harm.

use std::cmp::Reverse;

use clustersim_base::text::{printable, shorten};
use clustersim_base::words::{grouped, tenths, tenths_of};
use clustersim_base::{Order, Time};

use super::line::{FAINT, Paint};
use crate::Report;
use crate::model::spans_days;
use crate::origin::Origin;
use crate::recovery::Recovery;
use crate::times::DAY;

/// The maximum number of rows. `recovery.csv` and `disruptions.csv` have all of them.
const MOST_ROWS: usize = 10;
/// A long run shows only its gravest rows.
const GRAVEST_ROWS: usize = 5;

/// The columns that name a row. The others hold numbers.
const NAMES: usize = 2;
const DETECTED: usize = 2;
/// The column with the view of clients.
const CLIENTS: usize = 7;
const CONTROL_PLANE: &str = "seen by the control plane";
/// The cell of what did not happen.
const NONE: &str = "-";

/// The table, with an empty line before it; empty if there is nothing to show. Times count from the
/// fault or step.
///
/// The control plane may take up to a minute to notice that a node has failed. Clients get no
/// answers from the first moment. So a first line says whose view the columns show.
pub(crate) fn text(report: &Report, paint: &Paint) -> String {
    let losses = report.losses();
    let mut rows: Vec<&Recovery> =
        losses.into_iter().filter(|row| row.fault().is_some() || row.origin.is_change()).collect();
    if rows.is_empty() {
        return String::new();
    }
    let is_long = spans_days(report.model.record);
    let most_rows = if is_long { GRAVEST_ROWS } else { MOST_ROWS };
    if is_long {
        rows.order_by_key(|row| Reverse((row.down, row.failed_requests(), row.unavailable)));
    }
    let has_steps = rows.iter().any(|row| row.fault().is_none());
    let has_traffic = !report.model.traffic.is_empty();
    let first = if has_steps { "fault or step" } else { "fault" };
    let header = [
        first,
        "workload",
        "detected",
        "evicted",
        "replaced",
        "ready again",
        "unavailable pod-seconds",
        "failed requests",
    ];
    let mut cells: Vec<Vec<String>> = vec![header.map(String::from).to_vec()];
    cells.extend(rows.iter().take(most_rows).map(|row| cells_of(report, row)));
    // A column without any value says nothing.
    let columns: Vec<usize> = (0..header.len())
        .filter(|&column| match column {
            CLIENTS => has_traffic,
            0..=DETECTED => true,
            _ => cells[1..].iter().any(|row| row[column] != NONE),
        })
        .collect();
    for row in &mut cells {
        *row = columns.iter().map(|&column| std::mem::take(&mut row[column])).collect();
    }
    let clients = if has_traffic { columns.len() - 1 } else { columns.len() };
    let mut widths: Vec<usize> = (0..cells[0].len())
        .map(|column| cells.iter().map(|row| row[column].chars().count()).max().unwrap_or(0))
        .collect();
    let width = |widths: &[usize]| widths.iter().map(|width| width + 2).sum::<usize>();
    let mut views = format!("{:1$}{CONTROL_PLANE}", "", width(&widths[..NAMES]));
    // The columns of the control plane are at least as wide as their title.
    widths[clients - 1] += (CONTROL_PLANE.len() + 2).saturating_sub(width(&widths[NAMES..clients]));
    if has_traffic {
        views = format!("{views:<0$}by clients", width(&widths[..clients]));
    }
    let mut text = format!("\n  {}\n", paint.with(FAINT, &views));
    for (index, row) in cells.iter().enumerate() {
        let cell = |(column, (cell, &width)): (usize, (&String, &usize))| {
            if column < NAMES { format!("{cell:<width$}") } else { format!("{cell:>width$}") }
        };
        let line = row.iter().zip(&widths).enumerate().map(cell).collect::<Vec<_>>().join("  ");
        let line = if index == 0 { paint.with(FAINT, &line) } else { line };
        text.push_str(&format!("  {line}\n"));
    }
    if rows.len() > most_rows {
        text.push_str(&format!(
            "  ... {} more rows in recovery.csv and disruptions.csv\n",
            grouped((rows.len() - most_rows) as u64)
        ));
    }
    text
}

/// The cells of a row. The name is that of the workload, or else of the Service. Records of earlier
/// versions don't have the causes of time-outs, so any fault may be behind those.
fn cells_of(report: &Report, row: &Recovery) -> Vec<String> {
    let model = &report.model;
    let after = |at: Option<Time>| at.map_or_else(none, |at| format!("+{} s", tenths(at.since(row.at))));
    let service = row.requests.map(|failed| format!("Service {}", model.service_name(failed.service)));
    let name = row.workload.map(|workload| model.workload_name(workload)).or(service);
    let mut origin = shorten(&printable(model.description(row.origin)), 36);
    if spans_days(model.record) {
        origin.push_str(&format!(", day {}", row.at.since(model.start).as_secs() / DAY));
    }
    vec![
        origin,
        shorten(&printable(&name.unwrap_or_else(none)), 28),
        after(row.detected),
        after(row.evicted),
        after(row.replaced),
        after(row.ready_again),
        if row.unavailable == 0 { none() } else { tenths_of(row.unavailable) },
        match row.failed_requests() {
            0 if has_unknown_failures(report, row.at) => "unknown".to_owned(),
            requests => grouped(requests),
        },
    ]
}

/// Whether requests failed after this time, and the record doesn't say why.
fn has_unknown_failures(report: &Report, from: Time) -> bool {
    let unknown = report.other_losses.iter().filter(|row| row.origin == Origin::Unknown);
    unknown.filter_map(|row| row.requests).any(|failed| failed.last >= from)
}

fn none() -> String {
    NONE.to_owned()
}
