//! The terminal output of `sim regress` and `sim compare`: expectations, figures, then the first
//! second that differs, with the facts of both sides and their causes. What matters most to users
//! comes first.

use clustersim_analysis::chance::{Judgement, Shift};
use clustersim_base::text::printable;
use clustersim_base::words::{listed, plain_count, span};
use clustersim_base::{Duration, Order};

use super::baseline::{ChangedFigure, tolerance_words};
use super::difference::{FirstDifference, Side};
use super::{BaselineChanges, Case, ChangedExpectation, Check, Divergence, figures};
use crate::differences::{self, text::Names};
use crate::layout::{columns, indented};

/// The maximum number of figures per scenario in the output. The others are counted.
const MOST_FIGURES: usize = 20;
/// The same below a table of outcomes, unless the output is verbose.
const FEW_FIGURES: usize = 6;

/// All results and their totals. `bless` is the command that records new baselines.
pub fn suite(cases: &[Case], checks: &[Check], bless: &str, is_verbose: bool) -> String {
    let mut text = String::new();
    let width = cases.iter().map(|case| case.name.chars().count()).max().unwrap_or(0);
    for (case, check) in cases.iter().zip(checks) {
        text.push_str(&format!("{} {:width$}  {}\n", mark(check), case.name, result(case, check)));
        text.push_str(&indented(&(doubts(case) + &details(check, is_verbose)), 4));
    }
    text.push_str(&format!("{}\n", totals(checks)));
    if needs_blessing(checks) {
        text.push_str(&format!("to accept these results as baselines: {bless}\n"));
    }
    text
}

pub(super) fn doubts(case: &Case) -> String {
    crate::doubts::lines(case.doubts())
}

pub(super) fn needs_blessing(checks: &[Check]) -> bool {
    checks.iter().any(|check| matches!(check, Check::Missing | Check::Differs(_) | Check::Better(_)))
}

/// The headline with its seeds.
pub(super) fn result(case: &Case, check: &Check) -> String {
    match check.seeds() {
        0 | 1 => format!("seed {}: {}", case.seed, headline(check)),
        seeds => format!("{} ({seeds} seeds)", headline(check)),
    }
}

/// `3 unchanged, 1 different`.
pub(super) fn totals(checks: &[Check]) -> String {
    let count = |fits: fn(&Check) -> bool| checks.iter().filter(|check| fits(check)).count();
    let blessed = count(|check| matches!(check, Check::Blessed { .. }));
    let (missing, panicked) =
        (count(|check| matches!(check, Check::Missing)), count(|check| matches!(check, Check::Panicked(_))));
    let mut parts = Vec::new();
    for (number, words) in [
        (count(|check| matches!(check, Check::Same | Check::Alike(_))), "unchanged"),
        (count(|check| matches!(check, Check::Better(_))), "better"),
        (count(|check| matches!(check, Check::Differs(_))), "different"),
        (missing, "without a baseline"),
        (blessed, "recorded"),
        (panicked, "panicked"),
    ] {
        if number > 0 {
            parts.push(format!("{number} {words}"));
        }
    }
    parts.join(", ")
}

pub(super) fn mark(check: &Check) -> &'static str {
    if check.held() { "✓" } else { "✗" }
}

/// A result in one line.
pub fn headline(check: &Check) -> String {
    match check {
        Check::Same => "unchanged".to_owned(),
        Check::Alike(changes) if changes.example.is_some() => "unchanged, as far as the seeds can tell".to_owned(),
        Check::Alike(changes) if !explanation(changes).is_empty() => "unchanged in all outcomes".to_owned(),
        Check::Alike(_) => "unchanged".to_owned(),
        Check::Missing => "there is no baseline".to_owned(),
        Check::Panicked(words) => format!("the simulator panicked: {words}"),
        Check::Blessed { new: true, .. } => "recorded".to_owned(),
        Check::Blessed { changed: true, .. } => "recorded again".to_owned(),
        Check::Blessed { .. } => "recorded again, unchanged".to_owned(),
        Check::Differs(changes) | Check::Better(changes) => {
            let figures = changes.figures.iter().filter(|figure| !figure.tolerated).count();
            let mut parts = Vec::new();
            if !changes.violations.is_empty() {
                parts.push(plain_count(changes.violations.len(), "broken invariant"));
            }
            if !changes.expectations.is_empty() {
                parts.push(plain_count(changes.expectations.len(), "expectation"));
            }
            if figures > 0 {
                parts.push(plain_count(figures, "figure"));
            }
            match &changes.divergence {
                // The facts only explain the other differences.
                _ if changes.digest.is_none() => {}
                Divergence::None => parts.push("the digest".to_owned()),
                Divergence::At(difference) => parts.push(format!("the events from second {} on", difference.second)),
                Divergence::Between { to, .. } => {
                    parts.push(format!("the events from second {} on", to.saturating_sub(1)))
                }
            }
            let of_seeds = changes.differences.as_ref().filter(|it| it.differing().next().is_some());
            match (of_seeds.map(differences::text::headline), parts.is_empty()) {
                (None, true) => "differs from its baseline".to_owned(),
                (None, false) => format!("differs from its baseline in {}", listed(&parts)),
                (Some(metrics), true) => metrics,
                (Some(metrics), false) => format!("{metrics}; it also differs in {}", listed(&parts)),
            }
        }
    }
}

