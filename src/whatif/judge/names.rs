//! The names of findings: `RISK[.DETAIL]:KIND[/NAMESPACE][/NAME]`, as in
//! `field.args:Deployment/shop/api`. Users keep them in files, so a released name must not change.

use std::fmt;

use clustersim_analysis::model::path_name;
use serde::Serialize;

use super::{About, Class};

/// Begins the name of a harm whose cause the real cluster may not have.
pub(crate) const MAYBE: &str = "maybe-";

/// In a pattern, stands for all risks that only the program can settle.
pub(crate) const PROGRAM: &str = "program";

macro_rules! risks {
    ($($risk:ident $word:literal,)*) => {
        /// Which doubt or harm a finding is. `docs/reference/findings.md` describes each.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum Risk {
            /// The finding has no closer name than that of its class.
            Of(Class),
            $($risk,)*
        }

        impl Risk {
            pub fn word(self) -> &'static str {
                match self {
                    Risk::Of(class) => class.word(),
                    $(Risk::$risk => $word,)*
                }
            }

            /// The words of all risks.
            pub fn words() -> Vec<&'static str> {
                Class::ALL.iter().map(|class| class.word()).chain([$($word,)*]).collect()
            }
        }
    };
}

risks! {
    // Outages that end by themselves.
    Outage "outage",
    OwnOutage "own-outage",
    LostMajority "lost-majority",
    // What is wrong before any change.
    Broken "broken",
    // What follows from calls.
    ColdStart "cold-start",
    // What comes later.
    BlockedDrains "blocked-drains",
    NextRollOut "next-roll-out",
    FailingCommand "failing-command",
    NoGrowth "no-growth",
    // What the deploying tool does.
    Sync "sync",
    // What is removed.
    Removed "removed",
    StillNeeded "still-needed",
    LostData "lost-data",
    // What contradicts an assumption.
    Overload "overload",
    NoScaling "no-scaling",
    Schedule "schedule",
    Deadline "deadline",
    Suspended "suspended",
    Retention "retention",
    SharedClaim "shared-claim",
    Unprotected "unprotected",
    BrokenReference "broken-reference",
    MissingEntry "missing-entry",
    UnknownField "unknown-field",
    ControllerRule "controller-rule",
    Setting "setting",
    DroppedSetting "dropped-setting",
    OtherImage "other-image",
    Route "route",
    Selection "selection",
    Permissions "permissions",
    NetworkPolicy "network-policy",
    // What is not known.
    Field "field",
    Annotation "annotation",
    Label "label",
    Limit "limit",
    Port "port",
    Scaling "scaling",
    UnseenObject "unseen-object",
    CustomResource "custom-resource",
    CustomController "custom-controller",
    StoredKind "stored-kind",
    Admission "admission",
    ChangedAdmission "changed-admission",
    SystemSettings "system-settings",
    Platform "platform",
    Namespace "namespace",
    NodeAutoscaler "node-autoscaler",
    OtherStatus "other-status",
    Masked "masked",
    Skipped "skipped",
    AbsentKinds "absent-kinds",
    StillChanging "still-changing",
}

impl Risk {
    pub(crate) const ENTRY: Risk = Risk::Of(Class::FailedEntry);
    pub(crate) const NEXT_POD: Risk = Risk::Of(Class::Latent);
    pub(crate) const UNTESTED: Risk = Risk::Of(Class::Unknown);
}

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
