//! Measures the harm in a run.

use clustersim_base::{Duration, Map, Order, SortedMap, SortedSet, Time};
use clustersim_objects::{Key, Phase};
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::{Decision, StepRole};
use clustersim_report::Report;
use clustersim_report::availability::{SLOW, Shortage, Span, length, shortages};
use clustersim_report::jobs::{Job, JobResult};
use clustersim_report::model::{Bucket, Model, Pod, PodState, Traffic, path_name};
use clustersim_simulator::engine::plan::{self, FaultKind, Timings};
use clustersim_simulator::engine::record::advice::{Amount, HarmKind};
use clustersim_simulator::engine::record::ending::PENDING;
use clustersim_simulator::engine::record::{Role, Sample};

use HarmKind::*;

/// An election or the start of a pod may take this long.
const BRIEF: Duration = Duration::from_secs(5);

#[derive(Clone, Default)]
pub struct Measure {
    pub amount: Amount,
    pub is_harm: bool,
    /// How many pod-seconds, requests or Jobs were asked for. A run that asks for fewer has not
    /// reduced the harm by them.
    pub due: f64,
    /// Whether pods or Jobs are still missing at the end.
    pub lasts: bool,
    pub object: Option<Key>,
}

/// The measures of a run, and the yardsticks for its repetitions with a change.
#[derive(Default)]
pub struct Measures {
    pub all: SortedMap<(HarmKind, String), Measure>,
    /// The pods that each workload wanted, and whether it waited long for some.
    wanted: SortedMap<Key, (Vec<(Time, u64)>, bool)>,
    /// For each Service: the time from which failures count, and from which an answer is slow.
    services: SortedMap<Key, (Time, Duration)>,
}

impl Measures {
    /// `base` is the run of the same seed without the change.
    pub fn new(report: &Report, timings: &Timings, clients: &[plan::Traffic], base: Option<&Measures>) -> Measures {
        let (model, record, mut found) = (&report.model, report.model.record, Measures::default());
        let stopped = stopped_machines(model);
        for (workload, key) in model.workloads.iter().map(|it| it.key).enumerate() {
            match key.kind().is_finite() {
                true => found.jobs(report, workload),
                false => found.pods(model, workload, &stopped, base.and_then(|base| base.wanted.get(key))),
            }
        }
        model.traffic.iter().for_each(|traffic| found.requests(model, traffic, clients, base));
        let operations = found.count(FailedRequests, "etcd", report.clients.sum(Bucket::failed) as f64);
        operations.due = report.clients.sum(|it| it.sent) as f64;
        found.bare_pods(model);
        found.containers(model);
        found.control_plane(model, timings);
        for rollout in &record.ending.rollouts {
            found.count_of(UnfinishedRollout, &rollout.workload, 1.0);
        }
        for step in record.failed_steps.iter().chain(&record.unfinished) {
            found.count(FailedStep, &step.description, 1.0);
        }
        for verdict in record.expectations.iter().filter(|it| it.failed()) {
            found.count(FailedExpectation, &verdict.description, 1.0);
        }
        for step in model.steps.iter().filter(|it| it.role == StepRole::Drain) {
            found.price(StepSeconds, step.description, step.ended.unwrap_or(model.end).since(step.began).as_secs_f64());
        }
        let pending = record.ending.waiting.iter().filter(|it| it.state == PENDING).map(|it| it.pods);
        found.price(PendingPods, "", pending.sum::<u64>() as f64);
        found.price(Nodes, "", report.fleet.as_ref().map_or(model.nodes.len(), |fleet| fleet.peak) as f64);
        found.price(Dollars, "", report.fleet.as_ref().and_then(|fleet| fleet.total().cost()).unwrap_or(0.0));
        found
    }

    /// Adds to a harm.
    fn count(&mut self, kind: HarmKind, subject: &str, value: f64) -> &mut Measure {
        let measure = self.all.entry((kind, subject.to_owned())).or_default();
        measure.amount.value += value;
        measure.is_harm = measure.amount.value > 0.0;
        measure
    }

    fn count_of(&mut self, kind: HarmKind, key: &Key, value: f64) -> &mut Measure {
        let measure = self.count(kind, &path_name(key), value);
        measure.object = Some(key.clone());
        measure
    }

    fn price(&mut self, kind: HarmKind, subject: &str, value: f64) {
        self.count(kind, subject, value).is_harm = false;
    }

