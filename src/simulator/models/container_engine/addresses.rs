//! The addresses of the pods of one machine.

use clustersim_base::Map;
use clustersim_objects::Uid;
use clustersim_objects::pod::PodIp;

/// A machine's block of pod addresses: a /24 of 10.0.0.0/8, selected by the machine's number, in
/// the same way as a cluster's pod CIDR is divided. Addresses are handed out in turn, so that one
/// is not reused soon.
#[derive(Clone)]
pub(super) struct Addresses {
    first: u32,
    next: u32,
}

impl Addresses {
    const BASE: u32 = 10 << 24;
    const COUNT: u32 = 254;

    pub(super) fn of(block: u32) -> Addresses {
        assert!(block < 1 << 16, "block {block} is out of range: 10.0.0.0/8 has 65,536 blocks of 256 addresses");
        Addresses { first: Self::BASE + (block << 8) + 1, next: 0 }
    }

    pub(super) fn take(&mut self, used: &Map<PodIp, Uid>) -> Option<PodIp> {
        (0..Self::COUNT).find_map(|_| {
            let ip = PodIp(self.first + self.next);
            self.next = (self.next + 1) % Self::COUNT;
            (!used.contains_key(&ip)).then_some(ip)
        })
    }
}

/// The number of the machine's block that an address belongs to.
pub fn block_of(ip: PodIp) -> Option<u32> {
    (ip.0 >> 24 == 10).then_some((ip.0 >> 8) & 0xffff)
}