/// The differences, shown below the headline. Verbose output also has the figures that only
/// explain, and the first facts that differ.
pub fn details(check: &Check, is_verbose: bool) -> String {
    let Some(changes) = check.changes() else { return String::new() };
    let Some((table, differences)) = changes.table.as_ref().zip(changes.differences.as_ref()) else {
        return introduction(changes) + &of_one_seed(changes);
    };
    let mut shifts = notable(changes);
    let mut text = if shifts.is_empty() && !is_verbose { String::new() } else { table.text(is_verbose) };
    text +=
        &if check.held() { changes.expectations.iter().map(of_expectation).collect() } else { introduction(changes) };
    if is_verbose {
        shifts.extend(differences.shifts.iter().filter(|shift| shift.judgement == Judgement::SideEffect));
        text += &differences::text::table(&shifts, ["was", "is"], Names::OfFiles);
    } else {
        // A figure with a column says nothing new here.
        shifts.retain(|shift| table.columns.iter().all(|column| column.figure != shift.name));
        let told = Vec::from_iter(table.columns.iter().map(|it| (Some(it.outcome), &it.words.subject, it.judgement)));
        shifts.retain(|shift| !told.contains(&(shift.outcome, &shift.words.subject, shift.judgement)));
        shifts.truncate(FEW_FIGURES);
        text += &(differences::text::table(&shifts, ["was", "is"], Names::Plain) + &explanation(changes));
    }
    text += &hints(changes);
    if (is_verbose || changes.digest.is_some()) && !check.held() { text + &of_one_seed(changes) } else { text }
}

fn explanation(changes: &BaselineChanges) -> String {
    differences::text::explanation(changes.differences.as_slice())
}

/// The figures that differ over the seeds, or may.
pub(super) fn notable(changes: &BaselineChanges) -> Vec<&Shift> {
    let all = changes.differences.iter().flat_map(|differences| &differences.shifts);
    all.filter(|shift| shift.judgement <= Judgement::Suspect).collect()
}

pub(super) fn hints(changes: &BaselineChanges) -> String {
    let mut text = String::new();
    if let Some(length) = changes.old_length {
        text += &format!("compared in runs of the baseline's duration, {}\n", span(length));
    }
    if let Some(seeds) = changes.more_seeds {
        text += &format!("a rare event was judged by {seeds} seeds of the scenario\n");
    }
    if changes.in_old_order {
        text.push_str("compared in the baseline's order of workloads: in the new one, pods start on other nodes\n");
    }
    if notable(changes).iter().any(|shift| shift.judgement == Judgement::Suspect) {
        text.push_str("a baseline of the old scenario with more --seeds would decide what is perhaps worse\n");
    }
    if let Some(command) = &changes.example {
        text.push_str(&format!("see it: {}\n", printable(command)));
    }
    text
}

/// The lines about the scenario, its invariants and its expectations.
pub(super) fn introduction(changes: &BaselineChanges) -> String {
    let mut text = String::new();
    if changes.other_scenario {
        text.push_str("the scenario, or a setting, has changed since the baseline was recorded\n");
    }
    for violation in &changes.violations {
        text.push_str(&format!("a broken invariant: {violation}\n"));
    }
    for expectation in &changes.expectations {
        text.push_str(&of_expectation(expectation));
    }
    if !changes.figures.is_empty() && !text.is_empty() {
        text.push('\n');
    }
    text
}

/// The figures, the facts and the digest of the first seed.
pub(super) fn of_one_seed(changes: &BaselineChanges) -> String {
    let mut text = String::new();
    if !changes.figures.is_empty() {
        text.push_str(&of_figures(&changes.figures));
    }
    match &changes.divergence {
        Divergence::None => {}
        Divergence::At(difference) => {
            text.push('\n');
            text.push_str(&of_difference(difference, ["was", "is"]));
        }
        Divergence::Between { from, to, why, is } => {
            text.push_str(&format!(
                "\nthe first difference is between {from} s and {to} s; the events of the baseline are not available: {why}\n"
            ));
            text.push_str(&of_side("is", is, ""));
        }
    }
    if let Some((was, is)) = &changes.digest {
        text.push_str(&format!("\ndigest was {was}\n       is  {is}\n"));
    }
    text
}

