//! The types of pod disruption budgets.

pub use super::kinds::pod_disruption_budget::*;
