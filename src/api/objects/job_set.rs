//! JobSet, a custom kind whose controller is simulated (`jobset.x-k8s.io/v1alpha2`, v0.13.0).

use clustersim_base::{Name, SortedSet};
use serde::Deserialize;

use crate::gang::GANG_SIZE_ANNOTATION;
use crate::job::{CompletionMode, JobSpec};
use crate::pod::{RestartPolicy, TemplateMeta};
use crate::print::look::Look;
use crate::{DataKind, Job, Kind, Labels, Meta, Object, OwnerReference};

pub const GROUP: &str = "jobset.x-k8s.io";
pub const API_VERSION: &str = "jobset.x-k8s.io/v1alpha2";
pub const NAME_LABEL: &str = "jobset.sigs.k8s.io/jobset-name";
pub const REPLICATED_JOB_LABEL: &str = "jobset.sigs.k8s.io/replicatedjob-name";
pub const JOB_INDEX_LABEL: &str = "jobset.sigs.k8s.io/job-index";
pub const ATTEMPT_LABEL: &str = "jobset.sigs.k8s.io/restart-attempt";

/// A JobSet with more Jobs than this is not simulated.
const MOST_JOBS: u64 = 100_000;

#[derive(Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct JobSetSpec {
    pub replicated_jobs: Vec<ReplicatedJob>,
    pub suspend: bool,
    /// `None`: the JobSet fails with its first Job.
    pub failure_policy: Option<FailurePolicy>,
    pub success_policy: SuccessPolicy,
    pub startup_policy: StartupPolicy,
}

#[derive(Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ReplicatedJob {
    pub name: Name,
    #[serde(default = "one")]
    pub replicas: u32,
    pub template: JobTemplate,
    #[serde(default)]
    pub depends_on: Vec<Dependency>,
}

fn one() -> u32 {
    1
}

#[derive(Clone, Deserialize)]
pub struct JobTemplate {
    #[serde(default)]
    pub metadata: TemplateMeta,
    pub spec: JobSpec,
}

#[derive(Clone, Deserialize)]
pub struct Dependency {
    pub name: Name,
    pub status: Milestone,
}

#[derive(Clone, Copy, PartialEq, Deserialize)]
pub enum Milestone {
    Ready,
    Complete,
}

#[derive(Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct FailurePolicy {
    pub max_restarts: u32,
    pub rules: Vec<FailureRule>,
    pub restart_strategy: RestartStrategy,
}

#[derive(Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FailureRule {
    pub action: FailureAction,
    #[serde(default)]
    pub on_job_failure_reasons: Vec<Name>,
    #[serde(default)]
    pub target_replicated_jobs: Vec<Name>,
}

#[derive(Clone, Copy, PartialEq, Deserialize)]
pub enum FailureAction {
    FailJobSet,
    RestartJobSet,
    RestartJobSetAndIgnoreMaxRestarts,
    RestartJob,
    RestartJobAndIgnoreMaxRestarts,
}

#[derive(Clone, Copy, Default, PartialEq, Deserialize)]
pub enum RestartStrategy {
    #[default]
    Recreate,
    BlockingRecreate,
    InPlaceRestart,
}

#[derive(Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SuccessPolicy {
    pub operator: SuccessOperator,
    pub target_replicated_jobs: Vec<Name>,
}

#[derive(Clone, Copy, Default, PartialEq, Deserialize)]
pub enum SuccessOperator {
    #[default]
    All,
    Any,
}

#[derive(Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct StartupPolicy {
    pub startup_policy_order: StartupOrder,
}

#[derive(Clone, Copy, Default, PartialEq, Deserialize)]
pub enum StartupOrder {
    #[default]
    AnyOrder,
    InOrder,
}

impl Kind {
    pub fn job_set() -> Option<Kind> {
        DataKind::custom(GROUP, "JobSet", "jobsets", true).map(Kind::Data)
    }

    pub fn is_job_set(self) -> bool {
        self.is_custom() && self.name() == "JobSet" && self.group() == GROUP
    }
}

impl OwnerReference {
    pub fn is_job_set(&self) -> bool {
        self.kind == "JobSet" && self.api_version.starts_with(GROUP)
    }
}

/// Whether a JobSet has completed or failed.
pub fn is_finished(job_set: &Object) -> bool {
    !job_set.field("status").text("terminalState").is_empty()
}

