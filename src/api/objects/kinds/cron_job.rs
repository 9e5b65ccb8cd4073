//! CronJobs, which create Jobs at given times (k8s.io/api `batch/v1`).

mod print;

use clustersim_base::time::EPOCH_UNIX_SECONDS;
use clustersim_base::{Name, Time};
use serde::{Deserialize, Serialize};

use super::Kind;
use super::job::JobSpec;
use crate::intake::Strategy;
use crate::meta::{Meta, OwnerReference, Uid};
use crate::pod::TemplateMeta;
use crate::print::Printer;
use crate::print::look::Look;
use crate::resource::{Identity, Names, Resource, Served, Workload, WorkloadParts};
use crate::schedule::{Schedule, Zone};
use crate::shared::{List, Rest};
use crate::validation::{Violation, Violations, dns_subdomain};
use crate::without_effect::WithoutEffect;

/// Maximum length of a name. The names of the Jobs have eleven characters more (k/k
/// `pkg/apis/batch/validation/validation.go`).
const NAME_MAX: usize = 52;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CronJob {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub spec: CronJobSpec,
    pub status: CronJobStatus,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct CronJobSpec {
    /// See [`Schedule`].
    pub schedule: Name,
    /// A name of the time zone database. The default is UTC; upstream, it is the zone of the
    /// controller manager.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<Name>,
    /// How late a Job may be created. `None` means any time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub starting_deadline_seconds: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub concurrency_policy: Option<ConcurrencyPolicy>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suspend: Option<bool>,
    /// How many Jobs that have succeeded are kept. The default is 3.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub successful_jobs_history_limit: Option<u64>,
    /// How many Jobs that have failed are kept. The default is 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_jobs_history_limit: Option<u64>,
    pub job_template: JobTemplate,
    #[serde(flatten)]
    pub rest: Rest,
}

/// What happens if a Job is due while an earlier one is running.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum ConcurrencyPolicy {
    /// Both run.
    #[default]
    Allow,
    /// The new one has to wait. Only the latest run that was missed is made up for.
    Forbid,
    /// The earlier one is deleted.
    Replace,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct JobTemplate {
    #[serde(rename = "metadata")]
    pub meta: TemplateMeta,
    pub spec: JobSpec,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct CronJobStatus {
    /// The Jobs that are running.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub active: List<JobReference>,
    /// The scheduled time of the last Job, not the time at which it was created.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_schedule_time: Option<Time>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_successful_time: Option<Time>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct JobReference {
    pub api_version: Name,
    pub kind: Name,
    pub namespace: Name,
    pub name: Name,
    pub uid: Uid,
    #[serde(flatten)]
    pub rest: Rest,
}

impl JobReference {
    pub fn to(job: &Meta) -> JobReference {
        let OwnerReference { api_version, kind, name, uid, .. } = OwnerReference::controller(Kind::Job, job);
        JobReference { api_version, kind, namespace: job.namespace.clone(), name, uid, rest: Rest::default() }
    }
}

impl Resource for CronJob {
    const NAMES: Names = Names {
        kind: "CronJob",
        plural: "cronjobs",
        short: &["cj"],
        api_version: "batch/v1",
        namespaced: true,
        subresources: &["status"],
        in_all: true,
    };
    const STRATEGY: Strategy = Strategy {
        name_rule: |name| {
            let too_long = (name.len() > NAME_MAX).then(|| format!("must be no more than {NAME_MAX} characters"));
            too_long.or_else(|| dns_subdomain(name))
        },
        check: |cron_job| {
            cron_job.each("spec.jobTemplate.spec", |job| {
                job.refuse_if(job.has("selector"), "selector", "`selector` will be auto-generated");
                job.refuse_if(job.flag("manualSelector"), "manualSelector", "must be unset or false");
            })
        },
        ..Strategy::PLAIN
    };
    const SERVED: Served = Served::WithManifests(&[Kind::Job]);
    const PRINTER: Printer = print::CRON_JOB;
    const GENERATION: Option<fn(&CronJob, &CronJob) -> bool> = Some(|old, new| old.spec != new.spec);
    const WORKLOAD: Option<WorkloadParts<CronJob>> = Some(WorkloadParts {
        view: |cron_job| Workload {
            replicas: cron_job.wanted_pods(),
            selector: None,
            template: &cron_job.spec.job_template.spec.template,
            min_ready_seconds: 0,
            available: 0,
        },
        template: |cron_job| &mut cron_job.spec.job_template.spec.template,
        template_path: "spec.jobTemplate.spec.template",
        always_restarts: false,
        identity: Identity::Interchangeable,
    });
    const STATUS: Option<fn(&mut CronJob, &CronJob)> = Some(|cron_job, from| cron_job.status.clone_from(&from.status));

    fn without_effect(&self, found: &mut WithoutEffect) {
        found.rest(&self.spec.rest, "spec");
        found.rest(&self.spec.job_template.spec.rest, "spec.jobTemplate.spec");
    }

    /// k/k `pkg/apis/batch/v1/defaults.go`
    fn set_defaults(&mut self) {
        let spec = &mut self.spec;
        spec.concurrency_policy.get_or_insert_default();
        spec.suspend.get_or_insert(false);
        spec.successful_jobs_history_limit.get_or_insert(3);
        spec.failed_jobs_history_limit.get_or_insert(1);
    }

    fn validate(&self, found: &mut Vec<Violation>) {
        let spec = &self.spec;
        if spec.schedule.is_empty() {
            found.required("spec.schedule", "");
        } else if spec.schedule.contains("TZ") {
            let why = "cannot use TZ or CRON_TZ in schedule, use timeZone field instead";
            found.invalid("spec.schedule", &*spec.schedule, why);
        } else if let Err(why) = Schedule::parse(&spec.schedule, Zone::UTC) {
            found.invalid("spec.schedule", &*spec.schedule, &why);
        }
        if let Some(zone) = spec.time_zone.as_ref().filter(|zone| Zone::named(zone).is_none()) {
            found.invalid("spec.timeZone", &**zone, &format!("unknown time zone {zone}"));
        }
        spec.job_template.spec.validate("spec.jobTemplate.spec", found);
    }

    fn size(&self) -> usize {
        1900 + 200 * self.status.active.len()
    }
}

impl CronJob {
    /// The number of pods that the running Jobs want. Between two runs it is 0.
    fn wanted_pods(&self) -> u64 {
        self.status.active.len() as u64 * self.spec.job_template.spec.parallelism.unwrap_or(1)
    }

    /// The name of the Job for the run at this time. It contains the scheduled minute, so that no
    /// Job is created twice (k/k `pkg/controller/cronjob/utils.go`, `getJobName`).
    pub fn job_name(&self, at: Time) -> Name {
        let minutes = (EPOCH_UNIX_SECONDS as u64 + at.since(Time::ZERO).as_secs()) / 60;
        Name::from(format!("{}-{minutes}", self.meta.name))
    }

    /// The scheduled time in the name of a CronJob's Job.
    pub fn scheduled_time(job_name: &str) -> Option<Time> {
        let minutes: u64 = job_name.rsplit_once('-')?.1.parse().ok()?;
        let seconds = minutes.checked_mul(60)?.checked_sub(EPOCH_UNIX_SECONDS as u64)?;
        (seconds < Time::NEVER.since(Time::ZERO).as_secs()).then(|| Time::from_secs(seconds))
    }

    /// `None` if the schedule or the time zone is invalid.
    pub fn schedule(&self) -> Option<Schedule> {
        let zone = self.spec.time_zone.as_ref().map_or(Some(Zone::UTC), |name| Zone::named(name))?;
        Schedule::parse(&self.spec.schedule, zone).ok()
    }
}
