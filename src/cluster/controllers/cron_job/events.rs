//! The events that the controller reports about a CronJob (k/k
//! `pkg/controller/cronjob/{cronjob_controllerv2,utils}.go`).

use clustersim_objects::{CronJob, Job, Key, Stored, Uid};
use clustersim_protocol::wire::ObjectEvent;
use clustersim_protocol::wire::api::Reason;

use super::decision::CronDecision;
use crate::{Answers, Requests};

/// Reports what a sync has found and decided. `gone` has the active Jobs that no longer exist.
pub(super) fn decided(
    stored: &Stored,
    cron_job: &CronJob,
    jobs: &[(&Key, &Job)],
    gone: &[Uid],
    decision: &CronDecision,
    out: &mut Requests<Key>,
) {
    for active in &cron_job.status.active {
        let job = jobs.iter().find(|(_, job)| job.meta.uid == active.uid);
        if let Some(end) = job.and_then(|(_, job)| job.finished()) {
            let message = format!("Saw completed job: {}, condition: {}", active.name, end.kind);
            out.event(ObjectEvent::normal(stored, "SawCompletedJob", message));
        } else if gone.contains(&active.uid) {
            out.event(ObjectEvent::normal(stored, "MissingJob", format!("Active job went missing: {}", active.name)));
        }
    }
    if decision.missed_many {
        let message = "too many missed start times. Set or decrease .spec.startingDeadlineSeconds or check clock skew";
        out.event(ObjectEvent::warning(stored, "TooManyMissedTimes", message));
    }
    if decision.is_blocked {
        let message = "Not starting job because prior execution is running and concurrency policy is Forbid";
        out.event(ObjectEvent::normal(stored, "JobAlreadyActive", message));
    }
}

/// Reports the answers to the requests that delete these Jobs.
pub(super) fn deleted(stored: &Stored, jobs: &[Key], answers: &Answers, out: &mut Requests<Key>) {
    for (job, result) in jobs.iter().zip(&answers.results) {
        out.event(match result {
            Ok(_) => ObjectEvent::normal(stored, "SuccessfulDelete", format!("Deleted job {}", job.name())),
            Err(error) => ObjectEvent::warning(stored, "FailedDelete", format!("Deleted job: {error}")),
        });
    }
}

/// Reports the answer to the request that creates a Job.
pub(super) fn created(stored: &Stored, answers: &Answers, out: &mut Requests<Key>) {
    match (answers.object(0), answers.get(0)) {
        (Some(job), _) => {
            out.event(ObjectEvent::normal(stored, "SuccessfulCreate", format!("Created job {}", job.key.name())));
        }
        (None, Err(error)) if !matches!(error.reason, Reason::AlreadyExists | Reason::NamespaceTerminating) => {
            out.event(ObjectEvent::warning(stored, "FailedCreate", format!("Error creating job: {error}")));
        }
        (None, _) => {}
    }
}
