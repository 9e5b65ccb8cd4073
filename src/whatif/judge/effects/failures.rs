//! Explains the requests that fail although their Service has ready endpoints.

use std::cell::LazyCell;

use clustersim_analysis::chains::{self, Chain};
use clustersim_analysis::difference::{Course, Extent, Worsening};
use clustersim_analysis::harms::{Answer, Requests};
use clustersim_analysis::metrics::HarmKind;
use clustersim_analysis::model::{path_name, service_of};
use clustersim_analysis::origin::Origin;
use clustersim_base::Set;
use clustersim_base::words::some_of;
use clustersim_objects::{Key, Object};
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::reasons::Setback;
use clustersim_report::Report;
use clustersim_simulator::engine::remedy::Remedy;

use super::Risk;
use super::Runs;
use super::causes::why_fewer;
use super::{About, Class, Explanation, Finding};
use crate::advice::instead::Instead;
use crate::judge::rules::ports;
use crate::run::ObservedRun;
use clustersim_analysis::mechanisms::{Mechanism, MechanismKind};

const RETRIES: &str = "let clients repeat failed requests, as test traffic does not; if they do, add --max-failed 100%";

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
        let chain = chains.iter().find(|chain| chain.entry == failing.service && chain.last > run.measured.begin);
        let mechanisms = run.causes.of_requests.get(service).map_or(&[][..], Vec::as_slice);
        // Test traffic excuses a missing preStop sleep, so that must hide no other mechanism.
        let mechanism = mechanisms.iter().min_by_key(|it| it.kind == MechanismKind::NoPreStop);
        let is_own = mechanism.is_some_and(|it| failing.workloads.contains(&&it.objects[0]));
        let chain = chain.filter(|chain| !is_own || chain.requests * 2 >= failing.requests.failed);
        // A callee without any pod has not only ended too early.
        let is_other = |chain: &Chain| matches!(chain.call.setback, Setback::NoEndpoint | Setback::Blocked(_));
        match mechanism.filter(|_| !chain.is_some_and(is_other)) {
            Some(exit) if exit.kind == MechanismKind::NoPreStop => {
                failing.workloads = mechanisms.iter().map(|it| &it.objects[0]).collect();
                let has_hook = exit.setting.as_ref().is_some_and(|(_, hook)| hook.is_some());
                if has_hook && !run.experiment.has_test_traffic { &mut with_hook } else { &mut without_hook }
                    .push((failing, exit));
            }
            mechanism => found.push(of_one_service(run, &failing, why_failing(run, &failing, mechanism, chain))),
        }
    }
    found.extend(early_exits(run, &without_hook, false));
    found.extend(early_exits(run, &with_hook, true));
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
        | Setback::ExpiredCertificate => super::as_in_a_run(report, answer, harm),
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

/// The mechanism at the pods that have failed, after the calls that lead to them.
fn why_failing(
    run: &ObservedRun,
    failing: &Failing,
    mechanism: Option<&Mechanism>,
    chain: Option<&Chain>,
) -> Explanation {
    let callee = chain.and_then(|chain| chain.call.deepest()?.callee.service());
    let workloads = callee.map_or_else(|| failing.workloads.clone(), |service| run.behind(service));
    let why = match mechanism.map(|mechanism| Explanation::of(mechanism, &run.edit())) {
        Some(why) if why.mechanism == Some(MechanismKind::RemovedNodeStillServes) => {
            Some(why.unsure("whether the real node ends them first is not known"))
        }
        Some(why) if why.mechanism == Some(MechanismKind::NoReadinessProbe) => {
            Some(why.instead("add a readiness probe"))
        }
        Some(why) => Some(why),
        None => workloads.iter().find_map(|workload| why_fewer(run, workload)),
    };
    let Some(chain) = chain else { return why.unwrap_or_default() };
    let calls = format!("{} ({})", chain.call, chain.call.path().replace("->", "→"));
    match (chain.call.setback.blockage(), why) {
        (Some(blockage), _) => Explanation::new(calls).instead(Remedy::of_blockage(blockage)),
        (None, Some(why)) => why.after(&calls),
        (None, None) => Explanation::new(calls),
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
fn early_exits(run: &ObservedRun, exits: &[(Failing, &Mechanism)], has_hooks: bool) -> Option<Finding> {
    let ((first, mechanism), is_test) = (exits.first()?, run.experiment.has_test_traffic);
    let all = Vec::from_iter(exits.iter().map(|(failing, _)| failing));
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
    let mut why = Explanation::of(mechanism, &run.edit());
    if let [_, others @ ..] = &workloads[..]
        && !others.is_empty()
    {
        why.cause += &format!(" (likewise {})", some_of(others.iter().map(|it| path_name(it))));
        (why.instead, why.fixes) = (why.instead.as_ref().map(Instead::untried), Vec::new());
    }
    let why = match has_hooks {
        true => why.unsure("how long their preStop hook takes is not known"),
        false => Explanation { cause: format!("{}, if they exit at once on SIGTERM", why.cause), ..why },
    };
    let class = if !is_test && all.iter().any(|it| it.is_harm) { Class::FailedRequests } else { Class::Dip };
    let subject = if all.len() == 1 && !is_test { About::from(first.service) } else { "preStop".into() };
    Some(Finding::new(class, subject, summary, why).affecting(first.service, &workloads))
}
