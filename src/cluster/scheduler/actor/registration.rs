//! Holds scheduling back while the nodes of a new cluster register.
//!
//! kube-scheduler has no such rule. But users apply their workload to a cluster that is up, and a
//! scenario without `workloadAt` applies it during the boot. Its pods would pile up on the node
//! that happens to be ready first.

use clustersim_base::{Duration, Name, Set, Time};
use clustersim_objects::Node;

/// If no further node joins for this long, the others are taken to be down.
const PATIENCE: Duration = Duration::from_secs(5);

#[derive(Clone, Default)]
pub(super) struct Registration {
    /// The number of nodes to wait for. It is 0 once the wait is over.
    expected: usize,
    joined: Set<Name>,
    /// Set while some nodes have joined and others have not.
    until: Option<Time>,
}

impl Registration {
    pub fn of(expected: usize) -> Registration {
        Registration { expected, ..Registration::default() }
    }

    pub fn node_changed(&mut self, now: Time, node: &Node) {
        self.expire(now);
        if self.expected > 0 && node.has_joined() && self.joined.insert(node.meta.name.clone()) {
            self.until = Some(if self.joined.len() < self.expected { now + PATIENCE } else { now });
        }
    }

    pub fn expire(&mut self, now: Time) {
        if self.until.is_some_and(|until| until <= now) {
            *self = Registration::default();
        }
    }

    /// The time until which no pod is scheduled.
    pub fn holds_until(&self) -> Option<Time> {
        self.until
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The end of the hold after each node has reported at its second. Three are expected.
    fn holds(reports: &[(u64, &str, &str)]) -> Option<Time> {
        let mut registration = Registration::of(3);
        for (second, name, ready) in reports {
            let status = json!({ "conditions": [{ "type": "Ready", "status": ready }] });
            let node = serde_json::from_value(json!({ "metadata": { "name": name }, "status": status })).unwrap();
            registration.node_changed(Time::from_secs(*second), &node);
        }
        registration.holds_until()
    }

    #[test]
    fn the_hold_ends_with_the_last_node_or_after_a_pause() {
        for (reports, expected) in [
            (&[(1, "a", "False")][..], None),
            (&[(1, "a", "True")], Some(6)),
            (&[(1, "a", "True"), (2, "a", "True")], Some(6)),
            (&[(1, "a", "True"), (4, "b", "True")], Some(9)),
            (&[(1, "a", "True"), (2, "b", "True"), (3, "c", "True")], Some(3)),
            (&[(1, "a", "True"), (7, "b", "True")], None),
        ] {
            assert_eq!(holds(reports), expected.map(Time::from_secs), "{reports:?}");
        }
    }
}
