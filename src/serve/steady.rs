//! Decides whether a served cluster is steady. Silence alone does not show that: a lost node looks
//! healthy for a minute, and its pods stay for five more.
//!
//! A container that restarts keeps the cluster from being steady if it fails within 6 minutes of
//! its start, or succeeds within 3 minutes.

use std::ops::Range;

use clustersim_base::time::EPOCH_UNIX_SECONDS;
use clustersim_base::words::{count, span};
use clustersim_base::{Duration, Time};
use clustersim_objects::pod::RestartPolicy;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Conditions, Container, Job, Key, Kind, Pod, Reference, Stored};
use clustersim_protocol::wire::What;
use clustersim_protocol::wire::fact::Subject;
use clustersim_simulator::engine::obstacle::Finder;
use clustersim_simulator::engine::plan::FaultKind;
use clustersim_simulator::host::sim::Run;
use clustersim_simulator::models::script::SHORT;

/// How long a healthy cluster must be unchanged.
pub(crate) const CALM: Duration = Duration::from_secs(5);
/// How long any other cluster must be unchanged. The usual tolerations, back-offs and windows of
/// autoscalers last five minutes.
const PATIENCE: Duration = Duration::from_secs(360);
/// The time beyond the grace period of nodes in which a fault may still show its first effect.
const NOTICING: Duration = Duration::from_secs(15);
/// A container that ends well after a longer time may be meant to repeat, as with `sleep 300`.
const SHORT_RUN: Duration = Duration::from_secs(180);
/// The most objects that are named as not steady.
const MOST_NAMED: usize = 10;

/// Follows the facts of one run.
#[derive(Default)]
pub(crate) struct Steadiness {
    /// The number of facts that have been read, and the position of the last one that counts.
    read: usize,
    last: Option<usize>,
    last_change: Time,
    last_fault: Time,
    /// How long the cluster must stay as it is now. `None` if that is not known yet.
    needed: Option<Duration>,
    /// The Jobs that CronJobs start in this time don't count: there would always be another one.
    pub ignored: Range<Time>,
}

/// Why time alone may change an object.
#[derive(Clone, Copy, PartialEq)]
enum Unrest {
    Unwell,
    Works,
    Crashes,
    Deleted,
    Scales,
    Tainted,
    LacksPods,
    Unfinished,
}

impl Steadiness {
    pub fn ignore_scheduled_jobs(&mut self, during: Range<Time>) {
        (self.ignored, self.needed) = (during, None);
    }

    pub fn is_steady(&mut self, run: &Run) -> bool {
        let facts = run.engine.recorder.facts();
        for (position, entry) in facts.iter().enumerate().skip(std::mem::replace(&mut self.read, facts.len())) {
            match entry.fact.what {
                What::Traffic { .. }
                | What::ResponseTimes { .. }
                | What::Calls(_)
                | What::EtcdOperations { .. }
                | What::Committed { .. }
                | What::Compacted { .. }
                // A container that cannot be created may pull again and again.
                | What::Pulled { .. }
                | What::Autoscaled { .. } => continue,
                What::FaultInjected { fault, .. } | What::FaultEnded { fault, .. } if is_of_client(run, fault) => {
                    continue;
                }
                What::FaultInjected { .. } | What::FaultEnded { .. } => self.last_fault = entry.at,
                _ if matches!(&entry.fact.subject, Subject::Object(key) if self.is_ignored(key, entry.at, run)) => {
                    continue;
                }
                _ => {}
            }
            (self.last, self.last_change, self.needed) = (Some(position), entry.at, None);
        }
        let now = run.engine.now();
        if now < self.last_change + CALM || now < self.faults_noticed(run) {
            return false;
        }
        // The Jobs of a dump never end.
        let is_working = |(_, unrest): &(&Stored, Unrest)| *unrest == Unrest::Works && run.plan.imported.is_none();
        let needed = self.needed.unwrap_or_else(|| match self.restless(run).as_slice() {
            [] => CALM,
            waiting if waiting.iter().any(is_working) => Duration::MAX,
            _ => PATIENCE,
        });
        self.needed = Some(needed);
        now.since(self.last_change) >= needed
    }

    fn faults_noticed(&self, run: &Run) -> Time {
        let noticing = run.plan.timings.controllers.node_monitor_grace_period + NOTICING;
        if self.last_fault > Time::ZERO { self.last_fault + noticing } else { Time::ZERO }
    }

