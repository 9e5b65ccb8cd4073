//! The marks in objects that come from a dump of a real cluster.

/// Stands for a value that was removed because it may be confidential. It equals any value.
pub const REDACTED: &str = "<redacted>";

/// Annotation with the last manifest that a real kubectl has applied.
pub const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// Annotation of a pod that was not ready in the dump, with the reason. The cause is unknown, so
/// the kubelet leaves the pod as it is until it is deleted.
pub const UNHEALTHY: &str = "clustersim.io/unhealthy";

/// Field of a pod's spec in an imported scenario: the name of an earlier pod of the namespace that
/// has the same spec, apart from its node.
pub const SAME_SPEC: &str = "sameAs";
