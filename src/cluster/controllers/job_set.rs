//! Creates the Jobs of a JobSet, and all of them again after a failure (JobSet v0.13.0,
//! `pkg/controllers`). The real controller is a Deployment of its own.
//!
//! The Jobs of all attempts have the same names. So a new attempt waits until the old Jobs and
//! their pods are gone, which on a lost node may be never.

use std::sync::Arc;

use clustersim_base::{Map, Time};
use clustersim_objects::job_set::{self, ATTEMPT_LABEL, FailureAction, JobSetSpec, Milestone, REPLICATED_JOB_LABEL};
use clustersim_objects::job_set::{RestartStrategy, StartupOrder, SuccessOperator};
use clustersim_objects::print::look::Look;
use clustersim_objects::{Conditions, Job, Key, Kind, Object, Stored};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::api::{DeleteOptions, Part, Propagation, Reason, Verb};
use clustersim_protocol::wire::fact::Subject;
use serde_json::{Value, json};

use super::{Answers, Controller, Items, Requests, SyncResult, decided};

#[derive(Clone)]
pub struct JobSetController {
    /// JobSet and Job.
    kinds: [Kind; 2],
}

/// A JobSet with the Jobs of its current attempt.
struct Attempt<'c> {
    stored: &'c Stored,
    spec: JobSetSpec,
    number: u64,
    jobs: Vec<(&'c Stored, &'c Job)>,
}

impl JobSetController {
    pub fn new(kind: Kind) -> JobSetController {
        JobSetController { kinds: [kind, Kind::Job] }
    }
}

fn is_in(job: &Job, replicated_jobs: &[clustersim_base::Name]) -> bool {
    replicated_jobs.is_empty()
        || job.meta.label(REPLICATED_JOB_LABEL).is_some_and(|name| replicated_jobs.contains(name))
}

pub(crate) fn delete(stored: &Stored, out: &mut Requests<Key>) {
    let meta = stored.object.meta();
    if !meta.is_deleting() {
        let options =
            DeleteOptions { uid: Some(meta.uid.clone()), propagation: Propagation::Foreground, ..Default::default() };
        out.send(Verb::Delete { key: stored.key.clone(), options });
    }
}

pub(crate) fn update(stored: &Stored, object: Object, part: Part, out: &mut Requests<Key>) {
    out.send(Verb::Update { object: Arc::new(object), part, revision: Some(stored.revision) });
}

impl Attempt<'_> {
    /// The new status and its reason, if the JobSet ends or restarts.
    fn outcome(&self) -> Option<(Value, String)> {
        let failures = self.jobs.iter().filter(|(_, job)| job.status.conditions.is_true("Failed"));
        if let Some((_, first)) = failures.min_by_key(|(_, job)| job.finished().map(|it| it.last_transition_time)) {
            return Some(self.after_failure(first));
        }
        let policy = &self.spec.success_policy;
        let targets = &policy.target_replicated_jobs;
        let counted = self.spec.replicated_jobs.iter().filter(|it| targets.is_empty() || targets.contains(&it.name));
        let needed = match policy.operator {
            SuccessOperator::All => counted.map(|replicated| replicated.replicas as usize).sum(),
            SuccessOperator::Any => 1,
        };
        let complete =
            self.jobs.iter().filter(|(_, job)| job.status.conditions.is_true("Complete") && is_in(job, targets));
        (complete.count() >= needed).then(|| (self.ended("Completed"), "completed".to_owned()))
    }

    fn after_failure(&self, job: &Job) -> (Value, String) {
        let name = &job.meta.name;
        let failed = |why: &str| (self.ended("Failed"), format!("failed with its Job {name}, since {why}"));
        let Some(policy) = &self.spec.failure_policy else { return failed("it has no failurePolicy") };
        let reason = job.finished().map_or("", |condition| &condition.reason);
        let rule = policy.rules.iter().find(|rule| {
            let reasons = &rule.on_job_failure_reasons;
            is_in(job, &rule.target_replicated_jobs) && (reasons.is_empty() || reasons.iter().any(|it| it == reason))
        });
        let counted = self.stored.object.field("status").int("restartsCountTowardsMax");
        let counted = match rule.map_or(FailureAction::RestartJobSet, |rule| rule.action) {
            FailureAction::FailJobSet => return failed("a rule of its failurePolicy says so"),
            FailureAction::RestartJobSet | FailureAction::RestartJob if counted >= policy.max_restarts.into() => {
                return failed("it has reached maxRestarts");
            }
            FailureAction::RestartJobSet | FailureAction::RestartJob => counted + 1,
            FailureAction::RestartJobSetAndIgnoreMaxRestarts | FailureAction::RestartJobAndIgnoreMaxRestarts => counted,
        };
        let status = json!({ "restarts": self.number + 1, "restartsCountTowardsMax": counted });
        (status, format!("restarts all its Jobs, since {name} has failed"))
    }

    fn ended(&self, state: &str) -> Value {
        json!({ "restarts": self.number, "terminalState": state, "conditions": [{ "type": state, "status": "True" }] })
    }

    /// Whether all Jobs of a replicated job have come this far.
    fn has_reached(&self, name: &clustersim_base::Name, milestone: Milestone) -> bool {
        let has_reached = |job: &Job| {
            let is_ready = job.status.ready.unwrap_or(0) + job.status.succeeded >= job.spec.pods_at_once().into();
            job.finished().is_some() || (milestone == Milestone::Ready && is_ready)
        };
        let reached =
            self.jobs.iter().filter(|(_, job)| is_in(job, std::slice::from_ref(name)) && has_reached(job)).count();
        self.spec.replicated_jobs.iter().any(|it| it.name == *name && reached >= it.replicas as usize)
    }

    /// Whether the Jobs of a replicated job need not wait for others.
    fn may_start(&self, position: usize) -> bool {
        let all = &self.spec.replicated_jobs;
        let earlier =
            if self.spec.startup_policy.startup_policy_order == StartupOrder::InOrder { &all[..position] } else { &[] };
        earlier.iter().all(|it| self.has_reached(&it.name, Milestone::Ready))
            && all[position].depends_on.iter().all(|it| self.has_reached(&it.name, it.status))
    }

    /// Creates, suspends and resumes the Jobs.
    fn sync_jobs(&self, cache: &Cache, out: &mut Requests<Key>) {
        let existing: Map<&str, _> = self.jobs.iter().map(|it| (it.0.key.name(), *it)).collect();
        let may_start = Vec::from_iter((0..self.spec.replicated_jobs.len()).map(|position| self.may_start(position)));
        for (position, wanted) in self.spec.jobs(self.stored.object.meta(), self.number) {
            match existing.get(wanted.meta.name.as_str()) {
                None if may_start[position]
                    && cache.find(Kind::Job, &wanted.meta.namespace, &wanted.meta.name).is_none() =>
                {
                    out.send(Verb::Create { object: Arc::new(wanted.into()) });
                }
                Some((stored, job)) if job.finished().is_none() && job.is_suspended() != self.spec.suspend => {
                    if self.spec.suspend || may_start[position] {
                        follow(stored, job, &wanted, out);
                    }
                }
                Some(_) | None => {}
            }
        }
    }
}

