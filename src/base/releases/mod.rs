//! The releases of Kubernetes that can be simulated, and the rules in which they differ.
//!
//! Each part of a cluster gets the release with its configuration, and asks
//! [`KubernetesVersion::has`] where releases differ. The fields, kinds and default roles of each
//! release are generated from the real programs: see `tests/upstream-types`.

mod rules;

use std::fmt;

pub use rules::{Part, ReleaseRule, Treatment};

/// A release of Kubernetes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum KubernetesVersion {
    V1_34,
    V1_35,
    #[default]
    V1_36,
    V1_37,
    /// This release, or any later one. It has the types of 1.37, and may have any further field.
    V1_38,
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
    pub const OLDEST: KubernetesVersion = KubernetesVersion::V1_34;
    /// The newest release that the real programs have judged.
    pub const NEWEST_JUDGED: KubernetesVersion = KubernetesVersion::V1_37;

    /// The release with a name such as `1.37`.
    pub fn named(name: &str) -> Option<KubernetesVersion> {
        KubernetesVersion::ALL.iter().find(|(own, _)| *own == name).map(|(_, release)| *release)
    }

    /// The release that stands for this minor version. The first and the last one also stand for
    /// those beyond them.
    pub fn nearest(minor: u32) -> KubernetesVersion {
        let index = minor.saturating_sub(KubernetesVersion::OLDEST.minor()) as usize;
        KubernetesVersion::ALL[index.min(KubernetesVersion::ALL.len() - 1)].1
    }

    pub const fn name(self) -> &'static str {
        KubernetesVersion::ALL[self as usize].0
    }

    pub const fn minor(self) -> u32 {
        34 + self as u32
    }

    /// The release before this one. The oldest has none, and stands for it.
    pub fn previous(self) -> KubernetesVersion {
        KubernetesVersion::nearest(self.minor() - 1)
    }

    /// The rules that came with this release.
    pub fn new_rules(self) -> impl Iterator<Item = ReleaseRule> {
        ReleaseRule::ALL.iter().copied().filter(move |rule| rule.since() == self)
    }

    pub fn has(self, rule: ReleaseRule) -> bool {
        self >= rule.since()
    }

    /// Whether all fields and rules of this release are in our tables.
    pub fn is_known(self) -> bool {
        self <= KubernetesVersion::NEWEST_JUDGED
    }

    /// The release whose types and default roles this one has.
    pub fn of_tables(self) -> KubernetesVersion {
        self.min(KubernetesVersion::NEWEST_JUDGED)
    }

    /// The version that the programs of this release report.
    pub fn git_version(self) -> &'static str {
        match self {
            KubernetesVersion::V1_34 => "v1.34.1",
            KubernetesVersion::V1_35 => "v1.35.8",
            KubernetesVersion::V1_36 => "v1.36.2",
            KubernetesVersion::V1_37 => "v1.37.3",
            KubernetesVersion::V1_38 => "v1.38.0",
        }
    }
}

impl fmt::Display for KubernetesVersion {
    fn fmt(&self, formatter: &mut fmt::Formatter) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_numbers_agree() {
        for (name, release) in KubernetesVersion::ALL {
            assert_eq!(name, format!("1.{}", release.minor()));
            assert_eq!(KubernetesVersion::named(name), Some(release));
            assert_eq!(KubernetesVersion::nearest(release.minor()), release);
            assert!(release.git_version().starts_with(&format!("v{release}.")));
        }
        assert_eq!(KubernetesVersion::nearest(29), KubernetesVersion::V1_34);
        assert_eq!(KubernetesVersion::nearest(41), KubernetesVersion::V1_38);
    }

    #[test]
    fn the_rules_are_in_the_order_of_their_releases() {
        assert!(ReleaseRule::ALL.is_sorted_by_key(|rule| rule.since()));
        assert!(ReleaseRule::ALL.iter().all(|rule| !KubernetesVersion::OLDEST.has(*rule)));
    }
}
