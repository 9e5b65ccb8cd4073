//! The machines of nodes and of the control plane: their power, processes, disks and container
//! runtimes.

pub(super) mod damaged_records;
pub(super) mod growth;
pub(in crate::host) mod holds;
pub(super) mod inspection;
pub(super) mod lifecycle;
pub(super) mod machines;
pub(super) mod pod_network;
pub(super) mod processes;
pub(super) mod runtimes;
pub(super) mod shared_runtime;
pub(super) mod shutdown;
pub(super) mod starvation;
pub(super) mod storage;
pub(super) mod surroundings;
