//! The order of the processes of a run.

use clustersim_protocol::wire::Address;

/// Finds the index of a process by its address, without hashing.
#[derive(Clone, Debug, Default)]
pub struct Directory {
    /// For each role, the index that a process with the number 0 would have. It may wrap around.
    bases: [usize; ROLES],
}

/// The base of a role without processes. Its indexes are beyond the end of every list.
const ABSENT: usize = usize::MAX / 2;
const ROLES: usize = 13;

/// The role of an address, and its number within that role.
#[inline]
fn role_and_number(address: Address) -> (usize, usize) {
    match address {
        Address::Etcd(member) => (0, member.0.into()),
        Address::Api(server) => (1, server.0.into()),
        Address::Manager(replica) => (2, replica.0.into()),
        Address::Scheduler(replica) => (3, replica.0.into()),
        Address::Kubelet(node) => (4, node.0 as usize),
        Address::Proxy => (5, 0),
        Address::Operator => (6, 0),
        Address::Traffic(number) => (7, number as usize),
        Address::EtcdClient(number) => (8, number as usize),
        Address::Etcdctl => (9, 0),
        Address::Outside => (10, 0),
        Address::Autoscaler => (11, 0),
        // These are not processes.
        Address::ApiBalancer | Address::Service(_) | Address::Pod(_) | Address::ApiClient(_) => (12, 0),
    }
}

impl Directory {
    /// The addresses of each role must follow each other by number, without gaps. The first number
    /// is free, because a real run has one engine for each actor.
    pub fn new(addresses: &[Address]) -> Directory {
        let mut bases = [ABSENT; ROLES];
        for (index, address) in addresses.iter().enumerate() {
            let (role, number) = role_and_number(*address);
            bases[role] = index.wrapping_sub(number);
        }
        let directory = Directory { bases };
        for (index, address) in addresses.iter().enumerate() {
            assert_eq!(directory.index(*address), index, "processes must be sorted by role and number");
        }
        directory
    }

    /// Adds a process at the end. It must follow the last one of its role, if there is one.
    pub fn add(&mut self, address: Address, index: usize) {
        let (role, number) = role_and_number(address);
        assert!(self.bases[role] == ABSENT || self.index(address) == index, "{address} is not the next process");
        self.bases[role] = index.wrapping_sub(number);
    }

    /// The index that a process has if it is part of the run. For any other address, the result is
    /// beyond the end, or the index of another process.
    #[inline]
    pub fn index(&self, address: Address) -> usize {
        let (role, number) = role_and_number(address);
        self.bases[role].wrapping_add(number)
    }
}
