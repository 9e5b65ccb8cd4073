//! Finds the best nodes of a large sample without scoring each of them.
//!
//! For most pods, a [`Table`](super::tables::Table) has all filters and all scores except for
//! spreading. The score for spreading is equal within a zone, apart from the few nodes that have
//! pods of the same workload. So it is enough to score these nodes and the best other node of each
//! zone. The passes over the sample read only 16-bit numbers in sequence, without branches, so the
//! compiler vectorises them.

use clustersim_base::Stream;

use super::nodes::{NodeTable, Slot};

/// The sum of a node that is not feasible. All other sums are at least 0.
const REJECTED: i16 = -1;
/// Each zone takes a pass over the sample. With more zones, it is faster to score each node.
const MAX_ZONES: usize = 16;
/// The number of nodes that a search skips or copies at once.
const CHUNK: usize = 64;

/// The sums of a table and the zones of the nodes, in [`NodeTable::order`].
#[derive(Clone)]
pub struct Ring {
    sums: Vec<i16>,
    zones: Vec<u16>,
}

/// The nodes that a cycle checks: a piece of the ring.
pub struct NodeSample {
    /// The position of the first node in [`NodeTable::order`].
    start: usize,
    piece: Ring,
}

impl Ring {
    pub fn new(nodes: usize) -> Ring {
        Ring { sums: vec![REJECTED; nodes], zones: vec![0; nodes] }
    }

    /// Updates a node. `sum` is `None` if the node is rejected. Returns false if a number is out
    /// of range.
    pub fn set(&mut self, position: usize, sum: Option<i64>, zone: usize) -> bool {
        let sum = sum.map_or(Some(REJECTED), |sum| i16::try_from(sum).ok().filter(|sum| *sum >= 0));
        let (Some(sum), Ok(zone)) = (sum, u16::try_from(zone)) else { return false };
        (self.sums[position], self.zones[position]) = (sum, zone);
        true
    }

    /// Checks nodes from `start` on, until enough of them are feasible. Also returns the feasible
    /// nodes.
    pub fn sample(&self, order: &[Slot], start: usize, enough: usize) -> (NodeSample, Vec<Slot>) {
        let mut feasible = Vec::with_capacity(enough);
        let mut checked = 0;
        let chunks = |from: usize, to: usize| order[from..to].chunks(CHUNK).zip(self.sums[from..to].chunks(CHUNK));
        for (slots, sums) in chunks(start, order.len()).chain(chunks(0, start)) {
            if feasible.len() == enough {
                break;
            }
            let all_fit = sums.iter().fold(0, |least, sum| least.min(*sum)) != REJECTED;
            if all_fit {
                let wanted = slots.len().min(enough - feasible.len());
                feasible.extend_from_slice(&slots[..wanted]);
                checked += wanted;
                continue;
            }
            // Without a branch per node, which the processor could not predict.
            let (mut fitting, mut count) = ([0; CHUNK], 0);
            for (index, sum) in sums.iter().enumerate() {
                fitting[count] = index;
                count += usize::from(*sum != REJECTED);
            }
            let wanted = count.min(enough - feasible.len());
            feasible.extend(fitting[..wanted].iter().map(|index| slots[*index]));
            checked += if feasible.len() == enough { fitting[wanted - 1] + 1 } else { slots.len() };
        }
        let end = order.len().min(start + checked);
        let wrapped = start + checked - end;
        let piece = Ring {
            sums: [&self.sums[start..end], &self.sums[..wrapped]].concat(),
            zones: [&self.zones[start..end], &self.zones[..wrapped]].concat(),
        };
        (NodeSample { start, piece }, feasible)
    }

    fn nodes(&self) -> impl Iterator<Item = (i16, u16)> {
        self.sums.iter().copied().zip(self.zones.iter().copied())
    }

    /// The index of the first node that has the highest sum in a zone. `None` if no node of the
    /// zone is feasible.
    fn best_in(&self, zone: u16) -> Option<usize> {
        let highest = self.nodes().map(|(sum, of)| if of == zone { sum } else { REJECTED }).fold(REJECTED, i16::max);
        if highest == REJECTED {
            return None;
        }
        let is_best = |(sum, of): (&i16, &u16)| (*sum == highest) & (*of == zone);
        let mut chunks = self.sums.chunks(CHUNK).zip(self.zones.chunks(CHUNK));
        let chunk = chunks.position(|(sums, zones)| sums.iter().zip(zones).fold(false, |any, it| any | is_best(it)))?;
        let first = chunk * CHUNK;
        Some(first + self.sums[first..].iter().zip(&self.zones[first..]).position(is_best)?)
    }
}

impl NodeSample {
    /// The number of nodes that were checked.
    pub fn checked(&self) -> usize {
        self.piece.sums.len()
    }

    /// Whether [`NodeSample::choose`] is faster than scoring each node.
    pub fn has_few_zones(nodes: &NodeTable) -> bool {
        nodes.zones().len() <= MAX_ZONES
    }

    /// Chooses one of the feasible nodes with the highest total. `totals` computes the totals of
    /// some nodes. Within a zone, total minus sum must be equal for all nodes but the `exceptions`.
    pub fn choose(
        self,
        nodes: &NodeTable,
        exceptions: &[Slot],
        totals: impl FnOnce(&[Slot]) -> Vec<i64>,
        ties: &mut Stream,
    ) -> Slot {
        let NodeSample { start, mut piece } = self;
        let slot_at = |index: usize| nodes.order()[(start + index) % nodes.len()];
        // The indexes of the feasible exceptions, then of one node per zone.
        let mut scored = Vec::with_capacity(exceptions.len() + nodes.zones().len());
        for slot in exceptions {
            let position = nodes.position(*slot);
            let index = if position >= start { position - start } else { position + nodes.len() - start };
            // An exception can't stand for its zone.
            if piece.sums.get_mut(index).is_some_and(|sum| std::mem::replace(sum, REJECTED) != REJECTED) {
                scored.push(index);
            }
        }
        scored.extend((0..nodes.zones().len() as u16).filter_map(|zone| piece.best_in(zone)));
        let totals = totals(&scored.iter().map(|index| slot_at(*index)).collect::<Vec<Slot>>());
        let highest = *totals.iter().max().expect("a node is feasible");

        let mut is_best = vec![false; piece.sums.len()];
        for (&index, _) in scored.iter().zip(&totals).filter(|(_, total)| **total == highest) {
            is_best[index] = true;
            let (best_sum, best_zone) = (piece.sums[index], piece.zones[index]);
            if best_sum != REJECTED {
                for ((is_best, sum), zone) in is_best.iter_mut().zip(&piece.sums).zip(&piece.zones) {
                    *is_best |= (*sum == best_sum) & (*zone == best_zone);
                }
            }
        }
        slot_at(draw(&is_best, ties))
    }
}

/// The index of one of the entries that are true. It takes no draw if there is only one.
fn draw(is_best: &[bool], ties: &mut Stream) -> usize {
    let count = |chunk: &[bool]| usize::from(chunk.iter().map(|is_best| u8::from(*is_best)).sum::<u8>());
    let mut skipped = match is_best.chunks(CHUNK).map(count).sum::<usize>() {
        1 => 0,
        several => ties.index(several),
    };
    let mut first = 0;
    for in_chunk in is_best.chunks(CHUNK).map(count) {
        if skipped < in_chunk {
            break;
        }
        skipped -= in_chunk;
        first += CHUNK;
    }
    let mut best = (first..is_best.len()).filter(|index| is_best[*index]);
    best.nth(skipped).expect("the index is smaller than the number of best nodes")
}
