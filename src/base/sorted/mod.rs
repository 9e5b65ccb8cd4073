//! Ordered collections and sorting that are cheap to compile.
//!
//! The compiler makes a copy of `BTreeMap` for each pair of types in each crate, and a copy of the
//! standard sort for each call, including each `collect` into a `BTreeMap`. These copies would be
//! half of the code of the simulator's crates. [`SortedMap`], [`SortedSet`] and [`Order`] give the
//! same results, hashes and serialized forms with a small part of that code.

pub mod iter;
mod map;
mod order;
mod set;
#[cfg(test)]
mod tests;
mod traits;

pub use map::SortedMap;
pub use order::Order;
pub use set::SortedSet;
