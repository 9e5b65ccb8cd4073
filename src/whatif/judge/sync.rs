//! Finds the syncs that the deploying tool refuses or never finishes, and the objects that it
//! deletes on the way.

use clustersim_base::SortedSet;
use clustersim_base::words::span_rounded_up as span;
use clustersim_objects::{Key, Kind, Object};

use super::premises::settings::setting_with_address;
use super::references::{Need, has_entry, is_needed_by, needs};
use super::{About, Class, Explanation, Finding, Risk, custom};
use crate::Assumption;
use crate::change::inputs::Location;
use crate::change::schedule::Stage;
use crate::change::sync::{ARGO_HOOK, Application, HELM_HOOK, Manager, Objection, Phase, Replacement};
use crate::run::ObservedRun;
use crate::run::simulation::CALM_WITH_RETRIES;
use crate::run::sync::{Stall, is_healthy};

pub fn judge(run: &ObservedRun) -> Vec<Finding> {
    let [objections, _] = run.experiment.inputs.objections();
    let mut found = Vec::from_iter(objections.into_iter().map(of_objection));
    found.extend(late_references(run));
    found.extend(late_custom_references(run));
    found.extend(late_services(run));
    for stall in &run.stalls {
        if found.iter().all(|finding| finding.subject != (&stall.key).into()) {
            found.extend(of_stall(run, stall));
        }
    }
    found.extend(unreached_stage(run));
    found.extend(deleted_hooks(run));
    found
}

