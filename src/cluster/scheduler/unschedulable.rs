//! The reasons why no node takes a pod. Only the scheduler's message reaches the pod's status and
//! the record, so [`Unschedulable::parse`] reads it back. No other code needs to know its words.

use clustersim_base::{KubernetesVersion, Name, ReleaseRule};
use clustersim_objects::Text;

pub(super) const NEVER_PREEMPTS: &str = "not eligible due to preemptionPolicy=Never.";

macro_rules! unfit {
    ($($variant:ident: $text:literal,)*) => {
        /// Why a node, or every node, does not take a pod.
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub enum Unfit {
            $($variant,)*
            /// The node has too little of this resource left.
            Insufficient(Name),
            Taint { key: Name, value: Name },
            /// The pod uses a claim that does not exist.
            NoClaim(Name),
            /// A reason that nothing tells apart from others.
            Other(Name),
        }

        impl Unfit {
            const CONSTANT: &[Unfit] = &[$(Unfit::$variant,)*];

            /// The reason in the words of kube-scheduler. A taint is named, as in 1.34.
            #[inline]
            pub fn text(&self) -> Text {
                match self {
                    $(Unfit::$variant => $text.into(),)*
                    Unfit::Insufficient(resource) => Unfit::insufficient(resource),
                    Unfit::Taint { key, value } => format!("{TAINT}{key}: {value}}}").into(),
                    Unfit::NoClaim(claim) => format!("persistentvolumeclaim \"{claim}\" not found").into(),
                    Unfit::Other(text) => text.to_string().into(),
                }
            }
        }
    };
}

unfit! {
    TooManyPods: "Too many pods",
    Cordoned: "node(s) were unschedulable",
    NodeAffinity: "node(s) didn't match Pod's node affinity/selector",
    PodAffinity: "node(s) didn't match pod affinity rules",
    AntiAffinity: "node(s) didn't match pod anti-affinity rules",
    AntiAffinityOfOthers: "node(s) didn't satisfy existing pods anti-affinity rules",
    Spread: "node(s) didn't match pod topology spread constraints",
    SpreadLabel: "node(s) didn't match pod topology spread constraints (missing required label)",
    HostPort: "node(s) didn't have free ports for the requested pod ports",
    Gpu: "node(s) had no GPU with enough room",
    UnboundClaim: "pod has unbound immediate PersistentVolumeClaims",
    NoVolume: "node(s) didn't find available persistent volumes to bind",
    VolumeAffinity: "node(s) didn't match PersistentVolume's node affinity",
    VolumeZone: "node(s) had no available volume zone",
    VolumeCount: "node(s) exceed max volume count",
    DiskInUse: "node(s) had no available disk",
    ClaimInUse: "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode \
                 already in-use by another pod",
}

const TAINT: &str = "node(s) had untolerated taint {";
/// The reason that kube-scheduler reports for any taint since 1.35.
const ANY_TAINT: &str = "node(s) had untolerated taint(s)";

/// The words in which a release reports a plugin's reason, if they differ from the reason. The
/// plugin always names the taint, so that explanations can.
pub(super) fn reworded(reason: &str, release: KubernetesVersion) -> Option<&'static str> {
    (release.has(ReleaseRule::TaintlessRejection) && reason.starts_with(TAINT)).then_some(ANY_TAINT)
}

impl From<Unfit> for Text {
    #[inline]
    fn from(unfit: Unfit) -> Text {
        unfit.text()
    }
}

impl Unfit {
    /// The text for a resource that a node lacks. The usual ones need no allocation.
    pub(super) fn insufficient(resource: &str) -> Text {
        match resource {
            "cpu" => "Insufficient cpu".into(),
            "memory" => "Insufficient memory".into(),
            other => format!("Insufficient {other}").into(),
        }
    }

    fn parse(text: &str) -> Unfit {
        let between = |first: &str, last: &str| text.strip_prefix(first)?.strip_suffix(last);
        if let Some(resource) = between("Insufficient ", "") {
            Unfit::Insufficient(resource.into())
        } else if let Some((key, value)) = between(TAINT, "}").and_then(|taint| taint.split_once(": ")) {
            Unfit::Taint { key: key.into(), value: value.into() }
        } else if let Some(claim) = between("persistentvolumeclaim \"", "\" not found") {
            Unfit::NoClaim(claim.into())
        } else {
            let known = Unfit::CONSTANT.iter().find(|known| known.text() == text);
            known.cloned().unwrap_or_else(|| Unfit::Other(text.into()))
        }
    }

