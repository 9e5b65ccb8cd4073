//! The table of what would have helped.

use clustersim_simulator::engine::record::advice::{Advice, Difference, Helpful};

use super::{Table, TableRow, Tone};
use crate::summary::advice::{MANAGED, difference, flags};

/// The most differences in a cell. The details of the row have the others.
const FEW: usize = 2;

/// `None` if nothing helped.
pub fn table(advice: &Advice) -> Option<Table> {
    let columns = ["where", "change", "better", "worse"].map(str::to_owned).to_vec();
    let rows = Vec::from_iter(advice.remedies.iter().map(|remedy| row(remedy, advice)));
    (!rows.is_empty()).then(|| Table { title: "What would have helped".to_owned(), columns, rows })
}

fn row(remedy: &Helpful, advice: &Advice) -> TableRow {
    let (tone, place) = match (remedy.is_of_control_plane, remedy.patch.is_empty()) {
        (true, _) => (Tone::Warn, "control plane"),
        (false, true) => (Tone::Plain, "setting"),
        (false, false) => (Tone::Good, "manifest"),
    };
    let words = |all: &[Difference]| Vec::from_iter(all.iter().map(|it| difference(it, advice)));
    let mut cells = vec![vec![place.to_owned()], vec![remedy.change.clone()]];
    let mut details = Vec::from_iter(remedy.is_of_control_plane.then(|| MANAGED.to_owned()));
    for (title, all) in [("Better", &remedy.better), ("Worse", &remedy.worse)] {
        let (first, others) = all.split_at(all.len().min(FEW));
        cells.push(words(first));
        details.extend(words(others).iter().map(|text| format!("{title}: {text}")));
    }
    TableRow {
        tone,
        cells,
        details,
        code: format!("{}\n{}", remedy.patch, flags(remedy)).trim().to_owned(),
        ..TableRow::default()
    }
}