pub fn assumptions(run: &ObservedRun) -> Option<Assumption> {
    let [_, earlier] = run.experiment.inputs.objections();
    let each = earlier.iter().map(|objection| format!("{} ({})", objection.summary, objection.cause));
    Assumption::naming("the change is applied, although this holds before it too: {}", each)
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

fn title(stage: &Stage) -> String {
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

fn deadlock(stage: &Stage, key: &Key, mut why: Explanation) -> Finding {
    if stage.application.name.is_none() {
        why = why.unsure("the objects may belong to different applications");
    }
    let summary = format!("{} keeps waiting for {key} in {}", stage.application.tool.name(), title(stage));
    Finding::contradiction(Class::Blocked, Risk::Sync, key, summary, why).detailed("order")
}

/// The pods that begin to need an object or a key which only a later stage brings. Simulated pods
/// mostly start without it, so the run has no stall.
fn late_references(run: &ObservedRun) -> Vec<Finding> {
    let schedule = &run.experiment.arrival.schedule;
    if schedule.stages.is_empty() {
        return Vec::new();
    }
    let used: SortedSet<Need> = run.before.values().flat_map(|stored| needs(&stored.object)).collect();
    let meets = |object: &Object, need: &Need| {
        if object.key() == need.object {
            return need.entry.as_ref().is_none_or(|entry| has_entry(object, entry));
        }
        need.entry.is_none() && custom::created_by(run, object).contains(&need.object)
    };
    let mut found = Vec::new();
    for (position, stage) in schedule.stages.iter().enumerate() {
        let starts_pods = |key: Key| stage.awaited.contains(&key) && key.kind() != Kind::CronJob;
        for user in stage.objects.iter().filter(|it| it.pod_spec().is_some() && it.pods() > 0 && starts_pods(it.key()))
        {
            for need in needs(user).iter().filter(|need| !need.is_optional && !used.contains(*need)) {
                let later = schedule.after(position).find(|later| later.objects.iter().any(|it| meets(it, need)));
                if let Some(later) = later
                    && !run.before.values().any(|stored| meets(&stored.object, need))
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
fn late_custom_references(run: &ObservedRun) -> Vec<Finding> {
    let schedule = &run.experiment.arrival.schedule;
    let mut found = Vec::new();
    for (position, stage) in schedule.stages.iter().enumerate() {
        for user in stage.objects.iter().filter(|object| stage.awaited.contains(&object.key())) {
            let Some(row) = custom::row(run, user.kind()) else { continue };
            let references = row.refers(&user.to_json()).unwrap_or_default();
            let is_needed = |key: &Key| {
                references.iter().any(|it| it.is(key.kind().name(), key.namespace(), key.name()))
                    || is_needed_by(run, user, key)
            };
            let mut later = schedule.after(position).flat_map(|later| &later.objects).map(|object| object.key());
            if let Some(needed) = later.find(|key| run.old(key).is_none() && is_needed(key)) {
                let why = Explanation::new(format!("it needs {needed}, which comes later"));
                found.push(deadlock(stage, &user.key(), why.unsure("the tool may not check the health of its kind")));
            }
        }
    }
    found
}

/// The Jobs with the address of a new Service that comes only after them, such as a migration
/// before its database.
fn late_services(run: &ObservedRun) -> Vec<Finding> {
    let schedule = &run.experiment.arrival.schedule;
    let mut found = Vec::new();
    for (position, stage) in schedule.stages.iter().enumerate() {
        for job in
            stage.objects.iter().filter(|object| object.kind() == Kind::Job && stage.awaited.contains(&object.key()))
        {
            let later = schedule.after(position).flat_map(|later| &later.objects).map(|object| object.key());
            let mut services = later.filter(|key| key.kind() == Kind::Service && run.old(key).is_none());
            if let Some(service) = services.find(|service| setting_with_address(run, job, service).is_some()) {
                let why = Explanation::new(format!("it has the address of {service}, which comes later"));
                found.push(deadlock(stage, &job.key(), why.unsure("its program may not call it")));
            }
        }
    }
    found
}

fn of_stall(run: &ObservedRun, Stall { stage, key, lacked_placement, is_cut_short }: &Stall) -> Option<Finding> {
    let schedule = &run.experiment.arrival.schedule;
    let timeout = schedule.stages[*stage].application.timeout;
    let mut earlier_runs = run.experiment.arrival.removals.iter().filter(|it| it.successor.as_ref() == Some(key));
    let later = schedule.after(*stage).next().map(title).filter(|_| *lacked_placement || timeout.is_none());
    let why = if let Some(claim) = run.get(key).and_then(Object::as_persistent_volume_claim) {
        let mut users = schedule.stages[*stage].objects.iter().filter(|object| run.goals.contains(&object.key()));
        if users.any(|user| super::references::names(user, key) && !is_healthy(run, &user.key())) {
            // `blocked` says why its workload has no pods.
            return None;
        }
        let why = Explanation::new("it stays Pending, and no pod of its wave uses it")
            .instead("apply it together with its first pod");
        let class = Key::new(Kind::StorageClass, "", &claim.class());
        let is_assumed = run.experiment.question.manifests.iter().any(|it| it.stand_ins.contains(&class))
            || run.experiment.knowledge.assumed.iter().any(|it| it.is(&class));
        if is_assumed || run.get(&class).is_none() { why.unsure("its StorageClass may bind at once") } else { why }
    } else if earlier_runs.any(|hook| !is_healthy(run, &hook.key)) {
        // The old hook works in the real cluster, so the simulated one lacks something.
        return None;
    } else if let Some(later) = later
        && is_healthy(run, key)
    {
        let why = Explanation::new(format!("it gets healthy only with objects that wait for it, from {later} on"))
            .instead("apply it later, or the objects that it needs earlier");
        if *lacked_placement { why } else { why.unsure("it may only be slow") }
    } else if run.goals.contains(key) {
        // `blocked` says why it has no pods.
        return None;
    } else if *is_cut_short {
        Explanation::new(format!("it is not complete after {}", span(run.experiment.question.limit)))
            .instead("give it more time with --until")
            .unsure("it may only be slow")
    } else if let Some(timeout) = timeout {
        let why = Explanation::new(format!(
            "it is not ready within the spec.timeout of {}, so the release fails",
            span(timeout)
        ));
        why.unsure("the real pods may be faster")
    } else {
        Explanation::new(format!("it is not complete after {}", span(CALM_WITH_RETRIES))).unsure("it may only be slow")
    };
    Some(deadlock(&schedule.stages[*stage], key, why))
}

fn unreached_stage(run: &ObservedRun) -> Option<Finding> {
    let schedule = &run.experiment.arrival.schedule;
    run.steps.get(&schedule.first_step?)?;
    let stage =
        schedule.stages.iter().find(|it| it.batches.iter().flatten().any(|step| !run.steps.contains_key(step)))?;
    let summary = format!("the sync does not reach {} within {}", title(stage), span(run.experiment.question.limit));
    let why = Explanation::new("its objects are not judged").instead("give it more time with --until");
    Some(Finding::unknown(Risk::StillChanging, "sync", summary, why).detailed("sync"))
}

/// The objects that become hooks which the tool deletes after their success, and the workloads that
/// begin to need such a hook.
fn deleted_hooks(run: &ObservedRun) -> Vec<Finding> {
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
    for hook in run.applied().filter(|object| is_deleted(object)) {
        let key = hook.key();
        let has_lasted = run.old(&key).is_some_and(|old| !is_deleted(old));
        if has_lasted && !super::removals::ONLY_NAMED.contains(&key.kind().name()) {
            let summary = format!("{key} is deleted after each sync");
            found.push(Finding::contradiction(Class::Unknown, Risk::Removed, &key, summary, CAUSE));
        }
        for user in run.applied().filter(|user| user.pod_spec().is_some() && !is_hook(user) && lacks(user, hook)) {
            if !run.old(&user.key()).zip(run.old(&key)).is_some_and(|(user, hook)| lacks(user, hook)) {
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

/// Says why objects are deleted and created again, in the findings about them.
pub fn explain_replacements(run: &ObservedRun, found: &mut Vec<Finding>) {
    for (key, replacement, application) in run.experiment.arrival.schedule.replaced() {
        let reason = match replacement {
            Replacement::Reinstalled => {
                format!("Flux uninstalls the old release, before {} creates its objects", name_of(application))
            }
            Replacement::Forced | Replacement::IfRefused | Replacement::Never => {
                format!("{} deletes {key}, and creates it again", application.tool.name())
            }
        };
        for finding in found.iter_mut() {
            let About::Object(subject) = &finding.subject else { continue };
            let is_hit = subject == key || (subject.kind() == Kind::Service && run.behind(subject).contains(&key));
            if is_hit && finding.name.risk == Risk::Outage {
                finding.cause.clone_from(&reason);
            } else if is_hit && !finding.cause.starts_with(&reason) {
                finding.cause = format!("{reason}; {}", finding.cause).trim_end_matches("; ").to_owned();
            }
        }
        let is_named = found.iter().any(|finding| finding.name.risk == Risk::LostData && finding.subject == key.into());
        // A new claim does not get a retained volume back by itself.
        let has_state = (key.kind() == Kind::PersistentVolumeClaim && !is_named)
            || key.kind().name() == "CustomResourceDefinition"
            || key.kind() == Kind::Namespace
            || (key.kind().is_custom() && !custom::row(run, key.kind()).is_some_and(|row| row.may_be_removed));
        if has_state {
            let summary = format!("{key} is deleted, and comes back without its contents");
            found.push(Finding::contradiction(Class::Unknown, Risk::Removed, key, summary, reason));
        } else if key.kind() == Kind::Service
            && !found.iter().any(|it| it.name.risk == Risk::Outage && it.subject == key.into())
        {
            // The gap can be too short for the test traffic.
            let summary = format!("{key} is deleted, and may come back with another address");
            found.push(Finding::contradiction(Class::Unknown, Risk::Removed, key, summary, reason));
        }
    }
}
