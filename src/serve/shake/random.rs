//! Random values, such as passwords and generated names. They can't be compared between runs.
//! But if two fields share one in each undisturbed run, they must do so in every run. And a field
//! that keeps its value during a step must also keep it under a fault.
//!
//! Values are compared by their words, so a password is also found in a URL, and behind base64.

use std::fmt;

use base64::prelude::{BASE64_STANDARD, Engine};
use clustersim_base::{SortedMap, SortedSet};
use serde::{Deserialize, Serialize};

use super::difference::Difference;
use super::reference::{Reference, plural_of};
use super::state::{Item, SECRET};

/// Words with fewer characters are too often equal by chance.
const SHORTEST_WORD: usize = 4;
/// A number with this many digits may be a Unix time or a date, if it begins like one.
const TIME_DIGITS: usize = 10;

/// A field of a group of objects. Both parts are masked.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct Place {
    pub object: String,
    pub path: String,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.path, self.object)
    }
}

/// A value as it is written, and its decoded text if it is base64.
struct Spellings(Vec<String>);

impl Spellings {
    fn of(value: &str) -> Spellings {
        let written = value.strip_prefix(SECRET).unwrap_or(value);
        let decoded = BASE64_STANDARD.decode(written).ok().and_then(|bytes| String::from_utf8(bytes).ok());
        Spellings([written.to_owned()].into_iter().chain(decoded).collect())
    }

    fn words(&self) -> Vec<&str> {
        let mut all = Vec::new();
        for text in &self.0 {
            let mut words = Vec::from_iter(text.split(|it: char| !it.is_alphanumeric()));
            words.retain(|word| word.len() >= SHORTEST_WORD);
            let is_mostly_punctuation = words.is_empty() && text.len() >= 2 * SHORTEST_WORD && !text.contains(' ');
            // Different certificates have equal parts, such as their dates.
            if is_mostly_punctuation || text.starts_with("-----BEGIN") {
                all.push(text.trim());
            } else {
                all.extend(words);
            }
        }
        all
    }

    /// Whether a word may be a time or a part of one. Two times are equal only if nothing delays
    /// the controller.
    fn may_be_time(&self, word: &str) -> bool {
        let is_number = word.bytes().all(|it| it.is_ascii_digit());
        if is_number && word.len() >= TIME_DIGITS {
            return ("17".."22").contains(&word);
        } else if is_number {
            return self.0.iter().all(|text| text != word);
        }
        let without_unit = ["ms", "µs", "ns", "s"].iter().find_map(|unit| word.strip_suffix(unit)).unwrap_or(word);
        without_unit.chars().all(|it| it.is_ascii_digit() || "TZ:.-".contains(it))
    }
}

/// All values of one run at one moment.
#[derive(Default)]
pub struct Snapshot(SortedMap<Place, Vec<Spellings>>);

impl Snapshot {
    pub fn of(items: &[&Item], reference: &Reference) -> Snapshot {
        let mut snapshot = Snapshot::default();
        for item in items {
            let object = reference.title(item);
            for (path, values) in &item.fields {
                let place = Place { object: object.clone(), path: reference.masked(path) };
                snapshot.0.entry(place).or_default().extend(values.iter().map(|value| Spellings::of(value)));
            }
            let name = Place { object, path: "metadata.name".to_owned() };
            snapshot.0.entry(name).or_default().push(Spellings::of(&item.name));
        }
        snapshot
    }

    fn values(&self, place: &Place) -> &[Spellings] {
        self.0.get(place).map_or(&[], Vec::as_slice)
    }

    fn contains(&self, place: &Place, word: &str) -> bool {
        self.values(place).iter().flat_map(|value| &value.0).any(|text| text.contains(word))
    }
}

/// A field that has another word in each undisturbed run.
#[derive(Clone, Serialize, Deserialize)]
pub struct RandomField {
    pub place: Place,
    /// The words that several runs have, such as the host in a URL.
    constant: SortedSet<String>,
    pub copies: Vec<SharedWith>,
    /// Whether a restart of the controller must leave the value as it is.
    pub is_durable: bool,
    /// Whether the value is still that of the stage before.
    pub is_kept: bool,
}

/// Another field that has the random word.
#[derive(Clone, Serialize, Deserialize)]
pub struct SharedWith {
    pub place: Place,
    /// A list or a group has several values. If this is false, one of them is enough.
    has_each_value: bool,
}

