//! The settings that decided about the harms of a run.
//!
//! A setting is named only if the facts show it at work on the way to a harm. Its value is that at
//! the end of the run, so a workload that was deleted has none. Quotas, limits and the rules of
//! scheduling are obstacles of pods instead.
//!
//! A setting is named for failed requests only if it explains at least a tenth of a Service's
//! failures. `clientQps` is named only if it cost 10 s or more.

mod effect;
mod workloads;

use clustersim_base::{Map, Order, Time};
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::Decision;
use clustersim_simulator::engine::obstacle::Refusal;
use clustersim_simulator::engine::record::Entry;

pub use effect::Effect;

use crate::jobs::was_forbidden;
use crate::mechanisms::Finder;
use crate::model::{Model, Pod};

/// A setting, and what it did.
#[derive(Clone, PartialEq, Debug)]
pub struct Setting {
    /// The object or the process that has it.
    pub of: Subject,
    /// As in a manifest. `None` if it is not set.
    pub value: Option<String>,
    /// It also has the name of the field.
    pub effect: Effect,
    /// When it first had this effect.
    pub at: Time,
    /// The workloads, pods without one, and Services that suffered.
    pub harmed: Vec<Key>,
}

impl Setting {
    /// The objects in whose stories it belongs.
    pub fn concerns(&self) -> impl Iterator<Item = &Key> {
        self.harmed.iter().chain(if let Subject::Object(key) = &self.of { Some(key) } else { None })
    }
}

/// Each setting once. The most specific ones come first.
pub fn all(model: &Model) -> Vec<Setting> {
    let mut search = Search { model, finder: Finder::new(model), found: Vec::new(), known: Map::default() };
    search.in_facts();
    search.in_workloads();
    search.in_requests();
    for missed in &model.record.ending.missed_runs {
        search.of_missed_runs(&missed.cron_job, missed.first.first().copied().unwrap_or(model.end));
    }
    for (process, throttled) in &model.record.ending.throttles {
        let (value, effect) =
            (Some((throttled.rate_milli as f64 / 1000.0).to_string()), Effect::Throttles(*process, throttled.waited));
        search.found.push(Setting {
            of: Subject::Actor(*process),
            value,
            effect,
            at: throttled.since,
            harmed: Vec::new(),
        });
    }
    search.found.order_by_key(|it| (it.effect.is_general(), it.at));
    search.found
}

struct Search<'m, 'r> {
    model: &'m Model<'r>,
    finder: Finder<'m, 'r>,
    found: Vec<Setting>,
    /// The position in `found` of each field of each object.
    known: Map<(Key, &'static str), usize>,
}

impl<'m, 'r> Search<'m, 'r> {
    fn add(&mut self, of: &Key, value: Option<String>, effect: Effect, at: Time, harmed: &[&Key]) {
        let position = *self.known.entry((of.clone(), effect.field())).or_insert(self.found.len());
        if position == self.found.len() {
            self.found.push(Setting { of: Subject::Object(of.clone()), value, effect, at, harmed: Vec::new() });
        }
        let known = &mut self.found[position].harmed;
        known.extend(Vec::from_iter(harmed.iter().filter(|key| !known.contains(key)).map(|key| (*key).clone())));
    }

