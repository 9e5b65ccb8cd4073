//! The space of revisions that were counted instead of played (`engine/run/renewals.rs`).

use std::collections::VecDeque;

use crate::base::Revision;

/// The counted revisions that have not been compacted. In a quiet cluster, hundreds of them follow
/// each other and have the same size, so they are stored as spans.
#[derive(Default)]
pub(super) struct CountedRevisions(VecDeque<Span>);

/// The revisions from `first` to before `end`, which each take `bytes`.
struct Span {
    first: Revision,
    end: Revision,
    bytes: u64,
}

impl CountedRevisions {
    /// `revision` must be newer than all that were added before.
    pub fn add(&mut self, revision: Revision, bytes: u64) {
        match self.0.back_mut() {
            Some(last) if last.end == revision && last.bytes == bytes => last.end = revision.next(),
            _ => self.0.push_back(Span { first: revision, end: revision.next(), bytes }),
        }
    }

    /// Removes the revisions up to and including `revision`. Returns their bytes.
    pub fn compact(&mut self, revision: Revision) -> u64 {
        let mut freed = 0;
        while let Some(span) = self.0.front_mut().filter(|span| span.first <= revision) {
            let end = span.end.min(revision.next());
            freed += (end.0 - span.first.0) * span.bytes;
            span.first = end;
            self.0.pop_front_if(|span| span.first == span.end);
        }
        freed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_compaction_frees_each_revision_once_also_within_a_span() {
        let mut counted = CountedRevisions::default();
        for (revision, bytes) in [(3, 10), (4, 10), (5, 10), (7, 10), (8, 200), (9, 200)] {
            counted.add(Revision(revision), bytes);
        }
        assert_eq!([2, 4, 4, 8, 20].map(|revision| counted.compact(Revision(revision))), [0, 20, 0, 220, 200]);
    }
}
