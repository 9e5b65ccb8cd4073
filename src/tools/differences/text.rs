//! The sentences and tables about differences over seeds.

use clustersim_analysis::chance::{CONFIDENCE, EXPECTATION, FEWEST_SEEDS, Judgement, Shift, Statistic};
use clustersim_analysis::metrics::{Metric, ONE, Unit, decimals_for};
use clustersim_base::SortedSet;
use clustersim_base::text::{printable, shorten};
use clustersim_base::words::{at_most, count};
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
        let [was, is] = sides(shift);
        let interval = shift.interval.map(|(low, high)| format!("{} to {}", signed(shift, low), signed(shift, high)));
        let difference = signed(shift, shift.difference) + &symbol(shift).replace('%', "points");
        if shift.judgement == Judgement::Same {
            return Cells { was, is, difference: String::new(), interval: String::new(), result: result(shift) };
        }
        Cells { was, is, difference, interval: interval.unwrap_or_else(|| "-".to_owned()), result: result(shift) }
    }
}

fn sides(shift: &Shift) -> [String; 2] {
    if shift.statistic.is_share() {
        shift.counts().map(|count| format!("{count} of {}", shift.seeds))
    } else {
        [shift.was, shift.is].map(|value| digits(shift, value) + &symbol(shift))
    }
}

fn signed(shift: &Shift, value: i64) -> String {
    let digits = digits(shift, value);
    if digits.trim_matches(['0', '.']).is_empty() {
        return digits;
    }
    format!("{}{digits}", if value < 0 { "-" } else { "+" })
}

fn digits(shift: &Shift, value: i64) -> String {
    let unit = shift.metric.unit();
    let size = value.unsigned_abs();
    if shift.statistic.is_share() {
        ((size * 100 + ONE / 2) / ONE).to_string()
    } else if unit.is_count() && shift.was.max(shift.is) >= ONE as i64 && shift.difference.unsigned_abs() >= ONE {
        unit.shown(size)
    } else {
        format!("{:.*}", decimals(shift), size as f64 / 1e6)
    }
}

/// Enough for two digits of a difference that matters.
fn decimals(shift: &Shift) -> usize {
    let [was, is] = shift.losses();
    decimals_for(shift.difference.unsigned_abs().max(was.max(is) / 20))
}

fn symbol(shift: &Shift) -> String {
    format!(" {}", shift.unit().symbol()).trim_end().to_owned()
}

/// What the numbers of a shift are, unless they are means.
pub fn statistic(shift: &Shift) -> Option<&'static str> {
    match shift.statistic {
        Statistic::Never => Some("seeds without an end"),
        Statistic::Exists => Some("seeds that have it"),
        Statistic::Occurs if shift.metric == EXPECTATION => Some("seeds that fail"),
        Statistic::Occurs if shift.metric.unit() == Unit::Uptime => Some("seeds below 100 %"),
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
        Judgement::TradeOff => "a trade-off",
        Judgement::SideEffect if shift.difference > 0 => "higher",
        Judgement::SideEffect => "lower",
        Judgement::Tolerated => "within the tolerance",
        Judgement::Chance => "may be chance",
        Judgement::Same => "the same",
    }
}

fn result(shift: &Shift) -> String {
    let word = word(shift);
    statistic(shift).map_or_else(|| word.to_owned(), |statistic| format!("{word} ({statistic})"))
}

/// `power loss of worker-3: default/web ready again`.
pub fn plain_name(shift: &Shift) -> String {
    let name = shift.metric.label_of(shift.words.subject.as_deref());
    match &shift.words.source {
        Some(source) => format!("{}: {name}", shorten(source, 40)),
        None => name,
    }
}

/// The name of a figure's outcome, or else its own.
pub fn topic(shift: &Shift) -> String {
    shift.outcome.map_or_else(|| plain_name(shift), |outcome| outcome.name().to_owned())
}

/// Keeps the first of equal texts.
pub fn distinct(texts: impl Iterator<Item = String>) -> Vec<String> {
    let mut seen = SortedSet::new();
    texts.filter(|text| seen.insert(text.clone())).collect()
}