    /// Whether the end of another pod can remove the reason.
    pub fn is_due_to_pods(&self) -> bool {
        use Unfit::*;
        match self {
            Insufficient(_) | TooManyPods | AntiAffinity | AntiAffinityOfOthers | Spread | HostPort | Gpu
            | VolumeCount | DiskInUse | ClaimInUse => true,
            Taint { .. }
            | Cordoned
            | NodeAffinity
            | PodAffinity
            | SpreadLabel
            | UnboundClaim
            | NoClaim(_)
            | NoVolume
            | VolumeAffinity
            | VolumeZone
            | Other(_) => false,
        }
    }
}

/// The result of an attempt to schedule a pod that has found no node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Unschedulable {
    /// The first reason of each node, with the number of its nodes. A reason without a number
    /// concerns the pod itself.
    pub reasons: Vec<(Option<usize>, Unfit)>,
    /// Whether the pod's `preemptionPolicy` is `Never`.
    pub never_preempts: bool,
}

impl Unschedulable {
    /// Reads `0/5 nodes are available: 3 Insufficient cpu, 2 node(s) were unschedulable. ...`. Any
    /// other message is one reason of the pod.
    pub fn parse(message: &str) -> Unschedulable {
        let reasons = match message.split_once(" nodes are available: ") {
            // What follows is about preemption and claims.
            Some((_, rest)) => rest.split(". ").next().unwrap_or(rest).trim_end_matches('.'),
            None => message,
        };
        let counted = |part: &str| {
            let (nodes, reason) = part.split_once(' ')?;
            Some((Some(nodes.parse().ok()?), Unfit::parse(reason)))
        };
        let counted: Option<Vec<_>> = reasons.split(", ").map(counted).collect();
        Unschedulable {
            reasons: counted.unwrap_or_else(|| vec![(None, Unfit::parse(reasons))]),
            never_preempts: message.contains(NEVER_PREEMPTS),
        }
    }

    pub fn any(&self, holds: impl Fn(&Unfit) -> bool) -> bool {
        self.reasons.iter().any(|(_, reason)| holds(reason))
    }

    /// Whether nodes were rejected for taints that the message does not name. The pod's last
    /// `Unschedulable` fact names them.
    pub fn hides_taints(&self) -> bool {
        self.any(|reason| matches!(reason, Unfit::Other(text) if *text == *ANY_TAINT))
    }

    /// Whether some node has too little of a resource left.
    pub fn lacks_resources(&self) -> bool {
        self.any(|reason| matches!(reason, Unfit::Insufficient(_)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::refusal::failure_message;

    #[test]
    fn every_reason_is_read_back_from_the_message() {
        let others = [
            Unfit::Insufficient("nvidia.com/gpu".into()),
            Unfit::Taint { key: "node.kubernetes.io/unreachable".into(), value: "".into() },
            Unfit::NoClaim("data".into()),
            Unfit::Other("node(s) did not have enough free storage".into()),
        ];
        for reason in Unfit::CONSTANT.iter().cloned().chain(others) {
            let counts = [(reason.text(), 2), ("x".into(), 3)].into();
            let message = failure_message(5, &counts, KubernetesVersion::default()).detailed;
            let read = Unschedulable::parse(&format!("{message} preemption: {NEVER_PREEMPTS}"));
            let reasons = vec![(Some(2), reason.clone()), (Some(3), Unfit::Other("x".into()))];
            assert_eq!(read, Unschedulable { reasons, never_preempts: true });
            let read = Unschedulable::parse(&format!("0/5 nodes are available: {}.", reason.text()));
            assert_eq!(read, Unschedulable { reasons: vec![(None, reason)], never_preempts: false });
        }
    }

    #[test]
    fn the_messages_of_all_releases_are_read() {
        let endings = [
            "no new claims to deallocate, preemption: 0/2 nodes are available: 2 Preemption is not helpful.",
            "preemption: 0/2 nodes are available: 2 Preemption is not helpful.",
            "preemption: found a potential placement for pod on node a, preempting 2 victims",
        ];
        for ending in endings {
            for (taint, is_hidden) in [("taint {gpu: }", false), ("taint(s)", true)] {
                let reasons = format!("1 Insufficient cpu, 1 node(s) had untolerated {taint}");
                let read = Unschedulable::parse(&format!("0/2 nodes are available: {reasons}. {ending}"));
                assert_eq!((read.reasons.len(), read.lacks_resources(), read.hides_taints()), (2, true, is_hidden));
            }
        }
    }
}
