//! Lowers `expectations`.

use clustersim_base::text::per_mille_range;
use clustersim_base::{Name, Time};
use clustersim_objects::{Kind, Phase, RolloutState};
use clustersim_simulator::engine::plan::{Expectation, JobState, PodState, Predicate, Traffic, When};

use super::workload::{workloads, workloads_and_pods};
use super::{Lowering, at, expectation_words as words};
use crate::file;
use crate::shipped::former_description;
use crate::units::format_duration;

impl Lowering<'_> {
    /// `first`: for each written fault, the number of its first fault in the plan.
    pub fn expectations(
        &mut self,
        written: &[file::Expectation],
        first: &[usize],
        traffic: &[Traffic],
    ) -> Vec<Expectation> {
        let mut expectations = Vec::new();
        for (index, expectation) in written.iter().enumerate() {
            if self.is_claim_of_hosts(expectation) {
                continue;
            }
            let path = format!("expectations[{index}]");
            if expectation.metric.is_some() {
                expectations.extend(self.metric_expectation(expectation, &path));
                continue;
            }
            let when = self.when(expectation, first, &path);
            let what = self.predicate(expectation, traffic, &path);
            if let (Some((when, when_text)), Some((predicate, text))) = (when, what) {
                let description = expectation
                    .description
                    .as_deref()
                    .map_or_else(|| Name::from(format!("{when_text}: {text}")), Name::new);
                let formerly = match &expectation.description {
                    Some(description) => former_description(description).map(Name::new),
                    None => words::former(expectation, traffic).map(|text| format!("{when_text}: {text}").into()),
                };
                expectations.push(Expectation { description, formerly: formerly.unwrap_or_default(), when, predicate });
            }
        }
        expectations
    }

    /// Checks that an expectation has exactly one time.
    pub fn one_time(&mut self, written: &file::Expectation, path: &str) -> bool {
        let given = [
            ("by", written.by.is_some()),
            ("within", written.within.is_some()),
            ("always", written.always.is_some()),
            ("never", written.never.is_some()),
            ("eventually", written.eventually.is_some()),
            ("atEnd", written.at_end.is_some()),
        ];
        self.exactly_one(&given, "the time", path)
    }

    /// When an expectation must hold, and the words for it.
    pub fn when(&mut self, written: &file::Expectation, first: &[usize], path: &str) -> Option<(When, String)> {
        if !self.one_time(written, path) {
            return None;
        }
        if let Some(by) = written.by {
            return Some((When::By(self.instant(by, &at(path, "by"))), format!("by {}", format_duration(by.0))));
        }
        if let Some(within) = &written.within {
            let path = at(path, "within");
            let Some(fault) = usize::try_from(within.fault).ok().and_then(|index| first.get(index)).copied() else {
                let message = format!("there is no fault number {}", within.fault);
                let expected = numbers(first.len(), "faults");
                self.error(&at(&path, "fault"), message, |error| error.expecting(expected));
                return None;
            };
            let text = format!("within {} of the fault", format_duration(within.limit.0));
            return Some((When::Within { fault, limit: within.limit.0 }, text));
        }
        for (field, interval) in [("always", &written.always), ("never", &written.never)] {
            if let Some(interval) = interval {
                let (from, until) = self.interval(interval, &at(path, field));
                let text = match (interval.from, interval.until) {
                    (None, None) => field.to_owned(),
                    _ => {
                        format!(
                            "{field} from {} to {}",
                            format_duration(from.since(self.start)),
                            format_duration(until.since(self.start))
                        )
                    }
                };
                return Some((
                    if field == "always" { When::Always { from, until } } else { When::Never { from, until } },
                    text,
                ));
            }
        }
        for (field, flag, when) in
            [("eventually", written.eventually, When::Eventually), ("atEnd", written.at_end, When::AtEnd)]
        {
            if let Some(flag) = flag {
                if !flag {
                    self.error(&at(path, field), "false has no effect".to_owned(), |error| error.expecting("true"));
                }
                return Some((when, if field == "atEnd" { "at the end".to_owned() } else { field.to_owned() }));
            }
        }
        None
    }

    fn interval(&mut self, interval: &file::Interval, path: &str) -> (Time, Time) {
        let from = interval.from.map_or(self.start, |span| self.instant(span, &at(path, "from")));
        let until = interval.until.map_or(self.start + self.duration, |span| self.instant(span, &at(path, "until")));
        if until < from {
            self.error(path, "the interval ends before it begins".to_owned(), |error| {
                error.expecting("\"until\" after \"from\"")
            });
        }
        (from, until)
    }

    /// Checks that an expectation has exactly one condition.
    pub fn one_observation(&mut self, written: &file::Expectation, path: &str) -> bool {
        let given = [
            ("pods", written.pods.is_some()),
            ("restarts", written.restarts.is_some()),
            ("jobs", written.jobs.is_some()),
            ("rollout", written.rollout.is_some()),
            ("available", written.available.is_some()),
            ("spread", written.spread.is_some()),
            ("unavailable", written.unavailable.is_some()),
            ("nodeReady", written.node_ready.is_some()),
            ("etcdLeaderChanges", written.etcd_leader_changes.is_some()),
            ("failedRequests", written.failed_requests.is_some()),
            ("slo", written.slo.is_some()),
            ("etcdLeader", written.etcd_leader.is_some()),
            ("etcdMembers", written.etcd_members.is_some()),
            ("clientOperations", written.client_operations.is_some()),
            ("longestWriteGap", written.longest_write_gap.is_some()),
            ("container", written.container.is_some()),
            ("image", written.image.is_some()),
            ("gpuAllocation", written.gpu_allocation.is_some()),
            ("nodes", written.nodes.is_some()),
            ("metric", written.metric.is_some()),
        ];
        let given = [&given[..], &written.fleet_figures().map(|(name, limits, ..)| (name, limits.is_some()))].concat();
        self.exactly_one(&given, "the subject", path)
    }

    fn predicate(
        &mut self,
        written: &file::Expectation,
        traffic: &[Traffic],
        path: &str,
    ) -> Option<(Predicate, String)> {
        if !self.one_observation(written, path) {
            return None;
        }
        if written.nodes.is_some() || written.fleet_figures().iter().any(|(_, limits, ..)| limits.is_some()) {
            return self.fleet_predicate(written, path);
        }
        if let Some(pods) = &written.pods {
            let path = at(path, "pods");
            self.bounds(pods.at_least, pods.at_most, &path);
            let workload =
                self.workload_key(&pods.workload, &pods.namespace, &at(&path, "workload"), &workloads_and_pods())?;
            let state = match pods.state {
                file::PodState::Exists => PodState::Exists,
                file::PodState::Ready => PodState::Ready,
                file::PodState::Available => PodState::Available,
                file::PodState::Pending => PodState::Phase(Phase::Pending),
                file::PodState::Running => PodState::Phase(Phase::Running),
                file::PodState::Succeeded => PodState::Phase(Phase::Succeeded),
                file::PodState::Failed => PodState::Phase(Phase::Failed),
            };
            let text = words::pods(pods, &workload, words::verbs(pods.state));
            if let Some(reason) = &pods.reason {
                let PodState::Phase(phase @ (Phase::Pending | Phase::Running)) = state else {
                    let message = "pods in this state wait for nothing".to_owned();
                    self.error(&at(&path, "reason"), message, |error| error.expecting("the state pending or running"));
                    return None;
                };
                let (text, at_least, at_most) = (format!("{text} ({reason})"), pods.at_least, pods.at_most);
                return Some((
                    Predicate::WaitingPods { workload, phase, reason: Name::new(reason), at_least, at_most },
                    text,
                ));
            }
            return Some((Predicate::Pods { workload, state, at_least: pods.at_least, at_most: pods.at_most }, text));
        }
        if let Some(restarts) = &written.restarts {
            return self.restarts(restarts, &at(path, "restarts"));
        }
        if let Some(jobs) = &written.jobs {
            return self.jobs_in_state(jobs, &at(path, "jobs"));
        }
        if let Some(rollout) = &written.rollout {
            return self.rollout_in_state(rollout, &at(path, "rollout"));
        }
        if let Some(file::Available { workload: name, may_spare_pods }) = &written.available {
            let kinds: Vec<Kind> = workloads_and_pods().into_iter().filter(|kind| !kind.is_finite()).collect();
            let workload = self.workload_key(name, &None, &format!("{path}.available.workload"), &kinds)?;
            if *may_spare_pods {
                return self.enough_members(written, workload, path).map(|it| (it, format!("{name} has enough pods")));
            }
            return Some((Predicate::Available { workload }, format!("{name} is available")));
        }
        if let Some(spread) = &written.spread {
            let kinds = workloads();
            let workload =
                self.workload_key(&spread.workload, &spread.namespace, &format!("{path}.spread.workload"), &kinds)?;
            let topology_key =
                Name::new(spread.topology_key.as_deref().unwrap_or(clustersim_objects::node::labels::ZONE));
            let labels: clustersim_base::SortedSet<String> =
                self.topology.nodes.iter().flat_map(|node| node.shape.labels.keys()).map(ToString::to_string).collect();
            if !labels.contains(topology_key.as_str()) {
                let known: Vec<String> = labels.into_iter().collect();
                self.unknown("node label", &topology_key, &format!("{path}.spread.topologyKey"), &known);
            }
            let (name, skew) = (&spread.workload, spread.max_skew);
            let text = format!("the pods of {name} are spread over {topology_key} with a skew of at most {skew}");
            return Some((Predicate::Spread { workload, topology_key, max_skew: spread.max_skew }, text));
        }
        if let Some(lack) = &written.unavailable {
            let kinds = workloads();
            let workload =
                self.workload_key(&lack.workload, &lack.namespace, &format!("{path}.unavailable.workload"), &kinds)?;
            let at_most = lack.at_most_pod_seconds.saturating_mul(1000);
            let text = format!("{} lacked at most {} pod-seconds", lack.workload, lack.at_most_pod_seconds);
            return Some((Predicate::UnavailablePodMillis { workload, at_most }, text));
        }
        if let Some(ready) = &written.node_ready {
            let node = self.node(&ready.node, &format!("{path}.nodeReady.node"))?;
            let text = format!("{} is {}ready", ready.node, if ready.ready { "" } else { "not " });
            return Some((Predicate::NodeReady { node, ready: ready.ready }, text));
        }
        if let Some(bounds) = &written.etcd_leader_changes {
            self.bounds(bounds.at_least, bounds.at_most, &at(path, "etcdLeaderChanges"));
            let text = words::leader_changes(bounds);
            return Some((Predicate::EtcdLeaderChanges { at_least: bounds.at_least, at_most: bounds.at_most }, text));
        }
        if written.etcd_leader.is_some()
            || written.etcd_members.is_some()
            || written.client_operations.is_some()
            || written.longest_write_gap.is_some()
        {
            return self.etcd_predicate(written, path);
        }
        if written.container.is_some() || written.image.is_some() {
            let field = if written.image.is_some() { "image" } else { "container" };
            self.error(&at(path, field), "this condition needs a Docker host".to_owned(), |error| {
                error.expecting("\"pods\"")
            });
            return None;
        }
        if written.gpu_allocation.is_some() {
            let message = "this condition works only without a \"cluster\"".to_owned();
            self.error(&at(path, "gpuAllocation"), message, |error| {
                error.expecting("a \"trace\" that the scheduler places alone")
            });
            return None;
        }
        if let Some(slo) = &written.slo {
            let (instant, interval) = (written.by.is_some() || written.at_end.is_some(), written.always.is_some());
            return self.service_level(slo, instant || interval, traffic, path);
        }
        let failed = written.failed_requests.as_ref()?;
        let path = at(path, "failedRequests");
        let Some(source) = usize::try_from(failed.traffic).ok().and_then(|index| traffic.get(index)) else {
            let expected = numbers(traffic.len(), "traffic");
            self.error(&at(&path, "traffic"), format!("there is no traffic number {}", failed.traffic), |error| {
                error.expecting(expected)
            });
            return None;
        };
        let (service, (at_least, at_most)) = (source.service.name(), self.failed_shares(failed, &path));
        let text = match at_most {
            0 => format!("no request to {service} failed"),
            _ => format!("{} of the requests to {service} failed", per_mille_range(at_least, at_most)),
        };
        Some((Predicate::FailedRequestsPerMille { traffic: failed.traffic as usize, at_least, at_most }, text))
    }

    /// The smallest and the largest share of failed requests, per mille.
    pub fn failed_shares(&mut self, failed: &file::FailedRequests, path: &str) -> (u64, u64) {
        let (at_least, at_most) = (failed.at_least.map(|share| share.0), failed.at_most.map(|share| share.0));
        if at_least.zip(at_most).is_some_and(|(least, most)| least > most) {
            self.error(path, "\"atLeast\" is greater than \"atMost\"".to_owned(), |error| error);
        } else {
            self.bounds(at_least, at_most, path);
        }
        (at_least.unwrap_or(0), at_most.unwrap_or(1000))
    }

    fn restarts(&mut self, written: &file::Restarts, path: &str) -> Option<(Predicate, String)> {
        let (name, at_least, at_most) = (&written.workload, written.at_least, written.at_most);
        self.bounds(at_least, at_most, path);
        let workload = self.workload_key(name, &written.namespace, &at(path, "workload"), &workloads_and_pods())?;
        let text = words::several(at_least, at_most, &format!("restart#s in {name}"), ["happened"; 2]);
        Some((Predicate::Restarts { workload, at_least, at_most }, text))
    }

    fn rollout_in_state(&mut self, rollout: &file::Rollout, path: &str) -> Option<(Predicate, String)> {
        let kinds: Vec<Kind> = workloads().into_iter().filter(|kind| kind.has_rollouts()).collect();
        let workload = self.workload_key(&rollout.workload, &rollout.namespace, &at(path, "workload"), &kinds)?;
        let (state, words) = match rollout.state {
            file::RolloutState::Complete => (RolloutState::Complete, "is complete"),
            file::RolloutState::Progressing => (RolloutState::Progressing, "goes on"),
            file::RolloutState::Failed => (RolloutState::Failed, "makes no progress"),
        };
        let text = format!("the roll-out of {} {words}", rollout.workload);
        Some((Predicate::Rollout { workload, state }, text))
    }

    fn jobs_in_state(&mut self, jobs: &file::Jobs, path: &str) -> Option<(Predicate, String)> {
        let kinds: Vec<Kind> = workloads().into_iter().filter(|kind| kind.is_finite()).collect();
        let workload = self.workload_key(&jobs.workload, &jobs.namespace, &at(path, "workload"), &kinds)?;
        let (state, verbs, negation) = match jobs.state {
            file::JobState::Complete => (JobState::Complete, ["is complete", "are complete"], "is not complete"),
            file::JobState::Failed => (JobState::Failed, ["has failed", "have failed"], "has not failed"),
            file::JobState::Missed => (JobState::Missed, ["was missed", "were missed"], "was not missed"),
        };
        if state == JobState::Missed && workload.kind() != Kind::CronJob {
            self.error(&at(path, "state"), format!("{workload} has no schedule"), |error| error.expecting("a CronJob"));
        }
        let is_default = state == JobState::Complete && jobs.at_most.is_none();
        let at_least = jobs.at_least.or(is_default.then_some(1));
        self.bounds(at_least, jobs.at_most, path);
        let text = match (workload.kind() == Kind::CronJob, at_least, jobs.at_most) {
            (true, ..) => words::several(at_least, jobs.at_most, &format!("run#s of {}", jobs.workload), verbs),
            (false, Some(1..), None) => format!("{} {}", jobs.workload, verbs[0]),
            (false, _, Some(0)) => format!("{} {negation}", jobs.workload),
            (false, ..) => words::several(at_least, jobs.at_most, &format!("Job#s of {}", jobs.workload), verbs),
        };
        Some((Predicate::Jobs { workload, state, at_least, at_most: jobs.at_most }, text))
    }

    pub fn bounds(&mut self, at_least: Option<u64>, at_most: Option<u64>, path: &str) {
        match (at_least, at_most) {
            (None, None) => self.error(path, "the condition has no limit, so it always holds".to_owned(), |error| {
                error.expecting("atLeast, atMost or both")
            }),
            (Some(least), Some(most)) if least > most => {
                self.error(path, format!("\"atLeast\" ({least}) is greater than \"atMost\" ({most})"), |error| error);
            }
            _ => {}
        }
    }
}

/// The valid numbers of the entries of a list, which count from 0.
fn numbers(count: usize, what: &str) -> String {
    match count {
        0 => format!("a scenario with {what}"),
        1 => "0, the first one".to_owned(),
        _ => format!("0 to {}", count - 1),
    }
}
