//! Explains the requests that fail although their Service has ready endpoints.

use std::cell::LazyCell;

use clustersim_analysis::chains::{self, Chain};
use clustersim_analysis::difference::{Course, Extent, Worsening};
use clustersim_analysis::harms::{Answer, Requests};
use clustersim_analysis::metrics::HarmKind;
use clustersim_analysis::model::{path_name, service_of};
use clustersim_analysis::origin::Origin;
use clustersim_base::words::some_of;
use clustersim_base::{Duration, Set};
use clustersim_objects::{Key, Object, Pod};
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::reasons::Setback;
use clustersim_report::Report;
use clustersim_simulator::engine::remedy::Remedy;

use super::Risk;
use super::Runs;
use super::causes::why_fewer;
use super::{About, Class, Explanation, Finding};
use crate::advice::SLEEP;
use crate::change::experiment::Experiment;
use crate::judge::rules::ports;
use crate::run::ObservedRun;

const RETRIES: &str = "let clients repeat failed requests, as test traffic does not; if they do, add --max-failed 100%";

/// Why requests fail.
enum Cause {
    /// Pods end before clients stop sending to them. They have no `preStop` sleep.
    EarlyExit {
        has_hook: bool,
    },
    Other(Explanation),
}

/// The worst minute of a Service.
struct Failing<'c> {
    service: &'c Key,
    workloads: Vec<&'c Key>,
    requests: Requests,
    is_harm: bool,
}

/// The Services whose requests fail although they have endpoints, each with its worst minute.
fn with_endpoints<'r>(runs: &'r Runs) -> Vec<(&'r Key, Requests)> {
    let is_outage = |worse: &&Worsening| worse.kind.class() == Class::NoEndpoint;
    let down = Set::from_iter(runs.difference.iter().filter(is_outage).filter_map(|worse| worse.object));
    let mut failing = Vec::new();
    for worse in &runs.difference {
        if let (Some(service), Extent::Minute(requests)) = (worse.object, worse.extent)
            && !down.contains(service)
            && ports::without_port(&runs.run.edit(), service).is_none()
        {
            failing.push((service, requests));
        }
    }
    failing
}

/// One finding for each Service. Those that only lack a `preStop` sleep share one.
pub fn failed_requests(runs @ &Runs { run, without, .. }: &Runs) -> Vec<Finding> {
    let (mut found, mut without_hook, mut with_hook) = (Vec::new(), Vec::new(), Vec::new());
    let chains =
        LazyCell::new(|| if run.experiment.plan.has_calls() { chains::failed(run.record()) } else { Vec::new() });
    for (service, requests) in with_endpoints(runs) {
        let is_harm = requests.are_too_many(run.experiment.question.max_failed);
        let mut failing = Failing { service, workloads: run.behind(service), requests, is_harm };
        if let Some(why) = blocked(run, &failing) {
            found.push(of_one_service(run, &failing, why));
            continue;
        }
        let may_be_unwell = |workload: &&Key| run.behaviour(workload).is_some();
        if (!run.experiment.has_test_traffic
            || (run.experiment.plan.imported.is_none() && failing.workloads.iter().any(may_be_unwell)))
            && let Some(why) = by_running_pods(runs.told(), failing.service)
        {
            found.push(of_one_service(run, &failing, why));
            continue;
        }
        let own = || failing.workloads.iter().find_map(|workload| why_failing(run, workload));
        let chain = chains.iter().find(|chain| chain.entry == failing.service && chain.last > run.measured.begin);
        let own = own().filter(|_| chain.is_none_or(|it| it.requests * 2 < failing.requests.failed));
        match own.or_else(|| Some(why_call_fails(run, chain?, &mut failing))) {
            Some(Cause::EarlyExit { has_hook: true }) if !run.experiment.has_test_traffic => with_hook.push(failing),
            Some(Cause::EarlyExit { .. }) => without_hook.push(failing),
            Some(Cause::Other(why)) => found.push(of_one_service(run, &failing, why)),
            None => found.push(of_one_service(run, &failing, Explanation::default())),
        }
    }
    found.extend(early_exits(run.experiment, &without_hook, false));
    found.extend(early_exits(run.experiment, &with_hook, true));
    for finding in &mut found {
        finding.has_real_requests = !run.experiment.has_test_traffic;
    }
    let fails_mostly = |all: Requests| all.failed > all.sent / 2;
    let is_unmended = |service: &Key| {
        run.measured.requests.get(service).is_some_and(|all| fails_mostly(all.within(all.seconds() / 2..all.seconds())))
    };
    found.extend(
        failing_anyway(run, without).filter(|(service, all)| fails_mostly(*all) && is_unmended(service)).map(untested),
    );
    found
}