    /// Counts the ready pods on running machines, up to the number that both runs want.
    fn pods(&mut self, model: &Model, workload: usize, stopped: &Stopped, base: Option<&(Vec<(Time, u64)>, bool)>) {
        let (key, steps) = (model.workloads[workload].key, &model.workloads[workload].steps);
        let own = Vec::from_iter(steps.iter().map(|it| (it.at, it.wanted)));
        let ready = Vec::from_iter(steps.iter().map(|it| (it.at, it.ready)));
        let original = base.map_or(&own, |(wanted, _)| wanted);
        let mut dead: SortedMap<Time, i64> = own.iter().chain(original).map(|(at, _)| (*at, 0)).collect();
        for pod in model.pods_of(workload) {
            for (from, until) in times_in(pod, model.end, |state| state == PodState::Ready) {
                let stops = pod.bound.iter().flat_map(|(_, node)| &stopped[*node]);
                for (from, until) in stops.map(|it| (it.0.max(from), it.1.min(until))).filter(|it| it.0 < it.1) {
                    *dead.entry(from).or_default() += 1;
                    *dead.entry(until).or_default() -= 1;
                }
            }
        }
        let value =
            |series: &[(Time, u64)], at| series[..series.partition_point(|it| it.0 <= at)].last().map_or(0, |it| it.1);
        let (mut counts, mut dead_now) = (Vec::new(), 0);
        for (at, change) in dead.into_iter().filter(|(at, _)| *at < model.end) {
            dead_now += change;
            let has = value(&ready, at).saturating_sub(dead_now as u64);
            counts.push((at, has, value(&own, at).max(has).min(value(original, at))));
        }
        let all = shortages(&counts, model.end);
        let waits = |shortage: &Shortage| {
            let limit = if shortage.until.is_some() { SLOW } else { BRIEF };
            length(&shortage.spans[..shortage.spans.len() - shortage.loss().len()]) > limit
        };
        let is_late = all.iter().any(waits);
        let counts_starts = is_late || base.is_some_and(|(_, was_late)| *was_late);
        let spans = all.iter().flat_map(|it| if counts_starts { &it.spans[..] } else { it.loss() });
        let seconds = |span: &Span| span.length().as_secs_f64();
        let ends = counts.iter().skip(1).map(|it| it.0).chain([model.end]);
        let due = counts.iter().zip(ends).map(|((from, _, wanted), until)| (*wanted, until.since(*from).as_secs_f64()));
        let lack =
            self.count_of(MissingPodSeconds, key, spans.clone().map(|it| it.missing() as f64 * seconds(it)).sum());
        lack.amount.seconds = Some(spans.map(seconds).sum::<f64>().abs());
        lack.is_harm = is_late || all.iter().any(|it| !it.loss().is_empty());
        lack.lasts = all.last().is_some_and(|it| it.until.is_none());
        lack.due += due.map(|(wanted, seconds)| wanted as f64 * seconds).sum::<f64>();
        let empty = all.iter().flat_map(|it| it.loss()).filter(|it| it.has == 0);
        self.count_of(SecondsWithoutPods, key, empty.map(seconds).sum());
        self.price(WantedPods, &path_name(key), own.iter().map(|it| it.1).max().unwrap_or(0) as f64);
        self.wanted.insert(key.clone(), (own, is_late));
    }

