//! The sentences that say which option is better.

use clustersim_analysis::chance::{FEWEST_SEEDS, Judgement, Shift};
use clustersim_analysis::metrics::OutcomeKind;
use clustersim_analysis::options::{Balance, counterweights};
use clustersim_base::words::{at_most, listed};

use super::{MOST_RANKED, OptionTable, Pairing};
use crate::differences::text::{distinct, plain_name, topic};

const RARER: &str = "has rarer but larger losses";
const SMALLER: &str = "has smaller but more frequent losses";

pub(super) fn about(table: &OptionTable, told: &[Pairing], has_equal_lengths: bool) -> Vec<String> {
    if table.labels.len() < 2 {
        return Vec::new();
    }
    if table.seeds < FEWEST_SEEDS {
        return vec![format!("No difference can be told from chance with fewer than {FEWEST_SEEDS} seeds.")];
    }
    let mut all = Vec::new();
    if !has_equal_lengths {
        all.push("Only options of the same duration are compared, since it changes the shares.".to_owned());
    } else if table.labels.len() > MOST_RANKED {
        all.push(format!("More than {MOST_RANKED} options are not ranked."));
    } else if table.labels.len() > 2 && table.differing.is_none() {
        return vec!["No outcome differs by more than chance and its tolerance.".to_owned()];
    } else if table.labels.len() > 2 && told.len() < 2 {
        all.extend(ranking(table));
    }
    all.extend(told.iter().map(|pairing| of_pair(table, pairing)));
    all.truncate(2);
    all
}

fn ranking(table: &OptionTable) -> Option<String> {
    let names = Vec::from_iter(table.unbeaten().into_iter().map(|option| table.name(option)));
    match names.len() {
        0 => None,
        1 => Some(format!("The best option is {}: each other one is beaten.", names[0])),
        all if all == table.labels.len() => Some("No option beats another in all outcomes.".to_owned()),
        _ => Some(format!("No other option beats {}.", at_most(&names, 6, "or"))),
    }
}

impl OptionTable {
    /// `replicas=4` in a sweep of one setting, or else the label.
    fn name(&self, option: usize) -> String {
        let label = &self.labels[option];
        match &self.settings[..] {
            [setting] if !label.contains('=') => format!("{setting}={label}"),
            [] | [_] => label.clone(),
            [_, _, ..] => format!("({label})"),
        }
    }
}

fn of_pair(table: &OptionTable, pairing: &Pairing) -> String {
    let [was, is] = [pairing.was, pairing.is].map(|option| table.name(option));
    let shifts = &pairing.shifts;
    let with = |judgement: Judgement| shifts.iter().filter(move |shift| shift.judgement == judgement);
    let gains = phrases(shifts, Judgement::Better);
    let losses = phrases(shifts, Judgement::Worse);
    match Balance::of(shifts) {
        Balance::Alike => {
            let suspects = distinct(with(Judgement::Suspect).map(topic));
            if suspects.is_empty() {
                format!("No outcome of {is} differs from {was} by more than chance and its tolerance.")
            } else {
                format!("Against {was}, {is} may be worse in {}. More seeds would tell.", listed(&suspects))
            }
        }
        Balance::Better => format!("Against {was}, {is} is better: it {}.", listed(&gains)),
        Balance::Worse => format!("Against {was}, {is} is worse: it {}.", listed(&losses)),
        Balance::TradeOff => {
            let both = match with(Judgement::TradeOff).next().map(Shift::direction) {
                Some(Judgement::Better) => listed(&[vec![RARER.to_owned()], gains, losses].concat()),
                Some(_) => listed(&[vec![SMALLER.to_owned()], gains, losses].concat()),
                None => format!("{}, but it {}", listed(&gains), listed(&losses)),
            };
            format!("Against {was}, {is} is a trade-off: it {both}.")
        }
        Balance::Open => {
            let open = listed(&distinct(counterweights(shifts).into_iter().map(topic)));
            let (proven, other) = if losses.is_empty() { (gains, "worse") } else { (losses, "better") };
            format!("Against {was}, {is} {}, but it may be {other} in {open}: more seeds would tell.", listed(&proven))
        }
        Balance::Incomparable => {
            let lone = distinct(with(Judgement::Gone).chain(with(Judgement::New)).map(plain_name));
            format!("It is unknown whether {is} or {was} is better: only one has {}.", at_most(&lone, 2, "and"))
        }
    }
}

/// What an option does better, or worse. An outcome that has moved both ways is named by its
/// figures.
fn phrases(all: &[Shift], judgement: Judgement) -> Vec<String> {
    let is_better = judgement == Judgement::Better;
    let opposite = if is_better { Judgement::Worse } else { Judgement::Better };
    let mut found = Vec::new();
    let mut figures = Vec::new();
    for shift in all.iter().filter(|shift| shift.judgement == judgement) {
        let is_mixed = all.iter().any(|other| other.outcome == shift.outcome && other.judgement == opposite);
        match shift.outcome {
            Some(outcome) if !is_mixed => found.push(phrase(outcome, shift, all)),
            Some(_) | None => figures.push(plain_name(shift)),
        }
    }
    if !figures.is_empty() {
        found.push(format!("is {} in {}", if is_better { "better" } else { "worse" }, at_most(&figures, 3, "and")));
    }
    distinct(found.into_iter())
}

fn phrase(outcome: OutcomeKind, shift: &Shift, all: &[Shift]) -> String {
    let [better, worse] = match outcome {
        OutcomeKind::Expectations => ["meets an expectation more often", "fails an expectation more often"],
        OutcomeKind::Availability => ["is more available", "is less available"],
        OutcomeKind::FailedRequests => ["fails fewer requests", "fails more requests"],
        OutcomeKind::WorstIncident => ["has a milder worst incident", "has a graver worst incident"],
        OutcomeKind::LostWork => ["loses less work", "loses more work"],
        OutcomeKind::Latency => ["responds faster", "responds more slowly"],
        OutcomeKind::ChangeTime => ["finishes a change sooner", "takes longer for a change"],
        OutcomeKind::JobTime => ["finishes jobs sooner", "takes longer for jobs"],
        OutcomeKind::Cost if shift.metric.is_total() => ["fits more pods", "fits fewer pods"],
        OutcomeKind::Cost => return price(shift, all),
    };
    (if shift.judgement == Judgement::Better { better } else { worse }).to_owned()
}

fn price(shift: &Shift, all: &[Shift]) -> String {
    let direction = if shift.judgement == Judgement::Better { "less" } else { "more" };
    let prices = all.iter().filter(|other| other.outcome == shift.outcome && other.judgement.differs()).count();
    if prices > 1 || shift.statistic.is_share() || shift.was <= 0 {
        return format!("costs {direction}");
    }
    format!("costs {:.0} % {direction}", (100.0 * shift.difference as f64 / shift.was as f64).abs())
}