/// One line about the metrics that have moved although they are no outcomes, if any has.
pub fn explanation(all: &[Differences]) -> String {
    let shifts = all.iter().flat_map(|differences| &differences.shifts);
    // These would repeat the headings of the table.
    let says_more = |metric: Metric| {
        !metric.is_total() && !matches!(metric, Metric::FailedRequests | Metric::QueueWaitMean | Metric::QueueWaitP95)
    };
    let moved = shifts.filter(|shift| shift.judgement == Judgement::SideEffect && says_more(shift.metric));
    let labels = distinct(moved.map(|shift| shift.metric.row().label.to_owned()));
    if labels.is_empty() {
        return String::new();
    }
    format!("Other metrics have moved, see --verbose: {}.\n", at_most(&labels, 4, "and"))
}

/// `worse in availability and latency; better in cost`, or why nothing is.
pub fn headline(differences: &Differences) -> String {
    let mut parts = Vec::new();
    for alike in Vec::from_iter(differences.differing()).chunk_by(|one, next| one.judgement == next.judgement) {
        let is_lone = matches!(alike[0].judgement, Judgement::Gone | Judgement::New);
        let topics = distinct(alike.iter().copied().map(if is_lone { plain_name } else { topic }));
        parts.push(format!("{}{} {}", word(alike[0]), if is_lone { ":" } else { " in" }, at_most(&topics, 4, "and")));
    }
    if !parts.is_empty() {
        parts.join("; ")
    } else if differences.shifts.iter().all(|shift| shift.judgement == Judgement::Same) {
        "all metrics are the same in each seed".to_owned()
    } else if differences.seeds < FEWEST_SEEDS {
        format!("no difference can be told from chance with fewer than {FEWEST_SEEDS} seeds")
    } else {
        "no outcome differs by more than chance and its tolerance".to_owned()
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
        if shift.judgement <= Judgement::SideEffect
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
    format!("{}\n{}", printable(&title), indented(&table(&leading(differences), sides, Names::OfFiles), 2))
}

/// How a table names its figures.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Names {
    Plain,
    /// As in CSV files, expectations and tolerances.
    OfFiles,
}

fn rows(shifts: &[&Shift], [was, is]: [&str; 2], names: Names) -> Vec<[String; 6]> {
    let mut rows = vec![["mean of", was, is, "change", &format!("{CONFIDENCE} % interval"), ""].map(str::to_owned)];
    for shift in shifts.iter().take(MOST_ROWS) {
        let Cells { was, is, difference, interval, result } = Cells::new(shift);
        let name = if names == Names::Plain { plain_name(shift) } else { shift.name.clone() };
        rows.push([name, was, is, difference, interval, result]);
    }
    rows
}

/// The lines below a table: how many rows it lacks, and what its faults and steps are.
fn notes(shifts: &[&Shift], names: Names) -> Vec<String> {
    let mut sources = SortedSet::new();
    for shift in shifts.iter().take(MOST_ROWS) {
        if let Some(((name, _), words)) = shift.name.split_once('.').zip(shift.words.source.as_ref())
            && names == Names::OfFiles
            && !shift.name.starts_with(words)
        {
            sources.insert(format!("{name}: {}", shorten(words, 100)));
        }
    }
    let rest = (shifts.len() > MOST_ROWS).then(|| format!("... {} more, see --json", shifts.len() - MOST_ROWS));
    rest.into_iter().chain(sources).collect()
}

/// A table for the terminal. It is empty without shifts.
pub fn table(shifts: &[&Shift], sides: [&str; 2], names: Names) -> String {
    if shifts.is_empty() {
        return String::new();
    }
    let rows =
        Vec::from_iter(rows(shifts, sides, names).into_iter().map(|row| row.map(|cell| printable(&cell).into_owned())));
    let mut text = columns(&rows, true);
    for note in notes(shifts, names) {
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
    for row in rows(shifts, sides, Names::OfFiles) {
        lines.push(format!("| {} |", row.map(|cell| escaped(&cell)).join(" | ")));
    }
    lines.insert(1, "| --- | ---: | ---: | ---: | ---: | --- |".to_owned());
    lines.extend(notes(shifts, Names::OfFiles).iter().map(|note| format!("\n{}", escaped(note))));
    lines.join("\n") + "\n\n"
}