impl RandomField {
    fn find(place: &Place, runs: &[Snapshot]) -> Option<RandomField> {
        let mut seen = SortedSet::new();
        let mut constant = SortedSet::new();
        for run in runs {
            for word in SortedSet::from_iter(run.values(place).iter().flat_map(Spellings::words)) {
                if !seen.insert(word) {
                    constant.insert(word.to_owned());
                }
            }
        }
        let field =
            RandomField { place: place.clone(), constant, copies: Vec::new(), is_durable: false, is_kept: false };
        let varies = |run: &Snapshot| run.values(place).iter().any(|value| !field.varying_words(value).is_empty());
        runs.iter().all(varies).then_some(field)
    }

    fn varying_words<'v>(&self, value: &'v Spellings) -> Vec<&'v str> {
        value.words().into_iter().filter(|word| !self.constant.contains(*word)).collect()
    }

    fn random_words<'s>(&self, run: &'s Snapshot) -> Vec<&'s str> {
        let mut all = Vec::new();
        for value in run.values(&self.place) {
            all.extend(self.varying_words(value).into_iter().filter(|word| !value.may_be_time(word)));
        }
        all
    }

    fn find_copy(&self, other: &Place, runs: &[Snapshot]) -> Option<SharedWith> {
        for run in runs {
            if !self.random_words(run).iter().any(|word| run.contains(other, word)) {
                return None;
            }
        }
        let mut copy = SharedWith { place: other.clone(), has_each_value: true };
        copy.has_each_value = runs.iter().all(|run| self.agrees_with(&copy, run));
        Some(copy)
    }

    /// A field that is not set agrees: other comparisons report it.
    fn agrees_with(&self, copy: &SharedWith, run: &Snapshot) -> bool {
        let mut are_shared = Vec::new();
        for value in run.values(&self.place) {
            let words = self.varying_words(value);
            if !words.is_empty() {
                are_shared.push(words.iter().any(|word| run.contains(&copy.place, word)));
            }
        }
        !are_shared.contains(&false)
            || (!copy.has_each_value && are_shared.contains(&true))
            || run.values(&copy.place).is_empty()
    }

    fn has_changed(&self, before: &Snapshot, now: &Snapshot) -> bool {
        self.random_words(before).iter().any(|word| !now.contains(&self.place, word))
    }
}

/// Finds the random fields of the reference's last stage. `runs` has the end of that stage in each
/// run, and `before` the end of the stage before, if there is one.
pub fn learn(reference: &Reference, runs: &[Snapshot], before: &[Snapshot]) -> Vec<RandomField> {
    let Some(stage) = reference.stages.last() else { return Vec::new() };
    let has_fixed_number = |place: &&Place| stage.groups[&place.object].least == stage.groups[&place.object].most;
    let places = runs[0].0.keys().filter(has_fixed_number);
    let mut fields = Vec::from_iter(places.filter_map(|place| RandomField::find(place, runs)));
    let is_compared = |place: &Place| stage.groups[&place.object].is_custom || reference.writes(place);
    let all = Vec::from_iter(fields.iter().map(|field| field.place.clone()));
    let compared = Vec::from_iter(all.iter().filter(|place| is_compared(place)).cloned());
    for field in &mut fields {
        for other in if is_compared(&field.place) { &all } else { &compared } {
            if *other != field.place {
                field.copies.extend(field.find_copy(other, runs));
            }
        }
        field.is_durable = is_compared(&field.place) && is_durable(&field.place, reference);
        let keeps = |(old, new)| !field.random_words(old).is_empty() && !field.has_changed(old, new);
        field.is_kept = field.is_durable && !before.is_empty() && before.iter().zip(runs).all(keeps);
    }
    fields.retain(|field| field.is_durable || !field.copies.is_empty());
    fields
}

/// A controller may replace pods and objects with generated names. At each start, it may also renew
/// objects of its own, such as a lock or the certificate of its webhook.
fn is_durable(Place { object, path }: &Place, reference: &Reference) -> bool {
    let is_replaceable = plural_of(object) == "pods" || object.contains('*');
    let is_from_start = reference.stages[0].groups.get(object).is_some_and(|group| {
        let has_owner = group.fields.keys().any(|path| path.starts_with("metadata.ownerReferences"));
        !group.is_custom && !has_owner && group.fields.contains_key(path)
    });
    !is_replaceable && !is_from_start && !path.starts_with("metadata")
}