/// The cause that `sim run` gives, if most requests have not failed for lack of a pod.
fn by_running_pods((report, answer): &(Report, Answer), service: &Key) -> Option<Explanation> {
    let harm = answer
        .all()
        .find(|harm| harm.kind == HarmKind::FailedRequests && harm.measure.object.as_ref() == Some(service))?;
    match report.model.record.facts[harm.measure.fact?].fact.setback()?.deepest() {
        Setback::NoEndpoint | Setback::NotListening { .. } | Setback::Blocked(_) | Setback::Call(_) => None,
        Setback::TimedOut { is_busy: false, .. } if matches!(harm.origin, Origin::Fault(_)) => None,
        Setback::TimedOut { .. }
        | Setback::QueueFull
        | Setback::UnknownHost
        | Setback::Errors { .. }
        | Setback::Slow { .. }
        | Setback::TooManyCalls
        | Setback::ExpiredCertificate => clustersim_report::answer::cause(report, answer, harm).map(Explanation::new),
    }
}

/// The Services to which too many of the scenario's requests fail even without the changes.
pub fn failing_anyway<'m>(run: &ObservedRun, without: &'m Course) -> impl Iterator<Item = (&'m Key, Requests)> {
    let sums = without
        .requests
        .iter()
        .filter(|_| !run.experiment.has_test_traffic)
        .map(|(service, seconds)| (service, seconds.total()));
    sums.filter(|(_, all)| all.are_too_many(run.experiment.question.max_failed))
}

fn untested((service, Requests { sent, failed }): (&Key, Requests)) -> Finding {
    let summary = format!("{failed} of {sent} requests to {} fail even without the change", path_name(service));
    let why =
        Explanation::new("so the run can't show what the change does to them").instead("find their cause with sim run");
    Finding::unknown(Risk::UNTESTED, service, summary, why)
}

/// What stops most of the failing requests on their way to the Service, such as its load balancer.
fn blocked(run: &ObservedRun, failing: &Failing) -> Option<Explanation> {
    let balancer = run.experiment.plan.networking.balancers.get(failing.service);
    let is_assumed = balancer.is_some_and(|it| it.is_assumed);
    // Requests to a lost node fail with any balancer.
    if (is_assumed && !run.lost_nodes.is_empty()) || (balancer.is_none() && run.experiment.has_test_traffic) {
        return None;
    }
    let (record, mut stopped) = (run.record(), Vec::new());
    for entry in record.facts.iter().filter(|entry| entry.at >= run.measured.begin) {
        if let (What::Traffic { sent, ok, .. }, Some(Setback::Blocked(blockage))) =
            (&entry.fact.what, entry.fact.setback())
            && service_of(record, entry) == Some(failing.service)
        {
            stopped.push((sent.saturating_sub(*ok), &**blockage));
        }
    }
    let is_main = stopped.iter().map(|(failed, _)| u64::from(*failed)).sum::<u64>() * 2 >= failing.requests.failed;
    let (_, blockage) = stopped.into_iter().max_by_key(|(failed, _)| *failed).filter(|_| is_main)?;
    let why = Explanation::new(blockage.to_string()).instead(Remedy::of_blockage(blockage));
    if !is_assumed {
        return Some(why);
    }
    let instead = why.instead.clone();
    Some(Explanation { instead, ..why.unsure("the checks of the real one are not known (networking.loadBalancers)") })
}

/// The cause of requests that fail because of a call. It is that of the deepest callee.
fn why_call_fails<'r>(run: &'r ObservedRun, chain: &Chain, failing: &mut Failing<'r>) -> Cause {
    let service = chain.call.deepest().and_then(|hop| hop.callee.service());
    let callees = service.map(|service| run.behind(service)).unwrap_or_default();
    let words = format!("{} ({})", chain.call, chain.call.path().replace("->", "→"));
    if let Some(blockage) = chain.call.setback.blockage() {
        return Cause::Other(Explanation::new(words).instead(Remedy::of_blockage(blockage)));
    }
    match callees.iter().find_map(|workload| why_failing(run, workload)) {
        Some(Cause::Other(why)) => Cause::Other(Explanation { cause: format!("{words}: {}", why.cause), ..why }),
        // A callee without any pod has not only ended too early.
        Some(exit) if !matches!(chain.call.setback, Setback::NoEndpoint) => {
            failing.workloads = callees;
            exit
        }
        Some(Cause::EarlyExit { .. }) | None => Cause::Other(words.into()),
    }
}

