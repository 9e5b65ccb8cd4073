//! Two searches. Both test several candidates at once and take the first success in a fixed order.

use rayon::prelude::*;

/// Returns the indexes, in order, of those of `count` items that can be removed. `test` returns
/// whether the failure remains without some items. Large groups are tried first. At the end, none
/// of the remaining items can be removed alone.
pub fn most_removed(count: usize, test: &(dyn Fn(&[usize]) -> bool + Sync)) -> Vec<usize> {
    let mut kept: Vec<usize> = (0..count).collect();
    let mut size = count;
    while size > 0 && !kept.is_empty() {
        let without = |start: &usize| -> Vec<usize> {
            let group = &kept[*start..(*start + size).min(kept.len())];
            (0..count).filter(|index| !kept.contains(index) || group.contains(index)).collect()
        };
        let starts: Vec<usize> = (0..kept.len()).step_by(size).collect();
        let found = starts.par_iter().map(without).find_first(|dropped| test(dropped));
        match found {
            Some(dropped) => kept.retain(|index| !dropped.contains(index)),
            None => size /= 2,
        }
    }
    (0..count).filter(|index| !kept.contains(index)).collect()
}

/// Finds a small number from `least` on for which the test holds. It must hold for `is`. The search
/// doubles the distance from `least`, then bisects. The result is the smallest such number if the
/// test holds for all larger ones.
pub fn least(least: u64, is: u64, test: &(dyn Fn(u64) -> bool + Sync)) -> u64 {
    if is <= least {
        return is;
    }
    let mut candidates = vec![least];
    let mut distance = 1;
    while distance < is - least {
        candidates.push(least + distance);
        distance = distance.saturating_mul(2);
    }
    let found = candidates.par_iter().enumerate().find_first(|(_, candidate)| test(**candidate));
    let (place, mut holds) = found.map_or((candidates.len(), is), |(place, candidate)| (place, *candidate));
    let Some(mut fails) = place.checked_sub(1).map(|before| candidates[before]) else { return holds };
    while holds - fails > 1 {
        let middle = fails.midpoint(holds);
        if test(middle) { holds = middle } else { fails = middle }
    }
    holds
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_needed_items_remain() {
        for needed in [vec![], vec![0], vec![11], vec![2, 9], vec![0, 1, 2, 3], (0..12).collect::<Vec<usize>>()] {
            let dropped = most_removed(12, &|dropped| needed.iter().all(|index| !dropped.contains(index)));
            let wanted: Vec<usize> = (0..12).filter(|index| !needed.contains(index)).collect();
            assert_eq!(dropped, wanted, "{needed:?}");
        }
    }

    #[test]
    fn one_of_two_equivalent_items_remains() {
        let dropped = most_removed(6, &|dropped| !(dropped.contains(&1) && dropped.contains(&4)));
        assert_eq!(dropped, [0, 1, 2, 3, 5]);
    }

    #[test]
    fn the_least_number_is_found() {
        for (from, is) in [(1, 1), (1, 2), (1, 100), (0, 7), (3, 600)] {
            for wanted in from..=is {
                assert_eq!(least(from, is, &|value| value >= wanted), wanted, "{from} {is}");
            }
        }
    }
}
