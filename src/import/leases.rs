//! Finds the workloads of a dump that elect a leader: one of their pods holds a Lease.

use clustersim_base::Duration;
use clustersim_objects::Pod;
use clustersim_objects::kinds::lease::NODE_LEASES;
use clustersim_objects::print::look::Look;
use clustersim_protocol::client::LeaderTimings;
use clustersim_scenario::units::format_duration;
use serde_json::{Value, json};

pub struct HeldLease {
    /// The host name of the holder, which is the name of its pod.
    pub holder: String,
    duration: Duration,
}

impl HeldLease {
    /// `kind` is `KIND.GROUP`.
    pub fn find(kind: &str, object: &Value) -> Option<HeldLease> {
        if kind != "Lease.coordination.k8s.io" || object.text("metadata.namespace") == NODE_LEASES {
            return None;
        }
        // client-go's examples and controller-runtime add a UUID.
        let holder = object.text("spec.holderIdentity").split('_').next()?.to_owned();
        let seconds =
            object.at("spec.leaseDurationSeconds").as_u64().filter(|seconds| (2..=86_400).contains(seconds))?;
        Some(HeldLease { holder, duration: Duration::from_secs(seconds) })
    }

    /// The Lease may be in another namespace than the pod.
    pub fn is_held_by(&self, pod: &Pod) -> bool {
        *pod.meta.name == *self.holder
    }

    /// A Lease shows only its duration. The other timings are in client-go's proportion to it.
    pub fn add_to(&self, behaviour: &mut Value) {
        behaviour["leaderElection"] = true.into();
        let usual = LeaderTimings::default();
        if self.duration != usual.lease_duration {
            let scaled = |time: Duration| {
                format_duration(Duration::from_millis(
                    time.as_millis() * self.duration.as_secs() / usual.lease_duration.as_secs(),
                ))
            };
            behaviour["lease"] = json!({
                "leaseDuration": scaled(usual.lease_duration),
                "renewDeadline": scaled(usual.renew_deadline),
                "retryPeriod": scaled(usual.retry_period),
            });
        }
    }
}
