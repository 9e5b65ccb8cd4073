//! The judges of node autoscalers: why a Pending pod gets no node, what a changed NodePool does,
//! and what a dump does not show.

pub(crate) mod gaps;
pub(super) mod no_node;
pub(super) mod pools;
pub(crate) mod spot;
pub(crate) mod unknown;

pub use unknown::assumptions;
