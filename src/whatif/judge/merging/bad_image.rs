//! Judges what the roll-out strategy protects when an image does not start.

use clustersim_analysis::mechanisms::MechanismKind;
use clustersim_analysis::model::path_name;
use clustersim_base::words::count;
use clustersim_objects::{Container, Object};

use super::{Class, Explanation, FOR_GOOD, Finding, Merging, Risk};
use crate::answer::Verdict;
use crate::change::bad_image::{BadImage, Flaw};
use crate::judge::effects::harm::missing_anyway;
use crate::judge::effects::unknown::STILL_CHANGING;
use crate::run::ObservedRun;
use crate::state;

/// Replaces the findings about the roll-outs of bad images. Such a roll-out should stop, so the
/// verdict is "blocked" only if it does no harm.
pub fn judge_bad_images(Merging { run, runs, found: findings, .. }: &mut Merging) {
    for bad in &run.experiment.bad_images {
        let key = &bad.workload;
        let Some(object) = run.get(key).filter(|_| run.written.contains(key)) else { continue };
        let (name, wanted) = (path_name(key), run.tally(key).wanted);
        let pods = || run.pods(key).filter(|pod| pod.is_active());
        // Otherwise something else has stopped the roll-out, and its finding stands.
        let Some(container) = pods().filter(|pod| pod.node.is_some()).find_map(|pod| bad.in_pod(pod)) else {
            let why = Explanation::new("no pod with the bad image gets a node, or none is created");
            findings.push(Finding::unknown(Risk::UNTESTED, key, format!("the bad image of {name} is not tested"), why));
            continue;
        };
        let old = pods().filter(|pod| pod.is_ready() && bad.in_pod(pod).is_none()).count() as u64;
        let lacking = wanted.saturating_sub(old + missing_anyway(run, runs.without, key));
        let why = why_unprotected(run, bad, object, container, wanted, lacking);
        findings.retain(|finding| finding.class != Class::Blocked || finding.subject != key.into());
        let is_own =
            |finding: &Finding| finding.class.verdict() == Verdict::Harm && finding.workloads == [name.clone()];
        findings.retain(|finding| !is_own(finding) || !(Class::BelowStrategy..Class::Latent).contains(&finding.class));
        let all = count(wanted as usize, "pod");
        let (class, summary) = if lacking == 0 {
            (Class::Blocked, format!("the rollout of {name} stops, and its strategy keeps {old} of {all} serving"))
        } else {
            (Class::MissingReplicas, format!("a bad image leaves {name} with {old} of {all} serving"))
        };
        let outage = if old == 0 && wanted > 0 { FOR_GOOD } else { Default::default() };
        let finding = Finding::of_workload(class, key, summary, why).down_for(outage);
        findings.retain(|finding| !is_own(finding) || finding.class != Class::MissingReplicas);
        findings.insert(0, finding);
        // A pod that never gets ready looks like one that is still starting.
        if bad.flaw == Flaw::Unready && run.experiment.changes.len() == 1 {
            findings.retain(|finding| finding.subject != STILL_CHANGING.into());
        }
    }
}

/// `lacking` of the `wanted` pods are missing because of the image.
fn why_unprotected(
    run: &ObservedRun,
    bad: &BadImage,
    workload: &Object,
    container: &Container,
    wanted: u64,
    lacking: u64,
) -> Explanation {
    let does = format!("the new image {}", bad.flaw.words().1);
    let allowed = state::max_unavailable_in(run.experiment.plan.release(), workload, wanted);
    if lacking == 0 {
        Explanation::new(format!("{does}, and no old pod ends before a new one is ready"))
    } else if state::recreates(workload) {
        Explanation::new(format!("{does}, and the strategy Recreate ends all old pods first"))
            .answered(MechanismKind::Recreate, &[workload])
    } else if bad.flaw != Flaw::Missing
        && container.readiness_probe.is_none()
        && (lacking > allowed || bad.flaw == Flaw::Unready)
    {
        let unprobed = "without a readiness probe its pods count as ready, so the rollout goes on";
        let remedy = format!("add a readiness probe to the container {}", bad.container);
        Explanation::new(format!("{does}, but {unprobed}")).instead(remedy)
    } else {
        let pods = count(lacking as usize, "old pod");
        let why = Explanation::new(format!("{does}, and the rollout ends {pods} before it stops"));
        why.answered(MechanismKind::OldPodsFirst, &[workload])
    }
}