    fn jobs(&mut self, report: &Report, workload: usize) {
        let (model, key) = (&report.model, report.model.workloads[workload].key);
        let jobs = Vec::from_iter(report.jobs.iter().filter(|job| job.workload() == key));
        let completed = |job: &Job| job.end.filter(|end| end.result == JobResult::Complete).map(|end| end.at);
        let took: f64 =
            jobs.iter().map(|job| completed(job).unwrap_or(model.end).since(job.created).as_secs_f64()).sum();

        // The Jobs are late if they take much longer than the work of their pods.
        let pods = Vec::from_iter(model.pods_of(workload).filter(|pod| pod.phase != Phase::Failed));
        let ended = |pod: &Pod| pod.exits.last().map_or(model.end, |exit| model.record.facts[*exit].at);
        let longest = pods.iter().filter_map(|pod| Some(ended(pod).since(pod.started?))).max().unwrap_or_default();
        let first_end = pods.iter().map(|pod| ended(pod)).min();
        let at_once = pods.iter().filter(|pod| Some(pod.created) <= first_end).count().max(1);
        let work = longest.as_secs_f64() * pods.len().div_ceil(at_once) as f64;
        let is_late = took > 1.5 * work && took - work > SLOW.as_secs_f64() * jobs.len() as f64;

        let has_failed = |job: &&&Job| completed(job).is_none() && (job.end.is_some() || job.exit_code.is_some());
        let failed = jobs.iter().filter(has_failed).count();
        let unfinished = if is_late { jobs.iter().filter(|job| completed(job).is_none()).count() } else { failed };
        let measure = self.count_of(UnfinishedJobs, key, unfinished as f64);
        (measure.due, measure.lasts) = (jobs.len() as f64, unfinished > 0);
        self.count_of(JobSeconds, key, took / jobs.len().max(1) as f64).is_harm = is_late && failed == 0;
        let late = jobs.iter().filter(|job| job.scheduled.is_some_and(|at| job.created.since(at) > SLOW)).count();
        let missed = model.record.ending.missed_runs.iter().find(|it| it.cron_job == *key).map_or(0, |it| it.runs);
        self.count_of(MissedRuns, key, missed.saturating_sub(late as u64) as f64);
        self.count_of(LateRuns, key, late as f64);
    }

    fn requests(
        &mut self,
        model: &Model,
        Traffic { service, buckets }: &Traffic,
        clients: &[plan::Traffic],
        base: Option<&Measures>,
    ) {
        let (since, slow) = base.and_then(|base| base.services.get(*service).copied()).unwrap_or_else(|| {
            // Requests before the first pods have started are no harm.
            let started = model.pods.first().map_or(model.start, |pod| pod.created) + SLOW;
            let first = buckets.iter().find(|it| it.ok > 0).map(|it| it.at).filter(|at| *at <= started);
            let is_early = first.is_some_and(|first| buckets.iter().any(|it| it.at <= first && it.failed() > 0));
            let mut times = Vec::from_iter(buckets.iter().filter(|it| it.ok > 0).map(|it| it.p99));
            times.order();
            let usual = times.get(times.len() / 4).copied().unwrap_or_default();
            let timeouts = clients.iter().filter(|it| it.service == **service).map(|it| it.timeout);
            let slow = timeouts.fold((usual * 5).max(Duration::from_millis(250)), Duration::min);
            (first.filter(|_| is_early).unwrap_or(Time::ZERO), slow)
        });
        let counted = buckets.iter().filter(|it| it.at > since);
        let failed = self.count_of(FailedRequests, service, counted.clone().map(|it| f64::from(it.failed())).sum());
        failed.due = counted.clone().map(|it| f64::from(it.sent)).sum();
        let seconds = counted.clone().filter(|it| it.ok > 0 && it.p99 > slow).count();
        let slowness = self.count_of(SlowSeconds, service, seconds as f64);
        (slowness.is_harm, slowness.due) =
            (seconds as u64 > BRIEF.as_secs(), counted.filter(|it| it.ok > 0).count() as f64);
        self.services.insert((*service).clone(), (since, slow));
    }

    fn bare_pods(&mut self, model: &Model) {
        let mut is_harm = false;
        for pod in model.pods.iter().filter(|pod| pod.workload.is_none()) {
            let waits = |state| matches!(state, PodState::Pending | PodState::Starting | PodState::NotReady);
            let waited: f64 = times_in(pod, model.end, waits).map(|it| it.1.since(it.0).as_secs_f64()).sum();
            let is_long =
                waited > SLOW.as_secs_f64() || (pod.ready.is_none() && pod.alive_at(model.end) && waited > 30.0);
            let waiting = self.count(WaitingPodSeconds, "", waited);
            is_harm |= is_long;
            waiting.is_harm = is_harm;
            waiting.object = waiting.object.take().or(is_long.then(|| pod.key.clone()));
            let is_forced = |fact| model.fault_of(fact).is_some() || model.root(fact).step_role() == StepRole::Drain;
            if pod.phase == Phase::Failed && pod.deleted.is_none()
                || pod.phase != Phase::Succeeded && pod.deleted.is_some_and(|it| is_forced(it.fact))
            {
                self.count(LostPods, "", 1.0).object = Some(pod.key.clone());
            }
        }
    }

