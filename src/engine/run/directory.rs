//! The order of the processes of a run.

use crate::wire::Address;

/// Finds the index of a process by its address, without hashing.
#[derive(Clone, Debug, Default)]
pub struct Directory {
    /// The index of the first process of each role, in the order of `role`.
    bases: [usize; 10],
}

impl Directory {
    /// The role of a process and its number within the role. `None` if the address is not a
    /// process.
    fn role(address: Address) -> Option<(usize, usize)> {
        Some(match address {
            Address::Operator => (0, 0),
            Address::Proxy => (1, 0),
            Address::Etcd(member) => (2, usize::from(member.0) - 1),
            Address::Api(server) => (3, usize::from(server.0) - 1),
            Address::Manager(replica) => (4, usize::from(replica.0) - 1),
            Address::Scheduler(replica) => (5, usize::from(replica.0) - 1),
            Address::Traffic(client) => (6, client as usize),
            Address::EtcdClient(client) => (7, client as usize),
            Address::Etcdctl => (8, 0),
            Address::Kubelet(node) => (9, node.0 as usize),
            Address::ApiBalancer | Address::Service(_) | Address::Pod(_) => return None,
        })
    }

    /// `addresses` must be in the order of `role`, without gaps within a role.
    pub fn new(addresses: &[Address]) -> Directory {
        let mut bases = [usize::MAX; 10];
        for (index, address) in addresses.iter().enumerate() {
            let (role, number) = Directory::role(*address).unwrap_or_else(|| panic!("{address} is not a process"));
            if bases[role] == usize::MAX {
                // In a real run, a process may have only one actor, which need not be the first of
                // its role.
                bases[role] = index.wrapping_sub(number);
            }
        }
        let directory = Directory { bases };
        for (index, address) in addresses.iter().enumerate() {
            assert_eq!(directory.index(*address), index, "processes must be sorted by role and number");
        }
        directory
    }

    pub fn index(&self, address: Address) -> usize {
        self.find(address).unwrap_or_else(|| panic!("{address} is not a process"))
    }

    /// The index that a process has if it is part of the run, which the caller must check. `None`
    /// if the address is not a process.
    pub fn find(&self, address: Address) -> Option<usize> {
        let (role, number) = Directory::role(address)?;
        Some(self.bases[role].wrapping_add(number))
    }
}
