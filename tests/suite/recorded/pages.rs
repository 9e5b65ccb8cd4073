//! Writes the comparison as Markdown, and checks the pages that show it.

use std::fmt::Write;
use std::fs;
use std::path::Path;

use super::reasons::Reasons;
use super::table::{Comparison, Row, Verdict};

/// The lines around the generated part of a page.
const BEGIN: &str = "<!-- The test `recorded` writes the text from here on. -->\n";
const END: &str = "<!-- End of the generated text. -->\n";

/// The end of the heading of a table that quotes rows of the comparison.
const QUOTING: &str = "| recorded | simulated |";

/// Whether to rewrite expected outputs.
#[expect(clippy::disallowed_methods, reason = "UPDATE_GOLDENS rewrites the expected output")]
pub fn updates() -> bool {
    std::env::var_os("UPDATE_GOLDENS").is_some()
}

pub fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn all_rows(compared: &[Comparison]) -> impl Iterator<Item = &Row> {
    compared.iter().flat_map(|comparison| &comparison.rows)
}

/// The number of rows with each verdict: for times by their length, and for all other values.
pub fn counts(compared: &[Comparison]) -> String {
    let (times, others): (Vec<&Row>, Vec<&Row>) = all_rows(compared).partition(|row| row.time().is_some());
    let count = |rows: &[&Row], verdict: Verdict| rows.iter().filter(|row| row.verdict == verdict).count();
    let mut text = format!(
        "The comparison has {} counts, orders and placements: {} agree, {} agree with some seeds, {} differ, and {} \
         occur on one side only.\n\n",
        others.len(),
        count(&others, Verdict::Same) + count(&others, Verdict::Within),
        count(&others, Verdict::Partly),
        count(&others, Verdict::Differs),
        count(&others, Verdict::OneSided),
    );
    text += "| recorded time | values | within the recorded range | faster | slower | on one side only |\n";
    text += "| --- | --- | --- | --- | --- | --- |\n";
    for (label, millis) in [
        ("under 1 s", i64::MIN..1_000),
        ("1 to 20 s", 1_000..20_000),
        ("20 s or more", 20_000..i64::MAX),
        ("all", i64::MIN..i64::MAX),
    ] {
        let has_this_length = |row: &&Row| row.time().is_some_and(|time| millis.contains(&time));
        let rows: Vec<&Row> = times.iter().copied().filter(has_this_length).collect();
        let [within, faster, slower, one_sided] =
            [Verdict::Within, Verdict::Faster, Verdict::Slower, Verdict::OneSided].map(|verdict| count(&rows, verdict));
        let _ = writeln!(text, "| {label} | {} | {within} | {faster} | {slower} | {one_sided} |", rows.len());
    }
    let far = times.iter().filter(|row| row.is_ten_times_faster()).count();
    let _ = writeln!(text, "\n{far} of the faster times are at most a tenth of the shortest recorded time.");
    text
}

/// The tables of all scenarios, with the reasons for differences below each.
pub fn tables(compared: &[Comparison], reasons: &Reasons) -> String {
    let mut text = String::new();
    for comparison in compared {
        let _ = write!(text, "\n## {}\n\n", comparison.scenario);
        text += "| action | what | recorded | simulated | verdict |\n| --- | --- | --- | --- | --- |\n";
        let (mut notes, mut last) = (Vec::new(), "");
        for row in &comparison.rows {
            let mut verdict = row.verdict.text().to_owned();
            if row.needs_reason() {
                verdict = format!("**{verdict}**");
                if let Some(reason) = reasons.get(&comparison.name_of(row)) {
                    if !notes.contains(&reason) {
                        notes.push(reason);
                    }
                    let number = notes.iter().take_while(|note| **note != reason).count() + 1;
                    let _ = write!(verdict, " ({number})");
                }
            }
            let action = if row.action == last { "" } else { &row.action };
            let _ = writeln!(text, "| {action} | {} {} {verdict} |", row.what, cells(row));
            last = &row.action;
        }
        if !comparison.missing.is_empty() {
            let missing: Vec<&str> = comparison.missing.iter().map(String::as_str).collect();
            let _ = write!(text, "\nNot simulated: {}.\n", missing.join("; "));
        }
        for (number, reason) in (1..).zip(notes) {
            let _ = writeln!(text, "{}{number}. {reason}", if number == 1 { "\n" } else { "" });
        }
    }
    text
}

/// The recorded and the simulated value as two cells of a table.
fn cells(row: &Row) -> String {
    format!("| {} | {} |", row.recorded.text(), row.simulated.text())
}

/// Checks that the generated part of the page is the text. `UPDATE_GOLDENS=1` rewrites it.
pub fn check_generated(path: &Path, text: &str) {
    let page = read(path);
    let (head, rest) = page.split_once(BEGIN).unwrap_or_else(|| panic!("{} has no line {BEGIN}", path.display()));
    let (old, tail) = rest.split_once(END).unwrap_or_else(|| panic!("{} has no line {END}", path.display()));
    if updates() {
        fs::write(path, format!("{head}{BEGIN}\n{}\n\n{END}{tail}", text.trim())).expect("the page can be written");
        return;
    }
    assert!(
        old.trim() == text.trim(),
        "{}: the comparison has changed; if it is right, run again with UPDATE_GOLDENS=1:\n{text}",
        path.display()
    );
}

/// Checks the examples of a page: each line of a table that ends with the columns "recorded" and
/// "simulated" must end with the values of a row of the comparison.
pub fn check_examples(path: &Path, compared: &[Comparison]) {
    let page = read(path);
    let tables = page.split("\n\n").filter(|table| table.lines().next().is_some_and(|line| line.ends_with(QUOTING)));
    let examples: Vec<&str> = tables.flat_map(|table| table.lines().skip(2)).collect();
    assert!(!examples.is_empty(), "{} has no table with the columns {QUOTING}", path.display());
    for example in examples {
        let is_quoted = |row: &Row| example.ends_with(&cells(row));
        assert!(all_rows(compared).any(is_quoted), "{}: no row has the values of {example}", path.display());
    }
}
