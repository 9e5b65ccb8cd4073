//! Values that a chart makes anew in each rendering.

use std::ops::Range;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use clustersim_base::words::some_of;
use clustersim_manifest::{Node, Step, Value};
use clustersim_whatif::change::input::Input;
use clustersim_whatif::change::inputs::first_difference;

/// Charts make passwords and certificates at random, and mostly keep those that the cluster has.
/// `repeated` has a second rendering of each side.
pub fn keep_random_values([old, new]: [&mut Input; 2], repeated: [&Input; 2]) {
    let [old_again, again] = repeated;
    let mut names = Vec::new();
    for document in &mut new.documents {
        let same = [again, &*old, old_again].map(|input| input.documents.iter().find(|it| it.id() == document.id()));
        if let [Some(again), Some(old), Some(old_again)] = same
            && keep(&mut document.node, [&again.node, &old.node, &old_again.node])
        {
            names.push(document.title());
        }
    }
    fix_restart_marks(old, old_again, "earlier");
    fix_restart_marks(new, again, "anew");
    let names = Some(some_of(names.into_iter())).filter(|names| !names.is_empty());
    new.assumptions.extend(names.map(|names| format!("values that differ in each rendering don't change: {names}")));
}

/// Gives the random annotations and labels of pod templates a fixed text. They still start a
/// rollout, and the names of the pods are the same in each run of `sim`.
fn fix_restart_marks(input: &mut Input, again: &Input, text: &str) {
    for document in &mut input.documents {
        let Some(other) = again.documents.iter().find(|it| it.id() == document.id()) else { continue };
        for field in ["spec.template.metadata.annotations", "spec.template.metadata.labels"] {
            let marks = [&*document, other].map(|it| it.node.at(field).map(Node::to_json).unwrap_or_default());
            for (key, value) in marks[0].as_object().into_iter().flatten() {
                let is_plain = !key.contains(['"', '\\']) && !key.is_empty() && value.is_string();
                if is_plain && marks[1][key] != *value {
                    document.set(&format!("{field}[\"{key}\"]"), text);
                }
            }
        }
    }
}

/// Copies the old values that are random on both sides. Those in a pod template stay: they are
/// there to start a rollout.
fn keep(new: &mut Node, others @ [again, old, old_again]: [&Node; 3]) -> bool {
    let children: Vec<(Step, &mut Node)> = match &mut new.value {
        Value::Map(entries) => entries.iter_mut().map(|it| (Step::Key(it.key.clone()), &mut it.node)).collect(),
        Value::List(items) => items.iter_mut().enumerate().map(|(index, it)| (Step::Index(index), it)).collect(),
        value => {
            let is_random = *value != again.value && first_difference(old, old_again).is_some();
            if is_random {
                *value = match (&*value, others.map(Node::as_str)) {
                    (Value::String(new), [Some(again), Some(old), Some(old_again)]) => {
                        Value::String(keep_in_text([new, again, old, old_again]))
                    }
                    _ => old.value.clone(),
                };
            }
            return is_random;
        }
    };
    let mut has_kept = false;
    for (step, child) in children.into_iter().filter(|(_, child)| child.at("spec.containers").is_none()) {
        if let [Some(again), Some(old), Some(old_again)] = others.map(|node| node.child(&step)) {
            has_kept |= keep(child, [again, old, old_again]);
        }
    }
    has_kept
}

/// The new text with the old random words. The order is that of [`keep`].
fn keep_in_text(texts: [&str; 4]) -> String {
    let decoded = texts.map(|text| String::from_utf8(STANDARD.decode(text).ok()?).ok().filter(|it| !it.is_empty()));
    if let [Some(new), Some(again), Some(old), Some(old_again)] = &decoded {
        return STANDARD.encode(keep_in_text([new, again, old, old_again]));
    } else if texts.iter().all(|text| text.starts_with("-----BEGIN")) {
        return texts[2].to_owned();
    }
    let is_separator = |letter: char| !letter.is_alphanumeric();
    let [new, again, old, old_again] = texts.map(|text| Vec::from_iter(text.split_inclusive(is_separator)));
    let mut places = random_words(&new, &again);
    let mut earlier = random_words(&old, &old_again);
    if places.len() != earlier.len() {
        places = vec![random_middle(&new, &again)];
        earlier = vec![random_middle(&old, &old_again)];
    }
    let mut kept = new;
    for (place, earlier) in places.into_iter().zip(earlier).rev() {
        kept.splice(place, old[earlier].iter().copied());
    }
    kept.concat()
}

/// The places in which two renderings differ.
fn random_words(one: &[&str], other: &[&str]) -> Vec<Range<usize>> {
    if one.len() != other.len() {
        return vec![random_middle(one, other)];
    }
    (0..one.len()).filter(|at| one[*at] != other[*at]).map(|at| at..at + 1).collect()
}

/// The words between the beginning and the end that two renderings share.
fn random_middle(one: &[&str], other: &[&str]) -> Range<usize> {
    let start = one.iter().zip(other).take_while(|(a, b)| a == b).count();
    let shared_end = one[start..].iter().rev().zip(other[start..].iter().rev()).take_while(|(a, b)| a == b).count();
    start..one.len() - shared_end
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The new value after [`keep`]. The renderings are two of the new side, then two of the old
    /// one.
    fn kept(renderings: [serde_json::Value; 4]) -> serde_json::Value {
        let [mut new, again, old, old_again] = renderings.map(|value| Node::from_json(&value));
        keep(&mut new, [&again, &old, &old_again]);
        new.to_json()
    }

    #[test]
    fn only_a_value_that_is_random_on_both_sides_keeps_its_old_text() {
        for (renderings, expected) in [
            (["a", "b", "c", "d"], "c"),
            (["a", "a", "c", "c"], "a"),
            (["a", "a", "c", "d"], "a"),
            (["a", "b", "c", "c"], "a"),
        ] {
            let secret = |value: &str| json!({ "data": { "keys": [value] } });
            assert_eq!(kept(renderings.map(secret)), secret(expected), "{renderings:?}");
        }
    }

    #[test]
    fn a_changed_field_beside_a_random_one_stays() {
        let secret = |(host, password)| json!({ "host": host, "password": password });
        let renderings = [("new", "a"), ("new", "b"), ("old", "c"), ("old", "d")];
        assert_eq!(kept(renderings.map(secret)), secret(("new", "c")));
    }

    #[test]
    fn a_change_beside_a_random_part_of_a_text_stays() {
        let texts = ["a:x1@bd:80", "a:x2@bd:80", "a:y3@db:80", "a:z4@db:80"];
        assert_eq!(keep_in_text(texts), "a:y3@bd:80");
        let encoded = texts.map(|text| STANDARD.encode(text));
        assert_eq!(keep_in_text(encoded.each_ref().map(String::as_str)), STANDARD.encode("a:y3@bd:80"));
        assert_eq!(keep_in_text(["a new b", "c new d", "e old f", "g old h"]), "e new f");
        assert_eq!(keep_in_text(["k: a!b", "k: c", "k: d?e?f", "k: g"]), "k: d?e?f");
    }

    #[test]
    fn a_random_value_in_a_pod_template_stays() {
        let workload = |value: &str| json!({ "template": { "roll": value, "spec": { "containers": [] } } });
        assert_eq!(kept(["a", "b", "c", "d"].map(workload)), workload("a"));
    }
}
