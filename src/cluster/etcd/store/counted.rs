//! The space of revisions that were skipped while their writers slept.

use std::collections::VecDeque;

use clustersim_base::Revision;

use super::VERSION_OVERHEAD;

/// Puts that each replace a value by one of the same size.
#[derive(Clone, Copy)]
pub struct Rewrites {
    /// At least 1.
    pub count: u64,
    /// The space that they take in the database.
    pub bytes: u64,
}

impl Rewrites {
    /// The space that one put takes, for the size of its key and value.
    pub fn space_of(size: u32) -> u64 {
        u64::from(size) + VERSION_OVERHEAD
    }
}

/// The space of versions that are not stored, each with the revision from which a compaction frees
/// it. For [`Rewrites`], that is their last one: no client sees the others.
#[derive(Clone, Default)]
pub(super) struct CountedRevisions(VecDeque<(Revision, u64)>);

impl CountedRevisions {
    /// `last` must not be older than a revision that was added before.
    pub fn add(&mut self, last: Revision, bytes: u64) {
        if bytes > 0 {
            self.0.push_back((last, bytes));
        }
    }

    /// Removes the revisions up to and including `revision`. Returns their bytes.
    pub fn compact(&mut self, revision: Revision) -> u64 {
        let gone = self.0.partition_point(|(last, _)| *last <= revision);
        self.0.drain(..gone).map(|(_, bytes)| bytes).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_compaction_frees_each_revision_once() {
        let mut counted = CountedRevisions::default();
        for (revision, bytes) in [(4, 20), (7, 10), (9, 400)] {
            counted.add(Revision(revision), bytes);
        }
        assert_eq!([2, 4, 4, 20].map(|revision| counted.compact(Revision(revision))), [0, 20, 0, 410]);
    }
}