/// Suspends or resumes a Job. It resumes on the nodes that the JobSet now selects.
fn follow(stored: &Stored, job: &Job, wanted: &Job, out: &mut Requests<Key>) {
    let mut new = job.clone();
    if job.is_suspended() && new.status.start_time.take().is_some() {
        return update(stored, new.into(), Part::Status, out);
    }
    if job.is_suspended() {
        let from = &wanted.spec.template.spec;
        new.spec.template.spec.update(|spec| {
            spec.node_selector.clone_from(&from.node_selector);
            spec.tolerations.clone_from(&from.tolerations);
            spec.scheduling_gates.clone_from(&from.scheduling_gates);
        });
    }
    new.spec.suspend = wanted.spec.suspend;
    update(stored, new.into(), Part::Main, out);
}

impl Controller for JobSetController {
    type Item = Key;
    type Progress = ();

    /// Its client may send 500 requests per second.
    const RATE_FACTORS: (u64, u64) = (25, 17);

    fn name(&self) -> &'static str {
        "jobset-controller-manager"
    }

    fn watches(&self) -> &[Kind] {
        &self.kinds
    }

    fn items_for(&mut self, _now: Time, change: &Change, _cache: &Cache, items: &mut Items<Key>) {
        let meta = change.object().meta();
        if change.kind() != Kind::Job {
            items.add(change.key.clone());
        } else if let Some(owner) = meta.controller().filter(|owner| owner.is_job_set()) {
            items.add(Key::new(self.kinds[0], &meta.namespace, &owner.name));
        }
    }

    fn reconcile(&mut self, _now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<()> {
        let stored = cache.get(key).filter(|stored| !stored.object.meta().is_deleting());
        let Some((stored, spec)) = stored.and_then(|it| Some((it, JobSetSpec::of(&it.object)?))) else {
            return SyncResult::Done;
        };
        let number = stored.object.field("status").int("restarts").max(0) as u64;
        let mut attempt = Attempt { stored, spec, number, jobs: Vec::new() };
        let is_finished = job_set::is_finished(&stored.object);
        let mut has_old_jobs = false;
        for (_, child) in cache.controlled_by(&stored.object.meta().uid, Kind::Job) {
            let Some(job) = child.object.as_job() else { continue };
            let is_old =
                job.meta.label(ATTEMPT_LABEL).and_then(|it| it.parse().ok()).is_some_and(|own: u64| own < number);
            has_old_jobs |= is_old;
            if is_old || (is_finished && job.finished().is_none()) {
                delete(child, out);
            } else {
                attempt.jobs.push((child, job));
            }
        }
        let strategy = attempt.spec.failure_policy.as_ref().map(|policy| policy.restart_strategy);
        let is_blocked = has_old_jobs && strategy == Some(RestartStrategy::BlockingRecreate);
        if !is_finished && !is_blocked {
            if let Some((status, words)) = attempt.outcome() {
                out.record(decided(Subject::Object(key.clone()), words));
                let mut new = Object::clone(&stored.object);
                new.set_field("status", status);
                update(stored, new, Part::Main, out);
            } else {
                attempt.sync_jobs(cache, out);
            }
        }
        if out.sent() == 0 { SyncResult::Done } else { SyncResult::Await(()) }
    }

    fn resume(
        &mut self,
        _: Time,
        _: &Key,
        (): (),
        answers: &Answers,
        _: &Cache,
        _: &mut Requests<Key>,
    ) -> SyncResult<()> {
        let is_settled = answers.all_ok_or(&[Reason::NotFound, Reason::AlreadyExists, Reason::NamespaceTerminating]);
        if is_settled { SyncResult::Done } else { SyncResult::Retry }
    }
}
