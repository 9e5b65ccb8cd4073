//! The judges, which compare both runs of a seed.

pub(crate) mod assumptions;
pub mod autoscaled;
pub(crate) mod blocked;
pub(crate) mod causes;
pub(crate) mod control_plane;
pub(crate) mod coverage;
pub(crate) mod failures;
pub(crate) mod fields;
pub(crate) mod growth;
pub(crate) mod harm;
pub(crate) mod later;
pub(crate) mod later_pods;
pub(crate) mod masked;
pub(crate) mod references;
pub(crate) mod reviewers;
pub(crate) mod services;
pub(crate) mod system;
pub(crate) mod unknown;
pub(crate) mod webhooks;
