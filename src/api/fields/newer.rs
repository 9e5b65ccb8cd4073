//! The fields and kinds that Kubernetes up to 1.37 has beyond the table of types.
//!
//! A line of `newer.txt` has a type and a field, or an API version and a kind. The first minor
//! release that has it follows.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use crate::Type;

static RELEASES: LazyLock<BTreeMap<(&str, &str), u32>> = LazyLock::new(|| {
    let mut releases = BTreeMap::new();
    for line in include_str!("newer.txt").lines().filter(|line| !line.starts_with('#')) {
        let [owner, name, minor] = Vec::from_iter(line.split(' '))[..] else { panic!("a line has three words") };
        releases.insert((owner, name), minor.parse().expect("a release is a number"));
    }
    releases
});

/// The minor release that has added a kind to an API version. `None` if the table of types has it,
/// or no release does.
pub fn release_of_kind(api_version: &str, kind: &str) -> Option<u32> {
    RELEASES.get(&(api_version, kind)).copied()
}

/// The same for a field of a type.
pub fn release_of_field(of: &Type, field: &str) -> Option<u32> {
    RELEASES.get(&(of.full_name, field)).copied()
}

/// Whether the objects of a kind of `newer.txt` have no namespace.
pub fn is_cluster_scoped(api_version: &str, kind: &str) -> bool {
    const KINDS: [&str; 7] = [
        "ClusterTrustBundle",
        "DeviceTaintRule",
        "MutatingAdmissionPolicy",
        "MutatingAdmissionPolicyBinding",
        "ResourcePoolStatusRequest",
        "StorageVersion",
        "StorageVersionMigration",
    ];
    KINDS.contains(&kind) && release_of_kind(api_version, kind).is_some()
}
