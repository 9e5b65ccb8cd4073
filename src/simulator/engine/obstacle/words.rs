//! Obstacles in words. `Display` is plain language, for explanations. [`Obstacle::brief`] is for
//! summaries: it follows a pod's status as kubectl shows it, and keeps the terms of Kubernetes.

use std::fmt;

use clustersim_base::words::{count, listed};
use clustersim_base::{Name, Order};
use clustersim_objects::node::taints::UNREACHABLE;
use clustersim_protocol::wire::Hindrance;
use clustersim_protocol::wire::container::RuntimeError;
use clustersim_protocol::wire::reasons::PullError;
use clustersim_scheduler::{Unfit, Unschedulable};

use super::{Obstacle, Refuser};

impl Obstacle {
    /// The state of a pod that has this obstacle: `Pending`, `crashing`.
    pub fn state(&self) -> &'static str {
        use Obstacle::*;
        match self {
            Refused { .. } => "not created",
            Gated(_) | Untried { .. } | Unschedulable { .. } | TooLarge { .. } | NoStorageClass(_) | NoSuchNode(_) => {
                "Pending"
            }
            Rejected { .. } => "refused",
            NodeLost { .. } => "on a lost node",
            Image { .. } => "without image",
            Hindered(Hindrance::ReadinessGate { .. } | Hindrance::InDump(_)) | Unready(_) => "not ready",
            VolumeInUse { .. } | Hindered(_) | NotStarted { .. } => "not started",
            Starting => "starting",
            Exits { .. } | OutOfMemory { .. } => "crashing",
            Probe { probe, .. } if *probe == "readiness" => "not ready",
            Probe { .. } => "restarting",
            Young(_) => "not available",
            Outlived { .. } => "not complete",
            Failed(_) => "failed",
            Outdated { .. } => "outdated",
            Unconfirmed { .. } | Finalizers(_) | Ending => "still Terminating",
        }
    }

    /// `Insufficient cpu on 3 nodes`, `exit code 1`. Empty if nothing is known.
    pub fn brief(&self) -> String {
        use Obstacle::*;
        match self {
            Refused { message, .. } | VolumeInUse { message, .. } | NotStarted { message, .. } | Unready(message) => {
                message.to_string()
            }
            Untried { scheduler: None } => "the scheduler has not handled it yet".to_owned(),
            Unschedulable { why, detail } => {
                let reasons = why.reasons.iter().map(brief).collect::<Vec<_>>().join(", ");
                reasons + &detail.as_ref().map(|detail| format!(" ({detail})")).unwrap_or_default()
            }
            NodeLost { node, .. } => Obstacle::on_lost_nodes(node, false, false),
            Unconfirmed { node, .. } => Obstacle::on_lost_nodes(node, false, true),
            Image { image, error } => match error {
                Some(PullError::Runtime(RuntimeError::ImageNotFound)) => format!("image {image} not found"),
                Some(error) => format!("image {image}: {}", error.words()),
                None => format!("image {image}"),
            },
            Exits { why: Some(why), .. } => why.to_string(),
            Exits { code, .. } => format!("exit code {code}"),
            OutOfMemory { limit, .. } if limit.is_empty() => "OOMKilled, since its node had no memory left".to_owned(),
            OutOfMemory { limit, .. } => format!("OOMKilled at its limit of {limit}"),
            Probe { container, probe, by: None } => format!("Container {container} failed {probe} probe"),
            Young(seconds) => format!("for less than {seconds} s (minReadySeconds)"),
            Outdated { has, .. } => match has.brief() {
                own if own.is_empty() => format!("{OUTDATED}; delete it"),
                own => format!("{OUTDATED} ({own}); delete it"),
            },
            Ending => String::new(),
            Gated(_)
            | Untried { .. }
            | TooLarge { .. }
            | NoStorageClass(_)
            | NoSuchNode(_)
            | Rejected { .. }
            | Hindered(_)
            | Starting
            | Probe { .. }
            | Outlived { .. }
            | Failed(_)
            | Finalizers(_) => self.to_string(),
        }
    }

    /// `finalizer example.com/hold`
    pub fn finalizer_names(names: &[Name]) -> String {
        format!("finalizer{} {}", if names.len() == 1 { "" } else { "s" }, listed(names))
    }

    /// The words for a pod whose volume is in these zones or nodes, none of which is usable.
    pub fn volume_out_of_reach(place: &str) -> String {
        format!("its volume is in {place}, where no node can take it")
    }

    /// The brief words for pods on one or several lost nodes.
    pub fn on_lost_nodes(nodes: &str, are_several: bool, is_deleted: bool) -> String {
        let end = if is_deleted { ", so nothing confirms the end" } else { "" };
        format!("{nodes} {} not Ready{end}", if are_several { "are" } else { "is" })
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        use Obstacle::*;
        match self {
            Refused { by: Refuser::Quota { name, requested, used, limited }, .. } => {
                write!(f, "quota {name} allows {}", quota(requested, used, limited))
            }
            Refused { message, .. } => write!(f, "the API server refuses new pods: {message}"),
            Gated(gate) => write!(f, "it has the scheduling gate {gate}"),
            Untried { scheduler: None } => f.write_str("the scheduler has not tried to place it"),
            Untried { scheduler: Some(name) } => {
                write!(f, "its schedulerName is {name}, and no such scheduler has tried to place it")
            }
            Unschedulable { why, detail } => f.write_str(&plain(why, detail.as_deref())),
            TooLarge { resource, request, most, of_all } => {
                let which = if *of_all { "" } else { " that it may use" };
                write!(f, "a pod requests {resource} {request}, and the largest node{which} has {most}")
            }
            NoStorageClass(class) => write!(f, "{UNBOUND}: the StorageClass {class} does not exist"),
            NoSuchNode(node) => write!(f, "its nodeName is {node}, and no such node exists"),
            Rejected { node, reason, message, pods, is_pinned } => {
                let pods = count(*pods, "pod");
                if *is_pinned {
                    write!(f, "the template's nodeName is {node}, whose kubelet has refused {pods} ({reason})")?;
                } else {
                    write!(f, "kubelets have refused {pods}, the last on {node} ({reason})")?;
                }
                if message.is_empty() { Ok(()) } else { write!(f, ": {message}") }
            }
            NodeLost { why, .. } | Failed(why) => f.write_str(why),
            VolumeInUse { message, .. } => write!(f, "FailedAttachVolume: {message}"),
            Image { image, error: None } => write!(f, "{image} can't be pulled"),
            Image { image, error: Some(error) } => {
                write!(f, "{image} can't be pulled: {}", error.after_the_image())
            }
            Hindered(by) => by.fmt(f),
            NotStarted { reason, message } => write!(f, "{reason}: {message}"),
            Starting => Ok(()),
            Exits { container, code, why: None } => write!(f, "container {container} exits with code {code}"),
            Exits { container, why: Some(why), .. } => write!(f, "container {container} exits: {why}"),
            OutOfMemory { container, limit } if limit.is_empty() => {
                write!(f, "container {container} is OOMKilled, since its node has no memory left")
            }
            OutOfMemory { container, limit } => write!(f, "container {container} is OOMKilled at its limit of {limit}"),
            Probe { container, probe, by } => {
                write!(f, "the {probe} probe of {container} fails")?;
                by.iter().try_for_each(|by| write!(f, ": {by}"))
            }
            Unready(report) if report.is_empty() => f.write_str("its containers have started, but are not ready yet"),
            Unready(report) => f.write_str(report),
            Young(seconds) => write!(f, "ready for less than {seconds} s (minReadySeconds)"),
            Outlived { ended, runs } => write!(f, "container {ended} has ended, but {runs} still runs"),
            Outdated { has, .. } => write!(f, "{OUTDATED} ({has})"),
            Unconfirmed { volume_in: Some(place), .. } => {
                write!(f, "its node is lost, and {}", Obstacle::volume_out_of_reach(place))
            }
            Unconfirmed { volume_in: None, .. } => f.write_str(
                "its node is lost, so no kubelet can confirm the end; power the node off first, then delete the Node object, or the pod by force",
            ),
            Finalizers(names) => write!(f, "it has the {}", Obstacle::finalizer_names(names)),
            Ending => f.write_str("it has finalizers, or its containers have not ended"),
        }
    }
}

