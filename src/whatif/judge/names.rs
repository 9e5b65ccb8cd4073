//! The names of findings: `RISK[.DETAIL]:KIND[/NAMESPACE][/NAME]`, as in
//! `field.args:Deployment/shop/api`. Users keep them in files, so a released name must not change.

use std::fmt;

use clustersim_analysis::model::path_name;
use serde::Serialize;

use super::{About, Risk};

/// Begins the name of a harm whose cause the real cluster may not have.
pub(crate) const MAYBE: &str = "maybe-";

/// In a pattern, stands for all risks that only the program can settle.
pub(crate) const PROGRAM: &str = "program";

/// The name by which a finding is accepted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FindingName {
    pub risk: Risk,
    pub(super) is_maybe: bool,
    /// The field, resource or key. It may be empty.
    pub(crate) detail: String,
    /// The kind of the object, or `Change`, `Input` or `Cluster`.
    pub(crate) kind: &'static str,
    /// `NAMESPACE/NAME`, or `NAME`. Empty for the cluster.
    pub(crate) object: String,
}

impl FindingName {
    pub(super) fn new(risk: Risk, about: &About) -> FindingName {
        let (kind, object) = match about {
            About::Object(key) => (key.kind().name(), path_name(key)),
            About::Change(_, description) => ("Change", description.replace(' ', "-")),
            About::Topic(input) if risk == Risk::Skipped => ("Input", input.clone()),
            About::Topic(_) => ("Cluster", String::new()),
        };
        FindingName { risk, is_maybe: false, detail: String::new(), kind, object }
    }

    /// The part before the detail.
    pub(crate) fn word(&self) -> String {
        format!("{}{}", if self.is_maybe { MAYBE } else { "" }, self.risk.word())
    }
}

impl fmt::Display for FindingName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let FindingName { detail, kind, object, .. } = self;
        let (dot, slash) = (if detail.is_empty() { "" } else { "." }, if object.is_empty() { "" } else { "/" });
        write!(f, "{}{dot}{detail}:{kind}{slash}{object}", self.word())
    }
}

impl Serialize for FindingName {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}
