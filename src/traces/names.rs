//! Turns the names of a trace into names that Kubernetes accepts.

use clustersim_base::words::count;
use clustersim_base::{Map, Name, Order, Set, SortedMap};
use clustersim_manifest::{InputError, short};
use clustersim_objects::validation::label_value;

use crate::pods::PodRows;
use crate::{Findings, Text, line_start};

/// A name that is changed keeps this many bytes, which leaves room for a number.
const KEPT: usize = 52;

/// Whether this is a valid DNS label (RFC 1123).
pub fn is_label(text: &str) -> bool {
    let inner = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    !text.is_empty() && text.len() <= 63 && text.bytes().all(inner) && !text.starts_with('-') && !text.ends_with('-')
}

/// Reports names that occur twice. Each comes with its line.
pub fn refuse_repeated(text: &Text, mut names: Vec<(&str, u32)>, noun: &str, findings: &mut Findings) {
    names.order();
    for pair in names.windows(2).filter(|pair| pair[0].0 == pair[1].0 && !pair[0].0.is_empty()) {
        let message = format!("the {noun} \"{}\" is already defined in line {}", short(pair[0].0), pair[0].1);
        findings.errors.push(InputError::new(&text.shown, Some(line_start(pair[1].1)), "", message));
    }
}

/// Makes all names valid and different. A valid name stays, unless it has occurred before. Returns
/// a sentence about the changes.
pub fn mend(names: Vec<&mut Name>, is_valid: fn(&str) -> bool, noun: &str) -> Option<String> {
    let mut taken: Set<Name> = Set::with_capacity_and_hasher(names.len(), Default::default());
    let wrong = Vec::from_iter(names.into_iter().filter(|name| !is_valid(name) || !taken.insert(Name::clone(name))));
    let changed = count(wrong.len(), noun);
    let mut numbers: Map<Name, u32> = Map::default();
    let mut sentence = None;
    for name in wrong {
        let letters = name.chars().map(|it| if it.is_ascii_alphanumeric() { it.to_ascii_lowercase() } else { '-' });
        let letters = String::from_iter(letters.take(KEPT));
        let stem = Name::new(Some(letters.trim_matches('-')).filter(|stem| !stem.is_empty()).unwrap_or(noun));
        let mut new = stem.clone();
        while !taken.insert(new.clone()) {
            let number = numbers.entry(stem.clone()).or_insert(1);
            *number += 1;
            new = format!("{stem}-{number}").into();
        }
        sentence.get_or_insert_with(|| {
            format!("{changed} got another name, to be valid and unique: \"{}\" is {new}", short(name))
        });
        *name = new;
    }
    sentence
}

impl PodRows {
    /// Tells apart the gangs of rows with equal names. Until now, their `size` is their line.
    fn mend_gangs(&mut self) {
        let mut lines: Map<Name, u32> = Map::default();
        for gang in self.rows.iter_mut().filter_map(|row| row.hints.as_mut()?.gang.as_mut()) {
            let line = std::mem::take(&mut gang.size);
            if *lines.entry(gang.name.clone()).or_insert(line) != line {
                gang.name = format!("{}-line-{line}", gang.name).into();
            }
        }
    }

    /// Mends the names of the pods, of their gangs and of their queues.
    pub fn mend_names(&mut self, text: &Text, findings: &mut Findings) {
        self.mend_gangs();
        let of_pods = mend(self.rows.iter_mut().map(|row| &mut row.name).collect(), is_label, "pod");
        let mut queues = SortedMap::from_iter(self.shapes.iter().map(|it| (it.queue.clone(), it.queue.clone())));
        let of_queues = mend(queues.values_mut().collect(), |name| label_value(name).is_none(), "queue");
        for shape in &mut self.shapes {
            shape.queue = queues[&shape.queue].clone();
        }
        for sentence in of_pods.into_iter().chain(of_queues) {
            findings.warn(text, None, sentence);
        }
    }
}

#[cfg(test)]
mod tests {
    use clustersim_base::random::Seed;

    use super::*;

    #[test]
    fn any_names_become_valid_and_different_and_good_ones_stay() {
        let mut chance = Seed(1).stream("names");
        let parts = ["job", "Job", "-", "_", "2", "é", "", "a-very-long-name-of-a-training-job"];
        let before = Vec::from_iter((0..2000).map(|_| Name::from([(); 3].map(|()| parts[chance.index(8)]).concat())));
        let mut after = before.clone();
        mend(after.iter_mut().collect(), is_label, "pod").unwrap();
        assert!(after.iter().all(|name| is_label(name)));
        assert_eq!(Set::from_iter(&after).len(), after.len());
        for (position, name) in before.iter().enumerate().filter(|(at, it)| is_label(it) && !before[..*at].contains(it))
        {
            assert_eq!(after[position], *name);
        }
    }
}
