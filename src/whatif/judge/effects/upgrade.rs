//! What a new release of Kubernetes means for the stored objects.

use clustersim_base::releases::Treatment;
use clustersim_base::words::count;
use clustersim_base::{KubernetesVersion, ReleaseRule};
use clustersim_objects::intake::Intake;
use clustersim_objects::print::look::Look;
use clustersim_objects::validation::Violation;
use clustersim_objects::{Key, Kind, Object};
use clustersim_scenario::release_rules::{Reach, concerned, reach};
use serde::Serialize;

use super::{Class, Explanation, Finding, Risk, Ruling};
use crate::Assumption;
use crate::change::object_name;
use crate::change::upgrade::{DOWNTIME, PAUSE, control_plane_turns};
use crate::run::ObservedRun;
use crate::state::Objects;

/// The part of an answer that only an upgrade has.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Upgrade {
    pub from: &'static str,
    pub to: &'static str,
    /// How often a part of the control plane restarts, and how long that takes in all.
    pub control_plane_turns: usize,
    pub control_plane_seconds: u64,
    /// The stored objects that the new release would not create again.
    pub refused: Vec<String>,
    /// The new rules that concern this cluster.
    pub rules: Vec<ChangedRule>,
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ChangedRule {
    pub name: &'static str,
    pub text: &'static str,
    pub source: &'static str,
    pub simulated: bool,
    /// Empty if the rule concerns any cluster.
    pub objects: Vec<String>,
}

impl Upgrade {
    /// `None` if the question has no upgrade.
    pub(crate) fn of(run: &ObservedRun) -> Option<Upgrade> {
        let (plan, target) = (&run.experiment.plan, run.experiment.question.upgrade()?);
        let stored = run.edit().before;
        let new_rules = Vec::from_iter(target.new_rules());
        let mut found = concerned(&new_rules, stored.values().map(|stored| &*stored.object));
        let mut rules = Vec::new();
        for rule in new_rules {
            let keys = found.remove(&rule).unwrap_or_default();
            if !keys.is_empty() || matches!(reach(rule), Reach::TroubledControlPlane) {
                rules.push(ChangedRule::new(rule, &keys));
            }
        }
        let turns = control_plane_turns(plan).len();
        Some(Upgrade {
            from: plan.release().name(),
            to: target.name(),
            control_plane_turns: turns,
            control_plane_seconds: (DOWNTIME + PAUSE).as_secs() * turns as u64,
            refused: newly_refused(stored, target).iter().map(|(key, _)| object_name(key)).collect(),
            rules,
        })
    }
}

impl ChangedRule {
    fn new(rule: ReleaseRule, keys: &[Key]) -> ChangedRule {
        let simulated = rule.treatment() == Treatment::Followed;
        let objects = keys.iter().map(object_name).collect();
        ChangedRule { name: rule.name(), text: rule.text(), source: rule.source(), simulated, objects }
    }
}

pub fn judge(run: &ObservedRun) -> Ruling {
    let Some(target) = run.experiment.question.upgrade() else { return Ruling::default() };
    let mut ruling = Ruling::default();
    for (key, violation) in newly_refused(run.edit().before, target) {
        ruling.findings.push(refused(run, &key, &violation, target));
    }
    if !target.is_known() {
        let summary = format!("Kubernetes {target} may have further rules");
        let why =
            format!("the rehearsal follows {}, and the rules that it lists from the release notes", target.previous());
        ruling.findings.push(Finding::unknown(Risk::UNTESTED, "release", summary, why).detailed("release"));
    }
    let turns = count(control_plane_turns(&run.experiment.plan).len(), "turn");
    let restarts = format!("the control plane restarts in {{}}, each with {} s of downtime", DOWNTIME.as_secs());
    ruling.assumptions.extend(Assumption::naming(&restarts, [turns]));
    let others = "add-ons, operators, and objects that the input lacks work with Kubernetes {}";
    ruling.assumptions.extend(Assumption::naming(others, [target]));
    ruling
}

fn refused(run: &ObservedRun, key: &Key, violation: &Violation, target: KubernetesVersion) -> Finding {
    let makes_pods = run.old(key).is_some_and(|object| object.workload().is_some());
    let consequence = if makes_pods { "or its pods" } else { "as in a restore from a backup" };
    let summary = format!("Kubernetes {target} would not create {key} again, {consequence}");
    let why = Explanation::new(violation.to_string()).instead("correct the object before the upgrade");
    Finding::contradiction(Class::Latent, Risk::Upgrade, key, summary, why).affecting(key, &[])
}

/// The objects that the release before `target` would create and `target` would not, each with
/// its first new violation. The owner of an object stands for it.
fn newly_refused(objects: &Objects, target: KubernetesVersion) -> Vec<(Key, Violation)> {
    let mut found = Vec::new();
    for (key, stored) in objects {
        let owner = stored.object.meta().controller().and_then(|owner| owner.key(key.namespace()));
        if owner.is_some_and(|owner| owner.kind().is_workload() && objects.contains_key(&owner)) {
            continue;
        }
        let mut new = violations(objects, &stored.object, target);
        if !new.is_empty() {
            let known = violations(objects, &stored.object, target.previous());
            new.retain(|violation| !known.contains(violation));
        }
        found.extend(new.into_iter().next().map(|first| (key.clone(), first)));
    }
    found
}

fn violations(objects: &Objects, object: &Object, release: KubernetesVersion) -> Vec<Violation> {
    let (kind, document) = (object.kind(), object.to_json());
    let definition =
        objects.get(&Key::new(Kind::DEFINITION, "", &kind.qualified_resource())).filter(|_| kind.is_custom());
    let versions = definition.map_or(&[][..], |stored| stored.object.field("spec").list("versions"));
    let version = versions.iter().find(|it| it["name"].as_str() == document.text("apiVersion").rsplit('/').next());
    Intake::new(kind, version, release).accept(document).violations
}
