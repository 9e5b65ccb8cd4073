//! Checks the verdicts that rest on how fast a program starts or answers.
//!
//! A dump shows a start-up time only as an interval between two probes. With the same probes, all
//! of the interval gives the same run. With other ones, trials simulate both ends.

use clustersim_analysis::model::path_name;
use clustersim_base::Duration;
use clustersim_base::words::span;
use clustersim_objects::{Container, Key};
use clustersim_simulator::models::distribution::Distribution;
use clustersim_simulator::models::workload::Behaviour;

use super::{Class, Explanation, Finding, Merging};
use crate::answer::Verdict;
use crate::judge::rules::probes::containers;

/// Makes harm unsure that comes with only one end of an interval.
pub fn check_both_ends(Merging { run, found, .. }: &mut Merging) {
    if run.experiment.is_trial {
        return;
    }
    let starts_otherwise = |(old, new): (&Container, &Container)| {
        old.probes() != new.probes() || old.resources.limits.get("cpu") != new.resources.limits.get("cpu")
    };
    let changed = run.starting().filter(|key| containers(&run.edit(), key).any(starts_otherwise));
    let estimated: Vec<(&Key, [Duration; 2])> =
        changed.filter_map(|key| Some((key, run.behaviour(key)?.ready_between?))).collect();
    if estimated.is_empty() {
        return;
    }

    // A longer start-up never helps, so one end is enough.
    let has_harm = found.iter().any(|finding| run.experiment.is_open_harm(finding));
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
        for finding in found.iter_mut().filter(|finding| run.experiment.is_open_harm(finding)) {
            if other_harm.iter().all(|other| other.subject != finding.subject) {
                make_unsure(finding, &estimated);
            }
        }
    } else {
        other_harm.retain(|other| {
            run.experiment.is_open_harm(other)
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