const OUTDATED: &str = "it has an earlier template, and the StatefulSet does not replace a pod that is not ready";
const UNBOUND: &str = "its PersistentVolumeClaim has no volume";

/// `4 CPU (4 used, 1 more needed)`, for each resource that a quota limits.
fn quota(requested: &str, used: &str, limited: &str) -> String {
    fn amounts(list: &str) -> impl Iterator<Item = (&str, &str)> {
        list.split(',').filter_map(|pair| pair.split_once('='))
    }

    let part = |(name, limit): (&str, &str)| {
        let what = match name {
            "cpu" | "requests.cpu" => "CPU",
            "memory" | "requests.memory" => "memory",
            "limits.cpu" => "CPU in limits",
            "limits.memory" => "memory in limits",
            other => other,
        };
        let [used, more] = [used, requested].map(|list| amounts(list).find(|it| it.0 == name).map_or("0", |it| it.1));
        format!("{limit} {what} ({used} used, {more} more needed)")
    };
    amounts(limited).map(part).collect::<Vec<_>>().join(" and ")
}

/// `Insufficient cpu on 3 nodes`, `2 nodes were unschedulable`.
fn brief((nodes, reason): &(Option<usize>, Unfit)) -> String {
    let text = reason.text();
    let Some(nodes) = *nodes else { return text.to_string() };
    match text.strip_prefix("node(s) ") {
        _ if nodes == 1 && *reason == Unfit::Cordoned => "1 node was unschedulable".to_owned(),
        Some(did) => format!("{} {did}", count(nodes, "node")),
        None => format!("{text} on {}", count(nodes, "node")),
    }
}

