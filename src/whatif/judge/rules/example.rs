//! Builds an [`Edit`](super::Edit) from manifests, without a simulation.
