//! The sentences and tables about differences over seeds.

use clustersim_analysis::chance::{CONFIDENCE, EXPECTATION, FEWEST_SEEDS, Judgement, Shift, Statistic};
use clustersim_analysis::metrics::{ONE, Unit, decimals_for};
use clustersim_base::SortedSet;
use clustersim_base::text::{printable, shorten};
use clustersim_base::words::{count, listed};
use clustersim_whatif::output::markdown::escaped;

use super::Differences;
use crate::layout::{columns, indented};

/// The most rows of a table. JSON and CSV have all.
const MOST_ROWS: usize = 40;
/// A comparison fills its table up to this length with figures that don't differ.
const FEW_ROWS: usize = 12;

/// The numbers of a shift for people.
pub struct Cells {
    pub was: String,
    pub is: String,
    pub difference: String,
    pub interval: String,
    pub result: String,
}

impl Cells {
    pub fn new(shift: &Shift) -> Cells {
        let [was, is] = [shift.was, shift.is].map(|value| side(shift, value));
        let interval = shift.interval.map(|(low, high)| format!("{} to {}", signed(shift, low), signed(shift, high)));
        let difference = signed(shift, shift.difference) + &symbol(shift).replace('%', "points");
        if shift.judgement == Judgement::Same {
            return Cells { was, is, difference: String::new(), interval: String::new(), result: result(shift) };
        }
        Cells { was, is, difference, interval: interval.unwrap_or_else(|| "-".to_owned()), result: result(shift) }
    }
}

fn side(shift: &Shift, value: i64) -> String {
    if shift.statistic.is_share() {
        format!("{} of {}", (value.unsigned_abs() * shift.seeds as u64 + ONE / 2) / ONE, shift.seeds)
    } else {
        digits(shift, value) + symbol(shift)
    }
}

fn signed(shift: &Shift, value: i64) -> String {
    let digits = digits(shift, value);
    if digits.trim_matches(['0', '.']).is_empty() {
        return digits;
    }
    format!("{}{digits}", if value < 0 { "-" } else { "+" })
}

/// A difference below 1 gets two decimal places, and a figure below 1 three.
fn digits(shift: &Shift, value: i64) -> String {
    let unit = shift.metric.unit();
    let size = value.unsigned_abs();
    if shift.statistic.is_share() {
        ((size * 100 + ONE / 2) / ONE).to_string()
    } else if unit == Unit::Uptime {
        let gap = unit.magnitude(shift.was.min(shift.is).unsigned_abs());
        let decimals = decimals_for(gap).max(decimals_for(shift.difference.unsigned_abs()));
        format!("{:.decimals$}", size as f64 / 1e6)
    } else if (1..ONE as i64).contains(&shift.was.max(shift.is)) {
        format!("{:.3}", unit.cut(size, ONE / 1000) as f64 / 1e6)
    } else if (1..ONE).contains(&shift.difference.unsigned_abs()) {
        format!("{:.2}", unit.cut(size, ONE / 100) as f64 / 1e6)
    } else {
        unit.shown(size)
    }
}

fn symbol(shift: &Shift) -> &'static str {
    match if shift.statistic.is_share() { Unit::PerCent } else { shift.metric.unit() } {
        Unit::Seconds => " s",
        Unit::Milliseconds => " ms",
        Unit::PodSeconds => " pod-s",
        Unit::Dollars => " $",
        Unit::NodeHours => " h",
        Unit::PerCent | Unit::Uptime => " %",
        Unit::Count(_) => "",
    }
}

/// What the numbers of a shift are, unless they are means.
pub fn statistic(shift: &Shift) -> Option<&'static str> {
    match shift.statistic {
        Statistic::Never => Some("seeds without an end"),
        Statistic::Exists => Some("seeds that have it"),
        Statistic::Occurs if shift.metric == EXPECTATION => Some("seeds that fail"),
        Statistic::Occurs => Some("seeds above 0"),
        Statistic::Mean => None,
        Statistic::Median => Some("medians"),
    }
}

pub fn word(shift: &Shift) -> &'static str {
    match shift.judgement {
        Judgement::Worse => "worse",
        Judgement::Gone => "gone",
        Judgement::New => "new",
        Judgement::Better => "better",
        Judgement::Suspect => "perhaps worse",
        Judgement::SideEffect => "a side effect",
        Judgement::Tolerated if shift.direction() == Judgement::Worse => "worse, tolerated",
        Judgement::Tolerated => "better, tolerated",
        Judgement::Chance => "may be chance",
        Judgement::Same => "the same",
    }
}

fn result(shift: &Shift) -> String {
    let word = word(shift);
    statistic(shift).map_or_else(|| word.to_owned(), |statistic| format!("{word} ({statistic})"))
}

