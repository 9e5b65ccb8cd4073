//! Finds the syncs that the deploying tool refuses or never finishes, and the objects that it
//! deletes on the way.

use clustersim_base::SortedSet;
use clustersim_objects::{Key, Kind, Object};

use super::references::{Need, has_entry, is_needed_by, needs};
use super::settings::setting_with_address;
use super::{Class, Explanation, Finding, GivesWay, Risk, Ruling, custom};
use crate::Assumption;
use crate::change::inputs::Location;
use crate::change::schedule::Stage;
use crate::change::sync::{ARGO_HOOK, Application, HELM_HOOK, Manager, Objection, Phase, Replacement};
use crate::judge::Edit;

/// What the deploying tool has against the changes, and what it had against the old manifests too.
pub fn objections(edit: &Edit) -> Ruling {
    let [new, earlier] = edit.experiment.inputs.objections();
    let each = earlier.iter().map(|objection| format!("{} ({})", objection.summary, objection.cause));
    let assumption = Assumption::naming("the change is applied, although this holds before it too: {}", each);
    Ruling { findings: new.into_iter().map(of_objection).collect(), assumptions: Vec::from_iter(assumption) }
}

fn of_objection(objection: &Objection) -> Finding {
    let class = if objection.is_certain { Class::Blocked } else { Class::Unknown };
    let mut finding =
        Finding::new(class, objection.about.as_str(), objection.summary.clone(), objection.cause.as_str())
            .called(Risk::Sync)
            .detailed(objection.rule);
    finding.name.kind = "Input";
    finding.name.object.clone_from(&objection.about);
    finding.location = Some(Location { file: objection.file.clone(), line: None });
    finding
}

fn name_of(application: &Application) -> &str {
    application.name.as_deref().unwrap_or("the manifests")
}

pub fn title(stage: &Stage) -> String {
    let name = name_of(&stage.application);
    let number = stage.wave.number;
    match (stage.application.tool, stage.wave.phase) {
        (Manager::ArgoCd, Phase::Sync) => format!("wave {number} of {name}"),
        (Manager::ArgoCd, phase) => format!("{phase:?} wave {number} of {name}"),
        (Manager::Helm, Phase::PreSync) => format!("the hooks with weight {number} before {name}"),
        (Manager::Helm, Phase::PostSync) => format!("the hooks with weight {number} after {name}"),
        (Manager::Helm | Manager::Flux, _) => name.to_owned(),
    }
}

pub fn deadlock(stage: &Stage, key: &Key, mut why: Explanation) -> Finding {
    if stage.application.name.is_none() {
        why = why.unsure("the objects may belong to different applications");
    }
    let summary = format!("{} keeps waiting for {key} in {}", stage.application.tool.name(), title(stage));
    Finding::contradiction(Class::Blocked, Risk::Sync, key, summary, why).detailed("order")
}

/// The pods that begin to need an object or a key which only a later stage brings. Simulated pods
/// mostly start without it, so the run has no stall.
pub fn late_references(edit: &Edit) -> Vec<Finding> {
    let schedule = &edit.experiment.arrival.schedule;
    if schedule.stages.is_empty() {
        return Vec::new();
    }
    let used: SortedSet<Need> = edit.before.values().flat_map(|stored| needs(&stored.object)).collect();
    let meets = |object: &Object, need: &Need| {
        if object.key() == need.object {
            return need.entry.as_ref().is_none_or(|entry| has_entry(object, entry));
        }
        need.entry.is_none() && custom::created_by(edit, object).contains(&need.object)
    };
    let mut found = Vec::new();
    for (position, stage) in schedule.stages.iter().enumerate() {
        let starts_pods = |key: Key| stage.awaited.contains(&key) && key.kind() != Kind::CronJob;
        for user in stage.objects.iter().filter(|it| it.pod_spec().is_some() && it.pods() > 0 && starts_pods(it.key()))
        {
            for need in needs(user).iter().filter(|need| !need.is_optional && !used.contains(*need)) {
                let later = schedule.after(position).find(|later| later.objects.iter().any(|it| meets(it, need)));
                if let Some(later) = later
                    && !edit.before.values().any(|stored| meets(&stored.object, need))
                {
                    let part = need.entry.as_ref().map(|entry| format!("the key {entry} of ")).unwrap_or_default();
                    let cause = format!("it needs {part}{}, which comes later, with {}", need.object, title(later));
                    let why = Explanation::new(cause).instead(format!("apply {} earlier", need.object));
                    found.push(deadlock(stage, &user.key(), why));
                    break;
                }
            }
        }
    }
    found
}