/// How much a figure matters to users, the most important first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Weight {
    /// Lost pods and requests.
    Loss,
    /// Times, and everything else.
    Time,
    /// Totals of the run, and successful requests.
    Count,
}

impl Weight {
    fn from_name(figure: &str) -> Weight {
        let last = figure.rsplit('.').next().unwrap_or(figure);
        let is_loss = ["unavailable", "down", "refused", "reset", "timeout", "failed"];
        if figure.starts_with("counts.") || (figure.starts_with("traffic.") && last == "ok") {
            Weight::Count
        } else if is_loss.iter().any(|start| last.starts_with(start)) {
            Weight::Loss
        } else {
            Weight::Time
        }
    }
}

fn of_figures(changed: &[ChangedFigure]) -> String {
    // Figures beyond their tolerance come first. The sort is stable.
    let mut sorted: Vec<&ChangedFigure> = changed.iter().collect();
    sorted.order_by_key(|figure| (figure.tolerated, Weight::from_name(&figure.name)));
    let mut rows = vec![["figure", "was", "is", "change", "tolerance", ""].map(str::to_owned)];
    for figure in sorted.into_iter().take(MOST_FIGURES) {
        rows.push([
            figure.name.clone(),
            figures::shown(figure.was),
            figures::shown(figure.is),
            figures::change(figure.was, figure.is),
            tolerance_words(figure.tolerance),
            if figure.tolerated { "tolerated" } else { figure.unit }.to_owned(),
        ]);
    }
    let mut text = columns(&rows, true);
    if changed.len() > MOST_FIGURES {
        text.push_str(&format!("... {} more\n", changed.len() - MOST_FIGURES));
    }
    text
}

fn of_expectation(expectation: &ChangedExpectation) -> String {
    let words = |held: Option<Option<bool>>| match held {
        None => "was not there",
        Some(None) => "was not reached",
        Some(Some(true)) => "passed",
        Some(Some(false)) => "failed",
    };
    let now = match expectation.is {
        None => "is gone",
        Some(None) => "is not reached",
        Some(Some(true)) => "passes",
        Some(Some(false)) => "fails",
    };
    let seen = if expectation.seen.is_empty() { String::new() } else { format!(" ({})", expectation.seen) };
    let (description, seen) = (printable(&expectation.description), printable(&seen));
    format!("expectation \"{description}\": {}, now it {now}{seen}\n", words(expectation.was))
}

/// The first second that differs. `names` are the names of both sides.
pub fn of_difference(difference: &FirstDifference, names: [&str; 2]) -> String {
    let mut text = String::new();
    if let Some(unworded) = &difference.unworded {
        let revision =
            |revision: Option<u64>| revision.map_or_else(String::new, |revision| format!(" (revision {revision})"));
        text.push_str(&format!(
            "first difference in second {}, only in numbers: at {} s {}\n  {}{}, {}{}\n",
            difference.second,
            seconds(unworded.at),
            printable(&unworded.sentence),
            names[0],
            revision(unworded.was),
            names[1],
            revision(unworded.is),
        ));
    }
    let Some(worded) = &difference.worded else {
        if text.is_empty() {
            text.push_str("the events differ only in the template hashes in the names of pods and ReplicaSets\n");
        }
        return text;
    };
    let others = if worded.same > 0 {
        format!("; {} of that second {} on both sides", plain_count(worded.same, "fact"), are(worded.same))
    } else {
        String::new()
    };
    let first = if difference.unworded.is_some() { "first difference in words" } else { "first difference" };
    text.push_str(&format!(
        "{first} in second {} ({} s to {} s){others}\n",
        worded.second,
        worded.second,
        worded.second + 1
    ));
    text.push_str(&of_side(names[0], &worded.was, names[1]));
    text.push_str(&of_side(names[1], &worded.is, names[0]));
    text
}

/// The facts of one side with their causes. `other` is the name of the other side.
fn of_side(name: &str, side: &Side, other: &str) -> String {
    let mut text = format!("  {name}:\n");
    if side.facts.is_empty() {
        text.push_str("    nothing else\n");
    }
    for fact in &side.facts {
        let elsewhere = fact.elsewhere.map_or_else(String::new, |at| format!("  [{other}: at {} s]", seconds(at)));
        text.push_str(&format!("    {:>9} s  {}{elsewhere}\n", seconds(fact.at), printable(&fact.sentence)));
        for cause in &fact.causes {
            text.push_str(&format!("                 because {}\n", printable(cause)));
        }
    }
    if side.more > 0 {
        text.push_str(&format!("    ... {} more\n", side.more));
    }
    text
}

/// Seconds with three decimal places, rounded down: `160.403`.
pub fn seconds(at: Duration) -> String {
    let millis = at.nanos() / 1_000_000;
    format!("{}.{:03}", millis / 1000, millis % 1000)
}

fn are(number: usize) -> &'static str {
    if number == 1 { "is" } else { "are" }
}
