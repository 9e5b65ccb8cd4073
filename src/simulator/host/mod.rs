//! The simulated host: [`sim`] runs the actors on a virtual clock, and models the network, disks
//! and containers.

mod faults;
#[doc(hidden)]
pub mod prepare;
pub mod sim;