    fn containers(&mut self, model: &Model) {
        let owners = model.pods.iter().filter_map(|pod| Some((pod.key, model.workloads[pod.workload?].key)));
        let (owners, mut victims): (Map<&Key, &Key>, _) = (owners.collect(), SortedSet::new());
        for fact in model.record.facts.iter().map(|entry| &entry.fact) {
            let Subject::Object(pod) = &fact.subject else { continue };
            let (kind, pods) = match &fact.what {
                What::ContainerStarted { attempt: 1.., .. } => (Restarts, vec![pod]),
                What::ContainerExited { out_of_memory: Some(_), .. } => (OomKills, vec![pod]),
                What::Nominated { victims: new, .. } => {
                    (Preemptions, new.iter().filter(|it| victims.insert(*it)).collect())
                }
                _ if matches!(fact.decision(), Decision::Evicted(_)) => (Evictions, vec![pod]),
                _ => continue,
            };
            for pod in pods {
                self.count_of(kind, owners.get(pod).copied().unwrap_or(pod), 1.0);
            }
        }
    }

    fn control_plane(&mut self, model: &Model, timings: &Timings) {
        let has_leader = |sample: &Sample| sample.etcd.iter().any(|member| member.role == Role::Leader);
        let samples = model.record.samples.windows(2).skip_while(|pair| !has_leader(&pair[0]));
        let time = |is_bad: &dyn Fn(&Sample) -> bool| -> f64 {
            samples.clone().filter(|pair| is_bad(&pair[1])).map(|pair| pair[1].at.since(pair[0].at).as_secs_f64()).sum()
        };
        let seconds = time(&|sample| !has_leader(sample));
        self.count(LeaderlessSeconds, "etcd", seconds).is_harm = seconds >= BRIEF.as_secs_f64();
        self.count(FullSeconds, "", time(&|sample| sample.etcd.iter().any(|member| member.no_space)));
        let elections =
            model.record.facts.iter().filter(|it| matches!(it.fact.what, What::BecameLeader { .. })).count();
        self.count(LeaderChanges, "", elections.saturating_sub(1) as f64).is_harm = elections > 2;

        type Belongs = fn(&Address) -> bool;
        let groups: [(_, _, Belongs); 2] = [
            ("the controller manager", timings.controllers.leader, |it| matches!(it, Address::Manager(_))),
            ("the scheduler", timings.scheduler.leader, |it| matches!(it, Address::Scheduler(_))),
        ];
        for (name, lease, belongs) in groups {
            let (mut leader, mut lost, mut sum) = (None, None, Duration::ZERO);
            for entry in &model.record.facts {
                let Subject::Actor(address) = &entry.fact.subject else { continue };
                match entry.fact.what {
                    // A leader that has not stopped was unable to renew its Lease.
                    What::Leading if belongs(address) => {
                        sum += leader.replace(address).map_or(Duration::ZERO, |_| lease.lease_duration);
                        sum += lost.take().map_or(Duration::ZERO, |at| entry.at.since(at));
                    }
                    What::Stopped if leader == Some(address) => (leader, lost) = (None, Some(entry.at)),
                    What::StoppedLeading if leader == Some(address) => {
                        (leader, lost, sum) = (None, Some(entry.at), sum + lease.renew_deadline);
                    }
                    _ => {}
                }
            }
            sum += lost.map_or(Duration::ZERO, |at| model.end.since(at));
            self.count(LeaderlessSeconds, name, sum.as_secs_f64());
        }
    }
}

/// For each node, the times in which its machine is stopped, whatever the control plane knows.
type Stopped = Vec<Vec<(Time, Time)>>;

fn stopped_machines(model: &Model) -> Stopped {
    let mut stopped: Stopped = model.nodes.iter().map(|node| vec![(node.lifetime.end, Time::NEVER)]).collect();
    let stops = |kind| matches!(kind, FaultKind::PowerLoss | FaultKind::Reboot | FaultKind::Freeze);
    for fault in model.faults().iter().filter(|fault| stops(fault.variant)) {
        model.nodes_hit(fault).into_iter().for_each(|node| stopped[node].push((fault.at, fault.end(model.end))));
    }
    stopped
}

/// The times in which a pod has one of some states.
fn times_in<'p>(
    pod: &'p Pod,
    end: Time,
    is: impl Fn(PodState) -> bool + 'p,
) -> impl Iterator<Item = (Time, Time)> + 'p {
    let ends = pod.states.iter().skip(1).map(|(at, _)| *at).chain([end]);
    pod.states.iter().zip(ends).filter(move |((_, state), _)| is(*state)).map(|((from, _), until)| (*from, until))
}
