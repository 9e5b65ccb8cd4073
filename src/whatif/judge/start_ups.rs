//! Checks the verdicts that rest on how fast a program starts or answers.
//!
//! A dump shows a start-up time only as an interval between two probes. With the same probes, all
//! of the interval gives the same run. With other ones, trials simulate both ends.

use clustersim_analysis::model::path_name;
use clustersim_base::Duration;
use clustersim_base::words::span;
use clustersim_objects::{Container, Key, Probe};
use clustersim_simulator::models::distribution::Distribution;
use clustersim_simulator::models::workload::Behaviour;

use super::Risk;
use super::{Class, Explanation, Finding, is_open_harm};
use crate::Assumption;
use crate::answer::Verdict;
use crate::run::ObservedRun;

/// The containers of a workload before and after the changes.
fn containers<'r>(run: &'r ObservedRun, key: &Key) -> impl Iterator<Item = (&'r Container, &'r Container)> + use<'r> {
    let [old, new] = [run.old(key), run.get(key)]
        .map(|object| object.and_then(|it| it.pod_spec()).map_or(&[][..], |spec| &spec.containers));
    new.iter().filter_map(move |new| Some((old.iter().find(|old| old.name == new.name).or(old.first())?, new)))
}

/// Makes harm unsure that comes with only one end of an interval.
pub fn check_both_ends(run: &ObservedRun, found: &mut Vec<Finding>) {
    if run.experiment.is_trial {
        return;
    }
    let starts_otherwise = |(old, new): (&Container, &Container)| {
        old.probes() != new.probes() || old.resources.limits.get("cpu") != new.resources.limits.get("cpu")
    };
    let changed = run.starting().filter(|key| containers(run, key).any(starts_otherwise));
    let estimated: Vec<(&Key, [Duration; 2])> =
        changed.filter_map(|key| Some((key, run.behaviour(key)?.ready_between?))).collect();
    if estimated.is_empty() {
        return;
    }

    // A longer start-up never helps, so one end is enough.
    let has_harm = found.iter().any(|finding| is_open_harm(run, finding));
    let mut trial = run.experiment.trial();
    // A trial may give the same harm another name, which the user has accepted.
    trial.question.accepted.clear();
    for (key, [low, high]) in &estimated {
        if let Some(behaviour) = trial.plan.behaviours.get_mut(path_name(key).as_str()) {
            set_start_up(behaviour, if has_harm { *low } else { *high });
        }
    }
    let Ok(other) = trial.in_one_seed(run.seed()) else { return };
    let mut other_harm: Vec<Finding> =
        other.findings.into_iter().filter(|it| it.class.verdict() <= Verdict::Harm).collect();
    if has_harm {
        for finding in found.iter_mut().filter(|finding| is_open_harm(run, finding)) {
            if other_harm.iter().all(|other| other.subject != finding.subject) {
                make_unsure(finding, &estimated);
            }
        }
    } else {
        other_harm.retain(|other| {
            is_open_harm(run, other)
                && found.iter().all(|known| known.subject != other.subject || known.class == Class::Dip)
        });
        for finding in other_harm.iter_mut() {
            make_unsure(finding, &estimated);
        }
        found.extend(other_harm);
    }
}

fn set_start_up(behaviour: &mut Behaviour, time: Duration) {
    if behaviour.ready_between.is_some() {
        behaviour.ready_after = Distribution::Constant(time);
    }
    for own in behaviour.containers.values_mut() {
        set_start_up(own, time);
    }
}

fn make_unsure(finding: &mut Finding, estimated: &[(&Key, [Duration; 2])]) {
    let own = estimated.iter().find(|(key, _)| finding.workloads.contains(&path_name(key)));
    let (key, [low, high]) = own.unwrap_or(&estimated[0]);
    let name = path_name(key);
    let doubt = format!(
        "that depends on the start-up time of {name}, and the dump shows only that it is between {} and {}",
        span(*low),
        span(*high)
    );
    let cause = if finding.cause.is_empty() { doubt } else { format!("{}; {doubt}", finding.cause) };
    let entry = format!("{}/{name}", key.kind().name().to_lowercase());
    finding.explain(Explanation { is_unsure: true, ..Explanation::new(cause) });
    finding.instead = Some(format!("state that time: --set 'behaviours[\"{entry}\"].readyAfter=TIME'"));
}

/// No input shows how long the answer to a probe takes.
pub fn shorter_timeouts(run: &ObservedRun) -> Option<Assumption> {
    let timeout = |probe: &Option<Probe>| Some(probe.as_ref()?.timeout_seconds.unwrap_or(1));
    let is_shorter = |(old, new): (&Container, &Container)| {
        // A new probe is compared with the quickest old one.
        let quickest = old.probes().into_iter().filter_map(timeout).min();
        old.probes()
            .into_iter()
            .zip(new.probes())
            .any(|(old, new)| timeout(new).is_some() && timeout(new) < timeout(old).or(quickest))
    };
    let hurried = run.written.iter().filter(|key| containers(run, key).any(is_shorter));
    Assumption::naming("the probes of {} are answered within their shorter timeoutSeconds", hurried.map(path_name))
}

/// The seconds after which the kubelet kills a container that has not started yet.
fn patience(container: &Container) -> Option<i64> {
    let probe = serde_json::json!(container.startup_probe.as_ref().or(container.liveness_probe.as_ref())?);
    let field = |name: &str, default: i64| probe[name].as_i64().unwrap_or(default);
    Some(field("initialDelaySeconds", 0) + field("periodSeconds", 10).saturating_mul(field("failureThreshold", 3)))
}

/// The containers whose probes wait clearly less long than before, if their start-up time is not
/// known. The simulation takes it to be zero.
pub fn less_patience(run: &ObservedRun) -> Vec<Finding> {
    let mut found = Vec::new();
    let is_timed = |key: &Key| {
        run.behaviour(key).is_some_and(|it| it.ready_between.is_some() || it.ready_after.mean() > Duration::ZERO)
    };
    for key in run.written.iter().filter(|key| !is_timed(key)) {
        for (old, new) in containers(run, key).filter(|(old, new)| old.name == new.name) {
            // Without an earlier limit, the delay of the readiness probe shows what was expected.
            let before = patience(old).or(serde_json::json!(old.readiness_probe)["initialDelaySeconds"].as_i64());
            let Some((before, now)) = before.zip(patience(new)).filter(|(before, now)| *now < before - before / 4)
            else {
                continue;
            };
            let summary = format!("the probes of {} may not wait for its start", path_name(key));
            let cause =
                format!("the container {} had {before} s, and now has {now} s; its need is not known", new.name);
            found.push(Finding::contradiction(Class::Unknown, Risk::Limit, key, summary, cause).detailed("start-up"));
        }
    }
    found
}
