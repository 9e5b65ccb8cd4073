//! Finds the first second in which two runs differ, and what each run has there that the other
//! doesn't, with causes.
//!
//! The names of pods and ReplicaSets contain a hash of the pod template, so that any change of a
//! template changes them. These hashes are ignored.

use clustersim_base::{Duration, SortedMap, SortedSet};

use super::facts::Facts;

/// The maximum number of facts in the output for each side. The others are counted.
const MOST_SHOWN: usize = 8;

/// The result of comparing the facts of two runs.
pub enum DifferenceSearch {
    /// All facts are the same.
    Equal,
    /// The facts that both sides kept are the same, but one side did not keep all.
    Incomplete,
    Difference(Box<FirstDifference>),
}

/// The first difference between two runs. If there is neither `unworded` nor `worded`, they differ
/// only in template hashes.
pub struct FirstDifference {
    /// The first second with any difference, even in numbers that sentences don't show.
    pub second: u64,
    /// The first fact that differs in that second, if the sentences of that second are all the
    /// same.
    pub unworded: Option<Unworded>,
    /// The first second in which sentences or their times differ, if there is one.
    pub worded: Option<Second>,
}

/// A fact with the same sentence in both runs, but with other numbers.
pub struct Unworded {
    pub at: Duration,
    pub sentence: String,
    pub was: Option<u64>,
    pub is: Option<u64>,
}

/// The differences within one second.
pub struct Second {
    pub second: u64,
    /// The number of facts that both runs have in that second.
    pub same: usize,
    pub was: Side,
    pub is: Side,
}

/// The facts that only one of the runs has.
pub struct Side {
    pub facts: Vec<ExplainedFact>,
    /// The number of further facts.
    pub more: usize,
}

/// A fact with its causes.
pub struct ExplainedFact {
    pub at: Duration,
    pub sentence: String,
    /// Each completes a sentence after "because". They go back to the first cause, or to one that
    /// was shown above.
    pub causes: Vec<String>,
    /// When the other run has the same sentence, if it has.
    pub elsewhere: Option<Duration>,
}

/// Compares the facts of two runs.
pub fn first(was: &Facts, is: &Facts) -> DifferenceSearch {
    let shared = was.len().min(is.len());
    let differs = |index: usize| was.points[index].mark != is.points[index].mark;
    let is_renamed = |index: usize| {
        let (before, after) = (was.sentence(index), is.sentence(index));
        was.points[index].at == is.points[index].at
            && before != after
            && without_hashes(&before) == without_hashes(&after)
    };
    let renamed = (0..shared).find(|&index| differs(index));
    let parted = (renamed.unwrap_or(shared)..shared).find(|&index| differs(index) && !is_renamed(index));
    let Some(index) = parted.or((was.len() != is.len()).then_some(shared)) else {
        return match renamed {
            _ if !(was.complete && is.complete) => DifferenceSearch::Incomplete,
            None => DifferenceSearch::Equal,
            Some(index) => {
                let second = second_at(was, is, index);
                DifferenceSearch::Difference(Box::new(FirstDifference { second, unworded: None, worded: None }))
            }
        };
    };
    let ends = |facts: &Facts| index >= facts.len() && !facts.complete;
    if ends(was) || ends(is) {
        return DifferenceSearch::Incomplete;
    }
    let second = second_at(was, is, index);
    let same_words =
        |index: usize| was.points[index].at == is.points[index].at && words(was, index) == words(is, index);
    let words_part = (index..shared).find(|&index| !same_words(index)).or_else(|| {
        let cut = (was.len() < is.len() && !was.complete) || (is.len() < was.len() && !is.complete);
        (was.len() != is.len() && !cut).then_some(shared)
    });
    let worded = words_part.map(|index| (second_at(was, is, index), index));
    let unworded = worded.is_none_or(|(other, _)| other != second).then(|| Unworded {
        at: was.points[index].at,
        sentence: was.sentence(index),
        was: was.points[index].revision,
        is: is.points[index].revision,
    });
    let worded = worded.map(|(second, index)| facts_of(was, is, second, index));
    DifferenceSearch::Difference(Box::new(FirstDifference { second, unworded, worded }))
}

/// The sentence of a fact as it is compared.
fn words(facts: &Facts, index: usize) -> String {
    without_hashes(&facts.sentence(index))
}

/// Replaces the template hashes in names: `web-6c4cb44cb4-9qz28` becomes `web-*-9qz28`.
fn without_hashes(sentence: &str) -> String {
    // A hash is a number of 32 bits whose digits are replaced by these characters (apimachinery
    // `pkg/util/rand`, SafeEncodeString).
    let is_hash = |part: &str| (6..=10).contains(&part.len()) && part.bytes().all(|byte| b"456789bcdf".contains(&byte));
    let word = |word: &str| -> String {
        let parts = word.split('-').enumerate();
        parts.map(|(at, part)| if at > 0 && is_hash(part) { "*" } else { part }).collect::<Vec<_>>().join("-")
    };
    sentence.split(' ').map(word).collect::<Vec<_>>().join(" ")
}

