//! The share of a cohort's resources that a member borrows (`cache/scheduler/fair_sharing.go`).

use std::cmp::Ordering;

use crate::quota::{Amounts, Member, Quotas};

/// The dominant resource share.
#[derive(Clone, Copy, Debug)]
pub struct Share {
    /// The largest borrowed part of a resource, in thousandths. Its rounding can decide, so it is
    /// computed as upstream.
    ratio: f64,
    weight: f64,
    pub is_borrowing: bool,
}

impl Share {
    pub fn weighted(self) -> f64 {
        if self.ratio == 0.0 { 0.0 } else { self.ratio / self.weight }
    }

    /// The lower share is admitted first, and the higher one is preempted first (`CompareDRS`).
    pub fn compare(self, other: Share) -> Ordering {
        if self.weighted().is_infinite() && other.weighted().is_infinite() {
            return self.ratio.total_cmp(&other.ratio);
        }
        self.weighted().total_cmp(&other.weighted())
    }
}

impl Quotas {
    pub fn share(&self, member: Member) -> Share {
        let branch = self.branch(member);
        let mut share = Share { ratio: 0.0, weight: branch.weight, is_borrowing: false };
        let Some(parent) = branch.parent else { return share };
        for flavors in branch.resources.chunk_by(|one, other| self.resource_of(*one) == self.resource_of(*other)) {
            let accounts = flavors.iter().map(|resource| self.account(member, *resource));
            let borrowed: i64 = accounts.map(|account| (account.usage - account.subtree).max(0)).sum();
            if borrowed == 0 {
                continue;
            }
            share.is_borrowing = true;
            let lendable = self.branch(parent).lendable[self.resource_of(flavors[0]).0];
            if lendable > 0 {
                share.ratio = share.ratio.max(borrowed as f64 * 1000.0 / lendable as f64);
            }
        }
        share
    }

    /// Whether a member borrows a resource of which `amounts` has any (`IsBorrowingOn`).
    pub fn borrows_for(&self, member: Member, amounts: &Amounts) -> bool {
        amounts.iter().any(|(resource, amount)| *amount > 0 && self.account(member, *resource).borrows_with(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_borrower_without_weight_has_the_highest_share() {
        let ascending = [(0.0, 0.0), (500.0, 2.0), (300.0, 1.0), (1.0, 0.0), (2.0, 0.0)];
        let shares = ascending.map(|(ratio, weight)| Share { ratio, weight, is_borrowing: ratio > 0.0 });
        assert!(shares.is_sorted_by(|one, other| one.compare(*other).is_lt()));
    }
}
