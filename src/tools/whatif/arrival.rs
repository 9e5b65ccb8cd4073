//! How the manifests of a change reach the cluster.

use clustersim_manifest::InputError;
use clustersim_scenario::manifest_files::{self, ManifestFile};
use clustersim_simulator::engine::plan::Plan;

use super::experiment::{PlannedChange, Question};

/// What is known about the manifests besides their objects.
#[derive(Clone, Default)]
pub(super) struct Arrival {}

impl Arrival {
    /// Reads the manifests of `--apply` or `--base`.
    pub fn read(&mut self, path: &str, question: &Question) -> Result<Vec<ManifestFile>, Vec<InputError>> {
        manifest_files::read(path, question.recursive)
    }

    /// Adapts a plan that has the steps of all changes.
    pub fn complete(self, _plan: &mut Plan, _base: Option<u32>, _changes: &mut [PlannedChange]) -> Arrival {
        self
    }
}
