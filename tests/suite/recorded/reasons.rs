//! The reasons for differences between recorded and simulated values (`differences.txt`).
//!
//! Blank lines divide the file into paragraphs. A paragraph has a reason, and below it the names of
//! the rows that it explains, indented. A paragraph that begins with `#` is a comment.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use super::pages::{read, updates};
use super::table::Comparison;

/// The reason for each row, by `SCENARIO: ACTION: WHAT`.
pub type Reasons = BTreeMap<String, String>;

/// The name of the row, if the line has one.
fn row_name(line: &str) -> Option<&str> {
    line.strip_prefix("  ")
}

pub fn load(path: &Path) -> Reasons {
    let mut reasons = Reasons::new();
    for paragraph in read(path).split("\n\n").filter(|paragraph| !paragraph.starts_with('#')) {
        let reason = paragraph.lines().filter(|line| row_name(line).is_none()).collect::<Vec<_>>().join(" ");
        let names: Vec<&str> = paragraph.lines().filter_map(row_name).collect();
        assert!(!reason.is_empty() && !names.is_empty(), "expected a reason and indented rows, found {paragraph}");
        for name in names {
            assert!(reasons.insert(name.to_owned(), reason.clone()).is_none(), "{name} has two reasons");
        }
    }
    reasons
}

/// Requires a reason for each difference, and a difference for each named row. `UPDATE_GOLDENS=1`
/// removes the rows that no longer need a reason.
pub fn check(compared: &[Comparison], reasons: &Reasons, path: &Path) {
    let mut unused: BTreeSet<&str> = reasons.keys().map(String::as_str).collect();
    let mut unexplained = Vec::new();
    for comparison in compared {
        for row in comparison.rows.iter().filter(|row| row.needs_reason()) {
            let name = comparison.name_of(row);
            if !unused.remove(name.as_str()) {
                let (recorded, simulated) = (row.recorded.text(), row.simulated.text());
                unexplained.push(format!("  {name}\n    recorded {recorded}, simulated {simulated}"));
            }
        }
    }
    if updates() {
        fs::write(path, without(&read(path), &unused)).expect("the reasons can be written");
        unused.clear();
    }
    assert!(unexplained.is_empty(), "differences.txt has no reason for these rows:\n{}", unexplained.join("\n"));
    assert!(unused.is_empty(), "these rows of differences.txt no longer need a reason: {unused:?}");
}

/// Removes rows from the text of the file, and each reason that has no rows left.
fn without(text: &str, names: &BTreeSet<&str>) -> String {
    let kept = text.split("\n\n").filter_map(|paragraph| {
        let is_kept = |line: &&str| row_name(line).is_none_or(|name| !names.contains(name));
        let lines: Vec<&str> = paragraph.lines().filter(is_kept).collect();
        let has_rows = lines.iter().any(|line| row_name(line).is_some());
        (has_rows || paragraph.starts_with('#')).then(|| lines.join("\n") + "\n")
    });
    kept.collect::<Vec<_>>().join("\n")
}

#[test]
fn a_reason_is_removed_with_its_last_row() {
    let text = "# Comment.\n\nFirst.\n  a\n  b\n\nSecond.\n  c\n";
    assert_eq!(without(text, &BTreeSet::new()), text);
    assert_eq!(without(text, &BTreeSet::from(["a", "c"])), "# Comment.\n\nFirst.\n  b\n");
}
