//! Compares the collections and the sort with those of the standard library, on seeded inputs.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use super::{Order, SortedMap, SortedSet};
use crate::random::Seed;
use crate::{Stream, stable_hash};

/// Large values make small chunks, so that a few hundred keys fill many of them.
type Value = [u64; 20];

fn bound(stream: &mut Stream, key: u64) -> Bound<u64> {
    [Bound::Included(key), Bound::Excluded(key), Bound::Unbounded][stream.below(3) as usize]
}

#[test]
fn a_map_behaves_like_a_b_tree() {
    let mut longest = 0;
    for seed in 0..12 {
        let mut stream = Seed(seed).stream("operations");
        let keys = [8, 60, 600][seed as usize % 3];
        let (mut map, mut tree) = (SortedMap::<u64, Value>::new(), BTreeMap::new());
        for step in 0..3000 {
            // The map grows and shrinks in turns. Some seeds insert ascending keys.
            let grows = step / 750 % 2 == 0;
            let key = if seed >= 9 && grows { step } else { stream.below(keys) };
            match (stream.below(100), grows) {
                (0..40, true) => assert_eq!(map.insert(key, [step; 20]), tree.insert(key, [step; 20])),
                (40..70, true) => {
                    let value = map.entry(key).and_modify(|value| value[0] += 1).or_default();
                    assert_eq!(value, tree.entry(key).and_modify(|value: &mut Value| value[0] += 1).or_default());
                }
                (0..50, false) | (70..80, _) => assert_eq!(map.remove(&key), tree.remove(&key)),
                (50..60, false) => assert_eq!(map.pop_first(), tree.pop_first()),
                (60..70, false) => assert_eq!(map.pop_last(), tree.pop_last()),
                (80, false) => {
                    map.retain(|other, _| other / 40 % 3 != key % 3);
                    tree.retain(|other, _| other / 40 % 3 != key % 3);
                }
                (82, false) => {
                    let removed: Vec<_> = tree.extract_if(.., |_, value| value[0] % 7 == 0).collect();
                    assert_eq!(map.remove_where(|value| value[0] % 7 == 0), removed);
                }
                (81, _) => {
                    let (high, expected) = (map.split_off(&key), tree.split_off(&key));
                    assert!(high.iter().eq(&expected) && map.iter().eq(&tree));
                    assert_eq!((map.len(), high.len()), (tree.len(), expected.len()));
                    map.extend(high);
                    tree.extend(expected);
                }
                _ => {
                    let end = key + 1 + stream.below(keys);
                    let range = (bound(&mut stream, key), bound(&mut stream, end));
                    let (mut got, mut expected) = (map.range(range), tree.range(range));
                    while let Some(entry) = got.next() {
                        assert_eq!(Some(entry), expected.next());
                        if stream.below(2) == 0 {
                            assert_eq!(got.next_back(), expected.next_back());
                        }
                    }
                    assert_eq!(expected.next(), None);
                }
            }
            assert_eq!((map.len(), map.get(&key)), (tree.len(), tree.get(&key)));
            assert_eq!((map.first_key_value(), map.last_key_value()), (tree.first_key_value(), tree.last_key_value()));
            longest = longest.max(map.len());
            if step % 250 == 0 {
                assert!(map.iter_mut().eq(tree.iter_mut()) && map.keys().rev().eq(tree.keys().rev()));
                assert!(map.clone().into_iter().eq(tree.clone()));
                assert_eq!(map, tree.clone().into_iter().collect());
            }
        }
    }
    assert!(longest > 300, "the maps had many chunks");
}

#[test]
fn hashes_and_serialized_forms_equal_those_of_b_trees() {
    for len in [0, 3, 500] {
        let entries = || (0..len).map(|number: u32| ((number * 7 % 400).to_string(), number));
        let (map, tree) = (SortedMap::from_iter(entries()), BTreeMap::from_iter(entries()));
        let (set, tree_set) = (SortedSet::from_iter(entries()), BTreeSet::from_iter(entries()));
        assert_eq!(stable_hash(&(&map, &set)), stable_hash(&(&tree, &tree_set)));
        assert_eq!(format!("{map:?} {set:?}"), format!("{tree:?} {tree_set:?}"));
        let bytes = postcard::to_vec(&(&tree, &tree_set)).unwrap();
        assert_eq!(postcard::to_vec(&(&map, &set)).unwrap(), bytes);
        assert_eq!(postcard::from_bytes(&bytes), Ok((map, set)));
    }
}

#[test]
fn sets_are_compared_like_b_trees() {
    let mut stream = Seed(1).stream("sets");
    for _ in 0..200 {
        let lists = [(); 2].map(|()| (0..stream.below(6)).map(|_| stream.below(5)).collect::<Vec<_>>());
        let [one, other] = lists.clone().map(SortedSet::from_iter);
        let [tree, other_tree] = lists.map(BTreeSet::from_iter);
        assert!(one.difference(&other).eq(tree.difference(&other_tree)));
        assert!(one.intersection(&other).eq(tree.intersection(&other_tree)));
        assert_eq!(
            (one.is_subset(&other), one.is_disjoint(&other), one.cmp(&other), one == other),
            (tree.is_subset(&other_tree), tree.is_disjoint(&other_tree), tree.cmp(&other_tree), tree == other_tree)
        );
    }
}

#[test]
fn ordering_is_a_stable_sort() {
    let mut stream = Seed(1).stream("lists");
    for len in (0..40).chain([1000]) {
        let mut list: Vec<(u64, u64)> = (0..len).map(|place| (stream.below(len / 2 + 1), place)).collect();
        let mut expected = list.clone();
        list.order_by_key(|(key, _)| *key);
        expected.sort_by_key(|(key, _)| *key);
        assert_eq!(list, expected);
    }
}