/// The facts of a run in one second, for when the other run's are not known.
pub fn facts_in(facts: &Facts, second: u64) -> Side {
    let range = range(facts, second);
    explained(facts, &range.collect::<Vec<_>>(), &SortedMap::new())
}

fn second_at(was: &Facts, is: &Facts, index: usize) -> u64 {
    let at = |facts: &Facts| facts.points.get(index).map(|point| point.at);
    [at(was), at(is)].into_iter().flatten().min().expect("one side has this fact").as_secs()
}

fn range(facts: &Facts, second: u64) -> std::ops::Range<usize> {
    let from = facts.points.partition_point(|point| point.at.as_secs() < second);
    from..facts.points.partition_point(|point| point.at.as_secs() <= second)
}

/// The facts of a second that only one run has. `parted` is the first fact that differs.
fn facts_of(was: &Facts, is: &Facts, second: u64, parted: usize) -> Second {
    let named = |facts: &Facts| -> Vec<(usize, (Duration, String))> {
        range(facts, second).map(|index| (index, (facts.points[index].at, words(facts, index)))).collect()
    };
    let (left, right) = (named(was), named(is));
    let mut counts: SortedMap<&(Duration, String), i64> = SortedMap::new();
    for (_, name) in &right {
        *counts.entry(name).or_default() += 1;
    }
    let mut same = 0;
    let mut only_was = Vec::new();
    for (index, name) in &left {
        match counts.get_mut(name) {
            Some(count) if *count > 0 => {
                *count -= 1;
                same += 1;
            }
            _ => only_was.push(*index),
        }
    }
    let mut only_is = Vec::new();
    // Of equal facts, the last ones are the surplus.
    for (index, name) in right.iter().rev() {
        if let Some(count) = counts.get_mut(name).filter(|count| **count > 0) {
            *count -= 1;
            only_is.push(*index);
        }
    }
    only_is.reverse();
    if only_was.is_empty() && only_is.is_empty() {
        // Both runs have the same facts in another order.
        only_was.push(parted);
        only_is.push(parted);
    }
    let elsewhere = |from: &Facts, indexes: &[usize], other: &Facts| elsewhere(from, indexes, other, second);
    Second {
        second,
        same,
        was: explained(was, &only_was, &elsewhere(was, &only_was, is)),
        is: explained(is, &only_is, &elsewhere(is, &only_is, was)),
    }
}

/// For sentences that only this run has in this second: the first time at which only the other run
/// has them.
fn elsewhere(facts: &Facts, indexes: &[usize], other: &Facts, second: u64) -> SortedMap<String, Duration> {
    let wanted: SortedSet<String> = indexes.iter().take(MOST_SHOWN).map(|&index| words(facts, index)).collect();
    let times = |facts: &Facts| -> Vec<(String, Duration)> {
        let from = facts.points.partition_point(|point| point.at.as_secs() < second);
        let named = (from..facts.len()).map(|index| (words(facts, index), facts.points[index].at));
        named.filter(|(sentence, _)| wanted.contains(sentence)).collect()
    };
    let here: SortedSet<(String, Duration)> = times(facts).into_iter().collect();
    let mut first = SortedMap::new();
    for (sentence, at) in times(other).into_iter().filter(|found| !here.contains(found)) {
        first.entry(sentence).or_insert(at);
    }
    first
}

fn explained(facts: &Facts, indexes: &[usize], elsewhere: &SortedMap<String, Duration>) -> Side {
    let mut known = SortedSet::new();
    let facts = indexes.iter().take(MOST_SHOWN).map(|&index| {
        known.insert(index);
        let mut causes = Vec::new();
        let mut next = facts.points[index].cause;
        while let Some(cause) = next.map(|cause| cause as usize) {
            let above = !known.insert(cause);
            next = facts.points[cause].cause.filter(|_| !above);
            let see = if above && facts.points[cause].cause.is_some() { " (see above)" } else { "" };
            causes.push(format!("{}{see}", facts.reason(cause)));
        }
        let elsewhere = elsewhere.get(&words(facts, index)).copied();
        ExplainedFact { at: facts.points[index].at, elsewhere, sentence: facts.sentence(index), causes }
    });
    Side { facts: facts.collect(), more: indexes.len().saturating_sub(MOST_SHOWN) }
}

#[cfg(test)]
mod tests {
    use super::without_hashes;

    #[test]
    fn template_hashes_are_ignored_and_other_parts_of_names_are_not() {
        for (sentence, expected) in [
            ("web-6c4cb44cb4-9qz28 was created", "web-*-9qz28 was created"),
            ("ReplicaSet web-5c79bf6766 had 1 of 2 pods", "ReplicaSet web-* had 1 of 2 pods"),
            ("6c4cb44cb4 on worker-3, db-0, my-nginx, web-9qz28", "6c4cb44cb4 on worker-3, db-0, my-nginx, web-9qz28"),
        ] {
            assert_eq!(without_hashes(sentence), expected);
        }
    }
}