/// `2 nodes lack CPU, 1 is unreachable`
fn plain(why: &Unschedulable, detail: Option<&str>) -> String {
    let mut reasons: Vec<_> = why.reasons.iter().collect();
    reasons.order_by_key(|(nodes, reason)| (std::cmp::Reverse(*nodes), reason.text()));
    let parts = reasons.iter().enumerate().map(|(place, (nodes, reason))| match nodes {
        None if *reason == Unfit::UnboundClaim => UNBOUND.to_owned(),
        None => reason.text().to_string(),
        Some(nodes) if place == 0 => format!("{} {}", count(*nodes, "node"), of_nodes(reason, *nodes == 1)),
        Some(nodes) => format!("{nodes} {}", of_nodes(reason, *nodes == 1)),
    });
    let policy = if why.never_preempts { ", and its preemptionPolicy is Never" } else { "" };
    let detail = detail.map_or_else(String::new, |detail| format!(" ({detail})"));
    format!("{}{policy}{detail}", parts.collect::<Vec<_>>().join(", "))
}

/// A reason as a verb after the number of the nodes. `one`: the verb is in the singular.
fn of_nodes(reason: &Unfit, one: bool) -> String {
    use Unfit::*;
    let verb = |singular, plural| if one { singular } else { plural };
    let (is, isnt, has, runs) = (verb("is", "are"), verb("isn't", "aren't"), verb("has", "have"), verb("runs", "run"));
    let lacks = verb("lacks", "lack");
    match reason {
        Insufficient(resource) => format!("{lacks} {}", if *resource == "cpu" { "CPU" } else { resource }),
        Taint { key, value } => match (key.as_str(), value.as_str()) {
            (UNREACHABLE, _) => format!("{is} unreachable"),
            ("node.kubernetes.io/not-ready", _) => format!("{is} not Ready"),
            ("node.kubernetes.io/unschedulable", _) => format!("{is} cordoned"),
            ("node.kubernetes.io/memory-pressure", _) => format!("{is} low on memory"),
            ("node.kubernetes.io/disk-pressure", _) => format!("{is} low on disk space"),
            (key, "") => format!("{has} the taint {key}, which it doesn't tolerate"),
            (key, value) => format!("{has} the taint {key}={value}, which it doesn't tolerate"),
        },
        TooManyPods => format!("already {runs} as many pods as allowed"),
        Cordoned => format!("{is} cordoned"),
        NodeAffinity => format!("{} match its nodeSelector or node affinity", verb("doesn't", "don't")),
        AntiAffinity => format!("{runs} a pod that its anti-affinity excludes"),
        AntiAffinityOfOthers => format!("{runs} a pod whose anti-affinity excludes it"),
        PodAffinity => format!("{runs} no pod that its affinity asks for"),
        Spread => "would break its topology spread constraints".to_owned(),
        SpreadLabel => format!("{lacks} the label that its topology spread constraints need"),
        HostPort => format!("{has} its host port in use"),
        VolumeAffinity => format!("{isnt} where its volume can be attached"),
        VolumeZone => format!("{isnt} in the zone of its volume"),
        ClaimInUse => "can't mount its ReadWriteOncePod claim, which another pod uses".to_owned(),
        Gpu | UnboundClaim | NoVolume | VolumeCount | DiskInUse | NoClaim(_) | Other(_) => {
            reason.text().trim_start_matches("node(s) ").to_owned()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_schedulers_reasons_have_plain_and_brief_words() {
        for (reasons, plainly, briefly) in [
            (
                "1 node(s) were unschedulable, 2 Insufficient cpu",
                "2 nodes lack CPU, 1 is cordoned",
                "1 node was unschedulable, Insufficient cpu on 2 nodes",
            ),
            (
                "10 node(s) had untolerated taint {dedicated: gpu}",
                "10 nodes have the taint dedicated=gpu, which it doesn't tolerate",
                "10 nodes had untolerated taint {dedicated: gpu}",
            ),
            (
                "pod has unbound immediate PersistentVolumeClaims",
                UNBOUND,
                "pod has unbound immediate PersistentVolumeClaims",
            ),
        ] {
            let obstacle = Obstacle::unschedulable(&format!("0/3 nodes are available: {reasons}. preemption: 3 x."));
            assert_eq!([obstacle.to_string(), obstacle.brief()], [plainly, briefly]);
        }
        assert_eq!(Obstacle::unschedulable("binding rejected: conflict").to_string(), "binding rejected: conflict");
    }

    #[test]
    fn an_exceeded_quota_has_plain_words() {
        let message = "pods \"a\" is forbidden: exceeded quota: compute, requested: pods=1,requests.cpu=500m, used: \
                       pods=4,requests.cpu=2, limited: pods=4,requests.cpu=2";
        let expected = "quota compute allows 4 pods (4 used, 1 more needed) and 2 CPU (2 used, 500m more needed)";
        assert_eq!(Obstacle::refused(message).map(|it| it.to_string()).as_deref(), Some(expected));
    }
}