    /// Whether an object is a CronJob, or one of the ignored Jobs or their pods. These are called
    /// `CRONJOB-MINUTE` and `CRONJOB-MINUTE-...`, with the minute of their schedule in Unix time.
    fn is_ignored(&self, key: &Key, at: Time, run: &Run) -> bool {
        let is_scheduled = |(dash, _): (usize, &str)| {
            let minute = key.name()[dash + 1..].split('-').next().filter(|digits| digits.len() == 8);
            let second = minute.and_then(|it| (it.parse::<u64>().ok()? * 60).checked_sub(EPOCH_UNIX_SECONDS as u64));
            let creator = || Key::new(Kind::CronJob, key.namespace(), &key.name()[..dash]);
            second.is_some_and(|second| self.ignored.contains(&Time::from_secs(second)))
                && run.engine.actors.observer().get(&creator()).is_some()
        };
        match key.kind() {
            Kind::CronJob => self.ignored.contains(&at),
            kind => [Kind::Job, Kind::Pod].contains(&kind) && key.name().match_indices('-').any(is_scheduled),
        }
    }

    fn restless<'r>(&self, run: &'r Run) -> Vec<(&'r Stored, Unrest)> {
        let counts = |stored: &Stored| unrest(stored, run).is_some() && !self.is_ignored(&stored.key, Time::NEVER, run);
        let found = run.engine.actors.observer().truth().select(counts);
        found.into_iter().filter_map(|stored| Some((stored, unrest(stored, run)?))).collect()
    }

    /// Why the cluster is not steady, in words.
    pub fn unrest(&self, run: &Run) -> Vec<String> {
        let (now, observer, recorder) = (run.engine.now(), run.engine.actors.observer(), &run.engine.recorder);
        let (finder, restless) =
            (Finder::new(now, observer, recorder.facts(), recorder.event_objects.all()), self.restless(run));
        let words = |(Stored { key, object, .. }, unrest): &(&Stored, Unrest)| {
            let why = match unrest {
                Unrest::Unwell => {
                    let obstacle = object.as_pod().and_then(|pod| finder.of_pod(key, pod));
                    obstacle.map_or("its node is not ready".to_owned(), |obstacle| obstacle.to_string())
                }
                Unrest::Works => "it runs for a Job".to_owned(),
                Unrest::Crashes => "a container will soon end and be restarted".to_owned(),
                Unrest::Deleted => "it is being deleted".to_owned(),
                Unrest::Scales => "it may still scale its workload".to_owned(),
                Unrest::Tainted => "it has a taint that evicts pods".to_owned(),
                Unrest::LacksPods => {
                    let tally = observer.tally(key);
                    format!("{} of {} pods are available", tally.available, tally.wanted)
                }
                Unrest::Unfinished => "it has not finished".to_owned(),
            };
            format!("{}: {why}", Reference::to(key))
        };
        let mut lines: Vec<String> = restless.iter().take(MOST_NAMED).map(words).collect();
        let more = restless.len() - lines.len();
        lines.extend((more > 0).then(|| format!("and {}", count(more, "further object"))));
        if now < self.faults_noticed(run) {
            lines
                .push(format!("a fault began or ended {} ago, and may not show yet", span(now.since(self.last_fault))));
        }
        if let Some(entry) = self.last.and_then(|position| recorder.facts().get(position)) {
            let of =
                if let Subject::Object(key) = &entry.fact.subject { Reference::to(key) + ": " } else { String::new() };
            lines.push(format!("the last change was {} ago: {of}{}", span(now.since(entry.at)), entry.fact.what));
        }
        lines
    }
}

fn is_of_client(run: &Run, fault: u32) -> bool {
    run.engine.faults().nth(fault as usize).is_some_and(|it| it.fault.kind() == FaultKind::ClientTrouble)
}

