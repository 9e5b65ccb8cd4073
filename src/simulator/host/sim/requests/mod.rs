//! Requests to pods: their clients, the calls that they cause, and why they fail. [`super::way`]
//! decides which pod gets each one.

pub(super) mod blame;
pub(super) mod callers;
pub(super) mod clients;
pub(super) mod counted;
pub(super) mod edges;
pub(super) mod externals;
pub(super) mod forecast;
pub(super) mod imbalance;
pub(super) mod jobs;
pub(super) mod needs;
pub(super) mod serving;
pub(super) mod setbacks;