/// `before` is the last state in which the controller was at rest.
pub fn differences(fields: &[RandomField], before: &Snapshot, now: &Snapshot) -> Vec<Difference> {
    let mut all = SortedSet::new();
    for field in fields {
        for copy in field.copies.iter().filter(|copy| !field.agrees_with(copy, now)) {
            let first = (&field.place).min(&copy.place).clone();
            let other = (&field.place).max(&copy.place).clone();
            all.insert(Difference::Unequal { field: first, other });
        }
        if field.is_kept && field.has_changed(before, now) {
            all.insert(Difference::Changed { field: field.place.clone() });
        }
    }
    all.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::trial::Played;
    use super::*;

    const WORDS: [&str; 4] = ["k3v9xq", "p7m2zw", "c5n8rb", "h4t6dj"];

    fn site(name: &str, value: &str) -> Item {
        Item::site(name, json!({ "spec": { "key": value } }))
    }

    /// `state` makes the objects of two words, which are equal in undisturbed runs. Returns the
    /// differences of a run in which they are not.
    fn found(words: [&str; 4], state: &dyn Fn(&str, &str) -> Vec<Item>) -> String {
        let runs = words.map(|word| [Played { items: state(word, word), ..Played::default() }]);
        let reference = Reference::of(&[&runs[0], &runs[1], &runs[2]]);
        let compare = |second: &str| {
            let now = Snapshot::of(&Vec::from_iter(&state(words[3], second)), &reference);
            differences(&reference.stages[0].random, &Snapshot::default(), &now)
        };
        assert_eq!(compare(words[3]), []);
        compare(words[0]).iter().map(Difference::to_string).collect()
    }

    #[test]
    fn a_shared_value_must_stay_equal_in_each_spelling() {
        let spellings: [fn(&str) -> String; 4] = [
            str::to_owned,
            |word| format!("{SECRET}{}", BASE64_STANDARD.encode(word)),
            |word| format!("postgres://admin:{word}@database/shop"),
            |word| BASE64_STANDARD.encode(format!("user=admin\npassword={word}\n")),
        ];
        for first in spellings {
            for second in spellings {
                let text = found(WORDS, &|one, other| vec![site("a", &first(one)), site("b", &second(other))]);
                assert_eq!(text, "spec.key of sites/a no longer matches spec.key of sites/b");
            }
        }
    }

    #[test]
    fn a_port_is_found_in_an_address() {
        let state = |one: &str, other: &str| vec![site("a", one), site("b", &format!("server:{other}"))];
        assert_ne!(found(["31007", "30412", "32555", "30001"], &state), "");
    }

    #[test]
    fn a_reference_to_a_generated_name_must_stay_valid() {
        let state = |one: &str, other: &str| vec![site("a", &format!("b-{one}")), site(&format!("b-{other}"), "")];
        assert_eq!(found(WORDS, &state), "spec.key of sites/a no longer matches metadata.name of sites/b-*");
    }

    #[test]
    fn times_and_values_that_may_be_equal_by_chance_can_differ() {
        for (words, must_match) in [
            (["31007", "30412", "32555", "30001"], true),
            (["a!b#c$d%", "e!f#g$h%", "i!j#k$l%", "m!n#o$p%"], true),
            (["1798918501", "1798918507", "1798918508", "1798918520"], false),
            (["at-193501", "at-193507", "at-193508", "at-193520"], false),
            (["84719305521", "30958127746", "55120938471", "91827364550"], true),
            (["1.204ms", "3.871ms", "2.455ms", "9.012ms"], false),
            (["1", "2", "3", "4"], false),
            (["left", "right", "left", "right"], false),
        ] {
            let text = found(words, &|one, other| vec![site("a", one), site("b", other)]);
            assert_eq!(!text.is_empty(), must_match, "{words:?}");
        }
    }

    #[test]
    fn a_value_must_survive_only_the_steps_that_it_usually_survives() {
        let stage = |word: &str| Played { items: vec![site("a", word)], ..Played::default() };
        let runs = WORDS.map(|word| [stage(word), stage(word), stage(&word.to_uppercase())]);
        let reference = Reference::of(&[&runs[0], &runs[1], &runs[2]]);
        let [old, new] = ["f2g4s", "w8y6l"].map(|word| Snapshot::of(&[&site("a", word)], &reference));
        let count = |stage: usize, now| differences(&reference.stages[stage].random, &old, now).len();
        assert_eq!([count(1, &old), count(1, &new), count(2, &new)], [0, 1, 0]);
    }
}
