//! How many nodes may be removed at one time (upstream `core/scaledown/budgets`).

use super::Config;

/// The numbers of nodes that are being removed without and with a drain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Deletions {
    pub empty: usize,
    pub drained: usize,
}

impl Deletions {
    pub fn count(&mut self, is_empty: bool) {
        *(if is_empty { &mut self.empty } else { &mut self.drained }) += 1;
    }

    pub fn total(self) -> usize {
        self.empty + self.drained
    }
}

/// A node that is due for removal.
#[derive(Clone, Copy, Debug)]
pub struct Due {
    /// The position of its group.
    pub group: usize,
    /// Whether all due nodes of that group go together.
    pub is_atomic: bool,
    pub is_empty: bool,
}

/// The positions of the nodes whose removal may begin. Atomic groups come first, and the first of
/// them may exceed a budget that is not used up, since it could otherwise wait for ever.
pub fn admit(due: &[Due], mut running: Deletions, config: &Config) -> Vec<usize> {
    let mut admitted = Vec::new();
    for (is_atomic, is_empty) in [(true, true), (true, false), (false, true), (false, false)] {
        for batch in batches(due, is_atomic, is_empty) {
            let mut wanted = Deletions::default();
            batch.iter().for_each(|&at| wanted.count(due[at].is_empty));
            let charged = |count: usize| if admitted.is_empty() { count.min(1) } else { count };
            if charged(wanted.total()) > config.max_scale_down_parallelism.saturating_sub(running.total())
                || charged(wanted.drained) > config.max_drain_parallelism.saturating_sub(running.drained)
            {
                break;
            }
            batch.iter().for_each(|&at| running.count(due[at].is_empty));
            admitted.extend(batch);
        }
    }
    admitted
}

/// The sets of nodes that go together, group by group. An atomic group counts as empty if one of
/// its nodes is.
fn batches(due: &[Due], is_atomic: bool, is_empty: bool) -> Vec<Vec<usize>> {
    let (mut seen, mut batches) = (Vec::new(), Vec::new());
    for first in due.iter().filter(|node| (node.is_atomic, node.is_empty) == (is_atomic, is_empty)) {
        if seen.contains(&first.group) {
            continue;
        }
        seen.push(first.group);
        let nodes = (0..due.len()).filter(|&at| due[at].group == first.group);
        if !is_atomic {
            batches.extend(nodes.filter(|&at| due[at].is_empty == is_empty).map(|at| vec![at]));
        } else if nodes.clone().any(|at| due[at].is_empty) == is_empty {
            batches.push(nodes.collect());
        }
    }
    batches
}
