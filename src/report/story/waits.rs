//! The words for a long wait in a chain of causes.

use clustersim_analysis::waits::{Timer, Wait};
use clustersim_simulator::engine::record::{Entry, Record};

/// `a wait of 5 min: the pod tolerates the taint for its tolerationSeconds`. `None` if no timer
/// stands between a fact and its cause.
pub fn before(record: &Record, entry: &Entry) -> Option<String> {
    let Wait { length, timer } = Wait::before(record, entry)?;
    let reason = match timer {
        Timer::NodeMonitorGracePeriod => "the controller manager waits for its nodeMonitorGracePeriod",
        Timer::Toleration => "the pod tolerates the taint for its tolerationSeconds",
        Timer::GracePeriod => "the container uses up its terminationGracePeriodSeconds",
        Timer::Shutdown => "the container runs its preStop hook, or takes its time to stop (stopsAfter)",
        Timer::RestartBackOff => "the kubelet doubles its pause after each crash (CrashLoopBackOff)",
        Timer::PullBackOff => "the kubelet doubles its pause after each failed pull (ImagePullBackOff)",
        Timer::Pull => "the pod waits for its image, which depends on its size and on other pulls",
        Timer::Readiness => "the program starts (readyAfter), and its readinessProbe must succeed",
        Timer::MinReadySeconds => "a pod is available only after minReadySeconds",
        Timer::ProgressDeadline => "the Deployment waits for its progressDeadlineSeconds",
        Timer::Schedule => "the CronJob waits for its schedule",
        Timer::ScaleDownStabilization => "the autoscaler waits for the stabilizationWindowSeconds of its scaleDown",
        Timer::MetricsDelay => "the autoscaler waits for new metrics, and for its next pass",
        Timer::LeaseDuration => "the Lease of the last leader must expire (leaseDuration)",
        Timer::Provisioning => "the cloud starts the machine, and its kubelet registers",
        Timer::Consolidation => "the autoscaler waits for consolidateAfter or scaleDownUnneededTime",
        Timer::LengthOfFault => "the fault lasts this long",
    };
    Some(format!("a wait of {}: {reason}", crate::times::length(length)))
}