/// `None` if time alone does not change the object.
fn unrest(stored: &Stored, run: &Run) -> Option<Unrest> {
    let (Stored { key, object, .. }, observer) = (stored, run.engine.actors.observer());
    let is_ready =
        |node: &str| observer.get(&Key::node(node)).and_then(|it| it.object.as_node()).map(|it| it.is_ready());
    let lacks_pods = || {
        let tally = observer.tally(key);
        tally.available < tally.wanted && object.meta().controller().is_none()
    };
    let pod = object.as_pod().filter(|pod| !pod.status.phase.is_terminal());
    let is_of_job = || observer.workload_of_pod(key).is_some_and(|workload| workload.kind().is_finite());
    let is_open = |job: &Job| !["Complete", "Failed", "Suspended"].iter().any(|it| job.status.conditions.is_true(it));
    Some(match () {
        () if pod.is_some_and(|pod| pod.is_ready() && is_of_job()) => Unrest::Works,
        () if object.meta().is_deleting() => Unrest::Deleted,
        () if pod.is_some_and(|it| !it.is_ready() || it.node.as_deref().and_then(is_ready) != Some(true)) => {
            Unrest::Unwell
        }
        () if pod.is_some_and(|pod| pod.spec.containers.iter().any(|it| crashes(pod, it, run))) => Unrest::Crashes,
        () if key.kind() == Kind::HorizontalPodAutoscaler && may_scale(stored, run) => Unrest::Scales,
        () if object.as_node().is_some_and(|it| it.spec.taints.iter().any(|it| it.time_added.is_some())) => {
            Unrest::Tainted
        }
        () if key.kind().is_workload() && !key.kind().is_finite() && lacks_pods() => Unrest::LacksPods,
        () if object.as_job().is_some_and(is_open) => Unrest::Unfinished,
        () => return None,
    })
}

/// Whether a running pod will soon end by itself. Only the pods of Jobs make a cluster unsteady.
pub(crate) fn has_ending_pod(run: &Run) -> bool {
    let pods = run.engine.actors.observer().objects().values().filter_map(|stored| stored.object.as_pod());
    let mut finite =
        pods.filter(|pod| !pod.status.phase.is_terminal() && pod.spec.restart_policy() != RestartPolicy::Always);
    finite.any(|pod| pod.spec.containers.iter().any(|container| known_end(pod, container, run).is_some()))
}

/// When the behaviour or the command of a container ends it, and its exit code.
fn known_end(pod: &Pod, container: &Container, run: &Run) -> Option<(Duration, i32)> {
    let of_pod = run.behaviour_of(pod);
    let own = of_pod.of_container(of_pod.entry(&container.name, &container.image));
    let of_command = || {
        let attempt = pod.status.of_container(&container.name)?.restart_count;
        let end = run.plain_command(pod, container, attempt)?.0.rehearse(SHORT).run(PATIENCE)?;
        Some((end.after, end.code))
    };
    let given = own.exits_after.as_ref().filter(|_| !own.is_end_assumed).map(|after| (after.mean(), 0));
    given.or_else(of_command).map(|(after, code)| (after, own.exit_code.unwrap_or(code)))
}

/// Whether a container restarts again and again.
fn crashes(pod: &Pod, container: &Container, run: &Run) -> bool {
    let Some((after, code)) = known_end(pod, container, run) else { return false };
    let policy = pod.spec.restart_policy();
    if code == 0 {
        policy == RestartPolicy::Always && after < SHORT_RUN
    } else {
        policy != RestartPolicy::Never && after < PATIENCE
    }
}

/// Whether an autoscaler can have metrics, or has yet to enforce its limits.
fn may_scale(autoscaler: &Stored, run: &Run) -> bool {
    let (observer, written) = (run.engine.actors.observer(), autoscaler.object.to_json());
    let (spec, named) = (&written["spec"], |field: &str| written["spec"]["scaleTargetRef"].text(field));
    let Some(key) =
        Kind::from_name(named("kind")).map(|kind| Key::new(kind, autoscaler.key.namespace(), named("name")))
    else {
        return false;
    };
    let Some(target) = observer.get(&key).and_then(|target| target.object.workload()) else { return false };
    let limits = spec["minReplicas"].as_u64().unwrap_or(1)..=spec["maxReplicas"].as_u64().unwrap_or(0);
    let has_usage = |pod| run.behaviour_of(pod).usages().is_known();
    let has_named = spec.list("metrics").iter().any(|metric| !metric.text("type").ends_with("Resource"));
    target.replicas > 0
        && (!limits.contains(&target.replicas)
            || observer.pods(&key).any(has_usage)
            || (has_named && !run.plan.metrics.is_empty()))
}
