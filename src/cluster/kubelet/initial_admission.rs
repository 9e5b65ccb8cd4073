//! Admission for a cluster that has been running before the run begins. Pods that name their node
//! have bypassed the scheduler, so only the kubelet decides whether they run.

use clustersim_objects::Pod;

use super::NodeShape;
use super::admission::{Admitted, Place};
use super::eviction::Pressure;

/// The pods that a node has admitted so far.
#[derive(Default)]
pub struct InitialAdmission(Admitted);

impl InitialAdmission {
    /// Whether a healthy node of this shape admits one more pod.
    pub fn admits(&mut self, pod: &Pod, shape: &NodeShape) -> bool {
        self.0.admit(pod, Place { shape, node: None, pressure: Pressure::default(), is_shutting_down: false }).is_ok()
    }
}
