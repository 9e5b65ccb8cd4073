//! The order of the processes of a run.

use clustersim_protocol::wire::Address;

/// Finds the index of a process by its address, without hashing.
#[derive(Clone, Debug, Default)]
pub struct Directory {
    /// For each role, the index that a process with the number 0 would have. It may wrap around.
    bases: [usize; Address::ROLES],
}

/// The base of a role without processes. Its indexes are beyond the end of every list.
const ABSENT: usize = usize::MAX / 2;

impl Directory {
    /// The addresses of each role must follow each other by number, without gaps. The first number
    /// is free, because a real run has one engine for each actor.
    pub fn new(addresses: &[Address]) -> Directory {
        let mut bases = [ABSENT; Address::ROLES];
        for (index, address) in addresses.iter().enumerate() {
            bases[address.role()] = index.wrapping_sub(address.number() as usize);
        }
        let directory = Directory { bases };
        for (index, address) in addresses.iter().enumerate() {
            assert_eq!(directory.index(*address), index, "processes must be sorted by role and number");
        }
        directory
    }

    /// The index that a process has if it is part of the run. For any other address, the result is
    /// beyond the end, or the index of another process.
    #[inline(always)]
    pub fn index(&self, address: Address) -> usize {
        self.bases[address.role()].wrapping_add(address.number() as usize)
    }
}