/// The first field of a JobSet that is not simulated.
pub fn gap(job_set: &Object) -> Option<String> {
    const KNOWN: [&str; 8] = [
        "coordinator",
        "failurePolicy",
        "network",
        "replicatedJobs",
        "startupPolicy",
        "successPolicy",
        "suspend",
        "ttlSecondsAfterFinished",
    ];
    let Some(spec) = JobSetSpec::of(job_set) else { return Some("spec.replicatedJobs".to_owned()) };
    let json = job_set.field("spec");
    let is_own = json.text("managedBy") == "jobset.sigs.k8s.io/jobset-controller";
    if let Some((name, _)) =
        json.pairs("").iter().find(|(name, _)| !KNOWN.contains(name) && !(is_own && *name == "managedBy"))
    {
        return Some(format!("spec.{name}"));
    }
    let templates = spec.replicated_jobs.iter().map(|replicated| &replicated.template.metadata.annotations);
    let mut annotations = templates.chain([&job_set.meta().annotations]).flat_map(|all| all.keys());
    if let Some(name) = annotations.find(|name| name.starts_with("alpha.jobset.sigs.k8s.io/")) {
        return Some(format!("annotation {name}"));
    }
    let policy = spec.failure_policy?;
    let restarts_one = |rule: &FailureRule| {
        matches!(rule.action, FailureAction::RestartJob | FailureAction::RestartJobAndIgnoreMaxRestarts)
    };
    let has_patterns = json.list("failurePolicy.rules").iter().any(|rule| rule.has("onJobFailureMessagePatterns"));
    let is_beyond = policy.restart_strategy == RestartStrategy::InPlaceRestart || policy.rules.iter().any(restarts_one);
    (is_beyond || has_patterns).then(|| "spec.failurePolicy".to_owned())
}

impl JobSetSpec {
    /// The spec with the defaults of JobSet's webhook. `None` if the object is no valid JobSet.
    pub fn of(object: &Object) -> Option<JobSetSpec> {
        if !object.kind().is_job_set() {
            return None;
        }
        let mut spec = JobSetSpec::deserialize(object.field("spec")).ok()?;
        for job in spec.replicated_jobs.iter_mut().map(|replicated| &mut replicated.template.spec) {
            let parallelism = *job.parallelism.get_or_insert(1);
            if *job.completion_mode.get_or_insert(CompletionMode::Indexed) == CompletionMode::Indexed {
                job.completions.get_or_insert(parallelism);
            }
            if job.template.spec.restart_policy.is_none() {
                job.template.spec.update(|pod| pod.restart_policy = Some(RestartPolicy::OnFailure));
            }
        }
        let names = SortedSet::from_iter(spec.replicated_jobs.iter().map(|replicated| &replicated.name));
        let jobs: u64 = spec.replicated_jobs.iter().map(|replicated| u64::from(replicated.replicas)).sum();
        let is_valid = !names.is_empty() && names.len() == spec.replicated_jobs.len() && jobs <= MOST_JOBS;
        is_valid.then_some(spec)
    }

    /// The Jobs of one attempt, each with the position of its replicated job.
    pub fn jobs(&self, job_set: &Meta, attempt: u64) -> Vec<(usize, Job)> {
        let size = self.replicated_jobs.iter().map(ReplicatedJob::pods).fold(0, u32::saturating_add);
        let mut jobs = Vec::new();
        for (position, replicated) in self.replicated_jobs.iter().enumerate() {
            for index in 0..replicated.replicas {
                let mut job = replicated.job(job_set, index, attempt);
                job.spec.suspend = Some(self.suspend);
                let annotations = &mut job.spec.template.meta.annotations;
                annotations.update(|all| drop(all.insert(GANG_SIZE_ANNOTATION.into(), size.to_string().into())));
                jobs.push((position, job));
            }
        }
        jobs
    }
}

impl JobSpec {
    /// The number of pods that a Job runs at the same time.
    pub fn pods_at_once(&self) -> u32 {
        let pods = self.parallelism.unwrap_or(1).min(self.completions.unwrap_or(u64::MAX));
        u32::try_from(pods).unwrap_or(u32::MAX)
    }
}

impl ReplicatedJob {
    /// The number of pods that all its Jobs run at the same time.
    pub fn pods(&self) -> u32 {
        self.template.spec.pods_at_once().saturating_mul(self.replicas)
    }

    fn job(&self, job_set: &Meta, index: u32, attempt: u64) -> Job {
        let own = Labels::from([
            (NAME_LABEL.into(), job_set.name.clone()),
            (REPLICATED_JOB_LABEL.into(), self.name.clone()),
            (JOB_INDEX_LABEL.into(), index.to_string().into()),
            (ATTEMPT_LABEL.into(), attempt.to_string().into()),
        ]);
        let owner = OwnerReference {
            api_version: API_VERSION.into(),
            kind: "JobSet".into(),
            name: job_set.name.clone(),
            uid: job_set.uid.clone(),
            controller: true,
            block_owner_deletion: true,
        };
        let meta = Meta {
            labels: self.template.metadata.labels.clone(),
            annotations: self.template.metadata.annotations.clone(),
            owner_references: vec![owner].into(),
            ..Meta::named(&job_set.namespace, &job_name(&job_set.name, &self.name, index))
        };
        let mut job = Job { meta, spec: self.template.spec.clone(), ..Job::default() };
        job.meta.labels.update(|labels| labels.extend(own.clone()));
        job.spec.template.meta.labels.update(|labels| labels.extend(own));
        job
    }
}

pub fn job_name(job_set: &str, replicated_job: &str, index: u32) -> String {
    format!("{job_set}-{replicated_job}-{index}")
}
