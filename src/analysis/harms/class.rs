//! The classes under which a what-if reports harms, and what its judges read in the inputs. Their
//! names in JSON and in `--accept` are released.

use serde::Serialize;

use super::{Damage, Verdict};

macro_rules! classes {
    ($($(#[$doc:meta])* $Class:ident: $word:literal, $verdict:ident, $damage:ident;)*) => {
        /// The gravest comes first.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
        #[serde(rename_all = "camelCase")]
        pub enum Class {
            $($(#[$doc])* $Class,)*
        }

        impl Class {
            pub const ALL: &[Class] = &[$(Class::$Class,)*];

            /// The beginning of a finding's name, unless its judge gives another one.
            pub fn word(self) -> &'static str {
                match self {
                    $(Class::$Class => $word,)*
                }
            }

            pub fn verdict(self) -> Verdict {
                match self {
                    $(Class::$Class => Verdict::$verdict,)*
                }
            }

            pub fn damage(self) -> Damage {
                match self {
                    $(Class::$Class => Damage::$damage,)*
                }
            }
        }
    };
}

classes! {
    ControlPlane: "control-plane", Harm, ControlPlane;
    Blocked: "blocked", Blocked, Change;
    SystemComponent: "system-component", Harm, Requests;
    FailedEntry: "entry", Harm, Requests;
    LostPod: "lost-pod", Harm, Work;
    MissingReplicas: "missing-replicas", Harm, Pods;
    CutCall: "cut-call", Harm, Outage;
    NoEndpoint: "no-endpoint", Harm, Outage;
    NoReadyPod: "no-ready-pod", Harm, Outage;
    BelowBudget: "below-budget", Harm, Pods;
    BelowStrategy: "below-strategy", Harm, Pods;
    /// Test traffic only stands for the missing pods.
    FailedRequests: "failed-requests", Harm, Pods;
    /// Any other kind of harm. The finding has the name of that kind, and the words of `sim run`.
    OtherHarm: "harm", Harm, Delay;
    /// Nothing fails now, but the next drain or the next pod does.
    Latent: "next-pod", Harm, Risk;
    Unknown: "untested", Unsure, Risk;
    /// Listed, but not judged.
    Dip: "dip", NoHarmFound, Risk;
}