/// The custom objects whose issuer, store or Secret comes only with a later stage.
pub fn late_custom_references(edit: &Edit) -> Vec<Finding> {
    let schedule = &edit.experiment.arrival.schedule;
    let mut found = Vec::new();
    for (position, stage) in schedule.stages.iter().enumerate() {
        for user in stage.objects.iter().filter(|object| stage.awaited.contains(&object.key())) {
            let Some(row) = custom::row(edit, user.kind()) else { continue };
            let references = row.refers(&user.to_json()).unwrap_or_default();
            let is_needed = |key: &Key| {
                references.iter().any(|it| it.is(key.kind().name(), key.namespace(), key.name()))
                    || is_needed_by(edit, user, key)
            };
            let mut later = schedule.after(position).flat_map(|later| &later.objects).map(|object| object.key());
            if let Some(needed) = later.find(|key| edit.old(key).is_none() && is_needed(key)) {
                let why = Explanation::new(format!("it needs {needed}, which comes later"));
                found.push(deadlock(stage, &user.key(), why.unsure("the tool may not check the health of its kind")));
            }
        }
    }
    found
}

/// The Jobs with the address of a new Service that comes only after them, such as a migration
/// before its database.
pub fn late_services(edit: &Edit) -> Vec<Finding> {
    let schedule = &edit.experiment.arrival.schedule;
    let mut found = Vec::new();
    for (position, stage) in schedule.stages.iter().enumerate() {
        for job in
            stage.objects.iter().filter(|object| object.kind() == Kind::Job && stage.awaited.contains(&object.key()))
        {
            let later = schedule.after(position).flat_map(|later| &later.objects).map(|object| object.key());
            let mut services = later.filter(|key| key.kind() == Kind::Service && edit.old(key).is_none());
            if let Some(service) = services.find(|service| setting_with_address(edit, job, service).is_some()) {
                let why = Explanation::new(format!("it has the address of {service}, which comes later"));
                found.push(deadlock(stage, &job.key(), why.unsure("its program may not call it")));
            }
        }
    }
    found
}

/// The objects that become hooks which the tool deletes after their success, and the workloads that
/// begin to need such a hook.
pub fn deleted_hooks(edit: &Edit) -> Vec<Finding> {
    const CAUSE: &str = "it is a hook with a delete policy";
    let is_hook = |object: &Object| [HELM_HOOK, ARGO_HOOK].iter().any(|key| object.meta().annotation(key).is_some());
    let is_deleted = |object: &Object| {
        let has = |key, word| object.meta().annotation(key).is_some_and(|policy| policy.contains(word));
        is_hook(object)
            && (has("helm.sh/hook-delete-policy", "hook-succeeded")
                || has("argocd.argoproj.io/hook-delete-policy", "HookSucceeded"))
    };
    let lacks = |user: &Object, hook: &Object| is_deleted(hook) && super::references::names(user, &hook.key());
    let mut found = Vec::new();
    for hook in edit.applied().filter(|object| is_deleted(object)) {
        let key = hook.key();
        let has_lasted = edit.old(&key).is_some_and(|old| !is_deleted(old));
        if has_lasted && !super::removals::ONLY_NAMED.contains(&key.kind().name()) {
            let summary = format!("{key} is deleted after each sync");
            found.push(Finding::contradiction(Class::Unknown, Risk::Removed, &key, summary, CAUSE));
        }
        for user in edit.applied().filter(|user| user.pod_spec().is_some() && !is_hook(user) && lacks(user, hook)) {
            if !edit.old(&user.key()).zip(edit.old(&key)).is_some_and(|(user, hook)| lacks(user, hook)) {
                let summary = format!("{} needs {key}, which is deleted after each sync", user.key());
                let why = Explanation::new(CAUSE).instead("give the hook a copy of its own");
                found.push(
                    Finding::contradiction(Class::Unknown, Risk::StillNeeded, &user.key(), summary, why).about(&key),
                );
            }
        }
    }
    found
}

/// Why the deploying tool deletes an object, and creates it again.
pub fn why_replaced(key: &Key, replacement: Replacement, application: &Application) -> String {
    match replacement {
        Replacement::Reinstalled => {
            format!("Flux uninstalls the old release, before {} creates its objects", name_of(application))
        }
        Replacement::Forced | Replacement::IfRefused | Replacement::Never => {
            format!("{} deletes {key}, and creates it again", application.tool.name())
        }
    }
}

/// The objects that lose something when the deploying tool replaces them.
pub fn replaced_objects(edit: &Edit) -> Vec<Finding> {
    let mut found = Vec::new();
    for (key, replacement, application) in edit.experiment.arrival.schedule.replaced() {
        // A new claim does not get a retained volume back by itself.
        let has_state = [Kind::PersistentVolumeClaim, Kind::Namespace].contains(&key.kind())
            || key.kind().name() == "CustomResourceDefinition"
            || (key.kind().is_custom() && !custom::row(edit, key.kind()).is_some_and(|row| row.may_be_removed));
        let (summary, graver) = if has_state {
            (format!("{key} is deleted, and comes back without its contents"), Risk::LostData)
        } else if key.kind() == Kind::Service {
            // The gap can be too short for the test traffic.
            (format!("{key} is deleted, and may come back with another address"), Risk::Outage)
        } else {
            continue;
        };
        let reason = why_replaced(key, replacement, application);
        let finding = Finding::contradiction(Class::Unknown, Risk::Removed, key, summary, reason);
        found.push(finding.giving_way(GivesWay::ToRisk(graver)));
    }
    found
}