fn of_one_service(run: &ObservedRun, failing: &Failing, why: Explanation) -> Finding {
    let (Requests { sent, failed }, key) = (failing.requests, failing.service);
    let test = if run.experiment.has_test_traffic { "test " } else { "" };
    let summary = format!("{failed} of {sent} {test}requests to {} fail in the worst minute", path_name(key));
    let ports = run.object(key).and_then(Object::as_service).map(|service| &service.spec.ports);
    let is_dns = ports.is_some_and(|ports| ports.iter().any(|port| port.port == 53));
    let is_excused = is_dns && run.experiment.has_test_traffic && run.lost_nodes.is_empty();
    let summary = if is_excused { format!("{summary}, but DNS clients repeat them") } else { summary };
    let class = if failing.is_harm && !is_excused { Class::FailedRequests } else { Class::Dip };
    // Whatever the cluster is like, requests to a lost node fail until the loss is noticed.
    let is_inevitable = run.experiment.has_test_traffic && !run.lost_nodes.is_empty() && why.instead.is_none();
    let why = if is_inevitable { why.instead(RETRIES) } else { why };
    Finding::new(class, key, summary, why).affecting(key, &failing.workloads)
}

/// Whether a real program exits at once is not known, so test traffic gives only a note.
fn early_exits(experiment: &Experiment, all: &[Failing], has_hooks: bool) -> Option<Finding> {
    let (first, is_test) = (all.first()?, experiment.has_test_traffic);
    let Requests { sent, failed } = Requests::sum(&all.iter().map(|it| it.requests).collect::<Vec<_>>());
    let services = some_of(all.iter().map(|it| path_name(it.service)));
    let mut workloads: Vec<&Key> = all.iter().flat_map(|it| it.workloads.iter().copied()).collect();
    workloads.dedup();
    let summary = match is_test {
        true => {
            format!("{failed} of {sent} test requests to {services} fail, for want of a preStop sleep in the old pods")
        }
        false => format!("{failed} of {sent} requests to {services} fail in the worst minute"),
    };
    let names = some_of(workloads.iter().map(|it| path_name(it)));
    let cause = format!("pods of {names} end before clients stop sending to them");
    let remedy = Remedy::PreStopSleep { workload: (*workloads.first()?).clone(), seconds: SLEEP };
    let remedy = if workloads.len() == 1 { remedy } else { Remedy::Other(remedy.to_string()) };
    let why = match has_hooks {
        true => Explanation::new(cause).unsure("how long their preStop hook takes is not known"),
        false => Explanation::new(format!("{cause}, if they exit at once on SIGTERM")).instead(remedy),
    };
    let class = if !is_test && all.iter().any(|it| it.is_harm) { Class::FailedRequests } else { Class::Dip };
    let subject = if all.len() == 1 && !is_test { About::from(first.service) } else { "preStop".into() };
    Some(Finding::new(class, subject, summary, why).affecting(first.service, &workloads))
}

fn why_failing(run: &ObservedRun, workload: &Key) -> Option<Cause> {
    let (touched, name) = (run.touched.get(workload)?, path_name(workload));
    let ended = || touched.ended.iter().filter_map(|pod| run.object(pod)?.as_pod());
    if ended().any(|pod| run.is_on_lost_node(pod)) {
        return Some(Cause::Other("pods on a lost node get requests until the node counts as not Ready".into()));
    }
    let is_on_removed_node = |pod: &Pod| pod.node.as_ref().is_some_and(|it| run.node(it).is_none());
    // A drain leaves these pods, so no hook of theirs runs.
    if workload.kind().has_pod_per_node() && ended().any(is_on_removed_node) {
        let why = Explanation::new(format!("pods of {name} still get requests after their node is removed"));
        return Some(Cause::Other(why.unsure("whether the real node ends them first is not known")));
    }
    let containers = ended().flat_map(|pod| &pod.spec.containers);
    let hooks: Vec<_> = containers.filter_map(|it| it.lifecycle.as_ref()?.pre_stop.as_ref()).collect();
    let is_unprobed = run.object(workload)?.pod_spec()?.containers.iter().all(|it| it.readiness_probe.is_none());
    let is_unprobed = is_unprobed && touched.created > 0;
    // Pods that need time to start refuse requests for longer than pods that exit at once.
    let is_slow = run.behaviour(workload).is_some_and(|it| it.ready_after.mean() > Duration::ZERO);
    if !touched.ended.is_empty() && hooks.iter().all(|hook| hook.sleep_seconds().is_none()) && !(is_unprobed && is_slow)
    {
        return Some(Cause::EarlyExit { has_hook: !hooks.is_empty() });
    }
    if is_unprobed {
        let why = Explanation::new(format!("new pods of {name} get requests as soon as their containers start"));
        return Some(Cause::Other(why.instead("add a readiness probe")));
    }
    why_fewer(run, workload).map(Cause::Other)
}
