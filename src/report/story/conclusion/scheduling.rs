//! The scheduler's messages in plain words.

use clustersim_base::Order;

/// Why no node is free for a pod: "2 nodes lack CPU, 1 is unreachable". `message` is the one of the
/// event `FailedScheduling`: `0/3 nodes are available: 1 node(s) had untolerated taint
/// {node.kubernetes.io/unreachable: }, 2 Insufficient cpu. no new claims to deallocate, ...`.
pub fn plain(message: &str) -> String {
    let Some((_, reasons)) = message.split_once(" nodes are available: ") else { return message.to_owned() };
    let reasons = reasons.split(". ").next().unwrap_or(reasons).trim_end_matches('.');
    let mut nodes: Vec<(usize, &str)> = Vec::new();
    for part in reasons.split(", ") {
        match part.split_once(' ').and_then(|(count, reason)| Some((count.parse().ok()?, reason))) {
            Some(rejected) => nodes.push(rejected),
            // A reason for all nodes at once, or a reason with a comma.
            None if nodes.is_empty() => return of_pod(reasons),
            None => {}
        }
    }
    nodes.order_by_key(|(count, reason)| (std::cmp::Reverse(*count), *reason));
    let mut parts: Vec<String> = Vec::new();
    for (count, reason) in nodes {
        let noun = match (parts.is_empty(), count) {
            (false, _) => "",
            (true, 1) => " node",
            (true, _) => " nodes",
        };
        parts.push(format!("{count}{noun} {}", of_nodes(reason, count == 1)));
    }
    parts.join(", ")
}

/// A reason that concerns the pod and not single nodes.
fn of_pod(reason: &str) -> String {
    match reason {
        "pod has unbound immediate PersistentVolumeClaims" => "its PersistentVolumeClaim has no volume".to_owned(),
        other => other.to_owned(),
    }
}

/// A reason as a verb after the number of the nodes. `one`: the verb is in the singular.
fn of_nodes(reason: &str, one: bool) -> String {
    let verb = |singular: &str, plural: &str| if one { singular.to_owned() } else { plural.to_owned() };
    let is = |what: &str| format!("{} {what}", verb("is", "are"));
    if let Some(resource) = reason.strip_prefix("Insufficient ") {
        return format!("{} {}", verb("lacks", "lack"), if resource == "cpu" { "CPU" } else { resource });
    }
    let taint = reason.strip_prefix("node(s) had untolerated taint {").and_then(|rest| rest.strip_suffix('}'));
    if let Some(taint) = taint {
        let (key, value) = taint.split_once(':').unwrap_or((taint, ""));
        return match (key, value.trim()) {
            ("node.kubernetes.io/unreachable", _) => is("unreachable"),
            ("node.kubernetes.io/not-ready", _) => is("not Ready"),
            ("node.kubernetes.io/unschedulable", _) => is("cordoned"),
            ("node.kubernetes.io/memory-pressure", _) => is("low on memory"),
            ("node.kubernetes.io/disk-pressure", _) => is("low on disk space"),
            (key, "") => format!("{} the taint {key}, which it doesn't tolerate", verb("has", "have")),
            (key, value) => format!("{} the taint {key}={value}, which it doesn't tolerate", verb("has", "have")),
        };
    }
    match reason {
        "Too many pods" => format!("already {} as many pods as allowed", verb("runs", "run")),
        "node(s) were unschedulable" => is("cordoned"),
        "node(s) didn't match Pod's node affinity/selector" => {
            format!("{} its nodeSelector or node affinity", verb("doesn't match", "don't match"))
        }
        "node(s) didn't match pod anti-affinity rules" => {
            format!("{} a pod that its anti-affinity excludes", verb("runs", "run"))
        }
        "node(s) didn't satisfy existing pods anti-affinity rules" => {
            format!("{} a pod whose anti-affinity excludes it", verb("runs", "run"))
        }
        "node(s) didn't match pod affinity rules" => {
            format!("{} no pod that its affinity asks for", verb("runs", "run"))
        }
        "node(s) didn't match pod topology spread constraints" => {
            "would break its topology spread constraints".to_owned()
        }
        "node(s) didn't match pod topology spread constraints (missing required label)" => {
            format!("{} the label that its topology spread constraints need", verb("lacks", "lack"))
        }
        "node(s) didn't have free ports for the requested pod ports" => {
            format!("{} its host port in use", verb("has", "have"))
        }
        "node(s) didn't match PersistentVolume's node affinity" => {
            format!("{} where its volume can be attached", verb("isn't", "aren't"))
        }
        "node(s) had no available volume zone" => format!("{} in the zone of its volume", verb("isn't", "aren't")),
        other => other.trim_start_matches("node(s) ").to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_of_the_scheduler_become_plain_sentences() {
        let after = ". no new claims to deallocate, preemption: 0/3 nodes are available: 3 Preemption is not helpful for \
                     scheduling.";
        for (reasons, plainly) in [
            (
                "1 node(s) had untolerated taint {node.kubernetes.io/unreachable: }, 2 Insufficient cpu",
                "2 nodes lack CPU, 1 is unreachable",
            ),
            ("1 Insufficient memory", "1 node lacks memory"),
            (
                "10 node(s) had untolerated taint {dedicated: gpu}",
                "10 nodes have the taint dedicated=gpu, which it doesn't tolerate",
            ),
            (
                "3 node(s) didn't match Pod's node affinity/selector",
                "3 nodes don't match its nodeSelector or node affinity",
            ),
            ("3 node(s) exceed max volume count", "3 nodes exceed max volume count"),
            ("pod has unbound immediate PersistentVolumeClaims", "its PersistentVolumeClaim has no volume"),
            ("persistentvolumeclaim \"data\" not found", "persistentvolumeclaim \"data\" not found"),
        ] {
            assert_eq!(plain(&format!("0/3 nodes are available: {reasons}{after}")), plainly);
        }
        assert_eq!(plain("binding rejected: conflict"), "binding rejected: conflict");
    }
}