/// `2 metrics are worse and 1 is better`, or why none is.
pub fn headline(differences: &Differences) -> String {
    let mut parts = Vec::new();
    for alike in Vec::from_iter(differences.differing()).chunk_by(|one, next| one.judgement == next.judgement) {
        let subject = if parts.is_empty() { count(alike.len(), "metric") } else { alike.len().to_string() };
        parts.push(format!("{subject} {} {}", if alike.len() == 1 { "is" } else { "are" }, word(alike[0])));
    }
    if !parts.is_empty() {
        listed(&parts)
    } else if differences.shifts.iter().all(|shift| shift.judgement == Judgement::Same) {
        "all metrics are the same in each seed".to_owned()
    } else if differences.seeds < FEWEST_SEEDS {
        format!("no difference can be told from chance with fewer than {FEWEST_SEEDS} seeds")
    } else if differences.shifts.iter().any(|shift| shift.judgement == Judgement::Tolerated) {
        "no difference beyond the tolerances can be told from chance".to_owned()
    } else {
        "no difference can be told from chance".to_owned()
    }
}

/// Whether a figure only counts the same thing again, as the timeouts among failed requests may.
pub fn repeats(shift: &Shift, other: &Shift) -> bool {
    let numbers = |it: &Shift| (it.statistic, it.metric.unit(), it.was, it.is, it.interval);
    shift.statistic == Statistic::Mean && numbers(shift) == numbers(other)
}

/// The figures that differ, and then some that say most about the runs.
pub fn leading(differences: &Differences) -> Vec<&Shift> {
    let mut shown: Vec<&Shift> = Vec::new();
    for shift in &differences.shifts {
        let is_main = shift.was.max(shift.is) > 0 && !(shift.metric.is_total() && shift.judgement == Judgement::Same);
        if shift.judgement <= Judgement::Suspect
            || (is_main && shown.len() < FEW_ROWS && !shown.iter().any(|it| repeats(shift, it)))
        {
            shown.push(shift);
        }
    }
    shown
}

/// The headline of a comparison, and its table.
pub fn section(differences: &Differences) -> String {
    let [was, is] = &differences.labels;
    let title = format!("{is} against {was}: {} ({})", headline(differences), count(differences.seeds, "seed"));
    let sides = if was.chars().count().max(is.chars().count()) <= 20 { [was.as_str(), is] } else { ["from", "to"] };
    format!("{}\n{}", printable(&title), indented(&table(&leading(differences), sides), 2))
}

fn rows(shifts: &[&Shift], [was, is]: [&str; 2]) -> Vec<[String; 6]> {
    let mut rows = vec![["mean of", was, is, "change", &format!("{CONFIDENCE} % interval"), ""].map(str::to_owned)];
    for shift in shifts.iter().take(MOST_ROWS) {
        let Cells { was, is, difference, interval, result } = Cells::new(shift);
        rows.push([shift.name.clone(), was, is, difference, interval, result]);
    }
    rows
}

/// The lines below a table: how many rows it lacks, and what its faults and steps are.
fn notes(shifts: &[&Shift]) -> Vec<String> {
    let mut sources = SortedSet::new();
    for shift in shifts.iter().take(MOST_ROWS) {
        if let Some(((name, _), words)) = shift.name.split_once('.').zip(shift.source.as_ref()) {
            sources.insert(format!("{name}: {}", shorten(words, 100)));
        }
    }
    let rest = (shifts.len() > MOST_ROWS).then(|| format!("... {} more, see --json", shifts.len() - MOST_ROWS));
    rest.into_iter().chain(sources).collect()
}

/// A table for the terminal. It is empty without shifts.
pub fn table(shifts: &[&Shift], sides: [&str; 2]) -> String {
    if shifts.is_empty() {
        return String::new();
    }
    let rows = Vec::from_iter(rows(shifts, sides).into_iter().map(|row| row.map(|cell| printable(&cell).into_owned())));
    let mut text = columns(&rows, true);
    for note in notes(shifts) {
        text += &format!("{}\n", printable(&note));
    }
    text
}

/// The same table in Markdown.
pub fn markdown(shifts: &[&Shift], sides: [&str; 2]) -> String {
    if shifts.is_empty() {
        return String::new();
    }
    let mut lines = Vec::new();
    for row in rows(shifts, sides) {
        lines.push(format!("| {} |", row.map(|cell| escaped(&cell)).join(" | ")));
    }
    lines.insert(1, "| --- | ---: | ---: | ---: | ---: | --- |".to_owned());
    lines.extend(notes(shifts).iter().map(|note| format!("\n{}", escaped(note))));
    lines.join("\n") + "\n\n"
}
