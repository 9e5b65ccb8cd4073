//! The releases of Kubernetes that can be simulated.

/// A release of Kubernetes, which the controllers and the kubelets follow.
/// `docs/internals/fidelity.md` lists the differences between releases.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum KubernetesVersion {
    V1_34,
    V1_35,
    #[default]
    V1_36,
}

impl KubernetesVersion {
    /// All releases with their names in scenario files.
    pub const ALL: [(&'static str, KubernetesVersion); 3] =
        [("1.34", KubernetesVersion::V1_34), ("1.35", KubernetesVersion::V1_35), ("1.36", KubernetesVersion::V1_36)];

    /// The version that a kubelet of this release reports.
    pub fn kubelet(self) -> &'static str {
        match self {
            KubernetesVersion::V1_34 => "v1.34.1",
            KubernetesVersion::V1_35 => "v1.35.0",
            KubernetesVersion::V1_36 => "v1.36.2",
        }
    }
}
