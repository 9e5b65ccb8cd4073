//! The releases of Kubernetes that can be simulated.

/// A release of Kubernetes, which the controllers and the kubelets follow.
/// `docs/reference/limits.md` lists the differences between releases.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum KubernetesVersion {
    V1_34,
    V1_35,
    #[default]
    V1_36,
    V1_37,
    /// This release, or any later one. It has the rules of 1.37, and may have any further field.
    V1_38,
}

/// The feature gates of Kubernetes whose effects are simulated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Gate {
    ContainerRestartRules,
    HpaConfigurableTolerance,
    MaxUnavailableStatefulSet,
    PlegOnDemandRelist,
}

impl Gate {
    /// The first release in whose latest patch it is on by default (`kube_features.go`).
    pub const fn since(self) -> KubernetesVersion {
        match self {
            Gate::ContainerRestartRules | Gate::HpaConfigurableTolerance => KubernetesVersion::V1_35,
            Gate::PlegOnDemandRelist => KubernetesVersion::V1_36,
            // It was also on from 1.35.0 to 1.35.3 (k/k PR 137926).
            Gate::MaxUnavailableStatefulSet => KubernetesVersion::V1_37,
        }
    }
}

impl KubernetesVersion {
    /// All releases with their names in scenario files.
    pub const ALL: [(&'static str, KubernetesVersion); 5] = [
        ("1.34", KubernetesVersion::V1_34),
        ("1.35", KubernetesVersion::V1_35),
        ("1.36", KubernetesVersion::V1_36),
        ("1.37", KubernetesVersion::V1_37),
        ("1.38", KubernetesVersion::V1_38),
    ];

    pub fn has(self, gate: Gate) -> bool {
        self >= gate.since()
    }

    /// Whether all fields of this release are in our tables.
    pub fn is_known(self) -> bool {
        self < KubernetesVersion::V1_38
    }

    pub const fn minor(self) -> u32 {
        34 + self as u32
    }

    /// The version that a kubelet of this release reports.
    pub fn kubelet(self) -> &'static str {
        match self {
            KubernetesVersion::V1_34 => "v1.34.1",
            KubernetesVersion::V1_35 => "v1.35.8",
            KubernetesVersion::V1_36 => "v1.36.2",
            KubernetesVersion::V1_37 => "v1.37.3",
            KubernetesVersion::V1_38 => "v1.38.0",
        }
    }
}