    /// The workload of a pod, or else the pod.
    fn owner(&self, pod: &Pod<'r>) -> &'r Key {
        pod.workload.map_or(pod.key, |workload| self.model.workloads[workload].key)
    }

    /// The settings that single facts show.
    fn in_facts(&mut self) {
        let model = self.model;
        let mut by_key: Option<Map<&Key, Vec<&'m Pod<'r>>>> = None;
        let mut pod_at = |key: &Key, at: Time| {
            let all = by_key.get_or_insert_with(|| {
                let mut all: Map<&Key, Vec<&Pod>> = Map::default();
                model.pods.iter().for_each(|pod| all.entry(pod.key).or_default().push(pod));
                all
            });
            all.get(key)?.iter().copied().rfind(|pod| pod.created <= at)
        };
        for entry in model.record.notable_entries() {
            let Subject::Object(key) = &entry.fact.subject else { continue };
            match (&entry.fact.what, entry.fact.decision()) {
                (What::Nominated { victims, .. }, _) => {
                    for victim in victims {
                        pod_at(key, entry.at)
                            .zip(pod_at(victim, entry.at))
                            .and_then(|pods| self.of_preemption(pods, entry.at));
                    }
                }
                (What::Autoscaled { limited_by, wanted, .. }, _) if *limited_by == "TooManyReplicas" => {
                    self.add(key, Some(wanted.to_string()), Effect::CapsReplicas, entry.at, &[]);
                }
                (What::JobFinished { succeeded: false, reason, .. }, _) => _ = self.of_job(key, reason, entry),
                (_, &Decision::EvictionRefused { step })
                    if model.step(step).is_some_and(|it| it.has_failed || it.ended.is_none()) =>
                {
                    let gave_up = model.step(step).and_then(|step| step.ended);
                    let stays = |pod: &&Pod| pod.deleted.is_none_or(|it| gave_up.is_some_and(|end| end < it.at));
                    let Some(workload) = pod_at(key, entry.at).filter(stays).map(|pod| self.owner(pod)) else {
                        continue;
                    };
                    let Some(object) = self.finder.budget_of(workload) else { continue };
                    let Some(spec) = object.as_pod_disruption_budget().map(|budget| &budget.spec) else { continue };
                    let value = spec.min_available.as_ref().or(spec.max_unavailable.as_ref()).map(ToString::to_string);
                    let effect =
                        Effect::RefusesEviction { is_minimum: spec.min_available.is_some(), pod: key.clone(), gave_up };
                    self.add(&object.key(), value, effect, entry.at, &[workload]);
                }
                (_, Decision::Webhook { refusal, .. }) if let Some(refusal) = Refusal::parse(refusal) => {
                    self.add(key, Some("Fail".to_owned()), Effect::FailsClosed(refusal), entry.at, &[]);
                }
                _ => {}
            }
        }
    }

    /// The PriorityClass that a pod names, or the default that it got.
    fn of_preemption(&mut self, (pod, victim): (&Pod<'r>, &Pod<'r>), at: Time) -> Option<()> {
        let (owner, harmed) = (self.owner(pod), self.owner(victim));
        let name = &self.finder.object(owner)?.pod_spec()?.priority_class_name;
        if !name.is_empty() {
            self.add(owner, Some(name.to_string()), Effect::Preempts(harmed.clone()), at, &[harmed]);
            return None;
        }
        let mut classes = self.model.record.objects.iter().filter_map(|object| object.0.as_priority_class());
        let class = classes.find(|class| class.global_default)?;
        let key = Key::new(Kind::PriorityClass, "", &class.meta.name);
        self.add(&key, Some("true".to_owned()), Effect::OutranksOlderPods { priority: class.value }, at, &[harmed]);
        None
    }

    fn of_job(&mut self, job: &Key, reason: &str, entry: &Entry) -> Option<()> {
        let cron_job = || Key::new(Kind::CronJob, job.namespace(), job.name().rsplit_once('-').map_or("", |it| it.0));
        let object = self.finder.object(job).or_else(|| self.finder.object(&cron_job()))?;
        let spec = object.as_job().map(|it| &it.spec).or(object.as_cron_job().map(|it| &it.spec.job_template.spec))?;
        let (value, effect) = match reason {
            "BackoffLimitExceeded" => (spec.backoff_limit?, Effect::EndsRetries),
            "DeadlineExceeded" => (spec.active_deadline_seconds?, Effect::EndsJob),
            _ => return None,
        };
        self.add(&object.key(), Some(value.to_string()), effect, entry.at, &[]);
        None
    }

    fn of_missed_runs(&mut self, key: &Key, at: Time) {
        if was_forbidden(self.model.record, key, Time::NEVER) {
            self.add(key, Some("Forbid".to_owned()), Effect::ForbidsOverlap, at, &[]);
        }
        // The controller reports a run that it skips for this deadline, and nothing else.
        let is_report = |it: &Entry| matches!((&it.fact.subject, &it.fact.what), (Subject::Object(of), What::Decided { .. }) if of == key);
        let was_late = self.model.record.facts.iter().any(is_report);
        let deadline = self.finder.object(key).and_then(|object| object.as_cron_job()?.spec.starting_deadline_seconds);
        if let Some(seconds) = deadline.filter(|_| was_late) {
            self.add(key, Some(seconds.to_string()), Effect::DropsLateRuns, at, &[]);
        }
    }
}
