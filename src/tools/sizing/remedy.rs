//! Changes to a scenario that may help where more nodes don't. The search simulates the scenario
//! with each of them.

use clustersim_base::SortedSet;
use clustersim_objects::{Kind, Object, Reference};
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::remedy::Remedy;
use clustersim_whatif::advice::SLEEP;
use clustersim_whatif::advice::fix::Fix;
use clustersim_whatif::advice::safety::{self, Review};
use clustersim_whatif::covers;

use super::Trial;

/// One row of the table of remedies, for all workloads that may need it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Candidate {
    /// The remedy for the first of the workloads.
    pub remedy: Remedy,
    /// `preStop.sleep of 5 s in deployment/web`
    pub what: String,
    /// Why it helps, if the trial shows that it does.
    pub why: &'static str,
    /// The settings as `PATH=VALUE`.
    pub sets: Vec<String>,
}

/// The fixes that may help against the failures of a trial, in the order to try them.
pub fn candidates(plan: &Plan, trial: &Trial) -> Vec<Candidate> {
    let mut seen = SortedSet::new();
    let objects: Vec<&Object> = plan.manifests().filter(|object| seen.insert(object.key())).collect();
    let candidate =
        |what: &str, why, selecting: &dyn Fn(&Object) -> bool, remedy: &dyn Fn(&Object) -> Option<Remedy>| {
            let selecting: Vec<&Object> = objects.iter().copied().filter(|object| selecting(object)).collect();
            let (mut first, mut names, mut sets) = (None, Vec::new(), Vec::new());
            for workload in objects.iter().filter(|object| selecting.iter().any(|other| covers(other, object))) {
                let (name, Some(remedy)) = (Reference::to(&workload.key()), remedy(workload)) else { continue };
                let settings = Fix::of(&remedy).map(|fix| fix.edits(workload, Review::Read)).unwrap_or_default();
                if settings.is_empty() {
                    continue;
                }
                let settings = settings.into_iter();
                sets.extend(settings.map(|edit| format!("workload[{name}].{}={}", edit.path.as_str(), edit.value)));
                names.push(name);
                first.get_or_insert(remedy);
            }
            let is_second_pod = matches!(first, Some(Remedy::Scale { n: 2, .. }));
            let condition = if is_second_pod { "if the program can run twice, " } else { "" };
            Some(Candidate { remedy: first?, what: format!("{condition}{what} {}", names.join(", ")), why, sets })
        };
    let is_troubled = |object: &Object| object.kind() == Kind::Service && trial.troubled.contains(&object.key());
    let sleeps = [SLEEP, 3 * SLEEP].map(|seconds| {
        let why = "without it, pods end before clients stop sending to them";
        candidate(&format!("preStop.sleep of {seconds} s in"), why, &is_troubled, &|server| {
            longer_sleep(server, seconds)
        })
    });
    let blocks = |object: &Object| trial.is_blocked && object.kind() == Kind::PodDisruptionBudget;
    let replica =
        candidate("one more replica of", "without it, the PodDisruptionBudget allows no eviction", &blocks, &|it| {
            it.kind().is_scalable().then(|| Remedy::Scale { workload: it.key(), n: it.pods() + 1 })
        });
    sleeps.into_iter().chain([replica]).flatten().collect()
}

/// Lets a workload sleep for `more` seconds longer. `None` if its grace period is too short.
fn longer_sleep(object: &Object, more: u64) -> Option<Remedy> {
    let seconds = more + safety::sleep_of(object);
    let grace = object.workload()?.template.spec.grace_period_seconds();
    (seconds < grace).then(|| Remedy::PreStopSleep { workload: object.key(), seconds })
}
